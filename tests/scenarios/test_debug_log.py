"""`--debug-log` during a real maintenance: the requests and decisions are there, and the secrets are not."""

import re

import pytest

from tests.scenarios.waits import SHORT_DWELL, wait_for_healthy
from zktui.safety.model.gate import GateName


@pytest.mark.sample
def test_maintenance_is_logged_without_secrets(cluster, tmp_path):
    wait_for_healthy(cluster)
    member = cluster.find_member("follower")
    node, pod, path = member["node"], member["pod"], tmp_path / "debug.log"
    flags = ["--exec", "echo PLANTED", "--note", "PLANTED", "--yes", *SHORT_DWELL, f"--debug-log={path}"]

    result = cluster.zktui("maintain", node, *flags)

    assert result.code == 0, result
    log = path.read_text()
    in_order = (
        "kube GET /version -> 200",
        "discovery ensemble default/zk: statefulset/zk",
        f"engine plan: nodes={node} ",
        f"engine gate quorum for {pod}: ok",
        f"engine effect CordonNode {node} unschedulable=True",
        f"engine effect EvictPod {pod}",
        f"kube POST /api/v1/namespaces/default/pods/{pod}/eviction -> 201",
        f"engine input reply to EvictPod {pod}: ok",
        f"engine effect StartExec {node}",
        f"engine effect CordonNode {node} unschedulable=False",
        "main exit: code 0",
    )
    rest = log
    for record in in_order:
        assert record in rest
        rest = rest.partition(record)[2]
    assert "kube portforward uses " in log and f"zookeeper srvr {pod}:2181 -> ok" in log
    for gate in GateName:
        verdicts = re.findall(f"gate {gate} for {pod}: (.*)", log)
        assert verdicts[-1] == "ok" and verdicts[-2:] != ["ok", "ok"]
    credentials = re.findall(r"(?:token|-data)\W+([\w+/=.-]{12,})", cluster.kubeconfig.read_text())
    assert credentials
    assert [secret for secret in ("PLANTED", "[hidden]", *credentials) if secret in log] == []
    wait_for_healthy(cluster)
