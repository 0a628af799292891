"""Tests that format detection takes linear time. Quadratic code cannot finish these inputs within the test timeout."""

import gzip

import pytest

from zktui.znodes.formats.detect import decode_value, detect_text_format
from zktui.znodes.formats.known_apps import describe_known_znode
from zktui.znodes.formats.render import indent_xml, render_value
from zktui.znodes.sequence import parse_sequence_number

VALUE_SIZE = 1 << 20


def repeat(unit: str) -> str:
    return unit * (VALUE_SIZE // len(unit))


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize(
    ("prefix", "unit", "suffix", "kind"),
    [
        ("a: 1\nb: 2\n \t", " ", "!", "text"),
        ("a: 1\nb: 2\n\f", " ", "c: 3", "yaml"),
        ("a: 1\nb: 2\nc", " ", "!", "text"),
        ("a: 1\nb: 2\n", "-", "!", "yaml"),
        ("a: 1\nb: 2\n", ":", "", "text"),
        ("a=1\n", " ", "?", "text"),
        ("a=1\nb", " ", "?", "text"),
        ("", "\n", "!", "text"),
        ("", "\r\n", "!", "text"),
        ("", "<a ", "", "text"),
        ("<a>", "<a ", ">", "xml"),
        ('["', "\\\\", '"]', "json"),
        ("", "[", "", "text"),
    ],
)
def test_format_is_detected_despite_long_run(prefix: str, unit: str, suffix: str, kind: str) -> None:
    assert render_value((prefix + repeat(unit) + suffix).encode()).layers == kind


@pytest.mark.parametrize(("line", "kind"), [(" : x", "yaml"), (": x", "text"), ("\f: x", "text"), ("c d: x", "yaml")])
def test_yaml_key_may_contain_spaces(line: str, kind: str) -> None:
    assert detect_text_format(f"a: 1\nb: 2\n{line}") == kind


def test_base64_may_end_in_many_line_breaks() -> None:
    assert decode_value(("aGVsbG8sIHdvcmxkIQ" + repeat("\n") + " ").encode()).text == "hello, world!"


def test_xml_with_one_very_long_row_is_rendered() -> None:
    """A compressed value can expand beyond the size limit of a znode."""
    value = gzip.compress(f"<a>{'x' * 2 * VALUE_SIZE}{repeat('<>')}</a>".encode())
    rows = render_value(value).rows
    assert rows[0].startswith("<a>xxx") and "".join(rows).endswith("></a>")


def test_xml_with_unclosed_tags_is_not_indented() -> None:
    assert indent_xml("<a>" + repeat("<")) is None


@pytest.mark.parametrize("unit", [".", ".-", "_."])
def test_hbase_master_is_found_after_long_run(unit: str) -> None:
    value = f"a{repeat(unit)} _master-1.example.com. 16000"
    assert describe_known_znode("/hbase/master", value).endswith(", master-1.example.com")


@pytest.mark.parametrize(
    "unit", ["/tables", "/tables/t/replicas/r/x", "/hbase", "/brokers/topics", "/live_nodes/_solr"]
)
def test_long_unknown_path_is_not_described(unit: str) -> None:
    assert describe_known_znode(repeat(unit) + "/a/b", "") == ""


def test_clickhouse_table_is_named_from_first_tables_segment() -> None:
    assert describe_known_znode("/ch/tables/01/tables/t/replicas/r1", "") == "ClickHouse replica r1 of 01/tables/t"


@pytest.mark.parametrize("unit", ["1", "-", "_-1"])
def test_long_name_without_sequence_number_parses_as_none(unit: str) -> None:
    assert parse_sequence_number(repeat(unit) + "x") is None
