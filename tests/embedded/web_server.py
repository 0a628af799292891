"""Runs `zktui serve` on a demo cluster."""

import signal
import subprocess
import sys
from contextlib import contextmanager

from yarl import URL

from tests.deadline import DEADLINE

ZKTUI_COMMAND = (sys.executable, "-m", "zktui")


@contextmanager
def run_web_server(cluster, *flags):
    with subprocess.Popen([*ZKTUI_COMMAND, "serve", *flags], env=cluster.build_env(), stdout=subprocess.PIPE) as server:
        try:
            yield URL(server.stdout.readline().decode().strip())
        finally:
            server.send_signal(signal.SIGINT)
            try:
                server.wait(DEADLINE)
            finally:
                server.kill()
        assert server.returncode == 0
