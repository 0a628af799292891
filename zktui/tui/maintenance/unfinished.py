"""A run that is not over: whose it is, where it stands, and what can be done about it."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical

from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import NodeStep, RunStatus, UnfinishedRun
from zktui.maintenance.state.lease import parse_holder
from zktui.session import Session
from zktui.tui.maintenance.base_screen import WizardScreen
from zktui.tui.maintenance.panels.safety import Answer, Light
from zktui.tui.maintenance.panels.status_banner import Band
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.support.app_access import app_of
from zktui.tui.support.format import NEXT, NOW, OK, STOP, WAIT, format_duration, key
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets import table
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.confirm import Confirm
from zktui.tui.widgets.page import Page, Row, row
from zktui.tui.widgets.table import Cell, Grid, TableLayout
from zktui.util.text import format_count, format_time, join_names

LOOK = 2.0
"""Seconds between two looks at the leases: one has expired once it was seen unchanged for its whole duration."""
BLANK = row()


class UnfinishedScreen(WizardScreen[None]):
    """Resumes a run, aborts it, or leaves it as it is. Reads the leases again and again while it is shown."""

    STAGE = None
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("r", "resume", "Resume"),
        Binding("a", "abort", "Abort"),
        Binding("escape", "back", "Leave it"),
    ]
    DEFAULT_CSS = """
    UnfinishedScreen #all { height: auto; max-height: 6; }
    """

    def __init__(self, session: Session, found: Sequence[UnfinishedRun]) -> None:
        """`found` is what is known already; at least one."""
        super().__init__(session)
        self.found = tuple(found)
        self._refused = ""
        """Why the last thing asked for was not done."""
        self._busy = False

    def compose_body(self) -> ComposeResult:
        with Vertical(id="body"):
            yield Band()
            runs = Grid(TABLE.columns, empty="Every run is over, and nothing is left cordoned.", id="all")
            runs.border_title = "Unfinished"
            yield runs
            page = Page(id="one")
            page.entitle("Progress")
            yield page

    def on_mount(self) -> None:
        super().on_mount()
        self.query_one("#all" if len(self.found) > 1 else "#one").focus()
        self._paint()
        self.run_worker(self._watch, name="wizard: unfinished", exclusive=True)

    async def _watch(self) -> None:
        while True:
            await asyncio.sleep(LOOK)
            with self.containing("read what is unfinished"):
                self.found = await self.session.maintenance.list_unfinished()
                self._paint()

    @property
    def chosen(self) -> UnfinishedRun | None:
        """The run under the cursor."""
        uid = self.query_one(Grid).cursor_uid
        return next((one for one in self.found if _uid(one) == uid), next(iter(self.found), None))

    def on_grid_moved(self) -> None:
        self._refused = ""
        self._paint()

    def _paint(self) -> None:
        now = self.session.clock.timestamp()
        self.query_one("#all", Grid).set_rows([TABLE.build_row(_uid(run), run, now) for run in self.found])
        self.query_one("#all").display = len(self.found) > 1
        number = len(self.found)
        unread = "" if number else "; ".join(map(str, self.session.maintenance.read_failures))
        none = " Not known" if unread else " Every run is over"
        self.say(Piece(f" {format_count(number, 'unfinished run')}" if number else none, Tone.STRONG))
        one = self.chosen
        band = self.query_one(Band)
        if self._refused:
            band.tell(Answer(Light.BLOCKED, STOP, "NOT DONE", self._refused))
        elif unread:
            band.tell(Answer(Light.WAITING, "?", "NOT KNOWN", f"Whether a run is unfinished can't be seen: {unread}"))
        else:
            band.tell(answer(one, now))
        self.query_one("#one", Page).show(rows(one, now) if one is not None else [])
        self.refresh_bindings()

    # -- keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        one = self.chosen if self.is_mounted else None
        if action in ("resume", "abort"):
            possible = one is not None and one.free and not self._busy and not self.session.maintenance.read_only
            return True if possible and (action == "abort" or _resumable(one)) else None
        return super().check_action(action, parameters)

    def action_resume(self) -> None:
        if (one := self.chosen) is not None:
            lines = [row("", [Piece(one.next_step, Tone.STRONG)])]
            lines.append(row("", [Piece("What was evicted already is not evicted again.", Tone.DIM)]))
            self._ask(one, "Resume this run?", "resume it", lines, resume=True)

    def action_abort(self) -> None:
        if (one := self.chosen) is not None:
            lines = [row("", [Piece("No other change is made: this marks the run aborted and releases its lease.")])]
            if one.cordoned:
                left = f"{join_names(one.cordoned)} stays cordoned: nothing is uncordoned automatically."
                lines.append(row("", [Piece(f"! {left}", Tone.WAITING)]))
            self._ask(one, "End this run?", "end it", lines, resume=False)

    def _ask(self, one: UnfinishedRun, title: str, yes: str, lines: list[Row], *, resume: bool) -> None:
        if one.confirmation:
            whose = f"! {parse_holder(one.holder).identity or 'Somebody'} may still be working on it. If so, "
            lines.append(row("", [Piece(f"{whose}their run stops before its next change.", Tone.WAITING)]))

        def answered(sure: bool | None) -> None:
            if sure:
                self.run_worker(partial(self._take, one, resume=resume), name="wizard: take over", group="take")

        app_of(self).push_screen(
            Confirm(title, lines, yes, word=one.confirmation, danger=bool(one.confirmation)), answered
        )

    async def _take(self, one: UnfinishedRun, *, resume: bool) -> None:
        desk = self.session.maintenance
        self._busy = True
        self._refused = ""
        self.refresh_bindings()
        try:
            take = desk.resume if resume else desk.abandon
            engine: Engine = await take(one, one.confirmation)
        except RunStartError as error:
            self._refused = f"{error.message} {error.hint}".strip()
            self._busy = False
            self._paint()
            return
        except Exception:
            self._busy = False
            raise
        self.become(RunScreen(self.session, engine))


def _uid(one: UnfinishedRun) -> str:
    return f"{one.namespace}/{one.run_id}"


def _resumable(one: UnfinishedRun | None) -> bool:
    return one is not None and not one.blocking_reason


def _whose(one: UnfinishedRun) -> str:
    return parse_holder(one.holder).identity or ("none; started on this machine" if one.has_local_journal else "none")


def _build_state_cell(run: UnfinishedRun, _now: float) -> Cell:
    return table.cell(run.status.value, Tone.BLOCKED if run.status is RunStatus.FAILED else Tone.WAITING)


TABLE = TableLayout[UnfinishedRun, float](
    (Column("BEGUN", 8, 16), lambda run, now: table.cell(_when(run.started, now))),
    (Column("WHOSE", 8, 32), lambda run, _: table.cell(_whose(run), Tone.STRONG)),
    (Column("STATE", 8, 16), _build_state_cell),
    (Column("CORDONED", 8, 30), lambda run, _: table.cell(join_names(run.cordoned), Tone.WAITING)),
    (Column("NAMESPACE", 9, 20, priority=1), lambda run, _: table.cell(run.namespace)),
    (Column("RUN", 10, 24, priority=2), lambda run, _: table.cell(run.run_id, Tone.DIM)),
)


def _when(wall: float, now: float) -> str:
    if not wall:
        return "not known"
    return f"{format_duration(now - wall)} ago" if now - wall < 36_000 else format_time(wall)


def answer(one: UnfinishedRun | None, now: float) -> Answer:
    """What to do about it, in one sentence."""
    if one is None:
        return Answer(Light.SAFE, OK, "ALL OVER", "Every run is over, and nothing is left cordoned.")
    if one.blocking_reason:
        return Answer(Light.BLOCKED, STOP, "BY HAND", f"It can't be resumed. {one.blocking_reason}")
    if not one.free:
        wait = (
            f"Its lease expires in {format_duration(one.wait)} unless it is renewed."
            if one.wait is not None
            else "It is active."
        )
        return Answer(
            Light.WAITING,
            "…",
            "HELD",
            f"{one.holder or 'Somebody'} holds it, renewed {format_duration(now - one.renewed)} ago. {wait}",
        )
    if one.status.has_ended:
        return Answer(
            Light.WAITING, "!", "LEFT BEHIND", f"It {one.status.value}, and {join_names(one.cordoned)} stays cordoned."
        )
    return Answer(Light.WAITING, "!", "UNATTENDED", f"This run is not active. {one.next_step}")


def rows(one: UnfinishedRun, now: float) -> list[Row]:
    """Whose, where, what next, and how to finish by hand."""
    begun = f"{format_time(one.started)}, {format_duration(now - one.started)} ago" if one.started else "not known"
    lines = [
        _fact("run", [Piece(one.run_id, Tone.STRONG), Piece(f" in {one.namespace}", Tone.DIM)]),
        _fact("whose", [Piece(_whose(one), Tone.STRONG), Piece(_alive(one, now), Tone.DIM)]),
        _fact("begun", [Piece(begun)]),
        _fact("state", [Piece(one.status.value, Tone.WAITING), Piece(f": {one.message}" if one.message else "")]),
    ]
    if one.note:
        lines.append(_fact("note", [Piece(one.note, Tone.STRONG)]))
    lines.append(
        _fact("cordoned", [Piece(join_names(one.cordoned, "nothing"), Tone.WAITING if one.cordoned else Tone.SAFE)])
    )
    if one.members_down:
        lines.append(_fact("not back", [Piece(join_names(one.members_down), Tone.BLOCKED)]))
    lines += [BLANK, *_choices(one)]
    if one.manual_commands:
        lines += [BLANK, row([Piece(" To finish by hand", Tone.STRONG)])]
        lines += [
            row("   ", [Piece(line, Tone.DIM if line.startswith("#") else Tone.KEY)]) for line in one.manual_commands
        ]
    return [*lines, BLANK, row([Piece(" Nodes", Tone.STRONG)]), *_nodes(one)]


def _choices(one: UnfinishedRun) -> list[Row]:
    """What can be done here, by its key."""
    leave = row(key("esc", ""), [Piece("leave it: ", Tone.STRONG), Piece("nothing is changed.")])
    if not one.free:
        return [row([Piece(f" {WAIT} ", Tone.WAITING)], "It can be taken over once its lease has expired."), leave]
    abort = row(key("a", "  "), [Piece("abort: ", Tone.STRONG), Piece("it is over; what is cordoned stays so.")])
    if not _resumable(one):
        cant = [Piece(f"It can't be resumed. {one.blocking_reason}")]
        return [row([Piece(f" {STOP} ", Tone.BLOCKED)], cant), abort, leave]
    return [row(key("r", "  "), [Piece("resume: ", Tone.STRONG), Piece(one.next_step)]), abort, leave]


def _fact(name: str, body: list[Piece]) -> Row:
    return row([Piece(f" {name:<10}", Tone.DIM)], body)


def _alive(one: UnfinishedRun, now: float) -> str:
    if not one.holder:
        return ""
    renewed = f", renewed {format_duration(now - one.renewed)} ago" if one.renewed else ""
    return renewed + (", from this machine" if one.has_local_journal else "")


def _nodes(one: UnfinishedRun) -> list[Row]:
    lines: list[Row] = []
    for node in one.nodes:
        match node.step:
            case NodeStep.VERIFIED:
                sign, tone = OK, Tone.SAFE
            case NodeStep.PENDING | NodeStep.SKIPPED:
                sign, tone = NEXT, Tone.DIM
            case NodeStep.STOPPED:
                sign, tone = STOP, Tone.BLOCKED
            case NodeStep.LEFT_CORDONED:
                sign, tone = WAIT, Tone.WAITING
            case _:
                sign, tone = NOW, Tone.STRONG
        step = "not begun" if node.step is NodeStep.PENDING else node.step.value
        moved = [f"{pod.pod.name} {pod.step.value}" for pod in node.pods if pod.member]
        told = f"  {step}" + (f": {', '.join(moved)}" if moved and node.step is not NodeStep.VERIFIED else "")
        lines.append(row([Piece(f"   {sign} ", tone)], [Piece(node.name, tone), Piece(told, Tone.DIM)]))
    return lines
