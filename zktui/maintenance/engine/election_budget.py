"""What a plan has promised, held against what was just read: how many elections its evictions cost.

A run may wait for long before it comes to a node. Whoever said yes to "no elections" did not say yes to one.
"""

from __future__ import annotations

from zktui.core.interfaces import Reply, Success
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.planner.node_order import elections_of
from zktui.maintenance.state.effects import EvictPod
from zktui.maintenance.state.run_state import Reason, Turn
from zktui.util.text import format_count

ACCEPTED = "elections"
"""Among the acknowledged codes: further elections need no question. `--yes` says so, too."""


def broken(turn: Turn) -> Reason | None:
    """Why the node at work can't be begun as it was planned; None while the plan's word holds.

    A run that was resumed was planned again, perhaps while nobody led: that plan has promised nothing.
    """
    if turn.state.part > 1:
        return None
    promised, ahead = turn.run.plan.elections, _ahead(turn)
    whole = turn.state.elections + elections_of(turn.facts, turn.state.ensembles, ahead)
    if whole <= promised:
        return None
    leads = [
        p.name
        for e in turn.state.ensembles
        for p in turn.facts.members_pods(e)
        if p.uid in ahead and _leads(turn, p.uid)
    ]
    why = f", since {' and '.join(leads)} on {turn.node.name} leads now" if leads else ""
    text = f"the plan had {format_count(promised, 'election')}, and now it takes {whole}{why}"
    return Reason("elections", " ".join((str(whole), turn.node.name, *leads)), text)


def reckon(turn: Turn, change: EvictPod, reply: Reply[object]) -> None:
    """Count the election that a granted eviction costs, by what was read right before it."""
    if isinstance(reply, Success):
        cost = elections_of(turn.facts, turn.state.ensembles, (change.pod.uid,))
        turn.set(elections=turn.state.elections + cost)


def _ahead(turn: Turn) -> list[str]:
    """UIDs of the members that are still to go, in their order: on each node its leader last."""
    here = [pod.pod.uid for pod in turn.node.pods if pod.member and pod.step.open]
    rest = [node.name for node in turn.run.nodes[turn.run.current + 1 :]]
    pods = [pod for ensemble in turn.state.ensembles for pod in turn.facts.members_pods(ensemble)]
    groups = [here, *([pod.uid for pod in pods if pod.node == name] for name in rest)]
    return [uid for group in groups for uid in sorted(group, key=lambda uid: _leads(turn, uid))]


def _leads(turn: Turn, uid: str) -> bool:
    report = turn.facts.reports.get(uid)
    return report is not None and report.mode is ServerMode.LEADER
