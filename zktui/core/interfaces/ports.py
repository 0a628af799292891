"""The protocol for learning about a member's port without speaking ZooKeeper's protocol."""

from typing import Protocol

from msgspec import Struct

from zktui.core.inspection.x509 import Certificate
from zktui.core.kube.objects import PodKey


class Handshake(Struct, frozen=True):
    """The result of a TLS handshake, which has either a certificate or an error."""

    port: int
    certificate: Certificate | None = None
    error: str | None = None


class PortInspector(Protocol):
    """Its methods take a few seconds at most, and never raise."""

    async def read_certificate(self, pod: PodKey, port: int | None) -> Handshake:
        """Read the certificate that the port serves. Without a `port`, use the one on which the member is polled."""
        ...

    async def is_refused(self, pod: PodKey, port: int) -> bool:
        """Return whether it is certain that nothing listens on the port. This sends no data."""
        ...
