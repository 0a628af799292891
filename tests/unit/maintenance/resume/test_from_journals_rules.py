"""What local journals show about their runs, as tables."""

import os

from tests.tables import for_each, row
from tests.unit.maintenance.resume.leftovers import (
    CORRUPTED,
    DONE,
    JOURNALED,
    PROD,
    STARTED,
    STOPPED,
    Journal,
    node,
    pick,
    record,
    written,
)
from zktui.maintenance.resume.from_journals import MAX_RECENT_RUNS, list_journaled_runs, list_last_records
from zktui.maintenance.state.journal import get_journal_path

INVALID_LINES = '["state", "place"]\n{"state", "place\n'


@for_each(
    {
        "killed run": (Journal(), {"in_progress": False, "last_event_time": JOURNALED}),
        "run is in progress if any part is locked": (Journal(alive=True), {"in_progress": True}),
        "killed run needs no cordon to be listed": (Journal(record(node(1))), {"cordoned": ()}),
        "failed run with a cordon": (Journal(record(status="failed")), {"cordoned": ("node-1",)}),
        "stopped run without a cordon is not listed": (Journal(STOPPED), None),
        "complete run is not listed despite its cordon": (Journal(DONE), None),
        "invalid lines are ignored": (Journal(tail=INVALID_LINES), {"context": PROD, "last_event_time": STARTED}),
        "context's namespace is preferred": (Journal(record(namespaces=("a", "default"))), {"namespace": "default"}),
        "context's namespace has no ensemble": (Journal(record(namespaces=("b", "a"))), {"namespace": "a"}),
    }
)
def test_unfinished_run(tmp_path, case, expected):
    with written(tmp_path, case):
        assert [pick(run, expected) for run in list_journaled_runs(tmp_path)] == ([expected] if expected else [])


@for_each(
    {
        "only the newest runs by default": row(since="", oldest="run-03"),
        "a given run and later ones do not count toward the limit": row(
            since=f"run-{MAX_RECENT_RUNS + 1}", oldest="run-01"
        ),
    }
)
def test_last_records(tmp_path, since, oldest):
    for number in range(MAX_RECENT_RUNS + 3):
        Journal(record(run=f"run-{number:02}")).write(tmp_path)
    assert list_last_records(tmp_path, since)[-1].run_id == oldest


def test_pipe_and_corrupted_record_are_ignored(tmp_path):
    Journal(CORRUPTED).write(tmp_path)
    os.mkfifo(get_journal_path(tmp_path, "pipe"))
    assert list_last_records(tmp_path) == list_journaled_runs(tmp_path) == ()
