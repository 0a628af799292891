"""When a member that serves is reported for staying NotReady, and what is said about it."""

import msgspec
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.ui.fakes import FOLLOWER, LEADER, NOW, TIMESTAMP
from tests.unit.core.diagnosis.access_world import PORTS, AccessWorld, list_codes, service
from tests.unit.core.diagnosis.faults import SERVER, change_pod, find_problems, make_exit
from zktui.clients.kube.codec import structs
from zktui.clients.kube.codec.decode import decode_pod
from zktui.core.diagnosis.facts import Facts, Lookup
from zktui.core.diagnosis.suspects import find_suspects
from zktui.core.interfaces.deltas import PollResult
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.objects import Container, PodSpec, ProbeTiming, UnmetGate, UnreadyContainer
from zktui.core.zookeeper.metrics import ServerMetrics
from zktui.core.zookeeper.types import MemberDetail, ServerMode

NOT_READY = "member-not-ready"
PROBED = Container(SERVER, ports=PORTS, readiness="TCP port 2182 every 10s", readiness_timing=ProbeTiming())
SIDECAR = Container("exporter", readiness="GET / on port 9141 every 10s", readiness_timing=ProbeTiming())


def make_unready(cluster, ordinal=0, *, seconds=100, started=1000, server=PROBED, **changes):
    fields = {
        "ready": False,
        "unready_since": TIMESTAMP - seconds,
        "start_times": ((SERVER, TIMESTAMP - started), ("exporter", TIMESTAMP - started)),
        "unready_containers": (UnreadyContainer(SERVER),),
        "spec": PodSpec(containers=(server, SIDECAR)),
    }
    return change_pod(cluster.world, ordinal, **(fields | changes))


def timed(**timing):
    return replace(PROBED, readiness_timing=ProbeTiming(**timing))


def gated(*, has_condition):
    return {"unready_containers": (), "unmet_gates": (UnmetGate("example.org/lb", has_condition),)}


NOT_STARTED = {
    "server": replace(PROBED, startup_timing=ProbeTiming(delay=60)),
    "unready_containers": (UnreadyContainer(SERVER, has_started=False),),
}


@for_each(
    {
        "for 29 s": ({"seconds": 29}, None),
        "for 30 s": ({"seconds": 30}, "ReadinessProbe"),
        "within the delay and two periods": ({"seconds": 79, "server": timed(delay=60)}, None),
        "after the delay and two periods": ({"seconds": 80, "server": timed(delay=60)}, "ReadinessProbe"),
        "needs several successes": ({"seconds": 55, "server": timed(successes=5)}, None),
        "was Pending for long, and has just started": ({"seconds": 600, "started": 20}, None),
        "terminating": ({"deleting_since": TIMESTAMP - 100}, None),
        "within the delay of a startup probe": ({"seconds": 90, **NOT_STARTED}, None),
        "fails its startup probe": ({"seconds": 100, **NOT_STARTED}, "NotStarted"),
        "a gate that nothing reports on": ({"started": 100, **gated(has_condition=False)}, "ReadinessGatesNotReady"),
        "a load balancer registers the new pod": ({"started": 100, **gated(has_condition=True)}, None),
        "a load balancer rejects an old pod": (gated(has_condition=True), "ReadinessGatesNotReady"),
        "only the pod's condition": ({"unready_containers": ()}, "PodNotReady"),
    }
)
async def test_waits_for_what_makes_the_pod_ready(case, expected):
    cluster = AccessWorld([service()])
    make_unready(cluster, **case)
    reasons = [problem.cause.reason for problem in await cluster.run_command() if problem.code == NOT_READY]
    assert reasons == ([expected] if expected else [])

    view = cluster.world.store.rebuild_view()
    assert len(find_suspects(Facts.from_view(view, view.ensembles[0]))) == len(reasons)


@for_each(
    {
        "no member is Ready": row([service()], is_cut_off=True),
        "one member is Ready": row([service()], unready=2),
        "the Service publishes unready members": row([service(publishNotReadyAddresses=True)]),
        "another Service does": row([service(), service("zk-all", clusterIP="None", publishNotReadyAddresses=True)]),
        "no Service for clients": row([]),
        "Services are forbidden": row(None),
    },
    unready=3,
    is_cut_off=False,
)
async def test_clients_are_cut_off_only_without_any_endpoint(case, unready, is_cut_off):
    cluster = AccessWorld(case)
    for ordinal in range(unready):
        make_unready(cluster, ordinal)
    expected = ["no-endpoints"] if is_cut_off else []
    assert list_codes(await cluster.run_command()) == expected + [NOT_READY] * unready


def probe_failure(output, container=SERVER, ago=10):
    return ObservedEvent(
        reason="Unhealthy",
        message=f"Readiness probe failed: {output}",
        is_warning=True,
        field_path=f"spec.containers{{{container}}}",
        last_seen=TIMESTAMP - ago,
    )


DEFINITION = "TCP port 2182"


@for_each(
    {
        "output": row([probe_failure("sh: nc: not found\n")], quoted="sh: nc: not found"),
        "output with the pod's address": row([probe_failure("dial tcp 10.2.0.1:2182: no")], quoted="dial tcp :2182"),
        "output with a time": row([probe_failure("14:13:10 no")], evidence="14:13:10 no"),
        "no output": row([probe_failure("")]),
        "no Events": row([]),
        "an earlier failure": row([probe_failure("starting", ago=900)]),
        "a sidecar's failure": row([probe_failure("500", container="exporter")]),
    },
    quoted=DEFINITION,
    evidence="",
)
async def test_quotes_the_probe(case, quoted, evidence):
    cluster = AccessWorld([service()])
    pod = make_unready(cluster)
    lookup = Lookup(namespace=pod.namespace, name=pod.name, pod=pod, events=tuple(case))
    (problem,) = await cluster.run_command([lookup])
    assert quoted in problem.cause.text
    assert evidence in " ".join(problem.evidence)


async def test_names_the_sidecar_whose_probe_fails():
    cluster = AccessWorld([service()])
    make_unready(cluster, unready_containers=(UnreadyContainer("exporter"),))
    (problem,) = await cluster.run_command()
    assert "sidecar exporter" in problem.cause.text
    assert "port 9141" in problem.cause.text


async def test_a_crashed_sidecar_is_said_once():
    cluster = AccessWorld([service()])
    make_unready(
        cluster,
        unready_containers=(UnreadyContainer("exporter"),),
        start_times=((SERVER, TIMESTAMP - 1000),),
        exits=(make_exit(1, container="exporter"),),
    )
    repetitions = {problem.code: problem.is_repetition for problem in await cluster.run_command()}
    assert repetitions == {NOT_READY: True, "sidecar-failing": False}


async def test_the_probe_gets_time_after_the_member_has_joined():
    cluster = AccessWorld([service()])
    make_unready(cluster)
    cluster.world.poll(ServerMode.LOOKING, LEADER, FOLLOWER)
    assert NOT_READY not in list_codes(await cluster.watch())
    cluster.world.poll(FOLLOWER, LEADER, FOLLOWER)
    assert await cluster.watch(15) == []
    assert list_codes(await cluster.watch(10)) == [NOT_READY]


def change_report(world, ordinal, **changes):
    report = world.store.rebuild_view().ensembles[0].members[ordinal].report
    world.store.apply((PollResult(world.key, (replace(report, **changes),), NOW),))


@for_each({"unknown": (None, False), "short": (3_000, False), "long": (60_000, True)})
def test_a_run_needs_the_uptime_of_the_member(case, expected):
    cluster = AccessWorld()
    make_unready(cluster)
    change_report(cluster.world, 0, detail=MemberDetail(metrics=ServerMetrics(uptime=case), at=NOW))
    assert (NOT_READY in list_codes(find_problems(cluster.world))) is expected


def test_a_leader_that_accepts_no_clients_may_be_unready():
    cluster = AccessWorld()
    make_unready(cluster, 1)
    detail = MemberDetail(metrics=ServerMetrics(uptime=60_000), at=NOW)
    change_report(cluster.world, 1, note="the leader accepts no clients", detail=detail)
    assert find_problems(cluster.world) == ()


def test_decodes_what_keeps_a_pod_unready():
    probe = {"tcpSocket": {"port": 1}, "initialDelaySeconds": 7, "periodSeconds": 3, "successThreshold": 2}
    document = {
        "metadata": {"name": "zk-0"},
        "spec": {
            "containers": [{"name": "a", "readinessProbe": probe}, {"name": "b"}],
            "readinessGates": [{"conditionType": name} for name in ("met", "failed", "absent")],
        },
        "status": {
            "conditions": [{"type": "met", "status": "True"}, {"type": "failed", "status": "False"}],
            "containerStatuses": [{"name": "a", "started": False}, {"name": "b", "ready": True}],
        },
    }
    pod = decode_pod(msgspec.convert(document, structs.Pod))
    assert pod.spec.containers[0].readiness_timing == ProbeTiming(delay=7, period=3, successes=2)
    assert pod.unready_containers == (UnreadyContainer("a", has_started=False),)
    assert pod.unmet_gates == (UnmetGate("failed", has_condition=True), UnmetGate("absent"))
