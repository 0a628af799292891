"""Opens links: through an ensemble's pods, or to the addresses of a connect string."""

from __future__ import annotations

import re
import socket
import ssl
from collections.abc import Callable, Sequence
from functools import partial
from typing import cast

from zktui.clients.zookeeper.admin.four_letter import NoAnswer, ask
from zktui.clients.zookeeper.admin.parsers import parse_clients
from zktui.clients.zookeeper.connection.endpoints import ForSessions
from zktui.clients.zookeeper.membership.limit_lookup import LimitLookup
from zktui.clients.zookeeper.protocol import requests
from zktui.clients.zookeeper.protocol.pipeline import Framed
from zktui.clients.zookeeper.protocol.sasl import DigestMd5, Impostor
from zktui.clients.zookeeper.protocol.session import Session
from zktui.clients.zookeeper.protocol.types import Refusal, SessionLost
from zktui.clients.zookeeper.user_session import UserDialer
from zktui.clients.zookeeper.znode_client import LinkSetup, SessionLink, WritableSessionLink
from zktui.core.interfaces import Dialer, DialError
from zktui.core.interfaces.znodes import ClientCredentials, ConnectionLostError, TlsFiles, ZnodeClient
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.types import DEFAULT_CLIENT_PORT, Ensemble

CONNECT_TIMEOUT = 4.0
"""Seconds given to each member."""
_ADDRESS = re.compile(r"(?P<host>\[[0-9a-fA-F:.%]+\]|[^\s:/,\[\]]+)(:(?P<port>\d{1,5}))?")


class NotAnAddress(ValueError):
    """The message is one sentence for people."""


class PodLinks:
    """core.ports.Links. `plain` refuses servers that speak TLS alone, `dialer` none. `server` tells clusters apart."""

    def __init__(self, plain: Dialer, dialer: Dialer, server: str, limits: LimitLookup | None = None) -> None:
        """With `limits`, sessions give way to safety reads."""
        self._limits = limits
        self._server = server
        self._plain = plain
        self._dialer = dialer

    def open(
        self, ensemble: Ensemble, pods: Sequence[Pod], credentials: ClientCredentials = ClientCredentials()
    ) -> ZnodeClient:  # noqa: B008 - frozen
        """Through the first of the pods that serves; through one without a quorum if no other does."""
        dialer = self._plain if credentials.tls is None else Secured(self._dialer, credentials.tls)
        members = [(pod.key, credentials.port or ensemble.get_owner_group(pod).client_port) for pod in pods]
        place = f"{ensemble.namespace}/{ensemble.name} at {self._server}"
        if (limits := self._limits) is None:
            return _first(dialer, members, credentials, place)
        users = {pod.key: UserDialer(limits, ensemble.get_owner_group(pod), pod) for pod in pods}

        def get_session_dialer(pod: PodKey) -> tuple[Dialer, UserDialer]:
            user = users[pod]
            return ForSessions(user, limits.approaches) if credentials.tls is None else Secured(
                user, credentials.tls
            ), user

        return _first(dialer, members, credentials, place, get_session_dialer=get_session_dialer)

    def connect(self, address: str, credentials: ClientCredentials, member: str = "") -> ZnodeClient:
        try:
            return connect(address, credentials, member)
        except NotAnAddress as error:
            raise ConnectionLostError(str(error).rstrip(".")) from None


def connect(text: str, access: ClientCredentials, member: str = "") -> ZnodeClient:
    """As `PodLinks.open`, to `HOST:PORT,…/chroot`. Raises NotAnAddress for other text, and for an unknown member."""
    hosts, chroot = addresses(text)
    members = [(PodKey("", f"{host}:{port}", ""), port) for host, port in hosts]
    if member:
        members = [each for each in members if member in (each[0].name, each[0].name.rpartition(":")[0])]
        if not members:
            raise NotAnAddress(f"{member} is none of {', '.join(f'{host}:{port}' for host, port in hosts)}.")
    dialer: Dialer = _Direct()
    if access.tls is not None:
        dialer = Secured(dialer, access.tls, named=_host)
    place = ",".join(sorted(f"{host}:{port}" for host, port in hosts)) + chroot
    return _first(dialer, members, access, place, chroot)


def addresses(text: str) -> tuple[list[tuple[str, int]], str]:
    """Hosts with their ports, and the chroot: empty, or an absolute path."""
    hosts, slash, below = text.partition("/")
    found: list[tuple[str, int]] = []
    for each in hosts.split(","):
        match = _ADDRESS.fullmatch(each.strip())
        if match is None or not 0 < int(match["port"] or DEFAULT_CLIENT_PORT) < 65536:
            raise NotAnAddress(f"{each.strip() or 'Nothing'} is not HOST:PORT.")
        found.append((match["host"], int(match["port"] or DEFAULT_CLIENT_PORT)))
    return found, (slash + below).rstrip("/")


class _Direct:
    """core.ports.Dialer without a cluster: the pods' names are addresses."""

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        try:
            sock = socket.create_connection((_host(pod), port), timeout)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return sock
        except TimeoutError as error:
            raise DialError(f"no answer in {timeout:g} s") from error
        except OSError as error:
            raise DialError(error.errno, (error.strerror or str(error)).lower()) from error


def _host(pod: PodKey) -> str:
    return pod.name.rpartition(":")[0].strip("[]")


class _TlsSocket(ssl.SSLSocket):
    """Also closes the socket whose descriptor it took over, so that the connection is no longer counted."""

    plain: socket.socket | None = None

    def close(self) -> None:
        super().close()
        if self.plain is not None:
            self.plain.close()


class Secured:
    """core.ports.Dialer with TLS over another one.

    Behind an address the server's certificate has to name it. A port-forward ends in the very pod that was meant,
    whose certificate names who knows what: there it has to be signed by the CA that was given, if one was.
    Raises LinkLost for certificates of ours that can't be used.
    """

    def __init__(self, dialer: Dialer, tls: TlsFiles, named: Callable[[PodKey], str] | None = None) -> None:
        self._dialer = dialer
        self._named = named
        try:
            self._context = ssl.create_default_context(cafile=tls.ca or None)
            if tls.cert:
                self._context.load_cert_chain(tls.cert, tls.key or None, lambda: tls.password)
        except (OSError, ValueError) as error:  # a file that is no PEM, or a wrong password
            raise ConnectionLostError(
                f"the certificates can't be used: {getattr(error, 'reason', None) or error}"
            ) from None
        self._context.sslsocket_class = _TlsSocket
        if named is None:
            self._context.check_hostname = False
            if not tls.ca:
                self._context.verify_mode = ssl.CERT_NONE

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        plain = self._dialer.dial(pod, port, timeout)
        try:
            plain.settimeout(timeout)
            tls = self._context.wrap_socket(plain, server_hostname=self._named(pod) if self._named else None)
        except ssl.SSLCertVerificationError as error:
            plain.close()
            raise DialError(0, f"its certificate is not trusted: {error.verify_message}") from error
        except (OSError, ValueError) as error:
            plain.close()
            why = getattr(error, "reason", "") or str(error)
            raise DialError(0, f"no TLS connection: {why}") from error
        cast("_TlsSocket", tls).plain = plain
        return tls


def _first(
    dialer: Dialer,
    members: Sequence[tuple[PodKey, int]],
    access: ClientCredentials,
    place: str,
    chroot: str = "",
    *,
    get_session_dialer: Callable[[PodKey], tuple[Dialer, UserDialer]] | None = None,
) -> ZnodeClient:
    """Raises LinkLost when none of them serves."""
    told: list[str] = []
    past: ZnodeClient | None = None
    for pod, port in members:
        session_dialer, user = get_session_dialer(pod) if get_session_dialer is not None else (dialer, None)
        open_session = partial(_session, session_dialer, pod, port, access)
        try:
            link = _open(LinkSetup(open_session, access, place, chroot, partial(_clients, dialer, members), user))
        except (SessionLost, Refusal, Impostor) as error:
            told.append(f"{pod.name}: {error}")
            continue
        if not link.is_read_only:
            if past is not None:
                past.close()
            return link
        if past is None:
            past = link
        else:
            link.close()
    if past is not None:
        return past
    raise ConnectionLostError(f"no member serves ({'; '.join(told)})" if told else "there is no member to ask")


def _clients(dialer: Dialer, members: Sequence[tuple[PodKey, int]]) -> dict[str, str]:
    """Whoever does not tell is left out."""
    found: dict[str, str] = {}
    for pod, port in members:
        try:
            found |= parse_clients(ask(dialer, pod, port, "cons", CONNECT_TIMEOUT))
        except (NoAnswer, OSError):
            continue
    return found


def _open(setup: LinkSetup) -> ZnodeClient:
    """Return a link that has answered one request: a server may accept a session and then refuse all of them."""
    link = WritableSessionLink(setup) if setup.access.writable else SessionLink(setup)
    try:
        link.get_stats(("/",), timeout=CONNECT_TIMEOUT)
    except ConnectionLostError as lost:
        link.close()
        raise SessionLost(lost.reason.removeprefix(f"{link.member_name}: ")) from None
    return link


def _session(dialer: Dialer, pod: PodKey, port: int, access: ClientCredentials) -> Session:
    session = Session(Framed(dialer), pod, port, without_quorum=True)
    session.open(CONNECT_TIMEOUT)
    if (login := access.login) is None:
        return session
    try:
        if login.scheme == "sasl":
            exchange = DigestMd5(login.user, login.password)
            token: bytes | None = b""
            while token is not None:
                step = requests.Authenticate(token)
                said = session.call(lambda client, step=step: client.request(step), CONNECT_TIMEOUT)
                token = exchange.answer(said)
        else:
            proof = f"{login.user}:{login.password}"
            session.call(lambda client: client.add_auth_async(login.scheme, proof), CONNECT_TIMEOUT)
    except (SessionLost, Refusal, Impostor) as error:
        session.close()
        if isinstance(error, Impostor):
            raise
        raise SessionLost(f"it refused {login.scheme} credentials of {login.user}") from None
    return session
