"""A check must not pass only because there was nothing to look at."""

from __future__ import annotations

from msgspec.structs import replace

from tests.unit.operations.checks.inventories import DENIED, check_of, healthy, node, results, with_command
from zktui.core.zookeeper.quorum import assemble_members
from zktui.operations.checks.inventory.model import Lookup
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckResult
from zktui.operations.checks.rules.configuration import check_configuration
from zktui.operations.checks.rules.discovery import check_discovery
from zktui.operations.checks.rules.fixes import filter_needed_commands
from zktui.operations.checks.rules.node_failure import check_node_failure
from zktui.operations.checks.rules.update_strategy import check_revisions


def test_a_statefulset_without_pods_does_not_run_the_newest_template() -> None:
    assert check_revisions(replace(healthy(), pods=())).result is CheckResult.UNKNOWN


def test_a_statefulset_without_pods_still_needs_its_patch() -> None:
    patch = ("kubectl patch statefulset zk -p {}",)
    check = Check("code", Chapter.DEPLOY, "title", (CheckEvidence("", CheckResult.FAIL, "broken"),), fix_commands=patch)
    assert filter_needed_commands(replace(healthy(), pods=()), check) == patch


def test_a_node_that_an_unscheduled_member_needs_is_not_spare() -> None:
    inventory = replace(healthy(), pods=healthy().pods[:2])
    assert check_of(check_node_failure, inventory, "nodes.spare").result is CheckResult.PASS
    three_nodes = Lookup(tuple(node(f"node-{number}") for number in (1, 2, 3)), "")
    assert check_of(check_node_failure, replace(inventory, nodes=three_nodes), "nodes.spare").result is CheckResult.WARN


def test_the_only_readable_file_does_not_match_the_others() -> None:
    inventory = with_command(healthy(), "config", DENIED, ("zk-1", "zk-2"))
    assert results(check_of(check_configuration, inventory, "configuration.zoo-cfg"))["zk-0"] is CheckResult.UNKNOWN


def test_names_do_not_resolve_to_pods_without_an_address() -> None:
    inventory = replace(healthy(), pods=tuple(replace(pod, ip="") for pod in healthy().pods))
    assert check_of(check_discovery, inventory, "discovery.resolves").result is CheckResult.UNKNOWN


def test_members_that_were_not_reached_are_not_zero_of_three() -> None:
    inventory = healthy()
    inventory = replace(inventory, members=assemble_members(inventory.pods, {}, inventory.config.value))
    check = check_of(check_node_failure, inventory, "nodes.single-node")
    assert check.result is CheckResult.UNKNOWN
    assert "0 of 3" not in check.evidence[0].text
