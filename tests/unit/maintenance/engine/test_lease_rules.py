"""When a run acquires, renews and gives up its Lease, as tables."""

import json

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.maintenance.cases import (
    ABSENT,
    DENIED,
    FAILED,
    HOLDER,
    LEASE,
    NOW,
    RUN_ID,
    THREE,
    UNREAD,
    list_events,
    seen,
    summarize,
)
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.maintenance.engine import lease_renewal
from zktui.maintenance.model.run import RUN_ANNOTATION, STATE_ANNOTATION, NodeStep
from zktui.maintenance.state.effects import AppendEvent, CreateLease, UpdateLease
from zktui.maintenance.state.lease_record import encode_record

NEW = THREE.lease_state(held={}, renewed_at={}, acquired=frozenset())
MISSING, FREE, TAKEN = NEW.read("leases", ABSENT), NEW.lease_is(holder=""), NEW.lease_is(holder="bob")
FORGOTTEN = THREE.lease_state(held={}, renewed_at={})
"""The run has held the Lease, and its last write failed."""
FORBIDDEN = Rejection(403, "Forbidden", "no", NOW)


def renewed(seconds_ago, case=THREE):
    return case.lease_state(renewed_at={"default": NOW - seconds_ago})


def with_record(case, run_id):
    record = json.loads(encode_record(THREE.context.state)) | {"run": run_id}
    return case.lease_is(annotations={RUN_ANNOTATION: run_id, STATE_ANNOTATION: json.dumps(record)})


def in_two_namespaces(case):
    """Let the run also hold a Lease in "other", which is not the one with its record."""
    other = replace(case.ensemble, statefulset=replace(case.ensemble.statefulset, namespace="other"))
    leases = {"default": LEASE, "other": replace(LEASE, namespace="other")}
    case = case.state(ensembles=(case.ensemble, other)).lease_state(held=leases, renewed_at=dict.fromkeys(leases, NOW))
    return case.also_read(leases={namespace: seen(lease) for namespace, lease in leases.items()})


def observe(step, case):
    """Return whether the step lets the run go on, and the write that it sends or how it ends the run."""
    ctx = case.context
    result, write = step(ctx), ctx.state.pending_effect
    sent = (
        [] if write is None else [f"{'create' if isinstance(write, CreateLease) else 'update'} {write.lease.namespace}"]
    )
    assert write is None or write.lease.holder == HOLDER
    return " ".join(("go" if result else "wait", *sent, *([summarize(ctx)] if ctx.state.closing else [])))


@for_each(
    {
        "held": (renewed(10), "go"),
        "renewal due": (renewed(10.1), "wait update default"),
        "after a failed write": (renewed(11).unannounced, "wait"),
        "which is over": (renewed(11).lease_state(retry_at=NOW), "wait update default"),
        "held, not read": (THREE.read("leases", UNREAD), "go"),
        "held, unreadable": (THREE.read("leases", FAILED), "go"),
        "held, forbidden once": (THREE.read("leases", DENIED), "go"),
        "reply was lost": (FORGOTTEN, "wait update default"),
        "missing": (MISSING, "wait create default"),
        "missing, retry not due": (MISSING.unannounced, "wait"),
        "missing, retry due": (MISSING.lease_state(retry_at=NOW), "wait create default"),
        "unreadable": (NEW.read("leases", FAILED), "wait"),
        "unread": (NEW.read("leases", UNREAD), "wait"),
        "free": (FREE, "wait update default"),
        "released under the run": (THREE.lease_is(holder=""), "wait update default"),
        "held by another": (TAKEN.lease_state(observations={"default": ("7", NOW - 39)}), "wait"),
        "unchanged for its duration": (
            TAKEN.lease_state(observations={"default": ("7", NOW - 40)}),
            "wait update default",
        ),
        "which is its own": (
            TAKEN.lease_is(duration=60).lease_state(observations={"default": ("7", NOW - 40)}),
            "wait",
        ),
        "or else 40 s": (TAKEN.lease_is(duration=0).lease_state(observations={"default": ("7", NOW - 39)}), "wait"),
        "renewed since": (TAKEN.lease_state(observations={"default": ("6", NOW - 99)}), "wait"),
        "lost": (THREE.lease_is(holder="bob"), "wait fail lease-lost"),
        "to a takeover": (with_record(THREE.lease_is(holder="bob"), RUN_ID), "wait fail taken-over"),
        "unfinished run": (with_record(FREE, "run-2"), "wait fail unfinished-run"),
        "own unfinished run": (with_record(FREE, RUN_ID), "wait update default"),
        "takeover": (TAKEN.lease_state(takeover_versions={"default": "7"}), "wait update default"),
        "of a Lease renewed since": (TAKEN.lease_state(takeover_versions={"default": "6"}), "wait fail lease-lost"),
        "takeover after the late write of a dead holder": (
            TAKEN.lease_state(takeover_versions={"default": "6"}, dead_holder="bob"),
            "wait update default",
        ),
        "no takeover from whoever replaced a dead holder": (
            TAKEN.lease_state(takeover_versions={"default": "6"}, dead_holder="carol"),
            "wait fail lease-lost",
        ),
        "no takeover of a Lease that was released since": (
            FREE.lease_state(takeover_versions={"default": "6"}),
            "wait fail lease-lost",
        ),
        "of a deleted Lease": (MISSING.lease_state(takeover_versions={"default": "7"}), "wait fail lease-lost"),
        "only the first time": (
            FORGOTTEN.lease_is(holder="").lease_state(takeover_versions={"default": "6"}),
            "wait update default",
        ),
        "which outranks the record": (
            TAKEN.lease_state(takeover_versions={"default": "7"}, expected_records={"default": "old"}),
            "wait update default",
        ),
        "record changed during a resume": (
            FREE.lease_state(expected_records={"default": "old"}),
            "wait fail lease-lost",
        ),
        "record deleted during a resume": (
            MISSING.lease_state(expected_records={"default": "old"}),
            "wait fail lease-lost",
        ),
        "record as expected": (FREE.lease_state(expected_records={"default": ""}), "wait update default"),
        "record changed by the run": (
            FORGOTTEN.lease_is(holder="").lease_state(expected_records={"default": "old"}),
            "wait update default",
        ),
        "forbidden for 40 s": (
            FORGOTTEN.read("leases", DENIED).lease_state(forbidden={"default": (NOW - 40, NOW - 1)}),
            "wait fail forbidden",
        ),
        "forbidden, still held": (THREE.read("leases", DENIED).lease_state(forbidden={"default": (NOW, NOW)}), "wait"),
        "readable again": (FORGOTTEN.lease_state(forbidden={"default": (NOW - 40, NOW - 1)}), "wait update default"),
        "second Lease is due": (in_two_namespaces(THREE).lease_state(renewed_at={"default": NOW}), "wait update other"),
        "record unchanged during a resume": (
            FREE.lease_is(annotations={RUN_ANNOTATION: RUN_ID, STATE_ANNOTATION: "old"}).lease_state(
                expected_records={"default": "old"}
            ),
            "wait update default",
        ),
    }
)
def test_ensure_leases(case, expected):
    assert observe(lease_renewal.ensure_leases, case) == expected


def test_lease_that_is_read_as_the_runs_own_is_renewed_at_the_version_that_was_read():
    ctx = renewed(11).lease_is(resource_version="8").context
    lease_renewal.ensure_leases(ctx)
    assert ctx.state.pending_effect.lease.resource_version == "8"


@pytest.mark.parametrize(("run_id", "cordoned"), [(RUN_ID, ()), ("run-2", ("node-1",))])
def test_cordons_belong_to_the_process_that_took_the_run_over(run_id, cordoned):
    case = with_record(THREE.own_cordon(NodeStep.DRAIN).lease_is(holder="bob"), run_id)
    assert case.apply(lease_renewal.ensure_leases).run.cordoned == cordoned


def announced(case):
    case = case.state(intent=("evict", "uid"))
    return case.lease_state(stored_record=encode_record(case.context.state, comparable=True))


@for_each(
    {
        "announced": (announced(renewed(5)), "go"),
        "too long ago": (announced(renewed(5.1)), "wait update default"),
        "not announced": (THREE, "wait update default"),
        "Lease not held": (FORGOTTEN, "wait"),
        "second Lease holds no record": (announced(in_two_namespaces(THREE)), "go"),
        "first Lease does": (in_two_namespaces(THREE), "wait update default"),
        "record too large": (THREE.run(note="x" * 300_000), "wait fail state-too-large"),
    }
)
def test_change_needs_a_recent_announcement(case, expected):
    assert observe(lambda ctx: lease_renewal.announce_intent(ctx, "evict", "uid"), case) == expected


@for_each(
    {
        "at once": (renewed(0.9), False),
        "after a second": (renewed(1), True),
        "unchanged": (announced(renewed(1)), False),
    }
)
def test_progress_is_saved_at_most_once_a_second(case, expected):
    ctx = case.context
    lease_renewal.save_progress(ctx)
    assert (ctx.state.pending_effect is not None) is expected


@for_each(
    {
        "new record": (renewed(11), True),
        "same record": (announced(renewed(11)), False),
        "second Lease": (in_two_namespaces(THREE).lease_state(renewed_at={"default": NOW}), False),
    }
)
def test_journal_gets_each_new_record(case, expected):
    ctx = case.context
    lease_renewal.ensure_leases(ctx)
    assert ["state" in e.event.data for e in ctx.effects if isinstance(e, AppendEvent)] == [expected]
    assert bool(ctx.state.leases.pending_record) is (ctx.state.pending_effect.lease.namespace == "default")


TWO_LEASES = in_two_namespaces(THREE).lease_state(pending_record="new", stored_record="old")


@for_each(
    {
        "renewed": (("default", Success(LEASE, NOW)), ({"default", "other"}, "new")),
        "second Lease renewed": (
            ("other", Success(replace(LEASE, namespace="other"), NOW)),
            ({"default", "other"}, "old"),
        ),
        "holder was rewritten": (("default", Success(replace(LEASE, holder="bob"), NOW)), ({"other"}, "old")),
        "conflict": (("default", Rejection(409, "Conflict", "modified", NOW)), ({"other"}, "old")),
        "lost": (("other", NoResponse("timed out", NOW)), ({"default"}, "old")),
    }
)
def test_lease_is_held_only_after_a_successful_write(case, expected):
    ctx = TWO_LEASES.apply(lease_renewal.on_reply, UpdateLease(replace(LEASE, namespace=case[0])), case[1])
    assert (set(ctx.state.leases.held), ctx.state.leases.stored_record) == expected
    assert set(ctx.state.leases.renewed_at) == expected[0] == {"default", "other"} - ctx.state.leases.unconfirmed
    assert (ctx.state.closing, ctx.state.leases.forbidden) == (None, {})


def test_successful_write_ends_the_403s_of_its_own_namespace():
    case = TWO_LEASES.lease_state(forbidden=dict.fromkeys(("default", "other"), (NOW, NOW)))
    assert set(case.apply(lease_renewal.on_reply, UpdateLease(LEASE), Success(LEASE, NOW)).state.leases.forbidden) == {
        "other"
    }


def forbidden_since(first, last):
    return THREE.lease_state(forbidden={"default": (NOW - first, NOW - last)})


@for_each(
    {
        "never held": (NEW, ["forbidden"]),
        "first": (THREE, ["lease-forbidden"]),
        "for 39 s": (forbidden_since(39, 1), []),
        "for 40 s": (forbidden_since(40, 40), ["forbidden"]),
        "after an outage": (forbidden_since(99, 41), []),
    }
)
def test_forbidden_write(case, expected):
    assert list_events(case.apply(lease_renewal.on_reply, UpdateLease(LEASE), FORBIDDEN)) == expected


IN_DOUBT = NEW.lease_state(unconfirmed=frozenset({"default"}))


@for_each(
    {
        "own": (IN_DOUBT, (True, False)),
        "another's": (IN_DOUBT.lease_is(holder="bob"), (False, False)),
        "missing": (IN_DOUBT.read("leases", ABSENT), (False, False)),
        "unreadable": (IN_DOUBT.read("leases", FAILED), (False, True)),
        "unread": (IN_DOUBT.read("leases", UNREAD), (False, True)),
    }
)
def test_closing_run_releases_only_a_lease_that_it_reads_as_its_own(case, expected):
    state = case.apply(lease_renewal.resolve_unconfirmed_leases).state
    assert (bool(state.leases.held), bool(state.leases.unconfirmed)) == expected


def test_progress_is_not_written_to_a_lease_that_holds_no_record():
    ctx = in_two_namespaces(THREE).lease_state(renewed_at={"default": NOW, "other": NOW - 1}).context
    lease_renewal.save_progress(ctx)
    assert ctx.state.pending_effect is None


def test_unreadable_lease_does_not_keep_the_next_one_from_being_released():
    case = in_two_namespaces(THREE).lease_state(held={}, unconfirmed=frozenset({"default", "other"}))
    for unreadable, other in (("default", "other"), ("other", "default")):
        ctx = case.read("leases", FAILED, unreadable).context
        lease_renewal.resolve_unconfirmed_leases(ctx)
        assert set(ctx.state.leases.held) == {other}
