"""The output of `zktui where`, and how `resume` and `abort` select and check a run."""

import json
from typing import Any, cast

import pytest
from msgspec.structs import replace

from tests.ui.conftest import utc_timezone  # noqa: F401  # a fixture
from tests.unit.cli.handlers.samples import LEASE_DENIED, NOW, PROD_RUN, RUN, STAGING_CONTEXT
from zktui.cli.handlers.resume import ResumeRequest, select_run
from zktui.cli.handlers.resume import _check_absent_run as check_absent_run  # pyright: ignore[reportPrivateUsage]
from zktui.cli.handlers.resume import _check_resumable as check_resumable  # pyright: ignore[reportPrivateUsage]
from zktui.cli.handlers.resume import _wait_until_free as wait_until_free  # pyright: ignore[reportPrivateUsage]
from zktui.cli.handlers.unfinished import UnfinishedOverview
from zktui.cli.handlers.where import build_overview_document, format_overview
from zktui.cli.main import main
from zktui.cli.parser import build_parser
from zktui.core.kube.objects import Node
from zktui.maintenance.model.options import NO_HOLD, Hold, HoldKind, OptionChanges, Options
from zktui.maintenance.model.read_errors import ReadFailure
from zktui.maintenance.model.run import UnfinishedRun
from zktui.safety.lease.run_header import RunStatus
from zktui.util.errors import BlockedError, NotPermittedError, UsageError

FOREIGN_RUN = replace(RUN, free=False, wait=24.0, confirmation=RUN.run_id)
"""Its owner on another machine has missed a renewal."""
ACTIVE_RUN = replace(RUN, free=False, wait=None, confirmation=RUN.run_id)
EMPTY_OVERVIEW = UnfinishedOverview(STAGING_CONTEXT)
NODES_TIMEOUT = ReadFailure("nodes", "no answer in 10 s")


@pytest.fixture(autouse=True)
def no_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zktui.cli.handlers.resume.is_interactive", lambda: False)


@pytest.mark.parametrize(
    "run",
    [
        pytest.param(RUN, id="exited"),
        pytest.param(replace(RUN, holder=""), id="released"),
        pytest.param(ACTIVE_RUN, id="active"),
        pytest.param(FOREIGN_RUN, id="foreign"),
        pytest.param(replace(FOREIGN_RUN, free=True, wait=0.0), id="expired"),
        pytest.param(replace(RUN, status=RunStatus.FAILED), id="failed"),
        pytest.param(replace(RUN, nodes=()), id="unreadable"),
        pytest.param(replace(RUN, nodes=RUN.nodes[:1]), id="all done"),
    ],
)
@pytest.mark.usefixtures("utc_timezone")
def test_run_is_described_with_state_and_next_commands(run: UnfinishedRun, snapshot) -> None:
    assert format_overview(replace(EMPTY_OVERVIEW, runs=(run,)), NOW) == snapshot


def describe_run(run, timestamp):
    return format_overview(replace(EMPTY_OVERVIEW, runs=(run,)), timestamp)


@pytest.mark.parametrize(
    "run",
    [
        pytest.param(PROD_RUN, id="other cluster"),
        pytest.param(replace(PROD_RUN, context=None, cordoned=("a", "b", "c")), id="unknown cluster"),
        pytest.param(replace(PROD_RUN, in_this_cluster=True, in_progress=True), id="unreadable lease"),
    ],
)
@pytest.mark.usefixtures("utc_timezone")
def test_journaled_run_is_described_with_its_cluster(run, snapshot, monkeypatch):
    monkeypatch.setenv("HOME", "/home/ann")
    text = format_overview(replace(EMPTY_OVERVIEW, journal_runs=(run,)), NOW)
    assert (str(run.ended_marker) in text) is not run.in_this_cluster
    assert text == snapshot


def test_suggested_commands_depend_on_run_state() -> None:
    text = describe_run(FOREIGN_RUN, NOW)
    assert f"zktui resume --take-over {RUN.run_id}" in text
    for alive in (ACTIVE_RUN, replace(FOREIGN_RUN, wait=39.0)):
        assert not any(word in describe_run(alive, NOW) for word in ("resume", "abort", "kubectl"))
    assert "--take-over" in describe_run(replace(FOREIGN_RUN, wait=40.0, renewed=NOW - 3600), NOW)
    blocked = replace(RUN, blocking_reason="The state of the run is corrupted.")
    aborted = replace(RUN, status=RunStatus.ABORTED, holder="")
    assert "kubectl uncordon node-2" in describe_run(aborted, NOW)
    assert "zktui abort" not in describe_run(aborted, NOW), "an aborted run cannot be aborted again"
    assert "zktui resume" not in describe_run(blocked, NOW) and "zktui abort" in describe_run(blocked, NOW)


def test_overview_names_owner_of_each_cordon() -> None:
    nodes = [
        Node("node-2", "n2", unschedulable=True, annotations={"zktui/run": RUN.run_id}),
        Node("node-7", "n7", unschedulable=True, annotations={"zktui/run": "20260101-000000-0000"}),
        Node("node-9", "n9", unschedulable=True),
    ]
    text = format_overview(replace(EMPTY_OVERVIEW, cordoned=tuple(nodes)), NOW)
    assert text.startswith("context staging\n\nNo unfinished")
    assert "node-7     run 20260101-000000-0000, ended" in text
    assert "node-9     not zktui" in text
    assert f"node-2     run {RUN.run_id}\n" in format_overview(
        replace(EMPTY_OVERVIEW, runs=(RUN,), cordoned=tuple(nodes)), NOW
    )


@pytest.mark.parametrize(
    ("overview", "code"),
    [
        (EMPTY_OVERVIEW, 0),
        (replace(EMPTY_OVERVIEW, read_failures=(LEASE_DENIED,)), 4),
        (replace(EMPTY_OVERVIEW, read_failures=(NODES_TIMEOUT,), cordoned=None), 3),
        (replace(EMPTY_OVERVIEW, read_failures=(NODES_TIMEOUT, LEASE_DENIED)), 4),
        (replace(EMPTY_OVERVIEW, read_failures=(LEASE_DENIED,), runs=(RUN,)), 3),
        (replace(EMPTY_OVERVIEW, journal_runs=(PROD_RUN,)), 3),
    ],
)
def test_overview_reports_nothing_unfinished_only_if_all_reads_succeed(overview: UnfinishedOverview, code: int) -> None:
    assert overview.exit_code == code
    text = format_overview(overview, NOW)
    assert ("No unfinished" in text) is (code == 0)
    for failure in overview.read_failures:
        assert str(failure) in text


def test_cordon_with_unreadable_run_is_not_reported_as_finished() -> None:
    node = Node("node-2", "n2", unschedulable=True, annotations={"zktui/run": RUN.run_id})
    text = format_overview(replace(EMPTY_OVERVIEW, cordoned=(node,), read_failures=(LEASE_DENIED,)), NOW)
    assert ", ended" not in text and "unknown" in text
    document = build_overview_document(replace(EMPTY_OVERVIEW, cordoned=None))
    assert document["cordoned"] is None, "unreadable nodes are null, not an empty list"


def test_run_in_other_context_is_shown_with_command_to_reach_it(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/ann")
    overview = replace(EMPTY_OVERVIEW, journal_runs=(PROD_RUN,))
    text = format_overview(overview, NOW)
    assert "prod (https://prod:6443)" in text
    assert "zktui --context prod -n zoo where" in text
    with pytest.raises(BlockedError) as exc_info:
        check_absent_run(overview, ResumeRequest())
    assert "context prod" in str(exc_info.value)
    assert f"zktui --context prod -n zoo resume {RUN.run_id}" in str(exc_info.value)


def test_resume_fails_when_lease_is_unreadable() -> None:
    with pytest.raises(NotPermittedError, match='cannot get resource "leases"'):
        check_absent_run(replace(EMPTY_OVERVIEW, read_failures=(LEASE_DENIED,)), ResumeRequest())
    local_run = replace(PROD_RUN, in_this_cluster=True)
    overview = replace(EMPTY_OVERVIEW, read_failures=(LEASE_DENIED,), journal_runs=(local_run,))
    with pytest.raises(BlockedError, match=RUN.run_id):
        check_absent_run(overview, ResumeRequest())
    check_absent_run(EMPTY_OVERVIEW, ResumeRequest())


def test_run_description_is_sanitized() -> None:
    raw = "\x1b[2J\u202e\r"
    text = describe_run(replace(RUN, note=raw, message=raw, holder=raw, next_step=raw, manual_commands=(raw,)), NOW)
    assert "\x1b" not in text and "\u202e" not in text and "\r" not in text


def test_overview_document_is_json_with_expected_fields() -> None:
    document = json.loads(
        json.dumps(build_overview_document(replace(EMPTY_OVERVIEW, runs=(RUN, FOREIGN_RUN), journal_runs=(PROD_RUN,))))
    )
    assert (document["kind"], document["context"], document["cordoned"]) == ("Where", "staging", [])
    assert document["remembered"][0]["context"] == "prod"
    first, second = document["runs"]
    assert (first["free"], first["wait"], first["takeOver"]) == (True, 0.0, None)
    assert (second["free"], second["takeOver"]) == (False, RUN.run_id)
    assert first["nodes"][1] == {"node": "node-2", "uid": "n2", "step": "drain", "cordoned": True}


def test_select_run_requires_unambiguous_id() -> None:
    other = replace(RUN, run_id="20261123-220000-cd34")
    assert select_run((), ResumeRequest()) is None
    assert select_run((RUN,), ResumeRequest()) is RUN
    assert select_run((RUN, other), ResumeRequest(run=other.run_id)) is other
    with pytest.raises(UsageError, match=f"{RUN.run_id}.*{other.run_id}"):
        select_run((RUN, other), ResumeRequest())
    with pytest.raises(UsageError, match="nonsense"):
        select_run((RUN,), ResumeRequest(run="nonsense"))


@pytest.mark.parametrize(
    ("run", "resume_request", "error", "expected"),
    [
        (ACTIVE_RUN, ResumeRequest(confirmation=RUN.run_id), BlockedError, "this machine"),
        (FOREIGN_RUN, ResumeRequest(yes=True), BlockedError, f"zktui resume --take-over {RUN.run_id}"),
        (FOREIGN_RUN, ResumeRequest(yes=True, abort=True), BlockedError, f"zktui abort --take-over {RUN.run_id}"),
        (RUN, ResumeRequest(), UsageError, "--yes"),
        (replace(RUN, blocking_reason="It is corrupted."), ResumeRequest(yes=True), BlockedError, "It is corrupted."),
        (replace(RUN, options=Options()), ResumeRequest(yes=True), UsageError, "--hold"),
    ],
)
def test_check_resumable_rejects_without_terminal(
    run: UnfinishedRun, resume_request: ResumeRequest, error: type[Exception], expected: str
) -> None:
    """--yes confirms only the start of the run."""
    with pytest.raises(error) as exc_info:
        check_resumable(run, resume_request)
    assert expected in str(exc_info.value)


@pytest.mark.parametrize(
    ("run", "resume_request"),
    [
        (RUN, ResumeRequest(yes=True)),
        (FOREIGN_RUN, ResumeRequest(confirmation=RUN.run_id)),
        (replace(RUN, options=Options()), ResumeRequest(yes=True, changes=OptionChanges(NO_HOLD))),
        (replace(RUN, options=Options(), blocking_reason="It is corrupted."), ResumeRequest(yes=True, abort=True)),
    ],
)
def test_check_resumable_accepts_confirmed_request(run: UnfinishedRun, resume_request: ResumeRequest) -> None:
    check_resumable(run, resume_request)


def test_resume_flags_parse_and_conflicting_ids_are_rejected() -> None:
    args = build_parser().parse_args(["resume", "--take-over", "r", "--hold", "30s", "-o", "jsonl", "-n", "kafka"])
    assert (args.command, args.take_over, args.output) == ("resume", "r", "jsonl")
    assert args.hold == Hold(HoldKind.SECONDS, 30.0)
    assert main(["abort", "one", "--take-over", "two"]) == 2


class StubMaintenanceService:
    """A service whose scans return the given results in order: a run, a read failure, or None for no run."""

    def __init__(self, *results: UnfinishedRun | ReadFailure | None) -> None:
        self.results = list(results)
        self.read_failures: tuple[ReadFailure, ...] = ()

    async def list_unfinished(self) -> tuple[UnfinishedRun, ...]:
        result = self.results.pop(0)
        self.read_failures = (result,) if isinstance(result, ReadFailure) else ()
        return (result,) if isinstance(result, UnfinishedRun) else ()


async def test_lease_wait_survives_transient_read_failure(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("zktui.cli.handlers.resume.LEASE_POLL_INTERVAL", 0.0)
    service: Any = StubMaintenanceService(NODES_TIMEOUT, FOREIGN_RUN, NODES_TIMEOUT, replace(FOREIGN_RUN, free=True))
    assert (await wait_until_free(service, FOREIGN_RUN)).free
    assert capsys.readouterr().err.count("no answer in 10 s") == 1
    with pytest.raises(NotPermittedError, match='cannot get resource "leases"'):
        await wait_until_free(cast(Any, StubMaintenanceService(LEASE_DENIED)), FOREIGN_RUN)
    with pytest.raises(BlockedError, match="already ended"):
        await wait_until_free(cast(Any, StubMaintenanceService(None)), FOREIGN_RUN)
