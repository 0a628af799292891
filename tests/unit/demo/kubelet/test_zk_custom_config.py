"""Tests of zoo.cfg from pod annotations, both as the server reads it and as it appears in the container."""

from pathlib import Path
from typing import Any

import pytest

from zktui.demo.certificates import CertificateAuthority
from zktui.demo.kubelet.volumes import PodFileSystem
from zktui.demo.kubelet.zk_custom_config import (
    CustomLauncher,
    get_server_container_name,
    has_custom_config,
    is_server_container,
)
from zktui.demo.kubelet.zk_distribution import ZooKeeperDistribution
from zktui.demo.kubelet.zk_start_script import InvalidCommandError
from zktui.demo.storage.store import ObjectStore

ZOO_CFG = """
# a comment
dataDir=/data
clientPort = 2281
tls=/etc/tls/store
server.4=zoo-0.zoo:2888:3888;2281
server.5={pod}.zoo:2888:3888;2281
"""
AUTHORITY = CertificateAuthority()
DISTRIBUTION = ZooKeeperDistribution(Path("/java"), "/lib/*", "3.9.4")


def make_pod(name: str = "zoo-1", prefix: str = "zktui.demo/", **annotations: str) -> dict[str, Any]:
    prefixed = {
        f"{prefix}{key.replace('_', '-').replace('zoo-cfg', 'zoo.cfg')}": text for key, text in annotations.items()
    }
    containers = [{"name": "exporter", "image": "e"}, {"name": "zoo", "image": "any", "env": []}]
    metadata = {"name": name, "namespace": "default", "uid": name, "annotations": prefixed}
    return {"metadata": metadata, "spec": {"containers": containers}}


def prepare_launch(directory: Path, pod: dict[str, Any]) -> tuple[list[str], dict[str, str], str, int]:
    """Return the JVM command, the effective configuration, the container's zoo.cfg, and the client port."""
    spec, files = pod["spec"]["containers"][1], PodFileSystem(directory, pod)
    files.mount_volumes(ObjectStore())
    files.to_host_path(spec, "/etc/tls").mkdir(parents=True, exist_ok=True)
    files.to_host_path(spec, "/etc/tls/store").touch()
    launcher = CustomLauncher(pod, spec, files, "127.1.2.3", directory / "hosts", AUTHORITY)
    command, config = launcher.prepare(DISTRIBUTION)
    lines = Path(command[-1]).read_text().splitlines()
    effective = {key: value for key, _, value in (line.partition("=") for line in lines)}
    assert (Path(effective["dataDir"]) / "myid").read_text() == f"{config.myid}\n"
    return command, effective, files.to_host_path(spec, config.config_path).read_text(), config.client_port


@pytest.mark.parametrize("prefix", ["zktui.demo/", "play/"])
def test_paths_and_addresses_are_mapped_to_pod(tmp_path: Path, prefix: str):
    pod = make_pod(prefix=prefix, zoo_cfg=ZOO_CFG, container="zoo", first_id="4", jvm="-Da=/etc/tls/store -Xmx9g")
    command, effective, visible, port = prepare_launch(tmp_path, pod)
    assert port == 2281
    assert visible == (
        "dataDir=/data\nclientPort=2281\ntls=/etc/tls/store\n"
        "server.4=zoo-0.zoo:2888:3888;2281\nserver.5=zoo-1.zoo:2888:3888;2281\n"
    )
    assert effective["server.5"] == "zoo-1.zoo:2888:3888;127.1.2.3:2281"
    assert effective["server.4"] == "zoo-0.zoo:2888:3888;2281"
    assert (effective["clientPortAddress"], effective["admin.serverAddress"]) == ("127.1.2.3", "127.1.2.3")
    assert "secureClientPortAddress" not in effective
    assert Path(effective["dataDir"]).is_relative_to(tmp_path)
    assert Path(effective["tls"]).is_relative_to(tmp_path)
    assert f"-Da={effective['tls']}" in command
    assert "-Xmx9g" not in command


def test_client_addresses_use_host_names_with_reconfig_enabled(tmp_path: Path):
    text = ZOO_CFG.replace(";2281", ";127.0.0.1:12181") + "reconfigEnabled=true\n"
    _, effective, visible, _ = prepare_launch(tmp_path, make_pod(zoo_cfg=text, first_id="4"))
    assert effective["server.4"] == "zoo-0.zoo:2888:3888;zoo-0.zoo:12181"
    assert effective["server.5"] == "zoo-1.zoo:2888:3888;zoo-1.zoo:12181"
    assert "server.5=zoo-1.zoo:2888:3888;127.0.0.1:12181\n" in visible


def test_own_server_line_can_use_different_host(tmp_path: Path):
    _, effective, visible, _ = prepare_launch(tmp_path, make_pod(zoo_cfg=ZOO_CFG, first_id="4", own="0.0.0.0"))
    assert "server.5=0.0.0.0:2888:3888;2281\n" in visible
    assert effective["server.5"] == "0.0.0.0:2888:3888;127.1.2.3:2281"


def test_missing_key_stores_are_generated(tmp_path: Path):
    text = (
        ZOO_CFG.replace("tls=", "ssl.quorum.keyStore.location=")
        + "secureClientPort=2281\nssl.quorum.keyStore.password=x\nssl.keyStore.location=tls/ks.p12\n"
        + "ssl.keyStore.password=changeit\nssl.trustStore.location=/tls/ts.p12\n"
    )
    for _ in range(2):  # on the second start, the volume already has the stores
        _, effective, visible, _ = prepare_launch(tmp_path, make_pod(zoo_cfg=text, first_id="4"))
        assert "ssl.keyStore.location=tls/ks.p12\nssl.keyStore.password=changeit\n" in visible
        assert (effective["ssl.keyStore.type"], effective["ssl.trustStore.type"]) == ("PEM", "PEM")
        assert "ssl.keyStore.password" not in effective
        assert Path(effective["ssl.trustStore.location"]).read_text().endswith(AUTHORITY.certificate)
        assert Path(effective["ssl.keyStore.location"]).read_text().count("-----BEGIN") == 2
        assert effective["secureClientPortAddress"] == "127.1.2.3"
        assert Path(effective["ssl.quorum.keyStore.location"]).read_text() == "", "an existing store must be kept"
        assert effective["ssl.quorum.keyStore.password"] == "x"


def test_jaas_annotation_becomes_login_config(tmp_path: Path):
    command, *_ = prepare_launch(tmp_path, make_pod(zoo_cfg=ZOO_CFG, first_id="4", jaas="Server { … };"))
    (jaas_flag,) = [arg for arg in command if arg.startswith("-Djava.security.auth.login.config=")]
    assert Path(jaas_flag.partition("=")[2]).read_text() == "Server { … };"


def test_numeric_suffix_of_replica_set_pod_is_not_an_ordinal(tmp_path: Path):
    pod = make_pod("zoo-5d4f-24567", zoo_cfg=ZOO_CFG, first_id="4")
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "zoo-5d4f", "uid": "u", "controller": True}
    pod["metadata"]["ownerReferences"] = [owner]
    _, effective, _, _ = prepare_launch(tmp_path, pod)
    assert (Path(effective["dataDir"]) / "myid").read_text() == "4\n"


def test_server_container_selection_and_invalid_annotations(tmp_path: Path):
    named, first, empty = make_pod(zoo_cfg=ZOO_CFG, container="zoo"), make_pod(zoo_cfg=ZOO_CFG), make_pod(zoo_cfg="")
    assert [get_server_container_name(pod) for pod in (named, first, empty)] == ["zoo", "exporter", ""]
    assert [has_custom_config(pod) for pod in (named, first, empty, make_pod())] == [True, True, True, False]
    assert [is_server_container(named, container) for container in named["spec"]["containers"]] == [False, True]
    typo = make_pod(zoo_cfg=ZOO_CFG, container="zo")
    with pytest.raises(InvalidCommandError, match="names zo, which this pod does not have"):
        is_server_container(typo, typo["spec"]["containers"][0])
    with pytest.raises(InvalidCommandError, match="takes a number, not one"):
        prepare_launch(tmp_path, make_pod(zoo_cfg=ZOO_CFG, first_id="one"))
