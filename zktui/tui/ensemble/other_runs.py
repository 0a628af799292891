"""Follows the runs of other processes: those in progress in another terminal, and those left unfinished."""

from __future__ import annotations

import math
from collections.abc import Hashable

from msgspec import Struct

from zktui.core.cache.view import ClusterView
from zktui.maintenance.model.run import LEASE_NAME, RunStatus, UnfinishedRun
from zktui.session import Session

MIN_SCAN_INTERVAL = 1.0
"""The fewest seconds between two scans, however often nodes and members change."""
FOLLOW_INTERVAL = 5.0
"""Seconds between scans while a Lease is held, because its run can end or die without any other change."""


class OtherRun(Struct, frozen=True, kw_only=True):
    """A run that is in progress in another terminal."""

    owner: str
    node: str
    state: str
    is_paused: bool
    members_down: frozenset[tuple[str, str]]
    """The namespace and the name of each member that the run has evicted, and that has not rejoined."""


class RunScanner:
    """Reads the Leases when a cordon or a member changes. The viewer's role cannot watch them."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._scanned_state: Hashable = None
        self._scanned_at = -math.inf
        self._is_scanning = False
        self.runs: tuple[UnfinishedRun, ...] = ()
        self.active: tuple[OtherRun, ...] = ()
        self.unfinished: tuple[UnfinishedRun, ...] = ()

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
        is_following = age >= FOLLOW_INTERVAL and any(not run.free for run in self.runs)
        if state == self._scanned_state and not is_following:
            return False

        self._scanned_state = state
        self._scanned_at = self._session.clock.now()
        self._is_scanning = True
        return True

    async def scan(self) -> None:
        from zktui.maintenance.resume.document import seems_active  # noqa: PLC0415  # keeps the first paint fast

        service = self._session.maintenance
        try:
            runs = await service.list_unfinished()
        finally:
            self._is_scanning = False

        # A failed read shows neither that a run has ended nor that it is alive. Keep following it without a claim.
        unread = {failure.resource for failure in service.read_failures}
        if not runs and any(f"Lease {run.namespace}/{LEASE_NAME}" in unread for run in self.runs):
            self.active = ()
            return
        now = self._session.clock.timestamp()
        self.runs = runs
        self.active = tuple(_summarize_run(run) for run in runs if seems_active(run, now))
        self.unfinished = tuple(run for run in runs if not seems_active(run, now))


def _summarize_state(view: ClusterView) -> Hashable:
    """Return what a run changes. A run can also begin on a node that was cordoned before."""
    cordoned = frozenset(node.name for node in view.nodes if node.unschedulable)
    members = frozenset((pod.uid, pod.ready, pod.is_terminating) for pod in view.pods)
    return cordoned, members


def _summarize_run(run: UnfinishedRun) -> OtherRun:
    from zktui.maintenance.resume.document import get_owner, get_step_label  # noqa: PLC0415  # as above

    is_paused = run.status is RunStatus.PAUSED
    current = next((node for node in run.nodes if not node.step.is_finished), None)
    state = ""
    if current is not None:
        state = "paused" if is_paused else get_step_label(current.step)
        if len(run.nodes) > 1:
            state += f", node {run.nodes.index(current) + 1} of {len(run.nodes)}"

    members_down: set[tuple[str, str]] = set()
    for node in run.nodes:
        for entry in node.pods:
            if entry.member and entry.key.name in run.members_down:
                members_down.add((entry.key.namespace, entry.key.name))

    return OtherRun(
        owner=get_owner(run),
        node=current.name if current is not None else "",
        state=state,
        is_paused=is_paused,
        members_down=frozenset(members_down),
    )
