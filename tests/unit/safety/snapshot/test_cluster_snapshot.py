"""Tests for converting replies to observations, and for what a failed read means for the quorum."""

import random

import pytest

from tests.unit.maintenance.sim.cluster import SimWorld
from zktui.core.interfaces import Rejection
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, to_observation


@pytest.mark.parametrize(
    ("message", "advice"), [("Unauthorized", "log in again"), ("The plugin failed: run sso login", "run sso login")]
)
def test_expired_login_reason_includes_advice(message, advice):
    observation = to_observation(Rejection(401, "Unauthorized", message, 0.0), "pods")
    assert observation.denied
    assert observation.reason.endswith(advice)


@pytest.mark.parametrize(("pods", "health"), [(None, QuorumHealth.UNKNOWN), ((), QuorumHealth.NO_QUORUM)])
def test_only_a_pod_list_that_was_read_shows_a_lost_quorum(pods, health):
    world = SimWorld(random.Random(1))
    ensemble = world.get_ensemble()
    snapshot = ClusterSnapshot(
        at=0.0,
        timestamp=0.0,
        pods={ensemble.key: Observation(0.0, pods)},
        configs={ensemble.key: Observation(0.0, world.get_config())},
    )

    quorum = snapshot.evaluate_quorum(ensemble, now=0.0)
    assert (quorum.health, quorum.voters) == (health, 3)
    assert snapshot.build_facts(ensemble).view.quorum == quorum
