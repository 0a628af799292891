"""The warning about a manager that can take over a rollout, with its own way to make the change."""

from typing import NamedTuple

from zktui.core.advice import command_hints
from zktui.core.kube.manager_profiles import Setting, build_patch_arguments
from zktui.core.kube.managers import Manager, describe_helm_upgrade, find_manager
from zktui.core.kube.unstructured import Unstructured, get_text
from zktui.operations.rollout.update_plan import UpdateAction, UpdatePlan
from zktui.safety.gates.restart_checks import describe_restart_cost
from zktui.safety.model.finding import Finding, FindingLevel

MANAGED_CODE = "managed"
HELM_CODE = "helm"


def check_manager(statefulset: Unstructured, timestamp: float, plan: UpdatePlan | None = None) -> tuple[Finding, ...]:
    """Return the warning about the StatefulSet's manager or Helm release. It is never a stop. A deploy has no plan."""
    manager = find_manager(statefulset)
    action = plan.request.action if plan is not None else None
    if manager is None:
        is_lasting = action in (None, UpdateAction.SET_RESOURCES, UpdateAction.UNDO)
        text = describe_helm_upgrade(statefulset) if is_lasting else ""
        return (Finding(FindingLevel.WARN, text, code=HELM_CODE),) if text else ()

    name = get_text(statefulset, "metadata", "name")
    sentences = [f"StatefulSet {name} is managed by {manager}", _describe_risk(statefulset, manager, action)]
    if action not in (UpdateAction.PAUSE, UpdateAction.RESTART, UpdateAction.RESUME):
        sentences.append(_describe_lasting_change(manager, action))
    advice, arguments = _suggest_change(manager, plan, timestamp) if plan is not None else _Suggestion()
    sentences += [manager.profile.suspend_advice, advice]
    text = ". ".join(sentence for sentence in sentences if sentence)

    if not arguments:
        return (Finding(FindingLevel.WARN, text, code=MANAGED_CODE),)
    command = command_hints.format_kubectl(*arguments, namespace=get_text(statefulset, "metadata", "namespace"))
    remedy = f"To do this through the operator, whose restarts have none of zktui's checks: {command}"
    return (Finding(FindingLevel.WARN, text, remedy, MANAGED_CODE, command=command),)


def _describe_risk(statefulset: Unstructured, manager: Manager, action: UpdateAction | None) -> str:
    if action is UpdateAction.PAUSE:
        risk = "reset the partition, which ends the pause"
    elif get_text(statefulset, "spec", "updateStrategy", "type") == "OnDelete":
        risk = "revert the change and restart the members without zktui's checks"
    else:
        risk = "revert the change or reset the partition. Kubernetes then restarts the members without zktui's checks"
    subject = "Its operator" if manager.name and not manager.profile.is_gitops else "It"
    return f"{subject} may {risk}"


def _describe_lasting_change(manager: Manager, action: UpdateAction | None) -> str:
    if manager.profile.is_gitops:
        source = "Git"
    elif manager.name:
        source = str(manager)
    else:
        source = "its configuration"

    field = manager.profile.fields.get(Setting.RESOURCES)
    if field and action is UpdateAction.SET_RESOURCES:
        source += f" ({field})"
    return f"Make lasting changes in {source}"


class _Suggestion(NamedTuple):
    """How to make a change through the manager. Either field may be empty."""

    advice: str = ""
    kubectl_arguments: tuple[str, ...] = ()


def _suggest_change(manager: Manager, plan: UpdatePlan, timestamp: float) -> _Suggestion:
    profile = manager.profile
    request = plan.request
    if plan.snapshot is None or request.action not in (UpdateAction.RESTART, UpdateAction.SET_RESOURCES):
        return _Suggestion()

    cost = describe_restart_cost(plan.snapshot.members, plan.snapshot.config, plan.review.findings)
    if request.action is UpdateAction.RESTART and not (cost or plan.review.problems):
        arguments = manager.build_restart_arguments(plan.ensemble.owner_names[0], timestamp)
        if arguments:
            return _Suggestion(kubectl_arguments=arguments)
        return _Suggestion(advice=profile.restart_advice)

    is_server = request.container in ("", plan.ensemble.container)
    if request.action is UpdateAction.SET_RESOURCES and is_server and profile.resource:
        field = profile.fields[Setting.RESOURCES]
        arguments = build_patch_arguments(profile.resource, manager.name, field, request.resources.to_document())
        return _Suggestion(advice=cost, kubectl_arguments=arguments)
    return _Suggestion(advice=cost)
