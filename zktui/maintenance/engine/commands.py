"""What the operator asks for, acknowledged at once: pause, resume, abort, uncordon, override, skip, note, act."""

from __future__ import annotations

from zktui.maintenance.engine import evict as pods
from zktui.maintenance.engine import node_heartbeat, remediate
from zktui.maintenance.model.run import Command, CommandKind, NodeRun, NodeStep, PodStep, RunStatus
from zktui.maintenance.state.effects import Survey
from zktui.maintenance.state.out_of_service import to_put_back
from zktui.maintenance.state.run_state import Turn, node_seen


def obey(turn: Turn, command: Command) -> None:
    """Follow a command, or say in the run's message why it can't be followed."""
    if turn.state.closing is not None:
        if command.kind is CommandKind.ABORT:
            # It ends already, and may wait for its lease to be given up: anyone who wants that is heard all the same.
            turn.set_run(aborting=True)
        return
    match command.kind:
        case CommandKind.PAUSE:
            _pause(turn)
        case CommandKind.RESUME:
            _resume(turn)
        case CommandKind.ABORT:
            _abort(turn)
        case CommandKind.UNCORDON:
            _uncordon(turn, command)
        case CommandKind.OVERRIDE:
            _override(turn, command)
        case CommandKind.SKIP:
            skip(turn)
        case CommandKind.NOTE:
            _note(turn, command)
        case CommandKind.ACT:
            remediate.obey(turn, command)


def _in_flight(turn: Turn) -> str:
    """The change that has been sent and not answered; its outcome is awaited and told whatever is commanded."""
    busy = turn.state.busy
    if busy is not None and not isinstance(busy, Survey):
        return turn.run.in_flight or "the lease"
    return ""


def _pause(turn: Turn) -> None:
    if turn.run.status is not RunStatus.RUNNING or turn.run.pausing:
        return
    turn.say("pause", "the operator pauses the run")
    sent = _in_flight(turn)
    if sent:
        turn.set_run(pausing=True, message=f"Pausing: waiting for the answer to: {sent}")
    else:
        turn.set_run(status=RunStatus.PAUSED, message="Paused", why="")


def _resume(turn: Turn) -> None:
    if turn.run.status is not RunStatus.PAUSED and not turn.run.pausing:
        return
    turn.say("resume", "the operator resumes the run")
    turn.set_run(status=RunStatus.RUNNING, pausing=False, message="Resumed: reading everything again", why="")
    # What passed while paused does not count towards --timeout.
    turn.set(entered=dict.fromkeys(turn.state.entered, turn.now))


def _abort(turn: Turn) -> None:
    if turn.run.aborting:
        return
    sent = _in_flight(turn)
    turn.say("abort", "the operator aborts the run")
    waiting = f": waiting for the answer to: {sent}" if sent else ""
    turn.set_run(aborting=True, pausing=False, message=f"Aborting{waiting}")


def _uncordon(turn: Turn, command: Command) -> None:
    node = turn.run.node
    if turn.run.status is RunStatus.PAUSED:
        turn.set_run(message="Paused: resume before you uncordon")
    elif node is not None and command.node in ("", node.name):
        if node.step is NodeStep.HOLD:
            turn.say("uncordon", f"the operator is done with {node.name}")
            turn.step_node(NodeStep.UNCORDON)
            # Before it is uncordoned: prepared from the next reading, as whatever is asked for.
            seen = node_seen(turn.state.facts, node.name) if turn.state.facts is not None else None
            back = to_put_back(seen, turn.run.id)
            if back is not None:
                turn.set(asked=(back, back.typed))
        elif turn.run.awaiting_node and command.typed == node.name:
            node_heartbeat.override_heartbeat(turn)
        elif not node.step.giving_back:
            turn.set_run(message=f"{node.name} is not held yet: it is uncordoned once it is drained")
    elif command.node in turn.run.cordoned:
        turn.say("uncordon", f"the operator wants {command.node}, cordoned ahead, uncordoned")
        turn.set(uncordon_also=command.node)
    elif command.node and command.typed == command.node:
        turn.say("uncordon", f"the operator typed {command.node}, to have it uncordoned")
        turn.set(uncordon_also=command.node)
    elif command.node:
        text = f"{command.node} was not cordoned by this run: type its name to have it uncordoned"
        turn.set_run(message=text)


def _note(turn: Turn, command: Command) -> None:
    words = f"the operator notes: {command.text}" if command.text else "the operator takes the note away"
    turn.say("note", words, data={"note": command.text})
    turn.set_run(note=command.text)


def _override(turn: Turn, command: Command) -> None:
    """One gate, for one pod, in one step; by the pod's name, and recorded."""
    node = turn.run.node
    pods = node.pods if node is not None else ()
    gated = [p for p in pods if p.step is PodStep.GATE and (p.member or p.lineage is not None)]
    pod = next((p for p in gated if p.pod.name == command.typed), gated[0] if gated else None)
    gate = next((g for g in pod.gates if g.name is command.gate), None) if pod is not None else None
    if pod is None or gate is None or gate.open:
        turn.set_run(message="There is no such closed gate to override")
    elif gate.final:
        turn.set_run(message=f"The gate {gate.name} can't be overridden: {gate.evidence}")
    elif command.typed != pod.pod.name:
        turn.set_run(message=f"Not overridden: type {pod.pod.name}, the pod's own name")
    else:
        turn.say("override", f"{gate.name} overridden for {pod.pod.name}: {gate.evidence}", pod.pod)
        turn.set(overrides=turn.state.overrides | {(pod.pod.uid, gate.name)})


# --- skipping a node --------------------------------------------------------------------------------------------------


def skip(turn: Turn) -> None:
    """The operator skips the node at work."""
    node = turn.run.node
    if node is None:
        turn.set_run(message="No node is left to skip")
    elif node.step.giving_back:
        turn.set_run(message=f"{node.name} is being uncordoned already")
    elif turn.state.skipping != node.name:
        turn.say("skip", f"the operator skips {node.name}: {_what_follows(node)}")
        turn.set(skipping=node.name)
        pausing = turn.run.status is RunStatus.PAUSED or turn.run.pausing
        when = " once the run is resumed" if pausing else ""
        turn.set_run(message=f"Skipping {node.name}{when}: {_what_follows(node)}")


def _what_follows(node: NodeRun) -> str:
    if node.step.untouched and not node.cordoned_by_us:
        return "it stays as it is"
    return "nothing more is evicted, and it is uncordoned"


def pass_over(turn: Turn) -> bool:
    """Turn a skipped node towards its end. True when that is all there is to do with what was just read."""
    node = turn.run.node
    if node is None or node.name != turn.state.skipping:
        if turn.state.skipping:
            turn.set(skipping="")
        return False
    if node.step.untouched and not node.cordoned_by_us:
        turn.step_node(NodeStep.SKIPPED, "skipped by the operator")
        turn.set_run(current=turn.run.current + 1)
        turn.set(listed=False, skipping="")
        return True
    if node.step is NodeStep.DRAIN and _still_unknown(turn):
        return True
    # A cordon whose outcome is not known yet is found out as ever: then it is the next reading's turn.
    if node.step is not NodeStep.CORDON and not node.step.giving_back:
        turn.step_node(NodeStep.UNCORDON)
    return False


def _still_unknown(turn: Turn) -> bool:
    """Nobody else is evicted; whether one eviction was carried out may still have to be found out."""
    pods.follow_sent(turn)
    for pod in turn.node.pods:
        if pod.step.open:
            turn.set_pod(pod.pod.uid, step=PodStep.SKIPPED, gates=(), note="its node was skipped")
    return turn.state.closing is not None or any(pod.step is PodStep.EVICT for pod in turn.node.pods)
