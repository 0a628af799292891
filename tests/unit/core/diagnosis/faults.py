"""Puts the members of a fake ensemble into the states that a kubelet reports."""

from msgspec.structs import replace

from tests.ui.fakes import FOLLOWER, LEADER, TIMESTAMP, FakeWorld
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.diagnosis.facts import NO_ACTIVITY, Lookup
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import ContainerExit

SERVER = "kubernetes-zookeeper"


def make_world():
    world = FakeWorld()
    world.set_ensemble()
    return world


def make_exit(code=137, reason="Error", *, container=SERVER, ran=40, ago=20, **fields):
    return ContainerExit(container, code, TIMESTAMP - ago - ran, TIMESTAMP - ago, reason, **fields)


OOM_KILL = make_exit(reason="OOMKilled", memory_limit="512Mi")


def change_pod(world, ordinal=0, **changes):
    pod = replace(world.make_pod(ordinal, f"node-{ordinal + 1}"), **changes)
    world.upsert(SourceKind.PODS, pod)
    return pod


def stop_member(world, **changes):
    change_pod(world, ready=False, **changes)
    world.poll(FOLLOWER, LEADER, FOLLOWER, errors={0: "connection refused"})


def back_off(world, last_exit=OOM_KILL):
    stop_member(world, reason="CrashLoopBackOff", restarts=4, exits=(last_exit,))


def restart_often(world, ordinal=0, last_exit=OOM_KILL):
    change_pod(world, ordinal, restarts=3, exits=(last_exit,), start_times=((SERVER, TIMESTAMP - 10),))


def hold_partition(world, partition=2, original=0, **changes):
    (statefulset,) = world.list_objects(SourceKind.STATEFULSETS)
    held = replace(statefulset, partition=partition, original_partition=original, **changes)
    world.upsert(SourceKind.STATEFULSETS, held)


def find_problems(world, events=(), activity=NO_ACTIVITY):
    """Diagnose the ensemble, with these Events for zk-0."""
    view = world.store.rebuild_view()
    pod = view.ensembles[0].members[0].pod
    lookup = Lookup(namespace=pod.namespace, name=pod.name, pod=pod, events=tuple(events))
    return diagnose_all(view, [lookup], activity)[world.key]


def list_codes(world, **arguments):
    return [problem.code for problem in find_problems(world, **arguments)]
