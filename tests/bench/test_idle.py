"""Benchmarks for the cost of an idle screen."""

import json
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from tests.bench import tools
from tests.bench.costs import (
    ROUNDS,
    IdleCost,
    add_idle_rows,
    measure_idle,
)
from tests.bench.page import ResultsPage
from tests.bench.terminal import TerminalProgram
from tests.release import RELEASE, build_import_env
from tests.scenarios.cluster import ScenarioCluster, run_command, wait_for
from zktui.demo.cluster import load_manifest, with_members


def test_idle_with_healthy_ensemble(
    small_cluster: ScenarioCluster, other_tools: tools.OtherTools, sources: dict[str, Path], page: ResultsPage
) -> None:
    """The two versions take turns, because the machine's speed drifts by more than they differ."""
    env = tools.build_env(small_cluster)
    costs = {version: IdleCost([], [], []) for version in sources}
    for version in [*sources] * page.get_rounds(ROUNDS):
        program = tools.start_zktui(env={**env, **build_import_env(sources[version])})
        for samples, new in zip(costs[version], measure_idle(program, tools.shows_roles, "q"), strict=True):
            samples.extend(new)
    theirs = other_tools.k9s
    if not isinstance(theirs, str):
        theirs = measure_idle(TerminalProgram([str(theirs)], env), tools.shows_pods, tools.CTRL_C)
    add_idle_rows(page, "Idle UI", costs["checkout"], {"k9s": theirs, RELEASE: costs[RELEASE]})


@pytest.fixture
def unschedulable_ensemble(small_cluster: ScenarioCluster) -> Generator[None]:
    """A second ensemble of five members that cannot be scheduled, because their storage class has no provisioner."""
    objects: Any = json.loads(json.dumps(with_members(load_manifest(), 5)).replace('"zk', '"zkstuck'))
    for entry in objects:
        if entry["kind"] == "StatefulSet":
            for claim in entry["spec"]["volumeClaimTemplates"]:
                claim["spec"]["storageClassName"] = "none"
    path = small_cluster.folder / "stuck.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    kubectl = tools.build("kubectl")
    if isinstance(kubectl, str):
        pytest.skip(f"kubectl {kubectl}")
    env = tools.build_env(small_cluster)
    result = run_command([str(kubectl), "apply", "-f", str(path)], env)
    assert result.code == 0, result

    def are_all_pending() -> bool:
        return run_command([str(kubectl), "get", "pods"], env).out.count("Pending") == 5

    try:
        wait_for("five Pending pods", are_all_pending)
        yield
    finally:
        run_command([str(kubectl), "delete", "-f", str(path)], env)
        claims = [f"pvc/datadir-zkstuck-{ordinal}" for ordinal in range(5)]
        run_command([str(kubectl), "delete", "--ignore-not-found", *claims], env)


@pytest.mark.usefixtures("unschedulable_ensemble")
def test_idle_with_unschedulable_ensemble(
    small_cluster: ScenarioCluster, other_tools: tools.OtherTools, page: ResultsPage
) -> None:
    env = tools.build_env(small_cluster)
    ours = measure_idle(tools.start_zktui(env=env), tools.shows_roles, "q")
    theirs = other_tools.k9s
    if not isinstance(theirs, str):
        theirs = measure_idle(TerminalProgram([str(theirs)], env), tools.shows_pods, tools.CTRL_C)
    add_idle_rows(page, "Idle UI with five more members that cannot be scheduled", ours, {"k9s": theirs})
