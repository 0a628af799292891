"""A pod's volumes and files, and the mapping from container paths to host paths."""

import base64
import shutil
from pathlib import Path, PurePosixPath

from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import (
    JsonObject,
    get_list,
    get_map,
    get_meta,
    get_name,
    get_namespace,
    is_finished,
)


class MountError(Exception):
    """A volume cannot be mounted, at least for now. The message is the kubelet's, and `reason` is its event's."""

    reason = "FailedMount"


class AttachError(MountError):
    """A volume is still attached to another node. The message is the attach/detach controller's."""

    reason = "FailedAttachVolume"


def get_claim_dir(root: Path, namespace: str, claim: str) -> Path:
    """Return the directory that backs a PVC. It is named after the PVC, so that the next cluster can reuse it."""
    return root / "volumes" / namespace / claim


def get_claim_name(pod: JsonObject, volume: JsonObject) -> str | None:
    """Return the name of the PVC behind one of the pod's volumes, or None if it has none."""
    if "ephemeral" in volume:
        return f"{get_name(pod)}-{volume['name']}"
    return get_map(volume, "persistentVolumeClaim").get("claimName")


class PodFileSystem:
    """The file systems of one pod's containers: mounted volumes, and a scratch directory for all other paths."""

    def __init__(self, root: Path, pod: JsonObject) -> None:
        self._root = root
        self._pod = pod
        self.pod_dir = root / "pods" / get_meta(pod)["uid"]
        self._volumes: dict[str, Path] = {}

    def mount_volumes(self, store: ObjectStore) -> None:
        """Create every volume's directory.

        Raise `MountError` while a volume is unavailable, or `OSError` on a full disk.
        """
        self.pod_dir.mkdir(parents=True, exist_ok=True)
        for volume in get_list(self._pod, "spec", "volumes"):
            self._volumes[volume["name"]] = self._mount_volume(store, volume)

    def _mount_volume(self, store: ObjectStore, volume: JsonObject) -> Path:
        namespace = get_namespace(self._pod)
        volume_dir = self.pod_dir / "volumes" / volume["name"]
        if claim_name := get_claim_name(self._pod, volume):
            claim = store.find("persistentvolumeclaims", namespace, claim_name)
            if claim is None or get_map(claim, "status").get("phase") != "Bound":
                raise MountError(f'persistentvolumeclaim "{claim_name}" is not bound')
            self._check_multi_attach(store, claim)
            volume_dir = get_claim_dir(self._root, namespace, get_name(claim))
        elif "hostPath" in volume:
            volume_dir = self._find_host_dir(volume)
        elif source := volume.get("configMap"):
            config_map = store.find("configmaps", namespace, source["name"])
            if config_map is None and not source.get("optional"):
                message = f'configmap "{source["name"]}" not found'
                raise MountError(f'MountVolume.SetUp failed for volume "{volume["name"]}" : {message}')
            _write_config_map(volume_dir, config_map or {})
        elif not ({"emptyDir", "projected", "downwardAPI", "secret"} & volume.keys()):
            volume_type = next((key for key in volume if key != "name"), "unknown")
            raise MountError(
                f'the demo cluster does not support volumes of type {volume_type} (volume "{volume["name"]}")'
            )
        volume_dir.mkdir(parents=True, exist_ok=True)
        return volume_dir

    def _find_host_dir(self, volume: JsonObject) -> Path:
        """Return the directory for a hostPath volume. Each node has its own tree, which is not this machine's."""
        source = get_map(volume, "hostPath")
        path = source.get("path", "")
        node = get_map(self._pod, "spec").get("nodeName", "")
        host_dir = self._root.joinpath("nodes", *_normalize_path(node).parts[1:], *_normalize_path(path).parts[1:])

        path_type = source.get("type") or "DirectoryOrCreate"
        if path_type not in ("Directory", "DirectoryOrCreate"):
            raise MountError(f'the demo cluster does not support hostPath type {path_type} (volume "{volume["name"]}")')
        if path_type == "Directory" and not host_dir.is_dir():
            message = f"hostPath type check failed: {path} is not a directory"
            raise MountError(f'MountVolume.SetUp failed for volume "{volume["name"]}" : {message}')
        return host_dir

    def _check_multi_attach(self, store: ObjectStore, claim: JsonObject) -> None:
        """Raise `AttachError` if a pod on another node is using this ReadWriteOnce PVC."""
        if "ReadWriteOnce" not in get_list(claim, "spec", "accessModes"):
            return

        own_node = get_map(self._pod, "spec").get("nodeName")
        pods_elsewhere = [
            pod
            for pod in store.list("pods", get_namespace(claim))[0]
            if get_map(pod, "spec").get("nodeName") != own_node
        ]
        holders = [get_name(pod) for pod in pods_elsewhere if _holds_claim(pod, get_name(claim))]
        if holders:
            volume = get_map(claim, "spec").get("volumeName")
            pods = ", ".join(holders)
            message = f'Multi-Attach error for volume "{volume}" Volume is already used by pod(s) {pods}'
            raise AttachError(message)

    def to_host_path(self, container: JsonObject, container_path: str) -> Path:
        """Return the host path for an absolute container path, which is never outside the pod's directories."""
        normalized = _normalize_path(container_path)
        mount = _find_volume_mount(container, normalized)
        if mount is None:
            return self.get_rootfs_dir(container).joinpath(*normalized.parts[1:])
        base = self._volumes[mount["name"]].joinpath(*_normalize_path(mount.get("subPath") or "/").parts[1:])
        return base.joinpath(*normalized.relative_to(_normalize_path(mount["mountPath"])).parts)

    def find_mount_point(self, container: JsonObject, container_path: str) -> str:
        """Return the mount point that holds an absolute path, or "/" for the container's writable layer."""
        mount = _find_volume_mount(container, _normalize_path(container_path))
        return str(_normalize_path(mount["mountPath"])) if mount else "/"

    def is_read_only(self, container: JsonObject, container_path: str) -> bool:
        """Return whether the path is on a read-only mount. Volume types such as ConfigMap are always read-only."""
        mount = _find_volume_mount(container, _normalize_path(container_path))
        if mount is None:
            return False
        volumes = {volume["name"]: volume for volume in get_list(self._pod, "spec", "volumes")}
        read_only_types = {"configMap", "secret", "projected", "downwardAPI"}
        return bool(mount.get("readOnly")) or bool(read_only_types & volumes[mount["name"]].keys())

    def get_rootfs_dir(self, container: JsonObject) -> Path:
        """Return the directory of the container's writable layer."""
        return self.pod_dir / "rootfs" / container["name"]

    def get_private_dir(self, container: JsonObject) -> Path:
        """Return the directory, hidden from the container, that holds the files that its server really reads."""
        return self.pod_dir / "server" / container["name"]

    def reset_rootfs(self, container: JsonObject) -> None:
        """Give a starting container an empty writable layer."""
        shutil.rmtree(self.get_rootfs_dir(container), ignore_errors=True)
        self.get_rootfs_dir(container).mkdir(parents=True)

    def delete(self) -> None:
        """Remove all of the pod's files except the data of PVCs and hostPath volumes."""
        shutil.rmtree(self.pod_dir, ignore_errors=True)


def _holds_claim(pod: JsonObject, claim_name: str) -> bool:
    """Return whether the pod has started, has not finished, and mounts the PVC."""
    if not get_map(pod, "status").get("podIP") or is_finished(pod):
        return False
    volumes = get_list(pod, "spec", "volumes")
    return any(get_map(volume, "persistentVolumeClaim").get("claimName") == claim_name for volume in volumes)


def _find_volume_mount(container: JsonObject, normalized: PurePosixPath) -> JsonObject | None:
    """Return the deepest volumeMount that contains an absolute path, or None."""

    def get_mount_path(mount: JsonObject) -> PurePosixPath:
        return _normalize_path(mount["mountPath"])

    mounts = get_list(container, "volumeMounts")
    containing = [mount for mount in mounts if normalized.is_relative_to(get_mount_path(mount))]
    return max(containing, key=lambda mount: len(get_mount_path(mount).parts), default=None)


def _normalize_path(container_path: str) -> PurePosixPath:
    """Return an absolute path without `..`, which could otherwise escape from the container."""
    parts: list[str] = []
    for part in container_path.split("/"):
        if part == "..":
            parts = parts[:-1]
        elif part not in ("", "."):
            parts.append(part)
    return PurePosixPath("/", *parts)


def _write_config_map(volume_dir: Path, config_map: JsonObject) -> None:
    volume_dir.mkdir(parents=True, exist_ok=True)
    for name, text in get_map(config_map, "data").items():
        (volume_dir / PurePosixPath(name).name).write_text(text)
    for name, encoded in get_map(config_map, "binaryData").items():
        (volume_dir / PurePosixPath(name).name).write_bytes(base64.b64decode(encoded))
