"""Explains a slow member by its CPU limit or its heap."""

from collections.abc import Sequence
from typing import NamedTuple

from zktui.core.diagnosis.problem import Cause
from zktui.core.health.investigation import FullHeap, Investigation, Throttling
from zktui.util.text import format_size, summarize_names

CPU_THROTTLED = "CpuThrottled"
HEAP_FULL = "HeapFull"


class Shortage(NamedTuple):
    """What some members lack."""

    reason: str
    text: str
    figure: str
    next_step: str

    @property
    def cause(self) -> Cause:
        return Cause(self.reason, self.text, next_step=self.next_step)


def find_shortage(investigation: Investigation, names: Sequence[str]) -> Shortage | None:
    """Return what holds back those of the named members that lack something.

    The heap comes first, because the collections of a full one use up any CPU limit.
    """
    heaps = {name: investigation.full_heaps[name] for name in names if name in investigation.full_heaps}
    throttled = {name: investigation.throttled[name] for name in names if name in investigation.throttled}
    if heaps:
        return _describe_heaps(heaps, throttled)
    return _describe_throttling(throttled) if throttled else None


def _describe_heaps(heaps: dict[str, FullHeap], throttled: dict[str, Throttling]) -> Shortage:
    text = f"the heap of {summarize_names(heaps)} stays full"
    next_step = "raise the heap size and the memory limit, or delete znodes."
    if throttled:
        text += f", and {_describe_throttling(throttled).text}"
        next_step = "raise the heap size and the memory limit, and then the CPU limit."

    emptiest = min(heaps.values(), key=lambda heap: heap.lowest_share)
    figure = f"at least {emptiest.lowest_share:.0%} of {format_size(emptiest.size)} after collections"
    return Shortage(HEAP_FULL, text, figure, next_step)


def _describe_throttling(throttled: dict[str, Throttling]) -> Shortage:
    limit, *other_limits = {throttling.limit for throttling in throttled.values()}
    subject = "the CPU limit" if limit is None or other_limits else f"the CPU limit ({_format_cpu(limit)})"
    text = f"{subject} throttles {summarize_names(throttled)}"

    share = max(throttling.share for throttling in throttled.values())
    figure = f"{share:.0%} of the periods" if len(throttled) == 1 else f"up to {share:.0%} of the periods"
    return Shortage(CPU_THROTTLED, text, figure, "raise or remove the CPU limit.")


def _format_cpu(millicores: int) -> str:
    return f"{millicores}m" if millicores % 1000 else str(millicores // 1000)
