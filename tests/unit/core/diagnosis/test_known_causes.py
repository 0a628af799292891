"""A known cause decides the headline and the one next step, and members that share it share one line."""

import pytest
from msgspec.structs import replace

from tests.ui.fakes import FOLLOWER, LEADER, TIMESTAMP, UNREACHABLE, make_node
from tests.unit.core.diagnosis.faults import OOM_KILL, SERVER, change_pod, make_exit, make_world
from zktui.cli.handlers.status_json import build_problem_document
from zktui.cli.handlers.status_text import format_problems
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.diagnosis.facts import Lookup
from zktui.core.diagnosis.repetitions import drop_repetitions
from zktui.core.interfaces.deltas import PollResult, SourceKind
from zktui.core.kube.objects import OwnerReference
from zktui.core.logs.advice import find_advice
from zktui.core.zookeeper.log_quote import LogQuote, QuoteKind
from zktui.core.zookeeper.types import ServerMode

LOOKING = ServerMode.LOOKING
NO_SPACE = "java.io.IOException: No space left on device"
NO_HEAP = "java.lang.OutOfMemoryError: Java heap space"
EXPIRED = "java.security.cert.CertificateExpiredException: NotAfter: Mon Sep 21"
REFUSED = "Cannot open channel to 1 at election address: Connection refused"


def quote(line, age=5, **fields):
    return LogQuote(QuoteKind.ERROR, (line,), TIMESTAMP - age, find_advice(line), **fields)


def diagnose(world, quotes=()):
    """Diagnose the ensemble, with a quote for each of these members' names."""
    view = world.store.rebuild_view()
    lookups = [
        Lookup(namespace=pod.namespace, name=pod.name, pod=pod, quote=dict(quotes).get(pod.name)) for pod in view.pods
    ]
    return diagnose_all(view, lookups)[world.key]


def crash(world, ordinal, last_exit=None):
    change_pod(world, ordinal, ready=False, reason="CrashLoopBackOff", restarts=4, exits=(last_exit or make_exit(1),))


def start_again(world, ordinal):
    change_pod(world, ordinal, ready=False, restarts=4, exits=(make_exit(1),), start_times=((SERVER, TIMESTAMP - 3),))


def test_full_volume_decides_the_next_step_of_a_looking_member():
    world = make_world()
    change_pod(world, ready=False)
    world.poll(LOOKING, LEADER, FOLLOWER)

    problems = diagnose(world, {"zk-0": quote(NO_SPACE)})

    assert [problem.message for problem in problems] == ["zk-0 does not serve: the volume is full"]
    assert problems[0].next_step == "enlarge the volume, or free space on it."
    assert format_problems(problems).lower().count("enlarge the volume") == 1


def test_logged_error_keeps_the_reason_and_the_exit_code_of_kubernetes():
    world = make_world()
    crash(world, 0)
    world.poll(UNREACHABLE, LEADER, FOLLOWER)

    (problem,) = diagnose(world, {"zk-0": quote(NO_HEAP)})

    assert problem.message == "zk-0 is down: out of Java heap"
    assert build_problem_document(problem)["reason"] == "Exited"
    assert problem.evidence[0].startswith("Exit code 1")


@pytest.mark.parametrize(
    ("last_exit", "logged", "expected"),
    [
        (OOM_KILL, quote(NO_HEAP), "OOMKilled"),
        (make_exit(1), quote(NO_HEAP, age=86400, is_old=True), "exit code 1"),
        (make_exit(1), quote(EXPIRED), "exit code 1"),
    ],
    ids=["a better reason", "an old error", "an error that stops no server"],
)
def test_logged_error_is_not_blamed_without_reason(last_exit, logged, expected):
    world = make_world()
    crash(world, 0, last_exit)
    world.poll(UNREACHABLE, LEADER, FOLLOWER)

    (problem,) = diagnose(world, {"zk-0": logged})

    assert problem.cause.text.startswith(expected)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("DatadirException: Unable to create data directory /data/version-2", "the data directory is not writable"),
        ("FileNotFoundException: /data/version-2/log.1 (Read-only file system)", "the data directory is not writable"),
        ("FileNotFoundException: /logs/zookeeper.log (Read-only file system)", "exit code 1"),
        ("java.io.IOException: CRC check failed", "a transaction log is corrupt"),
    ],
)
def test_faults_of_the_data_directory(line, expected):
    world = make_world()
    crash(world, 0)
    world.poll(UNREACHABLE, LEADER, FOLLOWER)

    (problem,) = diagnose(world, {"zk-0": quote(line)})

    assert problem.cause.text.startswith(expected)


@pytest.mark.parametrize(
    ("error", "next_step", "command"),
    [
        ("error dialing backend: dial tcp 192.0.2.1:10250: no route to host", "check node node-1", "describe node"),
        ("srvr is not enabled", "check that you can port-forward", "describe pod"),
    ],
)
def test_unreachable_kubelet_points_to_its_node_while_that_is_still_ready(error, next_step, command):
    world = make_world()
    world.poll(FOLLOWER, LEADER, FOLLOWER)
    report = world.store.rebuild_view().ensembles[0].members[0].report
    unknown = replace(report, mode=ServerMode.UNKNOWN, error=error)
    world.store.apply((PollResult(world.key, (unknown,), world.clock.now()),))

    (problem,) = diagnose(world)

    assert problem.next_step.startswith(next_step)
    assert command in problem.command


def test_member_that_serves_between_restarts_has_the_logged_cause():
    world = make_world()
    change_pod(world, restarts=3, exits=(make_exit(3),), start_times=((SERVER, TIMESTAMP - 10),))

    (problem,) = diagnose(world, {"zk-0": quote(NO_HEAP, is_previous=True)})

    assert problem.message == "zk-0 keeps restarting: out of Java heap"


def test_three_members_out_of_heap_are_the_headline():
    world = make_world()
    crash(world, 0)
    crash(world, 1)
    start_again(world, 2)
    world.poll(UNREACHABLE, UNREACHABLE, UNREACHABLE)

    problems = diagnose(world, dict.fromkeys(("zk-0", "zk-1", "zk-2"), quote(NO_HEAP)))

    (shown,) = drop_repetitions(problems)
    assert shown.message == "No quorum: zk-0, zk-1 and zk-2 are down: out of Java heap"
    assert shown.next_step.endswith("Raise the heap size, and the memory limit with it.")
    assert [problem.subject for problem in problems] == ["zk", "zk-2", "zk-0", "zk-1"]


def test_member_that_restarts_without_a_quote_does_not_hide_the_cause():
    world = make_world()
    crash(world, 0)
    start_again(world, 2)
    world.poll(UNREACHABLE, LOOKING, UNREACHABLE)

    headline, *_ = diagnose(world, {"zk-0": quote(NO_HEAP)})

    assert headline.message == "No quorum: zk-0 is down: out of Java heap"
    assert headline.caution == "Do not restart zk-1: that delays recovery."


def test_member_that_only_lacks_a_leader_adds_no_second_next_step():
    world = make_world()
    crash(world, 0, OOM_KILL)
    crash(world, 2, OOM_KILL)
    world.poll(UNREACHABLE, LOOKING, UNREACHABLE)

    problems = diagnose(world, {"zk-1": quote(REFUSED)})

    assert format_problems(problems).count("Next:") == 1


def test_full_volumes_of_looking_members_are_not_called_an_election():
    world = make_world()
    world.poll(LOOKING, LOOKING, LOOKING)

    headline, *_ = diagnose(world, dict.fromkeys(("zk-0", "zk-1"), quote(NO_SPACE)))

    assert headline.message == "No quorum: zk-0 and zk-1 do not serve: the volume is full"
    assert headline.next_step == "enlarge the volume, or free space on it."


def test_members_that_fail_alike_share_a_line_under_a_quorum():
    world = make_world()
    world.set_ensemble(members=5, leader=2, nodes=5)
    crash(world, 0, OOM_KILL)
    crash(world, 1, replace(OOM_KILL, finished_at=TIMESTAMP - 5))
    world.poll(UNREACHABLE, UNREACHABLE, LEADER, FOLLOWER, FOLLOWER)

    problems = diagnose(world)

    (shown,) = drop_repetitions(problems)
    assert shown.message.startswith("zk-0 and zk-1 are down: OOMKilled")
    assert [line.partition(":")[0] for line in shown.evidence] == ["zk-0", "zk-1"]
    assert len(problems) == 2


def test_shared_line_says_whose_log_it_quotes():
    world = make_world()
    world.set_ensemble(members=5, leader=2, nodes=5)
    crash(world, 0)
    crash(world, 1)
    world.poll(UNREACHABLE, UNREACHABLE, LEADER, FOLLOWER, FOLLOWER)

    problems = diagnose(world, dict.fromkeys(("zk-0", "zk-1"), quote(NO_HEAP)))

    (shown,) = drop_repetitions(problems)
    assert shown.quote.label.endswith("in the log of zk-0")
    assert all(problem.quote.label.endswith("in its log") for problem in problems)


def test_equal_exit_codes_with_different_errors_stay_apart():
    world = make_world()
    world.set_ensemble(members=5, leader=2, nodes=5)
    crash(world, 0)
    crash(world, 1)
    world.poll(UNREACHABLE, UNREACHABLE, LEADER, FOLLOWER, FOLLOWER)

    problems = diagnose(world, {"zk-0": quote("Invalid config"), "zk-1": quote("Unable to load database")})

    assert [problem.subject for problem in drop_repetitions(problems)] == ["zk-0", "zk-1"]


@pytest.mark.parametrize(
    ("is_ready", "caution"), [(True, "zk-0 is Ready, so it still gets clients, and the PDB counts it."), (False, None)]
)
def test_looking_member_that_is_ready_is_pointed_out(is_ready, caution):
    world = make_world()
    change_pod(world, ready=is_ready)
    world.poll(LOOKING, LEADER, FOLLOWER)

    (problem,) = diagnose(world)

    assert problem.caution == caution


def test_pod_that_is_terminating_on_a_dead_node_needs_someone_to_act():
    world = make_world()
    world.upsert(SourceKind.NODES, make_node("node-1", ready=None))
    change_pod(world, ready=False, deleting_since=TIMESTAMP - 60)
    world.poll(UNREACHABLE, LEADER, FOLLOWER)

    (problem,) = diagnose(world)

    assert problem.message == "zk-0 is stuck in Terminating: node-1 is NotReady"
    assert "zk-0 is not replaced" in problem.next_step
    assert "check deploy" in problem.command


def scale_down(world, **changes):
    (statefulset,) = world.list_objects(SourceKind.STATEFULSETS)
    world.upsert(SourceKind.STATEFULSETS, replace(statefulset, replicas=1, service="zk-hs", **changes))
    world.remove(SourceKind.PODS, "uid-zk-1")
    world.remove(SourceKind.PODS, "uid-zk-2")
    world.poll(LOOKING)


def test_scale_down_that_has_cost_the_quorum_is_named():
    world = make_world()
    scale_down(world)

    (shown,) = drop_repetitions(diagnose(world))

    assert shown.message == "No quorum: statefulset/zk was scaled down to 1, but zk-1 and zk-2 are still voters"
    assert shown.command == "kubectl -n default scale statefulset/zk --replicas=3"


@pytest.mark.parametrize(
    ("api_version", "next_step", "has_command"),
    [
        ("zookeeper.pravega.io/v1beta1", "set spec.replicas back to 3 in ZookeeperCluster main.", True),
        ("zookeeper.stackable.tech/v1alpha1", "set the replicas of spec.servers.roleGroups back to 3", False),
        ("example.com/v1", "scale it back to 3 replicas through ZookeeperCluster main.", False),
    ],
)
def test_scale_down_is_undone_through_the_operator(api_version, next_step, has_command):
    world = make_world()
    scale_down(world, owner=OwnerReference("ZookeeperCluster", "main", "uid-main", api_version))

    headline, *_ = diagnose(world)

    assert headline.next_step.startswith(next_step)
    assert (headline.command is not None) == has_command
    assert "scale" not in (headline.command or "")


def test_deleted_pods_are_no_scale_down():
    world = make_world()
    world.remove(SourceKind.PODS, "uid-zk-1")
    world.remove(SourceKind.PODS, "uid-zk-2")
    world.poll(LOOKING)

    headline, *_ = diagnose(world)

    assert headline.cause is None
