"""Sends a case's requests to one API server over HTTP, and records the normalized replies."""

import asyncio
import json
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Any, Protocol, cast

import aiohttp

from tests.deadline import DEADLINE
from tests.vectors.normalize import Normalizer

Object = dict[str, Any]
Exchange = Object
"""One recorded request and its reply.

The keys are ``name``, ``request`` (method, path, and optionally headers, body and denied) and ``reply`` (status,
headers, and one of body, text, events and messages).
"""

RECORDED_HEADERS = ("Allow", "Content-Type", "Retry-After", "Warning", "WWW-Authenticate")
"""The reply headers that a client may act on."""

MERGE_PATCH = "application/merge-patch+json"
ACCEPT_TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json"
WRONG_UID = "11111111-2222-4333-8444-555555555555"


class ServerUnderTest(Protocol):
    """An API server under test, with the controls that its own API does not offer."""

    @property
    def session(self) -> aiohttp.ClientSession:
        """A session with an administrator's credentials, which takes paths as URLs."""
        ...

    @property
    def anonymous_session(self) -> aiohttp.ClientSession:
        """A session without credentials."""
        ...

    def deny(self, verb: str, resource: str) -> AbstractContextManager[dict[str, str]]:
        """Yield the headers for the user zktui-demo, who may do anything but this inside the context."""
        ...

    async def compact(self) -> None:
        """Make the storage discard every resource version but the current one."""
        ...

    async def wait_for_kubelet(self) -> None:
        """Wait for a node named node-1 whose kubelet runs pods. Fail if the server has no such node."""
        ...


Case = Callable[["Recorder"], Awaitable[None]]


@dataclass
class Recorder:
    """Sends the requests of one case and records the exchanges. Each case has its own namespace."""

    server: ServerUnderTest
    namespace: str
    exchanges: list[Exchange] = field(default_factory=list[Exchange])
    normalizer: Normalizer = field(default_factory=Normalizer)

    # --- unrecorded requests, which set up the state for a case ---

    async def send(self, method: str, path: str, body: Any = None, content_type: str = "application/json") -> Object:
        """Send an unrecorded request that must succeed, and return the decoded reply."""
        headers = {"Content-Type": content_type} if body is not None else {}
        data = json.dumps(body) if body is not None else None
        async with self.server.session.request(method, path, data=data, headers=headers) as reply:
            text = await reply.text()
            if reply.status >= 300:
                raise AssertionError(f"{method} {path}: {reply.status} {text}")
            return cast("Object", json.loads(text))

    async def create_namespace(self) -> None:
        """Create the namespace, and the ServiceAccount that its pods need unless a controller has created it."""
        await self.send("POST", "/api/v1/namespaces", {"metadata": {"name": self.namespace}})
        account: Object = {"metadata": {"name": "default"}}
        path = f"/api/v1/namespaces/{self.namespace}/serviceaccounts"
        async with self.server.session.post(path, json=account) as reply:
            assert reply.status in (201, 409), await reply.text()

    def core_path(self, *rest: str) -> str:
        return "/".join([f"/api/v1/namespaces/{self.namespace}", *rest])

    def group_path(self, group: str, *rest: str) -> str:
        return "/".join([f"/apis/{group}/v1/namespaces/{self.namespace}", *rest])

    def budget_path(self, name: str = "zk-pdb") -> str:
        return self.group_path("policy", "poddisruptionbudgets", name)

    async def create_pod(
        self, name: str, *, ready: bool = True, phase: str = "Running", node: str = "nowhere"
    ) -> Object:
        """Create a pod with the ensemble's labels and set its status. Nothing runs."""
        pod = await self.send("POST", self.core_path("pods"), make_pod_body(name, node))
        conditions = [{"type": "Ready", "status": str(ready)}]
        status: Object = {"phase": phase, "conditions": conditions}
        if phase == "Running":
            state: Object = {"running": {"startedAt": "2026-01-01T00:00:00Z"}}
            status["containerStatuses"] = [
                {"name": "c", "ready": ready, "restartCount": 0, "image": "i:1", "imageID": "i", "state": state}
            ]
            status["podIP"] = "10.0.0.7"
            status["podIPs"] = [{"ip": "10.0.0.7"}]
        await self.send("PATCH", self.core_path("pods", name, "status"), {"status": status}, MERGE_PATCH)
        return pod

    async def create_budget(self, name: str = "zk-pdb", *, spec: Object | None = None, **status: Any) -> Object:
        """Create a PDB and set its status as the controller would. By default, one of three pods may be evicted."""
        full_spec = {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "zk"}}, **(spec or {})}
        path = self.group_path("policy", "poddisruptionbudgets")
        await self.send("POST", path, {"metadata": {"name": name}, "spec": full_spec})
        counts = {"currentHealthy": 3, "desiredHealthy": 2, "expectedPods": 3, "disruptionsAllowed": 1}
        full_status = {"observedGeneration": 1, **counts, **status}
        return await self.send("PATCH", f"{path}/{name}/status", {"status": full_status}, MERGE_PATCH)

    # --- recorded requests ---

    async def record(
        self,
        name: str,
        method: str,
        path: str,
        body: Any = None,
        *,
        headers: dict[str, str] | None = None,
        denied: tuple[str, str] | None = None,
        anonymous: bool = False,
    ) -> Any:
        """Send a request, record the exchange, and return the reply's body without normalizing it.

        A ``body`` that is a string is sent unchanged, and any other as JSON.
        """
        request_headers = dict(headers or {})
        request: Object = {"method": method, "path": path, **({"headers": request_headers} if request_headers else {})}
        data: str | None = None
        if body is not None:
            data = body if isinstance(body, str) else json.dumps(body)
            request_headers.setdefault("Content-Type", "application/json")
            request["body"] = body
            if not isinstance(body, str):
                request["headers"] = request_headers
        session = self.server.anonymous_session if anonymous else self.server.session
        if anonymous:
            request["nobody"] = True
        if denied is None:
            reply, payload = await self._fetch(session, method, path, data, request_headers)
        else:
            request["denied"] = list(denied)
            with self.server.deny(*denied) as user_headers:
                reply, payload = await self._fetch(session, method, path, data, {**request_headers, **user_headers})
        self._store(name, request, reply)
        return payload

    async def _fetch(
        self, session: aiohttp.ClientSession, method: str, path: str, data: str | None, headers: dict[str, str]
    ) -> tuple[Object, Any]:
        async with asyncio.timeout(DEADLINE), session.request(method, path, data=data, headers=headers) as reply:
            text = await reply.text()
            recorded: Object = {"status": reply.status, "headers": select_headers(reply)}
            if reply.content_type == "application/json":
                payload = json.loads(text)
                return {**recorded, "body": payload}, payload
            return {**recorded, "text": text}, text

    async def record_watch(
        self,
        name: str,
        path: str,
        until: Callable[[list[Object]], bool],
        *,
        headers: dict[str, str] | None = None,
        while_open: Callable[[], Awaitable[object]] | None = None,
    ) -> list[Object]:
        """Record a watch's events until ``until`` accepts them or the watch ends.

        ``while_open`` runs as soon as the watch is open.
        """
        events: list[Object] = []
        index = len(self.exchanges)
        self.exchanges.append({})  # reserves a position, since several watches may be open at once
        async with self.server.session.get(path, headers=headers) as reply:
            recorded: Object = {"status": reply.status, "headers": select_headers(reply), "events": events}
            if while_open is not None:
                await while_open()
            while not until(events) and (line := await asyncio.wait_for(reply.content.readline(), DEADLINE)):
                events.append(cast("Object", json.loads(line)))
        request: Object = {"method": "GET", "path": path, **({"headers": headers} if headers else {})}
        self._store(name, request, recorded, index)
        return events

    async def record_channels(self, name: str, path: str, protocol: str, error_channel: int) -> None:
        """Open a WebSocket and record its messages as [channel, text], until ``error_channel`` reports an error.

        A text that is JSON is recorded decoded.
        """
        messages: list[list[Any]] = []
        async with asyncio.timeout(DEADLINE), self.server.session.ws_connect(path, protocols=(protocol,)) as socket:
            async for message in socket:
                data = cast("bytes", message.data)
                if len(data) > 1:  # v5 opens each channel with an empty message
                    text = data[1:].decode("latin-1")
                    messages.append([data[0], json.loads(text) if text.startswith("{") else text])
                if data[0] == error_channel and len(data) > 3:  # longer than the initial port number
                    break
        request: Object = {"method": "GET", "path": path, "headers": {"Sec-WebSocket-Protocol": protocol}}
        self._store(name, request, {"status": 101, "headers": {}, "messages": messages})

    def _store(self, name: str, request: Object, reply: Object, index: int | None = None) -> None:
        self.normalizer.collect_tokens(reply)
        exchange: Exchange = self.normalizer.normalize({"name": name, "request": request, "reply": reply})
        if index is None:
            self.exchanges.append(exchange)
        else:
            self.exchanges[index] = exchange


def select_headers(reply: aiohttp.ClientResponse) -> dict[str, Any]:
    return {name: ", ".join(reply.headers.getall(name)) for name in RECORDED_HEADERS if name in reply.headers}


def make_pod_body(name: str, node: str | None, **spec: Any) -> Object:
    """Return a pod that mounts no token, so that its stored spec is only the sent fields and their defaults."""
    container: Object = {"name": "c", "image": "i:1"}
    full_spec: Object = {"containers": [container], "automountServiceAccountToken": False, **spec}
    if node:
        full_spec["nodeName"] = node
    return {"metadata": {"name": name, "labels": {"app": "zk"}}, "spec": full_spec}


async def run_case(server: ServerUnderTest, name: str, case: Case) -> list[Exchange]:
    """Run one case in a namespace of the same name, and return the recorded exchanges."""
    recorder = Recorder(server, name)
    await recorder.create_namespace()
    await case(recorder)
    return recorder.exchanges
