"""Snapshots of the wording of every check, and of the checks pane with long names."""

import copy

import pytest
from msgspec.structs import replace

from tests.real_names import ENSEMBLE, GKE
from tests.scenarios import shapes
from tests.ui.checks.driver import run_checks_in_pane, select_row
from tests.ui.fakes import FakeWorld
from tests.ui.helpers import read_screen
from tests.unit.core.builders import make_report
from tests.unit.maintenance.plan_helpers import make_world
from tests.unit.operations.checks import builders
from tests.unit.operations.checks.builders import make_exec_result, with_command_result
from tests.unit.operations.checks.manifest_inventory import make_inventory
from tests.unit.operations.checks.rules.samples import (
    CLIENT_SERVICE,
    HEADLESS_SERVICE,
    PS_WITH_SHELL,
    RESOURCES,
    TUTORIAL_PROBE_SCRIPT,
    make_check_with_read,
    make_pdb,
    make_preview_inventory,
    make_process_inventory,
    make_service,
    make_statefulset_document,
    make_write_check,
)
from tests.unit.operations.checks.topologies import check_topology
from zktui.cli.handlers.document import format_document
from zktui.core.inspection.member_storage import NO_EXEC_REASON
from zktui.core.zookeeper.types import Member, MemberStorage, ServerMode
from zktui.operations.checks.document import build_report_document
from zktui.operations.checks.inventory.model import Lookup
from zktui.operations.checks.model import Chapter, CheckResult
from zktui.operations.checks.runner import run_checks
from zktui.tui.app import ZktuiApp


def format_report(report, *, verbose=False):
    return format_document(build_report_document([report], verbose=verbose))


def make_complete_inventory():
    """Return an inventory with the data for every check. Only its pods do not linger."""
    document = builders.make_pod_document()
    document["spec"]["securityContext"] = {"runAsUser": 1000}
    document["spec"]["containers"][0]["resources"] = RESOURCES
    headless = make_service("zk-hs", "None", 2888)
    headless["spec"]["publishNotReadyAddresses"] = True
    preview = make_preview_inventory(make_world()).drain_preview.value
    # The planner's own sentences are pinned by its snapshots.
    preview = replace(preview, combined=replace(preview.combined, order_reasons=()))
    return make_process_inventory(
        pod_documents=dict.fromkeys(builders.POD_NAMES, document),
        services=Lookup((headless, CLIENT_SERVICE), ""),
        budgets=Lookup((make_pdb(),), ""),
        write_check=Lookup(make_write_check(), ""),
        drain_preview=Lookup(preview, ""),
    )


def make_broken_inventory():
    """Return an inventory in which most checks have a problem, most of them on zk-1."""
    inventory = make_complete_inventory()
    zoo_cfg = builders.ZOO_CFG.replace("=2000", "=3000").replace("Interval", "Inteval").replace("server.3", "#")
    outputs = {
        "hostname": "zk-7",
        "fqdn": "zk-7",
        "myid": "1",
        "config": zoo_cfg,
        "dynamic": builders.SERVER_LINES,
        "security": "",
        f"resolve zk-2.{builders.DOMAIN}": "10.0.0.9 zk-2",
        "transactions": "total 0",
        "data-folder": "drwxr-xr-x 4 root root 4096 Nov 23 20:00 /data",
        "logback.xml": builders.LOGBACK_XML.replace("INFO", "DEBUG").replace("ConsoleAppender", "FileAppender"),
        "processes": PS_WITH_SHELL.replace("-Xmx512m", "-Xmx2g"),
        f"probe {builders.PROBE_PATH}": TUTORIAL_PROBE_SCRIPT,
    }
    for name, output in outputs.items():
        inventory = with_command_result(inventory, name, make_exec_result(output), ("zk-1",))
    inventory = builders.with_storage(inventory, MemberStorage(0.0, replace(builders.DISK, percent=95)))
    document = copy.deepcopy(inventory.pod_documents["zk-1"])
    document["spec"]["restartPolicy"] = "Never"
    document["status"]["containerStatuses"][0] |= {
        "restartCount": 2,
        "lastState": {"terminated": {"exitCode": 137, "reason": "OOMKilled", "finishedAt": "2023-11-14T22:08:20Z"}},
    }
    zk0, zk1, zk2 = inventory.pods
    zk1 = replace(zk1, node=zk0.node)
    unreachable = Member(zk1, replace(make_report(zk1.key, ServerMode.UNREACHABLE), error="connection refused"))
    statefulset = make_statefulset_document(partition=2, maxUnavailable=2)
    statefulset["spec"] |= {
        "podManagementPolicy": "OrderedReady",
        "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"},
    }
    write_check = make_check_with_read("zk-1", matches=False)
    slow_write = replace(write_check.writes[0], seconds=1.5)
    write_check = replace(write_check, writes=(slow_write, *write_check.writes[1:]), leftover_paths=("/zktui-1",))
    conf = Lookup(builders.make_conf_reply(1).replace("syncLimit=5", "syncLimit=2"), "")
    return replace(
        inventory,
        pods=(zk0, zk1, zk2),
        members=(inventory.members[0], unreachable, inventory.members[2]),
        pod_documents={**inventory.pod_documents, "zk-1": document},
        word_replies={**inventory.word_replies, ("zk-1", "conf"): conf},
        synced={**inventory.synced, "zk-1": Lookup(None, "sync and read: connection refused")},
        statefulset=Lookup(statefulset, ""),
        services=Lookup((HEADLESS_SERVICE,), ""),
        endpoint_slices=Lookup(builders.make_endpoint_slices(zk0, zk2), ""),
        budgets=Lookup((make_pdb(maxUnavailable=2),), ""),
        volumes=Lookup(tuple(builders.make_pv(pod.name, pod.node) for pod in (zk0, zk1, zk2)), ""),
        nodes=Lookup(tuple(builders.make_zoned_node(name) for name in ("node-1", "node-3")), ""),
        write_check=Lookup(write_check, ""),
    )


def test_healthy_verbose(snapshot):
    report = run_checks(make_complete_inventory())
    assert [check.code for check in report.checks if check.result is not CheckResult.PASS] == ["process-failure.linger"]
    assert format_report(report, verbose=True) == snapshot


def test_broken(snapshot):
    assert format_report(run_checks(make_broken_inventory())) == snapshot


def test_exec_denied(snapshot):
    inventory = make_complete_inventory()
    for name in inventory.inspections["zk-0"].commands:
        inventory = with_command_result(inventory, name, builders.EXEC_DENIED)
    denied = MemberStorage(0.0, error=NO_EXEC_REASON, denied=True)
    inventory = replace(
        inventory, inspections={n: replace(i, storage=denied) for n, i in inventory.inspections.items()}
    )
    assert format_report(run_checks(inventory, (Chapter.IDENTITY, Chapter.STORAGE, Chapter.LOGGING))) == snapshot


@pytest.mark.parametrize("name", ["strimzi", "kompose"])
def test_other_controllers(snapshot, name):
    _, report = check_topology(name)
    checks = tuple(check for check in report.checks if check.result in (CheckResult.WARN, CheckResult.FAIL))
    # Fix commands are asserted by the tests of their rules.
    report = replace(report, checks=tuple(replace(check, fix_commands=()) for check in checks))
    assert format_report(report, verbose=True) == snapshot


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(
    ("size", "row"),
    [((80, 23), "chapter 8"), ((80, 23), "process.resources"), ((80, 23), "sanity.write"), ((140, 40), "chapter 8")],
)
async def test_pane_with_real_names(tmp_path, snapshot, size, row):
    world = FakeWorld(name=ENSEMBLE, context=GKE.context, node_names=GKE.nodes)
    world.set_ensemble()
    report = run_checks(make_inventory(shapes.make_strimzi_shape().objects, "strimzi"))
    async with ZktuiApp(world.make_session(tmp_path)).run_test(size=size) as pilot:
        await run_checks_in_pane(pilot, world, report)
        await select_row(pilot, row)
        assert read_screen(pilot) == snapshot
