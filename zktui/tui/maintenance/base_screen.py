"""The base class of the wizard's screens, with the title line, the footer and the size thresholds."""

from typing import ClassVar

from textual import events, on
from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.content import Content
from textual.screen import Screen
from textual.widgets import Static

from zktui.session import Session
from zktui.tui.support.app_access import get_app, get_context_names
from zktui.tui.support.text import Span, join_spans, to_content
from zktui.tui.support.theme import Tone, apply_context_color
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.footer import KeyBar
from zktui.util.short_names import COMPACT_WIDTH

MIN_SPLIT_WIDTH = 100
MIN_SPLIT_HEIGHT = 28
TALL_HEIGHT = 45
MIN_HEADING_WIDTH = 38
STAGES = ("choose", "review", "run")


class WizardScreen[T](CancelOnRemoveMixin, Screen[T]):
    """A screen with a title line and a footer. It has the CSS class `-narrow` if panes do not fit side by side."""

    ERROR_SUBJECT = "This screen"
    ERROR_HINT = "A run in progress is not affected. Press esc, and open the screen again."
    has_own_top_line = True
    STAGE: ClassVar[int | None] = 0
    """The screen's index in `STAGES`, or None if it is not one of the stages."""
    DEFAULT_CSS = """
    WizardScreen { background: $background; }
    WizardScreen #title { height: 1; background: $panel; }
    WizardScreen #heading { width: 1fr; text-wrap: nowrap; text-overflow: ellipsis; }
    WizardScreen #context { width: auto; text-wrap: nowrap; }
    WizardScreen #body { height: 1fr; }
    WizardScreen Page, WizardScreen Grid {
        border-top: solid $border;
        border-title-color: $foreground;
        border-title-style: bold;
        border-subtitle-color: $text-muted;
        &:focus { border-top: heavy $primary; border-title-color: $text-primary; }
    }
    """

    def __init__(self, session: Session) -> None:
        super().__init__()
        self.session = session
        self._title_spans: tuple[Span, ...] = ()
        self._replacement: Screen[None] | None = None

    def compose(self) -> ComposeResult:
        with Horizontal(id="title") as title:
            apply_context_color(title, self.session.config.resolve_context(self.session.context.name).banner)
            yield Static(id="heading")
            yield Static(id="context")
        yield from self.compose_body()
        yield KeyBar()

    def compose_body(self) -> ComposeResult:
        """Yield the widgets between the title and the footer."""
        raise NotImplementedError

    @property
    def is_narrow(self) -> bool:
        return self.has_class("-narrow")

    def on_mount(self) -> None:
        self.fit_to_size()

    def on_resize(self) -> None:
        self.fit_to_size()

    def fit_to_size(self) -> None:
        self.set_class(self.size.width < MIN_SPLIT_WIDTH or self.size.height < MIN_SPLIT_HEIGHT, "-narrow")
        self.set_class(self.size.height >= TALL_HEIGHT, "-tall")
        self.query_one("#context", Static).update(self._render_context())

    def replace_with(self, screen: Screen[None]) -> None:
        """Replace this screen with another, once no dialog covers it. Textual would replace that dialog."""
        self._replacement = screen
        self._show_replacement()

    @on(events.ScreenResume)
    def _show_replacement(self) -> None:
        if self._replacement is not None and self.is_active:
            get_app(self).switch_screen(self._replacement)  # pyright: ignore[reportUnknownMemberType]  # Screen[Unknown]

    def set_title(self, *spans: Span) -> None:
        """Set the left part of the title line to the stages, followed by `spans`."""
        title = (Span(" "), *self._format_stages(), *spans)
        if title != self._title_spans:
            self._title_spans = title
            self.query_one("#heading", Static).update(to_content(*title))

    def _format_stages(self) -> list[Span]:
        if self.STAGE is None:
            return []
        if self.is_narrow:
            return [Span(f"{STAGES[self.STAGE]} ", Tone.STRONG)]

        current = STAGES[self.STAGE]
        labels = [[Span(f"{stage} ", Tone.STRONG if stage == current else Tone.DIM)] for stage in STAGES]
        return join_spans(Span("› ", Tone.DIM), labels)

    def _render_context(self) -> Content:
        """Show the context, shortened only if it would leave the heading too little room."""
        room = max(COMPACT_WIDTH, get_app(self).size.width - MIN_HEADING_WIDTH - 2)
        name = get_context_names(self).shorten(self.session.context.name, room)
        spans = [Span(f" {name} ", Tone.DIM)]
        if self.session.maintenance.read_only:
            spans.append(Span(" READ-ONLY ", Tone.WAITING))
        return to_content(*spans)

    def action_back(self) -> None:
        self.dismiss()
