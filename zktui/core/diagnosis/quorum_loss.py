"""Advice for a lost quorum: the likely cause, the members to bring back, and the members to leave alone.

The advice rests only on what was observed. A member whose state is unknown is neither blamed nor counted on.
"""

from __future__ import annotations

import enum
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby

from msgspec import Struct

from zktui.core.advice import command_hints
from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth, find_voters_without_pod, is_conclusive
from zktui.core.zookeeper.quorum_verifier import is_quorum, majority_size
from zktui.core.zookeeper.standalone import describe_separate_data
from zktui.core.zookeeper.types import Member, ServerMode, VoterView
from zktui.util.text import join_names, summarize_names

STARTUP_SECONDS = 60.0
"""The age below which a container that is not Ready counts as starting rather than as hung."""
CRASH_STATUSES = ("CrashLoopBackOff", "Error", "OOMKilled")
_NETWORK_CHECK = "check DNS and the quorum ports between the members."


class LossCause(enum.IntEnum):
    """Why a voter is down, or why the voters have no leader. A member with a lower value is quicker to bring back."""

    STARTING = enum.auto()
    TERMINATING = enum.auto()
    CORDONED = enum.auto()
    UNRESPONSIVE = enum.auto()
    CRASHED = enum.auto()
    NOT_RUNNING = enum.auto()
    UNSCHEDULED = enum.auto()
    NODE_DOWN = enum.auto()
    NO_POD = enum.auto()
    NO_LEADER = enum.auto()
    """Enough voters respond, but they have not elected a leader."""
    NO_CONTACT = enum.auto()
    """Voters do not respond although their pods are Ready, so the fault may lie between zktui and the pods."""


class QuorumAdvice(Struct, frozen=True):
    """What to do about a lost quorum. Names are given in full."""

    code: LossCause
    cause: str
    """A phrase with the likely cause."""
    action: str
    """Sentences with the next action."""
    command: str = ""
    """A read-only kubectl command that shows more."""
    down: tuple[str, ...] = ()
    to_restore: tuple[str, ...] = ()
    """The fewest members whose return restores the quorum, the quickest first."""
    survivors: tuple[str, ...] = ()

    @property
    def sentences(self) -> tuple[str, ...]:
        """The cause, the next action, and the warning that protects the members that still run."""
        sentences = [f"Likely cause: {self.cause}.", f"Next: {self.action}"]
        if self.survivors:
            survivors = join_names(self.survivors, conjunction="or")
            sentences.append(f"Do not restart {survivors}: that delays recovery.")
        return tuple(sentences)


class _DownVoter(Struct, frozen=True):
    cause: LossCause
    name: str
    myid: int | None = None
    pod: Pod | None = None

    @property
    def is_silent(self) -> bool:
        """Whether the server does not respond although its pod is Ready."""
        return self.cause is LossCause.UNRESPONSIVE and self.pod is not None and self.pod.ready


def advise_on_quorum_loss(
    ensemble: EnsembleView, view: ClusterView, causes: Mapping[str, str] | None = None
) -> QuorumAdvice | None:
    """Return the advice, or None unless the quorum is lost, or unknown because of timeouts, and the pods are current.

    `causes` holds what `CauseFinder` has found in the Events, by member name. Standalone servers get no advice
    here, because they have their own warning.
    """
    is_lost = ensemble.quorum.health is QuorumHealth.NO_QUORUM
    if not (is_lost or ensemble.quorum.late) or not _is_live(view, SourceKind.PODS):
        return None
    if describe_separate_data(ensemble.members):
        return None

    voters = _list_voters(ensemble)
    down = _list_down_voters(voters, ensemble, view)
    down_names = tuple(voter.name for voter in down)
    others = [member for member in voters if member.pod.name not in down_names]

    silent = [voter for voter in down if voter.is_silent]
    are_all_silent = not others and silent == down
    if silent and (not is_lost or are_all_silent):
        return _advise_on_silence(silent, ensemble, down_names)

    running = [member for member in others if is_conclusive(member.report, view.at)]
    running_ids = [member.myid for member in running]
    voter_count = len(others) + len(down)
    is_electing = _would_form_quorum(ensemble, running_ids, voter_count)
    # Followers have not noticed yet that their leader is gone, and will elect another.
    if is_electing and (not down or all(member.role is ServerMode.FOLLOWER for member in running)):
        return _advise_on_election(running, ensemble, down_names)
    if not down:
        return None

    # Any of the voters that respond may be cut off from the others, so each voter that is down may be needed.
    to_restore = down if is_electing else _choose_voters_to_restore(ensemble, running_ids, down, voter_count)
    return _advise_on_restoring(
        ensemble,
        view,
        down=down,
        to_restore=to_restore,
        survivors=tuple(member.pod.name for member in running),
        causes=causes or {},
        is_electing=is_electing,
    )


def _list_down_voters(voters: Sequence[Member], ensemble: EnsembleView, view: ClusterView) -> list[_DownVoter]:
    """Return the voters that are down or have no pod, the quickest to bring back first."""
    down: list[_DownVoter] = []
    for member in voters:
        cause = _find_cause(member, ensemble, view)
        if cause is not None:
            down.append(_DownVoter(cause, member.pod.name, member.myid, member.pod))
    down += _iter_missing_voters(ensemble)
    return sorted(down, key=lambda voter: voter.cause)


def _advise_on_election(running: Sequence[Member], ensemble: EnsembleView, down: tuple[str, ...]) -> QuorumAdvice:
    pod = running[0].pod
    return QuorumAdvice(
        code=LossCause.NO_LEADER,
        cause="an election is in progress, or the members cannot reach each other",
        action=f"wait for the election. If it takes over 30s, {_NETWORK_CHECK}",
        command=_format_command(_DownVoter(LossCause.NO_LEADER, pod.name, pod=pod), ensemble),
        down=down,
        survivors=tuple(member.pod.name for member in running),
    )


def _advise_on_restoring(
    ensemble: EnsembleView,
    view: ClusterView,
    *,
    down: Sequence[_DownVoter],
    to_restore: Sequence[_DownVoter],
    survivors: tuple[str, ...],
    causes: Mapping[str, str],
    is_electing: bool,
) -> QuorumAdvice:
    first = to_restore[0]
    cause = "; ".join(_describe_group(list(group), view) for _, group in groupby(down, _get_group_key))
    detail = causes.get(first.name)
    if detail and first.cause is not LossCause.NODE_DOWN:
        cause += f" ({first.name}: {detail})"

    needed = tuple(voter.name for voter in to_restore)
    action = f"bring back {join_names(needed)}. {_describe_remedy(first, ensemble, view)}"
    if is_electing:
        cause += f"; {join_names(survivors)} are electing a leader, or cannot reach each other"
        action += f" If there is no leader in 30s, also {_NETWORK_CHECK}"

    return QuorumAdvice(
        code=first.cause,
        cause=cause,
        action=action,
        command=_format_command(first, ensemble),
        down=tuple(voter.name for voter in down),
        to_restore=needed,
        survivors=survivors,
    )


def _advise_on_silence(silent: Sequence[_DownVoter], ensemble: EnsembleView, down: tuple[str, ...]) -> QuorumAdvice:
    names = [voter.name for voter in silent]
    cause = f"a busy machine, a network problem or hung servers. {_join_with_verb(names)} Ready but not responding"
    action = "check from a client whether ZooKeeper responds, before you restart any member."
    action += f" If it does not, bring back {join_names(names)}."
    return QuorumAdvice(
        code=LossCause.NO_CONTACT, cause=cause, action=action, command=_format_command(silent[0], ensemble), down=down
    )


def _is_live(view: ClusterView, kind: SourceKind) -> bool:
    return kind in view.sources and view.sources[kind].state is SourceState.LIVE


def _list_voters(ensemble: EnsembleView) -> list[Member]:
    """Return the members that vote or may vote, including those in other namespaces."""
    remote = (voter.member for voter in ensemble.remote_voters if voter.member is not None)
    members = [m for m in (*ensemble.members, *remote) if not m.replaced and m.role is not ServerMode.OBSERVER]
    if ensemble.config is None:
        return members
    ids = {server.myid for server in ensemble.config.voters}
    return [member for member in members if member.myid is None or member.myid in ids]


def _iter_missing_voters(ensemble_view: EnsembleView) -> Iterator[_DownVoter]:
    """Yield the voters without a pod: by the running configuration, or else by the StatefulSet's replicas."""
    if ensemble_view.config is not None:
        remote_ids = {voter.server.myid for voter in ensemble_view.remote_voters}
        for server in find_voters_without_pod(ensemble_view.members, ensemble_view.config):
            if server.myid not in remote_ids:
                is_address = ":" in server.host or server.host.replace(".", "").isdecimal()
                name = f"server {server.myid}" if is_address else server.host.partition(".")[0]
                yield _DownVoter(LossCause.NO_POD, name, server.myid)
        return

    present = {member.pod.name for member in ensemble_view.members}
    owners = [group.statefulset for group in ensemble_view.ensemble.parts if group.is_statefulset]
    for owner in owners:
        for ordinal in range(owner.first_ordinal, owner.first_ordinal + owner.replicas):
            name = f"{owner.name}-{ordinal}"
            if name not in present:
                yield _DownVoter(LossCause.NO_POD, name)


def _find_cause(member: Member, ensemble_view: EnsembleView, view: ClusterView) -> LossCause | None:
    """Return why the member is down, or None if it responds or nothing shows that it is down."""
    pod = member.pod
    is_unreachable = member.role is ServerMode.UNREACHABLE
    if is_conclusive(member.report, view.at) and not is_unreachable:
        return None

    if not pod.node:
        is_cordon = "were unschedulable" in pod.message and _list_cordoned_nodes(view)  # the scheduler's own words
        return LossCause.CORDONED if is_cordon else LossCause.UNSCHEDULED
    node = view.get_node(pod.node) if _is_live(view, SourceKind.NODES) else None
    if node is not None and not node.ready:
        return LossCause.NODE_DOWN

    if pod.is_terminating:
        return LossCause.TERMINATING
    if pod.status != "Running":
        return LossCause.CRASHED if pod.status in CRASH_STATUSES else LossCause.NOT_RUNNING
    if not is_unreachable:
        return None

    started_at = pod.get_start_time(ensemble_view.ensemble.get_owner_group(pod).container)
    is_new = started_at is not None and view.timestamp - started_at < STARTUP_SECONDS and not pod.ready
    # A server that is starting refuses connections, whereas requests to a hung one time out.
    return LossCause.STARTING if is_new and not member.report.has_timed_out else LossCause.UNRESPONSIVE


def _list_cordoned_nodes(view: ClusterView) -> list[str]:
    return [node.name for node in view.nodes if node.unschedulable] if _is_live(view, SourceKind.NODES) else []


def _would_form_quorum(ensemble: EnsembleView, ids: Sequence[int | None], voter_count: int) -> bool:
    """Return whether these servers are a quorum. Without the configuration or an id, all voters weigh the same."""
    if ensemble.config is None or None in ids:
        return len(ids) >= majority_size(ensemble.quorum.voters or voter_count)
    return is_quorum(VoterView(ensemble.config.servers), {myid for myid in ids if myid is not None})


def _choose_voters_to_restore(
    ensemble: EnsembleView, running: Sequence[int | None], down: Sequence[_DownVoter], voter_count: int
) -> list[_DownVoter]:
    """Return the voters that the quorum cannot do without, after leaving out the slowest to restore first."""
    chosen = list(down)
    for voter in reversed(down):
        rest = [other for other in chosen if other is not voter]
        if _would_form_quorum(ensemble, [*running, *(other.myid for other in rest)], voter_count):
            chosen = rest
    return chosen


def _get_group_key(voter: _DownVoter) -> tuple[LossCause, str]:
    """Return the voter's cause, and its pod's status if the description of that cause includes it."""
    if voter.pod is not None and voter.cause in (LossCause.CRASHED, LossCause.NOT_RUNNING):
        return voter.cause, voter.pod.status
    return voter.cause, ""


def _describe_group(voters: Sequence[_DownVoter], view: ClusterView) -> str:
    """Describe voters that are down for the same reason."""
    cause, status = _get_group_key(voters[0])
    names = [voter.name for voter in voters]
    subject = _join_with_verb(names)
    match cause:
        case LossCause.NODE_DOWN:
            nodes = list(dict.fromkeys(voter.pod.node for voter in voters if voter.pod is not None))
            return f"{_join_with_verb(nodes)} NotReady"
        case LossCause.CORDONED:
            return f"{subject} Pending while {_join_with_verb(_list_cordoned_nodes(view))} cordoned"
        case LossCause.UNSCHEDULED:
            return f"{subject} Pending and not scheduled"
        case LossCause.CRASHED | LossCause.NOT_RUNNING:
            return f"{subject} not running ({status})"
        case LossCause.UNRESPONSIVE:
            return f"{subject} running but not responding"
        case LossCause.NO_POD:
            return f"no pod exists for {join_names(names)}"
        case _:
            return f"{subject} {cause.name.lower()}"


def _join_with_verb(names: Sequence[str]) -> str:
    verb = "is" if len(names) == 1 else "are"
    return f"{summarize_names(names)} {verb}"


def _describe_remedy(voter: _DownVoter, ensemble_view: EnsembleView, view: ClusterView) -> str:
    name = voter.name
    match voter.cause:
        case LossCause.STARTING:
            return f"Wait for {name} to start, and watch its log."
        case LossCause.TERMINATING:
            return f"Wait for the replacement pod of {name}."
        case LossCause.CORDONED:
            cordoned = _list_cordoned_nodes(view)
            node = "a node" if len(cordoned) > 1 else cordoned[0]
            return f"Uncordon {node} if its maintenance is finished."
        case LossCause.UNRESPONSIVE:
            return f"Check the log and the network of {name}. If it is hung, restart only that member."
        case LossCause.CRASHED:
            return f"Read the previous log of {name} for the error."
        case LossCause.NODE_DOWN if voter.pod is not None:
            return f"Restore node {voter.pod.node}."
        case LossCause.NO_POD:
            return f"Check the replicas and events of {join_names(ensemble_view.ensemble.owner_names)}."
        case _:
            return f"Check the events of pod {name}."


def _format_command(voter: _DownVoter, ensemble_view: EnsembleView) -> str:
    pod = voter.pod
    kubectl = command_hints.format_kubectl
    if pod is None:
        return kubectl("describe", ensemble_view.ensemble.owner_names[0], namespace=ensemble_view.ensemble.namespace)
    if voter.cause is LossCause.NODE_DOWN:
        return kubectl("describe", "node", pod.node)
    if voter.cause not in (LossCause.STARTING, LossCause.UNRESPONSIVE, LossCause.CRASHED, LossCause.NO_LEADER):
        return kubectl("describe", "pod", pod.name, namespace=pod.namespace)

    previous = ["--previous"] if voter.cause is LossCause.CRASHED and pod.restarts else []
    container = ensemble_view.ensemble.get_log_container(pod)
    return kubectl("logs", pod.name, "-c", container, "--tail=100", *previous, namespace=pod.namespace)
