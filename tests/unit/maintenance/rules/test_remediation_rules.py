"""When a repair that the user asks for is carried out, as a table."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.core.builders import make_pod
from tests.unit.maintenance.cases import (
    FAILED,
    NOW,
    ONE,
    THREE,
    bind_to,
    make_other_pod,
    under_controller,
    with_claim,
    with_second_statefulset,
)
from tests.unit.maintenance.rules.stranded_members import STRANDED
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import OwnerReference, PodSpec
from zktui.maintenance.rules.remediations import RemediationRejectedError, plan_remediation
from zktui.safety.gates.repairs import OUT_OF_SERVICE_TAINT, describe_proposed_limit
from zktui.safety.model.finding import Action, ActionKind


def plan(case, kind, target):
    """Return the changes, or the code of the rejection."""
    try:
        return plan_remediation(Action(kind, target, ""), "", case.snapshot, [case.ensemble], NOW)
    except RemediationRejectedError as error:
        assert str(error)[0].isalpha() and str(error) != "False"
        return error.code


@for_each(
    {
        "already tainted": (THREE.node(ready=False, taints=(OUT_OF_SERVICE_TAINT,)), "already-out-of-service"),
        "nodes unreadable": (THREE.read("nodes", FAILED), "nodes-unknown"),
        "node list is empty": (THREE.change(nodes=()), "nodes-unknown"),
    }
)
def test_out_of_service_is_rejected(case, expected):
    assert plan(case, ActionKind.OUT_OF_SERVICE, "node-1") == expected


NOT_STRANDED = "no-stranded-volume"


@for_each(
    {
        "Pending pod's volume is bound to a deleted node": (STRANDED, ["DeleteClaim", "DeletePod"]),
        "pod is already scheduled": (STRANDED.pod("zk-0", node="node-1"), NOT_STRANDED),
        "pod is terminating": (STRANDED.terminating("zk-0"), NOT_STRANDED),
        "empty node list proves no deletion": (STRANDED.change(nodes=()), NOT_STRANDED),
        "volumes unreadable": (STRANDED.read("volumes", FAILED), NOT_STRANDED),
        "volume not listed": (STRANDED.read("volumes", {"value": ()}), NOT_STRANDED),
        "stranded PVC is not the pod's": (STRANDED.pod("zk-0", spec=PodSpec()), NOT_STRANDED),
        "another member is terminating": (STRANDED.terminating("zk-2"), "members-down"),
        "no other member has the data": (with_claim(ONE, bind_to("node-9")).pending("zk-0"), "only-copy"),
    }
)
def test_member_is_discarded_only_if_its_volume_is_stranded_and_the_others_are_up(case, expected):
    changes = plan(case, ActionKind.DISCARD_MEMBER, "default/zk-0")
    assert (changes if isinstance(changes, str) else [type(change).__name__ for change in changes]) == expected


NO_PDB = THREE.change(budgets=())
OPERATOR = under_controller(NO_PDB, "StrimziPodSet")
NON_MEMBER = make_pod("client", owner=None)


def get_limits(budget):
    limits = {"minAvailable": budget.min_available, "maxUnavailable": budget.max_unavailable}
    return {field: value for field, value in limits.items() if value != ""}


@for_each(
    {
        "StatefulSet gets maxUnavailable": (NO_PDB, {"maxUnavailable": "1"}),
        "target is no known ensemble": row(NO_PDB, target="default/other", expected="not-an-ensemble"),
        "PDBs unreadable": (NO_PDB.read("budgets", FAILED), "budgets-unknown"),
        "empty selector": (NO_PDB.statefulset(selector=Selector.from_labels({})), "no-selector"),
        "StatefulSet's selector may match a non-member": (NO_PDB.add(NON_MEMBER), {"maxUnavailable": "1"}),
        "operator without a scale gets minAvailable": (OPERATOR.add(make_other_pod("web-1")), {"minAvailable": "2"}),
        "operator's selector must not match a non-member": (OPERATOR.add(NON_MEMBER), "selector-too-wide"),
        "operator's selector may match a pod in another namespace": (
            OPERATOR.add(replace(NON_MEMBER, namespace="other")),
            {"minAvailable": "2"},
        ),
    },
    target="default/zk",
)
def test_new_pdb_gets_a_limit_or_is_rejected(case, target, expected):
    changes = plan(case, ActionKind.CREATE_BUDGET, target)
    assert (changes if isinstance(changes, str) else get_limits(changes[0].budget)) == expected


def test_pdb_counts_pods_if_one_owner_has_no_scale():
    ensemble = with_second_statefulset(THREE).ensemble
    first, second = ensemble.owner_groups
    first = replace(first, statefulset=replace(first.statefulset, replicas=2))
    second = replace(second, statefulset=replace(second.statefulset, replicas=1))
    ensemble = replace(ensemble, owner_groups=(first, replace(second, controller=OwnerReference("Custom", "b", "b"))))
    assert describe_proposed_limit(ensemble) == "minAvailable: 2"
