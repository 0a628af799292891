"""Check the quorum certificates of an ensemble before one of its members is restarted.

With `sslQuorum`, open connections outlive the certificate. The ensemble then looks healthy, but a restarted member
cannot rejoin and no election can succeed. A self-signed certificate is the exception: it is trusted only by being in
the peers' trust stores, and Java does not check the dates of a certificate there.
"""

import asyncio
import re
from collections.abc import AsyncGenerator, Collection, Iterator, Mapping, Sequence
from contextlib import aclosing, suppress
from datetime import UTC, datetime
from typing import cast

from zktui.core.interfaces import LogBatch, LogRange, LogSource, PodExecutor
from zktui.core.kube.objects import Container, Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.snapshot.keystore import CertificateExpiry, KeyStoreReader, KeyStoreReadError
from zktui.util.text import format_age, group_names

EXPIRED_CODE = "expired-certificate"
"""The only `--acknowledge` code that accepts an expired certificate."""
EXPIRING_CODE = "expiring-certificate"
SELF_SIGNED_CODE = "expired-self-signed-certificate"
UNKNOWN_CODE = "certificate-unknown"

WARN_BEFORE_SECONDS = 7 * 24 * 3600.0
TIMEOUT = 15.0
"""The time limit in seconds for the commands in all members together."""
STRAGGLER_TIMEOUT = 1.0
"""The seconds to wait for the other members after one has reported that it does not use `sslQuorum`."""
LOG_TIMEOUT = 2.0
STARTUP_LINES = 500
STARTUP_SECONDS = 30.0
"""A start script may still write a file this long after the container has started."""

_TLS_LOG_PATTERN = re.compile(r"Using (TLS encrypted|insecure \(non-TLS\)) quorum communication")
_TLS_SETTING_PATTERN = re.compile(r"(ssl_?quorum|tls_quorum_enable)\s*[=:]\s*[\"']?(true|yes)", re.IGNORECASE)
_TLS_MOUNT_PATTERN = re.compile(r"tls|ssl|cert|keystore|jks", re.IGNORECASE)


async def check_certificates(
    executor: PodExecutor,
    logs: LogSource | None,
    ensemble: Ensemble,
    pods: Sequence[Pod],
    timestamp: float,
    acknowledged: Collection[str] = (),
) -> tuple[Finding, ...]:
    """Return the findings about the quorum certificates of all `pods`, as of `timestamp` (seconds since the epoch).

    An ensemble that shows no sign of `sslQuorum` has none. This raises nothing and changes nothing. It can take longer
    than evidence about members stays fresh, so never call it between reading that evidence and acting on it.
    """
    members = [
        _MemberTls(executor, pod, ensemble.get_owner_group(pod).container) for pod in pods if not pod.is_terminating
    ]
    await _read_all(members)

    tls_flags = [member.uses_tls for member in members if member.uses_tls is not None]
    uses_tls = any(tls_flags) if tls_flags else await _has_sign_of_tls(logs, members)
    if not uses_tls:
        return ()

    name = f"{ensemble.namespace}/{ensemble.name}"
    tls_members = [member for member in members if member.uses_tls is not False]
    return tuple(_evaluate(name, tls_members, timestamp, acknowledged))


class _MemberTls:
    """The TLS state of one member, filled in step by step so that a timeout loses only the remaining steps."""

    def __init__(self, executor: PodExecutor, pod: Pod, container: str) -> None:
        self._reader = KeyStoreReader(executor, pod, container)
        self.pod = pod
        self.container = container
        self.uses_tls: bool | None = None
        self.expiry: CertificateExpiry | None = None
        self.read_error = "the container did not respond in time"

    async def read(self) -> None:
        if self.pod.phase != "Running":
            self.read_error = f"the pod is {self.pod.status}"
            return
        try:
            settings = await self._reader.read_settings()
            self.uses_tls = settings is not None
            if settings is not None:
                self.expiry = await self._reader.read_expiry(settings)
        except KeyStoreReadError as error:
            self.read_error = str(error)

    @property
    def spec(self) -> Container:
        return next(
            (container for container in self.pod.spec.containers if container.name == self.container),
            Container(self.container),
        )

    def unknown_reason(self) -> str:
        """Return why the certificate that the server uses is unknown, or "" if it is the one that was read."""
        if self.expiry is None:
            return self.read_error
        loaded_by = compute_load_deadline(self.pod, self.spec)
        if self.expiry.modified is None or loaded_by is None:
            return f"{self.expiry.path} is valid, but may be newer than the running server"
        if self.expiry.modified > loaded_by:
            return f"{self.expiry.path} is valid, but newer than the running server, which may still use an expired one"
        return ""


def compute_load_deadline(pod: Pod, container: Container) -> float | None:
    """Return the time by which the server had read its files, or None if its start is unknown."""
    started = pod.get_start_time(container.name)
    if started is None:
        return None
    deadline = started + STARTUP_SECONDS
    if container.readiness and pod.ready and pod.ready_since is not None:
        return min(deadline, max(started, pod.ready_since))
    return deadline


async def _read_all(members: Sequence[_MemberTls]) -> None:
    """Read all members at once. An unresponsive member hardly delays an ensemble without `sslQuorum`."""
    with suppress(TimeoutError):
        async with asyncio.timeout(TIMEOUT), asyncio.TaskGroup() as group:
            pending = {group.create_task(member.read()) for member in members}

            # Wait for the first member that can tell whether it uses TLS, and briefly for the others.
            while pending and all(member.uses_tls is None for member in members):
                _, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
            if pending:
                await asyncio.wait(pending, timeout=STRAGGLER_TIMEOUT)

            if not any(member.uses_tls for member in members):
                for task in pending:
                    task.cancel()


async def _has_sign_of_tls(logs: LogSource | None, members: Sequence[_MemberTls]) -> bool:
    """Return whether quorum TLS appears to be enabled, without using exec.

    The server's log line decides. If that line was rotated away, the pod's spec does.
    """
    running = [member for member in members if member.pod.phase == "Running"]
    if logs is not None and running:
        newest = max(running, key=lambda member: (member.pod.ready, member.pod.get_start_time(member.container) or 0.0))
        if (logged := await _read_logged_mode(logs, newest)) is not None:
            return logged
    return any(_has_tls_in_spec(member) for member in members)


def _has_tls_in_spec(member: _MemberTls) -> bool:
    settings = (*member.spec.command, *(f"{name}={value}" for name, value in member.spec.env))
    mounts = (f"{name} {path}" for name, path in member.pod.spec.get_mounts(member.container))
    return any(map(_TLS_SETTING_PATTERN.search, settings)) or any(map(_TLS_MOUNT_PATTERN.search, mounts))


async def _read_logged_mode(logs: LogSource, member: _MemberTls) -> bool | None:
    """Return whether the start of the log announces quorum TLS, or None if it has no such line."""
    remaining = STARTUP_LINES
    stream = cast("AsyncGenerator[LogBatch]", logs.read(member.pod.key, member.container, LogRange()))
    with suppress(TimeoutError):
        async with asyncio.timeout(LOG_TIMEOUT), aclosing(stream):
            async for batch in stream:
                for line in batch.lines[:remaining]:
                    if match := _TLS_LOG_PATTERN.search(line.text):
                        return match[1] == "TLS encrypted"
                remaining -= len(batch.lines)
                if remaining <= 0:
                    break
    return None


def _evaluate(
    name: str, members: Sequence[_MemberTls], timestamp: float, acknowledged: Collection[str]
) -> Iterator[Finding]:
    expiries = {member.pod.name: member.expiry for member in members if member.expiry is not None}
    lapsed = {pod: expiry for pod, expiry in expiries.items() if expiry.not_after < timestamp}
    expired = {pod: expiry for pod, expiry in lapsed.items() if not expiry.is_self_signed}
    self_signed = {pod: expiry for pod, expiry in lapsed.items() if expiry.is_self_signed}
    expiring = {
        pod: expiry
        for pod, expiry in expiries.items()
        if 0 <= expiry.not_after - timestamp < WARN_BEFORE_SECONDS and not expiry.is_self_signed
    }

    if expired:
        text = (
            f"{name}: the quorum certificate expired on {_format_dates(expired)}. "
            "A restarted member cannot rejoin, and an election can stop the whole ensemble"
        )
        if EXPIRED_CODE in acknowledged:
            yield Finding(FindingLevel.WARN, text, "renew the certificate", EXPIRED_CODE, needs_acknowledgment=True)
        else:
            remedy = f"renew the certificate; or --acknowledge {EXPIRED_CODE}"
            yield Finding.to_acknowledge(FindingLevel.STOP, text, remedy, EXPIRED_CODE)

    if self_signed:
        text = (
            f"{name}: the self-signed quorum certificate expired on {_format_dates(self_signed)}. "
            "Members still accept it, because Java does not check the dates of a certificate in the trust store"
        )
        yield Finding(FindingLevel.WARN, text, "renew the certificate", SELF_SIGNED_CODE)

    if expiring:
        remaining = format_age(min(expiry.not_after for expiry in expiring.values()) - timestamp)
        text = (
            f"{name}: the quorum certificate expires in {remaining}, on {_format_dates(expiring)}. "
            "After that, a restarted member cannot rejoin"
        )
        yield Finding(FindingLevel.WARN, text, "renew the certificate", EXPIRING_CODE)

    reasons: dict[str, str] = {}
    for member in members:
        if member.pod.name not in lapsed and (reason := member.unknown_reason()):
            reasons[member.pod.name] = reason
    if reasons:
        uses = "uses" if any(member.uses_tls for member in members) else "appears to use"
        text = f"{name} {uses} quorum TLS, and the certificate's expiry date is unknown: {group_names(reasons)}"
        remedy = "check the expiry date; a member with an expired certificate cannot rejoin"
        yield Finding(FindingLevel.WARN, text, remedy, UNKNOWN_CODE)


def _format_dates(expiries: Mapping[str, CertificateExpiry]) -> str:
    texts: dict[str, str] = {}
    for pod, expiry in sorted(expiries.items(), key=lambda item: item[1].not_after):
        date = datetime.fromtimestamp(expiry.not_after, UTC)
        texts[pod] = f"{date:%Y-%m-%d %H:%M:%S} UTC in {expiry.path}"
    return group_names(texts)
