"""Bad input gets a one-line error with advice and the right exit code, and never a traceback."""

import socket
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any, cast

import pytest
import yaml

from tests.scenarios.cluster import CommandResult, ScenarioCluster, run_in_pty

pytestmark = pytest.mark.no_nodes

COMMANDS = [("status",), ("maintain", "node-1", "--plan"), ()]
"""A headless command, a plan, and the TUI, which must print the error without entering the alternate screen."""


def run_zktui(folder: Path, *arguments: str, kubeconfig: Path | None = None) -> CommandResult:
    environment: Mapping[str, str] = {
        "PATH": "/usr/bin:/bin",
        "HOME": str(folder),
        "KUBECONFIG": str(kubeconfig or folder / "nowhere"),
        "XDG_STATE_HOME": str(folder / "state"),
        "TERM": "xterm",
    }
    return run_in_pty([sys.executable, "-m", "zktui", *arguments], environment)


def assert_one_line_error(result: CommandResult, code: int, *fragments: str) -> None:
    message = result.err.strip()
    assert result.code == code, result
    assert "Traceback" not in result.out + result.err
    assert "\x1b[?1049h" not in result.out + result.err, "the alternate screen was entered"
    assert message.startswith("zktui: "), message
    assert len(message.splitlines()) == 1, message
    for fragment in fragments:
        assert fragment in message, message


def write_kubeconfig(folder: Path, server: str, **user: str) -> Path:
    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "here",
        "clusters": [{"name": "c", "cluster": {"server": server}}],
        "users": [{"name": "u", "user": user}],
        "contexts": [{"name": "here", "context": {"cluster": "c", "user": "u"}}],
    }
    path = folder / "config"
    path.write_text(yaml.safe_dump(document))
    return path


def write_kubeconfig_with_user(cluster: ScenarioCluster, folder: Path, **user: str) -> Path:
    """Write a copy of the cluster's kubeconfig with other credentials."""
    document = cast(dict[str, Any], yaml.safe_load(cluster.kubeconfig.read_text()))
    document["users"][0]["user"] = user
    path = folder / "changed"
    path.write_text(yaml.safe_dump(document))
    return path


@pytest.mark.parametrize("command", COMMANDS)
def test_missing_kubeconfig_is_usage_error(folder: Path, command: tuple[str, ...]) -> None:
    assert_one_line_error(run_zktui(folder, *command), 2, "kubeconfig", "zktui demo")


def test_invalid_yaml_kubeconfig_is_usage_error(folder: Path) -> None:
    path = folder / "broken"
    path.write_text("clusters: [")
    assert_one_line_error(run_zktui(folder, "status", kubeconfig=path), 2, "broken")


@pytest.mark.parametrize("command", COMMANDS)
def test_unknown_context_is_usage_error(folder: Path, command: tuple[str, ...]) -> None:
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", 0))
        path = write_kubeconfig(folder, f"http://127.0.0.1:{sock.getsockname()[1]}")
        assert_one_line_error(run_zktui(folder, "--context", "prod", *command, kubeconfig=path), 2, "prod", "here")


@pytest.mark.parametrize("command", COMMANDS)
def test_unreachable_api_server_fails_with_one_line_error(folder: Path, command: tuple[str, ...]) -> None:
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", 0))  # bound and not listening: every connection is refused
        path = write_kubeconfig(folder, f"http://127.0.0.1:{sock.getsockname()[1]}")
        assert_one_line_error(run_zktui(folder, *command, kubeconfig=path), 1, "127.0.0.1", "Nothing was changed")


@pytest.mark.parametrize(
    "arguments",
    [
        ("maintain",),
        ("--namespace", "a", "--all-namespaces", "status"),
        ("maintain", "node-1", "--timeout", "soon"),
        ("maintain", "node-1", "--hold", "maybe"),
        ("demo", "--members", "-1"),
        ("dance",),
        ("--nonsense",),
    ],
)
def test_invalid_arguments_are_usage_errors(folder: Path, arguments: tuple[str, ...]) -> None:
    result = run_zktui(folder, *arguments)
    assert result.code == 2
    assert result.err.startswith("zktui")
    assert "Traceback" not in result.err


@pytest.mark.parametrize("command", COMMANDS)
def test_rejected_credentials_report_401(cluster: ScenarioCluster, folder: Path, command: tuple[str, ...]) -> None:
    path = write_kubeconfig_with_user(cluster, folder, token="expired")
    assert_one_line_error(run_zktui(folder, *command, kubeconfig=path), 4, "401", "--context")


def test_missing_ensemble_exits_with_code_3(cluster: ScenarioCluster) -> None:
    assert_one_line_error(cluster.zktui("--namespace", "kube-system", "status"), 3, "kube-system", "--all-namespaces")
    assert_one_line_error(cluster.zktui("--ensemble", "kafka", "status"), 3, "kafka")


def test_plan_rejects_unknown_node(cluster: ScenarioCluster) -> None:
    result = cluster.zktui("maintain", "node-9", "--plan")
    assert result.code == 3
    assert "node-9" in result.out
    assert "Traceback" not in result.err


def test_maintain_without_terminal_requires_yes_flag(cluster: ScenarioCluster) -> None:
    assert_one_line_error(cluster.zktui("maintain", "node-1"), 2, "--yes")


def test_read_only_changes_nothing(cluster: ScenarioCluster) -> None:
    result = cluster.zktui("--read-only", "maintain", "node-4", "--yes")
    assert_one_line_error(CommandResult(result.code, "", result.err), 3, "read-only")
    assert not any(node["unschedulable"] for node in cluster.zktui("status", "-o", "json").json()["nodes"])
