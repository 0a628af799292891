import pytest

from tests.real_names import GKE
from zktui.cli.handlers.document import format_document
from zktui.tui.widgets.document import build_document_rows
from zktui.tui.widgets.page import wrap_row
from zktui.util.document import (
    WARNING,
    Command,
    Fields,
    Hint,
    Paragraph,
    Styled,
    Table,
    TableColumn,
    TextStyle,
    build_section,
)
from zktui.util.short_names import ShortNames

NAMES = ShortNames(GKE.nodes)
TABLE = Table(
    (TableColumn("Node"), TableColumn("Role"), TableColumn("Moves to", drop_priority=1), TableColumn("Pods", True)),
    tuple((node, Styled("leader", TextStyle.LEADER), GKE.nodes[9], "12") for node in GKE.nodes[:2]),
)
DOCUMENT = (
    build_section("", Paragraph(f"{GKE.nodes[0]} is cordoned by another user.", WARNING), None),
    build_section("Empty", ()),
    build_section("Nodes", TABLE),
    build_section(
        "Next steps",
        Fields((("Hold", "manual"), ("Grace period", "[red]pod\x1b[2J default"))),
        [Hint("continue", "k", "--acknowledge x"), Hint("open the options", "o"), Hint("list", command="zktui runs")],
        Command(f"kubectl taint node {GKE.nodes[0]} a-"),
    ),
)


def render(document, width, **options):
    rows = build_document_rows(document, **options)
    return [line.plain.rstrip() for row in rows for line in wrap_row(row, width, NAMES)]


def test_text_output(snapshot):
    assert format_document(DOCUMENT) == snapshot


@pytest.mark.parametrize("width", [40, 78, 138])
def test_page_output(snapshot, width):
    assert "\n".join(render(DOCUMENT, width)) == snapshot


def test_confirmation_keeps_full_names():
    assert GKE.nodes[0] in render(DOCUMENT, 70, full_names=True)[0]


def test_table_rows_never_wrap_and_stay_distinct():
    for width in range(22, 140):
        lines = render((build_section("", TABLE),), width)
        assert len(set(lines)) == len(lines) == 3
        assert max(map(len, lines)) <= width
