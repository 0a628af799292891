"""Finds the data that a new StatefulSet can erase, because only some of its members get the PVC of an earlier one.

An empty member votes like any other. A member that starts after the election takes the leader's data for its own.
"""

from collections.abc import Iterable, Mapping, Sequence

from zktui.core.kube.objects import PodKey, VolumeClaim
from zktui.core.kube.unstructured import Unstructured, get_replicas, get_text
from zktui.safety.gates.data_loss import format_data_loss_code
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.util.text import join_names

_SINGLE_SERVER_ADVICE = "To keep the data, deploy with --members 1, and export it (zktui znode export)"
_GENERAL_ADVICE = "Back up the volume first, or deploy under another --name"


def check_leftover_claims(statefulset: Unstructured, claims: Iterable[VolumeClaim]) -> tuple[Finding, ...]:
    """Return a data-loss stop for each member that gets an existing PVC, unless all members do.

    `statefulset` is about to be created, and `claims` are the PVCs of its namespace.
    """
    namespace = get_text(statefulset, "metadata", "namespace")
    name = get_text(statefulset, "metadata", "name")
    prefix = get_text(statefulset, "spec", "volumeClaimTemplates", 0, "metadata", "name")
    pods = [f"{name}-{ordinal}" for ordinal in range(get_replicas(statefulset))]

    leftovers = _find_leftovers({f"{prefix}-{pod}": pod for pod in pods}, claims)
    empty = [pod for pod in pods if pod not in leftovers]
    if not empty:
        return ()

    may_be_single_server = list(leftovers) == pods[:1]
    advice = _SINGLE_SERVER_ADVICE if may_be_single_server else _GENERAL_ADVICE
    return tuple(
        _build_stop(PodKey(namespace, pod, uid=""), leftovers[pod], empty, advice) for pod in pods if pod in leftovers
    )


def _find_leftovers(pod_by_claim: Mapping[str, str], claims: Iterable[VolumeClaim]) -> dict[str, VolumeClaim]:
    """Return the PVCs that may have data, by the pod that gets them."""
    existing = [claim for claim in claims if claim.name in pod_by_claim and not claim.is_terminating]
    # Beside a bound PVC, an unbound one is that of a member that never ran. Alone, it may be restoring a snapshot.
    bound = [claim for claim in existing if claim.volume]
    return {pod_by_claim[claim.name]: claim for claim in bound or existing}


def _build_stop(pod: PodKey, claim: VolumeClaim, empty: Sequence[str], advice: str) -> Finding:
    code = format_data_loss_code(pod)
    text = (
        f"PVC {claim.name} is left over, but {join_names(empty)} would start without data. "
        f"If a leader is elected before {pod.name} has started, {pod.name} can lose its data"
    )
    return Finding.to_acknowledge(
        FindingLevel.STOP, text, f"{advice}. To accept the loss, use --acknowledge {code}", code
    )
