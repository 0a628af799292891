"""Tests for previewing an apply with a dry run, and for reporting conflicts."""

from typing import Any

import pytest

from zktui.core.interfaces import NoResponse, Rejection, Reply, StatusCause, Success
from zktui.core.kube.api_resources import ApiResource
from zktui.core.kube.unstructured import Unstructured
from zktui.operations.rollout.apply import (
    ApplyStatus,
    FieldConflict,
    apply_object,
    format_title,
    parse_conflicts,
    preview,
    to_json,
    with_live_claim_templates,
)

SERVICE: Unstructured = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "zk-hs", "namespace": "default"}}
STATEFULSET: Unstructured = {
    "apiVersion": "apps/v1",
    "kind": "StatefulSet",
    "metadata": {"name": "zk", "namespace": "default"},
    "spec": {
        "replicas": 3,
        "template": {"spec": {"containers": [{"name": "zk", "image": "zookeeper:3.9"}]}},
        "volumeClaimTemplates": [{"metadata": {"name": "datadir"}, "spec": {"accessModes": ["ReadWriteOnce"]}}],
    },
}
IMAGE_FIELD = '.spec.template.spec.containers[name="zk"].image'
CONFLICT_CAUSES = (StatusCause("FieldManagerConflict", 'conflict with "kubectl-edit" using apps/v1', IMAGE_FIELD),)
CONFLICT = Rejection(409, "Conflict", "Apply failed with 1 conflict: …", 0.0, CONFLICT_CAUSES)


class StubDynamicClient:
    """A client with at most one live object and a preset reply to `apply`."""

    def __init__(self, live: Unstructured | None, reply: Reply[Unstructured] | None = None) -> None:
        self.live, self.reply = live, reply
        self.sent: list[tuple[Unstructured, bool, bool]] = []

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Unstructured]:
        return Success(self.live, 0.0) if self.live is not None else Rejection(404, "NotFound", "not found", 0.0)

    async def apply(
        self, resource: ApiResource, document: Unstructured, *, force: bool = False, dry_run: bool = False
    ) -> Reply[Unstructured]:
        self.sent.append((document, force, dry_run))
        return self.reply or Success(document, 0.0)


async def preview_document(client: Any, document: Unstructured = STATEFULSET, **options: Any) -> Any:
    (result,) = await preview(client, [document], **options)
    return result


async def test_missing_object_is_previewed_as_created() -> None:
    client = StubDynamicClient(None)
    result = await preview_document(client, SERVICE)
    assert (result.status, result.title, result.replaces_members) == (ApplyStatus.CREATED, "service/zk-hs", False)
    assert [(force, dry_run) for _, force, dry_run in client.sent] == [(False, True)]


async def test_identical_object_is_unchanged() -> None:
    assert (await preview_document(StubDynamicClient(STATEFULSET))).status is ApplyStatus.UNCHANGED


async def test_changed_template_replaces_members() -> None:
    spec: Any = STATEFULSET["spec"]
    live = {
        **STATEFULSET,
        "spec": {**spec, "template": {"spec": {"containers": [{"name": "zk", "image": "zookeeper:3.8"}]}}},
    }
    result = await preview_document(StubDynamicClient(live))
    assert (result.status, result.replaces_members) == (ApplyStatus.CONFIGURED, True)
    assert [d.format_lines() for d in result.differences] == [(f"{IMAGE_FIELD}: zookeeper:3.8 -> zookeeper:3.9",)]
    assert to_json(result)["replacesMembers"] is True


async def test_changed_replica_count_replaces_no_members() -> None:
    spec: Any = STATEFULSET["spec"]
    result = await preview_document(StubDynamicClient({**STATEFULSET, "spec": {**spec, "replicas": 5}}))
    assert (result.status, result.replaces_members) == (ApplyStatus.CONFIGURED, False)


async def test_conflict_reports_field_and_manager() -> None:
    result = await preview_document(StubDynamicClient(STATEFULSET, CONFLICT))
    assert result.status is ApplyStatus.CONFLICT
    assert not result.status.is_accepted
    (conflict,) = result.conflicts
    assert (conflict.manager, conflict.field, conflict.is_own) == ('"kubectl-edit" using apps/v1', IMAGE_FIELD, False)
    assert to_json(result)["conflicts"] == [{"manager": '"kubectl-edit" using apps/v1', "field": IMAGE_FIELD}]


def test_conflict_with_zktui_manager_is_own() -> None:
    assert FieldConflict('"zktui" using apps/v1', ".spec.replicas").is_own
    assert not FieldConflict('"zktui-not" using apps/v1', ".spec.replicas").is_own


def test_409_without_causes_is_not_field_conflict() -> None:
    assert parse_conflicts(Rejection(409, "Conflict", "the object has been modified", 0.0)) == ()


@pytest.mark.parametrize(
    ("reply", "status", "forbidden"),
    [
        (Rejection(409, "Conflict", "the object has been modified", 0.0), ApplyStatus.REFUSED, False),
        (Rejection(422, "Invalid", "field is immutable", 0.0), ApplyStatus.REFUSED, False),
        (Rejection(403, "Forbidden", "not allowed", 0.0), ApplyStatus.REFUSED, True),
        (NoResponse("cut", 0.0), ApplyStatus.UNKNOWN, False),
    ],
)
async def test_failed_dry_run_is_not_accepted(reply: Any, status: ApplyStatus, forbidden: bool) -> None:
    result = await preview_document(StubDynamicClient(STATEFULSET, reply))
    assert (result.status, result.forbidden, result.status.is_accepted) == (status, forbidden, False)
    assert result.error


async def test_apply_is_not_dry_run() -> None:
    client: Any = StubDynamicClient(STATEFULSET)
    assert (await apply_object(client, STATEFULSET, force=True)).status is ApplyStatus.UNCHANGED
    assert [(force, dry_run) for _, force, dry_run in client.sent] == [(True, False)]


def test_claim_templates_keep_server_defaults() -> None:
    spec: Any = STATEFULSET["spec"]
    stored = [
        {
            "kind": "PersistentVolumeClaim",
            "metadata": {"name": "datadir"},
            "spec": {"accessModes": ["ReadWriteOnce"], "volumeMode": "Filesystem"},
            "status": {"phase": "Pending"},
        }
    ]
    live = {**STATEFULSET, "spec": {**spec, "volumeClaimTemplates": stored}}
    sent: Any = with_live_claim_templates(STATEFULSET, live)
    assert sent["spec"]["volumeClaimTemplates"] == stored
    other = {**STATEFULSET, "spec": {**spec, "volumeClaimTemplates": [{"metadata": {"name": "other"}}]}}
    assert with_live_claim_templates(other, live) is other
    assert with_live_claim_templates(SERVICE, live) is SERVICE


def test_format_title_includes_api_group() -> None:
    assert (format_title(SERVICE), format_title(STATEFULSET)) == ("service/zk-hs", "statefulset.apps/zk")
