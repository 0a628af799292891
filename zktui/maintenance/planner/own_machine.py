"""The review's findings about a plan that would end the zktui process that carries it out."""

from collections.abc import Iterable, Iterator

from msgspec import Struct

from zktui.core.kube.objects import Pod
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import DrainAction, NodePlan
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot

OWN_MACHINE_CODE = "own-machine"
MAX_HOSTNAME_LENGTH = 63


class OwnMachine(Struct, frozen=True):
    """Where this process runs. Each value is empty if it is unknown."""

    boot_id: str = ""
    """The kernel's boot ID, which a pod shares with its node."""
    namespace: str = ""
    """The namespace of the pod's service account."""
    hostname: str = ""

    def is_in(self, pod: Pod) -> bool:
        """Return whether this process runs in the pod."""
        # The kubelet shortens a long name, and setHostnameAsFQDN appends a domain.
        hostname = (pod.hostname or pod.name)[:MAX_HOSTNAME_LENGTH].rstrip("-.")
        has_name = self.hostname == hostname or self.hostname.startswith(f"{hostname}.")
        return has_name and pod.namespace == self.namespace and not pod.is_finished

    def find_node(self, snapshot: ClusterSnapshot) -> str:
        """Return the only node with this boot ID, or "". Nodes that are containers, as in kind, share their host's."""
        nodes = snapshot.nodes.value or (read.value for read in snapshot.target_nodes.values() if read.value)
        names = [node.name for node in nodes if self.boot_id and node.info.boot_id == self.boot_id]
        return names[0] if len(names) == 1 else ""


def check_own_machine(
    machine: OwnMachine, snapshot: ClusterSnapshot, nodes: Iterable[NodePlan], options: Options
) -> Iterator[Finding]:
    own_node = machine.find_node(snapshot)
    for node in nodes:
        own_pods = [pod for pod in snapshot.pods_by_node[node.name].value or () if machine.is_in(pod)]
        if not own_pods and node.name != own_node:
            continue

        leaving = {member.pod for member in node.members}
        leaving |= {other.pod for other in node.others if other.action is not DrainAction.SKIP}
        evicted = next((pod for pod in own_pods if pod.key in leaving), None)
        remedy = f"maintain {node.name} in a run of its own, from another node or from outside the cluster"
        if evicted is not None:
            pod_name = f"{evicted.namespace}/{evicted.name}"
            text = f"zktui runs in pod {pod_name} on {node.name}. Its eviction would end the run with the node cordoned"
            yield _require_acknowledgment(text, remedy)
        elif options.node_condition is not None:
            text = f"zktui runs on {node.name}. When that is {options.until}, the run would end with the node cordoned"
            yield _require_acknowledgment(text, remedy)
        elif options.exec is not None:
            text = f"zktui runs on {node.name}. If the command shuts it down, the run ends with the node cordoned"
            yield Finding(FindingLevel.WARN, text, remedy, OWN_MACHINE_CODE)


def _require_acknowledgment(text: str, remedy: str) -> Finding:
    remedy = f"{remedy}; or --acknowledge {OWN_MACHINE_CODE}"
    return Finding.to_acknowledge(FindingLevel.WARN, text, remedy, OWN_MACHINE_CODE)
