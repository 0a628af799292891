"""What only a real container runtime shows about the data directories: an image's VOLUME, space and write access."""

import json

import pytest

from tests.e2e.images import IMAGE_VOLUME, VOLUME_IMAGE
from tests.e2e.own_namespace import own_namespace
from tests.scenarios.cluster import wait_for
from tests.scenarios.extra_ensembles import EXIT_NO_GO, run_kubectl

NAMESPACE = "storage"


@pytest.fixture
def deploy(live_cluster, short_tmp_path):
    """Return a function that deploys members in a namespace of their own, and returns the node of the first."""
    with own_namespace(live_cluster, NAMESPACE, short_tmp_path) as deploy_members:
        yield deploy_members


def list_stops(cluster, node):
    plan = cluster.zktui("-n", NAMESPACE, "maintain", node, "--plan", "--accept-outage", "-o", "json")
    assert "Not checked in time" not in plan.out, plan
    return plan.out if plan.code == EXIT_NO_GO else ""


def test_image_volume_hides_the_pvc(live_cluster, deploy):
    node, cluster = deploy(1, "--image", VOLUME_IMAGE), live_cluster
    claim_dir = cluster.backend.folder / "disks" / NAMESPACE / "datadir-zk-0"
    assert "snapshot." in run_kubectl(cluster, "-n", NAMESPACE, "exec", "zk-0", "--", "ls", f"{IMAGE_VOLUME}/version-2")
    assert not list(claim_dir.rglob("snapshot.*")), "the PVC holds nothing"

    checks = cluster.zktui("-n", NAMESPACE, "check", "storage")
    assert checks.code != 0 and f"VOLUME {IMAGE_VOLUME}" in " ".join(checks.out.split()), checks
    assert f"data-loss:{NAMESPACE}/zk-0" in list_stops(cluster, node)
    drill = cluster.zktui("-n", NAMESPACE, "drill", "storage", "--cascade", "background", "--accept-outage", "--yes")
    assert drill.code == EXIT_NO_GO and "VOLUME" in drill.out + drill.err, drill


@pytest.mark.weekly
def test_full_file_system_stops_the_plan(live_cluster, deploy):
    cluster, in_namespace = live_cluster, ("-n", NAMESPACE)
    assert not list_stops(cluster, deploy(3))
    mounts = [{"name": "small", "mountPath": IMAGE_VOLUME}]
    spec = {"volumes": [{"name": "small", "emptyDir": {"medium": "Memory", "sizeLimit": "100Mi"}}]}
    spec["containers"] = [{"name": "kubernetes-zookeeper", "volumeMounts": mounts}]
    run_kubectl(cluster, *in_namespace, "patch", "sts", "zk", "-p", json.dumps({"spec": {"template": {"spec": spec}}}))
    run_kubectl(cluster, *in_namespace, "rollout", "status", "sts/zk")

    def find_leader():
        (ensemble,) = cluster.zktui(*in_namespace, "status", "-o", "json").json()["ensembles"]
        leaders = (member for member in ensemble["members"] if member["role"] == "leader")
        return next(leaders, None) if ensemble["quorum"]["serving"] == 3 else None

    leader = wait_for("three serving members", find_leader, interval=1.0)
    assert '"disk-space"' not in list_stops(cluster, leader["node"])
    fill = ("dd", "if=/dev/zero", f"of={IMAGE_VOLUME}/old-logs", "bs=1M", "count=97")
    for ordinal in range(3):
        run_kubectl(cluster, *in_namespace, "exec", f"zk-{ordinal}", "--", *fill)
    assert '"disk-space"' in list_stops(cluster, leader["node"])
    assert cluster.zktui(*in_namespace, "maintain", leader["node"], "--yes").code == EXIT_NO_GO
    assert find_leader()["uid"] == leader["uid"]


def test_unwritable_data_directory_stops_the_plan(live_cluster, deploy):
    node = deploy(3)
    for mode, is_stopped in (("a-w", True), ("u+w", False)):
        run_kubectl(live_cluster, "-n", NAMESPACE, "exec", "zk-1", "--", "chmod", mode, f"{IMAGE_VOLUME}/version-2")
        assert ('"disk-space"' in list_stops(live_cluster, node)) is is_stopped
        assert live_cluster.zktui("-n", NAMESPACE, "check", "process").code == int(is_stopped)
