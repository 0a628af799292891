"""`check` reads a probe's script from the PATH, and runs the probe only if it is known to change nothing."""

import re

import pytest

from tests.tables import for_each, row
from tests.unit.core.zookeeper.test_secrets_stay_in_pod import Container
from tests.unit.operations.checks.builders import PROBE_SCRIPT
from tests.unit.operations.checks.rules.test_process_failure import TUTORIAL_PROBE_SCRIPT
from zktui.operations.checks.inventory.model import Lookup
from zktui.operations.checks.inventory.probes import find_script_path, is_safe_to_run

RUOK = "echo ruok | nc localhost 2181"
MISSING = Lookup(None, "cat: ready.sh: No such file or directory")


def make_container(*command):
    return {"name": "zookeeper", "readinessProbe": {"exec": {"command": list(command)}}}


@pytest.mark.parametrize(
    ("command", "path"),
    [
        (("ready.sh",), "ready.sh"),
        (("bash", "ready.sh"), "ready.sh"),
        (("/bin/sh", "-c", "A=1 /usr/bin/timeout 5 ready.sh 2181; true"), "ready.sh"),
        (("./bin/ready",), "./bin/ready"),
        (("python3", "/opt/ready.py"), "/opt/ready.py"),
        (("sh", "-c", "curl -s localhost:8080/commands/ruok"), ""),
        (("sh", "-c", '"$READY"'), ""),
    ],
)
def test_script_is_found(command, path):
    assert find_script_path(make_container(*command), "readinessProbe") == path


@pytest.mark.parametrize(
    "script",
    [
        PROBE_SCRIPT.partition("# Failed lookups")[0],
        TUTORIAL_PROBE_SCRIPT,
        f'# calls no other.sh\n[[ "$({RUOK})" == imok ]] 2>/dev/null',
        "exec 3<>/dev/tcp/127.0.0.1/2282 && echo srvr >&3 && grep '^Mode: ' <&3",
        "zkServer.sh status",
        "host=$(hostname -f 2>/dev/null); printf ruok | nc $host 2181",
        'for port in 2181 2182; do case "${port:-0}" in *) nc -z localhost $port;; esac; done',
        'echo srvr | nc localhost 2181 | grep -E "leader|follower"',
    ],
)
def test_probe_that_only_reads_is_run(script):
    assert is_safe_to_run(make_container("ready.sh"), "readinessProbe", Lookup(script))
    assert is_safe_to_run(make_container("bash", "-c", re.sub("#.*", "", script)), "readinessProbe", Lookup())


@pytest.mark.parametrize(
    "change",
    [
        "java -jar /opt/libs/zu.jar remove $URL $MYID",
        "zkCli.sh create /ready",
        '[ "$(promote)" = ok ]',
        'A="$(echo "$1" | promote)"',
        "echo `promote`",
        "source /conf/env.sh",
        ". /conf/test",
        "/conf/env.sh",
        "cat /conf/hook | sh",
        "bash <<END\npromote\nEND",
        "$HOOK",
        "zkServer.sh restart",
        "promote status",
        "printf srst | nc localhost 2181",
        "echo 2 > /data/myid",
        "echo 2 > /tmp/zookeeper/myid",
        "echo 2 | socat - CREATE:/data/myid",
        "nc -e promote localhost 2181",
        "cat /conf/hook | timeout 5 sh",
        "sh < /conf/hook",
        "< /dev/null promote",
        "/opt/probes/test",
        "kill 1",
        "hostname zk-9",
        "hostname -F /conf/name",
        "promote in zone-a",
        "for id in $(promote); do echo $id; done",
        "curl -X POST localhost:8080/commands/restore",
    ],
)
def test_probe_that_may_change_something_is_not_run(change):
    script = f"{RUOK}\n{change}\n"
    assert not is_safe_to_run(make_container("ready.sh"), "readinessProbe", Lookup(script))
    for found in MISSING, Lookup():
        assert not is_safe_to_run(make_container("sh", "-c", f"cd /opt; {script}"), "readinessProbe", found)
    assert not is_safe_to_run(make_container("sh", "-c", script), "readinessProbe", Lookup())


@for_each(
    {
        "probe without a command is not run": row(command=[], is_run=False),
        "file that is only printed is not judged as a script": row(command=["cat", "/data/state"], is_run=True),
        "script that is named like a reading program is not run": row(command=["/opt/test.sh"], is_run=False),
    }
)
def test_probe_whose_file_names_an_unknown_program(command, is_run):
    assert is_safe_to_run(make_container(*command), "readinessProbe", Lookup("promote")) is is_run


def test_unread_script_is_run_only_if_it_is_certain_to_be_missing():
    assert is_safe_to_run(make_container("sh", "-c", "ready.sh 2181"), "readinessProbe", MISSING)
    assert not is_safe_to_run(make_container("sh", "-c", "PATH=/opt ready.sh"), "readinessProbe", MISSING)
    for script in Lookup(None, "Permission denied"), Lookup(""):
        assert not is_safe_to_run(make_container("ready.sh"), "readinessProbe", script)


@pytest.mark.parametrize(("line", "is_run"), [("echo imok", True), ("echo imok > promoted", False)])
async def test_script_on_the_path_is_read_with_a_real_shell(tmp_path, line, is_run):
    container = Container(tmp_path, "ps")
    container.write("bin/ready.sh", f"#!/bin/sh\n{line}\n").chmod(0o755)
    inspection = await container.inspect({"spec": {"containers": [make_container("ready.sh")]}})
    assert inspection.get_output("probe ready.sh").value.endswith(line)
    assert (inspection.get_output("try ready.sh").value == "imok") is is_run
    assert not (tmp_path / "promoted").exists()
