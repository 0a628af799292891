"""Tests for the checks of an ensemble's members, Services, PDB and pod management policy."""

from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_config, make_report
from tests.unit.operations.checks.builders import (
    get_member_results,
    list_names,
    list_numbers,
    make_ensemble,
    make_healthy_inventory,
    run_check,
)
from tests.unit.operations.checks.rules.samples import (
    APP_LABELS,
    CLIENT_SERVICE,
    HEADLESS_SERVICE,
    make_pdb,
    make_service,
)
from zktui.core.kube.objects import Container, PodSpec
from zktui.core.zookeeper.types import EnsembleConfig, Member, Server, ServerMode
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Check, CheckResult
from zktui.operations.checks.rules.deploy import check_deployment


def make_deployed_inventory(**overrides: Any) -> Inventory:
    inventory = make_healthy_inventory()
    modes = (ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.FOLLOWER)
    fields: dict[str, Any] = {
        "members": tuple(Member(p, make_report(p.key, m)) for p, m in zip(inventory.pods, modes, strict=True)),
        "services": Lookup((HEADLESS_SERVICE, CLIENT_SERVICE), ""),
        "budgets": Lookup((make_pdb(),), ""),
        "statefulset": Lookup({"spec": {"podManagementPolicy": "Parallel"}}, ""),
        **overrides,
    }
    return replace(inventory, **fields)


def run_deploy_check(inventory: Inventory, name: str) -> Check:
    return run_check(check_deployment, inventory, f"deploy.{name}")


def test_healthy_ensemble_passes() -> None:
    assert {c.code: c.result for c in check_deployment(make_deployed_inventory())} == {
        f"deploy.{name}": CheckResult.PASS for name in ("members", "services", "budget", "management")
    }


def test_checks_are_unknown_when_reads_fail() -> None:
    denied = Lookup[Any](None, "not permitted")
    inventory = make_deployed_inventory(services=denied, budgets=denied, statefulset=denied, config=denied)
    checks = list(check_deployment(inventory))
    assert {c.result for c in checks} == {CheckResult.UNKNOWN}


def test_missing_member_fails() -> None:
    inventory = make_deployed_inventory()
    check = run_deploy_check(replace(inventory, pods=inventory.pods[:2], members=inventory.members[:2]), "members")
    assert list_numbers(check.evidence[0].text) == [2, 3]
    assert check.evidence[0].result is CheckResult.FAIL


def test_unreachable_member_fails() -> None:
    inventory = make_deployed_inventory()
    unreachable = Member(
        inventory.pods[1], replace(make_report(inventory.pods[1].key, ServerMode.UNREACHABLE), error="refused")
    )
    check = run_deploy_check(
        replace(inventory, members=(inventory.members[0], unreachable, inventory.members[2])), "members"
    )
    assert get_member_results(check)["zk-1"] is CheckResult.FAIL
    assert "refused" in check.evidence[3].text


def test_member_that_cannot_be_queried_is_unknown() -> None:
    """Without permission to port-forward, the status is unknown. Only an unresponsive member is a failure."""
    inventory = make_deployed_inventory()
    denied = Member(
        inventory.pods[1], replace(make_report(inventory.pods[1].key, ServerMode.UNKNOWN), error="not permitted")
    )
    check = run_deploy_check(
        replace(inventory, members=(inventory.members[0], denied, inventory.members[2])), "members"
    )
    assert get_member_results(check)["zk-1"] is CheckResult.UNKNOWN
    assert "not permitted" in check.evidence[3].text


def test_voter_without_pod_fails() -> None:
    """After a scale-down of `replicas` alone, both pods exist, but losing one more would lose quorum."""
    inventory = make_deployed_inventory()
    scaled_down = replace(
        inventory,
        pods=inventory.pods[:2],
        members=inventory.members[:2],
        ensemble=make_ensemble(replicas=2),
        config=inventory.config,
    )
    check = run_deploy_check(scaled_down, "members")
    assert [(e.result, list_numbers(e.text), list_names(e.text)) for e in check.evidence[:3]] == [
        (CheckResult.PASS, [2, 2], []),
        (CheckResult.PASS, [3, 2], []),
        (CheckResult.FAIL, [3], ["zk-2"]),
    ]
    pdb_check = run_deploy_check(scaled_down, "budget")
    assert (pdb_check.result, list_numbers(pdb_check.evidence[0].text)[-2:]) == (CheckResult.FAIL, [1, 2])
    with_remote_voter = EnsembleConfig((*make_config(3).servers, Server(4, "zk.elsewhere")))
    check = run_deploy_check(make_deployed_inventory(config=Lookup(with_remote_voter, "")), "members")
    assert check.result is CheckResult.UNKNOWN


def test_pdb_is_checked_against_voter_count() -> None:
    """A scale-up of `replicas` alone adds two pods but no voters."""
    inventory = make_deployed_inventory(budgets=Lookup((make_pdb(maxUnavailable=2),), ""))
    check = run_deploy_check(replace(inventory, ensemble=make_ensemble(replicas=5)), "budget")
    assert check.result is CheckResult.FAIL
    assert list_numbers(check.evidence[0].text)[-2:] == [2, 3]


def test_even_voter_count_warns() -> None:
    check = run_deploy_check(make_deployed_inventory(config=Lookup(make_config(4), "")), "members")
    assert list_numbers(check.evidence[1].text)[:2] == [4, 3]
    assert check.evidence[1].result is CheckResult.WARN


@pytest.mark.parametrize(
    ("services", "result"),
    [
        ((HEADLESS_SERVICE, CLIENT_SERVICE), CheckResult.PASS),
        ((HEADLESS_SERVICE,), CheckResult.WARN),
        ((CLIENT_SERVICE,), CheckResult.FAIL),
        ((make_service("zk-hs", "10.96.0.11", 2888), CLIENT_SERVICE), CheckResult.FAIL),
        ((make_service("zk-hs", "None", 2888, {"app": "other"}), CLIENT_SERVICE), CheckResult.FAIL),
    ],
)
def test_services_check_requires_headless_and_client_service(services: tuple[Any, ...], result: CheckResult) -> None:
    assert run_deploy_check(make_deployed_inventory(services=Lookup(services, "")), "services").result is result


@pytest.mark.parametrize(
    ("spec", "result"),
    [
        ({"clusterIP": "None"}, CheckResult.WARN),
        ({"type": "NodePort"}, CheckResult.PASS),
        ({"ports": [{"port": 12181, "targetPort": 2181}]}, CheckResult.PASS),
        ({"ports": [{"port": 12181, "targetPort": "client"}]}, CheckResult.PASS),
        ({"ports": [{"port": 2181, "targetPort": 8080}]}, CheckResult.WARN),
        ({"ports": [{"port": 2181, "targetPort": "missing"}]}, CheckResult.WARN),
        ({"ports": [{"port": 2181, "protocol": "UDP"}]}, CheckResult.WARN),
        ({"selector": {"pod": "zk-0"}}, CheckResult.WARN),
        ({"selector": {}}, CheckResult.WARN),
        (None, CheckResult.PASS),
    ],
)
def test_client_service_must_have_a_cluster_ip_and_reach_every_client_port(spec: Any, result: CheckResult) -> None:
    """Without `spec`, each member has its own Service."""
    inventory = make_deployed_inventory()
    containers = (Container("zookeeper", "zookeeper:3.9", ports=(("client", 2181),)),)
    pods = [
        replace(p, labels={**APP_LABELS, "pod": p.name}, spec=PodSpec(containers=containers)) for p in inventory.pods
    ]
    services = [make_service(pod.name, "10.96.0.1", 2181, {"pod": pod.name}) for pod in pods]
    if spec is not None:
        services = [{**CLIENT_SERVICE, "spec": CLIENT_SERVICE["spec"] | spec}]
    inventory = replace(inventory, pods=tuple(pods), services=Lookup((HEADLESS_SERVICE, *services), ""))
    assert run_deploy_check(inventory, "services").evidence[-1].result is result


@pytest.mark.parametrize(
    ("budgets", "result", "message"),
    [
        ((make_pdb(),), CheckResult.PASS, "maxUnavailable 1"),
        ((make_pdb(minAvailable=2),), CheckResult.PASS, "minAvailable 2"),
        ((make_pdb(minAvailable="60%"),), CheckResult.PASS, "minAvailable 60%"),
        ((make_pdb(maxUnavailable=2),), CheckResult.FAIL, "quorum"),
        ((make_pdb(minAvailable=1),), CheckResult.FAIL, "quorum"),
        ((make_pdb(maxUnavailable=0),), CheckResult.WARN, "maxUnavailable 0"),
        ((make_pdb(minAvailable=3),), CheckResult.WARN, "minAvailable 3"),
        ((), CheckResult.FAIL, "no PDB"),
        ((make_pdb("first"), make_pdb("second")), CheckResult.FAIL, "first, second"),
        ((make_pdb(selector={"matchLabels": {"app": "other"}}),), CheckResult.FAIL, "no PDB"),
        (
            (make_pdb(selector={"matchExpressions": [{"key": "app", "operator": "In", "values": ["zk"]}]}),),
            CheckResult.PASS,
            "zk-pdb",
        ),
    ],
)
def test_pdb_check_result_and_message(budgets: tuple[Any, ...], result: CheckResult, message: str) -> None:
    check = run_deploy_check(make_deployed_inventory(budgets=Lookup(budgets, "")), "budget")
    assert check.result is result
    assert message in check.evidence[0].text


def test_missing_pdb_suggests_create_command() -> None:
    check = run_deploy_check(make_deployed_inventory(budgets=Lookup((), "")), "budget")
    assert check.fix_commands == ("kubectl -n default create pdb zk-pdb --max-unavailable=1 --selector=app=zk",)


def test_ordered_ready_pod_management_warns() -> None:
    inventory = make_deployed_inventory(statefulset=Lookup({"spec": {}}, ""))
    assert run_deploy_check(inventory, "management").result is CheckResult.WARN


def test_unequal_voter_weights_warn() -> None:
    weighted = EnsembleConfig(
        tuple(replace(s, group=1, weight=10 if s.myid == 1 else 1) for s in make_config().servers)
    )
    inventory = make_deployed_inventory(config=Lookup(weighted, ""))
    evidence = run_deploy_check(inventory, "members").evidence[1]
    assert (evidence.result, "weight 10" in evidence.text) == (CheckResult.WARN, True)
    pdb_check = run_deploy_check(inventory, "budget")
    assert (pdb_check.result, list_numbers(pdb_check.evidence[0].text)[-2:]) == (CheckResult.FAIL, [1, 3])
    equal = EnsembleConfig(tuple(replace(s, group=1) for s in make_config().servers))
    assert run_deploy_check(make_deployed_inventory(config=Lookup(equal, "")), "members").result is CheckResult.PASS
