"""How each server is asked: on which port, and what has turned out there.

It holds for one start of its container, and is learned once: `srvr` costs a Kafka broker eleven lines in its log, and a
TLS port an error line and our patience.
"""

from __future__ import annotations

import socket
import threading
from dataclasses import dataclass, field

from zktui.core.discovery.client_ports import DEFAULT_ADMIN_PORT, ListenPorts, infer_listen_ports
from zktui.core.interfaces import Dialer, DialError
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.processes import Process
from zktui.core.zookeeper.types import Ensemble, EnsembleKey

Start = tuple[str, int, float | None]
"""One start of a server: its pod's UID, how often that restarted, and when its container began."""
_ONCE = 1.0
"""Seconds after which AdminServer is there if it will be: the client port opens a moment earlier."""
QUICK_RETRIES = 2
"""How often a first TLS contact that failed is repeated at once. A JVM's first handshakes are its slowest."""


def start_of(ensemble: Ensemble, pod: Pod) -> Start:
    return pod.uid, pod.restarts, pod.get_start_time(ensemble.container)


@dataclass(eq=False)
class Approach:
    """To one start of a server."""

    port: int
    """Where it serves clients."""
    admin: int | None = DEFAULT_ADMIN_PORT
    """AdminServer's; None where there is none."""
    admin_told: bool = False
    """AdminServer has answered."""
    secured: bool = False
    """Clients are served by TLS alone."""
    certificates: bool = False
    """And it wants theirs."""
    inside: bool = False
    """It has answered within its own container, where it has a certificate."""
    inside_due: float = 0.0
    """When that may be tried again, where it has not."""
    inside_timeouts: int = 0
    """How many of those attempts have timed out."""
    address: str = ""
    """The `clientPortAddress` in its manifest or zoo.cfg, if that excludes localhost."""
    on_localhost: bool = False
    """The client port has answered a port-forward, so a refusal means that the server is down."""
    bound: bool = False
    """The server is up, yet refuses port-forwards: it listens on the pod's address only (see `pod_address`)."""
    exec_tool: str = ""
    """The program that last reached the pod's address from inside the container."""
    exec_failure: Exception | None = None
    """The outcome of the last such exec that failed. It stands until `exec_due`."""
    exec_due: float = 0.0
    process: Process | None = None
    """The server's, once that was looked for."""
    aloof: bool = False
    """It leads now, and serves no clients meanwhile."""
    stranger: str = ""
    """What answers on the port is no ZooKeeper server: in words. It is not asked again."""
    known: bool = False
    """It has answered as a ZooKeeper server."""
    tls_failures: int = 0
    """How many TLS handshakes have failed. A slow server, or one at its connection limit, may speak TLS after all."""
    tls_due: float = 0.0
    """When the next handshake may be tried."""
    read_due: float = 0.0
    """When zoo.cfg may be read for its ports, while nobody answers on these."""
    first: threading.Lock = field(default_factory=threading.Lock)
    """Of who asks while nothing is known of it: the others wait for what comes of that."""
    _missed: float | None = None

    @property
    def only_tls(self) -> str:
        """For people, where it is so."""
        return f"clients are served by TLS only, on port {self.port}" if self.secured else ""

    @property
    def is_bound_by_config(self) -> bool:
        """Whether the configuration names an address that excludes localhost, and nothing has disproved that."""
        return bool(self.address) and not self.on_localhost

    @property
    def bound_note(self) -> str:
        """The reason why a server that is bound to its pod's address is out of reach."""
        return f"port {self.port} is bound to the pod's address (clientPortAddress), which port-forward cannot reach"

    def learn(self, found: ListenPorts) -> bool:
        """What its zoo.cfg and its JVM's options say of its ports. Whether that is new."""
        self.address = found.address
        port = found.client or found.secure or self.port
        secured = found.client is None and found.secure is not None
        if (port, found.admin, secured) == (self.port, self.admin, self.secured):
            return False
        self.port, self.admin, self.secured = port, found.admin, secured
        self.certificates, self.tls_failures, self.tls_due = False, 0, 0.0
        return True

    def no_admin(self, now: float) -> None:
        """Nobody listens there, or somebody else. Where clients need TLS it is the best witness, and is asked again."""
        if self.secured:
            return
        if self._missed is not None and now - self._missed >= _ONCE:
            self.admin = None
        self._missed = now if self._missed is None else self._missed


class NoClients(DialError):
    """On this port the server does not speak with clients like us."""


class Approaches:
    """Of pods by UID, as long as they are asked."""

    def __init__(self) -> None:
        self._known: dict[str, tuple[tuple[Start, int], Approach]] = {}
        self._owners: dict[str, EnsembleKey] = {}

    def to(self, ensemble: Ensemble, pod: Pod) -> Approach:
        told = start_of(ensemble, pod), ensemble.client_port
        known = self._known.get(pod.uid)
        if known is None or known[0] != told:
            known = self._known[pod.uid] = told, _first(ensemble, pod)
            self._owners[pod.uid] = ensemble.key
        return known[1]

    def has_peer_on_localhost(self, ensemble: Ensemble) -> bool:
        """Return whether any server of this owner has answered a port-forward to its client port."""
        return any(known.on_localhost for uid, (_, known) in self._known.items() if self._owners[uid] == ensemble.key)

    def of(self, uid: str, port: int) -> Approach | None:
        """To the start of this pod's server that was asked last, on this port."""
        known = self._known.get(uid)
        return known[1] if known is not None and known[1].port == port else None

    def forget(self, uids: frozenset[str]) -> None:
        """These pods are gone."""
        for uid in uids:
            self._known.pop(uid, None)
            self._owners.pop(uid, None)


class ForSessions:
    """A `Dialer` over another one, for which a server has to be a ZooKeeper that serves without TLS."""

    def __init__(self, dialer: Dialer, approaches: Approaches) -> None:
        self._dialer = dialer
        self._approaches = approaches

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        approach = self._approaches.of(pod.uid, port)
        if approach is not None and (why := approach.stranger or approach.only_tls):
            raise NoClients(why)
        if approach is not None and approach.bound:
            raise NoClients(approach.bound_note)
        return self._dialer.dial(pod, port, timeout)


def _first(ensemble: Ensemble, pod: Pod) -> Approach:
    """What the manifest says of it."""
    port = ensemble.client_port
    containers = (*pod.spec.containers, *pod.spec.sidecars)
    container = next((each for each in containers if each.name == ensemble.container), None)
    if container is None:
        return Approach(port)
    found = infer_listen_ports(container)
    others = {number for each in containers if each is not container for _, number in each.ports}
    admin = None if found.admin in others else found.admin
    return Approach(port, admin, secured=found.client is None and found.secure == port, address=found.address)
