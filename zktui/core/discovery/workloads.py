"""Which StatefulSets and pods run ZooKeeper: by what they are, not by one label."""

from __future__ import annotations

from collections.abc import Iterable

from zktui.core.discovery.client_ports import listening
from zktui.core.discovery.detect import Found, server_in, server_of
from zktui.core.kube.objects import Owner, Pod, StatefulSet
from zktui.core.zookeeper.timing import INIT_LIMIT, SYNC_LIMIT, TICK_TIME, declared
from zktui.core.zookeeper.types import DEFAULT_CLIENT_PORT, Ensemble


def discover(statefulsets: Iterable[StatefulSet]) -> tuple[Ensemble, ...]:
    """Every StatefulSet that runs ZooKeeper servers, with why it is taken for one; sorted by namespace and name."""
    found = [ensemble for item in statefulsets if (ensemble := recognise(item)) is not None]
    return tuple(sorted(found, key=lambda e: (e.namespace, e.name)))


def recognise(statefulset: StatefulSet) -> Ensemble | None:
    labels = {**statefulset.template_labels, **statefulset.labels}
    template = statefulset.template
    found = server_in((*template.containers, *template.sidecars), labels, statefulset.override)
    return ensemble_of(statefulset, found) if found is not None else None


def as_ensemble(pod: Pod) -> Ensemble:
    """What the pod's owner makes, whatever kind that is, so that each of them can be asked as a member is."""
    uid = pod.owner.uid if pod.owner is not None else ""
    owner = StatefulSet(pod.namespace, "", uid, override=pod.override)
    found = server_of(pod)
    return ensemble_of(owner, found) if found is not None else Ensemble(owner, "")


def ensemble_of(statefulset: StatefulSet, found: Found, maker: Owner | None = None) -> Ensemble:
    """With the settings that its container's command and environment tell."""
    container = found.container
    ports = listening(container)
    timing = declared(container.command, container.env)
    said = statefulset.override.client_port
    return Ensemble(
        statefulset,
        container.name,
        client_port=said.value if said is not None else ports.client or ports.secure or DEFAULT_CLIENT_PORT,
        evidence=found.evidence,
        tick_time=timing.tick_time or TICK_TIME,
        init_limit=timing.init_limit or INIT_LIMIT,
        sync_limit=timing.sync_limit or SYNC_LIMIT,
        min_session_timeout=timing.min_session_timeout,
        maker=maker,
    )
