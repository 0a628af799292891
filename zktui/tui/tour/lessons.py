"""The lessons: the chapters of Kubernetes' tutorial "Running ZooKeeper", four incidents, and a reboot of all nodes."""

from collections.abc import Callable, Collection
from typing import Literal, NamedTuple

from msgspec import Struct

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import ServerMode
from zktui.operations.checks.model import Chapter

LessonAction = Literal["kill", "freeze-leader", "stop-node", "drain", "freeze-majority", "repair", "open-wizard"]


class LessonState(NamedTuple):
    """The state against which a step's completion is checked."""

    current: EnsembleView
    initial: EnsembleView
    """The ensemble when the lesson began, or when its last action was triggered."""
    screen_name: str
    """The class name of the topmost screen."""
    checked: Collection[Chapter]
    """The chapters whose checks ran during this lesson."""
    znode: tuple[str, bytes | None]
    """The path and data of the znode that the browser shows."""
    cordoned: bool
    maintained: bool
    """Whether a maintenance completed during this lesson."""
    rebooted_nodes: int
    """The number of nodes that this maintenance rebooted with --exec."""


class LessonStep(Struct, frozen=True):
    """One step of a lesson.

    `instruction` has its keys in backticks. If there is an `action`, the key ! first applies it to the cluster.
    `kubectl` has the arguments of the equivalent command, and may use the fields of `find_targets`.
    """

    instruction: str
    kubectl: str
    is_done: Callable[[LessonState], bool]
    action: LessonAction | None = None


class Lesson(NamedTuple):
    title: str
    explanation: str
    steps: tuple[LessonStep, ...]


def is_healthy(ensemble: EnsembleView) -> bool:
    return ensemble.quorum.is_fully_serving


def list_follower_pods(ensemble: EnsembleView) -> list[Pod]:
    """Return the followers' pods. An action that needs only one uses the first."""
    return [member.pod for member in ensemble.members if member.role is ServerMode.FOLLOWER]


def find_targets(view: ClusterView, ensemble: EnsembleView) -> dict[str, str]:
    """Return the names to insert into a step's kubectl command. A name that does not exist now is omitted."""
    targets: dict[str, str] = {}
    if node := next((node for node in view.nodes if node.unschedulable), None):
        targets["cordoned_node"] = node.name
    if followers := list_follower_pods(ensemble):
        targets["follower"] = followers[0].name
        targets["follower_node"] = followers[0].node
    return targets


def _get_pod_uids(ensemble: EnsembleView) -> set[str]:
    return {member.pod.uid for member in ensemble.members}


def _count_restarts(ensemble: EnsembleView) -> int:
    return sum(member.pod.restarts for member in ensemble.members)


def _are_all_replaced(state: LessonState) -> bool:
    return is_healthy(state.current) and _get_pod_uids(state.current).isdisjoint(_get_pod_uids(state.initial))


def _has_restarted_and_rejoined(state: LessonState) -> bool:
    """Return whether a member has restarted, and all are up again.

    The pods must also be Ready, because the restart can be seen before a poll has noticed that the member is down.
    """
    is_back = is_healthy(state.current) and all(member.pod.ready for member in state.current.members)
    return is_back and _count_restarts(state.current) > _count_restarts(state.initial)


def _has_member_down(state: LessonState) -> bool:
    return any(not member.role.is_serving and member.role is not ServerMode.LOOKING for member in state.current.members)


def _build_screen_step(screen_name: str, instruction: str, kubectl: str) -> LessonStep:
    return LessonStep(instruction=instruction, kubectl=kubectl, is_done=lambda state: state.screen_name == screen_name)


def _build_check_step(chapter: Chapter, kubectl: str) -> LessonStep:
    first_word = chapter.title.split()[0]
    return LessonStep(
        instruction=f"Press `:`, type `checks: {chapter.value} {first_word}` and press `enter` to run the checks.",
        kubectl=kubectl,
        is_done=lambda state: chapter in state.checked,
    )


def _build_repair_step(purpose: str) -> LessonStep:
    return LessonStep(
        instruction=f"Press `!` to {purpose}. Wait until all members are up.",
        kubectl=_WATCH_COMMAND,
        is_done=lambda state: is_healthy(state.current),
        action="repair",
    )


_WATCH_COMMAND = "get pods -w -l app=zk"
_CONFIG_COMMAND = "exec zk-0 -- cat /opt/zookeeper/conf/zoo.cfg"
_DRAIN_COMMAND = "drain {follower_node} --ignore-daemonsets"

# The stored progress is an index into this tuple, so new lessons go at the end.
LESSONS = (
    Lesson(
        Chapter.DEPLOY.title,
        "This ensemble consists of a StatefulSet, two Services and a PodDisruptionBudget (PDB). "
        "One member is the leader (★), and the rest follow.",
        (
            _build_screen_step(
                "DetailsScreen",
                "Press `1`, then `enter` to see a member's details. Press `esc` to return.",
                "describe pod zk-0",
            ),
            _build_check_step(Chapter.DEPLOY, "get statefulset,service,pdb"),
        ),
    ),
    Lesson(
        Chapter.IDENTITY.title,
        "Leader election requires a unique, stable ID for each server. "
        "Each pod writes its StatefulSet ordinal plus one to the myid file, so zk-0 has ID 1.",
        (_build_check_step(Chapter.IDENTITY, "exec zk-0 -- cat /var/lib/zookeeper/data/myid"),),
    ),
    Lesson(
        Chapter.DISCOVERY.title,
        "A replacement pod gets a new IP address. "
        "The headless Service gives each pod a stable DNS name, and zoo.cfg lists the servers by these names.",
        (_build_check_step(Chapter.DISCOVERY, "exec zk-0 -- hostname -f"),),
    ),
    Lesson(
        Chapter.SANITY.title,
        "ZooKeeper commits a write after a quorum (more than half of the voters) has logged it to disk. "
        "Create the znode /hello to test this.",
        (
            LessonStep(
                instruction="Press `3` for the znodes, `home` to select /, and `C` to create a znode. "
                "Type `hello`, press `tab`, type `world` and press `enter`.",
                kubectl="exec zk-0 -- zkCli.sh create /hello world",
                is_done=lambda state: state.znode == ("/hello", b"world"),
            ),
        ),
    ),
    Lesson(
        Chapter.STORAGE.title,
        "Each member stores its data on its own PersistentVolumeClaim (PVC). "
        "A replacement pod mounts the same PVC, so /hello survives the next lessons.",
        (_build_check_step(Chapter.STORAGE, "get pvc -l app=zk"),),
    ),
    Lesson(
        Chapter.CONFIGURATION.title,
        "All members need the same server list and tick settings in zoo.cfg. "
        "Members with different server lists can disagree on whether a quorum exists.",
        (_build_check_step(Chapter.CONFIGURATION, _CONFIG_COMMAND),),
    ),
    Lesson(
        Chapter.LOGGING.title,
        "Each member logs to stdout. zktui merges the logs in time order. "
        "The incident summary extracts the key events, such as elections and restarts.",
        (
            _build_screen_step(
                "IncidentScreen",
                "Press `2` for the logs, then `i` for the summary. Press `esc` to return.",
                "logs zk-0 --tail 20",
            ),
        ),
    ),
    Lesson(
        Chapter.PROCESS.title,
        "A rolling update replaces one pod at a time, so the ensemble keeps its quorum. "
        "zktui waits for each member to rejoin before it restarts the next one.",
        (
            LessonStep(
                instruction="Press `:`, type `restart all` and press `enter`. "
                "In the preview, press `enter` to start and `y` to confirm. When the restart is done, press `esc`.",
                kubectl="rollout restart statefulset/zk",
                is_done=_are_all_replaced,
            ),
        ),
    ),
    Lesson(
        Chapter.PROCESS_FAILURE.title,
        "When the ZooKeeper process exits, the kubelet restarts the container in the same pod. "
        "Meanwhile, the other members keep the quorum.",
        (
            LessonStep(
                instruction="Press `1`, then `!` to kill a follower's process. Watch it rejoin.",
                kubectl="exec {follower} -- pkill java",
                is_done=_has_restarted_and_rejoined,
                action="kill",
            ),
        ),
    ),
    Lesson(
        Chapter.NODE_FAILURE.title,
        "If two of three members share a node, a failure of that node loses quorum. "
        "Pod anti-affinity makes the scheduler put each member on a different node.",
        (_build_check_step(Chapter.NODE_FAILURE, "get pods -o wide -l app=zk"),),
    ),
    Lesson(
        Chapter.MAINTENANCE.title,
        "A PDB limits evictions, but it only counts Ready pods. "
        "zktui also checks the quorum before each eviction, and waits until the evicted member is in sync.",
        (
            LessonStep(
                instruction="Press `m`, then `enter` to review a drain. Press `enter` to start and `y` to confirm. "
                "At DRAINED, press `u` to uncordon. At DONE, press `enter`.",
                kubectl=_DRAIN_COMMAND,
                is_done=lambda state: state.maintained,
            ),
        ),
    ),
    Lesson(
        "Incident: a frozen leader",
        "A frozen leader keeps its connections open, but does not respond. "
        "The followers time out after syncLimit ticks (10s here) and elect a new leader.",
        (
            LessonStep(
                instruction="Press `1`, then `!` to freeze the leader. Watch ★ move to a new leader.",
                kubectl=_WATCH_COMMAND,
                is_done=lambda state: state.current.quorum.leader not in ("", state.initial.quorum.leader),
                action="freeze-leader",
            ),
            _build_repair_step("resume the old leader"),
        ),
    ),
    Lesson(
        "Incident: a failed node",
        "After a node fails, its pods stay Ready for about 50s, so the PDB still allows an eviction. "
        "zktui polls the members and shows the real quorum in the banner.",
        (
            LessonStep(
                instruction="Press `!` to power off a follower's node.",
                kubectl="get nodes,pdb",
                is_done=_has_member_down,
                action="stop-node",
            ),
            LessonStep(
                instruction="Compare the PDB with the quorum in the banner. "
                "Then press `!` to start the node, and wait until all members are up.",
                kubectl="get nodes,pdb",
                is_done=lambda state: is_healthy(state.current),
                action="repair",
            ),
        ),
    ),
    Lesson(
        "Incident: a forgotten cordon",
        "A colleague drains a node and forgets to uncordon it. "
        "Without a spare node, the next evicted member would stay Pending.",
        (
            LessonStep(
                instruction="Press `!` to drain a follower's node. Watch the member move.",
                kubectl=_DRAIN_COMMAND,
                is_done=lambda state: state.cordoned and _get_pod_uids(state.current) != _get_pod_uids(state.initial),
                action="drain",
            ),
            LessonStep(
                instruction="Press `n`, select the cordoned node (⊘) and press `enter`. "
                "Press `c` to uncordon, `y` to confirm and `esc` to return.",
                kubectl="uncordon {cordoned_node}",
                is_done=lambda state: not state.cordoned and is_healthy(state.current),
            ),
        ),
    ),
    Lesson(
        "Incident: quorum loss",
        "Without a quorum, ZooKeeper rejects all requests, but committed data is safe. "
        "The banner then shows the likely cause and the next action.",
        (
            LessonStep(
                instruction="Press `1`, then `!` to freeze enough followers to lose quorum.",
                kubectl=_WATCH_COMMAND,
                is_done=lambda state: state.current.quorum.health is QuorumHealth.NO_QUORUM,
                action="freeze-majority",
            ),
            LessonStep(
                instruction="The banner's Next line names the member to bring back. "
                "Press `b`, select `thaw-member` for that member, and press `enter`. Press `esc` to return.",
                kubectl=_WATCH_COMMAND,
                is_done=lambda state: state.current.quorum.health is QuorumHealth.QUORUM,
            ),
            _build_repair_step("clear all faults"),
        ),
    ),
    Lesson(
        "Reboot every node",
        "--exec runs a command for each drained node, and --until rebooted waits for a new boot ID. "
        "This lesson sets both. Press x in the review to edit them.",
        (
            LessonStep(
                instruction="Press `!`, then `e` to select the nodes and `enter` to review. "
                "Press `enter` to start and `y` to confirm. At DONE, press `enter`.",
                kubectl="get nodes -o wide -w",
                is_done=lambda state: state.rebooted_nodes >= max(1, len(state.current.members)),
                action="open-wizard",
            ),
        ),
    ),
)
