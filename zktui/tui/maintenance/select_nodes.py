"""The wizard's first screen, where the user selects nodes one by one, by label, or by ensemble."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.worker import Worker

from zktui.core.cache.view import ClusterView
from zktui.core.kube.labels import parse_selector
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.types import EnsembleKey, Member, ServerMode
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.options import Options
from zktui.session import Session
from zktui.tui.maintenance.base_screen import WizardScreen
from zktui.tui.maintenance.review import ReviewDraft, ReviewScreen
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.support.app_access import get_app
from zktui.tui.support.format import LEADER_MARK, PENDING_MARK, WAIT_MARK, format_key_hint
from zktui.tui.support.repaint import PAINT_INTERVAL
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets import table
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.page import Page, PageRow, build_row
from zktui.tui.widgets.prompt import Prompt
from zktui.tui.widgets.table import Grid, TableCell, TableLayout
from zktui.util.text import format_count, join_names

NO_NODES_MESSAGE = (
    "No node is known yet. If this stays, look at the banner of the main screen: nodes may not be readable for you."
)


class NodeGrid(Grid):
    """The table of nodes, with the descriptions that its keys have on this screen.

    They are not priority bindings of the screen, because those would overtake the cursor keys typed before them.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("space", "mark", "Mark"),
        Binding("enter", "choose", "Review"),
        Binding("s", "sort(1)", "Sort"),
    ]


class SelectNodesScreen(WizardScreen[None]):
    """Lets the user mark nodes. Enter reviews the marked nodes, or the node under the cursor.

    Selecting by label or by ensemble adds to the marks, as the flags of `zktui maintain` do. The user sees the
    selection before it is reviewed.
    """

    STAGE = 0
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("e", "mark_ensemble", "Ensemble's nodes"),
        Binding("l", "label", "By label"),
        Binding("x", "clear", "Clear marks"),
        Binding("escape", "back", "Back"),
    ]
    DEFAULT_CSS = """
    SelectNodesScreen #nodes { width: 2fr; }
    SelectNodesScreen #selection { width: 1fr; min-width: 36; margin-left: 1; }
    SelectNodesScreen.-narrow #body { layout: vertical; }
    SelectNodesScreen.-narrow #nodes { width: 1fr; height: 2fr; }
    SelectNodesScreen.-narrow #selection { width: 1fr; height: 1fr; min-height: 6; margin-left: 0; }
    """

    def __init__(self, session: Session, ensemble_key: EnsembleKey | None, options: Options | None = None) -> None:
        super().__init__(session)
        self._ensemble_key = ensemble_key
        self._draft = ReviewDraft(options or Options())
        self._prompt = Prompt()
        self._marks_before_selector: frozenset[str] = frozenset()
        self._selection_error = ""
        """The reason why the last selection matched nothing, or ""."""
        self._lookup_worker: Worker[None] | None = None
        self._lookup_running = False
        """Whether the lookup of the empty nodes that the ensemble needs is running."""
        self._review_requested = False
        """Whether a review waits for the lookup, so that the selection does not depend on typing speed."""
        self._destination_nodes = frozenset[str]()
        """The empty nodes that must receive a member."""
        self.painted_revision = -1
        """The revision of the view that is displayed."""

    def compose_body(self) -> ComposeResult:
        with Horizontal(id="body"):
            grid = NodeGrid(NODE_SELECTION_TABLE.columns, empty_message=NO_NODES_MESSAGE, markable=True, id="nodes")
            grid.border_title = "Nodes"
            yield grid
            summary = Page(id="selection")
            summary.set_title("Chosen")
            yield summary
        yield self._prompt

    def on_mount(self) -> None:
        super().on_mount()
        self.set_title(Span("  Which nodes?", Tone.STRONG))
        self.query_one(Grid).focus()
        self.run_worker(self._paint_on_changes, name="wizard: choose", exclusive=True)

    async def _paint_on_changes(self) -> None:
        async with self.session.store.subscribe() as changed:
            while True:
                with self.catch_errors("paint"):
                    self._paint()
                try:
                    async with asyncio.timeout(1.0):
                        await changed.wait()
                except TimeoutError:
                    continue
                changed.clear()
                await asyncio.sleep(PAINT_INTERVAL)

    def _paint(self) -> None:
        view = self.session.store.rebuild_view()
        self.query_one(Grid).set_rows(
            [NODE_SELECTION_TABLE.build_row(node.uid, node, view, self._ensemble_key) for node in view.nodes]
        )
        self._update_summary(view)
        self.painted_revision = view.revision

    def _update_summary(self, view: ClusterView) -> None:
        marks = self.query_one(Grid).marks
        selected = [node for node in view.nodes if node.uid in marks]
        notice = (
            [build_row([Span(" ! ", Tone.WAITING)], [Span(self._selection_error)]), build_row()]
            if self._selection_error
            else []
        )
        if self._lookup_running:
            message = (
                "Reading whether an empty node has to take a member." + " Then the review." * self._review_requested
            )
            notice = [build_row([Span(f" {WAIT_MARK} ", Tone.WAITING)], [Span(message)]), build_row()]
        self.query_one("#selection", Page).show(
            [*notice, *_build_summary_rows(selected, view, self._ensemble_key, self._destination_nodes)]
        )

    def on_grid_marks_changed(self) -> None:
        self._update_summary(self.session.store.get_view())

    def on_grid_row_chosen(self) -> None:
        self.action_review()

    def action_clear(self) -> None:
        if self._lookup_worker is not None:
            self._lookup_worker.cancel()
        self._lookup_running = self._review_requested = False
        self.query_one(Grid).set_marks(frozenset())
        self._add_marks(set(), "")

    # -- selecting several nodes

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in ("mark_ensemble", "label", "clear") and self._prompt.is_open:
            return False  # the letters belong to the prompt
        return super().check_action(action, parameters)

    def action_mark_ensemble(self) -> None:
        """Mark the nodes of the ensemble's members, or of all ensembles if none is chosen, and the nodes it needs."""
        view = self.session.store.get_view()
        ensembles = [e for e in view.ensembles if self._ensemble_key in (None, e.key)]
        pods = [member.pod for ensemble in ensembles for member in ensemble.members]
        member_nodes = frozenset(pod.node for pod in pods if pod.node and not pod.is_finished)
        self._lookup_running = bool(member_nodes)
        self._add_marks({node.uid for node in view.nodes if node.name in member_nodes}, "No node carries a member now.")
        if member_nodes:
            self._lookup_worker = self.run_worker(
                self._mark_destination_nodes(member_nodes), name="wizard: needed nodes", group="needed", exclusive=True
            )

    async def _mark_destination_nodes(self, member_nodes: frozenset[str]) -> None:
        """Mark the other nodes that `--ensemble-nodes` selects: those that must receive a member, as no other can."""
        error, names = "Whether an empty node has to take a member is not known.", frozenset[str]()
        with self.catch_errors("read which nodes are needed"):
            try:
                node_names = await self.session.maintenance.select_nodes(
                    ensemble_nodes=True, ensemble=self._ensemble_key
                )
                error, names = "", frozenset(node_names) - member_nodes
            except RunStartError as exc:
                error = f"{error} {exc.message}"
        self._lookup_running = False
        self._destination_nodes |= names
        uids = {node.uid for node in self.session.store.get_view().nodes if node.name in names}
        self._marks_before_selector |= uids
        self._add_marks(uids, error)
        if self._review_requested and not error:
            self.action_review()
        self._review_requested = False

    def action_label(self) -> None:
        self._marks_before_selector = self.query_one(Grid).marks
        self._prompt.ask("label", "labels", "as kubectl's -l: pool=zk,zone in (a,b)")
        self.refresh_bindings()

    def on_prompt_changed(self, event: Prompt.Changed) -> None:
        """Mark the matching nodes while the selector is being typed."""
        self._apply_selector(event.text)

    def on_prompt_submitted(self, event: Prompt.Submitted) -> None:
        self._apply_selector(event.text)
        self.refresh_bindings()

    def on_prompt_cancelled(self) -> None:
        self._apply_selector("")
        self.refresh_bindings()

    def on_prompt_blurred(self) -> None:
        self.refresh_bindings()

    def _apply_selector(self, text: str) -> None:
        grid = self.query_one(Grid)
        grid.set_marks(self._marks_before_selector)
        if not text.strip():
            self._add_marks(set(), "")
            return
        try:
            selector = parse_selector(text)
        except ValueError as error:
            self._add_marks(set(), f"{str(error).capitalize()}.")
            return
        nodes = self.session.store.get_view().nodes
        self._add_marks(
            {node.uid for node in nodes if selector.matches(node.labels)}, f"No node has the labels {text}."
        )

    def _add_marks(self, uids: set[str], empty_error: str) -> None:
        """Add these nodes to the marks, or show `empty_error` if there are none."""
        grid = self.query_one(Grid)
        self._selection_error = "" if uids else empty_error
        grid.set_marks(grid.marks | uids)
        self._update_summary(self.session.store.get_view())

    # -- review

    def get_selected_names(self) -> list[str]:
        """Return the names of the marked nodes, or of the node under the cursor."""
        grid = self.query_one(Grid)
        marks = grid.marks or {grid.cursor_uid}
        return [node.name for node in self.session.store.get_view().nodes if node.uid in marks]

    def action_review(self) -> None:
        if self._lookup_running:
            self._review_requested = True
            self._update_summary(self.session.store.get_view())
        elif names := self.get_selected_names():
            get_app(self).push_screen(ReviewScreen(self.session, names, self._draft), self._finish_review)

    def _finish_review(self, outcome: Engine | ReviewDraft | None) -> None:
        """Keep the review's draft, or switch to the run screen if the review started a run."""
        if isinstance(outcome, ReviewDraft):
            self._draft = outcome
        elif outcome is not None:
            self.replace_with(RunScreen(self.session, outcome))


def _build_status_cell(node: Node) -> TableCell:
    if node.ready:
        return table.build_cell("Ready", Tone.SAFE)
    return table.build_cell("NotReady" if node.ready is False else "Unknown", Tone.BLOCKED)


def _list_members_on(node: Node, view: ClusterView) -> list[tuple[EnsembleKey, Member]]:
    return [(ensemble.key, member) for ensemble in view.ensembles for member in ensemble.list_members_on(node.name)]


def _format_members(node: Node, view: ClusterView, selected_key: EnsembleKey | None) -> list[Span]:
    spans: list[Span] = []
    for key, member in _list_members_on(node, view):
        if spans:
            spans.append(Span(", "))
        prefix = "" if selected_key is None or key == selected_key else f"{key.namespace}/"
        spans.append(Span(f"{prefix}{member.pod.name} "))
        fresh = member.report.is_fresh(view.at)
        if fresh and member.role is ServerMode.LEADER:
            spans.append(Span(f"{LEADER_MARK} leader", Tone.LEADER))
        else:
            role = member.role.value if fresh else "not known"
            serving = fresh and member.role.is_serving
            spans.append(Span(role, Tone.DIM if serving else Tone.BLOCKED))
        if not member.pod.ready:
            spans.append(Span(" not ready", Tone.WAITING))
    return spans or [Span("–", Tone.DIM)]


def _build_summary_rows(
    selected: Sequence[Node], view: ClusterView, selected_key: EnsembleKey | None, destination_nodes: frozenset[str]
) -> list[PageRow]:
    """Summarize the selection before the review. `destination_nodes` are empty nodes that must receive a member."""
    if not selected:
        return [
            build_row(format_key_hint("space", " "), "marks the node under the cursor."),
            build_row(
                format_key_hint("e", "     "), "marks all that carry the ensemble, and an empty one that it needs."
            ),
            build_row(format_key_hint("l", "     "), "marks by label."),
            build_row(format_key_hint("⏎", "     "), "reviews the marked nodes, or that one."),
            build_row(),
            build_row(" ", [Span("A review reads and changes nothing.", Tone.DIM)]),
        ]
    members = [pair for node in selected for pair in _list_members_on(node, view)]
    rows = [
        build_row(" ", [Span(join_names(node.name for node in selected), Tone.STRONG)]),
        build_row(
            " ", [Span(f"{format_count(len(selected), 'node')}, {format_count(len(members), 'member')} to move.")]
        ),
    ]
    for _, member in members:
        if member.role is ServerMode.LEADER:
            text = f"{member.pod.name} leads: at least one election, and it is evicted last."
            rows.append(build_row([Span(f" {LEADER_MARK} ", Tone.LEADER)], [Span(text)]))
    for node in selected:
        if node.name in destination_nodes and not _list_members_on(node, view):
            text = f"{node.name} is empty and has to take a member: no other node can."
            rows.append(build_row([Span(f" {PENDING_MARK} ", Tone.DIM)], [Span(text)]))
        if node.ready is not True:
            text = f"{node.name} is not Ready: an eviction from it may never end."
            rows.append(build_row([Span(" ! ", Tone.WAITING)], [Span(text)]))
        if node.unschedulable:
            text = f"{node.name} was cordoned by someone else and stays cordoned."
            rows.append(build_row([Span(" ! ", Tone.WAITING)], [Span(text)]))
    ensemble = view.get_ensemble(selected_key)
    if ensemble is not None:
        rows += [
            build_row(),
            build_row(" ", [Span(f"{ensemble.ensemble.name} {ensemble.quorum.describe()}.", Tone.DIM)]),
        ]
    return rows


def _build_scheduling_cell(node: Node) -> TableCell:
    return table.build_cell("cordoned", Tone.WAITING) if node.unschedulable else table.build_cell("open", Tone.DIM)


NODE_SELECTION_TABLE = TableLayout[Node, ClusterView, EnsembleKey | None](
    (Column("NODE", 10, 40), lambda node, _, __: table.build_cell(node.name, Tone.STRONG)),
    (Column("STATUS", 8, 20), lambda node, _, __: _build_status_cell(node)),
    (Column("SCHEDULING", 10, 24, drop_priority=1), lambda node, _, __: _build_scheduling_cell(node)),
    (Column("MEMBERS", 20, 60), lambda node, view, selected: TableCell(tuple(_format_members(node, view, selected)))),
    (
        Column("NOTES", 5, 40, drop_priority=2),
        lambda node, _, __: table.build_cell(", ".join(node.pressures), Tone.WAITING),
    ),
)
