"""The immutable picture that panes paint and commands print."""

from __future__ import annotations

import enum
from collections.abc import Mapping

from msgspec import Struct

from zktui.core.deltas import Kind
from zktui.core.discovery.remote_voters import Afar
from zktui.core.kube.objects import Budget, Claim, Node, Pod, StatefulSet, Volume
from zktui.core.kube.pdb import budgets_of
from zktui.core.zookeeper.quorum import Quorum, differences
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, EnsembleKey, Member

Population = tuple[tuple[Ensemble, tuple[Pod, ...]], ...]
"""Crews, each with its pods."""


class SourceState(enum.StrEnum):
    STARTING = "starting"
    LIVE = "live"
    STALE = "stale"
    DENIED = "denied"
    """Lost for good: not permitted."""


class Freshness(Struct, frozen=True):
    state: SourceState
    since: float
    """Monotonic seconds at which it entered this state."""
    heard_at: float
    """Monotonic seconds of the last word of any kind."""
    why: str = ""
    patience: float = 0.0
    """Seconds since then for which its next word is worth waiting for."""


class EnsembleView(Struct, frozen=True):
    ensemble: Ensemble
    members: tuple[Member, ...]
    """By ordinal; terminating pods included."""
    quorum: Quorum
    budgets: tuple[Budget, ...]
    """Budgets that cover at least one member."""
    config: EnsembleConfig | None
    config_why: str = ""
    afar: tuple[Afar, ...] = ()
    """Its voters in other namespaces: the quorum is judged with them."""
    config_pending: bool = False
    """Servers were asked for the configuration for the first time, and may still answer."""
    creation_failures: tuple[tuple[str, str], ...] = ()
    """These are the name and the FailedCreate event of each missing pod. Only `status` looks them up."""

    @property
    def key(self) -> EnsembleKey:
        return self.ensemble.key

    @property
    def differences(self) -> tuple[str, ...]:
        """Who counts which voters, where its members differ in that."""
        return differences(self.members, self.config)

    def member(self, pod_name: str) -> Member | None:
        return next((m for m in self.members if m.pod.name == pod_name), None)

    def on_node(self, node: str) -> tuple[Member, ...]:
        return tuple(m for m in self.members if m.pod.node == node)


class View(Struct, frozen=True):
    """All facts at one revision. `at` is monotonic, `wall` seconds since the epoch, both when it was built."""

    revision: int
    at: float
    wall: float
    sources: Mapping[Kind, Freshness]
    ensembles: tuple[EnsembleView, ...]
    nodes: tuple[Node, ...]
    """By name."""
    pods: tuple[Pod, ...]
    """Of the ensembles only."""
    statefulsets: tuple[StatefulSet, ...]
    budgets: tuple[Budget, ...]
    claims: Mapping[tuple[str, str], Claim]
    """By (namespace, name)."""
    volumes: Mapping[str, Volume]
    unheard: Population = ()
    """Crews that are not shown, and that may still tell that they belong to what is asked for."""

    @property
    def crews(self) -> Population:
        """Whom to ask."""
        shown = (
            (crew, tuple(m.pod for m in view.members if crew.owns(m.pod)))
            for view in self.ensembles
            for crew in view.ensemble.parts
        )
        return (*shown, *self.unheard)

    def ensemble(self, key: EnsembleKey | None) -> EnsembleView | None:
        return next((e for e in self.ensembles if e.key == key), None)

    def node(self, name: str) -> Node | None:
        return next((n for n in self.nodes if n.name == name), None)

    def stale(self) -> tuple[Kind, ...]:
        return tuple(k for k, f in self.sources.items() if f.state in (SourceState.STALE, SourceState.DENIED))

    @property
    def loaded(self) -> bool:
        """Every source that decides what the first screen shows has spoken or has been refused."""
        first = (Kind.NODES, Kind.PODS, Kind.STATEFULSETS, Kind.BUDGETS)
        return all(k in self.sources and self.sources[k].state is not SourceState.STARTING for k in first)

    def listed(self, now: float) -> bool:
        """As `loaded`, and no source that has failed is about to answer after all."""
        failed = (f for f in self.sources.values() if f.state is SourceState.STALE)
        return self.loaded and all(now - f.since >= f.patience for f in failed)


def covering(budgets: tuple[Budget, ...], pods: tuple[Pod, ...]) -> tuple[Budget, ...]:
    """Budgets that cover any of the pods, each once, in the order given."""
    names = {budget.uid for pod in pods for budget in budgets_of(pod, budgets)}
    return tuple(budget for budget in budgets if budget.uid in names)
