"""One set-up of a seed, and the ways to run a command on it."""

import json
import shlex
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.deadline import DEADLINE
from tests.e2e.cluster import REPO_ROOT
from tests.scenarios.cluster import CLUSTER_KIND, CommandResult
from tests.seeds.deploy import DeployedSeed
from tests.seeds.surroundings import Surroundings

# Only the real cluster caches DNS records, and --dwell would turn off a wait that is necessary there.
DWELL_FLAGS = () if CLUSTER_KIND == "real" else ("--dwell=1s",)


@dataclass(frozen=True)
class SeedContext:
    deployed: DeployedSeed
    surroundings: Surroundings
    environment: Mapping[str, str]
    timeout: int
    """The seconds for --timeout."""
    folder: Path

    @property
    def timeout_flag(self) -> str:
        return f"--timeout={self.timeout}s"

    def query_zktui(self, *arguments: str, is_direct: bool = False) -> CommandResult:
        """Run a zktui command that changes nothing, and keep its output. `is_direct` avoids the seed's slow link."""
        cluster = self.deployed.cluster
        environment = dict(self.environment)
        if is_direct:
            environment["KUBECONFIG"] = str(cluster.kubeconfig)
        reply = cluster.zktui(*arguments, **environment)
        record = {"command": shlex.join(arguments), "exit": reply.code, "stdout": reply.out, "stderr": reply.err}
        with (self.folder / "plans.jsonl").open("a") as plans:
            plans.write(f"{json.dumps(record)}\n")
        return reply

    def run(
        self, command: Sequence[str], *, stdout: Path, stderr: Path, deadline: float, interrupts: bool = False
    ) -> int | None:
        """Append the command's output to the files. Return its exit code, or None if it still ran at `deadline`.

        It is then killed. With `interrupts`, it first gets SIGINT and the time to stop by itself.
        """
        with stdout.open("ab") as out, stderr.open("ab") as err:
            process = subprocess.Popen(
                command, cwd=REPO_ROOT, env=self.environment, stdin=subprocess.DEVNULL, stdout=out, stderr=err
            )
        try:
            exit_code = _wait(process, deadline - time.monotonic())
            if exit_code is None and interrupts:
                process.send_signal(signal.SIGINT)
                _wait(process, DEADLINE)
            return exit_code
        finally:
            process.kill()
            process.wait()


def _wait(process: subprocess.Popen[bytes], seconds: float) -> int | None:
    try:
        return process.wait(seconds)
    except subprocess.TimeoutExpired:
        return None
