"""Members that Deployments own are found, and covered by a PDB, although their pods had a label of their own."""

from typing import Any

from msgspec.structs import replace

from tests.unit.core.discovery.builders import NOW, ZOO_CONFIG, ZOO_PODS, make_deployment_pod, make_owner_groups
from zktui.core.discovery.merge_groups import merge_owner_groups
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.labels import parse_selector
from zktui.core.kube.objects import Pod, ReplicaCounts
from zktui.safety.snapshot.collect import read_ensemble_pods
from zktui.safety.snapshot.owner_labels import drop_added_labels

LABELED_PODS = [replace(pod, labels={**pod.labels, "debug": "true"}) for pod in ZOO_PODS]
(MERGED,) = merge_owner_groups(make_owner_groups(LABELED_PODS, ZOO_CONFIG, ZOO_CONFIG, ZOO_CONFIG))
SUCCESSOR = make_deployment_pod("zoo1", "7ff")
STRANGER = make_deployment_pod("web")


class FakeCluster:
    def __init__(self, *pods: Pod) -> None:
        self.pods = pods
        self.selectors: list[str] = []
        self.can_list_all = True
        self.owner_reply: Any = Success(ReplicaCounts(1, 1, 1, template_labels={"app": "zk"}), NOW)

    async def list_pods(self, namespace: str, selector: str = "", *, allow_cached: bool = False):
        self.selectors.append(selector)
        if not selector and not self.can_list_all:
            return NoResponse("timed out", NOW)
        return Success(tuple(pod for pod in self.pods if parse_selector(selector).matches(pod.labels)), NOW)

    async def get_replica_counts(self, namespace: str, kind: str, name: str):
        return self.owner_reply


async def read_pods(cluster: Any) -> set[str] | None:
    observation = await read_ensemble_pods(cluster, MERGED.ensemble)
    return None if observation.value is None else {pod.name for pod in observation.value}


async def test_complete_ensemble_is_read_by_its_selector_alone() -> None:
    cluster = FakeCluster(*LABELED_PODS, STRANGER)
    assert await read_pods(cluster) == {pod.name for pod in LABELED_PODS}
    assert cluster.selectors == ["app=zk,debug=true"]


async def test_successor_without_the_label_is_found() -> None:
    members = (SUCCESSOR, *LABELED_PODS[1:])
    assert await read_pods(FakeCluster(*members, STRANGER)) == {pod.name for pod in members}


async def test_successor_is_found_while_its_predecessor_terminates() -> None:
    members = (replace(LABELED_PODS[0], deleting_since=NOW), SUCCESSOR, *LABELED_PODS[1:])
    assert await read_pods(FakeCluster(*members)) == {pod.name for pod in members}


async def test_pods_are_unknown_if_the_search_for_a_successor_fails() -> None:
    cluster = FakeCluster(SUCCESSOR, *LABELED_PODS[1:])
    cluster.can_list_all = False
    assert await read_pods(cluster) is None


async def test_selector_for_a_budget_has_only_the_labels_of_the_templates() -> None:
    cluster: Any = FakeCluster(*LABELED_PODS)
    ensemble = await drop_added_labels(cluster, MERGED.ensemble)
    assert (ensemble.key, str(ensemble.statefulset.selector)) == (MERGED.ensemble.key, "app=zk")

    cluster.owner_reply = Rejection(403, "Forbidden", "no", NOW)
    assert await drop_added_labels(cluster, MERGED.ensemble) == MERGED.ensemble
