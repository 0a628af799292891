"""The keys that act on one member, in a real terminal. The monitor writes meanwhile, and reads each server's `srvr`."""

import os
import re
import signal
import sys

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e.drain_methods import DrainHarness
from tests.e2e.measure import monitor_ensemble
from tests.scenarios.extra_ensembles import assert_no_outage_except_elections
from tests.scenarios.faults import find_server_pid
from tests.scenarios.terminal import Terminal

MEMBERS = ("zk-0", "zk-1", "zk-2")


@pytest.fixture
def terminal(live_cluster, short_tmp_path):
    terminal = Terminal([sys.executable, "-m", "zktui"], live_cluster.build_env(), short_tmp_path, 140, 40)
    try:
        terminal.wait_for_text("quorum 3/3")
        yield terminal
    finally:
        terminal.close()
        live_cluster.wait_for_quorum()


def review_restart(terminal, member):
    terminal.wait_for_text("Znodes")
    terminal.press("Home", *["Down"] * MEMBERS.index(member), "R")
    return terminal.wait_for_prompt(f"Evicts pod default/{member}", deadline=CLUSTER_DEADLINE)


def restart(terminal, member):
    review_restart(terminal, member)
    terminal.press("Enter")
    terminal.wait_for_prompt("Context: ")
    terminal.press("y")
    result = terminal.wait_for_text(f"{member} rejoined", "Sessions expired", deadline=3 * CLUSTER_DEADLINE)
    terminal.press("Escape")
    return result


@pytest.mark.parametrize(("role", "elections"), [("follower", 0), ("leader", 1)])
def test_restart_reports_the_elections_that_the_servers_saw(live_cluster, terminal, short_tmp_path, role, elections):
    member = live_cluster.find_member(role)["pod"]
    with monitor_ensemble(DrainHarness(live_cluster), short_tmp_path / "client.log") as monitoring:
        result = restart(terminal, member)

    stats = monitoring.stats
    assert stats.evictions == (member,)
    assert stats.elections == elections
    assert re.search(rf"Elections +{elections}\b", result), result
    assert_no_outage_except_elections(stats)
    assert stats.writes.is_durable, stats.writes


def test_only_the_frozen_member_can_be_restarted(live_cluster, terminal, short_tmp_path):
    frozen = live_cluster.find_member("follower")["pod"]
    leader = live_cluster.find_member("leader")["pod"]
    with monitor_ensemble(DrainHarness(live_cluster), short_tmp_path / "client.log") as monitoring:
        os.kill(find_server_pid(live_cluster.kubectl("get", "pod", frozen, "-o", "json").json()), signal.SIGSTOP)
        terminal.wait_for_text("quorum 2/3")

        assert f"lose quorum: {frozen} is" in review_restart(terminal, leader)
        terminal.press("Enter", "y", "Escape")
        assert "Leader elected" not in restart(terminal, frozen)

    assert monitoring.stats.evictions == (frozen,)
    assert_no_outage_except_elections(monitoring.stats)


def test_details_show_the_resources_and_open_a_shell(terminal):
    terminal.press("Enter")
    terminal.wait_for_text("t shell", re.compile(r"(?i)cpu .*\d"), re.compile(r"(?i)memory .*\d"))
    terminal.press("t")
    terminal.wait_for_text("Shell in default/zk-0", re.compile(r"[$#] *$", re.MULTILINE))
    terminal.press('echo "on $(hostname)"', "Enter")
    terminal.wait_for_text("on zk-0")
    terminal.press("exit", "Enter")
    terminal.wait_for_text("t shell", "uptime")
