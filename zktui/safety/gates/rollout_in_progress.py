"""Detection of StatefulSet updates that conflict with moving the StatefulSet's pods.

The controller replaces pods without consulting any PDB. It leaves pods below the partition alone, and recreates them
with their existing revision.
"""

from collections.abc import Sequence

from zktui.core.advice import command_hints
from zktui.core.diagnosis.rules.splits import can_advise_resuming
from zktui.core.kube.objects import Pod, StatefulSet
from zktui.core.zookeeper.ensemble_health import judge_health
from zktui.core.zookeeper.quorum import evaluate_quorum
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member, parse_ordinal
from zktui.safety.lease.holder import OperationKind, describe_holder, parse_operation_kind
from zktui.safety.model.finding import UPDATE_HELD_CODE, UPDATING_CODE, Finding, FindingLevel, format_acknowledgment
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.recreation import describe_update_in_progress, format_rollout_status_command
from zktui.util.structs import replace
from zktui.util.text import summarize_names


def describe_active_update(statefulset: StatefulSet, pods: Sequence[Pod]) -> str:
    """Describe the update in which the controller is replacing pods or will do so unprompted. Return "" if none.

    An undone update has no newer revision than the previous one, so only the pods show that replacements remain.
    """
    is_rolling = statefulset.update_strategy == "RollingUpdate"
    first_updated = statefulset.first_ordinal + statefulset.partition
    outdated = list_outdated_pods(statefulset, pods)
    has_pending_pods = is_rolling and any(parse_ordinal(pod.name) >= first_updated for pod in outdated)
    if not has_pending_pods and not statefulset.is_updating:
        return ""
    return f"Rolling update in progress ({statefulset.updated_replicas}/{statefulset.replicas} updated)"


def describe_paused_update(statefulset: StatefulSet, pods: Sequence[Pod]) -> str:
    """Describe the update that the partition holds back. Return "" if there is no update or it is progressing."""
    outdated = list_outdated_pods(statefulset, pods)
    if statefulset.update_strategy != "RollingUpdate" or not outdated or describe_active_update(statefulset, pods):
        return ""
    names = summarize_names(pod.name for pod in outdated)
    return f"Rolling update paused at partition {statefulset.partition} ({names} not updated)"


def find_outdated_pods(
    snapshot: ClusterSnapshot, ensemble: Ensemble, group: Ensemble, *, was_updating: bool
) -> list[Pod] | None:
    """Return the pods that the group's rolling update has yet to replace, or None if no update is in progress.

    Only an outdated pod proves that an update has begun, because the StatefulSet's counts also change with an eviction.
    One that has begun lasts until the controller completes it. If a read has failed, `was_updating` still holds.
    """
    observation = snapshot.pods.get(ensemble.key)
    statefulset = snapshot.get_statefulset(group)
    is_known = group.controller is not None or statefulset.value is not None or statefulset.absent
    if observation is None or observation.value is None or not is_known:
        return [] if was_updating else None

    pods = [pod for pod in snapshot.get_member_pods(ensemble) if group.owns(pod)]
    if group.controller is not None:
        return pods if describe_update_in_progress(group, pods) else None

    spec = statefulset.value
    if spec is None or spec.update_strategy != "RollingUpdate" or not spec.update_revision:
        return None
    first = spec.first_ordinal + spec.partition
    outdated = [
        pod for pod in pods if pod.revision not in ("", spec.update_revision) and parse_ordinal(pod.name) >= first
    ]
    is_completing = was_updating and not spec.partition and spec.current_revision != spec.update_revision
    return outdated if outdated or is_completing else None


def list_outdated_pods(statefulset: StatefulSet, pods: Sequence[Pod]) -> tuple[Pod, ...]:
    newest = statefulset.update_revision
    if not newest:
        return ()
    return tuple(pod for pod in pods if pod.revision and pod.revision != newest and not pod.is_terminating)


def describe_rollout_holder(snapshot: ClusterSnapshot, ensemble: Ensemble) -> str:
    """Describe the holder of the Lease if it is running a rollout, else return ""."""
    observation = snapshot.leases.get(ensemble.namespace)
    lease = observation.value if observation is not None else None
    is_rollout = lease is not None and parse_operation_kind(lease.holder) is OperationKind.ROLLOUT
    return describe_holder(lease) if is_rollout else ""


def list_health_flags(ensemble: Ensemble, members: Sequence[Member], config: EnsembleConfig | None) -> tuple[str, ...]:
    """Return the arguments that a rollout needs while the ensemble is not healthy."""
    # At the time of the oldest reply, none of them is stale.
    polled_at = min((member.report.at for member in members if member.report.has_serving_role), default=0.0)
    fault = judge_health(ensemble, members, evaluate_quorum(members, config, polled_at))
    return format_acknowledgment(fault) if members and fault is not None else ()


def format_continue_command(
    verb: str, ensemble: Ensemble, members: Sequence[Member], config: EnsembleConfig | None
) -> str:
    """Return `zktui rollout resume` or `undo`, with the code that both need while the ensemble is not healthy."""
    flags = list_health_flags(ensemble, members, config)
    return command_hints.format_zktui("rollout", verb, ensemble.statefulset.name, *flags, namespace=ensemble.namespace)


def check_update(snapshot: ClusterSnapshot, ensemble: Ensemble, group: Ensemble) -> Finding | None:
    """Return the finding on an update that is automatic, driven by a zktui rollout, or paused and unattended."""
    name = f"{ensemble.namespace}/{ensemble.name}"
    pods = [pod for pod in snapshot.get_member_pods(ensemble) if group.owns(pod)]
    if group.controller is not None:
        update = describe_update_in_progress(group, pods)
        if not update:
            return None
        command = format_rollout_status_command(group)
        return Finding(FindingLevel.STOP, f"{name}: {update}", command, code=UPDATING_CODE, command=command)

    observation = snapshot.get_statefulset(group)
    if observation.value is None:
        return Finding(FindingLevel.STOP, observation.reason, code="statefulset-unknown")

    statefulset = observation.value
    active = describe_active_update(statefulset, pods)
    paused = describe_paused_update(statefulset, pods)
    holder = describe_rollout_holder(snapshot, ensemble)
    if holder and (active or paused):
        command = command_hints.format_zktui("rollout", "status", statefulset.name, namespace=statefulset.namespace)
        text = f"{name} is being updated: {holder}. No member is stopped until the rollout has finished"
        return Finding(FindingLevel.WARN, text, command, code=UPDATING_CODE, command=command)
    if active:
        text = f"{name} has a rolling update in progress, which deletes pods regardless of PDBs"
        command = command_hints.format_kubectl(
            "rollout", "status", f"sts/{statefulset.name}", namespace=statefulset.namespace
        )
        return Finding(FindingLevel.STOP, text, command, code=UPDATING_CODE, command=command)
    if paused:
        text = f"{name}: {paused}. Evicted members keep their revision"
        members = [member for member in snapshot.list_members(ensemble) if group.owns(member.pod)]
        current = replace(ensemble, statefulset=statefulset)
        config = snapshot.get_config(ensemble)
        if not can_advise_resuming(current, members, config):
            remedy = "Do not resume it, because the voter lists allow two leaders"
            return Finding(FindingLevel.WARN, text, remedy, code=UPDATE_HELD_CODE)
        resume_command = format_continue_command("resume", current, members, config)
        undo = "" if statefulset.update_revision == statefulset.current_revision else " (or undo the update)"
        return Finding(
            FindingLevel.WARN, text, f"{resume_command}{undo}", code=UPDATE_HELD_CODE, command=resume_command
        )
    return None
