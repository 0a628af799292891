"""What the journals of this machine tell of runs whose leases can't: they may be of any cluster."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.unit.maintenance.resume.test_from_leases import killed, table_of
from tests.unit.maintenance.sim.cluster import NAMESPACE
from tests.unit.maintenance.sim.fakes import Bench
from zktui.core.command_hints import ConnectionFlags, use_cluster
from zktui.core.interfaces import ClusterContext, Rejection, Reply
from zktui.core.kube.objects import Lease, Node
from zktui.maintenance.model.run import JournalEvent
from zktui.maintenance.report.model import build_report
from zktui.maintenance.resume.from_journals import list_journaled_runs
from zktui.maintenance.resume.from_leases import LeaseObserver, LeaseScan
from zktui.maintenance.state.journal import FileJournal, get_journal_path, iter_journals, read_journal
from zktui.maintenance.state.journal_header import context_to_json, find_context

PROD = ClusterContext("prod", "c1", "https://prod.example:6443", "ann", NAMESPACE, "/home/ann/.kube/prod")
STAGING = ClusterContext("staging", "c2", "https://staging.example:6443", "ann", NAMESPACE, "/home/ann/.kube/staging")
STORED = Path(__file__).parents[1] / "stored"
"""Journals as zktui 0.1 has written them, which name no cluster."""


async def cut_off(folder: Path, place: ClusterContext | None = PROD) -> Bench:
    """A run in `place` that was killed while it drained, with its journal below `folder`."""
    table = table_of(folder / "written")
    engine = await killed(table)
    journal = FileJournal(get_journal_path(folder, engine.run.id), place)
    for event in read_journal(get_journal_path(folder / "written", engine.run.id)):
        journal.append(event)
    journal.close()
    return table


def another_cluster(folder: Path) -> Bench:
    table = table_of(folder)
    for node in table.world.nodes.values():
        node.uid = f"another-{node.uid}"
    return table


async def seen(table: Bench, folder: Path, place: ClusterContext | None = PROD) -> LeaseScan:
    lookout = LeaseObserver(table.cluster, table.clock, folder, "ann@laptop/2", place)
    return await table.finish(lookout.scan({NAMESPACE}))


async def test_a_lease_that_may_not_be_read_is_no_sign_of_an_end(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    table = await cut_off(tmp_path)

    async def refused(namespace: str, name: str) -> Reply[Lease]:
        return Rejection(403, "Forbidden", 'cannot get resource "leases"', table.clock.now())

    monkeypatch.setattr(table.cluster, "get_lease", refused)
    sight = await seen(table, tmp_path)
    assert sight.runs == ()
    (unread,) = sight.read_failures
    assert (unread.denied, unread.resource) == (True, "the lease default/zktui-maintenance")
    assert "cannot get" in str(unread)
    (run,) = sight.journaled_runs
    assert run.in_this_cluster and run.cordoned == ("node-2",)
    nowhere = await seen(table, tmp_path / "empty")
    assert nowhere.journaled_runs == () and nowhere.read_failures, "without a journal it is not known, and that is said"


async def test_nodes_that_may_not_be_read_are_not_none(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    table = await cut_off(tmp_path)

    async def refused() -> Reply[tuple[Node, ...]]:
        return Rejection(403, "Forbidden", "nodes is forbidden", table.clock.now())

    monkeypatch.setattr(table.cluster, "list_nodes", refused)
    sight = await seen(table, tmp_path)
    assert sight.nodes is None and [each.resource for each in sight.read_failures] == ["nodes"]
    assert len(sight.runs) == 1


async def test_a_run_of_another_context_is_named_with_the_way_there(tmp_path: Path) -> None:
    await cut_off(tmp_path)
    sight = await seen(another_cluster(tmp_path / "other"), tmp_path, STAGING)
    assert (sight.runs, sight.read_failures) == ((), ())
    (run,) = sight.journaled_runs
    assert (run.in_this_cluster, run.in_progress, run.context and run.context.server) == (False, False, PROD.server)
    assert run.connection_flags.format_zktui("where", namespace=run.namespace) == (
        "zktui --kubeconfig /home/ann/.kube/prod --context prod -n default where"
    )


async def test_a_rehearsal_cluster_ends_with_its_program(tmp_path: Path) -> None:
    demo = ClusterContext("zktui-demo", "c", "https://127.0.0.1:1", "ann", NAMESPACE, demo=True)
    await cut_off(tmp_path, demo)
    sight = await seen(another_cluster(tmp_path / "other"), tmp_path, STAGING)
    assert sight.journaled_runs == ()


async def test_what_was_seen_to_be_over_is_not_brought_up_again(tmp_path: Path) -> None:
    """It was gone on with on another machine: the journal here never hears of its end."""
    table = await cut_off(tmp_path)
    other = another_cluster(tmp_path / "other")
    assert len((await seen(other, tmp_path, STAGING)).journaled_runs) == 1
    assert len((await seen(table, tmp_path)).runs) == 1, "its lease tells of it, and it is not over"
    assert len((await seen(other, tmp_path, STAGING)).journaled_runs) == 1
    for node in table.world.nodes.values():
        node.unschedulable = False
    table.world.leases.clear()
    for node in table.world.nodes.values():
        node.uid = f"replaced-{node.uid}"
    sight = await seen(table, tmp_path)
    assert (sight.runs, sight.journaled_runs) == ((), ())
    assert (await seen(other, tmp_path, STAGING)).journaled_runs == ()


@pytest.mark.parametrize("server", ["https://prod.example:6443", "https://ann:secret@prod.example:6443?token=secret"])
async def test_a_journal_names_its_cluster_and_no_secret(tmp_path: Path, server: str) -> None:
    place = ClusterContext("prod", "c1", server, "ann", "zoo", "/home/ann/.kube/prod")
    assert context_to_json(place) == {
        "context": "prod",
        "server": "https://prod.example:6443",
        "namespace": "zoo",
        "kubeconfig": "/home/ann/.kube/prod",
    }
    await cut_off(tmp_path, place)
    (path,) = iter_journals(tmp_path)
    found = find_context(read_journal(path))
    assert found is not None and (found.context, found.namespace) == ("prod", "zoo")
    assert b"secret" not in path.read_bytes()


def test_every_journal_that_is_begun_names_the_cluster_at_hand(tmp_path: Path) -> None:
    with use_cluster(ConnectionFlags("prod"), PROD):
        journal = FileJournal(tmp_path / "act.jsonl")
    journal.append(JournalEvent(0, 1.0, "taint", "take node-1 out of service"))
    journal.append(JournalEvent(0, 2.0, "reply", "done"))
    first, second = read_journal(journal.path)
    found = find_context([first])
    assert found is not None and found.context == "prod" and find_context([second]) is None


async def test_journals_of_0_1_open_and_name_no_cluster(tmp_path: Path) -> None:
    shutil.copytree(STORED, tmp_path / "runs")
    assert [build_report(read_journal(path)).status for path in iter_journals(tmp_path)] == ["done", "unattended"]
    (run,) = list_journaled_runs(tmp_path)
    assert (run.run_id, run.context, run.cordoned) == ("20261217-213859-b5c0", None, ("node-2",))
    (still,) = (await seen(another_cluster(tmp_path / "other"), tmp_path, STAGING)).journaled_runs
    assert still.connection_flags.format_zktui("where").startswith("zktui --context CONTEXT")
    still.ended_marker.touch()
    assert list_journaled_runs(tmp_path) == ()
