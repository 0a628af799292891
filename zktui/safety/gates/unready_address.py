"""The stop for members that a Service would hide from their peers for good. See `core.inspection.unready_address`."""

from collections.abc import Mapping, Sequence

from zktui.core.advice import command_hints
from zktui.core.inspection.unready_address import UnreadyAddress
from zktui.core.kube import managers
from zktui.core.kube.manager_profiles import OPERATORS, Setting
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.addresses import judge_address
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, ServiceKey
from zktui.util.structs import replace
from zktui.util.text import join_names

UNREADY_ADDRESS_CODE = "unready-address"
_PROBE_REMEDY = "Make the readiness probe accept any reply to ruok"

Verdicts = Sequence[tuple[Pod, UnreadyAddress]]
"""The members that cannot rejoin, or may not."""


def judge_addresses(snapshot: ClusterSnapshot, ensemble: Ensemble, pods: Sequence[Pod], restart: Restart) -> Verdicts:
    verdicts = ((pod, judge_address(snapshot, ensemble, pod, restart)) for pod in pods)
    return [(pod, verdict) for pod, verdict in verdicts if verdict is not None]


def find_address_stop(snapshot: ClusterSnapshot, ensemble: Ensemble, verdicts: Verdicts) -> Finding | None:
    members: list[str] = []
    pods_by_service: dict[ServiceKey, Pod] = {}
    for pod, verdict in verdicts:
        if verdict.is_certain:
            members.append(pod.name)
            pods_by_service.update({(pod.namespace, name): pod for name in verdict.services})
    if not members:
        return None

    services = join_names(f"Service {name}" for _, name in sorted(pods_by_service))
    verb = "hide" if len(pods_by_service) > 1 else "hides"
    text = (
        f"{join_names(sorted(members))} could not rejoin {ensemble.namespace}/{ensemble.name}: the readiness probe "
        f"needs quorum, and {services} {verb} a member from its peers until it is Ready"
    )
    stop = Finding(FindingLevel.STOP, text, code=UNREADY_ADDRESS_CODE)
    return _add_remedy(stop, snapshot, pods_by_service)


def _add_remedy(stop: Finding, snapshot: ClusterSnapshot, pods_by_service: Mapping[ServiceKey, Pod]) -> Finding:
    """Suggest a patch, which restarts nothing, unless an operator forbids it or may revert it."""
    setting = Setting.PUBLISH_NOT_READY
    for key, pod in pods_by_service.items():
        operator = managers.find_operator(snapshot.services[key].value, pod.labels) or _guess_operator(pod)
        if operator is None:
            continue
        if reason := operator.profile.ruled_out.get(setting):
            return replace(stop, remedy=f"The operator {reason}. {_PROBE_REMEDY}")
        if setting not in operator.profile.direct:
            return replace(stop, remedy=f"Set publishNotReadyAddresses through the operator of {operator}")

    # With Services in several namespaces, the next review names the others.
    namespace, _ = min(pods_by_service)
    names = sorted(name for other, name in pods_by_service if other == namespace)
    command = command_hints.format_patch(namespace, "service", names, {"spec": {"publishNotReadyAddresses": True}})
    return replace(stop, remedy=f"Publish the addresses of unready members: {command}", command=command)


def _guess_operator(pod: Pod) -> managers.Manager | None:
    """Recognize an operator by its servers' label, because the Service may have no owner."""
    for profile in OPERATORS:
        label, value = profile.server_label
        if label and pod.labels.get(label) == value:
            return managers.Manager(*pod.workload, profile)
    return None
