"""Adapt the tutorial's commands to an ensemble with another name, size, namespace or cluster."""

import re
import shlex

from zktui.core.advice import command_hints
from zktui.core.kube.unstructured import get_text
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.member_paths import MemberPaths
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.inventory.peer_dns import list_peer_services, list_server_hosts
from zktui.operations.checks.rules.fixes import find_common_selector, is_operator_managed

# The values in the tutorial's manifest, which its commands assume.
TUTORIAL_NAME = "zk"
TUTORIAL_SERVICE = "zk-hs"
TUTORIAL_SELECTOR = "app=zk"
TUTORIAL_ORDINALS = "0 1 2"
TUTORIAL_CONFIG_FILE = "/opt/zookeeper/conf/zoo.cfg"
TUTORIAL_VOLUME_PATH = "/var/lib/zookeeper"

_NAME_PREFIX_PATTERN = re.compile(r"\bzk-(?:(?P<ordinal>\d+)|(?=\$i|pdb\b|cs\b))")
_EXPERIMENT_PATTERN = re.compile(r"kubectl (delete|drain) | -- rm ")
"""Matches the tutorial's experiments that take members down."""
_KUBECTL_PATTERN = re.compile(r"\bkubectl(?= )")
_STATEFULSET_PATTERN = re.compile(r"(?P<kind>\b(?:sts|statefulset)[ /])zk\b")


def adapt_command(command: str, inventory: Inventory, *, can_restart: bool = True) -> str:
    """Return the command with this ensemble's names and paths, or "" if it has no safe equivalent here."""
    if _EXPERIMENT_PATTERN.search(command) and (not can_restart or is_operator_managed(inventory)):
        return ""

    if inventory.ensemble.is_statefulset:
        adapted = adapt_for_statefulset(command, inventory.ensemble)
    else:
        adapted = _adapt_for_other_owners(command, inventory)
    if inventory.pods:
        adapted = _adapt_paths(adapted, inventory.get_inspection(inventory.pods[0].name).paths)
    return _drop_missing_names(adapted, inventory)


def _adapt_paths(command: str, paths: MemberPaths) -> str:
    def adapt_file(match: re.Match[str]) -> str:
        path = paths.dynamic_config_file if match["dynamic"] else paths.config_file
        return shlex.quote(path or match[0])

    adapted = re.sub(rf"{re.escape(TUTORIAL_CONFIG_FILE)}(?P<dynamic>\.dynamic)?", adapt_file, command)
    if paths.data_dir and not paths.data_dir.startswith(TUTORIAL_VOLUME_PATH):
        adapted = adapted.replace(f"{TUTORIAL_VOLUME_PATH}/data", paths.data_dir)
        adapted = adapted.replace(TUTORIAL_VOLUME_PATH, paths.data_dir)
    return adapted


def _drop_missing_names(command: str, inventory: Inventory) -> str:
    """Make `get pdb NAME…` and `get svc NAME…` list all objects of their kind if one of the names does not exist."""
    for kind, documents in (("pdb", inventory.budgets.value), ("svc", inventory.services.value)):
        match = re.search(rf"\bget {kind}(?P<names>(?: [\w.-]+)+)$", command)
        if match is None or documents is None:
            continue
        existing = {get_text(document, "metadata", "name") for document in documents}
        if not existing.issuperset(match["names"].split()):
            command = command[: match.start("names")]
    return command


def _adapt_for_other_owners(command: str, inventory: Inventory) -> str:
    """Adapt the command to an ensemble that is not a single StatefulSet, by naming each pod."""
    ensemble = inventory.ensemble
    pods = [pod.name for pod in inventory.pods]
    if "delete statefulset" in command or not pods:
        return ""

    adapted = command
    for number, pod in enumerate(inventory.pods):
        host = next(iter(list_server_hosts(inventory, pod)), pod.name)
        adapted = adapted.replace(f"{TUTORIAL_NAME}-{number}.{TUTORIAL_SERVICE}", host)
    adapted = adapted.replace(f"for i in {TUTORIAL_ORDINALS};", f"for i in {' '.join(pods)};")
    adapted = adapted.replace(f"{TUTORIAL_NAME}-$i", "$i")
    last_index = len(pods) - 1
    adapted = re.sub(r"\bzk-(\d+)\b", lambda match: pods[min(int(match[1]), last_index)], adapted)

    adapted = _STATEFULSET_PATTERN.sub(ensemble.owner_names[0], adapted)
    services = [name for pod in inventory.pods for name in list_peer_services(inventory, pod)]
    service_flag = " -l kubernetes.io/service-name="
    adapted = adapted.replace(service_flag + TUTORIAL_SERVICE, service_flag + services[0] if services else "")
    selector = find_common_selector(inventory)
    adapted = adapted.replace(f" -l {TUTORIAL_SELECTOR}", f" -l '{selector}'" if selector is not None else "")
    adapted = re.sub(r"\bget (pdb|svc) .*$", r"get \1", adapted)
    return _add_connection_flags(adapted, ensemble)


def adapt_for_statefulset(command: str, ensemble: Ensemble) -> str:
    """Adapt the command to the ensemble's StatefulSet. It is unchanged for the tutorial's own ensemble."""
    sts = ensemble.statefulset

    def adapt_name(match: re.Match[str]) -> str:
        if not match["ordinal"]:
            return f"{sts.name}-"
        ordinal = int(match["ordinal"]) + sts.first_ordinal
        return f"{sts.name}-{ordinal}"

    adapted = _NAME_PREFIX_PATTERN.sub(adapt_name, command)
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
