"""The objects that the manifest creates, and the effects of reapplying it and of deleting the StatefulSet."""

import re
import uuid

import pytest

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.waits import (
    MANIFEST,
    PDB_PATH,
    PODS_PATH,
    STATEFUL_SET_PATH,
    get_pod,
    index_members,
    is_rollout_settled,
    kubectl,
    list_events,
    require_kubectl,
    wait_for_healthy,
)
from tests.scenarios.znode_client import ZnodeTestClient

pytestmark = pytest.mark.real

NAMESPACE_PATH = "/api/v1/namespaces/default"
PVCS_PATH = f"{NAMESPACE_PATH}/persistentvolumeclaims"


def test_manifest_creates_services_pdb_pvcs_and_pods(cluster: ScenarioCluster, api: RawApiClient) -> None:
    wait_for_healthy(cluster)
    headless, client = (api.get(f"{NAMESPACE_PATH}/services/{name}")["spec"] for name in ("zk-hs", "zk-cs"))
    assert headless["clusterIP"] == "None"
    assert headless["publishNotReadyAddresses"] is True
    assert re.fullmatch(r"\d+\.\d+\.\d+\.\d+", client["clusterIP"])
    status = api.get(STATEFUL_SET_PATH)["status"]
    assert (status["replicas"], status["readyReplicas"], status["updatedReplicas"]) == (3, 3, 3)
    assert status["currentRevision"] == status["updateRevision"]
    assert api.get(PDB_PATH)["status"]["disruptionsAllowed"] == 1
    claims = {claim["metadata"]["name"]: claim for claim in api.get(PVCS_PATH)["items"]}
    for ordinal in range(3):
        claim = claims[f"datadir-zk-{ordinal}"]
        assert (claim["status"]["phase"], claim["spec"]["accessModes"]) == ("Bound", ["ReadWriteOnce"])
    members = [get_pod(api, f"zk-{ordinal}") for ordinal in range(3)]
    assert len({member["spec"]["nodeName"] for member in members}) == 3, "anti-affinity must spread the members"
    for ordinal, member in enumerate(members):
        assert (member["spec"]["hostname"], member["spec"]["subdomain"]) == (f"zk-{ordinal}", "zk-hs")
        assert member["metadata"]["labels"]["apps.kubernetes.io/pod-index"] == str(ordinal)
        assert member["metadata"]["labels"]["controller-revision-hash"] == status["currentRevision"]
        (owner,) = member["metadata"]["ownerReferences"]
        assert (owner["kind"], owner["name"], owner["controller"]) == ("StatefulSet", "zk", True)


def test_headless_service_has_endpoint_for_each_member(cluster: ScenarioCluster, api: RawApiClient) -> None:
    wait_for_healthy(cluster)
    query = "?labelSelector=kubernetes.io/service-name%3Dzk-hs"
    slices = api.get(f"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices{query}")["items"]
    endpoints = {
        endpoint["hostname"]: endpoint for endpoint_slice in slices for endpoint in endpoint_slice["endpoints"]
    }
    assert sorted(endpoints) == ["zk-0", "zk-1", "zk-2"]
    for name, endpoint in endpoints.items():
        member = get_pod(api, name)
        assert endpoint["addresses"] == [member["status"]["podIP"]]
        assert endpoint["nodeName"] == member["spec"]["nodeName"]
        assert endpoint["conditions"]["ready"] is True


@pytest.mark.sample
def test_reapplying_manifest_replaces_no_pod(cluster: ScenarioCluster, api: RawApiClient) -> None:
    kubectl(cluster, "apply", "-f", str(MANIFEST))
    wait_for("any earlier rollout to finish", lambda: is_rollout_settled(api))
    before = wait_for_healthy(cluster)
    generation = api.get(STATEFUL_SET_PATH)["metadata"]["generation"]
    output = kubectl(cluster, "apply", "-f", str(MANIFEST)).splitlines()
    # kubectl replaces a PDB's selector and the PVC templates as a whole, and reports that as "configured".
    assert output == [
        "service/zk-hs unchanged",
        "service/zk-cs unchanged",
        "poddisruptionbudget.policy/zk-pdb configured",
        "configmap/zk-scripts unchanged",
        "statefulset.apps/zk configured",
    ]
    assert api.get(STATEFUL_SET_PATH)["metadata"]["generation"] == generation
    after = wait_for_healthy(cluster)
    assert {m["pod"]: m["uid"] for m in before["members"]} == {m["pod"]: m["uid"] for m in after["members"]}


def test_pod_and_stateful_set_have_lifecycle_events(cluster: ScenarioCluster, api: RawApiClient) -> None:
    member = index_members(wait_for_healthy(cluster))["zk-0"]
    pod_events = list_events(api, member["uid"])
    assert ("Scheduled", f"Successfully assigned default/zk-0 to {member['node']}") in pod_events
    assert ("Created", "Container created") in pod_events
    assert ("Started", "Container started") in pod_events
    pulled = [message for reason, message in pod_events if reason == "Pulled"]
    assert pulled[0].startswith('Container image "docker.io/library/zookeeper:3.9" already present on machine')
    stateful_set_events = list_events(api, api.get(STATEFUL_SET_PATH)["metadata"]["uid"])
    assert ("SuccessfulCreate", "Create Pod zk-0 in StatefulSet zk successful") in stateful_set_events


def test_recreated_stateful_set_keeps_pvcs_and_data(
    cluster: ScenarioCluster, api: RawApiClient, znodes: ZnodeTestClient
) -> None:
    require_kubectl()
    before = wait_for_healthy(cluster)
    path = f"/kept-{uuid.uuid4().hex[:8]}"
    znodes.create(before["members"][0], path, b"world")
    claims = {claim["metadata"]["name"]: claim["metadata"]["uid"] for claim in api.get(PVCS_PATH)["items"]}

    output = kubectl(cluster, "delete", "statefulset", "zk")
    assert output.splitlines()[0].startswith('statefulset.apps "zk" deleted')
    for ordinal in range(3):
        api.wait_for_deletion(f"{PODS_PATH}/zk-{ordinal}")
    assert {claim["metadata"]["name"]: claim["metadata"]["uid"] for claim in api.get(PVCS_PATH)["items"]} == claims
    result = cluster.zktui("status")
    assert result.code == 3, result
    assert wait_for("the PDB to expect no pods", lambda: api.get(PDB_PATH)["status"]["expectedPods"] == 0)

    assert "statefulset.apps/zk created" in kubectl(cluster, "apply", "-f", str(MANIFEST))
    after = wait_for_healthy(cluster)
    old, new = index_members(before), index_members(after)
    for name, member in new.items():
        assert member["uid"] != old[name]["uid"]
        assert member["myid"] == old[name]["myid"]
        assert znodes.get(member, path) == b"world"
