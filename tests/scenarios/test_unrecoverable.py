"""The review stops drains that would lose the only copy of the data, or deadlock on another PDB."""

import json

from tests.scenarios.extra_ensembles import (
    EXIT_NO_GO,
    SHORT_WAIT_FLAGS,
    deploy_shape,
    list_pods,
    run_kubectl,
    wait_for_plan,
)
from tests.scenarios.shapes import (
    make_container,
    make_pdb,
    make_scaled_shape,
    make_single_server_shape,
    make_stateful_set,
)


def list_journal_codes(result):
    return [event.get("data", {}).get("code") for event in result.json_lines()]


def test_single_server_with_log_outside_volume_requires_acknowledgment(empty_cluster, folder):
    shape = make_single_server_shape(dataLogDir="/txn")
    with deploy_shape(empty_cluster, shape, folder):
        (pod,) = list_pods(empty_cluster, shape)
        node, code = pod["spec"]["nodeName"], "data-loss:single/zookeeper-0"
        assert wait_for_plan(empty_cluster, shape, node, "--accept-outage")["unacknowledged"] == [code]
        assert empty_cluster.zktui("-n", shape.name, "znode", "create", "/kept", "data").code == 0
        maintain = ("-n", shape.name, "maintain", node, "--yes", "--accept-outage", *SHORT_WAIT_FLAGS)
        rejected = empty_cluster.zktui(*maintain)
        assert rejected.code == EXIT_NO_GO, rejected
        assert "/txn is not on a volume" in rejected.out
        assert list_pods(empty_cluster, shape)[0]["metadata"]["uid"] == pod["metadata"]["uid"]
        accepted = empty_cluster.zktui(*maintain, "--acknowledge", code, "-o", "jsonl")
        assert accepted.code == 0, accepted
        assert "data-loss-accepted" in list_journal_codes(accepted), accepted


def test_single_server_with_data_on_pvc_keeps_data(empty_cluster, folder):
    shape = make_single_server_shape(dataLogDir="/data/txn")
    with deploy_shape(empty_cluster, shape, folder):
        node = list_pods(empty_cluster, shape)[0]["spec"]["nodeName"]
        assert wait_for_plan(empty_cluster, shape, node, "--accept-outage")["go"]
        assert empty_cluster.zktui("-n", shape.name, "znode", "create", "/kept", "data").code == 0
        maintain = ("-n", shape.name, "maintain", node, "--yes", "--accept-outage", *SHORT_WAIT_FLAGS)
        result = empty_cluster.zktui(*maintain, "-o", "jsonl")
        assert result.code == 0, result
        assert "data-loss-accepted" not in list_journal_codes(result)
        assert "kept" in empty_cluster.zktui("-n", shape.name, "znode", "ls", "/").out


def test_pinned_pods_under_one_pdb_are_reported_as_deadlock(empty_cluster, folder):
    shape, labels = make_scaled_shape(3, 3), {"app": "broker"}
    spec = {
        "containers": [make_container("broker", "pause:e2e", {})],
        "nodeSelector": {"kubernetes.io/hostname": "node-1"},
    }
    brokers = make_stateful_set("broker", "broker", 2, {"metadata": {"labels": labels}, "spec": spec})
    brokers["spec"] |= {"template": {"metadata": {"labels": labels}, "spec": spec}, "volumeClaimTemplates": []}
    path = folder / "brokers.json"
    items = [brokers, make_pdb("broker", labels, maxUnavailable=1)]
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    with deploy_shape(empty_cluster, shape, folder):
        run_kubectl(empty_cluster, "-n", shape.name, "apply", "-f", str(path))
        run_kubectl(
            empty_cluster, "-n", shape.name, "wait", "pdb/broker", "--for=jsonpath={.status.disruptionsAllowed}=1"
        )
        assert wait_for_plan(empty_cluster, shape, "node-1")["unacknowledged"] == ["pdb-deadlock:grown/broker"]
        assert empty_cluster.zktui("-n", shape.name, "maintain", "node-1", "--yes").code == EXIT_NO_GO
