"""`zktui runs`: list the past runs of this machine, or rebuild the report of one from its journal."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.output import TextColumn, echo, echo_json, format_table, warn
from zktui.core.kube.unstructured import get_strings
from zktui.maintenance.model.run import JsonValue
from zktui.maintenance.report.archive import PastRun, find_runs, list_runs
from zktui.maintenance.report.as_json import to_document, to_jsonl
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import RunReport
from zktui.maintenance.state.journal_metadata import parse_context
from zktui.util.errors import EXIT_FAILED, EXIT_OK, UsageError
from zktui.util.text import format_age, format_datetime, sanitize

OutputFormat = Literal["text", "json", "jsonl"]


class RunsRequest(Struct, frozen=True):
    """The arguments of `zktui runs`. If `run` is empty, all runs are listed."""

    run: str = ""
    output: OutputFormat = "text"


def show_runs(state_dir: Path, request: RunsRequest) -> int:
    """Print the list of runs, or one report. Return 1 if that run is unreadable. Raises UsageError if it is unknown."""
    if not request.run:
        return _print_runs(list_runs(state_dir), state_dir, request.output)
    candidates = find_runs(state_dir, request.run)
    matches = [run for run in candidates if run.id == request.run] or list(candidates)
    if not matches:
        raise UsageError(f"There is no run {sanitize(request.run)} in {state_dir / 'runs'}.", "See: zktui runs")
    if len(matches) > 1:
        names = ", ".join(run.id for run in matches[:5])
        raise UsageError(f"{sanitize(request.run)} may be any of {sanitize(names)}.", "Give more of its id.")
    return _print_report(matches[0], request.output)


def _print_runs(runs: Sequence[PastRun], state_dir: Path, output: OutputFormat) -> int:
    if output == "json":
        documents: list[JsonValue] = [_build_run_document(run) for run in runs]
        echo_json({"apiVersion": "zktui/v1", "kind": "RunList", "runs": documents}, indent=2)
    elif output == "jsonl":
        for run in runs:
            echo_json({"kind": "Run", **_build_run_document(run)})
    elif not runs:
        echo(f"No run has been made from here: {state_dir / 'runs'} has none.")
    else:
        echo(_format_runs(runs))
    for run in runs:
        if run.problem:
            warn(f"{sanitize(run.id)}: {sanitize(run.problem)}")
    return EXIT_OK


def _format_runs(past_runs: Sequence[PastRun]) -> str:
    return format_table(
        past_runs,
        TextColumn("RUN", lambda run: run.id),
        TextColumn("BEGAN", _from_report(lambda report: format_datetime(report.started_at))),
        TextColumn(
            "TOOK", _from_report(lambda report: format_age(report.ended_at - report.started_at)), align_right=True
        ),
        TextColumn("STATUS", lambda run: run.status),
        TextColumn("MOVED", _from_report(lambda report: str(len(report.member_moves))), align_right=True),
        TextColumn("ELECTIONS", _from_report(lambda report: str(len(report.elections))), align_right=True),
        TextColumn("CORDONED", _from_report(lambda report: ",".join(report.cordoned) or "none")),
        TextColumn("NODES", _from_report(lambda report: ",".join(get_strings(report.plan, "nodes")))),
        TextColumn("CONTEXT", _from_report(_format_context)),
    )


def _from_report(format_cell: Callable[[RunReport], str]) -> Callable[[PastRun], str]:
    """Wrap `format_cell` so that a run whose report cannot be read has an empty cell."""
    return lambda run: "" if run.report is None else format_cell(run.report)


def _format_context(report: RunReport) -> str:
    context = parse_context(report.plan)
    return "?" if context is None else context.context


def _build_run_document(run: PastRun) -> dict[str, JsonValue]:
    report = run.report
    context = parse_context(report.plan) if report else None
    return {
        "run": run.id,
        "context": context.context if context else None,
        "server": context.server if context else None,
        "status": run.status,
        "who": report.user if report else None,
        "began": report.started_at if report else None,
        "ended": report.ended_at if report else None,
        "nodes": [*get_strings(report.plan, "nodes")] if report else [],
        "membersMoved": len(report.member_moves) if report else None,
        "electionsSeen": len(report.elections) if report else None,
        "cordoned": [*report.cordoned] if report else [],
        "message": report.message if report else None,
        "problem": run.problem or None,
        "journals": [str(path) for path in run.paths],
    }


def _print_report(run: PastRun, output: OutputFormat) -> int:
    if run.problem:
        warn(f"{sanitize(run.id)}: {sanitize(run.problem)}")
    if run.report is None:
        return EXIT_FAILED
    if output == "json":
        echo_json(to_document(run.report), indent=2)
    else:
        echo((to_jsonl(run.report) if output == "jsonl" else to_markdown(run.report)).rstrip("\n"))
    return EXIT_OK
