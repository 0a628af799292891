"""What the composition root hands to a front end: the store and the ports, already connected."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from zktui.config.settings import UNCONFIGURED, Config, Settings
from zktui.core.cache.store import Store
from zktui.core.interfaces import Clock, Cluster, Executor, LogSource, Members, Objects, Place, Probe, Trees

if TYPE_CHECKING:
    from zktui.core.interfaces.znodes import Links
    from zktui.maintenance.engine.runner import Engine
    from zktui.maintenance.service import Desk
    from zktui.operations.checks.service import Inspects
    from zktui.operations.drills.service import Drills
    from zktui.operations.rollout.service import Workloads


@dataclass(frozen=True)
class Session:
    """One connection to one cluster, live until `wiring` closes it.

    What acts and checks is loaded when it is first asked for: whoever only looks does not wait for it.
    """

    settings: Settings
    place: Place
    clock: Clock
    store: Store
    cluster: Cluster
    members: Members
    logs: LogSource
    trees: Trees
    make_desk: Callable[[], Desk]
    make_inspector: Callable[[], Inspects]
    objects: Objects | None = None
    """Objects of any kind, to be read and changed; None where there is no API server (frozen views)."""
    make_drills: Callable[[], Drills] | None = None
    """None where there is no cluster to break anything in."""
    make_links: Callable[[], Links] | None = None
    """None where there are no servers to reach."""
    probe: Callable[[bool], Probe] | None = None
    """A new probe, not started; with True it also writes."""
    config: Config = UNCONFIGURED
    """What the user's configuration file says."""
    begin: Callable[[], None] = lambda: None
    """Start the streams; a second call does nothing."""
    executor: Executor | None = None
    """Runs commands in pods; None where there is no API server."""

    @cached_property
    def desk(self) -> Desk:
        """Where runs are planned, begun and resumed."""
        return self.make_desk()

    @cached_property
    def inspector(self) -> Inspects:
        return self.make_inspector()

    @cached_property
    def drills(self) -> Drills | None:
        """Where drills are begun."""
        return self.make_drills() if self.make_drills is not None else None

    @cached_property
    def workloads(self) -> Workloads | None:
        """Where workloads are changed. None where there is no API server."""
        from zktui.operations.rollout.service import Workloads  # noqa: PLC0415  # loaded when it is first asked for
        from zktui.operations.rollout.snapshot import Ports  # noqa: PLC0415  # likewise

        if self.objects is None:
            return None
        ports = Ports(
            self.cluster,
            self.members,
            self.objects,
            self.clock,
            self.desk.holder,
            logs=self.logs,
            executor=self.executor,
        )
        return Workloads(ports, read_only=self.settings.read_only, read_only_reason=self.settings.read_only_reason)

    @cached_property
    def links(self) -> Links | None:
        """Sessions for work on many znodes, and for changes of them."""
        return self.make_links() if self.make_links is not None else None

    @property
    def engine(self) -> Engine | None:
        """The run that was begun or resumed here last. Asking for it loads nothing."""
        return self.desk.engine if "desk" in vars(self) else None
