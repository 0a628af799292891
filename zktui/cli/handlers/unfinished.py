"""Collects the unfinished runs and drills that are visible from this machine, and the reads that failed."""

from collections.abc import Mapping

from msgspec import Struct

from zktui.cli.handlers.sync import sync_or_warn
from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.facts import Activity, Facts
from zktui.core.diagnosis.problem import Problem
from zktui.core.diagnosis.rules.activity import find_held_rollout
from zktui.core.interfaces import ClusterContext
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.read_errors import ReadFailure, find_list_failure
from zktui.maintenance.model.run import UnfinishedRun
from zktui.maintenance.resume.from_journals import JournaledRun
from zktui.maintenance.resume.from_leases import LeaseObserver, needs_attention, to_unfinished_run
from zktui.maintenance.state.out_of_service import OutOfServiceNode, list_out_of_service
from zktui.monitoring.activity import read_rollouts
from zktui.operations.drills.storage_recovery import DrillRecovery, list_other_cluster_drills, list_unfinished_drills
from zktui.session import Session
from zktui.util.errors import EXIT_BLOCKED, EXIT_FORBIDDEN, EXIT_OK

LEASE_POLL_INTERVAL = 1.0
"""Seconds between reads of a Lease while watching whether its holder renews it."""


class UnfinishedOverview(Struct, frozen=True):
    context: ClusterContext
    runs: tuple[UnfinishedRun, ...] = ()
    """The runs found through their Leases in this cluster."""
    journal_runs: tuple[JournaledRun, ...] = ()
    """The runs known only from the journals on this machine."""
    drills: tuple[DrillRecovery, ...] = ()
    """The interrupted storage drills that this machine started in this cluster."""
    drills_elsewhere: tuple[DrillRecovery, ...] = ()
    """The interrupted storage drills in other clusters."""
    cordoned: tuple[Node, ...] | None = ()
    """The cordoned nodes, or None if the nodes could not be read."""
    out_of_service: tuple[OutOfServiceNode, ...] = ()
    """The nodes that zktui took out of service and that are still out of service."""
    read_failures: tuple[ReadFailure, ...] = ()
    rollouts: Mapping[EnsembleKey, Problem] = {}
    """The rollouts whose partition holds a member back. They do not affect the exit code."""

    @property
    def has_unfinished(self) -> bool:
        """Whether any run or drill is known to be unfinished."""
        return bool(self.runs or self.journal_runs or self.drills or self.drills_elsewhere)

    @property
    def exit_code(self) -> int:
        """The exit code: 3 if anything is unfinished, otherwise 4 if a read was denied, 3 if one failed, or 0."""
        if self.has_unfinished:
            return EXIT_BLOCKED
        if any(failure.denied for failure in self.read_failures):
            return EXIT_FORBIDDEN
        return EXIT_BLOCKED if self.read_failures else EXIT_OK


async def read_overview(session: Session) -> UnfinishedOverview:
    """Scan once for unfinished work. This changes nothing in the cluster and raises no error."""
    await wait_for_ensembles(session)
    view = session.store.get_view()
    ensembles_failure = find_list_failure(view, SourceKind.STATEFULSETS)
    state_dir = session.settings.state_dir
    observer = LeaseObserver(session.cluster, session.clock, state_dir, holder="", context=session.context)
    # A run may remain in a namespace that has no ensemble, or none that is visible.
    namespaces = {e.ensemble.namespace for e in view.ensembles} or {session.context.namespace}
    scan = await observer.scan(namespaces)

    runs = list(await session.maintenance.list_unfinished())
    run_ids = {run.run_id for run in runs}
    for lease in scan.runs:
        if needs_attention(lease) and lease.run_id not in run_ids:
            runs.append(to_unfinished_run(lease, observer.get_takeover_status(lease), {}))

    read_failures = tuple(scan.read_failures)
    if ensembles_failure is not None:  # If the ensembles could not be listed, their Leases were not read either.
        read_failures = (ensembles_failure, *read_failures)
    return UnfinishedOverview(
        context=session.context,
        runs=tuple(runs),
        journal_runs=scan.journaled_runs,
        drills=list_unfinished_drills(state_dir, session.context),
        drills_elsewhere=list_other_cluster_drills(state_dir, session.context),
        cordoned=None if scan.nodes is None else tuple(node for node in scan.nodes if node.unschedulable),
        out_of_service=list_out_of_service(scan.nodes or ()),
        read_failures=read_failures,
        rollouts=await _find_held_rollouts(session, view),
    )


async def _find_held_rollouts(session: Session, view: ClusterView) -> Mapping[EnsembleKey, Problem]:
    activity = Activity(rollouts=await read_rollouts(session, view))
    rollouts: dict[EnsembleKey, Problem] = {}
    for ensemble in view.ensembles:
        for problem in find_held_rollout(Facts.from_view(view, ensemble, activity=activity)):
            rollouts[ensemble.key] = problem
    return rollouts


async def wait_for_ensembles(session: Session) -> None:
    """Wait until the ensembles are known. Finding none is not an error, because a run can outlive its ensemble."""
    await sync_or_warn(session)
