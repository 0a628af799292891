"""The faults and user commands that a schedule injects into the cluster and the run at random times."""

import random
from collections.abc import Callable
from typing import TYPE_CHECKING

from tests.unit.maintenance.schedules import takeover
from tests.unit.maintenance.sim.cluster import SimWorld
from tests.unit.maintenance.sim.controllers import SimNode
from tests.unit.maintenance.sim.servers import SimPod
from zktui.core.kube.objects import Taint
from zktui.core.zookeeper.peer_paths import PathKind
from zktui.maintenance.model.run import CommandKind, NodeStep
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.finding import Action, ActionKind
from zktui.safety.model.gate import GateName

if TYPE_CHECKING:
    from tests.unit.maintenance.schedules.runner import Schedule
    from tests.unit.maintenance.schedules.sim_engine import SimEngine

FaultAction = Callable[["Schedule"], None]
UNOFFERED_ACTION = Action(ActionKind.ABORT, "", "nothing that zktui offers")
AUTOSCALER_TAINT = Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule")
UNRELATED_TAINT = Taint("example.com/under-repair", "NoSchedule")


def _pick_member(schedule: Schedule) -> tuple[SimWorld, SimPod] | None:
    candidates = [(w, p) for w in schedule.worlds for p in w.list_members() if p.deletion_timestamp is None and p.node]
    return schedule.rng.choice(candidates) if candidates else None


def _pick_node(schedule: Schedule) -> SimNode | None:
    nodes = schedule.world.nodes
    return nodes[schedule.rng.choice(sorted(nodes))] if nodes else None


def _pick_engine(schedule: Schedule) -> SimEngine | None:
    alive = [engine for engine in schedule.engines if not engine.is_finished]
    return schedule.rng.choice(alive) if alive else None


# -- members ----------------------------------------------------------------------------------------------------------


def freeze_member(schedule: Schedule) -> None:
    if (target := _pick_member(schedule)) is not None:
        target[0].freeze(target[1], schedule.rng.uniform(1, 15))


def freeze_leader(schedule: Schedule) -> None:
    world = schedule.rng.choice(schedule.worlds)
    if world.leader in world.pods:
        world.freeze(world.pods[world.leader], schedule.rng.uniform(1, 15))


def freeze_member_long(schedule: Schedule) -> None:
    if (target := _pick_member(schedule)) is not None:
        target[0].freeze(target[1], schedule.rng.uniform(30, 90))


def crash_member(schedule: Schedule) -> None:
    if (target := _pick_member(schedule)) is not None:
        target[0].crash(target[1], schedule.rng.uniform(1, 5))


def delete_member(schedule: Schedule) -> None:
    """Simulate an external `kubectl delete pod`."""
    if (target := _pick_member(schedule)) is not None:
        target[0].delete_pod(target[1])


def evict_member(schedule: Schedule) -> None:
    """Simulate an external `kubectl drain`, as far as the PDB allows."""
    if (target := _pick_member(schedule)) is not None:
        schedule.world.evict(schedule.world.to_api_pod(target[1]).key)


def break_next_start(schedule: Schedule) -> None:
    """Make a member's next pod never serve. Half of the time, it is repaired later."""
    world = schedule.rng.choice(schedule.worlds)
    name = f"{world.name}-{schedule.rng.randrange(world.replicas)}"
    world.never_starting.add(name)

    def repair() -> None:
        world.never_starting.discard(name)
        pod = world.find_pod(name)
        if pod is not None and pod.up_at == float("inf"):
            pod.up_at = world.now + 1

    if schedule.rng.random() < 0.5:
        schedule.call_at(schedule.now + schedule.rng.uniform(10, 30), repair)


def restart_rollout(schedule: Schedule) -> None:
    """Simulate an external `kubectl rollout restart`."""
    schedule.rng.choice(schedule.worlds).change_template()


def scale_down(schedule: Schedule) -> None:
    """Simulate an external `kubectl scale`, and revert it later."""
    world = schedule.rng.choice(schedule.worlds)
    world.scaled_replicas = world.replicas - 1
    schedule.call_at(schedule.now + schedule.rng.uniform(3, 12), lambda: setattr(world, "scaled_replicas", None))


def add_lost_paths(schedule: Schedule) -> None:
    """Make election paths fail in some schedules, for a while or for good. This has its own random numbers."""
    rng = random.Random(f"lost paths {schedule.seed}")
    if rng.random() >= schedule.faults.lost_path_rate:
        return
    world, kind = rng.choice(schedule.worlds), rng.choice(list(PathKind))
    names = rng.choice(((), (f"{world.name}-{rng.randrange(world.replicas)}",)))
    start = rng.choice((0.0, rng.uniform(0, schedule.horizon * 0.3)))
    schedule.call_at(start, lambda: world.lose_paths(kind, names))
    if rng.random() < 0.5:
        schedule.call_at(start + rng.uniform(5, 40), world.lost_paths.clear)


# -- PDBs -------------------------------------------------------------------------------------------------------------


def edit_budget(schedule: Schedule) -> None:
    """Edit the PDB, and revert the edit later."""
    world = schedule.rng.choice(schedule.worlds)
    before = world.max_unavailable
    world.change_budget(schedule.rng.choice((0, 0, 2)))
    schedule.call_at(schedule.now + schedule.rng.uniform(2, 20), lambda: world.change_budget(before))


def change_budget_count(schedule: Schedule) -> None:
    world = schedule.rng.choice(schedule.worlds)
    before, world.budget_count = world.budget_count, schedule.rng.choice((0, 2))
    schedule.call_at(schedule.now + schedule.rng.uniform(2, 20), lambda: setattr(world, "budget_count", before))


def block_web_budget(schedule: Schedule) -> None:
    """Make the web pods' PDB allow no disruptions, temporarily or permanently."""
    schedule.world.web_budget = 0
    if schedule.rng.random() < 0.8:
        schedule.call_at(schedule.now + schedule.rng.uniform(1, 30), lambda: setattr(schedule.world, "web_budget", 1))


def enable_groups(schedule: Schedule) -> None:
    """Enable hierarchical quorums, and disable them later."""
    world = schedule.rng.choice(schedule.worlds)
    world.has_groups = True
    schedule.call_at(schedule.now + schedule.rng.uniform(2, 10), lambda: setattr(world, "has_groups", False))


def delay_termination(schedule: Schedule) -> None:
    """Keep a pod terminating long past its grace period, as a hung kubelet does."""
    for pod in schedule.world.pods.values():
        if pod.deletion_timestamp is not None:
            pod.deleted_at += schedule.rng.uniform(20, 70)
            return
    if schedule.now < schedule.horizon * 0.6:
        schedule.call_at(schedule.now + 0.4, lambda: delay_termination(schedule))


# -- nodes ------------------------------------------------------------------------------------------------------------


def mark_node_not_ready(schedule: Schedule) -> None:
    """Make a node NotReady. It usually recovers."""
    node = _pick_node(schedule)
    if node is not None:
        node.ready = False
        if schedule.rng.random() < 0.7:
            schedule.call_at(schedule.now + schedule.rng.uniform(2, 15), lambda: setattr(node, "ready", True))


def delete_node(schedule: Schedule) -> None:
    if (node := _pick_node(schedule)) is not None:
        schedule.delete_node(node.name, replaced=False)


def replace_node(schedule: Schedule) -> None:
    if (node := _pick_node(schedule)) is not None:
        schedule.delete_node(node.name, replaced=True)


def add_node(schedule: Schedule) -> None:
    name = f"node-{len(schedule.world.nodes) + 11}"
    schedule.world.nodes.setdefault(name, SimNode(name, schedule.world.new_uid("node")))


def cordon_externally(schedule: Schedule) -> None:
    """Simulate an external `kubectl cordon`.

    It is skipped right after an uncordon, where it would be indistinguishable from the previous cordon.
    """
    node = _pick_node(schedule)
    if (
        node is not None
        and not node.unschedulable
        and schedule.now - schedule.checker.uncordoned_at.get(node.name, -99) >= 5
    ):
        node.unschedulable, node.cordoned_by_engine, node.version = True, False, node.version + 1
        if schedule.rng.random() < 0.6:
            schedule.call_at(schedule.now + schedule.rng.uniform(2, 15), lambda: _uncordon_node(schedule, node))


def uncordon_externally(schedule: Schedule) -> None:
    """Simulate an external `kubectl uncordon`, which leaves the annotations unchanged."""
    cordoned = [n for n in schedule.world.nodes.values() if n.unschedulable]
    if cordoned:
        _uncordon_node(schedule, schedule.rng.choice(cordoned))


def _uncordon_node(schedule: Schedule, node: SimNode) -> None:
    if node.unschedulable:
        schedule.checker.uncordoned_at[node.name] = schedule.now
        node.unschedulable = node.cordoned_by_engine = False
        node.version += 1


def touch_node(schedule: Schedule) -> None:
    """Change only a node's resourceVersion, as a new label does."""
    if (node := _pick_node(schedule)) is not None:
        node.version += 1


def taint_node(schedule: Schedule) -> None:
    node = _pick_node(schedule)
    if node is not None:
        node.taints = (schedule.rng.choice((AUTOSCALER_TAINT, UNRELATED_TAINT)),)
        node.version += 1
        schedule.call_at(schedule.now + schedule.rng.uniform(2, 15), lambda: setattr(node, "taints", ()))


# -- the run ----------------------------------------------------------------------------------------------------------


def steal_lease(schedule: Schedule) -> None:
    schedule.steal_lease()


def delete_lease(schedule: Schedule) -> None:
    """Simulate `kubectl delete lease`."""
    if schedule.world.leases:
        namespace = schedule.rng.choice(sorted(schedule.world.leases))
        schedule.checker.lease_stolen_at[namespace] = schedule.now
        del schedule.world.leases[namespace]


def jump_clock(schedule: Schedule) -> None:
    """Move the wall clock of the cluster or of an engine backward or forward."""
    jump = schedule.rng.uniform(-100, 100) * schedule.rng.choice((1, 1, 100))
    if schedule.rng.random() < 0.5 and (engine := _pick_engine(schedule)) is not None:
        engine.skew += jump
    else:
        schedule.world.clock_offset += jump


def stop_process(schedule: Schedule) -> None:
    """Simulate SIGSTOP, and SIGCONT some time later."""
    if (engine := _pick_engine(schedule)) is not None:
        engine.suspended_until = schedule.now + schedule.rng.choice(
            (schedule.rng.uniform(0.5, 6), schedule.rng.uniform(6, 70))
        )


def kill_process(schedule: Schedule) -> None:
    """Simulate SIGKILL."""
    if (engine := _pick_engine(schedule)) is not None:
        takeover.kill_engine(schedule, engine)


# -- user commands ----------------------------------------------------------------------------------------------------


def send_pause(schedule: Schedule) -> None:
    if (engine := _pick_engine(schedule)) is not None:
        engine.send_command(CommandKind.PAUSE)


def send_abort(schedule: Schedule) -> None:
    if (engine := _pick_engine(schedule)) is not None:
        engine.send_command(CommandKind.ABORT)


def send_skip(schedule: Schedule) -> None:
    if (engine := _pick_engine(schedule)) is not None:
        engine.send_command(CommandKind.SKIP)


def send_note(schedule: Schedule) -> None:
    if (engine := _pick_engine(schedule)) is not None:
        engine.send_command(CommandKind.NOTE, text=schedule.rng.choice(("fans replaced", "")))
        assert engine.state.closing or engine.state.run.note in ("fans replaced", "")


def send_uncordon(schedule: Schedule) -> None:
    """Request the uncordon of the held node, or of a random node with a correct or wrong confirmation."""
    engine, node = _pick_engine(schedule), _pick_node(schedule)
    if engine is not None and node is not None:
        confirmation = schedule.rng.choice((node.name, node.name, "", "node-99"))
        engine.send_command(
            CommandKind.UNCORDON, node=schedule.rng.choice((node.name, node.name, "")), confirmation=confirmation
        )


def send_resume(schedule: Schedule) -> None:
    if (engine := _pick_engine(schedule)) is not None:
        engine.send_command(CommandKind.RESUME)


def send_remediation(schedule: Schedule) -> None:
    """Request an offered remediation with a correct or wrong confirmation."""
    engine = _pick_engine(schedule)
    offers = engine.list_remediations() if engine is not None else []
    if engine is None or not offers:
        if schedule.now < schedule.horizon * 0.8:
            schedule.call_at(schedule.now + schedule.rng.uniform(0.5, 2), lambda: send_remediation(schedule))
        return
    action = schedule.rng.choice(offers)
    confirmation = schedule.rng.choice((action.confirmation, action.confirmation, "yes"))
    before = engine.state.requests.action
    engine.send_command(CommandKind.REMEDIATE, action=action, confirmation=confirmation)
    assert confirmation == action.confirmation or engine.state.requests.action == before, (
        f"wrong confirmation {confirmation!r} was accepted for: {action.text}"
    )


def send_override(schedule: Schedule) -> None:
    """Override a random gate once it blocks a pod, with a correct or wrong confirmation."""
    _override_when_blocked(schedule, schedule.rng.choice(list(GateName)))


def _override_when_blocked(schedule: Schedule, gate_name: GateName) -> None:
    engine = _pick_engine(schedule)
    blocked_pod = engine.find_blocked_pod(gate_name) if engine is not None else None
    if engine is None or blocked_pod is None:
        if schedule.now < schedule.horizon * 0.8:
            schedule.call_at(
                schedule.now + schedule.rng.uniform(0.3, 1), lambda: _override_when_blocked(schedule, gate_name)
            )
        return
    confirmation = schedule.rng.choice(
        (blocked_pod.name, blocked_pod.name, blocked_pod.name, "yes", f"{blocked_pod.name} ", "")
    )
    before = engine.state.drain.overrides
    engine.send_command(CommandKind.OVERRIDE, gate=gate_name, confirmation=confirmation)
    assert confirmation == blocked_pod.name or engine.state.drain.overrides == before, (
        f"wrong confirmation {confirmation!r} opened the {gate_name} gate of {blocked_pod.name}"
    )


def trigger_targeted_fault(schedule: Schedule, engine: SimEngine) -> None:
    """Inject a fault that targets the engine's current step, either at once or while a change is in flight."""
    node = engine.state.run.node
    for step, kind in schedule.targeted_faults if node is not None else ():
        if node is not None and node.step is step:
            schedule.targeted_faults.remove((step, kind))
            schedule.call_at(
                schedule.now + schedule.rng.choice((0.0, schedule.rng.uniform(0, 0.3))),
                lambda k=kind: _inject_targeted_fault(schedule, engine, k),
            )
            return


def _inject_targeted_fault(schedule: Schedule, engine: SimEngine, kind: str) -> None:
    if engine.is_finished:
        return
    schedule.write_log(f"-- {kind} (targeted)")
    match kind:
        case "disk-full":
            engine.disk_full = True
        case "delete-successor":
            _delete_successor(schedule, engine)
        case "override":
            _override_random_gate(schedule, engine)
        case "act":
            engine.send_command(
                CommandKind.REMEDIATE,
                action=schedule.rng.choice([*engine.list_remediations(), UNOFFERED_ACTION]),
                confirmation="yes",
            )
        case "note":
            engine.send_command(CommandKind.NOTE, text="fans replaced")
        case "uncordon":
            engine.send_command(CommandKind.UNCORDON)
        case _:
            engine.send_command(CommandKind(kind))


def _delete_successor(schedule: Schedule, engine: SimEngine) -> None:
    uids = {p.successor.uid for n in engine.state.run.nodes for p in n.pods if p.successor is not None}
    for pod in [p for uid in sorted(uids) if (p := schedule.world.pods.get(uid)) is not None and p.node]:
        schedule.world.get_owner_world(pod).delete_pod(pod)
        return


def _override_random_gate(schedule: Schedule, engine: SimEngine) -> None:
    """Send an override for a random gate, confirmed with the pod that it blocks or else with a random member."""
    gate = schedule.rng.choice(list(GateName))
    blocked_pod = engine.find_blocked_pod(gate)
    engine.send_command(
        CommandKind.OVERRIDE,
        gate=gate,
        confirmation=blocked_pod.name if blocked_pod else f"zk-{schedule.rng.randrange(3)}",
    )


def simulate_user(schedule: Schedule, engine: SimEngine) -> None:
    """Act as the user: after a delay, resume a paused run or uncordon a held node."""
    run, node = engine.state.run, engine.state.run.node
    if run.status is RunStatus.PAUSED and not engine.resume_pending:
        engine.resume_pending = True
        delay = schedule.rng.uniform(0.1, 8)

        def resume() -> None:
            engine.resume_pending = False
            engine.send_command(CommandKind.RESUME)

        engine.call_in_process(schedule.now + delay, resume)
    elif node is not None and node.step is NodeStep.HOLD and node.name not in engine.pending_uncordons:
        engine.pending_uncordons.add(node.name)

        def uncordon() -> None:
            engine.pending_uncordons.discard(node.name)
            engine.send_command(CommandKind.UNCORDON)

        engine.call_in_process(schedule.now + schedule.rng.uniform(0.5, 6), uncordon)


MEMBER_FAULTS: dict[str, FaultAction] = {
    "freeze": freeze_member,
    "freeze-leader": freeze_leader,
    "freeze-long": freeze_member_long,
    "crash": crash_member,
    "delete": delete_member,
    "evict": evict_member,
    "never-up": break_next_start,
    "roll": restart_rollout,
    "scale": scale_down,
    "budget": edit_budget,
    "two-budgets": change_budget_count,
    "web-budget": block_web_budget,
    "groups": enable_groups,
    "stuck": delay_termination,
}
NODE_FAULTS: dict[str, FaultAction] = {
    "not-ready": mark_node_not_ready,
    "node-gone": delete_node,
    "node-replaced": replace_node,
    "node-comes": add_node,
    "cordon-other": cordon_externally,
    "uncordon-ours": uncordon_externally,
    "touch": touch_node,
    "taint": taint_node,
}
RUN_FAULTS: dict[str, FaultAction] = {
    "thief": steal_lease,
    "lease-gone": delete_lease,
    "clock": jump_clock,
    "stop-process": stop_process,
    "kill": kill_process,
}
USER_COMMANDS: dict[str, FaultAction] = {
    "pause": send_pause,
    "resume": send_resume,
    "abort": send_abort,
    "skip": send_skip,
    "note": send_note,
    "uncordon": send_uncordon,
    "override": send_override,
    "act": send_remediation,
}
COMMAND_KINDS = tuple(kind for kind in CommandKind if kind is not CommandKind.CHOOSE)
"""These schedules have no --exec or --until. test_node_work.py has the random schedules for those."""
TARGETED_KINDS = (*(kind.value for kind in COMMAND_KINDS), "override", "override", "disk-full", "delete-successor")
"""The kinds of fault that can target a step."""
FAULT_ACTIONS: dict[str, FaultAction] = {**MEMBER_FAULTS, **NODE_FAULTS, **RUN_FAULTS, **USER_COMMANDS}
