"""The tutorial's own lines, as they have to be typed for an ensemble that is not the tutorial's."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.context_flags import bare
from tests.unit.operations.checks.inventories import ensemble, healthy
from zktui.core import command_hints
from zktui.core.command_hints import ConnectionFlags
from zktui.core.kube.labels import Selector
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.registry import run_checks
from zktui.operations.checks.tutorial_commands import adapt_for_statefulset

OTHER = ensemble(
    name="zoo", namespace="prod", replicas=5, service="zoo-headless", selector=Selector.from_labels({"app": "zoo"})
)


@pytest.mark.parametrize(
    ("line", "typed"),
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
def test_another_ensemble(line: str, typed: str) -> None:
    assert adapt_for_statefulset(line, OTHER) == typed
    assert adapt_for_statefulset(line, ensemble()) == line


def test_every_check_has_them() -> None:
    own = run_checks(healthy()).checks
    for mine, other in zip(own, run_checks(replace(healthy(), ensemble=OTHER)).checks, strict=True):
        assert "zk-0" not in other.manual_command
        assert not mine.manual_command or "kubectl -n prod " in other.manual_command


def test_every_line_of_every_check_leads_to_the_cluster_that_was_looked_at() -> None:
    """Also those within advice and evidence: a bare one would go to the shell's current context."""
    with command_hints.use_cluster(ConnectionFlags("prod", "/kc")):
        checks = [
            check
            for inventory in (healthy(), Inventory(healthy().ensemble, 0.0))
            for check in run_checks(inventory).checks
        ]
        told = [
            line
            for c in checks
            for line in (c.manual_command, c.advice, *c.fix_commands, *(e.text for e in c.evidence))
            if line
        ]
    assert not [line for line in told if bare(line)]
    assert any("kubectl --kubeconfig /kc --context prod exec zk-0" in line for line in told)


def test_ordinals_that_begin_elsewhere() -> None:
    """`.spec.ordinals.start`."""
    later = ensemble(first_ordinal=5)
    line = "for i in 0 1 2; do kubectl exec zk-$i -- hostname; done; kubectl exec zk-1 -- id; kubectl get pdb zk-pdb"
    assert adapt_for_statefulset(line, later) == (
        "for i in 5 6 7; do kubectl exec zk-$i -- hostname; done; kubectl exec zk-6 -- id; kubectl get pdb zk-pdb"
    )
