"""Reads the certificates of an ensemble's TLS client ports. A server logs each handshake, so they are rare."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from msgspec import Struct

from zktui.core.discovery.client_services import get_listen_ports
from zktui.core.health.access import CertificateReading, CertificateState, get_warning_time
from zktui.core.interfaces import Clock
from zktui.core.interfaces.ports import PortInspector
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import Ensemble, Member, ServerMode

EXPIRED_INTERVAL = 60.0
EXPIRING_INTERVAL = 600.0
"""The seconds between two handshakes while a certificate is a problem. A server can reload it without a restart."""
RETRY_DELAYS = (10.0, 60.0, 600.0, 3600.0)
"""The seconds after each failed handshake in a row. The last one repeats."""


class TlsPort(Struct, frozen=True):
    """The TLS client port of one start of a server."""

    pod: PodKey
    started_at: float | None
    number: int | None
    """None if it is the port on which the member is polled."""


def list_tls_ports(ensemble: Ensemble, members: Iterable[Member], undeclared: int | None) -> dict[TlsPort, Member]:
    """Return the members that have a TLS client port. `undeclared` is the port of those whose manifest shows none."""
    ports: dict[TlsPort, Member] = {}
    for member in members:
        pod = member.pod
        declared = get_listen_ports(ensemble, pod).secure
        number = None if member.report.tls_only and declared is None else declared or undeclared
        if (number is not None or member.report.tls_only) and not pod.is_terminating:
            started_at = pod.get_start_time(ensemble.get_owner_group(pod).container)
            ports[TlsPort(pod.key, started_at, number)] = member
    return ports


def _has_opened_ports(member: Member) -> bool:
    is_hidden = member.role is ServerMode.UNKNOWN and member.report.tls_only
    return member.role.is_serving or member.role is ServerMode.LOOKING or (is_hidden and member.pod.ready)


@dataclass
class _Schedule:
    reading: CertificateReading | None = None
    due: float = 0.0
    """In epoch seconds, as a certificate's dates are."""
    failures: int = 0


class CertificateTracker:
    """Remembers one ensemble's certificates for as long as their containers run."""

    def __init__(self, inspector: PortInspector, clock: Clock) -> None:
        self._inspector = inspector
        self._clock = clock
        self._schedules: dict[TlsPort, _Schedule] = {}

    @property
    def readings(self) -> dict[str, CertificateReading]:
        schedules = self._schedules.items()
        return {port.pod.name: schedule.reading for port, schedule in schedules if schedule.reading is not None}

    def follow(self, ports: Mapping[TlsPort, Member]) -> list[TlsPort]:
        """Forget all other ports, and return those that are due for a handshake."""
        self._schedules = {port: self._schedules.get(port) or _Schedule() for port in ports}
        now = self._clock.timestamp()
        return [
            port for port, member in ports.items() if now >= self._schedules[port].due and _has_opened_ports(member)
        ]

    async def read(self, ports: Sequence[TlsPort]) -> None:
        """The results appear together, so that a problem does not name one member after the other."""
        timestamp = self._clock.timestamp()
        handshakes = await asyncio.gather(*(self._inspector.read_certificate(port.pod, port.number) for port in ports))
        for port, handshake in zip(ports, handshakes, strict=True):
            if port in self._schedules:
                _record(self._schedules[port], CertificateReading(handshake, timestamp))


def _record(schedule: _Schedule, reading: CertificateReading) -> None:
    certificate = reading.handshake.certificate
    if certificate is None:
        schedule.reading = schedule.reading or reading
        schedule.due = reading.timestamp + RETRY_DELAYS[min(schedule.failures, len(RETRY_DELAYS) - 1)]
        schedule.failures += 1
        return

    schedule.reading = reading
    schedule.failures = 0
    if reading.state is CertificateState.EXPIRED:
        schedule.due = reading.timestamp + EXPIRED_INTERVAL
    elif reading.state is CertificateState.EXPIRING:
        schedule.due = min(reading.timestamp + EXPIRING_INTERVAL, certificate.not_after + 1)
    else:
        schedule.due = get_warning_time(certificate) + 1


async def read_certificates(
    inspector: PortInspector, clock: Clock, ensemble: Ensemble, members: Iterable[Member], undeclared: int | None
) -> dict[str, CertificateReading]:
    """Read once, for a command. The result is by pod name."""
    tracker = CertificateTracker(inspector, clock)
    await tracker.read(tracker.follow(list_tls_ports(ensemble, members, undeclared)))
    return tracker.readings
