"""Where a member keeps its files: as its configuration file has it, else its flags, else its server's own words."""

from __future__ import annotations

import re
from collections.abc import Mapping

from msgspec import Struct

from zktui.core.discovery.data_volumes import parse_data_dirs
from zktui.core.zookeeper.processes import filter_server_processes, parse_processes
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.hbase import SITE

_FLAG = re.compile(r"--(?P<name>conf_dir|data_dir|data_log_dir)=(?P<value>\S+)")
_LOGGING = re.compile(
    r"(?:-D(?:logback\.configurationFile|log4j2?\.configuration(?:File)?)|LOG4J_CONFIGURATION_FILE)"
    r"=(?:file:(?://)?)?(?P<path>/[^\s,]+)"
)
_HBASE = re.compile(r"--config[ =](?P<folder>/\S+)|-Dhbase\.home\.dir=(?P<home>/\S+)")
_SECURITY = re.compile(r"-Djava\.security\.properties=+(?P<path>/\S+)")
_CLASS_PATH = re.compile(r"\s(?:-cp|-classpath|--class-path)[ =](?P<paths>\S+)")
_DYNAMIC = re.compile(r"^\s*dynamicConfigFile\s*=\s*(?P<path>/\S+)", re.MULTILINE)
_CONFIG_DIR_ENV = ("ZOOCFGDIR", "ZOO_CONF_DIR")


class Places(Struct, frozen=True):
    """Absolute paths in the container; empty where nobody tells."""

    config_file: str = ""
    """zoo.cfg, whatever its name is, as the running process was given it."""
    data: str = ""
    """dataDir, with myid in it."""
    log: str = ""
    """dataLogDir; the data folder where the configuration names none."""
    logging: str = ""
    """logback.xml, log4j.properties or those of log4j 2, where the process or its container names it."""
    classes: tuple[str, ...] = ()
    """Folders in which the process looks for the latter where it names none."""
    security: str = ""
    """The file of java.security properties that the process was given."""
    dynamic: str = ""
    """The dynamic configuration file; beside zoo.cfg where that names none."""

    @property
    def config_folder(self) -> str:
        return self.config_file.rpartition("/")[0]


def places(ensemble: Ensemble, conf: str = "", processes: str = "", config_file: str = "") -> Places:
    """What is known. `conf` is the reply to that word, `processes` what `ps` printed, `config_file` zoo.cfg's text.

    `conf` answers with the folders' `version-2` (ZooKeeper 3.5 and later); myid stands one above.
    """
    container = next((c for c in ensemble.statefulset.template.containers if c.name == ensemble.container), None)
    flags = {m["name"]: m["value"] for m in _FLAG.finditer(" ".join(container.command) if container else "")}
    env = dict(container.env) if container else {}
    folder = next((env[name] for name in _CONFIG_DIR_ENV if env.get(name)), "") or flags.get("conf_dir", "")
    server = next(iter(filter_server_processes(parse_processes(processes))), None)
    command = server.command if server is not None else ""
    named = server.resolve_path(server.config_file) if server is not None and server.config_file else ""
    path = named or (f"{folder}/zoo.cfg" if folder else "")
    if "HQuorumPeer" in command:
        path = _hbase_site(env, f"{' '.join(container.command) if container else ''} {command}")
    in_file, reported = parse_data_dirs(config_file), parse_data_dirs(conf)
    data = in_file.data or flags.get("data_dir", "") or reported.data
    log = in_file.log or flags.get("data_log_dir", "") or reported.log or data
    security, classes = (pattern.search(command) for pattern in (_SECURITY, _CLASS_PATH))
    logging = _LOGGING.search(" ".join((command, *(f"{name}={value}" for name, value in env.items()))))
    listed = classes["paths"].split(":") if classes else ()
    dynamic = _DYNAMIC.search(config_file)
    return Places(
        config_file=path,
        data=data,
        log=log,
        logging=logging["path"] if logging else "",
        classes=tuple(each.rstrip("/") for each in listed if each.startswith("/") and not each.endswith(("*", ".jar"))),
        security=security["path"] if security else "",
        dynamic=dynamic["path"] if dynamic else f"{path}.dynamic" if path and not path.endswith(SITE) else "",
    )


def _hbase_site(env: Mapping[str, str], command: str) -> str:
    """In the folder that the container names, else beside HBase itself."""
    found = {key: value for m in _HBASE.finditer(command) for key, value in m.groupdict().items() if value}
    home = f"{found['home']}/conf" if "home" in found else ""
    folder = env.get("HBASE_CONF_DIR", "") or found.get("folder", "") or home
    return f"{folder.rstrip('/')}/{SITE}" if folder else ""
