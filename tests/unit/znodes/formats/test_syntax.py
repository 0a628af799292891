"""An edit is warned of only if it breaks a value that was valid JSON, XML or YAML."""

import gzip

import pytest

from zktui.znodes.formats.syntax import find_broken_syntax_reason

ENTITIES = "".join(f'<!ENTITY e{n} "{f"&e{n - 1};" * 10}">' for n in range(1, 12))


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (b'{"a": 1}', b'{"a": 1,\n"b"}', ("JSON", "line 2")),
        (b'{"a": 1}', b"{a: 1}", ("JSON",)),
        (b"[1]", b"[NaN]", ("JSON",)),
        (b"[1]", b"", ("JSON",)),
        (b"[1]", None, ("JSON",)),
        (b"[1]", b"\x00\xff\x01", ("JSON",)),
        (b'\xef\xbb\xbf{"a": 1}', b'\xef\xbb\xbf{"a": }', ("JSON",)),
        (gzip.compress(b"[1]", mtime=0), gzip.compress(b"[1", mtime=0), ("JSON",)),
        (b"<a><b/></a>", b"<a>\n<b></a>", ("XML", "line 2")),
        (b'<?xml version="1.0"?>\r\n<!DOCTYPE a>\r\n<a/>', b"<a>&</a>", ("XML",)),
        (b"a: 1", b"a: 1\n b: 2", ("YAML", "line 2")),
        (b"a: !custom 1\n---\n- b", b"a: [1", ("YAML",)),
        (b"a: &x 1\nb: *x", b"b: *x", ("YAML", "alias")),
    ],
)
def test_broken_value_is_reported_with_its_format(old, new, expected):
    reason = find_broken_syntax_reason(old, new)
    assert all(part in reason for part in expected)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (b'{"a": 1}', b'{"a": ' + b"9" * 5000 + b"}"),
        (b'{"a": ', b'{"a'),
        (b"7", b"seven: ["),
        (b"true", b"on"),
        (b"some words", b"a: ["),
        (b"a=1\nb=2", b"a=[\nb"),
        (None, b"{"),
        (b"\x00\xff\x01", b"{"),
        (b"<a/>", b"<b>\xc3\xa9</b>"),
        (b"a: 1", b"- b"),
        (b"[1]", b"[" * 500_000 + b"]" * 500_000),
        (b"a: 1", b"a: " + b"[" * 1_000_000),
        (b"<a/>", f'<!DOCTYPE a [<!ENTITY e0 "x">{ENTITIES}]><a>&e11;</a>'.encode()),
    ],
    ids=range(13),
)
def test_valid_unstructured_or_unjudged_value_is_not_reported(old, new):
    assert find_broken_syntax_reason(old, new) == ""
