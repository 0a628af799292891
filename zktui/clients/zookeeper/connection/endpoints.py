"""The port and protocol by which each server is queried.

They are discovered once per container start, because wrong attempts are costly. `srvr` makes a Kafka broker log eleven
lines, and on a TLS port it causes an error line and a timeout.
"""

import math
import socket
import threading
from dataclasses import dataclass, field

from msgspec import Struct

from zktui.core.discovery.client_ports import DEFAULT_ADMIN_PORT, ListenPorts, infer_listen_ports
from zktui.core.interfaces import Dialer, DialError, Rejection, Reply, Success
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.metrics import CounterAccess, ServerMetrics
from zktui.core.zookeeper.processes import Process
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, MemberReport
from zktui.util.structs import replace

_ADMIN_STARTUP_GRACE = 1.0
"""Seconds within which the AdminServer starts if it is enabled. The client port opens a moment earlier."""
_STARTUP_SECONDS = 30.0
"""Seconds after its container's start in which a server may have opened its port without answering on it."""
QUICK_RETRIES = 2
"""How often a first TLS contact that failed is repeated at once. A JVM's first handshakes are its slowest."""


class ServerStart(Struct, frozen=True):
    """One start of a server's container."""

    pod_uid: str
    restarts: int
    started_at: float | None


def get_server_start(ensemble: Ensemble, pod: Pod) -> ServerStart:
    return ServerStart(pod.uid, pod.restarts, pod.get_start_time(ensemble.container))


@dataclass(eq=False)
class Endpoint:
    """The port and protocol that work for one server, cached until its container restarts."""

    port: int
    """The client port."""
    admin_port: int | None = DEFAULT_ADMIN_PORT
    """The AdminServer's port, or None if there is no AdminServer."""
    admin_responded: bool = False
    tls_only: bool = False
    """Whether the server accepts only TLS clients."""
    needs_client_cert: bool = False
    tls_exec_responded: bool = False
    """Whether the server has replied to a TLS query from its own container, where a certificate is available."""
    tls_exec_due: float = 0.0
    """When that query may be retried if it has never succeeded."""
    tls_exec_timeouts: int = 0
    """How many of those attempts have timed out."""
    bind_address: str = ""
    """The `clientPortAddress` in the manifest or zoo.cfg, if that excludes localhost."""
    on_localhost: bool = False
    """Whether the client port has answered a port-forward, so that a refusal means that the server is down."""
    bound: bool = False
    """Whether the server is up, but listens only on the pod's address and refuses port-forwards (see `pod_address`)."""
    exec_tool: str = ""
    """The program that last reached the pod's address from inside the container."""
    exec_failure: Exception | None = None
    """The error of the last such exec that failed. It is raised again until `exec_due`."""
    exec_due: float = 0.0
    process: Process | None = None
    """The server's process, once it has been looked up."""
    non_serving_leader: bool = False
    """Whether the server is currently a leader that serves no clients."""
    foreign_reason: str = ""
    """The error message if something other than ZooKeeper replies on the port. The port is then not queried again."""
    identified: bool = False
    """Whether the port has replied as a ZooKeeper server."""
    tls_failures: int = 0
    """How many TLS handshakes have failed. A slow server, or one at its connection limit, may speak TLS after all."""
    tls_due: float = 0.0
    """When the next handshake may be tried."""
    refused_at: float = -math.inf
    """When a poll last found that nothing listens."""
    last_client_count: tuple[int, float] | None = None
    """The last unambiguous number of client connections, and its time."""
    ports_read_due: float = 0.0
    """When zoo.cfg may next be read for the ports, while the current ones do not respond."""
    discovery_lock: threading.Lock = field(default_factory=threading.Lock)
    """Held by the thread that queries an unidentified port. Other threads wait for its result."""
    plaintext_ports: set[int] = field(default_factory=set[int])
    """The ports on which a server of the same owner has answered without TLS. Their endpoints share the set."""
    is_ready: bool = True
    started_at: float | None = None
    """When the container started, in epoch seconds."""
    disabled_words: set[str] = field(default_factory=set[str])
    """The words that the server has refused. It reads its whitelist only once."""
    _admin_missed_at: float | None = None
    _given_up_admin_port: int | None = None
    _has_served: bool = False
    _has_tried_zoo_cfg: bool = False
    _last_access: CounterAccess = CounterAccess.UNKNOWN
    """What the last conclusive read of the counters showed."""

    @property
    def takes_words(self) -> bool:
        """Whether a plaintext four-letter word can reach the server through a port-forward."""
        return not (self.tls_only or self.bound or self.foreign_reason)

    @property
    def may_have_admin_server(self) -> bool:
        """Whether the AdminServer is worth asking. For a bound server, an unconfirmed one may be another server's."""
        return self.admin_port is not None and (self.admin_responded or not self.bound)

    @property
    def has_missed_admin_server(self) -> bool:
        """Whether the AdminServer has never replied, and its port was found closed or used by another program."""
        return self._admin_missed_at is not None and not self.admin_responded

    @property
    def counter_access(self) -> CounterAccess:
        """Whether the counters can be read. Requests for other data often show that before they are asked for."""
        if self._last_access in (CounterAccess.READABLE, CounterAccess.NO_PROVIDER):
            return self._last_access
        if self.admin_responded:
            return CounterAccess.READABLE

        lacks_mntr = not self.takes_words or "mntr" in self.disabled_words
        lacks_admin_server = not self.may_have_admin_server or self.has_missed_admin_server
        if lacks_mntr and lacks_admin_server and self._has_tried_zoo_cfg:
            return self._missing_access
        return self._last_access

    @property
    def _missing_access(self) -> CounterAccess:
        return CounterAccess.NO_MNTR if self.takes_words else CounterAccess.NO_ADMIN_SERVER

    def record_counters(self, reply: Reply[ServerMetrics]) -> None:
        if isinstance(reply, Rejection):
            self._last_access = self._missing_access
        elif isinstance(reply, Success):
            is_empty = reply.value == ServerMetrics()
            self._last_access = CounterAccess.NO_PROVIDER if is_empty else CounterAccess.READABLE

    def annotate(self, report: MemberReport) -> MemberReport:
        """Return the report with what is now known about the server's counters."""
        access = self.counter_access
        return report if access is report.counter_access else replace(report, counter_access=access)

    def is_starting(self, timestamp: float) -> bool:
        """Whether a start explains the port's silence better than TLS does. A plaintext port logs a TLS hello."""
        is_new = self.started_at is not None and timestamp - self.started_at < _STARTUP_SECONDS
        if self.port in self.plaintext_ports:
            return is_new or not self.is_ready
        return is_new and not self.is_ready

    @property
    def tls_note(self) -> str:
        """A note for the user if the server accepts only TLS clients, else ""."""
        return f"port {self.port} accepts only TLS clients" if self.tls_only else ""

    @property
    def is_bound_by_config(self) -> bool:
        """Whether the configuration names an address that excludes localhost, and nothing has disproved that."""
        return bool(self.bind_address) and not self.on_localhost

    @property
    def bound_note(self) -> str:
        """The reason why a server that is bound to its pod's address is out of reach."""
        return f"port {self.port} is bound to the pod's address (clientPortAddress), which port-forward cannot reach"

    def update_ports(self, ports: ListenPorts) -> bool:
        """Apply the ports from zoo.cfg and the JVM options, and return whether they changed."""
        self.bind_address = ports.address
        port = ports.client or ports.secure or self.port
        tls_only = ports.client is None and ports.secure is not None
        if (port, ports.admin, tls_only) == (self.port, self.admin_port, self.tls_only):
            return False

        self.port = port
        self._move_admin_server(ports.admin)
        self.admin_port = ports.admin  # Also if it had been given up.
        self.tls_only = tls_only
        self.needs_client_cert = False
        self.tls_failures = 0
        self.tls_due = 0.0
        return True

    def record_zoo_cfg(self, admin_port: int | None) -> None:
        """Take the AdminServer's port from a zoo.cfg that was read for any purpose, or None if that failed.

        A file that names no port leaves the manifest's in place, and a port that has replied outranks the file.
        """
        self._has_tried_zoo_cfg = True
        if admin_port not in (None, DEFAULT_ADMIN_PORT) and not self.admin_responded:
            self._move_admin_server(admin_port)

    def _move_admin_server(self, port: int | None) -> None:
        """Use this port, and forget that the AdminServer was missed on another."""
        if port != (self.admin_port or self._given_up_admin_port):
            self._admin_missed_at = None
            self._given_up_admin_port = None
            self._last_access = CounterAccess.UNKNOWN
            self.admin_port = port

    def record_serving(self) -> None:
        """Record that the server serves, and forget that its AdminServer was missed during the start.

        On a busy node, the AdminServer opens seconds after the client port, but always before the first election.
        """
        if not self._has_served:
            self._has_served = True
            self._admin_missed_at = None
            self.admin_port = self.admin_port or self._given_up_admin_port

    def record_admin_miss(self, now: float) -> None:
        """Record that the AdminServer's port is closed or used by another program.

        On a TLS-only server the AdminServer is the best source, so it is never given up.
        """
        if self.tls_only:
            return
        if self._admin_missed_at is None:
            self._admin_missed_at = now
        elif now - self._admin_missed_at >= _ADMIN_STARTUP_GRACE:
            self._given_up_admin_port = self.admin_port or self._given_up_admin_port
            self.admin_port = None


class UnusablePortError(DialError):
    """The port does not accept plaintext ZooKeeper sessions through a port-forward."""


class _CachedEndpoint(Struct, frozen=True):
    endpoint: Endpoint
    owner: EnsembleKey
    start: ServerStart
    client_port: int
    """The ensemble's client port when the endpoint was created. The endpoint may have found another since."""


class EndpointCache:
    """The endpoints of the pods that are being queried, keyed by pod UID."""

    def __init__(self) -> None:
        self._entries: dict[str, _CachedEndpoint] = {}
        self._plaintext_ports: dict[EnsembleKey, set[int]] = {}

    def get(self, ensemble: Ensemble, pod: Pod) -> Endpoint:
        """Return the pod's endpoint. A new one is created if the container restarted or the client port changed."""
        start = get_server_start(ensemble, pod)
        entry = self._entries.get(pod.uid)
        if entry is None or entry.start != start or entry.client_port != ensemble.client_port:
            endpoint = _endpoint_from_manifest(ensemble, pod)
            endpoint.plaintext_ports = self._plaintext_ports.setdefault(ensemble.key, set())
            entry = _CachedEndpoint(endpoint, owner=ensemble.key, start=start, client_port=ensemble.client_port)
            self._entries[pod.uid] = entry

        entry.endpoint.is_ready = pod.ready
        entry.endpoint.started_at = start.started_at
        return entry.endpoint

    def has_peer_on_localhost(self, ensemble: Ensemble) -> bool:
        """Return whether any server of this owner has answered a port-forward to its client port."""
        return any(entry.endpoint.on_localhost for entry in self._entries.values() if entry.owner == ensemble.key)

    def find(self, uid: str, port: int) -> Endpoint | None:
        """Return the cached endpoint of the pod's most recently queried start if it has this port, else None."""
        entry = self._entries.get(uid)
        return entry.endpoint if entry is not None and entry.endpoint.port == port else None

    def forget(self, uids: frozenset[str]) -> None:
        """Drop the endpoints of deleted pods."""
        for uid in uids:
            self._entries.pop(uid, None)


class SessionDialer:
    """A `Dialer` wrapper that rejects ports on which a plaintext ZooKeeper session cannot work."""

    def __init__(self, dialer: Dialer, endpoints: EndpointCache) -> None:
        self._dialer = dialer
        self._endpoints = endpoints

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        endpoint = self._endpoints.find(pod.uid, port)
        if endpoint is not None and (reason := endpoint.foreign_reason or endpoint.tls_note):
            raise UnusablePortError(reason)
        if endpoint is not None and endpoint.bound:
            raise UnusablePortError(endpoint.bound_note)
        return self._dialer.dial(pod, port, timeout)


def _endpoint_from_manifest(ensemble: Ensemble, pod: Pod) -> Endpoint:
    """Return the initial endpoint, based on the pod's manifest."""
    port = ensemble.client_port
    containers = (*pod.spec.containers, *pod.spec.sidecars)
    server = next((container for container in containers if container.name == ensemble.container), None)
    if server is None:
        return Endpoint(port)

    other_ports: set[int] = set()
    for container in containers:
        if container is not server:
            other_ports.update(number for _, number in container.ports)

    ports = infer_listen_ports(server)
    admin_port = None if ports.admin in other_ports else ports.admin
    tls_only = ports.client is None and ports.secure == port
    return Endpoint(port, admin_port, tls_only=tls_only, bind_address=ports.address)
