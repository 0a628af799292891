"""Tests for the rendered manifests and the deploy options."""

from typing import Any

import pytest
import yaml
from msgspec.structs import replace

from zktui.core.discovery.client_ports import ListenPorts, parse_listen_ports
from zktui.core.kube.unstructured import Unstructured, get_objects, get_text
from zktui.operations.rollout.apply import format_title
from zktui.operations.rollout.manifest import (
    DEFAULT_MANIFEST,
    TUTORIAL_MANIFEST,
    DeploySpec,
    find_heap_error,
    find_spec_error,
    read_manifest,
    render_manifest,
    to_yaml,
)

DEFAULT_SPEC = DeploySpec("default")
FOR_BOTH_MANIFESTS = pytest.mark.parametrize(
    "deploy_spec", [DEFAULT_SPEC, DeploySpec("default", tutorial=True)], ids=["modern", "tutorial"]
)


def find_by_kind(documents: tuple[Unstructured, ...], kind: str) -> Any:
    return next(d for d in documents if d["kind"] == kind)


def render_pod_spec(deploy_spec: DeploySpec) -> Any:
    return find_by_kind(render_manifest(deploy_spec), "StatefulSet")["spec"]["template"]["spec"]


def test_objects_are_rendered_in_apply_order() -> None:
    assert [format_title(d) for d in render_manifest(DEFAULT_SPEC)] == [
        "service/zk-hs",
        "service/zk-cs",
        "poddisruptionbudget.policy/zk-pdb",
        "configmap/zk-scripts",
        "statefulset.apps/zk",
    ]
    assert [format_title(d) for d in render_manifest(DeploySpec("default", tutorial=True))] == [
        "service/zk-hs",
        "service/zk-cs",
        "poddisruptionbudget.policy/zk-pdb",
        "statefulset.apps/zk",
    ]


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"name": "Zoo"}, "'Zoo'"),
        ({"name": "../zk"}, "'../zk'"),
        ({"name": "z" * 53}, "52"),
        ({"image": "zookeeper:3.9 --privileged"}, "--privileged"),
        ({"storage_class": "Fast Disk"}, "storageclass"),
        ({"volume_size": "10"}, "64 MiB"),
        ({"heap": "2G", "memory": "1Gi"}, "2 GiB"),
    ],
)
def test_find_spec_error_describes_invalid_spec(fields: dict[str, Any], message: str) -> None:
    assert message in find_spec_error(replace(DEFAULT_SPEC, **fields))


@pytest.mark.parametrize(
    ("fields", "message"),
    [({"heap": "2G"}, "2 GiB"), ({"memory": "640"}, "640"), ({"memory": "512Mi", "tutorial": True}, "512Mi")],
)
def test_heap_or_memory_alone_is_judged_only_with_the_other_value(fields: dict[str, Any], message: str) -> None:
    spec = replace(DEFAULT_SPEC, **fields)
    assert find_spec_error(spec) == ""
    assert message in find_heap_error(spec)


def test_find_spec_error_accepts_valid_spec() -> None:
    customized = DeploySpec(
        "default", "z" * 52, 5, "gp3-fast.io", "20Gi", "registry:5000/zookeeper:3.9.4@sha256:1f", "1", "4Gi", "2G"
    )
    assert (
        find_spec_error(customized)
        == find_spec_error(DEFAULT_SPEC)
        == find_spec_error(DeploySpec("default", memory="640Mi"))
        == ""
    )


@FOR_BOTH_MANIFESTS
def test_pdb_and_anti_affinity_select_own_pods(deploy_spec: DeploySpec) -> None:
    documents = render_manifest(deploy_spec)
    budget, statefulset = find_by_kind(documents, "PodDisruptionBudget"), find_by_kind(documents, "StatefulSet")
    assert (budget["apiVersion"], budget["spec"]["maxUnavailable"]) == ("policy/v1", 1)
    labels = statefulset["spec"]["template"]["metadata"]["labels"]
    assert budget["spec"]["selector"]["matchLabels"].items() <= labels.items()
    pod_spec = render_pod_spec(deploy_spec)
    (term,) = pod_spec["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    selector = term["labelSelector"]
    labels_match = selector.get("matchLabels", {}).items() <= labels.items()
    assert labels_match and all(labels[e["key"]] in e["values"] for e in selector.get("matchExpressions", ()))
    assert term["topologyKey"] == "kubernetes.io/hostname"
    assert pod_spec["securityContext"]["runAsUser"] == 1000
    assert pod_spec["securityContext"]["fsGroup"] == 1000


@FOR_BOTH_MANIFESTS
def test_pods_have_the_settings_of_the_restricted_standard(deploy_spec: DeploySpec) -> None:
    pod_spec = render_pod_spec(deploy_spec)
    assert pod_spec["securityContext"]["runAsNonRoot"] is True
    assert pod_spec["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
    for container in (*pod_spec["containers"], *pod_spec.get("initContainers", ())):
        assert container["securityContext"] == {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}


def test_default_manifest_has_settings_for_fast_rejoin() -> None:
    documents = render_manifest(DEFAULT_SPEC)
    headless = find_by_kind(documents, "Service")
    assert (headless["spec"]["clusterIP"], headless["spec"]["publishNotReadyAddresses"]) == ("None", True)
    assert find_by_kind(documents, "StatefulSet")["spec"]["podManagementPolicy"] == "Parallel"
    spec = render_pod_spec(DEFAULT_SPEC)
    assert spec["securityContext"]["runAsNonRoot"] is True
    (container,) = spec["containers"]
    assert container["image"] == "docker.io/library/zookeeper:3.9"
    assert container["readinessProbe"]["exec"]["command"][-1] == "serving"
    assert "serving" not in container["livenessProbe"]["exec"]["command"]
    assert "serving" not in container["startupProbe"]["exec"]["command"]
    flags = container["env"][0]["value"]
    assert "-Dsun.net.inetaddr.ttl=1" in flags
    scripts = find_by_kind(documents, "ConfigMap")["data"]
    assert "-Djava.security.properties=/opt/scripts/dns.security" in flags
    assert "networkaddress.cache.negative.ttl=0" in scripts["dns.security"]
    assert {"start-zookeeper", "zookeeper-ready"} <= scripts.keys()
    mounted = {volume["name"]: volume["configMap"]["name"] for volume in spec["volumes"]}
    assert mounted == {"scripts": get_text(find_by_kind(documents, "ConfigMap"), "metadata", "name")}


def test_admin_server_is_local_and_has_no_access_to_the_database() -> None:
    (container,) = render_pod_spec(DEFAULT_SPEC)["containers"]
    (flags,) = (variable["value"] for variable in container["env"] if variable["name"] == "SERVER_JVMFLAGS")
    assert set(flags.split()) >= {
        "-Dzookeeper.admin.enableServer=true",
        "-Dzookeeper.admin.serverAddress=127.0.0.1",
        "-Dzookeeper.admin.snapshot.enabled=false",
        "-Dzookeeper.admin.restore.enabled=false",
    }
    assert parse_listen_ports("clientPort=2181", flags) == ListenPorts(client=2181, admin=8080, address="")


def test_tutorial_manifest_matches_tutorial() -> None:
    (container,) = render_pod_spec(DeploySpec("default", tutorial=True))["containers"]
    assert container["image"].endswith("kubernetes-zookeeper:1.0-3.4.10")
    flags = container["command"][2].split()
    assert flags[0] == "start-zookeeper"
    assert set(flags[1:]) == {
        *("--servers=3", "--data_dir=/var/lib/zookeeper/data", "--data_log_dir=/var/lib/zookeeper/data/log"),
        *("--conf_dir=/opt/zookeeper/conf", "--client_port=2181", "--election_port=3888", "--server_port=2888"),
        *("--tick_time=2000", "--init_limit=10", "--sync_limit=5", "--heap=512M", "--max_client_cnxns=60"),
        *("--snap_retain_count=3", "--purge_interval=12", "--max_session_timeout=40000"),
        *("--min_session_timeout=4000", "--log_level=INFO"),
    }
    assert container["readinessProbe"]["exec"]["command"] == ["sh", "-c", "zookeeper-ready 2181"]


def test_deploy_options_are_applied() -> None:
    deploy_spec = DeploySpec("prod", "zoo", 5, "fast", "2048Mi", "registry.example/zk:3.9", "0.25", "2Gi", "1G")
    documents = render_manifest(deploy_spec)
    assert {get_text(d, "metadata", "namespace") for d in documents} == {"prod"}
    assert {get_text(d, "metadata", "name") for d in documents} == {"zoo-hs", "zoo-cs", "zoo-pdb", "zoo-scripts", "zoo"}
    spec = find_by_kind(documents, "StatefulSet")["spec"]
    assert (spec["replicas"], spec["serviceName"]) == (5, "zoo-hs")
    (claim,) = spec["volumeClaimTemplates"]
    assert claim["spec"]["storageClassName"] == "fast"
    assert claim["spec"]["resources"]["requests"]["storage"] == "2Gi"
    (container,) = spec["template"]["spec"]["containers"]
    assert container["image"] == "registry.example/zk:3.9"
    assert container["resources"]["requests"] == {"cpu": "250m", "memory": "2Gi"}
    command = container["command"][2].split()
    assert {"--servers=5", "--heap=1G"} <= set(command)
    assert spec["template"]["spec"]["volumes"][0]["configMap"]["name"] == "zoo-scripts"
    for service in (d for d in documents if d["kind"] == "Service"):
        assert service["spec"] and get_text(service, "spec", "selector", "app") == "zoo"
    assert "zk-" not in yaml.safe_dump([d for d in documents if d["kind"] != "ConfigMap"])


def test_default_spec_only_sets_namespace_and_normalizes_cpu() -> None:
    originals = {entry["metadata"]["name"]: entry for entry in yaml.safe_load_all(read_manifest(DEFAULT_MANIFEST))}
    for document in render_manifest(DEFAULT_SPEC):
        entry = originals[get_text(document, "metadata", "name")]
        if entry["kind"] == "StatefulSet":
            (container,) = entry["spec"]["template"]["spec"]["containers"]
            container["resources"]["requests"]["cpu"] = "500m"
        entry["metadata"]["namespace"] = "default"
        assert document == entry


@pytest.mark.parametrize("file", [DEFAULT_MANIFEST, TUTORIAL_MANIFEST])
def test_object_names_start_with_zk(file: str) -> None:
    """Renaming an ensemble would miss a new object whose name does not start with zk."""
    names = [entry["metadata"]["name"] for entry in yaml.safe_load_all(read_manifest(file))]
    assert all(name == "zk" or name.startswith("zk-") for name in names)


def test_to_yaml_drops_server_fields_and_uses_block_scalars() -> None:
    document: Unstructured = {
        "metadata": {"name": "a", "uid": "x", "managedFields": []},
        "data": {"s": "a\nb\n"},
        "status": {},
    }
    assert to_yaml(document) == "metadata:\n  name: a\ndata:\n  s: |\n    a\n    b\n"
    (container,) = get_objects(render_manifest(DEFAULT_SPEC)[-1], "spec", "template", "spec", "containers")
    assert yaml.safe_load(to_yaml(container)) == container
