"""The options of every command that stops members."""

from collections.abc import Iterable
from typing import Self

from msgspec import Struct

from zktui.core.zookeeper.data_comparison import DATA_DIFFERS
from zktui.core.zookeeper.ensemble_health import HealthFault
from zktui.safety.model.finding import OUTAGE_CODE, format_acknowledgment
from zktui.util.structs import replace


class StopOptions(Struct, frozen=True):
    """What the user has allowed. A drain has further options, and overrides the properties about its node."""

    grace_period: int | None = None
    """Seconds for each pod to terminate; None uses the pod's own."""
    delete_emptydir_data: bool = False
    accept_outage: bool = False
    """Allow stopping a voter that even the healthy ensemble cannot spare, as with one or two voters.

    That is an outage.
    """
    spare: int | None = None
    """Voters to keep beyond a quorum, capped at what the healthy ensemble can spare.

    None means 1 with five or more voters, else 0.
    """
    dwell: float | None = None
    """The stabilization period: seconds that a rejoined member must serve before the next one is stopped.

    None means syncLimit x tickTime.
    """
    acknowledged: frozenset[str] = frozenset()
    """The codes of the findings that the user has acknowledged."""
    yes: bool = False
    """Whether --yes was given, for reports and suggested commands. What it implies is in the other options."""

    def accepts(self, code: str) -> bool:
        """Return whether the user has accepted the risk of this code.

        Without a quorum, the state of an ensemble changes by the second, so either code for that accepts the others.
        """
        if code == OUTAGE_CODE:
            return self.accept_outage
        if code in HealthFault and not self.acknowledged.isdisjoint((HealthFault.NO_QUORUM, HealthFault.UNKNOWN)):
            return True
        return code in self.acknowledged

    def acknowledge(self, codes: Iterable[str]) -> Self:
        """Return the options with these risks accepted too."""
        acknowledged = self.acknowledged.union(codes)
        accept_outage = self.accept_outage or OUTAGE_CODE in acknowledged
        return replace(self, acknowledged=acknowledged - {OUTAGE_CODE}, accept_outage=accept_outage)

    def to_flags(self) -> tuple[str, ...]:
        """Return the arguments that allow the same to another command."""
        flags = ["--spare", str(self.spare)] if self.spare is not None else []
        if self.accept_outage:
            flags.append("--accept-outage")
        flags += format_acknowledgment(*sorted(self.acknowledged))
        if self.yes:
            flags.append("--yes")
        return tuple(flags)

    @property
    def compares_data(self) -> bool:
        """Whether the members' data is compared when one rejoins."""
        return DATA_DIFFERS not in self.acknowledged

    @property
    def holds_node(self) -> bool:
        """Whether the member's node stays cordoned for a while after its drain."""
        return False

    @property
    def deletes_node(self) -> bool:
        """Whether the member's node is deleted after its drain."""
        return False

    @property
    def checks_capacity(self) -> bool:
        """Whether a deleted node must be replaced before the next one is drained."""
        return False


DEFAULT_OPTIONS = StopOptions()
