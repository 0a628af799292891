"""The findings about the restart facts that could not be read."""

import re
from collections.abc import Iterator, Sequence

from zktui.core.health.unmeasured import CounterGap
from zktui.core.inspection.member_storage import NO_EXEC_REASON
from zktui.core.kube.required_objects import RequiredObject
from zktui.core.zookeeper.peer_paths import PathStatus
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.gates.unready_address import Verdicts
from zktui.maintenance.model.plan import Finding, FindingLevel
from zktui.maintenance.snapshot.admission import Admission, AdmissionStatus
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Dependency, Observation
from zktui.maintenance.snapshot.paths import list_paths
from zktui.util.text import group_names, join_names

UNINSPECTED_CODE = "storage-unchecked"
UNMEASURED_CODE = "not-measured"
_TIMEOUT_PATTERN = re.compile(r"timed out|i/o timeout|gateway time-?out|deadline exceeded|no response", re.IGNORECASE)
"""Matches zktui's own timeouts, and those of the API server on its way to the kubelet."""


def find_timeout_warning(snapshot: ClusterSnapshot, ensemble: Ensemble) -> Finding | None:
    """Return the warning about tests that timed out, because a hung disk or network is what they look for."""
    tests = "; ".join(_describe_failed_tests(snapshot, ensemble, timed_out=True))
    if not tests:
        return None
    text = f"Not checked in time for {ensemble.namespace}/{ensemble.name}: {tests}"
    remedy = "Review again. If it repeats, look for a hung volume or an overloaded node"
    return Finding(FindingLevel.WARN, text, remedy, UNINSPECTED_CODE)


def find_unmeasured_note(ensemble: Ensemble, gap: CounterGap | None) -> Finding | None:
    """Return the note on the signals that could not be measured, so that their silence does not pass for health."""
    if gap is None:
        return None
    return Finding(FindingLevel.INFO, gap.describe(f"{ensemble.namespace}/{ensemble.name}"), code=UNMEASURED_CODE)


def find_unchecked_note(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    needed: Sequence[Dependency],
    admissions: Sequence[Admission],
    addresses: Verdicts,
) -> Finding | None:
    """Return one line on everything else that could not be checked."""
    denied: list[str] = []
    failed: list[str] = []
    if any(NO_EXEC_REASON in errors.values() for errors in _map_errors(snapshot, ensemble).values()):
        denied.append("disk space, mount points, peer connections, certificates and changed files (needs pods/exec)")
    else:
        failed += _describe_failed_tests(snapshot, ensemble, timed_out=False)

    reads: dict[RequiredObject, Observation[bool]] = {}
    for namespace, required in needed:
        if read := snapshot.dependencies.get((namespace, required)):
            reads[required] = read
    if denied_kinds := {f"{required.kind}s" for required, read in reads.items() if read.denied}:
        kinds = join_names(sorted(denied_kinds))
        denied.append(f"that the pods' {kinds} exist (needs get {kinds.lower()})")
    if unread := [str(required) for required, read in reads.items() if read.value is None and not read.denied]:
        failed.append(f"{join_names(unread)} (the request failed)")

    for admission in admissions:
        clause = f"admission of replacement pods ({admission.reason})"
        if admission.status is AdmissionStatus.NOT_ALLOWED:
            denied.append(clause)
        elif admission.status is AdmissionStatus.UNKNOWN:
            failed.append(clause)

    clause = "that a restarted member gets an address before it is Ready"
    permissions, causes = _list_address_gaps(snapshot, addresses)
    if permissions:
        denied.append(f"{clause} (needs {join_names(sorted(permissions))})")
    elif causes:
        failed.append(f"{clause} ({join_names(sorted(causes))})")

    if not denied and not failed:
        return None
    subject = f" for {ensemble.namespace}/{ensemble.name}" if failed else ""  # Equal notes are shown once.
    return Finding(FindingLevel.INFO, f"Not checked{subject}: {'; '.join((*denied, *failed))}", code=UNINSPECTED_CODE)


def _list_address_gaps(snapshot: ClusterSnapshot, addresses: Verdicts) -> tuple[set[str], set[str]]:
    """Return the missing permissions, and the other causes, that leave open whether a member would rejoin."""
    permissions: set[str] = set()
    causes: set[str] = set()
    for pod, verdict in addresses:
        for name in verdict.services:
            service = snapshot.services[pod.namespace, name]
            if service.denied:
                permissions.add("get services")
            elif service.has_failed:
                causes.add(f"Service {name} could not be read")
        if not verdict.is_probe_unknown:
            continue

        scripts = [script for (uid, _), script in snapshot.probe_scripts.items() if uid == pod.uid]
        if any(script.denied for script in scripts):
            permissions.add("pods/exec")
        elif any(script.has_failed for script in scripts):
            causes.add("the readiness probe's script could not be read")
        else:
            causes.add("it is unknown whether the readiness probe needs quorum")
    return permissions, causes


def _describe_failed_tests(snapshot: ClusterSnapshot, ensemble: Ensemble, *, timed_out: bool) -> Iterator[str]:
    for test, errors in _map_errors(snapshot, ensemble).items():
        selected = {pod: error for pod, error in errors.items() if bool(_TIMEOUT_PATTERN.search(error)) is timed_out}
        if selected:
            yield f"{test}: {group_names(selected)}"


def _map_errors(snapshot: ClusterSnapshot, ensemble: Ensemble) -> dict[str, dict[str, str]]:
    """Return why each test has no result, by the test's description and the pod's name."""
    disk_errors: dict[str, str] = {}
    for pod in snapshot.get_member_pods(ensemble):
        storage = snapshot.storage.get(pod.uid)
        if storage is not None and storage.error:
            disk_errors[pod.name] = storage.error

    path_errors: dict[str, str] = {}
    for path in list_paths(snapshot, ensemble):
        result = snapshot.paths.get(path)
        if result is not None and result.status is PathStatus.UNVERIFIED:
            path_errors[path.source.pod.name] = result.reason
    return {"disk space and mount points": disk_errors, "peer connections": path_errors}
