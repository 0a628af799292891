"""One node with its kubelet, for tests that run pods."""

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.deadline import DEADLINE
from zktui.demo.controllers.node_heartbeat import register_node
from zktui.demo.kubelet.container_runner import KubeletDeps
from zktui.demo.kubelet.kubelet import Kubelet
from zktui.demo.kubelet.network import ClusterNetwork
from zktui.demo.kubelet.process import ProcessSupervisor
from zktui.demo.kubelet.zk_distribution import ZooKeeperDistribution
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import JsonObject


class NodeHarness:
    """A store with one node and its kubelet."""

    def __init__(self, directory: Path) -> None:
        self.store = ObjectStore()
        for name in ("default", "kube-node-lease"):
            self.store.create("namespaces", {"metadata": {"name": name}})
        self.network = ClusterNetwork(directory / "run")
        register_node(self.store, self.network, 1, "v1")
        self.supervisor = ProcessSupervisor()
        distribution = ZooKeeperDistribution(Path("/bin/false"), "", "3.9.4")
        events = EventRecorder(self.store)
        self.deps = KubeletDeps(self.store, events, self.network, self.supervisor, distribution, directory)
        self.kubelet = Kubelet(self.deps)
        self.kubelet.start()

    async def stop(self) -> None:
        await self.kubelet.stop()
        await self.supervisor.close()
        self.network.close()

    def create_pod(self, name: str = "p", command: list[str] | None = None, **spec: Any) -> JsonObject:
        container = {"name": "c", "image": "busybox:1", "command": command or ["sleep", "600"]}
        container.update(spec.pop("container", {}))
        body = {"metadata": {"name": name}, "spec": {"nodeName": "node-1", "containers": [container], **spec}}
        return self.store.create("pods", body)

    async def wait_for_pod(self, predicate: Callable[[JsonObject], object], name: str = "p") -> JsonObject:
        """Wait until the pod satisfies `predicate`, and return it."""
        async with asyncio.timeout(DEADLINE):
            changes = self.store.subscribe("pods")
            while True:
                next_change = asyncio.ensure_future(anext(changes))
                await asyncio.sleep(0)
                pod = self.store.find("pods", "default", name)
                if pod is not None and predicate(pod):
                    next_change.cancel()
                    await asyncio.gather(next_change, return_exceptions=True)
                    return pod
                await next_change

    async def wait_for_deletion(self, name: str = "p") -> None:
        async with asyncio.timeout(DEADLINE):
            deleted = asyncio.Event()
            remove_listener = self.store.add_listener(
                lambda kind, _resource, obj: self._on_change(kind, obj, name, deleted)
            )
            if self.store.find("pods", "default", name) is not None:
                await deleted.wait()
            remove_listener()

    @staticmethod
    def _on_change(kind: str, obj: JsonObject, name: str, deleted: asyncio.Event) -> None:
        if kind == "DELETED" and obj["metadata"]["name"] == name:
            deleted.set()

    async def wait_for_event(self, reason: str) -> None:
        """Wait for an Event with the given reason."""
        recorded = asyncio.Event()
        remove_listener = self.store.add_listener(
            lambda _kind, _resource, obj: recorded.set() if obj.get("reason") == reason else None
        )
        async with asyncio.timeout(DEADLINE):
            if reason not in self.event_reasons():
                await recorded.wait()
        remove_listener()

    def event_reasons(self) -> list[str]:
        return [event["reason"] for event in self.store.list("events")[0]]


def container_status(pod: JsonObject) -> JsonObject:
    """Return the status of the pod's only container, or a placeholder if the kubelet has not reported one yet."""
    return pod["status"].get("containerStatuses", [{"restartCount": 0, "state": {}, "lastState": {}}])[0]
