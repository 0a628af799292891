"""Where a server's logging is set, when that is not beside its configuration."""

from __future__ import annotations

from collections.abc import AsyncIterator

from tests.unit.core.builders import pod
from tests.unit.operations.checks.inventories import ran
from zktui.core.interfaces import LogBatch
from zktui.core.kube.objects import PodKey
from zktui.core.log_buffer import LogCursor, LogLine
from zktui.operations.checks.inventory.log_files import (
    build_class_path_commands,
    build_log_config_commands,
    read_log_tails,
    with_class_path_config,
)
from zktui.operations.checks.inventory.member_paths import MemberPaths
from zktui.operations.checks.inventory.model import ContainerInspection

MISSING = ran(code=1, err="No such file or directory")


def test_the_file_that_the_process_names_and_those_beside_its_configuration() -> None:
    found = build_log_config_commands(MemberPaths("/conf/zoo.cfg", log_config_file="/etc/kafka/log4j.properties"))
    assert found == {
        "logback.xml": ("cat", "/conf/logback.xml"),
        "log4j.properties": ("cat", "/etc/kafka/log4j.properties"),
    }
    assert build_log_config_commands(MemberPaths()) == {}


def test_the_first_file_of_the_class_path_counts() -> None:
    inside = ContainerInspection(
        {"logback.xml": MISSING}, MemberPaths("/data/conf/zoo.cfg", class_path_dirs=("/data/conf", "/a", "/b"))
    )
    asked = build_class_path_commands(inside)
    assert [command[1] for command in asked.values()] == [
        "/a/logback.xml",
        "/a/log4j.properties",
        "/a/log4j2.xml",
        "/a/log4j2.properties",
        "/b/logback.xml",
        "/b/log4j.properties",
        "/b/log4j2.xml",
        "/b/log4j2.properties",
    ]
    found = dict(zip(asked, (*[MISSING] * 4, ran("<b/>"), ran("b"), *[MISSING] * 2), strict=True))
    assert with_class_path_config(inside, found).get_output("logback.xml").value == "<b/>"
    assert build_class_path_commands(with_class_path_config(inside, found)) == {}


class Logs:
    """One pod's log has some lines and goes on for ever; another's can't be read."""

    async def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncIterator[LogBatch]:
        if pod.name == "zk-1":
            yield LogBatch((), None, "not permitted")
            return
        for _ in range(tail):
            yield LogBatch((LogLine(pod.name, pod.uid, "", "a line"),), None)


async def test_the_last_lines() -> None:
    found = await read_log_tails(Logs(), [(pod("zk-0"), "zookeeper"), (pod("zk-1"), "zookeeper")])
    assert found["zk-0"].value == ("a line",) * 300
    assert (found["zk-1"].value, found["zk-1"].reason) == (None, "its log: not permitted")
