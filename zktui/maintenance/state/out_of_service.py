"""Nodes that zktui took out of service, and how they are put back.

The taint `node.kubernetes.io/out-of-service` has the pods of a node that is off deleted by force. Nobody takes it off
again but whoever put it there: left on a node that is back, it keeps pods away, and has them deleted by force, with
their processes perhaps alive, as soon as that node is silent for a moment. So the request that puts it there also
writes on the node who did (`zktui/out-of-service`), and the one that takes it off removes that.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import Struct

from zktui.core import command_hints
from zktui.core.kube.objects import Node, Taint
from zktui.maintenance.model.run import Action, ActionKind, Finding, Level
from zktui.maintenance.state.effects import TaintNode
from zktui.maintenance.state.lease import signature

OUT_OF_SERVICE = Taint("node.kubernetes.io/out-of-service", "NoExecute", "nodeshutdown")
MARK = "zktui/out-of-service"
"""On a node that zktui took out of service: the id of the run, or who it was outside of a run."""


class OutOfService(Struct, frozen=True):
    """A node that zktui took out of service, and that is so still."""

    node: str
    uid: str
    by: str
    """The run's id, or who it was outside of a run."""
    back: bool
    """It is Ready again: the taint only does harm now."""

    @property
    def by_hand(self) -> str:
        """The kubectl line that puts it back in service. The mark that stays harms nobody."""
        return command_hints.format_kubectl(
            "taint", "nodes", self.node, f"{OUT_OF_SERVICE.key}:{OUT_OF_SERVICE.effect}-"
        )


def out_of_service(nodes: Iterable[Node]) -> tuple[OutOfService, ...]:
    """Those of these nodes that zktui took out of service; not those that others did."""
    return tuple(
        OutOfService(node.name, node.uid, node.annotations[MARK], node.ready is True)
        for node in nodes
        if is_out(node) and MARK in node.annotations
    )


def is_out(node: Node) -> bool:
    return any((taint.key, taint.effect) == (OUT_OF_SERVICE.key, OUT_OF_SERVICE.effect) for taint in node.taints)


def take_out(node: Node, holder: str) -> TaintNode:
    """`holder` is a run's name on its lease, `user@host/pid (run)`, or whoever does it outside of one."""
    return TaintNode(node, OUT_OF_SERVICE, annotations={MARK: _by(holder)})


def put_back(node: Node) -> TaintNode:
    return TaintNode(node, OUT_OF_SERVICE, present=False, annotations={MARK: None})


def _by(holder: str) -> str:
    """The run's id without its part: a run that is resumed puts back what it took out before."""
    who, work = signature(holder)
    return who if " " in work or not work else work.partition(".")[0]


def back_in_service_offer(name: str) -> Action:
    return Action(ActionKind.IN_SERVICE, name, f"put {name} back in service: take the taint {OUT_OF_SERVICE.key} off")


def to_put_back(node: Node | None, run_id: str) -> Action | None:
    """What a run wants when it gives this node back: only what it did itself. `offers` judges whether it is time."""
    if node is None or not is_out(node) or node.annotations.get(MARK) != run_id:
        return None
    return back_in_service_offer(node.name)


def service_findings(nodes: Iterable[Node]) -> Iterator[Finding]:
    """A node that is back and still out of service, with the offer to put it back."""
    for found in out_of_service(nodes):
        if found.back:
            who = found.by or "zktui"
            text = f"{found.node} is Ready again, and still out of service (by {who}): no pod may run there"
            action = back_in_service_offer(found.node)
            yield Finding(Level.WARN, text, found.by_hand, "out-of-service", action=action, command=found.by_hand)
