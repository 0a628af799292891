"""Tests that expiring credentials are renewed in a long session, and that renewal failures are reported."""

import asyncio
import json
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
import yaml
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import (
    POD_KEY,
    FakeApiServer,
    make_error_response,
    make_node,
    make_status,
    respond_with,
)
from tests.unit.clients.kube.conftest import FAST_INTERVALS, WITH_TLS, ConnectionFactory
from tests.unit.clients.kube.credentials import make_jwt, write_plugin
from tests.unit.clients.kube.stream_handlers import PORT_FORWARD_PATH, respond_with_text
from zktui.clients.kube.auth import exec_plugin, oidc
from zktui.clients.kube.connect import ClusterConnection, connect
from zktui.clients.kube.rest import endpoint
from zktui.clients.kube.rest.transport import Timeouts
from zktui.core.interfaces import DialError, NoResponse, Rejection, Reply, Success
from zktui.core.kube.api_resources import ApiResource
from zktui.demo.certificates import KeyPair
from zktui.util.errors import CredentialsRejectedError

pytestmark = WITH_TLS
PRINT_CREDENTIAL = """\
cat <<END
{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": $status}
END"""


@pytest.fixture
def log_in(monkeypatch: pytest.MonkeyPatch) -> Iterator[ConnectionFactory]:
    """A factory of connections that are already authenticated and have no minimum interval between renewals."""
    monkeypatch.setattr(endpoint, "MIN_RENEW_INTERVAL", 0.0)
    connections: list[ClusterConnection] = []

    def make(path: str) -> ClusterConnection:
        connections.append(connect(path, timeouts=Timeouts(2, 2, 2), intervals=FAST_INTERVALS))
        connections[-1].prepare()
        return connections[-1]

    yield make
    for connection in connections:
        connection.close()


class FakeTimeModule:
    """A stand-in for the `time` module whose wall clock can be advanced, so that credentials expire at once."""

    monotonic = staticmethod(time.monotonic)
    sleep = staticmethod(time.sleep)

    def __init__(self) -> None:
        self.offset = 0.0

    def time(self) -> float:
        return time.time() + self.offset


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeTimeModule:
    fake_clock = FakeTimeModule()
    for module in (endpoint, oidc):
        monkeypatch.setattr(module, "time", fake_clock)
    return fake_clock


def accept_only(server: FakeApiServer, *tokens: str, method: str = "GET") -> None:
    """Make the server accept only `tokens`, and return the received token as the node's name."""

    async def handler(request: web.Request) -> web.StreamResponse:
        token = request.headers.get("Authorization", "").removeprefix("Bearer ")
        return (
            web.json_response(make_node(token))
            if token in tokens
            else make_error_response(401, "Unauthorized", "Unauthorized")
        )

    server.on(method, "/api/v1/nodes/a", handler)


def get_accepted_token(connection: ClusterConnection) -> str | Reply[object]:
    """Send a request, and return the token that the server accepted, or the failed reply."""
    reply = asyncio.run(connection.cluster.get_node("a"))
    return reply.value.name if isinstance(reply, Success) else reply


def format_one_hour_from_now() -> str:
    return (datetime.now(UTC) + timedelta(hours=1)).isoformat()


def wait_for_token(connection: ClusterConnection, expected: object) -> None:
    deadline = time.monotonic() + DEADLINE
    while get_accepted_token(connection) != expected:
        assert time.monotonic() < deadline


def test_kubeconfig_is_reloaded_after_401(server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory) -> None:
    accept_only(server, "old")
    file = Path(server.write_kubeconfig(tmp_path, "{token: old}"))
    connection = log_in(str(file))
    assert get_accepted_token(connection) == "old"
    accept_only(server, "new")
    text = file.read_text()
    file.write_text("users: [")  # partially written
    reply = get_accepted_token(connection)
    assert isinstance(reply, Rejection)
    assert "not valid YAML" in reply.message
    file.write_text(text.replace("token: old", "token: new").replace("context: here", "context: there"))
    assert get_accepted_token(connection) == "new"


def test_kubeconfig_from_pipe_is_read_once(server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory) -> None:
    accept_only(server, "old")
    text = Path(server.write_kubeconfig(tmp_path, "{token: old}")).read_bytes()
    reader, writer = os.pipe()
    try:
        os.write(writer, text)
        os.close(writer)
        connection = log_in(f"/dev/fd/{reader}")
        assert get_accepted_token(connection) == "old"
        accept_only(server)
        reply = get_accepted_token(connection)
        assert isinstance(reply, Rejection)
        assert reply.message == "Unauthorized"
    finally:
        os.close(reader)


def test_reloaded_kubeconfig_with_different_server_is_rejected(
    server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory
) -> None:
    accept_only(server, "old")
    file = Path(server.write_kubeconfig(tmp_path, "{token: old}"))
    connection = log_in(str(file))
    accept_only(server)
    file.write_text(file.read_text().replace("127.0.0.1", "localhost").replace("token: old", "token: theirs"))
    reply = get_accepted_token(connection)
    assert isinstance(reply, Rejection)
    assert f"https://localhost:{server.port}" in reply.message and server.url in reply.message
    assert {request.headers["Authorization"] for request in server.received} == {"Bearer old"}


def write_scripted_plugin(folder: Path) -> str:
    """Write a plugin that blocks while the file `hold` exists and then sources the file `next`."""
    script = f"touch {folder}/runs; while [ -e {folder}/hold ]; do sleep 0.02; done; . {folder}/next"
    return write_plugin(folder, f"{script}\n{PRINT_CREDENTIAL}")


def set_plugin_status(folder: Path, **fields: str) -> None:
    """Set the ExecCredential status that the plugin returns from now on."""
    (folder / "status").write_text(json.dumps(fields))
    (folder / "next").write_text(f"status=$(cat {folder}/status)\n")


def test_slow_plugin_renews_in_background(
    server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory, clock: FakeTimeModule
) -> None:
    accept_only(server, "one", "two")
    set_plugin_status(tmp_path, token="one", expirationTimestamp=format_one_hour_from_now())
    connection = log_in(server.write_kubeconfig(tmp_path, write_scripted_plugin(tmp_path)))
    (tmp_path / "runs").unlink()
    (tmp_path / "hold").touch()
    set_plugin_status(tmp_path, token="two")
    clock.offset = 3600 - 50
    wait_for_token(connection, "one")
    wait_for_file(tmp_path / "runs")
    assert get_accepted_token(connection) == "one", "requests do not wait for the plugin"
    (tmp_path / "hold").unlink()
    wait_for_token(connection, "two")


def test_plugin_output_is_read_when_it_exits_right_after_wait_timeout(
    server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The plugin prints and exits between the timeout of the wait for its output and the check that it still runs."""
    accept_only(server, "one")
    set_plugin_status(tmp_path, token="one")
    (tmp_path / "hold").touch()

    read_output = exec_plugin._read_output

    def read_then_let_exit(process, *buffers):
        has_ended = read_output(process, *buffers)
        (tmp_path / "hold").unlink(missing_ok=True)
        process.wait()
        return has_ended

    monkeypatch.setattr(exec_plugin, "_read_output", read_then_let_exit)
    assert get_accepted_token(log_in(server.write_kubeconfig(tmp_path, write_scripted_plugin(tmp_path)))) == "one"


@pytest.mark.parametrize("has_expiry", [True, False])
def test_concurrent_requests_share_one_renewal(
    server: FakeApiServer,
    tmp_path: Path,
    log_in: ConnectionFactory,
    clock: FakeTimeModule,
    monkeypatch: pytest.MonkeyPatch,
    has_expiry: bool,
) -> None:
    monkeypatch.setattr(endpoint, "MIN_RENEW_INTERVAL", 10.0)
    set_plugin_status(
        tmp_path, token="one", **({"expirationTimestamp": format_one_hour_from_now()} if has_expiry else {})
    )
    script = f"echo x >> {tmp_path}/runs; . {tmp_path}/next\n{PRINT_CREDENTIAL}"
    connection = log_in(server.write_kubeconfig(tmp_path, write_plugin(tmp_path, script)))
    accept_only(server, "two")
    set_plugin_status(tmp_path, token="two")
    clock.offset = 3600

    async def send_concurrently() -> list[Reply[Any]]:
        return await asyncio.gather(*(connection.cluster.get_node("a") for _ in range(8)))

    assert all(isinstance(reply, Success) for reply in asyncio.run(send_concurrently()))
    assert (tmp_path / "runs").read_text().count("x") == 2


def wait_for_file(file: Path) -> None:
    deadline = time.monotonic() + DEADLINE
    while not file.exists():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def test_renewal_that_fails_slowly_is_not_repeated_at_once(server, tmp_path, clock, monkeypatch):
    def time_out(*_, **__):
        clock.monotonic = lambda: time.monotonic() + 60
        raise CredentialsRejectedError("The credential plugin timed out.")

    api = endpoint.ApiEndpoint.from_kubeconfig(server.write_kubeconfig(tmp_path), None, None)
    api.prepare()
    load_credentials = Mock(side_effect=time_out)
    monkeypatch.setattr(endpoint, "Credentials", load_credentials)
    assert [api.renew(), api.renew()] == [False, False]
    assert load_credentials.call_count == 1


def test_failed_early_renewal_is_reported_only_after_expiry(
    server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory, clock: FakeTimeModule
) -> None:
    accept_only(server, "one")
    set_plugin_status(tmp_path, token="one", expirationTimestamp=format_one_hour_from_now())
    connection = log_in(server.write_kubeconfig(tmp_path, write_scripted_plugin(tmp_path)))
    stderr = "\\033[31mPlease log in:\\033[0m\\n" + "at https://login.example " * 30 + "\\007with code 12"
    (tmp_path / "next").write_text(f"touch {tmp_path}/failed; printf '{stderr}' >&2; exit 7\n")
    clock.offset = 3600 - 50
    assert get_accepted_token(connection) == "one"
    wait_for_file(tmp_path / "failed")
    assert get_accepted_token(connection) == "one"
    clock.offset = 3600
    reply = get_accepted_token(connection)
    assert isinstance(reply, NoResponse)
    expected = "Please log in: " + "at https://login.example " * 30 + "␇with code 12"
    assert f"plugin failed with exit code 7: {expected}" in reply.error


@pytest.mark.parametrize(
    "body", [json.dumps(make_status(401, "Unauthorized", "Unauthorized")), ""], ids=["status", "bare"]
)
def test_port_forward_error_explains_failed_renewal(
    server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory, body: str
) -> None:
    for method in ("GET", "POST"):
        server.on(method, PORT_FORWARD_PATH, respond_with_text(401, body))
    set_plugin_status(tmp_path, token="one")
    connection = log_in(server.write_kubeconfig(tmp_path, write_scripted_plugin(tmp_path)))
    with pytest.raises(DialError, match=r"\(401\): log in again$"):
        connection.dialer.dial(POD_KEY, 2181, 10.0)
    (tmp_path / "next").write_text("echo run sso login >&2; exit 7\n")
    with pytest.raises(DialError, match=r"credentials \(401\): The .* exit code 7: run sso login$") as error:
        connection.dialer.dial(POD_KEY, 2181, 10.0)
    assert error.value.status == 401


@pytest.mark.parametrize("next_token", ["two", "refused too"])
def test_apply_is_resent_once_after_401(
    server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory, next_token: str
) -> None:
    accept_only(server, "two", method="PATCH")
    set_plugin_status(tmp_path, token="one")
    connection = log_in(server.write_kubeconfig(tmp_path, write_scripted_plugin(tmp_path)))
    set_plugin_status(tmp_path, token=next_token)
    reply = asyncio.run(connection.objects.apply(ApiResource("/api/v1", "nodes", namespaced=False), make_node("a")))
    assert isinstance(reply, Success if next_token == "two" else Rejection)
    assert len(server.get_requests("/api/v1/nodes/a")) == 2


@pytest.mark.parametrize("padding", [0, 170, 370], ids="{} bytes before the token".format)
def test_long_token_echoed_by_gateway_is_not_leaked(
    server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory, padding: int
) -> None:
    """The error page is truncated, and a truncated token would no longer be recognized for redaction."""
    token = "k8s-aws-v1." + "PLANTED" * 200
    error_page = respond_with_text(403, f"{'x' * padding} denied {token}")
    for method, path in (("GET", PORT_FORWARD_PATH), ("POST", PORT_FORWARD_PATH), ("GET", "/api/v1/nodes/a")):
        server.on(method, path, error_page)
    connection = log_in(server.write_kubeconfig(tmp_path, f"{{token: {token}}}"))
    with pytest.raises(DialError) as error:
        connection.dialer.dial(POD_KEY, 2181, 10.0)
    for message in (str(error.value), str(get_accepted_token(connection))):
        assert "denied" in message or "x" * 100 in message
        assert "PLANTED" not in message


def test_renewed_certificate_replaces_client(
    server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory, clock: FakeTimeModule
) -> None:
    def make_certificate_status() -> dict[str, str]:
        key_pair = KeyPair.create_self_signed("me")
        return {"clientCertificateData": key_pair.certificate, "clientKeyData": key_pair.key}

    set_plugin_status(tmp_path, **make_certificate_status(), expirationTimestamp=format_one_hour_from_now())
    connection = log_in(server.write_kubeconfig(tmp_path, write_scripted_plugin(tmp_path)))
    old_client = connection._endpoint.client
    set_plugin_status(tmp_path, **make_certificate_status())
    assert connection._endpoint.client is old_client
    clock.offset = 3600
    assert connection._endpoint.client is not old_client


def test_rewritten_certificate_file_replaces_client(
    server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(endpoint, "CERTIFICATE_RELOAD_INTERVAL", 0.0)

    def write_certificate() -> None:
        key_pair = KeyPair.create_self_signed("me")
        (tmp_path / "both.pem").write_text(key_pair.certificate + key_pair.key)

    write_certificate()
    connection = log_in(server.write_kubeconfig(tmp_path, "{client-certificate: both.pem, client-key: both.pem}"))
    old_client = connection._endpoint.client
    assert connection._endpoint.client is old_client, "the client is kept while the certificate is unchanged"
    write_certificate()
    deadline = time.monotonic() + DEADLINE
    while connection._endpoint.client is old_client:
        assert time.monotonic() < deadline


def test_plugin_is_detached_from_terminal_after_first_login(
    server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory
) -> None:
    accept_only(server, "new")
    set_plugin_status(tmp_path, token="old")
    script = f"ps -o sid= -p $$ >> {tmp_path}/sessions; . {tmp_path}/next\n{PRINT_CREDENTIAL}"
    connection = log_in(server.write_kubeconfig(tmp_path, write_plugin(tmp_path, script)))
    set_plugin_status(tmp_path, token="new")
    assert get_accepted_token(connection) == "new"
    first_sid, renewal_sid = map(int, (tmp_path / "sessions").read_text().split())
    assert first_sid == os.getsid(0) != renewal_sid


def test_oidc_token_is_refreshed_and_saved_to_kubeconfig(
    server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory, clock: FakeTimeModule
) -> None:
    first, second = make_jwt(3600), make_jwt(7200)
    accept_only(server, first, second)
    discovery = {"token_endpoint": f"{server.url}/token"}
    server.on("GET", "/.well-known/openid-configuration", respond_with(discovery))

    async def issue_token(request: web.Request) -> web.StreamResponse:
        if "Authorization" in request.headers:  # this issuer wants the client secret in the form
            return make_error_response(400, "invalid_client", "")
        assert (await request.post())["refresh_token"] == "r1"
        return web.json_response({"id_token": second, "refresh_token": "r2"})

    server.on("POST", "/token", issue_token)
    assert server.certificate is not None
    config = {
        "idp-issuer-url": server.url,
        "client-id": "k",
        "client-secret": "s",
        "idp-certificate-authority-data": server.certificate.to_base64(),
        "id-token": first,
        "refresh-token": "r1",
    }
    file = Path(server.write_kubeconfig(tmp_path, json.dumps({"auth-provider": {"name": "oidc", "config": config}})))
    file.write_text(file.read_text() + "extensions: [{name: 'y', extension: '12e4'}]\n")
    file.chmod(0o640)
    connection = log_in(str(file))
    assert get_accepted_token(connection) == first
    clock.offset = 3600 - 50
    wait_for_token(connection, second)
    saved = yaml.safe_load(file.read_text())
    assert saved["users"][0]["user"]["auth-provider"]["config"] == {**config, "id-token": second, "refresh-token": "r2"}
    assert "name: 'y'" in file.read_text(), "go-yaml parses an unquoted y as true"
    assert file.stat().st_mode & 0o777 == 0o640
    assert [item.name for item in tmp_path.iterdir()] == [file.name]


@pytest.mark.skipif(shutil.which("kubectl") is None, reason="needs kubectl")
def test_plugin_receives_same_cluster_info_as_from_kubectl(
    server: FakeApiServer, tmp_path: Path, log_in: ConnectionFactory
) -> None:
    assert server.certificate is not None
    (tmp_path / "ca.pem").write_text(server.certificate.certificate)
    user = write_plugin(
        tmp_path,
        f'printf %s "$KUBERNETES_EXEC_INFO" > {tmp_path}/exec_info\nstatus=\'{{"token": "x"}}\'\n{PRINT_CREDENTIAL}',
    )
    file = Path(server.write_kubeconfig(tmp_path, user.replace("command:", "provideClusterInfo: true, command:")))
    exec_extension = "{name: client.authentication.k8s.io/exec, extension: {a: 1}}"
    for cluster in (
        "certificate-authority: ca.pem, tls-server-name: localhost, disable-compression: true",
        f"insecure-skip-tls-verify: true, extensions: [{{name: other, extension: {{b: 2}}}}, {exec_extension}]",
    ):
        ca_field = f"certificate-authority-data: {server.certificate.to_base64()}"
        text = file.read_text()
        file.write_text(text.replace(ca_field, cluster))
        exec_infos: list[object] = []
        subprocess.run(
            ["kubectl", "get", "--raw", "/version"],
            env={"PATH": os.environ["PATH"], "HOME": str(tmp_path), "KUBECONFIG": str(file)},
            capture_output=True,
            check=True,
        )
        exec_infos.append(json.loads((tmp_path / "exec_info").read_text()))
        log_in(str(file))
        exec_infos.append(json.loads((tmp_path / "exec_info").read_text()))
        assert exec_infos[0] == exec_infos[1]
        file.write_text(text)
