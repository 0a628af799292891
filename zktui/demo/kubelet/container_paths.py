"""Rewrites a server's replies so that they show its data directories as the container sees them.

The demo's servers run on the host's file system, so `conf` and the AdminServer would otherwise show paths that do not
exist in the pod.
"""

import asyncio
import re
from collections.abc import Iterable
from typing import SupportsIndex

from zktui.demo.kubelet.container import RunningContainer
from zktui.demo.storage.unstructured import get_list


class _TranslatingReader(asyncio.StreamReader):
    """Rewrites paths that end in `version-2`, padding them with spaces to preserve the HTTP Content-Length."""

    def __init__(self, container: RunningContainer) -> None:
        super().__init__()
        self._container = container

    def feed_data(self, data: Iterable[SupportsIndex]) -> None:
        chunk = bytes(data)
        if b"/version-2" in chunk:
            spec = self._container.spec
            files = self._container.files
            mounts = [entry["mountPath"] for entry in get_list(spec, "volumeMounts")]
            for mount in ("/", *mounts):
                chunk = _replace_prefix(chunk, bytes(files.to_host_path(spec, mount)), mount.rstrip("/").encode())
        super().feed_data(chunk)


def _replace_prefix(chunk: bytes, on_host: bytes, in_container: bytes) -> bytes:
    pattern = re.escape(on_host) + rb'((?:/[^\s"/]+)*/version-2"?)'
    return re.sub(pattern, lambda match: (in_container + match[1]).ljust(len(match[0])), chunk)


async def open_connection(container: RunningContainer, port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connect to a port of the container, as `asyncio.open_connection` does. Raises OSError."""
    loop = asyncio.get_running_loop()
    reader = _TranslatingReader(container)
    transport, protocol = await loop.create_connection(lambda: asyncio.StreamReaderProtocol(reader), container.ip, port)
    return reader, asyncio.StreamWriter(transport, protocol, reader, loop)
