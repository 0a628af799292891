"""Infers from a container's manifest which ports its ZooKeeper server listens on."""

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple

from zktui.core.kube.manager_profiles import OPERATORS
from zktui.core.kube.objects import Container
from zktui.core.zookeeper.types import DEFAULT_CLIENT_PORT
from zktui.util.java_properties import parse_properties

DEFAULT_ADMIN_PORT = 8080
"""The default port of the AdminServer, which is enabled by default since ZooKeeper 3.5."""


class ListenPorts(NamedTuple):
    """The ports that a server listens on. A port is None if it is disabled or unknown."""

    client: int | None = None
    """The port for plaintext clients."""
    secure: int | None = None
    """The port for TLS clients."""
    admin: int | None = DEFAULT_ADMIN_PORT
    address: str = ""
    """The configured `clientPortAddress`, if it excludes localhost."""


_SETTING_PATTERN = re.compile(
    r"(?<![\w.])(?:-Dzookeeper\.)?(?P<key>clientPort|secureClientPort|admin\.serverPort|admin\.enableServer)"
    r"\s*=\s*[\"']?(?P<value>\w+)"
)
"""Matches a setting in zoo.cfg or JVM option syntax, in a file, a variable or a script."""
_PORT_FLAG_PATTERN = re.compile(r"--client_port(?:=|(?:\s|\\\n)+)[\"']?(\d+)")
_ADDRESS_PATTERN = re.compile(
    r"^[^#\n]*?(?<![\w.])(?:-Dzookeeper\.)?(?:clientPortAddress|secureClientPortAddress)[ \t]*=[ \t]*[\"']?([^\s\"']+)",
    re.MULTILINE,
)
_LOCAL_HOSTS = frozenset({"0.0.0.0", "127.0.0.1", "localhost", "::", "[::]", "::1", "[::1]"})  # noqa: S104 - never bound
"""Addresses that a port-forward reaches."""
_SERVER_LINE_PATTERN = re.compile(r"(?<![\w.])server\.\d+\s*=\s*(?P<line>[^\s\"',]+)")
_SETTINGS_BY_VARIABLE = {
    "ZOO_PORT_NUMBER": "clientPort",
    "ZOO_TLS_PORT_NUMBER": "secureClientPort",
    "ZOO_ADMIN_SERVER_PORT_NUMBER": "admin.serverPort",
    "ZOO_ENABLE_ADMIN_SERVER": "admin.enableServer",
    "ZOO_ADMINSERVER_ENABLED": "admin.enableServer",
    "ZOOKEEPER_CLIENT_PORT": "clientPort",
    "ZOOKEEPER_SECURE_CLIENT_PORT": "secureClientPort",
    "ZOOKEEPER_ADMIN_SERVER_PORT": "admin.serverPort",
    "ZOOKEEPER_ADMIN_ENABLE_SERVER": "admin.enableServer",
    "ZK_CLIENT_PORT": "clientPort",
    "CLIENT_PORT": "clientPort",
}
"""The environment variables of common images and charts."""
_TLS_ENABLE_VARIABLE = "ZOO_TLS_CLIENT_ENABLE"
"""Bitnami's ZOO_TLS_PORT_NUMBER has no effect unless this variable is enabled."""
_FALSE_VALUES = frozenset({"no", "false", "0", "off"})
_WORD_PATTERN = re.compile(r"[a-z]+")
_ADMIN_PORT_PATTERN = re.compile(r"((http|tcp|zk)-)?admin(-?(server|http|port))?")
_CLIENT_PORT_WORDS = frozenset({"client", "clients", "clientport", "zookeeper", "zk", "zkclient"})
_TLS_PORT_WORDS = frozenset({"tls", "ssl", "secure", "clienttls", "clientssl", "clientstls", "secureclient"})
_NON_CLIENT_PORT_WORDS = frozenset(
    {"server", "follower", "leader", "election", "peer", "peers", "quorum", "admin", "http", "metrics", "prometheus"}
    | {"jmx", "jolokia", "monitoring"}
)
"""Words in the names of ports that do not serve clients."""
_DEFAULT_PEER_PORTS = frozenset({2888, 3888})


def parse_listen_ports(zoo_cfg: str, command: str = "") -> ListenPorts:
    """Return the ports that a zoo.cfg sets, or else the JVM options. The AdminServer has a default port."""
    lines = (f"{key}={value}" for key, value in parse_properties(zoo_cfg).items())
    text = "\n".join((command, *lines))
    return _build_listen_ports(dict(_iter_settings(text)), text)


@lru_cache(maxsize=4096)  # every view repeats this for each ensemble
def infer_listen_ports(container: Container) -> ListenPorts:
    """Return the ports from a container's command, environment and declared ports. The client port defaults to 2181."""
    env = dict(container.env)
    text = "\n".join((*container.command, *env.values()))
    settings = {**_find_named_admin_port(container), **_collect_settings(env, text)}
    configured = _build_listen_ports(settings, text)

    for profile in OPERATORS:
        script, local_port = profile.local_port
        if script and any(word.endswith(script) for word in container.command):
            # A port-forward is a local connection.
            return ListenPorts(client=local_port, secure=DEFAULT_CLIENT_PORT, admin=configured.admin)

    plain_ports, tls_ports = _find_named_client_ports(container, text)
    secure = configured.secure or next(iter(tls_ports), None)
    declared = {number for _, number in container.ports}
    if DEFAULT_CLIENT_PORT in declared:
        plain_ports.append(DEFAULT_CLIENT_PORT)
    plain_ports = [number for number in plain_ports if number != secure]

    if secure and not plain_ports and declared and configured.client not in declared:
        client = None  # A chart keeps the variable even if it has disabled the port.
    elif configured.client:
        client = configured.client
    elif plain_ports:
        client = plain_ports[0]
    elif secure:
        client = None
    else:
        client = DEFAULT_CLIENT_PORT
    return configured._replace(client=client, secure=secure)


def _collect_settings(env: dict[str, str], text: str) -> dict[str, str]:
    """Return the port settings from well-known variables, overridden by any that `text` spells out."""
    settings: dict[str, str] = {}
    for name, value in env.items():
        if name in _SETTINGS_BY_VARIABLE and value:
            settings[_SETTINGS_BY_VARIABLE[name]] = value

    tls_default = "yes" if "ZOOKEEPER_SECURE_CLIENT_PORT" in env else "no"
    if env.get(_TLS_ENABLE_VARIABLE, tls_default).lower() in _FALSE_VALUES:
        settings.pop("secureClientPort", None)

    settings.update(_iter_settings(text))
    return settings


def _find_named_admin_port(container: Container) -> dict[str, str]:
    """Return the setting that a declared port's name suggests, unless the default port is declared too."""
    numbers = [number for name, number in container.ports if _ADMIN_PORT_PATTERN.fullmatch(name)]
    if not numbers or any(number == DEFAULT_ADMIN_PORT for _, number in container.ports):
        return {}
    return {"admin.serverPort": str(numbers[0])}


def _find_named_client_ports(container: Container, text: str) -> tuple[list[int], list[int]]:
    """Return the declared ports whose names suggest plaintext clients, and the ports whose names suggest TLS."""
    peer_ports = _DEFAULT_PEER_PORTS | _find_peer_ports(text)
    plain_ports: list[int] = []
    tls_ports: list[int] = []
    for name, number in container.ports:
        words = frozenset(_WORD_PATTERN.findall(name))
        if number in peer_ports or words & _NON_CLIENT_PORT_WORDS:
            continue
        if words & _TLS_PORT_WORDS:
            tls_ports.append(number)
        elif words & _CLIENT_PORT_WORDS:
            plain_ports.append(number)
    return plain_ports, tls_ports


def _iter_settings(text: str) -> Iterator[tuple[str, str]]:
    return ((match["key"], match["value"]) for match in _SETTING_PATTERN.finditer(text))


def _build_listen_ports(settings: dict[str, str], text: str) -> ListenPorts:
    flag = _PORT_FLAG_PATTERN.search(text)
    client_setting = flag[1] if flag is not None else settings.get("clientPort")
    return ListenPorts(
        client=_parse_port(client_setting) or _find_server_line_port(text),
        secure=_parse_port(settings.get("secureClientPort")),
        admin=_find_admin_port(settings),
        address=next((host for host in _ADDRESS_PATTERN.findall(text) if host not in _LOCAL_HOSTS), ""),
    )


def _find_admin_port(settings: dict[str, str]) -> int | None:
    if settings.get("admin.enableServer", "").lower() in _FALSE_VALUES:
        return None
    return _parse_port(settings.get("admin.serverPort")) or DEFAULT_ADMIN_PORT


def _parse_port(text: str | None) -> int | None:
    if text is None or not text.isascii() or not text.isdecimal():
        return None
    port = int(text)
    return port if 0 < port < 65536 else None


def _find_server_line_port(text: str) -> int | None:
    """Return the client port at the end of the server lines, if all lines that have one agree."""
    ports: set[int] = set()
    for match in _SERVER_LINE_PATTERN.finditer(text):
        _, _, client_address = match["line"].partition(";")
        if port := _parse_port(client_address.rpartition(":")[2]):
            ports.add(port)
    return ports.pop() if len(ports) == 1 else None


def _find_peer_ports(text: str) -> frozenset[int]:
    """Return the quorum and election ports in the server lines."""
    ports: set[int] = set()
    for match in _SERVER_LINE_PATTERN.finditer(text):
        peer_addresses, _, _ = match["line"].partition(";")
        for part in re.split(r"[:|]", peer_addresses)[1:]:
            if port := _parse_port(part):
                ports.add(port)
    return frozenset(ports)
