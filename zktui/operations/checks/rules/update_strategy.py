"""Chapter 8, continued: check how the members' controllers replace their pods.

Sources: apps/v1 StatefulSet (a rolling update ignores PDBs, and starts at the highest ordinal) and Deployment
(RollingUpdate creates the new pod before the old one has terminated, and Recreate creates it afterwards).
"""

from collections.abc import Iterator

from zktui.core.diagnosis.rules.splits import can_advise_resuming
from zktui.core.kube.manager_profiles import Setting
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured, get_bool, get_int, get_text
from zktui.core.zookeeper.types import Ensemble, ServerMode, parse_ordinal
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import WHOLE_ENSEMBLE, Chapter, Check, CheckEvidence, CheckResult
from zktui.operations.checks.rules.fixes import (
    build_patch_command,
    describe_fix,
    format_owners,
    is_operator_managed,
    list_group_pods,
    list_groups_by_kind,
    list_patchable_groups,
)
from zktui.operations.checks.rules.storage import list_resync_flags
from zktui.safety.gates.rollout_in_progress import format_continue_command

ROLLING_KINDS = ("StatefulSet", "Deployment")


def check_revisions(inventory: Inventory) -> Check:
    """Check that all members run the newest template, and that no update is held back."""
    groups = list_groups_by_kind(inventory, *ROLLING_KINDS)

    def iter_evidence() -> Iterator[CheckEvidence]:
        for group in groups:
            controller = inventory.get_controller(group)
            if controller.value is None:
                yield CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, controller.reason)
            elif group.controller is None:
                yield _evaluate_partition(group, controller.value, with_name=len(groups) > 1)
                pods = list_group_pods(inventory, group)
                if group.statefulset.replicas and not pods:
                    yield CheckEvidence(
                        WHOLE_ENSEMBLE, CheckResult.UNKNOWN, f"{group.owner_names[0]} has no pods to check"
                    )
                newest = get_text(controller.value, "status", "updateRevision")
                for pod in pods:
                    yield _evaluate_revision(pod, newest)
            else:
                yield _evaluate_deployment_status(group, controller.value)

    fix_note = ""
    if not can_advise_resuming(inventory.ensemble, inventory.members, inventory.config.value):
        fix_note = " Do not finish it, because the voter lists allow two leaders."
    elif inventory.ensemble.is_statefulset and not is_operator_managed(inventory):
        resume = _format_rollout_command("resume", inventory)
        undo = _format_rollout_command("undo", inventory)
        fix_note = f" To finish the rollout, run `{resume}`. To roll back, run `{undo}`."

    owners = format_owners(inventory.ensemble.parts)
    return Check(
        code="process.update",
        chapter=Chapter.PROCESS,
        title="Rollout status",
        evidence=tuple(iter_evidence()),
        advice=(
            "A rollout is unfinished. Any member that is recreated, for example by a drain, may start with the new "
            f"template.{fix_note}"
        ),
        manual_command="kubectl rollout status sts/zk; kubectl rollout history sts/zk",
        inapplicable_reason="" if groups else f"Kubernetes keeps no revisions of {owners}",
    )


def _format_rollout_command(verb: str, inventory: Inventory) -> str:
    command = format_continue_command(verb, inventory.ensemble, inventory.members, inventory.config.value)
    return " ".join((command, *list_resync_flags(inventory)))


def _evaluate_partition(group: Ensemble, statefulset: Unstructured, *, with_name: bool) -> CheckEvidence:
    partition = get_int(statefulset, "spec", "updateStrategy", "rollingUpdate", "partition") or 0
    first_ordinal = get_int(statefulset, "spec", "ordinals", "start") or 0
    prefix = f"{group.owner_names[0]}: " if with_name else ""
    if not partition:
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, f"{prefix}no partition set")
    message = f"{prefix}the partition holds back ordinals below {first_ordinal + partition}"
    return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.WARN, message)


def _evaluate_revision(pod: Pod, newest: str) -> CheckEvidence:
    if not newest or not pod.revision:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, "revision unknown")
    if pod.revision == newest:
        return CheckEvidence(pod.name, CheckResult.PASS, f"up to date (revision {newest})")
    return CheckEvidence(pod.name, CheckResult.WARN, f"outdated (revision {pod.revision}, latest {newest})")


def _evaluate_deployment_status(group: Ensemble, deployment: Unstructured) -> CheckEvidence:
    """Evaluate a Deployment by its controller's count of the pods with the newest template."""
    owner = group.owner_names[0]
    desired = get_int(deployment, "spec", "replicas")
    if desired is None:
        desired = 1
    updated = get_int(deployment, "status", "updatedReplicas") or 0
    observed_generation = get_int(deployment, "status", "observedGeneration") or 0

    if get_bool(deployment, "spec", "paused"):
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.WARN, f"{owner} is paused; changes are not rolled out")
    if observed_generation < (get_int(deployment, "metadata", "generation") or 0):
        return CheckEvidence(
            WHOLE_ENSEMBLE, CheckResult.WARN, f"{owner} has a change that its controller has not seen yet"
        )
    result = CheckResult.PASS if updated >= desired else CheckResult.WARN
    return CheckEvidence(WHOLE_ENSEMBLE, result, f"{owner}: {updated}/{desired} pods up to date")


def check_update_strategy(inventory: Inventory) -> Check:
    """Check what an update would do to the leader and the quorum."""
    groups = list_groups_by_kind(inventory, *ROLLING_KINDS)

    def iter_evidence() -> Iterator[CheckEvidence]:
        for group in groups:
            controller = inventory.get_controller(group)
            if controller.value is None:
                yield CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, controller.reason)
            elif group.controller is not None:
                yield _evaluate_deployment_strategy(group, controller.value)
            else:
                yield from _evaluate_statefulset_strategy(inventory, group, controller.value)
        if len(groups) > 1 and not is_operator_managed(inventory):
            message = "update independently; changing them together stops several members"
            yield CheckEvidence(WHOLE_ENSEMBLE, CheckResult.WARN, f"{format_owners(groups)} {message}")

    if not inventory.ensemble.is_statefulset:
        remedy = "Update one controller at a time, and let it stop each server before it starts the next."
    elif is_operator_managed(inventory):
        remedy = "Keep maxUnavailable at 1."
    else:
        remedy = "Keep maxUnavailable at 1. An update through zktui checks quorum before each restart."

    surging = [group for group in groups if _allows_surge(group, inventory.get_controller(group).value)]
    patchable = list_patchable_groups(inventory)
    owners = format_owners(inventory.ensemble.parts)
    return Check(
        code="process.strategy",
        chapter=Chapter.PROCESS,
        title="Update strategy",
        evidence=tuple(iter_evidence()),
        advice=(
            f"A rolling update ignores the PDB and quorum. {describe_fix(inventory, Setting.UPDATE_STRATEGY, remedy)}"
        ),
        fix_commands=tuple(_build_recreate_command(group) for group in surging if group in patchable),
        manual_command="kubectl get sts zk -o yaml",
        inapplicable_reason="" if groups else f"the update order is controlled by the owner of {owners}",
    )


def _build_recreate_command(group: Ensemble) -> str:
    name = group.owner_names[0].partition("/")[2]
    change = {"spec": {"strategy": {"type": "Recreate", "rollingUpdate": None}}}
    return build_patch_command(group.namespace, "deployment", name, change)


def _allows_surge(group: Ensemble, deployment: Unstructured | None) -> bool:
    if group.controller is None or deployment is None or get_text(deployment, "spec", "strategy", "type") == "Recreate":
        return False
    return get_text(deployment, "spec", "strategy", "rollingUpdate", "maxSurge") not in ("0", "0%")


def _evaluate_deployment_strategy(group: Ensemble, deployment: Unstructured) -> CheckEvidence:
    owner = group.owner_names[0]
    if _allows_surge(group, deployment):
        message = f"{owner} uses RollingUpdate with surge, so two servers briefly run with the same myid"
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.WARN, message)
    return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, f"{owner} stops the old server before it starts the new one")


def _evaluate_statefulset_strategy(
    inventory: Inventory, group: Ensemble, statefulset: Unstructured
) -> Iterator[CheckEvidence]:
    prefix = f"{group.owner_names[0]}: " if inventory.ensemble.owner_groups else ""
    kind = get_text(statefulset, "spec", "updateStrategy", "type") or "RollingUpdate"
    if kind == "OnDelete":
        message = f"{prefix}OnDelete: pods are not restarted automatically"
        if inventory.ensemble.is_statefulset:
            message += "; zktui restarts the leader last"
        yield CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, message)
        return

    max_unavailable = get_text(statefulset, "spec", "updateStrategy", "rollingUpdate", "maxUnavailable")
    if max_unavailable not in ("", "1"):
        message = f"{prefix}RollingUpdate with maxUnavailable {max_unavailable} can stop several members at once"
        yield CheckEvidence(WHOLE_ENSEMBLE, CheckResult.FAIL, message)
    if get_text(statefulset, "spec", "podManagementPolicy") == "Parallel":
        message = f"{prefix}RollingUpdate with Parallel restarts all outdated pods that are not Ready at once"
        if inventory.ensemble.is_statefulset:
            message += "; zktui restarts them one at a time"
        yield CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, message)

    elections = _predict_elections(inventory, group)
    if elections is not None:
        yield elections


def _predict_elections(inventory: Inventory, group: Ensemble) -> CheckEvidence | None:
    """Report when a rolling update of the group restarts the leader. Return None if another group has the leader."""
    members = [member for member in inventory.members if group.owns(member.pod)]
    leader = next((member for member in members if member.report.mode is ServerMode.LEADER), None)
    if leader is not None:
        lowest_ordinal = min(parse_ordinal(member.pod.name) for member in members)
        if parse_ordinal(leader.pod.name) == lowest_ordinal:
            message = "the leader restarts last in a rolling update"
        else:
            message = "the leader restarts before other members in a rolling update, causing extra elections"
        return CheckEvidence(leader.pod.name, CheckResult.PASS, message)

    for member in members:
        if member.report.mode is ServerMode.STANDALONE:
            return CheckEvidence(member.pod.name, CheckResult.WARN, "standalone server; every update causes an outage")
    if not any(member.report.mode is ServerMode.LEADER for member in inventory.members):
        return CheckEvidence(WHOLE_ENSEMBLE, CheckResult.UNKNOWN, "no leader is known; cannot predict the elections")
    return None
