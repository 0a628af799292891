"""Applying by dry run first: what would happen, and how a conflict is told."""

from __future__ import annotations

from typing import Any

import pytest

from zktui.core.interfaces import ApiResource, NoResponse, Rejection, Reply, StatusCause, Success
from zktui.core.kube.unstructured import Document
from zktui.operations.rollout.apply import (
    ApplyStatus,
    FieldConflict,
    apply,
    format_title,
    parse_conflicts,
    preview,
    to_json,
    with_live_claim_templates,
)

SERVICE: Document = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "zk-hs", "namespace": "default"}}
SET: Document = {
    "apiVersion": "apps/v1",
    "kind": "StatefulSet",
    "metadata": {"name": "zk", "namespace": "default"},
    "spec": {
        "replicas": 3,
        "template": {"spec": {"containers": [{"name": "zk", "image": "zookeeper:3.9"}]}},
        "volumeClaimTemplates": [{"metadata": {"name": "datadir"}, "spec": {"accessModes": ["ReadWriteOnce"]}}],
    },
}
FIELD = '.spec.template.spec.containers[name="zk"].image'
CAUSES = (StatusCause("FieldManagerConflict", 'conflict with "kubectl-edit" using apps/v1', FIELD),)
CONFLICT = Rejection(409, "Conflict", "Apply failed with 1 conflict: …", 0.0, CAUSES)


class Api:
    """One object there or not, and what a dry run of applying answers."""

    def __init__(self, live: Document | None, reply: Reply[Document] | None = None) -> None:
        self.live, self.reply = live, reply
        self.sent: list[tuple[Document, bool, bool]] = []

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Document]:
        return Success(self.live, 0.0) if self.live is not None else Rejection(404, "NotFound", "not found", 0.0)

    async def apply(
        self, resource: ApiResource, document: Document, *, force: bool = False, dry_run: bool = False
    ) -> Reply[Document]:
        self.sent.append((document, force, dry_run))
        return self.reply or Success(document, 0.0)


async def look(api: Any, document: Document = SET, **options: Any) -> Any:
    (found,) = await preview(api, [document], **options)
    return found


async def test_what_is_new() -> None:
    api = Api(None)
    found = await look(api, SERVICE)
    assert (found.status, found.title, found.replaces_members) == (ApplyStatus.CREATED, "service/zk-hs", False)
    assert [(force, dry) for _, force, dry in api.sent] == [(False, True)]


async def test_what_is_the_same() -> None:
    assert (await look(Api(SET))).status is ApplyStatus.UNCHANGED


async def test_a_changed_template_replaces_members() -> None:
    spec: Any = SET["spec"]
    other = {**SET, "spec": {**spec, "template": {"spec": {"containers": [{"name": "zk", "image": "zookeeper:3.8"}]}}}}
    found = await look(Api(other))
    assert (found.status, found.replaces_members) == (ApplyStatus.CONFIGURED, True)
    assert [d.format_lines() for d in found.differences] == [(f"{FIELD}: zookeeper:3.8 -> zookeeper:3.9",)]
    assert to_json(found)["replacesMembers"] is True


async def test_another_size_replaces_nobody() -> None:
    spec: Any = SET["spec"]
    found = await look(Api({**SET, "spec": {**spec, "replicas": 5}}))
    assert (found.status, found.replaces_members) == (ApplyStatus.CONFIGURED, False)


async def test_a_conflict_is_told_by_field_and_manager() -> None:
    found = await look(Api(SET, CONFLICT))
    assert found.status is ApplyStatus.CONFLICT
    assert not found.status.is_accepted
    (conflict,) = found.conflicts
    assert (conflict.manager, conflict.field, conflict.is_own) == ('"kubectl-edit" using apps/v1', FIELD, False)
    assert to_json(found)["conflicts"] == [{"manager": '"kubectl-edit" using apps/v1', "field": FIELD}]


def test_our_own_earlier_patch_is_known_as_such() -> None:
    assert FieldConflict('"zktui" using apps/v1', ".spec.replicas").is_own
    assert not FieldConflict('"zktui-not" using apps/v1', ".spec.replicas").is_own


def test_another_409_is_no_conflict_of_managers() -> None:
    assert parse_conflicts(Rejection(409, "Conflict", "the object has been modified", 0.0)) == ()


@pytest.mark.parametrize(
    ("reply", "verdict", "forbidden"),
    [
        (Rejection(409, "Conflict", "the object has been modified", 0.0), ApplyStatus.REFUSED, False),
        (Rejection(422, "Invalid", "field is immutable", 0.0), ApplyStatus.REFUSED, False),
        (Rejection(403, "Forbidden", "not allowed", 0.0), ApplyStatus.REFUSED, True),
        (NoResponse("cut", 0.0), ApplyStatus.UNKNOWN, False),
    ],
)
async def test_what_does_not_go(reply: Any, verdict: ApplyStatus, forbidden: bool) -> None:
    found = await look(Api(SET, reply))
    assert (found.status, found.forbidden, found.status.is_accepted) == (verdict, forbidden, False)
    assert found.error


async def test_applying_is_no_dry_run() -> None:
    api: Any = Api(SET)
    assert (await apply(api, SET, force=True)).status is ApplyStatus.UNCHANGED
    assert [(force, dry) for _, force, dry in api.sent] == [(True, False)]


def test_claim_templates_keep_the_server_s_defaults() -> None:
    spec: Any = SET["spec"]
    stored = [
        {
            "kind": "PersistentVolumeClaim",
            "metadata": {"name": "datadir"},
            "spec": {"accessModes": ["ReadWriteOnce"], "volumeMode": "Filesystem"},
            "status": {"phase": "Pending"},
        }
    ]
    live = {**SET, "spec": {**spec, "volumeClaimTemplates": stored}}
    sent: Any = with_live_claim_templates(SET, live)
    assert sent["spec"]["volumeClaimTemplates"] == stored
    other = {**SET, "spec": {**spec, "volumeClaimTemplates": [{"metadata": {"name": "other"}}]}}
    assert with_live_claim_templates(other, live) is other
    assert with_live_claim_templates(SERVICE, live) is SERVICE


def test_titles() -> None:
    assert (format_title(SERVICE), format_title(SET)) == ("service/zk-hs", "statefulset.apps/zk")
