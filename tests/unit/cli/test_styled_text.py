"""Colors and wrapping on a terminal."""

import pytest

from tests.unit.cli.terminals import GREEN, RED, list_colored, measure_longest_line, strip_colors
from zktui.cli.handlers.document import format_document
from zktui.cli.handlers.output import TextColumn, format_table
from zktui.cli.registry import list_commands
from zktui.cli.styled_text import format_paragraph, format_prose
from zktui.util.document import FAILED, Command, Fields, Hint, Paragraph, Styled, TextStyle, build_section

SENTENCE = "The member on the second node stopped answering while the first was drained."


def format_lines(*blocks, width=40):
    return strip_colors(format_document((build_section("", *blocks),), width)).split("\n")


def test_text_wraps_at_words_beside_its_mark_or_label():
    assert format_lines(Paragraph(SENTENCE, FAILED), Fields((("Cause", SENTENCE),)), Paragraph(SENTENCE)) == [
        "✗ The member on the second node stopped",
        "  answering while the first was drained.",
        "Cause  The member on the second node",
        "       stopped answering while the first",
        "       was drained.",
        "The member on the second node stopped",
        "  answering while the first was drained.",
    ]


def test_each_line_keeps_its_colors_and_untrusted_text_adds_none():
    text = (Styled(SENTENCE, TextStyle.GOOD), " ", Styled("\x1b[32mlost", TextStyle.BAD))
    printed = format_paragraph(text, 40)
    assert " ".join(list_colored(printed, GREEN)) == SENTENCE
    assert list_colored(printed, RED) == ["␛[32mlost"]


def test_markup_and_emoji_codes_are_printed_literally():
    text = "[bold]a[/] :smile: 42"
    assert list_colored(format_paragraph(Styled(text, TextStyle.GOOD), 40), GREEN) == [text]


@pytest.mark.parametrize("word", ["日本語", "สวัสดีนะ", "👍🏽👍🏽👍🏽"])
def test_words_of_six_cells_wrap_alike(word):
    assert format_paragraph(f"{word} " * 7, 40).split("\n") == [" ".join([word] * 5), f"  {word} {word}"]


@pytest.mark.parametrize("head", ["", "12:00:00  ", "a label that takes most of the line  "])
def test_long_name_is_not_broken_if_a_line_can_hold_it(head):
    name = "n" * 37
    assert measure_longest_line(format_paragraph(f"{name} then {name} cordoned", 40, head=head)) <= 40


@pytest.mark.parametrize(
    "command",
    [
        "kubectl --context prod -n kafka delete pod zk-0 --grace-period 30",
        'kubectl patch pdb zk -p \'{"a": 1, "b": "x. y"}\' && zktui rollout resume zk',
        "env KUBECONFIG=/a:/b kubectl uncordon the-node-with-a-long-name",
        "zktui --context prod resume 20260101-000000-aaaa --exec 'a; b'",
        "--acknowledge unknown-zookeeper:kafka/the-other-server",
        *(f"zktui {name} --ensemble kafka/the-ensemble-of-the-brokers" for name in list_commands()),
    ],
)
def test_command_is_never_broken(command):
    blocks = (Command(command), Hint("go on", command=command), Paragraph(f"To go on, use {command}. {SENTENCE}"))
    lines = format_lines(*blocks)
    assert sum(command in line for line in lines) == len(blocks)
    assert all(len(line) <= 40 for line in lines if command not in line)


def test_sentence_about_a_program_is_not_a_command():
    assert measure_longest_line(format_prose(f"zktui never waits and kubectl does not either as {SENTENCE}", 40)) <= 40


def format_members(width):
    columns = (
        TextColumn("NAME", lambda name: name),
        TextColumn("NODE", lambda name: f"node-of-{name}"),
        TextColumn("ROLE", lambda _: Styled("follower", TextStyle.GOOD)),
        TextColumn("AGE", lambda _: "1d", is_minor=True),
    )
    return format_table(["zk-0"], *columns, width=width)


@pytest.mark.parametrize(
    ("width", "expected"),
    [
        (80, ["NAME   NODE           ROLE       AGE", "zk-0   node-of-zk-0   follower   1d"]),
        (30, ["NAME   NODE           ROLE", "zk-0   node-of-zk-0   follower"]),
        (21, ["NAME   NODE", "zk-0   node-of-zk-0", "", "NAME   ROLE       AGE", "zk-0   follower   1d"]),
        (18, ["NAME  zk-0", "NODE  node-of-zk-0", "ROLE  follower", "AGE   1d"]),
    ],
)
def test_table_fits_the_width(width, expected):
    assert strip_colors(format_members(width)).split("\n") == expected
