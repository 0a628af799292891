"""The typed API client: the reads that the engine makes before each decision, and its few writes."""

import asyncio
import ipaddress
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, cast

import msgspec
from msgspec import ValidationError, convert

from zktui.clients.kube.api.dynamic_client import decode_document
from zktui.clients.kube.api.list_cache import ListCache, ListResult, WatchedList
from zktui.clients.kube.api.resources import (
    BUDGETS,
    CLAIMS,
    CSI_NODES,
    DAEMONSET_TEMPLATES,
    LEASES,
    NODES,
    PODS,
    REPLICA_COUNTS,
    REVISION_TEMPLATES,
    STATEFULSETS,
    VOLUMES,
    Resource,
    build_path,
    with_node_name,
    with_overrides,
)
from zktui.clients.kube.api.taints import build_taint_patch
from zktui.clients.kube.codec import decode as codec
from zktui.clients.kube.codec import structs
from zktui.clients.kube.codec.pod import decode_template
from zktui.clients.kube.codec.structs import PodTemplateSpec
from zktui.clients.kube.rest.official_client import JSON_PATCH
from zktui.clients.kube.rest.transport import MERGE_PATCH, RetryBudget, Transport, join_path
from zktui.core.interfaces import DeltaSource, EvictionReceipt, NoResponse, Rejection, Reply, Success
from zktui.core.interfaces.deltas import SourceKind, WatchedObject
from zktui.core.interfaces.kube import MAX_CONCURRENT_WRITES
from zktui.core.kube.api_resources import CONFIG_MAPS, SERVICES
from zktui.core.kube.objects import (
    FIELD_MANAGER,
    AttachLimits,
    DisruptionBudget,
    Lease,
    Node,
    PersistentVolume,
    Pod,
    PodKey,
    PodSpec,
    PodTemplate,
    ReplicaCounts,
    StatefulSet,
    Taint,
    VolumeClaim,
)
from zktui.core.kube.overrides import OverrideRule
from zktui.core.kube.unstructured import Unstructured
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.structs import replace

READ_THREADS = 6
WRITE_THREADS = MAX_CONCURRENT_WRITES
"""Writes have their own threads, so that a Lease is renewed on time even while six reads hang."""
PROBE_TIMEOUT = 2.0
"""Seconds to wait for the probe that confirms that a watch can be trusted."""
READ_TIMEOUT = 30.0
"""Seconds after which a read counts as unanswered, even if its response is still trickling in."""
METADATA_CONTENT_TYPE = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
_NODE_PODS_KEY = ("", "spec.nodeName")
"""Stands for the latest uncached list of any node's pods among the lists by namespace and selector."""


class _ServerProbe(msgspec.Struct, frozen=True):
    sent_at: float
    failure: asyncio.Future[Rejection | NoResponse | None]


class HttpKubeClient:
    """The implementation of `KubeClient`. Use it from one event loop at a time.

    A write is sent once, except that a cordon, uncordon or node annotation is resent after a 401. Cancelling the task
    that awaits a write does not stop it, and its outcome is discarded.
    """

    def __init__(
        self,
        transport: Transport,
        rules: Sequence[OverrideRule] = (),
        make_watch: Callable[[SourceKind, Resource[Any, Any], str, str], DeltaSource] | None = None,
    ) -> None:
        """`rules` are the user's workload overrides. With `make_watch`, repeated lists are served from watches."""
        self._transport = transport
        self._pods = with_overrides(rules, PODS)
        self._statefulsets = with_overrides(rules, STATEFULSETS)
        self._make_watch = make_watch
        self._list_cache = ListCache(transport.clock)
        self._pod_lists: dict[tuple[str, str], Success[tuple[Pod, ...]]] = {}
        """The latest pod list for each namespace and selector."""
        self._deleted_uids = set[str]()
        """The UIDs of pods that were missing from a later list with the same namespace and selector."""
        self._latest_nodes: dict[str, Node] = {}
        """Each node as it was last read or written, by name."""
        self._pending_probe: _ServerProbe | None = None
        self._readers = DaemonThreadPool("zktui-read", READ_THREADS)
        self._writers = DaemonThreadPool("zktui-change", WRITE_THREADS)
        self._discovered: dict[str, Mapping[str, structs.ApiResource]] = {}

    def share_watch(self, resource: Resource[Any, Any], namespace: str, source: DeltaSource) -> DeltaSource:
        """Let an existing watch serve requests for its list.

        Pod watches are excluded, because they omit irrelevant pods.
        """
        if resource.wire_type is structs.Pod:
            return source
        return self._list_cache.share(_make_cache_key(resource, namespace), source)

    async def get_node(self, name: str) -> Reply[Node]:
        return self._remember_node(await self._get(NODES, namespace="", name=name))

    async def list_nodes(self) -> Reply[tuple[Node, ...]]:
        reply = await self._list_cached(SourceKind.NODES, NODES, read_since=lambda _: self._latest_nodes.values())
        if isinstance(reply, Success):
            current_uids = {node.uid for node in reply.value}
            deleted_names = [name for name, node in self._latest_nodes.items() if node.uid not in current_uids]
            for name in deleted_names:
                del self._latest_nodes[name]
        return reply

    async def get_pod(self, namespace: str, name: str) -> Reply[Pod]:
        return await self._get(self._pods, namespace, name)

    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        resource = replace(self._pods, label_selector=selector)
        key = (namespace, selector)
        if allow_cached:
            cached = await self._list_cached(
                SourceKind.PODS, resource, namespace, read_since=lambda since: self._get_pods_read_since(since, key)
            )
            if isinstance(cached, Success):  # the watch may lag behind a later direct list
                return replace(cached, value=tuple(pod for pod in cached.value if pod.uid not in self._deleted_uids))
            return cached

        reply = await self._list(resource, namespace)
        if isinstance(reply, Success):
            current_uids = {pod.uid for pod in reply.value}
            previous_uids = {pod.uid for pod in self._get_pods_read_since(0.0, key)}
            self._deleted_uids |= previous_uids - current_uids
            self._pod_lists[key] = reply
        return reply

    async def list_pods_on_node(self, node: str, *, allow_cached: bool = True) -> Reply[tuple[Pod, ...]]:
        resource = with_node_name(self._pods, node)
        if not allow_cached:
            reply = await self._list(resource)
            if isinstance(reply, Success):  # a later cached list must catch up with it, or a new pod would look deleted
                self._pod_lists[_NODE_PODS_KEY] = reply
            return reply
        return await self._list_cached(
            SourceKind.PODS, resource, read_since=lambda since: self._get_pods_read_on_node(node, since)
        )

    async def list_pods_by_ip(self, address: str) -> Reply[tuple[Pod, ...]]:
        try:
            ip = ipaddress.ip_address(address)  # validated, because it comes from a server and goes into a query
        except ValueError:
            return Success((), self._transport.clock.now())
        return await self._list(replace(self._pods, field_selector=f"status.podIP={ip}"))

    async def _list_cached[W: structs.KubeObject, T](
        self,
        kind: SourceKind,
        resource: Resource[W, T],
        namespace: str = "",
        read_since: Callable[[float], Iterable[Pod | Node]] = lambda _: (),
    ) -> Reply[tuple[T, ...]]:
        """List a resource, from a watch if it has been requested before.

        A watched list counts as current at the send time of a probe that the server answers during this call.
        """
        watched = self._find_or_start_watch(kind, resource, namespace)
        if watched is not None:
            with suppress(TimeoutError):
                async with asyncio.timeout(READ_TIMEOUT):
                    await watched.wait_started()
                    confirmed_at = await self._probe_server()
                    items = await watched.get_items(read_since)
                    if confirmed_at is not None and items is not None:
                        if namespace:  # the watch may cover all namespaces
                            items = tuple(item for item in items if getattr(item, "namespace", "") == namespace)
                        return Success(cast("tuple[T, ...]", items), confirmed_at)
        return await self._list(resource, namespace)

    def _find_or_start_watch[W: structs.KubeObject, T](
        self, kind: SourceKind, resource: Resource[W, T], namespace: str
    ) -> WatchedList | None:
        key = _make_cache_key(resource, namespace)
        all_namespaces_key = _make_cache_key(resource, namespace="")
        shared = self._list_cache.get_shared(key) or self._list_cache.get_shared(all_namespaces_key)
        if shared is not None:
            return shared

        make_watch = self._make_watch
        if make_watch is None:
            return None
        return self._list_cache.ensure_watch(key, lambda version: make_watch(kind, resource, namespace, version))

    async def _probe_server(self) -> float | None:
        """Return the send time of a successful probe, or None if it failed. Concurrent callers share one probe."""
        if self._pending_probe is None or self._pending_probe.failure.done():
            future = self._readers.submit(lambda: self._transport.probe("/version", PROBE_TIMEOUT))
            self._pending_probe = _ServerProbe(sent_at=self._transport.clock.now(), failure=future)
        probe = self._pending_probe
        failure = await asyncio.shield(probe.failure)
        return probe.sent_at if failure is None else None

    def _get_pods_read_since(self, since: float, key: tuple[str, str]) -> Iterable[Pod]:
        reply = self._pod_lists.get(key)
        return reply.value if reply is not None and reply.at > since else ()

    def _get_pods_read_on_node(self, node: str, since: float) -> Iterable[Pod]:
        for key in self._pod_lists:
            for pod in self._get_pods_read_since(since, key):
                # An unscheduled pod may have been bound before the watch began, which would then never see it.
                if pod.node and pod.node == node:
                    yield pod

    async def list_budgets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[DisruptionBudget, ...]]:
        if allow_cached:
            return await self._list_cached(SourceKind.BUDGETS, BUDGETS, namespace)
        return await self._list(BUDGETS, namespace)

    async def get_statefulset(self, namespace: str, name: str) -> Reply[StatefulSet]:
        return await self._get(self._statefulsets, namespace, name)

    async def list_statefulsets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[StatefulSet, ...]]:
        if allow_cached:
            return await self._list_cached(SourceKind.STATEFULSETS, self._statefulsets, namespace)
        return await self._list(self._statefulsets, namespace)

    async def get_replica_counts(self, namespace: str, kind: str, name: str) -> Reply[ReplicaCounts]:
        return await self._get(REPLICA_COUNTS[kind], namespace, name)

    async def get_daemonset_template(self, namespace: str, name: str) -> Reply[PodSpec]:
        return await self._get(DAEMONSET_TEMPLATES, namespace, name)

    async def get_revision_template(self, namespace: str, name: str) -> Reply[PodTemplate]:
        return await self._get(REVISION_TEMPLATES, namespace, name)

    def decode_template(self, template: Unstructured) -> PodTemplate | None:
        try:
            return decode_template(convert(template, PodTemplateSpec))
        except ValidationError:
            return None

    async def get_service(self, namespace: str, name: str) -> Reply[Unstructured]:
        path = build_path(SERVICES, namespace, name)
        return await self._read(lambda budget: self._transport.get(path, decode_document, retry_budget=budget))

    async def get_config_map(self, namespace: str, name: str) -> Reply[Unstructured]:
        path = build_path(CONFIG_MAPS, namespace, name)
        return await self._read(lambda budget: self._transport.get(path, decode_document, retry_budget=budget))

    async def list_claims(self, namespace: str) -> Reply[tuple[VolumeClaim, ...]]:
        return await self._list_cached(SourceKind.CLAIMS, CLAIMS, namespace)

    async def list_volumes(self) -> Reply[tuple[PersistentVolume, ...]]:
        return await self._list_cached(SourceKind.VOLUMES, VOLUMES)

    async def list_attach_limits(self) -> Reply[tuple[AttachLimits, ...]]:
        return await self._list(CSI_NODES)

    async def object_exists(self, namespace: str, kind: str, api_version: str, name: str) -> Reply[bool]:
        """Return whether the object exists.

        Its resource is found by API discovery, and an unknown kind gives `NoResponse`.
        """
        return await self._read(
            lambda retry_budget: self._object_exists(namespace, kind, api_version, name, retry_budget)
        )

    async def cordon(
        self, node: Node, unschedulable: bool, annotations: Mapping[str, str | None] | None = None
    ) -> Reply[Node]:
        """Cordon or uncordon the node like `kubectl cordon`, but only if it is unchanged since it was read.

        Otherwise the server responds with 409, or with 422 if the UID differs.
        """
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
        body = build_taint_patch(node, taint, present=present, annotations=annotations)
        return await self._patch_node(node, body, JSON_PATCH)

    async def create_budget(self, budget: DisruptionBudget) -> Reply[DisruptionBudget]:
        path = BUDGETS.build_path(budget.namespace)
        decode = _make_decoder(structs.PodDisruptionBudget, codec.decode_budget)
        body = codec.encode_budget(budget)
        return await self._writers.run(lambda: self._transport.write("POST", path, body, decode))

    async def delete_claim(self, claim: VolumeClaim) -> Reply[bool]:
        path = CLAIMS.build_path(claim.namespace, claim.name)
        return await self._delete(path, claim.uid)

    async def delete_pod(self, pod: PodKey) -> Reply[bool]:
        return await self._delete(PODS.build_path(pod.namespace, pod.name), pod.uid)

    async def _delete(self, path: str, uid: str) -> Reply[bool]:
        """Delete the object with this UID.

        The response is the terminating object or a Status, and both mean success.
        """
        body = {"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": {"uid": uid}}
        decode = _make_decoder(structs.KubeObject, lambda _: True)
        return await self._writers.run(lambda: self._transport.write("DELETE", path, body, decode))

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
        path = PODS.build_path(pod.namespace, pod.name) + "/eviction"
        decode = _make_decoder(structs.Status, lambda status: EvictionReceipt(status.message))
        return await self._writers.run(lambda: self._transport.write("POST", path, body, decode))

    async def get_lease(self, namespace: str, name: str) -> Reply[Lease]:
        return await self._get(LEASES, namespace, name)

    async def create_lease(self, lease: Lease) -> Reply[Lease]:
        path = LEASES.build_path(lease.namespace)
        decode = _make_decoder(structs.Lease, codec.decode_lease)
        body = codec.encode_lease(lease)
        return await self._writers.run(lambda: self._transport.write("POST", path, body, decode))

    async def update_lease(self, lease: Lease) -> Reply[Lease]:
        path = LEASES.build_path(lease.namespace, lease.name)
        decode = _make_decoder(structs.Lease, codec.decode_lease)
        body = codec.encode_lease(lease)
        return await self._writers.run(lambda: self._transport.write("PUT", path, body, decode))

    async def check_access(
        self, verb: str, resource: str, namespace: str = "", subresource: str = "", name: str = ""
    ) -> Reply[bool]:
        plural, _, group = resource.partition(".")
        fields = {
            "verb": verb,
            "group": group,
            "resource": plural,
            "namespace": namespace,
            "subresource": subresource,
            "name": name,
        }
        attributes = {key: value for key, value in fields.items() if value}
        body = {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": attributes},
        }

        path = join_path("apis", "authorization.k8s.io", "v1", "selfsubjectaccessreviews")
        decode = _make_decoder(structs.AccessReview, lambda review: review.status.allowed)
        # This POST changes nothing, so it is sent as a read.
        return await self._read(
            lambda retry_budget: self._transport.write_with_retry("POST", path, body, decode, retry_budget)
        )

    def close(self) -> None:
        self._list_cache.close()
        self._readers.close()
        self._writers.close()

    async def _get[W: structs.KubeObject, T](self, resource: Resource[W, T], namespace: str, name: str) -> Reply[T]:
        decode = _make_decoder(resource.wire_type, resource.convert)
        path = resource.build_path(namespace, name)
        return await self._read(lambda retry_budget: self._transport.get(path, decode, retry_budget=retry_budget))

    async def _list[W: structs.KubeObject, T](
        self, resource: Resource[W, T], namespace: str = ""
    ) -> Reply[tuple[T, ...]]:
        path = resource.build_path(namespace)
        reply = await self._read(
            lambda retry_budget: self._transport.list_all(
                path, resource.wire_type, resource.convert, query=resource.selector_query, retry_budget=retry_budget
            )
        )
        if not isinstance(reply, Success):
            return reply

        listed, version = reply.value
        items = tuple(listed)
        result = ListResult(cast("tuple[WatchedObject, ...]", items), version, reply.at)
        self._list_cache.record_list(_make_cache_key(resource, namespace), result)
        return Success(items, reply.at)

    async def _patch_node(
        self, node: Node, body: object, content_type: str = MERGE_PATCH, *, retry_unauthorized: bool = False
    ) -> Reply[Node]:
        path = NODES.build_path(name=node.name)
        decode = _make_decoder(structs.Node, codec.decode_node)
        query = {"fieldManager": FIELD_MANAGER}  # the default comes from the User-Agent, which a proxy may replace
        send = partial(
            self._transport.write,
            "PATCH",
            path,
            body,
            decode,
            content_type,
            query,
            retry_unauthorized=retry_unauthorized,
        )
        return self._remember_node(await self._writers.run(send))

    def _remember_node(self, reply: Reply[Node]) -> Reply[Node]:
        if isinstance(reply, Success):
            self._latest_nodes[reply.value.name] = reply.value
        return reply

    async def _read[T](self, call: Callable[[RetryBudget], Reply[T]]) -> Reply[T]:
        sent_at = self._transport.clock.now()
        retry_budget = RetryBudget(self._transport.clock)
        future = self._readers.submit(lambda: call(retry_budget))
        try:
            async with asyncio.timeout(READ_TIMEOUT):
                return await future
        except TimeoutError:
            return NoResponse(f"no response from {self._transport.endpoint.server} in {READ_TIMEOUT:g}s", sent_at)
        finally:
            retry_budget.cancel()

    def _object_exists(
        self, namespace: str, kind: str, api_version: str, name: str, retry_budget: RetryBudget
    ) -> Reply[bool]:
        has_group = "/" in api_version
        root = join_path("apis" if has_group else "api", *api_version.split("/"))
        resources_by_kind = self._discovered.get(root)
        if resources_by_kind is None:
            discovery = self._transport.get(
                root, structs.get_decoder(structs.ApiResourceList).decode, retry_budget=retry_budget
            )
            if not isinstance(discovery, Success):
                return discovery
            # Skip subresources such as deployments/scale, which have kinds of their own.
            resources_by_kind = {item.kind: item for item in discovery.value.resources or () if "/" not in item.name}
            self._discovered[root] = resources_by_kind

        resource = resources_by_kind.get(kind)
        if resource is None:
            return NoResponse(f"the API server has no {kind} in {api_version}", self._transport.clock.now())
        scope = ["namespaces", namespace] if resource.namespaced and namespace else []
        path = root + join_path(*scope, resource.name, name)
        return self._path_exists(path, retry_budget)

    def _path_exists(self, path: str, retry_budget: RetryBudget) -> Reply[bool]:
        decode = structs.get_decoder(structs.KubeObject).decode
        reply = self._transport.get(path, decode, retry_budget=retry_budget, accept=METADATA_CONTENT_TYPE)
        if isinstance(reply, Success):
            return Success(True, reply.at)
        if isinstance(reply, Rejection) and reply.is_not_found:
            return Success(False, reply.at)
        return reply


def _make_cache_key(resource: Resource[Any, Any], namespace: str) -> str:
    return f"{resource.build_path(namespace)}?{resource.selector_query}"


def _make_decoder[S: msgspec.Struct, T](wire_type: type[S], convert: Callable[[S], T]) -> Callable[[bytes], T]:
    decode = structs.get_decoder(wire_type).decode
    return lambda data: convert(decode(data))
