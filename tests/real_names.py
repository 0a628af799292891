"""Names of nodes, members and contexts as GKE, EKS and Strimzi give them."""

from msgspec import Struct

ENSEMBLE = "my-cluster-zookeeper"


class RealNames(Struct, frozen=True):
    context: str
    nodes: tuple[str, ...]


GKE = RealNames(
    "gke_acme-prod_europe-west1_kafka-prod",
    tuple(
        f"gke-prod-europe-west1-kafka-highmem-pool-7f3a9c1e-{'bdkmqx'[n // 5]}{n % 5 + 4}k{n % 7 + 2}"
        for n in range(30)
    ),
)
EKS = RealNames(
    "arn:aws:eks:eu-west-1:123456789012:cluster/kafka-prod",
    tuple(f"ip-10-0-{141 + n}-{23 + 7 * n}.eu-west-1.compute.internal" for n in range(30)),
)
REAL_NAMES = {"gke": GKE, "eks": EKS}
