"""Where changes of a workload are reviewed and carried out: what front ends need of this package to make one."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from msgspec import Struct
from msgspec.structs import replace

from zktui.core import command_hints
from zktui.core.interfaces import Rejection, Reply, Success, failure_reason
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.gates.blockers import require_acknowledged
from zktui.maintenance.model.errors import READ_ONLY_REASON, ConfirmationMissingError, ReadOnlyError, RunStartError
from zktui.operations.rollout import deploy as deploying
from zktui.operations.rollout.apply import Outcome
from zktui.operations.rollout.deploy import Deployed, Deployment
from zktui.operations.rollout.findings import review_replacements
from zktui.operations.rollout.manifest import Wanted
from zktui.operations.rollout.partition import is_held, original_partition
from zktui.operations.rollout.preconditions import NO_WAIVERS, Code, Obstacle, Waivers, obstacles, unread
from zktui.operations.rollout.revisions import Revision, history
from zktui.operations.rollout.rolling_update import MEMBER_TIMEOUT, STATEFULSETS, End, Rolling, Status, Told
from zktui.operations.rollout.snapshot import Ports, Snapshot, read_steady
from zktui.operations.rollout.template_change import Review, Update, Verb, is_open, would


class Look(Struct, frozen=True):
    """How the members are, and what their template was before."""

    reading: Snapshot
    past: Reply[tuple[Revision, ...]]


def _never() -> bool:
    return False


class Workloads:
    """Reviews changes of a workload, and carries them out. What is reviewed here changes nothing and raises nothing."""

    def __init__(self, ports: Ports, *, read_only: bool, read_only_reason: str = READ_ONLY_REASON) -> None:
        self.ports = ports
        self.read_only = read_only
        self.read_only_reason = read_only_reason
        self._read_only_obstacle = Obstacle(Code.READ_ONLY, read_only_reason.removesuffix("."))

    async def look(self, ensemble: Ensemble) -> Look:
        reading, past = await asyncio.gather(
            read_steady(ensemble, self.ports), history(self.ports.objects, ensemble.statefulset)
        )
        return Look(reading, past)

    async def review(
        self,
        ensemble: Ensemble,
        update: Update,
        tell: Callable[[str], object] = lambda _: None,
        look: Look | None = None,
    ) -> Review:
        """What it would do, and every gate before it. `look` where there is a new one; `tell` hears why it takes a
        while to find out who else is at work."""
        objects, verb = self.ports.objects, update.verb
        found = await objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
        if not isinstance(found, Success):
            return Review(ensemble, update, obstacles=(unread(found, f"StatefulSet {ensemble.name}"),))
        past = look.past if look is not None else None
        ends_update = verb in (Verb.UNDO, Verb.RESUME)
        if past is None and ends_update:
            past = await history(objects, ensemble.statefulset)
        reading = look.reading if look is not None else None
        if reading is None and verb is not Verb.PAUSE:
            reading = await read_steady(ensemble, self.ports)
        planned = would(update, ensemble, found.value, reading, past, self.ports.clock.timestamp())
        if planned.final is not None:
            return planned
        if self.read_only:
            return replace(planned, obstacles=(self._read_only_obstacle,))
        if reading is None or verb is Verb.PAUSE:
            return planned  # it only keeps members from being stopped
        against = await obstacles(reading, self.ports, tell, update_may_be_open=ends_update)
        if is_held(found.value) and not ends_update and not is_open(reading):
            resume = command_hints.format_zktui("rollout", "resume", ensemble.name, namespace=ensemble.namespace)
            against = (*against, Obstacle(Code.HELD, f"its updates are held: resume them first, with {resume}"))
        findings = await review_replacements(self.ports, reading, original_partition(found.value), planned.revision)
        return replace(planned, obstacles=against, findings=findings)

    async def carry_out(
        self,
        reviewed: Review,
        typed: str,
        tell: Callable[[Told], None],
        stopped: Callable[[], bool] = _never,
        *,
        timeout: float = MEMBER_TIMEOUT,
        dwell: float | None = None,
        waivers: Waivers = NO_WAIVERS,
    ) -> End:
        """Member by member, until all are back; what is left once it was `stopped` stays held.

        Raises CannotBegin where nothing was begun: WordMissing when `typed` is not the review's word, and
        Unacknowledged when `waivers` lacks the code of a stop.
        """
        self._may(reviewed.final, typed, reviewed.word)
        require_acknowledged(reviewed.findings, waivers.acknowledged)
        if reviewed.update.verb is Verb.PAUSE:
            # Never cancelled: a change that is on its way is awaited.
            return await asyncio.shield(self._pause(reviewed))
        rolling = Rolling(
            reviewed.ensemble,
            self.ports,
            tell,
            timeout=timeout,
            dwell=dwell,
            stopped=stopped,
            waivers=replace(waivers, overridden=reviewed.obstacles),
            rollback=reviewed.rollback,
        )
        return await rolling.run(reviewed.change)

    async def _pause(self, reviewed: Review) -> End:
        ensemble, begun = reviewed.ensemble, self.ports.clock.now()
        change = reviewed.change or {}
        reply = await self.ports.objects.patch(STATEFULSETS, ensemble.namespace, ensemble.name, change)
        seconds = self.ports.clock.now() - begun
        if isinstance(reply, Success):
            where = f"{ensemble.name} is held at partition {reviewed.replicas}"
            return End(Status.DONE, f"{where}: no member is replaced by an update.", seconds)
        if isinstance(reply, Rejection):
            return End(Status.FAILED, reply.message, seconds, forbidden=reply.is_forbidden)
        return End(Status.FAILED, f"whether it is held is not known: {failure_reason(reply)}", seconds)

    async def review_deployment(
        self,
        wanted: Wanted,
        tell: Callable[[str], object] = lambda _: None,
        *,
        force: bool = False,
        only_look: bool = False,
    ) -> Deployment:
        """What applying the manifest would do, by dry runs. `only_look`: nothing will follow, so no gate is asked."""
        planned = await deploying.review(self.ports, wanted, tell, force=force, only_look=only_look or self.read_only)
        if self.read_only and not only_look and planned.final is None:
            return replace(planned, obstacles=(self._read_only_obstacle,))
        return planned

    async def deploy(
        self,
        reviewed: Deployment,
        typed: str,
        applied: Callable[[Outcome], object],
        tell: Callable[[Told], None],
        stopped: Callable[[], bool] = _never,
        *,
        timeout: float = MEMBER_TIMEOUT,
        dwell: float | None = None,
        waivers: Waivers = NO_WAIVERS,
    ) -> Deployed:
        """Apply each object, and follow the members until they are in quorum. `applied` learns of each object.

        Raises as `carry_out` does.
        """
        self._may(reviewed.final, typed, reviewed.word)
        require_acknowledged(reviewed.findings, waivers.acknowledged)
        waivers = replace(waivers, overridden=reviewed.obstacles)
        return await deploying.carry_out(
            self.ports, reviewed, applied, tell, stopped, timeout=timeout, dwell=dwell, waivers=waivers
        )

    def _may(self, final: Obstacle | None, typed: str, word: str) -> None:
        if self.read_only:
            raise ReadOnlyError(self.read_only_reason, "Nothing was changed.")
        if final is not None:
            raise RunStartError(f"{final.text}. Nothing was changed.", final.hint)
        if typed != word:
            raise ConfirmationMissingError(f"Not begun: type {word}.", "Nothing was changed.")
