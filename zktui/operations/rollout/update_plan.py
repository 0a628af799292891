"""Plans the changes to the members' template: restart, undo, pause, resume and set-resources."""

import enum
from typing import NamedTuple

from msgspec import Struct

from zktui.core.advice import command_hints
from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.core.kube.managers import find_manager
from zktui.core.kube.unstructured import Unstructured, get_mapping, get_replicas, get_text
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.rollout.diff import diff_documents
from zktui.operations.rollout.member_order import describe_order, list_outdated
from zktui.operations.rollout.partition import build_hold_patch, get_partition, is_held
from zktui.operations.rollout.preconditions import (
    build_read_stop,
    format_resume_command,
    format_rollout_command,
    is_resumable,
    is_update_open,
)
from zktui.operations.rollout.resources import (
    ResourceRequirements,
    apply_resources,
    build_resources_patch,
    find_resources_error,
    find_template_container,
)
from zktui.operations.rollout.revisions import Revision, is_rollback, select_undo_target
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.summary import CONFLICT_CODE, INVALID_REQUEST_CODE, READ_FAILED_CODE
from zktui.safety.model.finding import Finding
from zktui.safety.model.review import NO_REVIEW, Review
from zktui.safety.model.ways import Way
from zktui.util.structs import replace
from zktui.util.text import format_rfc3339

RESTARTED_AT_ANNOTATION = "kubectl.kubernetes.io/restartedAt"
"""The template annotation that kubectl rollout restart also sets."""


class UpdateAction(enum.StrEnum):
    """The kinds of update. The values are the names of the commands."""

    RESTART = "restart"
    UNDO = "undo"
    RESUME = "resume"
    PAUSE = "pause"
    SET_RESOURCES = "set-resources"

    @property
    def ends_update(self) -> bool:
        """Whether it finishes an open update, instead of beginning another."""
        return self in (UpdateAction.UNDO, UpdateAction.RESUME)


class UpdateRequest(Struct, frozen=True):
    """The update that the user requested."""

    action: UpdateAction
    revision: int | None = None
    """For UNDO, the revision to restore. None means the one before the newest."""
    resources: ResourceRequirements = ResourceRequirements()
    """For SET_RESOURCES, the requests and limits to set."""
    container: str = ""
    """For SET_RESOURCES, the container's name. "" means the ZooKeeper container."""


class UpdatePlan(Struct, frozen=True):
    """The changes that an update would make, and their review."""

    ensemble: Ensemble
    request: UpdateRequest
    changes: tuple[str, ...] = ()
    """The changes to the pod template as lines of text. A continuation line is indented."""
    patch: Unstructured | None = None
    """The strategic merge patch for the StatefulSet, or None to release an update that is already open."""
    template: Unstructured | None = None
    """The pod template after the patch, unless that only sets an annotation."""
    review: Review = NO_REVIEW
    no_change_reason: str = ""
    """Why there is nothing to do, as sentences."""
    order: str = ""
    """A sentence that gives the order in which the members are replaced."""
    snapshot: RolloutSnapshot | None = None
    """The snapshot on which the plan is based."""
    replicas: int = 0
    revision: str = ""
    """The name of the revision that the members get; empty if the change creates a new one."""
    revision_number: int | None = None
    """For UNDO, the number of that revision."""
    rollback: bool = False
    """Whether the update restores an earlier template."""
    manager: str = ""
    """For PAUSE, the operator or GitOps controller that may end the pause."""

    @property
    def way(self) -> Way:
        return Way.ROLLBACK if self.rollback else Way.REVISION


def refuse_update(ensemble: Ensemble, request: UpdateRequest, stop: Finding) -> UpdatePlan:
    return UpdatePlan(ensemble, request, review=Review(findings=(stop,)))


class ForeignPause(NamedTuple):
    """An update that only a partition holds which zktui did not set. A resume preserves that partition."""

    text: str
    advice: str


def find_foreign_pause(document: Unstructured, snapshot: RolloutSnapshot | None) -> ForeignPause | None:
    if snapshot is None or is_held(document) or not list_outdated(snapshot, min_ordinal=0):
        return None
    sts = snapshot.statefulset
    if sts.update_strategy == "OnDelete" or list_outdated(snapshot, sts.first_ordinal + sts.partition):
        return None

    arguments = ("annotate", f"statefulset/{sts.name}", f"{HELD_ANNOTATION}=0")
    command = command_hints.format_kubectl(*arguments, namespace=sts.namespace)
    text = f"The remaining members are below partition {sts.partition}, which zktui did not set"
    if not is_resumable(snapshot):
        return ForeignPause(text, "Do not update them, because their voter lists allow two leaders.")
    return ForeignPause(text, f"To update them too: {command} && {format_resume_command(snapshot)}")


def build_update_plan(
    request: UpdateRequest,
    ensemble: Ensemble,
    document: Unstructured,
    snapshot: RolloutSnapshot | None,
    history: Reply[tuple[Revision, ...]] | None,
    timestamp: float,
) -> UpdatePlan:
    """Return what the request would do to the StatefulSet `document`, without checking the ensemble's health.

    PAUSE needs no snapshot, and only UNDO and RESUME use the revisions.
    """
    match request.action:
        case UpdateAction.RESTART:
            restarted_at = format_rfc3339(timestamp)
            template = {"metadata": {"annotations": {RESTARTED_AT_ANNOTATION: restarted_at}}}
            plan = UpdatePlan(ensemble, request, patch={"spec": {"template": template}})
        case UpdateAction.RESUME:
            plan = _plan_resume(request, ensemble, document, snapshot, history)
        case UpdateAction.UNDO:
            plan = _plan_undo(request, ensemble, history)
        case UpdateAction.PAUSE:
            return _plan_pause(request, ensemble, document)
        case UpdateAction.SET_RESOURCES:
            plan = _plan_resources(request, ensemble, document)
    return plan if snapshot is None else _with_order(plan, snapshot)


def _with_order(plan: UpdatePlan, snapshot: RolloutSnapshot) -> UpdatePlan:
    outdated = list(reversed(snapshot.members))
    if plan.revision:
        outdated = [member for member in outdated if member.pod.revision != plan.revision]
    return replace(plan, order=describe_order(snapshot, outdated, rollback=plan.rollback), snapshot=snapshot)


def _plan_resume(
    request: UpdateRequest,
    ensemble: Ensemble,
    document: Unstructured,
    snapshot: RolloutSnapshot | None,
    history: Reply[tuple[Revision, ...]] | None,
) -> UpdatePlan:
    reason = ""
    if pause := find_foreign_pause(document, snapshot):
        reason = f"{pause.text}. {pause.advice}"
    elif snapshot is not None and not snapshot.failed and not is_update_open(snapshot) and not is_held(document):
        reason = "No rollout is paused or in progress."

    sts = snapshot.statefulset if snapshot is not None else ensemble.statefulset
    revisions = history.value if isinstance(history, Success) else ()
    rollback = is_rollback(sts, revisions)
    return UpdatePlan(ensemble, request, no_change_reason=reason, revision=sts.update_revision, rollback=rollback)


def _plan_undo(request: UpdateRequest, ensemble: Ensemble, history: Reply[tuple[Revision, ...]] | None) -> UpdatePlan:
    if history is None:
        return refuse_update(ensemble, request, Finding.to_block(READ_FAILED_CODE, "The revisions were not read"))
    if not isinstance(history, Success):
        return refuse_update(ensemble, request, build_read_stop(history, "the revisions"))

    target = select_undo_target(history.value, request.revision)
    if isinstance(target, Rejection):
        command = format_rollout_command("history", ensemble.name, ensemble.namespace)
        stop = Finding.to_block(CONFLICT_CODE, target.message, "To list the revisions:", command)
        return refuse_update(ensemble, request, stop)
    if target is history.value[-1]:
        reason = f"The StatefulSet is already at revision {target.number}."
        return UpdatePlan(ensemble, request, no_change_reason=reason)

    differences = diff_documents(history.value[-1].template, target.template)
    changes = tuple(line for difference in differences for line in difference.format_lines())
    return UpdatePlan(
        ensemble,
        request,
        changes,
        target.data,
        template=get_mapping(target.data, "spec", "template"),
        revision=target.name,
        revision_number=target.number,
        rollback=True,
    )


def _plan_pause(request: UpdateRequest, ensemble: Ensemble, document: Unstructured) -> UpdatePlan:
    reason = ""
    if get_text(document, "spec", "updateStrategy", "type") == "OnDelete":
        reason = "The OnDelete strategy never restarts members automatically."
    elif get_partition(document) >= get_replicas(document):
        reason = f"Rollouts are already paused (partition {get_partition(document)})."

    return UpdatePlan(
        ensemble,
        request,
        patch=build_hold_patch(document),
        no_change_reason=reason,
        replicas=get_replicas(document),
        manager=str(find_manager(document) or ""),
    )


def _plan_resources(request: UpdateRequest, ensemble: Ensemble, document: Unstructured) -> UpdatePlan:
    name = request.container or ensemble.container
    requirements = request.resources
    container = find_template_container(document, name)
    if not requirements:
        hint = "Specify requests or limits, such as cpu=300m."
        return refuse_update(
            ensemble, request, Finding.to_block(INVALID_REQUEST_CODE, "No resources were specified", hint)
        )
    if container is None:
        return refuse_update(ensemble, request, Finding.to_block(INVALID_REQUEST_CODE, f"Container {name} not found"))

    changes: list[str] = []
    differs = False
    for kind, quantities in (("requests", requirements.requests), ("limits", requirements.limits)):
        current = get_mapping(container, "resources", kind)
        for resource, quantity in quantities.items():
            old_quantity = get_text(current, resource) or "not set"
            changes.append(f"{kind}.{resource}: {old_quantity} -> {quantity}")
            if current.get(resource) != quantity:
                differs = True

    if error := find_resources_error(container, requirements):
        stop = Finding.to_block(CONFLICT_CODE, error, "Choose other requests or limits.")
        return replace(refuse_update(ensemble, request, stop), changes=tuple(changes))
    return UpdatePlan(
        ensemble=ensemble,
        request=request,
        changes=tuple(changes),
        patch=build_resources_patch(name, requirements),
        template=apply_resources(document, name, requirements),
        no_change_reason="" if differs else "The StatefulSet already has these resources.",
    )
