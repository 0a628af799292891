"""The two readings of a container's cgroup that an inspection takes."""

from zktui.core.health.cgroup import CgroupReading
from zktui.operations.checks.inventory.model import ContainerInspection
from zktui.readers.containers.cgroup import parse_reading

FIRST_READING = "cgroup"
SECOND_READING = "cgroup again"


def get_reading(inspection: ContainerInspection, name: str) -> CgroupReading:
    lookup = inspection.commands.get(name)
    return parse_reading(lookup.value.stdout if lookup is not None and lookup.value is not None else "")
