"""Tests for a one-member ensemble, as `zktui deploy --members 1` creates it.

Its weaknesses are reported, and no result is unknown.
"""

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_report
from tests.unit.operations.checks.builders import list_numbers, make_ensemble, make_healthy_inventory, run_check
from zktui.core.zookeeper.quorum import assemble_members
from zktui.core.zookeeper.types import EnsembleConfig, ServerMode
from zktui.operations.checks.inventory.collect import with_standalone_config
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import CheckResult
from zktui.operations.checks.rules.deploy import check_deployment
from zktui.operations.checks.rules.identity import check_identity
from zktui.operations.checks.rules.node_failure import check_node_failure
from zktui.operations.checks.rules.process import check_process

NO_MEMBERSHIP = Lookup[EnsembleConfig](None, "a standalone server has no membership")


def make_single_member_inventory(mode: ServerMode = ServerMode.STANDALONE) -> Inventory:
    pods = make_healthy_inventory().pods[:1]
    reports = {pods[0].uid: make_report(pods[0].key, mode)}
    config = with_standalone_config(make_ensemble(replicas=1), pods, reports, NO_MEMBERSHIP)
    members = assemble_members(pods, reports, config.value)
    return replace(
        make_healthy_inventory(),
        ensemble=make_ensemble(replicas=1),
        pods=pods,
        reports=reports,
        members=members,
        config=config,
    )


@pytest.mark.parametrize("mode", [ServerMode.LOOKING, ServerMode.UNREACHABLE, ServerMode.UNKNOWN])
def test_standalone_config_requires_single_member_in_standalone_mode(mode: ServerMode) -> None:
    assert make_single_member_inventory(mode).config is NO_MEMBERSHIP
    reports = {pod.uid: make_report(pod.key, ServerMode.STANDALONE) for pod in make_healthy_inventory().pods}
    assert (
        with_standalone_config(make_ensemble(), make_healthy_inventory().pods, reports, NO_MEMBERSHIP) is NO_MEMBERSHIP
    )


def test_standalone_server_counts_as_sole_voter() -> None:
    check = run_check(check_deployment, make_single_member_inventory(), "deploy.members")
    assert (check.result, list_numbers(check.evidence[1].text)) == (CheckResult.PASS, [1, 1])
    check = run_check(check_node_failure, make_single_member_inventory(), "nodes.single-node")
    assert check.result is CheckResult.FAIL
    assert list_numbers(check.evidence[0].text) == [0, 1, 1]
    check = run_check(check_process, make_single_member_inventory(), "process.strategy")
    assert (check.result, check.evidence[-1].member) == (CheckResult.WARN, "zk-0")


def test_standalone_myid_defaults_to_ordinal_plus_one() -> None:
    check = run_check(check_identity, make_single_member_inventory(), "identity.myid")
    assert (check.result, "ordinal" in check.evidence[0].text) == (CheckResult.PASS, True)
    check = run_check(check_identity, make_single_member_inventory(), "identity.distinct")
    assert check.result is CheckResult.PASS
