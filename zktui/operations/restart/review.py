"""The review of a restart: the gates and the findings of any other eviction, from fresh reads."""

import asyncio
from collections.abc import Callable, Collection, Iterator, Sequence

from zktui.core.advice import command_hints
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.operations.restart.model import LEADER, RestartClients, RestartRequest, RestartReview
from zktui.operations.restart.obstacles import describe_remedy, find_obstacles
from zktui.operations.summary import Obstacle, ObstacleCode
from zktui.safety.gates.member_restart import format_silent_code, needs_quorum
from zktui.safety.gates.restart_checks import RESTART_CODES, check_restart_facts
from zktui.safety.gates.splits import FINAL_SPLIT_CODES
from zktui.safety.lease.lock import wait_until_free
from zktui.safety.model.errors import LeaseDeniedError, RunStartError
from zktui.safety.model.finding import OUTAGE_CODE, UPGRADE_CODE, VOLATILE_DATA_CODE, Finding, FindingLevel, RemedyKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.options import StopOptions
from zktui.safety.monitor.member_monitor import MemberMonitor, create_monitor
from zktui.safety.review.clients import assess_client_impact, check_sessions
from zktui.safety.review.preflight import (
    check_ensemble,
    check_member,
    check_member_data,
    check_permissions,
    should_read_again,
)
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.dependencies import Restart
from zktui.safety.snapshot.permissions import read_restart_permissions
from zktui.safety.snapshot.restart_facts import InspectionClients, RestartFacts, read_restart_facts
from zktui.util.structs import replace
from zktui.util.text import capitalize_first

READ_ATTEMPTS = 3
"""How often the ensemble is read before a restart is refused. One late reply makes a member look down."""
READ_RETRY_DELAY = 0.5

_REPORTED_BY_GATES = frozenset(
    {
        OUTAGE_CODE,
        UPGRADE_CODE,
        *FINAL_SPLIT_CODES,
        "already-down",
        "budget-closed",
        "budgets-unknown",
        "lease-held",
        "lower-ordinal-not-ready",
        "foreign-disruption",
    }
)
"""The findings of a maintenance's review that only announce what a gate will do."""
_QUORUM_CODES = frozenset({"degraded", "no-quorum", "quorum-unknown"})


def find_member(monitor: MemberMonitor, uid: str) -> Member | None:
    return next((member for member in monitor.snapshot.list_members(monitor.ensemble) if member.pod.uid == uid), None)


def list_namespaces(ensemble: Ensemble) -> list[str]:
    return sorted({part.namespace for part in ensemble.parts})


async def poll_for_gates(
    monitor: MemberMonitor,
    member: Member,
    acknowledged: Collection[str],
    *,
    storage_max_age: float | None = None,
    sessions: bool = False,
) -> ClusterSnapshot:
    """Read what the member's gates need.

    Without a quorum, the voter lists take so long that all other evidence expires. They are read only if they decide.
    """
    nodes = (member.pod.node,) if member.pod.node else ()
    return await monitor.poll(
        nodes=nodes,
        moving_nodes=frozenset(nodes),
        configs=needs_quorum(member, acknowledged),
        storage_max_age=storage_max_age,
        sessions=sessions,
    )


class RestartReviewer:
    """Reviews one request. It changes nothing and never raises."""

    def __init__(
        self, clients: RestartClients, ensemble: Ensemble, request: RestartRequest, *, read_only: bool
    ) -> None:
        self._clients = clients
        self._request = request
        self._read_only = read_only
        self._monitor = create_monitor(clients, ensemble)
        self._monitor.compares_data = False  # The restart facts have a comparison of their own.

    async def review(self, on_progress: Callable[[str], object]) -> RestartReview:
        """Return the review. `on_progress` receives the reason for a wait for someone else's Lease."""
        if conflict := await self._find_lease_conflict(on_progress):
            return self._refuse(conflict)

        member = await self._read_member()
        if isinstance(member, Obstacle):
            return self._refuse(member)

        facts, permissions = await asyncio.gather(
            self._read_facts(member),
            read_restart_permissions(self._clients.cluster, self._monitor.ensemble, member.pod),
        )
        self._monitor.add_facts(facts)
        missing = tuple(check_permissions(replace(self._monitor.snapshot, permissions=permissions)))

        review = await self._read_and_judge(member, facts, missing)
        for _ in range(READ_ATTEMPTS - 1):
            if not _may_be_misread(review):
                break
            await self._clients.clock.sleep(READ_RETRY_DELAY)
            review = await self._read_and_judge(review.member or member, facts, missing)
        return review

    def _refuse(self, obstacle: Obstacle) -> RestartReview:
        return RestartReview(self._monitor.ensemble, self._request, obstacles=(obstacle,))

    async def _find_lease_conflict(self, on_progress: Callable[[str], object]) -> Obstacle | None:
        clients = self._clients
        for namespace in list_namespaces(self._monitor.ensemble):
            try:
                await wait_until_free(
                    clients.cluster,
                    clients.clock,
                    namespace,
                    on_progress=on_progress,
                    observations=clients.lease_observations,
                )
            except LeaseDeniedError as error:
                return Obstacle(ObstacleCode.FORBIDDEN, error.message.rstrip("."), error.hint)
            except RunStartError as error:
                return Obstacle(ObstacleCode.MAINTENANCE, error.message.rstrip("."))
        return None

    async def _read_member(self) -> Member | Obstacle:
        """Read the ensemble, and return the member that the request names, or why there is none."""
        monitor = self._monitor
        snapshot = await monitor.poll()
        if should_read_again(snapshot, monitor.ensemble):
            snapshot = await monitor.poll()

        ensemble = monitor.ensemble
        pods = snapshot.pods[ensemble.key]
        if pods.value is None:
            return Obstacle(ObstacleCode.FORBIDDEN if pods.denied else ObstacleCode.READ_FAILED, pods.reason)

        if pod := monitor.find_pod(self._request.member):
            uid = pod.uid
        elif self._request.member != LEADER:
            return _build_status_obstacle(ensemble, f"Pod {self._request.member} does not exist now")
        elif leader := snapshot.find_leader(ensemble):
            uid = leader.pod.uid
        else:
            quorum = snapshot.evaluate_quorum(ensemble, snapshot.at)
            return _build_status_obstacle(ensemble, f"No leader of {ensemble.name} is known ({quorum.describe()})")

        member = find_member(monitor, uid)
        assert member is not None, "every pod of the ensemble is a member"
        return member

    async def _read_facts(self, member: Member) -> RestartFacts:
        clients = self._clients
        inspection = InspectionClients(
            cluster=clients.cluster,
            members=clients.members,
            clock=clients.clock,
            executor=clients.executor,
            logs=clients.logs,
            objects=clients.objects,
            read_only=self._read_only,
        )
        monitor = self._monitor
        return await read_restart_facts(inspection, monitor.snapshot, monitor.ensemble, moving_nodes=(member.pod.node,))

    async def _read_and_judge(self, known: Member, facts: RestartFacts, missing: Sequence[Finding]) -> RestartReview:
        monitor = self._monitor
        snapshot = await poll_for_gates(monitor, known, self._request.acknowledged, sessions=True)
        ensemble = monitor.ensemble
        member = find_member(monitor, known.pod.uid)
        if member is None or member.pod.is_terminating:
            reason = snapshot.pods[ensemble.key].reason or f"{known.pod.name} is already being deleted"
            return self._refuse(_build_status_obstacle(ensemble, reason))

        findings = [*missing, *_iter_findings(snapshot, ensemble, member, facts)]
        findings, gates = self._add_gate_stops(member, findings)
        if not member.report.has_serving_role or _is_quorum_blocked(gates):
            findings = [finding for finding in findings if finding.code not in _QUORUM_CODES]

        review = RestartReview(
            ensemble=ensemble,
            request=self._request,
            member=member,
            gates=self._evaluate_gates(member, self._request.acknowledged),
            waiting_gates=tuple(gate for gate in gates if gate.status is GateStatus.WAITING),
            findings=tuple(finding for finding in findings if not _is_fatal(finding)),
        )
        return replace(review, obstacles=_list_obstacles(snapshot, review, findings, gates))

    def _add_gate_stops(self, member: Member, findings: list[Finding]) -> tuple[list[Finding], tuple[Gate, ...]]:
        """Return the findings with a stop for each risk that closes a gate, and the gates with all stops accepted."""
        codes = RESTART_CODES | self._request.acknowledged
        codes |= {finding.code for finding in findings if finding.needs_acknowledgment}
        stops: list[Finding] = []
        while True:
            gates = self._evaluate_gates(member, codes)
            blocked = (gate for gate in gates if gate.status is GateStatus.BLOCKED)
            new_stops = [_build_stop(gate, gate.code) for gate in blocked if gate.code and gate.code not in codes]
            if not new_stops:
                break
            codes |= {stop.code for stop in new_stops}
            stops += new_stops

        if VOLATILE_DATA_CODE in codes:  # Its stop, or the open gate, says the same.
            findings = [finding for finding in findings if finding.code != VOLATILE_DATA_CODE]
        return [*stops, *findings], gates

    def _evaluate_gates(self, member: Member, acknowledged: frozenset[str]) -> tuple[Gate, ...]:
        options = StopOptions(spare=self._request.spare, acknowledged=acknowledged)
        return self._monitor.evaluate_restart_gates(member.pod, options)


def _iter_findings(
    snapshot: ClusterSnapshot, ensemble: Ensemble, member: Member, facts: RestartFacts
) -> Iterator[Finding]:
    """Yield the findings of a maintenance that evicts this member, as if none were acknowledged."""
    pod = member.pod
    options = StopOptions()
    findings = (
        *check_member_data(snapshot, ensemble, pod, options, is_drain=False),
        *check_restart_facts(snapshot, ensemble, facts, (pod,), Restart.EVICTION),
        *check_ensemble(snapshot, ensemble, options, nodes=(), has_moves=True),
        *check_member(snapshot, ensemble, member, options),
    )
    yield from (finding for finding in findings if finding.code not in _REPORTED_BY_GATES)
    if member.report.has_serving_role:
        yield from check_sessions(snapshot, ensemble, assess_client_impact((pod,), options))


def _list_obstacles(
    snapshot: ClusterSnapshot, review: RestartReview, findings: Sequence[Finding], gates: Sequence[Gate]
) -> tuple[Obstacle, ...]:
    """Return what no acknowledgment lifts."""
    assert review.member is not None, "only a member has gates"
    fatal = [_build_finding_obstacle(finding) for finding in findings if _is_fatal(finding)]
    has_stops = bool(fatal or review.unacknowledged)
    return (*find_obstacles(snapshot, review.member, gates, has_stops=has_stops), *fatal)


def _is_fatal(finding: Finding) -> bool:
    return finding.level is FindingLevel.STOP and not finding.needs_acknowledgment


def _is_quorum_blocked(gates: Sequence[Gate]) -> bool:
    return any(gate.name is GateName.QUORUM and gate.status is GateStatus.BLOCKED for gate in gates)


def _may_be_misread(review: RestartReview) -> bool:
    """Return whether a late reply, a slow read or an election could be what closes a gate."""
    if review.member is None:
        return False
    silent_code = format_silent_code(review.member.pod)
    lacks_quorum = any(stop.code == silent_code for stop in review.unacknowledged)
    return bool(review.obstacles) or review.has_open_wait or lacks_quorum


def _build_stop(gate: Gate, code: str) -> Finding:
    return Finding.to_acknowledge(FindingLevel.STOP, gate.evidence, describe_remedy(gate), code)


def _build_finding_obstacle(finding: Finding) -> Obstacle:
    is_permission = finding.code == "permission" or finding.remedy_kind is RemedyKind.PERMISSION
    code = ObstacleCode.FORBIDDEN if is_permission else ObstacleCode.RESTART_BLOCKED
    hint = finding.remedy.removesuffix(finding.command).rstrip()
    return Obstacle(code, finding.text, capitalize_first(hint), command=finding.command or None)


def _build_status_obstacle(ensemble: Ensemble, text: str) -> Obstacle:
    command = command_hints.format_zktui("status", namespace=ensemble.namespace)
    return Obstacle(ObstacleCode.RESTART_BLOCKED, text, "To see the members:", command=command)
