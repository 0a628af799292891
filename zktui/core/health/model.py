"""The health of an ensemble as it was measured, which the diagnosis turns into problems."""

import enum
from collections.abc import Mapping

from msgspec import Struct

from zktui.core.health.access import ClientAccess
from zktui.core.health.history import RecentHistory
from zktui.core.health.investigation import Investigation
from zktui.core.health.unmeasured import CounterGap
from zktui.core.kube.events import ObservedEvent
from zktui.core.zookeeper.data_comparison import DataComparison


class SignalLevel(enum.Enum):
    NORMAL = enum.auto()
    UNDECIDED = enum.auto()
    """Over its threshold, but not for long enough."""
    HIGH = enum.auto()


class Signal(Struct, frozen=True):
    """One measurement of one member."""

    level: SignalLevel
    figure: str
    """The value with its unit, such as `800 ms per fsync`."""
    seconds: float = 0.0
    """For how long the server's counters have shown it over its threshold, if they tell."""


class MemberHealth(Struct, frozen=True, kw_only=True):
    """A member's signals. One that could not be measured is None."""

    fsync_time: Signal | None = None
    latency: Signal | None = None
    has_slow_writes: bool = False
    stall: Signal | None = None
    pauses: Signal | None = None
    refusals: Signal | None = None
    expiries: Signal | None = None
    mismatches: Signal | None = None
    open_files: Signal | None = None

    @property
    def timed_signals(self) -> list[Signal]:
        """The signals that take several readings to decide."""
        signals = (
            self.fsync_time,
            self.latency,
            self.stall,
            self.pauses,
            self.refusals,
            self.expiries,
            self.mismatches,
        )
        return [signal for signal in signals if signal is not None]


class ClientAtLimit(Struct, frozen=True):
    """An address that has all the connections that `maxClientCnxns` allows it on one member."""

    name: str
    """`pod NAMESPACE/NAME`, or else the address."""
    limit: int


class Health(Struct, frozen=True, kw_only=True):
    """Mappings are by the name of a member's pod."""

    members: Mapping[str, MemberHealth] = {}
    clients_at_limit: Mapping[str, tuple[ClientAtLimit, ...]] = {}
    """Looked up only for members that refuse connections."""
    data: DataComparison | None = None
    gap: CounterGap | None = None
    """What a measurement for a command or a review had to leave out."""
    access: ClientAccess = ClientAccess()
    history: RecentHistory = RecentHistory()
    investigation: Investigation = Investigation()
    evictions: Mapping[str, tuple[ObservedEvent, ...]] = {}
    """The `Evicted` Events of all pods that have had the name. They are read only for a young pod."""

    def has_level(self, level: SignalLevel) -> bool:
        """Return whether any signal that takes several readings has this level."""
        return any(signal.level is level for member in self.members.values() for signal in member.timed_signals)


UNMEASURED = Health()


def is_high(signal: Signal | None) -> bool:
    return signal is not None and signal.level is SignalLevel.HIGH
