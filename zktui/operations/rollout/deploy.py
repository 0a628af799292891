"""A deployment as a whole: what the manifest would do to what is there, the applying, and the members after it."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.discovery.workloads import detect_ensemble
from zktui.core.interfaces import Rejection, Success, failure_reason
from zktui.core.kube.objects import StatefulSet
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import Finding
from zktui.operations.rollout.apply import Outcome, Verdict, apply, preview
from zktui.operations.rollout.findings import review_replacements
from zktui.operations.rollout.manifest import Wanted, manifest
from zktui.operations.rollout.partition import holding
from zktui.operations.rollout.preconditions import NO_WAIVERS, Code, Obstacle, Waivers, obstacles, unread
from zktui.operations.rollout.rolling_update import MEMBER_TIMEOUT, STATEFULSETS, End, Rolling, Told, hold_of
from zktui.operations.rollout.snapshot import Ports, Snapshot, read_steady
from zktui.operations.rollout.wait import hindrances, is_whole, until_whole
from zktui.util.text import format_count


class Deployment(Struct, frozen=True):
    """What a deployment would do, and what stands in its way."""

    wanted: Wanted
    """With the size of the ensemble that is there."""
    there: Ensemble | None = None
    """What is there under this name."""
    outcomes: tuple[Outcome, ...] = ()
    """Of each object, by a dry run."""
    obstacles: tuple[Obstacle, ...] = ()
    force: bool = False
    findings: tuple[Finding, ...] = ()
    """Warnings, and the stops that have to be acknowledged by their codes."""

    @property
    def rolls(self) -> bool:
        """The members are replaced for it."""
        return any(outcome.rolls for outcome in self.outcomes)

    @property
    def changes(self) -> int:
        """How many objects are created or changed."""
        return sum(outcome.verdict is not Verdict.UNCHANGED for outcome in self.outcomes)

    @property
    def final(self) -> Obstacle | None:
        return next((o for o in self.obstacles if o.final), None)

    @property
    def word(self) -> str:
        """To be typed before it begins; empty where nothing stands in its way."""
        return self.wanted.name if self.obstacles else ""


class Deployed(Struct, frozen=True):
    """How a deployment ended."""

    outcomes: tuple[Outcome, ...]
    """Of the objects that were sent, in order; the last one may not have gone."""
    stopped: bool = False
    end: End | None = None
    """Where the members were replaced."""
    reading: Snapshot | None = None
    """Where they were waited for."""
    waits_for: tuple[str, ...] = ()
    why: str = ""
    """Why the members could not be looked at after all was applied."""

    @property
    def refused(self) -> Outcome | None:
        """The object that did not go: nothing was sent after it."""
        return next((o for o in self.outcomes if not o.verdict.goes), None)

    @property
    def whole(self) -> bool:
        return self.reading is not None and is_whole(self.reading)

    @property
    def unread_by_members(self) -> bool:
        """A ConfigMap alone was changed: the members read it when they start, and none was started for it."""
        return self.end is None and any(
            o.verdict is Verdict.CONFIGURE and o.document.get("kind") == "ConfigMap" for o in self.outcomes
        )


async def review(
    ports: Ports, wanted: Wanted, tell: Callable[[str], object], *, force: bool, only_look: bool
) -> Deployment:
    """By dry runs. `only_look`: it will not be carried out, so that the members are not asked for it."""
    found = await ports.cluster.get_statefulset(wanted.namespace, wanted.name)
    if not isinstance(found, Success) and not (isinstance(found, Rejection) and found.is_not_found):
        return Deployment(wanted, obstacles=(unread(found, f"StatefulSet {wanted.name}"),))
    there = found.value if isinstance(found, Success) else None
    ensemble = detect_ensemble(there) if there is not None else None
    if there is not None and ensemble is None:
        text = f"StatefulSet {wanted.name} exists and does not run ZooKeeper: choose another name"
        return Deployment(wanted, obstacles=(Obstacle(Code.CONFLICT, text),))
    if why := another_size(wanted, there):
        return Deployment(wanted, ensemble, obstacles=(why,))
    wanted = replace(wanted, members=wanted.members if there is None else there.replicas)
    outcomes = await preview(ports.objects, manifest(wanted), force=force)
    planned = Deployment(wanted, ensemble, outcomes, tuple(_not_taken(outcomes)), force)
    if only_look or planned.obstacles or not planned.rolls or ensemble is None:
        return planned
    reading = await read_steady(ensemble, ports)
    against = await obstacles(reading, ports, tell)
    return replace(planned, obstacles=against, findings=await review_replacements(ports, reading, partition=0))


def another_size(wanted: Wanted, there: StatefulSet | None) -> Obstacle | None:
    """An ensemble that exists keeps its size: another takes a change of every member's configuration at once."""
    if there is None or wanted.members in (None, there.replicas):
        return None
    size = f"{wanted.name} has {format_count(there.replicas, 'member')}, not {wanted.members}"
    hint = "Leave the number of members out; to grow an ensemble, see ZooKeeper's guide on reconfiguration."
    return Obstacle(Code.CONFLICT, f"{size}: deploy does not change how many vote", hint)


def _not_taken(outcomes: Sequence[Outcome]) -> list[Obstacle]:
    bad = [outcome for outcome in outcomes if not outcome.verdict.goes]
    code = Code.FORBIDDEN if all(outcome.forbidden for outcome in bad) else Code.CONFLICT
    return [Obstacle(code, f"{outcome.title}: {why}") for outcome in bad for why in outcome.against]


async def carry_out(
    ports: Ports,
    planned: Deployment,
    applied: Callable[[Outcome], object],
    tell: Callable[[Told], None],
    stopped: Callable[[], bool],
    *,
    timeout: float = MEMBER_TIMEOUT,
    dwell: float | None = None,
    waivers: Waivers = NO_WAIVERS,
) -> Deployed:
    """Where members are replaced for it, with the lease from before anything is held until after the last of them.

    Raises CannotBegin: nothing was applied.
    """
    if not planned.rolls or planned.there is None:
        done = await _apply_each(ports, planned, applied, stopped)
        return await _watched(ports, planned.wanted, done, tell, stopped, timeout)
    lease = hold_of(ports, planned.there, lambda words: tell(Told(ports.clock.timestamp(), words)))
    try:
        await lease.acquire()
    except RunStartError as busy:
        raise type(busy)(f"{busy.message} Nothing was applied.", busy.hint) from busy
    try:
        await _hold(ports, planned.there)
        done = await _apply_each(ports, planned, applied, stopped)
        if done.stopped or done.refused is not None:
            return done
        after = await ports.cluster.get_statefulset(planned.wanted.namespace, planned.wanted.name)
        ensemble = (detect_ensemble(after.value) if isinstance(after, Success) else None) or planned.there
        rolling = Rolling(
            ensemble, ports, tell, timeout=timeout, dwell=dwell, lease=lease, stopped=stopped, waivers=waivers
        )
        return replace(done, end=await rolling.run(None))
    finally:
        await lease.release()


async def _apply_each(
    ports: Ports, planned: Deployment, applied: Callable[[Outcome], object], stopped: Callable[[], bool]
) -> Deployed:
    """One after another, until one does not go."""
    done: list[Outcome] = []
    for each in planned.outcomes:
        if stopped():
            return Deployed(tuple(done), stopped=True)
        outcome = await apply(ports.objects, each.document, force=planned.force)
        done.append(outcome)
        applied(outcome)
        if not outcome.verdict.goes:
            break
    return Deployed(tuple(done))


async def _hold(ports: Ports, ensemble: Ensemble) -> None:
    """Before the template changes: the update that follows is let go member by member. Raises CannotBegin."""
    found = await ports.objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
    if not isinstance(found, Success):
        raise RunStartError(f"{unread(found, f'StatefulSet {ensemble.name}').text}. Nothing was applied.")
    if ensemble.statefulset.update_strategy == "OnDelete":
        return
    reply = await ports.objects.patch(STATEFULSETS, ensemble.namespace, ensemble.name, holding(found.value))
    if not isinstance(reply, Success):
        raise RunStartError(f"The update could not be held: {failure_reason(reply)}. Nothing was applied.")


async def _watched(
    ports: Ports,
    wanted: Wanted,
    done: Deployed,
    tell: Callable[[Told], None],
    stopped: Callable[[], bool],
    timeout: float,
) -> Deployed:
    """Until all members are in quorum."""
    if done.stopped or done.refused is not None:
        return done
    found = await ports.cluster.get_statefulset(wanted.namespace, wanted.name)
    ensemble = detect_ensemble(found.value) if isinstance(found, Success) else None
    if ensemble is None:
        return replace(done, why=f"StatefulSet {wanted.name}: {failure_reason(found) or 'it does not run ZooKeeper'}")
    reading = await until_whole(ensemble, ports, tell, timeout, stopped)
    waits_for = () if is_whole(reading) else await hindrances(reading, ports)
    return replace(done, reading=reading, waits_for=waits_for, stopped=stopped() and not is_whole(reading))
