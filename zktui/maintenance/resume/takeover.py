"""Takeover of a run: from its Lease and journal to the state with which the engine continues."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from functools import partial
from pathlib import Path

from zktui.core.advice import command_hints
from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.interfaces import Clock, KubeClient, MemberClient, Success, failure_reason
from zktui.core.kube.objects import Lease, Node, StatefulSet
from zktui.core.zookeeper.types import Ensemble, EnsembleKey
from zktui.maintenance.model.options import ExecCommand, OptionChanges, Options, Until
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.model.run import NodeRun, NodeStep, UnfinishedRun
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.planner.own_machine import OwnMachine, check_own_machine
from zktui.maintenance.planner.work_checks import CONTROL_PLANE_CODE, LOCAL_VOLUME_CODE, add_work_findings, check_until
from zktui.maintenance.resume.from_leases import LeasedRun, TakeoverStatus, can_be_ended, list_cordoned_nodes
from zktui.maintenance.resume.restore import ResumeInput, build_empty_plan, list_remaining_nodes, restore_state
from zktui.maintenance.resume.restore_work import change_options, is_command_needed
from zktui.maintenance.rules.drain_filters import build_eviction_test
from zktui.maintenance.state.exec_process import has_run_other_command
from zktui.maintenance.state.journal import get_eviction_status, get_journal_path, list_run_journals
from zktui.maintenance.state.lease_record import LeaseRecord
from zktui.maintenance.state.node_annotations import get_cordon_run_id
from zktui.maintenance.state.past_evictions import collect_evictions
from zktui.maintenance.state.run_state import MachineState
from zktui.maintenance.state.stored_ensemble import ensemble_from_json, get_statefulset_names, list_namespaces
from zktui.safety.lease.holder import parse_holder, parse_operation_kind, unfinished_run_reason
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import CommandMissingError, ConfirmationMissingError, RunStartError, RunStillHeldError
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.object_names import LEASE_NAME, RUN_ANNOTATION
from zktui.safety.model.unknown_servers import DATA_LOSS_CODE
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.collect import read_snapshot
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.structs import replace
from zktui.util.text import format_duration, to_sentence

PERMISSION_HINT = "Ask a cluster administrator for the missing permission."


def require_takeover_allowed(
    unfinished: UnfinishedRun, run: LeasedRun, takeover: TakeoverStatus, confirmation: str
) -> None:
    """Raise `RunStillHeldError` or `ConfirmationMissingError` unless the run can be taken over.

    `run` was just read, and `unfinished` is the version that the user saw.
    """
    free, wait, required = takeover
    owner = parse_holder(run.lease.holder).identity
    if run.lease.holder not in (unfinished.holder, ""):
        text = f"Run {run.run_id} was taken over by {owner}. Nothing was changed."
        raise RunStillHeldError(text, f"To see its status: {command_hints.format_zktui('where')}")

    if not free and wait is None:
        raise RunStillHeldError(*describe_active_run(run.run_id, run.lease.holder))
    if not free:
        text = f"Run {run.run_id} is owned by {owner} and may still be active. Nothing was changed."
        raise RunStillHeldError(text, f"Try again in {format_duration(wait or 0)}, when its Lease expires.", wait)

    if required and confirmation != required:
        text = f"Run {run.run_id} is owned by {owner}. Taking it over requires its ID. Nothing was changed."
        raise ConfirmationMissingError(
            text, command_hints.format_zktui("resume", "--take-over", required, namespace=run.lease.namespace)
        )


def describe_active_run(run_id: str, holder: str) -> tuple[str, str]:
    """Return the error message and the hint for a run whose process is alive."""
    owner = parse_holder(holder).identity
    return f"Run {run_id} is active on this machine ({owner}). Nothing was changed.", "Use the terminal that runs it."


def require_command(run_id: str, options: Options) -> None:
    """Raise `CommandMissingError` unless the options hold the text of the --exec command."""
    if options.exec is None or not options.exec.template:
        raise CommandMissingError(
            f"Run {run_id} uses --exec, and its command is not stored on this machine. Nothing was changed.",
            f"Specify the command again: {command_hints.format_zktui('resume', run_id, '--exec', 'COMMAND')}",
        )


def require_fitting_until(options: Options, changes: OptionChanges) -> None:
    """Raise `RunStartError` if a resume changes --exec or --until to something that the review would block."""
    changed = changes.apply(options)
    if (changed.exec, changed.until) == (options.exec, options.until):
        return
    finding = check_until(changed)
    if finding is not None and finding.level is FindingLevel.STOP:
        raise RunStartError(f"{finding.text}. Nothing was changed.", to_sentence(finding.remedy))


def _require_boot_ids(record: LeaseRecord, snapshot: ClusterSnapshot) -> None:
    """Raise `RunStartError` if the reboot of a node that has not been drained yet could not be verified."""
    if record.options.until is not Until.REBOOTED:
        return

    for node in record.nodes:
        observed = snapshot.target_nodes[node.name].value if node.name in snapshot.target_nodes else None
        if node.health is None and observed is not None and not observed.info.boot_id:
            text = f"{node.name} reports no boot ID, so its reboot cannot be verified. Nothing was changed."
            remedy = "without --until rebooted" if record.options.exec is None else "with --until exited"
            raise RunStartError(text, f"Resume {remedy}, or discard the run.")


def _require_safe_replacement(plan: Plan, *, is_added: bool) -> None:
    """Raise `RunStartError` if --until replaced needs an acknowledgment that the run does not have."""
    codes = (CONTROL_PLANE_CODE, LOCAL_VOLUME_CODE, DATA_LOSS_CODE) if is_added else (CONTROL_PLANE_CODE,)
    for finding in plan.unacknowledged:
        code, _, _ = finding.code.partition(":")
        if code in codes:
            advice = f"To accept this, add --acknowledge {finding.code}"
            raise RunStartError(f"{finding.text.rstrip('.')}. Nothing was changed.", advice)


def _require_other_machine(machine: OwnMachine, record: LeaseRecord, snapshot: ClusterSnapshot, plan: Plan) -> None:
    """Raise `RunStartError` if a node's work would end this process. Work that is over, or has rebooted it, cannot."""
    boot_ids = {name: read.value.info.boot_id for name, read in snapshot.target_nodes.items() if read.value}
    over = {node.name for node in record.nodes if _is_work_over(record, node, boot_ids)}
    nodes_with_work = (node for node in plan.nodes if node.name not in over)

    for finding in check_own_machine(machine, snapshot, nodes_with_work, record.options):
        if finding.needs_acknowledgment and finding.code not in record.options.acknowledged:
            advice = (
                f"Resume the run from another node or from outside the cluster, or add --acknowledge {finding.code}."
            )
            raise RunStartError(f"{finding.text}. Nothing was changed.", advice)


def _is_work_over(record: LeaseRecord, node: NodeRun, boot_ids: Mapping[str, str]) -> bool:
    if record.get_step(node).is_releasing:
        return True
    if node.work is None:
        return False
    has_rebooted = boot_ids.get(node.name, node.work.boot_id) != node.work.boot_id
    return node.work.outcome is not None or has_rebooted


def _require_permissions(plan: Plan) -> None:
    for stop in plan.stops:
        if stop.code == "permission":
            raise RunStartError(_describe_blocker(stop), PERMISSION_HINT)


def _require_acknowledged(findings: Sequence[Finding], run_id: str, options: Options) -> None:
    for finding in findings:
        if finding.needs_acknowledgment and finding.code not in options.acknowledged:
            advice = (
                f"Fix the problem and resume, add --acknowledge {finding.code} to accept the risk, "
                f"or discard the run: {_format_abort(run_id)}"
            )
            raise RunStartError(_describe_blocker(finding), advice)


def _require_no_other_run(leases: Mapping[str, Lease], run_id: str) -> None:
    for lease in leases.values():
        if conflict := unfinished_run_reason(lease, run_id):
            raise RunStartError("Another run has the Lease. Nothing was changed.", conflict)


def _collect_takeover_versions(run_id: str, primary: Lease, leases: Mapping[str, Lease]) -> dict[str, str]:
    """Return the resourceVersion of each of the run's Leases, by namespace."""
    versions: dict[str, str] = {}
    for namespace, lease in leases.items():
        if lease.annotations.get(RUN_ANNOTATION) == run_id and parse_operation_kind(lease.holder) is None:
            versions[namespace] = lease.resource_version
    versions[primary.namespace] = primary.resource_version
    return {namespace: version for namespace, version in versions.items() if version}


def _format_abort(run_id: str) -> str:
    return command_hints.format_zktui("abort", run_id)


def _describe_blocker(finding: Finding) -> str:
    return f"Cannot resume the run. {finding.text.rstrip('.')}. Nothing was changed."


def _without_own_cordons(snapshot: ClusterSnapshot, run_id: str) -> ClusterSnapshot:
    """Return the snapshot in which a plan sees the nodes that this run has cordoned as its own to uncordon."""

    def lift(node: Node) -> Node:
        return replace(node, unschedulable=False) if get_cordon_run_id(node) == run_id else node

    targets = {
        name: read if read.value is None else replace(read, value=lift(read.value))
        for name, read in snapshot.target_nodes.items()
    }
    return replace(snapshot, target_nodes=targets)


ReviewCheck = Callable[[ClusterSnapshot, Plan, Sequence[Ensemble]], Awaitable[Sequence[Finding]]]
"""A part of the review that is repeated before a run resumes, because no gate covers it."""


class RunLoader:
    """Reads the data needed to resume a run and builds its state. It changes nothing in the cluster."""

    def __init__(
        self, cluster: KubeClient, members: MemberClient, clock: Clock, folder: Path, holder: str, machine: OwnMachine
    ) -> None:
        self._cluster = cluster
        self._members = members
        self._clock = clock
        self._folder = folder
        self._holder = holder
        self._machine = machine

    async def load_for_resume(
        self, run: LeasedRun, changes: OptionChanges, check: ReviewCheck | None = None
    ) -> MachineState:
        """Return the state from which the run continues, or raise `RunStartError`."""
        record = run.record
        if record is None:
            raise RunStartError(run.error, f"To discard the run: {_format_abort(run.run_id)}")
        if record.status is RunStatus.DONE:
            raise RunStartError(f"Run {run.run_id} is already complete.")

        adds_replacement = changes.until is Until.REPLACED and record.options.until is not Until.REPLACED
        stored_command = record.options.exec
        options = record.options
        if adds_replacement:  # Who has accepted a control-plane node's reboot has not accepted its deletion.
            options = replace(options, acknowledged=options.acknowledged - {CONTROL_PLANE_CODE})
        require_fitting_until(options, changes)
        record = change_options(record, changes.apply(options))
        if is_command_needed(record, run.events):
            require_command(run.run_id, record.options)

        inputs = await self._plan_remaining_nodes(record)
        snapshot = inputs.snapshot
        _require_permissions(inputs.plan)
        _require_boot_ids(record, snapshot)
        _require_other_machine(self._machine, record, snapshot, inputs.plan)
        if record.options.until is Until.REPLACED:
            reviewed = add_work_findings(inputs.plan, snapshot, inputs.ensembles, can_exec=True)
            _require_safe_replacement(reviewed, is_added=adds_replacement)
        findings = await check(snapshot, inputs.plan, inputs.ensembles) if check is not None else ()
        _require_acknowledged(findings, run.run_id, record.options)

        leases = {namespace: read.value for namespace, read in snapshot.leases.items() if read.value is not None}
        state = self._build_state(run, record, inputs, leases)
        nodes = tuple(self._mark_new_command(record, node, stored_command) for node in state.run.nodes)
        state = state.with_nodes(nodes)
        warnings = tuple(finding for finding in findings if not finding.needs_acknowledgment)
        return replace(state, start=replace(state.start, warnings=warnings))

    async def _plan_remaining_nodes(self, record: LeaseRecord) -> ResumeInput:
        """Read the cluster, and plan the nodes that remain and still exist. `_build_state` completes the result."""
        ensembles = await self._read_ensembles(record, allow_missing=False)
        names = list_remaining_nodes(record)
        scope = SnapshotScope(
            ensembles,
            names,
            for_gates=True,
            exhaustive=True,
            for_drain_filters=True,
            permissions_for=build_eviction_test(record.options),
        )
        snapshot = await read_snapshot(self._cluster, self._members, self._clock, scope)

        ensembles = tuple(ensemble.with_timing(snapshot.get_config(ensemble)) for ensemble in ensembles)
        existing = tuple(name for name in names if not snapshot.target_nodes[name].absent)
        new_plan = build_plan(_without_own_cordons(snapshot, record.run_id), existing, record.options, ensembles)
        return ResumeInput(ensembles, snapshot, new_plan, holder="", now=snapshot.at)

    def _mark_new_command(self, record: LeaseRecord, node: NodeRun, stored: ExecCommand | None) -> NodeRun:
        """Mark the node's work if this machine knows that its latest attempt ran another command."""
        work = node.active_work
        command = record.options.exec
        if work is None or command is None or stored is None or not stored.template:
            return node

        # An earlier resume may have stored the new command, and ended before it could run it.
        was_replaced = has_run_other_command(self._folder, record.run_id, node.name, work.attempts, command)
        return replace(node, work=replace(work, has_new_command=command != stored or was_replaced))

    async def load_for_abandon(self, run: LeasedRun) -> MachineState:
        """Return the state of a run that only releases its Lease and reports its leftovers.

        Raise `RunStartError` if a newer zktui wrote the run's record.
        """
        if not can_be_ended(run):
            advice = f"Use the newer zktui, or the kubectl commands shown by: {command_hints.format_zktui('where')}"
            raise RunStartError(run.error, advice)

        record = run.record or _reconstruct_record(run, await self._list_ensemble_keys(run.lease.namespace))
        ensembles = await self._read_ensembles(record, allow_missing=True)
        now = self._clock.now()
        nodes = Observation(now, run.nodes)
        leases = await self._read_leases({part.namespace for ensemble in ensembles for part in ensemble.parts})

        snapshot = ClusterSnapshot(now, self._clock.timestamp(), nodes=nodes)
        new_plan = build_empty_plan(record.options)
        inputs = ResumeInput(ensembles, snapshot, new_plan, holder="", now=now, abandoning=True)
        return self._build_state(run, record, inputs, leases)

    def _build_state(
        self, run: LeasedRun, record: LeaseRecord, inputs: ResumeInput, leases: dict[str, Lease]
    ) -> MachineState:
        part = record.part + 1
        while get_journal_path(self._folder, record.run_id, part).exists():
            part += 1
        _require_no_other_run(leases, record.run_id)

        completed = replace(
            inputs,
            holder=f"{self._holder} ({record.run_id}.{part})",
            now=self._clock.now(),
            eviction_status=partial(get_eviction_status, run.events) if run.events else inputs.eviction_status,
            past_evictions=collect_evictions(run.events),
            takeover_versions=_collect_takeover_versions(record.run_id, run.lease, leases),
            dead_holder=run.lease.holder if run.process_dead else "",
            expected_records=run.lease_records,
            same_clock=bool(run.events),
            events=run.events,
            message=self._describe_takeover(record, abandoning=inputs.abandoning),
        )
        return restore_state(replace(record, part=part - 1), completed)

    def _describe_takeover(self, record: LeaseRecord, *, abandoning: bool) -> str:
        """Return the first message of the new journal."""
        local_journals = list_run_journals(self._folder, record.run_id)
        journal = local_journals[-1].name if local_journals else "not on this machine"
        action = "Discarding" if abandoning else "Resumed"
        owner = parse_holder(record.holder).identity or "unknown"
        return f"{action} run {record.run_id} (previous owner: {owner}; previous journal: {journal})"

    async def _read_ensembles(self, record: LeaseRecord, *, allow_missing: bool) -> tuple[Ensemble, ...]:
        """Read the run's ensembles, matched by UID. With `allow_missing`, a deleted one becomes a placeholder."""
        keys = record.ensembles
        namespaces = sorted(list_namespaces(keys, record.owner_groups))
        replies = await asyncio.gather(*(self._cluster.list_statefulsets(n) for n in namespaces))

        known: dict[EnsembleKey, Ensemble] = {}
        existing_uids: set[str] = set()
        for namespace, reply in zip(namespaces, replies, strict=True):
            if isinstance(reply, Success):
                known.update((ensemble.key, ensemble) for ensemble in detect_ensembles(reply.value))
                existing_uids.update(statefulset.uid for statefulset in reply.value)
            elif not allow_missing:
                reason = failure_reason(reply)
                raise RunStartError(f"Cannot list StatefulSets in {namespace}: {reason}.", "Nothing was changed.")

        recognized_uids = {key.uid for key in known}
        known = _restore_grouped_ensembles(record, known)
        missing = [key for key in keys if key not in known]
        if missing and not allow_missing:
            raise _build_missing_ensemble_error(record, missing[0], existing_uids, recognized_uids)
        return tuple(known.get(key) or Ensemble(StatefulSet(*key), container="") for key in keys)

    async def _list_ensemble_keys(self, namespace: str) -> tuple[EnsembleKey, ...]:
        """Return the keys of the namespace's ensembles, or one nameless key if it has none."""
        reply = await self._cluster.list_statefulsets(namespace)
        keys = tuple(e.key for e in detect_ensembles(reply.value)) if isinstance(reply, Success) else ()
        return keys or (EnsembleKey(namespace, name="", uid=""),)

    async def _read_leases(self, namespaces: set[str]) -> dict[str, Lease]:
        names = sorted(namespaces)
        replies = await asyncio.gather(*(self._cluster.get_lease(name, LEASE_NAME) for name in names))
        return {n: reply.value for n, reply in zip(names, replies, strict=True) if isinstance(reply, Success)}


def _build_missing_ensemble_error(
    record: LeaseRecord, key: EnsembleKey, existing_uids: Collection[str], ensemble_uids: Collection[str]
) -> RunStartError:
    """Return the error that explains why one of the run's ensembles was not found.

    `existing_uids` covers all StatefulSets, and `ensemble_uids` those that were recognized as ZooKeeper.
    """
    groups_by_key = dict(zip(record.ensembles, record.owner_groups, strict=False))
    names = get_statefulset_names(groups_by_key.get(key)) or {key.uid: key.name}
    unrecognized = [name for uid, name in names.items() if uid in existing_uids and uid not in ensemble_uids]
    if not unrecognized:
        text = f"StatefulSet {key.namespace}/{key.name} was deleted or recreated. The run cannot be resumed."
        return RunStartError(text, f"To discard the run: {_format_abort(record.run_id)}")

    command = command_hints.format_zktui("status", "--explain", namespace=key.namespace)
    text = f"StatefulSet {key.namespace}/{unrecognized[0]} is not recognized as ZooKeeper. Nothing was changed."
    return RunStartError(text, f"Use the config.toml that the run was started with. For details: {command}")


def _restore_grouped_ensembles(
    record: LeaseRecord, statefulset_ensembles: Mapping[EnsembleKey, Ensemble]
) -> dict[EnsembleKey, Ensemble]:
    """Add the ensembles that are not a single StatefulSet. One with an unusable record counts as deleted."""
    by_uid = {key.uid: ensemble for key, ensemble in statefulset_ensembles.items()}
    ensembles = dict(statefulset_ensembles)
    for key, groups in zip(record.ensembles, record.owner_groups, strict=False):
        if not groups:
            continue
        ensembles.pop(key, None)  # its first StatefulSet can have the same key, and must not stand in for all
        with contextlib.suppress(ValueError, KeyError, TypeError, AttributeError):
            if (ensemble := ensemble_from_json(key, groups, by_uid)) is not None:
                ensembles[key] = ensemble
    return ensembles


def _reconstruct_record(run: LeasedRun, ensembles: tuple[EnsembleKey, ...]) -> LeaseRecord:
    """Build a minimal record from the nodes and the Lease of a run whose state is corrupted."""
    names = list_cordoned_nodes(run)
    nodes = tuple(
        NodeRun(node.name, node.uid, NodeStep.STOPPED, cordoned_by_us=True)
        for node in run.nodes or ()
        if node.name in names
    )
    return LeaseRecord(
        run_id=run.run_id,
        holder=run.lease.holder,
        started=run.lease.acquired_at or 0.0,
        status=RunStatus.RUNNING,
        options=Options(),
        ensembles=ensembles,
        nodes=nodes,
        current=len(nodes),
    )
