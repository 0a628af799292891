"""The interactive program: one app over one session."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import ClassVar, cast

from rich.console import RenderableType
from textual import events
from textual.actions import ActionParseResult
from textual.app import SystemCommand
from textual.binding import Binding, BindingType
from textual.dom import DOMNode
from textual.screen import Screen
from textual.theme import Theme
from textual.widgets import Input
from textual.worker import Worker, WorkerFailed, get_current_worker  # pyright: ignore[reportUnknownVariableType]  # open

from zktui.config.settings import Settings
from zktui.core.cache.view import ClusterView
from zktui.core.interfaces import FaultInjector
from zktui.maintenance.model.run import CommandKind, RunCommand
from zktui.session import Session
from zktui.tui.ensemble.bell import Alarm
from zktui.tui.operations.task import Doing, Works
from zktui.tui.screens.confirm_quit import LeaveScreen, Leaving
from zktui.tui.screens.main import MainScreen
from zktui.tui.screens.theme_choice import first_theme, remember_theme
from zktui.tui.screens.too_small import TooSmallScreen, too_small
from zktui.tui.support import timezone
from zktui.tui.support.repaint import Painter
from zktui.tui.support.terminal_diff import Terminal
from zktui.tui.support.text import Piece
from zktui.tui.support.textual_internals import clear_styles_cache
from zktui.tui.support.theme import SIXTEEN, THEMES, Tone, readable
from zktui.tui.widgets.error_boundary import Contained
from zktui.tui.widgets.footer import Key, keys_of
from zktui.tui.widgets.key_queue import Keyboard
from zktui.tui.widgets.page import row


class ZktuiApp(Keyboard):
    """Paints what the session's store holds. It begins the session's streams, where nobody has, once the first
    frame is on the screen.

    `on_fault` writes each unexpected error down, and returns the sentence that says where. One that came up in a pane
    is told there and ends nothing; after any other the app ends, with return code 1, and says nothing of it itself.
    Without `on_fault` every one ends it.
    `breaker` is there on a rehearsal cluster alone. Raises UsageError when the settings name a theme that does not
    exist.
    """

    TITLE = "zktui"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("colon", "command_palette", "Command"),
        Binding("b", "break", "Break something"),
        Binding("question_mark", "help", "Help"),
        Binding("ctrl+l", "redraw", "Redraw", show=False),
        Binding("q", "quit", "Quit"),
    ]

    def __init__(
        self,
        session: Session,
        on_fault: Callable[[BaseException], str] | None = None,
        breaker: FaultInjector | None = None,
    ) -> None:
        super().__init__()
        self._breaker = breaker
        self.session = session
        self._on_fault = on_fault
        self.painter = Painter(session.store, lambda: self._containing("judge the newest facts"))
        self.works = Works(self._work_ended, self.keep)
        self.leaves_unattended = False
        """The program ends, and the run under way is to be left as it is."""
        self.switches_to: Settings | None = None
        """The screen ends to be opened again on another context or namespace."""
        self._alarm = Alarm(self.bell)
        self._main: MainScreen | None = None
        self.output_filter = self._terminal = Terminal()
        for theme in THEMES:
            self.register_theme(theme)
        self.theme = self._first_theme = first_theme(session, self.available_themes)
        self.aliases = dict(session.config.keys)
        self.guard_word = (
            session.context.context if session.config.resolve_context(session.context.context).confirm else ""
        )
        """See ui.kit.confirm.Guarded."""
        timezone.use(session.config.screen.time_zone)
        if session.config.screen.reduced_motion:
            self.animation_level = "none"

    def get_css_variables(self) -> dict[str, str]:
        variables, theme = super().get_css_variables(), self.current_theme
        if theme.ansi:  # the terminal's own sixteen colours
            return variables | SIXTEEN
        return readable(variables, dark=theme.dark)

    async def _theme_chosen(self, theme: Theme) -> None:
        if theme.name != self._first_theme:
            self._first_theme = ""
            await asyncio.to_thread(remember_theme, self.session, theme.name)

    def on_descendant_focus(self, event: events.DescendantFocus) -> None:
        if self.session.config.screen.reduced_motion and isinstance(event.widget, Input):
            event.widget.cursor_blink = False

    def get_default_screen(self) -> Screen[object]:
        self._main = MainScreen(self.session, self.painter, self.works, self._breaker)
        self.painter.watch(self._watch_alarm)
        return cast("Screen[object]", self._main)

    def on_ready(self) -> None:
        self.app_resume_signal.subscribe(self, self._resumed)  # pyright: ignore[reportUnknownMemberType]  # App[Unknown]
        self.screen_change_signal.subscribe(self, _release_closed_screens)  # pyright: ignore[reportUnknownMemberType]
        self.theme_changed_signal.subscribe(self, self._theme_chosen)
        if (theme := self.session.config.screen.theme) and theme not in self.available_themes:
            self.notify(f"config.toml: there is no theme {theme!a}. : lists them.", severity="warning", markup=False)
        self.session.start_streams()
        self.run_worker(self.painter.run, name="painter")

    def on_resize(self, event: events.Resize) -> None:
        self._terminal.forget()  # it may have moved its lines about, or have shown another program
        covered = any(isinstance(screen, TooSmallScreen) for screen in self.screen_stack)
        if too_small(event.size) and not covered:
            self.push_screen(TooSmallScreen(self.session))

    def hides_background_screens(self) -> bool:
        """Return whether the top screen is opaque.

        Textual would redraw all of it for each change in the screen below: about 100 kB/s while logs scroll there.
        """
        stack = self.screen_stack
        return bool(stack) and stack[-1].styles.background.a == 1

    # -- unexpected errors

    def keep(self, error: Exception) -> str:
        """See ui.contained.Keeper."""
        if self._on_fault is None:
            raise error
        return self._on_fault(error)

    def _containing(self, what: str) -> AbstractContextManager[None]:
        """For what is done for no pane of its own: the main screen tells of it."""
        return self._main.containing(what) if self._main is not None else nullcontext()

    def _watch_alarm(self, view: ClusterView) -> None:
        engine = self.session.engine
        with self._containing("watch for an alarm"):
            self._alarm.watch(engine.run if engine is not None else None, view)

    def intercept_error(self, error: Exception) -> bool:
        if isinstance(error, WorkerFailed) and self._on_fault is not None:
            worker = cast("Worker[object]", get_current_worker())
            if isinstance(worker.node, Contained) and isinstance(error.error, Exception):
                worker.node.failed(worker.name, error.error)
                return True
        if self._on_fault is not None:
            self._on_fault(error.error if isinstance(error, WorkerFailed) else error)
        return False

    async def run_action(
        self,
        action: str | ActionParseResult,
        default_namespace: DOMNode | None = None,
        namespaces: Mapping[str, DOMNode] | None = None,
    ) -> bool:
        # Textual carries out the keys of every pane in the app's own message loop, and asks there whether they work.
        own = isinstance(action, str) and action.startswith("app.")
        if own or not isinstance(default_namespace, Contained):
            return await super().run_action(action, default_namespace, namespaces)
        with default_namespace.containing(f"key {action}"):
            return await super().run_action(action, default_namespace, namespaces)
        return True

    def panic(self, *renderables: RenderableType) -> None:  # noqa: ARG002  # overrides
        """Exit without printing the error, which may contain secrets. The caller of `run` reports it."""
        super().panic()

    # -- keys and commands

    async def on_event(self, event: events.Event) -> None:
        """Escape and the key after it, pressed within a tenth of a second, arrive as that key with alt.

        A terminal sends the same bytes for both. Nothing is bound to alt here, so that the two are meant.
        """
        if isinstance(event, events.Key) and not event.is_forwarded and _is_hasty(event):
            await super().on_event(events.Key("escape", "\x1b"))
            event = events.Key(event.character or "", event.character)
        await super().on_event(event)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        if action == "contexts":
            return not self.session.settings.served
        if action == "break":
            return self._breaker is not None and isinstance(self.screen, MainScreen)
        return True

    def action_break(self) -> None:
        """The menu of what can be broken, on a rehearsal cluster."""
        from zktui.tui.screens.fault_injection import BreakScreen  # noqa: PLC0415  # as below

        if self._breaker is not None:
            self.push_screen(BreakScreen(self._breaker))

    def action_contexts(self) -> None:
        from zktui.tui.screens.contexts import ContextsScreen  # noqa: PLC0415  # as below

        def chosen(settings: Settings | None) -> None:
            if settings is not None:
                self.switches_to = settings
                self.exit()

        engine = self.session.engine
        if self.works.under_way is not None or (engine is not None and not engine.run.status.has_ended):
            self.notify("A change is in progress here. Finish it first, or open a second zktui.", severity="warning")
        else:
            self.push_screen(ContextsScreen(self.session), chosen)

    def _resumed(self, _: object) -> None:
        self.action_redraw()

    def action_redraw(self) -> None:
        """The whole screen, as if nothing stood there: another program may have written over it."""
        self._terminal.forget()
        self.screen.refresh()

    def action_help(self) -> None:
        from zktui.tui.screens.help import HelpScreen  # noqa: PLC0415  # the first paint does not pay for it

        own = [Key(key, f"the same as {meant}", key, True, "YourKeys", False) for key, meant in self.aliases.items()]
        self.push_screen(HelpScreen([*keys_of(self.screen.active_bindings.values()), *own]))

    async def action_quit(self) -> None:
        """Leave; while a run or a work goes on, ask what is to become of it."""
        if self.works.under_way is not None:
            self._leave_work(self.works.under_way)
            return
        engine = self.session.engine
        if engine is None or engine.run.status.has_ended:
            self.exit()
            return

        def leave(how: Leaving | None) -> None:
            if how == "abort":
                engine.command(RunCommand(CommandKind.ABORT))
            self.leaves_unattended = how == "unattended"
            if how is not None:
                self.exit()

        if not isinstance(self.screen, LeaveScreen):
            self.push_screen(LeaveScreen(engine.run), leave)

    def _leave_work(self, doing: Doing) -> None:
        from zktui.tui.widgets.confirm import Confirm  # noqa: PLC0415  # as above

        async def finish() -> None:
            await self.works.finish()
            await self.action_quit()

        def answered(yes: bool | None) -> None:
            if yes:
                self.run_worker(finish, name="leave")

        lines = [row("", [Piece(f"{doing.work.title} is under way.", Tone.WAITING)])]
        lines.append(row("", [Piece("What is in flight is awaited; nothing else is begun. Then zktui ends.")]))
        if not isinstance(self.screen, Confirm):
            self.push_screen(Confirm("Stop it and leave?", lines, "stop it and leave", "stay", stops=True), answered)

    def _work_ended(self, doing: Doing) -> None:
        if doing.ending is not None and self.is_running:
            severity = "information" if doing.ending.done else "warning"
            self.notify(f"{doing.work.title}: {doing.ending.text}", severity=severity, markup=False)

    def get_system_commands(self, screen: Screen[object]) -> Iterable[SystemCommand]:
        """What works here by key, and what has no key."""
        for key in keys_of(screen.active_bindings.values()):
            if key.enabled and (key.show or key.owner == MainScreen.__name__) and key.words != "Command":
                yield SystemCommand(key.words, f"key {key.keys}", lambda press=key.press: self.simulate_key(press))
        if isinstance(screen, MainScreen):
            yield from screen.commands()
        yield SystemCommand("Theme", "Change the colours", self.action_change_theme)
        yield SystemCommand("Screenshot", "Save this screen as an SVG", lambda: self.set_timer(0.1, self._shoot))

    def _shoot(self) -> None:
        self.deliver_screenshot()


def _release_closed_screens(_screen: object) -> None:
    clear_styles_cache()


def _is_hasty(event: events.Key) -> bool:
    """Alt with a letter or a digit, whose key is the character itself."""
    character = event.character or ""
    return event.key.startswith("alt+") and len(character) == 1 and character.isalnum()
