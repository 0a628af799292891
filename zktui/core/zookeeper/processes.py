"""Lists a container's processes to find the server and its ancestors.

A command line can hold a password in any form, so only the arguments that zktui evaluates leave the pod.
"""

import re
import shlex
from collections.abc import Sequence
from itertools import pairwise
from pathlib import PurePosixPath

from msgspec import Struct

SERVER_MAIN_CLASSES = ("QuorumPeerMain", "ZooKeeperServerMain", "ZooKeeperStarter", "HQuorumPeer")
"""The main classes of ZooKeeper (ensemble and standalone), of some Pulsar releases, and of HBase."""
INIT_PROGRAMS = ("tini", "dumb-init", "docker-init", "catatonit", "s6-svscan", "pause")
"""Programs designed to run as PID 1, which forward signals and reap orphans."""

_PROC_LISTING_SCRIPT = r"""for d in /proc/[0-9]*; do
c=$(tr "\0\n" "  " <$d/cmdline) && read -r s <$d/stat && u=$(stat -c %U $d) || continue
s=${s##*) }; s=${s#* }
[ -z "$c" ] || printf "%s\n" "$u ${d#/proc/} ${s%% *} 0 - - - $c"
done 2>/dev/null"""
"""Prints the columns of `ps -ef` from /proc, for the many images that have no `ps`, or only that of BusyBox."""

_MAIN_CLASS_PATTERN = f"[a-z.]*({'|'.join(SERVER_MAIN_CLASSES)})"
_PUBLIC_ARGUMENT_PATTERNS = (
    f"{_MAIN_CLASS_PATTERN}( [^ ]+)?",
    "(-cp|-classpath|--class-path|--config)[ =][^ ]+",
    r"(-c|trap)\b",
    "(-Xmx|--heap=|-XX:MaxRAMPercentage=)[^ ]+",
    r"-D(log(back|4j2?).configuration(File)?|java.security.properties|sun.net.inetaddr.ttl|hbase.home.dir)=[^ ]+",
    "-Dzookeeper.((secureC|c)lientPort(Address)?|admin.(serverPort|enableServer)|serverCnxnFactory)=[^ ]+",
    "-D(zookeeper|hbase|kafka)[.]([a-z]+[.])?([a-z]*logs?|logger|threshold|level)([.][A-Za-z]+)?=([^ ]*, )*[^ ]*",
)
"""Extended regular expressions for the arguments that leave the pod. A rule that needs another one adds it here."""
_COLUMNS_PATTERN = "^[^ ]+ +([0-9]+) +[0-9]+( +[^ ]+){4} +"
"""Matches the columns before the command. The first group is the PID."""

PROCESS_FUNCTIONS = (
    f"raw() {{ ps -efww 2>/dev/null || sh -c {shlex.quote(_PROC_LISTING_SCRIPT)}; }}\n"
    f"processes() {{ raw | grep -a -o -E '{_COLUMNS_PATTERN}[^ ]+| ({'|'.join(_PUBLIC_ARGUMENT_PATTERNS)})'; }}"
)
"""Defines the shell function `processes`, whose output `parse_processes` reads."""
PROCESSES_COMMAND = ("sh", "-c", f"{PROCESS_FUNCTIONS}\nprocesses")
FIND_CONFIG_SCRIPT = (
    rf"raw | sed -n -E -e 's/{_COLUMNS_PATTERN}([^ ]*\/)?java( .*)? {_MAIN_CLASS_PATTERN} ([^ ]+).*/"
    r"\/proc\/\1\/cwd\/\6/p' | head -n 1 | sed -E -e 's/^\/proc\/[0-9]+\/cwd\/\//\//'"
)
"""Prints the path of the first server's `config_file`, as `resolve_path` gives it. It needs `PROCESS_FUNCTIONS`."""

_PS_LINE_PATTERN = re.compile(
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
        """Whether this is the server's JVM, as opposed to a shell whose command line names the main class."""
        return self.program == "java" and any(word.endswith(SERVER_MAIN_CLASSES) for word in self.command.split())

    @property
    def config_file(self) -> str:
        """The first argument of the main class, or "" if there is none or the process is not a server."""
        for word, following in pairwise(self.command.split()):
            if word.endswith(SERVER_MAIN_CLASSES) and self.is_server:
                return following
        return ""

    def resolve_path(self, name: str) -> str:
        """Return the path of a file as this process sees it. A relative name is resolved in its working directory."""
        return name if name.startswith("/") else f"/proc/{self.pid}/cwd/{name}"


def parse_processes(listing: str) -> tuple[Process, ...]:
    """Parse `ps -ef` output (UID PID PPID C STIME TTY TIME CMD), omitting `ps` itself.

    A line that starts with a space continues the one before it, as in the output of `PROCESSES_COMMAND`.
    """
    processes: list[Process] = []
    for line in listing.replace("\n ", " ").splitlines():
        if match := _PS_LINE_PATTERN.match(line):
            processes.append(Process(match["user"], int(match["pid"]), int(match["parent"]), match["command"]))
    return tuple(process for process in processes if process.program != "ps")


def filter_server_processes(processes: Sequence[Process]) -> tuple[Process, ...]:
    return tuple(p for p in processes if p.is_server)


def list_ancestry(processes: Sequence[Process], process: Process) -> tuple[Process, ...]:
    """Return the process and its ancestors, the topmost first."""
    by_pid = {p.pid: p for p in processes}
    ancestry = [process]
    while (parent := by_pid.get(ancestry[0].parent)) is not None and parent not in ancestry:
        ancestry.insert(0, parent)
    return tuple(ancestry)
