"""Decides in which way a member is down, and which members have no pod."""

import enum
from collections.abc import Iterator

from msgspec import Struct

from zktui.core.advice.command_hints import format_kubectl, format_restart, format_zktui
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.problem import Place
from zktui.core.diagnosis.voter_list import get_pod_name, is_group_host
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import find_voters_without_pod, is_conclusive
from zktui.core.zookeeper.types import Ensemble, Member, ServerMode
from zktui.util.text import join_names

STARTUP_SECONDS = 60.0
"""The age below which a container that is not Ready counts as starting rather than as hung."""
CRASH_STATUSES = ("CrashLoopBackOff", "Error", "OOMKilled")
NETWORK_CHECK = "check DNS and the quorum ports between the members."
_KUBELET_ERROR = "error dialing backend"
"""The API server's words for a kubelet that it cannot reach."""


class DownState(enum.IntEnum):
    """The way in which a member does not serve. Up to `NO_POD`, one with a lower value is quicker to bring back."""

    STARTING = enum.auto()
    TERMINATING = enum.auto()
    CORDONED = enum.auto()
    UNRESPONSIVE = enum.auto()
    CRASHED = enum.auto()
    NOT_RUNNING = enum.auto()
    UNSCHEDULED = enum.auto()
    NODE_DOWN = enum.auto()
    NO_POD = enum.auto()
    NO_LEADER = enum.auto()
    """The server responds, but is looking for a leader or is read-only."""
    NO_CONTACT = enum.auto()
    """Nothing shows the server's state, so the fault may lie between zktui and the pod."""

    @property
    def is_stopped(self) -> bool:
        """Whether the server is known to take no part in an election."""
        return self <= DownState.NO_POD

    @property
    def lacks_node(self) -> bool:
        return self in (DownState.CORDONED, DownState.UNSCHEDULED, DownState.NODE_DOWN)

    @property
    def place(self) -> Place:
        return Place.NODES if self.lacks_node or self is DownState.NO_POD else Place.LOGS


class DownMember(Struct, frozen=True):
    state: DownState
    name: str
    myid: int | None = None
    pod: Pod | None = None

    @property
    def is_silent(self) -> bool:
        """Whether the server does not respond although its pod is Ready."""
        return self.state is DownState.UNRESPONSIVE and self.pod is not None and self.pod.ready


def find_down_state(member: Member, facts: Facts) -> DownState | None:
    """Return the way in which the member is down, or None if it was last seen serving and its pod still runs."""
    pod = member.pod
    is_unreachable = member.role is ServerMode.UNREACHABLE
    responds = is_conclusive(member.report, facts.now) and not is_unreachable
    if not responds and (state := _find_pod_state(pod, facts)):
        return state
    if member.role.is_serving:
        return None
    if not is_unreachable:
        return DownState.NO_CONTACT if member.role is ServerMode.UNKNOWN else DownState.NO_LEADER

    started_at = pod.get_start_time(facts.get_server_container(pod))
    is_new = started_at is not None and facts.timestamp - started_at < STARTUP_SECONDS and not pod.ready
    # A server that is starting refuses connections, whereas requests to a hung one time out.
    return DownState.STARTING if is_new and not member.report.has_timed_out else DownState.UNRESPONSIVE


def _find_pod_state(pod: Pod, facts: Facts) -> DownState | None:
    if facts.find_dead_node(pod) is not None:
        return DownState.NODE_DOWN
    if not pod.node:
        is_cordon = "were unschedulable" in pod.message and facts.cordoned_nodes  # the scheduler's own words
        return DownState.CORDONED if is_cordon else DownState.UNSCHEDULED
    if pod.is_terminating:
        return DownState.TERMINATING

    # The pod's status may be that of a sidecar.
    is_server_running = pod.phase == "Running" and pod.get_start_time(facts.get_server_container(pod)) is not None
    if is_server_running or pod.status == "Running":
        return None
    return DownState.CRASHED if pod.status in CRASH_STATUSES else DownState.NOT_RUNNING


def iter_missing_pods(facts: Facts) -> Iterator[tuple[Ensemble, str]]:
    """Yield each pod that its owner group lacks, by its name, or by its owner's if that is not a StatefulSet."""
    view = facts.view
    for group in facts.ensemble.parts:
        owner = group.statefulset
        names = {member.pod.name for member in view.members if group.owns(member.pod)}
        if group.is_statefulset:
            ordinals = range(owner.first_ordinal, owner.first_ordinal + owner.replicas)
            expected_names = (f"{owner.name}-{ordinal}" for ordinal in ordinals)
            yield from ((group, name) for name in expected_names if name not in names)
        elif len(names) < owner.replicas or find_voters_without_pod(view.members, view.config):
            yield group, group.owner_names[0]


def iter_missing_voters(facts: Facts) -> Iterator[DownMember]:
    """Yield the voters without a pod: by the running configuration, or else by the StatefulSet's replicas."""
    view = facts.view
    if view.config is None:
        for group, name in iter_missing_pods(facts):
            if group.is_statefulset:
                yield DownMember(DownState.NO_POD, name)
        return

    remote_ids = {voter.server.myid for voter in view.remote_voters}
    for server in find_voters_without_pod(view.members, view.config):
        if server.myid not in remote_ids:
            yield DownMember(DownState.NO_POD, _name_voter(server.host, facts), server.myid)


def _name_voter(host: str, facts: Facts) -> str:
    """Return the name that the voter's pod would have, or its whole host name if it may run elsewhere."""
    name = get_pod_name(host)
    is_expected = any(name == missing for _, missing in iter_missing_pods(facts))
    is_own = is_expected or any(is_group_host(group, host) for group in facts.ensemble.parts)
    return name if is_own else host


def describe_remedy(down: DownMember, facts: Facts) -> str:
    """Return the next step for a member of which only the state is known."""
    name = down.name
    match down.state:
        case DownState.STARTING:
            return f"wait for {name} to start, and watch its log."
        case DownState.TERMINATING:
            return f"wait for the replacement pod of {name}."
        case DownState.CORDONED:
            cordoned = facts.cordoned_nodes
            node = "a node" if len(cordoned) > 1 else cordoned[0]
            return f"uncordon {node} if its maintenance is finished."
        case DownState.UNRESPONSIVE:
            return f"check the log and the network of {name}. If it is hung, restart only that member (R in the UI)."
        case DownState.CRASHED:
            return f"read the last log of {name} for the error."
        case DownState.NODE_DOWN if down.pod is not None:
            return describe_node_remedy(down.pod, facts.find_dead_node(down.pod) or down.pod.node)
        case DownState.NO_POD:
            return f"check the replicas and events of {join_names(facts.ensemble.owner_names)}."
        case DownState.NO_LEADER:
            return f"wait for the election. If it takes over 30s, {NETWORK_CHECK}"
        case DownState.NO_CONTACT if node := _find_unreachable_node(down, facts):
            return f"check node {node}, because the API server cannot reach its kubelet."
        case DownState.NO_CONTACT:
            return f"check that you can port-forward to {name}, and that it allows the srvr command."
        case _:
            return f"check the events of pod {name}."


def _find_unreachable_node(down: DownMember, facts: Facts) -> str | None:
    """A node that has failed stays Ready for most of a minute. Until then, only the polls' error shows it."""
    for member in facts.members:
        if member.pod.name == down.name and _KUBELET_ERROR in member.report.error:
            return member.pod.node
    return None


def describe_node_remedy(pod: Pod, node: str) -> str:
    """Return the next step for a pod whose node is NotReady. Only that node's kubelet can confirm a deletion."""
    if not pod.is_terminating:
        return f"restore node {node}."
    return f"restore node {node}, or power it off and mark it out of service. Until then, {pod.name} is not replaced."


def format_remedy_command(down: DownMember, facts: Facts) -> str:
    """Return the command that goes with `describe_remedy`."""
    if down.state is DownState.UNRESPONSIVE and down.pod is not None:
        return format_restart(down.pod.namespace, down.pod.name)
    return format_inspect_command(down, facts)


def format_inspect_command(down: DownMember, facts: Facts) -> str:
    """Return a read-only command that shows more."""
    pod = down.pod
    ensemble = facts.ensemble
    if pod is None:
        return format_kubectl("describe", ensemble.owner_names[0], namespace=ensemble.namespace)
    if down.state is DownState.NODE_DOWN and pod.is_terminating:
        return format_zktui("check", "deploy", "--ensemble", ensemble.name, namespace=ensemble.namespace)
    if down.state is DownState.NODE_DOWN:
        return format_kubectl("describe", "node", facts.find_dead_node(pod) or pod.node)
    if down.state is DownState.NO_CONTACT and (node := _find_unreachable_node(down, facts)):
        return format_kubectl("describe", "node", node)

    container = ensemble.get_log_container(pod)
    if down.state is DownState.NO_LEADER:  # Its last lines are about the clients that it turns away.
        return format_kubectl("logs", pod.name, "-c", container, "--since=2m", namespace=pod.namespace)
    if down.state in (DownState.STARTING, DownState.UNRESPONSIVE, DownState.CRASHED):
        return format_log_command(pod, container)
    return format_describe_command(pod)


def format_describe_command(pod: Pod) -> str:
    return format_kubectl("describe", "pod", pod.name, namespace=pod.namespace)


def format_log_command(pod: Pod, container: str, *, previous: bool = False) -> str:
    """Until a container is restarted, its current log is that of the one that has exited."""
    flags = ["--previous"] if previous else []
    return format_kubectl("logs", pod.name, "-c", container, "--tail=100", *flags, namespace=pod.namespace)
