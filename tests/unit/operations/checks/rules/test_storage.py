"""Tests for the checks of PVCs, volumes, disk space and autopurge."""

from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.operations.checks.builders import (
    DISK,
    EXEC_DENIED,
    ONE_FAILS,
    POD_NAMES,
    ZOO_CFG,
    get_member_results,
    list_numbers,
    make_exec_result,
    make_healthy_inventory,
    make_pv,
    make_pvc,
    run_check,
    with_command_result,
    with_storage,
)
from zktui.core.discovery.data_volumes import VolumeKind, find_storage
from zktui.core.kube.objects import Container
from zktui.core.zookeeper.types import MemberStorage
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Check, CheckResult
from zktui.operations.checks.rules.storage import check_storage

READ_DENIED = Lookup[Any](None, "not permitted")


def make_expected_results(zk1_result: CheckResult) -> dict[str, CheckResult]:
    return {**ONE_FAILS, "zk-1": zk1_result}


def run_storage_check(inventory: Inventory, name: str) -> Check:
    return run_check(check_storage, inventory, f"storage.{name}")


def find_claim(*arguments: Any) -> str:
    storage = find_storage(*arguments)
    return storage.name if storage.kind is VolumeKind.CLAIM else ""


def make_inventory_with_spec(**spec: Any) -> Inventory:
    inventory = make_healthy_inventory()
    pods = (replace(p, spec=replace(p.spec, **spec)) if p.name == "zk-1" else p for p in inventory.pods)
    return replace(inventory, pods=tuple(pods))


def test_healthy_ensemble_passes() -> None:
    checks = list(check_storage(make_healthy_inventory()))
    assert [c.code.partition(".")[2] for c in checks] == ["claims", "kept", "movable", "room", "autopurge", "files"]
    assert {c.result for c in checks} == {CheckResult.PASS}


def test_checks_are_unknown_when_reads_fail() -> None:
    inventory = replace(
        make_healthy_inventory(), inspections={}, statefulset=READ_DENIED, claims=READ_DENIED, volumes=READ_DENIED
    )
    assert {c.result for c in check_storage(inventory)} == {CheckResult.UNKNOWN}


@pytest.mark.parametrize(
    ("path", "claim_name"),
    [
        ("/var/lib/zookeeper", "datadir-zk-1"),
        ("/var/lib/zookeeper/data/log", "datadir-zk-1"),
        ("/var/lib/zookeeper-old", ""),
        ("/var/lib", ""),
        ("/opt/scripts/x", ""),
    ],
)
def test_find_claim_matches_mount_path_prefix(path: str, claim_name: str) -> None:
    assert find_claim(make_healthy_inventory().pods[1], path) == claim_name


def test_deepest_mount_wins() -> None:
    mounts = (("datadir", "/var/lib/zookeeper"), ("scratch", "/var/lib/zookeeper/data/log"))
    inventory = make_inventory_with_spec(mounts=mounts, empty_dirs=("scratch",))
    assert find_claim(inventory.pods[1], "/var/lib/zookeeper/data/log") == ""
    check = run_storage_check(inventory, "claims")
    assert get_member_results(check) == ONE_FAILS
    assert all(term in check.evidence[1].text for term in ("/var/lib/zookeeper/data/log", "emptyDir scratch"))


def test_find_claim_ignores_mounts_of_other_containers() -> None:
    """A backup sidecar mounts the PVC at a path where the server has no volume."""
    containers = (Container("backup", mounts=(("datadir", "/data"),)), Container("zookeeper", mounts=()))
    pod = make_inventory_with_spec(containers=containers, mounts=(("datadir", "/data"),)).pods[1]
    assert find_claim(pod, "/data", "backup") == "datadir-zk-1"
    assert find_claim(pod, "/data", "zookeeper") == ""


def test_find_claim_matches_root_mount() -> None:
    inventory = make_inventory_with_spec(mounts=(("datadir", "/"),))
    assert find_claim(inventory.pods[1], "/data") == "datadir-zk-1"


@pytest.mark.parametrize(
    ("claims", "result"),
    [
        ((make_pvc("zk-0"), make_pvc("zk-1", "Pending"), make_pvc("zk-2")), CheckResult.FAIL),
        ((make_pvc("zk-0"), make_pvc("zk-1", "Lost"), make_pvc("zk-2")), CheckResult.FAIL),
        ((make_pvc("zk-0"), make_pvc("zk-2")), CheckResult.FAIL),
    ],
)
def test_unbound_or_missing_pvc_fails(claims: Any, result: CheckResult) -> None:
    inventory = replace(make_healthy_inventory(), claims=Lookup(claims, ""))
    assert get_member_results(run_storage_check(inventory, "claims")) == make_expected_results(result)


@pytest.mark.parametrize("policy_field", ["whenDeleted", "whenScaled"])
def test_pvc_retention_policy_delete_warns(policy_field: str) -> None:
    document = {"spec": {"persistentVolumeClaimRetentionPolicy": {policy_field: "Delete"}}}
    check = run_storage_check(replace(make_healthy_inventory(), statefulset=Lookup(document, "")), "kept")
    assert check.result is CheckResult.WARN
    assert check.fix_commands[0].startswith("kubectl -n default patch statefulset zk -p '{")


def test_volume_reclaim_policy_is_reported() -> None:
    volumes = (make_pv("zk-0"), make_pv("zk-1", reclaim_policy="Retain"))
    check = run_storage_check(replace(make_healthy_inventory(), volumes=Lookup(volumes, "")), "kept")
    assert [(e.result, "Retain" in e.text) for e in check.evidence[1:3]] == [
        (CheckResult.PASS, False),
        (CheckResult.PASS, True),
    ]
    assert check.evidence[3].result is CheckResult.UNKNOWN


@pytest.mark.parametrize(
    ("volumes", "result"),
    [
        ((make_pv("zk-0"), make_pv("zk-1", "node-2"), make_pv("zk-2")), CheckResult.WARN),
        ((make_pv("zk-0"), make_pv("zk-1", "node-2", "node-3"), make_pv("zk-2")), CheckResult.PASS),
        ((make_pv("zk-0"), make_pv("zk-2")), CheckResult.UNKNOWN),
    ],
)
def test_volume_pinned_to_one_node_warns(volumes: Any, result: CheckResult) -> None:
    inventory = replace(make_healthy_inventory(), volumes=Lookup(volumes, ""))
    assert get_member_results(run_storage_check(inventory, "movable")) == make_expected_results(result)


def test_volume_node_affinity_is_reported() -> None:
    zone = {"key": "topology.kubernetes.io/zone", "operator": "In", "values": ["a"]}
    affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [zone]}]}}
    zonal_volume = {**make_pv("zk-1"), "spec": {**make_pv("zk-1")["spec"], "nodeAffinity": affinity}}
    inventory = replace(make_healthy_inventory(), volumes=Lookup((make_pv("zk-0"), zonal_volume, make_pv("zk-2")), ""))
    check = run_storage_check(inventory, "movable")
    assert ["topology.kubernetes.io/zone in a" in e.text for e in check.evidence] == [False, True, False]


@pytest.mark.parametrize("name", ["kept", "movable"])
def test_data_dir_without_pvc_fails(name: str) -> None:
    """The StatefulSet's PVC retention policy does not protect data that is on no PVC."""
    check = run_storage_check(make_inventory_with_spec(mounts=()), name)
    assert get_member_results(check)["zk-1"] is CheckResult.FAIL
    assert "/var/lib/zookeeper/data" in next(e for e in check.evidence if e.member == "zk-1").text
    denied_check = run_storage_check(replace(make_healthy_inventory(), claims=READ_DENIED), name)
    assert {e.result for e in denied_check.evidence if e.member} == {CheckResult.UNKNOWN}


@pytest.mark.parametrize(
    ("storage", "result"),
    [
        (MemberStorage(0, DISK, replace(DISK, path="/log", percent=79)), CheckResult.PASS),
        (MemberStorage(0, DISK, replace(DISK, path="/log", percent=80)), CheckResult.WARN),
        (MemberStorage(0, DISK, replace(DISK, path="/log", percent=90)), CheckResult.FAIL),
        (MemberStorage(0, replace(DISK, percent=100), error="df: /log: Input/output error"), CheckResult.FAIL),
        (MemberStorage(0, DISK, snapshot_bytes=DISK.free), CheckResult.FAIL),
        (MemberStorage(0, DISK, error="no usable output from df"), CheckResult.UNKNOWN),
        (MemberStorage(0, error="no permission for pods/exec", denied=True), CheckResult.UNKNOWN),
    ],
)
def test_disk_space_is_judged_by_usage_and_by_the_next_snapshot(storage: MemberStorage, result: CheckResult) -> None:
    check = run_storage_check(with_storage(make_healthy_inventory(), storage), "room")
    assert get_member_results(check) == make_expected_results(result)


@pytest.mark.parametrize("name", ["claims", "kept", "movable"])
def test_image_volume_that_hides_the_pvc_fails(name: str) -> None:
    data, log = (replace(DISK, path=path, mount=DISK.path) for path in (DISK.path, f"{DISK.path}/log"))
    check = run_storage_check(with_storage(make_healthy_inventory(), MemberStorage(0, data, log)), name)
    assert get_member_results(check)["zk-1"] is CheckResult.FAIL


def test_misspelled_purge_interval_from_tutorial_fails() -> None:
    zoo_cfg = ZOO_CFG.replace("autopurge.purgeInterval", "autopurge.purgeInteval")
    inventory = with_command_result(make_healthy_inventory(), "config", make_exec_result(zoo_cfg), ("zk-1",))
    check = run_storage_check(inventory, "autopurge")
    assert get_member_results(check) == ONE_FAILS
    assert list_numbers(check.evidence[0].text) == [12, 3]
    assert "autopurge.purgeInteval=12" in check.evidence[1].text


@pytest.mark.parametrize("line", ["", "autopurge.purgeInterval=0\n", "autopurge.purgeInterval=often\n"])
def test_disabled_autopurge_warns(line: str) -> None:
    zoo_cfg = ZOO_CFG.replace("autopurge.purgeInterval=12\n", line)
    inventory = with_command_result(make_healthy_inventory(), "config", make_exec_result(zoo_cfg), ("zk-1",))
    check = run_storage_check(inventory, "autopurge")
    assert get_member_results(check) == make_expected_results(CheckResult.WARN)


def test_snapshot_and_log_files_are_reported() -> None:
    check = run_storage_check(make_healthy_inventory(), "files")
    assert list_numbers(check.evidence[0].text) == [1, 596, 1, 64]
    without_logs = with_command_result(
        make_healthy_inventory(), "transactions", make_exec_result("total 0\n"), ("zk-1",)
    )
    assert get_member_results(run_storage_check(without_logs, "files")) == make_expected_results(CheckResult.WARN)
    denied = with_command_result(make_healthy_inventory(), "snapshots", EXEC_DENIED, ("zk-1",))
    assert get_member_results(run_storage_check(denied, "files")) == make_expected_results(CheckResult.UNKNOWN)


def test_every_check_covers_every_member() -> None:
    assert all(set(get_member_results(c)) - {""} == set(POD_NAMES) for c in check_storage(make_healthy_inventory()))
