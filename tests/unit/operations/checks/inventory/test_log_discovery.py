"""Tests for finding a logging configuration outside the config directory, and for reading log tails."""

import asyncio
from collections.abc import AsyncIterator

from tests.unit.core.builders import make_pod
from tests.unit.operations.checks.builders import make_exec_result
from zktui.core.interfaces import LogBatch
from zktui.core.kube.objects import PodKey
from zktui.core.logs.log_buffer import LogCursor, LogLine
from zktui.operations.checks.inventory import log_discovery
from zktui.operations.checks.inventory.log_discovery import (
    build_class_path_commands,
    build_log_config_commands,
    read_log_tails,
    with_class_path_config,
)
from zktui.operations.checks.inventory.member_paths import MemberPaths
from zktui.operations.checks.inventory.model import ContainerInspection

FILE_MISSING = make_exec_result(code=1, stderr="No such file or directory")


def test_log_config_is_read_from_jvm_property_and_config_dir() -> None:
    commands = build_log_config_commands(MemberPaths("/conf/zoo.cfg", log_config_file="/etc/kafka/log4j.properties"))
    assert commands == {
        "logback.xml": ("cat", "/conf/logback.xml"),
        "log4j.properties": ("cat", "/etc/kafka/log4j.properties"),
    }
    assert build_log_config_commands(MemberPaths()) == {}


def test_first_log_config_on_class_path_wins() -> None:
    inspection = ContainerInspection(
        {"logback.xml": FILE_MISSING}, MemberPaths("/data/conf/zoo.cfg", class_path_dirs=("/data/conf", "/a", "/b"))
    )
    commands = build_class_path_commands(inspection)
    assert [command[1] for command in commands.values()] == [
        "/a/logback.xml",
        "/a/log4j.properties",
        "/a/log4j2.xml",
        "/a/log4j2.properties",
        "/b/logback.xml",
        "/b/log4j.properties",
        "/b/log4j2.xml",
        "/b/log4j2.properties",
    ]
    outcomes = dict(
        zip(
            commands,
            (*[FILE_MISSING] * 4, make_exec_result("<b/>"), make_exec_result("b"), *[FILE_MISSING] * 2),
            strict=True,
        )
    )
    assert with_class_path_config(inspection, outcomes).get_output("logback.xml").value == "<b/>"
    assert build_class_path_commands(with_class_path_config(inspection, outcomes)) == {}


class StubLogReader:
    """A log reader that denies access to zk-1 and yields `tail` lines for any other pod."""

    async def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncIterator[LogBatch]:
        if pod.name == "zk-1":
            yield LogBatch((), None, "not permitted")
            return
        for _ in range(tail):
            yield LogBatch((LogLine(pod.name, pod.uid, "", "a line"),), None)


async def test_read_log_tails_returns_last_lines_or_error() -> None:
    tails = await read_log_tails(StubLogReader(), [(make_pod("zk-0"), "zookeeper"), (make_pod("zk-1"), "zookeeper")])
    assert tails["zk-0"].value == ("a line",) * 300
    assert (tails["zk-1"].value, "not permitted" in tails["zk-1"].reason) == (None, True)


async def test_log_that_times_out_is_unknown(monkeypatch) -> None:
    class HungLogs:
        async def follow(self, *_, **__):
            yield await asyncio.Event().wait()

    monkeypatch.setattr(log_discovery, "TAIL_TIMEOUT", 0.0)
    (tail,) = (await log_discovery.read_log_tails(HungLogs(), [(make_pod("zk-0"), "zookeeper")])).values()
    assert tail.value is None
