"""If `kubectl get nodes` works, zktui works, as the same user; what kubectl refuses is refused, and no secret told."""

from __future__ import annotations

import base64
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from string import Template
from typing import Any

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ANY, ApiServer, always
from tests.unit.clients.kube.kubeconfigs import FILES, SERVERS, Case
from tests.unit.clients.kube.logins import LOGINS, PLUGINS
from zktui.cli.main import main
from zktui.demo.certificates import CertificateAuthority, KeyPair
from zktui.util.errors import EXIT_FAILED, EXIT_FORBIDDEN, EXIT_USAGE

# Threads of a command that has ended may tell of unverified connections a moment later.
pytestmark = pytest.mark.filterwarnings("ignore::urllib3.exceptions.InsecureRequestWarning")
KUBECTL = shutil.which("kubectl")
CASES: dict[str, Case] = {
    f"{group}: {name}": case
    for group, cases in (("file", FILES), ("server", SERVERS), ("login", LOGINS), ("plugin", PLUGINS))
    for name, case in cases.items()
}


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Ground:
    """API servers with and without TLS, and what is written for a case to lead there."""

    def __init__(self) -> None:
        own, other = KeyPair.create_self_signed("127.0.0.1"), KeyPair.create_self_signed("other")
        alice = CertificateAuthority().issue(["alice"])
        self.secure, self.plain = ApiServer(own), ApiServer()
        root = CertificateAuthority()
        leaf = root.issue(["127.0.0.1"])
        self.issued = ApiServer(leaf)
        assert self.secure.tls is not None
        self.secure.tls.verify_mode = ssl.CERT_OPTIONAL
        # It trusts alice's certificate itself: OpenSSL takes that authority for one of servers alone.
        self.secure.tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        self.secure.tls.load_verify_locations(cadata=alice.certificate)
        self.asked: list[str] = []
        self.dead = socket.socket()
        self.dead.bind(("127.0.0.1", 0))  # and does not listen: every connection is refused
        claims = encoded(json.dumps({"exp": int(time.time()) + 86_400, "sub": "PLANTED"})).rstrip("=")
        token = f"e30.{claims}.PLANTED"
        for server in (self.secure, self.plain, self.issued):
            server.start()
            server.on("GET", "/version", self._version)
            server.on("GET", "//version", self._version)
            server.on("GET", ANY, self._gateway)
        self.secure.on(
            "GET", "/.well-known/openid-configuration", always({"token_endpoint": f"{self.secure.url}/token"})
        )
        self.secure.on("POST", "/token", always({"id_token": token, "access_token": "PLANTED", "token_type": "Bearer"}))
        self.values = {
            "SERVER": self.secure.url,
            "CAPITALS": self.secure.url.replace("https", "HTTPS"),
            "LOGIN": self.secure.url.replace("//", "//me:PLANTED-url@"),
            "PLAIN": self.plain.url,
            "HOST": self.plain.url.removeprefix("http://"),
            "DEAD": f"127.0.0.1:{self.dead.getsockname()[1]}",
            "CA": own.to_base64(),
            "PEM": own.certificate,
            "SPACED": own.certificate.replace("\n", "\n\n"),
            "ISSUED": self.issued.url,
            "LEAF": leaf.to_base64(),
            "SIBLING": root.issue(["127.0.0.1"]).to_base64(),
            "ALICE": alice.certificate,
            "CERT": alice.to_base64(),
            "KEY": encoded(alice.key),
            "OTHER": encoded(other.key),
            "PEMCERT": json.dumps(alice.certificate)[1:-1],
            "PEMKEY": json.dumps(alice.key)[1:-1],
            "JWT": token,
        }
        self.files = {
            "ca.pem": own.certificate,
            "cert.pem": alice.certificate,
            "key.pem": alice.key,
            "token": "PLANTED-in-a-file\n",
        }
        logins = [
            case.works.split(",")[0].partition(" ")[2] for case in CASES.values() if case.works.startswith("Basic")
        ]
        self.secrets = ["PLANTED", *logins, *alice.key.splitlines()[1:-1], encoded(alice.key)]

    def stop(self) -> None:
        self.dead.close()
        self.secure.stop()
        self.plain.stop()
        self.issued.stop()

    async def _version(self, request: web.Request) -> web.StreamResponse:
        assert request.transport is not None
        certificate = request.transport.get_extra_info("peercert")
        found = [value for name, value in request.headers.items() if name == "Authorization"]
        if certificate:
            found.append(f"certificate of {certificate['subjectAltName'][0][1]}")
        seen = [
            (name.title(), value) for name, value in request.headers.items() if name.lower().startswith("impersonate")
        ]
        found += [f"{name}: {value}" for name, value in sorted(seen)]
        self.asked.append(", ".join(found) or "nobody")
        return web.json_response({"gitVersion": "v1.33.1", "major": "1", "minor": "33"})

    async def _gateway(self, request: web.Request) -> web.StreamResponse:
        """Such gateways are about."""
        return web.Response(status=403, text=f"the gateway saw {dict(request.headers)}")

    def filled(self, text: str) -> str:
        return Template(text).safe_substitute(self.values)

    def write(self, case: Case, folder: Path) -> None:
        config = self.filled(
            "apiVersion: v1\nkind: Config\ncurrent-context: here\n"
            f"clusters: [{{name: c, cluster: {case.cluster}}}]\n"
            f"users: [{{name: u, user: {case.user}}}]\n"
            "contexts: [{name: here, context: {cluster: c, user: u}}]\n"
        )
        for name, text in {**self.files, **case.files}.items():
            file = folder / name
            file.parent.mkdir(exist_ok=True)
            file.write_text(config if text == "$CONFIG" else self.filled(text))
            file.chmod(0o700)
        changed = case.change(config)
        (folder / "config").write_bytes(changed if isinstance(changed, bytes) else changed.encode())


@pytest.fixture(scope="module")
def ground() -> Iterator[Ground]:
    made = Ground()
    yield made
    made.stop()


def wanted(case: Case, ground: Ground) -> str:
    """As the server reads it: aiohttp takes headers for UTF-8."""
    return re.sub(r"(?<=-)\S+?(?=: )", lambda name: name[0].title(), ground.filled(case.works))


def flags(case: Case) -> list[str]:
    given = {"--kubeconfig": case.flag, "--context": case.context}
    return [f"{flag}={value}" for flag, value in given.items() if value]


@pytest.mark.parametrize("name", CASES)
def test_zktui(
    name: str, ground: Ground, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    case = CASES[name]
    ground.write(case, tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KUBECONFIG", case.kubeconfig)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    ground.asked.clear()
    code = main(["status", *flags(case)])
    told = "".join(capfd.readouterr())
    if case.zktui:
        assert re.search(case.zktui, told), told
        assert ground.asked == []
        assert code in {EXIT_FAILED, EXIT_USAGE, EXIT_FORBIDDEN}
    else:
        assert "the gateway saw" in told
        assert ground.asked == [wanted(case, ground)]
    assert "fault of zktui's own" not in told
    told += "".join(file.read_text() for file in (tmp_path / "state").rglob("*") if file.is_file())
    assert [secret for secret in ground.secrets if secret in told] == []


@pytest.mark.skipif(KUBECTL is None, reason="needs kubectl")
@pytest.mark.parametrize("name", CASES)
@pytest.mark.slow
def test_kubectl(name: str, ground: Ground, tmp_path: Path) -> None:
    """What the table says of kubectl is so."""
    case = CASES[name]
    ground.write(case, tmp_path)
    ground.asked.clear()
    assert KUBECTL is not None
    # Where a file names no server, kubectl goes to this one.
    environment: dict[str, Any] = {
        "PATH": os.environ["PATH"],
        "HOME": str(tmp_path),
        "KUBECONFIG": case.kubeconfig,
        "KUBERNETES_MASTER": ground.plain.url,
    }
    done = subprocess.run(
        [KUBECTL, *flags(case), "get", "--raw", "/version"],
        env=environment,
        cwd=tmp_path,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=DEADLINE,
        check=False,
    )
    if case.works:
        assert done.returncode == 0, done.stderr
        assert ground.asked[-1] == wanted(case, ground)
    else:
        assert done.returncode != 0
        assert case.kubectl in done.stderr
