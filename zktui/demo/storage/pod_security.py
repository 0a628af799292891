"""Play a part of Pod Security admission: the controls that ZooKeeper's manifests commonly violate."""

from __future__ import annotations

from zktui.demo.storage import errors
from zktui.demo.storage.unstructured import Object, child, children, labels_of, name_of

ENFORCE = "pod-security.kubernetes.io/enforce"


def check_pod_security(pod: Object, namespace: Object) -> None:
    """Raise a 403 if the pod violates the level that its namespace enforces."""
    level, spec = labels_of(namespace).get(ENFORCE), child(pod, "spec")
    if level not in ("baseline", "restricted"):
        return
    containers = [*children(spec, "initContainers"), *children(spec, "containers")]
    contexts = [{**child(spec, "securityContext"), **child(container, "securityContext")} for container in containers]
    violations = {
        "host namespaces": any(spec.get(name) for name in ("hostNetwork", "hostPID", "hostIPC")),
        "hostPath volumes": any("hostPath" in volume for volume in children(spec, "volumes")),
        "privileged": any(context.get("privileged") for context in contexts),
    }
    if level == "restricted":
        escalates = any(context.get("allowPrivilegeEscalation") is not False for context in contexts)
        violations["allowPrivilegeEscalation != false"] = escalates
        violations["runAsNonRoot != true"] = any(not context.get("runAsNonRoot") for context in contexts)
    if violated := [name for name, is_violated in violations.items() if is_violated]:
        raise errors.forbidden("pods", name_of(pod), f'violates PodSecurity "{level}:latest": {", ".join(violated)}')
