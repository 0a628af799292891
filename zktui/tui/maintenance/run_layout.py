"""The widgets of the run screen, and how they share its lines. They only render a `RunView`."""

from collections.abc import Hashable, Sequence

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.widget import Widget
from textual.widgets import Static

from zktui.safety.journal.event import JournalEvent
from zktui.tui.maintenance.panels import details, header, journal, pdb, pod_activity, work
from zktui.tui.maintenance.panels.move_state import Move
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
MIDDLE_PANES = ("steps", "budget")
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
    if node is None or not view.shows_output or height >= OUTPUT_HEIGHT:
        return False
    work = node.active_work
    if work is None:
        return False
    if work.is_running:
        return True

    has_node_changed = node.health is not None and (node.health.has_rebooted or node.health.gone)
    if has_node_changed and not work.problem:
        return False
    return len(view.output.lines) > height - FRAME


def _choose_middle_height(view: RunView, height: int, *, compact: bool) -> int:
    """Return the usual height of the row with the nodes and the PDB, out of `height` lines for all panes."""
    table_height = len(view.nodes) + 1 + FRAME
    wanted = max(table_height, 7 if compact else 9)
    limit = max(6, height * 2 // 5)
    if compact and height < 24:
        limit = min(limit, 7)
    return min(wanted, limit)


def _choose_chart_width(width: int, zoomed: str | None) -> int:
    if zoomed == "budget":
        return width
    if zoomed == "steps":
        return 0
    return max(19, min(44, width * 5 // 16))


def _fit_details(view: RunView, needed: int, room: int, *, compact: bool) -> int:
    """Return the height of the selected node's pane, which shares `room` with the bottom row."""
    has_feed = view.shows_output or view.followed_move is not None
    wants_bottom_row = has_feed or not compact
    can_spare_lines = room - MIN_FEED_HEIGHT >= FRAME + 4
    reserved = MIN_FEED_HEIGHT if wants_bottom_row and can_spare_lines else 0
    height = min(needed, room - reserved)

    # One line of output is of use, but one line of the journal is often the end of a wrapped entry.
    min_bottom_height = FRAME + 1 if has_feed else MIN_FEED_HEIGHT
    return room if room - height < min_bottom_height else height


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
        self._zoomed: str | None = None
        """The pane that fills the compact layout."""
        self._keeps_middle = False
        self._verbose = False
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
        self._zoomed = None if name in ("now", self._zoomed) else name

    def reveal(self, name: str) -> None:
        """Keep the nodes and the PDB on the screen for as long as one of them is the chosen pane."""
        self._keeps_middle = name in MIDDLE_PANES

    def focus_pane(self, name: str) -> None:
        """Focus the pane or, if it is hidden, the first of the nodes and the output that is not."""
        panes = (self.query_one(f"#{other}") for other in (name, "steps", "output"))
        shown = (pane for pane in panes if pane.display and pane.parent is not None and pane.parent.display)
        self.screen.set_focus(next(shown, None))

    def append_events(self, events: Sequence[JournalEvent]) -> None:
        self._pages["journal"].extend(journal.build_rows(events, verbose=self._verbose))

    def toggle_verbose(self, events: Sequence[JournalEvent]) -> None:
        """Switch the journal between all of `events` and the main ones. Zoom it if the screen has no room for it."""
        self._verbose = not self._verbose
        page = self._pages["journal"]
        page.show(journal.build_rows(events, verbose=self._verbose))

        is_visible = page.display and self.query_one("#bottom").display
        if self._verbose and not is_visible:
            self._zoomed = "journal"
        elif not self._verbose and self._zoomed == "journal" and not page.has_focus:
            self._zoomed = None

    def get_selected(self, view: RunView) -> NodeState | None:
        return next((node for node in view.nodes if node.name == self.table.cursor_uid), view.current)

    def show(self, view: RunView, activity: PodActivity | None, width: int, height: int, *, compact: bool) -> None:
        """Draw the view into `width` by `height` cells."""
        names = get_short_names(self).extend((node.name for node in view.nodes), (move.name for move in view.moves))
        members_height = self._show_members(view, width, names, compact=compact)
        height -= members_height + 1  # the progress bar takes one line

        if self._has_changed("label", view.headline.label) and _needs_user(view):
            self._zoomed = None
        zoomed = self._zoomed if compact else None
        if compact:
            self._keeps_middle = False
        can_hide_middle = not zoomed and not self._keeps_middle
        self._show_nodes(view)

        # `room` is what the middle row leaves for the details above it and the feeds below it.
        if zoomed:
            middle_height = height if zoomed in MIDDLE_PANES else 0
            room = 0
        else:
            middle_height = _choose_middle_height(view, height, compact=compact)
            room = height - middle_height
        needed_height = self._show_details(view, width, room, names, compact=compact)
        output_needs_room = can_hide_middle and _lacks_output_room(view, room - needed_height)
        if output_needs_room:
            middle_height = 0
            room = height
        now_height = _fit_details(view, needed_height, room, compact=compact)
        self._place(self._pages["now"], height=now_height)

        chart_width = _choose_chart_width(width, zoomed)
        self._place(self.query_one("#middle"), height=middle_height)
        self._place(self.table, is_shown=zoomed != "budget")
        self._show_budget(view, chart_width, middle_height, names)
        self._show_progress(view, width, has_budget_pane=bool(chart_width and middle_height))

        bottom_height = height - middle_height - now_height
        self._show_feeds(view, activity, names, width=width, height=bottom_height, zoomed=zoomed, compact=compact)

        keeps_focus = self.screen.focused in (self._pages["now"], self._pages["journal"])
        if self._has_changed("output needs room", output_needs_room) and can_hide_middle and not keeps_focus:
            self.focus_pane("steps")

    def _has_changed(self, name: str, value: Hashable) -> bool:
        has_changed = self._shown.get(name) != value
        self._shown[name] = value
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
        number = PANES.index(widget.id or "") + 1
        key = Span(f"{number} ", Tone.KEY)
        spans = tuple(fit_spans([key, Span(title, Tone.STRONG)], max(4, width - 6), names))
        if self._has_changed(f"title {widget.id}", (spans, tuple(hint))):
            widget.border_title = to_content(*spans)
            widget.border_subtitle = to_content(*hint)

    def _show_members(self, view: RunView, width: int, names: ShortNames, *, compact: bool) -> int:
        """Update the chips, and return the number of their lines."""
        lines = header.build_ensemble_lines(view, width=width - 2, max_lines=4 if compact else 6, names=names)
        members = self.query_one("#members", Static)
        set_severity_class(members, header.get_severity(view))
        if self._has_changed("members", tuple(map(tuple, lines))):
            members.update(Content("\n").join([to_content(*line) for line in lines]), layout=False)

        members_height = len(lines) if compact else max(3, len(lines))
        self._place(members, height=members_height)
        return members_height

    def _show_progress(self, view: RunView, width: int, *, has_budget_pane: bool) -> None:
        budget = () if has_budget_pane else pdb.format_summary(view)
        progress = tuple(header.build_progress_line(view, width - 2, budget))
        if self._has_changed("progress", progress):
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
        page = self._pages["now"]
        selected = self.get_selected(view)
        inner_width = width - FRAME - 1
        rows = details.build_rows(view, selected, inner_width, compact=compact)
        page.add_names([node.name for node in view.nodes])
        page.show(rows)

        copy_hint = (Span("y ", Tone.KEY), Span("copy name", Tone.DIM))
        name = selected.name if selected is not None else "Run"
        self._set_title(page, name, width, names, hint=copy_hint)

        needed = FRAME + sum(len(wrap_row(row, inner_width, names)) for row in rows)
        stage = (identify_step(view.run), bool(view.run.gates), view.notice, len(view.cordoned), name, width, room)
        active_work = view.run.node.active_work if view.run.node is not None else None
        if self._has_changed("details", (*stage, active_work)):
            self._now_height = STEADY_NOW_HEIGHT if room >= STEADY_NOW_HEIGHT + OUTPUT_HEIGHT else 0
            page.scroll_home(animate=False)
        self._now_height = max(self._now_height, needed)
        return self._now_height

    def _show_feeds(
        self,
        view: RunView,
        activity: PodActivity | None,
        names: ShortNames,
        *,
        width: int,
        height: int,
        zoomed: str | None,
        compact: bool,
    ) -> None:
        """Update the bottom row. With `compact`, it has room for either the journal or the output."""
        move = None if view.shows_output else view.followed_move
        has_output = view.shows_output or move is not None
        is_output_shown = zoomed == "output" or (has_output and zoomed != "journal")
        is_journal_shown = not (compact and is_output_shown)
        output_width = width * 3 // 5 if is_journal_shown else width

        output = self._pages["output"]
        journal_page = self._pages["journal"]
        self._place(self.query_one("#bottom"), is_shown=height > 0)
        self._place(output, width=output_width, is_shown=is_output_shown)
        self._place(journal_page, is_shown=is_journal_shown)

        zone = timezone.get_zone_abbreviation(view.timestamp)
        journal_title = f"Journal ({zone}), verbose" if self._verbose else f"Journal ({zone})"
        self._set_title(journal_page, journal_title, width, names)

        hint = self._format_hidden_pane_keys(is_journal_shown=is_journal_shown)
        if move is None:
            self._set_title(output, work.format_output_title(view.output), output_width, names, hint=hint)
            if self._has_changed("output", view.output):
                output.show(work.build_output_rows(view.output))
            return

        pod_name = move.member.pod.name if move.member is not None else move.name
        self._set_title(output, f"Events and log: {pod_name}", output_width, names, hint=hint)
        shown = _choose_activity(move, activity)
        if self._has_changed("output", (shown, output_width, height)):
            rows = pod_activity.build_rows(
                shown, since=view.start_timestamp, width=output_width - FRAME - 1, height=height - FRAME, names=names
            )
            output.show(rows)

    def _format_hidden_pane_keys(self, *, is_journal_shown: bool) -> list[Span]:
        hidden: list[tuple[str, str]] = []
        if not self.query_one("#middle").display:
            hidden += [("2", "nodes"), ("3", "PDB")]
        if not is_journal_shown:
            hidden.append(("4", "journal"))

        spans: list[Span] = []
        for key, label in hidden:
            gap = "  " if spans else ""
            spans += [Span(f"{gap}{key} ", Tone.KEY), Span(label, Tone.DIM)]
        return spans


def _choose_activity(move: Move, last_read: PodActivity | None) -> PodActivity | None:
    """Return the activity to show for a moving member, or None if its current pod has yet to be read."""
    if move.member is None:
        return last_read or PodActivity(move.pod.key)
    if last_read is not None and last_read.pod == move.member.pod.key:
        return last_read
    return None
