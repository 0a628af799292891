"""Ensembles of every owner: what is told of each, and that every line mends an object that is there."""

from __future__ import annotations

import json
import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import pytest

from tests.scenarios import shapes
from tests.scenarios.shapes import PEERS, Object
from tests.unit.operations.checks.manifests import inventory_of
from zktui.operations.checks.model import Check, CheckReport, CheckResult, take_next_commands
from zktui.operations.checks.registry import run_checks
from zktui.tui.checks.text import build_skipped_details

SPACE = "space"
APP = {"app": "zk"}
PORTS = {"client": 2181, "server": 2888, "election": 3888}


def one_set(lines: Mapping[int, str], *more: Object, first: int = 0, **notes: str) -> list[Object]:
    """One StatefulSet of three members with these server lines."""
    server = shapes.container("zookeeper", "zookeeper:3.9", PORTS)
    pod = shapes.template(APP, shapes.zoo_cfg(lines), [server], APP, **notes)
    made = shapes.stateful_set("zk", "zk-hs", 3, pod)
    made["spec"]["ordinals"] = {"start": first}
    return [shapes.service("zk-hs", APP), shapes.budget("zk", APP, maxUnavailable=1), made, *more]


def each_service(**spec: Any) -> list[Object]:
    """A Service for each member, which the server lines name."""
    own = [shapes.service(f"zk-{n}-svc", {"statefulset.kubernetes.io/pod-name": f"zk-{n}"}) for n in range(3)]
    for service in own:
        service["spec"] = {key: value for key, value in (service["spec"] | spec).items() if value}
    return one_set({n + 1: f"zk-{n}-svc:{PEERS};2181" for n in range(3)}, *own)


def by_name(*names: str) -> dict[int, str]:
    return {n: f"{name}:{PEERS};2181" for n, name in enumerate(names, 1)}


def composed() -> list[Object]:
    """As kompose makes them: no label in common, and containers called like their Deployment."""
    made: list[Object] = []
    for number in (1, 2, 3):
        name, labels = f"zoo{number}", {"io.kompose.service": f"zoo{number}"}
        server = shapes.container(name, "zookeeper:3.9", PORTS)
        config = shapes.zoo_cfg(by_name("zoo1", "zoo2", "zoo3"))
        pod = shapes.template(labels, config, [server], labels, first_id=str(number))
        spec = {"selector": {"matchLabels": labels}, "template": pod}
        about = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "labels": labels}}
        made += [shapes.service(name, labels), {**about, "spec": spec}]
    return made


def host(number: int) -> str:
    return f"zk-{number}.zk-hs.{SPACE}.svc.cluster.local"


HOSTS = [host(n) for n in range(3)]
SHAPES: Mapping[str, Callable[[], Sequence[Object]]] = {
    "strimzi": lambda: shapes.strimzi().objects,
    "stackable": lambda: shapes.stackable().objects,
    "deployments": lambda: shapes.deployments(claims=True).objects,
    "scratch": lambda: shapes.deployments(claims=False).objects,
    "composed": composed,
    "confluent": lambda: shapes.confluent().objects,
    "service-each": each_service,
    "cluster-address-each": lambda: each_service(clusterIP=None),
    "services-named-as-pods": lambda: one_set(
        by_name("zk-0", "zk-1", "zk-2"),
        *(shapes.service(f"zk-{n}", {"statefulset.kubernetes.io/pod-name": f"zk-{n}"}) for n in range(3)),
    ),
    "own-any": lambda: one_set(by_name(*HOSTS), own="0.0.0.0"),
    "several-addresses": lambda: one_set({n: f"{h}:{PEERS}|{h}:2889:3889;2181" for n, h in enumerate(HOSTS, 1)}),
    "later-ordinals": lambda: one_set({n + 1: f"{host(n)}:{PEERS};2181" for n in (5, 6, 7)}, first=5),
    "by-address": lambda: one_set(by_name("10.0.0.1", "10.0.0.2", "10.0.0.3")),
}
DATA_LOST = {"storage.claims": "fail", "storage.kept": "fail", "storage.movable": "fail"}
NO_BUDGET = {"deploy.budget": "fail"}
FAILING: Mapping[str, Mapping[str, str]] = {"scratch": DATA_LOST | NO_BUDGET, "composed": DATA_LOST | NO_BUDGET}
"""What is wrong with those that are not well."""


def looked(name: str) -> tuple[Sequence[Object], CheckReport]:
    space = {"strimzi": "strimzi", "stackable": "stackable", "confluent": "confluent"}.get(name, SPACE)
    objects = SHAPES[name]()
    return objects, run_checks(inventory_of(objects, space))


def check(report: CheckReport, code: str) -> Check:
    return next(each for each in report.checks if each.code == code)


ELSEWHERE = ("maintenance", "logging", "sanity")


@pytest.mark.parametrize("name", SHAPES)
def test_nothing_fails_that_is_well(name: str) -> None:
    _, report = looked(name)
    judged = [each for each in report.checks if not each.code.startswith(ELSEWHERE)]
    bad = {each.code: each.result.value for each in judged if each.result in (CheckResult.FAIL, CheckResult.UNKNOWN)}
    assert bad == FAILING.get(name, {})


@pytest.mark.parametrize("name", SHAPES)
def test_every_line_mends_what_is_there(name: str) -> None:
    """An object that makes pods, by a container that it has; a Service; or something new."""
    objects, report = looked(name)
    there = {(one["kind"].lower(), one["metadata"]["name"]): one for one in objects}
    lines = [shlex.split(line) for each in report.checks for line in each.fix_commands]
    assert lines or name == "strimzi"
    for words in lines:
        begin = next(n for n, word in enumerate(words) if word in ("patch", "set", "create"))
        verb, *rest = words[begin:]
        if verb == "create":
            continue
        kind, target = rest[:2] if verb == "patch" else rest[1:3]
        held = there[kind, target]
        if kind in ("statefulset", "deployment"):
            known = {container["name"] for container in held["spec"]["template"]["spec"]["containers"]}
            body = json.loads(rest[-1]) if verb == "patch" else {}
            changed = body.get("spec", {}).get("template", {}).get("spec", {}).get("containers", ())
            assert {container["name"] for container in changed} <= known
            assert verb == "patch" or rest[rest.index("-c") + 1] in known


def test_what_does_not_apply_is_left_out_with_its_reason() -> None:
    for name, codes in {
        "deployments": {"deploy.management", "identity.hostname"},
        "strimzi": {"deploy.management", "process.update", "process.strategy"},
        "stackable": set[str](),
    }.items():
        left = {item.code: item.reason for item in looked(name)[1].skipped if not item.code.startswith("sanity")}
        assert left.keys() == codes
        assert all(why.startswith("does not apply: ") for why in left.values())


def test_an_operator_s_pods_are_mended_by_its_own_resource() -> None:
    resources = check(looked("strimzi")[1], "process.resources")
    assert resources.fix_commands == ()
    assert resources.advice.endswith("set it in Kafka my-cluster (spec.zookeeper.resources).")
    assert "owns this setting" in check(looked("strimzi")[1], "process-failure.readiness").advice


def test_a_statefulset_that_an_operator_owns() -> None:
    objects = one_set(by_name(*HOSTS))
    owner = {
        "apiVersion": "zookeeper.pravega.io/v1beta1",
        "kind": "ZookeeperCluster",
        "name": "main",
        "controller": True,
    }
    objects[2]["metadata"]["ownerReferences"] = [{**owner, "uid": "u"}]
    found = check(run_checks(inventory_of(objects, SPACE)), "process.resources")
    assert found.fix_commands == ()
    assert found.advice.endswith("undoes a patch of them: set it in ZookeeperCluster main.")


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("scratch", "/data is on the emptyDir data: lost whenever its pod is moved"),
        ("composed", "/data is on no volume: lost with its container, at each restart and whenever its pod is moved"),
    ],
)
def test_data_that_goes_with_its_pod_is_told_of_each_member(name: str, words: str) -> None:
    found = check(looked(name)[1], "storage.claims").evidence
    assert [(each.result, each.text) for each in found] == [(CheckResult.FAIL, words)] * 3
    assert len({each.member for each in found}) == 3


def test_a_budget_for_deployments_without_a_label_in_common() -> None:
    (line,) = check(looked("composed")[1], "deploy.budget").fix_commands
    assert shlex.split(line)[-1] == "--selector=io.kompose.service in (zoo1,zoo2,zoo3)"


def test_a_service_that_leads_to_another_member() -> None:
    objects = each_service()
    for service in objects[3:]:
        service["spec"]["selector"] = {"statefulset.kubernetes.io/pod-name": "zk-0"}
    report = run_checks(inventory_of(objects, SPACE))
    for code in ("deploy.services", "identity.fqdn", "discovery.server-lines", "discovery.resolves"):
        assert check(report, code).result is CheckResult.FAIL, code


def test_lines_by_hand_name_the_pods_that_there_are() -> None:
    _, report = looked("deployments")
    typed = [each.manual_command for each in report.checks]
    assert not any("zoo-" in line or "zk-" in line or "statefulset" in line for line in typed)
    assert any("exec zoo1-5d9-x7k2p" in line for line in typed)


def test_addresses_of_ipv6_in_their_long_form() -> None:
    """As a server tells them of itself, whatever its file says."""
    objects = one_set({n: f"[fd00:0:0:0:0:0:0:{n}]:{PEERS};2181" for n in (1, 2, 3)})
    report = run_checks(inventory_of(objects, SPACE, "fd00::{}"))
    assert check(report, "discovery.server-lines").result is CheckResult.PASS
    assert check(report, "discovery.endpoints").result is CheckResult.PASS
    told = check(report, "discovery.resolves").evidence[0]
    assert (told.result, told.text.partition(" (")[0]) == (CheckResult.WARN, "the servers are named by address")


def test_members_are_replaced_one_step_at_a_time() -> None:
    """Lines for three Deployments given at once would stop all three members; one that is mended needs none."""
    objects = SHAPES["deployments"]()
    resources = {"requests": {"cpu": "1", "memory": "1Gi"}}
    next(one for one in objects if one["kind"] == "Deployment")["spec"]["template"]["spec"]["containers"][0][
        "resources"
    ] = resources
    found = check(run_checks(inventory_of(objects, SPACE)), "process.resources")
    assert [line.split()[5:7] for line in found.fix_commands] == [["deployment", "zoo2"], ["deployment", "zoo3"]]
    assert found.advice.endswith("give the next when those serve again.")
    assert take_next_commands(found.fix_commands) == found.fix_commands[:1]
    caches = check(looked("own-any")[1], "discovery.dns-cache").fix_commands
    assert take_next_commands(caches) == caches and len(caches) == 2


def test_the_pane_offers_no_run_of_what_does_not_apply() -> None:
    left = next(item for item in looked("strimzi")[1].skipped if item.code == "process.update")
    shown = "\n".join(str(line) for line in build_skipped_details(left))
    assert "does not apply: Kubernetes keeps no revisions of strimzipodset/my-cluster-zookeeper" in shown
    assert "runs this chapter" not in shown
