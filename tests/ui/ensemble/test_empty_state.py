"""Tests for the message that is shown while there is no ensemble to display."""

import pytest

from tests.ui.fakes import NOW, FakeWorld
from tests.ui.helpers import read_screen, wait_until
from zktui.cli.handlers.select_ensemble import build_no_ensemble_error
from zktui.config.settings import Settings
from zktui.core.interfaces import ClusterContext, Rejection, Success
from zktui.core.interfaces.deltas import Reset, SourceKind
from zktui.tui.app import ZktuiApp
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


@pytest.mark.parametrize("may_list", [True, False])
async def test_ensembles_of_other_namespaces_are_listed_if_the_user_may_see_them(empty_world, tmp_path, may_list):
    elsewhere = FakeWorld(namespace="kafka")
    elsewhere.set_ensemble()
    requested = []

    async def list_statefulsets(namespace):
        requested.append(namespace)
        statefulsets = elsewhere.list_objects(SourceKind.STATEFULSETS)
        return Success(statefulsets, 0.0) if may_list else Rejection(403, "Forbidden", "forbidden", 0.0)

    empty_world.store.apply(tuple(Reset(kind, (), NOW) for kind in (*API_SOURCES, SourceKind.OTHER_PODS)))
    session = empty_world.make_session(tmp_path)
    session.cluster.list_statefulsets = list_statefulsets
    async with ZktuiApp(session).run_test(size=(80, 23)) as pilot:
        await wait_until(pilot, lambda: requested)
        await wait_until(pilot, lambda: (":ns kafka" if may_list else "--all-namespaces") in read_screen(pilot))

    assert requested == [""]
    assert ("kafka/zk" in str(await build_no_ensemble_error(session))) is may_list
