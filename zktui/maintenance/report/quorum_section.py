"""The section of a report about quorum: its changes, the elections and the outages."""

from collections.abc import Iterator

from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.report.blind_spots import describe_unwatched
from zktui.maintenance.report.cells import EMPTY_CELL, to_time_cell
from zktui.maintenance.report.model import RunReport
from zktui.maintenance.report.outage_text import OUTAGE_LABELS, describe_outages
from zktui.maintenance.report.repeats import group_repeats
from zktui.safety.monitor.outages import QUORUM_UNKNOWN
from zktui.safety.monitor.quorum_periods import Election, QuorumPeriod
from zktui.util.document import Block, Paragraph, Section, Styled, Table, TableColumn, Text, TextStyle, build_section
from zktui.util.text import format_count, format_duration

MAX_LISTED_REPEATS = 3
"""Outages of one kind are listed up to this number. More are counted."""
_COLUMNS = (
    TableColumn("Time"),
    TableColumn("Up"),
    TableColumn("Leader"),
    TableColumn("Epoch", drop_priority=1),
    TableColumn("State"),
)
_HEALTH_STYLES = {QuorumHealth.UNKNOWN.value: TextStyle.WARNING, QuorumHealth.NO_QUORUM.value: TextStyle.BAD}


def build_quorum_section(report: RunReport) -> Section:
    title = "Quorum"
    if not report.quorums:
        return build_section(title)

    tables: list[Block] = []
    for periods in group_repeats(_iter_listed_periods(report), lambda period: period.ensemble):
        tables += [Paragraph(f"Ensemble {periods[0].ensemble}"), Table(_COLUMNS, tuple(map(_build_row, periods)))]
    events = (Paragraph(text, to_time_cell(at, TextStyle.MUTED)) for at, text in _list_events(report))
    notes = (Paragraph(Styled(note, TextStyle.MUTED)) for note in _iter_coverage_notes(report))
    return build_section(title, tables, events, notes)


def _iter_listed_periods(report: RunReport) -> Iterator[QuorumPeriod]:
    """Yield the table's rows. If quorum was often unknown, only the changes between known states are listed."""
    outages = report.list_outages(QUORUM_UNKNOWN)
    if len(outages) <= MAX_LISTED_REPEATS:
        yield from report.quorums
        return

    last_periods = {period.ensemble: period for period in report.quorums}
    states: dict[str, tuple[object, ...]] = {}
    for period in report.quorums:
        state = (period.health, period.serving, period.voters, period.leader, period.epoch)
        is_listed = period.health != QuorumHealth.UNKNOWN or period is last_periods[period.ensemble]
        if is_listed and states.get(period.ensemble) != state:
            states[period.ensemble] = state
            yield period


def _build_row(period: QuorumPeriod) -> tuple[Text, ...]:
    is_healthy = period.serving == period.voters and period.health == QuorumHealth.QUORUM
    is_known = period.health != QuorumHealth.UNKNOWN and period.voters > 0
    no_leader = "none" if period.health == QuorumHealth.NO_QUORUM else "unknown"
    return (
        to_time_cell(period.timestamp, TextStyle.MUTED),
        Styled(
            f"{period.serving}/{period.voters}" if is_known else "unknown",
            TextStyle.GOOD if is_healthy else TextStyle.WARNING,
        ),
        Styled(period.leader, TextStyle.LEADER) if period.leader else no_leader,
        EMPTY_CELL if period.epoch is None else str(period.epoch),
        Styled(period.health, _HEALTH_STYLES.get(period.health, TextStyle.PLAIN)),
    )


def _list_events(report: RunReport) -> list[tuple[float, Text]]:
    """Return the elections and outages in order. The ensemble is named only if the run had several."""
    has_several = len({period.ensemble for period in report.quorums}) > 1
    events: list[tuple[float, Text]] = []
    for election in report.elections:
        where = f" in {election.ensemble}" if has_several else ""
        events.append((election.timestamp, _describe_election(election, where)))

    for group in group_repeats(report.outages, lambda outage: (outage.ensemble, outage.kind, outage.is_planned)):
        label = OUTAGE_LABELS[group[0].kind]
        style = TextStyle.WARNING
        if has_several:
            label += f" in {group[0].ensemble}"
        if group[0].is_planned:
            label += " during the planned election"
            style = TextStyle.PLAIN
        lines = [group] if len(group) > MAX_LISTED_REPEATS else [[outage] for outage in group]
        for outages in lines:
            events.append((outages[0].timestamp, Styled(f"{label}: {describe_outages(outages)}", style)))
    return sorted(events, key=lambda event: event[0])


def _describe_election(election: Election, where: str) -> str:
    if election.leader == election.previous_leader:
        text = f"Leader re-elected{where}: {election.leader}"
    else:
        text = f"Leader changed{where}: {election.previous_leader} → {election.leader}"
    if election.epoch is not None:
        text += f" (epoch {election.epoch})"
    if election.update:
        text += f", because of the rolling update of {election.update}"
    return text


def _iter_coverage_notes(report: RunReport) -> Iterator[str]:
    if report.poll_count:
        times = format_count(report.poll_count, "time")
        interval = format_duration(report.max_poll_interval)
        yield f"Members were polled {times}, at most {interval} apart. Shorter outages may have been missed."
        if not report.all_polls_counted:
            yield "The poll count covers only the parts of the run that ended normally."
    yield from (f"Not monitored: {describe_unwatched(spot)}." for spot in report.unwatched)
