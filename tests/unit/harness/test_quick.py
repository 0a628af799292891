"""Which tests `make quick` plays for a change, and what it says of the others."""

from __future__ import annotations

import subprocess
import uuid
from pathlib import Path

import pytest

from tests import quick
from tests.quick import Part


@pytest.fixture(scope="module")
def importers() -> dict[str, set[str]]:
    return quick.imports()


def touched(importers: dict[str, set[str]], *paths: str) -> dict[str, int]:
    return quick.distances(importers, quick.modules(paths, importers))


def test_a_module_touches_its_own_tests_at_once_and_the_scenarios_through_the_program(
    importers: dict[str, set[str]],
) -> None:
    found = touched(importers, "zktui/cli/handlers/status.py")
    assert found["tests.unit.cli.handlers.test_status"] == 1
    assert found["tests.scenarios.test_drain"] > 1, "it runs zktui in a process of its own"
    assert "tests.unit.demo.storage.test_store" not in found, "the demo imports nothing else of zktui"


def test_a_conftest_touches_the_tests_of_its_folder_alone(importers: dict[str, set[str]]) -> None:
    found = touched(importers, "tests/ui/conftest.py")
    assert "tests.ui.widgets.test_table" in found
    assert "tests.unit.core.cache.test_store" not in found


@pytest.mark.parametrize(
    ("path", "test"),
    [
        ("manifests/zookeeper.yaml", "tests.scenarios.test_deploy"),
        ("tests/vectors/recorded/leases.json", "tests.unit.demo.apiserver.test_vectors"),
        ("tests/snapshots/__snapshots__/test_screens.ambr", "tests.snapshots.test_screens"),
    ],
)
def test_other_files_count_for_what_names_them_and_for_their_folder(
    importers: dict[str, set[str]], path: str, test: str
) -> None:
    assert test in touched(importers, path)


def test_what_nothing_names_touches_nothing(importers: dict[str, set[str]]) -> None:
    assert touched(importers, f"docs/{uuid.uuid4()}.md") == {}


def test_the_nearest_are_played_and_the_others_are_told_by_name() -> None:
    measured = {
        "tests/test_near.py": {"": 3.0, "test_slow": 20.0, "test_endless": 500.0},
        "tests/test_far.py": {"": 4.0, "test_quick": 2.0},
    }
    parts = quick.parts({"tests.test_far": 2, "tests.test_near": 1, "tests.fakes": 1, "tests.test_new": 1}, measured)
    chosen, left = quick.choose(parts, 26.0)
    assert quick.arguments(chosen, left) == [
        "tests/test_near.py",
        "tests/test_new.py",
        "tests/test_far.py::test_quick",
        "--deselect=tests/test_near.py::test_endless",
    ]
    assert left == [Part("tests/test_near.py", "test_endless", 500.0, 1), Part("tests/test_far.py", "", 4.0, 2)]
    assert "500 s  tests/test_near.py::test_endless" in quick.told(left)
    assert "4 s  tests/test_far.py, its short ones" in quick.told(left)


def test_a_change_is_what_was_committed_since_what_was_not_and_new_files(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def git(*words: str) -> None:
        subprocess.run(["git", *words], cwd=tmp_path, check=True, capture_output=True)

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
    assert quick.changed(quick.base()) == set()
    git("checkout", "-q", "-b", "topic")
    write("committed", "new")
    git("commit", "-q", "-a", "-m", "second")
    write("edited", "new")
    write("näw", "new")
    assert quick.changed(quick.base()) == {"committed", "edited", "näw"}


def test_without_git_it_says_why_it_cannot_tell(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(quick, "ROOT", tmp_path)
    monkeypatch.setenv("GIT_CEILING_DIRECTORIES", str(tmp_path.parent))
    with pytest.raises(SystemExit, match="needs git to know what has changed"):
        quick.base()
