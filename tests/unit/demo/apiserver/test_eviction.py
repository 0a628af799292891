"""Tests of the eviction subresource: each response of the real handler, and its effect on the PDB and the pod."""

from collections.abc import Awaitable, Callable
from typing import Any

import aiohttp
import pytest

from tests.unit.demo.conftest import PDB, Object
from zktui.demo.apiserver.server import ApiServer
from zktui.demo.storage.store import ObjectStore

PDB_VIOLATION_MESSAGE = "Cannot evict pod as it would violate the pod's disruption budget."
Evict = Callable[..., Awaitable[tuple[int, Object, str | None]]]


@pytest.fixture
def evict(http: aiohttp.ClientSession) -> Evict:
    """Provide `await evict(pod, query="", **delete_options)`, which returns the code, body and Retry-After."""

    async def evict(name: str, query: str = "", **options: Any) -> tuple[int, Object, str | None]:
        body: Object = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        if options:
            body["deleteOptions"] = options
        path = f"/api/v1/namespaces/default/pods/{name}/eviction{query}"
        async with http.post(path, json=body) as reply:
            return reply.status, await reply.json(), reply.headers.get("Retry-After")

    return evict


def get_pdb_status(store: ObjectStore, name: str = "zk-pdb") -> Object:
    return store.get(PDB, "default", name)["status"]


async def test_allowed_eviction_decrements_disruptions_allowed(evict: Evict, store: ObjectStore) -> None:
    code, body, _ = await evict("zk-0")
    assert code == 201
    assert body == {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": 201}
    pod = store.get("pods", "default", "zk-0")
    assert "deletionTimestamp" in pod["metadata"]
    target = next(condition for condition in pod["status"]["conditions"] if condition["type"] == "DisruptionTarget")
    assert (target["status"], target["reason"]) == ("True", "EvictionByEvictionAPI")
    budget = get_pdb_status(store)
    assert budget["disruptionsAllowed"] == 0
    assert list(budget["disruptedPods"]) == ["zk-0"]
    allowed = next(condition for condition in budget["conditions"] if condition["type"] == "DisruptionAllowed")
    assert (allowed["status"], allowed["reason"]) == ("False", "InsufficientPods")


async def test_eviction_is_rejected_when_pdb_allows_no_disruptions(
    evict: Evict, store: ObjectStore, pdb_status_setter: Callable[..., None]
) -> None:
    pdb_status_setter(store, disruptionsAllowed=0, currentHealthy=2)
    code, body, retry_after = await evict("zk-0")
    assert code == 429
    assert retry_after is None
    assert body["reason"] == "TooManyRequests"
    assert body["message"] == PDB_VIOLATION_MESSAGE
    cause = "The disruption budget zk-pdb needs 2 healthy pods and has 2 currently"
    assert body["details"] == {"causes": [{"reason": "DisruptionBudget", "message": cause}]}
    assert "deletionTimestamp" not in store.get("pods", "default", "zk-0")["metadata"]


@pytest.mark.parametrize(
    ("condition", "message"),
    [
        (
            {"reason": "SyncFailed", "message": "no controller found"},
            "The disruption budget zk-pdb does not allow evicting pods currently because it failed sync: "
            "no controller found",
        ),
        (
            {"reason": "InsufficientPods", "message": "too few"},
            "The disruption budget zk-pdb does not allow evicting pods currently (InsufficientPods): too few",
        ),
        (None, "The disruption budget zk-pdb does not allow evicting pods currently"),
    ],
)
async def test_rejection_cause_reports_pdb_condition(
    evict: Evict, store: ObjectStore, pdb_status_setter: Callable[..., None], condition: Object | None, message: str
) -> None:
    conditions = [{"type": "DisruptionAllowed", "status": "False", **condition}] if condition else []
    pdb_status_setter(store, disruptionsAllowed=0, conditions=conditions)
    _, body, _ = await evict("zk-0")
    assert body["details"]["causes"][0]["message"] == message


async def test_stale_pdb_status_returns_429_with_retry_after(
    evict: Evict, store: ObjectStore, pdb_status_setter: Callable[..., None]
) -> None:
    pdb_status_setter(store, observedGeneration=0)
    code, body, retry_after = await evict("zk-0")
    assert (code, retry_after) == (429, "10")
    assert body["details"]["retryAfterSeconds"] == 10
    cause = "The disruption budget zk-pdb is still being processed by the server."
    assert body["details"]["causes"] == [{"reason": "DisruptionBudget", "message": cause}]


async def test_negative_disruptions_allowed_is_forbidden(
    evict: Evict, store: ObjectStore, pdb_status_setter: Callable[..., None]
) -> None:
    pdb_status_setter(store, disruptionsAllowed=-1)
    code, body, _ = await evict("zk-0")
    assert (code, body["reason"]) == (403, "Forbidden")
    assert body["message"] == 'poddisruptionbudget.policy "zk-pdb" is forbidden: pdb disruptions allowed is negative'


async def test_too_many_disrupted_pods_is_forbidden(
    evict: Evict, store: ObjectStore, pdb_status_setter: Callable[..., None]
) -> None:
    pdb_status_setter(store, disruptedPods={f"pod-{number}": "2026-01-01T00:00:00Z" for number in range(2001)})
    code, body, _ = await evict("zk-0")
    assert code == 403
    assert "DisruptedPods map too big" in body["message"]


async def test_pod_with_two_pdbs_returns_500(evict: Evict, store: ObjectStore) -> None:
    selector = {"matchLabels": {"app": "zk"}}
    store.create(PDB, {"metadata": {"name": "second"}, "spec": {"minAvailable": 1, "selector": selector}})
    code, body, _ = await evict("zk-0")
    assert code == 500
    assert body["message"] == (
        "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."
    )
    assert "reason" not in body


async def test_empty_selector_matches_all_pods_and_missing_selector_none(evict: Evict, store: ObjectStore) -> None:
    store.create(PDB, {"metadata": {"name": "second"}, "spec": {"minAvailable": 1}})
    assert (await evict("zk-1"))[0] == 201
    store.create(PDB, {"metadata": {"name": "third"}, "spec": {"minAvailable": 1, "selector": {}}})
    assert (await evict("zk-0"))[0] == 500


async def test_pod_without_pdb_is_evicted(evict: Evict, store: ObjectStore) -> None:
    store.delete(PDB, "default", "zk-pdb")
    assert (await evict("zk-0"))[0] == 201


@pytest.mark.parametrize(
    ("policy", "healthy", "desired", "code"),
    [
        (None, 2, 2, 201),  # enough other pods are healthy, so the unready pod can be evicted
        (None, 1, 2, 429),
        (None, 0, 0, 429),  # the rule applies only if desiredHealthy is above zero
        ("IfHealthyBudget", 1, 2, 429),
        ("AlwaysAllow", 0, 2, 201),
    ],
)
async def test_unready_pod_follows_unhealthy_pod_eviction_policy(
    evict: Evict,
    store: ObjectStore,
    pdb_status_setter: Callable[..., None],
    make_member: Callable[..., Object],
    policy: str | None,
    healthy: int,
    desired: int,
    code: int,
) -> None:
    store.create("pods", make_member("zk-9", "node-4", ready=False))
    if policy:
        store.modify(PDB, "default", "zk-pdb", lambda pdb: pdb["spec"].update(unhealthyPodEvictionPolicy=policy))
    pdb_status_setter(store, disruptionsAllowed=0, currentHealthy=healthy, desiredHealthy=desired, observedGeneration=2)
    assert (await evict("zk-9"))[0] == code
    assert get_pdb_status(store)["disruptionsAllowed"] == 0
    assert not get_pdb_status(store).get("disruptedPods")


@pytest.mark.parametrize("phase", ["Pending", "Failed", "Succeeded"])
async def test_pod_that_is_not_running_bypasses_pdb(
    evict: Evict,
    store: ObjectStore,
    pdb_status_setter: Callable[..., None],
    make_member: Callable[..., Object],
    phase: str,
) -> None:
    store.create("pods", make_member("zk-9", "node-4", phase=phase))
    pdb_status_setter(store, disruptionsAllowed=0)
    assert (await evict("zk-9"))[0] == 201
    assert not get_pdb_status(store).get("disruptedPods")


async def test_evicting_terminating_pod_succeeds_again(evict: Evict, store: ObjectStore) -> None:
    assert (await evict("zk-0"))[0] == 201
    deletion_timestamp = store.get("pods", "default", "zk-0")["metadata"]["deletionTimestamp"]
    assert (await evict("zk-0"))[0] == 201
    assert store.get("pods", "default", "zk-0")["metadata"]["deletionTimestamp"] == deletion_timestamp


async def test_wrong_uid_conflicts_but_still_consumes_disruption(evict: Evict, store: ObjectStore) -> None:
    uid = store.get("pods", "default", "zk-0")["metadata"]["uid"]
    code, body, _ = await evict("zk-0", preconditions={"uid": "other"})
    assert (code, body["reason"]) == (409, "Conflict")
    assert body["message"] == (
        'Operation cannot be fulfilled on Pod "zk-0": the UID in the precondition (other) does not match the UID '
        f"in record ({uid}). The object might have been deleted and then recreated"
    )
    assert "deletionTimestamp" not in store.get("pods", "default", "zk-0")["metadata"]
    assert list(get_pdb_status(store)["disruptedPods"]) == ["zk-0"]
    # The PDB has no disruptions left, so the server reports that instead of the wrong UID.
    assert (await evict("zk-0", preconditions={"uid": "other"}))[0] == 429


async def test_matching_uid_precondition_allows_eviction(evict: Evict, store: ObjectStore) -> None:
    uid = store.get("pods", "default", "zk-0")["metadata"]["uid"]
    assert (await evict("zk-0", preconditions={"uid": uid}))[0] == 201


async def test_evicting_missing_pod_returns_404(evict: Evict) -> None:
    code, body, _ = await evict("zk-9")
    assert (code, body["message"]) == (404, 'pods "zk-9" not found')


async def test_dry_run_changes_nothing(
    evict: Evict, store: ObjectStore, pdb_status_setter: Callable[..., None]
) -> None:
    before = store.version
    assert (await evict("zk-0", dryRun=["All"]))[0] == 201
    assert (await evict("zk-0", "?dryRun=All"))[0] == 201
    assert store.version == before
    pdb_status_setter(store, disruptionsAllowed=0, currentHealthy=2)
    assert (await evict("zk-0", dryRun=["All"]))[0] == 429


async def test_eviction_honors_grace_period(evict: Evict, store: ObjectStore) -> None:
    assert (await evict("zk-0", gracePeriodSeconds=7))[0] == 201
    assert store.get("pods", "default", "zk-0")["metadata"]["deletionGracePeriodSeconds"] == 7


async def test_eviction_name_must_match_url(http: aiohttp.ClientSession) -> None:
    body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "zk-1"}}
    async with http.post("/api/v1/namespaces/default/pods/zk-0/eviction", json=body) as reply:
        assert reply.status == 400
        assert (await reply.json())["message"] == "name in URL does not match name in Eviction object"


async def test_eviction_without_permission_is_forbidden(evict: Evict, server: ApiServer, store: ObjectStore) -> None:
    server.deny("create", "pods/eviction")
    code, body, _ = await evict("zk-0")
    assert (code, body["reason"]) == (403, "Forbidden")
    assert body["message"] == (
        'pods "zk-0" is forbidden: User "zktui-demo" cannot create resource "pods/eviction" in API group "" in '
        'the namespace "default"'
    )
    assert "causes" not in body["details"]
    assert "deletionTimestamp" not in store.get("pods", "default", "zk-0")["metadata"]
    server.allow("create", "pods/eviction")
    assert (await evict("zk-0"))[0] == 201
