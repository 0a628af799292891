"""Fills the real cluster with the workloads of an ordinary, slightly untidy one: about 15 pods for each node."""

import json
from contextlib import contextmanager

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e.images import PAUSE_IMAGE, ZOOKEEPER_IMAGE
from tests.scenarios.cluster import wait_for

APPS = "busy-apps"
SYSTEM = "busy-system"
TIMEOUT = f"--timeout={CLUSTER_DEADLINE:.0f}s"
IDLE = {"name": "main", "image": PAUSE_IMAGE, "imagePullPolicy": "Never"}
SCRATCH_VOLUMES = [{"name": "scratch", "emptyDir": {}}]
ALL_TOLERATIONS = [{"operator": "Exists"}]


def make_script(script):
    return {**IDLE, "image": ZOOKEEPER_IMAGE, "command": ["sh", "-c", script]}


def make_object(api_version, kind, namespace, name, spec):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"namespace": namespace, "name": name}, "spec": spec}


def make_template(name, container=IDLE, **pod_spec):
    spec = {"containers": [container], "automountServiceAccountToken": False, **pod_spec}
    return {"metadata": {"labels": {"app": name}}, "spec": spec}


def make_workload(namespace, name, replicas=None, kind="Deployment", **template):
    spec = {"selector": {"matchLabels": {"app": name}}, "template": make_template(name, **template)}
    if replicas is not None:
        spec["replicas"] = replicas
    return make_object("apps/v1", kind, namespace, name, spec)


def make_budget(namespace, name, **limit):
    spec = {"selector": {"matchLabels": {"app": name}}, **limit}
    return make_object("policy/v1", "PodDisruptionBudget", namespace, name, spec)


def make_job_spec(name, container):
    return {"template": make_template(name, container, restartPolicy="Never")}


def list_healthy_workloads():
    one_per_node = {"labelSelector": {"matchLabels": {"app": "store"}}, "topologyKey": "kubernetes.io/hostname"}
    anti_affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [one_per_node]}}
    sidecar = {**IDLE, "name": "sidecar", "restartPolicy": "Always"}
    slow_to_stop = {**IDLE, "lifecycle": {"preStop": {"sleep": {"seconds": 15}}}}
    return [
        make_workload(APPS, "frontend", 8),
        make_workload(APPS, "backend", 6, volumes=SCRATCH_VOLUMES),
        make_workload(APPS, "consumer", 12),
        make_workload(APPS, "meshed", 4, initContainers=[sidecar]),
        make_workload(APPS, "store", 3, "StatefulSet", affinity=anti_affinity),
        make_workload(SYSTEM, "gateway", 2, container=slow_to_stop),
        make_workload(SYSTEM, "operator", 1, tolerations=ALL_TOLERATIONS),
        make_workload(SYSTEM, "network", kind="DaemonSet", tolerations=ALL_TOLERATIONS),
        make_workload(SYSTEM, "monitor", kind="DaemonSet", tolerations=ALL_TOLERATIONS),
    ]


def list_budgets():
    return [
        make_budget(APPS, "frontend", maxUnavailable=1),
        make_budget(APPS, "backend", minAvailable="50%"),
        make_budget(APPS, "store", maxUnavailable=1),
        make_budget(SYSTEM, "gateway", minAvailable=1),
    ]


def list_untidy_workloads():
    every_minute = {"schedule": "* * * * *", "jobTemplate": {"spec": make_job_spec("cron", make_script("sleep 5"))}}
    return [
        make_workload(APPS, "crashing", 4, container=make_script("sleep 8; exit 1")),
        make_workload(APPS, "missing-image", 2, container={**IDLE, "image": "missing:1"}),
        make_workload(APPS, "oversized", 1, container={**IDLE, "resources": {"requests": {"cpu": "1000"}}}),
        make_object("batch/v1", "Job", APPS, "finished", make_job_spec("finished", make_script("true"))),
        make_object("batch/v1", "Job", APPS, "endless", make_job_spec("endless", IDLE)),
        make_object("batch/v1", "CronJob", APPS, "cron", every_minute),
    ]


@contextmanager
def run_workloads(harness, healthy, others=()):
    """Keep these objects in namespaces of their own during the block, which starts once the healthy ones are Ready."""
    objects = [*healthy, *others]
    names = sorted({item["metadata"]["namespace"] for item in objects})
    namespaces = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in names]
    path = harness.cluster.folder / "workloads.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*namespaces, *objects]}))
    try:
        harness.kubectl("apply", "-f", str(path))
        wait_until_ready(harness, healthy)
        yield
    finally:
        harness.kubectl("delete", "namespace", *names, "--ignore-not-found", TIMEOUT)


def wait_until_ready(harness, workloads):
    for workload in workloads:
        metadata = workload["metadata"]
        harness.kubectl("rollout", "status", "-n", metadata["namespace"], workload["kind"], metadata["name"], TIMEOUT)


@contextmanager
def run_busy_cluster(harness):
    def is_crash_looping():
        output = "jsonpath={..containerStatuses[0].restartCount}"
        restarts = harness.kubectl("get", "pods", "-n", APPS, "-l", "app=crashing", "-o", output).split()
        return restarts and "0" not in restarts

    with run_workloads(harness, list_healthy_workloads(), [*list_budgets(), *list_untidy_workloads()]):
        wait_for("the crashing pods to restart", is_crash_looping, interval=2.0)
        yield
