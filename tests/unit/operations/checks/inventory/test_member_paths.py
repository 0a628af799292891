"""Tests for locating a member's configuration files and data directories."""

import pytest

from tests.unit.operations.checks.builders import COMMAND, PS_OUTPUT, ZOO_CFG, make_ensemble
from tests.unit.operations.checks.manifest_inventory import MAIN_CLASS
from zktui.core.kube.objects import Container, PodSpec
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.member_paths import MemberPaths, find_member_paths

DATA_DIR = "/var/lib/zookeeper/data"
CONFIG_FILE = "/opt/zookeeper/conf/zoo.cfg"
DYNAMIC_CONFIG_FILE = f"{CONFIG_FILE}.dynamic"
OFFICIAL_CONF_REPLY = "clientPort=2181\ndataDir=/data/version-2\ndataLogDir=/datalog/version-2\nserverId=1\n"


def make_official_ensemble(*env: tuple[str, str]) -> Ensemble:
    """Return an ensemble that runs the official image without a custom command."""
    return make_ensemble(template=PodSpec(containers=(Container("zookeeper", "zookeeper:3.9", (), env=env),)))


def test_zoo_cfg_takes_precedence() -> None:
    paths = find_member_paths(make_ensemble(), "dataDir=/elsewhere/version-2\n", PS_OUTPUT, ZOO_CFG)
    security_file, class_path = "/opt/scripts/dns.security", ("/opt/zookeeper/conf",)
    assert paths == MemberPaths(
        CONFIG_FILE,
        DATA_DIR,
        f"{DATA_DIR}/log",
        security_file=security_file,
        dynamic_config_file=DYNAMIC_CONFIG_FILE,
        class_path_dirs=class_path,
    )
    assert paths.config_dir == "/opt/zookeeper/conf"


def test_paths_fall_back_to_command_flags() -> None:
    assert COMMAND[0] == "sh"
    assert find_member_paths(make_ensemble()) == MemberPaths(
        CONFIG_FILE, DATA_DIR, f"{DATA_DIR}/log", dynamic_config_file=DYNAMIC_CONFIG_FILE
    )


def test_paths_fall_back_to_conf_reply() -> None:
    assert find_member_paths(make_official_ensemble(), OFFICIAL_CONF_REPLY) == MemberPaths("", "/data", "/datalog")


@pytest.mark.parametrize("name", ["ZOOCFGDIR", "ZOO_CONF_DIR"])
def test_config_dir_comes_from_environment(name: str) -> None:
    assert find_member_paths(make_official_ensemble((name, "/conf"))).config_file == "/conf/zoo.cfg"


def make_ps_line(command: str) -> str:
    """Return the line that `ps -ef` prints for the command."""
    return f"zookeep+      7       1  1 20:00 ?        00:00:09 {command}\n"


def test_config_paths_come_from_process_arguments() -> None:
    process = (
        "java -Dlogback.configurationFile=/etc/zk/logback.xml -cp x "
        "org.apache.zookeeper.server.quorum.QuorumPeerMain /etc/zk/server.cfg"
    )
    paths = find_member_paths(make_official_ensemble(("ZOOCFGDIR", "/conf")), processes=make_ps_line(process))
    assert (paths.config_file, paths.log_config_file) == ("/etc/zk/server.cfg", "/etc/zk/logback.xml")


def test_log4j_config_path_comes_from_file_url() -> None:
    process = "java -Dlog4j.configuration=file:/conf/log4j.properties a.QuorumPeerMain /conf/zoo.cfg"
    paths = find_member_paths(make_official_ensemble(), processes=make_ps_line(process))
    assert paths.log_config_file == "/conf/log4j.properties"


def test_config_files_of_other_processes_are_ignored() -> None:
    processes = make_ps_line("sh -c start --file=/tmp/a.cfg") + make_ps_line("vi /conf/other.cfg")
    assert find_member_paths(make_official_ensemble(), processes=processes) == MemberPaths()


def test_data_log_dir_defaults_to_data_dir() -> None:
    paths = find_member_paths(
        make_official_ensemble(),
        "dataDir=/real/data/version-2\ndataLogDir=/real/data/version-2\n",
        "",
        "dataDir=/data/\n",
    )
    assert (paths.data_dir, paths.data_log_dir) == ("/data", "/data")


def test_dynamic_config_file_comes_from_zoo_cfg() -> None:
    paths = find_member_paths(
        make_ensemble(), config_text="dataDir=/data\ndynamicConfigFile=/conf/zoo.cfg.dynamic.100000000\n"
    )
    assert paths.dynamic_config_file == "/conf/zoo.cfg.dynamic.100000000"


def test_paths_are_empty_without_any_source() -> None:
    assert find_member_paths(make_official_ensemble()) == MemberPaths()


@pytest.mark.parametrize(
    ("command", "config_file"),
    [
        (f"java -cp /opt/kafka/bin/../libs/a.jar {MAIN_CLASS} /tmp/zookeeper.properties", "/tmp/zookeeper.properties"),
        (f"/usr/bin/java -cp x {MAIN_CLASS} /stackable/rwconfig/zoo.cfg", "/stackable/rwconfig/zoo.cfg"),
        (
            f"java -cp x {MAIN_CLASS} /opt/bitnami/zookeeper/bin/../conf/zoo.cfg",
            "/opt/bitnami/zookeeper/bin/../conf/zoo.cfg",
        ),
        (f"java -cp x {MAIN_CLASS} /etc/kafka/zookeeper.properties", "/etc/kafka/zookeeper.properties"),
        (f"java -cp x {MAIN_CLASS} /data/conf/zoo.cfg", "/data/conf/zoo.cfg"),
        (f"java -cp x {MAIN_CLASS} /pulsar/conf/zookeeper.conf", "/pulsar/conf/zookeeper.conf"),
        ("java org.apache.pulsar.zookeeper.ZooKeeperStarter conf/zookeeper.conf", "/proc/7/cwd/conf/zookeeper.conf"),
        (f"java -cp x {MAIN_CLASS}", ""),
    ],
)
def test_config_file_is_found_for_common_images(command: str, config_file: str) -> None:
    assert find_member_paths(make_official_ensemble(), processes=make_ps_line(command)).config_file == config_file


def test_class_path_keeps_only_absolute_directories() -> None:
    paths = find_member_paths(
        make_official_ensemble(),
        processes=make_ps_line(f"java -cp /a/lib/*:/conf/:/b.jar:classes:/more {MAIN_CLASS} /x/zoo.cfg"),
    )
    assert paths.class_path_dirs == ("/conf", "/more")
