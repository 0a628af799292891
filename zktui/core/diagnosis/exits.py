"""Explains why a container exited, from its status and the kubelet's Events, and finds those that keep exiting."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from zktui.core.diagnosis.facts import Lookup
from zktui.core.diagnosis.member_state import format_describe_command, format_log_command
from zktui.core.diagnosis.problem import Cause
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.objects import SIGNAL_BY_EXIT_CODE, ContainerExit, Pod
from zktui.util.redact import redact_log_line
from zktui.util.text import format_count, format_datetime, format_duration, join_names, sanitize

MIN_LOOP_RESTARTS = 3
SHORT_RUN_SECONDS = 600.0
"""The kubelet resets a container's back-off once it has run for this long."""
MAX_MESSAGE_LENGTH = 600

_STOP_SIGNAL_CODES = (137, 143)
_PROBE_KILL_PATTERN = re.compile(r"Container (?P<container>\S+) failed (?P<probe>liveness|startup) probe")


class ProbeKill(NamedTuple):
    probe: str
    is_last_exit: bool
    """False if only an earlier kill is on record. After 25 Events of a pod, a kubelet sends one in five minutes."""


def shorten_message(message: str) -> str:
    """Return a message from the cluster as one printable line without passwords, and without its period."""
    line = " ".join(message[: 4 * MAX_MESSAGE_LENGTH].split())
    line = sanitize(redact_log_line(line)).rstrip(".: ")
    return line if len(line) <= MAX_MESSAGE_LENGTH else f"{line[: MAX_MESSAGE_LENGTH - 1]}…"


def keeps_restarting(pod: Pod, container: str, timestamp: float) -> bool:
    """Return whether the container runs after several restarts, and neither it nor the one before has run for long."""
    last_exit = pod.get_last_exit(container)
    started_at = pod.get_start_time(container)
    if last_exit is None or started_at is None or pod.get_restarts(container) < MIN_LOOP_RESTARTS:
        return False
    last_run = last_exit.finished_at - last_exit.started_at
    return last_run < SHORT_RUN_SECONDS and timestamp - started_at < SHORT_RUN_SECONDS


def list_failing_containers(pod: Pod, timestamp: float) -> list[str]:
    """Return the containers and sidecars that have exited and not been restarted yet, or that keep restarting."""
    if pod.is_terminating or pod.phase != "Running":
        return []

    failing: list[str] = []
    for container in dict.fromkeys(ended.container for ended in pod.list_exits(0.0)):
        is_stopped = not pod.ready and pod.get_start_time(container) is None
        if is_stopped or keeps_restarting(pod, container, timestamp):
            failing.append(container)
    return failing


def find_probe_kill(ended: ContainerExit, events: Sequence[ObservedEvent]) -> ProbeKill | None:
    """Return the probe for which the kubelet killed this container, or an earlier one if this was also stopped."""
    was_stopped = ended.code in (0, *_STOP_SIGNAL_CODES)  # A process that handles SIGTERM exits with 0.
    for event in sorted(events, key=lambda event: event.timestamp, reverse=True):
        match = _PROBE_KILL_PATTERN.search(event.message) if event.reason == "Killing" else None
        if match is None or match["container"] != ended.container:
            continue
        if (event.first_seen or event.timestamp) > ended.finished_at:
            continue  # It concerns the container that runs now.

        # Times are whole seconds, and a container can start in the second in which its predecessor was killed.
        is_within_run = ended.started_at < event.timestamp <= ended.finished_at
        if is_within_run or (was_stopped and event.timestamp >= ended.started_at):
            return ProbeKill(match["probe"], is_last_exit=True)
        if was_stopped:
            return ProbeKill(match["probe"], is_last_exit=False)
    return None


def explain_exit(pod: Pod, container: str, lookup: Lookup) -> Cause | None:
    """Return why the container last exited, or None if it never has."""
    ended = pod.get_last_exit(container)
    if ended is None:
        return None

    is_init = pod.init_container is not None and pod.init_container.name == container
    label = f"init container {container}" if is_init else f"container {container}"
    history = _describe_history(pod, ended)
    if ended.reason == "OOMKilled":
        return _explain_oom_kill(pod, ended, label, history)
    if ended.start_error:
        text = f"{ended.reason}: {shorten_message(ended.start_error)} ({label})"
        return Cause(ended.reason, text, history, "check its command and mounts.", format_describe_command(pod))

    kill = find_probe_kill(_choose_exit_for_events(ended, lookup), lookup.events)
    if kill is None:
        recent = [event for event in lookup.events if event.timestamp >= ended.started_at]
        return _explain_exit_code(pod, ended, label, history + _quote_probe_failure(ended, recent, ended.probes))

    if kill.is_last_exit:
        text = f"killed for failing its {kill.probe} probe ({label}, exit code {ended.code})"
    else:
        text = f"{_describe_code(ended)}, after an earlier kill for failing its {kill.probe} probe ({label})"
    return Cause(
        reason=f"{kill.probe.capitalize()}Probe",
        text=text,
        evidence=history + _quote_probe_failure(ended, lookup.events, (kill.probe,)),
        next_step=f"check what the {kill.probe} probe tests, and whether it allows enough time.",
        command=format_describe_command(pod),
    )


def _choose_exit_for_events(ended: ContainerExit, lookup: Lookup) -> ContainerExit:
    """Until the Events are read again, the repetition of an exit keeps the explanation of the one before."""
    looked_up = lookup.pod.get_last_exit(ended.container) if lookup.pod is not None else None
    return looked_up if looked_up is not None and looked_up.code == ended.code else ended


def _explain_oom_kill(pod: Pod, ended: ContainerExit, label: str, history: tuple[str, ...]) -> Cause:
    if ended.memory_limit is None:
        limit = "no memory limit"
        next_step = f"check the free memory of node {pod.node}, and the container's memory request."
    else:
        limit = f"memory limit {ended.memory_limit}"
        next_step = "raise the container's memory limit. A JVM needs more than its heap."
    return Cause("OOMKilled", f"OOMKilled ({limit}, {label})", history, next_step, format_describe_command(pod))


def _explain_exit_code(pod: Pod, ended: ContainerExit, label: str, evidence: tuple[str, ...]) -> Cause:
    if ended.code in _STOP_SIGNAL_CODES:
        next_step = "find out what sent the signal."
        if ended.probes:
            probes = join_names(ended.probes, conjunction="or")
            next_step += f" The kubelet does if the {probes} probe fails."
        command = format_describe_command(pod)
    else:
        next_step = "read the container's log for the error."
        init = pod.init_container
        running_since = init.running_since if init is not None else pod.get_start_time(ended.container)
        command = format_log_command(pod, ended.container, previous=running_since is not None)
    return Cause("Exited", f"{_describe_code(ended)} ({label})", evidence, next_step, command)


def _describe_code(ended: ContainerExit) -> str:
    signal = SIGNAL_BY_EXIT_CODE.get(ended.code)
    return f"exit code {ended.code}, {signal}" if signal else f"exit code {ended.code}"


def _describe_history(pod: Pod, ended: ContainerExit) -> tuple[str, ...]:
    if not ended.finished_at:
        return ()

    text = f"Last exit at {format_datetime(ended.finished_at)}"
    if ended.started_at:
        text += f", after running for {format_duration(ended.finished_at - ended.started_at)}"
    restarts = pod.init_container.restarts if pod.init_container is not None else pod.get_restarts(ended.container)
    if restarts:
        text += f"; {format_count(restarts, 'restart')}"
    return (text,)


def _quote_probe_failure(
    ended: ContainerExit, events: Sequence[ObservedEvent], probes: Sequence[str]
) -> tuple[str, ...]:
    """Return the latest output of one of these probes, with its time if that was before the container started."""
    failures: list[ObservedEvent] = []
    for event in events:
        is_own = event.field_path.endswith(f"{{{ended.container}}}")
        names_probe = any(f"{probe.capitalize()} probe failed" in event.message for probe in probes)
        if event.reason == "Unhealthy" and is_own and names_probe:
            failures.append(event)

    latest = max(failures, key=lambda event: event.timestamp, default=None)
    if latest is None:
        return ()
    when = f" (at {format_datetime(latest.timestamp)})" if latest.timestamp < ended.started_at else ""
    return (shorten_message(latest.message) + when,)
