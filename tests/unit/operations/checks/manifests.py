"""What gathering finds of an ensemble that these manifests make, all of it well: for any owner of pods.

The servers are those of the annotations that the embedded cluster plays (zktui/demo/kubelet/zk_custom_config.py).
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec
from msgspec.structs import replace

from tests.unit.core.builders import report
from tests.unit.operations.checks.inventories import DF, node, ran
from zktui.clients.kube.codec import decode, structs
from zktui.clients.zookeeper.admin.parsers import parse_config, with_own_host
from zktui.core.discovery.membership import OwnerGroup, merge_owner_groups
from zktui.core.discovery.owner_groups import group_pods_by_owner
from zktui.core.discovery.workloads import detect_ensemble
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import assemble_members
from zktui.core.zookeeper.types import EnsembleConfig, ServerMode
from zktui.operations.checks.inventory.member_paths import find_member_paths
from zktui.operations.checks.inventory.model import ContainerInspection, Inventory, Lookup

Object = dict[str, Any]
MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain"


def decoded(body: Object, kind: Any) -> Any:
    return msgspec.json.decode(json.dumps(body).encode(), type=kind)


def note(pod: Object, name: str, otherwise: str = "") -> str:
    told = pod["metadata"].get("annotations", {})
    return told.get(f"zktui.demo/{name}", told.get(f"play/{name}", otherwise))


def owned(kind: str, name: str, api: str = "apps/v1") -> list[Object]:
    return [{"apiVersion": api, "kind": kind, "name": name, "uid": f"uid-{name}", "controller": True}]


def pods_of(made: Object) -> Iterator[Object]:
    """As the controller of its kind makes them."""
    name, spec = made["metadata"]["name"], made["spec"]
    if made["kind"] == "Pod":
        yield made
        return
    template = spec["template"]
    about = template["metadata"]
    if made["kind"] == "Deployment":
        labels, owner = {**about["labels"], "pod-template-hash": "5d9"}, owned("ReplicaSet", f"{name}-5d9")
        meta = {**about, "labels": labels, "name": f"{name}-5d9-x7k2p", "ownerReferences": owner}
        yield {"metadata": meta, "spec": template["spec"]}
        return
    first = spec.get("ordinals", {}).get("start", 0)
    for number in range(first, first + spec.get("replicas", 1)):
        own = f"{name}-{number}"
        labels = {**about["labels"], "statefulset.kubernetes.io/pod-name": own, "controller-revision-hash": "r1"}
        meta = {**about, "labels": labels, "name": own, "ownerReferences": owned("StatefulSet", name)}
        claims = [t["metadata"]["name"] for t in spec.get("volumeClaimTemplates", ())]
        volumes = [{"name": c, "persistentVolumeClaim": {"claimName": f"{c}-{own}"}} for c in claims]
        told = {"hostname": own, "subdomain": spec.get("serviceName", "")}
        volumes = [*template["spec"].get("volumes", ()), *volumes]
        yield {"metadata": meta, "spec": {**template["spec"], **told, "volumes": volumes}}


def inventory_of(objects: Sequence[Object], namespace: str = "default", ip: str = "10.0.0.{}") -> Inventory:
    """The one ensemble of these objects. `ip` is that of each pod, by its number from 1 on."""
    workloads = [one for one in objects if one["kind"] in ("StatefulSet", "Deployment", "Pod")]
    documents: list[Object] = [pod for made in workloads for pod in pods_of(made)]
    pods: list[Pod] = []
    for number, document in enumerate(documents, 1):
        document["metadata"] = {**document["metadata"], "namespace": namespace, "uid": f"uid-pod-{number}"}
        document["spec"] = {**document["spec"], "nodeName": f"node-{number}"}
        conditions = [{"type": "Ready", "status": "True"}]
        document["status"] = {"phase": "Running", "podIP": ip.format(number), "conditions": conditions}
        running = [{"name": c["name"], "state": {"running": {}}} for c in document["spec"]["containers"]]
        document["status"]["containerStatuses"] = running
        pods.append(decode.decode_pod(decoded(document, structs.Pod)))
    ids = {pod.uid: _id(document, pod) for document, pod in zip(documents, pods, strict=True)}
    files = {pod.uid: _zoo_cfg(document, pod, ids[pod.uid]) for document, pod in zip(documents, pods, strict=True)}
    sets = [one for one in workloads if one["kind"] == "StatefulSet"]
    for one in sets:
        one["metadata"] = {**one["metadata"], "namespace": namespace, "uid": f"uid-{one['metadata']['name']}"}
    found = [detect_ensemble(decode.decode_statefulset(decoded(one, structs.StatefulSet))) for one in sets]
    crews = [(crew, tuple(p for p in pods if crew.owns(p))) for crew in found if crew is not None]
    told = [OwnerGroup(crew, mine, _config(mine, files, ids)) for crew, mine in (*crews, *group_pods_by_owner(pods))]
    (joined,) = merge_owner_groups(told)
    ensemble, config = joined.ensemble, joined.config
    assert config is not None
    services = [_with_address(one, n) for n, one in enumerate((o for o in objects if o["kind"] == "Service"), 1)]
    reports = {p.uid: report(p.key, ServerMode.LEADER if n == 0 else ServerMode.FOLLOWER) for n, p in enumerate(pods)}
    addresses = _addresses(config, pods, services)
    inside = {
        p.name: _inside(ensemble.get_owner_group(p), p, document, files[p.uid], ids[p.uid], addresses)
        for p, document in zip(pods, documents, strict=True)
    }
    makers = {f"{one['kind'].lower()}/{one['metadata']['name']}": Lookup(_updated(one), "") for one in workloads}
    claims = [_claim(name) for pod in pods for name in pod.spec.claims]
    return Inventory(
        ensemble=ensemble,
        timestamp=1_700_000_000.0,
        word_replies={(pod.name, "conf"): Lookup(files[pod.uid], "") for pod in pods},
        pods=tuple(pods),
        reports=reports,
        members=assemble_members(pods, reports, config),
        config=Lookup(config, ""),
        inspections=inside,
        statefulset=makers.get(f"statefulset/{ensemble.name}", Lookup()),
        controllers=makers,
        pod_documents={pod.name: document for pod, document in zip(pods, documents, strict=True)},
        services=Lookup(tuple(services), ""),
        endpoint_slices=Lookup(tuple(_slice(service, pods) for service in services), ""),
        claims=Lookup(tuple(claims), ""),
        volumes=Lookup(tuple(_volume(claim) for claim in claims), ""),
        budgets=Lookup(tuple(one for one in objects if one["kind"] == "PodDisruptionBudget"), ""),
        nodes=Lookup(tuple(node(f"node-{n}", zone=f"zone-{n}") for n in range(1, 6)), ""),
    )


def _id(document: Object, pod: Pod) -> int:
    tail = pod.name.rpartition("-")[2]
    return int(note(document, "first-id", "1")) + (int(tail) if tail.isdecimal() else 0)


def _zoo_cfg(document: Object, pod: Pod, myid: int) -> str:
    text = note(document, "zoo.cfg").replace("{ns}", pod.namespace).replace("{ip}", pod.ip)
    own = note(document, "own")
    lines = text.splitlines()
    mine = f"server.{myid}="
    return "".join(f"{mine}{own}:{e.partition(':')[2]}\n" if own and e.startswith(mine) else f"{e}\n" for e in lines)


def _config(pods: Sequence[Pod], files: Mapping[str, str], ids: Mapping[str, int]) -> EnsembleConfig:
    """As the first of them tells it."""
    told = with_own_host(parse_config(files[pods[0].uid]), pods[0])
    return replace(told, source="conf", server_ids={pod.uid: ids[pod.uid] for pod in pods})


def _with_address(service: Object, number: int) -> Object:
    return {**service, "spec": {"clusterIP": f"10.96.0.{number}", **service["spec"]}}


def _selected(service: Object, pods: Sequence[Pod]) -> list[Pod]:
    wanted = service["spec"].get("selector", {}).items()
    return [pod for pod in pods if wanted <= dict(pod.labels).items()]


def _slice(service: Object, pods: Sequence[Pod]) -> Object:
    ends = [{"addresses": [p.ip], "targetRef": {"name": p.name, "uid": p.uid}} for p in _selected(service, pods)]
    return {"metadata": {"labels": {"kubernetes.io/service-name": service["metadata"]["name"]}}, "endpoints": ends}


def _addresses(config: EnsembleConfig, pods: Sequence[Pod], services: Sequence[Object]) -> dict[str, str]:
    """What cluster DNS answers for the names in the server lines."""
    found: dict[str, str] = {}
    for host in (host for server in config.servers for host in (server.host, *server.extra_hosts)):
        first, _, rest = host.partition(".")
        for service in services:
            name, headless = service["metadata"]["name"], service["spec"]["clusterIP"] == "None"
            mine = _selected(service, pods)
            if first == name and mine:
                found[host] = mine[0].ip if headless else service["spec"]["clusterIP"]
            elif headless and rest.partition(".")[0] == name:
                found |= {host: next(pod.ip for pod in mine if pod.name == first)}
    return found


def _inside(
    crew: Any, pod: Pod, document: Object, file: str, myid: int, addresses: Mapping[str, str]
) -> ContainerInspection:
    path = note(document, "conf", "/conf/zoo.cfg")
    listing = f"1000 1 0 0 20:00 ? 00:00:09 java -Xmx512m -cp /conf:/lib/* {MAIN} {path}\n"
    domain = document["spec"].get("subdomain", "")
    fqdn = f"{pod.name}.{domain}.{pod.namespace}.svc.cluster.local" if domain else pod.name
    commands = {
        "hostname": ran(f"{pod.name}\n"),
        "fqdn": ran(f"{fqdn}\n"),
        "id": ran("uid=1000 gid=1000 groups=1000\n"),
        "processes": ran(listing),
        "dynamic": ran(code=1, err=f"cat: {path}.dynamic: No such file or directory\n"),
        "data-folder": ran("drwxr-xr-x 2 1000 1000 4096 Dec 20 20:00 /data\n"),
        "data-room": ran(DF),
        "snapshots": ran("-rw-r--r-- 1 1000 1000 596 Dec 20 20:00 log.1\n"),
        "config": ran(file),
        "myid": ran(f"{myid}\n"),
        **{f"resolve {host}": ran(f"{ip}  {host}\n") for host, ip in addresses.items()},
    }
    return ContainerInspection(commands, find_member_paths(crew, processes=listing, config_text=file))


def _updated(made: Object) -> Object:
    return {**made, "status": {"updateRevision": "r1", "updatedReplicas": made["spec"].get("replicas", 1)}}


def _claim(name: str) -> Object:
    spec = {"accessModes": ["ReadWriteOnce"], "volumeName": f"pv-{name}"}
    return {"metadata": {"name": name}, "spec": spec, "status": {"phase": "Bound", "capacity": {"storage": "1Gi"}}}


def _volume(claim: Object) -> Object:
    return {"metadata": {"name": claim["spec"]["volumeName"]}, "spec": {"persistentVolumeReclaimPolicy": "Delete"}}
