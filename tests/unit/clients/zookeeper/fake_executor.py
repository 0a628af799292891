"""A fake executor for containers that have a ZooKeeper process and a zoo.cfg."""

import shlex
import subprocess
from collections.abc import Sequence

from tests.deadline import DEADLINE
from zktui.core.interfaces import ExecResult, Rejection, Reply, Success
from zktui.core.kube.objects import PodKey

PS_OUTPUT = (
    "UID          PID    PPID  C STIME TTY          TIME CMD\n"
    "zookeep+       1       0  0 20:00 ?        00:00:00 sh -c start-zookeeper --servers=3\n"
    "zookeep+       7       1  1 20:00 ?        00:00:09 java -cp /usr/lib org.apache.zookeeper.server.quorum."
    "QuorumPeerMain /opt/zookeeper/bin/../conf/zoo.cfg\n"
)
CONFIG_PATH = "/opt/zookeeper/bin/../conf/zoo.cfg"
ZOO_CFG = (
    "clientPort=2181\ndataDir=/var/lib/zookeeper/data\nautopurge.purgeInteval=12\n"
    "server.1=zk-0.zk-hs.default.svc.cluster.local:2888:3888\n"
    "server.2=zk-1.zk-hs.default.svc.cluster.local:2888:3888\n"
    "server.3 = zk-2.zk-hs.default.svc.cluster.local:2888:3888:observer\n"
)


class FakeExecutor:
    """An executor with a real shell, but a fake `ps`, `stat` and `cat`. `files` holds each zoo.cfg by pod name."""

    def __init__(self) -> None:
        self.files: dict[str, str] = {f"zk-{n}": ZOO_CFG for n in range(3)}
        self.myids: dict[str, str] = {}
        """The contents of /data/myid, by pod name."""
        self.denied = False
        self.mtime = 1_000
        """The modification time of the files, in wall-clock seconds."""
        self.commands: list[tuple[str, ...]] = []

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        self.commands.append((pod.name, container, *command))
        if self.denied:
            return Rejection(403, "Forbidden", "pods/exec is forbidden", 0.0)
        files = {CONFIG_PATH: self.files.get(pod.name), "/data/myid": self.myids.get(pod.name)}
        return run_with_fake_files(command, PS_OUTPUT, {k: v for k, v in files.items() if v is not None}, self.mtime)


def run_with_fake_files(command: Sequence[str], ps_output: str, files: dict[str, str], mtime: int) -> Reply[ExecResult]:
    if tuple(command[:2]) != ("sh", "-c") or "processes()" not in command[2]:
        return Success(ExecResult("", f"{command[0]}: not found", 127), 0.0)
    cases = "".join(f"{path}) printf %s {shlex.quote(text)};; " for path, text in files.items())
    fakes = f"""ps() {{ printf %s {shlex.quote(ps_output)}; }}; stat() {{ echo {mtime}; }}
        cat() {{ case "$1" in {cases} *) echo "cat: $1: No such file or directory" >&2; return 1;; esac; }}\n"""
    done = subprocess.run(
        ["sh", "-c", fakes + command[2]], capture_output=True, text=True, timeout=DEADLINE, check=False
    )
    return Success(ExecResult(done.stdout, done.stderr, done.returncode), 0.0)
