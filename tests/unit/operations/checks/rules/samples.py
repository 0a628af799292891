"""Sample objects and results that the rules of each chapter read from an inventory."""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from tests.unit.core.builders import make_report
from tests.unit.maintenance.plan_helpers import PLAN_OPTIONS, SnapshotEdit, make_drain_plan, no_edit
from tests.unit.maintenance.sim.cluster import SimWorld
from tests.unit.operations.checks.builders import (
    POD_NAMES,
    PS_OUTPUT,
    make_exec_result,
    make_healthy_inventory,
    with_command_result,
)
from zktui.core.zookeeper.types import Member, ServerMode, Zxid
from zktui.core.zookeeper.write_check import ReadResult, WriteCheckResult, WriteResult
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import Plan
from zktui.operations.checks.inventory.drain_preview import DrainPreview
from zktui.operations.checks.inventory.model import Inventory, Lookup

APP_LABELS = {"app": "zk"}
NODES = ("node-1", "node-2", "node-3")
DATA_DIR_LISTING = "drwxrwsr-x 4 zookeeper zookeeper 4096 Nov 23 20:00 /var/lib/zookeeper/data\n"
RESOURCES = {"requests": {"cpu": "500m", "memory": "1Gi"}}
TUTORIAL_PROBE_SCRIPT = """#!/usr/bin/env bash
OK=$(echo ruok | nc 127.0.0.1 $1)
if [ "$OK" == "imok" ]; then
	exit 0
else
	exit 1
fi
"""
PS_WITH_SHELL = PS_OUTPUT.replace(
    "zookeep+       1       0  1 20:00 ?        00:00:09 java",
    "zookeep+       1       0  0 20:00 ?        00:00:00 sh -c start-zookeeper --servers=3\n"
    "zookeep+       7       1  1 20:00 ?        00:00:09 /usr/bin/java",
)
ZXIDS = {name: Zxid(0x500000010 + n) for n, name in enumerate(POD_NAMES)}


def make_service(name: str, cluster_ip: str, port: int, selector: Mapping[str, str] = APP_LABELS) -> dict[str, Any]:
    return {
        "metadata": {"name": name},
        "spec": {"clusterIP": cluster_ip, "selector": selector, "ports": [{"port": port}]},
    }


def make_pdb(name: str = "zk-pdb", selector: Any = None, **spec: Any) -> dict[str, Any]:
    fields = spec or {"maxUnavailable": 1}
    selector = {"matchLabels": APP_LABELS} if selector is None else selector
    return {"apiVersion": "policy/v1", "metadata": {"name": name}, "spec": {"selector": selector, **fields}}


HEADLESS_SERVICE = make_service("zk-hs", "None", 2888)
CLIENT_SERVICE = make_service("zk-cs", "10.96.0.10", 2181)


def make_preview_inventory(
    cluster: SimWorld, edit: SnapshotEdit = no_edit, options: Options = PLAN_OPTIONS
) -> Inventory:
    def make_plan(*names: str) -> Plan:
        plan = make_drain_plan(cluster, names, options, edit)
        # The simulated servers tick fast, so their session timeouts may be shorter than a client's failover time.
        return replace(plan, findings=tuple(f for f in plan.findings if f.code != "session-timeout"))

    combined = make_plan(*NODES)
    by_node = {name: make_plan(name) for name in NODES}
    return replace(make_healthy_inventory(), drain_preview=Lookup(DrainPreview(combined, by_node), ""))


def make_pod_document(resources: Mapping[str, Any] | None = None, **security: Any) -> dict[str, Any]:
    fields = security or {"runAsUser": 1000, "runAsNonRoot": True, "fsGroup": 1000}
    container = {"name": "zookeeper", "resources": RESOURCES if resources is None else resources}
    return {"spec": {"containers": [container], "securityContext": fields}, "status": {"qosClass": "Burstable"}}


def make_statefulset_document(
    strategy_type: str = "RollingUpdate", policy: str = "Parallel", **rolling_update: Any
) -> dict[str, Any]:
    strategy = {"type": strategy_type, "rollingUpdate": rolling_update}
    return {
        "spec": {"updateStrategy": strategy, "podManagementPolicy": policy},
        "status": {"updateRevision": "zk-new", "currentRevision": "zk-new"},
    }


def make_process_inventory(leader: str = "zk-2", **overrides: Any) -> Inventory:
    inventory = with_command_result(make_healthy_inventory(), "data-folder", make_exec_result(DATA_DIR_LISTING))
    pods = tuple(replace(p, labels={**p.labels, "controller-revision-hash": "zk-new"}) for p in inventory.pods)
    modes = {p.name: ServerMode.LEADER if p.name == leader else ServerMode.FOLLOWER for p in pods}
    fields: dict[str, Any] = {
        "pods": pods,
        "members": tuple(Member(p, make_report(p.key, modes[p.name])) for p in pods),
        "pod_documents": {name: make_pod_document() for name in POD_NAMES},
        "statefulset": Lookup(make_statefulset_document(), ""),
        **overrides,
    }
    return replace(inventory, **fields)


def make_write_check() -> WriteCheckResult:
    writes = tuple(WriteResult(name, f"/zktui-sanity-1-{name}", 0.004, ZXIDS[name]) for name in POD_NAMES)
    reads = tuple(
        ReadResult(r, w, 0.003, 0.002, ZXIDS[w], matches=True) for r in POD_NAMES for w in POD_NAMES if r != w
    )
    return WriteCheckResult(writes, reads, (), 15.0)


def make_check_with_read(member: str, **changes: object) -> WriteCheckResult:
    """Return a successful write check in which the member's read of zk-0's znode has these changes."""
    write_check = make_write_check()
    reads = tuple(
        replace(r, **changes) if (r.member, r.writer) == (member, "zk-0") else r  # pyright: ignore[reportArgumentType]  # fields by name
        for r in write_check.reads
    )
    return replace(write_check, reads=reads)
