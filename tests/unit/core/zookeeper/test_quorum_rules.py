"""The quorum rules as tables. An ensemble is written as its members' states, such as "leader, follower stale"."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.core.builders import make_config, make_pod, make_report
from zktui.core.zookeeper import quorum
from zktui.core.zookeeper.data_watermark import Watermark, compare_watermarks, take_watermark
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus, WeightedQuorum
from zktui.core.zookeeper.quorum_reason import QuorumCause
from zktui.core.zookeeper.quorum_verifier import compute_margin
from zktui.core.zookeeper.types import MemberDetail, ServerMode, ServerRole, VoterView, Zxid

NOW = 1000.0
QUORUM, NO_QUORUM, UNKNOWN = QuorumHealth
THREE, FIVE = make_config(3), make_config(5)
MODES = {mode.label: mode for mode in ServerMode} | {"timeout": ServerMode.UNREACHABLE}
POD_STATES = {
    "unready": {"ready": False},
    "terminating": {"deleting_since": 1.0},
    "finished": {"phase": "Failed", "ready": False},
}
REPORT_STATES = {"stale": {"at": NOW - 3}, "synced": {"leader_synced_at": NOW}, "timeout": {"duration": 1.5}}


def assemble(text, config=THREE):
    """Return the members zk-0…. A word that begins with "zk-" gives a pod another name."""
    pods, reports = [], {}
    for ordinal, words in enumerate(state.split() for state in text.split(",") if state):
        pod = make_pod(next((word for word in words if word.startswith("zk-")), f"zk-{ordinal}"), f"uid-{ordinal}")
        report = make_report(pod.key, MODES[words[0]])
        for word in words:
            pod, report = replace(pod, **POD_STATES.get(word, {})), replace(report, **REPORT_STATES.get(word, {}))
        pods.append(pod)
        reports[pod.uid] = report
    return quorum.assemble_members(pods, reports, config)


def with_ids(config, *ids):
    return replace(config, server_ids={f"uid-{ordinal}": myid for ordinal, myid in enumerate(ids)})


def with_views(config, *voter_counts):
    views = (VoterView(make_config(count).servers) for count in voter_counts)
    return replace(config, voter_views={f"uid-{ordinal}": view for ordinal, view in enumerate(views)})


def with_weights(*weights):
    servers = zip(make_config(len(weights)).servers, weights, strict=True)
    return replace(THREE, servers=tuple(replace(server, group=1, weight=weight) for server, weight in servers))


@for_each(
    {
        "all up": (("leader, follower, follower", THREE), (QUORUM, 3, "zk-0", 1)),
        "bare majority": (("leader, follower, unreachable", THREE), (QUORUM, 2, "zk-0", 0)),
        "bare majority, one unknown": (("leader, follower, unknown", THREE), (QUORUM, 2, "zk-0", 0)),
        "leader alone": (("leader, unreachable, looking", THREE), (NO_QUORUM, 1, "zk-0", -1)),
        "leader with stale followers": (("leader, follower stale, looking", THREE), (UNKNOWN, 1, "zk-0", -1)),
        "unknown voter is too few": (
            ("leader, unknown, looking, looking, looking", FIVE),
            (NO_QUORUM, 1, "zk-0", -2),
        ),
        "followers alone": (("unreachable, follower, follower", THREE), (NO_QUORUM, 2, "", -1)),
        "followers and a stale leader": (("leader stale, follower, follower", THREE), (UNKNOWN, 2, "", -1)),
        "followers that reach the leader": (("unknown, follower synced, follower", THREE), (QUORUM, 2, "", 0)),
        "four of five reach it": (("unknown, follower synced, follower, follower, follower", FIVE), (QUORUM, 4, "", 1)),
        "too few reach it": (("unknown, follower synced, unreachable", THREE), (UNKNOWN, 1, "", -1)),
        "synced, but no member can lead": (("unreachable, follower synced, follower", THREE), (NO_QUORUM, 2, "", -1)),
        "synced long ago": (("unknown, follower synced stale, follower", THREE), (UNKNOWN, 1, "", -1)),
        "one of two may lead": (("looking, looking, follower synced", THREE), (UNKNOWN, 1, "", -1)),
        "synced follower of a deserted leader": (
            ("leader, follower synced, unreachable, unreachable, unreachable", FIVE),
            (NO_QUORUM, 2, "zk-0", -1),
        ),
        "voter that reports observer": (("leader, observer, unreachable", THREE), (NO_QUORUM, 1, "zk-0", -1)),
        "observer that reports follower": (
            ("leader, looking, looking, follower", make_config(3, 1)),
            (NO_QUORUM, 1, "zk-0", -1),
        ),
        "unknown observer": (("leader, looking, looking, unknown", make_config(3, 1)), (NO_QUORUM, 1, "zk-0", -1)),
        "replaced pod still follows": (
            ("leader, follower terminating, looking, looking zk-1", THREE),
            (NO_QUORUM, 1, "zk-0", -1),
        ),
        "terminating pod still follows": (("leader, follower terminating, looking", THREE), (QUORUM, 2, "zk-0", 0)),
        "two leaders": (("leader, leader, follower", THREE), (UNKNOWN, 3, "", -1)),
        "unlisted leader": (("leader zk-7, follower, follower", THREE), (UNKNOWN, 2, "", -1)),
        "unlisted second leader": (("leader zk-7, leader, follower", THREE), (QUORUM, 2, "zk-1", 0)),
        "unlisted follower": (("follower zk-7, follower, follower", THREE), (NO_QUORUM, 2, "", -1)),
        "duplicate id": (("leader, follower, follower", with_ids(THREE, 1, 2, 2)), (UNKNOWN, 1, "", -1)),
        "duplicate id, one unknown": (("looking, looking, unknown", with_ids(THREE, 1, 2, 2)), (UNKNOWN, 0, "", -2)),
        "duplicate id, none leads": (("looking, looking, looking", with_ids(THREE, 1, 2, 2)), (NO_QUORUM, 0, "", -2)),
        "the leader's list decides": (
            ("leader, follower, looking, looking, looking", with_views(FIVE, 3, 5, 5, 5, 5)),
            (QUORUM, 2, "zk-0", 0),
        ),
        "the smallest margin counts": (
            ("leader, follower, follower, looking, looking", with_views(FIVE, 3, 5, 5, 5, 5)),
            (QUORUM, 3, "zk-0", 0),
        ),
        "margin by the lists in use": (
            ("leader, follower, follower, looking, looking", with_views(FIVE, 3, 3, 3, 5, 5)),
            (QUORUM, 3, "zk-0", 1),
        ),
        "only timeouts": (("timeout, timeout, timeout", THREE), (UNKNOWN, 0, "", -2)),
        "timeouts beside a follower": (("timeout, follower, looking", THREE), (UNKNOWN, 1, "", -1)),
        "timeouts beside a refusal": (("timeout, timeout, unreachable", THREE), (UNKNOWN, 0, "", -2)),
        "timeouts, and the rest look": (("timeout, timeout, looking", THREE), (NO_QUORUM, 0, "", -2)),
        "timeouts of unready pods": (("timeout unready, timeout unready, leader", THREE), (NO_QUORUM, 1, "zk-2", -1)),
        "timeout of a terminating pod": (("timeout terminating, leader, looking", THREE), (NO_QUORUM, 1, "zk-1", -1)),
        "timeout that would not help": (("timeout, unreachable, unreachable", THREE), (NO_QUORUM, 0, "", -2)),
        "timeout beside a quorum": (("timeout, leader, follower", THREE), (QUORUM, 2, "zk-1", 0)),
        "no list, standalone": (("standalone", None), (QUORUM, 1, "zk-0", 0)),
        "no list, stale standalone": (("standalone stale", None), (UNKNOWN, 0, "", -1)),
        "no list, lone follower": (("follower", None), (UNKNOWN, 0, "", -1)),
        "no list, standalone and another": (("standalone, looking", None), (UNKNOWN, 0, "", -1)),
        "no list, all down": (("looking, unreachable stale", None), (NO_QUORUM, 0, "", -1)),
        "no list, one stale": (("looking, looking stale", None), (UNKNOWN, 0, "", -1)),
        "no list, no pod": (("", None), (UNKNOWN, 0, "", -1)),
    }
)
def test_quorum_status(case, expected):
    status = quorum.evaluate_quorum(assemble(*case), case[1], NOW)
    assert (status.health, status.serving, status.leader, status.margin) == expected
    assert status.weighted is None
    assert bool(status.reason) is (status.health is not QUORUM)
    assert status.epoch == (1 if status.leader else None)
    assert status.failure_tolerance == max(0, status.margin)


@for_each(
    {
        "may complete the quorum": ("timeout, timeout unready, looking", ("zk-0", "zk-1")),
        "cannot complete it": ("timeout, unreachable, unreachable", ()),
        "not needed": ("timeout, leader, follower", ()),
        "unknown without them": ("timeout, unknown, follower", ()),
    }
)
def test_late_members_are_those_on_whom_the_quorum_depends(case, expected):
    assert quorum.evaluate_quorum(assemble(case), THREE, NOW).late == expected


@for_each(
    {
        "all up": ("leader, follower, follower", WeightedQuorum(1, 0, (2, 3))),
        "a light voter is down": ("leader, follower, looking", WeightedQuorum(1, 0, (2,))),
        "no leader": ("follower, follower, follower", WeightedQuorum(1, 0)),
        "the heavy voter is down": ("looking, leader, follower", WeightedQuorum(1, -1)),
    }
)
def test_weighted_quorum(case, expected):
    config = with_weights(3, 1, 1)
    status = quorum.evaluate_quorum(assemble(case, config), config, NOW)
    assert (status.weighted, status.majority, status.has_enough_voters) == (expected, 1, expected.margin == 0)


def test_weighted_quorum_is_sized_by_the_list_of_the_leader():
    config = replace(with_weights(3, 1, 1), voter_views={"uid-1": VoterView(with_weights(1, 1, 1).servers)})
    assert quorum.evaluate_quorum(assemble("follower, leader, follower", config), config, NOW).majority == 2


@for_each(
    {
        "all serve": (QuorumStatus(QUORUM, 3, 3), (True, True)),
        "one is down": (QuorumStatus(QUORUM, 3, 2), (False, True)),
        "two leaders": (QuorumStatus(UNKNOWN, 3, 3), (False, True)),
        "two are down": (QuorumStatus(NO_QUORUM, 3, 1), (False, False)),
    }
)
def test_fully_serving_and_enough_voters(case, expected):
    assert (case.is_fully_serving, case.has_enough_voters) == expected


@for_each(
    {
        "follower": (("follower, leader, follower", THREE), 0),
        "leader": (("leader, follower, follower", THREE), 0),
        "one of five": (("follower, leader, follower, follower, follower", FIVE), 1),
        "no list": (("follower, leader, follower", None), -1),
        "duplicate id": (("follower, leader, follower, follower, follower", with_ids(FIVE, 1, 2, 3, 4, 1)), -1),
        "no leader": (("follower, follower, follower", THREE), -1),
        "stale leader": (("leader stale, follower, follower", THREE), -1),
        "two leaders": (("follower, leader, leader", THREE), -1),
        "second leader is stale": (("leader stale, leader, follower", THREE), 0),
        "other is stale": (("follower, leader, follower stale", THREE), -1),
        "other reports observer": (("follower, leader, observer", THREE), -1),
        "other is replaced": (("follower, leader, follower terminating, looking zk-2", THREE), -1),
        "none remains": (("leader, looking, looking", THREE), -1),
        "unlisted server's list is ignored": (("follower, leader, follower, follower", with_views(THREE, 3, 3, 3)), 0),
        "unknown list hides no larger shortfall": (
            ("follower, leader, follower", with_views(make_config(7), 7, 0, 7)),
            -2,
        ),
    }
)
def test_margin_after_removing_the_first_member(case, expected):
    verdict = quorum.check_removal(assemble(*case), case[1], "uid-0", NOW)
    assert (verdict.margin, verdict.ok, bool(verdict.problem)) == (expected, expected >= 0, expected < 0)


def test_member_that_is_leaving_does_not_count():
    assert not quorum.check_removal(assemble("follower, leader, follower"), THREE, "uid-0", NOW, {"uid-2"}).ok


@for_each(
    {
        "healthy": (("leader, follower, follower", THREE), None),
        "its list is unknown": (("follower, leader, follower", with_views(THREE, 3, 0, 3)), "zk-1"),
        "with an observer": (("follower, leader, follower, observer", with_views(make_config(3, 1), 3, 0, 3)), "zk-1"),
        "with a voter down": (
            ("looking, leader, follower, follower, follower", with_views(FIVE, 5, 0, 5, 5, 5)),
            "zk-1",
        ),
        "it is stale": (("follower, leader stale, follower", with_views(THREE, 3, 0, 3)), None),
        "a stale one comes first": (
            ("leader stale, leader, follower, follower, follower", with_views(FIVE, 5, 0, 5, 5, 5)),
            "zk-1",
        ),
        "it cannot be removed either": (("follower, leader, looking", THREE), None),
        "no list": (("follower, leader, follower", None), None),
        "its list needs every other voter": (
            ("follower, leader, follower, looking, looking", with_views(FIVE, 3, 5, 3, 5, 5)),
            "zk-1",
        ),
    }
)
def test_blocking_leader(case, expected):
    leader = quorum.find_blocking_leader(assemble(*case), case[1], NOW)
    assert (leader and leader.pod.name) == expected


@for_each(
    {
        "one of three": ((THREE, 1), False),
        "one of two": ((make_config(2), 1), True),
        "observer of two": ((make_config(2, 1), 3), False),
        "unknown server of two": ((make_config(2), None), True),
        "unknown server beside a heavy voter": ((with_weights(3, 1, 1), None), False),
    }
)
def test_indispensable_server(case, expected):
    assert quorum.is_indispensable(*case) is expected


@for_each(
    {
        "all have a pod": (("leader, follower, follower", THREE), []),
        "one has none": (("leader, follower", THREE), [3]),
        "an unmatched pod may be it": (("leader, follower, looking zk-7", THREE), []),
        "but not two": (("leader, looking zk-7", THREE), [2, 3]),
        "unless it has finished": (("leader, follower, looking zk-7 finished", THREE), [3]),
        "or reports another id": (("leader, follower, looking zk-7", with_ids(THREE, 1, 2, 8)), [3]),
        "no list": (("leader", None), []),
    }
)
def test_voters_without_pod(case, expected):
    assert [server.myid for server in quorum.find_voters_without_pod(assemble(*case), case[1])] == expected


@for_each(
    {
        "by an active pod": ("follower terminating, looking zk-0", [True, False]),
        "not by a finished one": ("follower terminating, looking zk-0 finished", [False, False]),
        "nor by a terminating one": ("follower terminating, looking zk-0 terminating", [False, False]),
        "nor without a server": ("follower zk-7 terminating, looking zk-7", [False, False]),
    }
)
def test_terminating_pod_is_replaced(case, expected):
    assert [member.replaced for member in assemble(case)] == expected


def report(mode, zxid, name="zk-0", at=NOW):
    return make_report(make_pod(name).key, MODES[mode], zxid, at)


LEADER, IDLE_LEADER = report("leader", 0x200000005, "zk-1"), report("leader", 0x200000000, "zk-1")


@for_each(
    {
        "equal": ((report("follower", 0x200000005), LEADER), (0, True)),
        "ahead": ((report("observer", 0x200000006), LEADER), (0, True)),
        "behind": ((report("follower", 0x200000003), LEADER), (2, False)),
        "older epoch": ((report("follower", 0x100000009), LEADER), (None, False)),
        "newer epoch": ((report("follower", 0x300000000), LEADER), (None, False)),
        "older epoch, no write since": ((report("follower", 0x100000009), IDLE_LEADER), (0, True)),
        "newer than an idle leader": ((report("follower", 0x300000001), IDLE_LEADER), (None, True)),
        "polled before the leader": ((report("follower", 0x200000005, at=NOW - 0.1), LEADER), (0, False)),
        "not serving": ((report("read-only", 0x200000005), LEADER), (None, False)),
        "no zxid": ((report("follower", None), LEADER), (None, False)),
        "leader without zxid": ((report("follower", 0x200000005), report("leader", None, "zk-1")), (None, False)),
        "the leader's earlier report": ((report("leader", 0x100000001, "zk-1"), LEADER), (0, False)),
    }
)
def test_lag_and_caught_up(case, expected):
    assert (quorum.compute_lag(*case), quorum.is_caught_up(*case)) == expected


@pytest.mark.parametrize(("mode", "expected"), [("follower", True), ("looking", False)])
def test_synced_read_proves_that_a_follower_has_caught_up(mode, expected):
    assert quorum.is_caught_up(report(mode, None), LEADER, synced_read=True) is expected


def test_lag_of_a_member_is_measured_from_the_leader():
    pods = [make_pod("zk-0"), make_pod("zk-1")]
    reports = {pods[0].uid: report("follower", 0x200000001), pods[1].uid: LEADER}
    assert [member.lag for member in quorum.assemble_members(pods, reports, THREE)] == [4, 0]


@pytest.mark.parametrize(("age", "is_valid"), [(-1.0, True), (2.0, True), (2.01, False)])
def test_reply_and_sync_are_valid_for_two_seconds(age, is_valid):
    assert replace(LEADER, at=NOW - age).is_serving(NOW) is is_valid
    assert replace(LEADER, leader_synced_at=NOW - age).has_live_leader(NOW) is is_valid
    assert replace(LEADER, at=NOW - age, leader_synced_at=NOW).has_live_leader(NOW) is is_valid
    assert replace(LEADER, at=NOW - age).age(NOW) >= 0


@pytest.mark.parametrize(
    ("mode", "seconds", "expected"), [("timeout", 1.2, True), ("timeout", 1.1, False), ("follower", 1.5, False)]
)
def test_only_a_slow_failure_is_a_timeout(mode, seconds, expected):
    assert replace(report(mode, None), duration=seconds).has_timed_out is expected


@for_each({"one of five": ({1}, -2), "none": (set(), -3), "three": ({1, 2, 3}, 0)})
def test_negative_margin_counts_the_missing_voters(case, expected):
    assert compute_margin(VoterView(FIVE.servers), case) == expected


def test_observer_in_a_group_adds_to_its_weight_but_never_votes():
    *voters, last = with_weights(1, 1, 1, 1).servers
    view = VoterView((*voters, replace(last, role=ServerRole.OBSERVER)))
    assert (compute_margin(view, {1, 2, 4}), compute_margin(view, {1, 2, 3})) == (-1, 0)


@for_each(
    {
        "counted": ({"detail": MemberDetail(znodes=9, ephemerals=2)}, Watermark(0x200000005, 7)),
        "no mntr": ({}, Watermark(0x200000005, 3)),
        "no znode count": ({"detail": MemberDetail(ephemerals=2)}, Watermark(0x200000005, 3)),
        "no ephemeral count": ({"detail": MemberDetail(znodes=9)}, Watermark(0x200000005, 3)),
        "not serving": ({"mode": ServerMode.READ_ONLY, "zxid": Zxid(9)}, Watermark(1, 3)),
        "no zxid": ({"zxid": None}, Watermark(1, 3)),
    }
)
def test_watermark_keeps_what_the_report_lacks(case, expected):
    assert take_watermark(replace(LEADER, **case), Watermark(1, 3)) == expected


@pytest.mark.parametrize(("before", "after"), [(None, 5), (5, None)])
def test_new_epoch_without_both_counts_is_only_a_warning(before, after):
    check = compare_watermarks(Watermark(0x100000005, before), Watermark(0x200000000, after))
    assert check.warning and not check.loss


def test_server_with_id_zero_can_be_removable():
    config = with_weights(1, 1, 1)
    config = replace(config, servers=tuple(replace(server, myid=server.myid - 1) for server in config.servers))
    status = quorum.evaluate_quorum(assemble("leader, follower, follower", config), config, NOW)
    assert status.weighted.removable_ids == (0, 1, 2)


@for_each({"agrees": ((3, 3), 3), "contradicts": ((3, 5), 0), "stands in": ((0, 5), 5), "has no ids": ((0, 3), 0)})
def test_voter_list_is_compared_with_the_quorum_size_of_mntr(case, expected):
    config = with_views(FIVE, case[0])
    (member,) = assemble("leader", config)
    member = replace(member, report=replace(member.report, detail=MemberDetail(quorum_size=case[1])))
    assert len(quorum.resolve_voter_view(member, config).voters) == expected


@for_each(
    {
        "its lightest group": (((1, 1), (1, 1), (2, 1), (3, 1), (3, 1), (3, 1)), ({1, 2}, -1)),
        "not a group that it has": (((1, 1), (2, 1), (2, 1), (2, 1), (3, 1), (3, 1), (3, 1)), ({1}, -2)),
        "not a voter that it has": (((1, 3), (1, 1), (1, 1), (1, 1), (1, 1), (1, 1)), ({1}, -2)),
    }
)
def test_missing_voters_are_counted_by_group_and_weight(case, expected):
    servers = zip(make_config(len(case)).servers, case, strict=True)
    view = VoterView(tuple(replace(server, group=group, weight=weight) for server, (group, weight) in servers))
    assert compute_margin(view, expected[0]) == expected[1]


@for_each(
    {
        "no leader": (("unreachable, follower, follower", THREE), QuorumCause.NO_LEADER),
        "two leaders": (("leader, leader, follower", THREE), QuorumCause.MULTIPLE_LEADERS),
        "leader alone": (("leader, looking, looking", THREE), QuorumCause.TOO_FEW_UP),
        "stale leader": (("leader stale, follower, follower", THREE), QuorumCause.NO_RECENT_RESPONSE),
        "hidden leader": (("looking, looking, follower synced", THREE), QuorumCause.LEADER_HIDDEN),
        "timeouts": (("leader, timeout, timeout", THREE), QuorumCause.TIMED_OUT),
        "same id": (("leader, follower, follower", with_ids(THREE, 1, 1, 3)), QuorumCause.DUPLICATE_IDS),
        "leader with another id": (("leader, follower", with_ids(THREE, 9, 2)), QuorumCause.LEADER_NOT_LISTED),
        "leader without an id": (("leader zk-9, follower", THREE), QuorumCause.LEADER_ID_UNKNOWN),
        "one of each": (("leader, leader zk-9", with_ids(THREE, 9)), QuorumCause.LEADER_ID_UNKNOWN),
        "no voter list": (("leader, follower", None), QuorumCause.VOTERS_UNREAD),
        "standalone servers": (("standalone, standalone", None), QuorumCause.SEPARATE_SERVERS),
    }
)
def test_cause_of_a_lost_or_unknown_quorum(case, expected):
    status = quorum.evaluate_quorum(assemble(*case), case[1], NOW)
    assert status.problem.cause is expected and "{" not in status.reason
