"""Objects of any kind as documents: `core.interfaces.Objects` over the same transport as everything else."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from typing import TypeVar

import msgspec

from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest.official_client import JSON_PATCH
from zktui.clients.kube.rest.transport import PAGE, Patience, Query, Transport, path_of
from zktui.core.interfaces import ApiResource, Reply, Success
from zktui.core.kube.unstructured import Document, get_text
from zktui.util.concurrency import DaemonThreadPool

T = TypeVar("T")

MANAGER = "zktui"
APPLY_PATCH = "application/apply-patch+yaml"
"""JSON is YAML, and every server takes this type; application/apply-patch+json only newer ones."""
STRATEGIC_PATCH = "application/strategic-merge-patch+json"

_DOCUMENT = structs.decoder(dict[str, object])


class _Page(msgspec.Struct):
    metadata: structs.ListMeta
    items: list[dict[str, object]] | None = None


_PAGE = structs.decoder(_Page)


class KubeObjects:
    """Fulfils `core.interfaces.Objects`. A change that is under way is not stopped by cancelling who awaits it."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._workers = DaemonThreadPool("zktui-objects", 4)

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Document]:
        path = _path(resource, namespace, name)
        return await self._run(lambda patience: self._transport.get(path, _decode, patience=patience))

    async def list(
        self, resource: ApiResource, namespace: str = "", selector: str = "", *, fields: str = ""
    ) -> Reply[tuple[Document, ...]]:
        return await self._run(lambda patience: self._list(_path(resource, namespace), selector, fields, patience))

    async def apply(
        self, resource: ApiResource, document: Document, *, force: bool = False, dry_run: bool = False
    ) -> Reply[Document]:
        query = {"fieldManager": MANAGER, "force": force} | ({"dryRun": "All"} if dry_run else {})
        path = _path(resource, get_text(document, "metadata", "namespace"), get_text(document, "metadata", "name"))
        return await self._change("PATCH", path, document, APPLY_PATCH, query)

    async def patch(
        self, resource: ApiResource, namespace: str, name: str, patch: Document | Sequence[Document]
    ) -> Reply[Document]:
        kind = STRATEGIC_PATCH if isinstance(patch, Mapping) else JSON_PATCH
        return await self._change("PATCH", _path(resource, namespace, name), patch, kind, {"fieldManager": MANAGER})

    async def create(self, resource: ApiResource, document: Document) -> Reply[Document]:
        path = _path(resource, get_text(document, "metadata", "namespace"))
        return await self._change("POST", path, document, "application/json", {"fieldManager": MANAGER})

    async def delete(
        self, resource: ApiResource, namespace: str, name: str, *, uid: str, orphan: bool = False
    ) -> Reply[Document]:
        options = {
            "apiVersion": "v1",
            "kind": "DeleteOptions",
            "preconditions": {"uid": uid},
            "propagationPolicy": "Orphan" if orphan else "Background",
        }
        return await self._change("DELETE", _path(resource, namespace, name), options, "application/json", {})

    def close(self) -> None:
        self._workers.close()

    def _list(self, path: str, selector: str, fields: str, patience: Patience) -> Reply[tuple[Document, ...]]:
        at = self._transport.clock.now()
        found: list[Document] = []
        query: dict[str, str | int | bool] = {"limit": PAGE} | ({"labelSelector": selector} if selector else {})
        if fields:
            query["fieldSelector"] = fields
        while isinstance(reply := self._transport.get(path, _PAGE.decode, query, patience), Success):
            found.extend(reply.value.items or ())
            if not reply.value.metadata.continue_:
                return Success(tuple(found), at)
            query["continue"] = reply.value.metadata.continue_
        return reply

    async def _run(self, call: Callable[[Patience], Reply[T]]) -> Reply[T]:
        patience = Patience(self._transport.clock)
        try:
            return await asyncio.shield(self._workers.submit(lambda: call(patience)))
        finally:
            patience.end()

    async def _change(self, method: str, path: str, body: object, kind: str, query: Query) -> Reply[Document]:
        return await self._run(
            lambda patience: self._transport.insist(method, path, body, _decode, patience, kind, query)
        )


def _path(where: ApiResource, namespace: str = "", name: str = "") -> str:
    inside = ["namespaces", namespace] if where.namespaced and namespace else []
    return where.root + path_of(*inside, where.plural, *([name] if name else []))


def _decode(data: bytes) -> Document:
    return _DOCUMENT.decode(data)
