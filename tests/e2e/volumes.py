"""Static PersistentVolumes for PVCs with known names, because the test cluster has no provisioner.

Each volume is a host directory that all nodes share. Without node affinity it behaves like network storage. With node
affinity it behaves like a local disk, and an evicted member cannot move to another node.
"""

import os
from pathlib import Path
from typing import Any

ZOOKEEPER_UID = 1000
"""The user ID and group ID (fsGroup) of the ZooKeeper pods."""


def make_volume(
    folder: Path, namespace: str, pvc_name: str, node: str | None = None, owner: int = ZOOKEEPER_UID
) -> dict[str, Any]:
    """Create a volume directory and return a PersistentVolume reserved for the PVC, pinned to `node` if given.

    The kubelet does not apply fsGroup to hostPath volumes as it does with a storage driver. The directory is therefore
    owned by the group, and new files inherit that group.
    """
    path = folder / namespace / pvc_name
    path.mkdir(parents=True, exist_ok=True)
    if os.geteuid() == 0:  # kwok's pods write nothing
        os.chown(path, owner, owner)
        path.chmod(0o2775)
    spec: dict[str, Any] = {
        "capacity": {"storage": "10Gi"},
        "accessModes": ["ReadWriteOnce"],
        "persistentVolumeReclaimPolicy": "Retain",
        "storageClassName": "",
        "claimRef": {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": namespace, "name": pvc_name},
        "hostPath": {"path": str(path), "type": "Directory"},
    }
    if node is not None:
        match = [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [{"matchExpressions": match}]}}
    metadata = {"name": f"{namespace}-{pvc_name}"}
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec}
