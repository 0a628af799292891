"""ZooKeeper's servers: the way to a pod's port, and questions to members.

What a connection can tell of the way that it takes, beside what the server at its end says.
"""

from __future__ import annotations

import socket
from collections.abc import Mapping, Sequence
from typing import Protocol, runtime_checkable

from zktui.core.interfaces.replies import Reply
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.types import DataDirs, Ensemble, EnsembleConfig, MemberReport, MemberSessions
from zktui.core.zookeeper.write_check import Found, Round


class DialError(OSError):
    """A pod's port can't be reached; the message says why in one line."""

    status = 0
    """The HTTP status with which the API server refused; 0 when it did not."""


class Dialer(Protocol):
    """The way to a pod's port. Called from worker threads: it blocks."""

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        """A connected blocking stream socket to the port. The caller closes it. Raises DialError within `timeout` s."""
        ...


class Members(Protocol):
    """Questions to ZooKeeper servers, by way of a Dialer."""

    async def poll(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True) -> MemberReport:
        """Ask one member `srvr` (and for `detail` what else is open). Silence is a report too: never raises."""
        ...

    async def config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        """The running configuration, from the first of the pods that shows it."""
        ...

    async def synced_read(self, ensemble: Ensemble, pod: Pod, timeout: float = 5.0) -> Reply[bool]:
        """`sync` and a read of `/` through this very member: proof that it has caught up with its leader."""
        ...

    async def sessions(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> MemberSessions:
        """What `conf`, `cons` and `dump` tell of its clients' sessions, as far as they are open. Never raises."""
        ...

    async def data_dirs(self, ensemble: Ensemble, pod: Pod) -> DataDirs:
        """Return the server's dataDir and dataLogDir, which are empty if it does not report them. Never raises."""
        ...

    async def clients(self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5) -> Mapping[str, str]:
        """Addresses of one member's clients by their sessions (0x…); empty where it tells nobody. Never raises."""
        ...


class Words(Protocol):
    async def word(self, ensemble: Ensemble, pod: Pod, word: str, timeout: float = 4.0) -> Reply[str]:
        """One member's reply to a four-letter word. Refused (code 403) where the server has it closed."""
        ...


class Rounds(Protocol):
    """Writes of zktui's own, each to a new znode of its own in the root, and reads of them through chosen members."""

    async def play(self, ensemble: Ensemble, pods: Sequence[Pod], timeout: float = 10.0) -> Round:
        """An ephemeral znode through each of the pods, and each of those read through every other pod.

        Everything is deleted before this returns, also when it fails or is cancelled. `timeout` is for each step.
        Never raises, save that it can be cancelled.
        """
        ...

    async def create(self, ensemble: Ensemble, pod: Pod, path: str, data: bytes, timeout: float = 10.0) -> Reply[Found]:
        """A lasting znode, through this pod. Unanswered: it may be there."""
        ...

    async def find(self, ensemble: Ensemble, pod: Pod, path: str, timeout: float = 10.0) -> Reply[Found]:
        """A `sync`, then the znode, through this pod. Refused with code 404: it does not exist."""
        ...

    async def remove(self, ensemble: Ensemble, pod: Pod, path: str, timeout: float = 10.0) -> Reply[bool]:
        """Delete it, whatever its version. False: it did not exist."""
        ...


class WayLost(DialError):
    """The connection broke between here and the pod: its server has said nothing, and may be well."""


@runtime_checkable
class Holding(Protocol):
    """A Dialer that knows what it has dialled: servers count these connections as they count their clients'."""

    def held(self, pod: PodKey, port: int) -> int:
        """How many connections to that port its server still counts."""
        ...


@runtime_checkable
class Confirming(Protocol):
    """A socket whose way confirms what was sent. So a server that is silent is told from a way that is slow."""

    def confirmed(self) -> float | None:
        """When (`time.monotonic`) the pod's node confirmed that the first bytes had come; None while it has not."""
        ...
