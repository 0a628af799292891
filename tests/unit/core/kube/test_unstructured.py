"""Tests that the JSON accessors return a default for a value that is missing or has another type."""

import pytest

from zktui.core.kube.unstructured import (
    find_timestamp,
    get_float,
    get_items,
    get_replicas,
    get_string,
    get_text,
    parse_object,
)


def test_only_get_text_converts_numbers():
    assert (get_text({"port": 2181}, "port"), get_string({"port": 2181}, "port")) == ("2181", "")
    assert get_string({"hosts": ["zk-0"]}, "hosts", 0) == "zk-0"


def test_string_is_neither_number_nor_list():
    assert (get_float({"seconds": 2}, "seconds"), get_float({"seconds": "2"}, "seconds")) == (2.0, 0.0)
    assert (get_items({"nodes": ["a", 1]}, "nodes"), get_items({"nodes": "ab"}, "nodes")) == (["a", 1], ())


@pytest.mark.parametrize(("spec", "replicas"), [({"replicas": 3}, 3), ({"replicas": 0}, 0), ({}, 1), (None, 1)])
def test_replicas_default_to_one_only_when_absent(spec, replicas):
    assert get_replicas({"spec": spec}) == replicas


def test_find_timestamp_returns_first_valid_value_even_at_epoch():
    event = {"bad": "yesterday", "first": "1970-01-01T00:00:00Z", "second": "2026-01-01T00:00:00Z"}
    assert find_timestamp(event, ("missing",), ("bad",), ("first",), ("second",)) == 0.0
    assert find_timestamp(event, ("missing",), ("bad",)) is None


@pytest.mark.parametrize("encoded", [b"", b"[1]", b"null", b"{", b'{"a": "\xff"}'])
def test_anything_but_json_object_parses_as_empty(encoded):
    assert parse_object(encoded) == {}
