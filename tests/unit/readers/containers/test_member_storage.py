"""Tests that inspect real directories with this machine's sh, df and ls, and judge the free space."""

import os

import pytest
from msgspec.structs import replace

from tests.local_shell import LocalExecutor
from tests.unit.core.builders import make_storage
from tests.unit.core.containers import make_member
from zktui.core.discovery.data_volumes import VolumeKind, find_storage
from zktui.core.inspection.member_storage import find_possible_shortage, find_shortage
from zktui.core.interfaces import ExecResult, NoResponse, Rejection, Success
from zktui.core.zookeeper.types import DataDirs
from zktui.readers.containers.exec_batch import BatchingExecutor
from zktui.readers.containers.storage import read_storage

MIB = 1 << 20


@pytest.fixture
def root(tmp_path):
    (tmp_path / "my volume/data/version-2").mkdir(parents=True)
    (tmp_path / "proc/self").mkdir(parents=True)
    (tmp_path / "link").symlink_to("my volume")
    return tmp_path.resolve()


async def inspect(root, pod, data, log=""):
    shell = LocalExecutor(root)
    storage = await read_storage(BatchingExecutor(shell), pod, "zookeeper", DataDirs(str(data), str(log)), 0.0)
    assert len(shell.commands) == 1
    return storage


@pytest.mark.parametrize(
    ("mount_path", "data_dir", "mounts", "kind"),
    [
        ("my volume", "my volume/data", {"my volume": "/pv"}, VolumeKind.CLAIM),
        ("my volume", "my volume/data", {"my volume": "/", "my volume/data": "/volumes/1f"}, VolumeKind.IMAGE),
        ("my volume", "link/data", {"my volume/data": "/volumes/1f", "my volume": "/"}, VolumeKind.IMAGE),
        ("my volume", "my volume/data", {"my volume": "/pv", "my volume/data": "/"}, VolumeKind.CLAIM),
        ("my volume", "my volume/data", {"my volume": "/pv", "my volume/dat": "/volumes/1f"}, VolumeKind.CLAIM),
        ("my volume", "link/data", {"my volume": "/pv"}, VolumeKind.CLAIM),
        ("link", "link/data", {"my volume": "/pv"}, VolumeKind.CLAIM),
        ("proc", "link/data", {"proc": "/pv"}, VolumeKind.NONE),
    ],
)
async def test_mount_comes_from_the_container(root, mount_path, data_dir, mounts, kind):
    points = {"/": "/", **{str(root / name).replace(" ", "\\040"): source for name, source in mounts.items()}}
    lines = (f"9 1 8:1 {source} {point} rw - ext4 /dev/sda1 rw\n" for point, source in points.items())
    (root / "proc/self/mountinfo").write_text("".join(lines))
    pod = make_member(root / mount_path)
    disk = (await inspect(root, pod, root / data_dir)).data
    assert find_storage(pod, disk.path, "zookeeper", disk.mount).kind is kind


async def test_disk_space_is_known_without_the_mounts(root):
    storage = await inspect(root, make_member(root), root / "link/data", root / "missing")
    assert (storage.mounts, storage.log, storage.denied) == ({}, None, False)
    assert storage.data.total == os.statvfs(root).f_blocks * os.statvfs(root).f_frsize
    assert "No such file" in storage.error and not storage.unwritable


@pytest.mark.parametrize(
    ("reply", "is_unwritable"),
    [
        (Success(ExecResult("", "", 1), 0.0), True),
        (Success(ExecResult("", "", 0), 0.0), False),
        (Success(ExecResult("", "test: not found", 127), 0.0), False),
        (NoResponse("timed out", 0.0), False),
    ],
)
async def test_only_a_refused_write_access_makes_a_directory_unwritable(root, reply, is_unwritable):
    class Shell(LocalExecutor):  # The tests may run as root, whom no mode keeps from writing.
        async def run(self, pod, container, command, **limits):
            return reply if command[:2] == ("test", "-w") else await super().run(pod, container, command, **limits)

    storage = await read_storage(Shell(root), make_member(root), "zookeeper", DataDirs(f"{root}/link/data/"), 0.0)
    assert storage.unwritable == (f"{root}/link/data/version-2",) * is_unwritable


@pytest.mark.parametrize(
    ("files", "snapshot", "logs"),
    [
        ({"snapshot.1": 9, "log.2": 4, "snapshot.a": 1, "log.b": 2, "log.10": 3}, 1, 5),
        ({"log.1": 4, "snapshot.a.gz": 1, "log.9": 2}, 1, 2),
        ({"log.b": 2, "snapshot.a": 1}, 1, 2),
        ({"snapshot.1": 2, "log.2": 1, "snapshot.a": 0}, 2, 1),
        ({"log.1": 1}, 0, 1),
        ({}, 0, 0),
    ],
)
async def test_only_the_used_part_of_later_logs_counts(root, files, snapshot, logs):
    for written_at, (name, mebibytes) in enumerate(files.items()):
        path = root / "link/data/version-2" / name
        path.write_bytes(os.urandom(mebibytes * MIB))
        if name.startswith("log."):
            os.truncate(path, 64 * MIB)
        os.utime(path, (written_at, written_at))
    storage = await inspect(root, make_member(root), root / "my volume/data")
    assert (storage.snapshot_bytes, storage.later_log_bytes // MIB) == (snapshot * MIB, logs)


async def test_forbidden_exec_is_told_apart(root):
    class Forbidding:
        async def run(self, *_, **__):
            return Rejection(403, "Forbidden", "no", 0.0)

    storage = await read_storage(Forbidding(), make_member(root), "zookeeper", DataDirs("/data"), 0.0)
    assert storage.denied and storage.disks == ()


@pytest.mark.parametrize(("data_mib", "needed_mib"), [(1, 74), (50, 114), (None, 74)])
def test_next_snapshot_is_the_larger_of_the_newest_and_the_tree(data_mib, needed_mib):
    def judge(free_mib):
        return find_shortage(replace(make_storage(free_mib), later_log_bytes=30 * MIB), data_mib and data_mib * MIB)

    assert (judge(needed_mib - 1).needed, judge(needed_mib)) == (needed_mib * MIB, None)


def test_tree_does_not_count_against_compressed_snapshots():
    assert find_shortage(replace(make_storage(74), is_compressed=True), 500 * MIB) is None


@pytest.mark.parametrize(("data_mib", "needed_mib"), [(None, 104), (20, 84), (500, 104)])
def test_later_logs_are_possible_growth_up_to_the_size_of_the_tree(data_mib, needed_mib):
    def judge(free_mib):
        storage = replace(make_storage(free_mib), later_log_bytes=30 * MIB)
        return find_possible_shortage(storage, data_mib and data_mib * MIB)

    assert (judge(needed_mib - 1).needed, judge(needed_mib)) == (needed_mib * MIB, None)


def test_separate_log_volume_needs_room_for_one_log():
    def judge(free_mib):
        return find_shortage(replace(make_storage(900), log=make_storage(free_mib, path="/log").data), 0)

    assert (judge(63).disk.path, judge(64)) == ("/log", None)
