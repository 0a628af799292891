"""The znode browser's pane: a lazily loaded tree, and the data and stat of the selected znode."""

from functools import cached_property
from typing import ClassVar, Self

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.timer import Timer

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import BrowserError, Znode
from zktui.core.zookeeper.types import EnsembleKey
from zktui.session import Session
from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span, elide_middle, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.footer import SECONDARY
from zktui.tui.widgets.pane import Pane
from zktui.tui.widgets.prompt import Prompt
from zktui.tui.znodes.bookmarks import NavigationHistory
from zktui.tui.znodes.controller import BrowserController
from zktui.tui.znodes.tree import ZnodeTree
from zktui.tui.znodes.value import ValuePane
from zktui.util.cells import measure_width
from zktui.znodes.owners import OwnerResolver
from zktui.znodes.paths import get_parent_path, normalize_path
from zktui.znodes.reader import ZnodeReader
from zktui.znodes.routing import SessionRoute, SessionRouter
from zktui.znodes.tree_model import Branch
lazy from zktui.tui.znodes.tools import ZnodeTools

RECHECK_INTERVAL = 3.0
"""Seconds between polls of the visible znodes' stats."""
SELECT_DEBOUNCE = 0.08
"""Seconds that the cursor must rest on a znode before its data is read."""
LOADING_DELAY = 0.2
"""Seconds before a loading notice appears. Until then the previous value remains, to avoid flicker."""
WRITE_TOOLS = ("edit", "create", "delete", "undo", "import", "acl", "copy", "move")
LOCAL_TOOLS = ("save", "pipe", "export", "import", "compare", "connect")
"""Tools that access this machine's files, programs or network. They are disabled under `zktui serve`."""
VALUE_TOOLS = ("save", "pipe")
"""Tools that need no session of their own."""
READ_ERROR_KEY = "read znodes"
"""The key under which an internal error in a read is reported and cleared."""
_WAITING_MESSAGE = "Waiting for a connection to a member."


class ZnodePane(CancelOnRemoveMixin, Horizontal):
    """Browses the znodes of the current ensemble. `focus()` focuses the tree."""

    ERROR_SUBJECT = "The znode browser"
    ERROR_HINT = "Press r to refresh."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "clear_filter", "Clear filter"),
        Binding("F", "tool('find')", "Search"),
        Binding("ctrl+f", "search", "Search", show=False, priority=True),
        Binding("E", "tool('edit')", "Edit"),
        Binding("C", "tool('create')", "Create"),
        Binding("D,delete", "tool('delete')", "Delete", key_display="D"),
        Binding("g", "go", "Go to"),
        Binding("slash", "filter", "Filter siblings"),
        Binding("U", "tool('undo')", "Undo"),
        Binding("s", "show_stat", "Stat"),
        Binding("s", "show_data", "Data"),
        Binding("v", "cycle_format", "View as"),
        Binding("r", "refresh", "Refresh"),
        Binding("y", "copy", "Copy path"),
        Binding("Y", "copy_value", "Copy value", group=SECONDARY),
        Binding("backspace", "back", "Back", group=SECONDARY),
        Binding("asterisk", "bookmark", "Bookmark", group=SECONDARY),
        Binding("w", "tool('save')", "Save value", group=SECONDARY),
        Binding("T", "tool('usage')", "Subtree sizes", group=SECONDARY),
        Binding("L", "tool('connect')", "Connection", group=SECONDARY),
        Binding("vertical_line", "tool('pipe')", "Pipe value", group=SECONDARY),
        Binding("equals_sign", "tool('compare')", "Compare", group=SECONDARY),
        Binding("X", "tool('export')", "Export", group=SECONDARY),
        Binding("I", "tool('import')", "Import", group=SECONDARY),
        Binding("A", "tool('acl')", "ACL", group=SECONDARY),
        Binding("c", "tool('copy')", "Copy to", group=SECONDARY),
        Binding("M", "tool('move')", "Move to", group=SECONDARY),
    ]
    DEFAULT_CSS = """
    ZnodePane {
        & > #znode-tree { width: 9fr; }
        & > #znode-data { width: 11fr; }
        & ZnodeTree { height: 1fr; }
    }
    """

    def __init__(self, session: Session, *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self._session = session
        self._view: EnsembleView | None = None
        self._tree = ZnodeTree()
        self._prompt = Prompt()
        self._tree_pane = Pane(id="znode-tree")
        self._value_pane = ValuePane(session.clock.timestamp, id="znode-data")
        self._router = SessionRouter(session.browser_connector, lambda: session.znode_connector)
        self._controller = BrowserController(
            reader=ZnodeReader(self._router, self._report_read_error),
            tree=self._tree,
            on_data=self._show_result,
            on_error=self._report_read_error,
            owners=OwnerResolver(session.members, session.cluster),
            on_children=self._value_pane.show_children,
            on_details=self._value_pane.show_details,
            router=self._router,
        )
        self._history = NavigationHistory(
            session.settings.state_dir, f"{session.context.name} {session.context.server}"
        )
        self._key: EnsembleKey | None = None
        self._serving = False
        """Whether any member is known to be serving."""
        self._filtered_branch: Branch | None = None
        self._cursor_before_filter = ""
        """The cursor's path when the filter prompt was opened."""
        self._stale_since = ""
        self._has_data = False
        """Whether any znode of this ensemble has been read."""
        self._debounce_timer: Timer | None = None
        self._loading_timer: Timer | None = None

    def compose(self) -> ComposeResult:
        with self._tree_pane:
            yield self._tree
            yield self._prompt
        yield self._value_pane

    def on_mount(self) -> None:
        self.add_cleanup(self._controller.stop)
        self.set_interval(RECHECK_INTERVAL, self.guard_callback(self.recheck))
        self._update_title()

    async def on_unmount(self) -> None:
        await self._controller.close()
        has_created_tools = "_tools" in vars(self)
        if has_created_tools:
            await self._tools.close()

    def focus(self, scroll_visible: bool = True) -> Self:
        self.screen.set_focus(self._tree, scroll_visible)  # at once, for the keys that follow
        return self

    def on_resize(self) -> None:
        self._update_title()

    @property
    def value(self) -> tuple[str, bytes | None]:
        """The path and data of the znode that is shown."""
        return self._value_pane.path, self._value_pane.value

    def show(self, view: EnsembleView | None, stale_since: str = "") -> None:
        """Browse this ensemble, or none if `view` is None. This is cheap if nothing has changed.

        `stale_since` describes since when reads have been impossible. It is empty while they are possible.
        """
        key = view.key if view else None
        switched = key != self._key
        self._key = key
        self._view = view

        if switched:
            self._cancel_loading_timer()
            self._filtered_branch = None
            self._has_data = False
            self._router.route = SessionRoute()
            self._history.set_ensemble(f"{key.namespace}/{key.name}" if key else "")
            self._value_pane.show_message(_WAITING_MESSAGE if view else "No ensemble to browse.")
        self._controller.set_ensemble(view, reset=switched)

        serving = view is not None and any(member.role.is_serving for member in view.members)
        if serving != self._serving:
            self._serving = serving
            self._update_loading_notice()

        if switched or stale_since != self._stale_since:
            self._stale_since = stale_since
            self._tree.set_class(bool(stale_since), "-stale")
            self._value_pane.data_view.set_class(bool(stale_since), "-stale")
            self._update_title()

    def recheck(self) -> None:
        """Poll the stats of the visible znodes, and reload whatever has changed."""
        self._update_loading_notice()
        if self._key is not None and self.is_on_screen:
            self._controller.recheck()

    # -- read results

    def _report_read_error(self, error: Exception) -> None:
        self.record_failure(READ_ERROR_KEY, error)

    def _show_result(self, path: str, result: Znode | BrowserError) -> None:
        if path != self._tree.cursor:
            return  # the cursor has moved, and its new znode is requested separately
        self._cancel_loading_timer()
        if isinstance(result, Znode):
            self.record_success(READ_ERROR_KEY)
            self._has_data = True
        self._value_pane.show(path, result, self._controller.get_cached(path), self._router.route.login_hint)
        self._update_title()

    def _cancel_loading_timer(self) -> None:
        if self._loading_timer is not None:
            self._loading_timer.stop()
            self._loading_timer = None

    def _end_loading_delay(self) -> None:
        # Stopping a timer does not withdraw a callback that is already in the pane's queue.
        if self._loading_timer is not None:
            self._show_loading()

    def _show_loading(self) -> None:
        self._loading_timer = None
        self._value_pane.show_loading(self._tree.cursor, self._serving)

    def _update_loading_notice(self) -> None:
        """Update the loading notice with the time waited, or with the fact that no member is serving."""
        if self._value_pane.loading_path:
            self._value_pane.show_loading(self._value_pane.loading_path, self._serving)

    def _update_title(self) -> None:
        if not self.is_mounted:
            return
        route = self._router.route
        member = self._controller.connected_member
        spans: list[Span] = []
        if self._stale_since and self._has_data:
            spans.append(Span(f" · ⚠ stale: read before {self._stale_since.removeprefix('before ')}", Tone.BLOCKED))

        if route == SessionRoute():
            spans.append(Span(f" · via {member}" if member and not self._stale_since else "", Tone.DIM))
        else:
            user = f" as {route.credentials.login.user}" if route.credentials.login else ""
            server = member or route.address or route.member or "any"
            spans.insert(0, Span(f" · via {server}{user}", Tone.WAITING))

        available = self._tree_pane.size.width - 14 - sum(measure_width(span.text) for span in spans)
        cursor = elide_middle(sanitize(self._tree.cursor), max(20, available))
        self._tree_pane.set_title_spans(Span("3 ", Tone.KEY), Span("Znodes", Tone.STRONG), Span(f"  {cursor}"), *spans)
        self.refresh_bindings()

    # -- messages from the tree

    def on_znode_tree_moved(self, event: ZnodeTree.Moved) -> None:
        event.stop()
        self._update_title()
        if self._debounce_timer is not None:
            self._debounce_timer.stop()
        self._debounce_timer = self.set_timer(SELECT_DEBOUNCE, self.guard_callback(self._select_cursor))

    def _select_cursor(self) -> None:
        self._debounce_timer = None
        self._controller.select(self._tree.cursor)
        if self._value_pane.loading_path:
            self._show_loading()
        elif self._loading_timer is None:
            self._loading_timer = self.set_timer(LOADING_DELAY, self.guard_callback(self._end_loading_delay))

    def on_znode_tree_expanded(self, event: ZnodeTree.Expanded) -> None:
        event.stop()
        self._controller.list_children(event.path, unlimited=event.unlimited)

    def on_znode_tree_stats_needed(self, event: ZnodeTree.StatsNeeded) -> None:
        event.stop()
        self._controller.check_stats(event.paths)

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # overrides
        if action == "search":
            is_busy = self._prompt.is_open and self._prompt.purpose != "filter"
            return not is_busy and self._session.make_znode_connector is not None
        if self._prompt.is_open:
            return False

        match action:
            case "tool":
                return self._can_use_tool(str(parameters[0]))
            case "back":
                return self._history.can_go_back
            case "clear_filter":
                return any(branch.filter for branch in self._tree.model.iter_branches())
            case "show_stat":
                return not self._value_pane.showing_stat
            case "show_data":
                return self._value_pane.showing_stat
            case "cycle_format":
                return not self._value_pane.showing_stat
            case _:
                return True

    def _can_use_tool(self, name: str) -> bool:
        settings = self._session.settings
        if self._view is None:
            return False
        if settings.served and name in LOCAL_TOOLS:
            return False
        if settings.read_only and name in WRITE_TOOLS:
            return False
        return self._session.make_znode_connector is not None or name in VALUE_TOOLS

    def action_filter(self) -> None:
        row = self._tree.model.get_row(self._tree.cursor_row)
        path = row.path if row.is_note or row.path == "/" else get_parent_path(row.path)
        self._filtered_branch = self._tree.model.find_branch(path)
        if self._filtered_branch is not None:
            self._cursor_before_filter = self._tree.cursor
            self._prompt.ask("filter", "/", f"filter the children of {path}", self._filtered_branch.filter)

    def action_clear_filter(self) -> None:
        for branch in list(self._tree.model.iter_branches()):
            branch.set_filter("")
        self._tree.sync_with_model()
        self._update_title()

    def action_go(self) -> None:
        start = self._tree.cursor.rstrip("/") + "/"
        self._prompt.ask(
            "go",
            label="go to",
            placeholder="/path/of/a/znode",
            text=start,
            is_path=True,
            suggestions=self._history.suggestions,
            completer=self._controller.complete_path,
        )

    def go_to(self, path: str) -> None:
        """Move the cursor to the path, and record the current position in the history."""
        self._history.push(self._tree.cursor)
        self._controller.go_to(path, lambda reason: self.notify(reason, severity="warning", markup=False))
        self._update_title()

    def action_back(self) -> None:
        if (path := self._history.pop()) is not None:
            self._controller.go_to(path, lambda reason: self.notify(reason, severity="warning", markup=False))
        self._update_title()

    def action_bookmark(self) -> None:
        path = self._tree.cursor
        if self._history.toggle_bookmark(path):
            self.notify(f"Bookmarked {path!a}. Press g, then ↑ to return.", markup=False)
        else:
            self.notify(f"Removed bookmark {path!a}.", markup=False)

    def action_cycle_format(self) -> None:
        self._value_pane.cycle_format()

    def action_show_stat(self) -> None:
        self._value_pane.toggle_stat()
        self._update_title()

    def action_show_data(self) -> None:
        self.action_show_stat()

    def action_refresh(self) -> None:
        self.record_success(READ_ERROR_KEY)  # until it fails again
        self._controller.refresh()

    def action_copy(self) -> None:
        get_app(self).copy_to_clipboard(self._tree.cursor)
        self.notify(f"Copied {self._tree.cursor!a}", markup=False, timeout=2)

    def action_copy_value(self) -> None:
        self._value_pane.action_copy_value()

    def action_search(self) -> None:
        """Search the subtree. A filter without a match becomes a search for its text below the filtered znode."""
        branch = self._filtered_branch
        path = self._tree.cursor
        query = ""

        if branch is not None and branch.filter and not len(branch):
            path = branch.path
            query = branch.filter
            self._apply_filter("")
        if self._view is not None:
            self._tools.start("find", self._view, path, query)

    def action_tool(self, name: str) -> None:
        if self._view is not None:
            self._tools.start(name, self._view, self._tree.cursor)

    @cached_property
    def _tools(self) -> ZnodeTools:
        return ZnodeTools(self._session, self._router, self._prompt, self._value_pane, on_done=self._show_tool_result)

    def _show_tool_result(self, path: str, rerouted: bool) -> None:
        """Reload the tree and go to `path` after a tool has changed or found something."""
        if rerouted:
            self._value_pane.show_message("Reading…")
            self._controller.set_ensemble(self._view, reset=True)
        else:
            self._controller.refresh()
        if path != self._tree.cursor:
            self.go_to(path)

    def _apply_filter(self, text: str) -> None:
        if self._filtered_branch is not None and text != self._filtered_branch.filter:
            self._filtered_branch.set_filter(text)
            self._tree.sync_with_model()
            self._tree.show_matches(self._filtered_branch)

    def on_prompt_changed(self, event: Prompt.Changed) -> None:
        event.stop()
        if event.purpose == "filter":
            self._apply_filter(event.text)

    def on_prompt_submitted(self, event: Prompt.Submitted) -> None:
        event.stop()
        if event.purpose == "filter":
            self._apply_filter(event.text)
        elif event.purpose == "go":
            self.go_to(normalize_path(event.text))
        elif event.text.strip():
            self._tools.on_answer(event.text)
        self._update_title()

    def on_prompt_cancelled(self, event: Prompt.Cancelled) -> None:
        event.stop()
        if event.purpose == "filter":
            self._apply_filter("")
            self._tree.go_to(self._cursor_before_filter)
        self._update_title()

    def on_prompt_blurred(self, event: Prompt.Blurred) -> None:
        event.stop()
        self._update_title()
