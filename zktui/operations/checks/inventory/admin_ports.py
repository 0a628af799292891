"""Passes the AdminServer's port from the inspected zoo.cfg to the client. No four-letter word reports it."""

from collections.abc import Mapping, Sequence

from zktui.core.discovery.client_ports import parse_listen_ports
from zktui.core.interfaces import MemberClient
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.model import ContainerInspection


def apply_admin_ports(
    client: MemberClient, ensemble: Ensemble, pods: Sequence[Pod], inspections: Mapping[str, ContainerInspection]
) -> bool:
    """Return whether any server's counters may now be readable that were not."""
    has_changed = False
    for pod in pods:
        zoo_cfg = inspections[pod.name].get_output("config").value
        if zoo_cfg is not None:
            has_changed |= client.set_admin_port(ensemble, pod, parse_listen_ports(zoo_cfg).admin)
    return has_changed
