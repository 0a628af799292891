"""Round trips between a value and its text in the editor."""

import base64
import bz2
import gzip
import random
import zlib
from compression import zstd

import pytest

from zktui.znodes.formats import editable
from zktui.znodes.formats.editable import open_value

STRINGS = ['""', '"a"', '"a b, c: {d}"', r'"\u00e4\/\""', r'"\\"', '"ä\u2028\u00a0"', r'"\ud83d\ude00"', '"NaN"']
SCALARS = [*STRINGS, "1.0", "1.50", "-0", "1E+2", "1e999", "9" * 5000, "true", "null"]
PACKERS = {
    "none": (bytes, bytes),
    "gzip": (gzip.compress, gzip.decompress),
    "zlib": (zlib.compress, zlib.decompress),
    "zstd": (zstd.compress, zstd.decompress),
}


def can_edit(text):
    return "\0" not in text


def make_tokens(rng, depth=0):
    """Return the tokens of an object or array, with duplicate keys and numbers that a parser would rewrite."""
    if depth > rng.randrange(4):
        return [rng.choice(SCALARS)]
    opener, closer = rng.choice(["{}", "[]"])
    tokens = []
    for _ in range(rng.randrange(4)):
        key = [rng.choice(STRINGS), ":"] if opener == "{" else []
        tokens += [",", *key, *make_tokens(rng, depth + 1)]
    return [opener, *tokens[1:], closer]


def add_white_space(rng, tokens):
    return "".join(token + rng.choice([" ", "\n", "\r\n", "\t "]) for token in tokens)


@pytest.mark.parametrize(("pack", "unpack"), PACKERS.values(), ids=PACKERS)
def test_compact_json_keeps_its_tokens_and_loses_only_white_space(pack, unpack):
    rng = random.Random(1)
    for _ in range(300):
        tokens = make_tokens(rng)
        data = pack("".join(tokens).encode())
        value = open_value(data, can_edit)
        assert "\n" in value.text or len(tokens) == 2

        assert value.encode(value.text) == data
        assert value.encode(add_white_space(rng, tokens)) == data
        assert value.normalize(add_white_space(rng, tokens)) == value.text

        new_tokens = make_tokens(rng)
        assert unpack(value.encode(add_white_space(rng, new_tokens))) == "".join(new_tokens).encode()
        invalid = add_white_space(rng, new_tokens[:-1])
        assert unpack(value.encode(invalid)) == invalid.encode()


@pytest.mark.parametrize(("pack", "unpack"), PACKERS.values(), ids=PACKERS)
def test_other_text_is_edited_as_it_is(pack, unpack):
    rng = random.Random(2)
    spaced = [add_white_space(rng, make_tokens(rng)) for _ in range(100)]
    for text in ["", "12", '{"a":1}\n', '\ufeff{"a":1}', "[NaN,1]", r'["\ud83d"]', "[" * 5000 + "]" * 5000, *spaced]:
        value = open_value(pack(text.encode()), can_edit)
        assert value.text == text
        assert unpack(value.encode("[ 1 ]")) == b"[ 1 ]"


@pytest.mark.parametrize("text", ["[1 2]", "[ NaN ]", "[1,\u00a02]", '[ "a\nb" ]', r'[ "\ud83d" ]', "[ 1, ]", " ", ""])
def test_invalid_json_is_written_as_typed(text):
    assert open_value(b"[1]", can_edit).encode(text) == text.encode()


def test_unedited_text_gives_back_any_damaged_value():
    rng = random.Random(3)
    for _ in range(2000):
        pack, _ = rng.choice(list(PACKERS.values()))
        data = bytearray(pack("".join(make_tokens(rng)).encode()))
        start = rng.randint(0, len(data))
        data[start : start + rng.choice([0, 1, 99])] = rng.randbytes(rng.randrange(3))
        value = open_value(bytes(data), can_edit)
        assert value.encode(value.text) == data


NOT_ONE_STREAM_OF_TEXT = {
    "trailing bytes": zlib.compress(b"text") + bytes(8),
    "two streams": gzip.compress(b"text") * 2,
    "cut short": gzip.compress(b"text")[:-1],
    "latin-1": gzip.compress(b"t\xe4xt"),
    "two layers": gzip.compress(gzip.compress(b"text")),
    "too large": gzip.compress(b"x" * 101),
    "two frames": zstd.compress(b"text") * 2,
    "frame cut short": zstd.compress(b"text")[:-1],
    "frame too large": zstd.compress(b"x" * 101),
    "bzip2": bz2.compress(b"text"),
}


@pytest.mark.parametrize("name", NOT_ONE_STREAM_OF_TEXT)
def test_other_compressed_values_are_edited_as_hex(name, monkeypatch):
    monkeypatch.setattr(editable, "MAX_DECOMPRESSED_BYTES", 100)
    data = NOT_ONE_STREAM_OF_TEXT[name]
    value = open_value(data, can_edit)
    assert value.encode(value.text + " ff") == data + b"\xff"


def test_base64_stays_wrapped():
    data = base64.b64encode(gzip.compress(b"text"))
    assert open_value(data, can_edit).text == data.decode()


@pytest.mark.parametrize("level", range(10))
def test_zlib_header_is_kept(level):
    data = zlib.compress(b"old", level)
    assert open_value(data, can_edit).encode("new")[:2] == data[:2]
