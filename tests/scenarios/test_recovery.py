"""An eviction that no member could recover from is rejected, and a member that does not rejoin is diagnosed."""

import base64
from dataclasses import replace
from pathlib import Path

import pytest

from tests.certificates import IssuedCertificate, issue_certificate
from tests.scenarios import shapes
from tests.scenarios.cluster import CLUSTER_KIND, ScenarioCluster, wait_for
from tests.scenarios.extra_ensembles import EXIT_NO_GO, SHORT_WAIT_FLAGS, deploy_shape, list_pods, run_kubectl
from tests.scenarios.shapes import Shape

PASSWORD = "throw-away"
EXPIRED_AT = 1_700_000_000


def make_shape(namespace: str, settings: dict[str, str] | None = None) -> Shape:
    server = shapes.make_container("zookeeper", "zookeeper:3.9", {"client": 2181})
    return shapes._make_stateful_set_shape(
        namespace, "zk", [server], {"clientPort": "2181", **(settings or {})}, {"app": "zk"}
    )


def wait_for_all_serving(cluster: ScenarioCluster, shape: Shape) -> str:
    """Wait until all three members are up, and return the node of zk-0."""

    def is_healthy() -> bool:
        result = cluster.zktui("-n", shape.name, "status", "-o", "json")
        return result.code == 0 and result.json()["ensembles"][0]["quorum"]["serving"] == 3

    wait_for("three members in quorum", is_healthy, interval=1.0)
    return list_pods(cluster, shape)[0]["spec"]["nodeName"]


def make_tls_shape(namespace: str, leaf: IssuedCertificate, kind: str, issuer_pem: str = "") -> Shape:
    """Return an ensemble whose trust store holds the leaf itself. Java ignores its dates, so the ensemble starts.

    The issuer must be there too, because a server presents only a certificate whose issuer its peer has named.
    """
    store = (leaf.pem + leaf.key_pem).encode() if kind == "PEM" else leaf.to_pkcs12(PASSWORD)
    files = {"store": store, "trust": (leaf.pem + issuer_pem).encode()}
    quorum = {"keyStore.location": "/tls/store", "keyStore.type": kind, "hostnameVerification": "false"}
    quorum |= {"trustStore.location": "/tls/trust", "trustStore.type": "PEM"}
    quorum |= {"keyStore.password": PASSWORD} if kind == "PKCS12" else {}
    settings = {"sslQuorum": "true", **{f"ssl.quorum.{key}": value for key, value in quorum.items()}}
    shape = make_shape(namespace, settings)
    spec = shape.objects[-1]["spec"]["template"]["spec"]
    spec["volumes"] = [{"name": "tls", "configMap": {"name": "tls"}}]
    spec["containers"][0]["volumeMounts"].append({"name": "tls", "mountPath": "/tls"})
    data = {name: base64.b64encode(content).decode() for name, content in files.items()}
    config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "tls"}, "binaryData": data}
    return replace(shape, objects=[config_map, *shape.objects])


def test_expired_self_signed_certificate_survives_an_election(empty_cluster: ScenarioCluster, folder: Path) -> None:
    shape = make_tls_shape("self-signed", issue_certificate("zk", EXPIRED_AT), "PEM")
    with deploy_shape(empty_cluster, shape, folder):
        wait_for_all_serving(empty_cluster, shape)
        members = empty_cluster.zktui("-n", shape.name, "status", "-o", "json").json()["ensembles"][0]["members"]
        leader = next(member for member in members if member["role"] == "leader")
        run = empty_cluster.zktui("-n", shape.name, "maintain", leader["node"], "--yes", *SHORT_WAIT_FLAGS)
        assert run.code == 0 and "self-signed" in run.out + run.err, run
        log = run_kubectl(empty_cluster, "-n", shape.name, "logs", leader["pod"])
        assert "Using TLS encrypted quorum communication" in log and "FOLLOWING" in log


@pytest.mark.parametrize("kind", ["PEM", "PKCS12"])
def test_maintain_rejects_expired_quorum_certificate(empty_cluster: ScenarioCluster, folder: Path, kind: str) -> None:
    issuer = issue_certificate("ca", 2 * EXPIRED_AT)
    shape = make_tls_shape(f"expired-{kind.lower()}", issue_certificate("zk", EXPIRED_AT, issuer), kind, issuer.pem)
    with deploy_shape(empty_cluster, shape, folder):
        maintain = ("-n", shape.name, "maintain", wait_for_all_serving(empty_cluster, shape))
        rejected = empty_cluster.zktui(*maintain, "--yes", "--accept-outage", *SHORT_WAIT_FLAGS)
        assert rejected.code == EXIT_NO_GO, rejected
        assert "2023-11-14 22:13:20 UTC in /tls/store (zk-0, zk-1 and zk-2)" in rejected.out
        assert "SchedulingDisabled" not in run_kubectl(empty_cluster, "get", "nodes")
        accepted = empty_cluster.zktui(*maintain, "--plan", "--acknowledge", "expired-certificate")
        assert accepted.code == 0 and "expired on" in accepted.out, accepted
        assert PASSWORD not in rejected.out + rejected.err + accepted.out + accepted.err


def test_run_and_status_quote_rejected_pod_creation(empty_cluster: ScenarioCluster, folder: Path) -> None:
    shape = make_shape("refused")
    with deploy_shape(empty_cluster, shape, folder):
        node = wait_for_all_serving(empty_cluster, shape)
        run_kubectl(empty_cluster, "label", "namespace", shape.name, "pod-security.kubernetes.io/enforce=restricted")
        flags = ("--yes", "--timeout", "20s", "--acknowledge", "pod-rejected")
        run = empty_cluster.zktui("-n", shape.name, "maintain", node, *flags, *SHORT_WAIT_FLAGS)
        status = empty_cluster.zktui("-n", shape.name, "status")
        document = empty_cluster.zktui("-n", shape.name, "status", "-o", "json").json()
        run_kubectl(empty_cluster, "uncordon", node)
    assert run.code == 1, run
    ending = run.out.rpartition("\n\n")[2]
    for quoted in (ending, status.out):
        assert "FailedCreate: " in quoted and 'violates PodSecurity "restricted:latest"' in quoted
    assert [failure["name"] for failure in document["ensembles"][0]["creationFailures"]] == ["zk-0"]


@pytest.mark.real
def test_status_quotes_damaged_database_error(empty_cluster: ScenarioCluster, folder: Path) -> None:
    shape = make_shape("damaged")
    with deploy_shape(empty_cluster, shape, folder):
        wait_for_all_serving(empty_cluster, shape)
        in_pod = ("-n", shape.name, "exec", "zk-1", "--")
        # An idle server may have no transaction log yet, and without one it would start empty.
        for name in (*run_kubectl(empty_cluster, *in_pod, "ls", "/data/version-2").split(), "log.100000001"):
            if name.startswith(("snapshot.", "log.")):
                run_kubectl(empty_cluster, *in_pod, "cp", "/conf/zoo.cfg", f"/data/version-2/{name}")
        run_kubectl(empty_cluster, "-n", shape.name, "delete", "pod", "zk-1", "--grace-period=1")

        # A real kubelet reports Error, and may not report CrashLoopBackOff until the back-off has grown to minutes.
        back_off = ("CrashLoopBackOff", " Error ") if CLUSTER_KIND == "real" else ("CrashLoopBackOff",)

        def is_quoted_during_back_off() -> bool:
            status = empty_cluster.zktui("-n", shape.name, "status").out
            return any(word in status for word in back_off) and "> Caused by: java.io.IOException" in status

        wait_for("status to report the cause", is_quoted_during_back_off, interval=1.0)
