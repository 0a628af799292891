"""The wizard's second screen, which builds a plan from fresh reads and shows it before anything is changed."""

import asyncio
import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import ClassVar

from msgspec import Struct
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical

from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.options import NO_HOLD, HoldKind, Options
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.planner.document.details import build_details, build_evicted_pods_section
from zktui.maintenance.planner.document.findings import (
    ACKNOWLEDGE_KEY,
    FIX_KEY,
    find_finding_to_acknowledge,
    find_remediation,
)
from zktui.maintenance.planner.document.overview import DETAILS_KEY, OPTIONS_KEY, build_overview
from zktui.maintenance.planner.node_selection import explain_added_nodes
from zktui.maintenance.state.journal_metadata import format_option_flags, options_to_json
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.finding import Action, FindingLevel
from zktui.session import Session
from zktui.tui.maintenance import dialogs, plan_view
from zktui.tui.maintenance.base_screen import WizardScreen
from zktui.tui.maintenance.dialogs import NoteScreen
from zktui.tui.maintenance.option_editors import WORK_PRESETS, OptionsDraft
from zktui.tui.maintenance.options import OptionsScreen, list_editors
from zktui.tui.maintenance.panels.safety import Headline, Severity
from zktui.tui.maintenance.panels.status_banner import StatusBanner
from zktui.tui.support.app_access import get_app, get_short_names
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.document import build_document_rows
from zktui.tui.widgets.page import Page, PageRow, build_row, wrap_row
from zktui.tui.widgets.question import QuestionScreen
from zktui.tui.widgets.type_ahead import TypeAheadGuardMixin
from zktui.util.document import Block, Command, Hint, Paragraph, Section, Styled, TextStyle, build_section
from zktui.util.redact import redact_command
from zktui.util.structs import replace
from zktui.util.text import format_count

WORK_KEY = "x"
COPY_KEY = "y"
LISTED_POD_LIMITS = (110, 40, 20, 10, 5, 2)
"""The numbers of other pods per node that are tried, until the list fits on the screen."""
ENTER_DELAY = 0.7
"""The seconds without Enter before that key acts here. It also closes the previous screen, and may be held down."""


class ReviewDraft(Struct, frozen=True):
    """The options and note that carry over from one review to the next."""

    options: Options = Options()
    note: str = ""
    """The reason for the run, shown to anyone who looks at it."""
    is_hold_chosen: bool = False
    """See `OptionsDraft`."""


class ReviewScreen(TypeAheadGuardMixin, WizardScreen[Engine | ReviewDraft | None]):
    """Shows the plan. It returns the engine if the user starts the run, and otherwise the draft for the next review."""

    STAGE = 1
    GUARDED_KEYS = frozenset({COPY_KEY})
    """The `y` that confirmed a dialog may still be repeating."""
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "start_after_pause", "Start"),
        Binding("s", "start", "Start", show=False),
        Binding(ACKNOWLEDGE_KEY, "acknowledge", "Acknowledge", priority=True),
        Binding(FIX_KEY, "remediate", "Fix"),
        Binding(WORK_KEY, "work", "Reboot/replace"),
        Binding(DETAILS_KEY, "toggle_details", "Details"),
        Binding(OPTIONS_KEY, "options", "Options"),
        Binding("escape", "back", "Back"),
        Binding("r", "reload", "Refresh"),
        Binding("n", "note", "Note"),
        Binding(COPY_KEY, "copy", "Copy command"),
    ]

    def __init__(
        self,
        session: Session,
        nodes: Sequence[str],
        draft: ReviewDraft,
        ensemble_key: EnsembleKey | None = None,
        *,
        added_nodes: frozenset[str] = frozenset(),
    ) -> None:
        super().__init__(session)
        self._added_nodes = added_nodes
        self._node_names = tuple(nodes)
        self._ensemble_key = ensemble_key
        self._first_node = nodes[0]
        """The node that the last plan drains first."""
        self._options = draft.options
        self._is_hold_chosen = draft.is_hold_chosen
        self._note = draft.note
        self.plan: Plan | None = None
        """The displayed plan, or None while it is being built."""
        self._remediation_result: Styled | None = None
        """The result of the last action that the user asked zktui to take."""
        self._shows_details = False
        self._enter_ready_at = math.inf
        """The event loop's time from which Enter opens the confirmation."""

    def compose_body(self) -> ComposeResult:
        with Vertical(id="body"):
            yield StatusBanner()
            page = Page(id="plan")
            page.set_title("Plan")
            yield page

    def on_mount(self) -> None:
        super().on_mount()
        self.query_one(Page).focus()
        self.action_reload()

    def fit_to_size(self) -> None:
        super().fit_to_size()
        first, *others = self._node_names
        if others:
            subject = format_count(len(self._node_names), "node")
        else:
            subject = get_short_names(self).shorten(first, self.size.width // 3)
        self.set_title(Span(f"  {subject}", Tone.STRONG))
        if self.plan is not None:
            self.call_after_refresh(self.guard_callback(self._paint))

    def on_screen_suspend(self) -> None:
        self._enter_ready_at = math.inf

    def on_screen_resume(self) -> None:
        self._enter_ready_at = asyncio.get_running_loop().time() + ENTER_DELAY

    def action_reload(self) -> None:
        """Build the plan again, from fresh reads and with the current options."""
        self.run_worker(self._load_plan, name="wizard: review", exclusive=True)

    async def _load_plan(self) -> None:
        self.plan = None
        self._paint()
        self.refresh_bindings()
        plan = await self.session.maintenance.review(self._node_names, self._options)
        self.plan = explain_added_nodes(plan, self._added_nodes)
        if self.plan.nodes:
            self._first_node = self.plan.nodes[0].name
        self._delay_enter()  # An Enter that is held down while the plan loads must not skip it.
        self._paint()
        self.refresh_bindings()
        self.query_one(Page).scroll_home(animate=False)

    def _paint(self) -> None:
        if self.is_being_removed:
            return
        banner = self.query_one(StatusBanner)
        page = self.query_one(Page)
        if self.plan is None:
            message = "Reading nodes, pods, PDBs, volumes and members. Review is a dry run."
            banner.show(Headline(Severity.IDLE, "…", "READING", message))
            page.show([])
            return

        banner.show(plan_view.build_plan_headline(self.plan))
        if self._shows_details:
            details = build_document_rows(build_details(self.plan))
            page.show([*self._build_overview_rows(self.plan), build_row(), *details])
        else:
            page.show(self._fit_overview_rows(self.plan))

    def _fit_overview_rows(self, plan: Plan) -> list[PageRow]:
        """Build the overview with as many of the other pods as fit without scrolling."""
        height = self.query_one(Page).content_size.height
        without_pods = self._build_overview_rows(plan)
        if self._count_lines(without_pods) >= height:
            return without_pods

        for limit in LISTED_POD_LIMITS:
            rows = self._build_overview_rows(plan, build_evicted_pods_section(plan, limit))
            if self._count_lines(rows) <= height:
                return rows
        return without_pods

    def _count_lines(self, rows: Sequence[PageRow]) -> int:
        width = self.query_one(Page).scrollable_content_region.width
        names = get_short_names(self)
        return sum(len(wrap_row(row, width, names)) for row in rows)

    def _build_overview_rows(self, plan: Plan, *more_sections: Section) -> list[PageRow]:
        """Build the plan's sections, below the result of the last fix and the user's note."""
        note = Paragraph(Styled(self._note, TextStyle.STRONG), Styled("Note:", TextStyle.MUTED)) if self._note else None
        result = Paragraph(self._remediation_result) if self._remediation_result is not None else None

        can_exec = self.session.maintenance.can_exec
        offer = "reboot or replace each node with a command" if can_exec else "wait for each node's reboot"
        hint = None if plan.options.has_work else Hint(offer, WORK_KEY)
        overview = build_overview(plan, explain=self._shows_details, offer=hint)

        document = (build_section("", result, note), *overview, *more_sections, self._build_command_section())
        sections = [Section(section.title, tuple(filter(self._is_offered, section.blocks))) for section in document]
        return build_document_rows(tuple(sections))

    def _build_command_section(self) -> Section:
        if not has_command_line(self._node_names, self._options):
            text = "None: --hold leave supports only one node. To empty a node pool, cordon its nodes first."
            return build_section("Command line", Paragraph(text))
        command = Command(self._format_command_line(redact_command))
        return build_section("Command line", command, Hint("copy it", COPY_KEY))

    def _format_command_line(self, redact: Callable[[str], str] = str) -> str:
        return format_command_line(
            self.session,
            ensemble=self._ensemble_key,
            nodes=self._node_names,
            options=self._options,
            note=self._note,
            redact=redact,
        )

    def action_copy(self) -> None:
        command = self._format_command_line()
        get_app(self).copy_to_clipboard(command)
        has_secrets = command != self._format_command_line(redact_command)
        suffix = ", including its secrets" if has_secrets else ""
        self.notify(f"Copied the command line{suffix}.", timeout=3)

    def _is_offered(self, block: Block) -> bool:
        is_fix = isinstance(block, Hint) and block.key == FIX_KEY
        return not (is_fix and self.session.maintenance.read_only)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        plan = self.plan
        can_change = not self.session.maintenance.read_only
        if action in ("start", "start_after_pause"):
            return True if self._can_start else None
        if action == "acknowledge":
            return plan is not None and find_finding_to_acknowledge(plan) is not None
        if action == "remediate":
            return plan is not None and find_remediation(plan) is not None and can_change
        if action == "copy":
            return has_command_line(self._node_names, self._options)
        return super().check_action(action, parameters)

    @property
    def _can_start(self) -> bool:
        if self.plan is None or self.session.maintenance.read_only:
            return False
        return self.plan.can_start and not self.plan.unacknowledged

    def action_toggle_details(self) -> None:
        """Unfold the simulation and scroll to it, or fold it and return to the top."""
        self._shows_details = not self._shows_details
        self._paint()

        page = self.query_one(Page)
        top = 0
        if self._shows_details and self.plan is not None:
            top = 1 + self._count_lines(self._build_overview_rows(self.plan))
        page.scroll_to(y=top, animate=False, force=True)

    def action_acknowledge(self) -> None:
        """Acknowledge one finding. If it was a blocker, the plan is then built again."""
        item = find_finding_to_acknowledge(self.plan) if self.plan is not None else None
        if item is None:
            return

        def on_answered(confirmed: bool | None) -> None:
            if confirmed and self.plan is not None:
                self._options = replace(self._options, acknowledged=self._options.acknowledged | {item.finding.code})
                if item.finding.level is FindingLevel.STOP:
                    self.action_reload()
                    return
                options = replace(self.plan.options, acknowledged=self._options.acknowledged)
                self.plan = replace(self.plan, options=options)
                self._paint()
                self.refresh_bindings()

        get_app(self).push_screen(plan_view.build_acknowledge_dialog(item), on_answered)

    def action_remediate(self) -> None:
        """Confirm and take the action that a finding offers, and then build the plan again."""
        action = find_remediation(self.plan) if self.plan is not None else None
        if action is None:
            return

        def on_answered(confirmed: bool | None) -> None:
            if confirmed:
                self.run_worker(partial(self._run_remediation, action), name="wizard: remediate", group="remediate")

        get_app(self).push_screen(QuestionScreen(dialogs.build_action_question(action)), on_answered)

    async def _run_remediation(self, action: Action) -> None:
        try:
            acknowledged = self._options.acknowledged
            message = await self.session.maintenance.remediate(action, action.confirmation, acknowledged)
            self._remediation_result = Styled(message, TextStyle.GOOD)
        except RunStartError as error:
            self._remediation_result = Styled(f"{error.message} {error.hint}".strip(), TextStyle.BAD)
        self.action_reload()

    def action_options(self) -> None:
        self._edit_options("Options", work_only=False)

    def action_work(self) -> None:
        self._edit_options("After each drain", work_only=True)

    def _edit_options(self, title: str, *, work_only: bool) -> None:
        can_exec = self.session.maintenance.can_exec
        editors = list_editors(can_exec=can_exec, work_only=work_only)
        presets = WORK_PRESETS if work_only and can_exec else ()
        draft = OptionsDraft(self._options, self._is_hold_chosen)
        form = OptionsScreen(
            draft=draft, editors=editors, title=title, get_first_node=lambda: self._first_node, presets=presets
        )
        get_app(self).push_screen(form, self._apply_options)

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

    def action_start_after_pause(self) -> None:
        """Open the confirmation, unless this Enter repeats the one that closed the previous screen."""
        if asyncio.get_running_loop().time() >= self._enter_ready_at:
            self.action_start()
        else:
            self._delay_enter()

    def _delay_enter(self) -> None:
        self._enter_ready_at = max(self._enter_ready_at, asyncio.get_running_loop().time() + ENTER_DELAY)

    def action_start(self) -> None:
        if self.plan is None:
            return
        get_app(self).push_screen(plan_view.build_start_dialog(self.plan, self._note), self._start_if_confirmed)

    def _start_if_confirmed(self, confirmed: bool | None) -> None:
        if not confirmed or self.plan is None:
            return
        try:
            engine = self.session.maintenance.start(self.plan, self._note)
        except RunStartError as error:
            banner = self.query_one(StatusBanner)
            banner.show(Headline(Severity.BLOCKED, "✖", "NOT STARTED", f"{error.message} {error.hint}".strip()))
            return
        self.dismiss(engine)

    def action_back(self) -> None:
        self.dismiss(ReviewDraft(self._options, self._note, self._is_hold_chosen))


def has_command_line(nodes: Sequence[str], options: Options) -> bool:
    """Return whether `zktui maintain` accepts these options. Only the wizard leaves the last of several nodes."""
    return options.hold.kind is not HoldKind.LEAVE or len(nodes) == 1


def format_command_line(
    session: Session,
    ensemble: EnsembleKey | None,
    nodes: Sequence[str],
    options: Options,
    note: str,
    redact: Callable[[str], str] = str,
) -> str:
    """Return the shell-quoted command, which reaches the same cluster from any shell and asks before it starts.

    `redact` is applied to the user's own texts before they are quoted, because quoting would disguise a secret.
    """
    context = session.context
    connection = ConnectionFlags(context.name if context.kubeconfig else "", context.kubeconfig)
    command = connection.format_zktui(*_list_scope_flags(session, ensemble), "maintain", *nodes)

    values = options_to_json(options)
    if options.hold.kind is HoldKind.ASK:
        values["hold"] = HoldKind.ASK.value  # so that a --yes which is added later does not remove the hold
    elif options.has_work and options.hold == NO_HOLD:
        del values["hold"]
    if options.exec is not None:
        values["exec"] = redact(options.exec.template)
    if note:
        values["note"] = redact(note)
    return " ".join((command, *format_option_flags(values)))


def _list_scope_flags(session: Session, ensemble: EnsembleKey | None) -> list[str]:
    """Return the flags that select the namespace and the ensemble."""
    settings = session.settings
    flags: list[str] = []
    if settings.all_namespaces:
        flags.append("-A")
    elif ensemble is None:
        flags += ["-n", settings.namespace or session.context.namespace]

    if ensemble is not None:
        flags += ["--ensemble", f"{ensemble.namespace}/{ensemble.name}"]
    elif settings.ensemble:
        flags += ["--ensemble", settings.ensemble]
    return flags
