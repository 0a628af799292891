"""What the banner says of every ensemble, and of what is wrong: in which words, since when, and with which key."""

from __future__ import annotations

import time
from collections.abc import Generator

import pytest
from msgspec.structs import replace

from tests.ui.fakes import World, node
from tests.ui.maintenance import run_states as states
from tests.ui.pilots import app_of, main_screen, painted, screen_text, until
from zktui.core.deltas import ConfigUpdate, SourceKind
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.types import EnsembleConfig, EnsembleKey, Server, ServerMode, VoterView
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.ensemble.alerts import API_SOURCES, MINOR_ALERT_DELAY, Alert, RunActivity, find_worst_alert
from zktui.tui.ensemble.banner import Banner
from zktui.tui.ensemble.health_bar import HealthLine
from zktui.tui.ensemble.picker import EnsemblesScreen
from zktui.tui.support.member_problems import OnsetTracker

F, L, SILENT = ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.UNREACHABLE
LONG = 5.0
"""Seconds after which whatever is wrong is said."""


@pytest.fixture(autouse=True)
def utc(monkeypatch: pytest.MonkeyPatch) -> Generator[None]:
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


def another(world: World, name: str = "zoo", namespace: str = "default") -> EnsembleKey:
    """A second ensemble of three beside the first. `world.poll` takes its members after those of the first."""
    first = world.store.get_view().ensembles[0]
    key = EnsembleKey(namespace, name, f"sts-{name}")
    labels = {"app": name}
    world.upsert(
        SourceKind.STATEFULSETS,
        replace(first.ensemble.statefulset, namespace=namespace, name=name, uid=key.uid, template_labels=labels),
    )
    for number, member in enumerate(first.members):
        pod = member.pod
        assert pod.owner is not None
        mine = replace(pod, namespace=namespace, name=f"{name}-{number}", uid=f"uid-{name}-{number}", labels=labels)
        world.upsert(SourceKind.PODS, replace(mine, owner=replace(pod.owner, name=name, uid=key.uid)))
    servers = tuple(Server(n + 1, f"{name}-{n}.zk-hs.{namespace}.svc") for n in range(3))
    world.store.apply((ConfigUpdate(key, EnsembleConfig(servers), "", world.clock.now()),))
    world.poll(F, L, F, F, L, F)
    return key


class Watcher:
    """What the banner would say of the world's newest view."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.onsets = OnsetTracker()
        self.helpers = RunActivity()
        self.say()

    def found(self) -> tuple[Alert, str] | None:
        view = self.world.store.rebuild_view()
        self.onsets.update(view)
        return find_worst_alert(view, view.ensembles[0], self.helpers, self.onsets)

    def say(self) -> str:
        """`sentence | since | key`; empty while nothing is wrong."""
        found = self.found()
        if found is None:
            return ""
        trouble, since = found
        return f"{trouble.message} | {since} | {trouble.suggestion.value[0] if trouble.suggestion else '-'}"


async def test_nothing_is_said_while_all_is_well(world: World) -> None:
    assert Watcher(world).say() == ""


async def test_members_that_count_different_voters_are_told_with_what_each_counts(world: World) -> None:
    at = Watcher(world)
    servers = tuple(Server(n + 1, f"zk-{n}.zk-hs.default.svc") for n in range(3))
    counts = {f"uid-zk-{n}": VoterView(servers if n else servers[:2], "conf") for n in range(3)}
    key = world.store.get_view().ensembles[0].key
    world.store.apply((ConfigUpdate(key, EnsembleConfig(servers, voter_views=counts), "", world.clock.now()),))
    assert at.say() == ""
    world.clock.advance(MINOR_ALERT_DELAY)
    world.poll(F, L, F)
    what = "zk-1, zk-2 count 3 voters (1, 2, 3); zk-0 counts 2 voters (1, 2)"
    assert at.say() == f"Members of zk count different voters: {what} | 14:13:20 | m"


async def test_lost_quorum_is_said_at_once_with_when_it_was_lost(world: World) -> None:
    at = Watcher(world)
    world.clock.advance(10)
    world.poll(SILENT, SILENT, SILENT)
    assert at.say() == "No quorum: all 3 members are silent | 14:13:30 | 2"
    world.clock.advance(100)
    world.poll(SILENT, F, SILENT)
    assert at.say() == "No quorum: zk-0 and zk-2 are silent | 14:13:30 | 2", "the time stands still"


async def test_an_outage_that_was_there_before_is_not_said_to_begin_now(world: World) -> None:
    world.poll(SILENT, SILENT, F)
    assert Watcher(world).say() == "No quorum: zk-0 and zk-1 are silent | before 14:13:20 | 2"


async def test_an_outage_of_days_tells_the_date(world: World) -> None:
    at = Watcher(world)
    world.poll(SILENT, SILENT, SILENT)
    at.say()
    world.clock.advance(2 * 86_400)
    world.poll(SILENT, SILENT, SILENT)
    assert at.say().split(" | ")[1] == "21 Sep 14:13"


async def test_a_leader_that_froze_is_told_although_most_members_answer(world: World) -> None:
    at = Watcher(world)
    world.poll(F, SILENT, F)
    assert at.say() == "No quorum: no member leads, zk-1 is silent | 14:13:20 | 2"


async def test_a_silent_member_is_told_once_it_is_more_than_one_lost_answer(world: World) -> None:
    at = Watcher(world)
    world.clock.advance(10)
    world.poll(F, L, SILENT)
    assert at.say() == ""
    world.clock.advance(MINOR_ALERT_DELAY)
    world.poll(F, L, SILENT)
    assert at.say() == "zk-2 is silent: zk can lose none | 14:13:30 | 2"
    world.poll(F, L, F)
    assert at.say() == ""


async def test_members_that_went_one_after_the_other_are_silent_since_the_last_went(world: World) -> None:
    world.ensemble(members=5)
    at = Watcher(world)
    world.poll(F, L, F, F, SILENT)
    at.say()
    world.clock.advance(60)
    world.poll(F, L, F, SILENT, SILENT)
    at.say()
    world.clock.advance(60)
    world.poll(F, L, F, SILENT, SILENT)
    assert at.say() == "zk-3 and zk-4 are silent: zk can lose none | 14:14:20 | 2"
    world.poll(F, L, F, F, SILENT)
    assert at.say() == "zk-4 is silent: zk can lose 1 more member | 14:13:20 | 2"


async def test_what_keeps_a_pod_from_running_is_told_with_the_key_that_shows_it(world: World) -> None:
    at = Watcher(world)
    world.poll(F, L, SILENT)
    at.say()
    world.clock.advance(LONG)
    world.poll(F, L, SILENT)
    world.upsert(SourceKind.NODES, node("node-3", ready=None))
    assert at.say().startswith("node-3 is not ready: zk can lose none")
    assert at.say().endswith("| n")
    world.upsert(SourceKind.PODS, world.pod(2, "", phase="Pending", ready=False))
    assert at.say().startswith("zk-2 waits for a node: ")
    assert at.say().endswith("| n")
    world.upsert(SourceKind.PODS, world.pod(2, "node-1", ready=False, reason="CrashLoopBackOff"))
    assert at.say().startswith("zk-2 does not run: CrashLoopBackOff: ")
    assert at.say().endswith("| 2")
    world.remove(SourceKind.PODS, "uid-zk-2")
    assert at.say().startswith("zk-2 has no pod: zk can lose none")


async def test_a_member_that_a_run_has_out_leads_to_that_run(world: World) -> None:
    at = Watcher(world)
    world.poll(F, L, SILENT)
    at.say()
    world.clock.advance(LONG)
    world.poll(F, L, SILENT)
    at.helpers = RunActivity(states.STATES["gone"]())
    assert at.say() == "zk-2 is out for maintenance: zk can lose none | 14:13:20 | m"
    at.helpers = RunActivity(in_unfinished_run=("zk-2",))
    assert at.say() == "zk-2 is out by an unfinished run: zk can lose none | 14:13:20 | u"


async def test_another_ensemble_without_quorum_is_told_with_the_key_that_leads_to_it(world: World) -> None:
    another(world)
    at = Watcher(world)
    world.poll(F, L, F, SILENT, SILENT, SILENT)
    assert at.say() == "zoo has no quorum: all 3 members are silent | 14:13:20 | e"
    world.poll(SILENT, SILENT, SILENT, SILENT, SILENT, SILENT)
    assert at.say().startswith("No quorum: all 3 members are silent"), "the one on the screen comes first"


async def test_several_others_without_quorum_are_named_together(world: World) -> None:
    another(world)
    another(world, "zoon", "data")
    world.poll(F, L, F, F, L, F, F, L, F)
    at = Watcher(world)
    world.poll(F, L, F, SILENT, SILENT, SILENT, SILENT, SILENT, SILENT)
    view = world.store.get_view()
    at.onsets.update(view)
    shown = next(each for each in view.ensembles if each.ensemble.name == "zk")
    found = find_worst_alert(view, shown, RunActivity(), at.onsets)
    assert found is not None
    assert found[0].message == "data/zoon and default/zoo have no quorum"


async def test_an_api_server_out_of_reach_is_one_trouble_and_not_six(world: World) -> None:
    at = Watcher(world)
    world.clock.advance(30)
    for kind in API_SOURCES:
        world.lost(kind, "no answer in 2 s")
    world.poll(F, L, F)
    assert at.say() == "The API server is unavailable: pods and nodes are old (no answer in 2 s) | 14:13:20 | -"


async def test_one_list_that_is_cut_is_not_taken_for_the_api_server(world: World) -> None:
    at = Watcher(world)
    world.clock.advance(LONG)
    world.lost(SourceKind.NODES, "connection reset")
    world.poll(F, L, F)
    assert at.say() == "The list of nodes can't be renewed: connection reset | 14:13:20 | -"


# -- every ensemble's health


def quorum(serving: int, voters: int = 3) -> QuorumStatus:
    return QuorumStatus(QuorumHealth.QUORUM if serving > voters // 2 else QuorumHealth.NO_QUORUM, voters, serving)


MANY = HealthLine(
    ensembles=(
        ("chat", quorum(3)),
        ("kafka", quorum(2)),
        ("orders", quorum(1)),
        ("search", QuorumStatus(QuorumHealth.UNKNOWN, 3, 0)),
        ("zk", quorum(3)),
    ),
    selected="zk",
)


@pytest.mark.parametrize(
    ("room", "shown"),
    [
        (78, "● chat 3/3  ▲ kafka 2/3  ✗ orders 1/3  ? search  ● zk 3/3" + " " * 10 + "e ensembles"),
        (60, "✗ orders 1/3  ? search  ▲ kafka 2/3  +2 more" + " " * 5 + "e ensembles"),
        (34, "✗ orders 1/3  +4 more  e ensembles"),
    ],
)
def test_ensembles_keep_their_order_where_all_fit_and_the_worst_come_first_where_not(room: int, shown: str) -> None:
    assert MANY.render(room).plain == shown


def test_a_frozen_leaders_ensemble_is_not_shown_as_two_of_three() -> None:
    one = HealthLine(
        ensembles=(
            ("zk", QuorumStatus(QuorumHealth.NO_QUORUM, 3, 2)),
            ("zoo", QuorumStatus(QuorumHealth.NO_QUORUM, 0, 0)),
        )
    )
    assert one.render(60).plain.startswith("✗ zk no leader  ✗ zoo  ")


# -- on the screen


@pytest.mark.parametrize("size", [(80, 23), (120, 36)])
async def test_another_ensembles_death_is_on_the_screen(world: World, session: Session, size: tuple[int, int]) -> None:
    another(world)
    async with ZktuiApp(session).run_test(size=size) as pilot:
        await painted(pilot)
        lines = main_screen(pilot).query_one(Banner).lines
        assert "● zk 3/3  ● zoo 3/3" in screen_text(pilot)
        world.poll(F, L, F, SILENT, SILENT, SILENT)
        await painted(pilot)
        text = screen_text(pilot).splitlines()
        banner = main_screen(pilot).query_one(Banner)
        assert len(banner.lines) == len(lines) + 1
        assert "default / zk" in text[0]
        assert "● quorum 3/3" in text[0]
        assert "● zk 3/3  ✗ zoo 0/3" in text[len(lines) - 1]
        assert text[len(lines)].startswith(" ✗ zoo has no quorum: all 3 members are silent")
        assert text[len(lines)].endswith("since 14:13:20  e ensembles")


@pytest.mark.parametrize(
    "kinds", [API_SOURCES, (SourceKind.NODES,), (SourceKind.MEMBERS,)], ids=["all", "one list", "members"]
)
async def test_what_a_login_needs_is_on_the_screen_to_its_end(world: World, session: Session, kinds) -> None:
    why = "The credential plugin /usr/local/bin/sso failed with exit code 255: the token of prod has expired. " * 2
    async with ZktuiApp(session).run_test(size=(80, 23)) as pilot:
        await painted(pilot)
        for _ in range(2):
            for kind in kinds:
                world.lost(kind, why + "Run aws sso login --profile prod")
            await painted(pilot)
            world.clock.advance(LONG)
        text = " ".join(screen_text(pilot).split())
        assert "/usr/local/bin/sso failed with exit code 255" in text
        assert "Run aws sso login --profile prod" in text


async def test_the_list_of_ensembles_opens_at_the_one_that_died(world: World, session: Session) -> None:
    another(world)
    async with ZktuiApp(session).run_test(size=(80, 23)) as pilot:
        world.poll(F, L, F, SILENT, SILENT, SILENT)
        await painted(pilot)
        await pilot.press("e")
        await until(pilot, lambda: isinstance(pilot.app.screen, EnsemblesScreen))
        await pilot.press("enter")
        await until(pilot, lambda: "default / zoo" in screen_text(pilot).splitlines()[0])
        assert "✗ NO QUORUM 0/3" in screen_text(pilot).splitlines()[0]


async def test_while_the_api_server_is_out_logs_and_znodes_look_old_and_say_since_when(
    world: World, session: Session
) -> None:
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await painted(pilot)
        assert "· follow ·" in screen_text(pilot)
        for kind in API_SOURCES:
            world.lost(kind, "no answer in 2 s")
        await painted(pilot)
        text = screen_text(pilot)
        assert "⚠ old: nothing new since 14:13:20" in text
        assert "⚠ old: as read before 14:13:20" in text
        assert "· follow ·" not in text
        assert all(view.has_class("-old") for view in main_screen(pilot).query("LogView, ZnodeTree, DataView"))
        world.ensemble()
        await painted(pilot)
        assert "· follow ·" in screen_text(pilot)
        assert "old:" not in screen_text(pilot)
        assert not main_screen(pilot).query(".-old")


async def test_without_a_quorum_znodes_are_old_and_logs_name_the_silent(world: World, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await painted(pilot)
        world.poll(SILENT, SILENT, F)
        await painted(pilot)
        text = screen_text(pilot)
        assert "Logs  zk-0 ✗ silent since 14:13:20 zk-1 ✗ silent since 14:13:20 zk-2 · follow" in text
        assert "⚠ old: as read before 14:13:20" in text
        world.poll(SILENT, SILENT, SILENT)
        await painted(pilot)
        assert "Logs  zk-0 zk-1 zk-2 ✗ silent since 14:13:20 · follow" in screen_text(pilot)


async def test_znodes_that_were_never_read_are_not_called_old(world: World, session: Session) -> None:
    world.poll(SILENT, SILENT, SILENT)
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await painted(pilot)
        assert "Waiting for a member that serves." in screen_text(pilot)
        assert "old:" not in screen_text(pilot)


async def test_a_terminal_that_is_too_small_still_says_in_red_that_quorum_is_lost(
    world: World, session: Session
) -> None:
    async with ZktuiApp(session).run_test(size=(60, 19)) as pilot:
        world.poll(SILENT, SILENT, SILENT)
        await until(pilot, lambda: "zk quorum is lost" in screen_text(pilot))
        assert "✗  zk quorum is lost" in screen_text(pilot)


async def test_a_trouble_that_lasts_is_painted_once(
    world: World, session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with ZktuiApp(session).run_test(size=(80, 24)) as pilot:
        await painted(pilot)
        world.poll(SILENT, SILENT, SILENT)
        await painted(pilot)
        banner = main_screen(pilot).query_one(Banner)
        assert len(banner.lines) == 3
        drawn: list[bool] = []
        monkeypatch.setattr(banner, "refresh", lambda layout=False: drawn.append(layout))
        for _ in range(5):
            world.clock.advance(1.2)
            world.poll(SILENT, SILENT, SILENT)
            app_of(pilot).painter.paint(world.store.rebuild_view())
        assert drawn == []
