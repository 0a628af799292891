"""One tree of znodes in memory, both for the browser's reads and for what searches and changes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from tests.ui.fakes import FakeTrees, World
from tests.unit.znodes.memory_client import Memory
from zktui.core.interfaces import BrowserError
from zktui.core.interfaces.znodes import ClientCredentials, WatchEventType, WatchListener, ZnodeClient, ZnodeOp
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, Stat
from zktui.session import Session
from zktui.util.natsort import sort_naturally


class Shared(Memory):
    """Its links are one and the same: a closed one is opened again. It tells watches what `tell` says."""

    def __init__(self) -> None:
        super().__init__()
        self.watches: dict[str, WatchListener] = {}

    def open(
        self, ensemble: Ensemble, pods: Sequence[Pod], credentials: ClientCredentials | None = None
    ) -> ZnodeClient:
        self.is_alive = True
        return self

    def by_another(self, *changes: ZnodeOp) -> None:
        """What another client does, over a session of its own."""
        self.is_alive = True
        self.commit(changes)

    def watch(self, path: str, listener: WatchListener) -> None:
        self.watches[path] = listener

    def tell(self, what: WatchEventType, path: str) -> None:
        for top, listener in self.watches.items():
            if f"{path}/".startswith(f"{top}/"):
                listener(what, path)


class MemoryTrees(FakeTrees):
    """What the browser reads of it; nothing is kept twice."""

    def __init__(self, world: World, memory: Memory) -> None:
        self._memory = memory
        super().__init__(world.clock)

    @property
    def data(self) -> dict[str, bytes | None]:  # pyright: ignore[reportIncompatibleVariableOverride]
        return {path: node.data for path, node in self._memory.nodes.items()}

    @data.setter
    def data(self, _: dict[str, bytes | None]) -> None: ...

    def names(self, path: str) -> tuple[str, ...]:
        return sort_naturally(self._memory.below.get(path, ()))

    def stat_of(self, path: str) -> Stat:
        if path not in self._memory.nodes:
            raise BrowserError(f"{path} does not exist", not_found=True)
        return self._memory.nodes[path].stat


def session_over(world: World, memory: Shared, state: Path, *, read_only: bool = False) -> Session:
    world.trees = MemoryTrees(world, memory)
    return replace(world.session(state, read_only=read_only), make_znode_connector=lambda: memory)
