"""ZooKeeper servers whose zoo.cfg comes from pod annotations, regardless of the container's image.

Each annotation has the prefix `zktui.demo/` (or `play/`):
- `zoo.cfg`: the file's text. `{ip}`, `{pod}`, `{ns}`, `{n}` (the number that ends the pod's name) and `{id}` (the
  server ID) are substituted. If it is empty, all containers idle.
- `container`: the container that runs the server, by default the first. The others idle.
- `first-id`: the server ID of the pod whose name ends in 0 or in no number, by default 1.
- `conf`: the file's path in the container, by default `/conf/zoo.cfg`.
- `own`: the host in the server's own `server.N` line, such as 0.0.0.0.
- `jvm`: additional system properties.
- `jaas`: the text of a JAAS file with the SASL user names and passwords.
- `title`: the command line that `ps` shows.

As in a real container, paths and addresses refer to the pod's own. A port that zoo.cfg binds to an address other than
localhost (`clientPortAddress={ip}`) refuses port-forwards. Certificates that zoo.cfg names and no volume provides are
generated at startup (see `zk_tls.py`).
"""

import os
import re
import shlex
from dataclasses import dataclass, replace
from pathlib import Path

from zktui.demo.certificates import CertificateAuthority
from zktui.demo.kubelet import zk_tls
from zktui.demo.kubelet.network import get_pod_fqdn
from zktui.demo.kubelet.volumes import PodFileSystem
from zktui.demo.kubelet.zk_distribution import ZooKeeperDistribution
from zktui.demo.kubelet.zk_start_script import (
    LOGBACK_TEMPLATE,
    InvalidCommandError,
    build_jvm_command,
    format_image_command,
)
from zktui.demo.storage.unstructured import (
    JsonObject,
    get_controller_ref,
    get_list,
    get_map,
    get_meta,
    get_name,
    get_namespace,
)

ANNOTATION_PREFIXES = ("zktui.demo/", "play/")
ZOO_CFG_ANNOTATION = f"{ANNOTATION_PREFIXES[0]}zoo.cfg"
DATA_DIR_KEYS = ("dataDir", "dataLogDir")
ADDRESS_KEY_BY_PORT_KEY = {
    "clientPort": "clientPortAddress",
    "secureClientPort": "secureClientPortAddress",
    "metricsProvider.httpPort": "metricsProvider.httpHost",
}
"""The setting that holds each port's bind address. A server must never bind to all of the host's addresses."""
ADMIN_ADDRESS_KEY = "admin.serverAddress"
LOCAL_HOSTS = ("", "0.0.0.0", "127.0.0.1", "localhost")  # noqa: S104 - only compared, and replaced by the pod IP


def _get_annotation(pod: JsonObject, name: str) -> str | None:
    """Return the value of the annotation with this name under any of the prefixes, or None."""
    annotations = get_map(get_meta(pod), "annotations")
    return next((annotations[prefix + name] for prefix in ANNOTATION_PREFIXES if prefix + name in annotations), None)


def has_custom_config(pod: JsonObject) -> bool:
    """Return whether annotations define the server in this pod."""
    return _get_annotation(pod, "zoo.cfg") is not None


def get_server_container_name(pod: JsonObject) -> str:
    """Return the name of the container that runs the annotated server, or "" if there is none."""
    if not (_get_annotation(pod, "zoo.cfg") or "").strip():
        return ""
    return _get_annotation(pod, "container") or get_list(pod, "spec", "containers")[0]["name"]


def is_server_container(pod: JsonObject, container: JsonObject) -> bool:
    """Return whether this container runs the server. Raise `InvalidCommandError` if the named one does not exist."""
    name = get_server_container_name(pod)
    if name and all(spec["name"] != name for spec in get_list(pod, "spec", "containers")):
        raise InvalidCommandError(
            f"the annotation {ANNOTATION_PREFIXES[0]}container names {name}, which this pod does not have"
        )
    return container["name"] == name


@dataclass(frozen=True)
class CustomConfig:
    """A `ServerConfig` from pod annotations. `settings` holds the keys and values of its zoo.cfg, in order."""

    settings: tuple[tuple[str, str], ...]
    myid: int
    config_path: str
    title: str

    @property
    def own_client_address(self) -> str:
        """The `[HOST:]PORT` after the semicolon of the server's own `server.N` line, or "" if there is none."""
        own_line = dict(self.settings).get(f"server.{self.myid}", "")
        return own_line.partition(";")[2]

    @property
    def client_port(self) -> int:
        port = dict(self.settings).get("clientPort") or self.own_client_address.rpartition(":")[2]
        return int(port) if port.isdigit() else 0

    def format_command_line(self, _container: JsonObject) -> str:
        return self.title or format_image_command(self.config_path, "-Xmx512m")

    @property
    def linger(self) -> int:
        return 0

    def get_shell_command(self, _container: JsonObject) -> list[str]:
        """Return an empty list, because the shells that an arbitrary image's scripts leave running are unknown."""
        return []

    def render_zoo_cfg(self) -> str:
        """Render zoo.cfg as the container shows it."""
        return "".join(f"{key}={value}\n" for key, value in self.settings)


def parse_custom_config(pod: JsonObject, ip: str) -> CustomConfig:
    """Parse the pod's annotations. Raise `InvalidCommandError` if they are invalid."""
    first_id = _get_annotation(pod, "first-id") or "1"
    if not first_id.isdigit():
        raise InvalidCommandError(f"the annotation {ANNOTATION_PREFIXES[0]}first-id takes a number, not {first_id}")
    ordinal = _parse_pod_ordinal(pod)
    myid = int(first_id) + ordinal

    text = _get_annotation(pod, "zoo.cfg") or ""
    for name, value in {"ip": ip, "n": ordinal, "id": myid, "pod": get_name(pod), "ns": get_namespace(pod)}.items():
        text = text.replace(f"{{{name}}}", str(value))

    settings: list[tuple[str, str]] = []
    for line in text.splitlines():
        key, _, value = (part.strip() for part in line.partition("="))
        if key and not key.startswith("#"):
            settings.append((key, _override_own_host(pod, value) if key == f"server.{myid}" else value))
    return CustomConfig(
        settings=tuple(settings),
        myid=myid,
        config_path=_get_annotation(pod, "conf") or "/conf/zoo.cfg",
        title=_get_annotation(pod, "title") or "",
    )


def refuses_localhost(pod: JsonObject, port: int) -> bool:
    """Return whether the pod's zoo.cfg binds this port to an address that excludes localhost."""
    try:
        config = parse_custom_config(pod, str(get_map(pod, "status").get("podIP") or ""))
    except InvalidCommandError:
        return False

    host, _, own_port = config.own_client_address.rpartition(":")
    if host and own_port == str(port):
        return host not in LOCAL_HOSTS

    settings = dict(config.settings)
    addresses = {settings.get(key): settings.get(name, "") for key, name in ADDRESS_KEY_BY_PORT_KEY.items()}
    addresses[settings.get("admin.serverPort", "8080")] = settings.get(ADMIN_ADDRESS_KEY, "")
    return addresses.get(str(port), "") not in LOCAL_HOSTS


def _parse_pod_ordinal(pod: JsonObject) -> int:
    """Return the number that ends the pod's name, or 0. In a ReplicaSet's pod, such a number is random and ignored."""
    match = re.search(r"-(\d+)$", get_name(pod))
    return int(match[1]) if match and (get_controller_ref(pod) or {}).get("kind") != "ReplicaSet" else 0


def _override_own_host(pod: JsonObject, value: str) -> str:
    """Replace the host in `HOST:2888:3888...` with the value of the `own` annotation, if it is set."""
    host = _get_annotation(pod, "own")
    return f"{host}:{value.partition(':')[2]}" if host else value


@dataclass(frozen=True)
class CustomLauncher:
    """Prepares the files and the JVM command for a server with a custom zoo.cfg. `ip` is the pod's address."""

    pod: JsonObject
    container: JsonObject
    files: PodFileSystem
    ip: str
    hosts_file: Path
    authority: CertificateAuthority

    def prepare(self, distribution: ZooKeeperDistribution) -> tuple[list[str], CustomConfig]:
        """Write the container's zoo.cfg and myid and the JVM's private files. Return the command and the config."""
        config = parse_custom_config(self.pod, self.ip)
        private_dir = self.files.get_private_dir(self.container)
        visible_cfg = self._to_host_path(config.config_path)
        for directory in (visible_cfg.parent, private_dir):
            directory.mkdir(parents=True, exist_ok=True)
        visible_cfg.write_text(config.render_zoo_cfg())

        settings = self._build_host_settings(config)
        if data_dir := dict(settings).get("dataDir"):  # without it, the server itself reports the error
            Path(data_dir, "myid").write_text(f"{config.myid}\n")
        (private_dir / "zoo.cfg").write_text("".join(f"{key}={value}\n" for key, value in settings))
        logback = private_dir / "logback.xml"
        logback.write_text(LOGBACK_TEMPLATE.format(level="INFO"))

        extra_flags = [*shlex.split(_get_annotation(self.pod, "jvm") or ""), *self._write_jaas_config(private_dir)]
        stub_dir = zk_tls.write_epoll_stub(private_dir)
        patched = replace(distribution, classpath=f"{distribution.classpath}{os.pathsep}{stub_dir}")
        command = build_jvm_command(
            patched, self.container, self.files, hosts_file=self.hosts_file, logback=logback, extra_flags=extra_flags
        )
        return command, config

    def _write_jaas_config(self, private_dir: Path) -> list[str]:
        """Write the JAAS file if the pod has one, and return the system property that names it."""
        text = _get_annotation(self.pod, "jaas")
        if text is None:
            return []
        (private_dir / "jaas.conf").write_text(text)
        return [f"-Djava.security.auth.login.config={private_dir / 'jaas.conf'}"]

    def _to_host_path(self, path: str) -> Path:
        return self.files.to_host_path(self.container, path if path.startswith("/") else f"/{path}")

    def _build_host_settings(self, config: CustomConfig) -> list[tuple[str, str]]:
        """Return the settings with host paths, and with listeners bound only to the pod's address."""
        host = dict(config.settings).get(f"server.{config.myid}", "").partition(":")[0]
        hostnames = [self.ip, get_pod_fqdn(self.pod)]
        if host not in LOCAL_HOSTS:
            hostnames.append(host)
        hostnames.append("localhost")
        tls_settings = zk_tls.provision_certificates(config.settings, self._to_host_path, self.authority, hostnames)

        address_keys = {ADMIN_ADDRESS_KEY, *ADDRESS_KEY_BY_PORT_KEY.values()}
        settings = [
            (key, self._translate_value(config, key, value)) for key, value in tls_settings if key not in address_keys
        ]

        present = {key for key, _ in settings}
        for port_key, address_key in ADDRESS_KEY_BY_PORT_KEY.items():
            if port_key in present:
                settings.append((address_key, self.ip))
        settings.append((ADMIN_ADDRESS_KEY, self.ip))
        return settings

    def _translate_value(self, config: CustomConfig, key: str, value: str) -> str:
        if key in DATA_DIR_KEYS:
            self._to_host_path(value).mkdir(parents=True, exist_ok=True)
            return str(self._to_host_path(value))
        if key.startswith("server.") and ";" in value:
            return self._translate_server_line(config, key, value)
        if value.startswith("/") and self._to_host_path(value).is_file():
            return str(self._to_host_path(value))
        return value

    def _translate_server_line(self, config: CustomConfig, key: str, value: str) -> str:
        """Replace a local or wildcard client address, which would otherwise bind to all of the host's addresses.

        With reconfig enabled, servers take these addresses from their leader, so every line gets the peer's name.
        Otherwise only the server's own line is changed, to the pod's IP.
        """
        quorum_part, _, client_part = value.partition(";")
        host, _, port = client_part.rpartition(":")
        peer_host = quorum_part.partition(":")[0]
        is_own_line = key == f"server.{config.myid}"
        if host not in LOCAL_HOSTS:
            return value
        if dict(config.settings).get("reconfigEnabled") == "true" and peer_host not in LOCAL_HOSTS:
            return f"{quorum_part};{peer_host}:{port}"
        return f"{quorum_part};{self.ip}:{port}" if is_own_line else value
