"""Settings of one run of the program, frozen once the command line, the environment and the file have been read."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from zktui.core.overrides import Rule
    from zktui.core.ports import Place

APP = "zktui"


@dataclass(frozen=True, slots=True)
class Settings:
    """Where to look and what may be done."""

    kubeconfig: str | None = None
    context: str | None = None
    namespace: str | None = None
    """None: the context's own namespace."""
    all_namespaces: bool = False
    ensemble: str | None = None
    """Name of the one ensemble to show, or `namespace/name`; None shows all that are found."""
    read_only: bool = False
    theme: str | None = None
    lessons: bool = False
    plain: bool = False
    """Lines of text in place of the screen."""
    served: bool = False
    """The screen is in a browser: this machine's files, programs and other contexts are closed to it."""
    state: Path = Path()
    """Folder for journals and the program's own log."""
    config: Path | None = None
    """The user's configuration file, whether it exists or not; None where there is no home for one."""

    def flags(self, place: Place) -> list[str]:
        """For another zktui that is to look at the same place, whichever context is current by then."""
        named = {
            "kubeconfig": place.kubeconfig,
            "context": place.contexts and place.context,
            "namespace": self.namespace,
            "ensemble": self.ensemble,
            "theme": self.theme,
        }
        switches = {"--all-namespaces": self.all_namespaces, "--read-only": self.read_only}
        return [*(f"--{name}={value}" for name, value in named.items() if value), *filter(switches.get, switches)]

    def wants(self, namespace: str, name: str) -> bool:
        """Whether --ensemble lets this StatefulSet through."""
        if self.ensemble is None:
            return True
        return self.ensemble in (name, f"{namespace}/{name}")


class Looks(NamedTuple):
    """The section `[screen]`."""

    theme: str = ""
    time_zone: str = ""
    columns: tuple[str, ...] = ()
    """Of the ensemble's table, in their order; empty for all."""
    reduced_motion: bool = False


class Care(NamedTuple):
    """A section `[[context]]`."""

    name: str = ""
    """May have wildcards."""
    read_only: bool = False
    confirm: bool = False
    """On the screen, a change takes the context's name typed."""
    banner: str = ""


@dataclass(frozen=True, slots=True)
class Config:
    """What the user's configuration file says. Without one, nothing."""

    rules: tuple[Rule, ...] = ()
    """Of workloads, from the sections `[[workload]]`."""
    warnings: tuple[str, ...] = ()
    """What can't be followed: where it stands, and what is expected."""
    screen: Looks = Looks()  # noqa: RUF009  # immutable
    keys: tuple[tuple[str, str], ...] = ()
    """A key of the user's own, and the one of zktui's that it stands for."""
    contexts: tuple[Care, ...] = ()

    def care(self, context: str) -> Care:
        """All sections that name it, together: none takes back a guard of another."""
        found = [each for each in self.contexts if fnmatchcase(context, each.name)]
        banner = next((each.banner for each in found if each.banner), "")
        return Care(context, any(each.read_only for each in found), any(each.confirm for each in found), banner)


UNCONFIGURED = Config()


def is_served() -> bool:
    """`zktui serve` started this process."""
    return "web_driver" in os.environ.get("TEXTUAL_DRIVER", "")


def config_file(environ: Mapping[str, str] | None = None) -> Path | None:
    """`$XDG_CONFIG_HOME/zktui/config.toml`, else `~/.config/zktui/config.toml`."""
    base = (os.environ if environ is None else environ).get("XDG_CONFIG_HOME", "")
    try:
        return (Path(base) if base.startswith("/") else Path.home() / ".config") / APP / "config.toml"
    except RuntimeError:
        return None


def state_folder(environ: Mapping[str, str] | None = None) -> Path:
    """`$XDG_STATE_HOME/zktui`, else `~/.local/state/zktui`. For a user without a home one that can't be written."""
    env = os.environ if environ is None else environ
    base = env.get("XDG_STATE_HOME", "")
    if base.startswith("/"):
        return Path(base) / APP
    try:
        return Path.home() / ".local" / "state" / APP
    except RuntimeError:
        return Path(os.devnull, APP)
