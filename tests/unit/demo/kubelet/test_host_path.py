"""Tests of hostPath volumes."""

from pathlib import Path

import pytest

from zktui.demo.kubelet.volumes import MountError, PodFileSystem
from zktui.demo.storage.store import ObjectStore

CONTAINER = {"name": "c", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}


def mount(root: Path, node: str, **source: str) -> PodFileSystem:
    spec = {"nodeName": node, "volumes": [{"name": "data", "hostPath": {"path": "/srv/data", **source}}]}
    files = PodFileSystem(root, {"metadata": {"name": "p", "uid": "1"}, "spec": spec})
    files.mount_volumes(ObjectStore())
    return files


def test_data_outlives_the_pod_and_stays_on_its_node(tmp_path: Path):
    first = mount(tmp_path, "node-1")
    first.to_host_path(CONTAINER, "/data/file").touch()
    first.delete()
    assert mount(tmp_path, "node-1", type="Directory").to_host_path(CONTAINER, "/data/file").exists()
    assert not mount(tmp_path, "node-2").to_host_path(CONTAINER, "/data/file").exists()


def test_path_stays_in_the_nodes_tree(tmp_path: Path):
    files = mount(tmp_path / "state", "node-1", path="/../../srv")
    assert files.to_host_path(CONTAINER, "/data") == tmp_path / "state/nodes/node-1/srv"


@pytest.mark.parametrize(("path_type", "message"), [("Directory", "is not a directory"), ("File", "does not support")])
def test_mount_fails(tmp_path: Path, path_type: str, message: str):
    with pytest.raises(MountError, match=message):
        mount(tmp_path, "node-1", type=path_type)
