"""Request parsing as in Kubernetes: the verb, resource, options, body and response format."""

import json
from dataclasses import dataclass, field
from typing import Any, cast

import yaml
from aiohttp import web

from zktui.demo.apiserver import protobuf
from zktui.demo.storage import errors, patch, schema
from zktui.demo.storage.resources import RESOURCES_BY_PATH, VERSIONS_BY_KIND, Resource
from zktui.demo.storage.unstructured import JsonObject, get_map
from zktui.demo.storage.validation import check_shape

TABLE_KIND = "Table"
PARTIAL_METADATA_KIND = "PartialObjectMetadata"
JSON_MEDIA_TYPE = "application/json"
BODY_MEDIA_TYPES = (JSON_MEDIA_TYPE, "application/yaml", "application/vnd.kubernetes.protobuf", *patch.PATCH_TYPES)
_VERB_BY_METHOD = {"POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}


@dataclass(frozen=True)
class RequestInfo:
    """A resource request, as passed to the authorizer and the handlers.

    `verb` is a Kubernetes verb: get, list, watch, create, update, patch, delete or deletecollection. `namespace` is
    empty for all namespaces and for cluster-scoped resources.
    """

    verb: str
    resource: Resource
    namespace: str = ""
    name: str = ""
    subresource: str = ""
    query: dict[str, str] = field(default_factory=dict[str, str])
    user_agent: str = ""

    @property
    def rbac_resource(self) -> str:
        """The resource as RBAC rules name it, such as `pods` or `pods/eviction`."""
        return f"{self.resource.plural}/{self.subresource}" if self.subresource else self.resource.plural

    @property
    def dry_run(self) -> bool:
        return self.query.get("dryRun") == "All"

    def get_int_param(self, name: str) -> int | None:
        """Return an integer query parameter, or None if it is absent. Raise a 400 if it is not an integer."""
        text = self.query.get(name, "")
        if not text:
            return None
        try:
            return int(text)
        except ValueError:
            raise errors.new_bad_request(f'strconv.ParseInt: parsing "{text}": invalid syntax') from None

    def get_bool_param(self, name: str) -> bool:
        return self.query.get(name, "").lower() in ("true", "1")


def parse_request(method: str, path: str, query: dict[str, str], user_agent: str = "") -> RequestInfo | None:
    """Parse a request under `/api` or `/apis`. Return None if the path does not name a served resource."""
    parts = [part for part in path.split("/") if part]
    if len(parts) >= 3 and parts[0] == "api":
        group = ""
        version = parts[1]
        rest = parts[2:]
    elif len(parts) >= 4 and parts[0] == "apis":
        group = parts[1]
        version = parts[2]
        rest = parts[3:]
    else:
        return None

    namespace = ""
    if rest[0] == "namespaces" and len(rest) >= 3 and rest[2] not in ("status", "finalize"):
        namespace = rest[1]
        rest = rest[2:]
    resource = RESOURCES_BY_PATH.get((group, version, rest[0]))
    if resource is None or len(rest) > 3 or (namespace and not resource.namespaced):
        return None

    name = rest[1] if len(rest) > 1 else ""
    subresource = rest[2] if len(rest) > 2 else ""
    if subresource and resource.find_subresource(subresource) is None:
        return None
    return RequestInfo(
        verb=_resolve_verb(method, name, query),
        resource=resource,
        namespace=namespace,
        name=name,
        subresource=subresource,
        query=query,
        user_agent=user_agent,
    )


def _resolve_verb(method: str, name: str, query: dict[str, str]) -> str:
    if method in ("GET", "HEAD"):
        if name:
            return "get"  # `watch` is ignored: a single object is watched with a field selector
        return "watch" if query.get("watch", "").lower() in ("true", "1") else "list"
    verb = _VERB_BY_METHOD.get(method, method.lower())
    return "deletecollection" if verb == "delete" and not name else verb


def negotiate_response_kind(accept: str) -> str:
    """Return the first supported form in the Accept header: `Table`, `PartialObjectMetadata` or "" for the object.

    Raise a 406 if the client does not accept JSON.
    """
    if not accept:
        return ""
    for clause in accept.split(","):
        media_type, *raw_params = [part.strip() for part in clause.split(";")]
        if media_type not in ("application/json", "*/*", "application/*"):
            continue
        params = dict(part.split("=", 1) for part in raw_params if "=" in part)
        kind = params.get("as", "")
        if kind in (TABLE_KIND, PARTIAL_METADATA_KIND, PARTIAL_METADATA_KIND + "List"):
            return kind.removesuffix("List")
        if not kind:
            return ""
    raise errors.new_not_acceptable([JSON_MEDIA_TYPE, f"{JSON_MEDIA_TYPE};stream=watch"])


async def read_body(request: web.Request, kind: str = "") -> Any:
    """Return the decoded JSON, YAML or protobuf body, or None if the body is empty.

    Raise a 400 for a malformed body, or a 415 for an unsupported media type. `kind` is the expected kind.
    """
    raw = await request.read()
    if not raw:
        return None
    if "Content-Type" in request.headers and request.content_type not in BODY_MEDIA_TYPES:
        raise errors.new_unsupported_media_type(list(BODY_MEDIA_TYPES[:3]))
    if request.content_type.endswith("protobuf"):
        return protobuf.decode(raw)

    try:
        # A body that is declared as YAML is usually JSON.
        is_yaml = request.content_type.endswith("yaml") and not raw.lstrip().startswith(b"{")
        return yaml.safe_load(raw) if is_yaml else json.loads(raw)
    except (ValueError, RecursionError, yaml.YAMLError) as exc:
        prefix = f"the object provided is unrecognized (must be of type {kind}): " if kind else ""
        text = raw[:100].decode("utf-8", "replace")
        raise errors.new_bad_request(f"{prefix}couldn't get version/kind; json parse error: {exc} ({text})") from exc


async def read_object(request: web.Request, info: RequestInfo) -> JsonObject:
    """Read the body as an object of the request's kind, and fill in the name and namespace from the URL.

    Raise a 400 if the body contradicts the URL.
    """
    subresource = info.resource.find_subresource(info.subresource) if info.subresource else None
    kind = (subresource.kind if subresource else "") or info.resource.kind
    body = await read_body(request, kind)
    if not isinstance(body, dict):
        raise errors.new_bad_request("the request body is not an object")
    obj: JsonObject = drop_nulls(cast("JsonObject", body))
    _check_kind(obj, kind, (subresource.group if subresource else "") or info.resource.group)
    check_shape(obj)

    metadata = obj.setdefault("metadata", {})
    if info.resource.namespaced and info.namespace:
        if (metadata.get("namespace") or info.namespace) != info.namespace:
            raise errors.new_bad_request(
                "the namespace of the provided object does not match the namespace sent on the request"
            )
        metadata["namespace"] = info.namespace
    if info.name and not subresource:
        if metadata.get("name", info.name) != info.name:
            raise errors.new_bad_request(
                f"the name of the object ({metadata['name']}) does not match the name on the URL ({info.name})"
            )
        metadata["name"] = info.name
    return obj


def drop_nulls(value: Any) -> Any:
    """Return the value without null fields, which count as absent once a body is decoded into a typed object."""
    if isinstance(value, dict):
        mapping = cast("JsonObject", value)
        return {key: drop_nulls(part) for key, part in mapping.items() if part is not None}
    return [drop_nulls(part) for part in cast("list[Any]", value)] if isinstance(value, list) else value


def _check_kind(obj: JsonObject, kind: str, group: str) -> None:
    """Raise a 400 if the object has another kind, or a version in which this kind is not served."""
    actual_kind = obj.get("kind") or kind
    version = str(obj.get("apiVersion") or "")
    message = f'{actual_kind} in version "{version}" cannot be handled as a {kind}'
    if actual_kind != kind:
        internal_group = group.partition(".")[0] or "core"
        bare_version = version.rpartition("/")[2]
        conversion_error = f"converting ({bare_version}.{actual_kind}) to ({internal_group}.{kind}): unknown conversion"
        raise errors.new_bad_request(f"{message}: {conversion_error}")
    if version and version not in VERSIONS_BY_KIND[kind]:
        raise errors.new_bad_request(f'{message}: no kind "{kind}" is registered for version "{version}"')


@dataclass(frozen=True)
class DeleteOptions:
    """The `metav1.DeleteOptions` of a request, from its body and query."""

    grace_seconds: int | None = None
    preconditions: dict[str, str] = field(default_factory=dict[str, str])
    propagation: str = "Background"
    dry_run: bool = False


def decode_as(body: Any, kind: str) -> JsonObject:
    """Decode a body as an object of the named type. Raise a 400 if it does not fit the type."""
    try:
        return schema.decode(body, schema.get_named_type(kind))[0]
    except schema.DecodeError as exc:
        raise errors.new_bad_request(str(exc)) from exc


def parse_delete_options(info: RequestInfo, body: Any) -> DeleteOptions:
    """Parse the options of a deletion. The query takes precedence over the body. Raise a 422 for invalid options."""
    body = decode_as(body or {}, "DeleteOptions")
    _check_delete_options(body)
    grace = info.get_int_param("gracePeriodSeconds")
    if grace is None:
        grace = body.get("gracePeriodSeconds")

    default_propagation = "Orphan" if body.get("orphanDependents") else "Background"
    propagation = info.query.get("propagationPolicy") or body.get("propagationPolicy") or default_propagation
    if propagation not in ("Orphan", "Background", "Foreground"):
        message = f'Unsupported value: "{propagation}": supported values: "Background", "Foreground", "Orphan"'
        raise _build_delete_option_error("propagationPolicy", "FieldValueNotSupported", message)

    preconditions = {key: str(value) for key, value in get_map(body, "preconditions").items() if value is not None}
    return DeleteOptions(
        grace_seconds=grace,
        preconditions=preconditions,
        propagation=propagation,
        dry_run=info.dry_run or body.get("dryRun") == ["All"],
    )


def _check_delete_options(body: JsonObject) -> None:
    if body.get("propagationPolicy") and body.get("orphanDependents") is not None:
        message = (
            f'Invalid value: "{body["propagationPolicy"]}": orphanDependents and deletionPropagation cannot be both set'
        )
        raise _build_delete_option_error("propagationPolicy", "FieldValueInvalid", message)
    if body.get("dryRun") not in (None, [], ["All"]):
        message = f'Unsupported value: {json.dumps(body["dryRun"])}: supported values: "All"'
        raise _build_delete_option_error("dryRun", "FieldValueNotSupported", message)


def _build_delete_option_error(field: str, reason: str, message: str) -> errors.ApiError:
    return errors.new_invalid("DeleteOptions.meta.k8s.io", name="", causes=[(field, reason, message)])
