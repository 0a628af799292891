"""The only copy of the data is never given up without its own acknowledgement, and its loss is reported."""

import random

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.test_runner import QUICK, begun, ended
from tests.unit.maintenance.plans import DRAIN, planned, pods, world
from tests.unit.maintenance.sim.cluster import SPEC, World
from tests.unit.maintenance.sim.fakes import Bench, FakeMembers
from tests.unit.maintenance.sim.snapshots import read
from zktui.cli.handlers.maintain import get_exit_code
from zktui.core.kube.objects import OwnerReference
from zktui.core.zookeeper.data_watermark import Watermark, compare_watermarks
from zktui.core.zookeeper.types import DataDirs, MemberDetail, ServerMode, Zxid
from zktui.maintenance.gates.data_loss import is_loss_accepted
from zktui.maintenance.model.run import FindingLevel, GateName, PodStep
from zktui.maintenance.snapshot.scope import SnapshotScope

CODE = "data-loss:default/zk-0"
OUTAGE = replace(DRAIN, accept_outage=True)
ACCEPTED = replace(OUTAGE, acknowledged=frozenset({CODE}))
ON_CLAIM = replace(SPEC, mounts=(("data", "/data"),), durable_volumes=("data",))
ON_HOST = replace(ON_CLAIM, host_paths=("data",))
LOG_OUTSIDE = DataDirs("/data", "/txn")
ALL_INSIDE = DataDirs("/data", "/data")


def review(cluster, spec, dirs, options=OUTAGE, edit=lambda facts: facts):
    def apply(facts):
        facts = pods(cluster, lambda pod: replace(pod, spec=spec))(facts)
        return edit(replace(facts, data_dirs=dict.fromkeys(facts.reports, dirs)))

    return planned(cluster, ("node-1",), options, apply)


def landing_gate(plan):
    return next(gate for gate in plan.nodes[0].members[0].gates if gate.name is GateName.PLACEMENT)


@pytest.mark.parametrize(
    ("spec", "dirs", "reason"),
    [(ON_CLAIM, LOG_OUTSIDE, "/txn is on no volume"), (ON_HOST, ALL_INSIDE, "/data is on the hostPath data")],
)
@pytest.mark.parametrize("observers", [0, 1])
def test_the_only_voter_is_a_stop_until_its_code_is_acknowledged(spec, dirs, reason, observers):
    cluster = world(replicas=1 + observers, observers=observers)
    plan = review(cluster, spec, dirs)
    (stop,) = plan.stops
    assert (stop.code, stop.needs_acknowledgment) == (CODE, True)
    assert reason in stop.text
    assert not landing_gate(plan).is_open
    assert landing_gate(plan).final
    plan = review(cluster, spec, dirs, ACCEPTED)
    assert plan.can_start
    assert landing_gate(plan).is_open


def test_data_that_follows_the_pod_is_no_stop():
    assert review(world(replicas=1), ON_CLAIM, ALL_INSIDE).can_start
    assert review(world(replicas=1, spare=0), ON_HOST, ALL_INSIDE).can_start, "it can only come back to the same node"


def test_unknown_directories_of_the_only_voter_are_a_warning():
    plan = review(world(replicas=1), replace(ON_CLAIM, mounts=(("data", "/zk"),)), DataDirs())
    assert [f.level for f in plan.list_findings() if f.code == "data-dirs-unknown"] == [FindingLevel.WARN]


def test_with_other_voters_all_of_them_must_be_up():
    assert landing_gate(review(world(), ON_CLAIM, LOG_OUTSIDE)).is_open
    cluster = world(replicas=5, ordered=False)
    cluster.forget(cluster.named("zk-4"))
    gate = landing_gate(review(cluster, ON_CLAIM, LOG_OUTSIDE))
    assert not gate.is_open
    assert "zk-4" in gate.remedy, "a voter without a pod is not up"


def test_a_standalone_member_of_an_ensemble_is_a_stop():
    cluster = world()
    uid = cluster.named("zk-0").uid
    cluster.leader = cluster.named("zk-1").uid

    def split(facts):
        return replace(facts, reports={**facts.reports, uid: replace(facts.reports[uid], mode=ServerMode.STANDALONE)})

    (stop,) = review(cluster, ON_CLAIM, ALL_INSIDE, edit=split).stops
    assert stop.code == CODE
    assert "separate data" in stop.text


def test_delete_emptydir_data_still_accepts_an_emptydir_outside_statefulsets():
    cluster = world(replicas=1, scratch=True)
    ensemble = cluster.ensemble()
    facts = read(cluster, SnapshotScope((ensemble,)))
    (pod,) = facts.get_member_pods(ensemble)
    deployment = replace(ensemble, controller=OwnerReference("Deployment", "zk", "uid"))
    options = replace(OUTAGE, delete_emptydir_data=True)
    assert is_loss_accepted(facts, deployment, pod, options)
    assert not is_loss_accepted(facts, deployment, pod, OUTAGE)
    assert not is_loss_accepted(facts, ensemble, pod, options)


@pytest.mark.parametrize(
    ("before", "after", "loss", "warning"),
    [
        (Watermark(50, 55), Watermark(2, 5), True, False),
        (Watermark(50, 55), Watermark(51, 54), False, False),
        (Watermark(1 << 32 | 50, 55), Watermark(2 << 32, 5), True, False),
        (Watermark(1 << 32 | 50, 55), Watermark(2 << 32, 55), False, False),
        (Watermark(1 << 32 | 50), Watermark(2 << 32, 5), False, True),
    ],
)
def test_compare_watermarks(before, after, loss, warning):
    result = compare_watermarks(before, after)
    assert (bool(result.loss), bool(result.warning)) == (loss, warning)


def single_server(folder, zxid, znodes):
    """A server with 55 persistent and 3 ephemeral znodes, whose replacement has this zxid and these znodes."""
    table = Bench(World(random.Random(1), 1), folder)
    first = table.world.named("zk-0").uid

    class Members(FakeMembers):
        async def poll(self, ensemble, pod, timeout=1.5, *, detail=True):
            report = await super().poll(ensemble, pod, timeout)
            if pod.uid == first:
                now, counts = 1 << 32 | 50, MemberDetail(znodes=58, ephemerals=3)
            else:
                now, counts = zxid, MemberDetail(znodes=znodes, ephemerals=0)
            return replace(report, zxid=Zxid(now), detail=counts if detail else None)

    table.desk._members = table.desk._loader._members = Members(table.world, table.clock)
    return table


@pytest.mark.parametrize(
    ("zxid", "znodes", "acknowledged", "code", "text"),
    [
        (1 << 32, 5, (), 1, "Data loss on zk-0: its zxid went back"),
        (2 << 32, 5, (), 1, "it has 5 non-ephemeral znodes, and had 55"),
        (2 << 32, 5, (CODE,), 0, "lost data, as acknowledged"),
        (2 << 32, None, (), 0, "could not be checked for data loss"),
        (2 << 32, 55, (), 0, "has caught up"),
    ],
)
async def test_the_replacement_is_compared_with_what_left(tmp_path, zxid, znodes, acknowledged, code, text):
    table = single_server(tmp_path, zxid, znodes)
    engine = await begun(table, ("node-1",), replace(QUICK, accept_outage=True, acknowledged=frozenset(acknowledged)))
    assert get_exit_code(await ended(table)) == code
    journal = "\n".join(event.text for event in engine.journal.events)
    assert text in journal
    assert ("has caught up" in journal) == (code == 0)


async def test_a_resumed_run_still_detects_the_loss(tmp_path):
    table = single_server(tmp_path, 1 << 32, 5)
    engine = await begun(table, ("node-1",), replace(QUICK, accept_outage=True))
    await table.clock.until(lambda: any(p.member and p.step is PodStep.TERMINATING for p in engine.run.node.pods))
    await table.finish(table.desk.detach())
    await table.finish(table.clock.sleep(30))
    (unfinished,) = await table.finish(table.desk.list_unfinished())
    await table.finish(table.desk.resume(unfinished))
    assert "Data loss on zk-0" in (await ended(table)).message
