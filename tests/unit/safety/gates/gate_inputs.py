"""The snapshots and requests on which tests evaluate the gates."""

import random
from collections.abc import Callable
from typing import Any

from msgspec.structs import replace

from tests.unit.maintenance.schedules.runner import HOLDER, read_snapshot
from tests.unit.maintenance.sim.cluster import EPOCH, NAMESPACE, SimWorld
from zktui.core.kube.objects import Lease, PodSpec, StatefulSet
from zktui.core.zookeeper.types import EnsembleConfig, ServerMode, Zxid
from zktui.maintenance.model.options import Options
from zktui.safety.gates.evaluate import evaluate_gates
from zktui.safety.gates.request import GateInput
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.scope import SnapshotScope

LEASE = Lease(NAMESPACE, "zktui-maintenance", "u", "7", HOLDER, 40, EPOCH, EPOCH)
OK = GateStatus.OK
WAITING = GateStatus.WAITING
BLOCKED = GateStatus.BLOCKED


class GateCase:
    """A fresh snapshot of a healthy ensemble whose Lease the run holds. Each test changes one thing."""

    def __init__(self, *, replicas: int = 3, ordered: bool = True, spare_nodes: int = 1) -> None:
        self.world = SimWorld(random.Random(1), replicas, ordered=ordered, spare_nodes=spare_nodes)
        self.world.leader = next(p.uid for p in self.world.list_members() if p.name == "zk-1")
        self.world.leases[NAMESPACE] = LEASE
        self.options = Options(dwell=10)
        self.input_fields: dict[str, Any] = {}
        self.edit: Callable[[ClusterSnapshot], ClusterSnapshot] = lambda snapshot: snapshot
        self.snapshot_age = 0.0
        """The seconds between reading the snapshot and evaluating the gates."""

    def read_snapshot(self) -> ClusterSnapshot:
        ensemble = self.world.get_ensemble()
        return self.edit(read_snapshot(self.world, SnapshotScope((ensemble,), ("node-1",), for_gates=True)))

    def evaluate(self, name: GateName, pod: str = "zk-0") -> Gate:
        snapshot = self.read_snapshot()
        ensemble = self.world.get_ensemble()
        member_pod = next(p for p in snapshot.pods[ensemble.key].value or () if p.name == pod)
        fields: dict[str, Any] = {"leases": {NAMESPACE: LEASE}, **self.input_fields}
        gate_input = GateInput(ensemble, member_pod.key, member_pod.node, self.options, HOLDER, **fields)
        return next(
            g for g in evaluate_gates(snapshot, gate_input, self.world.now + self.snapshot_age) if g.name is name
        )

    def get_pod(self, name: str) -> Any:
        pod = self.world.find_pod(name)
        assert pod is not None
        return pod

    def set_report(self, name: str, mode: ServerMode, zxid: int | None = None) -> None:
        uid = self.get_pod(name).uid

        def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
            old = snapshot.reports[uid]
            new = replace(old, mode=mode, zxid=None if zxid is None else Zxid(zxid))
            return replace(snapshot, reports={**snapshot.reports, uid: new})

        self.edit = edit

    def set_statefulset(self, **fields: Any) -> None:
        def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
            changed: StatefulSet = replace(self.world.get_statefulset(), **fields)
            return replace(snapshot, statefulsets={NAMESPACE: Observation(snapshot.at, (changed,), "")})

        self.edit = edit

    def set_config(self, config: EnsembleConfig | None, reason: str = "") -> None:
        def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
            return replace(snapshot, configs={self.world.get_ensemble().key: Observation(snapshot.at, config, reason)})

        self.edit = edit

    def set_pod_spec(self, spec: PodSpec) -> None:
        def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
            key = self.world.get_ensemble().key
            pods = tuple(replace(p, spec=spec) for p in snapshot.pods[key].value or ())
            return replace(snapshot, pods={key: Observation(snapshot.at, pods, "")})

        self.edit = edit
