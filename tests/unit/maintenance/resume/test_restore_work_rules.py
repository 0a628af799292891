"""When a resumed run awaits, repeats or needs the --exec command, as tables."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import THREE
from tests.unit.maintenance.resume.restore_cases import COMPLETED, HEALTH, UNSTARTED, journal, make_record
from zktui.maintenance.model.node_work import ExecStatus, NodeCommandResult, NodeWork, WorkOutcome
from zktui.maintenance.model.options import ExecCommand
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.resume.restore_work import is_command_needed, may_be_running, restore_finished_work, restore_work
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.safety.journal.event import JournalKind

HELD = THREE.given(exec=ExecCommand("reboot")).at(NodeStep.HOLD)
ANNOUNCED, INFO = Intent(IntentVerb.EXEC, "node-1"), {"bootId": "a"}
RUNNING = NodeWork(attempts=1, result=NodeCommandResult(ExecStatus.RUNNING))
FAILED = NodeWork(attempts=1, result=NodeCommandResult(ExecStatus.FAILED, 1))
TO_RETRY = replace(FAILED, retry_requested=True, resumed_after_failure=True)


@for_each(
    {
        "announced command counts as running without a journal": row(expected=RUNNING),
        "journaled start counts as running": row(events=journal(JournalKind.EXEC, attempt=1), expected=RUNNING),
        "start for a different node does not count": row(events=journal(JournalKind.EXEC, "node-2", attempt=1)),
        "event that is no start does not count": row(events=journal(JournalKind.NOTE, attempt=1)),
        "failed command is retried": row(work=FAILED, intent=None, expected=TO_RETRY),
        "completed work is not reopened": row(work=COMPLETED, expected=COMPLETED),
    },
    work=UNSTARTED,
    intent=ANNOUNCED,
    events=(),
    expected=UNSTARTED,
)
def test_restored_work(work, intent, events, expected):
    record = make_record(HELD.at(work=work), intent=intent)
    assert restore_work(record, record.nodes[0], events) == expected


@for_each(
    {
        "verified node regains its outcome": row(events=journal(JournalKind.WORK, outcome="completed"), work=COMPLETED),
        "held node gets no outcome": row(step=NodeStep.HOLD, events=journal(JournalKind.WORK, outcome="completed")),
        "verified node regains its health": row(health=HEALTH),
        "skipped node gets no health": row(step=NodeStep.SKIPPED),
        "health needs the values from before": row(events=journal(JournalKind.NODE, after=INFO)),
        "health needs the values from after": row(events=journal(JournalKind.NODE, before=INFO)),
        "nothing is added without a journal": row(events=()),
    },
    step=NodeStep.VERIFIED,
    events=journal(JournalKind.NODE, before=INFO, after=INFO),
    work=None,
    health=None,
)
def test_finished_work_from_the_journal(step, events, work, health):
    (node,) = restore_finished_work(HELD.at(step).node_runs, events)
    assert (node.work, node.health) == (work, health)


@for_each(
    {
        "started command may be running": row(work=RUNNING, expected=True),
        "announced command may be running": row(work=UNSTARTED, intent=ANNOUNCED, expected=True),
        "failed command has ended": row(work=FAILED, expected=False),
        "overridden work has ended": row(work=replace(RUNNING, outcome=WorkOutcome.OVERRIDDEN), expected=False),
    },
    intent=None,
)
def test_may_be_running(work, intent, expected):
    record = make_record(HELD.at(work=work), intent=intent)
    assert may_be_running(record, record.nodes[0]) is expected


@for_each(
    {
        "needed for a retry": (HELD.at(work=FAILED), True),
        "needed for a later node": (HELD.at(NodeStep.UNCORDON).at(name="node-2"), True),
        "not needed without --exec": (THREE, False),
        "not needed once it runs": (HELD.at(work=RUNNING), False),
        "not needed for a finished node": (HELD.at(NodeStep.VERIFIED), False),
        "not needed for a node being uncordoned": (HELD.at(NodeStep.UNCORDON), False),
        "not needed for a node being skipped": row(HELD, skipping="node-1", expected=False),
    },
    skipping="",
)
def test_command(case, skipping, expected):
    assert is_command_needed(make_record(case, skipping=skipping), ()) is expected
