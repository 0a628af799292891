"""Advice for well-known errors, as ZooKeeper 3.4 to 3.9 word them. It accompanies a quote, and never replaces it."""

from __future__ import annotations

import re

_CHECK_MYID = "whether the volume has another member's myid, for example after a restore"
_ADVICE = {
    r"No snapshot found, but there are log entries": (
        "After an upgrade from ZooKeeper 3.4, start once with -Dzookeeper.snapshot.trust.empty=true. "
        "Otherwise the snapshots are lost: do not use that flag"
    ),
    r"Log directory has snapshot files|Snapshot directory has log files": (
        "Check whether dataDir and dataLogDir are swapped, or used to be the same directory"
    ),
    r"The current epoch, \S+ is older than the last zxid|The accepted epoch, \S+ is less than the current epoch": (
        "The epoch files do not match the data. Copy the data directory before you change anything in it"
    ),
    r"My id \d+ not in|No QuorumServer correspo\w+ to myid": (
        f"Its myid matches no server.N line. Check the list of servers, and {_CHECK_MYID}"
    ),
    r"BindException: Cannot assign requested address": (
        f"That address is not the pod's own. If it comes from a server.N line, check {_CHECK_MYID}"
    ),
    r"myid file is missing": "Check that the start script writes myid into dataDir",
    r"No space left on device": "Enlarge the volume, or free space on it",
    r"OutOfMemoryError: (?:Java heap space|GC overhead)": "Raise the heap size, and the memory limit with it",
    r"Certificate(?:Expired|NotYetValid)Exception|fatal alert: certificate_expired": (
        "Check the validity periods of the certificates"
    ),
    r"Failed to authenticate using SASL|Authentication failed against server": (
        "Check that its JAAS file has the credentials of the running members"
    ),
}


def find_advice(text: str) -> str:
    """Return the advice for a quoted text, without a final period, or ""."""
    return next((advice for pattern, advice in _ADVICE.items() if re.search(pattern, text)), "")
