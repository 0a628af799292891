"""The options of every command that stops members."""

from msgspec import Struct

from zktui.core.zookeeper.data_comparison import DATA_DIFFERS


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
