"""Whether a quota has room for the replacement pods: what is used, less the old pods, plus the new ones."""

from unittest.mock import AsyncMock

import pytest

from tests.tables import for_each, row
from tests.unit.maintenance.cases import NOW, THREE
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.api_resources import PODS
from zktui.safety.gates.replacement import list_admissions
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.admission import AdmissionStatus, TemplateChange, try_admission
from zktui.safety.snapshot.quotas import compute_usage
from zktui.safety.snapshot.restart_facts import RestartFacts

NAMES = ("zk-2", "zk-1", "zk-0")
EXISTS = Rejection(409, "AlreadyExists", 'pods "zk-0" already exists', NOW)


def make_container(memory, name="zookeeper", **fields):
    return {"name": name, "resources": {"requests": {"memory": memory}}, **fields}


OLD_POD = Success({"spec": {"containers": [make_container("768Mi"), make_container("256Mi", "injected")]}}, NOW)


def exceed(requested, used, limit, resource="requests.memory"):
    figures = f"requested: {resource}={requested}, used: {resource}={used}, limited: {resource}={limit}"
    return Rejection(403, "Forbidden", f'pods "zk-0" is forbidden: exceeded quota: team, {figures}', NOW)


def make_quota(limit, **spec):
    status = {"hard": {"memory": limit, "services": "1"}, "used": {"memory": "3Gi", "services": "2"}}
    return {"metadata": {"name": "team"}, "spec": spec, "status": status}


async def admit(reply, quotas=(), *, old_pod=OLD_POD, verbs=("create", "list")):
    """Test a template that raises each pod's memory from 1Gi to 2Gi."""
    cluster = AsyncMock()
    cluster.check_access.side_effect = lambda verb, *_: Success(verb in verbs, NOW)
    objects = AsyncMock()
    objects.read.side_effect = lambda resource, *_: old_pod if resource is PODS else Success({}, NOW)
    objects.list.return_value = Success(quotas, NOW)
    objects.create.return_value = reply
    change = TemplateChange({"spec": {"containers": [make_container("1792Mi")]}})
    return await try_admission(cluster, objects, THREE.ensemble, NAMES, change)


@for_each(
    {
        "quota is exactly full": row(exceed("1Gi", "3Gi", "3Gi")),
        "pod count is exactly full": row(exceed(1, 3, 3, "pods")),
        "pod count is overdrawn": row(exceed(1, 3, 2, "count/pods"), refused="zk-2"),
        "new pod exceeds the whole quota": row(exceed("8Gi", "3Gi", "4Gi"), refused="zk-2"),
        "only the first member's growth fits": row(exceed("2Gi", "3Gi", "4Gi"), refused="zk-1"),
        "only the member that fits is replaced": row(exceed("2Gi", "3Gi", "4Gi"), names=("zk-2",)),
        "smaller pod ends an overdraft": row(exceed("512Mi", "3Gi", "2560Mi")),
        "old pod is outside the quota's scope": row(exceed("1Gi", 0, "512Mi"), refused="zk-2"),
        "dry run passes, but the last member does not fit": row(EXISTS, quotas=[make_quota("5Gi")], refused="zk-0"),
        "growth of all members fits exactly": row(EXISTS, quotas=[make_quota("6Gi")]),
        "second quota is behind a full one": row(exceed(1, 3, 3, "pods"), quotas=[make_quota("3Gi")], refused="zk-2"),
        "quota with a scope may not apply": row(EXISTS, quotas=[make_quota("3Gi", scopes=["Terminating"])]),
    },
    quotas=(),
    names=NAMES,
    refused=None,
)
async def test_first_member_without_room_is_named(case, quotas, names, refused):
    facts = RestartFacts(admissions={THREE.ensemble.key: await admit(case, quotas)})
    pods = [THREE.get_pod(name) for name in names]
    results = list_admissions(THREE.snapshot, THREE.ensemble, facts, pods, Restart.UPDATE)
    problems = [result for result in results if result.status is not AdmissionStatus.ADMITTED]
    if refused is None:
        assert problems == []
    else:
        (problem,) = problems
        assert problem.status is AdmissionStatus.REFUSED
        assert refused in problem.reason


async def test_reason_has_the_limit_and_the_usage():
    admission = await admit(exceed("8Gi", "3Gi", "4Gi"))
    reason = admission.apply_quotas(NAMES).reason
    assert "4Gi" in reason and "10Gi" in reason


async def test_exceeded_quota_does_not_pass_if_the_old_pod_cannot_be_read():
    admission = await admit(exceed("8Gi", "3Gi", "4Gi"), old_pod=NoResponse("timed out", NOW))
    assert admission.status is AdmissionStatus.UNKNOWN


async def test_quotas_are_not_listed_without_permission():
    admission = await admit(EXISTS, [make_quota("5Gi")], verbs=("create",))
    assert admission.apply_quotas(NAMES).status is AdmissionStatus.ADMITTED


@pytest.mark.parametrize(
    ("fields", "resource", "expected"),
    [
        ({}, "limits.memory", 0),
        ({"initContainers": [make_container(3)]}, "memory", 4),
        ({"initContainers": [make_container(3, restartPolicy="Always")]}, "memory", 7),
        ({"initContainers": [make_container(3, restartPolicy="Always"), make_container(5)]}, "memory", 8),
        ({"resources": {"limits": {"memory": 9}}, "overhead": {"memory": 1}}, "limits.memory", 10),
    ],
)
def test_usage_of_a_pod(fields, resource, expected):
    assert compute_usage({"containers": [make_container(4)], **fields}, resource) == expected
