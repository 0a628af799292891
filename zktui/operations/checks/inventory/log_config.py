"""A framework-independent model of a server's logging configuration, and the parser for log4j 2.

The parser reads the formats of log4j2.xml and log4j2.properties, whatever the file is called. Source: "Configuration"
in the log4j 2 manual. Element names are case-insensitive, the properties format is equivalent, and `rootLogger = LEVEL,
APPENDER` exists since 2.17.2.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
lazy from xml.etree.ElementTree import Element

from msgspec import Struct

from zktui.operations.checks.inventory.safe_xml import parse_xml
from zktui.util.java_properties import parse_properties

LEVELS = ("ALL", "TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF")
"""The log levels, from the most verbose to the least."""

_VARIABLE_PATTERN = re.compile(r"\$\{(?:sys:|env:)?(?P<key>[\w.]+)(?::-(?P<default>[^}]*))?\}")


class LogConfig(Struct, frozen=True):
    """The logging configuration of one member."""

    framework: str
    """The logging framework, or "" if the configuration was inferred from the log itself."""
    level: str
    """The root logger's level in upper case, or "" if it is not set."""
    appenders: tuple[str, ...]
    """The class names of the root logger's appenders, without their package."""
    loggers: Mapping[str, str]
    """The levels of other loggers, by logger name."""
    file_outputs: tuple[str, ...] = ()
    """For each appender, a description of its file and size limits, or "" if it writes no file."""

    thresholds: tuple[str, ...] = ()
    """For each appender, the level below which it drops events, or "" if it has no threshold."""

    @property
    def effective_level(self) -> str:
        """The most verbose level that any appender of the root logger writes, or "" if it is unknown."""
        levels = [max(self.level, threshold, key=get_level_rank) for threshold in self.thresholds]
        return min(levels, key=get_level_rank, default=self.level)

    @property
    def logs_to_console(self) -> bool:
        return any("Console" in name for name in self.appenders)

    @property
    def has_unrotated_file(self) -> bool:
        """Whether an appender writes to a file that is never rotated."""
        return any("File" in name and "Rolling" not in name for name in self.appenders)


def get_level_rank(level: str) -> int:
    return LEVELS.index(level) if level in LEVELS else 0


def describe_file_output(settings: Mapping[str, str], keys: Iterable[str]) -> str:
    """Describe an appender's file and the limits under `keys`, as they are configured. Return "" without a file."""
    file = settings.get("file", "") or settings.get("File", "")
    if not file:
        return ""
    limits = [f"{key} {settings[key]}" for key in keys if settings.get(key)]
    return ", ".join([file, *limits])


def expand_variables(value: str, variables: Mapping[str, str]) -> str:
    """Substitute the variables in `value`, including nested ones."""
    for _ in range(5):
        value = _VARIABLE_PATTERN.sub(lambda m: variables.get(m["key"], m["default"] or ""), value)
    return value.strip()


def strip_package(name: str) -> str:
    return name.rpartition(".")[2]


_LOG4J2_PATTERN = re.compile(r"<Loggers\b|^\s*(?:rootLogger|appenders?|loggers?)\b", re.MULTILINE | re.IGNORECASE)
_LIMIT_KEYS = ("size", "max")


def is_log4j2(text: str) -> bool:
    """Return whether the text configures log4j 2, as opposed to logback or log4j 1, whose keys start with `log4j.`."""
    return _LOG4J2_PATTERN.search(text) is not None


def parse_log4j2(text: str, system: Mapping[str, str]) -> LogConfig:
    """Parse a log4j 2 configuration. `system` holds the process's system properties and environment variables."""
    if text.lstrip().startswith("<"):
        return _parse_log4j2_xml(text, system)
    return _parse_log4j2_properties(text, system)


class _Appender(Struct, frozen=True):
    """An appender of the root logger. Its kind is empty if the configuration does not define it."""

    threshold: str
    kind: str = ""
    file_output: str = ""


def _parse_log4j2_xml(text: str, system: Mapping[str, str]) -> LogConfig:
    root = parse_xml(text)
    elements = list(root.iter()) if root is not None else []

    variables: dict[str, str] = {}
    definitions: dict[str, Element] = {}
    loggers: dict[str, str] = {}
    for element in elements:
        tag = _get_tag(element)
        name = _get_attribute(element, "name")
        if tag == "property":
            variables[name] = element.text or _get_attribute(element, "value")
        elif tag == "appenders":
            definitions.update({_get_attribute(child, "name"): child for child in element})
        elif tag in ("logger", "asynclogger"):
            loggers[name] = _get_attribute(element, "level")
    variables.update(system)

    root_logger = next((element for element in elements if _get_tag(element) == "root"), None)
    level = _get_attribute(root_logger, "level") if root_logger is not None else ""
    appenders = list(_iter_xml_appenders(root_logger, definitions, variables))
    return _build_log4j2_config(level, appenders, loggers, variables)


def _iter_xml_appenders(
    logger: Element | None, definitions: Mapping[str, Element], variables: Mapping[str, str]
) -> Iterator[_Appender]:
    """Yield the logger's appenders. An appender that delegates, such as Async, is replaced by its delegates."""
    for reference in _list_appender_refs(logger):
        name = _get_attribute(reference, "ref")
        threshold = _get_attribute(reference, "level")
        delegates = [_get_attribute(child, "ref") for child in _list_appender_refs(definitions.get(name))]
        for target in delegates or [name]:
            definition = definitions.get(target)
            if definition is None:
                yield _Appender(threshold)
            else:
                kind = _get_attribute(definition, "type") or definition.tag
                yield _Appender(threshold, kind, _describe_xml_appender(definition, variables))


def _build_log4j2_config(
    level: str, appenders: Sequence[_Appender], loggers: Mapping[str, str], variables: Mapping[str, str]
) -> LogConfig:
    """Build the configuration from parsed values. The root level defaults to ERROR."""
    return LogConfig(
        framework="log4j 2",
        level=(expand_variables(level, variables) or "ERROR").upper(),
        appenders=tuple(f"{appender.kind}Appender" if appender.kind else "" for appender in appenders),
        loggers={name: expand_variables(value, variables).upper() for name, value in loggers.items() if value},
        file_outputs=tuple(appender.file_output for appender in appenders),
        thresholds=tuple(expand_variables(appender.threshold, variables).upper() for appender in appenders),
    )


def _get_tag(element: Element) -> str:
    """Return the element's tag in lower case, without its namespace."""
    return element.tag.rpartition("}")[2].lower()


def _get_attribute(element: Element, name: str) -> str:
    return next((value for key, value in element.attrib.items() if key.lower() == name.lower()), "")


def _list_appender_refs(element: Element | None) -> list[Element]:
    if element is None:
        return []
    return [child for child in element if _get_tag(child) in ("appenderref", "appender-ref")]


def _describe_xml_appender(appender: Element, variables: Mapping[str, str]) -> str:
    settings = {"file": expand_variables(_get_attribute(appender, "fileName"), variables)}
    for element in appender.iter():
        for key in _LIMIT_KEYS:
            if limit := _get_attribute(element, key):
                settings[key] = expand_variables(limit, variables)
    return describe_file_output(settings, _LIMIT_KEYS)


def _parse_log4j2_properties(text: str, system: Mapping[str, str]) -> LogConfig:
    properties = parse_properties(text)
    variables = {key.removeprefix("property."): value for key, value in properties.items()}
    variables.update(system)

    shorthand = expand_variables(properties.get("rootLogger", ""), variables)
    level, *names = [part.strip() for part in shorthand.split(",")]
    level = properties.get("rootLogger.level", level)
    names += [name for key, name in properties.items() if re.fullmatch(r"rootLogger\.appenderRefs?\.\w+\.ref", key)]

    ids_by_name = {
        properties.get(f"appender.{appender_id}.name", appender_id): appender_id
        for appender_id in _list_ids(properties, "appender")
    }
    appender_ids = [ids_by_name.get(expand_variables(name, variables), name) for name in names]
    appenders = [_parse_appender_properties(appender_id, properties, variables) for appender_id in appender_ids]
    return _build_log4j2_config(level, appenders, _parse_logger_levels(properties), variables)


def _parse_appender_properties(
    appender_id: str, properties: Mapping[str, str], variables: Mapping[str, str]
) -> _Appender:
    def get_setting(key: str) -> str:
        return properties.get(f"appender.{appender_id}.{key}", "")

    file_settings = {
        "file": expand_variables(get_setting("fileName"), variables),
        "size": expand_variables(get_setting("policies.size.size"), variables),
        "max": expand_variables(get_setting("strategy.max"), variables),
    }
    return _Appender(
        threshold=get_setting("filter.threshold.level"),
        kind=get_setting("type"),
        file_output=describe_file_output(file_settings, _LIMIT_KEYS),
    )


def _parse_logger_levels(properties: Mapping[str, str]) -> dict[str, str]:
    """Return the levels by logger name, from `logger.X.level` and from the shorthand `logger.X = LEVEL, APPENDER`."""
    levels: dict[str, str] = {}
    for logger_id in _list_ids(properties, "logger"):
        name = properties.get(f"logger.{logger_id}.name", logger_id)
        levels[name] = properties.get(f"logger.{logger_id}.level", "")

    for key, value in properties.items():
        if re.fullmatch(r"logger\.\w+", key):
            name = properties.get(f"{key}.name", key)
            levels[name] = value.split(",")[0]
    return levels


def _list_ids(properties: Mapping[str, str], prefix: str) -> list[str]:
    """Return each distinct X among the keys of the form `prefix.X.name`."""
    split_keys = (key.split(".") for key in properties)
    return list(dict.fromkeys(parts[1] for parts in split_keys if parts[0] == prefix and len(parts) > 2))
