"""The rules of the diagnosis: each names its fault, and is silent without it."""

import random

import pytest

from tests.tables import for_each, row
from tests.ui.fakes import FOLLOWER, LEADER, TIMESTAMP, UNREACHABLE, make_node
from tests.unit.core.diagnosis.faults import (
    OOM_KILL,
    SERVER,
    back_off,
    change_pod,
    find_problems,
    hold_partition,
    list_codes,
    make_exit,
    make_world,
    stop_member,
)
from zktui.core.diagnosis.exits import ProbeKill, find_probe_kill
from zktui.core.diagnosis.facts import Activity, Facts, Maintenance, RolloutLease
from zktui.core.diagnosis.problem import Severity
from zktui.core.diagnosis.repetitions import drop_repetitions
from zktui.core.diagnosis.rules.members import ABSENCE_CODES
from zktui.core.diagnosis.suspects import find_suspects
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.objects import ContainerWait, InitContainer
from zktui.core.zookeeper.types import ServerMode

OLD_SERVER = (SERVER, TIMESTAMP - 7000)


def make_event(reason, message, ago, first_ago=None, container=SERVER):
    return ObservedEvent(
        reason=reason,
        message=message,
        is_warning=False,
        field_path=f"spec.containers{{{container}}}",
        first_seen=TIMESTAMP - (first_ago or ago),
        last_seen=TIMESTAMP - ago,
    )


def make_kill(probe="liveness", ago=25, first_ago=None, container=SERVER):
    return make_event("Killing", f"Container {container} failed {probe} probe, will be restarted", ago, first_ago)


def test_healthy_ensemble_with_old_restarts_has_no_problem_and_needs_no_lookup():
    world = make_world()
    change_pod(world, restarts=9, exits=(make_exit(reason="OOMKilled", ago=7000),), start_times=(OLD_SERVER,))
    view = world.store.get_view()
    assert list_codes(world) == []
    assert find_suspects(Facts.from_view(view, view.ensembles[0])) == []


@for_each(
    {
        "OOM kill": row(OOM_KILL, reason="OOMKilled", detail="512Mi"),
        "OOM kill after a probe's": row(OOM_KILL, events=[make_kill()], reason="OOMKilled", detail="512Mi"),
        "no limit": row(make_exit(reason="OOMKilled"), reason="OOMKilled", detail="no memory limit"),
        "liveness": row(make_exit(143), events=[make_kill()], reason="LivenessProbe", detail="143"),
        "startup": row(make_exit(), events=[make_kill("startup")], reason="StartupProbe", detail="137"),
        "signal without Events": row(make_exit(143), reason="Exited", detail="SIGTERM"),
        "error": row(make_exit(14), reason="Exited", detail="14"),
        "bad command": row(make_exit(128, "StartError", message="not found"), reason="StartError", detail="found"),
    },
    events=[],
)
def test_last_exit_is_the_cause_of_a_back_off(case, events, reason, detail):
    world = make_world()
    back_off(world, case)
    (problem,) = find_problems(world, events)
    assert (problem.code, problem.subject, problem.cause.reason) == ("member-down", "zk-0", reason)
    assert SERVER in problem.message
    assert detail in problem.message


@for_each(
    {
        "within its run": row(make_kill(), expected=ProbeKill("liveness", True)),
        "wrapper's exit code": row(make_kill(), code=1, expected=ProbeKill("liveness", True)),
        "repeated since": row(make_kill(ago=2, first_ago=300), expected=ProbeKill("liveness", True)),
        "throttled Events": row(make_kill(ago=900), expected=ProbeKill("liveness", False)),
        "later crash": row(make_kill(ago=900), code=1, expected=None),
        "crash of the successor": row(make_kill(ago=60), code=1, expected=None),
        "only the running container": row(make_kill(ago=2), expected=None),
        "another container": row(make_kill(container="exporter"), expected=None),
        "ordinary stop": row(make_event("Killing", f"Stopping container {SERVER}", 25), expected=None),
    },
    code=143,
)
def test_probe_is_blamed_only_for_its_own_kills(case, code, expected):
    assert find_probe_kill(make_exit(code), [case]) == expected


def test_probe_output_is_evidence_without_secrets_or_escape_sequences():
    world = make_world()
    back_off(world, make_exit(143))
    events = [
        make_kill(),
        make_event("Unhealthy", "Liveness probe failed: \x1b[2J curl -u admin:hunter22 timed out", 26),
        make_event("Unhealthy", "Readiness probe failed: other", 22),
        make_event("Unhealthy", "Liveness probe failed: other", 22, container="exporter"),
    ]
    output = find_problems(world, events)[0].evidence[-1]
    assert output.isprintable()
    assert output.endswith("timed out")
    assert "hunter22" not in output


@for_each(
    {
        "loop": row(expected=["member-restarting"]),
        "two restarts": row(restarts=2, expected=[]),
        "long last run": row(ran=600, expected=[]),
        "long current run": row(age=600, expected=[]),
    },
    restarts=3,
    ran=599,
    age=599,
)
def test_member_that_is_up_between_restarts(restarts, ran, age, expected):
    world = make_world()
    change_pod(
        world,
        restarts=restarts + 50,
        restart_counts=((SERVER, restarts), ("exporter", 50)),
        exits=(make_exit(ran=ran, ago=age),),
        start_times=((SERVER, TIMESTAMP - age),),
    )
    assert list_codes(world) == expected


@pytest.mark.parametrize(("mode", "codes"), [(FOLLOWER, []), (UNREACHABLE, ["member-down"])])
def test_sidecar_is_named_and_the_server_is_not_blamed_for_it(mode, codes):
    world = make_world()
    exits = (make_exit(container="exporter"),)
    change_pod(world, ready=False, reason="CrashLoopBackOff", exits=exits, start_times=(OLD_SERVER,))
    world.poll(mode, LEADER, FOLLOWER)

    *others, sidecar = find_problems(world, [make_kill(container="exporter")])
    assert (sidecar.code, sidecar.cause.reason) == ("sidecar-failing", "LivenessProbe")
    assert "exporter" in sidecar.message
    assert [(problem.code, problem.cause) for problem in others] == [(code, None) for code in codes]


@for_each(
    {
        "terminating": row({"deleting_since": TIMESTAMP, "terminated": (make_exit(143),)}, expected=None),
        "hung long after a kill": row({"exits": (OOM_KILL,), "start_times": (OLD_SERVER,)}, expected=None),
        "starting after a kill": row(
            {"exits": (OOM_KILL,), "start_times": ((SERVER, TIMESTAMP),)}, expected="OOMKilled"
        ),
        "creating": row({"phase": "Pending", "waits": (ContainerWait(SERVER, "ContainerCreating"),)}, expected=None),
        "image": row(
            {"phase": "Pending", "waits": (ContainerWait("exporter", "ErrImagePull"),)}, expected="ErrImagePull"
        ),
        "init container": row(
            {"phase": "Pending", "init_container": InitContainer("restore", last_exit=OOM_KILL)}, expected="OOMKilled"
        ),
    }
)
def test_cause_belongs_to_the_current_failure(case, expected):
    world = make_world()
    stop_member(world, **case)
    (problem,) = find_problems(world)
    assert (problem.cause.reason if problem.cause else None) == expected


def test_lost_quorum_comes_first_and_only_a_known_cause_adds_to_it():
    world = make_world()
    back_off(world)
    world.poll(UNREACHABLE, ServerMode.LOOKING, UNREACHABLE)
    problems = find_problems(world)
    assert [problem.subject for problem in drop_repetitions(problems)] == ["zk", "zk-0"]
    assert (problems[0].code, problems[0].severity) == ("no-quorum", Severity.CRITICAL)
    assert (problems[-1].subject, problems[-1].severity) == ("zk-1", Severity.INFO)


def test_maintenance_does_not_hide_a_fault_of_the_replacement():
    world = make_world()
    back_off(world)
    activity = Activity(taken_down=frozenset({("default", "zk-0")}))
    assert find_problems(world, activity=activity) == find_problems(world)


@for_each(
    {
        "running": row(is_active=True, ensemble="zk", expected=["maintenance-running"]),
        "unfinished": row(is_active=False, ensemble="zk", expected=["maintenance-unfinished"]),
        "of another ensemble": row(is_active=False, ensemble="zoo", expected=[]),
    }
)
def test_maintenance_is_named_for_its_own_ensembles(is_active, ensemble, expected):
    ensembles = frozenset({("default", ensemble)})
    run = Maintenance(run_id="1", namespace="default", owner="ann", is_active=is_active, ensembles=ensembles)
    assert list_codes(make_world(), activity=Activity(runs=(run,))) == expected


@for_each(
    {
        "paused": row({}, expected=["rollout-paused"]),
        "in progress": row({}, owner="ann", expected=["rollout-running"]),
        "someone's canary": row({"original": None}, expected=[]),
        "back at the canary": row({"original": 2}, expected=[]),
        "reset by another client": row({"partition": 0}, expected=[]),
        "OnDelete": row({"update_strategy": "OnDelete"}, expected=[]),
    },
    owner=None,
)
def test_only_zktuis_own_partition_is_a_problem(case, owner, expected):
    world = make_world()
    hold_partition(world, **case)
    assert list_codes(world, activity=Activity(rollouts={"default": RolloutLease(owner=owner)})) == expected


POD_STATES = (
    {},
    {"ready": False},
    {"ready": False, "reason": "CrashLoopBackOff", "exits": (OOM_KILL,)},
    {"ready": False, "phase": "Pending", "node": "", "reason": "Unschedulable", "message": "1 were unschedulable"},
    {"ready": False, "phase": "Failed", "reason": "Evicted", "message": "low on memory"},
    {"deleting_since": TIMESTAMP},
    {"restarts": 5, "exits": (OOM_KILL,), "start_times": ((SERVER, TIMESTAMP),)},
)


def test_random_states_name_each_member_that_does_not_serve_exactly_once():
    rng = random.Random(1)
    for _ in range(300):
        world = make_world()
        for ordinal in range(3):
            change_pod(world, ordinal, **rng.choice(POD_STATES))
        node = make_node("node-1", ready=rng.choice([True, None]), unschedulable=rng.random() < 0.5)
        world.upsert(SourceKind.NODES, node)
        world.poll(*rng.choices(list(ServerMode), k=3))
        world.clock.advance(rng.choice([0, 5]))

        problems = find_problems(world)
        members = world.store.get_view().ensembles[0].members
        named = sorted(problem.subject for problem in problems if problem.code in ABSENCE_CODES)
        assert named == [member.pod.name for member in members if not member.role.is_serving]
        assert list(problems) == sorted(problems, key=lambda problem: problem.severity.rank)
        assert not problems or not problems[0].is_repetition
