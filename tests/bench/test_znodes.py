"""Benchmarks with 100,000 and 1,000,000 znodes, against ZooKeeper's own client on the same server."""

import os
import subprocess
import sys
import time
from collections.abc import Generator, Sequence
from pathlib import Path

import pytest

from tests.bench import resource_usage, tools
from tests.bench.page import ResultsPage
from tests.bench.terminal import TerminalProgram
from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import ScenarioCluster
from tests.unit.clients.zookeeper.servers import LocalEnsemble
from zktui.clients.zookeeper.znode_connect import connect
from zktui.core.interfaces.znodes import ClientCredentials, ConnectionLostError, CreateOp, ZnodeClient
from zktui.demo.kubelet import zk_distribution
from zktui.znodes.acl import OPEN_ACL
from zktui.znodes.fetch import batched

FLAT_COUNT, TOTAL_COUNT, ZNODES_PER_PARENT = 100_000, 1_000_000, 1_000
ROUNDS = 3
LS_ROUNDS = 15
"""A listing takes under a second, so one round says little."""
SECTION = "Znodes, on one local server"
QUIET_LOGBACK_CONFIG = '<configuration><root level="OFF"/></configuration>'
FULL_JIT_OPTION = "-XX:TieredStopAtLevel=4"
"""The JVM's default, as in production. The servers of the other tests lower it to start sooner."""
MAX_MEMORY_MB = 300
REMOVED_MODULES = {
    "sre_constants.py": "from re import error\n",
    "distutils/util.py": "def strtobool(text):\n    return text.lower() in ('y', 'yes', 't', 'true', 'on', '1')\n",
}
"""Replacements for the modules that zk-shell imports and Python has removed, so that both tools run on one Python."""


@pytest.fixture(scope="module")
def distribution() -> zk_distribution.ZooKeeperDistribution:
    return zk_distribution.find_distribution(print)


@pytest.fixture(scope="module")
def server(
    distribution: zk_distribution.ZooKeeperDistribution, tmp_path_factory: pytest.TempPathFactory
) -> Generator[str]:
    """The address of a server with 1,000,000 znodes in /all and 100,000 in /many."""
    folder = tmp_path_factory.mktemp("znodes")
    (folder / "logback.xml").write_text(QUIET_LOGBACK_CONFIG)
    os.environ["_JAVA_OPTIONS"] = f"-Dlogback.configurationFile={folder / 'logback.xml'} -Xmx2g {FULL_JIT_OPTION}"
    servers = LocalEnsemble(distribution, folder, 1)
    try:
        address = "{}:{}".format(*servers.addresses["zk-0"])
        client = _connect_with_retry(address)
        for transaction in batched(_generate_creates(), lambda _: 0):
            client.commit(transaction)
        client.close()
        yield address
    finally:
        servers.stop()
        del os.environ["_JAVA_OPTIONS"]


@pytest.fixture(scope="module")
def zk_shell(tmp_path_factory: pytest.TempPathFactory) -> str:
    """The path of zk-shell, installed in its own virtual environment."""
    folder, uv = tmp_path_factory.mktemp("zk-shell") / "venv", [sys.executable, "-m", "uv", "-q"]
    subprocess.run([*uv, "venv", "-p", sys.executable, folder], check=True)
    subprocess.run([*uv, "pip", "install", "--compile", "-p", folder, "zk-shell==1.3.4"], check=True)
    (site_packages,) = folder.glob("lib/python*/site-packages")
    for name, source in REMOVED_MODULES.items():
        path = site_packages / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(source)
    return str(folder / "bin" / "zk-shell")


def _connect_with_retry(address: str) -> ZnodeClient:
    deadline = time.monotonic() + 60
    while True:
        try:
            return connect(address, ClientCredentials(writable=True))
        except ConnectionLostError:
            assert time.monotonic() < deadline
            time.sleep(0.2)


def _generate_creates() -> Generator[CreateOp]:
    yield CreateOp("/many", None, OPEN_ACL)
    yield from (CreateOp(f"/many/child-{n:06}", b"", OPEN_ACL) for n in range(FLAT_COUNT))
    yield CreateOp("/all", None, OPEN_ACL)
    for parent in range(TOTAL_COUNT // ZNODES_PER_PARENT):
        yield CreateOp(f"/all/{parent:04}", None, OPEN_ACL)
        yield from (
            CreateOp(f"/all/{parent:04}/{n:04}", b'{"number": %d}' % n, OPEN_ACL) for n in range(ZNODES_PER_PARENT - 1)
        )


def test_znode_reads(
    server: str, distribution: zk_distribution.ZooKeeperDistribution, zk_shell: str, page: ResultsPage, tmp_path: Path
) -> None:
    env = {**os.environ, "XDG_STATE_HOME": str(tmp_path), "HOME": str(tmp_path)}

    def run_zktui(*args: str) -> resource_usage.Cost:
        argv = [sys.executable, "-m", "zktui", "znode", *args, "--connect", server, "--rate", "1000000"]
        return resource_usage.measure_command(argv, env)

    def run_zkcli(*args: str) -> resource_usage.Cost:
        """A reply with 100,000 names exceeds the default `jute.maxbuffer` of zkCli.sh."""
        java = [str(distribution.java), "-Djute.maxbuffer=67108864", "-cp", distribution.classpath]
        return resource_usage.measure_command(
            [*java, "org.apache.zookeeper.ZooKeeperMain", "-server", server, *args], env
        )

    def run_zk_shell(line: str) -> resource_usage.Cost:
        return resource_usage.measure_command([zk_shell, server, "--run-once", line], env)

    def add_rows(label: str, ours: Sequence[resource_usage.Cost], others: dict[str, list[resource_usage.Cost]]) -> None:
        for name, unit, field in ((": time", "s", "wall"), (": memory", "MB", "megabytes")):
            baselines = {tool: [getattr(cost, field) for cost in other] for tool, other in others.items()}
            page.add(SECTION, f"{label}{name}", unit, [getattr(cost, field) for cost in ours], baselines)

    listed: list[resource_usage.Cost] = []
    others: dict[str, list[resource_usage.Cost]] = {"zkCli.sh": [], "zk-shell": []}
    for _ in range(page.get_rounds(LS_ROUNDS)):
        listed.append(run_zktui("ls", "/many"))
        others["zkCli.sh"].append(run_zkcli("ls", "/many"))
        others["zk-shell"].append(run_zk_shell("ls /many"))
    add_rows("`ls` of 100,000 children", listed, others)

    walked = [(run_zktui("du", "/many"), run_zk_shell("du /many")) for _ in range(page.get_rounds(ROUNDS))]
    add_rows("`du` of 100,000 znodes", [cost for cost, _ in walked], {"zk-shell": [other for _, other in walked]})
    export = ("export", "/all", "--file", str(tmp_path / "all.jsonl"))
    baseline_command = [sys.executable, "-m", "tests.bench.baseline_acls", server, str(TOTAL_COUNT)]
    for label, args in (
        ("`du` of 1,000,000 znodes", ("du", "/all")),
        ("`find` in 1,000,000 znodes", ("find", "/all", "--name", "/all/0999/0998")),
        ("`grep` in 1,000,000 znodes", ("grep", "998", "/all")),
        ("`export --no-acl` of 1,000,000 znodes", (*export, "--no-acl")),
        ("`export` of 1,000,000 znodes", export),
    ):
        cost = run_zktui(*args)
        baselines: dict[str, list[resource_usage.Cost]] = {}
        if args == export:
            baselines["raw socket, ACLs only"] = [resource_usage.measure_command(baseline_command, env)]
        add_rows(label, [cost], baselines)
        assert cost.megabytes < MAX_MEMORY_MB, label


def test_znode_browser(server: str, small_cluster: ScenarioCluster, page: ResultsPage) -> None:
    list_times, latencies, busy_latencies = [], [], []
    for _ in range(page.get_rounds(ROUNDS)):
        program = tools.start_zktui(env=tools.build_env(small_cluster))

        def press_and_wait(keys: str, text: str, program: TerminalProgram = program) -> float:
            pressed_at = program.press(keys)
            return program.wait(text, lambda screen: text in screen, since=pressed_at) - pressed_at

        program.wait("the members", tools.shows_roles)
        press_and_wait("3", "g go to")
        press_and_wait("L", "key password")
        press_and_wait(f"\t\t\t{server}\r", "many")
        press_and_wait("g/many\r", "Znodes  /many")
        press_and_wait("l", "to list all")
        list_times.append(press_and_wait("j\r", "child-000000"))
        press_and_wait("g/many/child-000000\r", "/many/child-000000")
        time.sleep(1)  # the prompt shows the path before the cursor has moved there
        latencies += [1000 * press_and_wait("j", f"/many/child-{n:06}") for n in range(1, 30)]
        press_and_wait("g/all\r", "Znodes  /all")
        press_and_wait("F0099\r", "/all/0001/0099")
        for _ in range(25):
            time.sleep(0.1)
            busy_latencies += [
                1000 * press_and_wait("j", "▸ /all/0001/0099"),
                1000 * press_and_wait("k", "▸ /all/0000/0099"),
            ]
        assert "per second" in program.read_screen(), "the search finished before the measurement did"
        program.close("q")
    print_row = page.rows.get(SECTION, [None])[0]
    page.add(SECTION, "List 100,000 children in the UI", "s", list_times, print_row and print_row.baselines)
    page.add(SECTION, "Key press among 100,000 children", "ms", latencies)
    page.add(SECTION, "Key press during a search of 1,000,000 znodes", "ms", busy_latencies)


@pytest.mark.timeout(16 * CLUSTER_DEADLINE)
def test_znode_changes(server: str, page: ResultsPage, tmp_path: Path) -> None:
    environment = {**os.environ, "XDG_STATE_HOME": str(tmp_path)}
    for label, argv in (
        ("`cp` of 1,000,000 znodes", ("cp", "/all", "/copy")),
        ("`rm -r` of 1,000,000 znodes", ("rm", "-r", "/copy", "--yes")),
        ("`undo` of that deletion", ("undo", "--yes")),
    ):
        cost = resource_usage.measure_command(
            [sys.executable, "-m", "zktui", "znode", *argv, "--connect", server], environment
        )
        page.add(SECTION, f"{label}: time", "s", [cost.wall])
        page.add(SECTION, f"{label}: memory", "MB", [cost.megabytes])
        assert cost.megabytes < MAX_MEMORY_MB, label
