from __future__ import annotations

import argparse
from operator import itemgetter

import pytest

from zktui.cli.arguments import parse_duration
from zktui.cli.commands.maintain import build_request
from zktui.cli.handlers.maintain import format_event, get_exit_code, get_plan_exit_code
from zktui.cli.handlers.output import TextColumn, format_table
from zktui.cli.handlers.plan import build_plan_document, format_plan
from zktui.cli.main import main
from zktui.cli.parser import build_parser, normalize_bool_flags
from zktui.core.kube.objects import PodKey
from zktui.maintenance.model.run import (
    Finding,
    FindingLevel,
    Gate,
    GateName,
    GateStatus,
    JournalEvent,
    NodePlan,
    NodeRun,
    NodeStep,
    Options,
    Plan,
    PodRun,
    PodStep,
    Run,
    RunStatus,
)
from zktui.util.text import format_age, format_count, sanitize


def plan(*findings: Finding) -> Plan:
    return Plan((), (NodePlan("node-1", "n1", False, (), ()),), Options(), findings, 0.0, 0, 0)


def run(status: RunStatus, *gates: Gate) -> Run:
    pod = PodRun(PodKey("default", "zk-0", "u"), True, PodStep.GATE, gates=gates)
    return Run("r", plan(), status, (NodeRun("node-1", "n1", NodeStep.ACQUIRE, (pod,)),))


@pytest.mark.parametrize(
    ("typed", "seconds"),
    [("0", 0.0), ("90", 90.0), ("1.5", 1.5), ("90s", 90.0), ("5m", 300.0), ("1h30m", 5400.0), ("250ms", 0.25)],
)
def test_durations_as_kubectl_takes_them(typed: str, seconds: float) -> None:
    assert parse_duration(typed) == seconds


@pytest.mark.parametrize("typed", ["", "soon", "-5", "5x", "m5", "5m5", "1d"])
def test_what_is_no_duration(typed: str) -> None:
    with pytest.raises(argparse.ArgumentTypeError):
        parse_duration(typed)


def test_flags_of_where_survive_the_command() -> None:
    given = build_parser().parse_args(["--context", "prod", "-A", "status", "-o", "json"])
    assert (given.context, given.all_namespaces, given.command, given.output) == ("prod", True, "status", "json")
    given = build_parser().parse_args(["status", "--context", "prod"])
    assert given.context == "prod"


def test_wrong_flags_are_said_in_one_line(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as ended:
        main(["maintain", "node-1", "--spare", "some"])
    assert ended.value.code == 2
    assert capsys.readouterr().err == (
        "zktui maintain: argument --spare: 'some' is not a whole number. Try: zktui maintain --help\n"
    )


def test_every_option_of_kubectl_drain_has_its_name_here() -> None:
    """`kubectl drain --help` of 1.32 to 1.37, each as it may be typed there."""
    typed = ["--chunk-size=250", "--delete-emptydir-data=true", "--disable-eviction=false", "--dry-run=server"]
    typed += ["--force=false", "--grace-period=-1", "--ignore-daemonsets=1", "--pod-selector=app=web", "-l", "pool=zk"]
    typed += ["--skip-wait-for-delete-timeout=5", "--timeout=0s"]
    given = build_parser().parse_args(normalize_bool_flags(["maintain", "node-1", *typed]))
    assert (given.delete_emptydir_data, given.ignore_daemonsets) == (True, True)
    assert (given.force, given.disable_eviction) == (False, False)
    assert (given.dry_run, given.nodes, given.selector) == ("server", ["node-1"], "pool=zk")


@pytest.mark.parametrize(("dry", "plan"), [("server", True), ("client", True), ("none", False)])
def test_a_dry_run_is_a_plan(dry: str, plan: bool) -> None:
    given = build_parser().parse_args(["maintain", "node-1", f"--dry-run={dry}"])
    assert build_request(given).plan_only is plan


def test_deleting_past_a_budget_is_known_and_refused(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["maintain", "node-1", "--disable-eviction", "--yes"]) == 2
    told = capsys.readouterr().err
    assert "deletes pods past their budgets, which zktui never does: nothing was changed." in told


@pytest.mark.parametrize("option", ["--selector", "--pod-selector"])
def test_a_selector_that_is_none_is_a_wrong_command_line(option: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["maintain", "node-1", option, "pool=("]) == 2
    assert f"{option}: not a label selector: 'pool=('." in capsys.readouterr().err


def test_maintain_needs_nodes_in_one_way_or_another(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["maintain"]) == 2
    told = capsys.readouterr().err
    assert told == "zktui: No node was named. Name nodes, or give --selector or --ensemble-nodes.\n"


def test_columns_are_as_wide_as_what_is_in_them() -> None:
    shown = format_table(
        [("zk-0", "1"), ("zookeeper-10", "200")],
        TextColumn("NAME", itemgetter(0)),
        TextColumn("N", itemgetter(1), align_right=True),
    )
    assert shown == "NAME             N\nzk-0             1\nzookeeper-10   200"


def test_wide_characters_take_two_columns() -> None:
    columns = TextColumn("A", itemgetter(0)), TextColumn("B", itemgetter(1))
    assert format_table([("日本", "x"), ("abc", "y")], *columns) == "A      B\n日本   x\nabc    y"


@pytest.mark.parametrize(
    ("raw", "shown"),
    [("plain", "plain"), ("\x1b[31mred\x07", "␛[31mred␇"), ("a\u202eb", "a\\u202eb"), ("tab\there", "tab␉here")],
)
def test_nothing_from_outside_is_obeyed(raw: str, shown: str) -> None:
    assert sanitize(raw) == shown
    assert format_table([raw], TextColumn("A", str)).splitlines()[1] == shown


@pytest.mark.parametrize(
    ("seconds", "shown"),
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
def test_ages_as_kubectl_shows_them(seconds: float, shown: str) -> None:
    assert format_age(seconds) == shown


def test_counting() -> None:
    assert (format_count(1, "node"), format_count(2, "node"), format_count(0, "eviction")) == (
        "1 node",
        "2 nodes",
        "no evictions",
    )


CLOSED = Gate(GateName.BUDGET, GateStatus.BLOCKED, "allows 0", 0.0)
OPEN = Gate(GateName.BUDGET, GateStatus.OK, "allows 1", 0.0)


@pytest.mark.parametrize(
    ("ended", "interrupted", "code"),
    [
        (run(RunStatus.DONE), False, 0),
        (run(RunStatus.DONE), True, 0),
        (run(RunStatus.ABORTED), True, 130),
        (run(RunStatus.ABORTED), False, 1),
        (run(RunStatus.FAILED, OPEN), False, 1),
        (run(RunStatus.FAILED, OPEN, CLOSED), False, 3),
    ],
)
def test_exit_codes_of_a_run(ended: Run, interrupted: bool, code: int) -> None:
    assert get_exit_code(ended, interrupted=interrupted) == code


STOP = Finding(FindingLevel.STOP, "no quorum", "bring it back", "no-quorum")
DENIED = Finding(FindingLevel.STOP, "not permitted: patch nodes", "", "permission")
DEGRADED = Finding(FindingLevel.WARN, "2 of 3 voters serve", "", "degraded")
CLOSED = Finding(FindingLevel.WARN, "The run would wait before evicting zk-1", "", "gate-closed")


@pytest.mark.parametrize(
    ("findings", "code", "last"),
    [
        ((), 0, "go: nothing in the review says stop"),
        ((STOP,), 3, "no-go: 1 stop"),
        ((STOP, DENIED), 3, "no-go: 2 stops"),
        ((DENIED,), 4, "no-go: 1 stop"),
        ((DEGRADED,), 0, "go: nothing in the review says stop"),
        ((DEGRADED, CLOSED), 3, "no-go now: a run would wait before its first eviction"),
    ],
)
def test_go_or_no_go(findings: tuple[Finding, ...], code: int, last: str) -> None:
    reviewed = plan(*findings)
    assert get_plan_exit_code(reviewed) == code
    assert format_plan(reviewed).splitlines()[-1] == last
    assert build_plan_document(reviewed)["go"] is (code == 0)


def test_a_line_of_the_journal_obeys_nothing() -> None:
    shown = format_event(JournalEvent(1, 1_700_000_000.0, "note", "pod \x1b[2Jgone"))
    assert shown.endswith("  pod ␛[2Jgone")
    assert len(shown.split("  ")[0]) == len("10:21:02")
