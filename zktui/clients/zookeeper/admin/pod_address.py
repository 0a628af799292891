"""Fallbacks for a server that listens on its pod's address only (`clientPortAddress`).

A port-forward dials localhost inside the pod, so such a server refuses it exactly as a crashed one does. The server is
then asked through AdminServer, or by a command in its container that connects to the pod's IP. Where neither works and
the server may well be running, its state is unknown.
"""

from __future__ import annotations

import ipaddress
import math
import time
from functools import partial

from msgspec.structs import replace

from zktui.clients.zookeeper.admin import adminserver
from zktui.clients.zookeeper.admin.four_letter import NoAnswer, is_nobody
from zktui.clients.zookeeper.admin.member_poll import REFUSED, TIMEOUT, Look, Looker
from zktui.clients.zookeeper.admin.parsers import format_excerpt, is_zookeeper
from zktui.clients.zookeeper.admin.via_exec import Inside
from zktui.clients.zookeeper.connection.endpoints import Approach, Approaches
from zktui.core.interfaces import Clock, PodExecutor, Rejection, Success, failure_reason
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, MemberReport, ServerMode
from zktui.util.concurrency import DaemonThreadPool

_BASH = (
    'LC_ALL=C; exec 3<>"/dev/tcp/$1/$2" || exit 1; printf %s "$3" >&3; '
    'IFS= read -r -d "" -t "$4" reply <&3; printf %s "$reply"'
)
"""Sends one four-letter word. `read -t` ends the command even if the server hangs."""
_EXEC_OVERHEAD = 2.0
"""Seconds that an exec may take beyond the wait for the server's reply."""
_RETRY_DOWN = 2.0
"""Seconds until a server is asked by exec again after it was found down."""
_RETRY_UNAVAILABLE = 15.0
"""Seconds until exec is tried again where it is forbidden or the container lacks the tools."""


class Inconclusive(Exception):
    """A fallback did not show whether the server is up. The message is the cause, in one line."""

    def __init__(self, cause: str, retry_after: float = 0.0) -> None:
        super().__init__(cause)
        self.retry_after = retry_after


class PodAddressFallback:
    """Decides whether a refused port-forward means that a server is down. Not thread-safe."""

    def __init__(
        self,
        looker: Looker,
        clock: Clock,
        threads: DaemonThreadPool,
        approaches: Approaches,
        executor: PodExecutor | None,
        inside: Inside | None,
    ) -> None:
        """Every command that `executor` is given opens one connection to the member's client port."""
        self._looker = looker
        self._clock = clock
        self._threads = threads
        self._approaches = approaches
        self._executor = executor
        self._inside = inside

    async def recheck(self, ensemble: Ensemble, pod: Pod, look: Look, timeout: float | None = None) -> Look:
        """Return `look`, unless its port-forward was refused and the server may be listening on another address."""
        approach = self._approaches.to(ensemble, pod)
        if not _is_refused(look):
            approach.on_localhost |= bool(look.report.source) and look.report.source != adminserver.SOURCE
            return look
        if approach.on_localhost or not pod.ip or pod.get_start_time(ensemble.container) is None:
            return look
        if not (pod.ready or approach.is_bound_by_config) and self._approaches.has_peer_on_localhost(ensemble):
            return look  # An ordinary member that is still starting is not worth an exec.
        try:
            report = await self._read_status(ensemble, pod, approach, timeout or TIMEOUT)
        except NoAnswer as error:
            return Look(replace(look.report, error=str(error)), reached=True)
        except Inconclusive as error:
            return self._judge_without_reply(ensemble, pod, approach, look, str(error))
        if not approach.bound:
            # The server may simply have finished starting since the port-forward was refused.
            again = await self._threads.run(partial(self._looker.look, approach, pod.key, timeout, False))
            if not _is_refused(again):
                return again if again.report.source else Look(report, reached=True)
            approach.bound = approach.known = True
        return Look(replace(report, note=approach.bound_note, tls_only=approach.secured), reached=True)

    async def is_bound(self, ensemble: Ensemble, pod: Pod) -> bool:
        """Return whether a server that has just refused a port-forward answers through a fallback."""
        refused = MemberReport(pod.key, self._clock.now(), ServerMode.UNREACHABLE, error=REFUSED)
        await self.recheck(ensemble, pod, Look(refused, reached=True))
        return self._approaches.to(ensemble, pod).bound

    async def ask(self, ensemble: Ensemble, pod: Pod, word: str, timeout: float) -> Success[str]:
        """Send a four-letter word to the pod's IP from inside its container.

        Raises NoAnswer if the server is down or hangs, and Inconclusive if the word could not be sent.
        """
        approach = self._approaches.to(ensemble, pod)
        if approach.exec_failure is not None and time.monotonic() < approach.exec_due:
            raise approach.exec_failure.with_traceback(None)
        try:
            return await self._run_client(ensemble, pod, approach, word, math.ceil(timeout))
        except (NoAnswer, Inconclusive) as error:
            pause = error.retry_after if isinstance(error, Inconclusive) else _RETRY_DOWN
            approach.exec_failure, approach.exec_due = error, time.monotonic() + pause
            raise

    async def _read_status(self, ensemble: Ensemble, pod: Pod, approach: Approach, timeout: float) -> MemberReport:
        """Ask AdminServer, then the server itself. Raises as `ask` does."""
        try:
            return await self._threads.run(partial(self._looker.ask_admin_server, approach, pod.key, timeout))
        except adminserver.Mute as error:
            if approach.admin_told and is_nobody(str(error)):
                raise NoAnswer(REFUSED) from error  # Both ports have closed, so the process has exited.
            admin_cause = f"{adminserver.SOURCE}: {'disabled' if approach.admin is None else error}"
        try:
            reply = await self._ask_srvr(ensemble, pod, approach, timeout)
        except Inconclusive as error:
            raise Inconclusive(f"{admin_cause}; exec: {error}") from error
        return self._looker.told(pod.key, reply.at, reply.value)

    async def _ask_srvr(self, ensemble: Ensemble, pod: Pod, approach: Approach, timeout: float) -> Success[str]:
        if not approach.secured:
            reply = await self.ask(ensemble, pod, "srvr", timeout)
            if not is_zookeeper(reply.value):
                raise Inconclusive(f"the reply is not ZooKeeper's: {format_excerpt(reply.value, 60)}")
            return reply
        over_tls = await self._inside.ask(ensemble, pod, approach, timeout, pod.ip) if self._inside else None
        if over_tls is None:
            raise Inconclusive("no reply through openssl")
        return Success(*over_tls)

    async def _run_client(self, ensemble: Ensemble, pod: Pod, approach: Approach, word: str, wait: int) -> Success[str]:
        """Use bash, else nc, whichever the container has. Raises as `ask` does."""
        address = _parse_ip(pod.ip)
        if self._executor is None or address is None or not word.isalpha():
            raise Inconclusive("not available")
        commands = {
            "bash": ("bash", "-c", _BASH, "zktui", address, str(approach.port), word, str(wait)),
            "nc": ("sh", "-c", f"printf {word} | nc -w {wait} {address} {approach.port}"),
        }
        for tool in sorted(commands, key=lambda name: name != approach.exec_tool):
            sent_at = self._clock.now()
            reply = await self._executor.run(pod.key, ensemble.container, commands[tool], timeout=wait + _EXEC_OVERHEAD)
            if isinstance(reply, Rejection) and reply.is_forbidden:
                raise Inconclusive(format_excerpt(failure_reason(reply), 160), _RETRY_UNAVAILABLE)
            if isinstance(reply, Rejection):
                continue  # The container has no such program.
            if not isinstance(reply, Success):
                raise Inconclusive(format_excerpt(failure_reason(reply), 160))
            result = reply.value
            # Without -v, nc reports a refused connection by its exit code alone.
            refused = is_nobody(result.stderr) or (tool == "nc" and result.exit_code == 1 and not result.stderr)
            if not (result.stdout or refused or result.exit_code == 0):
                continue
            approach.exec_tool = tool
            if result.stdout:
                return Success(result.stdout, sent_at)
            if self._clock.now() - sent_at >= wait:
                raise NoAnswer(f"no answer in {wait} s")
            if not refused:
                raise Inconclusive("the server closed the connection without a reply")
            if _parse_ip(approach.address) not in (None, address):
                raise Inconclusive(f"the server is bound to {approach.address}, not the pod's IP", _RETRY_UNAVAILABLE)
            raise NoAnswer(REFUSED)
        raise Inconclusive("neither bash nor nc runs in the container", _RETRY_UNAVAILABLE)

    def _judge_without_reply(self, ensemble: Ensemble, pod: Pod, approach: Approach, look: Look, cause: str) -> Look:
        """Report unknown if the server is bound, or may be: its pod is Ready and no peer listens on localhost."""
        if approach.bound or approach.is_bound_by_config:
            state = approach.bound_note
        elif pod.ready and not self._approaches.has_peer_on_localhost(ensemble):
            state = f"the pod is Ready, but port {approach.port} refuses port-forward (is clientPortAddress set?)"
        else:
            return look
        return Look(replace(look.report, mode=ServerMode.UNKNOWN, error=f"{state}; {cause}"), reached=True)


def _is_refused(look: Look) -> bool:
    return look.report.mode is ServerMode.UNREACHABLE and is_nobody(look.report.error)


def _parse_ip(text: str) -> str | None:
    """Return the address in its canonical form, which is safe in a shell command, or None if it is no IP address."""
    try:
        return str(ipaddress.ip_address(text.partition("%")[0]))
    except ValueError:
        return None
