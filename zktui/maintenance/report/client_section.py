"""The sections of a report about clients: the sessions that expired, and what zktui's own probe measured."""

from collections.abc import Iterator, Sequence

from zktui.core.interfaces import ProbeGap, ProbeSession
from zktui.core.kube.unstructured import get_text
from zktui.maintenance.report.blind_spots import format_period
from zktui.maintenance.report.cells import EMPTY_CELL, format_repeats, to_time_cell
from zktui.maintenance.report.model import RunReport
from zktui.maintenance.report.repeats import group_repeats, mask_durations
from zktui.safety.model.client_impact import PROBE_LIMITS, LingerCoverage
from zktui.util.document import Paragraph, Section, Styled, Table, TableColumn, Text, TextStyle, build_section
from zktui.util.structs import replace
from zktui.util.text import format_duration

_SCOPE = (
    "These are all sessions that the ensemble expired, except zktui's own. They include those of evicted client pods, "
    "and those that would have expired anyway. A session expires one session timeout after it was cut off."
)
_STEP_COLUMNS = (TableColumn("Time"), TableColumn("Expired", align_right=True), TableColumn("Step"))
_METHOD = (
    "These are zktui's own sessions: one per member, with ten reads per second. A disconnected session tries the next "
    "member after 0.1s to 1s. The API server may report a closed connection up to 1s late."
)
_COLUMNS = (
    TableColumn("Session"),
    TableColumn("Last member", drop_priority=2),
    TableColumn("Requests", align_right=True, drop_priority=1),
    *(TableColumn(title, align_right=True) for title in ("Failed", "Longest gap", "Expired")),
    TableColumn("Writes"),
)


def iter_session_rows(report: RunReport) -> Iterator[tuple[str, Text]]:
    """Yield the summary's rows about the clients' sessions."""
    counts = report.outcome.sessions
    if not counts:
        yield "Sessions expired", "unknown (not recorded)"
    for count in counts:
        name = f" in {count.ensemble}" if len(counts) > 1 else ""
        style = TextStyle.WARNING if count.expired else TextStyle.PLAIN
        yield f"Sessions expired{name}", Styled(count.describe_expired(with_steps=False), style)
        yield f"Ephemeral znodes{name}", count.describe_ephemerals()


def build_session_section(report: RunReport) -> Section:
    counts = report.outcome.sessions
    rows: list[tuple[Text, ...]] = []
    for count in counts:
        name = f", in {count.ensemble}" if len(counts) > 1 else ""
        for step in count.steps:
            rows.append((to_time_cell(step.timestamp, TextStyle.MUTED), str(step.count), step.describe_step() + name))

    # A journal may not record whether the pods lingered.
    has_advice = get_text(report.plan, "clients", "linger") not in ("", LingerCoverage.ALL)
    return build_section(
        "Client sessions",
        (Table(_STEP_COLUMNS, tuple(rows)), Paragraph(Styled(_SCOPE, TextStyle.MUTED))) if rows else (),
        Paragraph(f"From the review: {get_text(report.plan, 'clients', 'message')}") if has_advice else None,
    )


def build_probe_section(report: RunReport) -> Section:
    title = "Client probe"
    probe = report.probe
    if probe is None or not probe.sessions:
        reason = "Results are recorded when the run ends." if report.in_progress else "Not measured, or not recorded."
        return build_section(title, Paragraph(reason))

    gaps = [
        replace(
            gap,
            lost_member=report.qualify_name(gap.namespace, gap.lost_member),
            next_member=report.qualify_name(gap.namespace, gap.next_member),
        )
        for gap in probe.gaps
    ]
    sessions = (
        replace(session, home=report.qualify_name(session.namespace, session.home)) for session in probe.sessions
    )
    groups = group_repeats(gaps, lambda gap: (gap.lost_member, gap.next_member, mask_durations(gap.error)))
    return build_section(
        title,
        Table(_COLUMNS, tuple(map(_build_session_row, sessions))),
        map(_describe_gaps, groups),
        (Paragraph(f"Not measured: {format_period(spot)}.") for spot in report.unprobed),
        (Paragraph(Styled(note, TextStyle.MUTED)) for note in (_METHOD, PROBE_LIMITS)),
    )


def _describe_gaps(gaps: Sequence[ProbeGap]) -> Paragraph:
    """Describe gaps with the same members and the same error."""
    gap = gaps[0]
    count = len(gaps)
    longest = format_duration(max(gap.seconds for gap in gaps))
    mark = to_time_cell(min(gap.timestamp for gap in gaps), TextStyle.MUTED)

    # A gap in which no request failed has no error of its own. Every version of the probe calls it slow.
    if gap.next_member and gap.next_member == gap.lost_member and "slow" in gap.error.lower():
        if count > 1:
            return Paragraph(f"{count} slow reads on {gap.next_member}: longest {longest}", mark)
        return Paragraph(f"Slow read on {gap.next_member}: {longest}", mark)

    if not gap.next_member:
        duration = f"at least {longest}"
        outcome = "Still no response when the probe stopped."
    else:
        duration = f"up to {longest}" if count > 1 else longest
        outcome = "Reconnected." if gap.next_member == gap.lost_member else f"Moved to {gap.next_member}."
    member = gap.lost_member or "any member"
    text = f"No response from {member} for {duration} ({gap.error}). {outcome}"
    return Paragraph((text, format_repeats(count, max(gap.timestamp for gap in gaps))), mark)


def _build_session_row(session: ProbeSession) -> tuple[Text, ...]:
    return (
        session.home,
        session.through or "none",
        str(session.operations),
        Styled(str(session.failures), TextStyle.WARNING if session.failures else TextStyle.PLAIN),
        format_duration(session.longest_gap),
        Styled(str(session.expired), TextStyle.BAD if session.expired else TextStyle.PLAIN),
        _format_writes(session),
    )


def _format_writes(session: ProbeSession) -> Styled:
    style = TextStyle.BAD if session.lost_writes else TextStyle.PLAIN
    if session.refused:
        return Styled(session.refused, style)
    if session.writes:
        return Styled(f"{session.writes}, {session.lost_writes} lost", style)
    return EMPTY_CELL
