"""Tests for the banner's health line and alerts: their message, start time and suggested key."""

import pytest

from tests.ui.fakes import FOLLOWER, LEADER, UNREACHABLE, FakeWorld, add_ensemble, make_node
from tests.ui.helpers import get_app, get_main_screen, read_screen, wait_for_paint, wait_until
from tests.ui.maintenance import run_states
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.diagnosis.facts import Activity, Maintenance
from zktui.core.interfaces.deltas import ConfigUpdate, SourceKind
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.types import EnsembleConfig, Server, VoterView
from zktui.monitoring.first_seen import DISCOVERY_SECONDS, FirstSeenTracker
from zktui.monitoring.run_activity import RunActivity
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.ensemble.alert_lines import build_key_part
from zktui.tui.ensemble.alerts import (
    API_SOURCES,
    MINOR_ALERT_DELAY,
    DatedAlert,
    KeySuggestion,
    date_alerts,
    iter_alerts,
)
from zktui.tui.ensemble.banner import Banner
from zktui.tui.ensemble.health_bar import HealthLine
from zktui.tui.ensemble.picker import EnsemblesScreen
from zktui.tui.support.text import to_plain_text

pytestmark = pytest.mark.usefixtures("utc_timezone")

LONG_DELAY = 5.0
"""Seconds after which every kind of problem is shown."""


class AlertReader:
    """Computes the alert that the banner would show for the world's latest view."""

    def __init__(self, world: FakeWorld) -> None:
        self.world = world
        self.onsets = FirstSeenTracker()
        self.activity = RunActivity()
        self.describe()

    def find_alert(self) -> DatedAlert | None:
        view = self.world.store.rebuild_view()
        diagnosis = diagnose_all(view, activity=self.activity.combine())
        self.onsets.update(view, diagnosis)
        alerts = iter_alerts(view, view.ensembles[0], self.activity, diagnosis)
        return next(iter(date_alerts(alerts, view, self.onsets)), None)

    def describe(self) -> tuple[str, ...]:
        """Return the alert's message, start time and key, or () if there is none."""
        worst = self.find_alert()
        if worst is None:
            return ()
        alert, since, _ = worst
        return alert.message, since, alert.suggestion.value[0] if alert.suggestion else "-"


async def test_healthy_ensemble_has_no_alert(world: FakeWorld) -> None:
    assert AlertReader(world).describe() == ()


async def test_differing_voter_views_alert_lists_each_view(snapshot, world: FakeWorld) -> None:
    alerts = AlertReader(world)
    world.clock.advance(DISCOVERY_SECONDS)
    world.poll(FOLLOWER, LEADER, FOLLOWER)
    servers = tuple(Server(n + 1, f"zk-{n}.zk-hs.default.svc") for n in range(3))
    voter_views = {f"uid-zk-{n}": VoterView(servers if n else servers[:2], "conf") for n in range(3)}
    key = world.store.get_view().ensembles[0].key
    world.store.apply((ConfigUpdate(key, EnsembleConfig(servers, voter_views=voter_views), "", world.clock.now()),))
    assert alerts.describe() == ()
    world.clock.advance(MINOR_ALERT_DELAY)
    world.poll(FOLLOWER, LEADER, FOLLOWER)
    assert alerts.describe() == (snapshot, "14:13:30", "V")


async def test_quorum_loss_alerts_immediately_with_onset_time(snapshot, world: FakeWorld) -> None:
    alerts = AlertReader(world)
    world.clock.advance(10)
    world.poll(UNREACHABLE, UNREACHABLE, UNREACHABLE)
    assert alerts.describe() == (snapshot, "14:13:30", "2")
    world.clock.advance(100)
    world.poll(UNREACHABLE, FOLLOWER, UNREACHABLE)
    assert alerts.describe() == (snapshot, "14:13:30", "2"), "the onset time is unchanged"


async def test_outage_that_predates_startup_is_marked_as_earlier(snapshot, world: FakeWorld) -> None:
    world.poll(UNREACHABLE, UNREACHABLE, FOLLOWER)
    assert AlertReader(world).describe() == (snapshot, "before 14:13:20", "2")


async def test_outage_of_several_days_shows_date(world: FakeWorld) -> None:
    alerts = AlertReader(world)
    world.poll(UNREACHABLE, UNREACHABLE, UNREACHABLE)
    alerts.describe()
    world.clock.advance(2 * 86_400)
    world.poll(UNREACHABLE, UNREACHABLE, UNREACHABLE)
    assert alerts.describe()[1] == "21 Sep 14:13"


async def test_frozen_leader_alerts_although_majority_responds(snapshot, world: FakeWorld) -> None:
    alerts = AlertReader(world)
    world.poll(FOLLOWER, UNREACHABLE, FOLLOWER)
    assert alerts.describe() == (snapshot, "14:13:20", "2")


async def test_unreachable_member_alerts_only_after_delay(snapshot, world: FakeWorld) -> None:
    alerts = AlertReader(world)
    world.clock.advance(10)
    world.poll(FOLLOWER, LEADER, UNREACHABLE)
    assert alerts.describe() == ()
    world.clock.advance(MINOR_ALERT_DELAY)
    world.poll(FOLLOWER, LEADER, UNREACHABLE)
    assert alerts.describe() == (snapshot, "14:13:30", "2")
    world.poll(FOLLOWER, LEADER, FOLLOWER)
    assert alerts.describe() == ()


async def test_each_unreachable_member_has_its_own_onset(snapshot, world: FakeWorld) -> None:
    world.set_ensemble(members=5)
    alerts = AlertReader(world)
    world.poll(FOLLOWER, LEADER, FOLLOWER, FOLLOWER, UNREACHABLE)
    alerts.describe()
    world.clock.advance(60)
    world.poll(FOLLOWER, LEADER, FOLLOWER, UNREACHABLE, UNREACHABLE)
    alerts.describe()
    world.clock.advance(60)
    world.poll(FOLLOWER, LEADER, FOLLOWER, UNREACHABLE, UNREACHABLE)
    assert alerts.describe() == (snapshot, "14:14:20", "2")
    world.poll(FOLLOWER, LEADER, FOLLOWER, FOLLOWER, UNREACHABLE)
    assert alerts.describe() == (snapshot, "14:13:20", "2")


async def test_alert_names_why_pod_is_not_running_and_suggests_key(snapshot, world: FakeWorld) -> None:
    alerts = AlertReader(world)
    world.poll(FOLLOWER, LEADER, UNREACHABLE)
    alerts.describe()
    world.clock.advance(LONG_DELAY)
    world.poll(FOLLOWER, LEADER, UNREACHABLE)
    world.upsert(SourceKind.NODES, make_node("node-3", ready=None))
    assert alerts.describe() == (snapshot, "14:13:20", "n")
    world.upsert(SourceKind.PODS, world.make_pod(2, "", phase="Pending", ready=False))
    assert alerts.describe() == (snapshot, "14:13:20", "n")
    world.upsert(SourceKind.PODS, world.make_pod(2, "node-1", ready=False, reason="CrashLoopBackOff"))
    assert alerts.describe() == (snapshot, "14:13:20", "2")
    world.remove(SourceKind.PODS, "uid-zk-2")
    assert alerts.describe() == (snapshot, "14:13:20", "n")


async def test_alert_for_member_evicted_by_run_suggests_opening_run(snapshot, world: FakeWorld) -> None:
    alerts = AlertReader(world)
    world.poll(FOLLOWER, LEADER, UNREACHABLE)
    alerts.describe()
    world.clock.advance(LONG_DELAY)
    world.poll(FOLLOWER, LEADER, UNREACHABLE)
    alerts.activity = RunActivity(run_states.STATES["deleted"]())
    assert alerts.describe() == (snapshot, "14:13:20", "m")
    left_down = frozenset({("default", "zk-2")})
    unfinished = Maintenance(run_id="1", namespace="default", owner="ann", is_active=False, members_down=left_down)
    alerts.activity = RunActivity(others=Activity(runs=(unfinished,)))
    assert alerts.describe() == (snapshot, "14:13:20", "u")


async def test_quorum_loss_in_other_ensemble_suggests_ensemble_list(snapshot, world: FakeWorld) -> None:
    add_ensemble(world)
    alerts = AlertReader(world)
    world.poll(FOLLOWER, LEADER, FOLLOWER, UNREACHABLE, UNREACHABLE, UNREACHABLE)
    assert alerts.describe() == (snapshot, "14:13:20", "e")
    world.poll(UNREACHABLE, UNREACHABLE, UNREACHABLE, UNREACHABLE, UNREACHABLE, UNREACHABLE)
    assert alerts.describe()[2] == "2", "the selected ensemble takes priority"


async def test_each_other_ensemble_without_quorum_has_one_alert(world: FakeWorld) -> None:
    others = [add_ensemble(world), add_ensemble(world, "zoon", "data")]
    world.poll(FOLLOWER, LEADER, FOLLOWER, *[UNREACHABLE] * 6)
    view = world.store.get_view()
    alerts = iter_alerts(view, view.get_ensemble(world.key), RunActivity(), diagnose_all(view))
    assert sorted(alert.subjects for alert in alerts) == sorted((key,) for key in others)


async def test_unreachable_api_server_raises_single_alert(snapshot, world: FakeWorld) -> None:
    alerts = AlertReader(world)
    world.clock.advance(30)
    for kind in API_SOURCES:
        world.fail_source(kind, "no answer in 2 s")
    world.poll(FOLLOWER, LEADER, FOLLOWER)
    assert alerts.describe() == (snapshot, "14:13:20", "-")


async def test_single_failed_watch_is_not_reported_as_api_server_outage(snapshot, world: FakeWorld) -> None:
    alerts = AlertReader(world)
    world.clock.advance(LONG_DELAY)
    world.fail_source(SourceKind.NODES, "connection reset")
    world.poll(FOLLOWER, LEADER, FOLLOWER)
    assert alerts.describe() == (snapshot, "14:13:20", "-")


# -- health line


def make_quorum(serving: int, voters: int = 3) -> QuorumStatus:
    return QuorumStatus(QuorumHealth.QUORUM if serving > voters // 2 else QuorumHealth.NO_QUORUM, voters, serving)


HEALTH_LINE = HealthLine(
    ensembles=(
        ("chat", make_quorum(3)),
        ("kafka", make_quorum(2)),
        ("orders", make_quorum(1)),
        ("search", QuorumStatus(QuorumHealth.UNKNOWN, 3, 0)),
        ("zk", make_quorum(3)),
    ),
    selected="zk",
)


@pytest.mark.parametrize(
    ("width", "expected"),
    [
        (78, "● chat 3/3  ▲ kafka 2/3  ✗ orders 1/3  ? search  ● zk 3/3" + " " * 10 + "e ensembles"),
        (60, "✗ orders 1/3  ? search  ▲ kafka 2/3  +2 more" + " " * 5 + "e ensembles"),
        (34, "✗ orders 1/3  +4 more  e ensembles"),
    ],
)
def test_health_line_keeps_order_if_all_fit_else_puts_worst_first(width: int, expected: str) -> None:
    assert HEALTH_LINE.render(width).plain == expected


def test_health_line_shows_no_leader_instead_of_serving_count() -> None:
    health_line = HealthLine(
        ensembles=(
            ("zk", QuorumStatus(QuorumHealth.NO_QUORUM, 3, 2)),
            ("zoo", QuorumStatus(QuorumHealth.NO_QUORUM, 0, 0)),
        )
    )
    assert health_line.render(60).plain.startswith("✗ zk no leader  ✗ zoo  ")


# -- on the screen


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [(80, 23), (120, 36)])
async def test_banner_shows_quorum_loss_of_other_ensemble(
    world: FakeWorld, session: Session, size: tuple[int, int]
) -> None:
    add_ensemble(world)
    async with ZktuiApp(session).run_test(size=size) as pilot:
        await wait_for_paint(pilot)
        lines = get_main_screen(pilot).query_one(Banner).lines
        assert "● zk 3/3  ● zoo 3/3" in read_screen(pilot)
        world.poll(FOLLOWER, LEADER, FOLLOWER, UNREACHABLE, UNREACHABLE, UNREACHABLE)
        await wait_for_paint(pilot)
        text = read_screen(pilot).splitlines()
        banner = get_main_screen(pilot).query_one(Banner)
        assert len(banner.lines) == len(lines) + 1
        assert "default / zk" in text[0]
        assert "● quorum 3/3" in text[0]
        assert "● zk 3/3  ✗ zoo 0/3" in text[len(lines) - 1]
        assert text[len(lines)].startswith(" ✗ zoo: ")
        assert text[len(lines)].endswith("since 14:13:20  e ensembles")


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(
    "kinds", [API_SOURCES, (SourceKind.NODES,), (SourceKind.MEMBERS,)], ids=["all API sources", "nodes", "members"]
)
async def test_long_login_error_keeps_its_trailing_hint(world: FakeWorld, session: Session, kinds) -> None:
    error = "The credential plugin /usr/local/bin/sso failed with exit code 255: the token of prod has expired. " * 2
    async with ZktuiApp(session).run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        for _ in range(2):
            for kind in kinds:
                world.fail_source(kind, error + "Run aws sso login --profile prod")
            await wait_for_paint(pilot)
            world.clock.advance(LONG_DELAY)
        text = " ".join(read_screen(pilot).split())
        assert "/usr/local/bin/sso failed with exit code 255" in text
        assert "Run aws sso login --profile prod" in text


@pytest.mark.slow
async def test_ensemble_list_opens_at_ensemble_without_quorum(world: FakeWorld, session: Session) -> None:
    add_ensemble(world)
    async with ZktuiApp(session).run_test(size=(80, 23)) as pilot:
        world.poll(FOLLOWER, LEADER, FOLLOWER, UNREACHABLE, UNREACHABLE, UNREACHABLE)
        await wait_for_paint(pilot)
        await pilot.press("e")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, EnsemblesScreen))
        await pilot.press("enter")
        await wait_until(pilot, lambda: "default / zoo" in read_screen(pilot).splitlines()[0])
        assert "✗ NO QUORUM 0/3" in read_screen(pilot).splitlines()[0]


async def test_api_server_outage_marks_logs_and_znodes_stale(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        assert "· follow ·" in read_screen(pilot)
        for kind in API_SOURCES:
            world.fail_source(kind, "no answer in 2 s")
        await wait_for_paint(pilot)
        text = read_screen(pilot)
        assert "⚠ stale since 14:13:20" in text
        assert "⚠ stale: read before 14:13:20" in text
        assert "· follow ·" not in text
        assert all(view.has_class("-stale") for view in get_main_screen(pilot).query("LogView, ZnodeTree, DataView"))
        world.set_ensemble()
        await wait_for_paint(pilot)
        assert "· follow ·" in read_screen(pilot)
        assert "⚠ stale" not in read_screen(pilot)
        assert not get_main_screen(pilot).query(".-stale")


async def test_quorum_loss_marks_znodes_stale_and_log_members_unreachable(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        world.poll(UNREACHABLE, UNREACHABLE, FOLLOWER)
        await wait_for_paint(pilot)
        text = read_screen(pilot)
        assert "Logs  zk-0 ✗ unreachable since 14:13:20 zk-1 ✗ unreachable since 14:13:20 zk-2 · follow" in text
        assert "⚠ stale: read before 14:13:20" in text
        world.poll(UNREACHABLE, UNREACHABLE, UNREACHABLE)
        await wait_for_paint(pilot)
        assert "Logs  zk-0 zk-1 zk-2 ✗ unreachable since 14:13:20 · follow" in read_screen(pilot)


async def test_znodes_never_read_are_not_marked_stale(world: FakeWorld, session: Session) -> None:
    world.poll(UNREACHABLE, UNREACHABLE, UNREACHABLE)
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        assert "Waiting for a connection" in read_screen(pilot)
        assert "⚠ stale" not in read_screen(pilot)


async def test_too_small_screen_still_shows_quorum_loss(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=(60, 19)) as pilot:
        world.poll(UNREACHABLE, UNREACHABLE, UNREACHABLE)
        await wait_until(pilot, lambda: "✗  zk: no quorum" in read_screen(pilot))


async def test_unchanged_alert_is_not_repainted(
    world: FakeWorld, session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with ZktuiApp(session).run_test(size=(80, 24)) as pilot:
        await wait_for_paint(pilot)
        world.poll(UNREACHABLE, UNREACHABLE, UNREACHABLE)
        await wait_for_paint(pilot)
        banner = get_main_screen(pilot).query_one(Banner)
        assert len(banner.lines) == 3, "a short election gets no advice"
        world.clock.advance(MINOR_ALERT_DELAY)
        world.poll(UNREACHABLE, UNREACHABLE, UNREACHABLE)
        await wait_for_paint(pilot)
        assert len(banner.lines) > 3
        refreshes: list[bool] = []
        monkeypatch.setattr(banner, "refresh", lambda layout=False: refreshes.append(layout))
        for _ in range(5):
            world.clock.advance(1.2)
            world.poll(UNREACHABLE, UNREACHABLE, UNREACHABLE)
            get_app(pilot).painter.paint(world.store.rebuild_view())
        assert refreshes == []


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [(80, 23), (120, 36), (80, 20)])
async def test_banner_shows_the_next_step_of_its_worst_problem_only(world, session, size):
    world.upsert(SourceKind.NODES, make_node("node-1", ready=None))
    world.upsert(SourceKind.PODS, world.make_pod(2, "node-2"))
    world.poll(UNREACHABLE, LEADER, FOLLOWER)
    async with ZktuiApp(session).run_test(size=size) as pilot:
        await wait_for_paint(pilot)
        world.clock.advance(MINOR_ALERT_DELAY)
        world.poll(UNREACHABLE, LEADER, FOLLOWER)
        await wait_for_paint(pilot)

        text = read_screen(pilot)
        assert text.count("▲ ") > 2
        assert text.count("Next:") == 1
        assert "Next: restore node node-1." in text


def test_suggested_digit_does_not_read_as_a_count() -> None:
    texts = [to_plain_text(build_key_part(key).spans) for key in (KeySuggestion.LOGS, KeySuggestion.PROBLEMS)]
    assert texts == ["press 2 for logs", "V problems"]
