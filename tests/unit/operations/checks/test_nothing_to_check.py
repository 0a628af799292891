"""A check must not pass only because there was nothing to look at."""

from __future__ import annotations

from msgspec.structs import replace

from tests.unit.operations.checks.inventories import DENIED, check_of, healthy, node, results, with_command
from zktui.core.zookeeper.quorum import assemble_members
from zktui.operations.checks.inventory.model import Known
from zktui.operations.checks.model import Chapter, Check, Evidence, Result
from zktui.operations.checks.rules.configuration import configuration
from zktui.operations.checks.rules.discovery import discovery
from zktui.operations.checks.rules.fixes import still_needed
from zktui.operations.checks.rules.node_failure import nodes
from zktui.operations.checks.rules.update_strategy import update


def test_a_statefulset_without_pods_does_not_run_the_newest_template() -> None:
    assert update(replace(healthy(), pods=())).result is Result.UNKNOWN


def test_a_statefulset_without_pods_still_needs_its_patch() -> None:
    patch = ("kubectl patch statefulset zk -p {}",)
    check = Check("code", Chapter.DEPLOY, "title", (Evidence("", Result.FAIL, "broken"),), patch=patch)
    assert still_needed(replace(healthy(), pods=()), check) == patch


def test_a_node_that_an_unscheduled_member_needs_is_not_spare() -> None:
    inventory = replace(healthy(), pods=healthy().pods[:2])
    assert check_of(nodes, inventory, "nodes.spare").result is Result.PASS
    three_nodes = Known(tuple(node(f"node-{number}") for number in (1, 2, 3)), "")
    assert check_of(nodes, replace(inventory, nodes=three_nodes), "nodes.spare").result is Result.WARN


def test_the_only_readable_file_does_not_match_the_others() -> None:
    inventory = with_command(healthy(), "config", DENIED, ("zk-1", "zk-2"))
    assert results(check_of(configuration, inventory, "configuration.zoo-cfg"))["zk-0"] is Result.UNKNOWN


def test_names_do_not_resolve_to_pods_without_an_address() -> None:
    inventory = replace(healthy(), pods=tuple(replace(pod, ip="") for pod in healthy().pods))
    assert check_of(discovery, inventory, "discovery.resolves").result is Result.UNKNOWN


def test_members_that_were_not_reached_are_not_zero_of_three() -> None:
    inventory = healthy()
    inventory = replace(inventory, members=assemble_members(inventory.pods, {}, inventory.config.value))
    check = check_of(nodes, inventory, "nodes.single-node")
    assert check.result is Result.UNKNOWN
    assert "0 of 3" not in check.evidence[0].text
