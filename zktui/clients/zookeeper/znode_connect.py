"""Opens znode clients through an ensemble's pods, or to the addresses of a connect string."""

from __future__ import annotations

import re
import socket
import ssl
from collections.abc import Callable, Sequence
from functools import partial
from typing import cast

from zktui.clients.zookeeper.admin.four_letter import NoReplyError, send_word
from zktui.clients.zookeeper.admin.load_parsers import parse_cons_connections
from zktui.clients.zookeeper.connection.endpoints import SessionDialer
from zktui.clients.zookeeper.membership.limit_lookup import LimitLookup
from zktui.clients.zookeeper.protocol import requests
from zktui.clients.zookeeper.protocol.batching import BatchingDialer
from zktui.clients.zookeeper.protocol.sasl import DigestMd5, SaslError
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.types import RequestRejectedError, SessionLostError
from zktui.clients.zookeeper.user_session import UserDialer
from zktui.clients.zookeeper.znode_client import ClientSetup, SessionClient, WritableSessionClient
from zktui.core.interfaces import Dialer, DialError
from zktui.core.interfaces.znodes import ClientCredentials, ConnectionLostError, TlsFiles, ZnodeClient
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.types import DEFAULT_CLIENT_PORT, Ensemble

CONNECT_TIMEOUT = 4.0
"""Seconds that each member has to accept a session."""
_DEFAULT_CREDENTIALS = ClientCredentials()
_ADDRESS_PATTERN = re.compile(r"(?P<host>\[[0-9a-fA-F:.%]+\]|[^\s:/,\[\]]+)(:(?P<port>\d{1,5}))?")


class InvalidAddressError(ValueError):
    """A connect string is malformed. The message is one sentence for the user."""


class PodConnector:
    """The implementation of `ZnodeConnector`.

    `plain_dialer` rejects TLS-only servers, and `dialer` rejects none. `server` identifies the cluster.
    """

    def __init__(self, plain_dialer: Dialer, dialer: Dialer, server: str, limits: LimitLookup | None = None) -> None:
        """With `limits`, sessions yield their connections to safety reads."""
        self._limits = limits
        self._server = server
        self._plain_dialer = plain_dialer
        self._dialer = dialer

    def open(
        self, ensemble: Ensemble, pods: Sequence[Pod], credentials: ClientCredentials = _DEFAULT_CREDENTIALS
    ) -> ZnodeClient:
        """Connect through the first pod that is serving, or else through one without quorum."""
        dialer = self._plain_dialer if credentials.tls is None else TlsDialer(self._dialer, credentials.tls)
        members = [(pod.key, credentials.port or ensemble.get_owner_group(pod).client_port) for pod in pods]
        location = f"{ensemble.namespace}/{ensemble.name} at {self._server}"
        if (limits := self._limits) is None:
            return _connect_first(dialer, members, credentials, location)
        user_dialers = {pod.key: UserDialer(limits, ensemble.get_owner_group(pod), pod) for pod in pods}

        def get_session_dialer(pod: PodKey) -> tuple[Dialer, UserDialer]:
            user_dialer = user_dialers[pod]
            if credentials.tls is None:
                return SessionDialer(user_dialer, limits.endpoints), user_dialer
            return TlsDialer(user_dialer, credentials.tls), user_dialer

        return _connect_first(dialer, members, credentials, location, get_session_dialer=get_session_dialer)

    def connect(self, address: str, credentials: ClientCredentials, member: str = "") -> ZnodeClient:
        try:
            return connect(address, credentials, member)
        except InvalidAddressError as error:
            raise ConnectionLostError(str(error).rstrip(".")) from None


def connect(text: str, credentials: ClientCredentials, member: str = "") -> ZnodeClient:
    """Connect to `HOST:PORT,…/chroot` as `PodConnector.open` does.

    Raises `InvalidAddressError` for malformed text or an unknown member.
    """
    hosts, chroot = parse_connect_string(text)
    members = [(PodKey("", f"{host}:{port}", ""), port) for host, port in hosts]
    if member:
        members = [(pod, port) for pod, port in members if member in (pod.name, pod.name.rpartition(":")[0])]
        if not members:
            raise InvalidAddressError(
                f"Server {member} is not one of {', '.join(f'{host}:{port}' for host, port in hosts)}."
            )
    dialer: Dialer = _DirectDialer()
    if credentials.tls is not None:
        dialer = TlsDialer(dialer, credentials.tls, get_hostname=_get_host)
    location = ",".join(sorted(f"{host}:{port}" for host, port in hosts)) + chroot
    return _connect_first(dialer, members, credentials, location, chroot)


def parse_connect_string(text: str) -> tuple[list[tuple[str, int]], str]:
    """Return the hosts with their ports, and the chroot, which is "" or an absolute path."""
    hosts, slash, path = text.partition("/")
    addresses: list[tuple[str, int]] = []
    for address in hosts.split(","):
        match = _ADDRESS_PATTERN.fullmatch(address.strip())
        if match is None or not 0 < int(match["port"] or DEFAULT_CLIENT_PORT) < 65536:
            raise InvalidAddressError(f"Invalid server address {address.strip()!r}.")
        addresses.append((match["host"], int(match["port"] or DEFAULT_CLIENT_PORT)))
    return addresses, (slash + path).rstrip("/")


class _DirectDialer:
    """A `Dialer` that connects over TCP without a cluster. The pod names are `HOST:PORT` addresses."""

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        try:
            sock = socket.create_connection((_get_host(pod), port), timeout)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return sock
        except TimeoutError as error:
            raise DialError(f"no response in {timeout:g}s") from error
        except OSError as error:
            raise DialError(error.errno, (error.strerror or str(error)).lower()) from error


def _get_host(pod: PodKey) -> str:
    return pod.name.rpartition(":")[0].strip("[]")


class _TlsSocket(ssl.SSLSocket):
    """A TLS socket that also closes the socket whose descriptor it took over, so that its slot is released."""

    plain: socket.socket | None = None

    def close(self) -> None:
        super().close()
        if self.plain is not None:
            self.plain.close()


class TlsDialer:
    """A `Dialer` wrapper that adds TLS.

    For a direct address, the server's certificate must match the host name. A port-forward always ends in the intended
    pod, whose certificate may name anything, so it only has to be signed by the given CA, if there is one.

    Raises `ConnectionLostError` if the client's certificate files cannot be used.
    """

    def __init__(self, dialer: Dialer, tls: TlsFiles, get_hostname: Callable[[PodKey], str] | None = None) -> None:
        self._dialer = dialer
        self._get_hostname = get_hostname
        try:
            self._context = ssl.create_default_context(cafile=tls.ca or None)
            if tls.cert:
                self._context.load_cert_chain(tls.cert, tls.key or None, lambda: tls.password)
        except (OSError, ValueError) as error:  # The file is not PEM, or the password is wrong.
            reason = getattr(error, "reason", None) or error
            raise ConnectionLostError(f"cannot load the TLS certificates: {reason}") from None
        self._context.sslsocket_class = _TlsSocket
        if get_hostname is None:
            self._context.check_hostname = False
            if not tls.ca:
                self._context.verify_mode = ssl.CERT_NONE

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        plain = self._dialer.dial(pod, port, timeout)
        try:
            plain.settimeout(timeout)
            hostname = self._get_hostname(pod) if self._get_hostname else None
            tls = self._context.wrap_socket(plain, server_hostname=hostname)
        except ssl.SSLCertVerificationError as error:
            plain.close()
            raise DialError(0, f"cannot verify the TLS certificate: {error.verify_message}") from error
        except (OSError, ValueError) as error:
            plain.close()
            reason = getattr(error, "reason", "") or str(error)
            raise DialError(0, f"TLS handshake failed: {reason}") from error
        cast("_TlsSocket", tls).plain = plain
        return tls


def _connect_first(
    dialer: Dialer,
    members: Sequence[tuple[PodKey, int]],
    credentials: ClientCredentials,
    location: str,
    chroot: str = "",
    *,
    get_session_dialer: Callable[[PodKey], tuple[Dialer, UserDialer]] | None = None,
) -> ZnodeClient:
    """Return a client for the first serving member, else for a read-only one. Raises `ConnectionLostError`."""
    errors: list[str] = []
    read_only_client: ZnodeClient | None = None
    for pod, port in members:
        session_dialer, user_dialer = get_session_dialer(pod) if get_session_dialer is not None else (dialer, None)
        open_session = partial(_open_session, session_dialer, pod, port, credentials)
        list_clients = partial(_list_clients, dialer, members)
        try:
            client = _open_client(ClientSetup(open_session, credentials, location, chroot, list_clients, user_dialer))
        except (SessionLostError, RequestRejectedError, SaslError) as error:
            errors.append(f"{pod.name}: {error}")
            continue
        if not client.is_read_only:
            if read_only_client is not None:
                read_only_client.close()
            return client
        if read_only_client is None:
            read_only_client = client
        else:
            client.close()
    if read_only_client is not None:
        return read_only_client
    raise ConnectionLostError(f"no member is available ({'; '.join(errors)})" if errors else "no members found")


def _list_clients(dialer: Dialer, members: Sequence[tuple[PodKey, int]]) -> dict[str, str]:
    """Return the client address of each session. Members that do not reply to `cons` are skipped."""
    addresses: dict[str, str] = {}
    for pod, port in members:
        try:
            text = send_word(dialer, pod, port, "cons", CONNECT_TIMEOUT)
        except (NoReplyError, OSError):
            continue
        addresses |= {hex(client.session): client.address for client in parse_cons_connections(text) or ()}
    return addresses


def _open_client(setup: ClientSetup) -> ZnodeClient:
    """Return a client that has completed one request, because a server may accept a session and reject all requests."""
    client = WritableSessionClient(setup) if setup.credentials.writable else SessionClient(setup)
    try:
        client.get_stats(("/",), timeout=CONNECT_TIMEOUT)
    except ConnectionLostError as error:
        client.close()
        raise SessionLostError(error.reason.removeprefix(f"{client.member_name}: ")) from None
    return client


def _open_session(dialer: Dialer, pod: PodKey, port: int, credentials: ClientCredentials) -> ZooKeeperSession:
    session = ZooKeeperSession(BatchingDialer(dialer), pod, port, allow_read_only=True)
    session.open(CONNECT_TIMEOUT)
    if (login := credentials.login) is None:
        return session
    try:
        if login.scheme == "sasl":
            exchange = DigestMd5(login.user, login.password)
            token: bytes | None = b""
            while token is not None:
                step = requests.SaslRequest(token)
                challenge = session.call(lambda client, step=step: client.request(step), CONNECT_TIMEOUT)
                token = exchange.respond(challenge)
        else:
            credential = f"{login.user}:{login.password}"
            session.call(lambda client: client.add_auth_async(login.scheme, credential), CONNECT_TIMEOUT)
    except (SessionLostError, RequestRejectedError, SaslError) as error:
        session.close()
        if isinstance(error, SaslError):
            raise
        raise SessionLostError(f"{login.scheme} authentication failed for {login.user}") from None
    return session
