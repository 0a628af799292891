"""The methods of draining every node once: with zktui's wizard, with headless zktui, and with kubectl."""

import asyncio
import json
import re
import shutil
import sys
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e.quorum_monitor import query_srvr
from tests.e2e.quorum_stats import LEADER_MODES, SERVING_MODES
from tests.scenarios.cluster import ScenarioCluster, find_kubectl, wait_for
from tests.scenarios.terminal import Terminal, open_review

NODES = ("node-1", "node-2", "node-3", "node-4")
STABILIZATION_SECONDS = 10.0
"""How long zktui lets a member serve before it evicts the next: syncLimit x tickTime in both manifest shapes."""
POD_FLAGS = ("--ignore-daemonsets", "--delete-emptydir-data")
DRAIN_FLAGS = (*POD_FLAGS, "--timeout=300s")


@dataclass(frozen=True, slots=True)
class DrainTiming:
    """The monotonic start and end times of a maintenance, and the seconds spent in zktui's stabilization periods."""

    started_at: float
    ended_at: float
    stabilization_seconds: float = 0.0


@dataclass(frozen=True, slots=True)
class MemberPod:
    """A member's pod. `ready_since` is a Unix timestamp, or None while the pod is not Ready."""

    name: str
    uid: str
    node: str
    address: str
    ready_since: float | None


class DrainHarness:
    """A test cluster with four nodes and three members, and the helpers that all drain methods share."""

    def __init__(self, cluster: ScenarioCluster) -> None:
        self.cluster = cluster

    @property
    def kubectl_path(self) -> str:
        """The path of the kubectl binary that belongs to this cluster."""
        path = shutil.which("kubectl", path=self.cluster.build_env()["PATH"]) or find_kubectl()
        assert path is not None, "kubectl is not on the PATH, and not built yet (make e2e)"
        return path

    def kubectl(self, *args: str) -> str:
        result = self.cluster.kubectl(*args)
        assert result.code == 0, result
        return result.out

    def list_members(self) -> dict[str, MemberPod]:
        members: dict[str, MemberPod] = {}
        for pod in json.loads(self.kubectl("get", "pods", "-l", "app=zk", "-o", "json"))["items"]:
            meta, status = pod["metadata"], pod.get("status", {})
            ready = next(
                (c for c in status.get("conditions", ()) if (c["type"], c["status"]) == ("Ready", "True")), None
            )
            since = datetime.fromisoformat(ready["lastTransitionTime"]).timestamp() if ready else None
            node, address = pod["spec"].get("nodeName", ""), status.get("podIP", "")
            members[meta["name"]] = MemberPod(meta["name"], meta["uid"], node, address, since)
        return members

    def find_spare_node(self) -> str:
        """Return the node that runs no member."""
        (node,) = set(NODES) - {member.node for member in self.list_members().values()}
        return node

    def read_modes(self) -> dict[str, str]:
        """Return the mode that each member reports through `srvr`, by pod name."""
        return {
            m.name: asyncio.run(query_srvr(m.address))[0] if m.address else "" for m in self.list_members().values()
        }

    def find_leader(self) -> str:
        (name,) = (name for name, mode in self.read_modes().items() if mode in LEADER_MODES)
        return name

    def drain(self, node: str) -> None:
        self.kubectl("drain", node, *DRAIN_FLAGS)

    def uncordon(self, *nodes: str) -> None:
        self.kubectl("uncordon", *nodes)

    def wait_for_successor(self, member: MemberPod) -> None:
        """Wait until the member's successor reports through `srvr` that it is serving."""

        def is_serving() -> bool:
            current = self.list_members().get(member.name)
            if current is None or current.uid == member.uid or not current.address:
                return False
            return asyncio.run(query_srvr(current.address))[0] in SERVING_MODES

        wait_for(f"{member.name} to serve again", is_serving)

    def reset(self, settle_seconds: float) -> None:
        """Restore the starting state: the last node is empty, and all members have been Ready for `settle_seconds`."""
        self.uncordon(*NODES)
        # A failed run leaves its Lease behind, and the next run would wait for it to expire.
        self.kubectl("delete", "lease", "zktui-maintenance", "--ignore-not-found")
        self._wait_until_healthy()
        if (spare_node := self.find_spare_node()) != NODES[-1]:
            (member,) = (m for m in self.list_members().values() if m.node == NODES[-1])
            self.drain(NODES[-1])
            self.wait_for_successor(member)
            self.uncordon(NODES[-1])
            assert self.list_members()[member.name].node == spare_node
        self._wait_until_healthy()

        def is_settled() -> bool:
            since = [member.ready_since for member in self.list_members().values()]
            return all(at is not None and time.time() - at > settle_seconds for at in since)

        wait_for("all members to settle", is_settled, settle_seconds + CLUSTER_DEADLINE, 1.0)

    def _wait_until_healthy(self) -> None:
        def is_healthy() -> bool:
            members = self.list_members().values()
            if len(members) != 3 or not all(member.ready_since for member in members):
                return False
            return all(mode in SERVING_MODES for mode in self.read_modes().values())

        wait_for("three serving members", is_healthy, interval=0.5)


def drain_with_kubectl(harness: DrainHarness, _: Path) -> DrainTiming:
    """Run `kubectl drain` and `kubectl uncordon` on each node in name order. The PDB is respected throughout."""
    started_at = time.monotonic()
    for node in NODES:
        harness.drain(node)
        harness.uncordon(node)
    return DrainTiming(started_at, time.monotonic())


def drain_manually(harness: DrainHarness, _: Path) -> DrainTiming:
    """Use kubectl in a careful order: the empty node first, the leader last, and wait for `srvr` after each drain."""
    started_at = time.monotonic()
    leader, members = harness.find_leader(), harness.list_members()
    members_by_node = {member.node: member for member in members.values()}

    def get_priority(node: str) -> tuple[bool, bool, str]:
        member = members_by_node.get(node)
        return member is not None, member is not None and member.name == leader, node

    for node in sorted(NODES, key=get_priority):
        harness.drain(node)
        if node in members_by_node:
            harness.wait_for_successor(members_by_node[node])
        harness.uncordon(node)
    return DrainTiming(started_at, time.monotonic())


def drain_headless(harness: DrainHarness, folder: Path) -> DrainTiming:
    """Run `zktui maintain` on all nodes that host the ensemble.

    That includes the empty node, because the first evicted member can only move there.
    """
    return _run_maintain(harness, folder, "--hold", "0")


def drain_and_reboot(harness: DrainHarness, folder: Path) -> DrainTiming:
    """Run `zktui maintain` on the same nodes, and let it reboot each of them."""
    return _run_maintain(harness, folder, "--exec", harness.cluster.get_reboot_command(), "--until", "rebooted")


def _run_maintain(harness: DrainHarness, folder: Path, *options: str) -> DrainTiming:
    command = ("maintain", "--ensemble-nodes", *POD_FLAGS, "--yes", *options, "-o", "jsonl")
    started_at = time.monotonic()
    result = harness.cluster.zktui(*command, timeout=4 * CLUSTER_DEADLINE)
    ended_at = time.monotonic()
    (folder / "headless.jsonl").write_text(result.out)
    assert result.code == 0, result
    return DrainTiming(started_at, ended_at, STABILIZATION_SECONDS * _count_rejoins(result.out.splitlines()))


def _count_rejoins(journal: Iterable[str]) -> int:
    """Count the members that rejoined. Each was given one stabilization period, and the periods do not overlap."""
    return sum(json.loads(line).get("kind") == "rejoined" for line in journal if line.strip())


def drain_with_wizard(harness: DrainHarness, folder: Path) -> DrainTiming:
    """Drive zktui's wizard with key presses: select all nodes, and uncordon each with `u` as soon as it is drained.

    Timing starts at the key that begins the run, so the time spent reading the review is excluded.
    """
    environment = {**harness.cluster.build_env(), "XDG_STATE_HOME": str(folder / "state")}
    terminal = Terminal([sys.executable, "-m", "zktui"], environment, folder, 160, 45)
    try:
        terminal.wait_for_text("quorum 3/3", "allows 1", deadline=CLUSTER_DEADLINE)
        open_review(terminal, *NODES)
        # The first two options are those of POD_FLAGS.
        terminal.wait_for_text("BLOCKED", "--ignore-daemonsets")
        terminal.press("o")
        terminal.wait_for_text(re.compile(r"▸.*ignore-daemonsets"))
        terminal.press("Space", "Down", "Space", "Enter")
        terminal.wait_for_text("READY", "4 nodes", "3 member evictions", "1 election")
        terminal.press("s")
        terminal.wait_for_prompt("Start maintenance?")
        # Deleting emptyDir data is confirmed with the ensemble's name.
        terminal.press("zk")
        started_at = time.monotonic()
        terminal.press("Enter")
        _uncordon_until_done(terminal)
        ended_at = time.monotonic()
        terminal.press("Enter")
        terminal.wait_for_text("Ensemble zk")
        terminal.press("q")
        assert terminal.wait_for_exit() == 0
    finally:
        terminal.close()
    (journal,) = (path for path in (folder / "state").rglob("*.jsonl") if not path.name.endswith(".report.jsonl"))
    return DrainTiming(started_at, ended_at, STABILIZATION_SECONDS * _count_rejoins(journal.read_text().splitlines()))


def _uncordon_until_done(terminal: Terminal) -> None:
    uncordoned: set[str] = set()
    # The empty node can be drained while the run screen still ignores keys.
    terminal.wait_for_prompt("3 PDB", without="Start maintenance?")

    def is_done() -> bool:
        screen = terminal.read_screen()
        assert not re.search(r"\b(FAILED|ABORTED)\b", screen), "the run failed or was aborted"
        drained = re.search(r"DRAINED +(node-\d) .*Press u", screen)
        if drained is not None and drained[1] not in uncordoned:
            uncordoned.add(drained[1])
            terminal.press("u")
        return "DONE" in screen and "all uncordoned" in screen

    try:
        wait_for("the run to finish", is_done, 4 * CLUSTER_DEADLINE, 0.1)
    except AssertionError as error:
        raise AssertionError(f"{error}\n{terminal.read_screen()}") from error


METHODS: dict[str, Callable[[DrainHarness, Path], DrainTiming]] = {
    "keys": drain_with_wizard,
    "headless": drain_headless,
    "reboot": drain_and_reboot,
    "kubectl": drain_with_kubectl,
    "by-hand": drain_manually,
}
METHOD_LABELS = {
    "keys": "zktui wizard",
    "headless": "`zktui maintain`",
    "reboot": "`zktui maintain` with reboots",
    "kubectl": "`kubectl drain` loop",
    "by-hand": "`kubectl drain` in a careful order",
}
