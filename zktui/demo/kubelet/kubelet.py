"""One kubelet for all nodes, which runs the scheduled pods and serves logs, exec and port-forward."""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable

from zktui.demo.kubelet import container_paths, exec_commands
from zktui.demo.kubelet.container import RunningContainer
from zktui.demo.kubelet.container_runner import ContainerRunner, KubeletDeps
from zktui.demo.kubelet.fake_pods import is_fake_pod
from zktui.demo.kubelet.network import get_pod_fqdn
from zktui.demo.kubelet.pod_worker import PodWorker
from zktui.demo.kubelet.runtime import ExecProcess, PodLogOptions
from zktui.demo.kubelet.zk_custom_config import get_server_container_name
from zktui.demo.storage import errors
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.unstructured import (
    JsonObject,
    get_labels,
    get_list,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_finished,
    is_terminating,
)

NODE_NUMBER_LABEL = "zktui.demo/node-number"
"""The label that holds a node's number, which determines the addresses of its pods."""


KUBELET_PORT = 10250
HOSTS_RETRY_SECONDS = 1.0
"""The delay before a failed write of the hosts files is retried."""

log = logging.getLogger(__name__)


def _noop() -> None: ...


def get_node_number(node: JsonObject) -> int:
    """Return the number that determines the addresses of the node and its pods. Nodes that a user created share one."""
    label = get_labels(node).get(NODE_NUMBER_LABEL, "")
    return int(label) if label.isdecimal() else 254


def _describe_missing_previous(container: str, pod: str) -> str:
    return f'previous terminated container "{container}" in pod "{pod}" not found'


class Kubelet:
    """The `PodRuntime` of the demo cluster. It is active between `start` and `stop`."""

    def __init__(self, deps: KubeletDeps) -> None:
        self._deps = deps
        self._workers: dict[str, PodWorker] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._latest_uids: dict[tuple[str, str], str] = {}
        self.stopped_nodes: set[str] = set()
        self._wake = asyncio.Event()
        self._dns_changed = asyncio.Event()
        self._loop_tasks: list[asyncio.Task[None]] = []
        self._unsubscribe: Callable[[], None] = _noop

    def start(self) -> None:
        """Start watching the store."""
        self._unsubscribe = self._deps.store.add_listener(self._on_store_change)
        self._loop_tasks = [asyncio.ensure_future(self._run_sync_loop()), asyncio.ensure_future(self._run_dns_loop())]

    async def stop(self) -> None:
        """Kill every container and wait until all have exited. This is idempotent, and changes no API objects."""
        self._unsubscribe()
        self._unsubscribe = _noop
        for task in self._loop_tasks:
            task.cancel()
        for worker in self._workers.values():
            worker.kill()
        await asyncio.gather(*self._loop_tasks, *self._tasks.values(), return_exceptions=True)

    def _on_store_change(self, _event_type: str, resource: str, _obj: JsonObject) -> None:
        if resource in ("pods", "nodes"):
            self._wake.set()
        elif resource == "endpointslices.discovery.k8s.io":
            self._dns_changed.set()

    async def _run_dns_loop(self) -> None:
        while True:
            await self._dns_changed.wait()
            self._dns_changed.clear()
            try:
                self._deps.network.write_hosts_files(self._deps.store)
            except OSError as exc:
                log.warning("names of pods are as they were: %s", exc)
                asyncio.get_running_loop().call_later(HOSTS_RETRY_SECONDS, self._dns_changed.set)

    async def _run_sync_loop(self) -> None:
        while True:
            self._wake.clear()
            self._sync_pods()
            await self._wake.wait()

    def _sync_pods(self) -> None:
        """Start workers for new pods, and stop the workers of terminating and deleted pods."""
        pods = {
            get_meta(pod)["uid"]: pod
            for pod in self._deps.store.list("pods")[0]
            if get_map(pod, "spec").get("nodeName")
        }
        for uid, pod in pods.items():
            if get_map(pod, "spec")["nodeName"] in self.stopped_nodes:
                continue
            if uid not in self._workers and not is_fake_pod(pod) and not is_finished(pod):
                self._start_worker(uid, pod)
            if is_terminating(pod):
                self._terminate_pod(uid, pod)

        for uid in self._workers.keys() - pods.keys():
            self._workers[uid].kill()

    def _start_worker(self, uid: str, pod: JsonObject) -> None:
        node = self._deps.store.find("nodes", "", get_map(pod, "spec")["nodeName"])
        if node is None:
            return
        worker = PodWorker(self._deps, pod, get_node_number(node))
        key = (get_namespace(pod), get_name(pod))
        predecessor = self._tasks.get(self._latest_uids.get(key, ""))
        self._workers[uid] = worker
        self._latest_uids[key] = uid
        task = asyncio.ensure_future(worker.run(predecessor))
        self._tasks[uid] = task
        task.add_done_callback(lambda done: self._on_worker_done(uid, done))

    def _terminate_pod(self, uid: str, pod: JsonObject) -> None:
        grace = float(get_meta(pod).get("deletionGracePeriodSeconds") or 0)
        if uid in self._workers:
            self._workers[uid].terminate(grace)
        else:
            self._deps.store.finish_deletion("pods", get_namespace(pod), get_name(pod), uid)

    def _on_worker_done(self, uid: str, task: asyncio.Task[None]) -> None:
        self._workers.pop(uid, None)
        self._tasks.pop(uid, None)
        if not task.cancelled() and (exc := task.exception()) is not None:
            raise exc  # a bug: the loop's exception handler reports it, and the next change retries
        self._wake.set()

    def set_node_power(self, node: str, *, on: bool) -> None:
        """Power a node off or on, including its kubelet and every container on it."""
        if on:
            self.stopped_nodes.discard(node)
        else:
            self.stopped_nodes.add(node)
        for worker in self._workers.values():
            if worker.node_name == node:
                worker.set_power(on=on)
        self._wake.set()

    # -- PodRuntime, for the API server ----------------------------------------------------------------

    def _get_runner(self, namespace: str, pod: str, container: str) -> ContainerRunner:
        """Return the container's runner. Raise an `ApiError` with the kubelet's message if it is unavailable."""
        pod_obj = self._deps.store.get("pods", namespace, pod)
        name = container or get_list(pod_obj, "spec", "containers")[0]["name"]
        worker = self._workers.get(get_meta(pod_obj)["uid"])
        if get_map(pod_obj, "spec").get("nodeName") in self.stopped_nodes:
            host = get_map(pod_obj, "status").get("hostIP", "")
            port = KUBELET_PORT
            raise errors.new_internal_error(
                f'Get "https://{host}:{port}/": dial tcp {host}:{port}: connect: no route to host'
            )
        if worker is None or name not in worker.containers:
            raise errors.new_bad_request(f'container "{name}" in pod "{pod}" is waiting to start: ContainerCreating')
        return worker.containers[name]

    async def stream_logs(self, namespace: str, pod: str, options: PodLogOptions) -> AsyncIterator[bytes]:
        try:
            runner = self._get_runner(namespace, pod, options.container)
        except ApiError as exc:
            if options.previous and exc.code == 400:
                raise errors.new_bad_request(_describe_missing_previous(options.container, pod)) from exc
            raise

        log = runner.previous_log if options.previous else runner.log
        if log is None and options.previous:
            raise errors.new_bad_request(_describe_missing_previous(runner.name, pod))
        if log is None:
            message = f'container "{runner.name}" in pod "{pod}" is waiting to start: ContainerCreating'
            raise errors.new_bad_request(message)
        if not log.exists():
            # The kubelet has sent status 200 by now, so its error becomes the body, without a timestamp or a newline.
            status = runner.build_status()
            container_status = get_map(status, "lastState", "terminated") if options.previous else status
            yield f"unable to retrieve container logs for {container_status.get('containerID', '')}".encode()
            return
        async for chunk in log.read(options):
            yield chunk

    async def exec(
        self,
        namespace: str,
        pod: str,
        container: str,
        command: list[str],
        stdin: AsyncIterator[bytes] | None = None,
    ) -> ExecProcess:
        running = self._get_running_container(namespace, pod, container)
        return await exec_commands.start_command(running, command, stdin)

    def _get_running_container(self, namespace: str, pod: str, container: str) -> RunningContainer:
        try:
            runner = self._get_runner(namespace, pod, container)
        except ApiError as exc:
            if exc.code == 404:
                raise
            message = f'unable to upgrade connection: container not found ("{container}")'
            raise errors.new_internal_error(message) from exc
        if runner.container is None:
            raise errors.new_internal_error(f'unable to upgrade connection: container not found ("{runner.name}")')
        return runner.container

    async def dial(self, namespace: str, pod: str, port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        try:
            running = self._get_running_container(namespace, pod, container="")
        except ApiError as exc:
            raise ConnectionRefusedError(exc.message) from exc
        return await container_paths.open_connection(running, port)

    def get_main_container(self, namespace: str, pod: str) -> RunningContainer:
        """Return the pod's ZooKeeper container, or else its first one. Raise an `ApiError` if it is not running."""
        container = get_server_container_name(self._deps.store.get("pods", namespace, pod))
        return self._get_running_container(namespace, pod, container)

    def set_dns_isolated(self, pod: JsonObject, *, isolated: bool) -> None:
        """Isolate a pod in DNS, so that no name resolves to it or from it, or undo that isolation."""
        if isolated:
            self._deps.network.isolated.add(get_pod_fqdn(pod))
        else:
            self._deps.network.isolated.discard(get_pod_fqdn(pod))
        self._dns_changed.set()

    def runs_zookeeper(self, namespace: str, pod: JsonObject) -> bool:
        """Return whether a ZooKeeper server is running in the pod."""
        try:
            return self.get_main_container(namespace, get_name(pod)).server is not None
        except ApiError:
            return False
