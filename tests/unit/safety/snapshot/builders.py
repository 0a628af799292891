"""Builders of nodes and scheduled pods, for the tests of placement and capacity."""

from msgspec.structs import replace

from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, Node, OwnerReference, Pod, PodSpec

ZK_LABELS = {"app": "zk"}
SELECTOR = Selector.from_labels(ZK_LABELS)
ZONE_LABEL = "topology.kubernetes.io/zone"
DRIVER = "ebs.csi.aws.com"


def make_node(name: str, zone: str = "a", **fields: object) -> Node:
    labels = {HOSTNAME_TOPOLOGY: name, ZONE_LABEL: zone, "disk": "ssd" if name != "b" else "hdd"}
    base = Node(name, f"uid-{name}", ready=True, labels=labels, cpu=1000, memory=1000, pod_limit=3)
    return replace(base, **fields)  # pyright: ignore[reportArgumentType] - fields of a Node, checked by replace


def make_scheduled_pod(
    name: str, node_name: str, spec: PodSpec | None = None, labels: dict[str, str] | None = None
) -> Pod:
    owner = OwnerReference("StatefulSet", "zk", "sts")
    return Pod(
        "default",
        name,
        f"uid-{name}",
        node=node_name,
        phase="Running",
        labels=labels or ZK_LABELS,
        owner=owner,
        spec=spec or PodSpec(),
    )
