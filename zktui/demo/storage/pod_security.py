"""A subset of Pod Security admission: the controls that ZooKeeper manifests commonly violate."""

from zktui.demo.storage import errors
from zktui.demo.storage.unstructured import JsonObject, get_labels, get_list, get_map, get_name

ENFORCE_LABEL = "pod-security.kubernetes.io/enforce"
WARN_LABEL = "pod-security.kubernetes.io/warn"


def check_pod_security(pod: JsonObject, namespace: JsonObject) -> None:
    """Raise a 403 if the pod violates the level that its namespace enforces."""
    if violations := _describe_violations(get_map(pod, "spec"), get_labels(namespace).get(ENFORCE_LABEL)):
        raise errors.new_forbidden("pods", get_name(pod), f"violates {violations}")


def get_pod_security_warnings(spec: JsonObject, namespace: JsonObject) -> list[str]:
    """Return the warning for a pod template's spec. The level defaults to the enforced one."""
    labels = get_map(namespace, "metadata", "labels")  # empty for a cluster-scoped object
    violations = _describe_violations(spec, labels.get(WARN_LABEL, labels.get(ENFORCE_LABEL)))
    return [f"would violate {violations}"] if violations else []


def _describe_violations(spec: JsonObject, level: str | None) -> str:
    if level not in ("baseline", "restricted"):
        return ""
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
        violations |= {
            "allowPrivilegeEscalation != false": any(
                context.get("allowPrivilegeEscalation") is not False for context in contexts
            ),
            "unrestricted capabilities": any(
                "ALL" not in get_list(context, "capabilities", "drop") for context in contexts
            ),
            "runAsNonRoot != true": any(not context.get("runAsNonRoot") for context in contexts),
            "seccompProfile": any(
                get_map(context, "seccompProfile").get("type") not in ("RuntimeDefault", "Localhost")
                for context in contexts
            ),
        }
    violated = [name for name, is_violated in violations.items() if is_violated]
    return f'PodSecurity "{level}:latest": {", ".join(violated)}' if violated else ""
