"""Parsing, confirmation, errors and output of `zktui deploy`, `rollout` and `set-resources`."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.cli.commands.deploy import build_request as build_deploy_request
from zktui.cli.commands.rollout import build_request as build_rollout_request
from zktui.cli.handlers.deploy import format_preview
from zktui.cli.handlers.rollout import format_history, format_status, is_idle
from zktui.cli.handlers.rollout_common import (
    ChangeOptions,
    build_read_error,
    build_result_fields,
    check_obstacles,
    confirm_change,
    format_result,
    get_exit_code,
)
from zktui.cli.parser import build_parser
from zktui.core.interfaces import NoResponse, Rejection
from zktui.operations.rollout.apply import ApplyResult, ApplyStatus, FieldConflict
from zktui.operations.rollout.diff import Difference
from zktui.operations.rollout.preconditions import Obstacle, ObstacleCode
from zktui.operations.rollout.revisions import parse_revisions
from zktui.operations.rollout.rolling_update import RolloutResult, RolloutStatus
from zktui.operations.rollout.snapshot import read_snapshot
from zktui.util.errors import BlockedError, ConnectionFailedError, NoEnsembleError, NotPermittedError, UsageError

DEGRADED_OBSTACLES = (Obstacle(ObstacleCode.MEMBERS, "2 of 3 voters serve"),)


def parse_args(*argv: str) -> Any:
    return build_parser().parse_args(argv)


def test_deploy_flags_build_request() -> None:
    argv = ["--name", "zoo", "--members", "5", "--storage-class", "fast", "--size", "20Gi"]
    argv += ["--heap", "1G", "--memory", "2Gi"]
    request = build_deploy_request(parse_args("deploy", *argv, "--diff", "-o", "json", "-n", "prod"))
    spec = request.spec
    assert (spec.name, spec.members, spec.storage_class, spec.volume_size) == ("zoo", 5, "fast", "20Gi")
    assert (request.diff, request.force, request.is_json, request.options.yes) == (True, False, True, False)
    assert build_deploy_request(parse_args("deploy")).spec.members is None


@pytest.mark.parametrize("argv", [("--members", "4"), ("--members", "0"), ("--members", "x")])
def test_deploy_rejects_member_count_that_is_not_odd(argv: tuple[str, ...], capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as exc_info:
        parse_args("deploy", *argv)
    assert exc_info.value.code == 2
    assert "is not an odd number" in capsys.readouterr().err


@pytest.mark.parametrize("argv", [("--size", "big"), ("--cpu", "-1"), ("--memory", "0"), ("--heap", "lots")])
def test_deploy_rejects_invalid_quantities(argv: tuple[str, ...]) -> None:
    with pytest.raises(UsageError):
        build_deploy_request(parse_args("deploy", *(f"{argv[0]}={argv[1]}",)))


@pytest.mark.parametrize(
    ("argv", "message"),
    [
        (("--name", "My Zoo"), "'My Zoo' is no name"),
        (("--size", "10"), "too small for a volume"),
        (("--heap", "2G"), "does not fit the 1Gi of memory"),
        (("--image", "a b"), "is no image"),
        (("--storage-class", "x y"), "no name of a storage class"),
    ],
)
def test_deploy_rejects_invalid_spec_with_reason(argv: tuple[str, ...], message: str) -> None:
    with pytest.raises(UsageError, match=message) as exc_info:
        build_deploy_request(parse_args("deploy", *argv))
    assert exc_info.value.hint == "Nothing was changed."


def test_rollout_flags_build_request() -> None:
    undo = build_rollout_request(
        parse_args("rollout", "undo", "zk", "--to-revision", "2", "-y", "--dwell", "3s"), "undo"
    )
    assert (undo.verb, undo.name, undo.revision, undo.options) == ("undo", "zk", 2, ChangeOptions(yes=True, dwell=3.0))
    status = build_rollout_request(parse_args("rollout", "status", "--watch=false", "--timeout", "1m"), "status")
    assert (status.verb, status.watch, status.options.timeout) == ("status", False, 60.0)
    resources = build_rollout_request(
        parse_args("set-resources", "zk", "--requests", "cpu=0.3", "--limits", "memory=1Gi"), "set-resources"
    ).resources
    assert (resources.requests, resources.limits) == ({"cpu": "300m"}, {"memory": "1Gi"})
    with pytest.raises(UsageError):
        build_rollout_request(parse_args("set-resources", "zk", "--requests", "cpu"), "set-resources")


async def test_obstacles_block_unless_overridden_by_name() -> None:
    assert await check_obstacles((), "zk", "") == ""
    assert await check_obstacles(DEGRADED_OBSTACLES, "zk", "zk") == "zk"
    with pytest.raises(BlockedError) as exc_info:
        await check_obstacles(DEGRADED_OBSTACLES, "zk", "")
    assert "2 of 3 voters serve" in str(exc_info.value)
    assert "--override zk" in str(exc_info.value)
    with pytest.raises(UsageError):
        await check_obstacles(DEGRADED_OBSTACLES, "zk", "yes")
    with pytest.raises(UsageError):
        await check_obstacles((), "zk", "zk-0")


async def test_confirmation_without_terminal_requires_yes() -> None:
    assert await confirm_change("Begin?", ChangeOptions(yes=True))
    with pytest.raises(UsageError):
        await confirm_change("Begin?", ChangeOptions())


@pytest.mark.parametrize(
    ("reply", "error"),
    [
        (Rejection(404, "NotFound", "not found", 0.0), NoEnsembleError),
        (Rejection(403, "Forbidden", "no", 0.0), NotPermittedError),
        (Rejection(500, "InternalError", "no", 0.0), ConnectionFailedError),
        (NoResponse("cut", 0.0), ConnectionFailedError),
    ],
)
def test_failed_read_maps_to_matching_error(reply: Any, error: type[Exception]) -> None:
    assert isinstance(build_read_error(reply, "StatefulSet zk"), error)


def test_rollout_result_text_and_exit_code() -> None:
    done = RolloutResult(RolloutStatus.DONE, "3 members were replaced.", 46.4, ("zk-2", "zk-1", "zk-0"), (), 2, 2)
    assert format_result(done, "zk") == "3 members were replaced. 46 s, 2 elections, 2 voters serving at worst."
    assert get_exit_code(done) == 0
    blocked = RolloutResult(
        RolloutStatus.BLOCKED, "waited 60 s in vain for zk-2 to be back", 61.0, (), ("zk-0", "zk-1")
    )
    assert "On the old template still: zk-0, zk-1. The update is held" in format_result(blocked, "zk")
    assert "zktui rollout resume zk" in format_result(blocked, "zk")
    assert get_exit_code(blocked) == 3
    assert get_exit_code(RolloutResult(RolloutStatus.FAILED, "no", 0.0, forbidden=True)) == 4
    assert get_exit_code(RolloutResult(RolloutStatus.STOPPED, "stopped", 0.0)) == 130
    assert build_result_fields(blocked)["left"] == ["zk-0", "zk-1"]


async def test_status_and_history_text_output() -> None:
    world = RolloutSimulator(leader="zk-0", partition=3, update_revision="zk-new")
    snapshot = await read_snapshot(world.make_ensemble(), world.make_clients())
    lines = format_status(snapshot).splitlines()
    assert lines[0] == "default/zk   0 of 3 on zk-new, held below ordinal 3"
    assert lines[1] == "3 of 3 voters serve, leader zk-0"
    assert "zk-2  Running, Ready, follower, old template" in lines[4]
    assert lines[-1].startswith("From the highest ordinal down, which leaves the leader for the last")

    def make_revision(number: int, name: str, image: str) -> dict[str, Any]:
        template = {"spec": {"containers": [{"name": "zk", "image": image}]}}
        owners = [{"uid": "sts-zk"}]
        metadata = {"name": name, "ownerReferences": owners, "creationTimestamp": "2026-01-01T00:00:00Z"}
        return {"metadata": metadata, "revision": number, "data": {"spec": {"template": template}}}

    revisions = parse_revisions(
        [make_revision(1, "zk-old", "a:1"), make_revision(2, "zk-new", "a:2\x1b[31m")], "sts-zk"
    )
    history = format_history(revisions, snapshot)
    assert "1   zk-old   2026-01-01T00:00:00Z   zk-0, zk-1, zk-2   <none>" in history
    assert '.spec.containers[name="zk"].image: a:1 -> a:2␛[31m' in history
    with_cause = replace(revisions[0], cause="because\nof that")
    lines = format_history((with_cause, *revisions[1:]), snapshot).splitlines()
    assert [line.split()[0] for line in lines[:3]] == ["REVISION", "1", "2"], "a multiline cause takes one row"
    assert lines[3].startswith("    .spec.containers")
    assert format_history((), snapshot) == "There is no revision."


@pytest.mark.parametrize(
    ("world", "idle"),
    [
        (RolloutSimulator(partition=3, update_revision="zk-new"), True),
        (RolloutSimulator("OnDelete", update_revision="zk-new"), True),
        (RolloutSimulator(partition=2, update_revision="zk-new"), False),
        (RolloutSimulator(update_revision="zk-new"), False),
    ],
)
async def test_status_is_idle_when_nothing_will_replace_pods(world: RolloutSimulator, idle: bool) -> None:
    snapshot = await read_snapshot(world.make_ensemble(), world.make_clients())
    assert is_idle(snapshot) is idle


def test_preview_shows_each_apply_result() -> None:
    service = {"kind": "Service", "metadata": {"name": "zk-hs"}}
    outcomes = (
        ApplyResult("service/zk-hs", service, ApplyStatus.CREATED, after=service),
        ApplyResult("configmap/zk-scripts", {}, ApplyStatus.UNCHANGED),
        ApplyResult(
            "statefulset.apps/zk", {}, ApplyStatus.CONFIGURED, (Difference(".spec.a", "1", "2"),), replaces_members=True
        ),
        ApplyResult("service/zk-cs", {}, ApplyStatus.CONFLICT, conflicts=(FieldConflict('"kubectl"', ".spec.b"),)),
        ApplyResult(
            "service/zk-x", {}, ApplyStatus.CONFLICT, conflicts=(FieldConflict('"zktui" using v1', ".spec.c"),)
        ),
        ApplyResult("poddisruptionbudget.policy/zk-pdb", {}, ApplyStatus.REFUSED, error="no\x1b[31m"),
    )
    assert format_preview(outcomes, full=False).splitlines() == [
        "+ service/zk-hs",
        "= configmap/zk-scripts",
        "~ statefulset.apps/zk   (its members are replaced)",
        "    .spec.a: 1 -> 2",
        "! service/zk-cs",
        '    .spec.b is set otherwise by "kubectl"',
        "! service/zk-x",
        "    .spec.c is set otherwise by an earlier change of zktui",
        "! poddisruptionbudget.policy/zk-pdb: no␛[31m",
    ]
    assert "    kind: Service" in format_preview(outcomes, full=True).splitlines()
