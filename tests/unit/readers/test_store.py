"""Tests for the store, which applies batches of updates, builds immutable views and tracks staleness."""

import asyncio

import pytest

from tests.deadline import DEADLINE
from tests.unit.clocks import FakeClock
from tests.unit.core.builders import make_budget, make_config, make_pod, make_report, make_statefulset
from zktui.core.cache.view import SourceState
from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.interfaces.deltas import (
    ConfigUpdate,
    PollResult,
    Remove,
    Reset,
    SourceFailure,
    SourceHeartbeat,
    SourceKind,
    Upsert,
)
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import ServerMode
from zktui.readers.store import Store

KEY = detect_ensembles([make_statefulset()])[0].key


def make_store(clock: FakeClock) -> Store:
    store = Store(clock)
    pods = tuple(make_pod(f"zk-{n}", node=f"node-{n + 1}") for n in range(3))
    unrelated_pod = make_pod("web-0", owner_uid="sts-web")
    store.apply(
        (
            Reset(SourceKind.STATEFULSETS, (make_statefulset(), make_statefulset("web", "nginx")), 1.0),
            Reset(SourceKind.PODS, (*pods, unrelated_pod), 1.0),
            Reset(SourceKind.BUDGETS, (make_budget(), make_budget(name="other", uid="o", namespace="other")), 1.0),
            Reset(SourceKind.NODES, tuple(Node(f"node-{n}", f"n{n}") for n in (10, 2, 1)), 1.0),
        )
    )
    return store


def apply_poll(store: Store, clock: FakeClock, *modes: ServerMode) -> None:
    reports = tuple(make_report(make_pod(f"zk-{n}").key, mode, at=clock.now()) for n, mode in enumerate(modes))
    store.apply((PollResult(KEY, reports, clock.now()), ConfigUpdate(KEY, make_config(), "", clock.now())))


def test_view_joins_pods_reports_config_and_pdb() -> None:
    clock = FakeClock()
    store = make_store(clock)
    apply_poll(store, clock, ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
    (ensemble,) = store.get_view().ensembles
    assert [(m.pod.name, m.role, m.myid) for m in ensemble.members] == [
        ("zk-0", ServerMode.FOLLOWER, 1),
        ("zk-1", ServerMode.LEADER, 2),
        ("zk-2", ServerMode.FOLLOWER, 3),
    ]
    assert (ensemble.quorum.health, ensemble.quorum.leader) == (QuorumHealth.QUORUM, "zk-1")
    assert [b.name for b in ensemble.budgets] == ["zk-pdb"]
    assert [n.name for n in store.get_view().nodes] == ["node-1", "node-2", "node-10"]


def test_view_is_built_once_per_revision_and_is_immutable() -> None:
    clock = FakeClock()
    store = make_store(clock)
    before = store.get_view()
    assert store.get_view() is before
    store.apply((Upsert(SourceKind.NODES, Node("node-3", "n3"), 2.0),))
    after = store.get_view()
    assert after.revision == before.revision + 1
    assert len(before.nodes) == 3
    assert len(after.nodes) == 4
    store.apply(())
    assert store.get_view() is after


def test_recreated_pod_does_not_inherit_old_report() -> None:
    clock = FakeClock()
    store = make_store(clock)
    apply_poll(store, clock, ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
    store.apply((Remove(SourceKind.PODS, "uid-zk-0", 2.0), Upsert(SourceKind.PODS, make_pod("zk-0", "reborn"), 2.0)))
    (ensemble,) = store.get_view().ensembles
    assert ensemble.members[0].pod.uid == "reborn"
    assert ensemble.members[0].role is ServerMode.UNKNOWN


def test_failed_source_keeps_its_objects_and_is_marked_stale() -> None:
    clock = FakeClock()
    store = make_store(clock)
    store.apply((SourceFailure(SourceKind.PODS, "connection refused", 5.0),))
    store.apply((SourceFailure(SourceKind.PODS, "still refused", 9.0),))
    view = store.get_view()
    freshness = view.sources[SourceKind.PODS]
    assert (freshness.state, freshness.error) == (SourceState.STALE, "still refused")
    assert (freshness.since, freshness.last_seen_at) == (5.0, 1.0)
    assert len(view.pods) == 3
    assert view.list_stale_sources() == (SourceKind.PODS,)
    store.apply((SourceHeartbeat(SourceKind.PODS, 12.0),))
    assert store.get_view().list_stale_sources() == ()


def test_permanent_failure_marks_source_denied() -> None:
    store = make_store(FakeClock())
    store.apply((SourceFailure(SourceKind.NODES, "nodes is forbidden", 5.0, permanent=True),))
    assert store.get_view().sources[SourceKind.NODES].state is SourceState.DENIED


def test_view_settles_after_first_list_or_grace_period() -> None:
    store = Store(FakeClock())
    loaded_kinds = (SourceKind.PODS, SourceKind.BUDGETS, SourceKind.NODES)
    store.apply(tuple(Reset(kind, (), 1.0) for kind in loaded_kinds))
    assert not store.get_view().is_settled(1.0)
    store.apply(
        (
            SourceFailure(SourceKind.STATEFULSETS, "too many requests", 2.0, grace_period=25.0),
            SourceFailure(SourceKind.PODS, "cut", 2.0),
        )
    )
    assert store.get_view().is_loaded
    assert [store.get_view().is_settled(now) for now in (2.0, 26.9, 27.0)] == [False, False, True]
    store.apply((Reset(SourceKind.STATEFULSETS, (), 3.0),))
    assert store.get_view().is_settled(3.0)


def test_quorum_becomes_unknown_when_reports_expire() -> None:
    clock = FakeClock()
    store = make_store(clock)
    apply_poll(store, clock, ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
    assert store.get_view().ensembles[0].quorum.health is QuorumHealth.QUORUM
    clock.time += 3
    assert store.rebuild_view().ensembles[0].quorum.health is QuorumHealth.UNKNOWN


def test_failed_config_read_keeps_last_config_and_records_error() -> None:
    clock = FakeClock()
    store = make_store(clock)
    apply_poll(store, clock, ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
    store.apply((ConfigUpdate(KEY, None, "no session", clock.now()),))
    (ensemble,) = store.get_view().ensembles
    assert ensemble.config is not None
    assert ensemble.config_error == "no session"


def test_ensemble_filter_limits_view() -> None:
    clock = FakeClock()
    store = Store(clock, ensemble_filter=lambda e: e.name == "other")
    store.apply((Reset(SourceKind.STATEFULSETS, (make_statefulset(), make_statefulset("other")), 1.0),))
    assert [e.ensemble.name for e in store.get_view().ensembles] == ["other"]


async def test_wait_for_returns_first_matching_view() -> None:
    store = make_store(FakeClock())
    waiter = asyncio.create_task(store.wait_for(lambda view: len(view.nodes) == 4, timeout=DEADLINE))
    await asyncio.sleep(0)
    assert not waiter.done()
    store.apply((Upsert(SourceKind.NODES, Node("node-3", "n3"), 2.0),))
    assert len((await waiter).nodes) == 4


async def test_wait_for_times_out() -> None:
    store = make_store(FakeClock())
    with pytest.raises(TimeoutError):
        await store.wait_for(lambda view: not view.nodes, timeout=0.01)
