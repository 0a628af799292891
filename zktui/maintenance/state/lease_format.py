"""The JSON format of a run's record in its Lease. docs/reference/stored-formats.md describes each key.

No part holds the --exec command or its output.
"""

from typing import Annotated, Any

from msgspec import UNSET, Meta, Struct, UnsetType, to_builtins
from msgspec.structs import astuple

from zktui.core.kube.objects import NodeInfo
from zktui.core.zookeeper.peer_paths import PeerPath
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.node_checks import Baseline, PoolRecord
from zktui.maintenance.model.node_work import ExecStatus, WorkOutcome
from zktui.maintenance.model.options import HoldKind, NodeCheck, Until
from zktui.maintenance.model.outcome import UnplannedEvent
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.state.intent import Intent
from zktui.safety.journal.event import JsonValue
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import GateName


class _Stored(Struct, rename="camel", omit_defaults=True):
    """A JSON object, whose keys are written in the order of the fields. A field that can be UNSET rejects null."""


class StoredOptions(Struct, omit_defaults=True, forbid_unknown_fields=True):
    """The fields of `Options`, with what an absent key means. An unknown key is an error: it could restrict the run."""

    grace_period: int | None = None
    timeout: float = 0.0
    delete_emptydir_data: bool = False
    ignore_daemonsets: bool = False
    force: bool = False
    pod_selector: str = ""
    skip_wait_for_delete_timeout: int = 0
    accept_outage: bool = False
    spare: int | None = None
    dwell: float | None = None
    hold: tuple[HoldKind, float] = (HoldKind.ASK, 0.0)
    keep_node: bool | None = None
    probe: bool = True
    probe_writes: bool = False
    acknowledged: frozenset[str] = frozenset()
    exec: bool = False
    until: Until | None = None
    hold_timeout: Annotated[float, Meta(ge=0)] = 1800.0
    no_wait_for: frozenset[NodeCheck] = frozenset()
    yes: bool = False


class StoredChecks(_Stored):
    pools: PoolRecord | None = None


class StoredWork(_Stored):
    status: ExecStatus
    boot_id: str = ""
    attempts: Annotated[int, Meta(ge=0, le=1_000_000)] = 0
    exit_code: int | None = None
    reason: str = ""
    failure_accepted: bool = False
    outcome: WorkOutcome | None = None


class StoredNodeInfo(_Stored):
    boot_id: str
    kernel_version: str
    kubelet_version: str


class StoredTracker(_Stored, rename={"workload_name": "maker", "siblings": "kin", "responds": "answers"}):
    owner: str
    workload_name: str
    siblings: tuple[str, ...]
    responds: bool


class StoredPod(
    _Stored,
    rename={
        "name": "pod",
        "successor_node": "on",
        "successor_name": "called",
        "tracker": "line",
        "new_node": "newNode",
        "was_down": "wasDown",
    },
):
    ns: str
    name: str
    uid: str
    step: PodStep
    ensemble: int | None = None
    successor: str | None = None
    successor_node: str | None = None
    successor_name: str | None = None
    server: StoredTracker | UnsetType = UNSET
    tracker: StoredTracker | UnsetType = UNSET
    outage: bool = False
    late: bool = False
    new_node: bool = False
    was_down: bool = False
    zxid: int | UnsetType = UNSET
    znodes: int | UnsetType | None = UNSET
    """Written together with `zxid`, even if it is null."""


class StoredNode(_Stored):
    node: str
    uid: str
    step: NodeStep
    cordoned: bool = False
    since: float | None = None
    stopped: NodeStep | None = None
    note: str = ""
    finished_by: str = ""
    protection: dict[str, str | None] | UnsetType = UNSET
    before: StoredNodeInfo | UnsetType = UNSET
    work: StoredWork | UnsetType = UNSET
    baseline: Baseline | UnsetType = UNSET
    pods: tuple[StoredPod, ...] = ()


class StoredRun(
    _Stored,
    rename={
        "current": "at",
        "owner_groups": "crews",
        "evicted": "sent",
        "intent": "doing",
        "failed_paths": "failedPaths",
    },
):
    v: int
    run: str
    who: str
    started: float
    status: RunStatus
    current: int
    ensembles: tuple[EnsembleKey, ...]
    nodes: tuple[StoredNode, ...]
    options: StoredOptions
    owner_groups: tuple[Any, ...] = ()
    checks: StoredChecks | UnsetType = UNSET
    evicted: tuple[str, ...] = ()
    overrides: tuple[tuple[str, GateName], ...] = ()
    intent: Intent | UnsetType = UNSET
    skipping: str = ""
    uncordoning: tuple[str, ...] = ()
    note: str = ""
    part: int = 1
    message: str = ""
    discarded: bool = False
    up: tuple[tuple[str, ...], ...] = ()
    unplanned: tuple[UnplannedEvent, ...] = ()
    failed_paths: tuple[tuple[PeerPath, str], ...] = ()


def node_info_to_json(info: NodeInfo) -> JsonValue:
    """Encode the values as the Lease does, for the journal and the report."""
    return to_builtins(StoredNodeInfo(*astuple(info)))
