"""Nodes that zktui has taken out of service, and their return to service.

The taint `node.kubernetes.io/out-of-service` makes Kubernetes force-delete the pods of a powered-off node. It is never
removed automatically. If it remains on a recovered node, it keeps pods away. If that node is then briefly unreachable,
its pods are force-deleted while their processes may be alive. The request that adds the taint therefore records its
author in the annotation `zktui/out-of-service`, and the request that removes the taint also removes the annotation.
"""

from collections.abc import Iterable, Iterator

from msgspec import Struct

from zktui.core.advice import command_hints
from zktui.core.kube.objects import Node
from zktui.maintenance.state.effects import TaintNode
from zktui.safety.gates.repairs import OUT_OF_SERVICE_TAINT, is_out_of_service
from zktui.safety.lease.holder import parse_holder
from zktui.safety.model.finding import Action, ActionKind, Finding, FindingLevel

OUT_OF_SERVICE_ANNOTATION = "zktui/out-of-service"
"""Holds the id of the run that tainted the node or, outside a run, the user's identity."""


class OutOfServiceNode(Struct, frozen=True):
    """A node that zktui took out of service and that still has the taint."""

    node: str
    uid: str
    tainted_by: str
    """The run's id or, outside a run, the user's identity."""
    ready: bool
    """Whether the node is Ready again, so that the taint only does harm."""

    @property
    def manual_command(self) -> str:
        """The kubectl command that returns the node to service. The annotation that it leaves behind is harmless."""
        return command_hints.format_kubectl(
            "taint", "nodes", self.node, f"{OUT_OF_SERVICE_TAINT.key}:{OUT_OF_SERVICE_TAINT.effect}-"
        )


def list_out_of_service(nodes: Iterable[Node]) -> tuple[OutOfServiceNode, ...]:
    """Return the nodes that zktui took out of service, ignoring those tainted by others."""
    return tuple(
        OutOfServiceNode(node.name, node.uid, node.annotations[OUT_OF_SERVICE_ANNOTATION], node.ready is True)
        for node in nodes
        if is_out_of_service(node) and OUT_OF_SERVICE_ANNOTATION in node.annotations
    )


def build_taint(node: Node, holder: str) -> TaintNode:
    """Return the change that takes the node out of service. `holder` is a string such as `user@host/pid (run)`."""
    return TaintNode(node, OUT_OF_SERVICE_TAINT, annotations={OUT_OF_SERVICE_ANNOTATION: _get_author(holder)})


def build_untaint(node: Node) -> TaintNode:
    return TaintNode(node, OUT_OF_SERVICE_TAINT, present=False, annotations={OUT_OF_SERVICE_ANNOTATION: None})


def _get_author(holder: str) -> str:
    """Return the run id or, outside a run, the identity.

    The id omits the part number, so that a resumed run recognizes the taints of its earlier parts.
    """
    identity, operation = parse_holder(holder)
    is_run = bool(operation) and " " not in operation  # any other operation reads "KIND ID"
    if not is_run:
        return identity
    run_id, _, _ = operation.partition(".")
    return run_id


def build_in_service_action(name: str) -> Action:
    return Action(
        ActionKind.IN_SERVICE, name, f"return {name} to service (remove the taint {OUT_OF_SERVICE_TAINT.key})"
    )


def find_in_service_action(node: Node | None, run_id: str) -> Action | None:
    """Return the action that untaints the node, if this run tainted it. `plan_remediation` checks that it is due."""
    if node is None or not is_out_of_service(node) or node.annotations.get(OUT_OF_SERVICE_ANNOTATION) != run_id:
        return None
    return build_in_service_action(node.name)


def check_out_of_service(nodes: Iterable[Node]) -> Iterator[Finding]:
    """Yield a warning, with an action to remove the taint, for each Ready node that is still out of service."""
    for tainted in list_out_of_service(nodes):
        if tainted.ready:
            author = tainted.tainted_by or "zktui"
            text = f"{tainted.node} is Ready but still tainted out-of-service (by {author}). No pods can run on it"
            action = build_in_service_action(tainted.node)
            command = tainted.manual_command
            yield Finding(FindingLevel.WARN, text, command, "out-of-service", action=action, command=command)
