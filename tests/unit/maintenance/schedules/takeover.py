"""What becomes of a run whose process was killed: another operator takes it up from its lease, here or elsewhere."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from tests.unit.maintenance.schedules.operators import Operator
from tests.unit.maintenance.sim.snapshots import Look
from zktui.maintenance.model.run import RUN_ANNOTATION, STATE_ANNOTATION, JournalEvent
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.resume.restore import ResumeInput, build_empty_plan, list_remaining_nodes, restore_state
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.maintenance.snapshot.scope import SnapshotScope
from zktui.maintenance.state.journal import EvictionStatus, find_last_holder, get_eviction_status
from zktui.maintenance.state.lease import LEASE_SECONDS
from zktui.maintenance.state.lease_payload import LeaseRecord, decode_record

if TYPE_CHECKING:
    from tests.unit.maintenance.schedules.runner import Schedule

PROVED_DEAD = 3.0
"""Seconds in which a process is known to be gone on its own machine, by its journal's lock."""


def kill(play: Schedule, dead: Operator) -> None:
    """SIGKILL: what it has sent may arrive, and it hears nothing more. A person finds that, and takes the run up."""
    dead.dead = True
    play.judge.died.append(dead)
    play.note(f"-- {dead.run_id} is killed")
    here, ending = play.rng.random() < 0.5, play.rng.random() < 0.15
    wait = play.rng.uniform(0.5, PROVED_DEAD) if here else LEASE_SECONDS + play.rng.uniform(1, 30)
    play.awaited += 1
    play.at(play.now + wait, lambda: take_up(play, dead, here=here, ending=ending))


def take_up(play: Schedule, dead: Operator, *, here: bool, ending: bool) -> None:
    play.awaited -= 1
    lease = play.world.leases.get(dead.state.primary_namespace)
    kept = lease.annotations.get(STATE_ANNOTATION) if lease is not None else None
    mine = lease is not None and lease.annotations.get(RUN_ANNOTATION) == dead.run_id
    record = decode_record(kept) if kept is not None and mine else None
    if lease is None or record is None or lease.holder not in ("", dead.holder) or record.status.has_ended:
        play.judge.orphaned(dead, record)
        return
    rng = play.rng
    base, skew = (dead.base, dead.skew) if here else (rng.uniform(-1e5, 1e5), rng.uniform(-600, 600))
    ensembles = [e for e in play.ensembles if e.key in record.ensembles]
    heir = Operator(play, record.run_id, dead.plan, ensembles, base=base, skew=skew)
    heir.machine = dead.machine if here else dead.machine + 1
    heir.holder = f"ann@machine-{heir.machine} ({record.run_id}.{record.part + 1})"
    heir.state = restore_state(record, _circumstances(play, record, heir, here=here, ending=ending))
    heir.plan = heir.state.run.plan
    play.operators.append(heir)
    play.judge.taken_up(heir)
    play.note(f"-- {record.run_id} is taken up by {heir.holder}{' to be ended' if ending else ''}")
    heir.start()


def _circumstances(play: Schedule, record: LeaseRecord, heir: Operator, *, here: bool, ending: bool) -> ResumeInput:
    names = tuple(name for name in list_remaining_nodes(record) if name in play.world.nodes)
    facts = looked_at(play, SnapshotScope(play.ensembles, names, for_gates=True, for_drain_filters=True), heir)
    leases = play.world.leases.items()
    ours = {n: held.resource_version for n, held in leases if held.annotations.get(RUN_ANNOTATION) == record.run_id}
    fresh = build_plan(facts, names, record.options, facts.timestamp, heir.state.ensembles)
    return ResumeInput(
        heir.state.ensembles,
        facts,
        build_empty_plan(record.options, facts.timestamp) if ending else fresh,
        heir.holder,
        heir.clock,
        eviction_status=_fate(play, record, heir),
        takeover_versions=ours,
        abandoning=ending,
        same_clock=here,
    )


def looked_at(play: Schedule, scope: SnapshotScope, heir: Operator) -> ClusterSnapshot:
    """What a survey on the heir's machine would have found had it been done in no time."""
    look = Look(play.world, scope, heir.base, heir.wall)
    for questions in look.rounds():
        for question in questions:
            look.answer(question)
    return look.facts


def _fate(play: Schedule, record: LeaseRecord, heir: Operator) -> Callable[[str], EvictionStatus]:
    """From the journals of this machine, where they are those of who wrote the lease last."""
    there = [op for op in play.operators if op.machine == heir.machine and op.run_id == record.run_id]
    written: list[JournalEvent] = [event for op in there for event in op.journal]
    if find_last_holder(written) == record.holder:
        return partial(get_eviction_status, written)
    return lambda uid: EvictionStatus.UNKNOWN
