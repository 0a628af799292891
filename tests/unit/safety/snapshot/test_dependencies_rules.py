"""Which ConfigMaps and Secrets a member needs, and when they are read, as tables."""

from unittest.mock import AsyncMock

from tests.tables import for_each, row
from tests.unit.clocks import FakeClock
from tests.unit.maintenance.cases import DENIED, FAILED, NOW, THREE, TIMESTAMP, seen
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.objects import Container, PodSpec
from zktui.core.kube.required_objects import RequiredObject
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.cluster_snapshot import Observation
from zktui.safety.snapshot.dependencies import find_failed_mounts, list_dependencies, refresh_dependencies
from zktui.util.text import format_rfc3339

SECRET = RequiredObject("Secret", "password")
DEPENDENCY = "default", SECRET
IN_TEMPLATE = THREE.statefulset(template=PodSpec(required_objects=(SECRET,)))
IN_EXPORTER = THREE.members(spec=PodSpec((Container("exporter", required_objects=(SECRET,)), Container("zookeeper"))))
EDITED = THREE.also_read(statefulsets=IN_TEMPLATE.snapshot.statefulsets)


@for_each(
    {
        "template that was edited after the discovery counts": (EDITED, [DEPENDENCY]),
        "discovered template stands in for an unreadable one": (IN_TEMPLATE.read("statefulsets", FAILED), [DEPENDENCY]),
        "server's container needs no Secret of the exporter": row(IN_EXPORTER, restart=Restart.CONTAINER, expected=[]),
    },
    restart=Restart.EVICTION,
)
def test_objects_that_a_member_needs(case, restart, expected):
    assert list_dependencies(case.snapshot, case.ensemble, case.pods[0], restart) == expected


MAX_AGE = 5
YES, NO = Success(True, NOW), Success(False, NOW)
TIMEOUT, FORBIDDEN = NoResponse("timed out", NOW), Rejection(403, "Forbidden", "forbidden", NOW)


def earlier(age=MAX_AGE, **outcome):
    return {DEPENDENCY: Observation(NOW - age, **outcome)}


@for_each(
    {
        "object is read with permission": row(access=YES, read=YES, exists=True),
        "object is not read without permission": row(access=NO, denied=True),
        "forbidden access review is a denial": row(access=FORBIDDEN, denied=True),
        "failed access review is no denial": row(access=TIMEOUT),
        "failed first read leaves the answer unknown": row(access=YES, read=TIMEOUT),
        "recent answer is kept": row(known=earlier(MAX_AGE - 1, value=False), exists=False),
        "old answer is renewed without an access review": row(known=earlier(value=False), read=YES, exists=True),
        "old denial is kept": row(known=earlier(**DENIED), denied=True),
        "old failure is retried with an access review": row(known=earlier(**FAILED), access=YES, read=NO, exists=False),
        "failed read keeps the earlier answer": row(known=earlier(value=False), read=TIMEOUT, exists=False),
        "forbidden read drops the earlier answer": row(known=earlier(value=False), read=FORBIDDEN, denied=True),
    },
    known={},
    access=None,
    read=None,
    exists=None,
    denied=False,
)
async def test_refresh_sends_only_the_requests_whose_reply_is_given(known, access, read, exists, denied):
    cluster = AsyncMock(check_access=AsyncMock(return_value=access), object_exists=AsyncMock(return_value=read))
    case = IN_TEMPLATE.also_read(dependencies=known)
    answers = await refresh_dependencies(cluster, FakeClock(NOW), case.snapshot, (case.ensemble,), MAX_AGE)
    assert (cluster.check_access.called, cluster.object_exists.called) == (access is not None, read is not None)
    assert (answers[DEPENDENCY].value, answers[DEPENDENCY].denied) == (exists, denied)


def failed_mount(name="password", uid="uid-zk-0", age=0):
    message = f'MountVolume.SetUp failed for volume "v" : secret "{name}" not found'
    event = {"involvedObject": {"uid": uid}, "message": message, "lastTimestamp": format_rfc3339(TIMESTAMP - age)}
    return Success((event,), NOW)


UNREADABLE = Observation(NOW, **DENIED)


@for_each(
    {
        "Event of ten minutes ago counts, in its own namespace": (failed_mount(age=600), {DEPENDENCY}),
        "Event older than ten minutes is ignored": (failed_mount(age=601), set()),
        "Event of a former pod is ignored": (failed_mount(uid="old"), set()),
        "Event about a different Secret is ignored": (failed_mount("password-2"), set()),
        "Event about a readable Secret is ignored": row(failed_mount(), secret=seen(True), expected=set()),
        "unreadable Events prove nothing": (FORBIDDEN, set()),
    },
    secret=UNREADABLE,
)
async def test_failed_mount_shows_that_an_unreadable_object_is_missing(case, secret, expected):
    class Events:
        async def list(self, _resource, namespace, *, fields):
            return case if (namespace, fields) == ("default", "reason=FailedMount") else Success((), NOW)

    snapshot = THREE.also_read(dependencies={DEPENDENCY: secret, ("other", SECRET): UNREADABLE}).snapshot
    assert await find_failed_mounts(Events(), snapshot, THREE.ensemble) == expected


@for_each({"before the start": row(age=101, counts=False), "after the start": row(age=99, counts=True)})
async def test_failed_mount_counts_only_if_the_server_has_not_started_since(age, counts):
    events = AsyncMock(list=AsyncMock(return_value=failed_mount(age=age)))
    case = THREE.pod("zk-0", start_times=(("zookeeper", TIMESTAMP - 100),))
    snapshot = case.also_read(dependencies={DEPENDENCY: UNREADABLE}).snapshot
    assert bool(await find_failed_mounts(events, snapshot, THREE.ensemble)) is counts
