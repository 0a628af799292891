"""Single requests to the API server: what the engine reads before it decides, and the few changes it makes."""

from __future__ import annotations

import asyncio
import ipaddress
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, TypeVar, cast

import msgspec
from msgspec.structs import replace

from zktui.clients.kube.api.list_cache import KeptLists, Listed
from zktui.clients.kube.api.resources import (
    BUDGETS,
    CLAIMS,
    CSI_NODES,
    LEASES,
    NODES,
    PODS,
    STATEFULSETS,
    VOLUMES,
    Resource,
    obeying,
    on_node,
)
from zktui.clients.kube.api.taints import taint_patch
from zktui.clients.kube.codec import decode as decoding
from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest.official_client import JSON_PATCH
from zktui.clients.kube.rest.transport import MERGE_PATCH, Patience, Transport, path_of
from zktui.core.deltas import SourceKind, WatchedObject
from zktui.core.interfaces import DeltaSource, EvictionReceipt, NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import (
    AttachLimits,
    DisruptionBudget,
    Lease,
    Node,
    PersistentVolume,
    Pod,
    PodKey,
    StatefulSet,
    Taint,
    VolumeClaim,
)
from zktui.core.kube.overrides import OverrideRule
from zktui.util.concurrency import DaemonThreadPool

T = TypeVar("T")
W = TypeVar("W", bound=structs.Object)
S = TypeVar("S", bound=msgspec.Struct)

READERS = 6
CHANGERS = 4
"""Threads for changes are their own: a Lease is renewed in time also while six reads hang."""
PROOF = 2.0
"""Seconds for the answer by which a watch is believed."""
READ_LIMIT = 30.0
"""Seconds after which a question counts as unanswered, however slowly its reply still trickles in."""


class KubeCluster:
    """Fulfils `core.interfaces.Cluster`. One event loop at a time.

    A change is sent once, except that a cordon, uncordon or node annotation is resent after a 401. Cancelling the task
    that awaits a change does not stop it, and its outcome is discarded.
    """

    def __init__(
        self,
        transport: Transport,
        rules: Sequence[OverrideRule] = (),
        watch: Callable[[SourceKind, Resource[Any, Any], str, str], DeltaSource] | None = None,
    ) -> None:
        """`rules`: what the user says of workloads. With `watch`, what changes seldom is not listed again and again."""
        self._transport = transport
        self._pods = obeying(rules, PODS)
        self._statefulsets = obeying(rules, STATEFULSETS)
        self._watch = watch
        self._kept = KeptLists(transport.clock)
        self._read_pods: dict[tuple[str, str], Success[tuple[Pod, ...]]] = {}
        """What was last listed, by namespace and selector."""
        self._gone = set[str]()
        """UIDs of pods that a later list of the same kind no longer had."""
        self._read_nodes: dict[str, Node] = {}
        """By name, as it was last read or changed."""
        self._asking: tuple[float, asyncio.Future[Rejection | NoResponse | None]] | None = None
        self._readers = DaemonThreadPool("zktui-read", READERS)
        self._changers = DaemonThreadPool("zktui-change", CHANGERS)
        self._discovered: dict[str, Mapping[str, structs.ApiResource]] = {}

    def share(self, resource: Resource[Any, Any], namespace: str, source: DeltaSource) -> DeltaSource:
        """Let a watch that runs anyway answer for its list. Not one of pods: those leave out what is of no interest."""
        return source if resource.wire is structs.Pod else self._kept.share(_key(resource, namespace), source)

    async def get_node(self, name: str) -> Reply[Node]:
        return self._noted(await self._one(NODES, "", name))

    async def list_nodes(self) -> Reply[tuple[Node, ...]]:
        reply = await self._again(SourceKind.NODES, NODES, read=lambda _: self._read_nodes.values())
        if isinstance(reply, Success):
            there = {node.uid for node in reply.value}
            for name in [name for name, node in self._read_nodes.items() if node.uid not in there]:
                del self._read_nodes[name]
        return reply

    async def get_pod(self, namespace: str, name: str) -> Reply[Pod]:
        return await self._one(self._pods, namespace, name)

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        chosen, key = replace(self._pods, selector=selector), (namespace, selector)
        if allow_cached:
            seen = await self._again(SourceKind.PODS, chosen, namespace, lambda since: self._read_since(since, key))
            if isinstance(seen, Success):  # a watch may be behind what has been listed since
                return replace(seen, value=tuple(pod for pod in seen.value if pod.uid not in self._gone))
            return seen
        reply = await self._all(chosen, namespace)
        if isinstance(reply, Success):
            there = {pod.uid for pod in reply.value}
            self._gone |= {pod.uid for pod in self._read_since(0.0, key)} - there
            self._read_pods[key] = reply
        return reply

    async def list_pods_on_node(self, node: str) -> Reply[tuple[Pod, ...]]:
        return await self._again(
            SourceKind.PODS, on_node(self._pods, node), read=lambda since: self._read_on(node, since)
        )

    async def list_pods_by_ip(self, address: str) -> Reply[tuple[Pod, ...]]:
        try:
            exact = ipaddress.ip_address(address)  # it comes from a server, and goes into a question
        except ValueError:
            return Success((), self._transport.clock.now())
        return await self._all(replace(self._pods, fields=f"status.podIP={exact}"), "")

    async def _again(
        self,
        kind: SourceKind,
        resource: Resource[W, T],
        namespace: str = "",
        read: Callable[[float], Iterable[Pod | Node]] = lambda _: (),
    ) -> Reply[tuple[T, ...]]:
        """From a watch once it is asked for again: it holds as of a question that the server answers now."""
        watch, path = self._watch, _key(resource, namespace)
        kept = self._kept.shared(path) or self._kept.shared(_key(resource, ""))
        if kept is None and watch is not None:
            kept = self._kept.watch(path, lambda version: watch(kind, resource, namespace, version))
        if kept is not None:
            with suppress(TimeoutError):
                async with asyncio.timeout(READ_LIMIT):
                    await kept.spoken()
                    at = await self._answered()
                    found = await kept.tell(read)
                    if at is not None and found is not None:
                        if namespace:  # the watch may be of all namespaces
                            found = tuple(each for each in found if getattr(each, "namespace", "") == namespace)
                        return Success(cast("tuple[T, ...]", found), at)
        return await self._all(resource, namespace)

    async def _answered(self) -> float | None:
        """When a question was put that the server has answered. Anyone who asks at the same time shares it."""
        if self._asking is None or self._asking[1].done():
            ask = self._readers.submit(lambda: self._transport.probe("/version", PROOF))
            self._asking = self._transport.clock.now(), ask
        at, ask = self._asking
        failed = await asyncio.shield(ask)
        return at if failed is None else None

    def _read_since(self, since: float, key: tuple[str, str]) -> Iterable[Pod]:
        reply = self._read_pods.get(key)
        return reply.value if reply is not None and reply.at > since else ()

    def _read_on(self, node: str, since: float) -> Iterable[Pod]:
        return (pod for key in self._read_pods for pod in self._read_since(since, key) if pod.node == node)

    async def list_budgets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[DisruptionBudget, ...]]:
        if allow_cached:
            return await self._again(SourceKind.BUDGETS, BUDGETS, namespace)
        return await self._all(BUDGETS, namespace)

    async def get_statefulset(self, namespace: str, name: str) -> Reply[StatefulSet]:
        return await self._one(self._statefulsets, namespace, name)

    async def list_statefulsets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[StatefulSet, ...]]:
        if allow_cached:
            return await self._again(SourceKind.STATEFULSETS, self._statefulsets, namespace)
        return await self._all(self._statefulsets, namespace)

    async def list_claims(self, namespace: str) -> Reply[tuple[VolumeClaim, ...]]:
        return await self._again(SourceKind.CLAIMS, CLAIMS, namespace)

    async def list_volumes(self) -> Reply[tuple[PersistentVolume, ...]]:
        return await self._again(SourceKind.VOLUMES, VOLUMES)

    async def list_attach_limits(self) -> Reply[tuple[AttachLimits, ...]]:
        return await self._all(CSI_NODES)

    async def owner_exists(self, namespace: str, kind: str, api_version: str, name: str) -> Reply[bool]:
        """Whether the object is there. Its resource is found by discovery; of an unknown kind nobody knows."""
        return await self._read(lambda patience: self._owner_exists(namespace, kind, api_version, name, patience))

    async def cordon(
        self, node: Node, unschedulable: bool, annotations: Mapping[str, str | None] | None = None
    ) -> Reply[Node]:
        """As `kubectl cordon`, but only for this very node as it was read: otherwise 409 (422 for another UID)."""
        metadata: dict[str, object] = {"uid": node.uid, "resourceVersion": node.resource_version}
        if annotations:
            metadata["annotations"] = dict(annotations)
        body = {"metadata": metadata, "spec": {"unschedulable": True if unschedulable else None}}
        return await self._patch_node(node, body, retry_unauthorized=True)

    async def annotate_node(self, node: Node, annotations: Mapping[str, str | None]) -> Reply[Node]:
        body = {"metadata": {"uid": node.uid, "annotations": dict(annotations)}}
        return await self._patch_node(node, body, retry_unauthorized=True)

    async def taint_node(
        self,
        node: Node,
        taint: Taint,
        *,
        present: bool = True,
        annotations: Mapping[str, str | None] | None = None,
    ) -> Reply[Node]:
        body = taint_patch(node, taint, present=present, annotations=annotations)
        return await self._patch_node(node, body, JSON_PATCH)

    async def create_budget(self, budget: DisruptionBudget) -> Reply[DisruptionBudget]:
        path, decode = BUDGETS.path(budget.namespace), _decoder(structs.Budget, decoding.budget)
        body = decoding.budget_body(budget)
        return await self._changers.run(lambda: self._transport.change("POST", path, body, decode))

    async def delete_claim(self, claim: VolumeClaim) -> Reply[bool]:
        path = CLAIMS.path(claim.namespace, claim.name)
        return await self._delete(path, claim.uid)

    async def delete_pod(self, pod: PodKey) -> Reply[bool]:
        return await self._delete(PODS.path(pod.namespace, pod.name), pod.uid)

    async def _delete(self, path: str, uid: str) -> Reply[bool]:
        """The answer is the object as it is being deleted, or a Status: either way it was accepted."""
        body = {"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": {"uid": uid}}
        decode = _decoder(structs.Object, lambda _: True)
        return await self._changers.run(lambda: self._transport.change("DELETE", path, body, decode))

    async def evict(self, pod: PodKey, grace: int | None = None) -> Reply[EvictionReceipt]:
        options: dict[str, object] = {"preconditions": {"uid": pod.uid}}
        if grace is not None:
            options["gracePeriodSeconds"] = grace
        body = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"namespace": pod.namespace, "name": pod.name},
            "deleteOptions": options,
        }
        path = PODS.path(pod.namespace, pod.name) + "/eviction"
        decode = _decoder(structs.Status, lambda status: EvictionReceipt(status.message))
        return await self._changers.run(lambda: self._transport.change("POST", path, body, decode))

    async def get_lease(self, namespace: str, name: str) -> Reply[Lease]:
        return await self._one(LEASES, namespace, name)

    async def create_lease(self, lease: Lease) -> Reply[Lease]:
        path, decode = LEASES.path(lease.namespace), _decoder(structs.Lease, decoding.lease)
        body = decoding.lease_body(lease)
        return await self._changers.run(lambda: self._transport.change("POST", path, body, decode))

    async def update_lease(self, lease: Lease) -> Reply[Lease]:
        path, decode = LEASES.path(lease.namespace, lease.name), _decoder(structs.Lease, decoding.lease)
        body = decoding.lease_body(lease)
        return await self._changers.run(lambda: self._transport.change("PUT", path, body, decode))

    async def check_access(self, verb: str, resource: str, namespace: str = "", subresource: str = "") -> Reply[bool]:
        plural, _, group = resource.partition(".")
        asked = {"verb": verb, "group": group, "resource": plural, "namespace": namespace, "subresource": subresource}
        attributes = {key: value for key, value in asked.items() if value}
        version = "authorization.k8s.io/v1"
        body = {
            "apiVersion": version,
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": attributes},
        }
        path = path_of("apis", "authorization.k8s.io", "v1", "selfsubjectaccessreviews")
        decode = _decoder(structs.Review, lambda review: review.status.allowed)
        # A POST that changes nothing.
        return await self._read(lambda patience: self._transport.insist("POST", path, body, decode, patience))

    async def version(self) -> Reply[str]:
        """The server's version, such as v1.37.2."""
        decode = _decoder(structs.Version, lambda version: version.git_version)
        return await self._read(lambda patience: self._transport.get("/version", decode, patience=patience))

    def close(self) -> None:
        self._kept.close()
        self._readers.close()
        self._changers.close()

    async def _one(self, resource: Resource[W, T], namespace: str, name: str) -> Reply[T]:
        decode = _decoder(resource.wire, resource.fact)
        path = resource.path(namespace, name)
        return await self._read(lambda patience: self._transport.get(path, decode, patience=patience))

    async def _all(self, resource: Resource[W, T], namespace: str = "") -> Reply[tuple[T, ...]]:
        path = resource.path(namespace)
        reply = await self._read(
            lambda patience: self._transport.pages(path, resource.wire, resource.fact, resource.chosen, patience)
        )
        if not isinstance(reply, Success):
            return reply
        items, version = tuple(reply.value[0]), reply.value[1]
        self._kept.note(_key(resource, namespace), Listed(cast("tuple[WatchedObject, ...]", items), version, reply.at))
        return Success(items, reply.at)

    async def _patch_node(
        self, node: Node, body: object, kind: str = MERGE_PATCH, *, retry_unauthorized: bool = False
    ) -> Reply[Node]:
        path, decode = NODES.path(name=node.name), _decoder(structs.Node, decoding.node)
        send = partial(self._transport.change, "PATCH", path, body, decode, kind, retry_unauthorized=retry_unauthorized)
        return self._noted(await self._changers.run(send))

    def _noted(self, reply: Reply[Node]) -> Reply[Node]:
        if isinstance(reply, Success):
            self._read_nodes[reply.value.name] = reply.value
        return reply

    async def _read(self, call: Callable[[Patience], Reply[T]]) -> Reply[T]:
        at = self._transport.clock.now()
        patience = Patience(self._transport.clock)
        future = self._readers.submit(lambda: call(patience))
        try:
            async with asyncio.timeout(READ_LIMIT):
                return await future
        except TimeoutError:
            return NoResponse(f"no answer from {self._transport.access.server} within {READ_LIMIT:g} s", at)
        finally:
            patience.end()

    def _owner_exists(self, namespace: str, kind: str, api_version: str, name: str, patience: Patience) -> Reply[bool]:
        root = path_of(*(["apis", *api_version.split("/")] if "/" in api_version else ["api", api_version]))
        known = self._discovered.get(root)
        if known is None:
            found = self._transport.get(root, structs.decoder(structs.ApiResources).decode, patience=patience)
            if not isinstance(found, Success):
                return found
            # Subresources, such as deployments/scale, carry kinds of their own.
            known = {item.kind: item for item in found.value.resources or () if "/" not in item.name}
            self._discovered[root] = known
        if kind not in known:
            return NoResponse(f"the API server has no {kind} in {api_version}", self._transport.clock.now())
        inside = ["namespaces", namespace] if known[kind].namespaced and namespace else []
        path = root + path_of(*inside, known[kind].name, name)
        reply = self._transport.get(path, structs.decoder(structs.Object).decode, patience=patience)
        if isinstance(reply, Success):
            return Success(True, reply.at)
        if not isinstance(reply, NoResponse) and reply.is_not_found:
            return Success(False, reply.at)
        return reply


def _key(resource: Resource[Any, Any], namespace: str) -> str:
    return f"{resource.path(namespace)}?{resource.chosen}"


def _decoder(kind: type[S], fact: Callable[[S], T]) -> Callable[[bytes], T]:
    decode = structs.decoder(kind).decode
    return lambda data: fact(decode(data))
