"""The wizard's second screen, which builds a plan from fresh reads and shows it before anything is changed."""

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
from zktui.tui.maintenance import dialogs, plan_view, work_review
from zktui.tui.maintenance.base_screen import WizardScreen
from zktui.tui.maintenance.dialogs import NoteScreen
from zktui.tui.maintenance.options import OptionsDraft, OptionsScreen, list_editors
from zktui.tui.maintenance.panels.gates import build_note_rows
from zktui.tui.maintenance.panels.safety import Headline, Severity
from zktui.tui.maintenance.panels.status_banner import StatusBanner
from zktui.tui.support.app_access import get_app
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.page import Page, PageRow, build_row
from zktui.util.text import format_count, format_duration, join_names


class ReviewDraft(Struct, frozen=True):
    """The options and note that carry over from one review to the next."""

    options: Options = Options()
    note: str = ""
    """The reason for the run, shown to anyone who looks at it."""
    is_hold_chosen: bool = False
    """See `OptionsDraft`."""


class ReviewScreen(WizardScreen[Engine | ReviewDraft | None]):
    """Shows the plan. It returns the engine if the user starts the run, and otherwise the draft for the next review."""

    STAGE = 1
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("s", "start", "Start"),
        Binding("k", "acknowledge", "Acknowledge"),
        Binding("f", "remediate", "Do it"),
        Binding("c", "cordon_ahead", "Cordon ahead"),
        Binding("o", "options", "Options"),
        Binding("n", "note", "Note"),
        Binding("r", "reload", "Review again"),
        Binding("escape", "back", "Back"),
        Binding(work_review.WORK_KEY, "work", "Exec and until"),
    ]

    def __init__(self, session: Session, nodes: Sequence[str], draft: ReviewDraft) -> None:
        super().__init__(session)
        self._node_names = tuple(nodes)
        self._options = draft.options
        self._is_hold_chosen = draft.is_hold_chosen
        self._note = draft.note
        self.plan: Plan | None = None
        """The displayed plan, or None while it is being built."""
        self._remediation_result: Span | None = None
        """The result of the last action that the user asked zktui to take."""

    def compose_body(self) -> ComposeResult:
        with Vertical(id="body"):
            yield StatusBanner()
            page = Page(id="plan")
            page.set_title("Plan")
            yield page

    def on_mount(self) -> None:
        super().on_mount()
        self.set_title(Span(f"  {join_names(self._node_names)}", Tone.STRONG))
        self.query_one(Page).focus()
        self.action_reload()

    def fit_to_size(self) -> None:
        super().fit_to_size()
        self._paint()

    def action_reload(self) -> None:
        """Build the plan again, from fresh reads and with the current options."""
        self.run_worker(self._load_plan, name="wizard: review", exclusive=True)

    async def _load_plan(self) -> None:
        self.plan = None
        self._paint()
        self.refresh_bindings()
        self.plan = await self.session.maintenance.review(self._node_names, self._options)
        self._paint()
        self.refresh_bindings()
        self.query_one(Page).scroll_home(animate=False)

    def _paint(self) -> None:
        banner, page = self.query_one(StatusBanner), self.query_one(Page)
        if self.plan is None:
            message = "Reading nodes, pods, budgets, volumes and every member. Nothing is changed."
            banner.show(Headline(Severity.IDLE, "…", "READING", message))
            page.show([])
            return
        banner.show(plan_view.build_plan_headline(self.plan))
        result_rows = (
            [build_row(" ", [self._remediation_result]), build_row()] if self._remediation_result is not None else []
        )
        work_rows = work_review.build_review_rows(self.plan, can_exec=self.session.maintenance.can_exec)
        plan_rows = plan_view.build_rows(self.plan, self.is_narrow)
        page.show([*result_rows, *build_note_rows(self._note), *work_rows, *plan_rows])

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
            return self.plan is not None and plan_view.find_finding_to_acknowledge(self.plan) is not None
        if action == "remediate":
            return (
                self.plan is not None
                and plan_view.find_remediation(self.plan) is not None
                and not self.session.maintenance.read_only
            )
        if action == "cordon_ahead":
            return bool(self._node_names[1:])
        return super().check_action(action, parameters)

    def action_acknowledge(self) -> None:
        """Acknowledge one finding. A blocking finding needs a typed confirmation, and the plan is then built again."""
        finding = plan_view.find_finding_to_acknowledge(self.plan) if self.plan is not None else None
        if finding is None:
            return
        confirmation, blocking = get_confirmation(finding.code), finding.level is FindingLevel.STOP
        lines = [build_row("", [Span(f"{plan_view.format_finding(confirmation, finding)}.", Tone.STRONG)])]
        if finding.remedy and not confirmation:
            lines.append(build_row("", [Span(f"Instead: {finding.remedy}", Tone.DIM)]))

        def on_answered(confirmed: bool | None) -> None:
            if confirmed and self.plan is not None:
                acknowledged = self._options.acknowledged | {finding.code}
                self._options = replace(self._options, acknowledged=acknowledged)
                if blocking:
                    self.action_reload()
                    return
                self.plan = replace(self.plan, options=self._options)
                self._paint()
                self.refresh_bindings()

        title, yes_label = (
            (f"Evict {confirmation}?", "evict it") if confirmation else ("Continue anyway?", "continue anyway")
        )
        get_app(self).push_screen(
            ConfirmScreen(title, lines, yes_label, confirmation=confirmation, danger=True), on_answered
        )

    def action_remediate(self) -> None:
        """Confirm and take the action that a finding offers, and then build the plan again."""
        action = plan_view.find_remediation(self.plan) if self.plan is not None else None
        if action is None:
            return

        def on_answered(confirmed: bool | None) -> None:
            if confirmed:
                self.run_worker(partial(self._run_remediation, action), name="wizard: remediate", group="remediate")

        get_app(self).push_screen(dialogs.build_action_dialog(action), on_answered)

    async def _run_remediation(self, action: Action) -> None:
        try:
            message = await self.session.maintenance.remediate(action, action.confirmation)
            self._remediation_result = Span(message, Tone.SAFE)
        except RunStartError as error:
            self._remediation_result = Span(f"{error.message} {error.hint}".strip(), Tone.BLOCKED)
        self.action_reload()

    def action_cordon_ahead(self) -> None:
        self._options = replace(self._options, cordon_ahead=not self._options.cordon_ahead)
        self.action_reload()

    def action_options(self) -> None:
        self._edit_options("Options", work_only=False)

    def action_work(self) -> None:
        self._edit_options("After each drain", work_only=True)

    def _edit_options(self, title: str, *, work_only: bool) -> None:
        editors = list_editors(can_exec=self.session.maintenance.can_exec, work_only=work_only)
        draft = OptionsDraft(self._options, self._is_hold_chosen)
        get_app(self).push_screen(OptionsScreen(draft, editors, title), self._apply_options)

    def _apply_options(self, draft: OptionsDraft | None) -> None:
        if draft is None:
            return
        self._is_hold_chosen = draft.is_hold_chosen
        if draft.options != self._options:
            self._options = draft.options
            self.action_reload()

    def action_note(self) -> None:
        def on_note(text: str | None) -> None:
            if text is not None:
                self._note = text
                self._paint()

        get_app(self).push_screen(NoteScreen(self._note), on_note)

    def action_start(self) -> None:
        if self.plan is None:
            return
        get_app(self).push_screen(_build_start_dialog(self.plan, self._note), self._start_if_confirmed)

    def _start_if_confirmed(self, confirmed: bool | None) -> None:
        if not confirmed or self.plan is None:
            return
        try:
            engine = self.session.maintenance.start(self.plan, self._note)
        except RunStartError as error:
            banner = self.query_one(StatusBanner)
            banner.show(Headline(Severity.BLOCKED, "✖", "NOT BEGUN", f"{error.message} {error.hint}".strip()))
            return
        self.dismiss(engine)

    def action_back(self) -> None:
        self.dismiss(ReviewDraft(self._options, self._note, self._is_hold_chosen))


def _build_start_dialog(plan: Plan, note: str) -> ConfirmScreen:
    """Confirm the start of the run. If an option causes an irreversible loss, a name must be typed."""
    names = join_names(node.name for node in plan.nodes)
    suffix = ", one at a time" if plan.nodes[1:] else ""
    cost = f"{format_count(plan.evictions, 'member eviction')}, {format_count(plan.elections, 'election')}."
    lines: list[PageRow] = [
        build_row("", [Span(f"zktui will cordon and drain {names}{suffix}.", Tone.STRONG)]),
        build_row("", [Span(cost.capitalize())]),
        *work_review.build_dialog_rows(plan.options, [node.name for node in plan.nodes]),
        build_row("", [Span("You can pause or stop it at any time; a request already sent will finish.", Tone.DIM)]),
    ]
    lines += [build_row([Span("Note: ", Tone.DIM)], [Span(note)])] if note else []
    options = plan.options
    losses = [
        warning
        for enabled, warning in (
            (options.accept_outage, "The ensemble has no quorum while a member is away."),
            (options.delete_emptydir_data, "Data in emptyDir volumes is lost."),
            (options.force, "Pods without a controller do not come back."),
        )
        if enabled
    ]
    lines += [build_row("", [Span(f"! {warning}", Tone.WAITING)]) for warning in losses]
    if options.timeout:
        timeout_note = f"It fails when one pod or one gate takes longer than {format_duration(options.timeout)}."
        lines.append(build_row("", [Span(timeout_note, Tone.DIM)]))
    confirmation = (plan.ensembles[0].name if plan.ensembles else plan.nodes[0].name) if losses else ""
    return ConfirmScreen(f"Drain {names}?", lines, "start", confirmation=confirmation, danger=bool(losses))
