"""The official Kubernetes client, which sends every request to the API server. No other module imports `kubernetes`.

Only its `Configuration` and REST client are used. Response bodies stay bytes for msgspec, because importing the
generated `CoreV1Api` alone takes longer than starting zktui.
"""

import ssl
from collections.abc import Iterable
from typing import Any, cast
from urllib.parse import parse_qsl

import urllib3

from zktui.clients.kube.net import pool, proxy_tunnel
from zktui.clients.kube.net.deadline import WriteDeadlineConnection
from zktui.clients.kube.net.handshake import UpgradeConnection
from zktui.clients.kube.net.proxy import Proxy
from zktui.util import debug_log
from zktui.util.lazy_package import import_package

# kubernetes/__init__.py imports every subpackage, with pydantic, requests and oauthlib: 0.25 s at each start.
import_package("kubernetes", lazy_modules=["kubernetes"])

from kubernetes.client.configuration import Configuration  # noqa: E402
from kubernetes.client.exceptions import ApiException  # noqa: E402
from kubernetes.client.rest import RESTClientObject  # noqa: E402

JSON_PATCH = "application/json-patch+json"
POOL_SIZE = 32
_LOGGED_PARAMETERS = frozenset(
    {"watch", "resourceVersion", "limit", "labelSelector", "fieldSelector", "dryRun", "follow", "previous", "ports"}
)
"""The query parameters that the debug log shows. Others hold continue tokens and the command lines of exec."""

Timeout = tuple[float, float]
"""The connect timeout and the read timeout, in seconds. The latter limits each read of a GET, and a write's whole
response."""


class RestClient:
    """Sends each request exactly once, and follows no redirects. It is thread-safe.

    `server_name` is the kubeconfig's tls-server-name. With `upgrade`, the client is for exec and port-forward
    handshakes (see `net.handshake`).
    """

    def __init__(
        self, server: str, tls: ssl.SSLContext | None, server_name: str, proxy: Proxy | None, *, upgrade: bool = False
    ) -> None:
        self._server = server
        insecure = tls is not None and tls.verify_mode == ssl.CERT_NONE
        if insecure:  # the kubeconfig asks for it, and the warning would be printed over the screen
            urllib3.disable_warnings(urllib3.exceptions.InsecureRequestWarning)

        configuration = Configuration(
            host=server,
            verify_ssl=not insecure,
            assert_hostname=False if insecure else None,
            tls_server_name=server_name or None,
            retries=False,
            proxy="",  # None would read the environment, by different rules than kubectl
            no_proxy="",
            connection_pool_maxsize=POOL_SIZE,
            socket_options=proxy_tunnel.build_socket_options(),
        )

        self._client: Any = RESTClientObject(configuration)
        # Configuration accepts client keys only as files, and cannot set verification flags to match kubectl.
        options = {**self._client.pool_manager.connection_pool_kw, "ssl_context": tls}
        mixin = UpgradeConnection if upgrade else WriteDeadlineConnection
        self.pool_manager = pool.create_pool_manager(proxy, options, mixin)
        self._client.pool_manager = self.pool_manager

    def request(
        self, method: str, url: str, headers: urllib3.HTTPHeaderDict, timeout: Timeout | float, body: object = None
    ) -> urllib3.BaseHTTPResponse:
        """Return the response, whatever its status, with its body unread. `body` is sent as JSON.

        A single number as `timeout` covers connecting and waiting for the response.
        Raises urllib3's `HTTPError`, or `OSError`.
        """
        if not debug_log.is_enabled():
            return self._send(method, url, headers, timeout, body)

        path, _, query = url.removeprefix(self._server).partition("?")
        parameters = "&".join(f"{name}={value}" for name, value in parse_qsl(query) if name in _LOGGED_PARAMETERS)
        with debug_log.log_request(debug_log.kube_log, f"{method} {path}?{parameters}".removesuffix("?")) as record:
            response = self._send(method, url, headers, timeout, body)
            record.outcome = str(response.status)
        return response

    def _send(
        self, method: str, url: str, headers: urllib3.HTTPHeaderDict, timeout: Timeout | float, body: object
    ) -> urllib3.BaseHTTPResponse:
        if headers.get("Content-Type") == JSON_PATCH:
            body = list(cast("Iterable[object]", body))  # the client relabels any other type as a strategic merge patch
        try:
            return self._client.request(method, url, headers, body, _request_timeout=timeout).response
        except ApiException as error:
            if not isinstance(tls_error := error.__context__, urllib3.exceptions.SSLError):
                raise
        raise tls_error  # the client reports it as ApiException(status=0), with only its text

    def close(self) -> None:
        """Close idle connections. One that is in use is closed when its request ends."""
        self._client.close()
