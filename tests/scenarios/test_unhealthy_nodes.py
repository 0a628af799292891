"""Maintenance with a hung member, and with a node that is switched off during its hold."""

import os
import signal
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import CLUSTER_KIND, wait_for
from tests.scenarios.faults import find_server_pid
from tests.scenarios.runs import find_holding_run, read_journal, start_maintenance
from tests.scenarios.waits import index_members, read_nodes, wait_for_healthy

pytestmark = pytest.mark.real


@contextmanager
def inject_demo_fault(cluster, fault):
    assert cluster.zktui("demo", "--break", fault).code == 0
    try:
        yield
    finally:
        cluster.zktui("demo", "--break", "nothing")


@contextmanager
def suspend_process(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


def find_kubelet_pid(cluster, node):
    """Return the PID of the kubelet of one of this cluster's own nodes, identified by its command line."""
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(FileNotFoundError, ProcessLookupError):
            argv = (process / "cmdline").read_text().split("\0")
            if argv[0] == "kubelet" and str(cluster.backend.folder / node / "kubelet.json") in argv:
                return int(process.name)
    raise AssertionError(f"{node} has no kubelet")


def switch_off_node(cluster, node):
    return (
        suspend_process(find_kubelet_pid(cluster, node))
        if CLUSTER_KIND == "real"
        else inject_demo_fault(cluster, f"stop-node={node}")
    )


def freeze_member(cluster, api, pod):
    if CLUSTER_KIND == "real":
        return suspend_process(find_server_pid(api.get(f"/api/v1/namespaces/default/pods/{pod}")))
    return inject_demo_fault(cluster, f"freeze-member={pod}")


def test_hung_members_own_node_can_be_drained(cluster, api):
    before = index_members(wait_for_healthy(cluster))
    hung, healthy = (member for member in before.values() if member["role"] == "follower")
    with freeze_member(cluster, api, hung["pod"]):
        assert cluster.zktui("maintain", healthy["node"], "--plan").code == 3
        wait_for("the plan to allow the drain", lambda: cluster.zktui("maintain", hung["node"], "--plan").code == 0)
        result = cluster.zktui(
            "maintain", hung["node"], "--yes", "--dwell", "2s", "--grace-period", "2", "--timeout", "1m"
        )
    assert result.code == 0, result
    after = index_members(wait_for_healthy(cluster))
    assert {name for name in before if after[name]["uid"] != before[name]["uid"]} == {hung["pod"]}


def test_node_switched_off_during_hold_stays_cordoned(cluster, api):
    before = index_members(wait_for_healthy(cluster))
    (spare,) = read_nodes(cluster).keys() - {member["node"] for member in before.values()}
    follower = next(member for member in before.values() if member["role"] == "follower")
    with start_maintenance(cluster, spare, follower["node"], "--hold", "10s") as process:
        run_id = wait_for("the hold", lambda: find_holding_run(api))

        def read_events():
            return read_journal(cluster.folder, run_id)

        def has_waited_out_a_heartbeat():
            """A running kubelet renews its Lease every 10 s. The run's own Lease shows time passing."""
            waiting = [event["time"] for event in read_events() if f"heartbeat from {spare}" in event["text"]]
            return waiting and read_events()[-1]["time"] - waiting[0] > 12

        with ExitStack() as outage:
            with suspend_process(process.pid):  # On a busy machine, the hold could end before the node is off.
                outage.enter_context(switch_off_node(cluster, spare))
            wait_for("the run to wait for the node", has_waited_out_a_heartbeat)
            assert read_nodes(cluster)[spare]["unschedulable"]
            assert not [event for event in read_events() if event["kind"] in ("uncordon", "verified", "evict")]
        assert process.wait(2 * CLUSTER_DEADLINE) == 0
    assert index_members(wait_for_healthy(cluster))[follower["pod"]]["node"] == spare
