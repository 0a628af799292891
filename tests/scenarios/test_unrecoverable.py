"""The review stops drains that would lose the only copy of the data, or deadlock on another PDB."""

import json

from tests.scenarios.cluster import eventually
from tests.scenarios.extra_ensembles import NO_GO, SHORT, playing, pods, typed
from tests.scenarios.shapes import budget, container, grown, single_server, stateful_set


def wait_for_plan(theatre, shape, node, *options):
    """Return the plan once the ensemble has a quorum and its PDBs have caught up."""

    def plan():
        document = theatre.zktui("-n", shape.name, "maintain", node, "--plan", "-o", "json", *options).json()
        codes = {finding["code"] for finding in document["findings"]}
        return document if not codes & {"no-quorum", "quorum-unknown", "degraded", "gate-closed"} else None

    return eventually("a healthy ensemble", plan)


def test_a_single_server_with_its_log_on_no_volume(theatre, folder):
    shape = single_server(dataLogDir="/txn")
    with playing(theatre, shape, folder):
        (pod,) = pods(theatre, shape)
        node, code = pod["spec"]["nodeName"], "data-loss:single/zookeeper-0"
        assert wait_for_plan(theatre, shape, node, "--accept-outage")["unacknowledged"] == [code]
        assert theatre.zktui("-n", shape.name, "znode", "create", "/kept", "data").code == 0
        maintain = ("-n", shape.name, "maintain", node, "--yes", "--accept-outage", *SHORT)
        refused = theatre.zktui(*maintain)
        assert refused.code == NO_GO, refused
        assert "/txn is on no volume" in refused.out
        assert pods(theatre, shape)[0]["metadata"]["uid"] == pod["metadata"]["uid"]
        accepted = theatre.zktui(*maintain, "--acknowledge", code)
        assert accepted.code == 0, accepted
        assert "lost data, as acknowledged" in accepted.out


def test_a_single_server_whose_data_follows_it(theatre, folder):
    shape = single_server(dataLogDir="/data/txn")
    with playing(theatre, shape, folder):
        node = pods(theatre, shape)[0]["spec"]["nodeName"]
        assert wait_for_plan(theatre, shape, node, "--accept-outage")["go"]
        assert theatre.zktui("-n", shape.name, "znode", "create", "/kept", "data").code == 0
        ended = theatre.zktui("-n", shape.name, "maintain", node, "--yes", "--accept-outage", *SHORT)
        assert ended.code == 0, ended
        assert "lost data" not in ended.out
        assert "kept" in theatre.zktui("-n", shape.name, "znode", "ls", "/").out


def test_two_brokers_that_are_pinned_to_the_node(theatre, folder):
    shape, labels = grown(3, 3), {"app": "broker"}
    spec = {"containers": [container("broker", "pause:e2e", {})], "nodeSelector": {"kubernetes.io/hostname": "node-1"}}
    brokers = stateful_set("broker", "broker", 2, {"metadata": {"labels": labels}, "spec": spec})
    brokers["spec"] |= {"template": {"metadata": {"labels": labels}, "spec": spec}, "volumeClaimTemplates": []}
    path = folder / "brokers.json"
    items = [brokers, budget("broker", labels, maxUnavailable=1)]
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    with playing(theatre, shape, folder):
        typed(theatre, "-n", shape.name, "apply", "-f", str(path))
        typed(theatre, "-n", shape.name, "wait", "pdb/broker", "--for=jsonpath={.status.disruptionsAllowed}=1")
        assert wait_for_plan(theatre, shape, "node-1")["unacknowledged"] == ["pdb-deadlock:grown/broker"]
        assert theatre.zktui("-n", shape.name, "maintain", "node-1", "--yes").code == NO_GO
