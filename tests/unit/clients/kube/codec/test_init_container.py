"""Tests for finding the init container that a pod waits for."""

import json

import pytest

from zktui.clients.kube.codec import structs
from zktui.clients.kube.codec.decode import decode_pod
from zktui.core.kube.objects import ContainerExit, InitContainer

RUNNING = {"running": {"startedAt": "1970-01-01T00:01:00Z"}}
SUCCEEDED = {"terminated": {"exitCode": 0}}
FAILED = {"terminated": {"exitCode": 1}}
EXIT = ContainerExit("setup", 1, memory_limit="64Mi")


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({"state": FAILED}, InitContainer("setup", last_exit=EXIT)),
        (
            {"state": {"waiting": {}}, "lastState": FAILED, "restartCount": 2},
            InitContainer("setup", restarts=2, last_exit=EXIT),
        ),
        ({"state": RUNNING}, InitContainer("setup", running_since=60.0)),
        ({"state": {"waiting": {"reason": "ImagePullBackOff"}}}, None),
        ({"state": SUCCEEDED, "lastState": FAILED}, None),
    ],
)
def test_only_an_unfinished_init_container_with_a_log_counts(status, expected):
    containers = [
        {"name": "proxy", "restartPolicy": "Always"},
        {"name": "chown"},
        {"name": "setup", "resources": {"limits": {"memory": "64Mi"}}},
    ]
    statuses = [
        {"name": "proxy", "started": True, "state": RUNNING},
        {"name": "chown", "state": SUCCEEDED},
        {"name": "setup", **status},
    ]
    document = {
        "metadata": {"name": "zk-0", "uid": "uid"},
        "spec": {"initContainers": containers},
        "status": {"phase": "Pending", "initContainerStatuses": statuses},
    }
    pod = decode_pod(structs.get_decoder(structs.Pod).decode(json.dumps(document)))
    assert pod.init_container == expected
    assert pod.has_log is (expected is not None)
