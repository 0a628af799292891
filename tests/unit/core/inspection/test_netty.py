"""A review, which reads a container with a real shell, and `check` agree on whether echo can lose a probe's reply."""

import os
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from tests.local_shell import LocalExecutor
from tests.tables import for_each, row
from tests.unit.operations.checks.builders import (
    EXEC_DENIED,
    make_exec_result,
    make_healthy_inventory,
    make_pod_document,
    run_check,
    with_command_result,
)
from zktui.core.inspection.netty import PRINT_SETTINGS_COMMAND
from zktui.core.interfaces import Success
from zktui.core.kube.objects import Container, PodSpec
from zktui.core.zookeeper.processes import PROCESSES_COMMAND
from zktui.operations.checks.inventory.model import Lookup
from zktui.operations.checks.model import CheckResult
from zktui.operations.checks.rules.process_failure import check_process_failure
from zktui.safety.snapshot.liveness import LOSES_REPLY_CODE, check_liveness, check_liveness_change

ECHO = ("sh", "-c", "echo ruok | nc 127.0.0.1 2181 | grep imok")
NETTY_CLASS = "org.apache.zookeeper.server.NettyServerCnxnFactory"
NETTY = f"serverCnxnFactory={NETTY_CLASS}"
NIO = "serverCnxnFactory=org.apache.zookeeper.server.NIOServerCnxnFactory"
PLAIN_CONF = "clientPort=2181\nsecureClientPort=-1\n"
SERVER = Container("zookeeper", liveness_command=ECHO)


@pytest.fixture
def start_server(tmp_path, monkeypatch):
    """Return a function that gives the container a zoo.cfg, and a `ps` that shows a server with these JVM flags."""
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")

    def start(zoo_cfg, flags=""):
        config = tmp_path / "zoo.cfg"
        config.write_text(f"ssl.keyStore.password=hunter2\n{zoo_cfg}\n")
        command = f"java {flags} org.apache.zookeeper.server.quorum.QuorumPeerMain {config}"
        ps = tmp_path / "ps"
        ps.write_text(f"#!/bin/sh\necho 'zk 1 0 1 20:00 ? 00:00:09 {command}'\n")
        ps.chmod(0o755)
        return LocalExecutor(tmp_path)

    return start


def make_inventory(container):
    inventory = make_healthy_inventory()
    document = make_pod_document()
    document["spec"]["containers"][0]["livenessProbe"] = {"exec": {"command": list(ECHO)}}
    pod = replace(inventory.pods[0], spec=PodSpec((container,)))
    return replace(inventory, pods=(pod,), pod_documents={pod.name: document})


def answer_conf(conf):
    return AsyncMock(send_command=AsyncMock(return_value=Success(conf, 0.0)))


def with_env(name, value):
    return replace(SERVER, env=((name, value),))


@for_each(
    {
        "NIO is the default": row(loses_reply=True),
        "zoo.cfg chooses Netty": row(zoo_cfg=NETTY),
        "zoo.cfg has spaces": row(zoo_cfg=f"  serverCnxnFactory = {NETTY_CLASS} "),
        "comment chooses nothing": row(zoo_cfg=f"# {NETTY}", loses_reply=True),
        "system property chooses Netty": row(flags=f"-Dzookeeper.{NETTY}"),
        "last system property wins": row(flags=f"-Dzookeeper.{NETTY} -Dzookeeper.{NIO}", loses_reply=True),
        "zoo.cfg overrides a system property": row(zoo_cfg=NIO, flags=f"-Dzookeeper.{NETTY}", loses_reply=True),
        "Netty for clients is no server setting": row(
            flags="-Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty", loses_reply=True
        ),
        "JAVA_TOOL_OPTIONS chooses Netty": row(container=with_env("JAVA_TOOL_OPTIONS", f"-Dzookeeper.{NETTY}")),
        "TLS port in zoo.cfg needs Netty": row(zoo_cfg="secureClientPort=2281"),
        "TLS port in conf needs Netty": row(conf="secureClientPort=2281\n", can_exec=False),
        "Strimzi is known without exec": row(
            container=replace(SERVER, command=("/opt/kafka/zookeeper_run.sh",)), can_exec=False
        ),
        "Confluent's variable is known without exec": row(
            container=with_env("ZOOKEEPER_SERVER_CNXN_FACTORY", NETTY_CLASS), can_exec=False
        ),
        "zoo.cfg outweighs the name of a port": row(
            container=replace(SERVER, ports=(("client-tls", 3181),)), loses_reply=True
        ),
        "unknown server counts as NIO": row(can_exec=False, loses_reply=True),
    },
    container=SERVER,
    zoo_cfg="",
    flags="",
    conf=PLAIN_CONF,
    can_exec=True,
    loses_reply=False,
)
async def test_review_and_check_agree(start_server, container, zoo_cfg, flags, conf, can_exec, loses_reply):
    shell = start_server(zoo_cfg, flags)
    inventory = replace(make_inventory(container), word_replies={("zk-0", "conf"): Lookup(conf)})
    processes = await shell.run(None, "", PROCESSES_COMMAND)
    for name, output in {"processes": processes.value.stdout, "config": zoo_cfg}.items():
        inventory = with_command_result(inventory, name, make_exec_result(output) if can_exec else EXEC_DENIED)

    findings = await check_liveness(shell if can_exec else None, inventory.ensemble, inventory.pods, answer_conf(conf))
    check = run_check(check_process_failure, inventory, "process-failure.question")

    assert [finding.code for finding in findings] == ([LOSES_REPLY_CODE] if loses_reply else [])
    assert check.result is (CheckResult.WARN if loses_reply else CheckResult.PASS)
    assert bool(check.fix_commands) is loses_reply


@pytest.mark.parametrize(("zoo_cfg", "codes"), [(NETTY, []), (NIO, [LOSES_REPLY_CODE])])
async def test_new_probe_of_a_rollout_is_rated_for_the_same_server(start_server, zoo_cfg, codes):
    inventory = make_inventory(Container("zookeeper"))
    findings = await check_liveness_change(
        start_server(zoo_cfg),
        inventory.ensemble,
        unchanged=(),
        changed=inventory.pods,
        new_command=ECHO,
        four_letter=answer_conf(PLAIN_CONF),
    )
    assert [finding.code for finding in findings] == codes


async def test_only_the_factory_leaves_the_container(start_server):
    reply = await start_server(NETTY).run(None, "", PRINT_SETTINGS_COMMAND)
    assert reply.value.stdout == f"{NETTY}\n"
