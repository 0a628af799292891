"""`zktui maintain --exec` and `--until`, judged by the API server and by files that the command writes."""

import json
import os
import shlex
import signal
import sys
from contextlib import closing
from pathlib import Path

import pytest
import yaml

from tests.deadline import CLUSTER_DEADLINE
from tests.gated_command import GatedCommand, is_group_alive
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CLUSTER_KIND, FAST_HEARTBEAT, CommandResult, ScenarioCluster, run_command, wait_for
from tests.scenarios.node_work import (
    NODES_PATH,
    EmptyNode,
    answer,
    is_cordoned,
    open_terminal,
    read_boot_ids,
    read_state,
    uncordon,
)
from tests.scenarios.runs import RUNS_DIR, find_newest_run, read_journal, start_maintenance
from tests.scenarios.waits import LEASE_PATH, PODS_PATH, SHORT_DWELL, wait_for_healthy
from tests.unit.docs.pages import ROOT, list_code_blocks


def list_member_nodes(api: RawApiClient) -> list[str]:
    return [pod["spec"].get("nodeName") for pod in api.get(f"{PODS_PATH}?labelSelector=app%3Dzk")["items"]]


def test_one_command_reboots_every_node(cluster: ScenarioCluster, api: RawApiClient, folder: Path) -> None:
    wait_for_healthy(cluster)
    before = read_boot_ids(api)
    status = shlex.join([sys.executable, "-m", "zktui", "status", "-o", "json"])
    command = f"{status} >>{shlex.quote(str(folder))}/{{node}}; {cluster.get_reboot_command()}"

    result = cluster.zktui("maintain", *before, "--exec", command, "--until", "rebooted", "--yes", *SHORT_DWELL)

    assert result.code == 0, result
    after = read_boot_ids(api)
    run_id = find_newest_run(cluster.folder)
    for name, boot_id in before.items():
        assert after[name] not in ("", boot_id)
        seen = json.loads((folder / name).read_text())  # a second run of the command would have added a document
        (ensemble,) = seen["ensembles"]
        assert next(node["unschedulable"] for node in seen["nodes"] if node["name"] == name)
        assert name not in [member["node"] for member in ensemble["members"]]
        assert ensemble["quorum"]["serving"] >= 2
    assert [event["kind"] for event in read_journal(cluster.folder, run_id)].count("evict") == 3
    wait_for_healthy(cluster)


def test_cron_example_of_the_manual(cluster: ScenarioCluster, api: RawApiClient, folder: Path) -> None:
    """Run the script and the crontab's command as written, in cron's environment. Only ssh is a stand-in."""
    blocks = [text for _, text in list_code_blocks(ROOT / "docs/guides/unattended.md")]
    (crontab,) = (text for text in blocks if text.startswith("MAILTO="))
    (script,) = (text for text in blocks if text.startswith("#!/bin/sh"))
    reboot = cluster.get_reboot_command().replace("{node}", '"$3"')
    kubeconfig = yaml.safe_load(cluster.kubeconfig.read_text())
    kubeconfig["contexts"][0]["name"] = "prod"
    for name, text in {
        "patch-zk-nodes.sh": script,
        ".kube/config": yaml.safe_dump(kubeconfig),
        ".local/bin/zktui": f'#!/bin/sh\nexec {shlex.quote(sys.executable)} -m zktui "$@"\n',
        ".local/bin/ssh": f"#!/bin/sh\ncd {shlex.quote(str(ROOT))} && PATH=$PATH:/usr/sbin:/sbin {reboot}\nexit 255\n",
    }.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
        (folder / name).chmod(0o700)
    wait_for_healthy(cluster)
    before, nodes = read_boot_ids(api), list_member_nodes(api)
    command = crontab.splitlines()[1].split(maxsplit=5)[5]

    env = {"HOME": str(folder), "PATH": "/usr/bin:/bin"}
    result = run_command(["/bin/sh", "-c", command], env, timeout=3 * CLUSTER_DEADLINE)

    assert result == CommandResult(0, "", "")
    after = read_boot_ids(api)
    assert all(after[name] != before[name] for name in nodes)
    wait_for_healthy(cluster)


@pytest.mark.smoke
def test_command_reboots_node_and_stays_out_of_the_records(
    cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    def read_cluster_records() -> str:
        return json.dumps([api.get(path) for path in (LEASE_PATH, NODES_PATH, "/api/v1/events")])

    boot_id = empty_node.boot_id
    echo = r"printf 'private-%s \033[2J %s\n' output " + '"$ZKTUI_RUN $ZKTUI_CONTEXT $ZKTUI_NODE $ZKTUI_NODE_IP"'
    then = f"{echo}; {cluster.get_reboot_command()}"
    with empty_node.start_command(gated, "--until", "rebooted", then=then) as process:
        state, during = read_state(api), read_cluster_records()
        assert (state["nodes"][0]["work"]["bootId"], empty_node.is_cordoned) == (boot_id, True)
        assert "exec" in [event["kind"] for event in read_journal(cluster.folder, state["run"])]
        gated.release()
        assert process.wait(CLUSTER_DEADLINE) == 0

    assert empty_node.boot_id != boot_id and not empty_node.is_cordoned
    assert gated.started == [empty_node.name]
    files = {path.name: path.read_text() for path in (cluster.folder / RUNS_DIR).iterdir()}
    header, line, *_ = files.pop(f"{state['run']}.{empty_node.name}.1.log").splitlines()
    addresses = api.get(f"{NODES_PATH}/{empty_node.name}")["status"]["addresses"]
    address = next(entry["address"] for entry in addresses if entry["type"] == "InternalIP")
    context = cluster.zktui("status", "-o", "json").json()["context"]
    assert "private-%s" in header
    assert line == f"private-output \x1b[2J {state['run']} {context} {empty_node.name} {address}"
    assert [name for name, text in files.items() if "private-" in text] == []
    assert "private-" not in during + read_cluster_records()


def test_output_is_neutralized_and_kept_out_of_json_lines(empty_node: EmptyNode) -> None:
    result = empty_node.maintain("--exec", r"printf 'a\033[2Jb\n'; echo error >&2", "-o", "jsonl")
    assert (result.code, result.json_lines()[-1]["status"]) == (0, "done"), result
    assert result.err == f"{empty_node.name} | a␛[2Jb\n{empty_node.name} | error\n"


def test_until_waits_for_a_reboot_by_someone_else(
    cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode
) -> None:
    def is_waiting() -> bool:
        return any(event["kind"] == "work" for event in read_journal(cluster.folder, find_newest_run(cluster.folder)))

    boot_id = empty_node.boot_id
    with start_maintenance(cluster, empty_node.name, "--until", "rebooted") as process:
        wait_for("the run to wait for the reboot", is_waiting)
        assert (read_state(api)["nodes"][0]["work"]["bootId"], empty_node.is_cordoned) == (boot_id, True)
        reboot = cluster.get_reboot_command().replace("{node}", empty_node.name)
        assert run_command(["sh", "-c", reboot], cluster.build_env()).code == 0
        wait_for("the uncordon", lambda: not empty_node.is_cordoned)
        assert empty_node.boot_id != boot_id
        assert process.wait(CLUSTER_DEADLINE) == 0


@pytest.mark.skipif(CLUSTER_KIND != "embedded", reason="not on real nodes: it starts a demo cluster of its own")
def test_replaced_node_is_gone_and_its_successor_is_left_alone(tmp_path: Path, gated: GatedCommand) -> None:
    cluster = ScenarioCluster(tmp_path, 3, 3, *FAST_HEARTBEAT)  # only the new node has room for the member
    try:
        name = cluster.wait_for_quorum().find_member("follower")["node"]
        command = gated.build(cluster.get_replace_command(), gated=False)
        result = cluster.zktui("maintain", name, "--exec", command, "--until", "replaced", "--yes", *SHORT_DWELL)
        assert result.code == 0, result
        assert cluster.read_ensemble()["quorum"]["serving"] == 3
        with closing(RawApiClient(cluster.kubeconfig)) as api:
            assert sorted(list_member_nodes(api)) == sorted({"node-1", "node-2", "node-3", "node-4"} - {name})
            assert name not in read_boot_ids(api) and not is_cordoned(api, "node-4")
        assert gated.started == [name]
    finally:
        cluster.stop()


def test_failure_without_terminal_exits_1_and_resume_tries_again(
    cluster: ScenarioCluster, empty_node: EmptyNode, gated: GatedCommand, folder: Path
) -> None:
    fixed = folder / "fixed"
    result = empty_node.maintain("--exec", gated.build(f"cat {shlex.quote(str(fixed))}", gated=False))
    assert (result.code, empty_node.is_cordoned) == (1, True), result
    assert f"{empty_node.name} | cat: " in result.out and "zktui resume" in result.err
    assert "cat: " in Path(result.err.split("Command output: ")[1].splitlines()[0]).read_text()

    fixed.touch()
    assert cluster.zktui("resume", "--yes").code == 0
    assert (gated.started, empty_node.is_cordoned) == ([empty_node.name] * 2, False)


def test_terminal_offers_retry_and_continue(
    cluster: ScenarioCluster, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    with open_terminal(cluster, "maintain", empty_node.name, "--exec", gated.build("exit 7", gated=False)) as terminal:
        terminal.wait_for_text("--exec command? Type yes")
        terminal.press("yes", "Enter")
        answer(terminal, "y")  # not a choice
        answer(terminal, "retry", 2)
        wait_for("the second attempt", lambda: len(gated.started) == 2)
        assert empty_node.is_cordoned
        answer(terminal, "continue", 3)
        assert terminal.wait_for_exit(CLUSTER_DEADLINE) == 0
    assert (len(gated.started), empty_node.is_cordoned) == (2, False)


def test_terminal_offers_to_leave_the_node_cordoned_and_go_on(
    cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    first, second = empty_node.name, cluster.find_member("follower")["node"]
    command = gated.build(f"test {{node}} = {second}", gated=False)
    with open_terminal(cluster, "maintain", first, second, "--exec", command, "--yes", *SHORT_DWELL) as terminal:
        answer(terminal, "leave")
        terminal.wait_for_text(f"Starting {second}", without="Press Enter")
        assert terminal.wait_for_exit(CLUSTER_DEADLINE) == 0
    assert empty_node.is_cordoned
    uncordon(api, first)
    assert gated.started == [first, second]
    wait_for_healthy(cluster)


def test_exit_255_keeps_waiting_for_the_reboot(cluster: ScenarioCluster, empty_node: EmptyNode) -> None:
    boot_id = empty_node.boot_id
    command = f"{cluster.get_reboot_command()}; echo Connection closed by remote host; exit 255"
    result = empty_node.maintain("--exec", command, "--until", "rebooted")
    assert result.code == 0 and "| Connection closed by remote host" in result.out, result
    assert empty_node.boot_id != boot_id and not empty_node.is_cordoned


def test_exit_255_accepts_retry_while_it_waits(cluster: ScenarioCluster, empty_node: EmptyNode, folder: Path) -> None:
    boot_id, reachable = empty_node.boot_id, folder / "reachable"
    command = f"test -e {shlex.quote(str(reachable))} && {cluster.get_reboot_command()}; exit 255"
    arguments = ("--exec", command, "--until", "rebooted", "--yes")
    with open_terminal(cluster, "maintain", empty_node.name, *arguments) as terminal:
        terminal.wait_for_text("its boot ID has not changed")
        reachable.touch()
        answer(terminal, "retry")
        assert terminal.wait_for_exit(CLUSTER_DEADLINE) == 0
    assert empty_node.boot_id != boot_id and not empty_node.is_cordoned


def test_exit_255_without_until_is_a_failure(api: RawApiClient, empty_node: EmptyNode) -> None:
    assert (empty_node.maintain("--exec", "exit 255").code, empty_node.is_cordoned) == (1, True)
    uncordon(api, empty_node.name)


def test_hold_timeout_ends_the_command(api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand) -> None:
    result = empty_node.maintain("--exec", gated.build(), "--hold-timeout", "4s")
    assert result.code == 3 and "Remote work may continue" in result.out, result
    assert not is_group_alive(gated.get_group()) and empty_node.is_cordoned
    uncordon(api, empty_node.name)


def test_hold_timeout_bounds_the_wait_for_a_reboot(api: RawApiClient, empty_node: EmptyNode) -> None:
    result = empty_node.maintain("--exec", "true", "--until", "rebooted", "--hold-timeout", "3s")
    assert (result.code, empty_node.is_cordoned) == (3, True), result
    assert "--hold-timeout 3s expired" in result.out
    uncordon(api, empty_node.name)


@pytest.mark.parametrize("presses", [1, 2])
def test_ctrl_c_ends_the_command(
    cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand, presses: int
) -> None:
    """A command that ignores SIGTERM must not be left behind if the user does not wait for the SIGKILL."""
    command = gated.build() if presses == 1 else f"trap '' TERM; {gated.build()}"
    with open_terminal(cluster, "maintain", empty_node.name, "--exec", command, "--yes") as terminal:
        wait_for("the command to start", lambda: gated.started)
        group = gated.get_group()
        for _ in range(presses):
            os.kill(terminal.pid, signal.SIGINT)
            terminal.wait_for_text("Remote work may continue")
        assert terminal.wait_for_exit() == 130
    wait_for("the command to end", lambda: not is_group_alive(group))
    assert (gated.passed, empty_node.is_cordoned) == ([], True)
    assert cluster.zktui("abort", "--yes").code == 0  # the second press leaves the Lease held
    uncordon(api, empty_node.name)


def test_hold_leave_does_the_work_and_keeps_the_cordon(
    cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode
) -> None:
    boot_id = empty_node.boot_id
    result = empty_node.maintain("--exec", cluster.get_reboot_command(), "--until", "rebooted", "--hold", "leave")
    assert result.code == 0, result
    assert empty_node.boot_id != boot_id and empty_node.is_cordoned
    uncordon(api, empty_node.name)


def test_doubled_enter_does_not_release_the_next_node(
    cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    first, second = empty_node.name, cluster.find_member("follower")["node"]
    arguments = ("--exec", gated.build(gated=False), "--hold", "ask", "--yes", "--verbose", *SHORT_DWELL)
    with open_terminal(cluster, "maintain", first, second, *arguments) as terminal:
        terminal.wait_for_text(f"Press Enter to uncordon {first}", deadline=CLUSTER_DEADLINE)
        assert gated.started == [first]
        terminal.press("Enter", "Enter")
        terminal.wait_for_text(f"Press Enter to uncordon {second}", deadline=CLUSTER_DEADLINE)
        # A release would have been journaled long before the run prints its periodic status.
        terminal.wait_for_text(f"Holding {second}")
        assert (is_cordoned(api, first), is_cordoned(api, second)) == (False, True)
        terminal.press("Enter")
        assert terminal.wait_for_exit(CLUSTER_DEADLINE) == 0
    wait_for_healthy(cluster)


def test_nothing_runs_in_a_plan_or_without_consent(
    cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    names, command = sorted(read_boot_ids(api)), gated.build(gated=False)
    arguments = ("maintain", *names, "--exec", command)
    text = cluster.zktui(*arguments, "--plan", "--yes")
    document = cluster.zktui(*arguments, "--until", "rebooted", "--plan", "-o", "json").json()
    expected = {name: command.replace("{node}", name) for name in names}
    assert {node["name"]: node["exec"] for node in document["nodes"]} == expected
    assert text.code == 0 and all(line in text.out for line in expected.values()), text
    assert "will not wait for a reboot" in text.out and "will not wait" not in json.dumps(document)
    assert (document["until"], document["holdTimeoutSeconds"]) == ("rebooted", 1800)

    assert cluster.zktui(*arguments).code == 2, "there is neither a terminal nor --yes"
    assert "read-only" in cluster.zktui(*arguments, "--yes", "--read-only").err
    assert (gated.started, empty_node.is_cordoned, api.send("GET", LEASE_PATH).code) == ([], False, 404)
    assert not list((cluster.folder / RUNS_DIR).glob("*"))
