"""The tools that stand beside zktui, in the versions that tests/e2e/go pins, and how each is started."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from tests.bench.terminal import Watched
from tests.e2e import gobuild
from tests.scenarios.cluster import Stage
from tests.scenarios.latency_proxy import Line

MODULES = {"kubectl": "kubernetes", "k9s": "k9s", "stern": "stern"}
ZKTUI = (sys.executable, "-m", "zktui")
CTRL_C = "\x03"
HELP, HELP_IN_K9S = "Keys and marks", "GENERAL"
GO_MISSING = "left out: this machine has no Go to build it with"

K9S = """\
k9s:
  skipLatestRevCheck: true
"""
"""As shipped, but that it would ask for its newest release, outside of this machine."""


def build(tool: str) -> Path | str:
    """The program, built unless the cache has it; or why there is none. Minutes the first time."""
    module = MODULES[tool]
    program = gobuild.binaries(module) / tool
    if not program.exists():
        if shutil.which("go") is None:
            return GO_MISSING
        try:
            gobuild.build((module,), _say)
        except gobuild.BuildFailed as why:
            _say(str(why))
            return "left out: it could not be built"
    return program


def _say(line: str) -> None:
    sys.stderr.write(f"{line}\n")
    sys.stderr.flush()


@dataclass(frozen=True)
class Tools:
    """Each a program, or why there is none."""

    kubectl: Path | str
    k9s: Path | str
    stern: Path | str

    def missing(self) -> list[str]:
        return [f"{tool} {found}" for tool, found in vars(self).items() if isinstance(found, str)]


def environment(stage: Stage, kubeconfig: Path | None = None) -> Mapping[str, str]:
    """Of all programs alike; k9s finds its configuration in it."""
    folder = stage.folder / "k9s"
    folder.mkdir(exist_ok=True)
    (folder / "config.yaml").write_text(K9S)
    found = {**stage.environment(), "K9S_CONFIG_DIR": str(folder), "K9S_LOGS_DIR": str(folder)}
    return {**found, "KUBECONFIG": str(kubeconfig or stage.kubeconfig)}


def zktui(*arguments: str, where: Mapping[str, str], lines: tuple[Line, Line] | None = None) -> Watched:
    return Watched([*ZKTUI, *arguments], where, lines=lines)


def roles(screen: str) -> bool:
    """Three members with their roles, as zktui shows them."""
    return screen.count("● follower") == 2 and "★ leader" in screen


def pods(screen: str) -> bool:
    """The same three members in k9s: it can't tell their roles."""
    return all(name in screen for name in ("zk-0", "zk-1", "zk-2")) and screen.count("Running") >= 3
