"""Tests for the checks of the server's user, resources, heap and update strategy."""

import re
from collections.abc import Mapping
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_storage
from tests.unit.operations.checks.builders import (
    EXEC_DENIED,
    POD_NAMES,
    PS_OUTPUT,
    get_member_results,
    list_numbers,
    make_exec_result,
    make_healthy_inventory,
    run_check,
    with_command_result,
    with_storage,
)
from tests.unit.operations.checks.rules.samples import (
    DATA_DIR_LISTING,
    RESOURCES,
    make_pod_document,
    make_process_inventory,
    make_statefulset_document,
)
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Check, CheckResult
from zktui.operations.checks.rules.process import check_process

ALL_PASS = dict.fromkeys(POD_NAMES, CheckResult.PASS)


def run_process_check(inventory: Inventory, name: str) -> Check:
    return run_check(check_process, inventory, f"process.{name}")


def make_inventory_with_pods(document: Mapping[str, Any]) -> Inventory:
    return make_process_inventory(pod_documents=dict.fromkeys(POD_NAMES, document))


def test_healthy_ensemble_passes() -> None:
    assert {c.code: c.result for c in check_process(make_process_inventory())} == {
        f"process.{name}": CheckResult.PASS for name in ("user", "group", "resources", "heap", "update", "strategy")
    }


def test_checks_are_unknown_when_reads_fail() -> None:
    inventory = replace(make_healthy_inventory(), statefulset=Lookup(None, "not permitted"), pod_documents={})
    for name in ("id", "processes", "data-folder"):
        inventory = with_command_result(inventory, name, EXEC_DENIED)
    assert {c.result for c in check_process(inventory)} == {CheckResult.UNKNOWN}


@pytest.mark.parametrize(
    ("ps_user", "users"), [("zookeep+", ["1000"]), ("1000", ["1000"]), ("nobody", ["nobody", "1000"])]
)
def test_user_evidence_compares_server_and_exec_user(ps_user: str, users: list[str]) -> None:
    ps_output = PS_OUTPUT.replace("zookeep+ ", f"{ps_user:<9}")
    inventory = with_command_result(make_process_inventory(), "processes", make_exec_result(ps_output))
    assert re.findall(r"user (\w+)", run_process_check(inventory, "user").evidence[0].text) == users


ROOT_ID_RESULT = make_exec_result("uid=0(root) gid=0(root) groups=0(root)\n")
PROC_STATUS = "Name:\tjava\nUid:\t1000\t1000\t1000\t1000\nGid:\t1000\t1000\t1000\t1000\nGroups:\t1000 2000 \n"


def test_root_fails() -> None:
    as_root = make_exec_result(PS_OUTPUT.replace("zookeep+", "root    "))
    root_exec = with_command_result(make_process_inventory(), "id", ROOT_ID_RESULT, ("zk-1",))
    inventory = with_command_result(root_exec, "processes", as_root, ("zk-1",))
    check = run_process_check(inventory, "user")
    assert get_member_results(check) == {**ALL_PASS, "zk-1": CheckResult.FAIL}
    assert "runAsNonRoot" in check.fix_commands[0]


def test_image_that_drops_root_for_server_passes() -> None:
    inventory = with_command_result(
        with_command_result(make_process_inventory(), "id", ROOT_ID_RESULT), "server", make_exec_result(PROC_STATUS)
    )
    assert get_member_results(run_process_check(inventory, "user")) == ALL_PASS
    text = run_process_check(inventory, "user").evidence[0].text
    assert re.findall(r"user (\w+)", text) == ["1000", "0"]
    # The kernel reports numeric IDs for the process, so the directory's owner is compared by ID, not by name.
    for owner_ids, result in (("1000 1000", CheckResult.PASS), ("0 2000", CheckResult.PASS), ("0 0", CheckResult.FAIL)):
        listing = make_exec_result(f"drwxrwsr-x 4 {owner_ids} 4096 Nov 23 20:00 /data")
        check = run_process_check(with_command_result(inventory, "data-owner", listing), "group")
        assert set(get_member_results(check).values()) == {result}


def test_root_server_fails_even_when_exec_user_is_not_root() -> None:
    as_root = PS_OUTPUT.replace("zookeep+       1", "root           1")
    inventory = with_command_result(make_process_inventory(), "processes", make_exec_result(as_root), ("zk-0",))
    assert get_member_results(run_process_check(inventory, "user"))["zk-0"] is CheckResult.FAIL


def test_missing_run_as_user_warns() -> None:
    check = run_process_check(make_inventory_with_pods(make_pod_document(fsGroup=1000)), "user")
    assert set(get_member_results(check).values()) == {CheckResult.WARN}
    assert "securityContext" in check.evidence[0].text


@pytest.mark.parametrize(
    ("listing", "result"),
    [
        (DATA_DIR_LISTING, CheckResult.PASS),
        ("drwxrwsr-x 4 root zookeeper 4096 Nov 23 20:00 /data", CheckResult.PASS),
        ("drwxrwsr-x. 4 root 1000 4096 Nov 23 20:00 /data", CheckResult.PASS),
        ("drwxr-xr-x 4 root root 4096 Nov 23 20:00 /data", CheckResult.FAIL),
        ("drwxr-sr-x 4 root zookeeper 4096 Nov 23 20:00 /data", CheckResult.FAIL),
        ("drwxrwxrwx 4 root root 4096 Nov 23 20:00 /data", CheckResult.WARN),
        ("ls: cannot understand", CheckResult.UNKNOWN),
    ],
)
def test_data_dir_must_be_writable_by_server_but_not_world(listing: str, result: CheckResult) -> None:
    inventory = with_command_result(make_process_inventory(), "data-folder", make_exec_result(listing), ("zk-0",))
    assert get_member_results(run_process_check(inventory, "group"))["zk-0"] is result


def test_read_only_volume_fails_whatever_its_mode() -> None:
    inventory = with_storage(make_process_inventory(), replace(make_storage(900), unwritable=("/data/version-2",)))
    assert get_member_results(run_process_check(inventory, "group")) == {**ALL_PASS, "zk-1": CheckResult.FAIL}


def test_missing_requests_warn_with_fix_command() -> None:
    check = run_process_check(make_inventory_with_pods(make_pod_document(resources={})), "resources")
    assert set(get_member_results(check).values()) == {CheckResult.WARN}
    assert check.fix_commands == (
        "kubectl -n default set resources statefulset zk -c zookeeper --requests=cpu=500m,memory=1Gi",
    )
    assert "Burstable" in check.evidence[0].text


@pytest.mark.parametrize(
    ("memory", "xmx", "result"),
    [
        ({"requests": {"memory": "1Gi"}}, "-Xmx512m", CheckResult.PASS),
        ({"requests": {"memory": "1Gi"}, "limits": {"memory": "2Gi"}}, "-Xmx1g", CheckResult.PASS),
        ({"limits": {"memory": "1Gi"}}, "-Xmx1g", CheckResult.FAIL),
        ({"limits": {"memory": "1Gi"}}, "-Xmx900m", CheckResult.WARN),
        ({"requests": {"memory": "512Mi"}}, "-Xmx1g", CheckResult.WARN),
        ({}, "-Xmx512m", CheckResult.WARN),
        ({"limits": {"memory": "1Gi"}}, "", CheckResult.WARN),
    ],
)
def test_heap_must_fit_container_memory(memory: dict[str, Any], xmx: str, result: CheckResult) -> None:
    ps_output = PS_OUTPUT.replace("-Xmx512m", xmx)
    inventory = with_command_result(
        make_inventory_with_pods(make_pod_document(memory)), "processes", make_exec_result(ps_output)
    )
    check = run_process_check(inventory, "heap")
    assert set(get_member_results(check).values()) == {result}


def test_heap_falls_back_to_command_when_ps_is_denied() -> None:
    document = make_pod_document({"limits": {"memory": "512Mi"}})
    document["spec"]["containers"][0]["command"] = ["sh", "-c", "exec start-zookeeper --heap=512M"]
    check = run_process_check(with_command_result(make_inventory_with_pods(document), "processes", EXEC_DENIED), "heap")
    assert set(get_member_results(check).values()) == {CheckResult.FAIL}


def test_member_on_old_revision_warns() -> None:
    inventory = make_process_inventory()
    old = replace(inventory.pods[1], labels={"controller-revision-hash": "zk-old"})
    check = run_process_check(replace(inventory, pods=(inventory.pods[0], old, inventory.pods[2])), "update")
    assert get_member_results(check) == {"": CheckResult.PASS, **ALL_PASS, "zk-1": CheckResult.WARN}


def test_update_partition_warns() -> None:
    check = run_process_check(
        make_process_inventory(statefulset=Lookup(make_statefulset_document(partition=2), "")), "update"
    )
    assert get_member_results(check)[""] is CheckResult.WARN
    assert list_numbers(check.evidence[0].text) == [2]


@pytest.mark.parametrize(
    ("document", "leader", "result", "message"),
    [
        (make_statefulset_document(), "zk-0", CheckResult.PASS, "last"),
        (make_statefulset_document(), "zk-2", CheckResult.PASS, "elections"),
        (make_statefulset_document("OnDelete"), "zk-2", CheckResult.PASS, "OnDelete"),
        (make_statefulset_document(maxUnavailable=2), "zk-0", CheckResult.FAIL, "maxUnavailable 2"),
        (make_statefulset_document(policy="OrderedReady"), "zk-0", CheckResult.PASS, "last"),
        (make_statefulset_document(), "none", CheckResult.UNKNOWN, "no leader"),
    ],
)
def test_strategy_check_reports_effect_of_update_on_leader(
    document: Any, leader: str, result: CheckResult, message: str
) -> None:
    check = run_process_check(make_process_inventory(leader, statefulset=Lookup(document, "")), "strategy")
    assert check.result is result
    assert any(message in e.text for e in check.evidence)


@pytest.mark.parametrize(
    ("memory", "result", "numbers"),
    [
        ({"limits": {"memory": "1Gi"}}, CheckResult.PASS, [717, 1]),
        ({"limits": {"memory": "1Gi"}, "requests": {"memory": "1Gi"}}, CheckResult.PASS, [717, 1]),
        (RESOURCES, CheckResult.WARN, [70]),
    ],
)
def test_heap_is_computed_from_max_ram_percentage(
    memory: dict[str, Any], result: CheckResult, numbers: list[int]
) -> None:
    ps_output = PS_OUTPUT.replace("-Xmx512m", "-XX:MaxRAMPercentage=70")
    inventory = with_command_result(
        make_inventory_with_pods(make_pod_document(memory)), "processes", make_exec_result(ps_output)
    )
    check = run_process_check(inventory, "heap")
    assert (check.evidence[1].result, list_numbers(check.evidence[1].text)) == (result, numbers)
