"""The `agents` node check: a node's DaemonSet and static pods are Ready, and stay so.

A container without a readiness probe is Ready whenever it runs, so one read cannot tell a healthy agent from one that
crashes every few seconds. `ready_for` has the seconds for which each pod, by UID, has been Ready with its containers.
"""

from collections.abc import Iterable, Mapping, Sequence

from zktui.core.kube.objects import Node, Pod, PodSpec
from zktui.maintenance.model.node_checks import Agent, Baseline, CheckStatus, NodeCheckResult, ReadyPeriod, WaitReason
from zktui.maintenance.model.options import NodeCheck
from zktui.maintenance.rules.node_checks import NOT_RECORDED, build_result, describe_unready
from zktui.safety.gates.foreign_disruptions import is_lifecycle_taint
from zktui.safety.gates.no_rollout import is_up
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, Pods
from zktui.safety.snapshot.scheduling.node_filters import node_affinity_reason, taint_reason
from zktui.util.structs import replace
from zktui.util.text import format_age

STABLE_SECONDS = 10.0
STABLE_SECONDS_AFTER_EXIT = 60.0
BACKOFF_RESET = 600.0
"""Seconds that a container must have run for the kubelet not to count its exit as part of a crash loop."""


def identify_agent(pod: Pod) -> Agent | None:
    if pod.mirror:
        return Agent(pod.namespace, pod.name, is_static=True)
    if pod.owner is not None and pod.owner.kind == "DaemonSet":
        return Agent(pod.namespace, pod.owner.name)
    return None


def _find_agent_pods(agent: Agent, pods: Pods) -> list[Pod]:
    return [pod for pod in pods if identify_agent(pod) == agent.identity]


def _get_latest_start(pod: Pod) -> float:
    return max((at for _, at in pod.start_times), default=0.0)


def is_crash_looping(pod: Pod, timestamp: float) -> bool:
    """Return whether a container has exited soon after its start, and has not run for long since."""
    crashed = (last.container for last in pod.exits if last.finished_at - last.started_at < BACKOFF_RESET)
    ages = (timestamp - (pod.get_start_time(container) or timestamp) for container in crashed)
    return any(age < STABLE_SECONDS_AFTER_EXIT for age in ages)


def has_just_started(pod: Pod, timestamp: float) -> bool:
    """Return whether the pod has not run for long enough to show that a crash loop is over."""
    return timestamp - _get_latest_start(pod) < STABLE_SECONDS_AFTER_EXIT


def is_healthy(pod: Pod, timestamp: float) -> bool:
    """Return whether the pod is Ready, and not merely between two crashes."""
    return is_up(pod) and not is_crash_looping(pod, timestamp)


def list_healthy_agents(node: Node, pods: Pods, timestamp: float) -> tuple[Agent, ...]:
    healthy: dict[Agent, Pod] = {}
    for pod in pods:
        agent = identify_agent(pod)
        if agent is not None and is_healthy(pod, timestamp):
            healthy[agent] = pod

    agents = (
        replace(
            agent,
            container_id=pod.container_id,
            boot_id=node.info.boot_id,
            started_at=_get_latest_start(pod),
            exits_after=max((last.started_at for last in pod.exits), default=0.0),
        )
        for agent, pod in healthy.items()
    )
    return tuple(sorted(agents, key=lambda agent: (agent.namespace, agent.name)))


def list_other_daemonsets(pods: Pods, known: Sequence[Agent]) -> tuple[Agent, ...]:
    """Return the DaemonSets that have a pod among these, except the known ones."""
    daemonsets = {agent for agent in map(identify_agent, pods) if agent is not None and not agent.is_static}
    others = daemonsets - {agent.identity for agent in known}
    return tuple(sorted(others, key=lambda agent: (agent.namespace, agent.name)))


def follow_container(agent: Agent, boot_id: str, pods: Pods) -> Agent:
    """Return the agent with the containers that have replaced its recorded ones during this boot, if any."""
    up = [pod for pod in _find_agent_pods(agent, pods) if is_up(pod)]
    if not up:
        return agent

    if all(pod.container_id != agent.container_id for pod in up):
        exits_after = _get_exit_cutoff(agent, boot_id)
        agent = replace(agent, container_id=up[0].container_id, boot_id=boot_id, exits_after=exits_after)
    if agent.boot_id == boot_id:
        agent = replace(agent, started_at=max(map(_get_latest_start, up)))
    return agent


def _get_exit_cutoff(agent: Agent, boot_id: str) -> float:
    """Return the start time up to which an exited container is no sign of a fault. A reboot ends every container."""
    return agent.exits_after if boot_id == agent.boot_id else agent.started_at


def extend_ready_period(period: ReadyPeriod | None, node: Node, pod: Pod, now: float) -> ReadyPeriod:
    """Return the period of a pod that is Ready now."""
    containers = (node.info.boot_id, pod.container_id, pod.start_times, pod.restarts, pod.ready_since)
    if period is not None and period.containers == containers:
        return period
    return ReadyPeriod(containers, since=now)


def list_bad_conditions(node: Node) -> tuple[str, ...]:
    """Return the true conditions that are known to be bad. Other programs add some that are true on a healthy node."""
    return tuple(name for name in node.pressures if name.endswith("Pressure") or name == "NetworkUnavailable")


def list_absent_daemonsets(agents: Iterable[Agent], pods: Pods) -> list[Agent]:
    """Return the DaemonSets without a pod that will run again. A graceful node shutdown leaves pods that have ended."""
    staying = tuple(pod for pod in pods if not pod.is_finished and not pod.is_terminating)
    return [agent for agent in agents if not agent.is_static and not _find_agent_pods(agent, staying)]


def check_agents(
    snapshot: ClusterSnapshot, node: Node, baseline: Baseline, ready_for: Mapping[str, float]
) -> NodeCheckResult:
    """Require the agents that were healthy to be so again, and the node to have no new bad condition."""
    if baseline.is_missing:
        return NodeCheckResult(NodeCheck.AGENTS, CheckStatus.NOT_CHECKED, NOT_RECORDED)
    problems = [
        WaitReason(f"the node has {name}") for name in list_bad_conditions(node) if name not in baseline.conditions
    ]
    problems += list_agent_problems(snapshot, node, baseline.agents, ready_for)
    success = "its DaemonSet and static pods are Ready again" if baseline.agents else ""
    return build_result(NodeCheck.AGENTS, problems, success)


def list_agent_problems(
    snapshot: ClusterSnapshot, node: Node, agents: Sequence[Agent], ready_for: Mapping[str, float]
) -> list[WaitReason]:
    read = snapshot.pods_by_node.get(node.name, Observation[Pods]())
    if read.value is None:
        return [WaitReason(read.reason)] if agents else []

    absent = list_absent_daemonsets(agents, read.value)
    unwanted = [agent for agent in absent if not _is_wanted(snapshot, node, agent)]
    chosen = {agent: _choose_pod(agent, node, read.value) for agent in agents if agent not in unwanted}

    problems: list[WaitReason] = []
    for agent, pod in chosen.items():
        if problem := _find_problem(agent, node, pod, ready_for):
            problems.append(problem)
    if problems:
        return problems

    is_stable = all(ready_for.get(pod.uid, 0.0) >= STABLE_SECONDS for pod in chosen.values() if pod is not None)
    return [] if is_stable else [WaitReason(f"each agent must stay Ready for {format_age(STABLE_SECONDS)}")]


def _is_wanted(snapshot: ClusterSnapshot, node: Node, agent: Agent) -> bool:
    """Return whether the DaemonSet may create a pod on the node, once that has no lifecycle taint."""
    template = snapshot.daemonsets.get((agent.namespace, agent.name), Observation[PodSpec]())
    if template.value is None:
        return not template.absent
    pod = Pod(agent.namespace, agent.name, uid="", spec=template.value)
    settled = replace(node, taints=tuple(taint for taint in node.taints if not is_lifecycle_taint(taint.key)))
    return not node_affinity_reason(pod, settled) and not taint_reason(pod, settled)


def _choose_pod(agent: Agent, node: Node, pods: Pods) -> Pod | None:
    """Return the pod by which the agent is judged: one that works, or else the newest."""

    def rank(pod: Pod) -> tuple[bool, bool, float]:
        is_working = is_up(pod) and not _is_stale(agent, node, pod)
        return is_working, not pod.is_terminating, pod.created_at or 0.0

    return max(_find_agent_pods(agent, pods), key=rank, default=None)


def _is_stale(agent: Agent, node: Node, pod: Pod) -> bool:
    """Return whether the pod's status is from before the reboot. The API shows that until the kubelet reports again."""
    return node.info.boot_id != agent.boot_id and bool(agent.container_id) and pod.container_id == agent.container_id


def _find_problem(agent: Agent, node: Node, pod: Pod | None, ready_for: Mapping[str, float]) -> WaitReason | None:
    if pod is None:
        name = f"{agent.namespace}/{agent.name}"
        text = f"static pod {name} is missing" if agent.is_static else f"DaemonSet {name} has no pod on the node"
        return WaitReason(text)

    name = f"pod {pod.namespace}/{pod.name}"
    cutoff = _get_exit_cutoff(agent, node.info.boot_id)
    crashes = (last for last in pod.exits if last.started_at > cutoff)
    last_crash = max(crashes, key=lambda crash: crash.finished_at, default=None)
    ready_seconds = ready_for.get(pod.uid, 0.0) if is_up(pod) else 0.0
    if last_crash is not None and ready_seconds < STABLE_SECONDS_AFTER_EXIT:
        state = f"Ready for {format_age(ready_seconds)}" if is_up(pod) else pod.status
        summary = f"{name} must stay Ready for {format_age(STABLE_SECONDS_AFTER_EXIT)} after a crash"
        return WaitReason(summary, f"{last_crash.container} exited with {last_crash.code}; {state}")

    if not is_up(pod):
        return describe_unready(pod)
    if _is_stale(agent, node, pod):
        return WaitReason(f"{name} has not restarted since the reboot")
    return None
