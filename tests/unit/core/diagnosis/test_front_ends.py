"""Every front end shows the same diagnosis, and its extra reads change no exit code."""

import asyncio
import json

import pytest

from tests.tables import for_each
from tests.ui.fake_cluster import FakeCluster
from tests.ui.fakes import TIMESTAMP, make_node
from tests.unit.cli.handlers.status_helpers import capture_status
from tests.unit.core.diagnosis.faults import (
    back_off,
    change_pod,
    find_problems,
    hold_partition,
    make_world,
    restart_often,
    stop_member,
)
from zktui.cli.handlers.plain import describe_cluster
from zktui.cli.handlers.where import run_where
from zktui.core.diagnosis import diagnose
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.diagnosis.problem import Problem, Severity, SubjectKind
from zktui.core.interfaces import Rejection, Success
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import Lease
from zktui.monitoring.run_activity import RunActivity
from zktui.safety.model.object_names import LEASE_NAME
from zktui.tui.ensemble.alerts import iter_alerts


def kill_node(world):
    world.upsert(SourceKind.NODES, make_node("node-1", ready=None))
    stop_member(world)


def crowd_node(world):
    change_pod(world, node="node-2")


async def assert_shown_everywhere(world, problem, tmp_path, capsys):
    view = world.store.get_view()
    code, text, _, document = await capture_status(world, tmp_path, capsys)
    (listed,) = document["ensembles"][0]["problems"]
    assert code == 0
    assert (listed["code"], listed["message"], listed["next"]) == (problem.code, problem.message, problem.next_step)
    assert text.count(problem.message) == 1
    assert " ".join(describe_cluster(view, diagnose_all(view))).count(problem.message) == 1
    assert [alert.message for alert in iter_alerts(view, view.ensembles[0], RunActivity(), diagnose_all(view))] == [
        problem.message
    ]


@pytest.mark.parametrize("fault", [back_off, restart_often, kill_node, crowd_node])
async def test_front_ends_agree(fault, tmp_path, capsys):
    world = make_world()
    fault(world)
    await assert_shown_everywhere(world, find_problems(world)[0], tmp_path, capsys)


async def test_new_rule_needs_no_change_in_any_front_end(tmp_path, capsys, monkeypatch):
    problem = Problem(
        code="new",
        severity=Severity.WARNING,
        kind=SubjectKind.MEMBER,
        subject="zk-1",
        summary="zk-1 is odd",
        next_step="look.",
    )
    monkeypatch.setattr(diagnose, "RULES", (*diagnose.RULES, lambda _: [problem]))
    await assert_shown_everywhere(make_world(), problem, tmp_path, capsys)


def hold_lease(renewed_ago):
    lease = Lease(
        "default", LEASE_NAME, holder="ann@desk/7 (rollout 1)", duration=40, renewed_at=TIMESTAMP - renewed_ago
    )
    return Success(lease, 0.0)


@for_each(
    {
        "renewed": (hold_lease(5), "rollout-running"),
        "expired": (hold_lease(60), "rollout-paused"),
        "forbidden": (Rejection(403, "Forbidden", "leases is forbidden", 0.0), "rollout-paused"),
        "no response": (None, "rollout-paused"),
    }
)
async def test_lease_changes_no_exit_code_of_status(case, expected, tmp_path, capsys, monkeypatch):
    async def get_lease(*_):
        return case or await asyncio.Event().wait()

    monkeypatch.setattr(FakeCluster, "get_lease", get_lease)
    monkeypatch.setattr("zktui.monitoring.activity.READ_TIMEOUT", 0.05 if case is None else 60)
    world = make_world()
    hold_partition(world)

    code, _, errors, document = await capture_status(world, tmp_path, capsys)
    assert (code, errors) == (0, "")
    assert [problem["code"] for problem in document["ensembles"][0]["problems"]] == [expected]


async def test_where_names_a_paused_rollout_and_exits_with_0(tmp_path, capsys):
    world = make_world()
    hold_partition(world)
    assert await run_where(world.make_session(tmp_path), "json") == 0
    (rollout,) = json.loads(capsys.readouterr().out)["rollouts"]
    assert rollout["code"] == "rollout-paused"

    assert await run_where(world.make_session(tmp_path)) == 0
    assert rollout["command"] in capsys.readouterr().out
