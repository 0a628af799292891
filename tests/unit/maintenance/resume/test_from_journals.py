"""Tests for finding unfinished runs from local journals, which may be of any cluster, when Leases do not show them."""

import shutil
from pathlib import Path

import pytest

from tests.unit.maintenance.resume.interrupted_runs import make_resume_harness, start_and_kill_run
from tests.unit.maintenance.sim.cluster import NAMESPACE
from tests.unit.maintenance.sim.fakes import Harness
from tests.unit.stored_files import STORED_JOURNALS_DIR
from zktui.core.advice import command_hints
from zktui.core.advice.command_hints import ConnectionFlags, use_cluster
from zktui.core.interfaces import ClusterContext, Rejection, Reply
from zktui.core.kube.objects import Lease, Node
from zktui.maintenance.report.model import build_report
from zktui.maintenance.resume.from_journals import list_journaled_runs
from zktui.maintenance.resume.from_leases import LeaseObserver, LeaseScan
from zktui.maintenance.state.journal import get_journal_path, iter_journals, read_journal
from zktui.maintenance.state.journal_metadata import find_context
from zktui.safety.journal.context import context_to_json
from zktui.safety.journal.event import JournalEvent
from zktui.safety.journal.file import FileJournal

PROD = ClusterContext("prod", "c1", "https://prod.example:6443", "ann", NAMESPACE, "/home/ann/.kube/prod")
STAGING = ClusterContext("staging", "c2", "https://staging.example:6443", "ann", NAMESPACE, "/home/ann/.kube/staging")


async def make_interrupted_run(folder: Path, context: ClusterContext | None = PROD) -> Harness:
    """Kill a run in `context` during its drain, leave its journal under `folder`, and return the harness."""
    harness = make_resume_harness(folder / "written")
    engine = await start_and_kill_run(harness)
    with command_hints.use_cluster(command_hints.get_connection_flags(), context):
        journal = FileJournal(get_journal_path(folder, engine.run.id))
    for event in read_journal(get_journal_path(folder / "written", engine.run.id)):
        journal.append(event)
    journal.close()
    return harness


def make_other_cluster(folder: Path) -> Harness:
    harness = make_resume_harness(folder)
    for node in harness.world.nodes.values():
        node.uid = f"another-{node.uid}"
    return harness


async def scan_leases(harness: Harness, folder: Path, context: ClusterContext | None = PROD) -> LeaseScan:
    observer = LeaseObserver(harness.cluster, harness.clock, folder, "ann@laptop/2", context)
    return await harness.run_until_complete(observer.scan({NAMESPACE}))


async def test_denied_lease_read_does_not_mean_run_ended(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = await make_interrupted_run(tmp_path)

    async def deny_get_lease(namespace: str, name: str) -> Reply[Lease]:
        return Rejection(403, "Forbidden", 'cannot get resource "leases"', harness.clock.now())

    monkeypatch.setattr(harness.cluster, "get_lease", deny_get_lease)
    scan = await scan_leases(harness, tmp_path)
    assert scan.runs == ()
    (failure,) = scan.read_failures
    assert (failure.denied, failure.resource) == (True, "Lease default/zktui-maintenance")
    assert "cannot get" in str(failure)
    (run,) = scan.journaled_runs
    assert run.in_this_cluster and run.cordoned == ("node-2",)
    scan_without_journal = await scan_leases(harness, tmp_path / "empty")
    assert scan_without_journal.journaled_runs == () and scan_without_journal.read_failures


async def test_denied_node_list_is_unknown_rather_than_empty(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harness = await make_interrupted_run(tmp_path)

    async def deny_list_nodes() -> Reply[tuple[Node, ...]]:
        return Rejection(403, "Forbidden", "nodes is forbidden", harness.clock.now())

    monkeypatch.setattr(harness.cluster, "list_nodes", deny_list_nodes)
    scan = await scan_leases(harness, tmp_path)
    assert scan.nodes is None and [failure.resource for failure in scan.read_failures] == ["nodes"]
    assert len(scan.runs) == 1


async def test_run_in_other_context_is_listed_with_connection_flags(tmp_path: Path) -> None:
    await make_interrupted_run(tmp_path)
    scan = await scan_leases(make_other_cluster(tmp_path / "other"), tmp_path, STAGING)
    assert (scan.runs, scan.read_failures) == ((), ())
    (run,) = scan.journaled_runs
    assert (run.in_this_cluster, run.in_progress, run.context and run.context.server) == (False, False, PROD.server)
    assert run.connection_flags.format_zktui("where", namespace=run.namespace) == (
        "zktui --kubeconfig /home/ann/.kube/prod --context prod -n default where"
    )


async def test_demo_cluster_run_is_not_listed_after_its_process_ends(tmp_path: Path) -> None:
    demo = ClusterContext("zktui-demo", "c", "https://127.0.0.1:1", "ann", NAMESPACE, demo=True)
    await make_interrupted_run(tmp_path, demo)
    scan = await scan_leases(make_other_cluster(tmp_path / "other"), tmp_path, STAGING)
    assert scan.journaled_runs == ()


async def test_run_observed_to_have_ended_is_not_listed_again(tmp_path: Path) -> None:
    """The run was resumed on another machine, so the local journal never records its end."""
    harness = await make_interrupted_run(tmp_path)
    other = make_other_cluster(tmp_path / "other")
    assert len((await scan_leases(other, tmp_path, STAGING)).journaled_runs) == 1
    assert len((await scan_leases(harness, tmp_path)).runs) == 1, "the Lease shows the run as unfinished"
    assert len((await scan_leases(other, tmp_path, STAGING)).journaled_runs) == 1
    for node in harness.world.nodes.values():
        node.unschedulable = False
    harness.world.leases.clear()
    for node in harness.world.nodes.values():
        node.uid = f"replaced-{node.uid}"
    scan = await scan_leases(harness, tmp_path)
    assert (scan.runs, scan.journaled_runs) == ((), ())
    assert (await scan_leases(other, tmp_path, STAGING)).journaled_runs == ()


@pytest.mark.parametrize("server", ["https://prod.example:6443", "https://ann:secret@prod.example:6443?token=secret"])
async def test_journal_records_cluster_without_secrets(tmp_path: Path, server: str) -> None:
    context = ClusterContext("prod", "c1", server, "ann", "zoo", "/home/ann/.kube/prod")
    assert context_to_json(context) == {
        "context": "prod",
        "server": "https://prod.example:6443",
        "namespace": "zoo",
        "kubeconfig": "/home/ann/.kube/prod",
    }
    await make_interrupted_run(tmp_path, context)
    (path,) = iter_journals(tmp_path)
    recorded = find_context(read_journal(path))
    assert recorded is not None and (recorded.name, recorded.namespace) == ("prod", "zoo")
    assert b"secret" not in path.read_bytes()


def test_new_journal_records_current_cluster_in_first_event(tmp_path: Path) -> None:
    with use_cluster(ConnectionFlags("prod"), PROD):
        journal = FileJournal(tmp_path / "act.jsonl")
    journal.append(JournalEvent(0, 1.0, "taint", "take node-1 out of service"))
    journal.append(JournalEvent(0, 2.0, "reply", "done"))
    first, second = read_journal(journal.path)
    recorded = find_context([first])
    assert recorded is not None and recorded.name == "prod" and find_context([second]) is None


async def test_journals_from_0_1_open_without_cluster(tmp_path: Path) -> None:
    shutil.copytree(STORED_JOURNALS_DIR, tmp_path / "runs")
    assert [build_report(read_journal(path)).status for path in iter_journals(tmp_path)] == ["done", "unattended"]
    (run,) = list_journaled_runs(tmp_path)
    assert (run.run_id, run.context, run.cordoned) == ("20261217-213859-b5c0", None, ("node-2",))
    (listed_run,) = (await scan_leases(make_other_cluster(tmp_path / "other"), tmp_path, STAGING)).journaled_runs
    assert listed_run.connection_flags.format_zktui("where").startswith("zktui --context CONTEXT")
    listed_run.ended_marker.touch()
    assert list_journaled_runs(tmp_path) == ()
