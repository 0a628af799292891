"""The dashboard's lists of the busiest paths, and of elections and restarts."""

from collections.abc import Mapping

from zktui.core.load.history import HISTORY_SECONDS, LoadHistory
from zktui.session import Session
from zktui.tui.ensemble.load_format import format_rate
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.page import Page, PageRow, build_row, build_table_rows
from zktui.tui.widgets.pane import Pane
from zktui.util.document import TableColumn
from zktui.util.text import format_time, join_names
lazy from zktui.incident.collect import collect_evidence
lazy from zktui.incident.model import LEAVE_KINDS, EventKind

MAX_ROWS = 100
PATH_COLUMNS = (
    TableColumn("reads/s", align_right=True),
    TableColumn("writes/s", align_right=True),
    TableColumn("path"),
)


def build_note(text: str, tone: Tone = Tone.DIM) -> PageRow:
    return build_row(" ", Span(text, tone), shorten=True)


def build_source_notes(
    history: LoadHistory, missing_sources: Mapping[str, str], errors: Mapping[str, str]
) -> list[PageRow]:
    """Say which members a list lacks, and why. Both mappings are by member name."""
    rows: list[PageRow] = []
    for advice, names in _group_by_text(missing_sources).items():
        prefix = "" if len(names) == len(history.list_serving()) else f"{join_names(names)}: "
        rows.append(build_note(prefix + advice, Tone.WAITING))
    for error, names in _group_by_text(errors).items():
        rows.append(build_note(f"⚠ Cannot read {join_names(names)}: {error}", Tone.WAITING))
    return rows


def _group_by_text(texts: Mapping[str, str]) -> dict[str, list[str]]:
    groups: dict[str, list[str]] = {}
    for name, text in texts.items():
        if text:
            groups.setdefault(text, []).append(name)
    return groups


class ListPane(CancelOnRemoveMixin, Pane):
    def __init__(self, title: str, *, id: str) -> None:  # noqa: A002  Textual's own name
        self.page = Page()
        super().__init__(self.page, id=id)
        self.border_title = title


class PathsPane(ListPane):
    ERROR_SUBJECT = "The path list"

    def __init__(self) -> None:
        super().__init__("Busiest paths", id="paths")
        self.border_subtitle = "omits failed reads"

    def show(self, history: LoadHistory, now: float) -> None:
        meters = {member.pod.name: meter for member, meter in history.list_serving()}
        rows = build_source_notes(
            history,
            missing_sources={name: meter.missing_source for name, meter in meters.items()},
            errors={name: meter.error for name, meter in meters.items()},
        )
        if paths := history.list_paths(now)[:MAX_ROWS]:
            cells = [(format_rate(load.read_rate), format_rate(load.write_rate), load.path) for load in paths]
            rows += build_table_rows(PATH_COLUMNS, cells)
        elif not meters:
            rows.append(build_note("No member is answering."))
        elif any(meter.get_interval(now) is not None for meter in meters.values()):
            rows.append(build_note("The servers have counted none."))
        self.page.show(rows or [build_note("Measuring…")])


class EventsPane(ListPane):
    """Lists what the members' logs show, so it also covers the time before zktui started."""

    ERROR_SUBJECT = "The list of elections"
    ERROR_HINT = "Press r to refresh."

    def __init__(self, session: Session, history: LoadHistory) -> None:
        super().__init__("Elections and restarts in the last hour", id="events")
        self._session = session
        self._load_history = history

    def on_mount(self) -> None:
        self.page.show([build_note("Reading logs…")])
        self.reload()

    def reload(self) -> None:
        self.run_worker(self._load, name="elections", exclusive=True)

    async def _load(self) -> None:
        now = self._session.clock.timestamp()
        ensemble = self._load_history.ensemble
        incident = await collect_evidence(self._session.incident_sources, ensemble, now - HISTORY_SECONDS, now)

        restart_kinds = (EventKind.SERVER_STARTED, EventKind.POD_CREATED, EventKind.OUT_OF_MEMORY)
        rows: list[PageRow] = []
        for event in reversed(incident.timeline):
            if event.kind in (EventKind.LEADS, *LEAVE_KINDS, *restart_kinds):
                time = Span(f" {format_time(event.timestamp)}  ", Tone.DIM)
                rows.append(build_row(time, f"{event.member}: {event.text}", shorten=True))
        gaps = [build_note(f"⚠ Cannot read {error}", Tone.BLOCKED) for error in incident.missing]
        notes = [build_note(note, Tone.WAITING) for note in incident.notes]
        if not rows:
            rows.append(build_note("None in the available logs."))
        self.page.show([*gaps, *rows, *notes])
