"""Finds the member that a restart names, and has its eviction reviewed."""

from collections.abc import Callable

from zktui.core.zookeeper.types import Ensemble
from zktui.operations.restart.model import LEADER, RestartClients, RestartRequest, RestartReview
from zktui.safety.model.ways import Way
from zktui.safety.review.request import StopRequest
from zktui.safety.review.reviewer import StopReviewer


async def review_restart(
    clients: RestartClients,
    ensemble: Ensemble,
    request: RestartRequest,
    on_progress: Callable[[str], object],
    *,
    read_only: bool,
) -> RestartReview:
    """Return the review. `on_progress` receives the reason for a wait for someone else's Lease. Never raises."""
    reviewer = StopReviewer(clients, ensemble, read_only=read_only)
    monitor = reviewer.monitor
    stop = StopRequest(Way.EVICTION, request.options)
    snapshot = await reviewer.read(on_progress)
    ensemble = monitor.ensemble

    pod = monitor.find_pod(request.member)
    if pod is None and request.member == LEADER and (leader := snapshot.find_leader(ensemble)):
        pod = next(pod for pod in snapshot.get_member_pods(ensemble) if pod.key == leader.pod)
    if pod is not None:
        review = await reviewer.review(stop, [pod])
        return RestartReview(monitor.ensemble, request, review, monitor.find_member(pod.uid))

    if failure := reviewer.find_read_failure():
        review = reviewer.refuse(stop, failure)
    elif request.member == LEADER:
        quorum = snapshot.evaluate_quorum(ensemble, snapshot.at)
        review = reviewer.refuse_member(stop, f"No leader of {ensemble.name} is known ({quorum.describe()})")
    else:
        review = reviewer.refuse_member(stop, f"Pod {request.member} does not exist now")
    return RestartReview(ensemble, request, review)
