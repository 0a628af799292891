"""Everything that reads zoo.cfg agrees, however the file is written."""

import random
import subprocess
import sys

import pytest

from zktui.clients.zookeeper.admin.parsers import parse_config
from zktui.clients.zookeeper.connection.max_connections import parse_config_limit
from zktui.core.discovery.client_ports import parse_listen_ports
from zktui.core.discovery.data_volumes import parse_data_dirs
from zktui.core.zookeeper.config_file import find_dynamic_file
from zktui.core.zookeeper.timing import parse_timing
from zktui.core.zookeeper.types import DataDirs
from zktui.operations.checks.rules.configuration import parse_settings
from zktui.operations.checks.rules.discovery import parse_peers
from zktui.util.java_properties import parse_properties

SETTINGS = {
    "tickTime": "1500",
    "clientPort": "2191",
    "maxClientCnxns": "12",
    "dataDir": "/var/zk",
    "dynamicConfigFile": "/conf/dynamic",
    "server.1": "zk-0.zk-hs:2888:3888",
}


def write_config(rng):
    lines = []
    for key, value in SETTINGS.items():
        separator = rng.choice(["=", " = ", ":", ": ", " ", "\t", "=\\\n   "])
        written = value.replace(":", rng.choice([":", "\\:"]))
        lines += [f"{key}=7", f"{rng.choice(['', '  '])}{key}{separator}{written} ", f"{rng.choice('#!')} {key}=9"]
    return rng.choice(["\n", "\r\n"]).join(lines) + "\n"


@pytest.mark.parametrize("seed", range(30))
def test_every_reader_sees_the_same_settings(seed):
    text = write_config(random.Random(seed))
    assert parse_settings(text) == SETTINGS
    assert parse_timing(text).tick_time == 1500
    assert parse_listen_ports(text).client == 2191
    assert parse_config_limit(text) == 12
    assert parse_data_dirs(text) == DataDirs("/var/zk", "/var/zk")
    assert find_dynamic_file(text) == "/conf/dynamic"
    assert parse_peers(text) == {1: (("zk-0.zk-hs", "2888"),)}
    assert [server.host for server in parse_config(text).servers] == ["zk-0.zk-hs"]


def test_any_text_gives_settings_that_can_be_printed():
    rng = random.Random(84)
    for _ in range(2000):
        text = "".join(rng.choices(["\\", "u", "\\u", "d800", "0", "=", " ", "\n", "\r", "#", "a"], k=12))
        assert parse_properties(f"first=1\n{text}")["first"] == "1"
        "".join(parse_properties(text).values()).encode()


def test_reading_loads_no_xml_parser():
    code = "import sys, zktui.util.java_properties as p; print(p.parse_properties('a=b'), 'xml' in sys.modules)"
    assert subprocess.check_output([sys.executable, "-c", code], text=True) == "{'a': 'b'} False\n"
