"""Tests that a check does not pass only because it had nothing to examine."""

from msgspec.structs import replace

from tests.unit.operations.checks.builders import (
    EXEC_DENIED,
    get_member_results,
    list_numbers,
    make_healthy_inventory,
    make_zoned_node,
    run_check,
    with_command_result,
)
from zktui.core.zookeeper.quorum import assemble_members
from zktui.operations.checks.inventory.model import Lookup
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckResult
from zktui.operations.checks.rules.configuration import check_configuration
from zktui.operations.checks.rules.discovery import check_discovery
from zktui.operations.checks.rules.fixes import filter_needed_commands
from zktui.operations.checks.rules.node_failure import check_node_failure
from zktui.operations.checks.rules.update_strategy import check_revisions


def test_revision_check_is_unknown_without_pods() -> None:
    assert check_revisions(replace(make_healthy_inventory(), pods=())).result is CheckResult.UNKNOWN


def test_fix_is_still_offered_for_statefulset_without_pods() -> None:
    patch = ("kubectl patch statefulset zk -p {}",)
    check = Check("code", Chapter.DEPLOY, "title", (CheckEvidence("", CheckResult.FAIL, "broken"),), fix_commands=patch)
    assert filter_needed_commands(replace(make_healthy_inventory(), pods=()), check) == patch


def test_node_needed_by_unscheduled_member_is_not_spare() -> None:
    inventory = replace(make_healthy_inventory(), pods=make_healthy_inventory().pods[:2])
    assert run_check(check_node_failure, inventory, "nodes.spare").result is CheckResult.PASS
    three_nodes = Lookup(tuple(make_zoned_node(f"node-{number}") for number in (1, 2, 3)), "")
    check = run_check(check_node_failure, replace(inventory, nodes=three_nodes), "nodes.spare")
    assert check.result is CheckResult.WARN


def test_drift_is_unknown_when_only_one_zoo_cfg_is_readable() -> None:
    inventory = with_command_result(make_healthy_inventory(), "config", EXEC_DENIED, ("zk-1", "zk-2"))
    check = run_check(check_configuration, inventory, "configuration.zoo-cfg")
    assert get_member_results(check)["zk-0"] is CheckResult.UNKNOWN


def test_dns_check_is_unknown_for_pods_without_ip() -> None:
    inventory = replace(
        make_healthy_inventory(), pods=tuple(replace(pod, ip="") for pod in make_healthy_inventory().pods)
    )
    assert run_check(check_discovery, inventory, "discovery.resolves").result is CheckResult.UNKNOWN


def test_unqueried_members_are_unknown_rather_than_down() -> None:
    inventory = make_healthy_inventory()
    inventory = replace(inventory, members=assemble_members(inventory.pods, {}, inventory.config.value))
    check = run_check(check_node_failure, inventory, "nodes.single-node")
    assert check.result is CheckResult.UNKNOWN
    assert list_numbers(check.evidence[0].text) == [0, 2, 3, 2], "a range of voters is left, not certainly none"
