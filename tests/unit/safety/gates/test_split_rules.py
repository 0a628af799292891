"""The stops for a restart that can split an ensemble and for two leaders, each on one moment of a cluster."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.core.builders import make_config
from tests.unit.maintenance.cases import FAILED, NOW, TIMESTAMP, build_gate_request, crash, make_case, seen
from zktui.core.diagnosis.diagnose import diagnose
from zktui.core.diagnosis.facts import Activity, RolloutLease
from zktui.core.diagnosis.problem import Severity
from zktui.core.kube.objects import Container, PodSpec
from zktui.core.zookeeper.declared_voters import ConfigMapVoters, build_voter_list
from zktui.core.zookeeper.types import ServerMode, ServerRole, VoterView, Zxid
from zktui.safety.gates.evaluate import evaluate_gates
from zktui.safety.gates.rejoin import StablePeriod, track_members
from zktui.safety.gates.restart_checks import RESTART_CODES, check_restart_facts
from zktui.safety.gates.rollout_in_progress import check_update
from zktui.safety.gates.splits import find_split_stop
from zktui.safety.model.finding import FindingLevel
from zktui.safety.model.gate import GateName, GateStatus
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.restart_facts import RestartFacts

SPLIT, ASSUMED, TWO_LEADERS = "split-possible", "voter-list-assumed", "two-leaders"
STARTED_AT = TIMESTAMP - 900
EVERY_CODE = RESTART_CODES | {SPLIT, TWO_LEADERS, "ensemble-down:default/zk"}


def declare(size):
    return PodSpec(containers=(Container("zookeeper", command=("start-zookeeper", f"--servers={size}")),))


def hide(size):
    """Return a spec whose list a script derives from a variable that zktui does not know."""
    return PodSpec(containers=(Container("zookeeper", env=(("SIZE", str(size)),)),))


def mount(_size):
    return PodSpec(containers=(Container("zookeeper"),), config_map_volumes=(("conf", "zk-conf"),))


def running(*sizes, template, spec=declare, **statefulset):
    """Return members that list this many voters each. The StatefulSet's current revision is that of zk-0."""

    def name_revision(size):
        return "only" if spec is mount else f"of-{size}"

    case = make_case(len(sizes))
    views = {}
    for pod, size in zip(case.pods, sizes, strict=True):
        labels = {"app": "zk", "controller-revision-hash": name_revision(size)}
        case = case.pod(pod.name, spec=spec(size), labels=labels, start_times=(("zookeeper", STARTED_AT),))
        views[pod.uid] = VoterView(make_config(size).servers)

    case = case.change(config=replace(make_config(max(sizes)), voter_views=views))
    revisions = {"current_revision": name_revision(sizes[0]), "update_revision": name_revision(template)}
    return case.statefulset(template=spec(template), **revisions | statefulset)


def with_config_map(case, size=None, changed_at=None):
    lists = [build_voter_list(dict.fromkeys(range(1, size + 1), ServerRole.PARTICIPANT))] if size else []
    return case.also_read(config_maps={("default", "zk-conf"): seen(ConfigMapVoters(frozenset(lists), changed_at))})


def with_config(case, **fields):
    return case.change(config=replace(case.config, **fields))


def with_leader(case, name, epoch):
    return case.report(name, ServerMode.LEADER, zxid=Zxid(epoch << 32), znodes=215)


def find_stop(case, names, restart):
    pods = [case.get_pod(f"zk-{ordinal}") for ordinal in names]
    return find_split_stop(case.snapshot, case.ensemble, pods, restart)


def evaluate_quorum_gate(case, name):
    gates = evaluate_gates(case.snapshot, build_gate_request(case, name), NOW)
    return next(gate for gate in gates if gate.name is GateName.QUORUM)


GROWN = running(3, 3, 3, 5, 5, template=5)
HELD = GROWN.statefulset(partition=3, original_partition=0, updated_replicas=2)
MOUNTED = running(3, 3, 3, 5, 5, template=5, spec=mount)
HALFWAY = running(3, 3, 5, 5, 5, template=5, partition=2, original_partition=0, updated_replicas=3)
SPLIT_CASE = with_leader(HALFWAY.report("zk-1", znodes=31), "zk-4", epoch=2)
UPDATE = Restart.UPDATE


@for_each(
    {
        "old member gets a list with two more voters": (GROWN, SPLIT),
        "partition holds the member at the old list": (HELD, None),
        "partition means nothing under OnDelete": (HELD.statefulset(update_strategy="OnDelete"), SPLIT),
        "rollout releases the partition": row(HELD, expected=SPLIT, restart=UPDATE),
        "container keeps its spec": row(GROWN, expected=None, restart=Restart.CONTAINER),
        "new member keeps its list": row(GROWN, expected=None, names="4"),
        "old member is down": (GROWN.down("zk-2"), SPLIT),
        "new pods are Pending": (running(3, 3, 3, 5, 5, template=5).pending("zk-3").pending("zk-4"), SPLIT),
        "new pods are yet to be created": (running(3, 3, 3, template=5, replicas=5), SPLIT),
        "longer list without new pods": (running(3, 3, 3, template=5), None),
        "one more voter": row(running(3, 3, 3, 4, template=4), expected=None, names="012", restart=UPDATE),
        "one voter fewer": row(running(5, 5, 5, 5, 5, template=4), expected=None, names="01234", restart=UPDATE),
        "two voters fewer": row(running(5, 5, 5, 5, 5, template=3), expected=SPLIT, names="01234", restart=UPDATE),
        "replacement runs standalone": (running(3, 3, 3, template=1), SPLIT),
        "last of two runs standalone": row(running(2, template=1), expected=None, names="0"),
        "single server is left to data-loss": row(running(1, template=3, replicas=3), expected=None, names="0"),
        "dynamic reconfiguration": (with_config(GROWN, version="100000007"), None),
        "possible split is widened": row(HALFWAY, expected=SPLIT, names="1", restart=UPDATE),
        "election can set a possible split off": row(HALFWAY, expected=SPLIT, names="4"),
        "member that is down changes nothing": row(HALFWAY.down("zk-4"), expected=None, names="4"),
        "undo narrows it": row(running(3, 3, 5, 5, 5, template=3), expected=None, names="234", restart=UPDATE),
        "undo after the scale back": row(running(3, 3, 5, template=3, service="zk-hs"), expected=None, restart=UPDATE),
        "last old member ends it": row(running(3, 5, 5, 5, 5, template=5), expected=None, names="0"),
        "no member reports a list": (GROWN.read("configs", FAILED), ASSUMED),
        "member of the new revision shows the list": (running(3, 3, 3, 5, 5, template=5, spec=hide), SPLIT),
        "no member of the new revision": (running(3, 3, 3, template=5, spec=hide, replicas=5), ASSUMED),
        "one more replica": (running(3, 3, 3, template=4, spec=hide, replicas=4), None),
        "ConfigMap is unreadable": (MOUNTED, ASSUMED),
        "ConfigMap has the new list": (with_config_map(MOUNTED, 5), SPLIT),
        "ConfigMap has the old list again": (with_config_map(MOUNTED, 3), None),
        "ConfigMap has a list that nobody runs": row(
            with_config_map(running(5, 5, 5, 5, 5, template=5, spec=mount), 3), expected=ASSUMED, names="01"
        ),
        "member started after the script changed": (
            with_config_map(MOUNTED.pod("zk-4", start_times=(("zookeeper", TIMESTAMP),)), changed_at=STARTED_AT + 1),
            SPLIT,
        ),
        "no member started after the script changed": (with_config_map(MOUNTED, changed_at=TIMESTAMP), ASSUMED),
        "two leaders": row(SPLIT_CASE, expected=TWO_LEADERS, names="0"),
        "two leaders of one epoch need no lists": (
            with_leader(make_case(3), "zk-0", epoch=1).read("configs", FAILED),
            TWO_LEADERS,
        ),
        "deposed leader has not noticed yet": (with_leader(make_case(5), "zk-0", epoch=2), None),
        "deposed leader during a growth by one": (with_leader(running(3, 3, 4, 4, template=4), "zk-3", epoch=2), None),
    },
    names="2",
    restart=Restart.EVICTION,
)
def test_stop(case, names, restart, expected):
    stop = find_stop(case, names, restart)
    assert (stop and stop.code) == expected
    assert stop is None or stop.needs_acknowledgment is (expected == ASSUMED)


@for_each(
    {
        "list in the command": row(running(5, 5, 5, 5, 5, template=5)),
        "list that a script derives": row(running(5, 5, 5, 5, 5, template=5, spec=hide)),
        "unreadable ConfigMap": row(running(3, 3, 3, template=3, spec=mount)),
        "script with a line for standalone mode": row(with_config_map(running(3, 3, 3, template=3, spec=mount), 1)),
        "option that the image ignores": row(running(3, 3, 3, template=3, spec=lambda _: declare(1))),
        "observers": row(make_case(3, 2)),
        "voters in another cluster": row(running(7, 7, 7, template=7, spec=hide)),
        "member without a pod": row(running(5, 5, 5, 5, template=5, spec=hide, replicas=5)),
    }
)
def test_healthy_ensemble_is_left_alone(case):
    for restart in Restart:
        assert find_split_stop(case.snapshot, case.ensemble, case.pods, restart) is None


def test_new_servers_may_not_form_a_quorum_without_the_data():
    stop = find_stop(running(3, 3, 3, template=7, replicas=7, partition=7), "2", UPDATE)
    assert stop is not None
    assert "zk-3, zk-4, zk-5 and zk-6 could elect a leader without having the data" in stop.text


def crash_all(case):
    for pod in case.pods:
        case = crash(case, pod.name)
    return case


@for_each({"possible": row(GROWN), "two leaders": row(SPLIT_CASE), "ensemble is down": row(crash_all(GROWN))})
def test_no_option_opens_the_gate(case):
    gate = evaluate_quorum_gate(case.given(spare=0, accept_outage=True, acknowledged=EVERY_CODE), "zk-2")
    assert (gate.status, gate.final, gate.code, gate.resume_flags) == (GateStatus.BLOCKED, True, None, ())
    assert "--spare" not in evaluate_quorum_gate(case, "zk-2").remedy

    (stop,) = check_restart_facts(case.snapshot, case.ensemble, RestartFacts(), case.pods, UPDATE, EVERY_CODE)
    assert (stop.level, stop.needs_acknowledgment) == (FindingLevel.STOP, False)


def test_assumed_list_can_be_acknowledged():
    case = MOUNTED.given(spare=0)
    assert evaluate_quorum_gate(case, "zk-2").resume_flags == ("--acknowledge", ASSUMED)
    assert evaluate_quorum_gate(case.given(acknowledged=frozenset({ASSUMED})), "zk-2").status is GateStatus.OK


@for_each(
    {
        "old members have the quorum": (GROWN, "kubectl -n default scale statefulset/zk --replicas=3"),
        "old member is down": (GROWN.down("zk-0"), ""),
        "new member leads": (with_leader(HALFWAY.report("zk-1", ServerMode.FOLLOWER), "zk-4", epoch=2), ""),
    }
)
def test_scale_back_is_suggested_only_where_it_keeps_the_quorum(case, expected):
    stop = find_stop(case, "1", UPDATE)
    assert stop is not None
    assert stop.command == expected


def list_problems(case):
    facts = replace(case.snapshot.build_facts(case.ensemble), activity=Activity(rollouts={"default": RolloutLease()}))
    return diagnose(facts)


def test_two_leaders_are_the_worst_problem_and_show_both_sides():
    problem, *others = list_problems(SPLIT_CASE)
    assert (problem.code, problem.severity) == (TWO_LEADERS, Severity.CRITICAL)
    assert problem.figure == "zk-1 leads zk-0 (31 znodes); zk-4 leads zk-2 and zk-3 (215 znodes)"
    assert not any("delete" in (each.command or "") for each in (problem, *others))


@for_each(
    {
        "split": (SPLIT_CASE, False),
        "resume would split": (HELD, False),
        "one more voter": (
            running(3, 3, 3, 4, template=4, partition=3, original_partition=0, updated_replicas=1),
            True,
        ),
    }
)
def test_resume_is_advised_only_if_it_is_safe(case, expected):
    (paused,) = (problem for problem in list_problems(case) if problem.code == "rollout-paused")
    finding = check_update(case.snapshot, case.ensemble, case.ensemble)
    assert finding is not None
    assert ["rollout resume" in (command or "") for command in (paused.command, finding.command)] == [expected] * 2


def test_no_member_of_a_split_ensemble_has_rejoined():
    earlier = {pod.uid: StablePeriod(NOW - 60, NOW - 1, True) for pod in HALFWAY.pods}
    assert len(track_members(HALFWAY.snapshot, (HALFWAY.ensemble,), earlier, NOW)) == 5
    assert track_members(SPLIT_CASE.snapshot, (SPLIT_CASE.ensemble,), earlier, NOW) == {}
