"""An ensemble whose roles and logs a test sets, and what the history of its last minutes makes of them."""

import asyncio

from tests.ui.fakes import FOLLOWER, LEADER, FakeWorld
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.diagnosis.facts import NO_ACTIVITY
from zktui.core.health.model import Health
from zktui.core.interfaces.deltas import PollResult, SourceKind
from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.types import MemberDetail
from zktui.logs.timestamps import format_log_stamp
from zktui.monitoring.recent_history import HistoryMonitor, read_history
from zktui.util.structs import replace

# The messages of ZooKeeper 3.9.4.
STARTED = "INFO Starting quorum peer, myid=1"
LEADS = "INFO LEADING - LEADER ELECTION TOOK - 429 MS"
HAS_QUORUM = "INFO Have quorum of supporters, sids: [[1, 3]]; starting up and setting last processed zxid: 0x500000000"
STEPS_DOWN = "INFO Shutdown called. For the reason Not sufficient followers synced, only synced with sids: [ [2] ]"
GIVES_UP = "INFO Shutdown called. For the reason Waiting for a quorum of followers, only synced with sids: [ [2] ]"
FOLLOWS = "INFO FOLLOWING - LEADER ELECTION TOOK - 422 MS"
SNAP = "INFO Getting a snapshot from leader 0x10000012f"
SYNCED = "INFO Learner received UPTODATE message"
LOST = "WARN Exception when following the leader\njava.io.EOFException: null"
NOT_SYNCED = f"{LOST}\n\tat org.apache.zookeeper.server.quorum.Learner.syncWithLeader(Learner.java:602)"


class HistoryScene:
    """Three members, of which zk-1 leads at first. The clock moves only when the test moves it."""

    def __init__(self, state_dir):
        self.world = FakeWorld()
        self.world.set_ensemble()
        self.session = self.world.make_session(state_dir)
        self.monitor = HistoryMonitor(self.session)
        self.activity = NO_ACTIVITY
        self.displayed = self.world.key
        self.problems = {}
        """The problems at the last update, by code and subject."""
        self._line_count = 0

    @property
    def codes(self):
        return {code for code, _ in self.problems}

    def get_pod(self, ordinal):
        return self.world.store.get_view().ensembles[0].members[ordinal].pod

    def make_lines(self, ordinal, *entries, ago=0.0):
        pod = self.get_pod(ordinal)
        lines = []
        for entry in entries:
            level, _, message = entry.partition(" ")
            for text in f"2026-09-21 14:13:20,123 [myid:1] - {level}  [main:Y@1] - {message}".split("\n"):
                self._line_count += 1
                stamp = format_log_stamp(self.world.clock.timestamp() - ago + self._line_count * 1e-5)
                lines.append(LogLine(pod.name, pod.uid, stamp, text))
        return lines

    def log(self, ago, ordinal, *entries):
        """Add to the log that can be read."""
        lines = self.make_lines(ordinal, *entries, ago=ago)
        self.world.logs.history.setdefault(lines[0].uid, []).extend(lines)

    def serve(self, leader, epoch, *, leader_seconds=None):
        self.world.poll(*(LEADER if ordinal == leader else FOLLOWER for ordinal in range(3)), zxid=(epoch << 32) + 9)
        if leader_seconds is not None:
            self.change_reports(detail=MemberDetail(leader_uptime=leader_seconds * 1000))

    def change_reports(self, **changes):
        members = self.world.store.rebuild_view().ensembles[0].members
        reports = tuple(replace(member.report, **changes) for member in members)
        self.world.store.apply((PollResult(self.world.key, reports, self.world.clock.now()),))

    def change_pod(self, ordinal, **changes):
        self.world.upsert(SourceKind.PODS, replace(self.get_pod(ordinal), **changes))

    def restart(self, ordinal):
        self.change_pod(ordinal, start_times=(("kubernetes-zookeeper", self.world.clock.timestamp()),))

    def advance(self, seconds):
        """Let time pass, in which the members keep their roles."""
        self.world.clock.advance(seconds)
        self.change_reports(at=self.world.clock.now())

    async def run_status(self):
        view = self.world.store.rebuild_view()
        self._diagnose(view, await read_history(self.session, view, self.activity))

    async def update(self):
        """Update as the UI does, and again once the reads that this starts have ended."""
        view = self.world.store.rebuild_view()
        self.monitor.update(view, self.displayed, self.activity)
        for _ in range(200):
            await asyncio.sleep(0)
        self._diagnose(view, self.monitor.update(view, self.displayed, self.activity))

    def _diagnose(self, view, histories):
        healths = {key: Health(history=history) for key, history in histories.items()}
        problems = diagnose_all(view, activity=self.activity, healths=healths)[self.world.key]
        self.problems = {(problem.code, problem.subject): problem for problem in problems}
