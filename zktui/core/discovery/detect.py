"""Whether a container runs a ZooKeeper server: by its image's own name, its programs, its variables and its ports.

A word somewhere in a path or an argument says nothing: brokers wait for ZooKeeper, and exporters ask it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from zktui.core.discovery.cmdline import Program, programs, words
from zktui.core.kube.objects import Container, Pod
from zktui.core.kube.overrides import SILENT, Override
from zktui.core.zookeeper.types import DEFAULT_CLIENT_PORT

QUORUM_PORTS = frozenset({2888, 3888})
OPERATOR_LABELS = {
    "app.kubernetes.io/name": ("zookeeper",),
    "app.kubernetes.io/component": ("zookeeper",),
    "app": ("zookeeper", "zk"),
    "kind": ("ZookeeperMember",),
    "component": ("zookeeper",),
    "strimzi.io/component-type": ("zookeeper",),
    "platform.confluent.io/type": ("zookeeper",),
}

_ZOOKEEPER = words("zookeeper zk zkserver")
_MAIN_CLASSES = frozenset({"QuorumPeerMain", "ZooKeeperServerMain", "HQuorumPeer"})
_LAUNCHERS = words("kafka-run-class run-class bookkeeper hbase")
"""Scripts that start a JVM with the main class that their first operand names."""
_SERVICES = {
    "pulsar": frozenset({"zookeeper", "global-zookeeper", "configuration-store"}),
    "pulsar-daemon": frozenset({"zookeeper", "global-zookeeper", "configuration-store"}),
    "hbase": frozenset({"zookeeper"}),
    "hbase-daemon": frozenset({"zookeeper"}),
    "service": frozenset({"zookeeper", "zookeeper-server"}),
    "pinot-admin": frozenset({"startzookeeper"}),
}
"""Programs that start one of many servers: by which operand, beside the verb, that is ZooKeeper."""
_VERBS = words("start foreground_start autostart local_start")
_STARTS = words(
    "start starter run runner server serve launch launcher boot entrypoint main foreground daemon standalone quorum "
    "ensemble cluster node peer member docker container kubernetes wrapper jar d"
)
"""What the name of a script that starts the server may say beside ZooKeeper."""
_ASKS = words("status stop version print-cmd help --help -h --version -version")
"""What such a script is told when it is to start nothing."""
_PLACES = words("bin sbin libexec scripts docker current")
"""Folders that don't say whose script it is."""
_VALUED = frozenset({"--config", "-name", "-loggc"})
_BESIDE = tuple(
    words(
        "exporter metrics monitor monitoring operator controller webhook hook navigator console dashboard ui zkui web "
        "gui browser viewer explorer commander inspector admin manager shell cli client clients tool tools toolkit "
        "util utils backup restore cleaner cleanup purge migration migrator tester bench benchmark check checker "
        "healthcheck health probe wait waiter init initializer configurator sidecar agent proxy gateway kafka broker "
        "solr nifi hbase druid storm pinot pulsar clickhouse keeper comparer copy dump mirror stats stunnel consumer "
        "producer provider evm prover rollup sync"
    )
)
"""What a name that goes on after ZooKeeper's is the name of: something for it, on it or beside it."""
_IDLE = words("sleep echo printf true false test [ cd set export trap wait exit date read tail cat")
_PEER_ADDRESS = re.compile(r"[^\s:,]:\d+:\d+")
"""A host with a quorum port and an election port. A client's list of servers has one port for each host."""
_ID_VARIABLES = frozenset({"ZOO_MY_ID", "ZOO_SERVER_ID"})
_PARTS = re.compile(r"[a-z]+|[0-9]+")
_HUMP = re.compile(r"(?<=[a-z])(?=[A-Z])")
_SPELLED = re.compile(r"zoo[-_]?keeper", re.IGNORECASE)


class Found(NamedTuple):
    container: Container
    evidence: tuple[str, ...]
    """Why it is taken for a server, in words."""


class _Look(NamedTuple):
    """What a container shows by itself."""

    rank: int
    """2: its command starts a server. 1: its image or its environment is a server's. 0: neither."""
    signs: tuple[str, ...] = ()
    against: str = ""
    """Why it is taken for none, where nothing else speaks for it."""


def server_of(pod: Pod) -> Found | None:
    """The container of this pod that runs a ZooKeeper server, if one does."""
    return server_in(_at_work(pod), pod.labels, pod.override)


def server_in(containers: Iterable[Container], labels: Mapping[str, str], override: Override = SILENT) -> Found | None:
    """The container that runs a ZooKeeper server, if one does. Never raises.

    What the user says decides. Else one strong sign is enough (its image, its command, or a server's ZOO_SERVERS), or
    two weak ones: ZooKeeper's quorum ports, its client port, an operator's label, a ZOO_SERVERS without ports. Where
    several qualify, the strongest is the server: a log shipper beside it may run from the same image.
    """
    said = override.zookeeper is not None and override.zookeeper.value
    if override.zookeeper is not None and not said:
        return None
    told = tuple(f"label {key}={labels[key]}" for key, values in OPERATOR_LABELS.items() if labels.get(key) in values)
    looks = [(_look(each), each) for each in containers if _may_be(each, override)]
    able = [(look, each) for look, each in looks if said or look.rank or len(look.signs) + bool(told) > 1]
    if not able:
        return None
    look, container = max(able, key=lambda found: (found[0].rank, len(found[0].signs)))
    return Found(container, (*override.sources, *look.signs, *told))


def why_none(pod: Pod) -> str:
    """Where `server_of` finds none: why, in words."""
    said = pod.override
    if said.zookeeper is not None and not said.zookeeper.value:
        return said.zookeeper.source
    if said.container is not None and not any(_may_be(each, said) for each in pod.spec.containers):
        return f"{said.container.source}: it has no such container"
    return "; ".join(dict.fromkeys(_look(each).against for each in _at_work(pod))) or "its command only sleeps"


def _at_work(pod: Pod) -> Iterable[Container]:
    """Whatever the image of one has whose command starts nothing but sleep and the like, no server runs there."""
    containers = (*pod.spec.containers, *pod.spec.sidecars)
    said = pod.override.zookeeper is not None and pod.override.zookeeper.value
    return containers if said else tuple(each for each in containers if not only_sleeps(each))


def _may_be(container: Container, override: Override) -> bool:
    return override.container is None or container.name == override.container.value


def only_sleeps(container: Container) -> bool:
    return _starts_nothing(container.command)


@lru_cache(maxsize=4096)  # thousands of pods come from few templates
def _starts_nothing(command: tuple[str, ...]) -> bool:
    started = tuple(programs(command))
    return bool(started) and all(program.name in _IDLE for program in started)


@lru_cache(maxsize=4096)  # every view asks this of each StatefulSet again, ten times a second
def _look(container: Container) -> _Look:
    started = tuple(programs(container.command))
    runs = next((program for program in started if _starts_server(program)), None)
    parts = _parts(_image_name(container.image))
    if runs is None and _is_beside(parts):
        return _Look(0, against=f"image {container.image} is no server, by its name")
    if runs is None and (client := _only_asks(started)):
        return _Look(0, against=f"its command runs {client}, which is no server")
    numbers = {number for _, number in container.ports}
    signs: list[str] = []
    if _ZOOKEEPER.intersection(parts):
        signs.append(f"image {container.image}")
    if runs is not None:
        signs.append(f"command runs {' '.join((runs.path, *runs.arguments[:1]))}")
    env = dict(container.env)
    rank = 2 if runs is not None else int(bool(signs) or _has_server_environment(env, parts))
    if "ZOO_SERVERS" in env and (rank or not (_is_connect_string(env["ZOO_SERVERS"]) or _is_other_product(parts))):
        signs.append("variable ZOO_SERVERS")
    if numbers >= QUORUM_PORTS:
        signs.append("ports 2888 and 3888")
    if DEFAULT_CLIENT_PORT in numbers:
        signs.append(f"port {DEFAULT_CLIENT_PORT}")
    what = f"image {container.image}" + (f" runs {started[-1].name}" if started else " is not ZooKeeper's, by its name")
    return _Look(rank, tuple(signs), f"only {signs[0]} speaks for it" if signs else what)


def _has_server_environment(env: Mapping[str, str], image_parts: Sequence[str]) -> bool:
    """Return whether ZOO_SERVERS configures a server here, and does not merely name servers to a client."""
    if "ZOO_SERVERS" not in env:
        return False
    if not _ID_VARIABLES.isdisjoint(env):
        return True
    return _PEER_ADDRESS.search(env["ZOO_SERVERS"]) is not None and not _is_other_product(image_parts)


def _is_connect_string(servers: str) -> bool:
    return re.search(r":\d", servers) is not None and _PEER_ADDRESS.search(servers) is None


def _is_other_product(image_parts: Sequence[str]) -> bool:
    """Return whether the image is named after a known client or tool, which may share the servers' variables."""
    return any(part in _BESIDE for part in image_parts)


def _image_name(image: str) -> str:
    """The last component of its path, without tag and digest."""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[0]


def _parts(name: str) -> list[str]:
    """What a name is made of: "zkServer" of zk and server."""
    return _PARTS.findall(_HUMP.sub("-", _SPELLED.sub("-zookeeper-", name)).lower())


def _is_beside(parts: Sequence[str]) -> bool:
    """An exporter, a console, ClickHouse Keeper: by what follows ZooKeeper's name, as in "zookeeper-exporter"."""
    if "keeper" in parts or "exporter" in parts:
        return True
    if "clickhouse" in parts and _ZOOKEEPER.isdisjoint(parts):
        return True
    last = max((at for at, part in enumerate(parts) if part in _ZOOKEEPER), default=-1)
    return last >= 0 and any(part.endswith(_BESIDE) for part in parts[last + 1 :])  # a webui is a ui


def _starts_server(program: Program) -> bool:
    name, operands = program.name, _operands(program.arguments)
    if name.rpartition(".")[2] in _MAIN_CLASSES:
        return True
    if name in _LAUNCHERS and operands and operands[0].rpartition(".")[2] in _MAIN_CLASSES:
        return True
    if name in _SERVICES:
        wanted = [operand.lower() for operand in operands if operand not in _VERBS]
        return bool(wanted) and wanted[0] in _SERVICES[name] and _ASKS.isdisjoint(operands)
    parts = [part for part in _parts(name) if not part.isdecimal()]
    if not parts or not _STARTS.issuperset(part for part in parts if part not in _ZOOKEEPER):
        return False
    ours = not _ZOOKEEPER.isdisjoint(parts) if parts != ["zk"] else False
    return (ours or _in_its_folder(program.path)) and _ASKS.isdisjoint((*program.arguments[:1], *operands[:1]))


def _operands(arguments: Sequence[str]) -> list[str]:
    """The first two of them, without options."""
    found: list[str] = []
    valued = False
    for argument in arguments:
        if not valued and not argument.startswith("-"):
            found.append(argument)
        valued = argument in _VALUED
        if len(found) == 2:
            break
    return found


def _in_its_folder(path: str) -> bool:
    """A script with a name like run.sh, in a folder of ZooKeeper's."""
    folders = [folder for folder in path.split("/")[:-1] if folder not in _PLACES]
    parts = _parts(folders[-1]) if folders else []
    return not _ZOOKEEPER.isdisjoint(parts) and not _is_beside(parts)


def _only_asks(started: Sequence[Program]) -> str:
    """ZooKeeper's own client, or something else that is not it, whatever the image is called; else empty."""
    names = [program.name for program in started if program.name not in _IDLE]
    if other := next((name for name in names if "clickhouse" in _parts(name)), ""):
        return other
    return names[0] if names and all(_is_beside(_parts(name)) for name in names) else ""
