"""The options of a run, and their presentation as flags and in the wizard, the review and the report.

This module imports nothing else from zktui, because the command line is parsed before anything else is loaded.
"""

from __future__ import annotations

import enum

from msgspec import Struct


class HoldKind(enum.StrEnum):
    ASK = "ask"
    """Hold until the user asks for the uncordon."""
    SECONDS = "seconds"
    """Hold for a fixed time, then uncordon."""
    LEAVE = "leave"
    """Leave the node cordoned, as kubectl drain does, and report that. Applies only to the last node of a plan."""


class Hold(Struct, frozen=True):
    """The policy for the time after a node is drained, during which the user can work on it."""

    kind: HoldKind = HoldKind.ASK
    seconds: float = 0.0


class Options(Struct, frozen=True):
    """The options of kubectl drain, under the same names, and zktui's own options."""

    grace_period: int | None = None
    """Seconds for each pod to terminate; None uses the pod's own."""
    timeout: float = 0.0
    """Seconds that a pod may take to leave, or a gate to open, before the run fails. 0 means no limit."""
    delete_emptydir_data: bool = False
    ignore_daemonsets: bool = False
    force: bool = False
    """Also evict pods that no controller will recreate."""
    pod_selector: str = ""
    skip_wait_for_delete_timeout: int = 0
    """Stop waiting for a terminating pod this many seconds after its deletionTimestamp. 0 waits for all pods."""
    accept_outage: bool = False
    """Allow evicting a voter that even the healthy ensemble cannot spare, as with one or two voters.

    Such an eviction is an outage.
    """
    spare: int | None = None
    """Voters to keep beyond a quorum, capped at what the healthy ensemble can spare.

    None means 1 with five or more voters, else 0.
    """
    dwell: float | None = None
    """The stabilization period: seconds that a rejoined member must serve before the next one is evicted.

    None means syncLimit x tickTime.
    """
    hold: Hold = Hold()
    cordon_ahead: bool = True
    """Cordon the later nodes in advance, if there is capacity elsewhere, so that no member moves to them."""
    keep_node: bool = False
    """Set the autoscalers' annotations that protect a node from removal while this run has it cordoned."""
    probe: bool = True
    """Keep a client session on each member during the run, to measure client impact."""
    probe_writes: bool = False
    """Make the probe sessions write too, each to its own ephemeral znode under the root."""
    acknowledged: frozenset[str] = frozenset()
    """The codes of the findings that the user has acknowledged."""


class OptionKind(enum.Enum):
    """The type of an option's value."""

    SWITCH = enum.auto()
    SECONDS = enum.auto()
    """A whole number of seconds."""
    DURATION = enum.auto()
    """Seconds, or a duration with units such as 1h30m."""
    VOTERS = enum.auto()
    LABELS = enum.auto()
    CODES = enum.auto()
    """A repeatable flag that takes one code each time."""
    HOLD = enum.auto()


class OptionSpec(Struct, frozen=True):
    """The description of one option, from which its flag, help text and form field are built."""

    field: str
    """The name of the field in `Options`."""
    kind: OptionKind
    summary: str
    """One line on what the option does. For a switch, it describes the enabled state."""
    details: str = ""
    """Text that the flag's help adds in parentheses."""
    metavar: str = ""
    from_kubectl: bool = False
    """Whether kubectl drain has the same option."""

    @property
    def name(self) -> str:
        return "acknowledge" if self.field == "acknowledged" else self.field.replace("_", "-")

    @property
    def is_on_by_default(self) -> bool:
        """Whether this is a switch that is enabled by default, so that its flag disables it."""
        return getattr(Options(), self.field) is True

    @property
    def flag(self) -> str:
        return f"--no-{self.name}" if self.is_on_by_default else f"--{self.name}"

    @property
    def help(self) -> str:
        text = f"do not {self.summary}" if self.is_on_by_default else self.summary
        return f"{text} ({self.details})" if self.details else text


OPTION_SPECS = (
    OptionSpec(
        "hold",
        OptionKind.HOLD,
        "what happens once a node is drained",
        "default: ask before uncordoning it; leave: it stays cordoned",
        "ask|leave|SECONDS",
    ),
    OptionSpec(
        "grace_period",
        OptionKind.SECONDS,
        "time for a pod to end; members need 1 or more",
        "-1: the pod's own",
        "SECONDS",
        from_kubectl=True,
    ),
    OptionSpec(
        "timeout", OptionKind.DURATION, "time to wait for each pod", "0: no limit", "DURATION", from_kubectl=True
    ),
    OptionSpec(
        "delete_emptydir_data",
        OptionKind.SWITCH,
        "also evict pods that lose the data of an emptyDir",
        from_kubectl=True,
    ),
    OptionSpec(
        "ignore_daemonsets", OptionKind.SWITCH, "leave the pods of DaemonSets where they are", from_kubectl=True
    ),
    OptionSpec("force", OptionKind.SWITCH, "also evict pods that no controller replaces", from_kubectl=True),
    OptionSpec(
        "pod_selector", OptionKind.LABELS, "evict only pods with these labels", "", "SELECTOR", from_kubectl=True
    ),
    OptionSpec(
        "skip_wait_for_delete_timeout",
        OptionKind.SECONDS,
        "do not wait for pods that have been terminating for longer",
        "0: wait for all",
        "SECONDS",
        from_kubectl=True,
    ),
    OptionSpec("probe", OptionKind.SWITCH, "measure client interruptions"),
    OptionSpec("probe_writes", OptionKind.SWITCH, "measure writes too, on znodes made for it"),
    OptionSpec("accept_outage", OptionKind.SWITCH, "begin although quorum will be lost"),
    OptionSpec(
        "spare", OptionKind.VOTERS, "voters to keep beyond a quorum", "default: 1 of five or more, else 0", "VOTERS"
    ),
    OptionSpec(
        "dwell",
        OptionKind.DURATION,
        "how long a member must be back before the next may go",
        "default: syncLimit",
        "DURATION",
    ),
    OptionSpec("cordon_ahead", OptionKind.SWITCH, "cordon the nodes that are drained later"),
    OptionSpec("keep_node", OptionKind.SWITCH, "ask autoscalers to spare a node while this run has it cordoned"),
    OptionSpec(
        "acknowledged", OptionKind.CODES, "accept the finding with this code, where it asks for that", "", "CODE"
    ),
)
"""All options, in the order of `zktui maintain --help`."""
OPTION_SPECS_BY_FIELD = {option.field: option for option in OPTION_SPECS}
