"""Tests of protobuf decoding, with bodies built field by field as Kubernetes clients build them."""

import pytest

from zktui.demo.apiserver.protobuf import decode
from zktui.demo.storage.errors import ApiError


def encode_field(number: int, value: bytes | int) -> bytes:
    if isinstance(value, int):
        digits = bytearray()
        value &= (1 << 64) - 1
        while value > 127:
            digits.append(128 | value & 127)
            value >>= 7
        return bytes([number << 3]) + bytes(digits) + bytes([value])
    return bytes([number << 3 | 2, len(value)]) + value


def make_body(kind: bytes, raw: bytes) -> bytes:
    return b"k8s\x00" + encode_field(1, encode_field(1, b"v1") + encode_field(2, kind)) + encode_field(2, raw)


def test_delete_options() -> None:
    raw = (
        encode_field(1, 300)
        + encode_field(2, encode_field(1, b"uid"))
        + encode_field(3, 0)
        + encode_field(4, b"Foreground")
        + encode_field(5, b"All")
    )
    assert decode(make_body(b"DeleteOptions", raw)) == {
        "apiVersion": "v1",
        "kind": "DeleteOptions",
        "gracePeriodSeconds": 300,
        "preconditions": {"uid": "uid"},
        "orphanDependents": False,
        "propagationPolicy": "Foreground",
        "dryRun": ["All"],
    }


def make_pdb(field_number: int, amount: bytes) -> bytes:
    expression = encode_field(1, b"tier") + encode_field(2, b"In") + encode_field(3, b"a") + encode_field(3, b"b")
    selector = encode_field(1, encode_field(1, b"app") + encode_field(2, b"zk")) + encode_field(2, expression)
    return (
        encode_field(1, encode_field(1, b"zk-pdb"))
        + encode_field(2, encode_field(field_number, amount) + encode_field(2, selector))
        + encode_field(3, encode_field(1, 0))
    )


@pytest.mark.parametrize(
    ("raw", "key", "amount"),
    [
        (make_pdb(3, encode_field(1, 0) + encode_field(2, 1) + encode_field(3, b"")), "maxUnavailable", 1),
        (make_pdb(1, encode_field(1, 1) + encode_field(2, 0) + encode_field(3, b"50%")), "minAvailable", "50%"),
    ],
)
def test_decodes_pdb_created_by_kubectl(raw: bytes, key: str, amount: int | str) -> None:
    assert decode(make_body(b"PodDisruptionBudget", raw))["spec"] == {
        key: amount,
        "selector": {
            "matchLabels": {"app": "zk"},
            "matchExpressions": [{"key": "tier", "operator": "In", "values": ["a", "b"]}],
        },
    }


def test_decodes_config_map_created_by_kubectl() -> None:
    entry = encode_field(1, b"dns.security") + encode_field(2, b"a.b=0")
    raw = encode_field(1, encode_field(1, b"zk-dns")) + encode_field(2, entry)
    config_map = decode(make_body(b"ConfigMap", raw))
    assert (config_map["metadata"], config_map["data"]) == ({"name": "zk-dns"}, {"dns.security": "a.b=0"})


def test_decodes_negative_integer() -> None:
    assert decode(make_body(b"DeleteOptions", encode_field(1, -1)))["gracePeriodSeconds"] == -1


def test_decodes_maps_and_skips_unknown_fields() -> None:
    label = encode_field(11, encode_field(1, b"a") + encode_field(2, b"b"))
    raw = encode_field(1, encode_field(1, b"name") + label + encode_field(9, b"ignored"))
    assert decode(make_body(b"Namespace", raw))["metadata"] == {"name": "name", "labels": {"a": "b"}}


@pytest.mark.parametrize(
    ("raw", "code"),
    [
        (b"{}", 400),
        (b"k8s\x00", 400),
        (b"k8s\x00\x0a\xff", 400),
        (make_body(b"Namespace", b"\x0a\x7fshort"), 400),
        (make_body(b"Namespace", b"\x0d1234"), 400),
        (make_body(b"DaemonSet", b""), 415),
    ],
)
def test_malformed_or_unsupported_body_is_rejected(raw: bytes, code: int) -> None:
    with pytest.raises(ApiError) as caught:
        decode(raw)
    assert caught.value.code == code
