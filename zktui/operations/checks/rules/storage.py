"""Chapter 5: check that the data outlives its pod, that the disks have space, and that old files are purged.

Sources: "Providing durable storage" in the Kubernetes tutorial, core/v1 PersistentVolume (reclaim policy, node
affinity), and the ZooKeeper Administrator's Guide (autopurge is off unless purgeInterval is set, and a full disk stops
a server).
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence

from zktui.core.discovery.data_volumes import DataVolume, VolumeKind, find_storage
from zktui.core.kube.manager_profiles import Setting
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, Pod
from zktui.core.kube.unstructured import Document, get_objects, get_strings, get_text
from zktui.core.member_storage import NO_EXEC_REASON, find_data_size, find_possible_shortage, find_shortage
from zktui.core.zookeeper.types import Ensemble, MemberStorage
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckResult
from zktui.operations.checks.rules.configuration import parse_settings
from zktui.operations.checks.rules.fixes import (
    build_patch_command,
    describe_fix,
    is_operator_managed,
    list_groups_by_kind,
    list_patchable_groups,
)
from zktui.util.text import format_count, format_size

FAIL_USAGE_PERCENT, WARN_USAGE_PERCENT = 90, 80
DEFAULT_SNAP_RETAIN_COUNT = 3
"""The default of autopurge.snapRetainCount, which is also its minimum."""

_DATA_FILE_PATTERN = re.compile(
    r"^-\S+\s+\d+\s+\S+\s+\S+\s+(?P<size>\d+)\s.*\s(?P<name>(?:snapshot|log)\.[0-9a-f]+(?:\.\w+)?)$", re.MULTILINE
)
_PURGE_INTERVAL_KEY = "autopurge.purgeInterval"


def check_storage(inventory: Inventory) -> Iterable[Check]:
    yield _check_claims(inventory)
    yield _check_retention(inventory)
    yield _check_volume_mobility(inventory)
    yield _check_disk_space(inventory)
    yield _check_autopurge(inventory)
    yield _check_data_files(inventory)


def _find_storage(inventory: Inventory, pod: Pod, path: str) -> DataVolume:
    inspected = inventory.get_inspection(pod.name).storage
    mount = inspected.mounts.get(path, "") if inspected is not None else ""
    return find_storage(pod, path, inventory.ensemble.get_owner_group(pod).container, mount)


def _find_mount_error(inventory: Inventory, pod: Pod) -> str:
    """Return the reason why the exec that reads the data directory and its mounts got no reply, or "" if it did."""
    return inventory.get_inspection(pod.name).find_unanswered("data-folder")


def _find_claim_name(inventory: Inventory, pod: Pod, path: str) -> str:
    """Return the name of the non-ephemeral PVC that holds `path`, or "" if there is none."""
    storage = _find_storage(inventory, pod, path)
    return storage.name if storage.kind is VolumeKind.CLAIM else ""


def _get_data_claims(inventory: Inventory, pod: Pod) -> dict[str, Document]:
    """Return the PVCs that hold the member's data directories, by name. PVCs that were not read are left out."""
    if _find_mount_error(inventory, pod):
        return {}
    paths = inventory.get_inspection(pod.name).paths
    names = {_find_claim_name(inventory, pod, path) for path in (paths.data_dir, paths.data_log_dir) if path}
    claims = {get_text(c, "metadata", "name"): c for c in inventory.claims.value or ()}
    return {name: claims[name] for name in sorted(names) if name in claims}


def _find_volume(inventory: Inventory, claim: Document) -> Document | None:
    name = get_text(claim, "spec", "volumeName")
    return next((v for v in inventory.volumes.value or () if name and get_text(v, "metadata", "name") == name), None)


def _check_claims(inventory: Inventory) -> Check:
    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            paths = inventory.get_inspection(pod.name).paths
            if not paths.data_dir:
                yield _evaluate_unknown_data_dir(pod)
                continue
            if inventory.claims.value is None and _find_claim_name(inventory, pod, paths.data_dir):
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, inventory.claims.reason)
                continue
            outcomes = [
                _evaluate_dir(inventory, pod, path) for path in dict.fromkeys((paths.data_dir, paths.data_log_dir))
            ]
            worst = max((result for result, _ in outcomes), key=lambda result: result.severity)
            yield CheckEvidence(pod.name, worst, "; ".join(dict.fromkeys(message for _, message in outcomes)))

    return Check(
        "storage.claims",
        Chapter.STORAGE,
        "Persistent volume claims",
        tuple(iter_evidence()),
        "A member without persistent storage restarts empty and needs a full sync. If a quorum of members restarts "
        "empty, committed data is lost. "
        + describe_fix(inventory, Setting.STORAGE, "Mount a PVC for dataDir and dataLogDir."),
        manual_command="kubectl get pvc -l app=zk",
    )


def _evaluate_unknown_data_dir(pod: Pod) -> CheckEvidence:
    """Evaluate a member whose dataDir is unknown. Without any persistent volume it fails, wherever the data is."""
    if pod.spec.durable_volumes == ():
        message = "the pod has no persistent volume; its data is lost when the pod is deleted"
        return CheckEvidence(pod.name, CheckResult.FAIL, message)
    message = "dataDir is unknown; cannot tell whether the data is persistent"
    return CheckEvidence(pod.name, CheckResult.UNKNOWN, message)


def _evaluate_dir(inventory: Inventory, pod: Pod, path: str) -> tuple[CheckResult, str]:
    storage = _find_storage(inventory, pod, path)
    # Only the container shows where the directory really is. Without any persistent volume, that does not matter.
    if (reason := _find_mount_error(inventory, pod)) and pod.spec.durable_volumes != ():
        return CheckResult.UNKNOWN, f"the mount point of {path} is unknown: {reason}"
    if storage.is_deleted_with_pod:
        restarts = "the container restarts or " if storage.is_deleted_with_container else ""
        return CheckResult.FAIL, f"{path} is {storage.describe()}; the data is lost when {restarts}the pod is deleted"
    if storage.kind is not VolumeKind.CLAIM:
        return _evaluate_other_volume(inventory, pod, path, storage)
    claim = next((c for c in inventory.claims.value or () if get_text(c, "metadata", "name") == storage.name), None)
    if inventory.claims.value is None:
        return CheckResult.UNKNOWN, inventory.claims.reason
    if claim is None:
        return CheckResult.FAIL, f"PVC {storage.name} does not exist"
    if get_text(claim, "metadata", "deletionTimestamp"):
        return CheckResult.FAIL, f"PVC {storage.name} is Terminating; the data is lost when the pod is deleted"
    bound = get_text(claim, "status", "phase") == "Bound"
    return CheckResult.PASS if bound else CheckResult.FAIL, _describe_claim(storage.name, claim)


def _evaluate_other_volume(inventory: Inventory, pod: Pod, path: str, storage: DataVolume) -> tuple[CheckResult, str]:
    volumes = get_objects(inventory.pod_documents.get(pod.name), "spec", "volumes")
    sources = (key for volume in volumes if get_text(volume, "name") == storage.name for key in volume if key != "name")
    source = next(sources, "")
    if source == "hostPath":
        node = pod.node or "the node"
        return CheckResult.WARN, f"{path} is a hostPath on {node}; the member starts empty on any other node"
    if not source:
        message = f"{path} is on volume {storage.name}; cannot tell whether it is persistent"
        return CheckResult.UNKNOWN, message
    return CheckResult.PASS, f"{path} is on volume {storage.name} ({source})"


def _describe_claim(name: str, claim: Document) -> str:
    fields = [
        get_text(claim, "status", "phase") or "phase unknown",
        get_text(claim, "status", "capacity", "storage"),
        ",".join(get_strings(claim, "spec", "accessModes")),
        get_text(claim, "spec", "storageClassName") or "(no StorageClass)",
        get_text(claim, "spec", "volumeName"),
    ]
    return f"PVC {name}: {' '.join(field for field in fields if field)}"


def _check_retention(inventory: Inventory) -> Check:
    """Check whether the data would outlive the pods' controller, a scale-down, and its PVC."""
    groups = list_groups_by_kind(inventory, "StatefulSet")

    def iter_evidence() -> Iterator[CheckEvidence]:
        for group in groups:
            yield _evaluate_retention_policy(group, inventory.get_controller(group), with_name=len(groups) > 1)
        for pod in inventory.pods:
            claims = _get_data_claims(inventory, pod)
            if not claims:
                yield _evaluate_without_claims(inventory, pod)
            for name, claim in claims.items():
                volume = _find_volume(inventory, claim)
                reclaim = get_text(volume, "spec", "persistentVolumeReclaimPolicy")
                owner = next((o for o in get_objects(claim, "metadata", "ownerReferences")), None)
                if owner is not None and get_text(owner, "kind") != "StatefulSet":
                    message = (
                        f"PVC {name} is deleted with its owner, {get_text(owner, 'kind')} {get_text(owner, 'name')}"
                    )
                    yield CheckEvidence(pod.name, CheckResult.WARN, message)
                elif not reclaim:
                    yield CheckEvidence(
                        pod.name, CheckResult.UNKNOWN, inventory.volumes.reason or "PersistentVolume not found"
                    )
                else:
                    outcome = "is deleted with its PVC" if reclaim == "Delete" else f"outlives its PVC ({reclaim})"
                    yield CheckEvidence(
                        pod.name, CheckResult.PASS, f"PV {get_text(volume, 'metadata', 'name')} {outcome}"
                    )

    evidence = tuple(iter_evidence())
    retain = {"spec": {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain", "whenScaled": "Retain"}}}
    deleting = [
        group
        for group in groups
        if _deletes_claims(inventory.get_controller(group).value)
        and group in list_patchable_groups(inventory, Setting.RETENTION)
    ]
    if any(e.result is CheckResult.FAIL for e in evidence):
        advice = _NO_CLAIM_ADVICE
    else:
        advice = describe_fix(inventory, Setting.RETENTION, _RETENTION_ADVICE)
    return Check(
        "storage.kept",
        Chapter.STORAGE,
        "PVC retention",
        evidence,
        advice,
        fix_commands=tuple(
            build_patch_command(group.namespace, "statefulset", group.name, retain) for group in deleting
        ),
        manual_command="kubectl delete statefulset zk; kubectl apply -f zookeeper.yaml; "
        "kubectl exec zk-2 -- zkCli.sh get /hello",
    )


_LOCAL_VOLUME_ADVICE = (
    "A member with a local volume stays Pending while its node is unavailable. To retire the node, make sure that all "
    "other members are up, then delete the PVC and the pod. The member syncs all data from the leader."
)
_NO_CLAIM_ADVICE = "A member without a PVC must sync all data from the leader after it moves. Mount a PVC for dataDir."
_RETENTION_ADVICE = (
    "A PVC with an owner or the retention policy Delete is deleted together with its owner, and the data can be "
    "lost. Use the policy Retain, and remove other owner references."
)
_RETENTION_POLICY_PATH = ("spec", "persistentVolumeClaimRetentionPolicy")


def _deletes_claims(statefulset: Document | None) -> bool:
    return any(
        get_text(statefulset, *_RETENTION_POLICY_PATH, when) == "Delete" for when in ("whenDeleted", "whenScaled")
    )


def _evaluate_retention_policy(group: Ensemble, statefulset: Lookup[Document], *, with_name: bool) -> CheckEvidence:
    if statefulset.value is None:
        return CheckEvidence("", CheckResult.UNKNOWN, statefulset.reason)
    policy = {
        when: get_text(statefulset.value, *_RETENTION_POLICY_PATH, when) or "Retain"
        for when in ("whenDeleted", "whenScaled")
    }
    message = ", ".join(f"{when} {value}" for when, value in policy.items())
    owner = group.owner_names[0] if with_name else "the StatefulSet"
    result = CheckResult.WARN if _deletes_claims(statefulset.value) else CheckResult.PASS
    return CheckEvidence("", result, f"PVC retention policy of {owner}: {message}")


def _evaluate_without_claims(inventory: Inventory, pod: Pod) -> CheckEvidence:
    paths = inventory.get_inspection(pod.name).paths
    if not paths.data_dir:
        return _evaluate_unknown_data_dir(pod)
    if _find_claim_name(inventory, pod, paths.data_dir) and not _find_mount_error(inventory, pod):
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, inventory.claims.reason or "PVC does not exist")
    return CheckEvidence(pod.name, *_evaluate_dir(inventory, pod, paths.data_dir))


def _check_volume_mobility(inventory: Inventory) -> Check:
    """Check whether a member's data can follow it to another node. The evidence shows the volume's node affinity."""

    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            claims = _get_data_claims(inventory, pod)
            if not claims:
                yield _evaluate_without_claims(inventory, pod)
                continue
            bound_volumes = [_find_volume(inventory, claim) for claim in claims.values()]
            volumes = [volume for volume in bound_volumes if volume is not None]
            if len(volumes) < len(bound_volumes):
                reason = inventory.volumes.reason or "PersistentVolume not found"
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, reason)
                continue
            hosts = sorted({host for volume in volumes for host in _list_pinned_hosts(volume)})
            affinity = "; ".join(
                dict.fromkeys(_describe_node_affinity(volume) for volume in volumes if _describe_node_affinity(volume))
            )
            if len(hosts) == 1:
                yield CheckEvidence(
                    pod.name, CheckResult.WARN, f"the volume is pinned to {hosts[0]}; the member cannot move"
                )
            elif affinity:
                yield CheckEvidence(pod.name, CheckResult.PASS, f"the volume requires nodes with {affinity}")
            else:
                yield CheckEvidence(pod.name, CheckResult.PASS, "the volume has no node affinity")

    evidence = tuple(iter_evidence())
    return Check(
        "storage.movable",
        Chapter.STORAGE,
        "Volume node affinity",
        evidence,
        _NO_CLAIM_ADVICE if any(e.result is CheckResult.FAIL for e in evidence) else _LOCAL_VOLUME_ADVICE,
        manual_command="kubectl get pv -o yaml",
    )


def _describe_node_affinity(volume: Document) -> str:
    """Describe the volume's required node affinity like `kubectl describe pv`. Its terms are alternatives."""
    terms = get_objects(volume, "spec", "nodeAffinity", "required", "nodeSelectorTerms")
    return " or ".join(" and ".join(map(_format_expression, get_objects(term, "matchExpressions"))) for term in terms)


def _format_expression(expression: Document) -> str:
    key, operator = get_text(expression, "key"), get_text(expression, "operator").lower()
    return f"{key} {operator} {', '.join(get_strings(expression, 'values'))}".rstrip()


def _list_pinned_hosts(volume: Document) -> tuple[str, ...]:
    """Return the host names to which the volume's required node affinity restricts it, if any."""
    terms = get_objects(volume, "spec", "nodeAffinity", "required", "nodeSelectorTerms")
    return tuple(
        host
        for term in terms
        for expression in get_objects(term, "matchExpressions")
        if get_text(expression, "key") == HOSTNAME_TOPOLOGY and get_text(expression, "operator") == "In"
        for host in get_strings(expression, "values")
    )


def _check_disk_space(inventory: Inventory) -> Check:
    data_bytes = find_data_size(inventory.reports.values(), inventory.storage.values())

    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            inspection = inventory.get_inspection(pod.name)
            if (storage := inspection.storage) is None or storage.denied:
                # The same reason as in the other checks, so that the report gives it once.
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, inspection.get_output("id").reason or NO_EXEC_REASON)
            else:
                yield CheckEvidence(pod.name, *_evaluate_disks(storage, data_bytes))

    return Check(
        "storage.room",
        Chapter.STORAGE,
        "Disk space",
        tuple(iter_evidence()),
        "A server stops when it cannot write its transaction log, or the snapshot of a start or an election. Purge old "
        "snapshots and logs, or expand the PVCs (the StorageClass needs allowVolumeExpansion).",
        manual_command="for i in 0 1 2; do kubectl exec zk-$i -- df -h /var/lib/zookeeper; done",
    )


def _evaluate_disks(storage: MemberStorage, data_bytes: int | None) -> tuple[CheckResult, str]:
    disks = {disk.mount or disk.path: disk for disk in storage.disks}
    summary = "; ".join(
        f"{mount}: {format_size(disk.used)} of {format_size(disk.total)} used ({disk.percent}%), "
        f"{format_size(disk.free)} free"
        for mount, disk in disks.items()
    )
    if (shortage := find_shortage(storage, data_bytes)) is not None:
        return CheckResult.FAIL, f"{summary}; the next start or election needs {format_size(shortage.needed)}"
    worst = max((disk.percent for disk in disks.values()), default=0)
    if worst >= FAIL_USAGE_PERCENT:
        return CheckResult.FAIL, summary
    if storage.error:
        return CheckResult.UNKNOWN, storage.error
    if (shortage := find_possible_shortage(storage, data_bytes)) is not None:
        return CheckResult.WARN, f"{summary}; the next start or election may need up to {format_size(shortage.needed)}"
    return CheckResult.WARN if worst >= WARN_USAGE_PERCENT else CheckResult.PASS, summary


def _check_autopurge(inventory: Inventory) -> Check:
    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            output = inventory.get_inspection(pod.name).get_output("config")
            if output.value is None:
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, output.reason)
                continue
            yield _evaluate_autopurge(pod.name, parse_settings(output.value))

    return Check(
        "storage.autopurge",
        Chapter.STORAGE,
        "Snapshot and log purging",
        tuple(iter_evidence()),
        "Without purging, snapshots and transaction logs grow until the disk is full. Set autopurge.purgeInterval "
        "(in hours)"
        + (describe_fix(inventory, Setting.CONFIG, ".") if is_operator_managed(inventory) else _PURGE_ADVICE_SUFFIX),
        manual_command="kubectl exec zk-0 -- cat /opt/zookeeper/conf/zoo.cfg",
    )


_PURGE_ADVICE_SUFFIX = (
    " in the start script or the chart's values. The tutorial's image misspells the key as purgeInteval; with that "
    "image, run zkCleanup.sh on a schedule."
)


def _evaluate_autopurge(member: str, settings: Mapping[str, str]) -> CheckEvidence:
    misspelled = [k for k in settings if k.lower().startswith("autopurge.purge") and k != _PURGE_INTERVAL_KEY]
    hours = settings.get(_PURGE_INTERVAL_KEY, "")
    if hours.isdecimal() and int(hours) > 0:
        retain_count = settings.get("autopurge.snapRetainCount", str(DEFAULT_SNAP_RETAIN_COUNT))
        return CheckEvidence(member, CheckResult.PASS, f"purges every {hours}h, keeps {retain_count} snapshots")
    if misspelled:
        message = f"purging is off: {misspelled[0]}={settings[misspelled[0]]} is a misspelling of {_PURGE_INTERVAL_KEY}"
        return CheckEvidence(member, CheckResult.FAIL, message)
    return CheckEvidence(member, CheckResult.WARN, f"purging is off: {_PURGE_INTERVAL_KEY} is {hours or 'not set'}")


def _check_data_files(inventory: Inventory) -> Check:
    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            inspection = inventory.get_inspection(pod.name)
            snapshots = inspection.get_output("snapshots")
            logs = inspection.get_output("transactions") if "transactions" in inspection.commands else snapshots
            if snapshots.value is None or logs.value is None:
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, snapshots.reason or logs.reason)
                continue
            sizes = {m["name"]: int(m["size"]) for m in _DATA_FILE_PATTERN.finditer(f"{snapshots.value}\n{logs.value}")}
            snapshot_sizes = [size for name, size in sizes.items() if name.startswith("snapshot.")]
            log_sizes = [size for name, size in sizes.items() if name.startswith("log.")]
            message = f"{_describe_files(snapshot_sizes, 'snapshot')}, {_describe_files(log_sizes, 'log')}"
            yield CheckEvidence(pod.name, CheckResult.PASS if log_sizes else CheckResult.WARN, message)

    return Check(
        "storage.files",
        Chapter.STORAGE,
        "Snapshot and transaction log files",
        tuple(iter_evidence()),
        "If the configured directory has no transaction log, either nothing has been written yet, or the server uses "
        "another directory. Check dataLogDir.",
        manual_command="kubectl exec zk-0 -- ls -l /var/lib/zookeeper/data/version-2",
    )


def _describe_files(sizes: Sequence[int], noun: str) -> str:
    """Describe the number of files and their size according to `ls`, which includes a log's preallocated space."""
    return format_count(len(sizes), noun) + (f" ({format_size(sum(sizes))})" if sizes else "")
