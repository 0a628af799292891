"""The members that a run has evicted, compared with what the cluster shows now.

The run's own record lags behind the cluster, and stops when the run ends. Only this module decides whether an evicted
member is up, so that no two panels can disagree about it.
"""

import enum
from collections.abc import Mapping, Sequence

from msgspec import Struct

from zktui.core.zookeeper.quorum import is_conclusive
from zktui.core.zookeeper.types import EnsembleKey, Member
from zktui.maintenance.model.run import PodRun, PodStep, Run
from zktui.safety.snapshot.recreation import find_successors
from zktui.util.structs import replace


class MoveStatus(enum.Enum):
    EVICTING = enum.auto()
    """The eviction has no confirmed outcome yet."""
    DOWN = enum.auto()
    """The pod is terminating, or its replacement is not up."""
    UNKNOWN = enum.auto()
    """The replacement has not responded recently, or the ensemble is not watched."""
    UP = enum.auto()
    """The replacement is up, but the run has not confirmed that it stays in sync."""
    REJOINED = enum.auto()


class Move(Struct, frozen=True):
    """One eviction of one member from `node`."""

    node: str
    pod: PodRun
    status: MoveStatus
    member: Member | None = None
    """The replacement, or else the evicted pod while it exists."""
    label: str = ""
    """The name for sentences, which has the namespace if the run spans several."""
    is_compared: bool = True
    """Whether the run compares the replacement's data with that of the other members."""

    @property
    def name(self) -> str:
        return self.pod.key.name

    @property
    def is_missing(self) -> bool:
        """Whether the member was evicted and is not known to be up."""
        return self.status in (MoveStatus.DOWN, MoveStatus.UNKNOWN)

    @property
    def problem(self) -> str:
        """The replacement's state with its cause, to follow "NAME is", if the run has found why it does not rejoin."""
        return self.pod.note if self.pod.cause and self.is_missing and self.pod.step.is_deleted else ""

    @property
    def replacement(self) -> Member | None:
        return self.member if self.member is not None and self.member.pod.uid != self.pod.key.uid else None

    @property
    def is_deleted(self) -> bool:
        return self.pod.step.is_deleted or self.replacement is not None

    @property
    def destination(self) -> str:
        """The node of the replacement, or "" if it is not scheduled."""
        return self.replacement.pod.node if self.replacement is not None else self.pod.successor_node


def is_up(member: Member, now: float) -> bool:
    """Return whether the member counts as up, by the same rule as for the quorum."""
    return member.report.is_serving(now) and not member.replaced


def is_down(member: Member, now: float) -> bool:
    """Return whether the member is known to be down. A member that is neither up nor down is unknown."""
    return not is_up(member, now) and (is_conclusive(member.report, now) or member.pod.phase != "Running")


def list_moves(run: Run, members: Mapping[EnsembleKey, Sequence[Member]], now: float) -> tuple[Move, ...]:
    """Return the run's evictions in order. `members` holds the current members of each watched ensemble."""
    moves: list[Move] = []
    for node in run.nodes:
        for pod in node.pods:
            if pod.member and (pod.step.is_possibly_down or pod.step is PodStep.REJOINED):
                ensemble_members = members.get(pod.ensemble) if pod.ensemble is not None else None
                move = _build_move(node.name, pod, ensemble_members, now)
                moves.append(
                    replace(move, label=run.plan.name_pod(pod.key), is_compared=run.plan.options.compares_data)
                )
    return tuple(moves)


def _build_move(node: str, pod: PodRun, members: Sequence[Member] | None, now: float) -> Move:
    """Compare an eviction with the ensemble's members, which are None if it is not watched."""
    if pod.step is PodStep.REJOINED:
        return Move(node, pod, MoveStatus.REJOINED)
    if members is None:
        return Move(node, pod, MoveStatus.EVICTING if pod.step is PodStep.EVICT else MoveStatus.UNKNOWN)

    replacement = next((member for member in members if _is_replacement(member, pod)), None)
    if replacement is not None:
        return Move(node, pod, _rate_replacement(replacement, now), replacement)

    original = next((member for member in members if member.pod.uid == pod.key.uid), None)
    is_untouched = original is not None and not original.pod.is_terminating
    if pod.step is PodStep.EVICT and is_untouched:
        return Move(node, pod, MoveStatus.EVICTING, original)
    return Move(node, pod, MoveStatus.DOWN, original)


def _rate_replacement(replacement: Member, now: float) -> MoveStatus:
    if is_up(replacement, now):
        return MoveStatus.UP
    return MoveStatus.DOWN if is_down(replacement, now) else MoveStatus.UNKNOWN


def _is_replacement(member: Member, pod: PodRun) -> bool:
    """Search as the engine does, because the run may have ended before it saw the replacement."""
    if pod.successor is not None and member.pod.uid == pod.successor.uid:
        return True
    return member.pod.uid != pod.key.uid and bool(find_successors(pod.key, pod.tracker, (member.pod,)))
