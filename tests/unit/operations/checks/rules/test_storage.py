from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.operations.checks.inventories import (
    DENIED,
    DF,
    NAMES,
    ZOO_CFG,
    check_of,
    claim,
    healthy,
    ran,
    results,
    volume,
    with_command,
)
from zktui.core.discovery.data_volumes import find_claim
from zktui.core.kube.objects import Container
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Check, CheckResult
from zktui.operations.checks.rules.storage import check_storage

UNREAD = Lookup[Any](None, "not permitted")
ONE_FAILS = {"zk-0": CheckResult.PASS, "zk-1": CheckResult.FAIL, "zk-2": CheckResult.PASS}


def one(result: CheckResult) -> dict[str, CheckResult]:
    return {**ONE_FAILS, "zk-1": result}


def of(inventory: Inventory, name: str) -> Check:
    return check_of(check_storage, inventory, f"storage.{name}")


def with_spec(**spec: Any) -> Inventory:
    inventory = healthy()
    pods = (replace(p, spec=replace(p.spec, **spec)) if p.name == "zk-1" else p for p in inventory.pods)
    return replace(inventory, pods=tuple(pods))


def test_a_healthy_ensemble_passes() -> None:
    checks = list(check_storage(healthy()))
    assert [c.code.partition(".")[2] for c in checks] == ["claims", "kept", "movable", "room", "autopurge", "files"]
    assert {c.result for c in checks} == {CheckResult.PASS}
    assert checks[0].evidence[0].text == "datadir-zk-0: Bound 10Gi ReadWriteOnce standard pv-zk-0"


def test_nothing_was_read() -> None:
    blind = replace(healthy(), inspections={}, statefulset=UNREAD, claims=UNREAD, volumes=UNREAD)
    assert {c.result for c in check_storage(blind)} == {CheckResult.UNKNOWN}


@pytest.mark.parametrize(
    ("path", "name"),
    [
        ("/var/lib/zookeeper", "datadir-zk-1"),
        ("/var/lib/zookeeper/data/log", "datadir-zk-1"),
        ("/var/lib/zookeeper-old", ""),
        ("/var/lib", ""),
        ("/opt/scripts/x", ""),
    ],
)
def test_which_claim_a_folder_is_on(path: str, name: str) -> None:
    assert find_claim(healthy().pods[1], path) == name


def test_the_deepest_mount_counts() -> None:
    mounts = (("datadir", "/var/lib/zookeeper"), ("scratch", "/var/lib/zookeeper/data/log"))
    inventory = with_spec(mounts=mounts, empty_dirs=("scratch",))
    assert find_claim(inventory.pods[1], "/var/lib/zookeeper/data/log") == ""
    found = of(inventory, "claims")
    assert results(found) == ONE_FAILS
    assert found.evidence[1].text.endswith(
        "; /var/lib/zookeeper/data/log is on the emptyDir scratch: lost whenever its pod is moved"
    )


def test_another_container_s_mounts_say_nothing() -> None:
    """A backup's claim at the place where the server has no volume."""
    containers = (Container("backup", mounts=(("datadir", "/data"),)), Container("zookeeper", mounts=()))
    pod = with_spec(containers=containers, mounts=(("datadir", "/data"),)).pods[1]
    assert find_claim(pod, "/data", "backup") == "datadir-zk-1"
    assert find_claim(pod, "/data", "zookeeper") == ""


def test_a_mount_at_the_root() -> None:
    inventory = with_spec(mounts=(("datadir", "/"),))
    assert find_claim(inventory.pods[1], "/data") == "datadir-zk-1"


@pytest.mark.parametrize(
    ("claims", "result"),
    [
        ((claim("zk-0"), claim("zk-1", "Pending"), claim("zk-2")), CheckResult.FAIL),
        ((claim("zk-0"), claim("zk-1", "Lost"), claim("zk-2")), CheckResult.FAIL),
        ((claim("zk-0"), claim("zk-2")), CheckResult.FAIL),
    ],
)
def test_a_claim_that_is_not_there(claims: Any, result: CheckResult) -> None:
    assert results(of(replace(healthy(), claims=Lookup(claims, "")), "claims")) == one(result)


@pytest.mark.parametrize("when", ["whenDeleted", "whenScaled"])
def test_claims_that_go_with_the_statefulset(when: str) -> None:
    document = {"spec": {"persistentVolumeClaimRetentionPolicy": {when: "Delete"}}}
    found = of(replace(healthy(), statefulset=Lookup(document, "")), "kept")
    assert found.result is CheckResult.WARN
    assert found.fix_commands[0].startswith("kubectl -n default patch statefulset zk -p '{")


def test_what_becomes_of_a_volume() -> None:
    volumes = (volume("zk-0"), volume("zk-1", reclaim="Retain"))
    found = of(replace(healthy(), volumes=Lookup(volumes, "")), "kept")
    assert [e.text for e in found.evidence[1:3]] == [
        "pv-zk-0 is deleted with its claim",
        "pv-zk-1 outlives its claim (Retain)",
    ]
    assert found.evidence[3].result is CheckResult.UNKNOWN


@pytest.mark.parametrize(
    ("volumes", "result"),
    [
        ((volume("zk-0"), volume("zk-1", "node-2"), volume("zk-2")), CheckResult.WARN),
        ((volume("zk-0"), volume("zk-1", "node-2", "node-3"), volume("zk-2")), CheckResult.PASS),
        ((volume("zk-0"), volume("zk-2")), CheckResult.UNKNOWN),
    ],
)
def test_a_local_volume_stays_where_it_is(volumes: Any, result: CheckResult) -> None:
    assert results(of(replace(healthy(), volumes=Lookup(volumes, "")), "movable")) == one(result)


def test_what_a_volume_is_tied_to() -> None:
    zone = {"key": "topology.kubernetes.io/zone", "operator": "In", "values": ["a"]}
    tied = {"required": {"nodeSelectorTerms": [{"matchExpressions": [zone]}]}}
    one_ = {**volume("zk-1"), "spec": {**volume("zk-1")["spec"], "nodeAffinity": tied}}
    found = of(replace(healthy(), volumes=Lookup((volume("zk-0"), one_, volume("zk-2")), "")), "movable")
    assert [e.text for e in found.evidence] == [
        "its volume is tied to no node",
        "its volume is for nodes with topology.kubernetes.io/zone in a",
        "its volume is tied to no node",
    ]


@pytest.mark.parametrize("name", ["kept", "movable"])
def test_data_on_no_claim_is_not_kept(name: str) -> None:
    """The StatefulSet's policy for claims is of no use to it."""
    found = of(with_spec(mounts=()), name)
    assert results(found)["zk-1"] is CheckResult.FAIL
    assert next(e for e in found.evidence if e.member == "zk-1").text == (
        "/var/lib/zookeeper/data is on no volume: "
        "lost with its container, at each restart and whenever its pod is moved"
    )
    unread = of(replace(healthy(), claims=UNREAD), name)
    assert {e.result for e in unread.evidence if e.member} == {CheckResult.UNKNOWN}


@pytest.mark.parametrize(
    ("said", "result"),
    [
        (ran(DF.replace("46%", "79%")), CheckResult.PASS),
        (ran(DF.replace("46%", "80%")), CheckResult.WARN),
        (ran(DF.replace("46%", "90%")), CheckResult.FAIL),
        (ran(DF.replace("46%", "100%")), CheckResult.FAIL),
        (ran("nonsense\n"), CheckResult.UNKNOWN),
        (ran(""), CheckResult.UNKNOWN),
        (DENIED, CheckResult.UNKNOWN),
    ],
)
def test_room(said: Any, result: CheckResult) -> None:
    found = of(with_command(healthy(), "log-room", said, ("zk-1",)), "room")
    assert results(found) == one(result)


def test_the_tutorials_own_spelling_purges_nothing() -> None:
    spoiled = ZOO_CFG.replace("autopurge.purgeInterval", "autopurge.purgeInteval")
    found = of(with_command(healthy(), "config", ran(spoiled), ("zk-1",)), "autopurge")
    assert results(found) == ONE_FAILS
    assert found.evidence[0].text == "every 12 h, all but 3 snapshots"
    assert "autopurge.purgeInteval=12 is misspelt for autopurge.purgeInterval" in found.evidence[1].text


@pytest.mark.parametrize("line", ["", "autopurge.purgeInterval=0\n", "autopurge.purgeInterval=often\n"])
def test_nothing_purges(line: str) -> None:
    spoiled = ZOO_CFG.replace("autopurge.purgeInterval=12\n", line)
    found = of(with_command(healthy(), "config", ran(spoiled), ("zk-1",)), "autopurge")
    assert results(found) == one(CheckResult.WARN)


def test_files() -> None:
    found = of(healthy(), "files")
    assert found.evidence[0].text == "1 snapshot (1 KiB), 1 log (64 MiB)"
    nothing = with_command(healthy(), "transactions", ran("total 0\n"), ("zk-1",))
    assert results(of(nothing, "files")) == one(CheckResult.WARN)
    unread = with_command(healthy(), "snapshots", DENIED, ("zk-1",))
    assert results(of(unread, "files")) == one(CheckResult.UNKNOWN)


def test_every_member_is_looked_at() -> None:
    assert all(set(results(c)) - {""} == set(NAMES) for c in check_storage(healthy()))
