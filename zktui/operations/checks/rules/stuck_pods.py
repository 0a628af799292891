"""How to release the members that stay Terminating on a dead node."""

from collections.abc import Iterator

from zktui.core.advice.command_hints import format_kubectl
from zktui.operations.checks.inventory.model import Inventory
from zktui.safety.gates.repairs import OUT_OF_SERVICE_TAINT, is_out_of_service
from zktui.util.text import join_names

_TAINT_ARGUMENT = f"{OUT_OF_SERVICE_TAINT.key}={OUT_OF_SERVICE_TAINT.value}:{OUT_OF_SERVICE_TAINT.effect}"


def advise_on_stuck_pods(inventory: Inventory) -> Iterator[str]:
    """Yield the advice for each such node. The taint is no fix command, because it is safe only on a condition."""
    for node in inventory.nodes.value or ():
        stuck = [pod.name for pod in inventory.pods if pod.node == node.name and pod.is_terminating]
        if not stuck or node.ready or is_out_of_service(node):
            continue
        command = format_kubectl("taint", "nodes", node.name, _TAINT_ARGUMENT)
        yield (
            f"Kubernetes does not replace {join_names(stuck)} while {node.name} is NotReady. Restore the node. "
            "If you cannot, power it off, because a server that still runs could corrupt its data. "
            f"Only then run `{command}`, and remove that taint when the node is back."
        )
