"""The tutorial's own lines, for an ensemble of another name, size, namespace or cluster than the tutorial's."""

from __future__ import annotations

import re

from zktui.core import command_hints
from zktui.core.kube.unstructured import get_text
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.member_paths import Places
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.inventory.peer_dns import hosts_of, services_of
from zktui.operations.checks.rules.fixes import selector_of_all

NAME, SERVICE, SELECTOR, MEMBERS = "zk", "zk-hs", "app=zk", "0 1 2"
CONFIG, VOLUME = "/opt/zookeeper/conf/zoo.cfg", "/var/lib/zookeeper"
"""What the tutorial's manifest has, and its lines take for granted."""
_POD = re.compile(r"\bzk-(?:(?P<ordinal>\d+)|(?=\$i|pdb\b|cs\b))")
_KUBECTL = re.compile(r"\bkubectl(?= )")
_WORKLOAD = re.compile(r"(?P<kind>\b(?:sts|statefulset)[ /])zk\b")


def typed(line: str, inventory: Inventory) -> str:
    """The line with the names and the places that are there; empty where nothing here is like what it shows."""
    ensemble = inventory.ensemble
    found = for_ensemble(line, ensemble) if ensemble.is_statefulset else _for_others(line, inventory)
    where = next((inventory.in_pod(pod.name).places for pod in inventory.pods), Places())
    if where.config_file:
        found = found.replace(CONFIG, where.config_file)
    if where.data and not where.data.startswith(VOLUME):
        found = found.replace(f"{VOLUME}/data", where.data).replace(VOLUME, where.data)
    for kind, known in (("pdb", inventory.budgets.value), ("svc", inventory.services.value)):
        there = {get_text(document, "metadata", "name") for document in known or ()}
        named = re.search(rf"\bget {kind}((?: [\w.-]+)+)$", found)
        if known is not None and named is not None and not there.issuperset(named[1].split()):
            found = found[: named.start(1)]
    return found


def _for_others(line: str, inventory: Inventory) -> str:
    """Where no single StatefulSet makes the pods, each is known by its own name."""
    ensemble, pods = inventory.ensemble, [pod.name for pod in inventory.pods]
    if "delete statefulset" in line or not pods:
        return ""
    found = line
    for number, pod in enumerate(inventory.pods):
        host = next(iter(hosts_of(inventory, pod)), pod.name)
        found = found.replace(f"{NAME}-{number}.{SERVICE}", host)
    found = found.replace(f"for i in {MEMBERS};", f"for i in {' '.join(pods)};").replace(f"{NAME}-$i", "$i")
    found = re.sub(r"\bzk-(\d+)\b", lambda m: pods[min(int(m[1]), len(pods) - 1)], found)
    found = _WORKLOAD.sub(ensemble.owner_names[0], found)
    services = [name for pod in inventory.pods for name in services_of(inventory, pod)]
    found = found.replace(f"service-name={SERVICE}", f"service-name={services[0]}" if services else "")
    selector = selector_of_all(inventory)
    found = found.replace(f" -l {SELECTOR}", f" -l '{selector}'" if selector is not None else "")
    found = re.sub(r"\bget (pdb|svc) .*$", r"get \1", found)
    return _led(found, ensemble)


def for_ensemble(line: str, ensemble: Ensemble) -> str:
    """The line as it has to be typed for this ensemble; for the tutorial's own it is as it was."""
    sts = ensemble.statefulset
    found = _POD.sub(lambda m: f"{sts.name}-{int(m['ordinal']) + sts.first_ordinal if m['ordinal'] else ''}", line)
    found = _WORKLOAD.sub(rf"\g<kind>{sts.name}", found)
    if sts.service and sts.service != SERVICE:
        found = re.sub(rf"\b{SERVICE}\b", sts.service, found)
    if sts.selector is not None and str(sts.selector) != SELECTOR:
        found = found.replace(f"-l {SELECTOR}", f"-l '{sts.selector}'")
    ordinals = range(sts.first_ordinal, sts.first_ordinal + sts.replicas)
    found = found.replace(f"for i in {MEMBERS};", f"for i in {' '.join(map(str, ordinals))};")
    return _led(found, ensemble)


def _led(line: str, ensemble: Ensemble) -> str:
    """To the cluster and the namespace that it is about."""
    here = command_hints.get_connection_flags()
    begin = here.format_kubectl(namespace=ensemble.namespace if ensemble.namespace != here.namespace else "")
    return _KUBECTL.sub(lambda _: begin, line)
