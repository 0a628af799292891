"""Fault injection for an embedded cluster: API server faults, member process faults, and changes by other users."""

import asyncio
import os
import random
import signal
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field

from aiohttp import web

from tests.deadline import DEADLINE
from tests.demo_processes import get_main_pid
from tests.embedded.audit import EVICTIONS, LEASE_KEY, LEASES, NODES, POLL_INTERVAL, Audit
from tests.embedded.schedule_env import wait_until
from tests.status_errors import STATUS_ERRORS
from zktui.demo.apiserver.request_info import RequestInfo
from zktui.demo.cluster import DemoCluster
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.unstructured import JsonObject

READ_VERBS = frozenset({"get", "list"})
DELIVERY_FAULTS = ("lost", "reply lost", "late", "gateway", "slow")
"""The faults in the delivery of a request or its response.

- `lost`: the write is never applied.
- `reply lost`: the write is applied, but the response is lost.
- `late`: the write is applied after the client has stopped waiting.
- `gateway`: the write is applied, but a gateway times out first.
- `slow`: the write is applied after a delay.
"""
WRITE_FAULTS = ("500", "503", "throttled", "conflict", *DELIVERY_FAULTS)
"""The faults that can hit any write without ending the run."""
EVICTION_FAULTS = (*STATUS_ERRORS, *DELIVERY_FAULTS, "reborn")
"""The faults that can hit an eviction. `reborn` recreates the pod under its name just before the eviction."""
FAULT_KEY = web.RequestKey("fault", str)
RECREATE_TIMEOUT = 20.0
"""The seconds within which a deleted member's pod is recreated."""


@dataclass
class FaultInjector:
    """Injects one schedule's faults into its requests, in order, and into the cluster itself."""

    rng: random.Random
    cluster: DemoCluster
    audit: Audit
    log: Callable[[str], None]
    script: dict[str, list[str]] = field(default_factory=lambda: defaultdict[str, list[str]](list))
    """The faults for the next writes to EVICTIONS, NODES or LEASES. Writes beyond the list are applied normally."""
    read_error_rate: float = 0.0
    """The probability that a read is rejected."""
    triggers: dict[tuple[str, int], Callable[[], None]] = field(
        default_factory=dict[tuple[str, int], Callable[[], None]]
    )
    """The callbacks to run when the nth write to a resource arrives, by (resource, n)."""
    injected: Counter[str] = field(default_factory=Counter[str])
    """The count of each fault that actually occurred."""
    _write_counts: Counter[str] = field(default_factory=Counter[str])
    _delayed: list[web.Request] = field(default_factory=list[web.Request])
    """The writes that are applied after a delay, whether or not their clients still wait."""
    _frozen: dict[int, asyncio.TimerHandle | None] = field(default_factory=dict[int, asyncio.TimerHandle | None])
    """The PIDs of the frozen processes, each with the timer that resumes it, or None if there is no timer."""

    # -- API server faults --

    async def on_request(self, info: RequestInfo, request: web.Request) -> None:
        """Inject a request's fault before the request is applied."""
        if info.verb in READ_VERBS and not info.subresource and self.rng.random() < self.read_error_rate:
            raise STATUS_ERRORS[self.rng.choice(("500", "503", "throttled"))]
        if info.verb not in ("create", "update", "patch") or info.rbac_resource not in (EVICTIONS, NODES, LEASES):
            return
        self._write_counts[info.rbac_resource] += 1
        trigger = self.triggers.pop((info.rbac_resource, self._write_counts[info.rbac_resource]), None)
        if trigger is not None:
            trigger()
        fault = self.script[info.rbac_resource].pop(0) if self.script[info.rbac_resource] else ""
        if fault:
            self.log(f"{info.rbac_resource} {info.name}: {fault}")
            self.injected[f"{info.rbac_resource}: {fault}"] += 1
            await self._inject(fault, info, request)

    async def _inject(self, fault: str, info: RequestInfo, request: web.Request) -> None:
        if fault in STATUS_ERRORS:
            self.audit.on_response(request, STATUS_ERRORS[fault].code, delivered=True)
            raise STATUS_ERRORS[fault]
        if fault in ("lost", "late"):
            _abort_connection(request)
            self.audit.mark_abandoned(request)
        if fault == "lost":
            self.audit.on_response(request, 500, delivered=False)
            raise ApiError(500, "InternalError", "the client has already disconnected")
        if fault in ("late", "slow"):
            await self._delay(request, self.rng.uniform(0.5, 2))
        if fault == "reborn":
            await self._recreate_pod(info.name)
        request[FAULT_KEY] = fault

    async def _delay(self, request: web.Request, seconds: float) -> None:
        """Delay a request, even if its client disconnects.

        The server cancels the handler once on a disconnect. This continues anyway, as a real server may.
        """
        deadline = time.monotonic() + seconds
        self._delayed.append(request)
        while (remaining := deadline - time.monotonic()) > 0:
            try:
                await asyncio.sleep(remaining)
            except asyncio.CancelledError:
                self.audit.mark_abandoned(request)

    async def _recreate_pod(self, name: str) -> None:
        uid = self._get_uid(name)
        self._delete_pod(name)
        for _ in range(round(RECREATE_TIMEOUT / POLL_INTERVAL)):
            if self._get_uid(name) not in ("", uid):
                break
            await asyncio.sleep(POLL_INTERVAL)

    async def on_response(self, _: RequestInfo, request: web.Request, code: int) -> None:
        """Report the outcome to the audit, and inject a response fault before the response is sent."""
        fault = request.get(FAULT_KEY, "")
        if request in self._delayed:
            self._delayed.remove(request)
        self.audit.on_response(request, code, delivered=fault not in ("reply lost", "late", "gateway"))
        if fault == "reply lost":
            _abort_connection(request)
        elif fault == "gateway":
            raise ApiError(504, "Timeout", "upstream request timeout")

    # -- member process faults --

    def freeze(self, *, leader: bool = False, indefinitely: bool = False) -> None:
        """Send SIGSTOP to a member's JVM, and SIGCONT a few seconds later or, if `indefinitely`, in `clear`."""
        pid = self._choose_pid(leader=leader)
        if pid is not None and pid not in self._frozen:
            os.kill(pid, signal.SIGSTOP)
            loop = asyncio.get_running_loop()
            thaw_timer = None if indefinitely else loop.call_later(self.rng.uniform(5, 7), self._thaw, pid)
            self._frozen[pid] = thaw_timer

    def crash(self, *, leader: bool = False) -> None:
        """Send SIGKILL to a member's JVM. Its kubelet restarts it."""
        pid = self._choose_pid(leader=leader)
        if pid is not None:
            self._thaw(pid)
            os.kill(pid, signal.SIGKILL)

    def _thaw(self, pid: int) -> None:
        handle = self._frozen.pop(pid, None)
        if handle is not None:
            handle.cancel()
        with suppress(ProcessLookupError):  # the kubelet killed it meanwhile
            os.kill(pid, signal.SIGCONT)

    def _choose_pid(self, *, leader: bool) -> int | None:
        pods = self._list_active_pods()
        leaders = [pod["metadata"]["name"] for pod in pods if pod["metadata"]["uid"] == self.audit.poller.leader_uid]
        names = leaders if leader and leaders else sorted(pod["metadata"]["name"] for pod in pods)
        try:
            return get_main_pid(self.cluster.kubelet, self.rng.choice(names)) if names else None
        except ApiError:
            return None  # the container is restarting

    # -- changes by other users --

    def cordon_node(self) -> None:
        """Cordon a node like `kubectl cordon`.

        Nodes with zktui's annotations are skipped, because the cordon would count as zktui's.
        """
        nodes = [node for node in self._list_nodes() if "zktui/run" not in node["metadata"].get("annotations", {})]
        names = [node["metadata"]["name"] for node in nodes if not node["spec"].get("unschedulable")]
        if names:
            self._set_unschedulable(self.rng.choice(names), True)

    def uncordon_node(self) -> None:
        """Uncordon a node like `kubectl uncordon`, which leaves the annotations."""
        cordoned = [node["metadata"]["name"] for node in self._list_nodes() if node["spec"].get("unschedulable")]
        if cordoned:
            self._set_unschedulable(self.rng.choice(cordoned), False)

    def delete_random_pod(self) -> None:
        """Delete a member's pod like `kubectl delete pod`."""
        names = sorted(pod["metadata"]["name"] for pod in self._list_active_pods())
        if names:
            self._delete_pod(self.rng.choice(names))

    def restart_rollout(self) -> None:
        """Restart the StatefulSet like `kubectl rollout restart`."""

        def restart(owner: JsonObject) -> None:
            metadata = owner["spec"]["template"].setdefault("metadata", {})
            metadata.setdefault("annotations", {})["example.com/restarted"] = str(self.rng.random())

        self.cluster.store.modify("statefulsets.apps", "default", "zk", restart)

    def exhaust_pdb(self) -> None:
        """Make the PDB allow no disruptions for a few seconds."""
        self._set_max_unavailable(0)
        asyncio.get_running_loop().call_later(self.rng.uniform(2, 5), self._set_max_unavailable, 1)

    def fail_reads(self) -> None:
        """Reject half of all reads for a few seconds."""
        self.read_error_rate = 0.5
        asyncio.get_running_loop().call_later(self.rng.uniform(2, 4), setattr, self, "read_error_rate", 0.0)

    # -- cleanup --

    async def wait_for_delayed(self) -> None:
        """Wait until all delayed writes have been applied."""
        await wait_until("the delayed writes to be applied", lambda: not self._delayed, DEADLINE)

    def clear(self) -> None:
        """Remove all faults, resume frozen processes, uncordon all nodes, restore the PDB and delete the Lease."""
        self.script.clear()
        self.triggers.clear()
        self.read_error_rate = 0.0
        for pid in list(self._frozen):
            self._thaw(pid)
        for node in self._list_nodes():
            if node["spec"].get("unschedulable"):
                self._set_unschedulable(node["metadata"]["name"], False)
        self._set_max_unavailable(1)
        if self.cluster.store.find(*LEASE_KEY) is not None:
            self.cluster.store.delete(*LEASE_KEY)
        for pod in self._list_active_pods():
            if any("waiting" in container.get("state", {}) for container in pod["status"].get("containerStatuses", ())):
                self._delete_pod(pod["metadata"]["name"])  # otherwise the kubelet's backoff takes too long

    def _list_active_pods(self) -> list[JsonObject]:
        return [pod for pod in self.audit.poller.list_pods() if "deletionTimestamp" not in pod["metadata"]]

    def _get_uid(self, name: str) -> str:
        pods = self.audit.poller.list_pods()
        return next((pod["metadata"]["uid"] for pod in pods if pod["metadata"]["name"] == name), "")

    def _list_nodes(self) -> list[JsonObject]:
        return self.cluster.store.list("nodes")[0]

    def _delete_pod(self, name: str) -> None:
        with suppress(ApiError):  # already deleted
            self.cluster.store.delete("pods", "default", name)

    def _set_max_unavailable(self, count: int) -> None:
        def change(budget: JsonObject) -> None:
            budget["spec"]["maxUnavailable"] = count

        self.cluster.store.modify("poddisruptionbudgets.policy", "default", "zk-pdb", change)

    def _set_unschedulable(self, name: str, unschedulable: bool) -> None:
        def change(node: JsonObject) -> None:
            node["spec"].pop("unschedulable", None)
            if unschedulable:
                node["spec"]["unschedulable"] = True

        self.cluster.store.modify("nodes", "", name, change)
        self.audit.cordoned.pop(name, None)


def _abort_connection(request: web.Request) -> None:
    if request.transport is not None:
        request.transport.abort()
