"""Pure functions that compute a pod's status from its containers' states, as the kubelet does."""

from zktui.demo.storage.times import format_now
from zktui.demo.storage.unstructured import JsonObject, find_condition, get_list, get_map

KUBELET_CONDITION_TYPES = ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled")
"""The pod conditions that the kubelet maintains. All are True for a healthy pod."""


def build_pod_status(
    pod: JsonObject, container_statuses: list[JsonObject], *, host_ip: str, ip: str, start_time: str
) -> JsonObject:
    """Build the pod's status. `ip` is empty until the pod has a sandbox."""
    old_status = get_map(pod, "status")
    phase = compute_pod_phase(get_map(pod, "spec").get("restartPolicy", "Always"), container_statuses)
    not_ready = [entry["name"] for entry in container_statuses if not entry["ready"]]
    finished = phase in ("Succeeded", "Failed")
    ready = not not_ready and not finished

    reason_fields: JsonObject = {}
    if finished:
        reason_fields = {"reason": "PodCompleted" if phase == "Succeeded" else "PodFailed"}
    elif not_ready:
        message = f"containers with unready status: [{' '.join(not_ready)}]"
        reason_fields = {"reason": "ContainersNotReady", "message": message}
    conditions: list[JsonObject] = [
        {"type": "PodReadyToStartContainers", "status": _to_condition_status(bool(ip))},
        {"type": "Initialized", "status": "True"},
        {"type": "Ready", "status": _to_condition_status(ready), **reason_fields},
        {"type": "ContainersReady", "status": _to_condition_status(ready), **reason_fields},
        {"type": "PodScheduled", "status": "True"},
    ]

    managed = {entry["type"] for entry in conditions}
    others = [entry for entry in get_list(old_status, "conditions") if entry["type"] not in managed]
    status: JsonObject = {
        "observedGeneration": pod["metadata"].get("generation", 1),
        "phase": phase,
        "conditions": [*others, *(_with_timestamps(pod, entry) for entry in conditions)],
        "hostIP": host_ip,
        "hostIPs": [{"ip": host_ip}],
        "startTime": start_time,
        "containerStatuses": container_statuses,
        "qosClass": old_status.get("qosClass", "BestEffort"),
    }
    if ip:
        status.update(podIP=ip, podIPs=[{"ip": ip}])
    return status


def _to_condition_status(value: bool) -> str:
    return "True" if value else "False"


def _with_timestamps(pod: JsonObject, entry: JsonObject) -> JsonObject:
    """Return the condition with its timestamps, keeping the transition time if the status has not changed."""
    previous = find_condition(pod, entry["type"])
    unchanged = previous is not None and previous["status"] == entry["status"]
    transition_time = previous["lastTransitionTime"] if previous is not None and unchanged else format_now()
    generation = pod["metadata"].get("generation", 1)
    return {**entry, "observedGeneration": generation, "lastProbeTime": None, "lastTransitionTime": transition_time}


def compute_pod_phase(restart_policy: str, container_statuses: list[JsonObject]) -> str:
    """Return Pending until every container has started once, then Running, and finally Succeeded or Failed."""
    waiting = [entry for entry in container_statuses if "waiting" in entry["state"] and not entry["lastState"]]
    if waiting:
        return "Pending"
    terminated = [get_map(entry, "state", "terminated") for entry in container_statuses]
    if restart_policy == "Always" or not all(terminated):
        return "Running"
    failed = any(entry.get("exitCode") for entry in terminated)
    if restart_policy == "OnFailure" and failed:
        return "Running"
    return "Failed" if failed else "Succeeded"
