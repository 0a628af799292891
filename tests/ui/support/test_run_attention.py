"""Tests that the bell rings once each time that a run comes to need the user."""

import pytest
from msgspec.structs import replace

from tests.ui.maintenance import run_states, work_states
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.safety.lease.run_header import RunStatus
from zktui.tui.support.run_attention import AttentionBell

PLAIN, WORK = run_states.STATES, work_states.STATES


def count_rings(*runs):
    """Show each run twice, and return the number of rings for each."""
    rings = []
    bell = AttentionBell(lambda: rings.append(rings.pop() + 1))
    for run in runs:
        rings.append(0)
        bell.update(run)
        bell.update(run)
    return rings


@pytest.mark.parametrize(
    "run",
    [
        PLAIN["hold"](),
        PLAIN["blocked-quorum"](),
        PLAIN["failed"](),
        replace(PLAIN["paused"](), reason="node-3 was uncordoned by someone else"),
        WORK["failed"](),
        WORK["unknown"](),
        WORK["held"](),
        WORK["not-rebooting"](),
    ],
)
def test_rings_once_and_is_armed_again(run):
    assert count_rings(None, run, PLAIN["gates"](), run) == [0, 1, 0, 1]


def test_stays_silent_while_the_run_needs_nobody():
    timed = replace(PLAIN["hold"](), plan=run_states.make_plan(Options(hold=Hold(HoldKind.SECONDS, 60.0))))
    runs = [PLAIN[name]() for name in ("gates", "waiting", "paused", "aborting", "aborted", "done")]
    assert not any(
        count_rings(*runs, timed, WORK["running"](), WORK["waiting"](), WORK["cut-off"](), WORK["still-up"]())
    )


def test_rings_for_a_retry_that_failed_between_two_updates():
    assert count_rings(WORK["failed"](), work_states.make_failed_run(attempts=2)) == [1, 1]


def test_accepting_a_failure_does_not_ring_although_a_retry_stays_on_offer():
    failed = WORK["failed"]()
    accepted = work_states.make_run(replace(failed.node.work, problem="", failure_accepted=True))
    assert count_rings(failed, accepted) == [1, 0]


def test_pausing_and_resuming_does_not_ring_again():
    held = PLAIN["hold"]()
    assert count_rings(held, replace(held, status=RunStatus.PAUSED), held) == [1, 0, 0]
