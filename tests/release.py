"""The source of a release, taken from the repository's history. It runs with this interpreter's libraries."""

import subprocess
from pathlib import Path

import pytest

RELEASE = "cf2e0df0"
"""The last release, 0.7.0."""
CHECKOUT = Path(__file__).parents[1]


def extract_release(folder: Path, commit: str) -> Path:
    """Write the release's package into the folder, and return the folder. Skip in a clone without that commit."""
    archive = subprocess.run(["git", "archive", commit, "zktui"], cwd=CHECKOUT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"this clone does not have commit {commit} (git fetch --unshallow)")
    subprocess.run(["tar", "-x"], cwd=folder, input=archive.stdout, check=True)
    return folder


def build_import_env(source: Path) -> dict[str, str]:
    """Return the variables with which `python -m zktui` runs this source."""
    return {"PYTHONPATH": str(source), "PYTHONSAFEPATH": "1"}
