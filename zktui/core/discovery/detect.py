"""Detects whether a container runs a ZooKeeper server, from its image name, programs, environment and ports.

A mention of ZooKeeper in a path or an argument is no evidence, because brokers wait for it and exporters query it.
"""

import enum
import re
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from zktui.core.discovery.cmdline import Program, iter_programs, to_word_set
from zktui.core.kube.manager_profiles import OPERATORS
from zktui.core.kube.objects import Container, Pod, PodSpec
from zktui.core.kube.overrides import NO_OVERRIDE, Override
from zktui.core.zookeeper.types import DEFAULT_CLIENT_PORT

QUORUM_PORTS = frozenset({2888, 3888})
SERVER_LABELS = {
    "app.kubernetes.io/name": ("zookeeper",),
    "app.kubernetes.io/component": ("zookeeper",),
    "app": ("zookeeper", "zk"),
    "component": ("zookeeper",),
    **{key: (value,) for key, value in (profile.server_label for profile in OPERATORS) if key},
}
KEEPER_REASON = "runs ClickHouse Keeper, which zktui does not support"
_KEEPER_PORTS = frozenset({9181, 9234})
"""The default client and Raft ports of ClickHouse Keeper, which a ClickHouse server can embed."""

_ZOOKEEPER_WORDS = to_word_set("zookeeper zk zkserver")
_MAIN_CLASSES = frozenset({"QuorumPeerMain", "ZooKeeperServerMain", "HQuorumPeer"})
_LAUNCHERS = to_word_set("kafka-run-class run-class bookkeeper hbase")
"""Scripts that start a JVM with the main class that their first operand names."""
_SERVICE_OPERANDS = {
    "pulsar": frozenset({"zookeeper", "global-zookeeper", "configuration-store"}),
    "pulsar-daemon": frozenset({"zookeeper", "global-zookeeper", "configuration-store"}),
    "hbase": frozenset({"zookeeper"}),
    "hbase-daemon": frozenset({"zookeeper"}),
    "service": frozenset({"zookeeper", "zookeeper-server"}),
    "pinot-admin": frozenset({"startzookeeper"}),
}
"""Programs that can start various servers, each with the operands that select ZooKeeper."""
_START_VERBS = to_word_set("start foreground_start autostart local_start")
_START_SCRIPT_WORDS = to_word_set(
    "start starter run runner server serve launch launcher boot entrypoint main foreground daemon standalone quorum "
    "ensemble cluster node peer member docker container kubernetes wrapper jar d"
)
"""The words that the name of a start script may contain besides ZooKeeper's."""
_NON_START_ARGUMENTS = to_word_set("status stop version print-cmd help --help -h --version -version")
"""The arguments with which a start script starts no server."""
_GENERIC_DIRS = to_word_set("bin sbin libexec scripts docker current")
"""Directory names that do not show which product a script belongs to."""
_VALUE_OPTIONS = frozenset({"--config", "-name", "-loggc"})
_COMPANION_WORDS = tuple(
    to_word_set(
        "exporter metrics monitor monitoring operator controller webhook hook navigator console dashboard ui zkui web "
        "gui browser viewer explorer commander inspector admin manager shell cli client clients tool tools toolkit "
        "util utils backup restore cleaner cleanup purge migration migrator tester bench benchmark check checker "
        "healthcheck health probe wait waiter init initializer configurator sidecar agent proxy gateway kafka broker "
        "solr nifi hbase druid storm pinot pulsar clickhouse keeper comparer copy dump mirror stats stunnel consumer "
        "producer provider evm prover rollup sync"
    )
)
"""Words that, after ZooKeeper's name, indicate a tool, client or other product instead of a server."""
_IDLE_PROGRAMS = to_word_set("sleep echo printf true false test [ cd set export trap wait exit date read tail cat")
_PEER_ADDRESS_PATTERN = re.compile(r"[^\s:,]:\d+:\d+")
"""A host with a quorum port and an election port. A client's list of servers has one port for each host."""
_ID_VARIABLES = frozenset({"ZOO_MY_ID", "ZOO_SERVER_ID"})
_WORD_PATTERN = re.compile(r"[a-z]+|[0-9]+")
_CAMEL_CASE_PATTERN = re.compile(r"(?<=[a-z])(?=[A-Z])")
_ZOOKEEPER_PATTERN = re.compile(r"zoo[-_]?keeper", re.IGNORECASE)


class Detection(NamedTuple):
    container: Container
    evidence: tuple[str, ...]
    """The reasons, for display, why the container is considered a server."""


class _Strength(enum.IntEnum):
    """The strongest sign that a container runs a server."""

    WEAK = enum.auto()
    IMAGE_OR_ENVIRONMENT = enum.auto()
    COMMAND = enum.auto()


class _Assessment(NamedTuple):
    """The evidence from one container, without the pod's labels and overrides."""

    strength: _Strength
    evidence: tuple[str, ...] = ()
    rejection_reason: str = ""
    """Why the container is not considered a server, unless other evidence decides."""


def detect_server(pod: Pod) -> Detection | None:
    """Return the pod's container that runs a ZooKeeper server, or None if there is none."""
    return detect_server_container(_list_active_containers(pod), pod.labels, pod.override)


def detect_server_container(
    containers: Iterable[Container], labels: Mapping[str, str], override: Override = NO_OVERRIDE
) -> Detection | None:
    """Return the container that runs a ZooKeeper server, or None if there is none. Never raises.

    A user override decides. Otherwise one strong sign is enough (the image, the command, or a server's ZOO_SERVERS), or
    two weak ones (the quorum ports, the client port, an operator's label, a ZOO_SERVERS without ports). If several
    containers qualify, the one with the strongest evidence wins, because a log shipper may use the same image.
    """
    forced = override.zookeeper is not None and override.zookeeper.value
    if override.zookeeper is not None and not forced:
        return None

    label_evidence = tuple(
        f"label {key}={labels[key]}" for key, values in SERVER_LABELS.items() if labels.get(key) in values
    )
    qualified: list[tuple[_Assessment, Container]] = []
    for candidate in containers:
        if not _is_candidate(candidate, override):
            continue
        assessment = _assess_container(candidate)
        sign_count = len(assessment.evidence) + (1 if label_evidence else 0)
        if forced or assessment.strength > _Strength.WEAK or sign_count > 1:
            qualified.append((assessment, candidate))
    if not qualified:
        return None

    assessment, container = max(qualified, key=lambda pair: (pair[0].strength, len(pair[0].evidence)))
    return Detection(container, (*override.sources, *assessment.evidence, *label_evidence))


def non_detection_reason(pod: Pod) -> str:
    """Return why `detect_server` finds no server in the pod."""
    override = pod.override
    if override.zookeeper is not None and not override.zookeeper.value:
        return override.zookeeper.source
    if override.container is not None and not any(_is_candidate(c, override) for c in pod.spec.containers):
        return f"{override.container.source}: no such container"
    if runs_keeper(pod.spec):
        return KEEPER_REASON
    reasons = (_assess_container(container).rejection_reason for container in _list_active_containers(pod))
    return "; ".join(dict.fromkeys(reasons)) or "the command only sleeps"


def runs_keeper(spec: PodSpec) -> bool:
    """Return whether a container runs ClickHouse Keeper, alone or inside a ClickHouse server."""
    return any(map(_is_keeper, spec.containers))


@lru_cache(maxsize=4096)
def _is_keeper(container: Container) -> bool:
    if is_idle_container(container):
        return False

    names = [_split_name(container.image.partition("@")[0])]
    for program in iter_programs(container.command):
        names.append(_split_name(" ".join((program.name, *program.arguments[:1]))))
    clickhouse_names = [words for words in names if "clickhouse" in words]
    is_tool = any({"client", "operator", "exporter"}.intersection(words) for words in clickhouse_names)
    if not clickhouse_names or is_tool:
        return False

    has_keeper_port = any(number in _KEEPER_PORTS for _, number in container.ports)
    return has_keeper_port or any("keeper" in words for words in clickhouse_names)


def _list_active_containers(pod: Pod) -> Iterable[Container]:
    """Return the containers that could run a server. Those that only sleep are excluded, unless overridden."""
    containers = (*pod.spec.containers, *pod.spec.sidecars)
    forced = pod.override.zookeeper is not None and pod.override.zookeeper.value
    if forced:
        return containers
    return tuple(container for container in containers if not is_idle_container(container))


def _is_candidate(container: Container, override: Override) -> bool:
    return override.container is None or container.name == override.container.value


def is_idle_container(container: Container) -> bool:
    return _is_idle_command(container.command)


@lru_cache(maxsize=4096)  # thousands of pods come from few templates
def _is_idle_command(command: tuple[str, ...]) -> bool:
    programs = tuple(iter_programs(command))
    return bool(programs) and all(program.name in _IDLE_PROGRAMS for program in programs)


@lru_cache(maxsize=4096)  # every view repeats this for each StatefulSet, ten times a second
def _assess_container(container: Container) -> _Assessment:
    programs = tuple(iter_programs(container.command))
    server_program = next((program for program in programs if _starts_server(program)), None)
    image_parts = _split_name(_parse_image_name(container.image))

    if server_program is not None:
        strength = _Strength.COMMAND
    elif _is_companion(image_parts):
        return _Assessment(_Strength.WEAK, rejection_reason=f"image {container.image} is named like a client or a tool")
    elif client := _find_non_server_program(programs):
        return _Assessment(_Strength.WEAK, rejection_reason=f"the command runs {client}, which is not a server")
    elif _ZOOKEEPER_WORDS.intersection(image_parts) or _has_server_environment(dict(container.env), image_parts):
        strength = _Strength.IMAGE_OR_ENVIRONMENT
    else:
        strength = _Strength.WEAK

    evidence = _list_evidence(container, image_parts, server_program, strength)
    if evidence:
        rejection_reason = f"{evidence[0]} alone is not enough to detect ZooKeeper"
    elif programs:
        rejection_reason = f"image {container.image} runs {programs[-1].name}"
    else:
        rejection_reason = f"image {container.image} is not named like ZooKeeper"
    return _Assessment(strength, evidence, rejection_reason)


def _list_evidence(
    container: Container, image_parts: Sequence[str], server_program: Program | None, strength: _Strength
) -> tuple[str, ...]:
    evidence: list[str] = []
    if _ZOOKEEPER_WORDS.intersection(image_parts):
        evidence.append(f"image {container.image}")
    if server_program is not None:
        command = " ".join((server_program.path, *server_program.arguments[:1]))
        evidence.append(f"command runs {command}")

    servers = dict(container.env).get("ZOO_SERVERS")
    if servers is not None:
        looks_like_client = _is_connect_string(servers) or _is_other_product(image_parts)
        if strength > _Strength.WEAK or not looks_like_client:
            evidence.append("variable ZOO_SERVERS")

    ports = {number for _, number in container.ports}
    if ports >= QUORUM_PORTS:
        evidence.append("ports 2888 and 3888")
    if DEFAULT_CLIENT_PORT in ports:
        evidence.append(f"port {DEFAULT_CLIENT_PORT}")
    return tuple(evidence)


def _has_server_environment(env: Mapping[str, str], image_parts: Sequence[str]) -> bool:
    """Return whether ZOO_SERVERS configures a server here, and does not merely name servers to a client."""
    if "ZOO_SERVERS" not in env:
        return False
    if not _ID_VARIABLES.isdisjoint(env):
        return True
    return _PEER_ADDRESS_PATTERN.search(env["ZOO_SERVERS"]) is not None and not _is_other_product(image_parts)


def _is_connect_string(servers: str) -> bool:
    return re.search(r":\d", servers) is not None and _PEER_ADDRESS_PATTERN.search(servers) is None


def _is_other_product(image_parts: Sequence[str]) -> bool:
    """Return whether the image is named after a known client or tool, which may share the servers' variables."""
    return any(part in _COMPANION_WORDS for part in image_parts)


def _parse_image_name(image: str) -> str:
    """Return the last component of the image's path, without the tag and the digest."""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[0]


def _split_name(name: str) -> list[str]:
    """Split a name into lowercase words. For example, "zkServer" becomes zk and server."""
    name = _ZOOKEEPER_PATTERN.sub("-zookeeper-", name)
    name = _CAMEL_CASE_PATTERN.sub("-", name)
    return _WORD_PATTERN.findall(name.lower())


def _is_companion(parts: Sequence[str]) -> bool:
    """Return whether a name belongs to an exporter, a console, ClickHouse Keeper or the like ("zookeeper-exporter")."""
    if "keeper" in parts or "exporter" in parts:
        return True
    if "clickhouse" in parts and _ZOOKEEPER_WORDS.isdisjoint(parts):
        return True

    zookeeper_indexes = [index for index, part in enumerate(parts) if part in _ZOOKEEPER_WORDS]
    if not zookeeper_indexes:
        return False
    later_parts = parts[zookeeper_indexes[-1] + 1 :]
    return any(part.endswith(_COMPANION_WORDS) for part in later_parts)  # "webui" matches "ui"


def _starts_server(program: Program) -> bool:
    name = program.name
    operands = _get_first_operands(program.arguments)
    if _is_main_class(name):
        return True
    if name in _LAUNCHERS and operands and _is_main_class(operands[0]):
        return True
    if name in _SERVICE_OPERANDS:
        services = [operand.lower() for operand in operands if operand not in _START_VERBS]
        return bool(services) and services[0] in _SERVICE_OPERANDS[name] and _NON_START_ARGUMENTS.isdisjoint(operands)

    first_arguments = (*program.arguments[:1], *operands[:1])
    return _is_start_script(program) and _NON_START_ARGUMENTS.isdisjoint(first_arguments)


def _is_main_class(qualified_name: str) -> bool:
    return qualified_name.rpartition(".")[2] in _MAIN_CLASSES


def _is_start_script(program: Program) -> bool:
    """Return whether the program is named like a start script, and its name or directory mentions ZooKeeper."""
    parts = [part for part in _split_name(program.name) if not part.isdecimal()]
    other_words = set(parts) - _ZOOKEEPER_WORDS
    if not parts or not other_words.issubset(_START_SCRIPT_WORDS):
        return False
    names_zookeeper = parts != ["zk"] and not _ZOOKEEPER_WORDS.isdisjoint(parts)
    return names_zookeeper or _is_in_zookeeper_dir(program.path)


def _get_first_operands(arguments: Sequence[str]) -> list[str]:
    """Return the first two arguments that are not options."""
    operands: list[str] = []
    is_option_value = False
    for argument in arguments:
        if not is_option_value and not argument.startswith("-"):
            operands.append(argument)
        is_option_value = argument in _VALUE_OPTIONS
        if len(operands) == 2:
            break
    return operands


def _is_in_zookeeper_dir(path: str) -> bool:
    """Return whether a script with a generic name, such as run.sh, is in a ZooKeeper directory."""
    folders = [folder for folder in path.split("/")[:-1] if folder not in _GENERIC_DIRS]
    parts = _split_name(folders[-1]) if folders else []
    return not _ZOOKEEPER_WORDS.isdisjoint(parts) and not _is_companion(parts)


def _find_non_server_program(programs: Sequence[Program]) -> str:
    """Return the name of a client or another product that the command runs instead of a server, or ""."""
    names = [program.name for program in programs if program.name not in _IDLE_PROGRAMS]
    for name in names:
        if "clickhouse" in _split_name(name):
            return name
    if names and all(_is_companion(_split_name(name)) for name in names):
        return names[0]
    return ""
