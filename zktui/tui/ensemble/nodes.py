"""The nodes: which members they carry, whether they are ready, and who may not be scheduled there."""

from __future__ import annotations

from functools import lru_cache

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.deltas import SourceKind
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.types import ServerMode
from zktui.tui.ensemble.members import NOT_TOLD, is_stale
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.pane import GridPane
from zktui.tui.widgets.table import Cell, Grid, Row, TableLayout, cell
from zktui.util.text import format_age

Members = tuple[tuple[str, bool], ...]
"""Pod names of the members on one node, each with whether it leads."""


TABLE = TableLayout[Node, Members, str, bool](
    (Column("NODE", 6, 24), lambda node, _members, _age, stale: cell(node.name, Tone.STALE if stale else Tone.STRONG)),
    (Column("MEMBERS", 7, 24), lambda _node, members, _age, _stale: members_cell(members)),
    (Column("STATE", 17, 34), lambda node, _members, _age, stale: Cell(state_pieces(node, stale))),
    # AGE must stay last: when only the age has changed, the pane replaces the last cell of the cached row.
    (Column("AGE", 4, 7, "right", priority=1), lambda node, _members, age, _stale: _age_cell(age, _rank_by_age(node))),
)


def _rank_by_age(node: Node) -> float | None:
    return None if node.created_at is None else -node.created_at


@lru_cache(maxsize=256)  # the nodes of a pool are of one age
def _age_cell(age: str, rank: float | None) -> Cell:
    return cell(age, Tone.DIM, rank)


def members_by_node(ensemble: EnsembleView | None) -> dict[str, Members]:
    found: dict[str, Members] = {}
    for member in ensemble.members if ensemble else ():
        one = (member.pod.name, member.role is ServerMode.LEADER)
        found[member.pod.node] = (*found.get(member.pod.node, ()), one)
    return found


def members_cell(members: Members) -> Cell:
    """The members on a node, the leader marked."""
    pieces: list[Piece] = []
    for name, leads in members:
        if pieces:
            pieces.append(Piece(" "))
        pieces.append(Piece(f"{name} ★" if leads else name, Tone.LEADER if leads else Tone.PLAIN))
    return Cell(tuple(pieces) or (Piece(NOT_TOLD, Tone.DIM),))


def state_pieces(node: Node, stale: bool = False) -> tuple[Piece, ...]:
    """Ready or not, cordoned or not, and what presses it, in words."""
    match node.ready:
        case True:
            # kubectl's "Ready,SchedulingDisabled": a cordoned node is ready unless it says otherwise.
            pieces = [] if node.unschedulable else [Piece("Ready", Tone.STALE if stale else Tone.SAFE)]
        case False:
            pieces = [Piece("✗ NotReady", Tone.BLOCKED)]
        case None:
            pieces = [Piece("NotReady: kubelet silent", Tone.BLOCKED)]
    if node.unschedulable:
        pieces.append(Piece("⊘ cordoned", Tone.WAITING))
    pieces += [Piece(f"⚠ {pressure.removesuffix('Pressure')}", Tone.WAITING) for pressure in node.pressures]
    spaced = [one for piece in pieces for one in (Piece(" "), piece)]
    return tuple(spaced[1:])


class NodesPane(GridPane):
    """All nodes of the cluster."""

    SUBJECT = "The list of nodes"
    DEFAULT_CSS = """
    NodesPane > FaultNote { max-height: 2; }
    """

    def __init__(self) -> None:
        super().__init__(Grid(TABLE.columns, empty="No node is known yet."), id="nodes")
        self._made: dict[str, tuple[Node, Members, str, bool, Row]] = {}
        """Each row with what it was made of: with thousands of nodes few change from one view to the next."""

    def show(self, view: ClusterView, ensemble: EnsembleView | None) -> None:
        why = view.sources[SourceKind.NODES].error if SourceKind.NODES in view.sources else ""
        if is_stale(view, SourceKind.NODES) and not view.nodes:
            self.grid.set_empty(f"Nodes can't be listed: {why}")
        self.grid.set_rows(self._rows(view, ensemble))
        cordoned = sum(node.unschedulable for node in view.nodes)
        self.titled("Nodes", Piece(f" · {cordoned} cordoned" if cordoned else "", Tone.WAITING))

    def _rows(self, view: ClusterView, ensemble: EnsembleView | None) -> list[Row]:
        on, stale, before = members_by_node(ensemble), is_stale(view, SourceKind.NODES), self._made
        self._made = {}
        for node in view.nodes:
            age = NOT_TOLD if node.created_at is None else format_age(view.timestamp - node.created_at)
            of = (node, on.get(node.name, ()), age, stale)
            known = before.get(node.uid)
            if known is None or known[0] is not node or known[1] != of[1] or known[3] != stale:
                known = (*of, TABLE.build_row(node.uid, *of))
            elif known[2] != age:
                *same, older = known[4].cells
                known = (*of, Row(node.uid, (*same, _age_cell(age, older.rank))))
            self._made[node.uid] = known
        return [made[4] for made in self._made.values()]
