"""Tests for the credentials and TLS trust that a kubeconfig or a service account provides."""

import base64
import contextlib
import ssl
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from tests.unit.clients.kube.auth.endpoints import make_endpoint
from zktui.clients.kube.auth import credentials
from zktui.clients.kube.kubeconfig import loader
from zktui.clients.kube.rest.endpoint import ApiEndpoint
from zktui.demo.certificates import KeyPair
from zktui.util.errors import CredentialsRejectedError, UsageError


def test_token_file_is_reloaded_after_ttl(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "token").write_text("one")
    endpoint = make_endpoint(tmp_path, {"tokenFile": "token"})
    assert ("Authorization", "Bearer one") in endpoint.build_headers()
    (tmp_path / "token").write_text("two")
    assert ("Authorization", "Bearer one") in endpoint.build_headers()
    monkeypatch.setattr(credentials, "TOKEN_FILE_TTL", 0.0)
    assert ("Authorization", "Bearer two") in endpoint.build_headers()
    (tmp_path / "token").unlink()
    assert ("Authorization", "Bearer two") in endpoint.build_headers(), (
        "the last token is used until the server rejects it"
    )


def test_in_cluster_service_account_is_used(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    key_pair = KeyPair.create_self_signed("10.0.0.1")
    for name, text in (("token", "pod"), ("ca.crt", key_pair.certificate), ("namespace", "zoo\n")):
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(loader, "SERVICE_ACCOUNT_DIR", tmp_path)
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "10.0.0.1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", "6443")
    endpoint = ApiEndpoint.from_kubeconfig(None, None, None)
    assert (endpoint.context.namespace, endpoint.server) == ("zoo", "https://10.0.0.1:6443")
    monkeypatch.setenv("POD_NAMESPACE", "told")
    assert ApiEndpoint.from_kubeconfig(None, None, None).context.namespace == "told"
    assert endpoint.build_headers() == [("Authorization", "Bearer pod")]
    assert find_handshake_error(endpoint, key_pair) == ""
    (tmp_path / "ca.crt").unlink()
    with pytest.raises(CredentialsRejectedError, match=r"does not exist: .*ca\.crt"):
        ApiEndpoint.from_kubeconfig(None, None, None).prepare()


# -- TLS


def find_handshake_error(endpoint: ApiEndpoint, server_key_pair: KeyPair) -> str:
    """Run an in-memory TLS handshake, and return OpenSSL's failure reason, or "" on success."""
    server_context = server_key_pair.create_server_context()
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    context = endpoint.client.pool_manager.connection_pool_kw["ssl_context"]
    peers = [
        context.wrap_bio(to_client, to_server, server_hostname=urlsplit(endpoint.server).hostname),
        server_context.wrap_bio(to_server, to_client, server_side=True),
    ]
    try:
        for _ in range(10):
            for peer in peers:
                with contextlib.suppress(ssl.SSLWantReadError):
                    peer.do_handshake()
    except ssl.SSLError as error:
        return error.reason or ""
    return ""


def test_encrypted_key_is_rejected_without_prompt(tmp_path: Path) -> None:
    key_pair = KeyPair.create_self_signed("127.0.0.1")
    header, rest = key_pair.key.replace(" PRIVATE KEY", " EC PRIVATE KEY").split("\n", 1)
    encrypted_key = f"{header}\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,{'0' * 32}\n\n{rest}"
    user = {
        "client-certificate-data": key_pair.to_base64(),
        "client-key-data": base64.b64encode(encrypted_key.encode()).decode(),
    }
    with pytest.raises(UsageError, match="encrypted"):
        make_endpoint(tmp_path, user).prepare()
