"""The reasons that the rules in `core.zookeeper.quorum` give, and their wording."""

from __future__ import annotations

import enum

from msgspec import Struct

from zktui.core.zookeeper.types import VoterView
from zktui.util.text import join_names


class QuorumCause(enum.Enum):
    PODS_UNREAD = enum.auto()
    VOTERS_UNREAD = enum.auto()
    SEPARATE_SERVERS = enum.auto()
    DUPLICATE_IDS = enum.auto()
    NO_LEADER = enum.auto()
    MULTIPLE_LEADERS = enum.auto()
    LEADER_NOT_LISTED = enum.auto()
    LEADER_ID_UNKNOWN = enum.auto()
    LEADER_HIDDEN = enum.auto()
    NO_RECENT_RESPONSE = enum.auto()
    TIMED_OUT = enum.auto()
    VOTERS_UNSEEN = enum.auto()
    TOO_FEW_UP = enum.auto()
    NO_OTHER_VOTER = enum.auto()
    VOTER_LIST_UNKNOWN = enum.auto()
    TOO_FEW_REMAINING = enum.auto()


_PHRASES = {
    QuorumCause.PODS_UNREAD: "{detail}",
    QuorumCause.VOTERS_UNREAD: "the voter list has not been read",
    QuorumCause.SEPARATE_SERVERS: "{all_pods} run in standalone mode with separate data, and are not an ensemble",
    QuorumCause.DUPLICATE_IDS: "{detail}",
    QuorumCause.NO_LEADER: "no leader",
    QuorumCause.MULTIPLE_LEADERS: "multiple leaders ({pods})",
    QuorumCause.LEADER_NOT_LISTED: "leader {pods} matches no server.N line",
    QuorumCause.LEADER_ID_UNKNOWN: "leader {pods} has an unknown server id",
    QuorumCause.LEADER_HIDDEN: "one of {pods} is the leader, but none reports it{detail_note}",
    QuorumCause.NO_RECENT_RESPONSE: "no recent response from {pods}{detail_note}",
    QuorumCause.TIMED_OUT: "requests timed out for {all_pods}",
    QuorumCause.VOTERS_UNSEEN: "{detail} in another namespace (use --all-namespaces)",
    QuorumCause.TOO_FEW_UP: "only {count} voters up{weights_note}",
    QuorumCause.NO_OTHER_VOTER: "no other voter is up",
    QuorumCause.VOTER_LIST_UNKNOWN: "the voter list of {pods} is unknown ({detail})",
    QuorumCause.TOO_FEW_REMAINING: "only {count} voters in the voter list of {pods} would be up{own_weights_note}",
}


class QuorumReason(Struct, frozen=True):
    """Why a quorum is lost or unknown, or why a member cannot be removed."""

    cause: QuorumCause
    pods: tuple[str, ...] = ()
    detail: str = ""
    up: int = 0
    """The number of voters that are up, of those in `view`."""
    view: VoterView = VoterView()

    def describe(self) -> str:
        return _PHRASES[self.cause].format(
            pods=", ".join(self.pods),
            all_pods=join_names(self.pods),
            detail=self.detail,
            detail_note=f" ({self.detail})" if self.detail else "",
            count=f"{self.up}/{len(self.view.voters)}",
            weights_note=" (too few by groups and weights)" if self.view.has_groups else "",
            own_weights_note=" (no quorum by its groups and weights)" if self.view.has_groups else "",
        )
