"""Tests for the kubectl flags that select, from the user's shell, the cluster that zktui is connected to."""

import os
from pathlib import Path

import pytest

from zktui.clients.kube.kubeconfig.loader import load_context
from zktui.core.advice.command_hints import ConnectionFlags

CONFIG = """\
apiVersion: v1
kind: Config
current-context: staging
clusters: [{name: c, cluster: {server: 'http://127.0.0.1:1'}}]
users: [{name: u, user: {}}]
contexts:
  - {name: staging, context: {cluster: c, user: u}}
  - {name: prod, context: {cluster: c, user: u, namespace: zoo}}
"""


@pytest.fixture
def default_kubeconfig(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The user's kubeconfig, at its default path."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    (tmp_path / ".kube").mkdir()
    file = tmp_path / ".kube" / "config"
    file.write_text(CONFIG)
    return file


def test_current_context_needs_no_flags(default_kubeconfig: Path) -> None:
    assert load_context(None, None, None).connection_flags == ConnectionFlags()
    assert load_context(None, "staging", "apps").connection_flags == ConnectionFlags()
    assert load_context(str(default_kubeconfig), None, None).connection_flags == ConnectionFlags()


def test_other_context_needs_context_flag(default_kubeconfig: Path) -> None:
    assert load_context(None, "prod", None).connection_flags == ConnectionFlags("prod", namespace="zoo")


def test_other_kubeconfig_is_passed_as_absolute_path(
    default_kubeconfig: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = tmp_path / "other"
    other.write_text(CONFIG)
    monkeypatch.chdir(tmp_path)
    assert load_context("other", "prod", None).connection_flags == ConnectionFlags("prod", str(other), "zoo")
    path_list = os.pathsep.join([str(default_kubeconfig), str(other)])
    assert load_context(path_list, None, None).connection_flags == ConnectionFlags(kubeconfig=path_list)
    colon_path = tmp_path / "12:00"
    colon_path.write_text(CONFIG)
    flags = load_context("12:00", None, None).connection_flags
    assert flags.format_kubectl("get", "nodes") == f"kubectl --kubeconfig {colon_path} get nodes"
    monkeypatch.setenv("KUBECONFIG", path_list)
    assert load_context(None, None, None).connection_flags == ConnectionFlags(), "the shell has $KUBECONFIG too"


def test_in_cluster_config_needs_no_flags(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "10.0.0.1")
    assert load_context(None, None, None).connection_flags.format_kubectl("get", "nodes") == "kubectl get nodes"
