"""The session that `cli.bootstrap` passes to a front end, with the store and the connected clients."""

from __future__ import annotations  # Otherwise the types of fields would load their lazy imports.

from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property

from zktui.config.settings import EMPTY_CONFIG, Settings, UserConfig
from zktui.core.interfaces import (
    BrowserConnector,
    ClientProbe,
    Clock,
    ClusterContext,
    DynamicClient,
    EventRecorder,
    KubeClient,
    LogSource,
    MemberClient,
    PodExecutor,
)
from zktui.core.interfaces.ports import PortInspector
from zktui.readers.store import Store
lazy from zktui.core.interfaces.znodes import ZnodeConnector
lazy from zktui.incident.model import IncidentSources
lazy from zktui.logs.tap import LogTap
lazy from zktui.maintenance.engine.runner import Engine
lazy from zktui.maintenance.service import MaintenanceService
lazy from zktui.operations.checks.service import EnsembleInspector
lazy from zktui.operations.drills.service import DrillService
lazy from zktui.operations.restart.model import RestartClients
lazy from zktui.operations.restart.service import RestartService
lazy from zktui.operations.rollout.service import RolloutService
lazy from zktui.operations.rollout.snapshot import RolloutClients


@dataclass(frozen=True)
class Session:
    """One connection to one cluster, which is open until `cli.bootstrap` closes it.

    The services are loaded on first use, so that a user who only views the cluster does not wait for them.
    """

    settings: Settings
    context: ClusterContext
    clock: Clock
    store: Store
    cluster: KubeClient
    members: MemberClient
    logs: LogSource
    browser_connector: BrowserConnector
    make_maintenance: Callable[[], MaintenanceService]
    make_inspector: Callable[[], EnsembleInspector]
    objects: DynamicClient | None = None
    """The client for objects of any kind, or None if there is no API server (frozen views)."""
    make_drills: Callable[[], DrillService] | None = None
    """None if there is no cluster to run drills in."""
    make_znode_connector: Callable[[], ZnodeConnector] | None = None
    """None if there are no servers to connect to."""
    make_probe: Callable[[bool], ClientProbe] | None = None
    """Creates a probe that is not yet started. With True, the probe also writes."""
    config: UserConfig = EMPTY_CONFIG
    start_streams: Callable[[], None] = lambda: None
    """Starts the streams. A second call does nothing."""
    executor: PodExecutor | None = None
    """Runs commands in pods. None if there is no API server."""
    ports: PortInspector | None = None
    """None if there are no servers to connect to."""
    event_recorder: EventRecorder | None = None
    """None if there is no API server."""
    start_first_streams: Callable[[], None] = lambda: None
    """Starts only the streams that the UI's first frame shows. `start_streams` adds the others."""

    @cached_property
    def maintenance(self) -> MaintenanceService:
        """The service that plans, starts and resumes runs."""
        return self.make_maintenance()

    @cached_property
    def inspector(self) -> EnsembleInspector:
        return self.make_inspector()

    @cached_property
    def drills(self) -> DrillService | None:
        """The service that runs drills, or None if there is no cluster."""
        return self.make_drills() if self.make_drills is not None else None

    @cached_property
    def rollouts(self) -> RolloutService | None:
        """The service for deploys and rollouts, or None if there is no API server."""
        if self.objects is None:
            return None
        clients = RolloutClients(
            self.cluster,
            self.members,
            self.objects,
            self.clock,
            self.maintenance.holder,
            logs=self.logs,
            executor=self.executor,
        )
        return RolloutService(
            clients, read_only=self.settings.read_only, read_only_reason=self.settings.read_only_reason
        )

    @cached_property
    def restarts(self) -> RestartService | None:
        """The service that restarts one member, or None if there is no API server."""
        if self.objects is None:
            return None
        clients = RestartClients(
            cluster=self.cluster,
            members=self.members,
            objects=self.objects,
            clock=self.clock,
            identity=self.maintenance.holder,
            logs=self.logs,
            executor=self.executor,
            event_recorder=self.event_recorder,
        )
        settings = self.settings
        return RestartService(
            clients, self.store.get_view, read_only=settings.read_only, read_only_reason=settings.read_only_reason
        )

    @cached_property
    def znode_connector(self) -> ZnodeConnector | None:
        """The connector for sessions that read znodes in bulk or change them."""
        return self.make_znode_connector() if self.make_znode_connector is not None else None

    @cached_property
    def log_tap(self) -> LogTap:
        """The source through which the UI follows logs, so that the diagnosis needs no streams of its own."""
        return LogTap(self.logs)

    @property
    def incident_sources(self) -> IncidentSources:
        return IncidentSources(
            logs=self.logs,
            objects=self.objects,
            members=self.members,
            pods=self.cluster,
            clock=self.clock,
            state_dir=self.settings.state_dir,
            server=self.context.server,
        )

    @property
    def engine(self) -> Engine | None:
        """The engine of the last run that this session started or resumed. Reading it does not load the service."""
        return self.maintenance.engine if "maintenance" in vars(self) else None
