"""A drill's findings depend on what it restarts."""

from tests.tables import for_each
from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.core.kube.objects import PodSpec
from zktui.safety.model.ways import Way
from zktui.safety.monitor.member_monitor import create_monitor
from zktui.safety.review.judge import iter_member_findings
from zktui.safety.snapshot.restart_facts import RestartFacts


@for_each(
    {
        "new container keeps the data": (Way.SIGNAL, []),
        "new pod loses the data": (Way.STATEFULSET, ["data-loss:default/zk-0"]),
    }
)
async def test_single_server_on_an_empty_dir(case, expected):
    sim = RolloutSimulator(replicas=1, spec=PodSpec(mounts=(("data", "/data"),), empty_dirs=("data",)))
    monitor = create_monitor(sim.make_clients(), sim.make_ensemble())
    snapshot = await monitor.poll()
    findings = iter_member_findings(snapshot, monitor.ensemble, case, sim.make_pods(), RestartFacts())
    assert [finding.code for finding in findings if finding.needs_acknowledgment] == expected
