"""Second screen: the plan, read fresh and judged; nothing has been changed yet."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import ClassVar

from msgspec import Struct
from msgspec.structs import replace
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical

from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import Action, FindingLevel, Options, Plan
from zktui.maintenance.model.unknown_servers import get_confirmation
from zktui.session import Session
from zktui.tui.maintenance import dialogs
from zktui.tui.maintenance import plan_view as words
from zktui.tui.maintenance.base_screen import WizardScreen
from zktui.tui.maintenance.dialogs import NoteScreen
from zktui.tui.maintenance.options import OptionsScreen
from zktui.tui.maintenance.panels.gates import noted
from zktui.tui.maintenance.panels.safety import Answer, Light
from zktui.tui.maintenance.panels.status_banner import Band
from zktui.tui.support.app_access import app_of
from zktui.tui.support.format import format_duration
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import Confirm
from zktui.tui.widgets.page import Page, Row, row
from zktui.util.text import format_count, join_names


class Wanted(Struct, frozen=True):
    """What is kept from one review to the next."""

    options: Options = Options()
    note: str = ""
    """Why, for anyone who looks at the run."""


class ReviewScreen(WizardScreen[Engine | Wanted | None]):
    """Answers the engine of a run that has begun, else what to keep for the next review."""

    STAGE = 1
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("s", "start", "Start"),
        Binding("k", "acknowledge", "Acknowledge"),
        Binding("f", "act", "Do it"),
        Binding("c", "cordon_ahead", "Cordon ahead"),
        Binding("o", "options", "Options"),
        Binding("n", "note", "Note"),
        Binding("r", "again", "Review again"),
        Binding("escape", "back", "Back"),
    ]

    def __init__(self, session: Session, nodes: Sequence[str], wanted: Wanted) -> None:
        super().__init__(session)
        self._names = tuple(nodes)
        self._options = wanted.options
        self._note = wanted.note
        self.plan: Plan | None = None
        """The plan on screen; None while it is being made."""
        self._done: Piece | None = None
        """What came of the last thing that zktui was told to do itself."""

    def compose_body(self) -> ComposeResult:
        with Vertical(id="body"):
            yield Band()
            page = Page(id="plan")
            page.entitle("Plan")
            yield page

    def on_mount(self) -> None:
        super().on_mount()
        self.say(Piece(f"  {join_names(self._names)}", Tone.STRONG))
        self.query_one(Page).focus()
        self.action_again()

    def fit_to_size(self) -> None:
        super().fit_to_size()
        self._paint()

    def action_again(self) -> None:
        """Read everything again, with the options as they are now."""
        self.run_worker(self._review, name="wizard: review", exclusive=True)

    async def _review(self) -> None:
        self.plan = None
        self._paint()
        self.refresh_bindings()
        self.plan = await self.session.maintenance.review(self._names, self._options)
        self._paint()
        self.refresh_bindings()
        self.query_one(Page).scroll_home(animate=False)

    def _paint(self) -> None:
        band, page = self.query_one(Band), self.query_one(Page)
        if self.plan is None:
            reading = "Reading nodes, pods, budgets, volumes and every member. Nothing is changed."
            band.tell(Answer(Light.IDLE, "…", "READING", reading))
            page.show([])
            return
        band.tell(words.answer(self.plan))
        done = [row(" ", [self._done]), row()] if self._done is not None else []
        page.show([*done, *noted(self._note), *words.rows(self.plan, self.narrow)])

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "start":
            plan = self.plan
            ready = (
                plan is not None
                and plan.can_start
                and not plan.unacknowledged
                and not self.session.maintenance.read_only
            )
            return True if ready else None
        if action == "acknowledge":
            return self.plan is not None and words.asked(self.plan) is not None
        if action == "act":
            return (
                self.plan is not None
                and words.offered(self.plan) is not None
                and not self.session.maintenance.read_only
            )
        if action == "cordon_ahead":
            return bool(self._names[1:])
        return super().check_action(action, parameters)

    def action_acknowledge(self) -> None:
        """One finding at a time. What stops the plan takes a typed word, and the plan is made again after it."""
        finding = words.asked(self.plan) if self.plan is not None else None
        if finding is None:
            return
        word, stops = get_confirmation(finding.code), finding.level is FindingLevel.STOP
        lines = [row("", [Piece(f"{words.sentence(word, finding)}.", Tone.STRONG)])]
        lines += [row("", [Piece(f"Instead: {finding.remedy}", Tone.DIM)])] if finding.remedy and not word else []

        def answered(yes: bool | None) -> None:
            if yes and self.plan is not None:
                accepted = self._options.acknowledged | {finding.code}
                self._options = replace(self._options, acknowledged=accepted)
                if stops:
                    self.action_again()
                    return
                self.plan = replace(self.plan, options=self._options)
                self._paint()
                self.refresh_bindings()

        title, yes = (f"Evict {word}?", "evict it") if word else ("Continue anyway?", "continue anyway")
        app_of(self).push_screen(Confirm(title, lines, yes, word=word, danger=True), answered)

    def action_act(self) -> None:
        """What a finding offers that zktui can do itself; then everything is read again."""
        offer = words.offered(self.plan) if self.plan is not None else None
        if offer is None:
            return

        def answered(yes: bool | None) -> None:
            if yes:
                self.run_worker(partial(self._act, offer), name="wizard: act", group="act")

        app_of(self).push_screen(dialogs.act(offer), answered)

    async def _act(self, offer: Action) -> None:
        try:
            self._done = Piece(await self.session.maintenance.remediate(offer, offer.confirmation), Tone.SAFE)
        except RunStartError as error:
            self._done = Piece(f"{error.message} {error.hint}".strip(), Tone.BLOCKED)
        self.action_again()

    def action_cordon_ahead(self) -> None:
        self._options = replace(self._options, cordon_ahead=not self._options.cordon_ahead)
        self.action_again()

    def action_options(self) -> None:
        app_of(self).push_screen(OptionsScreen(self._options), self._chosen)

    def _chosen(self, options: Options | None) -> None:
        if options is not None and options != self._options:
            self._options = options
            self.action_again()

    def action_note(self) -> None:
        def written(text: str | None) -> None:
            if text is not None:
                self._note = text
                self._paint()

        app_of(self).push_screen(NoteScreen(self._note), written)

    def action_start(self) -> None:
        if self.plan is None:
            return
        app_of(self).push_screen(_start(self.plan, self._note), self._confirmed)

    def _confirmed(self, yes: bool | None) -> None:
        if not yes or self.plan is None:
            return
        try:
            engine = self.session.maintenance.start(self.plan, self._note)
        except RunStartError as error:
            band = self.query_one(Band)
            band.tell(Answer(Light.BLOCKED, "✖", "NOT BEGUN", f"{error.message} {error.hint}".strip()))
            return
        self.dismiss(engine)

    def action_back(self) -> None:
        self.dismiss(Wanted(self._options, self._note))


def _start(plan: Plan, note: str) -> Confirm:
    """What is about to happen; a typed word where something is lost that can't be brought back."""
    names = join_names(node.name for node in plan.nodes)
    each = ", one at a time" if plan.nodes[1:] else ""
    cost = f"{format_count(plan.evictions, 'member eviction')}, {format_count(plan.elections, 'election')}."
    lines: list[Row] = [
        row("", [Piece(f"zktui will cordon and drain {names}{each}.", Tone.STRONG)]),
        row("", [Piece(cost.capitalize())]),
        row("", [Piece("You can pause or stop it at any time; a request already sent will finish.", Tone.DIM)]),
    ]
    lines += [row([Piece("Note: ", Tone.DIM)], [Piece(note)])] if note else []
    options = plan.options
    losses = [
        told
        for on, told in (
            (options.accept_outage, "The ensemble has no quorum while a member is away."),
            (options.delete_emptydir_data, "Data in emptyDir volumes is lost."),
            (options.force, "Pods without a controller do not come back."),
        )
        if on
    ]
    lines += [row("", [Piece(f"! {told}", Tone.WAITING)]) for told in losses]
    if options.timeout:
        lines.append(
            row(
                "",
                [
                    Piece(
                        f"It fails when one pod or one gate takes longer than {format_duration(options.timeout)}.",
                        Tone.DIM,
                    )
                ],
            )
        )
    word = (plan.ensembles[0].name if plan.ensembles else plan.nodes[0].name) if losses else ""
    return Confirm(f"Drain {names}?", lines, "start", word=word, danger=bool(losses))
