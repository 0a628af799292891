"""The checks that must pass on a fresh snapshot right before the --exec command starts."""

from collections.abc import Iterable, Sequence

from msgspec import Struct

from zktui.core.kube.labels import parse_selector
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.plan import DrainAction, PodDrainVerdict
from zktui.maintenance.model.run import NodeRun
from zktui.maintenance.rules.drain_filters import DAEMONSET_UNKNOWN_CODE, evaluate_pod
from zktui.maintenance.rules.waived_ensembles import is_waived
from zktui.maintenance.state.run_state import StepContext, find_node, is_node_gone
from zktui.safety.model.unknown_servers import find_server_evidence, is_related


class ExecVerdict(Struct, frozen=True):
    """The command may start if there is neither a blocker nor an undrained pod."""

    blocker: str = ""
    undrained: tuple[Pod, ...] = ()
    """The pods that the drain would evict or refuse."""
    tolerated: tuple[Pod, ...] = ()
    """The replacements of evicted pods that may stay, because evicting them would only bring the next."""


def check_exec(ctx: StepContext) -> ExecVerdict:
    """Decide whether the command may start on the current node. Unknown evidence blocks it."""
    if blocker := _check_node(ctx):
        return ExecVerdict(blocker)

    observation = ctx.snapshot.pods_by_node.get(ctx.node.name)
    if observation is None or observation.value is None or not observation.is_fresh(ctx.now):
        read_error = observation.reason if observation is not None else ""
        return ExecVerdict(read_error or "pod data is stale")

    verdicts = _list_evictable(ctx, observation.value)
    for _, verdict in verdicts:
        for finding in verdict.findings:
            if finding.code == DAEMONSET_UNKNOWN_CODE:
                return ExecVerdict(finding.text)

    undrained, tolerated = _split_replacements(ctx, [pod for pod, _ in verdicts])
    if undrained:
        return ExecVerdict(undrained=undrained)
    blocker = missing_quorum_reason(ctx, (ctx.node,)) or _check_servers(ctx, observation.value)
    return ExecVerdict(blocker, tolerated=tolerated)


def list_landed_pods(ctx: StepContext) -> tuple[Pod, ...]:
    """Return the pods that someone's uncordon has let onto the current node during its --exec or --until."""
    node = ctx.node
    work = ctx.node.active_work
    observed = find_node(ctx.snapshot, node.name)
    pods = ctx.snapshot.pods_by_node.get(node.name)
    if work is None or node.cordoned_by_us or observed is None or pods is None or is_node_gone(ctx):
        return ()

    # A command starts only under the run's own cordon, and after a new drain if it is due again.
    has_command = ctx.run.plan.options.exec is not None
    has_begun = not work.is_start_due if has_command else not observed.unschedulable
    if not has_begun:
        return ()

    unfinished = [pod for pod in pods.value or () if not pod.is_finished]
    candidates = [pod for pod in unfinished if pod.owner is None or pod.owner.kind != "DaemonSet"]
    evictable = [pod for pod, _ in _list_evictable(ctx, candidates)]
    landed, _ = _split_replacements(ctx, evictable)
    return landed


def _list_evictable(ctx: StepContext, pods: Iterable[Pod]) -> list[tuple[Pod, PodDrainVerdict]]:
    """Return the pods that the drain would evict or refuse."""
    options = ctx.run.plan.options
    selector = parse_selector(options.pod_selector)
    verdicts = ((pod, evaluate_pod(pod, ctx.snapshot, selector, options)) for pod in pods)
    return [(pod, verdict) for pod, verdict in verdicts if verdict.action is not DrainAction.SKIP]


def _split_replacements(ctx: StepContext, pods: Iterable[Pod]) -> tuple[tuple[Pod, ...], tuple[Pod, ...]]:
    """Return the pods that must go, and those that tolerate the cordon and each replace one evicted pod."""
    deleted = [run for run in ctx.node.pods if not run.member and run.step.is_deleted]
    unreplaced = [run for run in deleted if run.key.uid in ctx.state.drain.evicted]

    others: list[Pod] = []
    replacements: list[Pod] = []
    for pod in pods:
        related = (run for run in unreplaced if run.tracker is not None and is_related(run.key, run.tracker, pod))
        original = next(related, None)
        if original is not None and pod.spec.tolerates_cordon and not _is_server(ctx, pod):
            unreplaced.remove(original)
            replacements.append(pod)
        else:
            others.append(pod)
    return tuple(others), tuple(replacements)


def is_outage_accepted(node: NodeRun, ensemble: Ensemble) -> bool:
    """Return whether a member is down whose eviction from this node the user accepted as an outage."""
    return any(pod.outage_accepted and pod.step.is_down and pod.ensemble == ensemble.key for pod in node.pods)


def missing_quorum_reason(ctx: StepContext, nodes: Sequence[NodeRun]) -> str:
    """Return which ensemble is not known to have quorum, unless that is an outage accepted on one of the nodes."""
    for ensemble in ctx.state.ensembles:
        if is_waived(ctx.state, ensemble):
            continue
        observation = ctx.state.observed.quorums.get(ensemble.key)
        health = observation.health if observation is not None and not observation.late else QuorumHealth.UNKNOWN
        if health != QuorumHealth.QUORUM and not any(is_outage_accepted(node, ensemble) for node in nodes):
            is_lost = health == QuorumHealth.NO_QUORUM
            name = ctx.qualify_name(ensemble.namespace, ensemble.name)
            return f"{name} has no quorum" if is_lost else f"the quorum of {name} is unknown"
    return ""


def _check_node(ctx: StepContext) -> str:
    observation = ctx.snapshot.target_nodes.get(ctx.node.name)
    if observation is None or observation.value is None or not observation.is_fresh(ctx.now):
        read_error = observation.reason if observation is not None else ""
        return read_error or "node data is stale"

    node = observation.value
    if ctx.node.has_unknown_cordon:
        return "the owner of its cordon is unknown. The run drains it again once it has been uncordoned"
    if node.uid != ctx.node.uid or not ctx.has_own_cordon(node):
        return "its cordon is someone else's. The run drains it again once they have uncordoned it"
    if ctx.run.plan.options.until is Until.REBOOTED and not node.info.boot_id:
        return "the node reports no boot ID, so its reboot could not be verified"
    return ""


def _is_server(ctx: StepContext, pod: Pod) -> bool:
    return any(ensemble.owns(pod) for ensemble in ctx.state.ensembles) or bool(find_server_evidence(pod))


def _check_servers(ctx: StepContext, pods: Iterable[Pod]) -> str:
    """Refuse a server that the drain leaves alone, as with --pod-selector."""
    for pod in pods:
        if _is_server(ctx, pod) and not pod.is_finished:
            return f"ZooKeeper server {pod.namespace}/{pod.name} is running on the node"
    return ""
