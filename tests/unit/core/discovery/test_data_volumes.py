"""Tests for finding the data directories that do not survive the replacement of a member's pod."""

import pytest

from tests.tables import for_each, row
from zktui.core.discovery.data_volumes import find_volatile_dirs, parse_data_dirs
from zktui.core.kube.objects import Container, Pod, PodSpec
from zktui.core.zookeeper.types import DataDirs

CONF_MOUNT = ("conf", "/conf")
DATA_MOUNT = ("data", "/data")


def list_volatile_dirs(*, command="", env=(), image="", reported=None, leaves_node=True, **spec):
    container = Container("zk", image, ("sh", "-c", command) if command else (), env=env)
    pod = Pod("default", "zk-0", "uid", spec=PodSpec(containers=(container,), **spec))
    found = find_volatile_dirs(pod, "zk", reported, leaves_node=leaves_node)
    return [(directory.path, directory.storage.kind.name, directory.storage.name) for directory in found]


@pytest.mark.parametrize("mount", ["/stackable/data", "/pulsar/data", "/bitnami/zookeeper", "/var/lib/zookeeper/data"])
def test_unknown_data_dir_is_searched_in_usual_mounts(mount):
    mounts = (("logs", "/logs"), ("scratch", mount))
    assert list_volatile_dirs(mounts=mounts, empty_dirs=("scratch",)) == [("", "EMPTY_DIR", "scratch")]
    assert list_volatile_dirs(mounts=mounts, empty_dirs=("logs",)) == []


def test_data_dir_is_read_from_environment():
    env = (("PULSAR_PREFIX_dataDir", "/somewhere/zookeeper"),)
    result = list_volatile_dirs(env=env, mounts=(("scratch", "/somewhere"),), empty_dirs=("scratch",))
    assert result == [("/somewhere/zookeeper", "EMPTY_DIR", "scratch")]


@pytest.mark.parametrize(
    ("command", "mounts", "durable", "expected"),
    [
        ("", (), (), [("", "NONE", "")]),
        ("", (CONF_MOUNT,), (), [("", "NONE", "")]),
        ("", (CONF_MOUNT, ("conf", "/data/zoo.cfg")), (), [("", "NONE", "")]),
        ("--data_dir=/zk/data", (("logs", "/logs"),), ("logs",), [("/zk/data", "NONE", "")]),
        ("--data_dir=/data --data_log_dir /txn", (DATA_MOUNT,), ("data",), [("/txn", "NONE", "")]),
        ('printf "dataDir=/zk\\nclientPort=2181"', (("data", "/zk"),), ("data",), []),
        ("--data_dir=$HOME/data", (("data", "/zk"),), ("data",), []),
        ("", (("data", "/zk"),), ("data",), []),
        ("", (("scratch", "/data"),), (), [("", "EPHEMERAL", "scratch")]),
        ("", (), None, []),
    ],
)
def test_pod_spec_is_used_if_server_reports_no_dirs(command, mounts, durable, expected):
    claims = (("scratch", "zk-0-scratch"),)
    result = list_volatile_dirs(command=command, mounts=mounts, durable_volumes=durable, claim_volumes=claims)
    assert result == expected


def test_reported_dirs_take_precedence_and_both_are_checked():
    spec = {"mounts": (DATA_MOUNT,), "durable_volumes": ("data",), "image": "zookeeper:3.9"}
    assert list_volatile_dirs(reported=DataDirs("/data", "/txn"), **spec) == [("/txn", "NONE", "")]
    assert list_volatile_dirs(reported=DataDirs("/data", "/data/txn"), **spec) == []
    assert list_volatile_dirs(reported=DataDirs("/data2", "/data"), **spec) == [("/data2", "NONE", "")]


@pytest.mark.parametrize(
    ("image", "mounts", "expected"),
    [
        ("zookeeper:3.9", (DATA_MOUNT,), [("/datalog", "NONE", "")]),
        ("docker.io/library/zookeeper@sha256:00", (DATA_MOUNT,), [("/datalog", "NONE", "")]),
        ("zookeeper:3.9", (DATA_MOUNT, ("data", "/datalog")), []),
        ("zookeeper:3.9", (DATA_MOUNT, ("conf", "/conf/zoo.cfg")), []),
        ("bitnami/zookeeper:3.9", (DATA_MOUNT,), []),
    ],
)
def test_official_image_writes_transaction_log_to_datalog(image, mounts, expected):
    assert list_volatile_dirs(image=image, mounts=mounts, durable_volumes=("data",)) == expected


def test_host_path_is_lost_only_if_pod_leaves_node():
    spec = {
        "mounts": (DATA_MOUNT,),
        "durable_volumes": ("data",),
        "host_paths": ("data",),
        "reported": DataDirs("/data", "/data"),
    }
    assert list_volatile_dirs(**spec) == [("/data", "HOST_PATH", "data")]
    assert list_volatile_dirs(leaves_node=False, **spec) == []


@for_each(
    {
        "data on a lost PVC is lost": row(lost=["pvc"], expected=["CLAIM"]),
        "data on a Terminating PVC is lost": row(terminating=["pvc"], expected=["TERMINATING_CLAIM"]),
        "loss of a PVC without the data is harmless": row(lost=["logs"], expected=[]),
        "unknown dataDir may be on any lost PVC": row(data_dir="", lost=["logs"], expected=["CLAIM"]),
        "volume that is named like a lost PVC is kept": row(data_dir="/nfs", lost=["nfs"], expected=[]),
        "image's VOLUME hides the PVC above it": row(mounts={"/zk/data": "/zk/data"}, expected=["IMAGE"]),
    },
    data_dir="/zk/data",
    lost=(),
    terminating=(),
    mounts=None,
)
def test_durable_volumes(data_dir, lost, terminating, mounts, expected):
    volumes = {"data": "/zk", "nfs": "/nfs"}
    spec = PodSpec(mounts=tuple(volumes.items()), durable_volumes=tuple(volumes), claim_volumes=(("data", "pvc"),))
    pod, dirs = Pod("default", "zk-0", "uid", spec=spec), DataDirs(data_dir)
    found = find_volatile_dirs(pod, "zk", dirs, lost_claims=lost, terminating_claims=terminating, mounts=mounts)
    assert [directory.storage.kind.name for directory in found] == expected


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
