"""A stand-in for a storage driver. It creates volumes on the real cluster, and binds local ones to their nodes."""

from collections.abc import Sequence
from pathlib import Path

from tests.e2e.volumes import make_volume
from tests.scenarios.api import RawApiClient
from tests.scenarios.shapes import KubeObject
from tests.seeds.spec import HOST_LABEL

VOLUMES_PATH = "/api/v1/persistentvolumes"


class StorageDriver:
    """`disks` is the directory for new volumes, or None if the cluster has a provisioner of its own."""

    def __init__(self, api: RawApiClient, disks: Path | None) -> None:
        self._api = api
        self._disks = disks
        self._created: set[str] = set()
        self._pinned: set[str] = set()

    def provision(self, claims: Sequence[KubeObject]) -> None:
        if self._disks is None:
            return
        for claim in claims:
            identity = claim["metadata"]
            # The PVC of an ephemeral volume can return under the same name, and must then be empty.
            name = f"pvc-{identity['uid']}"
            if name not in self._created:
                volume = make_volume(self._disks / name, identity["namespace"], identity["name"])
                volume["metadata"]["name"] = name
                volume["spec"]["claimRef"]["uid"] = identity["uid"]
                self._api.create(VOLUMES_PATH, volume)
                self._created.add(name)

    def pin(self, claim: KubeObject, node: str) -> None:
        """Make a bound PVC's volume a local disk of the node, unless it already is one."""
        name = claim["spec"]["volumeName"]
        if name not in self._pinned:
            term = {"matchExpressions": [{"key": HOST_LABEL, "operator": "In", "values": [node]}]}
            affinity = {"required": {"nodeSelectorTerms": [term]}}
            self._api.patch(f"{VOLUMES_PATH}/{name}", {"spec": {"nodeAffinity": affinity}})
            self._pinned.add(name)

    def pin_ephemeral(self, claims: Sequence[KubeObject], pods: Sequence[KubeObject]) -> None:
        """Pin each ephemeral volume to its pod's node, as a driver for local disks does once the pod is scheduled."""
        nodes = {pod["metadata"]["uid"]: pod["spec"].get("nodeName") for pod in pods}
        for claim in filter(is_bound, claims):
            for owner in claim["metadata"].get("ownerReferences", ()):
                if node := nodes.get(owner["uid"]):
                    self.pin(claim, node)

    def find_directory(self, claim: KubeObject) -> Path:
        """Return the directory on this machine that holds a bound PVC's files."""
        return Path(self._api.get(f"{VOLUMES_PATH}/{claim['spec']['volumeName']}")["spec"]["hostPath"]["path"])

    def delete_volumes(self) -> None:
        for name in self._created:
            self._api.delete(f"{VOLUMES_PATH}/{name}")


def is_bound(claim: KubeObject) -> bool:
    return claim.get("status", {}).get("phase") == "Bound"
