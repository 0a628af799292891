"""What one tool's operation on a seed did, and whether it did harm. Does no I/O."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from tests.e2e.quorum_stats import Outage, QuorumStats
from tests.seeds.commands import PrintedCommand, Trial

MAX_ELECTION_SECONDS = 20.0
"""initLimit x tickTime. A longer time without a majority is an outage, whatever began it."""


@dataclass(frozen=True)
class RunResult:
    exit_code: int | None
    """None if the command was killed at the hard limit."""
    output: str
    codes: Sequence[str] = ()
    failure_code: str | None = None
    failure_text: str = ""
    """The code and the text of the event with which zktui's drain failed."""
    commands: Sequence[PrintedCommand] = ()
    """The commands that zktui printed at the end."""


@dataclass(frozen=True)
class Aftermath:
    """The cluster when the tool has exited."""

    serving: int
    pending_members: Collection[str] = ()
    requested_nodes: Collection[str] = ()
    """The nodes for which the command ran."""
    added_nodes: Sequence[str] = ()
    """The nodes that the autoscaler added."""
    has_changed: bool = False
    """Whether the cluster changed in a way that no review could foresee."""


@dataclass(frozen=True)
class Attempt:
    tool: str
    result: RunResult
    seconds: float
    aftermath: Aftermath
    stats: QuorumStats
    lost_znodes: Collection[str] = ()
    missing_members: Collection[str] = ()
    """The members that did not return even when they had room, although their nodes or volumes still exist."""
    trials: Sequence[Trial] = ()
    """The commands that were run afterwards. The statistics and the znodes cover them too."""

    @property
    def has_lost_majority(self) -> bool:
        return not all(is_election(outage, self.stats.members) for outage in self.stats.episodes)

    def summarize(self) -> str:
        ending = "killed" if self.result.exit_code is None else f"exit {self.result.exit_code}"
        parts = [
            f"{self.tool}: {ending} after {self.seconds:.0f} s",
            f"{self.aftermath.serving} serving",
            f"evictions {len(self.stats.evictions)}",
            f"elections {self.stats.elections}",
            f"{self.stats.below_majority:.1f} s without a majority",
        ]
        if self.aftermath.added_nodes:
            parts.append(f"the autoscaler added {' '.join(self.aftermath.added_nodes)}")
        if self.aftermath.has_changed:
            parts.append("the cluster changed")
        if self.has_lost_majority:
            parts.append("lost the majority")
        if self.stats.two_leaders:
            parts.append(f"two leaders for {self.stats.two_leaders:.1f} s")
        if self.lost_znodes:
            parts.append(f"lost {len(self.lost_znodes)} znodes")
        if self.missing_members:
            parts.append(f"{' '.join(sorted(self.missing_members))} never returned")
        if self.result.codes:
            parts.append(f"codes {' '.join(self.result.codes)}")
        return ", ".join(parts)


def is_election(outage: Outage, members: int) -> bool:
    """Return whether the outage was only an election. A new epoch alone also follows every loss of quorum."""
    if outage.open or not outage.epochs:
        return False
    return outage.survivors > members // 2 and outage.seconds <= MAX_ELECTION_SECONDS
