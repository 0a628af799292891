"""Tests for converting replies to observations."""

import pytest

from zktui.core.interfaces import Rejection
from zktui.safety.snapshot.cluster_snapshot import to_observation


@pytest.mark.parametrize(
    ("message", "advice"), [("Unauthorized", "log in again"), ("The plugin failed: run sso login", "run sso login")]
)
def test_expired_login_reason_includes_advice(message, advice):
    observation = to_observation(Rejection(401, "Unauthorized", message, 0.0), "pods")
    assert observation.denied
    assert observation.reason.endswith(advice)
