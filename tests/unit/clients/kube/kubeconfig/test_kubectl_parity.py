"""Tests that zktui treats a kubeconfig as kubectl does.

If `kubectl get nodes` works, zktui works as the same user. If kubectl rejects the file, zktui rejects it too. No output
contains a secret, and neither does the debug log. The snapshot holds zktui's exit code and message for each rejection.
"""

import base64
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from string import Template
from typing import Any

import pytest
from aiohttp import web
from syrupy.assertion import SnapshotAssertion

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ANY_PATH, FakeApiServer, respond_with
from tests.unit.clients.kube.kubeconfig_cases import FILE_CASES, SERVER_CASES, KubeconfigCase
from tests.unit.clients.kube.login_cases import LOGIN_CASES, PLUGIN_CASES
from zktui.cli.main import main
from zktui.demo.certificates import CertificateAuthority, KeyPair

KUBECTL = shutil.which("kubectl")
CASES: dict[str, KubeconfigCase] = {
    f"{group}: {name}": case
    for group, cases in (
        ("file", FILE_CASES),
        ("server", SERVER_CASES),
        ("login", LOGIN_CASES),
        ("plugin", PLUGIN_CASES),
    )
    for name, case in cases.items()
}


def to_base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class ParityHarness:
    """Fake API servers with and without TLS, and the files that point a case at them."""

    def __init__(self) -> None:
        server_key_pair, other = KeyPair.create_self_signed("127.0.0.1"), KeyPair.create_self_signed("other")
        alice = CertificateAuthority().issue(["alice"])
        self.tls_server, self.plain_server = FakeApiServer(server_key_pair), FakeApiServer()
        root = CertificateAuthority()
        leaf = root.issue(["127.0.0.1"])
        self.ca_signed_server = FakeApiServer(leaf)
        assert self.tls_server.tls is not None
        self.tls_server.tls.verify_mode = ssl.CERT_OPTIONAL
        # Trust alice's certificate directly, because OpenSSL accepts her CA only for server certificates.
        self.tls_server.tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        self.tls_server.tls.load_verify_locations(cadata=alice.certificate)
        self.identities: list[str] = []
        self.closed_port = socket.socket()
        self.closed_port.bind(("127.0.0.1", 0))  # not listening, so every connection is refused
        claims = to_base64(json.dumps({"exp": int(time.time()) + 86_400, "sub": "PLANTED"})).rstrip("=")
        token = f"e30.{claims}.PLANTED"
        for server in (self.tls_server, self.plain_server, self.ca_signed_server):
            server.start()
            server.on("GET", "/version", self._serve_version)
            server.on("GET", "//version", self._serve_version)
            server.on("GET", ANY_PATH, self._echo_headers)
        self.tls_server.on(
            "GET", "/.well-known/openid-configuration", respond_with({"token_endpoint": f"{self.tls_server.url}/token"})
        )
        self.tls_server.on(
            "POST", "/token", respond_with({"id_token": token, "access_token": "PLANTED", "token_type": "Bearer"})
        )
        self.placeholders = {
            "SERVER": self.tls_server.url,
            "CAPITALS": self.tls_server.url.replace("https", "HTTPS"),
            "LOGIN": self.tls_server.url.replace("//", "//me:PLANTED-url@"),
            "PLAIN": self.plain_server.url,
            "HOST": self.plain_server.url.removeprefix("http://"),
            "DEAD": f"127.0.0.1:{self.closed_port.getsockname()[1]}",
            "CA": server_key_pair.to_base64(),
            "PEM": server_key_pair.certificate,
            "SPACED": server_key_pair.certificate.replace("\n", "\n\n"),
            "ISSUED": self.ca_signed_server.url,
            "LEAF": leaf.to_base64(),
            "SIBLING": root.issue(["127.0.0.1"]).to_base64(),
            "ALICE": alice.certificate,
            "CERT": alice.to_base64(),
            "KEY": to_base64(alice.key),
            "OTHER": to_base64(other.key),
            "PEMCERT": json.dumps(alice.certificate)[1:-1],
            "PEMKEY": json.dumps(alice.key)[1:-1],
            "JWT": token,
        }
        self.files = {
            "ca.pem": server_key_pair.certificate,
            "cert.pem": alice.certificate,
            "key.pem": alice.key,
            "token": "PLANTED-in-a-file\n",
        }
        logins = [
            case.identity.split(",")[0].partition(" ")[2]
            for case in CASES.values()
            if case.identity.startswith("Basic")
        ]
        self.secrets = ["PLANTED", *logins, *alice.key.splitlines()[1:-1], to_base64(alice.key)]

    def stop(self) -> None:
        self.closed_port.close()
        self.tls_server.stop()
        self.plain_server.stop()
        self.ca_signed_server.stop()

    async def _serve_version(self, request: web.Request) -> web.StreamResponse:
        assert request.transport is not None
        certificate = request.transport.get_extra_info("peercert")
        parts = [value for name, value in request.headers.items() if name == "Authorization"]
        if certificate:
            parts.append(f"certificate of {certificate['subjectAltName'][0][1]}")
        impersonation = [
            (name.title(), value) for name, value in request.headers.items() if name.lower().startswith("impersonate")
        ]
        parts += [f"{name}: {value}" for name, value in sorted(impersonation)]
        self.identities.append(", ".join(parts) or "nobody")
        return web.json_response({"gitVersion": "v1.33.1", "major": "1", "minor": "33"})

    async def _echo_headers(self, request: web.Request) -> web.StreamResponse:
        """Respond like a gateway whose error page repeats the request headers. Such gateways exist."""
        return web.Response(status=403, text=f"the gateway saw {dict(request.headers)}")

    def substitute(self, text: str) -> str:
        return Template(text).safe_substitute(self.placeholders)

    def write_files(self, case: KubeconfigCase, folder: Path) -> None:
        config = self.substitute(
            "apiVersion: v1\nkind: Config\ncurrent-context: here\n"
            f"clusters: [{{name: c, cluster: {case.cluster}}}]\n"
            f"users: [{{name: u, user: {case.user}}}]\n"
            "contexts: [{name: here, context: {cluster: c, user: u}}]\n"
        )
        for name, text in {**self.files, **case.files}.items():
            file = folder / name
            file.parent.mkdir(exist_ok=True)
            file.write_text(config if text == "$CONFIG" else self.substitute(text))
            file.chmod(0o700)
        content = case.transform(config)
        (folder / "config").write_bytes(content if isinstance(content, bytes) else content.encode())


@pytest.fixture(scope="module")
def harness() -> Iterator[ParityHarness]:
    instance = ParityHarness()
    yield instance
    instance.stop()


def get_expected_identity(case: KubeconfigCase, harness: ParityHarness) -> str:
    """Return the case's identity as the server records it. aiohttp decodes headers as UTF-8."""
    return re.sub(r"(?<=-)\S+?(?=: )", lambda name: name[0].title(), harness.substitute(case.identity))


def build_flags(case: KubeconfigCase) -> list[str]:
    options = {"--kubeconfig": case.kubeconfig_flag, "--context": case.context}
    return [f"{flag}={value}" for flag, value in options.items() if value]


def normalize(output: str, folder: Path) -> str:
    """Remove what depends on the machine: the directory, ports, and the wording of OpenSSL."""
    text = re.sub(r"(?<=127\.0\.0\.1:)\d{4,5}", "PORT", output.strip().replace(str(folder), "DIR"))
    return re.sub(r"((?:TLS certificate of|TLS error from) \S+) \(.*?\)\.", r"\1 (...).", text)


def run_status(case: KubeconfigCase) -> int:
    """Run `zktui status`, and wait for the threads that it leaves to the end of the process.

    pytest resets the warning filters between tests, so a request that is still in flight would turn urllib3's warning
    about an unverified connection into an error of the next test.
    """
    earlier_threads = set(threading.enumerate())
    exit_code = main(["status", "--debug-log=debug.log", *build_flags(case)])
    for thread in set(threading.enumerate()) - earlier_threads:
        if thread.name.startswith("zktui-"):
            thread.join(DEADLINE)
            assert not thread.is_alive(), thread.name
    return exit_code


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_zktui_matches_table(
    name: str,
    harness: ParityHarness,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capfd: pytest.CaptureFixture[str],
    snapshot: SnapshotAssertion,
) -> None:
    case = CASES[name]
    harness.write_files(case, tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KUBECONFIG", case.kubeconfig_env)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    harness.identities.clear()
    exit_code = run_status(case)
    output = "".join(capfd.readouterr())
    if case.only_zktui_fails or not case.identity:
        assert harness.identities == []
        assert f"exit {exit_code}: {normalize(output, tmp_path)}" == snapshot
    else:
        assert "the gateway saw" in output
        assert harness.identities == [get_expected_identity(case, harness)]
    assert list(tmp_path.rglob("fault-*.txt")) == []
    debug_log = (tmp_path / "debug.log").read_text()
    assert " main exit: " in debug_log
    assert "[hidden]" not in debug_log, "a secret reached a record, and only redaction removed it"
    output += debug_log
    output += "".join(file.read_text() for file in (tmp_path / "state").rglob("*") if file.is_file())
    assert [secret for secret in harness.secrets if secret in output] == []


@pytest.mark.skipif(KUBECTL is None, reason="needs kubectl")
@pytest.mark.parametrize("name", CASES)
@pytest.mark.slow
def test_kubectl_matches_table(name: str, harness: ParityHarness, tmp_path: Path) -> None:
    case = CASES[name]
    harness.write_files(case, tmp_path)
    harness.identities.clear()
    assert KUBECTL is not None
    # kubectl falls back to KUBERNETES_MASTER if the kubeconfig names no server.
    environment: dict[str, Any] = {
        "PATH": os.environ["PATH"],
        "HOME": str(tmp_path),
        "KUBECONFIG": case.kubeconfig_env,
        "KUBERNETES_MASTER": harness.plain_server.url,
    }
    result = subprocess.run(
        [KUBECTL, *build_flags(case), "get", "--raw", "/version"],
        env=environment,
        cwd=tmp_path,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=DEADLINE,
        check=False,
    )
    if case.identity:
        assert result.returncode == 0, result.stderr
        assert harness.identities[-1] == get_expected_identity(case, harness)
    else:
        assert result.returncode != 0
        assert case.kubectl_error in result.stderr
