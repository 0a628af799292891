"""Runs the commands that a rollout suggests, on the simulated cluster in the state in which they were printed."""

import re
import shlex
from unittest.mock import AsyncMock, Mock

import pytest

from tests.unit.operations.rollout.simulator import NEW_REVISION, OLD_REVISION, RolloutSimulator, _FakeDynamicClient
from zktui.cli.commands.rollout import build_request
from zktui.cli.handlers import rollout
from zktui.cli.handlers.rollout_common import describe_unsupported_owner
from zktui.cli.parser import build_parser
from zktui.core.interfaces import Rejection, Success
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.core.kube.objects import OwnerReference
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.snapshot import read_snapshot
from zktui.safety.gates.rollout_in_progress import format_continue_command
from zktui.util.errors import BlockedError

pytestmark = pytest.mark.slow


@pytest.fixture
def run(monkeypatch, capsys):
    """Return a function that runs a command line, and returns its exit code and its suggestions by verb."""

    async def list_revisions(self, *_):
        names = sorted((OLD_REVISION, NEW_REVISION), key=lambda name: name == self.sim.update_revision)
        revisions = (
            {
                "metadata": {"name": name, "ownerReferences": [{"uid": "sts-zk"}]},
                "revision": number,
                "data": {"spec": {"template": {"revision": name}}},
            }
            for number, name in enumerate(names, 1)
        )
        return Success(tuple(revisions), self.sim.time)

    async def run_command(sim, command):
        monkeypatch.setattr(rollout, "select_statefulset", AsyncMock(return_value=sim.make_ensemble()))
        args = build_parser().parse_args(shlex.split(command)[1:])
        session = Mock(rollouts=RolloutService(sim.make_clients(), read_only=False))
        code = await rollout.run_rollout(session, build_request(args, args.verb))
        return code, {m[2]: m[1] for m in re.finditer(r"\$ (zktui rollout (\w+).*)", capsys.readouterr().out)}

    monkeypatch.setattr(_FakeDynamicClient, "list", list_revisions)
    return run_command


@pytest.mark.parametrize("failing", ["zk-2", "zk-1", "zk-0"])
async def test_undo_after_member_fails_to_rejoin(run, failing):
    sim = RolloutSimulator(fails_on=(failing, NEW_REVISION), pod_management="OrderedReady")
    code, suggested = await run(sim, "zktui rollout restart zk --yes")
    assert (code, "resume" in suggested) == (3, failing != "zk-0")
    assert (await run(sim, suggested["undo"]))[0] == 0
    assert {server.revision for server in sim.servers.values()} == {OLD_REVISION}
    assert all(map(sim.is_serving, sim.servers)) and not sim.annotations


async def test_resume_waits_for_the_member_that_is_late(run):
    sim = RolloutSimulator(fails_on=("zk-2", NEW_REVISION))
    _, suggested = await run(sim, "zktui rollout restart zk --yes")
    sim.hooks.append(lambda _, at=sim.time + 30: setattr(sim.servers["zk-2"], "broken", sim.time < at))
    assert (await run(sim, suggested["resume"]))[0] == 0
    assert sim.recreated == ["zk-2", "zk-1", "zk-0"]


@pytest.mark.parametrize("verb", ["resume", "undo"])
async def test_healthy_ensemble_gets_no_further_option_and_keeps_the_given_ones(run, verb):
    sim = RolloutSimulator(controller_running=False)
    _, suggested = await run(sim, "zktui rollout restart zk --yes --spare 0 --acknowledge disk-space")
    sim.controller_running = True
    assert suggested[verb] == f"zktui rollout {verb} zk --spare 0 --acknowledge disk-space --yes"
    assert (await run(sim, suggested[verb]))[0] == 0


async def test_rejected_change_suggests_nothing(run):
    sim = RolloutSimulator(update_revision=NEW_REVISION, patch_failures=[Rejection(403, "", "no", 0.0)])
    assert await run(sim, "zktui rollout resume zk --yes") == (4, {})


@pytest.mark.smoke
async def test_resume_after_pause_with_member_down(run):
    sim = RolloutSimulator()
    sim.servers["zk-0"].broken = True
    _, suggested = await run(sim, "zktui rollout pause zk")
    assert (await run(sim, suggested["resume"] + " --yes"))[0] == 0 and not sim.annotations


@pytest.mark.parametrize("revision", [OLD_REVISION, NEW_REVISION])
async def test_refusal_ends_its_line_with_the_command_to_resume(run, revision):
    sim = RolloutSimulator(partition=3, annotations={HELD_ANNOTATION: "0"}, update_revision=revision)
    with pytest.raises(BlockedError) as refusal:
        await run(sim, "zktui rollout restart zk --yes")
    (command,) = re.findall(r"zktui rollout .*", refusal.value.hint)
    assert (await run(sim, f"{command} --yes"))[0] == 0 and not sim.annotations


async def test_undo_that_check_suggests_for_a_stuck_rollout(run):
    sim = RolloutSimulator(fails_on=("zk-2", NEW_REVISION), pod_management="OrderedReady")
    await run(sim, "zktui rollout restart zk --yes")
    snapshot = await read_snapshot(sim.make_ensemble(), sim.make_clients())
    assert (
        await run(sim, format_continue_command("undo", snapshot.ensemble, snapshot.members, snapshot.config) + " -y")
    )[0] == 0


@pytest.mark.parametrize(
    ("owner", "verb", "command"),
    [
        ("deployment/zoo", "restart", "rollout restart deployment/zoo"),
        ("deployment/zoo", "status", "rollout status deployment/zoo"),
        ("deployment/zoo", "set-resources", ""),
        (
            "strimzipodset/zoo",
            "restart",
            "annotate strimzipodset/zoo strimzi.io/manual-rolling-update=true --overwrite",
        ),
        ("strimzipodset/zoo", "history", ""),
    ],
)
def test_other_workload_gets_only_the_command_that_was_asked_for(owner, verb, command):
    ensemble = Mock(
        owner_names=(owner,), namespace="ns", parts=[Mock(controller=OwnerReference("StrimziPodSet", "zoo", ""))]
    )
    ensemble.name = "zoo"
    assert describe_unsupported_owner(ensemble, verb)[1].partition("kubectl -n ns ")[2] == command
    assert "kubectl" not in describe_unsupported_owner(ensemble, "restart", "COST")[1]


def test_undo_of_another_workload_states_the_cost_before_the_command():
    ensemble = Mock(owner_names=("deployment/zoo",), namespace="ns")
    ensemble.name = "zoo"
    assert describe_unsupported_owner(ensemble, "undo", "COST")[1].endswith(
        "COST. Use kubectl -n ns rollout undo deployment/zoo"
    )
