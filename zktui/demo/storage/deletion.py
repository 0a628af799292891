"""The deletion rules that need no store: preconditions, grace periods and the deletion metadata."""

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta

from zktui.demo.storage import errors
from zktui.demo.storage.resources import Resource
from zktui.demo.storage.times import parse_time
from zktui.demo.storage.unstructured import JsonObject, get_map, is_finished, is_terminating


def check_preconditions(resource: Resource, current: JsonObject, preconditions: Mapping[str, str]) -> None:
    """Raise a 409 if a deletion's precondition fails, with the order and the messages of a real API server."""
    metadata = current["metadata"]
    subject = resource.group_kind
    if preconditions.get("uid") and preconditions["uid"] != metadata["uid"]:
        reason = (
            f"the UID in the precondition ({preconditions['uid']}) does not match the UID in record "
            f"({metadata['uid']}). The object might have been deleted and then recreated"
        )
        raise errors.new_conflict(subject, metadata["name"], reason)
    version = preconditions.get("resourceVersion")
    if version and version != metadata["resourceVersion"]:
        reason = (
            f"the ResourceVersion in the precondition ({version}) does not match the ResourceVersion in "
            f"record ({metadata['resourceVersion']}). The object might have been modified"
        )
        raise errors.new_conflict(subject, metadata["name"], reason)


def describe_uid_mismatch(resource: Resource, metadata: JsonObject, current: JsonObject) -> str:
    """Return the storage layer's message for an update of an object that has a different UID."""
    path = "/".join(filter(None, ["/registry", resource.plural, metadata.get("namespace", ""), metadata["name"]]))
    return (
        f"StorageError: invalid object, Code: 4, Key: {path}, ResourceVersion: 0, AdditionalErrorMsg: Precondition "
        f"failed: UID in precondition: {metadata['uid']}, UID in object meta: {current['metadata']['uid']}"
    )


def compute_grace_period(resource: Resource, current: JsonObject, requested: int | None) -> int:
    """Return a deletion's grace period in seconds. Only scheduled, unfinished pods have one."""
    if resource.key != "pods":
        return 0
    if requested is not None and requested < 0:
        requested = 1

    if is_terminating(current):
        current_grace = int(current["metadata"].get("deletionGracePeriodSeconds") or 0)
        return current_grace if requested is None else min(current_grace, requested)

    spec = get_map(current, "spec")
    if not spec.get("nodeName") or is_finished(current):
        return 0
    if requested is not None:
        return requested
    default = int(spec.get("terminationGracePeriodSeconds", 30))
    return 1 if default < 0 else default


def mark_deleted(metadata: JsonObject, grace: int) -> bool:
    """Set the deletion fields. Return False if they were already set and the grace period is not shortened."""
    if "deletionTimestamp" in metadata:
        current_grace = int(metadata.get("deletionGracePeriodSeconds") or 0)
        if grace >= current_grace:
            return False
        requested_at = parse_time(metadata["deletionTimestamp"]) - timedelta(seconds=current_grace)
    else:
        requested_at = datetime.now(UTC)
        if "generation" in metadata:
            metadata["generation"] += 1
    metadata["deletionTimestamp"] = (requested_at + timedelta(seconds=grace)).strftime("%Y-%m-%dT%H:%M:%SZ")
    metadata["deletionGracePeriodSeconds"] = grace
    return True
