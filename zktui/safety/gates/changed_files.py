"""The findings about a ConfigMap or a JAAS file that has changed since the servers started.

A restart applies the change, and a server that cannot start with it stays down. The change is **tried** once a member
has started with it and serves.
"""

from collections.abc import Collection, Iterator, Sequence

from zktui.core.advice import command_hints
from zktui.core.kube.manager_profiles import UNKNOWN
from zktui.core.kube.managers import find_operator
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.gates.quorum_rule import is_possibly_serving
from zktui.safety.model.acknowledgment import require_acknowledgment
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.server_files import FileKind, ServerFile, ServerFiles
from zktui.util.text import join_names

CONFIG_MAP_CHANGED_CODE = "configmap-changed"
JAAS_CHANGED_CODE = "jaas-changed"
PROPAGATION_SECONDS = 150.0
"""How long after one kubelet another may update its volume. Each syncs a pod every 60 to 90 s, from a cache."""


def check_changed_files(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    files: ServerFiles,
    pods: Sequence[Pod],
    acknowledged: Collection[str],
) -> Iterator[Finding]:
    """Yield a finding for each kind of file that these members would read in a new version.

    It only warns if the change is tried, or if the members are down, because the change may then be their repair.
    """
    stopped = {pod.uid for pod in pods}
    members = snapshot.list_members(ensemble)
    stops_serving_member = any(member.pod.uid in stopped and is_possibly_serving(member) for member in members)

    for kind in FileKind:
        changes = [change for change in _list_changes(snapshot, ensemble, files, kind) if change.concerns(stopped)]
        untried = [change for change in changes if not change.is_tried]
        if untried and stops_serving_member:
            yield require_acknowledgment(_describe_untried(ensemble, kind, untried), acknowledged)
        elif changes:
            text = f"{_describe_changes(ensemble, kind, changes)}. A restarted member loads the new version"
            yield Finding(FindingLevel.WARN, text, code=_get_code(kind))


class _Change:
    """One file that is newer than at least one running server."""

    def __init__(self, snapshot: ClusterSnapshot, ensemble: Ensemble, name: str, copies: dict[str, ServerFile]) -> None:
        """`copies` has the file as each member sees it, by pod UID."""
        members = [member for member in snapshot.list_members(ensemble) if member.pod.uid in copies]
        changed_at = max(copy.modified_at for copy in copies.values() if copy.is_newer)
        has_propagated = snapshot.timestamp - changed_at > PROPAGATION_SECONDS

        # A copy that has not changed yet proves nothing while its kubelet may still have to update it.
        self._loaded_by = {
            uid
            for uid, copy in copies.items()
            if not copy.is_newer and (has_propagated or copy.server_started_at >= changed_at)
        }
        self.name = name
        self.outdated = [member.pod.name for member in members if member.pod.uid not in self._loaded_by]
        self.is_tried = any(member.pod.uid in self._loaded_by and member.role.is_serving for member in members)
        self._owners = {member.pod.owner for member in members}
        self._pods = snapshot.get_member_pods(ensemble)

    def concerns(self, uids: Collection[str]) -> bool:
        """Return whether one of these pods would get a new version. One that was not read is like its siblings."""
        return any(
            pod.uid in uids and pod.uid not in self._loaded_by and pod.owner in self._owners for pod in self._pods
        )


def _list_changes(snapshot: ClusterSnapshot, ensemble: Ensemble, files: ServerFiles, kind: FileKind) -> list[_Change]:
    copies_by_name: dict[str, dict[str, ServerFile]] = {}
    for pod in snapshot.get_member_pods(ensemble):
        for file in files.get(pod.uid, ()):
            if file.kind is kind:
                copies_by_name.setdefault(file.name, {})[pod.uid] = file

    return [
        _Change(snapshot, ensemble, name, copies)
        for name, copies in sorted(copies_by_name.items())
        if any(copy.is_newer for copy in copies.values())
    ]


def _get_code(kind: FileKind) -> str:
    return JAAS_CHANGED_CODE if kind is FileKind.JAAS else CONFIG_MAP_CHANGED_CODE


def _describe_changes(ensemble: Ensemble, kind: FileKind, changes: Sequence[_Change]) -> str:
    noun = "the JAAS file" if kind is FileKind.JAAS else "ConfigMap"
    names = join_names(f"{noun} {change.name}" for change in changes)
    members = join_names(sorted({name for change in changes for name in change.outdated}))
    return f"{ensemble.namespace}/{ensemble.name}: {names} changed after {members} started"


def _describe_untried(ensemble: Ensemble, kind: FileKind, changes: Sequence[_Change]) -> Finding:
    risk = "stays down if the change has an error"
    if kind is FileKind.JAAS:
        risk = "cannot rejoin if the quorum's credentials have changed"
    text = (
        f"{_describe_changes(ensemble, kind, changes)}, and no member serves with the new version. "
        f"A restarted member loads it, and {risk}"
    )

    group = ensemble.parts[0]
    operator = find_operator(None, group.statefulset.template_labels, group.controller or group.statefulset.owner)
    if operator is not None and (ensemble.is_statefulset or operator.profile is not UNKNOWN):
        remedy = f"Apply the change first, with the operator's own restart ({operator})"
        return Finding(FindingLevel.WARN, text, remedy, _get_code(kind))
    if not ensemble.is_statefulset:
        remedy = "Apply the change first, with a rollout restart of one member's workload"
        return Finding(FindingLevel.WARN, text, remedy, _get_code(kind))

    command = command_hints.format_zktui("rollout", "restart", ensemble.name, namespace=ensemble.namespace)
    return Finding(FindingLevel.WARN, text, f"To apply the change first: {command}", _get_code(kind), command=command)
