"""When a run acquires, renews and gives up its Lease, as tables."""

import json

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import (
    ABSENT,
    DENIED,
    FAILED,
    HOLDER,
    LEASE,
    NOW,
    RUN_ID,
    STALE,
    THREE,
    UNREAD,
    list_events,
    make_other_pod,
    seen,
    summarize,
)
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.maintenance.engine.lifecycle import finish, lease_renewal
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.state.effects import AppendEvent, CreateLease, ReadSnapshot, UpdateLease
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.maintenance.state.lease_record import encode_record
from zktui.maintenance.state.run_state import ForbiddenPeriod
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.object_names import RUN_ANNOTATION, STATE_ANNOTATION
from zktui.safety.model.unknown_servers import ReplacementTracker

NEW = THREE.lease_state(held={}, renewed_at={}, acquired=frozenset())
MISSING, FREE, TAKEN = NEW.read("leases", ABSENT), NEW.lease_is(holder=""), NEW.lease_is(holder="bob")
WRITE_FAILED = THREE.lease_state(held={}, renewed_at={})
"""The run has held the Lease, and its last write failed."""
FORBIDDEN = Rejection(403, "Forbidden", "no", NOW)
SECOND_LEASE = replace(LEASE, namespace="other")


def renewed(seconds_ago, case=THREE):
    return case.lease_state(renewed_at={"default": NOW - seconds_ago})


def with_record(case, run_id):
    record = json.loads(encode_record(THREE.context.state)) | {"run": run_id}
    return case.lease_is(annotations={RUN_ANNOTATION: run_id, STATE_ANNOTATION: json.dumps(record)})


def in_two_namespaces(case):
    """Let the run also hold a Lease in "other", which is not the one with its record."""
    other = replace(case.ensemble, statefulset=replace(case.ensemble.statefulset, namespace="other"))
    leases = {"default": LEASE, "other": SECOND_LEASE}
    case = case.state(ensembles=(case.ensemble, other)).lease_state(held=leases, renewed_at=dict.fromkeys(leases, NOW))
    return case.also_read(leases={namespace: seen(lease) for namespace, lease in leases.items()})


def list_writes(ctx):
    return [effect for effect in ctx.effects if isinstance(effect, CreateLease | UpdateLease)]


def observe(step, ctx):
    """Return "go" if the step lets the run go on. Else return the write that it sends, the run's failure, or "wait"."""
    results = ["go"] if step(ctx) else []
    for write in list_writes(ctx):
        assert write.lease.holder == HOLDER
        results.append(f"{'create' if isinstance(write, CreateLease) else 'update'} {write.lease.namespace}")
    return ", ".join([*results, summarize(ctx)] if ctx.run.outcome else results) or "wait"


def watched(case, seconds, version=LEASE.resource_version):
    """Let the run have first seen this version of the Lease that long ago."""
    return case.lease_state(observations={"default": (version, NOW - seconds)})


def taking_over(case, version=LEASE.resource_version, dead_holder=""):
    return case.lease_state(takeover_versions={"default": version}, dead_holder=dead_holder)


def resuming(case, record="old"):
    """Let the resume have been prepared from this record."""
    return case.lease_state(expected_records={"default": record})


def forbidden(case, first_ago, last_ago):
    return case.lease_state(forbidden={"default": ForbiddenPeriod(NOW - first_ago, NOW - last_ago)})


OLD_VERSION = "6"
ONCE_HELD = WRITE_FAILED.lease_is(holder="")
TWO_LEASES = in_two_namespaces(THREE)
SECOND_DUE = TWO_LEASES.lease_state(renewed_at={"default": NOW})


@for_each(
    {
        "no renewal is due for 10 s": (renewed(10), "go"),
        "renewal is due after 10 s": (renewed(10.1), "update default"),
        "renewal waits for the retry delay": (renewed(11).unannounced, "wait"),
        "renewal is sent after the retry delay": (renewed(11).lease_state(retry_at=NOW), "update default"),
        "second Lease is renewed when it is due": (SECOND_DUE, "update other"),
        "held Lease need not be read": (THREE.read("leases", UNREAD), "go"),
        "held Lease outlasts a failed read": (THREE.read("leases", FAILED), "go"),
        "held Lease outlasts a forbidden read": (THREE.read("leases", DENIED), "go"),
        "Lease read as the run's own after a failed write is renewed": (WRITE_FAILED, "update default"),
        "missing Lease is created": (MISSING, "create default"),
        "creation waits for the retry delay": (MISSING.unannounced, "wait"),
        "creation is sent after the retry delay": (MISSING.lease_state(retry_at=NOW), "create default"),
        "unreadable Lease is not acquired": (NEW.read("leases", FAILED), "wait"),
        "unread Lease is not acquired": (NEW.read("leases", UNREAD), "wait"),
        "free Lease is acquired": (FREE, "update default"),
        "Lease released under the run is acquired again": (THREE.lease_is(holder=""), "update default"),
        "someone else's Lease unchanged for 39 of its 40 s is valid": (watched(TAKEN, 39), "wait"),
        "someone else's Lease unchanged for its 40 s is acquired": (watched(TAKEN, 40), "update default"),
        "someone else's Lease of 60 s is valid after 40 s": (watched(TAKEN.lease_is(duration=60), 40), "wait"),
        "Lease without a duration is valid after 39 s": (watched(TAKEN.lease_is(duration=0), 39), "wait"),
        "someone else's renewal restarts the wait for the expiry": (watched(TAKEN, 99, OLD_VERSION), "wait"),
        "someone else took the run's Lease": (THREE.lease_is(holder="bob"), "fail lease-lost"),
        "someone else took over the same run": (with_record(THREE.lease_is(holder="bob"), RUN_ID), "fail taken-over"),
        "free Lease of another unfinished run is refused": (with_record(FREE, "run-2"), "fail unfinished-run"),
        "free Lease with the run's own record is acquired": (with_record(FREE, RUN_ID), "update default"),
        "takeover does not wait for the expiry": (taking_over(TAKEN), "update default"),
        "no takeover of a Lease that was renewed since": (taking_over(TAKEN, OLD_VERSION), "fail lease-lost"),
        "takeover after the late write of a dead holder": (
            taking_over(TAKEN, OLD_VERSION, dead_holder="bob"),
            "update default",
        ),
        "no takeover from whoever replaced a dead holder": (
            taking_over(TAKEN, OLD_VERSION, dead_holder="carol"),
            "fail lease-lost",
        ),
        "no takeover of a Lease that was released since": (taking_over(FREE, OLD_VERSION), "fail lease-lost"),
        "no takeover of a deleted Lease": (taking_over(MISSING), "fail lease-lost"),
        "version may change once the takeover is made": (taking_over(ONCE_HELD, OLD_VERSION), "update default"),
        "takeover compares the version, not the record": (resuming(taking_over(TAKEN)), "update default"),
        "record changed during a resume": (resuming(FREE), "fail lease-lost"),
        "Lease deleted during a resume": (resuming(MISSING), "fail lease-lost"),
        "resume expects no record and finds none": (resuming(FREE, record=""), "update default"),
        "record unchanged during a resume": (
            resuming(FREE.lease_is(annotations={RUN_ANNOTATION: RUN_ID, STATE_ANNOTATION: "old"})),
            "update default",
        ),
        "record may change once the resumed run has held the Lease": (resuming(ONCE_HELD), "update default"),
        "forbidden read after 40 s of 403s fails the run": (
            forbidden(WRITE_FAILED.read("leases", DENIED), first_ago=40, last_ago=1),
            "fail forbidden",
        ),
        "forbidden read after a forbidden write stops changes": (
            forbidden(THREE.read("leases", DENIED), first_ago=0, last_ago=0),
            "wait",
        ),
        "Lease readable after 40 s of 403s is renewed": (
            forbidden(WRITE_FAILED, first_ago=40, last_ago=1),
            "update default",
        ),
    }
)
def test_run_goes_on_only_while_it_holds_its_leases(case, expected):
    assert observe(lease_renewal.ensure_leases, case.context) == expected


def test_lease_that_is_read_as_the_runs_own_is_renewed_at_the_version_that_was_read():
    ctx = renewed(11).lease_is(resource_version="8").context
    lease_renewal.ensure_leases(ctx)
    assert [write.lease.resource_version for write in list_writes(ctx)] == ["8"]


@for_each(
    {
        "takeover of the same run takes its cordons": row(run_id=RUN_ID, cordoned=()),
        "loss of the Lease to another run leaves the cordons": row(run_id="run-2", cordoned=("node-1",)),
    }
)
def test_cordons_belong_to_the_process_that_took_the_run_over(run_id, cordoned):
    case = with_record(THREE.own_cordon(NodeStep.DRAIN).lease_is(holder="bob"), run_id)
    assert case.apply(lease_renewal.ensure_leases).run.cordoned == cordoned


def announce_eviction(ctx):
    return lease_renewal.announce_intent(ctx, "evict", "uid")


def announced(case):
    case = case.state(intent=Intent(IntentVerb.EVICT, "uid"))
    return case.lease_state(stored_record=encode_record(case.context.state, comparable=True))


@for_each(
    {
        "announcement is valid for 5 s": (announced(renewed(5)).read("leases", STALE), "go"),
        "announcement older than 5 s is repeated": (announced(renewed(5.1)).read("leases", STALE), "update default"),
        "fresh read of the Lease extends that to 10 s": (announced(renewed(10)), "go"),
        "announcement older than 10 s is always repeated": (announced(renewed(10.1)), "update default"),
        "new change is written to the Lease first": (THREE, "update default"),
        "nothing is announced without the Lease": (WRITE_FAILED, "wait"),
        "second Lease needs no announcement": (announced(TWO_LEASES), "go"),
        "first of two Leases takes the announcement": (TWO_LEASES, "update default"),
        "record too large for the Lease fails the run": (THREE.run(note="x" * 300_000), "fail state-too-large"),
    }
)
def test_change_needs_a_recent_announcement(case, expected):
    assert observe(announce_eviction, case.context) == expected


@for_each(
    {
        "progress 0.9 s after a renewal": row(renewed(0.9), saved=False),
        "progress 1 s after a renewal": row(renewed(1), saved=True),
        "no progress since the last renewal": row(announced(renewed(1)), saved=False),
    }
)
def test_progress_is_saved_at_most_once_a_second(case, saved):
    ctx = case.context
    lease_renewal.save_progress(ctx)
    assert bool(list_writes(ctx)) is saved


def is_record_journaled(ctx):
    (event,) = (effect.event for effect in ctx.effects if isinstance(effect, AppendEvent))
    return "state" in event.data


DRAINING = renewed(11).own_cordon(NodeStep.DRAIN).add(make_other_pod("web-1"), make_other_pod("web-2")).track("zk-0")
BATCH = announced(DRAINING.track("web-1").track("web-2").drain_state(batch=frozenset({"uid-web-1", "uid-web-2"})))
MIDWAY = BATCH.track("web-1", PodStep.DELETED).drain_state(evicted=frozenset({"uid-web-1"}))


@for_each(
    {
        "renewal with a new record": row(renewed(11), journaled=True),
        "renewal with the same record": row(announced(renewed(11)), journaled=False),
        "renewal of the second Lease, which has no record": row(SECOND_DUE, journaled=False),
        "before the first eviction of an ordinary pod": row(DRAINING.track("web-1"), journaled=True),
        "between evictions of ordinary pods": row(MIDWAY, journaled=False),
        "after the drain": row(MIDWAY.track("web-2", PodStep.DELETED).at(NodeStep.DRAINED), journaled=True),
        "pause between evictions": row(MIDWAY.run(status=RunStatus.PAUSED), journaled=True),
        "uncordon announced between evictions": row(
            MIDWAY.state(intent=Intent(IntentVerb.UNCORDON, "node-1")), journaled=True
        ),
        "half-drained node that is to be cordoned again": row(MIDWAY.at(NodeStep.ACQUIRE), journaled=True),
        "unknown server is next": row(MIDWAY.track("web-2", unknown_server=ReplacementTracker()), journaled=True),
    }
)
def test_journal_gets_each_new_record_except_between_ordinary_evictions(case, journaled):
    ctx = case.context
    lease_renewal.ensure_leases(ctx)
    assert is_record_journaled(ctx) is journaled


@for_each({"first Lease": row(renewed(11), stored=True), "second Lease": row(SECOND_DUE, stored=False)})
def test_renewal_stores_the_progress_only_in_the_first_lease(case, stored):
    assert lease_renewal.store_progress(case.apply(lease_renewal.ensure_leases)) is stored


def close(ctx):
    """Abort the run, and return its requests until it ends or reads. Each release succeeds."""
    ctx.update(closing=RunStatus.ABORTED, pending_effect=None)
    finish.release_leases(ctx)
    if ctx.run.status.has_ended:
        return set()
    if isinstance(request := ctx.effects[-1], ReadSnapshot):
        return {"read"}
    finish.on_released(ctx, request, Success(request.lease, NOW))
    return {f"release {request.lease.namespace}", *close(ctx)}


WRITING_RECORD = TWO_LEASES.lease_state(pending_record=encode_record(TWO_LEASES.context.state, comparable=True))


def after_write(lease, reply, seconds=0, case=WRITING_RECORD):
    ctx = case.apply(lease_renewal.on_reply, UpdateLease(lease), reply)
    ctx.now += seconds
    return ctx


@for_each({"first Lease": row(lease=LEASE, stored=True), "second Lease": row(lease=SECOND_LEASE, stored=False)})
def test_lease_is_held_after_a_successful_write(lease, stored):
    ctx = after_write(lease, Success(lease, NOW))
    assert close(after_write(lease, Success(lease, NOW))) == {"release default", "release other"}
    assert (observe(lease_renewal.ensure_leases, ctx), list_events(ctx)) == ("go", [])
    assert lease_renewal.store_progress(ctx) is stored


@for_each(
    {
        "reply names another holder": row(reply=Success(replace(LEASE, holder="bob"), NOW)),
        "write conflicts": row(reply=Rejection(409, "Conflict", "modified", NOW)),
        "second Lease gets no reply": row(lease=SECOND_LEASE, reply=NoResponse("timed out", NOW), still_held="default"),
    },
    lease=LEASE,
    still_held="other",
)
def test_lease_is_in_doubt_after_a_failed_write(lease, reply, still_held):
    assert close(after_write(lease, reply)) == {f"release {still_held}", "read"}
    ctx = after_write(lease, reply, seconds=1)
    assert (observe(lease_renewal.ensure_leases, ctx), list_events(ctx)) == (f"update {lease.namespace}", [])
    ctx = after_write(lease, reply, seconds=11)
    lease_renewal.ensure_leases(ctx)
    assert is_record_journaled(ctx), "the record still counts as new"


@for_each(
    {
        "next 403 for the written Lease only warns": row(denied=LEASE, events=["lease-forbidden"]),
        "next 403 for the other Lease fails the run": row(denied=SECOND_LEASE, events=["forbidden"]),
    }
)
def test_successful_write_ends_the_403s_of_its_own_namespace(denied, events):
    both = frozenset({"default", "other"})
    case = TWO_LEASES.lease_state(acquired=both, forbidden=dict.fromkeys(both, (NOW, NOW)))
    ctx = after_write(LEASE, Success(LEASE, NOW), seconds=40, case=case)
    lease_renewal.on_reply(ctx, UpdateLease(denied), FORBIDDEN)
    assert list_events(ctx) == events


@for_each(
    {
        "403 for a Lease that was never held fails the run": (NEW, ["forbidden"]),
        "first 403 for a held Lease only warns": (THREE, ["lease-forbidden"]),
        "403s for 39 s bring no second warning": (forbidden(THREE, first_ago=39, last_ago=1), []),
        "403s for 40 s fail the run": (forbidden(THREE, first_ago=40, last_ago=40), ["forbidden"]),
        "gap of over 40 s between 403s restarts the limit": (forbidden(THREE, first_ago=99, last_ago=41), []),
    }
)
def test_events_after_a_forbidden_write(case, expected):
    assert list_events(after_write(LEASE, FORBIDDEN, case=case)) == expected


IN_DOUBT = NEW.lease_state(unconfirmed=frozenset({"default"}))


@for_each(
    {
        "own Lease is released": (IN_DOUBT, {"release default"}),
        "someone else's Lease is left alone": (IN_DOUBT.lease_is(holder="bob"), set()),
        "missing Lease needs no release": (IN_DOUBT.read("leases", ABSENT), set()),
        "unreadable Lease is read again": (IN_DOUBT.read("leases", FAILED), {"read"}),
        "unread Lease is read first": (IN_DOUBT.read("leases", UNREAD), {"read"}),
    }
)
def test_closing_run_releases_only_a_lease_that_it_reads_as_its_own(case, expected):
    assert close(case.apply(lease_renewal.resolve_unconfirmed_leases)) == expected


def test_progress_is_not_written_to_a_lease_that_holds_no_record():
    ctx = TWO_LEASES.lease_state(renewed_at={"default": NOW, "other": NOW - 1}).context
    lease_renewal.save_progress(ctx)
    assert not list_writes(ctx)


def test_unreadable_lease_does_not_keep_the_next_one_from_being_released():
    case = TWO_LEASES.lease_state(held={}, unconfirmed=frozenset({"default", "other"}))
    for unreadable, other in (("default", "other"), ("other", "default")):
        ctx = case.read("leases", FAILED, unreadable).context
        lease_renewal.resolve_unconfirmed_leases(ctx)
        assert close(ctx) == {f"release {other}", "read"}
