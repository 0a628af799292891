"""The heap's use comes from `envi`, or else from the AdminServer."""

import pytest

from tests.unit.clients.zookeeper.fake_admin import FakePortDialer, make_admin_handler
from tests.unit.clients.zookeeper.servers import make_pod, reply_with
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.admin.environment import ENVIRONMENT
from zktui.clients.zookeeper.admin.load_reader import LoadReader
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.core.health.heap import HeapReading, parse_heap

MEMORY = {"os.memory.free": "20MB", "os.memory.max": "128MB", "os.memory.total": "100MB"}
ENVI = "Environment:\n" + "".join(f"{key}={value}\n" for key, value in MEMORY.items())
DISABLED = "envi is not executed because it is not in the whitelist.\n"


@pytest.mark.parametrize("is_enabled", [True, False])
def test_source_of_the_heap(make_server, is_enabled):
    dialer = FakePortDialer()
    dialer.addresses["zk-0", 2181] = make_server(reply_with({b"envi": ENVI if is_enabled else DISABLED})).address
    if not is_enabled:
        dialer.addresses["zk-0", 8080] = make_server(make_admin_handler({"environment": MEMORY}, [])).address

    reply = LoadReader(dialer, dialer, RealClock()).read(ENVIRONMENT, Endpoint(2181), make_pod("zk-0").key, 5)
    assert parse_heap(reply.value) == HeapReading(80 << 20, 128 << 20)
