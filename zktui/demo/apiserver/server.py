"""The demo API server, which serves one `ObjectStore` and one kubelet over HTTPS on loopback."""

import asyncio
import json
import secrets
from collections.abc import Awaitable, Callable
from typing import Any

from aiohttp import web

from zktui.demo.apiserver import discovery, openapi, warnings
from zktui.demo.apiserver.authorization import ANONYMOUS_USER, DEMO_USER, Authorizer, build_forbidden_error
from zktui.demo.apiserver.handlers import RestHandler, RestResponse, check_verb
from zktui.demo.apiserver.listener import TrackingListener
from zktui.demo.apiserver.pod_exec import serve_exec
from zktui.demo.apiserver.pod_logs import serve_logs
from zktui.demo.apiserver.portforward import serve_portforward
from zktui.demo.apiserver.request_info import (
    PARTIAL_METADATA_KIND,
    TABLE_KIND,
    RequestInfo,
    negotiate_response_kind,
    parse_request,
    read_body,
    read_object,
)
from zktui.demo.apiserver.tables import build_table, parse_include_object, to_partial_metadata
from zktui.demo.apiserver.watch import WatchServer
from zktui.demo.certificates import KeyPair
from zktui.demo.fault_client import CONTROL_PATH
from zktui.demo.kubelet.runtime import PodRuntime
from zktui.demo.name_schemes import DEMO_NAME
from zktui.demo.storage import errors, patch
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import JsonObject

RequestHook = Callable[[RequestInfo, web.Request], Awaitable[None]]
ResponseHook = Callable[[RequestInfo, web.Request, int], Awaitable[None]]
Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]
STREAM_HANDLERS = {"log": serve_logs, "exec": serve_exec, "portforward": serve_portforward}
MAX_REQUEST_BYTES = 3 * 1024 * 1024
"""The size limit of a request body, as in etcd and the real API server."""

PUBLIC_PATHS = ("/readyz", "/livez", "/healthz", "/version")


class ApiServer:
    """Serves `store` and `runtime` on a free port of 127.0.0.1, from `start` until `stop`.

    `request_hooks` are awaited before each resource request is handled. To simulate a failing server, a hook may wait,
    raise an `ApiError` or close `request.transport`. `response_hooks` are awaited after a request was handled or
    rejected, with the HTTP status that is about to be sent. They can audit requests or drop responses.

    `control_handler` serves `CONTROL_PATH`, even while a failure is injected. `bookmark_seconds` is the interval
    between the bookmarks of an idle watch.
    """

    def __init__(self, store: ObjectStore, runtime: PodRuntime, *, bookmark_seconds: float = 60) -> None:
        self.token = secrets.token_urlsafe(32)
        self.request_hooks: list[RequestHook] = []
        self.response_hooks: list[ResponseHook] = []
        self._store = store
        self._runtime = runtime
        self._bookmark_seconds = bookmark_seconds
        self._authorizer = Authorizer()
        self._rest_handler = RestHandler(store, self._authorizer)
        self._certificate = KeyPair.create_self_signed("127.0.0.1")
        self._runner: web.AppRunner | None = None
        self._listener: TrackingListener | None = None
        self._port = 0
        self._fault = ""
        self._fault_deadline = 0.0
        self.control_handler: Handler | None = None

    # -- lifecycle -------------------------------------------------------------------------------------

    async def start(self) -> None:
        """Start listening. The system chooses the port on the first start."""
        app = web.Application(middlewares=[self._filter_request], client_max_size=MAX_REQUEST_BYTES)
        app.router.add_route("*", "/{path:.*}", self._handle_request)
        # Give handlers no grace period at shutdown: watches and followed logs never end by themselves.
        self._runner = web.AppRunner(app, access_log=None, handler_cancellation=True, shutdown_timeout=0.1)
        await self._runner.setup()
        self._listener = TrackingListener(self._port)
        self._port = self._listener.port
        await web.SockSite(self._runner, self._listener, ssl_context=self._certificate.create_server_context()).start()

    async def stop(self) -> None:
        """Stop listening and end every stream. This is idempotent."""
        if self._runner is None or self._listener is None:
            return
        runner = self._runner
        await self._listener.stop_accepting()
        self._runner = None
        open_transports = [connection.transport for connection in runner.server.connections] if runner.server else []
        await runner.cleanup()
        for transport in filter(None, open_transports):
            # Closing a TLS connection without aborting it waits 30 s for the client's close_notify.
            transport.abort()
        await self._listener.close_connections()

    async def restart(self, seconds: float) -> None:
        """Stop for `seconds`, then start again on the same port with an empty watch cache."""
        await self.stop()
        self._store.history.compact()
        await asyncio.sleep(seconds)
        await self.start()

    def inject_fault(self, fault: str, seconds: float) -> None:
        """Inject a fault for `seconds`: `fail` returns a 500 for every request, and `stall` withholds responses."""
        self._fault = fault
        self._fault_deadline = asyncio.get_running_loop().time() + seconds

    def clear_fault(self) -> None:
        self._fault = ""

    @property
    def active_fault(self) -> str:
        """The current fault: `fail`, `stall`, `away` (stopped), or "" for none."""
        if self._runner is None:
            return "away"
        return self._fault if asyncio.get_running_loop().time() < self._fault_deadline else ""

    @property
    def url(self) -> str:
        return f"https://127.0.0.1:{self._port}"

    @property
    def certificate(self) -> KeyPair:
        """The server's self-signed certificate."""
        return self._certificate

    def build_kubeconfig(self, context: str = DEMO_NAME) -> JsonObject:
        """Build a kubeconfig with one context for this server."""
        cluster = {"server": self.url, "certificate-authority-data": self._certificate.to_base64()}
        context_entry = {"cluster": DEMO_NAME, "user": DEMO_NAME, "namespace": "default"}
        return {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": DEMO_NAME, "cluster": cluster}],
            "users": [{"name": DEMO_NAME, "user": {"token": self.token}}],
            "contexts": [{"name": context, "context": context_entry}],
            "current-context": context,
            "preferences": {},
        }

    def deny(self, verb: str, resource: str) -> None:
        """Return a 403 for a verb (`*` for all) on a resource such as `nodes` or `pods/eviction`."""
        self._authorizer.deny(verb, resource)

    def allow(self, verb: str, resource: str) -> None:
        """Undo a `deny`."""
        self._authorizer.allow(verb, resource)

    # -- requests --------------------------------------------------------------------------------------

    @web.middleware
    async def _filter_request(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Authenticate the request, apply injected faults, and convert errors to Status responses."""
        try:
            self._authenticate(request)
            if request.path == CONTROL_PATH and self.control_handler is not None:
                return await self.control_handler(request)
            if self.active_fault == "stall":
                await asyncio.sleep(self._fault_deadline - asyncio.get_running_loop().time())
            if self.active_fault == "fail":
                raise errors.new_internal_error("etcdserver: leader changed")
            return await handler(request)
        except ApiError as exc:
            return _build_error_response(exc)
        except web.HTTPRequestEntityTooLarge:
            message = f"Request entity too large: limit is {MAX_REQUEST_BYTES}"
            return _build_error_response(ApiError(413, "RequestEntityTooLarge", message))

    def _authenticate(self, request: web.Request) -> None:
        """Raise a 401 for a wrong token. A request without one is system:anonymous, and may only read public paths."""
        scheme, _, token = request.headers.get("Authorization", "").partition(" ")
        if scheme.lower() == "bearer":
            if not secrets.compare_digest(token.strip().encode(), self.token.encode()):
                raise errors.new_unauthorized()
        elif request.path not in PUBLIC_PATHS:
            info = parse_request(request.method, request.path, dict(request.query))
            if info is None:
                raise errors.new_path_forbidden(ANONYMOUS_USER, request.path)
            raise build_forbidden_error(ANONYMOUS_USER, info)

    async def _handle_request(self, request: web.Request) -> web.StreamResponse:
        user_agent = request.headers.get("User-Agent", "")
        info = parse_request(request.method, request.path, dict(request.query), user_agent)
        if info is None:
            return self._serve_non_resource(request)

        if any(name.lower().startswith("impersonate-") for name in request.headers):
            # The demo cluster has only one user.
            raise errors.new_impersonation_forbidden(DEMO_USER, request.headers.get("Impersonate-User", ""))
        self._authorizer.authorize(info)
        for hook in self.request_hooks:
            await hook(info, request)

        if info.verb == "watch":
            response_kind = negotiate_response_kind(request.headers.get("Accept", ""))
            return await WatchServer(self._store, info, response_kind, self._bookmark_seconds).serve(request)
        stream_handler = STREAM_HANDLERS.get(info.subresource)
        if stream_handler is not None:
            return await self._serve_stream(request, info, stream_handler)
        return await self._serve_rest(request, info)

    async def _serve_rest(self, request: web.Request, info: RequestInfo) -> web.Response:
        response_kind = negotiate_response_kind(request.headers.get("Accept", ""))
        try:
            check_verb(info)
            reply = await self._rest_handler.handle(info, await _read_request_body(request, info), request.content_type)
        except ApiError as exc:
            await self._run_response_hooks(info, request, exc.code)
            raise
        await self._run_response_hooks(info, request, reply.code)

        namespace = self._store.find("namespaces", "", info.namespace) or {}
        return _build_response(info, response_kind, reply, namespace)

    async def _run_response_hooks(self, info: RequestInfo, request: web.Request, code: int) -> None:
        for hook in self.response_hooks:
            await hook(info, request, code)

    async def _serve_stream(self, request: web.Request, info: RequestInfo, stream_handler: Any) -> web.StreamResponse:
        if info.verb not in ("get", "create"):
            raise errors.new_method_not_allowed()
        pod = self._store.get("pods", info.namespace, info.name)
        try:
            return await stream_handler(request, info, pod, self._runtime)
        except ConnectionResetError:  # The client has left, which aiohttp would report with a traceback.
            return web.Response()

    def _serve_non_resource(self, request: web.Request) -> web.Response:
        """Serve the discovery, OpenAPI, version and health endpoints."""
        path = request.path.rstrip("/")
        if path in ("/readyz", "/livez", "/healthz"):
            return web.Response(text="ok")

        accept = request.headers.get("Accept", "")
        if path in ("/api", "/apis") and discovery.accepts_aggregated(accept):
            body = json.dumps(discovery.build_aggregated_discovery(core=path == "/api")).encode()
            return web.Response(body=body, headers={"Content-Type": discovery.AGGREGATED_MEDIA_TYPE})
        if path == "/openapi/v2":
            return web.Response(body=openapi.build_v2_document(), headers={"Content-Type": openapi.V2_MEDIA_TYPE})
        document = self._find_document(path)
        if document is not None:
            return _build_json_response(document)

        match [part for part in path.split("/") if part]:
            case ["api", "v1", *_]:
                raise errors.new_path_not_found()
            case ["apis", group, _, *_] if discovery.build_api_group(group) is not None:
                raise errors.new_path_not_found()
            case _:
                return web.Response(status=404, text="404 page not found\n")

    def _find_document(self, path: str) -> JsonObject | None:
        match [part for part in path.split("/") if part]:
            case ["version"]:
                return discovery.VERSION_INFO
            case ["api"]:
                return discovery.build_api_versions(f"127.0.0.1:{self._port}")
            case ["api", version]:
                return discovery.build_api_resource_list("", version)
            case ["apis"]:
                return discovery.build_api_group_list()
            case ["apis", group]:
                return discovery.build_api_group(group)
            case ["apis", group, version]:
                return discovery.build_api_resource_list(group, version)
            case ["openapi", "v3"]:
                return openapi.build_v3_index()
            case ["openapi", "v3", *rest]:
                return openapi.build_v3_document("/".join(rest))
            case _:
                return None


async def _read_request_body(request: web.Request, info: RequestInfo) -> Any:
    """Return the decoded body, or None if the verb has no body."""
    if info.verb in ("create", "update"):
        return await read_object(request, info)
    if info.verb == "patch" and request.content_type not in patch.PATCH_TYPES:
        raise errors.new_unsupported_patch()
    return await read_body(request) if info.verb in ("patch", "delete", "deletecollection") else None


def _build_response(info: RequestInfo, response_kind: str, reply: RestResponse, namespace: JsonObject) -> web.Response:
    """Build the response in the negotiated form: the full object, a Table, or only the metadata."""
    body = reply.body
    messages = warnings.get_resource_warnings(info.resource) + reply.warnings
    if info.verb in ("create", "update", "patch") and not info.subresource:
        messages += warnings.get_object_warnings(info.resource, body, namespace)
    if body.get("kind") == "Status" or not response_kind or info.verb not in ("get", "list"):
        return _build_json_response(body, reply.code, warnings.build_warning_header(messages))

    items = reply.items if reply.items is not None else [body]
    if response_kind == TABLE_KIND:
        body = build_table(info.resource, items, body["metadata"], include_object=parse_include_object(info.query))
    elif response_kind == PARTIAL_METADATA_KIND and reply.items is None:
        body = to_partial_metadata(body)
    elif response_kind == PARTIAL_METADATA_KIND:
        body = {
            "kind": PARTIAL_METADATA_KIND + "List",
            "apiVersion": "meta.k8s.io/v1",
            "metadata": body["metadata"],
            "items": [to_partial_metadata(obj) for obj in items],
        }
    return _build_json_response(body, reply.code, warnings.build_warning_header(messages))


def _build_error_response(error: ApiError) -> web.Response:
    retry_after = (error.details or {}).get("retryAfterSeconds")
    return _build_json_response(error.to_status(), error.code, {"Retry-After": str(retry_after)} if retry_after else {})


def _build_json_response(body: JsonObject, code: int = 200, headers: dict[str, str] | None = None) -> web.Response:
    """Build a JSON response. As in Kubernetes, its Content-Type has no charset."""
    return web.Response(
        body=json.dumps(body).encode(), status=code, headers={**(headers or {}), "Content-Type": "application/json"}
    )
