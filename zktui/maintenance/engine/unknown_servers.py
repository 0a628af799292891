"""ZooKeeper servers of no known ensemble go one at a time over the whole run: the next once the last one is replaced.

A successor serves when it is Ready and its own `srvr` says so. Where none of its kind can be asked, because it serves
clients by TLS only for instance, it must have been Ready for `DWELL`, and the operator is told.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.discovery.workloads import build_pod_ensemble
from zktui.core.kube.objects import Pod, StatefulSet
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.maintenance.model.run import Action, ActionKind, Gate, GateName, NodeRun, PodRun, PodStep, Standing
from zktui.maintenance.model.unknown_servers import Lineage, related
from zktui.maintenance.snapshot.cluster_snapshot import Facts, Pods, Reading
from zktui.maintenance.snapshot.scope import Scope
from zktui.maintenance.state.run_state import State, Turn

DWELL = 10.0
"""Seconds for which a successor that can't be asked must have been Ready."""
REMADE = 10.0
"""Seconds within which an owner makes a pod again: one that is gone for longer is not to come back."""
LONGEST_GAP = 5.0
"""Seconds between two readings after which "without a break" can't be said any more."""
_AWAY = (PodStep.EVICT, PodStep.LEAVING, PodStep.GONE, PodStep.SKIPPED)
_WENT = (*_AWAY, PodStep.REJOINED)
_UNASKED = (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)

Server = tuple[NodeRun, PodRun, Lineage]


def _servers(state: State) -> Iterator[Server]:
    for node in state.run.nodes:
        yield from ((node, pod, pod.lineage) for pod in node.pods if pod.lineage is not None)


def _concerned(state: State) -> Iterator[Server]:
    """Those that the node at work has to give, and those that went before, whose successors they or the run need."""
    at_work = state.run.node
    waiting = [s for s in _servers(state) if s[1].step.open and at_work is not None and s[0] is at_work]
    yield from waiting
    yield from (s for s in _servers(state) if s[1].step in _WENT and (waiting or comes_back(s[1])))


def goes_first(state: State) -> bool:
    """The node at work has such servers to give before any member: nothing else is decided meanwhile."""
    node = state.run.node
    return node is not None and any(
        pod.lineage is not None and (pod.step.open or pod.step is PodStep.EVICT) for pod in node.pods
    )


# --- reading ----------------------------------------------------------------------------------------------------------


def widened(state: State, scope: Scope) -> Scope:
    """With the pods that such servers are known by, and what each one answers, while no gate of a member is judged.

    What their owners make is asked as an ensemble would be. Beside a member's gates it is not: their configuration
    would be read as well, which may take longer than the members' answers are evidence.
    """
    if scope.decide and _lost(state) is None:
        return scope
    wanted: dict[tuple[str, str], Ensemble] = {}
    for _, pod, lineage in _concerned(state):
        namespace = pod.pod.namespace
        wanted.setdefault((namespace, ""), _whole(namespace))
        if scope.decide:
            continue
        kin = _kin(state.facts, pod, lineage) if state.facts is not None else ()
        for each in kin:
            if each.owner is not None:
                wanted.setdefault((namespace, each.owner.uid), build_pod_ensemble(each))
    return replace(scope, ensembles=(*scope.ensembles, *wanted.values())) if wanted else scope


def _whole(namespace: str) -> Ensemble:
    """All pods of the namespace, and nobody to ask."""
    return Ensemble(StatefulSet(namespace, "", ""), "")


def _listed(facts: Facts, namespace: str) -> Reading[Pods]:
    return facts.pods.get(_whole(namespace).key, Reading[Pods](why=f"pods of {namespace} are not read yet"))


def _kin(facts: Facts, pod: PodRun, lineage: Lineage) -> Pods:
    return tuple(p for p in _listed(facts, pod.pod.namespace).value or () if related(pod.pod, lineage, p))


# --- following --------------------------------------------------------------------------------------------------------


def watch(turn: Turn) -> None:
    """Learn who there is before one goes, and see when its successor serves. Sends nothing."""
    _note_steady(turn)
    for node, pod, lineage in tuple(_concerned(turn.state)):
        if not _listed(turn.facts, pod.pod.namespace).fresh(turn.now):
            continue
        if pod.step.open:
            _put(turn, node, pod, lineage=_learned(turn, pod, lineage))
        elif pod.step is PodStep.GONE:
            _look_for_successor(turn, node, pod, lineage)


def _note_steady(turn: Turn) -> None:
    """Since when each is Ready, or gone, seen so without a break."""
    steady: dict[str, tuple[float, float]] = {}
    beside: dict[str, set[str]] = {}
    for _, pod, lineage in _concerned(turn.state):
        beside.setdefault(pod.pod.namespace, set()).update(lineage.kin)
    for namespace, kin in beside.items():
        listed = _listed(turn.facts, namespace)
        if listed.value is None:
            continue
        ready = {pod.uid for pod in listed.value if pod.ready and not pod.is_terminating}
        for uid in ready | (kin - {pod.uid for pod in listed.value}):
            since, last = turn.state.steady.get(uid, (listed.at, listed.at))
            steady[uid] = (since if listed.at - last <= LONGEST_GAP else listed.at, listed.at)
    turn.set(steady=steady)


def _learned(turn: Turn, pod: PodRun, lineage: Lineage) -> Lineage:
    """Who there is of its kind, and who is still to be recreated: others may have deleted one a moment ago."""
    listed = _kin(turn.facts, pod, lineage)
    kin = [p for p in listed if not p.is_terminating]
    there = {p.uid for p in kin}
    if pod.pod.uid not in there:
        return lineage
    reports = [turn.facts.reports[p.uid] for p in kin if p.uid in turn.facts.reports]
    answers = lineage.answers or any(report.mode not in _UNASKED for report in reports)
    lost = (lineage.kin or {p.uid for p in listed}) - there
    made = len(there - lineage.kin) if lineage.kin else 0
    awaited = sorted(uid for uid in lost if _gone_for(turn, uid) < REMADE)[: max(0, len(lost) - made)]
    return replace(lineage, kin=frozenset((*there, *awaited)), answers=answers)


def _gone_for(turn: Turn, uid: str) -> float:
    since, _ = turn.state.steady.get(uid, (turn.now, turn.now))
    return turn.now - since


def _look_for_successor(turn: Turn, node: NodeRun, pod: PodRun, lineage: Lineage) -> None:
    lacking = _missing(turn, pod, lineage)
    if lacking is not None:
        _put(turn, node, pod, note=lacking.why if lacking.name == pod.pod.name else str(lacking))
        return
    new = [p for p in _kin(turn.facts, pod, lineage) if p.uid not in lineage.kin and p.uid != pod.pod.uid]
    who = f"{new[0].name} on {new[0].node}" if new else "its successor"
    asked = [turn.facts.reports[p.uid] for p in new if p.uid in turn.facts.reports]
    told = any(report.mode.is_serving for report in asked)
    how = "is Ready and serves" if told else f"is Ready for {DWELL:.0f} s; whether it serves can't be asked"
    turn.say("note", f"{pod.pod.name} is replaced: {who} {how}", pod.pod)
    key = new[0].key if new else None
    _put(turn, node, pod, step=PodStep.REJOINED, successor=key, successor_node=new[0].node if new else "", note="")


def _put(turn: Turn, node: NodeRun, pod: PodRun, **fields: object) -> None:
    now = next(n for n in turn.run.nodes if n.name == node.name)
    changed = replace(pod, **fields)  # pyright: ignore[reportArgumentType]  # checked by the dataclass
    turn.set_named(node.name, pods=tuple(changed if p.pod == pod.pod else p for p in now.pods))


class _Lacking(Struct, frozen=True):
    """A pod that does not serve, and why not."""

    name: str
    why: str

    def __str__(self) -> str:
        return f"{self.name} {self.why}"


def _missing(turn: Turn, pod: PodRun, lineage: Lineage) -> _Lacking | None:
    """Why there are not as many that serve as before it went; None when there are."""
    kin = _kin(turn.facts, pod, lineage)
    dwell = DWELL if pod.step is not PodStep.REJOINED else 0.0
    lacking = {p.name: why for p in kin if (why := _lacks(turn, p, lineage, dwell))}
    if len(kin) - len(lacking) >= max(1, len(lineage.kin)):
        return None
    if lacking:
        return _Lacking(*next(iter(lacking.items())))
    why = "is not recreated yet" if lineage.owner else "had no controller: it will not be recreated"
    return _Lacking(pod.pod.name, why)


def _lacks(turn: Turn, pod: Pod, lineage: Lineage, dwell: float) -> str:
    """What this one lacks to serve, in words; empty when it does."""
    if pod.is_terminating:
        return "terminates"
    if not pod.node:
        return f"has no node yet{f': {pod.message}' if pod.message else ''}"
    if not pod.ready:
        return "is not Ready"
    report = turn.facts.reports.get(pod.uid)
    if report is not None and report.mode not in _UNASKED:
        return "" if report.is_serving(turn.now) else f"is Ready, and says that it does not serve ({report.mode})"
    if lineage.answers:
        return f"is Ready, and does not answer srvr{f': {report.error}' if report is not None else ' yet'}"
    since, _ = turn.state.steady.get(pod.uid, (turn.now, turn.now))
    ready = turn.now - since
    return "" if ready >= dwell else f"is Ready for {ready:.0f} s of {dwell:.0f} s: it can't be asked whether it serves"


def comes_back(pod: PodRun) -> bool:
    """Its owner recreates it, and that is still to be seen."""
    return pod.lineage is not None and bool(pod.lineage.owner) and pod.step in (PodStep.LEAVING, PodStep.GONE)


# --- who may go -------------------------------------------------------------------------------------------------------


def _for_good(pod: PodRun, lineage: Lineage) -> bool:
    """A bare pod is gone, and nobody recreates it."""
    return pod.step is PodStep.GONE and not lineage.owner


def _lost(state: State) -> tuple[PodRun, Server] | None:
    """A server that the node still to be cordoned has to give, and a bare one, gone for good, that keeps it there."""
    node = state.run.node
    if node is None or not node.step.untouched:
        return None
    waits = next((pod for pod in node.pods if pod.lineage is not None and pod.step.open), None)
    lost = next((s for s in _servers(state) if _for_good(s[1], s[2])), None)
    return (waits, lost) if waits is not None and lost is not None else None


def may_begin(turn: Turn) -> bool:
    """Whether the node may be cordoned: not where it could never be drained."""
    found = _lost(turn.state)
    if found is None:
        return True
    waits, (_, lost, lineage) = found
    closed = _gate(turn, waits, lost, str(_missing(turn, lost, lineage) or ""), for_good=True)
    if closed.open:
        return True
    turn.set_pod(waits.pod.uid, step=PodStep.GATE, gates=(closed,), note=closed.evidence)
    turn.tell(f"{waits.pod.name} waits: {closed.evidence}")
    return False


def gate(turn: Turn, pod: PodRun) -> Gate | None:
    """Closed while another such server of this run is away, or has no successor that serves, or one beside it does not
    serve. None for other pods."""
    if pod.lineage is None:
        return None
    for _, other, lineage in _servers(turn.state):
        if other.pod == pod.pod or other.step not in _WENT:
            continue
        listed = _listed(turn.facts, other.pod.namespace)
        if not listed.fresh(turn.now):
            return _gate(turn, pod, other, listed.why or f"pods of {other.pod.namespace} were read too long ago")
        why = _missing(turn, other, lineage)
        if why or other.step not in (PodStep.SKIPPED, PodStep.REJOINED):
            return _gate(turn, pod, other, str(why or f"{other.pod.name} leaves"), for_good=_for_good(other, lineage))
    listed = _listed(turn.facts, pod.pod.namespace)
    if not listed.fresh(turn.now) or not pod.lineage.kin:
        return _gate(turn, pod, pod, listed.why or f"pods of {pod.pod.namespace} were read too long ago")
    if pod.lineage.owner and pod.pod.uid not in turn.facts.reports:
        # Whether its kind answers decides what is asked of its successor.
        return _gate(turn, pod, pod, f"{pod.pod.name} is not asked yet whether it serves")
    kin = _kin(turn.facts, pod, pod.lineage)
    for other in kin:
        why = _lacks(turn, other, pod.lineage, 0.0) if other.uid != pod.pod.uid else ""
        if why:
            return _gate(turn, pod, pod, f"{other.name}, of the same owner, {why}")
    if len(kin) < len(pod.lineage.kin):
        return _gate(turn, pod, pod, "another one of the same owner is gone, and not recreated yet")
    return None


def _gate(turn: Turn, pod: PodRun, whose: PodRun, why: str, *, for_good: bool = False) -> Gate:
    name = GateName.SETTLED
    since = next((gate.since for gate in pod.gates if gate.name is name), None)
    typed = (pod.pod.uid, name) in turn.state.overrides
    standing = Standing.BLOCKED if for_good else Standing.WAITING
    action = Action(ActionKind.OVERRIDE, pod.pod.name, f"type {pod.pod.name} to evict it anyway")
    offered = for_good or whose.step is PodStep.REJOINED  # it was back: nobody says that it will be again
    serves = f"make {whose.pod.name} again" if for_good else "it serves"
    unblock = f"{serves}; or {action.text}" if offered else serves
    return Gate(
        name,
        standing,
        why,
        turn.facts.at,
        unblock=unblock,
        action=action if offered else None,
        since=since if since is not None else turn.now,
        overridden=typed,
    )
