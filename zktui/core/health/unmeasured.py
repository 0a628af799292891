"""What zktui cannot measure on an ensemble, and what would allow it. This is a note, never a problem."""

from collections.abc import Iterable
from typing import NamedTuple

from msgspec import Struct

from zktui.core.zookeeper.metrics import CounterAccess, predates_counters
from zktui.core.zookeeper.types import Member, MemberReport
from zktui.util.text import summarize_names

_SIGNALS = "fsync time, latency, refused connections and expired sessions"


class Requirement(NamedTuple):
    """What a server needs for its counters to be read."""

    full: str
    brief: str


_REQUIREMENTS = {
    CounterAccess.OLD_VERSION: Requirement("ZooKeeper 3.6 or later", "ZooKeeper 3.6"),
    CounterAccess.NO_PROVIDER: Requirement("the default metricsProvider.className", "a metrics provider"),
    CounterAccess.NO_MNTR: Requirement("mntr in 4lw.commands.whitelist", "mntr"),
    CounterAccess.NO_ADMIN_SERVER: Requirement("admin.enableServer=true", "the AdminServer"),
}
"""If the members lack different things, the first of them is named."""


class CounterGap(Struct, frozen=True):
    """The counters of some or all serving members cannot be read."""

    access: CounterAccess
    members: tuple[str, ...] | None = None
    """The members concerned, or None if no other member is known to have counters."""

    @property
    def requirement(self) -> Requirement:
        return _REQUIREMENTS[self.access]

    @property
    def scope(self) -> str:
        """The words that follow "not measured"."""
        return "" if self.members is None else f" on {summarize_names(self.members, 2)}"

    def describe(self, ensemble: str | None = None) -> str:
        """Return the note without a full stop. It names the `ensemble`, for a text that can be about several."""
        subject = "" if ensemble is None else f" for {ensemble}"
        return f"Not measured{subject}{self.scope}: {_SIGNALS} (needs {self.requirement.full})"


def find_counter_gap(members: Iterable[Member]) -> CounterGap | None:
    """Judge what the members' reports know. A member counts only once its requests have settled the question."""
    serving = (member for member in members if member.report.has_serving_role and not member.replaced)
    accesses = {member.pod.name: _get_access(member.report) for member in serving}
    first = next((access for access in _REQUIREMENTS if access in accesses.values()), None)
    if first is None:
        return None
    if CounterAccess.READABLE not in accesses.values():
        return CounterGap(first)
    return CounterGap(first, tuple(name for name, access in accesses.items() if access.is_missing))


def _get_access(report: MemberReport) -> CounterAccess:
    return CounterAccess.OLD_VERSION if predates_counters(report.version) else report.counter_access
