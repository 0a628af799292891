"""Fixed states of a run with --exec and --until."""

from msgspec.structs import replace

from tests.ui.fakes import NOW
from tests.ui.maintenance import run_states
from zktui.core.kube.objects import NodeInfo
from zktui.maintenance.model.node_work import (
    ExecOutput,
    ExecStatus,
    NodeCommandResult,
    NodeHealth,
    NodeWork,
    WaitKind,
    WorkChoice,
    WorkOutcome,
)
from zktui.maintenance.model.options import NO_HOLD, ExecCommand, Hold, Options, Until
from zktui.maintenance.model.run import NodeStep
from zktui.safety.lease.run_header import RunStatus

OPTIONS = Options(exec=ExecCommand("ssh {node} sudo reboot"), until=Until.REBOOTED, hold=NO_HOLD)
BEFORE, AFTER = NodeInfo("boot-1", "6.1.0-17", "v1.31.2"), NodeInfo("boot-2", "6.1.0-18", "v1.31.2")
UNCHANGED = NodeHealth(BEFORE, BEFORE, heartbeat_at=NOW - 3)
REBOOTED = NodeHealth(BEFORE, AFTER, heartbeat_at=NOW - 1)
ALL_CHOICES = (WorkChoice.RETRY, WorkChoice.CONTINUE, WorkChoice.LEAVE)
OUTPUT = ExecOutput("node-3", 1, ("Reading package lists...", "[red]E:[/] Could not get lock"), 2)
AWAITING_REBOOT = "Waiting for node-3 to reboot: its boot ID has not changed"


def update_node(run, **changes):
    return replace(run, nodes=(run.nodes[0], replace(run.nodes[1], **changes), *run.nodes[2:]))


def make_run(work, health=UNCHANGED, options=OPTIONS):
    """Return a run that holds node-3."""
    run = update_node(run_states.make_hold_run(), work=work, health=health)
    return replace(run, plan=replace(run.plan, options=options), note="")


def make_work(status, exit_code=None, **changes):
    return replace(NodeWork("boot-1", 1, NodeCommandResult(status, exit_code)), **changes)


def make_failed_run(options=OPTIONS, attempts=1):
    problem = "The command for node-3 exited with code 1"
    work = make_work(ExecStatus.FAILED, 1, problem=problem, choices=ALL_CHOICES, attempts=attempts)
    return make_run(work, options=options)


def make_unknown_run():
    problem = "The outcome of the command for node-3 is unknown: it was interrupted"
    work = make_work(ExecStatus.UNKNOWN, problem=problem, choices=ALL_CHOICES)
    return make_run(work, options=replace(OPTIONS, until=None))


def make_cut_off_run(kind=WaitKind.ORDINARY, waiting_for=AWAITING_REBOOT):
    return make_run(make_work(ExecStatus.FAILED, 255, waiting_for=waiting_for, choices=ALL_CHOICES, wait_kind=kind))


def make_held_run():
    work = make_work(ExecStatus.SUCCEEDED, 0, outcome=WorkOutcome.COMPLETED)
    run = make_run(work, REBOOTED, replace(OPTIONS, hold=Hold()))
    return update_node(run, durations=(*run.nodes[1].durations, (NodeStep.HOLD, 47.0)))


def make_done_run():
    """Return a completed run that rebooted node-4 and left node-3 cordoned."""
    run = run_states.make_ended_run(RunStatus.DONE)
    rebooted = make_work(ExecStatus.SUCCEEDED, 0, outcome=WorkOutcome.COMPLETED)
    left = make_work(ExecStatus.FAILED, 1, outcome=WorkOutcome.LEFT_CORDONED)
    nodes = (
        replace(run.nodes[0], work=rebooted, health=REBOOTED),
        replace(run.nodes[1], step=NodeStep.LEFT_CORDONED, cordoned_by_us=True, work=left, health=UNCHANGED),
    )
    run = replace(run, plan=replace(run.plan, options=OPTIONS), nodes=nodes, current=2, message="")
    return run_states.add_outcome(run)


STATES = {
    "running": lambda: make_run(make_work(ExecStatus.RUNNING, waiting_for="Running the command for node-3")),
    "waiting": lambda: make_run(
        make_work(ExecStatus.SUCCEEDED, 0, waiting_for=AWAITING_REBOOT, choices=ALL_CHOICES[1:])
    ),
    "cut-off": make_cut_off_run,
    "still-up": lambda: make_cut_off_run(WaitKind.STILL_UP),
    "not-rebooting": lambda: make_cut_off_run(WaitKind.NOT_REBOOTING, "node-3 is still up, with the same boot ID"),
    "failed": make_failed_run,
    "failed-without-until": lambda: make_failed_run(replace(OPTIONS, until=None)),
    "failed-paused": lambda: replace(make_failed_run(), status=RunStatus.PAUSED),
    "unknown": make_unknown_run,
    "held": make_held_run,
    "done": make_done_run,
}


def make_engine(run):
    engine = run_states.make_engine(run)
    engine.exec_output = OUTPUT
    return engine
