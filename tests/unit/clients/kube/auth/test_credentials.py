"""Kubeconfigs and what they come to: who asks, whom we trust, by which way; and no secret in any error."""

from __future__ import annotations

import base64
import contextlib
import ssl
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest
import yaml

from zktui.clients.kube.auth import credentials
from zktui.clients.kube.kubeconfig import loader
from zktui.clients.kube.rest.endpoint import ApiEndpoint
from zktui.demo.certificates import KeyPair
from zktui.util.errors import CredentialsRejectedError, UsageError

SERVER = "https://127.0.0.1:6443"


def access(folder: Path, user: dict[str, Any], **cluster: Any) -> ApiEndpoint:
    config = {
        "current-context": "here",
        "clusters": [{"name": "c", "cluster": {"server": SERVER, **cluster}}],
        "users": [{"name": "u", "user": user}],
        "contexts": [{"name": "here", "context": {"cluster": "c", "user": "u"}}],
    }
    file = folder / "config"
    file.write_text(yaml.safe_dump(config))
    return ApiEndpoint.from_kubeconfig(str(file), None, None)


def test_a_token_file_is_read_again_as_it_is_renewed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "token").write_text("one")
    one = access(tmp_path, {"tokenFile": "token"})
    assert ("Authorization", "Bearer one") in one.build_headers()
    (tmp_path / "token").write_text("two")
    assert ("Authorization", "Bearer one") in one.build_headers()
    monkeypatch.setattr(credentials, "TOKEN_FILE_TTL", 0.0)
    assert ("Authorization", "Bearer two") in one.build_headers()
    (tmp_path / "token").unlink()
    assert ("Authorization", "Bearer two") in one.build_headers(), "the server says when it is over"


def test_the_service_account_of_a_pod(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    own = KeyPair.create_self_signed("10.0.0.1")
    for name, text in (("token", "pod"), ("ca.crt", own.certificate), ("namespace", "zoo\n")):
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(loader, "SERVICE_ACCOUNT_DIR", tmp_path)
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "10.0.0.1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", "6443")
    found = ApiEndpoint.from_kubeconfig(None, None, None)
    assert (found.context.namespace, found.server) == ("zoo", "https://10.0.0.1:6443")
    monkeypatch.setenv("POD_NAMESPACE", "told")
    assert ApiEndpoint.from_kubeconfig(None, None, None).context.namespace == "told"
    assert found.build_headers() == [("Authorization", "Bearer pod")]
    assert handshake(found, own) == ""
    (tmp_path / "ca.crt").unlink()
    with pytest.raises(CredentialsRejectedError, match=r"is not there: .*ca\.crt"):
        ApiEndpoint.from_kubeconfig(None, None, None).prepare()


# -- TLS


def handshake(client: ApiEndpoint, server: KeyPair) -> str:
    """Why the two don't agree, as OpenSSL puts it; empty when they do."""
    serving = server.create_server_context()
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    context = client.client.pool_manager.connection_pool_kw["ssl_context"]
    ends = [
        context.wrap_bio(down, up, server_hostname=urlsplit(client.server).hostname),
        serving.wrap_bio(up, down, server_side=True),
    ]
    try:
        for _ in range(10):
            for end in ends:
                with contextlib.suppress(ssl.SSLWantReadError):
                    end.do_handshake()
    except ssl.SSLError as error:
        return error.reason or ""
    return ""


def test_a_key_with_a_password_is_refused_and_nobody_asked(tmp_path: Path) -> None:
    own = KeyPair.create_self_signed("127.0.0.1")
    begin, rest = own.key.replace(" PRIVATE KEY", " EC PRIVATE KEY").split("\n", 1)
    locked = f"{begin}\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,{'0' * 32}\n\n{rest}"
    user = {"client-certificate-data": own.to_base64(), "client-key-data": base64.b64encode(locked.encode()).decode()}
    with pytest.raises(UsageError, match="or the key has a password"):
        access(tmp_path, user).prepare()
