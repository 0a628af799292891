"""Shows each server container's memory and CPU throttling. Both are high on many healthy servers, so neither warns."""

from zktui.core.health.cgroup import CgroupReading, count_periods
from zktui.operations.checks.inventory.cgroup import FIRST_READING, SECOND_READING, get_reading
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckResult
from zktui.util.text import format_usage

_VERSION_1_COMMAND = "kubectl exec zk-0 -- cat /sys/fs/cgroup/memory/memory.usage_in_bytes /sys/fs/cgroup/cpu/cpu.stat"
_VERSION_2_COMMAND = "kubectl exec zk-0 -- cat /sys/fs/cgroup/memory.current /sys/fs/cgroup/cpu.stat"


def check_resource_usage(inventory: Inventory) -> Check:
    evidence: list[CheckEvidence] = []
    for pod in inventory.pods:
        inspection = inventory.get_inspection(pod.name)
        first = get_reading(inspection, FIRST_READING)
        phrases = (_describe_memory(first), _describe_throttling(first, get_reading(inspection, SECOND_READING)))
        if text := "; ".join(filter(None, phrases)):
            evidence.append(CheckEvidence(pod.name, CheckResult.PASS, text))

    return Check(
        code="process.usage",
        chapter=Chapter.PROCESS,
        title="Memory use and CPU throttling",
        evidence=tuple(evidence),
        manual_command=_choose_manual_command(inventory),
        unmeasured_reason=None if evidence else "no container shows its cgroup",
    )


def _choose_manual_command(inventory: Inventory) -> str:
    """Return the command for the cgroup version of the first member, which the command names."""
    readings = [get_reading(inventory.get_inspection(pod.name), FIRST_READING) for pod in inventory.pods]
    return _VERSION_1_COMMAND if readings and readings[0].is_version_1 else _VERSION_2_COMMAND


def _describe_memory(reading: CgroupReading) -> str | None:
    if reading.memory is None:
        return None
    return f"memory {format_usage(reading.memory, reading.memory_limit)}"


def _describe_throttling(first: CgroupReading, second: CgroupReading) -> str | None:
    """Give the share since the start too, because the check's own commands use CPU between its readings."""
    if first.periods is None or first.throttled_periods is None:
        return None
    if not first.periods:
        return "no CPU limit"

    text = f"CPU throttled in {first.throttled_share:.0%} of the periods since its start"
    periods = count_periods(first, second)
    return text if periods is None else f"{text}, and in {periods.throttled} of {periods.total} during this check"
