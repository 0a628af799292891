"""Tests for the checks of probes, restart policy, container exits and the process tree."""

import copy
import json
import shlex
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.operations.checks.builders import (
    EXEC_DENIED,
    ONE_FAILS,
    ONE_UNKNOWN,
    ONE_WARNS,
    POD_NAMES,
    PROBE_PATH,
    PROBE_SCRIPT,
    PS_OUTPUT,
    get_member_results,
    list_numbers,
    make_exec_result,
    make_healthy_inventory,
    make_pod_document,
    make_service,
    run_check,
    with_command_result,
)
from tests.unit.operations.checks.rules.samples import PS_WITH_SHELL, TUTORIAL_PROBE_SCRIPT
from zktui.core.inspection.probes import ProbeTarget
from zktui.core.zookeeper.processes import parse_processes
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.inventory.probes import find_script_path, parse_probe
from zktui.operations.checks.model import Check, CheckResult
from zktui.operations.checks.rules.process_failure import check_process_failure
from zktui.util.text import format_rfc3339


def run_failure_check(inventory: Inventory, name: str) -> Check:
    return run_check(check_process_failure, inventory, f"process-failure.{name}")


def make_inventory_with_pod(mutate: Callable[[Any], None]) -> Inventory:
    """Return the healthy inventory with `mutate` applied to zk-1's Pod object."""
    inventory = make_healthy_inventory()
    document = copy.deepcopy(make_pod_document())
    mutate(document)
    return replace(inventory, pod_documents={**inventory.pod_documents, "zk-1": document})


def make_inventory_with_probe(probe_name: str, probe: Any) -> Inventory:
    return make_inventory_with_pod(lambda document: document["spec"]["containers"][0].update({probe_name: probe}))


def make_inventory_with_status(**fields: Any) -> Inventory:
    return make_inventory_with_pod(lambda document: document["status"]["containerStatuses"][0].update(fields))


def make_exec_probe(*command: str) -> dict[str, Any]:
    return {"exec": {"command": list(command)}}


def test_healthy_ensemble_passes() -> None:
    checks = {c.code.partition(".")[2]: c for c in check_process_failure(make_healthy_inventory())}
    assert list(checks) == ["restart-policy", "liveness", "readiness", "startup", "question", "exits", "tree", "linger"]
    assert checks.pop("linger").result is CheckResult.WARN, "the inventory is that of the released manifest"
    assert {c.result for c in checks.values()} == {CheckResult.PASS}
    numbers = {name: list_numbers(checks[name].evidence[1].text) for name in ("liveness", "readiness", "startup")}
    assert numbers == {"liveness": [2181, 10, 6], "readiness": [2181, 2, 3], "startup": [120, 2181]}


def test_unreadable_pod_is_unknown() -> None:
    inventory = make_healthy_inventory()
    inventory = replace(inventory, pod_documents={n: d for n, d in inventory.pod_documents.items() if n != "zk-1"})
    for name in ("restart-policy", "liveness", "readiness", "startup", "question", "exits", "tree"):
        assert get_member_results(run_failure_check(inventory, name)) == ONE_UNKNOWN


def test_restart_policy_of_never_fails_check() -> None:
    inventory = make_inventory_with_pod(lambda document: document["spec"].update(restartPolicy="Never"))
    assert get_member_results(run_failure_check(inventory, "restart-policy")) == ONE_FAILS


@pytest.mark.parametrize(
    ("command", "scripts", "target"),
    [
        (("sh", "-c", "zookeeper-ready 2181"), {}, ProbeTarget.ALIVE),
        (("/usr/bin/zookeeper-ready", "2181"), {"/usr/bin/zookeeper-ready": TUTORIAL_PROBE_SCRIPT}, ProbeTarget.ALIVE),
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
def test_parse_probe_classifies_exec_probes(
    command: tuple[str, ...], scripts: dict[str, str], target: ProbeTarget
) -> None:
    assert parse_probe({"readinessProbe": make_exec_probe(*command)}, "readinessProbe", scripts).target is target


@pytest.mark.parametrize(
    ("probe", "target"),
    [
        ({"tcpSocket": {"port": 2181}}, ProbeTarget.PORT),
        ({"httpGet": {"path": "/commands/ruok", "port": 8080}}, ProbeTarget.ALIVE),
        ({"httpGet": {"path": "/commands/stats", "port": 8080}}, ProbeTarget.UNKNOWN),
        ({"grpc": {"port": 1}}, ProbeTarget.UNKNOWN),
        ({}, ProbeTarget.NOTHING),
    ],
)
def test_parse_probe_classifies_non_exec_probes(probe: Any, target: ProbeTarget) -> None:
    assert parse_probe({"livenessProbe": probe}, "livenessProbe", {}).target is target


def test_find_script_path_finds_probe_script() -> None:
    assert find_script_path({"p": make_exec_probe(PROBE_PATH, "2181")}, "p") == PROBE_PATH
    assert find_script_path({"p": make_exec_probe("/bin/sh", "-c", "/opt/check.sh 1")}, "p") == "/opt/check.sh"
    assert find_script_path({"p": make_exec_probe("bash", "-c", "exec 3<> /dev/tcp/127.0.0.1/2181")}, "p") == ""
    assert find_script_path({"p": {"tcpSocket": {"port": 1}}}, "p") == ""


@pytest.mark.parametrize("output", ["> /tmp/reply", ">> /var/log/probe.log", "| tee /proc/1/fd/1"])
def test_output_of_a_probe_is_not_read_as_its_script(output: str) -> None:
    assert find_script_path({"p": make_exec_probe("sh", "-c", f"echo ruok | nc localhost 2181 {output}")}, "p") == ""


@pytest.mark.parametrize(
    ("probe", "expected"),
    [
        (None, ONE_WARNS),
        (make_exec_probe("zkServer.sh", "status"), ONE_FAILS),
        (make_exec_probe("/opt/check.sh"), ONE_UNKNOWN),
        ({"tcpSocket": {"port": 2181}}, {**ONE_WARNS, "zk-1": CheckResult.PASS}),
    ],
)
def test_liveness_probe_must_exist_and_not_require_serving(probe: Any, expected: dict[str, CheckResult]) -> None:
    inventory = make_inventory_with_probe("livenessProbe", probe)
    assert get_member_results(run_failure_check(inventory, "liveness")) == expected


@pytest.mark.parametrize(
    ("probe", "expected"),
    [
        (None, ONE_WARNS),
        (make_exec_probe("sh", "-c", "zookeeper-ready 2181"), ONE_WARNS),
        (make_exec_probe("/opt/check.sh"), ONE_UNKNOWN),
    ],
)
def test_readiness_probe_should_require_serving(probe: Any, expected: dict[str, CheckResult]) -> None:
    inventory = make_inventory_with_probe("readinessProbe", probe)
    assert get_member_results(run_failure_check(inventory, "readiness")) == expected


def with_probe_event(message, *, age=5, ready_for=3600, container=None, uid="uid-zk-1"):
    inventory = make_healthy_inventory()
    subject = {"uid": uid, "fieldPath": f"spec.containers{{{container or inventory.ensemble.container}}}"}
    event = {"involvedObject": subject, "message": message, "lastTimestamp": format_rfc3339(inventory.timestamp - age)}
    pods = tuple(replace(pod, ready_since=inventory.timestamp - ready_for) for pod in inventory.pods)
    return replace(inventory, pods=pods, probe_events=Lookup((event,), ""))


@pytest.mark.parametrize("probe", ["readiness", "liveness"])
@pytest.mark.parametrize(
    ("outcome", "result", "message"),
    [
        ("failed: sh: 1: zookeeper-ready: not found\n", "fail", "cannot run: sh: 1: zookeeper-ready: not found"),
        ("failed: bash: line 1: /opt/ready: Permission denied", "fail", "cannot run"),
        ('errored: rpc error: OCI runtime exec failed: exec: "x": executable file not found in $PATH', "fail", '"x"'),
        ("failed: ", "pass", "failed 5s ago"),
        ("failed: + nc\nConnection refused\n", "pass", "failed 5s ago: Connection refused"),
        ("failed: Host zk-hs not found: 3(NXDOMAIN)", "pass", "NXDOMAIN"),
        ("failed: cat: /data/myid: No such file or directory", "pass", "myid"),
    ],
)
def test_probe_fails_check_only_when_the_kubelet_cannot_run_it(probe, outcome, result, message):
    """A probe whose program is missing is useless, whatever it tests."""
    check = run_failure_check(with_probe_event(f"{probe.capitalize()} probe {outcome}"), probe)
    assert get_member_results(check) == {**ONE_WARNS, "zk-1": CheckResult(result)}
    assert message in check.evidence[1].text


@pytest.mark.parametrize("event", [{"age": 601}, {"ready_for": 4}, {"container": "exporter"}, {"uid": "predecessor"}])
def test_failure_that_is_over_or_of_another_container_is_ignored(event):
    inventory = with_probe_event("Liveness probe failed: sh: 1: ready: not found", **event)
    assert run_failure_check(inventory, "liveness").result is CheckResult.PASS


@pytest.mark.parametrize(
    ("probe", "result"),
    [
        (make_exec_probe("sh", "-c", "echo ruok | nc localhost 2181 | grep imok"), "warn"),
        (make_exec_probe("sh", "-c", "echo 'ruok' | nc localhost 2181"), "warn"),
        (make_exec_probe("sh", "-c", "zookeeper-ready 2181"), "warn"),
        (make_exec_probe("sh", "-c", "echo -n ruok | nc localhost 2181"), "pass"),
        (make_exec_probe("sh", "-c", "printf ruok | nc localhost 2181"), "pass"),
        (make_exec_probe("nc", "-z", "localhost", "2181"), "pass"),
        (make_exec_probe("/opt/check.sh"), "unknown"),
        ({"tcpSocket": {"port": 2181}}, "pass"),
        (None, "pass"),
    ],
)
def test_probe_that_sends_trailing_newline_warns(probe: Any, result: str) -> None:
    check = run_failure_check(make_inventory_with_probe("livenessProbe", probe), "question")
    assert get_member_results(check) == {**ONE_WARNS, "zk-1": CheckResult(result)}
    assert bool(check.fix_commands) is (result == "warn")


def test_trailing_newline_is_detected_in_probe_script() -> None:
    inventory = with_command_result(
        make_healthy_inventory(), f"probe {PROBE_PATH}", make_exec_result(TUTORIAL_PROBE_SCRIPT), ("zk-1",)
    )
    check = run_failure_check(inventory, "question")
    assert "livenessProbe, readinessProbe, startupProbe" in check.evidence[1].text
    assert get_member_results(check) == ONE_WARNS


def test_manual_command_shows_probe_script_or_command() -> None:
    assert (
        run_failure_check(make_healthy_inventory(), "question").manual_command
        == f"kubectl exec zk-0 -- cat {PROBE_PATH}"
    )
    for probe_command, expected in (
        ("zookeeper-ready 2181", "kubectl exec zk-0 -- cat /usr/bin/zookeeper-ready"),
        ("echo ruok | nc ::1 2181", "kubectl describe pod zk-0"),
    ):
        inventory = make_healthy_inventory()
        document = copy.deepcopy(make_pod_document())
        document["spec"]["containers"][0]["livenessProbe"] = make_exec_probe("sh", "-c", probe_command)
        inventory = replace(inventory, pod_documents=dict.fromkeys(POD_NAMES, document))
        assert run_failure_check(inventory, "question").manual_command == expected


@pytest.mark.parametrize(
    ("command", "fixed_command"),
    [
        (("sh", "-c", "echo ruok | nc -w 2 ::1 2181 | grep imok"), "printf ruok | nc -w 2 ::1 2181 | grep imok"),
        (("sh", "-c", "zookeeper-ready 2181"), "printf ruok | nc -w 2 127.0.0.1 2181 | grep -q imok"),
    ],
)
def test_newline_fix_uses_printf(command: tuple[str, ...], fixed_command: str) -> None:
    inventory = make_inventory_with_probe("livenessProbe", make_exec_probe(*command))
    (line,) = run_failure_check(inventory, "question").fix_commands
    (container,) = json.loads(shlex.split(line)[-1])["spec"]["template"]["spec"]["containers"]
    assert container == {"name": "zookeeper", "livenessProbe": {"exec": {"command": ["sh", "-c", fixed_command]}}}
    inventory = make_inventory_with_probe("livenessProbe", container["livenessProbe"])
    assert run_failure_check(inventory, "question").result is CheckResult.PASS


def test_newline_fix_does_not_repeat_a_password() -> None:
    probe = make_exec_probe("sh", "-c", "login-zk --password hunter2; echo ruok | nc ::1 2181")
    check = run_failure_check(make_inventory_with_probe("livenessProbe", probe), "question")
    assert check.result is CheckResult.WARN
    assert "hunter2" not in repr(check)


def test_readiness_is_unknown_when_script_is_unreadable() -> None:
    inventory = with_command_result(make_healthy_inventory(), f"probe {PROBE_PATH}", EXEC_DENIED, ("zk-1",))
    check = run_failure_check(inventory, "readiness")
    assert get_member_results(check) == ONE_UNKNOWN


def test_readiness_fix_is_offered_unless_ordered_ready() -> None:
    tcp_probe_inventory = make_inventory_with_probe("readinessProbe", {"tcpSocket": {"port": 2181}})
    (line,) = run_failure_check(tcp_probe_inventory, "readiness").fix_commands
    argv = shlex.split(line)
    assert argv[:-1] == ["kubectl", "-n", "default", "patch", "statefulset", "zk", "-p"]
    (container,) = json.loads(argv[-1])["spec"]["template"]["spec"]["containers"]
    assert container["name"] == "zookeeper"
    fixed_probe = {k: v for k, v in container["readinessProbe"].items() if v is not None}
    assert container["readinessProbe"]["exec"] == {"command": [PROBE_PATH, "2181", "serving"]}, (
        "the fix reuses the existing script"
    )
    assert (
        parse_probe({"readinessProbe": fixed_probe}, "readinessProbe", {PROBE_PATH: PROBE_SCRIPT}).target
        is ProbeTarget.SERVING
    )
    without_script = with_command_result(
        tcp_probe_inventory, f"probe {PROBE_PATH}", make_exec_result(code=1, stderr="cat: No such file or directory\n")
    )
    (line,) = run_failure_check(without_script, "readiness").fix_commands
    (container,) = json.loads(shlex.split(line)[-1])["spec"]["template"]["spec"]["containers"]
    fixed_probe = {k: v for k, v in container["readinessProbe"].items() if v is not None}
    assert parse_probe({"readinessProbe": fixed_probe}, "readinessProbe", {}).target is ProbeTarget.SERVING
    ordered = replace(tcp_probe_inventory, statefulset=Lookup({"spec": {"podManagementPolicy": "OrderedReady"}}, ""))
    assert run_failure_check(ordered, "readiness").fix_commands == ()


def test_serving_readiness_fails_when_it_would_deadlock_startup() -> None:
    ordered = replace(make_healthy_inventory(), statefulset=Lookup({"spec": {}}, ""))
    check = run_failure_check(ordered, "readiness")
    assert check.result is CheckResult.FAIL
    assert "OrderedReady" in check.evidence[0].text
    unpublished = replace(
        make_healthy_inventory(), services=Lookup((make_service(publishNotReadyAddresses=False),), "")
    )
    check = run_failure_check(unpublished, "readiness")
    assert check.result is CheckResult.FAIL
    assert "zk-hs" in check.evidence[0].text
    assert [line.partition(" -p ")[0] for line in check.fix_commands] == ["kubectl -n default patch service zk-hs"]


def test_missing_startup_probe_warns_only_with_liveness_probe() -> None:
    def remove_startup_probe(document: Any) -> None:
        del document["spec"]["containers"][0]["startupProbe"]

    def remove_both_probes(document: Any) -> None:
        remove_startup_probe(document)
        del document["spec"]["containers"][0]["livenessProbe"]

    check = run_failure_check(make_inventory_with_pod(remove_startup_probe), "startup")
    assert get_member_results(check) == ONE_WARNS
    assert list_numbers(check.evidence[1].text) == [60, 120]
    assert run_failure_check(make_inventory_with_pod(remove_both_probes), "startup").result is CheckResult.PASS


def make_terminated_state(seconds_ago: float, **fields: Any) -> dict[str, Any]:
    finished_at = datetime.fromtimestamp(make_healthy_inventory().timestamp - seconds_ago, UTC).strftime(
        "%Y-%m-%dT%H:%M:%SZ"
    )
    return {"terminated": {"exitCode": 143, "reason": "Error", "finishedAt": finished_at, **fields}}


@pytest.mark.parametrize(
    ("fields", "result", "terms"),
    [
        (
            {"restartCount": 2, "lastState": make_terminated_state(300)},
            CheckResult.WARN,
            ("2 restarts", "5m", "143", "SIGTERM"),
        ),
        (
            {"restartCount": 1, "lastState": make_terminated_state(7200)},
            CheckResult.PASS,
            ("1 restart", "120m", "143"),
        ),
        (
            {"restartCount": 1, "lastState": make_terminated_state(7200, exitCode=137, reason="OOMKilled")},
            CheckResult.FAIL,
            ("OOMKilled", "137"),
        ),
        (
            {
                "restartCount": 3,
                "lastState": make_terminated_state(5),
                "state": {"waiting": {"reason": "CrashLoopBackOff"}},
            },
            CheckResult.FAIL,
            ("CrashLoopBackOff", "3 restarts", "5s", "143"),
        ),
        (
            {"state": make_terminated_state(5, exitCode=1, message="at A\nno disk\n")},
            CheckResult.FAIL,
            ("5s", "exit code 1", "no disk"),
        ),
        ({"state": {"waiting": {"reason": "ImagePullBackOff"}}}, CheckResult.FAIL, ("ImagePullBackOff",)),
        ({"state": {"waiting": {"reason": "ContainerCreating"}}}, CheckResult.PASS, ("no restarts",)),
        ({"restartCount": 4}, CheckResult.PASS, ("4 restarts",)),
    ],
)
def test_exits_check_reports_restarts_and_last_termination(
    fields: dict[str, Any], result: CheckResult, terms: tuple[str, ...]
) -> None:
    evidence = run_failure_check(make_inventory_with_status(**fields), "exits").evidence[1]
    assert evidence.result is result
    assert [term for term in terms if term not in evidence.text] == []


def test_exits_check_is_unknown_without_container_status() -> None:
    inventory = make_inventory_with_pod(lambda d: d["status"].update(containerStatuses=[]))
    assert get_member_results(run_failure_check(inventory, "exits")) == ONE_UNKNOWN


PS_WITH_TINI = PS_WITH_SHELL.replace("sh -c start-zookeeper --servers=3", "/sbin/tini -- start-zookeeper")


@pytest.mark.parametrize(
    ("ps_output", "result", "numbers"),
    [
        (PS_WITH_SHELL, CheckResult.WARN, [1, 7, 30]),
        (PS_WITH_TINI, CheckResult.PASS, [1, 7]),
        (PS_OUTPUT.replace("QuorumPeerMain", "Other"), CheckResult.FAIL, [1, 0, 1]),
        ("PID   USER     TIME  COMMAND\n", CheckResult.UNKNOWN, []),
    ],
)
def test_tree_check_requires_sigterm_to_reach_server(ps_output: str, result: CheckResult, numbers: list[int]) -> None:
    inventory = with_command_result(make_healthy_inventory(), "processes", make_exec_result(ps_output), ("zk-1",))
    evidence = run_failure_check(inventory, "tree").evidence[1]
    assert (evidence.result, list_numbers(evidence.text)) == (result, numbers)


def test_tree_check_is_unknown_when_exec_is_denied() -> None:
    inventory = with_command_result(make_healthy_inventory(), "processes", EXEC_DENIED, ("zk-1",))
    assert get_member_results(run_failure_check(inventory, "tree")) == ONE_UNKNOWN


def test_shell_that_mentions_main_class_is_not_server() -> None:
    shell, server = parse_processes(PS_WITH_SHELL.replace("start-zookeeper", "java x.QuorumPeerMain"))
    assert (shell.is_server, server.is_server) == (False, True)
    evidence = run_failure_check(make_healthy_inventory(), "tree").evidence
    assert {name: evidence[n].member for n, name in enumerate(POD_NAMES)} == {n: n for n in POD_NAMES}


@pytest.mark.parametrize("probe", ["liveness", "readiness", "startup"])
def test_password_in_the_command_of_a_probe_is_hidden(probe):
    inventory = make_inventory_with_probe(f"{probe}Probe", make_exec_probe("sh", "-c", "ping-zk --password hunter2"))
    text = run_failure_check(inventory, probe).evidence[1].text
    assert "ping-zk" in text
    assert "hunter2" not in text
