"""Chapter 7: check the servers' log level, where the logs go, and what keeps them from filling a disk.

Sources: "Configuring logging" in the Kubernetes tutorial, the ZooKeeper release notes (log4j 1.2 until 3.7, reload4j in
its late releases, logback since 3.8), and the manuals of logback and log4j 1.2. The kubelet rotates a container's
output, by default with containerLogMaxSize 10Mi and containerLogMaxFiles 5.
"""

import re
import shlex
from collections.abc import Iterable, Mapping
from itertools import zip_longest

from zktui.core.kube.manager_profiles import Setting
from zktui.core.kube.objects import Pod
from zktui.operations.checks.inventory.log_config import (
    LogConfig,
    describe_file_output,
    expand_variables,
    get_level_rank,
    is_log4j2,
    parse_log4j2,
    strip_package,
)
from zktui.operations.checks.inventory.log_discovery import (
    LOG4J2_CONFIG_FILES,
    LOG_CONFIG_FILES,
    build_log_config_commands,
)
from zktui.operations.checks.inventory.model import ContainerInspection, Inventory, Lookup
from zktui.operations.checks.inventory.run_as_user import find_server_process
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckResult
from zktui.operations.checks.rules.fixes import describe_fix
from zktui.util.java_properties import parse_properties
from zktui.util.structs import replace

RECOMMENDED_LEVELS = ("INFO", "WARN")
VERBOSE_LEVELS = ("DEBUG", "TRACE", "ALL")
TUTORIAL_COMMAND = "kubectl exec zk-0 -- cat /usr/etc/zookeeper/log4j.properties"
LOGBACK_SINCE = (3, 8)
RELOAD4J_SINCE = {5: 10, 6: 4, 7: 1}
"""The first patch release with reload4j instead of log4j 1, by minor version of ZooKeeper 3 (ZOOKEEPER-4455)."""

_COMMENT_PATTERN = re.compile(r"<!--.*?-->", re.DOTALL)
_ATTRIBUTE_PATTERN = re.compile(r"(?P<name>[\w.:-]+)\s*=\s*[\"'](?P<value>[^\"']*)[\"']")
_TAG_PATTERN = re.compile(r"<(?P<tag>property|variable|appender|logger|root)\b(?P<rest>[^>]*)>")
_ROOT_PATTERN = re.compile(r"<root\b.*?(?:</root>|/>)", re.DOTALL)
_APPENDER_REF_PATTERN = re.compile(r"<appender-ref\b(?P<rest>[^>]*)>")
_APPENDER_PATTERN = re.compile(
    r"<appender\b(?:[^>/]|/(?!>))*?\bname\s*=\s*[\"'](?P<name>[^\"']*)[\"'](?:[^>/]|/(?!>))*>(?P<body>.*?)</appender>",
    re.DOTALL,
)
_FILE_SETTING_PATTERN = re.compile(
    r"<(?P<key>file|maxFileSize|maxHistory|maxIndex|totalSizeCap)>\s*(?P<value>[^<]*?)\s*</"
)
_THRESHOLD_PATTERN = re.compile(
    r"<filter\b[^>]*ThresholdFilter[^>]*>\s*<level>\s*(?P<level>[^<]*?)\s*</level>", re.DOTALL
)
_SYSTEM_PROPERTY_PATTERN = re.compile(
    r"-D(?P<key>(?:zookeeper|hbase)\.[\w.]+)=(?P<value>.*?)(?=\s+-|\s+org\.apache\.|$)", re.MULTILINE
)
_RELEASE_PATTERN = re.compile(r"3\.(\d+)\.(\d+)")
_LEVEL_PATTERN = re.compile(r"\b(?:TRACE|DEBUG|INFO|WARN|ERROR|FATAL)\b")
_VERSION_PATTERN = re.compile(r"(\d+)\.(\d+)")


def parse_logback(text: str, system: Mapping[str, str]) -> LogConfig:
    """Parse a logback.xml. `system` holds the process's -D properties, which override those in the file."""
    uncommented = _COMMENT_PATTERN.sub("", text)
    variables: dict[str, str] = {}
    classes: dict[str, str] = {}
    loggers: dict[str, str] = {}
    root_level: str | None = None
    for match in _TAG_PATTERN.finditer(uncommented):
        tag = match["tag"]
        attributes = dict(_ATTRIBUTE_PATTERN.findall(match["rest"]))
        name = attributes.get("name", "")
        if tag in ("property", "variable"):
            variables[name] = attributes.get("value", "")
        elif tag == "appender":
            classes[name] = attributes.get("class", "")
        elif tag == "logger" and attributes.get("level"):
            loggers[name] = attributes["level"]
        elif tag == "root" and root_level is None:
            root_level = attributes.get("level", "")
    variables.update(system)

    bodies = {match["name"]: match["body"] for match in _APPENDER_PATTERN.finditer(uncommented)}
    root = _ROOT_PATTERN.search(uncommented)
    appenders = _resolve_appender_refs(root[0], bodies, variables) if root else []
    return LogConfig(
        framework="logback",
        level=expand_variables(root_level or "", variables).upper(),
        appenders=tuple(strip_package(classes.get(name, "")) for name in appenders),
        loggers={name: expand_variables(level, variables).upper() for name, level in loggers.items()},
        file_outputs=tuple(_describe_logback_file(bodies.get(name, ""), variables) for name in appenders),
        thresholds=tuple(_find_logback_threshold(bodies.get(name, ""), variables) for name in appenders),
    )


def _describe_logback_file(appender_body: str, variables: Mapping[str, str]) -> str:
    settings = {key: expand_variables(value, variables) for key, value in _FILE_SETTING_PATTERN.findall(appender_body)}
    return describe_file_output(settings, ("maxFileSize", "maxHistory", "maxIndex", "totalSizeCap"))


def _find_logback_threshold(appender_body: str, variables: Mapping[str, str]) -> str:
    match = _THRESHOLD_PATTERN.search(appender_body)
    return expand_variables(match["level"], variables).upper() if match else ""


def _resolve_appender_refs(element: str, bodies: Mapping[str, str], variables: Mapping[str, str]) -> list[str]:
    """Return the appenders that the element references, replacing a wrapper such as AsyncAppender with its targets."""
    names: list[str] = []
    for reference in _APPENDER_REF_PATTERN.finditer(element):
        attributes = _ATTRIBUTE_PATTERN.findall(reference["rest"])
        names += [expand_variables(value, variables) for key, value in attributes if key == "ref"]

    unvisited = {name: body for name, body in bodies.items() if name not in names}
    appenders: list[str] = []
    for name in names:
        targets = _resolve_appender_refs(bodies.get(name, ""), unvisited, variables)
        appenders += targets or [name]
    return appenders


def parse_log4j(text: str, system: Mapping[str, str]) -> LogConfig:
    """Parse a log4j.properties, which is also reload4j's format."""
    variables = {**parse_properties(text), **system}

    def get_value(key: str) -> str:
        return expand_variables(variables.get(key, ""), variables)

    def describe_file(appender: str) -> str:
        limit_keys = ("MaxFileSize", "MaxBackupIndex", "DatePattern")
        settings = {key: get_value(f"log4j.appender.{appender}.{key}") for key in ("File", *limit_keys)}
        return describe_file_output(settings, limit_keys)

    def get_threshold(appender: str) -> str:
        global_threshold = get_value("log4j.threshold").upper()
        own_threshold = get_value(f"log4j.appender.{appender}.Threshold").upper()
        return max(global_threshold, own_threshold, key=get_level_rank)

    loggers: dict[str, str] = {}
    for prefix in ("log4j.logger.", "log4j.category."):
        for key in variables:
            if key.startswith(prefix):
                level = get_value(key).split(",")[0]
                loggers[key.removeprefix(prefix)] = level.strip().upper()

    root_level, *appenders = [part.strip() for part in get_value("log4j.rootLogger").split(",")]
    return LogConfig(
        framework="log4j",
        level=root_level.upper(),
        appenders=tuple(strip_package(variables.get(f"log4j.appender.{name}", "")) for name in appenders),
        loggers=loggers,
        file_outputs=tuple(map(describe_file, appenders)),
        thresholds=tuple(map(get_threshold, appenders)),
    )


def check_logging(inventory: Inventory) -> Iterable[Check]:
    configs = {pod.name: find_log_config(inventory, pod) for pod in inventory.pods}
    yield _check_levels(inventory, configs, _build_manual_command(inventory, configs))
    yield _check_destinations(inventory, configs)


def find_log_config(inventory: Inventory, pod: Pod) -> Lookup[LogConfig]:
    """Parse the logging configuration that the member's version reads, or any that exists if that is unknown."""
    inspection = inventory.get_inspection(pod.name)
    report = inventory.reports.get(pod.uid)
    version = report.version if report is not None else ""
    reads_logback = _reads_logback(inspection, version)
    if reads_logback is None:
        return Lookup(None, "the server's version is unknown, and so is which logging configuration it reads")

    config_file = _get_config_file(inspection, "logback.xml" if reads_logback else "log4j.properties")
    if config_file.value is None:
        if reason := inspection.find_unanswered("processes", *LOG_CONFIG_FILES, *LOG4J2_CONFIG_FILES):
            return Lookup(None, reason)
        if inspection.log_tail.value is not None:
            return _infer_config_from_log(inspection.log_tail.value)
        return Lookup(None, config_file.reason)

    server = find_server_process(inspection)
    command = server.command if server is not None else ""
    system = {match["key"]: match["value"].strip("\"'") for match in _SYSTEM_PROPERTY_PATTERN.finditer(command)}
    if is_log4j2(config_file.value):
        config = parse_log4j2(config_file.value, _get_logging_env(inventory, pod) | system)
    elif reads_logback:
        config = parse_logback(config_file.value, system)
    else:
        config = replace(parse_log4j(config_file.value, system), framework=_detect_log4j_flavor(command, version))
    return Lookup(config, reason="")


def _reads_logback(inspection: ContainerInspection, version: str) -> bool | None:
    """Return whether the server reads logback.xml instead of log4j.properties, or None if it could be either."""
    # Kafka's images use log4j even with ZooKeeper 3.8 and later.
    if explicit_path := inspection.paths.log_config_file:
        return explicit_path.endswith(".xml")
    if match := _VERSION_PATTERN.match(version):
        return (int(match[1]), int(match[2])) >= LOGBACK_SINCE

    has_logback_file = inspection.get_output("logback.xml").value is not None
    has_log4j_file = inspection.get_output("log4j.properties").value is not None
    if has_logback_file and has_log4j_file:
        return None
    return has_logback_file


def _get_config_file(inspection: ContainerInspection, expected_name: str) -> Lookup[str]:
    """Return the expected file, or else a log4j 2 file, or else the reason why the expected one was not read."""
    for name in (expected_name, *LOG4J2_CONFIG_FILES):
        file = inspection.get_output(name)
        if file.value is not None:
            return file
    return inspection.get_output(expected_name)


def _get_logging_env(inventory: Inventory, pod: Pod) -> dict[str, str]:
    name = inventory.ensemble.get_owner_group(pod).container
    env = next((container.env for container in pod.spec.containers if container.name == name), ())
    # Other variables may hold secrets.
    return {key: value for key, value in env if "LOG" in key or "LEVEL" in key}


def _infer_config_from_log(lines: Iterable[str]) -> Lookup[LogConfig]:
    """Infer a configuration from the container's log: console output, at least at the most verbose level seen."""
    levels = [match[0] for match in map(_LEVEL_PATTERN.search, lines) if match is not None]
    if not levels:
        return Lookup(None, "no logging configuration found, and the log shows no level")
    config = LogConfig(framework="", level=min(levels, key=get_level_rank), appenders=("Console",), loggers={})
    return Lookup(config, reason="")


def _detect_log4j_flavor(command: str, version: str) -> str:
    """Return the name of the library that reads log4j.properties, by the class path or else by the version."""
    if "/reload4j-" in command:
        return "reload4j"
    if re.search(r"/log4j-1\.", command):
        return "log4j 1"

    release = _RELEASE_PATTERN.match(version)
    if release is None:
        return "log4j"
    minor, patch = map(int, release.groups())
    if (3, minor) >= LOGBACK_SINCE:  # Not the logger that ZooKeeper itself ships.
        return "log4j"
    has_reload4j = minor in RELOAD4J_SINCE and patch >= RELOAD4J_SINCE[minor]
    return "reload4j" if has_reload4j else "log4j 1"


def _build_manual_command(inventory: Inventory, configs: Mapping[str, Lookup[LogConfig]]) -> str:
    """Return the tutorial's command, adapted to the file that this version reads."""
    for member, lookup in configs.items():
        paths = inventory.get_inspection(member).paths
        if lookup.value is not None and lookup.value.framework == "logback" and paths.config_dir:
            path = (
                paths.log_config_file if paths.log_config_file.endswith(".xml") else f"{paths.config_dir}/logback.xml"
            )
            return f"kubectl exec zk-0 -- cat {shlex.quote(path)}"
        command = build_log_config_commands(paths).get("log4j.properties")
        if command and inventory.get_inspection(member).get_output("log4j.properties").value is not None:
            return f"kubectl exec zk-0 -- {shlex.join(command)}"
    return TUTORIAL_COMMAND


def _check_levels(inventory: Inventory, configs: Mapping[str, Lookup[LogConfig]], manual_command: str) -> Check:
    return Check(
        code="logging.level",
        chapter=Chapter.LOGGING,
        title="Log level",
        evidence=tuple(_evaluate_level(member, lookup) for member, lookup in configs.items()),
        advice=(
            "DEBUG and TRACE slow a busy server, and levels above WARN hide leader elections. "
            + describe_fix(inventory, Setting.LOGGING, "Set the level to INFO or WARN.")
        ),
        manual_command=manual_command,
    )


def _evaluate_level(member: str, lookup: Lookup[LogConfig]) -> CheckEvidence:
    config = lookup.value
    if config is None:
        return CheckEvidence(member, CheckResult.UNKNOWN, lookup.reason)

    is_root_recommended = config.level in RECOMMENDED_LEVELS and config.effective_level in RECOMMENDED_LEVELS
    has_verbose_logger = any(level in VERBOSE_LEVELS for level in config.loggers.values())
    result = CheckResult.PASS if is_root_recommended and not has_verbose_logger else CheckResult.WARN
    return CheckEvidence(member, result, _describe_levels(config))


def _describe_levels(config: LogConfig) -> str:
    if not config.framework:
        return f"no logging configuration found; the most verbose level in the log is {config.level}"

    root_level = config.level or "not set"
    parts = [f"{config.framework}: root {root_level}"]
    parts += [f"{name} {level}" for name, level in config.loggers.items()]
    for appender, threshold in zip(config.appenders, config.thresholds, strict=False):
        if get_level_rank(threshold) > get_level_rank(config.level):
            name = appender or "appender"
            parts.append(f"{name} threshold {threshold}")
    return ", ".join(parts)


def _describe_appenders(config: LogConfig) -> str:
    """List the appenders, each with the file that it writes."""
    descriptions: list[str] = []
    for appender, file in zip_longest(config.appenders, config.file_outputs):
        name = appender or "unknown appender"
        descriptions.append(f"{name} ({file})" if file else name)
    return ", ".join(descriptions)


def _evaluate_destination(member: str, lookup: Lookup[LogConfig]) -> CheckEvidence:
    config = lookup.value
    if config is None:
        return CheckEvidence(member, CheckResult.UNKNOWN, lookup.reason)

    destination = _describe_appenders(config) or "no appender"
    if config.has_unrotated_file:
        return CheckEvidence(member, CheckResult.WARN, f"log file is never rotated: {destination}")
    if not config.logs_to_console:
        return CheckEvidence(member, CheckResult.WARN, f"does not log to stdout: {destination}")

    message = "logs to stdout; rotated by the kubelet"
    if any(config.file_outputs):
        message += f". Appenders: {destination}"
    return CheckEvidence(member, CheckResult.PASS, message)


def _check_destinations(inventory: Inventory, configs: Mapping[str, Lookup[LogConfig]]) -> Check:
    return Check(
        code="logging.destination",
        chapter=Chapter.LOGGING,
        title="Log destination and rotation",
        evidence=tuple(_evaluate_destination(member, lookup) for member, lookup in configs.items()),
        advice=(
            "Log files in the container are not collected by Kubernetes, and can fill the disk or be lost on restart. "
            + describe_fix(
                inventory, Setting.LOGGING, "Use a ConsoleAppender in the root logger; the kubelet rotates stdout."
            )
        ),
        manual_command="kubectl logs zk-0 --tail 20",
    )
