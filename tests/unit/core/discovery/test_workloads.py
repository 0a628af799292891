"""Tests for detecting ensembles among StatefulSets."""

import pytest

from tests.unit.core.builders import make_statefulset
from zktui.core.discovery.workloads import detect_ensemble, detect_ensembles
from zktui.core.kube.objects import Container, PodSpec

PORTS = (("client", 2181), ("server", 2888), ("leader-election", 3888))


@pytest.mark.parametrize(
    "container",
    [
        Container("k8szk", "registry.k8s.io/kubernetes-zookeeper:1.0-3.4.10"),
        Container("zookeeper", "docker.io/bitnami/zookeeper:3.9.2"),
        Container("zookeeper", "zookeeper"),
        Container("zk", "pravega/zookeeper:0.2.15"),
        Container("zookeeper", "confluentinc/cp-zookeeper:7.6.0"),
        Container("main", "private/thing:1", ("sh", "-c", "start-zookeeper --servers=3")),
        Container("main", "private/thing:1", (), PORTS),
        Container("main", "private/thing:1", ("/opt/zk/bin/zkServer.sh", "start-foreground")),
    ],
)
def test_ensemble_is_detected_by_image_command_or_ports(container: Container) -> None:
    ensemble = detect_ensemble(make_statefulset(template=PodSpec(containers=(container,)), template_labels={}))
    assert ensemble is not None
    assert ensemble.evidence


@pytest.mark.parametrize(
    "container",
    [
        Container("kafka", "apache/kafka:3.9.0", (), (("broker", 9092),)),
        Container("exporter", "private/zookeeper-exporter:1"),
        Container("operator", "private/zookeeper-operator:0.2"),
        Container("db", "postgres:16", (), (("client", 2181),)),
    ],
)
def test_related_workload_is_not_detected(container: Container) -> None:
    assert detect_ensemble(make_statefulset(template=PodSpec(containers=(container,)), template_labels={})) is None


def test_second_container_can_be_server() -> None:
    spec = PodSpec(containers=(Container("metrics", "private/zookeeper-exporter:1"), Container("zk", "zookeeper:3.9")))
    ensemble = detect_ensemble(make_statefulset(template=spec))
    assert ensemble is not None
    assert ensemble.container == "zk"


def test_ports_and_timing_are_read_from_command() -> None:
    command = ("sh", "-c", "start-zookeeper --client_port=2281 --tick_time=1000 --sync_limit=4 --init_limit=7")
    ensemble = detect_ensemble(
        make_statefulset(template=PodSpec(containers=(Container("zk", "zookeeper:3.9", command),)))
    )
    assert ensemble is not None
    assert (ensemble.client_port, ensemble.tick_time, ensemble.sync_limit, ensemble.init_limit) == (2281, 1000, 4, 7)
    assert ensemble.stabilization_period == 4.0


def test_ports_and_timing_are_read_from_environment() -> None:
    container = Container("zk", "zookeeper:3.9", ports=(("client", 12181),), env=(("ZOO_TICK_TIME", "3000"),))
    ensemble = detect_ensemble(make_statefulset(template=PodSpec(containers=(container,))))
    assert ensemble is not None
    assert (ensemble.client_port, ensemble.stabilization_period) == (12181, 15.0)


def test_ensembles_are_sorted_by_namespace_and_name() -> None:
    ensembles = detect_ensembles(
        [make_statefulset("zk"), make_statefulset("b", namespace="aaa"), make_statefulset("a")]
    )
    assert [(e.namespace, e.name) for e in ensembles] == [("aaa", "b"), ("default", "a"), ("default", "zk")]
