"""`zktui status` reports unreadable data as unknown, never as zero, "none" or healthy."""

import asyncio
import json
import re
from collections.abc import Sequence
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.ui.fakes import FakeWorld
from tests.unit.cli.handlers.status_helpers import capture_status
from tests.unit.core.builders import make_config, make_statefulset
from zktui.cli.handlers.status import run_status
from zktui.core.cache.view import ClusterView
from zktui.core.interfaces import Reply, Success
from zktui.core.interfaces.deltas import ConfigUpdate, PollResult, Reset, SourceKind, WatchedObject
from zktui.core.kube.overrides import parse_override_annotations
from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.types import MemberReport, Server, ServerMode, VoterView
from zktui.readers.waits import is_synced


class RestrictedWorld(FakeWorld):
    """A healthy ensemble in which one kind of object may not be listed."""

    forbidden_kind: SourceKind

    def _reset(self, kind: SourceKind, items: Sequence[WatchedObject]) -> None:
        if kind is self.forbidden_kind:
            self.fail_source(kind, f"{kind} is forbidden", permanent=True)
        else:
            super()._reset(kind, items)


def make_restricted_world(kind: SourceKind) -> RestrictedWorld:
    world = RestrictedWorld()
    world.forbidden_kind = kind
    world.set_ensemble()
    return world


@pytest.mark.parametrize(
    ("kind", "unexpected", "expected", "null_key"),
    [
        (SourceKind.BUDGETS, "No PDB", "? PDB", "budgets"),
        (SourceKind.PODS, "No PDB", "? Members", "members"),
        (SourceKind.NODES, "(cordoned)", "? Cordoned", ""),
    ],
)
async def test_forbidden_list_is_reported_as_unknown(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], kind: SourceKind, unexpected: str, expected: str, null_key: str
) -> None:
    code, out, err, document = await capture_status(make_restricted_world(kind), tmp_path, capsys)
    assert code == 4
    assert unexpected not in out and expected in out
    assert f"Not permitted: {kind} is forbidden" in err
    (ensemble,) = document["ensembles"]
    assert (ensemble[null_key] if null_key else document["nodes"]) is None


async def test_stale_source_is_reported_with_reason(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Nothing else in the output would explain the exit code."""
    world = FakeWorld()
    world.set_ensemble()
    for kind in (SourceKind.CLAIMS, SourceKind.VOLUMES):
        world.fail_source(kind, "the connection was cut")
    code, _, err, document = await capture_status(world, tmp_path, capsys)
    assert (code, document["ensembles"][0]["quorum"]["health"]) == (3, "quorum")
    assert "PVCs and PVs" in err and err.count("the connection was cut") == 1


async def test_running_pod_that_is_not_ready_is_shown_so(tmp_path, capsys):
    world = FakeWorld()
    world.set_ensemble()
    world.upsert(SourceKind.PODS, world.make_pod(0, "node-1", ready=False))
    _, out, _, _ = await capture_status(world, tmp_path, capsys)
    assert "node-1   no " in out
    assert "Running" not in out


async def test_missing_pdb_is_reported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    world = FakeWorld()
    world.set_ensemble()
    world.store.apply((Reset(SourceKind.BUDGETS, (), world.clock.now()),))
    code, out, _, document = await capture_status(world, tmp_path, capsys)
    assert code == 0 and "No PDB" in out
    assert document["ensembles"][0]["budgets"] == []


@pytest.mark.parametrize(
    ("voters", "warning"),
    [(5, "zk-3 is a voter without a pod"), (2, "zk-2 runs, but is not in the voter list")],
)
async def test_voter_list_that_differs_from_the_pods_is_explained(tmp_path, capsys, voters, warning):
    world = FakeWorld()
    world.set_ensemble()
    config = replace(make_config(voters), servers=tuple(Server(n + 1, f"zk-{n}") for n in range(voters)))
    world.store.apply((ConfigUpdate(world.key, config, "", world.clock.now()),))
    _, out, _, document = await capture_status(world, tmp_path, capsys)
    assert warning in out and warning in document["ensembles"][0]["warnings"][0]
    assert ("remove zk-3 and zk-4" in out) is (voters == 5)


async def test_clickhouse_keeper_is_named_as_unsupported(tmp_path, capsys):
    world = FakeWorld()
    world.set_ensemble()
    world.upsert(SourceKind.STATEFULSETS, make_statefulset("keeper", "clickhouse/clickhouse-keeper:24.8"))
    code, _, err, _ = await capture_status(world, tmp_path, capsys)
    assert (code, err) == (0, "ClickHouse Keeper is not supported: default/keeper.\n")


async def test_sync_waits_for_voter_view_of_serving_member() -> None:
    world = FakeWorld()
    world.set_ensemble()
    (ensemble,) = world.store.get_view().ensembles
    assert is_synced(world.store.get_view()) and ensemble.config is not None

    def make_view(mode: ServerMode, *, pending: bool) -> ClusterView:
        first, *others = ensemble.members
        queried = replace(first, report=replace(first.report, mode=mode))
        voter_views = {member.pod.uid: VoterView(ensemble.config.servers, "conf") for member in others}
        config = replace(ensemble.config, voter_views=voter_views | {first.pod.uid: VoterView(pending=pending)})
        return replace(
            world.store.get_view(), ensembles=(replace(ensemble, members=(queried, *others), config=config),)
        )

    assert not is_synced(make_view(ServerMode.FOLLOWER, pending=True))
    assert is_synced(make_view(ServerMode.FOLLOWER, pending=False))
    assert is_synced(make_view(ServerMode.UNREACHABLE, pending=True)), "a member that is down is not waited for"
    pending_config = replace(ensemble, config=None, config_error="no answer yet", config_pending=True)
    assert not is_synced(replace(world.store.get_view(), ensembles=(pending_config,)))
    partial_config = replace(pending_config, config=ensemble.config)
    assert not is_synced(replace(world.store.get_view(), ensembles=(partial_config,))), (
        "only one of several owner groups has reported"
    )


@pytest.mark.parametrize("error", ["", "no response yet"])
async def test_sync_waits_for_the_voter_list_after_one_late_reply(error: str) -> None:
    world = FakeWorld()
    world.set_ensemble()
    view = world.store.get_view()
    member = view.ensembles[0].members[0]
    late = MemberReport(member.pod.key, view.at, error="connecting timed out", duration=1.5)
    group = replace(view.ensembles[0], members=(replace(member, report=late),), config=None)
    assert not is_synced(replace(view, ensembles=(replace(group, config_error=error, config_pending=bool(error)),)))
    assert is_synced(replace(view, ensembles=(replace(group, config_error="connecting timed out"),)))


@pytest.mark.parametrize(
    "polled_modes", [(), (ServerMode.FOLLOWER, ServerMode.LEADER)], ids=["all expired", "one expired"]
)
async def test_expired_reports_are_refreshed_before_output(tmp_path, capsys, polled_modes) -> None:
    world = FakeWorld()
    world.set_ensemble()
    world.store.get_view()  # caches a view in which the reports are fresh
    world.clock.advance(2.5)
    if polled_modes:
        world.poll(*polled_modes)
    asyncio.get_running_loop().call_later(0.05, world.poll, ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
    assert await run_status(world.make_session(tmp_path), "json") == 0
    quorum = json.loads(capsys.readouterr().out)["ensembles"][0]["quorum"]
    assert (quorum["serving"], quorum["canLose"]) == (3, 1)


@pytest.mark.parametrize(("follower_mode", "duration"), [(ServerMode.FOLLOWER, 0.0), (ServerMode.UNKNOWN, 4.0)])
async def test_status_waits_out_temporary_stall(tmp_path, follower_mode, duration) -> None:
    world = FakeWorld()
    world.set_ensemble()
    world.poll(follower_mode, ServerMode.UNKNOWN, follower_mode)  # the leader has not replied yet
    (ensemble,) = world.store.get_view().ensembles
    now = world.clock.now()
    stalled = tuple(
        MemberReport(m.pod.key, now, error="no connection to it", duration=duration) for m in ensemble.members
    )
    task = asyncio.ensure_future(run_status(world.make_session(tmp_path)))
    await asyncio.sleep(0.02)
    world.store.apply((PollResult(world.key, stalled, now),))
    await asyncio.sleep(0.02)
    world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
    assert await task == 0


async def test_quorum_is_unknown_when_reports_stay_expired(tmp_path, capsys, monkeypatch) -> None:
    monkeypatch.setattr("zktui.readers.waits.REFRESH_TIMEOUT", 0.01)
    world = FakeWorld()
    world.set_ensemble()
    world.clock.advance(2.5)
    code, _, _, document = await capture_status(world, tmp_path, capsys)
    assert (code, document["ensembles"][0]["quorum"]["health"]) == (3, "unknown")


async def test_weighted_quorum_lists_removable_servers(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    world = FakeWorld()
    world.set_ensemble()
    _, out, _, document = await capture_status(world, tmp_path, capsys)
    assert "1 failure" in out and document["ensembles"][0]["quorum"]["mayGo"] is None
    config = world.store.rebuild_view().ensembles[0].config
    assert config is not None
    weighted = tuple(replace(s, group=1, weight=10 if s.myid == 1 else 1) for s in config.servers)
    world.store.apply((ConfigUpdate(world.key, replace(config, servers=weighted), "", world.clock.now()),))
    code, out, _, document = await capture_status(world, tmp_path, capsys)
    assert code == 0 and "3/3" in out and "2 or 3" in out
    quorum = document["ensembles"][0]["quorum"]
    assert (quorum["canLose"], quorum["majority"], quorum["mayGo"]) == (0, 1, [2, 3])


async def test_forbidden_port_forward_is_reported_as_unknown(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    world = FakeWorld()
    world.set_ensemble()
    error = 'cannot get resource "pods/portforward"'
    reports = [
        MemberReport(member.pod.key, world.clock.now(), ServerMode.UNKNOWN, error=error)
        for member in world.store.get_view().ensembles[0].members
    ]
    world.store.apply((PollResult(world.key, tuple(reports), world.clock.now()),))
    view = world.store.get_view()
    without_config = replace(view, ensembles=tuple(replace(e, config=None, config_error="") for e in view.ensembles))
    assert is_synced(without_config), "an unreadable configuration is not waited for"
    session = world.make_session(tmp_path)

    async def check_access(verb: str, resource: str, namespace: str = "", subresource: str = "") -> Reply[bool]:
        return Success((verb, subresource) != ("get", "portforward"), 0.0)

    session.cluster.check_access = check_access
    assert await run_status(session) == 4
    out, err = capsys.readouterr()
    assert "QUORUM UNKNOWN" in out and "unreachable" not in out
    assert f"Not permitted: {error}" in err


async def test_invalid_annotation_is_reported_once(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    world = FakeWorld()
    world.set_ensemble()
    override = parse_override_annotations({"zktui/client-port": "21x"})
    pods = tuple(replace(pod, override=override) for pod in world.store.get_view().pods)
    world.store.apply((Reset(SourceKind.PODS, pods, world.clock.now()),))
    await run_status(world.make_session(tmp_path))
    assert capsys.readouterr().out.count("! annotation zktui/client-port=21x: expected a port from 1 to 65535") == 1


async def test_unreachable_member_is_quoted_from_its_log(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    world = FakeWorld()
    world.set_ensemble()
    pod = world.store.get_view().pods[2]
    report = MemberReport(pod.key, world.clock.now(), ServerMode.UNREACHABLE, error="connection refused")
    world.store.apply((PollResult(world.key, (report,), world.clock.now()),))
    error = "java.io.IOException: No snapshot found, but there are log entries. Something is broken!"
    world.logs.history[pod.uid] = [LogLine(pod.name, pod.uid, "", error)]
    await run_status(world.make_session(tmp_path))
    assert re.search(rf"! zk-2 .*\n(  .*\n)+  > {error}\n.*snapshot.trust.empty", capsys.readouterr().out)
    assert [key.name for key, _ in world.logs.read_calls] == ["zk-2"], "logs of serving members are not read"
