"""Checks the machine's requirements for each part of the end-to-end tests, and installs small missing packages."""

import os
import platform
import shutil
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from tests.e2e import network
from tests.e2e.gobuild import ProgressCallback

KWOK_TOOLS = ("go", "openssl", "nice")
REAL_TOOLS = (
    *KWOK_TOOLS,
    "java",
    "mvn",
    "debootstrap",
    "runc",
    "ip",
    "nft",
    "nsenter",
    "unshare",
    "mount",
    "chroot",
    "tar",
)
DEBIAN_PACKAGES = {
    "debootstrap": "debootstrap",
    "runc": "runc",
    "ip": "iproute2",
    "nft": "nftables",
    "mvn": "maven",
    "java": "openjdk-17-jdk-headless",
    "openssl": "openssl",
    "go": "golang",
    "tmux": "tmux",
    "buildah": "buildah",
}
"""The Debian package that provides each tool."""

INSTALLABLE_TOOLS = ("debootstrap", "runc", "ip", "nft", "openssl", "tmux", "buildah")
"""Small tools that are installed automatically for root on Debian.

Installing a JDK or Go is left to the machine's owner. Without tmux or buildah, only the tests that use it are skipped.
"""

_LINUX_REQUIREMENT = f"Linux (this is {sys.platform})"


@dataclass(frozen=True)
class RequirementCheck:
    """A part of the end-to-end tests and its unmet requirements. `missing` is empty if the part can run."""

    name: str
    missing: tuple[str, ...]


def check_real_nodes(on_progress: ProgressCallback, install: bool = True) -> RequirementCheck:
    """Check the requirements for four real nodes. With `install`, root on Debian gets small packages installed."""
    unmet = list(_check_system())
    if not unmet:
        missing_tools = [tool for tool in REAL_TOOLS if not shutil.which(tool)]
        to_install = [tool for tool in INSTALLABLE_TOOLS if not shutil.which(tool)]
        if install and to_install and shutil.which("apt-get"):
            _install([DEBIAN_PACKAGES[tool] for tool in to_install], on_progress)
            missing_tools = [tool for tool in missing_tools if not shutil.which(tool)]
        unmet += [_describe_missing_tool(tool) for tool in missing_tools]
    if not unmet and (device := network.find_missing_feature()):
        unmet.append(device)
    return RequirementCheck("real nodes", tuple(unmet))


def check_kwok() -> RequirementCheck:
    """Check the requirements for a real control plane with simulated nodes."""
    system = () if sys.platform == "linux" else (_LINUX_REQUIREMENT,)  # processes are identified through /proc
    tools = (_describe_missing_tool(tool) for tool in KWOK_TOOLS if not shutil.which(tool))
    return RequirementCheck("simulated nodes (kwok)", (*system, *tools))


def _check_system() -> list[str]:
    checks: tuple[tuple[Callable[[], bool], str], ...] = (
        (lambda: sys.platform == "linux", _LINUX_REQUIREMENT),
        (lambda: os.geteuid() == 0, "root (containers, namespaces and network bridges need it)"),
        (lambda: platform.machine() == "x86_64", f"x86_64 (the image is built for it; this is {platform.machine()})"),
        (lambda: Path("/sys/fs/cgroup").is_dir(), "cgroups at /sys/fs/cgroup"),
    )
    return [description for is_met, description in checks if not is_met()]


def _describe_missing_tool(tool: str) -> str:
    package = DEBIAN_PACKAGES.get(tool)
    return f"{tool} (on Debian: apt-get install {package})" if package else tool


def _install(packages: list[str], on_progress: ProgressCallback) -> None:
    on_progress(f"installing {', '.join(packages)}")
    environment = dict(os.environ) | {"DEBIAN_FRONTEND": "noninteractive"}
    for command in (
        ["apt-get", "-qq", "-o", "Acquire::Retries=3", "update"],
        ["apt-get", "-qq", "-o", "Acquire::Retries=3", "install", "--no-install-recommends", "-y", *packages],
    ):
        result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        if result.returncode != 0:
            on_progress(f"{' '.join(command)}: {result.stderr.strip()[-500:]}")
