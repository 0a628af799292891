"""Tests of which pods count as lingering."""

import pytest

from tests.unit.core.builders import make_pod
from zktui.clients.kube.codec import structs
from zktui.clients.kube.codec.pod import decode_container
from zktui.core.kube.objects import Container, PodSpec
from zktui.core.zookeeper.linger import no_linger_reason

UNSET = "ZK_LINGER_SECONDS has no value in the pod spec"


def make_container(*values: str) -> Container:
    return Container("zk", env=tuple(("ZK_LINGER_SECONDS", value) for value in values))


def get_reason(*containers: Container, grace: int = 30, override: int | None = None) -> str:
    return no_linger_reason(make_pod("zk-0", spec=PodSpec(containers=containers, grace_period=grace)), override)


@pytest.mark.parametrize("value", ["0", "4", "05", "-5", "5.0", "5s", " 5", "5\n", "٥", "10000", "$(OTHER)"])
def test_value_that_is_invalid_or_too_short_does_not_count(value: str) -> None:
    assert get_reason(make_container(value)) == "ZK_LINGER_SECONDS is not a whole number from 5 to 9999"


def test_missing_variable_and_value_from_do_not_count() -> None:
    assert get_reason() == get_reason(make_container()) == UNSET
    assert get_reason(decode_container(structs.Container(env=[structs.EnvVar(name="ZK_LINGER_SECONDS")]))) == UNSET


def test_any_container_can_linger_and_last_definition_wins() -> None:
    assert get_reason(make_container(), make_container("0", "5")) == ""
    assert get_reason(make_container("5", "0")) != ""


@pytest.mark.parametrize(
    ("grace", "override", "reason"),
    [
        (6, None, ""),
        (5, None, "terminationGracePeriodSeconds is 5, and must exceed ZK_LINGER_SECONDS=5"),
        (30, 3, "--grace-period is 3, and must exceed ZK_LINGER_SECONDS=5"),
        (1, 10, ""),
    ],
)
def test_grace_period_must_exceed_linger(grace: int, override: int | None, reason: str) -> None:
    assert get_reason(make_container("5"), grace=grace, override=override) == reason
