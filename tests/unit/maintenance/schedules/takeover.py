"""Killing a run's process, and resuming the run from its Lease on the same machine or on another."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from tests.unit.maintenance.schedules.sim_engine import SimEngine
from tests.unit.maintenance.sim.snapshots import read_snapshot
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.resume.restore import ResumeInput, build_empty_plan, list_remaining_nodes, restore_state
from zktui.maintenance.state.journal import EvictionStatus, get_eviction_status, has_holder
from zktui.maintenance.state.lease_record import LeaseRecord, decode_record
from zktui.safety.journal.event import JournalEvent
from zktui.safety.lease.holder import LEASE_SECONDS
from zktui.safety.model.object_names import RUN_ANNOTATION, STATE_ANNOTATION
from zktui.safety.snapshot.scope import SnapshotScope

if TYPE_CHECKING:
    from tests.unit.maintenance.schedules.runner import Schedule

LOCAL_DETECTION_DELAY = 3.0
"""The seconds within which the journal's lock shows, on the same machine, that a process is dead."""


def kill_engine(schedule: Schedule, engine: SimEngine) -> None:
    """Simulate SIGKILL, and schedule the user's resume. Requests that were already sent may still arrive."""
    engine.dead = True
    schedule.checker.killed_engines.append(engine)
    schedule.write_log(f"-- {engine.run_id} is killed")
    same_machine, abandoning = schedule.rng.random() < 0.5, schedule.rng.random() < 0.15
    delay = (
        schedule.rng.uniform(0.5, LOCAL_DETECTION_DELAY)
        if same_machine
        else LEASE_SECONDS + schedule.rng.uniform(1, 30)
    )
    schedule.pending_resumes += 1
    schedule.call_at(
        schedule.now + delay, lambda: resume_run(schedule, engine, same_machine=same_machine, abandoning=abandoning)
    )


def resume_run(schedule: Schedule, killed: SimEngine, *, same_machine: bool, abandoning: bool) -> None:
    schedule.pending_resumes -= 1
    lease = schedule.world.leases.get(killed.state.primary_namespace)
    payload = lease.annotations.get(STATE_ANNOTATION) if lease is not None else None
    owned = lease is not None and lease.annotations.get(RUN_ANNOTATION) == killed.run_id
    record = decode_record(payload) if payload is not None and owned else None
    if lease is None or record is None or lease.holder not in ("", killed.holder) or record.status.has_ended:
        schedule.checker.check_orphaned(killed, record)
        return
    rng = schedule.rng
    clock_offset, skew = (
        (killed.clock_offset, killed.skew) if same_machine else (rng.uniform(-1e5, 1e5), rng.uniform(-600, 600))
    )
    ensembles = [e for e in schedule.ensembles if e.key in record.ensembles]
    successor = SimEngine(schedule, record.run_id, killed.plan, ensembles, clock_offset=clock_offset, skew=skew)
    successor.host = killed.host if same_machine else killed.host + 1
    successor.holder = f"ann@machine-{successor.host} ({record.run_id}.{record.part + 1})"
    successor.state = restore_state(
        record, _build_resume_input(schedule, record, successor, same_machine=same_machine, abandoning=abandoning)
    )
    successor.plan = successor.state.run.plan
    schedule.engines.append(successor)
    schedule.checker.on_resumed(successor)
    schedule.write_log(f"-- {record.run_id} is resumed by {successor.holder}{' to be abandoned' if abandoning else ''}")
    successor.start()


def _build_resume_input(
    schedule: Schedule, record: LeaseRecord, successor: SimEngine, *, same_machine: bool, abandoning: bool
) -> ResumeInput:
    names = tuple(name for name in list_remaining_nodes(record) if name in schedule.world.nodes)
    scope = SnapshotScope(schedule.ensembles, names, for_gates=True, for_drain_filters=True)
    snapshot = read_snapshot(schedule.world, scope, clock_offset=successor.clock_offset, timestamp=successor.timestamp)
    leases = schedule.world.leases.items()
    takeover_versions = {
        n: lease.resource_version for n, lease in leases if lease.annotations.get(RUN_ANNOTATION) == record.run_id
    }
    new_plan = build_plan(snapshot, names, record.options, successor.state.ensembles)
    return ResumeInput(
        successor.state.ensembles,
        snapshot,
        build_empty_plan(record.options) if abandoning else new_plan,
        successor.holder,
        successor.now,
        eviction_status=_get_eviction_lookup(schedule, record, successor),
        takeover_versions=takeover_versions,
        abandoning=abandoning,
        same_clock=same_machine,
    )


def _get_eviction_lookup(
    schedule: Schedule, record: LeaseRecord, successor: SimEngine
) -> Callable[[str], EvictionStatus]:
    """Return a lookup of eviction statuses. It uses local journals only if the last Lease holder wrote them."""
    local_engines = [
        engine for engine in schedule.engines if engine.host == successor.host and engine.run_id == record.run_id
    ]
    events: list[JournalEvent] = [event for engine in local_engines for event in engine.journal]
    if has_holder(events, record.holder):
        return partial(get_eviction_status, events)
    return lambda uid: EvictionStatus.UNKNOWN
