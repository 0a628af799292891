"""The controller that publishes each Service's pods as Endpoints and EndpointSlices."""

from __future__ import annotations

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
    is_ready,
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
            and get_map(pod, "status").get("phase") not in ("Succeeded", "Failed")
        ]
        endpoints = [_build_endpoint(service, pod) for pod in pods]
        ports = _resolve_ports(service, pods)
        self._sync_slice(service, {"addressType": "IPv4", "endpoints": endpoints, "ports": ports})
        self._sync_endpoints(service, endpoints, ports)

    def _sync_slice(self, service: JsonObject, content: JsonObject) -> None:
        name, namespace = get_name(service), get_namespace(service)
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
        name, namespace = get_name(service), get_namespace(service)
        subsets: list[JsonObject] = []
        groups = {
            key: [entry for entry in endpoints if entry["conditions"]["ready"] == ready]
            for key, ready in ADDRESS_FIELDS
        }
        addresses = {key: [_to_endpoint_address(entry) for entry in group] for key, group in groups.items() if group}
        if addresses:
            subsets = [{**addresses, "ports": ports}]
        existing = self.store.find("endpoints", namespace, name)
        if existing is None:
            metadata = {"name": name, "namespace": namespace, "labels": get_labels(service)}
            self.store.create(
                "endpoints", {"metadata": {**metadata, **_build_owner_metadata(service)}, "subsets": subsets}
            )
        elif existing.get("subsets") != subsets:
            self.store.update("endpoints", {**deep_copy(existing), "subsets": subsets})


ADDRESS_FIELDS = (("addresses", True), ("notReadyAddresses", False))


def _build_owner_metadata(service: JsonObject) -> JsonObject:
    owner = {"apiVersion": "v1", "kind": "Service", "name": get_name(service), "uid": get_meta(service)["uid"]}
    return {"ownerReferences": [{**owner, "controller": True, "blockOwnerDeletion": True}]}


def _build_endpoint(service: JsonObject, pod: JsonObject) -> JsonObject:
    """Build a pod's endpoint. `ready` controls DNS, and is always true under publishNotReadyAddresses."""
    serving, terminating = is_ready(pod), bool(get_meta(pod).get("deletionTimestamp"))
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
    named_ports = {
        port.get("name"): port["containerPort"]
        for pod in pods[:1]
        for container in get_list(pod, "spec", "containers")
        for port in get_list(container, "ports")
    }
    targets = [(port, port.get("targetPort", port["port"])) for port in get_list(service, "spec", "ports")]
    return [
        {"name": port.get("name", ""), "port": named_ports.get(target, target), "protocol": port["protocol"]}
        for port, target in targets
        if isinstance(target, int) or target in named_ports
    ]
