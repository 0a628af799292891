"""A demo cluster in this process, observed independently of zktui through its API server's hooks and through kazoo."""

import asyncio
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Generator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from aiohttp import web
from kazoo.client import KazooClient

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios import fork_server
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CommandResult, wait_for
from tests.scenarios.waits import PODS_PATH, get_container_status
from zktui.demo.apiserver.request_info import RequestInfo
from zktui.demo.cluster import DemoCluster
from zktui.demo.storage.errors import ApiError

REVIEW_RESOURCES = ("selfsubjectaccessreviews", "selfsubjectrulesreviews", "selfsubjectreviews")


def is_write(info: RequestInfo, request: web.Request) -> bool:
    """Return whether a request changes the cluster. Dry runs, access reviews and port-forwards do not."""
    if info.subresource == "exec":
        return any("kill" in argument.split() for argument in request.query.getall("command", ()))
    if info.verb in ("get", "list", "watch") or info.subresource == "portforward":
        return False
    return not info.dry_run and info.rbac_resource not in REVIEW_RESOURCES


class WitnessedCluster:
    """Runs zktui commands, and records the writes that reach the API server."""

    def __init__(self, cluster: DemoCluster, folder: Path, api: RawApiClient, zookeeper: KazooClient) -> None:
        self.folder = folder
        self.api = api
        self.zookeeper = zookeeper
        self.namesake: KazooClient | None = None
        """A session to a second ensemble, for the tests that create one."""
        self.writes: list[str] = []
        self.written_namespaces: set[str] = set()
        self._should_reject: Callable[[str], bool] = lambda _: False
        self._stall_at = ""
        self._environment = {
            "PATH": os.environ.get("PATH", os.defpath),
            "HOME": str(folder),
            "KUBECONFIG": str(folder / "kubeconfig"),
            "XDG_STATE_HOME": str(folder / "state"),
        }
        cluster.server.request_hooks.append(self._record)

    async def _record(self, info: RequestInfo, request: web.Request) -> None:
        if not is_write(info, request):
            return
        write = f"{info.verb} {info.rbac_resource}"
        self.writes.append(write)
        self.written_namespaces.add(info.namespace)
        if write == self._stall_at:
            await asyncio.Event().wait()  # The server cancels this when the client disconnects.
        if self._should_reject(write):
            raise ApiError(403, "Forbidden", "this test refuses every write")

    def run(self, argv: Sequence[str], **environment: str) -> CommandResult:
        """Run a command. Its writes to the API server are recorded and refused, so that the cluster stays healthy."""
        self.writes.clear()
        self.written_namespaces.clear()
        self._should_reject = lambda _: True
        try:
            return CommandResult(*fork_server.run_forked(argv, self._environment | environment, CLUSTER_DEADLINE))
        finally:
            self._should_reject = lambda _: False

    def kill_at(self, write: str, argv: Sequence[str]) -> None:
        """Run a command, and kill it when it sends `write`, such as "patch nodes". That write is never applied."""
        self.writes.clear()
        self._stall_at = write
        command = [sys.executable, "-m", "zktui", *argv]
        with subprocess.Popen(command, env=self._environment, stdin=subprocess.DEVNULL) as process:
            try:
                wait_for(write, lambda: write in self.writes or process.poll() is not None)
                assert process.poll() is None, f"{argv} exited before it sent {write}"
            finally:
                process.kill()
                self._stall_at = ""

    def dump_znodes(self, zookeeper: KazooClient | None = None) -> dict[str, Any]:
        """Return the data, ACL and stat of every znode. A parent's cversion reveals a child that came and went."""
        zookeeper = zookeeper or self.zookeeper
        zookeeper.sync("/")
        dump, paths = {}, ["/"]
        for path in paths:
            data, stat = zookeeper.get(path)
            dump[path] = (data, zookeeper.get_acls(path)[0], stat)
            paths += [f"{path.rstrip('/')}/{name}" for name in zookeeper.get_children(path)]
        return dump

    def list_containers(self) -> dict[str, int]:
        """Return the restart count of each pod by its UID."""
        return {
            pod["metadata"]["uid"]: get_container_status(pod)["restartCount"]
            for pod in self.api.get(PODS_PATH)["items"]
        }


@contextmanager
def connect_zookeeper(host: str) -> Generator[KazooClient]:
    zookeeper = KazooClient(f"{host}:2181", timeout=DEADLINE)
    with ExitStack() as stack:
        stack.callback(zookeeper.close)
        stack.callback(zookeeper.stop)
        zookeeper.start(DEADLINE)
        yield zookeeper


@contextmanager
def start_witnessed_cluster(folder: Path) -> Generator[WitnessedCluster]:
    """Serve the cluster from a thread, so that tests can block on commands."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, daemon=True)
    thread.start()

    def run_on_loop(coroutine: Any) -> Any:
        return asyncio.run_coroutine_threadsafe(coroutine, loop).result(CLUSTER_DEADLINE)

    with ExitStack() as stack:
        stack.callback(loop.close)
        stack.callback(thread.join, DEADLINE)
        stack.callback(loop.call_soon_threadsafe, loop.stop)
        cluster = DemoCluster()
        stack.callback(lambda: run_on_loop(cluster.stop()))
        run_on_loop(cluster.__aenter__())
        run_on_loop(cluster.wait_ready(CLUSTER_DEADLINE))
        cluster.write_kubeconfig(folder / "kubeconfig")
        api = RawApiClient(folder / "kubeconfig")
        stack.callback(api.close)
        zookeeper = stack.enter_context(connect_zookeeper(api.get(f"{PODS_PATH}/zk-0")["status"]["podIP"]))
        yield WitnessedCluster(cluster, folder, api, zookeeper)
