"""The rules about election paths, missing objects and Terminating PVCs, each on one moment of a cluster."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.core.builders import make_storage
from tests.unit.maintenance.cases import (
    DENIED,
    FAILED,
    FIVE,
    MEMBER_SPEC,
    NOW,
    ONE,
    THREE,
    TIMESTAMP,
    TWO,
    make_case,
    seen,
    under_controller,
    with_claim,
    with_paths,
    with_weights,
)
from zktui.core.kube.objects import Container, VolumeClaim
from zktui.core.kube.required_objects import RequiredObject
from zktui.core.zookeeper.types import PeerAddress, ServerMode, VoterView
from zktui.maintenance.gates import data_loss
from zktui.maintenance.gates.restart_checks import check_restart_facts, find_restart_gate
from zktui.maintenance.model.plan import GateStatus
from zktui.maintenance.snapshot.cluster_snapshot import Observation
from zktui.maintenance.snapshot.dependencies import Restart
from zktui.maintenance.snapshot.paths import list_paths
from zktui.maintenance.snapshot.restart_facts import RestartFacts

STOP, WARN = ["stop peer-connections"], ["warn peer-connections"]


def review(case, *names, restart=Restart.EVICTION, **facts):
    pods = [case.get_pod(name) for name in names or ("zk-0",)]
    return check_restart_facts(case.snapshot, case.ensemble, RestartFacts(**facts), pods, restart)


def summarize(findings):
    return [f"{finding.level} {finding.code}" for finding in findings]


def find_gate(case, *acknowledged):
    return find_restart_gate(case.snapshot, case.ensemble, case.pods[0], Restart.EVICTION, acknowledged)


@for_each(
    {
        "healthy": (with_paths(THREE), []),
        "no voter list": (with_paths(THREE, "2 1 election").read("configs", FAILED), []),
        "election port of the lower id": (with_paths(THREE, "2 1 election"), STOP),
        "election port of the higher id": (with_paths(THREE, "1 2 election"), WARN),
        "quorum port": (with_paths(THREE, "1 2 quorum"), STOP),
        "the leader's is not tried": (with_paths(THREE, "2 1 quorum"), []),
        "name, from the lower id": (with_paths(THREE, "1 2 name"), STOP),
        "name, from the higher id": (with_paths(THREE, "2 1 name"), STOP),
        "only the evicted member is cut off": (with_paths(THREE, "0 1 name", "2 0 election"), WARN),
        "the evicted member is down": (with_paths(THREE.down("zk-0"), "2 1 election"), WARN),
        "a member that is down is not tried": (with_paths(FIVE.down("zk-4"), "1 4 name", "2 4 name"), []),
        "nor is one that terminates": (with_paths(FIVE.terminating("zk-4"), "1 4 name", "2 4 name"), []),
        "too few even if linked": (with_paths(FIVE.down("zk-4").down("zk-3"), "2 1 name"), WARN),
        "an outage anyway": (with_paths(TWO, "1 0 name"), WARN),
        "one pair of five": (with_paths(FIVE, "4 1 election"), WARN),
        "a linked majority, and one with one link": (with_paths(FIVE, "4 1 election", "4 2 election"), STOP),
        "observer": (with_paths(make_case(3, 1), "3 1 name", "3 2 name", "1 3 name"), []),
        "by weight": (with_paths(with_weights(FIVE, 1, 5, 1, 1, 1), "4 1 election"), STOP),
        "light voters need not be linked": (
            with_paths(with_weights(FIVE, 1, 5, 1, 1, 1), "4 2 name", "4 3 name"),
            WARN,
        ),
        "not verified": (with_paths(THREE, "2 1 election", status="UNVERIFIED"), ["info storage-unchecked"]),
    }
)
def test_voters_that_stay_must_be_linked_to_a_quorum(case, expected):
    assert summarize(review(case)) == expected
    assert (find_gate(case) is not None) == (expected == STOP)
    assert find_gate(case, "peer-connections") is None


def test_broken_member_may_go_first_but_not_later():
    case = with_paths(THREE, "0 1 name", "0 2 name")
    assert (summarize(review(case, "zk-0", "zk-2")), summarize(review(case, "zk-2", "zk-0"))) == (WARN, STOP)


def test_stop_names_the_pair_the_port_and_the_failure():
    (stop,) = review(with_paths(THREE, "2 1 election", "1 2 quorum", "2 0 election"))
    assert stop.text.endswith("without zk-0: zk-2 cannot connect to zk-1 on election port 3888 (timed out)")
    (weighted,) = review(with_paths(with_weights(FIVE, 1, 5, 1, 1, 1), "3 2 election", "4 1 election"))
    assert "zk-4" in weighted.text and "zk-3" not in weighted.text
    (warning,) = review(with_paths(FIVE, *(f"0 {n} name" for n in range(1, 5))))
    assert "zk-0 cannot resolve zk-2.zk-hs" in warning.text and warning.text.endswith("(and 2 more pairs)")
    assert "DNS" in warning.remedy and "NetworkPolicies" in stop.remedy


def test_each_voter_uses_its_own_list_and_one_of_several_addresses_is_enough():
    case = with_paths(THREE)
    first, second, third = case.config.servers
    second = replace(second, addresses=(*second.addresses, PeerAddress("other", 1, 2)))
    case = case.change(config=replace(case.config, voter_views={"uid-zk-2": VoterView((first, second, third))}))
    paths = list_paths(case.snapshot, case.ensemble)
    assert {path.source.myid for path in paths} == {3} and "other" in {path.host for path in paths}
    failures = with_paths(case, "2 1 election").snapshot.paths
    assert summarize(review(case, paths={p: r for p, r in failures.items() if p.host == "other"})) == []
    assert summarize(review(case, paths=failures)) == STOP


@pytest.mark.parametrize(("age", "status"), [(59, GateStatus.WAITING), (60, GateStatus.BLOCKED)])
def test_closed_gate_has_no_override_and_only_waits_while_an_address_is_new(age, status):
    gate = find_gate(with_paths(THREE.pod("zk-2", created_at=TIMESTAMP - age), "1 2 name"))
    assert (gate.status, gate.final) == (status, True)


SCRIPTS, PASSWORD = RequiredObject("ConfigMap", "scripts"), RequiredObject("Secret", "password")
SERVER = Container("zookeeper", required_objects=(PASSWORD,))
NEEDY_SPEC = replace(MEMBER_SPEC, containers=(SERVER,), required_objects=(SCRIPTS, PASSWORD))
MISSING = ["stop missing-dependency"]


def lacking(case, required=SCRIPTS, **outcome):
    return case.also_read(dependencies={("default", required): Observation(NOW, **outcome or {"value": False})})


IN_TEMPLATE, IN_PODS = THREE.statefulset(template=NEEDY_SPEC), THREE.members(spec=NEEDY_SPEC)


@for_each(
    {
        "exists": ((lacking(IN_TEMPLATE, value=True), Restart.EVICTION), []),
        "missing": ((lacking(IN_TEMPLATE), Restart.EVICTION), MISSING),
        "the member is down": ((lacking(IN_TEMPLATE).down("zk-0"), Restart.EVICTION), []),
        "only the old template needs it": ((lacking(IN_PODS), Restart.EVICTION), []),
        "a partition keeps that template": ((lacking(IN_PODS).statefulset(partition=1), Restart.EVICTION), MISSING),
        "but not in a rollout": ((lacking(IN_PODS).statefulset(partition=1), Restart.UPDATE), []),
        "under a Deployment": ((under_controller(lacking(IN_PODS)), Restart.EVICTION), MISSING),
        "a container keeps its volumes": ((lacking(IN_PODS), Restart.CONTAINER), []),
        "but reads its environment again": ((lacking(IN_PODS, PASSWORD), Restart.CONTAINER), MISSING),
        "denied": ((lacking(IN_TEMPLATE, **DENIED), Restart.EVICTION), ["info storage-unchecked"]),
        "unanswered": ((lacking(IN_TEMPLATE, **FAILED), Restart.EVICTION), ["info storage-unchecked"]),
    }
)
def test_objects_that_the_restarted_member_needs_must_exist(case, expected):
    assert summarize(review(case[0], restart=case[1])) == expected


def test_new_address_does_not_excuse_a_missing_object():
    assert find_gate(lacking(IN_TEMPLATE).members(created_at=TIMESTAMP)).status is GateStatus.BLOCKED


@pytest.mark.parametrize(("free_mib", "expected"), [(73, ["stop disk-space"]), (74, ["warn disk-space-low"]), (75, [])])
def test_later_logs_only_warn(free_mib, expected):
    storage = replace(make_storage(free_mib), later_log_bytes=1 << 20)
    assert summarize(review(THREE, storage={"uid-zk-2": storage})) == expected


def test_failed_mount_only_warns():
    findings = review(lacking(IN_TEMPLATE, **DENIED), failed_mounts=frozenset({("default", SCRIPTS)}))
    assert summarize(findings) == ["warn missing-dependency", "info storage-unchecked"]


def test_everything_that_lacks_a_permission_is_one_line():
    case = with_paths(lacking(IN_TEMPLATE, PASSWORD, **DENIED), "2 1 name", status="UNVERIFIED")
    denied = {
        path: replace(result, reason="no permission for pods/exec") for path, result in case.snapshot.paths.items()
    }
    (note,) = review(case, paths=denied)
    assert "peer connections" in note.text and "pods/exec" in note.text and "get secrets" in note.text


@pytest.mark.parametrize(("replaces_pod", "is_lost"), [(True, True), (False, False)])
def test_terminating_pvc_is_lost_with_the_pod(replaces_pod, is_lost):
    claim = VolumeClaim("default", "data", "claim", "Bound", "pv", is_terminating=True)
    case = with_claim(ONE).also_read(claims={"default": seen((claim,))})
    reason = data_loss.data_loss_reason(case.snapshot, case.ensemble, case.pods[0], replaces_pod=replaces_pod)
    assert ("/data is on Terminating PVC data" in reason) is is_lost


def test_only_the_voters_that_are_up_try_each_other_and_never_the_leaders_quorum_port():
    case = with_paths(make_case(4, 1)).down("zk-0").terminating("zk-3").report("zk-4", ServerMode.FOLLOWER)
    paths = list_paths(case.snapshot, case.ensemble)
    assert [f"{path.source.pod.name} {path.target.pod.name} {path.kind}" for path in paths] == [
        *("zk-1 zk-2 name", "zk-1 zk-2 election", "zk-1 zk-2 quorum", "zk-2 zk-1 name", "zk-2 zk-1 election")
    ]
