"""Builds the inventory of a healthy ensemble from manifests, for any kind of pod controller.

The servers are configured by the annotations that the demo cluster reads (zktui/demo/kubelet/zk_custom_config.py).
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec
from msgspec.structs import replace

from tests.unit.core.builders import make_report
from tests.unit.operations.checks.builders import DISK, make_exec_result, make_zoned_node
from zktui.clients.kube.codec import decode, structs
from zktui.clients.zookeeper.admin.parsers import parse_config, with_own_host
from zktui.core.discovery.merge_groups import OwnerGroup, merge_owner_groups
from zktui.core.discovery.owner_groups import group_pods_by_owner
from zktui.core.discovery.workloads import detect_ensemble
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import assemble_members
from zktui.core.zookeeper.types import EnsembleConfig, MemberStorage, ServerMode
from zktui.operations.checks.inventory.member_paths import find_member_paths
from zktui.operations.checks.inventory.model import ContainerInspection, Inventory, Lookup

KubeObject = dict[str, Any]
MAIN_CLASS = "org.apache.zookeeper.server.quorum.QuorumPeerMain"


def decode_as(body: KubeObject, struct_type: Any) -> Any:
    return msgspec.json.decode(json.dumps(body).encode(), type=struct_type)


def get_annotation(pod: KubeObject, name: str, default: str = "") -> str:
    annotations = pod["metadata"].get("annotations", {})
    return annotations.get(f"zktui.demo/{name}", annotations.get(f"play/{name}", default))


def make_owner_references(kind: str, name: str, api_version: str = "apps/v1") -> list[KubeObject]:
    return [{"apiVersion": api_version, "kind": kind, "name": name, "uid": f"uid-{name}", "controller": True}]


def make_pod_documents(workload: KubeObject) -> Iterator[KubeObject]:
    """Yield the pods that the workload's controller would create."""
    name, spec = workload["metadata"]["name"], workload["spec"]
    if workload["kind"] == "Pod":
        yield workload
        return
    template = spec["template"]
    template_meta = template["metadata"]
    if workload["kind"] == "Deployment":
        labels = {**template_meta["labels"], "pod-template-hash": "5d9"}
        owner = make_owner_references("ReplicaSet", f"{name}-5d9")
        meta = {**template_meta, "labels": labels, "name": f"{name}-5d9-x7k2p", "ownerReferences": owner}
        yield {"metadata": meta, "spec": template["spec"]}
        return
    first_ordinal = spec.get("ordinals", {}).get("start", 0)
    for ordinal in range(first_ordinal, first_ordinal + spec.get("replicas", 1)):
        pod_name = f"{name}-{ordinal}"
        labels = {
            **template_meta["labels"],
            "statefulset.kubernetes.io/pod-name": pod_name,
            "controller-revision-hash": "r1",
        }
        meta = {
            **template_meta,
            "labels": labels,
            "name": pod_name,
            "ownerReferences": make_owner_references("StatefulSet", name),
        }
        claims = [t["metadata"]["name"] for t in spec.get("volumeClaimTemplates", ())]
        volumes = [{"name": c, "persistentVolumeClaim": {"claimName": f"{c}-{pod_name}"}} for c in claims]
        dns_fields = {"hostname": pod_name, "subdomain": spec.get("serviceName", "")}
        volumes = [*template["spec"].get("volumes", ()), *volumes]
        yield {"metadata": meta, "spec": {**template["spec"], **dns_fields, "volumes": volumes}}


def make_inventory(
    objects: Sequence[KubeObject], namespace: str = "default", ip_format: str = "10.0.0.{}"
) -> Inventory:
    """Return the inventory of the one ensemble that the objects define.

    `ip_format` is formatted with each pod's number, starting at 1.
    """
    workloads = [obj for obj in objects if obj["kind"] in ("StatefulSet", "Deployment", "Pod")]
    documents: list[KubeObject] = [pod for workload in workloads for pod in make_pod_documents(workload)]
    pods: list[Pod] = []
    for number, document in enumerate(documents, 1):
        document["metadata"] = {**document["metadata"], "namespace": namespace, "uid": f"uid-pod-{number}"}
        document["spec"] = {**document["spec"], "nodeName": f"node-{number}"}
        conditions = [{"type": "Ready", "status": "True"}]
        document["status"] = {"phase": "Running", "podIP": ip_format.format(number), "conditions": conditions}
        container_statuses = [{"name": c["name"], "state": {"running": {}}} for c in document["spec"]["containers"]]
        document["status"]["containerStatuses"] = container_statuses
        pods.append(decode.decode_pod(decode_as(document, structs.Pod)))
    myids = {pod.uid: _get_myid(document, pod) for document, pod in zip(documents, pods, strict=True)}
    zoo_cfgs = {
        pod.uid: _render_zoo_cfg(document, pod, myids[pod.uid]) for document, pod in zip(documents, pods, strict=True)
    }
    statefulsets = [workload for workload in workloads if workload["kind"] == "StatefulSet"]
    for statefulset in statefulsets:
        statefulset["metadata"] = {
            **statefulset["metadata"],
            "namespace": namespace,
            "uid": f"uid-{statefulset['metadata']['name']}",
        }
    detected = [
        detect_ensemble(decode.decode_statefulset(decode_as(statefulset, structs.StatefulSet)))
        for statefulset in statefulsets
    ]
    group_pods = [(group, tuple(p for p in pods if group.owns(p))) for group in detected if group is not None]
    owner_groups = [
        OwnerGroup(group, owned_pods, _make_config(owned_pods, zoo_cfgs, myids))
        for group, owned_pods in (*group_pods, *group_pods_by_owner(pods))
    ]
    (merged,) = merge_owner_groups(owner_groups)
    ensemble, config = merged.ensemble, merged.config
    assert config is not None
    services = [
        _with_cluster_ip(service, n) for n, service in enumerate((o for o in objects if o["kind"] == "Service"), 1)
    ]
    reports = {
        p.uid: make_report(p.key, ServerMode.LEADER if n == 0 else ServerMode.FOLLOWER) for n, p in enumerate(pods)
    }
    addresses = _resolve_hosts(config, pods, services)
    inspections = {
        p.name: _make_inspection(ensemble.get_owner_group(p), p, document, zoo_cfgs[p.uid], myids[p.uid], addresses)
        for p, document in zip(pods, documents, strict=True)
    }
    controllers = {
        f"{workload['kind'].lower()}/{workload['metadata']['name']}": Lookup(_with_updated_status(workload), "")
        for workload in workloads
    }
    claims = [_make_pvc(name) for pod in pods for name in pod.spec.claims]
    return Inventory(
        ensemble=ensemble,
        timestamp=1_700_000_000.0,
        word_replies={(pod.name, "conf"): Lookup(zoo_cfgs[pod.uid], "") for pod in pods},
        pods=tuple(pods),
        reports=reports,
        members=assemble_members(pods, reports, config),
        config=Lookup(config, ""),
        inspections=inspections,
        statefulset=controllers.get(f"statefulset/{ensemble.name}", Lookup()),
        controllers=controllers,
        pod_documents={pod.name: document for pod, document in zip(pods, documents, strict=True)},
        services=Lookup(tuple(services), ""),
        endpoint_slices=Lookup(tuple(_make_endpoint_slice(service, pods) for service in services), ""),
        claims=Lookup(tuple(claims), ""),
        volumes=Lookup(tuple(_make_pv(claim) for claim in claims), ""),
        budgets=Lookup(tuple(obj for obj in objects if obj["kind"] == "PodDisruptionBudget"), ""),
        nodes=Lookup(tuple(make_zoned_node(f"node-{n}", zone=f"zone-{n}") for n in range(1, 6)), ""),
    )


def _get_myid(document: KubeObject, pod: Pod) -> int:
    suffix = pod.name.rpartition("-")[2]
    return int(get_annotation(document, "first-id", "1")) + (int(suffix) if suffix.isdecimal() else 0)


def _render_zoo_cfg(document: KubeObject, pod: Pod, myid: int) -> str:
    text = get_annotation(document, "zoo.cfg").replace("{ns}", pod.namespace).replace("{ip}", pod.ip)
    own_host = get_annotation(document, "own")
    lines = text.splitlines()
    own_prefix = f"server.{myid}="
    return "".join(
        f"{own_prefix}{own_host}:{line.partition(':')[2]}\n"
        if own_host and line.startswith(own_prefix)
        else f"{line}\n"
        for line in lines
    )


def _make_config(pods: Sequence[Pod], zoo_cfgs: Mapping[str, str], myids: Mapping[str, int]) -> EnsembleConfig:
    """Return the configuration as the first pod reports it."""
    config = with_own_host(parse_config(zoo_cfgs[pods[0].uid]), pods[0])
    return replace(config, source="conf", server_ids={pod.uid: myids[pod.uid] for pod in pods})


def _with_cluster_ip(service: KubeObject, number: int) -> KubeObject:
    return {**service, "spec": {"clusterIP": f"10.96.0.{number}", **service["spec"]}}


def _select_pods(service: KubeObject, pods: Sequence[Pod]) -> list[Pod]:
    selector = service["spec"].get("selector", {}).items()
    return [pod for pod in pods if selector <= dict(pod.labels).items()]


def _make_endpoint_slice(service: KubeObject, pods: Sequence[Pod]) -> KubeObject:
    endpoints = [
        {"addresses": [p.ip], "targetRef": {"name": p.name, "uid": p.uid}} for p in _select_pods(service, pods)
    ]
    return {"metadata": {"labels": {"kubernetes.io/service-name": service["metadata"]["name"]}}, "endpoints": endpoints}


def _resolve_hosts(config: EnsembleConfig, pods: Sequence[Pod], services: Sequence[KubeObject]) -> dict[str, str]:
    """Return the address that cluster DNS gives for each host in the server lines."""
    addresses: dict[str, str] = {}
    for host in (host for server in config.servers for host in (server.host, *server.extra_hosts)):
        first, _, rest = host.partition(".")
        for service in services:
            name, headless = service["metadata"]["name"], service["spec"]["clusterIP"] == "None"
            selected = _select_pods(service, pods)
            if first == name and selected:
                addresses[host] = selected[0].ip if headless else service["spec"]["clusterIP"]
            elif headless and rest.partition(".")[0] == name:
                addresses.update((host, pod.ip) for pod in selected if pod.name == first)
    return addresses


def _make_inspection(
    group: Any, pod: Pod, document: KubeObject, zoo_cfg: str, myid: int, addresses: Mapping[str, str]
) -> ContainerInspection:
    path = get_annotation(document, "conf", "/conf/zoo.cfg")
    ps_output = f"1000 1 0 0 20:00 ? 00:00:09 java -Xmx512m -cp /conf:/lib/* {MAIN_CLASS} {path}\n"
    domain = document["spec"].get("subdomain", "")
    fqdn = f"{pod.name}.{domain}.{pod.namespace}.svc.cluster.local" if domain else pod.name
    commands = {
        "hostname": make_exec_result(f"{pod.name}\n"),
        "fqdn": make_exec_result(f"{fqdn}\n"),
        "id": make_exec_result("uid=1000 gid=1000 groups=1000\n"),
        "processes": make_exec_result(ps_output),
        "dynamic": make_exec_result(code=1, stderr=f"cat: {path}.dynamic: No such file or directory\n"),
        "data-folder": make_exec_result("drwxr-xr-x 2 1000 1000 4096 Dec 20 20:00 /data\n"),
        "snapshots": make_exec_result("-rw-r--r-- 1 1000 1000 596 Dec 20 20:00 log.1\n"),
        "config": make_exec_result(zoo_cfg),
        "myid": make_exec_result(f"{myid}\n"),
        **{f"resolve {host}": make_exec_result(f"{ip}  {host}\n") for host, ip in addresses.items()},
    }
    return ContainerInspection(
        commands, find_member_paths(group, processes=ps_output, config_text=zoo_cfg), MemberStorage(0.0, DISK)
    )


def _with_updated_status(workload: KubeObject) -> KubeObject:
    return {**workload, "status": {"updateRevision": "r1", "updatedReplicas": workload["spec"].get("replicas", 1)}}


def _make_pvc(name: str) -> KubeObject:
    spec = {"accessModes": ["ReadWriteOnce"], "volumeName": f"pv-{name}"}
    return {"metadata": {"name": name}, "spec": spec, "status": {"phase": "Bound", "capacity": {"storage": "1Gi"}}}


def _make_pv(claim: KubeObject) -> KubeObject:
    return {"metadata": {"name": claim["spec"]["volumeName"]}, "spec": {"persistentVolumeReclaimPolicy": "Delete"}}
