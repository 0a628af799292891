"""Chapter 8: check the server's user, its resources, and how its pods are replaced.

Sources: "Managing the ZooKeeper process" in the Kubernetes tutorial (non-root by securityContext, fsGroup, resources,
rolling updates), apps/v1 StatefulSet (a rolling update ignores PDBs), and the JVM (a process uses more memory than its
heap).
"""

import re
from collections.abc import Iterable
from decimal import Decimal

from zktui.core.advice import command_hints
from zktui.core.kube.manager_profiles import Setting
from zktui.core.kube.objects import Pod
from zktui.core.kube.quantity import parse_quantity
from zktui.core.kube.unstructured import Unstructured, get_mapping, get_nested, get_objects, get_strings, get_text
from zktui.core.zookeeper.jvm_heap import find_max_heap, find_max_ram_percentage
from zktui.core.zookeeper.processes import filter_server_processes, parse_processes
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.model import Inventory, find_server_container
from zktui.operations.checks.inventory.run_as_user import (
    RunAsUser,
    find_exec_user,
    find_server_process,
    find_server_user,
)
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckResult
from zktui.operations.checks.rules.fixes import (
    build_template_patches,
    describe_fix,
    list_patchable_groups,
)
from zktui.operations.checks.rules.update_strategy import check_revisions, check_update_strategy
from zktui.util.text import format_size

HEAP_OVERHEAD_FACTOR = Decimal("1.25")
"""A server's memory use relative to its heap (metaspace, threads, direct buffers). A rule of thumb for warnings."""

_DIR_LISTING_PATTERN = re.compile(r"^(?P<mode>d\S{9})\S*\s+\d+\s+(?P<user>\S+)\s+(?P<group>\S+)\s")


def check_process(inventory: Inventory) -> Iterable[Check]:
    yield _check_user(inventory)
    yield _check_data_dir_access(inventory)
    yield _check_resources(inventory)
    yield _check_heap(inventory)
    yield check_revisions(inventory)
    yield check_update_strategy(inventory)


def _get_security_setting(inventory: Inventory, pod: Pod, field: str) -> object | None:
    """Return a field of the container's securityContext, or else of the pod's."""
    container_value = get_nested(find_server_container(inventory, pod), "securityContext", field)
    if container_value is not None:
        return container_value
    return get_nested(inventory.pod_documents.get(pod.name), "spec", "securityContext", field)


def _check_user(inventory: Inventory) -> Check:
    patch = {"securityContext": {"runAsNonRoot": True, "runAsUser": 1000, "fsGroup": 1000}}
    evidence = tuple(_evaluate_user(inventory, pod) for pod in inventory.pods)
    needs_fix = any(item.result in (CheckResult.FAIL, CheckResult.WARN) for item in evidence)
    return Check(
        code="process.user",
        chapter=Chapter.PROCESS,
        title="Server user",
        evidence=evidence,
        advice=describe_fix(
            inventory,
            Setting.USER,
            "A compromised server that runs as root puts its node at risk. Set runAsUser, runAsNonRoot and fsGroup in "
            "the pod's securityContext. That user must own the files on the data volume.",
        ),
        fix_commands=build_template_patches(inventory, lambda _: patch) if needs_fix else (),
        manual_command="kubectl exec zk-0 -- ps -elf",
    )


def _evaluate_user(inventory: Inventory, pod: Pod) -> CheckEvidence:
    inspection = inventory.get_inspection(pod.name)
    lookup = find_server_user(inspection)
    user = lookup.value
    if user is None:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, lookup.reason)
    if pod.name not in inventory.pod_documents and not user.is_root:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, f"runs as {user}; cannot read the pod's securityContext")

    exec_user = find_exec_user(inspection).value
    if find_server_process(inspection) is None:
        message = f"exec sessions run as {user}; no ZooKeeper process found"
    elif exec_user is not None and exec_user != user:
        message = f"runs as {user}; exec sessions run as {exec_user}"
    else:
        message = f"runs as {user}"

    if user.is_root:
        return CheckEvidence(pod.name, CheckResult.FAIL, message)
    requires_non_root = _get_security_setting(inventory, pod, "runAsNonRoot") is True
    sets_user = isinstance(_get_security_setting(inventory, pod, "runAsUser"), int)
    if requires_non_root or sets_user:
        return CheckEvidence(pod.name, CheckResult.PASS, message)
    return CheckEvidence(pod.name, CheckResult.WARN, f"{message}; set by the image, not enforced by securityContext")


def _check_data_dir_access(inventory: Inventory) -> Check:
    """Check that the server can write to its data directory, as its owner or through fsGroup."""
    return Check(
        code="process.group",
        chapter=Chapter.PROCESS,
        title="Data directory permissions",
        evidence=tuple(_evaluate_data_dir(inventory, pod) for pod in inventory.pods),
        advice=(
            "A server that cannot write to its data directory does not start. Set fsGroup in the pod's "
            "securityContext to give its group access to the volume, and check that the volume is not read-only."
        ),
        manual_command="kubectl exec zk-0 -- ls -ld /var/lib/zookeeper/data",
    )


def _evaluate_data_dir(inventory: Inventory, pod: Pod) -> CheckEvidence:
    inspection = inventory.get_inspection(pod.name)
    if inspection.storage is not None and inspection.storage.unwritable:
        directories = " and ".join(inspection.storage.unwritable)
        return CheckEvidence(pod.name, CheckResult.FAIL, f"cannot write to {directories}")

    output = inspection.get_output("data-folder")
    listing = _DIR_LISTING_PATTERN.search(output.value or "")
    if listing is None:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, output.reason or "cannot parse the output of ls")
    run_as = find_server_user(inspection)
    if run_as.value is None:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, run_as.reason)

    numeric_listing = _DIR_LISTING_PATTERN.search(inspection.get_output("data-owner").value or "")
    result, message = _evaluate_write_access(listing, numeric_listing or listing, run_as.value)
    return CheckEvidence(pod.name, result, message)


def _evaluate_write_access(
    listing: re.Match[str], numeric_listing: re.Match[str], run_as: RunAsUser
) -> tuple[CheckResult, str]:
    """Evaluate the directory's mode. `numeric_listing` has its user and group as numbers, if those were read."""
    message = f"{listing['mode']} {listing['user']} {listing['group']}"
    users = {listing["user"], numeric_listing["user"]}
    groups = {listing["group"], numeric_listing["group"]}
    is_user_writable = listing["mode"][2] == "w"
    is_group_writable = listing["mode"][5] == "w"
    is_world_writable = listing["mode"][8] == "w"

    if run_as.is_root:
        return CheckResult.PASS, f"{message}: writable by root"
    if is_user_writable and users & {run_as.uid, run_as.user}:
        return CheckResult.PASS, f"{message}: writable by the server's user"
    if is_group_writable and groups & run_as.groups:
        return CheckResult.PASS, f"{message}: writable by the server's group"
    if is_world_writable:
        return CheckResult.WARN, f"{message}: world-writable"
    if not run_as.gid:
        user = run_as.user or run_as.uid
        return CheckResult.UNKNOWN, f"{message}: the groups of user {user} are unknown"
    return CheckResult.FAIL, f"{message}: not writable by {run_as}"


def _check_resources(inventory: Inventory) -> Check:
    evidence = tuple(_evaluate_resources(inventory, pod) for pod in inventory.pods)
    suggested = "cpu=500m,memory=1Gi"

    def build_command(group: Ensemble) -> str:
        kind, _, name = group.owner_names[0].partition("/")
        argv = ("set", "resources", kind, name, "-c", group.container, f"--requests={suggested}")
        return command_hints.format_kubectl(*argv, namespace=group.namespace)

    risk = "A member without requests can be starved of CPU, and is killed first when its node runs out of memory."
    needs_fix = any(item.result is CheckResult.WARN for item in evidence)
    return Check(
        code="process.resources",
        chapter=Chapter.PROCESS,
        title="CPU and memory requests",
        evidence=evidence,
        advice=describe_fix(inventory, Setting.RESOURCES, risk),
        fix_commands=tuple(map(build_command, list_patchable_groups(inventory))) if needs_fix else (),
        manual_command="kubectl get sts zk -o yaml",
    )


def _evaluate_resources(inventory: Inventory, pod: Pod) -> CheckEvidence:
    container = find_server_container(inventory, pod)
    if container is None:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, "cannot read the container spec")

    requests = get_mapping(container, "resources", "requests")
    limits = get_mapping(container, "resources", "limits")
    message = f"requests {_format_resources(requests)}, limits {_format_resources(limits)}"
    if qos := get_text(inventory.pod_documents[pod.name], "status", "qosClass"):
        message += f", {qos}"

    has_requests = get_text(requests, "cpu") and get_text(requests, "memory")
    return CheckEvidence(pod.name, CheckResult.PASS if has_requests else CheckResult.WARN, message)


def _format_resources(resources: Unstructured) -> str:
    return " ".join(f"{key}={value}" for key, value in resources.items()) or "none"


def _check_heap(inventory: Inventory) -> Check:
    """Check that the heap fits the memory limit, or the request if there is no limit."""
    remedy = "Set -Xmx to at most 75% of the limit, or of the request if there is no limit."
    return Check(
        code="process.heap",
        chapter=Chapter.PROCESS,
        title="JVM heap size",
        evidence=tuple(_evaluate_member_heap(inventory, pod) for pod in inventory.pods),
        advice=(
            "A JVM uses more memory than its heap. Above the limit it is OOMKilled, and above the request it is "
            f"evicted early. {describe_fix(inventory, Setting.HEAP, remedy)}"
        ),
        manual_command="kubectl exec zk-0 -- ps -elf",
    )


def _evaluate_member_heap(inventory: Inventory, pod: Pod) -> CheckEvidence:
    """Evaluate the heap of the running server, or the one that the spec declares if no server is running."""
    container = find_server_container(inventory, pod)
    if container is None:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, "cannot read the container spec")
    inspection = inventory.get_inspection(pod.name)
    if reason := inspection.find_unanswered("processes"):
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, reason)

    processes = parse_processes(inspection.get_output("processes").value or "")
    argv = [server.command for server in filter_server_processes(processes)]
    env: dict[str, str] = {}
    if not argv:
        argv = [*get_strings(container, "command"), *get_strings(container, "args")]
        env = {get_text(entry, "name"): get_text(entry, "value") for entry in get_objects(container, "env")}

    heap = find_max_heap(argv, env)
    percent = find_max_ram_percentage(argv, env)
    result, message = _evaluate_heap(heap, percent, get_mapping(container, "resources"))
    return CheckEvidence(pod.name, result, message)


def _evaluate_heap(heap: int | None, percent: Decimal | None, resources: Unstructured) -> tuple[CheckResult, str]:
    limit = parse_quantity(get_text(resources, "limits", "memory"))
    if heap is None and percent is not None:
        if limit is None:
            return CheckResult.WARN, f"no memory limit; the heap can grow to {percent:f}% of the node's memory"
        heap = int(limit * percent / 100)
    if heap is None:
        share = "25% of the limit" if limit is not None else "25% of the node's memory"
        return CheckResult.WARN, f"no -Xmx; the heap can grow to {share}"

    size = f"heap {format_size(heap)}"
    bound_kind = "limit" if limit is not None else "request"
    bound = get_text(resources, f"{bound_kind}s", "memory")
    memory = parse_quantity(bound)
    if memory is None:
        return CheckResult.WARN, f"{size}; no memory limit or request"

    summary = f"{size}, {bound_kind} {bound}"
    if heap >= memory:
        result = CheckResult.FAIL if limit is not None else CheckResult.WARN
        return result, f"{summary}; the heap does not fit"
    if heap * HEAP_OVERHEAD_FACTOR > memory:
        return CheckResult.WARN, f"{summary}; too little headroom for non-heap memory"
    return CheckResult.PASS, summary
