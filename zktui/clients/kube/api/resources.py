"""Where each kind lives in the API, and how it is decoded."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Generic, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from zktui.clients.kube.codec import decode
from zktui.clients.kube.codec import structs as wire
from zktui.clients.kube.rest.transport import path_of
from zktui.core.discovery.detect import detect_server
from zktui.core.kube import objects
from zktui.core.kube.overrides import NO_OVERRIDE, OverrideRule, apply_override_rules

W = TypeVar("W", bound=wire.Object)
F_co = TypeVar("F_co", covariant=True)
Workload = TypeVar("Workload", objects.Pod, objects.StatefulSet)


class Resource(Struct, Generic[W, F_co], frozen=True):
    """One resource of the API: its group's root, its plural, its type on the wire, and what it becomes."""

    root: str
    plural: str
    wire: type[W]
    fact: Callable[[W], F_co]
    """None: it is of no interest."""
    namespaced: bool = True
    selector: str = ""
    """Labels that lists and watches ask for; the server then sends nothing else."""
    fields: str = ""
    """The same of fields."""

    @property
    def chosen(self) -> dict[str, str]:
        """For the query of a list or a watch."""
        asked = {"labelSelector": self.selector, "fieldSelector": self.fields}
        return {name: value for name, value in asked.items() if value}

    def path(self, namespace: str | None = None, name: str = "") -> str:
        """Of an object, or of a collection (of all namespaces when none is given)."""
        segments = ["namespaces", namespace, self.plural] if self.namespaced and namespace else [self.plural]
        return self.root + path_of(*segments, *([name] if name else []))


CORE = "/api/v1"
APPS = "/apis/apps/v1"
POLICY = "/apis/policy/v1"
STORAGE = "/apis/storage.k8s.io/v1"
COORDINATION = "/apis/coordination.k8s.io/v1"

NODES: Resource[wire.Node, objects.Node] = Resource(CORE, "nodes", wire.Node, decode.node, namespaced=False)
PODS: Resource[wire.Pod, objects.Pod] = Resource(CORE, "pods", wire.Pod, decode.pod)
MEMBERS = replace(PODS, selector="statefulset.kubernetes.io/pod-name")
"""Pods of StatefulSets, however many others there are: their controller labels each so, and puts the label back."""
STATEFULSETS: Resource[wire.StatefulSet, objects.StatefulSet] = Resource(
    APPS, "statefulsets", wire.StatefulSet, decode.statefulset
)
BUDGETS: Resource[wire.Budget, objects.DisruptionBudget] = Resource(
    POLICY, "poddisruptionbudgets", wire.Budget, decode.budget
)
CLAIMS: Resource[wire.Claim, objects.VolumeClaim] = Resource(CORE, "persistentvolumeclaims", wire.Claim, decode.claim)
VOLUMES: Resource[wire.Volume, objects.PersistentVolume] = Resource(
    CORE, "persistentvolumes", wire.Volume, decode.volume, namespaced=False
)
CSI_NODES: Resource[wire.CsiNode, objects.AttachLimits] = Resource(
    STORAGE, "csinodes", wire.CsiNode, decode.attach_limits, namespaced=False
)
LEASES: Resource[wire.Lease, objects.Lease] = Resource(COORDINATION, "leases", wire.Lease, decode.lease)


def on_node(resource: Resource[W, F_co], node: str) -> Resource[W, F_co]:
    return replace(resource, fields=f"spec.nodeName={node}")


def obeying(rules: Sequence[OverrideRule], resource: Resource[W, Workload]) -> Resource[W, Workload]:
    """The same, with what the user's own rules say of each over what its annotations say."""

    def fact(item: W) -> Workload:
        found = resource.fact(item)
        said = apply_override_rules(rules, found.namespace, *found.workload)
        return found if said is NO_OVERRIDE else replace(found, override=said.merge_over(found.override))

    return replace(resource, fact=fact) if rules else resource


def servers(rules: Sequence[OverrideRule]) -> Resource[wire.Pod, objects.Pod | None]:
    """All pods that no StatefulSet has made, of which only ZooKeeper servers become facts."""
    whole = obeying(rules, PODS)

    def fact(item: wire.Pod) -> objects.Pod | None:
        if not rules and not decode.may_run_a_server(item):
            return None
        found = whole.fact(item)
        return found if detect_server(found) is not None else None

    return Resource(CORE, "pods", wire.Pod, fact, selector="!statefulset.kubernetes.io/pod-name")
