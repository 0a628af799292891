"""Reads the files of both cgroup versions with this machine's sh and grep."""

import re

from tests.local_shell import LocalExecutor
from tests.tables import for_each, row
from zktui.core.health.cgroup import CgroupSample, measure_cpu
from zktui.core.kube.objects import PodKey
from zktui.readers.containers.cgroup import READ_COMMAND, parse_reading, sample_cgroup

CPU_STAT = "nr_periods 40\nnr_throttled 30\nthrottled_time 5\n"
VERSION_1 = {"cpu/cpu.stat": CPU_STAT, "cpu/cpu.cfs_period_us": "100000\n", "memory/memory.usage_in_bytes": "950\n"}
VERSION_2 = {"cpu.stat": CPU_STAT, "memory.current": "950\n", "memory.stat": "inactive_file 150\n"}


class CgroupShell(LocalExecutor):
    async def run(self, pod, container, command, **options):
        moved = [word.replace("/sys/fs/cgroup", str(self.folder)) for word in command]
        return await super().run(pod, container, moved, **options)


@for_each(
    {
        "version 1": row(
            VERSION_1 | {"cpu/cpu.cfs_quota_us": "5000\n", "memory/memory.limit_in_bytes": "1000\n"},
            expected=(50, 0.95, 30),
        ),
        "version 1 without limits": row(
            VERSION_1 | {"cpu/cpu.cfs_quota_us": "-1\n", "memory/memory.limit_in_bytes": "9223372036854771712\n"},
            expected=(None, None, 30),
        ),
        "version 2": row(VERSION_2 | {"cpu.max": "150000 100000\n", "memory.max": "1000\n"}, expected=(1500, 0.8, 30)),
        "version 2 without limits": row(
            VERSION_2 | {"cpu.max": "max 100000\n", "memory.max": "max\n"}, expected=(None, None, 30)
        ),
        "no cgroup": row({}, expected=(None, None, None)),
    }
)
async def test_one_exec_takes_both_readings(tmp_path, case, expected):
    for name, text in case.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    reply = await sample_cgroup(CgroupShell(tmp_path), PodKey("default", "zk-0", "uid"), "zk", seconds=0, timeout=5)
    first, second, _ = reply.value
    assert first == second
    assert (second.cpu_limit, second.memory_share, second.throttled_periods) == expected


@for_each(
    {
        "version 1 counts nanoseconds": row("cpuacct/cpuacct.usage", text="1500000000\n", expected=1500),
        "version 2 counts microseconds": row("cpu.stat", text="usage_usec 250000\n", expected=250),
        "throttling delayed the second reading": row("cpu.stat", text="usage_usec 250000\n", uptime=12.5, expected=100),
        "no CPU time": row("cpu.stat", text=CPU_STAT, expected=None),
    },
    uptime=None,
)
async def test_cpu_use(tmp_path, case, text, uptime, expected):
    async def read(cpu_text, seconds):
        files = {case: cpu_text} if uptime is None else {case: cpu_text, "proc/uptime": f"{seconds:.2f} 99.10\n"}
        for name, content in files.items():
            (tmp_path / name).parent.mkdir(exist_ok=True)
            (tmp_path / name).write_text(content)
        reply = await CgroupShell(tmp_path).run(None, "zk", READ_COMMAND)
        return parse_reading(reply.value.stdout)

    first = await read(re.sub(r"\d+", "0", text), 10.0)
    second = await read(text, uptime)
    assert measure_cpu(CgroupSample(first, second, seconds=1)) == expected
