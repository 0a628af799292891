"""Preview a maintenance of the members' nodes, together and one by one, using the maintenance service's review."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from typing import Protocol

from msgspec import Struct

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.service import Options, Plan
from zktui.safety.model.gate import GateName, GateStatus
from zktui.safety.snapshot.restart_facts import RestartFacts
from zktui.util.natsort import natural_sort_key

DRAIN_OPTIONS = Options(ignore_daemonsets=True)
"""The tutorial's drain options, without the two that can lose pods or data."""
MAX_CONCURRENT_REVIEWS = 2
"""Concurrency is limited because each review queries every member."""
MAX_ATTEMPTS = 3


class MaintenanceReviewer(Protocol):
    async def review(self, nodes: Sequence[str], options: Options, facts: dict[EnsembleKey, RestartFacts]) -> Plan:
        """Build a plan from a fresh snapshot, like `MaintenanceService.review`. Changes nothing and never raises."""
        ...


class DrainPreview(Struct, frozen=True):
    """The current maintenance plans for the nodes that host members."""

    combined: Plan
    """The plan for all of the nodes, which gives their order and the members' placement."""
    by_node: Mapping[str, Plan]
    """The plan for each node alone, which shows whether it could be drained now."""


async def preview_drain(
    reviewer: MaintenanceReviewer, pods: Iterable[Pod], facts: dict[EnsembleKey, RestartFacts]
) -> DrainPreview | None:
    """Review the members' nodes, or return None if no member is scheduled. Never raises.

    A single late reply makes a member look unreachable, so reviews with possibly transient problems are repeated.
    All reviews share `facts`, to which the first adds those of other ensembles on these nodes.
    """
    names = sorted({pod.node for pod in pods if pod.node and not pod.is_finished}, key=natural_sort_key)
    if not names:
        return None

    semaphore = asyncio.Semaphore(MAX_CONCURRENT_REVIEWS)

    async def review(*nodes: str) -> Plan:
        async with semaphore:
            return await reviewer.review(nodes, DRAIN_OPTIONS, facts)

    preview: DrainPreview | None = None
    for _ in range(MAX_ATTEMPTS):
        combined = await review(*names)
        single_plans = await asyncio.gather(*(review(name) for name in names))
        preview = DrainPreview(combined, dict(zip(names, single_plans, strict=True)))
        if not any(_has_transient_problem(plan) for plan in (combined, *single_plans)):
            break
    return preview


def _has_transient_problem(plan: Plan) -> bool:
    """Return whether the plan has a problem that depends on which members replied just now."""
    if any(finding.code in ("no-quorum", "quorum-unknown", "degraded") for finding in plan.findings):
        return True
    gates = (gate for node in plan.nodes for member in node.members for gate in member.gates)
    return any(gate.status is GateStatus.WAITING and gate.name is not GateName.ALONE for gate in gates)
