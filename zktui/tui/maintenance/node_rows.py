"""The node picker's table, and its summary of the selected nodes."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from zktui.core.cache.view import ClusterView
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.types import EnsembleKey, Member, ServerMode
from zktui.tui.support.format import LEADER_MARK, PENDING_MARK
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets import table
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.page import PageRow, build_row
from zktui.tui.widgets.table import TableCell, TableLayout
from zktui.util.short_names import COMPACT_WIDTH
from zktui.util.text import format_count, summarize_names

_KEY_HELP = (
    ("space", "Select the node at the cursor (x clears the selection)"),
    ("e", "Select all ZooKeeper nodes, plus a spare if needed"),
    ("l", "Select by label"),
    ("⏎", "Review the selection, or else the node at the cursor"),
)


def build_summary_rows(
    selected: Sequence[Node], view: ClusterView, selected_key: EnsembleKey | None, destination_nodes: frozenset[str]
) -> list[PageRow]:
    """Summarize the selection, with its warnings first. `destination_nodes` are empty nodes that must take a member."""
    if not selected:
        keys = [build_row(Span(f" {key:<6} ", Tone.KEY), text) for key, text in _KEY_HELP]
        return [*keys, build_row(" ", Span("Review is a dry run.", Tone.DIM))]
    members = [member for node in selected for _, member in _list_members_on(node, view)]
    counts = f"{format_count(len(selected), 'node')} selected, {format_count(len(members), 'member')} to move"
    warning, note = Span(" ! ", Tone.WAITING), Span(f" {PENDING_MARK} ", Tone.DIM)
    spares = [n.name for n in selected if n.name in destination_nodes and not _list_members_on(n, view)]
    remarks = (
        (warning, "NotReady, so evictions may never complete", [n.name for n in selected if n.ready is not True]),
        (warning, "Already cordoned, and will stay cordoned", [n.name for n in selected if n.unschedulable]),
        (
            Span(f" {LEADER_MARK} ", Tone.LEADER),
            "Evicting the leader causes an election",
            [member.pod.name for member in members if member.role is ServerMode.LEADER],
        ),
        (note, "Added as a spare, because a member must move there", spares),
    )
    rows = [build_row(" ", [Span(counts, Tone.STRONG), f": {summarize_names(n.name for n in selected)}"], shorten=True)]
    rows += [
        build_row(mark, f"{text}: {summarize_names(names, 2)}", shorten=True) for mark, text, names in remarks if names
    ]
    if (ensemble := view.get_ensemble(selected_key)) is not None:
        rows.append(build_row(note, Span(f"{ensemble.ensemble.name}: {ensemble.quorum.describe()}", Tone.DIM)))
    return rows


def _list_members_on(node: Node, view: ClusterView) -> list[tuple[EnsembleKey, Member]]:
    """Return the node's members. Leaders come first, and then those that are down, in case the cell is cut."""
    members = ((ensemble.key, member) for ensemble in view.ensembles for member in ensemble.list_members_on(node.name))
    return sorted(members, key=lambda pair: (pair[1].role is not ServerMode.LEADER, pair[1].role.is_serving))


def _build_list_cell(items: Iterable[Sequence[Span]]) -> TableCell:
    return TableCell(tuple(span for item in items for span in (Span(", "), *item))[1:])


def _build_status_cell(node: Node) -> TableCell:
    if node.ready:
        return table.build_cell("Ready", Tone.SAFE)
    return table.build_cell("NotReady", Tone.BLOCKED)


def _build_scheduling_cell(node: Node) -> TableCell:
    return (
        table.build_cell("Cordoned", Tone.WAITING) if node.unschedulable else table.build_cell("Schedulable", Tone.DIM)
    )


def _build_members_cell(node: Node, view: ClusterView, selected_key: EnsembleKey | None) -> TableCell:
    return _build_list_cell(
        [Span(member.pod.name if selected_key in (None, key) else f"{key.namespace}/{member.pod.name}")]
        for key, member in _list_members_on(node, view)
    )


def _format_role(member: Member, now: float) -> list[Span]:
    if not member.report.is_fresh(now):
        role = Span("unknown", Tone.BLOCKED)
    elif member.role is ServerMode.LEADER:
        role = Span(f"{LEADER_MARK} leader", Tone.LEADER)
    else:
        role = Span(member.role.label, Tone.PLAIN if member.role.is_serving else Tone.BLOCKED)
    return [role] if member.pod.ready else [role, Span(" (not Ready)", Tone.WAITING)]


def _build_role_cell(node: Node, view: ClusterView) -> TableCell:
    return _build_list_cell(_format_role(member, view.at) for _, member in _list_members_on(node, view))


NODE_SELECTION_TABLE = TableLayout[Node, ClusterView, EnsembleKey | None](
    (Column("NODE", 10, COMPACT_WIDTH + 2), lambda node, _, __: table.build_cell(node.name, Tone.STRONG)),
    (Column("STATUS", 8), lambda node, _, __: _build_status_cell(node)),
    (Column("SCHEDULING", 11), lambda node, _, __: _build_scheduling_cell(node)),
    (Column("MEMBERS", 7, COMPACT_WIDTH - 2, drop_priority=1), _build_members_cell),
    (Column("ROLE", 8, 20), lambda node, view, _: _build_role_cell(node, view)),
    (
        Column("PRESSURE", 8, 14, drop_priority=2),
        lambda node, _, __: table.build_cell(", ".join(node.pressures), Tone.WAITING),
    ),
)
