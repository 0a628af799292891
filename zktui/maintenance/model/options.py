"""The options of a run, and how people meet each of them: as a flag, in the wizard, in a review and in a report.

Standard library alone: the command line is read before anything else is loaded.
"""

from __future__ import annotations

import enum

from msgspec import Struct


class HoldKind(enum.StrEnum):
    ASK = "ask"
    """Hold until the operator says uncordon."""
    SECONDS = "seconds"
    """Hold for so long, then uncordon."""
    LEAVE = "leave"
    """Leave the node cordoned, as kubectl drain does, and say so. Only for the last node of a plan."""


class Hold(Struct, frozen=True):
    """What happens once a node is drained and the operator may work on it."""

    kind: HoldKind = HoldKind.ASK
    seconds: float = 0.0


class Options(Struct, frozen=True):
    """kubectl drain's options under their own names, and zktui's."""

    grace_period: int | None = None
    """Seconds for each pod to terminate; None uses the pod's own."""
    timeout: float = 0.0
    """Seconds for which one pod may take to leave, or a gate to open, before the run fails; 0 means no limit."""
    delete_emptydir_data: bool = False
    ignore_daemonsets: bool = False
    force: bool = False
    """Also evict pods that no controller will make again."""
    pod_selector: str = ""
    skip_wait_for_delete_timeout: int = 0
    """Seconds after whose deletionTimestamp a terminating pod is no longer waited for; 0 waits for all."""
    accept_outage: bool = False
    """For voters that the ensemble can't spare even if all serve, as any of one or two: their eviction is an outage."""
    spare: int | None = None
    """Voters to keep beyond a quorum, as far as the whole ensemble could give them; None means 1 with five or more
    voters, else 0."""
    dwell: float | None = None
    """Seconds a returned member must serve before the next may go; None means syncLimit x tickTime."""
    hold: Hold = Hold()
    cordon_ahead: bool = True
    """Cordon nodes still to be drained ahead, where there is room elsewhere, so that no member lands there."""
    keep_node: bool = False
    """Ask autoscalers, by their own annotations, to leave a node alone while this run has it cordoned."""
    probe: bool = True
    """Keep a client session at each member while the run is under way, to tell what clients feel."""
    probe_writes: bool = False
    """Have those sessions write too, each to an ephemeral znode of its own in the root."""
    acknowledged: frozenset[str] = frozenset()
    """Codes of the findings that were read and accepted, among those that ask for it."""


class Kind(enum.Enum):
    """What can be said of an option."""

    SWITCH = enum.auto()
    SECONDS = enum.auto()
    """A whole number of them."""
    DURATION = enum.auto()
    """Seconds, or with units: 1h30m."""
    VOTERS = enum.auto()
    LABELS = enum.auto()
    CODES = enum.auto()
    """One at a time, as often as wanted."""
    HOLD = enum.auto()


class Option(Struct, frozen=True):
    field: str
    """Its name in `Options`."""
    kind: Kind
    text: str
    """What it does, in one line; of a switch, what it does when it is on."""
    more: str = ""
    """What the flag's help says beside it."""
    metavar: str = ""
    kubectl: bool = False
    """It is one of kubectl drain."""

    @property
    def name(self) -> str:
        return "acknowledge" if self.field == "acknowledged" else self.field.replace("_", "-")

    @property
    def on(self) -> bool:
        """A switch that is on by itself: its flag turns it off."""
        return getattr(Options(), self.field) is True

    @property
    def flag(self) -> str:
        return f"--no-{self.name}" if self.on else f"--{self.name}"

    @property
    def help(self) -> str:
        text = f"do not {self.text}" if self.on else self.text
        return f"{text} ({self.more})" if self.more else text


OPTIONS = (
    Option(
        "hold",
        Kind.HOLD,
        "what happens once a node is drained",
        "default: ask before uncordoning it; leave: it stays cordoned",
        "ask|leave|SECONDS",
    ),
    Option(
        "grace_period",
        Kind.SECONDS,
        "time for a pod to end; members need 1 or more",
        "-1: the pod's own",
        "SECONDS",
        kubectl=True,
    ),
    Option("timeout", Kind.DURATION, "time to wait for each pod", "0: no limit", "DURATION", kubectl=True),
    Option("delete_emptydir_data", Kind.SWITCH, "also evict pods that lose the data of an emptyDir", kubectl=True),
    Option("ignore_daemonsets", Kind.SWITCH, "leave the pods of DaemonSets where they are", kubectl=True),
    Option("force", Kind.SWITCH, "also evict pods that no controller replaces", kubectl=True),
    Option("pod_selector", Kind.LABELS, "evict only pods with these labels", "", "SELECTOR", kubectl=True),
    Option(
        "skip_wait_for_delete_timeout",
        Kind.SECONDS,
        "do not wait for pods that have been terminating for longer",
        "0: wait for all",
        "SECONDS",
        kubectl=True,
    ),
    Option("probe", Kind.SWITCH, "measure client interruptions"),
    Option("probe_writes", Kind.SWITCH, "measure writes too, on znodes made for it"),
    Option("accept_outage", Kind.SWITCH, "begin although quorum will be lost"),
    Option("spare", Kind.VOTERS, "voters to keep beyond a quorum", "default: 1 of five or more, else 0", "VOTERS"),
    Option(
        "dwell",
        Kind.DURATION,
        "how long a member must be back before the next may go",
        "default: syncLimit",
        "DURATION",
    ),
    Option("cordon_ahead", Kind.SWITCH, "cordon the nodes that are drained later"),
    Option("keep_node", Kind.SWITCH, "ask autoscalers to spare a node while this run has it cordoned"),
    Option("acknowledged", Kind.CODES, "accept the finding with this code, where it asks for that", "", "CODE"),
)
"""In the order in which `zktui maintain --help` lists them."""
BY_FIELD = {option.field: option for option in OPTIONS}
