"""The tutorial's sanity test: write through one member, read through the others, and leave nothing behind."""

import re
from typing import Any

from tests.scenarios.check_reports import SIGNAL_CODES
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.waits import index_members, kubectl, wait_for_healthy
from tests.scenarios.znode_client import ZnodeTestClient

SANITY_CODES = ("sanity.sync", "sanity.write", "sanity.read", "sanity.cleared", "sanity.data")


def run_checks(cluster: ScenarioCluster, *arguments: str, code: int = 0) -> tuple[dict[str, Any], list[Any]]:
    """Return the checks by code, and the skipped ones. Leave out the signals, which an idle ensemble may skip."""
    result = cluster.zktui("check", *arguments, "-o", "json")
    assert result.code == code, result
    (ensemble,) = result.json()["ensembles"]
    checks = {check["code"]: check for check in ensemble["checks"] if check["code"] not in SIGNAL_CODES}
    return checks, [check for check in ensemble["skipped"] if check["code"] not in SIGNAL_CODES]


def test_sanity_check_writes_and_reads_through_every_member(cluster: ScenarioCluster, znodes: ZnodeTestClient) -> None:
    members = index_members(wait_for_healthy(cluster))
    before = znodes.list_children(members["zk-0"], "/")
    checks, skipped = run_checks(cluster, "sanity")
    assert tuple(checks) == SANITY_CODES
    assert skipped == []
    assert {check["result"] for check in checks.values()} <= {"pass", "warn"}, checks
    for code in ("sanity.sync", "sanity.write", "sanity.read"):
        assert [evidence["member"] for evidence in checks[code]["evidence"]] == ["zk-0", "zk-1", "zk-2"]
    for evidence in checks["sanity.write"]["evidence"]:
        assert f"-{evidence['member']} in " in evidence["message"]
        assert "zxid" in evidence["message"]
    read_message = checks["sanity.read"]["evidence"][1]["message"]
    assert re.findall(r"(zk-\d) \(zxid ", read_message) == ["zk-0", "zk-2"]
    assert "sync" in read_message
    assert checks["sanity.cleared"]["evidence"][0]["message"].startswith("3 test znodes")
    assert checks["sanity.cleared"]["result"] == "pass"
    for member in members.values():
        assert znodes.list_children(member, "/") == before


def test_check_writes_only_when_requested(cluster: ScenarioCluster, znodes: ZnodeTestClient) -> None:
    member = index_members(wait_for_healthy(cluster))["zk-0"]
    before = znodes.list_children(member, "/")
    for arguments in ((), ("sanity", "--read-only")):
        checks, skipped = run_checks(cluster, *arguments)
        assert checks["sanity.sync"]["result"] == "pass"
        assert "sanity.write" not in checks
        skipped_codes = [item["code"] for item in skipped if item["code"].startswith("sanity.")]
        assert skipped_codes == ["sanity.write", "sanity.read"]
    assert znodes.list_children(member, "/") == before
    rejected = cluster.zktui("check", "--writes", "--read-only")
    assert rejected.code == 2
    assert "--read-only" in rejected.err
    checks, skipped = run_checks(cluster, "identity", "--writes")
    assert skipped == []
    assert {*SANITY_CODES, "identity.myid"} <= checks.keys()
    assert not {code for code in checks if code.startswith("storage")}


def test_sanity_check_leaves_tutorial_znode_intact(cluster: ScenarioCluster, znodes: ZnodeTestClient) -> None:
    """Run `create /hello world` on one member and `get /hello` on another, and then zktui's own sanity check."""
    members = index_members(wait_for_healthy(cluster))
    try:
        assert "Created /hello" in kubectl(cluster, "exec", "zk-0", "--", "zkCli.sh", "create", "/hello", "world")
        assert "world" in kubectl(cluster, "exec", "zk-1", "--", "zkCli.sh", "get", "/hello").splitlines()
        checks, _ = run_checks(cluster, "sanity")
        assert checks["sanity.read"]["result"] in ("pass", "warn")
        assert znodes.get(members["zk-2"], "/hello") == b"world"
    finally:
        kubectl(cluster, "exec", "zk-0", "--", "zkCli.sh", "delete", "/hello")
