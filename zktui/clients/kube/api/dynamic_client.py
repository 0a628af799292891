"""A client that reads and writes objects of any kind as plain documents, over the shared transport."""

import asyncio
from collections.abc import Callable, Mapping, Sequence

import msgspec

from zktui.clients.kube.api.resources import build_path
from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest.official_client import JSON_PATCH
from zktui.clients.kube.rest.transport import PAGE_SIZE, Query, RetryBudget, Transport
from zktui.core.interfaces import Reply, Success
from zktui.core.kube.api_resources import ApiResource
from zktui.core.kube.objects import FIELD_MANAGER
from zktui.core.kube.unstructured import MAX_DEPTH, Unstructured, exceeds_limits, get_text
from zktui.util.concurrency import DaemonThreadPool

APPLY_PATCH = "application/apply-patch+yaml"
"""JSON is valid YAML, and every API server accepts this type. Only newer ones accept application/apply-patch+json."""
STRATEGIC_PATCH = "application/strategic-merge-patch+json"

_DOCUMENT_DECODER = structs.get_decoder(dict[str, object])


class _ListPage(msgspec.Struct):
    metadata: structs.ListMeta
    items: list[dict[str, object]] | None = None


_PAGE_DECODER = structs.get_decoder(_ListPage)


class HttpDynamicClient:
    """The implementation of `DynamicClient`. Cancelling the awaiting task does not stop a write that is in flight."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._workers = DaemonThreadPool("zktui-objects", 4)

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Unstructured]:
        path = build_path(resource, namespace, name)
        return await self._run(
            lambda retry_budget: self._transport.get(path, decode_document, retry_budget=retry_budget)
        )

    async def list(
        self, resource: ApiResource, namespace: str = "", selector: str = "", *, fields: str = ""
    ) -> Reply[tuple[Unstructured, ...]]:
        return await self._run(
            lambda retry_budget: self._list(build_path(resource, namespace), selector, fields, retry_budget)
        )

    async def apply(
        self, resource: ApiResource, document: Unstructured, *, force: bool = False, dry_run: bool = False
    ) -> Reply[Unstructured]:
        query = {**_build_write_query(dry_run=dry_run), "force": force}
        namespace = get_text(document, "metadata", "namespace")
        name = get_text(document, "metadata", "name")
        path = build_path(resource, namespace, name)
        return await self._write("PATCH", path, document, content_type=APPLY_PATCH, query=query)

    async def patch(
        self,
        resource: ApiResource,
        namespace: str,
        name: str,
        patch: Unstructured | Sequence[Unstructured],
        *,
        dry_run: bool = False,
    ) -> Reply[Unstructured]:
        content_type = STRATEGIC_PATCH if isinstance(patch, Mapping) else JSON_PATCH
        path = build_path(resource, namespace, name)
        query = _build_write_query(dry_run=dry_run)
        return await self._write("PATCH", path, patch, content_type=content_type, query=query)

    async def create(
        self, resource: ApiResource, document: Unstructured, *, dry_run: bool = False
    ) -> Reply[Unstructured]:
        path = build_path(resource, get_text(document, "metadata", "namespace"))
        query = _build_write_query(dry_run=dry_run)
        return await self._write("POST", path, document, content_type="application/json", query=query)

    async def delete(
        self, resource: ApiResource, namespace: str, name: str, *, uid: str, orphan: bool = False
    ) -> Reply[Unstructured]:
        options = {
            "apiVersion": "v1",
            "kind": "DeleteOptions",
            "preconditions": {"uid": uid},
            "propagationPolicy": "Orphan" if orphan else "Background",
        }
        path = build_path(resource, namespace, name)
        return await self._write("DELETE", path, options, content_type="application/json", query={})

    def close(self) -> None:
        self._workers.close()

    def _list(
        self, path: str, selector: str, fields: str, retry_budget: RetryBudget
    ) -> Reply[tuple[Unstructured, ...]]:
        sent_at = self._transport.clock.now()
        documents: list[Unstructured] = []
        query: dict[str, str | int | bool] = {"limit": PAGE_SIZE}
        if selector:
            query["labelSelector"] = selector
        if fields:
            query["fieldSelector"] = fields

        while isinstance(reply := self._transport.get(path, _PAGE_DECODER.decode, query, retry_budget), Success):
            documents.extend(reply.value.items or ())
            if not reply.value.metadata.continue_:
                return Success(tuple(documents), sent_at)
            query["continue"] = reply.value.metadata.continue_
        return reply

    async def _run[T](self, call: Callable[[RetryBudget], Reply[T]]) -> Reply[T]:
        retry_budget = RetryBudget(self._transport.clock)
        try:
            return await asyncio.shield(self._workers.submit(lambda: call(retry_budget)))
        finally:
            retry_budget.cancel()

    async def _write(
        self, method: str, path: str, body: object, *, content_type: str, query: Query
    ) -> Reply[Unstructured]:
        return await self._run(
            lambda retry_budget: self._transport.write_with_retry(
                method, path, body, decode_document, retry_budget=retry_budget, content_type=content_type, query=query
            )
        )


def _build_write_query(*, dry_run: bool) -> Query:
    query = {"fieldManager": FIELD_MANAGER}
    if dry_run:
        query["dryRun"] = "All"
    return query


def decode_document(data: bytes) -> Unstructured:
    document = _DOCUMENT_DECODER.decode(data)
    if exceeds_limits(document):
        raise msgspec.DecodeError(f"it exceeds {MAX_DEPTH} levels of nesting, or has an integer beyond 64 bits")
    return document
