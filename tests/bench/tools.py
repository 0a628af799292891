"""Builds and starts zktui and the tools that it is compared with, in the versions that tests/e2e/go pins."""

import shutil
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from tests.bench.terminal import TerminalProgram
from tests.e2e import gobuild
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.latency_proxy import SimulatedLink

GO_MODULES = {"kubectl": "kubernetes", "k9s": "k9s", "stern": "stern"}
ZKTUI_COMMAND = (sys.executable, "-m", "zktui")
DELAY_SECONDS = 0.1
BITS_PER_SECOND = 1e6
"""The slow link has this delay and bandwidth in each direction."""
CTRL_C = "\x03"
ZKTUI_HELP_TEXT, K9S_HELP_TEXT = "Keys and symbols", "GENERAL"
GO_MISSING_MESSAGE = "not measured, because Go is not installed"

K9S_CONFIG = """\
k9s:
  skipLatestRevCheck: true
"""
"""The default configuration of k9s, without the check for a new release, which would use the network."""


def build(tool: str) -> Path | str:
    """Return the path of the tool, or the reason why it is unavailable. The first build takes minutes and is cached."""
    module = GO_MODULES[tool]
    program = gobuild.get_bin_dir(module) / tool
    if not program.exists():
        if shutil.which("go") is None:
            return GO_MISSING_MESSAGE
        try:
            gobuild.build((module,), _log)
        except gobuild.BuildError as error:
            _log(str(error))
            return "not measured, because it could not be built"
    return program


def _log(line: str) -> None:
    sys.stderr.write(f"{line}\n")
    sys.stderr.flush()


@dataclass(frozen=True)
class OtherTools:
    """The path of each tool, or the reason why it is unavailable."""

    kubectl: Path | str
    k9s: Path | str
    stern: Path | str

    def describe_missing(self) -> list[str]:
        return [f"{tool}: {reason}" for tool, reason in vars(self).items() if isinstance(reason, str)]


def build_env(cluster: ScenarioCluster, kubeconfig: Path | None = None) -> Mapping[str, str]:
    """Return the environment for all the programs. It also points k9s to its configuration."""
    folder = cluster.folder / "k9s"
    folder.mkdir(exist_ok=True)
    (folder / "config.yaml").write_text(K9S_CONFIG)
    env = {**cluster.build_env(), "K9S_CONFIG_DIR": str(folder), "K9S_LOGS_DIR": str(folder)}
    return {**env, "KUBECONFIG": str(kubeconfig or cluster.kubeconfig)}


def start_zktui(
    *arguments: str, env: Mapping[str, str], links: tuple[SimulatedLink, SimulatedLink] | None = None
) -> TerminalProgram:
    return TerminalProgram([*ZKTUI_COMMAND, *arguments], env, links=links)


def shows_roles(screen: str) -> bool:
    """Return whether zktui's screen shows three members with their roles."""
    return screen.count("● follower") == 2 and "★ leader" in screen


def shows_pods(screen: str) -> bool:
    """Return whether k9s's screen shows the three members as running. k9s does not show roles."""
    return all(name in screen for name in ("zk-0", "zk-1", "zk-2")) and screen.count("Running") >= 3
