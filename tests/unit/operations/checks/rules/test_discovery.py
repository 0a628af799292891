from __future__ import annotations

import json
import shlex
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.operations.checks.inventories import (
    DENIED,
    DOMAIN,
    PS,
    SERVERS,
    ZOO_CFG,
    check_of,
    ensemble,
    healthy,
    ran,
    results,
    service,
    slices,
    with_command,
)
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import CheckResult
from zktui.operations.checks.rules.discovery import check_discovery, parse_peers

UNREAD = Lookup[Any](None, "not permitted: services is forbidden")


def test_a_healthy_ensemble_passes() -> None:
    checks = list(check_discovery(healthy()))
    assert [c.code for c in checks] == [
        "discovery.server-lines",
        "discovery.endpoints",
        "discovery.resolves",
        "discovery.publish-not-ready",
        "discovery.dns-cache",
    ]
    assert {c.result for c in checks} == {CheckResult.PASS}


def test_nothing_was_asked() -> None:
    blind = replace(healthy(), inspections={}, services=UNREAD, endpoint_slices=UNREAD)
    assert {c.result for c in check_discovery(blind)} == {CheckResult.UNKNOWN}


def test_server_lines_in_all_their_spellings() -> None:
    said = (
        "server.1 = zk-0.hs:2888:3888\nserver.2=[fd00::2]:2888:3888:observer;2181\n#server.3=zk-2:1:2\nserver.x=a:1\n"
    )
    assert parse_peers(said) == {1: (("zk-0.hs", "2888"),), 2: (("fd00::2", "2888"),)}
    assert parse_peers("server.7=a:1:2|[fd00::1]:1:2:participant;0.0.0.0:2181") == {7: (("a", "1"), ("fd00::1", "1"))}


@pytest.mark.parametrize(
    ("config", "dynamic", "result"),
    [
        (ZOO_CFG.replace("server.3", "#server.3"), "", CheckResult.FAIL),
        (ZOO_CFG.replace(SERVERS, ""), "", CheckResult.FAIL),
        (ZOO_CFG.replace(SERVERS, "dynamicConfigFile=/conf/zoo.cfg.dynamic\n"), SERVERS, CheckResult.PASS),
        # The bind address of its own line, and names without the domain, are as good.
        (ZOO_CFG.replace(f"zk-1.{DOMAIN}", "0.0.0.0"), "", CheckResult.PASS),
        (ZOO_CFG.replace(DOMAIN, "zk-hs"), "", CheckResult.PASS),
        # Another member's name is a beginning of this one's, or another service's.
        (ZOO_CFG.replace(f"zk-2.{DOMAIN}", f"zk-20.{DOMAIN}"), "", CheckResult.FAIL),
        (ZOO_CFG.replace(f"zk-2.{DOMAIN}", "zk-2.zk-hs-old.default.svc"), "", CheckResult.FAIL),
        # A member that was scaled away, a server elsewhere, and one that is named twice.
        (f"{ZOO_CFG}server.4=zk-3.{DOMAIN}:2888:3888\n", "", CheckResult.FAIL),
        (f"{ZOO_CFG}server.4=zk.elsewhere:2888:3888\n", "", CheckResult.PASS),
        (f"{ZOO_CFG}server.4=zk-2.{DOMAIN}:2888:3888\n", "", CheckResult.FAIL),
    ],
)
def test_lines_for_every_member(config: str, dynamic: str, result: CheckResult) -> None:
    inventory = with_command(healthy(), "config", ran(config), ("zk-1",))
    if dynamic:
        inventory = with_command(inventory, "dynamic", ran(dynamic), ("zk-1",))
    found = check_of(check_discovery, inventory, "discovery.server-lines")
    assert results(found) == {"zk-0": CheckResult.PASS, "zk-1": result, "zk-2": CheckResult.PASS}


def test_what_is_wrong_with_the_lines_is_named() -> None:
    more = f"server.4=zk-3.{DOMAIN}:2888:3888\nserver.5=zk-2.{DOMAIN}:2888:3888\n"
    found = check_of(check_discovery, with_command(healthy(), "config", ran(ZOO_CFG + more)), "discovery.server-lines")
    assert found.evidence[0].text == "5 server lines, one for zk-3, which is not there; zk-2 is named 2 times"


def test_a_single_member_needs_no_lines() -> None:
    alone = with_command(healthy(), "config", ran(ZOO_CFG.replace(SERVERS, "")))
    one = replace(alone, pods=alone.pods[:1], ensemble=ensemble(replicas=1))
    assert check_of(check_discovery, one, "discovery.server-lines").result is CheckResult.PASS


def with_slices(*changed: Any) -> Inventory:
    return replace(healthy(), endpoint_slices=Lookup(changed, ""))


def test_an_address_is_missing_doubled_or_of_nobody() -> None:
    zero, one, two = healthy().pods
    missing = check_of(check_discovery, with_slices(*slices(zero, one)), "discovery.endpoints")
    assert results(missing) == {"zk-0": CheckResult.PASS, "zk-1": CheckResult.PASS, "zk-2": CheckResult.FAIL}
    doubled = check_of(check_discovery, with_slices(*slices(zero, one, two), *slices(one)), "discovery.endpoints")
    assert results(doubled) == {"zk-0": CheckResult.PASS, "zk-1": CheckResult.FAIL, "zk-2": CheckResult.PASS}
    # The pod that had this name before: its UID is another's, whatever its address.
    before = replace(one, uid="uid-before", ip="10.0.0.9")
    stale = check_of(check_discovery, with_slices(*slices(zero, one, two, before)), "discovery.endpoints")
    assert [e.text for e in stale.evidence if not e.member] == ["of no pod that there is: 10.0.0.9"]
    assert stale.result is CheckResult.FAIL


def test_an_address_that_dns_leaves_out() -> None:
    """Not ready, where the service does not publish that: listed, and of no use to anybody."""
    (listed,) = slices(*healthy().pods)
    ends = [{**end, "conditions": {"ready": end["targetRef"]["name"] != "zk-2"}} for end in listed["endpoints"]]
    found = check_of(check_discovery, with_slices({**listed, "endpoints": ends}), "discovery.endpoints")
    assert results(found) == {"zk-0": CheckResult.PASS, "zk-1": CheckResult.PASS, "zk-2": CheckResult.FAIL}
    assert found.evidence[2].text == "10.0.0.3 is listed as not ready: its name leads nowhere"


def test_addresses_of_both_families() -> None:
    one = healthy().pods[1]
    both = {"status": {"podIPs": [{"ip": one.ip}, {"ip": "fd00::2"}]}}
    more = with_slices(*slices(*healthy().pods), *slices(replace(one, ip="fd00::2")))
    found = check_of(check_discovery, replace(more, pod_documents={"zk-1": both}), "discovery.endpoints")
    assert found.result is CheckResult.PASS


def test_other_services_slices_are_not_looked_at() -> None:
    (other,) = slices()
    other = {**other, "metadata": {"labels": {"kubernetes.io/service-name": "web"}}}
    found = check_of(check_discovery, with_slices(*slices(*healthy().pods), other), "discovery.endpoints")
    assert found.result is CheckResult.PASS


def test_a_pod_without_an_address_yet() -> None:
    zero, one, two = healthy().pods
    pods = (zero, replace(one, ip=""), two)
    found = check_of(
        check_discovery,
        replace(healthy(), pods=pods, endpoint_slices=Lookup(slices(zero, two), "")),
        "discovery.endpoints",
    )
    assert results(found) == {"zk-0": CheckResult.PASS, "zk-1": CheckResult.UNKNOWN, "zk-2": CheckResult.PASS}


@pytest.mark.parametrize(
    ("outcome", "result", "words"),
    [
        (ran(f"10.0.0.9      zk-2.{DOMAIN}\n"), CheckResult.FAIL, "is 10.0.0.9, and the pod 10.0.0.3"),
        (ran(code=2), CheckResult.FAIL, "has no address"),
        (DENIED, CheckResult.UNKNOWN, "pods/exec is forbidden"),
        (ran(code=127, err="sh: getent: not found\n"), CheckResult.UNKNOWN, "getent: not found"),
    ],
)
def test_a_name_resolves_to_another_or_to_nothing(outcome: Any, result: CheckResult, words: str) -> None:
    inventory = with_command(healthy(), f"resolve zk-2.{DOMAIN}", outcome, ("zk-0",))
    found = check_of(check_discovery, inventory, "discovery.resolves")
    assert results(found) == {"zk-0": result, "zk-1": CheckResult.PASS, "zk-2": CheckResult.PASS}
    assert words in found.evidence[0].text


@pytest.mark.parametrize(
    ("services", "result"),
    [
        ((service(publishNotReadyAddresses=False),), CheckResult.WARN),
        ((service(clusterIP="10.96.0.7"),), CheckResult.FAIL),
        ((), CheckResult.FAIL),
    ],
)
def test_members_are_found_before_they_are_ready(services: Any, result: CheckResult) -> None:
    inventory = replace(healthy(), services=Lookup(services, ""))
    found = check_of(check_discovery, inventory, "discovery.publish-not-ready")
    assert found.result is result
    wanted = """kubectl -n default patch service zk-hs -p '{"spec":{"publishNotReadyAddresses":true}}'"""
    assert found.fix_commands == ((wanted,) if result is CheckResult.WARN else ())


def test_no_service_is_named() -> None:
    inventory = replace(healthy(), ensemble=ensemble(service=""))
    assert check_of(check_discovery, inventory, "discovery.publish-not-ready").result is CheckResult.FAIL
    assert check_of(check_discovery, inventory, "discovery.endpoints").result is CheckResult.UNKNOWN


@pytest.mark.parametrize(
    ("processes", "security", "result"),
    [
        (PS, "", CheckResult.WARN),
        (PS, "networkaddress.cache.negative.ttl=10\n", CheckResult.WARN),
        (PS, "#networkaddress.cache.negative.ttl=0\n", CheckResult.WARN),
        (PS.replace("inetaddr.ttl=1", "inetaddr.ttl=60"), "networkaddress.cache.negative.ttl=0\n", CheckResult.WARN),
        (PS.replace("inetaddr.ttl=1", "inetaddr.ttl=-1"), "networkaddress.cache.negative.ttl=0\n", CheckResult.WARN),
        # java.security wins over the system property.
        (PS, "networkaddress.cache.ttl=300\nnetworkaddress.cache.negative.ttl=0\n", CheckResult.WARN),
        (
            PS.replace("-Dsun.net.inetaddr.ttl=1 ", ""),
            "networkaddress.cache.ttl=2\nnetworkaddress.cache.negative.ttl=1\n",
            CheckResult.PASS,
        ),
        ("UID PID\nroot 1 sleep\n", "", CheckResult.UNKNOWN),
    ],
)
def test_what_the_jvm_believes_and_for_how_long(processes: str, security: str, result: CheckResult) -> None:
    inventory = with_command(healthy(), "processes", ran(processes), ("zk-2",))
    inventory = with_command(inventory, "security", ran(security), ("zk-2",))
    found = check_of(check_discovery, inventory, "discovery.dns-cache")
    assert results(found) == {"zk-0": CheckResult.PASS, "zk-1": CheckResult.PASS, "zk-2": result}


def test_the_lines_that_shorten_both_caches() -> None:
    """They keep what else the server is started with, and after them the check would pass."""
    inventory = with_command(healthy(), "processes", ran(PS.replace("-Dsun.net.inetaddr.ttl=1 ", "")), ("zk-2",))
    found = inventory.ensemble
    flags = (("SERVER_JVMFLAGS", "-Xlog:gc -Djava.security.properties=/old"), ("ZOO_HEAP", "1"))
    template = found.statefulset.template
    container = replace(template.containers[0], env=flags)
    statefulset = replace(found.statefulset, template=replace(template, containers=(container,)))
    inventory = replace(inventory, ensemble=replace(found, statefulset=statefulset))
    made, patched = check_of(check_discovery, inventory, "discovery.dns-cache").fix_commands
    assert shlex.split(made) == [
        *("kubectl", "-n", "default", "create", "configmap", "zk-dns"),
        "--from-literal=dns.security=networkaddress.cache.negative.ttl=0",
    ]
    words = shlex.split(patched)
    assert words[:-1] == ["kubectl", "-n", "default", "patch", "statefulset", "zk", "-p"]
    spec = json.loads(words[-1])["spec"]["template"]["spec"]
    (changed,) = spec["containers"]
    assert changed["name"] == found.container
    (variable,) = changed["env"]
    assert variable["value"].split()[0] == "-Xlog:gc"
    (mount,) = changed["volumeMounts"]
    (volume,) = spec["volumes"]
    assert (volume["name"], volume["configMap"]["name"]) == (mount["name"], "zk-dns")
    processes = PS.replace("-Dsun.net.inetaddr.ttl=1 ", f"{variable['value']} ")
    assert f"-Djava.security.properties={mount['mountPath']}/dns.security" in processes
    mended = with_command(healthy(), "processes", ran(processes))
    mended = with_command(mended, "security", ran("networkaddress.cache.negative.ttl=0\n"))
    assert check_of(check_discovery, mended, "discovery.dns-cache").result is CheckResult.PASS
    assert check_of(check_discovery, healthy(), "discovery.dns-cache").fix_commands == ()
