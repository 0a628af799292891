"""A member that comes back without its older transaction log, judged by each server's own `srvr`."""

import shlex

import pytest

from tests.scenarios.cluster import CLUSTER_KIND, FAST_HEARTBEAT, ScenarioCluster
from tests.scenarios.extra_ensembles import run_kubectl
from tests.scenarios.waits import index_members, require_kubectl, wait_for_healthy
from tests.scenarios.znode_client import ZnodeTestClient

ACKNOWLEDGE = ("--acknowledge", "data-differs")


@pytest.fixture
def own_cluster(tmp_path):
    """A cluster whose volumes are below `tmp_path`. The damage would outlast the test on a shared one."""
    if CLUSTER_KIND != "embedded":
        pytest.skip("not on real nodes: the test damages a volume of the demo")
    require_kubectl()
    cluster = ScenarioCluster(tmp_path, 4, 3, *FAST_HEARTBEAT, "--keep", str(tmp_path / "kept"))
    try:
        yield cluster.wait_for_quorum()
    finally:
        cluster.stop()


def create_znodes(cluster, name, prefix):
    client = ZnodeTestClient(cluster.kubeconfig)
    member = index_members(cluster.read_ensemble())[name]
    for number in range(5):
        client.create(member, f"/{prefix}-{number}", b"")
    client.close()


def delete_older_log(cluster, name):
    create_znodes(cluster, name, "older")
    run_kubectl(cluster, "delete", "pod", name)
    wait_for_healthy(cluster)
    create_znodes(cluster, name, "newer")

    (myid,) = (path for path in cluster.folder.rglob("myid") if path.read_text().strip() == str(int(name[-1]) + 1))
    older, _ = sorted(myid.parents[1].rglob("log.*"), key=lambda path: path.stat().st_mtime)
    older.unlink()


def test_member_that_returns_with_fewer_znodes(own_cluster):
    cluster = own_cluster
    name = cluster.find_member("follower")["pod"]
    delete_older_log(cluster, name)

    run = cluster.zktui("maintain", index_members(cluster.read_ensemble())[name]["node"], "--yes", "--dwell", "1s")
    assert run.code == 1, run
    assert "in sync" not in run.out
    assert "Node count: 10\n" in run_kubectl(cluster, "exec", name, "--", "sh", "-c", "echo srvr | nc localhost 2181")

    status = cluster.zktui("status", "-o", "json")
    problem = status.json()["ensembles"][0]["problems"][0]
    assert (status.code, problem["code"], problem["severity"]) == (0, "data-differs", "critical")
    assert f"{name} has 10" in problem["message"]
    diff = cluster.zktui(*shlex.split(problem["command"])[1:])
    assert (diff.code, diff.out.count("/older-")) == (1, 5), diff

    assert cluster.zktui("incident", "-o", "json").json()["problems"][0]["code"] == "data-differs"
    assert cluster.zktui("check", "sanity").code == 1
    assert cluster.zktui("resume", "--yes").code == 1
    assert cluster.zktui("resume", "--yes", *ACKNOWLEDGE).code == 0

    before = index_members(cluster.read_ensemble())
    leader_node = cluster.find_member("leader")["node"]
    for command in (("maintain", leader_node), ("rollout", "restart"), ("drill", "process", name)):
        refused = cluster.zktui(*command, "--yes")
        assert (refused.code, "data-differs" in refused.out + refused.err) == (3, True), refused
    after = index_members(cluster.read_ensemble())
    assert [(m["uid"], m["restarts"]) for m in after.values()] == [(m["uid"], m["restarts"]) for m in before.values()]
    assert cluster.zktui("maintain", leader_node, "--plan", *ACKNOWLEDGE).code == 0
