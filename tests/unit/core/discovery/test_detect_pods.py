"""Tests for server detection in whole pods, as charts, operators and custom manifests define them."""

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_pod
from zktui.core.discovery.detect import detect_server, non_detection_reason
from zktui.core.kube.objects import Container, PodSpec

PORTS = (("client", 2181), ("server", 2888), ("leader-election", 3888))
VECTOR_COMMAND = ("/bin/bash", "-c", "vector --config /stackable/config/vector.yaml & echo $! > /tmp/pid; wait")
JMX_COMMAND = ("java", "-Xmx128m", "-jar", "jmx_prometheus_httpserver.jar", "5556", "/etc/jmx-zookeeper/zookeeper.yml")

SERVER_PODS: dict[str, tuple[tuple[Container, ...], dict[str, str]]] = {
    "official": ((Container("server", "zookeeper:3.9.3", (), PORTS),), {}),
    "tutorial": ((Container("server", "registry.k8s.io/kubernetes-zookeeper:1.0-3.4.10", ("sh", "-c", "start")),), {}),
    "bitnami": ((Container("server", "docker.io/bitnamilegacy/zookeeper:3.9.3", ("/scripts/setup.sh",), PORTS),), {}),
    "incubator": ((Container("server", "zookeeper:3.5.5", ("/bin/bash", "-xec", "/config-scripts/run")),), {}),
    "incubator, mirrored": (
        (Container("server", "corp.io/base/zk-fips:3.5", ("/bin/bash", "-xec", "/config-scripts/run")),),
        {"app": "zookeeper"},
    ),
    "confluent": (
        (
            Container("metrics", "solsson/kafka-prometheus-jmx-exporter@sha256:6f82", JMX_COMMAND, (("", 5556),)),
            Container("server", "confluentinc/cp-zookeeper:7.6.0", ("bash", "-c", "/etc/confluent/docker/run"), PORTS),
        ),
        {"app": "cp-zookeeper"},
    ),
    "strimzi": (
        (Container("server", "quay.io/strimzi/kafka:0.45.0-kafka-3.9.0", ("/opt/kafka/zookeeper_run.sh",)),),
        {"strimzi.io/kind": "Kafka", "strimzi.io/component-type": "zookeeper"},
    ),
    "strimzi with its old TLS sidecar": (
        (
            Container("tls-sidecar", "strimzi/kafka:0.15.0", ("/opt/stunnel/zookeeper_stunnel_run.sh",), PORTS[1:]),
            Container("server", "strimzi/kafka:0.15.0", ("/opt/kafka/zookeeper_run.sh",), PORTS),
        ),
        {"strimzi.io/kind": "Kafka"},
    ),
    "stackable, log shipper of the same image first": (
        (
            Container("vector", "oci.stackable.tech/sdp/zookeeper:3.9.3-stackable25.7.0", VECTOR_COMMAND),
            Container(
                "server",
                "oci.stackable.tech/sdp/zookeeper:3.9.3-stackable25.7.0",
                ("/bin/bash", "-x", "-c", "bin/zkServer.sh start-foreground /stackable/rwconfig/zoo.cfg &\nwait $!"),
                (("zk", 2282), ("zk-leader", 2888), ("zk-election", 3888), ("metrics", 7000)),
            ),
        ),
        {"app.kubernetes.io/name": "zookeeper", "app.kubernetes.io/component": "server"},
    ),
    "pravega": (
        (Container("server", "pravega/zookeeper:0.2.15", ("/usr/local/bin/zookeeperStart.sh",), PORTS),),
        {"app": "zk", "kind": "ZookeeperMember"},
    ),
    "adobe, for solr": (
        (
            Container(
                "server", "ghcr.io/adobe/zookeeper-operator/zookeeper:3.8.4", ("/usr/local/bin/zookeeperStart.sh",)
            ),
        ),
        {"kind": "ZookeeperMember"},
    ),
    "pulsar": (
        (
            Container(
                "server",
                "apachepulsar/pulsar-all:4.0.1",
                ("sh", "-c", "bin/gen-zk-conf.sh conf/zookeeper.conf 0 participant;\nexec bin/pulsar zookeeper;\n"),
            ),
        ),
        {"app": "pulsar", "component": "zookeeper"},
    ),
    "altinity": (
        (
            Container(
                "server",
                "docker.io/zookeeper:3.8.4",
                ("bash", "-x", "-c", "{ echo clientPort=2181; } > /conf/zoo.cfg && exec zkServer.sh start-foreground"),
            ),
        ),
        {"app": "zookeeper"},
    ),
    "yolean": (
        (Container("server", "solsson/kafka:2.1.0", ("./bin/zookeeper-server-start.sh", "/etc/kafka/zoo.cfg")),),
        {},
    ),
    "confluent's kafka image": (
        (Container("server", "confluentinc/cp-kafka:7.6.0", ("zookeeper-server-start", "/etc/kafka/zk.properties")),),
        {},
    ),
    "debezium": ((Container("server", "quay.io/debezium/zookeeper:2.7", ("/docker-entrypoint.sh", "start")),), {}),
    "hbase": (
        (
            Container(
                "server",
                "acme/hbase:2.4",
                ("sh", "-c", "exec $HBASE_HOME/bin/hbase-daemon.sh foreground_start zookeeper"),
            ),
        ),
        {},
    ),
    "hbase with --config": (
        (
            Container(
                "server", "acme/hbase:2.4", ("hbase-daemon.sh", "--config", "/c", "foreground_start", "zookeeper")
            ),
        ),
        {},
    ),
    "pinot's bundled server": (
        (Container("server", "apachepinot/pinot", ("pinot-admin.sh", "StartZookeeper", "-zkPort", "2191")),),
        {},
    ),
    "exhibitor": ((Container("server", "netflixoss/exhibitor:1.5.2", ("--hostname", "a"), PORTS),), {}),
    "custom image, by ports": ((Container("server", "corp.io/coordination:7", (), PORTS),), {}),
    "custom image, by client port and label": (
        (Container("server", "corp.io/coordination:7", (), PORTS[:1]),),
        {"app.kubernetes.io/name": "zookeeper"},
    ),
    "with service mesh, backup and shell sidecars": (
        (
            Container("istio-proxy", "docker.io/istio/proxyv2:1.22", ("proxy", "sidecar")),
            Container("backup", "acme/zookeeper-backup:1"),
            Container("shell", "zookeeper:3.9", ("sh", "-c", "while true; do zkCli.sh ls /; sleep 60; done")),
            Container("server", "zookeeper:3.9"),
        ),
        {},
    ),
}

NON_SERVER_PODS: dict[str, tuple[tuple[Container, ...], dict[str, str]]] = {
    "strimzi kafka": (
        (Container("kafka", "quay.io/strimzi/kafka:0.45.0", ("/opt/kafka/kafka_run.sh",), (("tcp-repl", 9091),)),),
        {"strimzi.io/kind": "Kafka", "strimzi.io/component-type": "kafka"},
    ),
    "strimzi entity operator": (
        (
            Container("topic-operator", "quay.io/strimzi/operator:0.39.0", ("/opt/strimzi/bin/topic_operator_run.sh",)),
            Container("tls-sidecar", "quay.io/strimzi/kafka:0.39.0", ("/opt/stunnel/entity_operator_stunnel_run.sh",)),
        ),
        {"strimzi.io/component-type": "entity-operator"},
    ),
    "cruise control": ((Container("c", "strimzi/kafka", ("/opt/cruise-control/cruise_control_run.sh",)),), {}),
    "kafka exporter": ((Container("c", "danielqsj/kafka-exporter", ("--zookeeper.server=zookeeper:2181",)),), {}),
    "cmak": ((Container("c", "hlebalbau/kafka-manager:3", ("/cmak/bin/cmak", "-Dcmak.zkhosts=zookeeper:2181")),), {}),
    "kafdrop": ((Container("c", "obsidiandynamics/kafdrop"),), {}),
    "zoonavigator": ((Container("c", "elkozmon/zoonavigator:1.1.3"),), {"app": "zookeeper"}),
    "zkui": ((Container("c", "qnib/zkui", (), (("http", 9090),)),), {"app": "zk"}),
    "zookeeper-webui": ((Container("c", "tobilg/zookeeper-webui"),), {}),
    "exporter, as part of the chart": (
        (Container("c", "dabealu/zookeeper-exporter:0.1.13", ("-zk-list", "zk-0:2181")),),
        {"app.kubernetes.io/name": "zookeeper"},
    ),
    "pravega's operator": (
        (Container("c", "pravega/zookeeper-operator:0.2.15", ("zookeeper-operator",)),),
        {"name": "zookeeper-operator"},
    ),
    "stackable's operator": ((Container("c", "oci.stackable.tech/sdp/zookeeper-operator:25.7.0", ("run",)),), {}),
    "clickhouse keeper of an operator": (
        (Container("c", "altinity/clickhouse-keeper:24.8", (), (("zk", 2181), ("raft", 9444))),),
        {"app": "zookeeper"},
    ),
    "clickhouse server that runs keeper": (
        (Container("c", "clickhouse/clickhouse-server:24.8", ("clickhouse-keeper", "--config=/k.xml"), PORTS),),
        {"app": "zookeeper"},
    ),
    "solr": ((Container("c", "solr:9.6", ("solr", "-DzkHost=zk-0:2181", "-f")),), {}),
    "druid": ((Container("c", "apache/druid:30", ("/druid.sh", "coordinator")),), {}),
    "hbase master": (
        (Container("c", "acme/hbase", ("hbase-daemon.sh", "foreground_start", "master"), (("", 16000),)),),
        {},
    ),
    "pulsar bookie": (
        (
            Container(
                "c", "apachepulsar/pulsar", ("sh", "-c", "bin/pulsar zookeeper-shell ls /; exec bin/pulsar bookie")
            ),
        ),
        {"component": "bookie"},
    ),
    "pulsar's metadata job": (
        (
            Container(
                "c", "apachepulsar/pulsar", ("bin/pulsar", "initialize-cluster-metadata", "--zookeeper", "zk:2181")
            ),
        ),
        {"component": "zookeeper"},
    ),
    "pinot": (
        (Container("c", "apachepinot/pinot", ("pinot-admin.sh", "StartController", "-zkAddress", "zookeeper")),),
        {},
    ),
    "server image that only sleeps": ((Container("c", "zookeeper:3.9", ("sleep", "infinity")),), {"app": "zookeeper"}),
}


@pytest.mark.parametrize("case", SERVER_PODS)
def test_server_container_is_detected_in_any_order(case: str) -> None:
    containers, labels = SERVER_PODS[case]
    for order in (containers, containers[::-1]):
        server = detect_server(make_pod(spec=PodSpec(containers=order), labels=labels))
        assert server is not None and server.container.name == "server", server
        assert server.evidence


@pytest.mark.parametrize("case", NON_SERVER_PODS)
def test_non_server_pod_is_excluded_with_reason(case: str) -> None:
    containers, labels = NON_SERVER_PODS[case]
    pod = make_pod(spec=PodSpec(containers=containers), labels=labels)
    assert detect_server(pod) is None
    assert non_detection_reason(pod)


def test_native_sidecar_can_be_server() -> None:
    server, broker = Container("zk", "zookeeper:3.9"), Container("kafka", "apache/kafka:3.9.0")
    pod = make_pod(spec=PodSpec(containers=(broker,), sidecars=(server,)))
    detected = detect_server(pod)
    assert detected is not None and detected.container == server
    assert detect_server(replace(pod, spec=PodSpec(containers=(broker,)))) is None
