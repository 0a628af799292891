"""The znode client against real servers that limit multiRead, or that turn DIGEST-MD5 off."""

from contextlib import closing

import pytest

from tests.unit.znodes.live import running_server
from zktui.clients.zookeeper.protocol import requests
from zktui.clients.zookeeper.znode_connect import connect
from zktui.core.interfaces.znodes import ClientCredentials, ConnectionLostError, Login


@pytest.mark.parametrize("limit", ["maxOps=2", "maxResponseBytes=10"])
def test_read_succeeds_under_a_lower_limit_on_multi_read(distribution, tmp_path, limit):
    values = {f"/item-{number}": f"value {number}".encode() for number in range(5)}
    with running_server(distribution, distribution.version, tmp_path, f"-Dzookeeper.multiRead.{limit}") as server:
        for path, value in values.items():
            server.superuser.create(path, value)

        with closing(connect(server.address, ClientCredentials())) as client:
            (*found, missing), (children,) = client.read([*values, "/missing"], ["/"])

    assert [value.data for value in found] == list(values.values())
    assert missing.not_found
    assert len(children) == len(values) + 1


def test_default_limit_on_multi_read_needs_no_single_reads(distribution, tmp_path, monkeypatch):
    monkeypatch.setattr(requests, "GetDataRequest", pytest.fail)
    with (
        running_server(distribution, distribution.version, tmp_path) as server,
        closing(connect(server.address, ClientCredentials())) as client,
    ):
        values, _ = client.read(["/zookeeper"] * 2_500)

    assert [value.data for value in values] == [b""] * 2_500


def test_sasl_login_names_fips_mode_as_a_cause(distribution, tmp_path):
    jaas = tmp_path / "jaas"
    jaas.write_text('Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="s3cret"; };')
    option = f"-Djava.security.auth.login.config={jaas}"

    with (
        running_server(distribution, distribution.version, tmp_path / "server", option) as server,
        pytest.raises(ConnectionLostError, match="fips-mode"),
    ):
        connect(server.address, ClientCredentials(Login("sasl", "ann", "s3cret")))
