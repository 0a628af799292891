"""A drill's findings depend on what it restarts."""

from zktui.operations.drills.findings import check_latest_poll

from tests.tables import for_each
from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.core.kube.objects import PodSpec
from zktui.safety.model.ways import Restart
from zktui.safety.monitor.member_monitor import create_monitor


@for_each(
    {
        "new container keeps the data": (Restart.CONTAINER, []),
        "new pod loses the data": (Restart.UPDATE, ["data-loss:default/zk-0"]),
    }
)
async def test_single_server_on_an_empty_dir(case, expected):
    sim = RolloutSimulator(replicas=1, spec=PodSpec(mounts=(("data", "/data"),), empty_dirs=("data",)))
    monitor = create_monitor(sim.make_clients(), sim.make_ensemble())
    await monitor.poll()
    assert [f.code for f in check_latest_poll(monitor, sim.make_pods(), case) if f.needs_acknowledgment] == expected
