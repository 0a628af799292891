"""What `zktui where` says, and which run `resume` and `abort` take."""

from __future__ import annotations

import dataclasses
import json
from pathlib import Path
from typing import Any, cast

import pytest
from msgspec.structs import replace

from zktui.cli.handlers.resume import ResumeRequest, select_run
from zktui.cli.handlers.resume import _check_absent_run as not_here  # pyright: ignore[reportPrivateUsage]
from zktui.cli.handlers.resume import _check_resumable as refuse  # pyright: ignore[reportPrivateUsage]  # its table of refusals
from zktui.cli.handlers.resume import _wait_until_free as free  # pyright: ignore[reportPrivateUsage]
from zktui.cli.handlers.unfinished import UnfinishedOverview
from zktui.cli.handlers.where import (
    build_overview_document,
    describe_lease,
    describe_run,
    format_headline,
    format_overview,
)
from zktui.cli.main import main
from zktui.cli.parser import build_parser
from zktui.core.interfaces import ClusterContext
from zktui.core.kube.objects import Node
from zktui.maintenance.model.read_errors import ReadFailure
from zktui.maintenance.model.run import Hold, HoldKind, NodeRun, NodeStep, Options, RunStatus, UnfinishedRun
from zktui.maintenance.resume.from_journals import JournaledRun
from zktui.util.errors import BlockedError, NotPermittedError, UsageError

NOW = 1_800_000_000.0
RUN = UnfinishedRun(
    run_id="20261123-210635-ab12",
    namespace="default",
    holder="ann@laptop/1 (20261123-210635-ab12)",
    started=NOW - 725,
    renewed=NOW - 90,
    status=RunStatus.RUNNING,
    message="zk-1 terminates",
    nodes=(
        NodeRun("node-1", "n1", NodeStep.VERIFIED),
        NodeRun("node-2", "n2", NodeStep.DRAIN, cordoned_by_us=True),
        NodeRun("node-3", "n3"),
    ),
    cordoned=("node-2",),
    members_down=("zk-1",),
    note="new kernel",
    options=Options(hold=Hold(HoldKind.SECONDS, 1.0)),
    free=True,
    wait=0.0,
    confirmation="",
    next_step="Continue draining node-2: wait until zk-1 has left.",
    manual_commands=("kubectl uncordon node-2",),
)
ANOTHERS = replace(RUN, free=False, wait=40.0, confirmation=RUN.run_id)
ALIVE = replace(RUN, free=False, wait=None, confirmation=RUN.run_id)
PLACE = ClusterContext("staging", "c", "https://staging:6443", "ann", "default", "/home/ann/.kube/config")
EMPTY = UnfinishedOverview(PLACE)
LEASE = ReadFailure("the lease default/zktui-maintenance", 'cannot get resource "leases"', denied=True)
SILENT = ReadFailure("nodes", "no answer in 10 s")
IN_PROD = JournaledRun(
    "20261123-210635-ab12",
    dataclasses.replace(PLACE, context="prod", server="https://prod:6443"),
    "ann@laptop/1",
    RunStatus.RUNNING,
    (),
    ("node-2",),
    frozenset({"zoo"}),
    NOW - 90,
    in_progress=False,
    ended_marker=Path("/state/runs/20261123-210635-ab12.over"),
)


@pytest.fixture(autouse=True)
def no_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zktui.cli.handlers.resume.is_interactive", lambda: False)


def test_a_person_in_a_hurry_is_told_everything() -> None:
    assert describe_run(RUN, NOW).splitlines()[2:] == [
        "  its process, on this machine, is gone",
        "  note: new kernel",
        "  it said: zk-1 terminates",
        "",
        "  NODE     STEP       CORDONED",
        "  node-1   verified",
        "  node-2   drain      by this run",
        "  node-3   pending",
        "",
        "  Not known to be back: zk-1",
        "",
        "  Next: Continue draining node-2: wait until zk-1 has left.",
        "  To continue: zktui resume 20261123-210635-ab12",
        "  To end it:   zktui abort 20261123-210635-ab12",
        "  By hand:",
        "    kubectl uncordon node-2",
    ]
    assert describe_run(RUN, NOW).startswith("Run 20261123-210635-ab12: unfinished, draining node-2\n  begun ")
    assert "(12m ago) by ann@laptop/1" in describe_run(RUN, NOW)


@pytest.mark.parametrize(
    ("run", "words"),
    [
        (RUN, "its process, on this machine, is gone"),
        (replace(RUN, holder=""), "its lease was released"),
        (ALIVE, "it is under way: ann@laptop/1"),
        (ANOTHERS, "checking whether it is still active takes 40 s"),
        (
            replace(ANOTHERS, free=True, wait=0.0),
            "its lease is no longer renewed: its lease was renewed 90s ago by its holder",
        ),
    ],
)
def test_whose_it_is(run: UnfinishedRun, words: str) -> None:
    assert describe_lease(run, NOW).startswith(words)


@pytest.mark.parametrize(
    ("run", "words"),
    [
        (replace(RUN, status=RunStatus.FAILED), "failed, and node-2 is left cordoned"),
        (replace(RUN, nodes=()), "unfinished, and what it has written can't be used"),
        (replace(RUN, nodes=RUN.nodes[:1]), "every node is done, and it was not ended"),
    ],
)
def test_how_it_stands(run: UnfinishedRun, words: str) -> None:
    assert format_headline(run) == words


def test_anothers_run_takes_its_id() -> None:
    told = describe_run(ANOTHERS, NOW)
    assert f"zktui resume --take-over {RUN.run_id}" in told
    assert "zktui resume" not in describe_run(ALIVE, NOW), "it goes on where it is"
    refused = replace(RUN, blocking_reason="The state of the run is corrupted.")
    over = replace(RUN, status=RunStatus.ABORTED)
    assert "It is over. Once uncordoned, as below, it leaves nothing: node-2" in describe_run(over, NOW)
    assert "To end it" not in describe_run(over, NOW), "it was ended, and ending it once more changes nothing"
    assert "To continue" not in describe_run(refused, NOW) and "To end it" in describe_run(refused, NOW)


def test_every_cordon_is_named_with_whose_it_is() -> None:
    nodes = [
        Node("node-2", "n2", unschedulable=True, annotations={"zktui/run": RUN.run_id}),
        Node("node-7", "n7", unschedulable=True, annotations={"zktui/run": "20260101-000000-0000"}),
        Node("node-9", "n9", unschedulable=True),
    ]
    told = format_overview(replace(EMPTY, cordoned=tuple(nodes)), NOW)
    assert told.startswith("context staging\n\nNothing is unfinished.")
    assert "node-7     run 20260101-000000-0000, which is over" in told
    assert "node-9     someone else, not by zktui" in told
    assert f"node-2     run {RUN.run_id}\n" in format_overview(replace(EMPTY, runs=(RUN,), cordoned=tuple(nodes)), NOW)


@pytest.mark.parametrize(
    ("found", "code"),
    [
        (EMPTY, 0),
        (replace(EMPTY, read_failures=(LEASE,)), 4),
        (replace(EMPTY, read_failures=(SILENT,), cordoned=None), 3),
        (replace(EMPTY, read_failures=(SILENT, LEASE)), 4),
        (replace(EMPTY, read_failures=(LEASE,), runs=(RUN,)), 3),
        (replace(EMPTY, journal_runs=(IN_PROD,)), 3),
    ],
)
def test_only_what_could_be_read_is_called_finished(found: UnfinishedOverview, code: int) -> None:
    assert found.exit_code == code
    told = format_overview(found, NOW)
    assert ("Nothing is unfinished." in told) is (code == 0)
    for each in found.read_failures:
        assert str(each) in told


def test_a_cordon_whose_run_can_not_be_looked_up_is_not_called_over() -> None:
    node = Node("node-2", "n2", unschedulable=True, annotations={"zktui/run": RUN.run_id})
    told = format_overview(replace(EMPTY, cordoned=(node,), read_failures=(LEASE,)), NOW)
    assert "which is over" not in told and "of which nothing else is known" in told
    assert build_overview_document(replace(EMPTY, cordoned=None))["cordoned"] is None, "unknown is not an empty list"


def test_a_run_of_another_context_is_named_with_the_command_that_leads_there(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/ann")
    found = replace(EMPTY, journal_runs=(IN_PROD,))
    told = format_overview(found, NOW)
    assert "context prod (https://prod:6443)" in told
    assert "zktui --context prod -n zoo where" in told
    with pytest.raises(BlockedError) as refused:
        not_here(found, ResumeRequest())
    assert "is of context prod" in str(refused.value)
    assert f"zktui --context prod -n zoo resume {RUN.run_id}" in str(refused.value)


def test_resume_does_not_call_finished_what_it_may_not_see() -> None:
    with pytest.raises(NotPermittedError, match=r"Whether anything is unfinished is not known.*cannot get"):
        not_here(replace(EMPTY, read_failures=(LEASE,)), ResumeRequest())
    with pytest.raises(BlockedError, match=f"Run {RUN.run_id} can't be resumed"):
        not_here(
            replace(EMPTY, read_failures=(LEASE,), journal_runs=(replace(IN_PROD, in_this_cluster=True),)),
            ResumeRequest(),
        )
    not_here(EMPTY, ResumeRequest())


def test_nothing_in_it_is_obeyed_by_a_terminal() -> None:
    evil = "\x1b[2J\u202e\r"
    told = describe_run(
        replace(RUN, note=evil, message=evil, holder=evil, next_step=evil, manual_commands=(evil,)), NOW
    )
    assert "\x1b" not in told and "\u202e" not in told and "\r" not in told


def test_the_document_can_be_read_by_programs() -> None:
    told = json.loads(
        json.dumps(build_overview_document(replace(EMPTY, runs=(RUN, ANOTHERS), journal_runs=(IN_PROD,))))
    )
    assert (told["kind"], told["context"], told["cordoned"]) == ("Where", "staging", [])
    assert told["remembered"][0]["context"] == "prod"
    first, second = told["runs"]
    assert (first["free"], first["wait"], first["takeOver"]) == (True, 0.0, None)
    assert (second["free"], second["takeOver"]) == (False, RUN.run_id)
    assert first["nodes"][1] == {"node": "node-2", "uid": "n2", "step": "drain", "cordoned": True}


def test_which_run_is_meant() -> None:
    other = replace(RUN, run_id="20261123-220000-cd34")
    assert select_run((), ResumeRequest()) is None
    assert select_run((RUN,), ResumeRequest()) is RUN
    assert select_run((RUN, other), ResumeRequest(run=other.run_id)) is other
    with pytest.raises(UsageError, match="Several runs are unfinished"):
        select_run((RUN, other), ResumeRequest())
    with pytest.raises(UsageError, match="no unfinished run nonsense"):
        select_run((RUN,), ResumeRequest(run="nonsense"))


@pytest.mark.parametrize(
    ("run", "taking", "error", "words"),
    [
        (ALIVE, ResumeRequest(confirmation=RUN.run_id), BlockedError, "under way"),
        (ANOTHERS, ResumeRequest(yes=True), BlockedError, f"zktui resume --take-over {RUN.run_id}"),
        (ANOTHERS, ResumeRequest(yes=True, abort=True), BlockedError, f"zktui abort --take-over {RUN.run_id}"),
        (RUN, ResumeRequest(), UsageError, "no terminal to ask"),
        (replace(RUN, blocking_reason="It is corrupted."), ResumeRequest(yes=True), BlockedError, "It is corrupted."),
        (replace(RUN, options=Options()), ResumeRequest(yes=True), UsageError, "asks before it uncordons"),
    ],
)
def test_what_is_refused_without_a_terminal(
    run: UnfinishedRun, taking: ResumeRequest, error: type[Exception], words: str
) -> None:
    """--yes answers the question whether to begin, and nothing else."""
    with pytest.raises(error) as refused:
        refuse(run, taking)
    assert words in str(refused.value)


@pytest.mark.parametrize(
    ("run", "taking"),
    [
        (RUN, ResumeRequest(yes=True)),
        (ANOTHERS, ResumeRequest(confirmation=RUN.run_id)),
        (replace(RUN, options=Options()), ResumeRequest(yes=True, hold=Hold(HoldKind.SECONDS, 0.0))),
        (replace(RUN, options=Options(), blocking_reason="It is corrupted."), ResumeRequest(yes=True, abort=True)),
    ],
)
def test_what_is_not_refused(run: UnfinishedRun, taking: ResumeRequest) -> None:
    refuse(run, taking)


def test_flags() -> None:
    given = build_parser().parse_args(["resume", "--take-over", "r", "--hold", "30s", "-o", "jsonl", "-n", "kafka"])
    assert (given.command, given.take_over, given.hold, given.output) == (
        "resume",
        "r",
        Hold(HoldKind.SECONDS, 30.0),
        "jsonl",
    )
    assert main(["abort", "one", "--take-over", "two"]) == 2


class Watching:
    """A desk whose looks find this, one after another: a run, or what could not be read."""

    def __init__(self, *looks: UnfinishedRun | ReadFailure | None) -> None:
        self.looks = list(looks)
        self.read_failures: tuple[ReadFailure, ...] = ()

    async def list_unfinished(self) -> tuple[UnfinishedRun, ...]:
        found = self.looks.pop(0)
        self.read_failures = (found,) if isinstance(found, ReadFailure) else ()
        return (found,) if isinstance(found, UnfinishedRun) else ()


async def test_a_lease_that_is_not_read_once_is_watched_on(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("zktui.cli.handlers.resume.LEASE_POLL_INTERVAL", 0.0)
    desk: Any = Watching(SILENT, ANOTHERS, SILENT, replace(ANOTHERS, free=True))
    assert (await free(desk, ANOTHERS)).free
    assert capsys.readouterr().err.count("no answer in 10 s") == 1
    with pytest.raises(NotPermittedError, match="not known: the lease"):
        await free(cast(Any, Watching(LEASE)), ANOTHERS)
    with pytest.raises(BlockedError, match="has ended"):
        await free(cast(Any, Watching(None)), ANOTHERS)
