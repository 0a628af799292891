"""Assess how a plan's evictions affect clients and their sessions."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from zktui.core import command_hints
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.linger import no_linger_reason
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.client_impact import ClientImpact
from zktui.maintenance.model.grace_period import resolve_grace_period
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import Finding, FindingLevel
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.text import format_duration

SESSION_TIMEOUT_CODE = "session-timeout"


def assess_client_impact(pods: Sequence[Pod], options: Options) -> ClientImpact:
    """Judge the pods of the members that will be evicted. Names include the namespace if there are several."""
    grace_period = resolve_grace_period(options, is_server=True)
    is_qualified = len({pod.namespace for pod in pods}) > 1
    reasons = {
        f"{pod.namespace}/{pod.name}" if is_qualified else pod.name: no_linger_reason(pod, grace_period) for pod in pods
    }
    ordered = sorted(reasons.items())
    return ClientImpact(
        tuple(name for name, reason in ordered if not reason),
        tuple((name, reason) for name, reason in ordered if reason),
    )


def find_shortest_session_timeout(snapshot: ClusterSnapshot, ensemble: Ensemble) -> tuple[float, bool]:
    """Return the shortest session timeout in seconds, and whether `cons` showed a session that has it.

    If `cons` is disabled, use the lowest negotiable timeout: minSessionTimeout from `conf`, the command or the
    environment. It defaults to 2 x tickTime (ZooKeeper Administrator's Guide).
    """
    sessions = [snapshot.sessions[p.uid] for p in snapshot.get_member_pods(ensemble) if p.uid in snapshot.sessions]
    observed = [s.shortest_timeout for s in sessions if s.shortest_timeout is not None]
    if observed:
        return min(observed) / 1000, True
    minimums = [s.min_timeout for s in sessions if s.min_timeout is not None and s.min_timeout > 0]
    return min(minimums) / 1000 if minimums else ensemble.session_timeout_range[0], False


def check_sessions(snapshot: ClusterSnapshot, ensemble: Ensemble, impact: ClientImpact) -> Iterator[Finding]:
    """Warn if a session timeout is shorter than the worst measured disconnection, rounded up to whole seconds."""
    timeout, is_observed = find_shortest_session_timeout(snapshot, ensemble)
    if timeout >= math.ceil(impact.worst_gap):
        return
    sessions = "has sessions with a timeout of" if is_observed else "allows session timeouts as short as"
    text = (
        f"Clients may be disconnected for up to {format_duration(impact.worst_gap)}. "
        "Sessions with a shorter timeout may expire and lose their ephemeral znodes. "
        f"{ensemble.namespace}/{ensemble.name} {sessions} {format_duration(timeout)}"
    )
    remedy = "use longer session timeouts"
    if impact.not_lingering:
        command = command_hints.format_zktui("check", "process-failure", namespace=ensemble.namespace)
        remedy = f"make the pods linger after they stop, if they can; see {command}"
    yield Finding(FindingLevel.WARN, text, remedy, SESSION_TIMEOUT_CODE)
