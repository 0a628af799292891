"""The preconditions for stopping one member. Times named `at` and `closed_since` are monotonic seconds."""

import enum

from msgspec import Struct

from zktui.safety.model.finding import (
    Action,
    ActionKind,
    RemedyKind,
)


class GateName(enum.StrEnum):
    BUDGET = "budget"
    QUORUM = "quorum"
    NO_ROLLOUT = "return"
    SCHEDULABLE = "landing"
    SETTLED = "settled"
    ALONE = "alone"

    @property
    def label(self) -> str:
        """What the gate checks, as shown to users. The value is the name in flags, JSON and journals."""
        return _GATE_LABELS[self]


_GATE_LABELS = {
    GateName.BUDGET: "PDB",
    GateName.QUORUM: "Quorum",
    GateName.NO_ROLLOUT: "No rollout",
    GateName.SCHEDULABLE: "Schedulable",
    GateName.SETTLED: "Previous member in sync",
    GateName.ALONE: "No other maintenance",
}


class GateStatus(enum.StrEnum):
    OK = "ok"
    WAITING = "waiting"
    """Closed, but expected to open without intervention."""
    BLOCKED = "blocked"
    """Closed until someone intervenes."""


class Gate(Struct, frozen=True):
    """One precondition for evicting one pod, with its status and evidence."""

    name: GateName
    status: GateStatus
    evidence: str
    at: float
    """The time at which the evidence was requested. Its age is `now - at`."""
    remedy: str = ""
    action: Action | None = None
    remedy_kind: RemedyKind = RemedyKind.CLUSTER_CHANGE
    command: str = ""
    """The command line contained in `remedy`, if any."""
    progress: tuple[float, float] | None = None
    """The elapsed and required seconds, if the gate only waits for time to pass."""
    closed_since: float | None = None
    """The time since which the gate has been continuously closed, or None while it is OK."""
    overridden: bool = False
    final: bool = False
    """Whether the gate cannot be overridden."""
    is_unread: bool = False
    """Whether it is closed because a read has failed."""
    fits_own_node: bool = False
    """Whether it is closed only because the member would wait for the uncordon, which the plan did not foresee."""
    awaits_new_node: bool = False
    """Whether the member, once evicted, waits for a new node while its own is kept."""
    resume_flags: tuple[str, ...] = ()
    """The arguments of `zktui resume` that would open the gate, if any would."""
    code: str | None = None
    """The code of the risk that the gate stands for, if the user can accept that risk outside a drain."""

    @classmethod
    def blocked_until(cls, action: Action, name: GateName, evidence: str, at: float, code: str | None = None) -> Gate:
        """Return a gate that is blocked until the user takes this action."""
        kind = RemedyKind.CONFIRMATION if action.kind is ActionKind.OVERRIDE else RemedyKind.CLUSTER_CHANGE
        remedy = action.text
        return cls(name, GateStatus.BLOCKED, evidence, at, remedy=remedy, action=action, remedy_kind=kind, code=code)

    @property
    def is_open(self) -> bool:
        return self.status is GateStatus.OK or self.overridden

    @property
    def names_itself(self) -> bool:
        """Whether the evidence starts with the gate's label, as in "PDB zk-pdb allows 0 disruptions"."""
        return self.evidence.startswith(f"{self.name.label} ")

    @property
    def summary(self) -> str:
        """The gate's label and its evidence."""
        return self.evidence if self.names_itself else f"{self.name.label}: {self.evidence}"
