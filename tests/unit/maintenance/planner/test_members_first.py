"""What the plan says about a pod behind a PDB that covers it alone."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.plan_helpers import PLAN_OPTIONS, get_finding_codes, make_drain_plan, make_world
from tests.unit.maintenance.sim.guarded_pods import GuardKind, add_guarded_pod
from zktui.safety.model.finding import FindingLevel

CODES = {"member-first", "member-needs-node", "gate-closed", "budget-never"}


def plan_node(kind=GuardKind.STORAGE, node="node-2", timeout=60, spare_nodes=1, *, is_cordoned=False):
    world = make_world(spare_nodes=spare_nodes)
    add_guarded_pod(world, node, kind)
    world.kubectl_cordon(node, unschedulable=is_cordoned)
    return make_drain_plan(world, (node,), replace(PLAN_OPTIONS, timeout=timeout))


@for_each(
    {
        "member goes first": row({}, codes={"member-first"}),
        "wait without a limit must be acknowledged": row({"timeout": 0}, codes={"member-first", "budget-never"}),
        "--timeout ends the run before the member goes": row({"timeout": 15}, codes={"gate-closed"}),
        "PDB covers several pods": row({"kind": GuardKind.BROKER}, codes={"gate-closed"}),
        "node has no member": row({"node": "node-4"}, codes={"gate-closed"}),
        "member can leave a node that is already cordoned": row({"is_cordoned": True}, codes={"member-first"}),
        "member needs a node that is already cordoned": row(
            {"is_cordoned": True, "spare_nodes": 0}, codes={"member-needs-node", "gate-closed"}
        ),
        "it also does without --timeout": row(
            {"is_cordoned": True, "spare_nodes": 0, "timeout": 0},
            codes={"member-needs-node", "gate-closed", "budget-never"},
        ),
    }
)
def test_warnings(case, codes):
    assert get_finding_codes(plan_node(**case), FindingLevel.WARN) & CODES == codes


@pytest.mark.parametrize("spare_nodes", [0, 1])
def test_give_back_is_announced_only_for_a_member_without_another_node(spare_nodes):
    (finding,) = (f for f in plan_node(spare_nodes=spare_nodes).list_findings() if f.code == "member-first")
    assert ("uncordons the node" in finding.text) is (spare_nodes == 0)


@pytest.mark.parametrize("node", ["node-2", "node-4"])
@pytest.mark.parametrize("timeout", [0, 60])
def test_advice_to_relax_the_pdb_warns_of_storage(node, timeout):
    remedies = [f.remedy for f in plan_node(node=node, timeout=timeout).list_findings() if "relax" in f.remedy]
    assert remedies and all("may protect storage" in remedy for remedy in remedies)
