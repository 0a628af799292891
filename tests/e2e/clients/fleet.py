"""Runs kazoo and Java clients against the real cluster's ensemble, through its Service and by the pods' names.

Each kind of client is one process on the client machine, because a JVM has one DNS cache.

Every session reads ten times a second, and prints `reply NUMBER TIME` or `expired NUMBER TIME` with the monotonic time.
The time without a reply includes the time that a client takes to notice a dead connection.
"""

import subprocess
import sys
import time
from collections.abc import Generator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.e2e.clients.machine import run_client_machine
from tests.e2e.clients.stats import ClientStats, measure_clients, parse_events
from tests.e2e.cluster import REPO_ROOT, Cluster, poll_until
from tests.e2e.nodes import CLUSTER_DOMAIN
from tests.e2e.quorum_monitor import CLIENT_PORT
from zktui.demo.kubelet import zk_distribution

HERE = Path(__file__).parent
CLIENTS_PER_MEMBER = 2
SERVER_IDS = (1, 2, 3)
HOSTS = {
    "Service": f"zk-cs.default.svc:{CLIENT_PORT}",
    "pod names": ",".join(f"zk-{myid - 1}.zk-hs.default.svc.{CLUSTER_DOMAIN}:{CLIENT_PORT}" for myid in SERVER_IDS),
}
KINDS = (("default", "Service"), ("default", "pod names"), ("tuned", "pod names"))
"""The settings and the address of each kind of client."""


@dataclass(frozen=True)
class ClientProcess:
    """The running clients of one kind."""

    library: str
    settings: str
    address: str
    count: int
    process: subprocess.Popen[bytes]
    output: Path

    def has_replies_since(self, since: float) -> bool:
        """Return whether every client has had a reply since this time. Fail if the process has exited."""
        assert self.process.poll() is None, (
            f"the clients exited:\n{self.output.with_suffix('.log').read_text()[-2000:]}"
        )
        replies = parse_events(self.output.read_text(), "reply")
        return sum(times[-1] > since for times in replies.values()) == self.count


@dataclass
class Fleet:
    """All running clients. `stats` is filled when they have ended."""

    kinds: list[ClientProcess] = field(default_factory=list)
    stats: list[ClientStats] = field(default_factory=list)


@contextmanager
def run_clients(cluster: Cluster, folder: Path, kinds_to_run: Sequence[tuple[str, str]] = KINDS) -> Generator[Fleet]:
    """Run the clients during the block, and then until all have a reply.

    Each member starts with the same number of clients of each kind.
    """
    server_ids = [*map(str, SERVER_IDS)] * CLIENTS_PER_MEMBER
    programs = {"kazoo": [sys.executable, "-m", "tests.e2e.clients.kazoo_clients"], "Java": _compile_java(folder)}
    fleet = Fleet()
    kinds = fleet.kinds
    with ExitStack() as stack:
        on_machine = stack.enter_context(run_client_machine(cluster))
        for library, program in programs.items():
            for settings, address in kinds_to_run:
                output = folder / f"{library}-{settings}-{address}.events".lower().replace(" ", "-")
                command = [*on_machine, *program, settings, HOSTS[address], *server_ids]
                process = stack.enter_context(_start(command, output))
                kinds.append(ClientProcess(library, settings, address, len(server_ids), process, output))
        _wait_for_replies(kinds)
        started_at = time.monotonic()
        yield fleet
        # A client learns that its session has expired only when it reconnects. One that never does has an open gap.
        with suppress(TimeoutError):
            _wait_for_replies(kinds)
        ended_at = time.monotonic()
        for kind in kinds:
            expired, gaps = measure_clients(kind.output.read_text(), kind.count, started_at, ended_at)
            fleet.stats.append(ClientStats(kind.library, kind.settings, kind.address, expired, gaps))


def _wait_for_replies(kinds: list[ClientProcess]) -> None:
    now = time.monotonic()
    poll_until("a reply to every client", lambda: all(kind.has_replies_since(now) for kind in kinds), CLUSTER_DEADLINE)


def _compile_java(folder: Path) -> list[str]:
    """Compile the Java clients against the jars of the cluster's image, and return the command that runs them."""
    java, classes = zk_distribution.find_java().resolve(), folder / "classes"
    jars = str(zk_distribution.get_cache_dir() / "lib" / "*")
    javac = [java.with_name("javac"), "-proc:none", "-cp", jars, "-d", classes, *HERE.glob("*.java")]
    result = subprocess.run(javac, capture_output=True, text=True, timeout=CLUSTER_DEADLINE, check=False)
    assert result.returncode == 0, result.stderr
    # The optimizing compiler would take CPU time from the cluster under test.
    options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", f"-Dlogback.configurationFile={HERE / 'logback.xml'}"]
    return [str(java), *options, "-cp", f"{classes}:{jars}", "JavaClients"]


@contextmanager
def _start(command: list[str], output: Path) -> Generator[subprocess.Popen[bytes]]:
    """Run the command during the block. It also exits if this process is killed, because that closes its stdin."""
    with (
        output.open("wb") as events,
        output.with_suffix(".log").open("wb") as log,
        subprocess.Popen(command, cwd=REPO_ROOT, stdin=subprocess.PIPE, stdout=events, stderr=log) as process,
    ):
        try:
            yield process
        finally:
            process.kill()
            process.wait(DEADLINE)
