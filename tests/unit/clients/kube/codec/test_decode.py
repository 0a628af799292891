"""Tests for decoding API objects into the domain model."""

import json
from typing import Any

import msgspec
import pytest

from zktui.clients.kube.codec import decode, structs
from zktui.clients.kube.codec.pod import decode_pod_spec
from zktui.clients.kube.codec.scalars import format_micro_time, parse_int_quantity, parse_millicores
from zktui.core.kube.labels import Requirement, Selector
from zktui.core.kube.objects import (
    AffinityTerm,
    AttachLimits,
    ContainerExit,
    HostPort,
    OwnerReference,
    Pod,
    SpreadConstraint,
    Taint,
)
from zktui.maintenance.state.node_annotations import get_cordon_run_id
from zktui.util.text import parse_timestamp

EMPTY: dict[str, Any] = {}


def to_struct[T](body: Any, struct_type: type[T]) -> T:
    return msgspec.json.decode(json.dumps(body).encode(), type=struct_type)


def make_pod(**parts: Any) -> Pod:
    body: dict[str, Any] = {"metadata": {"name": "p", "namespace": "zoo", "uid": "u"}, "spec": {}, "status": {}}
    for part, content in parts.items():
        body[part] = {**body[part], **content}
    return decode.decode_pod(to_struct(body, structs.Pod))


@pytest.mark.parametrize(
    ("text", "expected"),
    [("2", 2000), ("500m", 500), ("1.5", 1500), ("1u", 1), ("100n", 1), ("0", 0), ("1k", 1_000_000), ("1e1", 10_000)],
)
def test_cpu_is_parsed_as_millicores_rounded_up(text: str, expected: int) -> None:
    assert parse_millicores(text) == expected


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("1Gi", 2**30),
        ("1G", 10**9),
        ("1.5Ki", 1536),
        ("123", 123),
        ("12E3", 12_000),
        ("2E", 2 * 10**18),
        ("500m", 1),
        ("", 0),
        ("many", 0),
        ("1Xi", 0),
        ("NaN", 0),
    ],
)
def test_parse_int_quantity(text: str, expected: int) -> None:
    assert parse_int_quantity(text) == expected


def test_parse_and_format_timestamps() -> None:
    assert parse_timestamp("2026-01-01T00:00:00Z") == 1767225600.0
    assert parse_timestamp("2026-01-01T02:00:00.5+02:00") == 1767225600.5
    assert parse_timestamp("2026-01-01T00:00:00.123456789Z") == 1767225600.123456
    assert parse_timestamp(None) is parse_timestamp("") is parse_timestamp("yesterday") is None
    assert format_micro_time(1767225600.0) == "2026-01-01T00:00:00.000000Z"


def make_running_status(name: str = "c", ready: bool = True) -> dict[str, Any]:
    return {"name": name, "ready": ready, "restartCount": 1, "state": {"running": {}}}


def make_waiting_status(reason: str, message: str = "") -> dict[str, Any]:
    return {"name": "c", "state": {"waiting": {"reason": reason, "message": message}}}


def make_terminated_status(code: int, reason: str = "", signal: int = 0) -> dict[str, Any]:
    return {"name": "e", "state": {"terminated": {"exitCode": code, "reason": reason, "signal": signal}}}


READY = {"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"}


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({"phase": "Running", "containerStatuses": [make_running_status()]}, "Running"),
        ({"phase": "Pending", "containerStatuses": [make_waiting_status("ContainerCreating")]}, "ContainerCreating"),
        (
            {"phase": "Running", "containerStatuses": [make_running_status(), make_waiting_status("CrashLoopBackOff")]},
            "CrashLoopBackOff",
        ),
        ({"phase": "Failed", "reason": "Evicted"}, "Evicted"),
        ({"phase": "Succeeded", "containerStatuses": [make_terminated_status(0, "Completed")]}, "Completed"),
        (
            {"phase": "Running", "containerStatuses": [make_terminated_status(0, "Completed"), make_running_status()]},
            "NotReady",
        ),
        (
            {
                "phase": "Running",
                "containerStatuses": [make_terminated_status(0, "Completed"), make_running_status()],
                "conditions": [READY],
            },
            "Running",
        ),
        ({"phase": "Failed", "containerStatuses": [make_terminated_status(9, signal=9)]}, "Signal:9"),
        ({"phase": "Failed", "containerStatuses": [make_terminated_status(3)]}, "ExitCode:3"),
        ({"phase": "Pending", "initContainerStatuses": [make_waiting_status("PodInitializing")]}, "Init:0/1"),
        (
            {"phase": "Pending", "initContainerStatuses": [make_terminated_status(0), make_running_status("d")]},
            "Init:1/2",
        ),
        (
            {"phase": "Pending", "initContainerStatuses": [make_waiting_status("ImagePullBackOff")]},
            "Init:ImagePullBackOff",
        ),
        ({"phase": "Pending", "initContainerStatuses": [make_terminated_status(1, "Error")]}, "Init:Error"),
    ],
)
def test_pod_status_matches_kubectl(status: dict[str, Any], expected: str) -> None:
    assert make_pod(status=status).status == expected


def test_unschedulable_pod_has_scheduler_message() -> None:
    scheduled = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/4 nodes"}
    pod = make_pod(status={"phase": "Pending", "conditions": [scheduled]})
    assert (pod.status, pod.message) == ("Unschedulable", "0/4 nodes")


def test_deleted_pod_is_terminating_since_deletion_request() -> None:
    meta = {"deletionTimestamp": "2026-01-01T00:00:30Z", "deletionGracePeriodSeconds": 30}
    pod = make_pod(
        metadata=meta, status={"phase": "Failed", "containerStatuses": [make_terminated_status(143, "Error")]}
    )
    assert pod.deleting_since == parse_timestamp("2026-01-01T00:00:00Z")
    assert pod.deletion_grace == 30
    assert (pod.status, pod.is_finished) == ("Terminating", False)


def test_pod_owner_conditions_and_container_counts() -> None:
    references = [{"kind": "X", "name": "x"}, {"kind": "StatefulSet", "name": "zk", "uid": "s", "controller": True}]
    target = {"type": "DisruptionTarget", "status": "True", "reason": "EvictionByEvictionAPI"}
    statuses = [make_running_status(), make_running_status("d", False)]
    pod = make_pod(
        metadata={"ownerReferences": references, "annotations": {"kubernetes.io/config.mirror": "h"}},
        status={"conditions": [READY, target], "containerStatuses": statuses, "podIP": "10.0.0.1"},
    )
    assert pod.owner == OwnerReference("StatefulSet", "zk", "s")
    assert (pod.ready, pod.ready_since) == (True, parse_timestamp("2026-01-01T00:00:00Z"))
    assert (pod.containers_ready, pod.restarts) == (1, 2)
    assert (pod.mirror, pod.disruption_target, pod.ip) == (True, "EvictionByEvictionAPI", "10.0.0.1")


def test_start_time_is_known_only_for_running_containers() -> None:
    started = {**make_running_status("zookeeper"), "state": {"running": {"startedAt": "2026-01-01T00:00:07Z"}}}
    pod = make_pod(
        status={
            "phase": "Running",
            "containerStatuses": [make_running_status("untold"), started, make_terminated_status(0)],
        }
    )
    assert pod.get_start_time("zookeeper") == parse_timestamp("2026-01-01T00:00:07Z")
    assert pod.get_start_time("untold") is pod.get_start_time("e") is pod.get_start_time("nobody") is None


def test_starts_and_exits_cover_sidecars_but_not_init_containers() -> None:
    times = {"startedAt": "1970-01-01T00:00:01Z", "finishedAt": "1970-01-01T00:00:04Z"}
    state = {
        "state": {"running": {"startedAt": "1970-01-01T00:00:05Z"}},
        "lastState": {"terminated": {"exitCode": 2, **times}},
    }
    pod = make_pod(
        spec={
            "initContainers": [{"name": "init"}, {"name": "sidecar", "restartPolicy": "Always"}],
            "hostname": "job-0",
        },
        status={
            "containerStatuses": [{"name": "main", **state}],
            "initContainerStatuses": [{"name": "init", **state}, {"name": "sidecar", **state}],
        },
    )
    assert (pod.start_times, pod.hostname) == ((("main", 5.0), ("sidecar", 5.0)), "job-0")
    assert pod.exits == (ContainerExit("main", 2, 1.0, 4.0), ContainerExit("sidecar", 2, 1.0, 4.0))


def make_container(cpu: str, **fields: Any) -> dict[str, Any]:
    return {"name": "c", "resources": {"requests": {"cpu": cpu, "memory": "1Mi"}}, **fields}


def test_pod_requests_are_summed_like_scheduler() -> None:
    sidecar = make_container("100m", restartPolicy="Always")
    spec = {
        "containers": [make_container("200m"), make_container("300m")],
        "initContainers": [sidecar, make_container("700m")],
    }
    assert make_pod(spec=spec).spec.cpu == 800  # the sidecar plus the init container that follows it
    assert make_pod(spec={**spec, "overhead": {"cpu": "50m"}}).spec.cpu == 850
    assert make_pod(spec={**spec, "initContainers": [sidecar]}).spec.cpu == 600
    assert make_pod(spec={**spec, "resources": {"requests": {"cpu": "2"}}}).spec.cpu == 2000
    assert make_pod(spec=spec).spec.memory == 3 * 2**20


def test_pod_affinity_spread_and_tolerations() -> None:
    terms: Any = [
        {"matchExpressions": [{"key": "zone", "operator": "In", "values": ["a"]}]},
        {},
        {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["node-1"]}]},
    ]
    anti_affinity_term: Any = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "zk"}}}
    spread: Any = [
        {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": {}},
        {
            "maxSkew": 2,
            "topologyKey": "zone",
            "whenUnsatisfiable": "DoNotSchedule",
            "labelSelector": {"matchLabels": {"app": "zk"}},
            "matchLabelKeys": ["rev", "absent"],
        },
    ]
    required = "requiredDuringSchedulingIgnoredDuringExecution"
    affinity: Any = {
        "nodeAffinity": {required: {"nodeSelectorTerms": terms}},
        "podAntiAffinity": {required: [anti_affinity_term, {"topologyKey": "zone", "namespaceSelector": EMPTY}]},
    }
    spec = make_pod(
        metadata={"labels": {"rev": "7"}},
        spec={"affinity": affinity, "topologySpreadConstraints": spread, "tolerations": [{"key": "k", "value": "v"}]},
    ).spec
    assert spec.node_affinity == (
        (Requirement("zone", "In", ("a",)),),
        (Requirement("metadata.name", "In", ("node-1",)),),
    )
    app = Requirement("app", "In", ("zk",))
    assert spec.anti_affinity == (
        AffinityTerm("kubernetes.io/hostname", Selector((app,))),
        AffinityTerm("zone", None, all_namespaces=True),
    )
    assert spec.spread == (SpreadConstraint(2, "zone", Selector((app, Requirement("rev", "In", ("7",))))),)
    assert spec.tolerations[0].tolerates(Taint("k", "NoSchedule", "v"))
    assert not spec.tolerations[0].tolerates(Taint("k", "NoSchedule", "w"))


def test_pod_volumes_mounts_and_containers() -> None:
    volumes: Any = [
        {"name": "data", "persistentVolumeClaim": {"claimName": "data-p"}},
        {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {}}},
        {"name": "tmp", "emptyDir": {}},
        {"name": "conf", "configMap": {"name": "c"}},
        {"name": "pod", "downwardAPI": {"items": []}},
        {"name": "node", "hostPath": {"path": "/srv"}},
    ]
    probe = {"exec": {"command": ["sh", "-c", "zk\nready 2181"]}, "periodSeconds": 5}
    container: Any = {
        "name": "c",
        "command": ["sh"],
        "args": ["-c", "run"],
        "ports": [{"name": "client", "containerPort": 2181}],
        "env": [{"name": "A", "value": "1"}, {"name": "B", "valueFrom": EMPTY}],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        "readinessProbe": probe,
    }
    spec = make_pod(spec={"volumes": volumes, "containers": [container], "terminationGracePeriodSeconds": 0}).spec
    assert spec.claims == ("data-p", "p-scratch")
    assert spec.empty_dirs == ("tmp",)
    assert spec.durable_volumes == ("data", "node")
    assert spec.mounts == (("data", "/data"),)
    assert spec.grace_period == 0
    (decoded,) = spec.containers
    assert (decoded.command, decoded.ports, decoded.env) == (("sh", "-c", "run"), (("client", 2181),), (("A", "1"),))
    assert decoded.readiness == "sh -c zk ready 2181 every 5s"
    assert decoded.mounts == spec.get_mounts("c") == (("data", "/data"),)


@pytest.mark.parametrize(
    ("managers", "run"),
    [
        ((), "run-1"),
        (("zktui",), "run-1"),
        (("kubectl",), ""),
        (("zktui", "argocd"), ""),
        (("ancient-changes",), ""),
        (("ancient-changes", "zktui"), "run-1"),
    ],
)
def test_cordon_belongs_to_the_annotated_run_unless_another_manager_owns_it(managers, run):
    entries = [
        {"manager": "kubelet", "fieldsV1": {"f:status": {}}},
        {"manager": "kube-controller-manager", "fieldsV1": {"f:spec": {"f:taints": {}}}},
        {"manager": "empty", "fieldsV1": None},
        *({"manager": name, "fieldsV1": {"f:spec": {"f:unschedulable": {}}}} for name in managers),
    ]
    metadata = {"annotations": {"zktui/run": "run-1"}, "managedFields": entries}
    node = decode.decode_node(to_struct({"metadata": metadata, "spec": {"unschedulable": True}}, structs.Node))
    assert (node.cordon_managers, get_cordon_run_id(node)) == (managers, run)


def test_node_pdb_and_statefulset_fields() -> None:
    conditions = [{"type": "Ready", "status": "Unknown"}, {"type": "DiskPressure", "status": "True"}]
    status = {"allocatable": {"cpu": "4", "memory": "1Ki", "pods": "110"}, "conditions": conditions}
    body: Any = {"metadata": {"name": "n"}, "spec": {"taints": [{"key": "t", "effect": "NoExecute"}]}, "status": status}
    node = decode.decode_node(to_struct(body, structs.Node))
    assert (node.ready, node.pressures, node.cpu, node.memory, node.pod_limit) == (
        None,
        ("DiskPressure",),
        4000,
        1024,
        110,
    )
    body = {
        "metadata": {"name": "b", "namespace": "zoo", "generation": 2},
        "spec": {"maxUnavailable": 1, "selector": {"matchExpressions": [{"key": "a", "operator": "Exists"}]}},
        "status": {"observedGeneration": 1, "disruptedPods": {"zk-0": "2026-01-01T00:00:00Z"}},
    }
    budget = decode.decode_budget(to_struct(body, structs.PodDisruptionBudget))
    assert (budget.max_unavailable, budget.min_available, budget.is_current) == ("1", "", False)
    assert budget.selector == Selector((Requirement("a", "Exists"),))
    assert budget.disrupted_pods == {"zk-0": 1767225600.0}
    body = {
        "metadata": {"name": "zk", "creationTimestamp": None},
        "spec": {
            "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 2}},
            "template": {"metadata": {"creationTimestamp": None, "labels": {"app": "zk"}}},
            "minReadySeconds": 30,
            "ordinals": {"start": 1},
        },
        "status": {"replicas": 1, "readyReplicas": 1, "availableReplicas": 0},
    }
    statefulset = decode.decode_statefulset(to_struct(body, structs.StatefulSet))
    assert (statefulset.replicas, statefulset.partition, statefulset.template_labels) == (1, 2, {"app": "zk"})
    assert (statefulset.min_ready_seconds, statefulset.available_replicas) == (30, 0)
    assert statefulset.first_ordinal == 1


def test_volume_distinguishes_missing_affinity_from_empty_term() -> None:
    unconstrained = decode.decode_volume(to_struct({"metadata": {}, "spec": {}}, structs.PersistentVolume))
    required: Any = {"nodeAffinity": {"required": {"nodeSelectorTerms": [EMPTY]}}}
    unsatisfiable = decode.decode_volume(to_struct({"metadata": {}, "spec": required}, structs.PersistentVolume))
    assert unconstrained.node_affinity is None
    assert unsatisfiable.node_affinity == ()


def test_other_resource_requests_and_host_ports() -> None:
    ports: Any = [{"containerPort": 2181, "hostPort": 2181}, {"containerPort": 8080}]
    main = make_container("1", ports=ports)
    main["resources"]["requests"] |= {"ephemeral-storage": "1Gi", "hugepages-2Mi": "4Mi"}
    sidecar = make_container(
        "1", restartPolicy="Always", ports=[{"hostPort": 53, "protocol": "UDP", "hostIP": "10.0.0.1"}]
    )
    init_container = make_container("1", ports=[{"hostPort": 99}])
    init_container["resources"]["requests"] |= {"ephemeral-storage": "3Gi"}
    spec = make_pod(spec={"containers": [main], "initContainers": [sidecar, init_container]}).spec
    assert spec.other_requests == (("ephemeral-storage", 3 * 2**30), ("hugepages-2Mi", 4 * 2**20))
    assert spec.host_ports == (HostPort(2181), HostPort(53, "UDP", "10.0.0.1"))
    body: Any = {"status": {"allocatable": {"cpu": "4", "pods": "110", "ephemeral-storage": "1Ki"}}}
    assert decode.decode_node(to_struct(body, structs.Node)).other_allocatable == {"ephemeral-storage": 1024}


def test_spread_policies_and_affinity_namespace_selector() -> None:
    hard = {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}
    policies = {"minDomains": 3, "nodeAffinityPolicy": "Ignore", "nodeTaintsPolicy": "Honor"}
    namespace_selector = {"matchLabels": {"team": "a"}}
    required = "requiredDuringSchedulingIgnoredDuringExecution"
    affinity: Any = {"podAffinity": {required: [{"topologyKey": "zone", "namespaceSelector": namespace_selector}]}}
    spec = make_pod(spec={"topologySpreadConstraints": [hard, hard | policies], "affinity": affinity}).spec
    assert spec.spread == (
        SpreadConstraint(1, "zone", None),
        SpreadConstraint(1, "zone", None, 3, honors_affinity=False, honors_taints=True),
    )
    assert spec.affinity == (AffinityTerm("zone", None, namespace_selector=Selector.from_labels({"team": "a"})),)


@pytest.mark.parametrize(
    ("spec", "driver"),
    [
        ({"csi": {"driver": "x.example"}}, "x.example"),
        ({"gcePersistentDisk": {"pdName": "d"}}, "pd.csi.storage.gke.io"),
        ({"awsElasticBlockStore": {"volumeID": "v"}}, "ebs.csi.aws.com"),
        ({"hostPath": {"path": "/d"}}, ""),
    ],
)
def test_volume_driver_covers_csi_and_in_tree_plugins(spec: Any, driver: str) -> None:
    assert decode.decode_volume(to_struct({"metadata": {}, "spec": spec}, structs.PersistentVolume)).driver == driver


def test_volume_topology_claim_ref_and_attach_limits() -> None:
    legacy_zone, region = "failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/region"
    body: Any = {
        "metadata": {"labels": {legacy_zone: "a__b", region: "r__", "zone": "z"}},
        "spec": {"claimRef": {"namespace": "zoo", "name": "data-zk-0"}},
    }
    volume = decode.decode_volume(to_struct(body, structs.PersistentVolume))
    assert volume.topology == (Requirement(legacy_zone, "In", ("a", "b")),), (
        "a label with an empty list item is ignored"
    )
    assert volume.claim == ("zoo", "data-zk-0")
    drivers = [{"name": "x", "allocatable": {"count": 25}}, {"name": "y", "allocatable": None}, {"name": "z"}]
    limits = decode.decode_attach_limits(
        to_struct({"metadata": {"name": "n"}, "spec": {"drivers": drivers}}, structs.CsiNode)
    )
    assert limits == AttachLimits("n", {"x": 25})


def test_pod_requires_the_objects_of_its_mounted_volumes_and_its_environment():
    volumes = {
        "a": {"configMap": {"name": "scripts", "items": [{"key": "secret", "path": "name"}]}},
        "b": {"secret": {"secretName": "tls"}},
        "c": {"projected": {"sources": [{"secret": {"name": "jaas"}}, {"configMap": {"name": "x", "optional": True}}]}},
        "kube-api-access-1": {"projected": {"sources": [{"configMap": {"name": "kube-root-ca.crt"}}]}},
        "unmounted": {"secret": {"secretName": "unused"}},
    }
    env = [{"name": "A", "valueFrom": {key: {"name": "env"}}} for key in ("secretKeyRef", "fieldRef")]
    spec = {
        "volumes": [{"name": name, **source} for name, source in volumes.items()],
        "initContainers": [{"envFrom": [{"configMapRef": {"name": "init"}}], "volumeMounts": [{"name": "a"}]}],
        "containers": [{"env": env, "volumeMounts": [{"name": name} for name in ("b", "c", "kube-api-access-1")]}],
        "priority": -10,
        "preemptionPolicy": "Never",
    }
    decoded = decode_pod_spec(msgspec.convert(spec, structs.PodSpec))
    assert list(map(str, decoded.required_objects)) == [
        *("ConfigMap scripts", "Secret tls", "Secret jaas", "ConfigMap init", "Secret env")
    ]
    assert (decoded.containers[0].required_objects, decoded.priority, decoded.can_preempt) == (
        (("Secret", "env"),),
        -10,
        False,
    )
