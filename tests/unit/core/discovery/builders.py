"""Builders of ensembles whose members have several owners or namespaces."""

from collections.abc import Sequence

from msgspec.structs import replace

from tests.unit.core.builders import make_report, make_statefulset
from zktui.core.discovery.merge_groups import MergedEnsemble, OwnerGroup, merge_owner_groups
from zktui.core.discovery.owner_groups import group_pods_by_owner
from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.kube.labels import NO_LABELS, Labels
from zktui.core.kube.objects import Container, OwnerReference, Pod, PodSpec
from zktui.core.zookeeper.types import EnsembleConfig, Server, ServerMode

SPEC = PodSpec(containers=(Container("zookeeper", "zookeeper:3.9"),))
HOSTS = ("zk-0.zk-hs.one.svc.cluster.local", "zk-1.zk-hs.one.svc.cluster.local", "zk-0.zk-hs.two.svc.cluster.local")
NOW = 1000.5


def make_pod(name: str, owner: OwnerReference | None, namespace: str = "default", labels: Labels = NO_LABELS) -> Pod:
    return Pod(namespace, name, f"uid-{name}", node="n1", phase="Running", labels=labels, owner=owner, spec=SPEC)


def make_deployment_pod(name: str, revision: str = "5d9", namespace: str = "default") -> Pod:
    """Return the pod of a Deployment with one replica."""
    owner = OwnerReference("ReplicaSet", f"{name}-{revision}", f"rs-{name}-{revision}")
    return make_pod(f"{name}-{revision}-x", owner, namespace, {"app": "zk", "pod-template-hash": revision})


def make_config(*hosts: str, ids: dict[str, int] | None = None, version: str = "0") -> EnsembleConfig:
    servers = tuple(Server(n, host) for n, host in enumerate(hosts, start=1))
    return EnsembleConfig(servers, version, "conf", 1.0, server_ids=ids or {})


def make_owner_groups(pods: Sequence[Pod], *configs: EnsembleConfig | None) -> list[OwnerGroup]:
    return [
        OwnerGroup(ensemble, owned, config)
        for (ensemble, owned), config in zip(group_pods_by_owner(pods), configs, strict=True)
    ]


ZOO_PODS = [make_deployment_pod(f"zoo{n}") for n in (1, 2, 3)]
"""The pods of three Deployments, each of which has its own Service."""


def make_part(namespace: str, *ids: int, hosts: tuple[str, ...] = HOSTS) -> MergedEnsemble:
    (ensemble,) = detect_ensembles([make_statefulset(namespace=namespace, uid=f"sts-{namespace}")])
    owner = OwnerReference("StatefulSet", "zk", f"sts-{namespace}")
    pods = [replace(make_pod(f"zk-{n}", owner, namespace), uid=f"{namespace}-{n}") for n in range(len(ids))]
    servers = tuple(Server(n, host) for n, host in enumerate(hosts, start=1))
    config = EnsembleConfig(servers, "0", "conf", server_ids={p.uid: myid for p, myid in zip(pods, ids, strict=True)})
    (merged,) = merge_owner_groups([OwnerGroup(ensemble, tuple(pods), config)])
    return merged


def make_reports(*parts: MergedEnsemble, leader: str):
    pods = [pod for merged in parts for pod in merged.pods]
    roles = {pod.uid: ServerMode.LEADER if pod.uid == leader else ServerMode.FOLLOWER for pod in pods}
    return {pod.uid: make_report(pod.key, roles[pod.uid]) for pod in pods}


ZOO_CONFIG = make_config("zoo1", "zoo2", "zoo3")
