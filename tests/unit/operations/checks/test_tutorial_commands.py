"""Tests for adapting the tutorial's commands to an ensemble with other names."""

import pytest
from msgspec.structs import replace

from tests.context_flags import find_bare_commands
from tests.unit.operations.checks.builders import make_ensemble, make_healthy_inventory
from zktui.core.advice import command_hints
from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.kube.labels import Selector
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.runner import run_checks
from zktui.operations.checks.tutorial_commands import adapt_for_statefulset

OTHER_ENSEMBLE = make_ensemble(
    name="zoo", namespace="prod", replicas=5, service="zoo-headless", selector=Selector.from_labels({"app": "zoo"})
)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("kubectl get sts zk -o yaml", "kubectl -n prod get sts zoo -o yaml"),
        (
            "for i in 0 1 2; do kubectl exec zk-$i -- hostname -f; done",
            "for i in 0 1 2 3 4; do kubectl -n prod exec zoo-$i -- hostname -f; done",
        ),
        (
            "kubectl exec zk-0 -- getent hosts zk-1.zk-hs",
            "kubectl -n prod exec zoo-0 -- getent hosts zoo-1.zoo-headless",
        ),
        ("kubectl get pods -w -l app=zk", "kubectl -n prod get pods -w -l 'app=zoo'"),
        ("kubectl get pdb zk-pdb", "kubectl -n prod get pdb zoo-pdb"),
        ("kubectl get svc zk-hs zk-cs", "kubectl -n prod get svc zoo-headless zoo-cs"),
        (
            "kubectl rollout status sts/zk; kubectl rollout history sts/zk",
            "kubectl -n prod rollout status sts/zoo; kubectl -n prod rollout history sts/zoo",
        ),
        (
            "kubectl exec zk-0 -- cat /opt/zookeeper/conf/zoo.cfg",
            "kubectl -n prod exec zoo-0 -- cat /opt/zookeeper/conf/zoo.cfg",
        ),
        ("", ""),
    ],
)
def test_commands_are_adapted_to_other_ensemble(line: str, expected: str) -> None:
    assert adapt_for_statefulset(line, OTHER_ENSEMBLE) == expected
    assert adapt_for_statefulset(line, make_ensemble()) == line


def test_manual_command_of_every_check_is_adapted() -> None:
    default_checks = run_checks(make_healthy_inventory()).checks
    for default, adapted in zip(
        default_checks, run_checks(replace(make_healthy_inventory(), ensemble=OTHER_ENSEMBLE)).checks, strict=True
    ):
        assert "zk-0" not in adapted.manual_command
        assert not default.manual_command or "kubectl -n prod " in adapted.manual_command


def test_every_kubectl_command_includes_connection_flags() -> None:
    """This includes commands in advice and evidence. Without the flags, they would use the shell's current context."""
    with command_hints.use_cluster(ConnectionFlags("prod", "/kc")):
        checks = [
            check
            for inventory in (make_healthy_inventory(), Inventory(make_healthy_inventory().ensemble, 0.0))
            for check in run_checks(inventory).checks
        ]
        lines = [
            line
            for c in checks
            for line in (c.manual_command, c.advice, *c.fix_commands, *(e.text for e in c.evidence))
            if line
        ]
    assert not [line for line in lines if find_bare_commands(line)]
    assert any("kubectl --kubeconfig /kc --context prod exec zk-0" in line for line in lines)


def test_commands_are_adapted_to_start_ordinal() -> None:
    """The StatefulSet sets `.spec.ordinals.start`."""
    ensemble = make_ensemble(first_ordinal=5)
    line = "for i in 0 1 2; do kubectl exec zk-$i -- hostname; done; kubectl exec zk-1 -- id; kubectl get pdb zk-pdb"
    assert adapt_for_statefulset(line, ensemble) == (
        "for i in 5 6 7; do kubectl exec zk-$i -- hostname; done; kubectl exec zk-6 -- id; kubectl get pdb zk-pdb"
    )
