"""A small app that offers the other contexts if the current one is unreachable at the start. It needs no session."""

from dataclasses import replace
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.widgets import Static

from zktui.config.settings import Settings, UserConfig
from zktui.core.interfaces import ClusterContext
from zktui.tui.app import resolve_initial_theme
from zktui.tui.screens.contexts import ContextsScreen
from zktui.tui.support.text import Span, to_content
from zktui.tui.support.theme import THEMES, Tone, adapt_variables
from zktui.tui.widgets.ordered_keys import OrderedKeysApp
from zktui.tui.widgets.table import build_cell
from zktui.util.short_names import ShortNames

ADVICE = "Nothing was changed. Choose another context, or this one to try again."


class UnreachableScreen(ContextsScreen):
    """The list of contexts, below the reason why the last attempt to connect failed."""

    CURRENT_MARK = build_cell("✗ failed", Tone.BLOCKED)
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,q", "dismiss(None)", "Quit", key_display="q")]
    DEFAULT_CSS = """
    UnreachableScreen { align: left top; background: $background; }
    UnreachableScreen > Static { height: auto; max-height: 50%; padding: 1 2; }
    UnreachableScreen > GridPane#dialog { width: 1fr; max-width: 100%; height: 1fr; }
    """

    def __init__(self, settings: Settings, context: ClusterContext, reason: str) -> None:
        super().__init__(settings, context, ShortNames(context.contexts))
        self._reason = reason

    def compose(self) -> ComposeResult:
        headline = Span(f"✗ Cannot connect to context {self._cluster.name}.", Tone.BLOCKED)
        yield Static(Content("\n").join(map(to_content, (headline, self._reason, ADVICE))))
        yield from super().compose()

    def build_settings(self, context: str) -> Settings:
        """Keep the command line's namespace and ensemble, as if it had named the context."""
        return replace(self._settings, context=context)


class OfferContextsApp(OrderedKeysApp):
    """Exits once the user has chosen a context or has quit. `context` is the one that failed."""

    TITLE = "zktui"
    ENABLE_COMMAND_PALETTE = False

    def __init__(self, settings: Settings, config: UserConfig, context: ClusterContext, reason: str) -> None:
        super().__init__()
        self._list = UnreachableScreen(settings, context, reason)
        self.next_settings: Settings | None = None
        """The settings for the chosen context, or None if the user has quit."""
        self.aliases = dict(config.keys)
        for theme in THEMES:
            self.register_theme(theme)
        self.theme = resolve_initial_theme(settings, config, self.available_themes)

    def get_css_variables(self) -> dict[str, str]:
        return adapt_variables(super().get_css_variables(), self.current_theme)

    def on_mount(self) -> None:
        self.push_screen(self._list, self._finish)

    def _finish(self, settings: Settings | None) -> None:
        self.next_settings = settings
        self.exit()
