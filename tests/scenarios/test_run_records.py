"""Compare a run's report and Events with what kubectl, the members and an independent monitor observe."""

import json
import time
import uuid
from pathlib import Path
from typing import Any

from tests.deadline import DEADLINE
from tests.e2e.drain_methods import DrainHarness
from tests.e2e.measure import monitor_ensemble
from tests.e2e.quorum_stats import QuorumStats
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.runs import start_probe
from tests.scenarios.waits import (
    LEASE_PATH,
    PDB_PATH,
    get_pod,
    index_members,
    kubectl,
    read_nodes,
    require_kubectl,
    wait_for_healthy,
    wait_for_serving,
)
from tests.scenarios.znode_client import ZnodeTestClient

TOLERANCE_SECONDS = 0.4
"""The difference allowed on a busy machine between two observers that poll ten times or twice a second."""
RECONNECT_SECONDS = 10.0
"""The time in which a client finds a serving member: a second for each of three to fail, and as much for pauses."""


def test_maintenance_report_matches_independent_observations(
    cluster: ScenarioCluster, api: RawApiClient, znodes: ZnodeTestClient, folder: Path
) -> None:
    require_kubectl()
    before = wait_for_healthy(cluster)
    leader = next(m for m in before["members"] if m["role"] == "leader")
    other = next(m for m in before["members"] if m["role"] == "follower")
    note = f"disk {uuid.uuid4().hex[:8]}"
    names = [leader["node"], other["node"]]
    with monitor_ensemble(DrainHarness(cluster), folder / "client.log") as monitoring:
        flags = ("--yes", "--dwell", "2s", "--probe-writes", "--note", note)
        result = cluster.zktui("maintain", *names, *flags)
    assert result.code == 0, result
    after = wait_for_healthy(cluster)
    report = cluster.zktui("runs", "last", "-o", "json").json()

    assert (report["status"], report["cordoned"], report["notes"]) == ("done", [], [note])
    assert report["plan"]["nodes"] == [other["node"], leader["node"]]
    assert f"({report['run']})" in report["who"]
    moved = {move["pod"]: move for move in report["moves"] if move["member"]}
    assert set(moved) == {leader["pod"], other["pod"]}
    assert_matches_api(cluster, api, report, moved, index_members(before))
    assert monitoring.stats is not None
    assert_matches_members(report, after, monitoring.stats)
    assert_probe_results(report, {m["pod"] for m in before["members"]}, monitoring.stats)
    wait_for("the probe's znodes to be deleted", lambda: not list_probe_znodes(znodes, after["members"][0]))
    assert_report_files(cluster, report)
    assert_kubernetes_events(cluster, report, moved)


def assert_matches_api(cluster: ScenarioCluster, api: RawApiClient, report: Any, moved: Any, before: Any) -> None:
    """Assert that the moves, the cordons, the Lease and the PDB status agree with the API server."""
    for name, move in moved.items():
        pod = get_pod(api, name)
        assert (move["uid"], move["from"]) == (before[name]["uid"], before[name]["node"])
        assert pod["metadata"]["uid"] != move["uid"]
        assert move["to"] == pod["spec"]["nodeName"]
        assert move["replies"] == [f"Eviction of {name} accepted"]
        assert move["evicted"] < move["gone"] < move["verified"]
    assert not [node for node in read_nodes(cluster).values() if node["unschedulable"]]
    assert api.get(LEASE_PATH)["spec"].get("holderIdentity", "") == ""
    status, last = api.get(PDB_PATH)["status"], report["budget"][-1]
    keys = ("disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods")
    assert {key: last[key] for key in keys} == {key: status[key] for key in keys}
    assert {point["disruptionsAllowed"] for point in report["budget"]} == {0, 1}


def assert_matches_members(report: Any, after: Any, stats: QuorumStats) -> None:
    """Assert that the leader and the outage times agree with the monitor, which polls members ten times a second."""
    assert report["electionsSeen"] == stats.elections == len(report["elections"])
    assert report["elections"][-1]["leader"] == next(m["pod"] for m in after["members"] if m["role"] == "leader")
    assert report["elections"][-1]["epoch"] == after["quorum"]["epoch"]
    measured = {"belowMajority": stats.below_majority, "withoutLeader": stats.without_leader}
    for key, seconds in measured.items():
        span = report[key]
        assert span["atLeast"] - TOLERANCE_SECONDS <= seconds <= span["atMost"] + TOLERANCE_SECONDS, (span, seconds)
    assert not any(stats.writes.lost.values()), stats.writes


def assert_probe_results(report: Any, members: set[str], stats: QuorumStats) -> None:
    sessions = report["probe"]["sessions"]
    assert {session["session"] for session in sessions} == members
    for session in sessions:
        assert session["writes"] > 5
        assert (session["lostWrites"], session["expired"]) == (0, 0)
        assert session["failures"] >= 1, "an election interrupts every session"
    assert 0.0 < report["probe"]["longestGap"] < stats.without_leader + RECONNECT_SECONDS


def assert_report_files(cluster: ScenarioCluster, report: Any) -> None:
    """Assert that the report is saved beside the journal, and matches the printed one."""
    runs = Path(cluster.build_env()["XDG_STATE_HOME"]) / "zktui" / "runs"
    text = (runs / f"{report['run']}.md").read_text()
    assert text == cluster.zktui("runs", report["run"], "--verbose").out
    assert report["notes"][0] in text and "Left cordoned: none" in text
    lines = [json.loads(line) for line in (runs / f"{report['run']}.report.jsonl").read_text().splitlines()]
    assert (lines[0]["run"], lines[0]["membersMoved"]) == (report["run"], 2)
    newest = cluster.zktui("runs", "-o", "json").json()["runs"][0]
    assert (newest["run"], newest["status"], newest["nodes"]) == (report["run"], "done", report["plan"]["nodes"])
    assert report["run"] in cluster.zktui("runs").out


def assert_kubernetes_events(cluster: ScenarioCluster, report: Any, moved: Any) -> None:
    """Assert that `kubectl describe` shows the run's Events on the nodes and on the StatefulSet."""
    for name in report["plan"]["nodes"]:
        text = kubectl(cluster, "describe", "node", name)
        lines = [line for line in text.splitlines() if report["run"] in line]
        # Sort by name: kubectl orders Events by the second, and verification and uncordon can fall in the same one.
        assert sorted(word for line in lines for word in line.split() if word.startswith("Zktui")) == [
            "ZktuiCordoned",
            "ZktuiDrained",
            "ZktuiUncordoned",
            "ZktuiVerified",
        ], text
        (drained,) = [line for line in lines if "ZktuiDrained" in line]
        assert [pod for pod, move in moved.items() if move["from"] == name and pod in drained]
    text = kubectl(cluster, "describe", "statefulset", "zk")
    verified = [line for line in text.splitlines() if "ZktuiVerified" in line and report["run"] in line]
    assert len(verified) == 2, text
    for name, move in moved.items():
        assert [line for line in verified if f"{name} on {move['to']}" in line]


def test_probe_reports_gap_but_no_lost_writes_during_election(
    cluster: ScenarioCluster, api: RawApiClient, znodes: ZnodeTestClient, folder: Path
) -> None:
    require_kubectl()
    before = wait_for_healthy(cluster)
    leader = next(m for m in before["members"] if m["role"] == "leader")
    member = next(m for m in before["members"] if m["role"] == "follower")
    with (
        monitor_ensemble(DrainHarness(cluster), folder / "client.log") as monitoring,
        start_probe(cluster, "--writes") as process,
    ):
        wait_for("writes in all sessions", lambda: len(read_write_counters(znodes, member, 3)) == 3)
        api.delete(f"/api/v1/namespaces/default/pods/{leader['pod']}")
        after = wait_for_serving(cluster)
        numbers = read_write_counters(znodes, index_members(after)[member["pod"]])
        targets = {name: number + 3 for name, number in numbers.items()}

        def has_progressed() -> bool:
            current = read_write_counters(znodes, index_members(after)[member["pod"]])
            return all(current.get(name, 0) >= number for name, number in targets.items())

        wait_for("more writes in all sessions", has_progressed)
        process.terminate()
        out, err = process.communicate(timeout=DEADLINE)
    assert monitoring.stats is not None
    assert process.returncode == 3, err
    *lines, result = [json.loads(line) for line in out.splitlines()]
    sessions = {s["session"]: s for s in result["sessions"]}
    assert set(sessions) == {m["pod"] for m in before["members"]}
    gaps = [line for line in lines if line["kind"] == "gap"]
    for name, session in sessions.items():
        assert session["failures"] >= 1, "an election interrupts every session"
        assert (session["expired"], session["lostWrites"], session["refused"]) == (0, 0, "")
        assert session["through"] in {m["pod"] for m in after["members"]}
        assert session["writes"] > 4
        assert 0.2 < session["longestGap"] < monitoring.stats.without_leader + RECONNECT_SECONDS
        session_gaps = [gap["seconds"] for gap in gaps if gap["session"] == name]
        assert session["longestGap"] <= 0.3 or max(session_gaps) == session["longestGap"]
    assert [gap for gap in gaps if gap["lost"] == leader["pod"]], "a gap must name the lost member"
    assert result["longestGap"] == max(s["longestGap"] for s in sessions.values())
    wait_for(
        "the probe's znodes to be deleted", lambda: not list_probe_znodes(znodes, index_members(after)[member["pod"]])
    )
    wait_for_healthy(cluster)


def read_write_counters(znodes: ZnodeTestClient, member: dict[str, Any], minimum: int = 0) -> dict[str, int]:
    """Map each session's znode name to the number of its latest write, omitting numbers below `minimum`."""
    numbers = {name: int(znodes.get(member, f"/{name}")) for name in list_probe_znodes(znodes, member)}
    return {name: number for name, number in numbers.items() if number >= minimum}


def list_probe_znodes(znodes: ZnodeTestClient, member: dict[str, Any]) -> list[str]:
    return [name for name in znodes.list_children(member, "/") if name.startswith("zktui-probe-")]


def test_probe_adds_nothing_to_member_logs(cluster: ScenarioCluster) -> None:
    ensemble = wait_for_healthy(cluster)
    with start_probe(cluster, "--output", "text") as process:
        assert process.stdout is not None
        assert "3 sessions" in process.stdout.readline()
        wait_seconds(1.0)  # let the sessions connect
        logged = {m["pod"]: len(read_log_without_probes(cluster, m["pod"])) for m in ensemble["members"]}
        wait_seconds(5.0)
        new_lines = {
            name: drop_expired_sessions(read_log_without_probes(cluster, name)[count:])
            for name, count in logged.items()
        }
        assert not any(new_lines.values()), f"the probe's reads were logged: {new_lines}"
        process.terminate()
        out, err = process.communicate(timeout=DEADLINE)
    assert process.returncode == 0, err
    rows = [line.split() for line in out.splitlines()[-3:]]
    assert {(row[0], row[1], row[3]) for row in rows} == {(m["pod"], m["pod"], "0") for m in ensemble["members"]}
    assert all(int(row[2]) > 30 for row in rows)


def wait_seconds(seconds: float) -> None:
    """Wait for a fixed period. The period itself is the subject of the test."""
    started_at = time.monotonic()
    wait_for(f"{seconds:g} s", lambda: time.monotonic() - started_at >= seconds)


def read_log_without_probes(cluster: ScenarioCluster, name: str) -> list[str]:
    """Return a member's log lines, except those about the four-letter words of the kubelet's probes."""
    log = kubectl(cluster, "logs", name)
    return [line for line in log.splitlines() if "command from" not in line]


def drop_expired_sessions(lines: list[str]) -> list[str]:
    """Remove the lines about expiring sessions.

    Those sessions belong to earlier clients. The probe's own counters show that none of its sessions expires.
    """
    expired = [
        line.rpartition("Expiring session ")[2].partition(",")[0] for line in lines if "Expiring session" in line
    ]
    return [line for line in lines if not any(session in line for session in expired)]
