"""A session that goes on all night: logins that end are renewed, and whatever goes wrong with that is told."""

from __future__ import annotations

import asyncio
import base64
import json
import os
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ApiServer, always, node, refusal, status
from tests.unit.clients.kube.conftest import QUICK, SECURE
from tests.unit.clients.kube.rest.test_endpoint import plugin
from tests.unit.clients.kube.streaming.test_portforward import KEY
from tests.unit.clients.kube.streaming.test_portforward import PATH as PORT
from tests.unit.clients.kube.streaming.test_upgrade import saying_no
from zktui.clients.kube.auth import oidc
from zktui.clients.kube.connect import ClusterConnection, connect
from zktui.clients.kube.rest import endpoint
from zktui.clients.kube.rest.transport import Timeouts
from zktui.core.interfaces import ApiResource, DialError, NoResponse, Rejection, Reply, Success
from zktui.demo.certificates import KeyPair

pytestmark = SECURE
Open = Callable[[str], ClusterConnection]
GIVES = """\
cat <<END
{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": $status}
END"""


@pytest.fixture
def begin(monkeypatch: pytest.MonkeyPatch) -> Iterator[Open]:
    """A session that has its first login, and doesn't wait between two renewals."""
    monkeypatch.setattr(endpoint, "MIN_RENEW_INTERVAL", 0.0)
    made: list[ClusterConnection] = []

    def make(path: str) -> ClusterConnection:
        made.append(connect(path, timeouts=Timeouts(2, 2, 2), intervals=QUICK))
        made[-1].prepare()
        return made[-1]

    yield make
    for connection in made:
        connection.close()


class Clock:
    """The wall clock that logins are judged by: a test does not wait for their end."""

    monotonic = staticmethod(time.monotonic)
    sleep = staticmethod(time.sleep)

    def __init__(self) -> None:
        self.ahead = 0.0

    def time(self) -> float:
        return time.time() + self.ahead


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    made = Clock()
    for module in (endpoint, oidc):
        monkeypatch.setattr(module, "time", made)
    return made


def only(server: ApiServer, *tokens: str, method: str = "GET") -> None:
    """The server takes these and no others, and answers with the one that came."""

    async def handler(request: web.Request) -> web.StreamResponse:
        token = request.headers.get("Authorization", "").removeprefix("Bearer ")
        return web.json_response(node(token)) if token in tokens else refusal(401, "Unauthorized", "Unauthorized")

    server.on(method, "/api/v1/nodes/a", handler)


def asked(connection: ClusterConnection) -> str | Reply[object]:
    """The token that the server took, or what came instead."""
    reply = asyncio.run(connection.cluster.get_node("a"))
    return reply.value.name if isinstance(reply, Success) else reply


def in_an_hour() -> str:
    return (datetime.now(UTC) + timedelta(hours=1)).isoformat()


def at_last(connection: ClusterConnection, wanted: object) -> None:
    end = time.monotonic() + DEADLINE
    while asked(connection) != wanted:
        assert time.monotonic() < end


def test_a_renewed_kubeconfig_is_read_again(server: ApiServer, tmp_path: Path, begin: Open) -> None:
    only(server, "old")
    file = Path(server.kubeconfig(tmp_path, "{token: old}"))
    connection = begin(str(file))
    assert asked(connection) == "old"
    only(server, "new")
    text = file.read_text()
    file.write_text("users: [")  # half written
    reply = asked(connection)
    assert isinstance(reply, Rejection)
    assert "not valid YAML" in reply.message
    file.write_text(text.replace("token: old", "token: new").replace("context: here", "context: there"))
    assert asked(connection) == "new"


def test_a_kubeconfig_from_a_pipe_is_read_once(server: ApiServer, tmp_path: Path, begin: Open) -> None:
    only(server, "old")
    text = Path(server.kubeconfig(tmp_path, "{token: old}")).read_bytes()
    reader, writer = os.pipe()
    try:
        os.write(writer, text)
        os.close(writer)
        connection = begin(f"/dev/fd/{reader}")
        assert asked(connection) == "old"
        only(server)
        reply = asked(connection)
        assert isinstance(reply, Rejection)
        assert reply.message == "Unauthorized"
    finally:
        os.close(reader)


def test_another_server_is_never_taken_silently(server: ApiServer, tmp_path: Path, begin: Open) -> None:
    only(server, "old")
    file = Path(server.kubeconfig(tmp_path, "{token: old}"))
    connection = begin(str(file))
    only(server)
    file.write_text(file.read_text().replace("127.0.0.1", "localhost").replace("token: old", "token: theirs"))
    reply = asked(connection)
    assert isinstance(reply, Rejection)
    assert f"now leads to https://localhost:{server.port} as u. This session stays with {server.url}" in reply.message
    assert {request.headers["Authorization"] for request in server.seen} == {"Bearer old"}


def changing(folder: Path) -> str:
    """A plugin that runs as long as there is a file `hold`, and does then what the file `next` says."""
    script = f"touch {folder}/runs; while [ -e {folder}/hold ]; do sleep 0.02; done; . {folder}/next"
    return plugin(folder, f"{script}\n{GIVES}")


def gives(folder: Path, **fields: str) -> None:
    """What the plugin answers from now on."""
    (folder / "status").write_text(json.dumps(fields))
    (folder / "next").write_text(f"status=$(cat {folder}/status)\n")


def test_a_slow_plugin_renews_beside_the_requests(server: ApiServer, tmp_path: Path, begin: Open, clock: Clock) -> None:
    only(server, "one", "two")
    gives(tmp_path, token="one", expirationTimestamp=in_an_hour())
    connection = begin(server.kubeconfig(tmp_path, changing(tmp_path)))
    (tmp_path / "runs").unlink()
    (tmp_path / "hold").touch()
    gives(tmp_path, token="two")
    clock.ahead = 3600 - 50
    at_last(connection, "one")
    until(tmp_path / "runs")
    assert asked(connection) == "one", "nobody waits for the plugin"
    (tmp_path / "hold").unlink()
    at_last(connection, "two")


def test_a_plugin_that_ends_just_as_it_is_looked_after_is_heard(
    server: ApiServer, tmp_path: Path, begin: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It answers and exits between the end of a wait for its output and the question whether it still runs."""
    only(server, "one")
    gives(tmp_path, token="one")
    (tmp_path / "hold").touch()

    class Late(subprocess.Popen):
        def communicate(self, *arguments, **more):
            try:
                return super().communicate(*arguments, **more)
            except subprocess.TimeoutExpired:
                (tmp_path / "hold").unlink(missing_ok=True)
                self.wait()
                raise

    monkeypatch.setattr(subprocess, "Popen", Late)
    assert asked(begin(server.kubeconfig(tmp_path, changing(tmp_path)))) == "one"


@pytest.mark.parametrize("told", [True, False])
def test_one_renewal_serves_all_that_ask_at_once(
    server: ApiServer, tmp_path: Path, begin: Open, clock: Clock, monkeypatch: pytest.MonkeyPatch, told: bool
) -> None:
    monkeypatch.setattr(endpoint, "MIN_RENEW_INTERVAL", 10.0)
    gives(tmp_path, token="one", **({"expirationTimestamp": in_an_hour()} if told else {}))
    script = f"echo x >> {tmp_path}/runs; . {tmp_path}/next\n{GIVES}"
    connection = begin(server.kubeconfig(tmp_path, plugin(tmp_path, script)))
    only(server, "two")
    gives(tmp_path, token="two")
    clock.ahead = 3600

    async def all_at_once() -> list[Reply[Any]]:
        return await asyncio.gather(*(connection.cluster.get_node("a") for _ in range(8)))

    assert all(isinstance(reply, Success) for reply in asyncio.run(all_at_once()))
    assert (tmp_path / "runs").read_text().count("x") == 2


def until(file: Path) -> None:
    end = time.monotonic() + DEADLINE
    while not file.exists():
        assert time.monotonic() < end
        time.sleep(0.01)


def test_a_failed_early_renewal_changes_nothing_and_is_told_in_the_end(
    server: ApiServer, tmp_path: Path, begin: Open, clock: Clock
) -> None:
    only(server, "one")
    gives(tmp_path, token="one", expirationTimestamp=in_an_hour())
    connection = begin(server.kubeconfig(tmp_path, changing(tmp_path)))
    words = "\\033[31mPlease log in:\\033[0m\\n" + "at https://login.example " * 30 + "\\007with code 12"
    (tmp_path / "next").write_text(f"touch {tmp_path}/failed; printf '{words}' >&2; exit 7\n")
    clock.ahead = 3600 - 50
    assert asked(connection) == "one"
    until(tmp_path / "failed")
    assert asked(connection) == "one"
    clock.ahead = 3600
    reply = asked(connection)
    assert isinstance(reply, NoResponse)
    whole = "Please log in: " + "at https://login.example " * 30 + "␇with code 12"
    assert f"plugin failed with exit code 7: {whole}" in reply.error


@pytest.mark.parametrize("body", [json.dumps(status(401, "Unauthorized", "Unauthorized")), ""], ids=["status", "bare"])
def test_the_way_to_a_member_says_why_there_is_no_new_login(
    server: ApiServer, tmp_path: Path, begin: Open, body: str
) -> None:
    for method in ("GET", "POST"):
        server.on(method, PORT, saying_no(401, body))
    gives(tmp_path, token="one")
    connection = begin(server.kubeconfig(tmp_path, changing(tmp_path)))
    with pytest.raises(DialError, match=r"^the API server does not accept the credentials \(401\): log in again$"):
        connection.dialer.dial(KEY, 2181, 10.0)
    (tmp_path / "next").write_text("echo run sso login >&2; exit 7\n")
    with pytest.raises(DialError, match=r"credentials \(401\): The .* exit code 7: run sso login$") as error:
        connection.dialer.dial(KEY, 2181, 10.0)
    assert error.value.status == 401


@pytest.mark.parametrize("next_token", ["two", "refused too"])
def test_an_apply_that_meets_the_end_of_a_login_is_sent_once_more(
    server: ApiServer, tmp_path: Path, begin: Open, next_token: str
) -> None:
    only(server, "two", method="PATCH")
    gives(tmp_path, token="one")
    connection = begin(server.kubeconfig(tmp_path, changing(tmp_path)))
    gives(tmp_path, token=next_token)
    reply = asyncio.run(connection.objects.apply(ApiResource("/api/v1", "nodes", namespaced=False), node("a")))
    assert isinstance(reply, Success if next_token == "two" else Rejection)
    assert len(server.requests("/api/v1/nodes/a")) == 2


@pytest.mark.parametrize("before", [0, 170, 370], ids="{} bytes before it".format)
def test_a_gateway_that_repeats_a_long_token_gives_none_of_it_away(
    server: ApiServer, tmp_path: Path, begin: Open, before: int
) -> None:
    """Such a page is cut short, and a token that is cut is not recognised any more."""
    token = "k8s-aws-v1." + "PLANTED" * 200
    page = saying_no(403, f"{'x' * before} denied {token}")
    for method, path in (("GET", PORT), ("POST", PORT), ("GET", "/api/v1/nodes/a")):
        server.on(method, path, page)
    connection = begin(server.kubeconfig(tmp_path, f"{{token: {token}}}"))
    with pytest.raises(DialError) as error:
        connection.dialer.dial(KEY, 2181, 10.0)
    for told in (str(error.value), str(asked(connection))):
        assert "denied" in told or "x" * 100 in told
        assert "PLANTED" not in told


def test_a_renewed_certificate_makes_new_connections(
    server: ApiServer, tmp_path: Path, begin: Open, clock: Clock
) -> None:
    def certificate() -> dict[str, str]:
        own = KeyPair.create_self_signed("me")
        return {"clientCertificateData": own.certificate, "clientKeyData": own.key}

    gives(tmp_path, **certificate(), expirationTimestamp=in_an_hour())
    connection = begin(server.kubeconfig(tmp_path, changing(tmp_path)))
    before = connection._endpoint.client
    gives(tmp_path, **certificate())
    assert connection._endpoint.client is before
    clock.ahead = 3600
    assert connection._endpoint.client is not before


def test_a_certificate_whose_file_is_renewed(
    server: ApiServer, tmp_path: Path, begin: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(endpoint, "CERTIFICATE_RELOAD_INTERVAL", 0.0)

    def write() -> None:
        own = KeyPair.create_self_signed("me")
        (tmp_path / "both.pem").write_text(own.certificate + own.key)

    write()
    connection = begin(server.kubeconfig(tmp_path, "{client-certificate: both.pem, client-key: both.pem}"))
    before = connection._endpoint.client
    assert connection._endpoint.client is before, "connections last as long as the certificate"
    write()
    end = time.monotonic() + DEADLINE
    while connection._endpoint.client is before:
        assert time.monotonic() < end


def test_a_plugin_has_no_terminal_once_the_screen_stands(server: ApiServer, tmp_path: Path, begin: Open) -> None:
    only(server, "new")
    gives(tmp_path, token="old")
    script = f"ps -o sid= -p $$ >> {tmp_path}/sessions; . {tmp_path}/next\n{GIVES}"
    connection = begin(server.kubeconfig(tmp_path, plugin(tmp_path, script)))
    gives(tmp_path, token="new")
    assert asked(connection) == "new"
    before, after = map(int, (tmp_path / "sessions").read_text().split())
    assert before == os.getsid(0) != after


def jwt(seconds: float) -> str:
    claims = base64.urlsafe_b64encode(json.dumps({"exp": time.time() + seconds}).encode()).decode()
    return f"e30.{claims.rstrip('=')}.x"


def test_a_login_by_oidc_is_renewed_and_kept_for_kubectl(
    server: ApiServer, tmp_path: Path, begin: Open, clock: Clock
) -> None:
    first, second = jwt(3600), jwt(7200)
    only(server, first, second)
    page = {"token_endpoint": f"{server.url}/token"}
    server.on("GET", "/.well-known/openid-configuration", always(page))

    async def issue(request: web.Request) -> web.StreamResponse:
        if "Authorization" in request.headers:  # this one wants the client's secret in the form
            return refusal(400, "invalid_client", "")
        assert (await request.post())["refresh_token"] == "r1"
        return web.json_response({"id_token": second, "refresh_token": "r2"})

    server.on("POST", "/token", issue)
    assert server.certificate is not None
    config = {
        "idp-issuer-url": server.url,
        "client-id": "k",
        "client-secret": "s",
        "idp-certificate-authority-data": server.certificate.to_base64(),
        "id-token": first,
        "refresh-token": "r1",
    }
    file = Path(server.kubeconfig(tmp_path, json.dumps({"auth-provider": {"name": "oidc", "config": config}})))
    file.write_text(file.read_text() + "extensions: [{name: 'y', extension: '12e4'}]\n")
    file.chmod(0o640)
    connection = begin(str(file))
    assert asked(connection) == first
    clock.ahead = 3600 - 50
    at_last(connection, second)
    kept = yaml.safe_load(file.read_text())
    assert kept["users"][0]["user"]["auth-provider"]["config"] == {**config, "id-token": second, "refresh-token": "r2"}
    assert "name: 'y'" in file.read_text(), "go-yaml takes a bare y for true"
    assert file.stat().st_mode & 0o777 == 0o640
    assert [item.name for item in tmp_path.iterdir()] == [file.name]


@pytest.mark.skipif(shutil.which("kubectl") is None, reason="needs kubectl")
def test_a_plugin_is_told_of_the_cluster_what_kubectl_tells(server: ApiServer, tmp_path: Path, begin: Open) -> None:
    assert server.certificate is not None
    (tmp_path / "ca.pem").write_text(server.certificate.certificate)
    user = plugin(
        tmp_path, f'printf %s "$KUBERNETES_EXEC_INFO" > {tmp_path}/told\nstatus=\'{{"token": "x"}}\'\n{GIVES}'
    )
    file = Path(server.kubeconfig(tmp_path, user.replace("command:", "provideClusterInfo: true, command:")))
    own = "{name: client.authentication.k8s.io/exec, extension: {a: 1}}"
    for cluster in (
        "certificate-authority: ca.pem, tls-server-name: localhost, disable-compression: true",
        f"insecure-skip-tls-verify: true, extensions: [{{name: other, extension: {{b: 2}}}}, {own}]",
    ):
        data = f"certificate-authority-data: {server.certificate.to_base64()}"
        text = file.read_text()
        file.write_text(text.replace(data, cluster))
        told: list[object] = []
        subprocess.run(
            ["kubectl", "get", "--raw", "/version"],
            env={"PATH": os.environ["PATH"], "HOME": str(tmp_path), "KUBECONFIG": str(file)},
            capture_output=True,
            check=True,
        )
        told.append(json.loads((tmp_path / "told").read_text()))
        begin(str(file))
        told.append(json.loads((tmp_path / "told").read_text()))
        assert told[0] == told[1]
        file.write_text(text)
