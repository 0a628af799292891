"""Decide which pods of a node a drain evicts, using the filters of `kubectl drain`.

Source: k8s.io/kubectl/pkg/drain (filters.go). kubectl reports only a pod's last warning, whereas all are kept here.
"""

from collections.abc import Iterable

from msgspec import Struct

from zktui.core.kube.finalizers import format_finalizer_hint
from zktui.core.kube.labels import Selector, parse_selector
from zktui.core.kube.objects import Pod
from zktui.core.kube.overrides import NO_OVERRIDE
from zktui.core.kube.pdb import EvictionAllowance, find_pod_budgets, find_single_pod_budget, predict_eviction
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.grace_period import refuse_zero_grace
from zktui.maintenance.model.keeper import KEEPER_CODE, is_keeper
from zktui.maintenance.model.options import BUDGET_NEVER_CODE, Options
from zktui.maintenance.model.plan import DrainAction, PodDrainVerdict
from zktui.maintenance.model.single_pod_budgets import describe_remedy
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.unknown_servers import find_server_evidence, format_unknown_server_code
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, OwnerKey, Pods
from zktui.safety.snapshot.scope import EvictionTest
from zktui.util.structs import replace
from zktui.util.text import format_count, format_duration

_DAEMONSET_API_VERSION = "apps/v1"
_FINISHED_PHASES = ("Succeeded", "Failed")
DAEMONSET_UNKNOWN_CODE = "daemonset-unknown"
BUDGET_WAITS_CODE = "budget-waits"


class DrainSelection(Struct, frozen=True):
    """A node's pods with their drain verdicts, split into ensemble members and other pods."""

    members: tuple[tuple[Ensemble, Pod, PodDrainVerdict], ...]
    others: tuple[tuple[Pod, PodDrainVerdict], ...]


def classify_pods(
    snapshot: ClusterSnapshot, node: str, ensembles: Iterable[Ensemble], options: Options
) -> DrainSelection:
    """Split a node's pods into members and others. Raise ValueError if `--pod-selector` is invalid."""
    selector = parse_selector(options.pod_selector)
    known_ensembles = tuple(ensembles)
    members: list[tuple[Ensemble, Pod, PodDrainVerdict]] = []
    others: list[tuple[Pod, PodDrainVerdict]] = []
    observation = snapshot.pods_by_node.get(node, Observation[Pods]())
    for pod in observation.value or ():
        verdict = evaluate_pod(pod, snapshot, selector, options)
        ensemble = next((ensemble for ensemble in known_ensembles if ensemble.owns(pod)), None)
        if ensemble is None:
            verdict = _guard_unknown_server(pod, verdict, options)
            others.append((pod, _add_budget_finding(pod, verdict, snapshot, options)))
        else:
            members.append((ensemble, pod, refuse_zero_grace(verdict, options)))
    return DrainSelection(tuple(members), tuple(others))


def evaluate_pod(pod: Pod, snapshot: ClusterSnapshot, selector: Selector, options: Options) -> PodDrainVerdict:
    """Return the drain verdict for one pod. For a pod that is skipped, the only finding is the reason for that."""
    if (skip_finding := _check_skipped(pod, selector, options, snapshot.timestamp)) is not None:
        return PodDrainVerdict(pod.key, DrainAction.SKIP, (skip_finding,))

    daemonset_finding = _check_daemonset(pod, snapshot, options)
    if (
        daemonset_finding is not None
        and daemonset_finding.code == "daemonset"
        and daemonset_finding.level is FindingLevel.INFO
    ):
        return PodDrainVerdict(pod.key, DrainAction.SKIP, (daemonset_finding,))

    results = (
        daemonset_finding,
        _check_empty_dir(pod, options),
        _check_unmanaged(pod, options),
        _check_multiple_budgets(pod, snapshot),
    )
    findings = [finding for finding in results if finding]
    if pod.is_finished:
        text = f"{_format_pod(pod)} has finished ({pod.phase}) and will be deleted"
        findings.append(Finding(FindingLevel.INFO, text, code="finished"))
    if pod.is_terminating:
        text = f"{_format_pod(pod)} is already terminating{format_finalizer_hint(pod)}. The run waits for it"
        findings.append(Finding(FindingLevel.INFO, text, code="terminating"))

    refused = any(finding.level is FindingLevel.STOP for finding in findings)
    return PodDrainVerdict(pod.key, DrainAction.REFUSE if refused else DrainAction.EVICT, tuple(findings))


def _format_pod(pod: Pod) -> str:
    return f"Pod {pod.namespace}/{pod.name}"


def _check_skipped(pod: Pod, selector: Selector, options: Options, timestamp: float) -> Finding | None:
    if not selector.matches(pod.labels):
        return Finding(
            FindingLevel.INFO,
            f"{_format_pod(pod)} does not match --pod-selector {options.pod_selector}",
            code="not-selected",
        )
    if pod.mirror:
        return Finding(FindingLevel.INFO, f"{_format_pod(pod)} is a static pod, which cannot be evicted", code="mirror")
    return check_delete_timeout(pod, options, timestamp)


def check_delete_timeout(pod: Pod, options: Options, timestamp: float) -> Finding | None:
    """Return a finding if `--skip-wait-for-delete-timeout` ends the wait for this terminating pod, or else None.

    kubectl counts whole seconds from the deletionTimestamp, which is the time of the request plus the grace period.
    """
    limit = options.skip_wait_for_delete_timeout
    if limit <= 0 or pod.deleting_since is None:
        return None
    overdue_seconds = int(timestamp - (pod.deleting_since + pod.deletion_grace))
    if overdue_seconds <= limit:
        return None
    overdue = format_duration(overdue_seconds)
    text = f"still terminating {overdue} after its deletionTimestamp{format_finalizer_hint(pod)}; no longer waiting"
    return Finding(FindingLevel.WARN, text, code="terminating")


def _has_finished_phase(pod: Pod) -> bool:
    """Return whether the pod has finished by its phase alone, as kubectl decides it.

    Unlike `Pod.is_finished`, this is also true while the pod is terminating.
    """
    return pod.phase in _FINISHED_PHASES


def _check_daemonset(pod: Pod, snapshot: ClusterSnapshot, options: Options) -> Finding | None:
    if pod.owner is None or pod.owner.kind != "DaemonSet" or _has_finished_phase(pod):
        return None
    if pod.owner.api_version not in ("", _DAEMONSET_API_VERSION):
        return None  # A kind of that name in another API group is an ordinary controller.

    name = pod.owner.name
    exists = snapshot.owners.get(OwnerKey(pod.namespace, "DaemonSet", name))
    if exists is not None and (exists.absent or exists.value is False):
        text = f"{_format_pod(pod)} belongs to DaemonSet {name}, which no longer exists"
        if options.force:
            return Finding(FindingLevel.WARN, f"{text}. It will not be recreated (--force)", code="orphan")
        return Finding.to_allow_with("--force", text, "orphan")

    text = f"{_format_pod(pod)} is managed by DaemonSet {name}"
    if exists is None or exists.value is None:
        reason = exists.reason if exists is not None else "The DaemonSet was not read"
        return Finding(FindingLevel.STOP, f"{text}, which may no longer exist. {reason}", code=DAEMONSET_UNKNOWN_CODE)
    if options.ignore_daemonsets:
        return Finding(FindingLevel.INFO, f"{text} and stays on the node", code="daemonset")
    return Finding.to_allow_with("--ignore-daemonsets", text, "daemonset")


def _check_empty_dir(pod: Pod, options: Options) -> Finding | None:
    if not pod.spec.empty_dirs or _has_finished_phase(pod):
        return None
    names = ", ".join(pod.spec.empty_dirs)
    text = f"{_format_pod(pod)} loses its emptyDir data ({names}) when it is evicted"
    if options.delete_emptydir_data:
        return Finding(FindingLevel.WARN, text, code="emptydir")
    return Finding.to_allow_with("--delete-emptydir-data", text, "emptydir")


def _check_unmanaged(pod: Pod, options: Options) -> Finding | None:
    if pod.owner is not None or _has_finished_phase(pod):
        return None
    text = f"{_format_pod(pod)} has no controller and will not be recreated"
    if options.force:
        return Finding(FindingLevel.WARN, f"{text} (--force)", code="unmanaged")
    return Finding.to_allow_with("--force", text, "unmanaged")


def _check_multiple_budgets(pod: Pod, snapshot: ClusterSnapshot) -> Finding | None:
    """Report a pod that several PDBs cover. The eviction handler responds with 500, unless PDBs ignore the pod."""
    if pod.phase in ("Pending", "Succeeded", "Failed") or pod.is_terminating:
        return None
    names = sorted(budget.name for budget in find_pod_budgets(pod, snapshot.get_budgets(pod.namespace).value or ()))
    if len(names) < 2:
        return None
    text = f"{_format_pod(pod)} matches more than one PDB ({', '.join(names)}). The API server refuses to evict it"
    return Finding(FindingLevel.STOP, text, "change the selectors so that only one PDB matches", code="two-budgets")


def _guard_unknown_server(pod: Pod, verdict: PodDrainVerdict, options: Options) -> PodDrainVerdict:
    """Require an acknowledgment by name for a pod that looks like a server of an unknown ensemble.

    There is no way to know what that ensemble's quorum allows.
    """
    if verdict.action is DrainAction.SKIP or _has_finished_phase(pod):
        return verdict

    if is_keeper(pod):
        return replace(verdict, findings=(_build_keeper_finding(pod, options), *verdict.findings))

    signs = find_server_evidence(pod)
    if not signs:
        return _warn_about_override(pod, verdict)

    finding = _build_unknown_server_finding(pod, signs[0], options)
    refused = finding.level is FindingLevel.STOP or verdict.action is DrainAction.REFUSE
    action = DrainAction.REFUSE if refused else DrainAction.EVICT
    guarded = PodDrainVerdict(verdict.pod, action, (finding, *verdict.findings))
    return refuse_zero_grace(guarded, options)


def _build_keeper_finding(pod: Pod, options: Options) -> Finding:
    text = (
        f"{_format_pod(pod)} runs ClickHouse Keeper, whose quorum zktui cannot check. "
        "The run evicts such pods one at a time, while their siblings are Ready"
    )
    if options.grace_period == 0:
        text += ". They keep their own grace period"
    return Finding(FindingLevel.WARN, text, code=KEEPER_CODE)


def _build_unknown_server_finding(pod: Pod, sign: str, options: Options) -> Finding:
    code = format_unknown_server_code(pod)
    text = f"looks like a ZooKeeper server of an unknown ensemble ({sign})"
    consequence = "The run waits for its replacement pod before it evicts another such server"
    if pod.is_terminating:
        return Finding(FindingLevel.INFO, f"{text}. {consequence}", code=code)

    if pod.owner is None:
        consequence = "It will not be recreated, and the run evicts no other such server after it"
    if code in options.acknowledged:
        return Finding(FindingLevel.WARN, f"{text}. {consequence}", code=code, needs_acknowledgment=True)
    return Finding.to_acknowledge(FindingLevel.STOP, f"{text}. {consequence}", f"--acknowledge {code}", code)


def _warn_about_override(pod: Pod, verdict: PodDrainVerdict) -> PodDrainVerdict:
    """Add a warning if only an override marks the pod as not ZooKeeper, since the reviewer may not have set it."""
    override = pod.override.zookeeper
    if override is None:
        return verdict

    detected = replace(pod, override=NO_OVERRIDE)
    if find_server_evidence(detected):
        product = "ZooKeeper"
    elif is_keeper(detected):
        product = "ClickHouse Keeper"
    else:
        return verdict
    text = f"{_format_pod(pod)} looks like a {product} server, but is evicted without quorum checks: {override.source}"
    return replace(verdict, findings=(Finding(FindingLevel.WARN, text, code="marked-not-zookeeper"), *verdict.findings))


def _add_budget_finding(
    pod: Pod, verdict: PodDrainVerdict, snapshot: ClusterSnapshot, options: Options
) -> PodDrainVerdict:
    """Add a warning if the PDB of a non-member pod blocks its eviction. Members have a gate for that instead.

    The drain waits for such a pod, as kubectl's does. A PDB that can never allow the eviction must be acknowledged
    first, unless a timeout ends the run.
    """
    budgets = snapshot.get_budgets(pod.namespace).value or ()
    prediction = predict_eviction(pod, budgets)
    budget = prediction.budget
    is_blocked = prediction.allowance in (EvictionAllowance.NO, EvictionAllowance.STALE)
    if verdict.action is not DrainAction.EVICT or budget is None or not is_blocked:
        return verdict

    is_single = find_single_pod_budget(pod, budgets) is not None
    never_allows = budget.is_current and 0 < budget.expected_pods <= budget.desired_healthy
    if never_allows and options.timeout <= 0:
        requirement = f"{format_count(budget.expected_pods, 'pod')}, minimum {budget.desired_healthy}"
        text = (
            f"{_format_pod(pod)} blocks the run unless an operator releases it: "
            f"PDB {budget.name} never allows a disruption ({requirement})"
        )
        remedy = f"relax PDB {budget.name}, or set --timeout"
        if is_single:
            remedy = f"set --timeout to limit the wait. {describe_remedy(budget.name)}"
        remedy += f"; or --acknowledge {BUDGET_NEVER_CODE}"
        finding = Finding.to_acknowledge(FindingLevel.WARN, text, remedy, BUDGET_NEVER_CODE)
    else:
        text = f"{_format_pod(pod)} cannot be evicted now: {prediction.reason}. The run keeps trying"
        remedy = describe_remedy(budget.name) if is_single else "wait until its PDB allows a disruption"
        finding = Finding(FindingLevel.WARN, text, remedy, BUDGET_WAITS_CODE)
    return replace(verdict, findings=(*verdict.findings, finding))


def build_eviction_test(options: Options) -> EvictionTest:
    """Return the test for whether a run with these options sends an eviction for a pod."""
    try:
        selector = parse_selector(options.pod_selector)
    except ValueError:
        return lambda _pod, _snapshot: False  # The plan reports the invalid selector.

    def is_evicted(pod: Pod, snapshot: ClusterSnapshot) -> bool:
        return evaluate_pod(pod, snapshot, selector, options).action is DrainAction.EVICT and not pod.is_terminating

    return is_evicted
