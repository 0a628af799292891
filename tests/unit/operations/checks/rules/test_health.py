"""The checks of the members' data, of what their clients suffer, and of their containers' usage."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.operations.checks.builders import make_exec_result, make_healthy_inventory, with_command_result
from tests.unit.readers.health.servers import Servers
from zktui.core.health.model import Health, MemberHealth, Signal, SignalLevel
from zktui.operations.checks.inventory import cgroup
from zktui.operations.checks.model import CheckResult
from zktui.operations.checks.rules.health import check_health
from zktui.operations.checks.rules.resource_usage import check_resource_usage
from zktui.operations.checks.runner import run_checks

WARN = CheckResult.WARN


async def measure(servers):
    await servers.measure()
    view = servers.world.store.get_view().ensembles[0]
    inventory = replace(make_healthy_inventory(), members=view.members, health=servers.health)
    return [check for check in check_health(inventory) if check.code != "process.usage"]


@for_each(
    {
        "healthy": row(fault={}, problems={}),
        "different data": row(fault={"missing_znodes": 3}, problems={"sanity.data": CheckResult.FAIL}),
        "digest mismatches": row(fault={"mismatches_per_write": 1}, problems={"sanity.data": WARN}),
        "slow disk": row(fault={"fsync_time": 300}, problems={"storage.fsync": WARN}),
        "slow requests": row(fault={"write_time": 300}, problems={"sanity.latency": WARN}),
        "refusals": row(fault={"refusal_rate": 2}, problems={"sanity.refused": WARN}),
        "expiries": row(member="zk-1", fault={"expiry_rate": 9}, problems={"sanity.expired": WARN}),
        "pauses": row(fault={"pause": 1.2}, problems={"process.pauses": WARN}),
        "file descriptors": row(fault={"open_files": 999}, problems={"process.files": WARN}),
    },
    member="zk-0",
)
async def test_busy_ensemble(member, fault, problems):
    servers = Servers(write_rate=10)
    servers.change(member, **fault)
    checks = await measure(servers)
    assert [check.code for check in checks if check.unmeasured_reason] == []
    assert {check.code: check.result for check in checks if check.result is not CheckResult.PASS} == problems
    assert not any(check.fix_commands for check in checks)


async def test_idle_ensemble_is_checked_only_for_what_needs_one_reading():
    servers = Servers()
    servers.change_all(clients={})
    assert [check.code for check in await measure(servers) if check.evidence] == ["sanity.data", "process.files"]


def test_undecided_signal_is_skipped_even_if_the_pods_are_unknown():
    health = Health(members={"zk-0": MemberHealth(fsync_time=Signal(SignalLevel.UNDECIDED, "900 ms per fsync"))})
    report = run_checks(replace(make_healthy_inventory(), health=health, pods_error="forbidden"))
    assert "900 ms" in next(item.reason for item in report.skipped if item.code == "storage.fsync")


def to_output(*lines):
    return make_exec_result("".join(f"/sys/fs/cgroup/{line}\n" for line in lines), code=2)


@for_each(
    {
        "version 2": row(
            first=[
                "memory.current:629145600",
                "memory.max:1073741824",
                "memory.stat:inactive_file 92274688",
                "cpu.stat:nr_periods 1000",
                "cpu.stat:nr_throttled 250",
            ],
            second=["cpu.stat:nr_periods 1005", "cpu.stat:nr_throttled 252"],
            figures=["512 MiB of 1 GiB (50%)", "25%", "2 of 5"],
        ),
        "version 1 without limits": row(
            first=[
                "memory/memory.usage_in_bytes:629145600",
                "memory/memory.limit_in_bytes:9223372036854771712",
                "memory/memory.stat:inactive_file 0",
                "memory/memory.stat:total_inactive_file 92274688",
                "cpu/cpu.stat:nr_periods 0",
                "cpu/cpu.stat:nr_throttled 0",
            ],
            second=[],
            figures=["512 MiB, no limit", "no CPU limit"],
        ),
    }
)
def test_usage_is_evidence_and_no_alarm(first, second, figures):
    inventory = with_command_result(make_healthy_inventory(), cgroup.FIRST_READING, to_output(*first))
    check = check_resource_usage(with_command_result(inventory, cgroup.SECOND_READING, to_output(*second)))
    assert check.result is CheckResult.PASS
    assert all(figure in check.evidence[0].text for figure in figures)


@for_each(
    {
        "version 1": row("memory/memory.usage_in_bytes", cpu_file="cpu/cpu.stat"),
        "version 2": row("memory.current", cpu_file="cpu.stat"),
    }
)
def test_manual_command_reads_the_files_of_the_containers_cgroup_version(case, cpu_file):
    inventory = with_command_result(make_healthy_inventory(), cgroup.FIRST_READING, to_output(f"{case}:629145600"))
    command = check_resource_usage(inventory).manual_command
    assert command.endswith(f" cat /sys/fs/cgroup/{case} /sys/fs/cgroup/{cpu_file}")


def test_usage_is_skipped_without_a_cgroup():
    assert check_resource_usage(make_healthy_inventory()).unmeasured_reason
