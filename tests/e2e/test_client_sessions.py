"""The report's count of expired sessions, compared with what real clients on the real cluster saw."""

import json
import signal
import socket

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.e2e.clients.fleet import run_clients
from tests.e2e.neighbours import run_neighbours
from tests.e2e.quorum_monitor import CLIENT_PORT
from tests.e2e.reboot_runs import start_zktui
from tests.scenarios.cluster import wait_for

HOLD_SECONDS = 40
"""With the stabilization period, this outlasts maxSessionTimeout, so that the count is not a lower bound."""


def read_metric(address: str, name: str) -> int:
    with socket.create_connection((address, CLIENT_PORT), DEADLINE) as sock, sock.makefile() as reply:
        sock.sendall(b"mntr")
        return int(dict(line.split("\t", 1) for line in reply)[f"zk_{name}"])


@pytest.mark.weekly
@pytest.mark.timeout(4 * CLUSTER_DEADLINE)
def test_report_counts_the_sessions_that_clients_saw_expire_under_both_leaders(harness, short_tmp_path) -> None:
    members, log = harness.list_members(), short_tmp_path / "run.jsonl"
    leader = members.pop(harness.find_leader())
    follower = next(iter(members.values()))
    wait_for("the sessions of earlier tests to end", lambda: read_metric(leader.address, "global_sessions") == 0)

    def freeze_until_expired(clients, node: str) -> None:
        def is_held() -> bool:
            events = map(json.loads, log.read_text().split("\n")[:-1])
            return any((event["kind"], event.get("node")) == ("hold", node) for event in events)

        wait_for(f"{node} to be held", is_held, 2 * CLUSTER_DEADLINE)
        address = harness.list_members()[harness.find_leader()].address
        expected = read_metric(address, "ephemerals_count") - clients.count
        clients.process.send_signal(signal.SIGSTOP)
        wait_for(
            "the frozen clients to lose their znodes", lambda: read_metric(address, "ephemerals_count") <= expected
        )
        clients.process.send_signal(signal.SIGCONT)

    kinds = (("default", "Service"), ("tuned", "pod names"), ("default", "pod names"))
    options = ("--ignore-daemonsets", "--yes", "--probe-writes", "--hold", str(HOLD_SECONDS), "-o", "jsonl")
    with run_neighbours(harness, short_tmp_path), run_clients(harness.cluster.backend, short_tmp_path, kinds) as fleet:
        before = read_metric(leader.address, "ephemerals_count")
        with start_zktui(harness.cluster, log, "maintain", follower.node, leader.node, *options) as zktui:
            freeze_until_expired(fleet.kinds[0], follower.node)
            assert harness.list_members()[leader.name].uid == leader.uid, "the first leader expired those"
            freeze_until_expired(fleet.kinds[1], leader.node)
            assert zktui.wait(CLUSTER_DEADLINE) == 0, log.read_text()
        after = read_metric(harness.list_members()[harness.find_leader()].address, "ephemerals_count")

    seen = sum(stats.expired for stats in fleet.stats)
    assert seen >= 12
    (count,) = harness.cluster.zktui("runs", "last", "-o", "json").json()["clientSessions"]
    assert (count["expired"], count["atLeast"]) == (seen, False), count
    assert (count["ephemeralsBefore"], count["ephemeralsAfter"]) == (before, after)
    in_holds = {step["subject"]: step["expired"] for step in count["steps"] if step["step"] == "hold"}
    assert in_holds[follower.node] >= 6
    assert json.loads(log.read_text().splitlines()[-1])["clientSessions"] == [count]
