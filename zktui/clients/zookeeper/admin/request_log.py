"""Records four-letter words and AdminServer commands in the debug log, without their replies."""

from contextlib import AbstractContextManager

from zktui.clients.zookeeper.admin.parsers import NOT_SERVING_MESSAGE, disabled_reason
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.own_requests import record_own_requests
from zktui.util.debug_log import TimedRecord, log_request, zookeeper_log


def log_query(query: str, pod: PodKey, port: int | None) -> AbstractContextManager[TimedRecord]:
    return log_request(zookeeper_log, f"{query} {pod.name}:{port}")


def track_word(word: str, pod: PodKey, port: int | None) -> AbstractContextManager[TimedRecord]:
    """Log a four-letter word, and count it as a request, as the server does."""
    record_own_requests(pod.uid)
    return log_query(word, pod, port)


def describe_word_reply(text: str) -> str:
    """Return the outcome of a four-letter word."""
    if text.startswith(NOT_SERVING_MESSAGE):
        return "not serving"
    return "not in the whitelist" if disabled_reason(text) else f"ok, {len(text)} characters"
