"""The repairs that a finding or a closed gate offers."""

from zktui.core.diagnosis.budget_limit import propose_limit
from zktui.core.kube.objects import Node, Pod, Taint, VolumeClaim
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig
from zktui.safety.model.finding import POWERED_OFF_CONFIRMATION, Action, ActionKind
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.scheduling.node_filters import can_mount_volume
from zktui.safety.snapshot.scheduling.placement import find_uncordon_candidates


def build_out_of_service_action(name: str) -> Action:
    text = f"mark {name} out of service to release its pods (only if it is powered off)"
    return Action(ActionKind.OUT_OF_SERVICE, name, text, POWERED_OFF_CONFIRMATION)


def find_stranded_claims(pod: Pod, snapshot: ClusterSnapshot) -> tuple[VolumeClaim, ...]:
    """Return the PVCs of an unscheduled pod whose volumes fit no existing node. Return nothing if that is unknown."""
    if pod.node or pod.is_terminating:
        return ()
    claims = snapshot.claims.get(pod.namespace)
    if not snapshot.nodes.value or claims is None or snapshot.volumes.value is None:
        return ()

    volumes = {volume.name: volume for volume in snapshot.volumes.value}
    stranded: list[VolumeClaim] = []
    for claim in claims.value or ():
        volume = volumes.get(claim.volume)
        if volume is None or claim.name not in pod.spec.claims:
            continue
        if not any(can_mount_volume(volume, node) for node in snapshot.nodes.value):
            stranded.append(claim)
    return tuple(stranded)


def find_discard_action(pod: Pod, snapshot: ClusterSnapshot, ensemble: Ensemble) -> Action | None:
    """Return the action that discards a member waiting for a permanently lost node, or None for any other pod."""
    claims = find_stranded_claims(pod, snapshot)
    if not claims:
        return None
    names = ", ".join(claim.name for claim in claims)
    leader = find_leader_name(snapshot, ensemble)
    source = "the leader" if leader is None else f"the leader {leader}"
    text = f"delete {pod.name} and PVC {names}; the new pod starts empty and copies the data of {source}"
    return Action(ActionKind.DISCARD_MEMBER, f"{pod.namespace}/{pod.name}", text, pod.name, leader=leader)


def find_leader_name(snapshot: ClusterSnapshot, ensemble: Ensemble) -> str | None:
    leader = snapshot.find_leader(ensemble)
    return leader.pod.name if leader is not None else None


def describe_proposed_limit(
    ensemble: Ensemble, config: EnsembleConfig | None = None, namespace: str | None = None
) -> str:
    """Describe the limit of the PDB that zktui would create for this ensemble."""
    return propose_limit(ensemble, config, namespace).describe()


OUT_OF_SERVICE_TAINT = Taint("node.kubernetes.io/out-of-service", "NoExecute", "nodeshutdown")


def is_out_of_service(node: Node) -> bool:
    return any(
        (taint.key, taint.effect) == (OUT_OF_SERVICE_TAINT.key, OUT_OF_SERVICE_TAINT.effect) for taint in node.taints
    )


def find_uncordon_action(snapshot: ClusterSnapshot, ensemble: Ensemble, current_node: str) -> Action | None:
    """Return an uncordon that would let a Pending member be scheduled, ignoring `current_node`."""
    for pod in snapshot.get_member_pods(ensemble):
        if pod.phase == "Pending" and not pod.node and not pod.is_terminating:
            for node in find_uncordon_candidates(pod, snapshot):
                if node != current_node:
                    return Action(ActionKind.UNCORDON, node, f"uncordon {node} so that {pod.name} can be scheduled")
    return None
