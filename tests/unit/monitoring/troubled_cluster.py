"""An ensemble whose containers answer execs as a broken network or a tight cgroup would make them."""

import asyncio
import dataclasses
import itertools
import re

from tests.ui.fakes import FOLLOWER, LEADER, TIMESTAMP
from tests.unit.core.diagnosis.faults import SERVER, make_world
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.diagnosis.facts import NO_ACTIVITY
from zktui.core.health.model import Health
from zktui.core.interfaces import ExecResult, Rejection, Success
from zktui.core.interfaces.deltas import ConfigUpdate, SourceKind
from zktui.core.zookeeper.types import EnsembleConfig, PeerAddress, Server
from zktui.monitoring.investigator import Investigator
from zktui.util.structs import replace

DOMAIN = "zk-hs.default.svc.cluster.local"
OPEN = "0 "
TIMED_OUT = "124 "
REFUSED = "1 tcp: connect: Connection refused tcp: line 1: /dev/tcp/h/1: Connection refused "
NO_SUCH_NAME = "1 udp: line 1: h: Name or service not known udp: line 1: /dev/udp/h/1: Invalid argument "
PUBLISHING = {"spec": {"publishNotReadyAddresses": True}}
_ATTEMPT_PATTERN = re.compile(r"\bt (\d+) (udp|tcp) (\S+) (\d+)")


def format_cgroup(periods=0, throttled=0, memory=500):
    lines = (f"memory.current:{memory}", "memory.max:1000", "cpu.max:5000 100000")
    lines += (f"cpu.stat:nr_periods {periods}", f"cpu.stat:nr_throttled {throttled}")
    return "".join(f"/sys/fs/cgroup/{line}\n" for line in lines)


THROTTLED = format_cgroup(periods=30, throttled=27)


class TroubledCluster:
    def __init__(self, state_dir, members=3, host="zk-{}." + DOMAIN):
        self.world = make_world()
        self.world.set_ensemble(members)
        self.modes = [LEADER if n == 1 else FOLLOWER for n in range(members)]
        self.errors = {}
        self.signals = {}
        self.activity = NO_ACTIVITY
        self.lookups = []
        self.service = Success(PUBLISHING, 0.0)
        self.lookup_answers = {}
        """By the source's name."""
        self.blocked = {}
        """The answer to a connection, by the ordinals of its source and its target, and its port."""
        self.cgroups = {}
        """By pod name, the second reading, or the reply to the exec."""
        self.heaps = {}
        """By pod name, an iterator over the used MiB of 100."""
        self.execs = []
        self.words = []
        self.problems = ()

        for ordinal in range(members):
            self.change_pod(ordinal)
        hosts = [host.format(ordinal) for ordinal in range(members)]
        servers = [Server(n + 1, name, addresses=(PeerAddress(name, 2888, 3888),)) for n, name in enumerate(hosts)]
        ids = {f"uid-zk-{n}": n + 1 for n in range(members)}
        config = EnsembleConfig(tuple(servers), source="test", server_ids=ids)
        self.world.store.apply((ConfigUpdate(self.world.key, config, "", self.world.clock.now()),))

        self.session = dataclasses.replace(self.world.make_session(state_dir), executor=self, objects=self)
        self.session.members.read_environment = self._read_environment
        self.investigator = Investigator(self.session)

    def change_pod(self, ordinal, **changes):
        fields = {"subdomain": "zk-hs", "start_times": ((SERVER, TIMESTAMP - 7000),), "created_at": TIMESTAMP - 7200}
        pod = self.world.make_pod(ordinal, f"node-{ordinal % 4 + 1}", **fields | changes)
        self.world.upsert(SourceKind.PODS, pod)
        return pod

    def change_statefulset(self, **changes):
        (statefulset,) = self.world.list_objects(SourceKind.STATEFULSETS)
        self.world.upsert(SourceKind.STATEFULSETS, replace(statefulset, **changes))

    def block(self, sources, targets, ports=(2888, 3888), answer=TIMED_OUT):
        self.blocked |= dict.fromkeys(itertools.product(sources, targets, ports), answer)

    def poll(self):
        self.world.poll(*self.modes, errors=self.errors)
        return self.world.store.rebuild_view()

    def diagnose(self, view, investigations):
        key = self.world.key
        health = Health(members=self.signals, investigation=investigations.get(key, Health().investigation))
        self.problems = diagnose_all(view, self.lookups, self.activity, {key: health})[key]
        return {key: self.problems}

    async def watch(self, seconds, displayed=None):
        """Update once a second, as the UI does."""
        for _ in range(seconds):
            self.world.clock.advance(1)
            view = self.poll()
            diagnosis = {self.world.key: self.problems}
            healths = {self.world.key: Health(members=self.signals)}
            self.diagnose(view, self.investigator.update(view, displayed, diagnosis, healths, self.activity))
            for _ in range(20):
                await asyncio.sleep(0)

    @property
    def causes(self):
        members = (problem for problem in self.problems if problem.code == "member-down")
        return {problem.subject: problem.cause.text for problem in members if problem.cause is not None}

    async def read(self, *_):
        return self.service

    async def run(self, pod, container, command, **_):
        script = command[-1]
        self.execs.append((pod.name, script))
        if "cgroup" in script:
            second = self.cgroups.get(pod.name, format_cgroup())
            return Success(ExecResult(f"{format_cgroup()}again\n{second}"), 0.0) if isinstance(second, str) else second
        attempts = _ATTEMPT_PATTERN.findall(script)
        return Success(ExecResult("".join(f"#{n} {self._answer(pod.name, *rest)}" for n, *rest in attempts)), 0.0)

    def _answer(self, source, protocol, host, port):
        if protocol == "udp":
            return self.lookup_answers.get(source, OPEN)
        target = int(host[-1]) - 1 if host.startswith("10.") else int(re.search(r"\d", host)[0])
        return self.blocked.get((int(source[-1]), target, int(port)), REFUSED if port == "2888" else OPEN)

    async def _read_environment(self, ensemble, pod):
        self.words.append((pod.name, "envi"))
        if pod.name not in self.heaps:
            return Rejection(403, "Forbidden", "envi is not enabled", 0.0)
        free = 100 - next(self.heaps[pod.name])
        return Success({"os.memory.free": f"{free}MB", "os.memory.max": "100MB", "os.memory.total": "100MB"}, 0.0)
