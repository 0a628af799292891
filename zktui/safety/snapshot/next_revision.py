"""Changes a snapshot to what its StatefulSet will be when a rollout replaces a member."""

from msgspec import Struct

from zktui.core.kube.objects import PodTemplate, StatefulSet
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, RevisionKey
from zktui.util.structs import replace

NEXT_REVISION = "(next)"
"""Stands for the revision that the controller has yet to name."""


class NextRevision(Struct, frozen=True):
    """The revision that a rollout gives the members."""

    template: PodTemplate | None = None
    """None if the StatefulSet already has the template."""


def assume_template(snapshot: ClusterSnapshot, ensemble: Ensemble, template: PodTemplate | None) -> ClusterSnapshot:
    """Give the StatefulSet this template, and keep its present one as an earlier revision."""
    current = snapshot.get_statefulset(ensemble).value
    if current is None or template is None:
        return snapshot

    changed = replace(
        current,
        template=template.spec,
        template_labels=template.labels,
        update_revision=NEXT_REVISION,
        generation=current.generation + 1,
    )
    present = Observation(snapshot.at, PodTemplate(current.template_labels, current.template), reason="")
    revisions = {**snapshot.revisions, RevisionKey(current.namespace, current.update_revision): present}
    return _put_statefulset(replace(snapshot, revisions=revisions), changed)


def assume_release(snapshot: ClusterSnapshot, ensemble: Ensemble) -> ClusterSnapshot:
    """Remove the partition, which a rollout lowers just before each member is replaced."""
    current = snapshot.get_statefulset(ensemble).value
    return snapshot if current is None else _put_statefulset(snapshot, replace(current, partition=0))


def _put_statefulset(snapshot: ClusterSnapshot, changed: StatefulSet) -> ClusterSnapshot:
    listed = snapshot.statefulsets[changed.namespace]
    others = tuple(other for other in listed.value or () if other.uid != changed.uid)
    statefulsets = {**snapshot.statefulsets, changed.namespace: replace(listed, value=(*others, changed))}
    return replace(snapshot, statefulsets=statefulsets)
