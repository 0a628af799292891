"""The lifecycle of one pod on its node, from its binding until its last container has exited."""

import asyncio
import contextlib
from pathlib import Path

from zktui.demo.kubelet.container_runner import ContainerRunner, KubeletDeps
from zktui.demo.kubelet.network import get_pod_fqdn
from zktui.demo.kubelet.pod_status import build_pod_status
from zktui.demo.kubelet.volumes import MountError, PodFileSystem
from zktui.demo.storage.times import format_now
from zktui.demo.storage.unstructured import JsonObject, get_list, get_map, get_meta, get_name, get_namespace


class PodWorker:
    """Runs one pod's containers and maintains its status. `run` returns once the pod has been cleaned up."""

    def __init__(self, deps: KubeletDeps, pod: JsonObject, node_number: int) -> None:
        self._deps = deps
        self._pod = pod
        self._node_number = node_number
        self._namespace = get_namespace(pod)
        self._name = get_name(pod)
        self.uid = get_meta(pod)["uid"]
        self._start_time = format_now()
        self._ip = ""
        self._hosts_file = Path()
        self._terminating = asyncio.Event()
        self._grace = float("inf")
        self._deleted = False
        self._powered_off = False
        self.files = PodFileSystem(deps.root, pod)
        self.containers: dict[str, ContainerRunner] = {}

    async def run(self, predecessor: asyncio.Task[None] | None) -> None:
        """Run the pod after `predecessor`, the task of an earlier pod of this name, has released the volumes."""
        try:
            if predecessor is not None:
                await asyncio.wait({predecessor})
            if await self._wait_for_mounts():
                await self._run_containers()
        finally:
            self._clean_up()

    @property
    def node_name(self) -> str:
        return get_map(self._pod, "spec")["nodeName"]

    def set_power(self, *, on: bool) -> None:
        """Apply the node's power state. Off kills all processes and stops status updates, and on restarts them."""
        self._powered_off = not on
        for runner in self.containers.values():
            runner.set_power(on=on)
        if on:
            self._sync_status()

    async def _wait_for_mounts(self) -> bool:
        """Mount the volumes and set up the network, retrying on failure. Return False if the pod is deleted first."""
        self._sync_status()
        while not self._terminating.is_set():
            try:
                self.files.mount_volumes(self._deps.store)
                self._ip = self._ip or self._deps.network.allocate_pod_ip(self._node_number)
                fqdn = get_pod_fqdn(self._pod)
                namespace = get_namespace(self._pod)
                self._hosts_file = self._deps.network.register_hosts_file(self.uid, fqdn, self._ip, namespace)
                self._deps.network.write_hosts_files(self._deps.store)
            except (MountError, OSError) as exc:
                message = f"MountVolume.SetUp failed: {exc.strerror}" if isinstance(exc, OSError) else str(exc)
                reason = exc.reason if isinstance(exc, MountError) else MountError.reason
                self._deps.events.record(self._pod, "Warning", reason, message, component="kubelet")
            else:
                return True
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._terminating.wait(), 0.5)
        return False

    async def _run_containers(self) -> None:
        for spec in get_list(self._pod, "spec", "containers"):
            self.containers[spec["name"]] = ContainerRunner(
                self._deps,
                pod=self._pod,
                spec=spec,
                files=self.files,
                ip=self._ip,
                hosts_file=self._hosts_file,
                on_status_change=self._on_container_change,
            )
        self._on_container_change()
        if self._terminating.is_set():
            return
        async with asyncio.TaskGroup() as group:
            for runner in self.containers.values():
                group.create_task(runner.run())
        # A finished pod remains, with its logs, until it is deleted.
        await self._terminating.wait()

    def _on_container_change(self) -> None:
        if self._powered_off:  # a container that was still being created has missed the power-off
            self.set_power(on=False)
        self._sync_status()

    def terminate(self, grace: float) -> None:
        """Stop the containers of a terminating pod within `grace` seconds. A later call can only shorten that."""
        if grace >= self._grace:
            return
        self._grace = grace
        self._terminating.set()
        for runner in self.containers.values():
            runner.stop(grace)

    def kill(self) -> None:
        """Kill the containers of a pod whose object no longer exists, as after a force deletion."""
        self._deleted = True
        self.terminate(0)

    def _sync_status(self) -> None:
        """Write the pod's status to the store if it has changed."""
        current = self._deps.store.find("pods", self._namespace, self._name)
        if self._deleted or self._powered_off or current is None or get_meta(current)["uid"] != self.uid:
            return

        if self.containers:
            statuses = [runner.build_status() for runner in self.containers.values()]
        else:
            statuses = [_build_creating_status(spec) for spec in get_list(self._pod, "spec", "containers")]
        host_ip = self._deps.network.get_node_ip(self._node_number)
        status = build_pod_status(current, statuses, host_ip=host_ip, ip=self._ip, start_time=self._start_time)
        if status != get_map(current, "status"):
            update = {"metadata": {"namespace": self._namespace, "name": self._name}, "status": status}
            self._deps.store.update_status("pods", update)

    def _clean_up(self) -> None:
        self._deps.network.remove_hosts_file(self.uid)
        for runner in self.containers.values():
            for log in (runner.log, runner.previous_log):
                if log is not None:
                    log.delete()
        self.files.delete()
        if not self._deleted and self._terminating.is_set():
            self._deps.store.finish_deletion("pods", self._namespace, self._name, self.uid)


def _build_creating_status(spec: JsonObject) -> JsonObject:
    return {
        "name": spec["name"],
        "state": {"waiting": {"reason": "ContainerCreating"}},
        "lastState": {},
        "ready": False,
        "started": False,
        "restartCount": 0,
        "image": spec.get("image", ""),
        "imageID": "",
    }
