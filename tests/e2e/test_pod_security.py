"""zktui's manifests under the real Pod Security admission, of which the demo cluster has only a part."""

import json
import sys
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e.volumes import make_volume
from tests.scenarios.cluster import run_command
from tests.scenarios.extra_ensembles import run_kubectl

NAMESPACE = "pod-security"
RELEASED_MANIFEST = Path(__file__).parents[1] / "golden/stored/0.2.0/manifests/zookeeper.yaml"
WITH_RELEASED_MANIFEST = f"""
import pathlib, runpy
from zktui.operations.rollout import manifest
manifest.read_manifest = lambda _: pathlib.Path({str(RELEASED_MANIFEST)!r}).read_text()
runpy.run_module("zktui", run_name="__main__")
"""


@pytest.fixture
def cluster(live_cluster, short_tmp_path):
    """The cluster, with an empty namespace and volumes for three members."""
    volumes = [make_volume(short_tmp_path, NAMESPACE, f"datadir-zk-{ordinal}") for ordinal in range(3)]
    path = short_tmp_path / "volumes.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": volumes}))
    run_kubectl(live_cluster, "create", "namespace", NAMESPACE)
    run_kubectl(live_cluster, "apply", "-f", str(path))
    yield live_cluster
    run_kubectl(live_cluster, "delete", "namespace", NAMESPACE, "--grace-period=1")
    run_kubectl(live_cluster, "delete", "-f", str(path))


def restrict(cluster, mode):
    run_kubectl(cluster, "label", "namespace", NAMESPACE, f"pod-security.kubernetes.io/{mode}=restricted")


def deploy(cluster, *options):
    result = cluster.zktui("-n", NAMESPACE, "deploy", "-o", "json", *options)
    assert result.code == 0, result
    return result.json()


def deploy_released(cluster, *options):
    """Deploy the manifest of 0.2.0, which does not comply, and return the output."""
    command = [sys.executable, "-c", WITH_RELEASED_MANIFEST, "-n", NAMESPACE, "deploy", *options]
    result = run_command(command, cluster.build_env(), timeout=3 * CLUSTER_DEADLINE)
    assert result.code == 0, result
    return result.out


def list_warnings(document):
    return [warning for entry in document["objects"] for warning in entry["warnings"]]


def test_members_serve_in_a_restricted_namespace(cluster):
    restrict(cluster, "enforce")
    restrict(cluster, "warn")
    assert not list_warnings(deploy(cluster, "--tutorial", "--diff"))
    document = deploy(cluster, "--yes")
    assert document["quorum"]["serving"] == 3 and not list_warnings(document)


@pytest.mark.weekly
def test_released_manifest_is_warned_about_and_can_be_upgraded(cluster):
    restrict(cluster, "warn")
    text = " ".join(deploy_released(cluster, "--yes").split())
    assert text.count('must set securityContext.capabilities.drop=["ALL"]') == 1, text
    (warning,) = list_warnings(json.loads(deploy_released(cluster, "--diff", "-o", "json", "--cpu", "400m")))
    assert warning.startswith('would violate PodSecurity "restricted:latest"')

    restrict(cluster, "enforce")
    document = deploy(cluster, "--yes")
    assert document["rollout"]["replaced"] == ["zk-2", "zk-1", "zk-0"] and not list_warnings(document)
    assert cluster.zktui("-n", NAMESPACE, "status").code == 0
