"""The whole demo cluster, which starts and stops all of its components."""

import asyncio
import importlib.resources
import json
from collections.abc import Callable
from pathlib import Path
from types import TracebackType
from typing import Any, cast

import yaml
from aiohttp import web

from zktui.demo import kubeconfig_file
from zktui.demo.apiserver.discovery import VERSION_INFO
from zktui.demo.apiserver.server import ApiServer
from zktui.demo.controllers.base import Controller
from zktui.demo.controllers.custom_sets import CustomSetController
from zktui.demo.controllers.deployment import DeploymentController
from zktui.demo.controllers.disruption import DisruptionController
from zktui.demo.controllers.endpoints import EndpointsController
from zktui.demo.controllers.ephemeral_volumes import EphemeralVolumeController
from zktui.demo.controllers.garbage_collector import GarbageCollector
from zktui.demo.controllers.node_heartbeat import (
    LEASE_NAMESPACE,
    LEASE_RENEW_INTERVAL,
    NodeHeartbeatController,
    register_node,
)
from zktui.demo.controllers.node_lifecycle import NodeLifecycleController
from zktui.demo.controllers.pv_binder import PROVISIONER, STORAGE_CLASS, PersistentVolumeController
from zktui.demo.controllers.replicaset import ReplicaSetController
from zktui.demo.controllers.scheduler import Scheduler
from zktui.demo.controllers.statefulset import StatefulSetController
from zktui.demo.faults import FaultManager
from zktui.demo.kubelet import zk_distribution
from zktui.demo.kubelet.container_runner import KubeletDeps
from zktui.demo.kubelet.fake_pods import create_fake_pods
from zktui.demo.kubelet.kubelet import Kubelet
from zktui.demo.kubelet.network import ClusterNetwork
from zktui.demo.kubelet.process import ProcessSupervisor
from zktui.demo.kubelet.sandbox import NamespaceSandbox, detect_sandbox
from zktui.demo.name_schemes import DEFAULT_NAMES, NameScheme
from zktui.demo.node_faults import NodeFaults
from zktui.demo.state_dir import NotWritableError, StateDir
from zktui.demo.storage.errors import new_bad_request, new_method_not_allowed
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.field_manager import LAST_APPLIED_ANNOTATION, FieldManager
from zktui.demo.storage.resources import RESOURCES_BY_KIND
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import JsonObject, is_ready
from zktui.demo.workloads.controller import ClientController

CLIENT_SIDE_APPLY_MANAGER = "kubectl-client-side-apply"
"""The field manager of a client-side `kubectl apply`. A server-side apply by kubectl takes over its fields."""

ISOLATION_MODES = ("auto", "namespaces", "emulation")
"""The ways to isolate pods from the machine's other processes. `auto` uses namespaces where they are allowed."""

KUBELET_VERSION = str(VERSION_INFO["gitVersion"])
INITIAL_NAMESPACES = ("default", "kube-system", "kube-public", LEASE_NAMESPACE)


class IsolationError(Exception):
    """Linux namespaces were requested but are unavailable. The message gives the reason."""


def load_manifest() -> list[JsonObject]:
    """Load the objects of `manifests/zookeeper.yaml` from the installed package, or else from the checkout."""
    packaged = importlib.resources.files("zktui") / "manifests" / "zookeeper.yaml"
    if packaged.is_file():
        text = packaged.read_text()
    else:
        text = Path(__file__).parents[2].joinpath("manifests", "zookeeper.yaml").read_text()
    return [obj for obj in yaml.safe_load_all(text) if obj]


def with_members(objects: list[JsonObject], members: int) -> list[JsonObject]:
    """Set the StatefulSet's replicas and its command's `--servers` to `members` in place, and return the objects."""
    for obj in objects:
        if obj["kind"] == "StatefulSet":
            obj["spec"]["replicas"] = members
            for container in obj["spec"]["template"]["spec"]["containers"]:
                container["command"] = [
                    arg.replace("--servers=3", f"--servers={members}") for arg in container.get("command", [])
                ]
    return objects


def with_ensemble_name(objects: list[JsonObject], name: str) -> list[JsonObject]:
    """Rename the StatefulSet `zk`, its Services and its PDB in place, and return the objects."""
    for obj in objects:
        if obj["kind"] != "ConfigMap":
            obj["metadata"]["name"] = name + obj["metadata"]["name"].removeprefix("zk")
        if obj["kind"] == "StatefulSet":
            obj["spec"]["serviceName"] = f"{name}-hs"
    return objects


def with_last_applied(obj: JsonObject) -> JsonObject:
    """Return the object as `kubectl apply` sends it, with the last-applied-configuration annotation."""
    metadata: JsonObject = {"annotations": {}, "namespace": "default", **obj["metadata"]}
    text = json.dumps({**obj, "metadata": metadata}, separators=(",", ":"), sort_keys=True, ensure_ascii=False) + "\n"
    for char in "<>&":  # Go's encoding/json escapes these
        text = text.replace(char, f"\\u{ord(char):04x}")
    return {**obj, "metadata": {**metadata, "annotations": {LAST_APPLIED_ANNOTATION: text}}}


class DemoCluster:
    """The demo cluster, as an async context manager that leaves nothing behind on exit.

    `keep_dir` holds the members' volumes, which then outlive the cluster and are reused by the next one. Without it,
    they are in a temporary directory. With `members` at 0, the cluster starts empty. `fake_pods` is the number of
    simulated pods, which run no process. `isolation` is one of `ISOLATION_MODES`. `heartbeat_seconds` is the interval
    at which each node renews its Lease. `on_progress` receives messages for the user.

    Before anything runs, entering may raise `MissingSoftwareError`, `NoAddressError`, `IsolationError`,
    `StateDirInUseError` or `NotWritableError`.
    """

    def __init__(
        self,
        *,
        nodes: int = 4,
        members: int = 3,
        fake_pods: int = 0,
        names: NameScheme = DEFAULT_NAMES,
        isolation: str = "auto",
        keep_dir: Path | None = None,
        heartbeat_seconds: float = LEASE_RENEW_INTERVAL,
        on_progress: Callable[[str], None] | None = None,
    ) -> None:
        self.store = ObjectStore()
        self._node_count = nodes
        self._member_count = members
        self._keep_dir = keep_dir
        self._on_progress = on_progress or _ignore_progress
        self._fake_pod_count = fake_pods
        self._isolation = isolation
        self._heartbeat_seconds = heartbeat_seconds
        self._names = names
        self._controller_tasks: list[asyncio.Task[None]] = []
        self._state_dir: StateDir | None = None
        self._supervisor = ProcessSupervisor()
        self._network: ClusterNetwork | None = None
        self._kubelet: Kubelet | None = None
        self._server: ApiServer | None = None
        self._clients: ClientController | None = None
        self._faults: FaultManager | None = None
        self._kubeconfigs: list[tuple[Path, str]] = []
        """The path and text of each kubeconfig that was written."""

    @property
    def server(self) -> ApiServer:
        """The API server. It is available only while the cluster runs."""
        assert self._server is not None, "the cluster is not running"
        return self._server

    @property
    def kubelet(self) -> Kubelet:
        """The kubelet. It is available only while the cluster runs."""
        assert self._kubelet is not None, "the cluster is not running"
        return self._kubelet

    @property
    def faults(self) -> FaultManager:
        """The fault injector. It is available only while the cluster runs."""
        assert self._faults is not None, "the cluster is not running"
        return self._faults

    @property
    def clients(self) -> ClientController:
        """The controller of the client pods. It is available only while the cluster runs."""
        assert self._clients is not None, "the cluster is not running"
        return self._clients

    async def __aenter__(self) -> DemoCluster:
        loop = asyncio.get_running_loop()
        distribution = await asyncio.to_thread(
            zk_distribution.find_distribution, lambda line: _notify_threadsafe(loop, self._on_progress, line)
        )
        self._on_progress(f"ZooKeeper {distribution.version} on {distribution.java}")
        try:
            await self._start(distribution)
        except OSError as exc:
            await self.stop()
            raise NotWritableError(f"cannot start the demo cluster: {exc}") from exc
        except BaseException:
            await self.stop()
            raise
        return self

    async def __aexit__(
        self, exc_type: type[BaseException] | None, exc: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self.stop()

    async def _start(self, distribution: zk_distribution.ZooKeeperDistribution) -> None:
        self._state_dir = StateDir(self._keep_dir)
        root = self._state_dir.path
        self._network = ClusterNetwork(root / "run")
        events = EventRecorder(self.store)
        sandbox = await self._select_isolation(root, distribution)
        deps = KubeletDeps(
            store=self.store,
            events=events,
            network=self._network,
            supervisor=self._supervisor,
            distribution=distribution,
            root=root,
            sandbox=sandbox,
        )
        self._kubelet = Kubelet(deps)
        self._server = ApiServer(self.store, self._kubelet)
        self._populate(self._network)
        self._kubelet.start()

        controllers: list[Controller] = [
            controller_class(self.store, events)
            for controller_class in (
                StatefulSetController,
                DeploymentController,
                ReplicaSetController,
                CustomSetController,
                EphemeralVolumeController,
                Scheduler,
                DisruptionController,
                EndpointsController,
                NodeLifecycleController,
                GarbageCollector,
            )
        ]
        controllers.append(
            NodeHeartbeatController(self.store, events, self._kubelet.stopped_nodes, self._heartbeat_seconds)
        )
        controllers.append(PersistentVolumeController(self.store, events, root))
        self._clients = ClientController(
            self.store, events, service=f"{self._names.ensemble}-cs", stopped_nodes=self._kubelet.stopped_nodes
        )
        controllers.append(self._clients)
        self._controller_tasks = [asyncio.ensure_future(controller.run()) for controller in controllers]

        node_faults = NodeFaults(
            self.store,
            events,
            kubelet=self._kubelet,
            network=self._network,
            kubelet_version=KUBELET_VERSION,
            names=self._names,
        )
        self._faults = FaultManager(self.store, self._kubelet, self._server, nodes=node_faults, clients=self._clients)
        self._server.control_handler = make_fault_handler(self._faults)
        await self._server.start()
        self._on_progress(f"Kubernetes API on {self._server.url}, {self._node_count} nodes")

    async def _select_isolation(
        self, root: Path, distribution: zk_distribution.ZooKeeperDistribution
    ) -> NamespaceSandbox | None:
        """Choose how pods are isolated and report the choice. Return None for emulation."""
        sandbox_or_reason: NamespaceSandbox | str = "--contain emulation"
        if self._isolation != "emulation":
            required_paths = [distribution.java, Path(distribution.classpath.removesuffix("*"))]
            sandbox_or_reason = await detect_sandbox(self._supervisor, root, required_paths)
        if isinstance(sandbox_or_reason, NamespaceSandbox):
            self._on_progress("Pod isolation: Linux namespaces")
            return sandbox_or_reason
        if self._isolation == "namespaces":
            raise IsolationError(f"Linux namespaces are unavailable: {sandbox_or_reason}. Use --contain emulation")
        self._on_progress(f"Pod isolation: emulated commands ({sandbox_or_reason})")
        return None

    def _populate(self, network: ClusterNetwork) -> None:
        """Create the namespaces, nodes, storage class, fake pods and ensemble of a new cluster."""
        for name in INITIAL_NAMESPACES:
            self.store.create("namespaces", {"metadata": {"name": name}})
        for number in range(1, self._node_count + 1):
            register_node(self.store, network, number, KUBELET_VERSION, names=self._names)
        annotations = {"storageclass.kubernetes.io/is-default-class": "true"}
        body = {"provisioner": PROVISIONER, "reclaimPolicy": "Delete", "volumeBindingMode": "Immediate"}
        self.store.create(
            "storageclasses.storage.k8s.io", {"metadata": {"name": STORAGE_CLASS, "annotations": annotations}, **body}
        )

        if self._fake_pod_count:
            create_fake_pods(self.store, self._node_count, self._fake_pod_count, self._names)
        if self._member_count:
            for obj in with_ensemble_name(with_members(load_manifest(), self._member_count), self._names.ensemble):
                self.store.create(
                    RESOURCES_BY_KIND[(obj["apiVersion"], obj["kind"])].key,
                    with_last_applied(obj),
                    manager=FieldManager(CLIENT_SIDE_APPLY_MANAGER),
                )

    async def stop(self) -> None:
        """Stop every component. This is idempotent."""
        for path, text in self._kubeconfigs:
            kubeconfig_file.remove(path, text)
        if self._faults is not None:
            await self._faults.close()
        if self._clients is not None:
            await self._clients.close()
        if self._server is not None:
            await self._server.stop()

        for task in self._controller_tasks:
            task.cancel()
        await asyncio.gather(*self._controller_tasks, return_exceptions=True)
        if self._kubelet is not None:
            await self._kubelet.stop()
        await self._supervisor.close()
        if self._network is not None:
            self._network.close()
        if self._state_dir is not None:
            self._state_dir.close()

        self._controller_tasks = []
        self._server = None
        self._kubelet = None
        self._network = None
        self._state_dir = None
        self._kubeconfigs = []

    # -- public helpers --------------------------------------------------------------------------------

    def build_kubeconfig(self) -> dict[str, Any]:
        """Build a kubeconfig with one context, in the default namespace."""
        return self.server.build_kubeconfig(self._names.context)

    def write_kubeconfig(self, path: Path) -> None:
        """Write a kubeconfig that is removed when the cluster stops. Raise `NotWritableError` on failure."""
        self._kubeconfigs.append((path, kubeconfig_file.write(path, self.build_kubeconfig())))

    async def wait_ready(self, seconds: float = 90) -> None:
        """Wait until every schedulable member is Ready, which means that it is serving. Raise `TimeoutError` otherwise.

        Anti-affinity allows one member per node, so with fewer nodes than members the rest stay Pending.
        """
        expected = min(self._member_count, self._node_count)
        async with asyncio.timeout(seconds):
            version = self.store.version
            ready = self._count_ready()
            changes = self.store.subscribe("pods", since_rv=version)
            while ready < expected:
                await anext(changes)
                now_ready = self._count_ready()
                if now_ready != ready:
                    self._on_progress(f"{now_ready}/{self._member_count} members Ready")
                ready = now_ready
            await changes.aclose()

    def _count_ready(self) -> int:
        return sum(1 for pod in self.store.list("pods", "default", "app=zk")[0] if is_ready(pod))


def _ignore_progress(_line: str) -> None: ...


def _notify_threadsafe(loop: asyncio.AbstractEventLoop, on_progress: Callable[[str], None], line: str) -> None:
    """Report progress from another thread. This raises once the loop is closed, which ends that thread's work."""
    loop.call_soon_threadsafe(on_progress, line)


def make_fault_handler(faults: FaultManager) -> Any:
    """Return the request handler of the fault injection API, which is served next to the Kubernetes API.

    `GET /rehearsal` lists the available and the active faults. `POST` takes `{"break": NAME, "target": TARGET}` or
    `{"mend": true}`, and returns `{"done": MESSAGE}`. Both need the cluster's token.
    """

    async def handle(request: web.Request) -> web.StreamResponse:
        if request.method == "GET":
            return web.json_response(faults.build_status())
        if request.method != "POST":
            raise new_method_not_allowed()
        body: Any = await request.json()
        if not isinstance(body, dict):
            raise new_bad_request("the body is not an object")
        params = cast("JsonObject", body)
        if params.get("mend"):
            await faults.heal_all()
            return web.json_response({"done": "all faults are cleared"})
        message = await faults.inject(str(params.get("break", "")), str(params.get("target") or ""))
        return web.json_response({"done": message})

    return handle
