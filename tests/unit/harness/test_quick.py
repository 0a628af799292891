"""Tests for how `make quick` selects the tests for a change, and reports those that it omits."""

import subprocess
import uuid
from pathlib import Path

import pytest

from tests import quick
from tests.quick import WorkUnit


@pytest.fixture(scope="module")
def importers() -> dict[str, set[str]]:
    return quick.build_importer_graph()


def find_affected(importers: dict[str, set[str]], *paths: str) -> dict[str, int]:
    return quick.compute_distances(importers, quick.find_changed_modules(paths, importers))


@pytest.mark.slow
def test_module_affects_own_tests_directly_and_scenarios_indirectly(importers: dict[str, set[str]]) -> None:
    distances = find_affected(importers, "zktui/cli/handlers/status.py")
    assert distances["tests.unit.cli.handlers.test_status"] == 1
    assert distances["tests.scenarios.test_drain"] > 1, "a scenario runs zktui in a subprocess"
    assert "tests.unit.demo.storage.test_store" not in distances, "the demo does not import the rest of zktui"


@pytest.mark.slow
def test_conftest_affects_only_its_directory(importers: dict[str, set[str]]) -> None:
    distances = find_affected(importers, "tests/ui/conftest.py")
    assert "tests.ui.widgets.test_table" in distances
    assert "tests.unit.readers.test_store" not in distances


@pytest.mark.parametrize(
    ("path", "test"),
    [
        ("manifests/zookeeper.yaml", "tests.scenarios.test_deploy"),
        ("tests/vectors/recorded/leases.json", "tests.unit.demo.apiserver.test_vectors"),
        ("tests/snapshots/__snapshots__/test_screens.ambr", "tests.snapshots.test_screens"),
    ],
)
def test_data_file_affects_tests_that_name_it_or_share_its_directory(
    importers: dict[str, set[str]], path: str, test: str
) -> None:
    assert test in find_affected(importers, path)


def test_unreferenced_file_affects_nothing(importers: dict[str, set[str]]) -> None:
    assert find_affected(importers, f"docs/{uuid.uuid4()}.md") == {}


def test_nearest_tests_are_selected_and_omitted_ones_are_listed() -> None:
    durations = {
        "tests/test_near.py": {"": 3.0, "test_slow": 20.0, "test_endless": 500.0},
        "tests/test_far.py": {"": 4.0, "test_quick": 2.0},
    }
    units = quick.list_work_units(
        {"tests.test_far": 2, "tests.test_near": 1, "tests.fakes": 1, "tests.test_new": 1}, durations
    )
    selected, omitted = quick.select_within_budget(units, 26.0)
    assert quick.build_pytest_args(selected, omitted) == [
        "tests/test_near.py",
        "tests/test_new.py",
        "tests/test_far.py::test_quick",
        "--deselect=tests/test_near.py::test_endless",
    ]
    assert omitted == [
        WorkUnit("tests/test_near.py", "test_endless", 500.0, 1),
        WorkUnit("tests/test_far.py", "", 4.0, 2),
    ]
    assert "500 s  tests/test_near.py::test_endless" in quick.format_omitted(omitted)
    assert "4 s  tests/test_far.py, its short ones" in quick.format_omitted(omitted)


def test_changed_files_include_commits_edits_and_untracked_files(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def git(*args: str) -> None:
        subprocess.run(["git", *args], cwd=tmp_path, check=True, capture_output=True)

    def write(name: str, text: str) -> None:
        (tmp_path / name).write_text(text)

    monkeypatch.setattr(quick, "ROOT", tmp_path)
    for key, value in {"GIT_AUTHOR": "ann", "GIT_COMMITTER": "ann"}.items():
        monkeypatch.setenv(f"{key}_NAME", value)
        monkeypatch.setenv(f"{key}_EMAIL", f"{value}@example.com")
    git("init", "-q")
    git("checkout", "-q", "-b", "main")
    for name in ("same", "committed", "edited"):
        write(name, "old")
    git("add", ".")
    git("commit", "-q", "-m", "first")
    assert quick.list_changed_files(quick.find_merge_base()) == set()
    git("checkout", "-q", "-b", "topic")
    write("committed", "new")
    git("commit", "-q", "-a", "-m", "second")
    write("edited", "new")
    write("näw", "new")
    assert quick.list_changed_files(quick.find_merge_base()) == {"committed", "edited", "näw"}


def test_missing_git_repository_is_explained(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(quick, "ROOT", tmp_path)
    monkeypatch.setenv("GIT_CEILING_DIRECTORIES", str(tmp_path.parent))
    with pytest.raises(SystemExit, match="needs git to find the changed files"):
        quick.find_merge_base()
