"""Which waits --timeout ends although no step times them, and which keep their own rules."""

from tests.tables import for_each
from tests.unit.maintenance.cases import FAILED, NOW, THREE, summarize
from zktui.maintenance.engine.stalls import fail_if_stalled
from zktui.maintenance.model.node_checks import CheckWait
from zktui.maintenance.model.options import NodeCheck
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.safety.lease.run_header import RunStatus

DRAINING = THREE.own_cordon(NodeStep.DRAIN).given(timeout=30).track("zk-0", PodStep.GATE)
PAUSED = DRAINING.run(status=RunStatus.PAUSED)
CHECKING = DRAINING.run(check_wait=CheckWait(NodeCheck.AGENTS, "node-1", "agents", "", since=NOW))
TIMED_OUT = "fail timeout"
BLOCKED = "block timeout"


def poll(ctx, seconds):
    for _ in range(seconds):
        if fail_if_stalled(ctx):
            break
        ctx.now += 1
    return ctx


@for_each(
    {
        "drain": (DRAINING, TIMED_OUT),
        "no --timeout": (DRAINING.given(timeout=0), "drain"),
        "hold": (DRAINING.at(NodeStep.HOLD), "hold"),
        "resumed hold without the Lease": (DRAINING.at(NodeStep.HOLD).lease_state(acquired=frozenset()), BLOCKED),
        "pause at a terminal": (PAUSED, "pause"),
        "pause without a terminal": (PAUSED.pause_state(has_terminal=False), BLOCKED),
        "node check": (CHECKING, "drain"),
        "node check that has missed its own limit": (CHECKING.given(hold_timeout=1), TIMED_OUT),
        "eviction in doubt": (DRAINING.pod_waited("zk-0", -60), "drain"),
    }
)
def test_wait_of_40_seconds(case, expected):
    assert summarize(poll(case.context, 40)) == expected


@for_each(
    {
        "Lease": (DRAINING.lease_state(renewed_at={}).lease_is(holder="bob@desk"), "bob@desk"),
        "failed read": (DRAINING.read("target_nodes", FAILED), FAILED["reason"]),
        "step": (DRAINING.run(message="Waiting for zk-0"), "Waiting for zk-0"),
    }
)
def test_timeout_names_the_wait(case, expected):
    assert expected in poll(case.context, 40).run.reason


def test_new_step_restarts_the_timeout_and_a_retry_does_not():
    ctx = poll(DRAINING.context, 25)
    ctx.update_pod("uid-zk-0", step=PodStep.EVICT)
    assert summarize(poll(ctx, 25)) == "drain"
    ctx.update_pod("uid-zk-0", step=PodStep.GATE)
    assert summarize(poll(ctx, 10)) == TIMED_OUT


def test_run_that_was_suspended_gets_a_chance_to_go_on():
    ctx = poll(DRAINING.context, 1)
    ctx.now += 600
    assert not fail_if_stalled(ctx)
