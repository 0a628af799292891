"""The endpoint of one API server: its address, TLS settings and credentials, renewed once for all threads."""

import threading
import time
from contextlib import suppress
from urllib.parse import urlsplit

from msgspec import Struct
from msgspec.structs import fields

from zktui.clients.kube.auth.credentials import Credentials
from zktui.clients.kube.auth.tls import TlsMaterial, create_ssl_context, load_tls_material
from zktui.clients.kube.kubeconfig.loader import ResolvedContext, can_reread, load_context
from zktui.clients.kube.kubeconfig.schema import UserEntry
from zktui.clients.kube.net.proxy import Proxy, find_proxy
from zktui.clients.kube.rest.official_client import RestClient
from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.interfaces import ClusterContext
from zktui.util.debug_log import kube_log, log_request
from zktui.util.errors import UsageError, ZktuiError

RENEW_MARGIN = 60.0
"""Seconds before expiry at which credentials are renewed in the background, while requests still use them."""
MIN_RENEW_INTERVAL = 10.0
"""The minimum number of seconds between renewals that are triggered by a 401 or a failure."""
CERTIFICATE_RELOAD_INTERVAL = 300.0
"""Seconds after which a client certificate is reloaded. A gateway may drop an outdated one without sending a 401."""


class _AuthSession(Struct, frozen=True):
    """The credentials and clients that requests use.

    Each renewal creates a new session, which keeps the connections if the TLS settings are unchanged.
    """

    resolved: ResolvedContext
    credentials: Credentials
    material: TlsMaterial | None
    client: RestClient
    upgrade_client: RestClient
    expires_at: float
    renew_at: float
    """When to renew. Like `expires_at`, this is in seconds since the epoch, as credentials state their expiry."""

    @property
    def is_expired(self) -> bool:
        return time.time() >= self.expires_at


class ApiEndpoint:
    """The credentials for, and connections to, the API server of one context.

    It is thread-safe. Call `prepare` first, which may run a credential plugin that prompts the user.
    """

    def __init__(self, resolved: ResolvedContext) -> None:
        self.context: ClusterContext = resolved.context
        self.connection_flags: ConnectionFlags = resolved.connection_flags
        self._resolved = resolved
        self._renewal_lock = threading.Lock()
        self._session: _AuthSession | None = None
        self._attempted_at = float("-inf")
        self._failed_at = float("-inf")
        self._failure: ZktuiError | None = None
        self._reload_error = ""
        self._background_lock = threading.Lock()
        self._thread_state = threading.local()
        """The session that each thread's last request used."""
        self._foreground = True

    @classmethod
    def from_kubeconfig(cls, kubeconfig: str | None, context: str | None, namespace: str | None) -> ApiEndpoint:
        """Create the endpoint for a kubeconfig context. Raises `UsageError`."""
        return cls(load_context(kubeconfig, context, namespace))

    def prepare(self) -> None:
        """Load the credentials once, before the UI starts. A plugin may use the terminal until this returns.

        Nothing is sent to the API server. Raises `UsageError`, or `CredentialsRejectedError` if a plugin fails.
        """
        self._ensure_session()
        self._foreground = False

    @property
    def server(self) -> str:
        """The base URL, without a trailing slash."""
        return self.context.server

    @property
    def client(self) -> RestClient:
        """The client for the current credentials. Do not keep it: a renewed certificate replaces it."""
        return self._get_session().client

    @property
    def upgrade_client(self) -> RestClient:
        """Like `client`, for exec and port-forward handshakes."""
        return self._get_session().upgrade_client

    @property
    def proxy(self) -> Proxy | None:
        """The proxy for this server, if any. Raises `UsageError` if it is unusable."""
        return find_proxy(self.server, self._resolved.cluster.proxy_url)

    @property
    def renewal_error(self) -> str:
        """Why the last renewal produced no new credentials, or "" if that is unknown."""
        return str(self._failure) if self._failure is not None else self._reload_error

    def build_headers(self) -> list[tuple[str, str]]:
        """Return the Authorization and impersonation headers. Concurrent callers share one renewal.

        Raises `CredentialsRejectedError` if the credentials cannot be renewed.
        """
        session = self._get_session()
        self._thread_state.session = session
        return session.credentials.build_headers()

    def renew(self) -> bool:
        """Reload the kubeconfig and credentials after a 401, at most once per `MIN_RENEW_INTERVAL`.

        Return whether a retry may succeed.
        """
        rejected = getattr(self._thread_state, "session", self._session)
        with self._renewal_lock:
            if self._session is not rejected:
                return True  # another thread has already renewed it
            # Counted from a failure too, or every request that waited for a hung plugin would run it again.
            if time.monotonic() - max(self._attempted_at, self._failed_at) < MIN_RENEW_INTERVAL:
                return False
            try:
                self._renew_session()
            except ZktuiError:
                return False
            return True

    def close(self) -> None:
        if self._session is not None:
            self._session.client.close()

    def _ensure_session(self) -> _AuthSession:
        with self._renewal_lock:
            if self._session is None:
                self._session = self._create_session(self._resolved, refresh_margin=0.0)
            return self._session

    def _get_session(self) -> _AuthSession:
        session = self._session
        if session is None:
            return self._ensure_session()
        if time.time() < session.renew_at:
            return session
        if not session.is_expired:
            self._renew_in_background()
            return session

        with self._renewal_lock:
            if self._session is not None and self._session is not session:
                return self._session
            if self._failure is not None and time.monotonic() - self._failed_at < MIN_RENEW_INTERVAL:
                raise type(self._failure)(self._failure.message, self._failure.hint)
            return self._renew_session()

    def _renew_in_background(self) -> None:
        """Start a renewal thread, unless one is running.

        If it fails, the current credentials are used until they expire.
        """
        has_just_failed = time.monotonic() - self._failed_at < MIN_RENEW_INTERVAL
        if has_just_failed or not self._background_lock.acquire(blocking=False):
            return

        def renew() -> None:
            try:
                with self._renewal_lock, suppress(ZktuiError):
                    self._renew_session()
            finally:
                self._background_lock.release()

        threading.Thread(target=renew, name="zktui-login", daemon=True).start()

    def _renew_session(self) -> _AuthSession:
        """Reload everything and replace the session, which is kept on error. The caller must hold `_renewal_lock`."""
        self._attempted_at = time.monotonic()
        self._failure = None
        self._reload_error = ""
        previous = self._session
        try:
            self._session = self._create_session(self._reload_context(), refresh_margin=RENEW_MARGIN)
        except ZktuiError as error:
            self._failure = error
            self._failed_at = time.monotonic()
            raise
        if previous is not None and previous.client is not self._session.client:
            previous.client.close()
        return self._session

    def _reload_context(self) -> ResolvedContext:
        """Reload the context from the kubeconfig, but never switch to another server or user."""
        if not self.context.kubeconfig or not can_reread(self.context.kubeconfig):  # no kubeconfig means in-cluster
            return self._resolved
        try:
            reloaded = load_context(self.context.kubeconfig, self.context.name, self.context.namespace)
        except UsageError as error:  # the file may be partly written
            self._reload_error = str(error)
            return self._resolved

        current = reloaded.context
        original = self.context
        if (current.server, current.cluster, current.user) != (original.server, original.cluster, original.user):
            user = current.user or "(none)"
            self._reload_error = (
                f"The kubeconfig changed: context {current.name} now points to {current.server} as user {user}. "
                f"zktui is still using {original.server}. Restart zktui to switch."
            )
            return self._resolved
        self._resolved = reloaded
        return reloaded

    def _create_session(self, resolved: ResolvedContext, refresh_margin: float) -> _AuthSession:
        with log_request(kube_log, f"load credentials ({_list_login_fields(resolved.user)})"):
            credentials = Credentials(resolved, foreground=self._foreground, refresh_margin=refresh_margin)
        material = load_tls_material(resolved, credentials.plugin_credential) if resolved.uses_tls else None
        expires_at, renew_at = _schedule_renewal(credentials, material)
        client, upgrade_client = self._reuse_or_create_clients(resolved, material)
        return _AuthSession(
            resolved=resolved,
            credentials=credentials,
            material=material,
            client=client,
            upgrade_client=upgrade_client,
            expires_at=expires_at,
            renew_at=renew_at,
        )

    def _reuse_or_create_clients(
        self, resolved: ResolvedContext, material: TlsMaterial | None
    ) -> tuple[RestClient, RestClient]:
        """Return the client for ordinary requests, and the one for upgrades."""
        previous = self._session
        if previous is not None and previous.material == material and previous.resolved.cluster == resolved.cluster:
            return previous.client, previous.upgrade_client

        tls = None if material is None else create_ssl_context(material, resolved.user_label, resolved.cluster_label)
        server_name = resolved.cluster.tls_server_name
        kube_log.debug(
            "context %s: server=%s namespace=%s verify=%s, %s",
            self.context.name,
            urlsplit(self.server)._replace(path="").geturl(),  # a gateway's path prefix may hold a key
            self.context.namespace,
            material is not None and material.verify,
            self.proxy or "no proxy",
        )
        client = RestClient(self.server, tls, server_name, self.proxy)
        upgrade_client = RestClient(self.server, tls, server_name, self.proxy, upgrade=True)
        return client, upgrade_client


def _schedule_renewal(credentials: Credentials, material: TlsMaterial | None) -> tuple[float, float]:
    """Return when the credentials expire and when to renew them, in seconds since the epoch."""
    expires_at = float("inf")
    renew_at = float("inf")
    # If new credentials have already expired, one of the clocks is wrong. Use them until a 401.
    if credentials.expires_at is not None and (remaining := credentials.expires_at - time.time()) > 0:
        expires_at = credentials.expires_at
        # Renew short-lived credentials at half of their lifetime, or the plugin would run continuously.
        renew_at = expires_at - min(RENEW_MARGIN, remaining / 2)

    has_kubeconfig_certificate = material is not None and material.certificate and credentials.plugin_credential is None
    if has_kubeconfig_certificate:
        renew_at = min(renew_at, time.time() + CERTIFICATE_RELOAD_INTERVAL)
    return expires_at, renew_at


def _list_login_fields(user: UserEntry) -> str:
    """Return the names of the fields that a kubeconfig user sets, without their values."""
    return ", ".join(field.encode_name for field in fields(user) if getattr(user, field.name)) or "none"
