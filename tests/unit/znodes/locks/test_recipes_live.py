"""What zktui says of the locks that real Curator and kazoo clients hold. The clients report who has acquired them."""

import shutil
import subprocess
import threading
import time
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NoNodeError

from tests.deadline import CLUSTER_DEADLINE
from tests.tables import for_each, row
from tests.unit.clients.zookeeper.releases import with_curator
from tests.unit.clients.zookeeper.servers import LocalEnsemble
from zktui.core.interfaces import BrowserError
from zktui.core.zookeeper.types import Stat
from zktui.demo.kubelet import zk_distribution
from zktui.znodes.locks import describe_queue

pytestmark = [pytest.mark.heavy, pytest.mark.slow]
NAMES = ("ann", "bob", "cy", "dee")


@pytest.fixture(scope="module")
def distribution():
    try:
        return zk_distribution.find_distribution(print)
    except zk_distribution.MissingSoftwareError as error:
        pytest.skip(str(error))


@pytest.fixture(scope="module")
def witness(distribution, tmp_path_factory):
    servers = LocalEnsemble(distribution, tmp_path_factory.mktemp("zookeeper"), 1)
    client = KazooClient(servers.hosts["zk-0"], connection_retry={"max_tries": -1, "max_delay": 0.2})
    try:
        client.start(CLUSTER_DEADLINE)
        yield client
    finally:
        client.stop()
        client.close()
        servers.stop()


@pytest.fixture(scope="module")
def curator(distribution, witness):
    """Yield a function that starts a contender, and the set of (path, name) that have acquired their lock."""
    if shutil.which("javac") is None:
        pytest.skip("running a Java source file needs a JDK")
    source = Path(__file__).with_name("Contenders.java")
    command = [distribution.java, "-cp", with_curator(distribution).classpath, source, witness.hosts[0][0]]
    acquired = set()
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:

        def read_output():
            for line in process.stdout:
                if line.startswith("acquired "):
                    acquired.add(tuple(line.split()[1:]))

        reader = threading.Thread(target=read_output)
        reader.start()
        yield (lambda *words: print(*words, file=process.stdin, flush=True)), acquired
        process.kill()
        reader.join()


@pytest.fixture
def kazoo(witness):
    """Yield the same as `curator`."""
    acquired = set()
    clients = []

    def acquire(client, name, recipe, path):
        with suppress(KazooException):
            if recipe == "election":
                client.Election(path, name).lock.acquire()
            elif recipe == "semaphore":
                client.Semaphore(path, name, max_leases=2).acquire()
            else:
                {"mutex": client.Lock, "read": client.ReadLock, "write": client.WriteLock}[recipe](path, name).acquire()
            acquired.add((path, name))

    def start(*words):
        clients.append(KazooClient(witness.hosts[0][0]))
        clients[-1].start(CLUSTER_DEADLINE)
        threading.Thread(target=acquire, args=(clients[-1], *words), daemon=True).start()

    yield start, acquired
    for client in clients:
        client.stop()
        client.close()


class Reader:
    def __init__(self, client):
        self._client = client

    async def get(self, path):
        try:
            data, stat = self._client.get(path)
        except NoNodeError:
            raise BrowserError(path, not_found=True) from None
        return SimpleNamespace(path=path, data=data, stat=Stat(*stat))

    stat = get

    async def get_children(self, path):
        return SimpleNamespace(names=self._client.get_children(path))


def to_name(data):
    """kazoo's semaphore writes the `repr` of its name's bytes into its lock."""
    return data.decode().removeprefix("b'").removesuffix("'")


async def read_name(znode):
    return to_name(znode.data)


def list_owners(client, path):
    """Return the names in the ephemeral znodes at or below a path."""
    try:
        data, stat = client.get(path)
        children = client.get_children(path)
    except NoNodeError:
        return set()
    names = {to_name(data)} if stat.ephemeralOwner else set()
    return names.union(*(list_owners(client, f"{path}/{child}") for child in children))


def wait_until(condition):
    deadline = time.monotonic() + CLUSTER_DEADLINE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


@for_each(
    {
        "Curator's mutex": row("curator mutex mutex", holders=1, line="Lock held by ann; 1 waiting: bob"),
        "Curator's latch": row("curator latch latch", holders=1, line="Leader is ann; 1 waiting: bob"),
        "Curator's readers": row(
            "curator read read write read", holders=2, line="Read lock held by ann, bob; 2 waiting: cy, dee"
        ),
        "Curator's writer": row("curator write read", holders=1, line="Lock held by ann; 1 waiting: bob"),
        "Curator's writer that reads": row(
            "curator write-and-read write", holders=1, line="Entries in order: ann, ann, bob"
        ),
        "the queue of Curator's semaphore mutex": row(
            "curator semaphore-mutex semaphore-mutex semaphore-mutex",
            holders=1,
            suffix="/locks",
            line="Waiting for a semaphore, in order: bob, cy",
        ),
        "Curator's semaphore": row(
            "curator semaphore semaphore", holders=2, suffix="/leases", line="Semaphore held by ann, bob; no waiters"
        ),
        "Curator's semaphore with a waiter": row(
            "curator semaphore semaphore semaphore", holders=2, suffix="/leases", line="Entries in order: ann, bob, cy"
        ),
        "kazoo's lock": row("kazoo mutex mutex", holders=1, line="Lock held by ann; 1 waiting: bob"),
        "kazoo's election": row("kazoo election election", holders=1, line="Lock held by ann; 1 waiting: bob"),
        "kazoo's readers": row(
            "kazoo read read write read", holders=2, line="Read lock held by ann, bob; 2 waiting: cy, dee"
        ),
        "the queue of kazoo's semaphore": row(
            "kazoo semaphore semaphore semaphore",
            holders=2,
            suffix="-__lock__",
            line="Waiting for a semaphore, in order: cy",
        ),
    },
    suffix="",
)
async def test_holders_and_waiters(request, witness, tmp_path, case, holders, suffix, line):
    library, *recipes = case.split()
    start, acquired = request.getfixturevalue(library)
    root = f"/{tmp_path.name}"
    path = f"{root}/job"
    for position, (name, recipe) in enumerate(zip(NAMES, recipes, strict=False)):
        start(name, recipe, path)
        if position < holders:
            wait_until(lambda name=name: (path, name) in acquired)
        else:
            wait_until(lambda name=name: name in list_owners(witness, root))
    if suffix == "/leases":
        wait_until(lambda: len(witness.get_children(path + suffix)) == len(recipes))

    reader = Reader(witness)
    znode = await reader.get(path + suffix)
    assert await describe_queue(reader, read_name, znode, witness.get_children(znode.path)) == line
    assert {name for lock, name in acquired if lock == path} == set(NAMES[:holders])
