"""The browser reaches a real server by keys: at an address with a chroot, over TLS, as a SASL user."""

from contextlib import closing, suppress
from dataclasses import replace

import pytest

from tests.scenarios.cluster import eventually
from tests.ui.znodes.driver import burst, desk
from tests.ui.znodes.test_search_and_edit import shows
from tests.unit.clients.zookeeper.conftest import distribution  # noqa: F401 - a fixture
from tests.unit.clients.zookeeper.servers import LoopbackDialer, ZooKeepers
from tests.unit.clients.zookeeper.test_znode_client_tls import Front, authority, mine  # noqa: F401 - fixtures
from zktui.clients.zookeeper.znode_connect import PodConnector, connect
from zktui.core.interfaces.znodes import AclEntry, ClientCredentials, ConnectionLostError, CreateOp
from zktui.znodes.acl import OPEN_ACL

JAAS = 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="s3cret"; };'
PROVIDER = "-Dzookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"


@pytest.fixture(scope="module")
def server(distribution, tmp_path_factory):  # noqa: F811
    folder = tmp_path_factory.mktemp("sasl")
    (folder / "jaas").write_text(JAAS)
    servers = ZooKeepers(
        distribution, folder, 1, options=(f"-Djava.security.auth.login.config={folder}/jaas", PROVIDER)
    )
    address = servers.addresses["zk-0"]

    def filled():
        with (
            suppress(ConnectionLostError),
            closing(connect("{}:{}".format(*address), ClientCredentials(writable=True))) as link,
        ):
            return link.commit(
                [CreateOp("/app", None, OPEN_ACL), CreateOp("/app/hers", b"plum", (AclEntry(31, "sasl", "ann"),))]
            )

    try:
        eventually("the server to serve", filled, every=0.2)
        yield address
    finally:
        servers.stop()


@pytest.mark.parametrize(
    ("login", "connected", "read"),
    [("sasl:ann\ts3cret", "hers", "plum"), ("\t", "hers", "ACL"), ("sasl:ann\twrong", "refused sasl", "")],
    ids=["its owner", "nobody", "a wrong password"],
)
@pytest.mark.sample
async def test_only_its_owner_reads_a_znode(world, session, server, authority, mine, tmp_path, login, connected, read):  # noqa: F811
    session = replace(session, make_znode_connector=lambda: PodConnector(LoopbackDialer({}), LoopbackDialer({}), ""))
    with closing(Front(server, tmp_path, authority)) as front:
        async with desk(world, session, size=(200, 30)) as (at, pilot):
            burst(pilot, "L")
            await shows(at, "key password")
            burst(pilot, f"\t{login}\t127.0.0.1:{front.port}/app\t\t{mine.ca}\t{mine.cert}\t{mine.key}\n")
            await shows(at, connected)
            if read:
                await at.settle(pilot)
                burst(pilot, "j")
                await shows(at, "Znodes  /hers", read)
            assert ("plum" in at.screen_text()) == (read == "plum")
            assert "s3cret" not in at.screen_text()
