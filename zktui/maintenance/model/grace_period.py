"""No member is evicted without any grace.

With `gracePeriodSeconds: 0` the API server deletes the Pod object at once, whatever still runs on its node. The
StatefulSet then makes a pod of the same name, and so a second server with the same myid, while the first may serve and
write for its full grace. For other pods it means what it means to kubectl.
"""

from __future__ import annotations

from msgspec.structs import replace

from zktui.maintenance.model.run import Finding, Level, Needs, Options, PodVerdict, Verdict

WHY = (
    "--grace-period 0 deletes the Pod at once, while its server may run on for its full grace: "
    "a second server with the same myid could start"
)


def grace_of(options: Options, *, server: bool) -> int | None:
    """Seconds with which a run evicts this pod; None: its own. `server`: a ZooKeeper server, of whatever ensemble.

    A review lets no run begin that would evict a server with 0. But one may have come since, and an earlier version
    began such runs, which can be resumed.
    """
    return None if server and options.grace_period == 0 else options.grace_period


def once_begun(options: Options) -> Options:
    """What a run sorts pods by: by then no server is refused for its grace, but has its own."""
    return replace(options, grace_period=None) if options.grace_period == 0 else options


def with_its_grace(member: PodVerdict, options: Options) -> PodVerdict:
    """A member's verdict, refused where it would be evicted with no grace."""
    if options.grace_period != 0 or member.verdict is Verdict.STAY:
        return member
    stop = Finding(Level.STOP, WHY, "--grace-period of 1 or more, or none", "no-grace", needs=Needs.OPTION)
    return replace(member, verdict=Verdict.REFUSE, findings=(stop, *member.findings))
