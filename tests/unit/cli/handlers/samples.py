"""Sample log lines and unfinished runs for the commands that print them."""

import dataclasses
from pathlib import Path

from tests.ui.fakes import TIMESTAMP
from zktui.core.interfaces import ClusterContext
from zktui.core.logs.log_buffer import LogLine
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.model.read_errors import ReadFailure
from zktui.maintenance.model.run import NodeRun, NodeStep, UnfinishedRun
from zktui.maintenance.resume.from_journals import JournaledRun
from zktui.safety.lease.run_header import RunStatus

NOW = 1_800_000_000.0
RUN = UnfinishedRun(
    run_id="20261123-210635-ab12",
    namespace="default",
    holder="ann@laptop/1 (20261123-210635-ab12)",
    started=NOW - 725,
    renewed=NOW - 90,
    status=RunStatus.RUNNING,
    message="zk-1 terminates",
    nodes=(
        NodeRun("node-1", "n1", NodeStep.VERIFIED),
        NodeRun("node-2", "n2", NodeStep.DRAIN, cordoned_by_us=True),
        NodeRun("node-3", "n3"),
    ),
    cordoned=("node-2",),
    members_down=("zk-1",),
    note="new kernel",
    options=Options(hold=Hold(HoldKind.SECONDS, 1.0)),
    free=True,
    wait=0.0,
    confirmation="",
    next_step="Continue draining node-2: wait until zk-1 has left.",
    manual_commands=("kubectl uncordon node-2",),
)
STAGING_CONTEXT = ClusterContext("staging", "c", "https://staging:6443", "ann", "default", "/home/ann/.kube/config")
LEASE_DENIED = ReadFailure("the lease default/zktui-maintenance", 'cannot get resource "leases"', denied=True)
PROD_RUN = JournaledRun(
    "20261123-210635-ab12",
    dataclasses.replace(STAGING_CONTEXT, name="prod", server="https://prod:6443"),
    "ann@laptop/1",
    RunStatus.RUNNING,
    (),
    ("node-2",),
    frozenset({"zoo"}),
    NOW - 90,
    in_progress=False,
    ended_marker=Path("/state/runs/20261123-210635-ab12.over"),
)


def make_log_line(member: int, second: float, text: str) -> LogLine:
    prefix = "2026-09-21 14:00:00,123 [myid:1] - WARN  [main:Main@1] - "
    return LogLine(f"zk-{member}", f"uid-zk-{member}", format_log_stamp(TIMESTAMP - 600 + second), prefix + text)
