"""What happens between the tree on screen and the ensemble: reads that were asked for, and what came of them."""

from __future__ import annotations

import asyncio
import time
from collections import OrderedDict
from collections.abc import Callable, Coroutine, Iterable, Sequence

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import BrowserError, Znode
from zktui.core.zookeeper.types import Stat
from zktui.tui.znodes.tree import ZnodeTree
from zktui.tui.znodes.watch import Watching
from zktui.util.concurrency import spawn_task
from zktui.znodes.connection import SessionRoute, SessionRouter
from zktui.znodes.owners import OwnerResolver, explain_znode
from zktui.znodes.reader import ZnodeReader
from zktui.znodes.tree_model import Branch, BranchState, get_basename, get_parent_path, join_path

MANY = 10_000
"""Children beyond which a znode is not listed before it was asked whether it should be."""
AT_ONCE = 2
"""Reads under way at a time beside the chosen one, for which a session's third thread stays free."""
REST = 20
"""A list that goes on changing is read anew after this many times what the last reading took."""
TRUST = 10
"""What is watched is looked at each so many times that the rest is."""
ANEW = 4
"""So many rechecks after each other it is asked anew whose the chosen znode is."""
GONE = 60.0
"""Seconds for which a deleted znode stays on show; the one under the cursor stays longer."""
VALUES = 8 << 20
"""Bytes of values remembered, for znodes that are deleted while they are on show."""


class Browser:
    """Fills the shape of a ZnodeTree. Every method returns at once; `busy` tells when all is done.

    `on_data(path, answer)` is called with the znode that was chosen, or with why it can't be read; then `on_known` with
    what is known of it beyond that; `on_fault` with an error that ended a read and is none of the ensemble's.
    """

    def __init__(
        self,
        reader: ZnodeReader,
        tree: ZnodeTree,
        on_data: Callable[[str, Znode | BrowserError], None],
        on_fault: Callable[[Exception], object],
        owners: OwnerResolver,
        on_known: Callable[[str, Sequence[str]], None],
        router: SessionRouter,
    ) -> None:
        self._reader = reader
        self._router = router
        self._on_fault = on_fault
        self._tree = tree
        self._on_data = on_data
        self._owners = owners
        self._on_known = on_known
        self._watching = Watching(router, self._heard, on_fault)
        self._rechecks = 0
        self._tasks: set[asyncio.Task[None]] = set()
        self._room = asyncio.Semaphore(AT_ONCE)
        self._data: asyncio.Task[None] | None = None
        self._chosen = ""
        """Path of the znode whose data is on show, or asked for."""
        self._values: OrderedDict[str, Znode] = OrderedDict()
        self._gone: dict[str, float] = {}
        """Deleted znodes on show, each with when that was noticed."""
        self._rest: dict[str, float] = {}
        """Until when a list is not read anew unasked."""
        self._stale: set[str] = set()
        """Lists that have changed and rest."""
        self._denied: set[str] = set()
        """Unreadable znodes. They are polled, because the server drops their watch events."""
        self._begun = False

    @property
    def through(self) -> str:
        return self._reader.member_name

    def aim(self, view: EnsembleView | None, *, other: bool) -> None:
        """Browse this ensemble; `other`: it is not the one browsed before, or is reached by another route."""
        if other:
            self.stop()
            self._begun, self._chosen = False, ""
            for known in (self._values, self._gone, self._rest, self._stale, self._denied):
                known.clear()
            self._tree.clear()
            self._reader.set_ensemble(None)
            self._watching.aim(None)
        self._reader.set_ensemble(view)
        self._owners.set_ensemble(view)
        self._watching.aim(view)
        serving = view is not None and any(member.role.is_serving for member in view.members)
        # A route was tried when it was chosen: its member may answer reads without a quorum.
        if (serving or self._router.route != SessionRoute()) and not self._begun:
            self._begun = True
            self.list("/")
            self.read("/")

    def stop(self) -> None:
        """Forget what was asked for; nothing is filled in after this."""
        for task in self._tasks:
            task.cancel()

    async def close(self) -> None:
        """As `stop`, and wait until the reads and the session have ended."""
        tasks = list(self._tasks)
        self.stop()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self._watching.close()
        await self._reader.close()

    @property
    def busy(self) -> bool:
        """Something is being read."""
        return bool(self._tasks)

    def last(self, path: str) -> Znode | None:
        """A znode as it was read last, if that is remembered."""
        return self._values.get(path)

    # -- what can be asked for

    def list(self, path: str, *, every: bool = False) -> None:
        """Read a znode's children into its open branch; more than MANY only with `every`."""
        self._run(self._list(path, every=every))

    def read(self, path: str) -> None:
        """Read the data of the chosen znode; an earlier wish is forgotten."""
        if self._data is not None:
            self._data.cancel()
        self._chosen = path
        self._data = self._run(self._read(path))

    def look(self, paths: Iterable[str]) -> None:
        """Read stats, and read anew what they show to have changed."""
        for path in paths:
            self._run(self._look(path))

    def recheck(self) -> None:
        """Look at what is in view, and at the znodes whose children are.

        Of what is watched the server tells by itself; it is looked at all the same now and then.
        """
        self._tree.fade()
        self._forget(time.monotonic() - GONE)
        spots = self._tree.in_view()
        seen = {spot.path for spot in spots if not spot.deleted} | {self._tree.cursor}
        seen |= {get_parent_path(spot.path) for spot in spots}
        self._watching.cover([branch.path for branch in self._tree.shape.iter_branches()])
        self._rechecks += 1
        if self._rechecks % TRUST:
            unwatched = self._stale | self._denied
            seen = {path for path in seen if path in unwatched or not self._watching.hears(path)}
        self.look(seen)
        known = self._values.get(self._chosen)
        if not self._rechecks % ANEW and known is not None and self._chosen not in self._gone:
            self._run(self._explain(known))  # who waits for a lock changes, and the znode does not

    def _heard(self, paths: set[str]) -> None:
        """The server told that these were changed, made or deleted."""
        self._tree.forget(paths)
        shown = {spot.path for spot in self._tree.in_view()} | {self._tree.cursor}
        self.look(path for path in paths if path in shown or self._tree.shape.find_branch(path) is not None)

    def refresh(self) -> None:
        """Read anew all that is open, but for the very long lists the cursor is not in."""
        self._forget(time.monotonic())
        inside = {self._tree.cursor, get_parent_path(self._tree.cursor)}
        for branch in list(self._tree.shape.iter_branches()):
            if branch.state is not BranchState.TOO_MANY and (len(branch.names) <= MANY or branch.path in inside):
                self.list(branch.path, every=branch.state is BranchState.LISTED)
        spots = [spot.path for spot in self._tree.in_view() if not spot.is_note]
        self.look(spots)
        self.read(self._tree.cursor)

    async def completed(self, text: str) -> list[str]:
        """Paths that begin so, each with a slash behind it."""
        above, _, begun = text.rpartition("/")
        branch = self._tree.shape.find_branch(above or "/")
        if branch is not None and branch.state is BranchState.LISTED:
            names: Iterable[str] = (name for name in branch.names if name not in branch.deleted)
        else:
            try:
                if (await self._reader.stat(above or "/")).stat.num_children > MANY:
                    return []
                names = (await self._reader.get_children(above or "/")).names
            except BrowserError:
                return []
        return [f"{above}/{name}/" for name in names if name.startswith(begun)]

    def go_to(self, path: str, missing: Callable[[str], None]) -> None:
        """Open what leads to a znode and put the cursor on it; `missing` is told why that can't be."""
        self._run(self._go_to(path, missing))

    # -- how it is done

    def _run(self, work: Coroutine[None, None, None]) -> asyncio.Task[None]:
        task = spawn_task(work, "znodes", self._on_fault)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _list(self, path: str, *, every: bool = False) -> None:
        branch = self._tree.shape.find_branch(path)
        self._stale.discard(path)
        if branch is None:
            return
        if not branch.names and branch.state is not BranchState.FAILED:
            branch.update(BranchState.LOADING)
            self._tree.changed()
        try:
            async with self._room:
                begun = time.monotonic()
                stat = (await self._reader.stat(path)).stat
                if stat.num_children > MANY and not every and branch.state is not BranchState.LISTED:
                    branch.update(BranchState.TOO_MANY, stat=stat)
                else:
                    children = await self._reader.get_children(path)
                    stat = children.stat
                    if branch.state is BranchState.LISTED and len(children.names) <= MANY:
                        came = set(children.names).difference(branch.names)
                        self._tree.mark(join_path(path, name) for name in came)
                    branch.update(BranchState.LISTED, names=children.names, stat=stat, keep_visible=self._on_show(path))
                    self._note_gone(branch)
                now = time.monotonic()
                self._rest[path] = now + REST * (now - begun)
        except BrowserError as error:
            if error.not_found and path != "/":
                self._lost(path)
                return
            branch.update(BranchState.FAILED, error=error.reason)
        else:
            self._tree.learn(path, stat)
        self._tree.changed()

    async def _read(self, path: str) -> None:
        # It waits for no room: what was chosen goes before what is only looked at.
        try:
            answer = await self._reader.get(path)
        except BrowserError as error:
            if error.not_found and path != "/":
                self._lost(path)
            self._on_data(path, error)
            return
        self._remember(answer)
        self._tree.learn(path, answer.stat)
        self._on_data(path, answer)
        await self._explain(answer)

    async def _explain(self, znode: Znode) -> None:
        branch = self._tree.shape.find_branch(znode.path)
        async with self._room:
            lines = await explain_znode(self._reader, self._owners, znode, branch.names if branch else ())
        self._on_known(znode.path, lines)

    async def _look(self, path: str) -> None:
        try:
            async with self._room:
                stat = (await self._reader.stat(path)).stat
        except BrowserError as error:
            if error.denied:
                self._denied.add(path)
            # Other errors stand where they matter: in the branch, and in place of the data.
            if error.not_found and path != "/":
                self._lost(path)
            return
        self._denied.discard(path)
        self._back(path)
        self._tree.learn(path, stat)
        branch = self._tree.shape.find_branch(path)
        if branch is not None and _lists_other(branch, stat):
            if time.monotonic() >= self._rest.get(path, 0.0):
                await self._list(path)
            else:
                self._stale.add(path)
        shown = self._values.get(path)
        if path == self._chosen and (shown is None or shown.stat.mzxid != stat.mzxid):
            await self._read(path)

    async def _go_to(self, path: str, missing: Callable[[str], None]) -> None:
        branch = self._tree.shape.root
        names = path.split("/")[1:] if path != "/" else []
        for depth, name in enumerate(names, 1):
            if branch.state is not BranchState.LISTED or branch.get_position(name) is None:
                await self._list(branch.path)
            found = await self._pinned(branch, name)
            if found is not None:
                missing(found)
                return
            if branch.get_position(name) is None:
                branch.set_filter("")
            if depth < len(names) or branch.get_child(name) is not None:
                branch = branch.expand(name)
        self._tree.changed()
        self._tree.go_to(path)

    async def _pinned(self, branch: Branch, name: str) -> str | None:
        """Why a child is not there; None when it is among the branch's names, if need be as one of a list not read.

        The children of a znode whose ACL keeps them from being listed may well be readable themselves.
        """
        path = join_path(branch.path, name)
        try:
            await self._reader.stat(path)
        except BrowserError as error:
            if not error.denied:  # a denial proves that the znode exists
                return f"{path} does not exist" if error.not_found else error.reason
        if branch.state is not BranchState.LISTED:
            branch.pin(name)
        return None if name in branch.names else f"{path} came and went"

    # -- what is gone

    def _on_show(self, path: str) -> set[str]:
        """Children of that znode which must not vanish from under the reader's eyes."""
        spots = (spot.path for spot in self._tree.in_view() if not spot.is_note)
        inside = "" if path == "/" else path
        # The cursor may be deeper: its way leads through one of them.
        way = self._tree.cursor[len(inside) + 1 :] if self._tree.cursor.startswith(f"{inside}/") else ""
        return {get_basename(spot) for spot in spots if get_parent_path(spot) == path} | {way.partition("/")[0]}

    def _lost(self, path: str) -> None:
        """A znode is no more: its row stays as that of a deleted one."""
        above = self._tree.shape.find_branch(get_parent_path(path))
        if above is not None and path not in self._gone:
            above.mark_deleted(get_basename(path))
            self._note_gone(above)
            self._tree.changed()

    def _note_gone(self, branch: Branch) -> None:
        """Who looks at the data of one that is gone, or of one below it, is to know."""
        for path in {join_path(branch.path, name) for name in branch.deleted} - self._gone.keys():
            self._gone[path] = time.monotonic()
            if f"{self._chosen}/".startswith(f"{path}/"):
                self._on_data(self._chosen, BrowserError(f"{self._chosen} does not exist any more", not_found=True))

    def _back(self, path: str) -> None:
        """It is there. One that was deleted has been made again."""
        if self._gone.pop(path, None) is not None:
            above = self._tree.shape.find_branch(get_parent_path(path))
            if above is not None:
                above.pin(get_basename(path))
                self._tree.changed()

    def _forget(self, before: float) -> None:
        """Show no longer what was deleted before that, but for where the cursor is."""
        cursor = f"{self._tree.cursor}/"
        leaving: dict[str, list[str]] = {}
        for path, since in list(self._gone.items()):
            if since <= before and not cursor.startswith(f"{path}/"):
                del self._gone[path]
                leaving.setdefault(get_parent_path(path), []).append(get_basename(path))
        for path, names in leaving.items():
            above = self._tree.shape.find_branch(path)
            if above is not None:
                above.remove_deleted(names)
        if leaving:
            self._tree.changed()

    def _remember(self, znode: Znode) -> None:
        self._values.pop(znode.path, None)
        self._values[znode.path] = znode
        total = sum(len(known.data or b"") for known in self._values.values())
        while total > VALUES and len(self._values) > 1:
            total -= len(self._values.popitem(last=False)[1].data or b"")


def _lists_other(branch: Branch, stat: Stat) -> bool:
    """The children listed are not those of now, or could not be listed."""
    if branch.state is BranchState.FAILED:
        return True
    if branch.stat is None or branch.state is BranchState.LOADING:
        return False
    return branch.stat.cversion != stat.cversion or branch.stat.num_children != stat.num_children
