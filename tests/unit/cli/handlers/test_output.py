"""Argument parsing, text formatting and exit codes of the headless commands."""

import argparse
from operator import itemgetter

import pytest

from zktui.cli.arguments import parse_duration
from zktui.cli.commands.maintain import build_request
from zktui.cli.handlers.maintain import format_plan, get_plan_exit_code
from zktui.cli.handlers.output import ProgressPrinter, TextColumn, format_table
from zktui.cli.handlers.plan_json import plan_to_json
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.cli.main import main
from zktui.cli.parser import build_parser, normalize_bool_flags
from zktui.core.kube.objects import PodKey
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import NodePlan, Plan
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep, Run
from zktui.maintenance.planner.document.verdict import VerdictKind, build_verdict
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.util.text import format_age, format_count, sanitize


def make_plan(*findings: Finding) -> Plan:
    return Plan((), (NodePlan("node-1", "n1", False, (), ()),), Options(), findings, 0, 0)


def make_run(status: RunStatus, *gates: Gate) -> Run:
    pod = PodRun(PodKey("default", "zk-0", "u"), True, PodStep.GATE, gates=gates)
    return Run("r", make_plan(), status, (NodeRun("node-1", "n1", NodeStep.ACQUIRE, (pod,)),))


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("0", 0.0), ("90", 90.0), ("1.5", 1.5), ("90s", 90.0), ("5m", 300.0), ("1h30m", 5400.0), ("250ms", 0.25)],
)
def test_parse_duration_accepts_kubectl_formats(text: str, seconds: float) -> None:
    assert parse_duration(text) == seconds


@pytest.mark.parametrize("text", ["", "soon", "-5", "5x", "m5", "5m5", "1d"])
def test_parse_duration_rejects_invalid_text(text: str) -> None:
    with pytest.raises(argparse.ArgumentTypeError):
        parse_duration(text)


def test_connection_flags_work_before_and_after_subcommand() -> None:
    args = build_parser().parse_args(["--context", "prod", "-A", "status", "-o", "json"])
    assert (args.context, args.all_namespaces, args.command, args.output) == ("prod", True, "status", "json")
    args = build_parser().parse_args(["status", "--context", "prod"])
    assert args.context == "prod"


def test_invalid_flag_prints_one_line_error(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as exc_info:
        main(["maintain", "node-1", "--spare", "some"])
    assert exc_info.value.code == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith("zktui maintain: argument --spare: 'some' ") and "zktui maintain --help" in line


def test_maintain_accepts_every_kubectl_drain_flag() -> None:
    """The flags are those of `kubectl drain --help` in 1.32 to 1.37, in forms that kubectl accepts."""
    flags = ["--chunk-size=250", "--delete-emptydir-data=true", "--disable-eviction=false", "--dry-run=server"]
    flags += ["--force=false", "--grace-period=-1", "--ignore-daemonsets=1", "--pod-selector=app=web", "-l", "pool=zk"]
    flags += ["--skip-wait-for-delete-timeout=5", "--timeout=0s"]
    args = build_parser().parse_args(normalize_bool_flags(["maintain", "node-1", *flags]))
    assert (args.delete_emptydir_data, args.ignore_daemonsets) == (True, True)
    assert (args.force, args.disable_eviction) == (False, False)
    assert (args.dry_run, args.nodes, args.selector) == ("server", ["node-1"], "pool=zk")


@pytest.mark.parametrize(("dry_run", "plan_only"), [("server", True), ("client", True), ("none", False)])
def test_dry_run_maps_to_plan_only(dry_run: str, plan_only: bool) -> None:
    args = build_parser().parse_args(["maintain", "node-1", f"--dry-run={dry_run}"])
    assert build_request(args).plan_only is plan_only


def test_disable_eviction_is_recognized_and_rejected(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["maintain", "node-1", "--disable-eviction", "--yes"]) == 2
    err = capsys.readouterr().err
    assert "--disable-eviction" in err and "PDB" in err


@pytest.mark.parametrize("option", ["--selector", "--pod-selector"])
def test_invalid_selector_is_usage_error(option: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["maintain", "node-1", option, "pool=("]) == 2
    assert f"{option}: invalid label selector: 'pool=('." in capsys.readouterr().err


def test_maintain_requires_node_selection(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["maintain"]) == 2
    err = capsys.readouterr().err
    assert err.count("\n") == 1 and "--selector" in err and "--ensemble-nodes" in err


def test_table_columns_fit_their_content() -> None:
    table = format_table(
        [("zk-0", "1"), ("zookeeper-10", "200")],
        TextColumn("NAME", itemgetter(0)),
        TextColumn("N", itemgetter(1), align_right=True),
    )
    assert table == "NAME             N\nzk-0             1\nzookeeper-10   200"


def test_wide_characters_take_two_columns() -> None:
    columns = TextColumn("A", itemgetter(0)), TextColumn("B", itemgetter(1))
    assert format_table([("日本", "x"), ("abc", "y")], *columns) == "A      B\n日本   x\nabc    y"


@pytest.mark.parametrize(
    ("raw", "expected"),
    [("plain", "plain"), ("\x1b[31mred\x07", "␛[31mred␇"), ("a\u202eb", "a\\u202eb"), ("tab\there", "tab␉here")],
)
def test_control_characters_are_sanitized(raw: str, expected: str) -> None:
    assert sanitize(raw) == expected
    assert format_table([raw], TextColumn("A", str)).splitlines()[1] == expected


@pytest.mark.parametrize(
    ("seconds", "expected"),
    [
        (0, "0s"),
        (119, "119s"),
        (130, "2m10s"),
        (180, "3m"),
        (3000, "50m"),
        (12000, "3h20m"),
        (40000, "11h"),
        (200000, "2d7h"),
    ],
)
def test_format_age_matches_kubectl(seconds: float, expected: str) -> None:
    assert format_age(seconds) == expected


def test_format_count_pluralizes() -> None:
    texts = (format_count(1, "node"), format_count(2, "node"), format_count(0, "eviction"))
    assert texts == ("1 node", "2 nodes", "no evictions")


BLOCKED_GATE = Gate(GateName.BUDGET, GateStatus.BLOCKED, "allows 0", 0.0)
OPEN_GATE = Gate(GateName.BUDGET, GateStatus.OK, "allows 1", 0.0)


@pytest.mark.parametrize(
    ("run", "interrupted", "code"),
    [
        (make_run(RunStatus.DONE), False, 0),
        (make_run(RunStatus.DONE), True, 0),
        (make_run(RunStatus.ABORTED), True, 130),
        (make_run(RunStatus.ABORTED), False, 1),
        (make_run(RunStatus.FAILED, OPEN_GATE), False, 1),
        (make_run(RunStatus.FAILED, OPEN_GATE, BLOCKED_GATE), False, 3),
    ],
)
def test_run_exit_code_reflects_status_and_gates(run: Run, interrupted: bool, code: int) -> None:
    assert get_exit_code(run, interrupted=interrupted) == code


STOP = Finding(FindingLevel.STOP, "no quorum", "bring it back", "no-quorum")
DENIED = Finding(FindingLevel.STOP, "not permitted: patch nodes", "", "permission")
DEGRADED = Finding(FindingLevel.WARN, "2 of 3 voters serve", "", "degraded")
GATE_CLOSED = Finding(FindingLevel.WARN, "The run would wait before evicting zk-1", "", "gate-closed")


@pytest.mark.parametrize(
    ("findings", "code", "kind"),
    [
        ((), 0, VerdictKind.READY),
        ((STOP,), 3, VerdictKind.BLOCKED),
        ((STOP, DENIED), 3, VerdictKind.BLOCKED),
        ((DENIED,), 4, VerdictKind.BLOCKED),
        ((DEGRADED,), 0, VerdictKind.READY_WITH_WARNINGS),
        ((DEGRADED, GATE_CLOSED), 3, VerdictKind.WOULD_WAIT),
    ],
)
def test_plan_verdict_and_exit_code_follow_findings(
    findings: tuple[Finding, ...], code: int, kind: VerdictKind
) -> None:
    plan = make_plan(*findings)
    assert get_plan_exit_code(plan) == code
    assert build_verdict(plan).kind is kind
    assert format_plan(plan).startswith("OK" if code == 0 else "Blocked")
    assert plan_to_json(plan)["go"] is (code == 0)


def test_journal_event_is_sanitized(capsys) -> None:
    ProgressPrinter().print_line(1_700_000_000.0, "pod \x1b[2Jgone")
    line = capsys.readouterr().out.removesuffix("\n")
    assert line.endswith("  pod ␛[2Jgone")
    assert len(line.split("  ")[0]) == len("10:21:02")
