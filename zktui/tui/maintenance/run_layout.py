"""The widgets of the run screen, and how they share its lines. They only render a `RunView`."""

from __future__ import annotations

from collections.abc import Hashable, Sequence

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.widget import Widget
from textual.widgets import Static

from zktui.maintenance.model.run import JournalEvent
from zktui.tui.maintenance.panels import details, header, journal, pdb, pod_activity, work
from zktui.tui.maintenance.panels.node_state import NodeState
from zktui.tui.maintenance.panels.node_table import NodeTable
from zktui.tui.maintenance.panels.pod_activity import PodActivity
from zktui.tui.maintenance.panels.run_view import RunView, identify_step
from zktui.tui.maintenance.panels.safety import Severity
from zktui.tui.maintenance.panels.status_banner import set_severity_class
from zktui.tui.support import timezone
from zktui.tui.support.app_access import get_short_names
from zktui.tui.support.text import Span, fit_spans, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import Page, wrap_row
from zktui.util.short_names import ShortNames

PANES = ("now", "steps", "budget", "journal", "output")
"""The ids of the panes, in the order of their number keys."""
FRAME = 2
"""The lines or cells that a pane's frame takes."""
MIN_FEED_HEIGHT = FRAME + 2
OUTPUT_HEIGHT = FRAME + 10
"""The height that the command's output takes from the nodes and the PDB, if it cannot have it otherwise."""
STEADY_NOW_HEIGHT = FRAME + 8
"""The least height of the first pane on a tall screen. Most steps fit, so that the panes below it seldom move."""


def _needs_user(view: RunView) -> bool:
    """Return whether a zoomed pane would hide a problem, a question or the end of the run."""
    is_held = view.run.node is not None and view.run.node.is_held
    return (
        view.headline.severity is Severity.BLOCKED
        or view.run.status.has_ended
        or is_held
        or "resume" in view.offers.actions
    )


def _lacks_output_room(view: RunView, height: int) -> bool:
    """Return whether the pane is too low for a command that is running, or whose effect is still to be seen."""
    node = view.run.node
    if node is None or (work := node.active_work) is None or not view.shows_output or height >= OUTPUT_HEIGHT:
        return False
    has_taken_effect = not work.problem and node.health is not None and (node.health.has_rebooted or node.health.gone)
    return work.is_running or (not has_taken_effect and len(view.output.lines) > height - FRAME)


def _fit_details(view: RunView, needed: int, room: int, *, compact: bool) -> int:
    """Return the height of the selected node's pane, which shares `room` with the bottom row."""
    has_feed = view.shows_output or view.followed_move is not None
    reserved = MIN_FEED_HEIGHT if (has_feed or not compact) and room - MIN_FEED_HEIGHT >= FRAME + 4 else 0
    height = min(needed, room - reserved)
    # One line of output is of use, but one line of the journal is often the end of a wrapped entry.
    return room if room - height < (FRAME + 1 if has_feed else MIN_FEED_HEIGHT) else height


class RunLayout(Vertical):
    """The chips and the progress bar, then the panes in the order of their numbers, on three rows.

    With `compact`, the output and the journal share one place, and a pane can be zoomed to fill the screen.
    """

    DEFAULT_CSS = """
    RunLayout #members, RunLayout #progress { height: auto; padding: 0 1; text-wrap: nowrap; }
    RunLayout #members { background: $panel; content-align: left middle; }
    RunLayout #members.safe { background: $success 14%; }
    RunLayout #members.waiting { background: $warning 14%; }
    RunLayout #members.blocked { background: $error 22%; }
    RunLayout #members:ansi { background: $background !important; }
    RunLayout #middle { height: 7; }
    RunLayout #bottom { height: 1fr; }
    RunLayout #steps, RunLayout #budget, RunLayout #now, RunLayout #journal, RunLayout #output {
        width: 1fr; height: 1fr; border: round $border; border-title-style: none;
        &:focus { border: heavy $primary; }
    }
    RunLayout #budget { scrollbar-size-vertical: 0; }
    RunLayout #now { height: 5; }
    """

    def __init__(self) -> None:
        super().__init__(id="body")
        self.table = NodeTable()
        self._pages = {name: Page(id=name, follow=name in ("journal", "output")) for name in PANES if name != "steps"}
        self._zoomed = ""
        """The pane that fills the compact layout, or ""."""
        self._keeps_middle = self._verbose = False
        self._shown: dict[str, Hashable] = {}
        """What each widget was last given, because setting a title or a text again lays out the whole screen."""
        self._now_height = 0

    def compose(self) -> ComposeResult:
        yield Static(id="members")
        yield Static(id="progress")
        yield self._pages["now"]
        with Horizontal(id="middle"):
            yield self.table
            yield self._pages["budget"]
        with Horizontal(id="bottom"):
            yield self._pages["journal"]
            yield self._pages["output"]

    def toggle_zoom(self, name: str) -> None:
        self._zoomed = "" if name in ("now", self._zoomed) else name

    def reveal(self, name: str) -> None:
        """Keep the nodes and the PDB on the screen for as long as one of them is the chosen pane."""
        self._keeps_middle = name in ("steps", "budget")

    def focus_pane(self, name: str) -> None:
        """Focus the pane or, if it is hidden, the first of the nodes and the output that is not."""
        panes = (self.query_one(f"#{other}") for other in (name, "steps", "output"))
        shown = (pane for pane in panes if pane.display and pane.parent is not None and pane.parent.display)
        self.screen.set_focus(next(shown, None))

    def append_events(self, events: Sequence[JournalEvent]) -> None:
        self._pages["journal"].extend(journal.build_rows(events, verbose=self._verbose))

    def toggle_verbose(self, events: Sequence[JournalEvent]) -> None:
        """Switch the journal between all of `events` and the main ones. Zoom it if the screen has no room for it."""
        self._verbose, page = not self._verbose, self._pages["journal"]
        page.show(journal.build_rows(events, verbose=self._verbose))
        if self._verbose and not (page.display and self.query_one("#bottom").display):
            self._zoomed = "journal"
        elif not self._verbose and self._zoomed == "journal" and not page.has_focus:
            self._zoomed = ""

    def get_selected(self, view: RunView) -> NodeState | None:
        return next((node for node in view.nodes if node.name == self.table.cursor_uid), view.current)

    def show(self, view: RunView, activity: PodActivity | None, width: int, height: int, *, compact: bool) -> None:
        """Draw the view into `width` by `height` cells."""
        names = get_short_names(self).extend((node.name for node in view.nodes), (move.name for move in view.moves))
        height -= self._show_members(view, width, names, compact=compact) + 1
        if self._has_changed("label", view.headline.label) and _needs_user(view):
            self._zoomed = ""
        zoomed, self._keeps_middle = self._zoomed if compact else "", self._keeps_middle and not compact
        self._show_nodes(view)
        middle_height = min(max(len(view.nodes) + 1 + FRAME, 7 if compact else 9), max(6, height * 2 // 5))
        middle_height = min(middle_height, 7) if compact and height < 24 else middle_height
        room = 0 if zoomed else height - middle_height
        now_height = self._show_details(view, width, room, names, compact=compact)
        is_yielding = not zoomed and not self._keeps_middle and _lacks_output_room(view, room - now_height)
        if zoomed or is_yielding:
            middle_height, room = height if zoomed in ("steps", "budget") else 0, height if is_yielding else 0
        now_height = _fit_details(view, now_height, room, compact=compact)
        self._place(self._pages["now"], height=now_height)
        chart_width = width if zoomed == "budget" else 0 if zoomed == "steps" else max(19, min(44, width * 5 // 16))
        self._place(self.query_one("#middle"), height=middle_height)
        self._place(self.table, is_shown=zoomed != "budget")
        self._show_budget(view, chart_width, middle_height, names)
        self._show_progress(view, width, has_budget_pane=bool(chart_width and middle_height))
        mode = zoomed or ("compact" if compact else "")
        self._show_feeds(view, activity, width, height - middle_height - now_height, names, mode)
        is_focus_moved = self.screen.focused not in (self._pages["now"], self._pages["journal"])
        if self._has_changed("yielding", is_yielding) and not zoomed and not self._keeps_middle and is_focus_moved:
            self.focus_pane("steps")

    def _has_changed(self, name: str, value: Hashable) -> bool:
        has_changed, self._shown[name] = self._shown.get(name) != value, value
        return has_changed

    def _place(
        self, widget: Widget, *, height: int | None = None, width: int | None = None, is_shown: bool = True
    ) -> None:
        if self._has_changed(f"size {widget.id}", (height, width, is_shown)):
            widget.display = is_shown and height != 0 and width != 0
            if height:
                widget.styles.height = height
            if width:
                widget.styles.width = width

    def _set_title(self, widget: Widget, title: str, width: int, names: ShortNames, hint: Sequence[Span] = ()) -> None:
        key = Span(f"{PANES.index(widget.id or '') + 1} ", Tone.KEY)
        spans = tuple(fit_spans([key, Span(title, Tone.STRONG)], max(4, width - 6), names))
        if self._has_changed(f"title {widget.id}", (spans, tuple(hint))):
            widget.border_title = to_content(*spans)
            widget.border_subtitle = to_content(*hint)

    def _show_members(self, view: RunView, width: int, names: ShortNames, *, compact: bool) -> int:
        """Update the chips, and return the number of their lines."""
        lines = header.build_ensemble_lines(view, width - 2, 4 if compact else 6, names)
        members = self.query_one("#members", Static)
        set_severity_class(members, header.get_severity(view))
        if self._has_changed("members", tuple(map(tuple, lines))):
            members.update(Content("\n").join([to_content(*line) for line in lines]), layout=False)
        members_height = len(lines) if compact else max(3, len(lines))
        self._place(members, height=members_height)
        return members_height

    def _show_progress(self, view: RunView, width: int, *, has_budget_pane: bool) -> None:
        budget = () if has_budget_pane else pdb.format_summary(view)
        if self._has_changed("progress", progress := tuple(header.build_progress_line(view, width - 2, budget))):
            self.query_one("#progress", Static).update(to_content(*progress), layout=False)
        self._place(self.query_one("#progress"), height=1)

    def _show_nodes(self, view: RunView) -> None:
        """Update the table. Its cursor returns to the current node whenever there is something new to see there."""
        self.table.show(view.nodes)
        self._set_title(self.table, "Nodes", 20, ShortNames())
        current = view.current
        stage = (identify_step(view.run), view.headline.label, current and current.name, self.table.size.height)
        if self._has_changed("stage", stage) and current is not None:
            # Move past the node first, so that the next one is in view as well.
            self.table.move_to(view.nodes[min(view.run.current + 1, len(view.nodes) - 1)].name)
            self.table.move_to(current.name)

    def _show_budget(self, view: RunView, width: int, height: int, names: ShortNames) -> None:
        page = self._pages["budget"]
        self._place(page, width=width)
        if width and height:
            self._set_title(page, pdb.format_title(view, width - 8), width, names)
            page.show(pdb.build_rows(view, width - FRAME, height - FRAME))

    def _show_details(self, view: RunView, width: int, room: int, names: ShortNames, *, compact: bool) -> int:
        """Update the selected node's pane, and return the height that it needs. Within a step that only grows."""
        page, selected, inner_width = self._pages["now"], self.get_selected(view), width - FRAME - 1
        rows = details.build_rows(view, selected, inner_width, compact=compact)
        page.add_names([node.name for node in view.nodes])
        page.show(rows)
        copy_hint = (Span("y ", Tone.KEY), Span("copy name", Tone.DIM))
        name = selected.name if selected is not None else "Run"
        self._set_title(page, name, width, names, copy_hint)
        needed = FRAME + sum(len(wrap_row(row, inner_width, names)) for row in rows)
        stage = (identify_step(view.run), bool(view.run.gates), view.notice, len(view.cordoned), name, width, room)
        if self._has_changed("details", (*stage, view.run.node and view.run.node.active_work)):
            self._now_height = STEADY_NOW_HEIGHT if room >= STEADY_NOW_HEIGHT + OUTPUT_HEIGHT else 0
            page.scroll_home(animate=False)
        self._now_height = max(self._now_height, needed)
        return self._now_height

    def _show_feeds(
        self, view: RunView, activity: PodActivity | None, width: int, height: int, names: ShortNames, mode: str
    ) -> None:
        """Update the bottom row. `mode` is the zoomed pane, "compact" for one pane at a time, or ""."""
        move = None if view.shows_output else view.followed_move
        has_output = view.shows_output or move is not None
        is_output_shown = mode == "output" or (has_output and mode != "journal")
        is_journal_shown = not (mode and is_output_shown)
        output_width = width * 3 // 5 if is_journal_shown else width
        output, journal_page = self._pages["output"], self._pages["journal"]
        self._place(self.query_one("#bottom"), is_shown=height > 0)
        self._place(output, width=output_width, is_shown=is_output_shown)
        self._place(journal_page, is_shown=is_journal_shown)
        zone = timezone.get_zone_abbreviation(view.timestamp)
        self._set_title(journal_page, f"Journal ({zone}){', verbose' * self._verbose}", width, names)
        hidden = [] if self.query_one("#middle").display else [("2", "nodes"), ("3", "PDB")]
        hidden += [] if is_journal_shown else [("4", "journal")]
        hint = [span for key, label in hidden for span in (Span(f"  {key} ", Tone.KEY), Span(label, Tone.DIM))]
        hint[:1] = [Span(span.text.lstrip(), span.tone) for span in hint[:1]]
        if move is not None:
            member = move.member
            is_current = activity is not None and (member is None or activity.pod == member.pod.key)
            title = f"Events and log: {member.pod.name if member is not None else move.name}"
            self._set_title(output, title, output_width, names, hint)
            shown = activity if is_current else None if member is not None else PodActivity(move.pod.pod)
            if self._has_changed("output", (shown, output_width, height)):
                output.show(
                    pod_activity.build_rows(
                        shown, view.start_timestamp, output_width - FRAME - 1, height - FRAME, names
                    )
                )
        else:
            self._set_title(output, work.format_output_title(view.output), output_width, names, hint)
            if self._has_changed("output", view.output):
                output.show(work.build_output_rows(view.output))
