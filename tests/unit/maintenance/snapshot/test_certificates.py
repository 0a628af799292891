"""Quorum certificates are read by this machine's real sh, grep, sed and openssl, from files that the tests write."""

from __future__ import annotations

import asyncio
import os
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.certificates import DAY, issue
from tests.deadline import DEADLINE
from tests.ui.fakes import FakeLogs
from tests.unit.clients.zookeeper.servers import make_ensemble, make_pod
from tests.unit.maintenance.sim.fakes import bench
from zktui.core.interfaces import ExecResult, Rejection, Reply, Success
from zktui.core.kube.objects import Container, Pod, PodKey, PodSpec
from zktui.core.log_buffer import LogLine
from zktui.maintenance.model.errors import PlanBlockedError, RunStartError
from zktui.maintenance.model.run import Finding, FindingLevel, Options
from zktui.maintenance.service import MaintenanceService
from zktui.maintenance.snapshot import certificates
from zktui.maintenance.snapshot.certificates import EXPIRED_CODE, EXPIRING_CODE, UNKNOWN_CODE, check_certificates
from zktui.maintenance.snapshot.x509 import parse_certificate

pytestmark = pytest.mark.skipif(shutil.which("openssl") is None, reason="openssl is not on the PATH")

NOW = 1_700_000_000  # 2023-11-14 22:13:20 UTC
STARTED = NOW - 3600
YESTERDAY = "2023-11-13 22:13:20 UTC"
PASSWORD = """it's a "$SECRET" `x`=1"""
MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
CA = issue("ca", NOW + 900 * DAY)
OLD, SOON, VALID = (issue("zk", NOW + days * DAY, CA) for days in (-1, 6, 8))
JKS = b"\xfe\xed\xfe\xed\0\0\0\2"


class Shell:
    """Runs commands with a /proc of its own, and fails if a secret is in a command or in its output."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.commands: list[Sequence[str]] = []
        self.path = os.environ["PATH"]
        self.hung: set[str] = set()
        self.start()

    def start(self, *options: str) -> None:
        self.write("proc/1/cmdline", f"sh\0-c\0java {MAIN} $CONFIG\0")
        self.write("proc/7/cmdline", "\0".join(["java", *options, MAIN, "zoo.cfg", ""]))

    def configure(self, store: str | bytes, *lines: str) -> None:
        location = f"ssl.quorum.keyStore.location={self.write('tls/store', store)}"
        self.write("zoo.cfg", "\n".join(["sslQuorum=true", location, *lines]))

    def write(self, name: str, content: str | bytes, modified: float = STARTED) -> Path:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        os.utime(path, (modified, modified))
        return path

    async def run(self, pod: PodKey, container: str, command: Sequence[str], **_: float) -> Reply[ExecResult]:
        if pod.name in self.hung:
            await asyncio.Event().wait()
        self.commands.append(command)
        result = self.execute([word.replace("/proc/", "proc/") for word in command])
        sent = " ".join((*command, result.stdout, result.stderr))
        for secret in ("SECRET", *(issued.key_pem.splitlines()[2] for issued in (OLD, SOON, VALID))):
            assert secret not in sent
        return Success(ExecResult(result.stdout, result.stderr, result.returncode), 0.0)

    def execute(self, argv: list[str]) -> subprocess.CompletedProcess[str]:
        options = {"capture_output": True, "text": True, "stdin": subprocess.DEVNULL, "timeout": DEADLINE}
        return subprocess.run(argv, cwd=self.folder, env={"PATH": self.path}, check=False, **options)


class Forbidden:
    async def run(self, *_: object, **__: object) -> Reply[ExecResult]:
        return Rejection(403, "Forbidden", 'cannot create resource "pods/exec"', 0.0)


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    return Shell(tmp_path)


def build_pod(name: str = "zk-0", **container) -> Pod:
    return replace(make_pod(name, started=STARTED), spec=PodSpec((Container("zookeeper", **container),)))


async def check(executor, *pods: Pod, logs: FakeLogs | None = None) -> tuple[Finding, ...]:
    return await check_certificates(executor, logs, make_ensemble(), pods or [build_pod()], NOW)


async def assert_expired(shell: Shell, *pods: Pod) -> Finding:
    (finding,) = await check(shell, *pods)
    assert (finding.level, finding.code, finding.needs_acknowledgment) == (FindingLevel.STOP, EXPIRED_CODE, True), (
        finding
    )
    assert YESTERDAY in finding.text
    return finding


@pytest.mark.parametrize(
    "store",
    [
        OLD.pem + OLD.key_pem,
        OLD.key_pem + CA.pem + OLD.pem,
        (OLD.pem + OLD.key_pem + CA.pem).replace("\n", " "),
        (OLD.pem + OLD.key_pem).replace("\n", "\r\n"),
        OLD.pem + CA.pem.replace("-----END CERTIFICATE-----", "") + OLD.key_pem,
    ],
    ids=["plain", "CA first", "one line", "CRLF", "unterminated block"],
)
async def test_an_expired_pem_store_is_a_stop(shell: Shell, store: str) -> None:
    shell.configure(store)
    await assert_expired(shell)


@pytest.mark.parametrize("source", ["zoo.cfg", "escaped", "file", "property", "none"])
async def test_pkcs12_is_opened_with_a_password_that_stays_in_the_pod(shell: Shell, source: str) -> None:
    key = "ssl.quorum.keyStore.password"
    lines = {
        "zoo.cfg": [f"{key}=overridden", f"  {key} = {PASSWORD} \r", "ssl.keyStore.password=other"],
        "escaped": [f"{key}:" + PASSWORD.replace("=", "\\=")],
        "file": [f"{key}=ignored", f"{key}Path={shell.write('password', PASSWORD)}"],
    }
    shell.start(*([f"-Dzookeeper.{key}={PASSWORD}"] if source == "property" else []))
    shell.configure(OLD.to_pkcs12("" if source == "none" else PASSWORD, CA), *lines.get(source, []))
    await assert_expired(shell)


async def test_pkcs12_of_an_old_keytool(shell: Shell) -> None:
    pem = shell.write("source.pem", OLD.pem + OLD.key_pem)
    export = ["openssl", "pkcs12", "-export", "-certpbe", "PBE-SHA1-RC2-40", "-in", str(pem), "-passout", "pass:SECRET"]
    has_legacy = shell.execute([*export, "-out", "old.p12", "-legacy"]).returncode == 0
    assert has_legacy or shell.execute([*export, "-out", "old.p12"]).returncode == 0
    shell.configure((shell.folder / "old.p12").read_bytes(), "ssl.quorum.keyStore.password=SECRET")
    await assert_expired(shell)


async def test_the_location_can_be_a_system_property(shell: Shell) -> None:
    shell.start(f"-Dzookeeper.ssl.quorum.keyStore.location={shell.write('key.pem', OLD.pem + OLD.key_pem)}")
    shell.write("zoo.cfg", "sslQuorum = TRUE\n")
    await assert_expired(shell)


@pytest.mark.parametrize("file", ["tls/tls.crt", "node-certs/zk-0.crt", "quorum/tls.crt"])
async def test_jks_falls_back_to_the_mounted_leaf(shell: Shell, file: str) -> None:
    shell.configure(JKS)
    shell.write(file, OLD.pem + CA.pem)
    for other in ("client/tls.crt", "node-certs/zk-1.crt"):
        shell.write(other, issue("other", NOW - 50 * DAY, CA).pem)
    mounts = tuple((name, str(shell.folder / name)) for name in ("client", "node-certs", "quorum"))
    assert file in (await assert_expired(shell, build_pod(mounts=mounts))).text


async def test_an_expired_intermediate_counts_and_an_expired_root_does_not(shell: Shell) -> None:
    root = issue("root", NOW - 9 * DAY)
    shell.configure(root.pem + issue("zk", NOW + 90 * DAY, root).pem)
    assert await check(shell) == ()
    intermediate = issue("intermediate", NOW - DAY, CA)
    shell.configure(issue("zk", NOW + 90 * DAY, intermediate).pem + intermediate.pem + CA.pem)
    await assert_expired(shell)


async def test_less_than_seven_days_is_a_warning(shell: Shell) -> None:
    shell.configure(VALID.pem + VALID.key_pem)
    assert await check(shell) == ()
    shell.configure(SOON.pem + SOON.key_pem)
    (finding,) = await check(shell)
    assert (finding.level, finding.code, finding.needs_acknowledgment) == (FindingLevel.WARN, EXPIRING_CODE, False)
    assert "2023-11-20" in finding.text


@pytest.mark.parametrize(("after", "ready_after", "warns"), [(10, None, False), (60, None, True), (10, 5, True)])
async def test_a_valid_file_that_is_newer_than_the_server(shell: Shell, after, ready_after, warns) -> None:
    shell.configure("")
    shell.write("tls/store", VALID.pem, STARTED + after)
    pod = build_pod()
    if ready_after is not None:
        pod = replace(build_pod(readiness="TCP port 2181"), ready=True, ready_since=STARTED + ready_after)
    findings = await check(shell, pod)
    assert [(f.code, "newer than the running server" in f.text) for f in findings] == [(UNKNOWN_CODE, True)] * warns


@pytest.mark.parametrize("store", [JKS, VALID.to_pkcs12("other"), OLD.pem.replace("MII", "MIJ", 1)], ids=range(3))
async def test_an_unreadable_store_is_a_warning(shell: Shell, store: str | bytes) -> None:
    shell.configure(store, f"ssl.quorum.keyStore.password={PASSWORD}")
    (finding,) = await check(shell)
    assert (finding.level, finding.code) == (FindingLevel.WARN, UNKNOWN_CODE)


async def test_a_missing_tool_is_named(shell: Shell) -> None:
    shell.configure(OLD.to_pkcs12(""))
    shell.path = str(shell.folder)
    for tool in ("sh", "cat", "tr", "grep", "sed", "tail", "ls", "stat"):
        (shell.folder / tool).symlink_to(shutil.which(tool) or tool)
    (finding,) = await check(shell)
    assert finding.code == UNKNOWN_CODE and "the container has no openssl" in finding.text


@pytest.mark.parametrize("last", ["sslQuorum=false", "#sslQuorum=true", "sslQuorumReloadCertFiles=true"])
async def test_without_ssl_quorum_there_is_no_finding_and_no_wait_for_a_hung_member(
    shell: Shell, last: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(certificates, "TIMEOUT", 10 * DEADLINE)
    monkeypatch.setattr(certificates, "STRAGGLER_TIMEOUT", 0.01)
    shell.write("zoo.cfg", f"ssl.quorum.keyStore.location={shell.write('tls/store', OLD.pem)}\n{last}\n")
    shell.hung = {"zk-1"}
    async with asyncio.timeout(DEADLINE):
        assert await check(shell, build_pod(mounts=(("tls", "/tls"),)), build_pod("zk-1")) == ()
    assert not any("tls/store" in word for command in shell.commands for word in command)


async def test_a_hung_member_does_not_hide_the_others(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(certificates, "TIMEOUT", 0.2)  # Shell never yields, so this cannot cut zk-1 short.
    shell.configure(OLD.pem)
    shell.hung = {"zk-0"}
    expired, unknown = await check(shell, build_pod(), build_pod("zk-1"))
    assert expired.code == EXPIRED_CODE and "(zk-1)" in expired.text
    assert unknown.code == UNKNOWN_CODE and "did not answer in time (zk-0)" in unknown.text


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
async def test_without_exec_only_a_sign_of_quorum_tls_gives_a_warning(container, logged: str, warns: bool) -> None:
    pod, logs = build_pod(**container), FakeLogs()
    logs.past[pod.uid] = [LogLine(pod.name, pod.uid, "1", line) for line in ("Starting", logged)]
    findings = await check(Forbidden(), pod, logs=logs)
    assert [(f.level, "no permission for pods/exec" in f.text) for f in findings] == [(FindingLevel.WARN, True)] * warns


async def test_only_its_own_code_lets_a_review_pass(shell: Shell, tmp_path: Path) -> None:
    shell.configure(OLD.pem)
    table = bench(tmp_path)
    ports = (table.cluster, table.members, table.clock, table.view)
    desk = MaintenanceService(*ports, state_folder=tmp_path, holder="ann", read_only=False, executor=shell)
    options = Options(ignore_daemonsets=True, accept_outage=True, force=True)
    plan = await table.finish(desk.review(["node-1"], options))
    assert [stop.code for stop in plan.stops] == [EXPIRED_CODE]
    assert "zk-0, zk-1 and zk-2" in plan.stops[0].text
    with pytest.raises(PlanBlockedError):
        desk.start(plan)
    plan = await table.finish(desk.review(["node-1"], replace(options, acknowledged=frozenset({EXPIRED_CODE}))))
    assert plan.can_start and not plan.unacknowledged
    assert [finding.level for finding in plan.findings if finding.code == EXPIRED_CODE] == [FindingLevel.WARN]
    assert (await table.finish(desk.review(["node-4"], options))).can_start, "no member runs there"


async def test_a_run_does_not_resume_once_the_certificate_has_expired(shell: Shell, tmp_path: Path) -> None:
    shell.configure(OLD.pem)
    table = bench(tmp_path)
    options = Options(ignore_daemonsets=True)
    engine = table.desk.start(await table.finish(table.desk.review(["node-4", "node-1"], options)))
    await table.clock.until(lambda: bool(engine.run.cordoned))
    await table.finish(table.desk.detach())
    desk = table.desk
    desk._executor = shell
    (run,) = await table.finish(desk.list_unfinished())
    with pytest.raises(RunStartError, match="expired"):
        await table.finish(desk.resume(run))


@pytest.mark.parametrize("not_after", [NOW, 2_524_607_999, 2_524_608_000, 253_402_300_799])
def test_both_encodings_of_time_are_parsed(not_after: int) -> None:
    assert parse_certificate("".join(issue("zk", not_after).pem.splitlines()[1:-1])).not_after == not_after
