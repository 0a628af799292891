"""Turns a seed into the description of a cluster and of a drain. Does no I/O.

A change to the choices or to their order gives every seed another cluster, including those that are kept as tests.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from random import Random

from tests.scenarios.extra_ensembles import NODES
from tests.scenarios.nodes import ZONE_LABEL

HOST_LABEL = "kubernetes.io/hostname"
MIN_FULLNESS = 30
MAX_FULLNESS = 85
"""Like the size of a pod, in percent of a node's allocatable memory."""
MAX_POD_SIZE = 25

Budget = Mapping[str, int | str]
"""The spec of a PDB, without its selector."""


class AntiAffinity(StrEnum):
    REQUIRED = "required"
    PREFERRED = "preferred"
    NONE = "no"


@dataclass(frozen=True)
class Spread:
    """A topology spread constraint with a maxSkew of 1."""

    key: str
    when_unsatisfiable: str


@dataclass(frozen=True)
class Workload:
    name: str
    size: int
    nodes: tuple[str, ...]
    """The node on which each replica starts."""
    anti_affinity: AntiAffinity = AntiAffinity.NONE
    spread: Spread | None = None
    budget: Budget | None = None
    is_pinned: bool = False
    """Members are pinned by their volumes, and other pods by a node selector."""
    has_empty_dir: bool = False

    def describe(self) -> str:
        parts = [f"{self.name}: {self.size}% on {' '.join(self.nodes)}"]
        if self.anti_affinity is not AntiAffinity.NONE:
            parts.append(f"{self.anti_affinity} anti-affinity")
        if self.spread:
            parts.append(f"spread by {self.spread.key} ({self.spread.when_unsatisfiable})")
        if self.budget:
            parts.append(f"PDB {self.budget}")
        if self.is_pinned:
            parts.append("pinned")
        if self.has_empty_dir:
            parts.append("emptyDir")
        return ", ".join(parts)


@dataclass(frozen=True)
class SeedSpec:
    seed: int
    zones: Mapping[str, str]
    ensemble: Workload
    leader: int
    """The leader's ordinal."""
    apps: tuple[Workload, ...]
    drained_nodes: tuple[str, ...]
    uses_ensemble_nodes: bool
    round_trip: float

    @property
    def selection(self) -> tuple[str, ...]:
        """The arguments of `zktui maintain` that select the nodes."""
        return ("--ensemble-nodes",) if self.uses_ensemble_nodes else self.drained_nodes

    def describe(self) -> str:
        workloads = (self.ensemble, *self.apps)
        used = sum_sizes(workloads)
        lines = [
            f"drain {' '.join(self.selection)}; zk-{self.leader} leads; round trip {self.round_trip:g} s",
            ", ".join(f"{node} ({self.zones[node]}) {used[node]}%" for node in NODES),
            *(workload.describe() for workload in workloads),
        ]
        return "\n".join(lines)


def sum_sizes(workloads: Iterable[Workload]) -> Counter[str]:
    """Return how full these workloads make each node."""
    used = Counter[str]()
    for workload in workloads:
        for node in workload.nodes:
            used[node] += workload.size
    return used


def generate(seed: int) -> SeedSpec:
    rng = Random(seed)
    zone_count = rng.choice([2, 3, 3, 4])
    zones = {node: f"zone-{index % zone_count + 1}" for index, node in enumerate(NODES)}
    ensemble = _choose_ensemble(rng, zones)
    apps = _choose_apps(rng, zones, ensemble)

    # Among new servers the highest ID of a majority wins, so the lowest IDs cannot be the first leader.
    members = len(ensemble.nodes)
    leader = rng.randrange(members // 2, members)

    nodes_by_selection = {
        "leader": [ensemble.nodes[leader]],
        "member": [rng.choice(ensemble.nodes)],
        "several": rng.sample(NODES, rng.choice([2, 2, 3, 4])),
        "ensemble": sorted(set(ensemble.nodes)),
    }
    # The selections take turns, so that a short range of seeds has them all.
    selection = list(nodes_by_selection)[seed % len(nodes_by_selection)]
    return SeedSpec(
        seed=seed,
        zones=zones,
        ensemble=ensemble,
        leader=leader,
        apps=tuple(apps),
        drained_nodes=tuple(nodes_by_selection[selection]),
        uses_ensemble_nodes=selection == "ensemble",
        round_trip=rng.choice([0.0, 0.0, 0.0, 0.05, 0.15, 0.3]),
    )


def _choose_ensemble(rng: Random, zones: Mapping[str, str]) -> Workload:
    members = rng.choice([3, 3, 3, 5, 5])
    if members > len(NODES):
        anti_affinity = rng.choice([AntiAffinity.PREFERRED, AntiAffinity.NONE])
    else:
        anti_affinity = rng.choice([AntiAffinity.REQUIRED, *AntiAffinity])
    spread = _choose_spread(rng)
    budgets: list[Budget | None] = [
        {"maxUnavailable": 1},
        {"maxUnavailable": 1, "unhealthyPodEvictionPolicy": "AlwaysAllow"},
        {"maxUnavailable": members // 2},
        {"minAvailable": members // 2 + 1},
        {"minAvailable": "51%"},
        None,
    ]
    size = rng.choice([10, 15, 20, 25])
    room = dict.fromkeys(NODES, MAX_FULLNESS // size)
    return Workload(
        name="zk",
        size=size,
        nodes=_place_replicas(rng, members, room=room, zones=zones, anti_affinity=anti_affinity, spread=spread),
        anti_affinity=anti_affinity,
        spread=spread,
        budget=rng.choice(budgets),
        is_pinned=rng.random() < 0.15,
    )


def _choose_spread(rng: Random) -> Spread | None:
    if rng.random() < 0.6:
        return None
    return Spread(
        key=rng.choice([HOST_LABEL, ZONE_LABEL]),
        when_unsatisfiable=rng.choice(["DoNotSchedule", "DoNotSchedule", "ScheduleAnyway"]),
    )


def _choose_apps(rng: Random, zones: Mapping[str, str], ensemble: Workload) -> list[Workload]:
    """Return a few replicated workloads, and the single pods that bring each node to its fullness."""
    # Independent choices would almost never make all nodes full at once.
    level = rng.randint(MIN_FULLNESS, MAX_FULLNESS)
    lowest = max(MIN_FULLNESS, level - 10)
    highest = min(MAX_FULLNESS, level + 10)
    free = Counter({node: rng.randint(lowest, highest) for node in NODES})
    free -= sum_sizes([ensemble])

    apps: list[Workload] = []
    for number in range(rng.randint(2, 4)):
        app = _choose_replicated_app(rng, f"app-{number}", zones, free)
        if len(app.nodes) > 1:
            apps.append(app)
            free -= sum_sizes([app])

    for node in NODES:
        while free[node]:
            size = min(free[node], rng.randint(10, MAX_POD_SIZE))
            is_pinned = rng.random() < 0.25
            budget = rng.choice([None, None, None, {"maxUnavailable": 1}])
            apps.append(Workload(f"single-{len(apps)}", size, (node,), budget=budget, is_pinned=is_pinned))
            free[node] -= size
    return apps


def _choose_replicated_app(rng: Random, name: str, zones: Mapping[str, str], free: Mapping[str, int]) -> Workload:
    size = rng.randint(5, 20)
    anti_affinity = rng.choice(list(AntiAffinity))
    spread = _choose_spread(rng)
    room = {node: free[node] // size for node in NODES}
    nodes = _place_replicas(rng, rng.randint(2, 4), room=room, zones=zones, anti_affinity=anti_affinity, spread=spread)
    budgets: list[Budget | None] = [
        {"maxUnavailable": 1},
        {"maxUnavailable": "25%"},
        {"minAvailable": 1},
        {"minAvailable": "50%"},
        {"minAvailable": len(nodes) - 1},
        None,
    ]
    return Workload(
        name=name,
        size=size,
        nodes=nodes,
        anti_affinity=anti_affinity,
        spread=spread,
        budget=rng.choice(budgets),
        has_empty_dir=rng.random() < 0.3,
    )


def _place_replicas(
    rng: Random,
    replicas: int,
    *,
    room: Mapping[str, int],
    zones: Mapping[str, str],
    anti_affinity: AntiAffinity,
    spread: Spread | None,
) -> tuple[str, ...]:
    """Return a node for each replica that fits. `room` is the number of replicas that each node can hold."""
    placed: list[str] = []
    for _ in range(replicas):
        candidates = [node for node in NODES if placed.count(node) < room[node]]
        if spread:
            domains = zones if spread.key == ZONE_LABEL else {node: node for node in NODES}
            counts = Counter(domains[node] for node in placed)
            fewest = min(counts[domain] for domain in domains.values())
            candidates = [node for node in candidates if counts[domains[node]] == fewest]

        unused = [node for node in candidates if node not in placed]
        if anti_affinity is AntiAffinity.REQUIRED:
            candidates = unused
        elif rng.random() < 0.8:  # a scheduler usually separates replicas, even without a rule
            candidates = unused or candidates
        if candidates:
            placed.append(rng.choice(candidates))
    return tuple(placed)
