"""Where a maintenance is reviewed and begun: the one thing that front ends need of this package."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, closing
from pathlib import Path

from msgspec.structs import replace

from zktui.core import command_hints
from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.absences import CauseFinder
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
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, ServerMode
from zktui.maintenance.engine.manual_cordon import set_cordon
from zktui.maintenance.engine.remediate import act
from zktui.maintenance.engine.runner import Engine, Watched
from zktui.maintenance.engine.state_machine import begin
from zktui.maintenance.model.errors import (
    READ_ONLY_REASON,
    CannotBegin,
    PlanStopped,
    ReadOnlyError,
    RunUnderWay,
    Unacknowledged,
)
from zktui.maintenance.model.read_errors import Unread
from zktui.maintenance.model.run import Action, Finding, Hold, Level, Options, Plan, Run, Unfinished
from zktui.maintenance.planner.build_plan import plan
from zktui.maintenance.planner.node_selection import choose_nodes
from zktui.maintenance.planner.preflight import worth_another_look
from zktui.maintenance.resume.from_leases import Found, Lookout, describe, matters
from zktui.maintenance.resume.takeover import TakeUp, may_be_taken
from zktui.maintenance.snapshot.affected_ensembles import find_ensembles
from zktui.maintenance.snapshot.certificates import check_certificates
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.collect import survey
from zktui.maintenance.snapshot.scope import Scope
from zktui.maintenance.state.journal import MAKE_ROOM, FileJournal, JournalError, path_for
from zktui.maintenance.state.lease import new_number, unfinished_in
from zktui.maintenance.state.lease_payload import too_large
from zktui.maintenance.state.out_of_service import service_findings
from zktui.maintenance.state.run_state import State


class Desk:
    """Reviews plans and begins runs, one at a time."""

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
        witness: Callable[[bool], ClientProbe] | None = None,
        announcer: EventRecorder | None = None,
        store_changes: Callable[[], AbstractAsyncContextManager[asyncio.Event]] | None = None,
        executor: PodExecutor | None = None,
        logs: LogSource | None = None,
        objects: DynamicClient | None = None,
    ) -> None:
        """`holder` is who the lease will name (user@host); journals go to `state_folder`/runs.

        `witness` makes a run's probe, which also writes when it is given True; `announcer` writes Events. With
        `store_changes`, an event that is set after each change of the view, a run that waits is woken by it.
        The review reads quorum certificates through `executor`. A run looks in `logs` and in the Events of `objects`
        for the reason why a member does not come back.
        """
        self._cluster = cluster
        self._members = members
        self._clock = clock
        self._view = store_view
        self._folder = state_folder
        self.holder = holder
        self._witness = witness
        self._announcer = announcer
        self._executor = executor
        self._logs = logs
        self._objects = objects
        self._watched = Watched(store_changes, store_view) if store_changes is not None else None
        self._reviewed: dict[EnsembleKey, Ensemble] = {}
        self._lookout = Lookout(cluster, clock, state_folder, holder)
        self._take_up = TakeUp(cluster, members, clock, state_folder, holder)
        self.read_only = read_only
        self.read_only_reason = read_only_reason
        self.engine: Engine | None = None
        """The run under way, or the last one."""
        self.task: asyncio.Task[Run] | None = None
        """Drives `engine`; its result is the ended run. Never cancel it: a change must not be cut off."""

    async def review(self, nodes: Sequence[str], options: Options) -> Plan:
        """Read everything fresh and plan. Changes nothing and raises nothing: refusals are STOP findings."""
        names = tuple(dict.fromkeys(nodes))
        view = self._view()
        leaders = frozenset(m.pod.uid for e in view.ensembles for m in e.members if m.role is ServerMode.LEADER)
        first = await survey(self._cluster, self._members, self._clock, Scope((), names, select=True))
        # Whatever the view was narrowed to, an ensemble with a member on one of these nodes is part of the plan.
        shown = (e.ensemble for e in view.ensembles)
        known = await find_ensembles(self._cluster, self._members, shown, first)
        scope = Scope(
            known,
            names,
            decide=True,
            everywhere=True,
            select=True,
            permissions=True,
            sessions=True,
            leaders=leaders,
        )
        facts = await survey(self._cluster, self._members, self._clock, scope)
        if any(worth_another_look(facts, ensemble) for ensemble in known):
            facts = await survey(self._cluster, self._members, self._clock, scope)
        ensembles = tuple(_renewed(ensemble, facts) for ensemble in known)
        self._reviewed.update((e.key, e) for e in ensembles)
        reviewed = plan(facts, names, options, facts.wall, ensembles)
        ours = (*self._unfinished_here(facts, reviewed), *service_findings(facts.nodes.value or ()))
        certificates = await self._check_certificates(facts, reviewed, ensembles)
        return replace(reviewed, findings=(*ours, *certificates, *reviewed.findings))

    async def _check_certificates(self, facts: Facts, plan: Plan, ensembles: Sequence[Ensemble]) -> list[Finding]:
        """Check each ensemble that has a member to evict. This follows the survey, so that it cannot slow it down."""
        if self._executor is None:
            return []
        keys = {member.ensemble for node in plan.nodes for member in node.members}
        accepted = plan.options.acknowledged
        checks = [
            check_certificates(self._executor, self._logs, e, facts.members_pods(e), self._clock.timestamp(), accepted)
            for e in ensembles
            if e.key in keys
        ]
        return [finding for findings in await asyncio.gather(*checks) for finding in findings]

    def _unfinished_here(self, facts: Facts, plan: Plan) -> Iterator[Finding]:
        """Two runs would undo each other: the one that is on a lease comes first."""
        own = self.engine.run.id if self.engine is not None else ""
        for namespace in sorted({key.namespace for key in plan.ensembles}):
            lease = facts.leases[namespace].value if namespace in facts.leases else None
            text = unfinished_in(lease, own) if lease is not None else ""
            if text:
                look = command_hints.format_zktui("where")
                yield Finding(Level.STOP, text, look, "unfinished", command=look)

    async def nodes_for(
        self, selector: str = "", *, ensemble_nodes: bool = False, ensemble: EnsembleKey | None = None
    ) -> tuple[str, ...]:
        """Nodes with these labels (kubectl's grammar), and those that carry a known ensemble. Raises NoNodes.

        Those are the nodes with a member now, and any that will have to take one since no other can; of every known
        ensemble, or of the one that is named.
        """
        known = tuple(e.ensemble for e in self._view().ensembles if ensemble in (None, e.key))
        return await choose_nodes(
            self._cluster, self._members, self._clock, known, selector, ensemble_nodes=ensemble_nodes
        )

    def begin(self, plan: Plan, note: str = "") -> Engine:
        """Open the journal and start `task`. Needs a running event loop. `note` is for anyone who reads of the run.

        Raises ReadOnlyError (read-only), PlanStopped (the review says stop), Unacknowledged (a finding was not
        accepted), RunUnderWay, CannotBegin (no journal, or a plan that is too large).
        """
        self._may_change()
        if not plan.go:
            stop = plan.stops[0]
            raise PlanStopped(f"The review says stop: {stop.text}.", stop.unblock)
        if plan.unacknowledged:
            asked = plan.unacknowledged[0]
            raise Unacknowledged(f"To be accepted first: {asked.text}.", f"--acknowledge {asked.code}")
        ensembles = [self._reviewed[key] for key in plan.ensembles if key in self._reviewed]
        if len(ensembles) < len(plan.ensembles):
            raise CannotBegin("The plan was not reviewed here: nothing was changed.", "Review it again.")
        run_id = new_number(self._clock.timestamp())
        state = begin(run_id, plan, ensembles, f"{self.holder} ({run_id})", note)
        large = too_large(state)
        if large:
            raise CannotBegin(f"The plan is too large: {large}. Nothing was changed.", "Take fewer nodes at a time.")
        return self._start(state)

    async def unfinished(self) -> tuple[Unfinished, ...]:
        """Runs that are not over, or ended and left something cordoned: by the leases of every known ensemble, and by
        the journals in our own state folder. The run under way here is not among them. Raises nothing.

        Called again and again it finds out when a lease has expired: only then is another's run `free`.
        """
        selectors = {e.key: str(e.ensemble.statefulset.selector or "") for e in self._view().ensembles}
        found = await self._lookout.look({key.namespace for key in selectors})
        shown = [each for each in found if matters(each) and not self._under_way(each.run_id)]
        return tuple(describe(each, self._lookout.standing(each), selectors) for each in shown)

    @property
    def unread(self) -> tuple[Unread, ...]:
        """What `unfinished` could not see the last time: while there is any, finding none does not mean that all is
        over."""
        return self._lookout.unread

    async def resume(self, which: Unfinished, typed: str = "", *, hold: Hold | None = None) -> Engine:
        """Resume the run and go on from where it stands. `typed` must be its word, where it has one; `hold` takes
        the place of the run's own.

        Raises as `begin` does, NotFree (somebody may be at it), WordMissing, CannotBegin (see `Unfinished.refused`).
        """
        run = await self._taken(which, typed)
        return self._start(await self._take_up.to_resume(run, hold, self._check_certificates))

    async def abandon(self, which: Unfinished, typed: str = "") -> Engine:
        """Resume the run only to end it: its lease is given up, nothing is uncordoned, what is cordoned is named.

        Raises as `resume` does.
        """
        return self._start(await self._take_up.to_end(await self._taken(which, typed)))

    async def act(self, action: Action, typed: str = "") -> str:
        """Do what a finding offers, outside of a run: read afresh, with each change in a journal before it is sent.

        What was done, in one sentence. Raises ReadOnlyError, RunUnderWay, and CannotBegin when it is not done.
        """
        self._may_change()
        known = tuple(e.ensemble for e in self._view().ensembles)
        with closing(self._journal()) as journal:
            return await act(self._cluster, self._members, self._clock, journal, known, action, typed, self.holder)

    async def set_cordon(self, node: Node, *, closed: bool) -> str:
        """Cordon this very node, or give it back, outside of a run. What was done, in one sentence. Raises as `act`."""
        self._may_change()
        namespaces = {e.ensemble.namespace for e in self._view().ensembles}
        with closing(self._journal()) as journal:
            return await set_cordon(self._cluster, self._clock, journal, node, namespaces, closed=closed)

    def _journal(self) -> FileJournal:
        """For what is done outside of a run."""
        try:
            return FileJournal(self._folder / "acts" / f"{new_number(self._clock.timestamp())}.jsonl")
        except JournalError as error:
            raise CannotBegin(str(error), MAKE_ROOM) from error

    async def leave(self) -> None:
        """Leave the run under way unattended: a change on its way is awaited, no other is begun. It can be resumed."""
        if self.task is not None and not self.task.done():
            self.task.cancel()
            await asyncio.wait({self.task})

    async def _taken(self, which: Unfinished, typed: str) -> Found:
        self._may_change()
        found = await self._lookout.look({which.namespace})
        mine = next((each for each in found if each.run_id == which.run_id), None)
        if mine is None and self._lookout.unread:
            text = f"Whether run {which.run_id} can be resumed is not known: {self._lookout.unread[0]}."
            raise CannotBegin(text, "Nothing was changed. Try again.")
        if mine is None:
            raise CannotBegin(
                f"Run {which.run_id} is not there any more.", f"Look again: {command_hints.format_zktui('where')}"
            )
        may_be_taken(which, mine, self._lookout.standing(mine), typed)
        return mine

    def _under_way(self, run_id: str) -> bool:
        engine = self.engine
        return engine is not None and engine.run.id == run_id and self.task is not None and not self.task.done()

    def _may_change(self) -> None:
        if self.read_only:
            raise ReadOnlyError(self.read_only_reason, "Nothing was changed.")
        if self.engine is not None and self._under_way(self.engine.run.id):
            raise RunUnderWay("A run is under way: one at a time.", "Abort it, or wait for its end.")

    def _start(self, state: State) -> Engine:
        self._may_change()  # once more: something may have begun while the run was being read
        try:
            journal = FileJournal(path_for(self._folder, state.run.id, state.part))
        except JournalError as error:
            raise CannotBegin(str(error), MAKE_ROOM) from error
        options = state.run.plan.options
        probed = options.probe and not state.winding_up
        self.engine = Engine(
            state,
            self._cluster,
            self._members,
            self._clock,
            journal,
            witness=self._witness(options.probe_writes) if self._witness is not None and probed else None,
            announcer=self._announcer,
            watched=self._watched,
            causes=CauseFinder(self._logs, self._objects, self._cluster) if self._logs is not None else None,
        )
        self.task = asyncio.get_running_loop().create_task(self.engine.drive())
        self.task.add_done_callback(lambda _: journal.close())
        return self.engine


def _renewed(ensemble: Ensemble, facts: Facts) -> Ensemble:
    """The ensemble with its StatefulSets, and its servers' own settings, as just read."""
    timed = ensemble.with_timing(facts.config(ensemble))
    if not ensemble.is_statefulset:
        return replace(timed, owner_groups=tuple(_renewed(crew, facts) for crew in ensemble.owner_groups))
    fresh = facts.statefulset(ensemble).value
    return timed if fresh is None else replace(timed, statefulset=fresh)
