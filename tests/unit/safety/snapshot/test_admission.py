"""The dry run of a replacement pod, and what its reply means. tests/e2e/test_replacement.py gets real replies."""

from unittest.mock import AsyncMock

import pytest

from tests.unit.clocks import FakeClock
from tests.unit.maintenance.cases import NOW, THREE
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.zookeeper.types import MemberDetail, MemberStorage
from zktui.safety.snapshot.admission import AdmissionStatus, TemplateChange, classify_admission
from zktui.safety.snapshot.restart_facts import InspectionClients, read_restart_facts

ADMITTED, REFUSED, DOUBTFUL, NOT_ALLOWED, UNKNOWN = AdmissionStatus
EXISTS = Rejection(409, "AlreadyExists", 'pods "zk-0" already exists', NOW)


def forbid(message):
    return Rejection(403, "Forbidden", f'pods "zk-0" is forbidden: {message}', NOW)


@pytest.mark.parametrize(
    ("reply", "status"),
    [
        (EXISTS, ADMITTED),
        (Success({}, NOW), ADMITTED),
        (forbid("maximum memory usage per Container is 512Mi, but limit is 1Gi"), REFUSED),
        (forbid("[minimum cpu usage per Pod is 2, but request is 1, maximum memory usage per Pod is 1Gi]"), REFUSED),
        (forbid("memory max limit to request ratio per Container is 2, but no limit is specified"), REFUSED),
        (Rejection(422, "Invalid", 'Pod "zk-0" is invalid: spec.containers[0].resources.requests: x', NOW), REFUSED),
        (forbid('violates PodSecurity "restricted:latest": runAsNonRoot != true'), REFUSED),
        (forbid("failed quota: team: must specify limits.cpu for: zookeeper"), REFUSED),
        (forbid('error looking up service account default/zk: serviceaccount "zk" not found'), REFUSED),
        (forbid("no PriorityClass with name high was found"), REFUSED),
        (forbid("ValidatingAdmissionPolicy 'p' with binding 'b' denied request: violates PodSecurity x"), DOUBTFUL),
        (forbid("unable to validate against any security context constraint"), DOUBTFUL),
        (Rejection(400, "", 'admission webhook "k" denied the request: violates PodSecurity x', NOW), DOUBTFUL),
        (NoResponse('HTTP 500: failed calling webhook "k": context deadline exceeded', NOW), DOUBTFUL),
        (Rejection(400, "BadRequest", 'admission webhook "k" does not support dry run', NOW), UNKNOWN),
        (Rejection(429, "TooManyRequests", "try again later", NOW), UNKNOWN),
        (NoResponse("timed out", NOW), UNKNOWN),
    ],
)
def test_only_the_built_in_refusals_are_certain(reply, status):
    assert classify_admission(reply).status is status


def test_reason_is_one_bounded_line_without_the_tested_pods_name():
    assert classify_admission(forbid("[a,\n b]")).reason == "a, b"
    assert len(classify_admission(forbid("x" * 100_000)).reason) < 500


def make_statefulset(image):
    spec = {"containers": [{"image": image}], "volumes": [{"name": "data", "emptyDir": {}}, {"name": "scripts"}]}
    template = {"metadata": {"labels": {"app": "zk"}}, "spec": spec}
    claims = [{"metadata": {"name": "data"}}]
    return {"metadata": {"namespace": "default"}, "spec": {"template": template, "volumeClaimTemplates": claims}}


async def read(case=THREE, *, allowed=True, read_only=False, **options):
    cluster = AsyncMock(check_access=AsyncMock(return_value=Success(allowed, NOW)))
    cluster.get_service.return_value = Success({}, NOW)
    members = AsyncMock()
    members.read_storage.return_value = MemberStorage(NOW)
    members.read_metrics.return_value = MemberDetail()
    objects = AsyncMock()
    objects.read.return_value = Success(make_statefulset("current"), NOW)
    objects.patch.return_value = Success(make_statefulset("patched"), NOW)
    objects.create.return_value = EXISTS
    clients = InspectionClients(cluster, members, FakeClock(NOW), None, None, objects, read_only=read_only)
    return await read_restart_facts(clients, case.snapshot, case.ensemble, **options), objects


@pytest.mark.parametrize(
    ("change", "image"),
    [
        (TemplateChange(), "current"),
        (TemplateChange(patch={"spec": {}}), "patched"),
        (TemplateChange(make_statefulset("given")["spec"]["template"], {"spec": {}}), "given"),
    ],
)
async def test_one_dry_run_tests_the_new_template_under_an_existing_name(change, image):
    facts, objects = await read(change=change)
    (request,) = objects.create.call_args_list
    pod = request.args[1]
    assert all(call.kwargs == {"dry_run": True} for call in (request, *objects.patch.call_args_list))
    assert pod["metadata"]["name"] == "zk-0" and "ownerReferences" not in pod["metadata"]
    assert pod["spec"]["containers"] == [{"image": image}]
    claim = {"name": "data", "persistentVolumeClaim": {"claimName": "data-zk-0"}}
    assert pod["spec"]["volumes"] == [claim, {"name": "scripts"}]

    again, objects = await read(known=facts)
    assert again.admissions[THREE.ensemble.key].status is ADMITTED
    assert not objects.mock_calls


async def test_terminating_pod_is_not_the_one_that_is_tested():
    _, objects = await read(THREE.terminating("zk-0"))
    (request,) = objects.create.call_args_list
    assert request.args[1]["metadata"]["name"] == "zk-1"


@pytest.mark.parametrize("restriction", [{"allowed": False}, {"read_only": True}])
async def test_nothing_is_sent_without_permission_or_with_changes_disabled(restriction):
    facts, objects = await read(**restriction)
    assert facts.admissions[THREE.ensemble.key].status is NOT_ALLOWED
    assert not objects.mock_calls
