"""A forbidden read is reported with the missing permission, and never as empty, finished or healthy."""

import pytest

from tests.scenarios.faults import FaultInjector
from zktui.core.zookeeper.types import ServerMode


async def test_where_and_resume_report_forbidden_lease_read(injector: FaultInjector) -> None:
    before = await injector.zktui("where")
    assert (before.code, "No unfinished runs" in before.out) == (0, True), before
    injector.deny("get", "leases")
    result = await injector.zktui("where")
    assert (result.code, "No unfinished runs" in result.out) == (4, False), result
    assert 'cannot get resource "leases"' in result.out
    resume_result = await injector.zktui("resume", "--yes")
    assert (resume_result.code, resume_result.out) == (4, ""), resume_result
    assert 'cannot get resource "leases"' in resume_result.err


async def test_status_and_plan_do_not_treat_forbidden_pdbs_as_absent(injector: FaultInjector) -> None:
    injector.deny("list", "poddisruptionbudgets")
    result = await injector.zktui("status")
    assert (result.code, "PDB unknown" in result.out, "No PDB" in result.out) == (4, True, False), result
    assert "poddisruptionbudgets" in result.err
    plan = await injector.zktui("maintain", injector.get_node_name("zk-0"), "--plan")
    assert (plan.code, "no-budget" in plan.out, "poddisruptionbudgets" in plan.out) == (3, False, True), plan


@pytest.mark.real
async def test_status_reports_forbidden_port_forward(injector: FaultInjector) -> None:
    for verb in ("get", "create"):
        injector.deny(verb, "pods/portforward")
    result = await injector.zktui("status")
    assert (result.code, ServerMode.UNREACHABLE.label in result.out) == (4, False), result
    assert "pods/portforward" in result.err
