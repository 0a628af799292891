"""Emulation of the programs that inspect the system: `df`, `du`, `getent`, `id` and `ps`.

The output matches Debian's coreutils, procps and glibc, on which the official image is based.
"""

import os
import shutil
import time
from pathlib import Path
from typing import NamedTuple

from zktui.demo.kubelet.container import CommandResult, RunningContainer
from zktui.demo.kubelet.network import get_pod_fqdn
from zktui.demo.kubelet.sandbox import USER_NAMES
from zktui.demo.storage.unstructured import get_map

PROCESS_SIZE_PAGES = 1127
"""The size that `ps` reports for every process, which is that of a small shell."""

DF_COLUMNS = ("Filesystem", "1024-blocks", "Used", "Available", "Capacity", "Mounted on")


class _ProcessRow(NamedTuple):
    pid: int
    parent: int
    start_time: str
    command: str


async def run_df(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `df -Pk PATH...`. It reports the host's disk, which holds all PVCs, as with any local volume."""
    rows: list[tuple[str, ...]] = [DF_COLUMNS]
    err = ""
    names = [arg for arg in args if not arg.startswith("-")]
    for name in names:
        path = container.files.to_host_path(container.spec, name)
        if not path.exists():
            err += f"df: {name}: No such file or directory\n"
            continue
        total, used, free = (size // 1024 for size in shutil.disk_usage(path))
        used_percent = -(-100 * used // (used + free)) if used + free else 0  # rounded up, as df does
        mount_point = container.files.find_mount_point(container.spec, name)
        device = "overlay" if mount_point == "/" else "/dev/rehearsal"
        rows.append((device, str(total), str(used), str(free), f"{used_percent}%", mount_point))

    out = _format_df_table(rows) if len(rows) > 1 else ""
    return CommandResult(out, err, exit_code=1 if err else 0)


def _format_df_table(rows: list[tuple[str, ...]]) -> str:
    """Format rows as `df` does: the first column at least 14 wide, the last unpadded, and the rest right-aligned."""
    device_width, *number_widths, _ = (max(map(len, cells)) for cells in zip(*rows, strict=True))
    lines: list[str] = []
    for device, *numbers, mount_point in rows:
        aligned = [number.rjust(width) for number, width in zip(numbers, number_widths, strict=True)]
        lines.append(" ".join([device.ljust(max(14, device_width)), *aligned, mount_point]))
    return "\n".join(lines) + "\n"


async def run_du(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `du -sk PATH...`, which prints the disk usage of each tree in KiB."""
    out = ""
    err = ""
    names = [arg for arg in args if not arg.startswith("-")]
    for name in names:
        path = container.files.to_host_path(container.spec, name)
        if path.exists():
            out += f"{_count_blocks(path) // 2}\t{name}\n"
        else:
            err += f"du: cannot access '{name}': No such file or directory\n"
    return CommandResult(out, err, exit_code=1 if err else 0)


def _count_blocks(path: Path) -> int:
    """Return the number of 512-byte blocks that the tree uses."""
    blocks = path.lstat().st_blocks
    for parent, dirs, files in os.walk(path):
        for name in (*dirs, *files):
            try:
                blocks += Path(parent, name).lstat().st_blocks
            except FileNotFoundError:
                continue  # purged during the walk
    return blocks


async def run_getent(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `getent hosts NAME` with the pod's hosts file: one line per address, or exit code 2 for none."""
    if args[:1] != ["hosts"] or len(args) != 2:
        return CommandResult(
            stderr=f"Unknown database: {args[0]}\n" if args else "getent: wrong number of arguments\n", exit_code=1
        )

    fqdn = get_pod_fqdn(container.pod)
    out = ""
    for line in container.hosts_file.read_text().splitlines():
        address, *names = line.split()
        if args[1] in names:
            # The pod's own name is in its /etc/hosts with an alias, whereas DNS returns only the full name.
            label = f"{fqdn} {fqdn.partition('.')[0]}" if names[0] == fqdn and "." in fqdn else names[0]
            out += f"{address:<15} {label}\n"
    return CommandResult(out, exit_code=0 if out else 2)


async def run_id(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `id`, `id -u` and `id -g`."""
    uid = container.uid
    gid = container.gid
    fs_group = int(get_map(container.pod, "spec", "securityContext").get("fsGroup", gid))
    groups = [gid] if fs_group == gid else [gid, fs_group]
    match args:
        case []:
            group_list = ",".join(_format_id(number) for number in groups)
            return CommandResult(f"uid={_format_id(uid)} gid={_format_id(gid)} groups={group_list}\n")
        case ["-u"]:
            return CommandResult(f"{uid}\n")
        case ["-g"]:
            return CommandResult(f"{gid}\n")
        case _:
            return CommandResult(stderr=f"id: ‘{args[0]}’: no such user\n", exit_code=1)


def _format_id(number: int) -> str:
    return f"{number}({USER_NAMES[number]})" if number in USER_NAMES else str(number)


def list_processes(container: RunningContainer) -> dict[int, str]:
    """Return the container's program names by PID, without the command being executed."""
    if container.server is None:
        return {1: "sleep"}
    if container.server.linger and not container.main_process.is_running:
        return {1: "sh", 8: "sleep"}
    return {1: "sh", 7: "java"} if container.server.get_shell_command(container.spec) else {1: "java"}


async def run_ps(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `ps`, showing the container's processes with the command lines that they would have in a real pod."""
    rows = _list_process_rows(container, args)
    name = USER_NAMES.get(container.uid, str(container.uid))
    user = name if len(name) <= 8 else f"{name[:7]}+"

    if any("l" in arg for arg in args):
        lines = [f"F S {'UID':<8} {'PID':>7} {'PPID':>7}  C PRI  NI ADDR SZ WCHAN  STIME TTY          TIME CMD"]
        lines += [
            f"4 S {user:<8} {pid:>7} {parent:>7}  0  80   0 - {PROCESS_SIZE_PAGES:>5} -      "
            f"{start_time} ?        00:00:00 {command}"
            for pid, parent, start_time, command in rows
        ]
        return CommandResult("\n".join(lines) + "\n")

    lines = [f"{'UID':<8} {'PID':>7} {'PPID':>7}  C STIME TTY          TIME CMD"]
    lines += [
        f"{user:<8} {pid:>7} {parent:>7}  0 {start_time} ?        00:00:00 {command}"
        for pid, parent, start_time, command in rows
    ]
    return CommandResult("\n".join(lines) + "\n")


def _list_process_rows(container: RunningContainer, ps_args: list[str]) -> list[_ProcessRow]:
    """Return a row for each of the container's processes, and one for `ps` itself."""
    commands = {"sleep": "sleep"}
    if container.server is not None:
        commands["sh"] = " ".join(container.server.get_shell_command(container.spec))
        commands["java"] = container.server.format_command_line(container.spec)

    started = time.strftime("%H:%M", time.gmtime(container.started_at))
    rows = [
        _ProcessRow(pid, parent=0 if pid == 1 else 1, start_time=started, command=commands[name])
        for pid, name in list_processes(container).items()
    ]
    now = time.strftime("%H:%M", time.gmtime(time.time()))
    rows.append(_ProcessRow(pid=42, parent=0, start_time=now, command=" ".join(["ps", *ps_args])))
    return rows
