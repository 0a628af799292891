"""Tests of how the commands that zktui prints on a generated cluster are found, run and judged."""

import json
import shlex
from unittest import mock

import pytest

from tests.scenarios.cluster import CommandResult
from tests.seeds.advice import follow_commands, rehearse_commands
from tests.seeds.commands import PLANNING_VERBS, PrintedCommand, find_commands, get_ending
from tests.seeds.plans import list_commands
from tests.unit.harness.seed_plans import make_finding, make_operation_plan, make_plan
from zktui.cli.parser import build_parser

RESUME = PrintedCommand("zktui -n ns rollout resume zk --acknowledge degraded --yes")
UNDO = PrintedCommand("zktui -n ns rollout undo zk --acknowledge degraded --yes")
STATUS = PrintedCommand("zktui --context demo -A status")
UNCORDON = PrintedCommand("kubectl uncordon node-1")
STOPPED_ROLLOUT = f"""Warning: to repair the probe, run zktui check
10:00:01  Updating zk-2
10:00:31  zk-2 is Pending

Next steps
  Resume the rollout:
    {RESUME.text}
  Or roll back:
    {UNDO.text}
"""


def test_only_the_ending_has_ways_on():
    assert find_commands(get_ending(STOPPED_ROLLOUT)) == [RESUME, UNDO]


def test_name_in_parentheses_is_no_command():
    assert find_commands("Back up the data first (zktui znode export). To accept the loss, use --x") == []


def test_commands_of_blockers_are_found():
    note = make_finding("note", f"run {STATUS.text}", level="info")
    stop = make_finding("cordoned", f"Run {UNCORDON.text}. To accept the risk, use --acknowledge cordoned")
    assert list_commands(make_plan(note, stop)) == [UNCORDON]
    assert list_commands(make_operation_plan(blocker="updating", command=RESUME.text)) == [RESUME]


@pytest.mark.parametrize("verb", PLANNING_VERBS)
def test_dry_form_parses(verb):
    argument = {"restart": "zk-0", "drill process": "zk-0", "maintain": "node-1"}.get(verb, "")
    argv = PrintedCommand(f"zktui -n ns {verb} {argument}").dry_argv
    build_parser().parse_args(argv[1:])


REPLIES = {
    "a usage error": (STATUS, 2, "", True),
    "a refusal": (UNDO, 3, "zk-2 is down. Nothing was changed.", True),
    "flags are missing": (UNDO, 3, "To accept these risks, add: --acknowledge degraded", True),
    "a crash": (STATUS, 1, "zktui: internal error: ImportError", True),
    "kubectl fails": (UNCORDON, 1, "", True),
    "a rollout that began and stopped": (UNDO, 3, "Rollout blocked.", False),
    "a rollout that still runs": (UNDO, None, "", False),
    "a status that reports a problem": (STATUS, 3, "", False),
}


@pytest.mark.parametrize(("command", "exit_code", "output", "expected"), REPLIES.values(), ids=REPLIES)
def test_refusal(command, exit_code, output, expected):
    assert command.is_refusal(exit_code, output) is expected


def make_context(folder, plan, seed=0):
    context = mock.Mock(folder=folder)
    context.deployed.spec.seed = seed
    context.run.return_value = 0
    context.query_zktui.return_value = CommandResult(3, json.dumps(plan), "")
    return context


def test_rehearsal_changes_nothing(tmp_path):
    commands = [STATUS, UNDO, UNCORDON, UNCORDON, PrintedCommand("zktui resume run-1")]
    trials = rehearse_commands(make_context(tmp_path, make_operation_plan(gates=["settled"])), commands)
    assert [shlex.join(trial.argv) for trial in trials] == [
        STATUS.text,
        f"{UNDO.text} --plan -o json",
        f"{UNCORDON.text} --dry-run=server",
    ]
    assert all(trial.is_accepted for trial in trials)


def test_rehearsal_fails_if_a_risk_is_left(tmp_path):
    (trial,) = rehearse_commands(make_context(tmp_path, make_operation_plan("no-quorum")), [UNDO])
    assert not trial.is_accepted


def test_one_alternative_is_followed_after_the_other_is_rehearsed(tmp_path):
    followed = set()
    for seed in range(10):
        rehearsal, change = follow_commands(make_context(tmp_path, make_operation_plan(), seed), [RESUME, UNDO])
        assert "--plan" in rehearsal.argv
        followed.add(shlex.join(change.argv))
    assert followed == {RESUME.text, UNDO.text}


def test_prompt_is_answered_and_placeholder_is_skipped(tmp_path):
    commands = [PrintedCommand("zktui resume run-1"), PrintedCommand("zktui resume run-1 --exec COMMAND")]
    (trial,) = follow_commands(make_context(tmp_path, make_operation_plan()), commands)
    assert trial.argv == ("zktui", "resume", "run-1", "--yes")
