"""Tests for the requests to an OIDC issuer that redirects or is slow."""

import base64
import json
from contextlib import closing

import pytest

from tests.unit.clients.kube.apiserver import ENDLESS_RESPONSES, FakeApiServer, respond_with, trickle
from tests.unit.clients.kube.conftest import WITH_TLS
from tests.unit.clients.kube.credentials import make_jwt
from zktui.clients.kube.auth import oidc
from zktui.clients.kube.connect import connect
from zktui.util.errors import ZktuiError

pytestmark = WITH_TLS
DISCOVERY = "/.well-known/openid-configuration"


@pytest.fixture
def other(request, server):
    """A second server, which is trusted if it has TLS."""
    api = FakeApiServer(None if getattr(request, "param", "") == "plain" else server.certificate)
    api.start()
    yield api
    api.stop()


@pytest.fixture
def refresh(server, tmp_path):
    """Return a function that logs in with a refresh token, and returns the error or ""."""
    token = make_jwt(3600)
    server.on("GET", DISCOVERY, respond_with({"token_endpoint": f"{server.url}/token"}))
    server.on("POST", "*", respond_with({"id_token": token}))
    config = {
        "idp-issuer-url": server.url,
        "idp-certificate-authority-data": server.certificate.to_base64(),
        "client-id": "k",
        "client-secret": "PLANTED-secret",
        "refresh-token": "PLANTED-token",
    }
    file = server.write_kubeconfig(tmp_path, json.dumps({"auth-provider": {"name": "oidc", "config": config}}))

    def log_in():
        try:
            with closing(connect(file)) as connection:
                connection.prepare()
        except ZktuiError as error:
            assert "PLANTED" not in str(error)
            return str(error)
        assert token in (tmp_path / "kubeconfig").read_text()
        return ""

    return log_in


def redirect(location, code=302):
    return respond_with({}, code, {"Location": location})


@pytest.mark.parametrize("code", [301, 302, 303, 307, 308])
def test_discovery_follows_redirects_without_secrets(server, other, refresh, code):
    server.on("GET", DISCOVERY, redirect(f"{other.url}/realms/a", code))
    other.on("GET", "/realms/a", redirect("b", code))
    other.on("GET", "/realms/b", respond_with({"token_endpoint": f"{server.url}/token"}))
    assert refresh() == ""
    assert other.bodies == [None, None] and not any("Authorization" in request.headers for request in other.received)


def test_redirect_loop_ends(server, refresh):
    server.on("GET", DISCOVERY, redirect(DISCOVERY))
    assert "redirected more than" in refresh()
    assert len(server.received) == oidc.MAX_REDIRECTS + 1


@pytest.mark.parametrize("other", ["plain"], indirect=True)
def test_redirect_from_https_to_http_is_not_followed(server, other, refresh):
    server.on("GET", DISCOVERY, redirect(f"{other.url}/?PLANTED"))
    assert "https to http" in refresh() and not other.received


@pytest.mark.parametrize("location", ["https://[", "file:///PLANTED", "https://127.0.0.1:port/"])
def test_redirect_to_an_invalid_url_is_reported(server, refresh, location):
    server.on("GET", DISCOVERY, redirect(location))
    assert "invalid URL" in refresh()


def test_token_request_follows_a_redirect_on_its_server(server, refresh):
    server.on("POST", "/token", redirect("/v2/token", 308))
    assert refresh() == ""
    (request,) = server.get_requests("/v2/token")
    assert base64.b64decode(request.headers["Authorization"].split()[1]) == b"k:PLANTED-secret"
    assert "PLANTED-token" in server.bodies[[r.path for r in server.received].index("/v2/token")]


@pytest.mark.parametrize("code", [302, 307])
def test_token_request_is_not_redirected_to_another_server(server, other, refresh, code):
    server.on("POST", "/token", redirect(f"{other.url}/token", code))
    assert "another server" in refresh() and not other.received


@pytest.mark.slow
@pytest.mark.parametrize("part", ENDLESS_RESPONSES)
@pytest.mark.parametrize(("method", "path"), [("GET", DISCOVERY), ("POST", "/token")])
def test_endless_response_times_out_and_is_not_repeated(server, refresh, monkeypatch, method, path, part):
    monkeypatch.setattr(oidc, "ISSUER_TIMEOUT", 1.0)
    server.on(method, path, trickle(ENDLESS_RESPONSES[part]))
    error = refresh()
    assert "did not finish" in error and ("unknown" in error) == (method == "POST")
    assert len(server.get_requests(path)) == 1
