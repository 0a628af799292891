"""Helpers that run `zktui znode` against one real server, and verify the result with a kazoo superuser session."""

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
from tests.unit.clients.zookeeper.servers import LocalEnsemble
from zktui.cli.commands.znode import build_handler
from zktui.cli.handlers.znode.context import ZnodeRequest, run_in_thread
from zktui.cli.parser import build_parser
from zktui.clients.zookeeper.znode_connect import connect
from zktui.config.settings import Settings
from zktui.core.interfaces.znodes import ClientCredentials, Login
from zktui.util.errors import ZktuiError

OLDER_RELEASES = ("3.8.1", "3.6.4")
PASSWORD = "secret"
OPEN_ENTRY = "world:anyone:cdrwa"
ANN, BOB = (f"digest:{make_digest_acl_credential(user, PASSWORD)}" for user in ("ann", "bob"))
DEFAULT_MAX_BUFFER = 1_048_575
_PERMISSIONS = {"c": 4, "d": 8, "r": 1, "w": 2, "a": 16}
_PARSER = build_parser()


class ObservedZnode(NamedTuple):
    """A znode as the kazoo superuser session reads it."""

    data: bytes | None
    acl: frozenset[str]
    identity: tuple[int, int, int]
    """The znode's czxid, version and aversion."""
    next_sequence: int
    is_ephemeral: bool

    def __repr__(self) -> str:
        return f"ObservedZnode({self.data and self.data[:12]!r}, {sorted(self.acl)}, {self[2:]})"


class CommandResult(NamedTuple):
    code: int
    out: str
    err: str

    @property
    def documents(self) -> list[dict]:
        return [json.loads(line) for line in self.out.split("\n") if line]


class LiveServer:
    def __init__(self, address: str, superuser: KazooClient) -> None:
        self.address = address
        self.superuser = superuser

    def create(self, path: str, data: bytes | None = b"", *acl: str, **options: bool) -> str:
        path = self.superuser.create(path, None, acl=_to_kazoo_acl(acl or (OPEN_ENTRY,)), **options)
        self.superuser.set(path, data)  # the largest values do not fit into a create
        return path

    def dump(self, top: str) -> dict[str, ObservedZnode]:
        if not self.superuser.exists(top):
            return {}
        (data, stat), (acl, _) = self.superuser.get(top), self.superuser.get_acls(top)
        entries = frozenset(f"{entry.id.scheme}:{entry.id.id}:{_format_permissions(entry.perms)}" for entry in acl)
        identity, counter = (stat.czxid, stat.version, stat.aversion), (stat.cversion + stat.numChildren) // 2
        znodes = {top: ObservedZnode(data, entries, identity, counter, bool(stat.ephemeralOwner))}
        for name in self.superuser.get_children(top) if stat.numChildren else ():
            znodes |= self.dump(f"{top}/{name}")
        return znodes


class CommandRunner:
    """Runs commands in this process, as one user and under one chroot."""

    def __init__(self, server: LiveServer, state_dir: Path, capture, *, chroot: str = "", user: str = "") -> None:
        self._address = server.address + chroot
        self._state_dir = state_dir
        self._capture = capture
        self._credentials = ClientCredentials(Login("digest", user, PASSWORD) if user else None)

    def __call__(self, *argv: str, read_only: bool = False) -> CommandResult:
        args, settings = _PARSER.parse_args(["znode", *argv]), Settings(state_dir=self._state_dir, read_only=read_only)
        request = ZnodeRequest(
            self._state_dir, "", args.output == "json", None, settings.read_only_reason, (), self._credentials
        )

        def open_client(member: str, credentials: ClientCredentials):
            assert not (credentials.writable and (read_only or "--plan" in argv)), "a writable session was opened"
            return connect(self._address, credentials, member)

        self._capture.readouterr()
        try:
            code, message = asyncio.run(run_in_thread(open_client, request, build_handler(args, settings))), ""
        except ZktuiError as error:
            code, message = error.exit_code, str(error)
        out, err = self._capture.readouterr()
        return CommandResult(code, out, err + message)


@contextmanager
def running_server(distribution, version: str, directory: Path, *jvm_options: str) -> Generator[LiveServer]:
    """Start a server with the default request limit."""
    credential = make_digest_acl_credential("root", PASSWORD)
    super_digest = f"-Dzookeeper.DigestAuthenticationProvider.superDigest={credential}"
    options = (super_digest, f"-Djute.maxbuffer={DEFAULT_MAX_BUFFER}", "-Dzookeeper.forceSync=no", *jvm_options)
    servers = LocalEnsemble(find_release(distribution, version), directory, 1, jvm_options=options)
    address = "{}:{}".format(*servers.addresses["zk-0"])
    retry = KazooRetry(max_tries=-1, max_delay=0.2)
    superuser = KazooClient(address, auth_data=[("digest", f"root:{PASSWORD}")], connection_retry=retry)
    try:
        superuser.start(CLUSTER_DEADLINE)
        assert f"version: {version}" in superuser.command(b"srvr")
        yield LiveServer(address, superuser)
    finally:
        superuser.stop()
        superuser.close()
        servers.stop()


def _to_kazoo_acl(entries: tuple[str, ...]) -> list[ACL]:
    parts = [(*entry.rpartition(":")[0].split(":", 1), entry.rpartition(":")[2]) for entry in entries]
    return [ACL(sum(map(_PERMISSIONS.get, letters)), Id(scheme, name)) for scheme, name, letters in parts]


def _format_permissions(perms: int) -> str:
    return "".join(letter for letter, bit in _PERMISSIONS.items() if perms & bit)
