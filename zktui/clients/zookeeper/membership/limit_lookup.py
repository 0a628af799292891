"""Finds each member's `maxClientCnxns`, and passes it to the limiter.

The value in the pod's spec applies at once. The server's own value replaces it, from `conf`, the AdminServer or
zoo.cfg, in that order.
"""

import asyncio
import contextlib
import time
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from zktui.clients.zookeeper.admin import adminserver
from zktui.clients.zookeeper.admin.four_letter import NoReplyError, send_word
from zktui.clients.zookeeper.admin.parsers import disabled_reason
from zktui.clients.zookeeper.admin.zoo_cfg import ZooCfgReader
from zktui.clients.zookeeper.connection.endpoints import Endpoint, EndpointCache
from zktui.clients.zookeeper.connection.limiter import ConnectionLimiter
from zktui.clients.zookeeper.connection.max_connections import (
    DEFAULT_LIMIT,
    ConnectionLimit,
    find_declared_limit,
    parse_admin_limit,
    parse_config_limit,
)
from zktui.clients.zookeeper.connection.slots import MemberSlots
from zktui.core.interfaces import Clock
from zktui.core.kube.objects import Container, Pod
from zktui.core.zookeeper.types import Ensemble, MemberReport
from zktui.util.concurrency import DaemonThreadPool, TaskSet
from zktui.util.structs import replace

REQUEST_TIMEOUT = 2.0
"""Seconds for each request to a server."""
_UNANSWERED_RETRY_INTERVAL = 5.0
_UNKNOWN_RETRY_INTERVAL = 300.0
_MAX_TARGETS = 4096
"""The number of pod names whose last limit is kept."""


@dataclass(eq=False)
class _LookupTarget:
    """One start of a member's container."""

    ensemble: Ensemble
    pod: Pod
    slots: MemberSlots
    due: float = 0.0
    task: asyncio.Task[None] | None = None

    @property
    def is_due(self) -> bool:
        limit = self.slots.limit
        return (not limit.looked_up or limit.value is None) and time.monotonic() >= self.due


class LimitLookup:
    """Looks limits up when they are needed. `track` and `wait_for` may be called from any thread."""

    def __init__(
        self, limiter: ConnectionLimiter, endpoints: EndpointCache, clock: Clock, zoo_cfg: ZooCfgReader | None
    ) -> None:
        self.limiter = limiter
        self.endpoints = endpoints
        self._clock = clock
        self._zoo_cfg = zoo_cfg
        self._threads = DaemonThreadPool("zk-limit", 16)
        self._targets: dict[tuple[str, str], _LookupTarget] = {}
        """The targets, by the pod's namespace and name."""
        self._tasks = TaskSet()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._closed = False
        self._remember_loop()

    def track(self, ensemble: Ensemble, pod: Pod) -> MemberSlots:
        """Return the pod's slots. A new or restarted pod starts with its previous or declared limit, if any."""
        return self._get_target(ensemble, pod).slots

    def list_tracked_pods(self, ensemble: Ensemble) -> list[Pod]:
        """Return the latest pod of each name that was tracked for the ensemble. Safe to call from any thread."""
        group_keys = {group.key for group in ensemble.parts}
        return [target.pod for target in self._targets.copy().values() if target.ensemble.key in group_keys]

    def start(self, ensemble: Ensemble, pod: Pod) -> asyncio.Task[None] | None:
        """Start the pod's lookup if it is due, and return the lookup that is in progress."""
        return self._start(self._get_target(ensemble, pod))

    async def look_up(self, ensemble: Ensemble, pods: Sequence[Pod], timeout: float) -> None:
        """Wait up to `timeout` seconds for the pods' lookups. Unfinished lookups continue in the background."""
        lookups = [self.start(ensemble, pod) for pod in pods]
        tasks = [task for task in lookups if task is not None]
        if tasks:
            await asyncio.wait(tasks, timeout=timeout)

    def wait_for(self, ensemble: Ensemble, pod: Pod, timeout: float) -> None:
        """Block a worker thread for up to `timeout` seconds until the pod's lookup ends."""
        if self._loop is not None and not self._closed and not self.track(ensemble, pod).limit.looked_up:
            lookup = asyncio.run_coroutine_threadsafe(self.look_up(ensemble, [pod], timeout), self._loop)
            with contextlib.suppress(TimeoutError):
                lookup.result(timeout)

    def annotate(self, report: MemberReport) -> MemberReport:
        """Return the report with a note on the disabled features, if the member's limit is low."""
        note = self.limiter.get_slots(report.pod).limit.note
        if not note or not report.source or note in report.note:
            return report
        return replace(report, note=f"{report.note}; {note}" if report.note else note)

    def close(self) -> None:
        """Cancel the lookups, and start no more."""
        self._closed = True
        self._threads.close()
        self._tasks.cancel()

    async def stop(self) -> None:
        """Close, and wait until the lookups have ended."""
        self.close()
        await self._tasks.wait()

    def _remember_loop(self) -> None:
        with contextlib.suppress(RuntimeError):
            self._loop = asyncio.get_running_loop()

    def _get_target(self, ensemble: Ensemble, pod: Pod) -> _LookupTarget:
        self._remember_loop()
        name = (pod.namespace, pod.name)
        slots = self.limiter.get_slots(pod.key)
        previous = self._targets.get(name)
        if previous is not None and previous.slots is slots and pod.restarts <= previous.pod.restarts:
            if pod.get_start_time(ensemble.container) is not None:
                previous.pod = pod
            return previous

        target = _LookupTarget(ensemble, pod, slots)
        self._targets[name] = target
        if len(self._targets) > _MAX_TARGETS:
            oldest = next(iter(self._targets))
            self._targets.pop(oldest, None)

        limit = _guess_limit(target, previous)
        slots.conf_reply = ""
        slots.request_lookup = partial(self._request_lookup, target)
        slots.set_limit(limit)
        return target

    def _request_lookup(self, target: _LookupTarget) -> None:
        if self._loop is not None and target.task is None and target.is_due:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self._loop.call_soon_threadsafe(self._start, target)

    def _start(self, target: _LookupTarget) -> asyncio.Task[None] | None:
        if target.task is None and target.is_due and not self._closed:
            target.task = self._tasks.spawn(self._look_up(target), f"connection limit of {target.pod.name}")
        return target.task

    async def _look_up(self, target: _LookupTarget) -> None:
        slots = target.slots
        endpoint = self.endpoints.get(target.ensemble, target.pod)
        self.limiter.set_endpoint(target.pod.key, endpoint)
        try:
            value = None if endpoint.foreign_reason else await self._read_limit(target, endpoint)
            # A failure is not final for a server that is down or starting. `conf` may reply once it is up.
            is_final = bool(disabled_reason(slots.conf_reply)) or (endpoint.identified and not slots.conf_reply)
            if value is not None:
                slots.set_limit(replace(slots.limit, value=value, looked_up=True))
            elif is_final:
                slots.set_limit(replace(slots.limit, looked_up=True))
        finally:
            delay = _UNKNOWN_RETRY_INTERVAL if slots.limit.looked_up else _UNANSWERED_RETRY_INTERVAL
            target.due = time.monotonic() + delay
            target.task = None

    async def _read_limit(self, target: _LookupTarget, endpoint: Endpoint) -> int | None:
        slots = target.slots
        if not (endpoint.tls_only or endpoint.bound) and not disabled_reason(slots.conf_reply):
            await self._threads.run(partial(self._send_conf, target, endpoint))
        if (value := parse_config_limit(slots.conf_reply)) is not None:
            return value

        if slots.limit.value is not None and not slots.limit.exec_probes:
            return None  # An image may ignore the spec's value, but no probe can fail because of that.
        value = await self._threads.run(partial(self._query_admin, target, endpoint))
        return value if value is not None else await self._read_file(target)

    def _send_conf(self, target: _LookupTarget, endpoint: Endpoint) -> None:
        """Send `conf`. The counted socket stores the reply."""
        with endpoint.discovery_lock:
            pass  # The first `srvr` shows whether the port speaks plain ZooKeeper at all.
        if endpoint.foreign_reason or endpoint.tls_only or parse_config_limit(target.slots.conf_reply) is not None:
            return
        with contextlib.suppress(NoReplyError, OSError):
            send_word(self.limiter, target.pod.key, endpoint.port, "conf", REQUEST_TIMEOUT)

    def _query_admin(self, target: _LookupTarget, endpoint: Endpoint) -> int | None:
        try:
            reply, _ = adminserver.query(
                self.limiter, self._clock, target.pod.key, endpoint, "configuration", REQUEST_TIMEOUT
            )
        except adminserver.AdminServerError:
            return None
        return parse_admin_limit(reply)

    async def _read_file(self, target: _LookupTarget) -> int | None:
        """Return the limit in zoo.cfg, unless the file changed after the server read it."""
        if self._zoo_cfg is None:
            return None
        text = await self._zoo_cfg.read_config_file(target.ensemble, target.pod)
        if not text:
            return None
        value = parse_config_limit(text + "\n")
        return DEFAULT_LIMIT if value is None else value


def _guess_limit(target: _LookupTarget, previous: _LookupTarget | None) -> ConnectionLimit:
    """Return the limit to apply until the lookup ends: the pod's last, its predecessor's, or the one in its spec."""
    pod = target.pod
    value = target.slots.limit.value
    if value is None and previous is not None and _is_same_server(target.ensemble, previous.pod, pod):
        value = previous.slots.limit.value
    if value is None and (server := _find_server_container(target.ensemble, pod)) is not None:
        value = find_declared_limit(server)

    containers = (*pod.spec.containers, *pod.spec.sidecars)
    return ConnectionLimit(value, exec_probes=any(container.has_exec_probe for container in containers))


def _find_server_container(ensemble: Ensemble, pod: Pod) -> Container | None:
    containers = (*pod.spec.containers, *pod.spec.sidecars)
    return next((container for container in containers if container.name == ensemble.container), None)


def _is_same_server(ensemble: Ensemble, old: Pod, new: Pod) -> bool:
    """Return whether a replacement pod runs the same image, command and environment."""
    before = _find_server_container(ensemble, old)
    after = _find_server_container(ensemble, new)
    if before is None or after is None:
        return False
    return (before.image, before.command, before.env) == (after.image, after.command, after.env)
