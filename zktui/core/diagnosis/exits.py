"""Explains why a container exited, from its status and the kubelet's Events, and finds those that keep exiting."""

import enum
import re
from collections.abc import Sequence
from typing import NamedTuple

from msgspec import Struct

from zktui.core.diagnosis.facts import Lookup
from zktui.core.diagnosis.member_state import format_describe_command, format_log_command
from zktui.core.diagnosis.problem import Cause
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.objects import ContainerExit, Pod
from zktui.util.redact import redact_message
from zktui.util.text import format_count, format_datetime, format_duration, join_names, sanitize

MIN_LOOP_RESTARTS = 3
SHORT_RUN_SECONDS = 600.0
"""The kubelet resets a container's back-off once it has run for this long."""
MAX_MESSAGE_LENGTH = 600

_SIGNAL_BY_EXIT_CODE = {129: "SIGHUP", 130: "SIGINT", 134: "SIGABRT", 137: "SIGKILL", 139: "SIGSEGV", 143: "SIGTERM"}
_STOP_SIGNAL_CODES = (137, 143)
"""The signals that the kubelet sends."""
_OUTSIDE_SIGNAL_CODES = (129, 130, *_STOP_SIGNAL_CODES)
"""A process that crashes raises other signals."""
_START_ERROR_REASONS = ("StartError", "ContainerCannotRun")
_UNINFORMATIVE_REASONS = ("", "Error", "Completed")
_PROBE_KILL_PATTERN = re.compile(
    r"(?:Container|Init container) (?P<container>\S+) failed (?P<probe>liveness|startup) probe"
)
"""The kubelet calls a native sidecar an init container."""


class ProbeKill(NamedTuple):
    probe: str
    is_last_exit: bool
    """False if only an earlier kill is on record. After 25 Events of a pod, a kubelet sends one in five minutes."""


class ExitKind(enum.Enum):
    OUT_OF_MEMORY = enum.auto()
    START_ERROR = enum.auto()
    PROBE_KILL = enum.auto()
    AFTER_PROBE_KILL = enum.auto()
    """It was stopped, and only an earlier kill for a probe is on record."""
    SIGNAL = enum.auto()
    """It was stopped, and nothing says by whom."""
    OWN_EXIT = enum.auto()


class ExitVerdict(Struct, frozen=True):
    """Why one run of a container ended."""

    ended: ContainerExit
    kind: ExitKind
    probe: str | None = None
    """The probe for which the kubelet killed this container or an earlier one: `liveness` or `startup`."""

    @property
    def was_killed(self) -> bool:
        """Whether it was stopped from outside, so that its last output does not explain its end."""
        return self.kind not in (ExitKind.START_ERROR, ExitKind.OWN_EXIT)

    def summarize(self, label: str | None = None) -> str:
        """Return a phrase that starts with what matters most. `label` names the container, in parentheses."""
        ended = self.ended
        if self.kind is ExitKind.PROBE_KILL:
            return _add_notes(f"killed for failing its {self.probe} probe", label, f"exit code {ended.code}")
        if self.kind is ExitKind.OUT_OF_MEMORY:
            return _add_notes(f"{ended.reason}, exit code {ended.code}", label)
        if self.kind is ExitKind.START_ERROR:
            return _add_notes(f"{ended.reason}: {shorten_message(ended.message)}", label)
        phrases = (f"exit code {ended.code}", self._explain_code(), self._describe_earlier_kill())
        return _add_notes(", ".join(filter(None, phrases)), label)

    def describe(self, server: str) -> str:
        """Return a clause that can follow the pod's name. It names the container unless that is `server`."""
        ended = self.ended
        subject = "" if ended.container == server else f"sidecar {ended.container} "
        if self.kind is ExitKind.PROBE_KILL:
            return f"{subject}was {self.summarize()}"
        if self.kind is ExitKind.START_ERROR:
            return f"{subject}could not start ({self.summarize()})"
        clause = _add_notes(f"{subject}exited with code {ended.code}", self._explain_code() or ended.reason)
        return ", ".join(filter(None, (clause, self._describe_earlier_kill())))

    def _explain_code(self) -> str | None:
        """The kubelet's reason comes first, because it makes up code 137 for a container that it has lost."""
        if self.ended.reason not in _UNINFORMATIVE_REASONS:
            return self.ended.reason
        return _SIGNAL_BY_EXIT_CODE.get(self.ended.code)

    def _describe_earlier_kill(self) -> str | None:
        if self.kind is not ExitKind.AFTER_PROBE_KILL:
            return None
        return f"after an earlier kill for failing its {self.probe} probe"


def _add_notes(text: str, *notes: str | None) -> str:
    joined = ", ".join(filter(None, notes))
    return f"{text} ({joined})" if joined else text


def judge_exit(ended: ContainerExit, events: Sequence[ObservedEvent] = ()) -> ExitVerdict:
    """Decide why a container ended. `events` are those of its pod. Without them, a probe's kill is only a signal."""
    if ended.reason == "OOMKilled":
        return ExitVerdict(ended, ExitKind.OUT_OF_MEMORY)
    if ended.reason in _START_ERROR_REASONS and ended.message:
        return ExitVerdict(ended, ExitKind.START_ERROR)
    if (kill := find_probe_kill(ended, events)) is not None:
        kind = ExitKind.PROBE_KILL if kill.is_last_exit else ExitKind.AFTER_PROBE_KILL
        return ExitVerdict(ended, kind, kill.probe)
    if ended.code in _OUTSIDE_SIGNAL_CODES:
        return ExitVerdict(ended, ExitKind.SIGNAL)
    return ExitVerdict(ended, ExitKind.OWN_EXIT)


def shorten_message(message: str) -> str:
    """Return a message as one printable line without its period. It redacts, because no decoder sees a poll's error."""
    line = " ".join(redact_message(message)[: 4 * MAX_MESSAGE_LENGTH].split())
    line = sanitize(line).rstrip(".: ")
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


def is_probe_kill(event: ObservedEvent) -> bool:
    """Return whether the kubelet kills a container for a failed probe, rather than because its pod is stopping."""
    return _match_probe_kill(event) is not None


def _match_probe_kill(event: ObservedEvent) -> re.Match[str] | None:
    return _PROBE_KILL_PATTERN.search(event.message) if event.reason == "Killing" else None


def find_probe_kill(ended: ContainerExit, events: Sequence[ObservedEvent]) -> ProbeKill | None:
    """Return the probe for which the kubelet killed this container, or an earlier one if this was also stopped."""
    kills: list[tuple[ObservedEvent, str]] = []
    for event in sorted(events, key=lambda event: event.timestamp, reverse=True):
        match = _match_probe_kill(event)
        is_of_later_run = (event.first_seen or event.timestamp) > ended.finished_at
        if match is not None and match["container"] == ended.container and not is_of_later_run:
            kills.append((event, match["probe"]))

    # Times are whole seconds, and a container can start in the second in which its predecessor was killed.
    for event, probe in kills:
        times = filter(None, (event.first_seen, event.timestamp))
        if any(ended.started_at < time <= ended.finished_at for time in times):
            return ProbeKill(probe, is_last_exit=True)

    was_stopped = ended.code in (0, *_STOP_SIGNAL_CODES)  # A process that handles SIGTERM exits with 0.
    if not kills or not was_stopped:
        return None
    latest, probe = kills[0]
    return ProbeKill(probe, is_last_exit=latest.timestamp >= ended.started_at)


def explain_exit(pod: Pod, container: str, lookup: Lookup) -> Cause | None:
    """Return why the container last exited, or None if it never has."""
    ended = pod.get_last_exit(container)
    if ended is None:
        return None

    is_init = pod.init_container is not None and pod.init_container.name == container
    label = f"init container {container}" if is_init else f"container {container}"
    history = _describe_history(pod, ended)
    verdict = judge_exit(_choose_exit_for_events(ended, lookup), lookup.events)
    if verdict.kind is ExitKind.OUT_OF_MEMORY:
        return _explain_oom_kill(pod, ended, label, history)

    text = verdict.summarize(label)
    if verdict.kind is ExitKind.START_ERROR:
        return Cause(ended.reason, text, history, "check its command and mounts.", format_describe_command(pod))
    if verdict.probe is None:
        recent = [event for event in lookup.events if event.timestamp >= ended.started_at]
        return _explain_exit_code(pod, ended, text, history + _quote_probe_failure(ended, recent, ended.probes))
    return Cause(
        reason=f"{verdict.probe.capitalize()}Probe",
        text=text,
        evidence=history + _quote_probe_failure(ended, lookup.events, (verdict.probe,)),
        next_step=f"check what the {verdict.probe} probe tests, and whether it allows enough time.",
        command=format_describe_command(pod),
        is_symptom=True,
    )


def _choose_exit_for_events(ended: ContainerExit, lookup: Lookup) -> ContainerExit:
    """Until the Events are read again, the repetition of an exit keeps the explanation of the one before."""
    looked_up = lookup.pod.get_last_exit(ended.container) if lookup.pod is not None else None
    if looked_up is None:
        return ended
    is_repetition = looked_up.code == ended.code and looked_up.reason == ended.reason
    return looked_up if is_repetition else ended


def _explain_oom_kill(pod: Pod, ended: ContainerExit, label: str, history: tuple[str, ...]) -> Cause:
    if ended.memory_limit is None:
        limit = "no memory limit"
        next_step = f"check the free memory of node {pod.node}, and the container's memory request."
    else:
        limit = f"memory limit {ended.memory_limit}"
        next_step = "raise the container's memory limit. A JVM needs more than its heap."
    return Cause("OOMKilled", f"OOMKilled ({limit}, {label})", history, next_step, format_describe_command(pod))


def _explain_exit_code(pod: Pod, ended: ContainerExit, text: str, evidence: tuple[str, ...]) -> Cause:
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
    return Cause("Exited", text, evidence, next_step, command, is_symptom=True)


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
