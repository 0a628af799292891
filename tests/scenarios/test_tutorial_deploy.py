"""The tutorial's first chapter: create an ensemble with `zktui deploy` in its own namespace, and deploy it again."""

import re
from pathlib import Path
from typing import Any

import pytest

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CLUSTER_KIND, CommandResult, ScenarioCluster
from tests.scenarios.deploying import SMALL_RESOURCES, deploy, list_pod_uids, namespace
from tests.scenarios.extra_ensembles import NODES, assert_no_restart_finding
from tests.scenarios.waits import kubectl, wait_for_healthy

__all__ = ["namespace"]

TUTORIAL_MANIFEST = Path(__file__).parents[2] / "manifests" / "tutorial-3.4.yaml"
OBJECTS = (
    "service/zk-hs",
    "service/zk-cs",
    "poddisruptionbudget.policy/zk-pdb",
    "configmap/zk-scripts",
    "statefulset.apps/zk",
)


def find_lines_ending_with(result: CommandResult, *words: str) -> list[str]:
    """Return the lines of stdout whose last word is one of `words`."""
    return [line for line in result.out.splitlines() if line.split()[-1:] and line.split()[-1] in words]


def test_deploy_creates_ensemble_and_handles_redeploys(
    cluster: ScenarioCluster, api: RawApiClient, namespace: str
) -> None:
    before = wait_for_healthy(cluster)
    diff = deploy(cluster, namespace, "--diff", *SMALL_RESOURCES)
    assert [line for line in diff.out.splitlines() if line.startswith("+")] == [f"+ {name}" for name in OBJECTS]
    assert "runAsNonRoot: true" in diff.out
    assert list_pod_uids(api, namespace) == {}

    assert "--yes" in deploy(cluster, namespace, *SMALL_RESOURCES, code=2).err
    assert list_pod_uids(api, namespace) == {}

    created = deploy(cluster, namespace, *SMALL_RESOURCES, "--yes", "--verbose")
    assert find_lines_ending_with(created, "created") == [f"{name} created" for name in OBJECTS]
    assert re.search(r"^\d\d:\d\d:\d\d  zk-2  0/1  \w+", created.out, re.MULTILINE)
    assert re.search(rf"{namespace}/zk: 3/3 up, leader zk-\d\.$", created.out, re.MULTILINE)
    assert created.out.split()[-1] == f"zk-cs.{namespace}.svc:2181"
    assert api.get(f"/api/v1/namespaces/{namespace}/services/zk-cs")["spec"]["ports"][0]["port"] == 2181
    members = list_pod_uids(api, namespace)
    assert sorted(members) == ["zk-0", "zk-1", "zk-2"]

    redeployed = deploy(cluster, namespace, *SMALL_RESOURCES, "--yes")
    assert find_lines_ending_with(redeployed, "unchanged") == [f"{name} unchanged" for name in OBJECTS]
    assert list_pod_uids(api, namespace) == members
    checked = cluster.zktui("check", "deploy", "-n", namespace, "-o", "json")
    assert checked.code == 0, checked
    (ensemble,) = checked.json()["ensembles"]
    assert {check["code"]: check["result"] for check in ensemble["checks"]} == {
        f"deploy.{name}": "pass" for name in ("members", "services", "budget", "management")
    }

    _assert_field_conflict_needs_force(cluster, api, namespace)
    _assert_resize_is_rejected(cluster, namespace)
    _assert_template_change_rolls_out(cluster, api, namespace)
    assert {m["pod"]: m["uid"] for m in wait_for_healthy(cluster)["members"]} == {
        m["pod"]: m["uid"] for m in before["members"]
    }


def _assert_field_conflict_needs_force(cluster: ScenarioCluster, api: RawApiClient, namespace: str) -> None:
    """Assert that a conflict names the other field manager, and that only `--force` takes the field over."""
    path = f"/apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets/zk-pdb"
    api.patch(f"{path}?fieldManager=somebody", {"spec": {"maxUnavailable": 2}})
    rejected = deploy(cluster, namespace, *SMALL_RESOURCES, "--yes", code=3)
    assert re.search(r'\.spec\.maxUnavailable .* "somebody" using policy/v1', rejected.out), rejected
    assert "--force" in rejected.err
    document = deploy(cluster, namespace, *SMALL_RESOURCES, "--diff", "-o", "json", code=3).json()
    assert document["result"] == "refused"
    (conflict,) = next(o for o in document["objects"] if o["object"].endswith("zk-pdb"))["conflicts"]
    assert conflict == {"manager": '"somebody" using policy/v1', "field": ".spec.maxUnavailable"}
    assert api.get(path)["spec"]["maxUnavailable"] == 2
    forced = deploy(cluster, namespace, *SMALL_RESOURCES, "--yes", "--force")
    assert find_lines_ending_with(forced, "configured") == ["poddisruptionbudget.policy/zk-pdb configured"]
    assert "    .spec.maxUnavailable: 2 -> 1" in forced.out.splitlines()
    assert api.get(path)["spec"]["maxUnavailable"] == 1


def _assert_resize_is_rejected(cluster: ScenarioCluster, namespace: str) -> None:
    rejected = deploy(cluster, namespace, *SMALL_RESOURCES, "--members", "5", "--yes", code=3)
    assert "zk has 3 members, not 5" in rejected.err


def _assert_template_change_rolls_out(cluster: ScenarioCluster, api: RawApiClient, namespace: str) -> None:
    """Assert that a new template is rolled out one member at a time."""
    before = list_pod_uids(api, namespace)
    resources = ("--cpu", "120m", "--memory", "640Mi")
    diff = deploy(cluster, namespace, *resources, "--diff")
    assert "~ statefulset.apps/zk (restarts the members)" in diff.out.splitlines()
    container = '.spec.template.spec.containers[name="kubernetes-zookeeper"]'
    assert f"    {container}.resources.requests.cpu: 100m -> 120m" in diff.out.splitlines()
    document = deploy(cluster, namespace, *resources, "--yes", "--dwell", "2s", "-o", "json").json()
    assert (document["result"], document["rollout"]["replaced"]) == ("done", ["zk-2", "zk-1", "zk-0"])
    after = list_pod_uids(api, namespace)
    assert not set(before.values()) & set(after.values())
    stateful_set = api.get(f"/apis/apps/v1/namespaces/{namespace}/statefulsets/zk")
    assert stateful_set["spec"]["updateStrategy"] == {"type": "RollingUpdate"}, (
        "the manifest's strategy must be restored"
    )
    assert "zktui/partition" not in stateful_set["metadata"].get("annotations", {})


def test_deploy_timeout_reports_why_quorum_is_missing(cluster: ScenarioCluster, namespace: str) -> None:
    """No cluster has volumes for the PVCs of an ensemble with this name."""
    options = ("--name", "zoo", "--members", "1", "--storage-class", "nowhere")
    result = deploy(cluster, namespace, *options, "--timeout", "15s", "--yes", code=3)
    assert "zoo-0: " in result.err
    assert "unbound immediate PersistentVolumeClaims" in result.err
    assert "Timed out" in result.err
    assert "statefulset.apps/zoo created" in find_lines_ending_with(result, "created")


def test_deploy_rejects_missing_namespace(cluster: ScenarioCluster) -> None:
    result = cluster.zktui("deploy", "-n", "nowhere", "--yes")
    assert result.code == 3, result
    assert 'namespaces "nowhere" not found' in result.out + result.err


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--name", "My Zoo"), "name 'My Zoo'"),
        (("--members", "4"), "--members: '4'"),
        (("--size", "10"), "size '10'"),
        (("--heap", "2G"), "heap (2 GiB)"),
    ],
)
def test_deploy_rejects_invalid_options(cluster: ScenarioCluster, options: tuple[str, ...], message: str) -> None:
    """The options are rejected before the dry run."""
    result = deploy(cluster, "nowhere", *options, "--yes", code=2)
    assert message in result.err
    assert result.out == ""


def test_deploy_accepts_original_tutorial_manifest(cluster: ScenarioCluster, api: RawApiClient, namespace: str) -> None:
    """The tutorial's image is not available everywhere, so a real cluster gets only a dry run."""
    objects = [name for name in OBJECTS if not name.startswith("configmap")]
    output = kubectl(cluster, "apply", "-n", namespace, "--dry-run=server", "-f", str(TUTORIAL_MANIFEST)).splitlines()
    assert output == [f"{name} created (server dry run)" for name in objects]
    diff = deploy(cluster, namespace, "--tutorial", "--diff")
    assert [line for line in diff.out.splitlines() if line.startswith("+")] == [f"+ {name}" for name in objects]
    if CLUSTER_KIND != "embedded":
        return
    created = deploy(cluster, namespace, "--tutorial", "--yes")
    assert find_lines_ending_with(created, "created") == [f"{name} created" for name in objects]
    assert f"Deployed {namespace}/zk: 3/3 up" in created.out
    result = cluster.zktui("check", "1", "2", "3", "6", "7", "9", "-n", namespace, "-o", "json")
    (ensemble,) = result.json()["ensembles"]
    assert result.code == 0, [
        (check["code"], check["evidence"]) for check in ensemble["checks"] if check["result"] not in ("pass", "warn")
    ]
    results: dict[str, Any] = {check["code"]: check["result"] for check in ensemble["checks"]}
    # The warnings are exactly the points in which manifests/zookeeper.yaml differs.
    assert {code: result for code, result in results.items() if result != "pass"} == {
        "deploy.management": "warn",
        "discovery.publish-not-ready": "warn",
        "discovery.dns-cache": "warn",
        "process-failure.readiness": "warn",
        "process-failure.startup": "warn",
        "process-failure.question": "warn",
        "process-failure.tree": "warn",
        "process-failure.linger": "warn",
    }
    plan = cluster.zktui("maintain", *NODES, "-n", namespace, "--plan", "-o", "json")
    assert_no_restart_finding(plan, besides={"liveness-loses-reply"})  # The tutorial's probe pipes echo to nc.
    pod_metadata = [item["metadata"] for item in api.get(f"/api/v1/namespaces/{namespace}/pods")["items"]]
    assert [m["name"] for m in sorted(pod_metadata, key=lambda m: m["creationTimestamp"])] == ["zk-0", "zk-1", "zk-2"]
