"""Kubernetes' objects, from the wire to the immutable facts of `core.kube.objects`."""

from __future__ import annotations

from collections.abc import Iterable

from zktui.clients.kube.codec import structs
from zktui.clients.kube.codec.pod import condition, container, node_terms, pod_spec, reason_and_message, selector
from zktui.clients.kube.codec.scalars import micro_time, millicores, whole
from zktui.core.discovery.detect import detect_server_container, is_idle_container
from zktui.core.kube.labels import NO_LABELS, Labels, Requirement
from zktui.core.kube.objects import (
    MIRROR_ANNOTATION,
    AttachLimits,
    DisruptionBudget,
    Lease,
    Node,
    OwnerReference,
    PersistentVolume,
    Pod,
    StatefulSet,
    Taint,
    VolumeClaim,
)
from zktui.core.kube.overrides import parse_override_annotations
from zktui.util.text import parse_timestamp

ZONE_LABELS = (
    "topology.kubernetes.io/zone",
    "topology.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region",
)
ZONES_BETWEEN = "__"
"""Between the zones of a volume that is in several of them."""
MIGRATED = {
    "aws_elastic_block_store": "ebs.csi.aws.com",
    "azure_disk": "disk.csi.azure.com",
    "cinder": "cinder.csi.openstack.org",
    "gce_persistent_disk": "pd.csi.storage.gke.io",
    "vsphere_volume": "csi.vsphere.vmware.com",
}
"""Volume sources of old PersistentVolumes, and the CSI driver that serves each of them today."""


def pod(item: structs.Pod) -> Pod:
    meta, status = item.metadata, item.status
    labels = meta.labels or NO_LABELS
    ready = condition(status.conditions, "Ready")
    target = condition(status.conditions, "DisruptionTarget")
    is_ready = ready is not None and ready.status == "True"
    reason, message = reason_and_message(item)
    statuses = status.container_statuses or ()
    grace = meta.deletion_grace_period_seconds or 0
    deleted = parse_timestamp(meta.deletion_timestamp)
    return Pod(
        namespace=meta.namespace,
        name=meta.name,
        uid=meta.uid,
        resource_version=meta.resource_version,
        node=item.spec.node_name,
        phase=status.phase or "Unknown",
        ready=is_ready,
        ready_since=parse_timestamp(ready.last_transition_time) if ready is not None and is_ready else None,
        containers_ready=sum(s.ready for s in statuses),
        restarts=sum(s.restart_count for s in statuses),
        start_times=_starts(statuses),
        created_at=parse_timestamp(meta.creation_timestamp),
        # The API server sets deletionTimestamp to the moment at which the grace period will be over.
        deleting_since=None if deleted is None else deleted - grace,
        deletion_grace=grace,
        labels=labels,
        owner=_controller(meta.owner_references),
        ip=status.pod_ip,
        mirror=MIRROR_ANNOTATION in (meta.annotations or {}),
        reason=reason,
        message=message,
        disruption_target=(target.reason or "DisruptionTarget") if target and target.status == "True" else "",
        spec=pod_spec(item.spec, labels, meta.name),
        override=parse_override_annotations(meta.annotations),
    )


def may_run_a_server(item: structs.Pod) -> bool:
    """Of thousands of pods the others need not be decoded any further."""
    meta, spec, said = item.metadata, item.spec, parse_override_annotations(item.metadata.annotations)
    containers = map(container, (*(spec.containers or ()), *(spec.init_containers or ())))
    at_work = (each for each in containers if said.zookeeper is not None or not is_idle_container(each))
    return detect_server_container(at_work, meta.labels or NO_LABELS, said) is not None


def _starts(statuses: Iterable[structs.ContainerStatus]) -> tuple[tuple[str, float], ...]:
    running = ((s.name, s.state.running) for s in statuses if s.state is not None)
    return tuple(
        (name, at)
        for name, state in running
        if state is not None and (at := parse_timestamp(state.started_at)) is not None
    )


def _controller(references: Iterable[structs.OwnerReference] | None) -> OwnerReference | None:
    for item in references or ():
        if item.controller:
            return OwnerReference(item.kind, item.name, item.uid, item.api_version)
    return None


def node(item: structs.Node) -> Node:
    meta, status = item.metadata, item.status
    allocatable = status.allocatable or {}
    ready = condition(status.conditions, "Ready")
    return Node(
        name=meta.name,
        uid=meta.uid,
        resource_version=meta.resource_version,
        unschedulable=item.spec.unschedulable,
        ready={"True": True, "False": False}.get(ready.status) if ready is not None else None,
        labels=meta.labels or NO_LABELS,
        annotations=meta.annotations or NO_LABELS,
        taints=tuple(Taint(t.key, t.effect, t.value) for t in item.spec.taints or ()),
        cpu=millicores(allocatable.get("cpu", "0")),
        memory=whole(allocatable.get("memory", "0")),
        pod_limit=whole(allocatable.get("pods", "0")),
        other_allocatable={
            name: whole(amount) for name, amount in allocatable.items() if name not in ("cpu", "memory", "pods")
        },
        created_at=parse_timestamp(meta.creation_timestamp),
        pressures=tuple(c.type for c in status.conditions or () if c.status == "True" and c.type != "Ready"),
    )


def statefulset(item: structs.StatefulSet) -> StatefulSet:
    meta, spec, status = item.metadata, item.spec, item.status
    rolling = spec.update_strategy.rolling_update
    template_labels = spec.template.metadata.labels or NO_LABELS
    return StatefulSet(
        namespace=meta.namespace,
        name=meta.name,
        uid=meta.uid,
        resource_version=meta.resource_version,
        labels=meta.labels or NO_LABELS,
        replicas=1 if spec.replicas is None else spec.replicas,
        first_ordinal=spec.ordinals.start if spec.ordinals else 0,
        ready_replicas=status.ready_replicas,
        available_replicas=status.available_replicas,
        updated_replicas=status.updated_replicas,
        generation=meta.generation,
        observed_generation=status.observed_generation,
        current_revision=status.current_revision,
        update_revision=status.update_revision,
        pod_management=spec.pod_management_policy,
        update_strategy=spec.update_strategy.type,
        partition=(rolling.partition if rolling else None) or 0,
        min_ready_seconds=spec.min_ready_seconds,
        service=spec.service_name,
        selector=selector(spec.selector),
        template_labels=template_labels,
        template=pod_spec(spec.template.spec, template_labels),
        created_at=parse_timestamp(meta.creation_timestamp),
        override=parse_override_annotations(spec.template.metadata.annotations),
    )


def budget(item: structs.Budget) -> DisruptionBudget:
    meta, spec, status = item.metadata, item.spec, item.status
    granted = ((name, parse_timestamp(at)) for name, at in (status.disrupted_pods or {}).items())
    told = condition(status.conditions, "DisruptionAllowed")
    failed = told is not None and told.reason == "SyncFailed"
    return DisruptionBudget(
        namespace=meta.namespace,
        name=meta.name,
        uid=meta.uid,
        resource_version=meta.resource_version,
        selector=selector(spec.selector),
        min_available="" if spec.min_available is None else str(spec.min_available),
        max_unavailable="" if spec.max_unavailable is None else str(spec.max_unavailable),
        unhealthy_policy=spec.unhealthy_pod_eviction_policy or "IfHealthyBudget",
        generation=meta.generation,
        observed_generation=status.observed_generation,
        disruptions_allowed=status.disruptions_allowed,
        current_healthy=status.current_healthy,
        desired_healthy=status.desired_healthy,
        expected_pods=status.expected_pods,
        disrupted_pods={name: at for name, at in granted if at is not None},
        error=(told.message or "SyncFailed") if told is not None and failed else "",
    )


def claim(item: structs.Claim) -> VolumeClaim:
    return VolumeClaim(
        namespace=item.metadata.namespace,
        name=item.metadata.name,
        uid=item.metadata.uid,
        phase=item.status.phase,
        volume=item.spec.volume_name,
        storage_class=item.spec.storage_class_name or "",
        capacity=whole((item.status.capacity or {}).get("storage", "0")),
    )


def volume(item: structs.Volume) -> PersistentVolume:
    meta, spec = item.metadata, item.spec
    return PersistentVolume(
        meta.name,
        meta.uid,
        node_terms(spec.node_affinity.required) if spec.node_affinity else None,
        topology=_places(meta.labels or NO_LABELS),
        driver=_driver(spec),
        claim=(spec.claim_ref.namespace, spec.claim_ref.name) if spec.claim_ref else ("", ""),
    )


def _places(labels: Labels) -> tuple[Requirement, ...]:
    """A label with an empty zone among its zones says nothing, as for the scheduler."""
    told = ((key, labels[key].split(ZONES_BETWEEN)) for key in ZONE_LABELS if key in labels)
    listed = ((key, tuple(zone.strip() for zone in zones)) for key, zones in told)
    return tuple(Requirement(key, "In", zones) for key, zones in listed if all(zones))


def _driver(spec: structs.VolumeSpec) -> str:
    if spec.csi is not None:
        return spec.csi.driver
    return next((driver for source, driver in MIGRATED.items() if getattr(spec, source) is not None), "")


def attach_limits(item: structs.CsiNode) -> AttachLimits:
    """A driver that shows no count has no limit."""
    limits = ((d.name, d.allocatable.count if d.allocatable else None) for d in item.spec.drivers or ())
    return AttachLimits(item.metadata.name, {name: count for name, count in limits if count is not None})


def lease(item: structs.Lease) -> Lease:
    meta, spec = item.metadata, item.spec
    return Lease(
        namespace=meta.namespace,
        name=meta.name,
        uid=meta.uid,
        resource_version=meta.resource_version,
        holder=spec.holder_identity or "",
        duration=spec.lease_duration_seconds or 0,
        acquired_at=parse_timestamp(spec.acquire_time),
        renewed_at=parse_timestamp(spec.renew_time),
        transitions=spec.lease_transitions or 0,
        annotations=meta.annotations or NO_LABELS,
    )


def lease_body(item: Lease) -> dict[str, object]:
    """A Lease as coordination.k8s.io/v1 JSON. Absent identity and version are left out: a create must have none."""
    meta: dict[str, object] = {"namespace": item.namespace, "name": item.name, "annotations": dict(item.annotations)}
    if item.uid:
        meta["uid"] = item.uid
    if item.resource_version:
        meta["resourceVersion"] = item.resource_version
    spec: dict[str, object] = {"holderIdentity": item.holder, "leaseTransitions": item.transitions}
    if item.duration:  # 0 is not valid, absent is
        spec["leaseDurationSeconds"] = item.duration
    if item.acquired_at is not None:
        spec["acquireTime"] = micro_time(item.acquired_at)
    if item.renewed_at is not None:
        spec["renewTime"] = micro_time(item.renewed_at)
    return {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": meta, "spec": spec}


def budget_body(item: DisruptionBudget) -> dict[str, object]:
    """A PodDisruptionBudget as policy/v1 JSON, to be created."""
    requirements = item.selector.requirements if item.selector is not None else ()
    expressions = [{"key": r.key, "operator": r.operator, "values": list(r.values)} for r in requirements]
    name, value = (
        ("minAvailable", item.min_available) if item.min_available else ("maxUnavailable", item.max_unavailable)
    )
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"namespace": item.namespace, "name": item.name},
        "spec": {"selector": {"matchExpressions": expressions}, name: int(value) if value.isdecimal() else value},
    }
