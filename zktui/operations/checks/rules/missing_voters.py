"""Find the configured voters that have no pod: members that were scaled away, and external servers."""

from __future__ import annotations

import re

from msgspec import Struct

from zktui.core.zookeeper.quorum import assemble_members, find_voters_without_pod
from zktui.core.zookeeper.types import Ensemble, Server
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.inventory.peer_dns import is_service_without_endpoints
from zktui.operations.checks.rules.fixes import has_stable_pod_names


class MissingVoters(Struct, frozen=True):
    scaled_away: tuple[Server, ...] = ()
    """The voters that are down for certain: their name belongs to this ensemble's sets, or their Service has no pod."""
    external: tuple[Server, ...] = ()
    """The voters whose state cannot be determined from here."""


def find_missing_voters(inventory: Inventory) -> MissingVoters:
    """Return the voters without a pod, or none if the configuration or the pods are unknown."""
    config = inventory.config.value
    if config is None or not inventory.pods:
        return MissingVoters()
    missing = find_voters_without_pod(assemble_members(inventory.pods, {}, config), config)
    scaled_away = tuple(
        server
        for server in missing
        if is_member_host(inventory.ensemble, server.host) or is_service_without_endpoints(inventory, server.host)
    )
    return MissingVoters(scaled_away, tuple(server for server in missing if server not in scaled_away))


def is_member_host(ensemble: Ensemble, host: str) -> bool:
    """Return whether a StatefulSet or other set of this ensemble would give a pod this name, even if none exists."""
    return any(_is_group_host(group, host) for group in ensemble.parts if has_stable_pod_names(group))


def _is_group_host(group: Ensemble, host: str) -> bool:
    sts = group.statefulset
    labels = host.split(".")
    name_matches = re.fullmatch(rf"{re.escape(group.owner_names[0].partition('/')[2])}-\d+", labels[0]) is not None
    service_matches = len(labels) < 2 or labels[1] == sts.service or group.controller is not None
    return name_matches and service_matches and (len(labels) < 3 or labels[2] == sts.namespace)


def get_pod_name(host: str) -> str:
    return host.partition(".")[0]
