"""The way on for a member that is down, and that a RollingUpdate reaches only after the members above it.

A partition cannot release a low ordinal alone, and the higher ones cannot be stopped while that member is down. Under
OnDelete, zktui chooses the order. It leaves the change of the strategy to the user, as another tool may own that field.
"""

from msgspec import Struct

from zktui.core.advice import command_hints
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.core.kube.unstructured import Unstructured, get_mapping
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.operations.rollout.member_order import list_outdated
from zktui.operations.rollout.partition import build_release_patch, get_original_partition, is_held
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.util.text import join_names


class Detour(Struct, frozen=True):
    """The commands before and after a resume that replaces `members` first."""

    members: tuple[str, ...]
    switch_command: str
    restore_command: str

    def describe(self) -> str:
        return (
            f"A RollingUpdate reaches {join_names(self.members)} only after the higher ordinals. "
            "If the new template is the repair, stop the rollout, which then shows how to change the order."
        )


def find_detour(snapshot: RolloutSnapshot, statefulset: Unstructured) -> Detour | None:
    """Return the detour for a held rollout. OnDelete would not spare the members below the user's own partition."""
    sts = snapshot.statefulset
    if sts.update_strategy == "OnDelete" or not is_held(statefulset) or get_original_partition(statefulset):
        return None

    lower = reversed(list_outdated(snapshot, min_ordinal=0)[1:])
    names = tuple(member.pod.name for member in lower if _is_broken(snapshot, member))
    if not names:
        return None

    switch = {
        "metadata": {"annotations": {HELD_ANNOTATION: None}},
        "spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": None}},
    }
    restore = _build_restore(statefulset)
    return Detour(
        members=names,
        switch_command=command_hints.format_patch(sts.namespace, "statefulset", [sts.name], switch),
        restore_command=command_hints.format_patch(sts.namespace, "statefulset", [sts.name], restore),
    )


def _is_broken(snapshot: RolloutSnapshot, member: Member) -> bool:
    """Without a quorum, a member that looks for a leader does what a sound one would."""
    lacks_peers = member.role is ServerMode.LOOKING and snapshot.quorum.health is not QuorumHealth.QUORUM
    return not (snapshot.is_healthy(member) or lacks_peers)


def _build_restore(statefulset: Unstructured) -> Unstructured:
    """Return the patch for the strategy as the end of the rollout would leave it."""
    held = get_mapping(statefulset, "spec", "updateStrategy")
    released = get_mapping(build_release_patch(statefulset), "spec", "updateStrategy", "rollingUpdate")
    rolling_update = {**get_mapping(held, "rollingUpdate"), **released} if released else None
    return {"spec": {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": rolling_update}}}
