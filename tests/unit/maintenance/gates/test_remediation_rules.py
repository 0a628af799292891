"""When a repair that the user asks for is carried out, as a table."""

from msgspec.structs import replace

from tests.tables import for_each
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
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import OwnerReference, PodSpec
from zktui.maintenance.gates.remediations import RemediationRejectedError, describe_proposed_limit, plan_remediation
from zktui.maintenance.model.plan import Action, ActionKind
from zktui.maintenance.state.out_of_service import OUT_OF_SERVICE_TAINT


def plan(case, kind, target):
    """Return the changes, or the code of the rejection."""
    try:
        return plan_remediation(Action(kind, target, ""), "", case.snapshot, [case.ensemble], NOW)
    except RemediationRejectedError as error:
        assert str(error)[0].isalpha() and str(error) != "False"
        return error.code


@for_each(
    {
        "already": (THREE.node(ready=False, taints=(OUT_OF_SERVICE_TAINT,)), "already-out-of-service"),
        "nodes unreadable": (THREE.read("nodes", FAILED), "nodes-unknown"),
        "no nodes": (THREE.change(nodes=()), "nodes-unknown"),
    }
)
def test_out_of_service_is_rejected(case, expected):
    assert plan(case, ActionKind.OUT_OF_SERVICE, "node-1") == expected


STRANDED = with_claim(THREE, bind_to("node-9")).pending("zk-0")
NOT_STRANDED = "no-stranded-volume"


@for_each(
    {
        "stranded": (STRANDED, ["DeleteClaim", "DeletePod"]),
        "has a node": (STRANDED.pod("zk-0", node="node-1"), NOT_STRANDED),
        "terminating": (STRANDED.terminating("zk-0"), NOT_STRANDED),
        "no node is listed": (STRANDED.change(nodes=()), NOT_STRANDED),
        "volumes unreadable": (STRANDED.read("volumes", FAILED), NOT_STRANDED),
        "volume not listed": (STRANDED.read("volumes", {"value": ()}), NOT_STRANDED),
        "another pod's claim": (STRANDED.pod("zk-0", spec=PodSpec()), NOT_STRANDED),
        "another member is terminating": (STRANDED.terminating("zk-2"), "members-down"),
        "no other member": (with_claim(ONE, bind_to("node-9")).pending("zk-0"), "only-copy"),
    }
)
def test_discard(case, expected):
    changes = plan(case, ActionKind.DISCARD_MEMBER, "default/zk-0")
    assert (changes if isinstance(changes, str) else [type(change).__name__ for change in changes]) == expected


UNCOVERED = THREE.change(budgets=())
OPERATOR = under_controller(UNCOVERED, "StrimziPodSet")
STRANGER = make_pod("client", owner=None)


@for_each(
    {
        "StatefulSet": ((UNCOVERED, "default/zk"), ("", "1")),
        "another name": ((UNCOVERED, "default/other"), "not-an-ensemble"),
        "PDBs unreadable": ((UNCOVERED.read("budgets", FAILED), "default/zk"), "budgets-unknown"),
        "empty selector": ((UNCOVERED.statefulset(selector=Selector.from_labels({})), "default/zk"), "no-selector"),
        "a StatefulSet's own selector": ((UNCOVERED.add(STRANGER), "default/zk"), ("", "1")),
        "operator": ((OPERATOR.add(make_other_pod("web-1")), "default/zk"), ("2", "")),
        "selects a stranger": ((OPERATOR.add(STRANGER), "default/zk"), "selector-too-wide"),
        "in another namespace": ((OPERATOR.add(replace(STRANGER, namespace="other")), "default/zk"), ("2", "")),
    }
)
def test_new_pdb(case, expected):
    """The result is minAvailable and maxUnavailable."""
    changes = plan(case[0], ActionKind.CREATE_BUDGET, case[1])
    limits = (
        changes if isinstance(changes, str) else (changes[0].budget.min_available, changes[0].budget.max_unavailable)
    )
    assert limits == expected


def test_pdb_counts_pods_if_one_owner_has_no_scale():
    ensemble = with_second_statefulset(THREE).ensemble
    first, second = ensemble.owner_groups
    ensemble = replace(ensemble, owner_groups=(first, replace(second, controller=OwnerReference("Custom", "b", "b"))))
    assert describe_proposed_limit(ensemble) == "minAvailable: 2"
