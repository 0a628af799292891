"""Pins the keys of what runs and drills print and store: plans, journals, Lease records, reports and Events."""

import contextlib
import json
import math
import shutil

import pytest
from msgspec.structs import replace

from tests.golden.compare import assert_golden, describe_documents, parse_documents
from tests.golden.samples import PROBE_SUMMARY, STORED, parse_command
from tests.ui.maintenance.run_states import make_review_plan
from tests.unit.core.discovery.builders import ZOO_CONFIG, ZOO_PODS, make_owner_groups
from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.engine.recording import make_recording_harness
from tests.unit.maintenance.engine.work_helpers import REBOOT, choose, make_work_harness, set_script, wait_for_choices
from tests.unit.maintenance.plan_helpers import ALL_NODES
from tests.unit.maintenance.schedules.busy import BusySchedule
from tests.unit.maintenance.schedules.mixes import BUSY, DIRECTED, make_schedule
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS, FaultProfile
from tests.unit.maintenance.state.samples import make_state
from tests.unit.operations.drills.fakes import DrillHarness
from tests.unit.operations.drills.storage_runs import interrupt_drill
from tests.unit.operations.drills.storage_runs import run_drill as run_storage_drill
from zktui.cli.commands.maintain import build_request
from zktui.cli.handlers.maintain import resolve_options
from zktui.cli.handlers.plan_json import plan_to_json
from zktui.cli.handlers.run_follower import RunFollower
from zktui.cli.handlers.runs import RunsRequest, show_runs
from zktui.clients.kube.api.event_recorder import _build_event
from zktui.core.discovery.merge_groups import merge_owner_groups
from zktui.maintenance.model.node_checks import Agent, Baseline, PoolRecord
from zktui.maintenance.model.node_work import WorkChoice
from zktui.maintenance.model.options import ExecCommand, Hold, HoldKind, Options
from zktui.maintenance.state.journal_metadata import options_to_json
from zktui.maintenance.state.lease_record import decode_record, encode_record
from zktui.maintenance.state.stored_ensemble import owner_groups_to_json
from zktui.safety.journal.file import to_json
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.finding import FindingLevel
from zktui.safety.model.workload import Census, Workload

ALL_OPTIONS = """
    --grace-period 5 --timeout 9 --delete-emptydir-data --ignore-daemonsets --force --pod-selector a=b
    --skip-wait-for-delete-timeout 7 --accept-outage --spare 0 --dwell 3 --hold 2 --yes --keep-node
    --no-probe --probe-writes --acknowledge emptydir --exec reboot --until rebooted --hold-timeout 60
    --no-wait-for agents
"""


def describe_events(label, events):
    """Describe the lines of a journal. The Lease record inside them has the same keys on every kind of line."""
    documents = [json.loads(json.dumps(to_json(event))) for event in events]
    lines = set()
    for data in (document["data"] for document in documents if "data" in document):
        data.pop("place", None)  # It depends on what the process is connected to; the stored journals pin it.
        if "state" in data:
            lines |= describe_documents("lease record", [data["state"]])
            data["state"] = None
    return lines | describe_documents(label, documents)


def test_options_from_flags_to_lease_and_journal():
    """The journal's names of the options are derived from field names."""
    options = resolve_options(build_request(parse_command(f"maintain node-1 --plan {ALL_OPTIONS}")), 1)
    record = encode_record(make_state(options))
    stored = {"lease": json.loads(record)["options"], "journal": options_to_json(options)}
    assert all(len(values) == len(options.__struct_fields__) for values in stored.values()), "add it to ALL_OPTIONS"
    assert decode_record(record).options == replace(options, exec=ExecCommand())
    assert_golden(
        "options", [f"{label}: {key} = {json.dumps(stored[label][key])}" for label in stored for key in stored[label]]
    )


async def test_maintenance(tmp_path, capsys):
    harness = make_recording_harness(tmp_path)
    plan = await harness.run_until_complete(harness.service.review(ALL_NODES, FAST_OPTIONS))
    lines = describe_documents("plan", [plan_to_json(plan), plan_to_json(make_review_plan(FindingLevel.STOP))])
    engine = harness.service.start(plan, "new kernel")
    harness.probes[0].summary = PROBE_SUMMARY
    await harness.run_until_complete(RunFollower(engine, jsonl=True).follow())
    *events, result = parse_documents(capsys.readouterr().out)
    assert events == json.loads(json.dumps([to_json(event) for event in engine.journal.events]))
    lines |= describe_documents("stream", [result]) | describe_events("journal", engine.journal.events)
    lines |= describe_documents("event", [_build_event(event, 0.0) for event in harness.event_recorder.events])
    assert_golden("maintain", lines)


async def test_maintenance_with_work(tmp_path, capsys):
    """The first command fails and is retried."""
    harness = make_work_harness(tmp_path, code=1, reboots=False)
    engine = await start_run(harness, ("node-2",), replace(REBOOT, hold=Hold(HoldKind.SECONDS, 1.0)))
    await wait_for_choices(harness, engine)
    set_script(harness)
    choose(engine, WorkChoice.RETRY)
    await wait_for_run_end(harness)
    lines = describe_documents("plan", [plan_to_json(engine.run.plan)])
    show_runs(tmp_path, RunsRequest("last", "json"))
    lines |= describe_documents("runs -o json", parse_documents(capsys.readouterr().out))
    assert_golden("maintain-work", lines | describe_events("journal", engine.journal.events))


def test_record_of_the_node_checks():
    """The stored names of the baseline are its field names."""
    agent, census = Agent("ns", "name", True, "container", "boot", 2.0, 1.0), Census(1.0, frozenset({1}))
    baseline = Baseline(
        (agent,), ("DiskPressure",), (Workload("ns", "Kind", "name", True, 1, census, "error"),), "", True, True, True
    )
    baseline = replace(baseline, broken=(agent.identity,), taints=frozenset({"key"}))
    pools = PoolRecord(census, {"POOL": 1}, {"POOL": baseline.taints}, frozenset({1}))
    state = make_state()
    nodes = (replace(state.run.nodes[0], baseline=baseline), *state.run.nodes[1:])
    record = json.loads(encode_record(replace(state.with_nodes(nodes), observed=replace(state.observed, pools=pools))))
    document = {"baseline": record["nodes"][0]["baseline"], "checks": record["checks"]}
    assert_golden("node-checks", describe_documents("lease record", [document]))


@pytest.mark.slow
def test_journal_lines_of_runs_with_faults():
    """Fixed schedules of faults, takeovers and operator commands reach the rare kinds of lines.

    A change of the engine can send a schedule another way. If that loses a line, add a seed that reaches it.
    """
    operators = {}
    schedules = {
        DIRECTED: range(10),
        BUSY: (*range(6), 11, 13, 18, 42),
        "lossy": (14, 74),
        "stormy": (*range(20), 23, 57, 61, 75, 76),
        "worst": (*range(10), 15, 23, 46, 51, 91),
    }
    for mix, seeds in schedules.items():
        for seed in seeds:
            simulation = make_schedule(mix, seed)
            simulation.checker.on_step = lambda operator, *_: operators.setdefault(id(operator), operator)
            simulation.run()
    gives_node_back = BusySchedule(4, FaultProfile(), horizon=220, unknown_server_rate=0.0).run().first_engine
    operators[id(gives_node_back)] = gives_node_back
    events = [event for operator in operators.values() for event in operator.journal]
    lines = describe_events("journal", [event for event in events if event.kind != "plan"])
    lines = {line for line in lines if ".options." not in line}  # Deterministic tests pin plans and options.
    (deployments,) = merge_owner_groups(make_owner_groups(ZOO_PODS, ZOO_CONFIG, ZOO_CONFIG, ZOO_CONFIG))
    lines |= describe_documents("lease record", [{"crews": owner_groups_to_json(deployments.ensemble)}])
    lines |= describe_documents("lease record", [json.loads(encode_record(make_state(Options())))])
    assert_golden("journal", lines)


def test_runs_and_reports(tmp_path, capsys):
    folder = shutil.copytree(STORED / "4ae89d2/state/zktui", tmp_path / "zktui")
    lines = set()
    for output in ("json", "jsonl"):
        for run in ("", "20261225-224003-feaa", "20261225-224025-eac9"):
            show_runs(folder, RunsRequest(run, output))
            lines |= describe_documents(f"runs -o {output}", parse_documents(capsys.readouterr().out))
    assert_golden("runs", lines)


async def test_process_drill(tmp_path):
    """Another member is down for a moment, so that the drill waits, or permanently, so that the drill is refused."""
    events = []
    for downtime in (3.0, math.inf):
        harness = DrillHarness(tmp_path / str(downtime))
        harness.executor.downtime = 30.0
        leader, follower = harness.leader, harness.follower
        drill = await harness.wait_for(harness.drills.review_process(harness.world.get_ensemble(), leader))
        harness.world.crash(harness.world.find_pod(follower), downtime)
        harness.world.advance(harness.clock.now())
        with contextlib.suppress(RunStartError):
            await harness.wait_for(harness.drills.run_process_drill(drill, leader, events.append))
    assert_golden("drill-process", describe_events("journal", events))


async def test_storage_drill(tmp_path):
    harness, interrupted = DrillHarness(tmp_path / "complete"), DrillHarness(tmp_path / "interrupted")
    await run_storage_drill(harness)
    await interrupted.wait_for(
        interrupted.drills.finish(await interrupt_drill(interrupted, "deleted"), harness.events.append)
    )
    (folder,) = (tmp_path / "complete/drills").iterdir()
    lines = describe_events("journal", harness.events) | {f"folder: {file.name}" for file in folder.iterdir()}
    lines |= describe_documents("drill.json", parse_documents((folder / "drill.json").read_text("utf-8")))
    assert_golden("drill-storage", lines)
