"""``python -m tests.e2e.record``: record a real API server's replies to the requests in tests/vectors.

``--check`` compares the replies with the recorded files instead, and prints the differences. Case names limit the run
to those cases.

Exit codes: 0 success, or no difference; 1 differences or failure; 75 skipped because of a missing requirement.
"""

import argparse
import asyncio
import json
import signal
import ssl
import sys
import tempfile
from collections.abc import AsyncGenerator, Generator, Iterable
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from types import FrameType

import aiohttp

from tests.deadline import DEADLINE
from tests.e2e import cluster, controlplane, requirements
from tests.e2e.__main__ import EXIT_SKIPPED, build, log_progress, print_stderr, print_stdout
from tests.e2e.cluster import KWOK, REAL, Cluster
from tests.e2e.controlplane import ControlPlane
from tests.e2e.process_registry import ProcessRegistry
from tests.scenarios.cleanup import CleanupGuard
from tests.vectors import catalogue
from tests.vectors.compare import find_differences
from tests.vectors.recorder import Exchange, run_case

UNAUTHORIZED_USER = "zktui-demo"
"""A user without any role. The embedded server's user has the same name, because rejections include it."""

COMPACTION_INTERVAL = "3s"
"""The etcd compaction interval (five minutes by default). It leaves enough time to fetch a list's second page."""


class RealServer:
    """An implementation of `tests.vectors.recorder.ServerUnderTest` for a real API server."""

    def __init__(self, plane: ControlPlane, session: aiohttp.ClientSession, anonymous: aiohttp.ClientSession) -> None:
        self.plane = plane
        self.session = session
        self.anonymous_session = anonymous

    @contextmanager
    def deny(self, verb: str, resource: str) -> Generator[dict[str, str]]:
        """Impersonate a user who has no permissions at all."""
        yield {"Impersonate-User": UNAUTHORIZED_USER}

    async def compact(self) -> None:
        """Do nothing. The server compacts every `COMPACTION_INTERVAL`, and the case waits for that."""

    async def wait_for_kubelet(self) -> None:
        async with asyncio.timeout(DEADLINE), self.session.get("/api/v1/nodes/node-1") as reply:
            reply.raise_for_status()


@asynccontextmanager
async def connect(plane: ControlPlane) -> AsyncGenerator[RealServer]:
    """Open an admin session and an anonymous session."""
    ca = plane.ca
    admin_tls, anonymous_tls = (ssl.create_default_context(cafile=str(ca.root.certificate)) for _ in range(2))
    admin_tls.load_cert_chain(ca.folder / "admin.crt", ca.folder / "admin.key")
    async with (
        aiohttp.ClientSession(plane.server, connector=aiohttp.TCPConnector(ssl=admin_tls)) as session,
        aiohttp.ClientSession(plane.server, connector=aiohttp.TCPConnector(ssl=anonymous_tls)) as anonymous,
    ):
        yield RealServer(plane, session, anonymous)


@contextmanager
def run_api_server(folder: Path) -> Generator[ControlPlane]:
    """Run only an API server and etcd, so that objects change only through the cases' requests.

    The storage is older than the server, so the server's watch caches lack the oldest resource versions.
    """
    with _run_server(folder / "before"):
        pass
    current_dir = folder / "now"
    current_dir.mkdir()
    (folder / "before" / "etcd").rename(current_dir / "etcd")
    with _run_server(current_dir) as plane:
        yield plane


@contextmanager
def _run_server(folder: Path) -> Generator[ControlPlane]:
    folder.mkdir(parents=True, exist_ok=True)
    registry = ProcessRegistry(folder)
    guard = CleanupGuard(sys.executable, "-m", "tests.e2e", "down", "--folder", folder, cwd=cluster.REPO_ROOT)
    addresses = (cluster.LOOPBACK, cluster.LOOPBACK_SERVICE_CIDR, cluster.LOOPBACK_SERVICE_IP)
    try:
        yield controlplane.start_api_server(registry, *addresses, etcd_compaction_interval=COMPACTION_INTERVAL)[0]
    finally:
        registry.stop_all()
        guard.dismiss()


@contextmanager
def run_one_node_cluster(folder: Path) -> Generator[ControlPlane]:
    """Run a complete cluster with one real node."""
    test_cluster = Cluster(folder)
    plane = test_cluster.up(REAL, 1, log_progress)
    try:
        yield plane
    finally:
        test_cluster.down()


async def record(plane: ControlPlane, names: Iterable[str]) -> dict[str, list[Exchange]]:
    """Run the named cases in order and return their exchanges."""
    async with connect(plane) as server:
        return {name: await run_case(server, name, catalogue.CASES[name]) for name in names}


def read_server_version(plane: ControlPlane) -> str:
    return json.loads(plane.kubectl("version", "-o", "json"))["serverVersion"]["gitVersion"]


def record_all(folder: Path, names: Iterable[str]) -> tuple[str, dict[str, list[Exchange]]]:
    """Return the server's version and the recorded exchanges. The servers are started in `folder` and stopped again."""
    case_names = list(names)
    recordings: dict[str, list[Exchange]] = {}
    server_version = ""
    for subdir, on_nodes, run_cluster in (("api", False, run_api_server), ("node", True, run_one_node_cluster)):
        selected = [name for name in case_names if (name in catalogue.NODE_CASES) == on_nodes]
        if selected:
            with run_cluster(folder / subdir) as plane:
                server_version = read_server_version(plane)
                recordings |= asyncio.run(record(plane, selected))
                log_progress(f"recorded {len(selected)} cases")
    return server_version, recordings


def main(argv: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.e2e.record", description=__doc__)
    parser.add_argument("--check", action="store_true", help="compare with the files instead of writing them")
    parser.add_argument("--nodes", choices=[REAL, KWOK], default=REAL, help="kwok skips the cases that need a kubelet")
    parser.add_argument("names", nargs="*", metavar="CASE", help="default: all")
    args = parser.parse_args(argv)
    if unknown := [name for name in args.names if name not in catalogue.CASES]:
        parser.error(f"no such case: {', '.join(unknown)}; the cases are {', '.join(catalogue.CASES)}")
    requirement = requirements.check_real_nodes(log_progress) if args.nodes == REAL else requirements.check_kwok()
    if requirement.missing:
        print_stdout(f"SKIPPED: {requirement.name}: this machine lacks {'; '.join(requirement.missing)}")
        return EXIT_SKIPPED
    build(args.nodes)
    names = [name for name in args.names or catalogue.CASES if args.nodes == REAL or name not in catalogue.NODE_CASES]
    with tempfile.TemporaryDirectory(prefix="zktui-record-") as folder:
        server_version, recordings = record_all(Path(folder), names)
    if not args.check:
        for name, exchanges in recordings.items():
            catalogue.save_exchanges(server_version, name, exchanges)
        log_progress(
            f"{sum(map(len, recordings.values()))} replies of Kubernetes {server_version} in {len(recordings)} files"
        )
        return 0
    diff_lines = [
        line
        for name, exchanges in recordings.items()
        for line in find_differences(catalogue.load_exchanges(name), exchanges, name)
    ]
    print_stderr("\n".join(map(str, diff_lines)) or f"no difference in {len(recordings)} cases")
    return 1 if diff_lines else 0


def _exit_on_signal(signum: int, _frame: FrameType | None) -> None:
    sys.exit(128 + signum)


if __name__ == "__main__":
    # Unwind on SIGTERM, so that the started servers are stopped.
    signal.signal(signal.SIGTERM, _exit_on_signal)
    sys.exit(main(sys.argv[1:]))
