"""Tests for rendering the values and stats of znodes."""

import json
import random
import unicodedata

import pytest

from zktui.core.interfaces import Znode
from zktui.core.zookeeper.types import Stat
from zktui.util.text import sanitize
from zktui.znodes.formats import render
from zktui.znodes.formats.json_layout import indent_json
from zktui.znodes.formats.render import (
    DisplayFormat,
    build_stat_rows,
    format_owner,
    format_stat_time,
    render_value,
    summarize_znode,
)

NOW = 1_790_000_000.0


@pytest.mark.parametrize(
    ("data", "display_format", "rows"),
    [
        (
            b'{"a": [1, {}], "b": null}',
            DisplayFormat.JSON,
            ["{", '  "a": [', "    1,", "    {}", "  ],", '  "b": null', "}"],
        ),
        (b"[]", DisplayFormat.JSON, ["[]"]),
        (b"[NaN]", DisplayFormat.TEXT, ["[NaN]"]),
        (b"{broken", DisplayFormat.TEXT, ["{broken"]),
        (b"12", DisplayFormat.TEXT, ["12"]),
        (b"one\r\ntwo\n", DisplayFormat.TEXT, ["one", "two", ""]),
        ("grüß".encode(), DisplayFormat.TEXT, ["grüß"]),
        (b"\xac\xed\x00\x05", DisplayFormat.HEX, ["000000  aced0005" + " " * 28 + " ····"]),
        (b"esc \x1b[31m", DisplayFormat.HEX, ["000000  65736320 1b5b3331 6d" + " " * 17 + "esc ·[31m"]),
        (b"", DisplayFormat.AUTO, []),
    ],
)
def test_display_format_is_chosen_from_data(data: bytes, display_format: DisplayFormat, rows: list[str]) -> None:
    rendered = render_value(data)
    assert (rendered.display_format, [row.rstrip() for row in rendered.rows]) == (display_format, rows)


def test_requested_format_is_used_if_possible() -> None:
    assert render_value(b"{}", DisplayFormat.TEXT).rows == ["{}"]
    assert render_value(b"\xff", DisplayFormat.TEXT).rows == ["\\xff"]
    assert render_value(b"12", DisplayFormat.JSON).display_format is DisplayFormat.JSON
    assert render_value(b"not json", DisplayFormat.JSON).display_format is DisplayFormat.TEXT
    assert render_value(b"{}", DisplayFormat.HEX).display_format is DisplayFormat.HEX


def test_hex_rows_hold_every_byte() -> None:
    data = bytes(range(256)) + b"tail"
    for columns in (8, 16):
        rows = render_value(data, DisplayFormat.HEX, columns).rows
        hex_digits = "".join(row[8 : 8 + 2 * columns + columns // 4] for row in rows)
        assert bytes.fromhex(hex_digits) == data


def test_size_of_indented_json_is_known_exactly_beforehand() -> None:
    rng = random.Random(3)

    def make_value(depth: int) -> object:
        kind = rng.randrange(7 if depth < 4 else 5)
        if kind == 5:
            return [make_value(depth + 1) for _ in range(rng.randrange(4))]
        if kind == 6:
            return {f'k{n}"{{': make_value(depth + 1) for n in range(rng.randrange(4))}
        return rng.choice((None, True, -1.5, 7, "", "ä\\", 'a "quoted", [text]: {x}'))

    for _ in range(300):
        document = make_value(0)
        text = json.dumps(document, ensure_ascii=False)
        indented = json.dumps(document, ensure_ascii=False, indent=2)
        size = len(indented.replace("\n", ""))
        assert indent_json(text, size) == indented
        assert indent_json(text, size - 1) is None


@pytest.mark.parametrize(("depth", "items"), [(20_000, 1), (500_000, 1), (64, 500_000)])
def test_deeply_nested_json_is_not_indented(depth: int, items: int) -> None:
    deep = "[" * depth + ",".join("1" * items) + "]" * depth
    assert render_value(deep.encode(), DisplayFormat.JSON).display_format is DisplayFormat.TEXT


def test_long_json_is_indented_only_on_request(monkeypatch: pytest.MonkeyPatch) -> None:
    data = json.dumps(["x" * 20] * 20).encode()
    monkeypatch.setattr(render, "MAX_AUTO_INDENT_BYTES", len(data) - 1)
    assert render_value(data).display_format is DisplayFormat.TEXT
    assert render_value(data, DisplayFormat.JSON).display_format is DisplayFormat.JSON


def test_long_lines_are_wrapped() -> None:
    rows = render_value(b"x" * (2 * render.WRAP_WIDTH + 1)).rows
    assert [len(row) for row in rows] == [render.WRAP_WIDTH, render.WRAP_WIDTH, 1]


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (0, ""),
        (0x1000_0A3B_4C5D_0001, "ephemeral 0x10000a3b4c5d0001"),
        (-(1 << 63), "container"),
        (-0x0100_0000_0000_0000 + 60_000, "TTL 60 s"),
    ],
)
def test_format_owner_decodes_ephemeral_owner_field(value: int, expected: str) -> None:
    assert format_owner(Stat(ephemeral_owner=value)) == expected


def test_stat_rows_list_every_field() -> None:
    stat = Stat(
        0xC_0000_0001, 0xC_0000_0002, int((NOW - 7200) * 1000), int(NOW * 1000), 3, 4, 5, 0, 214, 6, 0xC_0000_0003
    )
    rows = build_stat_rows(Znode("/a", b"x" * 214, stat, ("world:anyone:r", "sasl:ops:cdrwa")), NOW)
    assert rows == [
        ("cZxid", "c:00000001"),
        ("ctime", "2026-09-21 12:13:20Z, 120m ago"),
        ("mZxid", "c:00000002"),
        ("mtime", "2026-09-21 14:13:20Z, 0s ago"),
        ("pZxid", "c:00000003"),
        ("cversion", "4"),
        ("dataVersion", "3"),
        ("aclVersion", "5"),
        ("ephemeralOwner", "0x0: persistent, container or TTL"),
        ("dataLength", "214 B"),
        ("numChildren", "6"),
        ("acl", "world:anyone:r"),
        ("", "sasl:ops:cdrwa"),
    ]
    assert build_stat_rows(Znode("/a", b"", stat), NOW)[-1] == ("acl", "not readable")
    assert summarize_znode(Znode("/a", b"", stat), DisplayFormat.JSON) == ["json", "v3", "214 B"]


def test_format_stat_time_handles_zero_and_out_of_range() -> None:
    assert format_stat_time(0, NOW) == "not recorded"
    assert format_stat_time(1 << 62, NOW) == f"{1 << 62} ms"


def make_random_data(rng: random.Random) -> bytes | None:
    """Return data as clients write it: empty, null, encoded text, truncated JSON, control sequences or raw bytes."""
    text = "".join(rng.choice('aß\u202e€😀{}[]",:\\\n\r\t \x1b\x07\x00\x9b0') for _ in range(rng.randrange(60)))
    encoded = rng.choice(
        (text.encode(), text.encode("utf-16"), json.dumps([text, {text: None}]).encode(), b"[" + text.encode())
    )
    kind = rng.randrange(8)
    if kind == 0:
        return None
    return rng.randbytes(rng.randrange(80)) if kind < 4 else encoded[: rng.randrange(len(encoded) + 1)]


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize("seed", range(20))
def test_any_data_renders_in_every_format_without_control_characters(seed: int) -> None:
    rng = random.Random(seed)
    for _ in range(200):
        data = make_random_data(rng)
        stat = Stat(data_length=len(data or b""))
        znode = Znode("/a", data, stat)
        texts = [*summarize_znode(znode, DisplayFormat.AUTO), *(value for _, value in build_stat_rows(znode, NOW))]
        assert any("null" in text for text in texts) is (data is None)
        for display_format in DisplayFormat:
            rendered = render_value(data or b"", display_format, rng.choice((8, 16)))
            assert bool(rendered.rows) is bool(data)
            for row in rendered.rows:
                categories = {unicodedata.category(char) for char in sanitize(row, 8)}
                assert not categories & {"Cc", "Cf", "Cs", "Zl", "Zp"}, (seed, data, row)
