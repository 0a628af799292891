"""Applies a manifest, or previews the changes with a server-side dry run.

It uses server-side apply as the field manager `zktui`. The server merges the objects, and names any other manager that
owns a field that would change.
"""

import asyncio
import enum
from collections.abc import Sequence
from typing import cast

from msgspec import Struct

from zktui.core.interfaces import DynamicClient, Rejection, Reply, Success
from zktui.core.kube.api_resources import (
    BUDGETS,
    CONFIG_MAPS,
    SERVICES,
    STATEFULSETS,
    ApiResource,
)
from zktui.core.kube.unstructured import Unstructured, get_mapping, get_objects, get_text
from zktui.operations.rollout.diff import Difference, diff_documents
from zktui.safety.journal.event import JsonValue
from zktui.util.text import join_names

RESOURCES_BY_KIND = {
    "Service": SERVICES,
    "ConfigMap": CONFIG_MAPS,
    "PodDisruptionBudget": BUDGETS,
    "StatefulSet": STATEFULSETS,
}
"""The kinds of object that the manifests contain."""

OWN_PATCH_MANAGER = '"zktui" using'
"""The prefix by which the server names zktui's own earlier patch, with which an apply also conflicts."""


class ApplyStatus(enum.StrEnum):
    CREATED = "created"
    CONFIGURED = "configured"
    UNCHANGED = "unchanged"
    CONFLICT = "conflict"
    """Another manager owns a field that would change."""
    REFUSED = "refused"
    UNKNOWN = "unknown"
    """The server did not reply, so the outcome is unknown."""

    @property
    def is_accepted(self) -> bool:
        return self in (ApplyStatus.CREATED, ApplyStatus.CONFIGURED, ApplyStatus.UNCHANGED)


class FieldConflict(Struct, frozen=True):
    """A field that another manager owns and has set to a different value."""

    manager: str
    """The manager as the server names it, such as `"kubectl-edit" using apps/v1`."""
    field: str
    """The field's path, such as `.spec.replicas`, or "" if the server does not name it."""

    @property
    def is_own(self) -> bool:
        """Whether the other manager is an earlier patch by zktui itself, such as set-resources."""
        return self.manager.startswith(OWN_PATCH_MANAGER)

    @property
    def message(self) -> str:
        manager = "an earlier zktui command" if self.is_own else self.manager
        return f"{self.field} conflicts with the value set by {manager}"


class ApplyResult(Struct, frozen=True):
    """The result of applying one object, or of its dry run."""

    title: str
    """The object's name as kubectl prints it, such as `statefulset.apps/zk`."""
    document: Unstructured
    status: ApplyStatus
    differences: tuple[Difference, ...] = ()
    """The differences between the live object and the applied one."""
    conflicts: tuple[FieldConflict, ...] = ()
    error: str = ""
    """The server's message if the object was not accepted."""
    forbidden: bool = False
    before: Unstructured | None = None
    after: Unstructured | None = None
    replaces_members: bool = False
    """Whether the template of an existing StatefulSet changes, so that its members are replaced."""
    warnings: tuple[str, ...] = ()
    """The API server's warnings about the object, such as a violation of a Pod Security Standard."""

    @property
    def summary(self) -> str:
        """The line that kubectl apply prints, such as `service/zk-hs created`, with the error if there is one."""
        status = "outcome unknown" if self.status is ApplyStatus.UNKNOWN else self.status.value
        line = f"{self.title} {status}"
        return line if self.status.is_accepted else f"{line}: {self.error}"

    @property
    def rejection_reasons(self) -> tuple[str, ...]:
        """The reasons why the object was not accepted."""
        if self.conflicts:
            return tuple(conflict.message for conflict in self.conflicts)
        return () if self.status.is_accepted else (self.error,)


def get_api_resource(document: Unstructured) -> ApiResource:
    """Return the document's API resource. Raises `KeyError` for a kind that the manifests do not use."""
    return RESOURCES_BY_KIND[get_text(document, "kind")]


def format_title(document: Unstructured) -> str:
    """Return the kind, group and name as kubectl prints them: `service/zk-hs`, `statefulset.apps/zk`."""
    group = get_text(document, "apiVersion").rpartition("/")[0]
    kind = get_text(document, "kind").lower()
    name = get_text(document, "metadata", "name")
    return f"{kind}.{group}/{name}" if group else f"{kind}/{name}"


async def preview(
    client: DynamicClient, documents: Sequence[Unstructured], *, force: bool = False
) -> tuple[ApplyResult, ...]:
    """Return the result of a dry run for each document. Changes nothing."""
    dry_runs = (_apply_one(client, document, force=force, dry_run=True) for document in documents)
    return tuple(await asyncio.gather(*dry_runs))


async def apply_object(client: DynamicClient, document: Unstructured, *, force: bool = False) -> ApplyResult:
    """Apply one object once. If the outcome is unknown, applying it again is safe and shows the state."""
    return await _apply_one(client, document, force=force, dry_run=False)


async def _apply_one(client: DynamicClient, document: Unstructured, *, force: bool, dry_run: bool) -> ApplyResult:
    resource = get_api_resource(document)
    namespace = get_text(document, "metadata", "namespace")
    name = get_text(document, "metadata", "name")
    live_reply = await client.read(resource, namespace, name)
    if isinstance(live_reply, Success):
        before = live_reply.value
        body = with_live_claim_templates(document, before)
    elif isinstance(live_reply, Rejection) and live_reply.is_not_found:
        before = None
        body = document
    else:
        return _build_failure(document, live_reply)

    reply = await client.apply(resource, body, force=force, dry_run=dry_run)
    if not isinstance(reply, Success):
        return _build_failure(document, reply)

    changes = diff_documents(before, reply.value)
    if before is None:
        status = ApplyStatus.CREATED
    elif changes:
        status = ApplyStatus.CONFIGURED
    else:
        status = ApplyStatus.UNCHANGED
    replaces_members = before is not None and any(change.path.startswith(".spec.template") for change in changes)
    return ApplyResult(
        format_title(document),
        document,
        status,
        changes,
        before=before,
        after=reply.value,
        replaces_members=replaces_members,
        warnings=reply.warnings,
    )


def with_live_claim_templates(document: Unstructured, live: Unstructured) -> Unstructured:
    """Return the document with the live PVC templates if they differ from its own only by the server's defaults.

    The list is immutable and owned as a whole, so without the defaults it would look like a change.
    """
    path = ("spec", "volumeClaimTemplates")
    desired = get_objects(document, *path)
    existing = get_objects(live, *path)
    if not desired or len(desired) != len(existing) or not all(map(_is_subset, desired, existing, strict=True)):
        return document
    return {**document, "spec": {**get_mapping(document, "spec"), "volumeClaimTemplates": [*existing]}}


def _is_subset(part: object, whole: object) -> bool:
    """Return whether everything in `part` is also in `whole`."""
    if isinstance(part, dict) and isinstance(whole, dict):
        subset = cast("Unstructured", part)
        superset = cast("Unstructured", whole)
        return all(key in superset and _is_subset(value, superset[key]) for key, value in subset.items())
    return part == whole


def _build_failure(document: Unstructured, reply: Reply[Unstructured]) -> ApplyResult:
    title = format_title(document)
    match reply:
        case Rejection():
            conflicts = parse_conflicts(reply) if reply.code == 409 else ()
            return ApplyResult(
                title,
                document,
                ApplyStatus.CONFLICT if conflicts else ApplyStatus.REFUSED,
                conflicts=conflicts,
                error=reply.message,
                forbidden=reply.is_forbidden,
                warnings=reply.warnings,
            )
        case Success():
            raise AssertionError("a successful reply is not a failure")
        case _:
            return ApplyResult(title, document, ApplyStatus.UNKNOWN, error=reply.error)


def parse_conflicts(rejection: Rejection) -> tuple[FieldConflict, ...]:
    """Return the field conflicts in a 409 reply to an apply. A 409 for another reason has none."""
    causes = [cause for cause in rejection.causes if cause.reason == "FieldManagerConflict"]
    return tuple(FieldConflict(cause.message.removeprefix("conflict with "), cause.field) for cause in causes)


def describe_warnings(results: Sequence[ApplyResult]) -> dict[str, str]:
    """Map each distinct warning to a message that names the objects for which the API server sent it."""
    titles: dict[str, list[str]] = {}
    for result in results:
        for warning in result.warnings:
            titles.setdefault(warning, []).append(result.title)
    return {text: f"The API server warns about {join_names(names)}: {text}" for text, names in titles.items()}


def to_json(result: ApplyResult) -> dict[str, JsonValue]:
    """Return the result as JSON. The keys are stable."""
    return {
        "object": result.title,
        "outcome": result.status.value,
        "changes": [{"path": d.path, "before": d.before, "after": d.after} for d in result.differences],
        "conflicts": [{"manager": conflict.manager, "field": conflict.field} for conflict in result.conflicts],
        "message": result.error or None,
        "replacesMembers": result.replaces_members,
        "warnings": [*result.warnings],
    }
