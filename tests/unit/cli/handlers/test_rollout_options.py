"""The options that all commands share which replace members: --plan, --yes and --accept-outage."""

import pytest

from tests.unit.cli.handlers.rollout_terminal import Terminal
from tests.unit.operations.rollout.simulator import NEW_REVISION, RolloutSimulator
from zktui.core.kube.held_partition import HELD_ANNOTATION

pytestmark = pytest.mark.slow

COMMANDS = [
    "zktui rollout restart zk",
    "zktui rollout undo zk",
    "zktui rollout resume zk",
    "zktui set-resources zk --requests cpu=300m",
    "zktui deploy",
]


@pytest.fixture
def terminal(monkeypatch, capsys):
    return Terminal(monkeypatch, capsys)


def make_simulator(command, **fields):
    """Return an ensemble in which the command has members to replace."""
    if "resume" in command:
        fields |= {"partition": 3, "annotations": {HELD_ANNOTATION: "0"}, "update_revision": NEW_REVISION}
    return RolloutSimulator(template={"spec": {"containers": [{"name": "zookeeper"}]}}, **fields)


@pytest.mark.parametrize("read_only", [False, True], ids=["writable", "read-only"])
@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize(
    ("is_degraded", "forbidden", "exit_code", "blockers", "unacknowledged", "verdict"),
    [
        pytest.param(False, set(), 0, [], [], "Ready to start", id="clear"),
        pytest.param(True, set(), 3, [], ["degraded"], "is degraded", id="degraded"),
        pytest.param(False, {"statefulsets.apps"}, 4, ["permission"], [], "Missing permission", id="forbidden"),
    ],
)
async def test_plan(terminal, command, read_only, is_degraded, forbidden, exit_code, blockers, unacknowledged, verdict):
    sim = make_simulator(command, forbidden=forbidden)
    sim.servers["zk-0"].broken = is_degraded

    text = await terminal.run(sim, f"{command} --plan --yes", read_only=read_only)
    structured = await terminal.run(sim, f"{command} --plan -o json", read_only=read_only)

    assert (text.code, structured.code) == (exit_code, exit_code), text
    assert verdict in text.out
    document = structured.json()
    assert (document["go"], document["unacknowledged"]) == (exit_code == 0, unacknowledged)
    assert [blocker["code"] for blocker in document["blockers"]] == blockers
    assert document["gates"]
    assert (sim.patches, sim.evicted, sim.lease) == ([], [], None)


async def test_plan_of_a_rollout_that_would_wait_for_a_check_is_not_clear(terminal):
    outcome = await terminal.run(RolloutSimulator(synced_followers=1), "zktui rollout restart zk --plan -o json")
    document = outcome.json()
    assert (outcome.code, document["go"], document["blockers"], document["unacknowledged"]) == (3, False, [], [])


@pytest.mark.parametrize("command", COMMANDS)
async def test_read_only_mode_refuses_the_change_itself(terminal, command):
    sim = make_simulator(command)
    outcome = await terminal.run(sim, f"{command} --yes", read_only=True)
    assert (outcome.code, sim.patches) == (3, [])
    assert "read-only" in outcome.err.lower()


@pytest.mark.parametrize(("option", "partition"), [("-y", 3), ("--yes", 3), ("--plan", 0)])
async def test_pause_takes_the_options_of_its_siblings(terminal, option, partition):
    sim = RolloutSimulator()
    assert (await terminal.run(sim, f"zktui rollout pause zk {option}")).code == 0
    assert sim.partition == partition


@pytest.mark.parametrize("voters", [1, 2])
@pytest.mark.parametrize("command", ["zktui rollout restart zk", "zktui set-resources zk --requests cpu=300m"])
async def test_small_ensemble_needs_the_outage_accepted(terminal, command, voters):
    sim = make_simulator(command, replicas=voters, leader="zk-0")

    refused = await terminal.run(sim, f"{command} --yes")
    assert (refused.code, sim.patches) == (3, [])
    assert "--accept-outage" in refused.err

    accepted = await terminal.run(sim, f"{command} --yes --accept-outage --dwell 1s")
    assert (accepted.code, len(sim.recreated)) == (0, voters), accepted


async def test_accepted_outage_does_not_cover_an_ensemble_that_can_avoid_one(terminal):
    sim = RolloutSimulator()
    sim.servers["zk-0"].broken = True
    command = "zktui rollout restart zk --yes --accept-outage --acknowledge degraded --timeout 5s --dwell 1s"
    assert ((await terminal.run(sim, command)).code, sim.recreated) == (3, [])
