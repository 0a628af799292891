"""Rules that keep a member from being evicted with a grace period of zero.

With `gracePeriodSeconds: 0` the API server deletes the Pod object immediately, even if its containers still run. The
StatefulSet then creates a pod of the same name, and so a second server with the same myid, while the first may serve
and write for its full grace period. For other pods, zero means the same as in kubectl.
"""

from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import DrainAction, PodDrainVerdict
from zktui.safety.model.finding import Finding, FindingLevel, RemedyKind
from zktui.util.structs import replace

ZERO_GRACE_MESSAGE = (
    "--grace-period 0 is unsafe for ZooKeeper. The pod is deleted while its server still runs, "
    "so a second server with the same myid could start"
)


def without_zero_grace(options: Options) -> Options:
    """Return the options for classifying pods during a run, where a zero grace period does not refuse a server.

    The server is evicted with its own grace period instead.
    """
    return replace(options, grace_period=None) if options.grace_period == 0 else options


def refuse_zero_grace(member: PodDrainVerdict, options: Options) -> PodDrainVerdict:
    """Return the member's verdict, changed to REFUSE if it would be evicted with a zero grace period."""
    if options.grace_period != 0 or member.action is DrainAction.SKIP:
        return member
    stop = Finding(
        FindingLevel.STOP,
        ZERO_GRACE_MESSAGE,
        "omit --grace-period, or set it to 1 or more",
        code="zero-grace-period",
        remedy_kind=RemedyKind.OPTION,
    )
    return replace(member, action=DrainAction.REFUSE, findings=(stop, *member.findings))
