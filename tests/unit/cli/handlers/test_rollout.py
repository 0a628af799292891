"""Parsing, confirmation, errors and output of `zktui deploy`, `rollout` and `set-resources`."""

import json
from typing import Any
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.helpers import FakeApplyClient
from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.cli.commands.deploy import build_request as build_deploy_request
from zktui.cli.commands.rollout import build_request as build_rollout_request
from zktui.cli.handlers.deploy import run_deploy
from zktui.cli.handlers.rollout import is_idle
from zktui.cli.handlers.rollout_common import (
    ChangeOptions,
    build_read_error,
    build_result_fields,
    confirm_change,
    get_exit_code,
)
from zktui.cli.parser import build_parser
from zktui.config.settings import Settings
from zktui.core.interfaces import NoResponse, Rejection
from zktui.operations.rollout.result import RolloutResult, RolloutStatus
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.snapshot import read_snapshot
from zktui.safety.model.options import StopOptions
from zktui.util.errors import ConnectionFailedError, NoEnsembleError, NotPermittedError, UsageError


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
    assert "odd" in capsys.readouterr().err


@pytest.mark.parametrize("argv", [("--size", "big"), ("--cpu", "-1"), ("--memory", "0"), ("--heap", "lots")])
def test_deploy_rejects_invalid_quantities(argv: tuple[str, ...]) -> None:
    with pytest.raises(UsageError):
        build_deploy_request(parse_args("deploy", *(f"{argv[0]}={argv[1]}",)))


@pytest.mark.parametrize(
    ("argv", "message"),
    [
        (("--name", "My Zoo"), "'My Zoo'"),
        (("--size", "10"), "64 MiB"),
        (("--heap", "2G", "--memory", "1Gi"), "heap"),
        (("--image", "a b"), "'a b'"),
        (("--storage-class", "x y"), "storageclass"),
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
    assert (undo.verb, undo.revision, undo.options) == ("undo", 2, ChangeOptions(yes=True, stop=StopOptions(dwell=3.0)))
    status = build_rollout_request(parse_args("rollout", "status", "--watch=false", "--timeout", "1m"), "status")
    assert (status.verb, status.watch, status.options.timeout) == ("status", False, 60.0)
    resources = build_rollout_request(
        parse_args("set-resources", "zk", "--requests", "cpu=0.3", "--limits", "memory=1Gi"), "set-resources"
    ).resources
    assert (resources.requests, resources.limits) == ({"cpu": "300m"}, {"memory": "1Gi"})
    with pytest.raises(UsageError):
        build_rollout_request(parse_args("set-resources", "zk", "--requests", "cpu"), "set-resources")


@pytest.mark.parametrize("command", [("rollout", "restart"), ("set-resources",), ("deploy",)])
def test_override_is_no_option(command: tuple[str, ...]) -> None:
    with pytest.raises(SystemExit) as exc_info:
        parse_args(*command, "--override", "zk")
    assert exc_info.value.code == 2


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


def test_rollout_result_exit_code_and_fields() -> None:
    assert get_exit_code(RolloutResult(RolloutStatus.DONE, "", 46.4)) == 0
    blocked = RolloutResult(RolloutStatus.BLOCKED, "", 61.0, (), ("zk-0", "zk-1"))
    assert get_exit_code(blocked) == 3
    assert get_exit_code(RolloutResult(RolloutStatus.FAILED, "no", 0.0, forbidden=True)) == 4
    assert get_exit_code(RolloutResult(RolloutStatus.STOPPED, "stopped", 0.0)) == 130
    assert build_result_fields(blocked)["left"] == ["zk-0", "zk-1"]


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


@pytest.mark.parametrize(
    ("reply", "result", "exit_code"),
    [
        (NoResponse("cut", 0.0), "unknown", 1),
        (Rejection(422, "Invalid", "no", 0.0), "refused", 1),
        (Rejection(403, "Forbidden", "no", 0.0), "refused", 4),
    ],
)
async def test_deploy_tells_lost_reply_from_rejection(reply, result, exit_code, capsys) -> None:
    class FailingClient(FakeApplyClient):
        async def apply(self, resource, document, *, force=False, dry_run=False):
            return await super().apply(resource, document, force=force, dry_run=True) if dry_run else reply

    world = RolloutSimulator()
    clients = replace(world.make_clients(), objects=FailingClient(world, "statefulsets"))
    session = Mock(rollouts=RolloutService(clients, read_only=False), settings=Settings())
    session.configure_mock(**{"context.namespace": "default", "context.name": "c"})
    assert await run_deploy(session, build_deploy_request(parse_args("deploy", "-y", "-o", "json"))) == exit_code
    output = capsys.readouterr()
    assert json.loads(output.out)["result"] == result
    assert ("unknown" in output.err) is (result == "unknown")
