"""Manifests of ensembles as common charts and operators deploy them, each in its own namespace.

The image, command, labels, ports and variables are those of the charts. Annotations configure the server that really
runs, in the form that the embedded cluster reads (zktui/demo/kubelet/zk_custom_config.py). Real nodes use a single
image, which gets the same configuration.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

KubeObject = dict[str, Any]
Labels = Mapping[str, str]

TIMING_SETTINGS = {"tickTime": "2000", "initLimit": "10", "syncLimit": "5"}
PEER_PORTS = "2888:3888"
DNS_TTL_FLAGS = "-Dsun.net.inetaddr.ttl=1 -Dsun.net.inetaddr.negative.ttl=0"
"""Java caches an address for 30 s, and a recreated pod has a new address."""


@dataclass(frozen=True)
class Shape:
    """One way to deploy an ensemble.

    `objects` excludes the Namespace. `selector` matches the members' pods, and `services` hold their addresses.
    """

    name: str
    objects: Sequence[KubeObject]
    selector: str
    services: Sequence[str]
    port: int = 2181
    tls: bool = False
    members: int = 3

    @property
    def embedded_only_reason(self) -> str:
        """The reason why real nodes cannot run this shape, or "" if they can."""
        if self.tls or "sslQuorum=true" in str(self.objects):
            return "the image lacks Netty's native transport, which ZooKeeper needs for TLS"
        return "no operator recreates the pods" if any(obj["kind"] == "Pod" for obj in self.objects) else ""

    def to_manifest(self, *, real: bool = False) -> KubeObject:
        """Return all objects as one List. With `real`, use the images that real nodes can run."""
        namespace: KubeObject = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.name}}
        objects = [{**obj, "metadata": {**obj["metadata"], "namespace": self.name}} for obj in self.objects]
        if real:
            objects = [_with_real_images(obj) if "template" in obj.get("spec", {}) else obj for obj in objects]
        return {"apiVersion": "v1", "kind": "List", "items": [namespace, *objects]}


START_SCRIPT = """printf %s "$ZOO_CFG" > /conf/zoo.cfg
case $HOSTNAME in *-[0-9]) number=${HOSTNAME##*-} ;; *) number=0 ;; esac
echo $((${FIRST_ID:-1} + number)) > /data/myid
exec zkServer.sh start-foreground"""
"""The startup that the embedded cluster performs itself. A Deployment's pod suffix is never a single digit."""


def _with_real_images(workload: KubeObject) -> KubeObject:
    """Return the workload with the real cluster's images (tests/e2e/images.py), configured by the same annotations.

    The servers request CPU, because a container without a request gets almost none while three clusters run.
    """
    pod = workload["spec"]["template"]
    annotations, containers = pod["metadata"]["annotations"], pod["spec"]["containers"]
    server_name = annotations.get("zktui.demo/container", containers[0]["name"])
    annotation_by_variable = {"ZOO_CFG": "zoo.cfg", "FIRST_ID": "first-id", "SERVER_JVMFLAGS": "jvm"}
    env = [
        {"name": name, "valueFrom": {"fieldRef": {"fieldPath": f"metadata.annotations['zktui.demo/{annotation}']"}}}
        for name, annotation in annotation_by_variable.items()
        if f"zktui.demo/{annotation}" in annotations
    ]
    real_containers: list[KubeObject] = []
    for container in containers:
        common = {key: container[key] for key in ("name", "ports", "volumeMounts")}
        if container["name"] == server_name:
            common |= {key: container[key] for key in ("envFrom", "startupProbe", "livenessProbe") if key in container}
            variables = [*container.get("env", ()), *env]
            server = {"image": "zookeeper:3.9", "command": ["sh", "-c", START_SCRIPT], "env": variables}
            real_containers.append({**common, **server, "resources": {"requests": {"cpu": "300m"}}})
        else:
            real_containers.append({**common, "image": "pause:e2e"})
    template = {**pod, "spec": {**pod["spec"], "containers": real_containers}}
    return {**workload, "spec": {**workload["spec"], "template": template}}


def make_zoo_cfg(servers: Mapping[int, str], **settings: str) -> str:
    """Return the text of a zoo.cfg. `servers` maps each server ID to the value of its server line."""
    lines = {"dataDir": "/data", "4lw.commands.whitelist": "srvr", **TIMING_SETTINGS, **settings}
    lines |= {f"server.{server_id}": line for server_id, line in servers.items()}
    return "".join(f"{key.replace('__', '.')}={value}\n" for key, value in lines.items())


def make_service(name: str, selector: Labels) -> KubeObject:
    ports = [{"name": "server", "port": 2888}]
    spec = {"clusterIP": "None", "publishNotReadyAddresses": True, "selector": dict(selector), "ports": ports}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


def make_pdb(name: str, selector: Labels, **spec: int) -> KubeObject:
    header = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": name}}
    return {**header, "spec": {"selector": {"matchLabels": dict(selector)}, **spec}}


def make_container(name: str, image: str, ports: Mapping[str, int], **rest: Any) -> KubeObject:
    container_ports = [{"name": port_name, "containerPort": port} for port_name, port in ports.items()]
    return {"name": name, "image": image, "ports": container_ports, **rest}


def make_anti_affinity(labels: Labels) -> KubeObject:
    """Return an affinity that allows one pod with these labels on each node."""
    term = {"labelSelector": {"matchLabels": dict(labels)}, "topologyKey": "kubernetes.io/hostname"}
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}


def make_pod_template(
    labels: Labels, config: str, containers: Sequence[KubeObject], anti_affinity_labels: Labels, **demo_annotations: str
) -> KubeObject:
    """Return a pod's metadata and spec. The keys of `demo_annotations` get the prefix `zktui.demo/`."""
    unprefixed = {"zoo.cfg": config, "jvm": DNS_TTL_FLAGS, **demo_annotations}
    annotations = {f"zktui.demo/{key.replace('_', '-')}": text for key, text in unprefixed.items()}
    spec = {"containers": [*containers], "affinity": make_anti_affinity(anti_affinity_labels)}
    return {"metadata": {"labels": dict(labels), "annotations": annotations}, "spec": spec}


def with_data_volume(pod: KubeObject, **source: Any) -> KubeObject:
    """Return the pod template with a data volume in every container. Without `source`, a PVC template provides it."""
    containers = [
        {**container, "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
        for container in pod["spec"]["containers"]
    ]
    volumes = {"volumes": [{"name": "data", **source}]} if source else {}
    return {**pod, "spec": {**pod["spec"], "containers": containers, **volumes}}


PVC_SPEC = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}


def make_stateful_set(name: str, headless: str, replicas: int, pod: KubeObject) -> KubeObject:
    labels = pod["metadata"]["labels"]
    spec = {
        "serviceName": headless,
        "replicas": replicas,
        "podManagementPolicy": "Parallel",
        "selector": {"matchLabels": labels},
        "template": with_data_volume(pod),
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": PVC_SPEC}],
    }
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name, "labels": labels}, "spec": spec}


# -- the shapes --------------------------------------------------------------------------------------------


def make_strimzi_shape() -> Shape:
    """Return the pods of a StrimziPodSet, whose client port is in the server lines."""
    name, headless = "my-cluster-zookeeper", "my-cluster-zookeeper-nodes"
    labels = {"strimzi.io/cluster": "my-cluster", "strimzi.io/kind": "Kafka", "strimzi.io/name": name}
    hosts = {n + 1: f"{name}-{n}.{headless}.strimzi.svc.cluster.local" for n in range(3)}
    lines = {n: f"{host}:{PEER_PORTS}:participant;127.0.0.1:12181" for n, host in hosts.items()}
    config = make_zoo_cfg(lines, standaloneEnabled="false", reconfigEnabled="true")
    server = make_container(
        *("zookeeper", "quay.io/strimzi/kafka:0.45.0-kafka-3.9.0"),
        {"tcp-clustering": 2888, "tcp-election": 3888, "tcp-clients": 2181},
        command=["/opt/kafka/zookeeper_run.sh"],
    )
    owner = {"apiVersion": "core.strimzi.io/v1beta2", "kind": "StrimziPodSet", "name": name, "controller": True}
    pods: list[KubeObject] = []
    claims: list[KubeObject] = []
    for ordinal in range(3):
        pod_labels = {"strimzi.io/pod-name": f"{name}-{ordinal}", "strimzi.io/component-type": "zookeeper"}
        claim = {"name": f"data-{name}-{ordinal}"}
        claims.append({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": claim, "spec": PVC_SPEC})
        source = {"claimName": claim["name"]}
        pod = with_data_volume(
            make_pod_template({**labels, **pod_labels}, config, [server], labels), persistentVolumeClaim=source
        )
        pod["metadata"] |= {"name": f"{name}-{ordinal}", "ownerReferences": [{**owner, "uid": "5e7-0f-pod5"}]}
        pod["spec"] |= {"hostname": f"{name}-{ordinal}", "subdomain": headless}
        pods.append({"apiVersion": "v1", "kind": "Pod", **pod})
    objects = [make_service(headless, labels), make_pdb(name, labels, minAvailable=2), *claims, *pods]
    return Shape("strimzi", objects, f"strimzi.io/name={name}", [headless], 12181)


def make_stackable_shape() -> Shape:
    """Return two StatefulSets, one for each role group, that form one ensemble on a non-default port."""
    labels = {"app.kubernetes.io/name": "zookeeper", "app.kubernetes.io/instance": "simple-zk"}
    groups = {"primary": {1: 0, 2: 1}, "secondary": {10: 0}}
    sets = {role: f"simple-zk-server-{role}" for role in groups}
    lines = {
        server_id: f"{sets[role]}-{n}.{sets[role]}-headless.stackable.svc.cluster.local:{PEER_PORTS};2282"
        for role, members in groups.items()
        for server_id, n in members.items()
    }
    server = make_container(
        *("zookeeper", "oci.stackable.tech/sdp/zookeeper:3.9.4-stackable25.11.0"),
        {"zk": 2282, "zk-leader": 2888, "zk-election": 3888, "metrics": 7000},
        command=["/bin/bash", "-c"],
        args=["bin/zkServer.sh start-foreground /stackable/rwconfig/zoo.cfg & wait_for_termination $!"],
    )
    objects = [make_pdb("simple-zk-server", labels, maxUnavailable=1)]
    for role, members in groups.items():
        group_labels = {**labels, "app.kubernetes.io/role-group": role}
        pod = make_pod_template(group_labels, make_zoo_cfg(lines), [server], labels, first_id=str(min(members)))
        headless = f"{sets[role]}-headless"
        objects += [make_service(headless, group_labels), make_stateful_set(sets[role], headless, len(members), pod)]
    services = [f"{name}-headless" for name in sets.values()]
    return Shape("stackable", objects, "app.kubernetes.io/instance=simple-zk", services, 2282)


def make_deployments_shape(*, claims: bool) -> Shape:
    """Return three Deployments with a Service each. With `claims` they have PVCs and a PDB, else only emptyDirs."""
    names = {server_id: f"zoo{server_id}" for server_id in (1, 2, 3)}
    config = make_zoo_cfg({server_id: f"{name}:{PEER_PORTS};2181" for server_id, name in names.items()})
    objects = [make_pdb("zookeeper", {"app": "zookeeper"}, maxUnavailable=1)] if claims else []
    for server_id, name in names.items():
        labels = {"app": "zookeeper", "zookeeper": name}
        env = [{"name": "ZOO_MY_ID", "value": str(server_id)}]
        ports = {"client": 2181, "server": 2888, "election": 3888}
        server = make_container("zookeeper", "zookeeper:3.8.4", ports, env=env)
        source: KubeObject = {"persistentVolumeClaim": {"claimName": name}} if claims else {"emptyDir": {}}
        pod = with_data_volume(
            make_pod_template(labels, config, [server], {"app": "zookeeper"}, first_id=str(server_id)), **source
        )
        header = {"metadata": {"name": name, "labels": labels}}
        spec = {"selector": {"matchLabels": labels}, "template": pod, "strategy": {"type": "Recreate"}}
        objects += [make_service(name, labels), {"apiVersion": "apps/v1", "kind": "Deployment", **header, "spec": spec}]
        if claims:
            objects.append({"apiVersion": "v1", "kind": "PersistentVolumeClaim", **header, "spec": PVC_SPEC})
    return Shape("kept" if claims else "deployments", objects, "app=zookeeper", list(names.values()))


def make_confluent_shape() -> Shape:
    """Return pods with an exporter container before the server, and a tick of 3 s."""
    name = "my-confluent-cp-zookeeper"
    exporter = make_container("prometheus-jmx-exporter", "solsson/kafka-prometheus-jmx-exporter", {"metrics": 5556})
    variables = {"ZOOKEEPER_TICK_TIME": "3000", "ZOOKEEPER_SYNC_LIMIT": "10", "ZOOKEEPER_CLIENT_PORT": "2181"}
    server = make_container(
        *("cp-zookeeper-server", "confluentinc/cp-zookeeper:6.1.0"),
        {"client": 2181, "server": 2888, "leader-election": 3888},
        command=["bash", "-c", "ZOOKEEPER_SERVER_ID=$((${HOSTNAME##*-}+1)) /etc/confluent/docker/run"],
        env=[{"name": key, "value": value} for key, value in variables.items()],
    )
    return _make_stateful_set_shape(
        *("confluent", name, [exporter, server]),
        {"clientPort": "2181", "tickTime": "3000", "syncLimit": "10"},
        {"app": "cp-zookeeper", "release": "my-confluent"},
        container="cp-zookeeper-server",
        conf="/etc/kafka/zookeeper.properties",
    )


def make_weighted_shape(name: str, *weights: int) -> Shape:
    """Return a group of servers with weighted votes, as in Altinity's manifests for ClickHouse."""
    settings = {"clientPort": "2181", "standaloneEnabled": "false", "4lw.commands.whitelist": "*", "group.1": "1:2:3"}
    settings |= {f"weight.{server_id}": str(weight) for server_id, weight in enumerate(weights, 1)}
    script = "HOST=`hostname -s` && zkServer.sh start-foreground"
    ports = {"client": 2181, "server": 2888, "leader-election": 3888}
    server = make_container("kubernetes-zookeeper", "docker.io/zookeeper:3.8.4", ports, command=["bash", "-c", script])
    return _make_stateful_set_shape(name, "zookeeper", [server], settings, {"app": "zookeeper", "what": "node"})


def make_scaled_shape(configured_servers: int, members: int) -> Shape:
    """Return `members` pods whose zoo.cfg lists `configured_servers` servers, under a PDB that is not sized for them.

    When the shape is applied with other numbers, the first three pods keep their old template, even if recreated.
    """
    ports = {"client": 2181, "server": 2888, "leader-election": 3888}
    server = make_container("zookeeper", "docker.io/zookeeper:3.9.4", ports)
    labels = {"app": "zookeeper"}
    shape = _make_stateful_set_shape(
        "grown",
        "zookeeper",
        [server],
        {"clientPort": "2181"},
        labels,
        configured_servers=configured_servers,
        members=members,
    )
    headless, _, workload = shape.objects
    workload["spec"]["updateStrategy"] = {"type": "RollingUpdate", "rollingUpdate": {"partition": 3}}
    return replace(shape, objects=[headless, make_pdb("zookeeper", labels, minAvailable=2), workload])


def make_tls_only_shape() -> Shape:
    """Return servers that have no plaintext client port and require client certificates."""
    stores = {"ssl.keyStore.location": "/tls/key.p12", "ssl.trustStore.location": "/tls/trust.p12"}
    factory = {"serverCnxnFactory": "org.apache.zookeeper.server.NettyServerCnxnFactory"}
    variables = {"ZOO_TLS_CLIENT_ENABLE": "true", "ZOO_TLS_PORT_NUMBER": "3181"}
    server = make_container(
        *("zookeeper", "docker.io/bitnamilegacy/zookeeper:3.9.3"),
        {"client-tls": 3181, "follower": 2888, "election": 3888},
        env=[{"name": key, "value": value} for key, value in variables.items()],
    )
    settings = {"secureClientPort": "3181", **factory, **stores}
    return _make_stateful_set_shape(
        "tls-only", "zookeeper", [server], settings, {"app": "zookeeper"}, port=3181, tls=True
    )


def make_quorum_tls_shape() -> Shape:
    """Return servers that use TLS between each other, and allow only `srvr`, so that the rest comes from zoo.cfg."""
    stores = {"ssl.quorum.keyStore.location": "/tls/key.p12", "ssl.quorum.trustStore.location": "/tls/trust.p12"}
    settings = {"clientPort": "2181", "sslQuorum": "true", "fips-mode": "false", "4lw.commands.whitelist": "srvr"}
    server = make_container("zookeeper", "docker.io/zookeeper:3.9.4", {"client": 2181})
    return _make_stateful_set_shape("quorum-tls", "zookeeper", [server], settings | stores, {"app": "zookeeper"})


def make_single_server_shape(**settings: str) -> Shape:
    """Return one server that has a PVC at /data and allows `conf` and `mntr`."""
    server = make_container("zookeeper", "docker.io/zookeeper:3.9.4", {"client": 2181})
    settings = {"clientPort": "2181", "4lw.commands.whitelist": "srvr,conf,mntr", **settings}
    return _make_stateful_set_shape(
        "single", "zookeeper", [server], settings, {"app": "zookeeper"}, configured_servers=0, members=1
    )


def _make_stateful_set_shape(
    namespace: str,
    name: str,
    containers: Sequence[KubeObject],
    settings: Mapping[str, str],
    labels: Labels,
    port: int = 2181,
    tls: bool = False,
    configured_servers: int = 3,
    members: int = 3,
    **demo_annotations: str,
) -> Shape:
    """Return one StatefulSet with a headless Service and a PDB. Its zoo.cfg lists `configured_servers` servers."""
    headless = f"{name}-headless"
    lines = {
        n + 1: f"{name}-{n}.{headless}.{namespace}.svc.cluster.local:{PEER_PORTS}" for n in range(configured_servers)
    }
    pod = make_pod_template(labels, make_zoo_cfg(lines, **settings), containers, labels, **demo_annotations)
    objects = [
        *(make_service(headless, labels), make_pdb(name, labels, maxUnavailable=1)),
        make_stateful_set(name, headless, members, pod),
    ]
    selector = ",".join(f"{key}={value}" for key, value in labels.items())
    return Shape(namespace, objects, selector, [headless], port, tls, members)


MOVABLE_SHAPES: Mapping[str, Callable[[], Shape]] = {
    "strimzi": make_strimzi_shape,
    "stackable": make_stackable_shape,
    "deployments-with-claims": lambda: make_deployments_shape(claims=True),
    "confluent": make_confluent_shape,
    "equal-weights": lambda: make_weighted_shape("equal", 1, 1, 1),
    "tls-only": make_tls_only_shape,
}
"""The shapes in which every member can be moved, one at a time."""
