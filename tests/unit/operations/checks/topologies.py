"""Manifests of ensembles in several topologies, and the check report of each."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from tests.scenarios import shapes
from tests.scenarios.shapes import PEER_PORTS, KubeObject
from tests.unit.operations.checks.manifest_inventory import make_inventory
from zktui.operations.checks.model import CheckReport
from zktui.operations.checks.runner import run_checks

NAMESPACE = "space"
APP_LABELS = {"app": "zk"}
PORTS = {"client": 2181, "server": 2888, "election": 3888}


def make_statefulset_objects(
    server_lines: Mapping[int, str], *extra_objects: KubeObject, first_ordinal: int = 0, **annotations: str
) -> list[KubeObject]:
    """Return a three-member StatefulSet with these server lines, and its Service and PDB."""
    server = shapes.make_container("zookeeper", "zookeeper:3.9", PORTS)
    template = shapes.make_pod_template(
        APP_LABELS, shapes.make_zoo_cfg(server_lines), [server], APP_LABELS, **annotations
    )
    statefulset = shapes.make_stateful_set("zk", "zk-hs", 3, template)
    statefulset["spec"]["ordinals"] = {"start": first_ordinal}
    return [
        shapes.make_service("zk-hs", APP_LABELS),
        shapes.make_pdb("zk", APP_LABELS, maxUnavailable=1),
        statefulset,
        *extra_objects,
    ]


def make_per_member_service_objects(**spec: Any) -> list[KubeObject]:
    """Return an ensemble whose server lines name one Service per member."""
    services = [shapes.make_service(f"zk-{n}-svc", {"statefulset.kubernetes.io/pod-name": f"zk-{n}"}) for n in range(3)]
    for service in services:
        service["spec"] = {key: value for key, value in (service["spec"] | spec).items() if value}
    return make_statefulset_objects({n + 1: f"zk-{n}-svc:{PEER_PORTS};2181" for n in range(3)}, *services)


def make_server_lines(*hosts: str) -> dict[int, str]:
    return {n: f"{name}:{PEER_PORTS};2181" for n, name in enumerate(hosts, 1)}


def make_kompose_objects() -> list[KubeObject]:
    """Return Deployments as kompose generates them, with no shared label and containers named after them."""
    objects: list[KubeObject] = []
    for number in (1, 2, 3):
        name, labels = f"zoo{number}", {"io.kompose.service": f"zoo{number}"}
        server = shapes.make_container(name, "zookeeper:3.9", PORTS)
        config = shapes.make_zoo_cfg(make_server_lines("zoo1", "zoo2", "zoo3"))
        template = shapes.make_pod_template(labels, config, [server], labels, first_id=str(number))
        spec = {"selector": {"matchLabels": labels}, "template": template}
        header = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "labels": labels}}
        objects += [shapes.make_service(name, labels), {**header, "spec": spec}]
    return objects


def format_host(ordinal: int) -> str:
    return f"zk-{ordinal}.zk-hs.{NAMESPACE}.svc.cluster.local"


HOSTS = [format_host(n) for n in range(3)]
TOPOLOGIES: Mapping[str, Callable[[], Sequence[KubeObject]]] = {
    "strimzi": lambda: shapes.make_strimzi_shape().objects,
    "stackable": lambda: shapes.make_stackable_shape().objects,
    "deployments": lambda: shapes.make_deployments_shape(claims=True).objects,
    "empty-dir": lambda: shapes.make_deployments_shape(claims=False).objects,
    "kompose": make_kompose_objects,
    "confluent": lambda: shapes.make_confluent_shape().objects,
    "service-per-member": make_per_member_service_objects,
    "cluster-ip-per-member": lambda: make_per_member_service_objects(clusterIP=None),
    "services-named-as-pods": lambda: make_statefulset_objects(
        make_server_lines("zk-0", "zk-1", "zk-2"),
        *(shapes.make_service(f"zk-{n}", {"statefulset.kubernetes.io/pod-name": f"zk-{n}"}) for n in range(3)),
    ),
    "wildcard-own-address": lambda: make_statefulset_objects(make_server_lines(*HOSTS), own="0.0.0.0"),
    "multi-address": lambda: make_statefulset_objects(
        {n: f"{h}:{PEER_PORTS}|{h}:2889:3889;2181" for n, h in enumerate(HOSTS, 1)}
    ),
    "start-ordinal": lambda: make_statefulset_objects(
        {n + 1: f"{format_host(n)}:{PEER_PORTS};2181" for n in (5, 6, 7)}, first_ordinal=5
    ),
    "ip-addresses": lambda: make_statefulset_objects(make_server_lines("10.0.0.1", "10.0.0.2", "10.0.0.3")),
}


def check_topology(name: str) -> tuple[Sequence[KubeObject], CheckReport]:
    namespace = {"strimzi": "strimzi", "stackable": "stackable", "confluent": "confluent"}.get(name, NAMESPACE)
    objects = TOPOLOGIES[name]()
    return objects, run_checks(make_inventory(objects, namespace))
