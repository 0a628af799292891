"""Tests, with this machine's programs, that the raw output of an exec has no secret, and still has what zktui reads."""

import shutil

import pytest

from tests.unit.clients.zookeeper.servers import make_ensemble, make_pod
from tests.unit.core.containers import MAIN_CLASS, PUBLIC_OPTIONS, LocalContainer
from zktui.clients.zookeeper.admin.zoo_cfg import ZooCfgReader
from zktui.core.zookeeper.config_file import HIDDEN_VALUE
from zktui.core.zookeeper.processes import filter_server_processes, parse_processes
from zktui.operations.checks.rules.configuration import parse_settings


@pytest.fixture(params=["ps", "proc", *(["busybox"] if shutil.which("busybox") else [])])
def container(request, tmp_path):
    container = LocalContainer(tmp_path, request.param)
    yield container
    assert "S3CRET" not in container.raw


async def test_check_gets_the_processes_and_settings_that_it_evaluates(container):
    inspection = await container.inspect()
    shell, server, other = parse_processes(inspection.get_output("processes").value)
    assert (shell.command, other.command, server.parent) == ("sh -c trap", "keytool", 1)
    assert server.command == " ".join(("/usr/bin/java", *PUBLIC_OPTIONS, MAIN_CLASS, "zoo.cfg"))
    settings = parse_settings(inspection.get_output("config").value)
    assert [key for key, value in settings.items() if value != HIDDEN_VALUE] == [
        *("tickTime", "initLimit", "path", "server.1", "dataDir")
    ]
    assert (len(settings), settings["server.1"]) == (10, "secret-zk-0:2888:3888")
    assert inspection.get_output("myid").value == "1"


async def test_all_readers_of_zoo_cfg_share_one_exec(container):
    reader, ensemble, pod = ZooCfgReader(container), make_ensemble(), make_pod("zk-0")
    config = await reader.read_membership(ensemble, pod, None)
    assert ([server.host for server in config.servers], config.server_ids) == (["secret-zk-0"], {pod.uid: 1})
    assert (await reader.read_ports(ensemble, pod)).secure == 2281
    assert (await reader.find_process(ensemble, pod)).pid == 7
    assert container.execs == 1


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize("separator", [" = ", ": ", " ", "=/overridden\ndynamicConfigFile=\\\n  "])
async def test_dynamic_file_replaces_the_server_lines(container, separator):
    dynamic = container.write("dynamic", "server.2=zk-1:2888:3888\n")
    container.start(MAIN_CLASS, str(container.write("zoo.cfg", f"dynamicConfigFile{separator}{dynamic}\n")))
    config = await ZooCfgReader(container).read_membership(make_ensemble(), make_pod("zk-0"), None)
    assert [server.myid for server in config.servers] == [2]


async def test_secrets_of_hbase_site_stay_in_the_pod(container):
    container.write(
        "conf/hbase-site.xml",
        """<configuration><!-- <property><name>a.password</name><value>S3CRET</value></property> -->
        <property><value><![CDATA[S3CRET]]></value>\n<name>fs.s3a.secret.key</name></property>
        <property>\n<name>hbase.zookeeper.property.ssl.keyStore.password</name>\n<value>S3CRET</value></property>
        <property><name>hbase.zookeeper.quorum</name><value>a</value></property></configuration>""",
    )
    container.start(f"-Dhbase.home.dir={container.folder}", "org.apache.hadoop.hbase.zookeeper.HQuorumPeer", "start")
    settings = parse_settings((await container.inspect()).get_output("config").value)
    assert (settings["server.0"], settings["ssl.keyStore.password"]) == ("a:2888:3888", HIDDEN_VALUE)


@pytest.mark.parametrize("container", ["ps", "proc"], indirect=True)  # BusyBox can have its tools built in
@pytest.mark.parametrize("tool", ["sh", "head", "sed", "tr", "grep"])
async def test_missing_tool_makes_the_configuration_unknown(container, tool):
    (container.folder / "bin" / tool).unlink()
    inspection = await container.inspect({})
    assert inspection.get_output("config").value is None
    processes = inspection.get_output("processes").value
    assert processes is None or filter_server_processes(parse_processes(processes))
