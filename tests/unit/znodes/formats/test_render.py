from __future__ import annotations

import json
import random
import unicodedata

import pytest

from zktui.core.interfaces import Znode
from zktui.core.zookeeper.types import Stat
from zktui.util.text import sanitize
from zktui.znodes.formats import render as znodetext
from zktui.znodes.formats.render import (
    DisplayFormat,
    build_stat_rows,
    format_owner,
    format_size,
    format_stat_time,
    indent_json,
    render_value,
    summarize_znode,
)

NOW = 1_790_000_000.0


@pytest.mark.parametrize(
    ("data", "form", "rows"),
    [
        (
            b'{"a": [1, {}], "b": null}',
            DisplayFormat.JSON,
            ["{", '  "a": [', "    1,", "    {}", "  ],", '  "b": null', "}"],
        ),
        (b"[]", DisplayFormat.JSON, ["[]"]),
        (b"{broken", DisplayFormat.TEXT, ["{broken"]),
        (b"12", DisplayFormat.TEXT, ["12"]),
        (b"one\r\ntwo\n", DisplayFormat.TEXT, ["one", "two", ""]),
        ("grüß".encode(), DisplayFormat.TEXT, ["grüß"]),
        (b"\xac\xed\x00\x05", DisplayFormat.HEX, ["000000  aced0005" + " " * 28 + " ····"]),
        (b"esc \x1b[31m", DisplayFormat.HEX, ["000000  65736320 1b5b3331 6d" + " " * 17 + "esc ·[31m"]),
        (b"", DisplayFormat.AUTO, []),
    ],
)
def test_data_is_shown_in_the_form_that_fits(data: bytes, form: DisplayFormat, rows: list[str]) -> None:
    shown = render_value(data)
    assert (shown.display_format, [row.rstrip() for row in shown.rows]) == (form, rows)


def test_a_form_wished_for_is_used_where_it_can_be() -> None:
    assert render_value(b"{}", DisplayFormat.TEXT).rows == ["{}"]
    assert render_value(b"\xff", DisplayFormat.TEXT).rows == ["\\xff"]
    assert render_value(b"12", DisplayFormat.JSON).display_format is DisplayFormat.JSON
    assert render_value(b"not json", DisplayFormat.JSON).display_format is DisplayFormat.TEXT
    assert render_value(b"{}", DisplayFormat.HEX).display_format is DisplayFormat.HEX


def test_hex_rows_hold_every_byte() -> None:
    data = bytes(range(256)) + b"tail"
    for columns in (8, 16):
        rows = render_value(data, DisplayFormat.HEX, columns).rows
        back = "".join(row[8 : 8 + 2 * columns + columns // 4] for row in rows)
        assert bytes.fromhex(back) == data


def test_json_keeps_its_tokens_as_they_were_written() -> None:
    text = '{"n": 1.10, "big": 12345678901234567890123, "e": 1e400, "n": 2, "esc": "\\u001b[31m \\" {[,:"}'
    assert indent_json(text) == [
        "{",
        '  "n": 1.10,',
        '  "big": 12345678901234567890123,',
        '  "e": 1e400,',
        '  "n": 2,',
        '  "esc": "\\u001b[31m \\" {[,:"',
        "}",
    ]


def test_indented_json_says_the_same_as_pythons_own() -> None:
    chance = random.Random(3)

    def value(depth: int) -> object:
        kind = chance.randrange(7 if depth < 4 else 5)
        if kind == 5:
            return [value(depth + 1) for _ in range(chance.randrange(4))]
        if kind == 6:
            return {f'k{n}"{{': value(depth + 1) for n in range(chance.randrange(4))}
        return chance.choice((None, True, -1.5, 7, "", 'a "quoted", [text]: {x}'))

    for _ in range(300):
        made = value(0)
        assert indent_json(json.dumps(made)) == json.dumps(made, indent=2).split("\n")


def test_json_that_nests_to_fill_the_memory_is_not_indented() -> None:
    assert indent_json("[" * 100_000 + "]" * 100_000) is None
    deep = "[" * 300 + ",".join("1" * 50_000) + "]" * 300
    assert json.loads(deep)
    assert indent_json(deep) is None
    assert render_value(deep.encode()).display_format is DisplayFormat.TEXT


def test_long_json_is_indented_only_when_asked_for(monkeypatch: pytest.MonkeyPatch) -> None:
    data = json.dumps(["x" * 20] * 20).encode()
    monkeypatch.setattr(znodetext, "MAX_AUTO_INDENT_BYTES", len(data) - 1)
    assert render_value(data).display_format is DisplayFormat.TEXT
    assert render_value(data, DisplayFormat.JSON).display_format is DisplayFormat.JSON


def test_long_lines_are_folded() -> None:
    rows = render_value(b"x" * (2 * znodetext.WRAP_WIDTH + 1)).rows
    assert [len(row) for row in rows] == [znodetext.WRAP_WIDTH, znodetext.WRAP_WIDTH, 1]


@pytest.mark.parametrize(
    ("value", "words"),
    [
        (0, ""),
        (0x1000_0A3B_4C5D_0001, "ephemeral 0x10000a3b4c5d0001"),
        (-(1 << 63), "container"),
        (-0x0100_0000_0000_0000 + 60_000, "TTL 60 s"),
    ],
)
def test_the_ephemeral_owner_field_is_read_for_what_it_is(value: int, words: str) -> None:
    assert format_owner(Stat(ephemeral_owner=value)) == words


def test_a_stat_names_everything() -> None:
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


def test_times_that_are_none_are_said_so() -> None:
    assert format_stat_time(0, NOW) == "never (since the beginning)"
    assert format_stat_time(1 << 62, NOW) == f"{1 << 62} ms"


def test_sizes() -> None:
    assert [format_size(n) for n in (0, 9_999, 20_480, 3 << 20)] == ["0 B", "9,999 B", "20 KiB", "3.0 MiB"]


def some_data(chance: random.Random) -> bytes | None:
    """What clients write: nothing, null, text in any encoding, JSON that was cut, control sequences, plain bytes."""
    text = "".join(chance.choice('aß\u202e€😀{}[]",:\\\n\r\t \x1b\x07\x00\x9b0') for _ in range(chance.randrange(60)))
    made = chance.choice(
        (text.encode(), text.encode("utf-16"), json.dumps([text, {text: None}]).encode(), b"[" + text.encode())
    )
    kind = chance.randrange(8)
    if kind == 0:
        return None
    return chance.randbytes(chance.randrange(80)) if kind < 4 else made[: chance.randrange(len(made) + 1)]


@pytest.mark.parametrize("seed", range(20))
def test_any_data_can_be_shown_in_every_form_and_nothing_of_it_is_obeyed(seed: int) -> None:
    chance = random.Random(seed)
    for _ in range(200):
        data = some_data(chance)
        stat = Stat(data_length=len(data or b""))
        znode = Znode("/a", data, stat)
        said = [*summarize_znode(znode, DisplayFormat.AUTO), *(value for _, value in build_stat_rows(znode, NOW))]
        assert any("null" in words for words in said) is (data is None)
        for form in DisplayFormat:
            shown = render_value(data or b"", form, chance.choice((8, 16)))
            assert bool(shown.rows) is bool(data)
            for row in shown.rows:
                seen = {unicodedata.category(char) for char in sanitize(row, 8)}
                assert not seen & {"Cc", "Cf", "Cs", "Zl", "Zp"}, (seed, data, row)
