"""`zktui maintain`: plan, confirm and start a run without the UI."""

import shutil
import sys
from collections.abc import Iterator
from itertools import compress
from typing import Literal

from msgspec import Struct

from zktui.cli.handlers.console import is_interactive, read_line
from zktui.cli.handlers.document import format_document
from zktui.cli.handlers.output import echo, echo_json, echo_prose, warn
from zktui.cli.handlers.plan_json import plan_to_json
from zktui.cli.handlers.run_follower import RunFollower, format_ending
from zktui.cli.handlers.select_ensemble import require_ensembles
from zktui.cli.handlers.sync import sync_or_warn
from zktui.cli.styled_text import should_use_color
from zktui.core.advice import command_hints
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.options import BUDGET_NEVER_CODE, NO_HOLD, Hold, HoldKind, Options
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.planner.document.overview import build_plan_document
from zktui.maintenance.planner.node_selection import explain_added_nodes
from zktui.maintenance.service import MaintenanceService
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.unknown_servers import get_confirmation
from zktui.session import Session
from zktui.util import terminal
from zktui.util.cells import measure_width
from zktui.util.document import BULLET, Block, Paragraph, Section, Styled, Table, Text, split_text, to_raw_text
from zktui.util.errors import (
    EXIT_BLOCKED,
    EXIT_FAILED,
    EXIT_FORBIDDEN,
    EXIT_INTERRUPTED,
    EXIT_OK,
    BlockedError,
    UsageError,
)
from zktui.util.natsort import natural_sort_key
from zktui.util.short_names import COMPACT_WIDTH, ShortNames
from zktui.util.structs import replace
from zktui.util.text import sanitize, summarize_names

OutputFormat = Literal["text", "json", "jsonl"]


class MaintainRequest(Struct, frozen=True):
    """The arguments of `zktui maintain`.

    If `hold` is None, the run prompts at the terminal or, with --yes, --exec or --until, continues immediately.
    """

    nodes: tuple[str, ...]
    options: Options
    selector: str = ""
    ensemble_nodes: bool = False
    plan_only: bool = False
    explain: bool = False
    yes: bool = False
    hold: Hold | None = None
    output: OutputFormat = "text"
    verbose: bool = False
    note: str = ""


async def run_maintain(session: Session, request: MaintainRequest) -> int:
    """Plan, confirm and run a maintenance, and return the exit code. Raises ZktuiError if planning is impossible."""
    await sync_or_warn(session, "the plan may be incomplete")
    await require_ensembles(session, writes=True)
    nodes, added = await _select_nodes(session, request)
    plan = await session.maintenance.review(nodes, resolve_options(request, len(nodes)))
    plan = explain_added_nodes(plan, added)
    _print_plan(plan, request)

    if request.plan_only or not plan.can_start:
        return get_plan_exit_code(plan)
    if plan.unacknowledged:
        finding = plan.unacknowledged[0]
        raise BlockedError(f"{finding.text}. Nothing was changed.", f"To accept this, add --acknowledge {finding.code}")
    if not request.yes and not await _confirm_plan(plan):
        warn("Nothing was changed.")
        return EXIT_FAILED

    try:
        engine = session.maintenance.start(plan, request.note)
    except RunStartError as error:
        raise BlockedError(error.message, error.hint) from error
    if request.output == "text":
        echo()
    return await RunFollower(engine, jsonl=request.output != "text", verbose=request.verbose).follow()


async def attach_to_run(engine: Engine) -> int:
    """Follow a run that the UI started to its end in a plain terminal, and return its exit code."""
    engine.set_question_open(is_open=False)  # The UI may have closed with a dialog open.
    warn("The run continues in this terminal. Press Ctrl-C to abort it after the current request.")
    return await RunFollower(engine, jsonl=False, last_seq=len(engine.journal.events)).follow()


async def detach_from_run(service: MaintenanceService, engine: Engine) -> int:
    """Stop driving a run that the UI started, and leave it unattended in its current state."""
    warn("Waiting for the current request to finish.")
    await service.detach()
    warn("\n".join(format_ending(engine)))
    return EXIT_INTERRUPTED


def get_plan_exit_code(plan: Plan) -> int:
    """Return 0 if the plan can start, 4 if only missing permissions block it, and 3 if anything else does."""
    if plan.can_start:
        return EXIT_BLOCKED if plan.closed_gate or plan.unacknowledged else EXIT_OK
    return EXIT_FORBIDDEN if all(stop.code == "permission" for stop in plan.stops) else EXIT_BLOCKED


async def _select_nodes(session: Session, request: MaintainRequest) -> tuple[tuple[str, ...], set[str]]:
    """Return all nodes of the run, and those among them that only --ensemble-nodes selects."""
    select = session.maintenance.select_nodes
    try:
        by_label = await select(request.selector) if request.selector else ()
        by_ensemble = await select(ensemble_nodes=True) if request.ensemble_nodes else ()
    except RunStartError as error:
        raise BlockedError(error.message, error.hint) from error

    selected = sorted((*by_label, *by_ensemble), key=natural_sort_key)
    added = set(by_ensemble).difference(request.nodes, by_label)
    return tuple(dict.fromkeys((*request.nodes, *selected))), added


def resolve_options(request: MaintainRequest, node_count: int) -> Options:
    hold = request.hold
    if hold is None:
        hold = NO_HOLD if request.yes or request.options.has_work else Hold(HoldKind.ASK)

    if hold.kind is HoldKind.LEAVE and node_count > 1:
        raise UsageError(
            "--hold leave supports only one node, because the next node's members may have nowhere to run.",
            "Nothing was changed. To move to a new node pool, cordon the old one with kubectl, then run maintain with "
            "-l SELECTOR and --hold 0. Nodes that are already cordoned stay so.",
        )
    if hold.kind is HoldKind.ASK and not request.plan_only and not is_interactive():
        raise UsageError(
            "Cannot ask for confirmation: no terminal. Nothing was changed.",
            "Add --yes. To keep a drained node cordoned, also add --hold SECONDS or --hold leave.",
        )
    if request.options.has_work and not request.yes and not request.plan_only and not is_interactive():
        raise UsageError("Cannot ask for confirmation: no terminal. Nothing was changed.", "Add --yes.")

    implied = {BUDGET_NEVER_CODE} if request.yes else set[str]()
    return replace(request.options, hold=hold, acknowledged=request.options.acknowledged | implied)


def _print_plan(plan: Plan, request: MaintainRequest) -> None:
    if request.output == "text":
        width = shutil.get_terminal_size().columns if sys.stdout.isatty() and not terminal.is_plain() else None
        echo(format_plan(plan, explain=request.explain, width=width, styled=should_use_color(sys.stdout)))
    elif request.output == "json":
        echo_json(plan_to_json(plan), indent=2)
    else:
        echo_json(plan_to_json(plan))


async def _confirm_plan(plan: Plan) -> bool:
    for node in plan.nodes:
        for other in node.others:
            for finding in other.findings:
                if get_confirmation(finding.code):
                    warning = sanitize(f"{other.pod.namespace}/{other.pod.name} {finding.text}")
                    echo_prose(f"\n{warning}.")

    names = sanitize(summarize_names(node.name for node in plan.nodes))
    context = command_hints.get_cluster_context()
    location = f" in context {sanitize(context.name)}" if context is not None and context.name else ""
    action = " and run the --exec command" if plan.options.exec is not None else ""
    echo_prose(f"\nDrain {names}{location}{action}? Type yes to start: ")
    return (await read_line() or "").strip().lower() == "yes"


def format_plan(plan: Plan, *, explain: bool = False, width: int | None = None, styled: bool = False) -> str:
    """Format the plan, starting with its verdict. It is fitted to `width`, unless `explain` is set."""
    document = build_plan_document(plan, explain=explain)
    if width is not None and not explain:
        names = _build_short_names(plan)
        document = tuple(_fit_section(section, width, names) for section in document)
    return format_document(document, width if styled else None)


def _build_short_names(plan: Plan) -> ShortNames:
    nodes = [node.name for node in plan.nodes]
    pods: list[str] = []
    for node in plan.nodes:
        for member in node.members:
            nodes += member.placement.nodes
            pods.append(plan.name_pod(member.pod))
    return ShortNames(nodes, pods)


def _fit_section(section: Section, width: int, names: ShortNames) -> Section:
    return Section(section.title, tuple(_fit_block(block, width, names) for block in section.blocks))


def _fit_block(block: Block, width: int, names: ShortNames) -> Block:
    """Shorten a table or a bullet so that it does not wrap. Findings and commands keep their full names."""

    def measure_excess(candidate: Block) -> int:
        section = Section(" ", (candidate,))  # The title makes the block indented.
        lines = format_document((section,)).split("\n")
        return max(map(measure_width, lines)) - width

    if isinstance(block, Table):
        return next((table for table in _iter_narrower_tables(block, names) if measure_excess(table) <= 0), block)
    if isinstance(block, Paragraph) and block.mark == BULLET:
        text = to_raw_text(block.text)
        room = measure_width(text) - measure_excess(block)
        return replace(block, text=names.fit([text], room, can_wrap=True)[0])
    return block


def _iter_narrower_tables(table: Table, names: ShortNames) -> Iterator[Table]:
    """Yield the table, then with ever shorter names, and then with ever fewer columns."""

    def shorten_cell(cell: Text, limit: int) -> Text:
        return tuple(Styled(names.shorten(part.text, limit), part.style) for part in split_text(cell))

    def shorten_row(row: tuple[Text, ...], limit: int) -> tuple[Text, ...]:
        return tuple(shorten_cell(cell, limit) for cell in row)

    yield table

    shortened = table
    for limit in range(4 * COMPACT_WIDTH, COMPACT_WIDTH - 1, -8):
        shortened = replace(table, rows=tuple(shorten_row(row, limit) for row in table.rows))
        yield shortened

    priorities = {column.drop_priority for column in table.columns if column.drop_priority}
    for priority in sorted(priorities, reverse=True):
        is_kept = [column.drop_priority < priority for column in table.columns]
        columns = tuple(compress(table.columns, is_kept))
        rows = tuple(tuple(compress(row, is_kept)) for row in shortened.rows)
        yield Table(columns, rows)
