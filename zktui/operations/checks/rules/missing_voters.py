"""Voters of the running configuration that no pod is: a member that was scaled away, or a server elsewhere."""

from __future__ import annotations

import re

from msgspec import Struct

from zktui.core.zookeeper.quorum import assemble_members, find_voters_without_pod
from zktui.core.zookeeper.types import Ensemble, Server
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.inventory.peer_dns import leads_nowhere
from zktui.operations.checks.rules.fixes import names_last


class Absent(Struct, frozen=True):
    scaled_away: tuple[Server, ...] = ()
    """By their name a set of this ensemble makes them, or their Service leads to no pod: they serve nobody."""
    elsewhere: tuple[Server, ...] = ()
    """Whether these serve is not known from here."""


def absent_voters(inventory: Inventory) -> Absent:
    """None of them where the configuration, or the pods, are not known."""
    config = inventory.config.value
    if config is None or not inventory.pods:
        return Absent()
    found = find_voters_without_pod(assemble_members(inventory.pods, {}, config), config)
    mine = tuple(s for s in found if is_own_name(inventory.ensemble, s.host) or leads_nowhere(inventory, s.host))
    return Absent(mine, tuple(server for server in found if server not in mine))


def is_own_name(ensemble: Ensemble, host: str) -> bool:
    """It is the name that a StatefulSet, or another set, of this ensemble gives a pod, whether there is one or not."""
    return any(_names_pod_of(crew, host) for crew in ensemble.parts if names_last(crew))


def _names_pod_of(crew: Ensemble, host: str) -> bool:
    sts = crew.statefulset
    labels = host.split(".")
    named = re.fullmatch(rf"{re.escape(crew.owner_names[0].partition('/')[2])}-\d+", labels[0]) is not None
    service = len(labels) < 2 or labels[1] == sts.service or crew.controller is not None
    return named and service and (len(labels) < 3 or labels[2] == sts.namespace)


def pod_of(host: str) -> str:
    return host.partition(".")[0]
