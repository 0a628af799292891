"""The at-a-glance status of a run: a rating of the ensemble's safety, and a headline for the run."""

import enum
from collections.abc import Sequence

from msgspec import Struct

from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.node_work import NodeWork, WaitKind, WorkOutcome
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep, Run
from zktui.safety.lease.run_header import RunStatus
from zktui.tui.ensemble.alarm import has_unplanned_loss
from zktui.tui.maintenance.panels.move_state import Move, MoveStatus, list_moves
from zktui.tui.maintenance.panels.wording import WAIT_MARK, describe_wait, end_sentence
from zktui.util.structs import replace
from zktui.util.text import format_count, join_names, summarize_names


class Severity(enum.StrEnum):
    """The color of a status. The value is also the CSS class of the banner that shows it."""

    SAFE = "safe"
    WAITING = "waiting"
    BLOCKED = "blocked"
    IDLE = "idle"


class Headline(Struct, frozen=True):
    """The status of a run or plan, as a symbol, a short label and one sentence."""

    severity: Severity
    sign: str
    label: str
    message: str
    offers_uncordon: bool = False


class SafetyIndicator(Struct, frozen=True):
    """Whether the ensemble tolerates another failure, and if not, whether that is expected."""

    severity: Severity
    sign: str
    label: str


def rate_quorum(quorum: QuorumStatus, *, has_unplanned_loss: bool) -> SafetyIndicator:
    """Rate the ensemble's safety. With no voter to spare, it is amber if the run alone is the cause, and else red."""
    if quorum.health is QuorumHealth.NO_QUORUM:
        return SafetyIndicator(Severity.BLOCKED, "✖", "NO QUORUM")
    if quorum.health is QuorumHealth.UNKNOWN:
        return SafetyIndicator(Severity.WAITING, "?", "UNKNOWN")
    if quorum.failure_tolerance:
        return SafetyIndicator(Severity.SAFE, "●", "SAFE")
    if has_unplanned_loss:
        return SafetyIndicator(Severity.BLOCKED, "✖", "DANGER")
    return SafetyIndicator(Severity.WAITING, "▲", "AT RISK")


def build_safety_indicator(run: Run, key: EnsembleKey, quorum: QuorumStatus) -> SafetyIndicator:
    """Rate the ensemble's safety from its counts, for a screen that does not show its members."""
    return rate_quorum(quorum, has_unplanned_loss=has_unplanned_loss(run, key, quorum))


def is_unverified(node: NodeRun) -> bool:
    """Return whether the node's work ended without proof that it is complete."""
    return node.work is not None and node.work.outcome not in (None, WorkOutcome.COMPLETED)


def count_done_nodes(run: Run) -> int:
    return sum(node.step in (NodeStep.VERIFIED, NodeStep.LEFT_CORDONED) or node.is_maintained for node in run.nodes)


def find_gated_pod(run: Run) -> PodRun | None:
    """Return the pod that `run.gates` applies to, if any."""
    gates = run.gates
    if not gates or run.node is None:
        return None
    return next((pod for pod in run.node.pods if pod.gates is gates), None)


class ClusterFacts(Struct, frozen=True):
    """What the headline takes from the cluster instead of the run's record."""

    moves: tuple[Move, ...]
    cordoned: tuple[str, ...]
    quorum_advice: str = ""
    """What to do about a lost quorum."""
    foreign_cordons: tuple[str, ...] = ()
    """The run's nodes that someone else has cordoned."""


def build_run_headline(
    run: Run, quorum: QuorumStatus | None, now: float, facts: ClusterFacts | None = None
) -> Headline:
    """Say what the run is doing or waiting for. `quorum` is that of its least healthy ensemble, if it has one."""
    facts = facts or ClusterFacts(list_moves(run, {}, now), run.cordoned)
    if run.status.has_ended:
        return _build_final_headline(run, facts)
    if run.aborting:
        return Headline(Severity.WAITING, "■", "ABORTING", _describe_abort(run))

    health = quorum.health if quorum is not None else QuorumHealth.QUORUM
    if health is QuorumHealth.NO_QUORUM:
        return Headline(Severity.BLOCKED, "✖", "NO QUORUM", facts.quorum_advice or "Evictions paused.")
    if run.status is RunStatus.PAUSED:
        return Headline(Severity.WAITING, "‖", "PAUSED", end_sentence(run.reason) or "Press space to resume.")
    if run.pausing:
        return Headline(Severity.WAITING, "‖", "PAUSING", "Waiting for the last request to finish.")
    if run.awaits_answer:
        return Headline(Severity.WAITING, WAIT_MARK, "WAITING", "The run is waiting for your answer.")

    headline = _build_step_headline(run, facts.moves)
    is_degraded = health is QuorumHealth.UNKNOWN or any(move.is_missing for move in facts.moves)
    if is_degraded and headline.severity is Severity.SAFE:
        return replace(headline, severity=Severity.WAITING)
    return headline


def _describe_abort(run: Run) -> str:
    if run.stopping_command:
        return "Sent SIGTERM to the command. Waiting for it to exit. Remote work may continue."
    return "Waiting for the last request to finish."


def _build_final_headline(run: Run, facts: ClusterFacts) -> Headline:
    """Summarize an ended run. Skipped and unverified nodes are named, so that they do not appear maintained."""
    noun = "node" if len(run.nodes) == 1 else "nodes"
    counts = f"{count_done_nodes(run)}/{len(run.nodes)} {noun}"
    cordoned = _describe_cordons(run, facts)

    cordons = cordoned or " No node is left cordoned."
    if run.status is RunStatus.FAILED:
        reason = end_sentence(run.reason or run.message)
        return Headline(Severity.BLOCKED, "✖", "FAILED", f"{reason}{cordons}")
    if run.status is RunStatus.ABORTED:
        return Headline(Severity.BLOCKED, "✖", "ABORTED", f"{counts} done.{cordons}")
    if run.outcome is not None and run.outcome.is_degraded:
        degraded = " ".join(condition.describe() for condition in run.outcome.ensembles if condition.is_degraded)
        return Headline(Severity.BLOCKED, "✖", "DEGRADED", f"{counts} done. {degraded}{cordoned}")

    if problems := _describe_problems(run):
        return Headline(Severity.WAITING, "!", "DONE", f"{counts}.{problems}{cordoned}")
    if cordoned:
        return Headline(Severity.SAFE, "✔", "DONE", f"{counts}.{cordoned}")
    return Headline(Severity.SAFE, "✔", "DONE", f"{counts}, all uncordoned.")


def _describe_cordons(run: Run, facts: ClusterFacts) -> str:
    """Describe the nodes that remain cordoned. Each sentence has a leading space."""
    unknown = [node.name for node in run.nodes if node.has_unknown_cordon and node.name in facts.foreign_cordons]
    foreign = [name for name in facts.foreign_cordons if name not in unknown]
    return (
        _describe_nodes(facts.cordoned, "still cordoned")
        + _describe_nodes(foreign, "cordoned, but not by this run")
        + _describe_nodes(unknown, "cordoned by an unknown owner")
    )


def _describe_problems(run: Run) -> str:
    """Describe what did not go as planned in a completed run. Each sentence has a leading space."""
    unverified = [node.name for node in run.nodes if is_unverified(node)]
    passed_over = (node for node in run.nodes if node.step is NodeStep.SKIPPED and not node.finished_by)
    skipped = [node.name for node in passed_over if node.name not in unverified]

    problems = ""
    if unverified:
        problems += f" Maintenance not verified on {summarize_names(unverified, 2)}."
    if skipped:
        problems += f" Skipped {summarize_names(skipped, 2)}."
    if run.unplanned:
        problems += f" {format_count(len(run.unplanned), 'unplanned event')}."
    if run.outcome is not None and run.outcome.not_back:
        problems += " Not everything is back yet."
    return problems


def _describe_nodes(names: Sequence[str], state: str) -> str:
    """Return a sentence with a leading space, or "" if there are no names."""
    if not names:
        return ""
    subject = format_count(len(names), "node") if len(names) > 2 else join_names(names)
    verb = "are" if len(names) > 1 else "is"
    return f" {subject} {verb} {state}."


def _build_waiting_headline(message: str) -> Headline:
    return Headline(Severity.WAITING, "…", "WAITING", message)


def _build_step_headline(run: Run, moves: Sequence[Move]) -> Headline:
    node = run.node
    gated = find_gated_pod(run)
    if node is None:
        return _build_waiting_headline("All nodes are done. Checking the quorum one last time.")
    if run.check_wait is not None:
        return _build_waiting_headline(f"Waiting for {run.check_wait.subject}.")
    if gated is not None and run.blocked_gates:
        return Headline(Severity.BLOCKED, "■", "BLOCKED", _describe_block(run, gated))

    if node.active_work is not None:
        return _build_work_headline(node, node.active_work)
    if node.is_held:
        return _build_hold_headline(run, node)
    if run.awaiting_node:
        return _build_waiting_headline(end_sentence(run.awaiting_node))
    if node.step is NodeStep.DRAINED and node.note:
        return _build_waiting_headline(end_sentence(run.message))
    if message := _describe_pod_wait(run, node, gated, moves):
        return _build_waiting_headline(message)

    activities = {
        NodeStep.CORDON: f"Cordoning {node.name}…",
        NodeStep.DRAIN: f"Draining {node.name}…",
        NodeStep.UNCORDON: f"Uncordoning {node.name}…",
    }
    return Headline(Severity.SAFE, "▸", "RUNNING", activities.get(node.step, f"Checking {node.name}…"))


def _build_work_headline(node: NodeRun, work: NodeWork) -> Headline:
    message = describe_wait(node.name, work)
    if work.problem:
        return Headline(Severity.BLOCKED, "■", "DECISION NEEDED", message)
    if work.wait_kind is WaitKind.NOT_REBOOTING:
        return Headline(Severity.BLOCKED, "!", "NO REBOOT", message)
    if work.is_running:
        return Headline(Severity.SAFE, "▸", "RUNNING", message)
    return _build_waiting_headline(message)


def _describe_pod_wait(run: Run, node: NodeRun, gated: PodRun | None, moves: Sequence[Move]) -> str | None:
    """Say which of the node's pods the run is waiting for, if any."""
    moving = [move for move in moves if move.node == node.name and move.status is not MoveStatus.REJOINED]
    refused = next((pod for pod in node.remaining_ordinary_pods if pod.is_retried), None)

    if refused is not None and gated is None and all(move.is_deleted for move in moving):
        return f"Waiting to evict {refused.key.qualified_name}."
    if moving and node.step is not NodeStep.UNCORDON:
        return _describe_move(moving[0])
    if gated is not None and any(not gate.is_open for gate in run.gates):
        return f"Waiting to evict {run.plan.name_pod(gated.key)}."
    return None


def _describe_block(run: Run, pod: PodRun) -> str:
    name = run.plan.name_pod(pod.key)
    if pod.step is PodStep.TERMINATING:
        return f"{name} is stuck in Terminating."
    if pod.step is PodStep.UNSCHEDULABLE:
        return f"The replacement pod for {name} cannot be scheduled."
    return f"Cannot evict {name}: {format_count(len(run.blocked_gates), 'check')} failed."


def _build_hold_headline(run: Run, node: NodeRun) -> Headline:
    if node.health is not None and node.health.gone:
        message = f"{node.name} was deleted. Press u to continue."
        return Headline(Severity.WAITING, "!", "DRAINED", message, offers_uncordon=True)
    action = "It can be uncordoned in a few seconds." if run.release_locked else "Press u to uncordon."
    if run.keeps_foreign_cordon:
        action = "It stays cordoned." if run.release_locked else "It stays cordoned. Press u to continue."
    message = f"{node.name} is ready for maintenance. {action}"
    return Headline(Severity.SAFE, "●", "DRAINED", message, offers_uncordon=True)


def _describe_move(move: Move) -> str:
    if move.status is MoveStatus.EVICTING:
        return f"Evicting {move.label}…"
    if move.status is MoveStatus.UP:
        return f"{move.label} is up. Confirming that it stays in sync."
    if move.problem:
        return end_sentence(f"{move.label} is {move.problem}")
    if move.destination:
        return f"Waiting for {move.label} to rejoin."
    if not move.is_deleted:
        return f"Waiting for {move.label} to terminate."
    return "Waiting for the replacement pod to be scheduled."
