"""The review's findings about --exec and --until."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.work_helpers import EXEC, REBOOT, REPLACE, make_work_harness
from zktui.core.kube.objects import NodeInfo
from zktui.maintenance.model.run import FindingLevel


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
