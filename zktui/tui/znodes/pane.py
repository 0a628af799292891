"""The znode browser: a lazy tree, and the data and stat of the chosen znode."""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, ClassVar, Self

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.timer import Timer

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import BrowserError, Znode
from zktui.core.zookeeper.types import EnsembleKey
from zktui.session import Session
from zktui.tui.support.app_access import app_of
from zktui.tui.support.text import Piece, middle, sanitize, width
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.pane import Pane
from zktui.tui.widgets.prompt import Prompt
from zktui.tui.widgets.subscriptions import Fed
from zktui.tui.znodes.bookmarks import Places
from zktui.tui.znodes.controller import Browser
from zktui.tui.znodes.tree import ZnodeTree
from zktui.tui.znodes.value import ValuePane
from zktui.znodes.connection import SessionRoute, SessionRouter
from zktui.znodes.owners import OwnerResolver
from zktui.znodes.paths import normalize_path
from zktui.znodes.reader import ZnodeReader
from zktui.znodes.tree_model import Branch, get_parent_path

if TYPE_CHECKING:
    from zktui.tui.znodes.actions import Tools

RECHECK = 3.0
"""Seconds between two looks at the stats of what is in view."""
DWELL = 0.08
"""Seconds that the cursor stays on a znode before its data is read."""
LATE = 0.2
"""Seconds after which an answer is waited for: until then what was read last stays, so that nothing flickers."""
CHANGING = ("edit", "create", "delete", "undo", "import", "acl", "copy", "move")
LOCAL = ("save", "pipe", "export", "import", "compare", "connect")
"""Tools that reach this machine's files, programs or network: not for a browser."""
OF_VALUES = ("save", "pipe")
"""Tools that need no session of their own."""
READ = "read znodes"
"""What a fault in a read is told and taken back under."""
_WAITING = "Waiting for a member that serves."


class ZnodePane(Fed, Horizontal):
    """Browses the data tree of the ensemble that is shown. `focus()` gives the keys to the tree."""

    SUBJECT = "What is shown of znodes"
    REMEDY = "r reads again."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("slash", "filter", "Filter siblings", key_display="/"),
        Binding("escape", "unfilter", "No filter"),
        Binding("g", "go", "Go to"),
        Binding("v", "form", "View as"),
        Binding("s", "stat", "Stat"),
        Binding("s", "data", "Data"),
        Binding("r", "refresh", "Refresh"),
        Binding("y", "copy", "Copy path"),
        Binding("Y", "copy_value", "Copy value"),
        Binding("F", "tool('find')", "Find below"),
        Binding("E", "tool('edit')", "Edit"),
        Binding("C", "tool('create')", "Create"),
        Binding("D,delete", "tool('delete')", "Delete", key_display="D"),
        Binding("U", "tool('undo')", "Undo"),
        Binding("backspace", "back", "Back", key_display="⌫"),
        Binding("asterisk", "bookmark", "Bookmark", key_display="*"),
        Binding("w", "tool('save')", "Save value"),
        Binding("T", "tool('weigh')", "Totals below"),
        Binding("L", "tool('connect')", "Log in, member"),
        Binding("vertical_line", "tool('pipe')", "Pipe value", key_display="|"),
        Binding("equals_sign", "tool('compare')", "Compare", key_display="="),
        Binding("X", "tool('export')", "Export"),
        Binding("I", "tool('import')", "Import"),
        Binding("A", "tool('acl')", "ACL"),
        Binding("c", "tool('copy')", "Copy to"),
        Binding("M", "tool('move')", "Move to"),
    ]
    DEFAULT_CSS = """
    ZnodePane {
        & > #znode-tree { width: 9fr; }
        & > #znode-data { width: 11fr; border-left: solid $border-blurred; }
        & ZnodeTree { height: 1fr; }
    }
    """

    def __init__(self, session: Session, *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self._session = session
        self._view: EnsembleView | None = None
        self._tree = ZnodeTree()
        self._prompt = Prompt()
        self._left = Pane(id="znode-tree")
        self._value = ValuePane(session.clock.timestamp, id="znode-data")
        self._router = SessionRouter(session.browser_connector, lambda: session.znode_connector)
        self._browser = Browser(
            ZnodeReader(self._router, self._misread),
            self._tree,
            self._read,
            self._misread,
            OwnerResolver(session.members, session.cluster),
            self._value.explain,
            self._router,
        )
        self._places = Places(session.settings.state_dir, f"{session.context.context} {session.context.server}")
        self._key: EnsembleKey | None = None
        self._served = False
        """As far as is known some member answers."""
        self._filtered: Branch | None = None
        self._before = ""
        """Where the cursor was when the filter was asked for."""
        self._old = ""
        self._told = False
        """Something of this ensemble's tree has been read."""
        self._dwell: Timer | None = None
        self._late: Timer | None = None

    def compose(self) -> ComposeResult:
        with self._left:
            yield self._tree
            yield self._prompt
        yield self._value

    def on_mount(self) -> None:
        self.until_removed(self._browser.stop)
        self.set_interval(RECHECK, self.guarded(self.recheck))
        self._retitle()

    async def on_unmount(self) -> None:
        await self._browser.close()
        if "_tools" in vars(self):
            await self._tools.close()

    def focus(self, scroll_visible: bool = True) -> Self:
        self._tree.focus(scroll_visible)
        return self

    def on_resize(self) -> None:
        self._retitle()

    @property
    def value(self) -> tuple[str, bytes | None]:
        """Path and data of the znode on show."""
        return self._value.path, self._value.value

    @property
    def busy(self) -> bool:
        """What is shown is about to be read, or is being read."""
        return self._dwell is not None or self._browser.busy or self._value.preparing

    def show(self, view: EnsembleView | None, old: str = "") -> None:
        """Browse this ensemble from now on; None when there is none. Cheap when nothing changed.

        `old` says since when nothing can be read anew; empty while it can.
        """
        key = view.key if view else None
        other = key != self._key
        self._key, self._view = key, view
        if other:
            self._filtered, self._told = None, False
            self._router.route = SessionRoute()
            self._places.aim(f"{key.namespace}/{key.name}" if key else "")
            self._value.say(_WAITING if view else "There is no ensemble to browse.")
        self._browser.aim(view, other=other)
        served = view is not None and any(member.role.is_serving for member in view.members)
        if served != self._served:
            self._served = served
            self._say_late()
        if other or old != self._old:
            self._old = old
            self._tree.set_class(bool(old), "-old")
            self._value.data.set_class(bool(old), "-old")
            self._retitle()

    def recheck(self) -> None:
        """Look at the stats of what is in view; what has changed is read anew."""
        self._say_late()
        if self._key is not None and self.is_on_screen:
            self._browser.recheck()

    # -- what comes in

    def _misread(self, error: Exception) -> None:
        self.failed(READ, error)

    def _read(self, path: str, answer: Znode | BrowserError) -> None:
        if path != self._tree.cursor:
            return  # the cursor has gone on, and that znode is asked for
        self._arrived()
        if isinstance(answer, Znode):
            self.succeeded(READ)
            self._told = True
        self._value.show(path, answer, self._browser.last(path))
        self._retitle()

    def _arrived(self) -> None:
        if self._late is not None:
            self._late.stop()
            self._late = None

    def _await(self) -> None:
        self._late = None
        self._value.wait(self._tree.cursor, self._served)

    def _say_late(self) -> None:
        """How long it takes, or that nobody can answer."""
        if self._value.awaited:
            self._value.wait(self._value.awaited, self._served)

    def _retitle(self) -> None:
        if not self.is_mounted:
            return
        route, through = self._router.route, self._browser.through
        told: list[Piece] = []
        if self._old and self._told:
            told.append(Piece(f" · ⚠ old: as read before {self._old.removeprefix('before ')}", Tone.BLOCKED))
        if route == SessionRoute():
            told.append(Piece(f" · by {through}" if through and not self._old else "", Tone.DIM))
        else:
            user = f" as {route.credentials.login.user}" if route.credentials.login else ""
            told.insert(0, Piece(f" · by {through or route.address or route.member or 'any'}{user}", Tone.WAITING))
        room = self._left.size.width - 12 - sum(width(piece.text) for piece in told)
        cursor = middle(sanitize(self._tree.cursor), max(20, room))
        self._left.titled(Piece("Znodes", Tone.STRONG), Piece(f"  {cursor}"), *told)
        self.refresh_bindings()

    # -- the tree's wishes

    def on_znode_tree_moved(self, event: ZnodeTree.Moved) -> None:
        event.stop()
        self._retitle()
        if self._dwell is not None:
            self._dwell.stop()
        self._dwell = self.set_timer(DWELL, self.guarded(self._dwelt))

    def _dwelt(self) -> None:
        self._dwell = None
        self._browser.read(self._tree.cursor)
        if self._value.awaited:
            self._await()
        elif self._late is None:
            self._late = self.set_timer(LATE, self.guarded(self._await))

    def on_znode_tree_unfolded(self, event: ZnodeTree.Unfolded) -> None:
        event.stop()
        self._browser.list(event.path, every=event.every)

    def on_znode_tree_unknown(self, event: ZnodeTree.Unknown) -> None:
        event.stop()
        self._browser.look(event.paths)

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # overrides
        if self._prompt.is_open:
            return False
        match action:
            case "tool" if self._session.settings.served and parameters[0] in LOCAL:
                return False
            case "tool":
                able = self._view is not None and (
                    self._session.make_znode_connector is not None or parameters[0] in OF_VALUES
                )
                return able and not (self._session.settings.read_only and parameters[0] in CHANGING)
            case "back":
                return self._places.way_back
            case "unfilter":
                return any(branch.filter for branch in self._tree.shape.iter_branches())
            case "stat":
                return not self._value.stat
            case "data":
                return self._value.stat
            case "form":
                return not self._value.stat
            case _:
                return True

    def action_filter(self) -> None:
        spot = self._tree.shape.get_row(self._tree.cursor_row)
        path = spot.path if spot.is_note or spot.path == "/" else get_parent_path(spot.path)
        self._filtered = self._tree.shape.find_branch(path)
        if self._filtered is not None:
            self._before = self._tree.cursor
            self._prompt.ask("filter", "/", f"part of a name below {path}", self._filtered.filter)

    def action_unfilter(self) -> None:
        for branch in list(self._tree.shape.iter_branches()):
            branch.set_filter("")
        self._tree.changed()
        self._retitle()

    def action_go(self) -> None:
        start = self._tree.cursor.rstrip("/") + "/"
        self._prompt.ask(
            "go",
            "go to",
            "/path/of/a/znode",
            start,
            rooted=True,
            offers=self._places.offers,
            completer=self._browser.completed,
        )

    def go_to(self, path: str) -> None:
        """Put the cursor there; `back` returns to where it is now."""
        self._places.leave(self._tree.cursor)
        self._browser.go_to(path, lambda why: self.notify(why, severity="warning", markup=False))
        self._retitle()

    def action_back(self) -> None:
        if (path := self._places.back()) is not None:
            self._browser.go_to(path, lambda why: self.notify(why, severity="warning", markup=False))
        self._retitle()

    def action_bookmark(self) -> None:
        path = self._tree.cursor
        kept = self._places.mark(path)
        self.notify(f"{'Bookmarked' if kept else 'No longer bookmarked:'} {path!a}. g and ↑ go there.", markup=False)

    def action_form(self) -> None:
        self._value.next_form()

    def action_stat(self) -> None:
        self._value.turn()
        self._retitle()

    def action_data(self) -> None:
        self.action_stat()

    def action_refresh(self) -> None:
        self.succeeded(READ)  # until it fails again
        self._browser.refresh()

    def action_copy(self) -> None:
        app_of(self).copy_to_clipboard(self._tree.cursor)
        self.notify(f"Copied {self._tree.cursor!a}", markup=False, timeout=2)

    def action_copy_value(self) -> None:
        self._value.action_copy_value()

    def action_tool(self, name: str) -> None:
        if self._view is not None:
            self._tools.begin(name, self._view, self._tree.cursor)

    @cached_property
    def _tools(self) -> Tools:
        from zktui.tui.znodes.actions import Tools  # noqa: PLC0415  # the first paint does not pay for them

        return Tools(self._session, self._router, self._prompt, self._value, self._worked)

    def _worked(self, path: str, rerouted: bool) -> None:
        """A tool has changed or found something: show what is there now."""
        if rerouted:
            self._value.say("Reading…")
            self._browser.aim(self._view, other=True)
        else:
            self._browser.refresh()
        if path != self._tree.cursor:
            self.go_to(path)

    def _filter(self, text: str) -> None:
        if self._filtered is not None and text != self._filtered.filter:
            self._filtered.set_filter(text)
            self._tree.changed()
            self._tree.show_matches(self._filtered)

    def on_prompt_typed(self, event: Prompt.Typed) -> None:
        event.stop()
        if event.asked == "filter":
            self._filter(event.text)

    def on_prompt_entered(self, event: Prompt.Entered) -> None:
        event.stop()
        if event.asked == "filter":
            self._filter(event.text)
        elif event.asked == "go":
            self.go_to(normalize_path(event.text))
        elif event.text.strip():
            self._tools.answered(event.text)
        self._retitle()

    def on_prompt_cancelled(self, event: Prompt.Cancelled) -> None:
        event.stop()
        if event.asked == "filter":
            self._filter("")
            self._tree.go_to(self._before)
        self._retitle()

    def on_prompt_left(self, event: Prompt.Left) -> None:
        event.stop()
        self._retitle()
