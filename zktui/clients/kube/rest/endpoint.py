"""The way to one API server: its address, TLS, and credentials that renew themselves once for everybody."""

from __future__ import annotations

import threading
import time
from contextlib import suppress

from msgspec import Struct

from zktui.clients.kube.auth.credentials import Credentials
from zktui.clients.kube.auth.tls import Material, context_of, material_of
from zktui.clients.kube.kubeconfig.loader import Chosen, choose, lasting
from zktui.clients.kube.net.proxy import Proxy, proxy_for
from zktui.clients.kube.rest.official_client import RestClient
from zktui.core.command_hints import ConnectionFlags
from zktui.core.interfaces import ClusterContext
from zktui.util.errors import UsageError, ZktuiError

RENEW_BEFORE = 60.0
"""Seconds before its end at which a login is renewed, beside the requests that still use it."""
RENEW_PAUSE = 10.0
"""Seconds between two renewals that a 401 or a failure asked for."""
READ_AGAIN = 300.0
"""Seconds after which a client certificate is read again: a gateway may cut off an old one without a 401."""


class _Session(Struct, frozen=True):
    """What requests go out with. A renewal makes a new one; connections are kept where TLS stays the same."""

    chosen: Chosen
    credentials: Credentials
    material: Material | None
    client: RestClient
    upgrade_client: RestClient
    ends_at: float
    renew_at: float
    """Seconds since the epoch, as credentials tell their end."""

    @property
    def expired(self) -> bool:
        return time.time() >= self.ends_at


class Access:
    """Credentials and connections to the API server of one context.

    Thread-safe. Not usable before `prepare`, which may run a credential plugin that talks to the user.
    """

    def __init__(self, chosen: Chosen) -> None:
        self.place: ClusterContext = chosen.place
        self.reach: ConnectionFlags = chosen.reach
        self._chosen = chosen
        self._renewal = threading.Lock()
        self._session: _Session | None = None
        self._tried_at = float("-inf")
        self._failed_at = float("-inf")
        self._failure: ZktuiError | None = None
        self._stays = ""
        self._early = threading.Lock()
        self._used = threading.local()
        """The session that each thread's last request went out with."""
        self._foreground = True

    @classmethod
    def of(cls, kubeconfig: str | None, context: str | None, namespace: str | None) -> Access:
        """Raises UsageError."""
        return cls(choose(kubeconfig, context, namespace))

    def prepare(self) -> None:
        """Fetch credentials, once, before a screen is taken: a plugin may use the terminal until this returns.

        Raises UsageError, or CredentialsRefused when a plugin fails. Sends nothing to the API server.
        """
        self._first()
        self._foreground = False

    @property
    def server(self) -> str:
        """The base URL, without a slash at its end."""
        return self.place.server

    @property
    def client(self) -> RestClient:
        """The client for the current credentials. Do not keep it: a renewed certificate replaces it."""
        return self._current().client

    @property
    def upgrade_client(self) -> RestClient:
        """Like `client`, for exec and port-forward handshakes."""
        return self._current().upgrade_client

    @property
    def proxy(self) -> Proxy | None:
        """The one on the way, if any. Raises UsageError for one that can't be used."""
        return proxy_for(self.server, self._chosen.cluster.proxy_url)

    @property
    def trouble(self) -> str:
        """Why the last renewal brought nothing new, where that is known."""
        return str(self._failure) if self._failure is not None else self._stays

    def headers(self) -> list[tuple[str, str]]:
        """Who asks: Authorization and impersonation. One refresh serves all that wait for it.

        Raises CredentialsRefused when they can't be renewed.
        """
        self._used.session = session = self._current()
        return session.credentials.headers()

    def renew(self) -> bool:
        """After a 401: load everything again, the kubeconfig too, at most every RENEW_PAUSE seconds.

        True when asking again may help.
        """
        refused = getattr(self._used, "session", self._session)
        with self._renewal:
            if self._session is not refused:
                return True  # somebody else has renewed it meanwhile
            if time.monotonic() - self._tried_at < RENEW_PAUSE:
                return False
            try:
                self._renewed()
            except ZktuiError:
                return False
            return True

    def close(self) -> None:
        if self._session is not None:
            self._session.client.close()

    def _first(self) -> _Session:
        with self._renewal:
            if self._session is None:
                self._session = self._open(self._chosen, early=0.0)
            return self._session

    def _current(self) -> _Session:
        session = self._session
        if session is None:
            return self._first()
        if time.time() < session.renew_at:
            return session
        if not session.expired:
            self._renew_early()
            return session
        with self._renewal:
            if self._session is not None and self._session is not session:
                return self._session
            if self._failure is not None and time.monotonic() - self._failed_at < RENEW_PAUSE:
                raise type(self._failure)(self._failure.message, self._failure.hint)
            return self._renewed()

    def _renew_early(self) -> None:
        """In a thread of its own, one at a time. If it fails, what is there serves to its end."""
        if time.monotonic() - self._failed_at < RENEW_PAUSE or not self._early.acquire(blocking=False):
            return

        def renew() -> None:
            try:
                with self._renewal, suppress(ZktuiError):
                    self._renewed()
            finally:
                self._early.release()

        threading.Thread(target=renew, name="zktui-login", daemon=True).start()

    def _renewed(self) -> _Session:
        """All of it again. What raises an error changes nothing. Only with `_renewal` held."""
        self._tried_at = time.monotonic()
        self._failure, self._stays = None, ""
        last = self._session
        try:
            self._session = self._open(self._read_again(), early=RENEW_BEFORE)
        except ZktuiError as error:
            self._failure = error
            self._failed_at = time.monotonic()
            raise
        if last is not None and last.client is not self._session.client:
            last.client.close()
        return self._session

    def _read_again(self) -> Chosen:
        """The same context as it stands in the kubeconfig now; never another server or user than we began with."""
        if not self.place.kubeconfig or not lasting(self.place.kubeconfig):  # the first is a pod's service account
            return self._chosen
        try:
            found = choose(self.place.kubeconfig, self.place.context, self.place.namespace)
        except UsageError as error:  # it may be being written
            self._stays = str(error)
            return self._chosen
        now, begun = found.place, self.place
        if (now.server, now.cluster, now.user) != (begun.server, begun.cluster, begun.user):
            self._stays = (
                f"Context {now.context} of the kubeconfig now leads to {now.server} as {now.user or 'nobody'}. "
                f"This session stays with {begun.server}: start zktui again to go there."
            )
            return self._chosen
        self._chosen = found
        return found

    def _open(self, chosen: Chosen, early: float) -> _Session:
        credentials = Credentials(chosen, foreground=self._foreground, early=early)
        material = material_of(chosen, credentials.plugin) if chosen.secure else None
        ends_at = renew_at = float("inf")
        # Where a new login has ended already, one of the clocks is wrong: a 401 will tell.
        if credentials.expires_at is not None and (left := credentials.expires_at - time.time()) > 0:
            ends_at = credentials.expires_at
            # Half its time is left to one that does not live long, or plugins would run without a break.
            renew_at = ends_at - min(RENEW_BEFORE, left / 2)
        if material is not None and material.certificate and credentials.plugin is None:
            renew_at = min(renew_at, time.time() + READ_AGAIN)
        last = self._session
        if last is not None and (last.material, last.chosen.cluster) == (material, chosen.cluster):
            return _Session(chosen, credentials, material, last.client, last.upgrade_client, ends_at, renew_at)
        tls = context_of(material, chosen.user_entry, chosen.cluster_entry) if material is not None else None
        server_name = chosen.cluster.tls_server_name
        client = RestClient(self.server, tls, server_name, self.proxy)
        upgrade_client = RestClient(self.server, tls, server_name, self.proxy, upgrade=True)
        return _Session(chosen, credentials, material, client, upgrade_client, ends_at, renew_at)
