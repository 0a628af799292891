"""A subset of Pod Security admission: the controls that ZooKeeper manifests commonly violate."""

from __future__ import annotations

from zktui.demo.storage import errors
from zktui.demo.storage.unstructured import JsonObject, get_labels, get_list, get_map, get_name

ENFORCE_LABEL = "pod-security.kubernetes.io/enforce"


def check_pod_security(pod: JsonObject, namespace: JsonObject) -> None:
    """Raise a 403 if the pod violates the level that its namespace enforces."""
    level, spec = get_labels(namespace).get(ENFORCE_LABEL), get_map(pod, "spec")
    if level not in ("baseline", "restricted"):
        return
    containers = [*get_list(spec, "initContainers"), *get_list(spec, "containers")]
    contexts = [
        {**get_map(spec, "securityContext"), **get_map(container, "securityContext")} for container in containers
    ]
    violations = {
        "host namespaces": any(spec.get(name) for name in ("hostNetwork", "hostPID", "hostIPC")),
        "hostPath volumes": any("hostPath" in volume for volume in get_list(spec, "volumes")),
        "privileged": any(context.get("privileged") for context in contexts),
    }
    if level == "restricted":
        escalates = any(context.get("allowPrivilegeEscalation") is not False for context in contexts)
        violations["allowPrivilegeEscalation != false"] = escalates
        violations["runAsNonRoot != true"] = any(not context.get("runAsNonRoot") for context in contexts)
    if violated := [name for name, is_violated in violations.items() if is_violated]:
        raise errors.new_forbidden(
            "pods", get_name(pod), f'violates PodSecurity "{level}:latest": {", ".join(violated)}'
        )
