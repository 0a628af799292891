"""Replies as readings."""

import pytest

from zktui.core.interfaces import Rejection
from zktui.maintenance.snapshot.cluster_snapshot import to_observation


@pytest.mark.parametrize(
    ("message", "told"), [("Unauthorized", "log in again"), ("The plugin failed: run sso login", "run sso login")]
)
def test_a_login_that_has_ended_says_what_to_do(message, told):
    reading = to_observation(Rejection(401, "Unauthorized", message, 0.0), "pods")
    assert reading.denied
    assert reading.reason.endswith(told)
