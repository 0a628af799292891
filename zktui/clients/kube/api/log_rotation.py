"""Detects a log whose beginning the kubelet has rotated away.

The log API serves only a container's current file, and does not say that older ones exist. The only sign is a first
line that is later than both the container's start and the requested time.
"""

import re

from msgspec import Struct

from zktui.clients.kube.api.log_lines import to_since_time
from zktui.clients.kube.codec import structs
from zktui.util.text import parse_timestamp

HEAD_BYTES = 16_384
"""How much of a log's beginning is read for the check."""
START_GRACE = 5.0
"""Seconds that a container may take to write its first line."""
_SERVER_STARTUP_PATTERN = re.compile(r"ZooKeeper JMX enabled|Using config: |Reading configuration from: ")
_ROTATED_LOGS_HINT = "Kubernetes does not serve rotated logs. Check /var/log/pods on the node, or your log store"


class ContainerLifetime(Struct, frozen=True):
    """When a container started and exited, in seconds since the epoch. For a running container, `ended` is now."""

    started: float
    ended: float

    def may_lack_lines(self, since: float, first_stamp: str) -> bool:
        """Return whether lines between `since` and a line with this timestamp (empty for no line) may be missing."""
        first_line_at = parse_timestamp(first_stamp) or self.ended
        expected_by = max(since, self.started + START_GRACE)
        return first_line_at > expected_by


def find_lifetime(status: structs.ContainerStatus | None, now: float, *, previous: bool) -> ContainerLifetime | None:
    """Return the lifetime of the container whose log the kubelet serves, or None if the status does not have it.

    While a container waits to be restarted, the kubelet serves the log of the last one that exited.
    """
    if status is None:
        return None
    state = status.state
    if previous or state is None or (state.running or state.terminated) is None:
        state = status.last_state or structs.ContainerState()

    if state.running is not None:
        started = state.running.started_at
        finished = None
    elif state.terminated is not None:
        started = state.terminated.started_at
        finished = state.terminated.finished_at
    else:
        return None

    started_at = parse_timestamp(started)
    if not started_at:
        return None
    return ContainerLifetime(started=started_at, ended=parse_timestamp(finished) or now)


def describe_rotation(head: str, lifetime: ContainerLifetime, since: float) -> str:
    """Return why a log that begins with `head` lacks lines after `since`, or "" if it lacks none."""
    if not head:
        return f"the log is empty and may have just been rotated. {_ROTATED_LOGS_HINT}"
    stamps = (line.partition(" ")[0] for line in head.split("\n"))
    first = next((stamp for stamp in stamps if stamp[10:11] == "T"), "")
    # A server that was slow to start has a late first line too.
    if not first or not lifetime.may_lack_lines(since, first) or _SERVER_STARTUP_PATTERN.search(head):
        return ""
    start = to_since_time(first)
    return f"the log starts at {start}, so earlier lines were probably rotated. {_ROTATED_LOGS_HINT}"
