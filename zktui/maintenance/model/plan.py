"""The immutable parts of a plan: findings, placements, gates, steps, and the actions that they offer.

Times named `at` and `closed_since` are monotonic seconds.
"""

import enum

from msgspec import Struct

from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.options import CheckPhase, HoldKind, NodeCheck, Options
from zktui.safety.model.client_impact import ClientImpact
from zktui.safety.model.finding import (
    GATE_CLOSED_CODE,
    Finding,
    FindingLevel,
)
from zktui.safety.model.placement import PlannedMember
from zktui.util.text import format_count

CONTROL_PLANE_WAIT_CODE = "control-plane-not-ready"


NODE_NOT_FOUND_CODE = "node-not-found"


class DrainAction(enum.StrEnum):
    EVICT = "evict"
    SKIP = "stay"
    """The pod remains on the node: it is a mirror pod, belongs to a DaemonSet, or finished long ago."""
    REFUSE = "refuse"
    """The pod would have to be evicted, but a rule forbids that with these options."""


class PodDrainVerdict(Struct, frozen=True):
    """The result of applying kubectl drain's filters to one pod, with all findings."""

    pod: PodKey
    action: DrainAction
    findings: tuple[Finding, ...] = ()


class NodePlan(Struct, frozen=True):
    name: str
    uid: str
    was_cordoned: bool
    """Whether someone else cordoned the node before the run. The run never uncordons such a node."""
    members: tuple[PlannedMember, ...]
    others: tuple[PodDrainVerdict, ...]
    findings: tuple[Finding, ...] = ()
    needs_replacement: bool = False
    """Whether the run deletes the node, and expects a new one in its place."""

    @property
    def is_missing(self) -> bool:
        return any(finding.code == NODE_NOT_FOUND_CODE for finding in self.findings)

    @property
    def has_known_pods(self) -> bool:
        """Whether the node's pods could be read. Only then does an empty `members` mean that it has none."""
        return all(finding.code not in ("pods-unknown", "node-unknown") for finding in self.findings)


class PlanStepKind(enum.StrEnum):
    CORDON = "cordon"
    EVICT = "evict"
    REJOIN = "return"
    """The most recently moved member is serving again."""
    HOLD = "hold"
    UNCORDON = "uncordon"


class PlanStep(Struct, frozen=True):
    """One step of the simulated run. The numbers refer to the PDB and the ensemble of the pod that moves."""

    node: str
    """For a REJOIN step, the node on which the member is expected to serve again, or "" for a new node."""
    kind: PlanStepKind
    pod: str = ""
    namespace: str = ""
    member: bool = False
    ensemble: EnsembleKey | None = None
    allowed_before: int | None = None
    allowed_after: int | None = None
    """disruptionsAllowed right before and after the step. None if no PDB covers the pod, or if no pod moves."""
    serving: int | None = None
    """The number of serving voters after the step, or None if that is unknown or no member moves."""
    majority: int | None = None
    """The number of voters that must serve. With groups and weights, it depends on which voters are serving."""
    waits_for_pdb: bool = False
    """Whether the PDB currently allows no disruption, so that the run would wait at this step."""
    weighted: bool = False
    """Whether groups and weights define the quorum, so that `majority` differs between steps."""
    voters: int = 0
    """The number of configured voters, or 0 if that is unknown or no member moves."""

    @property
    def spare(self) -> int | None:
        """The number of further voters that could be lost after the step. A negative value means no quorum."""
        if self.serving is None or self.majority is None:
            return None
        return self.serving - self.majority

    @property
    def quorum_summary(self) -> str:
        """A description of the serving voters after the step and how they compare with a quorum."""
        if self.serving is None:
            return ""
        up = f"{self.serving}/{self.voters} up" if self.voters else f"{self.serving} up"
        if self.spare is None:
            return up
        if not self.weighted:
            return f"{up} (quorum needs {self.majority})"
        if self.spare < 0:
            return f"{up} (no quorum)"
        return f"{up} (tolerates {format_count(self.spare, 'failure')})"


class Plan(Struct, frozen=True):
    """The result of a review: the nodes in drain order, the findings and the simulated steps."""

    ensembles: tuple[EnsembleKey, ...]
    nodes: tuple[NodePlan, ...]
    options: Options
    findings: tuple[Finding, ...]
    evictions: int
    """The number of member evictions that this order needs."""
    elections: int
    """The number of elections that this order needs: one for each ensemble whose leader has to move."""
    order_reasons: tuple[str, ...] = ()
    """The reasons for this node order."""
    steps: tuple[PlanStep, ...] = ()
    """The whole simulated run, with the PDB's allowance at each step."""
    savings: str = ""
    """A description of the evictions and elections saved compared with the user's node order, or "" if none."""
    client_impact: ClientImpact | None = None
    """Whether the pods of the evicted members linger, or None if no member moves."""
    session_timeout: float | None = None
    """The shortest session timeout known to be possible, in seconds, or None if no member moves."""
    has_control_plane: bool = False
    """Whether --exec or --until applies to a control-plane node."""

    def name_pod(self, pod: PodKey) -> str:
        """Return a member's name, with its namespace if the plan spans several, where names often repeat."""
        member_pods = [member.pod for node in self.nodes for member in node.members]
        is_qualified = any(key.namespace != pod.namespace for key in (*self.ensembles, *member_pods))
        return f"{pod.namespace}/{pod.name}" if is_qualified else pod.name

    def was_cordoned(self, node: str) -> bool:
        return any(planned.name == node and planned.was_cordoned for planned in self.nodes)

    @property
    def node_checks(self) -> tuple[NodeCheck, ...]:
        """The node checks that apply to any of these nodes."""
        has_uncordon = self.options.hold.kind is not HoldKind.LEAVE or len(self.nodes) > 1
        if not self.options.has_work and all(node.was_cordoned for node in self.nodes):
            has_uncordon = False
        checks = self.options.node_checks
        if not has_uncordon:
            checks = tuple(check for check in checks if check.spec.phase is not CheckPhase.BEFORE_UNCORDON)
        if not self.has_control_plane:
            checks = tuple(check for check in checks if check is not NodeCheck.CONTROL_PLANE)
        return checks

    @property
    def expected_gap(self) -> float:
        """The disconnection in seconds that clients should allow for at each eviction, or 0 if no member moves."""
        return self.client_impact.worst_gap if self.client_impact is not None else 0.0

    @property
    def has_known_budgets(self) -> bool:
        """Whether the PDBs could be read. Only then does `allowed_before` of None mean that a member has no PDB."""
        return all(finding.code != "budgets-unknown" for finding in self.findings)

    @property
    def unacknowledged(self) -> tuple[Finding, ...]:
        """The findings that must still be acknowledged before a run can start, one for each code."""
        by_code = {
            finding.code: finding
            for finding in self.list_findings()
            if finding.needs_acknowledgment and finding.code not in self.options.acknowledged
        }
        return tuple(by_code.values())

    @property
    def can_start(self) -> bool:
        """Whether the plan has no STOP finding."""
        return not self.stops

    @property
    def stops(self) -> tuple[Finding, ...]:
        return tuple(finding for finding in self.list_findings() if finding.level is FindingLevel.STOP)

    @property
    def closed_gate(self) -> Finding | None:
        """The finding that the run could start but would have to wait until something changes, if any."""
        return next(
            (finding for finding in self.findings if finding.code in (GATE_CLOSED_CODE, CONTROL_PLANE_WAIT_CODE)), None
        )

    def list_findings(self) -> tuple[Finding, ...]:
        findings = list(self.findings)
        for node in self.nodes:
            findings += node.findings
            for member in node.members:
                findings += member.findings
            for other in node.others:
                findings += other.findings
        return tuple(findings)
