"""An ensemble whose logs, Events and maintenance a test writes, and what `incident` makes of them."""

from tests.ui.fakes import FakeWorld
from tests.unit.core.builders import make_pod
from tests.unit.incident.helpers import BASE_TIME
from zktui.cli.handlers.document import format_document
from zktui.core.interfaces import Success
from zktui.core.logs.log_buffer import LogLine
from zktui.incident.collect import collect_evidence
from zktui.incident.entries.build import list_entries
from zktui.incident.summary import build_summary_document
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.state.journal import get_journal_path
from zktui.safety.journal.event import JournalEvent
from zktui.safety.journal.file import FileJournal
from zktui.util.structs import replace

RUN_ID = "20260921-140320-aaaa"
STARTED = "INFO Starting quorum peer, myid=1"
LEADS = "INFO LEADING - LEADER ELECTION TOOK - 230 MS"
FOLLOWS = "INFO FOLLOWING - LEADER ELECTION TOOK - 230 MS"
DIFF = "INFO Getting a diff from the leader 0x0"
SNAP = "INFO Getting a snapshot from leader 0x1300000000"
LOST = "WARN Exception when following the leader\njava.io.EOFException: null"
FSYNC = "WARN fsync-ing the write ahead log in SyncThread:2 took 4210ms which will"
MISMATCH = "WARN Message:Digests are not matching. Value is Zxid. Value:4294967298"
REFUSAL = "Refusing session(0x0) request for client /10.2.0.7:51 as it has seen zxid 0x{} our last zxid is 0x200000001"
OVERSIZED = "WARN Closing connection to /10.2.0.7:51\njava.io.IOException: Len error 1200022"
NOT_SERVING = "Readiness probe failed: not serving"


class Scene:
    """Three members whose logs, Events and maintenance a test writes. Times are seconds since `BASE_TIME`."""

    def __init__(self, state_dir):
        self.world = FakeWorld()
        self.world.set_ensemble()
        self.state_dir = state_dir
        self.events = []
        self.created_at = None
        self.view_changes = {}
        self.client_pod = make_pod("cart-7", namespace="shop", created_at=BASE_TIME - 100)
        for member in range(3):
            self.log(-9000, member, "INFO Hello")

    def log(self, second, member, *entries):
        for entry in entries:
            level, _, message = entry.partition(" ")
            texts = f"2026-09-21 14:13:20,123 [myid:1] - {level}  [Thread-/10.9.9.9:1:Y@1] - {message}".split("\n")
            stamp = format_log_stamp(BASE_TIME + second)
            lines = self.world.logs.history.setdefault(f"uid-zk-{member}", [])
            lines += [LogLine(f"zk-{member}", f"uid-zk-{member}", stamp, text) for text in texts]

    def report(self, member, reason, *seconds, message=""):
        event = {
            "involvedObject": {"kind": "Pod", "name": f"zk-{member}", "uid": f"uid-zk-{member}"},
            "reason": reason,
            "message": message,
            "type": "Normal" if reason in ("Scheduled", "Started", "Killing", "ZktuiEvicted") else "Warning",
            "count": len(seconds),
            "firstTimestamp": format_log_stamp(BASE_TIME + seconds[0]),
            "lastTimestamp": format_log_stamp(BASE_TIME + seconds[-1]),
        }
        self.events.append(event)

    def start(self):
        for member in range(3):
            self.report(member, "FailedScheduling", 0, message="pod has unbound immediate PersistentVolumeClaims")
            self.report(member, "Started", 5)
            self.report(member, "Unhealthy", 6, 8, message="Startup probe failed")
            self.log(7, member, STARTED)
        self.log(9, 1, LEADS)
        self.log(9, 0, FOLLOWS, DIFF)
        self.log(9, 2, FOLLOWS, DIFF)

    def drain_leader(self, second, *, election_seconds=1, is_logged=True, node_steps=()):
        journal = FileJournal(get_journal_path(self.state_dir, RUN_ID))
        steps = (
            (-9, "plan", "", "", {"run": RUN_ID, "who": "ann", "nodes": ["node-2"]}),
            (-2, "evict", "web-0", "web", {"namespace": "default"}),
            (-1, "evict", "zk-0", "namesake", {"namespace": "other"}),
            (-1, "gone", "zk-0", "namesake", {}),
            (0, "evict", "zk-1", "uid-zk-1", {"namespace": "default"}),
            (2, "note", "zk-2", "uid-zk-2", {"code": "leader-changed"}),
            (4, "gone", "zk-1", "uid-zk-1", {}),
            (40, "rejoined", "zk-1", "new", {"was": "uid-zk-1"}),
            *((offset, kind, "", "", data) for offset, kind, data in node_steps),
        )
        for offset, kind, pod, uid, data in sorted(steps, key=lambda step: step[0]):
            text = "Leader changed" if kind == "note" else kind
            journal.append(JournalEvent(0, BASE_TIME + second + offset, kind, text, "node-2", pod, uid, data))
        journal.close()

        del self.world.logs.history["uid-zk-1"][1:]
        self.report(1, "Killing", second)
        self.report(1, "Unhealthy", second + 2, message="Liveness probe failed")
        self.report(0, "Unhealthy", 8, second + 1, message=NOT_SERVING)
        if is_logged:
            self.elect(second + 1, election_seconds, leader=2, follower=0)

    def elect(self, second, duration, *, leader, follower):
        self.log(second, leader, LOST)
        self.log(second, follower, LOST)
        self.log(second + duration, leader, LEADS)
        self.log(second + duration, follower, FOLLOWS, DIFF)

    @property
    def view(self):
        return self.world.store.get_view().ensembles[0]

    def list_lines(self):
        return [(round(entry.timestamp - BASE_TIME), entry.member, entry.text) for entry in self.entries]

    async def list(self, _resource, namespace):
        return Success(self.events if namespace == "default" else [], 0)

    async def list_pods_by_ip(self, address):
        return Success((self.client_pod,) if address == "10.2.0.7" else (), 0)

    async def summarize(self, since=0):
        view = self.view
        members = tuple(replace(member, pod=replace(member.pod, created_at=self.created_at)) for member in view.members)
        view = replace(view, **{"members": members} | self.view_changes)
        sources = replace(self.world.make_session(self.state_dir).incident_sources, objects=self, pods=self)
        evidence = await collect_evidence(sources, view, BASE_TIME + since, BASE_TIME + 3600)
        self.timeline = evidence.timeline
        self.entries = list_entries(evidence.timeline, view, verbose=False)
        self.summary = format_document(build_summary_document(view, evidence, lambda at: f"day {at - BASE_TIME:.0f}"))
        return self.summary.splitlines()[0]
