"""What a member's last response shows about its part in an election."""

from zktui.core.zookeeper.types import Member, ServerMode


def is_looking(member: Member) -> bool:
    """Return whether the server has no leader. A read-only server keeps looking for one too."""
    return member.role in (ServerMode.LOOKING, ServerMode.READ_ONLY)


def is_responding(member: Member) -> bool:
    """Return whether the server takes part in the ensemble or tries to, and is not being stopped."""
    return (member.report.has_serving_role or is_looking(member)) and not member.pod.is_terminating
