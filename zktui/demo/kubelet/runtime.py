"""The interface between the API server and the kubelet.

Every method may raise an `ApiError` (unknown pod or container, or container not started), which becomes the HTTP
response. `dial` raises `OSError` if nothing listens on the port.
"""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Protocol


@dataclass(frozen=True)
class PodLogOptions:
    """The options of `pods/log`, as in `v1.PodLogOptions`.

    `tail` is the number of final lines, or None for all. `since` is a Unix time in seconds, or None for the start.
    `timestamps` prefixes each line with an RFC3339Nano time and a space. `limit_bytes` ends the response after that
    many bytes. `previous` selects the container's last terminated run.
    """

    container: str = ""
    follow: bool = False
    tail: int | None = None
    since: float | None = None
    previous: bool = False
    timestamps: bool = False
    limit_bytes: int | None = None


class ExecStartError(Exception):
    """A command could not be started in a running container. The message is the container runtime's."""


class ExecProcess(Protocol):
    """A command that runs in a container.

    `stdout` and `stderr` are read concurrently, and end when the command exits. `wait` returns the exit code. `kill` is
    called when the client disconnects, and may be called after the exit.
    """

    @property
    def stdout(self) -> AsyncIterator[bytes]: ...

    @property
    def stderr(self) -> AsyncIterator[bytes]: ...

    async def wait(self) -> int: ...

    def kill(self) -> None: ...


class PodRuntime(Protocol):
    """The kubelet operations that the API server uses."""

    def stream_logs(self, namespace: str, pod: str, options: PodLogOptions) -> AsyncIterator[bytes]:
        """Yield the log as whole lines with their newlines. With `follow`, continue until the container exits.

        Errors that determine the response's status are raised before the first chunk.
        """
        ...

    async def exec(
        self,
        namespace: str,
        pod: str,
        container: str,
        command: list[str],
        stdin: AsyncIterator[bytes] | None = None,
    ) -> ExecProcess:
        """Start `command` (argv, without a shell) in the container. An empty name selects the pod's first container.

        `stdin` is None if the client did not request it. A missing program raises `ExecStartError`, because only a
        shell turns that into exit code 127.
        """
        ...

    async def dial(self, namespace: str, pod: str, port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Open a TCP connection to a port of the pod. Raise `OSError` on failure."""
        ...
