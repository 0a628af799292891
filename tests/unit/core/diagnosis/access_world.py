"""A fake ensemble with Services, pods of other applications, and ports that may be closed or serve a certificate."""

import asyncio
import dataclasses
from pathlib import Path
from types import SimpleNamespace

from tests.ui.fakes import FakeWorld
from tests.unit.core.diagnosis.faults import SERVER, change_pod
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.health.model import Health
from zktui.core.interfaces import Rejection, Success
from zktui.core.interfaces.ports import Handshake
from zktui.core.kube.objects import Container, PodSpec
from zktui.monitoring.client_access import AccessMonitor, read_access

PORTS = (("client", 2181), ("server", 2888), ("metrics", 7000))


def service(name="zk-cs", selector=None, port=2181, target=None, port_name="client", labels=None, **spec):
    ports = [{"name": port_name, "port": port, "targetPort": target or port}]
    selector = {"app": "zk"} if selector is None else selector
    return {"metadata": {"name": name, "labels": labels or {}}, "spec": {"selector": selector, "ports": ports, **spec}}


PEER_SERVICE = service("zk-hs", port=2888, port_name="server", clusterIP="None", publishNotReadyAddresses=True)


class AccessWorld:
    def __init__(self, services=(), ports=PORTS, sidecars=()):
        self.world = FakeWorld()
        self.world.set_ensemble()
        self.spec = PodSpec(containers=(Container(SERVER, ports=ports), *sidecars))
        for ordinal in range(3):
            change_pod(self.world, ordinal, spec=self.spec)

        self.services = services
        """None if listing them is forbidden."""
        self.other_selectors = set()
        """The selectors that match a pod of another application."""
        self.open_ports = {2181}
        self.certificate = None
        self.requests = []

        session = self.world.make_session(Path("unused"))
        cluster = SimpleNamespace(list_pods=self._list_pods)
        self.session = dataclasses.replace(session, objects=self, ports=self, cluster=cluster)
        self.monitor = AccessMonitor(self.session)

    async def list(self, resource, _namespace):
        self.requests.append(resource.plural)
        if self.services is None:
            return Rejection(403, "Forbidden", "forbidden", 0.0)
        return Success((PEER_SERVICE, *self.services), 0.0)

    async def _list_pods(self, _namespace, selector):
        self.requests.append("pods")
        return Success((self.world.make_pod(9, "node-1"),) if selector in self.other_selectors else (), 0.0)

    async def is_refused(self, _pod, port):
        self.requests.append("connect")
        return port not in self.open_ports

    async def read_certificate(self, pod, port):
        self.requests.append(f"handshake {pod.name}:{port}")
        return Handshake(port, self.certificate, None if self.certificate else "connection refused")

    def take_handshakes(self):
        handshakes = [request.removeprefix("handshake ") for request in self.requests if "handshake" in request]
        self.requests.clear()
        return handshakes

    async def run_command(self, lookups=()):
        """Return the problems as `status` finds them."""
        return self._diagnose(await read_access(self.session, self.world.store.rebuild_view()), lookups)

    async def watch(self, seconds=0.0):
        """Return the problems of an open UI, after this time and two more seconds for its reads."""
        self.world.clock.advance(seconds)
        for _ in range(2):
            self.monitor.update(self.world.store.rebuild_view(), self.world.key)
            await asyncio.gather(*self.monitor._tasks.values())
            self.world.clock.advance(1)
        return self._diagnose(self.monitor.update(self.world.store.rebuild_view(), self.world.key), ())

    def _diagnose(self, accesses, lookups):
        key = self.world.key
        self.world.poll(*(member.role for member in self.world.store.rebuild_view().get_ensemble(key).members))
        problems = diagnose_all(self.world.store.rebuild_view(), lookups, healths={key: Health(access=accesses[key])})
        return [problem for problem in problems[key] if problem.code != "quorum-unknown"]


def list_codes(problems):
    return [problem.code for problem in problems]
