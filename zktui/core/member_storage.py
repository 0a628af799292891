"""What a running container shows about its data directories: mounts, write access, free space and newest files.

A server writes a snapshot when it starts and when it becomes the leader, and exits if it cannot. Members with equal
volumes fill up equally, so an ensemble that serves well can be lost in a single election.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import PurePosixPath

from msgspec import Struct

from zktui.core.interfaces import ExecResult, PodExecutor, Rejection, Reply, Success, failure_reason
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import DataDirs, Disk, MemberReport, MemberStorage
from zktui.util.text import format_size

RESERVE_BYTES = 64 << 20
"""The space that a new transaction log takes, which is ZooKeeper's default preAllocSize."""
EXEC_TIMEOUT = 4.0
NO_EXEC_REASON = "no permission for pods/exec"

_NEWEST_FILES_SCRIPT = 'ls -lsktd "$1"/version-2/snapshot.* "$2"/version-2/log.* | head -n 200'
_DF_LINE_PATTERN = re.compile(r"\s(?P<total>\d+)\s+(?P<used>\d+)\s+(?P<free>-?\d+)\s+(?P<percent>\d+)%\s+/")
_FILE_PATTERN = re.compile(
    r"^ *(?P<used>\d+) +-\S+ +\d+ +\S+ +\S+ +(?P<size>\d+) .*/(?P<kind>snapshot|log)\.(?P<zxid>[0-9a-f]+)(?:\.\w+)?$",
    re.MULTILINE,
)


class Shortage(Struct, frozen=True):
    """A data directory with less free space than its server needs at the next start or election."""

    disk: Disk
    needed: int

    def describe(self, verb: str = "needs") -> str:
        return f"{format_size(self.disk.free)} free in {self.disk.path}, {verb} {format_size(self.needed)}"


def find_data_size(reports: Iterable[MemberReport], inspections: Iterable[MemberStorage] = ()) -> int | None:
    """Return `zk_approximate_data_size`, if any member reports it. All members hold the same tree."""
    sizes = [report.detail.data_bytes for report in reports if report.detail is not None]
    sizes += (storage.data_bytes for storage in inspections)
    return max((size for size in sizes if size is not None), default=None)


def find_shortage(storage: MemberStorage, data_bytes: int | None) -> Shortage | None:
    """Return the directory that lacks room for the next snapshot and a new log, if any.

    The newest snapshot can be far smaller than the tree. A compressed one always is, so the tree then proves nothing.
    """
    return _find_shortage(storage, max(storage.snapshot_bytes, 0 if storage.is_compressed else data_bytes or 0))


def find_possible_shortage(storage: MemberStorage, data_bytes: int | None) -> Shortage | None:
    """Return the directory that lacks room if everything that was logged since the snapshot has grown the tree."""
    grown = storage.snapshot_bytes + storage.later_log_bytes
    return _find_shortage(storage, grown if data_bytes is None else min(grown, data_bytes))


def _find_shortage(storage: MemberStorage, next_snapshot: int) -> Shortage | None:
    needs = ((storage.data, next_snapshot + RESERVE_BYTES), (storage.log, RESERVE_BYTES))
    return next((Shortage(disk, needed) for disk, needed in needs if disk is not None and disk.free < needed), None)


async def read_storage(executor: PodExecutor, pod: Pod, container: str, dirs: DataDirs, now: float) -> MemberStorage:
    """Inspect the data directories. Never raises. Through a `BatchingExecutor`, this is one exec."""
    data, log = dirs.data, dirs.log or dirs.data
    if not data.startswith("/") or not log.startswith("/"):
        return MemberStorage(now, error="dataDir is unknown")
    mount_paths = [path for _, path in pod.spec.get_mounts(container)]
    file_dirs = dict.fromkeys(str(PurePosixPath(path, "version-2")) for path in (data, log))
    commands = {
        **{f"test {flag} {path}": ("test", flag, path) for path in file_dirs for flag in ("-d", "-w")},
        **{f"df {path}": ("df", "-Pk", path) for path in (data, log)},
        **{f"resolve {path}": ("readlink", "-f", path) for path in (data, log, *mount_paths) if path.startswith("/")},
        "mounts": ("cat", "/proc/self/mountinfo"),
        "files": ("sh", "-c", _NEWEST_FILES_SCRIPT, "zktui", data, log),
    }
    runs = (executor.run(pod.key, container, command, timeout=EXEC_TIMEOUT) for command in commands.values())
    replies = dict(zip(commands, await asyncio.gather(*runs), strict=True))
    outputs = {name: r.value.stdout for name, r in replies.items() if isinstance(r, Success) and not r.value.exit_code}
    codes = {name: reply.value.exit_code for name, reply in replies.items() if isinstance(reply, Success)}
    disks = {path: _parse_disk(path, outputs, mount_paths) for path in (data, log)}
    failed = next((replies[f"df {path}"] for path, disk in disks.items() if disk is None), None)
    snapshot_bytes, later_log_bytes, is_compressed = _measure_files(outputs.get("files", ""))
    return MemberStorage(
        now,
        disks[data],
        disks[log] if log != data else None,
        snapshot_bytes,
        later_log_bytes,
        is_compressed=is_compressed,
        error=_describe_failure(failed) if failed is not None else "",
        denied=isinstance(failed, Rejection) and failed.is_forbidden,
        unwritable=tuple(d for d in file_dirs if codes.get(f"test -d {d}") == 0 and codes.get(f"test -w {d}") == 1),
    )


def _describe_failure(reply: Reply[ExecResult]) -> str:
    if isinstance(reply, Success):
        return reply.value.stderr.strip().rpartition("\n")[2] or "no usable output from df"
    return NO_EXEC_REASON if isinstance(reply, Rejection) and reply.is_forbidden else failure_reason(reply)


def _parse_disk(path: str, outputs: Mapping[str, str], mount_paths: Sequence[str]) -> Disk | None:
    line = _DF_LINE_PATTERN.search(outputs.get(f"df {path}", ""))
    if line is None:
        return None
    total, used, free = (max(0, int(line[name])) * 1024 for name in ("total", "used", "free"))
    return Disk(path, _find_mount(path, outputs, mount_paths), total, used, free, int(line["percent"]))


def _find_mount(path: str, outputs: Mapping[str, str], mount_paths: Sequence[str]) -> str:
    """Return the deepest mount that holds the directory, by its `mountPath` if it has one, or "" if that is unknown.

    The last column of `df` is no substitute, because BusyBox prints any mount of the same device there.
    """
    resolved = {name: outputs.get(f"resolve {name}", "").rstrip("\n") for name in (path, *mount_paths)}
    if not all(resolved.values()):
        return ""
    declared = {resolved[name]: name for name in mount_paths}
    candidates: list[str] = []
    for fields in (line.split(" ") for line in outputs.get("mounts", "").splitlines()):
        root, point = (*fields[3:5], "", "")[:2]
        point = re.sub(r"\\([0-7]{3})", lambda escape: chr(int(escape[1], 8)), point)
        # An image's VOLUME binds a directory. A whole file system below a volume is a mount of the node, and stays.
        is_relevant = point == "/" or point in declared or root != "/"
        if point and is_relevant and PurePosixPath(resolved[path]).is_relative_to(point):
            candidates.append(point)
    deepest = max(candidates, key=len, default="")
    return declared.get(deepest, deepest)


def _measure_files(listing: str) -> tuple[int, int, bool]:
    """Return the newest snapshot's size, the space that the logs use which were written since, and its compression.

    The listing starts with the newest file. A log's size is no measure, because it is preallocated as a sparse file.
    """
    files = [file for file in _FILE_PATTERN.finditer(listing) if int(file["size"])]
    newest = next((file for file in files if file["kind"] == "snapshot"), None)
    later = (
        file
        for file in files
        if file["kind"] == "log"
        and (newest is None or file.start() < newest.start() or int(file["zxid"], 16) > int(newest["zxid"], 16))
    )
    later_bytes = sum(int(file["used"]) for file in later) * 1024
    if newest is None:
        return 0, later_bytes, False
    return int(newest["size"]), later_bytes, newest[0].endswith((".gz", ".snappy"))
