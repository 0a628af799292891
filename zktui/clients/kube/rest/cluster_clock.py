"""The cluster's time, which zktui needs because it compares the cluster's timestamps with the present."""

import time
from email.utils import mktime_tz, parsedate_tz

from zktui.util.debug_log import kube_log
from zktui.util.system_clock import SystemClock

TOLERANCE = 2.0
"""The seconds by which the clock may differ from a Date header, which has only whole seconds, before it is set."""


class ClusterClock(SystemClock):
    """A clock whose `timestamp` follows the API server. It is this machine's own time for as long as the two agree."""

    def __init__(self) -> None:
        self._offset = 0.0

    def timestamp(self) -> float:
        return time.time() + self._offset

    def synchronize(self, date_header: str, request_seconds: float) -> None:
        """Compare the clock with the Date of a response that has just arrived. Safe to call from any thread."""
        server_time = _parse_date(date_header)
        if server_time is None:
            return

        # The server wrote the header at some moment during the request.
        earliest = server_time - TOLERANCE
        latest = server_time + request_seconds + TOLERANCE
        if earliest <= self.timestamp() <= latest:
            return

        local_time = time.time()
        if earliest <= local_time <= latest:
            self._offset = 0.0
        else:
            self._offset = server_time + 0.5 - local_time
        kube_log.debug("the API server's clock differs from this machine's by %+.0fs", self._offset)


def _parse_date(header: str) -> float | None:
    try:
        fields = parsedate_tz(header)
        return mktime_tz(fields) if fields is not None else None
    except ValueError, OverflowError:
        return None
