"""The controller that publishes each Service's pods as Endpoints and EndpointSlices."""

from typing import Any, ClassVar

from zktui.demo.controllers.base import Controller
from zktui.demo.storage.names import generate_suffix
from zktui.demo.storage.store import deep_copy
from zktui.demo.storage.unstructured import (
    JsonObject,
    get_labels,
    get_list,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_finished,
    is_ready,
    is_terminating,
)

ENDPOINT_SLICES = "endpointslices.discovery.k8s.io"
SERVICE_NAME_LABEL = "kubernetes.io/service-name"


class EndpointsController(Controller):
    """Keeps one EndpointSlice and one Endpoints object for each Service with a selector."""

    watched_resources: ClassVar[frozenset[str]] = frozenset({"services", "pods", ENDPOINT_SLICES, "endpoints"})

    def reconcile(self) -> float | None:
        for service in self.store.list("services")[0]:
            selector = get_map(service, "spec").get("selector")
            if selector:
                self._sync_service(service, selector)
        return None

    def _sync_service(self, service: JsonObject, selector: dict[str, str]) -> None:
        namespace = get_namespace(service)
        pods = [
            pod
            for pod in self.store.list("pods", namespace)[0]
            if selector.items() <= get_labels(pod).items()
            and get_map(pod, "status").get("podIP")
            and not is_finished(pod)
        ]
        endpoints = [_build_endpoint(service, pod) for pod in pods]
        ports = _resolve_ports(service, pods)
        self._sync_slice(service, {"addressType": "IPv4", "endpoints": endpoints, "ports": ports})
        self._sync_endpoints(service, endpoints, ports)

    def _sync_slice(self, service: JsonObject, content: JsonObject) -> None:
        name = get_name(service)
        namespace = get_namespace(service)
        slices = self.store.list(ENDPOINT_SLICES, namespace, f"{SERVICE_NAME_LABEL}={name}")[0]
        if slices:
            if any(slices[0].get(key) != value for key, value in content.items()):
                self.store.update(ENDPOINT_SLICES, {**deep_copy(slices[0]), **content})
            return

        labels = {
            **get_labels(service),
            SERVICE_NAME_LABEL: name,
            "endpointslice.kubernetes.io/managed-by": "endpointslice-controller",
        }
        metadata = {"name": f"{name}-{generate_suffix()}", "namespace": namespace, "labels": labels}
        self.store.create(ENDPOINT_SLICES, {"metadata": {**metadata, **_build_owner_metadata(service)}, **content})

    def _sync_endpoints(self, service: JsonObject, endpoints: list[JsonObject], ports: list[Any]) -> None:
        name = get_name(service)
        namespace = get_namespace(service)
        ready = [_to_endpoint_address(entry) for entry in endpoints if entry["conditions"]["ready"]]
        not_ready = [_to_endpoint_address(entry) for entry in endpoints if not entry["conditions"]["ready"]]
        addresses: JsonObject = {}
        if ready:
            addresses["addresses"] = ready
        if not_ready:
            addresses["notReadyAddresses"] = not_ready
        subsets: list[JsonObject] = [{**addresses, "ports": ports}] if addresses else []

        existing = self.store.find("endpoints", namespace, name)
        if existing is None:
            metadata = {"name": name, "namespace": namespace, "labels": get_labels(service)}
            self.store.create(
                "endpoints", {"metadata": {**metadata, **_build_owner_metadata(service)}, "subsets": subsets}
            )
        elif existing.get("subsets") != subsets:
            self.store.update("endpoints", {**deep_copy(existing), "subsets": subsets})


def _build_owner_metadata(service: JsonObject) -> JsonObject:
    owner = {"apiVersion": "v1", "kind": "Service", "name": get_name(service), "uid": get_meta(service)["uid"]}
    return {"ownerReferences": [{**owner, "controller": True, "blockOwnerDeletion": True}]}


def _build_endpoint(service: JsonObject, pod: JsonObject) -> JsonObject:
    """Build a pod's endpoint. `ready` controls DNS, and is always true under publishNotReadyAddresses."""
    serving = is_ready(pod)
    terminating = is_terminating(pod)
    publish_not_ready = bool(get_map(service, "spec").get("publishNotReadyAddresses"))
    endpoint: JsonObject = {
        "addresses": [get_map(pod, "status")["podIP"]],
        "conditions": {
            "ready": publish_not_ready or (serving and not terminating),
            "serving": serving,
            "terminating": terminating,
        },
        "nodeName": get_map(pod, "spec").get("nodeName"),
        "targetRef": {
            "kind": "Pod",
            "namespace": get_namespace(pod),
            "name": get_name(pod),
            "uid": get_meta(pod)["uid"],
        },
    }
    spec = get_map(pod, "spec")
    if spec.get("hostname") and spec.get("subdomain") == get_name(service):
        endpoint["hostname"] = spec["hostname"]
    return endpoint


def _to_endpoint_address(endpoint: JsonObject) -> JsonObject:
    fields = {key: endpoint[key] for key in ("hostname", "nodeName", "targetRef") if key in endpoint}
    return {"ip": endpoint["addresses"][0], **fields}


def _resolve_ports(service: JsonObject, pods: list[JsonObject]) -> list[Any]:
    """Return the Service's ports with resolved targets. Named targets use the first pod, as all pods are alike."""
    containers = get_list(pods[0], "spec", "containers") if pods else []
    named_ports: dict[Any, int] = {}
    for container in containers:
        for port in get_list(container, "ports"):
            named_ports[port.get("name")] = port["containerPort"]

    resolved: list[JsonObject] = []
    for port in get_list(service, "spec", "ports"):
        target = port.get("targetPort", port["port"])
        if isinstance(target, int) or target in named_ports:
            number = named_ports.get(target, target)
            resolved.append({"name": port.get("name", ""), "port": number, "protocol": port["protocol"]})
    return resolved
