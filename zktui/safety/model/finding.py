"""The results of a review, and the actions that they offer."""

import enum

from msgspec import Struct

from zktui.core.zookeeper.types import EnsembleKey

OUTAGE_CODE = "outage"
PERMISSION_CODE = "permission"
GATE_CLOSED_CODE = "gate-closed"
"""The code for a closed gate that has none of its own, such as one at which a run would wait before it begins."""
LATER_GATE_CLOSED_CODE = "later-gate-closed"
UPDATING_CODE = "updating"
UPDATE_HELD_CODE = "update-held"
DISRUPTION_CODE = "foreign-disruption"
UPGRADE_CODE = "upgrade"
VOLATILE_DATA_CODE = "emptydir-data"
NO_LANDING_CODE = "no-landing"
"""The code for a member that fits only on its own node. `--yes` acknowledges it, so that the run does not pause."""
NO_RETURN_CODE = "no-return"
"""The code for a member that fits on no other node, and that its own node would not take back."""
NEW_NODE_CODE = "new-node"
"""The code that lets a member wait for a node that an autoscaler is to add, with --until replaced."""
TWO_WAITING_CODE = "two-waiting"
"""The code that lets a member wait for a new node, so that another one can leave the same node after it."""
TERMINATING_NODE_CODE = "terminating-node"
"""The code that lets a run drain a node which another program has tainted for termination."""


class FindingLevel(enum.StrEnum):
    INFO = "info"
    WARN = "warn"
    """The run can start, but the user should know about this."""
    STOP = "stop"
    """The run cannot start, or the pod cannot be evicted, in the current state and with these options."""


class ActionKind(enum.StrEnum):
    UNCORDON = "uncordon"
    OVERRIDE = "override"
    ABORT = "abort"
    CREATE_BUDGET = "create-budget"
    """Create a PodDisruptionBudget that allows one disruption for the ensemble `target` (namespace/name)."""
    OUT_OF_SERVICE = "out-of-service"
    """Taint the dead node `target` so that its pods are released. The node must be powered off."""
    IN_SERVICE = "in-service"
    """Remove the out-of-service taint from the node `target` once it is back."""
    DISCARD_MEMBER = "discard-member"
    """Delete the pod `target` (namespace/name) and its PVCs, which are bound to a permanently lost node."""


POWERED_OFF_CONFIRMATION = "powered off"
"""The text that the user must type before a node is declared out of service."""


class Action(Struct, frozen=True):
    """An action that would open a gate or resolve a finding. The wizard offers it on a key."""

    kind: ActionKind
    target: str
    text: str
    confirmation: str = ""
    """The text that the user must type to confirm the action, or "" if a key press is enough."""
    leader: str | None = None
    """The member whose data a recreated member would copy, if it is known."""


class RemedyKind(enum.StrEnum):
    """The kind of remedy that opens a gate or resolves a finding."""

    CLUSTER_CHANGE = "change"
    """Something in the cluster has to change."""
    OPTION = "option"
    """The run needs different options."""
    CONFIRMATION = "word"
    """The user has to type a confirmation."""
    PERMISSION = "right"
    """A permission to read the evidence is missing, which implies nothing about the ensemble's health."""

    @property
    def is_user_choice(self) -> bool:
        """Whether the remedy is only a decision by the user."""
        return self in (RemedyKind.OPTION, RemedyKind.CONFIRMATION)


class Finding(Struct, frozen=True):
    """One result of a review. `remedy` describes the option, command or action that would resolve it."""

    level: FindingLevel
    text: str
    remedy: str = ""
    code: str = ""
    """A stable identifier for scripts, such as daemonset, emptydir, unmanaged, no-landing or two-budgets."""
    needs_acknowledgment: bool = False
    """Whether a run can start only once this code is in `Options.acknowledged`."""
    action: Action | None = None
    """The action that zktui can take on request to resolve the finding."""
    remedy_kind: RemedyKind = RemedyKind.CLUSTER_CHANGE
    command: str = ""
    """The command line contained in `remedy`, if any."""
    ensemble: EnsembleKey | None = None
    """For a stop that keeps members from restarting, whose members they are."""
    flag: str | None = None
    """The switch that resolves the finding, if one does."""

    @classmethod
    def to_acknowledge(cls, level: FindingLevel, text: str, remedy: str, code: str) -> Finding:
        """Return a finding that keeps a run from starting until `--acknowledge` names its code."""
        return cls(level, text, remedy, code, needs_acknowledgment=True, remedy_kind=RemedyKind.OPTION)

    @classmethod
    def to_block(cls, code: str, text: str, remedy: str = "", command: str = "") -> Finding:
        """Return a stop that no option lifts. `remedy` introduces the command, if there is one."""
        return cls(FindingLevel.STOP, text, f"{remedy} {command}".strip(), code, command=command)

    @classmethod
    def to_allow_with(cls, flag: str, text: str, code: str) -> Finding:
        """Return a stop that this switch lifts."""
        return cls(FindingLevel.STOP, text, f"use {flag}", code, remedy_kind=RemedyKind.OPTION, flag=flag)

    @property
    def is_blocker(self) -> bool:
        """Whether it is a stop that no acknowledgment lifts."""
        return self.level is FindingLevel.STOP and not self.needs_acknowledgment

    @property
    def advice(self) -> str:
        """The remedy without its command."""
        return self.remedy.removesuffix(self.command).rstrip()

    @property
    def resume_flags(self) -> tuple[str, ...]:
        """The arguments with which a run goes on despite the finding. Empty if there are none."""
        if self.needs_acknowledgment:
            return format_acknowledgment(self.code)
        return (self.flag,) if self.flag is not None else ()


def format_acknowledgment(*codes: str) -> tuple[str, ...]:
    """Return the arguments that acknowledge these codes."""
    arguments: list[str] = []
    for code in codes:
        arguments += ["--accept-outage"] if code == OUTAGE_CODE else ["--acknowledge", code]
    return tuple(arguments)
