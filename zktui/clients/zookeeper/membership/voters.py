"""Reads each server's voter list from that server itself, because the lists of its peers can differ.

A server gets its membership from its startup file, from the leader that it followed, or from a live reconfiguration. It
counts a quorum by its own list. The sources are:

- `conf` reports the list in use.
- `/zookeeper/config` is rewritten when a server starts to follow, but a server that has led since its start shows the
  content of its snapshot (ZooKeeper 3.5 to 3.9). The znode is therefore trusted only if it is newer than the server's
  container.
- The AdminServer reports the voters without groups and weights. Its list counts only if another source shows that none
  are in use.
- zoo.cfg has the list that the server was started with.
"""

import asyncio
import contextlib
import time
from collections.abc import Mapping, Sequence
from functools import partial

from msgspec import Struct

from zktui.clients.zookeeper.admin import adminserver
from zktui.clients.zookeeper.admin.four_letter import NoReplyError, describe_error, send_word
from zktui.clients.zookeeper.admin.parsers import (
    NOT_SERVING_MESSAGE,
    ConfigParseError,
    format_excerpt,
    parse_conf,
    parse_config,
)
from zktui.clients.zookeeper.admin.pod_address import InconclusiveError, PodAddressFallback
from zktui.clients.zookeeper.admin.server_id import (
    UNKNOWN_IDENTITY,
    ServerIdentity,
    identity_from_session,
    parse_configuration,
)
from zktui.clients.zookeeper.admin.zoo_cfg import ZooCfgReader
from zktui.clients.zookeeper.connection.endpoints import Endpoint, EndpointCache, ServerStart, get_server_start
from zktui.clients.zookeeper.connection.failures import get_port_failure
from zktui.clients.zookeeper.membership.from_logs import read_identity
from zktui.clients.zookeeper.protocol.resumer import PodSessionResumer
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.session_pool import SessionPool
from zktui.clients.zookeeper.protocol.types import RequestRejectedError, SessionDeniedError, SessionLostError
from zktui.core.interfaces import Clock, Dialer, LogSource, NoResponse, Reply, Success
from zktui.core.interfaces.zookeeper import PortFailure
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.server_address import is_wildcard_host
from zktui.core.zookeeper.timing import find_slowest_timing
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, EnsembleKey, MemberSlot, Server, ServerRole, VoterView
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.structs import replace

CONFIG_PATH = "/zookeeper/config"
FIRST_REPLY_TIMEOUT = 5.0
"""Seconds to wait for the first member to report its voter list."""
STRAGGLER_TIMEOUT = 1.5
"""Additional seconds for the other members. A later reply is used by the next read."""
_REQUEST_TIMEOUT = 2.0
_RETRY_INTERVAL = 15.0
"""Seconds until a responsive server that did not report its voter list is queried again."""
SETTLE_TIMEOUT = 2.0
"""Seconds for which voter lists may differ during a reconfiguration. They normally differ for about 50 ms."""
CACHE_TTL = 60.0
"""Seconds for which a pod's result is cached after it was last requested. After that, the pod counts as deleted."""
_STATIC_VERSIONS = ("", "0")
"""The versions of a membership that cannot change while the process runs."""
_LIVE_VERSION = "as of now"
"""The placeholder version of a membership that was reported without one."""


class MembershipReport(Struct, frozen=True):
    """One server's reply about its membership."""

    membership: EnsembleConfig | None = None
    """The servers that it lists, or None if it reported none."""
    authoritative: bool = False
    """Whether the server uses `membership` to count its quorum."""
    reason: str = ""
    """The reason why the voter list is unknown."""
    pending: bool = False
    """Whether the first query is still in progress."""
    responsive: bool = False
    """Whether the server responds without giving its full voter list, in which case its zoo.cfg may have it."""
    identity: ServerIdentity = UNKNOWN_IDENTITY
    indirect: bool = False
    """Whether the AdminServer or a file stood in for the client port. Such a report is refreshed on every read."""
    covers_groups: bool = True
    """Whether the source would have reported groups and weights."""
    expires_at: float = float("inf")
    """When the server is to be queried again."""
    failure: PortFailure = PortFailure.OTHER

    @property
    def voter_view(self) -> VoterView:
        if self.membership is None or not self.authoritative:
            return VoterView(error=self.reason or "voter list not reported", pending=self.pending)
        return VoterView(self.membership.servers, self.membership.source)


class _CachedFile(Struct, frozen=True):
    config: EnsembleConfig | str
    """The parsed zoo.cfg, or an error message."""
    expires_at: float


class MembershipReader:
    """Reads each server's membership. A static membership is read only once per container start."""

    def __init__(
        self,
        dialer: Dialer,
        clock: Clock,
        threads: DaemonThreadPool,
        endpoints: EndpointCache,
        *,
        resumer: PodSessionResumer,
        zoo_cfg: ZooCfgReader | None = None,
        logs: LogSource | None = None,
        fallback: PodAddressFallback | None = None,
    ) -> None:
        """`zoo_cfg` is read as a last resort. `logs` identifies servers that serve no clients."""
        self._logs = logs
        self._fallback = fallback
        self._resumer = resumer
        self._closed = False
        self._logs_due: dict[ServerStart, float] = {}
        self._endpoints = endpoints
        self._dialer = dialer
        self._clock = clock
        self._threads = threads
        self._zoo_cfg = zoo_cfg
        self._reports: dict[ServerStart, MembershipReport] = {}
        self._tasks: dict[ServerStart, asyncio.Task[MembershipReport]] = {}
        self._sessions = SessionPool[str]()
        """Open sessions by pod UID, to members that have a dynamic membership and `conf` disabled."""
        self._requested_at: dict[str, float] = {}
        """When each pod was last requested, by UID."""
        self._ids_by_slot: dict[MemberSlot, int] = {}
        """The server id of the last pod in each slot."""
        self._file_cache: dict[ServerStart, _CachedFile] = {}
        self._diverged_at: dict[EnsembleKey, float] = {}
        """Since when each ensemble's voter lists have differed."""

    def close(self) -> None:
        """Cancel the queries that are in flight, and start no more."""
        self._closed = True
        for task in self._tasks.values():
            task.cancel()

    def take_sessions(self) -> list[ZooKeeperSession]:
        """Return the open sessions for the caller to close. From then on, a running query closes its own session."""
        return self._sessions.drain()

    async def read(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        """Return the merged membership with each server's voter list, or `NoResponse` if no server reports one."""
        requested_at = self._clock.now()
        self._prune(pods, requested_at)
        reports = await self._collect_reports(ensemble, pods)
        merged = merge_reports([reports[pod.uid] for pod in pods])
        if merged is None:
            reason = _format_reasons(pods, reports)
            pending = any(report.pending for report in reports.values())
            return NoResponse(reason or "no member reported a voter list", requested_at, pending=pending)

        groups_known = any(report.covers_groups and report.membership is not None for report in reports.values())
        views = {uid: _get_trusted_view(report, merged, groups_known) for uid, report in reports.items()}
        ids = _resolve_ids(reports, merged.servers)
        self._remember_slot_ids(pods, ids)
        config = replace(
            merged,
            servers=_with_own_hosts(merged.servers, ids, pods),
            at=requested_at,
            voter_views=views,
            settling=self._is_settling(ensemble.key, merged, views),
            server_ids=ids,
            slot_ids={slot: myid for slot, myid in self._ids_by_slot.items() if slot.namespace == ensemble.namespace},
        )
        return Success(config, requested_at)

    async def _collect_reports(self, ensemble: Ensemble, pods: Sequence[Pod]) -> dict[str, MembershipReport]:
        """Query the servers that have no current report, and return a report for each pod UID."""
        starts = {pod.uid: get_server_start(ensemble, pod) for pod in pods}
        now = time.monotonic()
        for pod in pods:
            start = starts[pod.uid]
            cached = self._reports.get(start)
            is_due = cached is None or cached.expires_at <= now
            if is_due and not self._closed and start not in self._tasks:
                task = asyncio.ensure_future(self._load_report(ensemble, pod, start))
                self._tasks[start] = task
                task.add_done_callback(partial(self._store_report, start))

        running = [self._tasks[start] for start in starts.values() if start in self._tasks]
        await self._wait_for_reports(running, starts)
        no_report = MembershipReport(reason="no response yet", pending=True)
        return {uid: self._reports.get(start, no_report) for uid, start in starts.items()}

    def _remember_slot_ids(self, pods: Sequence[Pod], ids: Mapping[str, int]) -> None:
        for pod in pods:
            # A ReplicaSet never reuses a pod name.
            has_stable_name = pod.owner is None or pod.owner.kind != "ReplicaSet"
            if has_stable_name and pod.uid in ids:
                self._ids_by_slot[MemberSlot.from_pod(pod)] = ids[pod.uid]

    def _prune(self, pods: Sequence[Pod], now: float) -> None:
        """Drop the cached results and the sessions of deleted pods."""
        self._requested_at.update((pod.uid, now) for pod in pods)
        expired = {uid for uid, at in self._requested_at.items() if now - at > CACHE_TTL}
        if not expired:
            return

        self._requested_at = {uid: at for uid, at in self._requested_at.items() if uid not in expired}
        self._reports = {start: report for start, report in self._reports.items() if start.pod_uid not in expired}
        self._file_cache = {start: entry for start, entry in self._file_cache.items() if start.pod_uid not in expired}
        self._logs_due = {start: due for start, due in self._logs_due.items() if start.pod_uid not in expired}
        self._endpoints.forget(frozenset(expired))
        for uid in expired:
            if (session := self._sessions.take(uid)) is not None:
                session.close()

    async def _wait_for_reports(
        self, tasks: list[asyncio.Task[MembershipReport]], starts: Mapping[str, ServerStart]
    ) -> None:
        """Wait for all tasks, but only briefly for the rest once one server has reported its voter list."""
        deadline = time.monotonic() + FIRST_REPLY_TIMEOUT
        grace_deadline = time.monotonic() + _REQUEST_TIMEOUT
        while tasks:
            has_report = any(self._reports[start].authoritative for start in starts.values() if start in self._reports)
            end = min(deadline, grace_deadline) if has_report else deadline
            if (remaining := end - time.monotonic()) <= 0:
                return
            done, pending = await asyncio.wait(tasks, timeout=remaining, return_when=asyncio.FIRST_COMPLETED)
            tasks = list(pending)
            if done:
                grace_deadline = time.monotonic() + STRAGGLER_TIMEOUT
                await asyncio.sleep(0)  # Let the callbacks of the tasks that just finished store their reports.

    def _store_report(self, start: ServerStart, task: asyncio.Task[MembershipReport]) -> None:
        self._tasks.pop(start, None)
        if task.cancelled():
            return
        if (error := task.exception()) is not None:
            report = MembershipReport(
                reason=format_excerpt(str(error)) or type(error).__name__,
                expires_at=time.monotonic() + _REQUEST_TIMEOUT,
            )
        else:
            report = task.result()

        previous = self._reports.get(start, MembershipReport())
        # The report from an earlier start of the same pod is obsolete.
        self._reports = {key: other for key, other in self._reports.items() if key.pod_uid != start.pod_uid}
        self._reports[start] = replace(report, identity=report.identity.with_fallback(previous.identity))

    def _is_settling(self, key: EnsembleKey, merged: EnsembleConfig, views: Mapping[str, VoterView]) -> bool:
        voter_sets = {view.voters for view in views.values() if view.servers}
        if len(voter_sets) < 2 or merged.version in _STATIC_VERSIONS:
            self._diverged_at.pop(key, None)
            return False
        since = self._diverged_at.setdefault(key, time.monotonic())
        return time.monotonic() - since < SETTLE_TIMEOUT

    async def _load_report(self, ensemble: Ensemble, pod: Pod, start: ServerStart) -> MembershipReport:
        endpoint = self._endpoints.get(ensemble, pod)
        report = await self._query_any_route(ensemble, pod, start, endpoint)
        if report.indirect and report.identity == UNKNOWN_IDENTITY and self._logs is not None:
            identity = self._reports.get(start, MembershipReport()).identity
            if identity == UNKNOWN_IDENTITY:
                identity = await self._identify_from_log(self._logs, ensemble, pod, start)
            report = replace(report, identity=identity)

        is_complete = report.authoritative and report.covers_groups
        if is_complete or not report.responsive or self._zoo_cfg is None:
            return replace(report, expires_at=_get_expiry(report))

        file_config = await self._read_zoo_cfg(self._zoo_cfg, ensemble, pod, start, report.identity)
        if isinstance(file_config, str):
            return replace(report, reason=f"{report.reason}; {file_config}", expires_at=_get_expiry(report))
        identity = ServerIdentity(file_config.server_ids.get(pod.uid)).with_fallback(report.identity)
        combined = replace(_with_file(report, file_config), identity=identity)
        return replace(combined, expires_at=_get_expiry(combined))

    async def _query_any_route(
        self, ensemble: Ensemble, pod: Pod, start: ServerStart, endpoint: Endpoint
    ) -> MembershipReport:
        """Query by port-forward, or by exec or the AdminServer if the server is bound to its pod's address."""
        if self._fallback is None or not endpoint.bound or endpoint.tls_only:
            report = await self._threads.run(partial(self._query_server, ensemble, pod, start, endpoint))
            refused = report.failure is PortFailure.REFUSED
            if self._fallback is None or not refused or not await self._fallback.is_bound(ensemble, pod):
                return report

        with contextlib.suppress(NoReplyError, InconclusiveError, ConfigParseError):
            reply = await self._fallback.send_word(ensemble, pod, "conf", _REQUEST_TIMEOUT)
            if (report := _report_from_conf(reply.value)) is not None:
                return report
        return await self._threads.run(partial(self._report_from_admin, pod, start, endpoint, endpoint.bound_note))

    async def _identify_from_log(
        self, logs: LogSource, ensemble: Ensemble, pod: Pod, start: ServerStart
    ) -> ServerIdentity:
        """Read the server's id from its log. This is rate-limited, because a server without clients logs little."""
        now = time.monotonic()
        if now < self._logs_due.get(start, now):
            return UNKNOWN_IDENTITY
        self._logs_due[start] = now + _RETRY_INTERVAL
        return await read_identity(logs, pod.key, ensemble.container)

    async def _read_zoo_cfg(
        self, zoo_cfg: ZooCfgReader, ensemble: Ensemble, pod: Pod, start: ServerStart, identity: ServerIdentity
    ) -> EnsembleConfig | str:
        """Return the parsed zoo.cfg or an error message. A success is cached, and a failure is retried later."""
        cached = self._file_cache.get(start)
        if cached is not None and time.monotonic() < cached.expires_at:
            return cached.config

        config = await zoo_cfg.read_membership(ensemble, pod, start.started_at, identity)
        ttl = _RETRY_INTERVAL if isinstance(config, str) else float("inf")
        self._file_cache[start] = _CachedFile(config, expires_at=time.monotonic() + ttl)
        return config

    def _query_server(self, ensemble: Ensemble, pod: Pod, start: ServerStart, endpoint: Endpoint) -> MembershipReport:
        """Query by `conf`, else by a session and the AdminServer. Blocks."""
        if endpoint.discovery_lock.locked() and endpoint.discovery_lock.acquire(timeout=_REQUEST_TIMEOUT):
            endpoint.discovery_lock.release()  # By now `srvr` has shown whether the port would understand `conf`.
        if endpoint.foreign_reason:
            return MembershipReport(reason=endpoint.foreign_reason)
        if endpoint.tls_only:
            return self._report_from_admin(pod, start, endpoint, endpoint.tls_note)
        if endpoint.non_serving_leader:
            return self._report_from_admin(pod, start, endpoint, "the leader accepts no clients")

        try:
            text = send_word(self._dialer, pod.key, endpoint.port, "conf", _REQUEST_TIMEOUT)
            if text.startswith(NOT_SERVING_MESSAGE):
                return self._report_from_admin(pod, start, endpoint, "not serving requests")
            report = _report_from_conf(text)
        except (NoReplyError, OSError, ConfigParseError) as error:
            return MembershipReport(reason=describe_error(error), failure=get_port_failure(error))
        return report or self._query_without_conf(ensemble, pod, start, endpoint)

    def _query_without_conf(
        self, ensemble: Ensemble, pod: Pod, start: ServerStart, endpoint: Endpoint
    ) -> MembershipReport:
        """Read the config znode in a session, and fall back to the AdminServer."""
        try:
            session = self._get_session(ensemble, pod)
        except SessionLostError as error:
            reason = describe_error(error)
            return self._report_from_admin(pod, start, endpoint, f"{reason}, and {_CONF_DISABLED_MESSAGE}")
        identity = identity_from_session(session.id[0]) if session.id is not None else UNKNOWN_IDENTITY

        try:
            znode_config, mtime = self._read_config_znode(session, pod)
        except RequestRejectedError as error:
            reason = f"no {CONFIG_PATH} (as in {_LEGACY_RELEASE})" if error.no_node else describe_error(error)
            report = self._report_from_admin(pod, start, endpoint, f"{reason}, and {_CONF_DISABLED_MESSAGE}")
            return replace(report, identity=report.identity.with_fallback(identity), indirect=report.authoritative)
        except SessionDeniedError as error:
            report = self._report_from_admin(pod, start, endpoint, f"{error}, and {_CONF_DISABLED_MESSAGE}")
            return replace(report, identity=report.identity.with_fallback(identity))
        except (SessionLostError, ConfigParseError) as error:
            return MembershipReport(reason=describe_error(error), identity=identity)
        return replace(self._report_from_znode(znode_config, mtime, pod, start, endpoint), identity=identity)

    def _report_from_znode(
        self, znode_config: EnsembleConfig, mtime: float, pod: Pod, start: ServerStart, endpoint: Endpoint
    ) -> MembershipReport:
        """Use the config znode if it is known to be the voter list in use. Otherwise query the AdminServer."""
        is_written_since_start = start.started_at is not None and mtime >= start.started_at
        if znode_config.servers and is_written_since_start:
            return MembershipReport(znode_config, authoritative=True)
        if znode_config.is_hierarchical:
            reason = f"{CONFIG_PATH} may be stale, conf is disabled, and {_NO_WEIGHTS_MESSAGE}"
            return MembershipReport(znode_config, reason=reason, responsive=True)

        view = self._read_voting_view(pod, endpoint)
        if isinstance(view, EnsembleConfig):
            return MembershipReport(_with_hosts(view, znode_config), authoritative=True)
        reason = f"{CONFIG_PATH} may be stale and conf is disabled; {adminserver.SOURCE}: {view}"
        return MembershipReport(znode_config if znode_config.servers else None, reason=reason, responsive=True)

    def _report_from_admin(self, pod: Pod, start: ServerStart, endpoint: Endpoint, reason: str) -> MembershipReport:
        """Query the AdminServer. `reason` explains why the client port could not be used."""
        identity = self._reports.get(start, MembershipReport()).identity
        if identity.myid is None:
            with contextlib.suppress(adminserver.AdminServerError):
                identity = parse_configuration(self._query_admin(pod, endpoint, "configuration"))
        view = self._read_voting_view(pod, endpoint)
        if isinstance(view, str):
            return MembershipReport(
                reason=f"{reason}; {adminserver.SOURCE}: {view}", responsive=True, identity=identity, indirect=True
            )

        membership = replace(view, version=_LIVE_VERSION)
        return MembershipReport(
            membership,
            authoritative=True,
            reason=f"{reason}; {_NO_WEIGHTS_MESSAGE}",
            responsive=True,
            identity=identity,
            indirect=True,
            covers_groups=False,
        )

    def _get_session(self, ensemble: Ensemble, pod: Pod) -> ZooKeeperSession:
        """Return a cached or new session that was created by this very server."""
        session = self._sessions.take(pod.uid)
        if session is None:
            session = ZooKeeperSession(self._dialer, pod.key, ensemble.client_port)
            self._resumer.close_when_lost(ensemble, session)
            session.open(_REQUEST_TIMEOUT)
        return session

    def _read_config_znode(self, session: ZooKeeperSession, pod: Pod) -> tuple[EnsembleConfig, float]:
        """Return the membership in this server's config znode, and the znode's mtime in seconds since the epoch."""
        keep = False
        try:
            data, stat = session.call(lambda client: client.get_async(CONFIG_PATH), _REQUEST_TIMEOUT)
            config = parse_config((data or b"").decode("utf-8", "replace"))
            keep = config.version not in _STATIC_VERSIONS  # A dynamic config is read again on this session.
        finally:
            if keep:
                self._sessions.put(pod.uid, session)
            else:
                session.close()
        return replace(config, source=CONFIG_PATH), stat.mtime / 1000

    def _read_voting_view(self, pod: Pod, endpoint: Endpoint) -> EnsembleConfig | str:
        """Return the voters from the AdminServer's `voting_view` (ZooKeeper 3.6 and later), or an error message."""
        try:
            return adminserver.parse_voting_view(self._query_admin(pod, endpoint, "voting_view"))
        except adminserver.AdminServerError as error:
            return str(error)

    def _query_admin(self, pod: Pod, endpoint: Endpoint, command: str) -> bytes:
        reply, _ = adminserver.query(self._dialer, self._clock, pod.key, endpoint, command, _REQUEST_TIMEOUT)
        return reply


_LEGACY_RELEASE = "ZooKeeper 3.4.x"
_NO_WEIGHTS_MESSAGE = f"{adminserver.SOURCE} does not report groups or weights"
_CONF_DISABLED_MESSAGE = "conf is disabled (add it to 4lw.commands.whitelist)"


def _report_from_conf(text: str) -> MembershipReport | None:
    """Interpret a reply to `conf`. Return None if the server did not run the command. Raises `ConfigParseError`."""
    conf = parse_conf(text)
    if conf is None:
        return None
    identity = ServerIdentity(conf.server_id)
    if conf.config is not None:
        return MembershipReport(replace(conf.config, source="conf"), authoritative=True, identity=identity)
    if "electionPort=" not in text:
        return MembershipReport(reason="a standalone server has no voter list")
    return MembershipReport(reason=f"{_LEGACY_RELEASE} does not report its voters", responsive=True, identity=identity)


def _resolve_ids(reports: Mapping[str, MembershipReport], servers: Sequence[Server]) -> dict[str, int]:
    """Return the server ids that are known, by pod UID."""
    ids: dict[str, int] = {}
    for uid, report in reports.items():
        myid = report.identity.resolve(servers)
        if myid is not None:
            ids[uid] = myid
    return ids


def _format_reasons(pods: Sequence[Pod], reports: Mapping[str, MembershipReport]) -> str:
    """List each distinct reason once, with the names of the pods that it applies to."""
    names: dict[str, list[str]] = {}
    for pod in pods:
        if reason := reports[pod.uid].reason:
            names.setdefault(reason, []).append(pod.name)
    return "; ".join(f"{', '.join(pod_names)}: {reason}" for reason, pod_names in names.items())


def _get_expiry(report: MembershipReport) -> float:
    """Return when to query the server again. That is never if its membership cannot change while the process runs."""
    now = time.monotonic()
    if report.indirect:
        return now
    if report.authoritative:
        static = report.membership is not None and report.membership.version in _STATIC_VERSIONS
        return float("inf") if static else now
    return now + _RETRY_INTERVAL if report.responsive else now


def _with_file(report: MembershipReport, file_config: EnsembleConfig) -> MembershipReport:
    """Combine zoo.cfg with the AdminServer's voter list, if there is one."""
    if not report.authoritative or report.membership is None:
        return MembershipReport(file_config, authoritative=True, indirect=report.indirect)
    if report.voter_view.voters == VoterView(file_config.servers).voters:
        return MembershipReport(replace(file_config, version=_LIVE_VERSION), authoritative=True, indirect=True)
    if file_config.is_hierarchical:  # The groups belong to a membership that is no longer in use.
        reason = f"{report.reason}, and {file_config.source} lists different voters"
        return replace(report, authoritative=False, reason=reason)
    return replace(report, covers_groups=True)


def _with_hosts(view: EnsembleConfig, znode_config: EnsembleConfig) -> EnsembleConfig:
    """Take the host names from the znode, because the AdminServer may report resolved addresses."""
    znode_servers = {server.myid: server for server in znode_config.servers}
    servers: list[Server] = []
    for server in view.servers:
        named = znode_servers.get(server.myid, server)
        servers.append(replace(server, host=named.host, addresses=server.addresses or named.addresses))
    return replace(view, servers=tuple(servers), version=znode_config.version)


def _with_own_hosts(servers: Sequence[Server], ids: Mapping[str, int], pods: Sequence[Pod]) -> tuple[Server, ...]:
    """Replace a host of 0.0.0.0 with the name of the pod that runs that server."""
    names = {ids[pod.uid]: pod.name for pod in pods if pod.uid in ids}
    named: list[Server] = []
    for server in servers:
        if is_wildcard_host(server.host) and server.myid in names:
            named.append(replace(server, host=names[server.myid]))
        else:
            named.append(server)
    return tuple(named)


def _get_trusted_view(report: MembershipReport, merged: EnsembleConfig, groups_known: bool) -> VoterView:
    """Return the report's voter view.

    The AdminServer's view is discarded if any member uses groups and weights, or if no source would have shown them.
    """
    if report.voter_view.source == adminserver.SOURCE and (merged.is_hierarchical or not groups_known):
        return VoterView(error=report.reason or _NO_WEIGHTS_MESSAGE, pending=report.pending)
    return report.voter_view


def merge_reports(reports: Sequence[MembershipReport]) -> EnsembleConfig | None:
    """Return all servers that any member lists in the newest version, or None if no member lists any.

    Reports that are not authoritative are used only if there are no others.
    """
    authoritative = [report.membership for report in reports if report.authoritative and report.membership is not None]
    reported = [report.membership for report in reports if report.membership is not None and report.membership.servers]
    configs = [config for config in authoritative if config.servers] or reported
    if not configs:
        return None

    newest = max(config.version_number for config in configs)
    configs = [config for config in configs if config.version_number == newest or config.version == _LIVE_VERSION]
    configs.sort(key=lambda config: config.version == _LIVE_VERSION)  # The first supplies the version and the source.

    servers: dict[int, Server] = {}
    for config in configs:
        for server in config.servers:
            previous = servers.get(server.myid)
            servers[server.myid] = server if previous is None else _merge_server(previous, server)
    timing = find_slowest_timing(config.timing for config in authoritative if config.timing is not None)
    return replace(configs[0], servers=tuple(servers[myid] for myid in sorted(servers)), timing=timing)


def _merge_server(previous: Server, server: Server) -> Server:
    """Combine two members' entries for the same server."""
    # A server is a voter if any member lists it as one. A group or weight that any member reports is in use.
    is_promoted = server.role is ServerRole.PARTICIPANT and previous.role is not ServerRole.PARTICIPANT
    has_group_or_weight = server.group is not None or server.weight != 1
    if is_promoted or has_group_or_weight:
        return server
    if is_wildcard_host(previous.host):  # A server's own line may be 0.0.0.0, but its peers' lines have its name.
        return replace(previous, host=server.host, extra_hosts=server.extra_hosts, addresses=server.addresses)
    return previous
