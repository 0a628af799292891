"""The Kubernetes objects of a seed. `node_memory` is a node's allocatable memory in bytes."""

from __future__ import annotations

from tests.e2e.busy_cluster import IDLE, SCRATCH_VOLUMES, make_budget, make_workload
from tests.scenarios.shapes import KubeObject, make_anti_affinity
from tests.seeds.generate import HOST_LABEL, AntiAffinity, Workload
from zktui.demo.cluster import load_manifest, with_members

START_FILE = "start"
WAIT_FOR_START_FILE = f"until [ -e /var/lib/zookeeper/{START_FILE} ]; do sleep 0.2; done; "


def make_ensemble(namespace: str, ensemble: Workload, node_memory: int, *, needs_start_file: bool) -> list[KubeObject]:
    """Return the project's manifest with the seed's rules, and with a shorter linger and stabilization period."""
    manifest = with_members(load_manifest(), len(ensemble.nodes))
    objects = [obj for obj in manifest if obj["kind"] != "PodDisruptionBudget"]
    for obj in objects:
        obj["metadata"]["namespace"] = namespace

    (pod,) = (obj["spec"]["template"]["spec"] for obj in objects if obj["kind"] == "StatefulSet")
    del pod["affinity"]
    pod.update(_make_scheduling_rules(ensemble))

    (server,) = pod["containers"]
    # Each probe starts processes, which adds up when several clusters run. Only readiness matters to a drain.
    del server["startupProbe"], server["livenessProbe"]
    server["resources"]["requests"] = {"cpu": "300m", "memory": _format_memory(ensemble, node_memory)}
    (linger,) = (variable for variable in server["env"] if variable["name"] == "ZK_LINGER_SECONDS")
    linger["value"] = "1"
    script = server["command"][-1].replace("--sync_limit=5", "--sync_limit=3")
    server["command"][-1] = WAIT_FOR_START_FILE + script if needs_start_file else script
    return [*objects, *_make_budgets(namespace, ensemble)]


def make_app(namespace: str, app: Workload, node_memory: int) -> list[KubeObject]:
    pod = _make_scheduling_rules(app)
    if app.is_pinned:
        pod["nodeSelector"] = {HOST_LABEL: app.nodes[0]}
    if app.has_empty_dir:
        pod["volumes"] = SCRATCH_VOLUMES
    # A container without a CPU request gets almost no CPU on a busy machine.
    container = {**IDLE, "resources": {"requests": {"cpu": "20m", "memory": _format_memory(app, node_memory)}}}
    deployment = make_workload(namespace, app.name, len(app.nodes), container=container, **pod)
    return [deployment, *_make_budgets(namespace, app)]


def _format_memory(workload: Workload, node_memory: int) -> str:
    return f"{node_memory * workload.size // 100 // 2**20}Mi"


def _make_budgets(namespace: str, workload: Workload) -> list[KubeObject]:
    return [make_budget(namespace, workload.name, **workload.budget)] if workload.budget else []


def _make_scheduling_rules(workload: Workload) -> KubeObject:
    labels = {"app": workload.name}
    selector = {"labelSelector": {"matchLabels": labels}}
    rules: KubeObject = {}
    if workload.anti_affinity is AntiAffinity.REQUIRED:
        rules["affinity"] = make_anti_affinity(labels)
    elif workload.anti_affinity is AntiAffinity.PREFERRED:
        term = {"weight": 1, "podAffinityTerm": {**selector, "topologyKey": HOST_LABEL}}
        rules["affinity"] = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}
    if spread := workload.spread:
        constraint = {"maxSkew": 1, "topologyKey": spread.key, "whenUnsatisfiable": spread.when_unsatisfiable}
        rules["topologySpreadConstraints"] = [{**selector, **constraint}]
    return rules
