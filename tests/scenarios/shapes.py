"""Ensembles as people's charts and operators make them, each in a namespace of its own: manifests in their shape.

Image, command, labels, ports and variables are those of the charts; what really serves is said by annotations, as the
embedded cluster takes them (zktui/demo/kubelet/zk_custom_config.py). Real nodes have one image, which is told the same.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

Object = dict[str, Any]
Labels = Mapping[str, str]

TIMES = {"tickTime": "2000", "initLimit": "10", "syncLimit": "5"}
PEERS = "2888:3888"
DNS = "-Dsun.net.inetaddr.ttl=1 -Dsun.net.inetaddr.negative.ttl=0"
"""Java keeps an address for 30 s, and a pod that comes back has another."""


@dataclass(frozen=True)
class Shape:
    """`objects` without the namespace. `selector` is of the members' pods, `services` have their addresses."""

    name: str
    objects: Sequence[Object]
    selector: str
    services: Sequence[str]
    port: int = 2181
    tls: bool = False
    members: int = 3

    @property
    def only_embedded(self) -> str:
        """Why real nodes can't have it; empty where they can."""
        if self.tls:
            return "their image has no native transport of Netty, which ZooKeeper asks for before it serves by TLS"
        return "no operator makes its pods again" if any(one["kind"] == "Pod" for one in self.objects) else ""

    def manifest(self, *, real: bool = False) -> Object:
        """All of it as one List, with what `real` nodes can run."""
        space: Object = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.name}}
        held = [{**one, "metadata": {**one["metadata"], "namespace": self.name}} for one in self.objects]
        if real:
            held = [_with_real_images(one) if "template" in one.get("spec", {}) else one for one in held]
        return {"apiVersion": "v1", "kind": "List", "items": [space, *held]}


SERVE = """printf %s "$ZOO_CFG" > /conf/zoo.cfg
case $HOSTNAME in *-[0-9]) number=${HOSTNAME##*-} ;; *) number=0 ;; esac
echo $((${FIRST_ID:-1} + number)) > /data/myid
exec zkServer.sh start-foreground"""
"""What the embedded cluster does by itself. The last part of a Deployment's pod's name is longer than one sign."""


def _with_real_images(workload: Object) -> Object:
    """The workload with the images of the real cluster (tests/e2e/images.py), told by the same annotations.

    Its servers ask for processor time: whoever asks for none gets next to nothing beside three clusters.
    """
    pod = workload["spec"]["template"]
    notes, containers = pod["metadata"]["annotations"], pod["spec"]["containers"]
    served = notes.get("zktui.demo/container", containers[0]["name"])
    told = {"ZOO_CFG": "zoo.cfg", "FIRST_ID": "first-id", "SERVER_JVMFLAGS": "jvm"}
    env = [
        {"name": name, "valueFrom": {"fieldRef": {"fieldPath": f"metadata.annotations['zktui.demo/{note}']"}}}
        for name, note in told.items()
        if f"zktui.demo/{note}" in notes
    ]
    found: list[Object] = []
    for one in containers:
        kept = {key: one[key] for key in ("name", "ports", "volumeMounts")}
        if one["name"] == served:
            variables = [*one.get("env", ()), *env]
            server = {"image": "zookeeper:3.9", "command": ["sh", "-c", SERVE], "env": variables}
            found.append({**kept, **server, "resources": {"requests": {"cpu": "300m"}}})
        else:
            found.append({**kept, "image": "pause:e2e"})
    template = {**pod, "spec": {**pod["spec"], "containers": found}}
    return {**workload, "spec": {**workload["spec"], "template": template}}


def zoo_cfg(servers: Mapping[int, str], **settings: str) -> str:
    """`servers` are ids to what a server line says."""
    lines = {"dataDir": "/data", "4lw.commands.whitelist": "srvr", **TIMES, **settings}
    lines |= {f"server.{number}": line for number, line in servers.items()}
    return "".join(f"{key.replace('__', '.')}={value}\n" for key, value in lines.items())


def service(name: str, selector: Labels) -> Object:
    ports = [{"name": "server", "port": 2888}]
    spec = {"clusterIP": "None", "publishNotReadyAddresses": True, "selector": dict(selector), "ports": ports}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


def budget(name: str, selector: Labels, **spec: int) -> Object:
    about = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": name}}
    return {**about, "spec": {"selector": {"matchLabels": dict(selector)}, **spec}}


def container(name: str, image: str, ports: Mapping[str, int], **rest: Any) -> Object:
    opened = [{"name": word, "containerPort": port} for word, port in ports.items()]
    return {"name": name, "image": image, "ports": opened, **rest}


def apart(labels: Labels) -> Object:
    """One of these pods for each node."""
    term = {"labelSelector": {"matchLabels": dict(labels)}, "topologyKey": "kubernetes.io/hostname"}
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}


def template(labels: Labels, config: str, containers: Sequence[Object], apart_by: Labels, **notes: str) -> Object:
    """Metadata and spec of a pod. `notes` are annotations without their prefix."""
    held = {"zoo.cfg": config, "jvm": DNS, **notes}
    annotations = {f"zktui.demo/{key.replace('_', '-')}": text for key, text in held.items()}
    spec = {"containers": [*containers], "affinity": apart(apart_by)}
    return {"metadata": {"labels": dict(labels), "annotations": annotations}, "spec": spec}


def mounted(pod: Object, **source: Any) -> Object:
    """The pod's template with a volume for the data in all its containers; from a claim template without `source`."""
    held = [{**one, "volumeMounts": [{"name": "data", "mountPath": "/data"}]} for one in pod["spec"]["containers"]]
    volumes = {"volumes": [{"name": "data", **source}]} if source else {}
    return {**pod, "spec": {**pod["spec"], "containers": held, **volumes}}


CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}


def stateful_set(name: str, headless: str, replicas: int, pod: Object) -> Object:
    labels = pod["metadata"]["labels"]
    spec = {
        "serviceName": headless,
        "replicas": replicas,
        "podManagementPolicy": "Parallel",
        "selector": {"matchLabels": labels},
        "template": mounted(pod),
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": CLAIM}],
    }
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name, "labels": labels}, "spec": spec}


# -- the shapes --------------------------------------------------------------------------------------------


def strimzi() -> Shape:
    """Pods of a StrimziPodSet; their clients' port is in the server lines."""
    name, nodes = "my-cluster-zookeeper", "my-cluster-zookeeper-nodes"
    labels = {"strimzi.io/cluster": "my-cluster", "strimzi.io/kind": "Kafka", "strimzi.io/name": name}
    hosts = {n + 1: f"{name}-{n}.{nodes}.strimzi.svc.cluster.local" for n in range(3)}
    lines = {n: f"{host}:{PEERS}:participant;127.0.0.1:12181" for n, host in hosts.items()}
    config = zoo_cfg(lines, standaloneEnabled="false", reconfigEnabled="true")
    server = container(
        *("zookeeper", "quay.io/strimzi/kafka:0.45.0-kafka-3.9.0"),
        {"tcp-clustering": 2888, "tcp-election": 3888, "tcp-clients": 2181},
        command=["/opt/kafka/zookeeper_run.sh"],
    )
    owner = {"apiVersion": "core.strimzi.io/v1beta2", "kind": "StrimziPodSet", "name": name, "controller": True}
    pods: list[Object] = []
    claims: list[Object] = []
    for number in range(3):
        own = {"strimzi.io/pod-name": f"{name}-{number}", "strimzi.io/component-type": "zookeeper"}
        claim = {"name": f"data-{name}-{number}"}
        claims.append({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": claim, "spec": CLAIM})
        source = {"claimName": claim["name"]}
        pod = mounted(template({**labels, **own}, config, [server], labels), persistentVolumeClaim=source)
        pod["metadata"] |= {"name": f"{name}-{number}", "ownerReferences": [{**owner, "uid": "5e7-0f-pod5"}]}
        pod["spec"] |= {"hostname": f"{name}-{number}", "subdomain": nodes}
        pods.append({"apiVersion": "v1", "kind": "Pod", **pod})
    objects = [service(nodes, labels), budget(name, labels, minAvailable=2), *claims, *pods]
    return Shape("strimzi", objects, f"strimzi.io/name={name}", [nodes], 12181)


def stackable() -> Shape:
    """Two StatefulSets, its role groups, that are one ensemble on a port of its own."""
    labels = {"app.kubernetes.io/name": "zookeeper", "app.kubernetes.io/instance": "simple-zk"}
    groups = {"primary": {1: 0, 2: 1}, "secondary": {10: 0}}
    sets = {role: f"simple-zk-server-{role}" for role in groups}
    lines = {
        number: f"{sets[role]}-{n}.{sets[role]}-headless.stackable.svc.cluster.local:{PEERS};2282"
        for role, members in groups.items()
        for number, n in members.items()
    }
    server = container(
        *("zookeeper", "oci.stackable.tech/sdp/zookeeper:3.9.4-stackable25.11.0"),
        {"zk": 2282, "zk-leader": 2888, "zk-election": 3888, "metrics": 7000},
        command=["/bin/bash", "-c"],
        args=["bin/zkServer.sh start-foreground /stackable/rwconfig/zoo.cfg & wait_for_termination $!"],
    )
    objects = [budget("simple-zk-server", labels, maxUnavailable=1)]
    for role, members in groups.items():
        own = {**labels, "app.kubernetes.io/role-group": role}
        pod = template(own, zoo_cfg(lines), [server], labels, first_id=str(min(members)))
        headless = f"{sets[role]}-headless"
        objects += [service(headless, own), stateful_set(sets[role], headless, len(members), pod)]
    headless = [f"{name}-headless" for name in sets.values()]
    return Shape("stackable", objects, "app.kubernetes.io/instance=simple-zk", headless, 2282)


def deployments(*, claims: bool) -> Shape:
    """Three Deployments with a Service each: their data in claims and a budget; or neither, and gone with the pod."""
    names = {number: f"zoo{number}" for number in (1, 2, 3)}
    config = zoo_cfg({number: f"{name}:{PEERS};2181" for number, name in names.items()})
    objects = [budget("zookeeper", {"app": "zookeeper"}, maxUnavailable=1)] if claims else []
    for number, name in names.items():
        labels = {"app": "zookeeper", "zookeeper": name}
        env = [{"name": "ZOO_MY_ID", "value": str(number)}]
        ports = {"client": 2181, "server": 2888, "election": 3888}
        server = container("zookeeper", "zookeeper:3.8.4", ports, env=env)
        source: Object = {"persistentVolumeClaim": {"claimName": name}} if claims else {"emptyDir": {}}
        pod = mounted(template(labels, config, [server], {"app": "zookeeper"}, first_id=str(number)), **source)
        about = {"metadata": {"name": name, "labels": labels}}
        spec = {"selector": {"matchLabels": labels}, "template": pod, "strategy": {"type": "Recreate"}}
        objects += [service(name, labels), {"apiVersion": "apps/v1", "kind": "Deployment", **about, "spec": spec}]
        if claims:
            objects.append({"apiVersion": "v1", "kind": "PersistentVolumeClaim", **about, "spec": CLAIM})
    return Shape("kept" if claims else "deployments", objects, "app=zookeeper", list(names.values()))


def confluent() -> Shape:
    """An exporter before the server among the containers, and a tick of 3 s."""
    name = "my-confluent-cp-zookeeper"
    exporter = container("prometheus-jmx-exporter", "solsson/kafka-prometheus-jmx-exporter", {"metrics": 5556})
    variables = {"ZOOKEEPER_TICK_TIME": "3000", "ZOOKEEPER_SYNC_LIMIT": "10", "ZOOKEEPER_CLIENT_PORT": "2181"}
    server = container(
        *("cp-zookeeper-server", "confluentinc/cp-zookeeper:6.1.0"),
        {"client": 2181, "server": 2888, "leader-election": 3888},
        command=["bash", "-c", "ZOOKEEPER_SERVER_ID=$((${HOSTNAME##*-}+1)) /etc/confluent/docker/run"],
        env=[{"name": key, "value": value} for key, value in variables.items()],
    )
    return _one_set(
        *("confluent", name, [exporter, server]),
        {"clientPort": "2181", "tickTime": "3000", "syncLimit": "10"},
        *({"app": "cp-zookeeper", "release": "my-confluent"},),
        container="cp-zookeeper-server",
        conf="/etc/kafka/zookeeper.properties",
    )


def weighted(name: str, *weights: int) -> Shape:
    """A group of servers that have a say by weight, as Altinity's manifests for ClickHouse have them."""
    settings = {"clientPort": "2181", "standaloneEnabled": "false", "4lw.commands.whitelist": "*", "group.1": "1:2:3"}
    settings |= {f"weight.{number}": str(weight) for number, weight in enumerate(weights, 1)}
    words = "HOST=`hostname -s` && zkServer.sh start-foreground"
    ports = {"client": 2181, "server": 2888, "leader-election": 3888}
    server = container("kubernetes-zookeeper", "docker.io/zookeeper:3.8.4", ports, command=["bash", "-c", words])
    return _one_set(name, "zookeeper", [server], settings, {"app": "zookeeper", "what": "node"})


def grown(named: int, members: int) -> Shape:
    """So many members, whose files name so many servers, under a budget that was not made for them.

    When that changes, the first three stay as they were, and come back so.
    """
    ports = {"client": 2181, "server": 2888, "leader-election": 3888}
    server = container("zookeeper", "docker.io/zookeeper:3.9.4", ports)
    labels = {"app": "zookeeper"}
    made = _one_set("grown", "zookeeper", [server], {"clientPort": "2181"}, labels, named=named, members=members)
    headless, _, workload = made.objects
    workload["spec"]["updateStrategy"] = {"type": "RollingUpdate", "rollingUpdate": {"partition": 3}}
    return replace(made, objects=[headless, budget("zookeeper", labels, minAvailable=2), workload])


def tls_only() -> Shape:
    """No port for clients without TLS, and certificates asked of them."""
    stores = {"ssl.keyStore.location": "/tls/key.p12", "ssl.trustStore.location": "/tls/trust.p12"}
    factory = {"serverCnxnFactory": "org.apache.zookeeper.server.NettyServerCnxnFactory"}
    variables = {"ZOO_TLS_CLIENT_ENABLE": "true", "ZOO_TLS_PORT_NUMBER": "3181"}
    server = container(
        *("zookeeper", "docker.io/bitnamilegacy/zookeeper:3.9.3"),
        {"client-tls": 3181, "follower": 2888, "election": 3888},
        env=[{"name": key, "value": value} for key, value in variables.items()],
    )
    settings = {"secureClientPort": "3181", **factory, **stores}
    return _one_set("tls-only", "zookeeper", [server], settings, {"app": "zookeeper"}, port=3181, tls=True)


def single_server(**settings: str) -> Shape:
    """One server with a claim at /data, which answers `conf` and `mntr`."""
    server = container("zookeeper", "docker.io/zookeeper:3.9.4", {"client": 2181})
    settings = {"clientPort": "2181", "4lw.commands.whitelist": "srvr,conf,mntr", **settings}
    return _one_set("single", "zookeeper", [server], settings, {"app": "zookeeper"}, named=0, members=1)


def _one_set(
    space: str,
    name: str,
    containers: Sequence[Object],
    settings: Mapping[str, str],
    labels: Labels,
    port: int = 2181,
    tls: bool = False,
    named: int = 3,
    members: int = 3,
    **notes: str,
) -> Shape:
    """Members of one StatefulSet, with a headless Service and a budget. Their files name so many servers."""
    headless = f"{name}-headless"
    lines = {n + 1: f"{name}-{n}.{headless}.{space}.svc.cluster.local:{PEERS}" for n in range(named)}
    pod = template(labels, zoo_cfg(lines, **settings), containers, labels, **notes)
    made = [
        *(service(headless, labels), budget(name, labels, maxUnavailable=1)),
        stateful_set(name, headless, members, pod),
    ]
    selector = ",".join(f"{key}={value}" for key, value in labels.items())
    return Shape(space, made, selector, [headless], port, tls, members)


MOVED: Mapping[str, Callable[[], Shape]] = {
    "strimzi": strimzi,
    "stackable": stackable,
    "deployments-with-claims": lambda: deployments(claims=True),
    "confluent": confluent,
    "equal-weights": lambda: weighted("equal", 1, 1, 1),
    "tls-only": tls_only,
}
"""Those whose every member may be moved, one at a time."""
