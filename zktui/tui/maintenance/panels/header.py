"""The lines at the top of the run screen: the member chips with the quorum sentence, and the progress bar."""

from collections.abc import Sequence
from itertools import chain

from zktui.core.interfaces import ProbeSummary
from zktui.safety.model.client_sessions import SessionCount, format_expired
from zktui.tui.maintenance.panels.ensemble_state import Chip, ChipState, EnsembleState
from zktui.tui.maintenance.panels.run_view import RunView, rank_ensemble
from zktui.tui.maintenance.panels.safety import Severity, count_done_nodes
from zktui.tui.maintenance.panels.status_banner import SEVERITY_TONES
from zktui.tui.maintenance.panels.wording import format_elapsed
from zktui.tui.support.format import LEADER_MARK, measure_cell
from zktui.tui.support.text import Span, fit_spans, join_spans, shorten_names
from zktui.tui.support.theme import Tone
from zktui.util.short_names import COMPACT_WIDTH, ShortNames
from zktui.util.text import format_count, format_duration

Line = list[Span]
CHIP_GAP = Span("  ")
PART_GAP = Span("   ")
CHIP_NAME_WIDTHS = (80, COMPACT_WIDTH, 4)
"""The widths to which names are shortened, in turn, until all chips fit into one line."""
MAX_BAR_WIDTH = 60
MIN_BAR_WIDTH = 10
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
    keys = [state.key for state in states]
    titles = {key: f"{key.namespace}/{key.name}" if is_ambiguous else key.name for key in keys}
    title_width = min(width // 4, max(map(len, titles.values())))
    blocks = {
        state.key: _build_lines(state, [Span(f"{titles[state.key]:<{title_width}}  ", Tone.DIM)], width, names)
        for state in states
    }
    if sum(map(len, blocks.values())) <= max_lines:
        return list(chain.from_iterable(blocks.values()))

    first, *rest = sorted(states, key=lambda state: (state.severity is Severity.SAFE, rank_ensemble(state)))
    lines = blocks[first.key]
    while rest and len(lines) + len(blocks[rest[0].key]) < max_lines:
        lines = [*lines, *blocks[rest.pop(0).key]]
    return [*lines, [_summarize_hidden_ensembles(rest)]]


def _summarize_hidden_ensembles(states: Sequence[EnsembleState]) -> Span:
    count = format_count(len(states), "more ensemble")
    at_risk = sum(state.severity is not Severity.SAFE for state in states)
    if at_risk:
        return Span(f"{count}: {at_risk} at risk", Tone.WAITING)
    return Span(f"{count}: all members up", Tone.DIM)


def _build_lines(state: EnsembleState, prefix: Line, width: int, names: ShortNames) -> list[Line]:
    """Put chips and sentence on one line if they fit with readable names. The sentence is never cut for the chips."""
    sentence = [Span(state.sentence, SEVERITY_TONES[state.severity])]
    cause = [PART_GAP, Span(state.cause, Tone.WAITING)] if state.cause else []
    for name_width in CHIP_NAME_WIDTHS[:2]:
        chips = join_spans(CHIP_GAP, [_format_chip(chip, name_width, names) for chip in state.chips])
        gap = [PART_GAP] if chips else []
        line = [*prefix, *chips, *gap, *sentence]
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
        if measure_cell([*prefix, *join_spans(CHIP_GAP, formatted)]) <= width:
            break

    lines = [list(prefix)]
    for index, chip in enumerate(formatted):
        if index == 0:
            lines[-1] += chip
        elif measure_cell([*lines[-1], CHIP_GAP, *chip]) <= width:
            lines[-1] += [CHIP_GAP, *chip]
        else:
            lines.append(chip)
    return lines


def _format_chip(chip: Chip, name_width: int, names: ShortNames) -> Line:
    match chip.state:
        case ChipState.LEADER:
            mark = LEADER_MARK
            tone = Tone.LEADER
        case ChipState.UP:
            mark = "●" if chip.is_voter else "○"
            tone = Tone.SAFE
        case ChipState.UNKNOWN:
            mark = "?"
            tone = Tone.WAITING
        case _:
            is_expected = chip.is_moving or chip.state is ChipState.ELECTING
            mark, tone = ("◌", Tone.WAITING) if is_expected else ("✖", Tone.BLOCKED)

    label_tone = tone
    if chip.is_up:
        label_tone = Tone.WAITING if chip.is_voter else Tone.DIM
    label = [Span(f" {chip.label}", label_tone)] if chip.label else []
    return [Span(f"{mark} ", tone), Span(names.shorten(chip.name, name_width), Tone.STRONG), *label]


def build_progress_line(view: RunView, width: int, budget: Sequence[Span] = ()) -> Line:
    """Build the progress bar, the count of nodes, the elapsed time and `budget`, and the client impact if it fits."""
    run = view.run
    total = len(view.nodes)
    noun = "node" if total == 1 else "nodes"
    counts = [
        Span(f"  {count_done_nodes(run)}/{total} {noun}", Tone.STRONG),
        SEPARATOR,
        Span(format_elapsed(view.elapsed)),
    ]
    # The counts get a fixed share, so that the bar keeps its width as they grow.
    room = width - max(24, measure_cell(counts) + 1)
    if budget:
        counts += [SEPARATOR, *budget]
        room -= measure_cell([SEPARATOR, *budget])

    impact = _format_client_impact(view, max_width=room - MIN_BAR_WIDTH)
    if impact:
        room -= max(38, measure_cell(impact))
    bar_width = min(MAX_BAR_WIDTH, max(MIN_BAR_WIDTH, room))

    line = [*_format_bar(view, bar_width), *counts]
    if impact:
        padding = " " * (width - measure_cell(line) - measure_cell(impact))
        line += [Span(padding), *impact]
    return line


def _format_bar(view: RunView, width: int) -> Line:
    filled = int(view.progress * width)
    if view.progress > 0:
        filled = max(filled, 1)
    tone = SEVERITY_TONES[view.headline.severity] if view.run.status.has_ended else Tone.KEY
    return [Span("━" * filled, tone), Span("─" * (width - filled), Tone.DIM)]


def _format_client_impact(view: RunView, max_width: int) -> Line:
    """Format the expired sessions and the probe's results, or the more important of the two, or else nothing."""
    run = view.run
    expired = [] if run.status.has_ended else format_expired_sessions(run.sessions)  # the summary then has them
    probe = format_probe(view.probe)
    both = join_spans(SEPARATOR, [part for part in (expired, probe) if part])
    if measure_cell(both) <= max_width:
        return both

    has_lost_writes = view.probe is not None and any(session.lost_writes for session in view.probe.sessions)
    preferred = probe if has_lost_writes else expired
    return preferred if measure_cell(preferred) <= max_width else []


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
