"""Decides whether a member that serves has been NotReady for too long, and finds what keeps it so."""

import re

from zktui.core.diagnosis.causes import explain_container
from zktui.core.diagnosis.exits import shorten_message
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.member_state import format_describe_command
from zktui.core.diagnosis.problem import Cause
from zktui.core.kube.objects import Container, Pod, ProbeTiming, UnreadyContainer
from zktui.core.zookeeper.types import Member, ServerMode

MIN_UNREADY_SECONDS = 30.0
STATUS_DELAY = 5.0
"""The seconds for a probe to finish, and for the kubelet to report its result."""
GATE_SECONDS = 300.0
"""The time for a controller to admit a new pod. A cloud's load balancer takes minutes to register one."""
MAX_QUOTE_LENGTH = 120

_FAILURE_PREFIX_PATTERN = re.compile(r"\w+ probe (?:failed|errored)[^:]*:?\s*")
_CHANGING_PATTERN = re.compile(r"\d:\d\d:\d\d|\d{6}|[0-9a-f]{12}")
"""Matches the times and ids that differ from one run of a probe to the next."""


def is_overdue(member: Member, facts: Facts) -> bool:
    """Return whether the member serves, and its pod has had enough time to become Ready."""
    pod = member.pod
    if pod.ready or pod.unready_since is None or pod.is_terminating or not _accepts_clients(member):
        return False
    if facts.timestamp - pod.unready_since < MIN_UNREADY_SECONDS:
        return False
    if pod.unready_containers:
        return _find_overdue_container(pod, facts) is not None

    started_at = max((time for _, time in pod.start_times), default=0.0)
    is_being_admitted = any(gate.has_condition for gate in pod.unmet_gates)
    return facts.timestamp - started_at >= (GATE_SECONDS if is_being_admitted else MIN_UNREADY_SECONDS)


def stays_unready(member: Member, facts: Facts) -> bool:
    """Return whether the member is overdue, although its probe has had the time to notice that it serves."""
    if not facts.are_pods_current or not is_overdue(member, facts):
        return False
    serving_for = _measure_serving_time(member, facts)
    if serving_for is None:
        # A run sees each member in the moment after it has joined, and would report that for good.
        return facts.health.access.is_read
    server = member.pod.spec.get_container(facts.get_server_container(member.pod))
    return serving_for >= _sum_periods(server) + STATUS_DELAY


def _accepts_clients(member: Member) -> bool:
    report = member.report
    # With leaderServes=no, it is right that the leader is NotReady.
    may_refuse_clients = member.role is ServerMode.LEADER and bool(report.note) and not report.tls_only
    return report.has_serving_role and not may_refuse_clients


def _measure_serving_time(member: Member, facts: Facts) -> float | None:
    durations: list[float] = []
    if (down_at := facts.health.access.down_at.get(member.pod.uid)) is not None:
        durations.append(facts.now - down_at)
    detail = member.report.detail
    if detail is not None and detail.metrics is not None and detail.metrics.uptime is not None:
        durations.append(detail.metrics.uptime / 1000 + facts.now - detail.at)
    return min(durations, default=None)


def _find_overdue_container(pod: Pod, facts: Facts) -> UnreadyContainer | None:
    server = facts.get_server_container(pod)
    for unready in sorted(pod.unready_containers, key=lambda unready: unready.name != server):
        container = pod.spec.get_container(unready.name)
        delay = max((timing.delay for timing in _list_timings(container)), default=0)
        since = max(pod.unready_since or 0.0, pod.get_start_time(unready.name) or 0.0)
        if facts.timestamp - since >= max(MIN_UNREADY_SECONDS, delay + _sum_periods(container)):
            return unready
    return None


def _list_timings(container: Container) -> list[ProbeTiming]:
    return [timing for timing in (container.startup_timing, container.readiness_timing) if timing is not None]


def _sum_periods(container: Container) -> int:
    """Return the seconds for the successes that its probes need, and one more period for each."""
    return sum((timing.successes + 1) * timing.period for timing in _list_timings(container))


def explain_unready(pod: Pod, facts: Facts) -> Cause:
    """Return what keeps the pod of an overdue member NotReady."""
    command = format_describe_command(pod)
    unready = _find_overdue_container(pod, facts)
    if unready is not None and pod.get_start_time(unready.name) is None:
        cause = explain_container(pod, unready.name, facts.get_lookup(pod))
        return cause or Cause("ContainersNotReady", f"container {unready.name} is not running", command=command)
    if unready is not None:
        return _explain_probe(pod, unready, facts)

    if pod.unmet_gates:
        text = f"readiness gate {pod.unmet_gates[0].name} is not met"
        next_step = "check the controller that sets the gate's condition."
        return Cause("ReadinessGatesNotReady", text, next_step=next_step, command=command)
    next_step = "check the pod's node and its kubelet. Kubernetes marks the pods of a silent node as NotReady."
    return Cause("PodNotReady", "all containers are ready, but the pod is not", next_step=next_step, command=command)


def _explain_probe(pod: Pod, unready: UnreadyContainer, facts: Facts) -> Cause:
    container = pod.spec.get_container(unready.name)
    is_starting = not unready.has_started and container.startup_timing is not None
    probe = "startup" if is_starting else "readiness"
    is_server = container.name == facts.get_server_container(pod)
    subject = f"the {probe} probe" if is_server else f"the {probe} probe of sidecar {container.name}"

    definition = None if is_starting else shorten_message(container.readiness) or None
    output = _find_probe_output(pod, container.name, probe, facts)
    quote = None if output is None else _make_stable(output, pod)

    evidence: list[str] = []
    if quote is not None:
        text = f'{subject} fails with "{quote}"'
    elif definition is not None and len(definition) <= MAX_QUOTE_LENGTH:
        text = f"{subject} fails ({definition})"
        definition = None
    else:
        text = f"{subject} fails"
    if definition is not None:
        evidence.append(f"Probe: {definition}")
    if output is not None and quote is None:
        evidence.append(f"Output: {output}")

    return Cause(
        reason="NotStarted" if is_starting else "ReadinessProbe",
        text=text,
        evidence=tuple(evidence),
        next_step=f"fix {subject}, or what it tests.",
        command=format_describe_command(pod),
    )


def _find_probe_output(pod: Pod, container: str, probe: str, facts: Facts) -> str | None:
    """Return what the probe said last, unless that was before the pod was last Ready or the container started."""
    since = max((pod.unready_since or 0.0) - STATUS_DELAY, pod.get_start_time(container) or 0.0)
    failures = [
        event
        for event in facts.get_lookup(pod).events
        if event.reason == "Unhealthy"
        and event.field_path.endswith(f"{{{container}}}")
        and event.message.startswith(f"{probe.capitalize()} probe ")
        and event.timestamp >= since
    ]
    latest = max(failures, key=lambda event: event.timestamp, default=None)
    if latest is None:
        return None
    return shorten_message(_FAILURE_PREFIX_PATTERN.sub("", latest.message, count=1)) or None


def _make_stable(output: str, pod: Pod) -> str | None:
    """Return the output without the pod's address, or None if it is long, or differs between runs or members."""
    if pod.ip:
        output = output.replace(f"[{pod.ip}]:", ":").replace(f"{pod.ip}:", ":")
    is_specific = pod.name in output or (bool(pod.ip) and pod.ip in output)
    if is_specific or len(output) > MAX_QUOTE_LENGTH or _CHANGING_PATTERN.search(output):
        return None
    return output
