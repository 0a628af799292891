"""Faults that cut off clients while a real server keeps serving."""

import json
import re
import sys
import time
from contextlib import closing

from tests.certificates import DAY, issue_certificate
from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios import shapes
from tests.scenarios.cluster import wait_for
from tests.scenarios.extra_ensembles import deploy_shape, run_kubectl
from tests.scenarios.terminal import Terminal
from tests.tables import for_each, row

NAMESPACE = "access"
LABELS = {"app": "zk"}
TLS_SETTINGS = {
    "secureClientPort": "2281",
    "serverCnxnFactory": "org.apache.zookeeper.server.NettyServerCnxnFactory",
    "ssl.keyStore.location": "/tls/key.pem",
    "ssl.trustStore.location": "/tls/ca.pem",
}


def make_client_service(name, selector, port=2181):
    spec = {"selector": selector, "ports": [{"name": "client", "port": port}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


def make_statefulset(ports, settings, **container):
    server = shapes.make_container("zookeeper", "zookeeper:3.9", ports, **container)
    config = shapes.make_zoo_cfg({}, **settings)
    return shapes.make_stateful_set("zk", "zk-hs", 1, shapes.make_pod_template(LABELS, config, [server], LABELS))


def make_shape(*objects, tls=False):
    objects = [shapes.make_service("zk-hs", LABELS), shapes.make_pdb("zk", LABELS, maxUnavailable=1), *objects]
    return shapes.Shape(NAMESPACE, objects, "app=zk", ["zk-hs"], tls=tls, members=1)


def read_problems(cluster):
    """Return the problems by code, once the server serves."""

    def read_ensemble():
        ensembles = cluster.zktui("-n", NAMESPACE, "status", "-o", "json").json()["ensembles"]
        return next((e for e in ensembles if [m["role"] for m in e["members"]] == ["standalone"]), None)

    return {problem["code"]: problem for problem in wait_for("a server that serves", read_ensemble)["problems"]}


def open_plain(cluster, folder):
    command = [sys.executable, "-m", "zktui", "-n", NAMESPACE, "--plain"]
    return closing(Terminal(command, cluster.build_env(), folder, columns=200))


def test_a_broken_service_is_named_and_a_leftover_is_not(empty_cluster, folder):
    def patch_service(path, value):
        patch = json.dumps([{"op": "replace", "path": path, "value": value}])
        run_kubectl(empty_cluster, "-n", NAMESPACE, "patch", "service", "zk-cs", "--type", "json", "-p", patch)

    statefulset = make_statefulset({"client": 2181}, {"clientPort": "2181"})
    services = [make_client_service("zk-cs", LABELS), make_client_service("archive", {"app": "archive"})]
    with deploy_shape(empty_cluster, make_shape(statefulset, *services), folder):
        assert read_problems(empty_cluster) == {}

        patch_service("/spec/ports/0/targetPort", 2182)
        assert list(read_problems(empty_cluster)) == ["service-wrong-port"]

        patch_service("/spec/selector", {"app": "zookeeper"})
        problem = read_problems(empty_cluster)["service-selects-nothing"]
        assert ("zk-cs" in problem["message"], "archive" in str(problem)) == (True, False)


def test_a_broken_readiness_probe_is_quoted(empty_cluster, folder):
    probe = {"tcpSocket": {"port": 2182}, "periodSeconds": 2}
    statefulset = make_statefulset({"client": 2181}, {"clientPort": "2181"}, readinessProbe=probe)
    with deploy_shape(empty_cluster, make_shape(statefulset, make_client_service("zk-cs", LABELS)), folder):
        with open_plain(empty_cluster, folder) as terminal:
            terminal.wait_for_text("Clients are cut off", re.compile("NotReady.*2182"), deadline=CLUSTER_DEADLINE)
        assert list(read_problems(empty_cluster)) == ["no-endpoints", "member-not-ready"]


@for_each(
    {
        "TLS 1.2 beside the plain port": row(
            {"clientPort": "2181", "ssl.protocol": "TLSv1.2", "ssl.enabledProtocols": "TLSv1.2"},
            ports={"client": 2181, "client-tls": 2281},
        ),
        "only TLS 1.3": row({"ssl.protocol": "TLSv1.3", "ssl.enabledProtocols": "TLSv1.3"}, ports={"client-tls": 2281}),
    }
)
def test_an_expired_certificate_is_named_and_its_handshakes_are_no_incident(empty_cluster, folder, case, ports):
    authority = issue_certificate("ca", time.time() + 1000 * DAY)
    leaf = issue_certificate("zk", time.time() - DAY, authority)
    data = {"key.pem": leaf.pem + leaf.key_pem, "ca.pem": authority.pem}
    stores = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "tls"}, "data": data}
    statefulset = make_statefulset(ports, TLS_SETTINGS | case)
    pod = statefulset["spec"]["template"]["spec"]
    pod["volumes"] = [{"name": "tls", "configMap": {"name": "tls"}}]
    pod["containers"][0]["volumeMounts"].append({"name": "tls", "mountPath": "/tls"})

    with deploy_shape(empty_cluster, make_shape(stores, statefulset, tls=True), folder):
        with open_plain(empty_cluster, folder) as terminal:
            terminal.wait_for_text("certificate of TLS port 2281 expired", deadline=CLUSTER_DEADLINE)

        (report,) = empty_cluster.zktui("-n", NAMESPACE, "check", "-o", "json").json()["ensembles"]
        results = {check["code"]: check["result"] for check in report["checks"]}
        assert results["sanity.certificate"] == "fail"

        assert run_kubectl(empty_cluster, "-n", NAMESPACE, "logs", "zk-0").count("Unsuccessful handshake") >= 2
        incident = empty_cluster.zktui("-n", NAMESPACE, "incident")
        assert (incident.code, "handshake" in incident.out.lower()) == (0, False), incident
