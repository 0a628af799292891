"""What was read about the way from clients to an ensemble's members."""

import enum
from collections.abc import Mapping

from msgspec import Struct

from zktui.core.inspection.x509 import Certificate
from zktui.core.interfaces.ports import Handshake
from zktui.core.kube.services import Service, ServicePort

_DAY = 86400.0
MIN_WARNED_LIFETIME = 30 * _DAY
"""A certificate with a shorter life is renewed automatically, and often only just before it expires."""
MAX_WARNING_PERIOD = 14 * _DAY
WARNED_SHARE = 0.1


class CertificateState(enum.Enum):
    VALID = enum.auto()
    EXPIRING = enum.auto()
    EXPIRED = enum.auto()


def get_warning_time(certificate: Certificate) -> float:
    """Return from when the certificate is a problem. That is its expiry, unless it deserves a warning ahead."""
    lifetime = certificate.not_after - certificate.not_before
    if lifetime <= MIN_WARNED_LIFETIME:
        return certificate.not_after
    return certificate.not_after - min(WARNED_SHARE * lifetime, MAX_WARNING_PERIOD)


class CertificateReading(Struct, frozen=True):
    """What a member's TLS client port served at one time."""

    handshake: Handshake
    timestamp: float

    @property
    def state(self) -> CertificateState | None:
        """The state at the time of the handshake, because the server may have loaded another certificate since."""
        certificate = self.handshake.certificate
        if certificate is None:
            return None
        if self.timestamp > certificate.not_after:
            return CertificateState.EXPIRED
        if self.timestamp > get_warning_time(certificate):
            return CertificateState.EXPIRING
        return CertificateState.VALID


class ClientRoute(Struct, frozen=True):
    """A Service that leads to a client port of at least one member."""

    service: Service
    has_other_pods: bool = False
    """Whether it is known to select pods outside the ensemble too."""


class BrokenService(Struct, frozen=True):
    """A Service that is meant for the ensemble's clients, and leads to no member's client port."""

    service: Service
    wrong_port: ServicePort | None = None
    """The port whose target is wrong, or None if the Service selects no pod."""


class ClientServices(Struct, frozen=True, kw_only=True):
    """The Services for an ensemble's clients. It is empty if they could not be read."""

    routes: tuple[ClientRoute, ...] = ()
    broken: tuple[BrokenService, ...] = ()
    """Empty if there is a route."""
    tls_port: int | None = None
    """The port to which a Service sends TLS clients. A pod need not declare it."""


class ClientAccess(Struct, frozen=True, kw_only=True):
    is_read: bool = False
    services: ClientServices = ClientServices()
    certificates: Mapping[str, CertificateReading] = {}
    """By pod name, for the current start of each server that has a TLS client port."""
    down_at: Mapping[str, float] = {}
    """By pod UID, when (monotonic) a member was last seen not to serve."""
