"""The Textual app, which displays one session."""

import asyncio
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import partial
from typing import Any, ClassVar, cast

from rich.console import RenderableType
from textual import events
from textual.actions import ActionParseResult
from textual.binding import Binding, BindingType
from textual.dom import DOMNode
from textual.notifications import Notify, SeverityLevel
from textual.screen import Screen
from textual.theme import Theme
from textual.widgets import Input
from textual.worker import Worker, WorkerFailed, get_current_worker  # pyright: ignore[reportUnknownVariableType]

from zktui.config.settings import Settings, UserConfig
from zktui.core.cache.view import ClusterView
from zktui.core.interfaces import FaultInjector
from zktui.maintenance.model.run import CommandKind, RunCommand
from zktui.monitoring.live_diagnosis import LiveDiagnosis
from zktui.session import Session
from zktui.tui.ensemble.alarm import QuorumAlarm
from zktui.tui.ensemble.top_line import HasOwnTopLine, TopLine
from zktui.tui.operations.operation import OperationRun, OperationRunner
from zktui.tui.screens.main import CHANGING_KEYS, MAIN_VIEWS, MEMBER_ACTIONS, MainScreen
from zktui.tui.screens.too_small import TooSmallScreen, is_too_small
from zktui.tui.support import timezone
from zktui.tui.support.notification import SafeNotification
from zktui.tui.support.repaint import Painter
from zktui.tui.support.run_attention import AttentionBell
from zktui.tui.support.stop_questions import ask_whether_to_stop
from zktui.tui.support.terminal_diff import TerminalDiffFilter
from zktui.tui.support.textual_internals import clear_styles_cache
from zktui.tui.support.theme import DARK_THEME, THEMES, adapt_variables
from zktui.tui.widgets.command_palette import ArgumentCommand, Command, Palette, ViewCommand
from zktui.tui.widgets.discard_edit import HoldsEdit, confirm_discard
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.footer import build_key_hints
from zktui.tui.widgets.ordered_keys import build_key_event
from zktui.tui.widgets.pane import FULL_FRAME_HEIGHT
from zktui.tui.widgets.suspension import SuspendableApp
from zktui.util.bounded_read import read_regular_file
from zktui.util.debug_log import log_notification
from zktui.util.errors import UsageError
from zktui.util.short_names import ShortNames
lazy from zktui.maintenance.engine.runner import Engine
lazy from zktui.tui.maintenance.run_screen import RunScreen
lazy from zktui.tui.maintenance.unfinished import UnfinishedScreen
lazy from zktui.tui.operations.operation_screen import OperationScreen
lazy from zktui.tui.screens.confirm_quit import LeaveScreen, QuitChoice, build_operation_question
lazy from zktui.tui.screens.contexts import ContextsScreen, build_switch_settings, find_namespace_error
lazy from zktui.tui.screens.fault_injection import FaultMenuScreen
lazy from zktui.tui.screens.help import HelpScreen
lazy from zktui.tui.screens.key_topics import GENERAL_TOPICS, describe_keys
lazy from zktui.tui.widgets.question import QuestionScreen

THEME_FILE = "theme"
"""A file in the state directory, with the chosen theme and, on a second line, the theme configured at the time."""


class ZktuiApp(SuspendableApp):
    """The app that displays a session's store. It starts the session's streams, if needed, after the first frame.

    `report_crash` records each unexpected error and returns a sentence with the report's location. An error in a pane
    is shown there and the app continues. Any other error makes the app exit silently with return code 1. Without
    `report_crash`, every error ends the app.

    `fault_injector` exists only for a demo cluster. The constructor raises UsageError if the settings name an unknown
    theme.
    """

    TITLE = "zktui"
    VERTICAL_BREAKPOINTS = [(0, "-low"), (FULL_FRAME_HEIGHT, "-high")]  # noqa: RUF012  # Textual declares it
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("colon", "command_palette", "Command"),
        Binding("b", "inject_fault", "Inject fault"),
        Binding("question_mark", "help", "Help"),
        Binding("ctrl+l", "redraw", "Redraw", show=False),
        Binding("q", "quit", "Quit"),
        Binding("ctrl+c", "quit", "Quit", show=False),  # for the help; `resolve_ctrl_c` handles the key
    ]

    def __init__(
        self,
        session: Session,
        report_crash: Callable[[BaseException], str] | None = None,
        fault_injector: FaultInjector | None = None,
    ) -> None:
        super().__init__()
        self._fault_injector = fault_injector
        self.session = session
        self._report_crash = report_crash

        self.painter = Painter(session.store, lambda: self._catch_errors("evaluate the newest view"))
        self.diagnosis = LiveDiagnosis(session, lambda: self._catch_errors("measure the load"))
        self.short_names = ShortNames()
        """See `get_short_names`."""
        self.context_name = session.context.name
        self.context_names = ShortNames((self.context_name, *session.context.contexts))
        """See `get_context_names`."""
        self.painter.subscribe(self._collect_names)

        self.operation_runner = OperationRunner(self._notify_operation_ended, self.report_error)
        self.leave_unattended = False
        """Whether the current run is to be left as it is when the program exits."""
        self.next_settings: Settings | None = None
        """The settings to reopen the app with, if it exits to switch to another context or namespace."""

        self._held_notifications: list[Callable[[], None]] = []
        """Those that arrived while another program had the terminal, where they would have expired unseen."""
        self._open_questions = 0
        self._quit_dialog: DOMNode | None = None
        self._alarm = QuorumAlarm(self.bell)
        self._attention_bell = AttentionBell(self.bell)
        self._main: MainScreen | None = None
        self._diff_filter = TerminalDiffFilter()
        self.output_filter = self._diff_filter

        for theme in THEMES:
            self.register_theme(theme)
        initial_theme = resolve_initial_theme(session.settings, session.config, self.available_themes)
        self.theme = initial_theme
        self._initial_theme = initial_theme

        self.aliases = dict(session.config.keys)
        is_guarded = session.config.resolve_context(self.context_name).confirm
        self.guard_confirmation = self.context_name if is_guarded else ""
        """The word that confirmation dialogs require in this context, or "". See `GuardedApp`."""
        timezone.set_zone(session.config.screen.time_zone)
        if session.config.screen.reduced_motion:
            self.animation_level = "none"

    def get_css_variables(self) -> dict[str, str]:
        return adapt_variables(super().get_css_variables(), self.current_theme)

    def refresh_css(self, animate: bool = True) -> None:
        """Only set the theme's variables while there is no screen. Textual would parse the app's styles twice."""
        if self.screen_stack:
            super().refresh_css(animate)
        else:
            self.stylesheet.set_variables(self.get_css_variables())

    async def _save_theme_choice(self, theme: Theme) -> None:
        if theme.name != self._initial_theme:
            self._initial_theme = ""
            await asyncio.to_thread(_save_theme, self.session, theme.name)

    def on_descendant_focus(self, event: events.DescendantFocus) -> None:
        if self.session.config.screen.reduced_motion and isinstance(event.widget, Input):
            event.widget.cursor_blink = False

    def get_default_screen(self) -> Screen[object]:
        self._main = MainScreen(self.session, self.painter, self.diagnosis, self.operation_runner, self._fault_injector)
        self.painter.subscribe(self._update_alarm)
        return cast("Screen[object]", self._main)

    def prepare_screen(self, screen: Screen[Any]) -> None:
        """Add the top line, so that no screen or dialog can change something without showing the context."""
        super().prepare_screen(screen)
        if not isinstance(screen, HasOwnTopLine):
            ensemble = self._main.ensemble if self._main is not None else None
            key = ensemble.key if ensemble is not None else None
            screen.compose_add_child(TopLine(self.session, self.painter, key))

    def on_ready(self) -> None:
        self.app_resume_signal.subscribe(self, self._catch_up_after_resume)  # pyright: ignore[reportUnknownMemberType]  # App[Unknown]
        self.screen_change_signal.subscribe(self, _release_closed_screens)  # pyright: ignore[reportUnknownMemberType]
        self.theme_changed_signal.subscribe(self, self._save_theme_choice)
        if (theme := self.session.config.screen.theme) and theme not in self.available_themes:
            message = f"config.toml: unknown theme {theme!a}. Press : and type theme to list the themes."
            self.notify(message, severity="warning", markup=False)
        self.session.start_streams()
        self.run_worker(self.painter.run, name="painter")

    def on_resize(self, event: events.Resize) -> None:
        self._diff_filter.forget()  # the terminal may have reflowed its lines, or shown another program
        covered = any(isinstance(screen, TooSmallScreen) for screen in self.screen_stack)
        if is_too_small(event.size) and not covered:
            self.push_screen(TooSmallScreen(self.session))

    def hides_background_screens(self) -> bool:
        """Return whether the top screen is opaque.

        Textual would redraw all of it for each change in the screen below: about 100 kB/s while logs scroll there.
        """
        stack = self.screen_stack
        return bool(stack) and stack[-1].styles.background.a == 1

    # -- unexpected errors

    def notify(
        self,
        message: str,
        *,
        title: str = "",
        severity: SeverityLevel = "information",
        timeout: float | None = None,
        markup: bool = True,
    ) -> None:
        if self.is_suspended:
            show = partial(self.notify, message, title=title, severity=severity, timeout=timeout, markup=markup)
            self._held_notifications.append(show)
            return
        log_notification(severity)
        duration = self.NOTIFICATION_TIMEOUT if timeout is None else timeout
        self.post_message(Notify(SafeNotification(message, title, severity, duration, markup=markup)))

    def report_error(self, error: Exception) -> str:
        """Write a crash report and return a sentence with its location. See `CrashReportingApp`."""
        if self._report_crash is None:
            raise error
        return self._report_crash(error)

    def _catch_errors(self, operation: str) -> AbstractContextManager[None]:
        """Return an error boundary for work that belongs to no pane. The main screen shows its errors."""
        return self._main.catch_errors(operation) if self._main is not None else nullcontext()

    def _collect_names(self, view: ClusterView) -> None:
        """Add the view's names. Deleted nodes and pods stay, because a run's messages still mention them."""
        self.short_names = self.short_names.extend((n.name for n in view.nodes), (pod.name for pod in view.pods))

    def _update_alarm(self, view: ClusterView) -> None:
        engine = self.session.engine
        run = engine.run if engine is not None else None
        with self._catch_errors("update the alarm"):
            self._alarm.update(run, view)
            self._attention_bell.update(run)

    def intercept_error(self, error: Exception) -> bool:
        if self._report_crash is None:
            return False
        if not isinstance(error, WorkerFailed):
            self._report_crash(error)
            return False

        worker = cast("Worker[object]", get_current_worker())
        if isinstance(worker.node, ErrorBoundaryMixin) and isinstance(error.error, Exception):
            worker.node.record_failure(worker.name, error.error)
            return True
        self._report_crash(error.error)
        return False

    async def run_action(
        self,
        action: "str | ActionParseResult",  # noqa: UP037  # Textual's alias is a string at run time
        default_namespace: DOMNode | None = None,
        namespaces: Mapping[str, DOMNode] | None = None,
    ) -> bool:
        # Textual runs and checks the actions of every pane in the app's message loop, outside the pane's boundary.
        is_app_action = isinstance(action, str) and action.startswith("app.")
        if is_app_action or not isinstance(default_namespace, ErrorBoundaryMixin):
            return await super().run_action(action, default_namespace, namespaces)
        with default_namespace.catch_errors(f"key {action}"):
            return await super().run_action(action, default_namespace, namespaces)
        return True

    def panic(self, *renderables: RenderableType) -> None:  # noqa: ARG002  # overrides
        """Exit without printing the error, which may contain secrets. The caller of `run` reports it."""
        super().panic()

    # -- keys and commands

    async def on_event(self, event: events.Event) -> None:
        """Hold input until all panes exist, and split alt with a letter or digit into Escape followed by that key.

        A key pressed within 0.1 s after Escape arrives as that key with alt, because a terminal sends the same bytes
        for both. The app has no alt bindings, so the user meant the two keys.
        """
        if isinstance(event, events.InputEvent) and self._main is not None:
            await self._main.wait_until_started()
        if isinstance(event, events.Key) and not event.is_forwarded and _is_alt_alphanumeric(event):
            await super().on_event(build_key_event("escape", "\x1b", event.time))
            event = build_key_event(event.character or "", event.character or "", event.time)
        await super().on_event(event)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        if action == "contexts":
            return not self.session.settings.served
        if action == "inject_fault":
            return self._fault_injector is not None and isinstance(self.screen, MainScreen)
        return True

    def action_inject_fault(self) -> None:
        """Open the fault injection menu of a demo cluster."""
        if self._fault_injector is not None:
            self.push_screen(FaultMenuScreen(self._fault_injector))

    def action_contexts(self, asks_namespace: bool = False) -> None:
        if self._admit_switch():
            session = self.session
            screen = ContextsScreen(
                session.settings, session.context, self.context_names, asks_namespace=asks_namespace
            )
            self.push_screen(screen, self._switch_to)

    async def _choose_namespace(self, namespace: str | None = None) -> None:
        if namespace is None:
            await self._run_on_main_screen("app.contexts(True)")
        elif error := find_namespace_error(namespace):
            self.notify(error, severity="warning")
        elif self._admit_switch():
            session = self.session
            self._switch_to(build_switch_settings(session.settings, session.context, self.context_name, namespace))

    def _admit_switch(self) -> bool:
        """Return whether the context or the namespace can be switched now. If not, tell the user."""
        engine = self.session.engine
        has_active_run = engine is not None and not engine.run.status.has_ended
        if self.operation_runner.active_run is None and not has_active_run:
            return True
        message = "Cannot switch context during a run or an operation. Wait for it, or start a second zktui."
        self.notify(message, severity="warning")
        return False

    def _switch_to(self, settings: Settings | None) -> None:
        if settings is not None:
            self.next_settings = settings
            self.exit()

    def on_run_screen_resume_requested(self, event: RunScreen.ResumeRequested) -> None:
        event.screen.replace_with(UnfinishedScreen(self.session, (event.run,), event.run.run_id))

    def _catch_up_after_resume(self, _: object) -> None:
        self.action_redraw()
        held = self._held_notifications
        self._held_notifications = []
        for show in held:
            show()

    def action_redraw(self) -> None:
        """Redraw the whole screen, in case another program has written over it."""
        self._diff_filter.forget()
        self.screen.refresh()

    def action_help(self) -> None:
        hints = build_key_hints(self.screen.active_bindings.values(), every_key=True)
        self.push_screen(HelpScreen(hints, self.aliases))

    def count_open_questions(self, change: int) -> None:
        """See `WaitingApp`. A run that is to be left unattended keeps waiting until zktui has detached from it."""
        self._open_questions += change
        is_open = self._open_questions > 0 or self.leave_unattended
        if (engine := self.session.engine) is not None:
            engine.set_question_open(is_open=is_open)
        if (run := self.operation_runner.latest) is not None:
            run.operation.is_question_open = is_open

    async def action_quit(self) -> None:
        """Exit the app. If that would lose an edit, or a run or an operation is in progress, ask first."""
        if self._quit_dialog in self.screen_stack:
            return
        if any(isinstance(screen, HoldsEdit) and screen.has_edit for screen in self.screen_stack):
            self._quit_dialog = confirm_discard(self, self._quit_unless_busy, yes_label="discard and quit")
        else:
            self._quit_unless_busy()

    def _quit_unless_busy(self) -> None:
        engine = self.session.engine
        if self.operation_runner.active_run is not None:
            self._confirm_quit_during_operation(self.operation_runner.active_run)
        elif engine is not None and not engine.run.status.has_ended:
            self._confirm_quit_during_run(engine)
        else:
            self.exit()

    def _confirm_quit_during_run(self, engine: Engine) -> None:
        def on_chosen(choice: QuitChoice | None) -> None:
            if choice == "abort":
                engine.send_command(RunCommand(CommandKind.ABORT))
            self.leave_unattended = choice == "unattended"
            if choice is not None:
                self.exit()

        dialog = LeaveScreen(lambda: engine.run)
        self._quit_dialog = dialog
        ask_whether_to_stop(self, dialog, on_chosen)

    def _confirm_quit_during_operation(self, run: OperationRun) -> None:
        async def quit_once_stopped() -> None:
            await self.operation_runner.stop()
            self._quit_unless_busy()

        def on_answered(confirmed: bool | None) -> None:
            if confirmed:
                run.operation.stop()
                self.run_worker(quit_once_stopped, name="quit")

        dialog = QuestionScreen(build_operation_question(run), partial(build_operation_question, run))
        self._quit_dialog = dialog
        ask_whether_to_stop(self, dialog, on_answered)

    def _notify_operation_ended(self, run: OperationRun) -> None:
        self.diagnosis.run_scanner.request_scan()  # A rollout that was stopped is now paused.
        # The operation's own screen already shows the result.
        if run.result is not None and self.is_running and not isinstance(self.screen, OperationScreen):
            severity = "information" if run.result.succeeded else "warning"
            self.notify(f"{run.operation.title}: {run.result.text}", severity=severity, markup=False)

    def action_command_palette(self) -> None:
        if not isinstance(self.screen, Palette):
            self.push_screen(Palette(self.get_system_commands(self.screen)))

    def search_themes(self) -> None:
        commands = [ViewCommand(name, "", partial(setattr, self, "theme", name)) for name in self.available_themes]
        self.push_screen(Palette(commands, "Search for themes…"))

    def get_system_commands(self, screen: Screen[object]) -> Iterable[Command]:
        """Yield the palette's commands: the keys of the screen's tasks, the commands without a key, and other keys."""
        key_commands = self._build_key_commands(screen)
        yield from (command for command in key_commands.values() if not command.is_minor)
        if isinstance(screen, MainScreen):
            yield from screen.get_palette_commands()

        if not screen.is_modal and not isinstance(screen, HoldsEdit):  # these commands close the screen
            for title, action in MAIN_VIEWS.items():
                is_disabled = self.session.settings.served and action.startswith("app.contexts")
                if title not in key_commands and not is_disabled:
                    yield ViewCommand(title, "", partial(self._run_on_main_screen, action))
            if "Maintain" not in key_commands:
                yield Command("Maintain", "", partial(self._run_on_main_screen, "maintain"))
            if not self.session.settings.served:
                yield ArgumentCommand("Namespace", "Also: ns NAME", self._choose_namespace, is_minor=True)

        yield from (command for command in key_commands.values() if command.is_minor)
        yield ViewCommand("Theme", "Change the color theme", self.action_change_theme, is_minor=True)
        take_screenshot = partial(self.set_timer, 0.1, self._take_screenshot)
        yield Command("Screenshot", "Save this screen as an SVG", take_screenshot, is_minor=True)

    def _build_key_commands(self, screen: Screen[object]) -> dict[str, Command]:
        """Build a palette command for each of the screen's key bindings, by its description, in the help's order."""
        commands: dict[str, Command] = {}
        for hint, topic, phrase in describe_keys(build_key_hints(screen.active_bindings.values())):
            is_main = hint.owner is MainScreen
            is_listed = hint.action not in MEMBER_ACTIONS if is_main else hint.show
            if not hint.enabled or not is_listed or hint.click_key in ("colon", "ctrl+c"):
                continue

            changes_nothing = is_main and hint.click_key not in CHANGING_KEYS
            command_type = ViewCommand if changes_nothing else Command
            press = partial(self.simulate_key, hint.click_key)
            command = command_type(hint.description, f"{phrase} ({hint.keys})", press, is_minor=topic in GENERAL_TOPICS)
            commands.setdefault(hint.description, command)
        return commands

    async def _run_on_main_screen(self, action: str) -> None:
        """Close the other screens, as Escape would. A run or an operation continues."""
        for screen in reversed(self.screen_stack[1:]):
            screen.dismiss()
        if not await self.run_action(action, self._main):
            self.notify("No PDB found." if action == "budget" else "No ensemble found.", severity="warning")

    def _take_screenshot(self) -> None:
        self.deliver_screenshot()


def _release_closed_screens(_screen: object) -> None:
    clear_styles_cache()


def _is_alt_alphanumeric(event: events.Key) -> bool:
    """Return whether the key is alt with a letter or digit, whose key name is the character itself."""
    character = event.character or ""
    return event.key.startswith("alt+") and len(character) == 1 and character.isalnum()


def resolve_initial_theme(settings: Settings, config: UserConfig, available: Collection[str]) -> str:
    """Return the theme from `--theme`, or else the last choice or the configured theme, whichever is newer.

    Raise UsageError if the flag names an unknown theme.
    """
    preferred = settings.theme
    configured = config.screen.theme
    if preferred and preferred not in available:
        raise UsageError(f"Unknown theme {preferred}.", f"Choose one of: {', '.join(sorted(available))}.")

    with suppress(OSError, ValueError):
        chosen, configured_then = read_regular_file(settings.state_dir / THEME_FILE).decode().split("\n")
        if not preferred and configured_then == configured:
            preferred = chosen
    return next(name for name in (preferred, configured, DARK_THEME.name) if name and name in available)


def _save_theme(session: Session, name: str) -> None:
    with suppress(OSError):
        session.settings.state_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        (session.settings.state_dir / THEME_FILE).write_text(f"{name}\n{session.config.screen.theme}")
