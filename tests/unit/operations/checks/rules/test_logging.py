"""Tests for parsing logging configurations, and for the checks of log level and destination."""

import re

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_report
from tests.unit.operations.checks.builders import (
    EXEC_DENIED,
    LOGBACK_XML,
    ONE_WARNS,
    PS_OUTPUT,
    get_member_results,
    make_exec_result,
    make_healthy_inventory,
    run_check,
    with_command_result,
)
from zktui.core.zookeeper.types import ServerMode
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Check, CheckResult
from zktui.operations.checks.rules.logging import LogConfig, check_logging, parse_log4j, parse_logback

LOGBACK_39 = """<configuration>
  <!-- Uncomment this if you would like to expose Logback JMX beans -->
  <!--jmxConfigurator /-->
  <property name="zookeeper.console.threshold" value="INFO" />
  <appender name="CONSOLE" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%d{ISO8601} [myid:%X{myid}] - %-5p [%t:%C{1}@%L] - %m%n</pattern></encoder>
    <filter class="ch.qos.logback.classic.filter.ThresholdFilter"><level>${zookeeper.console.threshold}</level></filter>
  </appender>
  <!--
  <root level="DEBUG"><appender-ref ref="ROLLINGFILE" /></root>
  -->
  <logger name="org.apache.zookeeper.audit" additivity="false" level="INFO"/>
  <root level="${zookeeper.level:-INFO}">
    <appender-ref ref="CONSOLE" />
  </root>
</configuration>
"""
TUTORIAL_LOG4J = """zookeeper.root.logger=CONSOLE
zookeeper.console.threshold=INFO
log4j.rootLogger=${zookeeper.root.logger}
log4j.appender.CONSOLE=org.apache.log4j.ConsoleAppender
log4j.appender.CONSOLE.Threshold=${zookeeper.console.threshold}
log4j.appender.CONSOLE.layout=org.apache.log4j.PatternLayout
"""
LOG4J_34 = TUTORIAL_LOG4J.replace("zookeeper.root.logger=CONSOLE", "zookeeper.root.logger=INFO, CONSOLE")


def list_levels(text: str) -> list[str]:
    return re.findall(r"\b(?:DEBUG|INFO|WARN|ERROR)\b", text)


def run_logging_check(inventory: Inventory, name: str) -> Check:
    return run_check(check_logging, inventory, f"logging.{name}")


def make_inventory_with_logback(text: str) -> Inventory:
    return with_command_result(make_healthy_inventory(), "logback.xml", make_exec_result(text), ("zk-1",))


def with_version(inventory: Inventory, version: str) -> Inventory:
    reports = {p.uid: replace(make_report(p.key, ServerMode.FOLLOWER), version=version) for p in inventory.pods}
    return replace(inventory, reports=reports)


def test_healthy_ensemble_passes() -> None:
    checks = list(check_logging(make_healthy_inventory()))
    assert [c.code for c in checks] == ["logging.level", "logging.destination"]
    assert {c.result for c in checks} == {CheckResult.PASS}


def test_checks_are_unknown_without_inspections() -> None:
    assert {c.result for c in check_logging(replace(make_healthy_inventory(), inspections={}))} == {CheckResult.UNKNOWN}


def test_parse_logback_reads_stock_config() -> None:
    log_config = parse_logback(LOGBACK_39, {})
    assert log_config == LogConfig(
        "logback", "INFO", ("ConsoleAppender",), {"org.apache.zookeeper.audit": "INFO"}, ("",), ("INFO",)
    )
    assert parse_logback(LOGBACK_39, {"zookeeper.level": "debug"}).level == "DEBUG"


def test_parse_log4j_reads_stock_config() -> None:
    assert parse_log4j(LOG4J_34, {}) == LogConfig("log4j", "INFO", ("ConsoleAppender",), {}, ("",), ("INFO",))
    with_logger = f"{LOG4J_34}log4j.logger.org.apache.zookeeper.server=TRACE, CONSOLE\n"
    assert parse_log4j(with_logger, {}).loggers == {"org.apache.zookeeper.server": "TRACE"}


def test_jvm_property_overrides_log_config() -> None:
    process = PS_OUTPUT.replace("java -Xmx512m", "java -Dzookeeper.root.logger=DEBUG,CONSOLE -Xmx512m")
    inventory = with_command_result(make_healthy_inventory(), "processes", make_exec_result(process), ("zk-1",))
    inventory = with_version(
        with_command_result(inventory, "log4j.properties", make_exec_result(LOG4J_34)), "3.4.14-4c25d48"
    )
    assert get_member_results(run_logging_check(inventory, "level")) == ONE_WARNS
    assert list_levels(run_logging_check(inventory, "level").evidence[1].text) == ["DEBUG", "INFO"]


@pytest.mark.parametrize(
    ("jar", "version", "framework"),
    [
        ("log4j-1.2.17.jar", "3.7.1", "log4j 1"),
        ("reload4j-1.2.25.jar", "3.7.0", "reload4j"),
        ("*", "3.4.14-4c25d48", "log4j 1"),
        ("*", "3.6.3", "log4j 1"),
        ("*", "3.6.4", "reload4j"),
        ("*", "3.7.2", "reload4j"),
        ("*", "", "log4j"),
    ],
)
def test_framework_is_identified_from_jar_or_version(jar: str, version: str, framework: str) -> None:
    process = PS_OUTPUT.replace("java -Xmx512m", f"java -cp /zookeeper/lib/{jar}:/conf -Xmx512m")
    inventory = with_command_result(
        with_version(make_healthy_inventory(), version), "processes", make_exec_result(process)
    )
    if not version:
        inventory = with_command_result(
            inventory, "logback.xml", make_exec_result(code=1, stderr="cat: No such file or directory\n")
        )
    check = run_logging_check(with_command_result(inventory, "log4j.properties", make_exec_result(LOG4J_34)), "level")
    assert {e.text.partition(":")[0] for e in check.evidence} == {framework}


def test_level_evidence_lists_every_logger() -> None:
    inventory = with_command_result(make_healthy_inventory(), "logback.xml", make_exec_result(LOGBACK_39))
    text = run_logging_check(inventory, "level").evidence[0].text
    assert "org.apache.zookeeper.audit INFO" in text


THRESHOLD_FILTER = """<filter class="ch.qos.logback.classic.filter.ThresholdFilter"><level>${least}</level></filter>"""
ASYNC_LOGBACK = """<configuration>
  <appender name="CONSOLE" class="ch.qos.logback.core.ConsoleAppender"/>
  <appender name="LATER" class="ch.qos.logback.classic.AsyncAppender"><appender-ref ref="CONSOLE"/></appender>
  <root level="INFO"><appender-ref ref="LATER"/></root>
</configuration>
"""


@pytest.mark.parametrize(
    ("threshold", "result"), [("ERROR", CheckResult.WARN), ("WARN", CheckResult.PASS), ("DEBUG", CheckResult.PASS)]
)
def test_appender_threshold_limits_effective_level(threshold: str, result: CheckResult) -> None:
    """An election is not logged if the root logger accepts INFO but its appender does not."""
    unfiltered, filtered = 'ConsoleAppender"/>', f'ConsoleAppender">{THRESHOLD_FILTER}</appender>'
    text = f'<property name="least" value="{threshold}"/>{LOGBACK_XML.replace(unfiltered, filtered)}'
    check = run_logging_check(make_inventory_with_logback(text), "level")
    assert check.evidence[1].result is result
    assert list_levels(check.evidence[1].text) == (["INFO"] if threshold == "DEBUG" else ["INFO", threshold])


@pytest.mark.parametrize("line", ["log4j.appender.CONSOLE.Threshold=ERROR", "log4j.threshold=ERROR"])
def test_log4j_threshold_limits_effective_level(line: str) -> None:
    log_config = parse_log4j(
        f"log4j.rootLogger=INFO, CONSOLE\nlog4j.appender.CONSOLE=org.apache.log4j.ConsoleAppender\n{line}\n", {}
    )
    assert (log_config.level, log_config.effective_level) == ("INFO", "ERROR")


def test_async_appender_resolves_to_its_target() -> None:
    assert parse_logback(ASYNC_LOGBACK, {}).appenders == ("ConsoleAppender",)
    assert run_logging_check(make_inventory_with_logback(ASYNC_LOGBACK), "destination").result is CheckResult.PASS


def test_manual_command_names_active_log_config() -> None:
    check = run_logging_check(make_healthy_inventory(), "level")
    assert check.manual_command == "kubectl exec zk-0 -- cat /opt/zookeeper/conf/logback.xml"
    old = with_version(
        with_command_result(make_healthy_inventory(), "log4j.properties", make_exec_result(LOG4J_34)), "3.4.14"
    )
    check = run_logging_check(old, "level")
    assert check.manual_command == "kubectl exec zk-0 -- cat /opt/zookeeper/conf/log4j.properties"


ROLLING_LOGBACK = """<configuration><property name="dir" value="/logs"/>
  <appender name="FILE" class="ch.qos.logback.core.rolling.RollingFileAppender">
    <file>${dir}/zookeeper.log</file>
    <rollingPolicy class="ch.qos.logback.core.rolling.FixedWindowRollingPolicy"><maxIndex>10</maxIndex></rollingPolicy>
    <triggeringPolicy class="ch.qos.logback.core.rolling.SizeBasedTriggeringPolicy">
      <maxFileSize>256MB</maxFileSize>
    </triggeringPolicy>
  </appender>
  <root level="INFO"><appender-ref ref="FILE"/></root></configuration>
"""
ROLLING_LOG4J = """log4j.rootLogger=INFO, CONSOLE, ROLLINGFILE
log4j.appender.CONSOLE=org.apache.log4j.ConsoleAppender
log4j.appender.ROLLINGFILE=org.apache.log4j.RollingFileAppender
log4j.appender.ROLLINGFILE.File=${zookeeper.log.dir}/zookeeper.log
log4j.appender.ROLLINGFILE.MaxFileSize=10MB
log4j.appender.ROLLINGFILE.MaxBackupIndex=5
"""


def test_rolling_file_limits_are_reported() -> None:
    assert parse_logback(ROLLING_LOGBACK, {}).file_outputs == ("/logs/zookeeper.log, maxFileSize 256MB, maxIndex 10",)
    check = run_logging_check(make_inventory_with_logback(ROLLING_LOGBACK), "destination")
    assert "/logs/zookeeper.log, maxFileSize 256MB, maxIndex 10" in check.evidence[1].text
    assert parse_log4j(ROLLING_LOG4J, {"zookeeper.log.dir": "/var/log"}).file_outputs == (
        "",
        "/var/log/zookeeper.log, MaxFileSize 10MB, MaxBackupIndex 5",
    )


def test_self_referencing_variable_does_not_loop() -> None:
    assert parse_log4j("a=${a}\nlog4j.rootLogger=${a}\n", {}).level == "${A}"


@pytest.mark.parametrize("version", ["3.8.0", "3.9.4-7246445ec", "3.10.1"])
def test_newer_servers_read_logback(version: str) -> None:
    inventory = with_command_result(
        make_healthy_inventory(), "log4j.properties", make_exec_result(LOG4J_34.replace("INFO", "DEBUG"))
    )
    assert run_logging_check(with_version(inventory, version), "level").result is CheckResult.PASS


@pytest.mark.parametrize("version", ["3.4.14", "3.7.2"])
def test_older_servers_read_log4j(version: str) -> None:
    inventory = with_command_result(
        make_healthy_inventory(), "log4j.properties", make_exec_result(LOG4J_34.replace("INFO", "DEBUG"))
    )
    assert run_logging_check(with_version(inventory, version), "level").result is CheckResult.WARN


def test_config_of_inactive_framework_is_ignored() -> None:
    inventory = with_command_result(
        with_version(make_healthy_inventory(), "3.9.4"), "logback.xml", EXEC_DENIED, ("zk-1",)
    )
    inventory = with_command_result(inventory, "log4j.properties", make_exec_result(LOG4J_34))
    assert get_member_results(run_logging_check(inventory, "level")) == {**ONE_WARNS, "zk-1": CheckResult.UNKNOWN}


@pytest.mark.parametrize(
    "text",
    [
        LOGBACK_XML.replace('level="INFO"', 'level="DEBUG"'),
        LOGBACK_XML.replace('level="INFO"', 'level="error"'),
        LOGBACK_XML.replace(' level="INFO"', ""),
        LOGBACK_XML.replace("<root", '<logger name="org.apache" level="TRACE"/>\n<root'),
        "",
    ],
)
def test_too_verbose_or_too_quiet_level_warns(text: str) -> None:
    assert get_member_results(run_logging_check(make_inventory_with_logback(text), "level")) == ONE_WARNS


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (LOGBACK_XML.replace("ConsoleAppender", "FileAppender"), "rotated"),
        (LOGBACK_XML.replace("core.ConsoleAppender", "core.rolling.RollingFileAppender"), "stdout"),
        (LOGBACK_XML.replace('<appender-ref ref="CONSOLE"/>', ""), "stdout"),
        (LOGBACK_XML.replace('ref="CONSOLE"', 'ref="OTHER"'), "unknown"),
    ],
)
def test_non_console_destination_warns(text: str, message: str) -> None:
    check = run_logging_check(make_inventory_with_logback(text), "destination")
    assert get_member_results(check) == ONE_WARNS
    assert message in check.evidence[1].text


def test_tutorial_log_level_comes_from_jvm_property() -> None:
    """The tutorial's image sets the level and appender through this property. The file alone has no level."""
    assert parse_log4j(TUTORIAL_LOG4J, {"zookeeper.root.logger": "INFO, CONSOLE"}).level == "INFO"


def make_inventory_with_log_tail(*lines: str) -> Inventory:
    inventory = make_healthy_inventory()
    for name in ("logback.xml", "log4j.properties"):
        inventory = with_command_result(inventory, name, make_exec_result(code=1, stderr="No such file or directory"))
    inspections = {
        name: replace(inspection, log_tail=Lookup(lines, "")) for name, inspection in inventory.inspections.items()
    }
    return replace(inventory, inspections=inspections)


@pytest.mark.parametrize(
    ("lines", "result"),
    [
        (("a - INFO  [main:X@1] - began", "a - WARN  [main:X@1] - DEBUGGING"), CheckResult.PASS),
        (("a - INFO  [main:X@1] - began", "a - DEBUG [main:X@1] - more"), CheckResult.WARN),
        (("no level",), CheckResult.UNKNOWN),
        ((), CheckResult.UNKNOWN),
    ],
)
def test_level_is_inferred_from_log_tail_without_config_file(lines: tuple[str, ...], result: CheckResult) -> None:
    check = run_logging_check(make_inventory_with_log_tail(*lines), "level")
    assert set(get_member_results(check).values()) == {result}


def test_log_config_named_by_process_overrides_version() -> None:
    """Kafka's images run ZooKeeper 3.8 with log4j."""
    inventory = with_command_result(
        with_version(make_healthy_inventory(), "3.8.4"), "log4j.properties", make_exec_result(LOG4J_34)
    )
    inspections = {
        name: replace(inspection, paths=replace(inspection.paths, log_config_file="/etc/kafka/log4j.properties"))
        for name, inspection in inventory.inspections.items()
    }
    check = run_logging_check(replace(inventory, inspections=inspections), "level")
    assert (check.result, check.evidence[0].text.partition(":")[0]) == (CheckResult.PASS, "log4j")
