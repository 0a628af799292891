"""What a command line needs to lead from the user's shell to the cluster that zktui is connected to."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from zktui.clients.kube.kubeconfig.loader import choose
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
    assert choose(None, None, None).reach == ConnectionFlags()
    assert choose(None, "staging", "apps").reach == ConnectionFlags()
    assert choose(str(config), None, None).reach == ConnectionFlags(), "it is the one that a shell takes by itself"


def test_another_context_is_named(config: Path) -> None:
    assert choose(None, "prod", None).reach == ConnectionFlags("prod", namespace="zoo")


def test_another_file_is_named_from_wherever_the_line_is_typed(
    config: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = tmp_path / "other"
    other.write_text(CONFIG)
    monkeypatch.chdir(tmp_path)
    assert choose("other", "prod", None).reach == ConnectionFlags("prod", str(other), "zoo")
    several = os.pathsep.join([str(config), str(other)])
    assert choose(several, None, None).reach == ConnectionFlags(kubeconfig=several)
    colon = tmp_path / "12:00"
    colon.write_text(CONFIG)
    assert choose("12:00", None, None).reach.format_kubectl("get", "nodes") == f"kubectl --kubeconfig {colon} get nodes"
    monkeypatch.setenv("KUBECONFIG", several)
    assert choose(None, None, None).reach == ConnectionFlags(), "the shell has it in its environment too"


def test_within_a_pod_a_bare_line_leads_there(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "10.0.0.1")
    assert choose(None, None, None).reach.format_kubectl("get", "nodes") == "kubectl get nodes"
