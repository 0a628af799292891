"""The main screen with the long names of GKE and EKS."""

import dataclasses

import pytest
from textual.color import Color

from tests.real_names import EKS, ENSEMBLE, GKE, REAL_NAMES
from tests.ui.ensemble.states import DOWN, LOOKING, make_session, make_world, open_state
from tests.ui.fakes import make_node
from tests.ui.helpers import get_main_screen, read_screen, wait_for_paint, wait_until
from tests.ui.pane_app import make_log_line, read_lines
from tests.ui.znodes.shared_tree import FakeSharedClient, make_shared_session
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.types import ServerMode
from zktui.readers.failures.lookups import FIRST_LOOKUP_DELAY
from zktui.tui.app import ZktuiApp
from zktui.tui.screens.contexts import ContextsScreen
from zktui.tui.support.theme import compute_contrast_ratio

pytestmark = pytest.mark.slow

SMALL, LARGE = (80, 23), (140, 40)


@pytest.mark.parametrize("size", [(60, 20), SMALL, (100, 30), LARGE])
@pytest.mark.parametrize("cloud", REAL_NAMES)
async def test_context_quorum_role_and_node_state_are_always_visible(tmp_path, cloud, size):
    names = REAL_NAMES[cloud]
    world = make_world("degraded", names)
    world.upsert(SourceKind.NODES, make_node(names.nodes[2], unschedulable=True, ready=None))
    session = make_session(world, tmp_path)
    session = dataclasses.replace(session, settings=dataclasses.replace(session.settings, read_only=True))
    async with ZktuiApp(session).run_test(size=size) as pilot:
        await wait_for_paint(pilot)
        banner, *_ = lines = read_screen(pilot).splitlines()
    assert all(part in banner for part in ("kafka-prod", "READ-ONLY", "▲ quorum 2/3"))
    assert all(any(part in line for line in lines) for part in ("★ leader", "0/1", "✗ NotReady ⊘ cordoned"))


@pytest.mark.smoke
@pytest.mark.parametrize("size", [SMALL, LARGE])
async def test_selected_name_is_shown_in_full_and_can_be_copied(tmp_path, size):
    async with open_state("healthy", GKE, size, tmp_path) as pilot:
        for keys, name, node in ((("down",), f"{ENSEMBLE}-1", 1), (("n", "end"), GKE.nodes[5], 5)):
            await pilot.press(*keys, "y")
            assert pilot.app.clipboard == name
            assert get_main_screen(pilot).selected_node == GKE.nodes[node]
            region = pilot.app.focused.parent.content_region
            lines = read_screen(pilot).splitlines()[region.y : region.bottom]
            assert name in "".join(line[region.x : region.right].strip() for line in lines)


async def test_spare_width_goes_to_the_names(tmp_path):
    async with open_state("healthy", EKS, (160, 45), tmp_path) as pilot:
        header, row = read_screen(pilot).splitlines()[2:4]
    assert row.count(f"{ENSEMBLE}-0") == 2 and "REQ/S LAT RST  AGE" in header


async def test_key_for_editing_a_znode_is_shown_on_a_small_terminal(tmp_path):
    session = make_shared_session(make_world("healthy", EKS), FakeSharedClient(), tmp_path)
    async with ZktuiApp(session).run_test(size=SMALL) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("3")
        await wait_until(pilot, lambda: "E edit" in read_screen(pilot).splitlines()[-1])


async def test_contexts_stay_distinct_in_a_narrow_picker(tmp_path):
    async with open_state("healthy", EKS, (60, 20), tmp_path) as pilot:
        await pilot.press("K", "down", "y")
        rows = read_lines(pilot.app.focused)[1:3]
        assert "kafka-prod" in rows[0] and "kafka-staging" in rows[1] and "…" in rows[1]
        assert pilot.app.clipboard == EKS.context.replace("prod", "staging")


async def test_k_is_offered_only_without_an_ensemble(tmp_path):
    async with open_state("no-ensemble", GKE, SMALL, tmp_path) as pilot:
        assert "K context" in read_screen(pilot).splitlines()[-1]
        await pilot.press("K")
        assert isinstance(pilot.app.screen, ContextsScreen)
    async with open_state("healthy", GKE, (200, 40), tmp_path) as pilot:
        assert "K context" not in read_screen(pilot).splitlines()[-1]


async def test_focus_is_shown_by_a_heavy_frame_and_a_strong_cursor(tmp_path):
    async with open_state("healthy", GKE, LARGE, tmp_path) as pilot:
        assert "┏━ 1 Ensemble" in read_screen(pilot)
        await pilot.press("n")
        assert "┏━ n Nodes" in read_screen(pilot) and read_screen(pilot).count("┏") == 1
        styles = (next(iter(pilot.app.focused.render_line(y))).style for y in (1, 2))
        assert compute_contrast_ratio(*(Color.from_rich_color(style.bgcolor) for style in styles)) > 2


async def test_znode_pane_is_smaller_than_the_logs_until_it_is_used(tmp_path):
    async with open_state("healthy", GKE, LARGE, tmp_path) as pilot:
        logs, znodes = (pilot.app.screen.query_one(name) for name in ("#logs", "#znodes"))
        assert 2 * znodes.region.height < logs.region.height
        await pilot.press("3", "1")
        assert abs(znodes.region.height - logs.region.height) <= 1


@pytest.mark.parametrize("restarts", [0, 1])
async def test_details_offer_the_previous_log(tmp_path, restarts):
    async with open_state("details" if restarts else "healthy", GKE, SMALL, tmp_path) as pilot:
        logs, uid = pilot.app.session.logs, f"uid-{ENSEMBLE}-0"
        logs.history[uid] = [make_log_line(1, text="[red]\x1b OutOfMemoryError")]
        await pilot.press(*([] if restarts else ["enter"]), "p")
        assert [(pod.uid, wanted.previous) for pod, wanted in logs.read_calls] == [(uid, True)] * restarts
        assert ("[red]␛ OutOfMemoryError" in read_screen(pilot)) is bool(restarts)
        logs.read_errors[uid] = "not permitted: pods/log"
        await pilot.press("r")
        assert ("pods/log" in read_screen(pilot)) is bool(restarts)
        await pilot.press("p")
        await wait_until(pilot, lambda: "zookeeper:3.9.4" in read_screen(pilot))


async def test_advice_quotes_the_error_of_the_crashed_member(tmp_path):
    world = make_world("healthy", GKE)
    crashed = world.make_pod(2, GKE.nodes[2], reason="CrashLoopBackOff", ready=False, restarts=3)
    world.upsert(SourceKind.PODS, crashed)
    world.upsert(SourceKind.NODES, make_node(GKE.nodes[0], ready=None))
    world.logs.history[crashed.uid] = [make_log_line(1, text="java.io.IOException: No space left on device")]
    world.poll(DOWN, LOOKING, DOWN)
    async with ZktuiApp(make_session(world, tmp_path)).run_test(size=(200, 40)) as pilot:
        await wait_for_paint(pilot)
        world.clock.advance(FIRST_LOOKUP_DELAY)
        world.poll(DOWN, LOOKING, DOWN)
        await wait_until(pilot, lambda: "No space left on device" in read_screen(pilot).partition("1 Ensemble")[0])


async def test_banner_quotes_a_crashed_member_while_there_is_a_quorum(tmp_path):
    world = make_world("healthy", GKE)
    crashed = world.make_pod(2, GKE.nodes[2], reason="CrashLoopBackOff", ready=False, restarts=3)
    world.upsert(SourceKind.PODS, crashed)
    world.logs.history[crashed.uid] = [make_log_line(1, text="cp: [/data] is read-only")]
    modes = (ServerMode.FOLLOWER, ServerMode.LEADER, DOWN)
    world.poll(*modes)
    async with ZktuiApp(make_session(world, tmp_path)).run_test(size=SMALL) as pilot:
        await wait_for_paint(pilot)
        world.clock.advance(FIRST_LOOKUP_DELAY)
        world.poll(*modes)
        await wait_until(pilot, lambda: "> cp: [/data] is read-only" in read_screen(pilot))


async def test_previous_log_has_the_keys_of_the_log_pane(tmp_path):
    async with open_state("details", GKE, SMALL, tmp_path) as pilot:
        texts = ("first words", "last words", "Processing ruok command from /127.0.0.1:5")
        pilot.app.session.logs.history[f"uid-{ENSEMBLE}-0"] = [make_log_line(1, text=text) for text in texts]
        await pilot.press("p")
        await wait_until(pilot, lambda: "last words" in read_screen(pilot))
        assert "ruok" not in read_screen(pilot)
        await pilot.press("h")
        assert "ruok" in read_screen(pilot)
        await pilot.press("slash", *"last", "enter")
        assert "first words" not in read_screen(pilot)
        await pilot.press("escape", "escape")
        await wait_until(pilot, lambda: "MEMBER" in read_screen(pilot))
