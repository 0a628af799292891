"""Generic ephemeral volumes: each gets a PVC that its pod owns, so that the two are deleted together."""

from typing import ClassVar

from zktui.demo.controllers.base import Controller, build_controller_ref
from zktui.demo.controllers.pv_binder import CLAIMS
from zktui.demo.kubelet.volumes import get_claim_name
from zktui.demo.storage.store import deep_copy
from zktui.demo.storage.unstructured import JsonObject, get_list, get_map, get_namespace, is_terminating


class EphemeralVolumeController(Controller):
    """Creates the missing PVCs. One that an earlier pod of the same name has left must be deleted first."""

    watched_resources: ClassVar[frozenset[str]] = frozenset({CLAIMS, "pods"})

    def reconcile(self) -> float | None:
        for pod in self.store.list("pods")[0]:
            for volume in get_list(pod, "spec", "volumes"):
                if "ephemeral" in volume and not is_terminating(pod):
                    self._ensure_claim(pod, volume)
        return None

    def _ensure_claim(self, pod: JsonObject, volume: JsonObject) -> None:
        name = get_claim_name(pod, volume)
        if name is None or self.store.find(CLAIMS, get_namespace(pod), name) is not None:
            return

        template = deep_copy(get_map(volume, "ephemeral", "volumeClaimTemplate"))
        owner = {**build_controller_ref("Pod", pod), "apiVersion": "v1"}
        identity = {"name": name, "namespace": get_namespace(pod), "ownerReferences": [owner]}
        metadata = {**get_map(template, "metadata"), **identity}
        self.store.create(CLAIMS, {"metadata": metadata, "spec": get_map(template, "spec")})
