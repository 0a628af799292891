"""The `zktui rollout resume` of a guarded fix has the codes that the ensemble's state needs."""

import re

from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.core.builders import make_report
from tests.unit.operations.checks.manifest_inventory import make_inventory
from tests.unit.operations.checks.topologies import format_host, make_server_lines, make_statefulset_objects
from zktui.core.zookeeper.quorum import assemble_members
from zktui.core.zookeeper.types import ServerMode
from zktui.operations.checks.rules.update_strategy import check_revisions
from zktui.operations.checks.runner import run_checks


def make(*, voters=3, down=0, on_empty_dir=False):
    objects = make_statefulset_objects(make_server_lines(*map(format_host, range(voters))))
    spec = objects[-1]["spec"]
    spec["replicas"] = voters
    if on_empty_dir:
        del spec["volumeClaimTemplates"]
        spec["template"]["spec"]["volumes"] = [{"name": "data", "emptyDir": {}}]
    inventory = make_inventory(objects, "space")

    stopped = inventory.pods[voters - down :]
    reports = {**inventory.reports, **{pod.uid: make_report(pod.key, ServerMode.UNREACHABLE) for pod in stopped}}
    members = assemble_members(inventory.pods, reports, inventory.config.value)
    return replace(inventory, reports=reports, members=members)


@for_each(
    {
        "healthy ensemble needs none": ({}, []),
        "one member is down": ({"down": 1}, ["--acknowledge degraded"]),
        "fix may restore the quorum": ({"down": 2}, ["--acknowledge no-quorum"]),
        "members resync after the loss of an emptyDir": ({"on_empty_dir": True}, ["--acknowledge emptydir-data"]),
        "loss of the only copy and its outage are left to the user": ({"voters": 1, "on_empty_dir": True}, []),
    }
)
def test_codes_of_the_resume(case, expected):
    guards = (check.guard_commands for check in run_checks(make(**case)).checks)
    (resume,) = {guard[1] for guard in guards if guard is not None}
    assert re.findall(r"--acknowledge \S+|--accept-outage", resume) == expected


def test_advice_on_an_unfinished_rollout_has_the_code_for_an_empty_dir():
    advice = check_revisions(make(on_empty_dir=True)).advice
    commands = re.findall(r"rollout (\w+) zk (.*?)`", advice)
    assert commands == [("resume", "--acknowledge emptydir-data"), ("undo", "--acknowledge emptydir-data")]
