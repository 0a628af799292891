"""A member is stopped only if it can come back, and one that only a restart brings back is restarted."""

import json
import shlex
from contextlib import closing

import pytest

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import wait_for
from tests.scenarios.extra_ensembles import EXIT_NO_GO, deploy_shape, list_pods, run_kubectl
from tests.scenarios.nodes import patch_nodes
from tests.scenarios.small_ensembles import QUICK_FLAGS, list_uids, make_shape, run_zktui, wait_for_serving

pytestmark = pytest.mark.real


def bind_volume(cluster, shape, member, node):
    """Make the member's volume local to the node."""
    volume = run_kubectl(cluster, "-n", shape.name, "get", f"pvc/data-{member}", "-o", "jsonpath={.spec.volumeName}")
    on_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
    affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}}
    run_kubectl(
        cluster, "patch", f"pv/{volume}", "--type=merge", "-p", json.dumps({"spec": {"nodeAffinity": affinity}})
    )


def test_rollout_is_refused_like_a_restart_if_a_member_could_not_return(empty_cluster, folder):
    cluster, shape = empty_cluster, make_shape("cordoned")
    with deploy_shape(cluster, shape, folder), closing(RawApiClient(cluster.kubeconfig)) as api:
        node = wait_for_serving(cluster, shape, 3)["zk-2"]["node"]
        before = list_uids(cluster, shape)
        bind_volume(cluster, shape, "zk-2", node)

        with patch_nodes(api, "spec", {node: {"unschedulable": True}}):
            for command in (("restart", "zk-2", "--yes"), ("rollout", "restart", *QUICK_FLAGS)):
                refused = run_zktui(cluster, shape, *command, "-o", "json")
                assert refused.code == EXIT_NO_GO, refused
                assert "no-return:cordoned/zk-2" in refused.json()["unacknowledged"]

        assert list_uids(cluster, shape) == before
        wait_for("a clear plan", lambda: run_zktui(cluster, shape, "rollout", "restart", "--plan").code == 0)


def test_command_from_status_replaces_the_pod_that_blocks_a_rollback(empty_cluster, folder):
    cluster, shape = empty_cluster, make_shape("rolled-back")
    shape.objects[-1]["spec"]["podManagementPolicy"] = "OrderedReady"
    in_namespace = ("-n", shape.name)

    def is_last_pod_pending():
        return [pod["status"].get("phase") for pod in list_pods(cluster, shape)] == ["Running", "Running", "Pending"]

    def find_advice():
        (ensemble,) = run_zktui(cluster, shape, "status", "-o", "json").json()["ensembles"]
        return next((item["command"] for item in ensemble["problems"] if item["code"] == "update-stuck"), None)

    with deploy_shape(cluster, shape, folder):
        before = wait_for_serving(cluster, shape, 3)
        run_kubectl(cluster, *in_namespace, "set", "resources", "statefulset/zk", "--requests=memory=900Gi")
        wait_for("zk-2 to be Pending", is_last_pod_pending)
        run_kubectl(cluster, *in_namespace, "rollout", "undo", "statefulset/zk")

        _, *advised = shlex.split(wait_for("the advice", find_advice))
        restarted = cluster.zktui(*advised, "--yes")  # There is no terminal to ask.
        assert restarted.code == 0, restarted
        after = wait_for_serving(cluster, shape, 3)
        assert [name for name, member in before.items() if after[name]["uid"] != member["uid"]] == ["zk-2"]
