"""How a run ended. The last lines, the wizard, the report, `zktui runs` and `zktui where` all show this one outcome."""

import enum
from collections.abc import Mapping
from typing import Any

from msgspec import Struct, to_builtins

from zktui.core.advice.crowding import CrowdedNode
from zktui.safety.model.client_sessions import JSON_KEY, SessionCount
from zktui.util.text import format_count, format_duration, summarize_names

MAX_LISTED_NODES = 10

RestoredValues = Mapping[str, str | None]
"""The values that a node's autoscaler annotations had before its protection. None stands for an absent one."""


class UnplannedKind(enum.StrEnum):
    """The values are stored in Leases, and are the codes of the journal's notes."""

    OUTAGE = "unplanned-outage"
    UPDATE = "foreign-update"
    SCALE_UP = "foreign-scale-up"
    SCALE_DOWN = "foreign-scale-down"
    MEMBER_DOWN = "unplanned-member-down"
    REBOOT = "unplanned-reboot"
    POD_LANDED = "pod-landed"
    STILL_DOWN = "member-still-down"
    DATA_LOST = "data-loss-accepted"


class UnplannedEvent(Struct, frozen=True, omit_defaults=True):
    """All occurrences of one kind of event that the run did not intend, for one subject."""

    kind: UnplannedKind
    subject: str = ""
    """The ensemble of an outage, the workload of an update or a scaling, or the node on which pods landed."""
    names: tuple[str, ...] = ()
    """The affected members, nodes or pods."""
    count: int = 0
    """The number of outages, or of the elections that an update caused."""
    seconds: float = 0.0
    """The total time for which the outages were observed."""

    def describe(self) -> str:
        """Return a sentence without its period."""
        names = summarize_names(self.names)
        match self.kind:
            case UnplannedKind.OUTAGE:
                times = f" {self.count} times" if self.count > 1 else ""
                duration = f" for at least {format_duration(int(self.seconds))}" if self.seconds >= 1 else ""
                return f"Unplanned outage: {self.subject} lost quorum{times}{duration}"
            case UnplannedKind.UPDATE:
                effects: list[str] = []
                if self.names:
                    effects.append(f"restarted {names}")
                if self.count:
                    effects.append(f"caused {format_count(self.count, 'election')}")
                clause = f", which {', and '.join(effects)}" if effects else ""
                return f"Someone else started a rolling update of {self.subject}{clause}"
            case UnplannedKind.SCALE_UP:
                return f"Someone else scaled up {self.subject}, which added {names}"
            case UnplannedKind.SCALE_DOWN:
                return f"Someone else scaled down {self.subject}, which removed {names}"
            case UnplannedKind.MEMBER_DOWN:
                return f"{names} went down without an eviction"
            case UnplannedKind.REBOOT:
                return f"{names} rebooted unexpectedly"
            case UnplannedKind.POD_LANDED:
                return f"{names} landed on {self.subject} during its maintenance, because someone uncordoned it"
            case UnplannedKind.STILL_DOWN:
                return f"{names} did not rejoin, and had been down before the eviction too"
            case UnplannedKind.DATA_LOST:
                return f"{names} lost the only copy of the data (acknowledged)"


class EnsembleCondition(Struct, frozen=True):
    """An ensemble's state in one snapshot."""

    name: str
    description: str
    is_degraded: bool = False
    """Whether it has no quorum, or fewer members up than at the run's start, without the user having accepted that."""
    has_accepted_outage: bool = False
    """Whether the user accepted its outage for a member that waits for a node which was left cordoned on request."""
    crowded: tuple[CrowdedNode, ...] = ()

    def describe(self) -> str:
        return f"Ensemble {self.name}: {self.description}."


class RunOutcome(Struct, frozen=True):
    """What is true when a run ends or is left unattended. The texts are whole sentences, and contain no command."""

    headline: str
    finished: tuple[str, ...] = ()
    remaining: tuple[str, ...] = ()
    cordoned: tuple[str, ...] = ()
    protected: Mapping[str, RestoredValues] = {}
    """The nodes that keep the run's protection from autoscalers. This is final only once the run has ended."""
    leftovers: str = ""
    """The state of each cordoned node, of the members that have not rejoined, and of an unfinished command."""
    ensembles: tuple[EnsembleCondition, ...] = ()
    unplanned: tuple[UnplannedEvent, ...] = ()
    is_degraded: bool = False
    """Whether the run is done, but an ensemble is degraded."""
    is_resumable: bool = False
    resume_flags: tuple[str, ...] = ()
    """The arguments with which a resume would not wait where the run has stopped. A report lacks them."""
    namespace: str = ""
    """The namespace of the run's Lease."""
    not_back: tuple[str, ...] = ()
    """What the last node's `capacity` and `workloads` checks found missing. The run does not wait for that."""
    crowded: tuple[CrowdedNode, ...] = ()
    """The crowded nodes of all `ensembles`. A report has only these."""
    sessions: tuple[SessionCount, ...] = ()

    def describe_sessions(self) -> tuple[str, ...]:
        return tuple(count.describe(with_name=len(self.sessions) > 1) for count in self.sessions)

    def describe_progress(self) -> str:
        groups = (("Finished", self.finished), ("Remaining", self.remaining))
        return " ".join(f"{label}: {summarize_names(names, MAX_LISTED_NODES)}." for label, names in groups if names)

    @property
    def lines(self) -> tuple[str, ...]:
        lines = [self.headline]
        lines += [f"{event.describe()}." for event in self.unplanned]
        if self.remaining:
            lines.append(self.describe_progress())
        lines.append(self.leftovers)
        lines += self.not_back
        lines += [ensemble.describe() for ensemble in self.ensembles]
        lines += self.describe_sessions()
        lines += [f"Warning: {node.describe()}." for node in self.crowded]
        return tuple(line for line in lines if line)

    @property
    def message(self) -> str:
        """The outcome in one line, as the journal and the Lease store it."""
        return " ".join(self.lines)

    def to_json(self) -> dict[str, Any]:
        """Return the keys that the journal's last event and the `result` line share."""
        return {
            "cordoned": [*self.cordoned],
            "finished": [*self.finished],
            "remaining": [*self.remaining],
            "degraded": self.is_degraded,
            "resumable": self.is_resumable,
            "notBack": [*self.not_back],
            "crowdedNodes": [to_builtins(node) | {"pods": [*node.pods]} for node in self.crowded],
            JSON_KEY: [count.to_json() for count in self.sessions],
        }
