"""Members whose containers are simulated on this machine, so that scripts run in a real shell."""

import os
import shutil
import subprocess

from msgspec.structs import replace

from tests.deadline import DEADLINE
from tests.unit.clients.zookeeper.servers import make_ensemble, make_pod
from tests.unit.clocks import FakeClock
from zktui.core.interfaces import ExecResult, Rejection, Success
from zktui.core.kube.objects import Container, PodSpec
from zktui.operations.checks.inventory.containers import ContainerInspector

TOOLS = ("sh", "cat", "df", "grep", "head", "hostname", "id", "ls", "readlink", "sed", "stat", "tr")
MAIN_CLASS = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
PUBLIC_OPTIONS = (
    *("-Xmx1g", "-XX:MaxRAMPercentage=50.0", "-Dzookeeper.root.logger=INFO, CONSOLE", "-Dzookeeper.log.dir=/logs"),
    *("-Dzookeeper.console.threshold=WARN", "-Dzookeeper.secureClientPort=2281", "-Dsun.net.inetaddr.ttl=1"),
    *("-Djava.security.properties=/dns", "-Dlog4j.configuration=file:/log4j.properties", "-cp", "/lib/*:/conf"),
)
SECRET_OPTIONS = (
    *("-Dzookeeper.ssl.keyStore.password=a S3CRET\nS3CRET", "-Dzookeeper.sasl.login.password=S3CRET", "-Dx=S3CRET"),
    *("-Dzookeeper.DigestAuthenticationProvider.superDigest=super:S3CRET", "-javaagent:/a.jar=key=S3CRET"),
)
ZOO_CFG = (
    "tickTime=2000\r\nssl.keyStore.password=S3CRET\r\n  ssl.trustStore.PASSWORD : S3CRET=1\nssl.quorum.key.pwd S3CRET\n"
    "#ssl.keyStore.password=S3CRET \\\ninitLimit=10\n"
    "DigestAuthenticationProvider.superDigest=a\\\n  b=S3CRET\\\nS3CRET\n"
    "path=c:\\\\\nmetrics.token=S3CRET\nserver.1=secret-zk-0:2888:3888\ndataDir={data}"
)


def make_member(mount_path):
    mounts = (("data", str(mount_path)),)
    spec = PodSpec((Container("zookeeper", mounts=mounts),), mounts=mounts, claim_volumes=(("data", "data-zk-0"),))
    return replace(make_pod("zk-0"), spec=spec)


class LocalContainer:
    """An executor whose commands see only `TOOLS`, and a /proc of three processes. It records their raw output."""

    def __init__(self, folder, flavor):
        self.folder, self.raw, self.execs = folder, "", 0
        (folder / "bin").mkdir()
        for tool in TOOLS:
            (folder / "bin" / tool).symlink_to(shutil.which("busybox" if flavor == "busybox" else tool))
        self.has_ps = flavor == "ps"
        self.write("data/myid", "1\n")
        self.write("proc/7/cwd/zoo.cfg", ZOO_CFG.format(data=folder / "data"))
        self.start(MAIN_CLASS, "zoo.cfg")

    def start(self, *arguments):
        server = ("/usr/bin/java", *SECRET_OPTIONS, *PUBLIC_OPTIONS, *arguments)
        shell = ("sh", "-c", "export A=S3CRET; trap x TERM; start")
        listing = ""
        for pid, parent, argv in ((1, 0, shell), (7, 1, server), (9, 0, ("keytool", "-storepass", "S3CRET"))):
            self.write(f"proc/{pid}/cmdline", "\0".join((*argv, "")))
            self.write(f"proc/{pid}/stat", f"{pid} (a) b) S {parent} 0\n")
            listing += f"zk  {pid}  {parent}  0 20:00 ?   00:00:00 {' '.join(' '.join(argv).split())}\n"
        if self.has_ps:
            self.write("bin/ps", f"#!/bin/sh\ncat {self.write('listing', listing)}\n").chmod(0o755)

    def write(self, name, text):
        (path := self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    async def run(self, pod, container, command, *, timeout, limit=0):
        if not (self.folder / "bin" / command[0]).exists():
            return Rejection(500, "", f'exec: "{command[0]}": executable file not found in $PATH', 0.0)
        # The fake /proc is in the working directory, and the script that finds a relative zoo.cfg escapes its slashes.
        argv = [w.replace("/proc/", "proc/").replace(r"\/proc\/", r"proc\/") for w in command]
        options = {"capture_output": True, "text": True, "timeout": DEADLINE, "stdin": subprocess.DEVNULL}
        environment = {"PATH": os.fspath(self.folder / "bin")}
        done = subprocess.run(argv, cwd=self.folder, env=environment, check=False, **options)  # noqa: ASYNC221
        self.raw, self.execs = self.raw + done.stdout + done.stderr, self.execs + 1
        return Success(ExecResult(done.stdout, done.stderr, done.returncode), 0.0)

    async def inspect(self, document=None):
        return await ContainerInspector(make_ensemble(), self, FakeClock()).inspect(
            make_pod("zk-0"), document or {}, "", ()
        )
