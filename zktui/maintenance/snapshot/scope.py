"""What one survey has to read."""

from __future__ import annotations

from msgspec import Struct

from zktui.core.zookeeper.types import Ensemble


class Scope(Struct, frozen=True):
    """What to read. The ensembles' pods, their budgets and their members' answers are always read."""

    ensembles: tuple[Ensemble, ...]
    nodes: tuple[str, ...] = ()
    """Nodes at work, each read with its pods."""
    decide: bool = False
    """Also what gates need: configuration, StatefulSets, leases, nodes with room, claims and volumes."""
    exact: bool = True
    """With `decide`: pods, budgets and StatefulSets as the server lists them now. Else a watch of them will do."""
    counts: bool = True
    """With `decide`: the configuration as well. It takes seconds where there is no quorum."""
    everywhere: bool = False
    """With `decide`: look for room on every node, however long that takes; gates have to be quick."""
    hopeful: tuple[str, ...] = ()
    """Nodes that had room for a member when the plan was made: they are looked at first."""
    select: bool = False
    """Also what sorting a node's pods needs: budgets of all their namespaces, owners, other ensembles."""
    permissions: bool = False
    sessions: bool = False
    """Also what members tell of their clients' sessions."""
    namespaces: frozenset[str] = frozenset()
    """Further namespaces whose budgets are read."""
    leaders: frozenset[str] = frozenset()
    """UIDs of the pods that led last: they are asked before those that have to prove that they have caught up."""
    proven: frozenset[str] = frozenset()
    """UIDs of the pods that have proven it: they are asked beside their leader."""
    sync: frozenset[str] = frozenset()
    """UIDs of pods through which a sync and a read are tried."""
    count_znodes: bool = False
    """Whether to ask every member for `mntr`, which counts the ephemeral znodes."""
    node_lease: str = ""
    """The node whose kubelet Lease is read."""

    @property
    def waits(self) -> bool:
        """Nothing is taken away on what this reads."""
        return not (self.decide and self.exact)
