"""The reasons that the rules in `core.zookeeper.quorum` give, and their wording."""

import enum

from msgspec import Struct

from zktui.core.zookeeper.types import VoterView
from zktui.util.text import join_names


@enum.unique
class QuorumCause(enum.Enum):
    """Each value is the cause's phrase, which `QuorumReason.describe` fills in."""

    PODS_UNREAD = "{error}"
    VOTERS_UNREAD = "the voter list has not been read"
    SEPARATE_SERVERS = "{all_pods} run in standalone mode with separate data, and are not an ensemble"
    DUPLICATE_IDS = "{servers}"
    NO_LEADER = "no leader"
    MULTIPLE_LEADERS = "multiple leaders ({pods})"
    LEADER_NOT_LISTED = "leader {pods} matches no server.N line"
    LEADER_ID_UNKNOWN = "leader {pods} has an unknown server id"
    LEADER_HIDDEN = "one of {pods} is the leader, but none reports it{error_note}"
    NO_RECENT_RESPONSE = "no recent response from {pods}{error_note}"
    TIMED_OUT = "requests timed out for {all_pods}"
    VOTERS_UNSEEN = "{servers} in another namespace (use --all-namespaces)"
    TOO_FEW_UP = "only {count} voters up{weights_note}"
    NO_OTHER_VOTER = "no other voter is up"
    VOTER_LIST_UNKNOWN = "the voter list of {pods} is unknown ({error})"
    TOO_FEW_REMAINING = "only {count} voters in the voter list of {pods} would be up{own_weights_note}"


class QuorumReason(Struct, frozen=True):
    """Why a quorum is lost or unknown, or why a member cannot be removed."""

    cause: QuorumCause
    pods: tuple[str, ...] = ()
    error: str = ""
    servers: str = ""
    """A clause about servers, which are identified by their ids."""
    up: int = 0
    """The number of voters that are up, of those in `view`."""
    view: VoterView = VoterView()

    def describe(self) -> str:
        return self.cause.value.format(
            pods=", ".join(self.pods),
            all_pods=join_names(self.pods),
            servers=self.servers,
            error=self.error,
            error_note=f" ({self.error})" if self.error else "",
            count=f"{self.up}/{len(self.view.voters)}",
            weights_note=" (too few by groups and weights)" if self.view.has_groups else "",
            own_weights_note=" (no quorum by its groups and weights)" if self.view.has_groups else "",
        )
