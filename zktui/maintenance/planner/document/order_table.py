"""The plan's table of nodes in drain order, with the members that move."""

from collections.abc import Iterator, Sequence
from itertools import groupby

from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.plan import DrainAction, NodePlan, Plan
from zktui.maintenance.planner.document.details import UNKNOWN_CELL, format_missing_budget
from zktui.safety.model.finding import FindingLevel
from zktui.safety.model.placement import PendingUntil, PlannedMember
from zktui.util.document import Styled, Table, TableColumn, Text, TextStyle, to_raw_text

MAX_EMPTY_ROWS = 6
"""The most consecutive nodes without members that are all listed. Of more, only the first two are."""
_NO_MEMBER = Styled("none", TextStyle.MUTED)
_EMPTY_MEMBER_CELLS = ("", "", "", "")
_COLUMNS = (
    TableColumn("#", align_right=True),
    TableColumn("Node"),
    TableColumn("Scheduling"),
    TableColumn("Member"),
    TableColumn("Role"),
    TableColumn("Moves to", drop_priority=1),
    TableColumn("PDB", drop_priority=2),
    TableColumn("Clients", align_right=True, drop_priority=4),
    TableColumn("Other pods", drop_priority=3),
)


def build_order_table(plan: Plan, *, complete: bool) -> Table:
    """Build the table without its empty columns. Unless `complete` is set, many empty nodes share one row."""
    rows: list[tuple[Text, ...]] = []
    for is_empty, group in groupby(enumerate(plan.nodes, 1), key=lambda item: _is_empty(item[1])):
        nodes = list(group)
        is_folded = is_empty and not complete and len(nodes) > MAX_EMPTY_ROWS
        shown = 2 if is_folded else len(nodes)
        for number, node in nodes[:shown]:
            rows += _build_node_rows(number, node, plan)
        if is_folded:
            rows.append(_build_folded_row([node for _, node in nodes[shown:]]))

    used = [index for index in range(len(_COLUMNS)) if any(to_raw_text(row[index]) for row in rows)]
    columns = tuple(_COLUMNS[index] for index in used)
    rows = [tuple(row[index] for index in used) for row in rows]
    return Table(columns, tuple(rows))


def _is_empty(node: NodePlan) -> bool:
    """Return whether the node is known to have no member, and there is nothing to report about it."""
    return not node.members and all(finding.level is FindingLevel.INFO for finding in node.findings)


def _build_folded_row(nodes: Sequence[NodePlan]) -> tuple[Text, ...]:
    position = Styled("…", TextStyle.MUTED)
    return position, f"{len(nodes)} more nodes", "", _NO_MEMBER, *_EMPTY_MEMBER_CELLS, _count_other_pods(nodes)


def _build_node_rows(number: int, node: NodePlan, plan: Plan) -> Iterator[tuple[Text, ...]]:
    """Yield a row for each member, or one row if there is none. Only the first has the node's own cells."""
    members = [(plan.name_pod(member.pod), *_build_member_cells(member, plan)) for member in node.members]
    placeholder = _NO_MEMBER if node.has_known_pods else UNKNOWN_CELL
    first, *more = members or [(placeholder, *_EMPTY_MEMBER_CELLS)]

    position = Styled(str(number), TextStyle.MUTED)
    name = Styled(node.name, TextStyle.STRONG)
    scheduling = Styled("Cordoned" if node.was_cordoned else "", TextStyle.WARNING)
    yield position, name, scheduling, *first, _count_other_pods([node])
    yield from (("", "", "", *cells, "") for cells in more)


def _build_member_cells(member: PlannedMember, plan: Plan) -> tuple[Text, Text, Text, Text]:
    return _format_role(member), _format_destination(member), _format_budget(member, plan), _format_connections(member)


def _format_role(member: PlannedMember) -> Text:
    if member.mode is ServerMode.LEADER:
        return Styled(member.mode.label, TextStyle.LEADER)
    return Styled(member.mode.label, TextStyle.PLAIN if member.mode.is_serving else TextStyle.BAD)


def _format_destination(member: PlannedMember) -> Text:
    nodes = member.placement.destinations
    if member.pending_until is PendingUntil.NEW_NODE:
        return Styled("a new node", TextStyle.WARNING)
    if not nodes:
        return Styled("stays Pending", TextStyle.WARNING) if member.placement.is_known else UNKNOWN_CELL
    return nodes[0] if len(nodes) == 1 else f"one of {len(nodes)} nodes"


def _format_budget(member: PlannedMember, plan: Plan) -> Text:
    """Format the PDB's allowed disruptions before and after the eviction."""
    before = member.allowed_before
    if before is None:
        return format_missing_budget(plan)
    after = max(0, before - 1)
    return Styled(f"{before} → {after}", TextStyle.GOOD if before else TextStyle.BAD)


def _format_connections(member: PlannedMember) -> Text:
    """Format the clients that the eviction disconnects. Every member drops its clients for an election."""
    if member.mode is ServerMode.LEADER:
        return "all"
    if member.connections is None:
        return UNKNOWN_CELL if member.mode.is_serving else ""
    return str(member.connections)


def _count_other_pods(nodes: Sequence[NodePlan]) -> Text:
    labels = {DrainAction.REFUSE: "refused", DrainAction.EVICT: "to evict", DrainAction.SKIP: "to skip"}
    actions = [other.action for node in nodes for other in node.others]
    text = ", ".join(f"{actions.count(action)} {label}" for action, label in labels.items() if action in actions)
    return Styled(text, TextStyle.BAD if DrainAction.REFUSE in actions else TextStyle.MUTED)
