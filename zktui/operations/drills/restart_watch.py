"""Monitors a member after its server is killed, through the outage, election, restart, readiness and rejoin."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, Protocol

from zktui.core.diagnosis.exits import judge_exit
from zktui.core.interfaces import Success
from zktui.core.kube.api_resources import PODS
from zktui.core.kube.container_status import decode_container_status, find_container_status
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured, get_int, get_nested, get_objects, get_text
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.standalone import find_standalone_members
from zktui.core.zookeeper.types import ServerMode
from zktui.operations.drills.model import DrillClients, ProcessOutcome
from zktui.safety.gates.member_health import describe_difference
from zktui.safety.gates.phrases import describe_sync_state
from zktui.safety.journal.event import JournalKind
from zktui.safety.model.errors import RunStartError
from zktui.safety.monitor.member_monitor import MemberMonitor
from zktui.safety.monitor.quorum_periods import Poll
from zktui.safety.monitor.quorum_tally import QuorumTally
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.structs import replace, takes_fields_of
from zktui.util.text import format_duration

POLL_INTERVAL = 0.2
"""The seconds between two polls of the members, which is the resolution of the measured times."""
REJOIN_TIMEOUT = 300.0
"""The seconds for which a member is monitored. It equals the kubelet's longest restart backoff."""


class EventEmitter(Protocol):
    def __call__(self, kind: JournalKind, text: str, **data: str | float | bool | None) -> None: ...


class RestartWatcher:
    """Polls all members and the killed member's pod a few times a second. All times are relative to `start`."""

    def __init__(
        self,
        clients: DrillClients,
        monitor: MemberMonitor,
        pod: Pod,
        emit: EventEmitter,
        renew_lease: Callable[[], Awaitable[None]],
    ) -> None:
        self._clients = clients
        self._monitor = monitor
        self._ensemble = monitor.ensemble
        self._pod = pod
        self._emit = emit
        self._renew_lease = renew_lease
        self._container_id = ""
        """The ID of the container before the kill."""
        self._restarts = 0
        self._leader = ""
        self._in_outage = False
        self._started_at = 0.0
        self._tally = QuorumTally()
        self._outcome = ProcessOutcome(pod.name, was_leader=False, journal=Path())

    async def read_baseline(self) -> None:
        """Read the container's state, to recognize its restart later. Raises `RunStartError` if the read fails."""
        document = await self._read_pod()
        if document is None:
            raise RunStartError(f"Cannot read pod {self._pod.name}.", "Nothing was changed.")
        status = self._get_container_status(document)
        self._container_id = get_text(status, "containerID")
        self._restarts = get_int(status, "restartCount") or 0

    def start(self) -> None:
        self._started_at = self._clients.clock.now()
        snapshot = self._monitor.snapshot
        self._tally.record_baseline(snapshot.evaluate_quorum(self._ensemble, snapshot.at), self._started_at)
        leader = snapshot.find_leader(self._ensemble)
        self._leader = leader.pod.name if leader is not None else ""

    async def wait_for_rejoin(self) -> ProcessOutcome:
        """Poll until the member rejoins, starts standalone or with different data, or `REJOIN_TIMEOUT` expires."""
        while self._get_elapsed() < REJOIN_TIMEOUT:
            restarted = self._outcome.restarted is not None
            snapshot, document = await asyncio.gather(self._monitor.poll(for_gates=False), self._read_pod())
            self._track_quorum(snapshot)
            if document is not None:
                self._track_container(document)
                self._track_pod(document)

            # Only a poll that began after the restart was seen is known to have reached the new server.
            if not restarted:
                self._monitor.forget(self._pod)
            elif self._outcome.ready is not None and self._monitor.has_rejoined(self._pod):
                self._update_outcome(rejoined=self._get_elapsed())
                state = describe_sync_state(is_compared=self._monitor.compares_data)
                self._emit(JournalKind.REJOINED, f"{self._pod.name} rejoined, {state}", seconds=self._outcome.rejoined)
                return self._outcome
            elif (comparison := self._monitor.difference) is not None:
                difference = describe_difference(self._ensemble, comparison)
                self._update_outcome(error=f"{self._pod.name} has not rejoined. {difference}")
                return self._outcome
            elif self._is_standalone(snapshot):
                message = f"{self._pod.name} restarted in standalone mode and did not join the ensemble"
                self._update_outcome(error=message)
                return self._outcome

            try:
                await self._renew_lease()
            except RunStartError as error:
                self._emit(JournalKind.NOTE, error.message)  # only monitoring remains, so continue
            await self._clients.clock.sleep(POLL_INTERVAL)

        self._update_outcome(error=self._monitor.add_causes(self._describe_timeout()))
        return self._outcome

    def _is_standalone(self, snapshot: ClusterSnapshot) -> bool:
        standalone = find_standalone_members(snapshot.list_members(self._ensemble))
        return any(member.pod.uid == self._pod.uid for member in standalone)

    def _describe_timeout(self) -> str:
        if self._outcome.stopped is None:
            missing_step = "exit"
        elif self._outcome.restarted is None:
            missing_step = "restart"
        else:
            missing_step = "rejoin"
        outage = ". The ensemble still has no quorum" if self._in_outage else ""
        return f"{self._pod.name} did not {missing_step} within {format_duration(REJOIN_TIMEOUT)}{outage}"

    def _get_elapsed(self) -> float:
        return self._clients.clock.now() - self._started_at

    @takes_fields_of(ProcessOutcome)
    def _update_outcome(self, **changes: Any) -> None:
        self._outcome = replace(self._outcome, **changes)

    async def _read_pod(self) -> Unstructured | None:
        reply = await self._clients.objects.read(PODS, self._pod.namespace, self._pod.name)
        return reply.value if isinstance(reply, Success) else None

    def _get_container_status(self, document: Unstructured) -> Unstructured:
        container = self._ensemble.get_owner_group(self._pod).container
        return find_container_status(document, container) or {}

    def _track_quorum(self, snapshot: ClusterSnapshot) -> None:
        """Record changes of the quorum and the leader, from the members' own replies."""
        now = self._clients.clock.now()
        report = snapshot.reports.get(self._pod.uid)
        if self._outcome.stopped is None and report is not None and not report.mode.is_serving:
            self._update_outcome(stopped=self._get_elapsed())
            self._emit(JournalKind.STOPPED, f"{self._pod.name} is down", seconds=self._outcome.stopped)

        quorum = snapshot.evaluate_quorum(self._ensemble, now)
        # An unknown state, as on a slow machine, does not count as an outage.
        self._in_outage = quorum.health is QuorumHealth.NO_QUORUM and not quorum.late
        self._tally.record(quorum, Poll(start=snapshot.at, end=now))
        loss = self._tally.sum_outages()
        self._update_outcome(outage_seconds=loss.seconds, unknown_seconds=loss.seconds_unknown)

        self._track_leader(snapshot, now)

    def _track_leader(self, snapshot: ClusterSnapshot, now: float) -> None:
        reports = snapshot.reports.values()
        leaders = [report for report in reports if report.mode is ServerMode.LEADER and report.is_serving(now)]
        if len(leaders) != 1:
            self._update_outcome(leader="")
            return

        (leader,) = leaders
        if leader.pod.name != self._leader:
            if self._outcome.elected is None:
                self._update_outcome(elected=self._get_elapsed())
            epoch = f" (epoch {leader.zxid.epoch})" if leader.zxid is not None else ""
            change = f"Leader changed: {self._leader} →" if self._leader else "Leader elected:"
            self._emit(JournalKind.ELECTED, f"{change} {leader.pod.name}{epoch}", seconds=self._get_elapsed())
            self._leader = leader.pod.name
        self._update_outcome(leader=leader.pod.name)

    def _track_container(self, document: Unstructured) -> None:
        """Record the restart of the container when it is first seen."""
        if self._outcome.restarted is not None or not self._has_restarted(document):
            return

        ended = decode_container_status(self._get_container_status(document)).last_exit
        exit_reason = judge_exit(ended).summarize() if ended is not None else ""
        self._update_outcome(restarted=self._get_elapsed())
        if self._outcome.stopped is None:  # it restarted between two polls
            self._update_outcome(stopped=self._outcome.restarted)

        message = f"{self._pod.name} restarted"
        if exit_reason:
            message += f"; last state: {exit_reason}"
        self._emit(JournalKind.RESTARTED, message, seconds=self._outcome.restarted)

    def _has_restarted(self, document: Unstructured) -> bool:
        status = self._get_container_status(document)
        is_running = get_nested(status, "state", "running") is not None
        restart_counted = (get_int(status, "restartCount") or 0) > self._restarts
        id_changed = bool(self._container_id) and get_text(status, "containerID") != self._container_id
        return is_running and (restart_counted or id_changed or self._is_replaced(document))

    def _is_replaced(self, document: Unstructured) -> bool:
        return get_text(document, "metadata", "uid") != self._pod.uid

    def _track_pod(self, document: Unstructured) -> None:
        """Record when the restarted member becomes Ready, and switch to its successor if its pod was replaced."""
        if self._outcome.restarted is None:
            return
        if self._is_replaced(document):
            pod = self._monitor.find_pod(self._pod.name)
            if pod is not None and pod.uid != self._pod.uid:
                self._emit(JournalKind.NOTE, f"Pod {pod.name} was deleted and replaced, not by this drill", uid=pod.uid)
                self._pod = pod
            return

        conditions = get_objects(document, "status", "conditions")
        ready = any(get_text(c, "type") == "Ready" and get_text(c, "status") == "True" for c in conditions)
        if ready and self._outcome.ready is None:
            self._update_outcome(ready=self._get_elapsed())
            self._emit(JournalKind.READY, f"{self._pod.name} is Ready", seconds=self._outcome.ready)
