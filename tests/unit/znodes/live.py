"""`zktui znode` against one real server, with a kazoo superuser as the witness."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from kazoo.client import KazooClient
from kazoo.retry import KazooRetry
from kazoo.security import ACL, Id, make_digest_acl_credential

from tests.deadline import CLUSTER_DEADLINE
from tests.unit.clients.zookeeper.releases import find_release
from tests.unit.clients.zookeeper.servers import ZooKeepers
from zktui.cli.commands.znode import build_handler
from zktui.cli.handlers.znode.common import ZnodeRequest, run_in_thread
from zktui.cli.parser import build_parser
from zktui.clients.zookeeper.znode_connect import connect
from zktui.config.settings import Settings
from zktui.core.interfaces.znodes import ClientCredentials, Login
from zktui.util.errors import ZktuiError

PASSWORD = "secret"
OPEN = "world:anyone:cdrwa"
ANN, BOB = (f"digest:{make_digest_acl_credential(user, PASSWORD)}" for user in ("ann", "bob"))
DEFAULT_MAX_BUFFER = 1_048_575
_PERMISSIONS = {"c": 4, "d": 8, "r": 1, "w": 2, "a": 16}
_PARSER = build_parser()


class Seen(NamedTuple):
    """A znode as the witness sees it."""

    data: bytes | None
    acl: frozenset[str]
    identity: tuple[int, int, int]
    """Its czxid, version and aversion."""
    next_sequence: int
    is_ephemeral: bool

    def __repr__(self) -> str:
        return f"Seen({self.data and self.data[:12]!r}, {sorted(self.acl)}, {self[2:]})"


class Result(NamedTuple):
    code: int
    out: str
    err: str

    @property
    def documents(self) -> list[dict]:
        return [json.loads(line) for line in self.out.split("\n") if line]


class Server:
    def __init__(self, address: str, witness: KazooClient) -> None:
        self.address = address
        self.witness = witness

    def create(self, path: str, data: bytes | None = b"", *acl: str, **options: bool) -> str:
        path = self.witness.create(path, None, acl=_kazoo_acl(acl or (OPEN,)), **options)
        self.witness.set(path, data)  # the largest values do not fit into a create
        return path

    def dump(self, top: str) -> dict[str, Seen]:
        if not self.witness.exists(top):
            return {}
        (data, stat), (acl, _) = self.witness.get(top), self.witness.get_acls(top)
        entries = frozenset(f"{entry.id.scheme}:{entry.id.id}:{_letters(entry.perms)}" for entry in acl)
        identity, counter = (stat.czxid, stat.version, stat.aversion), (stat.cversion + stat.numChildren) // 2
        znodes = {top: Seen(data, entries, identity, counter, bool(stat.ephemeralOwner))}
        for name in self.witness.get_children(top) if stat.numChildren else ():
            znodes |= self.dump(f"{top}/{name}")
        return znodes


class Terminal:
    """Runs commands in this process, as one user and under one chroot."""

    def __init__(self, server: Server, state: Path, capture, *, chroot: str = "", user: str = "") -> None:
        self._address = server.address + chroot
        self._state = state
        self._capture = capture
        self._access = ClientCredentials(Login("digest", user, PASSWORD) if user else None)

    def __call__(self, *argv: str, read_only: bool = False) -> Result:
        args, settings = _PARSER.parse_args(["znode", *argv]), Settings(state_dir=self._state, read_only=read_only)
        request = ZnodeRequest(
            self._state, "", args.output == "json", None, settings.read_only_reason, (), self._access
        )

        def open_link(member: str, access: ClientCredentials):
            assert not (access.writable and (read_only or "--plan" in argv)), "it asked for a session that can write"
            return connect(self._address, access, member)

        self._capture.readouterr()
        try:
            code, message = asyncio.run(run_in_thread(open_link, request, build_handler(args, settings))), ""
        except ZktuiError as error:
            code, message = error.exit_code, str(error)
        out, err = self._capture.readouterr()
        return Result(code, out, err + message)


@contextmanager
def running_server(distribution, version: str, directory: Path, *jvm_options: str) -> Generator[Server]:
    """Start a server with the default request limit."""
    superuser = f"-Dzookeeper.DigestAuthenticationProvider.superDigest={make_digest_acl_credential('root', PASSWORD)}"
    options = (superuser, f"-Djute.maxbuffer={DEFAULT_MAX_BUFFER}", "-Dzookeeper.forceSync=no", *jvm_options)
    servers = ZooKeepers(find_release(distribution, version), directory, 1, options=options)
    address = "{}:{}".format(*servers.addresses["zk-0"])
    retry = KazooRetry(max_tries=-1, max_delay=0.2)
    witness = KazooClient(address, auth_data=[("digest", f"root:{PASSWORD}")], connection_retry=retry)
    try:
        witness.start(CLUSTER_DEADLINE)
        assert f"version: {version}" in witness.command(b"srvr")
        yield Server(address, witness)
    finally:
        witness.stop()
        witness.close()
        servers.stop()


def _kazoo_acl(entries: tuple[str, ...]) -> list[ACL]:
    parts = [(*entry.rpartition(":")[0].split(":", 1), entry.rpartition(":")[2]) for entry in entries]
    return [ACL(sum(map(_PERMISSIONS.get, letters)), Id(scheme, name)) for scheme, name, letters in parts]


def _letters(perms: int) -> str:
    return "".join(letter for letter, bit in _PERMISSIONS.items() if perms & bit)
