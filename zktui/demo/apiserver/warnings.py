"""The warnings that the API server returns in the `Warning` header (RFC 7234, code 299)."""

from zktui.demo.storage.pod_security import get_pod_security_warnings
from zktui.demo.storage.resources import Resource
from zktui.demo.storage.unstructured import JsonObject, get_list, get_map, get_name

DEPRECATED_NODE_LABELS = {"beta.kubernetes.io/os": "kubernetes.io/os", "beta.kubernetes.io/arch": "kubernetes.io/arch"}


def get_resource_warnings(resource: Resource) -> list[str]:
    """Return the warnings that every request for the resource receives."""
    if resource.key == "endpoints":
        return ["v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice"]
    return []


def get_object_warnings(resource: Resource, obj: JsonObject, namespace: JsonObject) -> list[str]:
    """Return the warnings for an object that was just written, about its pod spec or pod template."""
    if resource.key == "daemonsets.apps":
        return ["the demo cluster has no DaemonSet controller, so no pods are created"]
    if resource.key == "pods":
        messages: list[str] = []
        if "." in get_name(obj):
            messages.append(
                "metadata.name: this is used in the Pod's hostname, which can result in surprising behavior; "
                "a DNS label is recommended: [must not contain dots]"
            )
        return [*messages, *_get_pod_spec_warnings(get_map(obj, "spec"), "spec")]
    spec = get_map(obj, "spec", "template", "spec")
    return [*_get_pod_spec_warnings(spec, "spec.template.spec"), *get_pod_security_warnings(spec, namespace)]


def build_warning_header(warnings: list[str]) -> dict[str, str]:
    """Build the `Warning` header, or return an empty dict if there are no warnings."""
    quoted = [text.replace("\\", "\\\\").replace('"', '\\"') for text in warnings]
    return {"Warning": ", ".join(f'299 - "{text}"' for text in quoted)} if quoted else {}


def _get_pod_spec_warnings(spec: JsonObject, path: str) -> list[str]:
    messages = [
        f'{path}.nodeSelector[{old}]: deprecated since v1.14; use "{new}" instead'
        for old, new in DEPRECATED_NODE_LABELS.items()
        if old in get_map(spec, "nodeSelector")
    ]

    for container_index, container in enumerate(get_list(spec, "containers")):
        seen: set[str] = set()
        for env_index, variable in enumerate(get_list(container, "env")):
            if variable["name"] in seen:
                field_path = f"{path}.containers[{container_index}].env[{env_index}]"
                message = f'hides previous definition of "{variable["name"]}", which may be dropped when using apply'
                messages.append(f"{field_path}: {message}")
            seen.add(variable["name"])
    return messages
