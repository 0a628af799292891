"""Restarts in the simulated cluster of the maintenance tests, in virtual time."""

import asyncio
import random

from tests.unit.maintenance.sim.cluster import SimWorld
from tests.unit.maintenance.sim.fakes import FakeQuorumBoundMemberClient, Harness
from tests.unit.operations.drills.fakes import FakeDrillCluster, FakeDynamicClient
from zktui.core.interfaces import Success
from zktui.operations.restart.model import RestartClients, RestartControls, RestartRequest
from zktui.operations.restart.service import RestartService
from zktui.safety.model.options import StopOptions
from zktui.util.structs import replace


class FakeObjects(FakeDynamicClient):
    async def list(self, resource, namespace="", selector="", **options):
        return Success((), self.cluster.clock.now())


class RestartHarness:
    def __init__(self, state_dir, *, seed=1, read_only=False, **world):
        self._harness = Harness(SimWorld(random.Random(seed), **world), state_dir)
        self.world = self._harness.world
        self.clock = self._harness.clock
        self.cluster = self._harness.cluster
        self.members = FakeQuorumBoundMemberClient(self.world, self.clock)
        self.objects = FakeObjects(FakeDrillCluster(self.world, self.clock))
        self.clients = RestartClients(self.cluster, self.members, self.objects, self.clock, "ann@laptop/1")
        self.service = self.create_service("ann@laptop/1", read_only=read_only)
        self.events = []
        self.is_stopped = False
        self.is_asking = False

    def create_service(self, identity, *, read_only=False):
        clients = replace(self.clients, identity=identity)
        return RestartService(clients, self._harness.build_view, read_only=read_only)

    @property
    def leader(self):
        return self.world.pods[self.world.leader]

    @property
    def followers(self):
        return [pod for pod in self.world.list_members() if pod.uid != self.world.leader]

    @property
    def evicted(self):
        return [key.name for key in self.world.evicted]

    async def wait_for(self, awaitable):
        return await self._harness.run_until_complete(awaitable, timeout=900.0)

    async def let_pass(self, seconds):
        await self.wait_for(self.clock.sleep(seconds))

    async def review(self, member, *acknowledged, spare=None, **request):
        request = RestartRequest(member, options=StopOptions(spare=spare).acknowledge(acknowledged), **request)
        return await self.wait_for(self.service.review(self.world.get_ensemble(), request))

    def start(self, review):
        controls = RestartControls(self.events.append, lambda: self.is_stopped, lambda: self.is_asking)
        return asyncio.ensure_future(self.service.run(review, controls))

    async def run(self, review):
        return await self.wait_for(self.start(review))

    async def restart(self, member, *acknowledged, **request):
        return await self.run(await self.review(member, *acknowledged, **request))


def list_stop_codes(review):
    return [stop.code for stop in review.safety.unacknowledged]
