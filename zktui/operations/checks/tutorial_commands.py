"""Adapt the tutorial's commands to an ensemble with another name, size, namespace or cluster."""

from __future__ import annotations

import re
import shlex

from zktui.core import command_hints
from zktui.core.kube.unstructured import get_text
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.member_paths import MemberPaths
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.inventory.peer_dns import list_peer_services, list_server_hosts
from zktui.operations.checks.rules.fixes import find_common_selector, is_operator_managed

TUTORIAL_NAME, TUTORIAL_SERVICE, TUTORIAL_SELECTOR, TUTORIAL_ORDINALS = "zk", "zk-hs", "app=zk", "0 1 2"
TUTORIAL_CONFIG_FILE, TUTORIAL_VOLUME_PATH = "/opt/zookeeper/conf/zoo.cfg", "/var/lib/zookeeper"
"""The values in the tutorial's manifest, which its commands assume."""
_NAME_PREFIX_PATTERN = re.compile(r"\bzk-(?:(?P<ordinal>\d+)|(?=\$i|pdb\b|cs\b))")
_EXPERIMENT_PATTERN = re.compile(r"kubectl (delete|drain) | -- rm ")
"""Matches the tutorial's experiments that take members down."""
_KUBECTL_PATTERN = re.compile(r"\bkubectl(?= )")
_STATEFULSET_PATTERN = re.compile(r"(?P<kind>\b(?:sts|statefulset)[ /])zk\b")


def adapt_command(command: str, inventory: Inventory, *, can_restart: bool = True) -> str:
    """Return the command with this ensemble's names and paths, or "" if it has no safe equivalent here."""
    if _EXPERIMENT_PATTERN.search(command) and (not can_restart or is_operator_managed(inventory)):
        return ""
    ensemble = inventory.ensemble
    adapted = (
        adapt_for_statefulset(command, ensemble)
        if ensemble.is_statefulset
        else _adapt_for_other_owners(command, inventory)
    )
    paths = next((inventory.get_inspection(pod.name).paths for pod in inventory.pods), MemberPaths())
    files = {TUTORIAL_CONFIG_FILE: paths.config_file, f"{TUTORIAL_CONFIG_FILE}.dynamic": paths.dynamic_config_file}
    adapted = re.sub(
        rf"{re.escape(TUTORIAL_CONFIG_FILE)}(\.dynamic)?", lambda m: shlex.quote(files[m[0]] or m[0]), adapted
    )
    if paths.data_dir and not paths.data_dir.startswith(TUTORIAL_VOLUME_PATH):
        adapted = adapted.replace(f"{TUTORIAL_VOLUME_PATH}/data", paths.data_dir)
        adapted = adapted.replace(TUTORIAL_VOLUME_PATH, paths.data_dir)
    for kind, documents in (("pdb", inventory.budgets.value), ("svc", inventory.services.value)):
        existing = {get_text(document, "metadata", "name") for document in documents or ()}
        match = re.search(rf"\bget {kind}((?: [\w.-]+)+)$", adapted)
        if documents is not None and match is not None and not existing.issuperset(match[1].split()):
            adapted = adapted[: match.start(1)]
    return adapted


def _adapt_for_other_owners(command: str, inventory: Inventory) -> str:
    """Adapt the command to an ensemble that is not a single StatefulSet, by naming each pod."""
    ensemble, pods = inventory.ensemble, [pod.name for pod in inventory.pods]
    if "delete statefulset" in command or not pods:
        return ""
    adapted = command
    for number, pod in enumerate(inventory.pods):
        host = next(iter(list_server_hosts(inventory, pod)), pod.name)
        adapted = adapted.replace(f"{TUTORIAL_NAME}-{number}.{TUTORIAL_SERVICE}", host)
    adapted = adapted.replace(f"for i in {TUTORIAL_ORDINALS};", f"for i in {' '.join(pods)};")
    adapted = adapted.replace(f"{TUTORIAL_NAME}-$i", "$i")
    adapted = re.sub(r"\bzk-(\d+)\b", lambda m: pods[min(int(m[1]), len(pods) - 1)], adapted)
    adapted = _STATEFULSET_PATTERN.sub(ensemble.owner_names[0], adapted)
    services = [name for pod in inventory.pods for name in list_peer_services(inventory, pod)]
    adapted = adapted.replace(f"service-name={TUTORIAL_SERVICE}", f"service-name={services[0]}" if services else "")
    selector = find_common_selector(inventory)
    adapted = adapted.replace(f" -l {TUTORIAL_SELECTOR}", f" -l '{selector}'" if selector is not None else "")
    adapted = re.sub(r"\bget (pdb|svc) .*$", r"get \1", adapted)
    return _add_connection_flags(adapted, ensemble)


def adapt_for_statefulset(command: str, ensemble: Ensemble) -> str:
    """Adapt the command to the ensemble's StatefulSet. It is unchanged for the tutorial's own ensemble."""
    sts = ensemble.statefulset
    adapted = _NAME_PREFIX_PATTERN.sub(
        lambda m: f"{sts.name}-{int(m['ordinal']) + sts.first_ordinal if m['ordinal'] else ''}", command
    )
    adapted = _STATEFULSET_PATTERN.sub(rf"\g<kind>{sts.name}", adapted)
    if sts.service and sts.service != TUTORIAL_SERVICE:
        adapted = re.sub(rf"\b{TUTORIAL_SERVICE}\b", sts.service, adapted)
    if sts.selector is not None and str(sts.selector) != TUTORIAL_SELECTOR:
        adapted = adapted.replace(f"-l {TUTORIAL_SELECTOR}", f"-l '{sts.selector}'")
    ordinals = range(sts.first_ordinal, sts.first_ordinal + sts.replicas)
    adapted = adapted.replace(f"for i in {TUTORIAL_ORDINALS};", f"for i in {' '.join(map(str, ordinals))};")
    return _add_connection_flags(adapted, ensemble)


def _add_connection_flags(command: str, ensemble: Ensemble) -> str:
    """Add the flags that select the ensemble's cluster and namespace to each kubectl call."""
    flags = command_hints.get_connection_flags()
    prefix = flags.format_kubectl(namespace=ensemble.namespace if ensemble.namespace != flags.namespace else "")
    return _KUBECTL_PATTERN.sub(lambda _: prefix, command)
