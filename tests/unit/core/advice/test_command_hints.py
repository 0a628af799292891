"""Tests for the kubectl and zktui command lines that are suggested to the user."""

import pytest

from zktui.core.advice import command_hints
from zktui.core.advice.command_hints import ConnectionFlags

PROD = ConnectionFlags("prod", "/home/ann/.kube/prod config", "zoo")


def test_command_has_no_connection_flags_by_default() -> None:
    assert command_hints.format_kubectl("uncordon", "node-2") == "kubectl uncordon node-2"
    assert command_hints.format_kubectl("get", "pods", namespace="zoo") == "kubectl -n zoo get pods"
    assert command_hints.format_zktui("resume", "20261218-ab12") == "zktui resume 20261218-ab12"


@pytest.mark.parametrize(
    ("flags", "kubectl", "zktui"),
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
def test_command_includes_connection_flags(flags: ConnectionFlags, kubectl: str, zktui: str) -> None:
    assert flags.format_kubectl("uncordon", "n") == kubectl
    assert flags.format_zktui("where") == zktui


def test_zktui_command_names_namespace_only_if_not_default() -> None:
    assert PROD.format_zktui("where", namespace="zoo").endswith("--context prod where")
    assert PROD.format_zktui("where", namespace="default").endswith("--context prod -n default where")


@pytest.mark.parametrize(
    ("scope", "expected"), [("zoo", "zktui -n zoo where"), ("*", "zktui -A where"), ("default", "zktui where")]
)
def test_zktui_command_without_namespace_keeps_that_of_the_process(scope: str, expected: str) -> None:
    flags = ConnectionFlags(scope=scope)
    assert flags.format_zktui("where") == expected
    assert flags.format_zktui("where", namespace="other") == "zktui -n other where"


def test_arguments_are_shell_quoted() -> None:
    assert command_hints.format_kubectl("get", "pods", "-l", "app in (a,b)") == "kubectl get pods -l 'app in (a,b)'"


def test_use_cluster_nests_and_restores_connection_flags() -> None:
    with command_hints.use_cluster(PROD):
        with command_hints.use_cluster(ConnectionFlags("staging")):
            assert command_hints.format_kubectl("get", "nodes") == "kubectl --context staging get nodes"
        assert command_hints.get_connection_flags() == PROD
    assert command_hints.get_connection_flags() == ConnectionFlags()


def test_flags_for_any_shell_do_not_depend_on_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/ann")
    default = ConnectionFlags.for_any_shell("prod", "/home/ann/.kube/config")
    custom = ConnectionFlags.for_any_shell("prod", "/tmp/kc")
    assert default.format_kubectl("uncordon", "n") == "kubectl --context prod uncordon n"
    assert custom.format_zktui("where", namespace="zoo") == "zktui --kubeconfig /tmp/kc --context prod -n zoo where"
    assert ConnectionFlags.for_any_shell("in-cluster", "").format_kubectl("uncordon", "n") == "kubectl uncordon n"
