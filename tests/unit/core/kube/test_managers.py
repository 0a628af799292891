"""Which operator a workload's owner and its pods' labels name. test_manager_advice.py covers the GitOps controllers."""

from tests.tables import for_each, row
from zktui.core.kube.manager_profiles import STACKABLE, STRIMZI
from zktui.core.kube.managers import Manager, find_operator
from zktui.core.kube.objects import OwnerReference

MANAGED_BY = "app.kubernetes.io/managed-by"
KIND_LABEL = {MANAGED_BY: "zookeeper.stackable.tech_zookeepercluster"}
RESOURCE_LABELS = KIND_LABEL | {"app.kubernetes.io/instance": "z"}
ZOO = {"apiVersion": "example.org/v1", "kind": "Zoo", "name": "z"}
POD_SET = OwnerReference("StrimziPodSet", "z", "uid")


@for_each(
    {
        "labels name the resource": row(labels=RESOURCE_LABELS, expected=Manager("zookeepercluster", "z", STACKABLE)),
        "kind label without an instance names no resource": row(labels=KIND_LABEL, expected=None),
        "Helm is no operator": row(labels=RESOURCE_LABELS | {MANAGED_BY: "Helm"}, expected=None),
        "managed-by can name an operator": row(labels={MANAGED_BY: "zk-operator"}, expected=Manager("zk-operator", "")),
        "pod set's kind identifies Strimzi": row(pod_set=POD_SET, expected=Manager("StrimziPodSet", "z", STRIMZI)),
        "owner outranks the managed-by label": row(owner=ZOO, labels=RESOURCE_LABELS, expected=Manager("Zoo", "z")),
        "owner outranks the pod set": row(owner=ZOO, pod_set=POD_SET, expected=Manager("Zoo", "z")),
        "Strimzi's label outranks the owner": row(
            owner=ZOO, labels={"strimzi.io/cluster": "k"}, expected=Manager("Kafka", "k", STRIMZI)
        ),
        "owner without a name still manages": row(owner={"kind": "Zoo"}, expected=Manager("Zoo", "")),
        "owner without a kind still manages": row(owner={"name": "z"}, expected=Manager("", "z")),
    },
    owner=None,
    labels={},
    pod_set=None,
)
def test_operator(owner, labels, pod_set, expected):
    workload = owner and {"metadata": {"ownerReferences": [owner | {"controller": True}]}}
    assert find_operator(workload, labels, pod_set) == expected


def test_manager_is_shown_with_its_name_if_that_is_known():
    assert (str(Manager("Zoo", "z")), str(Manager("Argo CD", ""))) == ("Zoo z", "Argo CD")
