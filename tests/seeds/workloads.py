"""Chooses a seed's ensemble and other pods, and the node on which each starts. Does no I/O."""

from collections import Counter
from collections.abc import Mapping
from random import Random

from tests.scenarios.nodes import ZONE_LABEL
from tests.seeds.spec import HOST_LABEL, AntiAffinity, Budget, Spread, Storage, Workload, sum_sizes

MIN_FULLNESS = 30
MAX_FULLNESS = 85
MAX_POD_SIZE = 40


def choose_ensemble(rng: Random, zones: Mapping[str, str]) -> Workload:
    members = rng.choice([1, 3, 3, 3, 5] if len(zones) > 2 else [1, 3])
    size = rng.choice([10, 15, 20, 25])
    if members == 1:
        return _choose_single_server(rng, size, rng.choice(list(zones)))

    if members > len(zones):
        anti_affinity = rng.choice([AntiAffinity.PREFERRED, AntiAffinity.NONE])
    else:
        anti_affinity = rng.choice([AntiAffinity.REQUIRED, *AntiAffinity])
    # Members on one node would share a hostPath. Those on ephemeral volumes need an override, which only the UI has.
    storages = [Storage.NETWORK] * 4 + [Storage.LOCAL]
    if anti_affinity is AntiAffinity.REQUIRED:
        storages += [Storage.HOST_PATH] * 2
    budgets: list[Budget | None] = [
        {"maxUnavailable": 1},
        {"maxUnavailable": 1, "unhealthyPodEvictionPolicy": "AlwaysAllow"},
        {"maxUnavailable": members // 2},
        {"minAvailable": members // 2 + 1},
        {"minAvailable": "51%"},
        None,
    ]
    spread = _choose_spread(rng)
    room = dict.fromkeys(zones, MAX_FULLNESS // size)
    return Workload(
        name="zk",
        size=size,
        nodes=_place_replicas(rng, members, room=room, zones=zones, anti_affinity=anti_affinity, spread=spread),
        anti_affinity=anti_affinity,
        spread=spread,
        budget=rng.choice(budgets),
        storage=rng.choice(storages),
    )


def list_damageable_members(ensemble: Workload, leader: int) -> list[int]:
    """Return the ordinals that the first majority does not need. The damage is done to a member's PersistentVolume."""
    if ensemble.storage is Storage.HOST_PATH:
        return []
    members = len(ensemble.nodes)
    return [ordinal for ordinal in range(members // 2, members) if ordinal != leader]


def _choose_single_server(rng: Random, size: int, node: str) -> Workload:
    storage = rng.choice([Storage.NETWORK, Storage.LOCAL, Storage.HOST_PATH, Storage.HOST_PATH, Storage.EPHEMERAL])
    return Workload(
        name="zk",
        size=size,
        nodes=(node,),
        budget=rng.choice([{"maxUnavailable": 1}, None]),
        storage=storage,
        selects_host=storage is Storage.HOST_PATH and rng.random() < 0.4,
    )


def _choose_spread(rng: Random) -> Spread | None:
    if rng.random() < 0.6:
        return None
    return Spread(
        key=rng.choice([HOST_LABEL, ZONE_LABEL]),
        when_unsatisfiable=rng.choice(["DoNotSchedule", "DoNotSchedule", "ScheduleAnyway"]),
    )


def choose_apps(rng: Random, zones: Mapping[str, str], ensemble: Workload, *, may_select_host: bool) -> list[Workload]:
    """Return a few replicated workloads, and the single pods that bring each node to its fullness."""
    # Independent choices would almost never make all nodes full at once.
    level = rng.randint(MIN_FULLNESS, MAX_FULLNESS)
    lowest = max(MIN_FULLNESS, level - 10)
    highest = min(MAX_FULLNESS, level + 10)
    free = Counter({node: rng.randint(lowest, highest) for node in zones})
    free -= sum_sizes([ensemble])

    apps: list[Workload] = []
    for number in range(rng.randint(1, 3)):
        app = _choose_replicated_app(rng, f"app-{number}", zones, free)
        if len(app.nodes) > 1:
            apps.append(app)
            free -= sum_sizes([app])

    for node in zones:
        while free[node]:
            size = min(free[node], rng.randint(15, MAX_POD_SIZE))
            selects_host = may_select_host and rng.random() < 0.25
            budget = rng.choice([None, None, None, {"maxUnavailable": 1}])
            apps.append(Workload(f"single-{len(apps)}", size, (node,), budget=budget, selects_host=selects_host))
            free[node] -= size
    return apps


def _choose_replicated_app(rng: Random, name: str, zones: Mapping[str, str], free: Mapping[str, int]) -> Workload:
    size = rng.randint(5, 20)
    anti_affinity = rng.choice(list(AntiAffinity))
    spread = _choose_spread(rng)
    room = {node: free[node] // size for node in zones}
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
        storage=rng.choice([Storage.NONE, Storage.NONE, Storage.EMPTY_DIR, Storage.EPHEMERAL]),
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
        candidates = [node for node in zones if placed.count(node) < room[node]]
        if spread:
            domains = zones if spread.key == ZONE_LABEL else {node: node for node in zones}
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
