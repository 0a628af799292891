"""Pins all values of the enums that are printed or stored, including those that no sample document has."""

import re
from pathlib import Path

from tests.golden.compare import assert_golden
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.interfaces.znodes import WatchEventType, ZnodeErrorReason
from zktui.core.logs.parser import LogLevel
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import ServerMode
from zktui.demo.__main__ import StartupState
from zktui.maintenance.model.node_checks import CheckStatus
from zktui.maintenance.model.options import HoldKind, NodeCheck
from zktui.maintenance.model.plan import DrainAction, PlanStepKind
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep
from zktui.operations.checks.model import CheckResult
from zktui.operations.rollout.apply import ApplyStatus
from zktui.operations.rollout.result import RolloutStatus
from zktui.operations.rollout.update_plan import UpdateAction
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.holder import OperationKind
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.client_sessions import ExpiryStep
from zktui.safety.model.eviction_result import EvictionOutcome
from zktui.safety.model.finding import ActionKind, FindingLevel
from zktui.safety.model.gate import GateName, GateStatus
from zktui.znodes.edit.actions import ChangeKind
from zktui.znodes.edit.merge import MergeVerdict
from zktui.znodes.transfer.diff import DifferenceKind

ENUMS = {
    "check result": CheckResult,
    "demo state": StartupState,
    "deploy outcome": ApplyStatus,
    "eviction outcome": EvictionOutcome,
    "finding level": FindingLevel,
    "gate name": GateName,
    "gate standing": GateStatus,
    "hold": HoldKind,
    "lease purpose": OperationKind,
    "expiry step": ExpiryStep,
    "log level": LogLevel,
    "member role": ServerMode,
    "node check": NodeCheck,
    "node check status": CheckStatus,
    "node step": NodeStep,
    "operator command": CommandKind,
    "plan action": PlanStepKind,
    "pod step": PodStep,
    "pod verdict": DrainAction,
    "quorum health": QuorumHealth,
    "repair": ActionKind,
    "rollout status": RolloutStatus,
    "rollout verb": UpdateAction,
    "run status": RunStatus,
    "stale source": SourceKind,
    "znode change": ChangeKind,
    "znode difference": DifferenceKind,
    "znode error": ZnodeErrorReason,
    "znode event": WatchEventType,
    "znode import verdict": MergeVerdict,
}


def test_enum_values():
    assert_golden("enums", [f"{label}: {member.value!r}" for label, enum in ENUMS.items() for member in enum])


def test_journal_kinds_are_the_documented_ones():
    page = (Path(__file__).parents[2] / "docs/reference/json.md").read_text("utf-8")
    run_table = page.split("| `kind` | Event |")[1].split("\n\n")[0]
    drill_table, drill_rest = page.split("| Drill | Kinds,")[1].split("\n\n")[:2]
    cells = [row.split("|")[1] for row in run_table.splitlines()[2:]]
    cells += [row.split("|")[2] for row in drill_table.splitlines()[2:]]
    documented = {*re.findall(r"`([a-z][a-z-]*)`", " ".join((*cells, drill_rest))), "result", "refused"}
    assert set(JournalKind) - {JournalKind.UNKNOWN} == documented
