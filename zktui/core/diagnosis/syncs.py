"""Explains a member that does not serve by its sync with the leader."""

from zktui.core.advice.command_hints import format_zktui
from zktui.core.diagnosis.exits import keeps_restarting
from zktui.core.diagnosis.facts import Activity, Facts
from zktui.core.diagnosis.problem import Cause
from zktui.core.health.history import SyncState
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Member
from zktui.util.text import format_duration

SYNCING = "Syncing"
SYNC_TIMEOUT = "SyncTimeout"


def explain_sync(member: Member, facts: Facts) -> Cause | None:
    pod = member.pod
    state = facts.health.history.syncs.get(pod.uid)
    if state is SyncState.TIMES_OUT:
        return _describe_timeout(facts)

    # A sync is part of every move. For a server that keeps being killed in it, the kill is the news.
    is_restarting = keeps_restarting(pod, facts.get_server_container(pod), facts.timestamp)
    if state is None or is_restarting or is_being_moved(pod, facts.activity):
        return None
    if facts.view.quorum.health is QuorumHealth.QUORUM:
        text = "still syncing with the leader"
    else:
        text = "the new leader waits for its followers to sync"
    return Cause(SYNCING, text, next_step="wait for the sync to finish. A restart would begin it again.")


def is_being_moved(pod: Pod, activity: Activity) -> bool:
    """Return whether a run or a rollout has taken the member down, and waits for it to rejoin."""
    name = (pod.namespace, pod.name)
    is_in_other_run = any(name in run.members_down for run in activity.active_runs)
    return is_in_other_run or name in activity.taken_down or name == activity.restarting


def _describe_timeout(facts: Facts) -> Cause:
    ensemble = facts.ensemble
    seconds = _find_init_seconds(facts)
    return Cause(
        SYNC_TIMEOUT,
        "the sync with the leader does not finish within initLimit",
        evidence=() if seconds is None else (f"initLimit × tickTime is {format_duration(seconds)}",),
        next_step="raise initLimit on all members, or speed up their network and disks.",
        command=format_zktui("incident", "--since", "10m", "--ensemble", ensemble.name, namespace=ensemble.namespace),
    )


def _find_init_seconds(facts: Facts) -> float | None:
    """Return initLimit × tickTime, unless either setting would have to be assumed."""
    config = facts.view.config
    for timing in (config.timing if config is not None else None, facts.ensemble.declared_timing):
        if timing is not None and timing.init_limit is not None and timing.tick_time is not None:
            return timing.init_limit * timing.tick_time / 1000
    return None
