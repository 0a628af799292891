from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import config, report
from tests.unit.operations.checks.inventories import check_of, ensemble, healthy, results
from zktui.core.zookeeper.types import EnsembleConfig, Member, Server, ServerMode
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Check, CheckResult
from zktui.operations.checks.rules.deploy import check_deployment

APP = {"app": "zk"}


def service(name: str, cluster_ip: str, port: int, selector: Mapping[str, str] = APP) -> dict[str, Any]:
    return {
        "metadata": {"name": name},
        "spec": {"clusterIP": cluster_ip, "selector": selector, "ports": [{"port": port}]},
    }


def budget(name: str = "zk-pdb", selector: Any = None, **spec: Any) -> dict[str, Any]:
    fields = spec or {"maxUnavailable": 1}
    selector = {"matchLabels": APP} if selector is None else selector
    return {"apiVersion": "policy/v1", "metadata": {"name": name}, "spec": {"selector": selector, **fields}}


HEADLESS, CLIENT = service("zk-hs", "None", 2888), service("zk-cs", "10.96.0.10", 2181)


def well(**changes: Any) -> Inventory:
    inventory = healthy()
    modes = (ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.FOLLOWER)
    fields: dict[str, Any] = {
        "members": tuple(Member(p, report(p.key, m)) for p, m in zip(inventory.pods, modes, strict=True)),
        "services": Lookup((HEADLESS, CLIENT), ""),
        "budgets": Lookup((budget(),), ""),
        "statefulset": Lookup({"spec": {"podManagementPolicy": "Parallel"}}, ""),
        **changes,
    }
    return replace(inventory, **fields)


def of(inventory: Inventory, name: str) -> Check:
    return check_of(check_deployment, inventory, f"deploy.{name}")


def test_a_healthy_ensemble_passes() -> None:
    assert {c.code: c.result for c in check_deployment(well())} == {
        f"deploy.{name}": CheckResult.PASS for name in ("members", "services", "budget", "management")
    }


def test_nothing_is_known_of_what_was_not_read() -> None:
    nothing = Lookup[Any](None, "not permitted")
    found = list(check_deployment(well(services=nothing, budgets=nothing, statefulset=nothing, config=nothing)))
    assert {c.result for c in found} == {CheckResult.UNKNOWN}


def test_a_missing_member_fails() -> None:
    inventory = well()
    found = of(replace(inventory, pods=inventory.pods[:2], members=inventory.members[:2]), "members")
    assert found.evidence[0].text == "2 of 3 pods exist"
    assert found.evidence[0].result is CheckResult.FAIL


def test_a_member_that_does_not_serve_fails() -> None:
    inventory = well()
    silent = Member(inventory.pods[1], replace(report(inventory.pods[1].key, ServerMode.UNREACHABLE), error="refused"))
    found = of(replace(inventory, members=(inventory.members[0], silent, inventory.members[2])), "members")
    assert results(found)["zk-1"] is CheckResult.FAIL
    assert "silent: refused" in found.evidence[3].text


def test_a_member_that_there_is_no_way_to_is_not_known() -> None:
    """Whoever may not forward a port is told of nothing; a member's own silence is a failure."""
    inventory = well()
    shut = Member(inventory.pods[1], replace(report(inventory.pods[1].key, ServerMode.UNKNOWN), error="not permitted"))
    found = of(replace(inventory, members=(inventory.members[0], shut, inventory.members[2])), "members")
    assert results(found)["zk-1"] is CheckResult.UNKNOWN
    assert found.evidence[3].text == "Running, Ready, unknown: not permitted"


def test_a_voter_without_a_pod_is_told() -> None:
    """Scaled down by its replicas alone: two of two pods are there, and one more would be the end of quorum."""
    inventory = well()
    two = replace(
        inventory,
        pods=inventory.pods[:2],
        members=inventory.members[:2],
        ensemble=ensemble(replicas=2),
        config=inventory.config,
    )
    found = of(two, "members")
    assert [(e.result, e.text) for e in found.evidence[:3]] == [
        (CheckResult.PASS, "2 of 2 pods exist"),
        (CheckResult.PASS, "3 voters, 2 are a quorum"),
        (CheckResult.FAIL, "voter 3 (zk-2) has no pod: the quorum is counted with it all the same"),
    ]
    assert of(two, "budget").evidence[0].text.endswith("1 of 2 may be away, and the rest is no quorum")
    elsewhere = EnsembleConfig((*config(3).servers, Server(4, "zk.elsewhere")))
    assert of(well(config=Lookup(elsewhere, "")), "members").result is CheckResult.UNKNOWN


def test_a_budget_is_held_against_the_voters() -> None:
    """Scaled up by its replicas alone: two more pods, and no more votes."""
    inventory = well(budgets=Lookup((budget(maxUnavailable=2),), ""))
    found = of(replace(inventory, ensemble=ensemble(replicas=5)), "budget")
    assert found.result is CheckResult.FAIL
    assert found.evidence[0].text.endswith("2 of 3 may be away, and the rest is no quorum")


def test_an_even_number_of_voters_is_warned_of() -> None:
    found = of(well(config=Lookup(config(4), "")), "members")
    assert found.evidence[1].text == "4 voters, 3 are a quorum, as with one fewer"
    assert found.evidence[1].result is CheckResult.WARN


@pytest.mark.parametrize(
    ("services", "result"),
    [
        ((HEADLESS, CLIENT), CheckResult.PASS),
        ((HEADLESS,), CheckResult.WARN),
        ((CLIENT,), CheckResult.FAIL),
        ((service("zk-hs", "10.96.0.11", 2888), CLIENT), CheckResult.FAIL),
        ((service("zk-hs", "None", 2888, {"app": "other"}), CLIENT), CheckResult.FAIL),
    ],
)
def test_services(services: tuple[Any, ...], result: CheckResult) -> None:
    assert of(well(services=Lookup(services, "")), "services").result is result


@pytest.mark.parametrize(
    ("budgets", "result", "words"),
    [
        ((budget(),), CheckResult.PASS, "maxUnavailable 1"),
        ((budget(minAvailable=2),), CheckResult.PASS, "minAvailable 2"),
        ((budget(minAvailable="60%"),), CheckResult.PASS, "minAvailable 60%"),
        ((budget(maxUnavailable=2),), CheckResult.FAIL, "no quorum"),
        ((budget(minAvailable=1),), CheckResult.FAIL, "no quorum"),
        ((budget(maxUnavailable=0),), CheckResult.WARN, "no member may ever go"),
        ((budget(minAvailable=3),), CheckResult.WARN, "no member may ever go"),
        ((), CheckResult.FAIL, "no budget covers them"),
        ((budget("a"), budget("b")), CheckResult.FAIL, "the server refuses every eviction"),
        ((budget(selector={"matchLabels": {"app": "other"}}),), CheckResult.FAIL, "no budget"),
        (
            (budget(selector={"matchExpressions": [{"key": "app", "operator": "In", "values": ["zk"]}]}),),
            CheckResult.PASS,
            "zk-pdb",
        ),
    ],
)
def test_budgets(budgets: tuple[Any, ...], result: CheckResult, words: str) -> None:
    found = of(well(budgets=Lookup(budgets, "")), "budget")
    assert found.result is result
    assert words in found.evidence[0].text


def test_a_missing_budget_is_made_by_this_line() -> None:
    found = of(well(budgets=Lookup((), "")), "budget")
    assert found.fix_commands == ("kubectl -n default create pdb zk-pdb --max-unavailable=1 --selector=app=zk",)


def test_ordered_start_is_warned_of() -> None:
    assert of(well(statefulset=Lookup({"spec": {}}, "")), "management").result is CheckResult.WARN


def test_voters_of_unlike_weight() -> None:
    weighted = EnsembleConfig(tuple(replace(s, group=1, weight=10 if s.myid == 1 else 1) for s in config().servers))
    found = well(config=Lookup(weighted, ""))
    assert (of(found, "members").evidence[1].result, of(found, "members").evidence[1].text) == (
        CheckResult.WARN,
        "3 voters by groups and weights (1 (weight 10), 2, 3): there is one that can't be spared",
    )
    assert of(found, "budget").evidence[0].text.endswith("1 of 3 may be away, and the rest may be no quorum")
    equal = EnsembleConfig(tuple(replace(s, group=1) for s in config().servers))
    assert of(well(config=Lookup(equal, "")), "members").result is CheckResult.PASS
