"""Tests of server-side apply: field ownership, conflicts, force, and the removal of fields without an owner."""

import json
from typing import Any

import aiohttp
import pytest

from tests.unit.demo.conftest import Object
from zktui.demo.storage.store import ObjectStore

STATEFUL_SETS = "/apis/apps/v1/namespaces/default/statefulsets"
APPLY_PATCH = "application/apply-patch+yaml"
MERGE_PATCH = "application/merge-patch+json"


def make_stateful_set(*containers: Object, **spec: Any) -> Object:
    template = {"metadata": {"labels": {"app": "zk"}}, "spec": {"containers": list(containers)}}
    defaults = {"serviceName": "zk-hs", "selector": {"matchLabels": {"app": "zk"}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "zk"}, "spec": {**defaults, **spec}}


ZK_CONTAINER: Object = {"name": "zookeeper", "image": "zookeeper:3.9"}
SIDECAR: Object = {"name": "side", "image": "side:1"}


class StatefulSetClient:
    """A client that applies and patches the StatefulSet `zk`."""

    def __init__(self, http: aiohttp.ClientSession) -> None:
        self.http = http

    async def apply(self, config: Object, manager: str, code: int = 200, **query: str) -> Object:
        params = {"fieldManager": manager, **query}
        headers = {"Content-Type": APPLY_PATCH}
        async with self.http.patch(
            f"{STATEFUL_SETS}/zk", data=json.dumps(config), headers=headers, params=params
        ) as reply:
            body = await reply.json()
            assert reply.status == code, body
            return body

    async def patch(self, body: Object, manager: str = "", path: str = "zk") -> Object:
        params = {"fieldManager": manager} if manager else {}
        headers = {"Content-Type": MERGE_PATCH}
        async with self.http.patch(
            f"{STATEFUL_SETS}/{path}", data=json.dumps(body), headers=headers, params=params
        ) as reply:
            patched = await reply.json()
            assert reply.status == 200, patched
            return patched


@pytest.fixture
def client(http: aiohttp.ClientSession) -> StatefulSetClient:
    return StatefulSetClient(http)


def fields_by_owner(obj: Object) -> dict[tuple[str, str], Object]:
    """Return the owned fields by (manager, operation)."""
    entries = obj["metadata"].get("managedFields", [])
    assert all(entry["apiVersion"] == "apps/v1" and entry["fieldsType"] == "FieldsV1" for entry in entries)
    return {(entry["manager"], entry["operation"]): entry["fieldsV1"] for entry in entries}


def container_names(obj: Object) -> list[str]:
    return [container["name"] for container in obj["spec"]["template"]["spec"]["containers"]]


async def test_applier_owns_applied_fields_but_not_defaults(client: StatefulSetClient) -> None:
    created = await client.apply(make_stateful_set(ZK_CONTAINER, replicas=3), "deploy", 201)
    assert created["spec"]["podManagementPolicy"] == "OrderedReady"
    (fields,) = fields_by_owner(created).values()
    assert fields == {
        "f:spec": {
            "f:replicas": {},
            "f:selector": {},
            "f:serviceName": {},
            "f:template": {
                "f:metadata": {"f:labels": {"f:app": {}}},
                "f:spec": {"f:containers": {'k:{"name":"zookeeper"}': {".": {}, "f:name": {}, "f:image": {}}}},
            },
        }
    }


async def test_identical_apply_changes_nothing(client: StatefulSetClient) -> None:
    created = await client.apply(make_stateful_set(ZK_CONTAINER, replicas=3), "deploy", 201)
    assert await client.apply(make_stateful_set(ZK_CONTAINER, replicas=3), "deploy") == created


async def test_conflict_names_field_and_owner(client: StatefulSetClient) -> None:
    await client.apply(make_stateful_set(ZK_CONTAINER, replicas=3), "deploy", 201)
    scaled = await client.patch({"spec": {"replicas": 5}}, "kubectl-scale")
    assert fields_by_owner(scaled)["kubectl-scale", "Update"] == {"f:spec": {"f:replicas": {}}}
    status = await client.apply(make_stateful_set(ZK_CONTAINER, replicas=3), "deploy", 409)
    conflict = 'conflict with "kubectl-scale" using apps/v1'
    assert status["reason"] == "Conflict"
    assert status["message"] == f"Apply failed with 1 conflict: {conflict}: .spec.replicas"
    assert status["details"]["causes"] == [
        {"reason": "FieldManagerConflict", "message": conflict, "field": ".spec.replicas"}
    ]


async def test_force_takes_ownership_of_field(client: StatefulSetClient) -> None:
    await client.apply(make_stateful_set(ZK_CONTAINER, replicas=3), "deploy", 201)
    await client.patch({"spec": {"replicas": 5}}, "kubectl-scale")
    forced = await client.apply(make_stateful_set(ZK_CONTAINER, replicas=3), "deploy", force="true")
    assert forced["spec"]["replicas"] == 3
    assert set(fields_by_owner(forced)) == {("deploy", "Apply")}


async def test_multiple_conflicts_are_grouped_by_manager(client: StatefulSetClient) -> None:
    await client.apply(make_stateful_set(ZK_CONTAINER, SIDECAR, replicas=3), "deploy", 201)
    changed = make_stateful_set({**ZK_CONTAINER, "image": "zookeeper:3.8"}, replicas=4)
    status = await client.apply(changed, "other", 409)
    image = '.spec.template.spec.containers[name="zookeeper"].image'
    assert status["message"] == f'Apply failed with 2 conflicts: conflicts with "deploy":\n- .spec.replicas\n- {image}'


async def test_managers_share_field_while_values_agree(client: StatefulSetClient) -> None:
    await client.apply(make_stateful_set(ZK_CONTAINER, replicas=3), "deploy", 201)
    shared = await client.apply(make_stateful_set(ZK_CONTAINER, replicas=3), "other")
    assert [fields["f:spec"]["f:replicas"] for fields in fields_by_owner(shared).values()] == [{}, {}]
    # One manager gives up the field, and the other still owns it.
    applied = await client.apply(make_stateful_set(ZK_CONTAINER), "other")
    assert applied["spec"]["replicas"] == 3
    assert "f:replicas" not in fields_by_owner(applied)["other", "Apply"]["f:spec"]


async def test_field_is_removed_when_last_owner_drops_it(client: StatefulSetClient) -> None:
    await client.apply(make_stateful_set({**ZK_CONTAINER, "args": ["a"]}, SIDECAR, replicas=3), "deploy", 201)
    applied = await client.apply(make_stateful_set(ZK_CONTAINER), "deploy")
    assert container_names(applied) == ["zookeeper"]
    assert "args" not in applied["spec"]["template"]["spec"]["containers"][0]
    assert applied["spec"]["replicas"] == 1, "the field must revert to its default"


async def test_list_item_remains_while_any_manager_owns_part_of_it(client: StatefulSetClient) -> None:
    await client.apply(make_stateful_set(ZK_CONTAINER, SIDECAR), "deploy", 201)
    await client.apply(make_stateful_set(ZK_CONTAINER, {**SIDECAR, "args": ["b"]}), "other")
    applied = await client.apply(make_stateful_set(ZK_CONTAINER), "deploy")
    assert container_names(applied) == ["zookeeper", "side"]
    pruned = await client.apply(make_stateful_set(ZK_CONTAINER), "other")
    assert container_names(pruned) == ["zookeeper"]


async def test_list_items_are_identified_by_all_keys(client: StatefulSetClient) -> None:
    ports = [{"containerPort": 2181}, {"containerPort": 2181, "protocol": "UDP"}]
    created = await client.apply(make_stateful_set({**ZK_CONTAINER, "ports": ports}), "deploy", 201)
    fields = fields_by_owner(created)["deploy", "Apply"]["f:spec"]["f:template"]["f:spec"]["f:containers"]
    assert list(fields['k:{"name":"zookeeper"}']["f:ports"]) == [
        'k:{"containerPort":2181,"protocol":"TCP"}',
        'k:{"containerPort":2181,"protocol":"UDP"}',
    ]
    duplicated = make_stateful_set({**ZK_CONTAINER, "ports": [{"containerPort": 2181}, {"containerPort": 2181}]})
    status = await client.apply(duplicated, "deploy", 500)
    assert 'duplicate entries for key [containerPort=2181,protocol="TCP"]' in status["message"]


async def test_dry_run_stores_nothing(client: StatefulSetClient, store: ObjectStore) -> None:
    dry_run = await client.apply(make_stateful_set(ZK_CONTAINER, replicas=3), "deploy", 201, dryRun="All")
    assert dry_run["spec"]["podManagementPolicy"] == "OrderedReady"
    assert store.find("statefulsets.apps", "default", "zk") is None
    created = await client.apply(make_stateful_set(ZK_CONTAINER, replicas=3), "deploy", 201)
    dry_run = await client.apply(make_stateful_set(ZK_CONTAINER, replicas=5), "deploy", dryRun="All")
    assert (dry_run["spec"]["replicas"], dry_run["metadata"]["generation"]) == (5, 2)
    assert store.get("statefulsets.apps", "default", "zk") == created
    await client.patch({"spec": {"replicas": 4}}, "kubectl-scale")
    await client.apply(make_stateful_set(ZK_CONTAINER, replicas=5), "deploy", 409, dryRun="All")


async def test_status_subresource_has_separate_owners(client: StatefulSetClient) -> None:
    await client.apply(make_stateful_set(ZK_CONTAINER, replicas=3), "deploy", 201)
    patched = await client.patch({"status": {"readyReplicas": 2}}, "controller", "zk/status")
    entry = next(entry for entry in patched["metadata"]["managedFields"] if entry["manager"] == "controller")
    assert (entry["subresource"], entry["fieldsV1"]) == ("status", {"f:status": {"f:readyReplicas": {}}})
    config = {**make_stateful_set(ZK_CONTAINER, replicas=3), "status": {"readyReplicas": 9}}
    assert (await client.apply(config, "deploy"))["status"]["readyReplicas"] == 2


async def test_untracked_fields_belong_to_before_first_apply(client: StatefulSetClient, store: ObjectStore) -> None:
    store.create("statefulsets.apps", make_stateful_set(ZK_CONTAINER, replicas=3))
    status = await client.apply(make_stateful_set(ZK_CONTAINER, replicas=4), "deploy", 409)
    assert 'conflict with "before-first-apply" using apps/v1' in status["message"]


async def test_kubectl_takes_over_unchanged_client_side_applied_fields(
    client: StatefulSetClient, store: ObjectStore
) -> None:
    last_applied = json.dumps(make_stateful_set(ZK_CONTAINER, replicas=3))
    annotated = {"name": "zk", "annotations": {"kubectl.kubernetes.io/last-applied-configuration": last_applied}}
    store.create("statefulsets.apps", {**make_stateful_set(ZK_CONTAINER, replicas=3), "metadata": annotated})
    await client.apply(make_stateful_set(ZK_CONTAINER, replicas=4), "deploy", 409)
    migrated = await client.apply(make_stateful_set(ZK_CONTAINER, replicas=4), "kubectl")
    assert migrated["spec"]["replicas"] == 4
    new_last_applied = json.loads(
        migrated["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"]
    )
    assert new_last_applied["spec"]["replicas"] == 4
    # After another manager's change, the field differs from the last applied configuration.
    await client.patch({"spec": {"replicas": 5}}, "kubectl-scale")
    await client.apply(make_stateful_set(ZK_CONTAINER, replicas=4), "kubectl", 409)


@pytest.mark.parametrize(
    ("change", "query", "code", "message"),
    [
        ({}, {"fieldManager": ""}, 422, 'PatchOptions.meta.k8s.io "" is invalid: fieldManager: Required value'),
        ({"metadata": {"name": "zk", "managedFields": []}}, {}, 400, "metadata.managedFields must be nil"),
        ({"metadata": {"name": "other"}}, {}, 400, "the name of the object (other) does not match"),
        ({"apiVersion": "apps/v2"}, {}, 400, "Incorrect version specified in apply patch"),
        ({"spec": {"nonsense": 1}}, {}, 500, "(default/zk; apps/v1, Kind=StatefulSet): .spec.nonsense: field not decl"),
        (
            {"spec": {"replicas": "three"}},
            {},
            400,
            "cannot unmarshal string into Go struct field StatefulSetSpec.spec.",
        ),
    ],
)
async def test_invalid_apply_is_rejected(
    client: StatefulSetClient, change: Object, query: dict[str, str], code: int, message: str
) -> None:
    config = {**make_stateful_set(ZK_CONTAINER), **change}
    status = await client.apply(config, query.get("fieldManager", "deploy"), code)
    assert message in status["message"]


async def test_force_is_rejected_for_non_apply_patch(http: aiohttp.ClientSession) -> None:
    headers = {"Content-Type": MERGE_PATCH}
    async with http.patch("/api/v1/nodes/node-1?force=true", data="{}", headers=headers) as reply:
        assert reply.status == 422
        assert "force: Forbidden: may not be specified for non-apply patch" in (await reply.json())["message"]


async def test_update_owns_changed_fields_and_creator_owns_defaults(client: StatefulSetClient) -> None:
    headers = {"User-Agent": "kubectl-create/v1"}
    async with client.http.post(
        STATEFUL_SETS, json=make_stateful_set(ZK_CONTAINER, replicas=3), headers=headers
    ) as reply:
        created = await reply.json()
    assert fields_by_owner(created)["kubectl-create", "Update"]["f:spec"]["f:podManagementPolicy"] == {}
    await client.patch({"spec": {"replicas": 5}}, "kubectl", "zk/scale")
    async with client.http.get(f"{STATEFUL_SETS}/zk") as reply:
        entries = {entry["manager"]: entry for entry in (await reply.json())["metadata"]["managedFields"]}
    assert entries["kubectl"]["fieldsV1"] == {"f:spec": {"f:replicas": {}}}
    assert entries["kubectl"]["subresource"] == "scale"
    assert "f:replicas" not in entries["kubectl-create"]["fieldsV1"]["f:spec"]


async def test_yaml_apply_conflicts_with_update_by_same_manager(http: aiohttp.ClientSession) -> None:
    path = "/api/v1/namespaces/default/configmaps/cm?fieldManager=us"
    body = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: cm}\ndata: {a: '1'}\n"
    async with http.patch(path, data=body, headers={"Content-Type": APPLY_PATCH}) as reply:
        assert (reply.status, (await reply.json())["data"]) == (201, {"a": "1"})
    # The same manager name with another operation counts as another owner.
    async with http.patch(path, json={"data": {"a": "3"}}, headers={"Content-Type": MERGE_PATCH}) as reply:
        assert reply.status == 200
    async with http.patch(path, data=body, headers={"Content-Type": APPLY_PATCH}) as reply:
        status = await reply.json()
        assert status["message"] == 'Apply failed with 1 conflict: conflict with "us" using v1: .data.a'
