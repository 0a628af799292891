"""Tests for parsing Kubernetes quantities, and for the canonical form that the API server stores."""

from decimal import Decimal

import pytest

from zktui.core.kube.quantity import canonicalize_quantity, parse_quantity
from zktui.core.zookeeper.jvm_heap import parse_heap_size


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("1", "1"),
        ("0.5", "0.5"),
        ("500m", "0.5"),
        ("1Gi", str(2**30)),
        ("1.5Gi", str(3 * 2**29)),
        ("1G", "1000000000"),
        ("1e3", "1000"),
        ("12E", str(12 * 10**18)),
    ],
)
def test_parse_quantity(text: str, value: str) -> None:
    assert parse_quantity(text) == Decimal(value)


@pytest.mark.parametrize("text", ["", "x", "1Q", "1 Gi", "Gi", "1e", "1e999999999", "١"])
def test_invalid_quantity_is_not_parsed_or_changed(text: str) -> None:
    assert parse_quantity(text) is None
    assert canonicalize_quantity(text) == text


@pytest.mark.parametrize(
    ("text", "canonical"),
    [
        ("0.5", "500m"),
        ("0.30", "300m"),
        ("1.0", "1"),
        ("1000m", "1"),
        ("2048Mi", "2Gi"),
        ("1.5Gi", "1536Mi"),
        ("1024", "1024"),
        ("1000", "1k"),
        ("10Gi", "10Gi"),
        ("0.0001", "100u"),
    ],
)
def test_canonicalize_quantity(text: str, canonical: str) -> None:
    assert canonicalize_quantity(text) == canonical
    assert canonicalize_quantity(canonical) == canonical


@pytest.mark.parametrize(
    ("text", "value"), [("512M", 2**29), ("512m", 2**29), ("2G", 2**31), ("1024k", 2**20), ("x", None)]
)
def test_parse_heap_size(text: str, value: int | None) -> None:
    assert parse_heap_size(text) == value
