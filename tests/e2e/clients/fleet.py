"""Runs kazoo and Java clients, with default and with tuned settings, against the real cluster's ensemble.

Each of the four kinds is one process, because a JVM has one DNS cache. It runs in a private mount namespace whose
resolv.conf names the cluster's DNS server, so the clients resolve the members' names as a pod would.

Every session reads ten times a second, and prints `reply NUMBER TIME` or `expired NUMBER TIME` with the monotonic time.
The time without a reply includes the time that a client takes to notice a dead connection.
"""

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Generator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.e2e.clients.stats import ClientStats, compute_client_stats, parse_events
from tests.e2e.cluster import REPO_ROOT, Cluster, poll_until
from tests.e2e.nodes import CLUSTER_DOMAIN
from tests.e2e.quorum_monitor import CLIENT_PORT
from zktui.demo.kubelet import zk_distribution

HERE = Path(__file__).parent
CLIENTS_PER_MEMBER = 2
SETTINGS = ("default", "tuned")


@dataclass(frozen=True)
class ClientProcess:
    """The running clients of one kind."""

    library: str
    settings: str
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


@contextmanager
def run_clients(cluster: Cluster, members: Mapping[str, str], folder: Path) -> Generator[list[ClientStats]]:
    """Run the clients during the block, and then until all have a reply. The list is filled when the block exits.

    `members` maps pod names to addresses. Each member starts with the same number of clients of each kind.
    """
    hosts = ",".join(f"{name}.zk-hs.default.svc.{CLUSTER_DOMAIN}:{CLIENT_PORT}" for name in members)
    addresses = [*members.values()] * CLIENTS_PER_MEMBER
    programs = {"kazoo": [sys.executable, "-m", "tests.e2e.clients.kazoo_clients"], "Java": _compile_java(folder)}
    resolv_conf = str(cluster.folder / "node-1" / "resolv.conf")
    with_dns = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"', resolv_conf]
    stats: list[ClientStats] = []
    with ExitStack() as stack:
        kinds: list[ClientProcess] = []
        for library, program in programs.items():
            for settings in SETTINGS:
                output = folder / f"{library.lower()}-{settings}.events"
                process = stack.enter_context(_start([*with_dns, *program, settings, hosts, *addresses], output))
                kinds.append(ClientProcess(library, settings, len(addresses), process, output))
        _wait_for_replies(kinds)
        started_at = time.monotonic()
        yield stats
        # A client learns that its session has expired only when it reconnects. One that never does has an open gap.
        with suppress(TimeoutError):
            _wait_for_replies(kinds)
        ended_at = time.monotonic()
        stats += [
            compute_client_stats(kind.library, kind.settings, kind.output.read_text(), kind.count, started_at, ended_at)
            for kind in kinds
        ]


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
