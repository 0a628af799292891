"""Runs one more pod on every node, as every real node has.

Without it, the node's bridge loses its carrier along with the member's pod, and a connection to the deleted pod's
address fails after 3 s. With it, that address does not respond at all.
"""

import json
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e.drain_methods import DrainHarness
from tests.e2e.images import PAUSE_IMAGE

LABELS = {"app": "neighbour"}
DAEMON_SET = {
    "apiVersion": "apps/v1",
    "kind": "DaemonSet",
    "metadata": {"name": "neighbour"},
    "spec": {
        "selector": {"matchLabels": LABELS},
        "template": {
            "metadata": {"labels": LABELS},
            "spec": {
                "terminationGracePeriodSeconds": 1,
                "containers": [{"name": "pause", "image": PAUSE_IMAGE, "imagePullPolicy": "Never"}],
            },
        },
    },
}


@contextmanager
def run_neighbours(harness: DrainHarness, folder: Path) -> Generator[None]:
    """Keep a neighbour pod on every node during the block, which starts once all of them are Ready."""
    path, timeout = folder / "neighbours.json", f"--timeout={CLUSTER_DEADLINE:.0f}s"
    path.write_text(json.dumps(DAEMON_SET))
    harness.kubectl("apply", "-f", str(path))
    try:
        harness.kubectl("rollout", "status", "daemonset/neighbour", timeout)
        yield
        # The figures hold only if the pods came back on every node that was rebooted.
        harness.kubectl("rollout", "status", "daemonset/neighbour", timeout)
    finally:
        harness.kubectl("delete", "-f", str(path), "--cascade=foreground", timeout)
