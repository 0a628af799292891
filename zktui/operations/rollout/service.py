"""The service through which front ends plan and execute changes of a workload."""

import asyncio
import math
from collections.abc import Callable

from msgspec import Struct

from zktui.core.interfaces import Rejection, Reply, Success, failure_reason
from zktui.core.kube.api_resources import STATEFULSETS
from zktui.core.kube.unstructured import Unstructured, get_mapping
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.rollout import deploy
from zktui.operations.rollout.apply import ApplyResult
from zktui.operations.rollout.deploy import DeployPlan, DeployResult
from zktui.operations.rollout.findings import review_replacements
from zktui.operations.rollout.manager_advice import check_manager
from zktui.operations.rollout.manifest import DeploySpec
from zktui.operations.rollout.partition import build_forget_patch, get_original_partition, get_partition, is_paused
from zktui.operations.rollout.preconditions import (
    NO_WAIVERS,
    Waivers,
    find_obstacles,
    find_split_obstacle,
    format_resume_command,
    is_resumable,
    list_resume_obstacles,
    obstacle_from_reply,
)
from zktui.operations.rollout.result import AbortCause, RolloutResult, RolloutStatus
from zktui.operations.rollout.revisions import Revision, list_revisions
from zktui.operations.rollout.rolling_update import MEMBER_TIMEOUT, RollingUpdate
from zktui.operations.rollout.snapshot import (
    POLL_INTERVAL,
    RolloutClients,
    RolloutSnapshot,
    read_snapshot,
    read_stable_snapshot,
)
from zktui.operations.rollout.update_plan import (
    UpdateAction,
    UpdatePlan,
    UpdateRequest,
    build_update_plan,
    find_foreign_pause,
    is_update_open,
)
from zktui.operations.summary import Obstacle, ObstacleCode, ProgressEvent
from zktui.safety.gates.restart_checks import RESTART_CODES, require_acknowledged
from zktui.safety.model.errors import READ_ONLY_REASON, ConfirmationMissingError, ReadOnlyError, RunStartError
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
        self._read_only_obstacle = Obstacle(ObstacleCode.READ_ONLY, read_only_reason.removesuffix("."))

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
    ) -> UpdatePlan:
        """Return the update's steps and obstacles.

        `on_progress` receives the reason for any wait on the Lease.
        """
        client = self.clients.objects
        action = request.action
        reply = await client.read(STATEFULSETS, ensemble.namespace, ensemble.name)
        if not isinstance(reply, Success):
            obstacle = obstacle_from_reply(reply, f"StatefulSet {ensemble.name}")
            return UpdatePlan(ensemble, request, obstacles=(obstacle,))

        ends_update = action in (UpdateAction.UNDO, UpdateAction.RESUME)
        revisions = await list_revisions(client, ensemble.statefulset) if ends_update else None
        snapshot = None if action is UpdateAction.PAUSE else await read_stable_snapshot(ensemble, self.clients)
        plan = build_update_plan(
            request,
            ensemble,
            document=reply.value,
            snapshot=snapshot,
            history=revisions,
            timestamp=self.clients.clock.timestamp(),
        )
        if plan.fatal_obstacle is not None:
            return plan
        if self.read_only:
            return replace(plan, obstacles=(self._read_only_obstacle,))

        if snapshot is not None:  # A pause only keeps members from being stopped.
            plan = await self._review(plan, reply.value, snapshot, on_progress)
        warnings = check_manager(reply.value, self.clients.clock.timestamp(), plan)
        return replace(plan, findings=(*warnings, *plan.findings))

    async def _review(
        self,
        plan: UpdatePlan,
        statefulset: Unstructured,
        snapshot: RolloutSnapshot,
        on_progress: Callable[[str], object],
    ) -> UpdatePlan:
        action = plan.request.action
        ends_update = action in (UpdateAction.UNDO, UpdateAction.RESUME)
        obstacles = await find_obstacles(snapshot, self.clients, on_progress, allow_open_update=ends_update)
        if pause := find_foreign_pause(statefulset, snapshot):
            obstacles = tuple(
                replace(obstacle, hint=pause.hint) if obstacle.code is ObstacleCode.UPDATE_IN_PROGRESS else obstacle
                for obstacle in obstacles
            )
        if is_paused(statefulset) and not ends_update and not is_update_open(snapshot) and is_resumable(snapshot):
            held = Obstacle(
                ObstacleCode.HELD, "Rollouts are paused", f"Resume first: {format_resume_command(snapshot)}"
            )
            obstacles = (*obstacles, held)

        findings = await review_replacements(
            self.clients,
            snapshot,
            get_original_partition(statefulset),
            plan.revision,
            template=get_mapping(plan.patch, "spec", "template") if action is UpdateAction.UNDO else None,
            patch=plan.patch,
            repairs=RESTART_CODES if plan.rollback else (),  # The template that it removes may be the greater danger.
        )
        if split := find_split_obstacle(findings):
            return replace(plan, obstacles=(split,))
        return replace(plan, obstacles=obstacles, findings=findings)

    async def execute_update(
        self,
        plan: UpdatePlan,
        confirmation: str,
        on_progress: Callable[[ProgressEvent], None],
        should_stop: Callable[[], bool] = _never,
        *,
        should_wait: Callable[[], bool] = _never,
        timeout: float = MEMBER_TIMEOUT,
        dwell: float | None = None,
        waivers: Waivers = NO_WAIVERS,
    ) -> RolloutResult:
        """Replace the members one by one until all have rejoined. After a stop, the remaining members stay held.

        Raises `RunStartError` if nothing was started: `ConfirmationMissingError` if `confirmation` does not match the
        plan's, and `UnacknowledgedFindingError` if `waivers` lacks the code of a stop.
        """
        self._check_allowed(plan.fatal_obstacle, confirmation, plan.confirmation)
        require_acknowledged(plan.findings, waivers.acknowledged)
        if plan.request.action is UpdateAction.PAUSE:
            # Never cancel a change that is in flight.
            return await asyncio.shield(self._pause(plan, should_stop))

        rollout = RollingUpdate(
            plan.ensemble,
            self.clients,
            on_progress,
            timeout=timeout,
            dwell=dwell,
            should_stop=should_stop,
            should_wait=should_wait,
            waivers=replace(waivers, overridden=plan.obstacles),
            rollback=plan.rollback,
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
            waivers = Waivers(overridden=list_resume_obstacles(snapshot))
            return RolloutResult(
                RolloutStatus.DONE, message, seconds, waivers=waivers, is_resumable=is_resumable(snapshot)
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
        force: bool = False,
        preview_only: bool = False,
    ) -> DeployPlan:
        """Plan a deploy with dry runs. With `preview_only` it will not be executed, so no gate is checked."""
        plan = await deploy.plan_deploy(
            self.clients, spec, on_progress, force=force, preview_only=preview_only or self.read_only
        )
        if self.read_only and not preview_only and plan.fatal_obstacle is None:
            return replace(plan, obstacles=(self._read_only_obstacle,))
        if split := find_split_obstacle(plan.findings):
            return replace(plan, obstacles=(split,), findings=())
        live = next((result.before for result in plan.results if result.replaces_members), None) or {}
        return replace(plan, findings=(*check_manager(live, self.clients.clock.timestamp()), *plan.findings))

    async def execute_deploy(
        self,
        plan: DeployPlan,
        confirmation: str,
        on_applied: Callable[[ApplyResult], object],
        on_progress: Callable[[ProgressEvent], None],
        should_stop: Callable[[], bool] = _never,
        *,
        should_wait: Callable[[], bool] = _never,
        timeout: float = MEMBER_TIMEOUT,
        dwell: float | None = None,
        waivers: Waivers = NO_WAIVERS,
    ) -> DeployResult:
        """Apply each object, and wait until the members are in quorum. `on_applied` receives each object's result.

        Raises as `execute_update` does.
        """
        self._check_allowed(plan.fatal_obstacle, confirmation, plan.confirmation)
        require_acknowledged(plan.findings, waivers.acknowledged)
        waivers = replace(waivers, overridden=plan.obstacles)
        return await deploy.execute_deploy(
            self.clients,
            plan,
            on_applied,
            on_progress,
            should_stop,
            should_wait=should_wait,
            timeout=timeout,
            dwell=dwell,
            waivers=waivers,
        )

    def _check_allowed(self, fatal_obstacle: Obstacle | None, confirmation: str, expected: str) -> None:
        if self.read_only:
            raise ReadOnlyError(self.read_only_reason, "Nothing was changed.")
        if fatal_obstacle is not None:
            hint = f"{fatal_obstacle.hint} {fatal_obstacle.command or ''}".rstrip()
            raise RunStartError(f"{fatal_obstacle.text}. Nothing was changed.", hint)
        if confirmation != expected:
            raise ConfirmationMissingError(f"Not confirmed. Type {expected} to confirm.", "Nothing was changed.")
