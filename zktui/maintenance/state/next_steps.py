"""The commands that zktui suggests for a run that has ended or is unattended."""

from collections.abc import Sequence

from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.advice.crowding import SPREAD_ACTION
from zktui.core.kube.objects import Node
from zktui.maintenance.model.object_names import SAVED_AUTOSCALER_ANNOTATION
from zktui.maintenance.model.outcome import RunOutcome
from zktui.maintenance.state.node_annotations import AUTOSCALER_ANNOTATIONS, build_protection_removal
from zktui.util.document import Hint

UNCORDON_CONDITION = "only when the node is back up and nobody works on it"
"""Goes with every suggested `kubectl uncordon`. A node that is powered off shows Ready for up to 50 s."""


def list_next_steps(run_id: str, outcome: RunOutcome, flags: ConnectionFlags, *, keep_node: bool) -> tuple[Hint, ...]:
    """Return the steps that the outcome calls for, with the resume first."""
    steps: list[Hint] = []
    if outcome.is_resumable:
        steps.append(
            Hint("continue the run", command=flags.format_zktui("resume", run_id, namespace=outcome.namespace))
        )
    if outcome.is_resumable and outcome.resume_flags:
        command = flags.format_zktui("resume", run_id, *outcome.resume_flags, namespace=outcome.namespace)
        steps.append(Hint("accept the risk and stop waiting for that", command=command))
    if outcome.is_degraded:
        steps.append(Hint("see what is wrong", command=flags.format_zktui("status", namespace=outcome.namespace)))
    if commands := format_uncordon_commands(outcome.cordoned, flags, keep_node=keep_node):
        action = "uncordon instead" if outcome.is_resumable else "uncordon"
        steps.append(Hint(f"{action}, {UNCORDON_CONDITION}", command="; ".join(commands)))
    if not outcome.is_resumable:
        steps += [Hint(SPREAD_ACTION, command=node.format_command(flags)) for node in outcome.crowded]
    return tuple(steps)


def format_uncordon_commands(nodes: Sequence[str], flags: ConnectionFlags, *, keep_node: bool) -> tuple[str, ...]:
    """Return the kubectl commands that undo the run's cordons. The run's id can stay on the nodes."""
    if not nodes:
        return ()
    uncordon = flags.format_kubectl("uncordon", *nodes)
    if not keep_node:
        return (uncordon,)
    removals = (f"{key}-" for key in (SAVED_AUTOSCALER_ANNOTATION, *AUTOSCALER_ANNOTATIONS))
    return uncordon, flags.format_kubectl("annotate", "nodes", *nodes, *removals)


def format_protection_removal(node: Node, flags: ConnectionFlags) -> str:
    """Return the kubectl command that restores the node's autoscaler annotations, or "" if no run has set them."""
    patch = build_protection_removal(node)
    if not patch:
        return ""
    changes = [f"{key}-" if value is None else f"{key}={value}" for key, value in patch.items()]
    return flags.format_kubectl("annotate", "--overwrite", "nodes", node.name, *changes)
