from __future__ import annotations

import copy
import json
import shlex
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.operations.checks.inventories import (
    DENIED,
    NAMES,
    PROGRAM,
    PS,
    READY,
    check_of,
    healthy,
    pod_document,
    ran,
    results,
    service,
    with_command,
)
from zktui.core.zookeeper.processes import parse_processes
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.inventory.probes import ProbeTarget, find_script_path, parse_probe
from zktui.operations.checks.model import Check, CheckResult
from zktui.operations.checks.rules.process_failure import check_process_failure

ONE_WARNS = {"zk-0": CheckResult.PASS, "zk-1": CheckResult.WARN, "zk-2": CheckResult.PASS}
ONE_FAILS = {**ONE_WARNS, "zk-1": CheckResult.FAIL}
ONE_UNKNOWN = {**ONE_WARNS, "zk-1": CheckResult.UNKNOWN}
TUTORIAL = """#!/usr/bin/env bash
OK=$(echo ruok | nc 127.0.0.1 $1)
if [ "$OK" == "imok" ]; then
	exit 0
else
	exit 1
fi
"""


def of(inventory: Inventory, name: str) -> Check:
    return check_of(check_process_failure, inventory, f"process-failure.{name}")


def spoiled(change: Callable[[Any], None]) -> Inventory:
    """With zk-1's pod changed."""
    inventory = healthy()
    document = copy.deepcopy(pod_document())
    change(document)
    return replace(inventory, pod_documents={**inventory.pod_documents, "zk-1": document})


def probing(which: str, probe: Any) -> Inventory:
    return spoiled(lambda document: document["spec"]["containers"][0].update({which: probe}))


def status(**fields: Any) -> Inventory:
    return spoiled(lambda document: document["status"]["containerStatuses"][0].update(fields))


def run(*command: str) -> dict[str, Any]:
    return {"exec": {"command": list(command)}}


def test_a_healthy_ensemble_passes() -> None:
    checks = {c.code.partition(".")[2]: c for c in check_process_failure(healthy())}
    assert list(checks) == ["restart-policy", "liveness", "readiness", "startup", "question", "exits", "tree"]
    assert {c.result for c in checks.values()} == {CheckResult.PASS}
    texts = {name: c.evidence[1].text for name, c in checks.items()}
    assert texts == {
        "restart-policy": "restartPolicy Always",
        "liveness": f"{PROGRAM} 2181 (every 10 s, 6 failures to act on): it tests that the process answers, not that "
        "it serves",
        "readiness": f"{PROGRAM} 2181 serving (every 2 s, 3 failures to act on): it tests that it serves",
        "startup": f"{PROGRAM} 2181: 120 s to start in",
        "question": "no probe asks by echo and nc",
        "exits": "it has never ended",
        "tree": "1 java, user zookeep+",
    }


def test_a_pod_that_could_not_be_read() -> None:
    inventory = healthy()
    inventory = replace(inventory, pod_documents={n: d for n, d in inventory.pod_documents.items() if n != "zk-1"})
    for name in ("restart-policy", "liveness", "readiness", "startup", "question", "exits", "tree"):
        assert results(of(inventory, name)) == ONE_UNKNOWN


def test_a_pod_that_is_not_started_again() -> None:
    never = spoiled(lambda document: document["spec"].update(restartPolicy="Never"))
    assert results(of(never, "restart-policy")) == ONE_FAILS


@pytest.mark.parametrize(
    ("command", "scripts", "asks"),
    [
        (("sh", "-c", "zookeeper-ready 2181"), {}, ProbeTarget.ALIVE),
        (("/usr/bin/zookeeper-ready", "2181"), {"/usr/bin/zookeeper-ready": TUTORIAL}, ProbeTarget.ALIVE),
        (("sh", "-c", "echo ruok | nc localhost 2181 | grep imok"), {}, ProbeTarget.ALIVE),
        (("sh", "-c", "echo srvr | nc localhost 2181"), {}, ProbeTarget.ALIVE),
        (("sh", "-c", "echo srvr | nc localhost 2181 | grep -q ^Mode:"), {}, ProbeTarget.SERVING),
        (("sh", "-c", "echo mntr | nc localhost 2181 | grep zk_server_state"), {}, ProbeTarget.SERVING),
        (("zkServer.sh", "status"), {}, ProbeTarget.SERVING),
        (("/opt/zookeeper/bin/zkServer.sh", "--config", "/conf", "status"), {}, ProbeTarget.SERVING),
        (("nc", "-z", "localhost", "2181"), {}, ProbeTarget.PORT),
        (("bash", "-c", "exec 3<> /dev/tcp/127.0.0.1/2181"), {}, ProbeTarget.PORT),
        (("/opt/check.sh",), {"/opt/check.sh": "echo stat | nc localhost 2181 | grep Mode"}, ProbeTarget.SERVING),
        (("/opt/check.sh",), {}, ProbeTarget.UNKNOWN),
        (("/opt/check.sh",), {"/opt/check.sh": "test -e /tmp/well"}, ProbeTarget.UNKNOWN),
    ],
)
def test_what_a_command_tests(command: tuple[str, ...], scripts: dict[str, str], asks: ProbeTarget) -> None:
    assert parse_probe({"readinessProbe": run(*command)}, "readinessProbe", scripts).target is asks


@pytest.mark.parametrize(
    ("probe", "asks"),
    [
        ({"tcpSocket": {"port": 2181}}, ProbeTarget.PORT),
        ({"httpGet": {"path": "/commands/ruok", "port": 8080}}, ProbeTarget.ALIVE),
        ({"httpGet": {"path": "/commands/stats", "port": 8080}}, ProbeTarget.UNKNOWN),
        ({"grpc": {"port": 1}}, ProbeTarget.UNKNOWN),
        ({}, ProbeTarget.NOTHING),
    ],
)
def test_what_another_probe_tests(probe: Any, asks: ProbeTarget) -> None:
    assert parse_probe({"livenessProbe": probe}, "livenessProbe", {}).target is asks


def test_the_scripts_that_have_to_be_read() -> None:
    assert find_script_path({"p": run(PROGRAM, "2181")}, "p") == PROGRAM
    assert find_script_path({"p": run("/bin/sh", "-c", "/opt/check.sh 1")}, "p") == "/opt/check.sh"
    assert find_script_path({"p": run("bash", "-c", "exec 3<> /dev/tcp/127.0.0.1/2181")}, "p") == ""
    assert find_script_path({"p": {"tcpSocket": {"port": 1}}}, "p") == ""


@pytest.mark.parametrize(
    ("probe", "expected"),
    [
        (None, ONE_WARNS),
        (run("zkServer.sh", "status"), ONE_FAILS),
        (run("/opt/check.sh"), ONE_UNKNOWN),
        ({"tcpSocket": {"port": 2181}}, {**ONE_WARNS, "zk-1": CheckResult.PASS}),
    ],
)
def test_liveness(probe: Any, expected: dict[str, CheckResult]) -> None:
    assert results(of(probing("livenessProbe", probe), "liveness")) == expected


@pytest.mark.parametrize(
    ("probe", "expected"),
    [(None, ONE_WARNS), (run("sh", "-c", "zookeeper-ready 2181"), ONE_WARNS), (run("/opt/check.sh"), ONE_UNKNOWN)],
)
def test_readiness(probe: Any, expected: dict[str, CheckResult]) -> None:
    assert results(of(probing("readinessProbe", probe), "readiness")) == expected


@pytest.mark.parametrize(
    ("outcome", "result", "words"),
    [
        (ran(code=127, err="sh: 1: zookeeper-ready: not found\n"), "fail", "can't be run: sh: 1: zookeeper-ready: not"),
        (
            Lookup[Any](None, 'OCI runtime exec failed: exec: "x": executable file not found in $PATH (500)'),
            "fail",
            '"x": exec',
        ),
        (ran(code=1), "pass", "it fails now: exit code 1"),
        (ran(code=1, err="Connection refused\n"), "pass", "it fails now: Connection refused"),
        (ran(), "pass", "it tests that it serves"),
        (DENIED, "pass", "it tests that it serves"),
    ],
)
def test_a_probe_is_tried_as_the_kubelet_does(outcome: Any, result: str, words: str) -> None:
    """What it tests is of no use where its program is gone."""
    inventory = with_command(healthy(), f"try {PROGRAM} 2181 serving", outcome, ("zk-1",))
    found = of(inventory, "readiness")
    assert results(found) == {**ONE_WARNS, "zk-1": CheckResult(result)}
    assert words in found.evidence[1].text
    alive = with_command(healthy(), f"try {PROGRAM} 2181", outcome, ("zk-1",))
    assert of(alive, "liveness").evidence[1].result is CheckResult(result)


@pytest.mark.parametrize(
    ("probe", "result"),
    [
        (run("sh", "-c", "echo ruok | nc localhost 2181 | grep imok"), "warn"),
        (run("sh", "-c", "echo 'ruok' | nc localhost 2181"), "warn"),
        (run("sh", "-c", "zookeeper-ready 2181"), "warn"),
        (run("sh", "-c", "echo -n ruok | nc localhost 2181"), "pass"),
        (run("sh", "-c", "printf ruok | nc localhost 2181"), "pass"),
        (run("nc", "-z", "localhost", "2181"), "pass"),
        (run("/opt/check.sh"), "unknown"),
        ({"tcpSocket": {"port": 2181}}, "pass"),
        (None, "pass"),
    ],
)
def test_a_question_that_ends_with_a_newline(probe: Any, result: str) -> None:
    found = of(probing("livenessProbe", probe), "question")
    assert results(found) == {**ONE_WARNS, "zk-1": CheckResult(result)}
    assert bool(found.fix_commands) is (result == "warn")


def test_a_script_that_asks_so_is_told_by_its_text() -> None:
    asked = with_command(healthy(), f"probe {PROGRAM}", ran(TUTORIAL), ("zk-1",))
    found = of(asked, "question")
    assert found.evidence[1].text.startswith("livenessProbe, readinessProbe, startupProbe: by echo and nc")
    assert results(found) == ONE_WARNS


def test_the_line_by_hand_shows_what_asks() -> None:
    assert of(healthy(), "question").manual_command == f"kubectl exec zk-0 -- cat {PROGRAM}"
    for words, line in (
        ("zookeeper-ready 2181", "cat /usr/bin/zookeeper-ready"),
        ("echo ruok | nc ::1 2181", "sh -c 'echo ruok | nc ::1 2181'"),
    ):
        inventory = healthy()
        document = copy.deepcopy(pod_document())
        document["spec"]["containers"][0]["livenessProbe"] = run("sh", "-c", words)
        inventory = replace(inventory, pod_documents=dict.fromkeys(NAMES, document))
        assert of(inventory, "question").manual_command == f"kubectl exec zk-0 -- {line}"


@pytest.mark.parametrize(
    ("own", "changed"),
    [
        (("sh", "-c", "echo ruok | nc -w 2 ::1 2181 | grep imok"), "printf ruok | nc -w 2 ::1 2181 | grep imok"),
        (("sh", "-c", "zookeeper-ready 2181"), "printf ruok | nc -w 2 127.0.0.1 2181 | grep -q imok"),
    ],
)
def test_the_patch_that_asks_without_a_newline(own: tuple[str, ...], changed: str) -> None:
    (line,) = of(probing("livenessProbe", run(*own)), "question").fix_commands
    (container,) = json.loads(shlex.split(line)[-1])["spec"]["template"]["spec"]["containers"]
    assert container == {"name": "zookeeper", "livenessProbe": {"exec": {"command": ["sh", "-c", changed]}}}
    assert of(probing("livenessProbe", container["livenessProbe"]), "question").result is CheckResult.PASS


def test_a_readiness_whose_script_could_not_be_read_is_not_guessed_at() -> None:
    found = of(with_command(healthy(), f"probe {PROGRAM}", DENIED, ("zk-1",)), "readiness")
    assert results(found) == ONE_UNKNOWN


def test_the_patch_for_readiness_is_offered_where_it_can_work() -> None:
    weak = probing("readinessProbe", {"tcpSocket": {"port": 2181}})
    (line,) = of(weak, "readiness").fix_commands
    words = shlex.split(line)
    assert words[:-1] == ["kubectl", "-n", "default", "patch", "statefulset", "zk", "-p"]
    (container,) = json.loads(words[-1])["spec"]["template"]["spec"]["containers"]
    assert container["name"] == "zookeeper"
    mended = {k: v for k, v in container["readinessProbe"].items() if v is not None}
    assert container["readinessProbe"]["exec"] == {"command": [PROGRAM, "2181", "serving"]}, "by the script it has"
    assert parse_probe({"readinessProbe": mended}, "readinessProbe", {PROGRAM: READY}).target is ProbeTarget.SERVING
    bare = with_command(weak, f"probe {PROGRAM}", ran(code=1, err="cat: No such file or directory\n"))
    (line,) = of(bare, "readiness").fix_commands
    (container,) = json.loads(shlex.split(line)[-1])["spec"]["template"]["spec"]["containers"]
    mended = {k: v for k, v in container["readinessProbe"].items() if v is not None}
    assert parse_probe({"readinessProbe": mended}, "readinessProbe", {}).target is ProbeTarget.SERVING
    ordered = replace(weak, statefulset=Lookup({"spec": {"podManagementPolicy": "OrderedReady"}}, ""))
    assert of(ordered, "readiness").fix_commands == ()


def test_a_readiness_that_means_serving_where_it_locks_itself_out() -> None:
    ordered = replace(healthy(), statefulset=Lookup({"spec": {}}, ""))
    found = of(ordered, "readiness")
    assert found.result is CheckResult.FAIL
    assert "OrderedReady" in found.evidence[0].text
    hidden = replace(healthy(), services=Lookup((service(publishNotReadyAddresses=False),), ""))
    found = of(hidden, "readiness")
    assert found.result is CheckResult.FAIL
    assert "zk-hs hides it" in found.evidence[0].text
    assert [line.partition(" -p ")[0] for line in found.fix_commands] == ["kubectl -n default patch service zk-hs"]


def test_startup() -> None:
    def none(document: Any) -> None:
        del document["spec"]["containers"][0]["startupProbe"]

    def neither(document: Any) -> None:
        none(document)
        del document["spec"]["containers"][0]["livenessProbe"]

    found = of(spoiled(none), "startup")
    assert results(found) == ONE_WARNS
    assert found.evidence[1].text == "none: liveness leaves it 60 s to start in"
    assert of(spoiled(neither), "startup").result is CheckResult.PASS


def ended(ago: float, **fields: Any) -> dict[str, Any]:
    at = datetime.fromtimestamp(healthy().timestamp - ago, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    return {"terminated": {"exitCode": 143, "reason": "Error", "finishedAt": at, **fields}}


@pytest.mark.parametrize(
    ("fields", "result", "words"),
    [
        (
            {"restartCount": 2, "lastState": ended(300)},
            CheckResult.WARN,
            "2 restarts, the last end 5m ago: Error, exit code 143 (SIGTERM)",
        ),
        (
            {"restartCount": 1, "lastState": ended(7200)},
            CheckResult.PASS,
            "1 restart, the last end 120m ago: Error, exit code 143 (SIGTERM)",
        ),
        (
            {"restartCount": 1, "lastState": ended(7200, exitCode=137, reason="OOMKilled")},
            CheckResult.FAIL,
            "1 restart, the last end 120m ago: OOMKilled, exit code 137 (SIGKILL)",
        ),
        (
            {"restartCount": 3, "lastState": ended(5), "state": {"waiting": {"reason": "CrashLoopBackOff"}}},
            CheckResult.FAIL,
            "CrashLoopBackOff; 3 restarts, the last end 5s ago: Error, exit code 143 (SIGTERM)",
        ),
        (
            {"state": ended(5, exitCode=1, message="at A\nno disk\n")},
            CheckResult.FAIL,
            "it does not run; it has ended 5s ago: Error, exit code 1: no disk",
        ),
        ({"state": {"waiting": {"reason": "ImagePullBackOff"}}}, CheckResult.FAIL, "ImagePullBackOff"),
        ({"state": {"waiting": {"reason": "ContainerCreating"}}}, CheckResult.PASS, "it has never ended"),
        ({"restartCount": 4}, CheckResult.PASS, "4 restarts, the last one long ago"),
    ],
)
def test_exits(fields: dict[str, Any], result: CheckResult, words: str) -> None:
    seen = of(status(**fields), "exits").evidence[1]
    assert (seen.result, seen.text) == (result, words)


def test_a_pod_without_a_container_yet() -> None:
    assert results(of(spoiled(lambda d: d["status"].update(containerStatuses=[])), "exits")) == ONE_UNKNOWN


SHELL = PS.replace(
    "zookeep+       1       0  1 20:00 ?        00:00:09 java",
    "zookeep+       1       0  0 20:00 ?        00:00:00 sh -c start-zookeeper --servers=3\n"
    "zookeep+       7       1  1 20:00 ?        00:00:09 /usr/bin/java",
)
TINI = SHELL.replace("sh -c start-zookeeper --servers=3", "/sbin/tini -- start-zookeeper")


@pytest.mark.parametrize(
    ("listing", "result", "words"),
    [
        (SHELL, CheckResult.WARN, "1 sh > 7 java, user zookeep+: SIGTERM ends at sh, and the kubelet kills after 30 s"),
        (TINI, CheckResult.PASS, "1 tini > 7 java, user zookeep+"),
        (PS.replace("QuorumPeerMain", "Other"), CheckResult.FAIL, "0 ZooKeeper servers among 1 processes"),
        ("PID   USER     TIME  COMMAND\n", CheckResult.UNKNOWN, "what ps prints there is not understood"),
    ],
)
def test_the_process_tree(listing: str, result: CheckResult, words: str) -> None:
    seen = of(with_command(healthy(), "processes", ran(listing), ("zk-1",)), "tree").evidence[1]
    assert (seen.result, seen.text) == (result, words)


def test_a_container_that_may_not_be_looked_into() -> None:
    assert results(of(with_command(healthy(), "processes", DENIED, ("zk-1",)), "tree")) == ONE_UNKNOWN


def test_a_shell_whose_line_names_the_class_is_no_server() -> None:
    first, second = parse_processes(SHELL.replace("start-zookeeper", "java x.QuorumPeerMain"))
    assert (first.is_server, second.is_server) == (False, True)
    assert {name: of(healthy(), "tree").evidence[n].member for n, name in enumerate(NAMES)} == {n: n for n in NAMES}
