"""The review of a rollout tells the liveness probe that the members have from the one that they get."""

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.core.kube.objects import Container, PodSpec
from zktui.maintenance.model.plan import FindingLevel
from zktui.maintenance.snapshot.liveness import CHANGED_PROBE_NOTE, LOSES_REPLY_CODE, NEEDS_QUORUM_CODE
from zktui.operations.rollout.findings import review_replacements
from zktui.operations.rollout.snapshot import read_snapshot

ECHO = ("sh", "-c", "echo ruok | nc localhost 2181")
PRINTF = ("sh", "-c", "printf ruok | nc localhost 2181")
STATUS = ("zkServer.sh", "status")


def make_spec(command):
    return PodSpec((Container("zookeeper", "zookeeper:3.9", liveness_command=command),))


@pytest.mark.parametrize("is_applied", [False, True])
@pytest.mark.parametrize(
    ("old", "new", "partition", "ends_by_code"),
    [
        pytest.param(PRINTF, PRINTF, 0, {}, id="healthy"),
        pytest.param(ECHO, ECHO, 0, {LOSES_REPLY_CODE: False}, id="kept"),
        pytest.param(ECHO, PRINTF, 0, {LOSES_REPLY_CODE: True}, id="repaired"),
        pytest.param(ECHO, (), 0, {LOSES_REPLY_CODE: True}, id="removed"),
        pytest.param(ECHO, PRINTF, 1, {LOSES_REPLY_CODE: False}, id="kept below the partition"),
        pytest.param(PRINTF, STATUS, 0, {NEEDS_QUORUM_CODE: False}, id="introduced"),
        pytest.param(STATUS, ("bash", *STATUS), 0, {NEEDS_QUORUM_CODE: False}, id="changed but not repaired"),
        pytest.param(STATUS, ECHO, 0, {NEEDS_QUORUM_CODE: True, LOSES_REPLY_CODE: False}, id="another fault"),
    ],
)
async def test_warning_says_whether_the_rollout_changes_the_probe(is_applied, old, new, partition, ends_by_code):
    sim = RolloutSimulator(spec=make_spec(old))
    template = None
    if is_applied:
        statefulset = replace(sim.make_statefulset(), template=make_spec(new))
        sim.make_statefulset = lambda: statefulset
    else:
        template = {"spec": {"containers": [{"name": "zookeeper", "livenessProbe": {"exec": {"command": list(new)}}}]}}
    snapshot = await read_snapshot(sim.make_ensemble(), sim.make_clients())

    findings = await review_replacements(sim.make_clients(), snapshot, partition, template=template)
    assert {finding.code: CHANGED_PROBE_NOTE in finding.text for finding in findings} == ends_by_code
    assert all(finding.level is FindingLevel.WARN and not finding.needs_acknowledgment for finding in findings)
