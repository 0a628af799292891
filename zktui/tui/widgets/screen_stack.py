"""Makes a screen that is dismissed close itself, and no other screen."""

from functools import cached_property
from typing import Any

from textual.await_complete import AwaitComplete
from textual.screen import Screen

from zktui.tui.support.textual_internals import HookedApp


class SafeDismissalApp(HookedApp):
    """An app in which a second dismissal does nothing, and a covered screen closes once it is on top again.

    Textual's `Screen.dismiss` closes whichever screen is on top. After a double click or a fast Enter and Escape, that
    is another one, whose caller then never gets an answer.
    """

    @cached_property
    def _deferred_results(self) -> dict[Screen[Any], object]:
        return {}

    def prepare_screen(self, screen: Screen[Any]) -> None:
        def dismiss(result: object = None) -> AwaitComplete:
            if screen.is_active:
                return type(screen).dismiss(screen, result)
            if screen in self.screen_stack:
                self._deferred_results.setdefault(screen, result)
            return AwaitComplete.nothing()

        # This also covers Textual's own screens, such as the list of themes.
        vars(screen)["dismiss"] = dismiss

    def pop_screen(self) -> AwaitComplete:
        popped = super().pop_screen()
        if self.screen in self._deferred_results:
            self.screen.dismiss(self._deferred_results.pop(self.screen))
        return popped
