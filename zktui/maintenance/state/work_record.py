"""The parts of the Lease record for --exec, --until and the node checks. They never hold the command or its output.

They have keys of their own, which earlier releases ignore. Those would reject a record with an unknown option or step.
"""

from __future__ import annotations

from typing import Annotated, Any

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from zktui.core.kube.objects import NodeInfo
from zktui.maintenance.model.node_checks import PoolRecord
from zktui.maintenance.model.node_work import ExecResult, ExecStatus, NodeHealth, NodeWork, WorkOutcome
from zktui.maintenance.model.options import ExecCommand, NodeCheck, Options, Until
from zktui.maintenance.model.run import JsonValue

EXEC_INTENT = "exec"
"""The verb with which the record announces that the command is about to start."""
WORK_OPTIONS = ("exec", "until", "hold_timeout", "no_wait_for")


class _StoredOptions(Struct, forbid_unknown_fields=True):
    exec: bool
    until: Until | None
    timeout: Annotated[float, Meta(ge=0)]


class _StoredChecks(Struct, omit_defaults=True):
    off: tuple[str, ...] = ()
    timeout: Annotated[float, Meta(ge=0)] = Options().hold_timeout
    pools: PoolRecord | None = None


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


def checks_to_json(options: Options, pools: PoolRecord | None) -> JsonValue:
    """Encode what the node checks need besides each node's baseline. The result is empty if all is at its default."""
    timeout = Options().hold_timeout if options.has_work else options.hold_timeout
    return to_json(_StoredChecks(tuple(sorted(options.no_wait_for)), timeout, pools))


def checks_from_json(options: Options, fields: Any) -> tuple[Options, PoolRecord | None]:
    """Return the options with the stored ones added, and the pools. Raises `msgspec.ValidationError`."""
    stored = msgspec.convert(fields, _StoredChecks)
    off = frozenset(check for check in NodeCheck if check in stored.off)  # a later release may add checks
    timeout = options.hold_timeout if options.has_work else stored.timeout
    return replace(options, no_wait_for=off, hold_timeout=timeout), stored.pools


def to_json(value: Struct) -> JsonValue:
    """Encode a struct with its sets in order, so that equal records have equal text."""
    return msgspec.to_builtins(value, order="deterministic")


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
    return NodeHealth(info, info, read_error="not read since the run was resumed")
