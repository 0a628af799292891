"""Install Kubernetes from conda-forge, which takes seconds where the Go build takes a quarter of an hour.

`python -m tests.e2e.conda` prints the directory to put into ZKTUI_KUBERNETES. Without micromamba it prints nothing, and
the cluster uses the Go build.
"""

import shutil
import subprocess
import sys
from pathlib import Path

from tests.e2e import cache

VERSION = "1.34.3"
PACKAGES = (f"kubernetes-server={VERSION}", f"kubernetes-client={VERSION}")


def create_environment(prefix: Path, *arguments: str) -> None:
    """Create an environment with micromamba. The arguments are packages and further options."""
    channel = ["--override-channels", "--channel", "conda-forge"]
    command = ["micromamba", "create", "--yes", "--quiet", "--prefix", str(prefix), *channel, *arguments]
    subprocess.run(command, stdin=subprocess.DEVNULL, stdout=sys.stderr, check=True)


def install() -> Path:
    """Return the directory with the Kubernetes binaries, installing them into the cache on first use."""
    target = cache.get_entry_dir("conda-kubernetes", PACKAGES)
    cache.ensure_built(target, lambda directory: create_environment(directory / "env", *PACKAGES))
    return target / "env" / "bin"


def main() -> int:
    if not shutil.which("micromamba"):
        return 0
    try:
        sys.stdout.write(f"{install()}\n")
    except subprocess.CalledProcessError as error:
        sys.stderr.write(
            f"micromamba could not install Kubernetes {VERSION} (exit code {error.returncode}). Nothing was cached. "
            "Try again, or set ZKTUI_KUBERNETES to a directory with the Kubernetes binaries.\n"
        )
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
