"""Settings of one run of the program, frozen once the command line, the environment and the file have been read."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from zktui.core.interfaces import Place
    from zktui.core.kube.overrides import Rule

APP = "zktui"
EVERY_CONTEXT = "*"
READ_ONLY_FLAG_REASON = "zktui is read-only because of --read-only; run it without that flag to make changes."
READ_ONLY_REASON_VARIABLE = "ZKTUI_READ_ONLY_REASON"
"""The environment variable through which zktui explains to a child zktui why it passes --read-only."""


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
    read_only_reason: str = ""
    """A sentence that says what makes zktui read-only and how to lift that. It is empty exactly if not `read_only`."""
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

    def __post_init__(self) -> None:
        reason = (self.read_only_reason or READ_ONLY_FLAG_REASON) if self.read_only else ""
        object.__setattr__(self, "read_only_reason", reason)

    def restrict(self, reason: str) -> Settings:
        """Return settings that are read-only for `reason`. An empty reason changes nothing, and an earlier one wins."""
        return replace(self, read_only=True, read_only_reason=reason) if reason and not self.read_only else self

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


class Restriction(NamedTuple):
    """A part of the configuration file that makes the contexts matching `pattern` read-only."""

    pattern: str
    reason: str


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
    guard_errors: tuple[Restriction, ...] = ()
    """Errors that may hide a guard. They disable changes, so that a typo cannot turn a guard off."""
    read_only_sections: tuple[Restriction, ...] = ()

    def care(self, context: str) -> Care:
        """Merge the sections that match a context. No section turns off another's guard, and an error turns on all."""
        sections = [section for section in self.contexts if fnmatchcase(context, section.name)]
        banner = next((section.banner for section in sections if section.banner), "")
        confirm = any(section.confirm for section in sections) or bool(self.guard_error_reason(context))
        return Care(context, bool(self.read_only_reason(context)), confirm, banner)

    def read_only_reason(self, context: str) -> str:
        """Return why the file makes a context read-only, or "" if it does not."""
        return self.guard_error_reason(context) or _first_reason(self.read_only_sections, context)

    def guard_error_reason(self, context: str) -> str:
        """Return the reason of the first error that may cover a context, or "" if there is none."""
        return _first_reason(self.guard_errors, context)

    def global_error_reason(self) -> str:
        """Return the reason of the first error that covers every context, or "" if there is none."""
        return next((error.reason for error in self.guard_errors if error.pattern == EVERY_CONTEXT), "")


def _first_reason(restrictions: Iterable[Restriction], context: str) -> str:
    return next((reason for pattern, reason in restrictions if fnmatchcase(context, pattern)), "")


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


def is_absent(path: Path) -> bool:
    """Return whether a file certainly does not exist. A dangling link or an unreadable directory may hide one."""
    try:
        path.stat()
    except NotADirectoryError:
        return not path.is_symlink()
    except FileNotFoundError:
        return not any(part.is_symlink() and not part.exists() for part in (path, *path.parents))
    except OSError:
        return False
    return False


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
