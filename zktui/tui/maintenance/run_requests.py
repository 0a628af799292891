"""The commands to a run that need a confirmation, each with its question and with what it applies to.

Each `find_` function returns None if the run does not offer the command now.
"""

from collections.abc import Callable, Hashable
from typing import NamedTuple

from zktui.maintenance.model.node_work import WorkChoice
from zktui.maintenance.model.run import CommandKind, PodStep, Run, RunCommand
from zktui.safety.model.gate import GateName
from zktui.tui.maintenance import dialogs, work_dialogs
from zktui.tui.maintenance.panels.offers import Offers, find_offers
from zktui.tui.maintenance.panels.safety import find_gated_pod
from zktui.tui.maintenance.panels.wording import end_sentence
from zktui.tui.widgets.question import Question, Withdrawal


class RunRequest(NamedTuple):
    question: Question
    command: RunCommand
    name: str
    """The node, pod or run that the question names."""
    situation: Hashable = None
    """Whatever else must stay the same for the answer to keep its meaning."""

    @property
    def is_about_stopping(self) -> bool:
        return self.command.kind in (CommandKind.ABORT, CommandKind.SKIP)

    def asks_the_same(self, other: RunRequest) -> bool:
        has_same_subject = (self.name, self.situation) == (other.name, other.situation)
        return has_same_subject and self.question.confirmation == other.question.confirmation


RequestFinder = Callable[[Run], RunRequest | None]


def refresh_question(asked: RunRequest, find_request: RequestFinder, run: Run) -> Question | Withdrawal:
    """Return the question as it stands now, unless an answer would apply to anything but what was asked."""
    if run.status.has_ended:
        return Withdrawal("The run has ended.")
    current = find_request(run)
    if current is None or not current.asks_the_same(asked):
        return Withdrawal(f"This no longer applies to {asked.name}.", end_sentence(run.message))
    return current.question


def _find_offers(run: Run) -> Offers:
    return find_offers(run, can_uncordon_leftovers=False)


def find_abort(run: Run) -> RunRequest | None:
    if "abort" not in _find_offers(run).actions:
        return None
    return RunRequest(dialogs.build_abort_question(run), RunCommand(CommandKind.ABORT), "the run")


def find_skip(run: Run) -> RunRequest | None:
    node = run.node
    if node is None or "skip" not in _find_offers(run).actions:
        return None

    command = RunCommand(CommandKind.SKIP)
    work = node.active_work
    awaits_first_attempt = work is not None and run.plan.options.exec is not None and not work.attempts
    if work is None or awaits_first_attempt:
        return RunRequest(dialogs.build_skip_question(run, node), command, node.name)
    return RunRequest(work_dialogs.build_skip_question(run, node), command, node.name, (work.attempts, work.problem))


def find_uncordon(run: Run) -> RunRequest | None:
    """Offer to uncordon another node, which blocks the run."""
    action = _find_offers(run).uncordon
    if action is None:
        return None
    command = RunCommand(CommandKind.UNCORDON, confirmation=action.target, node=action.target)
    return RunRequest(dialogs.build_uncordon_question(action, run), command, action.target)


def find_forced_uncordon(run: Run) -> RunRequest | None:
    if run.node is None or not run.awaiting_node:
        return None
    name = run.node.name
    command = RunCommand(CommandKind.UNCORDON, confirmation=name, node=name)
    return RunRequest(dialogs.build_forced_uncordon_question(name, run), command, name)


def find_override(name: GateName, run: Run) -> RunRequest | None:
    pod = find_gated_pod(run)
    if pod is None or pod.step is not PodStep.GATE:
        return None
    gate = next((gate for gate in pod.gates if gate.name is name), None)
    if gate is None or gate.is_open or gate.final:
        return None

    command = RunCommand(CommandKind.OVERRIDE, gate=name, confirmation=pod.key.name)
    return RunRequest(dialogs.build_override_question(gate, pod), command, pod.key.name, pod.key.uid)


def find_remediation(run: Run) -> RunRequest | None:
    action = _find_offers(run).remediation
    if action is None:
        return None
    command = RunCommand(CommandKind.REMEDIATE, confirmation=action.confirmation, action=action)
    return RunRequest(dialogs.build_action_question(action), command, action.target, (action.kind, action.leader))


def find_choice(choice: WorkChoice, run: Run) -> RunRequest | None:
    """Offer a choice about the awaited node check, or else about the current node's work."""
    if choice not in _find_offers(run).choices:
        return None
    if (wait := run.check_wait) is not None:
        command = RunCommand(CommandKind.CHOOSE, node=wait.node, choice=choice, check=wait.check)
        return RunRequest(work_dialogs.build_check_question(wait), command, wait.node, wait.check)

    node = run.node
    if node is None or (work := node.active_work) is None:
        return None
    question = work_dialogs.build_choice_question(choice, run, node, work)
    command = RunCommand(CommandKind.CHOOSE, node=node.name, choice=choice)
    return RunRequest(question, command, node.name, (work.attempts, work.problem))
