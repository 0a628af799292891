"""The stop for a restart that can split an ensemble, or of a member of one that has split.

No option waives it, unless it rests on a voter list that is only assumed.
"""

from collections.abc import Collection, Iterable, Sequence

from zktui.core.advice.command_hints import format_kubectl
from zktui.core.diagnosis.rules.splits import (
    SPLIT_CAUTION,
    SPLIT_NEXT_STEP,
    TWO_LEADERS,
    describe_sides,
    format_export_command,
)
from zktui.core.diagnosis.split_forecast import SplitRisk, StartsFrom, forecast_split
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import resolve_voter_view
from zktui.core.zookeeper.quorum_verifier import format_voters
from zktui.core.zookeeper.two_leaders import Side, find_sides
from zktui.core.zookeeper.types import Ensemble, parse_ordinal
from zktui.safety.model.finding import Finding, FindingLevel, format_acknowledgment
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.structs import replace
from zktui.util.text import capitalize_first, join_names, summarize_names

SPLIT_CODE = "split-possible"
ASSUMED_SPLIT_CODE = "voter-list-assumed"
FINAL_SPLIT_CODES = frozenset({SPLIT_CODE, TWO_LEADERS})
"""The stops that nothing waives."""

_STARTS_FROM = {
    Restart.CONTAINER: StartsFrom.OWN_SPEC,
    Restart.EVICTION: StartsFrom.PARTITION,
    Restart.UPDATE: StartsFrom.NEWEST_TEMPLATE,
}
_ONE_AT_A_TIME = "Add or remove only one voter at a time, and restart all members after each"


def list_sides(snapshot: ClusterSnapshot, ensemble: Ensemble) -> tuple[Side, ...]:
    return find_sides(snapshot.list_members(ensemble), snapshot.get_config(ensemble), snapshot.at)


def find_two_leaders_stop(snapshot: ClusterSnapshot, ensemble: Ensemble) -> Finding | None:
    sides = list_sides(snapshot, ensemble)
    if not sides:
        return None
    text = f"{ensemble.namespace}/{ensemble.name} has split, and each side accepts writes: {describe_sides(sides)}"
    command = format_export_command(ensemble, sides)
    remedy = f"{SPLIT_CAUTION} {capitalize_first(SPLIT_NEXT_STEP)}. To export them: {command}"
    return Finding(FindingLevel.STOP, text, remedy, TWO_LEADERS, command=command, ensemble=ensemble.key)


def find_split_stop(
    snapshot: ClusterSnapshot,
    ensemble: Ensemble,
    pods: Sequence[Pod],
    restart: Restart,
    acknowledged: Collection[str] = (),
) -> Finding | None:
    """Return the stop for restarting these members. One that is acknowledged becomes a warning."""
    if stop := find_two_leaders_stop(snapshot, ensemble):
        return stop

    ensemble = _refresh_statefulsets(snapshot, ensemble)
    risk = forecast_split(
        ensemble,
        snapshot.list_members(ensemble),
        snapshot.get_config(ensemble),
        config_maps={key: read.value for key, read in snapshot.config_maps.items() if read.value is not None},
        restarted={pod.uid for pod in pods},
        starts_from=_STARTS_FROM[restart],
    )
    if risk is None:
        return None

    text = _describe_risk(ensemble, pods, risk)
    if not risk.is_assumed:
        remedy, command = _describe_way_back(snapshot, ensemble)
        return Finding(FindingLevel.STOP, text, remedy, SPLIT_CODE, command=command, ensemble=ensemble.key)

    remedy = (
        f"{_ONE_AT_A_TIME}. If you have checked that the old and the new list differ by at most one voter, "
        f"use --acknowledge {ASSUMED_SPLIT_CODE}"
    )
    level = FindingLevel.WARN if ASSUMED_SPLIT_CODE in acknowledged else FindingLevel.STOP
    return replace(Finding.to_acknowledge(level, text, remedy, ASSUMED_SPLIT_CODE), ensemble=ensemble.key)


def find_split_gate(
    snapshot: ClusterSnapshot, ensemble: Ensemble, pod: Pod, restart: Restart, acknowledged: Collection[str]
) -> Gate | None:
    """Return the closed quorum gate while the stop holds."""
    stop = find_split_stop(snapshot, ensemble, (pod,), restart, acknowledged)
    if stop is None or stop.level is not FindingLevel.STOP:
        return None
    return Gate(
        GateName.QUORUM,
        GateStatus.BLOCKED,
        stop.text,
        snapshot.at,
        remedy=stop.remedy,
        command=stop.command,
        final=True,
        resume_flags=format_acknowledgment(stop.code) if stop.needs_acknowledgment else (),
    )


def describe_split_ending(stop: Finding) -> str:
    """Return the sentences with which an operation ends at this stop. They do not end in a command."""
    if not stop.command:
        return f"{stop.text}. {stop.remedy}"
    advice = SPLIT_CAUTION if stop.code == TWO_LEADERS else "No option waives this, so restart no member."
    return f"{stop.text}. {advice.removesuffix('.')}"


def find_final_stop(findings: Iterable[Finding]) -> Finding | None:
    return next((finding for finding in findings if finding.code in FINAL_SPLIT_CODES), None)


def _refresh_statefulsets(snapshot: ClusterSnapshot, ensemble: Ensemble) -> Ensemble:
    if ensemble.owner_groups:
        groups = tuple(_refresh_statefulsets(snapshot, group) for group in ensemble.owner_groups)
        return replace(ensemble, owner_groups=groups)
    return replace(ensemble, statefulset=snapshot.get_statefulset(ensemble).value or ensemble.statefulset)


def _describe_risk(ensemble: Ensemble, pods: Sequence[Pod], risk: SplitRisk) -> str:
    subject = f"Restarting {summarize_names(sorted(pod.name for pod in pods))}"
    name = f"{ensemble.namespace}/{ensemble.name}"
    views = sorted(risk.lists, key=lambda view: (len(view.voters), sorted(view.voters)))
    lists = join_names(dict.fromkeys(f"({format_voters(view)})" for view in views))
    first, *others = (join_names(risk.names[myid] for myid in sorted(ids)) for ids in risk.split.quorums)

    if risk.split.lacks_data:
        effect = f"{first} could elect a leader without having the data"
    else:
        effect = f"{first} could elect one leader, and {others[0]} another"
    if risk.is_assumed:
        unknown = "Not every voter list is known"
        return f"{subject} may split {name}. {unknown}. If the servers have the lists {lists}, {effect}"
    return f"{subject} can split {name}. With the voter lists {lists}, {effect}"


def _describe_way_back(snapshot: ClusterSnapshot, ensemble: Ensemble) -> tuple[str, str]:
    """Return the remedy, and the command at its end if it has one."""
    replicas = _count_original_members(snapshot, ensemble)
    if replicas is None:
        way_back = "To get back, restore the earlier voter list, and the number of replicas that goes with it"
        return f"No option waives this. {way_back}. {_ONE_AT_A_TIME}", ""

    arguments = ("scale", f"statefulset/{ensemble.name}", f"--replicas={replicas}")
    command = format_kubectl(*arguments, namespace=ensemble.namespace)
    way_back = (
        f"To get back, restart no member: scale to {replicas}, restore the earlier voter list, and delete the PVCs "
        "of the pods that this removes"
    )
    return f"No option waives this. {way_back}. {_ONE_AT_A_TIME}. To scale back: {command}", command


def _count_original_members(snapshot: ClusterSnapshot, ensemble: Ensemble) -> int | None:
    """Return the size of the leader's list, if scaling down to that keeps exactly its voters, and all of them serve."""
    config = snapshot.get_config(ensemble)
    leader = snapshot.find_leader(ensemble)
    if config is None or leader is None or not ensemble.is_statefulset:
        return None

    members = snapshot.list_members(ensemble)
    voters = next(resolve_voter_view(member, config).voters for member in members if member.pod.key == leader.pod)
    statefulset = ensemble.statefulset
    kept = (member for member in members if parse_ordinal(member.pod.name) < statefulset.first_ordinal + len(voters))
    serving = {member.myid for member in kept if member.report.has_serving_role and member.myid is not None}
    has_observers = len(config.voters) < len(config.servers)
    is_grown = 0 < len(voters) < statefulset.replicas and not has_observers
    return len(voters) if is_grown and frozenset(serving) == voters else None
