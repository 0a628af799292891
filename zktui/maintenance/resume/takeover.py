"""Taking a run up again: from its lease and its journal to the state in which the engine goes on."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from zktui.core import command_hints
from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.interfaces import Clock, KubeClient, MemberClient, Success, failure_reason
from zktui.core.kube.objects import Lease, StatefulSet
from zktui.core.zookeeper.types import Ensemble, EnsembleKey
from zktui.maintenance.model.errors import CannotBegin, NotFree, WordMissing
from zktui.maintenance.model.run import (
    LEASE_NAME,
    RUN_ANNOTATION,
    Finding,
    Hold,
    Level,
    NodeRun,
    NodeStep,
    Options,
    Plan,
    RunStatus,
    Unfinished,
)
from zktui.maintenance.planner.build_plan import plan
from zktui.maintenance.resume.from_leases import Found, can_be_ended, left_cordoned
from zktui.maintenance.resume.restore import Circumstances, names_left, restore, unplanned
from zktui.maintenance.snapshot.cluster_snapshot import Facts, Reading
from zktui.maintenance.snapshot.collect import survey
from zktui.maintenance.snapshot.scope import Scope
from zktui.maintenance.state.history import evicted_in
from zktui.maintenance.state.journal import Fate, fate_of, journals_of, path_for
from zktui.maintenance.state.lease_payload import Record
from zktui.maintenance.state.run_state import State
from zktui.maintenance.state.stored_ensemble import crews_from_json, crews_in_record, list_namespaces


def may_be_taken(which: Unfinished, found: Found, standing: tuple[bool, float | None, str], typed: str) -> None:
    """Raises NotFree, WordMissing or CannotBegin. `found` is as just read, `which` what the person has seen."""
    free, wait, word = standing
    if found.lease.holder not in (which.holder, ""):
        raise NotFree(
            f"Run {found.run_id} is {found.lease.holder}'s now.", f"Look again: {command_hints.format_zktui('where')}"
        )
    if not free and wait is None:
        raise NotFree(f"Run {found.run_id} is under way: {found.lease.holder} is alive on this machine.", "Go there.")
    if not free:
        text = f"Run {found.run_id} is {found.lease.holder}'s, and whether it is still active is not known yet."
        raise NotFree(text, f"Watch its lease for {wait:.0f} s more.", wait)
    if word and typed != word:
        text = f"Run {found.run_id} was begun by {found.lease.holder}: to take it over, type its id."
        raise WordMissing(
            text, command_hints.format_zktui("resume", "--take-over", word, namespace=found.lease.namespace)
        )


ReviewCheck = Callable[[Facts, Plan, Sequence[Ensemble]], Awaitable[Sequence[Finding]]]
"""A part of the review that is repeated before a run resumes, because no gate covers it."""


class TakeUp:
    """Reads what one run needs to be resumed, and makes its state. Changes nothing: the engine does."""

    def __init__(self, cluster: KubeClient, members: MemberClient, clock: Clock, folder: Path, holder: str) -> None:
        self._cluster = cluster
        self._members = members
        self._clock = clock
        self._folder = folder
        self._holder = holder

    async def to_resume(self, found: Found, hold: Hold | None = None, check: ReviewCheck | None = None) -> State:
        """The state from which the run goes on; `hold` in place of its own. Raises CannotBegin."""
        record = found.record
        if record is None:
            raise CannotBegin(
                found.problem,
                f"End it with {command_hints.format_zktui('abort')}, or by hand: {command_hints.format_zktui('where')}",
            )
        if record.status is RunStatus.DONE:
            raise CannotBegin(f"Run {found.run_id} is done.")
        if hold is not None:
            record = replace(record, options=replace(record.options, hold=hold))
        ensembles = await self._ensembles(record, stubs=False)
        names = names_left(record)
        scope = Scope(ensembles, names, decide=True, everywhere=True, select=True, permissions=True)
        facts = await survey(self._cluster, self._members, self._clock, scope)
        ensembles = tuple(each.with_timing(facts.config(each)) for each in ensembles)
        there = tuple(name for name in names if not facts.node[name].absent)
        fresh = plan(facts, there, record.options, facts.wall, ensembles)
        lacking = [stop for stop in fresh.stops if stop.code == "permission"]
        if lacking:
            raise CannotBegin(f"The run can't continue: {lacking[0].text}.", "Ask for a role that allows it.")
        findings = await check(facts, fresh, ensembles) if check is not None else ()
        if stop := next((finding for finding in findings if finding.level is Level.STOP), None):
            advice = f"Fix that and resume, or end the run ({command_hints.format_zktui('abort')}) and start a new one."
            raise CannotBegin(f"The run can't continue: {stop.text.rstrip('.')}. Nothing was changed.", advice)
        leases = {n: r.value for n, r in facts.leases.items() if r.value is not None}
        return self._state(found, record, Circumstances(ensembles, facts, fresh, "", facts.at), leases)

    async def to_end(self, found: Found) -> State:
        """The state of a run that only gives up its lease and names what it leaves. Raises CannotBegin."""
        if not can_be_ended(found):
            raise CannotBegin(
                found.problem, f"End it with that zktui, or by hand: {command_hints.format_zktui('where')}"
            )
        record = found.record or _conjectured(found, await self._keys_in(found.lease.namespace))
        ensembles = await self._ensembles(record, stubs=True)
        now = self._clock.now()
        nodes = Reading(now, found.nodes, "" if found.nodes is not None else "nodes can't be read")
        leases = await self._leases({part.namespace for e in ensembles for part in e.parts})
        facts = Facts(now, self._clock.timestamp(), nodes=nodes)
        fresh = unplanned(record.options, facts.wall)
        return self._state(found, record, Circumstances(ensembles, facts, fresh, "", now, winding_up=True), leases)

    def _state(self, found: Found, record: Record, given: Circumstances, leases: dict[str, Lease]) -> State:
        part = record.part + 1
        while path_for(self._folder, record.run_id, part).exists():
            part += 1
        mine = {n: lease for n, lease in leases.items() if lease.annotations.get(RUN_ANNOTATION) == record.run_id}
        mine[found.lease.namespace] = found.lease
        whole = replace(
            given,
            holder=f"{self._holder} ({record.run_id}.{part})",
            now=self._clock.now(),
            fate=partial(fate_of, found.events) if found.events else _nobody_knows,
            earlier=evicted_in(found.events),
            takes={n: lease.resource_version for n, lease in mine.items() if lease.resource_version},
            same_clock=bool(found.events),
            source=self._source(found, record, ending=given.winding_up),
        )
        return replace(restore(record, whole), part=part)

    def _source(self, found: Found, record: Record, *, ending: bool) -> str:
        """What the new journal begins with."""
        here = journals_of(self._folder, record.run_id)
        old = f"its journal was {here[-1].name}" if here else "its journal is elsewhere"
        whose = f"{record.who} had it, " if found.lease.holder else f"{record.who} had released it, "
        verb = "taken up to be ended" if ending else "resumed"
        return f"{verb}: run {record.run_id}; {whose}{old}"

    async def _ensembles(self, record: Record, *, stubs: bool) -> tuple[Ensemble, ...]:
        """The very ensembles of the run, as they are now; with `stubs`, those that are gone by name only."""
        keys = record.ensembles
        namespaces = sorted(list_namespaces(keys, record.crews))
        replies = await asyncio.gather(*(self._cluster.list_statefulsets(n) for n in namespaces))
        known: dict[EnsembleKey, Ensemble] = {}
        for namespace, reply in zip(namespaces, replies, strict=True):
            if isinstance(reply, Success):
                known.update((e.key, e) for e in detect_ensembles(reply.value))
            elif not stubs:
                why = failure_reason(reply)
                raise CannotBegin(f"The StatefulSets of {namespace} can't be read: {why}.", "Nothing was changed.")
        known.update(_of_crews(record, known))
        missing = [key for key in keys if key not in known]
        if missing and not stubs:
            there = {each.uid for reply in replies if isinstance(reply, Success) for each in reply.value}
            raise _gone(record, missing[0], there, {key.uid for key in known})
        return tuple(known.get(key) or Ensemble(StatefulSet(*key), "") for key in keys)

    async def _keys_in(self, namespace: str) -> tuple[EnsembleKey, ...]:
        """Every ensemble there is; one without a name where there is none."""
        reply = await self._cluster.list_statefulsets(namespace)
        known = tuple(e.key for e in detect_ensembles(reply.value)) if isinstance(reply, Success) else ()
        return known or (EnsembleKey(namespace, "", ""),)

    async def _leases(self, namespaces: set[str]) -> dict[str, Lease]:
        names = sorted(namespaces)
        replies = await asyncio.gather(*(self._cluster.get_lease(name, LEASE_NAME) for name in names))
        return {n: reply.value for n, reply in zip(names, replies, strict=True) if isinstance(reply, Success)}


def _gone(record: Record, key: EnsembleKey, there: Collection[str], known: Collection[str]) -> CannotBegin:
    """Why this ensemble of the run is none now. `there`: UIDs of all StatefulSets; `known`: of those taken for one."""
    crews = crews_in_record(dict(zip(record.ensembles, record.crews, strict=False)).get(key))
    strange = [name for uid, name in (crews or {key.uid: key.name}).items() if uid in there and uid not in known]
    if not strange:
        text = f"StatefulSet {key.namespace}/{key.name} was deleted or recreated in the meantime."
        return CannotBegin(text, f"There is nothing to resume: {command_hints.format_zktui('abort')} ends the run.")
    look = command_hints.format_zktui("status", "--explain", namespace=key.namespace)
    text = f"StatefulSet {key.namespace}/{strange[0]} exists, and nothing here says that it runs ZooKeeper."
    return CannotBegin(text, f"The run was begun with a config.toml that did: use that one. To see why: {look}")


def _of_crews(record: Record, sets: Mapping[EnsembleKey, Ensemble]) -> dict[EnsembleKey, Ensemble]:
    """Those that are more than one StatefulSet. One whose record can't be used is left out, as if it were gone."""
    by_uid = {key.uid: ensemble for key, ensemble in sets.items()}
    found: dict[EnsembleKey, Ensemble] = {}
    for key, crews in zip(record.ensembles, record.crews, strict=False):
        with contextlib.suppress(ValueError, KeyError, TypeError, AttributeError):
            ensemble = crews_from_json(key, crews, by_uid) if crews else None
            if ensemble is not None:
                found[key] = ensemble
    return found


def _nobody_knows(_: str) -> Fate:
    return Fate.UNKNOWN


def _conjectured(found: Found, ensembles: tuple[EnsembleKey, ...]) -> Record:
    """Of a run whose state is corrupted: what its nodes and its lease still tell."""
    names = left_cordoned(found)
    nodes = tuple(
        NodeRun(node.name, node.uid, NodeStep.STOPPED, cordoned_by_us=True)
        for node in found.nodes or ()
        if node.name in names
    )
    started = found.lease.acquired_at or 0.0
    return Record(found.run_id, found.lease.holder, started, RunStatus.RUNNING, Options(), ensembles, nodes, len(nodes))
