"""Chapter 5: does the data outlive its pod, is there room for it, and does anybody clear up behind it?

Sources: Kubernetes' tutorial "Providing durable storage"; core/v1 PersistentVolume (reclaim policy, node affinity);
ZooKeeper's Administrator's Guide (autopurge: off unless purgeInterval is set; a full disk stops a server).
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence

from zktui.core.discovery.data_volumes import DataVolume, VolumeKind, find_claim, find_storage
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, Pod
from zktui.core.kube.unstructured import Document, get_objects, get_strings, get_text
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.model import Inventory, Known
from zktui.operations.checks.model import Chapter, Check, Evidence, Result
from zktui.operations.checks.rules.configuration import settings_in
from zktui.operations.checks.rules.fixes import crews_of, mending, operated, patch, patched
from zktui.util.text import format_count

FULL, FILLING = 90, 80
"""Percent of a disk in use from which a check fails, or warns."""
DEFAULT_RETAINED = 3
"""autopurge.snapRetainCount, where it is not set; ZooKeeper keeps no fewer."""

_ROOM = re.compile(r"^\S.*?\s(?P<total>\d+)\s+(?P<used>\d+)\s+(?P<free>\d+)\s+(?P<share>\d+)%\s+(?P<place>/\S*)$")
_FILE = re.compile(
    r"^-\S+\s+\d+\s+\S+\s+\S+\s+(?P<size>\d+)\s.*\s(?P<name>(?:snapshot|log)\.[0-9a-f]+(?:\.\w+)?)$", re.MULTILINE
)
_PURGE = "autopurge.purgeInterval"


def storage(inventory: Inventory) -> Iterable[Check]:
    yield _claims(inventory)
    yield _kept(inventory)
    yield _movable(inventory)
    yield _room(inventory)
    yield _purging(inventory)
    yield _files(inventory)


def _claim_under(inventory: Inventory, pod: Pod, path: str) -> str:
    return find_claim(pod, path, inventory.ensemble.get_owner_group(pod).container)


def _claims_of(inventory: Inventory, pod: Pod) -> dict[str, Document]:
    """The claims that the member's folders are on, by name; those that are not known are left out."""
    where = inventory.in_pod(pod.name).places
    names = {_claim_under(inventory, pod, path) for path in (where.data, where.log) if path}
    found = {get_text(c, "metadata", "name"): c for c in inventory.claims.value or ()}
    return {name: found[name] for name in sorted(names) if name in found}


def _volume_of(inventory: Inventory, claim: Document) -> Document | None:
    name = get_text(claim, "spec", "volumeName")
    return next((v for v in inventory.volumes.value or () if name and get_text(v, "metadata", "name") == name), None)


def _claims(inventory: Inventory) -> Check:
    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            where = inventory.in_pod(pod.name).places
            if not where.data:
                yield _untold(pod)
                continue
            if inventory.claims.value is None and _claim_under(inventory, pod, where.data):
                yield Evidence(pod.name, Result.UNKNOWN, inventory.claims.why)
                continue
            found = [_folder(inventory, pod, path) for path in dict.fromkeys((where.data, where.log))]
            worst = max((result for result, _ in found), key=lambda result: result.rank)
            yield Evidence(pod.name, worst, "; ".join(dict.fromkeys(words for _, words in found)))

    return Check(
        "storage.claims",
        Chapter.STORAGE,
        "Data and transaction log are on claims",
        tuple(seen()),
        "A member whose data goes with its pod comes back empty, and has to be sent everything; a majority of such "
        "members loses what was acknowledged. Mount a claim there." + mending(inventory, "storage"),
        by_hand="kubectl get pvc -l app=zk",
    )


def _untold(pod: Pod) -> Evidence:
    """Without a volume that lasts it does not matter which folder it is."""
    if pod.spec.durable_volumes == ():
        words = "the pod has no volume that outlives it: wherever its data is, it is lost whenever the pod is moved"
        return Evidence(pod.name, Result.FAIL, words)
    words = "neither its configuration file nor its server shows its dataDir: whether it outlives the pod is not known"
    return Evidence(pod.name, Result.UNKNOWN, words)


def _folder(inventory: Inventory, pod: Pod, path: str) -> tuple[Result, str]:
    place = find_storage(pod, path, inventory.ensemble.get_owner_group(pod).container)
    if place.is_deleted_with_pod:
        restarts = "with its container, at each restart and " if place.kind is VolumeKind.NONE else ""
        return Result.FAIL, f"{path} is {place.describe()}: lost {restarts}whenever its pod is moved"
    if place.kind is not VolumeKind.CLAIM:
        return _elsewhere(inventory, pod, path, place)
    claim = next((c for c in inventory.claims.value or () if get_text(c, "metadata", "name") == place.name), None)
    if claim is None:
        return Result.FAIL, f"its claim {place.name} does not exist"
    bound = get_text(claim, "status", "phase") == "Bound"
    return Result.PASS if bound else Result.FAIL, _claim(place.name, claim)


def _elsewhere(inventory: Inventory, pod: Pod, path: str, place: DataVolume) -> tuple[Result, str]:
    volumes = get_objects(inventory.pod_documents.get(pod.name), "spec", "volumes")
    sources = (key for volume in volumes if get_text(volume, "name") == place.name for key in volume if key != "name")
    source = next(sources, "")
    if source == "hostPath":
        return Result.WARN, f"{path} is a folder of {pod.node or 'its node'} (hostPath): elsewhere it starts without it"
    if not source:
        return Result.UNKNOWN, f"{path} is on the volume {place.name}: whether that outlives the pod is not known"
    return Result.PASS, f"{path} is on the volume {place.name} ({source})"


def _claim(name: str, claim: Document) -> str:
    words = [
        get_text(claim, "status", "phase") or "no phase",
        get_text(claim, "status", "capacity", "storage"),
        ",".join(get_strings(claim, "spec", "accessModes")),
        get_text(claim, "spec", "storageClassName") or "no class",
        get_text(claim, "spec", "volumeName"),
    ]
    return f"{name}: {' '.join(word for word in words if word)}"


def _kept(inventory: Inventory) -> Check:
    """Would the data outlive what makes the pods, a scaling down, and its claim?"""
    sets = crews_of(inventory, "StatefulSet")

    def seen() -> Iterator[Evidence]:
        for crew in sets:
            yield _policy(crew, inventory.document_of(crew), several=len(sets) > 1)
        for pod in inventory.pods:
            claims = _claims_of(inventory, pod)
            if not claims:
                yield _without_claims(inventory, pod)
            for name, claim in claims.items():
                volume = _volume_of(inventory, claim)
                reclaim = get_text(volume, "spec", "persistentVolumeReclaimPolicy")
                owner = next((o for o in get_objects(claim, "metadata", "ownerReferences")), None)
                if owner is not None and get_text(owner, "kind") != "StatefulSet":
                    words = f"{name} is deleted with {get_text(owner, 'kind')} {get_text(owner, 'name')}, which owns it"
                    yield Evidence(pod.name, Result.WARN, words)
                elif not reclaim:
                    yield Evidence(pod.name, Result.UNKNOWN, inventory.volumes.why or "its volume is not known")
                else:
                    after = "is deleted with its claim" if reclaim == "Delete" else f"outlives its claim ({reclaim})"
                    yield Evidence(pod.name, Result.PASS, f"{get_text(volume, 'metadata', 'name')} {after}")

    found = tuple(seen())
    retain = {"spec": {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain", "whenScaled": "Retain"}}}
    deleting = [crew for crew in sets if _deletes(inventory.document_of(crew).value) and crew in patched(inventory)]
    return Check(
        "storage.kept",
        Chapter.STORAGE,
        "The data outlives the StatefulSet" if sets else "The data outlives what makes the pods",
        found,
        _UNKEPT
        if any(e.result is Result.FAIL for e in found)
        else _OWNED + mending(inventory, "storage") * operated(inventory),
        patch=tuple(patch(crew.namespace, "statefulset", crew.name, retain) for crew in deleting),
        by_hand="kubectl delete statefulset zk; kubectl apply -f zookeeper.yaml; "
        "kubectl exec zk-2 -- zkCli.sh get /hello",
    )


_LOCAL = (
    "A local volume keeps its member Pending while its node is away. To give a node up for good, delete the claim and "
    "then the pod: the member is sent everything anew by its leader."
)
_UNKEPT = "What is on no claim has to come from the other members again: mount one there."
_OWNED = (
    "With the policy Delete, or an owner of their own, the claims go with what made them: applying it again would find "
    "nothing."
)
_POLICY = ("spec", "persistentVolumeClaimRetentionPolicy")


def _deletes(statefulset: Document | None) -> bool:
    return any(get_text(statefulset, *_POLICY, when) == "Delete" for when in ("whenDeleted", "whenScaled"))


def _policy(crew: Ensemble, found: Known[Document], *, several: bool) -> Evidence:
    if found.value is None:
        return Evidence("", Result.UNKNOWN, found.why)
    told = {when: get_text(found.value, *_POLICY, when) or "Retain" for when in ("whenDeleted", "whenScaled")}
    words = ", ".join(f"{when} {value}" for when, value in told.items())
    whose = crew.owner_names[0] if several else "the StatefulSet"
    return Evidence("", Result.WARN if _deletes(found.value) else Result.PASS, f"claims of {whose}: {words}")


def _without_claims(inventory: Inventory, pod: Pod) -> Evidence:
    where = inventory.in_pod(pod.name).places
    if not where.data:
        return _untold(pod)
    if _claim_under(inventory, pod, where.data):
        return Evidence(pod.name, Result.UNKNOWN, inventory.claims.why or "its claim does not exist")
    return Evidence(pod.name, *_folder(inventory, pod, where.data))


def _movable(inventory: Inventory) -> Check:
    """Can a member's data follow it to another node? What its volume's node affinity says stands in the evidence."""

    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            claims = _claims_of(inventory, pod)
            if not claims:
                yield _without_claims(inventory, pod)
                continue
            found = [_volume_of(inventory, claim) for claim in claims.values()]
            volumes = [volume for volume in found if volume is not None]
            if len(volumes) < len(found):
                why = inventory.volumes.why or "its volume is not known"
                yield Evidence(pod.name, Result.UNKNOWN, why)
                continue
            hosts = sorted({host for volume in volumes for host in _hosts(volume)})
            tied = "; ".join(dict.fromkeys(_tied(volume) for volume in volumes if _tied(volume)))
            if len(hosts) == 1:
                yield Evidence(pod.name, Result.WARN, f"its volume is on {hosts[0]}, and so it runs there or nowhere")
            elif tied:
                yield Evidence(pod.name, Result.PASS, f"its volume is for nodes with {tied}")
            else:
                yield Evidence(pod.name, Result.PASS, "its volume is tied to no node")

    found = tuple(seen())
    return Check(
        "storage.movable",
        Chapter.STORAGE,
        "Data can follow its member elsewhere",
        found,
        _UNKEPT if any(e.result is Result.FAIL for e in found) else _LOCAL,
        by_hand="kubectl get pv -o yaml",
    )


def _tied(volume: Document) -> str:
    """The node affinity that the volume requires, as `kubectl describe pv` has it: terms are alternatives."""
    terms = get_objects(volume, "spec", "nodeAffinity", "required", "nodeSelectorTerms")
    return " or ".join(
        " and ".join(
            f"{get_text(one, 'key')} {get_text(one, 'operator').lower()} {', '.join(get_strings(one, 'values'))}".rstrip()
            for one in get_objects(term, "matchExpressions")
        )
        for term in terms
    )


def _hosts(volume: Document) -> tuple[str, ...]:
    """Nodes to which the volume's required node affinity ties it, by host name; none when it does not."""
    terms = get_objects(volume, "spec", "nodeAffinity", "required", "nodeSelectorTerms")
    return tuple(
        host
        for term in terms
        for one in get_objects(term, "matchExpressions")
        if get_text(one, "key") == HOSTNAME_TOPOLOGY and get_text(one, "operator") == "In"
        for host in get_strings(one, "values")
    )


def _room(inventory: Inventory) -> Check:
    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            inside = inventory.in_pod(pod.name)
            told = [inside.output(name) for name in ("data-room", "log-room") if name in inside.commands]
            found = [_ROOM.match(t.value.splitlines()[-1]) for t in told if t.value]
            rooms = {m["place"]: m for m in found if m is not None}
            if not rooms or len([m for m in found if m is not None]) < len(told):
                why = next((t.why for t in told if t.value is None), "df was not asked, or not understood")
                yield Evidence(pod.name, Result.UNKNOWN, why)
                continue
            worst = max(int(m["share"]) for m in rooms.values())
            words = (f"{place}: {_used(m)}, {_size(int(m['free']))} left" for place, m in rooms.items())
            result = Result.FAIL if worst >= FULL else Result.WARN if worst >= FILLING else Result.PASS
            yield Evidence(pod.name, result, "; ".join(words))

    return Check(
        "storage.room",
        Chapter.STORAGE,
        "There is room on the disks",
        tuple(seen()),
        "A server that can't write its transaction log stops. Purge, or make the claims larger where their class lets "
        "you (allowVolumeExpansion).",
        by_hand="for i in 0 1 2; do kubectl exec zk-$i -- df -h /var/lib/zookeeper; done",
    )


def _used(room: re.Match[str]) -> str:
    return f"{_size(int(room['used']))} of {_size(int(room['total']))} used ({room['share']}%)"


def _size(kibibytes: float) -> str:
    if kibibytes >= 1048576:
        return f"{kibibytes / 1048576:.1f} GiB"
    return f"{kibibytes / 1024:.0f} MiB" if kibibytes >= 1024 else f"{kibibytes:.0f} KiB"


def _purging(inventory: Inventory) -> Check:
    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            told = inventory.in_pod(pod.name).output("config")
            if told.value is None:
                yield Evidence(pod.name, Result.UNKNOWN, told.why)
                continue
            yield _purge(pod.name, settings_in(told.value))

    return Check(
        "storage.autopurge",
        Chapter.STORAGE,
        "Old snapshots and logs are purged",
        tuple(seen()),
        "Without it a server keeps every snapshot and log that it has ever written, until the disk is full. Set "
        "autopurge.purgeInterval (hours)" + (f".{mending(inventory, 'config')}" if operated(inventory) else _PURGED_BY),
        by_hand="kubectl exec zk-0 -- cat /opt/zookeeper/conf/zoo.cfg",
    )


_PURGED_BY = (
    " where zoo.cfg is written: in a start script, or the chart's values. The tutorial's image writes purgeInteval, "
    "which nothing reads: there run zkCleanup.sh on a schedule."
)


def _purge(member: str, settings: Mapping[str, str]) -> Evidence:
    close = [k for k in settings if k.lower().startswith("autopurge.purge") and k != _PURGE]
    hours = settings.get(_PURGE, "")
    if hours.isdecimal() and int(hours) > 0:
        kept = settings.get("autopurge.snapRetainCount", str(DEFAULT_RETAINED))
        return Evidence(member, Result.PASS, f"every {hours} h, all but {kept} snapshots")
    if close:
        return Evidence(
            member, Result.FAIL, f"{close[0]}={settings[close[0]]} is misspelt for {_PURGE}: nothing purges"
        )
    return Evidence(member, Result.WARN, f"{_PURGE} is {hours or 'not set'}: nothing purges")


def _files(inventory: Inventory) -> Check:
    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            inside = inventory.in_pod(pod.name)
            snapshots = inside.output("snapshots")
            logs = inside.output("transactions") if "transactions" in inside.commands else snapshots
            if snapshots.value is None or logs.value is None:
                yield Evidence(pod.name, Result.UNKNOWN, snapshots.why or logs.why)
                continue
            written = {m["name"]: int(m["size"]) for m in _FILE.finditer(f"{snapshots.value}\n{logs.value}")}
            taken = [size for name, size in written.items() if name.startswith("snapshot.")]
            logged = [size for name, size in written.items() if name.startswith("log.")]
            words = f"{_files_of(taken, 'snapshot')}, {_files_of(logged, 'log')}"
            yield Evidence(pod.name, Result.PASS if logged else Result.WARN, words)

    return Check(
        "storage.files",
        Chapter.STORAGE,
        "Snapshots and logs are in their place",
        tuple(seen()),
        "No log in the folder that the configuration names: nothing was written yet, or it is written elsewhere.",
        by_hand="kubectl exec zk-0 -- ls -l /var/lib/zookeeper/data/version-2",
    )


def _files_of(sizes: Sequence[int], what: str) -> str:
    """How many, and how large by what `ls` says: a log is made in advance for what is still to be written."""
    return format_count(len(sizes), what) + (f" ({_size(sum(sizes) / 1024)})" if sizes else "")
