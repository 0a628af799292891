"""Which pods of a node a drain moves: kubectl drain's own filters, with every finding kept.

Source: k8s.io/kubectl/pkg/drain (filters.go). kubectl reports only the last warning of a pod; here all of them stay.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.kube.labels import Selector, parse_selector
from zktui.core.kube.objects import Pod
from zktui.core.kube.overrides import NO_OVERRIDE
from zktui.core.kube.pdb import EvictionAllowance, find_pod_budgets, predict_eviction
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.grace_period import with_its_grace
from zktui.maintenance.model.run import Finding, Level, Needs, Options, PodVerdict, Verdict
from zktui.maintenance.model.unknown_servers import code_of, looks_like_a_server
from zktui.maintenance.snapshot.cluster_snapshot import Facts, OwnerKey

_DAEMONSET_GROUP = "apps/v1"
_FINISHED = ("Succeeded", "Failed")
BUDGET_WAITS = "budget-waits"
NEVER_GOES = "budget-never"
"""Accepts that a run waits for a pod whose budget can never allow its eviction. `--yes` says so, too."""


class Selected(Struct, frozen=True):
    """A node's pods by what becomes of them."""

    members: tuple[tuple[Ensemble, Pod, PodVerdict], ...]
    others: tuple[tuple[Pod, PodVerdict], ...]


def select(facts: Facts, node: str, ensembles: Iterable[Ensemble], options: Options) -> Selected:
    """Sort the pods of a node into members and others. Raises ValueError when --pod-selector can't be understood."""
    selector = parse_selector(options.pod_selector)
    known = tuple(ensembles)
    members: list[tuple[Ensemble, Pod, PodVerdict]] = []
    others: list[tuple[Pod, PodVerdict]] = []
    listed = facts.on_node.get(node)
    for pod in (listed.value if listed else None) or ():
        verdict = judge_pod(pod, facts, selector, options)
        ensemble = next((e for e in known if e.owns(pod)), None)
        if ensemble is None:
            others.append((pod, _with_its_budget(pod, _if_a_server(pod, verdict, options), facts, options)))
        else:
            members.append((ensemble, pod, with_its_grace(verdict, options)))
    return Selected(tuple(members), tuple(others))


def judge_pod(pod: Pod, facts: Facts, selector: Selector, options: Options) -> PodVerdict:
    """One pod's verdict. A pod that stays keeps no other finding than why: the rest does not matter for it."""
    stays = _stays(pod, selector, options, facts.wall)
    if stays is not None:
        return PodVerdict(pod.key, Verdict.STAY, (stays,))
    daemon = _daemonset(pod, facts, options)
    if daemon is not None and daemon.code == "daemonset" and daemon.level is Level.INFO:
        return PodVerdict(pod.key, Verdict.STAY, (daemon,))
    found = [f for f in (daemon, _empty_dir(pod, options), _unmanaged(pod, options), _two_budgets(pod, facts)) if f]
    if pod.is_finished:
        found.append(Finding(Level.INFO, f"finished ({pod.phase}): it is removed", code="finished"))
    if pod.is_terminating:
        found.append(Finding(Level.INFO, "is terminating already: it is waited for", code="terminating"))
    refused = any(finding.level is Level.STOP for finding in found)
    return PodVerdict(pod.key, Verdict.REFUSE if refused else Verdict.EVICT, tuple(found))


def _stays(pod: Pod, selector: Selector, options: Options, wall: float) -> Finding | None:
    if not selector.matches(pod.labels):
        return Finding(Level.INFO, f"not selected by --pod-selector {options.pod_selector}", code="not-selected")
    if pod.mirror:
        return Finding(Level.INFO, "a mirror pod: the kubelet runs it from a file on the node", code="mirror")
    return overdue(pod, options, wall)


def overdue(pod: Pod, options: Options, wall: float) -> Finding | None:
    """Why a terminating pod is not waited for any more, by --skip-wait-for-delete-timeout; None when it is.

    kubectl counts from the deletionTimestamp, which lies the grace period after the request, in whole seconds.
    """
    limit = options.skip_wait_for_delete_timeout
    if limit <= 0 or pod.deleting_since is None:
        return None
    past = int(wall - (pod.deleting_since + pod.deletion_grace))
    if past <= limit:
        return None
    text = f"terminating, {past} s past its deletionTimestamp: not waited for"
    return Finding(Level.WARN, text, code="terminating")


def _over(pod: Pod) -> bool:
    """By its phase alone, as kubectl judges: also while it terminates, when `finished` is not said."""
    return pod.phase in _FINISHED


def _daemonset(pod: Pod, facts: Facts, options: Options) -> Finding | None:
    if pod.owner is None or pod.owner.kind != "DaemonSet" or _over(pod):
        return None
    if pod.owner.api_version not in ("", _DAEMONSET_GROUP):
        return None  # another group's kind of that name is a controller like any other
    name = pod.owner.name
    asked = facts.owners.get(OwnerKey(pod.namespace, "DaemonSet", name))
    if asked is not None and (asked.absent or asked.value is False):
        if options.force:
            return Finding(Level.WARN, f"its DaemonSet {name} does not exist: evicted by --force", code="orphan")
        return Finding(Level.STOP, f"its DaemonSet {name} does not exist", "--force", "orphan", needs=Needs.OPTION)
    if asked is None or asked.value is None:
        why = asked.why if asked is not None else "not asked"
        return Finding(Level.STOP, f"whether its DaemonSet {name} exists is not known: {why}", code="daemonset-unknown")
    if options.ignore_daemonsets:
        return Finding(Level.INFO, f"managed by DaemonSet {name}: ignored", code="daemonset")
    text = f"managed by DaemonSet {name}, which would recreate it here"
    return Finding(Level.STOP, text, "--ignore-daemonsets", "daemonset", needs=Needs.OPTION)


def _empty_dir(pod: Pod, options: Options) -> Finding | None:
    if not pod.spec.empty_dirs or _over(pod):
        return None
    names = ", ".join(pod.spec.empty_dirs)
    if options.delete_emptydir_data:
        return Finding(Level.WARN, f"the data in its emptyDir {names} is deleted", code="emptydir")
    return Finding(
        Level.STOP, f"its emptyDir {names} would be deleted", "--delete-emptydir-data", "emptydir", needs=Needs.OPTION
    )


def _unmanaged(pod: Pod, options: Options) -> Finding | None:
    if pod.owner is not None or _over(pod):
        return None
    if options.force:
        return Finding(Level.WARN, "no controller: it will not be recreated (--force)", code="unmanaged")
    return Finding(Level.STOP, "no controller: it would not be recreated", "--force", "unmanaged", needs=Needs.OPTION)


def _two_budgets(pod: Pod, facts: Facts) -> Finding | None:
    """The eviction handler answers 500 when more than one budget covers a pod, unless it is not counted at all."""
    if pod.phase in ("Pending", "Succeeded", "Failed") or pod.is_terminating:
        return None
    names = sorted(b.name for b in find_pod_budgets(pod, facts.budgets_in(pod.namespace).value or ()))
    if len(names) < 2:
        return None
    text = f"covered by more than one budget ({', '.join(names)}): the server refuses to evict it"
    return Finding(Level.STOP, text, "let one budget cover it", "two-budgets")


def _if_a_server(pod: Pod, verdict: PodVerdict, options: Options) -> PodVerdict:
    """Nobody can tell what the quorum of an unknown ensemble allows: such a pod goes by its typed name alone."""
    if verdict.verdict is Verdict.STAY or _over(pod):
        return verdict
    why = looks_like_a_server(pod)
    if not why:
        return _as_said(pod, verdict)
    code = code_of(pod)
    text = f"looks like a ZooKeeper server of an unknown ensemble ({why[0]})"
    after = "it is evicted alone, and the next one once its successor serves"
    if pod.owner is None:
        after = "once evicted it never comes back, and no other one is evicted after it"
    if pod.is_terminating:
        told = Finding(Level.INFO, f"{text}: no other one is evicted before its successor serves", code=code)
    elif code in options.acknowledged:
        told = Finding(Level.WARN, f"{text}: {after}", code=code, acknowledge=True)
    else:
        told = Finding(
            Level.STOP, f"{text}: {after}", f"--acknowledge {code}", code, acknowledge=True, needs=Needs.OPTION
        )
    refused = told.level is Level.STOP or verdict.verdict is Verdict.REFUSE
    judged = PodVerdict(verdict.pod, Verdict.REFUSE if refused else Verdict.EVICT, (told, *verdict.findings))
    return with_its_grace(judged, options)


def _as_said(pod: Pod, verdict: PodVerdict) -> PodVerdict:
    """Anyone who reads the review may not be who has said that it is none."""
    said = pod.override.zookeeper
    if said is None or not looks_like_a_server(replace(pod, override=NO_OVERRIDE)):
        return verdict
    text = f"looks like a ZooKeeper server, and is evicted like any other pod: {said.source}"
    return replace(verdict, findings=(Finding(Level.WARN, text, code="said-none"), *verdict.findings))


def _with_its_budget(pod: Pod, verdict: PodVerdict, facts: Facts, options: Options) -> PodVerdict:
    """Members have a gate for it. For any other pod whose budget is closed the drain waits, as kubectl's does.

    One that can never open is to be accepted first, unless a timeout ends the run.
    """
    judged = predict_eviction(pod, facts.budgets_in(pod.namespace).value or ())
    if verdict.verdict is not Verdict.EVICT or judged.allowance not in (EvictionAllowance.NO, EvictionAllowance.STALE):
        return verdict
    text = f"{judged.reason}: the members of its node wait until it can be evicted"
    closed = Finding(Level.WARN, text, "its budget allows a disruption", BUDGET_WAITS)
    budget = judged.budget
    never = budget is not None and budget.is_current and 0 < budget.expected_pods <= budget.desired_healthy
    if budget is not None and never and options.timeout <= 0:
        needs = f"needs {budget.desired_healthy} of {budget.expected_pods}"
        text = f"{budget.name} never allows a disruption ({needs}): {pod.name} stays, and the run waits for it"
        unblock = f"--acknowledge {NEVER_GOES}; or change {budget.name}; or --timeout"
        closed = Finding(Level.WARN, text, unblock, NEVER_GOES, acknowledge=True, needs=Needs.OPTION)
    return replace(verdict, findings=(*verdict.findings, closed))
