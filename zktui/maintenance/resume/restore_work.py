"""How a resumed run continues the work of --exec and --until, and which options the user can change for it."""

from collections.abc import Sequence

from zktui.maintenance.model.node_work import (
    SSH_DISCONNECT_CODE,
    ExecStatus,
    NodeCommandResult,
    NodeHealth,
    NodeWork,
    WorkOutcome,
)
from zktui.maintenance.model.options import Options, Until
from zktui.maintenance.model.run import NodeRun, NodeStep
from zktui.maintenance.report.node_work import NodeEvidence, collect_evidence
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.maintenance.state.lease_record import LeaseRecord
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.util.structs import replace


def change_options(record: LeaseRecord, options: Options) -> LeaseRecord:
    """Return the record with the options of a resume.

    Without --until rebooted, a command that its reboot has cut off would count as failed, and be run again unasked.
    """
    nodes = record.nodes
    if record.options.until is Until.REBOOTED and options.until is not Until.REBOOTED:
        nodes = tuple(map(_forget_disconnect, nodes))
    return replace(record, options=options, nodes=nodes)


def _forget_disconnect(node: NodeRun) -> NodeRun:
    if node.work is None or node.work.result.exit_code != SSH_DISCONNECT_CODE:
        return node
    result = NodeCommandResult(ExecStatus.UNKNOWN, reason="a reboot may have cut its connection")
    return replace(node, work=replace(node.work, result=result))


def restore_work(record: LeaseRecord, node: NodeRun, events: Sequence[JournalEvent]) -> NodeWork | None:
    """Return the node's work as the resumed run finds it. `events` is empty unless the record's writer was local.

    An announced command counts as running, unless the writer's journal shows that it never started. Its files then
    show its real state. A command that is known to have failed is run again, and no other is.
    """
    work = node.work
    options = record.options
    if work is None or work.outcome is not None:
        return work

    if record.intent == Intent(IntentVerb.EXEC, node.name):
        attempt = work.attempts + 1
        started = (e.data.get("attempt") for e in events if e.kind == JournalKind.EXEC and e.node == node.name)
        if not events or attempt in started:
            return NodeWork(work.boot_id, attempt, NodeCommandResult(ExecStatus.RUNNING))

    if work.has_failed(options):
        return replace(work, retry_requested=True, resumed_after_failure=True)
    return work


def restore_finished_work(nodes: Sequence[NodeRun], events: Sequence[JournalEvent]) -> tuple[NodeRun, ...]:
    """Return the nodes with what the journal says about their finished work, which the record no longer has."""
    evidence = collect_evidence(events)
    restored = list(nodes)
    for index, node in enumerate(nodes):
        if node.step.is_finished and node.name in evidence:
            restored[index] = _add_evidence(node, evidence[node.name])
    return tuple(restored)


def _add_evidence(node: NodeRun, evidence: NodeEvidence) -> NodeRun:
    if evidence.outcome in tuple(WorkOutcome):
        node = replace(node, work=NodeWork(attempts=evidence.attempts, outcome=WorkOutcome(evidence.outcome)))
    if node.step is NodeStep.VERIFIED and evidence.before is not None and evidence.after is not None:
        node = replace(node, health=NodeHealth(evidence.before, evidence.after))
    return node


def may_be_running(record: LeaseRecord, node: NodeRun) -> bool:
    """Return whether the record leaves open that the node's command, or remote work that it began, is running."""
    if record.intent == Intent(IntentVerb.EXEC, node.name):
        return True
    work = node.work
    return work is not None and work.outcome is None and work.result.status in (ExecStatus.RUNNING, ExecStatus.UNKNOWN)


def is_command_needed(record: LeaseRecord, events: Sequence[JournalEvent]) -> bool:
    """Return whether the resumed run will start the command without being asked to retry it."""
    if record.options.exec is None:
        return False
    for node in record.nodes[record.current :]:
        work = restore_work(record, node, events)
        step = record.get_step(node)
        if step.is_finished or step.is_releasing or node.name == record.skipping:
            continue
        if work is None or work.is_start_due:
            return True
    return False


def describe_next_work(record: LeaseRecord, node: NodeRun, command: NodeCommandResult | None) -> str:
    """Describe how the held node's work would continue, or return "" if it has none left.

    `command` is the current state of a command that the record shows as running.
    """
    work = node.work
    options = record.options
    name = node.name
    if not options.has_work or (work is not None and work.outcome is not None):
        return ""
    work = work or NodeWork()
    condition = options.node_condition
    then = f", then wait until the node is {condition}" if condition is not None else ""

    if command is not None:
        work = replace(work, result=command)
        if command.status is ExecStatus.RUNNING:
            return f"Wait for the running command for {name} to exit{then}."
        if work.has_failed(options):
            return f"Ask whether to retry the command for {name}, which has failed."

    if work.result.status is ExecStatus.NOT_STARTED and options.exec is not None:
        return f"Run the command for {name}{then}."
    if work.has_failed(options):
        unless = f", unless the node is already {condition}" if condition is not None else ""
        return f"Retry the failed command for {name}{unless}."
    if condition is not None:
        return f"Wait until {name} is {condition}."
    is_unknown = work.result.status is ExecStatus.UNKNOWN and not work.failure_accepted
    return f"Ask whether to retry the command for {name}. Its result is unknown." if is_unknown else ""
