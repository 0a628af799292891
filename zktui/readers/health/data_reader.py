"""Polls the members for a comparison of their data. `core.zookeeper.data_comparison` has the rules."""

import asyncio
import random
from collections.abc import Sequence

from zktui.core.interfaces import Clock, MemberClient, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.data_comparison import (
    EXACT_SPACING,
    TIME_LIMIT,
    DataComparison,
    add_mismatches,
    add_polls,
    begin_comparison,
)
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.util.structs import replace

MEAN_SPACING = 0.7
"""The seconds between comparisons under writes. They vary by half of this, so that no periodic load can follow them."""
RETRY_DELAY = 0.2
MISMATCH_INTERVAL = 4.0
READ_TIMEOUT = 1.5
_CLOCK_MARGIN = 0.01


class DataReader:
    """Compares the data of one ensemble's members. Its methods never raise."""

    def __init__(self, client: MemberClient, clock: Clock, ensemble: Ensemble) -> None:
        self._client = client
        self._clock = clock
        self._ensemble = ensemble

    async def compare(self, members: Sequence[Member], seconds: float = TIME_LIMIT) -> DataComparison | None:
        """Compare until the members agree or are proven to differ. Return None if there are no two to compare."""
        comparison = begin_comparison(self._ensemble, members, self._clock.now())
        if comparison is None:
            return None
        comparison = await self.advance(comparison, [member.pod for member in members], seconds)
        return replace(comparison, is_over=True)

    async def advance(self, comparison: DataComparison, pods: Sequence[Pod], seconds: float) -> DataComparison:
        """Continue a comparison while it is open. After the first poll, none begins later than in `seconds`."""
        uids = {server.pod_uid for server in comparison.servers}
        compared = {pod.name: pod for pod in pods if pod.uid in uids}
        if comparison.reference not in compared:
            return replace(comparison, is_over=True)

        end = self._clock.now() + seconds
        while comparison.is_open:
            comparison = await self._poll_once(comparison, compared)
            if self._are_mismatches_due(comparison):
                comparison = await self._read_mismatches(comparison, compared)

            delay = self._choose_delay(comparison)
            next_at = self._clock.now() + delay
            if next_at > comparison.started_at + TIME_LIMIT:
                return replace(comparison, is_over=True)
            if not comparison.is_open or next_at > end:
                break
            await self._clock.sleep(delay)
        return comparison

    async def wait_for_next_poll(self, comparison: DataComparison) -> None:
        await self._clock.sleep(self._choose_delay(comparison))

    async def _poll_once(self, comparison: DataComparison, pods: dict[str, Pod]) -> DataComparison:
        """Poll the reference right before and after the others, so that its zxids enclose theirs closely."""
        reference = pods[comparison.reference]
        others = [pod for pod in pods.values() if pod is not reference]

        before = await self._client.poll(self._ensemble, reference, READ_TIMEOUT, detail=False)
        polls = (self._client.poll(self._ensemble, pod, READ_TIMEOUT, detail=False) for pod in others)
        reports = await asyncio.gather(*polls)
        after = await self._client.poll(self._ensemble, reference, READ_TIMEOUT, detail=False)
        return add_polls(comparison, before, reports, after)

    def _are_mismatches_due(self, comparison: DataComparison) -> bool:
        """Only a member that keeps disagreeing under writes needs the digest as proof."""
        needs_digest = any(streak.length - streak.exact_length > 2 for streak in comparison.streaks.values())
        return needs_digest and self._clock.now() - comparison.mismatches_read_at >= MISMATCH_INTERVAL

    async def _read_mismatches(self, comparison: DataComparison, pods: dict[str, Pod]) -> DataComparison:
        async def read(name: str) -> int | None:
            reply = await self._client.read_counters(self._ensemble, pods[name], READ_TIMEOUT)
            return reply.value.digest_mismatches if isinstance(reply, Success) else None

        names = [name for name in (comparison.reference, *comparison.streaks) if name in pods]
        counts = await asyncio.gather(*map(read, names))
        return add_mismatches(comparison, dict(zip(names, counts, strict=True)), self._clock.now())

    def _choose_delay(self, comparison: DataComparison) -> float:
        if not comparison.has_disagreement:
            return RETRY_DELAY
        last_exact_at = max(streak.exact_at for streak in comparison.streaks.values())
        until_next_exact = last_exact_at + EXACT_SPACING + _CLOCK_MARGIN - self._clock.now()
        if until_next_exact > 0:
            return until_next_exact
        return MEAN_SPACING * random.uniform(0.5, 1.5)  # noqa: S311 - no secret
