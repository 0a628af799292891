"""What a change of the members' template would do: restart, undo, pause, resume, and other resources."""

from __future__ import annotations

import enum
from collections.abc import Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from zktui.core import command_hints
from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.kube.unstructured import Document, get_mapping, get_replicas, get_text
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.run import Finding
from zktui.operations.rollout.diff import differences
from zktui.operations.rollout.member_order import describe_order
from zktui.operations.rollout.partition import holding, is_held, partition_of
from zktui.operations.rollout.preconditions import Code, Obstacle, unread
from zktui.operations.rollout.resources import Wish, find_template_container, objection, patch
from zktui.operations.rollout.revisions import Revision, chosen, is_rollback
from zktui.operations.rollout.snapshot import Snapshot
from zktui.util.text import format_rfc3339

RESTARTED = "kubectl.kubernetes.io/restartedAt"
"""The template's annotation that kubectl rollout restart sets as well."""


class Verb(enum.StrEnum):
    """As `zktui rollout` and `zktui` itself spell them."""

    RESTART = "restart"
    UNDO = "undo"
    RESUME = "resume"
    PAUSE = "pause"
    RESOURCES = "set-resources"


class Update(Struct, frozen=True):
    """What is asked for."""

    verb: Verb
    revision: int | None = None
    """UNDO: the one to go back to; None: the one before the newest."""
    wish: Wish = Wish()
    """RESOURCES."""
    container: str = ""
    """RESOURCES; empty: ZooKeeper's."""


class Review(Struct, frozen=True):
    """What a change would do, and what stands in its way."""

    ensemble: Ensemble
    update: Update
    steps: tuple[str, ...] = ()
    """What would be changed; a line that belongs to the one before it begins with blanks."""
    change: Document | None = None
    """The strategic merge patch of the StatefulSet; None: an update that is open is let go."""
    obstacles: tuple[Obstacle, ...] = ()
    order: str = ""
    """The order in which the members are replaced."""
    reading: Snapshot | None = None
    """The members, as they were asked for it."""
    replicas: int = 0
    revision: str = ""
    """The name of the revision that the members get; empty if the change creates a new one."""
    rollback: bool = False
    """The update goes back to an earlier template."""
    findings: tuple[Finding, ...] = ()
    """Warnings, and the stops that have to be acknowledged by their codes."""

    @property
    def final(self) -> Obstacle | None:
        """What no typed word goes past."""
        return next((o for o in self.obstacles if o.final), None)

    @property
    def word(self) -> str:
        """To be typed before it begins; empty where nothing stands in its way."""
        return self.ensemble.name if self.obstacles else ""


def is_open(reading: Snapshot) -> bool:
    """Members still run an older template."""
    return reading.statefulset.is_updating or any(reading.old(m) for m in reading.members)


def would(
    update: Update,
    ensemble: Ensemble,
    document: Document,
    reading: Snapshot | None,
    past: Reply[tuple[Revision, ...]] | None,
    wall: float,
) -> Review:
    """What `update` would do to the StatefulSet that is `document`, by itself alone.

    PAUSE needs no reading, and only UNDO and RESUME use the revisions.
    """
    match update.verb:
        case Verb.RESTART:
            stamp = format_rfc3339(wall)
            template = {"metadata": {"annotations": {RESTARTED: stamp}}}
            steps = ("Each member is replaced by one of the same template, one after another.",)
            found = Review(ensemble, update, steps, {"spec": {"template": template}})
        case Verb.RESUME:
            steps = ("The members that still have the old template are replaced, one after another.",)
            unheld = reading is not None and not is_open(reading) and not is_held(document)
            nothing = (Obstacle(Code.NOTHING, "No update is open"),) if unheld else ()
            sts = reading.statefulset if reading is not None else ensemble.statefulset
            rollback = is_rollback(sts, past.value if isinstance(past, Success) else ())
            found = Review(ensemble, update, steps, obstacles=nothing, revision=sts.update_revision, rollback=rollback)
        case Verb.UNDO:
            found = _undo(update, ensemble, past)
        case Verb.PAUSE:
            return _pause(update, ensemble, document)
        case Verb.RESOURCES:
            found = _resources(update, ensemble, document)
    return found if reading is None else _ordered(found, reading)


def _ordered(found: Review, reading: Snapshot) -> Review:
    outdated = [m for m in reversed(reading.members) if not found.revision or m.pod.revision != found.revision]
    return replace(found, order=describe_order(reading, outdated, rollback=found.rollback), reading=reading)


def _undo(update: Update, ensemble: Ensemble, past: Reply[tuple[Revision, ...]] | None) -> Review:
    if not isinstance(past, Success):
        why = Obstacle(Code.UNREAD, "The revisions were not read") if past is None else unread(past, "the revisions")
        return Review(ensemble, update, obstacles=(why,))
    one = chosen(past.value, update.revision)
    if isinstance(one, Rejection):
        see = command_hints.format_zktui("rollout", "history", ensemble.name, namespace=ensemble.namespace)
        return Review(ensemble, update, obstacles=(Obstacle(Code.CONFLICT, one.message, f"See {see}"),))
    if one is past.value[-1]:
        same = f"The template is that of revision {one.number} already"
        return Review(ensemble, update, obstacles=(Obstacle(Code.NOTHING, same),))
    steps = (f"Back to revision {one.number} ({one.name}):", *_changes(past.value, one))
    return Review(ensemble, update, steps, one.data, revision=one.name, rollback=True)


def _changes(revisions: Sequence[Revision], one: Revision) -> Iterator[str]:
    for difference in differences(revisions[-1].template, one.template):
        yield from (f"    {line}" for line in difference.lines())


def _pause(update: Update, ensemble: Ensemble, document: Document) -> Review:
    nothing = ""
    if get_text(document, "spec", "updateStrategy", "type") == "OnDelete":
        nothing = "Under OnDelete no member is replaced automatically"
    elif partition_of(document) >= get_replicas(document):
        nothing = f"It is held already, at partition {partition_of(document)}"
    against = (Obstacle(Code.NOTHING, nothing),) if nothing else ()
    steps = ("No member is replaced by an update until it is resumed.",)
    return Review(ensemble, update, steps, holding(document), against, replicas=get_replicas(document))


def _resources(update: Update, ensemble: Ensemble, document: Document) -> Review:
    name, wish = update.container or ensemble.container, update.wish
    container = find_template_container(document, name)
    if not wish:
        why = Obstacle(Code.REQUEST, "Nothing was asked for", "Give requests or limits, such as cpu=300m")
        return Review(ensemble, update, obstacles=(why,))
    if container is None:
        return Review(ensemble, update, obstacles=(Obstacle(Code.REQUEST, f"There is no container {name}"),))
    present = get_mapping(container, "resources")
    parts = (("requests", wish.requests), ("limits", wish.limits))
    asked = [(kind, key, value) for kind, part in parts for key, value in part.items()]
    steps = tuple(f"{kind} {key}: {get_text(present, kind, key) or 'not set'} -> {value}" for kind, key, value in asked)
    against: tuple[Obstacle, ...] = ()
    if words := objection(container, wish):
        against = (Obstacle(Code.CONFLICT, words, "Choose amounts that fit each other and the heap."),)
    elif all(get_mapping(present, kind).get(key) == value for kind, key, value in asked):
        against = (Obstacle(Code.NOTHING, "The members have these resources already"),)
    return Review(ensemble, update, steps, patch(name, wish), against)
