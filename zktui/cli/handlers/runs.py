"""`zktui runs`: list the past runs of this machine, or rebuild the report of one from its journal."""

import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.document import format_document, warn_with_document
from zktui.cli.handlers.output import TextColumn, echo, echo_json, echo_utf8, format_table, warn
from zktui.cli.styled_text import format_paragraph, get_styled_width
from zktui.core.kube.unstructured import get_strings
from zktui.maintenance.model.outcome import RunOutcome
from zktui.maintenance.model.styles import get_status_style
from zktui.maintenance.report.archive import PastRun, list_runs, select_past_run
from zktui.maintenance.report.as_json import encode_report, to_jsonl
from zktui.maintenance.report.document import build_report_document, format_report_title
from zktui.maintenance.report.markdown import VERBOSE_HINT, to_markdown
from zktui.maintenance.report.model import RunReport
from zktui.maintenance.resume.document import build_journaled_document
from zktui.maintenance.resume.from_journals import list_journaled_runs
from zktui.maintenance.state.journal_metadata import parse_context
from zktui.safety.journal.event import JsonValue
from zktui.util.document import Styled, TextStyle
from zktui.util.errors import EXIT_FAILED, EXIT_OK
from zktui.util.text import format_datetime, format_duration, sanitize

OutputFormat = Literal["text", "json", "jsonl"]
MAX_NODES_WIDTH = 60
MAX_INTERRUPTED_RUNS = 3


class RunsRequest(Struct, frozen=True):
    """The arguments of `zktui runs`. If `run` is empty, all runs are listed."""

    run: str = ""
    output: OutputFormat = "text"
    verbose: bool = False


def show_runs(state_dir: Path, request: RunsRequest) -> int:
    """Print the list of runs, or one report. Return 1 if that run is unreadable. Raises UsageError if it is unknown."""
    if not request.run:
        return _print_runs(list_runs(state_dir), state_dir, request.output)
    return _print_report(select_past_run(state_dir, request.run), request)


def _print_runs(runs: Sequence[PastRun], state_dir: Path, output: OutputFormat) -> int:
    if output == "json":
        documents: list[JsonValue] = [_encode_run(run) for run in runs]
        echo_json({"apiVersion": "zktui/v1", "kind": "RunList", "runs": documents}, indent=2)
    elif output == "jsonl":
        for run in runs:
            echo_json({"kind": "Run", **_encode_run(run)})
    elif not runs:
        echo(f"No runs found in {state_dir / 'runs'}.")
    else:
        echo(_format_runs(runs))
        _warn_of_interrupted_runs(state_dir)

    for run in runs:
        if run.problem:
            warn(f"{sanitize(run.id)}: {sanitize(run.problem)}")
    return EXIT_OK


def _warn_of_interrupted_runs(state_dir: Path) -> None:
    """Describe the newest interrupted runs on standard error, so that standard output remains one table."""
    runs = [run for run in list_journaled_runs(state_dir) if not (run.in_progress or run.status.has_ended)]
    for run in runs[:MAX_INTERRUPTED_RUNS]:
        if run.context is None or not run.context.demo:  # a demo cluster ends with its process
            warn("")
            warn_with_document(build_journaled_document(run, time.time()))


def _format_runs(past_runs: Sequence[PastRun]) -> str:
    return format_table(
        past_runs,
        TextColumn("RUN", lambda run: run.id),
        TextColumn("STARTED", _from_report(lambda report: format_datetime(report.started_at))),
        TextColumn(
            "DURATION",
            _from_report(lambda report: format_duration(report.ended_at - report.started_at)),
            align_right=True,
        ),
        TextColumn("STATUS", _format_status),
        TextColumn("FINISHED", _from_report(_format_progress), align_right=True),
        TextColumn("MOVED", _from_report(lambda report: str(len(report.member_moves))), align_right=True),
        TextColumn("ELECTIONS", _from_report(lambda report: str(len(report.elections))), align_right=True),
        TextColumn("CORDONED", _from_report(lambda report: _format_nodes(report.cordoned))),
        TextColumn("NODES", _from_report(lambda report: _format_nodes(get_strings(report.plan, "nodes")))),
        TextColumn("CONTEXT", _from_report(_format_context)),
        width=get_styled_width(sys.stdout),
    )


def _from_report(format_cell: Callable[[RunReport], str]) -> Callable[[PastRun], str]:
    """Wrap `format_cell` so that a run whose report cannot be read has an empty cell."""
    return lambda run: "" if run.report is None else format_cell(run.report)


def _format_status(run: PastRun) -> Styled:
    is_degraded = run.report is not None and run.report.outcome.is_degraded
    text = f"{run.status},degraded" if is_degraded else run.status
    return Styled(text, get_status_style(run.status, is_degraded=is_degraded))


def _format_progress(report: RunReport) -> str:
    return f"{len(report.outcome.finished)}/{len(get_strings(report.plan, 'nodes'))}"


def _format_nodes(names: Sequence[str]) -> str:
    """Join the names if they are short or few, and otherwise count them. The report and the JSON list them all."""
    text = ",".join(names) or "none"
    return text if len(names) <= 1 or len(text) <= MAX_NODES_WIDTH else f"{names[0]},+{len(names) - 1}"


def _format_context(report: RunReport) -> str:
    context = parse_context(report.plan)
    return "unknown" if context is None else context.name


def _encode_run(run: PastRun) -> dict[str, JsonValue]:
    report = run.report
    context = parse_context(report.plan) if report else None
    return {
        "run": run.id,
        "context": context.name if context else None,
        "server": context.server if context else None,
        "status": run.status,
        "who": report.user if report else None,
        "began": report.started_at if report else None,
        "ended": report.ended_at if report else None,
        "nodes": [*get_strings(report.plan, "nodes")] if report else [],
        "membersMoved": len(report.member_moves) if report else None,
        "electionsSeen": len(report.elections) if report else None,
        **(report.outcome if report else RunOutcome("")).to_json(),
        "message": report.message if report else None,
        "problem": run.problem or None,
        "journals": [str(path) for path in run.paths],
    }


def _print_report(run: PastRun, request: RunsRequest) -> int:
    if run.problem:
        warn(f"{sanitize(run.id)}: {sanitize(run.problem)}")
    if run.report is None:
        return EXIT_FAILED
    if request.output == "json":
        echo_json(encode_report(run.report), indent=2)
    elif request.output == "jsonl":
        echo_utf8(to_jsonl(run.report).rstrip("\n"))
    else:
        echo(_format_report(run.report, verbose=request.verbose))
    return EXIT_OK


def _format_report(report: RunReport, *, verbose: bool) -> str:
    """Format the report as the UI shows it, or as Markdown where it gets no colors."""
    width = get_styled_width(sys.stdout)
    if width is None:
        return to_markdown(report, verbose=verbose).rstrip("\n")

    title = format_paragraph(Styled(format_report_title(report), TextStyle.STRONG), width)
    chunks = [title, format_document(build_report_document(report, verbose=verbose), width)]
    if not verbose:
        chunks.append(format_paragraph(Styled(VERBOSE_HINT, TextStyle.MUTED), width))
    return "\n\n".join(chunks)
