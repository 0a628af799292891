"""The plan's table of nodes in drain order, with the members that move."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.plan import DrainAction, FindingLevel, NodePlan, Plan, PlannedMember
from zktui.maintenance.planner.document.details import UNKNOWN_CELL, format_missing_budget
from zktui.util.document import Styled, Table, TableColumn, Text, TextStyle, to_raw_text

MAX_EMPTY_ROWS = 6
"""The most consecutive nodes without members that are all listed. Of more, only the first two are."""
_NO_MEMBER = Styled("none", TextStyle.MUTED)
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
        count = 2 if is_empty and not complete and len(nodes) > MAX_EMPTY_ROWS else len(nodes)
        rows += [row for number, node in nodes[:count] for row in _build_node_rows(number, node, plan)]
        if hidden := [node for _, node in nodes[count:]]:
            start = Styled("…", TextStyle.MUTED), f"{len(hidden)} more nodes", ""
            rows.append((*start, _NO_MEMBER, "", "", "", "", _count_other_pods(hidden)))
    used = [index for index in range(len(_COLUMNS)) if any(to_raw_text(row[index]) for row in rows)]
    return Table(tuple(_COLUMNS[index] for index in used), tuple(tuple(row[index] for index in used) for row in rows))


def _is_empty(node: NodePlan) -> bool:
    """Return whether the node is known to have no member, and there is nothing to report about it."""
    return not node.members and all(finding.level is FindingLevel.INFO for finding in node.findings)


def _build_node_rows(number: int, node: NodePlan, plan: Plan) -> Iterator[tuple[Text, ...]]:
    members = [(plan.name_pod(member.pod), *_build_member_cells(member, plan)) for member in node.members]
    first, *more = members or [(_NO_MEMBER if node.has_known_pods else UNKNOWN_CELL, "", "", "", "")]
    position, name = Styled(str(number), TextStyle.MUTED), Styled(node.name, TextStyle.STRONG)
    scheduling = Styled("Cordoned" if node.was_cordoned else "", TextStyle.WARNING)
    yield position, name, scheduling, *first, _count_other_pods([node])
    yield from (("", "", "", *cells, "") for cells in more)


def _build_member_cells(member: PlannedMember, plan: Plan) -> tuple[Text, Text, Text, Text]:
    """Build the role, the destination, the PDB's allowed disruptions before and after, and the connections."""
    style = TextStyle.PLAIN if member.mode.is_serving else TextStyle.BAD
    role = Styled(member.mode.label, TextStyle.LEADER if member.mode is ServerMode.LEADER else style)
    nodes, allowed = member.placement.nodes, member.allowed_before
    if not nodes:
        destination = Styled("stays Pending", TextStyle.WARNING) if member.placement.is_known else UNKNOWN_CELL
    else:
        destination = nodes[0] if len(nodes) == 1 else f"one of {len(nodes)} nodes"
    if allowed is None:
        budget = format_missing_budget(plan)
    else:
        budget = Styled(f"{allowed} → {max(0, allowed - 1)}", TextStyle.GOOD if allowed else TextStyle.BAD)
    if member.connections is None:
        return role, destination, budget, UNKNOWN_CELL if member.mode.is_serving else ""
    return role, destination, budget, str(member.connections)


def _count_other_pods(nodes: Sequence[NodePlan]) -> Text:
    labels = {DrainAction.REFUSE: "refused", DrainAction.EVICT: "to evict", DrainAction.SKIP: "to skip"}
    actions = [other.action for node in nodes for other in node.others]
    text = ", ".join(f"{actions.count(action)} {label}" for action, label in labels.items() if action in actions)
    return Styled(text, TextStyle.BAD if DrainAction.REFUSE in actions else TextStyle.MUTED)
