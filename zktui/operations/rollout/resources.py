"""Parses the members' CPU and memory settings, builds their patch, and checks that the JVM's heap fits."""

from collections.abc import Mapping

from msgspec import Struct

from zktui.core.kube.quantity import canonicalize_quantity, parse_quantity
from zktui.core.kube.unstructured import Unstructured, get_mapping, get_objects, get_strings, get_text
from zktui.core.zookeeper.jvm_heap import find_max_heap
from zktui.util.text import format_size

RESOURCE_NAMES = ("cpu", "memory")


class InvalidQuantityError(ValueError):
    """The text is not a valid `cpu=…,memory=…` list. The message is for the user."""


class ResourceRequirements(Struct, frozen=True):
    """The requests and limits to set, keyed by `cpu` and `memory`. Resources that are not named stay unchanged."""

    requests: Mapping[str, str] = {}
    limits: Mapping[str, str] = {}

    def __bool__(self) -> bool:
        return bool(self.requests or self.limits)

    def to_document(self) -> Unstructured:
        """Return a container's `resources` with only these values."""
        parts = {"requests": self.requests, "limits": self.limits}
        return {key: dict(quantities) for key, quantities in parts.items() if quantities}


def parse_resources(argument: str) -> dict[str, str]:
    """Parse `cpu=300m,memory=1Gi`, as in kubectl set resources, into canonical form. Raises `InvalidQuantityError`."""
    quantities: dict[str, str] = {}
    for part in filter(None, argument.split(",")):
        name, equals, value = part.partition("=")
        parsed = parse_quantity(value)
        if not equals or name not in RESOURCE_NAMES:
            raise InvalidQuantityError(f"Invalid resource {part!r}. Use cpu=QUANTITY or memory=QUANTITY")
        if parsed is None or parsed <= 0:
            raise InvalidQuantityError(f"Invalid quantity {value!r}. Use a value such as 300m, 0.5 or 1Gi")
        quantities[name] = canonicalize_quantity(value)
    return quantities


def build_resources_patch(container: str, requirements: ResourceRequirements) -> Unstructured:
    """Return a strategic merge patch for the StatefulSet."""
    change = {"name": container, "resources": requirements.to_document()}
    return {"spec": {"template": {"spec": {"containers": [change]}}}}


def apply_resources(statefulset: Unstructured, container: str, requirements: ResourceRequirements) -> Unstructured:
    """Return the pod template that the StatefulSet has after the patch of `build_resources_patch`."""

    def change(item: Unstructured) -> Unstructured:
        resources = get_mapping(item, "resources")
        requests = {**get_mapping(resources, "requests"), **requirements.requests}
        limits = {**get_mapping(resources, "limits"), **requirements.limits}
        return {**item, "resources": {**resources, "requests": requests, "limits": limits}}

    template = get_mapping(statefulset, "spec", "template")
    spec = get_mapping(template, "spec")
    containers = [change(item) if item.get("name") == container else item for item in get_objects(spec, "containers")]
    return {**template, "spec": {**spec, "containers": containers}}


def find_template_container(statefulset: Unstructured, name: str) -> Unstructured | None:
    containers = get_objects(statefulset, "spec", "template", "spec", "containers")
    return next((container for container in containers if get_text(container, "name") == name), None)


def get_effective_resources(
    container: Unstructured, requirements: ResourceRequirements
) -> tuple[dict[str, str], dict[str, str]]:
    """Return the resulting requests and limits. A limit without a request is also the request, as on the server."""
    requests = {**_stringify_values(get_mapping(container, "resources", "requests")), **requirements.requests}
    limits = {**_stringify_values(get_mapping(container, "resources", "limits")), **requirements.limits}
    return {**limits, **requests}, limits


def _stringify_values(document: Unstructured) -> dict[str, str]:
    return {key: str(value) for key, value in document.items()}


def find_resources_error(container: Unstructured, requirements: ResourceRequirements) -> str:
    """Return why members could not run or would be killed with these resources, or ""."""
    requests, limits = get_effective_resources(container, requirements)
    for name in RESOURCE_NAMES:
        requested = parse_quantity(requests.get(name, ""))
        limit = parse_quantity(limits.get(name, ""))
        if requested is not None and limit is not None and requested > limit:
            return f"The {name} request ({requests[name]}) exceeds the limit ({limits[name]})"

    argv = [*get_strings(container, "command"), *get_strings(container, "args")]
    heap = find_max_heap(argv, get_environment(container))
    limit = parse_quantity(limits.get("memory", ""))
    if heap is not None and limit is not None and heap >= limit:
        return f"The JVM heap ({format_size(heap)}) does not fit the memory limit ({limits['memory']})"
    return ""


def get_environment(container: Unstructured) -> dict[str, str]:
    return {get_text(entry, "name"): get_text(entry, "value") for entry in get_objects(container, "env")}
