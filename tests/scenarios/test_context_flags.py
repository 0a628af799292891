"""With `--context`, every line that zktui prints or writes leads to that cluster, whatever the shell's context is."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.context_flags import bare
from tests.scenarios.cluster import Ended, Stage
from tests.scenarios.waits import restore


@pytest.fixture
def two(stage: Stage, folder: Path) -> Path:
    """A kubeconfig whose current context leads to a server that is not there, and `prod` to the stage."""
    config: Any = yaml.safe_load(stage.kubeconfig.read_text())
    config["contexts"] = [{**config["contexts"][0], "name": "prod"}]
    config["clusters"].append({"name": "nowhere", "cluster": {"server": "http://127.0.0.1:1"}})
    away = {"cluster": "nowhere", "user": config["contexts"][0]["context"]["user"]}
    config["contexts"].append({"name": "staging", "context": away})
    config["current-context"] = "staging"
    path = folder / "two"
    path.write_text(yaml.safe_dump(config))
    path.chmod(0o600)
    return path


def test_no_line_goes_to_another_cluster(stage: Stage, two: Path) -> None:
    def zktui(*words: str) -> Ended:
        return stage.zktui("--context", "prod", *words, KUBECONFIG=str(two))

    said: dict[str, str] = {}
    for words in (
        ("status",),
        ("check",),
        ("check", "-o", "json"),
        ("maintain", "--ensemble-nodes", "--plan", "--explain"),
        ("maintain", "node-4", "--plan", "-o", "json"),
    ):
        ended = zktui(*words)
        said[" ".join(words)] = ended.out + ended.err
    member = stage.member("follower")
    try:
        run = zktui("maintain", member["node"], "--yes", "--hold", "leave", "--dwell", "2s", "--no-probe")
        assert run.code == 0, run
        said["maintain"] = run.out + run.err
        again = zktui("maintain", member["node"], "--plan")
        said["once more"] = again.out + again.err
        for words in (("where",), ("where", "-o", "json"), ("runs", "last"), ("rollout", "status")):
            ended = zktui(*words)
            said[" ".join(words)] = ended.out + ended.err
        (report,) = sorted((stage.folder / "state/zktui/runs").glob("*.md"))[-1:]
        said["report"] = report.read_text()
    finally:
        restore(stage)
    assert {what: lines for what, text in said.items() if (lines := bare(text))} == {}
    assert "- context prod, " in said["report"], "a list or a report names its context"
    undo = f"--context prod uncordon {member['node']}"
    assert all(undo in said[what] for what in ("maintain", "once more", "runs last", "report"))
    assert "kubectl --context prod exec" in said["check -o json"]
