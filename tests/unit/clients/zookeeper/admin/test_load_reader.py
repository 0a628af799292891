"""When a list of connections comes from the AdminServer although `cons` is enabled."""

from tests.tables import for_each, row
from tests.unit.clients.zookeeper.fake_admin import FakePortDialer, make_admin_handler
from tests.unit.clients.zookeeper.servers import make_pod, reply_with
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.admin.load_reader import CONNECTIONS, LoadReader
from zktui.clients.zookeeper.connection.endpoints import Endpoint

CONS = " /10.2.0.7:51[1](queued=0,recved=1,sent=1,sid=0x1,lop=PING)\n /127.0.0.1:4[0](queued=0,recved=1,sent=0)\n\n"
CONNECTIONS_REPLY = {
    "connections": [{"session_id": 1, "remote_socket_address": "/10.2.0.7:51"}],
    "secure_connections": [{"session_id": 2, "remote_socket_address": "/10.2.0.8:52"}],
}


@for_each(
    {
        "cons lists as many as srvr counts": row(1, has_admin_server=True, sessions=[1]),
        "cons lists fewer": row(2, has_admin_server=True, sessions=[1, 2]),
        "there is no AdminServer": row(2, has_admin_server=False, sessions=[1]),
    }
)
def test_source_of_connections(make_server, case, has_admin_server, sessions):
    dialer = FakePortDialer()
    dialer.addresses["zk-0", 2181] = make_server(reply_with({b"cons": CONS})).address
    if has_admin_server:
        dialer.addresses["zk-0", 8080] = make_server(make_admin_handler({"connections": CONNECTIONS_REPLY}, [])).address
    endpoint = Endpoint(2181, last_client_count=(case, 0))

    reply = LoadReader(dialer, None, RealClock()).read(CONNECTIONS, endpoint, make_pod("zk-0").key, 5)
    assert [connection.session for connection in reply.value if connection.session] == sessions
