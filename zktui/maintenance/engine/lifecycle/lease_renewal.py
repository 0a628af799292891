"""A run's Leases, one in each namespace whose members it moves, held by the rules of `safety.lease`.

Each Lease is renewed, conditional on its resourceVersion, before every change, so that a run that has lost it cannot
continue. The same request writes the run's state, so that the Lease announces each change before it is made. The
evictions of a node's ordinary pods count as one change.
"""

import json
from collections.abc import Mapping

from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.kube.objects import Lease
from zktui.maintenance.engine.lifecycle.finish import fail_run
from zktui.maintenance.engine.lifecycle.outcome import TAKEN_OVER_CODE
from zktui.maintenance.state.effects import CreateLease, UpdateLease
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.maintenance.state.lease_record import build_lease_annotations, encode_record, find_record_size_error
from zktui.maintenance.state.run_history import archive_previous_run
from zktui.maintenance.state.run_state import ForbiddenPeriod, StepContext
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.holder import (
    LEASE_SECONDS,
    MAX_RENEWAL_AGE,
    RENEW_INTERVAL,
    describe_holder,
    is_lease_expired,
    observe_lease,
    unfinished_run_reason,
)
from zktui.safety.model.object_names import LEASE_NAME, RUN_ANNOTATION, STATE_ANNOTATION
from zktui.util.structs import replace
from zktui.util.text import format_duration, summarize_names

RETRY_DELAY = 1.0
"""Seconds before the next attempt after a rejection or a lost reply."""
FORBIDDEN_TIMEOUT = 40.0
"""Seconds for which a renewal is retried after a 403. A starting API server answers 403 until it has loaded RBAC."""
MIN_PROGRESS_INTERVAL = 1.0
"""The minimum seconds between a renewal and another one that only records progress."""


def ensure_leases(ctx: StepContext) -> bool:
    """Acquire, adopt or renew each Lease as needed. Return True if the run holds them all and sent nothing.

    The snapshot's Leases are used however long the members took to reply. Every write carries the resourceVersion that
    was read, so it is rejected if the Lease has changed since.
    """
    for namespace in ctx.state.namespaces:
        observation = ctx.snapshot.leases.get(namespace)
        current = observation.value if observation is not None else None
        if observation is not None and observation.denied and namespace in ctx.state.leases.forbidden:
            _on_forbidden(ctx, namespace, observation.reason)
            return False

        if current is not None and current.holder == ctx.state.holder:
            _adopt(ctx, current)
        elif current is not None and namespace in ctx.state.leases.acquired and current.holder:
            _on_lease_lost(ctx, current)
            return False
        elif namespace not in ctx.state.leases.held or current is not None:
            was_read = observation is not None and (observation.value is not None or observation.absent)
            if was_read and ctx.now >= ctx.state.leases.retry_at:
                _acquire(ctx, namespace, current)
            return False
    return _renew_if_due(ctx, max_age=RENEW_INTERVAL)


def _on_lease_lost(ctx: StepContext, lease: Lease) -> None:
    """Fail the run. If another process took over this same run, it owns the cordons, so suggest no undo."""
    holder = lease.holder or "another process, which has since released it"
    reason = f"Lost Lease {lease.namespace}/{lease.name} to {holder}"
    if lease.annotations.get(RUN_ANNOTATION) != ctx.run.id:
        fail_run(ctx, "lease-lost", reason)
        return

    names = ctx.run.cordoned
    for name in names:
        ctx.update_named_node(name, cordoned_by_us=False)
    cordons = f". Cordoned by the run: {summarize_names(names)}" if names else ""
    fail_run(ctx, TAKEN_OVER_CODE, f"{reason}. The run continues there; nothing needs to be undone{cordons}")


def save_progress(ctx: StepContext) -> None:
    """Write the progress since the last renewal to the Lease. Use this when no change follows that would write it."""
    _renew_if_due(ctx, max_age=RENEW_INTERVAL, max_progress_delay=MIN_PROGRESS_INTERVAL)


def store_progress(ctx: StepContext) -> bool:
    """Return whether the Lease holds the run's current progress. If not, start that write without delay."""
    return _renew_if_due(ctx, max_age=RENEW_INTERVAL, max_progress_delay=0.0)


def announce_intent(ctx: StepContext, verb: IntentVerb, target: str) -> bool:
    """Return whether the Lease is held and announces this change, so that it can be sent. If not, start that write."""
    ctx.update(intent=Intent(verb, target))
    return _announce(ctx)


def announce_batch(ctx: StepContext, uids: frozenset[str]) -> bool:
    """Return whether the Lease is held and announces the eviction of these ordinary pods. If not, start that write."""
    ctx.update_drain(batch=ctx.state.drain.batch | uids)
    return _announce(ctx)


def _announce(ctx: StepContext) -> bool:
    """Write the record if it has changed, or if the last renewal is too old. Return True if neither is the case.

    A fresh read that shows this run as the holder stands in for a recent renewal. A retry thus writes nothing, and slow
    reads cannot outdate each renewal in turn.
    """
    is_confirmed = all(_was_read_as_held(ctx, namespace) for namespace in ctx.state.namespaces)
    return _renew_if_due(ctx, max_age=RENEW_INTERVAL if is_confirmed else MAX_RENEWAL_AGE, max_progress_delay=0.0)


def _was_read_as_held(ctx: StepContext, namespace: str) -> bool:
    read = ctx.snapshot.leases.get(namespace)
    if read is None or read.value is None:
        return False
    return read.is_fresh(ctx.now) and read.value.holder == ctx.state.holder


def _renew_if_due(ctx: StepContext, max_age: float, max_progress_delay: float = float("inf")) -> bool:
    """Renew the first Lease that is due, and return True if none is.

    A Lease is due after `max_age` seconds, or after `max_progress_delay` seconds if its record is out of date.
    """
    state = ctx.state
    for namespace in state.namespaces:
        if not _is_renewal_due(ctx, namespace, max_age, max_progress_delay):
            continue
        lease = state.leases.held.get(namespace)
        if lease is None or ctx.now < state.leases.retry_at:
            return False
        renewed = replace(lease, renewed_at=ctx.timestamp)
        _write_lease(ctx, renewed, JournalKind.RENEW, f"Renewing the Lease in {namespace}")
        return False
    return True


def _is_renewal_due(ctx: StepContext, namespace: str, max_age: float, max_progress_delay: float) -> bool:
    state = ctx.state
    age = ctx.now - state.leases.renewed_at.get(namespace, float("-inf"))
    if age > max_age:
        return True
    takes_progress = namespace == state.primary_namespace and age >= max_progress_delay
    return takes_progress and encode_record(state, comparable=True) != state.leases.stored_record


def _write_lease(ctx: StepContext, lease: Lease, kind: JournalKind, text: str) -> None:
    """Create or update a Lease, with the annotations that hold the run's state."""
    lease = replace(lease, annotations=build_lease_annotations(ctx.state, lease))
    payload = lease.annotations.get(STATE_ANNOTATION, "")
    if size_error := find_record_size_error(payload, len(ctx.run.nodes)):
        fail_run(ctx, "state-too-large", f"Cannot save the run's state: {size_error}")
        return

    comparable = encode_record(ctx.state, comparable=True)
    if payload:
        ctx.update_leases(pending_record=comparable)

    # The journal gets the state too, because a Lease can be deleted.
    is_news = payload and comparable != ctx.state.leases.stored_record
    data = {"state": json.loads(payload)} if is_news else None
    change = UpdateLease(lease) if lease.uid else CreateLease(lease)
    ctx.send(change, kind, text, data=data, routine=True)


def resolve_unconfirmed_leases(ctx: StepContext) -> None:
    """Adopt the unconfirmed Leases that the snapshot shows as this run's, so that the closing run releases them."""
    for namespace in ctx.state.leases.unconfirmed:
        observation = ctx.snapshot.leases.get(namespace)
        if observation is None or observation.has_failed:
            continue
        ctx.update_leases(unconfirmed=ctx.state.leases.unconfirmed - {namespace})
        if observation.value is not None and observation.value.holder == ctx.state.holder:
            _adopt(ctx, observation.value)


def _adopt(ctx: StepContext, lease: Lease) -> None:
    """Store a Lease that was read as this run's, even if the reply to the write was lost."""
    namespace = lease.namespace
    leases = ctx.state.leases
    if leases.held.get(namespace) != lease:
        ctx.update_leases(held={**leases.held, namespace: lease}, acquired=leases.acquired | {namespace})


def _acquire(ctx: StepContext, namespace: str, current: Lease | None) -> None:
    """Request the Lease if the run may have it. Otherwise wait for its holder, or fail the run."""
    leases = ctx.state.leases
    lease_name = f"{namespace}/{LEASE_NAME}"
    is_takeover = namespace in leases.takeover_versions and namespace not in leases.acquired

    if is_takeover:
        if current is None:
            fail_run(ctx, "lease-lost", f"Lease {lease_name} was deleted before the run could be taken over")
            return
        is_dead = current.holder != "" and current.holder == leases.dead_holder
        if current.resource_version != leases.takeover_versions[namespace] and not is_dead:
            _on_lease_lost(ctx, current)
            return
    elif _has_unexpected_record(ctx, namespace, current):
        fail_run(ctx, "lease-lost", f"Another run used Lease {lease_name} while this one was being resumed")
        return

    if current is None:
        _write_lease(ctx, _build_lease(ctx, namespace), JournalKind.ACQUIRE, f"Acquiring Lease {lease_name}")
        return
    if current.holder and not is_takeover and not _has_expired(ctx, current):
        ctx.set_message(f"Waiting for another operation to finish: {describe_holder(current, ctx.state.holder)}")
        return
    if conflict := unfinished_run_reason(current, ctx.run.id):
        fail_run(ctx, "unfinished-run", conflict)
        return

    updated = replace(
        _build_lease(ctx, namespace),
        uid=current.uid,
        resource_version=current.resource_version,
        transitions=current.transitions + 1,
        annotations=archive_previous_run(current, ctx.run.id),
    )
    previous_holder = f" (previously held by {current.holder})" if current.holder else ""
    _write_lease(ctx, updated, JournalKind.ACQUIRE, f"Acquiring Lease {lease_name}{previous_holder}")


def _build_lease(ctx: StepContext, namespace: str) -> Lease:
    return Lease(
        namespace,
        LEASE_NAME,
        holder=ctx.state.holder,
        duration=LEASE_SECONDS,
        acquired_at=ctx.timestamp,
        renewed_at=ctx.timestamp,
    )


def _has_unexpected_record(ctx: StepContext, namespace: str, lease: Lease | None) -> bool:
    """Return whether another run may have finished nodes since the resume decided which ones remain."""
    record = lease.annotations.get(STATE_ANNOTATION, "") if lease is not None else ""
    return (
        namespace not in ctx.state.leases.acquired
        and ctx.state.leases.expected_records.get(namespace, record) != record
    )


def _has_expired(ctx: StepContext, lease: Lease) -> bool:
    observation = observe_lease(ctx.state.leases.observations.get(lease.namespace), lease, ctx.now)
    ctx.update_leases(observations={**ctx.state.leases.observations, lease.namespace: observation})
    _, unchanged_since = observation
    return is_lease_expired(lease, unchanged_since, ctx.now)


def on_reply(ctx: StepContext, change: CreateLease | UpdateLease, reply: Reply[Lease]) -> None:
    """Apply the reply to a Lease write. After a failure, forget the Lease until the next snapshot shows its holder."""
    namespace = change.lease.namespace
    if isinstance(reply, Success) and reply.value.holder == ctx.state.holder:
        _record_renewal(ctx, namespace, reply)
        return

    _forget_lease(ctx, namespace)
    if isinstance(reply, Rejection) and reply.is_forbidden:
        verb = "create" if isinstance(change, CreateLease) else "update"
        reason = f"No permission to {verb} leases.coordination.k8s.io in {namespace}: {reply.message}"
        _on_forbidden(ctx, namespace, reason)


def _record_renewal(ctx: StepContext, namespace: str, reply: Success[Lease]) -> None:
    leases = ctx.state.leases
    ctx.update_leases(
        held={**_omit(leases.held, namespace), namespace: reply.value},
        renewed_at={**leases.renewed_at, namespace: reply.at},
        acquired=leases.acquired | {namespace},
        unconfirmed=leases.unconfirmed - {namespace},
        forbidden=_omit(leases.forbidden, namespace),
    )
    if namespace == ctx.state.primary_namespace:
        ctx.update_leases(stored_record=leases.pending_record)


def _forget_lease(ctx: StepContext, namespace: str) -> None:
    leases = ctx.state.leases
    ctx.update_leases(
        held=_omit(leases.held, namespace),
        renewed_at=_omit(leases.renewed_at, namespace),
        retry_at=ctx.now + RETRY_DELAY,
        unconfirmed=leases.unconfirmed | {namespace},
    )


def _omit[T](by_namespace: Mapping[str, T], namespace: str) -> dict[str, T]:
    return {other: value for other, value in by_namespace.items() if other != namespace}


def _on_forbidden(ctx: StepContext, namespace: str, reason: str) -> None:
    """Fail the run if it never held this Lease, or if the 403s have gone on for `FORBIDDEN_TIMEOUT`."""
    first, last = ctx.state.leases.forbidden.get(namespace, (ctx.now, ctx.now))
    if ctx.now - last > FORBIDDEN_TIMEOUT:
        first = ctx.now  # the API server was down in between, and is starting again
    if namespace not in ctx.state.leases.acquired or ctx.now - first >= FORBIDDEN_TIMEOUT:
        fail_run(ctx, "forbidden", reason)
        return

    if namespace not in ctx.state.leases.forbidden:
        retry = f"Retrying for {format_duration(FORBIDDEN_TIMEOUT)}, and making no changes meanwhile"
        ctx.note("lease-forbidden", f"{reason}. {retry}")
    ctx.update_leases(forbidden={**ctx.state.leases.forbidden, namespace: ForbiddenPeriod(first, ctx.now)})
