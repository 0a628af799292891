"""Which containers are ZooKeeper servers, by what they run, however image and command are written."""

from __future__ import annotations

import random
import time

import pytest

from zktui.core.discovery.detect import detect_server_container, is_idle_container
from zktui.core.kube.objects import Container

PORTS = (("client", 2181), ("server", 2888), ("leader-election", 3888))
PULSAR = """
bin/apply-config-from-env.py conf/zookeeper.conf;
bin/generate-zookeeper-config.sh conf/zookeeper.conf;
OPTS="${OPTS} -Dlog4j2.formatMsgNoLookups=true" exec bin/pulsar zookeeper;
"""
BROKER = """
bin/apply-config-from-env.py conf/broker.conf;
until timeout 15 bin/pulsar zookeeper-shell -server pulsar-zookeeper:2181 get /admin/clusters/pulsar; do
  echo "waiting for zookeeper"; sleep 1;
done;
cat conf/pulsar_env.sh; OPTS="${OPTS} -Dx=y" exec bin/pulsar broker;
"""
STACKABLE = """prepare_signal_handlers()
{
    unset term_child_pid
    trap 'handle_term_signal' TERM
}
rm -f /stackable/log/_vector/shutdown
prepare_signal_handlers
bin/zkServer.sh start-foreground /stackable/rwconfig/zoo.cfg &
wait_for_termination $!
"""
WRITES_A_FILE = """cat > /tmp/start <<'EOT'
zkServer.sh start-foreground
EOT
exec bin/worker --to zookeeper://zk:2181"""
NIFI = """prop_replace 'nifi.zookeeper.connect.string' "zookeeper:2181"
exec bin/nifi.sh run"""
JVM = ("java", "-Xmx512m", "-cp", "/apache-zookeeper/lib/*:/conf", "-Dzookeeper.log.dir=/logs")

IMAGES = [
    "zookeeper",
    "zookeeper:3.9",
    "ghcr.io/acme/zookeeper-operator/zookeeper:0.2.15",
    "registry:5000/backup/zookeeper",
    "registry/zookeeper:3.8-kafka",
    "registry/kafka/zookeeper@sha256:0123",
    "registry.k8s.io/kubernetes-zookeeper:1.0-3.4.10",
    "confluentinc/cp-zookeeper:7.6.0",
    "acme/clickhouse-zookeeper:3.8",
    "acme/kafka-zookeeper",
    "acme/zk",
    "acme/zoo-keeper",
]
COMMANDS = [
    ("/opt/kafka/bin/zookeeper-server-start.sh", "config/zookeeper.properties"),
    ("/opt/kafka/zookeeper_run.sh",),
    ("bin/pulsar", "zookeeper"),
    ("sh", "-c", PULSAR),
    ("/bin/bash", "-x", "-euo", "pipefail", "-c", STACKABLE),
    ("start-zookeeper", "--servers=3"),
    ("zkServer.sh", "--config", "/conf", "start-foreground"),
    ("/usr/local/bin/zookeeperStart.sh",),
    ("/opt/bitnami/scripts/zookeeper/entrypoint.sh", "/opt/bitnami/scripts/zookeeper/run.sh"),
    ("gosu", "zookeeper", "zkServer.sh", "start-foreground"),
    ("sh", "-c", 'exec "$@"', "--", "zkServer.sh", "start-foreground"),
    ("su", "zookeeper", "-c", "exec zkServer.sh start-foreground"),
    (*JVM, "org.apache.zookeeper.server.quorum.QuorumPeerMain", "/conf/zoo.cfg"),
    (*JVM, "org.apache.zookeeper.server.ZooKeeperServerMain", "2181", "/data"),
    ("bin/kafka-run-class.sh", "-name", "zookeeper", "org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg"),
    ("bash", "-c", 'exec "$JAVA" -cp "$CLASSPATH" org.apache.zookeeper.server.quorum.QuorumPeerMain "$ZOOCFG"'),
    ("bash", "-c", "cd /opt && ${JAVA_HOME}/bin/java org.apache.zookeeper.server.quorum.QuorumPeerMain zoo.cfg"),
    ("java", "-jar", "/opt/zookeeper-3.4.14.jar", "zoo.cfg"),
    ("hbase", "zookeeper", "start"),
]
OTHERS = [
    ("apachepulsar/pulsar", ("sh", "-c", BROKER)),
    ("apachepulsar/pulsar", ("bin/pulsar", "zookeeper-shell", "-server", "zookeeper")),
    ("apachepinot/pinot", ("bin/pinot-admin.sh", "StartServer", "-zkAddress", "zookeeper:2181")),
    ("apache/nifi", ("bash", "-ce", NIFI)),
    ("apache/kafka", ("kafka-server-start.sh", "server.properties", "--override", "zookeeper.connect=zookeeper:2181")),
    ("acme/worker", ("bin/worker", "--to", "zookeeper://zookeeper:2181/x")),
    ("acme/worker", ("sh", "-c", WRITES_A_FILE)),
    ("acme/worker", ("sh", "-c", "until zkServer.sh status; do sleep 1; done; exec worker  # then zkServer.sh start")),
    ("acme/worker", ("wait-for-zookeeper.sh", "--", "worker")),
    ("acme/worker", ("gosu", "zookeeper", "worker")),
    ("acme/worker", ("pgrep", "-f", "org.apache.zookeeper.server.quorum.QuorumPeerMain")),
    ("acme/worker", (*JVM, "com.acme.Worker", "org.apache.zookeeper.server.quorum.QuorumPeerMain")),
    ("clickhouse/clickhouse-keeper:24", ()),
    ("clickhouse/clickhouse-server", ("clickhouse", "keeper", "--config", "/etc/zookeeper.xml")),
    ("acme/zookeeper:24", ("clickhouse-keeper", "--config-file=/etc/keeper.xml")),
    ("acme/zookeeper-clickhouse-keeper", ()),
    ("acme/zookeeper-exporter:1", ("zookeeper_exporter", "--zk-hosts=zookeeper:2181")),
    ("acme/zookeeper/exporter", ()),
    ("elkozmon/zoonavigator:1.1", ()),
    ("acme/zkui", ()),
    ("pravega/zookeeper-operator:0.2.15", ("zookeeper-operator",)),
    ("acme/zookeeper-backup", ()),
    ("acme/zk-web:1", ()),
    ("apache/bookkeeper", ("bin/bookkeeper", "bookie")),
    ("strimzi/kafka", ("/opt/stunnel/zookeeper_stunnel_run.sh",)),
    ("strimzi/kafka", ("/opt/kafka/kafka_run.sh",)),
    ("acme/kafka", ("kafka-topics.sh", "--zookeeper", "zookeeper:2181", "--list")),
    ("acme/worker", ("sh", "-c", "until echo ruok | nc zookeeper 2181; do sleep 1; done; exec ./start.sh")),
    ("zookeeper:3.9", ("zkCli.sh", "-server", "zookeeper:2181")),
    ("zookeeper:3.9", ("sh", "-c", "while true; do zkCli.sh ls /; sleep 60; done")),
    ("", ()),
]


def found(image: str, command: tuple[str, ...] = ()) -> bool:
    return detect_server_container([Container("main", image, command)], {}) is not None


@pytest.mark.parametrize("image", IMAGES)
def test_a_server_by_its_images_own_name(image: str) -> None:
    assert found(image)


@pytest.mark.parametrize("command", COMMANDS)
def test_a_server_by_the_program_that_it_starts(command: tuple[str, ...]) -> None:
    assert found("quay.io/strimzi/kafka:0.45.0-kafka-3.9.0", command)


@pytest.mark.parametrize(("image", "command"), OTHERS)
def test_what_only_speaks_of_zookeeper_is_none(image: str, command: tuple[str, ...]) -> None:
    assert not found(image, command)


@pytest.mark.parametrize("image", ["acme/clickhouse-keeper", "acme/clickhouse-server", "acme/zookeeper-exporter"])
def test_neither_ports_nor_labels_make_a_server_of_them(image: str) -> None:
    container = Container("zookeeper", image, ports=PORTS)
    assert detect_server_container([container], {"app": "zookeeper"}) is None


def test_it_says_why() -> None:
    server = Container("zk", "acme/kafka:3", ("sh", "-c", "exec bin/zookeeper-server-start.sh zoo.cfg"), PORTS)
    what = detect_server_container([Container("metrics", "acme/zookeeper-exporter"), server], {"app": "zk"})
    assert what is not None and what.container == server
    assert what.evidence == (
        "command runs bin/zookeeper-server-start.sh zoo.cfg",
        "ports 2888 and 3888",
        "port 2181",
        "label app=zk",
    )


# --- properties, by seeded chance -------------------------------------------------------------------------------------

WORDS = [
    "zookeeper",
    "kafka",
    "operator",
    "exporter",
    "backup",
    "zk",
    "server",
    "keeper",
    "clickhouse",
    "a",
    "x_y",
    "3.9",
]


def anywhere(rng: random.Random, image: str) -> str:
    """The same image from another registry, with another tag or digest: both may say anything."""
    name = image.partition("@")[0].rpartition("/")[2].partition(":")[0]
    folders = [f"{rng.choice(WORDS)}.io:5000", *rng.choices(WORDS, k=rng.randrange(3))][rng.randrange(2) :]
    tag = f":{rng.choice(WORDS)}-{rng.choice(WORDS)}" if rng.random() < 0.5 else ""
    digest = f"@sha256:{rng.randrange(16**8):08x}" if rng.random() < 0.3 else ""
    return "/".join([*folders, name]) + tag + digest


@pytest.mark.parametrize("seed", range(200))
def test_registry_tag_and_digest_say_nothing(seed: int) -> None:
    rng = random.Random(seed)
    assert found(anywhere(rng, rng.choice(IMAGES)))
    image, command = rng.choice([each for each in OTHERS if each[0]])
    other = anywhere(rng, image)
    assert not found(other, command), (other, command)


def wrapped(rng: random.Random, command: tuple[str, ...]) -> tuple[str, ...]:
    """The same program behind what people put before one."""

    def quoted(word: str) -> str:
        return "'" + word.replace("'", "'\\''") + "'"

    line = " ".join(quoted(word) for word in command)
    match rng.randrange(7):
        case 0:
            return ("/bin/sh", "-ec", f"set -x; export ZK=zookeeper\nexec {line}")
        case 1:
            return ("env", "ZOO=1", "nice", "-n", "5", *command)
        case 2:
            return ("/sbin/tini", "-g", "--", *command)
        case 3:
            return ("bash", "-lc", f"if true; then {line} & wait; fi")
        case 4:
            return ("sh", "-c", f"cat <<-END >x\n\tzookeeper zkServer.sh\n\tEND\nX=1 {line} >/dev/null 2>&1")
        case 5:
            return ("timeout", "-k", "5", "100", *command)
        case _:
            return ("/docker-entrypoint.sh", *command)


@pytest.mark.parametrize("seed", range(300))
def test_shells_and_wrappers_change_nothing(seed: int) -> None:
    rng = random.Random(seed)
    server, (image, other) = rng.choice(COMMANDS), rng.choice([each for each in OTHERS if each[1]])
    for _ in range(rng.randrange(1, 4)):
        server, other = wrapped(rng, server), wrapped(rng, other)
    assert found("acme/thing", server), server
    assert not found(image, other), other


@pytest.mark.parametrize("seed", range(300))
def test_it_never_raises(seed: int) -> None:
    rng = random.Random(seed)
    pieces = [
        *"'\"\\`$(){};&|#<>=-@:/. \n\t\0é",
        "<<EOF",
        "sh",
        "-c",
        "java",
        "-jar",
        "exec",
        "env",
        "zkServer.sh",
        "su",
    ]
    command = tuple("".join(rng.choices(pieces, k=rng.randrange(12))) for _ in range(rng.randrange(8)))
    detect_server_container([Container("", "".join(rng.choices([*pieces, *WORDS], k=5)), command)], {})


HOSTILE = [
    "'",
    '"',
    '\\"',
    "'\"",
    "`",
    "<<E\n",
    "<<E <<F\n",
    "exec ",
    "sh -c ",
    "env A=1 ",
    "$@ ",
    "zk",
    "kafka",
    "\\\n",
]


@pytest.mark.parametrize("piece", HOSTILE)
def test_a_long_text_takes_no_more_than_its_length(piece: str) -> None:
    """Quadratic would be a minute or more."""
    text = piece * (400_000 // len(piece))
    words = tuple(piece.split() or [piece]) * 50_000
    begun = time.process_time()
    found("a", ("sh", "-c", text, "-", *words))
    found("a", ("sh", "-c", text + "zookeeper"))
    found("a", words)
    found(text, (text,))
    assert time.process_time() - begun < 6


@pytest.mark.parametrize(
    ("command", "sleeps"),
    [
        (("sleep", "86400"), True),
        (("sh", "-c", "trap exit TERM; while true; do sleep 1; done"), True),
        ((), False),
        (("zkServer.sh", "start-foreground"), False),
        (("sh", "-c", "sleep 5; exec zkServer.sh start-foreground"), False),
    ],
)
def test_a_container_that_only_sleeps_runs_no_server(command: tuple[str, ...], sleeps: bool) -> None:
    assert is_idle_container(Container("c", "zookeeper:3.9", command)) is sleeps
