"""The queries for a server's replies as lines of text. A reply is redacted here, in the thread that reads it."""

import json
from collections.abc import Iterable, Iterator, Mapping
from functools import partial

from zktui.clients.zookeeper.admin.cons import parse_cons
from zktui.clients.zookeeper.admin.environment import ENVIRONMENT
from zktui.clients.zookeeper.admin.load_reader import CONNECTIONS, METRICS, LoadQuery, lacks_connections
from zktui.clients.zookeeper.admin.parsers import UINT64_MAX
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.core.kube.unstructured import get_objects, parse_object
from zktui.core.zookeeper.server_reply import ReplyWord, ServerReply
from zktui.util.redact import redact_message
from zktui.util.text import sanitize

_ADMIN_COMMANDS = {
    ReplyWord.MNTR: METRICS.command,
    ReplyWord.CONF: "configuration",
    ReplyWord.ENVI: ENVIRONMENT.command,
    ReplyWord.CONS: CONNECTIONS.command,
}
_TAB_SIZE = 8


def build_reply_query(word: ReplyWord) -> LoadQuery[ServerReply]:
    command = _ADMIN_COMMANDS[word]
    lists_connections = word is ReplyWord.CONS
    return LoadQuery(
        word=word.value,
        parse_text=_parse_text,
        command=command,
        parse_body=partial(_parse_body, command),
        shares_tunnel=not lists_connections,
        is_partial=_lacks_connections if lists_connections else None,
    )


def _lacks_connections(reply: ServerReply, endpoint: Endpoint) -> bool:
    connections = parse_cons("\n".join(reply.lines) + "\n\n")
    return lacks_connections(connections or (), endpoint)


def _parse_text(text: str) -> ServerReply:
    return ServerReply(_clean(text.split("\n")))


def _parse_body(command: str, body: bytes) -> ServerReply | None:
    fields = parse_object(body)
    return ServerReply(_clean(_iter_lines(fields)), command) if fields else None


def _clean(lines: Iterable[str]) -> tuple[str, ...]:
    return tuple(sanitize(redact_message(line.rstrip()), _TAB_SIZE) for line in lines if line.strip())


def _iter_lines(fields: Mapping[str, object]) -> Iterator[str]:
    """Yield a line for each field of the AdminServer's reply, and for each connection, so that a filter finds it."""
    for key, value in fields.items():
        is_envelope = key == "command" or (key == "error" and value is None)
        if is_envelope:
            continue

        items = get_objects(fields, key)
        if not items:
            yield _format_field(key, value)
        for item in items:
            yield f"{key}: " + " ".join(_format_field(name, part) for name, part in item.items())


def _format_field(key: str, value: object) -> str:
    if key == "session_id" and isinstance(value, int):
        return f"{key}={value & UINT64_MAX:#x}"  # as in `cons` and in the logs
    text = value if isinstance(value, str) else json.dumps(value)
    return f"{key}={text}"
