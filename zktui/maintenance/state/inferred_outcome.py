"""The outcome of a run whose journal records none."""

from collections.abc import Sequence

from zktui.core.kube.unstructured import get_objects, get_string, get_strings
from zktui.maintenance.model.outcome import RunOutcome
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.state.node_annotations import select_autoscaler_values
from zktui.safety.journal.event import JournalEvent

NO_END_MESSAGE = "The program ended before the run did."
"""The `message` in the JSON report of a run whose journal has no end. Stored reports pin it."""


def infer_outcome(events: Sequence[JournalEvent]) -> RunOutcome:
    """Return the outcome of a killed process by its last recorded state. A cordon that it announced counts as made."""
    newest_first = (event.data.get("state") for event in reversed(events))
    state = next((state for state in newest_first if isinstance(state, dict)), None)
    if state is None:
        return RunOutcome(NO_END_MESSAGE)

    nodes = get_objects(state, "nodes")
    cordoned = [get_string(node, "node") for node in nodes if node.get("cordoned") is True]
    pending_action = get_strings(state, "doing")
    if len(pending_action) == 2 and pending_action[0] == "cordon":
        cordoned.append(pending_action[1])

    protected = (node for node in nodes if "protection" in node)
    steps = {get_string(node, "node"): get_string(node, "step") for node in nodes}
    finished = tuple(name for name, step in steps.items() if step in (NodeStep.VERIFIED, NodeStep.LEFT_CORDONED))
    remaining = tuple(name for name, step in steps.items() if name not in finished and step != NodeStep.SKIPPED)
    namespace = next(get_string(event.data, "namespace") for event in events if "state" in event.data)
    return RunOutcome(
        headline=NO_END_MESSAGE,
        finished=finished,
        remaining=remaining,
        cordoned=tuple(dict.fromkeys(cordoned)),
        protected={get_string(node, "node"): select_autoscaler_values(node["protection"]) for node in protected},
        is_resumable=bool(remaining),
        namespace=namespace,
    )
