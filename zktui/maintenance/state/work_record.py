"""The parts of the Lease record for --exec and --until. Neither the command nor its output is ever among them.

They have keys of their own, which zktui 0.1 ignores. It would reject a record with an unknown option or step.
"""

from __future__ import annotations

from typing import Annotated, Any

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from zktui.core.kube.objects import NodeInfo
from zktui.maintenance.model.node_work import ExecResult, ExecStatus, NodeHealth, NodeWork, WorkOutcome
from zktui.maintenance.model.options import ExecCommand, Options, Until
from zktui.maintenance.model.run import JsonValue

EXEC_INTENT = "exec"
"""The verb with which the record announces that the command is about to start."""
WORK_OPTIONS = ("exec", "until", "hold_timeout")


class _StoredOptions(Struct, forbid_unknown_fields=True):
    exec: bool
    until: Until | None
    timeout: Annotated[float, Meta(ge=0)]


class _StoredWork(Struct, rename="camel", omit_defaults=True):
    status: ExecStatus
    boot_id: str = ""
    attempts: Annotated[int, Meta(ge=0, le=1_000_000)] = 0
    exit_code: int | None = None
    reason: str = ""
    failure_accepted: bool = False
    outcome: WorkOutcome | None = None


class _StoredInfo(Struct, rename="camel"):
    boot_id: str
    kernel_version: str
    kubelet_version: str


def work_options_to_json(options: Options) -> JsonValue:
    return msgspec.to_builtins(_StoredOptions(options.exec is not None, options.until, options.hold_timeout))


def add_work_options(options: Options, fields: Any) -> Options:
    """Return the options with the stored ones added, and with an empty command. Raises `msgspec.ValidationError`."""
    stored = msgspec.convert(fields, _StoredOptions)
    command = ExecCommand() if stored.exec else None
    return replace(options, exec=command, until=stored.until, hold_timeout=stored.timeout)


def work_to_json(work: NodeWork) -> JsonValue:
    result = work.result
    return msgspec.to_builtins(
        _StoredWork(
            result.status,
            work.boot_id,
            work.attempts,
            result.exit_code,
            result.reason,
            work.failure_accepted,
            work.outcome,
        )
    )


def work_from_json(fields: Any) -> NodeWork:
    """Decode a node's work. Raises `msgspec.ValidationError`."""
    stored = msgspec.convert(fields, _StoredWork)
    result = ExecResult(stored.status, stored.exit_code, stored.reason)
    return NodeWork(stored.boot_id, stored.attempts, result, stored.failure_accepted, stored.outcome)


def node_info_to_json(info: NodeInfo) -> JsonValue:
    return msgspec.to_builtins(_StoredInfo(info.boot_id, info.kernel_version, info.kubelet_version))


def health_from_json(before: Any) -> NodeHealth:
    """Return a node's health as it was at the end of its drain. Raises `msgspec.ValidationError`."""
    stored = msgspec.convert(before, _StoredInfo)
    info = NodeInfo(stored.boot_id, stored.kernel_version, stored.kubelet_version)
    return NodeHealth(info, info)
