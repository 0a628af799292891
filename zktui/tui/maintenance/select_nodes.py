"""The wizard's first screen, where the user selects nodes one by one, by label, or by ensemble."""

import asyncio
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.widgets import Static
from textual.worker import Worker

from zktui.core.cache.view import ClusterView
from zktui.core.kube.labels import parse_selector
from zktui.core.kube.objects import Node, Pod
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.options import Options
from zktui.safety.model.errors import RunStartError
from zktui.session import Session
from zktui.tui.maintenance.base_screen import WizardScreen
from zktui.tui.maintenance.node_rows import NODE_SELECTION_TABLE, build_summary_rows
from zktui.tui.maintenance.review import ReviewDraft, ReviewScreen
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.support.app_access import get_app
from zktui.tui.support.format import WAIT_MARK
from zktui.tui.support.repaint import PAINT_INTERVAL
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import Page, build_row
from zktui.tui.widgets.prompt import Prompt
from zktui.tui.widgets.table import Grid
from zktui.util.text import capitalize_first, sanitize

NO_NODES_MESSAGE = "No nodes yet. If none appear, check that you may list nodes."


class NodeGrid(Grid):
    """The table of nodes, with the descriptions that its keys have on this screen.

    They are not priority bindings of the screen, because those would overtake the cursor keys typed before them.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("space", "mark", "Select"),
        Binding("enter", "choose", "Review"),
        Binding("s", "sort(1)", "Sort", show=False),
    ]


class SelectNodesScreen(WizardScreen[None]):
    """Lets the user mark nodes. Enter reviews the marked nodes, or the node under the cursor.

    Selecting by label or by ensemble adds to the marks, as the flags of `zktui maintain` do. The user sees the
    selection before it is reviewed.
    """

    STAGE = 0
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("e", "mark_ensemble", "ZooKeeper nodes"),
        Binding("escape", "back", "Back"),
        Binding("y", "copy", "Copy name"),
        Binding("l", "label", "By label"),
        Binding("x", "clear", "Clear"),
    ]
    DEFAULT_CSS = """
    SelectNodesScreen #nodes { height: 5fr; }
    SelectNodesScreen #full-name { height: auto; padding: 0 2; background: $panel; }
    SelectNodesScreen #selection { height: 1fr; min-height: 6; }
    """

    def __init__(
        self, session: Session, ensemble_key: EnsembleKey | None, options: Options | None = None, cursor_node: str = ""
    ) -> None:
        """The cursor starts on the node named `cursor_node`, or else on the first. Nothing is marked."""
        super().__init__(session)
        self._initial_node = cursor_node
        self._ensemble_key = ensemble_key
        self._draft = ReviewDraft(options or Options())
        self._prompt = Prompt()
        self._shown_name = ""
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

    def compose_body(self) -> ComposeResult:
        with Vertical(id="body"):
            grid = NodeGrid(NODE_SELECTION_TABLE.columns, empty_message=NO_NODES_MESSAGE, markable=True, id="nodes")
            grid.border_title = "Nodes"
            yield grid
            yield Static(id="full-name")
            summary = Page(id="selection")
            summary.set_title("Selection")
            yield summary
        yield self._prompt

    def on_mount(self) -> None:
        super().on_mount()
        self.set_title(Span("  Select the nodes to drain", Tone.STRONG))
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
        grid = self.query_one(Grid)
        grid.set_rows(
            [
                NODE_SELECTION_TABLE.build_row(node.uid, node, view, self._ensemble_key, slot=node.name)
                for node in view.nodes
            ]
        )
        grid.styles.max_height = max(2, len(view.nodes)) + 3
        self._place_cursor()
        self._update_full_name()
        self._update_summary(view)

    def _place_cursor(self) -> None:
        """Move the cursor to the initial node, as soon as the nodes are known."""
        nodes = self.session.store.get_view().nodes
        grid = self.query_one(Grid)
        if self._initial_node and nodes:
            grid.move_to(next((node.uid for node in nodes if node.name == self._initial_node), ""))
            self._initial_node = ""
            self.call_after_refresh(grid.action_move, 0)  # Only now does the grid know how far to scroll.

    def _find_cursor_node(self) -> Node | None:
        uid = self.query_one(Grid).cursor_uid
        return next((node for node in self.session.store.get_view().nodes if node.uid == uid), None)

    def _update_full_name(self) -> None:
        node = self._find_cursor_node()
        line = self.query_one("#full-name", Static)
        name = node.name if node is not None else ""
        if name != self._shown_name:
            self._shown_name = name
            line.update(to_content(Span(name, Tone.STRONG), Span("   y", Tone.KEY), " copy") if name else "")

    def on_grid_cursor_moved(self) -> None:
        self._update_full_name()

    def action_copy(self) -> None:
        if (node := self._find_cursor_node()) is not None:
            get_app(self).copy_to_clipboard(node.name)
            self.notify(f"Copied {sanitize(node.name)}", markup=False)

    def _update_summary(self, view: ClusterView) -> None:
        marks = self.query_one(Grid).marks
        selected = [node for node in view.nodes if node.uid in marks]
        summary = build_summary_rows(selected, view, self._ensemble_key, self._destination_nodes)

        if self._lookup_running:
            message = "Checking whether a spare node is needed."
            if self._review_requested:
                message += " The review opens next."
            summary.insert(0, build_row(Span(f" {WAIT_MARK} ", Tone.WAITING), message))
        elif self._selection_error:
            summary.insert(0, build_row(Span(" ! ", Tone.WAITING), self._selection_error))
        self.query_one("#selection", Page).show(summary)

    def on_grid_marks_changed(self) -> None:
        self._update_summary(self.session.store.get_view())

    def on_grid_row_chosen(self) -> None:
        self.action_review()

    def action_clear(self) -> None:
        if self._lookup_worker is not None:
            self._lookup_worker.cancel()
        self._lookup_running = False
        self._review_requested = False
        self.query_one(Grid).set_marks(frozenset())
        self._add_marks(set(), empty_error="")

    # -- selecting several nodes

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in ("mark_ensemble", "label", "clear", "copy") and self._prompt.is_open:
            return False  # the letters belong to the prompt
        return super().check_action(action, parameters)

    def action_mark_ensemble(self) -> None:
        """Mark the nodes of the ensemble's members, or of all ensembles if none is chosen, and the nodes it needs."""
        view = self.session.store.get_view()
        pods: list[Pod] = []
        for ensemble in view.ensembles:
            if self._ensemble_key in (None, ensemble.key):
                pods += [member.pod for member in ensemble.members]
        member_nodes = frozenset(pod.node for pod in pods if pod.node and not pod.is_finished)

        self._lookup_running = bool(member_nodes)
        uids = {node.uid for node in view.nodes if node.name in member_nodes}
        self._add_marks(uids, empty_error="No member is scheduled on a node.")
        if member_nodes:
            self._lookup_worker = self.run_worker(
                partial(self._mark_destination_nodes, member_nodes),
                name="wizard: needed nodes",
                group="needed",
                exclusive=True,
            )

    async def _mark_destination_nodes(self, member_nodes: frozenset[str]) -> None:
        """Mark the other nodes that `--ensemble-nodes` selects: those that must receive a member, as no other can."""
        error = "A spare node may be missing from the selection."
        names = frozenset[str]()
        with self.catch_errors("read which nodes are needed"):
            try:
                node_names = await self.session.maintenance.select_nodes(
                    ensemble_nodes=True, ensemble=self._ensemble_key
                )
                error = ""
                names = frozenset(node_names) - member_nodes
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
        self._prompt.ask("label", "labels", "for example: pool=zk,zone in (a,b)")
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
            self._add_marks(set(), empty_error="")
            return

        try:
            selector = parse_selector(text)
        except ValueError as error:
            self._add_marks(set(), empty_error=f"{capitalize_first(str(error))}.")
            return

        nodes = self.session.store.get_view().nodes
        uids = {node.uid for node in nodes if selector.matches(node.labels)}
        self._add_marks(uids, empty_error=f"No node matches {text}.")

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
            review = ReviewScreen(
                self.session, names, self._draft, self._ensemble_key, added_nodes=self._destination_nodes
            )
            get_app(self).push_screen(review, self._finish_review)

    def _finish_review(self, outcome: Engine | ReviewDraft | None) -> None:
        """Keep the review's draft, or switch to the run screen if the review started a run."""
        if isinstance(outcome, ReviewDraft):
            self._draft = outcome
        elif outcome is not None:
            self.replace_with(RunScreen(self.session, outcome))
