"""The Lease as a lock: what each sequence of replies from the API server leads to."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.clocks import FakeClock
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.objects import Lease
from zktui.safety.lease.holder import parse_holder, unfinished_run_reason
from zktui.safety.lease.lock import LeaseLock, wait_until_free
from zktui.safety.model.errors import LeaseDeniedError, LeaseHeldError, RunStartError
from zktui.safety.model.object_names import LEASE_NAME, PRIMARY_NAMESPACE_ANNOTATION, RUN_ANNOTATION, STATE_ANNOTATION

LEASE = Lease("default", LEASE_NAME, "uid", "1", duration=40)
FREE, OWN, TAKEN = (Success(replace(LEASE, holder=holder), 0.0) for holder in ("", "ann", "bob"))
MISSING, FORBIDDEN, CONFLICT = (Rejection(code, "", "no", 0.0) for code in (404, 403, 409))
TIMEOUT = NoResponse("timed out", 0.0)


class ScriptedServer:
    """Gives the replies in order, and records the verb of each request."""

    def __init__(self, *replies):
        self.replies, self.verbs = list(replies), []

    def _reply(self, verb):
        self.verbs.append(verb)
        return self.replies.pop(0)

    async def get_lease(self, namespace, name):
        return self._reply("get")

    async def create_lease(self, lease):
        return self._reply("create")

    async def update_lease(self, lease):
        return self._reply("update")


async def get_outcome(awaitable):
    try:
        return await awaitable
    except RunStartError as error:
        return type(error)


@for_each(
    {
        "missing Lease is created": row(replies=[MISSING, OWN], sent="get create"),
        "free Lease is taken": row(replies=[FREE, OWN], sent="get update"),
        "Lease that already names this holder is taken at once": row(replies=[OWN, OWN], sent="get update"),
        "forbidden read is a denial": row(replies=[FORBIDDEN], sent="get", error=LeaseDeniedError),
        "rejected read is not retried": row(replies=[CONFLICT], sent="get", error=RunStartError),
        "read without a reply is not retried": row(replies=[TIMEOUT], sent="get", error=RunStartError),
        "forbidden write is a denial": row(replies=[FREE, FORBIDDEN], sent="get update", error=LeaseDeniedError),
        "write without a reply counts once a read shows it": row(replies=[FREE, TIMEOUT, OWN], sent="get update get"),
        "write that never arrived is repeated": row(
            replies=[FREE, TIMEOUT, FREE, FREE, OWN], sent="get update get get update"
        ),
        "write that no read confirms is repeated": row(
            replies=[FREE, TIMEOUT, TIMEOUT, OWN, OWN], sent="get update get get update"
        ),
        "third conflict ends the attempts": row(
            replies=[FREE, CONFLICT, TAKEN] * 3, sent=" ".join(["get update get"] * 3), error=RunStartError
        ),
    },
    error=None,
)
async def test_acquire(replies, sent, error):
    server = ScriptedServer(*replies)
    lock = LeaseLock(server, FakeClock(), "default", "ann")
    assert await get_outcome(lock.acquire()) is error
    assert " ".join(server.verbs) == sent
    assert lock.lease == (None if error else OWN.value)
    if not error:
        await lock.acquire()  # the server has no reply left


async def hold_lock(seconds, replies):
    """Return a lock that was acquired this long ago, and its server, which has these replies left."""
    server, clock = ScriptedServer(FREE, OWN, *replies), FakeClock()
    lock = LeaseLock(server, clock, "default", "ann")
    await lock.acquire()
    server.verbs.clear()
    clock.time += seconds
    return lock, server


@for_each(
    {
        "no renewal is due before 5 s": row(age=4.9, replies=[], sent="", allowed=True),
        "renewal is due at 5 s": row(replies=[OWN], sent="update", allowed=True),
        "renewal without a reply is repeated": row(replies=[TIMEOUT, OWN, OWN], sent="update get update", allowed=True),
        "two renewals get no reply": row(
            replies=[TIMEOUT, OWN, TIMEOUT, OWN], sent="update get update get", allowed=False
        ),
        "API server is down before the expiry": row(
            age=39, replies=[TIMEOUT, TIMEOUT], sent="update get", allowed=False
        ),
        "403s before the expiry": row(age=39, replies=[FORBIDDEN, FORBIDDEN], sent="update get", allowed=False),
    },
    age=5,
)
async def test_changes_are_allowed_only_after_a_recent_renewal(age, replies, sent, allowed):
    lock, server = await hold_lock(age, replies)
    assert await lock.renew() is allowed
    assert " ".join(server.verbs) == sent


@for_each(
    {
        "Lease expires while the API server is down": row(age=40, replies=[TIMEOUT, TIMEOUT], error=RunStartError),
        "someone else took the Lease": row(replies=[CONFLICT, TAKEN], error=LeaseHeldError),
        "someone else released the Lease": row(replies=[CONFLICT, FREE], error=LeaseHeldError),
        "Lease was deleted": row(replies=[MISSING, MISSING], error=LeaseHeldError),
    },
    age=5,
)
async def test_lost_lease_is_never_written_again(age, replies, error):
    lock, server = await hold_lock(age, replies)
    assert await get_outcome(lock.renew()) is error
    assert await get_outcome(lock.renew()) is LeaseHeldError
    await lock.release()
    assert server.verbs == ["update", "get"]


@for_each({"duration of 10 s": row(duration=10, seconds=10), "no duration means 40 s": row(duration=0, seconds=40)})
async def test_lease_is_watched_once_for_its_duration(duration, seconds):
    clock, messages, observations = FakeClock(0.0), [], {}
    server = ScriptedServer(*[Success(replace(TAKEN.value, duration=duration), 0.0)] * 30)
    for _ in range(2):
        await wait_until_free(server, clock, "default", "ann", messages.append, observations)
    assert clock.time == seconds and [f"{seconds}s" in message for message in messages] == [True]


UNREADABLE_RECORD = {RUN_ANNOTATION: "run-2", STATE_ANNOTATION: "{"}
SECOND_LEASE = {RUN_ANNOTATION: "run-2", PRIMARY_NAMESPACE_ANNOTATION: "other"}


@for_each(
    {
        "unreadable record of another run": (replace(LEASE, annotations=UNREADABLE_RECORD), True),
        "own unreadable record": (replace(LEASE, annotations=UNREADABLE_RECORD | {RUN_ANNOTATION: "run-1"}), False),
        "second Lease that another run holds": (replace(TAKEN.value, annotations=SECOND_LEASE), True),
        "second Lease that another run has released": (replace(LEASE, annotations=SECOND_LEASE), False),
        "held by an operation that is no run": (TAKEN.value, False),
    }
)
def test_lease_belongs_to_another_unfinished_run(case, expected):
    assert bool(unfinished_run_reason(case, "run-1")) is expected


@for_each(
    {
        "holder gets its own Lease": row(holder="ann", own_holder="ann", is_free=True),
        "released Lease is refused": row(holder="", own_holder="ann", is_free=False),
        "nameless caller is not the holder of a released Lease": row(holder="", own_holder="", is_free=False),
    }
)
async def test_unfinished_run_keeps_out_everyone_but_the_holder(holder, own_holder, is_free):
    lease = replace(LEASE, holder=holder, annotations=UNREADABLE_RECORD)
    outcome = await get_outcome(
        wait_until_free(ScriptedServer(Success(lease, 0.0)), FakeClock(), "default", own_holder)
    )
    assert outcome == (lease if is_free else LeaseHeldError)


@for_each({"zktui": ("ann@laptop/7 (run-1)", "laptop"), "another program": ("operator", "operator")})
def test_machine_of_a_holder(case, expected):
    assert parse_holder(case).machine == expected
