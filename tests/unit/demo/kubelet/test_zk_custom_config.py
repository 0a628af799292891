"""What a pod's annotations let its ZooKeeper server read, and what its container shows of it."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from zktui.demo.certificates import CertificateAuthority
from zktui.demo.kubelet.volumes import PodFileSystem
from zktui.demo.kubelet.zk_config import InvalidCommandError
from zktui.demo.kubelet.zk_custom_config import (
    CustomLauncher,
    get_server_container_name,
    has_custom_config,
    is_server_container,
)
from zktui.demo.kubelet.zk_distribution import ZooKeeperDistribution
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
JAVA = ZooKeeperDistribution(Path("/java"), "/lib/*", "3.9.4")


def pod(name: str = "zoo-1", prefix: str = "zktui.demo/", **notes: str) -> dict[str, Any]:
    held = {f"{prefix}{key.replace('_', '-').replace('zoo-cfg', 'zoo.cfg')}": text for key, text in notes.items()}
    containers = [{"name": "exporter", "image": "e"}, {"name": "zoo", "image": "any", "env": []}]
    metadata = {"name": name, "namespace": "default", "uid": name, "annotations": held}
    return {"metadata": metadata, "spec": {"containers": containers}}


def launched(folder: Path, made: dict[str, Any]) -> tuple[list[str], dict[str, str], str, int]:
    """The JVM's command, what it reads, what the container shows, and the client port."""
    spec, files = made["spec"]["containers"][1], PodFileSystem(folder, made)
    files.mount_volumes(ObjectStore())
    files.to_host_path(spec, "/etc/tls").mkdir(parents=True, exist_ok=True)
    files.to_host_path(spec, "/etc/tls/store").touch()
    command, config = CustomLauncher(made, spec, files, "127.1.2.3", folder / "hosts", AUTHORITY).prepare(JAVA)
    lines = Path(command[-1]).read_text().splitlines()
    read = {key: value for key, _, value in (line.partition("=") for line in lines)}
    assert (Path(read["dataDir"]) / "myid").read_text() == f"{config.myid}\n"
    return command, read, files.to_host_path(spec, config.config_path).read_text(), config.client_port


@pytest.mark.parametrize("prefix", ["zktui.demo/", "play/"])
def test_files_and_addresses_are_the_pods_own(tmp_path: Path, prefix: str):
    made = pod(prefix=prefix, zoo_cfg=ZOO_CFG, container="zoo", first_id="4", jvm="-Da=/etc/tls/store -Xmx9g")
    command, read, shown, port = launched(tmp_path, made)
    assert port == 2281
    assert shown == (
        "dataDir=/data\nclientPort=2281\ntls=/etc/tls/store\n"
        "server.4=zoo-0.zoo:2888:3888;2281\nserver.5=zoo-1.zoo:2888:3888;2281\n"
    )
    assert read["server.5"] == "zoo-1.zoo:2888:3888;127.1.2.3:2281"
    assert read["server.4"] == "zoo-0.zoo:2888:3888;2281"
    assert (read["clientPortAddress"], read["admin.serverAddress"]) == ("127.1.2.3", "127.1.2.3")
    assert "secureClientPortAddress" not in read
    assert Path(read["dataDir"]).is_relative_to(tmp_path)
    assert Path(read["tls"]).is_relative_to(tmp_path)
    assert f"-Da={read['tls']}" in command
    assert "-Xmx9g" not in command


def test_addresses_for_clients_that_a_leader_tells_are_names(tmp_path: Path):
    text = ZOO_CFG.replace(";2281", ";127.0.0.1:12181") + "reconfigEnabled=true\n"
    _, read, shown, _ = launched(tmp_path, pod(zoo_cfg=text, first_id="4"))
    assert read["server.4"] == "zoo-0.zoo:2888:3888;zoo-0.zoo:12181"
    assert read["server.5"] == "zoo-1.zoo:2888:3888;zoo-1.zoo:12181"
    assert "server.5=zoo-1.zoo:2888:3888;127.0.0.1:12181\n" in shown


def test_a_server_can_have_another_host_in_its_own_line(tmp_path: Path):
    _, read, shown, _ = launched(tmp_path, pod(zoo_cfg=ZOO_CFG, first_id="4", own="0.0.0.0"))
    assert "server.5=0.0.0.0:2888:3888;2281\n" in shown
    assert read["server.5"] == "0.0.0.0:2888:3888;127.1.2.3:2281"


def test_key_stores_that_no_volume_holds_are_made(tmp_path: Path):
    text = (
        ZOO_CFG.replace("tls=", "ssl.quorum.keyStore.location=")
        + "secureClientPort=2281\nssl.quorum.keyStore.password=x\nssl.keyStore.location=tls/ks.p12\n"
        + "ssl.keyStore.password=changeit\nssl.trustStore.location=/tls/ts.p12\n"
    )
    for _ in range(2):  # the second start of a container whose volume still has them
        _, read, shown, _ = launched(tmp_path, pod(zoo_cfg=text, first_id="4"))
        assert "ssl.keyStore.location=tls/ks.p12\nssl.keyStore.password=changeit\n" in shown
        assert (read["ssl.keyStore.type"], read["ssl.trustStore.type"]) == ("PEM", "PEM")
        assert "ssl.keyStore.password" not in read
        assert Path(read["ssl.trustStore.location"]).read_text().endswith(AUTHORITY.certificate)
        assert Path(read["ssl.keyStore.location"]).read_text().count("-----BEGIN") == 2
        assert read["secureClientPortAddress"] == "127.1.2.3"
        assert Path(read["ssl.quorum.keyStore.location"]).read_text() == "", "a file of the pod's own stays"
        assert read["ssl.quorum.keyStore.password"] == "x"


def test_names_and_passwords_of_sasl(tmp_path: Path):
    command, *_ = launched(tmp_path, pod(zoo_cfg=ZOO_CFG, first_id="4", jaas="Server { … };"))
    (given,) = [word for word in command if word.startswith("-Djava.security.auth.login.config=")]
    assert Path(given.partition("=")[2]).read_text() == "Server { … };"


def test_a_replica_sets_pod_has_a_number_only_by_chance(tmp_path: Path):
    made = pod("zoo-5d4f-24567", zoo_cfg=ZOO_CFG, first_id="4")
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "zoo-5d4f", "uid": "u", "controller": True}
    made["metadata"]["ownerReferences"] = [owner]
    _, read, _, _ = launched(tmp_path, made)
    assert (Path(read["dataDir"]) / "myid").read_text() == "4\n"


def test_who_serves(tmp_path: Path):
    named, first, none = pod(zoo_cfg=ZOO_CFG, container="zoo"), pod(zoo_cfg=ZOO_CFG), pod(zoo_cfg="")
    assert [get_server_container_name(one) for one in (named, first, none)] == ["zoo", "exporter", ""]
    assert [has_custom_config(one) for one in (named, first, none, pod())] == [True, True, True, False]
    assert [is_server_container(named, one) for one in named["spec"]["containers"]] == [False, True]
    typo = pod(zoo_cfg=ZOO_CFG, container="zo")
    with pytest.raises(InvalidCommandError, match="names zo, which this pod does not have"):
        is_server_container(typo, typo["spec"]["containers"][0])
    with pytest.raises(InvalidCommandError, match="takes a number, not one"):
        launched(tmp_path, pod(zoo_cfg=ZOO_CFG, first_id="one"))
