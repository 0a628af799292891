"""The node picker's table, and its summary of the selected nodes."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from zktui.core.cache.view import ClusterView
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.types import EnsembleKey, Member, ServerMode
from zktui.tui.support.format import LEADER_MARK, PENDING_MARK
from zktui.tui.support.text import Span, join_spans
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

    members: list[Member] = []
    spares: list[str] = []
    for node in selected:
        on_node = [placed.member for placed in _list_members_on(node, view)]
        members += on_node
        if node.name in destination_nodes and not on_node:
            spares.append(node.name)
    not_ready = [node.name for node in selected if node.ready is not True]
    cordoned = [node.name for node in selected if node.unschedulable]
    leaders = [member.pod.name for member in members if member.role is ServerMode.LEADER]

    counts = f"{format_count(len(selected), 'node')} selected, {format_count(len(members), 'member')} to move"
    selected_names = summarize_names(node.name for node in selected)
    rows = [build_row(" ", [Span(counts, Tone.STRONG), f": {selected_names}"], shorten=True)]

    warning = Span(" ! ", Tone.WAITING)
    note = Span(f" {PENDING_MARK} ", Tone.DIM)
    remarks = (
        (warning, "NotReady, so evictions may never complete", not_ready),
        (warning, "Already cordoned, and will stay cordoned", cordoned),
        (Span(f" {LEADER_MARK} ", Tone.LEADER), "Evicting the leader causes an election", leaders),
        (note, "Added as a spare, because a member must move there", spares),
    )
    for mark, text, names in remarks:
        if names:
            rows.append(build_row(mark, f"{text}: {summarize_names(names, 2)}", shorten=True))

    if (ensemble_view := view.get_ensemble(selected_key)) is not None:
        rows.append(
            build_row(note, Span(f"{ensemble_view.ensemble.name}: {ensemble_view.quorum.describe()}", Tone.DIM))
        )
    return rows


class _PlacedMember(NamedTuple):
    ensemble_key: EnsembleKey
    member: Member


def _list_members_on(node: Node, view: ClusterView) -> list[_PlacedMember]:
    """Return the node's members. Leaders come first, and then those that are down, in case the cell is cut."""
    members: list[_PlacedMember] = []
    for ensemble in view.ensembles:
        for member in ensemble.list_members_on(node.name):
            members.append(_PlacedMember(ensemble.key, member))
    members.sort(key=lambda placed: (placed.member.role is not ServerMode.LEADER, placed.member.role.is_serving))
    return members


def _build_list_cell(items: Iterable[Sequence[Span]]) -> TableCell:
    return TableCell(tuple(join_spans(Span(", "), items)))


def _build_status_cell(node: Node) -> TableCell:
    if node.ready:
        return table.build_cell("Ready", Tone.SAFE)
    return table.build_cell("NotReady", Tone.BLOCKED)


def _build_scheduling_cell(node: Node) -> TableCell:
    if node.unschedulable:
        return table.build_cell("Cordoned", Tone.WAITING)
    return table.build_cell("Schedulable", Tone.DIM)


def _build_members_cell(node: Node, view: ClusterView, selected_key: EnsembleKey | None) -> TableCell:
    labels: list[str] = []
    for key, member in _list_members_on(node, view):
        is_selected = selected_key is None or key == selected_key
        labels.append(member.pod.name if is_selected else f"{key.namespace}/{member.pod.name}")
    return _build_list_cell([Span(label)] for label in labels)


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
    (
        Column("NODE", min_width=10, max_width=COMPACT_WIDTH + 2),
        lambda node, _, __: table.build_cell(node.name, Tone.STRONG),
    ),
    (Column("STATUS", min_width=8), lambda node, _, __: _build_status_cell(node)),
    (Column("SCHEDULING", min_width=11), lambda node, _, __: _build_scheduling_cell(node)),
    (Column("MEMBERS", min_width=7, max_width=COMPACT_WIDTH - 2, drop_priority=1), _build_members_cell),
    (Column("ROLE", min_width=8, max_width=20), lambda node, view, _: _build_role_cell(node, view)),
    (
        Column("PRESSURE", min_width=8, max_width=14, drop_priority=2),
        lambda node, _, __: table.build_cell(", ".join(node.pressures), Tone.WAITING),
    ),
)
