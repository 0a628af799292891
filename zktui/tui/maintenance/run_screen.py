"""The run screen, which shows a run's members, nodes, PDB and journal, and what the run is waiting for.

The screen reads an engine and sends it commands. It owns no part of the run, which continues if the screen is closed.
"""

import asyncio
from collections.abc import Hashable
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import dataclass
from functools import partial
from typing import ClassVar, Protocol

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.message import Message

from zktui.core.interfaces import ProbeSummary
from zktui.core.zookeeper.types import Member
from zktui.maintenance.model.node_work import ExecOutput, WorkChoice
from zktui.maintenance.model.run import BudgetSample, CommandKind, Run, RunCommand, UnfinishedRun
from zktui.maintenance.report.archive import find_runs
from zktui.safety.journal.file import Journal
from zktui.session import Session
from zktui.tui.maintenance import leftovers, run_requests
from zktui.tui.maintenance.base_screen import WizardScreen
from zktui.tui.maintenance.dialogs import NoteScreen
from zktui.tui.maintenance.key_guard import KeyGuard
from zktui.tui.maintenance.logs import LogsScreen
from zktui.tui.maintenance.panels.offers import CHOICE_KEYS, Offers
from zktui.tui.maintenance.panels.pod_activity import PodActivity, read_activity
from zktui.tui.maintenance.panels.run_view import (
    NO_OUTPUT,
    Notice,
    RunInputs,
    RunView,
    build_run_view,
    find_timeout_start,
    identify_step,
)
from zktui.tui.maintenance.run_layout import PANES, RunLayout
from zktui.tui.maintenance.run_requests import RequestFinder
from zktui.tui.reports.screen import RunsScreen
from zktui.tui.support.app_access import get_app
from zktui.tui.support.stop_questions import ask_whether_to_stop
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.question import Question, QuestionScreen, Withdrawal
from zktui.tui.widgets.type_ahead import TypeAheadGuardMixin
from zktui.util.structs import replace
from zktui.util.text import format_time

MAX_PAINTS_PER_SECOND = 10
ACTIVITY_INTERVAL = 2.0
"""The seconds between two reads of the moving pod's Events and log."""
PANE_KEYS = Binding.Group("Panes")
PANE_LABELS = ("Overview", "Nodes", "PDB", "Journal", "Output")
RUN_ACTIONS = ("pause", "resume", "remediate", "skip", "note", "abort", "back", "close", "report", "reopen")
FINISH_TIMEOUT = 10.0
"""Seconds to wait for an ended run to record its totals and close its journal."""


class RunHandle(Protocol):
    """The part of a run's engine that the screen uses. `Engine` implements it."""

    @property
    def run(self) -> Run: ...
    @property
    def timeline(self) -> tuple[BudgetSample, ...]: ...
    @property
    def members(self) -> tuple[Member, ...]: ...
    @property
    def journal(self) -> Journal: ...
    @property
    def probe(self) -> ProbeSummary | None: ...
    @property
    def exec_output(self) -> ExecOutput: ...
    def send_command(self, command: RunCommand) -> None: ...
    def subscribe(self) -> AbstractAsyncContextManager[asyncio.Event]: ...


class RunScreen(TypeAheadGuardMixin, WizardScreen[None]):
    """Shows one run while it is in progress, and its summary after it has ended."""

    STAGE = 2
    AUTO_FOCUS = "#steps"
    GUARDED_KEYS = frozenset({"u"})
    """`u` releases a hold without a dialog, and a held key can start to repeat after `key_guard` has opened."""
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("u", "uncordon", "Uncordon"),
        Binding("u", "end_hold", "End hold"),
        Binding("f", "remediate", "Fix"),
        Binding("o", "override", "Override"),
        *(Binding(key, f"choose('{choice}')", label.capitalize()) for choice, (key, label) in CHOICE_KEYS.items()),
        Binding("o", "unlisted('override')", "Override", show=False),
        *(
            Binding(key, f"unlisted('{choice}')", label.capitalize(), show=False)
            for choice, (key, label) in CHOICE_KEYS.items()
        ),
        Binding("space", "pause", "Pause"),
        Binding("space", "resume", "Resume"),
        Binding("a", "abort", "Abort"),
        Binding("greater_than_sign,s", "skip", "Skip", key_display=">"),
        Binding("d,escape", "back", "Detach", key_display="d"),
        Binding("enter,d,escape", "close", "Close", key_display="⏎"),
        Binding("R", "reopen", "Resume"),
        Binding("p", "report", "Report"),
        Binding("l", "logs", "Logs"),
        Binding("v", "toggle_verbose", "Verbose"),
        Binding("n", "note", "Note"),
        Binding("y", "copy", "Copy node name", show=False),
        *(
            Binding(str(number), f"tab('{name}')", label, group=PANE_KEYS, show=False)
            for number, (name, label) in enumerate(zip(PANES, PANE_LABELS, strict=True), 1)
        ),
    ]

    @dataclass
    class ResumeRequested(Message):
        """Asks the app to replace this screen with the one that resumes the run."""

        screen: RunScreen
        run: UnfinishedRun

    def __init__(self, session: Session, engine: RunHandle) -> None:
        super().__init__(session)
        self._engine = engine
        self._body = RunLayout()
        self.key_guard = KeyGuard()
        self._notice: Notice | None = None
        self._activity: PodActivity | None = None
        self._pod_changed = asyncio.Event()
        self._timeout_started: float | None = None
        self._shown_keys: Hashable = None
        self._is_uncordoning = False
        self.last_event_seq = 0
        """The sequence number of the last journal event that is displayed."""
        self.view: RunView | None = None
        """The state that is displayed."""

    def compose_body(self) -> ComposeResult:
        yield self._body

    def on_mount(self) -> None:
        super().on_mount()
        self.run_worker(self._paint_on_changes, name="wizard: run", exclusive=True)
        self.run_worker(self._follow_moving_pod, name="wizard: pod", group="pod")

    def on_screen_resume(self) -> None:
        self.key_guard.on_screen_shown()

    def on_screen_suspend(self) -> None:
        self.key_guard.on_screen_hidden()

    def on_grid_cursor_moved(self) -> None:
        self.paint()

    def fit_to_size(self) -> None:
        super().fit_to_size()
        self.call_after_refresh(self.guard_callback(self.paint))

    async def _paint_on_changes(self) -> None:
        """Paint on each change, at most ten times a second, and once a second to update the ages."""
        async with self._engine.subscribe() as changed:
            while True:
                with self.catch_errors("paint"):
                    self.paint()
                try:
                    async with asyncio.timeout(1.0):
                        await changed.wait()
                except TimeoutError:
                    continue
                changed.clear()
                with self.catch_errors("paint"):
                    self.paint()
                await asyncio.sleep(1 / MAX_PAINTS_PER_SECOND)

    async def _follow_moving_pod(self) -> None:
        """Read the moving pod's Events and log at an interval, and at once when another pod is moving."""
        while True:
            self._pod_changed.clear()
            with self.catch_errors("read the pod's events and log"):
                await self._read_activity()
            with suppress(TimeoutError):
                async with asyncio.timeout(ACTIVITY_INTERVAL):
                    await self._pod_changed.wait()

    async def _read_activity(self) -> None:
        move = self.view.followed_move if self.view is not None and not self.view.shows_output else None
        if move is None:
            self._activity = None
            return

        ensemble_view = self.session.store.get_view().get_ensemble(move.pod.ensemble)
        if move.member is not None and ensemble_view is not None:
            pod = move.member.pod
            session = self.session
            container = ensemble_view.ensemble.get_owner_group(pod).container
            self._activity = await read_activity(
                session.objects, session.logs, pod, container=container, previous=self._activity
            )
            self.paint()

    # -- painting

    def _build_view(self) -> RunView:
        engine = self._engine
        clock = self.session.clock
        return build_run_view(
            RunInputs(
                run=engine.run,
                cluster=self.session.store.get_view(),
                now=clock.now(),
                timestamp=clock.timestamp(),
                members=engine.members,
                timeline=engine.timeline,
                probe=engine.probe,
                output=engine.exec_output if engine.run.plan.options.exec is not None else NO_OUTPUT,
                timeout_started=self._timeout_started,
                notice=self._notice,
                read_only=self.session.maintenance.read_only,
            )
        )

    def paint(self) -> None:
        """Update every pane from the newest state of the engine and the cluster."""
        if self.is_being_removed:
            return

        # Only new events are processed, because a journal can be long.
        if events := self._engine.journal.tail(self.last_event_seq):
            self._body.append_events(events)
            self._timeout_started = find_timeout_start(events) or self._timeout_started
            self.last_event_seq = events[-1].seq

        view = self._build_view()
        size = get_app(self).size
        self._update_title(view)
        self._body.show(view, self._activity, size.width, size.height - 2, compact=self.is_narrow)

        if _identify_followed_pod(view) != _identify_followed_pod(self.view):
            self._pod_changed.set()
        self.view = view

        keys = (view.offers.actions, view.offers.choices, view.offers.is_routine, _has_output(view))
        if keys != self._shown_keys:
            self._shown_keys = keys
            self.refresh_bindings()

    def _update_title(self, view: RunView) -> None:
        if view.run.started_at is None:
            self.set_title()
        else:
            self.set_title(Span(f" started {format_time(view.start_timestamp, seconds=False)}", Tone.DIM))

    def _show_notice(self, text: str) -> None:
        self._notice = Notice(text, self.session.clock.now(), identify_step(self._engine.run))
        self.paint()

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in ("override", "choose", "unlisted"):
            offers = self._find_offers()
            name = parameters[0] if parameters else action
            is_offered = name in offers.actions or name in offers.choices
            # Each of these keys has two bindings. The footer omits the one that applies during a routine wait.
            is_unlisted = action == "unlisted"
            return is_offered and is_unlisted == offers.is_routine
        if action in ("uncordon", "end_hold"):
            # The user's own cordon outlasts the hold, so the footer must not promise an uncordon.
            offers = self._find_offers()
            return "uncordon" in offers.actions and offers.keeps_cordon == (action == "end_hold")
        if action in RUN_ACTIONS:
            return action in self._find_offers().actions
        if action == "tab" and parameters[0] == "output":
            return self.view is not None and _has_output(self.view)
        return super().check_action(action, parameters)

    def _find_offers(self) -> Offers:
        """Return the offers for the engine's newest state, which may not be painted yet."""
        if self.view is not None and self.view.run is self._engine.run:
            return self.view.offers
        return self._build_view().offers

    def _admit_press(self) -> bool:
        """Return whether a key that can change the cluster may act. Pause and abort never wait."""
        if not self.key_guard.admit_press():
            self._show_notice("Key ignored: this screen had only just appeared. Press it again.")
            return False
        self._notice = None
        return True

    def action_unlisted(self, name: str) -> None:
        """Override a routine wait. The key works from the start, but the footer does not invite it."""
        if name == "override":
            self.action_override()
        else:
            self.action_choose(name)

    def action_pause(self) -> None:
        self._send(RunCommand(CommandKind.PAUSE))

    def action_resume(self) -> None:
        if self._admit_press():
            self._send(RunCommand(CommandKind.RESUME))

    def action_end_hold(self) -> None:
        self.action_uncordon()

    def action_uncordon(self) -> None:
        """Uncordon the held node. After a confirmation, uncordon a node that blocks the run or that it left behind."""
        if not self._admit_press():
            return

        run = self._engine.run
        if run.status.has_ended:
            self.run_worker(self._uncordon_leftovers, name="wizard: uncordon", group="uncordon")
        elif run.node is not None and run.node.is_held:
            self._send(RunCommand(CommandKind.UNCORDON, node=run.node.name))
        else:
            self._confirm_and_send(run_requests.find_uncordon)

    async def _uncordon_leftovers(self) -> None:
        if self._is_uncordoning:
            return
        self._is_uncordoning = True
        try:
            await self._confirm_and_uncordon()
        finally:
            self._is_uncordoning = False

    async def _confirm_and_uncordon(self) -> None:
        service = self.session.maintenance
        run = self._engine.run
        self._show_notice("Checking for other maintenance…")
        warning = await leftovers.find_other_maintenance_warning(service)
        self._show_notice("")

        nodes = self._build_view().cordoned
        if not nodes or not self.is_active:
            return
        if not await get_app(self).push_screen_wait(leftovers.build_dialog(run, nodes, warning)):
            return

        # A node that was uncordoned meanwhile may have someone else's cordon by now.
        confirmed = {node.uid for node in nodes}
        remaining = [node for node in self._build_view().cordoned if node.uid in confirmed]
        self._show_notice("Uncordoning…")
        errors = await leftovers.uncordon_nodes(service, remaining, run.id)
        self._show_notice("")
        if errors:
            self.notify(errors, severity="error", timeout=20, markup=False)

    def action_remediate(self) -> None:
        if self._admit_press():
            self._confirm_and_send(run_requests.find_remediation)

    def action_skip(self) -> None:
        if self._admit_press():
            self._confirm_and_send(run_requests.find_skip)

    def action_choose(self, name: str) -> None:
        if self._admit_press():
            self._confirm_and_send(partial(run_requests.find_choice, WorkChoice(name)))

    def action_abort(self) -> None:
        self._confirm_and_send(run_requests.find_abort)

    def action_override(self) -> None:
        """Override one gate for one step, once the pod's name is typed. The gate is fixed when the dialog opens."""
        if not self._admit_press():
            return
        if self._engine.run.awaiting_node:
            self._confirm_and_send(run_requests.find_forced_uncordon)
        elif (gate := self._find_offers().gate) is not None:
            self._confirm_and_send(partial(run_requests.find_override, gate.name))

    def _confirm_and_send(self, find_request: RequestFinder) -> None:
        """Ask a question that follows the run, and send its command if the user confirms it while it applies."""
        request = find_request(self._engine.run)
        if request is None:
            return

        def refresh() -> Question | Withdrawal:
            return run_requests.refresh_question(request, find_request, self._engine.run)

        def on_answered(confirmed: bool | None) -> None:
            if not confirmed:
                return
            # The run can take a step between the key press and this callback.
            if isinstance(current := refresh(), Withdrawal):
                self._show_notice(f"{current.reason} Nothing was changed.")
            else:
                self._send(request.command)

        dialog = QuestionScreen(request.question, refresh)
        if request.is_about_stopping:
            ask_whether_to_stop(self, dialog, on_answered)
        else:
            get_app(self).push_screen(dialog, on_answered)

    def action_note(self) -> None:
        def on_note(text: str | None) -> None:
            if text is not None and text != self._engine.run.note:
                self._send(RunCommand(CommandKind.NOTE, text=text))

        get_app(self).push_screen(NoteScreen(self._engine.run.note), on_note)

    def _send(self, command: RunCommand) -> None:
        """Send the command. If its only effect is a new message, as for a refusal, show that message."""
        before = self._engine.run
        if before.status.has_ended:
            self._show_notice("The run has already ended. Nothing was changed.")
            return

        self._engine.send_command(command)
        after = self._engine.run
        is_answer = after.message != before.message and replace(after, message=before.message) == before
        self._show_notice(after.message if is_answer else "")

    def action_copy(self) -> None:
        # The `y` that confirmed a dialog may still be repeating.
        if not self.key_guard.admit_press() or self.view is None:
            return
        if node := self._body.get_selected(self.view):
            get_app(self).copy_to_clipboard(node.name)
            self._show_notice(f"Copied {node.name}")

    def action_logs(self) -> None:
        get_app(self).push_screen(LogsScreen(self.session, self._build_view().ensemble_key))

    def action_toggle_verbose(self) -> None:
        self._body.toggle_verbose(self._engine.journal.events[: self.last_event_seq])
        self.paint()

    def action_report(self) -> None:
        self.run_worker(self._open_report, name="wizard: report", group="leave", exclusive=True)

    async def _open_report(self) -> None:
        await self._wait_for_journal()
        if self.is_active:
            read_run = partial(find_runs, name=self._engine.run.id)
            get_app(self).push_screen(RunsScreen(self.session, read_run, only_report=True))

    def action_reopen(self) -> None:
        self.run_worker(self._open_resume, name="wizard: resume", group="leave", exclusive=True)

    async def _open_resume(self) -> None:
        service = self.session.maintenance
        run_id = self._engine.run.id
        await self._wait_for_journal()
        runs = await service.find_resumable(run_id)
        if not runs:
            reason = "; ".join(map(str, service.read_failures)) or "it has been finished or discarded"
            self._show_notice(f"Cannot resume the run: {reason}. Nothing was changed.")
        elif self.is_active:
            self.post_message(self.ResumeRequested(self, runs[0]))

    async def _wait_for_journal(self) -> None:
        if (task := self.session.maintenance.task) is not None:
            await asyncio.wait({task}, timeout=FINISH_TIMEOUT)

    def action_close(self) -> None:
        self.dismiss()

    def action_tab(self, name: str) -> None:
        """Focus a pane. On a small screen, also zoom it, or return to the overview if it is zoomed already."""
        if self.is_narrow:
            self._body.toggle_zoom(name)
        else:
            self._body.reveal(name)
        self.paint()
        self._body.focus_pane(name)


def _has_output(view: RunView) -> bool:
    return view.run.plan.options.exec is not None or view.followed_move is not None


def _identify_followed_pod(view: RunView | None) -> Hashable:
    move = view.followed_move if view is not None else None
    if move is None or move.member is None:
        return None
    return move.member.pod.uid, move.member.pod.phase
