"""Tests for ZooKeeper servers run by HBase, which use hbase-site.xml instead of zoo.cfg and log with Log4j 2."""

import pytest

from tests.unit.operations.checks.builders import make_ensemble
from zktui.core.kube.objects import Container, PodSpec
from zktui.operations.checks.inventory.hbase import to_zoo_cfg
from zktui.operations.checks.inventory.log_config import is_log4j2, parse_log4j2
from zktui.operations.checks.inventory.member_paths import find_member_paths
from zktui.operations.checks.inventory.safe_xml import parse_xml

HBASE_SITE_XML = """<?xml version="1.0"?>
<configuration>
  <property><name>hbase.tmp.dir</name><value>/hbase/tmp</value></property>
  <property><name>hbase.zookeeper.quorum</name><value>hz-0.hz, hz-1.hz:2182</value></property>
  <property><name>hbase.zookeeper.peerport</name><value>2889</value></property>
  <property><name>hbase.zookeeper.property.dataDir</name><value>${hbase.tmp.dir}/zk</value></property>
  <property><name>hbase.zookeeper.property.clientPort</name><value>2182</value></property>
</configuration>"""


def test_hbase_site_converts_to_zoo_cfg() -> None:
    assert to_zoo_cfg(HBASE_SITE_XML).splitlines() == [
        "clientPort=2182",
        "dataDir=/hbase/tmp/zk",
        "server.0=hz-0.hz:2889:3888",
        "server.1=hz-1.hz:2889:3888",
    ]


@pytest.mark.parametrize("text", ["", "dataDir=/data", "<a>", '<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>'])
def test_parse_xml_rejects_malformed_input_and_doctype(text: str) -> None:
    assert parse_xml(text) is None
    assert to_zoo_cfg(text) == ""


@pytest.mark.parametrize(
    ("env", "command", "config_file"),
    [
        ((("HBASE_CONF_DIR", "/etc/hbase"),), "hbase zookeeper start", "/etc/hbase/hbase-site.xml"),
        ((), "hbase --config /srv/conf zookeeper start", "/srv/conf/hbase-site.xml"),
        ((), "hbase zookeeper start", "/opt/hbase/conf/hbase-site.xml"),
    ],
)
def test_hbase_site_path_comes_from_env_flag_or_home(
    env: tuple[tuple[str, str], ...], command: str, config_file: str
) -> None:
    container = Container("zookeeper", "hbase", tuple(command.split()), env=env)
    process = "java -Dhbase.home.dir=/opt/hbase org.apache.hadoop.hbase.zookeeper.HQuorumPeer start"
    line = f"hbase 7 1 1 20:00 ? 00:00:09 {process}\n"
    paths = find_member_paths(
        make_ensemble(template=PodSpec(containers=(container,))), processes=line, config_text=to_zoo_cfg(HBASE_SITE_XML)
    )
    assert (paths.config_file, paths.data_dir, paths.dynamic_config_file) == (config_file, "/hbase/tmp/zk", "")


LOG4J2_XML = """<Configuration status="warn">
  <Properties><Property name="level">info</Property></Properties>
  <Appenders>
    <Console name="out" target="SYSTEM_OUT"/>
    <RollingFile name="file" fileName="/logs/zk.log" filePattern="x">
      <Policies><SizeBasedTriggeringPolicy size="10 MB"/></Policies><DefaultRolloverStrategy max="4"/>
    </RollingFile>
    <Async name="later"><AppenderRef ref="file"/></Async>
  </Appenders>
  <Loggers>
    <Logger name="org.apache.zookeeper" level="debug"/>
    <Root level="${level}"><AppenderRef ref="out" level="warn"/><AppenderRef ref="later"/></Root>
  </Loggers>
</Configuration>"""
LOG4J2_PROPERTIES = """property.level = INFO
appender.console.type = Console
appender.console.name = out
appender.f.type = RollingFile
appender.f.name = file
appender.f.fileName = /logs/zk.log
appender.f.policies.size.size = 10 MB
appender.f.strategy.max = 4
logger.zk.name = org.apache.zookeeper
logger.zk.level = debug
"""
SHORT_ROOT_LOGGER = "rootLogger = ${sys:no:-INFO}, out, file\n"
LONG_ROOT_LOGGER = (
    "rootLogger.level = ${level}\nrootLogger.appenderRef.a.ref = out\nrootLogger.appenderRef.b.ref = file\n"
)


@pytest.mark.parametrize(
    ("text", "thresholds"),
    [
        (LOG4J2_XML, ("WARN", "")),
        (LOG4J2_PROPERTIES + LONG_ROOT_LOGGER, ("", "")),
        (LOG4J2_PROPERTIES + SHORT_ROOT_LOGGER, ("", "")),
    ],
)
def test_parse_log4j2_accepts_xml_and_properties_formats(text: str, thresholds: tuple[str, str]) -> None:
    assert is_log4j2(text)
    log_config = parse_log4j2(text, {})
    assert (log_config.level, log_config.appenders) == ("INFO", ("ConsoleAppender", "RollingFileAppender"))
    assert log_config.loggers == {"org.apache.zookeeper": "DEBUG"}
    assert log_config.file_outputs == ("", "/logs/zk.log, size 10 MB, max 4")
    assert log_config.thresholds == thresholds


def test_is_log4j2_rejects_log4j1_and_logback() -> None:
    assert not is_log4j2("log4j.rootLogger=INFO, CONSOLE\nzookeeper.root.logger=INFO\n")
    assert not is_log4j2('<configuration><logger name="a"/><root level="INFO"/></configuration>')
