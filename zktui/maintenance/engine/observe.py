"""What a fresh reading says about the run: who is gone, who is back, who leads, what the budget shows."""

from __future__ import annotations

from msgspec.structs import replace

from zktui.core.kube.objects import Pod
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.engine import unknown_servers
from zktui.maintenance.engine.cordon import watch_ahead
from zktui.maintenance.engine.quorum_tracker import watch_quorum
from zktui.maintenance.gates.foreign_disruptions import watch_foreign
from zktui.maintenance.gates.rejoin import is_back, lacks, track_members
from zktui.maintenance.model.run import RUN_ANNOTATION, JsonValue, NodeStep, PodRun, PodStep
from zktui.maintenance.snapshot.recreation import learned, line_of, successors
from zktui.maintenance.state.run_state import Turn, gone_words, node_seen, pod_seen, vanished

UNSCHEDULED = 5.0
"""Seconds that a successor may stay unscheduled before it counts as one that waits."""
_EMPTYING = (NodeStep.CLAIM, NodeStep.CORDON, NodeStep.DRAIN)


def observe(turn: Turn) -> None:
    """Fold the newest facts into the run. Sends nothing."""
    turn.set(good=track_members(turn.facts, turn.state.ensembles, turn.state.good, turn.now))
    _note_leaders(turn)
    _note_budgets(turn)
    _watch_cordon(turn)
    watch_ahead(turn)
    watch_foreign(turn)
    node = turn.run.node
    for pod in node.pods if node is not None else ():
        _follow(turn, pod)
    unknown_servers.watch(turn)
    watch_quorum(turn)


def dwell_of(turn: Turn, ensemble: Ensemble) -> float:
    chosen = turn.run.plan.options.dwell
    return chosen if chosen is not None else ensemble.stabilization_period


def behind(turn: Turn) -> frozenset[str]:
    """UIDs of successors that serve, but whose zxid proves nothing: a sync through them may."""
    facts = turn.facts
    found: set[str] = set()
    for node in turn.run.nodes:
        for pod in node.pods:
            ensemble = turn.state.ensemble(pod.ensemble)
            if pod.successor is None or ensemble is None or pod.successor.uid in turn.state.good:
                continue
            report = facts.reports.get(pod.successor.uid)
            if pod.step is PodStep.PLACED and report is not None and report.is_serving(turn.now):
                found.add(pod.successor.uid)
    return frozenset(found)


def _note_leaders(turn: Turn) -> None:
    leaders = dict(turn.state.leaders)
    for ensemble in turn.state.ensembles:
        leader = turn.facts.leader(ensemble)
        old = leaders.get(ensemble.key)
        if leader is None or (old is not None and old.uid == leader.pod.uid):
            continue
        leaders[ensemble.key] = leader.pod
        if old is not None:
            epoch = f" in epoch {leader.zxid.epoch}" if leader.zxid is not None else ""
            turn.say("note", f"{leader.pod.name} leads {ensemble.name} now{epoch}; before, {old.name} did", leader.pod)
    turn.set(leaders=leaders)


def _note_budgets(turn: Turn) -> None:
    figures = dict(turn.state.figures)
    for ensemble in turn.state.ensembles:
        namespaces = sorted({part.namespace for part in ensemble.parts})
        listed = [budget for namespace in namespaces for budget in turn.facts.budgets_in(namespace).value or ()]
        covering = {b.uid: b for pod in turn.facts.members_pods(ensemble) for b in find_pod_budgets(pod, listed)}
        for uid, budget in covering.items():
            now = (budget.disruptions_allowed, budget.current_healthy, budget.desired_healthy, budget.expected_pods)
            if figures.get(uid) != now:
                figures[uid] = now
                text = f"{budget.name} allows {budget.disruptions_allowed}: {budget.current_healthy} healthy, {budget.desired_healthy} needed"
                data = dict(zip(("allowed", "current", "desired", "expected"), now, strict=True))
                turn.say("budget", f"{text}, {budget.expected_pods} expected", data={**data, "budget": budget.name})
    turn.set(figures=figures)


def _watch_cordon(turn: Turn) -> None:
    """Once someone has undone our cordon, a later one is theirs, and not ours to undo; so with a node that is gone."""
    node = turn.run.node
    if node is None or not node.cordoned_by_us:
        return
    if vanished(turn):
        turn.say("note", f"{gone_words(turn)}: nothing to uncordon")
        turn.set_node(cordoned_by_us=False, note=gone_words(turn))
        return
    seen = node_seen(turn.facts, node.name)
    on_its_way = node.step is NodeStep.CORDON or (node.step is NodeStep.CLAIM and node.name in turn.state.doubt)
    if seen is None or on_its_way:
        return
    if seen.uid == node.uid and not seen.unschedulable:
        # Ours takes the run's id off in the same request; kubectl uncordon leaves it there.
        ours = node.step is NodeStep.UNCORDON and turn.state.cordon_tries and RUN_ANNOTATION not in seen.annotations
        who = "as this run has asked: the answer was lost" if ours else "by someone else"
        turn.say("note", f"{node.name} was uncordoned {who}")
        turn.set_node(cordoned_by_us=False)


def _follow(turn: Turn, pod: PodRun) -> None:
    node = turn.node.name
    here = turn.facts.on_node.get(node)
    mine = turn.facts.pods.get(pod.ensemble) if pod.ensemble is not None else None
    # Both lists: a pod whose labels were changed leaves the ensemble's list and still runs on the node.
    known = here is not None and here.value is not None and (not pod.member or (mine is not None and bool(mine.value)))
    seen = pod_seen(turn.facts, pod.pod.uid, node)
    if pod.line is not None and seen is not None and not seen.is_terminating and mine is not None and mine.value:
        pod = turn.set_pod(pod.pod.uid, line=learned(pod.line, pod.pod, mine.value))
    if pod.step in (PodStep.PENDING, PodStep.GATE, PodStep.EVICT, PodStep.LEAVING):
        if seen is None and known:
            by_us = pod.pod.uid in turn.state.evicted
            text = f"{pod.pod.name} is gone" if by_us else f"{pod.pod.name} is gone, though not by an eviction of ours"
            turn.say("gone", text, pod.pod)
            pod = turn.set_pod(pod.pod.uid, step=PodStep.GONE, gone_at=turn.now, gates=(), note="")
        elif seen is not None and seen.is_terminating and pod.step is not PodStep.LEAVING:
            turn.say("note", f"{pod.pod.name} is terminating: no eviction is needed", pod.pod)
            turn.set_pod(pod.pod.uid, step=PodStep.LEAVING, gates=(), note="terminating")
    if pod.member and pod.step.left and pod.step is not PodStep.REJOINED:
        _follow_successor(turn, pod)


def _follow_successor(turn: Turn, pod: PodRun) -> None:
    """The pod that its owner has made in its place, known by its UID: under the same name, or as `remaking` tells."""
    ensemble = turn.state.ensemble(pod.ensemble)
    if ensemble is None or turn.facts.pods[ensemble.key].value is None:
        return
    found = successors(pod.pod, pod.line, turn.facts.members_pods(ensemble))
    # The one that was found stays the one, as long as it is there.
    found.sort(
        key=lambda p: (pod.successor is None or p.uid != pod.successor.uid, p.is_terminating, p.created_at or 0.0)
    )
    if not found:
        note = "not recreated yet"
        turn.set_pod(pod.pod.uid, step=PodStep.GONE, successor=None, successor_node="", note=note)
        return
    # While one terminates under this name there can be no other.
    successor = found[0]
    if not successor.node:
        _unscheduled(turn, pod, successor)
    elif successor.node == turn.node.name and turn.node.step in _EMPTYING and not vanished(turn):
        turn.say("note", f"{successor.name} was recreated on {successor.node}: it will be evicted again", successor.key)
        again = PodRun(successor.key, True, PodStep.PENDING, pod.ensemble, tries=pod.tries, note="recreated here")
        again = replace(again, line=line_of(successor))
        pods = tuple(again if p.pod == pod.pod else p for p in turn.node.pods)
        turn.set_node(pods=pods)
        turn.enter(successor.uid)
    else:
        _placed(turn, pod, successor, ensemble)


def _unscheduled(turn: Turn, pod: PodRun, successor: Pod) -> None:
    planned = turn.state.planned(pod, turn.node.name)
    expected = planned is not None and planned.landing.waits
    step = pod.step if pod.step is PodStep.WAITS else PodStep.GONE
    if expected or (successor.reason == "Unschedulable" and turn.waited(pod.pod.uid) >= UNSCHEDULED):
        step = PodStep.WAITS
    note = f"Pending{': ' + successor.message if successor.message else ''}"
    if step is PodStep.WAITS and pod.step is not PodStep.WAITS:
        turn.say("note", f"{successor.name} has nowhere to land and waits for an uncordon", successor.key)
    turn.set_pod(pod.pod.uid, step=step, successor=successor.key, successor_node="", note=note)


def _placed(turn: Turn, pod: PodRun, successor: Pod, ensemble: Ensemble) -> None:
    if pod.successor_node != successor.node or pod.successor != successor.key or pod.step is not PodStep.PLACED:
        where: dict[str, JsonValue] = {"node": successor.node, "was": pod.pod.uid}
        turn.say("placed", f"{successor.name} is placed on {successor.node}", successor.key, where)
        pod = turn.set_pod(
            pod.pod.uid, step=PodStep.PLACED, successor=successor.key, successor_node=successor.node, note=""
        )
    good, dwell = turn.state.good.get(successor.uid), dwell_of(turn, ensemble)
    if is_back(turn.facts, turn.state.good, successor.uid, dwell, turn.now):
        took = f" {turn.now - pod.gone_at:.0f} s after it was gone" if pod.gone_at is not None else ""
        text = f"{successor.name} is Ready, serves and has caught up{took}"
        turn.say("rejoined", text, successor.key, {"was": pod.pod.uid})
        turn.set_pod(pod.pod.uid, step=PodStep.REJOINED, rejoined_at=turn.now, note="")
    elif good is None or turn.now - good.since >= dwell:
        turn.set_pod(pod.pod.uid, note=lacks(turn.facts, ensemble, successor, turn.now))
    else:
        turn.set_pod(pod.pod.uid, note=f"serves for {turn.now - good.since:.0f} s of {dwell:.0f} s")
