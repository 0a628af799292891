"""Tests for the message that is shown while there is no ensemble to display."""

from __future__ import annotations

import pytest

from tests.ui.fakes import FakeWorld
from zktui.config.settings import Settings
from zktui.core.interfaces import ClusterContext
from zktui.core.interfaces.deltas import Reset, SourceKind
from zktui.tui.ensemble.alerts import API_SOURCES
from zktui.tui.ensemble.empty_state import EmptyReason, EmptyState, find_empty_state
from zktui.tui.support.theme import Tone

CONTEXT = ClusterContext("prod", "prod", "https://10.0.0.1:6443", "ann", "data")


def get_empty_state(world: FakeWorld, settings: Settings | None = None) -> EmptyState:
    state = find_empty_state(world.store.get_view(), CONTEXT, settings or Settings())
    assert state is not None
    return state


@pytest.fixture
def empty_world() -> FakeWorld:
    return FakeWorld()


def test_no_empty_state_when_ensemble_exists() -> None:
    world = FakeWorld()
    world.set_ensemble()
    assert find_empty_state(world.store.get_view(), CONTEXT, Settings()) is None


def test_connecting_state_lists_awaited_resources(empty_world: FakeWorld) -> None:
    state = get_empty_state(empty_world)
    assert state.reason is EmptyReason.CONNECTING and "prod" in state.headline
    assert "statefulsets, pods, nodes, PDBs from https://10.0.0.1:6443" in state.lines[0]
    assert state.tone is Tone.DIM


def test_unreachable_api_server_is_named_with_reason(empty_world: FakeWorld) -> None:
    empty_world.fail_source(SourceKind.STATEFULSETS, "connection refused")
    state = get_empty_state(empty_world)
    assert state.reason is EmptyReason.UNREACHABLE and CONTEXT.server in state.headline
    assert state.lines[0] == "connection refused"


def test_missing_permission_names_user_and_resource(empty_world: FakeWorld) -> None:
    empty_world.fail_source(SourceKind.STATEFULSETS, 'statefulsets.apps is forbidden: User "ann"', permanent=True)
    state = get_empty_state(empty_world)
    assert state.headline == "ann is not permitted to list statefulsets in namespace data."
    assert "forbidden" in state.lines[0]
    assert state.tone is Tone.BLOCKED


def test_forbidden_node_list_does_not_hide_missing_ensemble(empty_world: FakeWorld) -> None:
    empty_world.fail_source(SourceKind.NODES, "forbidden", permanent=True)
    empty_world.store.apply(tuple(Reset(kind, (), 1.0) for kind in API_SOURCES if kind is not SourceKind.NODES))
    assert get_empty_state(empty_world).reason is EmptyReason.NOT_FOUND


@pytest.mark.parametrize(
    ("settings", "scope", "advice"),
    [
        (Settings(), "namespace data", "--all-namespaces"),
        (Settings(all_namespaces=True), "any namespace", "--explain"),
        (Settings(ensemble="kafka/zk"), "kafka/zk", "--all-namespaces"),
    ],
)
def test_no_ensemble_state_names_scope_and_gives_advice(
    empty_world: FakeWorld, settings: Settings, scope: str, advice: str
) -> None:
    empty_world.store.apply((Reset(SourceKind.STATEFULSETS, (), 1.0),))
    assert get_empty_state(empty_world, settings).reason is EmptyReason.CONNECTING
    empty_world.store.apply((Reset(SourceKind.OTHER_PODS, (), 1.0),))
    state = get_empty_state(empty_world, settings)
    assert state.reason is EmptyReason.NOT_FOUND and scope in state.headline
    assert advice in " ".join(state.lines)
