"""Tests for detecting ZooKeeper server containers by image and command, in their many spellings."""

import random
import time

import pytest

from zktui.core.discovery.detect import detect_server_container, is_idle_container
from zktui.core.kube.objects import Container

PORTS = (("client", 2181), ("server", 2888), ("leader-election", 3888))
PULSAR_ZOOKEEPER_SCRIPT = """
bin/apply-config-from-env.py conf/zookeeper.conf;
bin/generate-zookeeper-config.sh conf/zookeeper.conf;
OPTS="${OPTS} -Dlog4j2.formatMsgNoLookups=true" exec bin/pulsar zookeeper;
"""
PULSAR_BROKER_SCRIPT = """
bin/apply-config-from-env.py conf/broker.conf;
until timeout 15 bin/pulsar zookeeper-shell -server pulsar-zookeeper:2181 get /admin/clusters/pulsar; do
  echo "waiting for zookeeper"; sleep 1;
done;
cat conf/pulsar_env.sh; OPTS="${OPTS} -Dx=y" exec bin/pulsar broker;
"""
STACKABLE_SCRIPT = """prepare_signal_handlers()
{
    unset term_child_pid
    trap 'handle_term_signal' TERM
}
rm -f /stackable/log/_vector/shutdown
prepare_signal_handlers
bin/zkServer.sh start-foreground /stackable/rwconfig/zoo.cfg &
wait_for_termination $!
"""
HEREDOC_SCRIPT = """cat > /tmp/start <<'EOT'
zkServer.sh start-foreground
EOT
exec bin/worker --to zookeeper://zk:2181"""
NIFI_SCRIPT = """prop_replace 'nifi.zookeeper.connect.string' "zookeeper:2181"
exec bin/nifi.sh run"""
JAVA_COMMAND = ("java", "-Xmx512m", "-cp", "/apache-zookeeper/lib/*:/conf", "-Dzookeeper.log.dir=/logs")

SERVER_IMAGES = [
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
SERVER_COMMANDS = [
    ("/opt/kafka/bin/zookeeper-server-start.sh", "config/zookeeper.properties"),
    ("/opt/kafka/zookeeper_run.sh",),
    ("bin/pulsar", "zookeeper"),
    ("sh", "-c", PULSAR_ZOOKEEPER_SCRIPT),
    ("/bin/bash", "-x", "-euo", "pipefail", "-c", STACKABLE_SCRIPT),
    ("start-zookeeper", "--servers=3"),
    ("zkServer.sh", "--config", "/conf", "start-foreground"),
    ("/usr/local/bin/zookeeperStart.sh",),
    ("/opt/bitnami/scripts/zookeeper/entrypoint.sh", "/opt/bitnami/scripts/zookeeper/run.sh"),
    ("gosu", "zookeeper", "zkServer.sh", "start-foreground"),
    ("sh", "-c", 'exec "$@"', "--", "zkServer.sh", "start-foreground"),
    ("su", "zookeeper", "-c", "exec zkServer.sh start-foreground"),
    (*JAVA_COMMAND, "org.apache.zookeeper.server.quorum.QuorumPeerMain", "/conf/zoo.cfg"),
    (*JAVA_COMMAND, "org.apache.zookeeper.server.ZooKeeperServerMain", "2181", "/data"),
    ("bin/kafka-run-class.sh", "-name", "zookeeper", "org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg"),
    ("bash", "-c", 'exec "$JAVA" -cp "$CLASSPATH" org.apache.zookeeper.server.quorum.QuorumPeerMain "$ZOOCFG"'),
    ("bash", "-c", "cd /opt && ${JAVA_HOME}/bin/java org.apache.zookeeper.server.quorum.QuorumPeerMain zoo.cfg"),
    ("java", "-jar", "/opt/zookeeper-3.4.14.jar", "zoo.cfg"),
    ("hbase", "zookeeper", "start"),
]
NON_SERVERS = [
    ("apachepulsar/pulsar", ("sh", "-c", PULSAR_BROKER_SCRIPT)),
    ("apachepulsar/pulsar", ("bin/pulsar", "zookeeper-shell", "-server", "zookeeper")),
    ("apachepinot/pinot", ("bin/pinot-admin.sh", "StartServer", "-zkAddress", "zookeeper:2181")),
    ("apache/nifi", ("bash", "-ce", NIFI_SCRIPT)),
    ("apache/kafka", ("kafka-server-start.sh", "server.properties", "--override", "zookeeper.connect=zookeeper:2181")),
    ("acme/worker", ("bin/worker", "--to", "zookeeper://zookeeper:2181/x")),
    ("acme/worker", ("sh", "-c", HEREDOC_SCRIPT)),
    ("acme/worker", ("sh", "-c", "until zkServer.sh status; do sleep 1; done; exec worker  # then zkServer.sh start")),
    ("acme/worker", ("wait-for-zookeeper.sh", "--", "worker")),
    ("acme/worker", ("gosu", "zookeeper", "worker")),
    ("acme/worker", ("pgrep", "-f", "org.apache.zookeeper.server.quorum.QuorumPeerMain")),
    ("acme/worker", (*JAVA_COMMAND, "com.acme.Worker", "org.apache.zookeeper.server.quorum.QuorumPeerMain")),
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


def is_detected(image: str, command: tuple[str, ...] = ()) -> bool:
    return detect_server_container([Container("main", image, command)], {}) is not None


@pytest.mark.parametrize("image", SERVER_IMAGES)
def test_server_is_detected_by_image_name(image: str) -> None:
    assert is_detected(image)


@pytest.mark.parametrize("command", SERVER_COMMANDS)
def test_server_is_detected_by_command(command: tuple[str, ...]) -> None:
    assert is_detected("quay.io/strimzi/kafka:0.45.0-kafka-3.9.0", command)


@pytest.mark.parametrize(("image", "command"), NON_SERVERS)
def test_container_that_only_mentions_zookeeper_is_not_detected(image: str, command: tuple[str, ...]) -> None:
    assert not is_detected(image, command)


@pytest.mark.parametrize("image", ["acme/clickhouse-keeper", "acme/clickhouse-server", "acme/zookeeper-exporter"])
def test_ports_and_labels_do_not_override_non_server_image(image: str) -> None:
    container = Container("zookeeper", image, ports=PORTS)
    assert detect_server_container([container], {"app": "zookeeper"}) is None


def test_detection_lists_evidence() -> None:
    server = Container("zk", "acme/kafka:3", ("sh", "-c", "exec bin/zookeeper-server-start.sh zoo.cfg"), PORTS)
    detected = detect_server_container([Container("metrics", "acme/zookeeper-exporter"), server], {"app": "zk"})
    assert detected is not None and detected.container == server
    assert detected.evidence == (
        "command runs bin/zookeeper-server-start.sh zoo.cfg",
        "ports 2888 and 3888",
        "port 2181",
        "label app=zk",
    )


# --- seeded property tests ---

NAME_PARTS = [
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


def randomize_image(rng: random.Random, image: str) -> str:
    """Return the same image name with a random registry, tag and digest, which may contain misleading words."""
    name = image.partition("@")[0].rpartition("/")[2].partition(":")[0]
    path_parts = [f"{rng.choice(NAME_PARTS)}.io:5000", *rng.choices(NAME_PARTS, k=rng.randrange(3))][rng.randrange(2) :]
    tag = f":{rng.choice(NAME_PARTS)}-{rng.choice(NAME_PARTS)}" if rng.random() < 0.5 else ""
    digest = f"@sha256:{rng.randrange(16**8):08x}" if rng.random() < 0.3 else ""
    return "/".join([*path_parts, name]) + tag + digest


@pytest.mark.parametrize("seed", range(200))
def test_registry_tag_and_digest_do_not_affect_detection(seed: int) -> None:
    rng = random.Random(seed)
    assert is_detected(randomize_image(rng, rng.choice(SERVER_IMAGES)))
    image, command = rng.choice([case for case in NON_SERVERS if case[0]])
    randomized = randomize_image(rng, image)
    assert not is_detected(randomized, command), (randomized, command)


def wrap_command(rng: random.Random, command: tuple[str, ...]) -> tuple[str, ...]:
    """Return the command behind a randomly chosen shell or wrapper program."""

    def quote(word: str) -> str:
        return "'" + word.replace("'", "'\\''") + "'"

    line = " ".join(quote(word) for word in command)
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
def test_shells_and_wrappers_do_not_affect_detection(seed: int) -> None:
    rng = random.Random(seed)
    server, (image, non_server) = rng.choice(SERVER_COMMANDS), rng.choice([case for case in NON_SERVERS if case[1]])
    for _ in range(rng.randrange(1, 4)):
        server, non_server = wrap_command(rng, server), wrap_command(rng, non_server)
    assert is_detected("acme/thing", server), server
    assert not is_detected(image, non_server), non_server


@pytest.mark.parametrize("seed", range(300))
def test_detection_never_raises_on_random_input(seed: int) -> None:
    rng = random.Random(seed)
    fragments = [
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
    command = tuple("".join(rng.choices(fragments, k=rng.randrange(12))) for _ in range(rng.randrange(8)))
    detect_server_container([Container("", "".join(rng.choices([*fragments, *NAME_PARTS], k=5)), command)], {})


PATHOLOGICAL_FRAGMENTS = [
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


@pytest.mark.slow
@pytest.mark.parametrize("fragment", PATHOLOGICAL_FRAGMENTS)
def test_detection_takes_linear_time(fragment: str) -> None:
    """Quadratic time would take a minute or more."""
    text = fragment * (400_000 // len(fragment))
    argv = tuple(fragment.split() or [fragment]) * 50_000
    start = time.process_time()
    is_detected("a", ("sh", "-c", text, "-", *argv))
    is_detected("a", ("sh", "-c", text + "zookeeper"))
    is_detected("a", argv)
    is_detected(text, (text,))
    assert time.process_time() - start < 6


@pytest.mark.parametrize(
    ("command", "idle"),
    [
        (("sleep", "86400"), True),
        (("sh", "-c", "trap exit TERM; while true; do sleep 1; done"), True),
        ((), False),
        (("zkServer.sh", "start-foreground"), False),
        (("sh", "-c", "sleep 5; exec zkServer.sh start-foreground"), False),
    ],
)
def test_container_that_only_sleeps_is_idle(command: tuple[str, ...], idle: bool) -> None:
    assert is_idle_container(Container("c", "zookeeper:3.9", command)) is idle
