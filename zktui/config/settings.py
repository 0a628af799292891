"""The settings of one zktui process, which are frozen once the flags, environment and file have been read."""

from __future__ import annotations  # Otherwise the types of fields would load their lazy imports.

import os
import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from pathlib import Path
from typing import NamedTuple

from zktui.util.errors import UsageError
lazy from zktui.core.interfaces import ClusterContext
lazy from zktui.core.kube.overrides import OverrideRule

APP_NAME = "zktui"
EVERY_CONTEXT = "*"
READ_ONLY_FLAG_REASON = "zktui is read-only because of --read-only; run it without that flag to make changes."
READ_ONLY_REASON_VARIABLE = "ZKTUI_READ_ONLY_REASON"
"""The environment variable through which zktui explains to a child zktui why it passes --read-only."""
_CONFLICT_HINT = "Nothing was changed. Specify only one of them."


@dataclass(frozen=True, slots=True)
class Settings:
    """The cluster and ensemble to use, what may be changed, and how to display it."""

    kubeconfig: str | None = None
    context: str | None = None
    namespace: str | None = None
    """The namespace that the command line names in any way. None means the context's, or all of them."""
    all_namespaces: bool = False
    ensemble: str | None = None
    """The only ensemble to show, as `name` or `namespace/name`. None shows all."""
    statefulset: str = ""
    """The name of the StatefulSet in the command's own argument, or "" if it has none."""
    read_only: bool = False
    read_only_reason: str = ""
    """A sentence on why zktui is read-only and how to lift that. It is empty if and only if `read_only` is false."""
    theme: str | None = None
    lessons: bool = False
    plain: bool = False
    """Whether to print lines of text instead of drawing the screen."""
    served: bool = False
    """Whether the screen runs in a browser, which may not access local files, programs or other contexts."""
    state_dir: Path = Path()
    """The directory for journals and zktui's own log."""
    config_path: Path | None = None
    """The path of the configuration file, which need not exist. None if the user has no home directory."""

    def __post_init__(self) -> None:
        reason = (self.read_only_reason or READ_ONLY_FLAG_REASON) if self.read_only else ""
        object.__setattr__(self, "read_only_reason", reason)

    @property
    def allows_shell(self) -> bool:
        """Whether a shell in a container is offered. It can change anything, and it needs the local terminal."""
        return not self.read_only and not self.served

    def restrict(self, reason: str) -> Settings:
        """Return settings that are read-only for `reason`. An empty reason changes nothing, and an earlier one wins."""
        if not reason or self.read_only:
            return self
        return replace(self, read_only=True, read_only_reason=reason)

    def to_flags(self, context: ClusterContext) -> list[str]:
        """Return the flags that point another zktui process at the same target, even if the current context changes."""
        ensemble_has_namespace = "/" in (self.ensemble or "")
        options = {
            "kubeconfig": context.kubeconfig,
            "context": context.name if context.contexts else None,
            "namespace": None if ensemble_has_namespace else self.namespace,
            "ensemble": self.ensemble,
            "theme": self.theme,
        }
        flags = [f"--{name}={value}" for name, value in options.items() if value]
        if self.all_namespaces:
            flags.append("--all-namespaces")
        if self.read_only:
            flags.append("--read-only")
        return flags

    @property
    def ensemble_name(self) -> str:
        """The name in --ensemble without its namespace, or ""."""
        return (self.ensemble or "").rpartition("/")[2]

    def selects_ensemble(self, namespace: str, name: str) -> bool:
        """Return whether -n and --ensemble select the ensemble with this namespace and name."""
        return self.namespace in (None, namespace) and self.ensemble in (None, name, f"{namespace}/{name}")


def resolve_target(settings: Settings, name: str = "") -> Settings:
    """Combine -n, -A, --ensemble and the StatefulSet's `name` into the target of a command. Raises UsageError.

    Whichever of them has a namespace overrides the context's, and no two may have different ones.
    """
    if settings.all_namespaces and settings.namespace:
        raise UsageError("--namespace and --all-namespaces cannot be used together.", _CONFLICT_HINT)
    name = re.sub(r"^(statefulset|statefulset\.apps|sts)/(?=.)", "", name)

    sources_by_namespace: dict[str, str] = {}
    if settings.namespace:
        sources_by_namespace[settings.namespace] = f"--namespace {settings.namespace}"
    for label, value in (("--ensemble", settings.ensemble), ("the name", name or None)):
        if value is not None and (namespace := _parse_namespace(label, value)):
            sources_by_namespace.setdefault(namespace, f"{label} {value}")
    if len(sources_by_namespace) > 1:
        sources = " and ".join(sources_by_namespace.values())
        raise UsageError(f"Conflicting namespaces in {sources}.", _CONFLICT_HINT)

    return replace(settings, namespace=next(iter(sources_by_namespace), None), statefulset=name.rpartition("/")[2])


def _parse_namespace(label: str, value: str) -> str | None:
    """Return the namespace in `NAMESPACE/NAME`, or None for `NAME`. Raises UsageError for anything else."""
    match = re.fullmatch(r"(?:(?P<namespace>[^/]+)/)?[^/]+", value)
    if match is None:
        raise UsageError(f"Cannot parse {label} {value!r}.", "Nothing was changed. Use NAME or NAMESPACE/NAME.")
    return match["namespace"]


class ScreenSettings(NamedTuple):
    """The `[screen]` section."""

    theme: str = ""
    time_zone: str = ""
    columns: tuple[str, ...] = ()
    """The columns of the ensemble table, in order. Empty means all."""
    reduced_motion: bool = False


class ContextSettings(NamedTuple):
    """A `[[context]]` section."""

    name: str = ""
    """The context's name, which may contain wildcards."""
    read_only: bool = False
    confirm: bool = False
    """Whether a change in the TUI must be confirmed by typing the context's name."""
    banner: str = ""


class ReadOnlyRule(NamedTuple):
    """A part of the configuration file that makes the contexts matching `pattern` read-only."""

    pattern: str
    reason: str


@dataclass(frozen=True, slots=True)
class UserConfig:
    """The contents of the user's configuration file. All fields have their defaults if there is no file."""

    rules: tuple[OverrideRule, ...] = ()
    """The override rules from the `[[workload]]` sections."""
    warnings: tuple[str, ...] = ()
    """A message for each invalid entry, with its location and what was expected."""
    screen: ScreenSettings = ScreenSettings()  # noqa: RUF009  # immutable
    keys: tuple[tuple[str, str], ...] = ()
    """Pairs of a user's key and the zktui key that it acts as."""
    contexts: tuple[ContextSettings, ...] = ()
    guard_errors: tuple[ReadOnlyRule, ...] = ()
    """Errors that may hide a guard. They disable changes, so that a typo cannot turn a guard off."""
    read_only_sections: tuple[ReadOnlyRule, ...] = ()

    def resolve_context(self, context: str) -> ContextSettings:
        """Merge the sections that match a context. No section turns off another's guard, and an error turns on all."""
        sections = [section for section in self.contexts if fnmatchcase(context, section.name)]
        banner = next((section.banner for section in sections if section.banner), "")
        confirm = any(section.confirm for section in sections) or bool(self.guard_error_reason(context))
        read_only = bool(self.read_only_reason(context))
        return ContextSettings(name=context, read_only=read_only, confirm=confirm, banner=banner)

    def read_only_reason(self, context: str) -> str:
        """Return why the file makes a context read-only, or "" if it does not."""
        return self.guard_error_reason(context) or _find_first_reason(self.read_only_sections, context)

    def guard_error_reason(self, context: str) -> str:
        """Return the reason of the first error that may cover a context, or "" if there is none."""
        return _find_first_reason(self.guard_errors, context)

    def global_error_reason(self) -> str:
        """Return the reason of the first error that covers every context, or "" if there is none."""
        return next((error.reason for error in self.guard_errors if error.pattern == EVERY_CONTEXT), "")


def _find_first_reason(rules: Iterable[ReadOnlyRule], context: str) -> str:
    return next((reason for pattern, reason in rules if fnmatchcase(context, pattern)), "")


EMPTY_CONFIG = UserConfig()


def is_served() -> bool:
    """Return whether `zktui serve` started this process."""
    return "web_driver" in os.environ.get("TEXTUAL_DRIVER", "")


def get_config_path() -> Path | None:
    """Return `$XDG_CONFIG_HOME/zktui/config.toml`, else `~/.config/zktui/config.toml`, or None without a home."""
    base = os.environ.get("XDG_CONFIG_HOME", "")
    if base.startswith("/"):
        return Path(base) / APP_NAME / "config.toml"
    try:
        return Path.home() / ".config" / APP_NAME / "config.toml"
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


def get_state_dir() -> Path:
    """Return `$XDG_STATE_HOME/zktui`, else `~/.local/state/zktui`, or an unwritable path without a home directory."""
    base = os.environ.get("XDG_STATE_HOME", "")
    if base.startswith("/"):
        return Path(base) / APP_NAME
    try:
        return Path.home() / ".local" / "state" / APP_NAME
    except RuntimeError:
        return Path(os.devnull, APP_NAME)
