"""Reads how clients reach the members."""

import asyncio
import math
from collections.abc import Callable, Coroutine, Hashable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.health.access import ClientAccess, ClientServices
from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.services import Service
from zktui.core.zookeeper.types import EnsembleKey, ServerMode
from zktui.readers.access.certificates import CertificateTracker, list_tls_ports, read_certificates
from zktui.readers.access.services import READ_TIMEOUT, ServiceTracer, list_services
from zktui.session import Session
from zktui.util.concurrency import cancel_and_wait, spawn_task

Accesses = Mapping[EnsembleKey, ClientAccess]

SERVICE_INTERVAL = 20.0
"""The seconds between two lists of a namespace's Services."""
BACKGROUND_INTERVAL = 60.0
"""The same for a namespace whose ensembles are not displayed."""
FORBIDDEN_INTERVAL = 600.0
SECONDS_PER_SERVICE = 0.1
"""A namespace with hundreds of Services is listed less often."""
UPDATE_INTERVAL = 0.9


async def read_access(session: Session, view: ClusterView, *, with_certificates: bool = False) -> Accesses:
    """Read once, for a command. The members need not have been polled yet, except for `with_certificates`."""
    tracer = ServiceTracer(session.cluster, session.ports)
    services: dict[EnsembleKey, ClientServices] = {}

    async def read_namespace(namespace: str) -> None:
        if session.objects is not None:
            reply = await list_services(session.objects, namespace)
            with suppress(TimeoutError):
                await session.store.wait_for(_has_pod_list, READ_TIMEOUT)
            services.update(await _trace_services(session, tracer, namespace, reply))

    async def read_ensemble(ensemble: EnsembleView) -> tuple[EnsembleKey, ClientAccess]:
        own = services.get(ensemble.key, ClientServices())
        certificates = {}
        if with_certificates and session.ports is not None:
            certificates = await read_certificates(
                session.ports, session.clock, ensemble.ensemble, ensemble.members, own.tls_port
            )
        return ensemble.key, ClientAccess(is_read=True, services=own, certificates=certificates)

    await asyncio.gather(*map(read_namespace, {ensemble.key.namespace for ensemble in view.ensembles}))
    return dict(await asyncio.gather(*map(read_ensemble, view.ensembles)))


def _has_pod_list(view: ClusterView) -> bool:
    source = view.sources.get(SourceKind.PODS)
    return source is not None and source.state is not SourceState.STARTING


async def _trace_services(
    session: Session, tracer: ServiceTracer, namespace: str, reply: Reply[tuple[Service, ...]]
) -> dict[EnsembleKey, ClientServices]:
    """Compare the Services with the pods of the same moment, because an upgrade can change both."""
    view = session.store.get_view()
    if not isinstance(reply, Success) or not view.is_live(SourceKind.PODS):
        return {}
    statefulsets = list(session.store.list_statefulsets())
    ensembles = [ensemble.ensemble for ensemble in view.ensembles if ensemble.key.namespace == namespace]
    results = await asyncio.gather(*(tracer.trace(e, reply.value, view.pods, statefulsets) for e in ensembles))
    return {ensemble.key: result for ensemble, result in zip(ensembles, results, strict=True)}


@dataclass
class _Tracked:
    certificates: CertificateTracker | None
    services: ClientServices = field(default_factory=ClientServices)
    down_at: dict[str, float] = field(default_factory=dict[str, float])


@dataclass
class _Listing:
    """The last list of a namespace's Services."""

    at: float = -math.inf
    min_interval: float = 0.0


class AccessMonitor:
    def __init__(self, session: Session) -> None:
        self._session = session
        self._tracer = ServiceTracer(session.cluster, session.ports)
        self._tracked: dict[EnsembleKey, _Tracked] = {}
        self._listings: dict[str, _Listing] = {}
        self._tasks: dict[Hashable, asyncio.Task[None]] = {}
        """The reads in progress, by namespace for the Services, and by ensemble for the certificates."""
        self._accesses: Accesses = {}
        self._updated_at = -math.inf

    def update(self, view: ClusterView, displayed: EnsembleKey | None) -> Accesses:
        """Start the reads that are due, and return what is known. This never waits."""
        now = self._session.clock.now()
        if now - self._updated_at < UPDATE_INTERVAL and view.ensembles and self._accesses:
            return self._accesses
        self._updated_at = now

        self._tracked = {e.key: self._tracked.get(e.key) or self._track() for e in view.ensembles}
        self._listings = {key.namespace: self._listings.get(key.namespace) or _Listing() for key in self._tracked}
        if view.is_live(SourceKind.PODS):
            self._list_due_services(displayed, now)
        self._accesses = {ensemble.key: self._update_ensemble(ensemble, now) for ensemble in view.ensembles}
        return self._accesses

    async def close(self) -> None:
        await cancel_and_wait(self._tasks.values())

    def _track(self) -> _Tracked:
        ports = self._session.ports
        return _Tracked(CertificateTracker(ports, self._session.clock) if ports is not None else None)

    def _list_due_services(self, displayed: EnsembleKey | None, now: float) -> None:
        for namespace, listing in self._listings.items():
            is_displayed = displayed is None or displayed.namespace == namespace
            interval = SERVICE_INTERVAL if is_displayed else BACKGROUND_INTERVAL
            if now - listing.at >= max(interval, listing.min_interval):
                listing.at = now
                self._start(namespace, partial(self._read_services, namespace, listing))

    async def _read_services(self, namespace: str, listing: _Listing) -> None:
        if self._session.objects is None:
            return
        reply = await list_services(self._session.objects, namespace)
        if isinstance(reply, Success):
            listing.min_interval = SECONDS_PER_SERVICE * len(reply.value)
        elif isinstance(reply, Rejection) and reply.is_forbidden:
            listing.min_interval = FORBIDDEN_INTERVAL

        # What cannot be read again may have been repaired, so it is forgotten.
        results = await _trace_services(self._session, self._tracer, namespace, reply)
        for key, tracked in self._tracked.items():
            if key.namespace == namespace:
                tls_port = tracked.services.tls_port
                tracked.services = results.get(key, ClientServices(tls_port=tls_port))

    def _update_ensemble(self, ensemble: EnsembleView, now: float) -> ClientAccess:
        tracked = self._tracked[ensemble.key]
        down_at: dict[str, float] = {}
        for member in ensemble.members:
            uid = member.pod.uid
            if not member.role.is_serving and member.role is not ServerMode.UNKNOWN:
                down_at[uid] = now
            elif uid in tracked.down_at:
                down_at[uid] = tracked.down_at[uid]
        tracked.down_at = down_at

        tracker = tracked.certificates
        if tracker is None:
            return ClientAccess(is_read=True, services=tracked.services, down_at=down_at)
        if due := tracker.follow(list_tls_ports(ensemble.ensemble, ensemble.members, tracked.services.tls_port)):
            self._start(ensemble.key, partial(tracker.read, due))
        return ClientAccess(is_read=True, services=tracked.services, certificates=tracker.readings, down_at=down_at)

    def _start(self, subject: Hashable, read: Callable[[], Coroutine[None, None, None]]) -> None:
        if subject not in self._tasks:
            self._tasks[subject] = spawn_task(read(), "reading how clients connect")
            self._tasks[subject].add_done_callback(lambda _: self._tasks.pop(subject))
