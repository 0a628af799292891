"""The configured voters that have no pod, and how to remove those that were scaled away."""

from msgspec import Struct

from zktui.core.advice import command_hints
from zktui.core.diagnosis.voter_list import find_leftover_voters, get_pod_name, is_group_host
from zktui.core.zookeeper.quorum import assemble_members, find_voters_without_pod
from zktui.core.zookeeper.types import Ensemble, Server, ServerMode
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.inventory.peer_dns import is_service_without_endpoints
from zktui.operations.checks.rules.configuration import parse_settings
from zktui.operations.checks.rules.fixes import has_stable_pod_names
from zktui.util.text import join_names


class MissingVoters(Struct, frozen=True):
    scaled_away: tuple[Server, ...] = ()
    """The voters that are down for certain: their name belongs to this ensemble's sets, or their Service has no pod."""
    external: tuple[Server, ...] = ()
    """The voters whose state cannot be determined from here."""


def find_missing_voters(inventory: Inventory) -> MissingVoters:
    """Return the voters without a pod, or none if the configuration or the pods are unknown."""
    config = inventory.config.value
    if config is None or not inventory.pods:
        return MissingVoters()
    missing = find_voters_without_pod(assemble_members(inventory.pods, {}, config), config)
    scaled_away = tuple(
        server
        for server in missing
        if is_member_host(inventory.ensemble, server.host) or is_service_without_endpoints(inventory, server.host)
    )
    return MissingVoters(scaled_away, tuple(server for server in missing if server not in scaled_away))


def is_member_host(ensemble: Ensemble, host: str) -> bool:
    """Return whether a StatefulSet or other set of this ensemble would give a pod this name, even if none exists."""
    return any(is_group_host(group, host) for group in ensemble.parts if has_stable_pod_names(group))


def advise_on_leftovers(inventory: Inventory) -> tuple[str, tuple[str, ...]]:
    """Return the advice and the commands that remove the voters beyond the StatefulSet's replicas, if there are any."""
    config = inventory.config.value
    leftovers = find_leftover_voters(inventory.ensemble, inventory.members, config) if inventory.pods else ()
    if config is None or not leftovers:
        return "", ()

    names = join_names(get_pod_name(server.host) for server in leftovers)
    advice = f"The StatefulSet will not create {names}."
    leader = next((member for member in inventory.members if member.role is ServerMode.LEADER), None)
    if leader is None:
        return f"{advice} Scale it up again to restore quorum, and remove each voter before its pod.", ()

    zoo_cfg = inventory.get_inspection(leader.pod.name).get_output("config").value
    settings = parse_settings(zoo_cfg or "")
    # A membership gets a version only with reconfigEnabled, but keeps it afterwards.
    is_dynamic = settings.get("reconfigEnabled", "").lower() == "true" if zoo_cfg else config.version_number > 0
    if not is_dynamic:
        return f"{advice} Remove the server lines for {names} from every member, which takes a restart.", ()
    if settings.get("skipACL") != "yes" or config.is_hierarchical or leader.report.tls_only:
        return f"{advice} As ZooKeeper's super user, remove {names} with a reconfig.", ()

    group = inventory.ensemble.get_owner_group(leader.pod)
    ids = ",".join(str(server.myid) for server in leftovers)
    client = ("zkCli.sh", "-server", f"localhost:{group.client_port}", "reconfig", "-remove", ids)
    arguments = ("exec", leader.pod.name, "-c", group.container, "--", *client)
    command = command_hints.format_kubectl(*arguments, namespace=group.namespace)
    return f"{advice} Remove {names} from the voter list, which restarts no member.", (command,)
