"""Where a server's logging is set, when that is not beside its configuration."""

from __future__ import annotations

from collections.abc import AsyncIterator

from tests.unit.core.builders import pod
from tests.unit.operations.checks.inventories import ran
from zktui.core.interfaces import LogBatch
from zktui.core.kube.objects import PodKey
from zktui.core.log_buffer import LogCursor, LogLine
from zktui.operations.checks.inventory.log_files import elsewhere, logging_files, printed, with_found
from zktui.operations.checks.inventory.member_paths import Places
from zktui.operations.checks.inventory.model import Inside

MISSING = ran(code=1, err="No such file or directory")


def test_the_file_that_the_process_names_and_those_beside_its_configuration() -> None:
    found = logging_files(Places("/conf/zoo.cfg", logging="/etc/kafka/log4j.properties"))
    assert found == {
        "logback.xml": ("cat", "/conf/logback.xml"),
        "log4j.properties": ("cat", "/etc/kafka/log4j.properties"),
    }
    assert logging_files(Places()) == {}


def test_the_first_file_of_the_class_path_counts() -> None:
    inside = Inside({"logback.xml": MISSING}, Places("/data/conf/zoo.cfg", classes=("/data/conf", "/a", "/b")))
    asked = elsewhere(inside)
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
    assert with_found(inside, found).output("logback.xml").value == "<b/>"
    assert elsewhere(with_found(inside, found)) == {}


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
    found = await printed(Logs(), [(pod("zk-0"), "zookeeper"), (pod("zk-1"), "zookeeper")])
    assert found["zk-0"].value == ("a line",) * 300
    assert (found["zk-1"].value, found["zk-1"].why) == (None, "its log: not permitted")
