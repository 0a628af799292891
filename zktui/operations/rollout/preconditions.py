"""What a change of the workload needs besides the safety review, and the commands that continue a rollout."""

from collections.abc import Iterator

from zktui.core.advice import command_hints
from zktui.core.diagnosis.rules.splits import can_advise_resuming
from zktui.core.interfaces import NoResponse, Rejection, failure_reason
from zktui.core.zookeeper.ensemble_health import HealthFault
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.summary import NOT_FOUND_CODE, READ_FAILED_CODE
from zktui.safety.model.acknowledgment import require_acknowledgment
from zktui.safety.model.finding import (
    DISRUPTION_CODE,
    PERMISSION_CODE,
    UPDATE_HELD_CODE,
    UPDATING_CODE,
    Finding,
)
from zktui.safety.model.options import DEFAULT_OPTIONS, StopOptions
from zktui.safety.model.ways import Way
from zktui.safety.review.ensemble import check_ensemble
from zktui.util.structs import replace

_PASSING_CODES = frozenset({*HealthFault, DISRUPTION_CODE, UPDATING_CODE, UPDATE_HELD_CODE})
"""The codes for the state in which an operation began. The next command needs those for the state at its end."""


def format_rollout_command(verb: str, name: str, namespace: str, options: StopOptions = DEFAULT_OPTIONS) -> str:
    return command_hints.format_zktui("rollout", verb, name, *options.to_flags(), namespace=namespace)


def list_resume_stops(snapshot: RolloutSnapshot | None) -> tuple[Finding, ...]:
    """Return what the next rollout would have to acknowledge about the ensemble in this state."""
    if snapshot is None or snapshot.failed:
        return ()
    members = [member for member in snapshot.members if snapshot.is_outdated(member)] or snapshot.members
    pods = [member.pod for member in members]
    findings = check_ensemble(snapshot.cluster_snapshot, snapshot.ensemble, Way.REVISION, pods, DEFAULT_OPTIONS)
    return tuple(finding for finding in findings if finding.needs_acknowledgment)


def build_resume_options(snapshot: RolloutSnapshot | None, given: StopOptions = DEFAULT_OPTIONS) -> StopOptions:
    """Return the user's options as the next rollout needs them in this state."""
    lasting = replace(given, acknowledged=given.acknowledged - _PASSING_CODES)
    return lasting.acknowledge(stop.code for stop in list_resume_stops(snapshot))


def format_resume_command(snapshot: RolloutSnapshot) -> str:
    ensemble = snapshot.ensemble
    return format_rollout_command("resume", ensemble.name, ensemble.namespace, build_resume_options(snapshot))


def is_resumable(snapshot: RolloutSnapshot) -> bool:
    """Return whether a resume may be advised. One that a split rules out may not."""
    return can_advise_resuming(snapshot.ensemble, snapshot.members, snapshot.config)


def is_update_open(snapshot: RolloutSnapshot) -> bool:
    """Return whether members still run an older template."""
    return snapshot.statefulset.is_updating or any(snapshot.is_outdated(member) for member in snapshot.members)


def build_read_stop(reply: Rejection | NoResponse, subject: str) -> Finding:
    """Return the stop for a failed read of `subject`."""
    if isinstance(reply, Rejection) and reply.is_not_found:
        return Finding.to_block(NOT_FOUND_CODE, f"Cannot find {subject}", "Check the name and --namespace.")
    if isinstance(reply, Rejection) and reply.is_forbidden:
        return Finding.to_block(PERMISSION_CODE, reply.message)
    return Finding.to_block(READ_FAILED_CODE, f"Cannot read {subject}: {failure_reason(reply)}")


def check_earlier_rollout(snapshot: RolloutSnapshot, *, is_paused: bool, advice: str = "") -> Iterator[Finding]:
    """Yield the stop for a new rollout while another is unfinished. `advice` replaces the usual way on."""
    sts = snapshot.statefulset
    command = format_resume_command(snapshot) if is_resumable(snapshot) else ""
    if is_update_open(snapshot):
        paused = f" (paused at partition {sts.partition})" if sts.partition else ""
        undo = "" if sts.update_revision == sts.current_revision else " or undo"
        text = f"Another rollout is unfinished{paused}"
        if advice or not command:
            stop = Finding.to_block(UPDATING_CODE, text, advice)
        else:
            stop = Finding.to_block(UPDATING_CODE, text, f"Resume{undo} it first. To resume:", command)
        yield require_acknowledgment(stop, acknowledged=())
    elif is_paused and command:
        stop = Finding.to_block(UPDATE_HELD_CODE, "Rollouts are paused", "Resume first:", command)
        yield require_acknowledgment(stop, acknowledged=())
