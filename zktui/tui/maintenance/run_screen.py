"""The run screen, which shows a run's steps, gates, PDB, ensemble, journal and command output.

The screen reads an engine and sends it commands. It owns no part of the run, which continues if the screen is closed.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager
from typing import ClassVar, Protocol

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.widgets import Static

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import ProbeSummary
from zktui.core.zookeeper.types import EnsembleKey, Member
from zktui.maintenance.model.node_work import ExecOutput, WorkChoice
from zktui.maintenance.model.run import BudgetSample, CommandKind, NodeStep, Run, RunCommand, RunStatus
from zktui.maintenance.state.journal import Journal
from zktui.session import Session
from zktui.tui.maintenance import dialogs, work_dialogs
from zktui.tui.maintenance.base_screen import WizardScreen
from zktui.tui.maintenance.dialogs import NoteScreen
from zktui.tui.maintenance.logs import LogsScreen
from zktui.tui.maintenance.panels import gates, journal, pdb, steps, summary, work
from zktui.tui.maintenance.panels.safety import build_run_headline, build_safety_indicator
from zktui.tui.maintenance.panels.status_banner import StatusBanner, build_stats
from zktui.tui.support import timezone
from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span, sanitize, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.page import Page, PageRow
from zktui.util.text import format_duration, format_time

MAX_PAINTS_PER_SECOND = 10
TABS = ("now", "steps", "budget", "journal", "output")
PANE_KEYS = Binding.Group("Panes")
UNSKIPPABLE_STEPS = (NodeStep.UNCORDON, NodeStep.REJOIN, NodeStep.VERIFIED, NodeStep.LEFT_CORDONED)
"""The steps from which the node is released anyway."""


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


class RunScreen(WizardScreen[None]):
    """Shows one run while it is in progress, and its summary after it has ended."""

    STAGE = 2
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("space", "pause", "Pause"),
        Binding("space", "resume", "Resume"),
        Binding("u", "uncordon", "Uncordon"),
        Binding("f", "remediate", "Do it"),
        Binding("o", "override", "Override"),
        Binding("s", "skip", "Skip"),
        Binding("n", "note", "Note"),
        Binding("a", "abort", "Abort"),
        *(Binding(key, f"choose('{choice}')", label.capitalize()) for choice, (key, label) in work.CHOICE_KEYS.items()),
        Binding("l", "logs", "Logs"),
        Binding("d,escape", "back", "Detach", key_display="d"),
        Binding("enter,d,escape", "close", "Close", key_display="⏎"),
        *(Binding(str(n), f"tab('{name}')", name.capitalize(), group=PANE_KEYS) for n, name in enumerate(TABS, 1)),
    ]
    DEFAULT_CSS = """
    RunScreen #tabs { display: none; height: 1; background: $panel; }
    RunScreen #panes { height: 1fr; }
    RunScreen #steps { width: 33; }
    RunScreen #now { width: 1fr; margin: 0 1; }
    RunScreen #right { width: 37; }
    RunScreen #chart { height: 11; }
    RunScreen #ensemble { height: 1fr; }
    RunScreen #bottom { height: 9; }
    RunScreen #bottom > Page { width: 1fr; }
    RunScreen #output { display: none; margin-left: 1; }
    RunScreen.-has-output #output, RunScreen.output #output { display: block; }
    RunScreen.-tall #bottom, RunScreen.-has-output #bottom { height: 40%; }
    RunScreen.-narrow #tabs { display: block; }
    RunScreen.-narrow #panes, RunScreen.-narrow #steps, RunScreen.-narrow #right { width: 1fr; }
    RunScreen.-narrow #now { margin: 0; }
    RunScreen.-narrow #panes > * { display: none; }
    RunScreen.-narrow.now #now, RunScreen.-narrow.steps #steps, RunScreen.-narrow.budget #right { display: block; }
    RunScreen.-narrow #bottom { height: 5; }
    RunScreen.-narrow #chart { height: 9; }
    RunScreen.-narrow.budget #bottom { display: none; }
    RunScreen.-narrow.journal #panes, RunScreen.-narrow.output #panes { display: none; }
    RunScreen.-narrow.journal #bottom, RunScreen.-narrow.output #bottom { height: 1fr; }
    RunScreen.-narrow #output { margin: 0; }
    RunScreen.-narrow.steps #output, RunScreen.-narrow.journal #output { display: none; }
    RunScreen.-narrow.now.-has-output #journal, RunScreen.-narrow.output #journal { display: none; }
    """

    def __init__(self, session: Session, engine: RunHandle) -> None:
        super().__init__(session)
        self._engine = engine
        self._binding_state: tuple[bool | None, ...] = ()
        self._painted_output: ExecOutput | None = None
        self.last_event_seq = 0
        """The sequence number of the last journal event that is displayed."""
        self.painted_run: Run | None = None
        """The state of the run that is displayed."""

    def compose_body(self) -> ComposeResult:
        yield StatusBanner()
        yield Static(id="tabs")
        with Vertical(id="body"):
            with Horizontal(id="panes"):
                yield _build_page("steps", "Steps")
                yield _build_page("now", "Now")
                with Vertical(id="right"):
                    yield _build_page("chart", "Budget")
                    yield _build_page("ensemble", "Ensemble")
            zone = timezone.get_zone_abbreviation(self.session.clock.timestamp())
            with Horizontal(id="bottom"):
                yield _build_page("journal", f"Journal ({zone})", follow=True)
                yield _build_page("output", "Output", follow=True)

    def on_mount(self) -> None:
        super().on_mount()
        self.action_tab("now")
        self.run_worker(self._paint_on_changes, name="wizard: run", exclusive=True)

    def fit_to_size(self) -> None:
        super().fit_to_size()
        # The chart is drawn to its pane's width, which is known only after the layout.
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

    # -- painting

    @property
    def _ensemble_key(self) -> EnsembleKey | None:
        """The ensemble to display: that of the current node's first member, or else the plan's first."""
        run = self._engine.run
        current_keys = [pod.ensemble for pod in (run.node.pods if run.node else ()) if pod.member and pod.ensemble]
        return next(iter((*current_keys, *run.plan.ensembles)), None)

    def paint(self) -> None:
        """Update every pane from the engine's newest state."""
        if self.is_being_removed:
            return
        run, now = self._engine.run, self.session.clock.now()
        view = self.session.store.get_view().get_ensemble(self._ensemble_key)
        members = pdb.merge_member_reports(view, self._engine.members)
        quorum = pdb.evaluate_current_quorum(view, members, now)
        self._update_title(run, now)
        budget_status = pdb.get_budget_status(self._engine.timeline, view.budgets if view else ())
        stats = build_stats(run, quorum, budget_status, self._engine.probe, now, short=self.is_narrow)
        self.query_one(StatusBanner).show(
            build_run_headline(run, quorum, now), build_safety_indicator(run, self._ensemble_key, quorum), stats
        )
        self._update_page("steps", steps.build_rows(run, now))
        title, rows = (
            (summary.format_title(run), summary.build_rows(run)) if run.status.has_ended else gates.build_pane(run, now)
        )
        self._update_page("now", rows, title)
        self._update_budget(run, view, now)
        ensemble_title = f"Ensemble {view.ensemble.name}" if view else "Ensemble"
        width = self.query_one("#ensemble", Page).scrollable_content_region.width
        self._update_page("ensemble", pdb.build_member_rows(members, run, now, width), ensemble_title)
        self._update_journal()
        self._update_output(run)
        self._update_bindings()
        self.painted_run = run

    def _update_page(self, name: str, rows: Sequence[PageRow], title: str = "") -> None:
        page = self.query_one(f"#{name}", Page)
        page.show(rows)
        if title:
            page.set_title(title)

    def _update_budget(self, run: Run, view: EnsembleView | None, now: float) -> None:
        page = self.query_one("#chart", Page)
        budgets = view.budgets if view else ()
        timeline = self._engine.timeline
        width = page.scrollable_content_region.width
        rows = pdb.build_budget_rows(run, timeline, budgets, now, self._get_start_timestamp(run, now), width)
        self._update_page("chart", rows, pdb.get_budget_name(timeline, budgets))

    def _update_journal(self) -> None:
        """Append only the new events, so that a long journal is not processed again on each paint."""
        if events := self._engine.journal.tail(self.last_event_seq):
            self.query_one("#journal", Page).extend(journal.build_rows(events))
            self.last_event_seq = events[-1].seq

    def _update_output(self, run: Run) -> None:
        """Update the command's output. Its pane appears by itself while the run is on the node that it belongs to."""
        if run.plan.options.exec is None:
            return
        output = self._engine.exec_output
        is_current = run.node is not None and run.node.name == output.node and run.status is not RunStatus.DONE
        self.set_class(is_current, "-has-output")
        if output is not self._painted_output:
            self._painted_output = output
            self._update_page("output", work.build_output_rows(output), work.format_output_title(output))

    def _get_start_timestamp(self, run: Run, now: float) -> float:
        """Return when the run began, in seconds since the epoch."""
        return self.session.clock.timestamp() - (now - (run.started_at if run.started_at is not None else now))

    def _update_title(self, run: Run, now: float) -> None:
        node_count = len(run.nodes or run.plan.nodes)
        spans = [Span(f"  {node_count} {'node' if node_count == 1 else 'nodes'}", Tone.STRONG)]
        if run.node is not None and not run.status.has_ended and node_count > 1:
            spans.append(Span(f" · node {run.current + 1} of {node_count}: {run.node.name}"))
        if run.started_at is not None:
            end = run.ended_at if run.ended_at is not None else now
            spans.append(Span(f" · begun {format_time(self._get_start_timestamp(run, now), seconds=False)}", Tone.DIM))
            spans.append(Span(f" · {format_duration(end - run.started_at)}"))
        self.set_title(*spans)

    def _update_bindings(self) -> None:
        """Refresh the footer if the available actions have changed."""
        names = ("pause", "resume", "uncordon", "remediate", "override", "skip", "note", "abort", "back", "close")
        states = (
            *(self.check_action(name, ()) for name in names),
            *(self.check_action("choose", (choice,)) for choice in work.CHOICE_KEYS),
        )
        if states != self._binding_state:
            self._binding_state = states
            self.refresh_bindings()

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        run = self._engine.run
        active = not run.status.has_ended and not run.aborting
        halted = run.status is RunStatus.PAUSED or run.pausing
        match action:
            case "pause":
                return active and not halted
            case "resume":
                return active and halted
            case "abort":
                return active
            case "uncordon":
                held = run.node is not None and run.node.is_held
                offered = held or gates.find_uncordon_action(run) is not None
                return active and offered and run.status is not RunStatus.PAUSED
            case "override":
                awaiting_node = bool(run.awaiting_node) and run.status is not RunStatus.PAUSED
                return active and (awaiting_node or gates.find_overridable_gate(run) is not None)
            case "remediate":
                return active and gates.find_remediation(run) is not None
            case "skip":
                skippable = run.node is not None and run.node.step not in UNSKIPPABLE_STEPS and not run.node.is_held
                return active and skippable and not run.has_running_command
            case "choose":
                return parameters[0] in work.list_choices(run)
            case "tab":
                return parameters[0] in self._tabs
            case "note":
                return not run.status.has_ended
            case "back":
                return not run.status.has_ended
            case "close":
                return run.status.has_ended
            case _:
                return super().check_action(action, parameters)

    def action_pause(self) -> None:
        self._send(RunCommand(CommandKind.PAUSE))

    def action_resume(self) -> None:
        self._send(RunCommand(CommandKind.RESUME))

    def action_uncordon(self) -> None:
        """Uncordon the held node, or else, after a confirmation, the node that a blocked gate names."""
        run = self._engine.run
        if run.node is not None and run.node.is_held:
            self._send(RunCommand(CommandKind.UNCORDON, node=run.node.name))
        elif action := gates.find_uncordon_action(run):
            command = RunCommand(CommandKind.UNCORDON, confirmation=action.target, node=action.target)
            self._confirm_and_send(dialogs.build_uncordon_dialog(action, run), command)

    def action_remediate(self) -> None:
        """Confirm and take the action that a blocked gate offers."""
        if action := gates.find_remediation(self._engine.run):
            self._confirm_and_send(
                dialogs.build_action_dialog(action),
                RunCommand(CommandKind.REMEDIATE, confirmation=action.confirmation, action=action),
            )

    def action_skip(self) -> None:
        run = self._engine.run
        if run.node is not None and run.node.active_work is not None:
            dialog = work_dialogs.build_skip_dialog(run, run.node)
        else:
            dialog = dialogs.build_skip_dialog(run)
        self._confirm_work_command(dialog, RunCommand(CommandKind.SKIP))

    def action_choose(self, name: str) -> None:
        """Confirm and apply a choice about the current node's work."""
        run, choice = self._engine.run, WorkChoice(name)
        if run.node is not None and run.node.active_work is not None:
            self._confirm_work_command(
                work_dialogs.build_choice_dialog(choice, run, run.node, run.node.active_work),
                RunCommand(CommandKind.CHOOSE, node=run.node.name, choice=choice),
            )

    def _confirm_work_command(self, dialog: ConfirmScreen, command: RunCommand) -> None:
        """Send the command if the user confirms, unless the work has moved on, which would change its meaning."""
        asked = _identify_work(self._engine.run)

        def on_answered(confirmed: bool | None) -> None:
            if confirmed and _identify_work(self._engine.run) == asked:
                self._send(command)
            elif confirmed:
                self.notify("The run moved on while the question was open. Nothing was changed.", severity="warning")

        get_app(self).push_screen(dialog, on_answered)

    def action_abort(self) -> None:
        self._confirm_and_send(dialogs.build_abort_dialog(self._engine.run), RunCommand(CommandKind.ABORT))

    def action_override(self) -> None:
        """Override one gate for one step, once the pod's name is typed. The gate is fixed when the dialog opens."""
        run = self._engine.run
        gate, pod = gates.find_overridable_gate(run), gates.find_gated_pod(run)
        if run.awaiting_node and run.node is not None:
            name = run.node.name
            self._confirm_and_send(
                dialogs.build_forced_uncordon_dialog(name, run),
                RunCommand(CommandKind.UNCORDON, confirmation=name, node=name),
            )
        elif gate is not None and pod is not None:
            self._confirm_and_send(
                dialogs.build_override_dialog(gate, pod), RunCommand(CommandKind.OVERRIDE, gate.name, pod.pod.name)
            )

    def _confirm_and_send(self, dialog: ConfirmScreen, command: RunCommand) -> None:
        """Send the command if the user confirms. Dialog and command stay fixed, whatever the run does meanwhile."""

        def on_answered(confirmed: bool | None) -> None:
            if confirmed:
                self._send(command)

        get_app(self).push_screen(dialog, on_answered)

    def action_note(self) -> None:
        def on_note(text: str | None) -> None:
            if text is not None and text != self._engine.run.note:
                self._send(RunCommand(CommandKind.NOTE, text=text))

        get_app(self).push_screen(NoteScreen(self._engine.run.note), on_note)

    def _send(self, command: RunCommand) -> None:
        old_message = self._engine.run.message
        self._engine.send_command(command)
        if (message := self._engine.run.message) not in ("", old_message):
            self.notify(sanitize(message), markup=False)
        self.paint()

    def action_logs(self) -> None:
        get_app(self).push_screen(LogsScreen(self.session, self._ensemble_key))

    def action_close(self) -> None:
        self.dismiss()

    @property
    def _tabs(self) -> tuple[str, ...]:
        return tuple(tab for tab in TABS if tab != "output" or self._engine.run.plan.options.exec is not None)

    def action_tab(self, name: str) -> None:
        """Focus a pane, and bring it to the front if the panes are tabs."""
        for tab in TABS:
            self.set_class(tab == name, tab)
        self.query_one("#chart" if name == "budget" else f"#{name}").focus()
        spans = [Span(" ")]
        for number, tab in enumerate(self._tabs, 1):
            is_active = tab == name
            spans += [Span(f" {number} ", Tone.KEY), Span(f"{tab}  ", Tone.STRONG if is_active else Tone.DIM)]
        # In the tabbed layout, the footer has no room for these keys.
        spans += [Span(" l ", Tone.KEY), Span("logs  ", Tone.DIM), Span(" d ", Tone.KEY), Span("leave", Tone.DIM)]
        self.query_one("#tabs", Static).update(to_content(*spans))
        self.call_after_refresh(self.guard_callback(self.paint))


def _identify_work(run: Run) -> tuple[str, int, str] | None:
    """Return the node, attempt and problem of the work in progress."""
    node = run.node
    if node is None or node.active_work is None:
        return None
    return node.name, node.active_work.attempts, node.active_work.problem


def _build_page(name: str, title: str, *, follow: bool = False) -> Page:
    page = Page(id=name, follow=follow)
    page.set_title(title)
    return page
