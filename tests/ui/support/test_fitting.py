"""Every function that fits text ends, and keeps its promise, at every width from 0.

A widget has the width 0 until its first layout, and a margin can make a width negative.
"""

import random

import pytest
from rich.segment import Segment
from rich.style import Style

from tests.real_names import EKS, GKE
from tests.ui.maintenance import run_states
from tests.ui.maintenance.run_scenes import build_view
from zktui.cli.handlers.document import format_document
from zktui.cli.handlers.output import TextColumn, format_table
from zktui.cli.styled_text import format_fields, format_paragraph, format_prose
from zktui.core.diagnosis.problem import Problem, Severity, SubjectKind
from zktui.core.zookeeper.log_quote import LogQuote, QuoteKind
from zktui.tui.ensemble.alert_lines import build_alert_lines
from zktui.tui.ensemble.alerts import Alert, DatedAlert, KeySuggestion
from zktui.tui.ensemble.health_bar import HealthLine
from zktui.tui.logs.wrapping import iter_wrapped_lines
from zktui.tui.maintenance.panels import details, header, node_table, pdb
from zktui.tui.reports.screen import _format_nodes
from zktui.tui.screens.help import HelpSection, lay_out_columns
from zktui.tui.support.format import format_progress_bar, measure_cell, pad_cell
from zktui.tui.support.text import (
    Span,
    elide_middle,
    fit_spans,
    fit_to_width,
    sanitize,
    shorten_names,
    to_plain_text,
    to_segments,
)
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column, fill_width, layout_columns
from zktui.tui.widgets.confirm import MAX_PINNED_LINES, _wrap_pinned
from zktui.tui.widgets.page import build_row, build_table_rows, wrap_row
from zktui.tui.widgets.status_line import StatusLine, StatusPart, layout_line
from zktui.util.cells import cut_to_width, measure_width
from zktui.util.document import Command, Fields, Hint, Paragraph, Section, Table, TableColumn
from zktui.util.short_names import ShortNames

pytestmark = pytest.mark.timeout(60)

WIDTHS = (-3, -1, *range(14), 20, 33, 58, 80, 200)
SAMPLES_PER_WIDTH = 12
NODES = (*GKE.nodes[:3], *EKS.nodes[:3])
NAMES = ShortNames(NODES)
WORDS = (*NODES, "a", "zk-0", "日本語", "語" * 9, "e\u0301", "🙂", "[/red]", "\x1b[2J", "x" * 70, "--spare 0", "…")
STYLES = {tone: Style() for tone in Tone}


class Sample:
    """Random text for one width."""

    def __init__(self, width, number):
        self.rng = random.Random(f"{width}/{number}")
        self.width = width
        self.cells = max(0, width)

    def make_text(self):
        words = self.rng.choices(WORDS, k=self.rng.choice((0, 1, 1, 2, 3, 8)))
        return sanitize(" ".join(words))

    def make_spans(self):
        return tuple(Span(self.make_text()) for _ in range(self.rng.randrange(4)))


@pytest.fixture
def samples():
    return [Sample(width, number) for width in WIDTHS for number in range(SAMPLES_PER_WIDTH)]


def remove_spaces(text):
    return "".join(text.split())


def test_fit_to_width_fills_the_width(samples):
    for sample in samples:
        fitted = fit_to_width(sample.make_text(), sample.width, sample.rng.choice(("left", "right")))
        assert measure_width(fitted) == sample.cells


def test_elide_middle_keeps_both_ends_within_the_width(samples):
    for sample in samples:
        text = sample.make_text().replace("…", "")
        elided = elide_middle(text, sample.width, sample.rng.choice((None, 0, 6, 500)))
        assert measure_width(elided) <= sample.cells
        if measure_width(text) <= sample.width:
            assert elided == text
        elif sample.width > 0:
            head, tail = elided.split("…")
            assert text.startswith(head.rstrip()) and text.endswith(tail)


def test_spans_fit_and_are_unchanged_if_there_is_room(samples):
    for sample in samples:
        spans = sample.make_spans()
        fitted = fit_spans(spans, sample.width, NAMES)
        assert measure_cell(fitted) <= sample.cells
        assert measure_cell(shorten_names(spans, sample.width, NAMES)) <= measure_cell(spans)
        if measure_cell(spans) <= sample.width:
            assert to_plain_text(fitted) == to_plain_text(spans)


def test_segments_bars_and_padded_cells_fill_the_width(samples):
    for sample in samples:
        spans = sample.make_spans()
        assert sum(segment.cell_length for segment in to_segments(spans, sample.width, STYLES)) == sample.cells
        assert measure_cell(pad_cell(spans, sample.width)) == max(sample.cells, measure_cell(spans))
        assert len(format_progress_bar(sample.rng.random(), 1, sample.width)) == sample.cells


def test_short_names_stay_distinct(samples):
    for sample in samples:
        forms = {NAMES.shorten(name, sample.width) for name in NODES}
        assert len(forms) == len(NODES)
        assert max(map(measure_width, forms)) <= max(sample.width, len("…#1"))
        assert _format_nodes(NODES[: sample.rng.randrange(1, 4)], NAMES, sample.width) or sample.width <= 0


def test_wrapped_log_line_loses_nothing(samples):
    for sample in samples:
        texts = [span.text for span in sample.make_spans()]
        lines = list(iter_wrapped_lines(map(Segment, texts), sample.width, Segment("↪")))
        assert "".join(line.text for line in lines).replace("↪", "") == "".join(texts)
        assert all(line.cell_length <= max(sample.width, 3) for line in lines)


def test_wrapped_row_loses_nothing(samples):
    for sample in samples:
        head = sample.rng.choice(("", " ", "label: "))
        row = build_row(head, sample.make_spans())
        lines = wrap_row(row, sample.width)
        if sample.width >= 2:  # the width of a wide character
            assert remove_spaces("".join(line.plain for line in lines)) == remove_spaces(head + row.body.plain)
        assert 1 <= len(_wrap_pinned(row, sample.width)) <= MAX_PINNED_LINES


def test_columns_fit_unless_each_has_only_one_cell(samples):
    for sample in samples:
        rng = sample.rng
        columns = [Column("", rng.randrange(9), rng.choice((0, 20)), drop_priority=rng.randrange(3)) for _ in range(4)]
        placed, gap = layout_columns(columns, [rng.randrange(40) for _ in columns], sample.width)
        widths = [column.width for column in fill_width(columns, placed, gap, sample.width)]
        assert sum(widths) + gap * (len(widths) - 1) <= sample.width or max(widths, default=0) <= 1


def test_table_row_stays_on_one_line(samples):
    columns = (TableColumn("pod", keeps_end=True), TableColumn("node"), TableColumn("note", drop_priority=1))
    for sample in samples:
        for row in build_table_rows(columns, [[sample.make_text() for _ in columns]]):
            (line,) = wrap_row(row, sample.width, NAMES)
            assert line.cell_length <= max(sample.width, len(" … …"))


def test_status_line_fits(samples):
    for sample in samples:
        optional = StatusPart(sample.make_spans(), drop_priority=1, fallback=StatusPart((Span("x"),), drop_priority=2))
        line = StatusLine((StatusPart(sample.make_spans(), truncatable=True),), (optional,))
        assert layout_line(line, sample.width, NAMES).cell_length <= max(1, sample.width)


async def test_health_line_counts_the_ensembles_that_it_hides(samples, world):
    quorum = world.store.get_view().ensembles[0].quorum
    for sample in samples:
        text = HealthLine(ensembles=tuple((f"zk{number}", quorum) for number in range(5))).render(sample.width).plain
        shown = text.count("zk")
        assert shown == 5 or f"+{5 - shown} more" in text


def test_alert_with_a_quote_fits(samples):
    for sample in samples:
        quote = LogQuote(QuoteKind.ERROR, (sample.make_text(), "last words"), advice=sample.make_text())
        problem = Problem(
            code=sample.rng.choice(("member-down", "no-quorum")),
            severity=Severity.CRITICAL,
            kind=SubjectKind.ENSEMBLE,
            subject="zk",
            summary=sample.make_text(),
            next_step=sample.make_text(),
            quote=quote,
        )
        suggestion = sample.rng.choice((None, KeySuggestion.LOGS))
        alert = Alert(problem.summary, (), problem.severity, suggestion, problem, problem.next_step)
        height = sample.rng.choice((0, 23))
        lines = build_alert_lines(
            [DatedAlert(alert, "14:00", is_brief=False)],
            width=sample.width,
            screen_height=height,
            names=NAMES,
            show_keys=True,
        )
        rendered = [line.render(sample.width, NAMES) for line in lines]
        if sample.width >= 58:
            assert all(line.cell_length <= sample.width for line in rendered)
            assert any("> last words" in line.plain for line in rendered)


def test_help_lines_are_equally_wide(samples):
    for sample in samples:
        sections = [HelpSection(sample.make_text(), ((Span("x y"), sample.make_text()),)) for _ in range(3)]
        widths = {measure_cell(line) for line in lay_out_columns(sections, sample.width)}
        if sample.width >= 20:
            assert len(widths) == 1 and widths.pop() <= sample.width


@pytest.mark.parametrize("state", run_states.STATES)
async def test_panels_of_a_run(state):
    view = build_view(run_states.STATES[state]())
    for width in WIDTHS:
        assert header.build_ensemble_lines(view, width, 3, NAMES)
        header.build_progress_line(view, width)
        assert len(pdb.build_rows(view, width, 6)) <= 6
        for node in view.nodes:
            assert node_table.format_steps(node.steps, width) or not node.steps
            for row in details.build_rows(view, node, width, compact=False):
                assert wrap_row(row, width, NAMES)


def test_terminal_text_loses_nothing(samples):
    for sample in samples:
        text = sample.make_text()
        assert remove_spaces(format_paragraph(text, sample.width, head="- ")) == remove_spaces(f"-{text}")
        assert remove_spaces(format_prose(f"  {text}", sample.width)) == remove_spaces(text)
        assert measure_width(cut_to_width(text, sample.width)) <= sample.cells

        columns = (TextColumn("A", str), TextColumn("B", lambda _: "b"))
        blocks = (
            Paragraph(text),
            Command(text),
            Hint("retry", "r", text),
            Fields((("label", text),)),
            Table((TableColumn("a"), TableColumn("b")), ((text, "b"),)),
        )
        outputs = (
            "".join(format_fields([("label", text)], sample.width)),
            format_table([text], *columns, width=sample.width),
            *(format_document((Section("Title", (block,)),), sample.width) for block in blocks),
        )
        assert all(remove_spaces(text) in remove_spaces(output) for output in outputs)
