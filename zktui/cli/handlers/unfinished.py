"""Everything that is unfinished, as far as it can be seen from here, and what could not be seen."""

from __future__ import annotations

from msgspec import Struct

from zktui.cli.handlers.status import settle
from zktui.core.deltas import SourceKind
from zktui.core.interfaces import ClusterContext
from zktui.core.kube.objects import Node
from zktui.maintenance.model.read_errors import ReadFailure, find_list_failure
from zktui.maintenance.model.run import UnfinishedRun
from zktui.maintenance.resume.from_journals import JournaledRun
from zktui.maintenance.resume.from_leases import LeaseObserver, needs_attention, to_unfinished_run
from zktui.maintenance.state.out_of_service import OutOfServiceNode, list_out_of_service
from zktui.operations.drills.storage_recovery import DrillRecovery, list_other_cluster_drills, list_unfinished_drills
from zktui.session import Session
from zktui.util.errors import EXIT_BLOCKED, EXIT_FORBIDDEN, EXIT_OK


class Overview(Struct, frozen=True):
    place: ClusterContext
    runs: tuple[UnfinishedRun, ...] = ()
    """By their leases in this cluster."""
    remembered: tuple[JournaledRun, ...] = ()
    """By the journals of this machine alone."""
    drills: tuple[DrillRecovery, ...] = ()
    """Storage drills of this machine that were cut off."""
    drills_elsewhere: tuple[DrillRecovery, ...] = ()
    """In other clusters."""
    cordoned: tuple[Node, ...] | None = ()
    """None: the nodes could not be read."""
    out_of_service: tuple[OutOfServiceNode, ...] = ()
    """Nodes that zktui took out of service, and that are so still."""
    unread: tuple[ReadFailure, ...] = ()

    @property
    def known(self) -> bool:
        """Something unfinished is known."""
        return bool(self.runs or self.remembered or self.drills or self.drills_elsewhere)

    @property
    def exit_code(self) -> int:
        """3 for what is unfinished, here or elsewhere; else 4 where a right is missing; 0 only if all could be read."""
        if self.known:
            return EXIT_BLOCKED
        if any(each.denied for each in self.unread):
            return EXIT_FORBIDDEN
        return EXIT_BLOCKED if self.unread else EXIT_OK


async def overview(session: Session) -> Overview:
    """Look at everything once. Changes nothing in the cluster, and raises nothing."""
    await ready(session)
    view = session.store.get_view()
    ensembles = find_list_failure(view, SourceKind.STATEFULSETS)
    state = session.settings.state_dir
    lookout = LeaseObserver(session.cluster, session.clock, state, "", session.context)
    # A run may be left where no ensemble is, or none can be seen.
    namespaces = {e.ensemble.namespace for e in view.ensembles} or {session.context.namespace}
    seen = await lookout.scan(namespaces)
    runs = await session.maintenance.list_unfinished()
    known = {each.run_id for each in runs}
    others = (each for each in seen.runs if needs_attention(each) and each.run_id not in known)
    return Overview(
        session.context,
        (*runs, *(to_unfinished_run(each, lookout.get_takeover_status(each), {}) for each in others)),
        seen.journaled_runs,
        list_unfinished_drills(state, session.context),
        list_other_cluster_drills(state, session.context),
        None if seen.nodes is None else tuple(node for node in seen.nodes if node.unschedulable),
        list_out_of_service(seen.nodes or ()),
        # Anyone who does not know which ensembles there are has not looked at their leases.
        (*((ensembles,) if ensembles is not None else ()), *seen.read_failures),
    )


async def ready(session: Session) -> None:
    """Wait until it is known which ensembles there are. None at all is no reason to fail: a run may be left of one."""
    await settle(session)
