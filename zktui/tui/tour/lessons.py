"""The lessons: the chapters of Kubernetes' tutorial "Running ZooKeeper", four incidents, and a reboot of all nodes."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Literal, NamedTuple

from msgspec import Struct

from zktui.core.cache.view import EnsembleView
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


def _get_pod_uids(ensemble: EnsembleView) -> set[str]:
    return {member.pod.uid for member in ensemble.members}


def _count_restarts(ensemble: EnsembleView) -> int:
    return sum(member.pod.restarts for member in ensemble.members)


def _are_all_replaced(state: LessonState) -> bool:
    return is_healthy(state.current) and _get_pod_uids(state.current).isdisjoint(_get_pod_uids(state.initial))


def _build_screen_step(screen_name: str, instruction: str, kubectl: str) -> LessonStep:
    return LessonStep(instruction, kubectl, lambda state: state.screen_name == screen_name)


def _build_check_step(chapter: Chapter, kubectl: str) -> LessonStep:
    return LessonStep(
        f"Press `:`, type `checks: {chapter.value} {chapter.title.split()[0]}`, press `enter`.",
        kubectl,
        lambda state: chapter in state.checked,
    )


_WATCH_COMMAND = "get pods -w -l app=zk"
_CONFIG_COMMAND = "exec zk-0 -- cat /opt/zookeeper/conf/zoo.cfg"
_REPAIR_STEP = LessonStep(
    "Press `!` to repair it, and wait until all members serve.",
    _WATCH_COMMAND,
    lambda state: is_healthy(state.current),
    "repair",
)

# The stored progress is an index into this tuple, so new lessons go at the end.
LESSONS = (
    Lesson(
        Chapter.DEPLOY.title,
        "An ensemble is a StatefulSet, two Services and a PodDisruptionBudget. "
        "It serves while a majority follows one leader (★).",
        (
            _build_screen_step(
                "DetailsScreen", "Press `1`, then `enter` to open a member. `esc` comes back.", "describe pod zk-0"
            ),
            _build_check_step(Chapter.DEPLOY, "get statefulset,service,pdb"),
        ),
    ),
    Lesson(
        Chapter.IDENTITY.title,
        "Each server needs an id that never changes. "
        "The StatefulSet gives each pod a number, and myid is that number plus one.",
        (_build_check_step(Chapter.IDENTITY, "exec zk-0 -- cat /var/lib/zookeeper/data/myid"),),
    ),
    Lesson(
        Chapter.DISCOVERY.title,
        "A new pod has a new address. "
        "Servers find each other by DNS names, which the headless Service keeps up to date.",
        (_build_check_step(Chapter.DISCOVERY, "exec zk-0 -- hostname -f"),),
    ),
    Lesson(
        Chapter.SANITY.title,
        "A write succeeds once a majority has it on disk. Then it can be read through any member.",
        (
            LessonStep(
                "Press `3`, `home`, `C`; type `hello`, `tab`, `world`, `enter`.",
                "exec zk-0 -- zkCli.sh create /hello world",
                lambda state: state.znode == ("/hello", b"world"),
            ),
        ),
    ),
    Lesson(
        Chapter.STORAGE.title,
        "Each member has its own PersistentVolumeClaim. "
        "The claim outlives the pod, so /hello survives every lesson that follows.",
        (_build_check_step(Chapter.STORAGE, "get pvc -l app=zk"),),
    ),
    Lesson(
        Chapter.CONFIGURATION.title,
        "Servers that disagree on the voters disagree on what a majority is. "
        "All of them need the same server lines and ticks.",
        (_build_check_step(Chapter.CONFIGURATION, _CONFIG_COMMAND),),
    ),
    Lesson(
        Chapter.LOGGING.title,
        "An election shows in every member's log. zktui merges the logs by time, and picks out what happened.",
        (
            _build_screen_step(
                "IncidentScreen", "Press `2` for the logs, then `i`. `esc` comes back.", "logs zk-0 --tail 20"
            ),
        ),
    ),
    Lesson(
        Chapter.PROCESS.title,
        "A rolling update replaces one pod at a time. zktui lets the next one go only when the last one serves again.",
        (
            LessonStep(
                "Press `:`, type `restart`, `enter`; `s` and `y` start it. `esc` comes back.",
                "rollout restart statefulset/zk",
                _are_all_replaced,
            ),
        ),
    ),
    Lesson(
        Chapter.PROCESS_FAILURE.title,
        "When a server dies, the kubelet restarts its container in the same pod. The others are a majority meanwhile.",
        (
            LessonStep(
                "Press `1`, then `!` to kill a follower, and watch it come back.",
                "exec zk-0 -- pkill java",
                lambda state: (
                    _count_restarts(state.current) > _count_restarts(state.initial) and is_healthy(state.current)
                ),
                "kill",
            ),
        ),
    ),
    Lesson(
        Chapter.NODE_FAILURE.title,
        "Two members on one node would fail together. Anti-affinity keeps each on a node of its own.",
        (_build_check_step(Chapter.NODE_FAILURE, "get pods -o wide -l app=zk"),),
    ),
    Lesson(
        Chapter.MAINTENANCE.title,
        "The budget counts Ready pods. "
        "zktui also asks each server before an eviction, and waits for the moved one to catch up.",
        (
            LessonStep(
                "Press `m`, `space`, `enter`, `s`, `y`. At YOURS press `u`; at DONE, `enter`.",
                "drain node-1 --ignore-daemonsets",
                lambda state: state.maintained,
            ),
        ),
    ),
    Lesson(
        "Incident: a frozen leader",
        "A frozen leader keeps its connections open. Its followers wait for syncLimit ticks before they elect another.",
        (
            LessonStep(
                "Press `1`, then `!` to freeze the leader, and watch the ★ move.",
                _WATCH_COMMAND,
                lambda state: state.current.quorum.leader not in ("", state.initial.quorum.leader),
                "freeze-leader",
            ),
            _REPAIR_STEP,
        ),
    ),
    Lesson(
        "Incident: a lost node",
        "Kubernetes calls a dead node's pod Ready for almost a minute, and the budget still allows an eviction. "
        "Trust the banner.",
        (
            LessonStep(
                "Press `!` to power off a follower's node.",
                "get nodes,pdb",
                lambda state: any(
                    not m.role.is_serving and m.role is not ServerMode.LOOKING for m in state.current.members
                ),
                "stop-node",
            ),
            _REPAIR_STEP,
        ),
    ),
    Lesson(
        "Incident: a drain by somebody else",
        "A colleague drains a node and forgets it. With that node cordoned, the next member may have nowhere to go.",
        (
            LessonStep(
                "Press `!` to let them drain it, and watch the member move.",
                "drain node-1 --ignore-daemonsets",
                lambda state: state.cordoned and _get_pod_uids(state.current) != _get_pod_uids(state.initial),
                "drain",
            ),
            LessonStep(
                "Press `n`, go to the ⊘ node, `enter`; `c` and `y` uncordon it. Then `esc`.",
                "uncordon node-1",
                lambda state: not state.cordoned and is_healthy(state.current),
            ),
        ),
    ),
    Lesson(
        "Incident: bring a quorum back",
        "Without a majority no member serves, though no data is lost. "
        "Do not restart the survivor: bring the others back.",
        (
            LessonStep(
                "Press `!` to freeze a majority, and read the red banner.",
                _WATCH_COMMAND,
                lambda state: state.current.quorum.health is QuorumHealth.NO_QUORUM,
                "freeze-majority",
            ),
            LessonStep(
                "Press `b`, choose `thaw-member` for each one that is frozen, then `esc`.",
                _WATCH_COMMAND,
                lambda state: is_healthy(state.current),
            ),
        ),
    ),
    Lesson(
        "Reboot every node",
        "--exec runs a command for each drained node, and --until rebooted waits for its new boot ID. "
        "Here ! fills in both; x in the review edits them.",
        (
            LessonStep(
                "Press `!`, `e`, `enter`, `s`, `y`, and watch. At DONE, press `enter`.",
                "get nodes -o wide -w",
                lambda state: state.rebooted_nodes >= max(1, len(state.current.members)),
                "open-wizard",
            ),
        ),
    ),
)
