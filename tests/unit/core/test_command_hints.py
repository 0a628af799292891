from __future__ import annotations

import pytest

from zktui.core import command_hints
from zktui.core.command_hints import ConnectionFlags

PROD = ConnectionFlags("prod", "/home/ann/.kube/prod config", "zoo")


def test_a_bare_line_where_it_leads_there() -> None:
    assert command_hints.format_kubectl("uncordon", "node-2") == "kubectl uncordon node-2"
    assert command_hints.format_kubectl("get", "pods", namespace="zoo") == "kubectl -n zoo get pods"
    assert command_hints.format_zktui("resume", "20261218-ab12") == "zktui resume 20261218-ab12"


@pytest.mark.parametrize(
    ("reach", "kubectl", "zktui"),
    [
        (ConnectionFlags("prod"), "kubectl --context prod uncordon n", "zktui --context prod where"),
        (ConnectionFlags(kubeconfig="/a"), "kubectl --kubeconfig /a uncordon n", "zktui --kubeconfig /a where"),
        (
            PROD,
            "kubectl --kubeconfig '/home/ann/.kube/prod config' --context prod uncordon n",
            "zktui --kubeconfig '/home/ann/.kube/prod config' --context prod where",
        ),
        (
            ConnectionFlags("p", "/a:/b"),
            "env KUBECONFIG=/a:/b kubectl --context p uncordon n",
            "zktui --kubeconfig /a:/b --context p where",
        ),
    ],
)
def test_a_line_carries_what_it_takes_to_get_there(reach: ConnectionFlags, kubectl: str, zktui: str) -> None:
    assert reach.format_kubectl("uncordon", "n") == kubectl
    assert reach.format_zktui("where") == zktui


def test_zktui_is_told_a_namespace_that_it_would_not_look_into() -> None:
    assert PROD.format_zktui("where", namespace="zoo").endswith("--context prod where")
    assert PROD.format_zktui("where", namespace="default").endswith("--context prod -n default where")


def test_words_are_quoted_as_a_shell_needs_them() -> None:
    assert command_hints.format_kubectl("get", "pods", "-l", "app in (a,b)") == "kubectl get pods -l 'app in (a,b)'"


def test_the_process_is_led_to_one_cluster_at_a_time() -> None:
    with command_hints.use_cluster(PROD):
        with command_hints.use_cluster(ConnectionFlags("staging")):
            assert command_hints.format_kubectl("get", "nodes") == "kubectl --context staging get nodes"
        assert command_hints.get_connection_flags() == PROD
    assert command_hints.get_connection_flags() == ConnectionFlags()


def test_a_line_that_is_written_down_takes_nothing_from_the_shell(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/ann")
    usual, other = (
        ConnectionFlags.for_any_shell("prod", "/home/ann/.kube/config"),
        ConnectionFlags.for_any_shell("prod", "/tmp/kc"),
    )
    assert usual.format_kubectl("uncordon", "n") == "kubectl --context prod uncordon n"
    assert other.format_zktui("where", namespace="zoo") == "zktui --kubeconfig /tmp/kc --context prod -n zoo where"
    assert ConnectionFlags.for_any_shell("in-cluster", "").format_kubectl("uncordon", "n") == "kubectl uncordon n"
