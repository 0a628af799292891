"""Parity cases for `kubectl drain` and `zktui maintain`, and the generator of docs/drain.md.

Each case runs with both programs on the real cluster, and on the embedded cluster if that supports the case's pods (see
test_parity.py here and in tests/embedded). ``python -m tests.e2e.parity >docs/drain.md`` regenerates the page.
"""

from __future__ import annotations

import enum
import sys
from dataclasses import dataclass
from pathlib import Path

PAGE_PATH = Path(__file__).parents[2] / "docs" / "drain.md"


class PodOutcome(enum.StrEnum):
    """What happened to one pod, determined from its UID after the drain and from the program's output."""

    EVICTED = "evicted"
    REMAINS = "left alone"
    REFUSED = "refused"
    """The program reported that this pod blocks the drain. All pods on the node remain."""
    TERMINATING = "still terminating"
    """The pod has a deletionTimestamp and is held by a finalizer."""


class DrainOutcome(enum.StrEnum):
    DONE = "drained"
    REFUSED = "nothing evicted"
    GAVE_UP = "gives up"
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
    zktui_messages: tuple[str, ...] = ()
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
MIRROR = CasePod("mirror", "a static pod's mirror", static=True)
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
WITH_FINALIZER = CasePod("held", "a pod that a finalizer will hold", has_finalizer=True)
STUCK_TERMINATING = CasePod(
    "ending", "a pod that terminates for long, held by a finalizer", has_finalizer=True, deleted=True
)
STUCK_UNMANAGED = CasePod(
    "dead",
    "the same, its containers ended, without a controller and with an emptyDir",
    OwnerKind.NONE,
    empty_dir=True,
    has_finalizer=True,
    deleted=True,
)
LONG_GRACE = CasePod("patient", "a pod with terminationGracePeriodSeconds 7", grace_period=7)
HIGH_TIER = CasePod("upper", "a pod labelled tier=5", tier="5")
WITH_PDB = CasePod("guarded", "a pod whose budget allows 0", budgets=1)
WITH_TWO_PDBS = CasePod("twice", "a pod that two budgets cover", budgets=2)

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

GARBAGE_COLLECTED_REASON = "the garbage collector deletes such a pod at once, and can't be stopped alone"

UNMANAGED_MESSAGE = "cannot delete Pods that declare no controller (use --force to override)"
LOCAL_STORAGE_MESSAGE = "cannot delete Pods with local storage (use --delete-emptydir-data to override)"
DAEMONSET_MESSAGE = "cannot delete DaemonSet-managed Pods (use --ignore-daemonsets to ignore)"

CASES = (
    ParityCase("an empty node", (), ()),
    ParityCase("managed", (MANAGED,), (EVICTED,)),
    ParityCase("node selector", (MANAGED,), (EVICTED,), by_label=True),
    ParityCase("cordoned before", (MANAGED,), (EVICTED,), cordoned_before=True, zktui_messages=("cordoned already",)),
    ParityCase(
        "unmanaged",
        (UNMANAGED,),
        (REFUSED,),
        DrainOutcome.REFUSED,
        (),
        (UNMANAGED_MESSAGE,),
        ("no controller", "--force"),
    ),
    ParityCase(
        "unmanaged, forced",
        (UNMANAGED,),
        (EVICTED,),
        options=("--force",),
        zktui_messages=("it will not be recreated",),
    ),
    ParityCase(
        "emptyDir",
        (EMPTY_DIR,),
        (REFUSED,),
        DrainOutcome.REFUSED,
        (),
        (LOCAL_STORAGE_MESSAGE,),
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
        ("managed by DaemonSet daemon",),
    ),
    ParityCase(
        "DaemonSet, ignored",
        (DAEMON, MANAGED),
        (REMAINS, EVICTED),
        options=("--ignore-daemonsets",),
        kubectl_messages=("ignoring DaemonSet-managed Pods",),
        zktui_messages=("managed by DaemonSet daemon: ignored",),
    ),
    ParityCase(
        "DaemonSet that does not exist",
        (ORPHAN,),
        (REFUSED,),
        DrainOutcome.REFUSED,
        ("--ignore-daemonsets",),
        ('daemonsets.apps "absent" not found',),
        ("its DaemonSet absent does not exist", "--force"),
        real_only_reason=GARBAGE_COLLECTED_REASON,
    ),
    ParityCase(
        "DaemonSet that does not exist, forced",
        (ORPHAN,),
        (EVICTED,),
        options=("--ignore-daemonsets", "--force"),
        zktui_messages=("evicted by --force",),
        real_only_reason=GARBAGE_COLLECTED_REASON,
    ),
    ParityCase("another group's DaemonSet", (FOREIGN,), (EVICTED,)),
    ParityCase("mirror pod", (MIRROR, MANAGED), (REMAINS, EVICTED), zktui_messages=("a mirror pod",)),
    ParityCase(
        "finished",
        (SUCCEEDED, FAILED),
        (EVICTED, EVICTED),
        zktui_messages=("finished (Succeeded)", "finished (Failed)"),
    ),
    ParityCase(
        "two reasons",
        (UNMANAGED_EMPTY_DIR,),
        (REFUSED,),
        DrainOutcome.REFUSED,
        (),
        (LOCAL_STORAGE_MESSAGE,),
        ("its emptyDir scratch would be deleted", "no controller"),
        difference_reason="kubectl names the first reason only; zktui names both, and every option that is missing",
    ),
    ParityCase(
        "pod selector",
        (HIGH_TIER, UNMANAGED),
        (EVICTED, REMAINS),
        options=("--pod-selector=tier in (5,6),parity!=other",),
        zktui_messages=("not selected by --pod-selector",),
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
        ("did not leave for longer than --timeout",),
    ),
    ParityCase(
        "does not end, not waited for",
        (WITH_FINALIZER,),
        (TERMINATING,),
        options=("--skip-wait-for-delete-timeout=2",),
        kubectl_messages=("has DeletionTimestamp older than 2 seconds, skipping",),
        zktui_messages=("not waited for",),
    ),
    ParityCase("terminates for long", (STUCK_TERMINATING,), (TERMINATING,), DrainOutcome.GAVE_UP, ("--timeout=3s",)),
    ParityCase(
        "terminates for long, skipped",
        (STUCK_TERMINATING, MANAGED),
        (TERMINATING, EVICTED),
        options=("--skip-wait-for-delete-timeout=1",),
        zktui_messages=("past its deletionTimestamp: not waited for",),
    ),
    ParityCase("dying and finished", (STUCK_UNMANAGED,), (TERMINATING,), DrainOutcome.GAVE_UP, ("--timeout=3s",)),
    ParityCase(
        "budget closed",
        (WITH_PDB, MANAGED),
        (REMAINS, EVICTED),
        DrainOutcome.GAVE_UP,
        ("--timeout=3s",),
        ("Cannot evict pod as it would violate the pod's disruption budget.",),
        ("guarded could not be evicted for longer than --timeout",),
    ),
    ParityCase(
        "two budgets",
        (WITH_TWO_PDBS, MANAGED),
        (REMAINS, EVICTED),
        DrainOutcome.GAVE_UP,
        (),
        ("This pod has more than one PodDisruptionBudget",),
        ("covered by more than one budget",),
        difference_reason="the server will answer 500, which no waiting mends: zktui says so before it begins",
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
        ("--force",),
        dry_run=True,
    ),
    ParityCase("a dozen, no option", DOZEN, DOZEN_REFUSED, DrainOutcome.REFUSED),
    ParityCase("a dozen, dry run", DOZEN, DOZEN_DRAINED, options=ALL_OPTIONS, dry_run=True),
    ParityCase("a dozen and a member", DOZEN, DOZEN_DRAINED, options=ALL_OPTIONS, with_member=True),
)

INTENDED_DIFFERENCES = (
    (
        "Before the first change",
        "kubectl cordons, then finds what forbids the drain, and leaves the node cordoned. zktui reviews first: what "
        "is refused has changed nothing, and the node is as it was.",
    ),
    (
        "All findings",
        "kubectl keeps the last warning of a pod and the first reason against it. zktui keeps every one, with the "
        "option that would change it.",
    ),
    (
        "A cordon that fails",
        "kubectl says so and evicts all the same, from a node that is still open. zktui stops; a missing permission "
        "is found in the review (exit code 4). Both are run in the test as a user who may evict and not patch nodes.",
    ),
    (
        "Which pod is meant",
        "kubectl evicts by name: after a refusal it may take a pod that was made again under that name. zktui sends "
        "the UID as a precondition.",
    ),
    (
        "A pod that terminates already",
        "kubectl asks for its eviction once more, to which the server says yes whatever the budget. zktui sends "
        "nothing and waits for it.",
    ),
    (
        "Members of an ensemble",
        "kubectl evicts all pods of a node at once, as far as the budget lets them. zktui evicts the others first and "
        "members last, one after another, each behind its gates; what fails a gate waits and says why.",
    ),
    (
        "Several nodes",
        "kubectl cordons all, then drains one after another, and goes on after a failure. zktui takes one node at a "
        "time to its end, members verified, and stops at a failure.",
    ),
    (
        "--timeout",
        "kubectl's is for a node's whole drain; zktui's is for each pod's leaving and each gate, as a member's return "
        "takes its time.",
    ),
    (
        "A node that is not Ready",
        "kubectl evicts and waits for what never ends. zktui refuses, since a dead kubelet ends no pod.",
    ),
    (
        "Unknown is no",
        "When it can't be read whether a pod's DaemonSet exists, both refuse it; when budgets, pods or members can't "
        "be read, zktui refuses as well.",
    ),
    (
        "--dry-run",
        "server and client are both --plan, which asks the server, changes nothing, and ends with 3 for a no-go.",
    ),
    (
        "--disable-eviction",
        "zktui knows it and refuses it (exit code 2): it never deletes past a budget.",
    ),
    (
        "--chunk-size",
        "zktui takes it and reads lists in chunks of 500 all the same.",
    ),
)


def render_page() -> str:
    """Return the text of docs/drain.md."""
    lines = [
        "# As kubectl drain does",
        "",
        "`zktui maintain` moves the pods of a node by the rules of `kubectl drain`, with the same options under the "
        "same names. Every line below is run with both programs on a real Kubernetes 1.37, and on the embedded "
        "cluster (test_parity.py in tests/e2e and in tests/embedded): by the UIDs that are gone afterwards both must "
        "have done the same, and both must have named the same pods. This page is made from the test's own data.",
        "",
        "| On the node | Options | Drain | Pods |",
        "| --- | --- | --- | --- |",
    ]
    lines += [_format_row(case) for case in CASES]
    lines += ["", "Where both gave up, the node stays cordoned, and so it does with `--hold leave` after a drain.", ""]
    lines += ["## Where zktui differs on purpose", ""]
    lines += [f"- **{topic}.** {explanation}" for topic, explanation in INTENDED_DIFFERENCES]
    differing = [case for case in CASES if case.difference_reason]
    lines += [
        f"- **{case.key[0].upper()}{case.key[1:]}** (above). {_to_sentence(case.difference_reason)}"
        for case in differing
    ]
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
        member_note = ", and a member of the ensemble" if case.with_member else ""
        return f"{case.key}: {', '.join(pod.key for pod in DOZEN)}{member_note}"
    cordon_note = "; cordoned before" if case.cordoned_before else ""
    cluster_note = (
        f" (run on the real cluster only: of the embedded one, {case.real_only_reason})"
        if case.real_only_reason
        else ""
    )
    return ("; ".join(pod.description for pod in case.pods) or "nothing") + cordon_note + cluster_note


def _format_outcome(case: ParityCase) -> str:
    outcome, _ = case.get_expected("kubectl")
    zktui_outcome, _ = case.get_expected("zktui")
    return outcome.value if outcome is zktui_outcome else f"{outcome.value}; zktui: {zktui_outcome.value}"


def _format_pod_outcomes(case: ParityCase) -> str:
    _, kubectl_outcomes = case.get_expected("kubectl")
    _, zktui_outcomes = case.get_expected("zktui")
    parts: list[str] = []
    for pod_outcome in PodOutcome:
        if keys := [key for key, value in kubectl_outcomes.items() if value is pod_outcome]:
            label = "to be evicted" if case.dry_run and pod_outcome is PodOutcome.EVICTED else pod_outcome.value
            grace_note = f" with a grace of {case.grace_period} s" if case.grace_period is not None else ""
            parts.append(f"{', '.join(keys)}: {label}{grace_note}")
    if case.with_member:
        parts.append("the member: evicted last, back on another node")
    if zktui_outcomes != kubectl_outcomes:
        parts.append(f"zktui: {', '.join(f'{key} {value.value}' for key, value in zktui_outcomes.items())}")
    return "; ".join(parts) or "–"


def _to_sentence(text: str) -> str:
    return f"{text[0].upper()}{text[1:]}."


if __name__ == "__main__":
    sys.stdout.write(render_page())
