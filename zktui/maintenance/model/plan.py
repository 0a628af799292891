"""What a plan is made of: options, findings, landings, gates, steps, and the offers in them. All immutable.

Times named `at` and `since` are monotonic seconds of the program's clock; `wall` is seconds since the epoch.
"""

from __future__ import annotations

import enum

from msgspec import Struct

from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import EnsembleKey, ServerMode
from zktui.maintenance.model.options import Options

GATE_CLOSED = "gate-closed"
"""The code of the finding that a run would wait before it evicts its first member."""


class Level(enum.StrEnum):
    INFO = "info"
    WARN = "warn"
    """The run can go; the person should know."""
    STOP = "stop"
    """The run can't start, or this pod can't go, as things are and with these options."""


class ActionKind(enum.StrEnum):
    UNCORDON = "uncordon"
    OVERRIDE = "override"
    ABORT = "abort"
    CREATE_BUDGET = "create-budget"
    """Make a PodDisruptionBudget with maxUnavailable 1 for the ensemble `target` (namespace/name)."""
    OUT_OF_SERVICE = "out-of-service"
    """Taint the dead node `target` so that its pods are released; only for one that is powered off."""
    IN_SERVICE = "in-service"
    """Take that taint off the node `target` again, once it is back."""
    DISCARD_MEMBER = "discard-member"
    """Delete the claims of the pod `target` (namespace/name), tied to a node that is gone for good, and the pod."""


POWERED_OFF = "powered off"
"""What must be typed before a node is declared out of service."""


class Action(Struct, frozen=True):
    """The one thing that would open a gate or settle a finding, which the wizard offers on a key."""

    kind: ActionKind
    target: str
    text: str
    typed: str = ""
    """What the operator must type before it is done; empty when a key is enough."""


class Needs(enum.StrEnum):
    """Who or what can open a gate or settle a finding."""

    CHANGE = "change"
    """Something in the cluster has to change."""
    OPTION = "option"
    """Another option of this run."""
    WORD = "word"
    """The operator, by typing a word."""
    RIGHT = "right"
    """What it rests on may not be read: that says nothing of the ensemble."""

    @property
    def by_choice(self) -> bool:
        """The operator alone decides."""
        return self in (Needs.OPTION, Needs.WORD)


class Finding(Struct, frozen=True):
    """Something a review says. `unblock` is what would change it: an option, a command, an act."""

    level: Level
    text: str
    unblock: str = ""
    code: str = ""
    """A stable word for programs: daemonset, emptydir, unmanaged, no-landing, two-budgets, …"""
    acknowledge: bool = False
    """A run may begin only once the person has accepted this very code (Options.acknowledged)."""
    action: Action | None = None
    """What zktui could do about it when it is asked to."""
    needs: Needs = Needs.CHANGE
    command: str = ""
    """The command line in `unblock`, where it has one."""


class Verdict(enum.StrEnum):
    EVICT = "evict"
    STAY = "stay"
    """Not ours to move: mirror, DaemonSet, finished long ago."""
    REFUSE = "refuse"
    """Would be evicted, but a rule forbids it with these options."""


class PodVerdict(Struct, frozen=True):
    """What a drain would do with one pod, by kubectl drain's own filters, with every finding kept."""

    pod: PodKey
    verdict: Verdict
    findings: tuple[Finding, ...] = ()


class Landing(Struct, frozen=True):
    """Which nodes could take a member, while this plan's step runs; none means that it waits for the uncordon."""

    nodes: tuple[str, ...]
    why: tuple[tuple[str, str], ...] = ()
    """(node, why it can't), for every node that can't."""
    tied: bool = False
    """Its volume is tied to the node that is drained: it can land only there."""
    unsure: str = ""
    """What could not be read and may still keep the nodes from taking it."""

    @property
    def known(self) -> bool:
        """Each node that can't take it says why: without any, no node could be looked at."""
        return bool(self.nodes or self.why)

    @property
    def waits(self) -> bool:
        return not self.nodes


class PlannedMember(Struct, frozen=True):
    ensemble: EnsembleKey
    pod: PodKey
    mode: ServerMode
    """As it was at review; the order is decided again before each step."""
    voter: bool
    landing: Landing
    allowed_before: int | None = None
    """disruptionsAllowed as simulated right before its eviction; None when no budget covers it."""
    findings: tuple[Finding, ...] = ()
    connections: int | None = None
    """Client connections that will be cut, as its own `srvr` counts them; None where that was not told."""
    watches: int | None = None
    """Watches set through it (`mntr`); None where mntr is closed."""
    ephemerals: int | None = None
    """Ephemeral znodes of the sessions through it: they are lost only if a session does not find another member within
    its timeout. None where `cons` or `dump` is closed: `mntr` counts those of the whole ensemble."""
    gates: tuple[Gate, ...] = ()
    """Its gates as of the review: most of them will look otherwise when its turn comes."""


class NodePlan(Struct, frozen=True):
    name: str
    uid: str
    was_cordoned: bool
    """Cordoned by someone else before we came: it is never uncordoned by us."""
    members: tuple[PlannedMember, ...]
    others: tuple[PodVerdict, ...]
    findings: tuple[Finding, ...] = ()
    ahead: tuple[str, ...] = ()
    """Nodes still to be drained that are cordoned right before this one, so that none of its members lands there."""

    @property
    def pods_known(self) -> bool:
        """Its pods could be read: without `members` it has none."""
        return all(finding.code not in ("pods-unknown", "node-unknown") for finding in self.findings)

    @property
    def carries_leader(self) -> bool:
        return any(member.mode is ServerMode.LEADER for member in self.members)


class PlanAct(enum.StrEnum):
    CORDON_AHEAD = "cordon-ahead"
    CORDON = "cordon"
    EVICT = "evict"
    RETURN = "return"
    """The member moved last serves again."""
    HOLD = "hold"
    UNCORDON = "uncordon"


class PlanStep(Struct, frozen=True):
    """One step of the run as simulated. Figures are of the budget, and of the ensemble, of the pod that moves."""

    node: str
    """For `return`: where it is expected to serve again."""
    act: PlanAct
    pod: str = ""
    namespace: str = ""
    member: bool = False
    ensemble: EnsembleKey | None = None
    allowed_before: int | None = None
    allowed_after: int | None = None
    """disruptionsAllowed right before and after; None when no budget covers the pod, or the step moves none."""
    serving: int | None = None
    """Voters of the ensemble that serve after it; None if that is unknown, or if the step moves no member."""
    majority: int | None = None
    """How many of such voters as these have to serve."""
    waits: bool = False
    """The budget allows none as things are: the run would wait here until it does."""
    weighed: bool = False
    """Groups and weights decide: the majority differs from step to step."""

    @property
    def spare(self) -> int | None:
        """How many more voters could be lost after it; below 0: no quorum."""
        return self.serving - self.majority if self.serving is not None and self.majority is not None else None

    @property
    def standing(self) -> str:
        """Voters that serve after it, and what that is worth, in words."""
        if self.serving is None:
            return ""
        if self.spare is None:
            return str(self.serving)
        if not self.weighed:
            return f"{self.serving}, majority {self.majority}"
        return f"{self.serving}, {f'quorum, {self.spare} to spare' if self.spare >= 0 else 'no quorum'}"


class Plan(Struct, frozen=True):
    """Nodes in the order in which they will be drained."""

    ensembles: tuple[EnsembleKey, ...]
    nodes: tuple[NodePlan, ...]
    options: Options
    findings: tuple[Finding, ...]
    wall: float
    evictions: int
    """Evictions of members that this order needs."""
    elections: int
    """Elections that this order needs: 1 when a leader has to move, else 0, for each ensemble."""
    reasons: tuple[str, ...] = ()
    """Why this order, in words."""
    steps: tuple[PlanStep, ...] = ()
    """The whole run on paper, with what the budget will allow at each step."""
    saves: str = ""
    """Evictions and elections saved against the order in which the nodes were given; empty when there are none."""
    gap: float = 0.0
    """Seconds that a client of a moved member is expected to feel; 0 when no member moves."""
    session_timeout: float | None = None
    """Seconds: the shortest session timeout that is known to be possible; None when no member moves."""

    @property
    def budgets_known(self) -> bool:
        """A member without `allowed_before` has no budget, and not one that could not be read."""
        return all(finding.code != "budgets-unknown" for finding in self.findings)

    @property
    def ahead(self) -> tuple[str, ...]:
        """Nodes that are cordoned before their own turn."""
        return tuple(dict.fromkeys(name for node in self.nodes for name in node.ahead))

    @property
    def unacknowledged(self) -> tuple[Finding, ...]:
        """Findings that have to be accepted before a run may begin, and are not; each code once."""
        asked = {f.code: f for f in self.every_finding() if f.acknowledge and f.code not in self.options.acknowledged}
        return tuple(asked.values())

    @property
    def go(self) -> bool:
        """Nothing in the review says stop."""
        return not self.stops

    @property
    def stops(self) -> tuple[Finding, ...]:
        return tuple(finding for finding in self.every_finding() if finding.level is Level.STOP)

    @property
    def closed_gate(self) -> Finding | None:
        """Why a run could begin but would evict no member until something changes."""
        return next((finding for finding in self.findings if finding.code == GATE_CLOSED), None)

    def every_finding(self) -> tuple[Finding, ...]:
        found = list(self.findings)
        for node in self.nodes:
            found += node.findings
            for member in node.members:
                found += member.findings
            for other in node.others:
                found += other.findings
        return tuple(found)


class GateName(enum.StrEnum):
    BUDGET = "budget"
    QUORUM = "quorum"
    RETURN = "return"
    """It can come back."""
    LANDING = "landing"
    SETTLED = "settled"
    ALONE = "alone"


class Standing(enum.StrEnum):
    OK = "ok"
    WAITING = "waiting"
    """Closed, and expected to open by itself."""
    BLOCKED = "blocked"
    """Closed until somebody does something."""


class Gate(Struct, frozen=True):
    """One condition before one pod may go, with what it rests on."""

    name: GateName
    standing: Standing
    evidence: str
    at: float
    """When its evidence was asked for; its age is now - at."""
    unblock: str = ""
    action: Action | None = None
    needs: Needs = Needs.CHANGE
    command: str = ""
    """The command line in `unblock`, where it has one."""
    progress: tuple[float, float] | None = None
    """Seconds done and needed, where the gate waits for time to pass."""
    since: float | None = None
    """Since when it has been closed without a break; None while it is ok."""
    overridden: bool = False
    final: bool = False
    """No typed word opens it."""

    @property
    def open(self) -> bool:
        return self.standing is Standing.OK or self.overridden
