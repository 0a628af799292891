"""`zktui status` where something may not be seen: that is said, and is never a zero, a "none" or a pass."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from tests.ui.fakes import World
from zktui.cli.handlers.status import is_synced, run_status
from zktui.core.cache.view import ClusterView
from zktui.core.deltas import ConfigUpdate, PollResult, Reset, SourceKind, WatchedObject
from zktui.core.interfaces import Reply, Success
from zktui.core.kube.overrides import parse_override_annotations
from zktui.core.zookeeper.types import MemberReport, ServerMode, VoterView


class Blind(World):
    """A healthy ensemble of which one kind of objects may not be listed."""

    hidden: SourceKind

    def _reset(self, kind: SourceKind, items: Sequence[WatchedObject]) -> None:
        if kind is self.hidden:
            self.lost(kind, f"{kind} is forbidden", permanent=True)
        else:
            super()._reset(kind, items)


def blind(kind: SourceKind) -> Blind:
    world = Blind()
    world.hidden = kind
    world.ensemble()
    return world


async def told(world: World, folder: Path, capsys: pytest.CaptureFixture[str]) -> tuple[int, str, str, Any]:
    """Exit code, what was printed, what was warned of, and the ensemble's document."""
    code = await run_status(world.session(folder))
    out, err = capsys.readouterr()
    assert await run_status(world.session(folder), "json") == code
    return code, out, err, json.loads(capsys.readouterr().out)


@pytest.mark.parametrize(
    ("kind", "never", "said", "unknown"),
    [
        (SourceKind.BUDGETS, "no budget covers", "which budgets cover its members is not known", "budgets"),
        (SourceKind.PODS, "no budget covers", "which members it has is not known", "members"),
        (SourceKind.NODES, "(cordoned)", "which of the nodes are cordoned is not known", ""),
    ],
)
async def test_what_may_not_be_listed_is_not_none(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], kind: SourceKind, never: str, said: str, unknown: str
) -> None:
    code, out, err, document = await told(blind(kind), tmp_path, capsys)
    assert code == 4
    assert never not in out and said in out
    assert f"Not permitted: {kind} is forbidden" in err
    (ensemble,) = document["ensembles"]
    assert (ensemble[unknown] if unknown else document["nodes"]) is None


async def test_what_is_old_is_told_with_why(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Nothing else in the text would explain the exit code."""
    world = World()
    world.ensemble()
    for kind in (SourceKind.CLAIMS, SourceKind.VOLUMES):
        world.lost(kind, "the connection was cut")
    code, _, err, document = await told(world, tmp_path, capsys)
    assert (code, document["ensembles"][0]["quorum"]["health"]) == (3, "quorum")
    assert "persistentvolumeclaims and persistentvolumes is old or missing: the connection was cut. Try again." in err


async def test_without_any_budget_that_is_said(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    world = World()
    world.ensemble()
    world.store.apply((Reset(SourceKind.BUDGETS, (), world.clock.now()),))
    code, out, _, document = await told(world, tmp_path, capsys)
    assert code == 0 and "no budget covers its members" in out
    assert document["ensembles"][0]["budgets"] == []


async def test_who_serves_and_is_still_asked_whom_it_counts_is_waited_for() -> None:
    world = World()
    world.ensemble()
    (ensemble,) = world.store.get_view().ensembles
    assert is_synced(world.store.get_view()) and ensemble.config is not None

    def with_count(mode: ServerMode, *, pending: bool) -> ClusterView:
        first, *others = ensemble.members
        asked = replace(first, report=replace(first.report, mode=mode))
        known = {member.pod.uid: VoterView(ensemble.config.servers, "conf") for member in others}
        config = replace(ensemble.config, voter_views=known | {first.pod.uid: VoterView(pending=pending)})
        return replace(world.store.get_view(), ensembles=(replace(ensemble, members=(asked, *others), config=config),))

    assert not is_synced(with_count(ServerMode.FOLLOWER, pending=True))
    assert is_synced(with_count(ServerMode.FOLLOWER, pending=False))
    assert is_synced(with_count(ServerMode.UNREACHABLE, pending=True)), "whoever is down is not"
    untold = replace(ensemble, config=None, config_error="no answer yet", config_pending=True)
    assert not is_synced(replace(world.store.get_view(), ensembles=(untold,)))
    partly = replace(untold, config=ensemble.config)
    assert not is_synced(replace(world.store.get_view(), ensembles=(partly,))), (
        "one of several owners' servers have told"
    )


@pytest.mark.parametrize("answered", [(), (ServerMode.FOLLOWER, ServerMode.LEADER)], ids=["all expired", "one expired"])
async def test_expired_answers_are_renewed_before_the_verdict(tmp_path, capsys, answered) -> None:
    world = World()
    world.ensemble()
    world.store.get_view()  # kept from when they were new
    world.clock.advance(2.5)
    if answered:
        world.poll(*answered)
    asyncio.get_running_loop().call_later(0.05, world.poll, ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
    assert await run_status(world.session(tmp_path), "json") == 0
    quorum = json.loads(capsys.readouterr().out)["ensembles"][0]["quorum"]
    assert (quorum["serving"], quorum["canLose"]) == (3, 1)


@pytest.mark.parametrize(("first", "took"), [(ServerMode.FOLLOWER, 0.0), (ServerMode.UNKNOWN, 4.0)])
async def test_a_stall_is_waited_out(tmp_path, first, took) -> None:
    world = World()
    world.ensemble()
    world.poll(first, ServerMode.UNKNOWN, first)  # the leader's first answer is awaited
    (ensemble,) = world.store.get_view().ensembles
    now = world.clock.now()
    stalled = tuple(MemberReport(m.pod.key, now, error="no connection to it", duration=took) for m in ensemble.members)
    running = asyncio.ensure_future(run_status(world.session(tmp_path)))
    await asyncio.sleep(0.02)
    world.store.apply((PollResult(world.key, stalled, now),))
    await asyncio.sleep(0.02)
    world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER)
    assert await running == 0


async def test_answers_that_stay_expired_are_no_quorum(tmp_path, capsys, monkeypatch) -> None:
    monkeypatch.setattr("zktui.cli.handlers.status.REFRESH_TIMEOUT", 0.01)
    world = World()
    world.ensemble()
    world.clock.advance(2.5)
    code, _, _, document = await told(world, tmp_path, capsys)
    assert (code, document["ensembles"][0]["quorum"]["health"]) == (3, "unknown")


async def test_who_may_go_by_weight(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    world = World()
    world.ensemble()
    _, out, _, document = await told(world, tmp_path, capsys)
    assert "can lose 1 more member" in out and document["ensembles"][0]["quorum"]["mayGo"] is None
    known = world.store.rebuild_view().ensembles[0].config
    assert known is not None
    heavy = tuple(replace(s, group=1, weight=10 if s.myid == 1 else 1) for s in known.servers)
    world.store.apply((ConfigUpdate(world.key, replace(known, servers=heavy), "", world.clock.now()),))
    code, out, _, document = await told(world, tmp_path, capsys)
    assert code == 0 and "3/3 voters serve, can lose none; servers 2 and 3 may each go" in out
    quorum = document["ensembles"][0]["quorum"]
    assert (quorum["canLose"], quorum["majority"], quorum["mayGo"]) == (0, 1, [2, 3])


async def test_members_that_may_not_be_reached_are_not_silent(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    world = World()
    world.ensemble()
    why = 'cannot get resource "pods/portforward"'
    refused = [
        MemberReport(member.pod.key, world.clock.now(), ServerMode.UNKNOWN, error=why)
        for member in world.store.get_view().ensembles[0].members
    ]
    world.store.apply((PollResult(world.key, tuple(refused), world.clock.now()),))
    view = world.store.get_view()
    unread = replace(view, ensembles=tuple(replace(e, config=None, config_error="") for e in view.ensembles))
    assert is_synced(unread), "nobody will tell the configuration: it is not waited for"
    session = world.session(tmp_path)

    async def allowed(verb: str, resource: str, namespace: str = "", subresource: str = "") -> Reply[bool]:
        return Success((verb, subresource) != ("get", "portforward"), 0.0)

    session.cluster.check_access = allowed
    assert await run_status(session) == 4
    out, err = capsys.readouterr()
    assert "who serves is not known" in out and "silent" not in out
    assert f"Not permitted: {why}" in err


async def test_an_annotation_that_cannot_be_followed_is_told(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    world = World()
    world.ensemble()
    said = parse_override_annotations({"zktui/client-port": "21x"})
    pods = tuple(replace(pod, override=said) for pod in world.store.get_view().pods)
    world.store.apply((Reset(SourceKind.PODS, pods, world.clock.now()),))
    await run_status(world.session(tmp_path))
    assert capsys.readouterr().out.count("! annotation zktui/client-port=21x: expected a port from 1 to 65535") == 1


async def test_the_cause_in_the_log_of_a_member_that_is_silent(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    world = World()
    world.ensemble()
    pod = world.store.get_view().pods[2]
    silent = MemberReport(pod.key, world.clock.now(), ServerMode.UNREACHABLE, error="connection refused")
    world.store.apply((PollResult(world.key, (silent,), world.clock.now()),))
    world.logs.write(pod.key, "java.io.IOException: No snapshot found, but there are log entries. Something is broken!")
    await run_status(world.session(tmp_path))
    assert "! zk-2: its data has transactions and no snapshot" in capsys.readouterr().out
    assert [followed.name for followed, _ in world.logs.followed] == ["zk-2"], "the others serve"
