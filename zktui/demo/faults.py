"""Fault injection for the demo cluster's nodes, members, clients and API server, and recovery from each fault."""

import asyncio
import contextlib
import signal
import sys
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from zktui.demo.apiserver.server import ApiServer
from zktui.demo.kubelet import four_letter, network_partition
from zktui.demo.kubelet.kubelet import Kubelet
from zktui.demo.node_faults import NodeFaults
from zktui.demo.storage.errors import ApiError, new_bad_request
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import JsonObject, get_map, get_name
from zktui.demo.workloads.controller import ClientController

LEADER = "leader"
DEFAULT_FAULT_SECONDS = 20.0
"""The duration of a timed fault if none is given."""
MAX_FAULT_SECONDS = 600.0


@dataclass(frozen=True)
class FaultSpec:
    """A kind of fault. `target` is `node`, `member` (a pod in the default namespace, or `leader`) or `seconds`."""

    name: str
    target: str
    description: str


FAULTS = (
    FaultSpec("stop-node", "node", "Stop a node: its heartbeats stop and its pods' processes exit"),
    FaultSpec("start-node", "node", "Start a stopped node"),
    FaultSpec("reboot-node", "node", "Reboot a node; it is back in seconds, with a new boot ID and kernel"),
    FaultSpec("replace-node", "node", "Delete a node; a new node with another name joins in seconds"),
    FaultSpec("cut-member", "member", "Partition a member from the network"),
    FaultSpec("join-member", "member", "Reconnect a partitioned member"),
    FaultSpec("freeze-member", "member", "Freeze a member's process; its connections stay open but do not respond"),
    FaultSpec("thaw-member", "member", "Resume a frozen member"),
    FaultSpec("kill-member", "member", "Kill a member's process; the kubelet restarts it"),
    FaultSpec("flood", "seconds", "Start a client that floods the ensemble with requests"),
    FaultSpec("fail-api", "seconds", "Make the API server return 500 for every request"),
    FaultSpec("stall-api", "seconds", "Make the API server accept requests without responding"),
    FaultSpec(
        "restart-api", "seconds", "Restart the API server: watches are closed and their resource versions expire"
    ),
)


class FaultManager:
    """Injects faults and tracks the active ones. `heal_all` reverts them."""

    def __init__(
        self, store: ObjectStore, kubelet: Kubelet, server: ApiServer, nodes: NodeFaults, clients: ClientController
    ) -> None:
        self._store = store
        self._kubelet = kubelet
        self._server = server
        self._nodes = nodes
        self._clients = clients
        self._partitions: dict[str, tuple[asyncio.Task[None], JsonObject]] = {}
        """The task and the pod object of each partition, by pod name. The pod may be deleted before it is healed."""
        self._frozen: set[str] = set()
        self._restart_task: asyncio.Task[None] | None = None

    def build_status(self) -> JsonObject:
        """Return the available and the active faults as a JSON object."""
        return {
            "faults": [{"name": spec.name, "target": spec.target, "words": spec.description} for spec in FAULTS],
            "nodes": [get_name(node) for node in self._store.list("nodes")[0]],
            "members": self._list_members(),
            "broken": {
                **self._nodes.build_status(),
                "cut": sorted(self._partitions),
                "frozen": sorted(self._frozen),
                "flooding": self._clients.flooding_client,
                "api": self._server.active_fault,
            },
        }

    def _list_members(self) -> list[str]:
        return [
            get_name(pod)
            for pod in self._store.list("pods", "default")[0]
            if self._kubelet.runs_zookeeper("default", pod)
        ]

    async def inject(self, name: str, target: str = "") -> str:
        """Inject the named fault from `FAULTS` and describe what was done. Raise a 400 for an invalid request."""
        fault = next((spec for spec in FAULTS if spec.name == name), None)
        if fault is None:
            raise new_bad_request(f"unknown fault {name}. Choose from: {', '.join(spec.name for spec in FAULTS)}")

        if name == "flood":
            return self._flood(_parse_seconds(target))
        if fault.target == "seconds":
            return self._inject_api_fault(name, _parse_seconds(target))
        if fault.target == "node":
            return self._inject_node_fault(name, target)

        pod = await self._find_leader() if target == LEADER else target
        actions: dict[str, Callable[[str], Awaitable[str] | str]] = {
            "cut-member": self._partition,
            "join-member": self._heal_partition,
            "freeze-member": self._freeze,
            "thaw-member": self._thaw,
            "kill-member": self._kill,
        }
        result = actions[name](pod)
        return result if isinstance(result, str) else await result

    async def heal_all(self) -> None:
        """Revert every fault that was injected through this manager."""
        self._nodes.heal_all()
        for pod in list(self._partitions):
            await self._heal_partition(pod)
        for pod in list(self._frozen):
            with contextlib.suppress(ApiError):  # the pod or its container may be gone
                self._thaw(pod)
        self._clients.stop_flood()
        self._server.clear_fault()

    async def close(self) -> None:
        """Stop the background tasks of the active faults."""
        self._nodes.close()
        for pod in list(self._partitions):
            await self._heal_partition(pod)
        if self._restart_task is not None:
            self._restart_task.cancel()
            await asyncio.wait({self._restart_task})

    # -- nodes -----------------------------------------------------------------------------------------

    def _inject_node_fault(self, name: str, node: str) -> str:
        actions = {
            "stop-node": self._nodes.stop,
            "start-node": self._nodes.start,
            "reboot-node": self._nodes.reboot,
            "replace-node": self._nodes.replace,
        }
        message = actions[name](node)
        # Each of these faults leaves no frozen process on the node.
        self._frozen = {pod for pod in self._frozen if self._get_node_name(pod) != node}
        return message

    def _get_node_name(self, pod: str) -> str:
        return get_map(self._store.find("pods", "default", pod) or {}, "spec").get("nodeName", "")

    # -- members ---------------------------------------------------------------------------------------

    async def _find_leader(self) -> str:
        for pod in self._list_members():
            container = self._kubelet.get_main_container("default", pod)
            try:
                async with asyncio.timeout(2):
                    reply = await four_letter.send_command(container.ip, container.client_port, "srvr")
            except OSError, TimeoutError:
                continue
            if four_letter.parse_mode(reply) == LEADER:
                return pod
        raise new_bad_request("the ensemble has no leader")

    def _freeze(self, pod: str) -> str:
        self._kubelet.get_main_container("default", pod).main_process.send_signal(signal.SIGSTOP)
        self._frozen.add(pod)
        return f"{pod} is frozen"

    def _thaw(self, pod: str) -> str:
        self._frozen.discard(pod)
        self._kubelet.get_main_container("default", pod).main_process.send_signal(signal.SIGCONT)
        return f"{pod} is resumed"

    def _kill(self, pod: str) -> str:
        self._frozen.discard(pod)
        self._kubelet.get_main_container("default", pod).main_process.send_signal(signal.SIGKILL)
        return f"{pod} was killed"

    def _partition(self, pod: str) -> str:
        if not network_partition.is_supported():
            raise new_bad_request(f"a network partition needs Linux 5.6 or later, and this is {sys.platform}")
        self._kubelet.get_main_container("default", pod)
        if pod in self._partitions:
            raise new_bad_request(f"{pod} is already partitioned")
        pod_obj = self._store.get("pods", "default", pod)
        self._kubelet.set_dns_isolated(pod_obj, isolated=True)
        self._partitions[pod] = (asyncio.create_task(self._maintain_partition(pod)), pod_obj)
        return f"{pod} is partitioned from the network"

    async def _maintain_partition(self, pod: str) -> None:
        """Keep cutting the member's remaining connections, also after its process restarts."""
        while True:
            with contextlib.suppress(ApiError, OSError):  # the container may not be running
                network_partition.cut_connections(self._kubelet.get_main_container("default", pod).main_process.pid)
            await asyncio.sleep(network_partition.CUT_INTERVAL)

    async def _heal_partition(self, pod: str) -> str:
        if pod not in self._partitions:
            raise new_bad_request(f"{pod} is not partitioned")
        task, pod_obj = self._partitions.pop(pod)
        task.cancel()
        await asyncio.wait({task})
        self._kubelet.set_dns_isolated(pod_obj, isolated=False)
        return f"{pod} is reconnected"

    def _flood(self, seconds: float) -> str:
        self._clients.start_flood(seconds)
        return f"{self._clients.flooding_client} floods the ensemble for {seconds:g}s"

    # -- the API server ----------------------------------------------------------------------------------

    def _inject_api_fault(self, name: str, seconds: float) -> str:
        if name == "restart-api":
            self._restart_task = asyncio.create_task(self._server.restart(min(seconds, MAX_FAULT_SECONDS)))
            return f"the API server is down for {seconds:g}s"
        self._server.inject_fault("fail" if name == "fail-api" else "stall", seconds)
        return f"the API server {'fails' if name == 'fail-api' else 'stalls'} for {seconds:g}s"


def _parse_seconds(text: str) -> float:
    try:
        seconds = float(text or DEFAULT_FAULT_SECONDS)
    except ValueError:
        raise new_bad_request(f"{text} is not a number of seconds") from None
    if not 0 < seconds <= MAX_FAULT_SECONDS:
        raise new_bad_request(f"{text} is not between 0 and {MAX_FAULT_SECONDS:g} seconds")
    return seconds
