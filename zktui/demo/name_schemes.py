"""The names of the demo cluster's context, nodes and ensemble. `--names` selects those of a managed service."""

from collections.abc import Callable
from dataclasses import dataclass, replace

DEMO_NAME = "zktui-demo"
"""The name of the cluster and the user in every demo kubeconfig."""
GKE_SUFFIX_ALPHABET = "bcdfghjklmnpqrstvwxz0123456789"


@dataclass(frozen=True)
class NameScheme:
    context: str
    format_node_name: Callable[[int], str]
    """Return a different name for each node number, from 1."""
    region: str
    zones: tuple[str, ...]
    ensemble: str = "zk"


def _format_eks_node_name(number: int) -> str:
    # An odd multiplier permutes the 65,536 addresses, so that they look random and never repeat.
    third, fourth = divmod((0x8D17 + (number - 1) * 0x2F39) % 0x10000, 256)
    return f"ip-10-0-{third}-{fourth}.eu-west-1.compute.internal"


def _format_gke_node_name(number: int) -> str:
    # The multiplier has no factor in common with the base, so that suffixes look random and never repeat.
    base = len(GKE_SUFFIX_ALPHABET)
    value = 480_832 + (number - 1) * 300_617
    suffix = "".join(GKE_SUFFIX_ALPHABET[value // base**place % base] for place in (3, 2, 1, 0))
    return f"gke-prod-europe-west1-kafka-highmem-pool-7f3a9c1e-{suffix}"


DEFAULT_NAMES = NameScheme(DEMO_NAME, "node-{}".format, "demo", ("demo-a", "demo-b", "demo-c"))
FOUR_ZONE_NAMES = replace(DEFAULT_NAMES, zones=(*DEFAULT_NAMES.zones, "demo-d"))
"""The default with client pods. The spare node has its own zone, so that no drain puts a quorum into one zone."""
NAME_SCHEMES = {
    "eks": NameScheme(
        f"arn:aws:eks:eu-west-1:000000000000:cluster/{DEMO_NAME}",
        _format_eks_node_name,
        "eu-west-1",
        ("eu-west-1a", "eu-west-1b", "eu-west-1c"),
        "my-cluster-zookeeper",
    ),
    "gke": NameScheme(
        f"gke_example_europe-west1_{DEMO_NAME}",
        _format_gke_node_name,
        "europe-west1",
        ("europe-west1-b", "europe-west1-c", "europe-west1-d"),
        "my-cluster-zookeeper",
    ),
}
CONTEXT_NAMES = frozenset(scheme.context for scheme in (DEFAULT_NAMES, *NAME_SCHEMES.values()))
