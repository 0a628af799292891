"""The STATUS, RESTARTS and READINESS GATES columns of a pod, computed as in Kubernetes' pod printer."""

from zktui.demo.storage.times import format_age
from zktui.demo.storage.unstructured import JsonObject, get_list, get_map, is_ready, is_terminating


def get_container_statuses(pod: JsonObject) -> list[JsonObject]:
    return get_list(pod, "status", "containerStatuses")


def format_pod_status(pod: JsonObject) -> str:
    """Return the STATUS column, such as Running, Pending, Terminating, CrashLoopBackOff, Completed or Init:0/1."""
    status = get_map(pod, "status")
    reason = str(status.get("reason") or status.get("phase") or "")
    reason = _format_init_status(pod) or _format_container_status(pod, reason)
    if is_terminating(pod):
        if status.get("reason") == "NodeLost":
            return "Unknown"
        if status.get("phase") not in ("Succeeded", "Failed"):
            return "Terminating"
    return reason


def _format_container_status(pod: JsonObject, reason: str) -> str:
    running = False
    for entry in reversed(get_container_statuses(pod)):
        waiting = get_map(entry, "state", "waiting")
        terminated = get_map(entry, "state", "terminated")
        if waiting.get("reason"):
            reason = waiting["reason"]
        elif terminated:
            reason = _format_terminated_state(terminated)
        elif entry.get("ready") and "running" in get_map(entry, "state"):
            running = True

    if reason == "Completed" and running:
        return "Running" if is_ready(pod) else "NotReady"
    return reason


def _format_terminated_state(terminated: JsonObject) -> str:
    if terminated.get("reason"):
        return terminated["reason"]
    if terminated.get("signal"):
        return f"Signal:{terminated['signal']}"
    return f"ExitCode:{terminated.get('exitCode', 0)}"


def _format_init_status(pod: JsonObject) -> str:
    statuses = get_list(pod, "status", "initContainerStatuses")
    for index, entry in enumerate(statuses):
        waiting = get_map(entry, "state", "waiting")
        terminated = get_map(entry, "state", "terminated")
        if terminated and not terminated.get("exitCode"):
            continue
        if terminated:
            return f"Init:{_format_terminated_state(terminated)}"
        if waiting.get("reason") and waiting["reason"] != "PodInitializing":
            return f"Init:{waiting['reason']}"
        return f"Init:{index}/{len(get_list(pod, 'spec', 'initContainers'))}"
    return ""


def format_pod_restarts(pod: JsonObject) -> str:
    """Return the RESTARTS column: the restart count, and the time since the last restart."""
    statuses = get_container_statuses(pod)
    count = sum(int(entry.get("restartCount") or 0) for entry in statuses)
    finish_times = [get_map(entry, "lastState", "terminated").get("finishedAt") for entry in statuses]
    last = max(filter(None, finish_times), default=None)
    return f"{count} ({format_age(last)} ago)" if count and last else str(count)


def format_readiness_gates(pod: JsonObject) -> str:
    gates = [gate["conditionType"] for gate in get_list(pod, "spec", "readinessGates")]
    true_conditions = {
        entry["type"] for entry in get_list(pod, "status", "conditions") if entry.get("status") == "True"
    }
    passed = sum(gate in true_conditions for gate in gates)
    return f"{passed}/{len(gates)}" if gates else "<none>"
