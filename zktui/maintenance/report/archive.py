"""List past runs from their journals in the state directory. The files are untrusted and may be damaged."""

import contextlib
import stat
from collections.abc import Iterable, Sequence
from pathlib import Path

from msgspec import Struct

from zktui.maintenance.report.as_json import to_jsonl
from zktui.maintenance.report.markdown import to_markdown
from zktui.maintenance.report.model import AFTER_RUN_KEY, STATUS_UNATTENDED, RunReport, build_report
from zktui.maintenance.state.journal import group_journals, parse_journal_name
from zktui.maintenance.state.migrate import upgrade_journal
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.journal.file import NewerJournalError, append_after_end, has_live_writer, parse_line
from zktui.util.atomic_file import write_atomically
from zktui.util.errors import UsageError
from zktui.util.structs import replace
from zktui.util.text import format_size, sanitize, summarize_names

STATUS_RUNNING = "running"
"""The status of a run that a process on this machine is executing."""
STATUS_BROKEN = "broken"
"""The status of a run whose journal files contain no valid line."""
MAX_JOURNAL_BYTES = 64 * 2**20
"""The most that is read of a journal, apart from its copies of the run's state, which grow with the number of nodes."""
_STATE_EVENT_BYTES = 500
"""What an event counts for once its copy of the state is dropped."""


class PastRun(Struct, frozen=True):
    """One run as recorded in its journals."""

    id: str
    paths: tuple[Path, ...]
    """The run's journals in order. A resumed run has several."""
    status: str
    """One of done, aborted, failed, unattended, running and broken."""
    report: RunReport | None
    """The report, or None if nothing could be read."""
    problem: str = ""
    """A description of any damage to the files. The report still covers whatever could be read."""

    @property
    def started_at(self) -> float:
        """The start in seconds since the epoch, or 0 if it is unknown."""
        return self.report.started_at if self.report is not None else 0.0

    @property
    def markdown_path(self) -> Path:
        """The path to which the report is written when the run ends. The file may not exist."""
        return get_report_path(self.paths[0].parent, self.id, ".md")


def get_report_path(runs_dir: Path, run_id: str, suffix: str) -> Path:
    """Return the path of a report file beside the journals: RUN.md or RUN.report.jsonl."""
    return runs_dir / f"{run_id}{suffix}"


def list_runs(state_dir: Path, limit: int = 200) -> tuple[PastRun, ...]:
    """Return the latest runs, newest first. Never raises, and a missing directory has no runs."""
    return tuple(_load_run(run_id, paths) for run_id, paths in group_journals(state_dir)[:limit])


def find_runs(state_dir: Path, name: str) -> tuple[PastRun, ...]:
    """Return the runs whose id starts with `name`, newest first. `last` selects the newest run. Never raises."""
    if name == "last":
        return list_runs(state_dir, limit=1)
    return tuple(_load_run(run_id, paths) for run_id, paths in group_journals(state_dir) if run_id.startswith(name))


def select_past_run(state_dir: Path, name: str) -> PastRun:
    """Return the run with this id, or the only one that `find_runs` finds. Raises UsageError otherwise."""
    candidates = find_runs(state_dir, name)
    matches = [run for run in candidates if run.id == name] or list(candidates)
    if not matches:
        raise UsageError(sanitize(f"Run {name} not found in {state_dir / 'runs'}."), "To list runs: zktui runs")
    if len(matches) > 1:
        message = f"Run ID {name} is ambiguous. It matches {summarize_names(run.id for run in matches)}."
        raise UsageError(sanitize(message), "Specify more of the ID.")
    return matches[0]


def save_report(journal: Path) -> str:
    """Write the report of this journal's run beside it, as Markdown and as JSON lines, covering all of its parts.

    Return an error message, or "" on success.
    """
    run_id, _ = parse_journal_name(journal) or (journal.stem, 1)
    paths = dict(group_journals(journal.parent.parent)).get(run_id, (journal,))
    report, problem = load_report(paths)
    if report is None:
        return problem
    texts = {".md": to_markdown(report), ".report.jsonl": to_jsonl(report)}
    try:
        for suffix, text in texts.items():
            write_atomically(get_report_path(journal.parent, run_id, suffix), text.encode(errors="surrogateescape"))
    except OSError as error:
        return f"Cannot write the run's report: {error.strerror}."
    return ""


def record_uncordon(paths: Sequence[Path], node: str, timestamp: float) -> None:
    """Update the report of the run with these journals, if it has ended and left the node cordoned. Never raises."""
    report, problem = load_report(paths)
    if report is None or problem or report.status == STATUS_UNATTENDED or node not in report.cordoned:
        return
    data = {"node": node, "unschedulable": False, AFTER_RUN_KEY: True}
    with contextlib.suppress(OSError):  # The uncordon is in a journal of its own.
        event = JournalEvent(
            seq=0,
            timestamp=timestamp,
            kind=JournalKind.UNCORDON,
            text=f"{node} uncordoned after the run",
            node=node,
            data=data,
        )
        append_after_end(paths[-1], event)
        save_report(paths[-1])


def load_report(paths: Sequence[Path]) -> tuple[RunReport | None, str]:
    """Return the report for the readable part of these journals, and a description of any damage."""
    events: list[JournalEvent] = []
    problems: list[str] = []
    for path in paths:
        journal_events, problem = salvage_events(path, earlier=events)
        events += journal_events
        if problem:
            problems.append(problem)
    report = build_report(events) if events else None
    return report, " ".join(problems)


def salvage_events(path: Path, earlier: Sequence[JournalEvent] = ()) -> tuple[tuple[JournalEvent, ...], str]:
    """Return a journal's events up to the first invalid line, and a description of any damage. Never raises.

    An unterminated last line is not damage: the process died while writing it, and did not make that change. Only the
    last copy of the run's state keeps its content. `earlier` has the events of the run's previous journals.
    """
    try:
        if not stat.S_ISREG(path.stat().st_mode):
            return (), f"{path.name} is not a regular file."
        with path.open("rb") as file:
            events, problem = _parse_events(iter(lambda: file.readline(MAX_JOURNAL_BYTES + 1), b""))
    except OSError as error:
        return (), f"Cannot read {path.name}: {error.strerror}."
    if problem:
        problem = f"{path.name} {problem}."
    return upgrade_journal(events, earlier), problem


def _parse_events(lines: Iterable[bytes]) -> tuple[list[JournalEvent], str]:
    events: list[JournalEvent] = []
    size = 0
    last_state: tuple[int, int] | None = None  # the index and line length of the latest event with the run's state
    for number, line in enumerate(lines, 1):
        if size + len(line) > MAX_JOURNAL_BYTES:
            return [], f"is too large to read (over {format_size(MAX_JOURNAL_BYTES)})"
        if not line.endswith(b"\n"):
            break

        try:
            event = parse_line(line)
        except NewerJournalError as error:
            return events, f"was {error}"
        except ValueError:
            return events, f"is corrupted at line {number}"
        if event.seq != number:
            return events, f"is corrupted: line {number} has sequence number {event.seq}"

        size += len(line)
        if isinstance(event.data.get("state"), dict):
            if last_state is not None:
                index, length = last_state
                events[index] = replace(events[index], data={**events[index].data, "state": {}})
                size -= max(0, length - _STATE_EVENT_BYTES)
            last_state = len(events), len(line)
        events.append(event)

    if not events:
        return events, "is empty"
    return events, ""


def _load_run(run_id: str, paths: Sequence[Path]) -> PastRun:
    report, problem = load_report(paths)
    if report is None:
        return PastRun(id=run_id, paths=tuple(paths), status=STATUS_BROKEN, report=None, problem=problem)

    if not report.run_id:
        report = replace(report, run_id=run_id)
    if report.status == STATUS_UNATTENDED and any(path.is_file() and has_live_writer(path) for path in paths):
        report = replace(report, in_progress=True, message="Run in progress. This report covers it so far.")
    status = STATUS_RUNNING if report.in_progress else report.status
    return PastRun(id=run_id, paths=tuple(paths), status=status, report=report, problem=problem)
