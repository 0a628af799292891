"""Has the replacement of members reviewed, for an update and for a deploy."""

from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured
from zktui.core.zookeeper.types import Ensemble, parse_ordinal
from zktui.operations.rollout.member_order import order_members
from zktui.operations.rollout.snapshot import RolloutClients, RolloutSnapshot
from zktui.safety.gates.restart_checks import describe_restart_cost
from zktui.safety.model.ways import Way
from zktui.safety.monitor.member_monitor import create_monitor
from zktui.safety.review.judge import iter_member_findings
from zktui.safety.review.replacement_facts import read_replacement_facts
from zktui.safety.review.request import Replacement, StopRequest
from zktui.safety.snapshot.admission import TemplateChange


def build_replacement(
    clients: RolloutClients, template: Unstructured | None, patch: Unstructured | None = None
) -> Replacement:
    """`template` is the pod template that replaces the current one, or else `patch` changes it."""
    decoded = clients.cluster.decode_template(template) if template else None
    return Replacement(TemplateChange(template, patch), decoded)


def list_replaced_pods(snapshot: RolloutSnapshot, way: Way, partition: int = 0, revision: str = "") -> list[Pod]:
    """Return the pods at or above `partition` that do not run `revision` yet, in the order of their replacement."""
    min_ordinal = snapshot.statefulset.first_ordinal + partition
    released = (member for member in reversed(snapshot.members) if parse_ordinal(member.pod.name) >= min_ordinal)
    replaced = [member for member in released if not revision or member.pod.revision != revision]
    return [member.pod for member in order_members(snapshot, replaced, rollback=way is Way.ROLLBACK)]


async def read_restart_cost(clients: RolloutClients, ensemble: Ensemble) -> str:
    """Return what it costs now to restart the members of any kind of workload without checks, or ""."""
    monitor = create_monitor(clients, ensemble)
    snapshot = await monitor.poll()
    pods = snapshot.get_member_pods(ensemble)
    request = StopRequest(Way.EVICTION)
    facts = await read_replacement_facts(clients, monitor, request, pods, read_only=clients.read_only)
    monitor.add_facts(facts)
    findings = tuple(iter_member_findings(monitor.snapshot, ensemble, request.way, pods, facts))
    return describe_restart_cost(snapshot.list_members(ensemble), snapshot.get_config(ensemble), findings)
