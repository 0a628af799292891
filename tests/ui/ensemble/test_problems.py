"""The problems in the banner, in the ensemble list, and on their own screen."""

import dataclasses

from tests.ui.fakes import FOLLOWER, LEADER, TIMESTAMP, add_ensemble
from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from tests.unit.core.diagnosis.faults import (
    SERVER,
    back_off,
    change_pod,
    hold_partition,
    make_exit,
    restart_often,
    stop_member,
)
from zktui.core.interfaces import Success
from zktui.tui.app import ZktuiApp
from zktui.util.text import format_rfc3339


async def test_banner_counts_what_does_not_fit_and_a_key_shows_it(world, session):
    world.set_ensemble(members=5, nodes=5)
    for ordinal in range(5):
        restart_often(world, ordinal, make_exit(reason="OOMKilled", memory_limit=f"{ordinal + 1}Gi"))

    async with ZktuiApp(session).run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        assert read_screen(pilot).count("keeps restarting: OOMKilled") == 3
        assert "+ 2 more problems" in read_screen(pilot)

        await pilot.press("V")
        await wait_until(pilot, lambda: read_screen(pilot).count("keeps restarting: OOMKilled") == 5)
        world.set_ensemble(members=5, nodes=5)
        await wait_until(pilot, lambda: "No problem found" in read_screen(pilot))


async def test_ensemble_list_names_the_worst_problem(world, session):
    add_ensemble(world)
    back_off(world)
    async with ZktuiApp(session).run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("e")
        await wait_until(pilot, lambda: "OOMKilled" in read_screen(pilot).partition("NAMESPACE")[2])


async def test_banner_names_a_paused_rollout_until_it_is_released(world, session):
    def is_shown():
        world.clock.advance(1)
        world.poll(FOLLOWER, LEADER, FOLLOWER)
        return "rollout of zk is paused" in read_screen(pilot)

    async with ZktuiApp(session).run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        hold_partition(world)
        await wait_until(pilot, is_shown)
        hold_partition(world, partition=0, original=None)
        await wait_until(pilot, lambda: not is_shown())


class ProbeKillEvents:
    async def list(self, *_, **__):
        event = {
            "involvedObject": {"kind": "Pod", "name": "zk-0", "uid": "uid-zk-0"},
            "reason": "Killing",
            "message": f"Container {SERVER} failed liveness probe, will be restarted",
            "lastTimestamp": format_rfc3339(TIMESTAMP - 25),
        }
        return Success((event,), 0.0)


async def test_line_below_the_table_names_the_probe_after_the_member_has_recovered(world, session):
    def read_detail():
        return pilot.app.screen.query_one("#detail").render_line(0).text

    async with ZktuiApp(dataclasses.replace(session, objects=ProbeKillEvents())).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        stop_member(world, restarts=1, exits=(make_exit(),))
        await wait_until(pilot, lambda: "liveness probe" in read_screen(pilot))

        change_pod(world, restarts=1, exits=(make_exit(),), start_times=((SERVER, TIMESTAMP - 10),))
        world.poll(FOLLOWER, LEADER, FOLLOWER)
        await wait_until(pilot, lambda: "3/3" in read_screen(pilot))
        assert "liveness probe" in read_detail()
