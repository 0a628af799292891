"""Requests through the official Kubernetes client, and both ways of importing it."""

from __future__ import annotations

import contextlib
import subprocess
import sys
from urllib.parse import urlsplit

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ANY, always, streaming
from tests.unit.clients.kube.conftest import SECURE
from tests.unit.clients.kube.streaming.test_pod_exec import PATH as EXEC
from tests.unit.clients.kube.streaming.test_portforward import KEY
from tests.unit.clients.kube.streaming.test_portforward import PATH as PORT_FORWARD
from tests.unit.clients.kube.streaming.test_upgrade import pod_of
from zktui.clients.kube.connect import connect
from zktui.clients.kube.rest import official_client
from zktui.core.interfaces import Rejection, Success
from zktui.demo.apiserver.pod_exec import serve_exec
from zktui.demo.apiserver.portforward import serve_portforward

WHOLE_CLIENT = {"kubernetes.config", "kubernetes.dynamic", "pydantic", "requests"}
"""Some of the modules that the package's `__init__` imports."""

SEND_A_REQUEST = """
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

REQUIRE_PACKAGE_INIT = """
import sys

class RequirePackageInit:
    '''Stands for a release whose REST client does not load unless kubernetes/__init__.py is running or has run.'''

    def find_spec(name, path, target=None):
        if name == "kubernetes.client.rest" and "__version__" not in vars(sys.modules["kubernetes"]):
            raise RuntimeError("not initialized")

sys.meta_path.insert(0, RequirePackageInit)
"""


@pytest.mark.parametrize(
    ("prelude", "loaded"),
    [("", set()), (REQUIRE_PACKAGE_INIT, WHOLE_CLIENT), ("import kubernetes", WHOLE_CLIENT)],
    ids=["submodules only", "fallback", "already imported"],
)
def test_the_client_works_however_it_was_imported(server, tmp_path, prelude, loaded):
    command = [sys.executable, "-c", prelude + SEND_A_REQUEST, server.kubeconfig(tmp_path)]
    result = subprocess.run(command, capture_output=True, text=True, check=False, timeout=DEADLINE)
    assert (result.returncode, result.stderr) == (0, "")
    version, *modules = result.stdout.split()
    assert version == "v1.37.2"
    assert WHOLE_CLIENT & set(modules) == loaded


@SECURE
async def test_every_kind_of_request_goes_through_the_official_client(server, tmp_path, monkeypatch):
    sent, request = [], official_client.RESTClientObject.request

    def record(self, method, url, *args, **kwargs):
        sent.append((method, urlsplit(url).path))
        return request(self, method, url, *args, **kwargs)

    monkeypatch.setattr(official_client.RESTClientObject, "request", record)
    server.on("PATCH", "/change", always({}))
    server.on("GET", "/stream", streaming(b"line\n", then="end"))
    server.on("GET", EXEC, pod_of(serve_exec))
    server.on("GET", PORT_FORWARD, pod_of(serve_portforward))
    user = "{token: secret, as: ann, as-groups: [dev, ops]}"
    with contextlib.closing(connect(server.kubeconfig(tmp_path, user))) as connection:
        connection.prepare()
        connection._transport.write("PATCH", "/change", {}, bytes)
        connection._transport.open_stream("/stream", {}, DEADLINE).release()
        assert isinstance(await connection.executor.run(KEY, "zookeeper", ["both"]), Success)
        connection.dialer.dial(KEY, server.port, DEADLINE).close()

    expected = [("GET", "/version"), ("PATCH", "/change"), ("GET", "/stream"), ("GET", EXEC), ("GET", PORT_FORWARD)]
    assert sent == [(seen.method, seen.path) for seen in server.seen] == expected
    for seen in server.seen:
        assert (seen.headers["Authorization"], seen.headers["Impersonate-User"]) == ("Bearer secret", "ann")
        assert seen.headers.getall("Impersonate-Group") == ["dev", "ops"]


def test_a_json_patch_given_as_a_tuple_keeps_its_content_type(server, open_to):
    server.on("PATCH", "/change", always({}))
    operation = {"op": "test", "path": "/a", "value": 1}
    open_to()._transport.write("PATCH", "/change", (operation,), bytes, official_client.JSON_PATCH)
    assert (server.seen[-1].content_type, server.bodies[-1]) == (official_client.JSON_PATCH, [operation])


@pytest.mark.parametrize("status", [303, 307])
@pytest.mark.parametrize("location", ["/login", "http://[", "http://127.0.0.1:99999/"])
def test_a_redirected_change_is_refused_and_sent_once(server, open_to, status, location):
    async def redirect(_):
        return web.Response(status=status, headers={"Location": location})

    server.on("POST", ANY, redirect)
    reply = open_to()._transport.write("POST", "/change", {}, bytes)
    assert isinstance(reply, Rejection)
    assert (reply.code, len(server.seen)) == (status, 1)


@SECURE
def test_a_tls_failure_keeps_its_cause(server, open_to):
    server.certificate = type(server.certificate).create_self_signed(
        "127.0.0.1"
    )  # the kubeconfig trusts a different CA
    reply = open_to()._transport.write("POST", "/change", {}, bytes)
    assert "shows a certificate that can't be trusted" in reply.error
    assert not reply.sent
