"""Patches that hold and release a StatefulSet's update through its partition, and functions that read that state."""

from zktui.core.kube.held_partition import HELD_ANNOTATION, NO_PARTITION, parse_original_partition
from zktui.core.kube.unstructured import Unstructured, get_int, get_mapping, get_nested, get_replicas, get_text

ROLLING_UPDATE_DEFAULTS: Unstructured = {"maxUnavailable": 1}
"""The fields that Kubernetes 1.37 adds to a `rollingUpdate` besides the partition, and assumes without one."""


def get_partition(document: Unstructured) -> int:
    return get_int(document, "spec", "updateStrategy", "rollingUpdate", "partition") or 0


def is_held(document: Unstructured) -> bool:
    """Return whether zktui is holding the update through the partition."""
    return HELD_ANNOTATION in get_mapping(document, "metadata", "annotations")


def is_paused(document: Unstructured) -> bool:
    """Return whether zktui's hold still keeps a member back. The annotation outlasts another client's reset."""
    return get_partition(document) > get_original_partition(document)


def get_original_partition(document: Unstructured) -> int:
    """Return the partition that the StatefulSet had before zktui held the update."""
    original = parse_original_partition(get_text(document, "metadata", "annotations", HELD_ANNOTATION))
    return get_partition(document) if original is None else original


def build_partition_patch(partition: int) -> Unstructured:
    """Return a patch that keeps the members below this partition unchanged."""
    return {"spec": {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": partition}}}}


def build_hold_patch(document: Unstructured) -> Unstructured:
    """Return a patch that keeps all members unchanged, and saves the original partition unless it is already saved."""
    if is_held(document):
        saved = get_text(document, "metadata", "annotations", HELD_ANNOTATION)
    else:
        unset = not get_mapping(document, "spec", "updateStrategy", "rollingUpdate")
        saved = NO_PARTITION if unset else str(get_partition(document))
    return {"metadata": _build_metadata(document, saved), **build_partition_patch(get_replicas(document))}


def build_release_patch(document: Unstructured) -> Unstructured:
    """Return a patch that restores the original partition. Other `rollingUpdate` fields set since then are kept."""
    rolling_update: Unstructured | None = {"partition": get_original_partition(document)}
    if get_text(document, "metadata", "annotations", HELD_ANNOTATION) == NO_PARTITION:
        other_fields = {**get_mapping(document, "spec", "updateStrategy", "rollingUpdate")}
        other_fields.pop("partition", None)
        custom_fields = other_fields.items() - ROLLING_UPDATE_DEFAULTS.items()
        rolling_update = {"partition": None} if custom_fields else None
    strategy = {"type": "RollingUpdate", "rollingUpdate": rolling_update}
    return {"metadata": _build_metadata(document, saved=None), "spec": {"updateStrategy": strategy}}


def build_forget_patch(document: Unstructured) -> Unstructured:
    """Return a patch that removes the saved partition and leaves the spec alone."""
    return {"metadata": _build_metadata(document, saved=None)}


def _build_metadata(document: Unstructured, saved: str | None) -> Unstructured:
    """Return a patch's metadata. The UID makes the server reject the patch if the StatefulSet was recreated."""
    metadata: dict[str, object] = {}
    if uid := get_text(document, "metadata", "uid"):
        metadata["uid"] = uid
    metadata["annotations"] = {HELD_ANNOTATION: saved}
    return metadata


def is_patch_applied(patch: Unstructured, before: Unstructured, after: Unstructured) -> bool:
    """Return whether `after` shows that this partition patch was applied to `before`.

    A template change is detected by the generation, which the server increments with each change of the spec.
    """
    if not get_mapping(patch, "spec", "updateStrategy") or get_partition(after) != get_partition(patch):
        return False
    annotations = get_mapping(patch, "metadata", "annotations")
    annotated = all(get_nested(after, "metadata", "annotations", key) == value for key, value in annotations.items())
    changed = (get_int(after, "metadata", "generation") or 0) > (get_int(before, "metadata", "generation") or 0)
    return annotated and (changed or not get_mapping(patch, "spec", "template"))


def merge_patches(base: Unstructured, override: Unstructured) -> Unstructured:
    """Merge two patches. `override` wins on conflicts."""
    merged: dict[str, object] = {**base}
    for key, value in override.items():
        base_child = get_mapping(base, key)
        override_child = get_mapping(override, key)
        merged[key] = merge_patches(base_child, override_child) if base_child and override_child else value
    return merged
