"""The advice and the commands of the checks under an operator or Helm, and while a restart has a cost."""

import json
import shlex

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.cases import THREE, with_paths
from tests.unit.operations.checks.builders import PS_OUTPUT, make_exec_result, with_command_result
from tests.unit.operations.checks.manifest_inventory import make_inventory, make_owner_references
from tests.unit.operations.checks.topologies import format_host, make_server_lines, make_statefulset_objects
from zktui.cli.handlers.document import format_document
from zktui.operations.checks.document import build_report_document
from zktui.operations.checks.inventory.drain_preview import DrainPreview
from zktui.operations.checks.inventory.model import Lookup
from zktui.operations.checks.model import CheckResult, changes_template
from zktui.operations.checks.runner import run_checks
from zktui.safety.gates.restart_checks import check_restart_facts
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.restart_facts import RestartFacts
from zktui.tui.checks.rows import format_for_clipboard

PRAVEGA = {"ownerReferences": make_owner_references("ZookeeperCluster", "zoo", "zookeeper.pravega.io/v1beta1")}
UNKNOWN = {"ownerReferences": make_owner_references("Zoo", "zoo", "example.org/v1")}
HELM = {"annotations": {"meta.helm.sh/release-name": "shop"}}
ECHO_PROBE = {"exec": {"command": ["sh", "-c", "echo ruok | nc localhost 2181"]}}


def make(metadata=(), *, voters=3, allowed=0, publishes=False, policy="OrderedReady", labels=()):
    """Return the inventory of three members with weak probes, no requests and a PDB that allows `allowed`."""
    objects = make_statefulset_objects(make_server_lines(*map(format_host, range(voters))))
    service, budget, statefulset = objects
    service["spec"]["publishNotReadyAddresses"] = publishes
    budget["spec"]["maxUnavailable"] = allowed
    statefulset["metadata"].update(metadata)
    statefulset["spec"]["podManagementPolicy"] = policy
    template = statefulset["spec"]["template"]
    template["metadata"]["labels"] = {**template["metadata"]["labels"], **dict(labels)}
    template["spec"]["containers"][0] |= {"livenessProbe": ECHO_PROBE, "readinessProbe": ECHO_PROBE}
    return make_inventory(objects, "space")


def get_checks(inventory):
    return {check.code: check for check in run_checks(inventory).checks}


def list_commands(inventory):
    return [command for check in get_checks(inventory).values() for command in check.fix_steps]


def test_pravega_gets_only_a_direct_patch_of_its_pdb():
    (command,) = list_commands(make(PRAVEGA))
    assert shlex.split(command)[3:6] == ["patch", "pdb", "zk"]
    assert json.loads(shlex.split(command)[-1]) == {"spec": {"maxUnavailable": 1, "minAvailable": None}}


def test_pravega_must_not_publish_members_that_are_not_ready():
    assert get_checks(make(PRAVEGA))["discovery.publish-not-ready"].result is CheckResult.PASS
    check = get_checks(make(PRAVEGA, publishes=True))["discovery.publish-not-ready"]
    assert check.result is CheckResult.WARN and '"publishNotReadyAddresses":false' in check.fix_commands[0]


@pytest.mark.parametrize(
    ("labels", "spec", "pod"),
    [({}, "spec", "pod"), ({"solr-cloud": "search"}, "spec.zookeeperRef.provided", "zookeeperPodPolicy")],
)
def test_advice_names_the_operators_own_fields(labels, spec, pod):
    checks = get_checks(make(PRAVEGA, labels=labels))
    assert f"({spec}.{pod}.resources)" in checks["process.resources"].advice
    assert f" {spec}.probes.livenessProbe" in checks["process-failure.startup"].advice
    assert "startupProbe" not in checks["process-failure.startup"].advice
    assert "ZK_LINGER_SECONDS" not in checks["process-failure.linger"].advice
    assert not [check.manual_command for check in checks.values() if "kubectl delete" in check.manual_command]


def test_unknown_operator_gets_the_goal_and_no_command():
    assert list_commands(make(UNKNOWN)) == []
    assert "Set publishNotReadyAddresses" in get_checks(make(UNKNOWN))["discovery.publish-not-ready"].advice


def test_helm_release_is_named_once():
    assert format_document(build_report_document([run_checks(make(HELM))])).count("Helm release shop") == 1
    assert list_commands(make(HELM)) == list_commands(make())


@pytest.mark.parametrize(("voters", "has_cost"), [(3, False), (5, True)])
def test_template_patch_is_guarded_and_follows_its_cost(voters, has_cost):
    checks = get_checks(make(voters=voters)).values()
    rolling = [check for check in checks if any(map(changes_template, check.fix_commands))]
    assert len(rolling) > 2
    for check in rolling:
        assert check.advice.endswith("a restart can lose quorum.") is has_cost
        assert [step.split()[4] for step in (check.fix_steps[0], check.fix_steps[-1])] == ["pause", "resume"]
        assert format_for_clipboard(check) == " && ".join(check.fix_steps)
    assert any(" delete " in check.manual_command for check in checks) is not has_cost


@pytest.mark.parametrize(("ttl", "sync_limit", "waits"), [(1, 5, False), (30, 5, True), (30, 20, False)])
def test_guarded_fix_outlasts_a_long_dns_cache_and_never_shortens_the_period(ttl, sync_limit, waits):
    processes = make_exec_result(PS_OUTPUT.replace("inetaddr.ttl=1 ", f"inetaddr.ttl={ttl} "))
    inventory = with_command_result(make(), "processes", processes)
    inventory = with_command_result(inventory, "security", make_exec_result("networkaddress.cache.negative.ttl=0\n"))
    config = replace(inventory.config, value=replace(inventory.config.value, timing=None))
    ensemble = replace(inventory.ensemble, tick_time=2000, sync_limit=sync_limit)
    inventory = replace(inventory, config=config, ensemble=ensemble)
    resumes = [command for command in list_commands(inventory) if " rollout resume " in command]
    assert {command.endswith(" --dwell 30s") for command in resumes} == {waits}


def test_no_later_fix_undoes_the_readiness_probe():
    commands = [c for c in list_commands(make(policy="Parallel", publishes=True)) if '"readinessProbe"' in c]
    assert len(commands) == 1 and "srvr" in commands[0]


def test_only_ordered_statefulset_is_recreated_and_keeps_its_pods():
    (command,) = get_checks(make())["deploy.management"].fix_commands
    assert command.endswith("replace --force --cascade=orphan -f zk-parallel.yaml")
    assert get_checks(make(policy="Parallel"))["deploy.management"].fix_commands == ()


@pytest.mark.parametrize(
    ("settings", "mentions_reconfig", "has_command"),
    [("reconfigEnabled=true\nskipACL=yes", False, True), ("reconfigEnabled=true", True, False), ("", False, False)],
)
def test_leftover_voters_are_removed_with_reconfig_only_if_it_works(settings, mentions_reconfig, has_command):
    inventory = make(PRAVEGA, voters=5, allowed=1)
    config = {"config": make_exec_result(f"tickTime=2000\n{settings}\n")}
    inspections = {name: replace(i, commands={**i.commands, **config}) for name, i in inventory.inspections.items()}
    checks = get_checks(replace(inventory, inspections=inspections))
    members = checks["deploy.members"]
    assert "zk-3 and zk-4" in members.advice and ("reconfig" in members.advice) is mentions_reconfig
    assert [command.endswith(" reconfig -remove 4,5") for command in members.fix_commands] == [True] * has_command
    assert (checks["deploy.budget"].result, checks["deploy.budget"].fix_commands) == (CheckResult.FAIL, ())


@pytest.mark.parametrize(("stopped", "has_cost"), [("zk", True), ("zk2", False)])
def test_restart_has_a_cost_only_for_the_ensemble_that_has_the_stop(stopped, has_cost):
    inventory, case = make(), with_paths(THREE, "2 1 election")
    own = inventory.ensemble.key
    (stop,) = check_restart_facts(case.snapshot, case.ensemble, RestartFacts(), case.pods[:1], Restart.EVICTION)
    assert stop.ensemble == case.ensemble.key
    other = own._replace(name="zk2", uid="other")
    stop = replace(stop, text=f"space/{stopped} may not form a quorum", ensemble=own if has_cost else other)
    plan = replace(case.context.run.plan, ensembles=(own, other), nodes=(), findings=(stop,))
    checks = get_checks(replace(inventory, drain_preview=Lookup(DrainPreview(plan, {}), "")))
    assert ("peer-connections" in checks["process.resources"].advice) is has_cost
