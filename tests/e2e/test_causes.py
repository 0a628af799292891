"""The UI, `status`, its JSON and `--plain` name what a real kubelet and scheduler report about a member."""

import json
import re
import sys
from contextlib import closing

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e.own_namespace import own_namespace
from tests.scenarios.cluster import wait_for
from tests.scenarios.extra_ensembles import run_kubectl
from tests.scenarios.terminal import Terminal
from tests.tables import for_each, row

NAMESPACE = "causes"
SERVER = "containers/0"
CLOSED_PORT = {"tcpSocket": {"port": 2182}, "periodSeconds": 1, "failureThreshold": 1}
LARGE_FILE = {"postStart": {"exec": {"command": ["sh", "-c", "head -c 30M /dev/zero > /tmp/zookeeper.log"]}}}


@pytest.fixture(scope="module")
def break_member(live_cluster, tmp_path_factory):
    """Return a function that replaces zk-2 with a pod that differs from a healthy one in the given fields."""

    def kubectl(*arguments):
        return run_kubectl(live_cluster, "-n", NAMESPACE, *arguments)

    def replace_pod(fields):
        operations = [
            {"op": "replace", "path": "/spec/updateStrategy", "value": {"type": "OnDelete"}},
            {"op": "replace", "path": "/spec/template/spec", "value": healthy | {"terminationGracePeriodSeconds": 1}},
        ]
        for path, value in fields.items():
            operations.append({"op": "add", "path": f"/spec/template/spec/{path}", "value": value})
        patch = ("patch", "sts", "zk", "--type", "json", "-p", json.dumps(operations))
        generation = kubectl(*patch, "-o", "jsonpath={.metadata.generation}")
        kubectl("wait", "sts/zk", f"--for=jsonpath={{.status.observedGeneration}}={generation}")
        kubectl("delete", "pod", "zk-2", "--grace-period=1")

    with own_namespace(live_cluster, NAMESPACE, tmp_path_factory.mktemp("causes")) as deploy:
        deploy(3)
        healthy = json.loads(kubectl("get", "sts", "zk", "-o", "json"))["spec"]["template"]["spec"]
        yield replace_pod


@for_each(
    {
        "OOM kill": row(
            {f"{SERVER}/resources": {"limits": {"memory": "24Mi"}}}, reason="OOMKilled", shown=r"OOMKilled.*24Mi"
        ),
        "liveness kill": row(
            {f"{SERVER}/livenessProbe": CLOSED_PORT}, reason="LivenessProbe", shown="its liveness probe"
        ),
        "startup kill": row({f"{SERVER}/startupProbe": CLOSED_PORT}, reason="StartupProbe", shown="its startup probe"),
        "image": row(
            {f"{SERVER}/image": "127.0.0.1:9/zookeeper:0"}, reason="ImagePull", shown="ImagePull.*zookeeper:0"
        ),
        "volume": row({"volumes/0/configMap/name": "absent"}, reason="FailedMount", shown="FailedMount.*absent"),
        "eviction": row(
            {f"{SERVER}/resources": {"limits": {"ephemeral-storage": "20Mi"}}, f"{SERVER}/lifecycle": LARGE_FILE},
            reason="Evicted",
            shown="evicted by the kubelet: .*ephemeral",
        ),
        "unschedulable": row({"nodeSelector": {"pool": "absent"}}, reason="FailedScheduling", shown="FailedScheduling"),
    }
)
def test_every_front_end_names_the_cause(live_cluster, break_member, short_tmp_path, case, reason, shown):
    def is_in_json():
        (ensemble,) = live_cluster.zktui("-n", NAMESPACE, "status", "-o", "json").json()["ensembles"]
        reasons = [problem["reason"] or "" for problem in ensemble["problems"] if problem["subject"] == "zk-2"]
        return any(reason in found for found in reasons)

    break_member(case)
    line = re.compile(f"zk-2 (is|keeps|has) .*{shown}")
    wait_for(f"{reason} in the JSON", is_in_json, interval=1.0)
    wait_for(f"{reason} in the text", lambda: line.search(live_cluster.zktui("-n", NAMESPACE, "status").out))

    for flags in ((), ("--plain",)):
        command = [sys.executable, "-m", "zktui", "-n", NAMESPACE, *flags]
        with closing(Terminal(command, live_cluster.build_env(), short_tmp_path, columns=200)) as terminal:
            terminal.wait_for_text(line, deadline=CLUSTER_DEADLINE)
