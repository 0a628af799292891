"""The tutorial's chapter on managing the process: resources, rolling updates, their history, and pausing them."""

import json
import re
import signal
import subprocess
import sys
from collections.abc import Generator
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CommandResult, ScenarioCluster, wait_for
from tests.scenarios.small_ensembles import ACCEPT_DEGRADED, accept_no_return
from tests.scenarios.waits import (
    STATEFUL_SET_PATH,
    get_pod,
    index_members,
    is_rollout_settled,
    kubectl,
    list_members_by_age,
    wait_for_healthy,
)

CPU_FIELD = '.spec.containers[name="kubernetes-zookeeper"].resources.requests.cpu'


@pytest.fixture
def restored_stateful_set(cluster: ScenarioCluster, api: RawApiClient) -> Generator[None]:
    """Restore the template, update strategy and replica count after the test, even if it fails midway.

    The restart annotation remains, because removing it would replace every member again.
    """
    before = api.get(STATEFUL_SET_PATH)["spec"]
    yield
    stateful_set = api.get(STATEFUL_SET_PATH)
    keys = [key for key in ("updateStrategy", "replicas") if stateful_set["spec"][key] != before[key]]
    keys += ["template"] * (
        _without_restart_annotation(stateful_set["spec"]["template"]) != _without_restart_annotation(before["template"])
    )
    operations: list[dict[str, Any]] = [{"op": "replace", "path": f"/spec/{k}", "value": before[k]} for k in keys]
    if "zktui/partition" in stateful_set["metadata"].get("annotations", {}):
        operations.append({"op": "remove", "path": "/metadata/annotations/zktui~1partition"})
    if operations:
        api.patch(STATEFUL_SET_PATH, operations, "json")
        wait_for("the rollback to finish", lambda: is_rollout_settled(api))
    wait_for_healthy(cluster)


def _without_restart_annotation(template: Any) -> Any:
    annotations: dict[str, str] = template["metadata"].get("annotations") or {}
    remaining = {key: value for key, value in annotations.items() if key != "kubectl.kubernetes.io/restartedAt"}
    return {**template, "metadata": {**template["metadata"], "annotations": remaining}}


def run_rollout(cluster: ScenarioCluster, verb: str, *options: str, code: int = 0) -> CommandResult:
    result = cluster.zktui("rollout", verb, "zk", *options)
    assert result.code == code, result
    return result


def get_cpu_request(api: RawApiClient, name: str) -> str:
    return get_pod(api, name)["spec"]["containers"][0]["resources"]["requests"]["cpu"]


def get_partition(api: RawApiClient) -> int:
    rolling: dict[str, int] = api.get(STATEFUL_SET_PATH)["spec"]["updateStrategy"].get("rollingUpdate") or {}
    return rolling.get("partition", 0)


@pytest.mark.usefixtures("restored_stateful_set")
def test_set_resources_rolls_out_and_pause_holds_next_update(cluster: ScenarioCluster, api: RawApiClient) -> None:
    """Lower the CPU request member by member. Then pause, revert the template, and resume."""
    before = wait_for_healthy(cluster)
    strategy = api.get(STATEFUL_SET_PATH)["spec"]["updateStrategy"]
    numbers = [r["revision"] for r in run_rollout(cluster, "history", "-o", "json").json()["revisions"]]
    result = cluster.zktui("set-resources", "zk", "--requests", "cpu=300m", "--yes", "--verbose", "--dwell", "2s")
    assert result.code == 0, result
    assert "requests.cpu: 500m -> 300m" in result.out
    assert "2/3 up" in result.out, "the progress must show the quorum"
    assert "Updated 3 members" in result.out
    updated = wait_for_healthy(cluster)
    assert list_members_by_age(api, before) == ["zk-2", "zk-1", "zk-0"]
    assert get_cpu_request(api, "zk-0") == "300m"
    assert api.get(STATEFUL_SET_PATH)["spec"]["updateStrategy"] == strategy

    revisions = run_rollout(cluster, "history", "-o", "json").json()["revisions"]
    # The oldest revisions are deleted beyond revisionHistoryLimit.
    assert [r["revision"] for r in revisions][-2:] == [numbers[-1], numbers[-1] + 1]
    assert revisions[-1]["changes"] == [{"path": CPU_FIELD, "before": "500m", "after": "300m"}]
    assert revisions[-1]["members"] == ["zk-0", "zk-1", "zk-2"]
    assert f"{CPU_FIELD}: 500m -> 300m" in run_rollout(cluster, "history").out
    assert "cpu: 300m" in run_rollout(cluster, "history", "--revision", str(numbers[-1] + 1)).out
    assert "complete: 3/3" in run_rollout(cluster, "status").out
    generation = api.get(STATEFUL_SET_PATH)["metadata"]["generation"]
    no_op = cluster.zktui("set-resources", "zk", "--requests", "cpu=0.3", "--yes")
    assert (no_op.code, "Nothing to do" in no_op.out) == (0, True)
    assert api.get(STATEFUL_SET_PATH)["metadata"]["generation"] == generation

    assert run_rollout(cluster, "pause", "-o", "json").json()["partition"] == 3
    assert get_partition(api) == 3
    _assert_pause_holds_update(cluster, api)
    assert {name: m["uid"] for name, m in index_members(wait_for_healthy(cluster)).items()} == {
        name: m["uid"] for name, m in index_members(updated).items()
    }
    resumed = run_rollout(cluster, "resume", "--yes", "--dwell", "1s", "-o", "json").json()
    assert (resumed["status"], resumed["replaced"], resumed["left"]) == ("done", ["zk-2", "zk-1", "zk-0"], [])
    assert resumed["elections"] >= 1
    assert list_members_by_age(api, updated) == ["zk-2", "zk-1", "zk-0"]
    assert (api.get(STATEFUL_SET_PATH)["spec"]["updateStrategy"], get_cpu_request(api, "zk-1")) == (strategy, "500m")
    assert "Nothing to do" in run_rollout(cluster, "resume", "--yes").out


def _assert_pause_holds_update(cluster: ScenarioCluster, api: RawApiClient) -> None:
    """Assert that someone else's template change replaces no member, is reported, and blocks other changes."""
    requests = "/spec/template/spec/containers/0/resources/requests/cpu"
    api.patch(STATEFUL_SET_PATH, [{"op": "replace", "path": requests, "value": "500m"}], "json")
    wait_for("a new revision", lambda: _has_observed_update(api))
    status = run_rollout(cluster, "status", "--watch=false", "-o", "json", code=3).json()
    assert (status["partition"], status["complete"]) == (3, False)
    assert [m["updated"] for m in status["members"]] == [False] * 3
    checks = cluster.zktui("check", "process", "-o", "json").json()["ensembles"][0]["checks"]
    assert next(c for c in checks if c["code"] == "process.update")["result"] == "warn"
    rejected = cluster.zktui("set-resources", "zk", "--requests", "cpu=400m", "--yes")
    assert rejected.code == 3, rejected
    assert "partition 3" in rejected.err


def _has_observed_update(api: RawApiClient) -> bool:
    stateful_set = api.get(STATEFUL_SET_PATH)
    observed = stateful_set["status"]["observedGeneration"] == stateful_set["metadata"]["generation"]
    return observed and stateful_set["status"]["updateRevision"] != stateful_set["status"]["currentRevision"]


@pytest.mark.usefixtures("restored_stateful_set")
@pytest.mark.e2e_smoke
def test_interrupted_rollout_stays_paused_until_resumed(cluster: ScenarioCluster, api: RawApiClient) -> None:
    """After Ctrl-C, the partition protects the remaining members until the rollout is resumed."""
    before = index_members(wait_for_healthy(cluster))
    command = [sys.executable, "-m", "zktui", "rollout", "restart", "zk", "--yes", "--dwell", "1s"]
    with subprocess.Popen(
        command, env=dict(cluster.build_env()), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True
    ) as process:
        wait_for("the rollout to reach zk-2", lambda: get_partition(api) == 2)
        process.send_signal(signal.SIGINT)
        out, _ = process.communicate(timeout=CLUSTER_DEADLINE)
    assert process.returncode == 130, out
    assert "Rollout stopped" in out
    assert "$ zktui rollout resume zk" in out
    assert get_partition(api) == 2
    paused = index_members(wait_for_healthy(cluster))
    assert {name: paused[name]["uid"] for name in ("zk-0", "zk-1")} == {n: before[n]["uid"] for n in ("zk-0", "zk-1")}
    resumed = run_rollout(cluster, "resume", "--yes", "--dwell", "1s", "-o", "json").json()
    assert (resumed["status"], resumed["replaced"], get_partition(api)) == ("done", ["zk-1", "zk-0"], 0)


@pytest.mark.usefixtures("restored_stateful_set")
@pytest.mark.sample
def test_on_delete_rollout_replaces_leader_last(cluster: ScenarioCluster, api: RawApiClient) -> None:
    before = wait_for_healthy(cluster)
    leader = cluster.find_member("leader")["pod"]
    api.patch(STATEFUL_SET_PATH, {"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": None}}})
    result = run_rollout(cluster, "restart", "--yes", "--dwell", "1s")
    assert f"leader last: {', '.join(_order_leader_last(leader))}." in result.out
    assert list_members_by_age(api, before) == _order_leader_last(leader)
    assert "Updated 3 members" in result.out


def _order_leader_last(leader: str) -> list[str]:
    return [*(name for name in ("zk-2", "zk-1", "zk-0") if name != leader), leader]


@pytest.mark.usefixtures("restored_stateful_set")
def test_rollout_is_rejected_while_ensemble_is_degraded(cluster: ScenarioCluster, api: RawApiClient) -> None:
    before = index_members(wait_for_healthy(cluster))
    api.patch(STATEFUL_SET_PATH, {"spec": {"replicas": 2}})
    api.wait_for_deletion("/api/v1/namespaces/default/pods/zk-2")
    _assert_checks_report_missing_voter(cluster)
    revision = api.get(STATEFUL_SET_PATH)["status"]["updateRevision"]
    for arguments in (("set-resources", "zk", "--requests", "cpu=300m"), ("rollout", "restart", "zk")):
        rejected = cluster.zktui(*arguments, "--yes")
        assert rejected.code == 3, rejected
        assert "2/3 up" in rejected.err
        assert "--acknowledge degraded" in rejected.err
        mistyped = cluster.zktui(*arguments, "--yes", "--acknowledge", "degrade")
        assert mistyped.code == 3, mistyped
    assert api.get(STATEFUL_SET_PATH)["status"]["updateRevision"] == revision
    current = index_members(cluster.read_ensemble())
    assert {name: current[name]["uid"] for name in ("zk-0", "zk-1")} == {n: before[n]["uid"] for n in ("zk-0", "zk-1")}


def _assert_checks_report_missing_voter(cluster: ScenarioCluster) -> None:
    """Assert that each chapter fails for the missing voter, although both remaining pods are healthy."""
    result = cluster.zktui("check", "deploy", "discovery", "node-failure", "-o", "json")
    assert result.code == 1, result
    (ensemble,) = result.json()["ensembles"]
    evidence = {c["code"]: [(e["result"], e["message"]) for e in c["evidence"]] for c in ensemble["checks"]}
    assert any(result == "fail" and "voter 3 (zk-2)" in message for result, message in evidence["deploy.members"])
    server_lines = [(result, re.findall(r"zk-\d", message)) for result, message in evidence["discovery.server-lines"]]
    assert server_lines == [("fail", ["zk-2"])] * 2
    assert {result for result, _ in evidence["nodes.single-node"]} == {"fail"}
    assert re.search(r"1/3 up.* zk-2", evidence["nodes.single-node"][0][1])


@pytest.mark.real
@pytest.mark.usefixtures("restored_stateful_set")
def test_unschedulable_member_stops_rollout_until_undo(cluster: ScenarioCluster, api: RawApiClient) -> None:
    """The update stops at the member that cannot be scheduled, and the other two keep serving until the undo."""
    before = index_members(wait_for_healthy(cluster))
    arguments = ("set-resources", "zk", "--requests", "cpu=900", "--yes", "--timeout", "20s", "-o", "json")
    refused = cluster.zktui(*arguments)
    assert refused.code == 3, refused
    assert sorted(refused.json()["unacknowledged"]) == [f"no-return:default/{name}" for name in sorted(before)]

    result = cluster.zktui(*arguments, *accept_no_return("default"))
    assert result.code == 3, result
    document = result.json()
    assert (document["status"], document["replaced"]) == ("blocked", [])
    assert document["left"] == ["zk-0", "zk-1"]
    ensemble = cluster.read_ensemble()
    assert ensemble["quorum"]["serving"] == 2
    current = index_members(ensemble)
    assert {name: current[name]["uid"] for name in ("zk-0", "zk-1")} == {n: before[n]["uid"] for n in ("zk-0", "zk-1")}
    rejected = run_rollout(cluster, "undo", "--yes", code=3)
    assert "--acknowledge degraded" in rejected.err
    undone = run_rollout(cluster, "undo", "--yes", *ACCEPT_DEGRADED, "--dwell", "1s", "-o", "json").json()
    assert (undone["status"], undone["replaced"]) == ("done", ["zk-2"])
    wait_for_healthy(cluster)


def test_invalid_changes_are_rejected_before_any_write(cluster: ScenarioCluster, api: RawApiClient) -> None:
    wait_for_healthy(cluster)
    generation = api.get(STATEFUL_SET_PATH)["metadata"]["generation"]
    too_small = cluster.zktui("set-resources", "zk", "--requests", "memory=256Mi", "--limits", "memory=512Mi", "--yes")
    assert too_small.code == 3, too_small
    assert re.search(r"heap \(512 MiB\).* limit \(512Mi\)", too_small.err), too_small
    assert cluster.zktui("set-resources", "zk", "--requests", "cpu=none", "--yes").code == 2
    assert cluster.zktui("rollout", "undo", "zk", "--to-revision", "999", "--yes").code == 3
    read_only = cluster.zktui("--read-only", "rollout", "restart", "zk", "--yes")
    assert (read_only.code, "read-only" in read_only.err) == (3, True)
    assert cluster.zktui("--read-only", "rollout", "history", "zk").code == 0
    assert api.get(STATEFUL_SET_PATH)["metadata"]["generation"] == generation


def test_rollout_status_agrees_with_kubectl(cluster: ScenarioCluster) -> None:
    wait_for_healthy(cluster)
    assert "complete" in kubectl(cluster, "rollout", "status", "statefulset", "zk", "--timeout=30s")
    document = json.loads(run_rollout(cluster, "status", "-o", "json").out)
    assert (document["complete"], document["leader"] in index_members(wait_for_healthy(cluster))) == (True, True)
