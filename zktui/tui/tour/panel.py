"""The lesson panel below the panes: the explanation, the keys to press, the kubectl equivalent, and the progress."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from functools import partial

from textual import events, on
from textual.content import Content
from textual.widgets import Static

from zktui.core.advice import command_hints
from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.interfaces import FaultChoice, FaultInjector, Success
from zktui.core.kube.objects import Pod
from zktui.maintenance.model.options import NO_HOLD, ExecCommand, Options, Until
from zktui.maintenance.model.run import Run
from zktui.operations.checks.model import Chapter
from zktui.safety.lease.run_header import RunStatus
from zktui.session import Session
from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.tour.lessons import (
    LESSONS,
    LessonAction,
    LessonState,
    LessonStep,
    find_targets,
    is_healthy,
    list_follower_pods,
)
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.pane import Pane
from zktui.util.bounded_read import read_regular_file
from zktui.util.errors import ZktuiError
lazy from zktui.tui.maintenance import open_wizard

PROGRESS_FILE = "lesson"
"""The file in the state directory that stores the current lesson."""
LAST_LESSON_HINT = "The tour is complete. Press `b` to try other faults, or `q` to quit."


class LessonPanel(CancelOnRemoveMixin, Pane):
    """Shows the current lesson. It needs a `FaultInjector`, which only the demo cluster has."""

    ERROR_SUBJECT = "The lesson"
    SCOPED_CSS = False  # one rule depends on a class of the screen
    DEFAULT_CSS = """
    LessonPanel { height: auto; padding: 0 1; background: $surface; border: none; border-top: solid $primary; }
    LessonPanel > Static { height: auto; }
    .-low LessonPanel.-later-step > #explanation { display: none; }  /* an incident's alerts need the lines */
    """

    def __init__(self, session: Session, injector: FaultInjector) -> None:
        self._explanation = Static(id="explanation")
        self._body = Static()
        super().__init__(self._explanation, self._body)
        self._session = session
        self._injector = injector
        self._lesson_index = 0
        self._step_index = 0
        self._triggered = False
        self._started_at = session.clock.now()
        self._initial: EnsembleView | None = None
        self._current: EnsembleView | None = None
        self._targets = {"follower": "POD", "follower_node": "NODE", "cordoned_node": "NODE"}
        """The names in the kubectl command. They follow the cluster until the step's action is applied."""
        with suppress(OSError, ValueError):
            self._lesson_index = int(read_regular_file(session.settings.state_dir / PROGRESS_FILE)) % len(LESSONS)

    def on_mount(self) -> None:
        self._paint()

    @on(events.Resize)
    @on(events.Show)
    @on(events.Hide)
    def _move_toasts_above(self) -> None:
        """Keep notifications from covering the instruction. They normally appear just above the key bar."""
        for rack in self.screen.query("ToastRack"):
            panel_height = self.outer_size.height if self.display else 0
            rack.styles.margin = (0, 0, 1 + panel_height, 0)

    @property
    def step(self) -> LessonStep | None:
        """The current step, or None once the lesson is complete."""
        steps = LESSONS[self._lesson_index].steps
        return steps[self._step_index] if self._step_index < len(steps) else None

    def update_progress(
        self,
        view: ClusterView,
        ensemble: EnsembleView,
        screen_name: str,
        checked: Mapping[Chapter, float],
        znode: tuple[str, bytes | None],
    ) -> None:
        """Advance if the current step is complete.

        `checked` has the time at which each chapter's checks last ran. See `LessonState` for the other arguments.
        """
        self._current = ensemble
        self._initial = self._initial or ensemble
        step = self.step
        if step is None:
            return
        if not self._triggered:
            self._update_targets(find_targets(view, ensemble))
            needs_trigger = step.action not in (None, "open-wizard")
            if needs_trigger:
                return

        run = self._find_completed_run()
        state = LessonState(
            current=ensemble,
            initial=self._initial,
            screen_name=screen_name,
            checked=[chapter for chapter, at in checked.items() if at >= self._started_at],
            znode=znode,
            cordoned=any(node.unschedulable for node in view.nodes),
            maintained=run is not None,
            rebooted_nodes=_count_rebooted_nodes(run) if run is not None else 0,
        )
        if step.is_done(state):
            self._step_index += 1
            self._triggered = False
            self._paint()

    def _find_completed_run(self) -> Run | None:
        """Return the maintenance run that completed during this lesson, if any."""
        engine = self._session.engine
        if engine is None or engine.run.status is not RunStatus.DONE:
            return None
        ended_at = engine.run.ended_at or 0
        return engine.run if ended_at >= self._started_at else None

    def _update_targets(self, targets: Mapping[str, str]) -> None:
        command = self._kubectl_command
        self._targets.update(targets)
        if command != self._kubectl_command:
            self._paint()

    def run_command(self, command: str) -> None:
        match command:
            case "next" | "back":
                self._change_lesson(1 if command == "next" else -1)
            case "hide":
                self.display = not self.display
            case "copy":
                get_app(self).copy_to_clipboard(self._kubectl_command)
                self.notify("Copied the kubectl command.")
            case _:
                self._trigger_action()

    def _change_lesson(self, offset: int) -> None:
        self._lesson_index = (self._lesson_index + offset) % len(LESSONS)
        self._step_index = 0
        self._triggered = False
        self._initial = self._current
        self._started_at = self._session.clock.now()
        self.display = True
        self._paint()
        self.run_worker(partial(asyncio.to_thread, self._save_progress), name="save progress")

    def _save_progress(self) -> None:
        with suppress(OSError):
            self._session.settings.state_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
            (self._session.settings.state_dir / PROGRESS_FILE).write_text(str(self._lesson_index), "ascii")

    @property
    def _kubectl_command(self) -> str:
        """The step's kubectl command. It targets the demo cluster, regardless of the user's current context."""
        step = self.step or LESSONS[self._lesson_index].steps[-1]
        return command_hints.format_kubectl(*step.kubectl.format_map(self._targets).split())

    def _trigger_action(self) -> None:
        step = self.step
        current = self._current
        if step is None or step.action is None or current is None:
            return
        if self._triggered or not self.display:
            return

        can_lose_member = is_healthy(current) and current.quorum.failure_tolerance
        if step.action != "repair" and not can_lose_member:
            message = "This step needs all members up. Wait, or press b and then enter to clear all faults."
            self.notify(message, severity="warning")
            return

        if step.action == "open-wizard":  # It changes nothing, so it can be repeated.
            self._open_reboot_wizard(current)
            return
        self._triggered = True
        self._initial = current
        self.run_worker(partial(self._apply_action, step.action, current), name="apply action")

    def _open_reboot_wizard(self, ensemble: EnsembleView) -> None:
        command = ExecCommand(self._injector.build_node_command("reboot-node"))
        options = Options(exec=command, until=Until.REBOOTED, hold=NO_HOLD)
        open_wizard(get_app(self), self._session, ensemble.key, options)

    async def _apply_action(self, action: LessonAction, current: EnsembleView) -> None:
        followers = list_follower_pods(current)
        faults = {
            "kill": [("kill-member", pod.name) for pod in followers[:1]],
            "stop-node": [("stop-node", pod.node) for pod in followers[:1]],
            "freeze-leader": [("freeze-member", current.quorum.leader)],
            "freeze-majority": [("freeze-member", pod.name) for pod in followers[: current.quorum.majority]],
            "repair": [("nothing", "")],
        }

        try:
            for name, target in faults.get(action, ()):
                message = await self._injector.apply(FaultChoice(name, target, description=""))
                self.notify(message, markup=False, timeout=3)
            if action == "drain":
                await self._drain_node_of(followers[0])
        except ZktuiError as error:
            self._triggered = False
            self.notify(f"{error} Press ! to retry.", severity="warning", markup=False)

    async def _drain_node_of(self, pod: Pod) -> None:
        """Cordon the pod's node, and evict the pod. Each request is sent only if the previous one has succeeded."""
        cluster = self._session.cluster
        reply = await cluster.get_node(pod.node)
        if isinstance(reply, Success):
            reply = await cluster.cordon(reply.value, unschedulable=True)
        if isinstance(reply, Success):
            reply = await cluster.evict(pod.key)
        if not isinstance(reply, Success):
            raise ZktuiError(f"Cannot drain {pod.node}: the cordon or the eviction failed.")

    def _paint(self) -> None:
        lesson = LESSONS[self._lesson_index]
        step = self.step
        is_last = self._lesson_index == len(LESSONS) - 1
        self.set_title_spans(Span(f"Lesson {self._lesson_index + 1} of {len(LESSONS)}: {lesson.title}", Tone.KEY))

        if step is not None:
            mark = Span(f"▸ {self._step_index + 1}/{len(lesson.steps)} ", Tone.WAITING)
            text = step.instruction
        else:
            mark = Span("✓ Done. ", Tone.SAFE)
            text = LAST_LESSON_HINT if is_last else "Press `>` for the next lesson."
        instruction = to_content(mark, *_highlight_keys(text))
        command = to_content(Span(self._kubectl_command, Tone.DIM))

        self.set_class(step is not None and self._step_index > 0, "-later-step")
        self._explanation.update(to_content(lesson.explanation))
        self._body.update(Content("\n").join([instruction, command]))


def _highlight_keys(text: str) -> list[Span]:
    """Convert an instruction to spans. The parts in backticks are keys."""
    return [Span(part, Tone.KEY if index % 2 else Tone.STRONG) for index, part in enumerate(text.split("`"))]


def _count_rebooted_nodes(run: Run) -> int:
    with_command = [node for node in run.nodes if node.work is not None and node.work.attempts]
    return sum(node.health is not None and node.health.has_rebooted for node in with_command)
