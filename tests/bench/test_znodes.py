"""Znodes by the hundred thousand and by the million, beside ZooKeeper's own client on the same server."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Generator, Sequence
from pathlib import Path

import pytest

from tests.bench import resource_usage, tools
from tests.bench.page import Page
from tests.bench.terminal import Watched
from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import Stage
from tests.unit.clients.zookeeper.servers import ZooKeepers
from zktui.clients.zookeeper.znode_connect import connect
from zktui.core.interfaces.znodes import ClientCredentials, ConnectionLostError, CreateOp, ZnodeClient
from zktui.demo.kubelet import zk_distribution
from zktui.znodes.acl import OPEN_ACL
from zktui.znodes.fetch import batched

MANY, ALL, EACH = 100_000, 1_000_000, 1_000
ROUNDS = 3
PART = "Znodes, one server on loopback"
QUIET = '<configuration><root level="OFF"/></configuration>'
OPTIMISING = "-XX:TieredStopAtLevel=4"
"""The JVM's default, as servers run. Those of the tests turn it off to start sooner."""
MEMORY = 300
"""Megabytes."""


@pytest.fixture(scope="module")
def found() -> zk_distribution.ZooKeeperDistribution:
    return zk_distribution.find_distribution(print)


@pytest.fixture(scope="module")
def server(found: zk_distribution.ZooKeeperDistribution, tmp_path_factory: pytest.TempPathFactory) -> Generator[str]:
    """With a million znodes in /all, and 100,000 in /many."""
    folder = tmp_path_factory.mktemp("znodes")
    (folder / "logback.xml").write_text(QUIET)
    os.environ["_JAVA_OPTIONS"] = f"-Dlogback.configurationFile={folder / 'logback.xml'} -Xmx2g {OPTIMISING}"
    servers = ZooKeepers(found, folder, 1)
    try:
        address = "{}:{}".format(*servers.addresses["zk-0"])
        link = _connected(address)
        for transaction in batched(_filling(), lambda _: 0):
            link.commit(transaction)
        link.close()
        yield address
    finally:
        servers.stop()
        del os.environ["_JAVA_OPTIONS"]


@pytest.fixture(scope="module")
def zk_shell(tmp_path_factory: pytest.TempPathFactory) -> str:
    """In an environment of its own."""
    folder, uv = tmp_path_factory.mktemp("zk-shell") / "venv", [sys.executable, "-m", "uv", "-q"]
    subprocess.run([*uv, "venv", "-p", sys.executable, folder], check=True)
    subprocess.run([*uv, "pip", "install", "--compile", "-p", folder, "zk-shell==1.3.4"], check=True)
    return str(folder / "bin" / "zk-shell")


def _connected(address: str) -> ZnodeClient:
    deadline = time.monotonic() + 60
    while True:
        try:
            return connect(address, ClientCredentials(writable=True))
        except ConnectionLostError:
            assert time.monotonic() < deadline
            time.sleep(0.2)


def _filling() -> Generator[CreateOp]:
    yield CreateOp("/many", None, OPEN_ACL)
    yield from (CreateOp(f"/many/child-{n:06}", b"", OPEN_ACL) for n in range(MANY))
    yield CreateOp("/all", None, OPEN_ACL)
    for folder in range(ALL // EACH):
        yield CreateOp(f"/all/{folder:04}", None, OPEN_ACL)
        yield from (CreateOp(f"/all/{folder:04}/{n:04}", b'{"number": %d}' % n, OPEN_ACL) for n in range(EACH - 1))


def test_znodes(
    server: str, found: zk_distribution.ZooKeeperDistribution, zk_shell: str, page: Page, tmp_path: Path
) -> None:
    where = {**os.environ, "XDG_STATE_HOME": str(tmp_path), "HOME": str(tmp_path)}

    def ours(*words: str) -> resource_usage.Cost:
        typed = [sys.executable, "-m", "zktui", "znode", *words, "--connect", server, "--rate", "1000000"]
        return resource_usage.command(typed, where)

    def theirs(*words: str) -> resource_usage.Cost:
        """A reply of a hundred thousand names is more than zkCli.sh takes as it comes."""
        java = [str(found.java), "-Djute.maxbuffer=67108864", "-cp", found.classpath]
        return resource_usage.command([*java, "org.apache.zookeeper.ZooKeeperMain", "-server", server, *words], where)

    def shell(line: str) -> list[resource_usage.Cost]:
        return [resource_usage.command([zk_shell, server, "--run-once", line], where)]

    def add(what: str, mine: Sequence[resource_usage.Cost], others: dict[str, list[resource_usage.Cost]]) -> None:
        for name, unit, each in (("", "s", "wall"), (", memory", "MB", "megabytes")):
            beside = {tool: [getattr(cost, each) for cost in other] for tool, other in others.items()}
            page.add(PART, f"{what}{name}", unit, [getattr(cost, each) for cost in mine], beside)

    rounds = page.rounds(ROUNDS)
    listed = [(ours("ls", "/many"), theirs("ls", "/many")) for _ in range(rounds)]
    others = {"zkCli.sh": [other for _, other in listed], "zk-shell": shell("ls /many")}
    add("print 100,000 children", [one for one, _ in listed], others)
    walked = [(ours("du", "/many"), *shell("du /many")) for _ in range(rounds)]
    add("walk 100,000 znodes (`du`)", [one for one, _ in walked], {"zk-shell": [other for _, other in walked]})
    export = ("export", "/all", "--file", str(tmp_path / "all.jsonl"))
    bare = [sys.executable, "-m", "tests.bench.baseline_acls", server, str(ALL)]
    for what, words in (
        ("walk 1,000,000 znodes (`du`)", ("du", "/all")),
        ("find one of 1,000,000", ("find", "/all", "--name", "/all/0999/0998")),
        ("export 1,000,000 (`--no-acl`)", (*export, "--no-acl")),
        ("export 1,000,000 with their ACLs", export),
    ):
        cost = ours(*words)
        add(
            what,
            [cost],
            {"a bare socket, the ACLs alone": [resource_usage.command(bare, where)]} if words == export else {},
        )
        assert cost.megabytes < MEMORY, what


def test_browser(server: str, small: Stage, page: Page) -> None:
    listed, answers, busy = [], [], []
    for _ in range(page.rounds(ROUNDS)):
        program = tools.zktui(where=tools.environment(small))

        def then(keys: str, words: str, program: Watched = program) -> float:
            pressed = program.press(keys)
            return program.wait(words, lambda screen: words in screen, since=pressed) - pressed

        program.wait("the members", tools.roles)
        then("3", "g go to")
        then("L", "key password")
        then(f"\t\t\t{server}\r", "many")
        then("g/many\r", "Znodes  /many")
        then("l", "lists all")
        listed.append(then("j\r", "child-000000"))
        then("g/many/child-000000\r", "/many/child-000000")
        time.sleep(1)  # the prompt shows the path before the cursor is there
        answers += [1000 * then("j", f"/many/child-{n:06}") for n in range(1, 30)]
        then("g/all\r", "Znodes  /all")
        then("F0099\r", "/all/0001/0099")
        for _ in range(25):
            time.sleep(0.1)
            busy += [1000 * then("j", "▸ /all/0001/0099"), 1000 * then("k", "▸ /all/0000/0099")]
        assert "a second" in program.screen(), "the search still runs"
        program.close("q")
    printed = page.rows.get(PART, [None])[0]
    page.add(PART, "100,000 children on screen", "s", listed, printed and printed.beside)
    page.add(PART, "from a key to its paint among them", "ms", answers)
    page.add(PART, "the same while 1,000,000 are searched", "ms", busy)


@pytest.mark.timeout(16 * CLUSTER_DEADLINE)
def test_changes(server: str, page: Page, tmp_path: Path) -> None:
    environment = {**os.environ, "XDG_STATE_HOME": str(tmp_path)}
    for label, argv in (
        ("copy 1,000,000", ("cp", "/all", "/copy")),
        ("delete 1,000,000", ("rm", "-r", "/copy", "--yes")),
        ("undo that", ("undo", "--yes")),
    ):
        cost = resource_usage.command([sys.executable, "-m", "zktui", "znode", *argv, "--connect", server], environment)
        page.add(PART, label, "s", [cost.wall])
        page.add(PART, f"{label}, memory", "MB", [cost.megabytes])
        assert cost.megabytes < MEMORY, label
