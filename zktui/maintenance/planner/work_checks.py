"""The review's findings about --exec and --until."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from zktui.core import command_hints
from zktui.core.kube.objects import Node
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.options import Options, Until
from zktui.maintenance.model.run import DrainAction, Finding, FindingLevel, NodePlan, Plan, RemedyKind
from zktui.maintenance.model.unknown_servers import find_server_evidence
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.maintenance.snapshot.drain_filters import classify_pods
from zktui.maintenance.state.next_steps import UNCORDON_CONDITION

LOCAL_VOLUME_CODE = "replace-local-volume"
EXEC_UNAVAILABLE_REASON = "--exec is not available in zktui serve, because it would give the browser a shell"


def add_work_findings(
    plan: Plan, snapshot: ClusterSnapshot, ensembles: tuple[Ensemble, ...], *, can_exec: bool
) -> Plan:
    """Return the plan with the findings about --exec, --until and --hold-timeout."""
    nodes = tuple(
        replace(node, findings=(*node.findings, *_check_node(node, snapshot, ensembles, plan.options)))
        for node in plan.nodes
    )
    return replace(plan, nodes=nodes, findings=(*plan.findings, *_check_options(plan.options, can_exec=can_exec)))


def _check_options(options: Options, *, can_exec: bool) -> Iterator[Finding]:
    if options.exec is not None and not can_exec:
        yield Finding(FindingLevel.STOP, EXEC_UNAVAILABLE_REASON, "run zktui in a terminal", "exec-unavailable")
    if options.exec is not None and options.until is None:
        text = "Without --until, zktui will not wait for a reboot. It may uncordon a node that is about to shut down"
        yield Finding(
            FindingLevel.WARN, text, "use --until rebooted", "exec-without-until", remedy_kind=RemedyKind.OPTION
        )
    if not options.has_work and options.hold_timeout != Options().hold_timeout:
        text = "--hold-timeout has no effect without --exec or --until"
        yield Finding(
            FindingLevel.WARN, text, "use --hold DURATION instead", "hold-timeout-unused", remedy_kind=RemedyKind.OPTION
        )


def _check_node(
    planned: NodePlan, snapshot: ClusterSnapshot, ensembles: tuple[Ensemble, ...], options: Options
) -> Iterator[Finding]:
    node = snapshot.target_nodes[planned.name].value
    if node is None:
        return
    if options.until is Until.REBOOTED and not node.info.boot_id:
        text = f"{node.name} reports no boot ID (status.nodeInfo.bootID), so its reboot cannot be verified"
        yield Finding(FindingLevel.STOP, text, "omit --until rebooted", "no-boot-id", remedy_kind=RemedyKind.OPTION)
    if options.exec is not None:
        yield from _check_exec_can_start(node, snapshot, ensembles, options)
    pinned = [member.pod.name for member in planned.members if member.placement.pinned]
    if options.until is Until.REPLACED and pinned:
        text = f"The volume of {', '.join(pinned)} is bound to {node.name}, and may be lost when that node is replaced"
        yield Finding(
            FindingLevel.WARN,
            text,
            f"--acknowledge {LOCAL_VOLUME_CODE}",
            LOCAL_VOLUME_CODE,
            needs_acknowledgment=True,
            remedy_kind=RemedyKind.OPTION,
        )


def _check_exec_can_start(
    node: Node, snapshot: ClusterSnapshot, ensembles: tuple[Ensemble, ...], options: Options
) -> Iterator[Finding]:
    """Yield what would block the command after the drain, so that the run does not evict pods for nothing."""
    if node.unschedulable:
        command = command_hints.format_kubectl("uncordon", node.name)
        text = f"{node.name} is already cordoned, and --exec runs only on a node that this run has cordoned"
        text += f". Uncordon it {UNCORDON_CONDITION}"
        yield Finding(FindingLevel.STOP, text, command, "exec-foreign-cordon", command=command)
    selection = classify_pods(snapshot, node.name, ensembles, options)
    servers = [(pod, verdict) for _, pod, verdict in selection.members]
    servers += [(pod, verdict) for pod, verdict in selection.others if find_server_evidence(pod)]
    for pod, verdict in servers:
        if verdict.action is DrainAction.SKIP and not pod.is_finished:
            text = f"{pod.name} would stay on {node.name}, and --exec runs only on a node without ZooKeeper servers"
            yield Finding(FindingLevel.STOP, text, "move that pod, or omit --exec", "exec-server-stays")
