"""What `ps -ef` says of a container's processes: which of them is the server, and who stands above it."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import PurePosixPath

from msgspec import Struct

SERVERS = ("QuorumPeerMain", "ZooKeeperServerMain", "ZooKeeperStarter", "HQuorumPeer")
"""Main classes: ZooKeeper's own, for an ensemble and for one server; of some releases of Pulsar; and HBase's."""
INITS = ("tini", "dumb-init", "docker-init", "catatonit", "s6-svscan", "pause")
"""Programs made to be process 1: they pass signals on, and take in what is orphaned."""

LISTING = ("ps", "-efww")
FROM_PROC = (
    "sh",
    "-c",
    r"""for d in /proc/[0-9]*; do
  c=$(tr '\0' ' ' < $d/cmdline) && read -r s < $d/stat && u=$(stat -c %U $d) || continue
  s=${s##*) }; s=${s#* }
  [ -z "$c" ] || echo "$u ${d#/proc/} ${s%% *} 0 - - - $c"
done 2>/dev/null""",
)
"""The same columns, for the many images that have a shell and no `ps`."""

_LINE = re.compile(
    r"^(?P<user>\S+)\s+(?P<pid>\d+)\s+(?P<parent>\d+)\s+\S+\s+(?P<start>\S+)\s+\S+\s+\S+\s+(?P<command>\S.*)$"
)


class Process(Struct, frozen=True):
    user: str
    pid: int
    parent: int
    command: str

    @property
    def program(self) -> str:
        return PurePosixPath(self.command.split()[0]).name

    @property
    def is_server(self) -> bool:
        """The JVM itself, not a shell whose command line names its class."""
        return self.program == "java" and any(word.endswith(SERVERS) for word in self.command.split())

    @property
    def operand(self) -> str:
        """What its main class is given first: the configuration file. Empty where it is no server, or has none."""
        words = self.command.split()
        after = (words[n + 1] for n, word in enumerate(words[:-1]) if word.endswith(SERVERS))
        return next(after, "") if self.is_server else ""

    def path(self, name: str) -> str:
        """A file as the process sees it, which may have named it from the folder that it works in."""
        return name if name.startswith("/") else f"/proc/{self.pid}/cwd/{name}"


def processes_in(listing: str) -> tuple[Process, ...]:
    """Of `ps -ef` (UID PID PPID C STIME TTY TIME CMD), without that very ps."""
    found = [_LINE.match(line) for line in listing.splitlines()]
    all_of = [Process(m["user"], int(m["pid"]), int(m["parent"]), m["command"]) for m in found if m is not None]
    return tuple(p for p in all_of if p.program != "ps")


def servers_of(processes: Sequence[Process]) -> tuple[Process, ...]:
    return tuple(p for p in processes if p.is_server)


def line_of(processes: Sequence[Process], process: Process) -> tuple[Process, ...]:
    """The process and those above it, the uppermost first."""
    by_pid = {p.pid: p for p in processes}
    line = [process]
    while (above := by_pid.get(line[0].parent)) is not None and above not in line:
        line.insert(0, above)
    return tuple(line)
