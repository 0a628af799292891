"""The commands that zktui suggests for a run that has ended or is unattended."""

from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.advice.crowding import SPREAD_ACTION
from zktui.maintenance.model.outcome import RestoredValues, RunOutcome
from zktui.maintenance.state.node_annotations import select_autoscaler_values
from zktui.safety.model.object_names import SAVED_AUTOSCALER_ANNOTATION
from zktui.util.document import Hint

UNCORDON_CONDITION = "only when the node is back up and nobody works on it"
"""Goes with every suggested `kubectl uncordon`. A node that is powered off shows Ready for up to 50 s."""


def list_next_steps(run_id: str, outcome: RunOutcome, flags: ConnectionFlags) -> tuple[Hint, ...]:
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
    if outcome.cordoned:
        action = "uncordon instead" if outcome.is_resumable else "uncordon"
        steps.append(
            Hint(f"{action}, {UNCORDON_CONDITION}", command=flags.format_kubectl("uncordon", *outcome.cordoned))
        )
    for name, restored in outcome.protected.items():
        command = format_protection_removal(name, restored, flags)
        steps.append(Hint(f"end the protection of {name} from autoscalers after kubectl uncordon", command=command))
    if not outcome.is_resumable:
        steps += [Hint(SPREAD_ACTION, command=node.format_command(flags)) for node in outcome.crowded]
    return tuple(steps)


def format_protection_removal(node: str, restored: RestoredValues, flags: ConnectionFlags) -> str:
    """Return the kubectl command that gives the node its own autoscaler annotations back. The run's id can stay."""
    patch = {SAVED_AUTOSCALER_ANNOTATION: None, **select_autoscaler_values(restored)}
    changes = [f"{key}-" if value is None else f"{key}={value}" for key, value in patch.items()]
    return flags.format_kubectl("annotate", "--overwrite", "nodes", node, *changes)
