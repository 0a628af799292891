"""The REST handlers that read, write and delete objects in the store.

Apart from status codes, handlers are independent of HTTP. They take a `RequestInfo` and a decoded body, and return a
`RestResponse` or raise an `ApiError`.
"""

import base64
import json
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, cast

from zktui.demo.apiserver.authorization import REVIEW_RESOURCES, Authorizer, evaluate_review
from zktui.demo.apiserver.eviction import evict
from zktui.demo.apiserver.list_options import validate_list_options
from zktui.demo.apiserver.request_info import DeleteOptions, RequestInfo, decode_as, parse_delete_options
from zktui.demo.apiserver.writes import ResourceWriter, WriteResult, to_scale
from zktui.demo.storage import errors
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import JsonObject, get_map, get_meta, get_name, get_namespace

CONTINUE_EXPIRED_MESSAGE = (
    "The provided continue parameter is too old to display a consistent list result. You can start a new list "
    "without the continue parameter, or use the continue token in this response to retrieve the remainder of "
    "the results. Continuing with the provided token results in an inconsistent list - objects that were "
    "created, modified, or deleted between the time the first chunk was returned and now may show up in the "
    "list."
)
RETURN_DELETED_OBJECT_RESOURCES = frozenset(
    {"pods", "services", "persistentvolumeclaims", "persistentvolumes", "serviceaccounts"}
)
"""The resources whose DELETE returns the object. The others return a Status."""

IMMORTAL_NAMESPACES = frozenset({"default", "kube-system", "kube-public"})


@dataclass(frozen=True)
class RestResponse:
    """A handler's result. For a list, `items` holds the objects without their envelope, for conversion to a Table."""

    code: int
    body: JsonObject
    items: list[JsonObject] | None = None
    warnings: list[str] = field(default_factory=list[str])


def check_verb(info: RequestInfo) -> None:
    """Raise a 405 if the resource or subresource does not support the verb, regardless of the body."""
    subresource = info.resource.find_subresource(info.subresource) if info.subresource else None
    if info.verb not in (subresource.verbs if subresource else info.resource.verbs):
        raise errors.new_method_not_allowed()
    if info.verb in ("update", "patch") and not info.name:
        raise errors.new_method_not_allowed()
    if info.resource.namespaced and not info.namespace and info.verb not in ("list", "watch"):
        raise errors.new_method_not_allowed()


class RestHandler:
    """Implements the API verbs on one store."""

    def __init__(self, store: ObjectStore, authorizer: Authorizer) -> None:
        self._store = store
        self._authorizer = authorizer
        self._writer = ResourceWriter(store)

    async def handle(self, info: RequestInfo, body: Any, content_type: str) -> RestResponse:
        """Handle a request that has passed `check_verb`."""
        subresource_handlers = {"scale": self._scale, "eviction": self._evict, "binding": self._bind}
        subresource_handler = subresource_handlers.get(info.subresource)
        if subresource_handler is not None:
            return subresource_handler(info, body, content_type)
        handlers: dict[str, Callable[[RequestInfo, Any, str], RestResponse]] = {
            "get": self._get,
            "list": self._list,
            "create": self._create,
            "update": self._update,
            "patch": self._patch,
            "delete": self._delete,
            "deletecollection": self._delete_collection,
        }
        return handlers[info.verb](info, body, content_type)

    # -- reading ---------------------------------------------------------------------------------------

    def _get(self, info: RequestInfo, _body: Any, _content_type: str) -> RestResponse:
        return RestResponse(200, self._store.get(info.resource.key, info.namespace, info.name))

    def _list(self, info: RequestInfo, _body: Any, _content_type: str) -> RestResponse:
        validate_list_options(info)
        labels = info.query.get("labelSelector", "")
        fields = info.query.get("fieldSelector", "")
        limit = max(info.get_int_param("limit") or 0, 0)
        start = ("", "")
        at_version = self._parse_exact_version(info)
        token = info.query.get("continue", "")
        if token:
            at_version, start = _decode_token(token)

        objects, version = self._list_from_store(info, at_version, start)
        remaining = [obj for obj in objects if (get_namespace(obj), get_name(obj)) > start]
        page = remaining[:limit] if limit else remaining

        metadata: JsonObject = {"resourceVersion": version}
        if len(page) < len(remaining):
            metadata["continue"] = _build_continue_token(int(version), page[-1])
            if not labels and not fields:
                metadata["remainingItemCount"] = len(remaining) - len(page)
        envelope: JsonObject = {
            "kind": info.resource.kind + "List",
            "apiVersion": info.resource.api_version,
            "metadata": metadata,
            "items": [_to_list_item(obj) for obj in page],
        }
        return RestResponse(200, envelope, page)

    def _list_from_store(
        self, info: RequestInfo, at_version: int | None, start: tuple[str, str]
    ) -> tuple[list[JsonObject], str]:
        labels = info.query.get("labelSelector", "")
        fields = info.query.get("fieldSelector", "")
        try:
            return self._store.list(info.resource.key, info.namespace, labels, fields, at_version=at_version)
        except errors.ApiError as exc:
            if exc.code == 410 and info.query.get("continue"):
                raise errors.new_resource_expired(CONTINUE_EXPIRED_MESSAGE, _encode_token(-1, start)) from None
            raise

    def _parse_exact_version(self, info: RequestInfo) -> int | None:
        """Return the resourceVersion of an Exact list, or None. Raise a 504 if the version is in the future."""
        requested = info.get_int_param("resourceVersion") or 0
        if requested > self._store.version:
            raise errors.new_too_large_resource_version(requested, self._store.version)
        return requested if info.query.get("resourceVersionMatch") == "Exact" else None

    # -- writing ---------------------------------------------------------------------------------------

    def _create(self, info: RequestInfo, body: Any, _content_type: str) -> RestResponse:
        if info.resource.key in REVIEW_RESOURCES:
            return RestResponse(201, evaluate_review(info.resource, body, self._authorizer))
        if info.name:
            raise errors.new_method_not_allowed()
        return _to_response(self._writer.create(info, body))

    def _update(self, info: RequestInfo, body: Any, _content_type: str) -> RestResponse:
        return _to_response(self._writer.update(info, body))

    def _patch(self, info: RequestInfo, body: Any, content_type: str) -> RestResponse:
        return _to_response(self._writer.patch(info, body, content_type))

    # -- deleting --------------------------------------------------------------------------------------

    def _delete(self, info: RequestInfo, body: Any, _content_type: str) -> RestResponse:
        if info.resource.key == "namespaces" and info.name in IMMORTAL_NAMESPACES:
            raise errors.new_forbidden("namespaces", info.name, "this namespace may not be deleted")
        options = parse_delete_options(info, body)
        obj, deleted = self._delete_one(info, info.namespace, info.name, options)
        if not deleted or info.resource.key in RETURN_DELETED_OBJECT_RESOURCES:
            return RestResponse(200, obj)
        details: JsonObject = {"name": info.name, "kind": info.resource.plural, "uid": get_meta(obj)["uid"]}
        if info.resource.group:
            details["group"] = info.resource.group
        return RestResponse(200, errors.build_success_status(details))

    def _delete_collection(self, info: RequestInfo, body: Any, _content_type: str) -> RestResponse:
        options = parse_delete_options(info, body)
        list_response = self._list(info, None, "")
        items = list_response.items or []
        for obj in items:
            self._delete_one(info, get_namespace(obj), get_name(obj), options)
        return RestResponse(200, list_response.body, items)

    def _delete_one(
        self, info: RequestInfo, namespace: str, name: str, options: DeleteOptions
    ) -> tuple[JsonObject, bool]:
        return self._store.delete(
            info.resource.key,
            namespace,
            name,
            grace_seconds=options.grace_seconds,
            preconditions=options.preconditions,
            propagation=options.propagation,
            dry_run=options.dry_run,
        )

    # -- subresources ----------------------------------------------------------------------------------

    def _evict(self, info: RequestInfo, body: Any, _content_type: str) -> RestResponse:
        if not isinstance(body, dict):
            raise errors.new_bad_request("the request body is not an Eviction")
        eviction = cast("JsonObject", body)
        if get_map(eviction, "metadata").get("name") != info.name:
            raise errors.new_bad_request("name in URL does not match name in Eviction object")
        options = parse_delete_options(info, eviction.get("deleteOptions"))
        return RestResponse(201, evict(self._store, info.namespace, info.name, options))

    def _bind(self, info: RequestInfo, body: Any, _content_type: str) -> RestResponse:
        node = get_map(decode_as(body, "Binding"), "target").get("name")
        if not node:
            cause = ("target.name", "FieldValueRequired", "Required value")
            raise errors.new_invalid("Binding", info.name, [cause])

        pod = self._store.get("pods", info.namespace, info.name)
        assigned_node = get_map(pod, "spec").get("nodeName")
        if assigned_node:
            raise errors.new_conflict(
                "pods/binding", info.name, f'pod {info.name} is already assigned to node "{assigned_node}"'
            )

        def bind(latest: JsonObject) -> None:
            latest["spec"]["nodeName"] = node

        self._store.modify("pods", info.namespace, info.name, bind)
        return RestResponse(201, errors.build_success_status(code=201))

    def _scale(self, info: RequestInfo, body: Any, content_type: str) -> RestResponse:
        if info.verb == "get":
            return RestResponse(200, to_scale(self._store.get(info.resource.key, info.namespace, info.name)))
        return RestResponse(200, to_scale(self._writer.scale(info, body, content_type)))


def _to_response(result: WriteResult) -> RestResponse:
    return RestResponse(result.code, result.obj, warnings=result.warnings)


def _to_list_item(obj: JsonObject) -> JsonObject:
    """Return the object without its kind and apiVersion, which the list carries."""
    return {key: value for key, value in obj.items() if key not in ("kind", "apiVersion")}


# -- continue tokens: the resourceVersion of the first page, and the key of the last object sent --------


def _encode_token(version: int, start: tuple[str, str]) -> str:
    text = json.dumps({"v": "meta.k8s.io/v1", "rv": version, "start": "/".join(start)})
    return base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")


def _build_continue_token(version: int, last: JsonObject) -> str:
    return _encode_token(version, (get_namespace(last), get_name(last)))


def _decode_token(token: str) -> tuple[int | None, tuple[str, str]]:
    """Return a continue token's resourceVersion and the key of the last object sent.

    The version is None if the token asks for the remaining objects at the latest version.
    """
    try:
        decoded = json.loads(base64.urlsafe_b64decode(token + "=" * (-len(token) % 4)))
        namespace, _, name = str(decoded["start"]).partition("/")
        version = int(decoded["rv"])
    except (ValueError, KeyError, TypeError) as exc:
        raise errors.new_bad_request("invalid continue token: continue key is not valid") from exc
    return (None if version < 0 else version), (namespace, name)
