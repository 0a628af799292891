"""What a run without a terminal prints and leaves when it is stopped, and what others are told about it."""

import shlex
import signal
import subprocess
import sys
from contextlib import contextmanager

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.gated_command import is_group_alive
from tests.scenarios.cluster import wait_for
from tests.scenarios.node_work import is_cordoned, read_state, uncordon
from tests.scenarios.runs import find_holding_run, kill, read_journal
from tests.scenarios.waits import SHORT_DWELL, index_members, kubectl, wait_for_healthy


@contextmanager
def start_in_text_mode(cluster, *arguments, launcher=()):
    """Yield a running `zktui maintain`, and the file that has its standard output and error."""
    log = cluster.folder / "text.log"
    command = [*launcher, sys.executable, "-m", "zktui", "maintain", "--yes", *SHORT_DWELL, *arguments]
    with (
        log.open("wb") as out,
        subprocess.Popen(command, env=cluster.build_env(), stdin=subprocess.DEVNULL, stdout=out, stderr=out) as process,
    ):
        try:
            yield process, log
        finally:
            process.kill()


@pytest.mark.sample
def test_pause_ends_at_the_timeout_and_the_printed_command_finishes_the_run(cluster, api, empty_node, gated):
    followers = [m["node"] for m in index_members(wait_for_healthy(cluster)).values() if m["role"] == "follower"]
    second, other = followers
    arguments = ("--exec", gated.build(cluster.get_reboot_command()), "--until", "rebooted", "--timeout", "10s")
    with start_in_text_mode(cluster, empty_node.name, second, *arguments) as (process, log):
        wait_for("the command to start", lambda: gated.started)
        kubectl(cluster, "cordon", other)
        gated.release()
        assert process.wait(CLUSTER_DEADLINE) == 3, log.read_text()
    uncordon(api, other)
    output, state = log.read_text(), read_state(api)
    assert output.count(state["message"].partition(". ")[0]) == 1, "the outcome is printed once"
    assert cluster.zktui("where").code == 0 and cluster.zktui("resume", "--yes").code == 0
    assert cluster.zktui("runs", "last", "-o", "json").json()["message"] == state["message"]
    plan = cluster.zktui("maintain", empty_node.name, second, *arguments, "--plan", "-o", "json")
    assert plan.code == 0 and "repeats-stopped-run" in plan.out

    program, *resume = shlex.split(output.splitlines()[-1].rpartition(": ")[2])
    result = cluster.zktui(*resume, "--yes", "--timeout", "0", "-o", "jsonl")
    assert (program, result.code, gated.started) == ("zktui", 0, [empty_node.name, second]), result
    assert result.json_lines()[-1]["finished"] == gated.started and not is_cordoned(api, second)


def test_lost_terminal_leaves_the_run_unattended(cluster, api, empty_node):
    previous = find_holding_run(api)
    with start_in_text_mode(cluster, empty_node.name, "--hold", "10m") as (process, _):
        run_id = wait_for("the hold", lambda: find_holding_run(api, previous))
        process.send_signal(signal.SIGHUP)
        assert process.wait(DEADLINE) == 130
    assert "abort" not in [event["kind"] for event in read_journal(cluster.folder, run_id)]
    report = cluster.zktui("runs", "last", "-o", "json").json()
    assert (report["status"], report["cordoned"], report["resumable"]) == ("unattended", [empty_node.name], True)
    assert cluster.zktui("resume", "--yes", "--hold", "0").code == 0 and not empty_node.is_cordoned


def test_run_under_nohup_survives_its_terminal(cluster, empty_node, gated):
    with start_in_text_mode(cluster, empty_node.name, "--exec", gated.build(), launcher=["nohup"]) as (process, log):
        wait_for("the command to start", lambda: gated.started)
        process.send_signal(signal.SIGHUP)
        gated.release()
        assert process.wait(CLUSTER_DEADLINE) == 0, log.read_text()


def test_second_operator_is_told_to_take_over_only_a_run_that_has_stopped(cluster, empty_node, gated):
    elsewhere = {"XDG_STATE_HOME": str(cluster.folder / "elsewhere" / "state")}
    with empty_node.start_command(gated) as process:
        for environment in ({}, elsewhere):
            for arguments in (("where",), ("maintain", empty_node.name, "--plan")):
                result = cluster.zktui(*arguments, **environment)
                advice = [
                    text for text in ("zktui resume", "zktui abort", "delete lease") if text in result.out + result.err
                ]
                assert (result.code, advice) == (3, []), result
        kill(process)
    assert "running command" in cluster.zktui("where").out
    assert "resume --take-over" in cluster.zktui("where", **elsewhere).out

    group = gated.get_group()
    gated.release()
    wait_for("the command to end", lambda: not is_group_alive(group))
    after = cluster.zktui("where").out
    assert "exited with code 0" in after and "running" not in after.lower()
    assert cluster.zktui("resume", "--yes").code == 0
