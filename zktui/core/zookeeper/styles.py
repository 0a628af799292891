"""The emphasis of roles and of a quorum's state, which the commands and the UI share."""

from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.util.document import TextStyle

_ROLE_STYLES = {
    ServerMode.LEADER: TextStyle.LEADER,
    ServerMode.FOLLOWER: TextStyle.GOOD,
    ServerMode.OBSERVER: TextStyle.GOOD,
    ServerMode.STANDALONE: TextStyle.GOOD,
    ServerMode.READ_ONLY: TextStyle.WARNING,
    ServerMode.LOOKING: TextStyle.WARNING,
    ServerMode.UNREACHABLE: TextStyle.BAD,
    ServerMode.UNKNOWN: TextStyle.MUTED,
}


def get_role_style(member: Member) -> TextStyle:
    return TextStyle.BAD if member.report.separate else _ROLE_STYLES[member.role]


def get_quorum_style(quorum: QuorumStatus) -> TextStyle:
    if quorum.health is QuorumHealth.NO_QUORUM:
        return TextStyle.BAD
    has_spare_voter = quorum.health is QuorumHealth.QUORUM and quorum.failure_tolerance
    return TextStyle.GOOD if has_spare_voter else TextStyle.WARNING
