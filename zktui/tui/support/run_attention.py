"""When a maintenance run needs the user, and the bell that announces it on any screen."""

from collections.abc import Callable, Hashable, Iterator

from zktui.maintenance.model.node_work import ExecStatus, NodeWork, WaitKind, WorkChoice
from zktui.maintenance.model.options import HoldKind, Options, Until
from zktui.maintenance.model.run import Run
from zktui.safety.lease.run_header import RunStatus


def describe_work(work: NodeWork, options: Options) -> str:
    """Describe the work in progress in a few words, for a title or a status line."""
    if work.problem:
        return "decision needed"
    if work.is_running:
        return "running --exec"
    if work.wait_kind is WaitKind.NOT_REBOOTING:
        return "node is not rebooting"
    if options.exec is not None and work.is_start_due:
        return "starting --exec"

    waits = {
        Until.REBOOTED: "waiting for reboot",
        Until.REPLACED: "waiting for node replacement",
        None: "--exec finished",
    }
    return waits[options.node_condition]


def _iter_needs(run: Run) -> Iterator[Hashable]:
    """Yield a key for each reason why the run needs the user. A key stays equal for as long as its reason lasts."""
    if run.status is RunStatus.FAILED:
        yield "failed", run.ended_at
    node = run.node
    if run.status.has_ended or run.aborting:
        return

    if run.status is RunStatus.PAUSED and run.reason:
        yield "paused", run.reason
    if node is None:
        return

    if run.blocked_gates:
        yield "blocked", node.name
    if (wait := run.check_wait) is not None and wait.is_overdue:
        yield "check", wait.node, wait.check
    if node.is_held and run.plan.options.hold.kind is not HoldKind.SECONDS:
        yield "held", node.name

    if (work := node.active_work) is None:
        return
    if work.problem:
        yield "problem", node.name, work.attempts, work.problem
    elif work.wait_kind is WaitKind.NOT_REBOOTING:
        yield "not rebooting", node.name, work.attempts
    elif WorkChoice.RETRY in work.choices and work.result.status is ExecStatus.UNKNOWN:
        yield "retry", node.name, work.attempts  # not for exit code 255, which every reboot over ssh can cause


class AttentionBell:
    """Rings once each time that the run comes to need the user."""

    def __init__(self, ring: Callable[[], object]) -> None:
        self._ring = ring
        self._needs = frozenset[Hashable]()

    def update(self, run: Run | None) -> None:
        previous = self._needs
        self._needs = frozenset[Hashable](_iter_needs(run) if run is not None else ())
        if self._needs - previous:
            self._ring()
