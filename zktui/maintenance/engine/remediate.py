"""Carrying out what the operator asked for among the offers: in a run by its machine, and outside of one."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from zktui.core.interfaces import Clock, KubeClient, MemberClient, NoResponse, Rejection, Reply, Success
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.engine import lease_renewal as claim
from zktui.maintenance.engine.monitor import MemberMonitor
from zktui.maintenance.gates.evaluate import Asked, judge_move
from zktui.maintenance.gates.foreign_disruptions import tainted
from zktui.maintenance.gates.remediations import NotNow, changes_for, find_member, words
from zktui.maintenance.model.errors import CannotBegin
from zktui.maintenance.model.run import Action, ActionKind, Command, Event, Gate, HoldKind, NodeStep
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.collect import survey
from zktui.maintenance.snapshot.scope import Scope
from zktui.maintenance.state.effects import CreateBudget, DeleteClaim, DeletePod, Mend, TaintNode
from zktui.maintenance.state.journal import Journal
from zktui.maintenance.state.lease import Work, new_number, signed
from zktui.maintenance.state.lease_lock import Holder
from zktui.maintenance.state.out_of_service import to_put_back
from zktui.maintenance.state.run_state import Reason, State, Turn, node_seen

KINDS = (ActionKind.OUT_OF_SERVICE, ActionKind.IN_SERVICE, ActionKind.DISCARD_MEMBER, ActionKind.CREATE_BUDGET)


def needs_quorum(action: Action | None) -> bool:
    """A member's data is given up only while the others serve; all else can only give capacity back, or protect.

    No configuration is asked for then: without a quorum that takes longer than a lease's renewal holds for a change.
    """
    return action is not None and action.kind is ActionKind.DISCARD_MEMBER


def wants(state: State) -> bool:
    """Something was asked for, or is not done to its end."""
    return state.asked is not None or bool(state.acting)


async def send(cluster: KubeClient, change: Mend) -> Reply[object]:
    """One request."""
    match change:
        case TaintNode(node, taint, present, annotations):
            return await cluster.taint_node(node, taint, present=present, annotations=annotations)
        case CreateBudget(budget):
            return await cluster.create_budget(budget)
        case DeleteClaim(claim):
            return await cluster.delete_claim(claim)
        case DeletePod(pod):
            return await cluster.delete_pod(pod)


def obey(turn: Turn, command: Command) -> None:
    """Remember what the operator wants; it is prepared from the next reading."""
    action = command.action
    if action is None or action.kind not in KINDS:
        turn.set_run(message="There is no such thing that zktui could do")
    elif command.typed != action.typed:
        turn.set_run(message=f"Not done: type “{action.typed}”")
    else:
        turn.say("act", f"the operator wants: {action.text}")
        turn.set(asked=(action, command.typed))


def _comes_back(turn: Turn) -> Action | None:
    """A node that this run took out of service, that is Ready again, and that is given back by itself after a while.

    Where the operator gives it back, that is asked for with the key. If the node only returns after its hold, it is
    asked for once.
    """
    node = turn.run.node
    seen = node_seen(turn.facts, node.name) if node is not None else None
    action = to_put_back(seen, turn.run.id) if seen is not None and seen.ready is True else None
    if node is None or action is None:
        return None
    if turn.run.awaiting_node:
        return action if turn.first_time(Reason("in-service", node.name, action.text)) else None
    return action if node.step is NodeStep.HOLD and turn.run.plan.options.hold.kind is HoldKind.SECONDS else None


def go_on(turn: Turn, *, claimed: bool) -> bool:
    """Do the next of what was asked for. True while there is something left of it.

    A reading that was under way when it was asked for may not hold what it rests on: the next one does.
    """
    if turn.state.asked is None and not turn.state.acting and (back := _comes_back(turn)) is not None:
        turn.set(asked=(back, back.typed))
    scope = turn.state.scope
    if turn.state.asked is not None and claimed and scope is not None and scope.decide:
        action, typed = turn.state.asked
        turn.set(asked=None)
        try:
            changes = changes_for(action, typed, turn.facts, turn.state.ensembles, turn.now, turn.state.holder)
            if needs_quorum(action):
                _require_open_gates(turn, action)
        except NotNow as refused:
            turn.say("act", f"not done: {refused}")
            turn.tell(f"Not done: {refused}")
            return False
        turn.set(acting=changes)
    if not turn.state.acting or not claimed:
        return False
    change, *rest = turn.state.acting
    if claim.ready(turn, "act", words(change)):
        turn.set(acting=tuple(rest))
        if isinstance(change, TaintNode):
            # What we have just done ourselves is no stranger's doing.
            turn.first_time(tainted(change.node.name, change.taint.key))
        turn.do(change, "act", words(change))
    return True


def _require_open_gates(turn: Turn, action: Action) -> None:
    """Raise NotNow unless the member that this repair replaces passes the shared gates."""
    state = turn.state
    ensemble, pod = find_member(action.target, turn.facts, state.ensembles)
    asked = Asked(
        ensemble,
        pod.key,
        "",
        turn.run.plan.options,
        state.holder,
        state.leases,
        good_since={uid: good.since for uid, good in state.good.items()},
        evicted=state.evicted,
    )
    for gate in judge_move(turn.facts, asked, pod, turn.now):
        if not gate.open:
            raise NotNow(f"the {gate.name} gate is closed ({gate.evidence}); ask again once it is open")


def on_reply(turn: Turn, change: Mend, reply: Reply[object]) -> None:
    """Whatever did not work ends it there: asked for again, it is prepared again from what is left."""
    told, worked = outcome(reply)
    turn.say("reply", f"{words(change)}: {told}")
    if not worked:
        turn.set(acting=())
        turn.tell(f"{words(change)}: {told}")


def outcome(reply: Reply[object]) -> tuple[str, bool]:
    """In words, and whether the way is free for what comes next: what is gone already is as good as deleted."""
    match reply:
        case Success():
            return "done", True
        case Rejection(code=code, message=message):
            return f"{code}, {message}", code == 404
        case NoResponse(error=why):
            return f"no answer ({why})", False


async def act(
    cluster: KubeClient,
    members: MemberClient,
    clock: Clock,
    journal: Journal,
    ensembles: Sequence[Ensemble],
    action: Action,
    typed: str,
    who: str,
) -> str:
    """Read afresh and do it, each change told to the journal before it is sent. What was done, in one sentence.

    Where members go by it, `who` holds their lease meanwhile. Raises CannotBegin when it is not done, or not to the
    end.
    """
    scope = Scope(tuple(ensembles), decide=True, counts=needs_quorum(action))
    facts = await survey(cluster, members, clock, scope)
    mine = signed(who, Work.REPAIR, new_number(clock.timestamp()))
    leases = {namespace: Holder(cluster, clock, namespace, mine) for namespace in moved_in(action, facts, ensembles)}
    try:
        for lease in leases.values():
            await lease.take()
        if needs_quorum(action):
            ensemble, _ = find_member(action.target, facts, ensembles)
            monitor = MemberMonitor(cluster, members, clock, ensemble)
            await _wait_for_gates(monitor, leases[ensemble.namespace], action, typed, clock)
            facts = monitor.facts
        elif leases:
            facts = await survey(cluster, members, clock, scope)
        facts = replace(facts, leases={n: reading for n, reading in facts.leases.items() if n in leases})
        changes = changes_for(action, typed, facts, ensembles, clock.now(), mine)
        return await _carry_out(cluster, clock, journal, changes)
    except NotNow as refused:
        raise CannotBegin(f"Not done: {refused}.") from refused
    finally:
        for lease in leases.values():
            await lease.release()


async def _wait_for_gates(monitor: MemberMonitor, lease: Holder, action: Action, typed: str, clock: Clock) -> None:
    """Wait until the member that this repair replaces passes the shared gates. Raises NotNow and CannotBegin."""

    async def read_gates() -> Sequence[Gate]:
        facts, ensembles = await monitor.poll(), (monitor.ensemble,)
        changes_for(action, typed, facts, ensembles, clock.now())  # A repair that is refused anyway does not wait.
        return monitor.judge(find_member(action.target, facts, ensembles)[1], None, lease)

    await monitor.wait_for_gates(lease, read_gates)


def moved_in(action: Action, facts: Facts, ensembles: Sequence[Ensemble]) -> tuple[str, ...]:
    """Namespaces whose members go when this is done."""
    match action.kind:
        case ActionKind.OUT_OF_SERVICE:
            found = {e.namespace for e in ensembles if any(p.node == action.target for p in facts.members_pods(e))}
            return tuple(sorted(found))
        case ActionKind.DISCARD_MEMBER:
            return (action.target.partition("/")[0],)
        case _:
            return ()


async def _carry_out(cluster: KubeClient, clock: Clock, journal: Journal, changes: Sequence[Mend]) -> str:
    done: list[str] = []
    for change in changes:
        journal.append(Event(0, clock.timestamp(), "act", words(change)))
        told, worked = outcome(await send(cluster, change))
        journal.append(Event(0, clock.timestamp(), "reply", f"{words(change)}: {told}"))
        if not worked:
            before = f" Done before: {'; '.join(done)}." if done else ""
            raise CannotBegin(f"{words(change)}: {told}.{before}", "Look again before you repeat it.")
        done.append(words(change))
    return f"Done: {'; '.join(done)}."
