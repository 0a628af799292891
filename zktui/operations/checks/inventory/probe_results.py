"""The kubelet's results of a member's probes. zktui never runs a probe itself, because one can change the ensemble."""

import re

from msgspec import Struct

from zktui.core.kube.events import ObservedEvent, decode_event, select_own_events
from zktui.core.kube.objects import Pod
from zktui.operations.checks.inventory.model import Inventory
from zktui.safety.snapshot.dependencies import EVENT_MAX_AGE
from zktui.util.text import format_age

MAX_OUTPUT_LENGTH = 200
_CANNOT_RUN_PATTERN = re.compile(
    r"executable file not found|exec: .*: (no such file or directory|permission denied)"
    r"|: (command )?not found$|^\S*sh: ((line )?1: )?(?!/dev/)\S+: (No such file or directory|Permission denied)$"
)
"""Matches the container runtime's and the shells' errors for a program that is missing or not executable."""


class ProbeFailure(Struct, frozen=True):
    """One failure of a probe, as an Event reports it."""

    output: str
    """The last line that the probe printed, or the kubelet's error."""
    age: float

    @property
    def cannot_run(self) -> bool:
        return _CANNOT_RUN_PATTERN.search(self.output) is not None

    def describe(self) -> str:
        outcome = "cannot run" if self.cannot_run else f"failed {format_age(self.age)} ago"
        reason = self.output.rpartition("exec: ")[2][:MAX_OUTPUT_LENGTH]
        return f"{outcome}: {reason}" if self.output else outcome


def list_kill_events(inventory: Inventory, pod: Pod) -> list[ObservedEvent]:
    return select_own_events(map(decode_event, inventory.kill_events.value or ()), pod.uid)


def find_probe_failure(inventory: Inventory, pod: Pod, probe_field: str) -> ProbeFailure | None:
    """Return the probe's latest failure, unless it is old or the container has started or become Ready since."""
    container = inventory.ensemble.get_owner_group(pod).container
    label = f"{probe_field.removesuffix('Probe').capitalize()} probe "

    def is_own(event: ObservedEvent) -> bool:
        return event.object_uid == pod.uid and event.field_path.endswith(f"{{{container}}}") and label in event.message

    events = map(decode_event, inventory.probe_events.value or ())
    latest = max(filter(is_own, events), key=lambda event: event.timestamp, default=None)
    if latest is None:
        return None

    failed_at = latest.timestamp
    age = inventory.timestamp - failed_at
    recovered_at = pod.ready_since if pod.ready else pod.get_start_time(container)
    if age > EVENT_MAX_AGE or failed_at <= (recovered_at or 0.0):
        return None

    output = latest.message.partition(label)[2].partition(":")[2]
    last_line = output.strip().rpartition("\n")[2]
    return ProbeFailure(last_line, age)
