"""One look at one member: `srvr`, and `mntr` where it is open; by AdminServer, where clients can't be served so."""

from __future__ import annotations

import contextlib
import errno
import threading
from typing import NamedTuple

from msgspec.structs import replace

from zktui.clients.zookeeper.admin import adminserver, four_letter_tls
from zktui.clients.zookeeper.admin.four_letter import Ended, NoAnswer, ask, exchange, is_nobody, line_of
from zktui.clients.zookeeper.admin.parsers import (
    Monitor,
    ServerStatus,
    closed,
    format_excerpt,
    is_zookeeper,
    parse_mntr,
    parse_srvr,
    told_all,
)
from zktui.clients.zookeeper.connection.endpoints import QUICK_RETRIES, Approach
from zktui.clients.zookeeper.connection.predial import Ahead
from zktui.core.interfaces import Clock, DialError
from zktui.core.interfaces.zookeeper import TunnelLostError
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE, MemberReport, ServerMode

TIMEOUT = 1.5
"""Seconds that a server has for its answer, unless the caller says so."""
_MNTR_AGAIN = 300.0
"""Seconds until a server that has `mntr` closed is asked again: an upgrade or a new command line may open it."""
_HANDED_OVER = EVIDENCE_MAX_AGE / 2
"""Seconds after its question by which a report is there, without details where those would take longer: evidence that
is 2 s old is none."""
_SLOW = 0.2
"""Seconds for a connection from which on an answer may be on its way for longer than a server near by takes."""
_FAR = 1.0
"""Seconds for a connection from which on that is a part of why nothing is known."""
_ASIDE = 0.8
"""Seconds for AdminServer where `srvr` has answered: that answer grows old meanwhile."""
_KNOCK = 0.2
"""Seconds for a refusal to come back."""
_TLS_AGAIN = 30.0
"""Seconds between TLS handshakes with a server that has never answered, once the quick retries are used up."""
REFUSED = "connection refused"
NO_CLIENTS = "it leads, and serves no clients by itself (leaderServes=no)"
# Failures of a dial by which the pod was reached; after any other one can't know.
_THEIRS = frozenset({errno.ECONNREFUSED, errno.ECONNRESET})


class Look(NamedTuple):
    """A report, and whether the question came as far as the pod: when it came to none, that says nothing of them."""

    report: MemberReport
    reached: bool


class Looker:
    """Blocks; for worker threads."""

    def __init__(self, ahead: Ahead, clock: Clock) -> None:
        self._ahead = ahead
        self._clock = clock
        self._mntr_closed: dict[str, float] = {}
        self._lock = threading.Lock()

    def look(self, approach: Approach, pod: PodKey, timeout: float | None, detail: bool) -> Look:
        """A report is as old as the moment at which the question left, on a connection that stood.

        Without a `timeout` a connection is waited for as long as it is known to take; with one, the next look finds it.

        Mode SILENT: the server had the question and said nothing, or nobody listens. UNKNOWN with an empty `source`:
        the question may not have got there.
        """
        if approach.known:
            return self._look(approach, pod, timeout, detail)
        with approach.first:
            return self._look(approach, pod, timeout, detail)

    def _look(self, approach: Approach, pod: PodKey, timeout: float | None, detail: bool) -> Look:
        began, port = self._clock.now(), approach.port
        if approach.stranger:
            return Look(MemberReport(pod, began, error=approach.stranger, source="srvr"), reached=True)
        if approach.bound:  # A port-forward would be refused again; `pod_address` takes over.
            return Look(MemberReport(pod, began, ServerMode.UNREACHABLE, error=REFUSED), reached=True)
        if approach.secured:
            return self._secured(approach, pod, timeout or TIMEOUT)
        try:
            try:
                text, asked = self._ask(port, pod, timeout or TIMEOUT, patient=timeout is None)
            except _Outlived:
                text, asked = self._ask(port, pod, timeout or TIMEOUT, fresh=True)
        except DialError as error:
            theirs = error.errno in _THEIRS
            report = self._unheard(pod, began, ServerMode.UNREACHABLE if theirs else ServerMode.UNKNOWN, error)
            if (took := self._ahead.took(pod, port)) >= _FAR:
                report = replace(report, error=f"{report.error}; it takes {took:.1f} s to connect to it")
            return Look(report, reached=theirs)
        except (NoAnswer, OSError) as error:
            if not (approach.known or is_nobody(str(error))) and self._speaks_tls(approach, pod, timeout or TIMEOUT):
                return self._secured(approach, pod, timeout or TIMEOUT)
            return Look(self._unheard(pod, began, ServerMode.UNREACHABLE, error), reached=True)
        if is_zookeeper(text):
            approach.known = True
        elif not approach.known:
            approach.stranger = f"what answers on port {port} is no ZooKeeper server: {format_excerpt(text, 60)}"
            return Look(MemberReport(pod, asked, error=approach.stranger, source="srvr"), reached=True)
        report = self._report(port, pod, asked, timeout or TIMEOUT, text, detail)
        leads = self._leads(approach, pod, timeout or TIMEOUT) if report.mode is ServerMode.LOOKING else None
        approach.aloof = leads is not None
        return Look(leads or report, reached=True)

    def _leads(self, approach: Approach, pod: PodKey, timeout: float) -> MemberReport | None:
        """With `leaderServes=no` a leader tells clients that it does not serve. AdminServer tells that it leads."""
        try:
            report = self._by_admin(approach, pod, min(timeout, _ASIDE), patient=False)
        except adminserver.Mute:
            return None
        return replace(report, note=NO_CLIENTS) if report.mode is ServerMode.LEADER else None

    def _speaks_tls(self, approach: Approach, pod: PodKey, timeout: float) -> bool:
        """Tried where nobody has answered yet: to a word without TLS such a port says nothing."""
        if self._clock.now() < approach.tls_due:
            return False
        try:
            self._by_tls(approach, pod, timeout)
        except four_letter_tls.CertificateWanted:
            approach.certificates = True
        except NoAnswer:
            pass  # The handshake succeeded, and only the reply is late.
        except (four_letter_tls.NoTls, OSError):
            approach.tls_failures += 1
            if approach.tls_failures > QUICK_RETRIES:
                approach.tls_due = self._clock.now() + _TLS_AGAIN
            return False
        approach.secured = True
        return True

    def _by_tls(self, approach: Approach, pod: PodKey, timeout: float) -> MemberReport:
        """Raises as `secured.exchange` does."""
        sock = self._ahead.dial(pod, approach.port, timeout)
        asked = self._clock.now()
        return self.told(pod, asked, four_letter_tls.exchange(sock, "srvr", timeout))

    def told(self, pod: PodKey, asked: float, text: str) -> MemberReport:
        """What a server has answered to `srvr`, by whatever way."""
        return self._made(pod, asked, parse_srvr(text), "srvr")

    def ask_admin_server(self, approach: Approach, pod: PodKey, timeout: float) -> MemberReport:
        """Return the status of a server whose client port refuses connections. Raises Mute.

        The server may still be starting, so a failure does not mark AdminServer as absent.
        """
        trial = Approach(approach.port, approach.admin, approach.admin_told)
        if not (approach.admin_told or approach.secured):
            # With hostNetwork, the AdminServer on this port can be another server's.
            reply, _ = adminserver.ask(self._ahead, self._clock, pod, trial, "configuration", timeout)
            if (port := adminserver.parse_client_port(reply)) not in (None, approach.port):
                raise adminserver.Mute(f"its client port is {port}")
        report = self._by_admin(trial, pod, timeout)
        if report.mode is ServerMode.UNKNOWN:
            raise adminserver.Mute(report.error)
        approach.admin_told = True
        return report

    def _secured(self, approach: Approach, pod: PodKey, timeout: float) -> Look:
        look = self._ask_tls_only(approach, pod, timeout)
        return look._replace(report=replace(look.report, tls_only=True))

    def _ask_tls_only(self, approach: Approach, pod: PodKey, timeout: float) -> Look:
        began = self._clock.now()
        try:
            report = self._by_admin(approach, pod, timeout)
            approach.known = True
            return Look(replace(report, note=approach.only_tls), reached=True)
        except adminserver.Mute as mute:
            why = f"{approach.only_tls}, and {adminserver.SOURCE} does not tell: {mute}"
        try:
            if approach.certificates:
                self._knock(approach, pod)
            else:
                return Look(replace(self._by_tls(approach, pod, timeout), note=approach.only_tls), reached=True)
        except four_letter_tls.CertificateWanted:
            approach.certificates = True
        except four_letter_tls.NoTls as error:
            return Look(self._unheard(pod, began, ServerMode.UNREACHABLE, error), reached=True)
        except (NoAnswer, OSError) as error:
            theirs = not isinstance(error, DialError) or error.errno in _THEIRS or is_nobody(str(error))
            return Look(
                self._unheard(pod, began, ServerMode.UNREACHABLE if theirs else ServerMode.UNKNOWN, error),
                reached=theirs,
            )
        return Look(
            MemberReport(pod, began, error=why, source="srvr", duration=self._clock.now() - began), reached=True
        )

    def _knock(self, approach: Approach, pod: PodKey) -> None:
        """Whether anybody listens where we have no certificate. Raises OSError where nobody does."""
        with self._ahead.dial(pod, approach.port, TIMEOUT) as sock:
            sock.settimeout(_KNOCK)
            with contextlib.suppress(TimeoutError):
                sock.recv(1)

    def _by_admin(self, approach: Approach, pod: PodKey, timeout: float, *, patient: bool = True) -> MemberReport:
        """Raises Mute."""
        told, asked = adminserver.ask(self._ahead, self._clock, pod, approach, "server_stats", timeout, patient=patient)
        return self._made(pod, asked, adminserver.parse_stats(told), adminserver.SOURCE)

    def _ask(
        self, port: int, pod: PodKey, timeout: float, *, patient: bool = False, fresh: bool = False
    ) -> tuple[str, float]:
        """The answer to `srvr`, and when that was asked."""
        taken = self._ahead.take(pod, port, timeout, patient=patient, fresh=fresh)
        asked = self._clock.now()
        # Only a way that is known to be slow gets more: waiting for this one lets the others' answers grow old.
        latest = EVIDENCE_MAX_AGE if self._ahead.took(pod, port) >= _SLOW else timeout
        try:
            return exchange(taken.sock, "srvr", timeout, latest=latest), asked
        except (Ended, TunnelLostError) as ended:
            if taken.kept:
                raise _Outlived from ended
            raise

    def _unheard(self, pod: PodKey, began: float, mode: ServerMode, error: Exception) -> MemberReport:
        return MemberReport(pod, began, mode, error=line_of(error), duration=self._clock.now() - began)

    def _report(self, port: int, pod: PodKey, asked: float, timeout: float, text: str, detail: bool) -> MemberReport:
        status = parse_srvr(text)
        report = self._made(pod, asked, status, "srvr")
        shut = bool(closed(text))
        if not (detail or shut) or status.mode is ServerMode.LOOKING:
            return report
        if not shut and self._ahead.expected(pod, port) + 2 * report.duration > _HANDED_OVER:
            return report
        monitor = self._mntr(port, pod, asked + timeout - self._clock.now())
        if monitor is not None and shut:
            return replace(report, mode=monitor.mode, version=monitor.version, detail=monitor.detail, source="mntr")
        return replace(report, detail=monitor.detail) if monitor is not None else report

    def _made(self, pod: PodKey, asked: float, status: ServerStatus, source: str) -> MemberReport:
        return MemberReport(
            pod,
            asked,
            status.mode,
            status.zxid,
            status.version,
            status.connections,
            status.latency,
            status.outstanding,
            status.znodes,
            source=source,
            error=status.error,
            duration=self._clock.now() - asked,
        )

    def _mntr(self, port: int, pod: PodKey, timeout: float) -> Monitor | None:
        now = self._clock.now()
        if self._mntr_closed.get(pod.uid, 0.0) > now or timeout <= 0:
            return None
        try:
            text = ask(self._ahead, pod, port, "mntr", timeout, told_all)
        except (NoAnswer, OSError):
            return None  # srvr has answered: the report stands without it
        if closed(text):
            self._remember_closed(pod.uid, now)
            return None
        return parse_mntr(text)

    def _remember_closed(self, uid: str, now: float) -> None:
        with self._lock:
            self._mntr_closed = {u: until for u, until in self._mntr_closed.items() if until > now}
            self._mntr_closed[uid] = now + _MNTR_AGAIN


class _Outlived(Exception):
    """A connection that was kept had lost its server: the one that runs now is to be asked."""
