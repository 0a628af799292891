"""Read the earlier templates that decide what replaces a member. A run also works without the permission."""

from collections.abc import Iterable, Mapping

from zktui.core.interfaces import KubeClient
from zktui.core.kube.objects import Pod, PodTemplate
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, RevisionKey, gather_by_key, observe
from zktui.safety.snapshot.scheduling.successor import Templates

Revisions = Mapping[RevisionKey, Observation[PodTemplate]]


async def read_revisions(cluster: KubeClient, snapshot: ClusterSnapshot, pods: Iterable[Pod]) -> Revisions:
    """Return the snapshot's revisions, with those that the pods' successors need. A revision never changes."""
    templates = Templates.from_snapshot(snapshot)
    needed = {key for pod in pods for key in templates.list_earlier_revisions(pod)}
    settled = {key: read for key, read in snapshot.revisions.items() if read.denied or not read.has_failed}
    return settled | await gather_by_key({key: _read(cluster, key) for key in needed - settled.keys()})


async def _read(cluster: KubeClient, key: RevisionKey) -> Observation[PodTemplate]:
    """Ask only with permission, so that a run under its own role sends no forbidden request."""
    subject = f"ControllerRevision {key.name}"
    review = cluster.check_access("get", "controllerrevisions.apps", key.namespace, name=key.name)
    access = await observe(review, subject)
    if not access.value:
        return Observation(access.at, value=None, reason=access.reason, denied=access.value is False or access.denied)
    return await observe(cluster.get_revision_template(key.namespace, key.name), subject)
