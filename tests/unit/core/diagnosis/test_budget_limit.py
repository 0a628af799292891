"""Tests for the limit of the PDB that zktui advises, and that `status`, `check` and the review agree on it."""

import shlex

import pytest
from msgspec.structs import replace

from tests.unit.core.discovery.builders import make_config, make_deployment_pod, make_pod
from tests.unit.operations.checks.builders import make_healthy_inventory
from zktui.core.diagnosis.budget_limit import propose_limit
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.rules.topology import find_budget_problems
from zktui.core.discovery.merge_groups import combine_ensembles
from zktui.core.discovery.owner_groups import group_pods_by_owner
from zktui.core.kube.objects import OwnerReference
from zktui.core.zookeeper.quorum import assemble_members
from zktui.core.zookeeper.types import ServerRole
from zktui.operations.checks.inventory.model import Lookup
from zktui.operations.checks.model import CheckResult
from zktui.operations.checks.runner import run_checks
from zktui.safety.gates.repairs import describe_proposed_limit

POD_SET = OwnerReference("StrimziPodSet", "zk", "uid-set")
LABELS = {"app": "zk"}


def make_pods(count, owner, namespace="default"):
    return [make_pod(f"zk-{n}", owner, namespace, LABELS) for n in range(count)]


def combine(pods):
    return combine_ensembles([group for group, _ in group_pods_by_owner(pods)], "zk")


def check_budget(pods, *budgets):
    config = Lookup(make_config(*(pod.name for pod in pods)), "")
    inventory = replace(
        make_healthy_inventory(),
        ensemble=combine(pods),
        pods=tuple(pods),
        config=config,
        budgets=Lookup(budgets, ""),
    )
    return next(check for check in run_checks(inventory).checks if check.code == "deploy.budget")


@pytest.mark.parametrize("owner", [POD_SET, None], ids=["pod set", "bare pods"])
@pytest.mark.parametrize("members", [1, 2, 3, 4, 5])
def test_owner_without_scale_gets_a_minimum_that_allows_one_disruption(owner, members):
    assert propose_limit(combine(make_pods(members, owner))).describe() == f"minAvailable: {members - 1}"


def test_one_owner_without_scale_decides_for_all():
    deployed = [make_deployment_pod("a"), make_deployment_pod("b")]
    assert propose_limit(combine(deployed)).describe() == "maxUnavailable: 1"
    assert propose_limit(combine([*deployed, *make_pods(1, None)])).describe() == "minAvailable: 2"


def test_minimum_counts_observers_and_a_pod_that_is_being_replaced_but_no_remote_server():
    config = make_config("zk-0", "zk-1", "zk-2", "zk-3", "zk-0.zk-hs.other.svc")
    observer = replace(config.servers[3], role=ServerRole.OBSERVER)
    config = replace(config, servers=(*config.servers[:3], observer, config.servers[4]))
    assert propose_limit(combine(make_pods(3, POD_SET)), config).pods == 3


def test_minimum_counts_only_the_pods_of_one_namespace():
    ensemble = combine([*make_pods(3, None, "east"), *make_pods(2, None, "west")])
    assert propose_limit(ensemble).pods == 2
    assert propose_limit(ensemble, namespace="west").pods == 1


def test_status_check_and_review_advise_the_same_limit():
    pods = make_pods(5, None)
    ensemble = combine(pods)
    facts = Facts.from_members(ensemble, assemble_members(pods, {}, None), None, now=0.0, timestamp=0.0)
    (problem,) = find_budget_problems(replace(facts, are_budgets_known=True))
    check = check_budget(pods)

    assert describe_proposed_limit(ensemble) == "minAvailable: 4"
    assert "minAvailable: 4" in problem.next_step
    assert "minAvailable: 4" in check.advice
    (command,) = check.fix_commands
    assert shlex.split(command)[-2:] == ["--min-available=4", "--selector=app=zk"]


@pytest.mark.parametrize(
    ("limit", "result"),
    [
        ({"maxUnavailable": 1}, CheckResult.WARN),
        ({"minAvailable": "60%"}, CheckResult.WARN),
        ({"minAvailable": 2}, CheckResult.PASS),
    ],
)
def test_check_passes_only_a_limit_that_works_without_scale(limit, result):
    budget = {"metadata": {"name": "zk"}, "spec": {"selector": {"matchLabels": LABELS}, **limit}}
    assert check_budget(make_pods(3, POD_SET), budget).result is result
