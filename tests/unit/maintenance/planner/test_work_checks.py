"""The review's findings about --exec and --until."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    EXEC,
    REBOOT,
    REPLACE,
    make_work_harness,
    resume_by_id,
    wait_for_command,
)
from zktui.cli.handlers.maintain import format_plan
from zktui.cli.handlers.plan_json import plan_to_json
from zktui.core.advice import command_hints
from zktui.core.interfaces import ClusterContext
from zktui.core.kube.objects import NodeInfo, Taint
from zktui.maintenance.model.options import NO_HOLD, ExecCommand, Hold, NodeCheck, Until
from zktui.maintenance.model.run import CommandKind, RunCommand
from zktui.maintenance.planner.work_checks import check_default_cluster
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.finding import FindingLevel


async def review(harness, options):
    return await harness.run_until_complete(harness.service.review(("node-2",), options))


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        (REBOOT, set()),
        (EXEC, {"exec-without-until"}),
        (replace(EXEC, exec=None, hold_timeout=5.0), {"hold-timeout-unused"}),
    ],
)
async def test_warnings(tmp_path, options, expected):
    plan = await review(make_work_harness(tmp_path), options)
    warnings = {finding.code for finding in plan.findings if finding.level is FindingLevel.WARN}
    assert plan.can_start and warnings & {"exec-without-until", "hold-timeout-unused"} == expected


@pytest.mark.parametrize(
    ("field", "value", "options", "stops"),
    [
        ("info", NodeInfo(), REBOOT, ["no-boot-id"]),
        ("info", NodeInfo(), REPLACE, []),
        ("unschedulable", True, EXEC, ["exec-foreign-cordon"]),
        ("unschedulable", True, replace(REBOOT, exec=None), []),
        ("ready", True, replace(EXEC, pod_selector="app=web"), ["exec-server-stays"]),
    ],
)
async def test_stops(tmp_path, field, value, options, stops):
    harness = make_work_harness(tmp_path)
    setattr(harness.world.nodes["node-2"], field, value)
    assert [finding.code for finding in (await review(harness, options)).stops] == stops


async def test_served_session_offers_until_but_not_exec(tmp_path):
    harness = make_work_harness(tmp_path)
    harness.service = harness.create_service(tmp_path, None)
    assert [finding.code for finding in (await review(harness, REBOOT)).stops] == ["exec-unavailable"]
    assert (await review(harness, replace(REBOOT, exec=None))).can_start


@pytest.mark.parametrize(("options", "codes"), [(REPLACE, ["replace-local-volume"]), (REBOOT, [])])
async def test_replacing_a_node_with_a_local_volume_needs_an_acknowledgment(tmp_path, options, codes):
    plan = await review(make_work_harness(tmp_path, local_volumes=True), options)
    assert [finding.code for finding in plan.unacknowledged] == codes


def label_control_plane(harness, *names):
    for name in names:
        harness.world.nodes[name].labels["node-role.kubernetes.io/control-plane"] = ""


@pytest.mark.parametrize("others", [(), ("node-3",), ("node-3", "node-4")])
@pytest.mark.parametrize("options", [REPLACE, REBOOT, EXEC])
async def test_control_plane_node_must_be_acknowledged_if_it_is_deleted_or_etcd_needs_it(tmp_path, others, options):
    needs_acknowledgment = options is REPLACE or len(others) < 2
    harness = make_work_harness(tmp_path)
    label_control_plane(harness, "node-2", *others)
    plan = await review(harness, options)
    (finding,) = (finding for finding in plan.findings if finding.code.startswith("control-plane"))
    assert (finding.level, bool(plan.unacknowledged)) == (FindingLevel.WARN, needs_acknowledgment)
    assert ("the only" in finding.text) == (not others)
    assert NodeCheck.CONTROL_PLANE in plan.node_checks


@pytest.mark.parametrize(
    ("api_servers", "etcd", "is_down"),
    [
        pytest.param("23", "", True, id="one of two stacked nodes"),
        pytest.param("123", "", False, id="one of three stacked nodes"),
        pytest.param("134", "2", True, id="the only etcd node"),
        pytest.param("1", "234", False, id="one of three etcd nodes"),
        pytest.param("2", "134", True, id="the only API server"),
        pytest.param("23", "1", False, id="one of two API servers without etcd"),
    ],
)
async def test_review_says_whether_the_api_survives_the_node(tmp_path, api_servers, etcd, is_down):
    harness = make_work_harness(tmp_path)
    label_control_plane(harness, *(f"node-{number}" for number in api_servers))
    for number in etcd:
        harness.world.nodes[f"node-{number}"].labels["node-role.kubernetes.io/etcd"] = "true"
    (finding,) = (finding for finding in (await review(harness, REBOOT)).findings if finding.code == "control-plane")
    assert ("API is unavailable" in finding.text) is is_down


@pytest.mark.parametrize("waits", [True, False])
async def test_node_that_is_down_counts_against_etcd_only_if_the_run_would_not_wait_for_it(tmp_path, waits):
    harness = make_work_harness(tmp_path)
    label_control_plane(harness, "node-2", "node-3", "node-4")
    harness.world.nodes["node-4"].ready = False
    options = replace(REBOOT, no_wait_for=frozenset(() if waits else {NodeCheck.CONTROL_PLANE}))
    plan = await harness.run_until_complete(harness.service.review(("node-2", "node-3", "node-4"), options))
    texts = {finding.code: finding.text for finding in plan.findings}
    assert ("API is unavailable" in texts["control-plane"]) is not waits
    assert ("control-plane-not-ready" in texts) is waits


async def test_plain_drain_of_a_control_plane_node_gets_no_warning(tmp_path):
    harness = make_work_harness(tmp_path)
    label_control_plane(harness, "node-2")
    assert "control-plane" not in [f.code for f in (await review(harness, replace(EXEC, exec=None))).findings]


async def test_resume_adds_the_replacement_of_a_control_plane_node_only_with_the_acknowledgment(tmp_path):
    harness = make_work_harness(tmp_path)
    label_control_plane(harness, "node-4")
    engine = await start_run(harness, ("node-4",), replace(REBOOT, acknowledged=frozenset({"control-plane"})))
    await wait_for_command(harness)
    engine.send_command(RunCommand(CommandKind.ABORT))
    run = await wait_for_run_end(harness)
    with pytest.raises(RunStartError, check=lambda error: "--acknowledge control-plane" in error.hint):
        await resume_by_id(harness, run.id, until=Until.REPLACED)
    engine = await resume_by_id(harness, run.id, until=Until.REPLACED, acknowledged=frozenset({"control-plane"}))
    assert engine.run.plan.options.until is Until.REPLACED
    await harness.run_until_complete(harness.service.detach())


@pytest.mark.parametrize(
    ("options", "checks"),
    [
        (replace(EXEC, exec=None, hold=NO_HOLD), []),
        (replace(EXEC, exec=None, hold=Hold()), ["agents"]),
        (replace(REBOOT, exec=None), ["agents", "workloads"]),
        (REPLACE, ["volumes", "agents", "capacity", "workloads"]),
        (replace(REPLACE, no_wait_for=frozenset({NodeCheck.CAPACITY})), ["volumes", "agents", "workloads"]),
    ],
)
async def test_review_lists_the_checks_that_apply(tmp_path, options, checks):
    harness = make_work_harness(tmp_path)
    plan = await harness.run_until_complete(harness.service.review(("node-2", "node-4"), options))
    assert plan_to_json(plan)["nodeChecks"] == checks
    assert ("add --no-wait-for capacity" in format_plan(plan, explain=False)) == ("capacity" in checks)


@pytest.mark.parametrize("options", [REBOOT, EXEC])
async def test_review_mentions_autoscalers_once(tmp_path, options):
    harness = make_work_harness(tmp_path)
    for node in harness.world.nodes.values():
        node.taints = (Taint("DeletionCandidateOfClusterAutoscaler", "PreferNoSchedule"),)
    plan = await harness.run_until_complete(harness.service.review(tuple(harness.world.nodes), options))
    (finding,) = (finding for finding in plan.list_findings() if "autoscaler" in finding.text)
    assert finding.code == "scale-down-candidate"


@pytest.mark.parametrize(
    ("default", "command", "warns"),
    [
        ("https://prod", "kubectl delete node {node}", False),
        ("https://staging", "./patch.sh {node}", True),
        ("", "kubectl delete node {node}", True),
        ("", "ssh {node} reboot", False),
    ],
)
def test_other_default_cluster_gets_a_warning(default, command, warns):
    context = ClusterContext("prod", "prod", "https://prod", "ann", "default")
    with command_hints.use_cluster(command_hints.ConnectionFlags(), context):
        findings = list(check_default_cluster(replace(EXEC, exec=ExecCommand(command)), default))
    assert [(f.code, "$ZKTUI_KUBECONFIG" in f.remedy) for f in findings] == [("exec-other-cluster", True)] * warns
