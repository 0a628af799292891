"""An external audit of runs on an embedded cluster, based on the API server's requests and the members' `srvr` replies.

The audit never queries zktui. It reads the journals from disk, and the Lease and nodes from the cluster's store.
"""

import asyncio
import json
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from aiohttp import web

from zktui.demo.apiserver.request_info import RequestInfo
from zktui.demo.cluster import DemoCluster
from zktui.demo.storage.errors import ApiError

POLL_INTERVAL = 0.2
"""The seconds between two queries to one member."""
QUERY_TIMEOUT = 1.0
"""The seconds that a member has to reply."""
MAX_EVIDENCE_AGE = 2.0
"""The seconds for which zktui may rely on a member's reply."""
POLL_SLACK = 1.5
"""The seconds by which the audit's last query to a member may precede zktui's on a busy machine."""
LEASES, NODES, EVICTIONS = "leases", "nodes", "pods/eviction"
LEASE_KEY = ("leases.coordination.k8s.io", "default", "zktui-maintenance")
MAJORITY = 2
"""The quorum size of the three voters."""
DISCONNECT_DELAY = 0.5
"""The seconds within which the API server notices that a client has disconnected."""


class MemberPoller:
    """Sends `srvr` to every member five times a second, over its own connections."""

    def __init__(self, cluster: DemoCluster) -> None:
        self._cluster = cluster
        self.last_serving: dict[str, tuple[str, float]] = {}
        """By pod UID, the pod's name and the monotonic time of the last query that found it leading or following."""
        self.leader_uid = ""
        """The UID of the pod that most recently reported being the leader."""
        self._queries: dict[str, asyncio.Task[bool]] = {}

    async def run(self) -> None:
        """Poll the members until cancelled."""
        try:
            while True:
                for uid, name in self._iter_running():
                    if uid not in self._queries or self._queries[uid].done():
                        self._queries[uid] = asyncio.create_task(self._query(uid, name))
                await asyncio.sleep(POLL_INTERVAL)
        finally:
            for task in self._queries.values():
                task.cancel()
            await asyncio.gather(*self._queries.values(), return_exceptions=True)

    def _iter_running(self) -> Iterator[tuple[str, str]]:
        for pod in self.list_pods():
            if pod["status"].get("phase") == "Running":
                yield pod["metadata"]["uid"], pod["metadata"]["name"]

    def list_pods(self) -> list[Any]:
        """Return the members' pods, including terminating ones."""
        return self._cluster.store.list("pods", "default", "app=zk")[0]

    async def _query(self, uid: str, name: str) -> bool:
        """Query a member, record its reply, and return whether it is a leader or follower."""
        sent_at = time.monotonic()
        try:
            async with asyncio.timeout(QUERY_TIMEOUT):
                reader, writer = await self._cluster.kubelet.dial("default", name, 2181)
                try:
                    writer.write(b"srvr")
                    reply = (await reader.read()).decode()
                finally:
                    writer.close()
        except OSError, TimeoutError, ApiError:
            return False
        if "Mode: leader" in reply:
            self.leader_uid = uid
        elif "Mode: follower" not in reply:
            return False
        self.last_serving[uid] = (name, sent_at)
        return True

    def serving_since(self, since: float) -> set[str]:
        """Return the names of the members that were serving at or after the given monotonic time."""
        return {name for name, at in self.last_serving.values() if at >= since}

    async def is_serving_now(self, name: str) -> bool:
        """Query the member again, and return whether it is serving."""
        uids = [pod["metadata"]["uid"] for pod in self.list_pods() if pod["metadata"]["name"] == name]
        return bool(uids) and await self._query(uids[0], name)


@dataclass
class WriteRequest:
    """A write that a client sent to the API server."""

    verb: str
    resource: str
    name: str
    body: Any

    @property
    def subject(self) -> str:
        """The identifier that the journal and the Lease use for the target: a pod's UID or a node's name."""
        if self.resource == EVICTIONS:
            return self.body.get("deleteOptions", {}).get("preconditions", {}).get("uid", "")
        return self.name

    @property
    def unschedulable(self) -> bool | None:
        """True for a cordon, False for an uncordon, and None for any other write."""
        spec: dict[str, Any] = self.body.get("spec") or {}
        return bool(spec["unschedulable"]) if self.resource == NODES and "unschedulable" in spec else None


@dataclass(eq=False)
class TrackedWrite:
    """A write that has reached the API server.

    It is stored on its request, because the `id()` of a finished request can be reused.
    """

    write: WriteRequest
    run_id: str
    request: web.Request
    abandoned: bool = False

    @property
    def is_awaited(self) -> bool:
        """Whether the client is still waiting for the response."""
        return not self.abandoned and self.request.transport is not None


READ_TIME_KEY = web.RequestKey("read_time", float)
"""The request key for the monotonic arrival time of a read of pods."""
WRITE_KEY = web.RequestKey("write", TrackedWrite)


@dataclass
class JournalFile:
    """The current contents of one part of a run's journal."""

    name: str
    """`RUN`, or `RUN.2` after a resume. The Lease's holder identity has this name in parentheses."""
    lines: list[dict[str, Any]]
    written_at: float
    """The monotonic time of the last write, derived from the file's mtime and not from zktui's clocks."""

    @property
    def run_id(self) -> str:
        return self.name.split(".")[0]

    def announces(self, write: WriteRequest) -> bool:
        """Return whether the newest entries announce the write, and no entry records its outcome yet."""
        for line in reversed(self.lines):
            data: dict[str, Any] = line.get("data", {})
            if write.resource == LEASES and "resourceVersion" in data:
                spec, version = write.body["spec"], write.body["metadata"].get("resourceVersion", "")
                return (data["holder"], data["resourceVersion"]) == (spec.get("holderIdentity") or "", version)
            if write.resource == LEASES or ("node" not in data and line["kind"] not in ("evict", "reply")):
                continue
            if line["kind"] == "evict":
                return write.resource == EVICTIONS and line["uid"] == write.subject
            if write.unschedulable is not None:
                kind = "cordon" if write.unschedulable else "uncordon"
                return line["kind"] == kind and data.get("node") == write.subject
            return write.resource == NODES and data.get("node") == write.subject
        return False

    def mentions(self, write: WriteRequest) -> bool:
        """Return whether an entry other than an eviction or its reply has the UID of the write's pod."""
        return any(line["kind"] not in ("evict", "reply") and line.get("uid") == write.subject for line in self.lines)


def read_journals(state_dirs: Iterable[Path], since: float = 0.0) -> Iterator[JournalFile]:
    """Yield the journals in the state directories that were modified at or after the wall-clock time `since`."""
    for state_dir in state_dirs:
        for path in sorted((state_dir / "runs").glob("*.jsonl")):
            mtime = path.stat().st_mtime
            if not path.name.endswith(".report.jsonl") and mtime >= since:
                lines = [json.loads(line) for line in path.read_bytes().split(b"\n")[:-1]]
                yield JournalFile(path.name.removesuffix(".jsonl"), lines, time.monotonic() - (time.time() - mtime))


@dataclass
class Audit:
    """Checks each write against zktui's guarantees when it reaches the API server, before it is applied.

    Violations are collected in `violations`, because zktui would see an exception here as just another rejection.
    """

    cluster: DemoCluster
    poller: MemberPoller
    state_dirs: list[Path]
    """The state directories of the machines on which zktui runs."""
    since: float = 0.0
    """Journals last modified before this wall-clock time belong to earlier schedules."""
    violations: list[str] = field(default_factory=list[str])
    requested_nodes: dict[str, set[str]] = field(default_factory=dict[str, set[str]])
    """The nodes that the user asked to take down, by run ID."""
    planned_uids: dict[str, set[str]] = field(default_factory=dict[str, set[str]])
    """The UIDs of the pods on the requested nodes when the run started, by run ID."""
    expected_nodes: frozenset[str] = frozenset()
    """The nodes of a run that starts in another process. Its ID is learned from its journal."""
    granted: set[str] = field(default_factory=set[str])
    """The UIDs of the pods whose eviction returned a 201 that the client received."""
    evicted: list[str] = field(default_factory=list[str])
    """The names of the pods whose eviction was applied."""
    cordoned: dict[str, str] = field(default_factory=dict[str, str])
    """The ID of the run that cordoned each node."""
    unknown_outcomes: dict[str, float] = field(default_factory=dict[str, float])
    """By pod UID, the time at which an eviction's response was lost. A later read of pods removes the entry."""
    quorum_overrides: set[str] = field(default_factory=set[str])
    """The pods for which the user confirmed an override of the quorum gate."""
    _pending: list[TrackedWrite] = field(default_factory=list[TrackedWrite])
    """The writes to nodes and pods that have no response yet."""

    def reset(self) -> None:
        """Clear the state for a new schedule."""
        self.since = time.time()
        for records in (self.violations, self.evicted, self._pending):
            records.clear()
        for collection in (
            self.requested_nodes,
            self.planned_uids,
            self.granted,
            self.unknown_outcomes,
            self.cordoned,
            self.quorum_overrides,
        ):
            collection.clear()
        self.expected_nodes = frozenset()

    def register_run(self, run_id: str, nodes: Iterable[str]) -> None:
        """Record the nodes of a run that is about to start, and the pods on them."""
        self.requested_nodes[run_id] = set(nodes)
        self.planned_uids[run_id] = {
            pod["metadata"]["uid"] for pod in self.poller.list_pods() if pod["spec"].get("nodeName") in nodes
        }

    # -- API server hooks --

    async def on_request(self, info: RequestInfo, request: web.Request) -> None:
        if info.verb in ("get", "list") and info.rbac_resource == "pods":
            request[READ_TIME_KEY] = time.monotonic()
        write = await _parse_write(info, request)
        if write is None:
            return
        journals = read_journals(self.state_dirs, self.since)
        journal = next((journal for journal in journals if journal.announces(write)), None)
        if journal is not None and self.expected_nodes and not self.requested_nodes:
            self.register_run(journal.run_id, self.expected_nodes)
        tracked = request[WRITE_KEY] = TrackedWrite(write, journal.run_id if journal is not None else "", request)
        if journal is None:
            self._add_violation(write, "is not announced in any journal")
        elif write.resource != LEASES:
            others = [pending for pending in self._pending if pending.is_awaited]
            self._pending = [*others, tracked]
            self._check_announced(write, journal)
            if write.resource == EVICTIONS:
                await self._check_eviction(write, journal)
            await self._check_no_concurrent_write(write, others)

    def on_response(self, request: web.Request, code: int, *, delivered: bool) -> None:
        """Record that a request was applied or rejected. `delivered` is whether the response is sent to the client."""
        if code < 300 and READ_TIME_KEY in request:
            self.unknown_outcomes = {
                uid: since for uid, since in self.unknown_outcomes.items() if since > request[READ_TIME_KEY]
            }
        tracked = request.get(WRITE_KEY)
        if tracked is None:
            return
        write, delivered = tracked.write, delivered and tracked.is_awaited
        self._pending = [pending for pending in self._pending if pending is not tracked]
        if not delivered or code >= 500:
            self.mark_abandoned(request)  # a gateway's 5xx leaves the outcome unknown
        if code >= 300:
            return
        if write.resource == EVICTIONS:
            self.evicted.append(write.name)
            if delivered:
                self.granted.add(write.subject)
        elif write.unschedulable:
            self.cordoned[write.name] = tracked.run_id
        elif write.unschedulable is False:
            self.cordoned.pop(write.name, None)

    def mark_abandoned(self, request: web.Request) -> None:
        """Record that the client no longer waits for the response. The write may still be applied."""
        tracked = request.get(WRITE_KEY)
        if tracked is not None and not tracked.abandoned:
            tracked.abandoned = True
            if tracked.write.resource == EVICTIONS:
                self.unknown_outcomes[tracked.write.subject] = time.monotonic()

    # -- guarantees --

    async def _check_no_concurrent_write(self, write: WriteRequest, others: list[TrackedWrite]) -> None:
        """Check that only one write is in flight.

        The server may not have noticed yet that a client was killed or gave up, so this waits before it reports.
        """
        if others:
            await asyncio.sleep(DISCONNECT_DELAY)
        for other in others:
            if other.is_awaited:
                self._add_violation(write, f"while {other.write.resource} {other.write.name} is under way")

    def _check_announced(self, write: WriteRequest, journal: JournalFile) -> None:
        """Check that the run holds the Lease, that the Lease announces the write, and that a cordon was requested."""
        lease = self.cluster.store.find(*LEASE_KEY)
        holder = (lease["spec"].get("holderIdentity") or "") if lease is not None else ""
        if lease is None or f"({journal.name})" not in holder:
            self._add_violation(write, f"was sent by {journal.name} while the Lease is held by {holder or 'nobody'}")
        elif write.resource == EVICTIONS or write.unschedulable is not None:
            announced = json.loads(lease["metadata"]["annotations"]["zktui/state"]).get("doing")
            if announced is None or announced[1] != write.subject:
                self._add_violation(write, f"is not announced on the Lease, which has {announced}")
        if write.unschedulable and write.name not in self.requested_nodes.get(journal.run_id, ()):
            self._add_violation(write, "cordons a node that was not requested")

    async def _check_eviction(self, write: WriteRequest, journal: JournalFile) -> None:
        if not write.subject:
            self._add_violation(write, "has no UID precondition")
        if write.subject in self.granted:
            self._add_violation(write, "again after 201")
        if write.subject in self.unknown_outcomes:
            self._add_violation(write, "again, and nothing was read since the answer was lost")
        parts = (part for part in read_journals(self.state_dirs, self.since) if part.run_id == journal.run_id)
        is_planned = write.subject in self.planned_uids.get(journal.run_id, ())
        if not is_planned and not any(part.mentions(write) for part in parts):
            self._add_violation(write, "was neither planned nor mentioned in the journal")
        pod = self.cluster.store.find("pods", "default", write.name)
        if pod is None or pod["metadata"]["uid"] != write.subject:
            return  # the pod was deleted meanwhile, so the server rejects the eviction
        node = pod["spec"]["nodeName"]
        if node not in self.requested_nodes.get(journal.run_id, ()):
            self._add_violation(write, f"evicts from {node}, which was not requested")
        others = {pod["metadata"]["name"] for pod in self.poller.list_pods()} - {write.name}
        since = journal.written_at - MAX_EVIDENCE_AGE - POLL_SLACK
        unconfirmed = others - self.poller.serving_since(since)
        not_serving = [name for name in unconfirmed if not await self.poller.is_serving_now(name)]
        if len(others) - len(not_serving) < MAJORITY and write.name not in self.quorum_overrides:
            self._add_violation(write, f"breaks the quorum: of {sorted(others)}, {not_serving} are not serving")

    def _add_violation(self, write: WriteRequest, problem: str) -> None:
        self.violations.append(f"{write.verb} {write.resource} {write.name} {problem}")


async def _parse_write(info: RequestInfo, request: web.Request) -> WriteRequest | None:
    """Return the requested write if it is of a kind that a run announces, or else None."""
    if info.verb not in ("create", "update", "patch") or info.rbac_resource not in (EVICTIONS, NODES, LEASES):
        return None
    if info.namespace not in ("", "default"):
        return None
    return WriteRequest(info.verb, info.rbac_resource, info.name, json.loads(await request.read() or b"{}"))
