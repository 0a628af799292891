import random

import pytest

from tests.real_names import EKS, GKE
from zktui.util.short_names import ShortNames

ARN = "arn:aws:eks:eu-west-1:{}:cluster/{}"


@pytest.mark.parametrize(
    ("names", "expected"),
    [
        (GKE.nodes, "…7f3a9c1e-b4k2"),
        (GKE.nodes[:1], "…7f3a9c1e-b4k2"),
        (EKS.nodes, "ip-10-0-141-23…"),
        (EKS.nodes[:1], "ip-10-0-141-23…"),
        (["my-cluster-zookeeper-0", "my-cluster-zookeeper-1"], "…zookeeper-0"),
        ([ARN.format(123456789012, "prod-kafka"), ARN.format(123456789012, "test-kafka"), "minikube"], "…prod-kafka"),
        ([ARN.format(123456789012, "main"), ARN.format(923456789012, "main")], "…123456789012…"),
        (["gke_acme-staging_europe-west1_main", "gke_acme-prod_europe-west1_main"], "…staging…main"),
        (["aksnodepoolnumberonevmss000001", "aksnodepoolnumberonevmss000002"], "…eronevmss000001"),
    ],
)
def test_what_differs_is_kept(names, expected):
    assert ShortNames(names).shorten(names[0]) == expected


def test_name_that_fits_or_is_unknown_is_unchanged():
    names = ShortNames(GKE.nodes)
    assert names.shorten(GKE.nodes[0], len(GKE.nodes[0])) == GKE.nodes[0]
    assert names.shorten(EKS.nodes[0], 5) == EKS.nodes[0]


@pytest.mark.parametrize("seed", range(40))
def test_different_names_never_look_the_same_at_any_widths(seed):
    rng = random.Random(seed)
    words = ["a", "b", "1", "11", "pool", "prod", "verylongwordwithoutseparators", "verylongwordwithoutseparatorz", "…"]

    def make_name():
        parts = (rng.choice(words) + rng.choice("--._/") for _ in range(rng.randint(1, 6)))
        return "".join(parts)[: rng.choice((-1, -1, None))]

    groups = [{make_name() for _ in range(rng.randint(1, 15))} for _ in range(2)]
    names, owners = ShortNames(*groups), {}
    for name in sorted(groups[0] | groups[1]):
        for width in range(5, 40):
            form = names.shorten(name, width)
            assert len(form) <= width
            assert owners.setdefault(form, name) == name


def test_sentence_is_shortened_only_as_far_as_needed():
    names = ShortNames(GKE.nodes, ["my-cluster-zookeeper-0", "my-cluster-zookeeper-1"])
    parts = ["kafka/my-cluster-zookeeper-0 ", f"runs on {GKE.nodes[0]}."]
    assert names.fit(parts, 200) == parts
    assert names.fit(parts, 60) == ["kafka/my-cluster-zookeeper-0 ", "runs on …7f3a9c1e-b4k2."]
    assert names.fit(parts, 10, can_wrap=True) == ["kafka/…zookeeper-0 ", "runs on …7f3a9c1e-b4k2."]
    assert names.fit(parts, 24) == ["kafka/…0 ", "runs on …b4k2."]


def test_command_keeps_its_names():
    node = GKE.nodes[0]
    fitted = ShortNames(GKE.nodes).fit([f"{node} is cordoned. Run kubectl --context prod ", f"uncordon {node}"], 40)
    assert node not in fitted[0]
    assert fitted[1] == f"uncordon {node}"


def test_extend_keeps_the_object_while_no_name_is_new():
    names = ShortNames(GKE.nodes, ["zk-0"])
    assert names.extend(GKE.nodes[:2], []) is names
    assert names.extend(["other"]).groups == (frozenset({*GKE.nodes, "other"}), frozenset({"zk-0"}))
