"""Moments of a run after the drain: the hold, the node's work, the node checks and the uncordon."""

from msgspec.structs import replace

from tests.unit.maintenance.cases import NOW, THREE, make_other_pod, seen
from zktui.core.kube.objects import NodeInfo, PodSpec
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.engine.lifecycle import lease_renewal
from zktui.maintenance.model.node_checks import Agent, Baseline, CheckStatus, CheckWait, NodeCheckResult, ReadyPeriod
from zktui.maintenance.model.node_work import ExecStatus, NodeCommandResult, NodeHealth, NodeWork
from zktui.maintenance.model.options import ExecCommand, Hold, HoldKind, NodeCheck, Until
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.state.lease_record import decode_record
from zktui.maintenance.state.run_state import Heartbeat, QuorumObservation
from zktui.safety.model.object_names import STATE_ANNOTATION
from zktui.safety.model.unknown_servers import ReplacementTracker
from zktui.safety.model.workload import Workload

OLD_BOOT = NodeInfo("a")
NEW_BOOT = NodeInfo("b")
QUORUM = {THREE.ensemble.key: QuorumObservation(QuorumHealth.QUORUM, 3, "zk-1", (NOW, NOW))}
DUE = (
    THREE.own_cordon(NodeStep.HOLD)
    .pod("zk-0", node="node-4")
    .given(exec=ExecCommand("reboot"))
    .at(work=NodeWork("a"), health=NodeHealth(OLD_BOOT, OLD_BOOT))
    .observed_state(quorums=QUORUM)
)
ROLE = {"node-role.kubernetes.io/control-plane": ""}
CONTROL_PLANE = DUE.node(labels=ROLE).node("node-2", labels=ROLE)
VOLUME_IN_USE = DUE.node(volumes_in_use=("kubernetes.io/csi/ebs^a",))
WEB = Workload("default", "ReplicaSet", "web", True, ready=3)
UNCOUNTED = replace(WEB, ready=None)
BASELINE = Baseline((Agent("default", "cni"),), workloads=(WEB,))
CNI = make_other_pod("cni-1", "DaemonSet")
AGENTS = NodeCheck.AGENTS
CAPACITY = NodeCheck.CAPACITY
VOLUMES = NodeCheck.VOLUMES
WORKLOADS = NodeCheck.WORKLOADS
UNMET = CheckStatus.UNMET
UNKNOWN_SERVER = {"unknown_server": ReplacementTracker("owner")}
TIMED = Hold(HoldKind.SECONDS, 9.0)
ASK = Hold(HoldKind.ASK)
LEAVE = Hold(HoldKind.LEAVE)
NEVER_HELD = THREE.own_cordon(NodeStep.UNCORDON).at(durations=((NodeStep.DRAIN, 5.0), (NodeStep.HOLD, 0.0)))
AFTER_HOLD = NEVER_HELD.at(durations=((NodeStep.HOLD, 5.0),))
NO_AGENT = Baseline((Agent("default", "cni"),))


def ended(case, status, code=None, **fields):
    return case.at(work=NodeWork("a", 1, NodeCommandResult(status, code), **fields))


RUNNING = ended(DUE, ExecStatus.RUNNING)
SUCCEEDED = ended(DUE, ExecStatus.SUCCEEDED, 0)
COMMAND_FAILED = ended(DUE, ExecStatus.FAILED, 1)
REBOOTING = SUCCEEDED.given(until=Until.REBOOTED)
REPLACING = SUCCEEDED.given(until=Until.REPLACED)
AGENT_MISSING = (
    SUCCEEDED.at(NodeStep.UNCORDON, baseline=BASELINE)
    .also_read(daemonsets={("default", "cni"): seen(PodSpec())})
    .observed_state(ready_periods={CNI.uid: ReadyPeriod((), NOW - 10)})
)


def with_result(case, check, status=UNMET, name="node-1"):
    return case.at(name=name, checks=(NodeCheckResult(check, status, "detail"),))


def waiting_for(case, check, name="node-1"):
    return with_result(case, check, name=name).run(check_wait=CheckWait(check, name, "", "detail", NOW))


AGENT_AWAITED = waiting_for(AGENT_MISSING, AGENTS)


def write_record(ctx):
    """Let the run save its progress, and return the record that it sends to the Lease."""
    lease_renewal.store_progress(ctx)
    return decode_record(ctx.effects[-1].lease.annotations[STATE_ANNOTATION])


def heartbeats(case, count, **fields):
    return case.hold_state(heartbeat=Heartbeat("node-1", "1", NOW, "1", count, **fields))
