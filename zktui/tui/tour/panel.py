"""The lesson below the panes: why, what to press, kubectl's own command, and whether it has happened."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from functools import partial

from textual.content import Content
from textual.widgets import Static

from zktui.core import command_hints
from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.interfaces import FaultChoice, FaultInjector, Success
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.run import RunStatus
from zktui.operations.checks.model import Chapter
from zktui.session import Session
from zktui.tui.support.app_access import app_of
from zktui.tui.support.text import Piece, content
from zktui.tui.support.theme import Tone
from zktui.tui.tour.lessons import LESSONS, Cause, Seen, Step, whole
from zktui.tui.widgets.pane import Pane
from zktui.tui.widgets.subscriptions import Fed
from zktui.util.errors import ZktuiError

FILE = "lesson"
"""In the state folder: where the learner stopped."""


class LessonPanel(Fed, Pane):
    """It needs a `breaker`, which a rehearsal cluster alone has."""

    SUBJECT = "The lesson"
    DEFAULT_CSS = """
    LessonPanel { height: auto; min-height: 6; padding: 0 1; background: $surface; border-top: solid $primary; }
    LessonPanel > Static { height: auto; }
    """

    def __init__(self, session: Session, breaker: FaultInjector) -> None:
        self._words = Static()
        super().__init__(self._words)
        self._session, self._breaker = session, breaker
        self._number = self._step = 0
        self._caused = False
        self._began = session.clock.now()
        self._before: EnsembleView | None = None
        self._now: EnsembleView | None = None
        with suppress(OSError, ValueError):
            self._number = int((session.settings.state_dir / FILE).read_text("ascii")) % len(LESSONS)

    def on_mount(self) -> None:
        self._show()

    @property
    def step(self) -> Step | None:
        """None once the lesson is done."""
        return next(iter(LESSONS[self._number].steps[self._step :]), None)

    def see(
        self,
        view: ClusterView,
        ensemble: EnsembleView,
        place: str,
        checked: Mapping[Chapter, float],
        value: tuple[str, bytes | None],
    ) -> None:
        """`checked`: when each chapter's checks ran last. The rest as in Seen."""
        self._now, self._before = ensemble, self._before or ensemble
        step, engine = self.step, self._session.engine
        if step is None or (step.cause and not self._caused):
            return
        done = engine is not None and engine.run.status is RunStatus.DONE and (engine.run.ended_at or 0) >= self._began
        since = [chapter for chapter, at in checked.items() if at >= self._began]
        cordoned = any(node.unschedulable for node in view.nodes)
        if step.done(Seen(ensemble, self._before, place, since, value, cordoned, done)):
            self._step, self._caused = self._step + 1, False
            self._show()

    def obey(self, key: str) -> None:
        match key:
            case "next" | "back":
                self._turn(1 if key == "next" else -1)
            case "hide":
                self.display = not self.display
            case "copy":
                app_of(self).copy_to_clipboard(self._kubectl)
                self.notify("Copied kubectl's command.")
            case _:
                self._begin()

    def _turn(self, by: int) -> None:
        self._number, self._step, self._caused = (self._number + by) % len(LESSONS), 0, False
        self._before, self._began, self.display = self._now, self._session.clock.now(), True
        self._show()
        self.run_worker(partial(asyncio.to_thread, self._remember), name="remember the lesson")

    def _remember(self) -> None:
        with suppress(OSError):
            self._session.settings.state_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
            (self._session.settings.state_dir / FILE).write_text(str(self._number), "ascii")

    @property
    def _kubectl(self) -> str:
        """It leads to the rehearsal cluster, whatever the learner's current context is."""
        return command_hints.format_kubectl(*(self.step or LESSONS[self._number].steps[-1]).kubectl.split())

    def _begin(self) -> None:
        step, now = self.step, self._now
        if step is None or step.cause is None or now is None or self._caused or not self.display:
            return
        if step.cause != "repair" and not (whole(now) and now.quorum.failure_tolerance):
            self.notify("Wait until all members serve. b, then enter, repairs what is broken.", severity="warning")
            return
        self._caused, self._before = True, now
        self.run_worker(partial(self._cause, step.cause, now), name="cause it")

    async def _cause(self, cause: Cause, now: EnsembleView) -> None:
        followers = [member.pod for member in now.members if member.role is ServerMode.FOLLOWER]
        faults = {
            "kill": [("kill-member", pod.name) for pod in followers[:1]],
            "stop-node": [("stop-node", pod.node) for pod in followers[:1]],
            "freeze-leader": [("freeze-member", now.quorum.leader)],
            "freeze-majority": [("freeze-member", pod.name) for pod in followers[: now.quorum.majority]],
            "repair": [("nothing", "")],
        }
        try:
            for name, target in faults.get(cause, ()):
                self.notify(await self._breaker.apply(FaultChoice(name, target, "")), markup=False, timeout=3)
            if cause == "drain":
                cluster, pod = self._session.cluster, followers[0]
                node = await cluster.get_node(pod.node)
                closed = isinstance(node, Success) and isinstance(await cluster.cordon(node.value, True), Success)
                if not closed or not isinstance(await cluster.evict(pod.key), Success):
                    raise ZktuiError(f"The API server refused to drain {pod.node}.")
        except ZktuiError as error:
            self._caused = False
            self.notify(f"{error} Press ! again.", severity="warning", markup=False)

    def _show(self) -> None:
        lesson, step, last = LESSONS[self._number], self.step, self._number == len(LESSONS) - 1
        self.titled(Piece(f"Lesson {self._number + 1} of {len(LESSONS)}: {lesson.title}", Tone.KEY))
        onward = (
            "That was the last lesson. `b` breaks more; `q` ends it all." if last else "Press `>` for the next one."
        )
        mark = Piece(f"▸ {self._step + 1}/{len(lesson.steps)} ", Tone.WAITING) if step else Piece("✓ Done. ", Tone.SAFE)
        parts = enumerate((step.do if step else onward).split("`"))
        do = content(mark, *(Piece(text, Tone.KEY if n % 2 else Tone.STRONG) for n, text in parts))
        self._words.update(Content("\n").join([content(lesson.why), do, content(Piece(self._kubectl, Tone.DIM))]))
