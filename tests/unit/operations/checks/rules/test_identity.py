"""Tests for the checks of each member's hostname, FQDN and myid."""

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_config
from tests.unit.operations.checks.builders import (
    EXEC_DENIED,
    get_member_results,
    list_names,
    make_ensemble,
    make_exec_result,
    make_healthy_inventory,
    run_check,
    with_command_result,
)
from zktui.core.zookeeper.types import EnsembleConfig
from zktui.operations.checks.inventory.model import Lookup
from zktui.operations.checks.model import CheckResult
from zktui.operations.checks.rules.identity import check_identity

CODES = ["identity.hostname", "identity.fqdn", "identity.myid", "identity.distinct"]


def test_healthy_ensemble_passes() -> None:
    checks = list(check_identity(make_healthy_inventory()))
    assert [c.code for c in checks] == CODES
    assert {c.result for c in checks} == {CheckResult.PASS}
    assert all(c.manual_command for c in checks[:3])


@pytest.mark.parametrize("code", CODES)
def test_denied_exec_is_unknown_with_reason(code: str) -> None:
    inventory = make_healthy_inventory()
    for name in ("hostname", "fqdn", "myid"):
        inventory = with_command_result(inventory, name, EXEC_DENIED, ("zk-1",))
    check = run_check(check_identity, inventory, code)
    assert check.result is CheckResult.UNKNOWN
    if code != "identity.distinct":
        assert [e.text for e in check.evidence if e.result is CheckResult.UNKNOWN] == [EXEC_DENIED.reason]


def test_checks_are_unknown_without_inspections() -> None:
    inventory = replace(make_healthy_inventory(), inspections={})
    assert {c.result for c in check_identity(inventory)} == {CheckResult.UNKNOWN}
    inventory = replace(make_healthy_inventory(), pods=(), inspections={})
    assert {c.result for c in check_identity(inventory)} == {CheckResult.UNKNOWN}


@pytest.mark.parametrize(
    ("name", "code", "output"),
    [
        ("hostname", "identity.hostname", "zk-2\n"),
        ("fqdn", "identity.fqdn", "zk-1\n"),
        ("fqdn", "identity.fqdn", "zk-1.other.default.svc.cluster.local\n"),
        ("fqdn", "identity.fqdn", "zk-1.zk-hs.prod.svc.cluster.local\n"),
        ("myid", "identity.myid", "7\n"),
        ("myid", "identity.myid", "\n"),
        ("myid", "identity.myid", "two\n"),
    ],
)
def test_wrong_name_or_myid_fails_only_that_member(name: str, code: str, output: str) -> None:
    inventory = with_command_result(make_healthy_inventory(), name, make_exec_result(output), ("zk-1",))
    check = run_check(check_identity, inventory, code)
    assert get_member_results(check) == {"zk-0": CheckResult.PASS, "zk-1": CheckResult.FAIL, "zk-2": CheckResult.PASS}
    assert check.advice


def test_missing_myid_fails_only_when_data_dir_comes_from_zoo_cfg() -> None:
    missing = make_exec_result(code=1, stderr="cat: /var/lib/zookeeper/data/myid: No such file or directory\n")
    inventory = with_command_result(make_healthy_inventory(), "myid", missing, ("zk-1",))
    assert run_check(check_identity, inventory, "identity.myid").result is CheckResult.FAIL
    guessed = with_command_result(inventory, "config", EXEC_DENIED, ("zk-1",))
    assert run_check(check_identity, guessed, "identity.myid").result is CheckResult.UNKNOWN


def test_custom_cluster_domain_passes() -> None:
    inventory = with_command_result(
        make_healthy_inventory(), "fqdn", make_exec_result("zk-1.zk-hs.default.svc.corp.example\n"), ("zk-1",)
    )
    assert run_check(check_identity, inventory, "identity.fqdn").result is CheckResult.PASS


def test_fqdn_fails_without_service_name() -> None:
    inventory = replace(make_healthy_inventory(), ensemble=make_ensemble(service=""))
    assert run_check(check_identity, inventory, "identity.fqdn").result is CheckResult.FAIL


def test_expected_myid_comes_from_config() -> None:
    shifted = tuple(replace(s, myid=s.myid + 10) for s in make_config().servers)
    inventory = replace(make_healthy_inventory(), config=Lookup(EnsembleConfig(shifted), ""))
    assert run_check(check_identity, inventory, "identity.myid").result is CheckResult.FAIL
    for n in range(3):
        inventory = with_command_result(inventory, "myid", make_exec_result(f"{n + 11}\n"), (f"zk-{n}",))
    assert run_check(check_identity, inventory, "identity.myid").result is CheckResult.PASS


def test_expected_myid_defaults_to_ordinal_plus_one() -> None:
    inventory = replace(make_healthy_inventory(), config=Lookup(None, "not permitted"))
    check = run_check(check_identity, inventory, "identity.myid")
    assert check.result is CheckResult.PASS
    assert "ordinal" in check.evidence[0].text


def test_duplicate_myid_fails() -> None:
    inventory = with_command_result(make_healthy_inventory(), "myid", make_exec_result("1\n"), ("zk-2",))
    check = run_check(check_identity, inventory, "identity.distinct")
    assert check.result is CheckResult.FAIL
    assert list_names(check.evidence[0].text) == ["zk-0", "zk-2"]
