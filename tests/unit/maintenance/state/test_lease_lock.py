"""The Lease as a lock: what each sequence of replies from the API server leads to."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.core.builders import FakeClock
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.objects import Lease
from zktui.maintenance.model.errors import LeaseDeniedError, LeaseHeldError, RunStartError
from zktui.maintenance.model.run import LEASE_NAME, PRIMARY_NAMESPACE_ANNOTATION, RUN_ANNOTATION, STATE_ANNOTATION
from zktui.maintenance.state.lease import parse_holder, unfinished_run_reason
from zktui.maintenance.state.lease_lock import LeaseLock, wait_until_free

LEASE = Lease("default", LEASE_NAME, "uid", "1", duration=40)
FREE, OWN, OTHER = (Success(replace(LEASE, holder=holder), 0.0) for holder in ("", "ann", "bob"))
MISSING, FORBIDDEN, CONFLICT = (Rejection(code, "", "no", 0.0) for code in (404, 403, 409))
LOST = NoResponse("timed out", 0.0)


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
        "missing": ((MISSING, OWN), ("get create", None)),
        "free": ((FREE, OWN), ("get update", None)),
        "already its own": ((OWN, OWN), ("get update", None)),
        "read forbidden": ((FORBIDDEN,), ("get", LeaseDeniedError)),
        "read rejected": ((CONFLICT,), ("get", RunStartError)),
        "read lost": ((LOST,), ("get", RunStartError)),
        "write forbidden": ((FREE, FORBIDDEN), ("get update", LeaseDeniedError)),
        "reply lost": ((FREE, LOST, OWN), ("get update get", None)),
        "request lost": ((FREE, LOST, FREE, FREE, OWN), ("get update get get update", None)),
        "both lost": ((FREE, LOST, LOST, OWN, OWN), ("get update get get update", None)),
        "three conflicts": ((FREE, CONFLICT, OTHER) * 3, (" ".join(["get update get"] * 3), RunStartError)),
    }
)
async def test_acquire(case, expected):
    server = ScriptedServer(*case)
    lock = LeaseLock(server, FakeClock(), "default", "ann")
    outcome = await get_outcome(lock.acquire())
    assert (" ".join(server.verbs), outcome) == expected
    assert lock.lease == (OWN.value if outcome is None else None)
    if outcome is None:
        await lock.acquire()  # the server has no reply left


@for_each(
    {
        "not due": ((4.9,), ("", True)),
        "due": ((5, OWN), ("update", True)),
        "reply lost": ((5, LOST, OWN, OWN), ("update get update", True)),
        "twice": ((5, LOST, OWN, LOST, OWN), ("update get update get", False)),
        "unreachable": ((39, LOST, LOST), ("update get", False)),
        "read forbidden": ((39, FORBIDDEN, FORBIDDEN), ("update get", False)),
        "until it has expired": ((40, LOST, LOST), ("update get", RunStartError)),
        "taken": ((5, CONFLICT, OTHER), ("update get", LeaseHeldError)),
        "released": ((5, CONFLICT, FREE), ("update get", LeaseHeldError)),
        "deleted": ((5, MISSING, MISSING), ("update get", LeaseHeldError)),
    }
)
async def test_renew(case, expected):
    server, clock = ScriptedServer(FREE, OWN, *case[1:]), FakeClock()
    lock = LeaseLock(server, clock, "default", "ann")
    await lock.acquire()
    clock.time += case[0]
    outcome = await get_outcome(lock.renew())
    assert (" ".join(server.verbs[2:]), outcome) == expected
    if not isinstance(outcome, bool):
        assert await get_outcome(lock.renew()) is LeaseHeldError
        await lock.release()  # the server has no reply left


@pytest.mark.parametrize(("duration", "seconds"), [(10, 10), (0, 40)])
async def test_lease_is_watched_once_for_its_duration(duration, seconds):
    clock, messages, observations = FakeClock(0.0), [], {}
    server = ScriptedServer(*[Success(replace(OTHER.value, duration=duration), 0.0)] * 30)
    for _ in range(2):
        await wait_until_free(server, clock, "default", "ann", messages.append, observations)
    assert clock.time == seconds and [f"{seconds}s" in message for message in messages] == [True]


UNREADABLE_RECORD = {RUN_ANNOTATION: "run-2", STATE_ANNOTATION: "{"}
SECONDARY = {RUN_ANNOTATION: "run-2", PRIMARY_NAMESPACE_ANNOTATION: "other"}


@for_each(
    {
        "unreadable record": (replace(LEASE, annotations=UNREADABLE_RECORD), True),
        "of this run": (replace(LEASE, annotations=UNREADABLE_RECORD | {RUN_ANNOTATION: "run-1"}), False),
        "second Lease of a run": (replace(OTHER.value, annotations=SECONDARY), True),
        "which it has released": (replace(LEASE, annotations=SECONDARY), False),
        "of another operation": (OTHER.value, False),
    }
)
def test_lease_belongs_to_an_unfinished_run(case, expected):
    assert bool(unfinished_run_reason(case, "run-1")) is expected


@pytest.mark.parametrize(
    ("holder", "own_holder", "is_free"), [("ann", "ann", True), ("", "ann", False), ("", "", False)]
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
