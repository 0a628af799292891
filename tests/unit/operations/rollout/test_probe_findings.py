"""The review of a rollout tells the probes that the members have from those that they get."""

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.helpers import review_replacement
from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.core.kube.objects import Container, PodSpec
from zktui.safety.gates.unready_address import UNREADY_ADDRESS_CODE
from zktui.safety.model.finding import FindingLevel
from zktui.safety.snapshot.liveness import CHANGED_PROBE_NOTE, LOSES_REPLY_CODE, NEEDS_QUORUM_CODE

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

    findings = await review_replacement(sim, template, partition)
    assert {finding.code: CHANGED_PROBE_NOTE in finding.text for finding in findings} == ends_by_code
    assert all(finding.level is FindingLevel.WARN and not finding.needs_acknowledgment for finding in findings)


def make_service(name, *, publishes):
    return {"metadata": {"name": name}, "spec": {"publishNotReadyAddresses": publishes}}


@pytest.mark.parametrize(
    ("old", "new", "services", "partition", "stops"),
    [
        pytest.param(STATUS, STATUS, [], 0, True, id="kept"),
        pytest.param(STATUS, PRINTF, [], 0, False, id="probe is repaired"),
        pytest.param(PRINTF, STATUS, [], 0, True, id="probe is introduced"),
        pytest.param(STATUS, STATUS, [make_service("zk-hs", publishes=True)], 0, False, id="Service is repaired"),
        pytest.param(STATUS, STATUS, [make_service("zk-cs", publishes=True)], 0, True, id="another Service changes"),
        pytest.param(STATUS, STATUS, [], 2, False, id="only the highest id is replaced"),
    ],
)
async def test_hidden_members_are_judged_as_the_rollout_leaves_them(old, new, services, partition, stops):
    spec = PodSpec((Container("zookeeper", "zookeeper:3.9", readiness_command=old),))
    sim = RolloutSimulator(spec=spec, publishes_unready_addresses=False)
    template = {"spec": {"containers": [{"name": "zookeeper", "readinessProbe": {"exec": {"command": list(new)}}}]}}

    findings = await review_replacement(sim, template, partition, services=tuple(services))
    assert [finding.code for finding in findings] == ([UNREADY_ADDRESS_CODE] if stops else [])
