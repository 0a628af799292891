"""Following one member whose server was ended: silence, election, restart, Ready, and serving again."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Protocol

from msgspec.structs import replace

from zktui.core.diagnosis.late_replies import list_late_members
from zktui.core.interfaces import Success
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Document, get_int, get_mapping, get_nested, get_objects, get_text
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.standalone import find_standalone_members
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.engine.monitor import MemberMonitor
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.operations.checks.inventory.collect import PODS
from zktui.operations.checks.rules.exit_status import exit_words
from zktui.operations.drills.model import DrillPorts, ProcessOutcome

STEP = 0.2
"""Seconds from one look at the members to the next: what the times are worth."""
LONGEST = 300.0
"""Seconds for which a member is followed: as long as the kubelet's longest pause before a restart."""


class Say(Protocol):
    def __call__(self, kind: str, text: str, **data: str | float | bool | None) -> None: ...


class Following:
    """Looks at all members a few times a second, and at the member's pod. `start` sets the zero of all times."""

    def __init__(
        self, ports: DrillPorts, monitor: MemberMonitor, pod: Pod, say: Say, keep: Callable[[], Awaitable[None]]
    ) -> None:
        """`keep` renews what has to be kept meanwhile."""
        self._ports = ports
        self._monitor = monitor
        self._ensemble = monitor.ensemble
        self._pod = pod
        self._say = say
        self._keep = keep
        self._was = ""
        """ID of the container that runs before."""
        self._restarts = 0
        self._led_by = ""
        self._in_outage = False
        self._zero = self._looked = 0.0
        self._found = ProcessOutcome(pod.name, False, Path())

    async def before(self) -> None:
        """Read the container's state, to recognise its restart later. Raises CannotBegin when it can't be read."""
        document = await self._document()
        if document is None:
            raise RunStartError(f"The pod {self._pod.name} can't be read.", "Nothing was changed.")
        status = self._status(document)
        self._was, self._restarts = get_text(status, "containerID"), get_int(status, "restartCount") or 0

    def start(self) -> None:
        self._zero = self._looked = self._ports.clock.now()
        leader = self._monitor.snapshot.find_leader(self._ensemble)
        self._led_by = leader.pod.name if leader is not None else ""

    async def until_back(self) -> ProcessOutcome:
        """Follow the member until it passes the rejoin check, starts in standalone mode, or LONGEST is over."""
        while self._since() < LONGEST:
            restarted = self._found.restarted is not None
            facts, document = await asyncio.gather(self._monitor.poll(for_gates=False), self._document())
            self._judge(facts)
            if document is not None:
                self._follow_container(document)
                self._follow_pod(document)
            # Only a poll that began after the restart was seen is known to have reached the new server.
            if not restarted:
                self._monitor.forget(self._pod)
            elif self._found.ready is not None and self._monitor.has_rejoined(self._pod):
                self._note(rejoined=self._since())
                self._say("rejoined", f"{self._pod.name} serves and has caught up", seconds=self._found.rejoined)
                return self._found
            elif any(m.pod.uid == self._pod.uid for m in find_standalone_members(facts.list_members(self._ensemble))):
                self._note(why=f"{self._pod.name} restarted in standalone mode, and has not joined the ensemble")
                return self._found
            try:
                await self._keep()
            except RunStartError as lost:
                self._say("note", lost.message)  # nothing is left to be done but to look on
            await self._ports.clock.sleep(STEP)
        lacks = "end" if self._found.stopped is None else "start again" if self._found.restarted is None else "rejoin"
        outage = ", and the ensemble still has no quorum" if self._in_outage else ""
        self._note(why=self._monitor.add_causes(f"{self._pod.name} did not {lacks} within {LONGEST:.0f} s{outage}"))
        return self._found

    def _since(self) -> float:
        return self._ports.clock.now() - self._zero

    def _note(self, **changes: object) -> None:
        self._found = replace(self._found, **changes)  # pyright: ignore[reportArgumentType]  # fields by name

    async def _document(self) -> Document | None:
        reply = await self._ports.objects.read(PODS, self._pod.namespace, self._pod.name)
        return reply.value if isinstance(reply, Success) else None

    def _status(self, document: Document) -> Document:
        nothing: Document = {}
        statuses = get_objects(document, "status", "containerStatuses")
        return next((s for s in statuses if get_text(s, "name") == self._ensemble.container), nothing)

    def _judge(self, facts: ClusterSnapshot) -> None:
        """Quorum and leader, by everybody's own answers."""
        now = self._ports.clock.now()
        mine = facts.reports.get(self._pod.uid)
        if self._found.stopped is None and mine is not None and not mine.mode.is_serving:
            self._note(stopped=self._since())
            self._say("stopped", f"{self._pod.name} does not serve any more", seconds=self._found.stopped)
        quorum = facts.evaluate_quorum(self._ensemble, now)
        # What is not known, as on a slow machine, is no outage.
        late = list_late_members(facts.list_members(self._ensemble), facts.get_config(self._ensemble), now)
        self._in_outage = quorum.health is QuorumHealth.NO_QUORUM and not late
        if self._in_outage:
            self._note(below=self._found.below + now - self._looked)
        self._looked = now
        leaders = [r for r in facts.reports.values() if r.mode is ServerMode.LEADER and r.is_serving(now)]
        leader = leaders[0] if len(leaders) == 1 else None
        if leader is not None and leader.pod.name != self._led_by:
            if self._found.elected is None:
                self._note(elected=self._since())
            epoch = f" in epoch {leader.zxid.epoch}" if leader.zxid is not None else ""
            was = f"; before, {self._led_by} did" if self._led_by else ""
            self._say("elected", f"{leader.pod.name} leads now{epoch}{was}", seconds=self._since())
            self._led_by = leader.pod.name
        self._note(leader=leader.pod.name if leader is not None else "")

    def _follow_container(self, document: Document) -> None:
        status = self._status(document)
        ended = get_mapping(status, "state", "terminated") or get_mapping(status, "lastState", "terminated")
        again = (get_int(status, "restartCount") or 0) > self._restarts
        other = bool(self._was) and get_text(status, "containerID") != self._was
        running = get_nested(status, "state", "running") is not None
        if self._found.restarted is None and running and (again or other or self._another(document)):
            words = exit_words(ended) if ended else ""
            self._note(restarted=self._since(), exit=words)
            if self._found.stopped is None:  # it was back between two looks
                self._note(stopped=self._since())
            told = f"{self._pod.name} was started again{f'; it had ended: {words}' if words else ''}"
            self._say("restarted", told, seconds=self._found.restarted)

    def _another(self, document: Document) -> bool:
        return get_text(document, "metadata", "uid") != self._pod.uid

    def _follow_pod(self, document: Document) -> None:
        """Note when the restarted member becomes Ready, and follow its successor if its pod was replaced."""
        if self._found.restarted is None:
            return
        if self._another(document):
            pod = self._monitor.find_pod(self._pod.name)
            if pod is not None and pod.uid != self._pod.uid:
                self._say("note", f"{pod.name} is another pod now: it was deleted by someone else", uid=pod.uid)
                self._pod = pod
            return
        conditions = get_objects(document, "status", "conditions")
        ready = any(get_text(c, "type") == "Ready" and get_text(c, "status") == "True" for c in conditions)
        if ready and self._found.ready is None:
            self._note(ready=self._since())
            self._say("ready", f"{self._pod.name} is Ready", seconds=self._found.ready)
