"""Runs one chapter of `zktui check`, and reads its report."""

from typing import Any

from tests.scenarios.cluster import ScenarioCluster
from zktui.operations.checks.rules.health import SIGNAL_CHECKS

SIGNAL_CODES = {check.code for check in SIGNAL_CHECKS}
"""The checks of signals, which an idle ensemble may skip."""


def run_chapter(cluster: ScenarioCluster, chapter: str, code: int = 0) -> dict[str, Any]:
    """Run one chapter and return its checks, keyed by their codes without the prefix."""
    result = cluster.zktui("check", chapter, "-o", "json")
    assert result.code == code, result
    (ensemble,) = result.json()["ensembles"]
    return {check["code"].partition(".")[2]: check for check in ensemble["checks"]}


def list_messages(check: Any) -> list[str]:
    return [evidence["message"] for evidence in check["evidence"]]
