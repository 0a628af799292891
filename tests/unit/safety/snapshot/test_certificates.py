"""Tests that read quorum certificates from temporary files with this machine's real sh, grep, sed and openssl."""

import asyncio
import os
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.certificates import DAY, issue_certificate
from tests.deadline import DEADLINE
from tests.ui.fakes import FakeLogs
from tests.unit.clients.zookeeper.servers import make_ensemble, make_pod
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.core.inspection.x509 import parse_certificate
from zktui.core.interfaces import ExecResult, Rejection, Reply, Success
from zktui.core.kube.objects import Container, Pod, PodKey, PodSpec
from zktui.core.logs.log_buffer import LogLine
from zktui.maintenance.model.options import Options
from zktui.maintenance.service import MaintenanceService
from zktui.safety.model.errors import PlanBlockedError, RunStartError
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.snapshot import certificates
from zktui.safety.snapshot.certificates import (
    EXPIRED_CODE,
    EXPIRING_CODE,
    SELF_SIGNED_CODE,
    UNKNOWN_CODE,
    check_certificates,
)

pytestmark = pytest.mark.skipif(shutil.which("openssl") is None, reason="openssl is not on the PATH")

NOW = 1_700_000_000  # 2023-11-14 22:13:20 UTC
STARTED_AT = NOW - 3600
YESTERDAY = "2023-11-13 22:13:20 UTC"
PASSWORD = """it's a "$SECRET" `x`=1"""
MAIN_CLASS = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
CA = issue_certificate("ca", NOW + 900 * DAY)
EXPIRED_CERT, EXPIRING_CERT, VALID_CERT = (issue_certificate("zk", NOW + days * DAY, CA) for days in (-1, 6, 8))
JKS_HEADER = b"\xfe\xed\xfe\xed\0\0\0\2"


class FakeShellExecutor:
    """An executor that runs commands locally with a fake /proc, and fails if a command or its output has a secret."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.commands: list[Sequence[str]] = []
        self.path = os.environ["PATH"]
        self.hung_pods: set[str] = set()
        self.write_cmdlines()

    def write_cmdlines(self, *options: str) -> None:
        self.write("proc/1/cmdline", f"sh\0-c\0java {MAIN_CLASS} $CONFIG\0")
        self.write("proc/7/cmdline", "\0".join(["java", *options, MAIN_CLASS, "zoo.cfg", ""]))

    def configure(self, store: str | bytes, *lines: str) -> None:
        location = f"ssl.quorum.keyStore.location={self.write('tls/store', store)}"
        self.write("zoo.cfg", "\n".join(["sslQuorum=true", location, *lines]))

    def write(self, name: str, content: str | bytes, modified: float = STARTED_AT) -> Path:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        os.utime(path, (modified, modified))
        return path

    async def run(self, pod: PodKey, container: str, command: Sequence[str], **_: float) -> Reply[ExecResult]:
        if pod.name in self.hung_pods:
            await asyncio.Event().wait()
        self.commands.append(command)
        result = self.execute([word.replace("/proc/", "proc/") for word in command])
        transcript = " ".join((*command, result.stdout, result.stderr))
        key_lines = [issued.key_pem.splitlines()[2] for issued in (EXPIRED_CERT, EXPIRING_CERT, VALID_CERT)]
        for secret in ("SECRET", *key_lines):
            assert secret not in transcript
        return Success(ExecResult(result.stdout, result.stderr, result.returncode), 0.0)

    def execute(self, argv: list[str]) -> subprocess.CompletedProcess[str]:
        options = {"capture_output": True, "text": True, "stdin": subprocess.DEVNULL, "timeout": DEADLINE}
        return subprocess.run(argv, cwd=self.folder, env={"PATH": self.path}, check=False, **options)


class StubForbiddenExecutor:
    async def run(self, *_: object, **__: object) -> Reply[ExecResult]:
        return Rejection(403, "Forbidden", 'cannot create resource "pods/exec"', 0.0)


@pytest.fixture
def shell(tmp_path: Path) -> FakeShellExecutor:
    return FakeShellExecutor(tmp_path)


def make_member_pod(name: str = "zk-0", **container) -> Pod:
    return replace(make_pod(name, started=STARTED_AT), spec=PodSpec((Container("zookeeper", **container),)))


async def run_certificate_check(executor, *pods: Pod, logs: FakeLogs | None = None) -> tuple[Finding, ...]:
    return await check_certificates(executor, logs, make_ensemble(), pods or [make_member_pod()], NOW)


async def assert_expired(shell: FakeShellExecutor, *pods: Pod) -> Finding:
    (finding,) = await run_certificate_check(shell, *pods)
    assert (finding.level, finding.code, finding.needs_acknowledgment) == (FindingLevel.STOP, EXPIRED_CODE, True), (
        finding
    )
    assert YESTERDAY in finding.text
    return finding


@pytest.mark.parametrize(
    "store",
    [
        EXPIRED_CERT.pem + EXPIRED_CERT.key_pem,
        EXPIRED_CERT.key_pem + CA.pem + EXPIRED_CERT.pem,
        (EXPIRED_CERT.pem + EXPIRED_CERT.key_pem + CA.pem).replace("\n", " "),
        (EXPIRED_CERT.pem + EXPIRED_CERT.key_pem).replace("\n", "\r\n"),
        EXPIRED_CERT.pem + CA.pem.replace("-----END CERTIFICATE-----", "") + EXPIRED_CERT.key_pem,
    ],
    ids=["plain", "CA first", "one line", "CRLF", "unterminated block"],
)
async def test_expired_pem_store_is_stop(shell: FakeShellExecutor, store: str) -> None:
    shell.configure(store)
    await assert_expired(shell)


@pytest.mark.parametrize(("days", "codes"), [(-1, [SELF_SIGNED_CODE]), (6, [])])
async def test_expiry_of_self_signed_certificate_is_no_stop(shell: FakeShellExecutor, days: int, codes) -> None:
    issued = issue_certificate("zk", NOW + days * DAY)
    shell.configure(issued.pem + issued.key_pem)
    findings = await run_certificate_check(shell)
    assert [(f.level, f.code, f.needs_acknowledgment) for f in findings] == [
        (FindingLevel.WARN, c, False) for c in codes
    ]


@pytest.mark.parametrize("source", ["zoo.cfg", "escaped", "file", "property", "none"])
async def test_pkcs12_password_never_leaves_pod(shell: FakeShellExecutor, source: str) -> None:
    key = "ssl.quorum.keyStore.password"
    lines = {
        "zoo.cfg": [f"{key}=overridden", f"  {key} = {PASSWORD} \r", "ssl.keyStore.password=other"],
        "escaped": [f"{key}:" + PASSWORD.replace("=", "\\=")],
        "file": [f"{key}=ignored", f"{key}Path={shell.write('password', PASSWORD)}"],
    }
    shell.write_cmdlines(*([f"-Dzookeeper.{key}={PASSWORD}"] if source == "property" else []))
    shell.configure(EXPIRED_CERT.to_pkcs12("" if source == "none" else PASSWORD, CA), *lines.get(source, []))
    await assert_expired(shell)


async def test_legacy_rc2_pkcs12_is_read(shell: FakeShellExecutor) -> None:
    pem = shell.write("source.pem", EXPIRED_CERT.pem + EXPIRED_CERT.key_pem)
    export = ["openssl", "pkcs12", "-export", "-certpbe", "PBE-SHA1-RC2-40", "-in", str(pem), "-passout", "pass:SECRET"]
    has_legacy = shell.execute([*export, "-out", "old.p12", "-legacy"]).returncode == 0
    assert has_legacy or shell.execute([*export, "-out", "old.p12"]).returncode == 0
    shell.configure((shell.folder / "old.p12").read_bytes(), "ssl.quorum.keyStore.password=SECRET")
    await assert_expired(shell)


async def test_store_location_can_be_system_property(shell: FakeShellExecutor) -> None:
    shell.write_cmdlines(
        f"-Dzookeeper.ssl.quorum.keyStore.location={shell.write('key.pem', EXPIRED_CERT.pem + EXPIRED_CERT.key_pem)}"
    )
    shell.write("zoo.cfg", "sslQuorum = TRUE\n")
    await assert_expired(shell)


@pytest.mark.parametrize("file", ["tls/tls.crt", "node-certs/zk-0.crt", "quorum/tls.crt"])
async def test_jks_falls_back_to_mounted_leaf_certificate(shell: FakeShellExecutor, file: str) -> None:
    shell.configure(JKS_HEADER)
    shell.write(file, EXPIRED_CERT.pem + CA.pem)
    for other in ("client/tls.crt", "node-certs/zk-1.crt"):
        shell.write(other, issue_certificate("other", NOW - 50 * DAY, CA).pem)
    mounts = tuple((name, str(shell.folder / name)) for name in ("client", "node-certs", "quorum"))
    assert file in (await assert_expired(shell, make_member_pod(mounts=mounts))).text


async def test_expired_intermediate_counts_but_expired_root_does_not(shell: FakeShellExecutor) -> None:
    root = issue_certificate("root", NOW - 9 * DAY)
    shell.configure(root.pem + issue_certificate("zk", NOW + 90 * DAY, root).pem)
    assert await run_certificate_check(shell) == ()
    intermediate = issue_certificate("intermediate", NOW - DAY, CA)
    shell.configure(issue_certificate("zk", NOW + 90 * DAY, intermediate).pem + intermediate.pem + CA.pem)
    await assert_expired(shell)


async def test_expiry_within_seven_days_warns(shell: FakeShellExecutor) -> None:
    shell.configure(VALID_CERT.pem + VALID_CERT.key_pem)
    assert await run_certificate_check(shell) == ()
    shell.configure(EXPIRING_CERT.pem + EXPIRING_CERT.key_pem)
    (finding,) = await run_certificate_check(shell)
    assert (finding.level, finding.code, finding.needs_acknowledgment) == (FindingLevel.WARN, EXPIRING_CODE, False)
    assert "2023-11-20" in finding.text


@pytest.mark.parametrize(
    ("modified_after", "ready_after", "warns"), [(10, None, False), (60, None, True), (10, 5, True)]
)
async def test_valid_store_newer_than_server_warns(
    shell: FakeShellExecutor, modified_after, ready_after, warns
) -> None:
    shell.configure("")
    shell.write("tls/store", VALID_CERT.pem, STARTED_AT + modified_after)
    pod = make_member_pod()
    if ready_after is not None:
        pod = replace(make_member_pod(readiness="TCP port 2181"), ready=True, ready_since=STARTED_AT + ready_after)
    findings = await run_certificate_check(shell, pod)
    assert [(f.code, "newer than the running server" in f.text) for f in findings] == [(UNKNOWN_CODE, True)] * warns


@pytest.mark.parametrize(
    "store", [JKS_HEADER, VALID_CERT.to_pkcs12("other"), EXPIRED_CERT.pem.replace("MII", "MIJ", 1)], ids=range(3)
)
async def test_unreadable_store_warns(shell: FakeShellExecutor, store: str | bytes) -> None:
    shell.configure(store, f"ssl.quorum.keyStore.password={PASSWORD}")
    (finding,) = await run_certificate_check(shell)
    assert (finding.level, finding.code) == (FindingLevel.WARN, UNKNOWN_CODE)


async def test_missing_openssl_is_reported(shell: FakeShellExecutor) -> None:
    shell.configure(EXPIRED_CERT.to_pkcs12(""))
    shell.path = str(shell.folder)
    for tool in ("sh", "cat", "tr", "grep", "sed", "tail", "ls", "stat"):
        (shell.folder / tool).symlink_to(shutil.which(tool) or tool)
    (finding,) = await run_certificate_check(shell)
    assert finding.code == UNKNOWN_CODE and "the container has no openssl" in finding.text


@pytest.mark.parametrize("last_line", ["sslQuorum=false", "#sslQuorum=true", "sslQuorumReloadCertFiles=true"])
async def test_without_ssl_quorum_nothing_is_reported_or_awaited(
    shell: FakeShellExecutor, last_line: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(certificates, "TIMEOUT", 10 * DEADLINE)
    monkeypatch.setattr(certificates, "STRAGGLER_TIMEOUT", 0.01)
    shell.write("zoo.cfg", f"ssl.quorum.keyStore.location={shell.write('tls/store', EXPIRED_CERT.pem)}\n{last_line}\n")
    shell.hung_pods = {"zk-1"}
    async with asyncio.timeout(DEADLINE):
        findings = await run_certificate_check(
            shell, make_member_pod(mounts=(("tls", "/tls"),)), make_member_pod("zk-1")
        )
        assert findings == ()
    assert not any("tls/store" in word for command in shell.commands for word in command)


async def test_hung_member_does_not_hide_other_findings(
    shell: FakeShellExecutor, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(certificates, "TIMEOUT", 0.2)  # The fake never yields, so zk-1 cannot time out.
    shell.configure(EXPIRED_CERT.pem)
    shell.hung_pods = {"zk-0"}
    expired, unknown = await run_certificate_check(shell, make_member_pod(), make_member_pod("zk-1"))
    assert expired.code == EXPIRED_CODE and "(zk-1)" in expired.text
    assert unknown.code == UNKNOWN_CODE and "in time (zk-0)" in unknown.text


@pytest.mark.parametrize(
    ("container", "logged", "warns"),
    [
        ({}, "", False),
        ({}, "Using TLS encrypted quorum communication", True),
        ({"mounts": (("certs", "/etc/zk"),)}, "", True),
        ({"mounts": (("certs", "/etc/zk"),)}, "Using insecure (non-TLS) quorum communication", False),
        ({"env": (("ZOO_TLS_QUORUM_ENABLE", "true"),)}, "", True),
        ({"env": (("ZOO_TLS_QUORUM_ENABLE", "false"),)}, "", False),
        ({"env": (("ZOO_CFG_EXTRA", "a=b sslQuorum=true"),)}, "", True),
    ],
)
async def test_denied_exec_warns_only_with_signs_of_quorum_tls(container, logged: str, warns: bool) -> None:
    pod, logs = make_member_pod(**container), FakeLogs()
    logs.history[pod.uid] = [LogLine(pod.name, pod.uid, "1", line) for line in ("Starting", logged)]
    findings = await run_certificate_check(StubForbiddenExecutor(), pod, logs=logs)
    assert [(f.level, "no permission for pods/exec" in f.text) for f in findings] == [(FindingLevel.WARN, True)] * warns


async def test_expired_certificate_is_acknowledged_only_by_its_own_code(
    shell: FakeShellExecutor, tmp_path: Path
) -> None:
    shell.configure(EXPIRED_CERT.pem)
    harness = make_harness(tmp_path)
    clients = (harness.cluster, harness.members, harness.clock, harness.build_view)
    service = MaintenanceService(*clients, state_folder=tmp_path, holder="ann", read_only=False, executor=shell)
    options = Options(ignore_daemonsets=True, accept_outage=True, force=True)
    plan = await harness.run_until_complete(service.review(["node-1"], options))
    assert [stop.code for stop in plan.stops] == [EXPIRED_CODE]
    assert "zk-0, zk-1 and zk-2" in plan.stops[0].text
    with pytest.raises(PlanBlockedError):
        service.start(plan)
    plan = await harness.run_until_complete(
        service.review(["node-1"], replace(options, acknowledged=frozenset({EXPIRED_CODE})))
    )
    assert plan.can_start and not plan.unacknowledged
    assert [finding.level for finding in plan.findings if finding.code == EXPIRED_CODE] == [FindingLevel.WARN]
    assert (await harness.run_until_complete(service.review(["node-4"], options))).can_start, "node-4 hosts no member"


async def test_run_does_not_resume_after_certificate_expired(shell: FakeShellExecutor, tmp_path: Path) -> None:
    shell.configure(EXPIRED_CERT.pem)
    harness = make_harness(tmp_path)
    options = Options(ignore_daemonsets=True)
    engine = harness.service.start(
        await harness.run_until_complete(harness.service.review(["node-4", "node-1"], options))
    )
    await harness.clock.advance_until(lambda: bool(engine.run.cordoned))
    await harness.run_until_complete(harness.service.detach())
    service = harness.service
    service._inspection = replace(service._inspection, executor=shell)
    (run,) = await harness.run_until_complete(service.list_unfinished())
    with pytest.raises(RunStartError, match="expired"):
        await harness.run_until_complete(service.resume(run))


@pytest.mark.parametrize("not_after", [NOW, 2_524_607_999, 2_524_608_000, 253_402_300_799])
def test_utc_time_and_generalized_time_are_parsed(not_after: int) -> None:
    assert parse_certificate("".join(issue_certificate("zk", not_after).pem.splitlines()[1:-1])).not_after == not_after
