"""The outage that `incident` reports after the leader fails, judged by a client's own clock."""

import asyncio
import os
import re
import signal
import subprocess
import threading
import time
from contextlib import contextmanager, suppress
from itertools import pairwise

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios.cluster import wait_for
from zktui.clients.kube.connect import connect
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.core.kube.objects import PodKey
from zktui.util.text import format_rfc3339

pytestmark = pytest.mark.real

OUTAGE_PATTERN = re.compile(r"Quorum was lost for (about|an estimated|at least) ([\d.]+)s\.")
TOLERANCE = 2.0
"""The seconds that the client may need to notice the new leader, and that the summary rounds away."""


class Writer:
    """Writes through one follower, with a new session after each failure, and records when a write succeeded."""

    def __init__(self, kubeconfig, member):
        self.successes = []
        self._connection = connect(str(kubeconfig))
        self._pod = PodKey("default", member["pod"], member["uid"])
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._keep_writing, daemon=True)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stopped.set()
        self._thread.join(CLUSTER_DEADLINE)
        self._connection.close()

    @property
    def longest_gap(self):
        return max(later - earlier for earlier, later in pairwise(self.successes))

    def wait_for_writes(self):
        count = len(self.successes)
        wait_for("writes to succeed", lambda: len(self.successes) > count + 20, CLUSTER_DEADLINE, 0.1)

    def _keep_writing(self):
        while not self._stopped.wait(0.05):
            session = ZooKeeperSession(self._connection.dialer, self._pod, 2181)
            with suppress(Exception):  # The fault breaks the session, in several ways.
                session.open(1.0)
                while not self._stopped.wait(0.02):
                    session.call(lambda client: client.create_async("/beat-", ephemeral=True, sequence=True), DEADLINE)
                    self.successes.append(time.time())
            session.close(1.0)


@contextmanager
def kill(injector, pod):
    os.kill(injector.get_pid(pod), signal.SIGKILL)
    yield


def freeze(injector, pod):
    return injector.freeze(pod)


@contextmanager
def drop_packets(injector, pod):
    """Drop the traffic between the servers, in the pod's own network namespace."""
    nft = ["nsenter", "--target", str(injector.get_pid(pod)), "--net", "nft"]
    rules = "tcp dport { 2888, 3888 } drop; tcp sport { 2888, 3888 } drop;"
    chains = [f"chain {hook} {{ type filter hook {hook} priority 0; {rules} }};" for hook in ("input", "output")]
    subprocess.run([*nft, f"table inet cut {{ {' '.join(chains)} }}"], check=True)
    try:
        yield
    finally:
        subprocess.run([*nft, "delete table inet cut"], check=True)


@pytest.mark.parametrize(
    ("fault", "qualifier"),
    [(kill, "about"), (freeze, "an estimated"), (drop_packets, "an estimated")],
    ids=["killed", "frozen", "partitioned"],
)
async def test_outage_is_as_long_as_a_client_saw_it(injector, fault, qualifier):
    (ensemble,) = (await injector.zktui("status", "-o", "json")).json()["ensembles"]
    follower = next(member for member in ensemble["members"] if member["role"] == "follower")

    def fail_leader():
        with Writer(injector.kubeconfig, follower) as writer:
            writer.wait_for_writes()
            time.sleep(1)  # --since is in whole seconds, and must leave out an earlier test's election.
            since = format_rfc3339(time.time())
            with fault(injector, ensemble["leader"]):
                writer.wait_for_writes()
        return since, writer.longest_gap

    since, gap = await asyncio.to_thread(fail_leader)
    result = await injector.zktui("incident", "--since", since)

    reported = OUTAGE_PATTERN.match(result.out)
    assert reported is not None, result
    assert reported[1] == qualifier, result
    assert float(reported[2]) == pytest.approx(gap, abs=TOLERANCE), result
