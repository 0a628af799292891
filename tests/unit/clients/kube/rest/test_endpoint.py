"""Tests for connecting to the API server: kubeconfig errors, failed first requests and credential reloads."""

import asyncio
import logging
import os
import threading
from contextlib import closing
from pathlib import Path

import pytest
from aiohttp import web

from tests.unit.clients.kube.apiserver import (
    ANY_PATH,
    FakeApiServer,
    make_error_response,
    make_node,
    respond_with,
    unauthorized,
)
from tests.unit.clients.kube.conftest import FAST_INTERVALS, WITH_TLS, ConnectionFactory
from tests.unit.clients.kube.credentials import write_plugin
from tests.unit.clients.kube.samples import NODE_EVENT
from zktui.clients.kube.connect import ClusterConnection, connect
from zktui.clients.kube.rest.transport import Timeouts
from zktui.core.interfaces import Success
from zktui.core.kube.objects import PodKey, Taint
from zktui.util.errors import ConnectionFailedError, CredentialsRejectedError, UsageError, ZktuiError

CREDENTIAL_PREFIX = '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", '


def open_connection(path: str, context: str | None = None) -> ClusterConnection:
    return connect(path, context, timeouts=Timeouts(1, 1, 1), intervals=FAST_INTERVALS)


def get_prepare_error(path: str) -> ZktuiError:
    """Return the error that `prepare` raises for this kubeconfig."""
    connection = open_connection(path)
    try:
        with pytest.raises(ZktuiError) as exc_info:
            connection.prepare()
        return exc_info.value
    finally:
        connection.close()


def test_missing_kubeconfig_is_usage_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    with pytest.raises(UsageError, match=r"none.*--kubeconfig"):
        connect()


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a: [b", "not valid YAML"),
        ("just words", "is not a kubeconfig"),
        ("- a\n- list", "is not a kubeconfig"),
        ("contexts: {a: b}", "contexts .* list"),
        ("", "no current context"),
        ("kind: Config", "no current context"),
        ("current-context: gone", "current context gone"),
    ],
)
def test_invalid_kubeconfig_is_usage_error(tmp_path: Path, text: str, message: str) -> None:
    file = tmp_path / "config"
    file.write_text(text)
    with pytest.raises(UsageError, match=message):
        open_connection(str(file))


def test_unknown_context_error_lists_available_contexts(server: FakeApiServer, tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=r" prod .*--context: here\."):
        open_connection(server.write_kubeconfig(tmp_path), "prod")


def test_kubeconfigs_are_merged_and_first_current_context_wins(
    server: FakeApiServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second = tmp_path / "first", tmp_path / "second"
    second.mkdir()
    first.write_text("current-context: here\ncontexts: []\n")
    merged = Path(server.write_kubeconfig(second))
    merged.write_text(merged.read_text().replace("current-context: here", "current-context: other"))
    monkeypatch.setenv("KUBECONFIG", os.pathsep.join([str(first), str(tmp_path / "missing"), str(merged)]))
    connection = connect(namespace="apps")
    assert (connection.context.name, connection.context.namespace) == ("here", "apps")
    connection.prepare()
    assert connection.version == "v1.37.2"
    connection.close()


def test_unreachable_server_raises_connection_failed(server: FakeApiServer, tmp_path: Path) -> None:
    path = server.write_kubeconfig(tmp_path)
    server.stop()
    error = get_prepare_error(path)
    assert isinstance(error, ConnectionFailedError)
    assert "refused" in error.message
    assert "--context" in error.hint


def test_401_raises_credentials_rejected(server: FakeApiServer, tmp_path: Path) -> None:
    server.on("GET", "/version", unauthorized)
    error = get_prepare_error(server.write_kubeconfig(tmp_path))
    assert isinstance(error, CredentialsRejectedError)
    assert "u (401)" in error.message


def test_html_response_raises_connection_failed(server: FakeApiServer, tmp_path: Path) -> None:
    async def serve_html(_: web.Request) -> web.StreamResponse:
        return web.Response(text="<html>", content_type="text/html")

    server.on("GET", "/version", serve_html)
    assert isinstance(get_prepare_error(server.write_kubeconfig(tmp_path)), ConnectionFailedError)


def test_https_to_plain_http_server_reports_tls_error(server: FakeApiServer, tmp_path: Path) -> None:
    path = Path(server.write_kubeconfig(tmp_path))
    path.write_text(path.read_text().replace("http://", "https://"))
    error = get_prepare_error(str(path))
    assert isinstance(error, ConnectionFailedError)
    assert "TLS" in error.message


@WITH_TLS
def test_plugin_failure_is_reported_without_terminal_output(
    server: FakeApiServer, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    handlers_before = list(logging.getLogger().handlers)
    path = server.write_kubeconfig(tmp_path, write_plugin(tmp_path, "echo 'please log in' >&2; exit 3"))
    error = get_prepare_error(path)
    assert isinstance(error, CredentialsRejectedError)
    assert "exit code 3: please log in" in error.message
    assert capfd.readouterr() == ("", "")
    assert logging.getLogger().handlers == handlers_before


@WITH_TLS
def test_missing_plugin_shows_install_hint(server: FakeApiServer, tmp_path: Path) -> None:
    user = write_plugin(tmp_path, "").replace("./plugin", "./none, installHint: get it")
    error = get_prepare_error(server.write_kubeconfig(tmp_path, user))
    assert isinstance(error, UsageError)
    assert error.hint == "get it"


@WITH_TLS
async def test_plugin_returning_expired_token_is_not_run_per_request(server: FakeApiServer, tmp_path: Path) -> None:
    count = tmp_path / "count"
    expired = CREDENTIAL_PREFIX + '"status": {"token": "t\'$n\'", "expirationTimestamp": "2001-01-01T00:00:00Z"}}'
    script = f"echo x >> {count}; n=$(wc -l < {count}); echo '{expired}'"
    connection = open_connection(server.write_kubeconfig(tmp_path, write_plugin(tmp_path, script)))
    server.on("GET", "/api/v1/nodes/a", respond_with(make_node("a")))
    connection.prepare()
    replies = await asyncio.gather(*(connection.cluster.get_node("a") for _ in range(8)))
    assert all(isinstance(reply, Success) for reply in replies)
    assert count.read_text().count("x") == 1
    assert {request.headers["Authorization"] for request in server.get_requests("/api/v1/nodes/a")} == {"Bearer t1"}
    connection.close()


@WITH_TLS
async def test_read_is_retried_with_reloaded_credentials_after_401(server: FakeApiServer, tmp_path: Path) -> None:
    token = tmp_path / "token"
    token.write_text("old")

    async def handler(request: web.Request) -> web.StreamResponse:
        if request.headers["Authorization"] != "Bearer new":
            token.write_text("new")
            return make_error_response(401, "Unauthorized", "expired")
        return web.json_response(make_node("a"))

    server.on("GET", "/api/v1/nodes/a", handler)
    connection = open_connection(server.write_kubeconfig(tmp_path, f"{{tokenFile: '{token}'}}"))
    assert isinstance(await connection.cluster.get_node("a"), Success)
    assert len(server.received) == 2
    connection.close()


@WITH_TLS
@pytest.mark.parametrize(
    ("change", "resent"),
    [
        ("cordon", True),
        ("uncordon", True),
        ("annotation", True),
        ("event", True),
        ("eviction", False),
        ("taint", False),
    ],
)
async def test_only_non_disruptive_writes_are_resent_after_401(server, tmp_path, change, resent) -> None:
    token = tmp_path / "token"
    token.write_text("old")

    async def handler(request: web.Request) -> web.StreamResponse:
        if request.headers["Authorization"] != "Bearer new":
            token.write_text("new")
            return make_error_response(401, "Unauthorized", "expired")
        return web.json_response(make_node("a"))

    server.on("GET", ANY_PATH, respond_with(make_node("a")))
    server.on("PATCH", ANY_PATH, handler)
    server.on("POST", ANY_PATH, handler)
    with closing(open_connection(server.write_kubeconfig(tmp_path, f"{{tokenFile: '{token}'}}"))) as connection:
        cluster = connection.cluster
        target = (await cluster.get_node("a")).value
        send = {
            "cordon": lambda: cluster.cordon(target, True),
            "uncordon": lambda: cluster.cordon(target, False),
            "annotation": lambda: cluster.annotate_node(target, {"a": "b"}),
            "event": lambda: connection.event_recorder.record(NODE_EVENT),
            "eviction": lambda: cluster.evict(PodKey("zoo", "zk-0", "uid-0")),
            "taint": lambda: cluster.taint_node(target, Taint("out", "NoExecute")),
        }
        assert isinstance(await send[change](), Success) is resent
    tokens = [request.headers["Authorization"] for request in server.received[1:]]
    assert tokens == (["Bearer old", "Bearer new"] if resent else ["Bearer old"])


async def test_impersonation_headers_are_sent(server: FakeApiServer, tmp_path: Path) -> None:
    connection = open_connection(server.write_kubeconfig(tmp_path, "{token: t, as: bob, as-groups: [a, b]}"))
    await connection.cluster.get_node("a")
    headers = server.received[0].headers
    assert headers["Impersonate-User"] == "bob"
    assert headers.getall("Impersonate-Group") == ["a", "b"]
    connection.close()


def test_demo_is_detected_by_context_name(server: FakeApiServer, tmp_path: Path) -> None:
    path = Path(server.write_kubeconfig(tmp_path))
    path.write_text(path.read_text().replace("here", "zktui-demo"))
    assert open_connection(str(path)).context.demo


def test_close_leaves_no_temp_files_or_heartbeat_thread(
    server: FakeApiServer, make_connection: ConnectionFactory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    connection = make_connection()
    connection.prepare()
    connection.close()
    assert [item for item in tmp_path.iterdir() if item.name.startswith(("zktui-", "tmp"))] == []
    assert not [thread for thread in threading.enumerate() if thread.name == "zktui-heartbeat"]
