"""The records, Leases and journals that runs leave behind, in their stored formats. No run is simulated."""

import dataclasses
import fcntl
import json
from contextlib import ExitStack, contextmanager

from msgspec.structs import replace

from tests.unit.maintenance.cases import HOLDER, LEASE, RUN_ID, THREE
from zktui.core.interfaces import ClusterContext
from zktui.maintenance.state.journal import get_journal_path
from zktui.maintenance.state.lease_record import decode_record
from zktui.safety.journal.context import CONTEXT_KEY, context_to_json
from zktui.safety.lease.run_header import RECORD_VERSION
from zktui.safety.model.object_names import RUN_ANNOTATION, STATE_ANNOTATION

PROD = ClusterContext("prod", "", "https://prod.example", "", "default")
NODES = THREE.cordoned_by(RUN_ID).nodes
STARTED, JOURNALED = 100, 200


def node(number, step="pending", **fields):
    return {"node": f"node-{number}", "uid": f"uid-node-{number}", "step": step, **fields}


def record(*nodes, namespaces=("default",), **fields):
    """Return the record of run-1, which by default drains node-1 and has yet to start node-2."""
    return {
        "v": RECORD_VERSION,
        "run": RUN_ID,
        "who": HOLDER,
        "started": STARTED,
        "status": "running",
        "at": 0,
        "options": {},
        "ensembles": [(namespace, "zk", "sts-zk") for namespace in namespaces],
        "nodes": nodes or (node(1, "drain", cordoned=True), node(2)),
        **fields,
    }


def decode(stored):
    return decode_record(json.dumps(stored))


def lease(stored, **fields):
    annotations = {RUN_ANNOTATION: stored["run"], STATE_ANNOTATION: json.dumps(stored)}
    return replace(LEASE, **{"holder": stored["who"], "annotations": annotations, **fields})


@dataclasses.dataclass
class Journal:
    """The journal of a run that has acquired its Leases."""

    record: dict = dataclasses.field(default_factory=record)
    context: ClusterContext | None = PROD
    alive: bool = False
    """Whether a process has resumed the run, and has locked the journal's second part."""
    tail: str = ""

    def write(self, folder):
        place = {CONTEXT_KEY: context_to_json(self.context)} if self.context else {}
        events = [("claim", place), ("budget", {"namespace": "web"})]
        events += [("claim", {"namespace": namespace}) for namespace, *_ in self.record["ensembles"]]
        events += [("renew", {"holder": self.record["who"], "state": self.record}), ("budget", {"budget": "state"})]
        lines = ({"seq": n, "time": JOURNALED, "kind": k, "text": "", "data": d} for n, (k, d) in enumerate(events, 1))
        path = get_journal_path(folder, self.record["run"])
        path.parent.mkdir(exist_ok=True)
        path.write_text("".join(f"{json.dumps(line)}\n" for line in lines) + self.tail)


@contextmanager
def written(folder, *journals):
    with ExitStack() as files:
        for journal in journals:
            journal.write(folder)
            if journal.alive:
                path = get_journal_path(folder, journal.record["run"], 2)
                fcntl.flock(files.enter_context(path.open("w")), fcntl.LOCK_EX)
        yield


def pick(value, names):
    return {name: getattr(value, name) for name in names}


RUNNING, DONE = record(), record(status="done")
STOPPED = record(node(1, "verified"), node(2), node(3), at=1, status="aborted")
CORRUPTED, NEWER = record(status="?"), record(v=99)
