"""Tests that a review warns of what clients suffer, and says when the quorum will depend on a slow disk."""

from tests.tables import for_each, row
from tests.unit.maintenance.plan_helpers import make_world
from tests.unit.maintenance.rules.stranded_members import read_full_snapshot
from zktui.core.health.model import Health, MemberHealth, Signal, SignalLevel
from zktui.safety.gates.member_health import list_health_warnings
from zktui.safety.model.finding import FindingLevel

HIGH = Signal(SignalLevel.HIGH, "800 ms")
SLOW_DISK = MemberHealth(fsync_time=HIGH)


def list_warnings(members, stopped, replicas=3):
    world = make_world(replicas=replicas)
    snapshot = read_full_snapshot(world)
    ensemble = world.get_ensemble()
    pods = [pod for pod in snapshot.get_member_pods(ensemble) if pod.name in stopped]
    return list(list_health_warnings(snapshot, ensemble, Health(members=members), pods))


@for_each(
    {
        "another member of three stops": row(stopped=["zk-1"], exposing="zk-1"),
        "the slow member stops": row(stopped=["zk-0"], exposing=None),
        "all stop in turn": row(stopped=["zk-0", "zk-1", "zk-2"], exposing="zk-1 or zk-2"),
        "another member of five stops": row(stopped=["zk-1"], replicas=5, exposing=None),
    },
    replicas=3,
)
def test_slow_disk(stopped, replicas, exposing):
    (warning,) = list_warnings({"zk-0": SLOW_DISK}, stopped, replicas)
    assert (warning.code, warning.level, warning.needs_acknowledgment) == ("slow-disk", FindingLevel.WARN, False)
    assert ("While" in warning.text) is (exposing is not None)
    assert exposing is None or f"While {exposing} is down" in warning.text


def test_cause_of_slow_requests_is_not_repeated():
    (warning,) = list_warnings({"zk-0": MemberHealth(latency=HIGH, pauses=HIGH)}, ["zk-1"])
    assert warning.code == "slow-requests"
    assert warning.command.startswith("zktui check process")
    assert warning.remedy.endswith(warning.command)


def test_slow_disk_that_is_the_cause_is_repeated_for_its_consequence():
    slow = MemberHealth(fsync_time=HIGH, latency=HIGH, has_slow_writes=True)
    warnings = list_warnings({"zk-0": slow, "zk-2": slow}, ["zk-1"])
    assert [(warning.code, "While" in warning.text) for warning in warnings] == [
        ("slow-requests", False),
        ("slow-disk", True),
        ("slow-disk", True),
    ]
    assert {warning.command for warning in warnings} == {""}


def test_other_problem_does_not_count_as_a_slow_disk():
    warnings = list_warnings({"zk-0": SLOW_DISK, "zk-2": MemberHealth(open_files=HIGH)}, ["zk-0"])
    assert ["While" in warning.text for warning in warnings] == [False, False]


def test_undecided_signal_is_no_warning():
    assert list_warnings({"zk-0": MemberHealth(fsync_time=Signal(SignalLevel.UNDECIDED, "800 ms"))}, ["zk-1"]) == []
