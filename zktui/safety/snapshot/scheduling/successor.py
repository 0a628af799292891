"""Predict the pod that replaces an evicted one, as the scheduler will see it.

A StatefulSet builds it from a template, and admission then adds to it. Only the running pod shows those additions: they
are what it has beyond the template of its own revision. The successor is the next template with the same additions.

If the pod's own revision cannot be read, its selectors, affinity and spread constraints count as the template's, and
its extra containers, requests, tolerations and labels as additions.
"""

from collections.abc import Iterable, Mapping

from msgspec import Struct

from zktui.core.kube.labels import Labels, Requirement
from zktui.core.kube.objects import (
    REVISION_LABEL,
    AffinityTerm,
    Pod,
    PodSpec,
    PodTemplate,
    SpreadConstraint,
    StatefulSet,
)
from zktui.core.kube.requests import Amounts, PodRequests, sum_requests
from zktui.core.zookeeper.types import parse_ordinal
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, RevisionKey
from zktui.util.structs import replace

NodeTerms = tuple[tuple[Requirement, ...], ...]


class Templates(Struct, frozen=True):
    """The templates that a snapshot has, from which StatefulSets recreate their pods."""

    statefulsets: Mapping[str, StatefulSet] = {}
    """The StatefulSets, by UID."""
    revisions: Mapping[RevisionKey, Observation[PodTemplate]] = {}

    @classmethod
    def from_snapshot(cls, snapshot: ClusterSnapshot) -> Templates:
        statefulsets: dict[str, StatefulSet] = {}
        for observation in snapshot.statefulsets.values():
            statefulsets.update((statefulset.uid, statefulset) for statefulset in observation.value or ())
        return cls(statefulsets, snapshot.revisions)

    def build_successor(self, pod: Pod) -> Pod:
        """Return the pod with the labels, scheduling rules and requests of its replacement, or itself if none differs.

        It keeps its identity, its node and its volumes, but `spec.claims` has only the PVCs that outlive it. A pod that
        waits for a node is scheduled as it is. The result is its own successor.
        """
        if _awaits_scheduling(pod):
            return pod

        pod = _drop_ephemeral_claims(pod)
        owner = self._find_changing_owner(pod)
        if owner is None:
            return pod

        revision = get_next_revision(owner, pod)
        new = self._find_template(owner, revision)
        if new is None:
            return pod
        if revision == pod.revision:
            return _apply_requests(pod, old=new.spec.requests, new=new.spec.requests)

        old = self._find_template(owner, pod.revision) or _assume_template(pod)
        pod = _apply_labels(pod, old.labels, new.labels, revision)
        pod = _apply_rules(pod, old.spec, new.spec)
        return _apply_requests(pod, old.spec.requests, new.spec.requests)

    def list_earlier_revisions(self, pod: Pod) -> list[RevisionKey]:
        """Return the revisions that the pod's successor depends on, other than the one in the StatefulSet itself."""
        owner = self._find_changing_owner(pod)
        if owner is None:
            return []
        names = {pod.revision, get_next_revision(owner, pod)} - {owner.update_revision}
        return [RevisionKey(pod.namespace, name) for name in sorted(names)]

    def _find_changing_owner(self, pod: Pod) -> StatefulSet | None:
        """Return the pod's StatefulSet, unless that will recreate the pod as it is."""
        owner = self.statefulsets.get(pod.owner.uid) if pod.owner is not None else None
        if owner is None:
            return None
        revision = get_next_revision(owner, pod)
        if not revision or not pod.revision:
            return None
        return owner if revision != pod.revision or pod.may_be_resized else None

    def _find_template(self, owner: StatefulSet, revision: str) -> PodTemplate | None:
        if revision == owner.update_revision:
            return PodTemplate(owner.template_labels, owner.template)
        observation = self.revisions.get(RevisionKey(owner.namespace, revision))
        return observation.value if observation is not None else None


def get_next_revision(statefulset: StatefulSet, pod: Pod) -> str:
    """Return the revision that the pod's successor will get. Below the partition, that is the current revision."""
    is_below_partition = parse_ordinal(pod.name) < statefulset.first_ordinal + statefulset.partition
    if statefulset.update_strategy == "RollingUpdate" and is_below_partition:
        return statefulset.current_revision
    return statefulset.update_revision


def _awaits_scheduling(pod: Pod) -> bool:
    return pod.phase == "Pending" and not pod.node and not pod.is_terminating


def _drop_ephemeral_claims(pod: Pod) -> Pod:
    """Drop the PVCs that are deleted with the pod. The successor gets new ones, on whichever node it is scheduled."""
    ephemeral = pod.spec.ephemeral_claims
    if not ephemeral:
        return pod
    lasting = tuple(claim for claim in pod.spec.claims if claim not in ephemeral)
    return replace(pod, spec=replace(pod.spec, claims=lasting))


def _assume_template(pod: Pod) -> PodTemplate:
    """Return a stand-in for the template of the pod's own revision."""
    spec = replace(pod.spec, tolerations=(), requests=PodRequests(), priority_class=None)
    return PodTemplate(spec=spec)


# --- labels and scheduling rules ---


def _apply_labels(pod: Pod, old: Labels, new: Labels, revision: str) -> Pod:
    labels = _merge_labels(pod.labels, old, new)
    return replace(pod, labels={**labels, REVISION_LABEL: revision})


def _apply_rules(pod: Pod, old: PodSpec, new: PodSpec) -> Pod:
    running = pod.spec
    added_tolerations = [toleration for toleration in running.tolerations if toleration not in old.tolerations]
    added_ports = [port for port in running.host_ports if port not in old.host_ports]
    # The value of another PriorityClass is unknown, so the forecast must not count on preemption.
    keeps_priority = new.priority_class in (old.priority_class, running.priority_class)

    spec = replace(
        running,
        node_selector=_merge_labels(running.node_selector, old.node_selector, new.node_selector),
        node_affinity=_merge_node_terms(running.node_affinity, old.node_affinity, new.node_affinity),
        affinity=_merge_rules(running.affinity, old.affinity, new.affinity, pod.labels),
        anti_affinity=_merge_rules(running.anti_affinity, old.anti_affinity, new.anti_affinity, pod.labels),
        spread=_merge_rules(running.spread, old.spread, new.spread, pod.labels),
        tolerations=tuple(dict.fromkeys((*new.tolerations, *added_tolerations))),
        host_ports=tuple(dict.fromkeys((*new.host_ports, *added_ports))),
        can_preempt=running.can_preempt and keeps_priority,
    )
    return replace(pod, spec=spec)


def _merge_labels(running: Labels, old: Labels, new: Labels) -> Labels:
    added = {key: value for key, value in running.items() if key not in old}
    return {**added, **new}


def _merge_node_terms(running: NodeTerms | None, old: NodeTerms | None, new: NodeTerms | None) -> NodeTerms | None:
    """Return the terms for the nodes that satisfy both the new template and what was added to the running pod."""
    known = {requirement for term in old or () for requirement in term}
    added = [tuple(requirement for requirement in term if requirement not in known) for term in running or ()]
    if not added or not all(added):  # Terms are alternatives, so one without additions lifts those of the others.
        return new
    if new is None:
        return tuple(added)
    return tuple(term + addition for term in new for addition in added)


def _merge_rules[Rule: (AffinityTerm, SpreadConstraint)](
    running: Iterable[Rule], old: Iterable[Rule], new: Iterable[Rule], labels: Labels
) -> tuple[Rule, ...]:
    """Match the rules by topology key, because the API server adds the pod's labels to their selectors."""
    known = {rule.topology_key for rule in old}
    added = [rule for rule in running if rule.topology_key not in known]
    return (*(rule.with_own_labels(labels) for rule in new), *added)


# --- requests ---


def _apply_requests(pod: Pod, old: PodRequests, new: PodRequests) -> Pod:
    running = pod.spec.requests
    known = {container.name for container in (*old.containers, *new.containers)}
    # Injected sidecars start first, and so add to every init container.
    containers = [container for container in running.containers if container.name not in known]
    for container in new.containers:
        name = container.name
        amounts = _merge_amounts(
            running.get_amounts(name), old.get_amounts(name), container.amounts, is_resized=pod.may_be_resized
        )
        containers.append(replace(container, amounts=amounts))

    pod_level = _merge_amounts(running.pod_level, old.pod_level, new.pod_level, is_resized=pod.may_be_resized)
    requests = PodRequests(tuple(containers), pod_level, running.overhead)
    total = sum_requests(requests)
    spec = replace(pod.spec, requests=requests, cpu=total.cpu, memory=total.memory, other_requests=total.other)
    return replace(pod, spec=spec, may_be_resized=False)


def _merge_amounts(running: Amounts, old: Amounts, new: Amounts, *, is_resized: bool) -> Amounts:
    """Return the new template's amounts, with a LimitRange's defaults and a webhook's changes from the running pod."""
    old_amounts = dict(old)
    merged = dict(new)
    for resource, amount in running:
        is_unchanged = old_amounts.get(resource) == merged.get(resource)
        is_undone = is_resized and resource in merged
        if is_unchanged and not is_undone:
            merged[resource] = amount
    return tuple(merged.items())
