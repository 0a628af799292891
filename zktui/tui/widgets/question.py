"""A confirmation dialog about something that changes while the user reads it."""

from collections.abc import Callable, Sequence

from msgspec import Struct

from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.page import PageRow, build_row

REFRESH_INTERVAL = 0.2


class Question(Struct, frozen=True):
    """The content of a `ConfirmScreen`, whose constructor describes the fields."""

    title: str
    lines: Sequence[PageRow]
    yes_label: str
    no_label: str = "cancel"
    confirmation: str = ""
    danger: bool = False
    unguarded: bool = False


class Withdrawal(Struct, frozen=True):
    """Why a question can no longer be confirmed."""

    reason: str
    detail: str | None = None


class QuestionScreen(ConfirmScreen):
    """A dialog whose text follows `refresh`.

    A withdrawn question stays open until the user closes it. Otherwise the keys that were meant for it would reach the
    screen below.
    """

    def __init__(self, question: Question, refresh: Callable[[], Question | Withdrawal] | None = None) -> None:
        super().__init__(
            question.title,
            question.lines,
            question.yes_label,
            question.no_label,
            confirmation=question.confirmation,
            danger=question.danger,
            unguarded=question.unguarded,
        )
        self._refresh_question = refresh

    def on_mount(self) -> None:
        if self._refresh_question is not None:
            self.set_interval(REFRESH_INTERVAL, self.guard_callback(self._update_question))

    def _update_question(self) -> None:
        if self._refresh_question is None:
            return
        current = self._refresh_question()
        if isinstance(current, Question):
            self.update_content(current.title, current.lines, current.yes_label)
            return

        lines = [build_row("", [Span(f"{current.reason} Nothing was changed.", Tone.WAITING)])]
        if current.detail is not None:
            lines.append(build_row("", current.detail))
        self.update_content("Nothing to confirm", lines, yes_label=None)

    def confirm(self) -> None:
        self._update_question()
        super().confirm()
