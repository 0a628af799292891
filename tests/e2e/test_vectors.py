"""The recorded vectors match a fresh recording from a real server."""

from collections.abc import Iterable
from pathlib import Path

import pytest

from tests.e2e import record, requirements
from tests.e2e.__main__ import build
from tests.e2e.cluster import KWOK
from tests.e2e.scenario_cluster import RealCluster, skip_if_unmet
from tests.vectors import catalogue
from tests.vectors.compare import find_differences


def assert_matches_recording(folder: Path, names: Iterable[str]) -> None:
    _, recordings = record.record_all(folder, names)
    diff_lines = [
        line
        for name, exchanges in recordings.items()
        for line in find_differences(catalogue.load_exchanges(name), exchanges, name)
    ]
    assert not diff_lines, "\n".join(map(str, diff_lines))


@pytest.mark.weekly
def test_api_server_replies_match_recording(short_tmp_path: Path) -> None:
    skip_if_unmet(requirements.check_kwok())
    build(KWOK)
    assert_matches_recording(short_tmp_path, catalogue.CASES.keys() - catalogue.NODE_CASES.keys())


@pytest.mark.weekly
def test_kubelet_replies_match_recording(short_tmp_path: Path, live_cluster: RealCluster) -> None:
    """The shared cluster is requested only because its fixture skips on a machine that cannot run real nodes."""
    assert live_cluster.backend.is_running
    assert_matches_recording(short_tmp_path, catalogue.NODE_CASES)


def test_cases_and_recordings_correspond_one_to_one() -> None:
    assert {path.stem for path in catalogue.RECORDED_DIR.glob("*.json")} == catalogue.CASES.keys()
