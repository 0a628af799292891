"""The protocols for connecting to a pod's port and for querying ZooKeeper servers."""

import enum
import re
import socket
from collections.abc import Mapping, Sequence
from typing import Protocol, runtime_checkable

from zktui.core.interfaces.replies import Reply
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.metrics import ClientConnection, ServerMetrics
from zktui.core.zookeeper.types import (
    DataDirs,
    Ensemble,
    EnsembleConfig,
    MemberDetail,
    MemberReport,
    MemberSessions,
    MemberStorage,
)
from zktui.core.zookeeper.write_check import SyncedZnode, WriteCheckResult
lazy from zktui.core.zookeeper.peer_paths import PathResults, PeerPath
lazy from zktui.core.zookeeper.server_reply import ReplyWord, ServerReply

REFUSED_MESSAGE = "connection refused"


class PortFailure(enum.Enum):
    """What a failed connection shows about a pod's port."""

    REFUSED = enum.auto()
    """Nothing listens on it."""
    RESET = enum.auto()
    """The server closed the connection with unread input."""
    OTHER = enum.auto()

    @classmethod
    def parse(cls, message: str) -> PortFailure:
        """Classify the error of a container runtime or a program in the pod, which report it only as text."""
        if re.search("connection refused|failed to connect to localhost", message, re.IGNORECASE):
            return cls.REFUSED
        if re.search("connection reset|broken pipe", message, re.IGNORECASE):
            return cls.RESET
        return cls.OTHER


class DialError(OSError):
    """A pod's port is unreachable. The message gives the reason in one line."""

    status = 0
    """The HTTP status of the API server's rejection, or 0 if it did not reject the request."""


class Dialer(Protocol):
    """Opens connections to pod ports. It blocks, so call it from worker threads."""

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        """Return a connected, blocking stream socket, which the caller must close.

        Raises DialError within `timeout` seconds.
        """
        ...


class SharedTunnel(Protocol):
    """A tunnel to one port of a pod that carries many queries."""

    expires_at: float
    """When (`time.monotonic`) the tunnel ends. That is in the past once it is retired."""

    def open_stream(self) -> object:
        """Return a stand-in for a socket, for one write and its reply. The server sees nothing before the write."""
        ...

    def retire(self) -> None:
        """Close the tunnel. Its queries end with `TunnelLostError`."""
        ...


@runtime_checkable
class SharingDialer(Protocol):
    def open_tunnel(self, pod: PodKey, port: int, timeout: float) -> SharedTunnel:
        """Return a new tunnel, which closes itself when it is old or unused. Raises as `Dialer.dial` does."""
        ...


class FourLetterClient(Protocol):
    async def send_command(self, ensemble: Ensemble, pod: Pod, command: str, timeout: float = 4.0) -> Reply[str]:
        """Return a member's reply to a four-letter word, or a `Rejection` with code 403 if the word is not enabled."""
        ...


class MemberClient(FourLetterClient, Protocol):
    """Queries ZooKeeper servers through a `Dialer`."""

    async def poll(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        """Send `srvr` to one member, and with `detail` the other enabled commands too.

        Never raises. An unresponsive member also yields a report.
        """
        ...

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        """Return the running configuration from the first pod that reports it."""
        ...

    async def check_synced_read(self, ensemble: Ensemble, pod: Pod, timeout: float = 5.0) -> Reply[bool]:
        """Run `sync` and read `/` through this member, which proves that it has caught up with the leader."""
        ...

    async def read_sessions(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberSessions:
        """Return the member's client sessions from `conf`, `cons` and `dump`, if those are enabled. Never raises."""
        ...

    async def read_metrics(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberDetail:
        """Return the metrics of sessions and data from `mntr` or the AdminServer, if any. Never raises."""
        ...

    def set_admin_port(self, ensemble: Ensemble, pod: Pod, port: int | None) -> bool:
        """Take the AdminServer's port from a zoo.cfg, and return whether missing counters are worth another read."""
        ...

    async def read_data_dirs(self, ensemble: Ensemble, pod: Pod) -> DataDirs:
        """Return the server's dataDir and dataLogDir, which are empty if it does not report them. Never raises."""
        ...

    async def read_storage(self, ensemble: Ensemble, pod: Pod) -> MemberStorage:
        """Inspect the data directories in the server's container, with one exec. Never raises."""
        ...

    async def search_script(self, ensemble: Ensemble, pod: Pod, path: str) -> Reply[str]:
        """Return what `core.inspection.probes` needs from a script in the server's container, with one exec."""
        ...

    async def try_paths(self, ensemble: Ensemble, pod: Pod, paths: Sequence[PeerPath]) -> PathResults:
        """Try the paths from the server's container to other voters, with at most two execs. Never raises.

        A path that failed in an earlier call stays failed while its attempts get no answer.
        """
        ...

    async def read_counters(self, ensemble: Ensemble, pod: Pod, timeout: float = 4.0) -> Reply[ServerMetrics]:
        """Read all of `mntr` or `monitor`, which takes longer than `read_metrics`. Never raises.

        A `Rejection` means that the server offers neither. Its message is a sentence that says what to enable.
        """
        ...

    async def read_connections(
        self, ensemble: Ensemble, pod: Pod, timeout: float = 4.0
    ) -> Reply[tuple[ClientConnection, ...]]:
        """List the member's connections. Only the AdminServer lists the TLS port's. Fails as `read_counters` does."""
        ...

    async def read_environment(self, ensemble: Ensemble, pod: Pod, timeout: float = 4.0) -> Reply[Mapping[str, str]]:
        """Read `envi` or `environment`. Fails as `read_counters` does."""
        ...

    async def read_reply(
        self, ensemble: Ensemble, pod: Pod, word: ReplyWord, timeout: float = 4.0
    ) -> Reply[ServerReply]:
        """Read the reply to a word, or else the AdminServer's equivalent. Fails as `read_counters` does."""
        ...

    async def read_connection_limit(self, ensemble: Ensemble, pod: Pod, timeout: float = 2.0) -> int | None:
        """Return the member's `maxClientCnxns`, which is 0 without a limit, or None if it is unknown. Never raises."""
        ...


class WriteChecker(Protocol):
    """Writes test znodes of zktui's own under the root, and reads them back through chosen members."""

    async def run_check(self, ensemble: Ensemble, pods: Sequence[Pod], timeout: float = 10.0) -> WriteCheckResult:
        """Create an ephemeral znode through each pod, and read each znode through every other pod.

        All znodes are deleted before this returns, even on failure or cancellation. `timeout` applies to each step.
        Raises nothing except a cancellation.
        """
        ...

    async def create(
        self, ensemble: Ensemble, pod: Pod, path: str, data: bytes, timeout: float = 10.0
    ) -> Reply[SyncedZnode]:
        """Create a persistent znode through this pod. After `NoResponse`, the znode may or may not exist."""
        ...

    async def read(self, ensemble: Ensemble, pod: Pod, path: str, timeout: float = 10.0) -> Reply[SyncedZnode]:
        """Run `sync` and read the znode through this pod. A `Rejection` with code 404 means that it does not exist."""
        ...

    async def delete(self, ensemble: Ensemble, pod: Pod, path: str, timeout: float = 10.0) -> Reply[bool]:
        """Delete the znode regardless of its version. The value is False if it did not exist."""
        ...


class TunnelUnavailableError(DialError):
    """The API server is unreachable, or opened no tunnel for a reason other than the state of the pod."""


class PodSideError(DialError):
    """The tunnel works, and the container runtime has reported an error at the pod's end."""

    def __init__(self, message: str) -> None:
        self.failure = PortFailure.parse(message)
        # The runtime's text for a refusal also names its sandbox and addresses.
        super().__init__(REFUSED_MESSAGE if self.failure is PortFailure.REFUSED else message)


class TunnelLostError(DialError):
    """The tunnel to the pod broke. This is no evidence about the server, which may be healthy."""


@runtime_checkable
class AckingSocket(Protocol):
    """A socket whose tunnel acknowledges sent data, which distinguishes an unresponsive server from a slow tunnel."""

    def get_ack_time(self) -> float | None:
        """Return when (`time.monotonic`) the pod's node acknowledged the first bytes, or None if it has not yet."""
        ...
