"""An outage that outlasts the run is reported up to the last poll, and marked as open."""

from __future__ import annotations

import time

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.api import Api
from tests.scenarios.cluster import Stage, eventually
from tests.scenarios.test_resume import held, journal, maintaining
from tests.scenarios.waits import nodes, restore, whole

STATEFULSET = "/apis/apps/v1/namespaces/default/statefulsets/zk"
OUTAGE = 12.0
"""Seconds for which the run watches the outage before it is aborted."""


def test_an_outage_at_abort(stage: Stage, api: Api) -> None:
    (empty_node,) = nodes(stage).keys() - {member["node"] for member in whole(stage)["members"]}
    try:
        with maintaining(stage, empty_node, "--hold", "10m") as process:
            run_id = eventually("the hold", lambda: held(api))
            api.patch(STATEFULSET, {"spec": {"replicas": 1}})

            def has_lost_quorum() -> bool:
                states = [event["data"] for event in journal(stage.folder, run_id) if event["kind"] == "quorum"]
                return states[-1]["health"] == "no quorum" and not states[-1]["enough"] and not states[-1]["late"]

            def has_polled_since(wall: float) -> bool:
                return any(e["kind"] == "poll" and e["time"] > wall for e in journal(stage.folder, run_id))

            eventually("the run to see the outage", has_lost_quorum)
            until = time.time() + OUTAGE
            eventually("the outage to last", lambda: has_polled_since(until))
            process.terminate()
            process.wait(CLUSTER_DEADLINE)
        report = stage.zktui("runs", "last", "-o", "json").json()
        assert report["belowMajority"]["atLeast"] >= OUTAGE / 2
        assert report["belowMajority"]["atMost"] is None
        assert [outage["over"] for outage in report["outages"] if outage["what"] == "below majority"][-1] is False
        markdown = stage.zktui("runs", "last").out
        assert "s at least, not over when the journal ended" in markdown
    finally:
        api.patch(STATEFULSET, {"spec": {"replicas": 3}})
        restore(stage)
    whole(stage)
