"""Connects the znode tree widget to the ensemble: schedules reads, and applies their results."""

import asyncio
import time
from collections import OrderedDict
from collections.abc import Callable, Coroutine, Iterable, Sequence

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import BrowserError, Znode
from zktui.core.zookeeper.types import Stat, ZnodeChildren
from zktui.tui.znodes.tree import ZnodeTree
from zktui.tui.znodes.watch import BranchWatcher
from zktui.util.concurrency import TaskSet
from zktui.util.structs import replace
from zktui.znodes.owners import OwnerResolver, explain_znode
from zktui.znodes.paths import get_basename, get_parent_path, join_path
from zktui.znodes.reader import MAX_AUTO_LIST, ZnodeReader
from zktui.znodes.routing import SessionRoute, SessionRouter
from zktui.znodes.tree_model import Branch, BranchState

MAX_BACKGROUND_READS = 2
"""The limit on concurrent background reads. It keeps a session's third thread free for the selected znode."""
RELIST_BACKOFF_FACTOR = 20
"""A child list that keeps changing is read again after this multiple of the last read's duration."""
WATCHED_RECHECK_EVERY = 10
"""Watched znodes are polled only once in this many rechecks."""
OWNER_RECHECK_EVERY = 4
"""The owner of the selected znode is looked up again once in this many rechecks."""
DELETED_DISPLAY_SECONDS = 60.0
"""Seconds for which a deleted znode remains visible. It remains longer while it is under the cursor."""
VALUE_CACHE_BYTES = 8 << 20
"""The size of the value cache, which keeps the last values of znodes that are deleted while they are visible."""


class BrowserController:
    """Fills the model of a `ZnodeTree`. Reads run in the background, and `is_busy` is true until all have finished.

    `on_data(path, result)` receives the selected znode, or the error that prevented reading it. `on_children`
    and `on_details` then receive the names of its children, and further information about it. `on_error` receives any
    internal error that ended a read.
    """

    def __init__(
        self,
        reader: ZnodeReader,
        tree: ZnodeTree,
        on_data: Callable[[str, Znode | BrowserError], None],
        on_error: Callable[[Exception], object],
        owners: OwnerResolver,
        on_children: Callable[[str, Sequence[str]], None],
        on_details: Callable[[str, Sequence[str]], None],
        router: SessionRouter,
    ) -> None:
        self._reader = reader
        self._router = router
        self._on_error = on_error
        self._tree = tree
        self._on_data = on_data
        self._owners = owners
        self._on_children = on_children
        self._on_details = on_details
        self._watcher = BranchWatcher(router, self._on_watch_events, on_error)
        self._recheck_count = 0
        self._tasks = TaskSet()
        self._read_slots = asyncio.Semaphore(MAX_BACKGROUND_READS)
        self._data_task: asyncio.Task[None] | None = None
        self._selected = ""
        """The path of the znode whose data is shown or being read."""
        self._last_listing: ZnodeChildren | None = None
        """The children of the last znode that was selected while its branch was closed."""
        self._has_old_details = False
        """Whether the selected znode has changed since the last read of its details began."""
        self._details_task: asyncio.Task[None] | None = None
        self._values: OrderedDict[str, Znode] = OrderedDict()
        self._deleted_at: dict[str, float] = {}
        """The deleted znodes that are still visible, with the time at which each deletion was noticed."""
        self._relist_after: dict[str, float] = {}
        """For each path, the earliest time at which its children are listed again automatically."""
        self._stale: set[str] = set()
        """Paths whose children have changed, but which are waiting for their `_relist_after` time."""
        self._denied: set[str] = set()
        """Unreadable znodes. They are polled, because the server drops their watch events."""
        self._started = False

    @property
    def connected_member(self) -> str:
        return self._reader.member_name

    def set_ensemble(self, view: EnsembleView | None, *, reset: bool) -> None:
        """Browse this ensemble. `reset` discards all state, for a different ensemble or a different route."""
        if reset:
            self.stop()
            self._started = False
            self._selected = ""
            self._last_listing = None
            for cache in (self._values, self._deleted_at, self._relist_after, self._stale, self._denied):
                cache.clear()
            self._tree.clear()
            self._reader.set_ensemble(None)
            self._watcher.set_ensemble(None)

        self._reader.set_ensemble(view)
        self._owners.set_ensemble(view)
        self._watcher.set_ensemble(view)

        serving = view is not None and any(member.role.is_serving for member in view.members)
        # A custom route was tested when it was chosen, and its member may serve reads without a quorum.
        if (serving or self._router.route != SessionRoute()) and not self._started:
            self._started = True
            self.list_children("/")
            self.select("/")

    def stop(self) -> None:
        """Cancel all pending reads. No results are applied after this."""
        self._tasks.cancel()

    async def close(self) -> None:
        """Cancel all pending reads, and wait until they and the sessions have ended."""
        await self._tasks.close()
        await self._watcher.close()
        await self._reader.close()

    def get_cached(self, path: str) -> Znode | None:
        """Return the znode as it was last read, or None if it is not cached."""
        return self._values.get(path)

    # -- requests

    def list_children(self, path: str, *, unlimited: bool = False) -> None:
        """Read a znode's children into its open branch. More than `MAX_AUTO_LIST` are read only with `unlimited`."""
        self._start_task(self._list_children(path, unlimited=unlimited))

    def select(self, path: str) -> None:
        """Select a znode and read its data, cancelling the read for the previous selection."""
        for task in (self._data_task, self._details_task):
            if task is not None:
                task.cancel()
        self._details_task = None
        self._selected = path
        self._data_task = self._start_task(self._read_data(path))

    def check_stats(self, paths: Iterable[str]) -> None:
        """Read the stats of these paths, and reload whatever they show to have changed."""
        for path in paths:
            self._start_task(self._check_stat(path))

    def recheck(self) -> None:
        """Poll the stats of the visible znodes and their parents.

        The server reports changes to watched znodes, so those are polled only occasionally.
        """
        self._tree.expire_marks()
        self._prune_deleted(time.monotonic() - DELETED_DISPLAY_SECONDS)

        rows = self._tree.get_visible_rows()
        paths = {row.path for row in rows if not row.deleted} | {self._tree.cursor}
        paths |= {get_parent_path(row.path) for row in rows}
        self._watcher.ensure_watched([branch.path for branch in self._tree.model.iter_branches()])
        self._recheck_count += 1

        polls_watched = self._recheck_count % WATCHED_RECHECK_EVERY == 0
        if not polls_watched:
            unwatched = self._stale | self._denied
            paths = {path for path in paths if path in unwatched or not self._watcher.is_watched(path)}
        self.check_stats(paths)

        # A lock's waiters can change while the znode of one of its entries does not.
        is_due = self._has_old_details or self._recheck_count % OWNER_RECHECK_EVERY == 0
        if is_due and self._selected not in self._deleted_at:
            self._reload_details()

    def _on_watch_events(self, paths: set[str]) -> None:
        """Handle the server's notification that these paths were changed, created or deleted."""
        self._tree.invalidate_stats(paths)
        visible = {row.path for row in self._tree.get_visible_rows()} | {self._tree.cursor}
        self.check_stats(path for path in paths if path in visible or self._tree.model.find_branch(path) is not None)

    def refresh(self) -> None:
        """Reload every open branch, except for very long lists that do not contain the cursor."""
        self._prune_deleted(time.monotonic())
        cursor_branches = {self._tree.cursor, get_parent_path(self._tree.cursor)}
        for branch in list(self._tree.model.iter_branches()):
            if branch.state is BranchState.TOO_MANY:
                continue
            if len(branch.names) <= MAX_AUTO_LIST or branch.path in cursor_branches:
                self.list_children(branch.path, unlimited=branch.state is BranchState.LISTED)

        paths = [row.path for row in self._tree.get_visible_rows() if not row.is_note]
        self.check_stats(paths)
        self.select(self._tree.cursor)

    async def complete_path(self, text: str) -> list[str]:
        """Return the paths that start with `text`, each with a trailing slash."""
        parent, _, prefix = text.rpartition("/")
        names = await self._list_completions(parent or "/")
        return [f"{parent}/{name}/" for name in names if name.startswith(prefix)]

    async def _list_completions(self, parent: str) -> Iterable[str]:
        """Return the names of the znode's children, or none if they are too many or cannot be read."""
        branch = self._tree.model.find_branch(parent)
        if branch is not None and branch.state is BranchState.LISTED:
            return (name for name in branch.names if name not in branch.deleted)

        try:
            znode = await self._reader.stat(parent)
            if znode.stat.num_children > MAX_AUTO_LIST:
                return ()
            children = await self._reader.get_children(parent)
        except BrowserError:
            return ()
        return children.names

    def go_to(self, path: str, on_missing: Callable[[str], None]) -> None:
        """Expand the path to a znode and move the cursor to it. If that fails, `on_missing` receives the reason."""
        self._start_task(self._go_to(path, on_missing))

    # -- implementation

    def _start_task(self, coroutine: Coroutine[None, None, None]) -> asyncio.Task[None]:
        return self._tasks.spawn(coroutine, "znodes", self._on_error)

    async def _list_children(self, path: str, *, unlimited: bool = False) -> None:
        branch = self._tree.model.find_branch(path)
        self._stale.discard(path)
        if branch is None:
            return
        if not branch.names and branch.state is not BranchState.FAILED:
            branch.update(BranchState.LOADING)
            self._tree.sync_with_model()

        try:
            async with self._read_slots:
                started_at = time.monotonic()
                stat = await self._fill_branch(path, branch, unlimited=unlimited)
                now = time.monotonic()
                self._relist_after[path] = now + RELIST_BACKOFF_FACTOR * (now - started_at)
        except BrowserError as error:
            if error.not_found and path != "/":
                self._mark_deleted(path)
                return
            branch.update(BranchState.FAILED, error=error.reason)
        else:
            self._tree.set_stat(path, stat)
            if path == self._selected:
                self._reload_details()  # The children may be the entries of a lock.
        self._tree.sync_with_model()

    async def _fill_branch(self, path: str, branch: Branch, *, unlimited: bool) -> Stat:
        """Read the znode's children into its branch, unless they are too many, and return its newest stat."""
        stat = (await self._reader.stat(path)).stat
        if stat.num_children > MAX_AUTO_LIST and not unlimited and branch.state is not BranchState.LISTED:
            branch.update(BranchState.TOO_MANY, stat=stat)
            return stat

        children = await self._reader.get_children(path)
        if branch.state is BranchState.LISTED and len(children.names) <= MAX_AUTO_LIST:
            added = set(children.names).difference(branch.names)
            self._tree.mark_changed(join_path(path, name) for name in added)

        visible = self._find_visible_children(path)
        branch.update(BranchState.LISTED, names=children.names, stat=children.stat, keep_visible=visible)
        self._record_deletions(branch)
        return children.stat

    async def _read_data(self, path: str) -> None:
        # This takes no read slot, because the selected znode has priority over background reads.
        try:
            znode = await self._reader.get(path)
        except BrowserError as error:
            if error.not_found and path != "/":
                self._mark_deleted(path)
            self._on_data(path, error)
            return
        self._cache_value(znode)
        self._tree.set_stat(path, znode.stat)
        self._on_data(path, znode)
        if path == self._selected:
            self._reload_details()

    def _reload_details(self) -> None:
        """Read the details now, or at the next recheck if a read is in progress."""
        is_reading = self._details_task is not None and not self._details_task.done()
        self._has_old_details = is_reading
        if not is_reading and (znode := self._values.get(self._selected)) is not None:
            self._details_task = self._start_task(self._load_details(znode))

    async def _load_details(self, znode: Znode) -> None:
        async with self._read_slots:
            names = await self._read_child_names(znode)
            self._on_children(znode.path, names)
            lines = await explain_znode(self._reader, self._owners, znode, names)
        self._on_details(znode.path, lines)

    async def _read_child_names(self, znode: Znode) -> Sequence[str]:
        """Return the names, or none if they are too many or cannot be read. A listing that is current is reused."""
        if not 0 < znode.stat.num_children <= MAX_AUTO_LIST:
            return ()
        branch = self._tree.model.find_branch(znode.path)
        if branch is not None and branch.state is BranchState.LISTED and not _needs_relist(branch, znode.stat):
            return [name for name in branch.names if name not in branch.deleted]

        listing = self._last_listing
        if listing is None or listing.path != znode.path or listing.stat != znode.stat:
            try:
                listing = await self._reader.get_children(znode.path)
            except BrowserError:
                return ()
            self._last_listing = listing
        return listing.names

    async def _check_stat(self, path: str) -> None:
        try:
            async with self._read_slots:
                current = await self._reader.stat(path)
        except BrowserError as error:
            if error.denied:
                self._denied.add(path)
            # Other errors are shown where they matter: in the branch, or in place of the data.
            if error.not_found and path != "/":
                self._mark_deleted(path)
            return

        stat = current.stat
        self._denied.discard(path)
        self._mark_present(path)
        self._tree.set_stat(path, stat)

        branch = self._tree.model.find_branch(path)
        if branch is not None and _needs_relist(branch, stat):
            if time.monotonic() >= self._relist_after.get(path, 0.0):
                await self._list_children(path)
            else:
                self._stale.add(path)

        if path == self._selected:
            await self._update_selected(current)

    async def _update_selected(self, current: Znode) -> None:
        """Apply a new stat and ACL. The details wait for the next recheck, because a queue can change all the time."""
        cached = self._values.get(current.path)
        if cached is None or cached.stat.mzxid != current.stat.mzxid:
            await self._read_data(current.path)
        elif cached.stat != current.stat:
            znode = replace(cached, stat=current.stat, acl=current.acl)
            self._cache_value(znode)
            self._on_data(znode.path, znode)
            self._has_old_details = True

    async def _go_to(self, path: str, on_missing: Callable[[str], None]) -> None:
        branch = self._tree.model.root
        names = path.split("/")[1:] if path != "/" else []
        for depth, name in enumerate(names, 1):
            if branch.state is not BranchState.LISTED or branch.get_position(name) is None:
                await self._list_children(branch.path)
            reason = await self._pin_child(branch, name)
            if reason is not None:
                on_missing(reason)
                return

            if branch.get_position(name) is None:
                branch.set_filter("")
            is_ancestor = depth < len(names)
            if is_ancestor or branch.get_child(name) is not None:
                branch = branch.expand(name)

        self._tree.sync_with_model()
        self._tree.go_to(path)

    async def _pin_child(self, branch: Branch, name: str) -> str | None:
        """Ensure that the child is among the branch's names. Return None on success, or the reason why it is missing.

        If the branch is not listed, the child is pinned. A znode may be readable although its parent's ACL forbids
        listing.
        """
        path = join_path(branch.path, name)
        try:
            await self._reader.stat(path)
        except BrowserError as error:
            if not error.denied:  # a denial proves that the znode exists
                return f"{path} does not exist" if error.not_found else error.reason
        if branch.state is not BranchState.LISTED:
            branch.pin(name)
        return None if name in branch.names else f"{path} was just deleted"

    # -- deleted znodes

    def _find_visible_children(self, path: str) -> set[str]:
        """Return the names of the znode's children that are visible, and so must not disappear from the tree."""
        visible_paths = (row.path for row in self._tree.get_visible_rows() if not row.is_note)
        names = {get_basename(visible) for visible in visible_paths if get_parent_path(visible) == path}

        # The cursor may be deeper in the tree, below one of these children.
        prefix = "/" if path == "/" else f"{path}/"
        cursor = self._tree.cursor
        relative_cursor = cursor.removeprefix(prefix) if cursor.startswith(prefix) else ""
        cursor_child, _, _ = relative_cursor.partition("/")
        return names | {cursor_child}

    def _mark_deleted(self, path: str) -> None:
        """Mark a znode as deleted. Its row remains in the tree."""
        parent = self._tree.model.find_branch(get_parent_path(path))
        if parent is not None and path not in self._deleted_at:
            parent.mark_deleted(get_basename(path))
            self._record_deletions(parent)
            self._tree.sync_with_model()

    def _record_deletions(self, branch: Branch) -> None:
        """Record the branch's deleted children, and notify `on_data` if the selected znode is at or below one."""
        deleted = {join_path(branch.path, name) for name in branch.deleted}
        for path in deleted - self._deleted_at.keys():
            self._deleted_at[path] = time.monotonic()
            if f"{self._selected}/".startswith(f"{path}/"):
                self._on_data(self._selected, BrowserError(f"{self._selected} was deleted", not_found=True))

    def _mark_present(self, path: str) -> None:
        """Record that the znode exists, restoring its row if it was deleted and has been created again."""
        if self._deleted_at.pop(path, None) is not None:
            parent = self._tree.model.find_branch(get_parent_path(path))
            if parent is not None:
                parent.pin(get_basename(path))
                self._tree.sync_with_model()

    def _prune_deleted(self, cutoff: float) -> None:
        """Remove the rows of znodes deleted before `cutoff`, except those at or above the cursor."""
        cursor = f"{self._tree.cursor}/"
        expired: dict[str, list[str]] = {}
        for path, deleted_at in list(self._deleted_at.items()):
            if deleted_at <= cutoff and not cursor.startswith(f"{path}/"):
                del self._deleted_at[path]
                expired.setdefault(get_parent_path(path), []).append(get_basename(path))

        for path, names in expired.items():
            parent = self._tree.model.find_branch(path)
            if parent is not None:
                parent.remove_deleted(names)
        if expired:
            self._tree.sync_with_model()

    def _cache_value(self, znode: Znode) -> None:
        self._values.pop(znode.path, None)
        self._values[znode.path] = znode
        total = sum(len(cached.data or b"") for cached in self._values.values())
        while total > VALUE_CACHE_BYTES and len(self._values) > 1:
            _, oldest = self._values.popitem(last=False)
            total -= len(oldest.data or b"")


def _needs_relist(branch: Branch, stat: Stat) -> bool:
    """Return whether the branch's children are out of date, or could not be listed."""
    if branch.state is BranchState.FAILED:
        return True
    if branch.stat is None or branch.state is BranchState.LOADING:
        return False
    return branch.stat.cversion != stat.cversion or branch.stat.num_children != stat.num_children
