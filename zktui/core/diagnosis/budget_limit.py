"""Chooses the limit of the PDB that zktui advises or creates for an ensemble. It allows one disruption."""

import enum

from msgspec import Struct

from zktui.core.diagnosis.voter_list import is_group_host
from zktui.core.kube.owners import BARE_POD_KIND
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig

SCALABLE_KINDS = ("Deployment", "ReplicaSet")
"""The owners that are known to have a scale subresource, besides a StatefulSet."""
UNSCALABLE_KINDS = (BARE_POD_KIND, "DaemonSet", "Job", "StrimziPodSet")
"""The owners that are known to have none. Another custom resource may have one."""


class LimitField(enum.StrEnum):
    MIN_AVAILABLE = "minAvailable"
    MAX_UNAVAILABLE = "maxUnavailable"


class BudgetLimit(Struct, frozen=True):
    field: LimitField
    pods: int

    def describe(self) -> str:
        return f"{self.field}: {self.pods}"

    def to_kubectl_flag(self) -> str:
        flag = "--min-available" if self.field is LimitField.MIN_AVAILABLE else "--max-unavailable"
        return f"{flag}={self.pods}"

    def to_spec_patch(self) -> dict[str, int | None]:
        """Return the patch that sets this limit and removes the other, because a PDB can have only one."""
        removals = {field.value: None for field in LimitField if field is not self.field}
        return {self.field.value: self.pods, **removals}


def propose_limit(
    ensemble: Ensemble, config: EnsembleConfig | None = None, namespace: str | None = None
) -> BudgetLimit:
    """Return the limit for the members in one namespace, which defaults to the ensemble's own.

    Kubernetes derives maxUnavailable and percentages from the owners' scale. Without one, only a number for
    minAvailable works. It counts observers too, because the PDB selects them.
    """
    groups = [group for group in ensemble.parts if group.namespace == (namespace or ensemble.namespace)]
    if all(group.controller is None or group.controller.kind in SCALABLE_KINDS for group in groups):
        return BudgetLimit(LimitField.MAX_UNAVAILABLE, 1)
    members = sum(_count_members(group, config) for group in groups)
    return BudgetLimit(LimitField.MIN_AVAILABLE, members - 1)


def list_unscalable_owners(ensemble: Ensemble) -> list[str]:
    """Return the owners for whose pods maxUnavailable and percentages are known not to work, such as `pod/zk-0`."""
    return [
        group.owner_names[0]
        for group in ensemble.parts
        if group.controller is not None and group.controller.kind in UNSCALABLE_KINDS
    ]


def _count_members(group: Ensemble, config: EnsembleConfig | None) -> int:
    """Only a StatefulSet's replicas include a pod that is being replaced. For other owners, the servers show it."""
    if group.controller is None or config is None:
        return group.statefulset.replicas
    listed = sum(is_group_host(group, server.host) for server in config.servers)
    return max(group.statefulset.replicas, listed)
