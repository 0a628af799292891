"""A raw client of the API server, for setting up scenarios and for checking the exact text of errors."""

import json
from collections.abc import Generator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import kubernetes
import kubernetes.stream as streaming

from tests.deadline import DEADLINE
from tests.scenarios.cluster import CommandResult, wait_for
from zktui.clients.kube.rest.endpoint import ApiEndpoint

PATCH_TYPES = {
    "merge": "application/merge-patch+json",
    "strategic": "application/strategic-merge-patch+json",
    "json": "application/json-patch+json",
}
PDB_DENIAL_MESSAGE = "Cannot evict pod as it would violate the pod's disruption budget."


@dataclass(frozen=True)
class ApiResponse:
    """An HTTP response: its code, its headers by lower-case name, and the object or Status in its body."""

    code: int
    headers: Mapping[str, str]
    body: Any

    @property
    def causes(self) -> list[tuple[str, str]]:
        """The (reason, message) of each cause of a Status."""
        return [(cause["reason"], cause["message"]) for cause in self.body.get("details", {}).get("causes", ())]


class RawApiClient:
    """A client with the credentials of a kubeconfig. Paths start with `/`, and bodies and responses are JSON."""

    def __init__(self, kubeconfig: Path) -> None:
        self._endpoint = ApiEndpoint.from_kubeconfig(str(kubeconfig), None, None)
        self._endpoint.prepare()
        self._kubeconfig = kubeconfig

    def close(self) -> None:
        self._endpoint.close()

    def send(self, method: str, path: str, body: Any = None, content_type: str = "application/json") -> ApiResponse:
        """Send one request, without retries."""
        headers = {**dict(self._endpoint.build_headers()), "Accept": "application/json", "Content-Type": content_type}
        payload = None if body is None else json.dumps(body).encode()
        response = self._endpoint.client.pool_manager.request(
            method, self._endpoint.server + path, body=payload, headers=headers, retries=False, timeout=DEADLINE
        )
        response_headers = {name.lower(): value for name, value in response.headers.items()}
        return ApiResponse(response.status, response_headers, json.loads(response.data) if response.data else None)

    def get(self, path: str) -> Any:
        return unwrap_response(self.send("GET", path))

    def create(self, path: str, body: Any) -> Any:
        return unwrap_response(self.send("POST", path, body))

    def patch(self, path: str, body: Any, patch_type: str = "merge") -> Any:
        return unwrap_response(self.send("PATCH", path, body, PATCH_TYPES[patch_type]))

    def apply(self, path: str, body: Any, manager: str) -> Any:
        """Apply the object on the server side, forcing conflicts."""
        query = f"{path}?fieldManager={manager}&force=true"
        return unwrap_response(self.send("PATCH", query, body, "application/apply-patch+yaml"))

    def watch(self, path: str, version: str, seconds: int) -> Generator[Any]:
        """Yield the watch events of a list since a resourceVersion, for at most `seconds`."""
        query = f"{path}?watch=true&resourceVersion={version}&timeoutSeconds={seconds}"
        headers = {**dict(self._endpoint.build_headers()), "Accept": "application/json"}
        response = self._endpoint.client.pool_manager.request(
            "GET",
            self._endpoint.server + query,
            headers=headers,
            retries=False,
            timeout=seconds + 10.0,
            preload_content=False,
        )
        try:
            assert response.status == 200, response.status
            rest = b""
            for chunk in response.stream():
                *lines, rest = (rest + chunk).split(b"\n")
                yield from (json.loads(line) for line in lines)
        finally:
            response.close()

    def delete(self, path: str, grace: int | None = None) -> None:
        """Request deletion. An object that is already absent is not an error."""
        response = self.send("DELETE", path, None if grace is None else {"gracePeriodSeconds": grace})
        assert response.code in (200, 202, 404), response

    def wait_for_deletion(self, path: str) -> None:
        wait_for(f"{path} to be deleted", lambda: self.send("GET", path).code == 404)

    def evict(self, namespace: str, pod: str, uid: str | None = None, *, dry_run: bool = False) -> ApiResponse:
        """POST one eviction, with `uid` as its precondition if given. kubectl sends no precondition."""
        options: dict[str, Any] = {}
        if uid is not None:
            options["preconditions"] = {"uid": uid}
        if dry_run:
            options["dryRun"] = ["All"]
        eviction = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": pod, "namespace": namespace},
            "deleteOptions": options,
        }
        query = "?dryRun=All" if dry_run else ""
        return self.send("POST", f"/api/v1/namespaces/{namespace}/pods/{pod}/eviction{query}", eviction)

    def exec(self, namespace: str, pod: str, *command: str, stdin: str | None = None) -> CommandResult:
        """Run a command in a pod's first container with the official Python client."""
        library: Any = kubernetes
        client: Any = library.config.new_client_from_config(str(self._kubeconfig))
        try:
            stream_module: Any = streaming
            socket: Any = stream_module.stream(
                library.client.CoreV1Api(client).connect_get_namespaced_pod_exec,
                pod,
                namespace,
                command=list(command),
                stdin=stdin is not None,
                stdout=True,
                stderr=True,
                _preload_content=False,
            )
            if stdin is not None:
                socket.write_stdin(stdin)
            try:
                socket.run_forever(timeout=DEADLINE)
                out, err = socket.read_stdout(), socket.read_stderr()
                return CommandResult(int(socket.returncode), str(out or ""), str(err or ""))
            finally:
                socket.sock.shutdown()  # `close` leaves the connection open once the server has closed its side
        finally:
            client.close()


def unwrap_response(response: ApiResponse) -> Any:
    """Assert that the response is successful, and return its body."""
    assert response.code < 300, response
    return response.body
