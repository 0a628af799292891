"""Reads znodes through any serving member, and reconnects when pods are replaced. It does not use Textual."""

from collections.abc import Awaitable, Callable, Sequence

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import BrowserConnector, BrowserError, BrowserSession, Znode
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import ServerMode, ZnodeChildren
from zktui.util.concurrency import TaskSet

MAX_AUTO_LIST = 10_000
"""The number of children above which a znode is listed only on the user's request."""


def rank_pods(view: EnsembleView) -> tuple[Pod, ...]:
    """Return the running pods to read through, best first: serving non-leaders, then the leader, then the rest."""

    def rank(mode: ServerMode) -> int:
        if not mode.is_serving:
            return 2
        return 1 if mode is ServerMode.LEADER else 0

    members = [member for member in view.members if not member.pod.is_terminating and member.pod.phase == "Running"]
    return tuple(member.pod for member in sorted(members, key=lambda member: rank(member.role)))


class ZnodeReader:
    """Reads through one session at a time, which the first read opens. It is reopened after pods are replaced."""

    def __init__(self, connector: BrowserConnector, report_error: Callable[[Exception], object]) -> None:
        """`report_error` receives unexpected errors, for which the caller of the read gets a `BrowserError`."""
        self._connector = connector
        self._report_error = report_error
        self._view: EnsembleView | None = None
        self._session: BrowserSession | None = None
        self._session_pod_uids: frozenset[str] = frozenset()
        self._closing = TaskSet()

    def set_ensemble(self, view: EnsembleView | None) -> None:
        """Switch to this ensemble, and close the session if it belongs to another one."""
        if self._view is not None and (view is None or view.key != self._view.key):
            self._discard_session()
        self._view = view

    @property
    def member_name(self) -> str:
        """The name of the member that the session is connected to, or "" if there is no session."""
        return self._session.member_name if self._session is not None else ""

    async def stat(self, path: str) -> Znode:
        """Return the znode's stat and ACL. Raises `BrowserError`."""
        return await self._read(lambda session: session.stat(path))

    async def get(self, path: str) -> Znode:
        """Return the znode with its data. Raises `BrowserError`."""
        return await self._read(lambda session: session.get(path))

    async def get_children(self, path: str) -> ZnodeChildren:
        """Return the znode's children. Raises `BrowserError`."""
        return await self._read(lambda session: session.get_children(path))

    async def close(self) -> None:
        self._discard_session()
        await self._closing.wait()

    async def _read[T](self, read: Callable[[BrowserSession], Awaitable[T]]) -> T:
        try:
            return await self._read_with_reconnect(read)
        except BrowserError:
            raise
        except Exception as error:
            self._report_error(error)
            raise BrowserError(f"internal error while reading ({type(error).__name__})") from error

    async def _read_with_reconnect[T](self, read: Callable[[BrowserSession], Awaitable[T]]) -> T:
        session = self._ensure_session()
        try:
            return await read(session)
        except BrowserError as error:
            if error.not_found:
                raise
            # Retry if the session was closed during this read, or if its pods have been replaced.
            if session is self._session:
                if self._get_pod_uids(self._view) == self._session_pod_uids:
                    raise
                self._discard_session()
        return await read(self._ensure_session())

    def _ensure_session(self) -> BrowserSession:
        if self._view is None:
            raise BrowserError("no ensemble is selected")
        pods = rank_pods(self._view)
        if not pods:
            raise BrowserError("no member is running")
        if self._session is None:
            self._session = self._connector.open(self._view.ensemble, pods)
            self._session_pod_uids = frozenset(pod.uid for pod in pods)
        return self._session

    @staticmethod
    def _get_pod_uids(view: EnsembleView | None) -> frozenset[str]:
        pods: Sequence[Pod] = rank_pods(view) if view is not None else ()
        return frozenset(pod.uid for pod in pods)

    def _discard_session(self) -> None:
        session = self._session
        self._session = None
        if session is not None:
            self._closing.spawn(session.close(), "close znode session", self._report_error)
