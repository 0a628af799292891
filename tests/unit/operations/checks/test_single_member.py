"""An ensemble of one member, as `zktui deploy --members 1` makes it: what it lacks is told, and nothing is unknown."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import report
from tests.unit.operations.checks.inventories import check_of, ensemble, healthy
from zktui.core.zookeeper.quorum import assemble_members
from zktui.core.zookeeper.types import EnsembleConfig, ServerMode
from zktui.operations.checks.inventory.collect import with_standalone_config
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import CheckResult
from zktui.operations.checks.rules.deploy import check_deployment
from zktui.operations.checks.rules.identity import check_identity
from zktui.operations.checks.rules.node_failure import check_node_failure
from zktui.operations.checks.rules.process import check_process

UNTOLD = Lookup[EnsembleConfig](None, "a standalone server has no membership")


def alone(mode: ServerMode = ServerMode.STANDALONE) -> Inventory:
    pods = healthy().pods[:1]
    reports = {pods[0].uid: report(pods[0].key, mode)}
    config = with_standalone_config(ensemble(replicas=1), pods, reports, UNTOLD)
    members = assemble_members(pods, reports, config.value)
    return replace(healthy(), ensemble=ensemble(replicas=1), pods=pods, reports=reports, members=members, config=config)


@pytest.mark.parametrize("mode", [ServerMode.LOOKING, ServerMode.UNREACHABLE, ServerMode.UNKNOWN])
def test_only_a_server_that_says_so_stands_alone(mode: ServerMode) -> None:
    assert alone(mode).config is UNTOLD
    three = {pod.uid: report(pod.key, ServerMode.STANDALONE) for pod in healthy().pods}
    assert with_standalone_config(ensemble(), healthy().pods, three, UNTOLD) is UNTOLD


def test_it_is_its_ensemble_s_one_voter() -> None:
    found = check_of(check_deployment, alone(), "deploy.members")
    assert (found.result, found.evidence[1].text) == (CheckResult.PASS, "1 voter, 1 is a quorum")
    found = check_of(check_node_failure, alone(), "nodes.single-node")
    assert found.result is CheckResult.FAIL
    assert found.evidence[0].text.startswith("without node node-1 (zk-0) 0 of 1 ")
    found = check_of(check_process, alone(), "process.strategy")
    assert (found.result, found.evidence[-1].text) == (
        CheckResult.WARN,
        "it runs standalone: an update is an outage until it is back",
    )


def test_no_configuration_says_its_number() -> None:
    assert check_of(check_identity, alone(), "identity.myid").evidence[0].text == "myid 1, its ordinal and one"
    assert check_of(check_identity, alone(), "identity.distinct").evidence[0].text == "1 member, 1 number"
