from __future__ import annotations

import pytest

from zktui.core import command_hints
from zktui.core.command_hints import Reach

PROD = Reach("prod", "/home/ann/.kube/prod config", "zoo")


def test_a_bare_line_where_it_leads_there() -> None:
    assert command_hints.kubectl("uncordon", "node-2") == "kubectl uncordon node-2"
    assert command_hints.kubectl("get", "pods", namespace="zoo") == "kubectl -n zoo get pods"
    assert command_hints.zktui("resume", "20261218-ab12") == "zktui resume 20261218-ab12"


@pytest.mark.parametrize(
    ("reach", "kubectl", "zktui"),
    [
        (Reach("prod"), "kubectl --context prod uncordon n", "zktui --context prod where"),
        (Reach(kubeconfig="/a"), "kubectl --kubeconfig /a uncordon n", "zktui --kubeconfig /a where"),
        (
            PROD,
            "kubectl --kubeconfig '/home/ann/.kube/prod config' --context prod uncordon n",
            "zktui --kubeconfig '/home/ann/.kube/prod config' --context prod where",
        ),
        (
            Reach("p", "/a:/b"),
            "env KUBECONFIG=/a:/b kubectl --context p uncordon n",
            "zktui --kubeconfig /a:/b --context p where",
        ),
    ],
)
def test_a_line_carries_what_it_takes_to_get_there(reach: Reach, kubectl: str, zktui: str) -> None:
    assert reach.kubectl("uncordon", "n") == kubectl
    assert reach.zktui("where") == zktui


def test_zktui_is_told_a_namespace_that_it_would_not_look_into() -> None:
    assert PROD.zktui("where", namespace="zoo").endswith("--context prod where")
    assert PROD.zktui("where", namespace="default").endswith("--context prod -n default where")


def test_words_are_quoted_as_a_shell_needs_them() -> None:
    assert command_hints.kubectl("get", "pods", "-l", "app in (a,b)") == "kubectl get pods -l 'app in (a,b)'"


def test_the_process_is_led_to_one_cluster_at_a_time() -> None:
    with command_hints.lead_to(PROD):
        with command_hints.lead_to(Reach("staging")):
            assert command_hints.kubectl("get", "nodes") == "kubectl --context staging get nodes"
        assert command_hints.here() == PROD
    assert command_hints.here() == Reach()


def test_a_line_that_is_written_down_takes_nothing_from_the_shell(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/ann")
    usual, other = Reach.lasting("prod", "/home/ann/.kube/config"), Reach.lasting("prod", "/tmp/kc")
    assert usual.kubectl("uncordon", "n") == "kubectl --context prod uncordon n"
    assert other.zktui("where", namespace="zoo") == "zktui --kubeconfig /tmp/kc --context prod -n zoo where"
    assert Reach.lasting("in-cluster", "").kubectl("uncordon", "n") == "kubectl uncordon n"
