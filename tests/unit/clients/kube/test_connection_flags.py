"""What a command line needs to lead from the user's shell to the cluster that zktui is connected to."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from zktui.clients.kube.kubeconfig.loader import load_context
from zktui.core.command_hints import ConnectionFlags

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
def config(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The user's own, at its usual place."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    (tmp_path / ".kube").mkdir()
    file = tmp_path / ".kube" / "config"
    file.write_text(CONFIG)
    return file


def test_the_current_context_needs_nothing(config: Path) -> None:
    assert load_context(None, None, None).connection_flags == ConnectionFlags()
    assert load_context(None, "staging", "apps").connection_flags == ConnectionFlags()
    assert load_context(str(config), None, None).connection_flags == ConnectionFlags(), (
        "it is the one that a shell takes by itself"
    )


def test_another_context_is_named(config: Path) -> None:
    assert load_context(None, "prod", None).connection_flags == ConnectionFlags("prod", namespace="zoo")


def test_another_file_is_named_from_wherever_the_line_is_typed(
    config: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = tmp_path / "other"
    other.write_text(CONFIG)
    monkeypatch.chdir(tmp_path)
    assert load_context("other", "prod", None).connection_flags == ConnectionFlags("prod", str(other), "zoo")
    several = os.pathsep.join([str(config), str(other)])
    assert load_context(several, None, None).connection_flags == ConnectionFlags(kubeconfig=several)
    colon = tmp_path / "12:00"
    colon.write_text(CONFIG)
    assert (
        load_context("12:00", None, None).connection_flags.format_kubectl("get", "nodes")
        == f"kubectl --kubeconfig {colon} get nodes"
    )
    monkeypatch.setenv("KUBECONFIG", several)
    assert load_context(None, None, None).connection_flags == ConnectionFlags(), (
        "the shell has it in its environment too"
    )


def test_within_a_pod_a_bare_line_leads_there(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "10.0.0.1")
    assert load_context(None, None, None).connection_flags.format_kubectl("get", "nodes") == "kubectl get nodes"
