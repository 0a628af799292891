"""Translation of a pod's command line into a ZooKeeper server's zoo.cfg, myid and JVM arguments.

The command is the Kubernetes tutorial's `start-zookeeper --servers=3 --data_dir=...`, possibly wrapped in `sh -c`. This
module writes the files that the script would write, using the pod's own directories and address.
"""

import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Protocol

from zktui.demo.kubelet.network import get_pod_fqdn
from zktui.demo.kubelet.volumes import PodFileSystem
from zktui.demo.kubelet.zk_distribution import ZooKeeperDistribution
from zktui.demo.storage.unstructured import JsonObject, get_list

START_SCRIPT = "start-zookeeper"
DEFAULT_FLAGS = {
    "servers": "1",
    "data_dir": "/var/lib/zookeeper/data",
    "data_log_dir": "/var/lib/zookeeper/data/log",
    "log_dir": "/var/log/zookeeper",
    "conf_dir": "/opt/zookeeper/conf",
    "client_port": "2181",
    "election_port": "3888",
    "server_port": "2888",
    "tick_time": "2000",
    "init_limit": "10",
    "sync_limit": "5",
    "heap": "2G",
    "max_client_cnxns": "60",
    "snap_retain_count": "3",
    "purge_interval": "0",
    "max_session_timeout": "40000",
    "min_session_timeout": "4000",
    "log_level": "INFO",
    "commands_whitelist": "*",
}
"""The start script's flags and their defaults.

`commands_whitelist` is an addition of zktui's manifest. The tutorial's image (ZooKeeper 3.4) has no whitelist and
accepts every four-letter word, and so does a demo server without the flag.
"""

SERVER_JVM_FLAGS = (
    "-Xms16m",
    "-Xmx96m",
    "-Xss256k",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-Xshare:auto",
    "-XX:-UsePerfData",
)
"""Flags that override `--heap` and keep each JVM at about 75 MB, because the ensemble shares one machine.

Perf data is disabled because its files are named by user and PID, which several pods have in common.
"""

MAIN_CLASS = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
IMAGE_CLASSPATH = "/apache-zookeeper-bin/lib/*"
"""The location of ZooKeeper in the official image."""

JVM_FLAG_ENV_VARS = ("JVMFLAGS", "SERVER_JVMFLAGS", "JAVA_TOOL_OPTIONS")
LOGBACK_TEMPLATE = """<configuration>
  <appender name="CONSOLE" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%d{{ISO8601}} [myid:%X{{myid}}] - %-5p [%t:%C{{1}}@%L] - %m%n</pattern></encoder>
  </appender>
  <root level="{level}"><appender-ref ref="CONSOLE"/></root>
</configuration>
"""
"""A logging configuration with ZooKeeper's own pattern, from conf/logback.xml of a release."""

LOG4J_TEMPLATE = """zookeeper.root.logger=CONSOLE
zookeeper.console.threshold={level}
log4j.rootLogger=${{zookeeper.root.logger}}
log4j.appender.CONSOLE=org.apache.log4j.ConsoleAppender
log4j.appender.CONSOLE.Threshold=${{zookeeper.console.threshold}}
log4j.appender.CONSOLE.layout=org.apache.log4j.PatternLayout
log4j.appender.CONSOLE.layout.ConversionPattern=%d{{ISO8601}} [myid:%X{{myid}}] - %-5p [%t:%C{{1}}@%L] - %m%n
"""
"""The logging configuration in the tutorial's image (ZooKeeper 3.4). The server reads the logback equivalent."""
IMAGE_FILES = {
    "/usr/etc/zookeeper/log4j.properties": LOG4J_TEMPLATE,
    "/usr/bin/zookeeper-ready": "#!/usr/bin/env bash\nOK=$(echo ruok | nc 127.0.0.1 $1)\n"
    '[ "$OK" = imok ] && exit 0 || exit 1\n',
}
"""The extra files of the tutorial's image, which are created if the start script is run from the PATH."""


class InvalidCommandError(Exception):
    """The container's command cannot be run. The container prints the message and exits."""


class ServerConfig(Protocol):
    """The configuration of a ZooKeeper server, as seen by the commands in its container."""

    @property
    def client_port(self) -> int:
        """The plaintext client port, or 0 if there is none."""
        ...

    @property
    def config_path(self) -> str:
        """The path of zoo.cfg in the container."""
        ...

    @property
    def linger(self) -> int:
        """The seconds for which PID 1 outlives the server after SIGTERM."""
        ...

    def format_command_line(self, container: JsonObject, /) -> str:
        """Return the command line that `ps` shows."""
        ...

    def get_shell_command(self, container: JsonObject, /) -> list[str]:
        """Return the command of the shell that remains PID 1 above the server, or an empty list if there is none."""
        ...


@dataclass(frozen=True)
class StartScriptConfig:
    """The server configuration that a `start-zookeeper` command specifies."""

    flags: dict[str, str]
    ordinal: int
    set_name: str
    domain: str
    linger: int = 0

    @property
    def myid(self) -> int:
        return self.ordinal + 1

    @property
    def client_port(self) -> int:
        return int(self.flags["client_port"])

    @property
    def config_path(self) -> str:
        return f"{self.flags['conf_dir']}/zoo.cfg"

    def get_shell_command(self, container: JsonObject) -> list[str]:
        if self.linger:
            return ["bash", *get_container_argv(container)]
        return [*get_list(container, "command"), *get_list(container, "args")] if keeps_shell(container) else []

    def format_command_line(self, container: JsonObject) -> str:
        """Return the JVM command line that zkServer.sh builds from the flags. It does not include JAVA_TOOL_OPTIONS."""
        env = {str(variable.get("name")): str(variable.get("value") or "") for variable in get_list(container, "env")}
        options = [*env.get("JVMFLAGS", "").split(), *env.get("SERVER_JVMFLAGS", "").split()]
        heap = f"-Xmx{_to_mebibytes(self.flags['heap'])}m"
        return format_image_command(self.config_path, heap, *options, "-Dzookeeper.log.dir=/logs")

    def render_zoo_cfg(self) -> str:
        """Render zoo.cfg as the container shows it, in the order that the tutorial prints."""
        flags = self.flags
        lines = [
            f"clientPort={flags['client_port']}",
            f"dataDir={flags['data_dir']}",
            f"dataLogDir={flags['data_log_dir']}",
            f"tickTime={flags['tick_time']}",
            f"initLimit={flags['init_limit']}",
            f"syncLimit={flags['sync_limit']}",
            f"maxClientCnxns={flags['max_client_cnxns']}",
            f"minSessionTimeout={flags['min_session_timeout']}",
            f"maxSessionTimeout={flags['max_session_timeout']}",
            f"autopurge.snapRetainCount={flags['snap_retain_count']}",
            f"autopurge.purgeInterval={flags['purge_interval']}",
            f"4lw.commands.whitelist={flags['commands_whitelist']}",
        ]
        ports = f"{flags['server_port']}:{flags['election_port']}"
        for ordinal in range(int(flags["servers"])):
            lines.append(f"server.{ordinal + 1}={self.set_name}-{ordinal}.{self.domain}:{ports}")
        return "\n".join(lines) + "\n"


def format_image_command(config_path: str, *options: str) -> str:
    """Return the command line with which the official image starts a server for this zoo.cfg."""
    return " ".join(
        ["java", *options, "-cp", f"{PurePosixPath(config_path).parent}:{IMAGE_CLASSPATH}", MAIN_CLASS, config_path]
    )


def _to_mebibytes(heap: str) -> str:
    """Convert `512M` or `2G` to MiB, as the start script does with numfmt. Return any other text unchanged."""
    number = heap[:-1]
    unit = heap[-1:].upper()
    if unit in ("M", "G") and number.isdigit():
        return str(int(number) * (1024 if unit == "G" else 1))
    return heap


def get_container_argv(container: JsonObject) -> list[str]:
    """Return the container's command and arguments, with `sh -c` unwrapped."""
    return unwrap_shell([*get_list(container, "command"), *get_list(container, "args")])


def keeps_shell(container: JsonObject) -> bool:
    """Return whether PID 1 is a shell that waits for its command, which is true of `sh -c` without `exec`.

    dash replaces itself only on an explicit `exec`. As PID 1 it ignores SIGTERM, so such a container is ended by
    SIGKILL after its grace period.
    """
    argv = [*get_list(container, "command"), *get_list(container, "args")]
    uses_shell = len(argv) > 2 and PurePosixPath(argv[0]).name == "sh" and argv[1] == "-c"
    return uses_shell and argv[2].split()[:1] != ["exec"]


def is_shell_script(argv: Sequence[str]) -> bool:
    """Return whether the command is `sh -c SCRIPT` or `bash -c SCRIPT`, possibly with further arguments."""
    return len(argv) >= 3 and PurePosixPath(argv[0]).name in ("sh", "bash") and argv[1] == "-c"


def unwrap_shell(argv: Sequence[str]) -> list[str]:
    """Convert `sh -c "a b"` to `a b`. Raise `InvalidCommandError` if the script is more than a simple command."""
    if not is_shell_script(argv):
        return list(argv)
    lexer = shlex.shlex(argv[2], posix=True, punctuation_chars=True)
    lexer.whitespace_split = True
    try:
        tokens = list(lexer)
    except ValueError as exc:
        raise InvalidCommandError(f"sh: 1: Syntax error: {exc}") from exc

    if tokens[:1] == ["exec"]:
        tokens = tokens[1:]
    if any(set(arg) & set("();<>|&$`") for arg in tokens):
        raise InvalidCommandError(
            "sh: the demo cluster's shell does not support variables, substitutions or redirections to files"
        )
    return tokens


def parse_start_command(pod: JsonObject, argv: Sequence[str]) -> StartScriptConfig:
    """Parse the start script's flags. Raise `InvalidCommandError` for a flag or hostname that the script rejects."""
    flags = dict(DEFAULT_FLAGS)
    arguments = iter(argv[1:])
    for arg in arguments:
        name, equals_sign, value = arg.removeprefix("--").partition("=")
        if not equals_sign:
            value = next(arguments, "")
        has_value = bool(equals_sign or value)
        if not arg.startswith("--") or not has_value or name not in DEFAULT_FLAGS:
            raise InvalidCommandError(f"start-zookeeper: unknown flag {arg}")
        flags[name] = value

    for name in ("servers", "client_port", "server_port", "election_port", "tick_time", "init_limit", "sync_limit"):
        if not flags[name].isdigit():
            raise InvalidCommandError(f"start-zookeeper: --{name} takes a number, not {flags[name]}")

    host, _, domain = get_pod_fqdn(pod).partition(".")
    set_name, _, ordinal = host.rpartition("-")
    if not set_name or not ordinal.isdigit():
        raise InvalidCommandError(f"Failed to parse name and ordinal of Pod {host}")
    return StartScriptConfig(flags, int(ordinal), set_name, domain)


@dataclass(frozen=True)
class StartScriptLauncher:
    """Prepares the files and the JVM command for a `start-zookeeper` server. `ip` is the pod's address."""

    config: StartScriptConfig
    pod: JsonObject
    container: JsonObject
    files: PodFileSystem
    ip: str
    hosts_file: Path

    def _to_host_path(self, path: str) -> Path:
        return self.files.to_host_path(self.container, path)

    def write_files(self) -> None:
        """Write zoo.cfg and myid where the container sees them, and the private zoo.cfg that the JVM really reads."""
        flags = self.config.flags
        data_dir = self._to_host_path(flags["data_dir"])
        data_log_dir = self._to_host_path(flags["data_log_dir"])
        conf_dir = self._to_host_path(flags["conf_dir"])
        private_dir = self.files.get_private_dir(self.container)
        for directory in (data_dir, data_log_dir, conf_dir, private_dir):
            directory.mkdir(parents=True, exist_ok=True)

        (data_dir / "myid").write_text(f"{self.config.myid}\n")
        (conf_dir / "zoo.cfg").write_text(self.config.render_zoo_cfg())
        (conf_dir / "logback.xml").write_text(LOGBACK_TEMPLATE.format(level=flags["log_level"]))
        (private_dir / "zoo.cfg").write_text(self._render_host_cfg(data_dir, data_log_dir))
        if get_container_argv(self.container)[0] == START_SCRIPT:
            self._write_image_files(flags["log_level"])

    def _write_image_files(self, log_level: str) -> None:
        for name, text in IMAGE_FILES.items():
            path = self._to_host_path(name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text.format(level=log_level) if text is LOG4J_TEMPLATE else text)

    def _render_host_cfg(self, data_dir: Path, data_log_dir: Path) -> str:
        """Render zoo.cfg with host paths, and with listeners bound only to the pod's address."""
        overrides = {"dataDir": str(data_dir), "dataLogDir": str(data_log_dir)}
        lines: list[str] = []
        for line in self.config.render_zoo_cfg().splitlines():
            key, _, value = line.partition("=")
            lines.append(f"{key}={overrides.get(key, value)}")
        lines += [f"clientPortAddress={self.ip}", f"admin.serverAddress={self.ip}"]
        return "\n".join(lines) + "\n"

    def build_command(self, distribution: ZooKeeperDistribution) -> list[str]:
        """Build the JVM's command line."""
        logback = self._to_host_path(self.config.flags["conf_dir"]) / "logback.xml"
        return build_jvm_command(distribution, self.container, self.files, hosts_file=self.hosts_file, logback=logback)


def build_jvm_command(
    distribution: ZooKeeperDistribution,
    container: JsonObject,
    files: PodFileSystem,
    hosts_file: Path,
    logback: Path,
    extra_flags: Sequence[str] = (),
) -> list[str]:
    """Build the JVM command that serves the container's private zoo.cfg.

    `extra_flags` holds system properties in addition to those from the container's environment.
    """
    return [
        str(distribution.java),
        *SERVER_JVM_FLAGS,
        *distribution.cds_flags,
        f"-Djdk.net.hosts.file={hosts_file}",
        f"-Dlogback.configurationFile={logback}",
        *_collect_system_properties(container, files, extra_flags),
        "-cp",
        distribution.classpath,
        MAIN_CLASS,
        str(files.get_private_dir(container) / "zoo.cfg"),
    ]


def _collect_system_properties(container: JsonObject, files: PodFileSystem, extra_flags: Sequence[str]) -> list[str]:
    """Return the system properties (-D) that the manifest sets. Its heap and GC flags are ignored."""
    flags = list(extra_flags)
    for variable in get_list(container, "env"):
        if variable.get("name") in JVM_FLAG_ENV_VARS:
            flags += str(variable.get("value") or "").split()
    return [_translate_property(container, files, arg) for arg in flags if arg.startswith("-D")]


def _translate_property(container: JsonObject, files: PodFileSystem, arg: str) -> str:
    """Rewrite a property whose value is a file in the container, so that it names the file's host path."""
    key, separator, value = arg.partition("=")
    if separator and value.startswith("/") and files.to_host_path(container, value).exists():
        return f"{key}={files.to_host_path(container, value)}"
    return arg


def is_start_command(argv: Sequence[str]) -> bool:
    """Return whether the command starts a ZooKeeper server with the start script."""
    return bool(argv) and PurePosixPath(argv[0]).name == START_SCRIPT
