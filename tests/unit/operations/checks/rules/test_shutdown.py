"""Tests of the checks that judge a lingering pod."""

import json
import shlex
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.operations.checks.builders import (
    COMMAND,
    EXEC_DENIED,
    PS_OUTPUT,
    make_exec_result,
    make_healthy_inventory,
    with_command_result,
)
from zktui.core.discovery.detect import detect_server
from zktui.core.kube.objects import Container
from zktui.demo.kubelet.linger import get_idle_linger
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import CheckResult
from zktui.operations.checks.rules.shutdown import check_linger, check_process_tree

PASS, WARN = CheckResult.PASS, CheckResult.WARN
ENV = (("ZK_LINGER_SECONDS", "5"),)
SERVER = Container("zookeeper", "zookeeper:3.9", COMMAND)
SCRIPT = "bash /opt/scripts/start-zookeeper --servers=3"


def make_inventory(*containers: Container, parents: tuple[str, ...] = (), grace: int = 30) -> Inventory:
    """Return an inventory whose servers run below the `parents`, of which the first is PID 1."""
    commands = (*parents, "java " + PS_OUTPUT.splitlines()[1].partition(" java ")[2])
    listing = "".join(f"zookeep+ {n + 1} {n} 0 20:00 ? 00:00:00 {command}\n" for n, command in enumerate(commands))
    inventory = with_command_result(make_healthy_inventory(), "processes", make_exec_result(listing))
    pods = (replace(p, spec=replace(p.spec, containers=containers, grace_period=grace)) for p in inventory.pods)
    return replace(inventory, pods=tuple(pods))


@pytest.mark.parametrize(
    ("env", "parents", "tree", "linger"),
    [
        (ENV, (SCRIPT,), PASS, PASS),
        (ENV, ("/sbin/tini -- start", SCRIPT), PASS, PASS),
        (ENV, ("sh -c trap 'kill $!; wait; sleep 5' TERM; start & wait",), PASS, PASS),
        (ENV, (), PASS, WARN),  # the variable with an old ConfigMap
        (ENV, ("sh -c start-zookeeper",), WARN, WARN),
        (ENV, ("sh -c start-zookeeper", SCRIPT), WARN, WARN),
        ((), (SCRIPT,), WARN, WARN),
        ((), (), PASS, WARN),
    ],
)
def test_variable_is_compared_with_process_tree(
    env: tuple[tuple[str, str], ...], parents: tuple[str, ...], tree: CheckResult, linger: CheckResult
) -> None:
    inventory = make_inventory(replace(SERVER, env=env), parents=parents)
    assert (check_process_tree(inventory).result, check_linger(inventory).result) == (tree, linger)


@pytest.mark.parametrize(("env", "result"), [(ENV, PASS), ((), WARN)])
def test_linger_is_never_unknown(env: tuple[tuple[str, str], ...], result: CheckResult) -> None:
    inventory = with_command_result(make_inventory(replace(SERVER, env=env)), "processes", EXEC_DENIED)
    assert check_linger(replace(inventory, pod_documents={})).result is result


def test_released_manifest_is_told_to_deploy() -> None:
    check = check_linger(make_inventory(SERVER))
    assert "zktui deploy --diff" in check.advice
    assert check.fix_commands == ()


def parse_patch(inventory: Inventory) -> Any:
    (command,) = check_linger(inventory).fix_commands
    argv = shlex.split(command)
    return json.loads(argv[argv.index("-p") + 1])["spec"]["template"]["spec"]


def test_other_manifest_gets_second_container_that_satisfies_check() -> None:
    server = replace(SERVER, command=())
    spec = parse_patch(make_inventory(server, grace=3))
    first, added = spec["containers"]
    assert (first, added["image"], spec["terminationGracePeriodSeconds"]) == ({"name": "zookeeper"}, server.image, 30)
    assert get_idle_linger(added) == 5, "the demo cluster must be able to run it"
    env = tuple((variable["name"], variable["value"]) for variable in added["env"])
    patched = make_inventory(server, Container(added["name"], added["image"], tuple(added["command"]), env=env))
    assert check_linger(patched).result is PASS
    detection = detect_server(patched.pods[0])
    assert detection is not None and detection.container == server


def test_second_container_is_useless_if_server_ignores_sigterm() -> None:
    """The second container exits after 5 s, and the server runs until the grace period ends."""
    containers = (replace(SERVER, command=()), Container("linger", env=ENV))
    check = check_linger(make_inventory(*containers, parents=("sh -c start-zookeeper",)))
    assert (check.result, check.fix_commands) == (WARN, ())


def test_short_grace_period_is_patched_alone() -> None:
    inventory = make_inventory(replace(SERVER, command=(), env=ENV), parents=(SCRIPT,), grace=5)
    assert parse_patch(inventory) == {"terminationGracePeriodSeconds": 30}


@pytest.mark.parametrize(
    ("hook", "result", "is_killed"),
    [
        ({}, WARN, True),
        ({"sleep": {"seconds": 5}}, WARN, True),
        ({"exec": {"command": ["/bin/sh", "-c", "sleep 5"]}}, WARN, True),
        ({"exec": {"command": ["zookeeperTeardown.sh"]}}, PASS, False),
        ({"exec": {"command": ["sh", "-c", "sleep 5; zkServer.sh stop"]}}, PASS, False),
        ({"exec": {"command": ["sh", "-c", "sleep 5; /stop.sh"]}}, WARN, False),
        ({"httpGet": {"path": "/quit", "port": 80}}, WARN, False),
    ],
)
def test_server_is_said_to_be_killed_only_if_no_hook_can_stop_it(hook, result, is_killed) -> None:
    inventory = make_inventory(SERVER, parents=("bash /usr/local/bin/zookeeperStart.sh",))
    spec = {"containers": [{"name": inventory.ensemble.container, "lifecycle": {"preStop": hook}}]}
    check = check_process_tree(replace(inventory, pod_documents={pod.name: {"spec": spec} for pod in inventory.pods}))
    assert (check.result, "is killed" in check.evidence[0].text) == (result, is_killed)
