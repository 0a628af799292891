"""Chooses the members whose Events and logs are worth reading. A healthy ensemble has none."""

from itertools import islice

from msgspec import Struct

from zktui.core.diagnosis.exits import list_failing_containers
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.member_state import iter_missing_pods
from zktui.core.diagnosis.readiness import is_overdue
from zktui.core.zookeeper.types import Ensemble, Member

MAX_SUSPECTS = 9
"""The most members of one ensemble that are looked up."""


class Suspect(Struct, frozen=True):
    """A member that is down, stays NotReady or has a failing container, or a pod that its owner has not created."""

    owner_group: Ensemble
    name: str
    """The pod's name, or the owner's (`deployment/zk`) if the name of a missing pod is unknown."""
    member: Member | None = None
    wants_quote: bool = True


def find_suspects(facts: Facts) -> list[Suspect]:
    if not facts.are_pods_known:
        return []

    suspects: list[Suspect] = []
    for member in facts.members:
        group = facts.ensemble.get_owner_group(member.pod)
        failing = list_failing_containers(member.pod, facts.timestamp)
        if member.is_down or failing or is_overdue(member, facts):
            is_server_failing = member.is_down or group.container in failing
            wants_quote = is_server_failing and facts.find_dead_node(member.pod) is None
            suspects.append(Suspect(group, member.pod.name, member, wants_quote=wants_quote))

    suspects += (Suspect(group, name) for group, name in islice(iter_missing_pods(facts), MAX_SUSPECTS))
    return suspects[:MAX_SUSPECTS]
