"""Selects what to quote from the log of a member that is down: its last error, or else its last lines."""

import re
from collections.abc import Sequence

from zktui.core.logs.advice import find_advice, find_known_error
from zktui.core.logs.excerpts import Excerpt
from zktui.core.logs.parser import LogLevel
from zktui.core.zookeeper.log_quote import LogQuote, QuoteKind
from zktui.util.redact import redact_log_line
from zktui.util.text import sanitize

MAX_LINES = 3
MAX_LINE_CHARS = 300
MAX_CURRENT_AGE = 600.0
"""An event that is this many seconds older than the failure may be unrelated to it."""
MAX_WARNING_AGE = 120.0
"""A warning is quoted only from the log's last seconds. A server that cannot join retries at least once a minute."""

_RECOVERY_PATTERN = re.compile(
    r"Starting quorum peer|Reading configuration from|state changed: \w+ - broadcast|Established session 0x"
)
"""Errors before a match belong to an earlier start, or did not stop the server."""
OUTAGE_MESSAGES = (
    r"ZooKeeperServer not running|IOException: ZK down",
    r"Unable to read additional data from client|CancelledKeyException",
    r"Interrupted while waiting for message|Interrupting SendWorker|Send worker leaving|Connection broken for id",
    r"PeerState set to|Restarting Leader Election|GOODBYE",
)
"""The warnings that any election or outage causes, whatever its reason."""
_SIDE_EFFECT_PATTERN = re.compile("|".join((*OUTAGE_MESSAGES, r"[Cc]lose of session 0x")))


def is_recovery(excerpt: Excerpt) -> bool:
    return excerpt.matches(_RECOVERY_PATTERN)


def is_side_effect(excerpt: Excerpt) -> bool:
    return excerpt.matches(_SIDE_EFFECT_PATTERN)


def list_since_recovery(excerpts: Sequence[Excerpt]) -> Sequence[Excerpt]:
    """Return the excerpts since the server last started or served."""
    starts = [index for index, excerpt in enumerate(excerpts) if is_recovery(excerpt)]
    return excerpts[max(starts, default=0) :]


def select_quote(excerpts: Sequence[Excerpt]) -> LogQuote | None:
    """Return the quote for a log that ends with these excerpts, or None if there is nothing to quote."""
    current = [excerpt for excerpt in list_since_recovery(excerpts) if not is_side_effect(excerpt)]
    if not current:
        return None

    latest = _select_latest(current)
    if latest.advice:
        return latest
    return _find_fatal_error(current, since=latest.timestamp - MAX_WARNING_AGE) or latest


def _find_fatal_error(excerpts: Sequence[Excerpt], since: float) -> LogQuote | None:
    """Return the last well-known error. A server may log it as a warning, and what follows from it as errors."""
    for excerpt in reversed(excerpts):
        if excerpt.timestamp < since:
            break
        if not excerpt.is_error and not excerpt.has_exception:
            continue
        known = find_known_error("\n".join(excerpt.texts[:MAX_LINES]))
        if known is not None and known.is_fatal:
            return _build_quote(QuoteKind.ERROR if excerpt.is_error else QuoteKind.WARNING, excerpt.texts, excerpt)
    return None


def _select_latest(current: Sequence[Excerpt]) -> LogQuote:
    warning = _find_last_warning(current)
    error_index = max((index for index, excerpt in enumerate(current) if excerpt.is_error), default=None)
    if error_index is not None:
        error = current[error_index]
        if warning is None or warning.timestamp - error.timestamp <= MAX_CURRENT_AGE:
            return _build_quote(QuoteKind.ERROR, _select_error_texts(current, error_index), error)
    if warning is not None:
        return _build_quote(QuoteKind.WARNING, warning.texts, warning)

    texts = [text for excerpt in current for text in excerpt.texts]
    newest_first = _drop_repeats(texts[::-1])[:MAX_LINES]
    return _build_quote(QuoteKind.LINES, newest_first[::-1], current[-1])


def _find_last_warning(excerpts: Sequence[Excerpt]) -> Excerpt | None:
    """Return the last recent warning with an exception. A server reports an unreachable peer at that level."""
    for excerpt in reversed(excerpts):
        if not excerpt.is_logged or excerpts[-1].timestamp - excerpt.timestamp > MAX_WARNING_AGE:
            break
        if excerpt.level is LogLevel.WARN and excerpt.has_exception:
            return excerpt
    return None


def _select_error_texts(excerpts: Sequence[Excerpt], index: int) -> list[str]:
    error = excerpts[index]
    texts = list(error.texts[:MAX_LINES])

    # A script or the JVM may explain the error in later lines, or fail again after it.
    unlogged = [excerpt for excerpt in excerpts[index + 1 :] if not excerpt.is_logged]
    later_output = [text for excerpt in unlogged for text in excerpt.texts]
    if later_output and not excerpts[-1].is_logged:
        is_short = len(texts) + len(later_output) <= MAX_LINES
        if is_short:
            texts += later_output
        elif len(texts) == 1:
            texts += [later_output[0], later_output[-1]]
        else:
            texts = [texts[0], texts[-1], later_output[-1]]

    # Without an exception, the error may only sum up the lines before it.
    if not error.has_exception:
        for earlier in reversed(excerpts[max(0, index - MAX_LINES) : index]):
            is_related = earlier.is_error or earlier.has_exception or not earlier.is_logged
            if not is_related or error.timestamp - earlier.timestamp > MAX_WARNING_AGE:
                break
            texts = _drop_repeats([*earlier.texts, *texts])[-MAX_LINES:]
    return texts


def _drop_repeats(texts: Sequence[str]) -> list[str]:
    return list(dict.fromkeys(texts))


def _build_quote(kind: QuoteKind, texts: Sequence[str], source: Excerpt) -> LogQuote:
    lines = tuple(map(make_quotable, _drop_repeats(texts)[:MAX_LINES]))
    return LogQuote(kind, lines, timestamp=source.timestamp, advice=find_advice("\n".join(lines)))


def make_quotable(text: str) -> str:
    """Return the text as one short and printable line without secrets."""
    line = sanitize(redact_log_line(" ".join(text.split())))
    return line if len(line) <= MAX_LINE_CHARS else f"{line[: MAX_LINE_CHARS - 1]}…"
