from __future__ import annotations

import pytest

from tests.unit.operations.checks.inventories import COMMAND, PS, ZOO_CFG, ensemble
from zktui.core.kube.objects import Container, PodSpec
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.member_paths import MemberPaths, find_member_paths

DATA = "/var/lib/zookeeper/data"
CFG = "/opt/zookeeper/conf/zoo.cfg"
DYNAMIC = f"{CFG}.dynamic"
OFFICIAL_CONF = "clientPort=2181\ndataDir=/data/version-2\ndataLogDir=/datalog/version-2\nserverId=1\n"


def plain(*env: tuple[str, str]) -> Ensemble:
    """The official image with no command of its own."""
    return ensemble(template=PodSpec(containers=(Container("zookeeper", "zookeeper:3.9", (), env=env),)))


def test_the_files_own_words_come_first() -> None:
    found = find_member_paths(ensemble(), "dataDir=/elsewhere/version-2\n", PS, ZOO_CFG)
    security, classes = "/opt/scripts/dns.security", ("/opt/zookeeper/conf",)
    assert found == MemberPaths(
        CFG, DATA, f"{DATA}/log", security_file=security, dynamic_config_file=DYNAMIC, class_path_dirs=classes
    )
    assert found.config_dir == "/opt/zookeeper/conf"


def test_then_the_commands_flags() -> None:
    assert COMMAND[0] == "sh"
    assert find_member_paths(ensemble()) == MemberPaths(CFG, DATA, f"{DATA}/log", dynamic_config_file=DYNAMIC)


def test_then_what_the_server_says() -> None:
    assert find_member_paths(plain(), OFFICIAL_CONF) == MemberPaths("", "/data", "/datalog")


@pytest.mark.parametrize("name", ["ZOOCFGDIR", "ZOO_CONF_DIR"])
def test_the_environment_names_the_folder(name: str) -> None:
    assert find_member_paths(plain((name, "/conf"))).config_file == "/conf/zoo.cfg"


def listed(command: str) -> str:
    """As `ps -ef` prints it."""
    return f"zookeep+      7       1  1 20:00 ?        00:00:09 {command}\n"


def test_the_process_names_its_file() -> None:
    process = (
        "java -Dlogback.configurationFile=/etc/zk/logback.xml -cp x "
        "org.apache.zookeeper.server.quorum.QuorumPeerMain /etc/zk/server.cfg"
    )
    found = find_member_paths(plain(("ZOOCFGDIR", "/conf")), processes=listed(process))
    assert (found.config_file, found.log_config_file) == ("/etc/zk/server.cfg", "/etc/zk/logback.xml")


def test_log4j_by_its_address() -> None:
    process = "java -Dlog4j.configuration=file:/conf/log4j.properties a.QuorumPeerMain /conf/zoo.cfg"
    assert find_member_paths(plain(), processes=listed(process)).log_config_file == "/conf/log4j.properties"


def test_another_process_file_is_not_the_servers() -> None:
    processes = listed("sh -c start --file=/tmp/a.cfg") + listed("vi /conf/other.cfg")
    assert find_member_paths(plain(), processes=processes) == MemberPaths()


def test_one_folder_for_both_where_none_is_named() -> None:
    found = find_member_paths(
        plain(), "dataDir=/real/data/version-2\ndataLogDir=/real/data/version-2\n", "", "dataDir=/data/\n"
    )
    assert (found.data_dir, found.data_log_dir) == ("/data", "/data")


def test_the_dynamic_file_that_zoo_cfg_names() -> None:
    found = find_member_paths(
        ensemble(), config_text="dataDir=/data\ndynamicConfigFile=/conf/zoo.cfg.dynamic.100000000\n"
    )
    assert found.dynamic_config_file == "/conf/zoo.cfg.dynamic.100000000"


def test_nobody_tells() -> None:
    assert find_member_paths(plain()) == MemberPaths()


MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain"


@pytest.mark.parametrize(
    ("command", "file"),
    [
        (f"java -cp /opt/kafka/bin/../libs/a.jar {MAIN} /tmp/zookeeper.properties", "/tmp/zookeeper.properties"),
        (f"/usr/bin/java -cp x {MAIN} /stackable/rwconfig/zoo.cfg", "/stackable/rwconfig/zoo.cfg"),
        (f"java -cp x {MAIN} /opt/bitnami/zookeeper/bin/../conf/zoo.cfg", "/opt/bitnami/zookeeper/bin/../conf/zoo.cfg"),
        (f"java -cp x {MAIN} /etc/kafka/zookeeper.properties", "/etc/kafka/zookeeper.properties"),
        (f"java -cp x {MAIN} /data/conf/zoo.cfg", "/data/conf/zoo.cfg"),
        (f"java -cp x {MAIN} /pulsar/conf/zookeeper.conf", "/pulsar/conf/zookeeper.conf"),
        ("java org.apache.pulsar.zookeeper.ZooKeeperStarter conf/zookeeper.conf", "/proc/7/cwd/conf/zookeeper.conf"),
        (f"java -cp x {MAIN}", ""),
    ],
)
def test_the_file_wherever_images_keep_it(command: str, file: str) -> None:
    assert find_member_paths(plain(), processes=listed(command)).config_file == file


def test_folders_of_the_class_path() -> None:
    found = find_member_paths(
        plain(), processes=listed(f"java -cp /a/lib/*:/conf/:/b.jar:classes:/more {MAIN} /x/zoo.cfg")
    )
    assert found.class_path_dirs == ("/conf", "/more")
