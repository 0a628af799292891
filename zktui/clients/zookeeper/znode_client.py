"""Implements `ZnodeClient` and `WritableZnodeClient` over one kazoo session, with batched reads and transactions."""

import base64
import hashlib
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple, cast

from zktui.clients.zookeeper.protocol import requests
from zktui.clients.zookeeper.protocol.batching import MAX_BATCH_SIZE, Batch, ErrorCode, RequestRecord
from zktui.clients.zookeeper.protocol.sasl import SaslError
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.types import RequestRejectedError, SessionLostError
from zktui.clients.zookeeper.user_session import PinRefusedError, StartResume, UserDialer, UserSession
from zktui.core.interfaces.znodes import (
    AclEntry,
    ClientCredentials,
    ConnectionLostError,
    CreateOp,
    OpResult,
    SetDataOp,
    WatchEventType,
    WatchListener,
    ZnodeAcl,
    ZnodeError,
    ZnodeErrorReason,
    ZnodeOp,
    ZnodeValue,
)
from zktui.core.zookeeper.types import Stat

DEFAULT_TIMEOUT = 120.0
"""Seconds to wait for one reply. The heartbeat detects a dead connection much sooner."""
MAX_READ_REQUEST_BYTES = 500_000
"""The size limit of one multiRead request. By default a server accepts 1,048,575 bytes."""
MAX_READ_OPERATIONS = 1_000
"""The most reads in one multiRead request: the default of `zookeeper.multiRead.maxOps`."""
_CLOSE_TIMEOUT = 0.8
_REASONS_BY_CODE = {
    -6: ZnodeErrorReason.UNIMPLEMENTED,
    -8: ZnodeErrorReason.BAD_ARGUMENTS,
    -101: ZnodeErrorReason.NO_NODE,
    -102: ZnodeErrorReason.NO_AUTH,
    -103: ZnodeErrorReason.BAD_VERSION,
    -108: ZnodeErrorReason.EPHEMERAL_PARENT,
    -110: ZnodeErrorReason.NODE_EXISTS,
    -111: ZnodeErrorReason.NOT_EMPTY,
    -114: ZnodeErrorReason.INVALID_ACL,
    -119: ZnodeErrorReason.READ_ONLY,
    -125: ZnodeErrorReason.QUOTA_EXCEEDED,
}


class ClientSetup(NamedTuple):
    """The settings with which a client reaches one member."""

    open_session: Callable[[], ZooKeeperSession]
    credentials: ClientCredentials
    location: str
    chroot: str
    list_clients: Callable[[], Mapping[str, str]]
    user_dialer: UserDialer | None = None
    """The dialer beneath `open_session`, if the member's connection limit applies."""
    start_resume: StartResume | None = None


class SessionClient:
    """A read-only znode client. The constructor opens the session, and raises what `open_session` raises."""

    def __init__(self, setup: ClientSetup) -> None:
        self._setup = setup
        self._session = UserSession(setup.open_session, setup.user_dialer, setup.start_resume)
        self._supports_multi_read: bool | None = None

    @property
    def member_name(self) -> str:
        return self._session.current.pod.name

    @property
    def ensemble_id(self) -> str:
        return self._setup.location

    @property
    def chroot(self) -> str:
        return self._setup.chroot

    @property
    def is_read_only(self) -> bool:
        return self._session.current.is_read_only

    @property
    def is_alive(self) -> bool:
        return self._session.is_alive

    def who_am_i(self) -> list[tuple[str, str]]:
        return self._request(requests.WhoAmIRequest())

    def get_acl_ids(self) -> list[tuple[str, str]]:
        login = self._setup.credentials.login
        tls = self._setup.credentials.tls
        ids: list[tuple[str, str]] | None = self._try_request(requests.WhoAmIRequest())
        if ids is None:
            ids = [("ip", "")]
            if tls is not None and tls.cert:
                ids.append(("x509", ""))

        ids = [(scheme, name) for scheme, name in ids if scheme != "digest"]  # whoAmI omits the password hash.
        if login is not None and login.scheme == "digest":
            digest = hashlib.sha1(f"{login.user}:{login.password}".encode()).digest()  # noqa: S324  # ZooKeeper's format
            ids.append(("digest", f"{login.user}:{base64.b64encode(digest).decode()}"))
        elif login is not None:
            ids.append((login.scheme, login.user))
        return ids

    def get_client_addresses(self) -> Mapping[str, str]:
        return self._setup.list_clients()

    def close(self) -> None:
        self._session.close(_CLOSE_TIMEOUT)

    def read(
        self, data_paths: Sequence[str], parent_paths: Sequence[str] = (), *, timeout: float | None = None
    ) -> tuple[list[ZnodeValue | ZnodeError], list[list[str] | ZnodeError]]:
        paths = (*data_paths, *parent_paths)
        value_paths = [self._to_server_path(path) for path in data_paths]
        list_paths = [self._to_server_path(path) for path in parent_paths]
        replies = None
        if len(paths) > 1 and self._has_multi_read():
            replies = self._read_together(value_paths, list_paths, timeout)

        if replies is None:
            records = [*map(requests.GetDataRequest, value_paths), *map(requests.GetChildrenRequest, list_paths)]
            replies = self._pipeline(records, paths, timeout)
        else:
            replies = _with_errors(replies, paths)
        return replies[: len(data_paths)], replies[len(data_paths) :]

    def get_stats(self, paths: Sequence[str], *, timeout: float | None = None) -> list[Stat | ZnodeError]:
        return self._pipeline([requests.ExistsRequest(self._to_server_path(path)) for path in paths], paths, timeout)

    def get_acls(self, paths: Sequence[str], *, timeout: float | None = None) -> list[ZnodeAcl | ZnodeError]:
        return self._pipeline([requests.GetAclRequest(self._to_server_path(path)) for path in paths], paths, timeout)

    def sync(self) -> None:
        with self._send(lambda client: client.sync_async(self._to_server_path("/"))) as pending:
            self._wait(pending, "/")

    def watch(self, path: str, listener: WatchListener) -> None:
        def forward(event: WatchEventType, server_path: str) -> None:
            listener(event, self._to_client_path(server_path) if server_path else path)

        self._pin(path, "a watch")
        self._session.has_watches = True
        with self._translate_errors():
            self._session.current.listen(forward)
        self._request(requests.AddWatchRequest(self._to_server_path(path)), path)

    def _pin(self, path: str, feature: str) -> None:
        """Keep this session open from now on. Raises `ZnodeError` if the connection limit has no room."""
        try:
            with self._translate_errors():
                self._session.pin()
        except PinRefusedError as error:
            cause = f"{feature} needs a connection that is reserved for probes and safety checks"
            message = f"{cause}; on {self.member_name}, {error}; raise maxClientCnxns or use --connect"
            raise ZnodeError(path, ZnodeErrorReason.CONNECTION_LIMIT, message) from None

    def _to_server_path(self, path: str) -> str:
        chroot = self._setup.chroot
        return chroot if chroot and path == "/" else chroot + path

    def _to_client_path(self, server_path: str) -> str:
        return server_path[len(self.chroot) :] or "/"

    def _read_together(self, values: Sequence[str], lists: Sequence[str], timeout: float | None) -> list[Any] | None:
        """Return the replies to multiRead requests, or None if the server's limits on those are below the defaults."""
        replies: list[Any] = []
        try:
            for request in _split_reads(values, lists):
                replies += self._request(request, timeout=timeout)
        except ZnodeError as error:
            if error.code is ZnodeErrorReason.BAD_ARGUMENTS:
                return None
            raise
        return replies

    def _has_multi_read(self) -> bool:
        """Return whether the server is ZooKeeper 3.6 or later."""
        if self._supports_multi_read is None:
            request = requests.MultiReadRequest([self._to_server_path("/")], ())
            self._supports_multi_read = self._try_request(request) is not None
        return self._supports_multi_read

    def _try_request(self, request: object) -> Any:
        """Return the reply, or None if the server does not support the request.

        An older server closes the connection on an unknown request, so the session is replaced in that case.
        """
        with self._send(lambda client: client.request(request)) as pending, suppress(ConnectionLostError, ZnodeError):
            return self._wait(pending, "/")
        self._session.discard()
        with self._translate_errors(), self._session.use():
            return None

    def _pipeline(self, records: Sequence[RequestRecord], paths: Sequence[str], timeout: float | None) -> list[Any]:
        """Send one request for each record, up to `MAX_BATCH_SIZE` at a time, and return the replies."""
        replies: list[Any] = []
        for start in range(0, len(records), MAX_BATCH_SIZE):
            replies += self._request(Batch(records[start : start + MAX_BATCH_SIZE]), timeout=timeout)
        return _with_errors(replies, paths)

    def _request(self, request: object, path: str = "/", timeout: float | None = None) -> Any:
        with self._send(lambda client: client.request(request)) as pending:
            return self._wait(pending, path, timeout)

    @contextmanager
    def _send(self, request: Callable[[Any], Any]) -> Generator[Any]:
        """Send a request, and keep the session open while its reply is awaited."""
        with self._translate_errors(), self._session.use() as session:
            yield session.send(request)

    @contextmanager
    def _translate_errors(self) -> Generator[None]:
        try:
            yield
        except (SessionLostError, RequestRejectedError, SaslError) as error:
            raise ConnectionLostError(f"{self.member_name}: {error}") from None

    def _wait(self, pending: Any, path: str, timeout: float | None = None) -> Any:
        """Return the reply. Raises `ZnodeError` if the server rejected the request, and `ConnectionLostError`."""
        try:
            return self._session.current.get_result(pending, timeout or DEFAULT_TIMEOUT)
        except RequestRejectedError as rejection:
            raise _build_error(path, rejection.code) from None
        except SessionLostError as error:
            raise ConnectionLostError(f"{self.member_name}: {error}") from None


class WritableSessionClient(SessionClient):
    """A znode client that can also change data."""

    def commit(self, ops: Sequence[ZnodeOp]) -> list[OpResult]:
        legacy = not self._has_multi_read()
        first = ops[0]
        for change in ops:
            if isinstance(change, CreateOp) and change.mode.is_ephemeral:
                self._pin(change.path, "an ephemeral znode")

        if len(ops) == 1 and isinstance(first, CreateOp | SetDataOp):
            request = Batch([requests.SingleChangeRequest(first, self._get_change_path(first), legacy=legacy)])
        else:
            request = requests.TransactionRequest(ops, self._get_change_path, legacy=legacy)
        replies = self._request_change(request, first.path)
        if (failed_op := requests.find_failed_op(replies)) is not None:
            index, code = failed_op
            raise _build_change_error(ops[index], code)

        results: list[OpResult] = []
        for change, (created_path, stat) in zip(ops, cast("list[tuple[str, Stat | None]]", replies), strict=True):
            path = self._to_client_path(created_path) if created_path else change.path
            results.append(OpResult(path, stat))
        with suppress(ConnectionLostError):  # The changes are committed, with or without their stats.
            self._add_missing_stats(ops, results)
        return results

    def set_acl(self, path: str, acl: Sequence[AclEntry], version: int) -> Stat:
        return self._request_change(requests.SetAclRequest(self._to_server_path(path), acl, version), path)

    def _get_change_path(self, change: ZnodeOp) -> str:
        """Return the server path. A sequential `/` keeps its slash, or the znode would land outside the chroot."""
        if isinstance(change, CreateOp) and change.mode.is_sequential:
            return self.chroot + change.path
        return self._to_server_path(change.path)

    def _add_missing_stats(self, changes: Sequence[ZnodeOp], results: list[OpResult]) -> None:
        """Look up created znodes: before 3.7.2 and 3.8.2, a transaction returns no stat for them (ZOOKEEPER-4026)."""
        missing = [i for i, change in enumerate(changes) if isinstance(change, CreateOp) and results[i].stat is None]
        stats = self.get_stats([results[index].path for index in missing])
        for index, stat in zip(missing, stats, strict=True):
            if isinstance(stat, Stat):
                results[index] = OpResult(results[index].path, stat)

    def _request_change(self, request: object, path: str) -> Any:
        with self._send(lambda client: client.request(request)) as pending:
            try:
                return self._wait(pending, path)
            except ConnectionLostError as error:
                raise ConnectionLostError(error.reason, sent=True) from None


def _build_error(path: str, code: int) -> ZnodeError:
    reason = _REASONS_BY_CODE.get(code, ZnodeErrorReason.OTHER)
    return ZnodeError(path, reason, f"code {code}" if reason is ZnodeErrorReason.OTHER else "")


def _build_change_error(change: ZnodeOp, code: int) -> ZnodeError:
    has_ttl = isinstance(change, CreateOp) and change.mode.has_ttl
    if has_ttl and _REASONS_BY_CODE.get(code) is ZnodeErrorReason.UNIMPLEMENTED:
        message = "a TTL needs zookeeper.extendedTypesEnabled=true on the servers"
        return ZnodeError(change.path, ZnodeErrorReason.UNIMPLEMENTED, message)
    return _build_error(change.path, code)


def _with_errors[T](replies: Sequence[T | ErrorCode], paths: Sequence[str]) -> list[T | ZnodeError]:
    pairs = zip(replies, paths, strict=True)
    return [_build_error(path, reply) if isinstance(reply, ErrorCode) else reply for reply, path in pairs]


def _split_reads(values: Sequence[str], lists: Sequence[str]) -> Iterator[requests.MultiReadRequest]:
    """Yield as many requests as it takes to keep each within `MAX_READ_REQUEST_BYTES` and `MAX_READ_OPERATIONS`."""
    longest_path = max(map(len, (*values, *lists)))
    max_entry_bytes = 3 * longest_path + 16  # its characters in UTF-8, and the entry's framing
    fitting_count = max(1, MAX_READ_REQUEST_BYTES // max_entry_bytes)
    per_request = min(fitting_count, MAX_READ_OPERATIONS)
    if len(values) + len(lists) <= per_request:
        yield requests.MultiReadRequest(values, lists)
        return

    for start in range(0, len(values), per_request):
        yield requests.MultiReadRequest(values[start : start + per_request], ())
    for start in range(0, len(lists), per_request):
        yield requests.MultiReadRequest((), lists[start : start + per_request])
