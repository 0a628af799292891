"""Builds ensembles from the StatefulSets and pods that run ZooKeeper, without relying on any single label."""

from collections.abc import Iterable

from zktui.core.discovery.client_ports import infer_listen_ports
from zktui.core.discovery.detect import Detection, detect_server, detect_server_container
from zktui.core.kube.objects import OwnerReference, Pod, StatefulSet
from zktui.core.zookeeper.timing import DEFAULT_INIT_LIMIT, DEFAULT_SYNC_LIMIT, DEFAULT_TICK_TIME, infer_timing
from zktui.core.zookeeper.types import DEFAULT_CLIENT_PORT, Ensemble


def detect_ensembles(statefulsets: Iterable[StatefulSet]) -> tuple[Ensemble, ...]:
    """Return an ensemble for each StatefulSet that runs ZooKeeper servers, sorted by namespace and name."""
    ensembles = [ensemble for ensemble in map(detect_ensemble, statefulsets) if ensemble is not None]
    return tuple(sorted(ensembles, key=lambda e: (e.namespace, e.name)))


def detect_ensemble(statefulset: StatefulSet) -> Ensemble | None:
    labels = {**statefulset.template_labels, **statefulset.labels}
    template = statefulset.template
    detection = detect_server_container((*template.containers, *template.sidecars), labels, statefulset.override)
    return build_ensemble(statefulset, detection) if detection is not None else None


def build_pod_ensemble(pod: Pod) -> Ensemble:
    """Return a minimal ensemble for a pod with any kind of owner, so that the pod can be polled like a member."""
    uid = pod.owner.uid if pod.owner is not None else ""
    owner = StatefulSet(namespace=pod.namespace, name="", uid=uid, override=pod.override)
    detection = detect_server(pod)
    return build_ensemble(owner, detection) if detection is not None else Ensemble(owner, container="")


def build_ensemble(
    statefulset: StatefulSet, detection: Detection, controller: OwnerReference | None = None
) -> Ensemble:
    """Return an ensemble with the settings from the detected container's command and environment."""
    container = detection.container
    ports = infer_listen_ports(container)
    timing = infer_timing(container.command, container.env)
    port_override = statefulset.override.client_port
    inferred_port = ports.client or ports.secure or DEFAULT_CLIENT_PORT
    return Ensemble(
        statefulset,
        container.name,
        client_port=port_override.value if port_override is not None else inferred_port,
        evidence=detection.evidence,
        tick_time=timing.tick_time or DEFAULT_TICK_TIME,
        init_limit=timing.init_limit or DEFAULT_INIT_LIMIT,
        sync_limit=timing.sync_limit or DEFAULT_SYNC_LIMIT,
        min_session_timeout=timing.min_session_timeout,
        max_session_timeout=timing.max_session_timeout,
        controller=controller,
    )
