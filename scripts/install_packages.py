"""`python -m scripts.install_packages venv|demo|test` installs the missing system packages with apt-get."""

import importlib.util
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence

from zktui.demo import requirements
from zktui.demo.requirements import Requirement

EXIT_MISSING = 2
EXIT_INTERRUPTED = 130

VENV = Requirement("Python's venv module", f"python3.{sys.version_info.minor}-venv")
TEST_PROGRAMS = {
    "tmux": Requirement("tmux", "tmux"),
    "ps": Requirement("ps", "procps"),
}


def list_missing(goal: str) -> list[Requirement]:
    """Return what this machine lacks for the goal. Each of venv, demo and test includes the one before it."""
    missing: list[Requirement] = []
    importlib.invalidate_caches()
    # Debian ships the venv module with Python, and packages only ensurepip separately.
    if importlib.util.find_spec("ensurepip") is None:
        missing.append(VENV)
    if goal != "venv":
        missing += requirements.list_missing()
    if goal == "test":
        missing += [requirement for program, requirement in TEST_PROGRAMS.items() if not shutil.which(program)]
    return missing


def can_install() -> bool:
    """Return whether there is apt-get, and either root, or sudo and a terminal to ask on."""
    if not shutil.which("apt-get"):
        return False
    if os.geteuid() == 0:
        return True
    return shutil.which("sudo") is not None and sys.stdin.isatty()


def install(packages: Sequence[str]) -> None:
    """Print the commands that install the packages, and run them. Ask first if they need sudo."""
    sudo = [] if os.geteuid() == 0 else ["sudo"]
    commands = (
        [*sudo, "apt-get", "-qq", "update"],
        [*sudo, "apt-get", "-qq", "install", "--yes", "--no-remove", "--no-install-recommends", *packages],
    )
    sys.stderr.write("These commands install the missing packages:\n")
    for command in commands:
        sys.stderr.write(f"  {' '.join(command)}\n")
    if sudo and not confirm():
        return

    # One broken repository fails the update, but need not fail the install. The caller checks the result.
    for command in commands:
        subprocess.run(command, check=False)  # noqa: S603  # the package names are constants


def confirm() -> bool:
    sys.stderr.write("Run them? [Y/n] ")
    sys.stderr.flush()
    answer = sys.stdin.readline()
    if not answer:  # Ctrl-D
        return False
    return answer.strip().lower() in ("", "y", "yes")


def main(goal: str) -> int:
    platform_error = requirements.find_platform_error()
    if platform_error and goal != "venv":
        sys.stderr.write(f"{platform_error}\n")
        return EXIT_MISSING

    missing = list_missing(goal)
    packages = [requirement.package for requirement in missing if requirement.package]
    if packages and can_install():
        install(packages)
        missing = list_missing(goal)

    if missing:
        sys.stderr.write(f"{requirements.describe_missing(missing)}\n")
        return EXIT_MISSING
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1]))
    except KeyboardInterrupt:
        sys.exit(EXIT_INTERRUPTED)
