"""The warning about an operator or GitOps controller that can take over a rollout, with its own way to restart."""

from __future__ import annotations

from zktui.core import command_hints
from zktui.core.kube.managers import STRIMZI_ROLL_ANNOTATION, Manager, Tool, find_manager
from zktui.core.kube.unstructured import Document, dump_json, get_text
from zktui.maintenance.model.plan import Finding, FindingLevel
from zktui.util.text import format_rfc3339

MANAGED_CODE = "managed"
_GITOPS_ADVICE = {
    Tool.ARGO_CD: "To keep the checks, turn off its automated sync until the rollout ends. "
    "To restart through Argo CD, run its restart action on the StatefulSet",
    Tool.FLUX: "To keep the checks, suspend it until the rollout ends. "
    "To restart through Flux, change an annotation of the pod template in Git",
}


def check_manager(statefulset: Document, timestamp: float) -> tuple[Finding, ...]:
    """Return the warning about the StatefulSet's manager, if it has one. It is never a stop."""
    manager = find_manager(statefulset)
    if manager is None:
        return ()
    name, namespace = get_text(statefulset, "metadata", "name"), get_text(statefulset, "metadata", "namespace")
    is_on_delete = get_text(statefulset, "spec", "updateStrategy", "type") == "OnDelete"
    risk = (
        "revert the change and restart the members without zktui's checks"
        if is_on_delete
        else "revert the change or reset the partition. Kubernetes then restarts the members without zktui's checks"
    )
    is_gitops = manager.tool in _GITOPS_ADVICE
    subject = "Its operator" if manager.name and not is_gitops else "It"
    source = "Git" if is_gitops else manager if manager.name else "its configuration"
    text = f"StatefulSet {name} is managed by {manager}. {subject} may {risk}. Make lasting changes in {source}"
    if arguments := _build_restart_arguments(manager, name, timestamp):
        command = command_hints.format_kubectl(*arguments, namespace=namespace)
        remedy = f"To restart the operator's way, without zktui's checks: {command}"
        return (Finding(FindingLevel.WARN, text, remedy, MANAGED_CODE, command=command),)
    fallback = "To restart through it, use its restart setting, or change a pod annotation there"
    advice = _GITOPS_ADVICE.get(manager.tool, fallback) if manager.tool else fallback
    return (Finding(FindingLevel.WARN, f"{text}. {advice}", code=MANAGED_CODE),)


def _build_restart_arguments(manager: Manager, statefulset: str, timestamp: float) -> tuple[str, ...]:
    """Return the kubectl arguments of the restart that the operator provides or documents, if it is known."""

    def patch(resource: str, spec: Document) -> tuple[str, ...]:
        return "patch", f"{resource}/{manager.name}", "--type=merge", "-p", dump_json({"spec": spec})

    match manager.tool:
        case Tool.PRAVEGA:
            return patch("zookeeperclusters.zookeeper.pravega.io", {"triggerRollingRestart": True})
        case Tool.SOLR:
            policy = {"annotations": {"manualRestart": format_rfc3339(timestamp)}}
            return patch("solrclouds.solr.apache.org", {"zookeeperRef": {"provided": {"zookeeperPodPolicy": policy}}})
        case Tool.STRIMZI:
            return "annotate", f"statefulset/{statefulset}", STRIMZI_ROLL_ANNOTATION, "--overwrite"
        case Tool.STACKABLE | Tool.CONFLUENT:
            return "rollout", "restart", f"statefulset/{statefulset}"
        case _:
            return ()
