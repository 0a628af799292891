"""The source of a release, taken from the repository's history. It runs with this interpreter's libraries."""

import subprocess
from pathlib import Path

import pytest

RELEASE = "cf2e0df0"
"""The last release, 0.7.0."""
RELEASE_WITHOUT_NEW_NODES = "a2f4759d"
"""Release 0.6.0, the last that cannot wait for a new node."""
RELEASE_WITH_EARLY_CORDONS = "ca7e9112"
"""Release 0.5.0, the last that cordons nodes before their turn."""
RELEASE_WITHOUT_LOAD = "a029e5f4"
"""Release 0.4.0, the last that does not collect load figures."""
FIRST_RELEASE_WITH_CHECKS = "97c2fd1a"
"""Release 0.3.0, the first that reads format 3 of the Lease."""
RELEASE_WITHOUT_CHECKS = "46ae3541"
"""Release 0.2.0, which has no node checks."""
RELEASE_WITHOUT_EXEC = "4ae89d2"
"""The last commit that was released as 0.1.0. It knows neither --exec nor --until."""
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
