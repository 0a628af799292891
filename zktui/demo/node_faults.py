"""The machines behind the demo cluster's nodes, which can be stopped, started, rebooted and replaced."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from zktui.demo.controllers.node_heartbeat import LEASE_NAMESPACE, LEASES, register_node, renew_lease, report_boot
from zktui.demo.kubelet.kubelet import Kubelet
from zktui.demo.kubelet.network import ClusterNetwork
from zktui.demo.name_schemes import DEFAULT_NAMES, NameScheme
from zktui.demo.storage.errors import new_bad_request
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import JsonObject, get_meta, get_name

BOOT_SECONDS = 4.0
"""The time until a rebooted node is back, or a replacement has joined. It is too short for a node to become Unknown."""


@dataclass(frozen=True)
class _PendingBoot:
    """A machine that is booting. `timer` calls `finish` when it is up."""

    timer: asyncio.TimerHandle
    finish: Callable[[], None]


class NodeFaults:
    """Injects node faults. Each returns at once with a description, or raises an `ApiError` and changes nothing."""

    def __init__(
        self,
        store: ObjectStore,
        events: EventRecorder,
        kubelet: Kubelet,
        network: ClusterNetwork,
        kubelet_version: str,
        names: NameScheme = DEFAULT_NAMES,
    ) -> None:
        self._store = store
        self._events = events
        self._kubelet = kubelet
        self._network = network
        self._kubelet_version = kubelet_version
        self._names = names
        self._reboots: dict[str, _PendingBoot] = {}
        self._replacements: dict[str, _PendingBoot] = {}
        """The replacements that have not joined yet, by the name of the deleted node."""
        self._last_suffix = len(store.list("nodes")[0])
        """The highest node number so far. A name is never used twice."""

    def build_status(self) -> dict[str, list[str]]:
        """Return the names of the nodes that each active fault affects."""
        return {
            "stopped": sorted(self._kubelet.stopped_nodes - self._reboots.keys()),
            "rebooting": sorted(self._reboots),
            "replacing": sorted(self._replacements),
        }

    def stop(self, name: str) -> str:
        """Power the node off. A node that is rebooting stays off."""
        self._get_node(name)
        if name in self._kubelet.stopped_nodes and name not in self._reboots:
            raise new_bad_request(f"{name} is already stopped")
        self._power_off(name)
        return f"{name} is stopped. It becomes NotReady in 50s, and its pods are evicted 5m later"

    def start(self, name: str) -> str:
        self._get_node(name)
        if name in self._reboots:
            raise new_bad_request(f"{name} is rebooting, and will be back in a few seconds")
        if name not in self._kubelet.stopped_nodes:
            raise new_bad_request(f"{name} is already running")
        self._boot(name)
        return f"{name} is started"

    def reboot(self, name: str) -> str:
        self._get_node(name)
        if name in self._reboots:
            raise new_bad_request(f"{name} is already rebooting, and will be back in a few seconds")
        if name in self._kubelet.stopped_nodes:
            raise new_bad_request(f"{name} is stopped, so it was not rebooted. Start it with start-node={name}")
        self._power_off(name)
        self._reboots[name] = _schedule_boot(partial(self._finish_reboot, name))
        return f"{name} is rebooting, and will be back in {BOOT_SECONDS:g}s"

    def replace(self, name: str) -> str:
        """Delete the node, whether it is running or not, and let a new one join. Its pods are garbage collected."""
        node = self._get_node(name)
        self._power_off(name)
        if get_meta(node).get("finalizers"):  # the demo runs no controller that would remove them
            self._store.modify("nodes", "", name, lambda latest: get_meta(latest).update(finalizers=[]))
        for resource, namespace in (("nodes", ""), (LEASES, LEASE_NAMESPACE)):
            if self._store.find(resource, namespace, name) is not None:
                self._store.delete(resource, namespace, name)
        self._kubelet.stopped_nodes.discard(name)
        self._replacements[name] = _schedule_boot(partial(self._finish_replacement, node))
        return f"{name} is deleted. A new node will join in {BOOT_SECONDS:g}s"

    def heal_all(self) -> None:
        """Finish every reboot and replacement now, and start the stopped nodes."""
        for boot in (*self._reboots.values(), *self._replacements.values()):
            boot.timer.cancel()
            boot.finish()
        for name in list(self._kubelet.stopped_nodes):
            self._boot(name)

    def close(self) -> None:
        """Abandon the reboots and replacements that are in progress."""
        for pending in (self._reboots, self._replacements):
            while pending:
                pending.popitem()[1].timer.cancel()

    def _get_node(self, name: str) -> JsonObject:
        if not name:
            raise new_bad_request(f"this fault needs a node name, as in reboot-node={self._names.format_node_name(1)}")
        return self._store.get("nodes", "", name)

    def _power_off(self, name: str) -> None:
        if (reboot := self._reboots.pop(name, None)) is not None:
            reboot.timer.cancel()
        self._kubelet.set_node_power(name, on=False)

    def _boot(self, name: str) -> None:
        node = self._store.find("nodes", "", name)
        if node is not None:  # the user may have deleted it while it was off
            report_boot(self._store, self._events, node)
        self._kubelet.set_node_power(name, on=True)

    def _finish_reboot(self, name: str) -> None:
        del self._reboots[name]
        self._boot(name)

    def _finish_replacement(self, old_node: JsonObject) -> None:
        self._replacements.pop(get_name(old_node), None)
        self._last_suffix += 1
        while self._store.find("nodes", "", self._names.format_node_name(self._last_suffix)) is not None:
            self._last_suffix += 1
        node = register_node(
            self._store, self._network, self._last_suffix, self._kubelet_version, names=self._names, replaces=old_node
        )
        renew_lease(self._store, node)


def _schedule_boot(finish: Callable[[], None]) -> _PendingBoot:
    return _PendingBoot(asyncio.get_running_loop().call_later(BOOT_SECONDS, finish), finish)
