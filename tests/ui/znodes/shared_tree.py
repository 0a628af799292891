"""One in-memory znode tree that serves both the browser's reads and the searches and edits."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from tests.ui.fakes import FakeWorld, FakeZnodes
from tests.unit.znodes.fake_client import FakeZnodeClient
from zktui.core.interfaces import BrowserError
from zktui.core.interfaces.znodes import ClientCredentials, WatchEventType, WatchListener, ZnodeClient, ZnodeOp
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, Stat
from zktui.session import Session
from zktui.util.natsort import sort_naturally


class FakeSharedClient(FakeZnodeClient):
    """A client that is also its own connector: `open` reopens and returns the same object.

    Watches fire only when the test calls `fire_watch`.
    """

    def __init__(self) -> None:
        super().__init__()
        self.watches: dict[str, WatchListener] = {}

    def open(
        self, ensemble: Ensemble, pods: Sequence[Pod], credentials: ClientCredentials | None = None
    ) -> ZnodeClient:
        self.is_alive = True
        return self

    def commit_as_other_client(self, *changes: ZnodeOp) -> None:
        """Apply the changes as another client would, over its own session."""
        self.is_alive = True
        self.commit(changes)

    def watch(self, path: str, listener: WatchListener) -> None:
        self.watches[path] = listener

    def fire_watch(self, event_type: WatchEventType, path: str) -> None:
        for watched_path, listener in self.watches.items():
            if f"{path}/".startswith(f"{watched_path}/"):
                listener(event_type, path)


class FakeSharedZnodes(FakeZnodes):
    """The browser's view of the shared tree. It keeps no copy of the data."""

    def __init__(self, world: FakeWorld, memory: FakeZnodeClient) -> None:
        self._memory = memory
        super().__init__(world.clock)

    @property
    def data(self) -> dict[str, bytes | None]:  # pyright: ignore[reportIncompatibleVariableOverride]
        return {path: node.data for path, node in self._memory.nodes.items()}

    @data.setter
    def data(self, _: dict[str, bytes | None]) -> None: ...

    def list_children(self, path: str) -> tuple[str, ...]:
        return sort_naturally(self._memory.children.get(path, ()))

    def get_stat(self, path: str) -> Stat:
        if path not in self._memory.nodes:
            raise BrowserError(f"{path} does not exist", not_found=True)
        return self._memory.nodes[path].stat


def make_shared_session(
    world: FakeWorld, memory: FakeSharedClient, state_dir: Path, *, read_only: bool = False
) -> Session:
    world.znodes = FakeSharedZnodes(world, memory)
    return replace(world.make_session(state_dir, read_only=read_only), make_znode_connector=lambda: memory)
