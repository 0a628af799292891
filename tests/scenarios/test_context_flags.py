"""With `--context`, every command that zktui prints or writes targets that cluster, whatever the shell's context."""

import socket
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.context_flags import find_bare_commands
from tests.scenarios.cluster import CommandResult, ScenarioCluster
from tests.scenarios.waits import restore_cluster


@pytest.fixture
def refusing_server() -> Generator[str]:
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", 0))  # bound and not listening: every connection is refused
        yield f"http://127.0.0.1:{sock.getsockname()[1]}"


@pytest.fixture
def two_context_kubeconfig(cluster: ScenarioCluster, folder: Path, refusing_server: str) -> Path:
    """A kubeconfig whose current context points at a missing server, and whose `prod` points at the test cluster."""
    config: Any = yaml.safe_load(cluster.kubeconfig.read_text())
    config["contexts"] = [{**config["contexts"][0], "name": "prod"}]
    config["clusters"].append({"name": "nowhere", "cluster": {"server": refusing_server}})
    unreachable_context = {"cluster": "nowhere", "user": config["contexts"][0]["context"]["user"]}
    config["contexts"].append({"name": "staging", "context": unreachable_context})
    config["current-context"] = "staging"
    path = folder / "two"
    path.write_text(yaml.safe_dump(config))
    path.chmod(0o600)
    return path


def test_every_suggested_command_names_its_context(cluster: ScenarioCluster, two_context_kubeconfig: Path) -> None:
    def run_zktui(*args: str) -> CommandResult:
        return cluster.zktui("--context", "prod", *args, KUBECONFIG=str(two_context_kubeconfig))

    outputs: dict[str, str] = {}
    for args in (
        ("status",),
        ("check",),
        ("check", "--verbose"),
        ("check", "-o", "json"),
        ("maintain", "--ensemble-nodes", "--plan", "--explain"),
        ("maintain", "node-4", "--plan", "-o", "json"),
    ):
        result = run_zktui(*args)
        outputs[" ".join(args)] = result.out + result.err
    member = cluster.find_member("follower")
    try:
        run = run_zktui("maintain", member["node"], "--yes", "--hold", "leave", "--dwell", "2s", "--no-probe")
        assert run.code == 0, run
        outputs["maintain"] = run.out + run.err
        second_plan = run_zktui("maintain", member["node"], "--plan")
        outputs["second plan"] = second_plan.out + second_plan.err
        for args in (("where",), ("where", "-o", "json"), ("runs", "last"), ("rollout", "status")):
            result = run_zktui(*args)
            outputs[" ".join(args)] = result.out + result.err
        (report,) = sorted((cluster.folder / "state/zktui/runs").glob("*.md"))[-1:]
        outputs["report"] = report.read_text()
    finally:
        restore_cluster(cluster)
    assert {label: lines for label, text in outputs.items() if (lines := find_bare_commands(text))} == {}
    assert "Context: prod\n" in outputs["report"], "the report must name its context"
    undo = f"--context prod uncordon {member['node']}"
    assert all(undo in outputs[label] for label in ("maintain", "second plan", "runs last", "report"))
    assert "kubectl --context prod exec" in outputs["check -o json"]
