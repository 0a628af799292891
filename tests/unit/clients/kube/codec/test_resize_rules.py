"""The room that a pod takes on its node during and after an in-place resize, as a table."""

import json

import msgspec

from tests.tables import for_each, row
from zktui.clients.kube.codec import decode, structs

IN_PROGRESS = {"conditions": [{"type": "PodResizeInProgress", "status": "True"}]}
DEFERRED = {"conditions": [{"type": "PodResizePending", "status": "True", "reason": "Deferred"}]}
INFEASIBLE = {"conditions": [{"type": "PodResizePending", "status": "True", "reason": "Infeasible"}]}


def build_resources(cpu):
    return {"resources": {"requests": {"cpu": f"{cpu}m"}}}


def build_status(allocated, enacted):
    status = build_resources(enacted) if enacted else {}
    if allocated:
        status["allocatedResources"] = {"cpu": f"{allocated}m"}
    return status


def decode_pod(spec, status, generation=1):
    body = {"metadata": {"generation": generation}, "spec": spec, "status": status}
    return decode.decode_pod(msgspec.json.decode(json.dumps(body), type=structs.Pod))


@for_each(
    {
        "no resize": row({}, desired=100, allocated=100, enacted=100, takes=100),
        "kubelet that reports nothing": row({}, desired=100, allocated=None, enacted=None, takes=100),
        "growth in progress": row(IN_PROGRESS, desired=300, allocated=300, enacted=100, takes=300),
        "shrinking in progress": row(IN_PROGRESS, desired=100, allocated=100, enacted=300, takes=300),
        "deferred growth": row(DEFERRED, desired=300, allocated=100, enacted=100, takes=300),
        "infeasible growth": row(INFEASIBLE, desired=900, allocated=100, enacted=100, takes=100),
        "infeasible growth after another": row(INFEASIBLE, desired=900, allocated=300, enacted=100, takes=300),
        "infeasible while not running": row(INFEASIBLE, desired=900, allocated=100, enacted=None, takes=100),
        "infeasible before 1.33": row({"resize": "Infeasible"}, desired=900, allocated=None, enacted=100, takes=100),
    }
)
def test_container_sidecar_and_pod_level_requests(case, desired, allocated, enacted, takes):
    container = {"name": "c", **build_resources(desired)}
    reported = build_status(allocated, enacted)
    statuses = [{"name": "other", **build_status(7, 7)}, {"name": "c", **reported}]
    pods = (
        decode_pod({"containers": [container]}, {**case, "containerStatuses": statuses}),
        decode_pod(
            {"initContainers": [{**container, "restartPolicy": "Always"}]}, {**case, "initContainerStatuses": statuses}
        ),
        decode_pod(build_resources(desired), {**case, **reported}),
    )
    assert [pod.spec.cpu for pod in pods] == [takes] * 3
    assert [pod.may_be_resized for pod in pods] == [bool(case)] * 3


def test_finished_resize_shows_in_the_generation():
    assert decode_pod({}, {}, generation=2).may_be_resized
