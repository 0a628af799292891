"""The service through which front ends plan and execute changes of a workload."""

import asyncio
import math
from collections.abc import Callable

from msgspec import Struct

from zktui.core.interfaces import Rejection, Reply, Success, failure_reason
from zktui.core.kube.api_resources import STATEFULSETS
from zktui.core.kube.unstructured import Unstructured
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.rollout import deploy
from zktui.operations.rollout.apply import ApplyResult
from zktui.operations.rollout.deploy import DeployPlan, DeployResult
from zktui.operations.rollout.manager_advice import check_manager
from zktui.operations.rollout.manifest import DeploySpec
from zktui.operations.rollout.partition import build_forget_patch, get_original_partition, get_partition, is_paused
from zktui.operations.rollout.preconditions import (
    build_read_stop,
    build_resume_options,
    check_earlier_rollout,
    is_resumable,
    list_resume_stops,
)
from zktui.operations.rollout.result import AbortCause, RolloutResult, RolloutStatus
from zktui.operations.rollout.review import build_replacement, list_replaced_pods
from zktui.operations.rollout.revisions import Revision, list_revisions
from zktui.operations.rollout.rolling_update import MEMBER_TIMEOUT, RollingUpdate
from zktui.operations.rollout.snapshot import (
    POLL_INTERVAL,
    RolloutClients,
    RolloutSnapshot,
    read_snapshot,
    read_stable_snapshot,
    summarize_snapshot,
)
from zktui.operations.rollout.update_plan import (
    UpdateAction,
    UpdatePlan,
    UpdateRequest,
    build_update_plan,
    find_foreign_pause,
    refuse_update,
)
from zktui.operations.summary import ProgressEvent, build_read_only_stop
from zktui.safety.gates.splits import find_final_stop
from zktui.safety.model.errors import READ_ONLY_REASON, ReadOnlyError, RunStartError
from zktui.safety.model.options import DEFAULT_OPTIONS, StopOptions
from zktui.safety.model.review import Review
from zktui.safety.review.request import StopRequest
from zktui.safety.review.reviewer import StopReviewer
from zktui.util.structs import replace
from zktui.util.text import format_duration

PAUSE_WATCH_SECONDS = 10.0
"""How long a pause must last under a manager. Pravega's operator ends it within 2s."""


class RolloutOverview(Struct, frozen=True):
    """The members' current state and the StatefulSet's revision history."""

    snapshot: RolloutSnapshot
    revisions: Reply[tuple[Revision, ...]]


def _never() -> bool:
    return False


class RolloutService:
    """Plans changes of a workload, and executes them. Planning changes nothing and never raises."""

    def __init__(self, clients: RolloutClients, *, read_only: bool, read_only_reason: str = READ_ONLY_REASON) -> None:
        self.clients = replace(clients, read_only=read_only)
        self.read_only = read_only
        self.read_only_reason = read_only_reason
        self._read_only_review = Review(findings=(build_read_only_stop(read_only_reason),))

    async def read_overview(self, ensemble: Ensemble) -> RolloutOverview:
        snapshot, revisions = await asyncio.gather(
            read_stable_snapshot(ensemble, self.clients), list_revisions(self.clients.objects, ensemble.statefulset)
        )
        return RolloutOverview(snapshot, revisions)

    async def plan_update(
        self,
        ensemble: Ensemble,
        request: UpdateRequest,
        on_progress: Callable[[str], object] = lambda _: None,
        *,
        options: StopOptions = DEFAULT_OPTIONS,
        plan_only: bool = False,
    ) -> UpdatePlan:
        """Return the update's steps and their review. With `plan_only`, read-only mode does not block it.

        `on_progress` receives the reason for any wait on the Lease.
        """
        client = self.clients.objects
        action = request.action
        reply = await client.read(STATEFULSETS, ensemble.namespace, ensemble.name)
        if not isinstance(reply, Success):
            return refuse_update(ensemble, request, build_read_stop(reply, f"StatefulSet {ensemble.name}"))

        revisions = await list_revisions(client, ensemble.statefulset) if action.ends_update else None
        snapshot = None if action is UpdateAction.PAUSE else await read_stable_snapshot(ensemble, self.clients)
        plan = build_update_plan(
            request,
            ensemble,
            document=reply.value,
            snapshot=snapshot,
            history=revisions,
            timestamp=self.clients.clock.timestamp(),
        )
        if plan.no_change_reason or plan.review.blockers:
            return plan
        if self.read_only and not plan_only:
            return replace(plan, review=self._read_only_review)

        if action is UpdateAction.PAUSE:  # A pause only keeps members from being stopped.
            plan = replace(plan, review=Review(options))
        else:
            plan = replace(plan, review=await self._review(plan, reply.value, options, on_progress))
        return replace(plan, review=plan.review.add(check_manager(reply.value, self.clients.clock.timestamp(), plan)))

    async def _review(
        self, plan: UpdatePlan, statefulset: Unstructured, options: StopOptions, on_progress: Callable[[str], object]
    ) -> Review:
        reviewer = StopReviewer(self.clients, plan.ensemble, read_only=self.read_only)
        await reviewer.read(on_progress)
        snapshot = summarize_snapshot(reviewer.monitor)

        request = StopRequest(plan.way, options, build_replacement(self.clients, plan.template, plan.patch))
        pods = list_replaced_pods(snapshot, plan.way, get_original_partition(statefulset), plan.revision)
        review = await reviewer.review(request, pods)
        if plan.request.action.ends_update or snapshot.failed or find_final_stop(review.findings):
            return review

        pause = find_foreign_pause(statefulset, snapshot)
        advice = pause.advice if pause is not None else ""
        return review.add(check_earlier_rollout(snapshot, is_paused=is_paused(statefulset), advice=advice))

    async def execute_update(
        self,
        plan: UpdatePlan,
        on_progress: Callable[[ProgressEvent], None],
        should_stop: Callable[[], bool] = _never,
        *,
        should_wait: Callable[[], bool] = _never,
        timeout: float = MEMBER_TIMEOUT,
    ) -> RolloutResult:
        """Replace the members one by one until all have rejoined. After a stop, the remaining members stay held.

        Raises `RunStartError` if nothing was started, as for a stop that the review's options do not acknowledge.
        """
        self._check_allowed(plan.review)
        if plan.no_change_reason:
            raise RunStartError(plan.no_change_reason, "Nothing was changed.")
        if plan.request.action is UpdateAction.PAUSE:
            # Never cancel a change that is in flight.
            return await asyncio.shield(self._pause(plan, should_stop))

        rollout = RollingUpdate(
            plan.ensemble,
            self.clients,
            on_progress,
            timeout=timeout,
            should_stop=should_stop,
            should_wait=should_wait,
            review=plan.review,
            way=plan.way,
        )
        return await rollout.run(plan.patch)

    async def _pause(self, plan: UpdatePlan, should_stop: Callable[[], bool]) -> RolloutResult:
        ensemble = plan.ensemble
        started_at = self.clients.clock.now()
        change = plan.patch or {}
        reply = await self.clients.objects.patch(STATEFULSETS, ensemble.namespace, ensemble.name, change)
        seconds = self.clients.clock.now() - started_at

        if isinstance(reply, Success):
            if plan.manager and (failure := await self._verify_pause(plan, should_stop)) is not None:
                return failure
            condition = f", unless {plan.manager} resets it later" if plan.manager else ""
            message = f"Rollouts of {ensemble.name} are paused (partition {plan.replicas}){condition}."
            snapshot = await read_snapshot(ensemble, self.clients)
            return RolloutResult(
                RolloutStatus.DONE,
                message,
                seconds,
                resume_options=build_resume_options(snapshot, plan.review.options),
                resume_stops=list_resume_stops(snapshot),
                is_resumable=is_resumable(snapshot),
            )

        if isinstance(reply, Rejection):
            message = f"Cannot pause the rollout: {reply.message}"
            cause = AbortCause.PATCH_REJECTED
            return RolloutResult(RolloutStatus.FAILED, message, seconds, forbidden=reply.is_forbidden, cause=cause)
        message = f"The rollout may or may not be paused: {failure_reason(reply)}"
        return RolloutResult(RolloutStatus.FAILED, message, seconds, cause=AbortCause.OUTCOME_UNKNOWN)

    async def _verify_pause(self, plan: UpdatePlan, should_stop: Callable[[], bool]) -> RolloutResult | None:
        """Watch the partition for `PAUSE_WATCH_SECONDS`. Return None if the last read shows that it held."""
        clock = self.clients.clock
        objects = self.clients.objects
        ensemble = plan.ensemble
        started_at = clock.now()
        while True:
            await clock.sleep(POLL_INTERVAL)
            reply = await objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
            seconds = clock.now() - started_at
            if isinstance(reply, Success) and get_partition(reply.value) < plan.replicas:
                await objects.patch(STATEFULSETS, ensemble.namespace, ensemble.name, build_forget_patch(reply.value))
                message = (
                    f"Rollouts of {ensemble.name} are not paused: the partition was reset within "
                    f"{format_duration(math.ceil(seconds))}. A change of the pod template restarts the members at once"
                )
                cause = AbortCause.PARTITION_CHANGED
                return RolloutResult(RolloutStatus.BLOCKED, message, seconds, cause=cause, manager=plan.manager)

            is_over = seconds >= PAUSE_WATCH_SECONDS
            if is_over and isinstance(reply, Success):
                return None
            if is_over or should_stop():
                status = RolloutStatus.BLOCKED if is_over else RolloutStatus.STOPPED
                reason = failure_reason(reply) if is_over else "the check was interrupted"
                message = f"The partition was set, but whether {plan.manager} has reset it is unknown: {reason}"
                return RolloutResult(status, message, seconds, cause=AbortCause.OUTCOME_UNKNOWN, manager=plan.manager)

    async def plan_deploy(
        self,
        spec: DeploySpec,
        on_progress: Callable[[str], object] = lambda _: None,
        *,
        options: StopOptions = DEFAULT_OPTIONS,
        force: bool = False,
        preview_only: bool = False,
        plan_only: bool = False,
    ) -> DeployPlan:
        """Plan a deploy with dry runs. With `preview_only`, nothing is reviewed. `plan_only` is as for an update."""
        is_refused = self.read_only and not (preview_only or plan_only)
        plan = await deploy.plan_deploy(
            self.clients, spec, on_progress, options, force=force, preview_only=preview_only or is_refused
        )
        if is_refused and not plan.review.blockers:
            return replace(plan, review=self._read_only_review)
        if find_final_stop(plan.review.findings):
            return plan
        live = next((result.before for result in plan.results if result.replaces_members), None) or {}
        return replace(plan, review=plan.review.add(check_manager(live, self.clients.clock.timestamp())))

    async def execute_deploy(
        self,
        plan: DeployPlan,
        on_applied: Callable[[ApplyResult], object],
        on_progress: Callable[[ProgressEvent], None],
        should_stop: Callable[[], bool] = _never,
        *,
        should_wait: Callable[[], bool] = _never,
        timeout: float = MEMBER_TIMEOUT,
    ) -> DeployResult:
        """Apply each object, and wait until the members are in quorum. `on_applied` receives each object's result.

        Raises as `execute_update` does.
        """
        self._check_allowed(plan.review)
        return await deploy.execute_deploy(
            self.clients, plan, on_applied, on_progress, should_stop, should_wait=should_wait, timeout=timeout
        )

    def _check_allowed(self, review: Review) -> None:
        if self.read_only:
            raise ReadOnlyError(self.read_only_reason, "Nothing was changed.")
        review.require_start()
