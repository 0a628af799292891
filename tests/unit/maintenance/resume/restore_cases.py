"""Moments at which a run was interrupted, with the record and the journal to restore it from."""

from tests.unit.maintenance.cases import HOLDER, RUN_ID, THREE, TIMESTAMP, make_other_pod
from zktui.core.kube.objects import NodeInfo
from zktui.maintenance.model.node_work import NodeHealth, NodeWork, WorkOutcome
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.maintenance.state.lease_record import LeaseRecord
from zktui.safety.journal.event import JournalEvent
from zktui.safety.lease.run_header import RunStatus

CORDONED = THREE.cordoned_by(RUN_ID)
DRAINING = THREE.own_cordon(NodeStep.DRAIN)
HEALTH = NodeHealth(NodeInfo("a"), NodeInfo("a"))
MEMBER = THREE.get_pod("zk-0")
WEB = make_other_pod("web-0")
CORDON = Intent(IntentVerb.CORDON, "node-1")
EVICTION = Intent(IntentVerb.EVICT, MEMBER.uid)
UNSTARTED = NodeWork()
COMPLETED = NodeWork(outcome=WorkOutcome.COMPLETED)


def make_record(case, **fields):
    run = {"run_id": RUN_ID, "holder": HOLDER, "started": TIMESTAMP - 100, "status": RunStatus.RUNNING, "current": 0}
    return LeaseRecord(options=case.options, ensembles=(case.ensemble.key,), nodes=case.node_runs, **run | fields)


def journal(kind, node="node-1", **data):
    return (JournalEvent(1, TIMESTAMP, kind, "", node, data=data),)
