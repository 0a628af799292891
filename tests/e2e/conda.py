"""Install Kubernetes from conda-forge, which takes seconds where the Go build takes a quarter of an hour.

`python -m tests.e2e.conda` prints the directory to put into ZKTUI_KUBERNETES. Without micromamba it prints nothing, and
the cluster uses the Go build.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

from tests.e2e import cache

VERSION = "1.34.3"
PACKAGES = (f"kubernetes-server={VERSION}", f"kubernetes-client={VERSION}")


def install(micromamba: str) -> Path:
    """Return the directory with the Kubernetes binaries, installing them into the cache on first use."""

    def create_environment(directory: Path) -> None:
        channel = ["--override-channels", "--channel", "conda-forge"]
        command = [micromamba, "create", "--yes", "--quiet", "--prefix", str(directory / "env"), *channel, *PACKAGES]
        subprocess.run(command, stdin=subprocess.DEVNULL, stdout=sys.stderr, check=True)

    target = cache.get_entry_dir("conda-kubernetes", PACKAGES)
    cache.ensure_built(target, create_environment)
    return target / "env" / "bin"


def main() -> int:
    micromamba = shutil.which("micromamba")
    if micromamba is None:
        return 0
    try:
        sys.stdout.write(f"{install(micromamba)}\n")
    except subprocess.CalledProcessError as error:
        sys.stderr.write(
            f"micromamba could not install Kubernetes {VERSION} (exit code {error.returncode}). Nothing was cached. "
            "Try again, or set ZKTUI_KUBERNETES to a directory with the Kubernetes binaries.\n"
        )
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
