"""Tests that the browser connects to a real server at an address with a chroot, over TLS and as a SASL user."""

from contextlib import closing, suppress
from dataclasses import replace

import pytest

from tests.scenarios.cluster import wait_for
from tests.ui.znodes.driver import open_znode_pane, send_burst, wait_for_texts
from tests.unit.clients.zookeeper.conftest import authority, distribution, tls_files  # noqa: F401 - fixtures
from tests.unit.clients.zookeeper.servers import LocalEnsemble, LoopbackDialer
from tests.unit.clients.zookeeper.tls_servers import TlsProxy
from zktui.clients.zookeeper.znode_connect import PodConnector, connect
from zktui.core.interfaces.znodes import AclEntry, ClientCredentials, ConnectionLostError, CreateOp
from zktui.znodes.acl import OPEN_ACL

JAAS_CONFIG = 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="s3cret"; };'
SASL_FLAGS = (
    "-Dzookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
    "-Dzookeeper.fips-mode=false",  # The default turns DIGEST-MD5 off.
)


@pytest.fixture(scope="module")
def server(distribution, tmp_path_factory):  # noqa: F811
    folder = tmp_path_factory.mktemp("sasl")
    (folder / "jaas").write_text(JAAS_CONFIG)
    servers = LocalEnsemble(
        distribution, folder, 1, jvm_options=(f"-Djava.security.auth.login.config={folder}/jaas", *SASL_FLAGS)
    )
    address = servers.addresses["zk-0"]

    def create_znodes():
        with (
            suppress(ConnectionLostError),
            closing(connect("{}:{}".format(*address), ClientCredentials(writable=True))) as client,
        ):
            return client.commit(
                [CreateOp("/app", None, OPEN_ACL), CreateOp("/app/hers", b"plum", (AclEntry(31, "sasl", "ann"),))]
            )

    try:
        wait_for("the server to start serving", create_znodes, interval=0.2)
        yield address
    finally:
        servers.stop()


@pytest.mark.parametrize(
    ("login", "expected_after_login", "expected_after_read"),
    [
        ("sasl:ann\ts3cret", "hers", "plum"),
        ("\t", "hers", "logged in with a TLS client certificate"),
        ("sasl:ann\twrong", "authentication", ""),
    ],
    ids=["owner", "anonymous", "wrong password"],
)
@pytest.mark.sample
async def test_sasl_protected_znode_is_readable_only_by_owner(
    world,
    session,
    server,
    authority,  # noqa: F811
    tls_files,  # noqa: F811
    tmp_path,
    login,
    expected_after_login,
    expected_after_read,
):
    session = replace(session, make_znode_connector=lambda: PodConnector(LoopbackDialer({}), LoopbackDialer({}), ""))
    with closing(TlsProxy(server, tmp_path, authority)) as tls_proxy:
        async with open_znode_pane(world, session, size=(200, 30)) as (driver, pilot):
            send_burst(pilot, "L")
            await wait_for_texts(driver, "key password")
            send_burst(
                pilot,
                f"\t{login}\t127.0.0.1:{tls_proxy.port}/app\t\t{tls_files.ca}\t{tls_files.cert}\t{tls_files.key}\n",
            )
            await wait_for_texts(driver, expected_after_login)
            if expected_after_read:
                await driver.wait_for_idle(pilot)
                send_burst(pilot, "j")
                await wait_for_texts(driver, "Znodes  /hers", expected_after_read)
            assert ("plum" in driver.read_screen()) == (expected_after_read == "plum")
            assert "s3cret" not in driver.read_screen()
