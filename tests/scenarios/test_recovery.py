"""A move that no member could recover from is refused, and a member that does not come back is explained."""

from __future__ import annotations

import base64
from dataclasses import replace
from pathlib import Path

import pytest

from tests.certificates import issue
from tests.scenarios import shapes
from tests.scenarios.cluster import Stage, eventually
from tests.scenarios.extra_ensembles import NO_GO, SHORT, playing, pods, typed
from tests.scenarios.shapes import Shape

PASSWORD = "throw-away"


def build_shape(namespace: str, settings: dict[str, str] | None = None) -> Shape:
    server = shapes.container("zookeeper", "zookeeper:3.9", {"client": 2181})
    return shapes._one_set(namespace, "zk", [server], {"clientPort": "2181", **(settings or {})}, {"app": "zk"})


def wait_for_all(stage: Stage, shape: Shape) -> str:
    """Wait until all three members are up, and return the node of zk-0."""

    def is_healthy() -> bool:
        result = stage.zktui("-n", shape.name, "status", "-o", "json")
        return result.code == 0 and result.json()["ensembles"][0]["quorum"]["serving"] == 3

    eventually("three members in quorum", is_healthy, every=1.0)
    return pods(stage, shape)[0]["spec"]["nodeName"]


@pytest.mark.parametrize("kind", ["PEM", "PKCS12"])
def test_an_expired_quorum_certificate_is_refused(theatre: Stage, folder: Path, kind: str) -> None:
    """The certificate is its own trust anchor, whose dates Java ignores, so the ensemble looks healthy."""
    leaf = issue("zk", 1_700_000_000)
    store = (leaf.pem + leaf.key_pem).encode() if kind == "PEM" else leaf.to_pkcs12(PASSWORD)
    files = {"store": store, "trust": leaf.pem.encode()}
    quorum = {"keyStore.location": "/tls/store", "keyStore.type": kind, "hostnameVerification": "false"}
    quorum |= {"trustStore.location": "/tls/trust", "trustStore.type": "PEM"}
    quorum |= {"keyStore.password": PASSWORD} if kind == "PKCS12" else {}
    settings = {"sslQuorum": "true", **{f"ssl.quorum.{key}": value for key, value in quorum.items()}}
    shape = build_shape(f"expired-{kind.lower()}", settings)
    spec = shape.objects[-1]["spec"]["template"]["spec"]
    spec["volumes"] = [{"name": "tls", "configMap": {"name": "tls"}}]
    spec["containers"][0]["volumeMounts"].append({"name": "tls", "mountPath": "/tls"})
    data = {name: base64.b64encode(content).decode() for name, content in files.items()}
    config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "tls"}, "binaryData": data}
    shape = replace(shape, objects=[config_map, *shape.objects])
    with playing(theatre, shape, folder):
        maintain = ("-n", shape.name, "maintain", wait_for_all(theatre, shape))
        refused = theatre.zktui(*maintain, "--yes", "--accept-outage", *SHORT)
        assert refused.code == NO_GO, refused
        assert "expired on 2023-11-14 22:13:20 UTC in /tls/store (zk-0, zk-1 and zk-2)" in refused.out
        assert "SchedulingDisabled" not in typed(theatre, "get", "nodes")
        accepted = theatre.zktui(*maintain, "--plan", "--acknowledge", "expired-certificate")
        assert accepted.code == 0 and "expired on" in accepted.out, accepted
        assert PASSWORD not in refused.out + refused.err + accepted.out + accepted.err


def test_a_refused_replacement_is_quoted(theatre: Stage, folder: Path) -> None:
    shape = build_shape("refused")
    with playing(theatre, shape, folder):
        node = wait_for_all(theatre, shape)
        typed(theatre, "label", "namespace", shape.name, "pod-security.kubernetes.io/enforce=restricted")
        run = theatre.zktui("-n", shape.name, "maintain", node, "--yes", "--timeout", "20s", *SHORT)
        status = theatre.zktui("-n", shape.name, "status")
        document = theatre.zktui("-n", shape.name, "status", "-o", "json").json()
        typed(theatre, "uncordon", node)
    assert run.code == 1, run
    for quoted in (run.out.splitlines()[-1], status.out):
        assert "FailedCreate: " in quoted and 'violates PodSecurity "restricted:latest"' in quoted
    assert [failure["name"] for failure in document["ensembles"][0]["creationFailures"]] == ["zk-0"]


def test_status_quotes_a_damaged_database(theatre: Stage, folder: Path) -> None:
    shape = build_shape("damaged")
    with playing(theatre, shape, folder):
        wait_for_all(theatre, shape)
        in_pod = ("-n", shape.name, "exec", "zk-1", "--")
        # An idle server may have no transaction log yet, and without one it would start empty.
        for name in (*typed(theatre, *in_pod, "ls", "/data/version-2").split(), "log.100000001"):
            if name.startswith(("snapshot.", "log.")):
                typed(theatre, *in_pod, "cp", "/conf/zoo.cfg", f"/data/version-2/{name}")
        typed(theatre, "-n", shape.name, "delete", "pod", "zk-1", "--grace-period=1")

        def is_quoted_during_back_off() -> bool:
            status = theatre.zktui("-n", shape.name, "status").out
            return "CrashLoopBackOff" in status and "! zk-1: Unable to load database on disk" in status

        eventually("the cause in the status", is_quoted_during_back_off, every=1.0)
