"""The kubelet's evictions of a member's earlier pods are read once, and only where there can be any."""

import pytest
from msgspec.structs import replace

from tests.ui.fakes import FOLLOWER, LEADER, TIMESTAMP, UNREACHABLE
from tests.unit.core.diagnosis.faults import SERVER, change_pod, make_world
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.health.model import Health
from zktui.core.interfaces import Rejection, Success
from zktui.core.interfaces.deltas import SourceKind
from zktui.readers.failures.evictions import RETRY_INTERVAL, EvictionReader
from zktui.util.text import format_rfc3339

OWN_LIMIT = "Pod ephemeral local storage usage exceeds the total limit of containers 20Mi. "
NODE_PRESSURE = "The node was low on resource: memory. Threshold quantity: 100Mi, available: 64Mi. "


class FakeEvents:
    def __init__(self, *events, rejection=None):
        self.events = events
        self.rejection = rejection
        self.requests = 0

    async def list(self, resource, namespace, *, fields):
        self.requests += 1
        assert "involvedObject.name=zk-0" in fields
        return self.rejection or Success(self.events, 0.0)


def evict(ago, message=OWN_LIMIT, kind="Warning"):
    return {
        "reason": "Evicted",
        "type": kind,
        "message": message,
        "involvedObject": {"uid": f"evicted-{ago}"},
        "lastTimestamp": format_rfc3339(TIMESTAMP - ago),
    }


def make_replaced_world(pod_age=10, statefulset_age=7200, **changes):
    world = make_world()
    (statefulset,) = world.list_objects(SourceKind.STATEFULSETS)
    world.upsert(SourceKind.STATEFULSETS, replace(statefulset, created_at=TIMESTAMP - statefulset_age))
    change_pod(world, created_at=TIMESTAMP - pod_age, start_times=((SERVER, TIMESTAMP - pod_age + 2),), **changes)
    return world


async def diagnose(world, events):
    view = world.store.rebuild_view()
    evictions = await EvictionReader(events, world.clock).read(view)
    return diagnose_all(view, healths={world.key: Health(evictions=evictions[world.key])})[world.key]


@pytest.mark.parametrize(("message", "remedy"), [(OWN_LIMIT, "ephemeral storage"), (NODE_PRESSURE, "relieve the node")])
async def test_member_that_starts_after_an_eviction_is_not_just_starting(message, remedy):
    world = make_replaced_world(ready=False)
    world.poll(UNREACHABLE, LEADER, FOLLOWER)

    (problem,) = await diagnose(world, FakeEvents(evict(15, message)))

    assert problem.message == f"zk-0 is down: evicted by the kubelet: {message.partition('. ')[0]}"
    assert remedy in problem.next_step


async def test_member_that_serves_between_evictions_is_named():
    (problem,) = await diagnose(make_replaced_world(), FakeEvents(evict(15), evict(90), evict(170)))

    assert problem.code == "member-restarting"
    assert problem.evidence[0].startswith("Evicted 3 times in the last 10 minutes")


@pytest.mark.parametrize(
    "events",
    [(evict(15),), (evict(15), evict(900)), (evict(15, kind="Normal"), evict(90, kind="Normal"))],
    ids=["one eviction", "an old eviction", "evictions by Karpenter"],
)
async def test_member_that_has_recovered_is_not_named(events):
    assert await diagnose(make_replaced_world(), FakeEvents(*events)) == ()


async def test_later_restart_is_not_blamed_on_an_earlier_eviction():
    world = make_replaced_world(ready=False)
    world.poll(UNREACHABLE, LEADER, FOLLOWER)

    (problem,) = await diagnose(world, FakeEvents(evict(300)))

    assert problem.message == "zk-0 is starting"


@pytest.mark.parametrize(("pod_age", "statefulset_age"), [(3600, 7200), (10, 20)], ids=["old pod", "first pod"])
async def test_pod_that_follows_no_recent_one_costs_no_request(pod_age, statefulset_age):
    events = FakeEvents()

    await diagnose(make_replaced_world(pod_age, statefulset_age), events)

    assert events.requests == 0


@pytest.mark.parametrize(
    ("rejection", "requests"),
    [(None, 1), (Rejection(403, "Forbidden", "no", 0.0), 1), (Rejection(500, "InternalError", "down", 0.0), 3)],
)
async def test_only_a_failed_read_is_repeated(rejection, requests):
    world = make_replaced_world()
    events = FakeEvents(rejection=rejection)
    reader = EvictionReader(events, world.clock)

    for _ in range(3):
        await reader.read(world.store.rebuild_view())
        world.clock.advance(RETRY_INTERVAL)

    assert events.requests == requests
