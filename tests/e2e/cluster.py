"""Starting, stopping and inspecting a complete test cluster."""

import json
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, cast

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.e2e import controlplane, gobuild, network, nodes, reservations
from tests.e2e.controlplane import ControlPlane
from tests.e2e.gobuild import ProgressCallback
from tests.e2e.network import ClusterNetwork
from tests.e2e.process_registry import ProcessRegistry
from tests.scenarios.cleanup import CleanupGuard

REPO_ROOT = Path(__file__).parents[2]
REAL, KWOK = "real", "kwok"
MAX_SOCKET_PATH_LENGTH = 107
"""The longest Unix socket path that Linux allows: the size of sun_path less its terminator."""
LONGEST_SOCKET_PATH = "node-1/kubelet/pods-api/4294967295"
"""A kubelet creates this socket under its root directory, and fails to start if it cannot."""
LOOPBACK = "127.0.0.1"
LOOPBACK_SERVICE_CIDR, LOOPBACK_SERVICE_IP = "10.255.0.0/16", "10.255.0.1"
"""Simulated nodes never send a packet to a Service, but the API server requires a range anyway."""

COREFILE = """\
.:53 {{
    bind {address}
    errors
    kubernetes {domain} in-addr.arpa {{
        kubeconfig {kubeconfig}
        pods insecure
        ttl 30
    }}
    cache 30
}}
"""
"""The usual CoreDNS configuration, without forwarding. It caches the pods' names too."""


class Cluster:
    """A cluster whose state is in `folder`. It may be running, left over from an earlier run, or not started yet.

    Unless it is `persistent`, it is stopped when the process that started it exits for any reason.
    """

    def __init__(self, folder: Path, *, persistent: bool = False) -> None:
        self.persistent = persistent
        self._guard: CleanupGuard | None = None
        self.folder = folder.resolve()
        self.kubeconfig = self.folder / "kubeconfig"
        self.registry = ProcessRegistry(self.folder)

    @property
    def is_running(self) -> bool:
        self.registry.reload()
        return any(process.is_alive() for process in self.registry.processes)

    def describe_dead_process(self) -> str | None:
        """Return the name and log tail of the first process that exited unexpectedly, or None.

        For a node, the logs of all its programs are included.
        """
        self.registry.reload()
        for process in self.registry.processes:
            if not process.is_alive():
                name = process.name.removesuffix("-init")
                logs = sorted(path.stem for path in (self.folder / "log").glob(f"{name}*.log"))
                return "\n".join([process.name, *(f"-- {log}\n{self.registry.read_log_tail(log)}" for log in logs)])
        return None

    def up(self, kind: str, count: int, on_progress: ProgressCallback) -> ControlPlane:
        """Start the cluster and wait until its nodes are Ready. On failure, stop everything that was started.

        `kind` is ``real`` or ``kwok``. All components must already be built. A RuntimeError names the condition that
        timed out and includes the relevant log tail.
        """
        if self.is_running or self.registry.metadata:
            raise RuntimeError(f"{self.folder} already has a cluster; stop it first: python -m tests.e2e down")
        if kind == REAL and any(self.folder.is_relative_to(hidden) for hidden in nodes.PRIVATE_DIRS):
            raise RuntimeError(f"{self.folder}: the nodes cannot see directories under {', '.join(nodes.PRIVATE_DIRS)}")
        if self.folder.exists() and any(self.folder.iterdir()):
            raise RuntimeError(f"{self.folder} is not empty; use an empty or new directory")
        if kind == REAL and len(f"{self.folder}/{LONGEST_SOCKET_PATH}") > MAX_SOCKET_PATH_LENGTH:
            raise RuntimeError(f"{self.folder}: the path is too long for the kubelet's sockets; use a shorter one")
        if kind == REAL:
            clean_up_abandoned(on_progress)
        self.folder.mkdir(parents=True, exist_ok=True)
        if not self.persistent:
            self._guard = CleanupGuard(
                sys.executable, "-m", "tests.e2e", "down", "--folder", self.folder, cwd=REPO_ROOT
            )
        start_time = time.monotonic()
        try:
            plane = self._up_real(count) if kind == REAL else self._up_simulated(count)
            on_progress(f"control plane ready after {time.monotonic() - start_time:.1f} s")
            self._wait_for_nodes(plane, count)
        except BaseException:
            self.down()
            raise
        on_progress(f"{count} {kind} nodes ready after {time.monotonic() - start_time:.1f} s")
        return plane

    def down(self) -> list[str]:
        """Stop all processes, newest first, and clean up. Return the names of the stopped processes. Idempotent."""
        with self.registry.lock():
            stopped = self.registry.stop_all()
            if index := self.registry.metadata.get("net"):
                _release_resources(ClusterNetwork(int(index)), nodes.list_container_cgroups(self.folder))
            if self.registry.metadata:
                shutil.rmtree(self.folder)
        self.registry = ProcessRegistry(self.folder)
        if self._guard is not None:
            self._guard.dismiss()
        return stopped

    def _up_real(self, count: int) -> ControlPlane:
        net = reservations.reserve(self.folder, persistent=self.persistent)
        self.registry.update_metadata(net=net.index, kind=REAL)
        network.up(net)
        plane = controlplane.start(self.registry, net.host_ip, net.service_cidr, net.kubernetes_service_ip)
        self._start_coredns(plane, net)
        proxy_cert = plane.ca.issue("kube-proxy", "system:kube-proxy")
        plane.ca.write_kubeconfig(self.folder / "kube-proxy.kubeconfig", plane.server, proxy_cert)
        node_config = nodes.NodeConfig(self.registry, plane.ca, plane.server, net, count)
        for number in range(1, count + 1):
            nodes.start(node_config, number)
        return plane

    def _up_simulated(self, count: int) -> ControlPlane:
        self.registry.update_metadata(kind=KWOK)
        plane = controlplane.start(self.registry, LOOPBACK, LOOPBACK_SERVICE_CIDR, LOOPBACK_SERVICE_IP)
        objects = [nodes.make_simulated_node(number) for number in range(1, count + 1)]
        apply(plane, objects)
        nodes.start_simulated(self.registry, plane.kubeconfig)
        return plane

    def _start_coredns(self, plane: ControlPlane, net: ClusterNetwork) -> None:
        corefile = self.folder / "Corefile"
        corefile.write_text(
            COREFILE.format(address=net.host_ip, domain=nodes.CLUSTER_DOMAIN, kubeconfig=plane.kubeconfig)
        )
        self.registry.start("coredns", [gobuild.get_bin_dir("coredns") / "coredns", "-conf", corefile])

    def _wait_for_nodes(self, plane: ControlPlane, count: int) -> None:
        def are_all_ready() -> bool:
            if failure := self.describe_dead_process():
                raise RuntimeError(f"a process exited unexpectedly: {failure}")
            node_objects = list_objects(plane, "nodes")
            return sum(has_condition(node, "Ready") for node in node_objects) == count

        try:
            poll_until("all nodes to be Ready", are_all_ready, CLUSTER_DEADLINE)
            # The API server rejects pods until the namespace has its ServiceAccount.
            poll_until("a ServiceAccount", lambda: list_names(plane, "serviceaccounts"), DEADLINE)
        except TimeoutError as error:
            logs = "\n".join(self.registry.read_log_tail(path.stem) for path in sorted((self.folder / "log").iterdir()))
            raise RuntimeError(f"{error}\n{logs}") from error


def clean_up_abandoned(on_progress: ProgressCallback) -> None:
    """Stop the clusters that killed runs left behind, in whichever directories they were."""
    for reservation in reservations.list_reservations():
        if reservation.is_abandoned:
            on_progress(f"stopping the abandoned cluster in {reservation.folder}")
            Cluster(reservation.folder).down()
            _release_resources(reservation.net, ())  # also works if the cluster's directory was deleted


def _release_resources(net: ClusterNetwork, containers: Iterable[str]) -> None:
    """Remove the network, cgroups and reservation of the cluster on this subnet. Its processes must have exited."""
    network.down(net)
    nodes.remove_cgroups([*containers, nodes.get_parent_cgroup(net)])
    reservations.release(net)


def apply(plane: ControlPlane, objects: Iterable[dict[str, Any]]) -> None:
    """Create or update the objects with `kubectl apply`."""
    plane.kubectl("apply", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": list(objects)}))


def list_objects(plane: ControlPlane, resource: str) -> list[dict[str, Any]]:
    """Return the objects of one resource in the default namespace."""
    return cast(list[dict[str, Any]], json.loads(plane.kubectl("get", resource, "-o", "json"))["items"])


def list_names(plane: ControlPlane, resource: str) -> list[str]:
    return [obj["metadata"]["name"] for obj in list_objects(plane, resource)]


def has_condition(node: dict[str, Any], condition_type: str) -> bool:
    return any(
        c["type"] == condition_type and c["status"] == "True" for c in node.get("status", {}).get("conditions", [])
    )


def poll_until[T](description: str, check: Callable[[], T | None], timeout: float) -> T:
    """Return the first truthy result of `check`, or raise TimeoutError. A failed kubectl call is retried."""
    deadline = time.monotonic() + timeout
    while True:
        try:
            if result := check():
                return result
        except subprocess.CalledProcessError:
            pass
        if time.monotonic() > deadline:
            raise TimeoutError(f"timed out after {timeout:.0f} s waiting for {description}")
        time.sleep(0.2)
