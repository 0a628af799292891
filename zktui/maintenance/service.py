"""The service that reviews plans and starts runs. It is the only entry point that front ends need."""

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, closing
from functools import partial
from pathlib import Path

from zktui.core.advice import command_hints
from zktui.core.cache.view import ClusterView
from zktui.core.interfaces import (
    ClientProbe,
    Clock,
    DynamicClient,
    EventRecorder,
    KubeClient,
    LogSource,
    MemberClient,
    PodExecutor,
)
from zktui.core.kube.objects import Node, Pod
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, Reports, ServerMode
from zktui.maintenance.engine.nodes.manual_cordon import set_cordon
from zktui.maintenance.engine.records.run_sessions import RunSessions
from zktui.maintenance.engine.requests.remediate import run_remediation
from zktui.maintenance.engine.runner import Engine, StoreWatch
from zktui.maintenance.engine.state_machine import create_state
from zktui.maintenance.model.options import OptionChanges, Options
from zktui.maintenance.model.plan import NodePlan, Plan
from zktui.maintenance.model.read_errors import ReadFailure
from zktui.maintenance.model.run import Run, UnfinishedRun
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.planner.node_selection import select_nodes
from zktui.maintenance.planner.own_machine import OwnMachine, check_own_machine
from zktui.maintenance.planner.work_checks import (
    EXEC_UNAVAILABLE_REASON,
    add_work_findings,
    build_review_scope,
    check_default_cluster,
    check_until,
)
from zktui.maintenance.report.archive import record_uncordon, salvage_events
from zktui.maintenance.resume.from_journals import list_last_records
from zktui.maintenance.resume.from_leases import LeasedRun, LeaseObserver, needs_attention, to_unfinished_run
from zktui.maintenance.resume.stopped_runs import can_be_continued, check_repeated_nodes
from zktui.maintenance.resume.takeover import RunLoader, require_takeover_allowed
from zktui.maintenance.rules.drain_filters import build_eviction_test
from zktui.maintenance.state.debug_log import log_plan
from zktui.maintenance.state.exec_files import remove_resume_files, save_command
from zktui.maintenance.state.exec_process import ExecLauncher
from zktui.maintenance.state.journal import get_journal_path, list_run_journals
from zktui.maintenance.state.lease_record import find_plan_size_error
from zktui.maintenance.state.out_of_service import check_out_of_service
from zktui.maintenance.state.run_state import MachineState
from zktui.readers.failures.lookups import LookupReader
from zktui.readers.load.client_count import recount_clients
from zktui.safety.gates.changed_files import check_changed_files
from zktui.safety.gates.restart_checks import check_restart_facts
from zktui.safety.journal.event import JournalEvent
from zktui.safety.journal.file import JOURNAL_ERROR_HINT, FileJournal, JournalError
from zktui.safety.lease.holder import generate_run_id, unfinished_run_reason
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import (
    READ_ONLY_REASON,
    PlanBlockedError,
    ReadOnlyError,
    RunInProgressError,
    RunStartError,
    UnacknowledgedFindingError,
)
from zktui.safety.model.finding import Action, Finding, FindingLevel
from zktui.safety.model.object_names import RUN_ANNOTATION
from zktui.safety.model.ways import Restart
from zktui.safety.review.health import should_read_again
from zktui.safety.snapshot.affected_ensembles import find_ensembles
from zktui.safety.snapshot.capacity import NODE_BATCH_SIZE
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, gather_by_key
from zktui.safety.snapshot.collect import read_snapshot
from zktui.safety.snapshot.liveness import guard_hold
from zktui.safety.snapshot.restart_facts import (
    InspectionClients,
    RestartFacts,
    read_container_facts,
    read_restart_facts,
)
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.structs import replace

__all__ = ["MaintenanceService", "NodePlan", "Options", "Plan"]

MAX_INLINE_PLAN_PODS = 300
"""The most pods for which a plan is built on the event loop."""


class MaintenanceService:
    """Reviews plans and starts runs, one at a time."""

    def __init__(
        self,
        cluster: KubeClient,
        members: MemberClient,
        clock: Clock,
        store_view: Callable[[], ClusterView],
        *,
        state_folder: Path,
        holder: str,
        read_only: bool,
        read_only_reason: str = READ_ONLY_REASON,
        probe_factory: Callable[[bool], ClientProbe] | None = None,
        event_recorder: EventRecorder | None = None,
        store_changes: Callable[[], AbstractAsyncContextManager[asyncio.Event]] | None = None,
        executor: PodExecutor | None = None,
        logs: LogSource | None = None,
        objects: DynamicClient | None = None,
        launcher: ExecLauncher | None = None,
        find_default_server: Callable[[], str] | None = None,
        machine: OwnMachine | None = None,
    ) -> None:
        """Create the service for one cluster.

        `holder` is the identity for the Lease (user@host), and journals go to `state_folder`/runs. `probe_factory`
        creates a run's probe, which also writes if it is passed True. `event_recorder` writes Events. `store_changes`
        provides an event that is set after each change of the view, and wakes a waiting run. The review reads quorum
        certificates through `executor`. A run searches `logs` and the Events of `objects` for the reason why a member
        does not rejoin. Without a `launcher`, --exec is unavailable. `find_default_server` reads which API server a
        plain kubectl would reach.
        """
        self._cluster = cluster
        self._members = members
        self._clock = clock
        self._view = store_view
        self._folder = state_folder
        self.holder = holder
        self._probe_factory = probe_factory
        self._event_recorder = event_recorder
        self._inspection = InspectionClients(cluster, members, clock, executor, logs, objects, read_only=read_only)
        self._logs = logs
        self._objects = objects
        self._launcher = launcher
        self._find_default_server = find_default_server
        self._machine = machine or OwnMachine()
        self._store_watch = StoreWatch(store_changes, store_view) if store_changes is not None else None
        self._reviewed: dict[EnsembleKey, Ensemble] = {}
        self._lease_observer = LeaseObserver(cluster, clock, state_folder, holder)
        self._loader = RunLoader(cluster, members, clock, state_folder, holder, self._machine)
        self.read_only = read_only
        self.read_only_reason = read_only_reason
        self.engine: Engine | None = None
        """The engine of the current or most recent run."""
        self.task: asyncio.Task[Run] | None = None
        """The task that drives `engine` and returns the ended run.

        Never cancel it directly, because that could cut off a change. Use `detach`.
        """

    @property
    def can_exec(self) -> bool:
        """Whether this session may run the --exec command."""
        return self._launcher is not None

    async def review(
        self, nodes: Sequence[str], options: Options, facts: dict[EnsembleKey, RestartFacts] | None = None
    ) -> Plan:
        """Read a fresh snapshot and build a plan. Changes nothing and never raises: problems are STOP findings.

        A caller that has just inspected containers passes the `facts`. Only missing ones are read, and added to them.
        """
        until_finding = check_until(options)
        options = options.with_implied_until()
        names = tuple(dict.fromkeys(nodes))
        snapshot, ensembles = await self._read_for_review(names, options)
        self._reviewed.update((ensemble.key, ensemble) for ensemble in ensembles)

        facts = {} if facts is None else facts
        new_facts, reports = await asyncio.gather(
            self._read_facts(snapshot, names, options, ensembles, facts),
            self._recount_clients(snapshot, ensembles),
        )
        facts |= new_facts
        snapshot = replace(snapshot, reports={**snapshot.reports, **reports})
        for known in facts.values():
            snapshot = known.add_to(snapshot)

        plan_nodes = partial(build_plan, snapshot, names, options, ensembles)
        # A plan for hundreds of nodes or pods can take seconds, during which the UI must respond.
        is_large = len(names) > NODE_BATCH_SIZE or len(snapshot.list_bound_pods()) > MAX_INLINE_PLAN_PODS
        plan = await asyncio.to_thread(plan_nodes) if is_large else plan_nodes()
        plan = add_work_findings(plan, snapshot, ensembles, can_exec=self.can_exec)

        findings = (
            *self._check_unfinished_runs(snapshot, plan),
            *self._check_stopped_runs(snapshot, plan),
            *check_own_machine(self._machine, snapshot, plan.nodes, options),
            *check_out_of_service(snapshot.nodes.value or ()),
            *_check_restarts(snapshot, plan, ensembles, facts, acknowledged=options.acknowledged),
            *plan.findings,
            *filter(None, [until_finding]),
            *await self._check_default_cluster(options),
        )
        plan = replace(plan, findings=findings)
        log_plan(plan)
        return plan

    async def _read_for_review(
        self, names: tuple[str, ...], options: Options
    ) -> tuple[ClusterSnapshot, tuple[Ensemble, ...]]:
        """Find the ensembles that a maintenance of these nodes concerns, and read the snapshot for its plan."""
        view = self._view()
        leaders = _list_leader_uids(view)
        initial_scope = SnapshotScope(ensembles=(), nodes=names, for_drain_filters=True, all_nodes=options.has_work)
        initial = await read_snapshot(self._cluster, self._members, self._clock, initial_scope)
        # Every ensemble with a member on one of these nodes is part of the plan, even if the view is narrower.
        shown = (ensemble_view.ensemble for ensemble_view in view.polled_ensembles)
        discovered = await find_ensembles(self._cluster, self._members, shown, initial)

        scope = SnapshotScope(
            discovered,
            names,
            for_gates=True,
            exhaustive=True,
            for_drain_filters=True,
            permissions_for=build_eviction_test(options),
            sessions=True,
            leaders=leaders,
            checks=build_review_scope(initial, options),
        )
        snapshot = await read_snapshot(self._cluster, self._members, self._clock, scope)
        if any(should_read_again(snapshot, ensemble) for ensemble in discovered):
            snapshot = await read_snapshot(self._cluster, self._members, self._clock, scope)
        return snapshot, tuple(_refresh_ensemble(ensemble, snapshot) for ensemble in discovered)

    async def _recount_clients(self, snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble]) -> Reports:
        recounts = {
            member.pod.uid: recount_clients(self._members, self._clock, ensemble, member)
            for ensemble in ensembles
            for member in snapshot.list_members(ensemble)
            if member.report.has_ambiguous_connections
        }
        return await gather_by_key(recounts)

    async def _check_default_cluster(self, options: Options) -> list[Finding]:
        if options.exec is None or self._find_default_server is None:
            return []
        return list(check_default_cluster(options, await asyncio.to_thread(self._find_default_server)))

    async def _read_facts(
        self,
        snapshot: ClusterSnapshot,
        nodes: Sequence[str],
        options: Options,
        ensembles: Sequence[Ensemble],
        known: Mapping[EnsembleKey, RestartFacts],
    ) -> dict[EnsembleKey, RestartFacts]:
        """Read the restart facts of each ensemble that has a member on one of the nodes."""
        affected = (e for e in ensembles if any(pod.node in nodes for pod in snapshot.get_member_pods(e)))
        reads = {
            ensemble.key: read_restart_facts(
                self._inspection, snapshot, ensemble, options.acknowledged, known.get(ensemble.key), moving_nodes=nodes
            )
            for ensemble in affected
        }
        return await gather_by_key(reads)

    async def _check_containers(
        self, snapshot: ClusterSnapshot, plan: Plan, ensembles: Sequence[Ensemble]
    ) -> list[Finding]:
        """Check the containers before a resume. The other facts close a gate, at which the run can wait."""
        nodes = {node.name for node in plan.nodes}
        acknowledged = plan.options.acknowledged

        async def check(ensemble: Ensemble) -> tuple[Finding, ...]:
            pods = [pod for pod in snapshot.get_member_pods(ensemble) if pod.node in nodes and not pod.is_terminating]
            if not pods:
                return ()
            facts = await read_container_facts(self._inspection, snapshot, ensemble, acknowledged)
            return (*facts.findings, *check_changed_files(snapshot, ensemble, facts.server_files, pods, acknowledged))

        return [finding for findings in await asyncio.gather(*map(check, ensembles)) for finding in findings]

    def _check_unfinished_runs(self, snapshot: ClusterSnapshot, plan: Plan) -> Iterator[Finding]:
        """Yield a STOP finding for each Lease with another unfinished run, because two runs would undo each other."""
        own_run_id = self.engine.run.id if self.engine is not None and self._is_in_progress(self.engine.run.id) else ""
        for namespace in sorted({key.namespace for key in plan.ensembles}):
            lease = snapshot.leases[namespace].value if namespace in snapshot.leases else None
            text = unfinished_run_reason(lease, own_run_id) if lease is not None else ""
            if text:
                command = command_hints.format_zktui("where", namespace=namespace)
                text = text.removesuffix(f". For details: {command}")  # the finding shows its command
                yield Finding(FindingLevel.STOP, text, command, "unfinished", command=command)

    def _check_stopped_runs(self, snapshot: ClusterSnapshot, plan: Plan) -> Iterator[Finding]:
        if plan.options.exec is not None:
            leases = [observation.value for observation in snapshot.leases.values() if observation.value is not None]
            local = list_last_records(self._folder)
            yield from check_repeated_nodes(plan, leases, local, snapshot.nodes.value)

    async def select_nodes(
        self, selector: str = "", *, ensemble_nodes: bool = False, ensemble: EnsembleKey | None = None
    ) -> tuple[str, ...]:
        """Return the nodes that match a kubectl label selector, and those of the ensembles. May raise `NoNodesError`.

        An ensemble's nodes are those with a member now, and any that will have to take a member because no other node
        can. `ensemble` limits them to one of the known ensembles.
        """
        ensembles = tuple(e.ensemble for e in self._view().ensembles if ensemble in (None, e.key))
        return await select_nodes(
            self._cluster, self._members, self._clock, ensembles, selector, ensemble_nodes=ensemble_nodes
        )

    def start(self, plan: Plan, note: str = "") -> Engine:
        """Open the journal and start `task` on the running event loop. `note` is shown to anyone who looks at the run.

        Raise `ReadOnlyError`, `PlanBlockedError`, `UnacknowledgedFindingError`, `RunInProgressError`, or
        `RunStartError` if the journal cannot be opened or the plan is too large.
        """
        self._require_can_change()
        if not plan.can_start:
            stop = plan.stops[0]
            raise PlanBlockedError(f"The plan is blocked. {stop.text}.", stop.remedy)
        if plan.unacknowledged:
            finding = plan.unacknowledged[0]
            raise UnacknowledgedFindingError(
                f"A warning must be acknowledged first. {finding.text}.", f"--acknowledge {finding.code}"
            )

        ensembles = [self._reviewed[key] for key in plan.ensembles if key in self._reviewed]
        if len(ensembles) < len(plan.ensembles):
            raise RunStartError(
                "The plan was not reviewed in this session. Nothing was changed.", "Review the plan again."
            )

        run_id = generate_run_id(self._clock.timestamp())
        state = create_state(run_id, plan, ensembles, f"{self.holder} ({run_id})", note)
        size_error = find_plan_size_error(state)
        if size_error:
            raise RunStartError(f"The plan is too large: {size_error}. Nothing was changed.", "Select fewer nodes.")
        return self._launch(state)

    async def list_unfinished(self) -> tuple[UnfinishedRun, ...]:
        """Return the runs that are unfinished or left a node cordoned, except the one running here. Never raises.

        The sources are the Leases of all known ensembles and the local journals. Only repeated calls can detect that a
        Lease has expired, which makes another holder's run `free`.
        """
        runs = await self._lease_observer.find_runs(self._list_namespaces())
        return tuple(
            self._summarize(run) for run in runs if needs_attention(run) and not self._is_in_progress(run.run_id)
        )

    async def find_stopped(self, run_id: str) -> UnfinishedRun | None:
        """Return a run that can be continued, although `list_unfinished` ignores it for lack of a cordon."""
        run = await self._lease_observer.find_run(run_id, self._list_namespaces())
        if run is not None and run.record and can_be_continued(run.record):
            return self._summarize(run)
        return None

    async def find_resumable(self, run_id: str) -> tuple[UnfinishedRun, ...]:
        """Return this run alone, if it is unfinished or stopped."""
        runs = tuple(run for run in await self.list_unfinished() if run.run_id == run_id)
        if runs:
            return runs
        stopped = await self.find_stopped(run_id)
        return () if stopped is None else (stopped,)

    def _list_namespaces(self) -> set[str]:
        return {e.key.namespace for e in self._view().ensembles}

    def _summarize(self, run: LeasedRun) -> UnfinishedRun:
        selectors = {e.key: str(e.ensemble.statefulset.selector or "") for e in self._view().ensembles}
        return to_unfinished_run(run, self._lease_observer.get_takeover_status(run), selectors)

    @property
    def read_failures(self) -> tuple[ReadFailure, ...]:
        """The failed reads of the last search for runs. If there are any, its result may be incomplete."""
        return self._lease_observer.read_failures

    async def resume(
        self, run: UnfinishedRun, confirmation: str = "", *, changes: OptionChanges | None = None
    ) -> Engine:
        """Resume the run where it stopped. `confirmation` must match the run's, if any.

        Raise the errors of `start`, `RunStillHeldError`, `ConfirmationMissingError`, `CommandMissingError`, or
        `RunStartError` (see `UnfinishedRun.blocking_reason`).
        """
        leased = await self._find_for_takeover(run, confirmation)
        state = await self._loader.load_for_resume(leased, changes or OptionChanges(), self._check_containers)
        return self._launch(state)

    async def abandon(self, run: UnfinishedRun, confirmation: str = "") -> Engine:
        """Resume the run only to end it. Its Lease is released, and its cordons are reported but not removed.

        Raise the same errors as `resume`.
        """
        leased = await self._find_for_takeover(run, confirmation)
        state = await self._loader.load_for_abandon(leased)
        return self._launch(state)

    async def remediate(
        self, action: Action, confirmation: str = "", acknowledged: frozenset[str] = frozenset()
    ) -> str:
        """Carry out a finding's action outside a run, and return a one-sentence summary.

        It uses a fresh snapshot, and journals each change before sending it. Raise `ReadOnlyError`,
        `RunInProgressError`, or `RunStartError` if the action is not completed.
        """
        self._require_can_change()
        ensembles = tuple(e.ensemble for e in self._view().ensembles)
        with closing(self._open_action_journal()) as journal:
            return await run_remediation(
                self._inspection,
                journal,
                ensembles,
                action,
                confirmation,
                self.holder,
                acknowledged,
            )

    async def set_cordon(self, node: Node, *, unschedulable: bool, only_run_id: str = "") -> str:
        """Cordon or uncordon this node outside a run, and return a one-sentence summary. Raises like `remediate`."""
        self._require_can_change()
        namespaces = self._list_namespaces()
        with closing(self._open_action_journal()) as journal:
            summary = await set_cordon(
                self._cluster,
                self._clock,
                journal,
                node,
                namespaces,
                unschedulable=unschedulable,
                only_run_id=only_run_id,
            )

        run_id = only_run_id or node.annotations.get(RUN_ANNOTATION, "")
        if not unschedulable and (journals := list_run_journals(self._folder, run_id)):
            await asyncio.to_thread(record_uncordon, journals, node.name, self._clock.timestamp())
        return summary

    def _open_action_journal(self) -> FileJournal:
        """Open a journal for a change outside a run."""
        try:
            return FileJournal(self._folder / "acts" / f"{generate_run_id(self._clock.timestamp())}.jsonl")
        except JournalError as error:
            raise RunStartError(str(error), JOURNAL_ERROR_HINT) from error

    async def detach(self) -> None:
        """Leave the current run unattended and resumable. A change in flight is awaited, and no other is started."""
        if self.task is not None and not self.task.done():
            self.task.cancel()
            await asyncio.wait({self.task})

    async def _find_for_takeover(self, run: UnfinishedRun, confirmation: str) -> LeasedRun:
        self._require_can_change()
        leased = await self._lease_observer.find_run(run.run_id, {run.namespace})
        if leased is None and self._lease_observer.read_failures:
            text = f"Cannot check whether run {run.run_id} can be resumed: {self._lease_observer.read_failures[0]}."
            raise RunStartError(text, "Nothing was changed. Try again.")
        if leased is None:
            raise RunStartError(
                f"Run {run.run_id} was not found.", f"To list unfinished runs: {command_hints.format_zktui('where')}"
            )
        require_takeover_allowed(run, leased, self._lease_observer.get_takeover_status(leased), confirmation)
        return leased

    def _is_in_progress(self, run_id: str) -> bool:
        engine = self.engine
        return engine is not None and engine.run.id == run_id and self.task is not None and not self.task.done()

    def _require_can_change(self) -> None:
        if self.read_only:
            raise ReadOnlyError(self.read_only_reason, "Nothing was changed.")
        if self.engine is not None and self._is_in_progress(self.engine.run.id):
            raise RunInProgressError("Another run is in progress.", "Wait for it to finish, or abort it.")

    def _launch(self, state: MachineState) -> Engine:
        self._require_can_change()  # again, because a run may have started during the reads
        self._prepare_command(state)
        try:
            journal = FileJournal(get_journal_path(self._folder, state.run.id, state.start.part))
        except JournalError as error:
            raise RunStartError(str(error), JOURNAL_ERROR_HINT) from error

        engine = self._build_engine(state, journal)
        self.engine = engine
        self.task = asyncio.get_running_loop().create_task(engine.drive())
        self.task.add_done_callback(lambda _: self._clean_up(engine.run, journal))
        return engine

    def _build_engine(self, state: MachineState, journal: FileJournal) -> Engine:
        options = state.run.plan.options
        probe = None
        if self._probe_factory is not None and options.probe and not state.start.abandoning:
            probe = self._probe_factory(options.probe_writes)

        earlier = self._read_earlier_events(state.run.id) if state.start.part > 1 else []
        reader = LookupReader(self._logs, self._clock, self._objects, self._cluster) if self._logs is not None else None
        sessions = RunSessions(state, self._members, self._clock, logs=self._logs, probe=probe, earlier_events=earlier)
        return Engine(
            state,
            self._cluster,
            self._members,
            self._clock,
            journal,
            probe=probe,
            event_recorder=self._event_recorder,
            store_watch=self._store_watch,
            lookups=reader,
            launcher=self._launcher,
            sessions=sessions,
        )

    def _read_earlier_events(self, run_id: str) -> list[JournalEvent]:
        earlier: list[JournalEvent] = []
        for path in list_run_journals(self._folder, run_id):
            events, _ = salvage_events(path)
            earlier += events
        return earlier

    def _prepare_command(self, state: MachineState) -> None:
        """Check that the run's --exec command may be run here, and store it for a later resume."""
        command = state.run.plan.options.exec
        if command is None or state.start.abandoning:
            return
        if not self.can_exec:
            raise RunStartError(f"{EXEC_UNAVAILABLE_REASON}. Nothing was changed.", "Run zktui in a terminal.")
        try:
            if command.template:
                save_command(self._folder, state.run.id, command)
        except OSError as error:
            text = f"Cannot save the command in {self._folder}: {error.strerror}. Nothing was changed."
            raise RunStartError(text, JOURNAL_ERROR_HINT) from error

    def _clean_up(self, run: Run, journal: FileJournal) -> None:
        journal.close()
        if run.status is RunStatus.DONE:
            remove_resume_files(self._folder, run.id)


def _list_leader_uids(view: ClusterView) -> frozenset[str]:
    uids: set[str] = set()
    for ensemble_view in view.ensembles:
        uids.update(member.pod.uid for member in ensemble_view.members if member.role is ServerMode.LEADER)
    return frozenset(uids)


def _check_restarts(
    snapshot: ClusterSnapshot,
    plan: Plan,
    ensembles: Sequence[Ensemble],
    facts: Mapping[EnsembleKey, RestartFacts],
    *,
    acknowledged: frozenset[str],
) -> list[Finding]:
    """Return the findings about the restarts of the members that the plan moves, without duplicates."""
    findings: list[Finding] = []
    for ensemble in ensembles:
        if ensemble.key not in facts:
            continue
        if pods := _list_moved_pods(snapshot, ensemble, plan):
            findings += check_restart_facts(
                snapshot, ensemble, facts[ensemble.key], pods, Restart.EVICTION, acknowledged
            )
    return [guard_hold(finding, plan.options) for finding in dict.fromkeys(findings)]


def _list_moved_pods(snapshot: ClusterSnapshot, ensemble: Ensemble, plan: Plan) -> list[Pod]:
    """Return the ensemble's pods in the order of their first eviction."""
    pods = {pod.uid: pod for pod in snapshot.get_member_pods(ensemble)}
    uids = dict.fromkeys(member.pod.uid for node in plan.nodes for member in node.members)
    return [pods[uid] for uid in uids if uid in pods]


def _refresh_ensemble(ensemble: Ensemble, snapshot: ClusterSnapshot) -> Ensemble:
    """Return the ensemble with its StatefulSets and its servers' timing from the snapshot."""
    timed = ensemble.with_timing(snapshot.get_config(ensemble))
    if not ensemble.is_statefulset:
        return replace(timed, owner_groups=tuple(_refresh_ensemble(group, snapshot) for group in ensemble.owner_groups))
    statefulset = snapshot.get_statefulset(ensemble).value
    return timed if statefulset is None else replace(timed, statefulset=statefulset)
