"""Which of a member's data directories follow its pod."""

import pytest

from zktui.core.discovery.data_volumes import find_volatile_dirs, parse_data_dirs
from zktui.core.kube.objects import Container, Pod, PodSpec
from zktui.core.zookeeper.types import DataDirs

CONF = ("conf", "/conf")
DATA = ("data", "/data")


def lost(*, command="", env=(), image="", reported=None, leaves_node=True, **spec):
    container = Container("zk", image, ("sh", "-c", command) if command else (), env=env)
    pod = Pod("default", "zk-0", "uid", spec=PodSpec(containers=(container,), **spec))
    return [item.describe() for item in find_volatile_dirs(pod, "zk", reported, leaves_node=leaves_node)]


@pytest.mark.parametrize("mount", ["/stackable/data", "/pulsar/data", "/bitnami/zookeeper", "/var/lib/zookeeper/data"])
def test_an_unknown_data_dir_is_looked_for_in_the_usual_places(mount):
    mounts = (("logs", "/logs"), ("scratch", mount))
    assert lost(mounts=mounts, empty_dirs=("scratch",)) == ["its dataDir is on the emptyDir scratch"]
    assert lost(mounts=mounts, empty_dirs=("logs",)) == []


def test_a_variable_names_the_data_dir():
    env = (("PULSAR_PREFIX_dataDir", "/somewhere/zookeeper"),)
    result = lost(env=env, mounts=(("scratch", "/somewhere"),), empty_dirs=("scratch",))
    assert result == ["/somewhere/zookeeper is on the emptyDir scratch"]


@pytest.mark.parametrize(
    ("command", "mounts", "lasting", "expected"),
    [
        ("", (), (), ["its dataDir is on no volume"]),
        ("", (CONF,), (), ["its dataDir is on no volume"]),
        ("", (CONF, ("conf", "/data/zoo.cfg")), (), ["its dataDir is on no volume"]),
        ("--data_dir=/zk/data", (("logs", "/logs"),), ("logs",), ["/zk/data is on no volume"]),
        ("--data_dir=/data --data_log_dir /txn", (DATA,), ("data",), ["/txn is on no volume"]),
        ('printf "dataDir=/zk\\nclientPort=2181"', (("data", "/zk"),), ("data",), []),
        ("--data_dir=$HOME/data", (("data", "/zk"),), ("data",), []),
        ("", (("data", "/zk"),), ("data",), []),
        ("", (("scratch", "/data"),), (), ["its dataDir is on the ephemeral volume scratch"]),
        ("", (), None, []),
    ],
)
def test_the_pod_spec_is_used_if_the_server_reports_nothing(command, mounts, lasting, expected):
    claims = (("scratch", "zk-0-scratch"),)
    assert lost(command=command, mounts=mounts, durable_volumes=lasting, claim_volumes=claims) == expected


def test_the_servers_own_answer_wins_and_both_directories_count():
    spec = {"mounts": (DATA,), "durable_volumes": ("data",), "image": "zookeeper:3.9"}
    assert lost(reported=DataDirs("/data", "/txn"), **spec) == ["/txn is on no volume"]
    assert lost(reported=DataDirs("/data", "/data/txn"), **spec) == []
    assert lost(reported=DataDirs("/data2", "/data"), **spec) == ["/data2 is on no volume"]


@pytest.mark.parametrize(
    ("image", "mounts", "expected"),
    [
        ("zookeeper:3.9", (DATA,), ["/datalog is on no volume"]),
        ("docker.io/library/zookeeper@sha256:00", (DATA,), ["/datalog is on no volume"]),
        ("zookeeper:3.9", (DATA, ("data", "/datalog")), []),
        ("zookeeper:3.9", (DATA, ("conf", "/conf/zoo.cfg")), []),
        ("bitnami/zookeeper:3.9", (DATA,), []),
    ],
)
def test_the_official_image_writes_its_log_to_datalog(image, mounts, expected):
    assert lost(image=image, mounts=mounts, durable_volumes=("data",)) == expected


def test_a_host_path_is_lost_only_if_the_pod_leaves_the_node():
    spec = {
        "mounts": (DATA,),
        "durable_volumes": ("data",),
        "host_paths": ("data",),
        "reported": DataDirs("/data", "/data"),
    }
    assert lost(**spec) == ["/data is on the hostPath data"]
    assert lost(leaves_node=False, **spec) == []


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("clientPort=2181\ndataDir=/data/version-2\ndataLogDir=/txn/version-2\n", DataDirs("/data", "/txn")),
        ("# dataLogDir=/old\r\ndataDir = /opt/zk/bin/../data/\r\n", DataDirs("/opt/zk/data", "/opt/zk/data")),
        ("conf is not executed because it is not in the whitelist.", DataDirs()),
    ],
)
def test_parse_data_dirs(text, expected):
    assert parse_data_dirs(text) == expected
