"""Which voters each server counts, asked of every one of them: the others' word says nothing of it.

A server has its membership from the file that it was started with, from the leader that it followed, or from a live
reconfiguration, and a quorum is what it counts itself. `conf` tells that as it is in use. `/zookeeper/config` is
written again when a server begins to follow, but a server that led straight from its own start shows what its snapshot
held (ZooKeeper 3.5 to 3.9): so that znode is believed only where it is younger than the server's container. AdminServer
tells who votes, without groups and weights: it has told the count only where something else shows that none are in use.
And zoo.cfg tells what a server was given.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Mapping, Sequence
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from zktui.clients.zookeeper.admin import adminserver
from zktui.clients.zookeeper.admin.four_letter import NoAnswer, ask, is_nobody, line_of
from zktui.clients.zookeeper.admin.parsers import NOT_SERVING, Unreadable, format_excerpt, parse_conf, parse_config
from zktui.clients.zookeeper.admin.pod_address import Inconclusive, PodAddressFallback
from zktui.clients.zookeeper.admin.server_id import UNTOLD, Identity, of_session, parse_configuration
from zktui.clients.zookeeper.admin.zoo_cfg import WrittenMembership
from zktui.clients.zookeeper.connection.endpoints import Approach, Approaches, Start, start_of
from zktui.clients.zookeeper.membership.from_logs import read_id
from zktui.clients.zookeeper.protocol.session import Session
from zktui.clients.zookeeper.protocol.session_pool import KeptSessions
from zktui.clients.zookeeper.protocol.types import NotForUs, Refusal, SessionLost
from zktui.core.interfaces import Clock, Dialer, LogSource, NoResponse, Reply, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.server_address import is_wildcard_host
from zktui.core.zookeeper.timing import find_slowest_timing
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, EnsembleKey, MemberSlot, Server, ServerRole, VoterView
from zktui.util.concurrency import DaemonThreadPool

CONFIG_PATH = "/zookeeper/config"
PATIENCE = 5.0
"""Seconds for the first member that tells."""
REST = 1.5
"""Seconds more for the others: what one of them says later is known at the next reading."""
_EACH = 2.0
_UNTOLD = 15.0
"""Seconds until a server that serves and does not tell is asked again."""
SETTLED = 2.0
"""Seconds for which members may differ while they are reconfigured: they do for some 50 ms."""
KEPT = 60.0
"""Seconds for which what a pod has told is kept after it was asked for last: longer, and the pod is gone."""
_STATIC = ("", "0")
"""Versions of a membership that can't change while the process lives."""
_LIVE = "as of now"
"""Stands for the version of a membership that was told without one."""


class Told(Struct, frozen=True):
    """What one server has told."""

    membership: EnsembleConfig | None = None
    """Which servers there are, by its word; None when it said nothing."""
    counts: bool = False
    """That is what it counts by."""
    why: str = ""
    """Why it is not known."""
    pending: bool = False
    """It was asked for the first time, and may still answer."""
    serves: bool = False
    """It answers, and not this: the file that it was started with may tell."""
    who: Identity = UNTOLD
    """Which server it is."""
    beside: bool = False
    """By AdminServer or a file, since clients are not told: to be asked for again at each reading."""
    groups: bool = True
    """What told it would have told groups and weights."""
    until: float = float("inf")
    """When it is to be asked again."""

    @property
    def count(self) -> VoterView:
        if self.membership is None or not self.counts:
            return VoterView(error=self.why or "it does not report it", pending=self.pending)
        return VoterView(self.membership.servers, self.membership.source)


class Counting:
    """Asks each server once for each start of its container, as long as its membership can't change."""

    def __init__(
        self,
        dialer: Dialer,
        clock: Clock,
        threads: DaemonThreadPool,
        approaches: Approaches,
        written: WrittenMembership | None = None,
        logs: LogSource | None = None,
        fallback: PodAddressFallback | None = None,
    ) -> None:
        """With `written` zoo.cfg is read where nothing else tells; with `logs` they tell who serves nobody."""
        self._logs = logs
        self._fallback = fallback
        self._closed = False
        self._logs_due: dict[Start, float] = {}
        self._approaches = approaches
        self._dialer = dialer
        self._clock = clock
        self._threads = threads
        self._written = written
        self._told: dict[Start, Told] = {}
        self._asking: dict[Start, asyncio.Task[Told]] = {}
        self._sessions = KeptSessions[str]()
        """By pod UID: of members whose membership can change, and that answer no `conf`."""
        self._wanted: dict[str, float] = {}
        """Pod UID to when it was asked for last."""
        self._seats: dict[MemberSlot, int] = {}
        """Which server the last pod of each seat was."""
        self._files: dict[Start, tuple[EnsembleConfig | str, float]] = {}
        """What their zoo.cfg says, or why that is not known, and when it may be read again."""
        self._differ: dict[EnsembleKey, float] = {}
        """Since when members of an ensemble differ."""

    def close(self) -> None:
        """Cancel the questions that are in flight, and start no more."""
        self._closed = True
        for task in self._asking.values():
            task.cancel()

    def take_sessions(self) -> list[Session]:
        """Those that are open, to be closed by the caller. A question under way closes its own from now on."""
        return self._sessions.end()

    async def read(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        """What the pods' servers count. Unanswered when none of them tells of any membership."""
        asked = self._clock.now()
        starts = {pod.uid: start_of(ensemble, pod) for pod in pods}
        self._forget(pods, asked)
        now = time.monotonic()
        for pod in pods:
            start = starts[pod.uid]
            known = self._told.get(start)
            if not self._closed and start not in self._asking and (known is None or known.until <= now):
                task = asyncio.ensure_future(self._learn(ensemble, pod, start))
                self._asking[start] = task
                task.add_done_callback(partial(self._keep, start))
        await self._wait([self._asking[start] for start in starts.values() if start in self._asking], starts)
        told = {pod.uid: self._told.get(starts[pod.uid], Told(why="no answer yet", pending=True)) for pod in pods}
        merged = merge([told[pod.uid] for pod in pods])
        if merged is None:
            why, pending = _reasons(pods, told), any(each.pending for each in told.values())
            return NoResponse(why or "no member reports its membership", asked, pending=pending)
        weighed = any(each.groups and each.membership is not None for each in told.values())
        counts = {uid: _weighed(each, merged, weighed) for uid, each in told.items()}
        ids = {uid: myid for uid, each in told.items() if (myid := each.who.among(merged.servers)) is not None}
        # Pods of a ReplicaSet have names that do not come again.
        lasting = (pod for pod in pods if pod.uid in ids and (pod.owner is None or pod.owner.kind != "ReplicaSet"))
        self._seats.update((MemberSlot.from_pod(pod), ids[pod.uid]) for pod in lasting)
        config = replace(
            merged,
            servers=_with_own_lines(merged.servers, ids, pods),
            at=asked,
            voter_views=counts,
            settling=self._settling(ensemble.key, merged, counts),
            server_ids=ids,
            slot_ids={seat: myid for seat, myid in self._seats.items() if seat.namespace == ensemble.namespace},
        )
        return Success(config, asked)

    def _forget(self, pods: Sequence[Pod], now: float) -> None:
        """What pods that are gone have told, and the sessions to them."""
        self._wanted.update((pod.uid, now) for pod in pods)
        gone = {uid for uid, at in self._wanted.items() if now - at > KEPT}
        if not gone:
            return
        self._wanted = {uid: at for uid, at in self._wanted.items() if uid not in gone}
        self._told = {start: told for start, told in self._told.items() if start[0] not in gone}
        self._files = {start: file for start, file in self._files.items() if start[0] not in gone}
        self._logs_due = {start: due for start, due in self._logs_due.items() if start[0] not in gone}
        self._approaches.forget(frozenset(gone))
        for uid in gone:
            if (session := self._sessions.take(uid)) is not None:
                session.close()

    async def _wait(self, tasks: list[asyncio.Task[Told]], starts: Mapping[str, Start]) -> None:
        """For all; but not long for the last ones once somebody has told."""
        deadline = time.monotonic() + PATIENCE
        grace = time.monotonic() + _EACH
        while tasks:
            told = any(found.counts for start in starts.values() if (found := self._told.get(start)) is not None)
            end = min(deadline, grace) if told else deadline
            if (left := end - time.monotonic()) <= 0:
                return
            done, pending = await asyncio.wait(tasks, timeout=left, return_when=asyncio.FIRST_COMPLETED)
            tasks = list(pending)
            if done:
                grace = time.monotonic() + REST
                await asyncio.sleep(0)  # some may have ended in this very pass of the loop, and are not kept yet

    def _keep(self, start: Start, task: asyncio.Task[Told]) -> None:
        self._asking.pop(start, None)
        if task.cancelled():
            return
        if (error := task.exception()) is not None:
            told = Told(why=format_excerpt(str(error)) or type(error).__name__, until=time.monotonic() + _EACH)
        else:
            told = task.result()
        before = self._told.get(start, Told())
        # An earlier start of the same pod has nothing to say any more.
        self._told = {kept: each for kept, each in self._told.items() if kept[0] != start[0]}
        self._told[start] = replace(told, who=told.who.over(before.who))

    def _settling(self, key: EnsembleKey, merged: EnsembleConfig, counts: Mapping[str, VoterView]) -> bool:
        known = {count.voters for count in counts.values() if count.servers}
        if len(known) < 2 or merged.version in _STATIC:
            self._differ.pop(key, None)
            return False
        since = self._differ.setdefault(key, time.monotonic())
        return time.monotonic() - since < SETTLED

    async def _learn(self, ensemble: Ensemble, pod: Pod, start: Start) -> Told:
        approach = self._approaches.to(ensemble, pod)
        found = await self._ask_by_any_route(ensemble, pod, start, approach)
        if found.beside and found.who == UNTOLD and self._logs is not None:
            known = self._told.get(start, Told()).who
            found = replace(
                found, who=known if known != UNTOLD else await self._logged(self._logs, ensemble, pod, start)
            )
        if (found.counts and found.groups) or not found.serves or self._written is None:
            return replace(found, until=_due(found))
        written = await self._file(self._written, ensemble, pod, start, found.who)
        if isinstance(written, str):
            return replace(found, why=f"{found.why}; {written}", until=_due(found))
        who = Identity(written.server_ids.get(pod.uid)).over(found.who)
        told = replace(_with_file(found, written), who=who)
        return replace(told, until=_due(told))

    async def _ask_by_any_route(self, ensemble: Ensemble, pod: Pod, start: Start, approach: Approach) -> Told:
        """Ask by port-forward. A server that is bound to its pod's address is asked by exec, else by AdminServer."""
        if self._fallback is None or not approach.bound or approach.secured:
            result = await self._threads.run(partial(self._ask, ensemble, pod, start, approach))
            refused = not result.serves and is_nobody(result.why)
            if self._fallback is None or not refused or not await self._fallback.is_bound(ensemble, pod):
                return result
        with contextlib.suppress(NoAnswer, Inconclusive, Unreadable):
            reply = await self._fallback.ask(ensemble, pod, "conf", _EACH)
            if (result := _read_conf(reply.value)) is not None:
                return result
        return await self._threads.run(partial(self._by_admin, pod, start, approach, approach.bound_note))

    async def _logged(self, logs: LogSource, ensemble: Ensemble, pod: Pod, start: Start) -> Identity:
        """Seldom looked for: the log of one that serves nobody says little new."""
        now = time.monotonic()
        if now < self._logs_due.get(start, now):
            return UNTOLD
        self._logs_due[start] = now + _UNTOLD
        return await read_id(logs, pod.key, ensemble.container)

    async def _file(
        self, written: WrittenMembership, ensemble: Ensemble, pod: Pod, start: Start, who: Identity
    ) -> EnsembleConfig | str:
        """Read once, and seldom where that fails."""
        known = self._files.get(start)
        if known is None or known[1] <= time.monotonic():
            text = await written.read(ensemble, pod, start[2], who)
            known = text, time.monotonic() + _UNTOLD if isinstance(text, str) else float("inf")
            self._files[start] = known
        return known[0]

    def _ask(self, ensemble: Ensemble, pod: Pod, start: Start, approach: Approach) -> Told:
        """By `conf`, else by a session and AdminServer. Blocks."""
        if approach.first.locked() and approach.first.acquire(timeout=_EACH):
            approach.first.release()  # `srvr` has told by now whether `conf` would be understood
        if approach.stranger:
            return Told(why=approach.stranger)
        if approach.secured:
            return self._by_admin(pod, start, approach, approach.only_tls)
        if approach.aloof:
            return self._by_admin(pod, start, approach, "it serves no clients while it leads")
        try:
            text = ask(self._dialer, pod.key, approach.port, "conf", _EACH)
            if text.startswith(NOT_SERVING):
                return self._by_admin(pod, start, approach, "it does not serve")
            result = _read_conf(text)
        except (NoAnswer, OSError, Unreadable) as error:
            return Told(why=line_of(error))
        return result or self._without_conf(ensemble, pod, start, approach)

    def _without_conf(self, ensemble: Ensemble, pod: Pod, start: Start, approach: Approach) -> Told:
        deadline = time.monotonic() + _EACH
        try:
            session = self._session(ensemble, pod)
        except SessionLost as error:
            return self._by_admin(pod, start, approach, f"{line_of(error)}, and {_CLOSED}")
        who = of_session(session.id[0]) if session.id is not None else UNTOLD
        try:
            shown, written = self._znode(session, pod, deadline)
        except Refusal as refusal:
            why = f"it has no {CONFIG_PATH}, as {_OLD}" if refusal.gone else line_of(refusal)
            told = self._by_admin(pod, start, approach, f"{why}, and {_CLOSED}")
            return replace(told, who=told.who.over(who), beside=told.counts)
        except NotForUs as error:
            told = self._by_admin(pod, start, approach, f"{error}, and {_CLOSED}")
            return replace(told, who=told.who.over(who))
        except (SessionLost, Unreadable) as error:
            return Told(why=line_of(error), who=who)
        return replace(self._shown(shown, written, pod, start, approach), who=who)

    def _shown(self, shown: EnsembleConfig, written: float, pod: Pod, start: Start, approach: Approach) -> Told:
        """What the server's tree says of the membership, where that is what it counts by; else AdminServer."""
        if shown.servers and start[2] is not None and written >= start[2]:
            return Told(shown, counts=True)
        if shown.is_hierarchical:
            why = f"its {CONFIG_PATH} is older than its server, conf is closed, and {_WEIGHTLESS}"
            return Told(shown, why=why, serves=True)
        view = self._voting_view(pod, approach)
        if isinstance(view, EnsembleConfig):
            return Told(_with_hosts(view, shown), counts=True)
        why = f"its {CONFIG_PATH} is older than its server, conf is closed, and {adminserver.SOURCE} says: {view}"
        return Told(shown if shown.servers else None, why=why, serves=True)

    def _by_admin(self, pod: Pod, start: Start, approach: Approach, why: str) -> Told:
        """Where clients are not told, for the reason `why`."""
        who = self._told.get(start, Told()).who
        if who.myid is None:
            with contextlib.suppress(adminserver.Mute):
                who = parse_configuration(self._admin(pod, approach, "configuration"))
        view = self._voting_view(pod, approach)
        if isinstance(view, str):
            return Told(why=f"{why}; {adminserver.SOURCE}: {view}", serves=True, who=who, beside=True)
        told = replace(view, version=_LIVE)
        return Told(told, counts=True, why=f"{why}; {_WEIGHTLESS}", serves=True, who=who, beside=True, groups=False)

    def _session(self, ensemble: Ensemble, pod: Pod) -> Session:
        """One that was opened through this very server."""
        session = self._sessions.take(pod.uid)
        if session is None:
            session = Session(self._dialer, pod.key, ensemble.client_port)
            session.open(_EACH)
        return session

    def _znode(self, session: Session, pod: Pod, deadline: float) -> tuple[EnsembleConfig, float]:
        """The membership as this server's tree has it, and when that was written there, in wall seconds."""
        keep = False
        try:
            data, stat = session.call(
                lambda client: client.get_async(CONFIG_PATH), max(0.1, deadline - time.monotonic())
            )
            shown = parse_config((data or b"").decode("utf-8", "replace"))
            keep = shown.version not in _STATIC  # it can change: to be read again without a new session
        finally:
            if keep:
                self._sessions.keep(pod.uid, session)
            else:
                session.close()
        return replace(shown, source=CONFIG_PATH), stat.mtime / 1000

    def _voting_view(self, pod: Pod, approach: Approach) -> EnsembleConfig | str:
        """What AdminServer says that its server counts; or why it does not. It is there since ZooKeeper 3.6."""
        try:
            return adminserver.parse_voting_view(self._admin(pod, approach, "voting_view"))
        except adminserver.Mute as mute:
            return str(mute)

    def _admin(self, pod: Pod, approach: Approach, command: str) -> bytes:
        return adminserver.ask(self._dialer, self._clock, pod.key, approach, command, _EACH)[0]


_OLD = "ZooKeeper 3.4.x"
_WEIGHTLESS = f"{adminserver.SOURCE} reports no groups and weights"
_CLOSED = "conf is closed (4lw.commands.whitelist opens it)"


def _read_conf(text: str) -> Told | None:
    """Interpret a reply to `conf`. Return None if the server did not run the command. Raises Unreadable."""
    conf = parse_conf(text)
    if conf is None:
        return None
    identity = Identity(conf.server_id)
    if conf.config is not None:
        return Told(replace(conf.config, source="conf"), counts=True, who=identity)
    if "electionPort=" not in text:
        return Told(why="a standalone server has no membership")
    return Told(why=f"{_OLD} does not report its voters", serves=True, who=identity)


def _reasons(pods: Sequence[Pod], told: Mapping[str, Told]) -> str:
    """Each once, with the names of those who gave it."""
    names: dict[str, list[str]] = {}
    for pod in pods:
        if why := told[pod.uid].why:
            names.setdefault(why, []).append(pod.name)
    return "; ".join(f"{', '.join(who)}: {why}" for why, who in names.items())


def _due(told: Told) -> float:
    """When to ask again: never, where it can't change while that process lives."""
    now = time.monotonic()
    if told.beside:
        return now
    if told.counts:
        static = told.membership is not None and told.membership.version in _STATIC
        return float("inf") if static else now
    return now + _UNTOLD if told.serves else now


def _with_file(found: Told, written: EnsembleConfig) -> Told:
    """What zoo.cfg adds to what AdminServer has told, if it has."""
    if not found.counts or found.membership is None:
        return Told(written, counts=True, beside=found.beside)
    if found.count.voters == VoterView(written.servers).voters:
        return Told(replace(written, version=_LIVE), counts=True, beside=True)
    if written.is_hierarchical:  # the groups of a membership that is in use no more
        return replace(found, counts=False, why=f"{found.why}, and {written.source} has other voters")
    return replace(found, groups=True)


def _with_hosts(view: EnsembleConfig, shown: EnsembleConfig) -> EnsembleConfig:
    """AdminServer may name a server by the address that it resolved to; the znode has it as it was written."""
    hosts = {server.myid: server for server in shown.servers}
    servers = (replace(s, host=hosts[s.myid].host) if s.myid in hosts else s for s in view.servers)
    return replace(view, servers=tuple(servers), version=shown.version)


def _with_own_lines(servers: Sequence[Server], ids: Mapping[str, int], pods: Sequence[Pod]) -> tuple[Server, ...]:
    """A line that names 0.0.0.0 gets the name of the pod in which that server runs."""
    names = {ids[pod.uid]: pod.name for pod in pods if pod.uid in ids}
    return tuple(replace(s, host=names.get(s.myid, s.host)) if is_wildcard_host(s.host) else s for s in servers)


def _weighed(told: Told, merged: EnsembleConfig, weighed: bool) -> VoterView:
    """Without what AdminServer tells, where any member counts by groups and weights, or nobody would have told them."""
    if told.count.source == adminserver.SOURCE and (merged.is_hierarchical or not weighed):
        return VoterView(error=told.why or _WEIGHTLESS, pending=told.pending)
    return told.count


def merge(told: Sequence[Told]) -> EnsembleConfig | None:
    """All servers that any member counts, by the newest version alone; None when none tells of one.

    What a server shows without counting by it serves only where nobody tells better.
    """
    counted = [each.membership for each in told if each.counts and each.membership is not None]
    shown = [each.membership for each in told if each.membership is not None and each.membership.servers]
    known = [config for config in counted if config.servers] or shown
    if not known:
        return None
    newest = max(config.version_number for config in known)
    known = [config for config in known if config.version_number == newest or config.version == _LIVE]
    known.sort(key=lambda config: config.version == _LIVE)
    servers: dict[int, Server] = {}
    for server in (server for config in known for server in config.servers):
        before = servers.get(server.myid)
        # One that anybody counts as a voter is one; and a group or a weight that anybody knows is in use.
        votes = server.role is ServerRole.PARTICIPANT and before is not None and before.role is not server.role
        if before is None or votes or (server.group, server.weight) != (None, 1):
            servers[server.myid] = server
        elif is_wildcard_host(before.host):  # a server's own line may name 0.0.0.0; the others' lines name it
            servers[server.myid] = replace(before, host=server.host, extra_hosts=server.extra_hosts)
    timing = find_slowest_timing(config.timing for config in counted if config.timing is not None)
    return replace(known[0], servers=tuple(servers[myid] for myid in sorted(servers)), timing=timing)
