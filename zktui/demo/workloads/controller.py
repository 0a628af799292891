"""Deploys the client pods, and keeps a session for each one that runs."""

import asyncio
import itertools
import time
from collections.abc import Callable, Collection
from contextlib import suppress

from zktui.demo.controllers.base import Controller
from zktui.demo.kubelet.network import CLUSTER_DOMAIN, list_dns_records
from zktui.demo.storage.errors import new_bad_request
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import (
    JsonObject,
    get_labels,
    get_map,
    get_meta,
    get_name,
    is_ready,
    is_terminating,
)
from zktui.demo.workloads.applications import Application, Billing, Indexer, Orders
from zktui.demo.workloads.pod_session import POLL_INTERVAL, PodSession

NAMESPACE = "shop"
DEPLOYMENTS = "deployments.apps"
CLIENT_LABEL = "zktui.demo/client"
APPLICATIONS = {application.name: application for application in (Orders, Billing, Indexer)}
STEADY_APPLICATIONS = (Orders, Billing)

RESYNC_INTERVAL = 0.5
"""Seconds between checks for what the store does not announce: a node's loss of power, and the end of a flood."""
START_TIMEOUT = 10.0
CLOSE_TIMEOUT = 2.0


class ClientController(Controller):
    """Connects the client pods to the ready endpoints of `service`, which stands in for kube-proxy."""

    watched_resources = frozenset({"pods", "endpointslices.discovery.k8s.io"})

    def __init__(
        self, store: ObjectStore, events: EventRecorder, *, service: str, stopped_nodes: Collection[str]
    ) -> None:
        super().__init__(store, events)
        self._service = service
        self._stopped_nodes = stopped_nodes
        self._sessions: dict[str, PodSession] = {}
        """The sessions that are open or closing, by the UID of their pod."""
        self._session_numbers = itertools.count()
        self._flood_ends_at: float | None = None
        self._is_active = False

    async def start_clients(self) -> None:
        """Deploy the steady clients. If there is an ensemble, give them a moment to connect."""
        for application in STEADY_APPLICATIONS:
            self._deploy(application)

        expected = sum(application.replicas for application in STEADY_APPLICATIONS)
        if self._has_service():
            await _wait_until(lambda: self._count_prepared() >= expected, START_TIMEOUT)

    @property
    def flooding_client(self) -> str:
        """The Deployment that floods the ensemble, or ""."""
        if self._flood_ends_at is None:
            return ""
        return f"{NAMESPACE}/{Indexer.name}"

    def start_flood(self, seconds: float) -> None:
        """Deploy a client that floods the ensemble. Raise a 400 if it would have no server to connect to."""
        if not self._list_servers():
            raise new_bad_request(f"the Service {self._service} has no Ready member to flood")
        self._deploy(Indexer)
        self._flood_ends_at = time.monotonic() + seconds

    def stop_flood(self) -> None:
        if self._flood_ends_at is not None and self.store.find(DEPLOYMENTS, NAMESPACE, Indexer.name):
            self.store.delete(DEPLOYMENTS, NAMESPACE, Indexer.name)
        self._flood_ends_at = None

    async def close(self) -> None:
        """Close all sessions. Open ones would expire after the next start from a `--keep` directory."""
        self._is_active = False
        sessions = self._sessions.values()
        for session in sessions:
            session.close()
        await _wait_until(lambda: all(session.is_closed for session in sessions), CLOSE_TIMEOUT)
        for session in sessions:
            session.abandon()

    def reconcile(self) -> float | None:
        if not self._is_active:
            return None
        if self._flood_ends_at is not None and time.monotonic() >= self._flood_ends_at:
            self.stop_flood()

        pods, _version = self.store.list("pods", NAMESPACE, label_selector=CLIENT_LABEL)
        pods_by_uid = {get_meta(pod)["uid"]: pod for pod in pods}
        self._end_sessions(pods_by_uid)
        if servers := self._list_servers():
            self._connect_pods(pods_by_uid, servers)
        return RESYNC_INTERVAL

    def _end_sessions(self, pods: dict[str, JsonObject]) -> None:
        # A new ensemble would refuse the clients of a deleted one, because they have seen a later zxid.
        is_ensemble_deleted = not self._has_service()
        for uid, session in list(self._sessions.items()):
            pod = pods.get(uid)
            if session.is_closed:
                del self._sessions[uid]
            elif pod is None or is_terminating(pod):
                session.close()
            elif is_ensemble_deleted or not self._is_running(pod):
                session.abandon()

    def _connect_pods(self, pods: dict[str, JsonObject], servers: list[str]) -> None:
        for session in self._sessions.values():
            session.set_servers(servers)

        for uid, pod in pods.items():
            application = APPLICATIONS.get(get_labels(pod)[CLIENT_LABEL])
            if application is not None and uid not in self._sessions and self._is_running(pod):
                self._sessions[uid] = PodSession(
                    application,
                    pod_name=get_name(pod),
                    pod_ip=get_map(pod, "status")["podIP"],
                    servers=servers,
                    number=next(self._session_numbers),
                )

    def _is_running(self, pod: JsonObject) -> bool:
        has_power = get_map(pod, "spec").get("nodeName") not in self._stopped_nodes
        return has_power and is_ready(pod) and not is_terminating(pod)

    def _count_prepared(self) -> int:
        return sum(session.is_prepared for session in self._sessions.values())

    def _has_service(self) -> bool:
        return self.store.find("services", "default", self._service) is not None

    def _list_servers(self) -> list[str]:
        service_name = f"{self._service}.default.svc.{CLUSTER_DOMAIN}"
        return sorted(address for address, name in list_dns_records(self.store) if name == service_name)

    def _deploy(self, application: type[Application]) -> None:
        self._is_active = True
        if self.store.find("namespaces", "", NAMESPACE) is None:
            self.store.create("namespaces", {"metadata": {"name": NAMESPACE}})
        if self.store.find(DEPLOYMENTS, NAMESPACE, application.name) is None:
            self.store.create(DEPLOYMENTS, _build_deployment(application))


def _build_deployment(application: type[Application]) -> JsonObject:
    labels = {"app": application.name, CLIENT_LABEL: application.name}
    container = {"name": application.name, "image": "registry.k8s.io/pause:3.10"}
    return {
        "metadata": {"name": application.name, "namespace": NAMESPACE},
        "spec": {
            "replicas": application.replicas,
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}},
        },
    }


async def _wait_until(is_done: Callable[[], bool], seconds: float) -> None:
    """Wait for a state that the sessions' threads set, and give up after `seconds`."""
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            while not is_done():  # noqa: ASYNC110  # other threads cannot set an asyncio.Event
                await asyncio.sleep(POLL_INTERVAL)
