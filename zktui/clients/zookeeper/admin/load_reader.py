"""Reads a server's counters and connections with a four-letter word, or else from the AdminServer."""

from collections.abc import Callable
from dataclasses import dataclass

from zktui.clients.zookeeper.admin import adminserver, cons, mntr
from zktui.clients.zookeeper.admin.four_letter import NoReplyError, describe_error, send_word
from zktui.clients.zookeeper.admin.parsers import NOT_SERVING_MESSAGE, disabled_reason
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.clients.zookeeper.connection.predial import PredialPool
from zktui.core.interfaces import Clock, Dialer, NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.metrics import ClientConnection
from zktui.core.zookeeper.own_sessions import is_own_session


@dataclass(frozen=True, kw_only=True)
class LoadQuery[T]:
    """The two ways to ask for the same data. Each parser returns None for a reply that it cannot use."""

    word: str
    parse_text: Callable[[str], T | None]
    command: str
    parse_body: Callable[[bytes], T | None]
    shares_tunnel: bool
    """False if the reply can be so long that the polls would have to wait behind it."""
    is_partial: Callable[[T, Endpoint], bool] | None = None
    """Whether the word's reply lacks something that the AdminServer may have."""


def lacks_connections(connections: tuple[ClientConnection, ...], endpoint: Endpoint) -> bool:
    """`cons` lists only the port on which it is asked, while `srvr` also counts the TLS port."""
    if endpoint.last_client_count is None:
        return False
    counted, _ = endpoint.last_client_count
    sessions = [connection.session for connection in connections if connection.session is not None]
    return sum(not is_own_session(session) for session in sessions) < counted


METRICS = LoadQuery(
    word="mntr",
    parse_text=mntr.parse_mntr_metrics,
    command="monitor",
    parse_body=mntr.parse_monitor_metrics,
    shares_tunnel=True,
)
CONNECTIONS = LoadQuery(
    word="cons",
    parse_text=cons.parse_cons,
    command="connections",
    parse_body=cons.parse_admin_connections,
    shares_tunnel=False,
    is_partial=lacks_connections,
)


class LoadReader:
    """Runs a `LoadQuery`. It blocks, so call it from a worker thread."""

    def __init__(self, dialer: Dialer, pool: PredialPool, clock: Clock) -> None:
        self._dialer = dialer
        self._pool = pool
        self._clock = clock

    def read[T](self, query: LoadQuery[T], endpoint: Endpoint, pod: PodKey, timeout: float) -> Reply[T]:
        """Return the data, or a `Rejection` that says what to enable if the server has neither source."""
        if endpoint.takes_words and query.word not in endpoint.disabled_words:
            reply = self._send_word(query, endpoint, pod, timeout)
            if isinstance(reply, Success):
                return self._complete(query, reply, endpoint, pod, timeout)
            if reply is not None:
                return reply

        if endpoint.may_have_admin_server:
            reply = self._ask_admin_server(query, endpoint, pod, timeout)
            if reply is not None:
                return reply

        advice = "Enable the AdminServer."
        if endpoint.takes_words:
            advice = f"Add {query.word} to 4lw.commands.whitelist."
        return Rejection(403, "Forbidden", advice, self._clock.now())

    def _complete[T](
        self, query: LoadQuery[T], reply: Success[T], endpoint: Endpoint, pod: PodKey, timeout: float
    ) -> Success[T]:
        """Return the AdminServer's reply in place of a partial one, if it can be had."""
        is_partial = query.is_partial is not None and query.is_partial(reply.value, endpoint)
        if not is_partial or not endpoint.may_have_admin_server:
            return reply
        whole = self._ask_admin_server(query, endpoint, pod, timeout)
        return whole if isinstance(whole, Success) else reply

    def _send_word[T](self, query: LoadQuery[T], endpoint: Endpoint, pod: PodKey, timeout: float) -> Reply[T] | None:
        """Send the query's four-letter word. Return None if it is disabled."""
        dialer = self._pool if query.shares_tunnel else self._dialer
        sent_at = self._clock.now()
        try:
            text = send_word(dialer, pod, endpoint.port, query.word, timeout)
        except (NoReplyError, OSError) as error:
            return NoResponse(describe_error(error), sent_at)

        if disabled_reason(text):
            endpoint.disabled_words.add(query.word)
            return None
        if text.startswith(NOT_SERVING_MESSAGE):
            return NoResponse("the server is not serving", sent_at)
        return _to_reply(query.parse_text(text), query.word, sent_at)

    def _ask_admin_server[T](
        self, query: LoadQuery[T], endpoint: Endpoint, pod: PodKey, timeout: float
    ) -> Reply[T] | None:
        """Send the query's command to the AdminServer. Return None if there is none."""
        # A failure here must not make the polls give up the AdminServer.
        scratch = Endpoint(endpoint.port, endpoint.admin_port, endpoint.admin_responded)
        sent_at = self._clock.now()
        try:
            body, sent_at = adminserver.query(
                self._dialer, self._clock, pod, scratch, query.command, timeout, retry=False
            )
        except adminserver.AdminServerError as error:
            if scratch.has_missed_admin_server:
                return None
            return NoResponse(f"{adminserver.SOURCE}: {error}", sent_at)
        reply = _to_reply(query.parse_body(body), query.command, sent_at)
        endpoint.admin_responded |= isinstance(reply, Success)
        return reply


def _to_reply[T](value: T | None, request: str, sent_at: float) -> Reply[T]:
    if value is None:
        return NoResponse(f"unexpected response to {request}", sent_at)
    return Success(value, sent_at)
