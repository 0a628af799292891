"""Follows the logs of an ensemble's pods and hands them over merged, a batch at a time. No Textual in here."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from zktui.core.interfaces import Clock, LogSource
from zktui.core.kube.objects import Pod
from zktui.core.log_buffer import LogCursor, LogLine
from zktui.core.zookeeper.types import Ensemble
from zktui.logs.merge import Order, sort_key
from zktui.logs.timestamps import stamp
from zktui.util.concurrency import spawn_task

Deliver = Callable[[list[LogLine]], None]

TAIL = 2_000
"""Lines of its past that a stream begins with: many of them tell of no more than polls."""
GATHER = 0.1
"""Seconds for which lines are gathered and merged before they are handed over."""
FIRST = 1.0
"""Seconds at most for which the first streams wait for each other, so that their pasts are merged."""
SETTLE = 0.5
"""Seconds between a stream's end and what is said of it: the watch often tells the reason a moment later."""
BACKOFF = (0.0, 1.0, 2.0, 4.0, 8.0, 15.0)
"""Seconds more before it is opened again, by the number of times in a row that it ended without a line."""
LINGER = 30.0
"""Seconds for which the stream of a pod that is gone may go on: a dead node's never ends by itself."""


@dataclass(slots=True)
class _Stream:
    pod: Pod
    task: asyncio.Task[None] | None = None
    waiting: list[tuple[str, LogLine]] = field(default_factory=list[tuple[str, LogLine]])
    order: Order = field(default_factory=Order)
    gone_at: float | None = None
    """When the pod left the ensemble: what its server still has to say is read, but it is not opened again."""
    spoke: bool = False
    """It has given something, or it has ended: others need not wait for it."""
    heard: bool = False
    """Something of it was handed over."""
    done: bool = False

    def add(self, line: LogLine) -> None:
        self.waiting.append((self.order.of(line), line))

    def mark(self, text: str, wall: float) -> None:
        """Say something behind what it has given so far; `wall` is when that was noticed."""
        self.add(LogLine(self.pod.name, self.pod.uid, stamp(wall), text, marker=True))


class LogFeed:
    """One stream for each running pod, by UID: a pod that was reborn gets a new one by itself.

    A stream that ends is resumed where it stood, with a growing delay, and a marker says why it ended. An unexpected
    error is an end like any other; `keep` writes it down and returns where.
    """

    def __init__(
        self,
        logs: LogSource,
        clock: Clock,
        deliver: Deliver,
        keep: Callable[[Exception], str],
        cursors: Mapping[str, LogCursor] | None = None,
        insert: Deliver | None = None,
    ) -> None:
        """`cursors` say, by the pod's UID, from where on to follow; others begin with the last lines of their past.

        `insert` takes the past of a member for which the others have not waited: it belongs before what they told.
        """
        self._insert = insert or deliver
        self._cursors = dict(cursors or {})
        self._logs = logs
        self._keep = keep
        self._clock = clock
        self._deliver = deliver
        self._streams: dict[str, _Stream] = {}
        self._born: dict[str, str] = {}
        self._notes: list[tuple[str, LogLine]] = []
        self._flush: asyncio.TimerHandle | None = None
        self._hold_until = 0.0
        self._told = ""
        """Key of the newest line handed over."""
        self._ending: set[asyncio.Task[None]] = set()

    @property
    def following(self) -> frozenset[str]:
        """UIDs of the pods whose streams are open or about to be."""
        return frozenset(uid for uid, stream in self._streams.items() if stream.gone_at is None)

    def watch(self, ensemble: Ensemble, pods: Sequence[Pod]) -> None:
        """Follow these pods from now on, as far as their containers have started. Cheap when nothing changed."""
        present = {pod.uid: pod for pod in pods}
        for uid, stream in self._streams.items():
            pod = present.get(uid)
            if pod is None:
                self._let_go(stream)
                continue
            if pod.restarts > stream.pod.restarts:
                words = f"the container of {pod.name} was restarted, {pod.restarts} times so far"
                stream.mark(
                    words, pod.get_start_time(ensemble.get_owner_group(pod).container) or self._clock.timestamp()
                )
                self._schedule()
            stream.pod = pod
        started = [pod for pod in pods if pod.uid not in self._streams and has_log(pod)]
        if started and not self._streams:
            self._hold_until = asyncio.get_running_loop().time() + FIRST
        for pod in started:
            self._start(ensemble, pod)

    def note(self, marker: LogLine) -> None:
        """Put in a marker that is about no member's stream, by its time."""
        self._notes.append((sort_key(marker.stamp), marker))
        self._schedule()

    def stop(self) -> None:
        """End every stream and forget what was not handed over."""
        if self._flush is not None:
            self._flush.cancel()
            self._flush = None
        for stream in self._streams.values():
            if stream.task is not None:
                stream.task.cancel()
        self._streams.clear()
        self._born.clear()
        self._notes.clear()
        self._told = ""

    async def close(self) -> None:
        """As `stop`, and wait until the streams have ended."""
        self.stop()
        await asyncio.gather(*self._ending, return_exceptions=True)

    def _start(self, ensemble: Ensemble, pod: Pod) -> None:
        stream = self._streams[pod.uid] = _Stream(pod)
        before = self._born.get(pod.name)
        if before is not None and before != pod.uid:
            stream.order.key = max(other.order.key for other in self._streams.values())
            words = f"{pod.name} has a new pod on {pod.node or 'no node yet'} (uid {pod.uid[:8]})"
            stream.mark(words, self._clock.timestamp())
            self._schedule()
        self._born[pod.name] = pod.uid
        task = spawn_task(self._follow(ensemble.get_owner_group(pod).container, stream), f"log {pod.name}")
        stream.task = task
        self._ending.add(task)
        task.add_done_callback(self._ending.discard)

    def _let_go(self, stream: _Stream) -> None:
        now = self._clock.now()
        if stream.gone_at is None:
            stream.gone_at = now
        elif now - stream.gone_at > LINGER and stream.task is not None:
            stream.task.cancel()
            stream.done = True
            self._schedule()

    async def _follow(self, container: str, stream: _Stream) -> None:
        cursor = self._cursors.pop(stream.pod.uid, None)
        said, failures = "", 0
        while stream.gone_at is None:
            why, lines = "", 0
            try:
                async for batch in self._logs.follow(stream.pod.key, container, cursor=cursor, tail=TAIL):
                    cursor = batch.cursor or cursor
                    lines += len(batch.lines)
                    why = batch.end_reason or why
                    for line in batch.lines:
                        stream.add(line)
                    self._heard(stream)
            except Exception as error:  # noqa: BLE001  # whatever it is, the other members' logs go on
                why = f"zktui failed to read it ({type(error).__name__}). {self._keep(error)}"
            await self._clock.sleep(SETTLE)
            failures = 0 if lines else failures + 1
            words = _ended(stream, why)
            if lines or words != said:
                stream.mark(words, self._clock.timestamp())
                said = words
            self._heard(stream)
            await self._clock.sleep(BACKOFF[min(failures, len(BACKOFF) - 1)])
        stream.done = True
        self._schedule()

    def _heard(self, stream: _Stream) -> None:
        stream.spoke = True
        self._schedule()

    def _schedule(self) -> None:
        if self._flush is None:
            self._flush = asyncio.get_running_loop().call_later(GATHER, self._hand_over)

    def _hand_over(self) -> None:
        loop = asyncio.get_running_loop()
        self._flush = None
        if loop.time() < self._hold_until and not all(stream.spoke for stream in self._streams.values()):
            self._schedule()
            return
        self._hold_until = 0.0
        merged, self._notes = self._notes, []
        late: list[tuple[str, LogLine]] = []
        for stream in self._streams.values():
            if stream.waiting and not stream.heard and stream.waiting[0][0] < self._told:
                late += stream.waiting
            else:
                merged += stream.waiting
            stream.heard = stream.heard or bool(stream.waiting)
            stream.waiting = []
        self._streams = {uid: stream for uid, stream in self._streams.items() if not stream.done}
        # Each stream's keys never fall, and the sort is stable: this is a merge.
        for lines, take in ((late, self._insert), (merged, self._deliver)):
            if lines:
                lines.sort(key=lambda item: item[0])
                self._told = max(self._told, lines[-1][0])
                take([line for _, line in lines])


def has_log(pod: Pod) -> bool:
    """Until its containers have started the kubelet answers 400 (ContainerCreating, PodInitializing)."""
    return pod.phase not in ("", "Pending", "Unknown") or pod.restarts > 0


def _ended(stream: _Stream, why: str) -> str:
    name = stream.pod.name
    if stream.gone_at is not None or stream.pod.is_terminating:
        return f"{name} has stopped"
    return f"the stream was cut: {why}" if why else "the stream ended"
