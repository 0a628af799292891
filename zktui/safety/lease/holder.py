"""The rules of the maintenance Lease: who holds it, and when it can be acquired.

Every operation that stops members (a maintenance, a restart, a rollout, a drill or a repair) holds the
coordination.k8s.io Lease `zktui-maintenance` in the ensemble's namespace. As in client-go's leader election, another
holder's Lease expires only after it has been observed unchanged for its whole duration by the local clock, because the
clocks of two machines can differ by minutes. An expired Lease with an unfinished run cannot be acquired for other work
until that run is resumed or ended.
"""

import enum
import secrets
import time
from typing import NamedTuple

from zktui.core.advice import command_hints
from zktui.core.kube.objects import Lease
from zktui.safety.lease.run_header import LeaseRecordError, decode_header
from zktui.safety.model.object_names import LEASE_NAME, PRIMARY_NAMESPACE_ANNOTATION, RUN_ANNOTATION, STATE_ANNOTATION

LEASE_SECONDS = 40
RENEW_INTERVAL = 10.0
"""Seconds between renewals while no change is being made."""
MAX_RENEWAL_AGE = 5.0
"""A change is sent only within this many seconds of a renewal, unless a fresh read confirms the holder."""

LeaseObservation = tuple[str, float]
"""The resourceVersion of another holder's Lease, and the local time at which it was first observed."""
LeaseObservations = dict[str, LeaseObservation]
"""The latest observation for each namespace."""


class OperationKind(enum.StrEnum):
    """An operation other than a maintenance that moves members, as named in the Lease's holder."""

    ROLLOUT = "rollout"
    RESTART = "restart"
    DRILL = "drill"
    REPAIR = "repair"


OPERATION_DESCRIPTIONS = {
    OperationKind.ROLLOUT: "is rolling out an update",
    OperationKind.RESTART: "is restarting a member",
    OperationKind.DRILL: "is running a drill",
    OperationKind.REPAIR: "is repairing a member",
}


def format_holder(identity: str, kind: OperationKind, operation_id: str) -> str:
    """Return a holder string such as `ann@laptop/7 (rollout 20260101-120000-ab12)`."""
    return f"{identity} ({kind} {operation_id})"


def generate_run_id(timestamp: float) -> str:
    """Return a unique id for a run, drill or rollout, such as `20260101-120000-ab12`."""
    return f"{time.strftime('%Y%m%d-%H%M%S', time.gmtime(timestamp))}-{secrets.token_hex(2)}"


class HolderIdentity(NamedTuple):
    """The parts of a Lease's holder string."""

    identity: str
    """The user, machine and process, such as `ann@laptop/7`."""
    operation: str
    """The operation, such as `rollout 20260101-120000-ab12`. Only the run id for a maintenance, and "" if absent."""

    @property
    def machine(self) -> str:
        """The host name, or all of `identity` if that does not have the form `user@host/pid`."""
        _, _, host_and_pid = self.identity.partition("@")
        host, _, _ = host_and_pid.rpartition("/")
        return host or self.identity


def parse_holder(holder: str) -> HolderIdentity:
    identity, _, operation = holder.removesuffix(")").partition(" (")
    return HolderIdentity(identity, operation)


def parse_operation_kind(holder: str) -> OperationKind | None:
    """Return the holder's kind of operation, or None for a maintenance or a kind unknown to this version."""
    label = parse_holder(holder).operation.partition(" ")[0]
    return next((kind for kind in OperationKind if kind == label), None)


def describe_lease(lease: Lease) -> str:
    return f"Lease {lease.namespace}/{lease.name or LEASE_NAME}"


def observe_lease(previous: LeaseObservation | None, lease: Lease, now: float) -> LeaseObservation:
    """Return the updated observation, which keeps its start time while the resourceVersion is unchanged."""
    if previous is not None:
        previous_version, _ = previous
        if previous_version == lease.resource_version:
            return previous
    return lease.resource_version, now


def is_lease_expired(lease: Lease, unchanged_since: float, now: float) -> bool:
    """Return whether the Lease has been observed unchanged for its whole duration."""
    return now - unchanged_since >= (lease.duration or LEASE_SECONDS)


def describe_holder(lease: Lease | None, own_holder: str = "") -> str:
    """Describe the Lease's holder, or return "" if it is unheld or held by `own_holder`.

    Only watching the Lease can show whether the holder is alive.
    """
    if lease is None or lease.holder in ("", own_holder):
        return ""
    kind = parse_operation_kind(lease.holder)
    if kind is None:
        return f"{lease.holder} holds {describe_lease(lease)}"
    return f"{parse_holder(lease.holder).identity} {OPERATION_DESCRIPTIONS[kind]} and holds {describe_lease(lease)}"


def unfinished_run_reason(lease: Lease, run_id: str) -> str:
    """Return why another unfinished run keeps run `run_id` from acquiring this Lease, or "" if none does.

    This applies even if the Lease has no live holder.
    """
    lease_run_id = lease.annotations.get(RUN_ANNOTATION, "")
    payload = lease.annotations.get(STATE_ANNOTATION)
    if lease_run_id == run_id:
        return ""

    if payload is None:
        primary_namespace = lease.annotations.get(PRIMARY_NAMESPACE_ANNOTATION, "")
        where_command = command_hints.format_zktui("where", namespace=primary_namespace)
        reason = f"{describe_lease(lease)} belongs to unfinished run {lease_run_id}. For details: {where_command}"
        return reason if primary_namespace and lease.holder else ""

    try:
        header = decode_header(payload)
    except LeaseRecordError as error:
        where_command = command_hints.format_zktui("where", namespace=lease.namespace)
        return f"{describe_lease(lease)} belongs to run {lease_run_id}. {error} For details: {where_command}"
    if header.status.has_ended:
        return ""

    # One read cannot show whether the owner is alive, so suggest nothing that would take the run from them.
    where_command = command_hints.format_zktui("where", namespace=lease.namespace)
    owner = parse_holder(header.who).identity
    return f"Run {header.run} by {owner} is unfinished, and may still be active. For details: {where_command}"
