"""Pins the keys that commands print as JSON. Runs and drills are in `test_journals.py`."""

import asyncio
import dataclasses
import math
import shlex
from unittest.mock import Mock

import pytest

from tests.golden.compare import assert_golden, describe_documents, parse_documents
from tests.golden.samples import PROBE_SUMMARY, STORED, parse_command, read_unfinished_drill
from tests.ui.checks.sample_reports import MIXED_REPORT
from tests.ui.fakes import FakeWorld
from tests.unit.cli.handlers.samples import LEASE_DENIED, PROD_RUN, RUN, STAGING_CONTEXT, make_log_line
from tests.unit.cli.handlers.status_helpers import make_session
from tests.unit.core.diagnosis.faults import restart_often
from tests.unit.maintenance.engine.recording import FakeProbe
from tests.unit.operations.restart.harness import RestartHarness
from tests.unit.operations.rollout.helpers import FakeApplyClient
from tests.unit.operations.rollout.simulator import RolloutSimulator
from tests.unit.znodes.fake_client import FakeZnodeClient
from zktui.cli.commands.deploy import build_request as build_deploy_request
from zktui.cli.commands.rollout import build_request as build_rollout_request
from zktui.cli.commands.znode import build_handler
from zktui.cli.handlers.check import run_check
from zktui.cli.handlers.deploy import run_deploy
from zktui.cli.handlers.incident import IncidentRequest, run_incident
from zktui.cli.handlers.log_format import build_json_formatter
from zktui.cli.handlers.probe import STATUS_INTERVAL, ProbeRequest, run_probe
from zktui.cli.handlers.restart import run_restart
from zktui.cli.handlers.rollout import run_rollout
from zktui.cli.handlers.rollout_common import ChangeOptions, build_result_fields
from zktui.cli.handlers.status import run_status
from zktui.cli.handlers.unfinished import UnfinishedOverview
from zktui.cli.handlers.where import build_overview_document
from zktui.cli.handlers.znode.context import ZnodeRequest, run_in_thread
from zktui.config.settings import Settings
from zktui.core.interfaces.znodes import AclEntry, CreateMode, WatchEventType
from zktui.core.kube.objects import Node
from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.types import ServerMode
from zktui.incident.signatures import SIGNATURES
from zktui.maintenance.state.out_of_service import OutOfServiceNode
from zktui.operations.restart.model import RestartRequest
from zktui.operations.rollout.apply import ApplyResult, ApplyStatus, FieldConflict, to_json
from zktui.operations.rollout.result import RolloutResult, RolloutStatus
from zktui.operations.rollout.takeover import ChangeOutcome, Takeover
from zktui.util.errors import ZktuiError


@pytest.fixture
async def world():
    world = FakeWorld()
    world.set_ensemble()
    return world


@pytest.fixture
def describe_output(capfd):
    return lambda label: describe_documents(label, parse_documents(capfd.readouterr().out))


async def test_status(world, tmp_path, describe_output):
    restart_often(world)
    await run_status(make_session(world, tmp_path), "json", explain=True)
    assert_golden("status", describe_output("status"))


def test_where():
    drill, node = read_unfinished_drill(), Node("node-2", "n2")
    tainted = OutOfServiceNode("node-3", "n3", "ann", False)
    overview = UnfinishedOverview(
        STAGING_CONTEXT, (RUN,), (PROD_RUN,), (drill,), (), (node,), (tainted,), (LEASE_DENIED,)
    )
    assert_golden("where", describe_documents("where", [build_overview_document(overview)]))


async def test_check(world, tmp_path, describe_output):
    world.inspector.report = MIXED_REPORT
    await run_check(world.make_session(tmp_path), (), "json")
    assert_golden("check", describe_output("check"))


async def test_incident(world, tmp_path, describe_output):
    world.logs.history["uid-zk-1"] = [make_log_line(1, 0, "LEADING - LEADER ELECTION TOOK - 230 MS")]
    world.logs.history["uid-zk-2"] = [make_log_line(2, 0, "No space left on device")]
    world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.UNREACHABLE)
    await run_incident(world.make_session(tmp_path), IncidentRequest(output="json"))
    kinds = [f"incident event: {signature.kind}" for signature in SIGNATURES]
    assert_golden("incident", [*describe_output("incident"), *kinds])


def test_logs():
    lines = (make_log_line(1, 0, "started"), LogLine("zk-1", "uid-zk-1", "", "restarted", marker=True))
    output = "".join(build_json_formatter("default")(lines))
    assert_golden("logs", describe_documents("logs", parse_documents(output)))


async def test_probe(world, tmp_path, describe_output):
    session = dataclasses.replace(
        world.make_session(tmp_path), make_probe=lambda writes: FakeProbe(writes, [], 0, PROBE_SUMMARY)
    )
    task = asyncio.ensure_future(run_probe(session, ProbeRequest(STATUS_INTERVAL + 1, True, "jsonl")))
    while not task.done():
        await asyncio.sleep(0)
        world.clock.advance(STATUS_INTERVAL / 100)
    await task
    assert_golden("probe", describe_output("probe"))


def make_workload_session(world, folder, *missing):
    """Return a session on a simulated StatefulSet. Resources named in `missing` do not exist yet."""
    simulator = RolloutSimulator()
    clients, objects = simulator.make_clients(), FakeApplyClient(simulator, *missing)
    objects.list = clients.objects.list
    session = world.make_session(folder)
    return dataclasses.replace(
        session, cluster=clients.cluster, members=clients.members, objects=objects, clock=simulator
    )


async def test_rollout(world, tmp_path, describe_output):
    lines = set()
    for verb in ("status", "history", "pause", "restart -y"):
        args = parse_command(f"rollout {verb} -o json")
        await run_rollout(make_workload_session(world, tmp_path), build_rollout_request(args, verb.split()[0]))
        lines |= describe_output(f"rollout {verb.split()[0]}")
    args = parse_command("rollout restart --plan -o json")
    await run_rollout(make_workload_session(world, tmp_path), build_rollout_request(args, "restart"))
    lines |= describe_output("rollout plan")
    takeover = Takeover(ChangeOutcome.KEPT, True, ("zk-2",), ("zk-2",), 0.0, 0.0, "")
    taken_over = build_result_fields(RolloutResult(RolloutStatus.STOPPED, "", 0.0, takeover=takeover))
    lines |= describe_documents("rollout takeover", [{"takeover": taken_over["takeover"]}])
    assert_golden("rollout", lines)
    (released,) = parse_documents((STORED / "4ae89d2/printed/rollout-result.json").read_text("utf-8"))
    assert describe_documents("rollout restart", [released]) <= lines


async def test_restart(world, tmp_path, describe_output):
    harness = RestartHarness(tmp_path)
    session = world.make_session(tmp_path)
    vars(session)["restarts"] = harness.service

    async def describe_restart(member, *, plan_only):
        options = ChangeOptions(yes=True, plan_only=plan_only, output="json")
        await harness.wait_for(run_restart(session, RestartRequest(member), options))
        return describe_output("restart")

    lines = await describe_restart("zk-0", plan_only=True)
    lines |= await describe_restart("zk-0", plan_only=False)
    harness.world.crash(harness.followers[0], math.inf)
    await harness.let_pass(30)
    lines |= await describe_restart("leader", plan_only=True)
    assert_golden("restart", lines)


async def test_deploy(world, tmp_path, describe_output):
    conflict = ApplyResult("service/zk", {}, ApplyStatus.CONFLICT, conflicts=(FieldConflict("kubectl", ".spec"),))
    lines = describe_documents("deploy object", [to_json(conflict)])
    for flag, missing in (("--diff", ()), ("--plan", ()), ("-y", ()), ("-y", ("statefulsets",))):
        request = build_deploy_request(parse_command(f"deploy {flag} -o json"))
        await run_deploy(make_workload_session(world, tmp_path, *missing), request)
        lines |= describe_output("deploy")
    assert_golden("deploy", lines)


ZNODE_COMMANDS = """
    ls /app
    tree /app
    get /app/text
    get /app/binary
    get /masked
    stat /app/text
    find /app
    grep one /app
    du /app
    whoami
    acl /app
    diff /app /other
    import /other EXPORT --overwrite --delete --plan
    import /other EXPORT --overwrite --delete -y
    set /app/text two --plan
    set /app/text two
    create /new value --plan
    create /new value
    acl /new --set world:anyone:cdrwa --set ip:10.0.0.1:r --plan
    acl /new --set world:anyone:cdrwa --set ip:10.0.0.1:r
    cp /app /copy --plan
    cp /app /copy
    mv /copy /moved --plan
    mv /copy /moved
    rm -r /owned --plan
    rm -r /owned -y
    undo --list
    undo --plan
    undo -y
"""


async def test_znode_commands_exports_and_undo_files(tmp_path, capfd, describe_output):
    client, export = FakeZnodeClient(), tmp_path / "export.jsonl"
    for path, data in {"/app/text": b"one", "/app/binary": b"\xff", "/other/text": b"1", "/other/more": b""}.items():
        client.put(path, data)
    client.put("/owned/lock", b"", CreateMode.EPHEMERAL)
    client.put("/masked", b"", CreateMode.PERSISTENT, (AclEntry(1, "digest", "ann:x"),))
    client.put("/denied", b"", CreateMode.PERSISTENT, (AclEntry(2, "world", "anyone"),))

    def watch_once(path, listener):
        client.watch = Mock(side_effect=ZktuiError("end of the test"))
        listener(WatchEventType.CREATED, path)
        listener(WatchEventType.SESSION_LOST, path)

    client.watch = watch_once

    async def run(command):
        args = parse_command(f"znode {command}".replace("EXPORT", shlex.quote(str(export))))
        await run_in_thread(client.reopen, ZnodeRequest(tmp_path, "", True, 1e9), build_handler(args, Settings()))

    await run("export / --file EXPORT")
    lines = describe_documents("export file", parse_documents(export.read_text("utf-8")))
    await run("export /app --file EXPORT")
    capfd.readouterr()
    for command in ZNODE_COMMANDS.strip().splitlines():
        await run(f"{command} -o json")
        lines |= describe_output(f"znode {command.split()[0]}")
    with pytest.raises(ZktuiError, match="end of the test"):
        await run("watch /app -o json")
    lines |= describe_output("znode watch")
    for file in (tmp_path / "znodes").glob("*.jsonl"):
        lines |= describe_documents("undo file", parse_documents(file.read_text("utf-8")))
    assert_golden("znode", lines)
