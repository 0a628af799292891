"""Requests through the official Kubernetes client, and both ways of importing it."""

import contextlib
import subprocess
import sys
from urllib.parse import urlsplit

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ANY_PATH, POD_KEY, respond_with, stream_chunks
from tests.unit.clients.kube.conftest import WITH_TLS
from tests.unit.clients.kube.stream_handlers import EXEC_PATH, PORT_FORWARD_PATH, make_pod_handler
from zktui.clients.kube.connect import connect
from zktui.clients.kube.rest import official_client
from zktui.core.interfaces import Rejection, Success
from zktui.demo.apiserver.pod_exec import serve_exec
from zktui.demo.apiserver.portforward import serve_portforward

FULL_CLIENT_MODULES = {"kubernetes.config", "kubernetes.dynamic", "pydantic", "requests"}
"""Some of the modules that the package's `__init__` imports."""

REQUEST_SCRIPT = """
import sys
from zktui.clients.kube.connect import connect
connection = connect(sys.argv[1])
connection.prepare()
print(connection.version, *sys.modules)
import kubernetes
from zktui.clients.kube.rest import official_client
assert kubernetes.__version__ and kubernetes.config.load_kube_config
assert kubernetes.client.Configuration is official_client.Configuration
"""


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(
    ("prelude", "loaded"),
    [("", set()), ("import kubernetes", FULL_CLIENT_MODULES)],
    ids=["submodules only", "already imported"],
)
def test_client_works_with_every_import_method(server, tmp_path, prelude, loaded):
    command = [sys.executable, "-c", prelude + REQUEST_SCRIPT, server.write_kubeconfig(tmp_path)]
    result = subprocess.run(command, capture_output=True, text=True, check=False, timeout=DEADLINE)
    assert (result.returncode, result.stderr) == (0, "")
    version, *modules = result.stdout.split()
    assert version == "v1.37.2"
    assert FULL_CLIENT_MODULES & set(modules) == loaded


@WITH_TLS
async def test_all_request_types_use_official_client(server, tmp_path, monkeypatch):
    sent, real_request = [], official_client.RESTClientObject.request

    def record(self, method, url, *args, **kwargs):
        sent.append((method, urlsplit(url).path))
        return real_request(self, method, url, *args, **kwargs)

    monkeypatch.setattr(official_client.RESTClientObject, "request", record)
    server.on("PATCH", "/change", respond_with({}))
    server.on("GET", "/stream", stream_chunks(b"line\n", then="end"))
    server.on("GET", EXEC_PATH, make_pod_handler(serve_exec))
    server.on("GET", PORT_FORWARD_PATH, make_pod_handler(serve_portforward))
    user = "{token: secret, as: ann, as-groups: [dev, ops]}"
    with contextlib.closing(connect(server.write_kubeconfig(tmp_path, user))) as connection:
        connection.prepare()
        connection._transport.write("PATCH", "/change", {}, bytes)
        connection._transport.open_stream("/stream", {}, DEADLINE).release()
        assert isinstance(await connection.executor.run(POD_KEY, "zookeeper", ["both"]), Success)
        connection.dialer.dial(POD_KEY, server.port, DEADLINE).close()

    expected = [
        ("GET", "/version"),
        ("PATCH", "/change"),
        ("GET", "/stream"),
        ("GET", EXEC_PATH),
        ("GET", PORT_FORWARD_PATH),
    ]
    assert sent == [(received.method, received.path) for received in server.received] == expected
    for received in server.received:
        assert (received.headers["Authorization"], received.headers["Impersonate-User"]) == ("Bearer secret", "ann")
        assert received.headers.getall("Impersonate-Group") == ["dev", "ops"]


def test_json_patch_as_tuple_keeps_content_type(server, make_connection):
    server.on("PATCH", "/change", respond_with({}))
    operation = {"op": "test", "path": "/a", "value": 1}
    make_connection()._transport.write("PATCH", "/change", (operation,), bytes, official_client.JSON_PATCH)
    assert (server.received[-1].content_type, server.bodies[-1]) == (official_client.JSON_PATCH, [operation])


@pytest.mark.parametrize("status", [303, 307])
@pytest.mark.parametrize("location", ["/login", "http://[", "http://127.0.0.1:99999/"])
def test_redirected_write_is_rejected_and_sent_once(server, make_connection, status, location):
    async def redirect(_):
        return web.Response(status=status, headers={"Location": location})

    server.on("POST", ANY_PATH, redirect)
    reply = make_connection()._transport.write("POST", "/change", {}, bytes)
    assert isinstance(reply, Rejection)
    assert (reply.code, len(server.received)) == (status, 1)


@WITH_TLS
def test_tls_failure_keeps_its_cause(server, make_connection):
    # Make the kubeconfig trust a different CA.
    server.certificate = type(server.certificate).create_self_signed("127.0.0.1")
    reply = make_connection()._transport.write("POST", "/change", {}, bytes)
    assert "TLS certificate" in reply.error
    assert not reply.sent
