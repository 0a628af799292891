"""`zktui runs`: past runs of this machine, and the report of each, read again from its journal."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.output import TextColumn, say, say_json, table, warn
from zktui.core.kube.unstructured import get_strings
from zktui.maintenance.model.run import JsonValue
from zktui.maintenance.report.archive import PastRun, find_runs, list_runs
from zktui.maintenance.report.as_json import to_document, to_jsonl
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import RunReport
from zktui.maintenance.state.journal_header import parse_context
from zktui.util.errors import EXIT_FAILED, EXIT_OK, UsageError
from zktui.util.text import format_age, format_datetime, sanitize

Output = Literal["text", "json", "jsonl"]


class RunsRequest(Struct, frozen=True):
    """What the command line asked for; `run` empty lists them."""

    run: str = ""
    output: Output = "text"


def runs(state_folder: Path, request: RunsRequest) -> int:
    """Print the list, or one report. 1 when a run could not be read at all. Raises UsageError for an unknown one."""
    if not request.run:
        return _list(list_runs(state_folder), state_folder, request.output)
    found = find_runs(state_folder, request.run)
    exact = [run for run in found if run.id == request.run] or list(found)
    if not exact:
        raise UsageError(f"There is no run {sanitize(request.run)} in {state_folder / 'runs'}.", "See: zktui runs")
    if len(exact) > 1:
        names = ", ".join(run.id for run in exact[:5])
        raise UsageError(f"{sanitize(request.run)} may be any of {sanitize(names)}.", "Give more of its id.")
    return _show(exact[0], request.output)


def _list(found: Sequence[PastRun], folder: Path, output: Output) -> int:
    if output == "json":
        say_json({"apiVersion": "zktui/v1", "kind": "RunList", "runs": [_row(run) for run in found]}, indent=2)
    elif output == "jsonl":
        for run in found:
            say_json({"kind": "Run", **_row(run)})
    elif not found:
        say(f"No run has been made from here: {folder / 'runs'} has none.")
    else:
        say(_format_runs(found))
    for run in found:
        if run.problem:
            warn(f"{sanitize(run.id)}: {sanitize(run.problem)}")
    return EXIT_OK


def _format_runs(past_runs: Sequence[PastRun]) -> str:
    return table(
        past_runs,
        TextColumn("RUN", lambda run: run.id),
        TextColumn("BEGAN", _require_report(lambda report: format_datetime(report.started_at))),
        TextColumn(
            "TOOK", _require_report(lambda report: format_age(report.ended_at - report.started_at)), align_right=True
        ),
        TextColumn("STATUS", lambda run: run.status),
        TextColumn("MOVED", _require_report(lambda report: str(len(report.member_moves))), align_right=True),
        TextColumn("ELECTIONS", _require_report(lambda report: str(len(report.elections))), align_right=True),
        TextColumn("CORDONED", _require_report(lambda report: ",".join(report.cordoned) or "none")),
        TextColumn("NODES", _require_report(lambda report: ",".join(get_strings(report.plan, "nodes")))),
        TextColumn("CONTEXT", _require_report(_format_context)),
    )


def _require_report(format_cell: Callable[[RunReport], str]) -> Callable[[PastRun], str]:
    """Wrap `format_cell` so that a run whose report cannot be read has an empty cell."""
    return lambda run: "" if run.report is None else format_cell(run.report)


def _format_context(report: RunReport) -> str:
    place = parse_context(report.plan)
    return "?" if place is None else place.context


def _row(run: PastRun) -> dict[str, JsonValue]:
    told = run.report
    place = parse_context(told.plan) if told else None
    return {
        "run": run.id,
        "context": place.context if place else None,
        "server": place.server if place else None,
        "status": run.status,
        "who": told.user if told else None,
        "began": told.started_at if told else None,
        "ended": told.ended_at if told else None,
        "nodes": [*get_strings(told.plan, "nodes")] if told else [],
        "membersMoved": len(told.member_moves) if told else None,
        "electionsSeen": len(told.elections) if told else None,
        "cordoned": [*told.cordoned] if told else [],
        "message": told.message if told else None,
        "problem": run.problem or None,
        "journals": [str(path) for path in run.paths],
    }


def _show(run: PastRun, output: Output) -> int:
    if run.problem:
        warn(f"{sanitize(run.id)}: {sanitize(run.problem)}")
    if run.report is None:
        return EXIT_FAILED
    if output == "json":
        say_json(to_document(run.report), indent=2)
    else:
        say((to_jsonl(run.report) if output == "jsonl" else to_markdown(run.report)).rstrip("\n"))
    return EXIT_OK
