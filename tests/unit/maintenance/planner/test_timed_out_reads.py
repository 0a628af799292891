"""A read that times out makes the plan say "unknown". The cluster is healthy, so any other complaint is false."""

import re

import pytest

from tests.unit.maintenance.plan_helpers import ALL_NODES, PLAN_OPTIONS, make_world
from tests.unit.maintenance.schedules.runner import read_snapshot
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.core.interfaces import NoResponse
from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.maintenance.planner.build_plan import build_plan
from zktui.safety.model.finding import FindingLevel
from zktui.safety.snapshot.scope import SnapshotScope

SAYS_UNKNOWN = re.compile(r"unknown|timed out|[Cc]annot (read|verify)|could lose")
FALSE_FACTS = re.compile(
    r"no quorum|no leader|already down|is degraded|would lose|has no PDB|does not exist|will be down"
)


async def make_plan(harness):
    return await harness.run_until_complete(harness.service.review(ALL_NODES, PLAN_OPTIONS))


async def list_new_statements(tmp_path, break_reads, **world):
    """Return what the plan says with the broken reads, and does not say without them."""

    def list_statements(plan):
        findings = (finding.text for finding in plan.list_findings() if finding.level is not FindingLevel.INFO)
        return {*findings, *(reason for reason in plan.order_reasons if "a member there" in reason)}

    healthy, harness = make_harness(tmp_path, **world), make_harness(tmp_path, **world)
    break_reads(harness)
    statements = list_statements(await make_plan(harness)) - list_statements(await make_plan(healthy))
    assert not [text for text in statements if FALSE_FACTS.search(text)]
    return statements


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize(
    "read",
    [
        "cluster.get_node",
        "cluster.list_nodes",
        "cluster.list_pods",
        "cluster.list_pods_on_node",
        "cluster.list_budgets",
        "cluster.list_statefulsets",
        "cluster.list_claims",
        "cluster.list_volumes",
        "cluster.get_lease",
        "cluster.check_access",
        "members.read_config",
    ],
)
async def test_read_that_times_out_is_unknown(tmp_path, read):
    def break_reads(harness):
        async def time_out(*_args, **_kwargs):
            return NoResponse("timed out", harness.clock.now())

        client, method = read.split(".")
        setattr(getattr(harness, client), method, time_out)

    has_volumes = read in ("cluster.list_claims", "cluster.list_volumes")
    statements = await list_new_statements(tmp_path, break_reads, local_volumes=has_volumes)
    assert statements and all(map(SAYS_UNKNOWN.search, statements)), statements


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize("slow", ["0", "1", "2", "01", "02", "12", "012"])
async def test_members_that_time_out_are_unknown(tmp_path, slow):
    def break_reads(harness):
        poll = harness.members.poll

        async def poll_slowly(ensemble, pod, *args, **kwargs):
            if pod.name[-1] not in slow:
                return await poll(ensemble, pod, *args, **kwargs)
            return MemberReport(pod.key, harness.clock.now(), ServerMode.UNREACHABLE, error="timed out", duration=1.5)

        harness.members.poll = poll_slowly

    statements = await list_new_statements(tmp_path, break_reads)
    assert any("unknown" in text for text in statements), statements


@pytest.mark.parametrize(("node", "suggests_drain"), [("node-1", False), ("node-4", True)])
def test_drain_is_not_suggested_for_a_server_whose_ensemble_is_unknown(node, suggests_drain):
    world = make_world()
    snapshot = read_snapshot(world, SnapshotScope((), (node,), for_drain_filters=True))
    plan = build_plan(snapshot, (node,), PLAN_OPTIONS, ())
    (finding,) = (finding for finding in plan.stops if finding.code == "no-ensemble")
    assert (" drain " in finding.command) == suggests_drain
