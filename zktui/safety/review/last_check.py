"""Repeats a review under the Lease, right before a drill or a repair stops members."""

from collections.abc import Awaitable, Callable, Sequence

from zktui.core.interfaces import Clock
from zktui.core.kube.objects import Pod
from zktui.safety.lease.lock import LeaseLock
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.finding import DISRUPTION_CODE
from zktui.safety.model.review import Review
from zktui.safety.monitor.member_monitor import GATE_POLL_INTERVAL, MemberMonitor
from zktui.safety.monitor.quorum_tally import ANNOUNCE_AFTER
from zktui.safety.review.gate_findings import describe_remedy
from zktui.safety.review.judge import judge_stop
from zktui.safety.review.request import StopRequest
from zktui.safety.snapshot.restart_facts import RestartFacts
from zktui.util.structs import replace
from zktui.util.text import format_duration

GATE_TIMEOUT = 60.0
"""Seconds, beyond the stabilization period, for which gates are awaited that can open by themselves."""


def judge_again(
    monitor: MemberMonitor,
    request: StopRequest,
    pods: Sequence[Pod],
    locks: Sequence[LeaseLock],
    accepted_disruptions: frozenset[str] = frozenset(),
) -> Review:
    """Judge the stop on the monitor's latest poll, without the facts that only the first review reads.

    A disruption that the first review has not shown is not accepted.
    """
    review = judge_stop(monitor, request, pods, RestartFacts(), locks)
    if review.disruptions <= accepted_disruptions:
        return review
    options = replace(request.options, acknowledged=request.options.acknowledged - {DISRUPTION_CODE})
    return replace(review, options=options)


async def wait_until_clear(
    monitor: MemberMonitor,
    clock: Clock,
    locks: Sequence[LeaseLock],
    read_review: Callable[[], Awaitable[Review]],
    on_wait: Callable[[str], object] = lambda _: None,
) -> Review:
    """Renew the Leases and call `read_review` until nothing holds the stop back, and return that review.

    Raises `RunStartError` for a finding that outlasts a late reply or an election, and after the timeout.
    """
    started_at = clock.now()
    problems_since: float | None = None
    reported: list[str] | None = None
    while True:
        renewals = [await lock.renew() for lock in locks]
        review = await read_review()
        now = clock.now()
        closed = {gate.name: gate for gate in (*review.gates, *review.waiting_gates) if not gate.is_open}
        if all(renewals) and not closed and not review.problems:
            return review

        if not review.problems:
            problems_since = None
        elif problems_since is None:
            problems_since = now
        timeout = GATE_TIMEOUT + monitor.ensemble.stabilization_period
        is_over = now - started_at >= timeout
        if problems_since is not None and (is_over or now - problems_since >= ANNOUNCE_AFTER):
            review.require_start()

        awaited = [f'check "{name.label}" ({gate.evidence})' for name, gate in closed.items()] or ["the Lease renewal"]
        if is_over:
            hint = next(map(describe_remedy, closed.values()), "")
            raise RunStartError(f"Timed out after {format_duration(timeout)} waiting for {awaited[0]}.", hint)

        names = [name.value for name in closed]
        if names != reported and (closed or not review.problems):
            reported = names
            on_wait(f"Waiting for {'; '.join(awaited)}")
        await clock.sleep(GATE_POLL_INTERVAL)
