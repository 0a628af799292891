"""A ZooKeeper server with a zoo.cfg of its own, whatever its container's image: annotations of the pod say so.

=============  ==========================================================================================
``zoo.cfg``    the file. ``{ip}``, ``{pod}``, ``{ns}``, ``{n}`` (the number at the end of the pod's name)
               and ``{id}`` (the server's) are filled in. Where it is empty, no container does anything.
``container``  which container serves; else the first. The others only wait.
``first-id``   the server id of the pod whose name ends in 0, or in no number; else 1
``conf``       where the container shows the file; else ``/conf/zoo.cfg``
``own``        the host that a server has in its own server line, such as 0.0.0.0
``jvm``        further system properties
``jaas``       the text of a JAAS file: the names and passwords of SASL
``title``      what ``ps`` shows
=============  ==========================================================================================

Each begins with ``zktui.demo/`` (or ``play/``). Folders, files and addresses mean the pod's own, as in a container.
A port that zoo.cfg binds to another address than localhost (``clientPortAddress={ip}``) refuses port-forwards.
Certificates that zoo.cfg names and no volume holds are made at the start: see :mod:`zktui.demo.kubelet.zk_tls`.
"""

from __future__ import annotations

import os
import re
import shlex
from dataclasses import dataclass, replace
from pathlib import Path

from zktui.demo.certificates import Authority
from zktui.demo.kubelet import zk_tls
from zktui.demo.kubelet.network import own_name
from zktui.demo.kubelet.volumes import PodFiles
from zktui.demo.kubelet.zk_config import LOGBACK, BadCommand, jvm_command, shown_command
from zktui.demo.kubelet.zk_distribution import Distribution
from zktui.demo.storage.unstructured import Object, child, children, controller_of, meta, name_of, namespace_of

PREFIXES = ("zktui.demo/", "play/")
ZOO_CFG = f"{PREFIXES[0]}zoo.cfg"
FOLDERS = ("dataDir", "dataLogDir")
LISTENS = {
    "clientPort": "clientPortAddress",
    "secureClientPort": "secureClientPortAddress",
    "metricsProvider.httpPort": "metricsProvider.httpHost",
}
"""A port, and what says on which address: never all of this machine's."""
ADMIN = "admin.serverAddress"
ANY = ("", "0.0.0.0", "127.0.0.1", "localhost")  # noqa: S104 - read, and replaced by the pod's own address


def _note(pod: Object, name: str) -> str | None:
    """What the annotation of that name says; None where there is none."""
    held = child(meta(pod), "annotations")
    return next((held[prefix + name] for prefix in PREFIXES if prefix + name in held), None)


def is_played(pod: Object) -> bool:
    """Do annotations say what runs in this pod?"""
    return _note(pod, "zoo.cfg") is not None


def served_by(pod: Object) -> str:
    """The name of the container that they let serve; empty where none does."""
    if not (_note(pod, "zoo.cfg") or "").strip():
        return ""
    return _note(pod, "container") or children(pod, "spec", "containers")[0]["name"]


def serves(pod: Object, container: Object) -> bool:
    """Is it this one? Raises :class:`BadCommand` where the pod has none of that name."""
    name = served_by(pod)
    if name and all(held["name"] != name for held in children(pod, "spec", "containers")):
        raise BadCommand(f"the annotation {PREFIXES[0]}container names {name}, which this pod does not have")
    return container["name"] == name


@dataclass(frozen=True)
class OwnConfig:
    """A :class:`~.server_config.Server`. ``settings`` are the keys and values of its zoo.cfg, in order."""

    settings: tuple[tuple[str, str], ...]
    myid: int
    conf: str
    title: str

    @property
    def client_port(self) -> int:
        """See :class:`~zktui.demo.kubelet.zk_config.Server`."""
        held = dict(self.settings)
        port = held.get("clientPort") or held.get(f"server.{self.myid}", "").partition(";")[2].rpartition(":")[2]
        return int(port) if port.isdigit() else 0

    def command_line(self, _container: Object) -> str:
        """See :class:`~zktui.demo.kubelet.zk_config.Server`."""
        return self.title or shown_command(self.conf, "-Xmx512m")

    def shell(self, _container: Object) -> list[str]:
        """See :class:`~zktui.demo.kubelet.zk_config.Server`: what an image's scripts leave behind is not known."""
        return []

    def zoo_cfg(self) -> str:
        """The file as the container shows it."""
        return "".join(f"{key}={value}\n" for key, value in self.settings)


def read(pod: Object, ip: str) -> OwnConfig:
    """What the pod's annotations say; raises :class:`BadCommand` for what can't be."""
    first = _note(pod, "first-id") or "1"
    if not first.isdigit():
        raise BadCommand(f"the annotation {PREFIXES[0]}first-id takes a number, not {first}")
    number = _number(pod)
    myid, text = int(first) + number, _note(pod, "zoo.cfg") or ""
    for name, value in {"ip": ip, "n": number, "id": myid, "pod": name_of(pod), "ns": namespace_of(pod)}.items():
        text = text.replace(f"{{{name}}}", str(value))
    settings: list[tuple[str, str]] = []
    for line in text.splitlines():
        key, _, value = (part.strip() for part in line.partition("="))
        if key and not key.startswith("#"):
            settings.append((key, _own_line(pod, value) if key == f"server.{myid}" else value))
    return OwnConfig(tuple(settings), myid, _note(pod, "conf") or "/conf/zoo.cfg", _note(pod, "title") or "")


def refuses_localhost(pod: Object, port: int) -> bool:
    """Return whether the pod's zoo.cfg binds this port to an address that excludes localhost."""
    try:
        config = read(pod, str(child(pod, "status").get("podIP") or ""))
    except BadCommand:
        return False
    settings = dict(config.settings)
    addresses = {settings.get(key): settings.get(name, "") for key, name in LISTENS.items()}
    addresses[settings.get("admin.serverPort", "8080")] = settings.get(ADMIN, "")
    host, _, own_port = settings.get(f"server.{config.myid}", "").partition(";")[2].rpartition(":")
    return (host if host and own_port == str(port) else addresses.get(str(port), "")) not in ANY


def _number(pod: Object) -> int:
    """The number at the end of the pod's name, which a ReplicaSet's pods have only by chance."""
    found = re.search(r"-(\d+)$", name_of(pod))
    return int(found[1]) if found and (controller_of(pod) or {}).get("kind") != "ReplicaSet" else 0


def _own_line(pod: Object, value: str) -> str:
    """``HOST:2888:3888…`` with the host that the annotation ``own`` wants."""
    own = _note(pod, "own")
    return f"{own}:{value.partition(':')[2]}" if own else value


@dataclass(frozen=True)
class OwnLaunch:
    """All that such a server's start needs. ``ip`` is the pod's; ``hosts`` its hosts file."""

    pod: Object
    container: Object
    files: PodFiles
    ip: str
    hosts: Path
    authority: Authority

    def prepare(self, distribution: Distribution) -> tuple[list[str], OwnConfig]:
        """Write zoo.cfg and myid where the container would see them, and what our JVM reads; returns its command."""
        config, ours = read(self.pod, self.ip), self.files.private(self.container)
        shown = self._inside(config.conf)
        for folder in (shown.parent, ours):
            folder.mkdir(parents=True, exist_ok=True)
        shown.write_text(config.zoo_cfg())
        settings = self._real(config)
        if data := dict(settings).get("dataDir"):  # without one the server itself says what it lacks
            Path(data, "myid").write_text(f"{config.myid}\n")
        (ours / "zoo.cfg").write_text("".join(f"{key}={value}\n" for key, value in settings))
        logback = ours / "logback.xml"
        logback.write_text(LOGBACK.format(level="INFO"))
        more = [*shlex.split(_note(self.pod, "jvm") or ""), *self._logins(ours)]
        found = replace(distribution, classpath=f"{distribution.classpath}{os.pathsep}{zk_tls.without_epoll(ours)}")
        return jvm_command(found, self.container, self.files, self.hosts, logback, more), config

    def _logins(self, folder: Path) -> list[str]:
        """The property that names the file of SASL's passwords, where there are any."""
        text = _note(self.pod, "jaas")
        if text is None:
            return []
        (folder / "jaas.conf").write_text(text)
        return [f"-Djava.security.auth.login.config={folder / 'jaas.conf'}"]

    def _inside(self, path: str) -> Path:
        return self.files.path(self.container, path if path.startswith("/") else f"/{path}")

    def _real(self, config: OwnConfig) -> list[tuple[str, str]]:
        """The settings with the places of files on this machine, listening on the pod's address only."""
        host = dict(config.settings).get(f"server.{config.myid}", "").partition(":")[0]
        names = [self.ip, own_name(self.pod), *([host] if host not in ANY else []), "localhost"]
        held = zk_tls.with_certificates(config.settings, self._inside, self.authority, names)
        listens = {ADMIN, *LISTENS.values()}
        settings = [(key, self._value(config, key, value)) for key, value in held if key not in listens]
        given = dict(settings)
        return [*settings, *((name, self.ip) for port, name in LISTENS.items() if port in given), (ADMIN, self.ip)]

    def _value(self, config: OwnConfig, key: str, value: str) -> str:
        if key in FOLDERS:
            self._inside(value).mkdir(parents=True, exist_ok=True)
            return str(self._inside(value))
        if key.startswith("server.") and ";" in value:
            return self._server_line(config, key, value)
        if value.startswith("/") and self._inside(value).is_file():
            return str(self._inside(value))
        return value

    def _server_line(self, config: OwnConfig, key: str, value: str) -> str:
        """With the address for clients that means this pod in a container, and all of them here.

        Where servers may be told of a new membership, they take these addresses from their leader: as names, then.
        """
        peers, _, client = value.partition(";")
        host, _, port = client.rpartition(":")
        peer, own = peers.partition(":")[0], key == f"server.{config.myid}"
        if host not in ANY:
            return value
        if dict(config.settings).get("reconfigEnabled") == "true" and peer not in ANY:
            return f"{peers};{peer}:{port}"
        return f"{peers};{self.ip}:{port}" if own else value
