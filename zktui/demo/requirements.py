"""What the demo cluster needs from this machine.

`make` uses this module before any dependency is installed, so it may import only the standard library.
"""

import os
import shutil
import sys
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from zktui.demo.kubelet import zk_distribution
from zktui.demo.kubelet.zk_distribution import MIN_JAVA_RELEASE, MissingSoftwareError


class Requirement(NamedTuple):
    description: str
    package: str | None
    """The Debian package that provides it, or None if installing a package is not enough."""


JAVA = Requirement(f"Java {MIN_JAVA_RELEASE} or later, on the PATH or in JAVA_HOME", "default-jre-headless")
MAVEN = Requirement("Maven to download ZooKeeper, or a ZooKeeper release in ZOOKEEPER_HOME", "maven")


def find_platform_error() -> str | None:
    """Return why the demo cannot run on this operating system."""
    if sys.platform == "linux":
        return None
    return (
        "The demo cluster needs Linux, where each pod can have its own loopback address. "
        "Run it in a Linux virtual machine or container, or in WSL on Windows."
    )


def list_missing(environ: Mapping[str, str] = os.environ) -> list[Requirement]:
    """Return the programs that the demo needs and cannot find."""
    missing: list[Requirement] = []
    path = environ.get("PATH")

    try:
        zk_distribution.find_java(environ)
    except MissingSoftwareError as error:
        has_unusable_java = environ.get("JAVA_HOME") or shutil.which("java", path=path)
        missing.append(Requirement(str(error), package=None) if has_unusable_java else JAVA)

    if zk_distribution.needs_download(environ) and not shutil.which("mvn", path=path):
        missing.append(MAVEN)
    return missing


def describe_missing(missing: Sequence[Requirement]) -> str:
    """Name everything that is missing, and the command that installs it."""
    lines = ["Required software is missing:"]
    lines += [f"  - {requirement.description}" for requirement in missing]

    packages = " ".join(requirement.package for requirement in missing if requirement.package)
    if packages:
        apt_get = "apt-get" if os.geteuid() == 0 else "sudo apt-get"
        lines.append(f"On Debian or Ubuntu, run: {apt_get} update && {apt_get} install {packages}")
    return "\n".join(lines)


def check_requirements() -> None:
    """Raise `MissingSoftwareError` if the demo cannot run on this machine."""
    if error := find_platform_error():
        raise MissingSoftwareError(error)
    if missing := list_missing():
        raise MissingSoftwareError(describe_missing(missing))
