"""How the client finds the AdminServer, and what its reports say about the counters."""

import asyncio
from contextlib import closing

import pytest

from tests.tables import for_each, row
from tests.unit.clients.zookeeper.fake_admin import FakePortDialer, make_admin_handler
from tests.unit.clients.zookeeper.fake_executor import ZOO_CFG, FakeExecutor
from tests.unit.clients.zookeeper.servers import load_reply, make_ensemble, make_pod, reply_with
from tests.unit.clocks import RealClock
from tests.waiting import wait_until
from zktui.clients.zookeeper.admin import adminserver
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.discovery.client_ports import infer_listen_ports
from zktui.core.interfaces import Rejection, Success
from zktui.core.kube.objects import Container
from zktui.core.zookeeper.metrics import CounterAccess

ENSEMBLE = make_ensemble()
POD = make_pod("zk-0")
DISABLED = "mntr is not executed because it is not in the whitelist.\n"
MONITOR = {"version": "3.9.4", "open_file_descriptor_count": 40}


class HeldExecutor(FakeExecutor):
    """An executor whose commands end only while `released` is set."""

    def __init__(self):
        super().__init__()
        self.released = asyncio.Event()
        self.released.set()

    async def run(self, *arguments, **options):
        reply = await super().run(*arguments, **options)
        await self.released.wait()
        return reply


class Server:
    """A server that takes `srvr`, and the client that queries it."""

    def __init__(self, make_server, *, mntr=DISABLED, admin_port=None):
        self.dialer = FakePortDialer()
        words = {b"srvr": load_reply("srvr-3.9.4-leader"), b"mntr": mntr}
        self.dialer.addresses["zk-0", 2181] = make_server(reply_with(words)).address
        self.executor = HeldExecutor()
        if admin_port is not None:
            self.dialer.addresses["zk-0", admin_port] = make_server(
                make_admin_handler({"monitor": MONITOR}, [])
            ).address
            self.executor.files["zk-0"] = f"{ZOO_CFG}admin.serverPort={admin_port}\n"
        self.client = PodMemberClient(self.dialer, RealClock(), executor=self.executor)

    def close(self):
        self.client.close()

    async def poll(self):
        return (await self.client.poll(ENSEMBLE, POD)).counter_access

    async def read_counters(self):
        return await self.client.read_counters(ENSEMBLE, POD)

    async def look_up_limit(self):
        """Without `conf`, this tries the AdminServer, and then reads zoo.cfg."""
        await self.client.read_connection_limit(ENSEMBLE, POD, timeout=60)


async def test_port_comes_from_a_zoo_cfg_that_was_read_anyway(make_server):
    with closing(Server(make_server, admin_port=9990)) as server:
        await server.poll()
        await server.look_up_limit()
        assert await server.poll() is CounterAccess.UNKNOWN

        assert (await server.read_counters()).value.open_files == 40
        assert await server.poll() is CounterAccess.READABLE
        assert len(server.executor.commands) == 1


async def test_nothing_is_missing_while_zoo_cfg_is_being_read(make_server):
    with closing(Server(make_server, admin_port=9990)) as server:
        await server.poll()
        server.executor.released.clear()
        lookup = asyncio.create_task(server.look_up_limit())
        await wait_until(lambda: server.executor.commands)
        misses = server.dialer.dialed.count(("zk-0", 8080))
        read = asyncio.create_task(server.read_counters())
        await wait_until(lambda: server.dialer.dialed.count(("zk-0", 8080)) > misses)
        assert await server.poll() is CounterAccess.UNKNOWN

        server.executor.released.set()
        await lookup
        assert isinstance(await read, Success)


@pytest.mark.parametrize("is_denied", [False, True], ids=["zoo.cfg names no port", "pods/exec is denied"])
async def test_other_requests_show_that_the_counters_are_missing(make_server, is_denied):
    with closing(Server(make_server)) as server:
        server.executor.denied = is_denied
        assert await server.poll() is CounterAccess.UNKNOWN
        await server.look_up_limit()
        assert await server.poll() is CounterAccess.NO_MNTR


async def test_refused_read_causes_no_exec(make_server):
    with closing(Server(make_server)) as server:
        assert isinstance(await server.read_counters(), Rejection)
        assert await server.poll() is CounterAccess.NO_MNTR
        assert not server.executor.commands


@for_each(
    {
        "the default provider": row(load_reply("mntr-3.9.4-leader"), access=CounterAccess.READABLE),
        "the null provider": row("zk_version\t3.9.4\nzk_server_state\tleader\n", access=CounterAccess.NO_PROVIDER),
    }
)
async def test_poll_with_mntr(make_server, case, access):
    with closing(Server(make_server, mntr=case)) as server:
        assert await server.poll() is access


def test_late_miss_on_the_default_port_does_not_count_against_the_new_one():
    endpoint = Endpoint(2181, disabled_words={"mntr"})

    class SlowDialer(FakePortDialer):
        def dial(self, pod, port, timeout):
            endpoint.record_zoo_cfg(9990)
            return super().dial(pod, port, timeout)

    with pytest.raises(adminserver.AdminServerError):
        adminserver.query(SlowDialer(), RealClock(), POD.key, endpoint, "configuration", 5)
    assert endpoint.counter_access is CounterAccess.UNKNOWN


def test_tls_only_server_needs_the_admin_server():
    endpoint = Endpoint(2281, tls_only=True)
    endpoint.record_counters(Rejection(403, "Forbidden", "", 0))
    assert endpoint.counter_access is CounterAccess.NO_ADMIN_SERVER


@for_each(
    {
        "another port": row(manifest=8080, file=9990, port=9990),
        "another port, while a sidecar has the default one": row(manifest=None, file=9990, port=9990),
        "no port, while a variable sets one": row(manifest=9990, file=8080, port=9990),
        "no port, while a sidecar has the default one": row(manifest=None, file=8080, port=None),
        "a file that cannot be read": row(manifest=8080, file=None, port=8080),
        "a file that changed after the port replied": row(manifest=8080, file=9990, has_replied=True, port=8080),
    },
    has_replied=False,
)
def test_port_after_a_read_of_zoo_cfg(manifest, file, has_replied, port):
    endpoint = Endpoint(2181, manifest, admin_responded=has_replied)
    endpoint.record_zoo_cfg(file)
    assert endpoint.admin_port == port


@for_each(
    {
        "admin": row([("admin", 9990)], port=9990),
        "admin-server": row([("admin-server", 9990)], port=9990),
        "another program's": row([("envoy-admin", 9901)], port=8080),
        "beside the default port": row([("admin", 9990), ("http", 8080)], port=8080),
        "against a setting": row([("admin", 9990)], env={"ZOO_ADMIN_SERVER_PORT_NUMBER": "9991"}, port=9991),
        "of a disabled server": row([("admin", 9990)], env={"ZOO_ENABLE_ADMIN_SERVER": "no"}, port=None),
    },
    env={},
)
def test_declared_port(case, env, port):
    assert infer_listen_ports(Container("zookeeper", ports=tuple(case), env=tuple(env.items()))).admin == port
