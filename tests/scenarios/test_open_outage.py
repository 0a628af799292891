"""An outage that outlasts the run is reported up to the last poll, and marked as open."""

import time

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.runs import find_holding_run, read_journal, start_maintenance
from tests.scenarios.waits import STATEFUL_SET_PATH, read_nodes, restore_cluster, wait_for_healthy

OUTAGE_SECONDS = 12.0
"""Seconds for which the run watches the outage before it is aborted."""


def test_outage_in_progress_at_abort_is_reported_as_open(cluster: ScenarioCluster, api: RawApiClient) -> None:
    (empty_node,) = read_nodes(cluster).keys() - {member["node"] for member in wait_for_healthy(cluster)["members"]}
    try:
        with start_maintenance(cluster, empty_node, "--hold", "10m") as process:
            run_id = wait_for("the hold", lambda: find_holding_run(api))
            api.patch(STATEFUL_SET_PATH, {"spec": {"replicas": 1}})

            def has_lost_quorum() -> bool:
                states = [event["data"] for event in read_journal(cluster.folder, run_id) if event["kind"] == "quorum"]
                return states[-1]["health"] == "no quorum" and not states[-1]["enough"] and not states[-1]["late"]

            def has_polled_since(timestamp: float) -> bool:
                return any(e["kind"] == "poll" and e["time"] > timestamp for e in read_journal(cluster.folder, run_id))

            wait_for("the run to see the outage", has_lost_quorum)
            until = time.time() + OUTAGE_SECONDS
            wait_for("a poll at the end of the outage period", lambda: has_polled_since(until))
            process.terminate()
            process.wait(CLUSTER_DEADLINE)
        report = cluster.zktui("runs", "last", "-o", "json").json()
        assert report["belowMajority"]["atLeast"] >= OUTAGE_SECONDS / 2
        assert report["belowMajority"]["atMost"] is None
        assert [outage["over"] for outage in report["outages"] if outage["what"] == "below majority"][-1] is False
        markdown = cluster.zktui("runs", "last").out
        assert "at least" in markdown and "ongoing" in markdown, markdown
    finally:
        api.patch(STATEFUL_SET_PATH, {"spec": {"replicas": 3}})
        restore_cluster(cluster)
    wait_for_healthy(cluster)
