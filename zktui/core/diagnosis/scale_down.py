"""Explains a quorum that was lost because a StatefulSet was scaled below its voter list."""

from collections.abc import Collection, Sequence

from zktui.core.advice.command_hints import format_kubectl
from zktui.core.diagnosis.culprits import Culprit
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.problem import Cause
from zktui.core.diagnosis.voter_list import find_leftover_voters, get_pod_name, is_group_host
from zktui.core.kube.manager_profiles import Setting, build_patch_arguments
from zktui.core.kube.managers import find_operator
from zktui.core.zookeeper.types import Ensemble, parse_ordinal
from zktui.util.text import join_names


def explain_scale_down(needed: Collection[str], facts: Facts) -> Culprit | None:
    """Return the scale-down, if it has removed one of the `needed` members."""
    view = facts.view
    leftovers = find_leftover_voters(view.ensemble, view.members, view.config)
    for group in view.ensemble.parts:
        removed = tuple(get_pod_name(voter.host) for voter in leftovers if is_group_host(group, voter.host))
        if any(name in needed for name in removed):
            return Culprit(cause=_build_cause(group, removed, facts), members=removed)
    return None


def _build_cause(group: Ensemble, names: Sequence[str], facts: Facts) -> Cause:
    statefulset = group.statefulset
    replicas = max(map(parse_ordinal, names)) + 1 - statefulset.first_ordinal
    still_vote = "is still a voter" if len(names) == 1 else "are still voters"
    next_step, command = _advise_on_scaling_back(group, replicas)

    evidence: list[str] = []
    is_any_unready = any(not member.pod.ready for member in facts.members if group.owns(member.pod))
    if statefulset.pod_management == "OrderedReady" and is_any_unready:
        evidence.append("With OrderedReady, the StatefulSet creates a pod only when those before it are Ready")
    return Cause(
        reason="ScaledDown",
        text=f"{group.owner_names[0]} was scaled down to {statefulset.replicas}, but {join_names(names)} {still_vote}",
        evidence=tuple(evidence),
        next_step=next_step,
        command=command,
    )


def _advise_on_scaling_back(group: Ensemble, replicas: int) -> tuple[str, str | None]:
    """Return the next step and its command. An operator would revert a direct change."""
    statefulset = group.statefulset
    operator = find_operator(None, statefulset.template_labels, statefulset.owner)
    if operator is None:
        command = format_kubectl("scale", group.owner_names[0], f"--replicas={replicas}", namespace=group.namespace)
        return f"scale it back to {replicas} replicas.", command

    profile = operator.profile
    field = profile.fields.get(Setting.REPLICAS)
    if field is None:
        return f"scale it back to {replicas} replicas through {operator}.", None
    command = None
    if profile.resource:
        arguments = build_patch_arguments(profile.resource, operator.name, field, replicas)
        command = format_kubectl(*arguments, namespace=group.namespace)
    return f"set {field} back to {replicas} in {operator}.", command
