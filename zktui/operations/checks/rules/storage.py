"""Chapter 5: check that the data outlives its pod, that the disks have space, and that old files are purged.

Sources: "Providing durable storage" in the Kubernetes tutorial, core/v1 PersistentVolume (reclaim policy, node
affinity), and the ZooKeeper Administrator's Guide (autopurge is off unless purgeInterval is set, and a full disk stops
a server).
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence

from zktui.core.discovery.data_volumes import DataVolume, VolumeKind, find_storage
from zktui.core.inspection.member_storage import NO_EXEC_REASON, find_data_size, find_possible_shortage, find_shortage
from zktui.core.kube.manager_profiles import Setting
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, Pod
from zktui.core.kube.unstructured import Unstructured, get_objects, get_strings, get_text
from zktui.core.zookeeper.types import Ensemble, MemberStorage
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import WHOLE_ENSEMBLE, Chapter, Check, CheckEvidence, CheckResult, find_worst_result
from zktui.operations.checks.rules.configuration import parse_settings
from zktui.operations.checks.rules.fixes import (
    build_patch_command,
    describe_fix,
    is_operator_managed,
    list_groups_by_kind,
    list_patchable_groups,
)
from zktui.safety.model.finding import VOLATILE_DATA_CODE, format_acknowledgment
from zktui.util.text import format_count, format_size

FAIL_USAGE_PERCENT = 90
WARN_USAGE_PERCENT = 80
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


def has_data_on_scratch_volume(inventory: Inventory, pod: Pod) -> bool:
    """Return whether one of the member's data directories is on an emptyDir or a generic ephemeral volume."""
    paths = inventory.get_inspection(pod.name).paths
    volumes = (_find_storage(inventory, pod, path) for path in (paths.data_dir, paths.data_log_dir) if path)
    return any(volume.kind in (VolumeKind.EMPTY_DIR, VolumeKind.EPHEMERAL) for volume in volumes)


def _find_mount_error(inventory: Inventory, pod: Pod) -> str:
    """Return the reason why the exec that reads the data directory and its mounts got no reply, or "" if it did."""
    return inventory.get_inspection(pod.name).find_unanswered("data-folder")


def _find_claim_name(inventory: Inventory, pod: Pod, path: str) -> str:
    """Return the name of the non-ephemeral PVC that holds `path`, or "" if there is none."""
    storage = _find_storage(inventory, pod, path)
    return storage.name if storage.kind is VolumeKind.CLAIM else ""


def _get_data_claims(inventory: Inventory, pod: Pod) -> dict[str, Unstructured]:
    """Return the PVCs that hold the member's data directories, by name. PVCs that were not read are left out."""
    if _find_mount_error(inventory, pod):
        return {}
    paths = inventory.get_inspection(pod.name).paths
    names = {_find_claim_name(inventory, pod, path) for path in (paths.data_dir, paths.data_log_dir) if path}
    claims = {get_text(claim, "metadata", "name"): claim for claim in inventory.claims.value or ()}
    return {name: claims[name] for name in sorted(names) if name in claims}


def _find_volume(inventory: Inventory, claim: Unstructured) -> Unstructured | None:
    name = get_text(claim, "spec", "volumeName")
    return _find_by_name(inventory.volumes.value or (), name) if name else None


def _find_by_name(documents: Iterable[Unstructured], name: str) -> Unstructured | None:
    return next((document for document in documents if get_text(document, "metadata", "name") == name), None)


def _check_claims(inventory: Inventory) -> Check:
    return Check(
        code="storage.claims",
        chapter=Chapter.STORAGE,
        title="Persistent volume claims",
        evidence=tuple(_evaluate_claims(inventory, pod) for pod in inventory.pods),
        advice=(
            "A member without persistent storage restarts empty and needs a full sync. If a quorum of members "
            "restarts empty, committed data is lost. "
            + describe_fix(inventory, Setting.STORAGE, "Mount a PVC for dataDir and dataLogDir.")
        ),
        manual_command="kubectl get pvc -l app=zk",
    )


def _evaluate_claims(inventory: Inventory, pod: Pod) -> CheckEvidence:
    paths = inventory.get_inspection(pod.name).paths
    if not paths.data_dir:
        return _evaluate_unknown_data_dir(pod)
    if inventory.claims.value is None and _find_claim_name(inventory, pod, paths.data_dir):
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, inventory.claims.reason)

    outcomes = [_evaluate_dir(inventory, pod, path) for path in (paths.data_dir, paths.data_log_dir)]
    worst = find_worst_result(result for result, _ in outcomes)
    distinct_messages = dict.fromkeys(message for _, message in outcomes)
    return CheckEvidence(pod.name, worst, "; ".join(distinct_messages))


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

    if inventory.claims.value is None:
        return CheckResult.UNKNOWN, inventory.claims.reason
    claim = _find_by_name(inventory.claims.value, storage.name)
    if claim is None:
        return CheckResult.FAIL, f"PVC {storage.name} does not exist"
    if get_text(claim, "metadata", "deletionTimestamp"):
        return CheckResult.FAIL, f"PVC {storage.name} is Terminating; the data is lost when the pod is deleted"
    result = CheckResult.PASS if get_text(claim, "status", "phase") == "Bound" else CheckResult.FAIL
    return result, _describe_claim(storage.name, claim)


def _evaluate_other_volume(inventory: Inventory, pod: Pod, path: str, storage: DataVolume) -> tuple[CheckResult, str]:
    volumes = get_objects(inventory.pod_documents.get(pod.name), "spec", "volumes")
    volume = next((volume for volume in volumes if get_text(volume, "name") == storage.name), None)
    # Beside its name, a volume has one key, which is its type.
    source = next((key for key in volume or () if key != "name"), None)
    if source == "hostPath":
        node = pod.node or "the node"
        return CheckResult.WARN, f"{path} is a hostPath on {node}; the member starts empty on any other node"
    if not source:
        message = f"{path} is on volume {storage.name}; cannot tell whether it is persistent"
        return CheckResult.UNKNOWN, message
    return CheckResult.PASS, f"{path} is on volume {storage.name} ({source})"


def _describe_claim(name: str, claim: Unstructured) -> str:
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
                result, message = _evaluate_claim_retention(inventory, name, claim)
                yield CheckEvidence(pod.name, result, message)

    evidence = tuple(iter_evidence())
    retain = {"spec": {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain", "whenScaled": "Retain"}}}
    deleting = [
        group
        for group in groups
        if _deletes_claims(inventory.get_controller(group).value)
        and group in list_patchable_groups(inventory, Setting.RETENTION)
    ]

    if any(item.result is CheckResult.FAIL for item in evidence):
        advice = _NO_CLAIM_ADVICE
    else:
        advice = describe_fix(inventory, Setting.RETENTION, _RETENTION_ADVICE)
    return Check(
        code="storage.kept",
        chapter=Chapter.STORAGE,
        title="PVC retention",
        evidence=evidence,
        advice=advice,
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


def _evaluate_claim_retention(inventory: Inventory, name: str, claim: Unstructured) -> tuple[CheckResult, str]:
    owners = get_objects(claim, "metadata", "ownerReferences")
    if owners and get_text(owners[0], "kind") != "StatefulSet":
        owner = f"{get_text(owners[0], 'kind')} {get_text(owners[0], 'name')}"
        return CheckResult.WARN, f"PVC {name} is deleted with its owner, {owner}"

    volume = _find_volume(inventory, claim)
    reclaim_policy = get_text(volume, "spec", "persistentVolumeReclaimPolicy")
    if not reclaim_policy:
        return CheckResult.UNKNOWN, inventory.volumes.reason or "PersistentVolume not found"
    outcome = "is deleted with its PVC" if reclaim_policy == "Delete" else f"outlives its PVC ({reclaim_policy})"
    return CheckResult.PASS, f"PV {get_text(volume, 'metadata', 'name')} {outcome}"


def _deletes_claims(statefulset: Unstructured | None) -> bool:
    return any(
        get_text(statefulset, *_RETENTION_POLICY_PATH, when) == "Delete" for when in ("whenDeleted", "whenScaled")
    )


def _evaluate_retention_policy(group: Ensemble, statefulset: Lookup[Unstructured], *, with_name: bool) -> CheckEvidence:
    if statefulset.value is None:
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, statefulset.reason)
    policy = {
        when: get_text(statefulset.value, *_RETENTION_POLICY_PATH, when) or "Retain"
        for when in ("whenDeleted", "whenScaled")
    }
    message = ", ".join(f"{when} {value}" for when, value in policy.items())
    owner = group.owner_names[0] if with_name else "the StatefulSet"
    result = CheckResult.WARN if _deletes_claims(statefulset.value) else CheckResult.PASS
    return CheckEvidence(WHOLE_ENSEMBLE, result, f"PVC retention policy of {owner}: {message}")


def _evaluate_without_claims(inventory: Inventory, pod: Pod) -> CheckEvidence:
    paths = inventory.get_inspection(pod.name).paths
    if not paths.data_dir:
        return _evaluate_unknown_data_dir(pod)
    if _find_claim_name(inventory, pod, paths.data_dir) and not _find_mount_error(inventory, pod):
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, inventory.claims.reason or "PVC does not exist")
    return CheckEvidence(pod.name, *_evaluate_dir(inventory, pod, paths.data_dir))


def _check_volume_mobility(inventory: Inventory) -> Check:
    """Check whether a member's data can follow it to another node. The evidence shows the volume's node affinity."""
    evidence = tuple(_evaluate_mobility(inventory, pod) for pod in inventory.pods)
    has_failure = any(item.result is CheckResult.FAIL for item in evidence)
    return Check(
        code="storage.movable",
        chapter=Chapter.STORAGE,
        title="Volume node affinity",
        evidence=evidence,
        advice=_NO_CLAIM_ADVICE if has_failure else _LOCAL_VOLUME_ADVICE,
        manual_command="kubectl get pv -o yaml",
    )


def _evaluate_mobility(inventory: Inventory, pod: Pod) -> CheckEvidence:
    claims = _get_data_claims(inventory, pod)
    if not claims:
        return _evaluate_without_claims(inventory, pod)

    hosts: set[str] = set()
    affinities: list[str] = []
    for claim in claims.values():
        volume = _find_volume(inventory, claim)
        if volume is None:
            reason = inventory.volumes.reason or "PersistentVolume not found"
            return CheckEvidence(pod.name, CheckResult.UNKNOWN, reason)
        hosts.update(_list_pinned_hosts(volume))
        affinity = _describe_node_affinity(volume)
        if affinity and affinity not in affinities:
            affinities.append(affinity)

    if len(hosts) == 1:
        (host,) = hosts
        return CheckEvidence(pod.name, CheckResult.WARN, f"the volume is pinned to {host}; the member cannot move")
    if affinities:
        return CheckEvidence(pod.name, CheckResult.PASS, f"the volume requires nodes with {'; '.join(affinities)}")
    return CheckEvidence(pod.name, CheckResult.PASS, "the volume has no node affinity")


def _describe_node_affinity(volume: Unstructured) -> str:
    """Describe the volume's required node affinity like `kubectl describe pv`. Its terms are alternatives."""
    terms = get_objects(volume, "spec", "nodeAffinity", "required", "nodeSelectorTerms")
    alternatives = [" and ".join(map(_format_expression, get_objects(term, "matchExpressions"))) for term in terms]
    return " or ".join(alternatives)


def _format_expression(expression: Unstructured) -> str:
    key = get_text(expression, "key")
    operator = get_text(expression, "operator").lower()
    return f"{key} {operator} {', '.join(get_strings(expression, 'values'))}".rstrip()


def _list_pinned_hosts(volume: Unstructured) -> tuple[str, ...]:
    """Return the host names to which the volume's required node affinity restricts it, if any."""
    hosts: list[str] = []
    for term in get_objects(volume, "spec", "nodeAffinity", "required", "nodeSelectorTerms"):
        for expression in get_objects(term, "matchExpressions"):
            if get_text(expression, "key") == HOSTNAME_TOPOLOGY and get_text(expression, "operator") == "In":
                hosts += get_strings(expression, "values")
    return tuple(hosts)


def _check_disk_space(inventory: Inventory) -> Check:
    data_bytes = find_data_size(inventory.reports.values(), inventory.storage.values())

    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            inspection = inventory.get_inspection(pod.name)
            storage = inspection.storage
            if storage is None or storage.denied:
                # The same reason as in the other checks, so that the report gives it once.
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, inspection.get_output("id").reason or NO_EXEC_REASON)
            else:
                yield CheckEvidence(pod.name, *_evaluate_disks(storage, data_bytes))

    return Check(
        code="storage.room",
        chapter=Chapter.STORAGE,
        title="Disk space",
        evidence=tuple(iter_evidence()),
        advice=(
            "A server stops when it cannot write its transaction log, or the snapshot of a start or an election. "
            "Purge old snapshots and logs, or expand the PVCs (the StorageClass needs allowVolumeExpansion)."
        ),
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
    if worst >= WARN_USAGE_PERCENT:
        return CheckResult.WARN, summary
    return CheckResult.PASS, summary


def _check_autopurge(inventory: Inventory) -> Check:
    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            output = inventory.get_inspection(pod.name).get_output("config")
            if output.value is None:
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, output.reason)
                continue
            yield _evaluate_autopurge(pod.name, parse_settings(output.value))

    advice = (
        "Without purging, snapshots and transaction logs grow until the disk is full. Set autopurge.purgeInterval "
        "(in hours)"
    )
    if is_operator_managed(inventory):
        advice += describe_fix(inventory, Setting.CONFIG, ".")
    else:
        advice += _PURGE_ADVICE_SUFFIX
    return Check(
        code="storage.autopurge",
        chapter=Chapter.STORAGE,
        title="Snapshot and log purging",
        evidence=tuple(iter_evidence()),
        advice=advice,
        manual_command="kubectl exec zk-0 -- cat /opt/zookeeper/conf/zoo.cfg",
    )


_PURGE_ADVICE_SUFFIX = (
    " in the start script or the chart's values. The tutorial's image misspells the key as purgeInteval; with that "
    "image, run zkCleanup.sh on a schedule."
)


def _evaluate_autopurge(member: str, settings: Mapping[str, str]) -> CheckEvidence:
    hours = settings.get(_PURGE_INTERVAL_KEY) or "not set"
    if hours.isdecimal() and int(hours) > 0:
        retain_count = settings.get("autopurge.snapRetainCount", str(DEFAULT_SNAP_RETAIN_COUNT))
        return CheckEvidence(member, CheckResult.PASS, f"purges every {hours}h, keeps {retain_count} snapshots")

    for key, value in settings.items():
        if key.lower().startswith("autopurge.purge") and key != _PURGE_INTERVAL_KEY:
            message = f"purging is off: {key}={value} is a misspelling of {_PURGE_INTERVAL_KEY}"
            return CheckEvidence(member, CheckResult.FAIL, message)
    return CheckEvidence(member, CheckResult.WARN, f"purging is off: {_PURGE_INTERVAL_KEY} is {hours}")


def _check_data_files(inventory: Inventory) -> Check:
    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            inspection = inventory.get_inspection(pod.name)
            snapshots = inspection.get_output("snapshots")
            logs = inspection.get_output("transactions") if "transactions" in inspection.commands else snapshots
            if snapshots.value is None or logs.value is None:
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, snapshots.reason or logs.reason)
                continue

            files = _DATA_FILE_PATTERN.finditer(f"{snapshots.value}\n{logs.value}")
            sizes = {file["name"]: int(file["size"]) for file in files}
            snapshot_sizes = [size for name, size in sizes.items() if name.startswith("snapshot.")]
            log_sizes = [size for name, size in sizes.items() if name.startswith("log.")]
            message = f"{_describe_files(snapshot_sizes, 'snapshot')}, {_describe_files(log_sizes, 'log')}"
            yield CheckEvidence(pod.name, CheckResult.PASS if log_sizes else CheckResult.WARN, message)

    return Check(
        code="storage.files",
        chapter=Chapter.STORAGE,
        title="Snapshot and transaction log files",
        evidence=tuple(iter_evidence()),
        advice=(
            "If the configured directory has no transaction log, either nothing has been written yet, or the server "
            "uses another directory. Check dataLogDir."
        ),
        manual_command="kubectl exec zk-0 -- ls -l /var/lib/zookeeper/data/version-2",
    )


def _describe_files(sizes: Sequence[int], noun: str) -> str:
    """Describe the number of files and their size according to `ls`, which includes a log's preallocated space."""
    count = format_count(len(sizes), noun)
    return f"{count} ({format_size(sum(sizes))})" if sizes else count


def list_resync_flags(inventory: Inventory) -> tuple[str, ...]:
    """Return the flags for members whose data goes with their pods, provided that another voter has a copy."""
    config = inventory.config.value
    has_copy = config is not None and len(config.voters) > 1
    if has_copy and any(has_data_on_scratch_volume(inventory, pod) for pod in inventory.pods):
        return format_acknowledgment(VOLATILE_DATA_CODE)
    return ()
