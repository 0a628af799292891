"""The Kubernetes objects of a seed. `node_memory` is a node's allocatable memory in bytes."""

from copy import deepcopy
from pathlib import Path

from tests.e2e.busy_cluster import IDLE, make_budget, make_object, make_workload
from tests.scenarios.shapes import KubeObject, make_anti_affinity
from tests.seeds.spec import HOST_LABEL, POOL_LABELS, AntiAffinity, Owner, SeedSpec, Storage, Workload
from zktui.demo.cluster import load_manifest, with_members

MEMBER_LABEL = "example.com/member"
WAIT_FOR_START_FILE = "until [ -e /start/$(hostname -s) ]; do sleep 0.2; done; "


def make_ensemble(namespace: str, spec: SeedSpec, node_memory: int, *, start_dir: Path | None) -> list[KubeObject]:
    """Return the project's manifest with the seed's rules, and with a shorter linger and stabilization period.

    With `start_dir`, a server starts only once that directory has a file with the name of its member.
    """
    ensemble = spec.ensemble
    manifest = with_members(load_manifest(), len(ensemble.nodes))
    objects = [obj for obj in manifest if obj["kind"] != "PodDisruptionBudget"]
    for obj in objects:
        obj["metadata"]["namespace"] = namespace

    (statefulset,) = (obj["spec"] for obj in objects if obj["kind"] == "StatefulSet")
    pod = statefulset["template"]["spec"]
    del pod["affinity"]
    pod.update(_make_scheduling_rules(ensemble))
    pod["nodeSelector"] = {**POOL_LABELS, **pod.get("nodeSelector", {})}

    (server,) = pod["containers"]
    # Each probe starts processes, which adds up when several clusters run. Only readiness matters here.
    del server["startupProbe"], server["livenessProbe"]
    server["resources"]["requests"] = {"cpu": "300m", "memory": _format_memory(ensemble, node_memory)}
    (linger,) = (variable for variable in server["env"] if variable["name"] == "ZK_LINGER_SECONDS")
    linger["value"] = "1"
    server["command"][-1] = server["command"][-1].replace("--sync_limit=5", "--sync_limit=3")

    if source := _make_volume_source(namespace, ensemble.storage):
        del statefulset["volumeClaimTemplates"]
        pod["volumes"].append({"name": "datadir", **source})
    if ensemble.storage is Storage.HOST_PATH:
        # The kubelet creates the directory for root.
        del pod["securityContext"], server["securityContext"]
    if start_dir:
        pod["volumes"].append({"name": "start", "hostPath": {"path": str(start_dir), "type": "Directory"}})
        server["volumeMounts"].append({"name": "start", "mountPath": "/start", "readOnly": True})
        server["command"][-1] = WAIT_FOR_START_FILE + server["command"][-1]

    if spec.updates_on_delete:
        statefulset["updateStrategy"] = {"type": "OnDelete"}
    if spec.owner is Owner.DEPLOYMENTS:
        objects = [obj for obj in objects if obj["kind"] != "StatefulSet"]
        for member in spec.members:
            objects += _make_member_deployment(namespace, member, statefulset)
    return [*objects, *_make_budgets(namespace, ensemble)]


def _make_member_deployment(namespace: str, member: str, statefulset: KubeObject) -> list[KubeObject]:
    """Return a Deployment and its PVCs. Its pod has the host name and the volumes that the StatefulSet would give."""
    template = deepcopy(statefulset["template"])
    labels = template["metadata"]["labels"]
    labels[MEMBER_LABEL] = member
    template["spec"].update(hostname=member, subdomain=statefulset["serviceName"])

    claims: list[KubeObject] = []
    for claim_template in statefulset.get("volumeClaimTemplates", ()):
        volume = claim_template["metadata"]["name"]
        claim = f"{volume}-{member}"
        claims.append(make_object("v1", "PersistentVolumeClaim", namespace, claim, claim_template["spec"]))
        template["spec"]["volumes"].append({"name": volume, "persistentVolumeClaim": {"claimName": claim}})

    spec = {"replicas": 1, "strategy": {"type": "Recreate"}, "selector": {"matchLabels": labels}, "template": template}
    return [*claims, make_object("apps/v1", "Deployment", namespace, member, spec)]


def make_app(namespace: str, app: Workload, node_memory: int) -> list[KubeObject]:
    pod = _make_scheduling_rules(app)
    # A container without a CPU request gets almost no CPU on a busy machine.
    container = {**IDLE, "resources": {"requests": {"cpu": "20m", "memory": _format_memory(app, node_memory)}}}
    if source := _make_volume_source(namespace, app.storage):
        pod["volumes"] = [{"name": "scratch", **source}]
        container["volumeMounts"] = [{"name": "scratch", "mountPath": "/scratch"}]
    deployment = make_workload(namespace, app.name, len(app.nodes), container=container, **pod)
    return [deployment, *_make_budgets(namespace, app)]


def _make_volume_source(namespace: str, storage: Storage) -> KubeObject | None:
    """Return the source of a volume that the pod's own spec declares."""
    match storage:
        case Storage.EMPTY_DIR:
            return {"emptyDir": {}}
        case Storage.HOST_PATH:
            # The real nodes share this machine's file system, apart from a few directories such as /var/lib.
            return {"hostPath": {"path": f"/var/lib/{namespace}", "type": "DirectoryOrCreate"}}
        case Storage.EPHEMERAL:
            claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
            return {"ephemeral": {"volumeClaimTemplate": {"spec": claim}}}
        case _:
            return None


def _format_memory(workload: Workload, node_memory: int) -> str:
    return f"{node_memory * workload.size // 100 // 2**20}Mi"


def _make_budgets(namespace: str, workload: Workload) -> list[KubeObject]:
    return [make_budget(namespace, workload.name, **workload.budget)] if workload.budget else []


def _make_scheduling_rules(workload: Workload) -> KubeObject:
    labels = {"app": workload.name}
    selector = {"labelSelector": {"matchLabels": labels}}
    rules: KubeObject = {}
    if workload.selects_host:
        rules["nodeSelector"] = {HOST_LABEL: workload.nodes[0]}
    if workload.anti_affinity is AntiAffinity.REQUIRED:
        rules["affinity"] = make_anti_affinity(labels)
    elif workload.anti_affinity is AntiAffinity.PREFERRED:
        term = {"weight": 1, "podAffinityTerm": {**selector, "topologyKey": HOST_LABEL}}
        rules["affinity"] = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}
    if spread := workload.spread:
        constraint = {"maxSkew": 1, "topologyKey": spread.key, "whenUnsatisfiable": spread.when_unsatisfiable}
        rules["topologySpreadConstraints"] = [{**selector, **constraint}]
    return rules
