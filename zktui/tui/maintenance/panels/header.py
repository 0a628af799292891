"""The lines at the top of the run screen: the member chips with the quorum sentence, and the progress bar."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core.interfaces import ProbeSummary
from zktui.maintenance.model.client_sessions import SessionCount, format_expired
from zktui.tui.maintenance.panels.ensemble_state import Chip, ChipState, EnsembleState
from zktui.tui.maintenance.panels.run_view import RunView, rank_ensemble
from zktui.tui.maintenance.panels.safety import Severity, count_done_nodes
from zktui.tui.maintenance.panels.status_banner import SEVERITY_TONES
from zktui.tui.maintenance.panels.wording import format_elapsed
from zktui.tui.support.format import LEADER_MARK, measure_cell
from zktui.tui.support.text import Span, fit_spans, shorten_names
from zktui.tui.support.theme import Tone
from zktui.util.short_names import COMPACT_WIDTH, ShortNames
from zktui.util.text import format_count, format_duration

Line = list[Span]
CHIP_GAP, PART_GAP = Span("  "), Span("   ")
CHIP_NAME_WIDTHS = (80, COMPACT_WIDTH, 4)
"""The widths to which names are shortened, in turn, until all chips fit into one line."""
MAX_BAR_WIDTH, MIN_BAR_WIDTH = 60, 10
LONG_GAP_SECONDS = 0.5
"""The duration from which a gap in the clients' service is highlighted."""
SEPARATOR = Span(" · ", Tone.DIM)


def get_severity(view: RunView) -> Severity:
    """Return the most severe rating of any ensemble."""
    order = (Severity.BLOCKED, Severity.WAITING, Severity.SAFE, Severity.IDLE)
    return min((state.severity for state in view.ensembles), key=order.index, default=Severity.IDLE)


def build_ensemble_lines(view: RunView, width: int, max_lines: int, names: ShortNames) -> list[Line]:
    """Build the lines for all ensembles. If they exceed `max_lines`, the healthiest ensembles are only counted."""
    states = view.ensembles
    if not states:
        return [[Span("No ZooKeeper member runs on these nodes.", Tone.DIM)]]
    if len(states) == 1:
        return _build_lines(states[0], [], width, names)
    is_ambiguous = len({state.key.name for state in states}) < len(states)
    titles = {s.key: f"{s.key.namespace}/{s.key.name}" if is_ambiguous else s.key.name for s in states}
    title_width = min(width // 4, max(map(len, titles.values())))
    blocks = {
        state.key: _build_lines(state, [Span(f"{titles[state.key]:<{title_width}}  ", Tone.DIM)], width, names)
        for state in states
    }
    if sum(map(len, blocks.values())) <= max_lines:
        return [line for block in blocks.values() for line in block]
    first, *rest = sorted(states, key=lambda state: (state.severity is Severity.SAFE, rank_ensemble(state)))
    lines = blocks[first.key]
    while rest and len(lines) + len(blocks[rest[0].key]) < max_lines:
        lines = [*lines, *blocks[rest.pop(0).key]]
    problems = sum(state.severity is not Severity.SAFE for state in rest)
    summary = f"{format_count(len(rest), 'more ensemble')}: {f'{problems} at risk' if problems else 'all members up'}"
    return [*lines, [Span(summary, Tone.WAITING if problems else Tone.DIM)]]


def _build_lines(state: EnsembleState, prefix: Line, width: int, names: ShortNames) -> list[Line]:
    """Put chips and sentence on one line if they fit with readable names. The sentence is never cut for the chips."""
    sentence = [Span(state.sentence, SEVERITY_TONES[state.severity])]
    cause = [PART_GAP, Span(state.cause, Tone.WAITING)] if state.cause else []
    for name_width in CHIP_NAME_WIDTHS[:2]:
        chips = _join_chips([_format_chip(chip, name_width, names) for chip in state.chips])
        line = [*prefix, *chips, *([PART_GAP] if chips else []), *sentence]
        line += shorten_names(cause, width - measure_cell(line), names, can_wrap=True)
        if measure_cell(line) <= width:
            return [line]
    summary = shorten_names([*sentence, *cause], width, names, can_wrap=True)
    if measure_cell(summary) > width:
        summary = fit_spans([*sentence, PART_GAP, Span(state.short_cause, Tone.WAITING)], width, names)
    return [*_wrap_chips(state.chips, prefix, width, names), summary]


def _wrap_chips(chips: Sequence[Chip], prefix: Line, width: int, names: ShortNames) -> list[Line]:
    formatted: list[Line] = []
    for name_width in CHIP_NAME_WIDTHS:
        formatted = [_format_chip(chip, name_width, names) for chip in chips]
        if measure_cell([*prefix, *_join_chips(formatted)]) <= width:
            break
    lines = [list(prefix)]
    for index, chip in enumerate(formatted):
        gap = [CHIP_GAP] if index else []
        if index and measure_cell([*lines[-1], *gap, *chip]) > width:
            lines.append(chip)
        else:
            lines[-1] += [*gap, *chip]
    return lines


def _join_chips(chips: Sequence[Line]) -> Line:
    return [span for index, chip in enumerate(chips) for span in ([CHIP_GAP] if index else []) + chip]


def _format_chip(chip: Chip, name_width: int, names: ShortNames) -> Line:
    match chip.state:
        case ChipState.LEADER:
            mark, tone = LEADER_MARK, Tone.LEADER
        case ChipState.UP:
            mark, tone = "●" if chip.is_voter else "○", Tone.SAFE
        case ChipState.UNKNOWN:
            mark, tone = "?", Tone.WAITING
        case _:
            is_expected = chip.is_moving or chip.state is ChipState.ELECTING
            mark, tone = ("◌", Tone.WAITING) if is_expected else ("✖", Tone.BLOCKED)
    label_tone = tone if not chip.is_up else Tone.WAITING if chip.is_voter else Tone.DIM
    label = [Span(f" {chip.label}", label_tone)] if chip.label else []
    return [Span(f"{mark} ", tone), Span(names.shorten(chip.name, name_width), Tone.STRONG), *label]


def build_progress_line(view: RunView, width: int, budget: Sequence[Span] = ()) -> Line:
    """Build the progress bar, the count of nodes, the elapsed time and `budget`, and the client impact if it fits."""
    run, total = view.run, len(view.nodes)
    counts = [
        Span(f"  {count_done_nodes(run)}/{total} {'node' if total == 1 else 'nodes'}", Tone.STRONG),
        SEPARATOR,
        Span(format_elapsed(view.elapsed)),
    ]
    # The counts get a fixed share, so that the bar keeps its width as they grow.
    room = width - max(24, measure_cell(counts) + 1)
    if budget:
        counts += [SEPARATOR, *budget]
        room -= measure_cell([SEPARATOR, *budget])
    expired = [] if run.status.has_ended else format_expired_sessions(run.sessions)  # the summary then has them
    probe = format_probe(view.probe)
    has_lost_writes = view.probe is not None and any(session.lost_writes for session in view.probe.sessions)
    both = [*expired, *([SEPARATOR] if expired and probe else []), *probe]
    choices: tuple[Line, ...] = both, probe if has_lost_writes else expired, []
    impact = next(choice for choice in choices if not choice or room - measure_cell(choice) >= MIN_BAR_WIDTH)
    bar_width = min(MAX_BAR_WIDTH, max(MIN_BAR_WIDTH, room - max(38, measure_cell(impact)) if impact else room))
    filled = max(int(view.progress * bar_width), int(view.progress > 0))
    tone = SEVERITY_TONES[view.headline.severity] if run.status.has_ended else Tone.KEY
    line = [Span("━" * filled, tone), Span("─" * (bar_width - filled), Tone.DIM), *counts]
    return [*line, Span(" " * (width - measure_cell(line) - measure_cell(impact))), *impact] if impact else line


def format_expired_sessions(counts: Sequence[SessionCount]) -> Line:
    tone = Tone.WAITING if any(count.expired for count in counts) else Tone.DIM
    return [Span(f"Sessions expired: {format_expired(counts)}", tone)] if counts else []


def format_probe(probe: ProbeSummary | None) -> Line:
    """Format the probe's lost writes or failed reads, and the longest time that a session went without a response."""
    if probe is None or not probe.operations:
        return []
    lost = sum(session.lost_writes for session in probe.sessions)
    if lost or any(session.writes for session in probe.sessions):
        losses = Span(format_count(lost, "lost write"), Tone.BLOCKED if lost else Tone.DIM)
    else:
        losses = Span(format_count(probe.failures, "failed read"), Tone.WAITING if probe.failures else Tone.DIM)
    gap_tone = Tone.WAITING if probe.longest_gap >= LONG_GAP_SECONDS else Tone.DIM
    gap = Span(f"gap {format_duration(probe.longest_gap)}", gap_tone)
    return [Span("Probe: ", Tone.DIM), losses, Span(", ", Tone.DIM), gap]
