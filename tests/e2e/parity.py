"""Parity cases for `kubectl drain` and `zktui maintain`.

Each case runs with both programs on the real cluster, and on the embedded cluster if that supports the case's pods (see
test_parity.py here and in tests/embedded). Run as a module, it prints them, for `make drain-table`.
"""

import enum
import sys
from dataclasses import dataclass


class PodOutcome(enum.StrEnum):
    """What happened to one pod, determined from its UID after the drain and from the program's output."""

    EVICTED = "evicted"
    REMAINS = "kept"
    REFUSED = "refused"
    """The program reported that this pod blocks the drain. All pods on the node remain."""
    TERMINATING = "still terminating"
    """The pod has a deletionTimestamp and is held by a finalizer."""


class DrainOutcome(enum.StrEnum):
    DONE = "drained"
    REFUSED = "nothing evicted"
    GAVE_UP = "failed"
    """The drain started and then failed, because of a timeout or a rejection by the API server."""


class OwnerKind(enum.StrEnum):
    """The kind of controller in the pod's owner reference."""

    NONE = "none"
    OTHER = "other"
    """An existing object that is not a DaemonSet."""
    DAEMONSET = "daemonset"
    ABSENT_DAEMONSET = "absent-daemonset"
    FOREIGN_DAEMONSET = "foreign-daemonset"
    """An object of kind DaemonSet outside apps/v1."""


class Operator(enum.Enum):
    """What releases a pod from behind its closed PDB (see operators.py)."""

    STORAGE = enum.auto()
    DRAIN_CLEANER = enum.auto()


@dataclass(frozen=True)
class CasePod:
    """One pod on the node. `key` is its name and the value of its `parity` label."""

    key: str
    description: str
    owner: OwnerKind = OwnerKind.OTHER
    static: bool = False
    """Whether the kubelet runs the pod from a file, so that the API server has only its mirror pod."""
    empty_dir: bool = False
    command: tuple[str, ...] = ()
    phase: str = "Running"
    """The pod's phase when the drain starts."""
    tier: str = "1"
    """The value of the pod's `tier` label."""
    grace_period: int = 1
    has_finalizer: bool = False
    """Whether a finalizer keeps the pod terminating after its deletion."""
    deleted: bool = False
    """Whether the pod is deleted before the drain, longer ago than the cases' --skip-wait-for-delete-timeout."""
    budgets: int = 0
    """The number of PDBs that cover the pod and never allow a disruption."""
    operator: Operator | None = None


@dataclass(frozen=True)
class ParityCase:
    """The pods on a node, the drain's options, and the results expected from both programs."""

    key: str
    pods: tuple[CasePod, ...]
    pod_outcomes: tuple[PodOutcome, ...]
    """The expected outcome for each of `pods`, in order."""
    outcome: DrainOutcome = DrainOutcome.DONE
    options: tuple[str, ...] = ()
    """Flags passed to both programs."""
    kubectl_messages: tuple[str, ...] = ()
    zktui_codes: tuple[str, ...] = ()
    """The codes that zktui must report: `LEVEL:CODE` for a finding of the plan, and `KIND:CODE` for a journal line."""
    zktui_terms: tuple[str, ...] = ()
    """The flags and names that zktui's output must contain."""
    grace_period: int | None = None
    """The expected deletionGracePeriodSeconds of the evicted pods."""
    dry_run: bool = False
    """Whether kubectl runs with --dry-run=server and zktui with --plan. The outcomes are then the announced ones."""
    cordoned_before: bool = False
    by_label: bool = False
    """Whether both programs select the node with --selector."""
    with_member: bool = False
    """Whether to drain a follower's node, whose member is evicted and rejoins elsewhere, instead of the spare node."""
    difference_reason: str = ""
    """The reason zktui differs on purpose. `zktui_outcome` and `zktui_pod_outcomes` then override the expectations."""
    zktui_outcome: DrainOutcome | None = None
    zktui_pod_outcomes: tuple[PodOutcome, ...] | None = None
    real_only_reason: str = ""
    """The reason the embedded cluster cannot run this case, or "" if it can."""

    @property
    def name(self) -> str:
        """The key in the form of a pytest id."""
        return self.key.replace(" ", "-").replace(",", "")

    def get_expected(self, program: str) -> tuple[DrainOutcome, dict[str, PodOutcome]]:
        is_zktui = program == "zktui"
        pod_outcomes = (
            self.zktui_pod_outcomes if is_zktui and self.zktui_pod_outcomes is not None else self.pod_outcomes
        )
        outcome = self.zktui_outcome if is_zktui and self.zktui_outcome is not None else self.outcome
        return outcome, {pod.key: pod_outcome for pod, pod_outcome in zip(self.pods, pod_outcomes, strict=True)}


MANAGED = CasePod("managed", "a pod with a controller")
UNMANAGED = CasePod("unmanaged", "a pod without a controller", OwnerKind.NONE)
EMPTY_DIR = CasePod("emptydir", "a pod with an emptyDir", empty_dir=True)
DAEMON = CasePod("daemon", "a DaemonSet's pod", OwnerKind.DAEMONSET)
ORPHAN = CasePod("orphan", "a pod whose DaemonSet does not exist", OwnerKind.ABSENT_DAEMONSET)
FOREIGN = CasePod("foreign", "a pod of a DaemonSet of another API group", OwnerKind.FOREIGN_DAEMONSET)
MIRROR = CasePod("mirror", "a mirror pod", static=True)
SUCCEEDED = CasePod(
    "succeeded",
    "a Succeeded pod (no controller, emptyDir)",
    OwnerKind.NONE,
    empty_dir=True,
    command=("sleep", "0"),
    phase="Succeeded",
)
FAILED = CasePod(
    "failed",
    "a Failed pod (no controller, emptyDir)",
    OwnerKind.NONE,
    empty_dir=True,
    command=("sleep", "never"),
    phase="Failed",
)
UNMANAGED_EMPTY_DIR = CasePod(
    "dirty", "a pod without a controller and with an emptyDir", OwnerKind.NONE, empty_dir=True
)
WITH_FINALIZER = CasePod("held", "a pod with a finalizer", has_finalizer=True)
STUCK_TERMINATING = CasePod(
    "ending", "a pod that is stuck terminating on a finalizer", has_finalizer=True, deleted=True
)
STUCK_UNMANAGED = CasePod(
    "dead",
    "a pod that is stuck terminating (containers exited, no controller, emptyDir)",
    OwnerKind.NONE,
    empty_dir=True,
    has_finalizer=True,
    deleted=True,
)
LONG_GRACE = CasePod("patient", "a pod with terminationGracePeriodSeconds 7", grace_period=7)
HIGH_TIER = CasePod("upper", "a pod labeled tier=5", tier="5")
WITH_PDB = CasePod("guarded", "a pod whose PDB allows 0 disruptions", budgets=1)
WITH_TWO_PDBS = CasePod("twice", "a pod that matches two PDBs", budgets=2)
STORAGE = CasePod(
    "storage", "a pod whose PDB is deleted once the member has left", budgets=1, operator=Operator.STORAGE
)
MOVED = CasePod(
    "moved", "a pod that an operator deletes when its eviction is requested", budgets=1, operator=Operator.DRAIN_CLEANER
)
CROWD = tuple(CasePod(f"small-{number}", MANAGED.description) for number in range(30))

DOZEN = (
    MANAGED,
    UNMANAGED,
    EMPTY_DIR,
    DAEMON,
    FOREIGN,
    MIRROR,
    SUCCEEDED,
    FAILED,
    UNMANAGED_EMPTY_DIR,
    LONG_GRACE,
    HIGH_TIER,
    STUCK_TERMINATING,
)
ALL_OPTIONS = ("--force", "--ignore-daemonsets", "--delete-emptydir-data", "--skip-wait-for-delete-timeout=1")
EVICTED, REMAINS, REFUSED, TERMINATING = (
    PodOutcome.EVICTED,
    PodOutcome.REMAINS,
    PodOutcome.REFUSED,
    PodOutcome.TERMINATING,
)
DOZEN_DRAINED = (
    EVICTED,
    EVICTED,
    EVICTED,
    REMAINS,
    EVICTED,
    REMAINS,
    EVICTED,
    EVICTED,
    EVICTED,
    EVICTED,
    EVICTED,
    TERMINATING,
)
DOZEN_REFUSED = (
    REMAINS,
    REFUSED,
    REFUSED,
    REFUSED,
    REMAINS,
    REMAINS,
    REMAINS,
    REMAINS,
    REFUSED,
    REMAINS,
    REMAINS,
    TERMINATING,
)

GARBAGE_COLLECTED_REASON = "the demo's garbage collector cannot be paused"

UNMANAGED_MESSAGE = "cannot delete Pods that declare no controller (use --force to override)"
LOCAL_STORAGE_MESSAGE = "cannot delete Pods with local storage (use --delete-emptydir-data to override)"
DAEMONSET_MESSAGE = "cannot delete DaemonSet-managed Pods (use --ignore-daemonsets to ignore)"

CASES = (
    ParityCase("an empty node", (), ()),
    ParityCase("managed", (MANAGED,), (EVICTED,)),
    ParityCase("node selector", (MANAGED,), (EVICTED,), by_label=True),
    ParityCase("cordoned before", (MANAGED,), (EVICTED,), cordoned_before=True, zktui_codes=("warn:was-cordoned",)),
    ParityCase(
        "unmanaged",
        (UNMANAGED,),
        (REFUSED,),
        DrainOutcome.REFUSED,
        (),
        (UNMANAGED_MESSAGE,),
        ("stop:unmanaged",),
        ("--force",),
    ),
    ParityCase(
        "unmanaged, forced",
        (UNMANAGED,),
        (EVICTED,),
        options=("--force",),
        zktui_codes=("warn:unmanaged",),
    ),
    ParityCase(
        "emptyDir",
        (EMPTY_DIR,),
        (REFUSED,),
        DrainOutcome.REFUSED,
        (),
        (LOCAL_STORAGE_MESSAGE,),
        ("stop:emptydir",),
        ("--delete-emptydir-data",),
    ),
    ParityCase("emptyDir, allowed", (EMPTY_DIR,), (EVICTED,), options=("--delete-emptydir-data",)),
    ParityCase(
        "DaemonSet",
        (DAEMON,),
        (REFUSED,),
        DrainOutcome.REFUSED,
        (),
        (DAEMONSET_MESSAGE,),
        ("stop:daemonset",),
        ("DaemonSet daemon", "--ignore-daemonsets"),
    ),
    ParityCase(
        "DaemonSet, ignored",
        (DAEMON, MANAGED),
        (REMAINS, EVICTED),
        options=("--ignore-daemonsets",),
        kubectl_messages=("ignoring DaemonSet-managed Pods",),
        zktui_codes=("info:daemonset",),
    ),
    ParityCase(
        "DaemonSet that does not exist",
        (ORPHAN,),
        (REFUSED,),
        DrainOutcome.REFUSED,
        ("--ignore-daemonsets",),
        ('daemonsets.apps "absent" not found',),
        ("stop:orphan",),
        ("DaemonSet absent", "--force"),
        real_only_reason=GARBAGE_COLLECTED_REASON,
    ),
    ParityCase(
        "DaemonSet that does not exist, forced",
        (ORPHAN,),
        (EVICTED,),
        options=("--ignore-daemonsets", "--force"),
        zktui_codes=("warn:orphan",),
        real_only_reason=GARBAGE_COLLECTED_REASON,
    ),
    ParityCase("another group's DaemonSet", (FOREIGN,), (EVICTED,)),
    ParityCase("mirror pod", (MIRROR, MANAGED), (REMAINS, EVICTED), zktui_codes=("info:mirror",)),
    ParityCase(
        "finished",
        (SUCCEEDED, FAILED),
        (EVICTED, EVICTED),
        zktui_codes=("info:finished",),
        zktui_terms=("(Succeeded)", "(Failed)"),
    ),
    ParityCase(
        "two reasons",
        (UNMANAGED_EMPTY_DIR,),
        (REFUSED,),
        DrainOutcome.REFUSED,
        (),
        (LOCAL_STORAGE_MESSAGE,),
        ("stop:emptydir", "stop:unmanaged"),
        ("scratch", "--delete-emptydir-data", "--force"),
        difference_reason="kubectl reports only the first problem. zktui reports both, each with its flag.",
    ),
    ParityCase(
        "pod selector",
        (HIGH_TIER, UNMANAGED),
        (EVICTED, REMAINS),
        options=("--pod-selector=tier in (5,6),parity!=other",),
        zktui_codes=("info:not-selected",),
    ),
    ParityCase("pod selector, compared", (HIGH_TIER, MANAGED), (EVICTED, REMAINS), options=("--pod-selector=tier>3",)),
    ParityCase("the pod's own grace", (LONG_GRACE,), (EVICTED,), grace_period=7),
    ParityCase("a grace period for all", (LONG_GRACE,), (EVICTED,), options=("--grace-period=2",), grace_period=2),
    ParityCase("no grace", (LONG_GRACE,), (EVICTED,), options=("--grace-period=0",), grace_period=0),
    ParityCase(
        "does not end",
        (WITH_FINALIZER, MANAGED),
        (TERMINATING, EVICTED),
        DrainOutcome.GAVE_UP,
        ("--timeout=4s",),
        ('error when waiting for pod "held"',),
        ("failed:timeout",),
        ("held to terminate",),
    ),
    ParityCase(
        "does not end, not waited for",
        (WITH_FINALIZER,),
        (TERMINATING,),
        options=("--skip-wait-for-delete-timeout=2",),
        kubectl_messages=("has DeletionTimestamp older than 2 seconds, skipping",),
        zktui_codes=("note:delete-timeout",),
    ),
    ParityCase("terminates for long", (STUCK_TERMINATING,), (TERMINATING,), DrainOutcome.GAVE_UP, ("--timeout=3s",)),
    ParityCase(
        "terminates for long, skipped",
        (STUCK_TERMINATING, MANAGED),
        (TERMINATING, EVICTED),
        options=("--skip-wait-for-delete-timeout=1",),
        zktui_codes=("warn:terminating",),
    ),
    ParityCase("dying and finished", (STUCK_UNMANAGED,), (TERMINATING,), DrainOutcome.GAVE_UP, ("--timeout=3s",)),
    ParityCase(
        "budget closed",
        (WITH_PDB, MANAGED),
        (REMAINS, EVICTED),
        DrainOutcome.GAVE_UP,
        ("--timeout=3s",),
        ("Cannot evict pod as it would violate the pod's disruption budget.",),
        ("failed:timeout",),
        ("waiting to evict parity/guarded",),
    ),
    ParityCase(
        "storage pod waits for the member",
        (STORAGE, MANAGED),
        (EVICTED, EVICTED),
        zktui_codes=("warn:member-first", "note:member-first"),
        with_member=True,
    ),
    ParityCase("eviction starts the move", (MOVED,), (EVICTED,), real_only_reason="the demo has no admission webhooks"),
    ParityCase("thirty pods", CROWD, (EVICTED,) * len(CROWD)),
    ParityCase(
        "two budgets",
        (WITH_TWO_PDBS, MANAGED),
        (REMAINS, EVICTED),
        DrainOutcome.GAVE_UP,
        (),
        ("This pod has more than one PodDisruptionBudget",),
        ("stop:two-budgets",),
        difference_reason="The API server always rejects the eviction with 500. zktui reports that before it starts.",
        zktui_outcome=DrainOutcome.REFUSED,
        zktui_pod_outcomes=(REFUSED, REMAINS),
    ),
    ParityCase("dry run", (MANAGED,), (EVICTED,), dry_run=True),
    ParityCase(
        "dry run, refused",
        (UNMANAGED,),
        (REFUSED,),
        DrainOutcome.REFUSED,
        (),
        (UNMANAGED_MESSAGE,),
        ("stop:unmanaged",),
        ("--force",),
        dry_run=True,
    ),
    ParityCase("a dozen, no option", DOZEN, DOZEN_REFUSED, DrainOutcome.REFUSED),
    ParityCase("a dozen, dry run", DOZEN, DOZEN_DRAINED, options=ALL_OPTIONS, dry_run=True),
    ParityCase("a dozen and a member", DOZEN, DOZEN_DRAINED, options=ALL_OPTIONS, with_member=True),
)


def render_table() -> str:
    lines = ["| On the node | Options | Drain | Pods |", "| --- | --- | --- | --- |", *map(_format_row, CASES)]
    return "\n".join(lines) + "\n"


def _format_row(case: ParityCase) -> str:
    options = " ".join(f"`{option}`" for option in case.options)
    if case.by_label:
        options = "`--selector=kubernetes.io/hostname=NODE`"
    if case.dry_run:
        options = f"{options} `--dry-run=server`; zktui: `--plan`".strip()
    return f"| {_format_pods(case)} | {options or '–'} | {_format_outcome(case)} | {_format_pod_outcomes(case)} |"


def _format_pods(case: ParityCase) -> str:
    if case.pods == DOZEN:
        return f"{len(DOZEN)} of the pods above{', and a ZooKeeper member' if case.with_member else ''}"
    if case.pods == CROWD:
        return f"{len(CROWD)} pods with a controller"
    cordon_note = "; the node is already cordoned" if case.cordoned_before else ""
    cluster_note = f" (real cluster only: {case.real_only_reason})" if case.real_only_reason else ""
    pods = "; ".join(f"`{pod.key}`: {pod.description}" for pod in case.pods)
    return (pods or "no pods") + cordon_note + cluster_note


def _format_outcome(case: ParityCase) -> str:
    outcome, _ = case.get_expected("kubectl")
    zktui_outcome, _ = case.get_expected("zktui")
    return outcome.value if outcome is zktui_outcome else f"{outcome.value}; zktui: {zktui_outcome.value}"


def _format_pod_outcomes(case: ParityCase) -> str:
    _, kubectl_outcomes = case.get_expected("kubectl")
    _, zktui_outcomes = case.get_expected("zktui")
    parts: list[str] = []
    for pod_outcome in PodOutcome:
        if keys := [f"`{key}`" for key, value in kubectl_outcomes.items() if value is pod_outcome]:
            label = "to be evicted" if case.dry_run and pod_outcome is PodOutcome.EVICTED else pod_outcome.value
            grace_note = f" with a grace period of {case.grace_period}s" if case.grace_period is not None else ""
            subject = "all" if case.pods == CROWD else ", ".join(keys)
            parts.append(f"{subject}: {label}{grace_note}")
    if case.with_member:
        parts.append("the member: evicted, rejoins on another node")
    if zktui_outcomes != kubectl_outcomes:
        parts.append(f"zktui: {', '.join(f'`{key}` {value.value}' for key, value in zktui_outcomes.items())}")
    if case.difference_reason:
        parts.append(case.difference_reason)
    return "; ".join(parts) or "–"


if __name__ == "__main__":
    sys.stdout.write(render_table())
