"""Plans a deploy against the live objects, applies the manifest, and waits for the members."""

from collections.abc import Callable, Iterator, Sequence

from msgspec import Struct

from zktui.core.advice import command_hints
from zktui.core.discovery.workloads import detect_ensemble
from zktui.core.interfaces import Rejection, Success, failure_reason
from zktui.core.kube.api_resources import STATEFULSETS
from zktui.core.kube.objects import StatefulSet
from zktui.core.kube.required_objects import RequiredObject
from zktui.core.kube.unstructured import get_mapping, get_text
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.rollout.apply import ApplyResult, ApplyStatus, apply_object, describe_warnings, preview
from zktui.operations.rollout.leftover_claims import check_leftover_claims
from zktui.operations.rollout.live_spec import keep_live_values
from zktui.operations.rollout.manifest import DeploySpec, find_heap_error, render_manifest
from zktui.operations.rollout.partition import build_hold_patch
from zktui.operations.rollout.preconditions import (
    build_read_stop,
    check_earlier_rollout,
)
from zktui.operations.rollout.result import RolloutResult
from zktui.operations.rollout.review import build_replacement, list_replaced_pods
from zktui.operations.rollout.rolling_update import MEMBER_TIMEOUT, RollingUpdate, create_lease_lock
from zktui.operations.rollout.snapshot import RolloutClients, RolloutSnapshot, summarize_snapshot
from zktui.operations.rollout.wait import is_ensemble_healthy, list_unready_reasons, wait_until_healthy
from zktui.operations.summary import CONFLICT_CODE, INVALID_REQUEST_CODE, ProgressEvent
from zktui.safety.gates.peer_links import BROKEN_PATH_CODE, PEER_CONNECTIONS_CODE
from zktui.safety.gates.splits import find_final_stop
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.finding import PERMISSION_CODE, Finding, FindingLevel
from zktui.safety.model.options import StopOptions
from zktui.safety.model.review import NO_REVIEW, Review
from zktui.safety.model.ways import Way
from zktui.safety.review.request import StopRequest
from zktui.safety.review.reviewer import StopReviewer
from zktui.util.structs import replace
from zktui.util.text import format_count

_REPAIRS_BY_KIND = {
    "Service": (PEER_CONNECTIONS_CODE, BROKEN_PATH_CODE),
    "PodDisruptionBudget": ("no-budget", "budget-closed"),
}
"""The stops whose cause a changed object of each kind may remove. The rollout's gates test again after the change."""


class DeployPlan(Struct, frozen=True):
    """The changes that a deploy would make, and their review."""

    spec: DeploySpec
    """The requested spec, with the live values of the settings that it omits."""
    existing: Ensemble | None = None
    """The ensemble that already has this name."""
    results: tuple[ApplyResult, ...] = ()
    """The dry-run result of each object."""
    review: Review = NO_REVIEW
    force: bool = False

    @property
    def replaces_members(self) -> bool:
        return any(result.replaces_members for result in self.results)

    @property
    def change_count(self) -> int:
        """The number of objects that are created or changed."""
        return sum(result.status is not ApplyStatus.UNCHANGED for result in self.results)


class DeployResult(Struct, frozen=True):
    """The result of a deploy."""

    results: tuple[ApplyResult, ...]
    """The results of the objects that were sent, in order. The last one may have been rejected."""
    stopped: bool = False
    rollout: RolloutResult | None = None
    """The result of the rolling update, if the members were replaced."""
    snapshot: RolloutSnapshot | None = None
    """The last snapshot, if the deploy waited for the members."""
    unready_reasons: tuple[str, ...] = ()
    error: str = ""
    """The reason why the members could not be read after everything was applied."""

    @property
    def rejected(self) -> ApplyResult | None:
        """The result of the object that was not accepted. Nothing was sent after it."""
        return next((result for result in self.results if not result.status.is_accepted), None)

    @property
    def is_unknown(self) -> bool:
        """Whether the server did not reply for the last object, which may have been applied nevertheless."""
        return self.rejected is not None and self.rejected.status is ApplyStatus.UNKNOWN

    @property
    def is_healthy(self) -> bool:
        return self.snapshot is not None and is_ensemble_healthy(self.snapshot)

    @property
    def needs_restart(self) -> bool:
        """Whether a ConfigMap changed without a rollout. The members read it only at startup."""
        changed = [result.document for result in self.results if result.status is ApplyStatus.CONFIGURED]
        return self.rollout is None and any(document.get("kind") == "ConfigMap" for document in changed)


async def plan_deploy(
    clients: RolloutClients,
    spec: DeploySpec,
    on_progress: Callable[[str], object],
    options: StopOptions,
    *,
    force: bool,
    preview_only: bool,
) -> DeployPlan:
    """Plan a deploy with dry runs. With `preview_only` it will not be executed, so the members are not queried."""
    reply = await clients.cluster.get_statefulset(spec.namespace, spec.name)
    if isinstance(reply, Success):
        existing = reply.value
    elif isinstance(reply, Rejection) and reply.is_not_found:
        existing = None
    else:
        return _refuse(spec, None, build_read_stop(reply, f"StatefulSet {spec.name}"))

    ensemble = detect_ensemble(existing) if existing is not None else None
    if existing is not None and ensemble is None:
        text = f"StatefulSet {spec.name} already exists and does not run ZooKeeper. Choose another name"
        return _refuse(spec, None, Finding.to_block(CONFLICT_CODE, text))
    if conflict := find_size_conflict(spec, existing):
        return _refuse(spec, ensemble, conflict)

    live = await clients.objects.read(STATEFULSETS, spec.namespace, spec.name)
    is_new = isinstance(live, Rejection) and live.is_not_found
    if not isinstance(live, Success) and not is_new:
        return _refuse(spec, ensemble, build_read_stop(live, f"StatefulSet {spec.name}"))

    sets_memory = bool(spec.heap or spec.memory)
    if isinstance(live, Success):
        spec = keep_live_values(spec, live.value)
    if sets_memory and (error := find_heap_error(spec)):
        stop = Finding.to_block(INVALID_REQUEST_CODE, error, "Lower --heap, or raise --memory.")
        return _refuse(spec, ensemble, stop)

    results = await preview(clients.objects, render_manifest(spec), force=force)
    plan = DeployPlan(spec, ensemble, results, Review(options, tuple(_list_rejections(results))), force)
    if plan.review.blockers:
        return plan
    if is_new:
        findings = await _check_creation(clients, plan, preview_only=preview_only)
        return replace(plan, review=plan.review.add(findings))
    if preview_only or not plan.replaces_members or ensemble is None:
        return plan
    return replace(plan, review=await _review_rollout(clients, plan, ensemble, on_progress))


def _refuse(spec: DeploySpec, existing: Ensemble | None, stop: Finding) -> DeployPlan:
    return DeployPlan(spec, existing, review=Review(findings=(stop,)))


async def _check_creation(clients: RolloutClients, plan: DeployPlan, *, preview_only: bool) -> tuple[Finding, ...]:
    """Return the stops for left-over PVCs. A preview changes nothing, so it only warns of them."""
    claims = await clients.cluster.list_claims(plan.spec.namespace)
    if not isinstance(claims, Success):
        return () if preview_only else (build_read_stop(claims, f"the PVCs in namespace {plan.spec.namespace}"),)

    findings = check_leftover_claims(plan.results[-1].document, claims.value)
    if preview_only:
        return tuple(Finding(FindingLevel.WARN, stop.text, stop.remedy, stop.code) for stop in findings)
    return findings


async def _review_rollout(
    clients: RolloutClients, plan: DeployPlan, ensemble: Ensemble, on_progress: Callable[[str], object]
) -> Review:
    """Review the rollout that the deploy causes."""
    reviewer = StopReviewer(clients, ensemble, read_only=clients.read_only)
    await reviewer.read(on_progress)
    snapshot = summarize_snapshot(reviewer.monitor)

    statefulset = next(result.after for result in plan.results if result.replaces_members)
    changed = [result.document for result in plan.results if result.status is not ApplyStatus.UNCHANGED]
    applied = frozenset(RequiredObject(get_text(item, "kind"), get_text(item, "metadata", "name")) for item in changed)
    replacement = replace(
        build_replacement(clients, get_mapping(statefulset, "spec", "template")),
        applied=applied,
        services=tuple(item for item in changed if get_text(item, "kind") == "Service"),
        repairs=frozenset(code for item in applied for code in _REPAIRS_BY_KIND.get(item.kind, ())),
    )
    request = StopRequest(Way.REVISION, plan.review.options, replacement)
    review = await reviewer.review(request, list_replaced_pods(snapshot, Way.REVISION))
    if snapshot.failed or find_final_stop(review.findings):
        return review
    return review.add(check_earlier_rollout(snapshot, is_paused=False))


def find_size_conflict(spec: DeploySpec, existing: StatefulSet | None) -> Finding | None:
    """Return a stop if the spec would resize an existing ensemble.

    Resizing requires changing every member's configuration at once.
    """
    if existing is None or spec.members in (None, existing.replicas):
        return None
    size = f"{spec.name} has {format_count(existing.replicas, 'member')}, not {spec.members}"
    hint = "Omit the member count. To resize it, see ZooKeeper's dynamic reconfiguration guide."
    return Finding.to_block(CONFLICT_CODE, f"{size}. A deploy cannot resize an ensemble", hint)


def _list_rejections(results: Sequence[ApplyResult]) -> Iterator[Finding]:
    rejected = [result for result in results if not result.status.is_accepted]
    code = PERMISSION_CODE if all(result.forbidden for result in rejected) else CONFLICT_CODE
    for result in rejected:
        yield from (Finding.to_block(code, f"{result.title}: {reason}") for reason in result.rejection_reasons)


async def execute_deploy(
    clients: RolloutClients,
    plan: DeployPlan,
    on_applied: Callable[[ApplyResult], object],
    on_progress: Callable[[ProgressEvent], None],
    should_stop: Callable[[], bool],
    *,
    should_wait: Callable[[], bool] = lambda: False,
    timeout: float = MEMBER_TIMEOUT,
) -> DeployResult:
    """Apply the plan, then roll the members or wait for them.

    If members are replaced, the Lease is held from before the update is paused until the last one has rejoined. Raises
    `RunStartError` if nothing was applied.
    """
    if not plan.replaces_members or plan.existing is None:
        result = await _apply_objects(clients, plan, on_applied, on_progress, should_stop)
        return await _wait_for_members(clients, plan.spec, result, on_progress, should_stop, timeout)

    lease = create_lease_lock(
        clients, plan.existing, lambda message: on_progress(ProgressEvent(clients.clock.timestamp(), message))
    )
    try:
        await lease.acquire()
    except RunStartError as error:
        raise type(error)(f"{error.message} Nothing was applied.", error.hint) from error

    try:
        await _hold_update(clients, plan.existing)
        result = await _apply_objects(clients, plan, on_applied, on_progress, should_stop)
        if result.stopped or result.rejected is not None:
            return result

        reply = await clients.cluster.get_statefulset(plan.spec.namespace, plan.spec.name)
        updated = detect_ensemble(reply.value) if isinstance(reply, Success) else None
        rollout = RollingUpdate(
            updated or plan.existing,
            clients,
            on_progress,
            timeout=timeout,
            lease=lease,
            should_stop=should_stop,
            should_wait=should_wait,
            review=plan.review,
        )
        applied = next((item for item in result.results if item.replaces_members), None)
        return replace(result, rollout=await rollout.run(change=None, applied=applied))
    finally:
        await lease.release()


async def _apply_objects(
    clients: RolloutClients,
    plan: DeployPlan,
    on_applied: Callable[[ApplyResult], object],
    on_progress: Callable[[ProgressEvent], None],
    should_stop: Callable[[], bool],
) -> DeployResult:
    """Apply the objects in order, and stop at the first one that is not accepted.

    A result also has the warnings of its dry run. Those that the preview could not show are reported as progress.
    """
    results: list[ApplyResult] = []
    for dry_run in plan.results:
        if should_stop():
            return DeployResult(tuple(results), stopped=True)
        result = await apply_object(clients.objects, dry_run.document, force=plan.force)
        on_applied(result)

        shown = describe_warnings((*plan.results, *results))
        for warning, message in describe_warnings([result]).items():
            if warning not in shown:
                on_progress(ProgressEvent(clients.clock.timestamp(), message))

        warnings = tuple(dict.fromkeys((*dry_run.warnings, *result.warnings)))
        results.append(replace(result, warnings=warnings))
        if not result.status.is_accepted:
            break
    return DeployResult(tuple(results))


async def _hold_update(clients: RolloutClients, ensemble: Ensemble) -> None:
    """Raise the partition before the template changes, so that members are released singly. Raises `RunStartError`."""
    live_reply = await clients.objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
    if not isinstance(live_reply, Success):
        stop = build_read_stop(live_reply, f"StatefulSet {ensemble.name}")
        raise RunStartError(f"{stop.text}. Nothing was applied.")

    if ensemble.statefulset.update_strategy == "OnDelete":
        return
    patch = build_hold_patch(live_reply.value)
    reply = await clients.objects.patch(STATEFULSETS, ensemble.namespace, ensemble.name, patch)
    if not isinstance(reply, Success):
        command = command_hints.format_zktui("rollout", "status", ensemble.name, namespace=ensemble.namespace)
        hint = "" if isinstance(reply, Rejection) else f"The rollout may be paused nevertheless. Check it: {command}"
        raise RunStartError(f"Cannot pause the rollout: {failure_reason(reply)}. Nothing was applied.", hint)


async def _wait_for_members(
    clients: RolloutClients,
    spec: DeploySpec,
    result: DeployResult,
    on_progress: Callable[[ProgressEvent], None],
    should_stop: Callable[[], bool],
    timeout: float,
) -> DeployResult:
    """Wait until all members are in quorum."""
    if result.stopped or result.rejected is not None:
        return result
    reply = await clients.cluster.get_statefulset(spec.namespace, spec.name)
    ensemble = detect_ensemble(reply.value) if isinstance(reply, Success) else None
    if ensemble is None:
        reason = failure_reason(reply) or "it does not run ZooKeeper"
        return replace(result, error=f"StatefulSet {spec.name}: {reason}")

    snapshot = await wait_until_healthy(ensemble, clients, on_progress, timeout, should_stop)
    unready_reasons = () if is_ensemble_healthy(snapshot) else await list_unready_reasons(snapshot, clients)
    stopped = should_stop() and not is_ensemble_healthy(snapshot)
    return replace(result, snapshot=snapshot, unready_reasons=unready_reasons, stopped=stopped)
