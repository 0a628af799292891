"""Follows the runs of other processes: those in progress in another terminal, and those left unfinished."""

import math
from collections.abc import Hashable

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.facts import NO_ACTIVITY, Activity
from zktui.maintenance.model.run import UnfinishedRun
from zktui.monitoring.activity import list_held_namespaces, read_rollouts, summarize_run
from zktui.safety.model.object_names import LEASE_NAME
from zktui.session import Session

MIN_SCAN_INTERVAL = 1.0
"""The fewest seconds between two scans, however often nodes and members change."""
FOLLOW_INTERVAL = 5.0
"""Seconds between scans while a Lease is held, because its run can end or die without any other change."""


class RunScanner:
    """Reads the Leases when a cordon, a member or a partition changes. The viewer's role cannot watch them."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._scanned_state: Hashable = None
        self._scanned_at = -math.inf
        self._is_scanning = False
        self.runs: tuple[UnfinishedRun, ...] = ()
        self.activity = NO_ACTIVITY

    def request_scan(self) -> None:
        self._scanned_state = None
        self._scanned_at = -math.inf

    def claim_scan(self, view: ClusterView) -> bool:
        """Return whether a scan is due. The caller must then run `scan`."""
        age = self._session.clock.now() - self._scanned_at
        if self._is_scanning or age < MIN_SCAN_INTERVAL:
            return False

        # This process's own run holds the Lease and causes the changes, so they are not worth a scan.
        engine = self._session.engine
        has_own_run = engine is not None and not engine.run.status.has_ended
        state = "own run" if has_own_run else _summarize_state(view)
        can_change_silently = bool(self.activity.rollouts) or any(not run.free for run in self.runs)
        is_following = age >= FOLLOW_INTERVAL and can_change_silently
        if state == self._scanned_state and not is_following:
            return False

        self._scanned_state = state
        self._scanned_at = self._session.clock.now()
        self._is_scanning = True
        return True

    async def scan(self) -> None:
        session = self._session
        service = session.maintenance
        try:
            rollouts = await read_rollouts(session, session.store.get_view())
            runs = await service.list_unfinished()
        finally:
            self._is_scanning = False

        # A failed read shows neither that a run has ended nor that it is alive. Keep following it without a claim.
        unread = {failure.resource for failure in service.read_failures}
        if not runs and any(f"Lease {run.namespace}/{LEASE_NAME}" in unread for run in self.runs):
            summaries = self.activity.unfinished_runs
        else:
            self.runs = runs
            summaries = tuple(summarize_run(run, session.clock.timestamp()) for run in runs)
        self.activity = Activity(runs=summaries, rollouts=rollouts)


def _summarize_state(view: ClusterView) -> Hashable:
    """Return what a run changes. A run can also begin on a node that was cordoned before."""
    cordoned = frozenset(node.name for node in view.nodes if node.unschedulable)
    members = frozenset((pod.uid, pod.ready, pod.is_terminating) for pod in view.pods)
    return cordoned, members, list_held_namespaces(view)
