"""The quorum rules as tables. An ensemble is written as its members' states, such as "leader, follower stale"."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.core.builders import make_config, make_pod, make_report
from zktui.core.zookeeper import quorum
from zktui.core.zookeeper.data_watermark import Watermark, compare_watermarks, take_watermark
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus, WeightedQuorum
from zktui.core.zookeeper.quorum_reason import QuorumCause
from zktui.core.zookeeper.quorum_verifier import compute_margin
from zktui.core.zookeeper.types import MemberDetail, ServerMode, ServerRole, VoterView, Zxid

NOW = 1000.0
QUORUM, NO_QUORUM, UNKNOWN = QuorumHealth
TWO, THREE, FIVE, THREE_AND_OBSERVER = make_config(2), make_config(3), make_config(5), make_config(3, 1)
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
    """Let each member list this many voters. With 0, its list is unknown."""
    views = (VoterView(make_config(count).servers) for count in voter_counts)
    return replace(config, voter_views={f"uid-{ordinal}": view for ordinal, view in enumerate(views)})


def with_weights(*weights):
    servers = zip(make_config(len(weights)).servers, weights, strict=True)
    return replace(THREE, servers=tuple(replace(server, group=1, weight=weight) for server, weight in servers))


DUPLICATE_ID = with_ids(THREE, 1, 2, 2)


def evaluate(text, config):
    status = quorum.evaluate_quorum(assemble(text, config), config, NOW)
    assert status.weighted is None
    assert bool(status.reason) is (status.health is not QUORUM)
    assert status.epoch == (1 if status.leader else None)
    assert status.failure_tolerance == max(0, status.margin)
    return status.health, status.serving, status.leader, status.margin


@for_each(
    {
        "all up": row("leader, follower, follower", serving=3, margin=1),
        "bare majority": row("leader, follower, unreachable", serving=2),
        "bare majority, one unknown": row("leader, follower, unknown", serving=2),
        "two of three follow a hidden leader": row("unknown, follower synced, follower", serving=2, leader=""),
        "four of five follow a hidden leader": row(
            "unknown, follower synced, follower, follower, follower", config=FIVE, serving=4, leader="", margin=1
        ),
        "terminating pod counts while it follows": row("leader, follower terminating, looking", serving=2),
        "unlisted second leader is ignored": row("leader zk-7, leader, follower", serving=2, leader="zk-1"),
        "the leader's voter list decides": row(
            "leader, follower, looking, looking, looking", config=with_views(FIVE, 3, 5, 5, 5, 5), serving=2
        ),
        "the strictest voter list sets the margin": row(
            "leader, follower, follower, looking, looking", config=with_views(FIVE, 3, 5, 5, 5, 5), serving=3
        ),
        "only the lists of serving voters set the margin": row(
            "leader, follower, follower, looking, looking", config=with_views(FIVE, 3, 3, 3, 5, 5), serving=3, margin=1
        ),
        "timeout beside a majority": row("timeout, leader, follower", serving=2, leader="zk-1"),
        "no voter list, standalone": row("standalone", config=None, serving=1),
    },
    config=THREE,
    leader="zk-0",
    margin=0,
)
def test_ensemble_has_a_quorum(case, config, serving, leader, margin):
    assert evaluate(case, config) == (QUORUM, serving, leader, margin)


@for_each(
    {
        "leader alone": row("leader, unreachable, looking", serving=1, leader="zk-0"),
        "unknown voter could not complete a majority": row(
            "leader, unknown, looking, looking, looking", config=FIVE, serving=1, leader="zk-0", margin=-2
        ),
        "followers alone": row("unreachable, follower, follower", serving=2),
        "follower has synced, but no member can lead": row("unreachable, follower synced, follower", serving=2),
        "synced follower of a deserted leader": row(
            "leader, follower synced, unreachable, unreachable, unreachable", config=FIVE, serving=2, leader="zk-0"
        ),
        "voter that reports observer does not count": row("leader, observer, unreachable", serving=1, leader="zk-0"),
        "observer that reports follower does not count": row(
            "leader, looking, looking, follower", config=THREE_AND_OBSERVER, serving=1, leader="zk-0"
        ),
        "unknown observer could not complete a majority": row(
            "leader, looking, looking, unknown", config=THREE_AND_OBSERVER, serving=1, leader="zk-0"
        ),
        "replaced pod that still follows does not count": row(
            "leader, follower terminating, looking, looking zk-1", serving=1, leader="zk-0"
        ),
        "unlisted follower does not count": row("follower zk-7, follower, follower", serving=2),
        "duplicate id, none leads": row("looking, looking, looking", config=DUPLICATE_ID, serving=0, margin=-2),
        "timeouts, and the rest look for a leader": row("timeout, timeout, looking", serving=0, margin=-2),
        "timeouts of unready pods": row("timeout unready, timeout unready, leader", serving=1, leader="zk-2"),
        "timeout of a terminating pod": row("timeout terminating, leader, looking", serving=1, leader="zk-1"),
        "late voter could not complete a majority": row("timeout, unreachable, unreachable", serving=0, margin=-2),
        "no voter list, all down": row("looking, unreachable stale", config=None, serving=0),
    },
    config=THREE,
    leader="",
    margin=-1,
)
def test_quorum_is_lost(case, config, serving, leader, margin):
    assert evaluate(case, config) == (NO_QUORUM, serving, leader, margin)


@for_each(
    {
        "leader with a stale follower": row("leader, follower stale, looking", serving=1, leader="zk-0"),
        "followers and a stale leader": row("leader stale, follower, follower", serving=2),
        "one of three follows a hidden leader": row("unknown, follower synced, unreachable", serving=1),
        "stale sync proves no leader": row("unknown, follower synced stale, follower", serving=1),
        "either of two looking voters may be the hidden leader": row("looking, looking, follower synced", serving=1),
        "two leaders": row("leader, leader, follower", serving=3),
        "unlisted leader": row("leader zk-7, follower, follower", serving=2),
        "duplicate id": row("leader, follower, follower", config=DUPLICATE_ID, serving=1),
        "duplicate id, one unknown": row("looking, looking, unknown", config=DUPLICATE_ID, serving=0, margin=-2),
        "only timeouts": row("timeout, timeout, timeout", serving=0, margin=-2),
        "timeout beside a follower": row("timeout, follower, looking", serving=1),
        "timeouts beside a refusal": row("timeout, timeout, unreachable", serving=0, margin=-2),
        "no voter list, stale standalone": row("standalone stale", config=None, serving=0),
        "no voter list, lone follower": row("follower", config=None, serving=0),
        "no voter list, standalone beside a second pod": row("standalone, looking", config=None, serving=0),
        "no voter list, one stale reply": row("looking, looking stale", config=None, serving=0),
        "no voter list, no pod": row("", config=None, serving=0),
    },
    config=THREE,
    leader="",
    margin=-1,
)
def test_quorum_is_unknown(case, config, serving, leader, margin):
    assert evaluate(case, config) == (UNKNOWN, serving, leader, margin)


@for_each(
    {
        "timed-out voters may complete the quorum": ("timeout, timeout unready, looking", ("zk-0", "zk-1")),
        "timed-out voter cannot complete the quorum": ("timeout, unreachable, unreachable", ()),
        "quorum holds without the timed-out voter": ("timeout, leader, follower", ()),
        "quorum may hold without the timed-out voter": ("timeout, unknown, follower", ()),
    }
)
def test_late_members_are_those_on_whom_the_quorum_depends(case, expected):
    assert quorum.evaluate_quorum(assemble(case), THREE, NOW).late == expected


@for_each(
    {
        "only the light voters are removable": row("leader, follower, follower", margin=0, removable_ids=(2, 3)),
        "heavy voter needs no light one": row("leader, follower, looking", margin=0, removable_ids=(2,)),
        "no voter is removable without a leader": row("follower, follower, follower", margin=0, removable_ids=()),
        "light voters alone are no quorum": row("looking, leader, follower", margin=-1, removable_ids=()),
    }
)
def test_weighted_quorum(case, margin, removable_ids):
    config = with_weights(3, 1, 1)
    status = quorum.evaluate_quorum(assemble(case, config), config, NOW)
    assert status.weighted == WeightedQuorum(min_size=1, margin=margin, removable_ids=removable_ids)
    assert (status.majority, status.has_enough_voters) == (1, margin == 0)


def test_weighted_quorum_is_sized_by_the_list_of_the_leader():
    config = replace(with_weights(3, 1, 1), voter_views={"uid-1": VoterView(with_weights(1, 1, 1).servers)})
    assert quorum.evaluate_quorum(assemble("follower, leader, follower", config), config, NOW).majority == 2


@for_each(
    {
        "all serve": row(QUORUM, serving=3, fully_serving=True, enough_voters=True),
        "one of three is down": row(QUORUM, serving=2, fully_serving=False, enough_voters=True),
        "all serve under two leaders": row(UNKNOWN, serving=3, fully_serving=False, enough_voters=True),
        "two of three are down": row(NO_QUORUM, serving=1, fully_serving=False, enough_voters=False),
    }
)
def test_fully_serving_and_enough_voters(case, serving, fully_serving, enough_voters):
    status = QuorumStatus(case, voters=3, serving=serving)
    assert (status.is_fully_serving, status.has_enough_voters) == (fully_serving, enough_voters)


@for_each(
    {
        "follower of three may go": row("follower, leader, follower", margin=0),
        "leader of three may go": row("leader, follower, follower", margin=0),
        "four of five have one to spare": row("follower, leader, follower, follower, follower", config=FIVE, margin=1),
        "none may go without a voter list": row("follower, leader, follower", config=None, margin=-1),
        "none may go while two members share an id": row(
            "follower, leader, follower, follower, follower", config=with_ids(FIVE, 1, 2, 3, 4, 1), margin=-1
        ),
        "none may go without a leader": row("follower, follower, follower", margin=-1),
        "stale leader counts as no leader": row("leader stale, follower, follower", margin=-1),
        "none may go under two leaders": row("follower, leader, leader", margin=-1),
        "stale second leader is ignored": row("leader stale, leader, follower", margin=0),
        "stale follower does not count": row("follower, leader, follower stale", margin=-1),
        "voter that reports observer does not count": row("follower, leader, observer", margin=-1),
        "replaced pod does not count": row("follower, leader, follower terminating, looking zk-2", margin=-1),
        "last serving voter must stay": row("leader, looking, looking", margin=-1),
        "unlisted server's list is ignored": row(
            "follower, leader, follower, follower", config=with_views(THREE, 3, 3, 3), margin=0
        ),
        "unknown list hides no larger shortfall": row(
            "follower, leader, follower", config=with_views(make_config(7), 7, 0, 7), margin=-2
        ),
    },
    config=THREE,
)
def test_margin_after_removing_the_first_member(case, config, margin):
    verdict = quorum.check_removal(assemble(case, config), config, "uid-0", NOW)
    assert (verdict.margin, verdict.ok, bool(verdict.problem)) == (margin, margin >= 0, margin < 0)


def test_member_that_is_leaving_does_not_count():
    assert not quorum.check_removal(assemble("follower, leader, follower"), THREE, "uid-0", NOW, {"uid-2"}).ok


@for_each(
    {
        "leader of a healthy ensemble does not block": row("leader, follower, follower", blocker=None),
        "leader with an unknown voter list blocks": row(
            "follower, leader, follower", config=with_views(THREE, 3, 0, 3), blocker="zk-1"
        ),
        "leader blocks in an ensemble with an observer": row(
            "follower, leader, follower, observer", config=with_views(THREE_AND_OBSERVER, 3, 0, 3), blocker="zk-1"
        ),
        "leader blocks while one of five voters is down": row(
            "looking, leader, follower, follower, follower", config=with_views(FIVE, 5, 0, 5, 5, 5), blocker="zk-1"
        ),
        "stale leader does not block": row(
            "follower, leader stale, follower", config=with_views(THREE, 3, 0, 3), blocker=None
        ),
        "stale second leader does not hide the blocking one": row(
            "leader stale, leader, follower, follower, follower", config=with_views(FIVE, 5, 0, 5, 5, 5), blocker="zk-1"
        ),
        "leader that cannot be removed itself does not block": row("follower, leader, looking", blocker=None),
        "no leader blocks without a configuration": row("follower, leader, follower", config=None, blocker=None),
        "leader whose voter list needs every other voter blocks": row(
            "follower, leader, follower, looking, looking", config=with_views(FIVE, 3, 5, 3, 5, 5), blocker="zk-1"
        ),
    },
    config=THREE,
)
def test_blocking_leader(case, config, blocker):
    leader = quorum.find_blocking_leader(assemble(case, config), config, NOW)
    assert (leader and leader.pod.name) == blocker


@for_each(
    {
        "one of three voters": row(THREE, myid=1, indispensable=False),
        "one of two voters": row(TWO, myid=1, indispensable=True),
        "observer beside two voters": row(make_config(2, 1), myid=3, indispensable=False),
        "unknown server may be either of two voters": row(TWO, myid=None, indispensable=True),
        "unknown server need not be the heavy voter": row(with_weights(3, 1, 1), myid=None, indispensable=False),
    }
)
def test_indispensable_server(case, myid, indispensable):
    assert quorum.is_indispensable(case, myid) is indispensable


@for_each(
    {
        "every voter has a pod": row("leader, follower, follower", ids=[]),
        "one voter has no pod": row("leader, follower", ids=[3]),
        "unmatched pod may be the missing voter": row("leader, follower, looking zk-7", ids=[]),
        "one unmatched pod cannot be two missing voters": row("leader, looking zk-7", ids=[2, 3]),
        "finished pod cannot be the missing voter": row("leader, follower, looking zk-7 finished", ids=[3]),
        "pod that reports an unlisted id cannot be the missing voter": row(
            "leader, follower, looking zk-7", config=with_ids(THREE, 1, 2, 8), ids=[3]
        ),
        "no voter is missing without a voter list": row("leader", config=None, ids=[]),
    },
    config=THREE,
)
def test_voters_without_pod(case, config, ids):
    assert [server.myid for server in quorum.find_voters_without_pod(assemble(case, config), config)] == ids


@for_each(
    {
        "active successor counts": ("follower terminating, looking zk-0", True),
        "finished successor does not count": ("follower terminating, looking zk-0 finished", False),
        "terminating successor does not count": ("follower terminating, looking zk-0 terminating", False),
        "pod that is no listed server has no successor": ("follower zk-7 terminating, looking zk-7", False),
    }
)
def test_terminating_pod_is_replaced(case, expected):
    old, successor = assemble(case)
    assert (old.replaced, successor.replaced) == (expected, False)


def report(mode, zxid, name="zk-0", at=NOW):
    return make_report(make_pod(name).key, MODES[mode], zxid, at)


LEADER, IDLE_LEADER = report("leader", 0x200000005, "zk-1"), report("leader", 0x200000000, "zk-1")


@for_each(
    {
        "follower at the leader's zxid": row(report("follower", 0x200000005), lag=0, caught_up=True),
        "observer ahead of the leader": row(report("observer", 0x200000006), lag=0, caught_up=True),
        "follower behind the leader": row(report("follower", 0x200000003), lag=2, caught_up=False),
        "older epoch is not comparable": row(report("follower", 0x100000009), lag=None, caught_up=False),
        "newer epoch is not comparable": row(report("follower", 0x300000000), lag=None, caught_up=False),
        "older epoch, idle leader": row(report("follower", 0x100000009), leader=IDLE_LEADER, lag=0, caught_up=True),
        "newer epoch, idle leader": row(report("follower", 0x300000001), leader=IDLE_LEADER, lag=None, caught_up=True),
        "follower polled before the leader": row(report("follower", 0x200000005, at=NOW - 0.1), lag=0, caught_up=False),
        "read-only member": row(report("read-only", 0x200000005), lag=None, caught_up=False),
        "follower without a zxid": row(report("follower", None), lag=None, caught_up=False),
        "leader without a zxid": row(
            report("follower", 0x200000005), leader=report("leader", None, "zk-1"), lag=None, caught_up=False
        ),
        "the leader's earlier report": row(report("leader", 0x100000001, "zk-1"), lag=0, caught_up=False),
    },
    leader=LEADER,
)
def test_lag_and_caught_up(case, leader, lag, caught_up):
    assert (quorum.compute_lag(case, leader), quorum.is_caught_up(case, leader)) == (lag, caught_up)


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


@for_each(
    {
        "failure after 1.2 s": row(mode="unreachable", seconds=1.2, timed_out=True),
        "failure after 1.1 s": row(mode="unreachable", seconds=1.1, timed_out=False),
        "slow reply": row(mode="follower", seconds=1.5, timed_out=False),
    }
)
def test_only_a_slow_failure_is_a_timeout(mode, seconds, timed_out):
    assert replace(report(mode, None), duration=seconds).has_timed_out is timed_out


@for_each(
    {
        "none of five is up": row(up=set(), margin=-3),
        "one of five is up": row(up={1}, margin=-2),
        "three of five are up": row(up={1, 2, 3}, margin=0),
    }
)
def test_negative_margin_counts_the_missing_voters(up, margin):
    assert compute_margin(VoterView(FIVE.servers), up) == margin


def test_observer_in_a_group_adds_to_its_weight_but_never_votes():
    *voters, last = with_weights(1, 1, 1, 1).servers
    view = VoterView((*voters, replace(last, role=ServerRole.OBSERVER)))
    assert (compute_margin(view, {1, 2, 4}), compute_margin(view, {1, 2, 3})) == (-1, 0)


@for_each(
    {
        "full report": (
            {"detail": MemberDetail(znodes=9, ephemerals=2)},
            Watermark(zxid=0x200000005, znodes=7),
        ),
        "report without mntr updates only the zxid": ({}, Watermark(zxid=0x200000005, znodes=3)),
        "no znode count": ({"detail": MemberDetail(ephemerals=2)}, Watermark(zxid=0x200000005, znodes=3)),
        "no ephemeral count": ({"detail": MemberDetail(znodes=9)}, Watermark(zxid=0x200000005, znodes=3)),
        "read-only member updates nothing": (
            {"mode": ServerMode.READ_ONLY, "zxid": Zxid(9)},
            Watermark(zxid=1, znodes=3),
        ),
        "report without a zxid updates nothing": ({"zxid": None}, Watermark(zxid=1, znodes=3)),
    }
)
def test_watermark_keeps_what_the_report_lacks(case, expected):
    assert take_watermark(replace(LEADER, **case), Watermark(zxid=1, znodes=3)) == expected


@pytest.mark.parametrize(("before", "after"), [(None, 5), (5, None)])
def test_new_epoch_without_both_counts_is_only_a_warning(before, after):
    check = compare_watermarks(Watermark(0x100000005, before), Watermark(0x200000000, after))
    assert check.warning and not check.loss


def test_server_with_id_zero_can_be_removable():
    config = with_weights(1, 1, 1)
    config = replace(config, servers=tuple(replace(server, myid=server.myid - 1) for server in config.servers))
    status = quorum.evaluate_quorum(assemble("leader, follower, follower", config), config, NOW)
    assert status.weighted.removable_ids == (0, 1, 2)


@for_each(
    {
        "list that mntr confirms is used": row(listed=3, quorum_size=3, known_voters=3),
        "list that mntr contradicts is unknown": row(listed=3, quorum_size=5, known_voters=0),
        "mntr stands in for a list if it counts all five voters": row(listed=0, quorum_size=5, known_voters=5),
        "mntr cannot tell which three of five vote": row(listed=0, quorum_size=3, known_voters=0),
    }
)
def test_voter_list_is_compared_with_the_quorum_size_of_mntr(listed, quorum_size, known_voters):
    config = with_views(FIVE, listed)
    (member,) = assemble("leader", config)
    member = replace(member, report=replace(member.report, detail=MemberDetail(quorum_size=quorum_size)))
    assert len(quorum.resolve_voter_view(member, config).voters) == known_voters


@for_each(
    {
        "group closest to a majority counts": row(groups=[1, 1, 2, 3, 3, 3], weights=[1] * 6, up={1, 2}, margin=-1),
        "group with a majority counts only once": row(groups=[1, 2, 2, 2, 3, 3, 3], weights=[1] * 7, up={1}, margin=-2),
        "heavy voter that is up counts only once": row(groups=[1] * 6, weights=[3, 1, 1, 1, 1, 1], up={1}, margin=-2),
    }
)
def test_missing_voters_are_counted_by_group_and_weight(groups, weights, up, margin):
    servers = zip(make_config(len(groups)).servers, groups, weights, strict=True)
    view = VoterView(tuple(replace(server, group=group, weight=weight) for server, group, weight in servers))
    assert compute_margin(view, up) == margin


@for_each(
    {
        "no leader": row("unreachable, follower, follower", cause=QuorumCause.NO_LEADER),
        "two leaders": row("leader, leader, follower", cause=QuorumCause.MULTIPLE_LEADERS),
        "leader alone": row("leader, looking, looking", cause=QuorumCause.TOO_FEW_UP),
        "stale leader": row("leader stale, follower, follower", cause=QuorumCause.NO_RECENT_RESPONSE),
        "hidden leader": row("looking, looking, follower synced", cause=QuorumCause.LEADER_HIDDEN),
        "leader that replies is not hidden": row(
            "leader, follower synced, unknown", config=FIVE, cause=QuorumCause.NO_RECENT_RESPONSE
        ),
        "timeouts": row("leader, timeout, timeout", cause=QuorumCause.TIMED_OUT),
        "two members share an id": row(
            "leader, follower, follower", config=with_ids(THREE, 1, 1, 3), cause=QuorumCause.DUPLICATE_IDS
        ),
        "leader with an unlisted id": row(
            "leader, follower", config=with_ids(THREE, 9, 2), cause=QuorumCause.LEADER_NOT_LISTED
        ),
        "leader without an id": row("leader zk-9, follower", cause=QuorumCause.LEADER_ID_UNKNOWN),
        "leader without an id outranks one with an unlisted id": row(
            "leader, leader zk-9", config=with_ids(THREE, 9), cause=QuorumCause.LEADER_ID_UNKNOWN
        ),
        "no voter list": row("leader, follower", config=None, cause=QuorumCause.VOTERS_UNREAD),
        "standalone servers": row("standalone, standalone", config=None, cause=QuorumCause.SEPARATE_SERVERS),
    },
    config=THREE,
)
def test_cause_of_a_lost_or_unknown_quorum(case, config, cause):
    status = quorum.evaluate_quorum(assemble(case, config), config, NOW)
    assert status.problem.cause is cause and "{" not in status.reason
