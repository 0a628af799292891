"""What people say of a workload, and that it decides."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import pod, statefulset
from zktui.core.discovery.detect import detect_server, non_detection_reason
from zktui.core.discovery.workloads import build_pod_ensemble, detect_ensemble
from zktui.core.kube.objects import Container, OwnerReference, PodSpec
from zktui.core.kube.overrides import (
    NO_OVERRIDE,
    Override,
    OverrideRule,
    OverrideValue,
    apply_override_rules,
    parse_override,
    parse_override_annotations,
)

KAFKA = PodSpec(containers=(Container("log", "fluentd"), Container("main", "acme/coordination:3", ("run",))))


def rule(*names: str, namespace: str = "*", **said: object) -> OverrideRule:
    words = {key.replace("_", "-"): value for key, value in said.items()}
    return OverrideRule(names, parse_override(words, lambda key, value: f"{key}={value}"), namespace)


def test_annotations_are_read_word_by_word() -> None:
    said = parse_override_annotations(
        {"zktui/zookeeper": "True", "zktui/client-port": "2282", "zktui/ensemble": "main", "other": "x"}
    )
    assert said.zookeeper == OverrideValue(True, "annotation zktui/zookeeper=True")
    assert (said.client_port and said.client_port.value, said.ensemble and said.ensemble.value) == (2282, "main")
    assert said.container is None and said.errors == ()


@pytest.mark.parametrize("annotations", [None, {}, {"zktui/run": "20260101"}, {"zookeeper": "true"}])
def test_other_annotations_say_nothing(annotations: dict[str, str] | None) -> None:
    assert parse_override_annotations(annotations) is NO_OVERRIDE


@pytest.mark.parametrize(
    ("word", "value", "expected"),
    [
        ("zookeeper", "flase", "true or false"),
        ("zookeeper", "", "true or false"),
        ("client-port", "0", "a port"),
        ("client-port", "65536", "a port"),
        ("client-port", "²", "a port"),
        ("client-port", "-1", "a port"),
        ("client-port", "9" * 5000, "a port"),
        ("ensemble", " ", "a name"),
    ],
)
def test_a_word_that_cannot_be_followed_is_named_and_the_others_hold(word: str, value: str, expected: str) -> None:
    said = parse_override_annotations({f"zktui/{word}": value, "zktui/container": "main"})
    assert said.sources == ("annotation zktui/container=main",)
    (wrong,) = said.errors
    assert wrong.startswith(f"annotation zktui/{word}={value}: expected {expected}")


def test_it_is_a_server_because_the_user_says_so() -> None:
    silent = statefulset(template=KAFKA, template_labels={})
    assert detect_ensemble(silent) is None
    said = parse_override({"zookeeper": True, "container": "main", "client-port": 2282}, lambda key, _: f"said {key}")
    found = detect_ensemble(statefulset(template=KAFKA, template_labels={}, override=said))
    assert found is not None
    assert (found.container, found.client_port) == ("main", 2282)
    assert found.evidence[:3] == ("said zookeeper", "said container", "said client-port")


def test_it_is_none_because_the_user_says_so() -> None:
    said = parse_override_annotations({"zktui/zookeeper": "false"})
    assert detect_ensemble(statefulset(override=said)) is None
    mine = pod(spec=PodSpec(containers=(Container("zk", "zookeeper:3.9"),)), override=said)
    assert detect_server(mine) is None
    assert build_pod_ensemble(mine).container == ""
    assert non_detection_reason(mine) == "annotation zktui/zookeeper=false"


def test_a_container_that_is_not_there_is_told() -> None:
    mine = pod(spec=KAFKA, override=parse_override_annotations({"zktui/zookeeper": "true", "zktui/container": "zk"}))
    assert detect_server(mine) is None
    assert non_detection_reason(mine) == "annotation zktui/container=zk: it has no such container"


@pytest.mark.parametrize(
    ("name", "covered"),
    [
        ("zk", True),
        ("zk*", True),
        ("*", True),
        ("statefulset/zk", True),
        ("StatefulSet/z*", True),
        ("sts/zk", True),
        ("statefulsets.apps/zk", True),
        ("deployment/zk", False),
        ("zk-0", False),
        ("ZK", False),
        ("statefulset/", False),
    ],
)
def test_workloads_are_named_as_kubectl_names_them(name: str, covered: bool) -> None:
    assert rule(name, zookeeper=True).covers("default", "StatefulSet", "zk") is covered


def test_a_rule_is_about_its_namespaces_only() -> None:
    mine = rule("zk", namespace="prod-*", zookeeper=False)
    assert mine.covers("prod-eu", "StatefulSet", "zk")
    assert not mine.covers("test", "StatefulSet", "zk")


def test_the_last_rule_that_says_a_word_decides_it() -> None:
    rules = [rule("*", zookeeper=False, client_port=2281), rule("zk", zookeeper=True), rule("other", client_port=1)]
    said = apply_override_rules(rules, "default", "StatefulSet", "zk")
    assert said.zookeeper == OverrideValue(True, "zookeeper=True, over zookeeper=False")
    assert said.client_port == OverrideValue(2281, "client-port=2281")
    assert apply_override_rules(rules[1:], "default", "StatefulSet", "web") is NO_OVERRIDE


def test_the_users_file_goes_before_the_annotation() -> None:
    mine, theirs = (
        parse_override_annotations({"zktui/zookeeper": "false"}),
        Override(ensemble=OverrideValue("a", "there"), errors=("w",)),
    )
    assert mine.merge_over(theirs) == Override(mine.zookeeper, ensemble=theirs.ensemble, errors=("w",))
    assert NO_OVERRIDE.merge_over(theirs) == theirs and theirs.merge_over(NO_OVERRIDE) == theirs


@pytest.mark.parametrize(
    ("owner", "labels", "workload"),
    [
        (None, {}, ("Pod", "zk-0")),
        (OwnerReference("StatefulSet", "zk", "u"), {"pod-template-hash": "5d"}, ("StatefulSet", "zk")),
        (OwnerReference("ReplicaSet", "zk-5d", "u"), {"pod-template-hash": "5d"}, ("Deployment", "zk")),
        (OwnerReference("ReplicaSet", "zk-5d", "u"), {"rollouts-pod-template-hash": "5d"}, ("Rollout", "zk")),
        (OwnerReference("ReplicaSet", "zk-5d", "u"), {"pod-template-hash": ""}, ("ReplicaSet", "zk-5d")),
        (OwnerReference("ReplicaSet", "zk-5d", "u"), {}, ("ReplicaSet", "zk-5d")),
        (OwnerReference("StrimziPodSet", "c-zookeeper", "u"), {}, ("StrimziPodSet", "c-zookeeper")),
    ],
)
def test_a_pod_is_known_by_what_people_made(
    owner: OwnerReference | None, labels: dict[str, str], workload: tuple[str, str]
) -> None:
    assert replace(pod(), owner=owner, labels=labels).workload == workload
