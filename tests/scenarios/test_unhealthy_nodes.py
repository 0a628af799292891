"""Maintenance with a hung member, and with a node that is switched off during its hold."""

import os
import signal
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import CLUSTER, eventually
from tests.scenarios.faults import find_server_pid
from tests.scenarios.test_resume import held, journal, maintaining
from tests.scenarios.waits import by_name, nodes, whole


@contextmanager
def demo_fault(stage, fault):
    assert stage.zktui("demo", "--break", fault).code == 0
    try:
        yield
    finally:
        stage.zktui("demo", "--break", "nothing")


@contextmanager
def stopped(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


def find_kubelet_pid(stage, node):
    """Return the kubelet of one of this stage's own nodes, which its command line identifies."""
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(FileNotFoundError, ProcessLookupError):
            argv = (process / "cmdline").read_text().split("\0")
            if argv[0] == "kubelet" and str(stage.cluster.folder / node / "kubelet.json") in argv:
                return int(process.name)
    raise AssertionError(f"{node} has no kubelet")


def switched_off(stage, node):
    return stopped(find_kubelet_pid(stage, node)) if CLUSTER == "real" else demo_fault(stage, f"stop-node={node}")


def frozen(stage, api, pod):
    if CLUSTER == "real":
        return stopped(find_server_pid(api.get(f"/api/v1/namespaces/default/pods/{pod}")))
    return demo_fault(stage, f"freeze-member={pod}")


def test_a_hung_members_own_node_is_drained(stage, api):
    before = by_name(whole(stage))
    hung, healthy = (member for member in before.values() if member["role"] == "follower")
    with frozen(stage, api, hung["pod"]):
        assert stage.zktui("maintain", healthy["node"], "--plan").code == 3
        eventually("a go", lambda: stage.zktui("maintain", hung["node"], "--plan").code == 0)
        ended = stage.zktui(
            "maintain", hung["node"], "--yes", "--dwell", "2s", "--grace-period", "2", "--timeout", "1m"
        )
    assert ended.code == 0, ended
    after = by_name(whole(stage))
    assert {name for name in before if after[name]["uid"] != before[name]["uid"]} == {hung["pod"]}


def test_a_node_that_is_switched_off_during_its_hold_stays_cordoned(stage, api):
    before = by_name(whole(stage))
    (spare,) = nodes(stage).keys() - {member["node"] for member in before.values()}
    follower = next(member for member in before.values() if member["role"] == "follower")
    with maintaining(stage, spare, follower["node"], "--hold", "10s") as process:
        run_id = eventually("the hold", lambda: held(api))

        def events():
            return journal(stage.folder, run_id)

        def has_waited_out_a_heartbeat():
            """A running kubelet renews its Lease every 10 s. The run's own Lease shows time passing."""
            waiting = [event["time"] for event in events() if f"heartbeat from {spare}" in event["text"]]
            return waiting and events()[-1]["time"] - waiting[0] > 12

        with switched_off(stage, spare):
            eventually("the run to wait for the node", has_waited_out_a_heartbeat)
            assert nodes(stage)[spare]["unschedulable"]
            assert not [event for event in events() if event["kind"] in ("uncordon", "verified", "evict")]
        assert process.wait(2 * CLUSTER_DEADLINE) == 0
    assert by_name(whole(stage))[follower["pod"]]["node"] == spare
