"""Edge cases of how a PDB allows or denies evictions, tested with single evictions of sleeper pods."""

import asyncio
import uuid
from collections.abc import Awaitable, Callable, Generator
from typing import Any

import pytest

from tests.scenarios.api import PDB_DENIAL_MESSAGE, ApiResponse, RawApiClient
from tests.scenarios.cluster import CLUSTER_KIND, ScenarioCluster, wait_for
from tests.scenarios.sleeper_pods import LABELS, SleeperPods, make_sleeper_spec
from zktui.clients.kube.connect import ClusterConnection, connect
from zktui.core.interfaces import EvictionReceipt, Rejection, Success
from zktui.core.kube.objects import DisruptionBudget, PodKey

pytestmark = [pytest.mark.kwok, pytest.mark.real]

UNKNOWN_UID = "00000000-0000-4000-8000-000000000000"


@pytest.fixture(scope="module")
def shared_sleepers(cluster: ScenarioCluster) -> Generator[SleeperPods]:
    api = RawApiClient(cluster.kubeconfig)
    sleepers = SleeperPods(api, simulated=CLUSTER_KIND == "kwok")
    try:
        yield sleepers
    finally:
        sleepers.delete()
        api.close()


@pytest.fixture
def sleepers(shared_sleepers: SleeperPods) -> Generator[SleeperPods]:
    """Three Ready sleepers and no PDB, both before and after the test."""
    yield shared_sleepers
    shared_sleepers.delete_budgets()
    shared_sleepers.set_all_ready()


def call_client[T](cluster: ScenarioCluster, request: Callable[[ClusterConnection], Awaitable[T]]) -> T:
    """Send a request through zktui's own client, which must be able to decode the server's response."""
    connection = connect(str(cluster.kubeconfig))

    async def send() -> T:
        return await request(connection)

    try:
        return asyncio.run(send())
    finally:
        connection.close()


def assert_blocked(response: ApiResponse, cause: str) -> None:
    assert response.code == 429, response
    assert (response.body["reason"], response.body["message"]) == ("TooManyRequests", PDB_DENIAL_MESSAGE)
    assert response.causes == [("DisruptionBudget", cause)]


@pytest.mark.parametrize(
    ("spec", "desired", "allowed"),
    [
        ({"minAvailable": 2}, 2, 1),
        ({"minAvailable": 3}, 3, 0),
        ({"minAvailable": 5}, 5, 0),
        ({"minAvailable": "50%"}, 2, 1),  # 1.5, rounded up
        ({"minAvailable": "67%"}, 3, 0),  # 2.01, rounded up
        ({"maxUnavailable": 0}, 3, 0),
        ({"maxUnavailable": 5}, 0, 3),
        ({"maxUnavailable": "1%"}, 2, 1),  # rounded up as well, so never zero
        ({"maxUnavailable": "34%"}, 1, 2),
        ({"maxUnavailable": "100%"}, 0, 3),
    ],
    ids=str,
)
def test_pdb_status_follows_counts_and_percentages(
    sleepers: SleeperPods, spec: dict[str, Any], desired: int, allowed: int
) -> None:
    assert sleepers.create_budget("edge", **spec).code == 201
    sleepers.wait_for_budget(
        "edge", expectedPods=3, currentHealthy=3, desiredHealthy=desired, disruptionsAllowed=allowed
    )
    response = sleepers.evict("sleep-0", dry_run=True)
    if allowed:
        assert response.code == 201, response
        assert response.body["status"] == "Success"
    else:
        assert_blocked(response, f"The disruption budget edge needs {desired} healthy pods and has 3 currently")
    assert sleepers.get_budget("edge")["status"]["disruptionsAllowed"] == allowed, "a dry run consumes no disruption"


@pytest.mark.sample
def test_eviction_blocks_next_one_until_replacement_is_ready(sleepers: SleeperPods, cluster: ScenarioCluster) -> None:
    """Also check that zktui's client decodes the denial and the receipt correctly."""
    assert sleepers.create_budget("edge", maxUnavailable=1).code == 201
    sleepers.wait_for_budget("edge", disruptionsAllowed=1)
    uid = sleepers.get_uid("sleep-0")
    assert sleepers.evict("sleep-0", uid).code == 201
    pod = PodKey(sleepers.namespace, "sleep-1", sleepers.get_uid("sleep-1"))
    response = call_client(cluster, lambda connection: connection.cluster.evict(pod))
    assert isinstance(response, Rejection)
    assert (response.code, response.reason, response.message) == (429, "TooManyRequests", PDB_DENIAL_MESSAGE)
    assert response.has_cause("DisruptionBudget")
    sleepers.wait_for_replacement("sleep-0", uid)
    sleepers.wait_for_budget("edge", disruptionsAllowed=0, currentHealthy=2)
    sleepers.set_all_ready()
    sleepers.wait_for_budget("edge", disruptionsAllowed=1, currentHealthy=3)
    accepted = call_client(cluster, lambda connection: connection.cluster.evict(pod))
    assert isinstance(accepted, Success)
    assert isinstance(accepted.value, EvictionReceipt)
    sleepers.wait_for_replacement("sleep-1", pod.uid)


@pytest.mark.parametrize("policy", [None, "IfHealthyBudget", "AlwaysAllow"])
def test_unready_pod_eviction_follows_policy(sleepers: SleeperPods, policy: str | None) -> None:
    """An unready pod can be evicted while enough others are healthy, and otherwise only under AlwaysAllow."""
    policy_spec: dict[str, Any] = {} if policy is None else {"unhealthyPodEvictionPolicy": policy}
    assert sleepers.create_budget("edge", maxUnavailable=1, **policy_spec).code == 201
    sleepers.set_ready("sleep-0", False)
    sleepers.wait_for_budget("edge", disruptionsAllowed=0, currentHealthy=2, desiredHealthy=2)
    assert_blocked(
        sleepers.evict("sleep-1", dry_run=True), "The disruption budget edge needs 2 healthy pods and has 2 currently"
    )
    assert sleepers.evict("sleep-0", dry_run=True).code == 201

    sleepers.set_ready("sleep-1", False)
    sleepers.wait_for_budget("edge", disruptionsAllowed=0, currentHealthy=1, desiredHealthy=2)
    response = sleepers.evict("sleep-0")
    if policy == "AlwaysAllow":
        assert response.code == 201, response
        assert "disruptedPods" not in sleepers.get_budget("edge")["status"], "an unready pod consumes no disruption"
    else:
        assert_blocked(response, "The disruption budget edge needs 2 healthy pods and has 1 currently")
    assert_blocked(
        sleepers.evict("sleep-2", dry_run=True), "The disruption budget edge needs 2 healthy pods and has 1 currently"
    )


def test_eviction_fails_with_500_under_two_pdbs(sleepers: SleeperPods) -> None:
    assert sleepers.create_budget("edge", maxUnavailable=1).code == 201
    assert sleepers.create_budget("other", maxUnavailable=3).code == 201
    for name in ("edge", "other"):
        sleepers.wait_for_budget(name, currentHealthy=3)
    response = sleepers.evict("sleep-0", sleepers.get_uid("sleep-0"))
    assert response.code == 500, response
    message = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."
    assert response.body["message"] == message
    assert sleepers.is_ready("sleep-0")


def test_pod_without_matching_pdb_can_be_evicted(sleepers: SleeperPods) -> None:
    assert sleepers.create_budget("stranger", {"app": "another"}, maxUnavailable=0).code == 201
    for name in sleepers.names:
        assert sleepers.evict(name, dry_run=True).code == 201


def test_pdb_rejects_both_min_available_and_max_unavailable(sleepers: SleeperPods) -> None:
    response = sleepers.create_budget("edge", minAvailable=1, maxUnavailable=1)
    assert (response.code, response.body["reason"]) == (422, "Invalid"), response
    assert "minAvailable and maxUnavailable cannot be both set" in response.body["message"]


def test_pdb_with_unobserved_generation_blocks_eviction(sleepers: SleeperPods, cluster: ScenarioCluster) -> None:
    """The controller cannot sync the PDB as long as one of its pods has an owner without a scale subresource."""
    api, namespace_path = sleepers.api, f"/api/v1/namespaces/{sleepers.namespace}"
    owner = api.create(f"{namespace_path}/configmaps", {"metadata": {"name": "owner"}})["metadata"]
    reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["uid"], "controller": True}
    metadata = {"name": "odd", "labels": {"app": "odd"}, "ownerReferences": [reference]}
    api.create(f"{namespace_path}/pods", {"metadata": metadata, "spec": make_sleeper_spec()})
    try:
        wait_for("the odd pod to be Ready", lambda: sleepers.is_ready("odd"))
        assert sleepers.create_budget("edge", {"app": "odd"}, minAvailable=0).code == 201
        sleepers.wait_for_budget("edge", disruptionsAllowed=1, currentHealthy=1)
        assert sleepers.evict("odd", dry_run=True).code == 201
        sleepers.patch_budget("edge", minAvailable=None, maxUnavailable="50%")
        assert_blocked(
            sleepers.evict("odd", dry_run=True), "The disruption budget edge is still being processed by the server."
        )

        def find_sync_failure() -> Any | None:
            budget = sleepers.get_budget("edge")
            (condition,) = budget["status"]["conditions"]
            return budget if condition["reason"] == "SyncFailed" else None

        budget = wait_for("the SyncFailed condition", find_sync_failure)
        assert budget["status"]["disruptionsAllowed"] == 0
        assert (budget["status"]["observedGeneration"], budget["metadata"]["generation"]) == (1, 2)
        assert budget["status"]["conditions"][0]["message"] == "configmaps does not implement the scale subresource"
        response = sleepers.evict("odd", dry_run=True)
        assert_blocked(response, "The disruption budget edge is still being processed by the server.")
        assert response.headers["retry-after"] == "10"
        (decoded,) = call_client(cluster, lambda connection: list_budgets(connection, sleepers.namespace))
        assert (decoded.observed_generation, decoded.generation, decoded.disruptions_allowed) == (1, 2, 0)
    finally:
        api.delete(f"{namespace_path}/pods/odd", 0)
        api.delete(f"{namespace_path}/configmaps/owner")
        api.wait_for_deletion(f"{namespace_path}/pods/odd")


async def list_budgets(connection: ClusterConnection, namespace: str) -> tuple[DisruptionBudget, ...]:
    response = await connection.cluster.list_budgets(namespace)
    assert isinstance(response, Success)
    return response.value


def test_failed_uid_precondition_still_consumes_disruption(sleepers: SleeperPods) -> None:
    """The eviction gets a 409 and the pod remains, but the PDB counts it as disrupted for two minutes."""
    assert sleepers.create_budget("edge", maxUnavailable=1).code == 201
    sleepers.wait_for_budget("edge", disruptionsAllowed=1)
    uid = sleepers.get_uid("sleep-0")
    response = sleepers.evict("sleep-0", UNKNOWN_UID)
    assert (response.code, response.body["reason"]) == (409, "Conflict"), response
    assert UNKNOWN_UID in response.body["message"]
    assert uid in response.body["message"]
    budget = sleepers.wait_for_budget("edge", disruptionsAllowed=0, currentHealthy=2)
    assert list(budget["status"]["disruptedPods"]) == ["sleep-0"]
    assert_blocked(
        sleepers.evict("sleep-1", dry_run=True), "The disruption budget edge needs 2 healthy pods and has 2 currently"
    )
    # While the PDB allows no disruptions, the UID precondition is not checked.
    assert sleepers.evict("sleep-0", UNKNOWN_UID).code == 429
    assert sleepers.get_uid("sleep-0") == uid
    assert sleepers.is_ready("sleep-0")


def test_evicting_terminating_pod_again_has_no_effect(sleepers: SleeperPods) -> None:
    """Each further eviction during the grace period succeeds, changes nothing, and consumes no disruption."""
    api, name = sleepers.api, f"slow-{uuid.uuid4().hex[:4]}"
    metadata = {"name": name, "labels": {"app": "slow"}}
    api.create(
        f"/api/v1/namespaces/{sleepers.namespace}/pods", {"metadata": metadata, "spec": make_sleeper_spec(grace=20)}
    )
    try:
        wait_for(f"{name} to be Ready", lambda: sleepers.is_ready(name))
        assert sleepers.create_budget("edge", {"app": "slow"}, minAvailable=0).code == 201
        sleepers.wait_for_budget("edge", disruptionsAllowed=1)
        uid = sleepers.get_uid(name)
        assert sleepers.evict(name, uid).code == 201
        pod = sleepers.get_pod(name)
        assert pod["metadata"]["deletionGracePeriodSeconds"] == 20
        assert any(c["type"] == "DisruptionTarget" and c["status"] == "True" for c in pod["status"]["conditions"])
        sleepers.wait_for_budget("edge", currentHealthy=0, disruptionsAllowed=0)
        for _ in range(2):
            assert sleepers.evict(name, uid).code == 201
        assert sleepers.evict(name).code == 201
        assert sleepers.evict(name, UNKNOWN_UID).code == 409
        metadata_after = sleepers.get_pod(name)["metadata"]
        assert metadata_after["deletionTimestamp"] == pod["metadata"]["deletionTimestamp"]
        assert "disruptedPods" not in sleepers.get_budget("edge")["status"]
    finally:
        api.delete(sleepers.get_pod_path(name), 0)
        api.wait_for_deletion(sleepers.get_pod_path(name))
    response = sleepers.evict(name)
    assert (response.code, response.body["reason"]) == (404, "NotFound"), response


def test_pending_pod_is_evicted_regardless_of_pdb(sleepers: SleeperPods) -> None:
    api = sleepers.api
    spec = {**make_sleeper_spec(), "nodeSelector": {"kubernetes.io/hostname": "nowhere"}}
    metadata = {"name": "waits", "labels": LABELS}
    api.create(f"/api/v1/namespaces/{sleepers.namespace}/pods", {"metadata": metadata, "spec": spec})
    assert sleepers.create_budget("edge", maxUnavailable=0).code == 201
    # The fourth pod has no owner, so it counts neither as expected nor as healthy.
    sleepers.wait_for_budget("edge", expectedPods=3, currentHealthy=3, disruptionsAllowed=0)
    assert sleepers.get_phase("waits") == "Pending"
    assert sleepers.evict("waits").code == 201
    api.wait_for_deletion(sleepers.get_pod_path("waits"))
