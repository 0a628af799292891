"""Dynamic provisioning: each PVC gets a volume that every node can reach, which is deleted with the PVC."""

import shutil
from pathlib import Path
from typing import ClassVar

from zktui.demo.controllers.base import Controller
from zktui.demo.kubelet.volumes import get_claim_dir, get_claim_name
from zktui.demo.storage.errors import new_internal_error
from zktui.demo.storage.events import EventRecorder
from zktui.demo.storage.store import ObjectStore, deep_copy
from zktui.demo.storage.unstructured import (
    JsonObject,
    get_list,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_terminating,
)

CLAIMS = "persistentvolumeclaims"
VOLUMES = "persistentvolumes"
STORAGE_CLASS = "standard"
PVC_PROTECTION_FINALIZER = "kubernetes.io/pvc-protection"
PV_PROTECTION_FINALIZER = "kubernetes.io/pv-protection"
PROVISIONER = "rehearsal.zktui/network-disk"


class PersistentVolumeController(Controller):
    """Binds pending PVCs, protects those in use, and reclaims the volumes of deleted PVCs (policy Delete)."""

    watched_resources: ClassVar[frozenset[str]] = frozenset({CLAIMS, VOLUMES, "pods"})

    def __init__(self, store: ObjectStore, events: EventRecorder, root: Path) -> None:
        super().__init__(store, events)
        self._root = root

    def reconcile(self) -> float | None:
        for claim in self.store.list(CLAIMS)[0]:
            if is_terminating(claim):
                self._release_protection(claim)
            elif get_map(claim, "status").get("phase") != "Bound":
                self._provision_and_bind(claim)
        for volume in self.store.list(VOLUMES)[0]:
            self._reclaim_volume(volume)
        return None

    def _provision_and_bind(self, claim: JsonObject) -> None:
        spec = get_map(claim, "spec")
        capacity = get_map(claim, "spec", "resources", "requests").get("storage", "1Gi")
        if spec.get("storageClassName") not in (None, STORAGE_CLASS):
            message = f'storageclass.storage.k8s.io "{spec["storageClassName"]}" not found'
            self.events.record(claim, "Warning", "ProvisioningFailed", message, component="persistentvolume-controller")
            return
        volume_name = f"pvc-{get_meta(claim)['uid']}"
        if spec.get("volumeName") not in (None, "", volume_name):
            return  # the PVC names a volume that was not provisioned here, and those are never bound

        self._provision_volume(claim, volume_name, capacity)
        self._bind_claim(claim, volume_name, capacity)

    def _provision_volume(self, claim: JsonObject, volume_name: str, capacity: str) -> None:
        spec = get_map(claim, "spec")
        volume_dir = get_claim_dir(self._root, get_namespace(claim), get_name(claim))
        try:
            volume_dir.mkdir(parents=True, exist_ok=True)
        except OSError as exc:
            message = f"failed to provision volume with StorageClass {STORAGE_CLASS}: {exc.strerror}"
            raise new_internal_error(message) from exc

        claim_ref = {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "namespace": get_namespace(claim),
            "name": get_name(claim),
            "uid": get_meta(claim)["uid"],
        }
        if self.store.find(VOLUMES, "", volume_name) is None:
            annotations = {"pv.kubernetes.io/provisioned-by": PROVISIONER}
            body = {
                "metadata": {"name": volume_name, "annotations": annotations, "finalizers": [PV_PROTECTION_FINALIZER]},
                "spec": {
                    "accessModes": spec.get("accessModes"),
                    "capacity": {"storage": capacity},
                    "claimRef": claim_ref,
                    "hostPath": {"path": str(volume_dir), "type": "DirectoryOrCreate"},
                    "persistentVolumeReclaimPolicy": "Delete",
                    "storageClassName": STORAGE_CLASS,
                },
                "status": {"phase": "Bound"},
            }
            self.store.create(VOLUMES, body)

    def _bind_claim(self, claim: JsonObject, volume_name: str, capacity: str) -> None:
        spec = get_map(claim, "spec")
        updated = deep_copy(claim)
        updated["spec"].update(volumeName=volume_name, storageClassName=STORAGE_CLASS)
        get_meta(updated).setdefault("finalizers", []).append(PVC_PROTECTION_FINALIZER)
        stored = self.store.update(CLAIMS, updated)
        status = {"phase": "Bound", "accessModes": spec.get("accessModes"), "capacity": {"storage": capacity}}
        self.set_status(CLAIMS, stored, status)
        message = f"Successfully provisioned volume {volume_name}"
        self.events.record(claim, "Normal", "ProvisioningSucceeded", message, component=PROVISIONER)

    def _release_protection(self, claim: JsonObject) -> None:
        """Remove the protection finalizer from a terminating PVC once no scheduled pod uses it."""
        if PVC_PROTECTION_FINALIZER not in get_list(get_meta(claim), "finalizers"):
            return
        for pod in self.store.list("pods", get_namespace(claim))[0]:
            if not get_map(pod, "spec").get("nodeName"):
                continue
            for volume in get_list(pod, "spec", "volumes"):
                if get_claim_name(pod, volume) == get_name(claim):
                    return
        updated = deep_copy(claim)
        get_meta(updated)["finalizers"].remove(PVC_PROTECTION_FINALIZER)
        self.store.update(CLAIMS, updated)

    def _reclaim_volume(self, volume: JsonObject) -> None:
        claim_ref = get_map(volume, "spec", "claimRef")
        claim = self.store.find(CLAIMS, claim_ref.get("namespace", ""), claim_ref.get("name", ""))
        if not claim_ref.get("uid") or (claim is not None and get_meta(claim)["uid"] == claim_ref["uid"]):
            return  # the volume was never bound, or its PVC still exists
        if get_map(volume, "spec").get("persistentVolumeReclaimPolicy") != "Delete":
            self.set_status(VOLUMES, volume, {"phase": "Released"})
            return

        volume_dir = get_claim_dir(self._root, claim_ref.get("namespace", ""), claim_ref.get("name", "")).resolve()
        # A user-created volume can name any claim, even "..". Delete nothing but a PVC's directory.
        if claim is None and volume_dir.parents[1] == get_claim_dir(self._root, "", "").resolve():
            shutil.rmtree(volume_dir, ignore_errors=True)

        terminating, deleted = self.store.delete(VOLUMES, "", get_name(volume))
        if not deleted:  # the volume is unused, so drop its finalizer
            current = get_list(get_meta(terminating), "finalizers")
            finalizers = [finalizer for finalizer in current if finalizer != PV_PROTECTION_FINALIZER]
            self.store.modify(
                VOLUMES, "", get_name(volume), lambda latest: get_meta(latest).update(finalizers=finalizers)
            )
