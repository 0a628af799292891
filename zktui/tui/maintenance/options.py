"""The editor for a maintenance's options, which have the names of `kubectl drain` flags where those exist."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import ClassVar

from msgspec import Struct
from msgspec.structs import replace
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import Static

from zktui.core.kube.labels import parse_selector
from zktui.maintenance.model.options import (
    NO_HOLD,
    OPTION_SPECS_BY_FIELD,
    ExecCommand,
    Hold,
    HoldKind,
    NodeCheck,
    Options,
    Until,
)
from zktui.maintenance.planner.document.overview import format_hold
from zktui.tui.maintenance.work_dialogs import COMMAND_EXAMPLE
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets import table
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin
from zktui.tui.widgets.prompt import Prompt, PromptInput
from zktui.tui.widgets.table import Grid, TableCell, TableLayout
from zktui.util.redact import redact_secrets
from zktui.util.text import format_duration

MAX_DIGITS = 6
FRAME_HEIGHT = 8
"""The dialog's lines besides the options: border, padding, header, summary, prompt and keys."""


class OptionsDraft(Struct, frozen=True):
    """The options while they are being edited."""

    options: Options = Options()
    is_hold_chosen: bool = False
    """Whether the user has set the hold. Otherwise it is zero with --exec or --until, and asks without them."""

    def apply(self, options: Options) -> OptionsDraft:
        """Return the draft after an edit of one option."""
        if self.is_hold_chosen or options.hold != self.options.hold:
            return OptionsDraft(options, is_hold_chosen=True)
        return OptionsDraft(replace(options, hold=NO_HOLD if options.has_work else Hold()))


class OptionEditor(Struct, frozen=True):
    """Describes how one option is displayed and edited: by cycling through presets, or by typing seconds or text."""

    field: str
    format_value: Callable[[Options], str]
    list_presets: Callable[[Options], Sequence[Options]]
    """Lists the values that the arrow keys cycle through. The first also applies when all digits are erased."""
    with_seconds: Callable[[Options, int], Options] | None = None
    get_seconds: Callable[[Options], float] | None = None
    get_text: Callable[[Options], str] = lambda _: ""
    with_text: Callable[[Options, str], Options] | None = None
    """For a text option, returns the options with that text. Raises ValueError if the text is invalid."""
    placeholder: str = ""
    danger: bool = False

    @property
    def name(self) -> str:
        return OPTION_SPECS_BY_FIELD[self.field].name

    @property
    def summary(self) -> str:
        return OPTION_SPECS_BY_FIELD[self.field].summary


def _build_flag_editor(field: str, *, danger: bool = True) -> OptionEditor:
    def format_value(options: Options) -> str:
        return "yes" if getattr(options, field) else "no"

    def list_presets(options: Options) -> Sequence[Options]:
        return [replace(options, **{field: False}), replace(options, **{field: True})]

    return OptionEditor(field, format_value, list_presets, danger=danger)


def _list_hold_presets(options: Options) -> Sequence[Options]:
    timed_holds = [Hold(HoldKind.SECONDS, seconds) for seconds in (60.0, 300.0, 900.0, 3600.0)]
    first_holds = (NO_HOLD, Hold()) if options.has_work else (Hold(),)
    return [replace(options, hold=hold) for hold in (*first_holds, *timed_holds, Hold(HoldKind.LEAVE))]


def _list_timeout_presets(options: Options) -> Sequence[Options]:
    return [replace(options, timeout=seconds) for seconds in (0.0, 60.0, 300.0, 900.0, 3600.0)]


def _list_skip_wait_presets(options: Options) -> Sequence[Options]:
    return [replace(options, skip_wait_for_delete_timeout=seconds) for seconds in (0, 60, 300, 900)]


def _list_spare_presets(options: Options) -> Sequence[Options]:
    return [replace(options, spare=voters) for voters in (None, 0, 1, 2)]


def _list_dwell_presets(options: Options) -> Sequence[Options]:
    return [replace(options, dwell=seconds) for seconds in (None, 5.0, 10.0, 30.0, 60.0)]


def _format_grace_period(options: Options) -> str:
    if options.grace_period is None:
        return "pod default"
    return format_duration(options.grace_period) if options.grace_period else "0s (not allowed for members)"


def _list_grace_period_presets(options: Options) -> Sequence[Options]:
    return [replace(options, grace_period=seconds) for seconds in (None, 0, 10, 30, 60, 300)]


def _with_pod_selector(options: Options, text: str) -> Options:
    parse_selector(text)
    return replace(options, pod_selector=text.strip())


def _with_command(options: Options, text: str) -> Options:
    return replace(options, exec=ExecCommand(text) if text.strip() else None)


def _format_checks(options: Options) -> str:
    return ", ".join(check for check in NodeCheck if check in options.no_wait_for)


def _with_checks(options: Options, text: str) -> Options:
    names = text.replace(",", " ").split()
    if unknown := [name for name in names if name not in tuple(NodeCheck)]:
        raise ValueError(f"{unknown[0]} is not one of {', '.join(NodeCheck)}")
    return replace(options, no_wait_for=frozenset(map(NodeCheck, names)))


def _list_hold_timeout_presets(options: Options) -> Sequence[Options]:
    return [replace(options, hold_timeout=limit) for limit in (Options().hold_timeout, 3600.0, 0.0, 300.0, 900.0)]


OPTION_EDITORS = (
    _build_flag_editor("ignore_daemonsets", danger=False),
    _build_flag_editor("delete_emptydir_data"),
    _build_flag_editor("force"),
    _build_flag_editor("accept_outage"),
    OptionEditor(
        "hold",
        lambda options: format_hold(options.hold),
        _list_hold_presets,
        lambda options, seconds: replace(options, hold=Hold(HoldKind.SECONDS, float(seconds))),
        lambda options: options.hold.seconds,
    ),
    OptionEditor(
        "timeout",
        lambda options: format_duration(options.timeout) if options.timeout else "none",
        _list_timeout_presets,
        lambda options, seconds: replace(options, timeout=float(seconds)),
        lambda options: options.timeout,
    ),
    OptionEditor(
        "grace_period",
        _format_grace_period,
        _list_grace_period_presets,
        lambda options, seconds: replace(options, grace_period=seconds),
        lambda options: options.grace_period or 0,
    ),
    OptionEditor(
        "skip_wait_for_delete_timeout",
        lambda options: (
            format_duration(options.skip_wait_for_delete_timeout) if options.skip_wait_for_delete_timeout else "none"
        ),
        _list_skip_wait_presets,
        lambda options, seconds: replace(options, skip_wait_for_delete_timeout=seconds),
        lambda options: options.skip_wait_for_delete_timeout,
        danger=True,
    ),
    OptionEditor(
        "pod_selector",
        lambda options: options.pod_selector or "all pods",
        lambda options: [options],
        get_text=lambda options: options.pod_selector,
        with_text=_with_pod_selector,
        placeholder="for example: app=web,tier in (a,b)",
    ),
    OptionEditor(
        "spare",
        lambda options: "automatic" if options.spare is None else str(options.spare),
        _list_spare_presets,
        danger=True,
    ),
    OptionEditor(
        "dwell",
        lambda options: "syncLimit" if options.dwell is None else format_duration(options.dwell),
        _list_dwell_presets,
        lambda options, seconds: replace(options, dwell=float(seconds)),
        lambda options: options.dwell or 0.0,
        danger=True,
    ),
    _build_flag_editor("cordon_ahead", danger=False),
    _build_flag_editor("keep_node", danger=False),
    _build_flag_editor("probe", danger=False),
    _build_flag_editor("probe_writes", danger=False),
    OptionEditor(
        "exec",
        lambda options: redact_secrets(options.exec.template) if options.exec is not None else "none",
        lambda options: [options],
        get_text=lambda options: options.exec.template if options.exec is not None else "",
        with_text=_with_command,
        placeholder=COMMAND_EXAMPLE,
    ),
    OptionEditor(
        "until",
        lambda options: options.until or "none",
        lambda options: [replace(options, until=until) for until in (None, *Until)],
    ),
    OptionEditor(
        "hold_timeout",
        lambda options: format_duration(options.hold_timeout) if options.hold_timeout else "none",
        _list_hold_timeout_presets,
        lambda options, seconds: replace(options, hold_timeout=float(seconds)),
        lambda options: options.hold_timeout,
    ),
    OptionEditor(
        "no_wait_for",
        lambda options: _format_checks(options) or "none",
        lambda options: [options],
        get_text=_format_checks,
        with_text=_with_checks,
        placeholder=", ".join(NodeCheck),
        danger=True,
    ),
)
WORK_FIELDS = ("exec", "until", "hold_timeout", "hold", "no_wait_for")
"""The options for a drained node, in the order in which they apply."""


def list_editors(*, can_exec: bool, work_only: bool = False) -> list[OptionEditor]:
    """Return the editors to offer: all, or those of `WORK_FIELDS`."""
    editors = {editor.field: editor for editor in OPTION_EDITORS if can_exec or editor.field != "exec"}
    return [editors[field] for field in (WORK_FIELDS if work_only else editors) if field in editors]


class OptionGrid(Grid):
    """The table of options.

    It binds all keys itself, because handlers and priority bindings would overtake the keys typed before them.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "screen.done", "Apply", show=False),
        Binding("space,right", "screen.cycle_value(1)", "Next value", show=False),
        Binding("left", "screen.cycle_value(-1)", "Previous value", show=False),
        Binding("backspace", "screen.erase", "Delete a digit", show=False),
        *(Binding(digit, f"screen.digit('{digit}')", "Type seconds", show=False) for digit in "0123456789"),
    ]


class OptionPrompt(Prompt):
    """A prompt that hands over its text at once. A second Enter would overtake a message, and the text be lost."""

    def __init__(self, apply_text: Callable[[str], None]) -> None:
        super().__init__()
        self._apply_text = apply_text

    def submit(self) -> None:
        super().submit()
        self._apply_text(self.query_one(PromptInput).value)


class OptionsScreen(ErrorBoundaryMixin, ModalScreen[OptionsDraft | None]):
    """Edits the options and returns them, or None if the user presses Escape."""

    ERROR_SUBJECT = "The options dialog"
    ERROR_HINT = "Press esc to close it."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "cancel", "Cancel", show=False),
    ]
    DEFAULT_CSS = """
    OptionsScreen { align: center middle; background: $background 60%; }
    OptionsScreen > Vertical {
        width: 78; max-width: 98%; max-height: 100%;
        background: $background; border: round $primary; border-title-style: bold; padding: 1 1 0 1;
    }
    OptionsScreen Grid { height: 1fr; }
    OptionsScreen #summary { height: 1; margin: 1 0 0 0; padding: 0 2; color: $text-muted; }
    OptionsScreen #keys { padding: 0 2; height: auto; }
    """

    def __init__(self, draft: OptionsDraft, editors: Sequence[OptionEditor], title: str = "Options") -> None:
        super().__init__()
        self._draft = draft
        self._editors = editors
        self._title = title
        self._prompt = OptionPrompt(self._apply_text)
        self._typing = False
        """Whether the next digit continues the current number rather than starting a new one."""

    def compose(self) -> ComposeResult:
        with Vertical() as box:
            box.border_title = self._title
            box.styles.height = len(self._editors) + FRAME_HEIGHT
            yield OptionGrid(OPTIONS_TABLE.columns, id="options")
            yield Static(id="summary")
            yield self._prompt
            keys = (("space", "change"), ("0-9", "type seconds"), ("enter", "apply"), ("esc", "cancel"))
            hints = [
                span for key, description in keys for span in (Span(f"{key} ", Tone.KEY), Span(f"{description}   "))
            ]
            yield Static(to_content(*hints), id="keys")

    @property
    def options(self) -> Options:
        return self._draft.options

    def _apply(self, options: Options) -> None:
        self._draft = self._draft.apply(options)
        self._paint()

    def on_mount(self) -> None:
        self._paint()
        self.query_one(Grid).focus()

    def _paint(self) -> None:
        self.query_one(Grid).set_rows(
            [OPTIONS_TABLE.build_row(editor.name, editor, self.options) for editor in self._editors]
        )
        self.query_one("#summary", Static).update(to_content(self._current_editor.summary))

    def on_grid_cursor_moved(self) -> None:
        self._typing = False
        self._paint()

    @property
    def _current_editor(self) -> OptionEditor:
        return self._editors[self.query_one(Grid).cursor_line]

    def action_cycle_value(self, step: int) -> None:
        self._typing = False
        editor = self._current_editor
        if editor.with_text is not None:
            self._prompt.ask(editor.name, editor.name, editor.placeholder, editor.get_text(self.options))
            return
        presets = list(editor.list_presets(self.options))
        index = presets.index(self.options) if self.options in presets else 0 if step < 0 else -1
        self._apply(presets[(index + step) % len(presets)])

    def action_digit(self, digit: str) -> None:
        was_typing, self._typing = self._typing, True
        self._edit_seconds(lambda seconds: f"{seconds if was_typing else ''}{digit}")

    def action_erase(self) -> None:
        self._typing = True
        self._edit_seconds(lambda seconds: str(seconds)[:-1])

    def _edit_seconds(self, edit: Callable[[int], str]) -> None:
        editor = self._current_editor
        if editor.with_seconds is None or editor.get_seconds is None:
            return
        digits = edit(int(editor.get_seconds(self.options)))[:MAX_DIGITS]
        self._apply(editor.with_seconds(self.options, int(digits)) if digits else editor.list_presets(self.options)[0])

    def on_prompt_changed(self, event: Prompt.Changed) -> None:
        self._parse_text(event.text)

    def _apply_text(self, text: str) -> None:
        """Apply the text. If it is invalid, keep the option, and show the error until the cursor moves."""
        if (options := self._parse_text(text)) is not None:
            self._apply(options)

    def on_prompt_cancelled(self) -> None:
        self._paint()

    def on_prompt_blurred(self) -> None:
        self._paint()

    def _parse_text(self, text: str) -> Options | None:
        """Return the options with this text applied. If it is invalid, show the error and return None."""
        editor = next(editor for editor in self._editors if editor.name == self._prompt.purpose)
        assert editor.with_text is not None, "only text options open the prompt"
        help_line = self.query_one("#summary", Static)
        try:
            options = editor.with_text(self.options, text)
        except ValueError as error:
            help_line.update(to_content(Span(f"! {error}", Tone.BLOCKED)))
            return None
        help_line.update(to_content(editor.summary))
        return options

    def action_cancel(self) -> None:
        self.dismiss(None)

    def action_done(self) -> None:
        self.dismiss(self._draft)


def _build_value_cell(editor: OptionEditor, options: Options) -> TableCell:
    value = editor.format_value(options)
    changed = value != editor.format_value(Options())
    tone = (Tone.WAITING if editor.danger else Tone.SAFE) if changed else Tone.PLAIN
    return table.build_cell(value, tone)


OPTIONS_TABLE = TableLayout[OptionEditor, Options](
    (Column("OPTION", 28), lambda editor, _: table.build_cell(editor.name)),
    (Column("VALUE", 16, 44), _build_value_cell),
)
