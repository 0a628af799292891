"""A run does not wait for pods that were Ready only between two crashes."""

import math

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import THREE, TIMESTAMP, after, make_other_pod
from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import EXEC, make_work_harness, wait_for_command
from tests.unit.maintenance.sim.cluster import EPOCH
from tests.unit.maintenance.sim.workloads import add_workload
from zktui.core.kube.objects import ContainerExit
from zktui.maintenance.engine.nodes.baseline import record_baseline


def run_for(seconds, *, after_crash, now=TIMESTAMP):
    """Return the fields of a pod whose container has been running for this long."""
    started = now - seconds
    exits = (ContainerExit("main", 1, started - 15, started - 10),) if after_crash else ()
    return {"start_times": (("main", started),), "exits": exits}


WEB = THREE.change(options=EXEC).add(make_other_pod("web-1")).track("web-1")
CRASHING = WEB.pod("web-1", **run_for(59, after_crash=True))


@for_each(
    {
        "pod between two crashes": row(CRASHING, is_awaited=False),
        "pod that has run for a minute since its crash": row(WEB.pod("web-1", **run_for(60, after_crash=True))),
        "young pod without a crash": row(WEB.pod("web-1", **run_for(1, after_crash=False))),
        "young pod beside one that has failed for good": row(
            CRASHING.pod("web-1", phase="Failed", ready=False)
            .add(make_other_pod("web-2", **run_for(1, after_crash=False)))
            .track("web-2")
        ),
    },
    is_awaited=True,
)
def test_owner_is_awaited_only_for_a_stable_pod(case, is_awaited):
    assert bool(case.apply(record_baseline).node.baseline.workloads) is is_awaited


@pytest.mark.parametrize(("age", "is_awaited"), [(59, False), (60, True)])
def test_replacement_of_a_crashing_pod_must_have_run_for_a_minute(age, is_awaited):
    later = after(CRASHING.apply(record_baseline), WEB.pod("web-1", **run_for(age, after_crash=False)))
    assert bool(later.apply(record_baseline).node.baseline.workloads) is is_awaited


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("kind", ["ReplicaSet", "Custom"])
@pytest.mark.parametrize(("start_delay", "reason_code"), [(1.0, ""), (math.inf, "check-timeout")])
async def test_only_the_stable_pods_of_a_workload_are_awaited(tmp_path, kind, start_delay, reason_code):
    harness = make_work_harness(tmp_path, spare_nodes=2, reboots=False)
    workload = add_workload(harness.world, "node-1", "node-4", kind=kind, start_delay=start_delay)
    crashing = workload.list_pods()[0]
    convert = workload.to_api_pod
    workload.to_api_pod = lambda pod: replace(convert(pod), **run_for(1, after_crash=pod is crashing, now=EPOCH))

    await start_run(harness, ("node-4", "node-5"), replace(EXEC, hold_timeout=90.0))
    await wait_for_command(harness)
    crashing.running_at = math.inf
    assert (await wait_for_run_end(harness)).reason_code == reason_code
