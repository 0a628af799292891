"""Assess how a plan's evictions affect clients and their sessions."""

import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from zktui.core.advice import command_hints
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.linger import no_linger_reason
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.model.client_impact import ClientImpact
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.options import StopOptions
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.text import format_duration

SESSION_TIMEOUT_CODE = "session-timeout"


class SessionTimeout(NamedTuple):
    seconds: float
    is_observed: bool
    """Whether `cons` showed a session that has this timeout."""


def assess_client_impact(pods: Sequence[Pod], options: StopOptions) -> ClientImpact:
    """Judge the pods of the members that will be evicted. Names include the namespace if there are several."""
    grace_period = resolve_grace_period(options, is_server=True)
    is_qualified = len({pod.namespace for pod in pods}) > 1
    reasons: dict[str, str] = {}
    for pod in pods:
        name = f"{pod.namespace}/{pod.name}" if is_qualified else pod.name
        reasons[name] = no_linger_reason(pod, grace_period)

    ordered = sorted(reasons.items())
    return ClientImpact(
        lingering=tuple(name for name, reason in ordered if not reason),
        not_lingering=tuple((name, reason) for name, reason in ordered if reason),
    )


def find_shortest_session_timeout(snapshot: ClusterSnapshot, ensemble: Ensemble) -> SessionTimeout:
    """Return the shortest session timeout of the ensemble's clients.

    If `cons` is disabled, use the lowest negotiable timeout: minSessionTimeout from `conf`, the command or the
    environment. It defaults to 2 x tickTime (ZooKeeper Administrator's Guide).
    """
    pods = snapshot.get_member_pods(ensemble)
    reports = [snapshot.sessions[pod.uid] for pod in pods if pod.uid in snapshot.sessions]
    observed = [report.shortest_timeout for report in reports if report.shortest_timeout is not None]
    if observed:
        return SessionTimeout(min(observed) / 1000, is_observed=True)

    minimums = [report.min_timeout for report in reports if report.min_timeout is not None and report.min_timeout > 0]
    if minimums:
        return SessionTimeout(min(minimums) / 1000, is_observed=False)
    return SessionTimeout(ensemble.session_timeout_range[0], is_observed=False)


def check_sessions(snapshot: ClusterSnapshot, ensemble: Ensemble, impact: ClientImpact) -> Iterator[Finding]:
    """Warn if a session timeout is shorter than the worst measured disconnection, rounded up to whole seconds."""
    timeout, is_observed = find_shortest_session_timeout(snapshot, ensemble)
    if timeout >= math.ceil(impact.worst_gap):
        return
    sessions = "has sessions with a timeout of" if is_observed else "allows session timeouts as short as"
    text = (
        f"{impact.describe_gap()} "
        "Sessions with a shorter timeout may expire and lose their ephemeral znodes. "
        f"{ensemble.namespace}/{ensemble.name} {sessions} {format_duration(timeout)}"
    )
    remedy = "use longer session timeouts"
    if impact.not_lingering:
        command = command_hints.format_zktui("check", "process-failure", namespace=ensemble.namespace)
        remedy = f"make the pods linger after they stop, if they can; see {command}"
    yield Finding(FindingLevel.WARN, text, remedy, SESSION_TIMEOUT_CODE)


def resolve_grace_period(options: StopOptions, *, is_server: bool) -> int | None:
    """Return the grace period in seconds for evicting a pod, or None to use the pod's own.

    `is_server` marks a ZooKeeper server of any ensemble. The review blocks a run that would evict a server with 0.
    However, a server may have arrived since the review, and a resume does not repeat the review.
    """
    return None if is_server and options.grace_period == 0 else options.grace_period
