"""Tests that a watched change wakes a waiting run at once, only for the run's own ensembles, and only to read."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path

from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import engine_at_step
from tests.unit.maintenance.sim.fakes import Harness, make_harness
from zktui.core.cache.view import ClusterView
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.engine.runner import Engine, StoreWatch, watch_store
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.maintenance.state.effects import ReadSnapshot
from zktui.safety.lease.run_header import RunStatus

HOLD_OPTIONS = Options(ignore_daemonsets=True, dwell=2.0, hold=Hold(HoldKind.ASK))


@dataclass
class FakeStore:
    """A store whose view the test controls."""

    view: ClusterView
    event: asyncio.Event = field(default_factory=asyncio.Event)

    @asynccontextmanager
    async def subscribe(self) -> AsyncGenerator[asyncio.Event]:
        yield self.event

    async def publish(self, view: ClusterView) -> None:
        self.view = view
        self.event.set()
        await yield_to_loop()


async def yield_to_loop() -> None:
    for _ in range(20):
        await asyncio.sleep(0)


def with_changed_pod(view: ClusterView, **fields: object) -> ClusterView:
    """Return the view with the given fields changed in the first member's pod."""
    (ensemble_view,) = view.ensembles
    first, *others = ensemble_view.members
    changed = replace(first, pod=replace(first.pod, **fields))  # pyright: ignore[reportArgumentType]  # fields by name
    return replace(view, ensembles=(replace(ensemble_view, members=(changed, *others)),))


async def test_watch_store_wakes_only_on_relevant_changes(tmp_path: Path) -> None:
    view = make_harness(tmp_path).build_view()
    wakeups: list[str] = []
    store = FakeStore(view)
    (ensemble_view,) = view.ensembles
    store_watch = StoreWatch(store.subscribe, lambda: store.view)
    no_keys: frozenset[EnsembleKey] = frozenset()
    for keys, expected in ((frozenset({ensemble_view.ensemble.key}), 3), (no_keys, 0)):
        store.view = view
        wakeups.clear()
        task = asyncio.create_task(watch_store(store_watch, keys, lambda: wakeups.append("")))
        await yield_to_loop()
        await store.publish(replace(view, revision=2, at=view.at + 1))
        assert not wakeups, "woken although only the view's age changed"
        await store.publish(with_changed_pod(view, ready=False))
        await store.publish(with_changed_pod(view, ready=False, phase="Failed"))
        await store.publish(view)
        assert len(wakeups) == expected
        task.cancel()


async def start_held_run(harness: Harness) -> Engine:
    plan = await harness.run_until_complete(harness.service.review(("node-1",), HOLD_OPTIONS))
    engine = harness.service.start(plan)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    return engine


def _is_reading(engine: Engine) -> bool:
    return isinstance(engine._state.pending_effect, ReadSnapshot)  # pyright: ignore[reportPrivateUsage]  # not exposed


def _is_idle(engine: Engine) -> bool:
    return engine._state.pending_effect is None  # pyright: ignore[reportPrivateUsage]  # not exposed


async def test_idle_run_reads_at_once_on_watched_change(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    store = FakeStore(harness.build_view())
    harness.service._store_watch = StoreWatch(store.subscribe, lambda: store.view)  # pyright: ignore[reportPrivateUsage]
    engine = await start_held_run(harness)
    await harness.clock.advance_until(lambda: _is_idle(engine))
    before = harness.clock.now()
    await yield_to_loop()
    assert _is_idle(engine)
    await store.publish(with_changed_pod(harness.build_view(), ready=False))
    assert _is_reading(engine) and harness.clock.now() == before
    change_calls = [call for call in harness.cluster.calls if call.startswith(("evict", "cordon", "uncordon"))]
    await harness.clock.advance_until(lambda: not _is_reading(engine))
    assert [c for c in harness.cluster.calls if c.startswith(("evict", "cordon", "uncordon"))] == change_calls
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    assert harness.service.task is not None
    assert (await harness.run_until_complete(harness.service.task)).status is RunStatus.DONE


async def test_change_during_read_triggers_next_read_early(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    store = FakeStore(harness.build_view())
    harness.service._store_watch = StoreWatch(store.subscribe, lambda: store.view)  # pyright: ignore[reportPrivateUsage]
    engine = await start_held_run(harness)
    await harness.clock.advance_until(lambda: _is_idle(engine))
    await harness.clock.advance_until(lambda: _is_reading(engine))
    await store.publish(with_changed_pod(harness.build_view(), ready=False))
    await harness.clock.advance_until(lambda: _is_idle(engine))
    before = harness.clock.now()
    await harness.clock.advance_until(lambda: _is_reading(engine))
    assert harness.clock.now() - before < 0.2, "the run waited for the hold's poll interval of 2 s"
    engine.send_command(RunCommand(CommandKind.ABORT))
    assert harness.service.task is not None
    await harness.run_until_complete(harness.service.task)
