"""What the unasked tests say about a looking member, and when they run."""

from types import SimpleNamespace

import pytest

from tests.tables import for_each, row
from tests.ui.fakes import FOLLOWER, LEADER, TIMESTAMP
from tests.unit.core.diagnosis.faults import OOM_KILL, SERVER, make_exit
from tests.unit.monitoring.troubled_cluster import (
    DOMAIN,
    NO_SUCH_NAME,
    REFUSED,
    THROTTLED,
    TIMED_OUT,
    TroubledCluster,
    format_cgroup,
)
from zktui.core.diagnosis.facts import Activity, Lookup, Maintenance, RolloutLease
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.objects import Lease
from zktui.core.zookeeper.log_quote import LogQuote, QuoteKind
from zktui.core.zookeeper.types import EnsembleKey, ServerMode
from zktui.monitoring.investigator import investigate
from zktui.safety.lease.run_header import RunStatus

LOOKING = ServerMode.LOOKING
ALL = (0, 1, 2)
FIRST_ROUND = 25
CUT = {"zk-0": "the path from zk-0 to zk-1 and zk-2 is cut (port 3888)"}


def make_cluster(tmp_path, **arguments):
    """Return an ensemble in which zk-0 is looking, and zk-1 leads."""
    cluster = TroubledCluster(tmp_path, **arguments)
    cluster.modes[0] = LOOKING
    return cluster


@pytest.fixture
def cut(tmp_path):
    cluster = make_cluster(tmp_path)
    cluster.block([0], [1, 2], [3888])
    return cluster


def count_rounds(cluster):
    return sum(name == "zk-0" and "cgroup" in script for name, script in cluster.execs)


def add_quote(cluster, line, *, ago=5, advice=""):
    pod = cluster.poll().ensembles[0].members[0].pod
    quote = LogQuote(QuoteKind.WARNING, (line,), timestamp=TIMESTAMP - ago, advice=advice)
    cluster.lookups = [Lookup(namespace=pod.namespace, name=pod.name, pod=pod, quote=quote)]


@for_each(
    {
        "nothing": row(expected=None),
        "its way out": row(blocked=([0], [1, 2]), expected="from zk-0 to zk-1 and zk-2 is cut (ports 2888 and 3888)"),
        "only the leader": row(blocked=([0], [1]), expected="from zk-0 to zk-1 is cut (port 3888)"),
        "the call back": row(blocked=([1, 2], [0]), expected="from zk-1 and zk-2 to zk-0 is cut (port 3888)"),
        "the quorum port": row(blocked=([0], [1, 2], [2888]), expected="is cut (port 2888)"),
        "a firewall that rejects": row(blocked=([0], [1, 2], [3888], REFUSED), expected="are refused (port 3888)"),
        "an unknown name": row(lookup=NO_SUCH_NAME, expected=f"zk-0 cannot resolve {DOMAIN}"),
        "silent DNS": row(lookup=TIMED_OUT, expected="DNS does not answer"),
        "all egress": row(lookup=TIMED_OUT, blocked=([0], [1, 2]), expected="neither DNS nor zk-1 and zk-2"),
        "one follower of four": row(members=5, blocked=([0], [2]), expected=None),
        "two followers of three": row(members=5, blocked=([0], [2, 3]), expected="to zk-2 and zk-3 is cut"),
        "a Service for each member": row(host="zoo{}", blocked=([0], [1, 2]), expected="is cut"),
        "a local proxy": row(host="localhost", blocked=([0], [1, 2]), expected=None),
    },
    blocked=((), ()),
    lookup="0 ",
    members=3,
    host="zk-{}." + DOMAIN,
)
async def test_fault_is_told_apart(tmp_path, members, host, blocked, lookup, expected):
    cluster = make_cluster(tmp_path, members=members, host=host)
    cluster.block(*blocked)
    cluster.lookup_answers["zk-0"] = lookup
    await cluster.watch(FIRST_ROUND)
    assert count_rounds(cluster) == 1
    assert expected in cluster.causes["zk-0"] if expected else not cluster.causes


async def test_members_without_a_leader_share_one_cause(tmp_path):
    cluster = TroubledCluster(tmp_path)
    cluster.modes = [LOOKING] * 3
    cluster.block(ALL, ALL, [3888])
    await cluster.watch(FIRST_ROUND)
    expected = "the path between zk-0, zk-1 and zk-2 is cut (port 3888)"
    assert cluster.causes == dict.fromkeys(("zk-0", "zk-1", "zk-2"), expected)


@pytest.mark.parametrize("is_cut", [False, True])
async def test_peer_that_is_down_is_neither_tried_nor_blamed(tmp_path, is_cut):
    cluster = TroubledCluster(tmp_path)
    cluster.modes = [LOOKING] * 3
    cluster.errors = {2: "connection refused"}
    cluster.block(ALL, ALL if is_cut else [2])
    await cluster.watch(FIRST_ROUND)
    assert not any(name == "zk-2" or "10.2.0.3" in script for name, script in cluster.execs)
    assert list(cluster.causes) == (["zk-0", "zk-1"] if is_cut else [])
    assert "zk-2" not in str(cluster.causes)


async def test_no_pods_name_is_looked_up(cut):
    await cut.watch(FIRST_ROUND)
    assert cut.causes == CUT
    assert not any(f".{DOMAIN}" in script for _, script in cut.execs)


async def test_three_rounds_run_a_minute_apart_after_20_seconds(cut):
    rounds = []
    for seconds in (20, 5, 55, 5, 60, 300):
        await cut.watch(seconds)
        rounds.append(count_rounds(cut))
    assert rounds == [0, 1, 1, 2, 3, 3]
    assert cut.causes == CUT


async def test_member_that_keeps_relapsing_gets_no_more_rounds(cut):
    for _ in range(8):
        cut.modes[0] = LOOKING
        await cut.watch(40)
        cut.modes[0] = FOLLOWER
        await cut.watch(5)
    assert count_rounds(cut) == 3

    await cut.watch(65)
    cut.modes[0] = LOOKING
    await cut.watch(FIRST_ROUND)
    assert cut.causes == CUT


async def test_brief_elections_do_not_add_up(cut):
    for mode in [LOOKING, FOLLOWER] * 4:
        cut.modes[0] = mode
        await cut.watch(12)
    assert not cut.execs


@pytest.mark.parametrize("change", ["rejoin", "restart", "peers restart", "repair"])
async def test_result_does_not_outlive_the_fault_or_a_container(cut, change):
    await cut.watch(FIRST_ROUND)
    assert cut.causes == CUT
    if change == "rejoin":
        cut.modes[0] = FOLLOWER
        await cut.watch(2)
        cut.modes[0] = LOOKING
    elif change == "repair":
        cut.blocked.clear()
        await cut.watch(60)
    else:
        for ordinal in [0] if change == "restart" else [1, 2]:
            cut.change_pod(ordinal, restarts=1)
    await cut.watch(2)
    assert not cut.causes


@for_each(
    {
        "memory": (format_cgroup(memory=910), False),
        "throttling": (THROTTLED, False),
        "an exec that times out": (NoResponse("timed out", 0.0), False),
        "memory at the threshold": (format_cgroup(memory=900), True),
        "a harmless limit": (format_cgroup(periods=10, throttled=2), True),
        "no cgroup": ("", True),
    }
)
async def test_struggling_container_gets_no_second_exec(cut, case, expected):
    cut.cgroups["zk-0"] = case
    await cut.watch(FIRST_ROUND)
    first, *others = (script for name, script in cut.execs if name == "zk-0")
    assert "cgroup" in first
    assert (bool(others), bool(cut.causes)) == (expected, expected)


async def test_forbidden_exec_is_not_repeated(cut):
    cut.cgroups = dict.fromkeys(("zk-0", "zk-1", "zk-2"), Rejection(403, "Forbidden", "no", 0.0))
    await cut.watch(200)
    assert count_rounds(cut) == 1
    assert not cut.causes


def hold_lease(cluster):
    async def get_lease(namespace, name):
        return Success(Lease(namespace, name, holder="bob", duration=40, renewed_at=cluster.world.clock.timestamp()), 0)

    cluster.session.cluster.get_lease = get_lease


def act(**fields):
    return lambda cluster: setattr(cluster, "activity", Activity(**fields))


OLD_AND_NEW = {"current_revision": "a", "update_revision": "b"}
REASONS_TO_WAIT = {
    "a healthy ensemble": lambda cluster: cluster.modes.__setitem__(0, FOLLOWER),
    "too few voters": lambda cluster: cluster.errors.update({1: "refused", 2: "refused"}),
    "advice from the log": lambda cluster: add_quote(cluster, "No space left on device", advice="Enlarge the volume"),
    "an OOM kill": lambda c: c.change_pod(0, restarts=3, exits=(OOM_KILL,), start_times=((SERVER, TIMESTAMP - 30),)),
    "another process's run": act(runs=(Maintenance(run_id="r", namespace="other", owner="bob", is_active=True),)),
    "this process's run": act(taken_down=frozenset({("default", "zk-2")})),
    "this process's rollout": act(restarting=("default", "zk-2")),
    "another process's rollout": act(rollouts={"default": RolloutLease(owner="bob")}),
    "a Lease that is held": hold_lease,
    "a rolling update": lambda cluster: cluster.change_statefulset(updated_replicas=1, **OLD_AND_NEW),
    "its last member": lambda cluster: cluster.change_statefulset(updated_replicas=3, **OLD_AND_NEW),
    "a pod that is being replaced": lambda cluster: cluster.change_pod(2, created_at=TIMESTAMP + 1),
}


async def run_status(cluster):
    view = cluster.poll()
    diagnosis = cluster.diagnose(view, {})
    cluster.diagnose(view, await investigate(cluster.session, view, diagnosis, cluster.activity))


@pytest.mark.parametrize("prepare", REASONS_TO_WAIT.values(), ids=list(REASONS_TO_WAIT))
async def test_no_exec_runs(cut, prepare):
    prepare(cut)
    await run_status(cut)
    await cut.watch(35)
    assert not cut.execs


async def test_wait_begins_anew_after_this_processs_run(cut):
    run = SimpleNamespace(status=RunStatus.PAUSED)
    vars(cut.session)["maintenance"] = SimpleNamespace(engine=SimpleNamespace(run=run))
    await cut.watch(60)
    run.status = RunStatus.DONE
    await cut.watch(15)
    assert not cut.execs
    await cut.watch(10)
    assert cut.causes == CUT


@pytest.mark.parametrize("fields", [{"update_strategy": "OnDelete"}, {"partition": 2, "updated_replicas": 1}])
async def test_revision_that_never_becomes_current_is_no_rollout(cut, fields):
    cut.change_statefulset(**OLD_AND_NEW, **fields)
    await cut.watch(FIRST_ROUND)
    assert cut.causes == CUT


async def test_earlier_exit_does_not_explain_why_a_member_is_looking(cut):
    cut.change_pod(0, restarts=3, exits=(make_exit(),), start_times=((SERVER, TIMESTAMP - 10),))
    await cut.watch(FIRST_ROUND)
    assert cut.causes == CUT


async def test_only_the_displayed_ensemble_is_tested(cut):
    await cut.watch(FIRST_ROUND, displayed=EnsembleKey("default", "other", "uid"))
    assert not cut.execs


@for_each(
    {
        "NotReady for long": row({"ready": False, "unready_since": TIMESTAMP - 25}, expected=CUT),
        "Ready": row({}, expected=CUT),
        "newly NotReady": row({"ready": False, "unready_since": TIMESTAMP - 5}, expected={}),
        "newly started": row({"start_times": ((SERVER, TIMESTAMP - 5),)}, expected={}),
    }
)
async def test_status_judges_the_20_seconds_by_the_pod(cut, case, expected):
    cut.change_pod(0, **case)
    await run_status(cut)
    assert cut.causes == expected
    assert sum(name == "zk-0" for name, _ in cut.execs) == (2 if expected else 0)


async def test_missing_service_needs_no_exec(cut):
    cut.service = Rejection(404, "NotFound", "no", 0.0)
    await cut.watch(FIRST_ROUND)
    assert "Service zk-hs is missing" in cut.causes["zk-0"]
    assert not cut.execs


@for_each(
    {
        "a peer must call it back": row(0, expected=True),
        "it has the highest id": row(2, expected=False),
        "it is Ready": row(0, is_ready=True, expected=False),
        "the Service cannot be read": row(0, service=Rejection(403, "Forbidden", "no", 0.0), expected=False),
    },
    is_ready=False,
    service=Success({}, 0.0),
)
async def test_service_that_lists_only_ready_pods(tmp_path, case, is_ready, service, expected):
    cluster = TroubledCluster(tmp_path)
    cluster.service = service
    cluster.modes = [FOLLOWER, LEADER, FOLLOWER]
    cluster.modes[case] = LOOKING
    cluster.change_pod(case, ready=is_ready)
    await cluster.watch(FIRST_ROUND)
    assert ("lists only Ready pods" in str(cluster.causes)) is expected


@for_each(
    {
        "no such name": row(f"zk-1.{DOMAIN}: Name or service not known", is_named=True, has_exec=False),
        "no reason": row(f"zk-1.{DOMAIN}", is_named=True, has_exec=True),
        "a wrong domain": row("zk-1.zk-headless", is_named=True, has_exec=True),
        "right after the peer's start": row(f"zk-1.{DOMAIN}", ago=6990, is_named=False, has_exec=True),
        "no member's name": row(f"zk-7.{DOMAIN}", is_named=False, has_exec=True),
    },
    ago=5,
)
async def test_log_shows_a_failed_lookup(tmp_path, case, ago, is_named, has_exec):
    cluster = make_cluster(tmp_path)
    add_quote(cluster, f"java.net.UnknownHostException: {case}", ago=ago)
    await cluster.watch(FIRST_ROUND)
    assert (bool(cluster.causes), bool(cluster.execs)) == (is_named, has_exec)
