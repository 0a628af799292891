"""The note on what is not measured, in the title of the members' pane and in the text front ends."""

import pytest

from tests.ui.fakes import FakeWorld
from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from zktui.cli.handlers.plain import describe_cluster
from zktui.cli.handlers.status_text import format_status
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.interfaces.deltas import PollResult
from zktui.core.zookeeper.metrics import CounterAccess
from zktui.tui.app import ZktuiApp
from zktui.util.structs import replace

SETTING = "needs mntr in 4lw.commands.whitelist"


def set_access(world, access):
    (view,) = world.store.get_view().ensembles
    reports = tuple(replace(member.report, counter_access=access) for member in view.members)
    world.store.apply((PollResult(world.key, reports, world.clock.now()),))


@pytest.mark.parametrize(
    ("size", "requirement"),
    [((80, 23), SETTING), ((100, 30), "needs mntr ━"), ((120, 36), SETTING), ((240, 50), SETTING)],
)
async def test_note_changes_only_the_title(tmp_path, size, requirement):
    world = FakeWorld()
    world.set_ensemble(members=5, nodes=5)
    async with ZktuiApp(world.make_session(tmp_path)).run_test(size=size) as pilot:
        await wait_for_paint(pilot)
        before = read_screen(pilot).splitlines()
        assert "measured" not in "".join(before)

        set_access(world, CounterAccess.NO_MNTR)
        await wait_until(pilot, lambda: requirement in read_screen(pilot))
        after = read_screen(pilot).splitlines()
        (changed,) = (line for line, old in zip(after, before, strict=True) if line != old)
        assert "1 Ensemble zk" in changed

        set_access(world, CounterAccess.READABLE)
        await wait_until(pilot, lambda: "measured" not in read_screen(pilot))


@pytest.mark.parametrize(("access", "count"), [(CounterAccess.NO_MNTR, 1), (CounterAccess.READABLE, 0)])
async def test_status_and_plain_have_the_note_but_no_problem(world, session, access, count):
    set_access(world, access)
    view = world.store.get_view()
    diagnosis = diagnose_all(view)
    assert not diagnosis[world.key]
    assert format_status(view, diagnosis, session).count(SETTING) == count
    assert " ".join(describe_cluster(view, diagnosis)).count(SETTING) == count
