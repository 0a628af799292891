"""On which ports a container's ZooKeeper server listens, as far as its manifest says."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple

from zktui.core.kube.objects import Container
from zktui.core.zookeeper.types import DEFAULT_CLIENT_PORT

ADMIN_PORT = 8080
"""AdminServer's, which is on by default since ZooKeeper 3.5."""


class Listening(NamedTuple):
    """None: it has no such port, or none is known."""

    client: int | None = None
    """For clients without TLS."""
    secure: int | None = None
    """For clients with TLS."""
    admin: int | None = ADMIN_PORT
    address: str = ""
    """The `clientPortAddress` as it is written, if that excludes localhost."""


_SETTING = re.compile(
    r"(?<![\w.])(?:-Dzookeeper\.)?(?P<key>clientPort|secureClientPort|admin\.serverPort|admin\.enableServer)"
    r"\s*=\s*[\"']?(?P<value>\w+)"
)
"""As zoo.cfg and the JVM's options have it, wherever these stand: in a file, a variable or a script."""
_FLAG = re.compile(r"--client_port(?:=|(?:\s|\\\n)+)[\"']?(\d+)")
_ADDRESS = re.compile(
    r"^[^#\n]*?(?<![\w.])(?:-Dzookeeper\.)?(?:clientPortAddress|secureClientPortAddress)[ \t]*=[ \t]*[\"']?([^\s\"']+)",
    re.MULTILINE,
)
_LOCAL = frozenset({"0.0.0.0", "127.0.0.1", "localhost", "::", "[::]", "::1", "[::1]"})  # noqa: S104 - never bound
"""Addresses that a port-forward reaches."""
_SERVER = re.compile(r"(?<![\w.])server\.\d+\s*=\s*(?P<line>[^\s\"',]+)")
_VARIABLES = {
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
"""Of the images and charts that people run."""
_SWITCH = "ZOO_TLS_CLIENT_ENABLE"
"""Without it Bitnami's ZOO_TLS_PORT_NUMBER says nothing."""
_OFF = frozenset({"no", "false", "0", "off"})
_PARTS = re.compile(r"[a-z]+")
_CLIENTS = frozenset({"client", "clients", "clientport", "zookeeper", "zk", "zkclient"})
_SECURED = frozenset({"tls", "ssl", "secure", "clienttls", "clientssl", "clientstls", "secureclient"})
_OTHERS = frozenset(
    {"server", "follower", "leader", "election", "peer", "peers", "quorum", "admin", "http", "metrics", "prometheus"}
    | {"jmx", "jolokia", "monitoring"}
)
"""What the names of ports that serve no clients say."""
_PEERS = frozenset({2888, 3888})
_STRIMZI = "/zookeeper_run.sh"
_STRIMZI_PORT = 12181
"""Where Strimzi's servers answer without TLS, to the pod itself alone, as a port-forward does."""


def listening_in(text: str) -> Listening:
    """What a zoo.cfg says. Without a word of AdminServer that is where it is by default."""
    return _listening(dict(_settings(text)), text)


@lru_cache(maxsize=4096)  # each view asks it of each ensemble again
def listening(container: Container) -> Listening:
    """What its command, its variables and its declared ports say; 2181 where nothing says otherwise."""
    env = dict(container.env)
    text = "\n".join((*container.command, *env.values()))
    settings = {_VARIABLES[name]: value for name, value in env.items() if name in _VARIABLES and value}
    if env.get(_SWITCH, "yes" if "ZOOKEEPER_SECURE_CLIENT_PORT" in env else "no").lower() in _OFF:
        settings.pop("secureClientPort", None)
    settings.update(_settings(text))
    said = _listening(settings, text)
    if any(word.endswith(_STRIMZI) for word in container.command):
        return Listening(_STRIMZI_PORT, DEFAULT_CLIENT_PORT, said.admin)
    peers = _PEERS | _peers(text)
    named = [(number, frozenset(_PARTS.findall(name))) for name, number in container.ports if number not in peers]
    ours = [(number, parts) for number, parts in named if _OTHERS.isdisjoint(parts)]
    secure = said.secure or next((number for number, parts in ours if parts & _SECURED), None)
    plain = [number for number, parts in ours if parts & _CLIENTS and not parts & _SECURED and number != secure]
    if any(number == DEFAULT_CLIENT_PORT != secure for _, number in container.ports):
        plain.append(DEFAULT_CLIENT_PORT)
    if container.ports and said.client not in {number for _, number in container.ports} and secure and not plain:
        # A chart's variable goes on naming the port that it has closed.
        return Listening(None, secure, said.admin, said.address)
    client = said.client or next(iter(plain), None if secure else DEFAULT_CLIENT_PORT)
    return Listening(client, secure, said.admin, said.address)


def _settings(text: str) -> Iterator[tuple[str, str]]:
    return ((found["key"], found["value"]) for found in _SETTING.finditer(text))


def _listening(settings: dict[str, str], text: str) -> Listening:
    flag = _FLAG.search(text)
    client = _port(flag[1] if flag is not None else settings.get("clientPort")) or _of_lines(text)
    admin = None if settings.get("admin.enableServer", "").lower() in _OFF else ADMIN_PORT
    admin = admin and (_port(settings.get("admin.serverPort")) or admin)
    address = next((found for found in _ADDRESS.findall(text) if found not in _LOCAL), "")
    return Listening(client, _port(settings.get("secureClientPort")), admin, address)


def _port(text: str | None) -> int | None:
    return int(text) if text is not None and text.isascii() and text.isdecimal() and 0 < int(text) < 65536 else None


def _of_lines(text: str) -> int | None:
    """The client port at the end of server lines, where all that have one have the same."""
    found = {_port(line["line"].partition(";")[2].rpartition(":")[2]) for line in _SERVER.finditer(text)} - {None}
    return found.pop() if len(found) == 1 else None


def _peers(text: str) -> frozenset[int]:
    """Ports at which servers wait for each other."""
    peers = (line["line"].partition(";")[0] for line in _SERVER.finditer(text))
    found = (_port(part) for line in peers for part in re.split(r"[:|]", line)[1:])
    return frozenset(port for port in found if port is not None)
