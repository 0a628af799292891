"""The review's findings about --exec, --until and the node checks."""

from collections.abc import Iterator, Sequence

from zktui.core.advice import command_hints
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.node_checks import CheckStatus
from zktui.maintenance.model.options import NodeCheck, Options, Until
from zktui.maintenance.model.plan import CONTROL_PLANE_WAIT_CODE, DrainAction, NodePlan, Plan
from zktui.maintenance.model.reboot_command import RebootUse
from zktui.maintenance.rules.drain_filters import classify_pods
from zktui.maintenance.rules.node_checks import (
    check_control_plane,
    is_control_plane,
    is_needed_for_api,
    list_control_plane,
)
from zktui.maintenance.rules.workload_check import list_workloads
from zktui.maintenance.state.next_steps import UNCORDON_CONDITION
from zktui.safety.model.finding import Finding, FindingLevel, RemedyKind
from zktui.safety.model.unknown_servers import find_server_evidence
from zktui.safety.model.workload import Workload
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.scope import CheckScope
from zktui.util.structs import replace
from zktui.util.text import summarize_names

CONTROL_PLANE_CODE = "control-plane"
LOCAL_VOLUME_CODE = "replace-local-volume"
EXEC_UNAVAILABLE_REASON = "--exec is not available in zktui serve, because it would give the browser a shell"


def build_review_scope(snapshot: ClusterSnapshot, options: Options) -> CheckScope:
    """Return what the review must read for the node checks, judging by a snapshot of the nodes and their pods.

    One workload of each kind and namespace shows whether the run will be able to read them.
    """
    control_plane: list[Node] = []
    if NodeCheck.CONTROL_PLANE in options.node_checks and _list_targeted_control_plane(snapshot):
        control_plane = list_control_plane(snapshot)

    samples: dict[tuple[str, str], Workload] = {}
    if NodeCheck.WORKLOADS in options.node_checks:
        pods = (pod for name in snapshot.target_nodes for pod in snapshot.pods_by_node[name].value or ())
        for workload in list_workloads(pods):
            if workload.is_replicated:
                # A workload without a count would also have its pods listed.
                samples[workload.namespace, workload.kind] = replace(workload, ready=0)
    return CheckScope(pods_on=frozenset(node.name for node in control_plane), workloads=frozenset(samples.values()))


def _list_targeted_control_plane(snapshot: ClusterSnapshot) -> list[str]:
    nodes = (read.value for read in snapshot.target_nodes.values() if read.value is not None)
    return [node.name for node in nodes if is_control_plane(node)]


def add_work_findings(
    plan: Plan, snapshot: ClusterSnapshot, ensembles: tuple[Ensemble, ...], *, can_exec: bool
) -> Plan:
    """Return the plan with the findings about --exec, --until and the node checks."""
    nodes = tuple(
        replace(node, findings=(*node.findings, *_check_node(node, snapshot, ensembles, plan.options)))
        for node in plan.nodes
    )
    control_plane = _list_targeted_control_plane(snapshot) if plan.options.has_work else []
    findings = (
        *plan.findings,
        *_check_options(plan.options, can_exec=can_exec),
        *_check_control_plane(snapshot, control_plane, plan.options),
        *_check_workload_access(snapshot),
    )
    return replace(plan, nodes=nodes, findings=findings, has_control_plane=bool(control_plane))


def _check_control_plane(snapshot: ClusterSnapshot, names: Sequence[str], options: Options) -> Iterator[Finding]:
    if not names:
        return

    text = _describe_control_plane_nodes(snapshot, names)
    waits = NodeCheck.CONTROL_PLANE in options.node_checks
    needed = [name for name in names if is_needed_for_api(snapshot, name, assume_ready=waits)]
    if options.until is Until.REPLACED:
        effect = _describe_deletion(names, needed)
        remedy = f"--acknowledge {CONTROL_PLANE_CODE}"
        if not needed:
            remedy = f"remove each old member from etcd before the next node; or {remedy}"
        yield Finding.to_acknowledge(FindingLevel.WARN, f"{text}. {effect}", remedy, CONTROL_PLANE_CODE)
    elif needed:
        some = f" of {summarize_names(needed)}" if len(needed) < len(names) else ""
        text += f". The Kubernetes API is unavailable during the maintenance{some}"
        remedy = f"Until the API is back, no member is replaced. To accept that, use --acknowledge {CONTROL_PLANE_CODE}"
        yield Finding.to_acknowledge(FindingLevel.WARN, text, remedy, CONTROL_PLANE_CODE)
    else:
        text += ". The control plane has one node less during the maintenance"
        yield Finding(FindingLevel.WARN, text, code=CONTROL_PLANE_CODE)

    if waits:
        yield from _check_control_plane_ready(snapshot, names)


def _check_control_plane_ready(snapshot: ClusterSnapshot, names: Sequence[str]) -> Iterator[Finding]:
    """Warn about the first node before which the run would wait for the rest of the control plane."""
    for name in names:
        result = check_control_plane(snapshot, name)
        if result is not None and result.status is CheckStatus.UNMET:
            text = f"The run would wait before {name}: {result.detail}"
            yield Finding(FindingLevel.WARN, text, "repair the control plane first", CONTROL_PLANE_WAIT_CODE)
            return


def _describe_control_plane_nodes(snapshot: ClusterSnapshot, names: Sequence[str]) -> str:
    if len(names) > 1:
        return f"{summarize_names(names)} are control-plane nodes"
    if len(list_control_plane(snapshot)) == 1:
        return f"{names[0]} is the only control-plane node"
    return f"{names[0]} is a control-plane node"


def _describe_deletion(names: Sequence[str], needed: Sequence[str]) -> str:
    """Describe the effect of deleting these control-plane nodes. The API depends on each of the `needed` ones."""
    if not needed:
        return "A deleted machine stays an etcd voter"
    if len(names) == 1:
        subject = "it"
    elif len(needed) == len(names):
        subject = "any of them"
    else:
        subject = summarize_names(needed)
    return f"Deleting {subject} can destroy the cluster"


def _check_workload_access(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    reads = snapshot.replica_counts
    denied = [f"{kind}s in {namespace}" for (namespace, kind, _), read in reads.items() if read.denied]
    if denied:
        text = f"Not checked by the workloads check, for lack of permission: {summarize_names(denied)}"
        yield Finding(FindingLevel.WARN, text, "ask for permission to get them", code="workloads-not-checked")


def check_default_cluster(options: Options, default_server: str) -> Iterator[Finding]:
    """Warn if a kubectl in the command would not reach this cluster. `default_server` is the one that it reaches."""
    context = command_hints.get_cluster_context()
    if options.exec is None or context is None or default_server == context.server:
        return
    if default_server or "kubectl" in options.exec.template:
        effect = f"reaches {default_server}, not" if default_server else "has no current context, and does not reach"
        text = f"A plain kubectl in the command {effect} the cluster of this run ({context.server})"
        remedy = 'in the command, use KUBECONFIG="$ZKTUI_KUBECONFIG" kubectl --context "$ZKTUI_CONTEXT"'
        yield Finding(FindingLevel.WARN, text, remedy, code="exec-other-cluster")


def check_until(given: Options) -> Finding | None:
    """Judge whether --until fits the command. `given` are the user's own options, without an implied --until."""
    if given.exec is None and given.until is Until.EXITED:
        text = "--until exited waits for the command of --exec, and there is none"
        remedy = "add --exec, or omit --until"
        return Finding(FindingLevel.STOP, text, remedy, code="until-without-exec", remedy_kind=RemedyKind.OPTION)
    if given.exec is None or given.until is not None:
        return None

    match given.exec.reboot_use:
        case RebootUse.ALWAYS:
            text = "The command reboots the node, which implies --until rebooted"
            return Finding(FindingLevel.INFO, text, code="until-implied")
        case RebootUse.POSSIBLY:
            text = "The command may or may not reboot the node, so zktui cannot tell when to uncordon it"
            remedy = "use --until rebooted if every node will reboot, or --until exited to wait only for the command"
            return Finding(FindingLevel.STOP, text, remedy, code="until-required", remedy_kind=RemedyKind.OPTION)
        case RebootUse.NEVER:
            text = "The command names no reboot, so zktui will not wait for one"
            remedy = "use --until rebooted if it reboots the node, and otherwise --until exited"
            return Finding(FindingLevel.WARN, text, remedy, code="exec-without-until", remedy_kind=RemedyKind.OPTION)


def _check_options(options: Options, *, can_exec: bool) -> Iterator[Finding]:
    if options.exec is not None and not can_exec:
        yield Finding(FindingLevel.STOP, EXEC_UNAVAILABLE_REASON, "run zktui in a terminal", code="exec-unavailable")

    if not options.has_work and options.hold_timeout != Options().hold_timeout:
        effect = "limits only the wait for agents, not the hold," if options.node_checks else "has no effect"
        text = f"--hold-timeout {effect} without --exec or --until"
        yield Finding(
            FindingLevel.WARN,
            text,
            "use --hold DURATION to limit the hold",
            code="hold-timeout-unused",
            remedy_kind=RemedyKind.OPTION,
        )


def _check_node(
    planned: NodePlan, snapshot: ClusterSnapshot, ensembles: tuple[Ensemble, ...], options: Options
) -> Iterator[Finding]:
    node = snapshot.target_nodes[planned.name].value
    if node is None:
        return

    if options.until is Until.REBOOTED and not node.info.boot_id:
        text = f"{node.name} reports no boot ID (status.nodeInfo.bootID), so its reboot cannot be verified"
        remedy = "omit --until rebooted"
        if options.exec is not None:
            remedy = "use --until exited, with a command that exits only when the node is back"
        yield Finding(FindingLevel.STOP, text, remedy, code="no-boot-id", remedy_kind=RemedyKind.OPTION)
    if options.exec is not None:
        yield from _check_exec_can_start(node, snapshot, ensembles, options)

    pinned = [member.pod.name for member in planned.members if member.placement.pinned]
    if options.until is Until.REPLACED and pinned:
        text = f"The volume of {', '.join(pinned)} is bound to {node.name}, and may be lost when that node is replaced"
        yield Finding.to_acknowledge(FindingLevel.WARN, text, f"--acknowledge {LOCAL_VOLUME_CODE}", LOCAL_VOLUME_CODE)


def _check_exec_can_start(
    node: Node, snapshot: ClusterSnapshot, ensembles: tuple[Ensemble, ...], options: Options
) -> Iterator[Finding]:
    """Yield what would block the command after the drain, so that the run does not evict pods for nothing."""
    if node.unschedulable:
        command = command_hints.format_kubectl("uncordon", node.name)
        text = f"{node.name} is already cordoned, and --exec runs only on a node that this run has cordoned"
        text += f". Uncordon it {UNCORDON_CONDITION}"
        yield Finding(FindingLevel.STOP, text, command, code="exec-foreign-cordon", command=command)

    selection = classify_pods(snapshot, node.name, ensembles, options)
    servers = [(pod, verdict) for _, pod, verdict in selection.members]
    servers += [(pod, verdict) for pod, verdict in selection.others if find_server_evidence(pod)]
    for pod, verdict in servers:
        if verdict.action is DrainAction.SKIP and not pod.is_finished:
            text = f"{pod.name} would stay on {node.name}, and --exec runs only on a node without ZooKeeper servers"
            yield Finding(FindingLevel.STOP, text, "move that pod, or omit --exec", code="exec-server-stays")
