"""The manifests that are measured: the project's own, and one modeled on the Kubernetes tutorial."""

from pathlib import Path
from typing import Any, cast

import yaml

from tests.e2e.scenario_cluster import MANIFEST_PATH, RealCluster

PROJECT_SHAPE, TUTORIAL_SHAPE = "ours", "tutorial"

JsonObject = dict[str, Any]


def load_project_manifest() -> list[JsonObject]:
    return [cast(JsonObject, document) for document in yaml.safe_load_all(MANIFEST_PATH.read_text()) if document]


def make_tutorial_manifest() -> list[JsonObject]:
    """Return the project's manifest with the tutorial's settings, adapted to a ZooKeeper 3.9 image.

    The readiness probe checks liveness instead of serving, at the tutorial's long interval. Pods are created in order,
    the headless Service lists only Ready pods, the JVM uses its default DNS caching, and pods do not linger.
    """
    objects = load_project_manifest()
    (service,) = (o for o in objects if o["metadata"]["name"] == "zk-hs")
    del service["spec"]["publishNotReadyAddresses"]
    (stateful_set,) = (o for o in objects if o["kind"] == "StatefulSet")
    stateful_set["spec"]["podManagementPolicy"] = "OrderedReady"
    (container,) = stateful_set["spec"]["template"]["spec"]["containers"]
    ruok_probe: JsonObject = {
        "exec": {"command": ["sh", "-c", "echo ruok | nc -w 2 127.0.0.1 2181 | grep imok"]},
        "initialDelaySeconds": 10,
        "timeoutSeconds": 5,
    }
    del container["env"], container["startupProbe"]
    container["readinessProbe"] = container["livenessProbe"] = ruok_probe
    return objects


SHAPES = {PROJECT_SHAPE: load_project_manifest, TUTORIAL_SHAPE: make_tutorial_manifest}
SHAPE_TITLES = {PROJECT_SHAPE: "zktui's manifest", TUTORIAL_SHAPE: "The Kubernetes tutorial's settings"}
SHAPE_DESCRIPTIONS = {
    PROJECT_SHAPE: (
        "`manifests/zookeeper.yaml` has the [recommended settings](guides/deploy.md#recommended-settings). A pod is\n"
        "Ready only while its server is up, so the PDB alone protects the quorum.\n\n"
        "kubectl is faster. zktui evicts a member only after the node's other pods have left, and then waits until\n"
        "that member has been back in sync for 10 s. Before it moves the leader, it also waits for DNS caches to\n"
        "expire.\n\n"
        "Default kazoo clients that list the pods' names lose sessions with either method.\n"
        "[Configure clients](guides/clients.md) shows how to avoid that."
    ),
    TUTORIAL_SHAPE: (
        "This is the same manifest with the tutorial's `ruok` readiness probe, OrderedReady, a headless Service of\n"
        "Ready pods only, the JVM's default DNS caching, and pods that do not linger. A pod can be Ready long before\n"
        "its server is up, and the PDB then allows the next eviction too early.\n\n"
        "As in the tutorial, the liveness probe also runs `echo ruok | nc`. Under load, that command can lose the\n"
        "reply, and the kubelet then restarts a healthy server. The figures include those restarts, which cause an\n"
        "outage if they hit the leader or if another member is down. zktui reports such an outage, but cannot\n"
        "prevent the restart. Run `zktui check` before a maintenance: it finds this probe and says how to fix it."
    ),
}


class ShapedCluster(RealCluster):
    """A real cluster that runs one of the manifests in `SHAPES`."""

    def __init__(self, folder: Path, shape: str) -> None:
        self._shape = shape
        super().__init__(folder)

    def deploy(self) -> None:
        path = self.folder / "manifest.yaml"
        path.write_text(yaml.safe_dump_all(SHAPES[self._shape]()))
        result = self.kubectl("apply", "-f", str(path))
        if result.code != 0:
            raise RuntimeError(f"kubectl apply: {result.err}")
