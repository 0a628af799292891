"""The logging of log4j 2, by its log4j2.xml or log4j2.properties, whatever the file is called.

Source: log4j 2's manual, "Configuration": element names in any case, and properties that say the same; `rootLogger =
LEVEL, APPENDER` since 2.17.2.

What a server's logging is set to, whatever framework reads it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from msgspec import Struct

from zktui.operations.checks.inventory.safe_xml import parse

LEVELS = ("ALL", "TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF")
"""From the one that prints everything to the one that prints nothing."""

_VARIABLE = re.compile(r"\$\{(?:sys:|env:)?(?P<key>[\w.]+)(?::-(?P<default>[^}]*))?\}")


class Setup(Struct, frozen=True):
    """What one member's logging is set to."""

    framework: str
    """Empty where its log alone tells."""
    level: str
    """The root logger's, in capitals; empty when it is not named."""
    appenders: tuple[str, ...]
    """Classes of the root logger's appenders, without their package."""
    loggers: Mapping[str, str]
    """Others to their own level."""
    kept: tuple[str, ...] = ()
    """Of each appender, where it writes and what bounds that, in words; empty for one that writes no file."""

    thresholds: tuple[str, ...] = ()
    """Of each appender, the level below which it drops what the loggers let through; empty where it has none."""

    @property
    def printed(self) -> str:
        """The finest level that an appender of the root logger writes; empty where none is known."""
        known = [t if rank(t) > rank(self.level) else self.level for t in self.thresholds or ("",)]
        return min(known, key=rank)

    @property
    def console(self) -> bool:
        return any("Console" in name for name in self.appenders)

    @property
    def growing(self) -> bool:
        """It writes a file that nothing turns."""
        return any("File" in name and "Rolling" not in name for name in self.appenders)


def rank(level: str) -> int:
    return LEVELS.index(level) if level in LEVELS else 0


def bounds(settings: Mapping[str, str], keys: Iterable[str]) -> str:
    """The file that an appender writes, with what bounds it, as its configuration spells that."""
    file = settings.get("file", "") or settings.get("File", "")
    return ", ".join([file, *(f"{key} {settings[key]}" for key in keys if settings.get(key))]) if file else ""


def filled(value: str, values: Mapping[str, str]) -> str:
    """With its variables replaced, and theirs."""
    for _ in range(5):
        value = _VARIABLE.sub(lambda m: values.get(m["key"], m["default"] or ""), value)
    return value.strip()


def short(name: str) -> str:
    return name.rpartition(".")[2]


if TYPE_CHECKING:
    from xml.etree.ElementTree import Element

_OURS = re.compile(r"<Loggers\b|^\s*(?:rootLogger|appenders?|loggers?)\b", re.MULTILINE | re.IGNORECASE)
_PROPERTY = re.compile(r"^\s*(?P<key>[\w.]+)\s*[=:]\s*(?P<value>.*?)\s*$", re.MULTILINE)
_KEYS = ("size", "max")


def is_log4j2(text: str) -> bool:
    """Not log4j 1's, whose keys begin with `log4j.`, nor logback's."""
    return _OURS.search(text) is not None


def log4j2(text: str, system: Mapping[str, str]) -> Setup:
    """`system`: the process's own properties and variables."""
    return _of_xml(text, system) if text.lstrip().startswith("<") else _of_properties(text, system)


def _of_xml(text: str, system: Mapping[str, str]) -> Setup:
    root = parse(text)
    every = [*root.iter()] if root is not None else []
    values = {**{_get(e, "name"): e.text or _get(e, "value") for e in every if _tag(e) == "property"}, **system}
    appenders = {_get(e, "name"): e for group in every if _tag(group) == "appenders" for e in group}
    main = next((e for e in every if _tag(e) == "root"), None)
    named = [(_get(e, "ref"), _get(e, "level")) for e in _references(main)]
    handing = {name: [_get(e, "ref") for e in _references(made)] for name, made in appenders.items()}
    named = [(last, level) for name, level in named for last in handing.get(name) or [name]]
    loggers = {_get(e, "name"): _get(e, "level") for e in every if _tag(e) in ("logger", "asynclogger")}
    kept = [_kept(appenders[name], values) if name in appenders else "" for name, _ in named]
    kinds = [_get(appenders[n], "type") or appenders[n].tag if n in appenders else "" for n, _ in named]
    level = _get(main, "level") if main is not None else ""
    return _setup(level, [level for _, level in named], kinds, loggers, kept, values)


def _setup(
    level: str,
    thresholds: Iterable[str],
    kinds: Iterable[str],
    loggers: Mapping[str, str],
    kept: Iterable[str],
    values: Mapping[str, str],
) -> Setup:
    """Without a level the root logger has ERROR."""
    return Setup(
        "log4j 2",
        (filled(level, values) or "ERROR").upper(),
        tuple(f"{kind}Appender" if kind else "" for kind in kinds),
        {name: filled(value, values).upper() for name, value in loggers.items() if value},
        tuple(kept),
        tuple(filled(each, values).upper() for each in thresholds),
    )


def _tag(element: Element) -> str:
    """Without a namespace."""
    return element.tag.rpartition("}")[2].lower()


def _get(element: Element, name: str) -> str:
    return next((value for key, value in element.attrib.items() if key.lower() == name.lower()), "")


def _references(element: Element | None) -> list[Element]:
    return [e for e in element if _tag(e) in ("appenderref", "appender-ref")] if element is not None else []


def _kept(appender: Element, values: Mapping[str, str]) -> str:
    limits = {key: filled(_get(e, key), values) for e in appender.iter() for key in _KEYS if _get(e, key)}
    return bounds({"file": filled(_get(appender, "fileName"), values), **limits}, _KEYS)


def _of_properties(text: str, system: Mapping[str, str]) -> Setup:
    told = {m["key"]: m["value"] for m in _PROPERTY.finditer(text)}
    values = {**{key.removeprefix("property."): value for key, value in told.items()}, **system}
    level, *names = [part.strip() for part in filled(told.get("rootLogger", ""), values).split(",")]
    level = told.get("rootLogger.level", level)
    names += [v for key, v in told.items() if re.fullmatch(r"rootLogger\.appenderRefs?\.\w+\.ref", key)]
    ids = {told.get(f"appender.{i}.name", i): i for i in _second(told, "appender")}
    mine = [ids.get(filled(name, values), name) for name in names]
    loggers = {told.get(f"logger.{i}.name", i): told.get(f"logger.{i}.level", "") for i in _second(told, "logger")}
    short = {key: value for key, value in told.items() if re.fullmatch(r"logger\.\w+", key)}
    loggers |= {told.get(f"{key}.name", key): value.split(",")[0] for key, value in short.items()}
    kept = [
        bounds(
            {
                "file": filled(told.get(f"appender.{i}.fileName", ""), values),
                "size": filled(told.get(f"appender.{i}.policies.size.size", ""), values),
                "max": filled(told.get(f"appender.{i}.strategy.max", ""), values),
            },
            _KEYS,
        )
        for i in mine
    ]
    thresholds = [told.get(f"appender.{i}.filter.threshold.level", "") for i in mine]
    return _setup(level, thresholds, [told.get(f"appender.{i}.type", "") for i in mine], loggers, kept, values)


def _second(told: Mapping[str, str], first: str) -> list[str]:
    """`appender.X.type` to X."""
    parts = (key.split(".") for key in told)
    return list(dict.fromkeys(each[1] for each in parts if each[0] == first and len(each) > 2))
