"""Tests for the annotations and configuration rules that override the detection of a workload."""

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_pod, make_statefulset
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

UNRECOGNIZED_SPEC = PodSpec(
    containers=(Container("log", "fluentd"), Container("main", "acme/coordination:3", ("run",)))
)


def make_rule(*names: str, namespace: str = "*", **settings: object) -> OverrideRule:
    options = {key.replace("_", "-"): value for key, value in settings.items()}
    return OverrideRule(names, parse_override(options, lambda key, value: f"{key}={value}"), namespace)


def test_each_annotation_is_parsed() -> None:
    override = parse_override_annotations(
        {"zktui/zookeeper": "True", "zktui/client-port": "2282", "zktui/ensemble": "main", "other": "x"}
    )
    assert override.zookeeper == OverrideValue(True, "annotation zktui/zookeeper=True")
    assert override.client_port and override.client_port.value == 2282
    assert override.ensemble and override.ensemble.value == "main"
    assert override.container is None and override.errors == ()


@pytest.mark.parametrize("annotations", [None, {}, {"zktui/run": "20260101"}, {"zookeeper": "true"}])
def test_unrelated_annotations_are_ignored(annotations: dict[str, str] | None) -> None:
    assert parse_override_annotations(annotations) is NO_OVERRIDE


@pytest.mark.parametrize(
    ("key", "value", "expected"),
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
def test_invalid_annotation_is_reported_and_others_apply(key: str, value: str, expected: str) -> None:
    override = parse_override_annotations({f"zktui/{key}": value, "zktui/container": "main"})
    assert override.sources == ("annotation zktui/container=main",)
    (error,) = override.errors
    assert error.startswith(f"annotation zktui/{key}={value}: expected {expected}")


def test_override_marks_workload_as_server() -> None:
    unmarked = make_statefulset(template=UNRECOGNIZED_SPEC, template_labels={})
    assert detect_ensemble(unmarked) is None
    override = parse_override(
        {"zookeeper": True, "container": "main", "client-port": 2282}, lambda key, _: f"said {key}"
    )
    ensemble = detect_ensemble(make_statefulset(template=UNRECOGNIZED_SPEC, template_labels={}, override=override))
    assert ensemble is not None
    assert (ensemble.container, ensemble.client_port) == ("main", 2282)
    assert ensemble.evidence[:3] == ("said zookeeper", "said container", "said client-port")


def test_override_excludes_workload() -> None:
    override = parse_override_annotations({"zktui/zookeeper": "false"})
    assert detect_ensemble(make_statefulset(override=override)) is None
    pod = make_pod(spec=PodSpec(containers=(Container("zk", "zookeeper:3.9"),)), override=override)
    assert detect_server(pod) is None
    assert build_pod_ensemble(pod).container == ""
    assert non_detection_reason(pod) == "annotation zktui/zookeeper=false"


def test_override_with_missing_container_is_reported() -> None:
    pod = make_pod(
        spec=UNRECOGNIZED_SPEC,
        override=parse_override_annotations({"zktui/zookeeper": "true", "zktui/container": "zk"}),
    )
    assert detect_server(pod) is None
    assert non_detection_reason(pod).startswith("annotation zktui/container=zk: ")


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
def test_rule_matches_workloads_by_kubectl_names(name: str, covered: bool) -> None:
    assert make_rule(name, zookeeper=True).covers("default", "StatefulSet", "zk") is covered


def test_rule_covers_only_its_namespaces() -> None:
    rule = make_rule("zk", namespace="prod-*", zookeeper=False)
    assert rule.covers("prod-eu", "StatefulSet", "zk")
    assert not rule.covers("test", "StatefulSet", "zk")


def test_last_rule_that_sets_key_wins() -> None:
    rules = [
        make_rule("*", zookeeper=False, client_port=2281),
        make_rule("zk", zookeeper=True),
        make_rule("other", client_port=1),
    ]
    override = apply_override_rules(rules, "default", "StatefulSet", "zk")
    assert override.zookeeper == OverrideValue(True, "zookeeper=True, over zookeeper=False")
    assert override.client_port == OverrideValue(2281, "client-port=2281")
    assert apply_override_rules(rules[1:], "default", "StatefulSet", "web") is NO_OVERRIDE


def test_merge_over_layers_one_override_on_another() -> None:
    upper = parse_override_annotations({"zktui/zookeeper": "false"})
    lower = Override(ensemble=OverrideValue("a", "there"), errors=("w",))
    assert upper.merge_over(lower) == Override(upper.zookeeper, ensemble=lower.ensemble, errors=("w",))
    assert NO_OVERRIDE.merge_over(lower) == lower and lower.merge_over(NO_OVERRIDE) == lower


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
def test_workload_is_top_level_owner_of_pod(
    owner: OwnerReference | None, labels: dict[str, str], workload: tuple[str, str]
) -> None:
    assert replace(make_pod(), owner=owner, labels=labels).workload == workload
