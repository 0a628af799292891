"""Tests for the system clock, which measures the age of observations."""

import sys
import time

import pytest

from zktui.util.system_clock import SystemClock


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has CLOCK_BOOTTIME")
def test_clock_advances_during_suspend(monkeypatch: pytest.MonkeyPatch) -> None:
    """After a suspend, an earlier observation must not seem fresh, and a Lease must not seem held."""
    clocks_after_suspend = {time.CLOCK_MONOTONIC: 100.0, time.CLOCK_BOOTTIME: 3700.0}
    monkeypatch.setattr(time, "clock_gettime", clocks_after_suspend.__getitem__)
    monkeypatch.setattr(time, "monotonic", lambda: 100.0)
    assert SystemClock().now() == 3700.0


def test_clock_is_monotonic() -> None:
    clock = SystemClock()
    times = [clock.now() for _ in range(1000)]
    assert times == sorted(times)
