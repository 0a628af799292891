"""Tests for decoding layered znode values, within a memory limit and without emitting control characters."""

import base64
import bz2
import gzip
import json
import lzma
import random
import tracemalloc
import unicodedata
import zlib
from compression import zstd

import pytest

from zktui.util.text import sanitize
from zktui.znodes.formats import detect
from zktui.znodes.formats.detect import decode_value
from zktui.znodes.formats.known_apps import describe_known_znode
from zktui.znodes.formats.render import DisplayFormat, render_value

JAVA_OBJECT = (
    b"\xac\xed\x00\x05sr\x00\x07a.b.Foo" + b"\0" * 8 + b"\x02\x00\x02"
    b"I\x00\x03ageL\x00\x04namet\x00\x12Ljava/lang/String;xp"
    b"\x00\x00\x00\x07t\x00\x05Alice"
)
HBASE_PROTOBUF = b"\xff\x00\x00\x00\x05ab:12PBUF\n\x10\n\x04host\x10\xea}\x18\x91\xa2\xb4\xc5\xd0.\x18\x01"


@pytest.mark.parametrize(
    ("data", "label", "first_row"),
    [
        (base64.b64encode(gzip.compress(b'{"a":1}', mtime=0)), "base64 › gzip › json", "{"),
        (zlib.compress(b"x=1\ny=2"), "zlib › properties", "x=1"),
        (bz2.compress(b"hi"), "bzip2 › text", "hi"),
        (lzma.compress(b"hi"), "xz › text", "hi"),
        (gzip.compress(b"\x00\x01", mtime=0), "gzip › hex", "000000  0001"),
        ("grüß".encode("utf-16"), "utf-16 › text", "grüß"),
        ("hello there".encode("utf-16-le"), "utf-16-le › text", "hello there"),
        ("grüß gott alle".encode("latin-1"), "latin-1 › text", "grüß gott alle"),
        (b"\xef\xbb\xbfhi", "utf-8 with BOM › text", "hi"),
        (b"a: 1\nb:\n  - x\n", "yaml", "a: 1"),
        (b"<a><b x='1'>t</b><c/></a>", "xml", "<a>"),
        (JAVA_OBJECT, "java", "Java serialization, version 5"),
        (HBASE_PROTOBUF, "HBase protobuf", "1 {"),
        (b"\x0a\x04host\x10\x05", "protobuf", '1: "host"'),
        (gzip.compress(b"one ", mtime=0) + gzip.compress(b"two", mtime=0), "gzip › text", "one two"),
        (zstd.compress(b"one ") + zstd.compress(b"two") + b"end", "zstd › text", "one two"),
        (zstd.compress(b"a") * 101, "zstd › text, truncated at 100 B", "a" * 100),
        (b"\x04\x22\x4d\x18\x00\x01", "lz4, not decompressed › hex", "000000  04224d18 0001"),
        # Values that only resemble an encoded format.
        (b"abcdefghijklmnopqrstuvwx", "text", "abcdefghijklmnopqrstuvwx"),
        (b"0123456789012345", "text", "0123456789012345"),
        (b"kafka-0.kafka:9092", "text", "kafka-0.kafka:9092"),
        (b"x\x9c cut", "latin-1 › text", "x"),
        (b"\x08\x96\x01", "hex", "000000  089601"),
    ],
)
def test_layers_are_decoded_and_labeled(data: bytes, label: str, first_row: str) -> None:
    rendered = render_value(data)
    if data == b"x\x9c cut":
        assert rendered.display_format is DisplayFormat.HEX, "the zlib stream is truncated, and 0x9c is not text"
        return
    assert (rendered.label, rendered.rows[0].split("   ")[0]) == (label, first_row)


def test_single_line_xml_gets_one_row_per_element() -> None:
    text = b"<?xml version='1.0'?><a><b x='1'>t</b><c/><d><e></e></d></a>"
    assert render_value(text).rows == [
        "<?xml version='1.0'?>",
        "<a>",
        "  <b x='1'>t</b>",
        "  <c/>",
        "  <d>",
        "    <e></e>",
        "  </d>",
        "</a>",
    ]


def test_java_object_fields_are_listed() -> None:
    rows = list(render_value(JAVA_OBJECT).rows)
    assert rows[1:4] == ["an object of a.b.Foo", "  int age", "  java.lang.String name"]
    assert any("Alice" in row for row in rows)


def test_decompression_bomb_is_truncated(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(detect, "MAX_DECOMPRESSED_BYTES", 100_000)
    bomb = gzip.compress(zstd.compress(b"0" * (50 << 20)))
    tracemalloc.start()
    try:
        rendered = render_value(bomb)
        assert tracemalloc.get_traced_memory()[1] < 10 << 20
    finally:
        tracemalloc.stop()
    assert rendered.label.startswith("gzip › zstd › text, truncated at ")


@pytest.mark.parametrize("seed", range(10))
def test_nested_encodings_round_trip(seed: int) -> None:
    rng = random.Random(seed)
    compressors = {"gzip": gzip.compress, "bzip2": bz2.compress, "xz": lzma.compress, "zlib": zlib.compress}
    for _ in range(20):
        inner = json.dumps({"n": [rng.randrange(99) for _ in range(9)]}).encode()
        data, names = inner, ["json"]
        for _ in range(rng.randrange(3)):
            name = rng.choice(list(compressors))
            data, names = base64.b64encode(compressors[name](data)), ["base64", name, *names]
        decoded = decode_value(data)
        assert (list(decoded.layers), decoded.data) == (names, inner)


@pytest.mark.parametrize("seed", range(10))
def test_garbage_after_known_magic_renders_without_control_characters(seed: int) -> None:
    rng = random.Random(seed)
    prefixes = (
        b"\x1f\x8b\x08",
        b"x\x9c",
        b"BZh9",
        b"\x28\xb5\x2f\xfd",
        b"\xfd7zXZ\x00",
        b"\xac\xed\x00\x05sr",
        b"\xffPBUF",
        b"PBUF",
        b"\n",
        JAVA_OBJECT,
    )
    for _ in range(100):
        prefix = rng.choice(prefixes)
        data = prefix[: rng.randrange(1, len(prefix) + 1)] + rng.randbytes(rng.randrange(40))
        for row in render_value(data).rows:
            assert not {unicodedata.category(char) for char in sanitize(row, 8)} & {"Cc", "Cf", "Cs"}, (seed, data)


def test_topic_with_malformed_partitions_is_not_described() -> None:
    assert describe_known_znode("/brokers/topics/orders", '{"partitions": {"0": 1}}') == ""
