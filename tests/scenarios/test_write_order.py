"""Each write to the API server follows a recorded intent and fresh reads, and copes with concurrent changes."""

import json
import re
import signal
import uuid
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.fault_proxy import CORDON_REQUEST, EVICT_REQUEST, LEASE_REQUEST, THROTTLED, FaultProxy
from tests.scenarios.runs import find_newest_run, read_journal, start_maintenance
from tests.scenarios.sleeper_pods import make_sleeper_spec
from tests.scenarios.waits import LEASE_PATH, PODS_PATH, read_nodes, wait_for_healthy

WRITE_REQUESTS = f"{CORDON_REQUEST}|{EVICT_REQUEST}|{LEASE_REQUEST}"
REQUIRED_READS = (r"^GET /api/v1/namespaces/default/pods\?", r"^GET /apis/policy/v1/.*/poddisruptionbudgets")
"""The reads that decide an eviction, besides the queries to the members."""


@dataclass(frozen=True)
class ObservedChange:
    """One change as it reached the proxy, with the intent that the Lease and the journal had recorded by then."""

    line: str
    body: Any
    reads: list[str]
    """The requests since the previous change or Lease renewal."""
    lease_intent: list[str]
    journal_kinds: list[str]


def test_each_change_follows_recorded_intent_and_fresh_reads(
    cluster: ScenarioCluster, api: RawApiClient, folder: Path
) -> None:
    """The proxy throttles the first eviction, so that the retry after a 429 is checked too."""
    before = wait_for_healthy(cluster)
    victim = next(member for member in before["members"] if member["role"] == "follower")
    changes: list[ObservedChange] = []

    def record_change(line: str, body: bytes) -> None:
        if not re.search(f"{CORDON_REQUEST}|{EVICT_REQUEST}", line):
            return
        state = json.loads(api.get(LEASE_PATH)["metadata"]["annotations"]["zktui/state"])
        kinds = [
            e["kind"]
            for e in read_journal(cluster.folder, state["run"])
            if e["kind"] in ("cordon", "evict", "uncordon")
        ]
        last = max((n for n, request in enumerate(proxy.requests) if re.search(WRITE_REQUESTS, request)), default=0)
        # Count the query and not its connection, which is opened in advance when dialing is slow.
        reads = [
            *proxy.requests[last:],
            *(f"srvr {tunnel_request}" for at, tunnel_request in proxy.srvr_queries if at > last),
        ]
        changes.append(ObservedChange(line, json.loads(body), reads, state.get("doing", []), kinds[-1:]))

    with FaultProxy(
        cluster.kubeconfig, folder / "proxy", [(EVICT_REQUEST, THROTTLED)], on_request=record_change
    ) as proxy:
        result = cluster.zktui(
            "maintain", victim["node"], "--yes", "--dwell", "2s", "-o", "jsonl", KUBECONFIG=str(proxy.kubeconfig)
        )

    assert result.code == 0, result
    node, uid = victim["node"], victim["uid"]
    expected = [["cordon", node], ["evict", uid], ["evict", uid], ["uncordon", node]]
    assert [change.lease_intent for change in changes] == expected, "the Lease must record each intent first"
    assert [change.journal_kinds for change in changes] == [intent[:1] for intent in expected], (
        "the journal must record each intent first"
    )
    for change in changes[1:3]:
        assert change.body["deleteOptions"]["preconditions"]["uid"] == uid
        patterns = (*REQUIRED_READS, *(rf"^srvr GET .*/pods/{m['pod']}/portforward" for m in before["members"]))
        for pattern in patterns:
            assert any(re.search(pattern, line) for line in change.reads), f"{pattern} was not read: {change.reads}"
    wait_for_healthy(cluster)


@contextmanager
def run_sleeper_pod(api: RawApiClient, node: str, grace: int) -> Generator[tuple[str, str]]:
    """Run a pod without an owner on this node during the block, and yield its name and path."""
    name = f"alone-{uuid.uuid4().hex[:6]}"
    path = f"{PODS_PATH}/{name}"
    spec = {**make_sleeper_spec(grace=grace), "nodeName": node}
    api.create(PODS_PATH, {"metadata": {"name": name}, "spec": spec})
    try:
        wait_for(f"{name} to run", lambda: api.get(path)["status"].get("phase") == "Running")
        yield name, path
    finally:
        api.delete(path, 0)
        api.wait_for_deletion(path)


def find_empty_node(cluster: ScenarioCluster) -> str:
    used = {member["node"] for member in wait_for_healthy(cluster)["members"]}
    return next(name for name in sorted(read_nodes(cluster)) if name not in used)


@pytest.mark.real
def test_eviction_404_counts_as_deleted(cluster: ScenarioCluster, api: RawApiClient, folder: Path) -> None:
    node = find_empty_node(cluster)
    with run_sleeper_pod(api, node, 1) as (name, path):

        def delete_before_eviction(line: str, _: bytes) -> None:
            if re.search(EVICT_REQUEST, line):
                api.delete(path, 0)
                api.wait_for_deletion(path)

        drain = ("maintain", node, "--yes", "--force", "--delete-emptydir-data", "-o", "jsonl")
        with FaultProxy(cluster.kubeconfig, folder / "proxy", on_request=delete_before_eviction) as proxy:
            result = cluster.zktui(*drain, KUBECONFIG=str(proxy.kubeconfig))
    assert result.code == 0, result
    lines = result.json_lines()
    pod_lines = [line for line in lines if line.get("pod") == name]
    outcomes = [(line["kind"], line["data"]) for line in pod_lines if line["kind"] in ("reply", "gone")]
    assert outcomes == [("reply", {"outcome": "gone"}), ("gone", {"evicted": True})], result
    assert len(proxy.find_requests(EVICT_REQUEST)) == 1
    assert (lines[-1]["status"], lines[-1]["cordoned"]) == ("done", [])
    wait_for_healthy(cluster)


@pytest.mark.real
def test_foreign_uncordon_during_drain_pauses_run(cluster: ScenarioCluster, api: RawApiClient) -> None:
    """The node is uncordoned while a pod terminates. The run changes nothing more, and its abort undoes nothing."""
    node, previous_run = find_empty_node(cluster), find_newest_run(cluster.folder)

    def list_pauses() -> list[Any]:
        run_id = find_newest_run(cluster.folder)
        lines = read_journal(cluster.folder, run_id) if run_id != previous_run else []
        return [line for line in lines if line["kind"] == "pause"]

    with (
        run_sleeper_pod(api, node, 60) as (_, path),
        start_maintenance(cluster, node, "--force", "--delete-emptydir-data") as process,
    ):
        wait_for("the pod to start terminating", lambda: "deletionTimestamp" in api.get(path)["metadata"])
        api.patch(f"/api/v1/nodes/{node}", {"spec": {"unschedulable": None}})
        (pause,) = wait_for("the run to pause", list_pauses)
        assert pause["data"]["code"] == "foreign-uncordon"
        assert node in pause["text"]
        process.send_signal(signal.SIGINT)
        assert process.wait(CLUSTER_DEADLINE) == 130
    lines = read_journal(cluster.folder, find_newest_run(cluster.folder))
    assert [line["kind"] for line in lines if line["kind"] in ("cordon", "uncordon")] == ["cordon"]
    assert f"kubectl uncordon {node}" not in "\n".join(line["text"] for line in lines)
    wait_for_healthy(cluster)
