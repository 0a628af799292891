"""Tests for check results under each kind of pod controller, and that every fix targets an existing object."""

import json
import shlex
from collections.abc import Mapping

import pytest

from tests.scenarios.shapes import PEER_PORTS
from tests.unit.operations.checks.manifest_inventory import make_inventory
from tests.unit.operations.checks.topologies import (
    HOSTS,
    NAMESPACE,
    TOPOLOGIES,
    check_topology,
    make_per_member_service_objects,
    make_server_lines,
    make_statefulset_objects,
)
from zktui.operations.checks.document import build_skipped_document
from zktui.operations.checks.model import Check, CheckReport, CheckResult, take_next_commands
from zktui.operations.checks.runner import STEPWISE_FIX_ADVICE, run_checks
from zktui.util.document import Hint

STORAGE_FAILURES = {"storage.claims": "fail", "storage.kept": "fail", "storage.movable": "fail"}
PDB_FAILURES = {"deploy.budget": "fail"}
EXPECTED_FAILURES: Mapping[str, Mapping[str, str]] = {
    "empty-dir": STORAGE_FAILURES | PDB_FAILURES,
    "kompose": STORAGE_FAILURES | PDB_FAILURES,
}
"""The checks that are expected to fail, by topology."""


def get_check(report: CheckReport, code: str) -> Check:
    return next(check for check in report.checks if check.code == code)


IGNORED_CHAPTERS = ("maintenance", "logging", "sanity")


@pytest.mark.parametrize("name", TOPOLOGIES)
def test_only_expected_checks_fail(name: str) -> None:
    _, report = check_topology(name)
    checks = [check for check in report.checks if not check.code.startswith(IGNORED_CHAPTERS)]
    failures = {
        check.code: check.result.value for check in checks if check.result in (CheckResult.FAIL, CheckResult.UNKNOWN)
    }
    assert failures == EXPECTED_FAILURES.get(name, {})


@pytest.mark.parametrize("name", TOPOLOGIES)
def test_fix_commands_target_existing_objects(name: str) -> None:
    """A fix creates an object, adds the linger container, or changes an existing Service or container."""
    objects, report = check_topology(name)
    existing = {(obj["kind"].lower(), obj["metadata"]["name"]): obj for obj in objects}
    commands = [shlex.split(line) for check in report.checks for line in check.fix_commands]
    assert commands or name == "strimzi"
    for argv in commands:
        verb_index = next(n for n, word in enumerate(argv) if word in ("patch", "set", "create"))
        verb, *rest = argv[verb_index:]
        if verb == "create":
            continue
        kind, target = rest[:2] if verb == "patch" else rest[1:3]
        target_object = existing[kind, target]
        if kind in ("statefulset", "deployment"):
            container_names = {
                container["name"] for container in target_object["spec"]["template"]["spec"]["containers"]
            }
            body = json.loads(rest[-1]) if verb == "patch" else {}
            changed = body.get("spec", {}).get("template", {}).get("spec", {}).get("containers", ())
            added = [container for container in changed if container["name"] not in container_names]
            assert all(container["name"] == "linger" and container["image"] for container in added)
            assert verb == "patch" or rest[rest.index("-c") + 1] in container_names


def test_inapplicable_checks_are_skipped_with_reason() -> None:
    for name, codes in {
        "deployments": {"deploy.management", "identity.hostname"},
        "strimzi": {"deploy.management", "process.update", "process.strategy"},
        "stackable": set[str](),
    }.items():
        skipped = [item for item in check_topology(name)[1].skipped if not item.applies]
        assert {item.code for item in skipped} == codes
        assert all(item.reason for item in skipped)


def test_operator_managed_pods_get_advice_instead_of_fix() -> None:
    resources = get_check(check_topology("strimzi")[1], "process.resources")
    assert resources.fix_commands == ()
    assert "Kafka my-cluster (spec.zookeeper.resources)" in resources.advice
    readiness = get_check(check_topology("strimzi")[1], "process-failure.readiness")
    assert ("Kafka my-cluster" in readiness.advice, "spec.zookeeper" in readiness.advice) == (True, False)


def test_operator_owned_statefulset_gets_advice_instead_of_fix() -> None:
    objects = make_statefulset_objects(make_server_lines(*HOSTS))
    owner = {
        "apiVersion": "zookeeper.pravega.io/v1beta1",
        "kind": "ZookeeperCluster",
        "name": "main",
        "controller": True,
    }
    objects[2]["metadata"]["ownerReferences"] = [{**owner, "uid": "u"}]
    check = get_check(run_checks(make_inventory(objects, NAMESPACE)), "process.resources")
    assert check.fix_commands == ()
    assert "ZookeeperCluster main" in check.advice


@pytest.mark.parametrize(("name", "term"), [("empty-dir", "emptyDir"), ("kompose", "container")])
def test_ephemeral_data_dir_fails_for_each_member(name: str, term: str) -> None:
    evidence = get_check(check_topology(name)[1], "storage.claims").evidence
    assert [(e.result, "/data" in e.text, term in e.text) for e in evidence] == [(CheckResult.FAIL, True, True)] * 3
    assert len({e.member for e in evidence}) == 3


def test_pdb_fix_uses_set_selector_without_shared_label() -> None:
    (line,) = get_check(check_topology("kompose")[1], "deploy.budget").fix_commands
    assert shlex.split(line)[-1] == "--selector=io.kompose.service in (zoo1,zoo2,zoo3)"


def test_service_selecting_wrong_member_fails() -> None:
    objects = make_per_member_service_objects()
    for service in objects[3:]:
        service["spec"]["selector"] = {"statefulset.kubernetes.io/pod-name": "zk-0"}
    report = run_checks(make_inventory(objects, NAMESPACE))
    for code in ("deploy.services", "identity.fqdn", "discovery.server-lines", "discovery.resolves"):
        assert get_check(report, code).result is CheckResult.FAIL, code


def test_manual_commands_name_existing_pods() -> None:
    _, report = check_topology("deployments")
    commands = [check.manual_command for check in report.checks]
    assert not any("zoo-" in line or "zk-" in line or "statefulset" in line for line in commands)
    assert any("exec zoo1-5d9-x7k2p" in line for line in commands)


def test_expanded_ipv6_addresses_match_pod_ips() -> None:
    """A server reports IPv6 addresses in expanded form, whichever form its file uses."""
    objects = make_statefulset_objects({n: f"[fd00:0:0:0:0:0:0:{n}]:{PEER_PORTS};2181" for n in (1, 2, 3)})
    report = run_checks(make_inventory(objects, NAMESPACE, "fd00::{}"))
    assert get_check(report, "discovery.server-lines").result is CheckResult.PASS
    assert get_check(report, "discovery.endpoints").result is CheckResult.PASS
    evidence = get_check(report, "discovery.resolves").evidence[0]
    assert (evidence.result, "fd00:" in evidence.text) == (CheckResult.WARN, True)


def test_fixes_replace_one_member_at_a_time() -> None:
    """Patching three Deployments at once would stop all three members. A correct Deployment needs no fix."""
    objects = TOPOLOGIES["deployments"]()
    resources = {"requests": {"cpu": "1", "memory": "1Gi"}}
    deployment = next(obj for obj in objects if obj["kind"] == "Deployment")
    deployment["spec"]["template"]["spec"]["containers"][0]["resources"] = resources
    check = get_check(run_checks(make_inventory(objects, NAMESPACE)), "process.resources")
    assert [line.split()[5:7] for line in check.fix_commands] == [["deployment", "zoo2"], ["deployment", "zoo3"]]
    assert check.advice.endswith(STEPWISE_FIX_ADVICE)
    assert take_next_commands(check.fix_commands) == check.fix_commands[:1]
    dns_fixes = get_check(check_topology("wildcard-own-address")[1], "discovery.dns-cache").fix_commands
    assert take_next_commands(dns_fixes) == dns_fixes and len(dns_fixes) == 2


def test_pane_does_not_offer_to_run_inapplicable_check() -> None:
    skipped = {item.code: item for item in check_topology("strimzi")[1].skipped}
    assert "strimzipodset/my-cluster-zookeeper" in skipped["process.update"].reason
    for code, keys in (("process.update", []), ("sanity.write", ["c"])):
        (section,) = build_skipped_document(skipped[code])
        assert [block.key for block in section.blocks if isinstance(block, Hint)] == keys
