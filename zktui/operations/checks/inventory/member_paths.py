"""Locate a member's files from its configuration file, or else from its flags, or else from its reply to `conf`."""

import re
from collections.abc import Mapping

from msgspec import Struct

from zktui.core.discovery.data_volumes import parse_data_dirs
from zktui.core.zookeeper.config_file import find_dynamic_file
from zktui.core.zookeeper.processes import Process, filter_server_processes, parse_processes
from zktui.core.zookeeper.types import DataDirs, Ensemble
from zktui.operations.checks.inventory.hbase import HBASE_SITE_FILE

_DIR_FLAG_PATTERN = re.compile(r"--(?P<name>conf_dir|data_dir|data_log_dir)=(?P<value>\S+)")
_LOG_CONFIG_PATTERN = re.compile(
    r"(?:-D(?:logback\.configurationFile|log4j2?\.configuration(?:File)?)|LOG4J_CONFIGURATION_FILE)"
    r"=(?:file:(?://)?)?(?P<path>/[^\s,]+)"
)
_HBASE_DIR_PATTERN = re.compile(r"--config[ =](?P<config_dir>/\S+)|-Dhbase\.home\.dir=(?P<home>/\S+)")
_SECURITY_FILE_PATTERN = re.compile(r"-Djava\.security\.properties=+(?P<path>/\S+)")
_CLASS_PATH_PATTERN = re.compile(r"\s(?:-cp|-classpath|--class-path)[ =](?P<paths>\S+)")
_CONFIG_DIR_ENV = ("ZOOCFGDIR", "ZOO_CONF_DIR")


class MemberPaths(Struct, frozen=True):
    """Absolute paths in a member's container. An unknown path is empty."""

    config_file: str = ""
    """The zoo.cfg that the running process was given, whatever it is called."""
    data_dir: str = ""
    """The dataDir, which holds myid."""
    data_log_dir: str = ""
    """The dataLogDir, which defaults to the dataDir."""
    log_config_file: str = ""
    """The logback, log4j or log4j 2 configuration, if the process or its container names one."""
    class_path_dirs: tuple[str, ...] = ()
    """The directories in which the process looks for a logging configuration if it names none."""
    security_file: str = ""
    """The file of java.security properties that the process was given."""
    dynamic_config_file: str = ""
    """The dynamic configuration file. Unless zoo.cfg names one, it is assumed to be beside zoo.cfg."""

    @property
    def config_dir(self) -> str:
        return self.config_file.rpartition("/")[0]


def find_member_paths(
    ensemble: Ensemble, conf_reply: str = "", processes: str = "", config_text: str = ""
) -> MemberPaths:
    """Find a member's paths from its reply to `conf`, the output of `ps`, and the text of its zoo.cfg.

    Since ZooKeeper 3.5, `conf` reports the `version-2` subdirectories. myid is one level above.
    """
    container = next((c for c in ensemble.statefulset.template.containers if c.name == ensemble.container), None)
    declared_command = " ".join(container.command) if container else ""
    flags = {match["name"]: match["value"] for match in _DIR_FLAG_PATTERN.finditer(declared_command)}
    env = dict(container.env) if container else {}

    server = next(iter(filter_server_processes(parse_processes(processes))), None)
    command = server.command if server is not None else ""
    if "HQuorumPeer" in command:
        config_file = _find_hbase_site(env, f"{declared_command} {command}")
    else:
        config_file = _find_zoo_cfg(server, env, flags)

    data_dirs = _find_data_dirs(config_text, flags, conf_reply)
    return MemberPaths(
        config_file=config_file,
        data_dir=data_dirs.data,
        data_log_dir=data_dirs.log,
        log_config_file=_find_log_config(command, env),
        class_path_dirs=_list_class_path_dirs(command),
        security_file=_find_security_file(command),
        dynamic_config_file=find_dynamic_file(config_text) or _guess_dynamic_file(config_file),
    )


def _find_zoo_cfg(server: Process | None, env: Mapping[str, str], flags: Mapping[str, str]) -> str:
    """Return the file that the server was given, or else zoo.cfg in the directory that the container names."""
    if server is not None and server.config_file and (path := server.resolve_path(server.config_file)):
        return path
    from_env = next((env[name] for name in _CONFIG_DIR_ENV if env.get(name)), None)
    config_dir = from_env or flags.get("conf_dir")
    return f"{config_dir}/zoo.cfg" if config_dir else ""


def _find_data_dirs(config_text: str, flags: Mapping[str, str], conf_reply: str) -> DataDirs:
    in_file = parse_data_dirs(config_text)
    reported = parse_data_dirs(conf_reply)
    data_dir = in_file.data or flags.get("data_dir") or reported.data
    data_log_dir = in_file.log or flags.get("data_log_dir") or reported.log or data_dir
    return DataDirs(data_dir, data_log_dir)


def _find_log_config(command: str, env: Mapping[str, str]) -> str:
    variables = [f"{name}={value}" for name, value in env.items()]
    match = _LOG_CONFIG_PATTERN.search(" ".join([command, *variables]))
    return match["path"] if match else ""


def _list_class_path_dirs(command: str) -> tuple[str, ...]:
    match = _CLASS_PATH_PATTERN.search(command)
    if match is None:
        return ()
    absolute = [entry for entry in match["paths"].split(":") if entry.startswith("/")]
    return tuple(entry.rstrip("/") for entry in absolute if not entry.endswith(("*", ".jar")))


def _find_security_file(command: str) -> str:
    match = _SECURITY_FILE_PATTERN.search(command)
    return match["path"] if match else ""


def _guess_dynamic_file(config_file: str) -> str:
    if not config_file or config_file.endswith(HBASE_SITE_FILE):
        return ""
    return f"{config_file}.dynamic"


def _find_hbase_site(env: Mapping[str, str], command: str) -> str:
    """Return the path of hbase-site.xml in the directory that the container names, or else in HBase's home."""
    options: dict[str, str] = {}
    for match in _HBASE_DIR_PATTERN.finditer(command):
        options.update({key: value for key, value in match.groupdict().items() if value})

    home = f"{options['home']}/conf" if "home" in options else ""
    config_dir = env.get("HBASE_CONF_DIR", "") or options.get("config_dir", "") or home
    return f"{config_dir.rstrip('/')}/{HBASE_SITE_FILE}" if config_dir else ""
