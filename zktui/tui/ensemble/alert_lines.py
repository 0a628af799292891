"""Fits the alerts into the lines that the banner can spare."""

from collections.abc import Sequence
from textwrap import wrap

from zktui.core.diagnosis.problem import Place, Problem, Severity
from zktui.core.diagnosis.rules.quorum_loss import OTHER_CAUSES, QUORUM_CODES
from zktui.core.zookeeper.log_quote import LogQuote
from zktui.tui.ensemble.alerts import Alert, DatedAlert, KeySuggestion
from zktui.tui.support.text import Span, elide_middle, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.status_line import PART_GAP, StatusLine, StatusPart
from zktui.util.short_names import ShortNames
from zktui.util.text import capitalize_first, format_count, to_sentence

MAX_ALERTS = 3
MAX_LINES = 9
"""No further alert is added if its message would end below this line."""
MAX_FULL_LINES = 8
"""The most lines for a message that must be shown in full."""
MAX_SENTENCE_LINES = 3
"""The most lines for any other message, or for a sentence of the advice."""
MIN_MESSAGE_WIDTH = 48
"""The cells that a message gets before its start time is shown."""
MIN_WRAP_WIDTH = 20
MIN_WRAP_HEIGHT = 23
"""On a lower screen, a wrapped message would push members and nodes out of their panes."""

SEVERITY_MARKS = {
    Severity.CRITICAL: ("✗", Tone.BLOCKED),
    Severity.WARNING: ("▲", Tone.WAITING),
    Severity.INFO: ("▸", Tone.WAITING),
}


def build_key_part(suggestion: KeySuggestion) -> StatusPart:
    key, description = suggestion.value
    if key.isdecimal():  # "2 logs" would read as a count
        return StatusPart((Span("press "), Span(key, Tone.KEY), Span(f" for {description}")))
    return StatusPart((Span(key, Tone.KEY), Span(f" {description}")))


def build_alert_lines(
    alerts: Sequence[DatedAlert], *, width: int, screen_height: int, names: ShortNames, show_keys: bool
) -> list[StatusLine]:
    """Build the worst alerts, with the next step of the first and one quote from a log, and count the rest."""
    has_room = screen_height >= MIN_WRAP_HEIGHT
    lines: list[StatusLine] = []
    shown = 0
    has_quote = False
    for dated in alerts[:MAX_ALERTS]:
        is_worst = shown == 0
        message = _build_message(dated, width, names, show_key=show_keys and is_worst, has_room=has_room)
        if not is_worst and len(lines) + len(message) > MAX_LINES:
            break
        lines += message
        shown += 1

        problem = dated.alert.problem
        if is_worst and (dated.alert.has_cause or not dated.is_brief):
            lines += _build_advice(dated.alert, width, names, has_room=has_room)
        if problem is not None and problem.quote is not None and not has_quote:
            lines += _build_quote(problem.quote, width, names, with_advice=is_worst)
            has_quote = True

    if shown < len(alerts):
        count = StatusPart((Span(f"+ {format_count(len(alerts) - shown, 'more problem')}", Tone.WAITING),))
        key = (build_key_part(KeySuggestion.PROBLEMS),) if show_keys else ()
        lines.append(StatusLine((count,), key))
    return lines


def _build_message(
    dated: DatedAlert, width: int, names: ShortNames, *, show_key: bool, has_room: bool
) -> list[StatusLine]:
    alert = dated.alert
    sign, tone = SEVERITY_MARKS[alert.severity]
    text = sanitize(f"{sign} {alert.message}")
    since = StatusPart((Span(f"since {dated.since}", Tone.DIM),))
    key = (build_key_part(alert.suggestion),) if show_key and alert.suggestion is not None else ()
    right = (since, *key)
    available = width - sum(part.width + PART_GAP for part in right)
    if available < min(len(text), MIN_MESSAGE_WIDTH):
        right = key
        available += since.width + PART_GAP

    is_explained_here = alert.problem is not None and _is_explained_by_message(alert.problem)
    can_wrap = (alert.show_in_full or (is_explained_here and has_room)) and available >= MIN_WRAP_WIDTH
    if not can_wrap:
        return [_build_line(text, tone, right)]

    if not alert.show_in_full:
        (text,) = names.fit([text], available, can_wrap=True)
    first = wrap(text, available, break_on_hyphens=False)[0]  # keep flags and names in one piece
    max_lines = MAX_FULL_LINES if alert.show_in_full else MAX_SENTENCE_LINES
    rest = _wrap_indented(text[len(first) :].lstrip(), tone, width, max_lines - 1)
    return [_build_line(first, tone, right), *rest]


def _is_explained_by_message(problem: Problem) -> bool:
    """A run explains its own members, and the advice explains a lost quorum without a known cause."""
    if problem.code in QUORUM_CODES:
        return problem.cause is not None
    return problem.place is not Place.RUN


def _get_cause_line(problem: Problem) -> str | None:
    """Return what the message of a problem of the quorum leaves out about its causes."""
    if problem.code not in QUORUM_CODES:
        return None
    lines = (line for line in problem.evidence if problem.cause is None or line.startswith(OTHER_CAUSES))
    return next(lines, None)


def _build_advice(alert: Alert, width: int, names: ShortNames, *, has_room: bool) -> list[StatusLine]:
    if alert.next_step is None:
        return []
    next_step = f"Next: {alert.next_step}"
    problem = alert.problem
    is_quorum_at_stake = problem is not None and problem.code in QUORUM_CODES
    if problem is None or not (has_room or is_quorum_at_stake):
        return [_build_line(sanitize(f"  {next_step}"), Tone.STRONG)]

    lines: list[StatusLine] = []
    if cause := _get_cause_line(problem):
        lines += _build_sentence(to_sentence(cause), Tone.PLAIN, width, names)
    lines += _build_sentence(next_step, Tone.STRONG, width, names)
    if problem.caution is not None:
        lines += _build_sentence(problem.caution, Tone.WAITING, width, names)
    return lines


def _build_quote(quote: LogQuote, width: int, names: ShortNames, *, with_advice: bool) -> list[StatusLine]:
    lines = [_build_line(f"  {capitalize_first(quote.label)}:", Tone.DIM)]
    lines += [_build_line(elide_middle(f"  > {line}", width), Tone.PLAIN) for line in quote.short_lines]
    if quote.advice and with_advice:
        lines += _build_sentence(to_sentence(quote.advice), Tone.STRONG, width, names)
    return lines


def _build_sentence(sentence: str, tone: Tone, width: int, names: ShortNames) -> list[StatusLine]:
    """A sentence that needs more than one line gets short names."""
    (text,) = names.fit([sanitize(sentence)], max(MIN_WRAP_WIDTH, width - 2), can_wrap=True)
    return _wrap_indented(text, tone, width, MAX_SENTENCE_LINES)


def _wrap_indented(text: str, tone: Tone, width: int, max_lines: int) -> list[StatusLine]:
    chunks = wrap(text, max(MIN_WRAP_WIDTH, width - 2), max_lines=max_lines, placeholder="…", break_on_hyphens=False)
    return [_build_line(f"  {chunk}", tone) for chunk in chunks]


def _build_line(text: str, tone: Tone, right: tuple[StatusPart, ...] = ()) -> StatusLine:
    return StatusLine((StatusPart((Span(text, tone),), truncatable=True),), right)
