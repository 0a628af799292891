"""The options of a run, and their presentation as flags and in the wizard, the review and the report."""

import enum
import re
import shlex
from collections.abc import Callable
from typing import Self, override

from msgspec import Struct

from zktui.maintenance.model.reboot_command import RebootUse, find_reboot_use
from zktui.safety.model.options import StopOptions
from zktui.util.structs import replace

ELECTIONS_CODE = "elections"
"""The acknowledgment code that accepts further elections without a pause. `--yes` implies it."""
BUDGET_NEVER_CODE = "budget-never"
"""Acknowledges that the run waits for a pod whose PDB can never allow its eviction. `--yes` also does."""
NEW_NODE_TIMEOUT = 600.0
"""The seconds for which a member waits for a new node before its old one is given back."""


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


NO_HOLD = Hold(HoldKind.SECONDS, 0.0)


class Until(enum.StrEnum):
    REBOOTED = "rebooted"
    """The node has the same UID and a different boot ID, is Ready, and has a fresh heartbeat."""
    REPLACED = "replaced"
    """The node's UID is gone, and every displaced member serves on a Ready node."""
    EXITED = "exited"
    """The command has exited. Nothing is awaited of the node, whatever the command's text suggests."""


class CheckPhase(enum.Enum):
    """The step that a node check holds up."""

    BEFORE_CORDON = enum.auto()
    """Such a check is repeated before the command."""
    BEFORE_COMMAND = enum.auto()
    BEFORE_UNCORDON = enum.auto()
    BEFORE_NEXT_NODE = enum.auto()
    """After the last node, such a check is only reported."""


class CheckSpec(Struct, frozen=True):
    """The description of one node check, from which the engine, the review and the wizard take its place."""

    name: str
    """Appears in flags and JSON."""
    applies: Callable[[Options], bool]
    phase: CheckPhase
    risk: str
    """A sentence on what can happen if the run goes on although the check is not met."""


class NodeCheck(enum.StrEnum):
    """A check that the rest of the cluster is ready for a node's next step, in the order in which a node meets them."""

    spec: CheckSpec

    def __new__(cls, spec: CheckSpec) -> Self:
        check = str.__new__(cls, spec.name)
        check._value_ = spec.name
        check.spec = spec
        return check

    CONTROL_PLANE = CheckSpec(
        name="control-plane",
        applies=lambda options: options.has_work,
        phase=CheckPhase.BEFORE_CORDON,
        risk="etcd may lose its quorum, and the Kubernetes API with it.",
    )
    VOLUMES = CheckSpec(
        name="volumes",
        applies=lambda options: options.exec is not None,
        phase=CheckPhase.BEFORE_COMMAND,
        risk="A pod that needs the volume may wait six minutes for it on its next node.",
    )
    AGENTS = CheckSpec(
        name="agents",
        applies=lambda options: options.holds_node,
        phase=CheckPhase.BEFORE_UNCORDON,
        risk="Pods may be scheduled on a broken node, and the next node may break in the same way.",
    )
    CAPACITY = CheckSpec(
        name="capacity",
        applies=lambda options: options.deletes_node,
        phase=CheckPhase.BEFORE_NEXT_NODE,
        risk="The next node is deleted although the cluster is already smaller, or its new nodes are broken.",
    )
    WORKLOADS = CheckSpec(
        name="workloads",
        applies=lambda options: options.has_work,
        phase=CheckPhase.BEFORE_NEXT_NODE,
        risk="The next drain may take down that workload's remaining pods.",
    )


class ExecCommand(Struct, frozen=True):
    """The shell command of --exec. It may contain secrets, so it never goes into the journal or the cluster."""

    template: str = ""
    """Empty if the run's record shows that it has a command, but this machine does not know it."""

    def render(self, node: str) -> str:
        """Return the command line for the node. Other braces are left alone, and so is the shell's own `${node}`."""
        return re.sub(r"(?<!\$)\{node\}", lambda _: shlex.quote(node), self.template)

    @property
    def reboot_use(self) -> RebootUse:
        return find_reboot_use(self.template)

    def __repr__(self) -> str:
        return "ExecCommand(...)"


class Options(StopOptions, frozen=True):
    """The options of kubectl drain, under the same names, and zktui's own options."""

    timeout: float = 0.0
    """Seconds that each wait without a limit of its own may last. 0 means no limit."""
    ignore_daemonsets: bool = False
    force: bool = False
    """Also evict pods that no controller will recreate."""
    pod_selector: str = ""
    skip_wait_for_delete_timeout: int = 0
    """Stop waiting for a terminating pod this many seconds after its deletionTimestamp. 0 waits for all pods."""
    hold: Hold = Hold()
    keep_node: bool | None = None
    """Whether to protect every node that has this run's cordon from autoscalers, even after the run, or none.

    None protects them during the run, unless they are to be replaced, and afterwards only where a member is bound.
    """
    probe: bool = True
    """Keep a client session on each member during the run, to measure client impact."""
    probe_writes: bool = False
    """Make the probe sessions write too, each to its own ephemeral znode under the root."""
    exec: ExecCommand | None = None
    """The command that runs on this machine for each drained node."""
    until: Until | None = None
    """The condition that each node must meet after the command and before its hold."""
    hold_timeout: float = 1800.0
    """Seconds that `exec` and `until` together, and each node check, may take on one node. 0 means no limit."""
    no_wait_for: frozenset[NodeCheck] = frozenset()

    @property
    @override
    def holds_node(self) -> bool:
        return self.hold != NO_HOLD or self.has_work

    @property
    @override
    def deletes_node(self) -> bool:
        return self.until is Until.REPLACED

    @property
    @override
    def checks_capacity(self) -> bool:
        return NodeCheck.CAPACITY in self.node_checks

    @property
    def has_work(self) -> bool:
        """Whether the run itself performs or awaits the work on each drained node."""
        return self.exec is not None or self.node_condition is not None

    @property
    def node_condition(self) -> Until | None:
        """What must become true of each node, or None if the run waits at most for its command."""
        return None if self.until is Until.EXITED else self.until

    def with_implied_until(self) -> Options:
        """Return the options with `--until rebooted`, if there is no --until and the command reboots the node."""
        is_implied = self.until is None and self.exec is not None and self.exec.reboot_use is RebootUse.ALWAYS
        return replace(self, until=Until.REBOOTED) if is_implied else self

    @property
    def node_checks(self) -> tuple[NodeCheck, ...]:
        """The node checks that apply and are not turned off, in the order in which a node meets them."""
        return tuple(check for check in NodeCheck if check.spec.applies(self) and check not in self.no_wait_for)

    @property
    def protects_nodes(self) -> bool:
        """Whether a cordon also sets the annotations that keep autoscalers from removing the node."""
        return self.until is not Until.REPLACED if self.keep_node is None else self.keep_node

    @property
    def new_node_timeout(self) -> float:
        return min(NEW_NODE_TIMEOUT, self.timeout or NEW_NODE_TIMEOUT)


class OptionChanges(Struct, frozen=True):
    """The options that a resume can change. None keeps the run's own value."""

    hold: Hold | None = None
    exec: ExecCommand | None = None
    until: Until | None = None
    hold_timeout: float | None = None
    timeout: float | None = None
    spare: int | None = None
    keep_node: bool | None = None
    accept_outage: bool | None = None
    force: bool | None = None
    delete_emptydir_data: bool | None = None
    ignore_daemonsets: bool | None = None
    skip_wait_for_delete_timeout: int | None = None
    no_wait_for: frozenset[NodeCheck] = frozenset()
    """The node checks to turn off, in addition to the run's own."""
    acknowledged: frozenset[str] = frozenset()
    """The codes to acknowledge, in addition to the run's own."""

    def apply(self, options: Options) -> Options:
        """Return the changed options. Adding the first of `exec` and `until` replaces the default hold with none.

        Only a new command can imply `--until rebooted`, so that a resume alone never changes what a run waits for.
        """
        values = {name: getattr(self, name) for name in self.__struct_fields__}
        changes = {name: value for name, value in values.items() if value is not None}
        changes["no_wait_for"] = options.no_wait_for | self.no_wait_for
        changes["acknowledged"] = options.acknowledged | self.acknowledged
        changed = replace(options, **changes)
        if changed.exec != options.exec:
            changed = changed.with_implied_until()

        adds_work = changed.has_work and not options.has_work
        has_default_hold = self.hold is None and options.hold.kind is HoldKind.ASK
        return replace(changed, hold=NO_HOLD) if adds_work and has_default_hold else changed


class OptionKind(enum.Enum):
    """The type of an option's value."""

    SWITCH = enum.auto()
    OVERRIDE = enum.auto()
    """A switch that has a `--no-` form too. Without either, zktui decides."""
    SECONDS = enum.auto()
    """A whole number of seconds."""
    DURATION = enum.auto()
    """Seconds, or a duration with units such as 1h30m."""
    VOTERS = enum.auto()
    LABELS = enum.auto()
    CODES = enum.auto()
    """A repeatable flag that takes one code each time."""
    HOLD = enum.auto()
    COMMAND = enum.auto()
    UNTIL = enum.auto()
    CHECKS = enum.auto()
    """A repeatable flag that takes one `NodeCheck` each time."""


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
        "how long a drained node stays cordoned",
        details="ask: until you confirm; leave: do not uncordon; default: ask, or 0 with --yes, --exec or --until",
        metavar="ask|leave|DURATION",
    ),
    OptionSpec(
        "exec",
        OptionKind.COMMAND,
        "shell command to run on this machine for each drained node",
        details="{node} is replaced by the node's name",
        metavar="COMMAND",
    ),
    OptionSpec(
        "until",
        OptionKind.UNTIL,
        "wait for each node's reboot or replacement, or only for --exec",
        details="default: rebooted if the command reboots the node",
        metavar="|".join(Until),
    ),
    OptionSpec(
        "hold_timeout",
        OptionKind.DURATION,
        "time limit for --exec with --until, and for each node check",
        details="per node; default: 30m; 0: no limit",
        metavar="DURATION",
    ),
    OptionSpec(
        "no_wait_for",
        OptionKind.CHECKS,
        "turn off a node check",
        details=f"{', '.join(NodeCheck)}; repeatable",
        metavar="CHECK",
    ),
    OptionSpec(
        "grace_period",
        OptionKind.SECONDS,
        "seconds for each pod to terminate; at least 1 for members",
        details="-1: pod default",
        metavar="SECONDS",
        from_kubectl=True,
    ),
    OptionSpec(
        "timeout",
        OptionKind.DURATION,
        "fail if one eviction, check or other wait takes longer",
        details="not holds, node checks or a pause at a terminal; 0: no limit",
        metavar="DURATION",
        from_kubectl=True,
    ),
    OptionSpec(
        "delete_emptydir_data",
        OptionKind.SWITCH,
        "also evict pods with emptyDir volumes, whose data is lost",
        from_kubectl=True,
    ),
    OptionSpec("ignore_daemonsets", OptionKind.SWITCH, "skip pods that a DaemonSet manages", from_kubectl=True),
    OptionSpec("force", OptionKind.SWITCH, "also evict pods that have no controller", from_kubectl=True),
    OptionSpec(
        "pod_selector",
        OptionKind.LABELS,
        "evict only pods that match this label selector",
        metavar="SELECTOR",
        from_kubectl=True,
    ),
    OptionSpec(
        "skip_wait_for_delete_timeout",
        OptionKind.SECONDS,
        "stop waiting for a pod this long after its deletionTimestamp",
        details="0: wait for all",
        metavar="SECONDS",
        from_kubectl=True,
    ),
    OptionSpec("probe", OptionKind.SWITCH, "measure client interruptions"),
    OptionSpec("probe_writes", OptionKind.SWITCH, "also measure writes, using temporary ephemeral znodes"),
    OptionSpec("accept_outage", OptionKind.SWITCH, "allow an unavoidable loss of quorum, as with 1 or 2 voters"),
    OptionSpec(
        "spare",
        OptionKind.VOTERS,
        "voters that must stay up in addition to the quorum",
        details="default: 1 with 5 or more voters, otherwise 0",
        metavar="VOTERS",
    ),
    OptionSpec(
        "dwell",
        OptionKind.DURATION,
        "stabilization period between a rejoin and the next eviction",
        details="default: syncLimit x tickTime, and 30s of uptime before the leader",
        metavar="DURATION",
    ),
    OptionSpec(
        "keep_node",
        OptionKind.OVERRIDE,
        "stop autoscalers from deleting a node that this run has cordoned",
        details="default: during the run, except with --until replaced; afterwards only if a member is bound to it",
    ),
    OptionSpec(
        "acknowledged",
        OptionKind.CODES,
        "accept the risk that the plan reports with this code",
        details="repeatable",
        metavar="CODE",
    ),
)
"""All options, in the order of `zktui maintain --help`."""
OPTION_SPECS_BY_FIELD = {option.field: option for option in OPTION_SPECS}
