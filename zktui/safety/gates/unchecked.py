"""The findings about the restart facts that could not be read."""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from zktui.core.health.unmeasured import CounterGap
from zktui.core.inspection.member_storage import NO_EXEC_REASON
from zktui.core.kube.objects import Pod
from zktui.core.kube.required_objects import RequiredObject
from zktui.core.zookeeper.peer_paths import PathStatus, PeerPath
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.gates.data_loss import is_voter
from zktui.safety.gates.unready_address import Verdicts
from zktui.safety.model.finding import Finding, FindingLevel, RemedyKind
from zktui.safety.snapshot.admission import Admission, AdmissionStatus
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Dependency, Observation
from zktui.safety.snapshot.paths import list_paths
from zktui.util.text import group_names, join_names

UNINSPECTED_CODE = "storage-unchecked"
UNMEASURED_CODE = "not-measured"
UNCHECKED_CODE = "unchecked"
EXEC_ROLE = "zktui-check"
_RISK = "With a full volume or a cut path, stopping one member can stop them all"


class _Gap(NamedTuple):
    """A test of one member that has no result."""

    test: str
    pod: Pod
    reason: str
    unanswered: bool

    @property
    def denied(self) -> bool:
        return self.reason == NO_EXEC_REASON


def find_unchecked_stop(snapshot: ClusterSnapshot, ensemble: Ensemble, stopped: Sequence[Pod]) -> Finding | None:
    """Return the finding about the serving voters whose tests were denied, or went unanswered twice in a row.

    A test that cannot work in a healthy ensemble, for a mesh's proxy or a missing tool, only goes into the note.
    `stopped` are the members to be stopped that may be serving.
    """
    gaps = _list_blocking_gaps(snapshot, ensemble, stopped)
    if not gaps:
        return None

    name = f"{ensemble.namespace}/{ensemble.name}"
    if namespaces := sorted({gap.pod.namespace for gap in gaps if gap.denied}):
        text = f"The disk space and election paths of {name} cannot be tested: {NO_EXEC_REASON}. {_RISK}"
        remedy = (
            f"Ask for a RoleBinding of the ClusterRole {EXEC_ROLE} in the namespace {join_names(namespaces)}, "
            "which allows pods/exec there"
        )
        return Finding(FindingLevel.WARN, text, remedy, UNCHECKED_CODE, remedy_kind=RemedyKind.PERMISSION)

    text = f"The tests of {name} failed repeatedly: {'; '.join(_describe_gaps(gaps))}. {_RISK}"
    remedy = "Look for a hung volume, an overloaded node or an unreachable kubelet"
    return Finding(FindingLevel.WARN, text, remedy, UNCHECKED_CODE)


def _list_blocking_gaps(snapshot: ClusterSnapshot, ensemble: Ensemble, stopped: Sequence[Pod]) -> list[_Gap]:
    if not stopped:
        return []

    # A run repeats only the paths that decide on its next member, so no other may hold that member back.
    paths = dict.fromkeys(path for pod in stopped for path in list_paths(snapshot, ensemble, draining=(pod.node,)))
    gaps = _list_gaps(snapshot, ensemble, paths)
    serving = (member for member in snapshot.list_members(ensemble) if member.role.is_serving)
    voters = {member.pod.uid for member in serving if is_voter(member) and not member.pod.is_terminating}
    return [gap for gap in gaps if gap.pod.uid in voters and (gap.denied or gap.unanswered)]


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
    stopped: Sequence[Pod],
) -> Finding | None:
    """Return one line on what could not be checked, without what `find_unchecked_stop` reports."""
    gaps = _list_gaps(snapshot, ensemble, list_paths(snapshot, ensemble))
    reported = _list_blocking_gaps(snapshot, ensemble, stopped)
    denied: list[str] = []
    failed: list[str] = []
    if any(gap.denied for gap in reported):
        denied.append("mount points, certificates and changed files (needs pods/exec)")
    elif any(gap.denied for gap in gaps):
        denied.append("disk space, mount points, peer connections, certificates and changed files (needs pods/exec)")
    else:
        failed += _describe_gaps(gap for gap in gaps if gap not in reported)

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


def _describe_gaps(gaps: Iterable[_Gap]) -> Iterator[str]:
    reasons_by_test: dict[str, dict[str, str]] = {}
    for gap in gaps:
        reasons_by_test.setdefault(gap.test, {})[gap.pod.name] = gap.reason
    for test, reasons in reasons_by_test.items():
        yield f"{test}: {group_names(reasons)}"


def _list_gaps(snapshot: ClusterSnapshot, ensemble: Ensemble, paths: Iterable[PeerPath]) -> list[_Gap]:
    pods = {pod.uid: pod for pod in snapshot.get_member_pods(ensemble)}
    gaps: list[_Gap] = []
    for uid, pod in pods.items():
        storage = snapshot.storage.get(uid)
        if storage is not None and storage.error:
            gaps.append(_Gap("disk space and mount points", pod, storage.error, storage.unanswered))

    for path in paths:
        result = snapshot.paths.get(path)
        if result is not None and result.status is PathStatus.UNVERIFIED:
            gaps.append(_Gap("peer connections", pods[path.source.pod.uid], result.reason, result.unanswered))
    return gaps
