"""Chapter 8: as whom the server runs, with how much, and how its pods are replaced.

Sources: Kubernetes' tutorial "Managing the ZooKeeper process" (non-root by securityContext, fsGroup, resources, rolling
updates); apps/v1 StatefulSet (a rolling update asks no budget); the JVM (the heap is not all that a process takes).
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from decimal import Decimal

from zktui.core import command_hints
from zktui.core.kube.objects import Pod
from zktui.core.kube.quantity import parse_quantity
from zktui.core.kube.unstructured import Document, get_mapping, get_nested, get_objects, get_strings, get_text
from zktui.core.zookeeper.jvm_heap import find_max_heap, find_max_ram_percentage
from zktui.core.zookeeper.processes import filter_server_processes, parse_processes
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.model import Inventory, find_server_container
from zktui.operations.checks.inventory.run_as_user import Whom, commands_user, server_in, servers_user
from zktui.operations.checks.model import Chapter, Check, Evidence, Result
from zktui.operations.checks.rules.fixes import mending, operated, patched, patches
from zktui.operations.checks.rules.update_strategy import strategy, update

BESIDE_THE_HEAP = Decimal("1.25")
"""How much more than its heap a server takes (metaspace, threads, direct buffers): a rule of thumb, for warnings."""

_FOLDER = re.compile(r"^(?P<mode>d\S{9})\S*\s+\d+\s+(?P<user>\S+)\s+(?P<group>\S+)\s")


def process(inventory: Inventory) -> Iterable[Check]:
    yield _user(inventory)
    yield _group(inventory)
    yield _resources(inventory)
    yield _heap(inventory)
    yield update(inventory)
    yield strategy(inventory)


def _setting(inventory: Inventory, pod: Pod, field: str) -> object | None:
    """Of the container's securityContext, else of the pod's."""
    own = get_nested(find_server_container(inventory, pod), "securityContext", field)
    return (
        own if own is not None else get_nested(inventory.pod_documents.get(pod.name), "spec", "securityContext", field)
    )


def _user(inventory: Inventory) -> Check:
    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            inside = inventory.in_pod(pod.name)
            server, command = servers_user(inside), commands_user(inside)
            if server.value is None:
                yield Evidence(pod.name, Result.UNKNOWN, server.why)
                continue
            words = str(server.value)
            if server_in(inside) is not None and command.value is not None:
                same = server.value == command.value
                words += ", the server too" if same else f"; a command in its container is {command.value}"
            forced = _setting(inventory, pod, "runAsNonRoot") is True or isinstance(
                _setting(inventory, pod, "runAsUser"), int
            )
            if server.value.root:
                yield Evidence(pod.name, Result.FAIL, words)
            else:
                chosen = "" if forced else ", by the image's own choice"
                yield Evidence(pod.name, Result.PASS if forced else Result.WARN, f"{words}{chosen}")

    fixed = {"runAsNonRoot": True, "runAsUser": 1000, "fsGroup": 1000}
    found = tuple(seen())
    bad = any(e.result in (Result.FAIL, Result.WARN) for e in found)
    return Check(
        "process.user",
        Chapter.PROCESS,
        "The server does not run as root",
        found,
        "Who breaks out of a server that runs as root is root on its node. Set runAsUser, runAsNonRoot and fsGroup in "
        "the pod's securityContext; the files on its volume must then be that user's." + mending(inventory, "user"),
        patch=patches(inventory, lambda _: {"securityContext": fixed}) if bad else (),
        by_hand="kubectl exec zk-0 -- ps -elf",
    )


def _group(inventory: Inventory) -> Check:
    """May the server write to its data folder, by its own user or by fsGroup?"""

    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            inside = inventory.in_pod(pod.name)
            who, told = servers_user(inside), inside.output("data-folder")
            found = _FOLDER.search(told.value or "")
            if found is None or who.value is None:
                why = told.why if found is None else who.why
                yield Evidence(pod.name, Result.UNKNOWN, why or "the folder's owner was not understood")
                continue
            numbers = _FOLDER.search(inside.output("data-owner").value or "")
            yield Evidence(pod.name, *_may_write(found, numbers or found, who.value))

    return Check(
        "process.group",
        Chapter.PROCESS,
        "The data folder is the server's own",
        tuple(seen()),
        "A server that can't write to its data folder does not start. fsGroup in the pod's securityContext makes the "
        "volume the group's when it is mounted.",
        by_hand="kubectl exec zk-0 -- ls -ld /var/lib/zookeeper/data",
    )


def _may_write(folder: re.Match[str], owner: re.Match[str], who: Whom) -> tuple[Result, str]:
    """`owner` is the folder with its user and group as numbers, where those were asked for."""
    words = f"{folder['mode']} {folder['user']} {folder['group']}"
    users, groups = {folder["user"], owner["user"]}, {folder["group"], owner["group"]}
    if who.root:
        return Result.PASS, f"{words}: root may write anywhere"
    if users & {who.uid, who.user} and folder["mode"][2] == "w":
        return Result.PASS, f"{words}: its own"
    if groups & who.groups and folder["mode"][5] == "w":
        return Result.PASS, f"{words}: its group's"
    if folder["mode"][8] == "w":
        return Result.WARN, f"{words}: anybody's"
    if not who.gid:
        return Result.UNKNOWN, f"{words}: which groups the server's user {who.user or who.uid} is in is not known"
    return Result.FAIL, f"{words}: {who} may not write there"


def _resources(inventory: Inventory) -> Check:
    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            container = find_server_container(inventory, pod)
            if container is None:
                yield Evidence(pod.name, Result.UNKNOWN, "its specification is not known")
                continue
            requests, limits = (get_mapping(container, "resources", kind) for kind in ("requests", "limits"))
            qos = get_text(inventory.pod_documents[pod.name], "status", "qosClass")
            words = f"requests {_listed(requests)}, limits {_listed(limits)}" + (f", {qos}" if qos else "")
            missing = [name for name in ("cpu", "memory") if not get_text(requests, name)]
            yield Evidence(pod.name, Result.WARN if missing else Result.PASS, words)

    found = tuple(seen())
    wanted = "cpu=500m,memory=1Gi"

    def at_once(crew: Ensemble) -> str:
        kind, _, name = crew.owner_names[0].partition("/")
        words = ("set", "resources", kind, name, "-c", crew.container, f"--requests={wanted}")
        return command_hints.format_kubectl(*words, namespace=crew.namespace)

    mend = ""
    if inventory.ensemble.is_statefulset and not operated(inventory):
        line = ("set-resources", inventory.ensemble.name, "--requests", wanted)
        mend = f" To change it with quorum beside it: {command_hints.format_zktui(*line, namespace=inventory.ensemble.namespace)}"
    return Check(
        "process.resources",
        Chapter.PROCESS,
        "CPU and memory are requested",
        found,
        "Without a request nothing is set aside for a member: it is among the first to be killed when its node has no "
        f"memory left, and a slow member loses its leader.{mend}{mending(inventory, 'resources')}",
        patch=tuple(map(at_once, patched(inventory))) if any(e.result is Result.WARN for e in found) else (),
        by_hand="kubectl get sts zk -o yaml",
    )


def _listed(resources: Document) -> str:
    return " ".join(f"{key}={value}" for key, value in resources.items()) or "none"


def _heap(inventory: Inventory) -> Check:
    """Does the heap fit the memory limit; where there is none, what was requested?"""

    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            container = find_server_container(inventory, pod)
            if container is None:
                yield Evidence(pod.name, Result.UNKNOWN, "its specification is not known")
                continue
            listed = inventory.in_pod(pod.name).output("processes").value or ""
            running = [p.command for p in filter_server_processes(parse_processes(listed))]
            declared = [*get_strings(container, "command"), *get_strings(container, "args")]
            env = {get_text(e, "name"): get_text(e, "value") for e in get_objects(container, "env")}
            words, variables = running or declared, {} if running else env
            resources = get_mapping(container, "resources")
            yield Evidence(
                pod.name, *_fits(find_max_heap(words, variables), find_max_ram_percentage(words, variables), resources)
            )

    return Check(
        "process.heap",
        Chapter.PROCESS,
        "The heap fits the container's memory",
        tuple(seen()),
        "A JVM takes more than its heap: over the limit the kernel kills it, and over the request it is first in line "
        "when the node runs out. Keep -Xmx at three quarters of the limit, or of the request where there is none."
        + mending(inventory, "resources")
        * operated(inventory),
        by_hand="kubectl exec zk-0 -- ps -elf",
    )


def _fits(heap: int | None, percent: Decimal | None, resources: Document) -> tuple[Result, str]:
    limit, request = (parse_quantity(get_text(resources, kind, "memory")) for kind in ("limits", "requests"))
    room, what = (limit, "limit") if limit is not None else (request, "request")
    if heap is None and percent is not None:
        if limit is None:
            return Result.WARN, f"the JVM takes up to {percent:f}% of the node's memory: there is no limit"
        heap = int(limit * percent / 100)
    if heap is None:
        share = "a quarter of the limit" if limit is not None else "a quarter of the node's memory"
        return Result.WARN, f"no -Xmx: the JVM takes up to {share}"
    size = f"heap {heap >> 20} MiB"
    if room is None:
        return Result.WARN, f"{size}, and memory is neither limited nor requested"
    told = f"{size}, {what} {get_text(resources, f'{what}s', 'memory')}"
    if heap >= room:
        return (Result.FAIL if limit is not None else Result.WARN), f"{told}: it does not fit"
    if heap * BESIDE_THE_HEAP > room:
        return Result.WARN, f"{told}: too little beside the heap"
    return Result.PASS, told
