"""The lessons: Kubernetes' tutorial "Running ZooKeeper" chapter by chapter, and then four incidents."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Literal, NamedTuple

from msgspec import Struct

from zktui.core.cache.view import EnsembleView
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import ServerMode
from zktui.operations.checks.model import Chapter

Cause = Literal["kill", "freeze-leader", "stop-node", "drain", "freeze-majority", "repair"]


class Seen(NamedTuple):
    """What a step is checked against."""

    now: EnsembleView
    before: EnsembleView
    """When the lesson began."""
    place: str
    """The class of the screen on top."""
    checked: Collection[Chapter]
    """Chapters whose checks ran during this lesson."""
    value: tuple[str, bytes | None]
    """The znode in the browser."""
    cordoned: bool
    maintained: bool
    """A maintenance ended well during this lesson."""


class Step(Struct, frozen=True):
    """`do` has its keys in backticks. With a `cause`, the key ! does that to the cluster first."""

    do: str
    kubectl: str
    done: Callable[[Seen], bool]
    cause: Cause | None = None


class Lesson(NamedTuple):
    title: str
    why: str
    steps: tuple[Step, ...]


def whole(ensemble: EnsembleView) -> bool:
    return ensemble.quorum.is_fully_serving


def _uids(ensemble: EnsembleView) -> set[str]:
    return {member.pod.uid for member in ensemble.members}


def _restarts(ensemble: EnsembleView) -> int:
    return sum(member.pod.restarts for member in ensemble.members)


def _reborn(seen: Seen) -> bool:
    return whole(seen.now) and _uids(seen.now).isdisjoint(_uids(seen.before))


def _at(place: str, do: str, kubectl: str) -> Step:
    return Step(do, kubectl, lambda seen: seen.place == place)


def _check(chapter: Chapter, kubectl: str) -> Step:
    return Step(
        f"Press `:`, type `checks: {chapter.value} {chapter.title.split()[0]}`, press `enter`.",
        kubectl,
        lambda seen: chapter in seen.checked,
    )


_WATCH = "get pods -w -l app=zk"
_CONFIG = "exec zk-0 -- cat /opt/zookeeper/conf/zoo.cfg"
_REPAIR = Step("Press `!` to repair it, and wait until all members serve.", _WATCH, lambda s: whole(s.now), "repair")

LESSONS = (
    Lesson(
        Chapter.DEPLOY.title,
        "An ensemble is a StatefulSet, two Services and a PodDisruptionBudget. "
        "It serves while a majority follows one leader (★).",
        (
            _at("DetailsScreen", "Press `1`, then `enter` to open a member. `esc` comes back.", "describe pod zk-0"),
            _check(Chapter.DEPLOY, "get statefulset,service,pdb"),
        ),
    ),
    Lesson(
        Chapter.IDENTITY.title,
        "Each server needs an id that never changes. "
        "The StatefulSet gives each pod a number, and myid is that number plus one.",
        (_check(Chapter.IDENTITY, "exec zk-0 -- cat /var/lib/zookeeper/data/myid"),),
    ),
    Lesson(
        Chapter.DISCOVERY.title,
        "A new pod has a new address. "
        "Servers find each other by DNS names, which the headless Service keeps up to date.",
        (_check(Chapter.DISCOVERY, "exec zk-0 -- hostname -f"),),
    ),
    Lesson(
        Chapter.SANITY.title,
        "A write succeeds once a majority has it on disk. Then it can be read through any member.",
        (
            Step(
                "Press `3`, `home`, `C`; type `hello`, `tab`, `world`, `enter`.",
                "exec zk-0 -- zkCli.sh create /hello world",
                lambda seen: seen.value == ("/hello", b"world"),
            ),
        ),
    ),
    Lesson(
        Chapter.STORAGE.title,
        "Each member has its own PersistentVolumeClaim. "
        "The claim outlives the pod, so /hello survives every lesson that follows.",
        (_check(Chapter.STORAGE, "get pvc -l app=zk"),),
    ),
    Lesson(
        Chapter.CONFIGURATION.title,
        "Servers that disagree on the voters disagree on what a majority is. "
        "All of them need the same server lines and ticks.",
        (_check(Chapter.CONFIGURATION, _CONFIG),),
    ),
    Lesson(
        Chapter.LOGGING.title,
        "An election shows in every member's log. zktui merges the logs by time, and picks out what happened.",
        (_at("IncidentScreen", "Press `2` for the logs, then `i`. `esc` comes back.", "logs zk-0 --tail 20"),),
    ),
    Lesson(
        Chapter.PROCESS.title,
        "A rolling update replaces one pod at a time. zktui lets the next one go only when the last one serves again.",
        (
            Step(
                "Press `:`, type `restart`, `enter`; `s` and `y` start it. `esc` comes back.",
                "rollout restart statefulset/zk",
                _reborn,
            ),
        ),
    ),
    Lesson(
        Chapter.PROCESS_FAILURE.title,
        "When a server dies, the kubelet restarts its container in the same pod. The others are a majority meanwhile.",
        (
            Step(
                "Press `1`, then `!` to kill a follower, and watch it come back.",
                "exec zk-0 -- pkill java",
                lambda seen: _restarts(seen.now) > _restarts(seen.before) and whole(seen.now),
                "kill",
            ),
        ),
    ),
    Lesson(
        Chapter.NODE_FAILURE.title,
        "Two members on one node would fail together. Anti-affinity keeps each on a node of its own.",
        (_check(Chapter.NODE_FAILURE, "get pods -o wide -l app=zk"),),
    ),
    Lesson(
        Chapter.MAINTENANCE.title,
        "The budget counts Ready pods. "
        "zktui also asks each server before an eviction, and waits for the moved one to catch up.",
        (
            Step(
                "Press `m`, `space`, `enter`, `s`, `y`. At YOURS press `u`; at DONE, `enter`.",
                "drain node-1 --ignore-daemonsets",
                lambda seen: seen.maintained,
            ),
        ),
    ),
    Lesson(
        "Incident: a frozen leader",
        "A frozen leader keeps its connections open. Its followers wait for syncLimit ticks before they elect another.",
        (
            Step(
                "Press `1`, then `!` to freeze the leader, and watch the ★ move.",
                _WATCH,
                lambda seen: seen.now.quorum.leader not in ("", seen.before.quorum.leader),
                "freeze-leader",
            ),
            _REPAIR,
        ),
    ),
    Lesson(
        "Incident: a lost node",
        "Kubernetes calls a dead node's pod Ready for almost a minute, and the budget still allows an eviction. "
        "Trust the banner.",
        (
            Step(
                "Press `!` to power off a follower's node.",
                "get nodes,pdb",
                lambda seen: any(not m.role.is_serving and m.role is not ServerMode.LOOKING for m in seen.now.members),
                "stop-node",
            ),
            _REPAIR,
        ),
    ),
    Lesson(
        "Incident: a drain by somebody else",
        "A colleague drains a node and forgets it. With that node cordoned, the next member may have nowhere to go.",
        (
            Step(
                "Press `!` to let them drain it, and watch the member move.",
                "drain node-1 --ignore-daemonsets",
                lambda seen: seen.cordoned and _uids(seen.now) != _uids(seen.before),
                "drain",
            ),
            Step(
                "Press `n`, go to the ⊘ node, `enter`; `c` and `y` uncordon it. Then `esc`.",
                "uncordon node-1",
                lambda seen: not seen.cordoned and whole(seen.now),
            ),
        ),
    ),
    Lesson(
        "Incident: bring a quorum back",
        "Without a majority no member serves, though no data is lost. "
        "Do not restart the survivor: bring the others back.",
        (
            Step(
                "Press `!` to freeze a majority, and read the red banner.",
                _WATCH,
                lambda seen: seen.now.quorum.health is QuorumHealth.NO_QUORUM,
                "freeze-majority",
            ),
            Step(
                "Press `b`, choose `thaw-member` for each one that is frozen, then `esc`.",
                _WATCH,
                lambda seen: whole(seen.now),
            ),
        ),
    ),
)
