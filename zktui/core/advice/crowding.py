"""Finds the nodes that hold so many voters that their failure loses quorum.

That happens where anti-affinity is only preferred, and a drain leaves a member no node of its own. Kubernetes does not
move the member back afterwards.
"""

from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct

from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.kube.objects import POD_NAME_LABEL, Pod
from zktui.core.zookeeper.quorum_verifier import is_quorum
from zktui.core.zookeeper.types import EnsembleConfig, Member, ServerMode, VoterView
from zktui.util.text import join_names


class CrowdedNode(Struct, frozen=True):
    """A node with several voters of one ensemble, without which the others have no quorum."""

    node: str
    namespace: str
    pods: tuple[str, ...]
    voters: int
    """The number of voters in the ensemble."""
    selector: str = ""
    """A label selector for the one pod to move, or "" if no label tells it from the others."""

    def describe(self) -> str:
        """Return a sentence without its period."""
        count = f"{len(self.pods)} of {self.voters} voters"
        return f"{count} are on the same node, so losing {self.node} loses quorum ({join_names(self.pods)})"

    def format_command(self, flags: ConnectionFlags) -> str:
        """Return a command that moves one voter off the node through the gates, after a review and a confirmation."""
        only = ("--pod-selector", self.selector) if self.selector else ()
        return flags.format_zktui("maintain", self.node, *only, "--hold", "0", namespace=self.namespace)


SPREAD_ACTION = "spread the voters, once another node is free"


def find_crowded_nodes(
    members: Iterable[Member], config: EnsembleConfig | None, moved: Mapping[str, str] | None = None
) -> tuple[CrowdedNode, ...]:
    """Return the crowded nodes, with the pods in `moved` (by UID) on the given nodes instead of their own.

    A voter that the quorum needs wherever it runs, such as one of two, makes no node crowded.
    """
    view = VoterView(config.servers if config is not None else ())
    by_node: dict[str, list[Member]] = {}
    for member in sorted(members, key=lambda member: member.pod.name):
        node = (moved or {}).get(member.pod.uid, member.pod.node)
        is_active = not (member.pod.is_terminating or member.pod.is_finished)
        if node and is_active and member.myid in view.voters:
            by_node.setdefault(node, []).append(member)

    def is_needed(*voters: Member) -> bool:
        return not is_quorum(view, view.voters - {voter.myid for voter in voters})

    crowded: list[CrowdedNode] = []
    for node, voters in by_node.items():
        if len(voters) > 1 and is_needed(*voters) and not any(is_needed(voter) for voter in voters):
            crowded.append(_build_crowded_node(node, voters, len(view.voters)))
    return tuple(crowded)


def _build_crowded_node(node: str, voters: Sequence[Member], total: int) -> CrowdedNode:
    pod = min(voters, key=lambda voter: voter.role is ServerMode.LEADER).pod  # moving a follower needs no election
    selector = _find_selector(pod, [voter.pod for voter in voters if voter.pod is not pod])
    return CrowdedNode(
        node=node,
        namespace=pod.namespace,
        pods=tuple(voter.pod.name for voter in voters),
        voters=total,
        selector=selector,
    )


def _find_selector(pod: Pod, others: Sequence[Pod]) -> str:
    """Return a selector with one label that tells the pod from the others, preferably its name label, or ""."""
    for key in sorted(pod.labels, key=lambda key: (key != POD_NAME_LABEL, key)):
        value = pod.labels[key]
        if all(other.labels.get(key) != value for other in others):
            return f"{key}={value}"
    return ""
