"""Cases for requests that the API server proxies to a kubelet, such as missing logs and closed ports."""

import asyncio
from typing import Any

from tests.deadline import DEADLINE
from tests.vectors.recorder import Case, Object, Recorder, make_pod_body

PORT_FORWARD_PROTOCOL = "v4.channel.k8s.io"
EXEC_PROTOCOL = "v5.channel.k8s.io"
IMAGE = "zookeeper:3.9"
CLOSED_PORT = 9
"""The port of the discard service, on which nothing listens."""


async def stream_from_unscheduled_pod(recorder: Recorder) -> None:
    await recorder.send("POST", recorder.core_path("pods"), make_pod_body("zk-0", None))
    pod = recorder.core_path("pods", "zk-0")
    await recorder.record("log", "GET", f"{pod}/log")
    await recorder.record("log of a container that is none", "GET", f"{pod}/log?container=x")
    await recorder.record("log of no pod", "GET", recorder.core_path("pods", "zk-9", "log"))
    await recorder.record("log with two starts", "GET", f"{pod}/log?sinceSeconds=1&sinceTime=2026-01-01T00:00:00Z")
    await recorder.record("log with fewer lines than none", "GET", f"{pod}/log?tailLines=-1")
    await recorder.record("log with no bytes", "GET", f"{pod}/log?limitBytes=0")
    await recorder.record("log from no time", "GET", f"{pod}/log?sinceTime=yesterday")
    await recorder.record("log from seconds to come", "GET", f"{pod}/log?sinceSeconds=0")
    await recorder.record("exec", "GET", f"{pod}/exec?command=ls&stdout=true")
    await recorder.record("forward", "GET", f"{pod}/portforward?ports=2181")
    await recorder.send("POST", recorder.core_path("pods"), _make_two_container_pod("two"))
    await recorder.record("log of one of two", "GET", recorder.core_path("pods", "two", "log"))
    await recorder.record(
        "exec in one of two", "GET", recorder.core_path("pods", "two", "exec") + "?command=ls&stdout=true"
    )


def _make_two_container_pod(name: str) -> Any:
    return make_pod_body(name, None, containers=[{"name": "a", "image": "i:1"}, {"name": "b", "image": "i:1"}])


async def stream_from_waiting_container(recorder: Recorder) -> None:
    """The container waits for the missing ConfigMap of a volume."""
    await recorder.server.wait_for_kubelet()
    volumes = [{"name": "v", "configMap": {"name": "absent"}}]
    container = {"name": "c", "image": IMAGE, "imagePullPolicy": "Never", "command": ["sleep", "600"]}
    mounted = {**container, "volumeMounts": [{"name": "v", "mountPath": "/v"}]}
    await recorder.send(
        "POST", recorder.core_path("pods"), make_pod_body("p", "node-1", containers=[mounted], volumes=volumes)
    )
    pod = recorder.core_path("pods", "p")
    await _wait_for_container_state(recorder, pod, "waiting")
    await recorder.record("log", "GET", f"{pod}/log")
    await recorder.record("log, followed", "GET", f"{pod}/log?follow=true")
    await recorder.record("log of the run before", "GET", f"{pod}/log?previous=true")
    await recorder.record("log of a container that is none", "GET", f"{pod}/log?container=x")
    await recorder.send("DELETE", f"{pod}?gracePeriodSeconds=0")


async def stream_from_running_container(recorder: Recorder) -> None:
    await recorder.server.wait_for_kubelet()
    container = {"name": "c", "image": IMAGE, "imagePullPolicy": "Never", "command": ["sleep", "600"]}
    await recorder.send("POST", recorder.core_path("pods"), make_pod_body("p", "node-1", containers=[container]))
    pod = recorder.core_path("pods", "p")
    await _wait_for_container_state(recorder, pod, "running")
    await recorder.record("log", "GET", f"{pod}/log")
    await recorder.record("log of the run before", "GET", f"{pod}/log?previous=true")
    await recorder.record_channels("a closed port", f"{pod}/portforward?ports={CLOSED_PORT}", PORT_FORWARD_PROTOCOL, 1)
    await recorder.record("no port", "GET", f"{pod}/portforward", headers=_make_upgrade_headers(PORT_FORWARD_PROTOCOL))
    await recorder.record_channels(
        "a command that is none", f"{pod}/exec?command=nonsense&stdout=true&stderr=true", EXEC_PROTOCOL, 3
    )
    await recorder.record_channels(
        "a command that fails", f"{pod}/exec?command=false&stdout=true&stderr=true", EXEC_PROTOCOL, 3
    )
    await recorder.send("DELETE", f"{pod}?gracePeriodSeconds=0")


def _make_upgrade_headers(protocol: str) -> dict[str, str]:
    return {
        "Connection": "Upgrade",
        "Upgrade": "websocket",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA==",
        "Sec-WebSocket-Protocol": protocol,
    }


async def _wait_for_container_state(recorder: Recorder, pod: str, state: str) -> None:
    """Wait until the kubelet reports this state for the pod's container."""
    async with asyncio.timeout(3 * DEADLINE):
        while True:
            status: Object = (await recorder.send("GET", pod)).get("status", {})
            containers: list[Object] = status.get("containerStatuses") or []
            if any(state in entry.get("state", {}) for entry in containers):
                return
            await asyncio.sleep(0.1)


CASES: dict[str, Case] = {"kubelet-without-node": stream_from_unscheduled_pod}
NODE_CASES: dict[str, Case] = {
    "kubelet-not-started": stream_from_waiting_container,
    "kubelet-started": stream_from_running_container,
}
"""The cases that need a node and its kubelet."""
