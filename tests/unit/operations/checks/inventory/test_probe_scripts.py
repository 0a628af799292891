"""`check` reads a probe's script from the PATH, and never runs it."""

import pytest

from tests.unit.core.containers import LocalContainer
from zktui.operations.checks.inventory.probes import find_script_path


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


@pytest.mark.parametrize("line", ["echo probe-$((1 + 1))", "echo imok > promoted"])
async def test_script_on_the_path_is_read_and_not_run(tmp_path, line):
    container = LocalContainer(tmp_path, "ps")
    container.write("bin/ready.sh", f"#!/bin/sh\n{line}\n").chmod(0o755)
    inspection = await container.inspect({"spec": {"containers": [make_container("ready.sh")]}})
    assert inspection.get_output("probe ready.sh").value.endswith(line)
    assert "probe-2" not in repr(inspection.commands)
    assert not (tmp_path / "promoted").exists()
