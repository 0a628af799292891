"""When a response of the API server is lost, zktui reads the outcome and does not send the change again."""

import json
from pathlib import Path

import pytest

from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.fault_proxy import (
    CORDON_REQUEST,
    EVICT_REQUEST,
    LEASE_REQUEST,
    REPLY_LOST,
    REQUEST_LOST,
    RETRY_AFTER,
    THROTTLED,
    FaultProxy,
)
from tests.scenarios.waits import list_replaced_members, wait_for_healthy


@pytest.mark.sample
def test_maintenance_repeats_no_write_after_lost_response(cluster: ScenarioCluster, folder: Path) -> None:
    """The eviction is first throttled, as by API Priority and Fairness. Then it succeeds, but its response is lost."""
    before = wait_for_healthy(cluster)
    victim = next(m for m in before["members"] if m["role"] == "follower")
    rules = [
        (CORDON_REQUEST, REPLY_LOST),
        (EVICT_REQUEST, THROTTLED),
        (EVICT_REQUEST, REPLY_LOST),
        (CORDON_REQUEST, REPLY_LOST),
        (LEASE_REQUEST, REQUEST_LOST),
    ]
    with FaultProxy(cluster.kubeconfig, folder / "proxy", rules) as proxy:
        result = cluster.zktui(
            "maintain", victim["node"], "--yes", "--dwell", "2s", "-o", "jsonl", KUBECONFIG=str(proxy.kubeconfig)
        )

    assert result.code == 0, result
    assert proxy.rules == [], "every fault must have been injected"
    lines = [json.loads(line) for line in result.out.splitlines()]
    assert (lines[-1]["status"], lines[-1]["cordoned"]) == ("done", [])
    assert len(proxy.find_requests(CORDON_REQUEST)) == 2, "one cordon and one uncordon"
    assert len(proxy.find_requests(EVICT_REQUEST)) == 2, "one throttled and one accepted eviction"
    eviction_times = [line["time"] for line in lines if line["kind"] == "evict"]
    assert eviction_times[1] - eviction_times[0] >= RETRY_AFTER, "the retry must honor Retry-After"
    throttled, lost = (line for line in lines if line["kind"] == "reply" and line.get("pod"))
    assert (throttled["data"]["outcome"], lost["data"]["outcome"]) == ("throttled", "unknown")
    assert "429" in throttled["text"] and "try again later" in throttled["text"], "the server's reply must be quoted"
    assert "own-cordon-confirmed" in [line["data"]["code"] for line in lines if line["kind"] == "note"]
    assert list_replaced_members(before, wait_for_healthy(cluster)) == [victim["pod"]]
