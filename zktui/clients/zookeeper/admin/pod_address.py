"""Fallbacks for a server that listens on its pod's address only (`clientPortAddress`).

A port-forward dials localhost inside the pod, so such a server refuses it exactly as a crashed one does. The server is
then queried through the AdminServer, or by a command in its container that connects to the pod's IP. Where neither
works and the server may well be running, its state is unknown.
"""

import ipaddress
import math
import time
from functools import partial

from zktui.clients.zookeeper.admin import adminserver
from zktui.clients.zookeeper.admin.four_letter import NoReplyError
from zktui.clients.zookeeper.admin.member_poller import DEFAULT_TIMEOUT, MemberPoller, PollOutcome
from zktui.clients.zookeeper.admin.parsers import format_excerpt, is_zookeeper
from zktui.clients.zookeeper.admin.request_log import describe_word_reply, track_word
from zktui.clients.zookeeper.admin.tls_exec import TlsExecClient
from zktui.clients.zookeeper.connection.endpoints import Endpoint, EndpointCache
from zktui.core.interfaces import Clock, PodExecutor, Rejection, Success, failure_reason
from zktui.core.interfaces.zookeeper import REFUSED_MESSAGE, PortFailure
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, MemberReport, ServerMode
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.structs import replace
from zktui.util.text import format_duration

_BASH_SCRIPT = (
    'LC_ALL=C; exec 3<>"/dev/tcp/$1/$2" || exit 1; printf %s "$3" >&3; '
    'IFS= read -r -d "" -t "$4" reply <&3; printf %s "$reply"'
)
"""A script that sends one four-letter word. `read -t` ends it even if the server hangs."""
_EXEC_OVERHEAD = 2.0
"""Seconds that an exec may take beyond the wait for the server's reply."""
_DOWN_RETRY_INTERVAL = 2.0
"""Seconds until a server is queried by exec again after it was found down."""
_UNAVAILABLE_RETRY_INTERVAL = 15.0
"""Seconds until exec is tried again where it is forbidden or the container lacks the tools."""


class InconclusiveError(Exception):
    """A fallback did not show whether the server is up. The message is the cause, in one line."""

    def __init__(self, cause: str, retry_after: float = 0.0) -> None:
        super().__init__(cause)
        self.retry_after = retry_after


class PodAddressFallback:
    """Decides whether a refused port-forward means that a server is down. Not thread-safe."""

    def __init__(
        self,
        poller: MemberPoller,
        clock: Clock,
        threads: DaemonThreadPool,
        endpoints: EndpointCache,
        executor: PodExecutor | None,
        tls_exec: TlsExecClient | None,
    ) -> None:
        """Every command that runs through `executor` opens one connection to the member's client port."""
        self._poller = poller
        self._clock = clock
        self._threads = threads
        self._endpoints = endpoints
        self._executor = executor
        self._tls_exec = tls_exec

    async def recheck(
        self, ensemble: Ensemble, pod: Pod, outcome: PollOutcome, timeout: float | None = None
    ) -> PollOutcome:
        """Return `outcome`, unless its port-forward was refused and the server may be listening on another address."""
        endpoint = self._endpoints.get(ensemble, pod)
        if not outcome.is_refused:
            client_port_answered = outcome.report.source not in ("", adminserver.SOURCE)
            endpoint.on_localhost |= client_port_answered
            return outcome
        if endpoint.on_localhost or not pod.ip or pod.get_start_time(ensemble.container) is None:
            return outcome
        if not (pod.ready or endpoint.is_bound_by_config) and self._endpoints.has_peer_on_localhost(ensemble):
            return outcome  # An ordinary member that is still starting is not worth an exec.

        try:
            report = await self._read_status(ensemble, pod, endpoint, timeout or DEFAULT_TIMEOUT)
        except NoReplyError as error:
            return PollOutcome(replace(outcome.report, error=str(error)), reached=True, failure=error.failure)
        except InconclusiveError as error:
            return self._infer_outcome(ensemble, pod, endpoint, outcome, cause=str(error))

        if not endpoint.bound:
            # The server may simply have finished starting since the port-forward was refused.
            poll = partial(self._poller.poll, endpoint, pod.key, timeout, detail=False)
            second_outcome = await self._threads.run(poll)
            if not second_outcome.is_refused:
                return second_outcome if second_outcome.report.source else PollOutcome(report, reached=True)
            endpoint.bound = True
            endpoint.identified = True
        return PollOutcome(replace(report, note=endpoint.bound_note, tls_only=endpoint.tls_only), reached=True)

    async def is_bound(self, ensemble: Ensemble, pod: Pod) -> bool:
        """Return whether a server that has just refused a port-forward answers through a fallback."""
        await self.recheck(ensemble, pod, PollOutcome.from_refusal(pod.key, self._clock.now()))
        return self._endpoints.get(ensemble, pod).bound

    async def send_word(self, ensemble: Ensemble, pod: Pod, word: str, timeout: float) -> Success[str]:
        """Send a four-letter word to the pod's IP from inside its container.

        Raises `NoReplyError` if the server is down or hangs, and `InconclusiveError` if the word could not be sent.
        """
        endpoint = self._endpoints.get(ensemble, pod)
        if endpoint.exec_failure is not None and time.monotonic() < endpoint.exec_due:
            raise endpoint.exec_failure.with_traceback(None)
        try:
            with track_word(f"{word} by exec", pod.key, endpoint.port) as record:
                reply = await self._run_client(ensemble, pod, endpoint, word, wait_seconds=math.ceil(timeout))
                record.outcome = describe_word_reply(reply.value)
                return reply
        except (NoReplyError, InconclusiveError) as error:
            delay = error.retry_after if isinstance(error, InconclusiveError) else _DOWN_RETRY_INTERVAL
            endpoint.exec_failure = error
            endpoint.exec_due = time.monotonic() + delay
            raise

    async def _read_status(self, ensemble: Ensemble, pod: Pod, endpoint: Endpoint, timeout: float) -> MemberReport:
        """Query the AdminServer, then the server itself. Raises as `send_word` does."""
        try:
            return await self._threads.run(partial(self._poller.query_admin_fallback, endpoint, pod.key, timeout))
        except adminserver.AdminServerError as error:
            if endpoint.admin_responded and error.failure is PortFailure.REFUSED:
                # Both ports have closed, so the process has exited.
                raise NoReplyError(REFUSED_MESSAGE, PortFailure.REFUSED) from error
            admin_cause = "disabled" if endpoint.admin_port is None else str(error)

        try:
            reply = await self._send_srvr(ensemble, pod, endpoint, timeout)
        except InconclusiveError as error:
            raise InconclusiveError(f"{adminserver.SOURCE}: {admin_cause}; exec: {error}") from error
        return self._poller.parse_report(pod.key, reply.at, reply.value)

    async def _send_srvr(self, ensemble: Ensemble, pod: Pod, endpoint: Endpoint, timeout: float) -> Success[str]:
        if not endpoint.tls_only:
            reply = await self.send_word(ensemble, pod, "srvr", timeout)
            if not is_zookeeper(reply.value):
                raise InconclusiveError(f"not a ZooKeeper response: {format_excerpt(reply.value, 60)}")
            return reply

        tls_reply = None
        if self._tls_exec is not None:
            tls_reply = await self._tls_exec.send_srvr(ensemble, pod, endpoint, timeout, host=pod.ip)
        if tls_reply is None:
            raise InconclusiveError("no response through openssl")
        text, sent_at = tls_reply
        return Success(text, sent_at)

    async def _run_client(
        self, ensemble: Ensemble, pod: Pod, endpoint: Endpoint, word: str, wait_seconds: int
    ) -> Success[str]:
        """Send the word with bash or nc, whichever the container has. Raises as `send_word` does."""
        address = _parse_ip(pod.ip)
        if self._executor is None or address is None or not word.isalpha():
            raise InconclusiveError("not available")
        commands = {
            "bash": ("bash", "-c", _BASH_SCRIPT, "zktui", address, str(endpoint.port), word, str(wait_seconds)),
            "nc": ("sh", "-c", f"printf {word} | nc -w {wait_seconds} {address} {endpoint.port}"),
        }

        last_working_first = sorted(commands, key=lambda name: name != endpoint.exec_tool)
        for tool in last_working_first:
            sent_at = self._clock.now()
            reply = await self._executor.run(
                pod.key, ensemble.container, commands[tool], timeout=wait_seconds + _EXEC_OVERHEAD
            )
            if isinstance(reply, Rejection) and reply.is_forbidden:
                raise InconclusiveError(format_excerpt(failure_reason(reply), 160), _UNAVAILABLE_RETRY_INTERVAL)
            if isinstance(reply, Rejection):
                continue  # The container has no such program.
            if not isinstance(reply, Success):
                raise InconclusiveError(format_excerpt(failure_reason(reply), 160))

            result = reply.value
            # Without -v, nc reports a refused connection by its exit code alone.
            nc_refused = tool == "nc" and result.exit_code == 1 and not result.stderr
            refused = PortFailure.parse(result.stderr) is PortFailure.REFUSED or nc_refused
            has_tool_run = result.stdout or refused or result.exit_code == 0
            if not has_tool_run:
                continue

            endpoint.exec_tool = tool
            if result.stdout:
                return Success(result.stdout, sent_at)
            if self._clock.now() - sent_at >= wait_seconds:
                raise NoReplyError(f"no response in {format_duration(wait_seconds)}")
            if not refused:
                raise InconclusiveError("the server closed the connection without a response")
            raise _make_refusal_error(endpoint, address)
        raise InconclusiveError("the container has neither bash nor nc", _UNAVAILABLE_RETRY_INTERVAL)

    def _infer_outcome(
        self, ensemble: Ensemble, pod: Pod, endpoint: Endpoint, outcome: PollOutcome, cause: str
    ) -> PollOutcome:
        """Report unknown if the server is bound, or may be: its pod is Ready and no peer listens on localhost."""
        if endpoint.bound or endpoint.is_bound_by_config:
            state = endpoint.bound_note
        elif pod.ready and not self._endpoints.has_peer_on_localhost(ensemble):
            state = f"the pod is Ready, but port {endpoint.port} refuses port-forward (is clientPortAddress set?)"
        else:
            return outcome
        return PollOutcome(replace(outcome.report, mode=ServerMode.UNKNOWN, error=f"{state}; {cause}"), reached=True)


def _make_refusal_error(endpoint: Endpoint, pod_ip: str) -> Exception:
    """Return the error for a refusal at the pod's IP. It proves nothing about a server that is bound to another IP."""
    if _parse_ip(endpoint.bind_address) in (None, pod_ip):
        return NoReplyError(REFUSED_MESSAGE, PortFailure.REFUSED)
    cause = f"the server is bound to {endpoint.bind_address}, not the pod's IP"
    return InconclusiveError(cause, retry_after=_UNAVAILABLE_RETRY_INTERVAL)


def _parse_ip(text: str) -> str | None:
    """Return the address in its canonical form, which is safe in a shell command, or None if it is no IP address."""
    try:
        return str(ipaddress.ip_address(text.partition("%")[0]))
    except ValueError:
        return None
