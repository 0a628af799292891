"""Reads the files of both cgroup versions with this machine's sh and grep."""

from tests.local_shell import LocalExecutor
from tests.tables import for_each, row
from zktui.core.kube.objects import PodKey
from zktui.readers.containers.cgroup import sample_cgroup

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
