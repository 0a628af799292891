"""zktui dies while its --exec command runs, and the run is then resumed or aborted."""

import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.deadline import DEADLINE
from tests.gated_command import GatedCommand, is_group_alive
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, run_command, wait_for
from tests.scenarios.node_work import EmptyNode, answer, open_terminal, read_state, uncordon
from tests.scenarios.runs import kill
from tests.scenarios.waits import LEASE_PATH


def kill_zktui_and_command(empty_node: EmptyNode, gated: GatedCommand, *arguments: str) -> None:
    """Leave a run whose command has an unknown outcome, as a power failure on the operator's machine does."""
    with empty_node.start_command(gated, *arguments) as process:
        kill(process)
    group = gated.get_group()
    os.killpg(group, signal.SIGKILL)
    wait_for("the command to end", lambda: not is_group_alive(group))


@pytest.mark.parametrize("signum", [signal.SIGKILL, signal.SIGHUP], ids=lambda signum: signum.name)
def test_resume_waits_for_the_command_that_survived(
    cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand, signum: signal.Signals
) -> None:
    def is_waiting() -> bool:
        return resume.done() or api.get(LEASE_PATH)["spec"]["holderIdentity"] != holder

    boot_id, then = empty_node.boot_id, f"echo survived; {cluster.get_reboot_command()}"
    with empty_node.start_command(gated, "--until", "rebooted", then=then) as process:
        process.send_signal(signum)
        assert process.wait(DEADLINE) != 0
    holder = api.get(LEASE_PATH)["spec"]["holderIdentity"]
    assert is_group_alive(gated.get_group())

    with ThreadPoolExecutor() as pool:
        resume = pool.submit(run_command, [sys.executable, "-m", "zktui", "resume", "--yes"], cluster.build_env())
        wait_for("the resumed run to take the Lease", is_waiting)
        assert not resume.done() and empty_node.is_cordoned
        gated.release()
    result = resume.result()
    assert result.code == 0 and f"{empty_node.name} | survived" in result.out, result
    assert empty_node.boot_id != boot_id and not empty_node.is_cordoned
    assert gated.started == [empty_node.name]


def test_resume_takes_the_result_of_a_command_that_ended_meanwhile(
    cluster: ScenarioCluster, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    with empty_node.start_command(gated) as process:
        kill(process)
    group = gated.get_group()
    gated.release()
    wait_for("the command to end", lambda: not is_group_alive(group))
    result = cluster.zktui("resume", "--yes")
    assert (result.code, gated.started, empty_node.is_cordoned) == (0, [empty_node.name], False), result


def test_unknown_outcome_is_repeated_only_on_request(
    cluster: ScenarioCluster, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    kill_zktui_and_command(empty_node, gated)
    gated.release()
    for arguments in ((), ("--exec", gated.build())):
        result = cluster.zktui("resume", "--yes", *arguments)
        assert (result.code, len(gated.started), empty_node.is_cordoned) == (3, 1, True), result
        assert "needs a terminal" in result.err

    with open_terminal(cluster, "resume", "--yes") as terminal:
        terminal.wait_for_text("is unknown", "retry")
        assert len(gated.started) == 1
        answer(terminal, "retry")
        assert terminal.wait_for_exit(4 * DEADLINE) == 0
    assert (len(gated.started), empty_node.is_cordoned) == (2, False)


@pytest.mark.real
def test_reboot_settles_an_unknown_outcome(
    cluster: ScenarioCluster, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    kill_zktui_and_command(empty_node, gated, "--until", "rebooted")
    result = cluster.zktui("resume", "--yes", "--hold-timeout", "2s")
    assert (result.code, empty_node.is_cordoned) == (3, True), result

    reboot = cluster.get_reboot_command().replace("{node}", empty_node.name)
    assert run_command(["sh", "-c", reboot], cluster.build_env()).code == 0
    result = cluster.zktui("resume", "--yes", "--hold-timeout", "0")
    assert (result.code, gated.started, empty_node.is_cordoned) == (0, [empty_node.name], False), result


def test_another_machine_must_be_given_the_command(
    cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    assert empty_node.maintain("--exec", "exit 7").code == 1
    lease, elsewhere = api.get(LEASE_PATH), str(cluster.folder / "elsewhere" / "state")
    arguments = ("resume", "--take-over", read_state(api)["run"])

    refused = cluster.zktui(*arguments, XDG_STATE_HOME=elsewhere)
    assert refused.code == 2 and "--exec" in refused.err, refused
    assert api.get(LEASE_PATH) == lease

    result = cluster.zktui(*arguments, "--exec", gated.build(gated=False), XDG_STATE_HOME=elsewhere)
    assert (result.code, gated.started, empty_node.is_cordoned) == (0, [empty_node.name], False), result


def test_another_machine_does_not_repeat_a_running_command(
    cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    with empty_node.start_command(gated) as process:
        kill(process)
    api.patch(LEASE_PATH, {"spec": {"leaseDurationSeconds": 2}})
    arguments = ("resume", "--take-over", read_state(api)["run"], "--yes", "--exec", gated.build(gated=False))
    result = cluster.zktui(*arguments, XDG_STATE_HOME=str(cluster.folder / "elsewhere" / "state"))
    assert (result.code, gated.started, empty_node.is_cordoned) == (3, [empty_node.name], True), result
    assert "may still be running" in result.out
    uncordon(api, empty_node.name)


def test_abort_ends_the_command_that_survived(
    cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    with empty_node.start_command(gated) as process:
        kill(process)
    group = gated.get_group()
    assert "read-only" in cluster.zktui("abort", "--yes", "--read-only").err
    assert is_group_alive(group)

    result = cluster.zktui("abort", "--yes")

    assert result.code == 0 and "remote work may continue" in result.out.lower(), result
    assert "zktui resume" not in result.err
    assert not is_group_alive(group) and empty_node.is_cordoned
    uncordon(api, empty_node.name)
