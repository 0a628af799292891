"""The annotation with which a rollout marks a StatefulSet whose partition it has raised."""

HELD_ANNOTATION = "zktui/partition"
"""The annotation on a held StatefulSet. Its value is the original partition, or `NO_PARTITION`."""

NO_PARTITION = "none"
"""Marks a StatefulSet that had no `rollingUpdate` at all.

The server fills in a partition only if `rollingUpdate` exists or the strategy has no type. The difference matters
because `kubectl rollout status` reports a partitioned rollout for any partition, even 0.
"""


_MAX_DIGITS = 10


def parse_original_partition(annotation: str) -> int | None:
    """Return the partition that the annotation has saved, or None if it is absent or malformed."""
    if annotation == NO_PARTITION:
        return 0
    is_number = annotation.isdecimal() and len(annotation) <= _MAX_DIGITS
    return int(annotation) if is_number else None
