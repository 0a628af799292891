"""When a member's storage and container are inspected, and what is kept of earlier reads, as tables."""

from unittest.mock import AsyncMock

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.clocks import FakeClock
from tests.unit.core.builders import make_storage
from tests.unit.maintenance.cases import NOW, ONE
from zktui.core.health.model import Health, MemberHealth
from zktui.core.interfaces import NoResponse
from zktui.core.kube.objects import Container, PodSpec
from zktui.core.zookeeper.types import MemberDetail, MemberStorage, ServerMode
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.snapshot.certificates import UNKNOWN_CODE
from zktui.safety.snapshot.liveness import COUNTS_FOLLOWERS_CODE
from zktui.safety.snapshot.restart_facts import (
    STORAGE_MAX_AGE,
    InspectionClients,
    RestartFacts,
    read_data_size,
    read_restart_facts,
)

FULL, ROOMY = (replace(make_storage(free_mib), at=NOW) for free_mib in (1, 900))
FAILURE = MemberStorage(NOW, error="timed out")


def make_members(reply=ROOMY, size=None):
    metrics = MemberDetail(data_bytes=size)
    return AsyncMock(read_storage=AsyncMock(return_value=reply), read_metrics=AsyncMock(return_value=metrics))


async def read(case, members, executor=None, known=None):
    clients = InspectionClients(None, members, FakeClock(NOW), executor, None, None)
    return await read_restart_facts(clients, case.snapshot, case.ensemble, known=known)


def found_full(age=STORAGE_MAX_AGE, **fields):
    return ONE.also_read(storage={"uid-zk-0": replace(FULL, at=NOW - age, **fields)})


@for_each(
    {
        "recent inspection is kept": row(found_full(age=STORAGE_MAX_AGE - 1)),
        "forbidden exec is not repeated": row(found_full(denied=True)),
        "pod that does not run is not inspected": row(ONE.pod("zk-0", phase="Pending")),
        "terminating pod is not inspected": row(ONE.terminating("zk-0")),
        "unreachable member is not inspected": row(ONE.down("zk-0")),
    }
)
async def test_member_gets_no_request(case):
    members = make_members()
    assert ((await read(case, members)).storage, members.method_calls) == (case.snapshot.storage, [])


@for_each(
    {
        "member without a report is inspected": (ONE.change(reports={}), ROOMY),
        "inspection of the maximum age is replaced": (found_full(), ROOMY),
        "failure of the first inspection is recorded": row(ONE, reply=FAILURE, expected=FAILURE),
        "one failure keeps a shortage": row(found_full(), reply=FAILURE, expected=replace(FULL, error="timed out")),
        "two failures in a row forget a shortage": row(found_full(error="timed out"), reply=FAILURE, expected=FAILURE),
        "tree's size is updated": row(found_full(data_bytes=9), size=7, expected=replace(ROOMY, data_bytes=7)),
        "tree's size is kept if no member tells it": (found_full(data_bytes=9), replace(ROOMY, data_bytes=9)),
    },
    reply=ROOMY,
    size=None,
)
async def test_storage_is_inspected(case, reply, size, expected):
    assert (await read(case, make_members(reply, size))).storage == {"uid-zk-0": expected}


UNANSWERED = replace(FAILURE, unanswered=True)


@for_each(
    {
        "one timeout is tried again": row(ONE, replies=[UNANSWERED, ROOMY], unanswered=False),
        "two timeouts count": row(ONE, replies=[UNANSWERED, UNANSWERED], unanswered=True),
        "two timeouts count after a success": row(found_full(), replies=[UNANSWERED, UNANSWERED], unanswered=True),
        "hung volume gets one exec at a time": row(found_full(unanswered=True), replies=[UNANSWERED], unanswered=True),
        "missing tool is not tried again": row(ONE, replies=[FAILURE], unanswered=False),
    }
)
async def test_inspection_is_unanswered_only_after_two_attempts(case, replies, unanswered):
    members = make_members()
    members.read_storage.side_effect = replies
    storage = (await read(case, members)).storage["uid-zk-0"]
    assert (storage.unanswered, members.read_storage.await_count) == (unanswered, len(replies))


@for_each(
    {
        "serving member is asked": row(ONE, size=7),
        "member that does not serve is not asked": row(ONE.report("zk-0", ServerMode.UNKNOWN), size=None),
        "terminating member is not asked": row(ONE.terminating("zk-0"), size=None),
        "reported size is not asked for": row(ONE.report("zk-0", detail=MemberDetail(data_bytes=9)), size=None),
    }
)
async def test_size_of_the_tree(case, size):
    assert await read_data_size(make_members(size=7), case.ensemble, case.pods, case.reports) == size


SERVER = Container("zookeeper", env=(("SSL_QUORUM", "true"),), liveness_command=("grep", "zk_followers"))
RISKY = ONE.members(spec=PodSpec((SERVER,)))


@for_each(
    {
        "certificate and probe are checked with exec": row(
            RISKY, has_exec=True, codes=[UNKNOWN_CODE, COUNTS_FOLLOWERS_CODE]
        ),
        "only the probe is checked without exec": row(RISKY, has_exec=False, codes=[COUNTS_FOLLOWERS_CODE]),
        "unreachable member's probe is not checked": row(RISKY.down("zk-0"), has_exec=True, codes=[UNKNOWN_CODE]),
    }
)
async def test_container_findings(case, has_exec, codes):
    executor = AsyncMock(run=AsyncMock(return_value=NoResponse("timed out", NOW))) if has_exec else None
    assert [finding.code for finding in (await read(case, make_members(), executor)).findings] == codes


async def test_known_storage_and_findings_are_kept_at_any_age():
    known = RestartFacts(found_full(age=900).snapshot.storage, findings=(Finding(FindingLevel.WARN, "known"),))
    known = replace(known, health={RISKY.ensemble.key: Health(members={"zk-0": MemberHealth()})})
    assert await read(RISKY, make_members(), known=known) == known
